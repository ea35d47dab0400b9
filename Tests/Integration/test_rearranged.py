# SPDX-License-Identifier: Apache-2.0
"""An administrator treats the cache like a stock server's files. No acknowledged commit may be lost."""

import contextlib
import os
import pathlib
import re
import subprocess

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


def pgdata(region):
    return region.directory / "instances/demo-1/volume/pgdata"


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
    replace_with_link(pgdata(region) / "pg_wal", region.directory.with_suffix(".wal"))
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
    disk = FullDisk(pgdata(region) / "pg_wal", 200)
    owner = disk.directory.stat()
    disk.mount()
    with contextlib.closing(disk):
        os.chown(disk.directory, owner.st_uid, owner.st_gid)
        region.up("--timeout", 3, check=False)
        region.wait_reason("another file system")
    assert rows_after_a_crash(region) == 0


def test_the_current_wal_file_is_removed(region):
    with region.connect() as connection:
        connection.execute("INSERT INTO t VALUES (1); CHECKPOINT")
    for file in pgdata(region).glob("pg_wal/0*"):
        file.unlink()
    with contextlib.suppress(psycopg.OperationalError), region.connect() as connection:
        connection.execute("INSERT INTO t VALUES (2)")
    assert rows_after_a_crash(region) >= 1


@pytest.mark.parametrize("is_linked", [False, True])
def test_a_table_is_overwritten_with_another_or_linked_to_it(region, is_linked):
    """As by an old copy, or by a tool that takes two files without cached blocks for duplicates."""
    rows = 1 if is_linked else 1000
    with region.connect() as connection:
        connection.execute("CREATE TABLE other AS SELECT 0 AS n")
        connection.execute(f"INSERT INTO t SELECT 1 FROM generate_series(1, {rows}); CHECKPOINT")
        other, table = (
            pgdata(region) / path
            for path in connection.execute("SELECT pg_relation_filepath('other'), pg_relation_filepath('t')").fetchone())
    if is_linked:
        table.unlink()
        os.link(other, table)
    else:
        table.write_bytes(other.read_bytes())
    region.crash_engine()
    with region.connect() as connection:
        assert connection.execute("SELECT (SELECT sum(n) FROM t), (TABLE other)").fetchone() == (rows, 0)


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root to act as the engine's account")
def test_pg_ctl_cannot_restart_the_server_without_the_shim(region):
    """Its commits would never reach the volume."""
    engine, owner = region.writer_pid(), pgdata(region).stat()
    program = pathlib.Path(os.readlink(f"/proc/{engine}/exe")).with_name("pg_ctl")

    def refusal():
        result = subprocess.run(
            [program, "restart", "-D", pgdata(region), "-l", "/dev/null", "-t", "10"], user=owner.st_uid,
            group=owner.st_gid, cwd="/", capture_output=True, text=True)
        assert result.returncode != 0, result
        return result.stderr
    # The region may have started the next server before pg_ctl sees that this one has stopped.
    assert re.search("postmaster.opts|does not shut down", refusal())
    region.wait_engine(other_than=engine)
    region.down()
    assert "postmaster.opts" in refusal()
