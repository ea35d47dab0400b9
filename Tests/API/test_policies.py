# SPDX-License-Identifier: Apache-2.0
"""What the users of access keys may do: their policies, in IAM's language."""

import json
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.exceptions import ClientError

from conftest import ONCE, PASSWORD
from harness.region import until
from test_audit import found
from test_protocol import code

SUBNETS = ["subnet-1", "subnet-2"]
LOCKED = {"StringEquals": {"aws:ResourceTag/locked": "yes"}}


def statement(effect, action, resource="*", condition=None):
    return {"Effect": effect, "Action": action, "Resource": resource, **({"Condition": condition} if condition else {})}


class User:
    """Somebody with a key and a policy."""

    def __init__(self, api, file, *statements):
        self.api, self.file, self.name = api, file, api.name("user")
        self.write(*statements)
        self.key = json.loads(self.command("create", self.name, "--policy", file, "--json").stdout)

    def command(self, *arguments, check=True):
        return self.api.region.command("access-key", *arguments, check=check)

    def write(self, *statements):
        self.file.write_text(json.dumps({"Version": "2012-10-17", "Statement": statements}))

    def client(self, service):
        return self.api.client(
            service, ONCE, aws_access_key_id=self.key["accessKeyId"], aws_secret_access_key=self.key["secretAccessKey"])

    def refusal(self, call, **parameters):
        """Returns the access-denied error of a call."""
        with pytest.raises(ClientError) as error:
            call(**parameters)
        names = "AccessDenied", "AccessDeniedException", "AuthorizationError", "UnauthorizedOperation"
        assert code(error) in [(name, 403) for name in names], error.value
        return error.value.response["Error"]["Message"]

    def remove(self):
        self.command("delete", self.name)


@pytest.fixture
def user(api, tmp_path):
    """Creates users and deletes them after the test."""
    made = []

    def make(*statements):
        made.append(User(api, tmp_path / f"policy-{len(made)}.json", *statements))
        return made[-1]
    yield make
    for one in made:
        one.remove()


def test_a_user_who_only_reads(api, user):
    reader = user(statement("Allow", ["rds:Describe*", "rds:List*"]))
    rds, name = reader.client("rds"), api.name("sg")
    assert rds.describe_db_clusters(DBClusterIdentifier="demo")["DBClusters"]
    group = {"DBSubnetGroupName": name, "DBSubnetGroupDescription": "d", "SubnetIds": SUBNETS}
    assert reader.refusal(rds.create_db_subnet_group, **group) == (
        f"User: arn:aws:iam::123456789012:user/{reader.name} is not authorized to perform: rds:CreateDBSubnetGroup on "
        f"resource: arn:aws:rds:us-east-1:123456789012:subgrp:{name} because no identity-based policy allows the "
        "rds:CreateDBSubnetGroup action")
    assert "kms:ListKeys on resource: * " in reader.refusal(reader.client("kms").list_keys)
    assert "cloudtrail:LookupEvents" in reader.refusal(reader.client("cloudtrail").lookup_events)
    # Any caller may query its own identity.
    assert reader.client("sts").get_caller_identity()["Arn"].endswith(f":user/{reader.name}")

    [(event, record)] = found(api.client("cloudtrail", ONCE), "ResourceName", name)
    assert (event["Username"], event["EventName"], record["errorCode"]) == (
        reader.name, "CreateDBSubnetGroup", "AccessDenied")
    assert record["requestParameters"]["dBSubnetGroupName"] == name and record["responseElements"] is None


def names_of_demo(api):
    cluster = api.cluster("demo")
    return ["demo", "DEMO", cluster["DBClusterArn"], cluster["DbClusterResourceId"]]


