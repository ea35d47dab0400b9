# SPDX-License-Identifier: Apache-2.0
"""The MariaDB administrator's settings and actions do not interfere with the instance's sessions or its readers."""

import pytest

from harness.cluster import wait_all
from harness.region import until
from maria_wire import Connection

SETTINGS = ["autocommit=0", "sql_safe_updates=1", "default_password_lifetime=1", "init_connect=DELETE FROM shop.absent"]


@pytest.fixture(scope="module")
def region(make_maria):
    region = make_maria(arguments=["--no-api"])
    region.up("--readers", 1, *(part for setting in SETTINGS for part in ("--set", setting)))
    with region.connect() as connection:
        connection.execute("CREATE DATABASE shop")
    return region


def reader(region):
    [found] = wait_all(region, 2)["readers"]
    return found


def is_replicated(region, table):
    with region.connect() as connection:
        connection.execute(f"CREATE TABLE shop.{table} (n INT PRIMARY KEY)")
    tables = "SELECT table_name FROM information_schema.tables WHERE table_schema = 'shop'"
    with Connection(reader(region)["url"]) as connection:
        return until("the reader has caught up", lambda: (table,) in connection.execute(tables), 30)


def test_a_reader_follows(region):
    assert is_replicated(region, "first")
    with region.connect() as connection:
        assert connection.value("SELECT COUNT(*) FROM mysql.borealis_heartbeat") == "2", "the writer's start is committed"
        lasting = connection.execute("SELECT User FROM mysql.global_priv WHERE JSON_VALUE(Priv, '$.password_lifetime') = 0")
        assert {"borealis_link", "rdsrepladmin"} <= {user for user, in lasting}


def test_a_reader_whose_replay_is_killed_is_remounted(region):
    before = reader(region)
    with Connection(before["url"]) as connection:
        connection.execute("KILL " + connection.value("SELECT id FROM information_schema.processlist WHERE command = 'Slave_SQL'"))
    region.wait("the reader remounts", lambda status: status["clusters"][0]["readers"][0]["pid"] not in (None, before["pid"]))
    assert is_replicated(region, "second")


@pytest.mark.long
def test_an_idle_transaction_does_not_stop_a_reader_for_good(region):
    assert is_replicated(region, "locked")
    before = reader(region)
    with Connection(before["url"]) as idle, region.connect() as connection:
        idle.execute("BEGIN")
        idle.execute("SELECT * FROM shop.locked")
        connection.execute("ALTER TABLE shop.locked ADD COLUMN more INT")
        region.wait("the reader remounts", lambda status: status["clusters"][0]["readers"][0]["pid"] not in (None, before["pid"]))
    assert is_replicated(region, "unlocked")


def test_a_dump_lock_is_not_mistaken_for_a_frozen_writer(region):
    """The lock is held for longer than the timeout for an unresponsive writer."""
    engine = region.writer_pid()
    with region.connect() as connection:
        connection.execute("FLUSH TABLES WITH READ LOCK")
        connection.execute("DO SLEEP(7)")
    assert is_replicated(region, "third") and region.writer_pid() == engine
