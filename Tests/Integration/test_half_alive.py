# SPDX-License-Identifier: Apache-2.0
"""Engines that have not exited, but no longer serve new clients or new data."""

import contextlib
import signal

import psycopg
import pytest

from harness.cluster import instances, wait_all
from harness.image import instances_on_image
from harness.region import kill, until

pytestmark = pytest.mark.long


@pytest.fixture
def start(make_region):
    with contextlib.ExitStack() as stack:
        def start(readers):
            region = make_region(arguments=["--no-api"])
            region.up("--readers", readers)
            stack.callback(region.down)
            return region, wait_all(region, 1 + readers)
        yield start


@pytest.mark.parametrize("readers", [0, 1])
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGSTOP], ids=["terminated", "stopped"])
def test_a_postmaster_that_accepts_no_connections_is_replaced(start, number, readers):
    region, before = start(readers)
    with contextlib.closing(region.connect()) as connection:
        connection.execute("CREATE TABLE kept AS SELECT 1 AS n")
        kill(before["writer"]["pid"], number)
        region.wait_engine(other_than=before["writer"]["pid"])
    with region.connect() as connection:
        assert connection.execute("TABLE kept").fetchall() == [(1,)]


def test_logins_that_wait_for_a_lock_do_not_restart_the_engine(start):
    region, before = start(0)
    with region.connect() as connection:
        # Longer than an engine may be without a greeting.
        connection.execute("BEGIN; LOCK pg_authid; SELECT pg_sleep(45); COMMIT")
    assert region.writer_pid() == before["writer"]["pid"]


def test_a_frozen_reader_gets_no_clients(start):
    region, before = start(2)
    [url] = [endpoint["url"] for endpoint in before["endpoints"] if endpoint["kind"] == "reader"]
    frozen = before["readers"][0]
    with psycopg.connect(frozen["url"]) as connection:
        sessions = connection.execute("SELECT pid FROM pg_stat_activity WHERE application_name = 'borealis'").fetchall()
    pids = [frozen["pid"], *(pid for pid, in sessions)]

    def all_connect():
        # They stay open, so the frozen reader would have the fewest.
        with contextlib.suppress(psycopg.OperationalError), contextlib.ExitStack() as pool:
            return [pool.enter_context(psycopg.connect(url, connect_timeout=2)) for _ in range(10)]
    try:
        for pid in pids:
            kill(pid, signal.SIGSTOP)
        until("the other reader gets all clients", all_connect, 20)
    finally:
        for pid in pids:
            kill(pid, signal.SIGCONT)


def startup_process(reader):
    with psycopg.connect(reader["url"]) as connection:
        return connection.execute("SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'").fetchone()[0]


def test_a_reader_whose_replay_hangs_is_remounted_but_not_one_that_waits_for_a_query(start):
    region, before = start(2)
    hung, waiting = before["readers"]
    with region.connect() as connection:
        connection.execute("CREATE TABLE read AS SELECT 1 AS n")

    def has(reader, table):
        with contextlib.suppress(psycopg.OperationalError), psycopg.connect(reader["url"]) as connection:
            return connection.execute("SELECT to_regclass(%s)", [table]).fetchone()[0]
    until("the readers have the table", lambda: has(hung, "read") and has(waiting, "read"), 20)
    with psycopg.connect(waiting["url"], autocommit=True) as client:
        client.execute("ALTER SYSTEM SET max_standby_streaming_delay = -1")
        client.execute("SELECT pg_reload_conf()")
        client.execute("BEGIN; TABLE read")
        with region.connect() as connection:
            connection.execute("DROP TABLE read")
        replay = startup_process(hung)
        kill(replay, signal.SIGSTOP)
        try:
            with region.connect() as connection:
                connection.execute("CREATE TABLE later ()")
            until("the hung reader has the new table", lambda: has(hung, "later"), 90)
        finally:
            kill(replay, signal.SIGCONT)
        # The other reader's replay stood still first. This outlasts one more mark.
        client.execute("SELECT pg_sleep(12); TABLE read")


