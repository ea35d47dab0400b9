# SPDX-License-Identifier: Apache-2.0
"""Master passwords that the region makes and keeps in a secret (`ManageMasterUserPassword`), with real engines."""

import json

import psycopg
import pymysql
import pytest
from botocore.exceptions import ClientError

from conftest import PASSWORD, method
from harness.region import until
from test_clusters import ask, connect
from test_proxies import available, create as create_proxy, gone
from test_resources import refused

DEFAULT_KEY = "alias/aws/secretsmanager"


def told(api, cluster, stage="AWSCURRENT"):
    """The password that a cluster's secret has."""
    arn = api.cluster(cluster)["MasterUserSecret"]["SecretArn"]
    login = json.loads(api.client("secretsmanager").get_secret_value(SecretId=arn, VersionStage=stage)["SecretString"])
    assert login["username"] == "app"
    return login["password"]


@pytest.fixture(scope="module")
def managed(api):
    name = api.create(DatabaseName="shop", ManageMasterUserPassword=True)
    yield name
    api.delete(name)


@pytest.mark.long("aurora-mysql")
@pytest.mark.parametrize("engine", ["aurora-postgresql", "aurora-mysql"])
def test_from_creation_to_deletion(api, engine):
    rds, secrets = api.rds, api.client("secretsmanager")
    name, passwords = api.create(engine, DatabaseName="shop", ManageMasterUserPassword=True), []

    def change(**changes):
        rds.modify_db_cluster(DBClusterIdentifier=name, ApplyImmediately=True, **changes)
        api.wait("db_cluster_available", DBClusterIdentifier=name)

    def enter():
        """Logs in with the secret's credentials."""
        passwords.append(told(api, name))
        assert ask(api, name, "SELECT 1", password=passwords[-1]) == 1

    cluster = api.cluster(name)
    arn = cluster["MasterUserSecret"]["SecretArn"]
    assert cluster["MasterUserSecret"]["SecretStatus"] == "active"
    assert cluster["MasterUserSecret"]["KmsKeyId"].endswith(DEFAULT_KEY)
    found = secrets.describe_secret(SecretId=arn)
    assert found["Name"].startswith("rds!cluster-") and found["OwningService"] == "rds" and found["RotationEnabled"]
    assert round((found["NextRotationDate"] - found["CreatedDate"]).total_seconds() / 86400) == 7
    assert {tag["Key"]: tag["Value"] for tag in found["Tags"]} == {
        "aws:secretsmanager:owningService": "rds", "aws:rds:primaryDBClusterArn": cluster["DBClusterArn"]}
    by_tag = [{"Key": "owning-service", "Values": ["rds"]}, {"Key": "tag-value", "Values": [cluster["DBClusterArn"]]}]
    assert [s["ARN"] for s in secrets.list_secrets(Filters=by_tag)["SecretList"]] == [arn]
    enter()

    change(RotateMasterUserPassword=True)
    enter()
    assert told(api, name, "AWSPREVIOUS") == passwords[0] != passwords[1]
    with pytest.raises((psycopg.OperationalError, pymysql.OperationalError)):
        connect(api, name, password=passwords[0])

    version = secrets.rotate_secret(SecretId=arn, RotationRules={"AutomaticallyAfterDays": 30})["VersionId"]
    api.wait("db_cluster_available", DBClusterIdentifier=name)
    assert secrets.get_secret_value(SecretId=arn)["VersionId"] == version
    enter()
    assert secrets.describe_secret(SecretId=arn)["RotationRules"] == {"AutomaticallyAfterDays": 30}
    secrets.rotate_secret(SecretId=arn, RotationRules={"ScheduleExpression": "rate(15 days)"}, RotateImmediately=False)
    assert secrets.describe_secret(SecretId=arn)["RotationRules"] == {"AutomaticallyAfterDays": 15, "ScheduleExpression": "rate(15 days)"}
    refused(secrets.rotate_secret, "InvalidParameterException", SecretId=arn, RotationRules={"ScheduleExpression": "cron(0 4 ? * 1 *)"})
    secrets.cancel_rotate_secret(SecretId=arn)
    assert "NextRotationDate" not in secrets.describe_secret(SecretId=arn)

    change(ManageMasterUserPassword=False, MasterUserPassword=PASSWORD)
    assert ask(api, name, "SELECT 1") == 1 and "MasterUserSecret" not in api.cluster(name)
    refused(secrets.describe_secret, "ResourceNotFoundException", SecretId=arn)
    change(ManageMasterUserPassword=True)
    enter()
    assert len(set(passwords)) == 4

    # The passwords were not written anywhere.
    written = "".join(
        rds.download_db_log_file_portion(
            DBInstanceIdentifier=f"{name}-1", LogFileName=file["LogFileName"], Marker="0")["LogFileData"]
        for file in rds.describe_db_log_files(DBInstanceIdentifier=f"{name}-1")["DescribeDBLogFiles"])
    for directory in ("audit", "logs"):
        files = [path for path in (api.region.directory / directory).rglob("*") if path.is_file()]
        written += "".join(path.read_text(errors="replace") for path in files)
    assert name in written and not [password for password in passwords if password in written]

    arn = api.cluster(name)["MasterUserSecret"]["SecretArn"]
    api.delete(name)
    refused(secrets.describe_secret, "ResourceNotFoundException", SecretId=arn)


