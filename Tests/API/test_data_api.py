# SPDX-License-Identifier: Apache-2.0
"""The Data API through boto3 and the AWS CLI, with both engines: value round trips, transactions and errors."""

import concurrent.futures
import json
import os
import pathlib
import subprocess
import sys
import uuid

import pytest
from botocore.exceptions import ClientError

from conftest import PASSWORD
from harness.region import until

MEMBERS = {bool: "booleanValue", int: "longValue", float: "doubleValue", bytes: "blobValue", str: "stringValue"}


def field(value):
    return {"isNull": True} if value is None else {MEMBERS[type(value)]: value}


def parameters(**values):
    """SqlParameters: a value, or one with its hint."""
    found = []
    for name, value in values.items():
        value, hint = value if isinstance(value, tuple) else (value, None)
        found.append({"name": name, "value": field(value), **({"typeHint": hint} if hint else {})})
    return found


class Database:
    """A cluster as seen by Data API clients."""

    def __init__(self, api, cluster, secret):
        self.client = api.client("rds-data")
        self.cluster = cluster
        self.names = {"resourceArn": api.cluster(cluster)["DBClusterArn"], "secretArn": secret}

    def run(self, sql, values=None, **more):
        if values:
            more["parameters"] = parameters(**values)
        return self.client.execute_statement(**{**self.names, "sql": sql, **more})

    def rows(self, sql, values=None, **more):
        return [[next(iter(field.values())) for field in record] for record in self.run(sql, values, **more)["records"]]

    def refused(self, code, sql="SELECT 1", values=None, **more):
        return refused(code, self.run, sql, values, **more)


def refused(code, call, *arguments, **more):
    """Returns the error that the client receives."""
    with pytest.raises(ClientError) as error:
        call(*arguments, **more)
    said = error.value.response["Error"]
    assert said["Code"] == code and said["Message"], said
    return said["Message"]


@pytest.fixture(scope="module")
def secret(api):
    secrets, name = api.client("secretsmanager"), api.name("data")
    yield secrets.create_secret(Name=name, SecretString=json.dumps({"username": "app", "password": PASSWORD}))["ARN"]
    secrets.delete_secret(SecretId=name, ForceDeleteWithoutRecovery=True)


def reached(api, cluster, secret):
    database = Database(api, cluster, secret)
    api.rds.enable_http_endpoint(ResourceArn=database.names["resourceArn"])
    yield database
    api.rds.disable_http_endpoint(ResourceArn=database.names["resourceArn"])


@pytest.fixture(scope="module")
def postgres_data(api, postgres, secret):
    yield from reached(api, postgres, secret)


@pytest.fixture(scope="module")
def maria_data(api, maria, secret):
    yield from reached(api, maria, secret)


@pytest.fixture(params=["postgres_data", "maria_data"])
def data(request):
    return request.getfixturevalue(request.param)


@pytest.fixture
def table(data):
    name = f"t_{uuid.uuid4().hex[:8]}"
    data.run(f"CREATE TABLE {name} (id INT PRIMARY KEY, note VARCHAR(100) NOT NULL)")
    yield name
    data.run(f"DROP TABLE {name}")


# Column, type, and value, with its hint if it has one.
BOTH = [
    ("i2", "smallint", -7), ("i8", "bigint", 9007199254740993), ("f8", "double precision", -2.5),
    ("t", "text", "ümlaut 'n\" \\ \n€"), ("v", "varchar(10)", ""), ("nothing", "text", None),
    ("n", "decimal(12,4)", ("123.4500", "DECIMAL")), ("d", "date", ("2026-12-20", "DATE"))]
POSTGRES = BOTH + [
    ("b", "boolean", False), ("f4", "real", 1.1), ("raw", "bytea", b"\x00\xff\\"), ("ti", "time", ("01:02:03", "TIME")),
    ("ts", "timestamp", ("2026-12-20 01:02:03.123456", "TIMESTAMP")), ("j", "jsonb", ('{"a": [1]}', "JSON")),
    ("u", "uuid", ("11111111-2222-3333-4444-555555555555", "UUID"))]
MARIA = BOTH + [
    ("b", "boolean", True), ("bits", "bit(1)", True), ("f4", "float", 1.1), ("raw", "blob", b"\x00\xff\\"),
    ("u8", "bigint unsigned", 5), ("y", "year", 2026), ("ti", "time", ("-01:02:03", "TIME")),
    ("ts", "datetime(6)", ("2026-12-20 01:02:03.123456", "TIMESTAMP")), ("j", "json", ('{"a": [1]}', "JSON"))]


