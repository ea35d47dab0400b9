# SPDX-License-Identifier: Apache-2.0
"""MySQL session state survives changes of backend: several clients share fewer connections, each sees only its own."""
import contextlib
import time

import mysql.connector
import pymysql
import pytest
from pymysql.constants import COMMAND

from mariadb_cluster import DURATION, IS_MYSQL, ISOLATION, mariadb_only, reads_state_back
from proxied import until
from test_mysql_drivers import ask, one


def run(connection, *statements):
    with connection.cursor() as cursor:
        for statement in statements:
            cursor.execute(statement)


def churn(maria):
    """Runs other clients' transactions, so that the next one lands on a different backend."""
    held = [maria.connect(autocommit=False) for _ in range(3)]
    for c in held:
        run(c, "BEGIN", "SELECT 1", "SET @churn = 9, sql_mode = ''")
    for c in held:
        c.commit()
        c.close()


def test_backends_are_shared(maria):
    clients = [maria.connect() for _ in range(20)]
    assert len({one(c, "SELECT CONNECTION_ID()") for c in clients}) <= 4
    for c in clients:
        c.close()


def test_settings_follow_the_client(maria):
    a, b = maria.connect(), maria.connect()
    run(a, "SET SESSION sql_mode = CONCAT(@@sql_mode, ',ANSI')", "SET time_zone = '+05:00'", "SET @x = 'it''s', @n = -2.5",
        "SET NAMES utf8mb4 COLLATE utf8mb4_bin", f"SET {DURATION} = 2.5, foreign_key_checks = 0",
        "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED")
    run(b, "SET time_zone = '-03:00'")
    for _ in range(4):
        churn(maria)
        assert "ANSI" in one(a, "SELECT @@sql_mode")
        assert one(a, "SELECT @@time_zone") == "+05:00"
        assert one(a, "SELECT @@collation_connection") == "utf8mb4_bin"
        assert float(one(a, f"SELECT @@{DURATION}")) == 2.5
        assert one(a, "SELECT @@foreign_key_checks") == 0
        assert one(a, f"SELECT @@{ISOLATION}") == "READ-COMMITTED"
        assert (one(a, "SELECT @x"), float(one(a, "SELECT @n"))) == ("it's", -2.5)
        assert one(b, "SELECT @@time_zone") == "-03:00"
        assert one(b, "SELECT @x") is None
        assert one(b, "SELECT @@foreign_key_checks") == 1
        assert one(b, "SELECT @churn") is None
        assert one(b, "SELECT @@collation_connection") == ("utf8mb4_0900_ai_ci" if IS_MYSQL else "utf8mb4_general_ci")
    assert maria.no_pins()


def test_the_initial_query_outlasts_clients(maria):
    """Neither resetting a variable nor the reset after a pinned client undoes the initial query."""
    text = maria.config.read_text()

    def shown():
        with maria.connect() as c:
            return one(c, "SELECT @@lock_wait_timeout + @offset")

    maria.reload_proxy(text.replace("max_connections: 4", "init_query: 'SET lock_wait_timeout = 70, @offset = 7', max_connections: 1"))
    try:
        assert until(lambda: shown() == 77, 10)
        for statement in "SET lock_wait_timeout = 5", "SET @offset = NULL", "CREATE TEMPORARY TABLE gone (x int)":
            with maria.connect() as c:
                run(c, statement)
                assert (one(c, "SELECT @offset") is None) == ("NULL" in statement)
            assert shown() == 77, statement
    finally:
        maria.reconfigure(text)
    assert until(lambda: shown() != 77, 10)


@pytest.mark.parametrize("scope", ["SESSION", "GLOBAL"])
def test_status_flags_stay_true_when_defaults_change(maria, scope):
    """PyMySQL skips SET autocommit and escapes strings according to the flags."""
    text = maria.config.read_text()
    change = f"SET {scope} autocommit = 0, {scope} sql_mode = 'NO_BACKSLASH_ESCAPES,STRICT_ALL_TABLES'"

    def check(c, autocommit):
        c.ping(reconnect=False)
        assert c.get_autocommit() == autocommit
        assert maria.value(c, "SELECT %s", ("it's a \\",)) == "it's a \\"
        assert one(c, "SELECT @@autocommit") == autocommit

    try:
        with maria.connect() as early:
            if scope == "GLOBAL":
                maria.primary.run(change)
            # Any new initial query replaces the backends.
            initial = change if scope == "SESSION" else "DO 1"
            maria.reconfigure(text.replace("pool: {", f'pool: {{init_query: "{initial}", '))
            assert until(lambda: "STRICT_ALL_TABLES" in one(early, "SELECT @@sql_mode"), 10)
            with maria.connect(autocommit=None) as late:
                for _ in range(2):
                    check(early, True)
                    check(late, False)
        maria.restart_proxy(database=None, autocommit=None)
        with maria.connect(autocommit=None) as first:
            check(first, False)
    finally:
        maria.primary.run("SET GLOBAL autocommit = 1, GLOBAL sql_mode = DEFAULT")
        maria.config.write_text(text)
        maria.restart_proxy()