def test_a_proxy_admits_the_user_in_the_secret(api, managed):
    arn = api.cluster(managed)["MasterUserSecret"]["SecretArn"]
    proxy = create_proxy(api, Auth=[{"AuthScheme": "SECRETS", "SecretArn": arn}])["DBProxyName"]
    try:
        api.rds.register_db_proxy_targets(DBProxyName=proxy, DBClusterIdentifiers=[managed])
        host = available(api, proxy)["Endpoint"]

        def gets_in(password):
            try:
                psycopg.connect(
                    host=host, port=5432, user="app", password=password, dbname="shop", connect_timeout=10).close()
                return True
            except psycopg.OperationalError:
                return False
        first = told(api, managed)
        until("the proxy accepts the user", lambda: gets_in(first), 30)
        api.rds.modify_db_cluster(DBClusterIdentifier=managed, RotateMasterUserPassword=True, ApplyImmediately=True)
        api.wait("db_cluster_available", DBClusterIdentifier=managed)
        second = told(api, managed)
        until("the new password works", lambda: gets_in(second), 30)
        assert not gets_in(first)
    finally:
        api.rds.delete_db_proxy(DBProxyName=proxy)
    until("the proxy is gone", lambda: gone(api, proxy), 30)


@pytest.mark.long
def test_a_restored_cluster_gets_a_secret_when_it_is_asked_for(api, managed):
    """As on AWS, a restore has no parameter for this. Terraform requests it afterwards, before there is an instance."""
    rds, name = api.rds, api.name()
    rds.create_db_cluster_snapshot(DBClusterIdentifier=managed, DBClusterSnapshotIdentifier=name)
    api.wait("db_cluster_snapshot_available", DBClusterSnapshotIdentifier=name)
    rds.restore_db_cluster_from_snapshot(DBClusterIdentifier=name, SnapshotIdentifier=name, Engine="aurora-postgresql")
    api.wait("db_cluster_available", DBClusterIdentifier=name)
    assert "MasterUserSecret" not in api.cluster(name)
    rds.modify_db_cluster(DBClusterIdentifier=name, ManageMasterUserPassword=True, ApplyImmediately=True)
    api.wait("db_cluster_available", DBClusterIdentifier=name)
    password = told(api, name)
    assert password != told(api, managed)
    rds.create_db_instance(
        DBInstanceIdentifier=f"{name}-1", DBClusterIdentifier=name, Engine="aurora-postgresql",
        DBInstanceClass="db.r6g.large")
    api.wait("db_instance_available", DBInstanceIdentifier=f"{name}-1")
    assert told(api, name) == password and ask(api, name, "SELECT 1", password=password) == 1
    api.delete(name)
    rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=name)