def test_a_user_of_one_cluster(api, user):
    arn = api.cluster("demo")["DBClusterArn"]
    owner = user(statement("Allow", "rds:*", arn), statement("Allow", "rds-data:*", arn))
    rds = owner.client("rds")
    for name in names_of_demo(api):
        assert rds.describe_db_clusters(DBClusterIdentifier=name)["DBClusters"][0]["DBClusterArn"] == arn
    rds.list_tags_for_resource(ResourceName=arn)
    # The error does not reveal whether another cluster exists.
    assert f"{arn}-2 " in owner.refusal(rds.describe_db_clusters, DBClusterIdentifier="demo-2")
    assert ":cluster:* " in owner.refusal(rds.describe_db_clusters)
    # Every resource that a call names must be allowed.
    assert ":db:demo-1 " in owner.refusal(
        rds.failover_db_cluster, DBClusterIdentifier="demo", TargetDBInstanceIdentifier="demo-1")
    assert f"{arn}-2 " in owner.refusal(
        rds.modify_db_cluster, DBClusterIdentifier="demo", NewDBClusterIdentifier="demo-2")
    # SQL runs as a secret's user, so the caller must be able to read the secret.
    assert "secretsmanager:GetSecretValue" in owner.refusal(
        owner.client("rds-data").execute_statement, resourceArn=arn, secretArn="nobody/of/them", sql="SELECT 1")


def test_explicit_deny(api, user):
    arn = api.cluster("demo")["DBClusterArn"]
    guest = user(statement("Allow", "*"), statement("Deny", "rds:*", arn))
    rds = guest.client("rds")
    assert rds.describe_db_instances(DBInstanceIdentifier="demo-1")["DBInstances"]
    refusals = [guest.refusal(rds.stop_db_cluster, DBClusterIdentifier=name) for name in names_of_demo(api)]
    refusals.append(guest.refusal(
        rds.add_tags_to_resource, ResourceName=arn.replace("demo", "DEMO"), Tags=[{"Key": "a", "Value": "b"}]))
    end = f"on resource: {arn} with an explicit deny in an identity-based policy"
    assert all(text.endswith(end) for text in refusals), refusals


def test_no_alternative_name_bypasses_a_denial(api, user):
    demo = api.cluster("demo")
    guest = user(statement("Allow", "*"), statement("Deny", "*", [
        demo["DBClusterArn"], "arn:aws:cloudwatch:*:*:alarm:prod-*", "arn:aws:iam::*:role/Keeper"]))
    guest.refusal(guest.client("cloudwatch").disable_alarm_actions, AlarmNames=["test-lag", "prod-lag"])
    guest.client("cloudwatch").disable_alarm_actions(AlarmNames=["test-lag"])
    guest.refusal(guest.client("iam").delete_role, RoleName="\N{KELVIN SIGN}eeper")
    with pytest.raises(ClientError, match="DBClusterAlreadyExists"):
        api.rds.create_db_cluster(
            DBClusterIdentifier=demo["DbClusterResourceId"].lower(), Engine="aurora-postgresql", MasterUsername="app",
            MasterUserPassword=PASSWORD)
    guest.refusal(
        guest.client("rds").restore_db_cluster_to_point_in_time, DBClusterIdentifier=api.name(),
        SourceDbClusterResourceId=demo["DbClusterResourceId"], UseLatestRestorableTime=True, RestoreType="copy-on-write")