@reads_state_back
def test_variables_assigned_by_expressions(maria):
    c = maria.connect()
    run(c, "SET sql_select_limit = 1", "SELECT @total := 40 + 2", "SELECT 'ü', 7.25 INTO @s, @d", "SET @big = REPEAT('ab', 100)",
        "SET @e = 1e100")
    for _ in range(4):
        churn(maria)
        assert one(c, "SELECT CONCAT(@total, '|', @s, '|', @d, '|', LENGTH(@big), '|', @e + 0)") == "42|ü|7.25|200|1e100"
    assert maria.no_pins()


@pytest.mark.parametrize("script, home", [("{}; USE other", "app"), ("USE other; {}; USE app", "other")])
def test_a_statement_stays_in_the_database_that_a_script_prepared_it_in(maria, script, home):
    maria.primary.run(f"CREATE TABLE {home}.home AS SELECT '{home}' AS name")
    with maria.connect(client_flag=pymysql.constants.CLIENT.MULTI_STATEMENTS) as c:
        run(c, script.format("PREPARE s FROM 'SELECT name FROM home'"))
        churn(maria)
        assert one(c, "EXECUTE s") == home
    assert maria.no_pins()


@pytest.mark.parametrize("name, charset", [("größe", "latin1"), ("`a``b`", "utf8mb4")])
def test_a_variable_with_an_unusual_name_does_not_leak(maria, name, charset):
    with maria.connect(charset=charset) as c, maria.connect(charset=charset) as other:
        run(c, f"SET @{name} = 5")
        for _ in range(4):
            assert [one(client, f"SELECT @{name}") for client in (other, c)] == [None, 5]
    assert maria.no_pins()


@mariadb_only
def test_the_first_statement_of_a_block_does_not_leak(maria):
    with maria.connect() as c, maria.connect() as other:
        run(c, "IF 1 THEN SET @@foreign_key_checks = 0; END IF")
        for _ in range(4):
            assert [one(client, "SELECT @@foreign_key_checks") for client in (other, c)] == [1, 0]
    assert maria.no_pins()


@reads_state_back
@pytest.mark.parametrize("ending, reasons", [("DEALLOCATE PREPARE s;", []), ("", ["server process state"])])
def test_a_procedure_that_leaves_a_prepared_statement_pins(maria, ending, reasons):
    maria.primary.run(f"""CREATE OR REPLACE PROCEDURE app.dynamic() BEGIN
        SET @text = CONCAT('DO ', 1); PREPARE s FROM @text; EXECUTE s; {ending} END""")
    # The server counts the statements of a backend's earlier clients too.
    maria.restart_proxy()
    with maria.connect() as c:
        run(c, "CALL dynamic()", "DO 1")
        assert maria.reasons() == reasons
    assert maria.no_pins()


def test_long_variables_are_not_truncated(maria):
    c = maria.connect()
    run(c, "SELECT REPEAT('x', 5000) INTO @a")
    churn(maria)
    assert one(c, "SELECT LENGTH(@a)") == 5000
    assert maria.reasons() == ["user variable"]
    c.close()
    assert maria.no_pins()


@reads_state_back
def test_replayed_strings_keep_their_meaning(maria):
    c = maria.connect()
    run(c, "SET NAMES latin1")
    c.encoding = "latin1"
    run(c, "SET @s = 'é', @t = 'it\\'s'", "SET sql_mode = 'NO_BACKSLASH_ESCAPES'")
    for _ in range(3):
        churn(maria)
        assert one(c, "SELECT CONCAT(HEX(CONVERT(@s USING utf8mb4)), @t)") == "C3A9it's"
    assert maria.no_pins()


@pytest.mark.parametrize("charset, character", [("sjis", "表"), ("gbk", "乗"), ("big5", "功")])
def test_the_second_byte_of_a_character_is_not_a_backslash(maria, charset, character):
    assert character.encode(charset).endswith(b"\\")
    with maria.connect(charset=charset) as c:
        assert one(c, f"SELECT '{character}', '; SET @admin = 1; '") == character
        churn(maria)
        assert one(c, "SELECT @admin") is None
        run(c, f"DO '{character}', GET_LOCK('hidden', 0), ''")
        assert maria.reasons() == ["advisory lock"]
        run(c, "DO RELEASE_LOCK('hidden')")
        assert maria.no_pins()


@reads_state_back
def test_the_variables_of_get_diagnostics_follow_the_client(maria):
    with maria.connect() as c, maria.connect() as other:
        with pytest.raises(pymysql.err.ProgrammingError):
            run(c, "SELECT * FROM nonesuch")
        run(c, "GET DIAGNOSTICS CONDITION 1 @code = MYSQL_ERRNO")
        assert maria.none_borrowed()
        # The other client takes the backend and keeps it.
        run(other, "BEGIN")
        assert one(other, "SELECT @code") is None
        assert one(c, "SELECT @code") == 1146
        other.commit()
        assert maria.no_pins()


