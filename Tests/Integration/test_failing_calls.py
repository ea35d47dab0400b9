# SPDX-License-Identifier: Apache-2.0
"""System calls of the region's processes fail at random, under load. strace injects the errors.

This reaches error paths that a full or broken disk does not, because there the first call of a sequence always fails.
Afterwards the region must recover by itself, with every acknowledged commit and six equal copies.
"""

import contextlib
import os
import subprocess
import time

import psycopg
import pytest

from harness.bank import SETTINGS
from harness.chaos import Torture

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
    def fail_calls(self):
        role = self.rng.choice([self.region.driver_role, *(p["role"] for p in self.region.status()["processes"])])
        calls, errors = self.rng.choice(FAILURES)
        period = self.rng.choice([2, 5, 20, 100])
        injection = f"{calls}:error={self.rng.choice(errors)}:when={self.rng.randint(1, period)}+{period}"
        action = self.rng.choice([self.make_layers, self.make_layers, self.reattach, self.restart_node, self.back_up])
        self.log(f"{role}: {injection} during {action.__name__}")
        # Threads are traced, but not the programs that the process starts.
        line = ["strace", "-qq", "-f", "--detach-on=execve", "-o", os.devnull, f"--trace={calls}", f"--inject={injection}"]
        with subprocess.Popen(["timeout", "5", *line, "-p", str(self.region.process(role))]) as strace:
            time.sleep(self.rng.uniform(0, 0.3))
            action()
        assert strace.returncode in (0, 124), "strace has failed"
        return "calls succeed again"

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


@pytest.mark.long
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root to trace other processes")
@pytest.mark.parametrize("layout", ["compact", "zones"])
def test_failing_calls(make_region, layout, seed, is_long):
    region = make_region(layout=layout, arguments=["--backup-days", 1, "--group-bytes", "256M"])
    region.up(*SETTINGS)
    torture = FailingCalls(region, seed)
    try:
        torture.prepare(plain=2)
        for _ in range(25 if is_long else 4):
            torture.round(["fail_calls"])
        torture.round(["kill_everything"])
        torture.deep_check()
        region.wait_caught_up()
        region.command("volume", "verify")
        region.command("backup", "create", "last")
        region.command("backup", "restore", "restored", "--snapshot", "last")
        [restored] = [cluster for cluster in region.status()["clusters"] if cluster["id"] == "restored"]
        with psycopg.connect(restored["writer"]["url"], autocommit=True) as connection:
            torture.bank.check(connection)
    finally:
        torture.end()
