# SPDX-License-Identifier: Apache-2.0
"""Administrative operations that overlap with each other and with faults.

An operation may fail. But once the faults are healed, the region must settle without help, and a failed operation must
either have taken effect or succeed when it is repeated. No acknowledged commit may be missing from any instance.
"""

import concurrent.futures
import contextlib
import json
import re
import time
from collections.abc import Callable
from dataclasses import dataclass

from .cluster import instances, remove, verify
from .region import log, moment, until


@dataclass
class Operation:
    """A command, how to tell whether it took effect despite an error, and a check of its result."""

    arguments: list
    is_done: Callable = lambda: False
    check: Callable = lambda: None


class Operator:
    """Runs rounds against the cluster `demo`, which must have the table of the `Committer` class `client`."""

    def __init__(self, client, nemesis, rng):
        self.client, self.nemesis, self.rng = client, nemesis, rng
        self.rounds = 0
        # The numbers in the table when this round began.
        self.known = set()
        self.committer = None
        self.kinds = [
            self.snapshot, self.restore, self.clone, self.backtrack, self.add_reader, self.remove_instance,
            self.failover, self.replace_node, self.rotate_key, self.detach_cache]

    @property
    def region(self):
        return self.nemesis.region

    # Operations. Each returns None if it does not apply now.

    def snapshot(self):
        name = f"snapshot{self.rounds}"
        restore = self._copy(name, ["backup", "restore", name, "--snapshot", name])

        def is_done():
            snapshots = json.loads(self.region.command("backup", "list", "--json").stdout)["snapshots"]
            return any((snapshot["name"], snapshot["state"]) == (name, "available") for snapshot in snapshots)

        def check():
            self.region.command(*restore.arguments)
            restore.check()
            self.region.command("backup", "delete", name)
        return Operation(["backup", "create", name, "--cluster", "demo"], is_done, check)

    def restore(self):
        name = f"restored{self.rounds}"
        return self._copy(name, ["backup", "restore", name, "--cluster", "demo"])

    def clone(self):
        name = f"clone{self.rounds}"
        return self._copy(name, ["clone", name, "--cluster", "demo"])

    def backtrack(self):
        """Takes back one commit. It would also take back the commits of a load."""
        if self.committer.is_alive():
            return None
        then, url = moment(), self._cluster()["writer"]["url"]
        with self.client.connect(url) as connection:
            self.client.insert(connection, 0)
        return Operation(["backtrack", "--cluster", "demo", "--to", then])

    def add_reader(self):
        name = f"added{self.rounds}"
        if len(self._cluster()["readers"]) < 2:
            return Operation(["instance", "add", name, "--cluster", "demo"], lambda: name in self._cluster()["instances"])

    def remove_instance(self):
        name = self.rng.choice(self._cluster()["instances"])
        if self._cluster()["readers"]:
            return Operation(
                ["instance", "remove", name, "--cluster", "demo"], lambda: name not in self._cluster()["instances"])

    def failover(self):
        def is_moot():
            """A removal may have taken the last reader. If it was interrupted, that one is still listed as stopped."""
            return all(reader["state"] == "stopped" for reader in self._cluster()["readers"])
        if self._cluster()["readers"]:
            return Operation(["failover", "demo"], is_moot)

    def replace_node(self):
        def nodes():
            return [node["id"] for node in self.region.status()["nodes"]]
        old = self.rng.choice(nodes())
        return Operation(["volume", "replace", old], lambda: old not in nodes())

    def rotate_key(self):
        return Operation(["volume", "rotate-key"])

    def detach_cache(self):
        return Operation(["volume", "detach-cache", "--cluster", "demo"])

    def _copy(self, name, arguments):
        """An operation that creates a cluster, which must have everything acknowledged so far."""
        acknowledged = self.known | set(self.committer.acknowledged)

        def check():
            # The command may have been interrupted between its two steps.
            if not self._cluster(name)["instances"]:
                self.region.command("instance", "add", "--cluster", name)
            missing = acknowledged - self._numbers(self._cluster(name)["writer"])
            assert not missing, f"{name} lacks {len(missing)} commits: {sorted(missing)[:5]}"
            remove(self.region, name)
        return Operation(arguments, lambda: self._cluster(name), check)

    # Rounds

    def round(self):
        self.rounds += 1
        urls = [instance["url"] for instance in instances(self._cluster())]
        self.committer = self.client(urls, first=self.rounds * 1_000_000)
        self.committer.start()
        try:
            self.committer.wait(20)
            # Writes repair much as a side effect, so half of the rounds have none.
            if self.rng.random() < 0.5:
                self.committer.stop()
            self._log("under load" if self.committer.is_alive() else "idle")
            operations = [found for kind in self.rng.sample(self.kinds, self.rng.randint(1, 3)) if (found := kind())]
            failed = self._run_with_faults(operations)
            self._settle()
        finally:
            self.committer.stop()
        for operation in failed:
            if not operation.is_done():
                self._log("again:", *operation.arguments)
                self.region.command(*operation.arguments)
                self._settle()
        for operation in operations:
            operation.check()
        self._check_instances()

    def finish(self):
        verify(self.region, "demo")
        text = (self.region.directory / "logs/region.log").read_text()
        crashes = re.findall(r".*exit=signal (?!9 |15 ).*", text)
        assert not crashes, crashes

    def _run_with_faults(self, operations):
        """Starts the operations and the faults in random order, then heals. Returns the operations that failed."""
        def succeeds(operation):
            self._log(*operation.arguments)
            result = self.region.command(*operation.arguments, check=False)
            self._log(*operation.arguments, "->", *result.stderr.splitlines()[-1:] if result.returncode else ["ok"])
            return result.returncode == 0

        steps = operations + [None] * self.rng.randint(1, 2)
        self.rng.shuffle(steps)
        running = []
        with concurrent.futures.ThreadPoolExecutor() as pool:
            try:
                for operation in steps:
                    if operation:
                        running.append((operation, pool.submit(succeeds, operation)))
                    else:
                        self._log(self.nemesis.strike())
                    time.sleep(0.03 * 60 ** self.rng.random())
                time.sleep(self.rng.choice(self.nemesis.DURATIONS))
            finally:
                self.nemesis.heal()
                self._log("healed")
        return [operation for operation, result in running if not result.result()]

    def _settle(self):
        def is_settled(cluster):
            # An interrupted removal leaves its instance stopped.
            states = [i["state"] for i in instances(cluster) if i["state"] in ("available", "stopped")]
            return (cluster["status"] == "available" and cluster.get("failover", {"isComplete": True})["isComplete"]
                    and len(states) == len(cluster["instances"]))
        self.region.wait("the region has settled", lambda status: (
            [node["state"] for node in status["nodes"]] == ["up"] * 6
            and all(is_settled(cluster) for cluster in status["clusters"] if cluster["instances"])))

    def _check_instances(self):
        def agree():
            found = [self._numbers(instance) for instance in instances(self._cluster())]
            return all(numbers == found[0] for numbers in found) and found[0]
        found = until("all instances have the same rows", agree, context=self.region.describe)
        lost = (self.known | set(self.committer.acknowledged)) - found
        assert not lost, f"{len(lost)} acknowledged commits are lost: {sorted(lost)[:5]}"
        extra = found - self.known - set(self.committer.acknowledged) - set(self.committer.doubtful)
        assert not extra, f"commits that should not exist: {sorted(extra)[:5]}"
        self.known = found

    def _numbers(self, instance):
        def read():
            with contextlib.suppress(*self.client.FAILURES), self.client.connect(instance["url"]) as connection:
                return [self.client.numbers(connection)]
        [numbers] = until(f"{instance['id']} answers", read, context=self.region.describe)
        assert len(numbers) == len(set(numbers)), f"{instance['id']} has a commit twice"
        return set(numbers)

    def _cluster(self, name="demo"):
        return next((cluster for cluster in self.region.status()["clusters"] if cluster["id"] == name), None)

    def _log(self, *words):
        log(f"round {self.rounds}:", *words)
