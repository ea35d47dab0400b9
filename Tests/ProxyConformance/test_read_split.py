# SPDX-License-Identifier: Apache-2.0
"""READ_WRITE listeners with read_write_split: reads run on a reader that has what the session wrote, or on the writer.
"""
import contextlib
import os
import signal
import socket
from concurrent.futures import ThreadPoolExecutor

import mysql.connector
import psycopg
import pymysql
import pytest

from mariadb_cluster import mariadb_only
from proxied import until

WHERE = "SELECT inet_server_port()"
MARIA_WHERE = "SELECT VARIABLE_VALUE FROM information_schema.GLOBAL_VARIABLES WHERE VARIABLE_NAME = 'PORT'"
COM_RESET_CONNECTION = 0x1f


def split(cluster, **kw):
    c = cluster.connect(port=cluster.split_port, **kw)
    c.prepare_threshold = None
    return c


def port_of(c):
    return c.execute(WHERE).fetchone()[0]


def test_a_serializable_session_does_not_keep_others_from_the_standby(pair):
    with split(pair) as strict, split(pair, application_name="other") as other:
        assert until(lambda: port_of(other) == pair.standby.port, 10)
        strict.execute("SET default_transaction_isolation = serializable")
        assert {port_of(strict) for _ in range(20)} == {pair.primary.port}
        assert until(lambda: port_of(other) == pair.standby.port, 10)


def test_the_standby_is_found_although_the_role_check_defaults_to_serializable(pair):
    with pair.primary.connect() as primary, pair.standby.connect() as standby:
        primary.execute("ALTER DATABASE postgres SET default_transaction_isolation = serializable")
        try:
            assert until(lambda: standby.execute("SELECT FROM pg_db_role_setting").rowcount, 10)
            pair.restart_proxy()
            with split(pair) as c:
                assert until(lambda: port_of(c) == pair.standby.port, 10)
        finally:
            primary.execute("ALTER DATABASE postgres RESET default_transaction_isolation")


def test_a_client_of_a_reader_can_override_a_serializable_default(pair):
    with pair.primary.connect() as primary, pair.standby.connect() as standby:
        primary.execute("ALTER DATABASE app SET default_transaction_isolation = serializable")
        try:
            assert until(lambda: standby.execute("SELECT FROM pg_db_role_setting").rowcount, 10)
            pair.restart_proxy()
            with pair.connect(port=pair.reader_port, options=r"-c default_transaction_isolation=repeatable\ read") as c:
                assert port_of(c) == pair.standby.port
        finally:
            primary.execute("ALTER DATABASE app RESET default_transaction_isolation")
            assert until(lambda: not standby.execute("SELECT FROM pg_db_role_setting").rowcount, 10)
            pair.restart_proxy()


def test_reads_go_to_the_standby_and_see_what_the_session_wrote(pair):
    cluster = pair
    writer, reader = cluster.primary.port, cluster.standby.port
    c = split(cluster)
    c.execute("CREATE TABLE t (x int)")
    assert until(lambda: port_of(c) == reader, 10), "no read ever took the reader"
    # Repeatedly read the session's own writes immediately, from whichever server has them.
    for i in range(200):
        c.execute("INSERT INTO t VALUES (%s)", (i,))
        assert c.execute("SELECT max(x) FROM t").fetchone()[0] == i
    assert c.execute("SELECT sum(x) FROM t WHERE x > %s", (5,), prepare=True).fetchone()[0] == sum(range(6, 200))
    # Transactions go to the writer, as do statements that lock or write.
    with c.transaction():
        assert port_of(c) == writer
    assert c.execute("SELECT x, inet_server_port() FROM t WHERE x = 1 FOR UPDATE").fetchone()[1] == writer
    assert c.execute("WITH n AS (INSERT INTO t VALUES (1000) RETURNING x) SELECT x FROM n").fetchone()[0] == 1000
    # So do a user's functions. In a view, one looks like a read: the reader refuses it, the client does not notice.
    c.execute("CREATE FUNCTION w() RETURNS int LANGUAGE sql AS 'INSERT INTO t VALUES (7) RETURNING inet_server_port()'")
    assert until(lambda: port_of(c) == reader, 10)
    assert c.execute("SELECT w()").fetchone()[0] == writer
    c.execute("CREATE VIEW writing AS SELECT w()")
    assert until(lambda: port_of(c) == reader, 10)
    assert c.execute("SELECT * FROM writing").fetchone()[0] == writer
    # This one would swallow the refusal.
    c.execute("""CREATE FUNCTION quiet() RETURNS void LANGUAGE plpgsql
        AS 'BEGIN INSERT INTO t VALUES (-1); EXCEPTION WHEN OTHERS THEN NULL; END'""")
    assert until(lambda: port_of(c) == reader, 10)
    c.execute("SELECT quiet()")
    assert c.execute("SELECT min(x) FROM t").fetchone()[0] == -1
    # The error comes from the writer, and the session continues.
    with pytest.raises(psycopg.errors.DivisionByZero):
        c.execute("SELECT 1 / 0")
    # A result larger than the proxy holds back.
    rows = c.execute("SELECT repeat('x', 1000) FROM generate_series(1, 2000)").fetchall()
    assert len(rows) == 2000 and all(len(row[0]) == 1000 for row in rows)
    assert not cluster.pins()


