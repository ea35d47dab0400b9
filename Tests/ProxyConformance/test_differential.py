# SPDX-License-Identifier: Apache-2.0
"""A session through the proxy is indistinguishable from a direct one.

A few clients take turns running random statements. Each has a twin that is connected to the server and runs the same
statements. Results, errors and the status that drivers rely on must match. A failing script is shrunk before it is
reported. BOREALIS_DIFFERENTIAL_SEEDS sets the number of scripts.

The statements avoid the limitations in docs/proxy.md, and anything through which twins would affect each other.
"""
import os
import random
import re

import psycopg
import pymysql
import pytest
from pymysql.constants import CLIENT, COMMAND

from mariadb_cluster import DURATION, IS_MYSQL, ISOLATION, READ_ONLY

SEEDS = int(os.environ.get("BOREALIS_DIFFERENTIAL_SEEDS", "15"))
STEPS = 80
BACKENDS = 4
# Fewer than there are backends, so that nobody waits.
CLIENTS = 3


class Postgres:
    """One session. In the statements, `{a|b}` is a random choice."""

    ways = ["simple", "simple", "unnamed", "named", "batch", "pipeline"]
    probe = """SELECT current_user, session_user, '2020-01-02 03:04+00'::text::timestamptz::text,
        current_setting('work_mem'), current_setting('search_path'), current_setting('application_name'),
        current_setting('transaction_isolation'), current_setting('transaction_read_only'),
        nullif(current_setting('app.x', true), ''), to_regclass('pg_temp.scratch') IS NULL,
        array(SELECT pg_listening_channels()),
        nullif(current_setting('session.x', true), ''), current_setting('xmloption'),
        (SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()),
        CASE WHEN now() = statement_timestamp() THEN current_setting('lock_timeout') END"""
    # A probe that read/write splitting sends to a reader.
    read = """SELECT current_user, session_user, '2020-01-02 03:04+00'::text::timestamptz::text, chr(233),
        current_setting('work_mem'), current_setting('search_path'), nullif(current_setting('app.x', true), ''),
        to_regclass('pg_temp.scratch') IS NULL"""
    statements = [
        "{BEGIN|BEGIN|START TRANSACTION ISOLATION LEVEL REPEATABLE READ|BEGIN READ ONLY}",
        "{COMMIT|END|COMMIT|COMMIT AND CHAIN}", "{ROLLBACK|ABORT|ROLLBACK|ROLLBACK AND CHAIN}", "{COMMIT|ROLLBACK}",
        "{SAVEPOINT|SAVEPOINT|ROLLBACK TO|RELEASE} s", "{SELECT 1/0|SELEKT|SELECT 1|}",
        "SET {|SESSION|LOCAL} work_mem {= '5MB'|TO 6000|TO DEFAULT|= 'wrong'|FROM CURRENT}",
        "SET {||LOCAL} {TIME ZONE|TimeZone =} {'UTC'|'Asia/Tokyo'|DEFAULT|-7}",
        "SET {||LOCAL} {search_path = a, \"B c\"|search_path = ''|SCHEMA 'public'}",
        "SET {||LOCAL} {app.x|App.X|\"App.x\"|session.x|application_name} = {'one'|'it''s'|E'a\\\\b'|2|DEFAULT}",
        "{SET lock_timeout = 8000|RESET lock_timeout|RESET session.x|SET XML OPTION DOCUMENT|RESET xmloption}",
        "SET DateStyle = {German|'SQL, DMY'|ISO|YMD}", "SET standard_conforming_strings = {on|off}",
        "SET SESSION CHARACTERISTICS AS TRANSACTION {READ ONLY|READ WRITE|ISOLATION LEVEL SERIALIZABLE}",
        "SET {||LOCAL} {ROLE app|ROLE NONE|SESSION AUTHORIZATION old|SESSION AUTHORIZATION DEFAULT}",
        "RESET {ALL|ALL|work_mem|TIME ZONE|app.x|ROLE|SESSION AUTHORIZATION|application_name|DateStyle}",
        "SELECT set_config('{app.x|work_mem|application_name}', '{7MB|8MB}', {true|false})",
        "DO $$BEGIN {SET app.x = 'block'|SET work_mem = '9MB'|RESET ALL|SET ROLE app|LISTEN c}; END$$",
        "DISCARD {ALL|ALL|TEMP|PLANS}", "{LISTEN c|UNLISTEN c|UNLISTEN *}",
        "{CREATE TEMP TABLE scratch ()|CREATE TEMP TABLE scratch () ON COMMIT DROP|DROP TABLE scratch}",
        "{DECLARE k CURSOR WITH HOLD FOR VALUES (1), (2)|FETCH k|CLOSE k|CLOSE ALL}",
        "SELECT {pg_advisory_lock_shared(5)|pg_advisory_unlock_shared(5)|\"pg_advisory_lock_shared\"(5)}",
        "{SELECT 1 INTO TEMP scratch|CREATE TABLE pg_temp.scratch ()|CREATE TEMP VIEW scratch AS SELECT 1}",
        "{SET NAMES 'LATIN1'|SET client_encoding = 'UTF8'|SET app.x = 'é'|SET app.x = 'a\\b'|SET NAMES DEFAULT}",
        "{SET transaction_read_only = on|SET TRANSACTION ISOLATION LEVEL SERIALIZABLE|SET seed = 0.5}",
        "{SET log_min_messages = error|INSERT INTO scratch SELECT}",
        "{UPDATE pg_settings SET setting = '1000' WHERE name = 'work_mem'|/* a; /* b */ */ SET app.x = $$;$$}",
        "PREPARE p AS SELECT {1|2|missing}", "{EXECUTE p|EXECUTE p|DEALLOCATE p|DEALLOCATE ALL}",
        "{EXPLAIN|EXPLAIN (COSTS OFF) CREATE TEMP TABLE scratch AS|CREATE TEMP TABLE scratch AS} EXECUTE p",
    ]
    setup = []
    reported = ["TimeZone", "DateStyle", "application_name", "session_authorization", "is_superuser", "client_encoding",
                "standard_conforming_strings", "default_transaction_read_only"]

    def __init__(self, cluster, port, client):
        self.connection = cluster.connect(port=port, user="postgres", password="pw",
                                          options="-c lock_timeout=7s" if client == 0 else "")
        self.names = set()

    def run(self, way, statements):
        libpq, texts = self.connection.pgconn, [statement.encode() for statement in statements]
        if way == "pipeline":
            results = self.pipeline(texts)
        elif way == "unnamed":
            results = [libpq.exec_params(texts[0], [])]
        elif way == "named":
            # The proxy parses a statement again under new settings, and the server does not.
            name = b"s%x" % hash((texts[0], *self.parameters()))
            results = [libpq.prepare(name, texts[0])] if name not in self.names else []
            self.names.add(name)
            results.append(libpq.exec_prepared(name, []))
        else:
            libpq.send_query(b"; ".join(texts))
            results = list(iter(libpq.get_result, None))
        return [self.outcome(result) for result in results], libpq.transaction_status, self.parameters()

    def parameters(self):
        return [self.connection.pgconn.parameter_status(name.encode()) for name in self.reported]

    def pipeline(self, texts):
        libpq = self.connection.pgconn
        libpq.enter_pipeline_mode()
        for text in texts:
            libpq.send_query_params(text, [])
        libpq.pipeline_sync()
        results = [result for _ in texts for result in iter(libpq.get_result, None)] + [libpq.get_result()]
        libpq.exit_pipeline_mode()
        return results

    @staticmethod
    def outcome(result):
        values = [result.get_value(row, column) for row in range(result.ntuples) for column in range(result.nfields)]
        return result.error_field(psycopg.pq.DiagnosticField.SQLSTATE) or (result.command_status, values)


