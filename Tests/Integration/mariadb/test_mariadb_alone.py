# SPDX-License-Identifier: Apache-2.0
"""With a single client, the driver's process is killed as soon as a statement is acknowledged.

Under load, other clients' syncs would make most unsynced writes durable. Here only the statement's own sync can.
Background writes are lost with the driver, because the cache is discarded.
"""

import contextlib
import os
import time

import pytest

from harness.region import kill, until
from maria_wire import Lost, ServerError

SETUP = [
    "CREATE DATABASE t", "CREATE TABLE t.x (i INT PRIMARY KEY, v INT) ENGINE=InnoDB", "CREATE TABLE t.changed (i INT) ENGINE=InnoDB",
    "CREATE TABLE t.dropped (i INT) ENGINE=InnoDB", "CREATE TABLE t.old (i INT) ENGINE=InnoDB",
    "CREATE TABLE t.cleared (i INT PRIMARY KEY) ENGINE=InnoDB", "INSERT INTO t.cleared VALUES (1), (2)",
    "CREATE TABLE t.rebuilt (i INT PRIMARY KEY, v INT) ENGINE=InnoDB", "INSERT INTO t.rebuilt VALUES (1, 1)",
    "CREATE DATABASE altered", "CREATE DATABASE gone",
    "CREATE TABLE t.versioned (i INT PRIMARY KEY, s BIGINT UNSIGNED AS ROW START INVISIBLE, e BIGINT UNSIGNED AS ROW END INVISIBLE, "
    "PERIOD FOR SYSTEM_TIME (s, e)) ENGINE=InnoDB WITH SYSTEM VERSIONING",
]

# name -> the action, and a query with its expected result after the crash.
ACTS = {
    "autocommit": (["INSERT INTO t.x VALUES (1, 1)"], "SELECT v FROM t.x WHERE i = 1", [("1",)]),
    "transaction": (
        ["BEGIN", "INSERT INTO t.x VALUES (2, 1)", "UPDATE t.x SET v = 5 WHERE i = 2", "COMMIT"],
        "SELECT v FROM t.x WHERE i = 2", [("5",)]),
    "xa in one phase": (
        ["XA START 'one'", "INSERT INTO t.x VALUES (3, 1)", "XA END 'one'", "XA COMMIT 'one' ONE PHASE"],
        "SELECT v FROM t.x WHERE i = 3", [("1",)]),
    "xa commit": (
        ["XA START 'two'", "INSERT INTO t.x VALUES (4, 1)", "XA END 'two'", "XA PREPARE 'two'", "XA COMMIT 'two'"],
        "SELECT v FROM t.x WHERE i = 4", [("1",)]),
    "reading aria": (
        ["BEGIN", "SELECT COUNT(*) FROM mysql.time_zone_name", "INSERT INTO t.x VALUES (7, 1)", "COMMIT"],
        "SELECT v FROM t.x WHERE i = 7", [("1",)]),
    "versioned": (["INSERT INTO t.versioned (i) SELECT 1 UNION SELECT 2"], "SELECT COUNT(*) FROM t.versioned", [("2",)]),
    "create": (["CREATE TABLE t.made (i INT) ENGINE=InnoDB"], "SHOW TABLES FROM t LIKE 'made'", [("made",)]),
    "instant alter": (["ALTER TABLE t.changed ADD COLUMN j INT DEFAULT 7, ALGORITHM=INSTANT"], "SELECT COUNT(j) FROM t.changed", [("0",)]),
    "rebuild": (["ALTER TABLE t.rebuilt ADD COLUMN j INT DEFAULT 7, FORCE"], "SELECT j FROM t.rebuilt", [("7",)]),
    "drop": (["DROP TABLE t.dropped"], "SHOW TABLES FROM t LIKE 'dropped'", []),
    "rename": (["RENAME TABLE t.old TO t.renamed"], "SHOW TABLES FROM t LIKE 'renamed'", [("renamed",)]),
    "truncate": (["TRUNCATE TABLE t.cleared"], "SELECT COUNT(*) FROM t.cleared", [("0",)]),
    "create database": (["CREATE DATABASE made"], "SHOW DATABASES LIKE 'made'", [("made",)]),
    "alter database": (
        ["ALTER DATABASE altered COMMENT 'new'"],
        "SELECT schema_comment FROM information_schema.schemata WHERE schema_name = 'altered'", [("new",)]),
    "drop database": (["DROP DATABASE gone"], "SHOW DATABASES LIKE 'gone'", []),
    "view": (["CREATE VIEW t.seen AS SELECT 1 AS i"], "SELECT i FROM t.seen", [("1",)]),
    "trigger": (
        ["CREATE TRIGGER t.fired BEFORE DELETE ON t.x FOR EACH ROW SET @i = 1"],
        "SELECT trigger_name FROM information_schema.triggers WHERE trigger_schema = 't'", [("fired",)]),
    "routine": (["CREATE FUNCTION t.one() RETURNS INT DETERMINISTIC RETURN 1"], "SELECT t.one()", [("1",)]),
    "account": (["CREATE USER u@'%' IDENTIFIED BY 'p'"], "SELECT User FROM mysql.global_priv WHERE User = 'u'", [("u",)]),
    "xa prepare": (
        ["XA START 'three'", "INSERT INTO t.x VALUES (5, 1)", "XA END 'three'", "XA PREPARE 'three'"],
        "XA RECOVER", [("1", "5", "0", "three")]),
}
MODES = {
    "without binlog": ["log_bin=off"], "with binlog": ["log_bin=on"],
    "with binlog and redo synced": ["log_bin=on", "innodb_flush_log_at_trx_commit=3"],
}
SHORT = ["autocommit", "transaction", "xa commit", "create", "alter database", "account", "xa prepare"]


