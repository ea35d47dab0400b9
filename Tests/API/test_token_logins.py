# SPDX-License-Identifier: Apache-2.0
"""Database users who log in at their engine with IAM tokens, as `generate_db_auth_token` makes them."""

import contextlib
import json
import subprocess

import psycopg
import pymysql
import pytest
from botocore.exceptions import ClientError

from conftest import ONCE, PASSWORD
from harness.region import kill, until
from test_control_down import down
from test_endpoints import wait_endpoint
from test_policies import statement


@contextlib.contextmanager
def enabled(api, cluster):
    """The cluster with IAM database authentication."""
    for flag in (True, False):
        api.rds.modify_db_cluster(
            DBClusterIdentifier=cluster, EnableIAMDatabaseAuthentication=flag, ApplyImmediately=True)
        api.wait("db_cluster_available", DBClusterIdentifier=cluster)
        assert api.cluster(cluster)["IAMDatabaseAuthenticationEnabled"] is flag
        assert api.instance(f"{cluster}-1")["IAMDatabaseAuthenticationEnabled"] is flag
        if flag:
            yield


def token(client, host, user="jane", port=5432):
    return client.generate_db_auth_token(DBHostname=host, Port=port, DBUsername=user)


def postgres_refusal(host, user, password, **more):
    """The server's error for a refused login, or None if the login succeeds."""
    try:
        with psycopg.connect(host=host, port=5432, user=user, password=password, dbname="postgres",
                             connect_timeout=20, **{"sslmode": "require", **more}) as connection:
            assert connection.execute("SELECT current_user").fetchone()[0] == user
    except psycopg.OperationalError as error:
        return str(error)


@contextlib.contextmanager
def signer(api, tmp_path, cluster):
    """A client for another access key, and a function that sets which users its tokens can log in as."""
    name, resource = api.name("signer"), api.cluster(cluster)["DbClusterResourceId"]

    def policy(user):
        file = tmp_path / "policy.json"
        file.write_text(json.dumps({"Statement": {
            "Effect": "Allow", "Action": "rds-db:connect", "Resource": f"arn:aws:rds-db:*:*:dbuser:{resource}/{user}"}}))
        return file
    key = json.loads(api.region.command("access-key", "create", name, "--policy", policy("nobody"), "--json").stdout)
    client = api.client("rds", aws_access_key_id=key["accessKeyId"], aws_secret_access_key=key["secretAccessKey"])
    yield client, lambda user: api.region.command("access-key", "policy", name, "--set", policy(user))
    api.region.command("access-key", "delete", key["accessKeyId"])
    api.region.command("access-key", "policy", name, "--remove")


def session(api, answer):
    """A client with the temporary key that STS has given."""
    keys = answer["Credentials"]
    return api.client(
        "rds", ONCE, aws_access_key_id=keys["AccessKeyId"], aws_secret_access_key=keys["SecretAccessKey"],
        aws_session_token=keys["SessionToken"])


@contextlib.contextmanager
def role(api, *statements):
    """Provides a way to assume a role with a policy. The role is deleted afterwards."""
    iam, name = api.client("iam"), api.name("role")
    trust = {"Statement": {"Effect": "Allow", "Principal": {"AWS": "123456789012"}, "Action": "sts:AssumeRole"}}
    arn = iam.create_role(RoleName=name, AssumeRolePolicyDocument=json.dumps(trust))["Role"]["Arn"]
    iam.put_role_policy(RoleName=name, PolicyName="own", PolicyDocument=json.dumps({"Statement": statements}))
    yield lambda **more: session(api, api.client("sts").assume_role(RoleArn=arn, RoleSessionName="job", **more))
    iam.delete_role_policy(RoleName=name, PolicyName="own")
    iam.delete_role(RoleName=name)


def may_connect(user):
    return statement("Allow", "rds-db:connect", f"arn:aws:rds-db:*:*:dbuser:*/{user}")


def test_sessions_older_than_a_given_time_can_be_revoked(api):
    for moment, is_revoked in (("2001-01-01T00:00:00Z", False), ("2999-01-01T00:00:00Z", True)):
        revocation = statement("Deny", "*", condition={"DateLessThan": {"aws:TokenIssueTime": moment}})
        with role(api, statement("Allow", "rds:*"), revocation) as assume:
            with pytest.raises(ClientError, match="explicit deny") if is_revoked else contextlib.nullcontext():
                assume().describe_db_clusters()


def test_sessions_count_as_having_no_mfa(api):
    denial = statement("Deny", "*", condition={"Bool": {"aws:MultiFactorAuthPresent": "false"}})
    with role(api, statement("Allow", "rds:*"), denial) as assume:
        with pytest.raises(ClientError, match="explicit deny"):
            assume().describe_db_clusters()