class Maria:
    ways = ["simple"] * 8 + ["batch", "binary"] * 3 + ["ping", "reset"]
    probe = f"""SELECT @@autocommit, /*M! @@in_transaction, */ @@sql_mode, @@time_zone, @@{ISOLATION}, @@{READ_ONLY},
        @@character_set_client, @@character_set_results, @@collation_connection, @@max_join_size, @@sql_big_selects,
        @@foreign_key_checks, @@{DURATION}, @@lc_messages, DATABASE(), @a, @b, @c"""
    read = "SELECT DATABASE(), @a, @b, @c, FROM_UNIXTIME(9), '1' || '0', COLLATION('a'), _latin1 x'e9'"
    statements = [
        "{BEGIN|START TRANSACTION READ ONLY}", "{COMMIT|ROLLBACK}", "{COMMIT|ROLLBACK|COMMIT AND CHAIN}",
        "{SELEKT|SELECT * FROM missing|SELECT 1/0}", "SET {||@@}autocommit = {0|1|ON|DEFAULT}",
        "SET {|@@}{foreign_key_checks = 0|%s = 7.5|%s = 'SERIALIZABLE'|lc_messages = de_DE}" % (DURATION, ISOLATION),
        "SET {|SESSION |@@|@@session.}time_zone = {'+01:00'|'-02:00'|DEFAULT|'wrong'}{||, @a = 5}",
        "SET {|@@}sql_mode = {''|'ANSI'|'NO_BACKSLASH_ESCAPES'|DEFAULT|CONCAT(@@sql_mode, ',NO_ZERO_DATE')}",
        "SET {NAMES latin1|NAMES utf8mb4|NAMES utf8mb4 COLLATE utf8mb4_bin|CHARACTER SET latin1|NAMES DEFAULT}",
        "SET {|@@}{character_set_results = NULL|character_set_connection = ascii|collation_connection = latin1_bin}",
        "SET {max_join_size = 100000|max_join_size = DEFAULT|sql_big_selects = 1}",
        "SET SESSION TRANSACTION {READ ONLY|READ WRITE|ISOLATION LEVEL READ COMMITTED}",
        "SET @{a|b|A} {=|:=} {1|-2.50|1e3|'it''s'|'a\\\\b'|NULL|@a + 1|CONCAT('x', @b)|x'41'}",
        "{SELECT @a := 7|SELECT 8 INTO @b|DO @b := 'done'|BEGIN NOT ATOMIC SET @a = 9; END}",
        "SET STATEMENT {time_zone = '+03:00'|max_statement_time = 9, sql_mode = ''} FOR "
        "{SELECT @@time_zone|DO 1|SELECT * FROM missing|LOCK TABLES app.shared READ|CALL app.effects(1, @b)}",
        "USE {app|other|missing}",
        "{CREATE TEMPORARY TABLE app.scratch (n INT)|DROP TEMPORARY TABLE app.scratch|SELECT * FROM app.scratch}",
        "{PREPARE p FROM|PREPARE p FROM|EXECUTE IMMEDIATE} '{SELECT 1|SET @c = 3|SET autocommit = 0|SELEKT}'",
        "{EXECUTE p|EXECUTE p|DEALLOCATE PREPARE p}",
        "SET {sql_select_limit = 0|sql_select_limit = DEFAULT|completion_type = CHAIN|@a = 'é'|@b = ''|@b = 0x41}",
        "{SET timestamp = 1000|SET @@timestamp = 2000.5|SET timestamp = DEFAULT|SELECT UNIX_TIMESTAMP() < 3000}",
        "{SELECT LAST_INSERT_ID(4)|SELECT LAST_INSERT_ID()|SET last_insert_id = 6|SELECT @@identity}",
        "/*!40014 SET {@a = @@foreign_key_checks, foreign_key_checks = 0|foreign_key_checks = @a <=> 1} */",
        "{SAVEPOINT s|ROLLBACK TO s|SET TRANSACTION READ ONLY|LOCK TABLES app.shared READ|UNLOCK TABLES}",
        "SELECT * FROM {app.|}shared",
        "CALL app.effects({1|2|3|4|5|6|7}, @b)",
        "{RENAME TABLE app.scratch TO app.other|ALTER TABLE app.scratch RENAME app.other}",
        "{DROP TABLE IF EXISTS app.scratch|SELECT * FROM app.other}",
    ]
    setup = ["CREATE TABLE shared (n INT)", """CREATE PROCEDURE effects(n INT, OUT result INT)
        CASE n WHEN 1 THEN SET result = 1;
        WHEN 2 THEN SET @a = 'called'; SELECT 2;
        WHEN 3 THEN SET time_zone = '+04:00';
        WHEN 4 THEN SET foreign_key_checks = 1; SIGNAL SQLSTATE '45000';
        WHEN 5 THEN SET time_zone = '+06:00', @a = 6; SELECT * FROM missing;
        WHEN 6 THEN SET autocommit = 0;
        ELSE CREATE TEMPORARY TABLE scratch (n INT); END CASE"""]
    # SERVER_STATUS_IN_TRANS, _AUTOCOMMIT and _NO_BACKSLASH_ESCAPES
    reported = 0x1 | 0x2 | 0x200
    reset_connection = 0x1f

    def __init__(self, cluster, port, client):
        self.connection = cluster.connect(port=port, client_flag=CLIENT.MULTI_STATEMENTS,
                                          charset="latin1" if client == 0 else "utf8mb4", use_unicode=False,
                                          conv=pymysql.converters.encoders, ssl_disabled=True)

    def run(self, way, statements):
        cursor, results = self.connection.cursor(), []
        try:
            if way in ("ping", "reset"):
                self.command(COMMAND.COM_PING if way == "ping" else self.reset_connection)
                if way == "reset" and IS_MYSQL:
                    # MySQL returns to its global character set; the proxy, like MariaDB, to that of the login.
                    cursor.execute(f"SET NAMES {self.connection.charset}")
            elif way == "binary" and "SELECT" not in statements[0] and not statements[0].startswith(("CALL", "EXEC")):
                self.execute_prepared(statements[0])
            else:
                cursor.execute("; ".join(statements))
                results.append(cursor.fetchall())
                while cursor.nextset():
                    results.append(cursor.fetchall())
        except pymysql.MySQLError as error:
            results.append(error.args[0])
        return results, self.connection.server_status & self.reported

    def command(self, code, payload=b""):
        self.connection._execute_command(code, payload)
        self.connection._read_ok_packet()

    def execute_prepared(self, statement):
        """PyMySQL lacks the binary protocol. This is enough of it for statements without parameters or rows."""
        self.connection._execute_command(COMMAND.COM_STMT_PREPARE, statement)
        number = self.connection._read_packet().get_bytes(1, 4)
        self.command(COMMAND.COM_STMT_EXECUTE, number + bytes([0, 1, 0, 0, 0]))