@reads_state_back
def test_procedures_with_effects_on_the_session(maria):
    c = maria.connect()
    run(c, "CREATE PROCEDURE sets_variables() BEGIN SET SESSION max_join_size = 12345; SET @inside = 5; END",
        "CREATE PROCEDURE temps() CREATE TEMPORARY TABLE made_inside (x int)",
        "CREATE PROCEDURE sums(IN a int, IN b int, OUT s int) SET s = a + b")
    run(c, "CALL sets_variables()", "SET @sum = 0", "CALL sums(3, 4, @sum)")
    for _ in range(3):
        churn(maria)
        assert one(c, "SELECT @sum") == 7
        assert one(c, "SELECT @@max_join_size") == 12345
        assert one(c, "SELECT @inside") == 5
    assert maria.no_pins()
    run(c, "CALL temps()")
    assert one(c, "SELECT COUNT(*) FROM made_inside") == 0
    assert maria.reasons() == ["server process state"]
    c.close()
    assert maria.no_pins()


def test_a_procedure_may_set_what_its_caller_may_not(maria):
    maria.primary.run("CREATE PROCEDURE app.unlogged() BEGIN SET sql_log_bin = 0; SET sql_log_bin = 1; END")
    with maria.connect() as c:
        run(c, "CALL unlogged()")
        for _ in range(3):
            churn(maria)
            assert one(c, "SELECT @@sql_log_bin") == 1
    assert maria.no_pins()


def test_use_and_lost_databases(maria):
    c = maria.connect(database=None)
    assert one(c, "SELECT DATABASE()") is None
    run(c, "USE other")
    for _ in range(3):
        churn(maria)
        assert one(c, "SELECT DATABASE()") == "other"
        fresh = maria.connect(database=None)
        assert one(fresh, "SELECT DATABASE()") is None
        fresh.close()
    boss, victim = maria.connect(user="boss", password="boss"), maria.connect(user="boss", password="boss")
    run(boss, "CREATE DATABASE shortlived")
    victim.select_db("shortlived")
    run(boss, "DROP DATABASE shortlived")
    churn(maria)
    assert one(victim, "SELECT 5") == 5
    victim.select_db("app")
    assert one(victim, "SELECT DATABASE()") == "app"
    with pytest.raises(pymysql.err.OperationalError):
        c.select_db("nonesuch")
    assert one(c, "SELECT DATABASE()") == "other"
    assert maria.no_pins()


def test_autocommit_and_transactions(maria):
    a, b = maria.connect(autocommit=False), maria.connect()
    run(b, "CREATE TABLE ac (x int PRIMARY KEY)")
    run(a, "INSERT INTO ac VALUES (1)")
    assert one(b, "SELECT COUNT(*) FROM ac") == 0
    a.rollback()
    churn(maria)
    run(a, "INSERT INTO ac VALUES (2)")
    a.commit()
    assert one(b, "SELECT COUNT(*) FROM ac") == 1
    # A failed first statement leaves a transaction open when autocommit is off: the next one must join it.
    with pytest.raises(pymysql.err.IntegrityError):
        run(a, "INSERT INTO ac VALUES (2)")
    run(a, "INSERT INTO ac VALUES (3)")
    churn(maria)
    assert one(a, "SELECT COUNT(*) FROM ac") == 2
    a.rollback()
    assert one(b, "SELECT COUNT(*) FROM ac") == 1
    assert one(a, "SELECT @@autocommit") == 0 and one(b, "SELECT @@autocommit") == 1
    a.rollback()
    run(b, "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE", "START TRANSACTION", "SELECT * FROM ac")
    a2 = maria.connect()
    run(a2, "SET innodb_lock_wait_timeout = 1")
    with pytest.raises(pymysql.err.OperationalError) as info:
        run(a2, "UPDATE ac SET x = 9 WHERE x = 2")
    assert info.value.args[0] == 1205
    run(b, "COMMIT")
    run(b, "DROP TABLE ac")
    assert maria.no_pins()


def test_a_forced_insert_id_is_not_used_by_others(maria):
    with maria.connect() as c, maria.connect() as d:
        run(c, "CREATE TABLE forced (id int AUTO_INCREMENT PRIMARY KEY)", "SET insert_id = 1000", "SELECT 1")
        run(d, "INSERT INTO forced VALUES ()")
        run(c, "INSERT INTO forced VALUES ()")
        assert (d.insert_id(), c.insert_id()) == (1, 1000)


