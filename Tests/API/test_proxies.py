# SPDX-License-Identifier: Apache-2.0
"""DB proxies through boto3: creation, target registration, use, modification, deletion and errors."""

import itertools
import json
import resource
import signal

import botocore.exceptions
import psycopg
import pymysql
import pytest

from conftest import PASSWORD, running
from harness.region import kill, until
from test_clusters import ask
from test_token_logins import may_connect, role

ROLE = "arn:aws:iam::123456789012:role/proxy"
SUBNETS = ["subnet-0a", "subnet-0b"]


def create(api, **more):
    name = api.name("p")
    wish = {"EngineFamily": "POSTGRESQL", "RoleArn": ROLE, "VpcSubnetIds": SUBNETS, **more}
    return api.rds.create_db_proxy(DBProxyName=name, **wish)["DBProxy"]


def described(api, name):
    return api.rds.describe_db_proxies(DBProxyName=name)["DBProxies"][0]


def available(api, name, seconds=60):
    until(f"{name} is available", lambda: described(api, name)["Status"] == "available", seconds)
    return described(api, name)


def states(targets):
    return [target["TargetHealth"]["State"] for target in targets if target["Type"] == "RDS_INSTANCE"]


def wait_registered(api, name):
    until("the target is available", lambda: states(
        api.rds.describe_db_proxy_targets(DBProxyName=name)["Targets"]) == ["AVAILABLE"], 30)


def refused(code, call, **parameters):
    with pytest.raises(botocore.exceptions.ClientError) as info:
        call(**parameters)
    assert info.value.response["Error"]["Code"] == code, info.value.response["Error"]
    return info.value.response["Error"]["Message"]


def connect(host, **more):
    return psycopg.connect(host=host, port=5432, user="app", password=PASSWORD, dbname="postgres", autocommit=True,
                           connect_timeout=10, **more)