def test_keys_and_secrets(api, user):
    kms, secrets, name = api.client("kms"), api.client("secretsmanager"), api.name("app/db")
    keys = [kms.create_key()["KeyMetadata"] for _ in range(2)]
    alias = f"alias/{api.name()}"
    kms.create_alias(AliasName=alias, TargetKeyId=keys[0]["KeyId"])
    arn = secrets.create_secret(Name=name, SecretString="s")["ARN"]
    app = user(
        statement("Allow", "kms:*", keys[0]["Arn"]),
        statement("Allow", "secretsmanager:GetSecretValue", f"{arn[:-6]}??????"))
    mine = app.client("kms")
    sealed = mine.encrypt(KeyId=alias, Plaintext=b"x")["CiphertextBlob"]
    # The ciphertext identifies the key.
    assert mine.decrypt(CiphertextBlob=sealed)["Plaintext"] == b"x"
    other = kms.encrypt(KeyId=keys[1]["KeyId"], Plaintext=b"x")["CiphertextBlob"]
    assert keys[1]["Arn"] in app.refusal(mine.decrypt, CiphertextBlob=other)
    assert f":{alias} " in app.refusal(mine.delete_alias, AliasName=alias)
    for secret in (name, arn):
        assert app.client("secretsmanager").get_secret_value(SecretId=secret)["SecretString"] == "s"
        app.refusal(app.client("secretsmanager").delete_secret, SecretId=secret)
    secrets.delete_secret(SecretId=arn, ForceDeleteWithoutRecovery=True)
    for key in keys:
        kms.schedule_key_deletion(KeyId=key["KeyId"])


def test_naming_another_engine_does_not_satisfy_a_condition(user):
    one = user(statement("Allow", "rds:*", condition={"StringEquals": {"rds:DatabaseEngine": "aurora-mysql"}}))
    with pytest.raises(ClientError, match="InvalidParameterCombination"):
        one.client("rds").modify_db_instance(DBInstanceIdentifier="demo-1", Engine="aurora-mysql")


def test_a_calls_tags_do_not_authorize_it_on_what_it_only_uses(api, user):
    ec2, kms, tags = api.client("ec2"), api.client("kms"), [{"Key": "team", "Value": "web"}]
    group = ec2.create_security_group(GroupName=api.name("office"), Description="d")["GroupId"]
    key = kms.create_key()["KeyMetadata"]["Arn"]
    one = user(statement("Allow", "*", condition={"StringEquals": {"aws:RequestTag/team": "web"}}))
    assert f":security-group/{group} " in one.refusal(
        one.client("ec2").authorize_security_group_ingress, GroupId=group, IpProtocol="tcp", FromPort=1, ToPort=1,
        CidrIp="0.0.0.0/0", TagSpecifications=[{"ResourceType": "security-group-rule", "Tags": tags}])
    assert ":vpc/" in one.refusal(
        one.client("ec2").create_security_group, GroupName=api.name("office"), Description="d",
        TagSpecifications=[{"ResourceType": "security-group", "Tags": tags}])
    with pytest.raises(ClientError, match="KMSKeyNotAccessibleFault"):
        one.client("rds").create_db_cluster(
            DBClusterIdentifier=api.name(), Engine="aurora-postgresql", MasterUsername="app",
            MasterUserPassword=PASSWORD, KmsKeyId=key, Tags=tags)
    ec2.delete_security_group(GroupId=group)
    kms.schedule_key_deletion(KeyId=key)


@pytest.mark.parametrize("service, call, resource", [
    ("cloudwatch", "describe_alarms", "alarm:*"), ("logs", "describe_log_groups", "log-group:*"),
    ("sns", "list_topics", "*"), ("iam", "list_users", "user/*")])
def test_a_list_call_is_checked_against_its_kind_of_resource(user, service, call, resource):
    arn = f"arn:aws:{service}:*:*:{resource}"
    getattr(user(statement("Allow", "*", arn)).client(service), call)()
    denied = user(statement("Allow", "*"), statement("Deny", "*", arn))
    denied.refusal(getattr(denied.client(service), call))


def test_a_new_secret_has_its_tags_for_a_condition(api, user):
    one = user(statement("Allow", "secretsmanager:*", condition={"StringEquals": {"aws:ResourceTag/team": "web"}}))
    secrets, secret = one.client("secretsmanager"), {"Name": api.name(), "SecretString": "s"}
    one.refusal(secrets.create_secret, **secret, Tags=[{"Key": "team", "Value": "shop"}])
    secrets.create_secret(**secret, Tags=[{"Key": "team", "Value": "web"}])
    secrets.delete_secret(SecretId=secret["Name"], ForceDeleteWithoutRecovery=True)