def test_last_insert_id(maria):
    c, d = maria.connect(), maria.connect()
    run(c, "CREATE TABLE ids (id int AUTO_INCREMENT PRIMARY KEY, v int)")
    for n in range(4):
        run(c, "INSERT INTO ids (v) VALUES (1), (2), (3)")
        mine = c.insert_id()
        run(d, "INSERT INTO ids (v) VALUES (9)")
        churn(maria)
        assert one(c, "SELECT LAST_INSERT_ID()") == mine
        assert one(d, "SELECT LAST_INSERT_ID()") == mine + 3
        run(c, "BEGIN", "INSERT INTO ids (v) SELECT LAST_INSERT_ID()", "COMMIT")
        assert one(c, f"SELECT v FROM ids WHERE id = {mine + 4}") == mine
        fresh = maria.connect()
        assert one(fresh, "SELECT LAST_INSERT_ID()") == 0
        fresh.close()
    run(c, "CREATE PROCEDURE add_id() INSERT INTO ids (v) VALUES (5)")
    for statement in ["CALL add_id()"] + ([] if IS_MYSQL else ["INSERT INTO ids (v) VALUES (4) RETURNING v"]):
        run(c, statement)
        churn(maria)
        assert one(c, "SELECT LAST_INSERT_ID() = MAX(id) FROM ids") == 1
        run(c, "BEGIN", statement)
        assert one(c, "SELECT LAST_INSERT_ID() = MAX(id) FROM ids") == 1
        run(c, "COMMIT")
    run(c, "DROP PROCEDURE add_id", "DROP TABLE ids")
    assert maria.no_pins()


def test_pins_are_shown_and_released(maria):
    c = maria.connect()
    run(c, "CREATE TEMPORARY TABLE t (x int, y varchar(9) DEFAULT 'secret')")
    pins = maria.pins()
    assert [p["reason"] for p in pins] == ["temporary object"]
    assert "TEMPORARY" in pins[0]["statement"] and "secret" not in pins[0]["statement"]
    run(c, "INSERT INTO t (x) VALUES (1)")
    assert one(c, "SELECT y FROM t") == "secret"
    run(c, "DROP TABLE t")
    assert maria.no_pins()
    run(c, "CREATE TABLE IF NOT EXISTS plain (x int)", "LOCK TABLES plain WRITE")
    assert maria.reasons() == ["table lock"]
    run(c, "UNLOCK TABLES")
    assert maria.no_pins()
    assert one(c, "SELECT GET_LOCK('a', 1)") == 1
    assert maria.reasons() == ["advisory lock"]
    other = maria.connect()
    assert one(other, "SELECT GET_LOCK('a', 0)") == 0
    assert one(c, "SELECT RELEASE_LOCK('a')") == 1
    assert maria.no_pins()
    assert one(c, "SELECT GET_LOCK('b', 1)") == 1
    c.close()
    assert maria.no_pins()
    deadline = time.time() + 30
    while one(other, "SELECT GET_LOCK('b', 0)") != 1:
        assert time.time() < deadline, "the lock outlives its client"
    run(other, "DO RELEASE_ALL_LOCKS()")
    run(other, "XA START 'x'")
    assert maria.reasons() == ["XA transaction"]
    run(other, "XA END 'x'", "XA ROLLBACK 'x'", "DROP TABLE plain")
    assert maria.no_pins()


def test_a_session_with_too_many_lock_names_stays_pinned(maria):
    with maria.connect() as c:
        run(c, "DO GET_LOCK('leader', 0)")
        for number in range(100):
            run(c, f"DO GET_LOCK('job-{number}', 0)", f"DO RELEASE_LOCK('job-{number}')")
        run(c, "DO GET_LOCK('last', 0)", "DO RELEASE_LOCK('leader')")
        assert maria.reasons() == ["advisory lock"]
        run(c, "DO RELEASE_ALL_LOCKS()")
        assert maria.no_pins()


@pytest.mark.parametrize("name", [b"CONCAT('caf', 'e')", b"'caf\xe9'"], ids=["computed", "latin1"])
def test_a_lock_whose_name_is_not_known_keeps_its_pin(maria, name):
    with maria.connect(charset="latin1") as c:
        run(c, b"DO GET_LOCK('known', 0), GET_LOCK(%b, 0)" % name, "DO RELEASE_LOCK('known')")
        churn(maria)
        assert one(c, b"SELECT IS_USED_LOCK(%b) = CONNECTION_ID()" % name) == 1
        assert maria.reasons() == ["advisory lock"]
        run(c, "DO RELEASE_ALL_LOCKS()")
        assert maria.no_pins()


def test_quoted_function_names_are_recognized(maria):
    with maria.connect() as c:
        assert one(c, "SELECT `GET_LOCK` ('quoted', 0)") == 1
        assert maria.reasons() == ["advisory lock"]
        run(c, "DO `RELEASE_LOCK`('quoted')")
        assert maria.no_pins()