def test_proxy_lifecycle(api):
    rds = api.rds
    cluster = api.create()
    made = create(api)
    name = made["DBProxyName"]
    assert made["Status"] == "creating" and made["EngineFamily"] == "POSTGRESQL" and made["IdleClientTimeout"] == 1800
    try:
        registered = rds.register_db_proxy_targets(DBProxyName=name, DBClusterIdentifiers=[cluster])["DBProxyTargets"]
        assert {t["Type"] for t in registered} == {"TRACKED_CLUSTER", "RDS_INSTANCE"}
        host = available(api, name)["Endpoint"]
        wait_registered(api, name)
        with connect(host) as c:
            assert c.execute("SELECT 1 + 1").fetchone()[0] == 2
            assert c.execute("SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()").fetchone()[0]
            # The proxy's own database responds, which proves that the connection goes through the proxy.
        with psycopg.connect(host=host, port=5432, user="app", password=PASSWORD, dbname="borealis", autocommit=True,
                             cursor_factory=psycopg.ClientCursor) as console:
            assert console.execute("SHOW TARGETS").fetchall()
        with connect(host, sslmode="require") as c:
            assert c.execute("SELECT 3").fetchone()[0] == 3
        # An impostor listening on an instance's port is not sent the master user's password.
        run = api.region.directory / "run"
        settings = json.loads((run / f"proxy-{made['DBProxyArn'].split(':')[-1]}.json").read_text())
        assert settings["groups"][0]["target_ca"].endswith("/tls/authority.pem")
        assert settings["groups"][0]["target_tls"] == "verify-full"
        stays = connect(host, sslmode="require")
        stays.execute("SET lock_timeout = '9s'")
        stays.execute("LISTEN news")
        pins = json.loads(api.region.command("proxy", "pins", "--json").stdout)
        assert [(p["proxy"], p["reason"]) for p in pins] == [(name, "listen")], pins
        stays.execute("UNLISTEN *")

        targets = rds.describe_db_proxy_targets(DBProxyName=name)["Targets"]
        instance = next(t for t in targets if t["Type"] == "RDS_INSTANCE")
        assert instance["RdsResourceId"] == f"{cluster}-1" and instance["Role"] == "READ_WRITE"
        assert instance["TargetHealth"]["State"] == "AVAILABLE" and instance["TrackedClusterId"] == cluster
        group = rds.modify_db_proxy_target_group(
            TargetGroupName="default", DBProxyName=name,
            ConnectionPoolConfig={"MaxConnectionsPercent": 40, "MaxIdleConnectionsPercent": 10,
                                  "ConnectionBorrowTimeout": 5, "InitQuery": "SET work_mem = '7MB'"})["DBProxyTargetGroup"]
        assert group["ConnectionPoolConfig"]["MaxConnectionsPercent"] == 40
        available(api, name)

        def initialised():
            with connect(host) as c:
                return c.execute("SHOW work_mem").fetchone()[0] == "7MB"
        until("the initialization query takes effect", lambda: answers(host) and initialised(), 30)
        # Clients stay connected through every change to the proxy's settings.
        assert stays.execute("SHOW lock_timeout").fetchone()[0] == "9s"

        endpoint = f"{name}-ro"
        rds.create_db_proxy_endpoint(
            DBProxyName=name, DBProxyEndpointName=endpoint, VpcSubnetIds=SUBNETS, TargetRole="READ_ONLY")
        until("the endpoint is available", lambda: endpoint_of(api, endpoint)["Status"] == "available", 30)
        with pytest.raises(psycopg.OperationalError, match="no reader among its targets"):
            until(
                "the endpoint is listening",
                lambda: connect(endpoint_of(api, endpoint)["Endpoint"]).execute("SELECT 1"), 20)
        listed = rds.describe_db_proxy_endpoints(DBProxyName=name)["DBProxyEndpoints"]
        assert [e["IsDefault"] for e in listed] == [True, False]

        rds.modify_db_proxy(DBProxyName=name, RequireTLS=True)
        available(api, name)
        until("plaintext is refused", lambda: not answers(host, sslmode="disable"), 30)
        assert answers(host, sslmode="require")
        assert stays.execute("SHOW lock_timeout").fetchone()[0] == "9s"
        rds.deregister_db_proxy_targets(DBProxyName=name, DBClusterIdentifiers=[cluster])
        until("the proxy has no target", lambda: not answers(host, sslmode="require"), 30)
    finally:
        rds.delete_db_proxy(DBProxyName=name)
    until("the proxy is gone", lambda: gone(api, name), 30)
    messages = [e["Message"] for e in rds.describe_events(SourceIdentifier=name, SourceType="db-proxy")["Events"]]
    assert messages[0] == "DB proxy created." and messages[-1] == "DB proxy deleted."
    api.delete(cluster)


@pytest.mark.long
def test_clients_stay_while_the_only_instance_is_silent():
    with running("--no-demo") as api:
        cluster, name = api.create(), create(api)["DBProxyName"]
        host = available(api, name)["Endpoint"]
        registered = api.rds.register_db_proxy_targets(DBProxyName=name, DBClusterIdentifiers=[cluster])
        assert states(registered["DBProxyTargets"]) == ["REGISTERING"]
        wait_registered(api, name)
        with connect(host) as idle:
            idle.execute("SET lock_timeout = '9s'")
            process = api.region.process("storage")
            kill(process, signal.SIGSTOP)
            try:
                until("the writer is silent", lambda: api.region.writer_pid() is None, 30)
                # Only a pass of the reconciler completes a modification.
                api.rds.modify_db_proxy(DBProxyName=name, IdleClientTimeout=900)
                available(api, name)
            finally:
                kill(process, signal.SIGCONT)
            assert idle.execute("SHOW lock_timeout").fetchone()[0] == "9s"


