# SPDX-License-Identifier: Apache-2.0
"""The MariaDB administrator's settings and actions do not interfere with the instance's sessions or its readers."""

import contextlib
import time

import pytest

from harness.cluster import wait_all
from harness.region import until
from maria_wire import Connection, Lost, ServerError

SETTINGS = [
    "autocommit=0", "sql_safe_updates=1", "default_password_lifetime=1", "init_connect=DELETE FROM shop.absent",
    "binlog_format=STATEMENT"]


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


def test_the_log_tables_can_be_emptied(region):
    with region.connect() as connection:
        connection.execute("TRUNCATE mysql.general_log")
        connection.execute("TRUNCATE mysql.slow_log")
    assert is_replicated(region, "after_logs")
    with region.connect() as connection:
        assert connection.value("SELECT COUNT(*) FROM mysql.borealis_heartbeat WHERE id <= 2") == "2", "the writer's start is committed"
        lasting = connection.execute("SELECT User FROM mysql.global_priv WHERE JSON_VALUE(Priv, '$.password_lifetime') = 0")
        assert {"borealis_link", "rdsrepladmin"} <= {user for user, in lasting}


def test_a_reader_whose_replay_is_killed_is_remounted(region):
    before = reader(region)
    with Connection(before["url"]) as connection:
        connection.execute("KILL " + connection.value("SELECT id FROM information_schema.processlist WHERE command = 'Slave_SQL'"))
    region.wait("the reader remounts", lambda status: status["clusters"][0]["readers"][0]["pid"] not in (None, before["pid"]))
    assert is_replicated(region, "second")


@pytest.mark.long
@pytest.mark.parametrize("table, lock, change", [
    ("altered", "", "ALTER TABLE shop.altered ADD COLUMN more INT"),
    ("filled", "LOCK IN SHARE MODE", "INSERT INTO shop.filled VALUES (1)")])
def test_an_idle_transaction_does_not_stop_a_reader_for_good(region, table, lock, change):
    assert is_replicated(region, table)
    before = reader(region)
    with Connection(before["url"]) as idle, region.connect() as connection:
        idle.execute("BEGIN")
        idle.execute(f"SELECT * FROM shop.{table} {lock}")
        connection.execute(change)
        connection.execute("COMMIT")
        region.wait("the reader remounts", lambda status: status["clusters"][0]["readers"][0]["pid"] not in (None, before["pid"]))
    assert is_replicated(region, f"after_{table}")


@pytest.mark.parametrize("lock", [
    "FLUSH TABLES WITH READ LOCK", pytest.param("SELECT * FROM mysql.borealis_heartbeat LOCK IN SHARE MODE", marks=pytest.mark.long)])
def test_a_client_s_lock_is_not_mistaken_for_a_frozen_writer(region, lock):
    """The lock is held for longer than the timeout for an unresponsive writer."""
    reader(region)
    engine = region.writer_pid()
    with region.connect() as connection:
        connection.execute(lock)
        connection.execute("DO SLEEP(7)")
    assert is_replicated(region, f"after_{lock.split()[0]}") and region.writer_pid() == engine


@pytest.mark.long
def test_a_reader_loses_no_rows_when_the_binlog_is_reset(make_maria):
    """The new binlog reuses the file name and the GTID at which the reader waits."""
    region = make_maria(arguments=["--no-api"])
    region.up("--readers", 1)
    with region.connect() as connection:
        connection.execute("CREATE DATABASE shop")
        until("a heartbeat is committed", lambda: connection.value("SELECT at FROM mysql.borealis_heartbeat WHERE id = 1") != "0", 30)
        assert is_replicated(region, "kept")
        before = reader(region)
        count = int(connection.value("SELECT @@gtid_binlog_pos").split("-")[-1]) + 100
        name = connection.execute("SHOW MASTER STATUS")[0][0]
        connection.execute(f"RESET MASTER TO {int(name.split('.')[-1])}")
        connection.execute(f"BEGIN NOT ATOMIC FOR n IN 1..{count} DO INSERT INTO shop.kept VALUES (n); END FOR; END")
    region.wait("the reader remounts", lambda status: status["clusters"][0]["readers"][0]["pid"] not in (None, before["pid"]), 30)

    def has_all():
        # A reader that was mounted before the writer noticed the reset is remounted again.
        with contextlib.suppress(OSError, Lost, ServerError), Connection(reader(region)["url"]) as connection:
            return connection.value("SELECT COUNT(*) FROM shop.kept") == str(count)

    until("the reader has every row", has_all, 30)
    region.down()


def test_readers_get_the_writer_s_rows_whatever_the_format(region):
    url = reader(region)["url"]
    with region.connect() as connection:
        connection.execute("CREATE TABLE shop.ids AS SELECT UUID() AS id")
        written = connection.value("SELECT id FROM shop.ids")
    assert is_replicated(region, "after_ids")
    with Connection(url) as connection:
        assert connection.value("SELECT id FROM shop.ids") == written