NEW = {"DBClusterIdentifier": "x", "Engine": "aurora-postgresql", "MasterUsername": "app"}
MEMBER = {"DBInstanceIdentifier": "x", "DBClusterIdentifier": "MANAGED", "Engine": "aurora-postgresql",
          "DBInstanceClass": "db.r6g.large"}
# Service, operation, arguments. Names in capitals are a cluster with a secret, that secret, and a cluster without one.
REFUSED = [
    *[("rds", "CreateDBCluster", {**NEW, **more}) for more in [
        {}, {"ManageMasterUserPassword": True, "MasterUserPassword": PASSWORD},
        {"ManageMasterUserPassword": True, "MasterUserSecretKmsKeyId": "alias/shop"},
        {"MasterUserPassword": PASSWORD, "MasterUserSecretKmsKeyId": DEFAULT_KEY}]],
    *[("rds", "ModifyDBCluster", {"DBClusterIdentifier": "MANAGED", **changes}) for changes in [
        {"MasterUserPassword": PASSWORD}, {"ManageMasterUserPassword": True, "MasterUserPassword": PASSWORD},
        {"ManageMasterUserPassword": False}, {"MasterUserSecretKmsKeyId": "alias/shop"},
        {"RotateMasterUserPassword": True}, {"RotateMasterUserPassword": True, "ApplyImmediately": False},
        {"RotateMasterUserPassword": True, "ApplyImmediately": True, "ManageMasterUserPassword": False,
         "MasterUserPassword": PASSWORD}]],
    *[("rds", "ModifyDBCluster", {"DBClusterIdentifier": "PLAIN", **changes}) for changes in [
        {"RotateMasterUserPassword": True, "ApplyImmediately": True}, {"MasterUserSecretKmsKeyId": DEFAULT_KEY},
        {"ManageMasterUserPassword": True, "MasterUserPassword": PASSWORD}]],
    ("rds", "CreateDBInstance", {**MEMBER, "ManageMasterUserPassword": True}),
    ("secretsmanager", "PutSecretValue", {"SecretId": "SECRET", "SecretString": "x"}),
    ("secretsmanager", "UpdateSecret", {"SecretId": "SECRET", "Description": "x"}),
    ("secretsmanager", "DeleteSecret", {"SecretId": "SECRET", "ForceDeleteWithoutRecovery": True}),
    ("secretsmanager", "TagResource", {"SecretId": "SECRET", "Tags": [{"Key": "a", "Value": "b"}]}),
    ("secretsmanager", "UntagResource", {"SecretId": "SECRET", "TagKeys": ["aws:rds:primaryDBClusterArn"]}),
    ("secretsmanager", "RotateSecret", {"SecretId": "SECRET", "RotationLambdaARN": "arn:aws:lambda:us-east-1:1:function:f"}),
]
CODES = {"rds": "InvalidParameterCombination", "secretsmanager": "InvalidRequestException"}


@pytest.mark.parametrize(
    "service, operation, arguments", REFUSED, ids=[f"{row[1]}-{'-'.join(list(row[2])[1:])}" for row in REFUSED])
def test_refused(api, managed, postgres, service, operation, arguments):
    before = api.cluster(managed)["MasterUserSecret"]
    names = {"MANAGED": managed, "PLAIN": postgres, "SECRET": before["SecretArn"]}
    with pytest.raises(ClientError) as error:
        method(api.client(service), operation)(**{
            key: names.get(value, value) if isinstance(value, str) else value for key, value in arguments.items()})
    assert error.value.response["Error"]["Code"] == CODES[service], error.value
    assert api.cluster(managed)["MasterUserSecret"] == before


def test_no_op_modifications(api, managed):
    """Terraform resends the current values."""
    before = told(api, managed)
    api.rds.modify_db_cluster(
        DBClusterIdentifier=managed, ManageMasterUserPassword=True, MasterUserSecretKmsKeyId=DEFAULT_KEY)
    assert api.cluster(managed)["Status"] == "available" and told(api, managed) == before