@pytest.mark.long
@pytest.mark.parametrize("family, target", [("POSTGRESQL", "postgres"), ("MYSQL", "maria")])
def test_debug_logging_follows_the_setting_for_a_connected_client(api, request, family, target):
    cluster = request.getfixturevalue(target)
    made = create(api, EngineFamily=family, DebugLogging=True)
    name = made["DBProxyName"]
    log = api.region.directory / "logs" / f"proxy-{made['DBProxyArn'].split(':')[-1]}.log"
    numbers = itertools.count()

    def is_logged():
        """A statement is written to the log before it is forwarded."""
        number = next(numbers)
        cursor.execute(f"SELECT\n{number}")
        return f'text="SELECT\\n{number}" user="app"' in log.read_text()
    try:
        api.rds.register_db_proxy_targets(DBProxyName=name, DBClusterIdentifiers=[cluster])
        wait_registered(api, name)
        host = available(api, name)["Endpoint"]
        assert made["DebugLogging"]
        client = connect(host) if target == "postgres" else pymysql.connect(host=host, user="app", password=PASSWORD)
        with client, client.cursor() as cursor:
            # Other processes suppress a message after ten repeats.
            assert all(is_logged() for _ in range(20))
            if target == "postgres":
                cursor.execute("SELECT %s::text", ("bound-value",))
                assert "SELECT $1::text" in log.read_text() and "bound-value" not in log.read_text()
            for wanted in (False, True):
                api.rds.modify_db_proxy(DBProxyName=name, DebugLogging=wanted)
                assert available(api, name)["DebugLogging"] == wanted
                until("the setting takes effect", lambda wanted=wanted: is_logged() == wanted, 30)
        assert PASSWORD not in log.read_text()
        assert log.parent.stat().st_mode & 0o077 == 0
    finally:
        api.rds.delete_db_proxy(DBProxyName=name)


def test_a_proxy_without_target_instances_can_be_modified(api):
    """Its target has no instance, so no process runs. An endpoint can be deleted before its creation completes."""
    rds = api.rds
    cluster, name = api.name(), create(api)["DBProxyName"]
    rds.create_db_cluster(DBClusterIdentifier=cluster, Engine="aurora-postgresql", MasterUsername="app",
                          MasterUserPassword=PASSWORD)
    try:
        rds.register_db_proxy_targets(DBProxyName=name, DBClusterIdentifiers=[cluster])
        available(api, name)
        rds.modify_db_proxy(DBProxyName=name, IdleClientTimeout=60)
        assert available(api, name)["IdleClientTimeout"] == 60
        rds.create_db_proxy_endpoint(DBProxyName=name, DBProxyEndpointName=f"{name}-e", VpcSubnetIds=SUBNETS)
        assert rds.delete_db_proxy_endpoint(DBProxyEndpointName=f"{name}-e")["DBProxyEndpoint"]["Status"] == "deleting"
        until("the endpoint is gone", lambda: len(
            rds.describe_db_proxy_endpoints(DBProxyName=name)["DBProxyEndpoints"]) == 1, 30)
    finally:
        rds.delete_db_proxy(DBProxyName=name)
    until("the proxy is gone", lambda: gone(api, name), 30)
    api.delete(cluster)


@pytest.mark.long
def test_clients_stay_while_the_only_instance_is_replaced(api):
    cluster, name = api.create(), create(api)["DBProxyName"]
    api.rds.register_db_proxy_targets(DBProxyName=name, DBClusterIdentifiers=[cluster])
    wait_registered(api, name)
    with connect(available(api, name)["Endpoint"]) as client:
        api.rds.create_db_instance(
            DBInstanceIdentifier=f"{cluster}-2", DBClusterIdentifier=cluster, Engine="aurora-postgresql",
            DBInstanceClass="db.r6g.large")
        api.rds.delete_db_instance(DBInstanceIdentifier=f"{cluster}-1")
        api.wait("db_instance_deleted", DBInstanceIdentifier=f"{cluster}-1")
        client.execute("CREATE TABLE written ()")
    api.rds.delete_db_proxy(DBProxyName=name)
    until("the proxy is gone", lambda: gone(api, name), 30)
    api.delete(cluster)


def answers(host, **more):
    try:
        with connect(host, **more) as c:
            return c.execute("SELECT 1").fetchone()[0] == 1
    except psycopg.OperationalError:
        return False


def endpoint_of(api, name):
    return api.rds.describe_db_proxy_endpoints(DBProxyEndpointName=name)["DBProxyEndpoints"][0]


def gone(api, name):
    try:
        described(api, name)
        return False
    except api.rds.exceptions.DBProxyNotFoundFault:
        return True