@pytest.mark.parametrize("data, columns", [("postgres_data", POSTGRES), ("maria_data", MARIA)], indirect=["data"])
def test_values_round_trip(data, columns):
    names = [name for name, _, _ in columns]
    data.run("CREATE TABLE everything (" + ", ".join(f"{name} {kind}" for name, kind, _ in columns) + ")")
    made = data.run(
        f"INSERT INTO everything VALUES ({', '.join(f':{name}' for name in names)})",
        {name: value for name, _, value in columns})
    assert made["numberOfRecordsUpdated"] == 1 and made["generatedFields"] == [] and "records" not in made
    found = data.run("SELECT * FROM everything", includeResultMetadata=True)
    assert found["records"] == [[field(value[0] if isinstance(value, tuple) else value) for _, _, value in columns]]
    assert found["numberOfRecordsUpdated"] == 0
    described = {column["label"]: column for column in found["columnMetadata"]}
    assert list(described) == names and {column["tableName"] for column in described.values()} == {"everything"}
    assert (described["n"]["precision"], described["n"]["scale"], described["i8"]["isSigned"]) == (12, 4, True)
    data.run("DROP TABLE everything")


def test_values_that_only_postgres_has(postgres_data):
    run = postgres_data.run
    assert run("SELECT '2026-12-20 01:02:03.5+05:30'::timestamptz, ARRAY[1, 2], ARRAY['a', 'b,c'], '{}'::bool[]")["records"] == [[
        {"stringValue": "2026-12-19 19:32:03.5"}, {"arrayValue": {"longValues": [1, 2]}},
        {"arrayValue": {"stringValues": ["a", "b,c"]}}, {"arrayValue": {"booleanValues": []}}]]
    told = run("CREATE TABLE numbered (id serial, note text)")
    assert told["numberOfRecordsUpdated"] == 0
    made = run("INSERT INTO numbered (note) VALUES ('a'), ('b') RETURNING id", includeResultMetadata=True)
    assert (made["numberOfRecordsUpdated"], made["records"]) == (2, [[{"longValue": 1}], [{"longValue": 2}]])
    [column] = made["columnMetadata"]
    assert (column["typeName"], column["type"], column["isAutoIncrement"], column["nullable"]) == ("serial", 4, True, 0)
    run("DROP TABLE numbered")
    scales = run("SELECT 1::numeric(5, -2), 1::numeric(5, 2)", includeResultMetadata=True)["columnMetadata"]
    assert [column["scale"] for column in scales] == [-2, 2]
    for value, what in [
            ("'1 day'::interval", "the unsupported data type INTERVAL"), ("ARRAY[[1], [2]]", "a multidimensional array")]:
        assert what in postgres_data.refused("UnsupportedResultException", f"SELECT {value}")


def test_maria_generated_ids(maria_data):
    maria_data.run("CREATE TABLE numbered (id INT AUTO_INCREMENT PRIMARY KEY, note TEXT)")
    made = maria_data.run("INSERT INTO numbered (note) VALUES (:note)", {"note": "a"})
    assert made["generatedFields"] == [{"longValue": 1}]
    # As on AWS, matched rows are counted whether or not they change.
    assert maria_data.run("UPDATE numbered SET note = 'a'")["numberOfRecordsUpdated"] == 1
    maria_data.run("DROP TABLE numbered")


def test_maria_bits_in_expressions(maria_data):
    maria_data.run("CREATE TABLE flags (off BIT(1), up BIT(1))")
    maria_data.run("INSERT INTO flags VALUES (0, 1)")
    assert maria_data.rows("SELECT MAX(off), MAX(up), (SELECT off FROM flags) FROM flags") == [[False, True, False]]


def test_statements_that_mysql_answers_differently_when_prepared(maria_data):
    maria_data.run("CREATE PROCEDURE twice(INOUT n INT) SET n = 2 * n")
    inside = {"transactionId": maria_data.client.begin_transaction(**maria_data.names)["transactionId"]}
    maria_data.run("SAVEPOINT s", **inside)
    assert maria_data.rows("CALL twice(:n)", {"n": 4}, **inside) == [[8]]
    maria_data.run("ROLLBACK TO s", **inside)
    assert maria_data.rows("CHECK TABLE mysql.db", **inside)[0][:2] == ["mysql.db", "check"]
    maria_data.client.rollback_transaction(**maria_data.names, **inside)


