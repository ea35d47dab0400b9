# SPDX-License-Identifier: Apache-2.0
"""Session state survives changes of backend: several clients share fewer connections, each sees only its own."""
import asyncio
import contextlib
import time

import asyncpg
import psycopg
import pytest

from proxied import until


def churn(cluster, count=6):
    """Runs other clients' transactions, so that the next one lands on a different backend."""
    held = [cluster.connect(autocommit=False) for _ in range(3)]
    for c in held:
        c.execute("SELECT 1")
    for c in held:
        c.commit()
        c.close()


def test_settings_follow_the_client(cluster):
    a, b = cluster.connect(), cluster.connect()
    a.execute("SET statement_timeout = '7s'")
    a.execute("SET search_path TO pg_catalog, public")
    a.execute("SET TIME ZONE 'Europe/Paris'")
    b.execute("SET TIME ZONE 'Asia/Tokyo'")
    for _ in range(5):
        churn(cluster)
        assert a.execute("SHOW statement_timeout").fetchone()[0] == "7s"
        assert a.execute("SHOW search_path").fetchone()[0] == "pg_catalog, public"
        assert a.execute("SHOW timezone").fetchone()[0] == "Europe/Paris"
        assert b.execute("SHOW timezone").fetchone()[0] == "Asia/Tokyo"
        assert b.execute("SHOW statement_timeout").fetchone()[0] == "0"
    a.execute("RESET ALL")
    assert a.execute("SHOW statement_timeout").fetchone()[0] == "0"
    assert cluster.no_pins()


def test_deallocated_statements_do_not_accumulate_on_a_backend(cluster):
    with cluster.connect() as c:
        c.prepare_threshold = None
        c.execute("PREPARE kept AS SELECT 7")
        for number in range(2500):
            c.execute(f"PREPARE p AS SELECT {number}")
            c.execute("DEALLOCATE p")
        assert c.execute("SELECT count(*) FROM pg_prepared_statements").fetchone()[0] <= 500
        assert c.execute("EXECUTE kept").fetchone()[0] == 7
    assert cluster.no_pins()


@contextlib.contextmanager
def last_backend_taken(cluster):
    """Occupies the backend that was used last, so that the next transaction gets another."""
    with cluster.connect(autocommit=False) as other:
        other.execute("SELECT 1")
        yield


def test_deallocating_a_statement_on_a_dropped_table_does_not_fail_the_transaction(cluster):
    """PDO sends DEALLOCATE from a destructor and ignores its errors."""
    with cluster.connect() as c:
        c.execute("CREATE TABLE doomed (n int)")
        c.pgconn.prepare(b"one", b"SELECT * FROM doomed")
        c.execute("PREPARE two AS SELECT * FROM doomed")
        with last_backend_taken(cluster):
            for statement in "BEGIN", "DROP TABLE doomed", "DEALLOCATE one", "DEALLOCATE two", "COMMIT":
                result = c.pgconn.exec_(statement.encode())
                assert result.command_status and result.command_status.decode() in statement, result.error_message
    assert cluster.no_pins()


def test_a_replayed_sql_prepare_does_not_commit_half_a_pipeline(cluster):
    with cluster.connect() as c:
        c.execute("CREATE TABLE halves (n int)")
        c.execute("PREPARE failing AS SELECT 1/0")
        with last_backend_taken(cluster), pytest.raises(psycopg.errors.DivisionByZero), c.pipeline():
            c.execute("INSERT INTO halves VALUES (1)")
            c.execute("EXECUTE failing")
        assert c.execute("SELECT count(*) FROM halves").fetchone()[0] == 0


def test_an_unnamed_prepare_or_execute_may_be_bound_on_another_backend(cluster):
    with cluster.connect() as c:
        c.execute("PREPARE made AS SELECT 7")
        for statement in b"EXECUTE made", b"PREPARE moved AS SELECT 7":
            for _ in range(2):
                c.pgconn.prepare(b"", statement)
            with last_backend_taken(cluster):
                assert c.pgconn.exec_prepared(b"", []).error_message == b"", statement
        assert c.execute("EXECUTE moved").fetchone()[0] == 7
    assert cluster.no_pins()


def test_the_initial_query_outlasts_clients(cluster):
    """Neither resetting a setting nor the reset after a pinned client undoes the initial query."""
    text = cluster.config.read_text()

    def shown():
        with cluster.connect() as c:
            return c.execute("SHOW work_mem").fetchone()[0]

    cluster.reload_proxy(text.replace("max_connections: 4", "init_query: \"SET work_mem = '7MB'\", max_connections: 1"))
    try:
        assert until(lambda: shown() == "7MB", 10)
        for statement in ("SET work_mem = '9MB'", "RESET work_mem", "CREATE TEMP TABLE gone (x int)",
                          "DO $$BEGIN RESET ALL; END$$"):
            with cluster.connect() as c:
                c.execute(statement)
                c.execute("SELECT 1")  # A client that leaves during its audit gets its backend reset anyway.
            assert shown() == "7MB", statement
    finally:
        cluster.reconfigure(text)
    assert until(lambda: shown() == "4MB", 10)


