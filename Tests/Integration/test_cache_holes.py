# SPDX-License-Identifier: Apache-2.0
"""On real file systems, a block that the cache lacks must never pass for a block of zeros."""

import contextlib
import os
import random
import subprocess
import threading

import psycopg
import pytest

from harness.bank import SETTINGS
from harness.chaos import Torture
from harness.image import FullDisk, cache_on_image

pytestmark = pytest.mark.long


def test_a_fetch_to_a_full_disk_loses_no_rows(make_region):
    """When ext4 runs out of space in the middle of a write, it can leave zeros where there were holes."""
    region = make_region()
    with cache_on_image(region, "ext4", "-m0") as directory:
        region.up("--set", "autovacuum=off")
        with region.connect() as connection:
            for number in range(8):
                connection.execute(f"CREATE TABLE t{number} AS SELECT generate_series(1, 10000) i")
            connection.execute("VACUUM")
        region.command("volume", "detach-cache")
        disk, failures = FullDisk(directory, 0), 0
        with region.connect() as connection:
            for number in range(8):
                count = f"SELECT count(*) FROM t{number}"
                connection.execute(f"EXPLAIN {count}")
                disk.break_it(leave=(number + 2) << 12)
                try:
                    connection.execute(count)
                except psycopg.errors.DiskFull:
                    failures += 1
                disk.mend_it()
                assert connection.execute(count).fetchone() == (10000,)
        assert failures > 0


@pytest.mark.parametrize("hint", ["extszinherit=256", "cowextsize=256"])
def test_space_that_xfs_allocates_ahead_does_not_pass_for_data(make_region, hint):
    region = make_region()
    with cache_on_image(region, "xfs", "-d", hint) as directory:
        region.up("--set", "autovacuum=off")
        with region.connect() as connection:
            connection.execute("CREATE TABLE t WITH (fillfactor = 80) AS SELECT generate_series(1, 100000) i")
            connection.execute("VACUUM")
        region.command("volume", "detach-cache")
        with region.connect() as connection:
            [path] = connection.execute("SELECT pg_relation_filepath('t') FROM t LIMIT 1").fetchone()
            file = directory / "volume/pgdata" / path
            subprocess.run(["cp", "--reflink", file, directory / "copy"], check=True)
            connection.execute("UPDATE t SET i = 0 WHERE ctid = '(0,1)'")
            connection.execute("CHECKPOINT")
            # As the kernel's read-ahead would.
            file.read_bytes()
            assert connection.execute("SELECT count(*) FROM t").fetchone() == (100000,)


class CacheTorture(Torture):
    """Besides the bank, a table that is larger than the cache keeps blocks coming and going."""

    ROWS = 60000
    FAULTS = ["fill_disk", "fill_disk", "copy_files", "drop_pages", "kill_backend", "kill_postmaster"]

    def __init__(self, region, seed, directory):
        super().__init__(region, seed)
        self.disk, self.ended, self.wrong = FullDisk(directory, 0), threading.Event(), []
        with region.connect() as connection:
            connection.execute("CREATE TABLE wide (i int PRIMARY KEY, n int, body char(500)) WITH (fillfactor = 80)")
            connection.execute(f"INSERT INTO wide SELECT generate_series(1, {self.ROWS}), 0, ''")
        threading.Thread(target=self.churn, daemon=True).start()

    def move(self, rng):
        """Updates random rows without changing their sum. A failure is acceptable, but not a missing row."""
        with contextlib.suppress(psycopg.OperationalError), self.region.connect(deadline=60) as connection:
            for _ in range(50):
                rows = rng.sample(range(1, self.ROWS), 2)
                moved = connection.execute(
                    "UPDATE wide SET n = n + CASE i WHEN %s THEN 1 ELSE -1 END WHERE i = ANY(%s)", [rows[0], rows])
                assert moved.rowcount == 2

    def churn(self):
        rng = random.Random(self.seed)
        try:
            while not self.ended.is_set():
                self.move(rng)
        except Exception as error:
            self.wrong.append(error)

    def check_table(self):
        assert not self.wrong
        with self.region.connect() as connection:
            assert connection.execute("SELECT count(*), sum(n) FROM wide").fetchone() == (self.ROWS, 0)

    def fill_disk(self):
        self.disk.break_it(leave=self.rng.randrange(64) << 12)
        self.ended.wait(self.rng.uniform(0.1, 2))
        self.disk.mend_it()
        return "the cache's disk was full"

    def copy_files(self):
        subprocess.run("cp -r volume/pgdata/base copy; rm -rf old; mv copy old", shell=True, cwd=self.disk.directory)
        return "the cache was copied"

    def drop_pages(self):
        for path in self.disk.directory.glob("volume/pgdata/base/5/*"):
            with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        return "the kernel wrote or dropped the cache's pages"


@pytest.mark.parametrize("file_system", ["ext4", "ext4 -b 1024", "ext4 -O bigalloc", "xfs", "btrfs"])
def test_a_small_cache_under_faults(make_region, seed, file_system):
    region = make_region()
    with cache_on_image(region, *file_system.split()) as directory:
        region.up(*SETTINGS, "--cache-bytes", "24M", "--set", "shared_buffers=2MB", "--set", "max_wal_size=64MB")
        torture = CacheTorture(region, seed, directory)
        try:
            # A read that fails under `wal_log` can hang PostgreSQL 15 itself: see docs/internals/failure-model.md.
            torture.prepare(plain=2, strategies=["file_copy"])
            for _ in range(20):
                torture.round([torture.rng.choice(torture.FAULTS)])
                torture.check_table()
            torture.deep_check()
            torture.check_table()
        finally:
            torture.ended.set()
            torture.end()
