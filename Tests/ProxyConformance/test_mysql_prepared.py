# SPDX-License-Identifier: Apache-2.0
"""MySQL prepared statements follow their client from backend to backend, and are shared only where that is safe."""
import contextlib

import mysql.connector
import pymysql
import pytest
from pymysql.constants import COMMAND

from mariadb_cluster import mariadb_only, reads_state_back
from test_mysql_drivers import ask, one, receive, send
from test_mysql_session import churn, run, seen_by_others


@pytest.mark.parametrize("text, result", [
    pytest.param('SELECT "é"', "é", marks=mariadb_only), ('SELECT GET_LOCK("prepared", 0)', 1)])
def test_a_prepared_statement_that_cannot_move_pins(maria, text, result):
    with maria.connect() as c:
        run(c, "SET NAMES latin1")
        c.encoding = "latin1"
        run(c, f"PREPARE s FROM '{text}'")
        churn(maria)
        assert one(c, "EXECUTE s") == result
        assert maria.reasons()
    assert maria.no_pins()


@pytest.mark.long
def test_a_wide_pool_stays_below_the_servers_limit_on_prepared_statements(maria_wide):
    """Forty backends with 420 statements each would exceed the default of 16,382."""
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(mysql.connector.connect(**maria_wide.dsn(), ssl_disabled=True)) for _ in range(40)]
        for c in clients:
            c.start_transaction()
        for c in clients:
            with c.cursor(prepared=True) as cursor:
                for number in range(420):
                    cursor.execute(f"SELECT {number}")
                    assert cursor.fetchall() == [(number,)]


def test_prepared_statements_are_shared_and_follow(maria):
    connections = [mysql.connector.connect(**maria.dsn(), use_pure=True, ssl_disabled=True, autocommit=True)
                   for _ in range(8)]
    cursors = [c.cursor(prepared=True) for c in connections]
    for round in range(6):
        for n, cursor in enumerate(cursors):
            # The type of the parameter changes from client to client, and from round to round.
            value = n + round if n % 2 else f"{n + round}"
            cursor.execute("SELECT ?, ? + 1", (value, round))
            row = cursor.fetchone()
            assert (str(row[0]), int(row[1])) == (str(value), round + 1)
        if round == 2:
            churn(maria)
    for c in connections:
        c.close()
    assert maria.no_pins()


@mariadb_only
@pytest.mark.parametrize("is_direct", [False, True])
def test_an_execution_without_its_parameters_fails_only_itself(maria, is_direct):
    with maria.primary.connect() if is_direct else maria.connect() as c:
        run(c, "SET @kept = 1")
        ask(c, COMMAND.COM_STMT_PREPARE, "DO ?", 3)
        with pytest.raises(pymysql.err.MySQLError) as info:
            # The statement that was prepared last.
            ask(c, COMMAND.COM_STMT_EXECUTE, b"\xff\xff\xff\xff\0\1\0\0\0\1", 1)
        assert info.value.args[0] == 1835
        assert one(c, "SELECT @kept") == 1


@reads_state_back
def test_sql_prepare_is_replayed(maria):
    a, b = maria.connect(), maria.connect()
    run(a, "PREPARE p FROM 'SELECT ? + 1'", "SET @arg = 1")
    run(b, "PREPARE p FROM 'SELECT ? + 100'", "SET @arg = 1")
    for _ in range(4):
        churn(maria)
        assert int(one(a, "EXECUTE p USING @arg")) == 2
        assert int(one(b, "EXECUTE p USING @arg")) == 101
    run(a, "DEALLOCATE PREPARE p")
    churn(maria)
    with pytest.raises(pymysql.err.MySQLError) as info:
        run(a, "EXECUTE p USING @arg")
    assert info.value.args[0] == 1243
    assert maria.no_pins()


def test_prepared_statements_are_bound_to_their_database(maria):
    clients = {name: maria.connect(database=name) for name in ("app", "other")}
    for name, c in clients.items():
        run(c, f"CREATE TABLE whose AS SELECT '{name}' AS name", "PREPARE s FROM 'SELECT name FROM whose'")
    for name, c in [*clients.items()] * 2:
        assert one(c, "EXECUTE s") == name
    for c in clients.values():
        run(c, "DROP TABLE whose")
        seen_by_others(maria, "SELECT 1")
        assert one(c, "SELECT 1") == 1, "what cannot be prepared again is in nobody's way"
        c.close()


def test_a_prepared_statement_whose_database_is_dropped(maria):
    maria.primary.run("CREATE DATABASE brief", "GRANT ALL ON brief.* TO app@'%'", "CREATE TABLE brief.t (x int)")
    with maria.connect(database="brief") as c:
        run(c, "PREPARE s FROM 'SELECT x FROM t'")
        maria.primary.run("DROP DATABASE brief")
        seen_by_others(maria, "SELECT 1")
        assert one(c, "SELECT 1") == 1