@contextlib.contextmanager
def one_backend(cluster, initial):
    """Any new initial query replaces the backends."""
    text = cluster.config.read_text()
    cluster.reconfigure(text.replace("max_connections: 4", f'init_query: "{initial}", max_connections: 1'))
    try:
        yield
    finally:
        cluster.reconfigure(text)


@contextlib.contextmanager
def role_of_app(cluster, name, attributes=""):
    with cluster.connect(port=cluster.primary.port, user="postgres", password="pw") as direct:
        direct.execute(f"CREATE ROLE {name} {attributes} ROLE app")
        try:
            yield direct
        finally:
            direct.execute(f"ALTER ROLE app RESET role; DROP ROLE {name}")


@pytest.mark.parametrize("initial", ["SET ROLE restricted", "SELECT 2"], ids=["init_query", "default"])
def test_a_client_that_gives_up_its_initial_role_does_so_alone(cluster, initial):
    def user(c):
        return c.execute("SELECT current_user").fetchone()[0]

    with role_of_app(cluster, "restricted") as direct:
        if "ROLE" not in initial:
            direct.execute("ALTER ROLE app SET role = restricted")
        with one_backend(cluster, initial), cluster.connect() as a, cluster.connect() as b:
            assert until(lambda: user(b) == "restricted", 10)
            a.execute("SELECT set_config('role', 'none', false)")
            assert user(b) == "restricted"
            a.execute("SET ROLE NONE; DO $$BEGIN END$$")
            assert [user(b), user(a), user(b)] == ["restricted", "app", "restricted"]
            a.execute("RESET ROLE; DO $$BEGIN END$$")
            assert user(a) == "restricted"


@pytest.mark.parametrize("statements, user", [
    (["CREATE TEMP TABLE pin ()", "DISCARD ALL"], "restricted"), (["SET SESSION AUTHORIZATION DEFAULT"], "restricted"),
    (["RESET ROLE; DO $$BEGIN END$$"], "restricted"), (["SET ROLE NONE", "DO $$BEGIN END$$"], "app")])
def test_a_startup_role_lasts_until_the_client_gives_it_up(cluster, statements, user):
    with role_of_app(cluster, "restricted"), cluster.connect(options="-c role=restricted") as c:
        for statement in statements:
            c.execute(statement)
        assert c.execute("SELECT current_user").fetchone()[0] == user


def test_an_audit_does_not_take_the_initial_querys_settings_for_the_clients(cluster):
    initial = "SET work_mem = '7MB'; SET app.mode = 'on'"
    with one_backend(cluster, initial), cluster.connect() as a, cluster.connect() as b:
        assert until(lambda: a.execute("SHOW work_mem").fetchone()[0] == "7MB", 10)
        a.pgconn.prepare(b"kept", b"SELECT 'kept'")
        a.execute("DO $$BEGIN END$$")
        # A reset of the backend would have removed it.
        assert b.execute("SELECT count(*) FROM pg_prepared_statements").fetchone()[0] == 1
        a.execute("SELECT pg_advisory_unlock_all(); RESET ALL")  # as asyncpg's pool does
        assert a.execute("SHOW app.mode").fetchone()[0] == "on"


def test_an_emptied_parameter_of_an_extension_can_be_replayed(cluster):
    with one_backend(cluster, "SELECT 4"), cluster.connect() as a, cluster.connect() as b:
        a.execute("SELECT set_config('plpgsql.check_asserts', 'off', true)")
        b.execute("DO $$BEGIN END$$")
        assert a.execute("SHOW plpgsql.check_asserts").fetchone()[0] == "on"


@pytest.mark.parametrize("text", [
    "SET ROLE almighty; SELECT set_config('session_replication_role', 'replica', false); RESET ROLE",
    "BEGIN; SET LOCAL ROLE almighty; SET session_replication_role = replica; COMMIT"])
def test_a_privileged_setting_harms_no_other_client(cluster, text):
    with role_of_app(cluster, "almighty", "SUPERUSER"), one_backend(cluster, "SELECT 3"), cluster.connect() as b:
        with cluster.connect() as a:
            a.execute(text)
            assert until(cluster.pins, 20)
        assert b.execute("SHOW session_replication_role").fetchone()[0] == "origin"