def test_security_groups(api, user):
    ec2 = api.client("ec2")
    mine, other = [
        ec2.create_security_group(GroupName=api.name("office"), Description="d", TagSpecifications=[
            {"ResourceType": "security-group", "Tags": [{"Key": "team", "Value": team}]}])["GroupId"]
        for team in ("web", "shop")]
    one = user(
        statement("Allow", "ec2:*", condition={"StringEquals": {"ec2:ResourceTag/team": "web"}}),
        statement("Allow", "ec2:CreateSecurityGroup", condition={"StringEquals": {"aws:RequestTag/team": "web"}}))
    his = one.client("ec2")
    rule = {"IpProtocol": "tcp", "FromPort": 5432, "ToPort": 5432, "CidrIp": "10.0.0.0/8"}
    his.authorize_security_group_ingress(GroupId=mine, **rule)
    assert f":security-group/{other} " in one.refusal(his.authorize_security_group_ingress, GroupId=other, **rule)
    assert ":security-group/* " in one.refusal(his.create_security_group, GroupName=api.name("office"), Description="d")
    his.delete_security_group(GroupId=mine)
    ec2.delete_security_group(GroupId=other)
    events = [(event["EventName"], record.get("errorCode")) for event, record in found(
        api.client("cloudtrail", ONCE), "ResourceName", other)]
    assert events == [
        ("DeleteSecurityGroup", None), ("AuthorizeSecurityGroupIngress", "UnauthorizedOperation"),
        ("CreateSecurityGroup", None)]


def test_a_denial_by_the_tag_key_of_a_service(api, user):
    secrets, iam, name, tags = api.client("secretsmanager"), api.client("iam"), api.name(), [{"Key": "a", "Value": "b"}]
    secrets.create_secret(Name=name, SecretString="s", Tags=tags)
    iam.create_user(UserName=name, Tags=tags)
    one = user(statement("Allow", "*"), *[
        statement("Deny", "*", condition={"StringEquals": {f"{service}:ResourceTag/a": "b"}})
        for service in ("secretsmanager", "iam")])
    one.refusal(one.client("secretsmanager").get_secret_value, SecretId=name)
    one.refusal(one.client("iam").create_access_key, UserName=name)
    secrets.delete_secret(SecretId=name, ForceDeleteWithoutRecovery=True)
    iam.delete_user(UserName=name)


def test_conditions(api, user):
    team = {"StringEquals": {"aws:RequestTag/team": "${aws:username}"}, "IpAddress": {"aws:SourceIp": "127.0.0.0/8"}}
    one = user(
        statement("Allow", "rds:CreateDBSubnetGroup", condition=team),
        statement("Allow", "rds:DeleteDBSubnetGroup", condition={"Null": {"aws:ResourceTag/team": "false"}}))
    rds, name, bare = one.client("rds"), api.name("sg"), api.name("sg")
    group = {"DBSubnetGroupDescription": "d", "SubnetIds": SUBNETS}
    one.refusal(rds.create_db_subnet_group, DBSubnetGroupName=name, **group)
    one.refusal(rds.create_db_subnet_group, DBSubnetGroupName=name, Tags=[{"Key": "team", "Value": "web"}], **group)
    twins = [{"Key": "env", "Value": "prod"}, {"Key": "ENV", "Value": "test"}]
    other = user(statement("Allow", "*"), statement("Deny", "*", condition={"StringEquals": {"aws:RequestTag/env": "prod"}}))
    other.refusal(other.client("rds").create_db_subnet_group, DBSubnetGroupName=name, Tags=twins, **group)
    rds.create_db_subnet_group(DBSubnetGroupName=name, Tags=[{"Key": "team", "Value": one.name}], **group)
    api.rds.create_db_subnet_group(DBSubnetGroupName=bare, **group)
    one.refusal(rds.delete_db_subnet_group, DBSubnetGroupName=bare)
    rds.delete_db_subnet_group(DBSubnetGroupName=name)
    api.rds.delete_db_subnet_group(DBSubnetGroupName=bare)