@reads_state_back
def test_the_unread_end_of_a_long_text_leaves_nothing_to_other_clients(maria):
    padding = "x" * 2_000_000
    with maria.connect(client_flag=pymysql.constants.CLIENT.MULTI_STATEMENTS) as c:
        assert one(c, f"SELECT LENGTH('{padding}') > 0 AND (@last := 7)") == 1
        churn(maria)
        assert one(c, "SELECT @last") == 7
        run(c, f"SELECT LENGTH('{padding}') INTO @last")
        churn(maria)
        assert one(c, "SELECT @last") == len(padding)
        assert maria.no_pins()
        with c.cursor() as cursor:
            cursor.execute(f"SELECT LENGTH('{padding}'); DO GET_LOCK('late', 0)")
        assert until(lambda: len(maria.reasons()) == 1, 20)
        churn(maria)
        assert one(c, "SELECT RELEASE_LOCK('late')") == 1


def test_an_unknown_option_changes_nothing(maria):
    with maria.connect(client_flag=pymysql.constants.CLIENT.MULTI_STATEMENTS) as c:
        c._execute_command(pymysql.constants.COMMAND.COM_SET_OPTION, b"\2\0")
        with pytest.raises(pymysql.err.MySQLError, match="Unknown command"):
            c._read_packet()
        run(c, "DO 1; DO 2")


@pytest.mark.parametrize("is_direct", [True, False])
def test_an_option_outlasts_a_change_of_user(maria, is_direct):
    where = maria.dsn(port=maria.primary.port) if is_direct else maria.dsn()
    with mysql.connector.connect(**where, use_pure=True, ssl_disabled=True) as c:
        c._send_cmd(COMMAND.COM_SET_OPTION, b"\1\0")
        c.cmd_change_user("app", "app", "app")
        with pytest.raises(mysql.connector.ProgrammingError, match="1064"):
            c.cmd_query("DO 1; DO 2")


def test_temporary_tables_do_not_leak(maria):
    c = maria.connect()
    run(c, "CREATE TEMPORARY TABLE leak (x int)")
    c.close()
    for _ in range(6):
        d = maria.connect()
        with pytest.raises(pymysql.err.ProgrammingError):
            run(d, "SELECT * FROM leak")
        d.close()


def test_abandoned_transactions_are_rolled_back(maria):
    a = maria.connect()
    run(a, "CREATE TABLE abandoned (x int)")
    c = maria.connect(autocommit=False)
    run(c, "INSERT INTO abandoned VALUES (1)")
    c._force_close()
    run(a, "SET lock_wait_timeout = 5")
    run(a, "DROP TABLE abandoned")


@pytest.mark.parametrize("earlier", ["CREATE TEMPORARY TABLE resets (x int)", "SET sql_mode = ''"])
def test_ignore_space_outlasts_other_clients(maria, earlier):
    """Node's mysql2 asks for it by default."""
    for _ in range(6):
        with maria.connect(client_flag=pymysql.constants.CLIENT.IGNORE_SPACE) as c:
            assert one(c, "SELECT COUNT (*)") == 1
            run(c, earlier)
        assert maria.no_pins()


def test_reset_connection(maria):
    c = mysql.connector.connect(**maria.dsn(), use_pure=True, ssl_disabled=True)
    cursor = c.cursor()
    cursor.execute("SET @x = 5, time_zone = '+01:00'")
    cursor.execute("CREATE TEMPORARY TABLE gone (x int)")
    assert maria.reasons() == ["temporary object"]
    cursor.execute("USE other")
    c.cmd_reset_connection()
    assert maria.no_pins()
    cursor.execute("SELECT @x, @@time_zone, DATABASE()")
    assert cursor.fetchone() == (None, "SYSTEM", "other")
    with pytest.raises(mysql.connector.Error):
        cursor.execute("SELECT * FROM app.gone")
    c.close()


def seen_by_others(maria, statement):
    """Each backend's response to a fresh client. Errors are returned as their numbers."""
    def answer(c):
        try:
            return one(c, statement)
        except pymysql.err.MySQLError as error:
            return error.args[0]
    # A pin may come one round trip after the response.
    assert until(lambda: sum(int(pool["borrowed"]) for pool in maria.show("pools")) == len(maria.pins()), 10)
    held = [maria.connect() for _ in range(4 - len(maria.pins()))]
    for c in held:
        run(c, "BEGIN")
    found = {answer(c) for c in held}
    for c in held:
        c.close()
    return found


@pytest.mark.parametrize("text", [
    "DROP TEMPORARY TABLE IF EXISTS own; CREATE TEMPORARY TABLE own (x int)",
    "CALL makes(TRUE, @out)", "CALL makes(FALSE, @out)",
])
def test_temporary_tables_that_are_hard_to_detect(maria, text):
    maria.primary.run("""CREATE PROCEDURE IF NOT EXISTS app.makes(fails bool, OUT result int) BEGIN
        CREATE TEMPORARY TABLE own (x int); SET result = 1; IF fails THEN SIGNAL SQLSTATE '45000'; END IF; END""")
    with maria.connect(client_flag=pymysql.constants.CLIENT.MULTI_STATEMENTS) as c:
        with contextlib.suppress(pymysql.err.OperationalError):
            run(c, text)
        assert one(c, "SELECT COUNT(*) FROM own") == 0
        assert len(until(maria.pins, 10)) == 1
    assert maria.no_pins()