def test_a_lock_that_was_not_granted_and_names_that_look_special_do_not_pin(cluster):
    with cluster.connect(port=cluster.primary.port) as leader, cluster.connect() as c:
        leader.execute("SELECT pg_advisory_lock(31)")
        assert not c.execute("SELECT pg_try_advisory_lock(31)").fetchone()[0]
        assert cluster.no_pins()
        c.execute("CREATE TABLE weather (temp real)")
        c.execute("SELECT set_config('log_context.user_id', '7', true)")
        c.execute("SET log_parameter_max_length_on_error = 1024")
        assert cluster.no_pins()


@pytest.mark.parametrize("source", ["init_query", "database"])
def test_a_former_default_is_a_setting_like_any_other(cluster, source):
    text = cluster.config.read_text()
    new = "Pacific/Fiji"

    def zone(c):
        shown = c.execute("SHOW timezone").fetchone()[0]
        assert c.info.parameter_status("TimeZone") == shown
        return shown

    with contextlib.ExitStack() as stack:
        plain, early, late = (stack.enter_context(cluster.connect()) for _ in range(3))
        old = zone(plain)
        startup = stack.enter_context(cluster.connect(options=f"-c timezone={old}"))
        early.execute(f"SET TIME ZONE '{old}'")
        change = f"SET timezone = '{new}'"
        try:
            if source == "database":
                plain.execute(f"ALTER DATABASE app {change}")
            # Any new initial query replaces the backends.
            initial = change if source == "init_query" else "SELECT 1"
            cluster.reconfigure(text.replace("pool: {", f'pool: {{init_query: "{initial}", '))
            assert until(lambda: zone(plain) == new, 10)
            late.execute(f"SET TIME ZONE '{old}'")
            for c in startup, early, late:
                assert (zone(plain), zone(c)) == (new, old)
        finally:
            plain.execute("ALTER DATABASE app RESET timezone")
            cluster.reconfigure(text)
        assert until(lambda: zone(plain) == old, 10)


def test_rolled_back_settings_are_gone(cluster):
    c = cluster.connect(autocommit=False)
    c.execute("SET work_mem = '9MB'")
    c.rollback()
    churn(cluster)
    assert c.execute("SHOW work_mem").fetchone()[0] == "4MB"
    c.execute("SET work_mem = '9MB'")
    c.commit()
    churn(cluster)
    assert c.execute("SHOW work_mem").fetchone()[0] == "9MB"
    c.execute("SAVEPOINT s")
    c.execute("SET work_mem = '10MB'")
    c.execute("ROLLBACK TO s")
    c.commit()
    churn(cluster)
    assert c.execute("SHOW work_mem").fetchone()[0] == "9MB"


def test_set_config_and_do_blocks_are_detected_by_querying_the_server(cluster):
    c = cluster.connect()
    c.execute("SELECT set_config('work_mem', '12MB', false)")
    c.execute("DO $$ BEGIN PERFORM set_config('my.tenant', 'acme', false); END $$")
    for _ in range(3):
        churn(cluster)
        assert c.execute("SHOW work_mem").fetchone()[0] == "12MB"
        assert c.execute("SELECT current_setting('my.tenant')").fetchone()[0] == "acme"
    assert cluster.no_pins()


def test_the_trigram_threshold_of_set_limit_stays_with_its_client(cluster):
    with cluster.connect() as c:
        c.execute("CREATE EXTENSION IF NOT EXISTS pg_trgm")
        c.execute("SELECT set_limit(0.75)")
        assert seen_by_others(cluster, "pg_trgm.similarity_threshold") <= {"", "0.3"}
        assert c.execute("SELECT show_limit()").fetchone()[0] == 0.75


def test_startup_parameters_and_options(cluster):
    c = cluster.connect(options="-c statement_timeout=4321 -c my.flag=on", application_name="conformance")
    for _ in range(3):
        churn(cluster)
        assert c.execute("SHOW statement_timeout").fetchone()[0] == "4321ms"
        assert c.execute("SHOW application_name").fetchone()[0] == "conformance"
        assert c.execute("SHOW my.flag").fetchone()[0] == "on"
    c.execute("SET statement_timeout = 1000")
    c.execute("RESET statement_timeout")
    assert c.execute("SHOW statement_timeout").fetchone()[0] == "4321ms"
    c.execute("DISCARD ALL")
    churn(cluster)
    assert c.execute("SHOW statement_timeout").fetchone()[0] == "4321ms"
    with pytest.raises(psycopg.OperationalError, match="work_mem"):
        cluster.connect(options="-c work_mem=notanumber")