def test_a_reader_is_remounted_before_its_backlog_fills_the_disk(make_region):
    region = make_region(arguments=["--no-api", "--backup-days", "0"])
    with instances_on_image(region, megabytes=512):
        region.up("--readers", 1, "--set", "max_standby_streaming_delay=-1")
        before = wait_all(region, 2)
        client = psycopg.connect(before["readers"][0]["url"], autocommit=True)
        with region.connect() as connection, contextlib.closing(client):
            connection.execute("CREATE TABLE read ()")
            until("the reader has the table", lambda: client.execute("SELECT to_regclass('read')").fetchone()[0])
            client.execute("BEGIN; TABLE read")
            connection.execute("DROP TABLE read")
            for _ in range(500):
                connection.execute("SELECT pg_logical_emit_message(true, 'x', repeat('y', 1000000)), pg_sleep(0.05)")
                if region.has_logged("yet to replay fills the disk"):
                    break
            else:
                pytest.fail("the reader was not remounted in time")
        assert wait_all(region, 2)["writer"]["pid"] == before["writer"]["pid"]


def test_a_reader_that_is_remounted_on_purpose_has_not_crashed(start):
    region, before = start(1)
    [reader] = before["readers"]
    with psycopg.connect(reader["url"]) as connection:
        connection.execute("SELECT pg_wal_replay_pause()")
    with region.connect() as connection:
        connection.execute("CREATE TABLE later ()")
    until("the reader has a new engine", lambda: region.cluster()["readers"][0].get("pid") not in (None, reader["pid"]))
    assert "endedByItself" not in wait_all(region, 2)["readers"][0]


@contextlib.contextmanager
def waiting_reader(region, readers):
    """Adds a reader that cannot serve before a transaction ends. Yields its id and that transaction's connection."""
    region.up("--readers", readers)
    wait_all(region, 1 + readers)
    with contextlib.closing(region.connect()) as connection, contextlib.closing(region.connect()) as other:
        connection.execute("CREATE TABLE kept (n int)")
        connection.execute("BEGIN;" + "SAVEPOINT s; INSERT INTO kept VALUES (1);" * 100)
        other.execute("CHECKPOINT")
        region.command("instance", "add", "--timeout", "0")
        streaming = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'"
        until("the new reader replicates", lambda: other.execute(streaming).fetchone() == (1 + readers,))
        [waiting] = [reader["id"] for reader in region.cluster()["readers"] if reader["state"] != "available"]
        yield waiting, connection


@pytest.mark.parametrize("readers", [0, 1], ids=["replaces it", "follows another"])
def test_a_reader_that_waits_for_a_transaction_outlasts_the_writer(make_region, readers):
    region = make_region(layout="zones", arguments=["--no-api"])
    with waiting_reader(region, readers) as (waiting, _):
        region.fault("partition-writer")
        region.wait("the new reader is available", lambda status: any(
            (instance["id"], instance["state"]) == (waiting, "available") for instance in instances(status["clusters"][0])))
    region.heal()


def test_a_reader_that_waits_for_a_transaction_is_remounted_if_its_wal_is_gone(make_region):
    region = make_region(arguments=["--no-api"])
    with waiting_reader(region, 0) as (_, transaction), region.connect() as other:
        other.execute("ALTER SYSTEM SET wal_keep_size = 0")
        other.execute("SELECT pg_reload_conf()")
        postmaster = region.cluster()["readers"][0]["pid"]
        # It cannot start another WAL receiver.
        kill(postmaster, signal.SIGSTOP)
        other.execute("SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_replication")
        for _ in range(3):
            other.execute("INSERT INTO kept VALUES (2); SELECT pg_switch_wal()")
            other.execute("CHECKPOINT")
        kill(postmaster, signal.SIGCONT)
        transaction.execute("COMMIT")
    wait_all(region, 2)


@pytest.mark.parametrize("cause", ["command", "lost socket"])
def test_an_engine_that_hangs_in_a_restart_is_killed(make_region, cause):
    region = make_region(arguments=["--no-api"])
    region.up()
    with region.connect() as connection:
        connection.execute("CREATE TABLE kept AS SELECT 1 AS n")
        [checkpointer] = connection.execute("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'").fetchone()
    engine = region.writer_pid()
    kill(checkpointer, signal.SIGSTOP)
    if cause == "command":
        region.command("volume", "detach-cache", "--timeout", "240", timeout=260)
    else:
        (region.directory / "instances/demo-1/engine/run/clients").unlink()
        region.wait_engine(other_than=engine)
    with region.connect() as connection:
        assert connection.execute("TABLE kept").fetchall() == [(1,)]
