# SPDX-License-Identifier: Apache-2.0
"""An administrator moves, links or mounts directories as for a stock server. No acknowledged commit may be lost."""

import contextlib
import os

import psycopg
import pytest

from harness.image import FullDisk
from harness.region import is_alive, until

pytestmark = pytest.mark.long


@pytest.fixture
def region(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    with region.connect() as connection:
        connection.execute("CREATE TABLE t (n int)")
    return region


def replace_with_link(path, elsewhere):
    path.rename(elsewhere)
    path.symlink_to(elsewhere)


def insert_in_new_wal_files(connection):
    """Returns how many rows were acknowledged before the first error."""
    count = 0
    with contextlib.suppress(psycopg.Error):
        for _ in range(2):
            connection.execute("SELECT pg_switch_wal()")
            connection.execute("INSERT INTO t VALUES (1)")
            count += 1
    return count


def rows_after_a_crash(region):
    region.crash()
    region.up()
    with region.connect() as connection:
        return connection.execute("SELECT count(*) FROM t").fetchone()[0]


def test_the_data_directory_is_replaced_with_a_link(region):
    supervisor, elsewhere = region.supervisor(), region.directory.with_suffix(".moved")
    with contextlib.closing(region.connect()) as connection:
        replace_with_link(region.directory, elsewhere)
        acknowledged = insert_in_new_wal_files(connection)
    until("the region has stopped", lambda: not is_alive(supervisor))
    region.directory.unlink()
    elsewhere.rename(region.directory)
    assert rows_after_a_crash(region) >= acknowledged


@pytest.mark.parametrize("is_running", [False, True])
def test_the_wal_directory_is_replaced_with_a_link(region, is_running):
    if not is_running:
        region.down()
    replace_with_link(region.directory / "instances/demo-1/volume/pgdata/pg_wal", region.directory.with_suffix(".wal"))
    if not is_running:
        region.up()
    with contextlib.closing(region.connect()) as connection:
        acknowledged = insert_in_new_wal_files(connection)
    assert is_running or acknowledged == 2
    assert rows_after_a_crash(region) >= acknowledged


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root to mount a file system")
def test_a_disk_is_mounted_in_the_cache(region):
    """Its inode numbers may be those of other files."""
    region.down()
    disk = FullDisk(region.directory / "instances/demo-1/volume/pgdata/pg_wal", 200)
    owner = disk.directory.stat()
    disk.mount()
    with contextlib.closing(disk):
        os.chown(disk.directory, owner.st_uid, owner.st_gid)
        region.up("--timeout", 3, check=False)
        region.wait_reason("another file system")
    assert rows_after_a_crash(region) == 0