@pytest.mark.parametrize("prepare", [False, True])
def test_a_cancelled_read_does_not_start_over_on_the_writer(pair, prepare):
    with pair.connect(port=pair.split_port) as c, pair.standby.connect() as standby, ThreadPoolExecutor() as threads:
        c.execute("CREATE OR REPLACE FUNCTION slow() RETURNS void LANGUAGE sql AS 'SELECT pg_sleep(10)'")
        c.execute("CREATE OR REPLACE VIEW slow AS SELECT slow()::text")
        assert until(lambda: port_of(c) == pair.standby.port, 10)
        read = threads.submit(c.execute, "TABLE slow", prepare=prepare)
        running = "SELECT 1 FROM pg_stat_activity WHERE query = 'TABLE slow' AND wait_event = 'PgSleep'"
        assert until(lambda: standby.execute(running).fetchone(), 10)
        c.cancel_safe()
        assert isinstance(read.exception(), psycopg.errors.QueryCanceled)
        assert until(lambda: port_of(c) == pair.standby.port, 10)


def test_a_lagging_reader_is_not_used(pair):
    cluster = pair
    c = split(cluster)
    c.execute("CREATE TABLE lag (x int)")
    assert until(lambda: port_of(c) == cluster.standby.port, 10)
    with cluster.standby.connect() as standby:
        standby.execute("SELECT pg_wal_replay_pause()")
        c.execute("INSERT INTO lag VALUES (1)")
        for _ in range(5):
            assert c.execute("SELECT count(*), min(inet_server_port()) FROM lag").fetchone() == (1, cluster.primary.port)
        # A session that has written nothing can still use the reader.
        assert port_of(split(cluster)) == cluster.standby.port
        standby.execute("SELECT pg_wal_replay_resume()")
    assert until(lambda: port_of(c) == cluster.standby.port, 10)
    assert c.execute("SELECT count(*) FROM lag").fetchone()[0] == 1


def test_a_reader_that_is_cut_off_falls_behind(pair):
    def lag():
        return max(float(row["lag_seconds"]) for row in pair.show("targets"))
    with pair.standby.connect() as standby:
        source = standby.execute("SHOW primary_conninfo").fetchone()[0]
        for value, is_so in ("", lambda: lag() > 1), (source, lambda: lag() == 0):
            standby.execute(psycopg.sql.SQL("ALTER SYSTEM SET primary_conninfo = {}").format(value))
            standby.execute("SELECT pg_reload_conf()")
            assert until(is_so, 20)


def test_pipelined_reads_and_writes_keep_their_order(pair):
    c = split(pair)
    c.execute("CREATE TABLE piped (x int)")
    with c.pipeline():
        cursors = []
        for i in range(20):
            c.execute("INSERT INTO piped VALUES (%s)", (i,))
            cursors.append(c.execute("SELECT count(*) FROM piped"))
    assert [cursor.fetchone()[0] for cursor in cursors] == list(range(1, 21))