def test_invalid_requests_are_refused(api):
    rds = api.rds
    refused("DBProxyNotFoundFault", rds.describe_db_proxies, DBProxyName="none")
    refused("InvalidParameterValue", rds.create_db_proxy, DBProxyName="p", EngineFamily="SQLSERVER", RoleArn=ROLE,
            VpcSubnetIds=SUBNETS)
    message = refused(
        "InvalidParameterValue", rds.create_db_proxy, DBProxyName="p", EngineFamily="POSTGRESQL", RoleArn=ROLE,
        VpcSubnetIds=SUBNETS, Auth=[{"AuthScheme": "SECRETS", "SecretArn": "arn:aws:secretsmanager:us-east-1:1:secret:x"}])
    assert "There is no secret" in message
    refused("InvalidSubnet", rds.create_db_proxy, DBProxyName="p", EngineFamily="POSTGRESQL", RoleArn=ROLE,
            VpcSubnetIds=["subnet-0a"])
    name = create(api, EngineFamily="MYSQL")["DBProxyName"]
    try:
        refused("DBProxyAlreadyExistsFault", rds.create_db_proxy, DBProxyName=name, EngineFamily="MYSQL", RoleArn=ROLE,
                VpcSubnetIds=SUBNETS)
        refused("InvalidParameterCombination", rds.register_db_proxy_targets, DBProxyName=name,
                DBInstanceIdentifiers=["demo-1"])
        refused("DBProxyTargetGroupNotFoundFault", rds.describe_db_proxy_targets, DBProxyName=name, TargetGroupName="x")
        refused("DBProxyTargetNotFoundFault", rds.deregister_db_proxy_targets, DBProxyName=name,
                DBInstanceIdentifiers=["demo-1"])
        refused("DBProxyEndpointNotFoundFault", rds.delete_db_proxy_endpoint, DBProxyEndpointName="none")
    finally:
        rds.delete_db_proxy(DBProxyName=name)
    until("the proxy is gone", lambda: gone(api, name), 30)


def test_a_failover_keeps_idle_clients_and_runs_queued_requests(api):
    """Idle clients keep their connections and settings, requests wait for the new writer, and an open transaction
    fails."""
    rds = api.rds
    cluster = api.create()
    name = create(api)["DBProxyName"]
    try:
        rds.register_db_proxy_targets(DBProxyName=name, DBClusterIdentifiers=[cluster])
        rds.create_db_instance(DBInstanceIdentifier=f"{cluster}-2", DBClusterIdentifier=cluster,
                               Engine="aurora-postgresql", DBInstanceClass="db.r6g.large")
        api.wait("db_instance_available", DBInstanceIdentifier=f"{cluster}-2")
        host = available(api, name)["Endpoint"]
        until("the proxy answers", lambda: answers(host), 30)
        idle = [connect(host) for _ in range(5)]
        idle[0].execute("CREATE TABLE passed (x int)")
        for number, c in enumerate(idle):
            c.execute(f"SET work_mem = '{number + 5}MB'")
        busy = connect(host)
        busy.execute("BEGIN")
        busy.execute("INSERT INTO passed VALUES (100)")
        before = idle[0].execute("SELECT inet_server_addr()").fetchone()[0]
        rds.failover_db_cluster(DBClusterIdentifier=cluster)
        with pytest.raises(psycopg.OperationalError) as info:
            until("the old writer is gone", lambda: busy.execute("SELECT 1") and None, 60)
        assert info.value.sqlstate is None or info.value.sqlstate[:2] in ("57", "08", "25"), info.value.sqlstate

        def moved(c):
            """The old writer may still be closing sessions."""
            try:
                return c.execute("SELECT inet_server_addr()").fetchone()[0] != before
            except psycopg.errors.AdminShutdown:
                return False
        for number, c in enumerate(idle):
            until("the session moves to the new writer", lambda c=c: moved(c), 60)
            c.execute("INSERT INTO passed VALUES (%s)", (number,))
            assert c.execute("SHOW work_mem").fetchone()[0] == f"{number + 5}MB"
        assert idle[0].execute("SELECT inet_server_addr()").fetchone()[0] != before
        assert idle[0].execute("SELECT sum(x), count(*) FROM passed").fetchone() == (10, 5)

        def roles():
            targets = rds.describe_db_proxy_targets(DBProxyName=name)["Targets"]
            return {t["RdsResourceId"]: t["Role"] for t in targets if t["Type"] == "RDS_INSTANCE"}
        until("the targets have changed roles", lambda: roles()[f"{cluster}-2"] == "READ_WRITE", 30)
        # A target that is deleted leaves the group.
        api.delete(cluster)
        assert rds.describe_db_proxy_targets(DBProxyName=name)["Targets"] == []
        messages = api.messages(name, "db-proxy")
        for message in (
                f"Added the new DB instance {cluster}-2", f"Removed the deleted DB instance {cluster}-1",
                f"Removed the deleted DB cluster {cluster}"):
            assert f"{message} to the target group." in messages or f"{message} from the target group." in messages
    finally:
        rds.delete_db_proxy(DBProxyName=name)