def test_users_of_postgresql(api, postgres, tmp_path):
    rds, cluster = api.rds, api.cluster(postgres)
    writer, instance = cluster["Endpoint"], api.instance(f"{postgres}-1")["Endpoint"]["Address"]

    def run(*statements):
        with psycopg.connect(host=writer, user="app", password=PASSWORD, dbname="postgres", autocommit=True) as c:
            for text in statements:
                c.execute(text)
    run("CREATE ROLE jane LOGIN PASSWORD 'jane-1'", "CREATE ROLE carl LOGIN PASSWORD 'carl-1'", "GRANT rds_iam TO jane")
    endpoint = api.name("ep")
    with enabled(api, postgres):
        until("a token is accepted", lambda: not postgres_refusal(writer, "jane", token(rds, writer)), 30)
        rds.create_db_cluster_endpoint(
            DBClusterIdentifier=postgres, DBClusterEndpointIdentifier=endpoint, EndpointType="ANY")
        custom = wait_endpoint(api, endpoint)["Endpoint"]
        for host in (cluster["ReaderEndpoint"], instance, custom):
            until(f"a token works at {host}", lambda h=host: not postgres_refusal(h, "jane", token(rds, h)), 30)

        def is_logged(reason):
            return any(reason in log.read_text() for log in api.region.directory.glob("logs/storage*.log"))

        run("ALTER ROLE jane REPLICATION")
        assert "authentication failed" in postgres_refusal(writer, "jane", "jane-1", replication="true")
        good = token(rds, writer)
        assert "no encryption" in postgres_refusal(writer, "jane", good, sslmode="disable")
        for user, password in [
                ("jane", "jane-1"), ("jane", token(rds, "db.example.com")), ("jane", token(rds, writer, "carl")), ("carl", good),
                ("carl", token(rds, writer, "carl")), ("jane", good[:-1] + ("0" if good[-1] != "0" else "1"))]:
            said = postgres_refusal(writer, user, password)
            assert said and "token" not in said, said
        assert is_logged("the token was signed with a different key")
        # Users without the role log in by password. So does the master user, regardless of roles.
        run("GRANT rds_iam TO app")
        assert not postgres_refusal(writer, "carl", "carl-1") and not postgres_refusal(writer, "app", PASSWORD)
        assert not postgres_refusal(writer, "app", token(rds, writer, "app"))

        with signer(api, tmp_path, postgres) as (client, allow):
            other = token(client, writer)

            def is_refused_by_policy():
                """The instance also refuses the token while it does not know the key yet."""
                assert postgres_refusal(writer, "jane", other)
                return is_logged("no policy allows its key")
            until("the policy refuses the login", is_refused_by_policy, 30)
            allow("j*")
            until("the policy allows the login", lambda: not postgres_refusal(writer, "jane", other), 30)
        until("the removed key's token is rejected", lambda: postgres_refusal(writer, "jane", other), 30)

        assert not postgres_refusal(writer, "jane", token(session(api, api.client("sts").get_session_token()), writer))
        with role(api, may_connect("jane")) as assume:
            other = token(assume(), writer)
            until("a role's token works", lambda: not postgres_refusal(writer, "jane", other), 30)
            assert postgres_refusal(writer, "app", token(assume(), writer, "app"))
            limited = assume(Policy=json.dumps({"Statement": statement("Allow", "rds:Describe*")}))
            assert postgres_refusal(writer, "jane", token(limited, writer))
        until("the deleted role's token is rejected", lambda: postgres_refusal(writer, "jane", other), 30)

        with down(api):
            assert not postgres_refusal(writer, "jane", good)
            status = next(c for c in api.region.status()["clusters"] if c["id"] == postgres)
            kill(status["writer"]["pid"])
            until("the new engine accepts the token", lambda: not postgres_refusal(writer, "jane", good), 60)
        api.wait_answers()
        rds.delete_db_cluster_endpoint(DBClusterEndpointIdentifier=endpoint)
    until("the password works again", lambda: not postgres_refusal(writer, "jane", "jane-1"), 30)
    run("DROP ROLE jane", "DROP ROLE carl", "REVOKE rds_iam FROM app")


def test_users_of_mariadb(api, maria):
    host = api.cluster(maria)["Endpoint"]

    def run(statement):
        with pymysql.connect(host=host, user="app", password=PASSWORD) as c, c.cursor() as cursor:
            cursor.execute(statement)

    def user(password, **more):
        """Returns the logged-in user, or the error."""
        try:
            with pymysql.connect(host=host, user="jane", password=password, connect_timeout=20, **more) as c:
                with c.cursor() as cursor:
                    cursor.execute("SELECT CURRENT_USER()")
                    return cursor.fetchone()[0]
        except pymysql.err.OperationalError as error:
            return error.args[0]
    secure = {"ssl": {"check_hostname": False, "verify_mode": "none"}}
    run("CREATE USER jane IDENTIFIED WITH AWSAuthenticationPlugin AS 'RDS'")
    good = token(api.rds, host, port=3306)
    assert user(good, **secure) == 1045
    with enabled(api, maria):
        until("the token is accepted", lambda: user(good, **secure) == "jane@%", 30)
        assert user(good, ssl_disabled=True) == 1045
        with role(api, may_connect("jane")) as assume:
            until("a role's token works", lambda: user(token(assume(), host, port=3306), **secure) == "jane@%", 30)
        for password in ("", "RDS", good + "0", token(api.rds, "db.example.com", port=3306)):
            assert user(password, **secure) == 1045, password
        said = subprocess.run(
            ["mariadb", "--no-defaults", "-h", host, "-u", "jane", f"-p{good}", "--ssl", "-N", "-e", "SELECT USER()"],
            capture_output=True, text=True)
        assert said.stdout.startswith("jane@"), said
    until("tokens are rejected", lambda: user(good, **secure) == 1045, 30)
    run("DROP USER jane")