def script(kind, seed):
    """Steps of (client, way, statements). Each script uses only some statements, so that they meet more often."""
    dice = random.Random(seed)
    chosen = dice.sample(kind.statements, dice.choice([3, 5, 8, 16]))

    def statement():
        return re.sub(r"\{(.*?)\}", lambda choices: dice.choice(choices[1].split("|")), dice.choice(chosen))

    for _ in range(STEPS):
        way = dice.choice(kind.ways)
        count = dice.randint(2, 3) if way in ("batch", "pipeline") else 1
        texts = [statement() for _ in range(count)]
        excluded = {"named": "PREPARE|EXECUTE|DEALLOCATE", "pipeline": "PREPARE|DEALLOCATE"}.get(way)
        if excluded and re.search(excluded, "".join(texts)):
            way = "batch"
        yield dice.randrange(CLIENTS), way, texts
        if dice.random() < 0.5:
            yield dice.randrange(CLIENTS), "simple", [dice.choice([kind.probe, kind.read])]


def clean(kind, cluster):
    """Makes the proxy reset every backend, so that a script does not depend on earlier ones."""
    sessions = [kind(cluster, cluster.port, client) for client in range(BACKENDS)]
    for session in sessions:
        session.run("simple", ["CREATE TEMPORARY TABLE pin (n INT)"])
    for session in sessions:
        session.connection.close()