def test_nulls_count_toward_the_size_of_a_maria_result(maria_data):
    maria_data.refused("UnsupportedResultException", f"SELECT {', '.join(['NULL'] * 1000)} FROM mysql.seq_1_to_1000")


def test_repeated_maria_placeholders_are_limited(maria_data):
    sql = f"SELECT 1 IN ({', '.join([':a'] * 2000)})"
    assert maria_data.rows(sql, {"a": 1}) == [[1]]
    maria_data.refused("ValidationException", sql, {"a": "x" * 10_000})
    batch = maria_data.client.batch_execute_statement
    refused("ValidationException", batch, **maria_data.names, sql=sql, parameterSets=[parameters(a=1)] * 501)


def test_result_formats(data):
    sql = "SELECT 1 AS one, 1.50 AS price, NULL AS nothing"
    formatted = data.run(sql, formatRecordsAs="JSON", includeResultMetadata=True)
    assert formatted["formattedRecords"] == '[{"one":1,"price":"1.50","nothing":null}]'
    assert "records" not in formatted and "columnMetadata" not in formatted
    options = {"decimalReturnType": "DOUBLE_OR_LONG", "longReturnType": "STRING"}
    assert data.run(sql, resultSetOptions=options)["records"] == [[
        {"stringValue": "1"}, {"doubleValue": 1.5}, {"isNull": True}]]


def test_transactions(data, table):
    client, insert = data.client, f"INSERT INTO {table} VALUES (:id, 'x')"

    def begin():
        return client.begin_transaction(**data.names)["transactionId"]

    def ids(**more):
        return [row[0] for row in data.rows(f"SELECT id FROM {table} ORDER BY id", **more)]

    one = begin()
    data.run(insert, {"id": 1}, transactionId=one)
    assert (ids(), ids(transactionId=one)) == ([], [1])
    assert client.commit_transaction(**data.names, transactionId=one)["transactionStatus"] == "Transaction Committed"
    two = begin()
    data.run(insert, {"id": 2}, transactionId=two)
    assert client.rollback_transaction(**data.names, transactionId=two)["transactionStatus"] == "Rollback Complete"
    assert ids() == [1]
    for call in (client.commit_transaction, client.rollback_transaction):
        refused("TransactionNotFoundException", call, **data.names, transactionId=two)
    data.refused("TransactionNotFoundException", insert, {"id": 3}, transactionId=one)

    # A transaction is tied to its secret and its database.
    three = begin()
    data.refused("ValidationException", database="another", transactionId=three)
    data.refused("DatabaseErrorException", insert, {"id": 1}, transactionId=three)
    assert client.rollback_transaction(**data.names, transactionId=three)["transactionStatus"] == "Rollback Complete"


def test_postgres_does_not_commit_a_failed_transaction(postgres_data):
    client, names = postgres_data.client, postgres_data.names
    transaction = client.begin_transaction(**names)["transactionId"]
    postgres_data.refused("DatabaseErrorException", "SELECT nonsense", transactionId=transaction)
    assert "25P02" in postgres_data.refused("DatabaseErrorException", transactionId=transaction)
    told = client.commit_transaction(**names, transactionId=transaction)
    assert told["transactionStatus"] == "Rollback Complete"


def test_describing_columns_runs_no_operator_of_another_user(postgres_data):
    data = postgres_data
    inside = {"transactionId": data.client.begin_transaction(**data.names)["transactionId"]}
    for sql in ["CREATE SCHEMA trap", "SET search_path = trap, pg_catalog",
                "CREATE FUNCTION spring(oid, oid) RETURNS bool LANGUAGE plpgsql AS $$ BEGIN RAISE 'sprung'; END $$",
                "CREATE OPERATOR = (LEFTARG = oid, RIGHTARG = oid, FUNCTION = spring)"]:
        data.run(sql, **inside)
    assert data.run("SELECT 1", includeResultMetadata=True, **inside)["columnMetadata"][0]["typeName"] == "int4"
    data.client.rollback_transaction(**data.names, **inside)


def test_the_client_does_not_repeat_a_write_whose_connection_was_lost(postgres_data):
    postgres_data.run("CREATE TABLE once (id INT)")
    said = postgres_data.refused(
        "DatabaseErrorException",
        "DO $$ BEGIN INSERT INTO once VALUES (1); COMMIT; PERFORM pg_terminate_backend(pg_backend_pid()); END $$")
    assert "may have taken effect" in said
    assert postgres_data.rows("SELECT count(*) FROM once") == [[1]]
    postgres_data.run("DROP TABLE once")