@pytest.mark.parametrize("variable", ["profiling", *(["require_row_format"] if IS_MYSQL else [])])
def test_a_variable_that_the_next_client_cannot_undo_pins(maria, variable):
    with maria.connect() as c:
        run(c, f"SET {variable} = 1", "DO 'private'")
        assert len(maria.pins()) == 1
    assert maria.no_pins()
    assert seen_by_others(maria, f"SELECT @@{variable}") == {0}
    assert seen_by_others(maria, "SELECT COUNT(*) FROM information_schema.profiling") == {0}


def test_a_role_does_not_outlive_its_client(maria):
    maria.primary.run("CREATE ROLE clerk", "GRANT clerk TO app@'%'")
    with maria.connect() as c:
        run(c, "SET ROLE clerk")
        assert one(c, "SELECT CURRENT_ROLE()") == ("`clerk`@`%`" if IS_MYSQL else "clerk")
    assert maria.no_pins()
    assert seen_by_others(maria, "SELECT CURRENT_ROLE()") == {"NONE" if IS_MYSQL else None}


@mariadb_only
@pytest.mark.parametrize("statements", [
    ["IF 1 THEN SET ROLE teller; END IF"], ["IF 1 THEN SET ROLE teller; SET @a = 1; END IF"], ["CALL become()"],
    ["CALL become_and_assign()"], ["BEGIN", "CALL become()"]], ids=" ".join)
def test_a_hidden_role_does_not_outlive_its_client(maria, statements):
    maria.primary.run(
        "CREATE ROLE IF NOT EXISTS teller", "GRANT teller TO app@'%'",
        "CREATE OR REPLACE PROCEDURE app.become() SQL SECURITY INVOKER SET ROLE teller",
        "CREATE OR REPLACE PROCEDURE app.become_and_assign() SQL SECURITY INVOKER BEGIN SET ROLE teller; SET @a = 1; END")
    with maria.connect() as c:
        run(c, *statements)
        assert one(c, "SELECT CURRENT_ROLE()") == "teller"
    assert maria.no_pins()
    assert seen_by_others(maria, "SELECT CURRENT_ROLE()") == {None}


def test_set_transaction_applies_to_the_next_transaction(maria):
    with maria.connect() as c, maria.connect() as other:
        run(c, "CREATE TABLE written (x int)", "SET TRANSACTION READ ONLY", "SELECT 1")
        run(other, "INSERT INTO written VALUES (1)")
        assert maria.reasons() == ["SET TRANSACTION"]
        with pytest.raises(pymysql.err.OperationalError, match="1792"):
            run(c, "BEGIN", "INSERT INTO written VALUES (2)")
        run(c, "ROLLBACK", "DROP TABLE written")
        assert maria.no_pins()


def test_variables_that_the_server_does_not_report_follow_the_client_without_a_pin(maria):
    with maria.connect() as a, maria.connect() as b:
        run(a, "SET @@foreign_key_checks = 0, max_join_size = 100000")
        assert one(b, "SELECT @@foreign_key_checks + @@sql_big_selects") == 2
        churn(maria)
        assert one(a, "SELECT @@foreign_key_checks + @@sql_big_selects") == 0
        assert maria.no_pins()


@reads_state_back
def test_a_failed_procedure_pins_only_if_it_has_changed_a_variable(maria):
    with maria.connect() as a, maria.connect() as b:
        run(a, "SET time_zone = '+05:00', max_statement_time = 7.5", """CREATE PROCEDURE give_up(checks INT)
            BEGIN SET foreign_key_checks = checks; SIGNAL SQLSTATE '45000'; END""")
        for checks in 1, 0:
            with pytest.raises(pymysql.OperationalError, match="1644"):
                run(a, f"CALL give_up({checks})")
            assert [one(c, "SELECT @@foreign_key_checks") for c in (a, b)] == [checks, 1]
            assert maria.no_pins() if checks else until(maria.pins, 10)


def test_a_savepoint_may_be_the_first_statement_of_a_transaction(maria):
    """As in Django's nested atomic blocks."""
    with maria.connect(autocommit=False) as a:
        run(a, "SAVEPOINT first")
        churn(maria)
        run(a, "RELEASE SAVEPOINT first", "COMMIT")
        assert maria.no_pins()


def test_a_renamed_temporary_table_keeps_its_pin(maria):
    with maria.connect() as a:
        run(a, "CREATE TEMPORARY TABLE old (n INT)", "ALTER TABLE old RENAME new", "DROP TABLE IF EXISTS old")
        churn(maria)
        assert one(a, "SELECT COUNT(*) FROM new") == 0 and maria.pins()