def difference(kind, cluster, steps):
    """The first step's number at which twins differ, and both outcomes. None if there is no such step."""
    clean(kind, cluster)
    ports = cluster.split_port if len(cluster.servers) > 1 else cluster.port, cluster.primary.port
    twins = [[kind(cluster, port, client) for port in ports] for client in range(CLIENTS)]
    try:
        for number, (client, way, statements) in enumerate(steps):
            proxied, direct = (session.run(way, statements) for session in twins[client])
            if proxied != direct:
                return number, proxied, direct
    finally:
        for session in sum(twins, []):
            session.connection.close()


def report(kind, cluster, steps, found):
    """Describes a difference, without the steps that it does not depend on."""
    steps = steps[:found[0] + 1]
    for size in 16, 4, 1, 1:
        for start in reversed(range(0, len(steps) - size, size)):
            shorter = steps[:start] + steps[start + size:]
            if still := difference(kind, cluster, shorter):
                steps, found = shorter[:still[0] + 1], still
    lines = [f"{client} {way}: {'; '.join(texts).replace(kind.probe, '(probe)')}" for client, way, texts in steps]
    return "\n".join(lines + [f"proxied: {found[1]}", f"direct:  {found[2]}"])


@pytest.mark.long("postgres", "mariadb")
@pytest.mark.parametrize(
    "kind, fixture", [(Postgres, "cluster"), (Maria, "maria"), (Postgres, "pair"), (Maria, "maria_readers")],
    ids=["postgres", "mariadb", "postgres-split", "mariadb-split"])
def test_a_proxied_session_behaves_like_a_direct_one(kind, fixture, request):
    cluster = request.getfixturevalue(fixture)
    with cluster.connect() as connection:
        for statement in kind.setup:
            connection.cursor().execute(statement)
    for seed in range(SEEDS):
        steps = list(script(kind, seed))
        if found := difference(kind, cluster, steps):
            pytest.fail(f"seed {seed}\n{report(kind, cluster, steps, found)}", pytrace=False)