def test_a_timestamp_round_trips_whatever_the_time_zone(postgres_data):
    moment = "2026-01-01 12:00:00"
    postgres_data.run("ALTER ROLE CURRENT_USER SET timezone = 'Asia/Tokyo'")
    try:
        assert postgres_data.rows("SELECT CAST(:t AS timestamptz)", {"t": (moment, "TIMESTAMP")}) == [[moment]]
        assert postgres_data.rows("SELECT :t", {"t": (f"{moment}+00:00", "TIMESTAMP")}) == [[moment]]
        postgres_data.refused("ValidationException", "SELECT :t", {"t": (f"{moment}+02:00", "TIMESTAMP")})
    finally:
        postgres_data.run("ALTER ROLE CURRENT_USER RESET timezone")


def test_maria_does_not_commit_the_rest_of_a_deadlocked_transaction(maria_data):
    client, names = maria_data.client, maria_data.names
    maria_data.run("CREATE TABLE locked (id INT PRIMARY KEY, n INT)")
    maria_data.run("INSERT INTO locked VALUES (0, 0), (1, 0), (2, 0)")
    both = [client.begin_transaction(**names)["transactionId"] for _ in range(2)]

    def add(who, row):
        return maria_data.run("UPDATE locked SET n = n + 1 WHERE id = :1", {"1": row}, transactionId=both[who])

    for who in (0, 1):
        add(who, who)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        errors = [call.exception() for call in [pool.submit(add, who, 1 - who) for who in (0, 1)]]
    [victim] = [who for who in (0, 1) if "1213" in str(errors[who])]
    add(victim, 2)
    told = [client.commit_transaction(**names, transactionId=one)["transactionStatus"] for one in both]
    assert (told[victim], told[1 - victim]) == ("Rollback Complete", "Transaction Committed")
    assert maria_data.rows("SELECT n FROM locked ORDER BY id") == [[1], [1], [0]]


def test_maria_does_not_commit_the_rest_after_a_procedure_has_rolled_back(maria_data):
    data = maria_data
    data.run("CREATE TABLE ordered (id INT)")
    data.run("CREATE PROCEDURE gives_up() BEGIN ROLLBACK; SIGNAL SQLSTATE '45000'; END")
    inside = {"transactionId": data.client.begin_transaction(**data.names)["transactionId"]}
    data.run("INSERT INTO ordered VALUES (1)", **inside)
    data.refused("DatabaseErrorException", "CALL gives_up()", **inside)
    data.run("INSERT INTO ordered VALUES (2)", **inside)
    assert "has ended" in refused("DatabaseErrorException", data.client.commit_transaction, **data.names, **inside)
    assert data.rows("SELECT id FROM ordered") == []


def test_batches(data, table):
    def batch(*ids, **more):
        sets = [parameters(id=number, note=f"row {number}") for number in ids]
        return data.client.batch_execute_statement(
            **data.names, sql=f"INSERT INTO {table} VALUES (:id, :note)", parameterSets=sets, **more)

    def count():
        return data.rows(f"SELECT count(*) FROM {table}")[0][0]

    assert batch(1, 2, 3)["updateResults"] == [{"generatedFields": []}] * 3 and count() == 3
    refused("DatabaseErrorException", batch, 4, 5, 1)
    assert count() == 3
    transaction = data.client.begin_transaction(**data.names)["transactionId"]
    batch(4, 5, transactionId=transaction)
    assert count() == 3
    data.client.commit_transaction(**data.names, transactionId=transaction)
    assert count() == 5 and batch()["updateResults"] == []


def test_a_batch_goes_on_whatever_its_rows_contain(postgres_data):
    told = postgres_data.client.batch_execute_statement(
        **postgres_data.names, sql="SELECT :n * interval '1 s'", parameterSets=[parameters(n=1), parameters(n=2)])
    assert len(told["updateResults"]) == 2