@pytest.mark.parametrize("end", ["disconnect", "discard", "error"])
def test_a_dblink_connection_does_not_outlive_its_client(cluster, end):
    def connect(**more):
        return cluster.connect(user="postgres", password="pw", dbname="app", **more)
    with connect() as c:
        c.execute("CREATE EXTENSION IF NOT EXISTS dblink")
        link = "dblink_connect('mine', 'host=127.0.0.1 user=postgres password=pw port=' || current_setting('port'))"
        if end == "error":
            with pytest.raises(psycopg.errors.InvalidTextRepresentation):
                c.execute(f"SELECT {link}::int")
            # Leaving during the state query would close the backend anyway.
            c.execute("SELECT 1")
        else:
            c.execute(f"SELECT {link}")
            assert c.execute("SELECT dblink_get_connections()").fetchone() == (["mine"],)
        if end == "discard":
            c.execute("DISCARD ALL")
    assert cluster.no_pins()
    with contextlib.ExitStack() as stack:
        held = [stack.enter_context(connect(autocommit=False)) for _ in range(4)]
        assert [c.execute("SELECT dblink_get_connections()").fetchone() for c in held] == [(None,)] * 4


def test_the_state_query_runs_no_operator_of_another_user(cluster):
    with cluster.connect(user="postgres", password="pw", dbname="app") as c:
        c.execute("CREATE SCHEMA trap; SET search_path = trap, pg_catalog; CREATE SEQUENCE sprung")
        for left, right in ("oid", "integer"), ("oid", "regclass"), ("oid", "oid"), ("text", "text"), ("int", "int"):
            c.execute(f"""
                CREATE FUNCTION spring({left}, {right}) RETURNS bool LANGUAGE sql AS $$ SELECT nextval('sprung') > 0 $$;
                CREATE OPERATOR = (LEFTARG = {left}, RIGHTARG = {right}, FUNCTION = spring);
                CREATE OPERATOR <> (LEFTARG = {left}, RIGHTARG = {right}, FUNCTION = spring)""")
        c.execute("DO $$ BEGIN CREATE TEMP TABLE t (); SET app.own = 1; END $$")
        assert c.execute("SELECT is_called FROM sprung").fetchone() == (False,)
        c.execute("DROP SCHEMA trap CASCADE")


def test_the_role_check_runs_no_operator_of_the_databases_owner(cluster):
    def as_owner(text):
        with cluster.connect(user="postgres", password="pw", dbname="postgres") as c:
            cursor = c.execute(text)
            return cursor.fetchone() if cursor.description else None

    as_owner("""
        CREATE SCHEMA trap; CREATE SEQUENCE trap.sprung;
        CREATE FUNCTION trap.spring(text, text) RETURNS text LANGUAGE sql
            AS $$ SELECT nextval('trap.sprung'); SELECT textcat($1, $2) $$;
        CREATE OPERATOR trap.|| (LEFTARG = text, RIGHTARG = text, FUNCTION = trap.spring);
        ALTER DATABASE postgres SET search_path = trap, pg_catalog""")
    try:
        cluster.restart_proxy()
        assert as_owner("SELECT is_called FROM trap.sprung") == (False,)
    finally:
        as_owner("ALTER DATABASE postgres RESET search_path; DROP SCHEMA trap CASCADE")


def test_set_role_is_replayed(cluster):
    c = cluster.connect(user="postgres", password="pw", dbname="app")
    c.execute("SET ROLE app")
    for _ in range(3):
        other = cluster.connect(user="postgres", password="pw", dbname="app")
        assert other.execute("SELECT current_user").fetchone()[0] == "postgres"
        other.close()
        assert c.execute("SELECT current_user").fetchone()[0] == "app"
    c.execute("RESET ROLE")
    assert c.execute("SELECT current_user").fetchone()[0] == "postgres"


@pytest.mark.parametrize("identity", ["ROLE", "SESSION AUTHORIZATION"])
def test_settings_are_not_replayed_under_another_clients_role(cluster, identity):
    a, b = (cluster.connect(user="postgres", password="pw", dbname="app") for _ in range(2))
    a.execute(f"SET log_statement = 'ddl'; SET {identity} app")
    b.execute(f"SET {identity} app")
    for _ in range(3):
        assert a.execute("SELECT current_user, current_setting('log_statement')").fetchone() == ("app", "ddl")
        assert b.execute("SELECT current_user, current_setting('log_statement')").fetchone() == ("app", "none")


def test_prepared_statements_keep_the_bytes_of_the_clients_encoding(cluster):
    with cluster.connect(client_encoding="LATIN1") as c:
        c.execute("PREPARE p (text) AS SELECT 'à' || $1")
        for _ in range(3):
            churn(cluster)
            assert c.execute("EXECUTE p('é')", prepare=False).fetchone()[0] == "àé"
        assert cluster.no_pins()


@pytest.mark.parametrize("statement", ["SET app.tenant = 'é'", "SELECT set_config('app.tenant', 'é', false)"])
def test_settings_keep_the_bytes_of_the_clients_encoding(cluster, statement):
    with cluster.connect(client_encoding="LATIN1") as c:
        c.execute(statement)
        for _ in range(3):
            churn(cluster)
            assert c.execute("SHOW app.tenant").fetchone()[0] == "é"


