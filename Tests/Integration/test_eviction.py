# SPDX-License-Identifier: Apache-2.0
"""What a full local cache keeps, and what it gives up first."""

import re
import threading

import pytest

from harness.region import run_in_engine, until

CAP = 32 << 20
PAGES_PER_MIB = 128
ROWS_PER_MIB = 8 * PAGES_PER_MIB
SOUND = "body = repeat(md5(id::text), 30)"
# It sorts before all segments, so no archive command fetches it again.
HISTORY = "00000000.history"
# Like WAL-G, this archiver bypasses the shim and also reads the files that follow its own. It logs their digests, and
# fails while a file `stalled` exists.
ARCHIVER = "test ! -e stalled && cd pg_wal && LD_PRELOAD= md5sum $(ls 0* | grep -A1 %f) >&2"
ARCHIVING = ["--set", "archive_mode=on", "--set", f"archive_command={ARCHIVER}"]


@pytest.fixture(scope="module")
def region(make_region):
    region = make_region()
    region.up("--cache-bytes", CAP, "--set", "shared_buffers=2MB", "--set", "autovacuum=off", *ARCHIVING)
    with region.connect() as connection:
        for name, mebibytes in ("hot", 6), ("cold", 48):
            connection.execute(
                f"CREATE TABLE {name} AS SELECT i AS id, repeat(md5(i::text), 30) AS body"
                f" FROM generate_series(0, {mebibytes * ROWS_PER_MIB - 1}) i")
        connection.execute("CREATE UNIQUE INDEX ON hot (id)")
        connection.execute("VACUUM FREEZE ANALYZE hot, cold")
        # The two newest WAL files stay in the cache, so keep them small.
        for _ in range(2):
            fill_wal_file(connection, 0)
        waiting = "SELECT FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready'"
        until("the WAL is archived", lambda: connection.execute(waiting).rowcount == 0)
        connection.execute("CHECKPOINT")
    return region


def fill_wal_file(connection, mebibytes):
    """Logs a message of that size, ends the WAL file, and returns its name."""
    connection.execute("SELECT pg_logical_emit_message(true, 'test', repeat('w', %s))", [mebibytes << 20])
    return connection.execute("SELECT pg_walfile_name(pg_switch_wal())").fetchone()[0]


def count(connection, table, condition="true"):
    return connection.execute(f"SELECT count(*) FROM {table} WHERE {SOUND} AND {condition}").fetchone()[0]


def pattern(connection, table):
    return "*/" + connection.execute("SELECT pg_relation_filepath(%s)", [table]).fetchone()[0]


def await_sweep(region):
    # Directories and local files do not count towards the cap.
    until("the cache is within its cap", lambda: region.cached_bytes() < CAP + (1 << 20), context=region.cached_bytes)


@pytest.mark.long
def test_a_scan_does_not_displace_a_table_in_use(region):
    lookups = f"SELECT count((SELECT 1 FROM hot WHERE {SOUND} AND id = n * 7919 % 6000)) FROM generate_series(1, 3000) n"
    with region.connect() as connection:
        hot = pattern(connection, "hot")
        await_sweep(region)
        evicted = region.cluster()["driver"]["evictedBytes"]
        for first in 2 * [*range(0, 48 * PAGES_PER_MIB, 8 * PAGES_PER_MIB)]:
            assert connection.execute(lookups).fetchone() == (3000,)
            pages = f"ctid >= '({first},0)' AND ctid < '({first + 8 * PAGES_PER_MIB},0)'"
            assert count(connection, "cold", pages) == 8 * ROWS_PER_MIB
            await_sweep(region)
            assert region.cached_bytes(hot) > 4 << 20
    assert region.cluster()["driver"]["evictedBytes"] - evicted > CAP


def digests(connection, names):
    return [connection.execute("SELECT md5(pg_read_binary_file(%s))", [f"pg_wal/{name}"]).fetchone()[0] for name in names]


def test_wal_from_before_a_cold_attach_is_archived_intact(region):
    with region.connect() as connection:
        run_in_engine(connection, "touch stalled")
        # An earlier command may have read the first before it was complete.
        names = [fill_wal_file(connection, 1) for _ in range(3)][1:]
        expected = digests(connection, names)
    region.command("volume", "detach-cache")
    with region.connect() as connection:
        run_in_engine(connection, "rm stalled")
        fill_wal_file(connection, 0)

    def archived(name):
        logs = region.directory.glob("instances/*/engine/*.log")
        return set(re.findall(rf"(\w{{32}})  {name}", "".join(log.read_text() for log in logs)))

    until("the files are archived", lambda: archived(names[-1]))
    assert [archived(name) for name in names] == [{digest} for digest in expected]


def test_retained_wal_is_evicted_once_it_is_archived(region):
    with region.connect() as connection:
        connection.execute("SELECT pg_create_physical_replication_slot('forgotten', true)")
        run_in_engine(connection, "touch stalled")
        names = [fill_wal_file(connection, 10) for _ in range(5)]
        run_in_engine(connection, f"echo kept >pg_wal/{HISTORY}")
        before, cold = digests(connection, names), pattern(connection, "cold")
        assert count(connection, "cold", "ctid < '(100,0)'") > 0
        until("a sweep has taken all that it may", lambda: region.cached_bytes(cold) == 0)
        assert all(region.cached_bytes(f"*/pg_wal/{name}") >= 10 << 20 for name in names)
        assert region.cached_bytes(f"*/pg_wal/{HISTORY}") > 0

        run_in_engine(connection, "rm stalled")
        # Wakes the archiver.
        fill_wal_file(connection, 0)
        await_sweep(region)
        assert digests(connection, names) == before
        connection.execute("SELECT pg_drop_replication_slot('forgotten')")


@pytest.mark.long
def test_eviction_goes_on_while_flushes_are_slow(region):
    done = threading.Event()

    def commit():
        with region.connect() as connection:
            while not done.is_set():
                connection.execute("SELECT pg_logical_emit_message(true, 'test', 'w')")

    writers = [threading.Thread(target=commit) for _ in range(4)]
    region.command("fault", "slow-disk", "a", "--ms", 400)
    try:
        for writer in writers:
            writer.start()
        with region.connect() as connection:
            assert count(connection, "cold") == 48 * ROWS_PER_MIB
        await_sweep(region)
    finally:
        done.set()
        region.command("fault", "heal")
        for writer in writers:
            writer.join()
