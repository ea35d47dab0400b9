# SPDX-License-Identifier: Apache-2.0
"""A clone of a busy MariaDB is a prefix of its log. `../test_clone.py` tests the same for PostgreSQL."""

import json

import pytest

from harness.region import until
from maria_bank import Bank, check_tables, create, invariants
from maria_wire import Connection


@pytest.mark.long
def test_a_clone_of_a_busy_cluster(make_maria, seed):
    region = make_maria(arguments=["--no-api", "--group-bytes", "16M"])
    region.up()
    with region.connect() as connection:
        create(connection)
    bank = Bank(region, seed, plain=3)
    try:
        bank.start()
        bank.wait_for_commits(100)
        before = bank.mark()
        url = json.loads(region.command("clone", "trial", "--cluster", "demo", "--json").stdout)["url"]
        after = bank.mark()
        with Connection(url) as connection:
            bank.settle(connection)
            problems = invariants(connection) + bank.compare_prefix(connection, before, after)
        assert not problems, "\n".join(problems)
        check_tables(url)
        bank.pause()
        bank.check()
    finally:
        bank.stop()


@pytest.mark.long
def test_an_event_that_is_due_does_not_run_during_a_restore(make_maria):
    """The server that recovers the files has no network, and would end in the middle of the event."""
    region = make_maria(arguments=["--no-api", "--set", "event_scheduler=ON"])
    region.up()
    with region.connect() as connection:
        connection.execute("CREATE DATABASE d")
        connection.execute("CREATE TABLE d.runs (is_hidden INT)")
        connection.execute(
            "CREATE EVENT d.once ON SCHEDULE AT NOW() + INTERVAL 5 SECOND DO INSERT INTO d.runs VALUES (@@skip_networking)")
        region.command("backup", "create", "before")
        until("the event is due", lambda: connection.execute("SELECT * FROM d.runs"))
    url = json.loads(region.command("backup", "restore", "copy", "--snapshot", "before", "--json").stdout)["url"]
    with Connection(url) as connection:
        until("the event has run", lambda: connection.execute("SELECT * FROM d.runs"))
        assert connection.value("SELECT MAX(is_hidden) FROM d.runs") == "0"


@pytest.mark.long
def test_a_clone_has_the_indexes_of_tables_that_ask_to_delay_them(make_maria):
    tables = {"d.old": "MyISAM", "d.new": "Aria TRANSACTIONAL=0"}
    region = make_maria(arguments=["--no-api"])
    region.up()
    with region.connect() as connection:
        connection.execute("CREATE DATABASE d")
        for table, engine in tables.items():
            connection.execute(f"CREATE TABLE {table} (n INT, KEY (n)) ENGINE={engine} DELAY_KEY_WRITE=1 SELECT seq n FROM d.seq_1_to_50")
            connection.execute(f"FLUSH TABLES {table}")
            connection.execute(f"UPDATE {table} SET n = -n WHERE n <= 10")
        # Its sync makes the earlier writes durable too.
        connection.execute("CREATE TABLE d.synced (n INT)")
    with Connection(json.loads(region.command("clone", "copy", "--json").stdout)["url"]) as connection:
        assert [connection.value(f"SELECT COUNT(*) FROM {table} FORCE INDEX (n) WHERE n < 0") for table in tables] == ["10", "10"]


@pytest.mark.long
def test_a_clone_ignores_a_timeout_while_it_is_set_up(make_maria):
    region = make_maria(arguments=["--no-api"])
    region.up()
    region.command("clone", "spare", "--set", "max_statement_time=0.000001")