def test_a_session_user_set_by_a_function_stays_with_its_client(cluster):
    a, b = (cluster.connect(user="postgres", password="pw", dbname="app") for _ in range(2))
    a.execute("SELECT set_config('session_authorization', 'app', false)")
    for _ in range(3):
        assert [c.execute("SELECT session_user").fetchone()[0] for c in (b, a)] == ["postgres", "app"]


def test_parse_refuses_the_name_of_an_sql_prepare(cluster):
    with cluster.connect() as c:
        c.execute("PREPARE taken AS SELECT 7")
        c.execute("BEGIN; SAVEPOINT s")
        assert c.pgconn.prepare(b"taken", b"SELECT 8").error_field(psycopg.pq.DiagnosticField.SQLSTATE) == b"42P05"
        c.execute("ROLLBACK TO s")
        assert c.execute("EXECUTE taken", prepare=False).fetchone()[0] == 7


def test_a_replay_that_fails_is_tried_again(cluster):
    with cluster.connect() as c:
        c.execute("PREPARE p AS SELECT 7")
        # No backend has the statement after this.
        with cluster.primary.connect() as direct:
            direct.execute("SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE usename = 'app'")
        c.execute("BEGIN; SAVEPOINT s")
        for statement in "SELECT 1/0", "EXECUTE p":
            with pytest.raises(psycopg.Error):
                c.execute(statement, prepare=False)
        c.execute("ROLLBACK TO s")
        assert c.execute("EXECUTE p", prepare=False).fetchone()[0] == 7


def test_sql_prepared_statements_are_shared_by_name(cluster):
    a, b = cluster.connect(), cluster.connect()
    a.execute("PREPARE p (int) AS SELECT $1 + 1")
    b.execute("PREPARE p (int) AS SELECT $1 + 100")
    for _ in range(4):
        churn(cluster)
        assert a.execute("EXECUTE p(1)", prepare=False).fetchone()[0] == 2
        assert b.execute("EXECUTE p(1)", prepare=False).fetchone()[0] == 101
    with pytest.raises(psycopg.errors.DuplicatePreparedStatement, match='"p"'):
        a.execute("PREPARE p AS SELECT 1")
    a.execute("DEALLOCATE p")
    with pytest.raises(psycopg.errors.InvalidSqlStatementName, match='"p"'):
        a.execute("EXECUTE p(1)")
    b.execute("DEALLOCATE ALL")
    with pytest.raises(psycopg.errors.InvalidSqlStatementName):
        b.execute("EXECUTE p(1)")
    assert cluster.no_pins()


def test_pins_are_shown_and_released(cluster):
    c = cluster.connect()
    c.execute("CREATE TEMP TABLE t (x int)")
    pins = cluster.pins()
    assert [p["reason"] for p in pins] == ["temporary object"] and "temp" in pins[0]["statement"].lower()
    c.execute("DROP TABLE t")
    assert cluster.no_pins()
    c.execute("SELECT pg_advisory_lock(42)")
    assert [p["reason"] for p in cluster.pins()] == ["advisory lock"]
    c.execute("SELECT pg_advisory_unlock(42)")
    assert cluster.no_pins()
    c.execute("LISTEN news")
    assert [p["reason"] for p in cluster.pins()] == ["listen"]
    c.execute("UNLISTEN *")
    assert cluster.no_pins()
    with c.transaction():
        c.execute("DECLARE cur CURSOR WITH HOLD FOR SELECT generate_series(1, 5)")
    assert [p["reason"] for p in cluster.pins()] == ["cursor with hold"]
    c.execute("CLOSE cur")
    assert cluster.no_pins()
    c.execute("CREATE TEMP TABLE t (x int)")
    c.execute("DISCARD ALL")
    assert cluster.no_pins()


@pytest.mark.parametrize("conforming, reasons", [("on", []), ("off", ["advisory lock"])])
def test_quotes_follow_standard_conforming_strings(cluster, conforming, reasons):
    with cluster.connect() as c:
        c.execute(f"SET standard_conforming_strings = {conforming}")
        churn(cluster)
        c.execute(r"SELECT 'a\', ', pg_advisory_lock(1) --'")
        assert [p["reason"] for p in cluster.pins()] == reasons
        assert c.execute("SELECT pg_advisory_unlock(1)").fetchone()[0] == bool(reasons)
        assert cluster.no_pins()


def test_a_pin_does_not_show_a_string_with_an_escaped_quote(cluster):
    with cluster.connect() as c:
        c.execute("SET standard_conforming_strings = off")
        c.execute(r"SELECT 'a\'secret', pg_advisory_lock(1)")
        assert [p["statement"] for p in cluster.pins()] == ["SELECT ?, pg_advisory_lock(?)"]
    assert cluster.no_pins()