def secret(api, user, password):
    made = api.client("secretsmanager").create_secret(
        Name=api.name("db/user"), SecretString=json.dumps({"username": user, "password": password}))
    return made["ARN"]


def test_no_password_invalidates_a_proxys_configuration(api, postgres):
    arn = secret(api, "odd", "\x00\x1b\x7f\x80\x85\u2028\ufeff\uffff\U0001f511\\/'\"")
    name = create(api, Auth=[{"AuthScheme": "SECRETS", "SecretArn": one} for one in (arn, secret(api, "app", PASSWORD))])["DBProxyName"]
    api.rds.register_db_proxy_targets(DBProxyName=name, DBClusterIdentifiers=[postgres])
    wait_registered(api, name)
    assert answers(available(api, name)["Endpoint"])
    api.rds.delete_db_proxy(DBProxyName=name)


def test_a_proxy_accepts_a_secret_that_has_no_value_yet(api):
    secrets = api.client("secretsmanager")
    arn = secrets.create_secret(Name=api.name("db/user"))["ARN"]
    auth = [{"AuthScheme": "SECRETS", "SecretArn": arn}]
    name = create(api, Auth=auth)["DBProxyName"]
    try:
        assert available(api, name)["Auth"][0]["SecretArn"] == arn
        secrets.put_secret_value(SecretId=arn, SecretString="not credentials")
        refused("InvalidParameterValue", api.rds.modify_db_proxy, DBProxyName=name, Auth=auth)
    finally:
        api.rds.delete_db_proxy(DBProxyName=name)
        secrets.delete_secret(SecretId=arn, ForceDeleteWithoutRecovery=True)
    until("the proxy is gone", lambda: gone(api, name), 30)