def test_a_retried_batch_runs_the_statements_that_it_named(pair):
    """A reader refuses an unlogged table."""
    with split(pair) as c:
        c.execute("CREATE UNLOGGED TABLE fleeting AS SELECT 'second' AS word")
        assert until(lambda: port_of(c) == pair.standby.port, 10)
        wire = c.pgconn
        wire.prepare(b"", b"SELECT 'first'")
        wire.enter_pipeline_mode()
        wire.send_query_prepared(b"", None)
        wire.send_query_params(b"TABLE fleeting", None)
        wire.pipeline_sync()
        results = [wire.get_result() for _ in range(5)]
        wire.exit_pipeline_mode()
        assert [results[n].get_value(0, 0) for n in (0, 2)] == [b"first", b"second"]


@pytest.mark.long
@pytest.mark.parametrize("end", ["kill", "freeze"])
def test_a_reader_that_is_ahead_on_a_former_timeline_gets_no_reads(failover_cluster, request, end):
    cluster = failover_cluster
    ahead = cluster.add_standby("ahead")
    target = f"targets:\n      - {{host: 127.0.0.1, port: {ahead.port}}}\n"
    with cluster.connect() as c:
        c.execute("CREATE TABLE counter AS SELECT 0 AS n")
    with split(cluster) as c:
        c.execute("UPDATE counter SET n = 0")
        assert until(lambda: port_of(c) == cluster.standby.port, 10)
        cluster.reconfigure(cluster.config.read_text().replace("targets:\n", target))
        cluster.standby.stop()
        c.execute("CREATE TABLE lost AS SELECT generate_series(1, 5000)")
        assert until(lambda: port_of(c) == ahead.port, 10)
        getattr(cluster.primary, end)()
        if end == "freeze":
            request.addfinalizer(lambda: cluster.primary.freeze(signal.SIGCONT))
        cluster.standby.start()
        cluster.standby.promote()
        promoted = f"127.0.0.1:{cluster.standby.port}"
        assert until(lambda: f"writer={promoted}" in (cluster.directory / "proxy.log").read_text(), 30)
        for n in range(1, 4):
            c.execute(f"UPDATE counter SET n = {n}")
            assert c.execute("TABLE counter").fetchone() == (n,)


def test_connections_opened_in_advance_close_with_their_clients(pair):
    cluster, text = pair, pair.config.read_text()
    cluster.reload_proxy(text.replace("pool: {", "pool: {min_connections: 1, connection_age_seconds: 1, "))
    try:
        with split(cluster) as c:
            assert until(lambda: port_of(c) == cluster.standby.port, 10)
        assert until(lambda: not [p for p in cluster.show("pools") if p["user"] == "app"], 15), cluster.show("pools")
    finally:
        cluster.reconfigure(text)


def test_losing_a_reader_is_invisible_to_clients(pair):
    cluster = pair
    clients = [split(cluster) for _ in range(4)]
    for c in clients:
        assert until(lambda: port_of(c) == cluster.standby.port, 10)
    cluster.standby.stop("immediate")
    for c in clients:
        assert port_of(c) == cluster.primary.port
    cluster.standby.start()
    for c in clients:
        assert until(lambda: port_of(c) == cluster.standby.port, 10)
    assert until(lambda: {target["lag_seconds"] for target in cluster.show("targets")} == {"0.0"}, 3)


def test_a_reader_endpoint_without_readers_reports_an_error(cluster):
    with pytest.raises(psycopg.OperationalError, match="no reader among its targets"):
        cluster.connect(port=cluster.reader_port).execute("SELECT 1")


def maria_split(cluster):
    return cluster.connect(port=cluster.split_port)


def maria_port_of(cluster, c):
    return int(cluster.value(c, MARIA_WHERE))