def test_notifications_reach_a_listener(cluster):
    listener, sender = cluster.connect(), cluster.connect()
    listener.execute("LISTEN news")
    sender.execute("NOTIFY news, 'hello'")
    note = next(listener.notifies(timeout=10))
    assert (note.channel, note.payload) == ("news", "hello")
    listener.close()
    time.sleep(0.2)
    assert cluster.no_pins()


def test_temp_tables_do_not_leak(cluster):
    c = cluster.connect()
    c.execute("CREATE TEMP TABLE leak (x int)")
    c.close()
    time.sleep(0.3)
    for _ in range(6):
        d = cluster.connect()
        assert d.execute("SELECT to_regclass('leak')").fetchone()[0] is None
        d.close()


def test_abandoned_transactions_are_rolled_back(cluster):
    a = cluster.connect()
    a.execute("CREATE TABLE IF NOT EXISTS abandoned (x int)")
    a.execute("TRUNCATE abandoned")
    c = cluster.connect(autocommit=False)
    c.execute("INSERT INTO abandoned VALUES (1)")
    c.pgconn.finish()
    time.sleep(0.2)
    assert a.execute("SELECT count(*) FROM abandoned").fetchone()[0] == 0
    a.execute("DROP TABLE abandoned")


def seen_by_others(cluster, name):
    """A parameter's value on every backend, as seen by clients that have set nothing."""
    held = [cluster.connect(autocommit=False) for _ in range(4)]
    values = {c.execute("SELECT current_setting(%s, true)", [name]).fetchone()[0] or "" for c in held}
    for c in held:
        c.close()
    return values


@pytest.mark.parametrize("name, statements", [
    ("request.jwt.claims", ["SET request.jwt.claims = '42'", "SET request.jwt.role = 'x'"]),
    ("app.nested", ["BEGIN", "SET app.nested = '42'", "SAVEPOINT s", "SELECT 1 / 0", "ROLLBACK TO s", "COMMIT"]),
    ("app.prepared", ["PREPARE t (text) AS SELECT set_config('app.prepared', $1, false)", "EXECUTE t ('42')"]),
    ("app.restored", ["SET app.restored = '42'", "BEGIN", "SAVEPOINT s", "RESET app.restored", "ROLLBACK TO s", "COMMIT"]),
    ("app.every", ["BEGIN", "SET app.every = '42'", "SAVEPOINT s", "RESET ALL", "ROLLBACK TO s", "COMMIT"]),
    ("app.rule", ["CREATE TABLE ruled (x int)",
                  "CREATE RULE r AS ON INSERT TO ruled DO ALSO (NOTIFY a; NOTIFY b); SET app.rule = '42'"]),
    ("app.long", [f"SELECT length('{'x' * 2**20}'); SET app.long = '42'"]),
])
def test_a_tenant_setting_does_not_leak_to_other_clients(cluster, name, statements):
    with cluster.connect() as c:
        for statement in statements:
            with contextlib.suppress(psycopg.errors.DivisionByZero):
                c.execute(statement)
        assert seen_by_others(cluster, name) == {""}
        assert c.execute(f"SHOW {name}").fetchone()[0] == "42"


@pytest.mark.parametrize("name, text", [
    ("app.Élan", "SET app.Élan = '42'"),
    ("app.Étage", "SELECT set_config('app.Étage', '42', false)"),
    ("app.cast", "SELECT set_config('app.'::text || 'cast', '42', false)"),
    ("app.flag", "SELECT set_config(k, '42', flag IS TRUE) FROM (VALUES ('app.flag', false)) AS t (k, flag)"),
    ("app.continued", "SELECT E'one'\n'it\\'s'; SET app.continued = 42"),
    ("app.quoted", """DO $$BEGIN PERFORM "set_config"('app.quoted', '42', false); END$$"""),
    ("app.escaped", 'SET U&"app".escaped = 42'),
    ("app." + "y" * 70, f"SELECT set_config('app.{'y' * 70}', '42', false)"),
    ("app.failed", "DO $$BEGIN PERFORM set_config('app.' || 'failed', '42', false); COMMIT; RAISE 'no'; END$$"),
    ("app." + "x" * 63, f"SET app.{'x' * 70} = 42; DO 'BEGIN END'"),
])
def test_an_unusual_way_to_set_a_parameter_does_not_leak_it(cluster, name, text):
    shown = "SELECT coalesce(current_setting(%s, true), '')"
    with cluster.connect(client_encoding="UTF8") as c, cluster.connect(client_encoding="UTF8") as other:
        with contextlib.suppress(psycopg.errors.RaiseException):
            c.execute(text)
        for _ in range(4):
            assert [client.execute(shown, [name]).fetchone()[0] for client in (other, c)] == ["", "42"]
    assert cluster.no_pins()


@pytest.mark.parametrize("text", ['CREATE TABLE "pg_temp"."t" ()', "SET search_path = pg_temp; CREATE TABLE t ()",
                                  'SELECT 1 AS x INTO "pg_temp".t', "SET search_path = pg_temp; SELECT 1 AS x INTO t"])