@pytest.mark.parametrize("condition, parameters", [
    ({"StringEquals": {"rds:DatabaseEngine": "aurora-postgresql"}}, {"Engine": "Aurora-PostgreSQL"}),
    ({"Bool": {"rds:ManageMasterUserPassword": False}}, {"Engine": "aurora-postgresql"}),
    ({"Null": {"aws:RequestTag/team": "true"}}, {
        "Engine": "aurora-postgresql",
        "TagSpecifications": [{"ResourceType": "cluster-auto-backup", "Tags": [{"Key": "team", "Value": "web"}]}]}),
])
def test_conditions_see_the_request_as_the_operation_does(api, user, condition, parameters):
    one = user(statement("Allow", "*"), statement("Deny", "rds:CreateDBCluster", condition=condition))
    one.refusal(
        one.client("rds").create_db_cluster, DBClusterIdentifier=api.name(), MasterUsername="app",
        MasterUserPassword=PASSWORD, **parameters)


def proxy(name, **auth):
    return {"DBProxyName": name, "EngineFamily": "POSTGRESQL", "Auth": [{"AuthScheme": "SECRETS", **auth}],
            "RoleArn": "arn:aws:iam::123456789012:role/proxy", "VpcSubnetIds": SUBNETS}


def test_a_proxy_gets_only_secrets_that_its_owner_may_read(api, user):
    secrets = api.client("secretsmanager")
    arn = secrets.create_secret(Name=api.name("db"), SecretString='{"username": "u", "password": "p"}')["ARN"]
    one = user(statement("Allow", "rds:*"))
    rds, wish = one.client("rds"), proxy(api.name("proxy"), SecretArn=arn)
    assert "secretsmanager:GetSecretValue" in one.refusal(rds.create_db_proxy, **wish)
    one.refusal(rds.modify_db_proxy, DBProxyName=wish["DBProxyName"], Auth=wish["Auth"])
    two = user(statement("Allow", "rds:*"), statement("Allow", "secretsmanager:GetSecretValue", arn))
    two.client("rds").create_db_proxy(**wish)
    one.refusal(rds.register_db_proxy_targets, DBProxyName=wish["DBProxyName"], DBClusterIdentifiers=["mine"])
    api.rds.delete_db_proxy(DBProxyName=wish["DBProxyName"])
    secrets.delete_secret(SecretId=arn, ForceDeleteWithoutRecovery=True)


def test_a_proxy_gets_the_master_user_only_from_whoever_may_modify_the_cluster(api, user):
    one = user(statement("Allow", "rds:*"), statement("Deny", "rds:ModifyDBCluster"))
    rds, wish = one.client("rds"), proxy(api.name("proxy"), IAMAuth="REQUIRED")
    name = rds.create_db_proxy(**wish)["DBProxy"]["DBProxyName"]
    assert "ModifyDBCluster" in one.refusal(rds.register_db_proxy_targets, DBProxyName=name, DBClusterIdentifiers=["demo"])
    api.rds.register_db_proxy_targets(DBProxyName=name, DBClusterIdentifiers=["demo"])
    for change in [{"Auth": wish["Auth"]}, {"DefaultAuthScheme": "IAM_AUTH"}]:
        assert "ModifyDBCluster" in one.refusal(rds.modify_db_proxy, DBProxyName=name, **change)
    group = {"DBProxyName": name, "TargetGroupName": "default", "ConnectionPoolConfig": {"InitQuery": "SET work_mem = 64"}}
    assert "ModifyDBCluster" in one.refusal(rds.modify_db_proxy_target_group, **group)
    api.rds.delete_db_proxy(DBProxyName=name)