def test_mariadb_reads_go_to_the_replica_and_see_what_the_session_wrote(maria_readers):
    cluster = maria_readers
    writer, reader = cluster.primary.port, cluster.replica.port
    c = maria_split(cluster)
    with c.cursor() as cursor:
        cursor.execute("CREATE TABLE t (x INT)")
        assert until(lambda: maria_port_of(cluster, c) == reader, 10), "no read ever took the reader"
        for i in range(200):
            cursor.execute("INSERT INTO t VALUES (%s)", (i,))
            assert cluster.value(c, "SELECT MAX(x) FROM t") == i
        c.begin()
        assert maria_port_of(cluster, c) == writer
        c.commit()
    with cluster.primary.connect(database="app") as direct:
        direct.cursor().execute("CREATE FUNCTION w() RETURNS INT DETERMINISTIC MODIFIES SQL DATA "
                                "BEGIN INSERT INTO t VALUES (1000); RETURN 1; END")
        direct.cursor().execute("CREATE VIEW writing AS SELECT w()")
    cluster.wait_for_replica()
    assert until(lambda: maria_port_of(cluster, c) == reader, 10)
    assert cluster.value(c, "SELECT * FROM writing") == 1
    assert cluster.value(cluster.primary.connect(database="app"), "SELECT COUNT(*) FROM t WHERE x = 1000") == 1
    cluster.wait_for_replica()
    assert cluster.value(cluster.replica.connect(database="app"), "SELECT COUNT(*) FROM t WHERE x = 1000") == 1
    with pytest.raises(pymysql.err.OperationalError):
        cluster.value(c, "SELECT no_such_column FROM t")
    assert cluster.value(c, "SELECT 1") == 1


def test_a_killed_read_does_not_start_over_on_the_writer(maria_readers):
    cluster = maria_readers
    with maria_split(cluster) as c, cluster.replica.connect() as replica, ThreadPoolExecutor() as threads:
        c.cursor().execute("CREATE VIEW slow AS SELECT SLEEP(10)")
        assert until(lambda: maria_port_of(cluster, c) == cluster.replica.port, 10)
        read = threads.submit(cluster.value, c, "SELECT * FROM slow")
        running = "SELECT COUNT(*) FROM information_schema.processlist WHERE state = 'User sleep'"
        assert until(lambda: cluster.value(replica, running), 10)
        cluster.connect().cursor().execute(f"KILL QUERY {c.thread_id()}")
        with pytest.raises(pymysql.err.OperationalError, match="interrupted"):
            read.result()
        c.cursor().execute("DROP VIEW slow")
        assert until(lambda: maria_port_of(cluster, c) == cluster.replica.port, 10)


def test_found_rows_can_be_prepared(maria_readers):
    with mysql.connector.connect(**maria_readers.dsn(port=maria_readers.split_port), autocommit=True) as c:
        assert until(lambda: maria_port_of(maria_readers, c) == maria_readers.replica.port, 10)
        cursor = c.cursor(prepared=True)
        cursor.execute("SELECT SQL_CALC_FOUND_ROWS 1 UNION SELECT 2 UNION SELECT 3 LIMIT 1")
        cursor.fetchall()
        cursor.execute("SELECT FOUND_ROWS()")
        assert cursor.fetchall() == [(3,)]


def test_a_lagging_replica_is_not_used(maria_readers):
    cluster = maria_readers
    c = maria_split(cluster)
    with c.cursor() as cursor:
        cursor.execute("CREATE TABLE lag (x INT)")
        assert until(lambda: maria_port_of(cluster, c) == cluster.replica.port, 10)
        cluster.replica.run("STOP SLAVE SQL_THREAD")
        cursor.execute("INSERT INTO lag VALUES (1)")
    for _ in range(3):
        assert cluster.value(c, "SELECT COUNT(*) FROM lag") == 1
    assert maria_port_of(cluster, c) == cluster.primary.port
    cluster.replica.run("START SLAVE")
    assert until(lambda: maria_port_of(cluster, c) == cluster.replica.port, 15)
    assert cluster.value(c, "SELECT COUNT(*) FROM lag") == 1