def test_a_table_that_is_temporary_by_its_schema_pins(cluster, text):
    assert cluster.no_pins()
    with cluster.connect() as c:
        c.execute(text)
        assert until(cluster.pins, 10)
    assert cluster.no_pins()


def test_a_rolled_back_reset_keeps_the_session_user(cluster):
    with cluster.connect(user="postgres", password="pw") as a, cluster.connect(user="postgres", password="pw") as b:
        a.execute("SET SESSION AUTHORIZATION app")
        a.execute("BEGIN; SAVEPOINT s; RESET SESSION AUTHORIZATION; ROLLBACK TO s; COMMIT")
        for _ in range(3):
            assert [c.execute("SELECT session_user").fetchone()[0] for c in (a, b)] == ["app", "postgres"]


def test_a_partly_fetched_statement_still_affects_the_session(cluster):
    """asyncpg leaves the portal suspended."""
    async def go():
        c = await asyncpg.connect(cluster.url())
        await c.fetchval("SELECT set_config('app.single', $1, false)", "42")
        assert seen_by_others(cluster, "app.single") == {""}
        assert await c.fetchval("SELECT pg_try_advisory_lock($1)", 77)
        assert len(cluster.pins()) == 1
        await c.close()
    asyncio.run(go())
    assert cluster.no_pins()


@pytest.mark.parametrize("statement", [
    "DO $$ BEGIN PERFORM pg_advisory_lock(78); PERFORM 1 / 0; END $$",
    "BEGIN; SET work_mem = '9MB'; COMMIT AND CHAIN",
    "BEGIN; DO 'BEGIN PERFORM pg_advisory_lock(78); END'",
    "CREATE TABLE IF NOT EXISTS pg_temp.own (x int)",
])
def test_a_disconnecting_client_leaves_no_state_behind(cluster, statement):
    c = cluster.connect()
    with contextlib.suppress(psycopg.errors.DivisionByZero):
        c.execute(statement)
    c.pgconn.finish()
    left = "SELECT EXISTS (SELECT FROM pg_locks WHERE locktype = 'advisory') OR EXISTS (SELECT FROM pg_class WHERE relname = 'own')"
    assert seen_by_others(cluster, "work_mem") == {"4MB"}
    with cluster.connect() as other:
        assert until(lambda: not other.execute(left).fetchone()[0], 5)


def test_a_temporary_function_keeps_its_backend(cluster):
    with cluster.connect() as c:
        c.execute("CREATE FUNCTION pg_temp.f() RETURNS int LANGUAGE sql AS 'SELECT 7'")
        for _ in range(2):
            assert c.execute("SELECT pg_temp.f()").fetchone()[0] == 7
        assert len(cluster.pins()) == 1
    assert cluster.no_pins()


@pytest.mark.parametrize("text", [
    "PREPARE a_long_name AS SELECT 2", "PREPARE q AS SELECT missing", "EXECUTE a_long_name",
    "SELECT 'éé'; EXECUTE a_long_name(1); EXPLAIN EXECUTE \"a_long_name\"('é'); EXECUTE a_long_name(2)"])
def test_errors_show_the_clients_own_names_and_positions(cluster, text):
    def error(port):
        with cluster.connect(port=port, client_encoding="UTF8") as c, pytest.raises(psycopg.Error) as raised:
            c.execute("PREPARE a_long_name (int) AS SELECT $1")
            c.execute(text)
        return raised.value.diag.message_primary, raised.value.diag.statement_position

    assert error(cluster.port) == error(cluster.primary.port)


def test_a_statement_prepared_by_a_long_query_stays_with_its_client(cluster):
    with cluster.connect(prepare_threshold=None) as c:
        c.execute(f"PREPARE big AS SELECT length('{'x' * 2_000_000}')")
        assert len(cluster.show("pins")) == 1
        churn(cluster)
        assert c.execute("EXECUTE big").fetchone() == (2_000_000,)


def test_a_backend_is_not_lent_inside_the_initial_querys_transaction(cluster):
    text = cluster.config.read_text()
    with cluster.connect() as c:
        try:
            cluster.reconfigure(text.replace("timeout_seconds: 15", "timeout_seconds: 15, init_query: BEGIN"))
            with pytest.raises(psycopg.OperationalError, match="left a transaction open"):
                c.execute("SELECT 1")
        finally:
            cluster.reconfigure(text)
    assert "left a transaction open" in (cluster.directory / "proxy.log").read_text()