def test_a_prepared_statement_that_no_longer_fits_its_table(maria):
    with maria.connect() as c:
        run(c, "CREATE TABLE grows (a INT)", "PREPARE s FROM 'INSERT INTO grows VALUES (?)'")
        maria.primary.run("ALTER TABLE app.grows ADD b INT")
        seen_by_others(maria, "SELECT 1")
        assert one(c, "SELECT 1") == 1


def test_statements_prepared_under_other_variables_are_not_shared(maria):
    for collation in "utf8mb4_bin", "utf8mb4_unicode_ci":
        with mysql.connector.connect(**maria.dsn(), autocommit=True, collation="utf8mb4_general_ci") as c:
            run(c, f"SET collation_connection = {collation}")
            with c.cursor(prepared=True) as cursor:
                cursor.execute("SELECT COLLATION('a')")
                assert cursor.fetchall() == [(collation,)]


def test_equivalent_unicode_spellings_are_different_statements(maria):
    names = ["Kate", "\u212aate"]
    with maria.connect() as a, maria.connect() as b:
        for c, name in zip((a, b), names):
            run(c, f"PREPARE s FROM 'SELECT \"{name}\"'")
        for _ in range(5):
            assert [one(c, "EXECUTE s") for c in (a, b)] == names


def test_a_shared_prepare_response_has_the_clients_own_transaction_state(maria):
    """PDO would refuse to begin a transaction."""
    def status_after_prepare(c):
        c._execute_command(COMMAND.COM_STMT_PREPARE, "SELECT 41")
        return [c._read_packet() for _ in range(3)][-1].get_bytes(3)[0] & 0x3

    with maria.connect(autocommit=False) as a, maria.connect() as b:
        for _ in range(3):
            run(a, "BEGIN")
            assert status_after_prepare(a) == 0x1
            run(a, "COMMIT")
            assert status_after_prepare(b) == 0x2


def test_a_prepared_row_count_runs_where_the_last_statement_ran(maria):
    settings = dict(**maria.dsn(), use_pure=True, autocommit=True)
    with mysql.connector.connect(**settings) as c, mysql.connector.connect(**settings) as other:
        run(c, "CREATE TABLE counted (n int)")
        run(other, "BEGIN")
        run(c, "INSERT INTO counted VALUES (1), (2), (3)")
        run(other, "COMMIT")
        cursor = c.cursor(prepared=True)
        cursor.execute("SELECT ROW_COUNT()")
        assert cursor.fetchall() == [(3,)]


def test_statement_numbers_continue_after_a_change_of_user(maria):
    with mysql.connector.connect(**maria.dsn(), use_pure=True, ssl_disabled=True) as c:
        old = c.cmd_stmt_prepare(b"SELECT 1")["statement_id"]
        c.cmd_change_user("app", "app", "app")
        assert c.cmd_stmt_prepare(b"SELECT 2")["statement_id"] != old


@mariadb_only
@pytest.mark.parametrize("is_direct", [True, False])
def test_minus_one_is_the_latest_statement(maria, is_direct):
    """As the Node.js connector executes every new text."""
    execute = (COMMAND.COM_STMT_EXECUTE, b"\xff\xff\xff\xff\0\1\0\0\0")
    with (maria.primary if is_direct else maria).connect(read_timeout=20) as c:
        # The proxy answers the third preparation itself.
        for word in b"first", b"second", b"first":
            send(c, (COMMAND.COM_STMT_PREPARE, b"SELECT '%s'" % word), execute)
            receive(c, 3)
            assert receive(c, 5)[3].endswith(word)
        send(c, (COMMAND.COM_STMT_PREPARE, b"nonsense"), execute)
        for code in 1064, 1243:
            with pytest.raises(pymysql.err.MySQLError, match=str(code)):
                receive(c, 1)


@pytest.mark.parametrize("flag", [0, pymysql.constants.CLIENT.PS_MULTI_RESULTS])
def test_out_parameters_are_a_result_only_for_clients_that_ask(maria, flag):
    maria.primary.run("CREATE PROCEDURE IF NOT EXISTS app.gives(OUT n int) SET n = 7")

    def first_packet(server):
        with server.connect(user="app", password="app", client_flag=flag, read_timeout=20) as c:
            statement = ask(c, COMMAND.COM_STMT_PREPARE, "CALL app.gives(?)", 3)[0][1:5]
            # One parameter, which is null.
            return ask(c, COMMAND.COM_STMT_EXECUTE, statement + b"\0\1\0\0\0\1\1\3\0", 1)[0][0]
    assert first_packet(maria) == first_packet(maria.primary) == (1 if flag else 0)