def test_concurrent_calls_do_not_get_a_proxy_the_master_user(api, user):
    """Either call alone is allowed: the login while the proxy has no target, the target while it has only a secret."""
    secret = api.client("secretsmanager").create_secret(Name=api.name("db"), SecretString='{"username": "u", "password": "p"}')
    rds = user(statement("Allow", "*"), statement("Deny", "rds:ModifyDBCluster")).client("rds")
    both = threading.Barrier(2, timeout=30)

    def send_together(**_):
        both.wait()

    for operation in "RegisterDBProxyTargets", "ModifyDBProxy":
        rds.meta.events.register(f"before-send.rds.{operation}", send_together)
    for _ in range(3):
        name = rds.create_db_proxy(**proxy(api.name("proxy"), SecretArn=secret["ARN"]))["DBProxy"]["DBProxyName"]
        until("the proxy runs", lambda: rds.describe_db_proxies(DBProxyName=name)["DBProxies"][0]["Status"] == "available")
        with ThreadPoolExecutor() as pool:
            calls = [
                pool.submit(rds.register_db_proxy_targets, DBProxyName=name, DBClusterIdentifiers=["demo"]),
                pool.submit(rds.modify_db_proxy, DBProxyName=name, Auth=proxy(name, IAMAuth="REQUIRED")["Auth"])]
        api.rds.delete_db_proxy(DBProxyName=name)
        refusals = [call.exception() for call in calls if call.exception()]
        assert len(refusals) == 1, refusals


def test_a_proxy_s_resource_id_cannot_become_another_s_name(api):
    tags = [{"Key": "team", "Value": "web"}]
    real = api.rds.create_db_proxy(**proxy(api.name("proxy")), Tags=tags)["DBProxy"]
    with pytest.raises(ClientError, match="DBProxyAlreadyExists"):
        api.rds.create_db_proxy(**proxy(real["DBProxyArn"].split(":")[-1]))
    assert api.rds.list_tags_for_resource(ResourceName=real["DBProxyArn"])["TagList"] == tags
    assert api.rds.delete_db_proxy(DBProxyName=real["DBProxyName"])["DBProxy"]["DBProxyArn"] == real["DBProxyArn"]


def test_policies_change(user):
    one = user(statement("Deny", "*"))
    rds = one.client("rds")
    one.refusal(rds.describe_db_clusters)
    one.write(statement("Allow", "rds:DescribeDBClusters"))
    one.command("policy", one.name, "--set", one.file)
    rds.describe_db_clusters()
    assert json.loads(one.command("policy", one.name).stdout)["Statement"][0]["Action"] == "rds:DescribeDBClusters"
    one.refusal(rds.describe_db_instances)

    # Another key of the same user may do the same and no more.
    other = json.loads(one.command("create", one.name, "--json").stdout)
    one.command("delete", one.key["accessKeyId"])
    one.key = other
    one.refusal(one.client("rds").describe_db_instances)
    one.command("policy", one.name, "--remove")
    one.client("rds").describe_db_instances()
    listed = {key.get("accessKeyId"): key["mayDo"] for key in json.loads(one.command("list", "--json").stdout)}
    assert listed[other["accessKeyId"]] == "everything"
    result = one.command("policy", one.name, check=False)
    assert result.returncode != 0 and "may do everything" in result.stderr


def test_bad_policies_are_refused(user):
    one = user(statement("Deny", "*"))
    for wrong, place in [
            (statement("Permit", "*"), "Statement[0].Effect"), (statement("Allow", "Describe*"), "Statement[0].Action"),
            (statement("Deny", "*", condition={"StringEqual": {"aws:username": "x"}}), "Condition.StringEqual")]:
        one.write(wrong)
        for command in (["policy", one.name, "--set"], ["create", "nobody", "--policy"]):
            result = one.command(*command, one.file, check=False)
            assert result.returncode != 0 and place in result.stderr, result
    assert "nobody" not in one.command("list").stdout
    one.refusal(one.client("rds").describe_db_clusters)