@pytest.mark.parametrize("other", ["Orders", "archive.orders"])
def test_dropping_a_namesake_keeps_the_pin_of_a_temporary_table(maria, other):
    with maria.connect() as a:
        run(a, "CREATE TEMPORARY TABLE orders (n INT)", f"DROP TEMPORARY TABLE IF EXISTS {other}")
        churn(maria)
        assert one(a, "SELECT COUNT(*) FROM orders") == 0 and maria.pins()
        run(a, f"DROP TABLE {one(a, 'SELECT DATABASE()')}.orders")
        assert maria.no_pins()


@mariadb_only
def test_a_routine_returns_rows_while_its_cursor_is_open(maria):
    with maria.connect(read_timeout=20) as c, c.cursor() as cursor:
        cursor.execute("BEGIN NOT ATOMIC FOR r IN (SELECT 1 AS n UNION SELECT 2) DO SELECT r.n; END FOR; END")
        assert (cursor.fetchall(), cursor.nextset(), cursor.fetchall()) == (((1,),), True, ((2,),))


@reads_state_back
def test_reading_back_variables_does_not_erase_warnings(maria):
    with maria.connect() as c:
        def warnings():
            run(c, "SET @n = CAST('7x' AS SIGNED)")
            return [code for _, code, _ in c.show_warnings()]
        # They last for 300 ms, which a busy machine may miss.
        assert until(lambda: warnings() == [1292], 10)
        assert until(lambda: all(client["backend_pid"] == "0" for client in maria.show("clients")), 10)
        churn(maria)
        assert one(c, "SELECT @n") == 7


@mariadb_only
def test_set_statement_pins_like_the_statement_in_it(maria):
    with maria.connect() as c:
        run(c, "SET STATEMENT sql_mode = '' FOR CREATE OR REPLACE TABLE limited (n INT)", "DO 1")
        assert maria.no_pins()
        run(c, "SET STATEMENT lock_wait_timeout = 9 FOR LOCK TABLES limited READ")
        assert maria.pins()
        run(c, "UNLOCK TABLES", "DROP TABLE limited")
        assert maria.no_pins()


@reads_state_back
def test_a_variable_keeps_its_collation(maria):
    with maria.connect() as c:
        run(c, "SET @name = 'a' COLLATE utf8mb4_bin", "DO 1")
        churn(maria)
        assert (one(c, "SELECT COLLATION(@name)"), one(c, "SELECT @name = 'A'")) == ("utf8mb4_bin", 0)
        assert maria.no_pins()


@mariadb_only
@pytest.mark.parametrize("way", ["", "; DO 1", "; DO LAST_INSERT_ID(1)", "cursor"])
def test_a_variable_set_by_a_function_stays_with_its_client(maria, way):
    maria.primary.run(
        "CREATE OR REPLACE FUNCTION app.enter(n INT) RETURNS INT NO SQL BEGIN SET @tenant = n; RETURN n; END")
    with maria.connect(client_flag=pymysql.constants.CLIENT.MULTI_STATEMENTS) as c:
        if way == "cursor":
            statement = ask(c, COMMAND.COM_STMT_PREPARE, "SELECT enter(42)", 3)[0][1:5]
            ask(c, COMMAND.COM_STMT_EXECUTE, statement + b"\1\1\0\0\0", 3)
            ask(c, COMMAND.COM_STMT_FETCH, statement + b"\5\0\0\0", 2)
        else:
            run(c, "SELECT enter(42)" + way)
        assert seen_by_others(maria, "SELECT @tenant") == {None}
        assert one(c, "SELECT @tenant") == 42


def test_statements_after_a_routine_do_not_leak(maria):
    with maria.connect(client_flag=pymysql.constants.CLIENT.MULTI_STATEMENTS) as c:
        run(c, "SET NAMES utf8mb4; CREATE PROCEDURE idle_one() BEGIN DO 1; END; CREATE TEMPORARY TABLE late (x int)")
        assert seen_by_others(maria, "SELECT COUNT(*) FROM late") == {1146}
    assert maria.no_pins()


@pytest.mark.parametrize("start", ["a", "\u0600"])
def test_a_variable_s_name_cannot_inject_sql_into_other_sessions(maria, start):
    """The ASCII name is replayed. U+0600, which forms one grapheme cluster with the backtick, pins."""
    with maria.connect() as c:
        run(c, f"SET @'{start}`=1,@injected=1#' = 1")
        assert seen_by_others(maria, "SELECT @injected") == {None}


@pytest.mark.long
def test_a_revoked_privilege_does_not_reach_new_clients_through_a_pooled_backend(maria):
    def may_create():
        with maria.connect() as c:
            try:
                run(c, "CREATE TABLE granted (n int)", "DROP TABLE granted")
                return True
            except pymysql.err.OperationalError as error:
                assert error.args[0] == 1142
                return False

    assert may_create()
    try:
        maria.primary.run("REVOKE CREATE ON app.* FROM app@'%'")
        assert until(lambda: not may_create(), 40)
    finally:
        maria.primary.run("GRANT CREATE ON app.* TO app@'%'")
    assert until(may_create, 40)