@pytest.mark.long
@pytest.mark.parametrize("change", ["DROP USER {}", "ALTER USER {} ACCOUNT LOCK", "ALTER USER {} PASSWORD EXPIRE"])
def test_the_instance_s_account_is_restored(make_maria, change):
    """Without it, nothing would check that commits are still durable."""
    region = make_maria(arguments=["--no-api"])
    region.up()
    engine, account = region.writer_pid(), "borealis_link@localhost"
    with region.connect() as connection:
        before = connection.execute(f"SHOW CREATE USER {account}")
        connection.execute(change.format(account))
    region.wait_engine(other_than=engine)
    with region.connect() as connection:
        assert connection.execute(f"SHOW CREATE USER {account}") == before
    region.down()


@pytest.mark.long
def test_accounts_that_have_lost_their_privileges_get_them_back(make_maria):
    """As after loading a dump of the accounts, which replaces them and then cannot grant anything."""
    region = make_maria(arguments=["--no-api"])
    region.up("--readers", 2)
    wait_all(region, 3)
    with region.connect() as connection:
        before = connection.execute("SHOW GRANTS")
        connection.execute("REVOKE ALL PRIVILEGES, GRANT OPTION FROM borealis_link@localhost, admin@'%'")

    def answer(url, statement):
        with contextlib.suppress(OSError, Lost, ServerError), Connection(url) as connection:
            return connection.execute(statement)

    until("the writer has restored them", lambda: sorted(answer(region.url, "SHOW GRANTS") or []) == sorted(before))
    until("the cluster fails over", lambda: region.command("failover", "demo", check=False).returncode == 0)
    with region.connect() as connection:
        connection.execute("CREATE DATABASE later")
    for found in wait_all(region, 3)["readers"]:
        until("the reader follows", lambda: answer(found["url"], "SHOW DATABASES LIKE 'later'"), 30)
        assert sorted(answer(found["url"], "SHOW GRANTS")) == sorted(before)


@pytest.mark.long
def test_a_renamed_administrator_is_not_created_again(make_maria):
    """It would have no password. An unprivileged account whose name differs only in case must not pass for it."""
    region = make_maria(arguments=["--no-api"])
    region.up()
    with region.connect() as connection:
        connection.execute("CREATE USER Admin@'%' IDENTIFIED BY 'other'")
        connection.execute("RENAME USER admin@'%' TO boss@'%'")
    region.down()
    region.up()
    with Connection(region.url.replace("//admin:", "//boss:")) as connection:
        assert connection.execute("SELECT 1 FROM mysql.global_priv WHERE User = 'admin'") == []
    region.down()


@pytest.mark.long
def test_a_reader_in_a_long_transaction_is_remounted_after_a_failover(make_maria):
    region = make_maria(arguments=["--no-api"])
    region.up("--readers", 2)
    before = wait_all(region, 3)["readers"]
    with region.connect() as connection:
        connection.execute("CREATE DATABASE shop")
        connection.execute("CREATE TABLE shop.keyless AS SELECT seq AS n FROM shop.seq_1_to_100000")
        # Replay scans the table for each row.
        connection.execute("DELETE FROM shop.keyless ORDER BY n DESC")
    deleting = "SELECT id FROM information_schema.processlist WHERE user = 'system user' AND state LIKE 'Delete_rows%'"
    for each in before:
        with Connection(each["url"]) as connection:
            until("the reader replays the deletion", lambda: connection.execute(deleting), 60)
    region.command("failover")
    pids = {None, *(each["pid"] for each in before)}
    region.wait("both readers have new engines", lambda status: sum(
        each.get("pid") not in pids for each in status["clusters"][0]["readers"]) == 2, 40)
    region.down()


@pytest.mark.long
def test_a_password_policy_spares_the_regions_own_accounts(make_maria):
    region = make_maria(arguments=["--no-api", "--set", "plugin_load_add=simple_password_check"])
    region.up("--readers", 1)
    with region.connect() as connection:
        connection.execute("CREATE DATABASE shop")
        with pytest.raises(ServerError, match="policy"):
            connection.execute("CREATE USER weak IDENTIFIED BY 'weak'")
    assert is_replicated(region, "first")
    region.command("clone", "spare", "--timeout", 60)
    region.down()


@pytest.mark.long
def test_a_reader_outlasts_a_writer_without_spare_connections(make_maria):
    """A fresh mount would need one too."""
    region = make_maria(arguments=["--no-api", "--set", "max_connections=10"])
    region.up("--readers", 1)
    before, url = reader(region), region.url
    with contextlib.ExitStack() as clients, Connection(before["url"]) as reading:
        first = clients.enter_context(region.connect())
        first.execute("CREATE DATABASE shop")
        streamed = time.monotonic()

        def has_long_been_refused():
            """Also takes the places that the region's own probes give up."""
            nonlocal streamed
            for dump, in first.execute("SELECT id FROM information_schema.processlist WHERE command = 'Binlog Dump'"):
                streamed = time.monotonic()
                with contextlib.suppress(ServerError):
                    first.execute(f"KILL {dump}")
            with contextlib.suppress(ServerError, Lost):
                while True:
                    clients.enter_context(Connection(url))
            return time.monotonic() - streamed > 15
        until("the reader has had no stream for longer than is allowed otherwise", has_long_been_refused, 60)
        assert "1040" in reading.execute("SHOW SLAVE STATUS")[0]
    assert is_replicated(region, "first")
    assert reader(region)["pid"] == before["pid"]
    region.down()