def parameters(names, short):
    return [pytest.param(name, marks=[] if name in short else pytest.mark.long, id=name.replace(" ", "-")) for name in names]


@pytest.fixture(scope="module", params=parameters(MODES, list(MODES)[:2]))
def region(request, make_maria):
    region = make_maria()
    region.mode = request.param
    region.up(*(word for setting in MODES[request.param] for word in ("--set", setting)))
    with region.connect() as connection:
        for statement in SETUP:
            connection.execute(statement)
    yield region
    region.destroy()


@pytest.mark.parametrize("name", parameters(ACTS, SHORT))
def test_an_acknowledged_statement_survives_the_driver(region, name):
    statements, query, answer = ACTS[name]
    is_weak = region.mode == "with binlog" and name.startswith("xa ")
    if region.mode == "with binlog" and name in ("xa prepare", "reading aria", "versioned"):
        pytest.skip("no binlog sync follows InnoDB's write (see docs/internals/mariadb.md)")
    driver = region.process(region.driver_role)
    with region.connect() as connection:
        for statement in statements:
            connection.execute(statement)
        kill(driver)
    with region.connect() as connection:
        prepared = [row[3] for row in connection.execute("XA RECOVER")]
        if is_weak:  # MariaDB's recovery may leave it prepared, never lose it.
            for name in prepared:
                connection.execute(f"XA COMMIT '{name}'")
        else:
            assert prepared == (["three"] if name == "xa prepare" else [])
        assert connection.execute(query) == answer
        if name == "xa prepare":
            connection.execute("XA ROLLBACK 'three'")


@pytest.mark.long
def test_crash_recovery_does_not_trust_the_cached_logs(region):
    with region.connect() as connection:
        connection.execute("CREATE TABLE t.logged (p TEXT) ENGINE=InnoDB")
        connection.execute("INSERT INTO t.logged SELECT REPEAT('marked', 100) FROM t.seq_1_to_1000")
        connection.execute("INSERT INTO t.logged VALUES ('last')")
    data = region.directory / "instances/demo-1/volume/mydata"
    for path in [data / "ib_logfile0", *sorted(data.glob("binlog.[0-9]?????"))[-1:]]:
        with open(path, "r+b") as file:
            os.pwrite(file.fileno(), bytes(60), file.read().index(b"marked" * 10))
    region.crash_engine()
    with region.connect() as connection:
        assert connection.value("SELECT COUNT(*) FROM t.logged") == "1001"


def test_a_server_that_cannot_rotate_its_binlog_does_not_go_on_without_it(region):
    if region.mode == "without binlog":
        pytest.skip("there is no binlog")
    obstacle = region.directory / "instances/demo-1/volume/mydata/binlog.~rec~"
    obstacle.mkdir()
    with region.connect() as connection, pytest.raises((Lost, ServerError, OSError)):
        connection.execute("FLUSH BINARY LOGS")
    with contextlib.suppress(FileNotFoundError):  # the cache may have been rebuilt
        obstacle.rmdir()
    with region.connect() as connection:
        before = connection.value("SELECT @@gtid_binlog_pos")
        connection.execute("INSERT INTO t.x VALUES (6, 1)")
        assert connection.value("SELECT @@gtid_binlog_pos") != before


@pytest.mark.long
def test_a_server_whose_binlog_was_closed_by_a_statement_is_restarted(region):
    if region.mode == "without binlog":
        pytest.skip("there is no binlog")
    with region.connect() as connection, pytest.raises(ServerError):
        pid = region.cluster()["writer"]["pid"]
        connection.execute("RESET MASTER TO 2147483648")
    until("the engine is replaced", lambda: region.cluster()["writer"].get("pid") not in (None, pid), 60)
    with region.connect() as connection:
        assert connection.execute("SHOW MASTER STATUS")


@pytest.mark.long
def test_binlog_files_expire_although_the_cache_is_new(make_maria):
    """The server goes by modification times, which the volume does not store."""
    region = make_maria()
    region.up("--set", "log_bin=on", "--set", "binlog_expire_logs_seconds=3600")
    # A file's header has the time of the session that began it. Those of the second and fourth cannot be true.
    with region.connect() as connection:
        connection.execute("SET timestamp = UNIX_TIMESTAMP() - 3 * 3600")
        connection.execute("RESET MASTER")
        for hours in (-9, 2, 9, 0):
            connection.execute(f"SET timestamp = {int(time.time()) - hours * 3600}")
            connection.execute("FLUSH BINARY LOGS")
    region.command("volume", "detach-cache")
    with region.connect() as connection:
        assert connection.execute("SHOW BINARY LOGS")[0][0] == "binlog.000003"


@pytest.mark.long
def test_the_installer_takes_no_options_from_the_value_of_a_setting(make_maria):
    region = make_maria()
    value = "DO 1 /* --srcdir=/nowhere */"
    region.up("--set", f"init_connect={value}", "--set", "lower_case_table_names=1")
    with region.connect() as connection:
        assert connection.execute("SELECT @@init_connect, @@lower_case_table_names") == [(value, "1")]
