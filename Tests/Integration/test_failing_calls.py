# SPDX-License-Identifier: Apache-2.0
"""System calls of the region's processes fail at random, under load. strace injects the errors.

This reaches error paths that a full or broken disk does not, because there the first call of a sequence always fails.
Afterwards the region must recover by itself, with every acknowledged commit and six equal copies.
"""

import contextlib
import json
import os
import subprocess

import psycopg
import pytest

from harness.bank import SETTINGS
from harness.chaos import Torture
from harness.region import children, free_port, until

# Calls that fail together, and the errors that they may return.
FAILURES = [
    ("pwrite64", ["EIO", "ENOSPC"]),
    ("pread64", ["EIO"]),
    ("lseek", ["EIO"]),
    ("fsync,fdatasync", ["EIO", "ENOSPC"]),
    ("openat", ["EIO", "ENOSPC", "EMFILE", "ENOMEM"]),
    ("/^(rename|link|mkdir|unlink|rmdir)", ["EIO", "ENOSPC"]),
    ("ftruncate,fallocate", ["EIO", "ENOSPC"]),
    ("%%stat,getdents64", ["EIO", "ENOMEM"]),
    ("socket,accept4,pipe2", ["EMFILE"]),
]


class FailingCalls(Torture):
    injected = 0

    def fail_calls(self):
        engine = self.region.writer_pid()
        targets = {p["role"]: [p["pid"]] for p in self.region.status()["processes"] if p["role"] != "endpoint"}
        targets["engine"] = [engine, *children(engine)]
        role = self.rng.choice([self.region.driver_role, *targets])
        failures = dict(self.rng.sample(FAILURES, 4))
        options = [f"--inject={calls}:error={self.rng.choice(errors)}:{self.odds()}" for calls, errors in failures.items()]
        actions = self.rng.sample([self.make_layers, self.reattach, self.restart_node, self.back_up], 3)
        self.log(role, *options, *(action.__name__ for action in actions))
        trace = self.region.directory.with_suffix(".trace")
        # Threads are traced, but not the programs that a process starts.
        line = ["strace", "-qq", "-f", "--detach-on=execve", "--failed-only", "-y", "-o", trace, *options]
        line += ["--trace=" + ",".join(failures), "-p", ",".join(map(str, targets[role]))]
        with subprocess.Popen(["timeout", "6", *line]):
            for action in actions:
                action()
        count = trace.read_text().count("(INJECTED)")
        self.injected += count
        return f"{count} calls failed"

    def odds(self):
        period = self.rng.choice([3, 10, 30, 100, 300])
        return f"when={self.rng.randint(1, period)}+{period}"

    # What the region is doing meanwhile. Any of it may fail.

    def make_layers(self):
        with contextlib.suppress(psycopg.OperationalError, psycopg.InternalError), self.region.connect() as connection:
            connection.execute(
                "DROP TABLE IF EXISTS ballast;"
                "CREATE TABLE ballast AS SELECT repeat(md5(random()::text), 40) FROM generate_series(1, 30000)")

    def reattach(self):
        self.region.command("volume", "detach-cache", "--timeout", 0, check=False)

    def restart_node(self):
        self.broken = True
        self.region.command("fault", "kill-node", "a1", check=False)
        self.region.command("fault", "heal", check=False)

    def back_up(self):
        self.region.command("backup", "create", f"round-{self.rounds}", check=False)


def verify(region):
    """Whether all copies could be read. Those that could must be sound and equal."""
    result = region.command("volume", "verify", "--json", check=False)
    found = json.loads(result.stdout.splitlines()[-1])
    assert found["disagreements"] == found["damagedLayers"] == 0, result.stdout
    return result.returncode == 0


@pytest.mark.long
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root to trace other processes")
@pytest.mark.parametrize("layout", ["compact", "zones"])
def test_failing_calls(make_region, layout, seed, is_long):
    region = make_region(layout=layout, arguments=["--api-port", free_port(), "--backup-days", 1, "--group-bytes", "256M"])
    region.up(*SETTINGS)
    torture = FailingCalls(region, seed)
    try:
        torture.prepare(plain=2)
        for _ in range(15 if is_long else 4):
            torture.round(["fail_calls"])
        assert torture.injected > 0
        torture.round(["kill_everything"])
        torture.deep_check()
        region.wait_caught_up()
        until("no segment is being copied any more", lambda: verify(region))
        region.command("backup", "create", "last")
        region.command("backup", "restore", "restored", "--snapshot", "last")
        [restored] = [cluster for cluster in region.status()["clusters"] if cluster["id"] == "restored"]
        with psycopg.connect(restored["writer"]["url"], autocommit=True) as connection:
            torture.bank.check(connection)
    finally:
        torture.end()