ADD = "INSERT INTO own VALUES (1)"
# Ways to commit one row. Errors are ignored.
WRITES = {
    "returning": [f"{ADD} RETURNING x"],
    "function": ["SELECT add_one()"],
    "view that a reader refuses": ["SELECT * FROM adding"],
    "procedure": ["CALL add_and_select()"],
    "failing procedure": ["CALL add_and_fail()"],
    "script": [f"{ADD}; SELECT 1"],
    "returning in a script": [f"{ADD} RETURNING x; SELECT 1"],
    "failing script": [f"{ADD} RETURNING x; SELECT nothing"],
    "analyze": ["BEGIN", ADD, "ANALYZE LOCAL TABLE own"],
    "failing DDL": ["BEGIN", ADD, "DROP TABLE nothing"],
    "autocommit": ["SET autocommit = 0", ADD, "SET autocommit = 1"],
    "second begin": ["BEGIN", ADD, "BEGIN", "ROLLBACK"],
    "xa": ["XA START 'x'", ADD, "XA END 'x'", "XA PREPARE 'x'", "XA COMMIT 'x'"],
    "execute": [f"EXECUTE IMMEDIATE '{ADD} RETURNING x'"],
    "locked": ["LOCK TABLES own WRITE", f"{ADD} RETURNING x", "UNLOCK TABLES"],
    "tracking off": ["SET session_track_system_variables = ''", ADD],
    "warning": ["INSERT IGNORE INTO own VALUES ('a') RETURNING x"],
}


@pytest.fixture(scope="module")
def maria_routines(maria_readers):
    maria_readers.primary.run(
        "USE app", "CREATE TABLE own (x INT)",
        f"CREATE FUNCTION add_one() RETURNS INT DETERMINISTIC BEGIN {ADD}; RETURN 1; END",
        "CREATE VIEW adding AS SELECT add_one()",
        f"CREATE PROCEDURE add_and_select() BEGIN {ADD}; SELECT 1; END",
        f"CREATE PROCEDURE add_and_fail() BEGIN {ADD}; SIGNAL SQLSTATE '45000'; END")
    return maria_readers


@pytest.mark.parametrize("kind", WRITES)
def test_mariadb_sessions_read_every_kind_of_own_write(maria_routines, kind):
    cluster = maria_routines
    cluster.primary.run("DELETE FROM app.own")
    cluster.wait_for_replica()
    with cluster.connect(port=cluster.split_port, client_flag=pymysql.constants.CLIENT.MULTI_STATEMENTS) as c:
        assert until(lambda: maria_port_of(cluster, c) == cluster.replica.port, 10)
        cluster.replica.run("STOP SLAVE SQL_THREAD")
        try:
            for statement in WRITES[kind]:
                with contextlib.suppress(pymysql.err.OperationalError), c.cursor() as cursor:
                    cursor.execute(statement)
            # The first read may still find the writer's backend attached.
            assert [cluster.value(c, "SELECT COUNT(*) FROM own") for _ in range(2)] == [1, 1]
        finally:
            cluster.replica.run("START SLAVE")
        if not cluster.pins():
            assert until(lambda: maria_port_of(cluster, c) == cluster.replica.port, 10, pause=0)


def test_mariadb_sessions_read_what_made_their_write_unnecessary(maria_routines):
    cluster = maria_routines
    cluster.primary.run("DELETE FROM app.own", "INSERT INTO app.own VALUES (1)")
    cluster.wait_for_replica()
    with maria_split(cluster) as c:
        assert until(lambda: maria_port_of(cluster, c) == cluster.replica.port, 10)
        # Unlike stopping the replica, this does not make the proxy avoid it.
        with cluster.replica.connect() as replica:
            replica.cursor().execute("LOCK TABLES app.own READ")
            cluster.primary.run("DELETE FROM app.own")
            assert c.cursor().execute("DELETE FROM own") == 0
            assert [cluster.value(c, "SELECT COUNT(*) FROM own") for _ in range(2)] == [0, 0]
            c.cursor().execute("DELETE FROM own")
            assert cluster.value(c, "SELECT ROW_COUNT()") == 0


def test_mariadb_sessions_read_a_write_that_was_not_reported(maria_routines):
    """The reset ends the pin that the change of tracking has caused."""
    cluster = maria_routines
    cluster.primary.run("DELETE FROM app.own")
    cluster.wait_for_replica()
    cluster.replica.run("STOP SLAVE SQL_THREAD")
    try:
        with maria_split(cluster) as c, c.cursor() as cursor:
            for statement in WRITES["tracking off"]:
                cursor.execute(statement)
            c._execute_command(COM_RESET_CONNECTION, b"")
            c._read_ok_packet()
            assert cluster.value(c, "SELECT COUNT(*) FROM own") == 1
    finally:
        cluster.replica.run("START SLAVE")