def test_users_come_from_secrets_and_tokens(api, postgres, tmp_path):
    """Each user has a secret; one logs in with its password, one with tokens; a new password needs no restart."""
    rds, secrets = api.rds, api.client("secretsmanager")
    direct = api.cluster(postgres)

    def alter(text):
        with psycopg.connect(host=direct["Endpoint"], port=direct["Port"], user="app", password=PASSWORD,
                             dbname="postgres", autocommit=True) as c:
            c.execute(text)
    alter("CREATE ROLE web LOGIN PASSWORD 'web-1'")
    alter("CREATE ROLE batch LOGIN PASSWORD 'batch-1'")
    web, batch = secret(api, "web", "web-1"), secret(api, "batch", "batch-1")
    name = create(api, Auth=[{"AuthScheme": "SECRETS", "SecretArn": web},
                             {"AuthScheme": "SECRETS", "SecretArn": batch, "IAMAuth": "REQUIRED"}])["DBProxyName"]

    def enter(host, user, password, **more):
        return psycopg.connect(host=host, port=5432, user=user, password=password, dbname="postgres", autocommit=True,
                               connect_timeout=10, **more)

    def gets_in(*where, **more):
        try:
            enter(*where, **more).close()
            return True
        except psycopg.OperationalError:
            return False
    try:
        rds.register_db_proxy_targets(DBProxyName=name, DBClusterIdentifiers=[postgres])
        host = available(api, name)["Endpoint"]
        until("the proxy accepts the user", lambda: gets_in(host, "web", "web-1"), 30)
        stays = enter(host, "web", "web-1")
        assert stays.execute("SELECT current_user").fetchone()[0] == "web"
        # The master user has no secret here.
        assert not gets_in(host, "app", PASSWORD) and not gets_in(host, "web", "wrong")
        token = rds.generate_db_auth_token(DBHostname=host, Port=5432, DBUsername="batch")
        with enter(host, "batch", token, sslmode="require") as c:
            assert c.execute("SELECT current_user").fetchone()[0] == "batch"
        assert not gets_in(host, "batch", token, sslmode="disable")
        elsewhere = rds.generate_db_auth_token(DBHostname="db.example.com", Port=5432, DBUsername="batch")
        assert not gets_in(host, "batch", elsewhere, sslmode="require")
        assert not gets_in(host, "batch", "batch-1", sslmode="require")
        assert not gets_in(host, "web", token, sslmode="require")

        # For a token signed with another key, the policy of that key's user decides which database users can log in.
        def allow(user):
            policy = tmp_path / "policy.json"
            policy.write_text(json.dumps({"Statement": {
                "Effect": "Allow", "Action": "rds-db:connect", "Resource": f"arn:aws:rds-db:*:*:dbuser:prx-*/{user}"}}))
            return policy
        key = json.loads(api.region.command(
            "access-key", "create", "signer", "--policy", allow("batch"), "--json").stdout)
        signer = api.client(
            "rds", aws_access_key_id=key["accessKeyId"], aws_secret_access_key=key["secretAccessKey"])
        token = signer.generate_db_auth_token(DBHostname=host, Port=5432, DBUsername="batch")
        until("the token is accepted", lambda: gets_in(host, "batch", token, sslmode="require"), 30)
        api.region.command("access-key", "policy", "signer", "--set", allow("web"))
        until("the token is rejected", lambda: not gets_in(host, "batch", token, sslmode="require"), 30)
        api.region.command("access-key", "delete", "signer")
        with role(api, may_connect("batch")) as assume:
            token = assume().generate_db_auth_token(DBHostname=host, Port=5432, DBUsername="batch")
            until("a role's token works", lambda: gets_in(host, "batch", token, sslmode="require"), 30)
        until("the deleted role's token is rejected", lambda: not gets_in(host, "batch", token, sslmode="require"), 30)

        # One user's unusable secret does not hold up changes to the others.
        verifier = f"SCRAM-SHA-256$4096:{'A' * 22}==${'A' * 43}=:{'A' * 43}="
        secrets.put_secret_value(SecretId=web, SecretString=json.dumps({"username": "web", "password": verifier}))
        until("the configuration is reloaded", lambda: not gets_in(host, "web", "web-1"), 30)

        alter("ALTER ROLE web PASSWORD 'web-2'")
        secrets.put_secret_value(SecretId=web, SecretString=json.dumps({"username": "web", "password": "web-2"}))
        until("the new password works", lambda: gets_in(host, "web", "web-2"), 30)
        assert not gets_in(host, "web", "web-1")
        assert stays.execute("SELECT current_user").fetchone()[0] == "web"

        auth = described(api, name)["Auth"]
        assert [(a["SecretArn"], a["IAMAuth"]) for a in auth] == [(web, "DISABLED"), (batch, "REQUIRED")]
        rds.modify_db_proxy(DBProxyName=name, Auth=[{"AuthScheme": "SECRETS", "SecretArn": batch}])
        available(api, name)
        until("the removed user is rejected", lambda: not gets_in(host, "web", "web-2"), 30)
        until("the other user no longer needs a token", lambda: gets_in(host, "batch", "batch-1"), 30)

        def health():
            targets = rds.describe_db_proxy_targets(DBProxyName=name)["Targets"]
            return next(t["TargetHealth"] for t in targets if t["Type"] == "RDS_INSTANCE")
        assert health()["State"] == "AVAILABLE"
        for arn in (web, batch):
            secrets.delete_secret(SecretId=arn, ForceDeleteWithoutRecovery=True)
        assert (health()["State"], health()["Reason"]) == ("UNAVAILABLE", "AUTH_FAILURE")
        until("the last user is rejected", lambda: not gets_in(host, "batch", "batch-1"), 30)
    finally:
        rds.delete_db_proxy(DBProxyName=name)
    until("the proxy is gone", lambda: gone(api, name), 30)
    alter("DROP ROLE web")
    alter("DROP ROLE batch")