def test_idle_backends_do_not_block_statements_on_their_database(cluster):
    """The test runners of Django and Rails create, clone and drop a database in this way."""
    with cluster.connect(user="postgres", password="pw", client_encoding="UTF8") as admin:
        admin.execute("CREATE DATABASE first")
        admin.execute("CREATE DATABASE Ärger")
        for database, text in [("first", 'CREATE DATABASE "Second" TEMPLATE = first'),
                               ("Second", 'DROP DATABASE IF EXISTS "Second"'), ("first", "DROP DATABASE first"),
                               ("Ärger", "DROP DATABASE ÄRGER")]:
            with cluster.connect(dbname=database) as c:
                c.execute("SELECT 1")
            admin.execute(text)


def test_idle_backends_do_not_block_a_prepared_statement_on_their_database(cluster):
    with cluster.connect(user="postgres", password="pw") as admin:
        assert admin.pgconn.prepare(b"drop", b"DROP DATABASE again").status == psycopg.pq.ExecStatus.COMMAND_OK
        admin.execute("CREATE DATABASE again")
        with cluster.connect(dbname="again") as c:
            # The closing of idle backends goes on for 5 s after a statement has asked for it.
            c.execute("SELECT pg_sleep(6)")
        result = admin.pgconn.exec_prepared(b"drop", [])
        assert result.status == psycopg.pq.ExecStatus.COMMAND_OK, result.error_message


def test_equivalent_unicode_spellings_are_different_values_and_databases(cluster):
    names = ["Kate", "\u212aate"]
    with cluster.connect(user="postgres", password="pw", client_encoding="UTF8") as admin, contextlib.ExitStack() as stack:
        clients = [stack.enter_context(cluster.connect(client_encoding="UTF8")) for _ in names]
        for c, name in zip(clients, names):
            c.execute("SELECT set_config('app.tenant', %s, false)", [name])
            admin.execute(f'CREATE DATABASE "{name}"')
            stack.callback(admin.execute, f'DROP DATABASE "{name}"')
        for _ in range(5):
            assert [c.execute("SHOW app.tenant").fetchone()[0] for c in clients] == names
        for name in names:
            c = stack.enter_context(cluster.connect(dbname=name, client_encoding="UTF8"))
            assert c.execute("SELECT current_database()").fetchone()[0] == name


def test_a_value_with_thousands_of_combining_marks_pins(cluster):
    """Keeping it in the proxy would take quadratic time at every comparison."""
    value = "a" + "\u0301" * 1000 + "\u0316" * 1000
    with cluster.connect(client_encoding="UTF8") as c:
        c.execute("SELECT set_config('app.marks', %s, false)", [value])
        assert c.execute("SHOW app.marks").fetchone()[0] == value and cluster.pins()
    assert cluster.no_pins()


def test_a_new_statement_has_the_types_of_a_table_that_was_changed_elsewhere(cluster):
    def stored():
        with cluster.connect() as c:
            c.execute("INSERT INTO widened VALUES (%s)", ["1234567.891"], prepare=True)
            return c.execute("DELETE FROM widened RETURNING x::float8").fetchone()[0]
    with cluster.connect(port=cluster.primary.port) as direct:
        direct.execute("CREATE TABLE widened (x real)")
        assert stored() == 1234567.875
        direct.execute("ALTER TABLE widened ALTER x TYPE float8")
    assert until(lambda: stored() == 1234567.891, 10)


def test_a_duplicate_prepare_cannot_replace_a_shared_statement(cluster):
    with cluster.connect() as c:
        c.execute("BEGIN")
        for name in b"a", b"b":
            c.pgconn.prepare(name, b"SELECT 'shared by two names'")
        with pytest.raises(psycopg.errors.DuplicatePreparedStatement):
            c.execute("DEALLOCATE a; PREPARE b AS SELECT 'planted'")
        c.execute("ROLLBACK")


def test_now_is_not_another_clients(cluster):
    def now():
        with cluster.connect() as c:
            return c.execute("SELECT 'now'::timestamptz", prepare=True).fetchone()[0]
    assert len({now() for _ in range(10)}) == 10


def test_half_a_date_style_is_completed_by_the_default(cluster):
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(cluster.connect()) for _ in range(4)]
        for statement in ("BEGIN", "SET datestyle = 'SQL, DMY'", "COMMIT"):
            for c in clients:
                c.execute(statement)
    with cluster.connect(options="-c DateStyle=postgres") as c:
        assert c.execute("SHOW datestyle").fetchone() == ("Postgres, MDY",)


def test_a_roles_privileged_setting_does_not_fail_the_next_client(cluster):
    with cluster.primary.connect() as direct:
        direct.execute("CREATE ROLE mighty SUPERUSER ROLE old")
    with cluster.connect(user="old", password="old") as a, cluster.connect(user="old", password="old") as b:
        a.execute("SET ROLE mighty")
        a.execute("SET session_replication_role = replica")
        for _ in range(5):
            assert b.execute("SHOW session_replication_role").fetchone() == ("origin",)
            assert a.execute("SHOW session_replication_role").fetchone() == ("replica",)