@pytest.mark.long
@mariadb_only
def test_a_replica_that_is_ahead_on_a_former_writer_gets_no_reads(maria_pair, request):
    cluster = maria_pair
    ahead = cluster.add_replica("ahead")
    cluster.reconfigure(
        cluster.config.read_text().replace("targets:\n", f"targets:\n      - {{host: 127.0.0.1, port: {ahead.port}}}\n"))
    cluster.primary.run("CREATE TABLE app.counter AS SELECT 0 AS n")
    cluster.wait_for_replica()
    cluster.replica.run("STOP REPLICA")
    cluster.primary.run(*["UPDATE app.counter SET n = n - 1"] * 20)
    with maria_split(cluster) as c:
        assert until(lambda: maria_port_of(cluster, c) == ahead.port and cluster.value(c, "SELECT n FROM counter") == -20, 10)
    cluster.primary.process.send_signal(signal.SIGSTOP)
    request.addfinalizer(cluster.primary.kill)
    cluster.promote()
    assert until(lambda: f"writer=127.0.0.1:{cluster.replica.port}" in (cluster.directory / "proxy.log").read_text(), 30)
    with maria_split(cluster) as c:
        for n in range(1, 4):
            c.cursor().execute(f"UPDATE counter SET n = {n}")
            assert cluster.value(c, "SELECT n FROM counter") == n


def test_losing_a_replica_is_invisible_to_clients(maria_readers):
    cluster = maria_readers
    c = maria_split(cluster)
    assert until(lambda: maria_port_of(cluster, c) == cluster.replica.port, 10)
    cluster.replica.stop(hard=True)
    assert maria_port_of(cluster, c) == cluster.primary.port


@pytest.mark.parametrize("statement", [b"SET work_mem = 999", b"DO $$BEGIN SET work_mem = 999; END$$"])
def test_clients_that_leave_while_the_proxy_asks_about_them_share_backends(pair, statement):
    """After a write the proxy asks for the log position, and after a block for the session's state."""
    backends = set()
    for _ in range(40):
        with split(pair) as c:
            c.execute("BEGIN")
            pid, memory = c.execute("SELECT pg_backend_pid(), current_setting('work_mem')").fetchone()
            assert memory != "999kB"
            backends.add(pid)
            c.execute(statement)
            c.pgconn.send_query(b"COMMIT")
            with socket.socket(fileno=os.dup(c.fileno())) as raw:
                raw.settimeout(20)
                raw.recv(100)
                raw.shutdown(socket.SHUT_RDWR)
            c.close()
    assert len(backends) < 15


def test_a_limit_per_target_grows_with_the_readers(failover_cluster):
    cluster = failover_cluster
    second = cluster.add_standby("second")
    text = cluster.config.read_text().replace("max_connections: 4", "target_max_connections: 2")
    cluster.reconfigure(text.replace("    targets:\n", f"    targets:\n      - {{host: 127.0.0.1, port: {second.port}}}\n"))
    assert until(lambda: len(cluster.show("targets")) == 3, 20)
    clients = [cluster.connect(port=cluster.reader_port, autocommit=False) for _ in range(4)]
    assert sorted(map(port_of, clients)) == sorted([cluster.standby.port, second.port] * 2)


@pytest.mark.long
def test_a_reader_that_refuses_new_connections_does_not_hide_the_others(failover_cluster):
    cluster = failover_cluster
    other = cluster.add_standby("other")
    first = f"      - {{host: 127.0.0.1, port: {cluster.standby.port}}}\n"
    cluster.reconfigure(cluster.config.read_text().replace(first, f"{first}      - {{host: 127.0.0.1, port: {other.port}}}\n"))
    assert until(lambda: "members=3" in (cluster.directory / "proxy.log").read_text(), 10)
    # A smart shutdown waits for the role check's session.
    os.kill(int((cluster.standby.data / "postmaster.pid").read_text().split()[0]), signal.SIGTERM)
    with cluster.connect(port=cluster.reader_port) as c:
        assert port_of(c) == other.port