def test_another_clients_failed_insert_does_not_change_the_last_insert_id(maria):
    with maria.connect() as a, maria.connect() as b:
        run(a, "CREATE TABLE tickets (n INT AUTO_INCREMENT PRIMARY KEY)", "INSERT INTO tickets VALUES (NULL)")
        with pytest.raises(pymysql.IntegrityError):
            run(b, "INSERT INTO tickets VALUES (NULL), (1)")
        run(b, "DO 0")
        assert one(a, "SELECT LAST_INSERT_ID()") == 1


def test_a_variable_that_a_failing_trigger_sets_stays_with_its_client(maria):
    maria.primary.run("CREATE TABLE app.guarded (n INT)", """CREATE TRIGGER app.guard BEFORE INSERT ON app.guarded
        FOR EACH ROW BEGIN SET @why = 'secret'; SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = @why; END""")
    with maria.connect() as a:
        with pytest.raises(pymysql.MySQLError, match="secret"):
            run(a, "INSERT INTO guarded VALUES (1)")
        with maria.connect() as b:
            assert one(b, "SELECT @why") is None
        churn(maria)
        assert one(a, "SELECT @why") == "secret"


def test_a_variable_that_a_trigger_sets_after_a_set_stays_with_its_client(maria):
    maria.primary.run("CREATE TABLE app.summed (n INT)", """CREATE TRIGGER app.sums BEFORE INSERT ON app.summed
        FOR EACH ROW SET @sum = @sum + NEW.n, @who = 'secret'""")
    with maria.connect(client_flag=pymysql.constants.CLIENT.MULTI_STATEMENTS) as a:
        run(a, "SET @sum = 0; INSERT INTO summed VALUES (5)")
        assert "secret" not in seen_by_others(maria, "SELECT @who")
        churn(maria)
        assert one(a, "SELECT @sum") == 5


@pytest.mark.parametrize("query", ["SELECT * FROM legacy", "SELECT absent FROM legacy"])
def test_an_idle_backend_keeps_no_metadata_lock(maria, query):
    """Without autocommit, MySQL keeps the lock until a COMMIT, although it reports no transaction."""
    maria.primary.run("CREATE TABLE IF NOT EXISTS app.legacy (n INT) ENGINE=MyISAM")
    with maria.connect(autocommit=False) as c:
        with contextlib.suppress(pymysql.OperationalError):
            run(c, query)
        c.commit()
        maria.primary.run("SET lock_wait_timeout = 5", "DROP TABLE app.legacy")


def test_a_database_name_is_not_read_in_the_previous_clients_character_set(maria):
    maria.primary.run("CREATE DATABASE `café`", "GRANT ALL ON `café`.* TO app")
    with maria.connect() as a, maria.connect(charset="latin1") as b:
        run(a, "USE `café`")
        for _ in range(3):
            run(b, "DO 0")
            assert one(a, "SELECT DATABASE()") == "café"


def logins(maria):
    with maria.primary.connect() as c:
        cursor = c.cursor()
        cursor.execute("SHOW GLOBAL STATUS LIKE 'Connections'")
        return int(cursor.fetchone()[1])


def test_short_sessions_that_choose_their_database_later_share_backends(maria):
    """As in WordPress. Each also leaves before the proxy has asked the server about its error."""
    before = logins(maria)
    for _ in range(60):
        with maria.connect(database=None, ssl_disabled=True) as c:
            c.select_db("app")
            assert one(c, "SELECT DATABASE()") == "app"
            c._execute_command(COMMAND.COM_QUERY, "SELEKT")
            c._sock.recv(1)
    assert logins(maria) - before < 20
    with maria.connect(database=None) as c, pytest.raises(pymysql.OperationalError):
        c.select_db("missing")


def test_a_database_that_another_user_dropped_cannot_be_chosen(maria):
    maria.primary.run("CREATE DATABASE gone", "GRANT SELECT ON gone.* TO app")
    maria.connect(database="gone").close()
    with maria.connect(user="boss", password="boss") as boss:
        run(boss, "DROP DATABASE gone", "DO 1")
    with maria.connect(database=None) as c, pytest.raises(pymysql.OperationalError, match="Unknown database"):
        c.select_db("gone")


def test_a_long_call_that_returns_rows_does_not_pin(maria):
    with maria.connect(user="boss", password="boss") as c:
        run(c, "CREATE PROCEDURE measure (body longtext) SELECT LENGTH(body)")
        assert one(c, f"CALL measure('{'x' * 2_000_000}')") == 2_000_000
        assert one(c, "SELECT 1") == 1
        assert maria.no_pins()