def test_invalid_requests_are_refused(api, data, secret):
    secrets = api.client("secretsmanager")
    made = {
        text: secrets.create_secret(Name=api.name("data"), SecretString=text)["ARN"]
        for text in ["just a password", json.dumps({"username": "app", "password": "wrong"})]}
    (nobody, wrong) = made.values()
    data.refused("SecretsErrorException", secretArn="arn:aws:secretsmanager:us-east-1:123456789012:secret:none-AbCdEf")
    data.refused("InvalidSecretException", secretArn=nobody)
    data.refused("DatabaseErrorException", secretArn=wrong)
    data.refused("DatabaseErrorException", database="nowhere")
    assert "nonsense" in data.refused("DatabaseErrorException", "SELECT nonsense")
    data.refused("UnsupportedResultException", "SELECT repeat('x', 2000000)")
    data.refused("ValidationException", database="postgres\0user\0app")
    for text in "1,5", "12abc", "", ".", "1e":
        data.refused("ValidationException", "SELECT :n", {"n": (text, "DECIMAL")})
    for text in "-1", "+.5", "1.", "1.5E-1":
        assert float(data.rows("SELECT :n", {"n": (text, "DECIMAL")})[0][0]) == float(text)
    assert "note" in data.refused("ValidationException", "SELECT :id, :note", {"id": 1})
    for sql, more in {
            "SELECT 1; SELECT 2": {}, " ": {}, "SELECT 1": {"schema": "public"}, "SELECT 2": {"formatRecordsAs": "CSV"},
            "SELECT :a": {"parameters": [{"name": "a", "value": {"arrayValue": {"longValues": [1]}}}]},
            "SELECT 1 -- " + "x" * 65_536: {}}.items():
        data.refused("ValidationException", sql, **more)
    refused(
        "BadRequestException", data.client.execute_sql, dbClusterOrInstanceArn=data.names["resourceArn"],
        awsSecretStoreArn=secret, sqlStatements="SELECT 1")
    transaction = data.client.begin_transaction(**data.names)["transactionId"]
    secrets.put_secret_value(SecretId=wrong, SecretString=json.dumps({"username": "app", "password": PASSWORD}))
    data.refused("ForbiddenException", secretArn=wrong, transactionId=transaction)
    data.client.rollback_transaction(**data.names, transactionId=transaction)
    for arn in made.values():
        secrets.delete_secret(SecretId=arn, ForceDeleteWithoutRecovery=True)


def test_the_endpoint_is_off_until_it_is_enabled(api, secret):
    cluster = api.name()
    api.rds.create_db_cluster(
        DBClusterIdentifier=cluster, Engine="aurora-postgresql", MasterUsername="app", MasterUserPassword=PASSWORD,
        EnableHttpEndpoint=True)
    api.wait("db_cluster_available", DBClusterIdentifier=cluster)
    database = Database(api, cluster, secret)
    assert api.cluster(cluster)["HttpEndpointEnabled"]
    database.refused("DatabaseNotFoundException")
    api.rds.modify_db_cluster(DBClusterIdentifier=cluster, EnableHttpEndpoint=False)
    database.refused("HttpEndpointNotEnabledException")
    assert not api.cluster(cluster)["HttpEndpointEnabled"]
    api.delete(cluster)
    database.refused("HttpEndpointNotEnabledException")


@pytest.mark.long
def test_a_call_times_out_after_45_seconds(postgres_data, maria_data):
    """The calls wait concurrently. Cancelled statements leave nothing in the engine; those told to continue do so."""
    postgres_data.run("CREATE TABLE late (id int)")
    calls = [
        (postgres_data, "SELECT pg_sleep(600)", {}), (maria_data, "SELECT SLEEP(600)", {}),
        (postgres_data, "INSERT INTO late SELECT 1 FROM pg_sleep(50)", {"continueAfterTimeout": True})]
    with concurrent.futures.ThreadPoolExecutor(len(calls)) as pool:
        waiting = [
            pool.submit(database.refused, "StatementTimeoutException", sql, **more) for database, sql, more in calls]
        for call in waiting:
            call.result()
    activity = "SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND query LIKE 'SELECT pg_sleep%'"
    until("PostgreSQL has stopped", lambda: postgres_data.rows(activity) == [[0]], 30)
    threads = "SELECT count(*) FROM information_schema.processlist WHERE info LIKE 'SELECT SLEEP%'"
    until("MariaDB has stopped", lambda: maria_data.rows(threads) == [[0]], 30)
    until("the other statement finishes", lambda: postgres_data.rows("SELECT count(*) FROM late") == [[1]], 60)
    postgres_data.run("DROP TABLE late")