def test_the_tags_of_a_target_group_count_in_conditions(api, user):
    name = api.rds.create_db_proxy(**proxy(api.name("proxy")))["DBProxy"]["DBProxyName"]
    arn = api.rds.describe_db_proxy_target_groups(DBProxyName=name)["TargetGroups"][0]["TargetGroupArn"]
    one = user(statement("Allow", "rds:*"), statement("Deny", "rds:*", condition=LOCKED))
    one.client("rds").add_tags_to_resource(ResourceName=arn, Tags=[{"Key": "locked", "Value": "yes"}])
    one.refusal(one.client("rds").remove_tags_from_resource, ResourceName=arn, TagKeys=["locked"])
    one.refusal(one.client("rds").modify_db_proxy_target_group, DBProxyName=name, TargetGroupName="default")
    api.rds.delete_db_proxy(DBProxyName=name)


def test_a_longer_arn_does_not_reach_a_denied_global_cluster(api, user):
    name = api.name("world")
    arn = api.rds.create_global_cluster(GlobalClusterIdentifier=name)["GlobalCluster"]["GlobalClusterArn"]
    one = user(statement("Allow", "rds:*"), statement("Deny", "rds:*", arn))
    with pytest.raises(ClientError, match="GlobalClusterNotFound"):
        one.client("rds").add_tags_to_resource(ResourceName=arn.replace(name, f"x:{name}"), Tags=[{"Key": "a", "Value": "1"}])
    api.rds.delete_global_cluster(GlobalClusterIdentifier=name)


def test_a_deny_by_tag_covers_an_arn_in_upper_case(api, user):
    name = api.name()
    arn = api.rds.create_db_cluster(
        DBClusterIdentifier=name, Engine="aurora-postgresql", MasterUsername="app", MasterUserPassword=PASSWORD,
        Tags=[{"Key": "locked", "Value": "yes"}])["DBCluster"]["DBClusterArn"]
    one = user(statement("Allow", "rds:*"), statement("Deny", "rds:*", condition=LOCKED))
    one.refusal(one.client("rds").describe_db_cluster_snapshots, DBClusterIdentifier=arn.upper())
    api.delete(name)


def test_a_deny_by_tag_covers_the_simulation_of_a_user(api, user):
    iam, name = api.client("iam"), api.name("admin")
    arn = iam.create_user(UserName=name, Tags=[{"Key": "locked", "Value": "yes"}])["User"]["Arn"]
    one = user(statement("Allow", "iam:*"), statement("Deny", "iam:*", condition=LOCKED))
    one.refusal(one.client("iam").simulate_principal_policy, PolicySourceArn=arn, ActionNames=["rds:DeleteDBCluster"])
    iam.delete_user(UserName=name)


def test_a_protected_tag_key_has_no_other_spelling(api, user):
    protected = {"ForAnyValue:StringEquals": {"aws:TagKeys": "\u00e9quipe"}}
    one = user(statement("Allow", "rds:*"), statement("Deny", "rds:*", condition=protected))
    arn = api.cluster("demo")["DBClusterArn"]
    one.refusal(one.client("rds").remove_tags_from_resource, ResourceName=arn, TagKeys=["e\u0301quipe"])


def test_a_deny_covers_equivalent_spellings(api, user):
    watch = api.client("cloudwatch")
    for spelling in "caf\u00e9", "cafe\u0301":
        watch.put_metric_alarm(
            AlarmName=spelling, Namespace="AWS/RDS", MetricName="CPUUtilization", Statistic="Average", Period=60,
            EvaluationPeriods=1, Threshold=1, ComparisonOperator="GreaterThanThreshold")
    one = user(statement("Allow", "*"), statement("Deny", "*", "arn:aws:cloudwatch:*:*:alarm:caf\u00e9"))
    one.refusal(one.client("cloudwatch").delete_alarms, AlarmNames=["cafe\u0301"])
    watch.delete_alarms(AlarmNames=["caf\u00e9"])
