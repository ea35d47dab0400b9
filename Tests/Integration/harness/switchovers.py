# SPDX-License-Identifier: Apache-2.0
"""Switchovers and failovers of a global cluster amid crashes, reboots and local failovers in all of its regions.

Afterwards there must be one primary, and every region must have its data. A switchover may lose no acknowledged commit,
and a failover none from an earlier round.
"""

import contextlib
import time

from botocore.exceptions import BotoCoreError, ClientError

from .nemesis import Nemesis
from .region import log, until
from .regions import CLUSTERS


class Switchovers:
    def __init__(self, regions, rng):
        self.regions, self.rng = regions, rng
        self.known = set()
        self.rounds = 0

    def switch_over(self, name):
        self.regions.rds[name].switchover_global_cluster(
            GlobalClusterIdentifier="world", TargetDbClusterIdentifier=self.regions.arn(self._secondary(name)))

    def fail_over(self, name):
        self.regions.fail_over(self._secondary(name))

    def fail_over_locally(self, name):
        self.regions.rds[name].failover_db_cluster(DBClusterIdentifier=CLUSTERS[name])

    def reboot(self, name):
        instance = self.rng.choice(self.regions.status(name)["instances"])
        self.regions.rds[name].reboot_db_instance(DBInstanceIdentifier=instance)
        return instance

    def crash(self, name):
        nemesis = Nemesis(self.regions.by_name[name], self.rng)
        nemesis.faults = [nemesis.kill_process, nemesis.kill_engine, nemesis.kill_engine, nemesis.kill_supervisor]
        return nemesis.strike()

    def round(self):
        names = sorted(self.regions.rds)
        self.rounds += 1
        change = self.fail_over if self.rng.random() < 0.3 else self.switch_over
        others = self.rng.choices([self.crash, self.crash, self.reboot, self.fail_over_locally], k=self.rng.randint(1, 3))
        committer = self.regions.committer([self.regions.url(name) for name in names], first=self.rounds * 1_000_000)
        committer.start()
        try:
            committer.wait(20)
            first = self.rng.choice([0, 0, 1])
            for step in [*others[:first], change, *others[first:]]:
                name = self.rng.choice(names)
                try:
                    outcome = step(name) or ""
                except (BotoCoreError, ClientError) as error:
                    outcome = error
                log(name, step.__name__, outcome)
                time.sleep(self.rng.uniform(0, 2))
            primary = until("the regions have settled", self._settled_primary, context=self.regions.context)
            committer.wait(20)
        finally:
            committer.stop()
        found = until("all regions have the primary's rows", lambda: self._common_rows(primary), context=self.regions.context)
        assert len(found) == len(set(found)), "a commit is there twice"
        lost = self.known.union(committer.acknowledged if change == self.switch_over else []) - set(found)
        assert not lost, f"{len(lost)} acknowledged commits are lost: {sorted(lost)[:5]}"
        self.known = set(found)

    def _common_rows(self, primary):
        client = self.regions.committer
        with contextlib.suppress(*client.FAILURES), self.regions.connect(primary) as connection:
            rows = client.numbers(connection)
            return all(self.regions.numbers(name) == rows for name in self.regions.rds) and rows

    def _primary(self, asked):
        members = self.regions.describe(asked)["GlobalClusterMembers"]
        return next((member["DBClusterArn"].split(":")[3] for member in members if member["IsWriter"]), None)

    def _secondary(self, asked):
        return self.rng.choice(sorted(set(self.regions.rds) - {self._primary(asked)}))

    def _settled_primary(self):
        statuses, primaries = set(), set()
        with contextlib.suppress(BotoCoreError):
            for name, rds in self.regions.rds.items():
                found = self.regions.describe(name)
                statuses |= {found["Status"], self.regions.status(name)["status"]}
                statuses |= {member["SynchronizationStatus"] for member in found["GlobalClusterMembers"]}
                statuses |= {instance["DBInstanceStatus"] for instance in rds.describe_db_instances()["DBInstances"]}
                primaries.add(self._primary(name))
            return statuses == {"available", "connected"} and len(primaries) == 1 and primaries.pop()