def test_users_of_mariadb_come_from_secrets_and_tokens(api, maria):
    rds = api.rds
    direct = api.cluster(maria)
    with pymysql.connect(host=direct["Endpoint"], port=direct["Port"], user="app", password=PASSWORD) as c:
        for user in ("web", "batch"):
            c.cursor().execute(f"CREATE OR REPLACE USER {user} IDENTIFIED BY '{user}-1'")
    web, batch = secret(api, "web", "web-1"), secret(api, "batch", "batch-1")
    name = create(api, EngineFamily="MYSQL", Auth=[
        {"AuthScheme": "SECRETS", "SecretArn": web, "ClientPasswordAuthType": "MYSQL_CACHING_SHA2_PASSWORD"},
        {"AuthScheme": "SECRETS", "SecretArn": batch, "IAMAuth": "REQUIRED"}])["DBProxyName"]

    def user(host, **more):
        with pymysql.connect(host=host, port=3306, connect_timeout=10, **more) as c, c.cursor() as cursor:
            cursor.execute("SELECT CURRENT_USER()")
            return cursor.fetchone()[0]

    def refused_or(host, **more):
        try:
            return user(host, **more)
        except pymysql.err.MySQLError as error:
            return error.args[0]
    try:
        rds.register_db_proxy_targets(DBProxyName=name, DBClusterIdentifiers=[maria])
        host = available(api, name)["Endpoint"]
        until("the proxy accepts the user", lambda: refused_or(host, user="web", password="web-1") == "web@%", 30)
        assert refused_or(host, user="web", password="wrong") == 1045
        with pymysql.connect(host=host, port=3306, user="web", password="web-1") as c:
            assert c.server_capabilities & pymysql.constants.CLIENT.LOCAL_FILES
        secure = {"ssl": {"check_hostname": False, "verify_mode": None}}
        token = rds.generate_db_auth_token(DBHostname=host, Port=3306, DBUsername="batch")
        assert user(host, user="batch", password=token, **secure) == "batch@%"
        assert refused_or(host, user="batch", password=token, ssl_disabled=True) == 1045
        assert refused_or(host, user="batch", password="batch-1", **secure) == 1045
    finally:
        rds.delete_db_proxy(DBProxyName=name)
    until("the proxy is gone", lambda: gone(api, name), 30)


def test_the_initial_query_does_not_run_as_the_master_user(api, maria):
    name = create(api, EngineFamily="MYSQL", Auth=[{"AuthScheme": "SECRETS", "SecretArn": secret(api, "nobody", "x")}])["DBProxyName"]
    available(api, name)
    api.rds.modify_db_proxy_target_group(
        DBProxyName=name, TargetGroupName="default", ConnectionPoolConfig={"InitQuery": "SET @@autocommit = 0; CREATE DATABASE planted"})
    api.rds.register_db_proxy_targets(DBProxyName=name, DBClusterIdentifiers=[maria])
    wait_registered(api, name)
    # The greeting comes from the monitor's connection.
    client = pymysql.connect(host=available(api, name)["Endpoint"], port=3306, user="nobody", password="x", defer_connect=True)
    with pytest.raises(pymysql.err.OperationalError, match="1045"):
        client.connect()
    assert not client.get_autocommit()
    api.rds.delete_db_proxy(DBProxyName=name)
    assert ask(api, maria, "SELECT count(*) FROM information_schema.schemata WHERE schema_name = 'planted'") == 0


@pytest.mark.long
def test_a_proxy_without_descriptors_reloads_later(api, postgres):
    made = create(api)
    name, process = made["DBProxyName"], "proxy-" + made["DBProxyArn"].split(":")[-1]
    api.rds.register_db_proxy_targets(DBProxyName=name, DBClusterIdentifiers=[postgres])
    host = available(api, name)["Endpoint"]
    until("it answers", lambda: answers(host, sslmode="disable"), 30)
    pid = api.region.process(process)
    limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)
    resource.prlimit(pid, resource.RLIMIT_NOFILE, (3, limits[1]))
    api.rds.modify_db_proxy(DBProxyName=name, RequireTLS=True)
    api.region.wait_logged(process, f"{process}.json")
    resource.prlimit(pid, resource.RLIMIT_NOFILE, limits)
    until("TLS is required", lambda: answers(host) and not answers(host, sslmode="disable"), 20)
    api.rds.delete_db_proxy(DBProxyName=name)