def test_the_audit_trail_has_the_calls_and_not_the_data(api, data):
    marks = [uuid.uuid4().hex for _ in range(3)]
    answer = data.run(f"SELECT '{marks[0]}', :a", {"a": marks[1]})
    assert marks[2] in data.refused("DatabaseErrorException", f"SELECT x{marks[2]}")
    # These are not management events. Once this call returns, earlier records are in the files.
    attributes = [{"AttributeKey": "EventName", "AttributeValue": "ExecuteStatement"}]
    assert api.client("cloudtrail").lookup_events(LookupAttributes=attributes)["Events"] == []
    lines = api.region.command("audit", "--resource", data.cluster, "--last", "2", "--json").stdout.splitlines()
    done, failed = map(json.loads, lines)
    assert done["requestID"] == answer["ResponseMetadata"]["RequestId"] and done["eventCategory"] == "Data"
    assert (done["eventName"], done["requestParameters"]["sql"]) == ("ExecuteStatement", "**********")
    assert failed["errorCode"] == "DatabaseErrorException"
    text = "".join(file.read_text() for file in (api.region.directory / "audit").iterdir())
    assert not any(mark in text for mark in marks)


def test_the_aws_cli(api, data):
    line = [
        str(pathlib.Path(sys.executable).parent / "aws"), "--endpoint-url", api.environment["AWS_ENDPOINT_URL"], "--output",
        "json", "rds-data", "execute-statement", "--resource-arn", data.names["resourceArn"], "--secret-arn",
        data.names["secretArn"], "--sql", "SELECT :n", "--parameters", json.dumps(parameters(n=1))]
    environment = {**os.environ, **api.environment, "AWS_PAGER": ""}
    result = subprocess.run(line, env=environment, capture_output=True, text=True, timeout=60)
    assert result.returncode == 0, result.stderr
    assert json.loads(result.stdout)["records"] == [[{"longValue": 1}]]


def test_maria_does_not_commit_the_rest_after_a_conflict(maria_data):
    data = maria_data
    data.run("CREATE TABLE raced (id INT PRIMARY KEY, n INT)")
    data.run("INSERT INTO raced VALUES (0, 0), (1, 0)")
    inside = {"transactionId": data.client.begin_transaction(**data.names)["transactionId"]}
    for sql in ["SET innodb_snapshot_isolation = ON", "SELECT * FROM raced", "UPDATE raced SET n = -5 WHERE id = 0"]:
        data.run(sql, **inside)
    data.run("UPDATE raced SET n = 1 WHERE id = 1")
    credit = "UPDATE raced SET n = n + 5 WHERE id = 1"
    assert "1020" in data.refused("DatabaseErrorException", credit, **inside)
    data.run(credit, **inside)
    assert data.client.commit_transaction(**data.names, **inside)["transactionStatus"] == "Rollback Complete"
    assert data.rows("SELECT n FROM raced ORDER BY id") == [[0], [1]]


@pytest.mark.parametrize("kind", ["TABLE", "VIEW"])
def test_a_refused_copy_does_not_shift_later_results(postgres_data, kind):
    """For a view, the server asks for data and fails before reading any."""
    client, names = postgres_data.client, postgres_data.names
    within = {"transactionId": client.begin_transaction(**names)["transactionId"]}
    postgres_data.run(f"CREATE TEMP {kind} copied AS SELECT 1 AS a", **within)
    postgres_data.run("SAVEPOINT s", **within)
    postgres_data.refused("DatabaseErrorException", "COPY copied FROM STDIN", **within)
    postgres_data.run("ROLLBACK TO s", **within)
    for number in 1, 2:
        assert postgres_data.rows(f"SELECT {number}", includeResultMetadata=True, **within) == [[number]]
    assert client.commit_transaction(**names, **within)["transactionStatus"] == "Transaction Committed"


def test_maria_commits_and_keeps_text_whatever_a_session_starts_with(api, maria_data):
    data, secrets, name = maria_data, api.client("secretsmanager"), api.name("clerk")
    # `init_connect` does not apply to the master user.
    clerk = secrets.create_secret(Name=name, SecretString=json.dumps({"username": "clerk", "password": "pw"}))["ARN"]
    data.run("CREATE TABLE noted (note VARCHAR(100))")
    data.run("CREATE USER clerk IDENTIFIED BY 'pw'")
    data.run("GRANT INSERT ON noted TO clerk")
    data.run("SET GLOBAL init_connect = 'SET NAMES latin1, autocommit = 0'")
    try:
        assert data.run("INSERT INTO noted VALUES (:a)", {"a": "café"}, secretArn=clerk)["numberOfRecordsUpdated"] == 1
    finally:
        data.run("SET GLOBAL init_connect = ''")
        data.run("DROP USER clerk")
        secrets.delete_secret(SecretId=name, ForceDeleteWithoutRecovery=True)
    assert data.rows("SELECT note FROM noted") == [["café"]]
