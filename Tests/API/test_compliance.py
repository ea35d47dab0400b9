# SPDX-License-Identifier: Apache-2.0
"""AWS Config rules and `borealis compliance`: a lax cluster fails, a hardened one passes, and the verdicts are
accurate."""

import contextlib
import json

import pymysql
import pytest

from conftest import ONCE
from harness.region import until
from test_clusters import ask, authority
from test_proxies import available, create as create_proxy
from test_resources import refused

CLUSTER, INSTANCE = "AWS::RDS::DBCluster", "AWS::RDS::DBInstance"


def verdicts(api, kind, name):
    """Whether a resource complies, by rule."""
    results = api.client("config").get_compliance_details_by_resource(ResourceType=kind, ResourceId=name)["EvaluationResults"]
    return {
        result["EvaluationResultIdentifier"]["EvaluationResultQualifier"]["ConfigRuleName"]: result["ComplianceType"] == "COMPLIANT"
        for result in results}


def failures(api, kind, name):
    return {rule for rule, complies in verdicts(api, kind, name).items() if not complies}


def test_a_lax_cluster_fails(api):
    assert failures(api, CLUSTER, "demo") == {
        "rds-cluster-encrypted-with-cmk", "rds-cluster-iam-authentication-enabled", "rds-cluster-master-password-rotated",
        "rds-cluster-default-admin-check", "rds-cluster-backup-retention-check", "aurora-last-backup-recovery-point-created",
        "rds-cluster-multi-az-enabled", "rds-cluster-deletion-protection-enabled", "rds-cluster-activity-stream-enabled",
        "rds-cluster-event-notifications-configured"}
    found = verdicts(api, INSTANCE, "demo-1")
    assert found["rds-instance-encrypted-in-transit"] is False
    [demo] = [cluster for cluster in api.region.status()["clusters"] if cluster["id"] == "demo"]
    assert found["rds-storage-encrypted"] is demo["writer"]["isCacheEncrypted"]


@pytest.mark.long
def test_a_hardened_cluster_passes(api):
    """A MariaDB cluster that requires TLS can still be managed: it gets its database, a reader and a new password."""
    rds, kms, sns, name = api.rds, api.client("kms"), api.client("sns"), api.name()
    key = kms.create_key()["KeyMetadata"]["KeyId"]
    assert verdicts(api, "AWS::KMS::Key", key) == {"cmk-backing-key-rotation-enabled": False}
    kms.enable_key_rotation(KeyId=key)
    assert verdicts(api, "AWS::KMS::Key", key) == {"cmk-backing-key-rotation-enabled": True}
    rds.create_db_cluster_parameter_group(
        DBClusterParameterGroupName=name, DBParameterGroupFamily="aurora-mysql10.11", Description="d")
    rds.modify_db_cluster_parameter_group(DBClusterParameterGroupName=name, Parameters=[
        {"ParameterName": "require_secure_transport", "ParameterValue": "1", "ApplyMethod": "pending-reboot"}])
    api.create(
        "aurora-mysql", name, zone="us-east-1a", DatabaseName="shop", KmsKeyId=key, ManageMasterUserPassword=True,
        EnableIAMDatabaseAuthentication=True, BackupRetentionPeriod=7, DeletionProtection=True, DBClusterParameterGroupName=name)
    topic = sns.create_topic(Name=name)["TopicArn"]
    rds.create_event_subscription(SubscriptionName=name, SnsTopicArn=topic, SourceType="db-cluster", SourceIds=[name])
    try:
        rds.start_activity_stream(ResourceArn=api.cluster(name)["DBClusterArn"], Mode="async", KmsKeyId=key, ApplyImmediately=True)
        until("the stream has started", lambda: api.cluster(name)["ActivityStreamStatus"] == "started")
        api.wait("db_cluster_available", DBClusterIdentifier=name)
        rds.create_db_instance(
            DBInstanceIdentifier=f"{name}-2", DBClusterIdentifier=name, Engine="aurora-mysql", DBInstanceClass="db.r6g.large",
            AvailabilityZone="us-east-1b")
        api.wait("db_instance_available", DBInstanceIdentifier=f"{name}-2")
        # Avoids waiting a minute for the first automatic backup.
        rds.create_db_cluster_snapshot(DBClusterSnapshotIdentifier=name, DBClusterIdentifier=name)
        api.wait("db_cluster_snapshot_available", DBClusterSnapshotIdentifier=name)
        rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=name)
        until(
            "the cluster is compliant",
            lambda: not failures(api, CLUSTER, name), context=lambda: failures(api, CLUSTER, name))
        assert verdicts(api, CLUSTER, name).keys() == verdicts(api, CLUSTER, "demo").keys()

        def password():
            secret = api.client("secretsmanager").get_secret_value(SecretId=api.cluster(name)["MasterUserSecret"]["SecretArn"])
            return json.loads(secret["SecretString"])["password"]

        old = password()
        rds.modify_db_cluster(DBClusterIdentifier=name, RotateMasterUserPassword=True, ApplyImmediately=True)
        until("the password has changed", lambda: password() != old)
        assert verdicts(api, INSTANCE, f"{name}-1")["rds-instance-encrypted-in-transit"]
        assert ask(api, name, "SELECT 1", password=password(), ssl_ca=authority(api)) == 1
        with pytest.raises(pymysql.err.OperationalError, match="insecure transport|Access denied"):
            ask(api, name, "SELECT 1", password=password(), ssl_disabled=True)
    finally:
        rds.delete_event_subscription(SubscriptionName=name)
        sns.delete_topic(TopicArn=topic)
        rds.modify_db_cluster(DBClusterIdentifier=name, DeletionProtection=False, ApplyImmediately=True)
        api.wait("db_cluster_available", DBClusterIdentifier=name)
        api.delete(name)
        rds.delete_db_cluster_parameter_group(DBClusterParameterGroupName=name)
        kms.schedule_key_deletion(KeyId=key, PendingWindowInDays=7)


def test_proxies(api):
    name = create_proxy(api)["DBProxyName"]
    try:
        assert verdicts(api, "AWS::RDS::DBProxy", name) == {"rds-proxy-tls-encryption": False}
        available(api, name)
        api.rds.modify_db_proxy(DBProxyName=name, RequireTLS=True)
        assert verdicts(api, "AWS::RDS::DBProxy", name) == {"rds-proxy-tls-encryption": True}
    finally:
        api.rds.delete_db_proxy(DBProxyName=name)


def test_an_auditor_has_read_only_access(api):
    iam, name = api.client("iam"), api.name("u")
    made = json.loads(api.region.command("access-key", "create", name, "--json").stdout)
    keys = {"aws_access_key_id": made["accessKeyId"], "aws_secret_access_key": made["secretAccessKey"]}
    try:
        assert verdicts(api, "AWS::IAM::User", name) == {"access-keys-rotated": True, "iam-user-no-admin-access": False}
        iam.detach_user_policy(UserName=name, PolicyArn="arn:aws:iam::aws:policy/AdministratorAccess")
        refused(api.client("config", ONCE, **keys).describe_config_rules, "AccessDeniedException")
        iam.attach_user_policy(UserName=name, PolicyArn="arn:aws:iam::aws:policy/SecurityAudit")
        assert not failures(api, "AWS::IAM::User", name)
        assert api.client("config", ONCE, **keys).describe_compliance_by_config_rule()["ComplianceByConfigRules"]
        refused(api.client("rds", ONCE, **keys).delete_db_cluster, "AccessDenied", DBClusterIdentifier="none")
    finally:
        api.region.command("access-key", "delete", name)


@contextlib.contextmanager
def forged(trail):
    """Forges the caller's address in the first record, and restores it afterwards."""
    with open(sorted(trail.iterdir())[-1], "r+b") as file:
        place = file.readline().index(b"127.0.0.1")
        try:
            file.seek(place)
            file.write(b"9")
            file.flush()
            yield
        finally:
            file.seek(place)
            file.write(b"1")


def test_a_forged_trail(api):
    for _ in range(2):
        api.rds.describe_db_clusters()
    assert verdicts(api, "AWS::CloudTrail::Trail", "audit") == {"cloud-trail-log-file-validation-enabled": True}
    with forged(api.region.directory / "audit"):
        assert failures(api, "AWS::CloudTrail::Trail", "audit")


def test_rules_and_their_pages(api, postgres):
    config, rule = api.client("config"), "rds-cluster-deletion-protection-enabled"
    rules = {found["ConfigRuleName"]: found for found in config.describe_config_rules()["ConfigRules"]}
    assert rules[rule]["Scope"]["ComplianceResourceTypes"] == [CLUSTER] and "CM-3" in rules[rule]["Description"]
    pages = list(config.get_paginator("get_compliance_details_by_config_rule").paginate(
        ConfigRuleName=rule, ComplianceTypes=["NON_COMPLIANT"], PaginationConfig={"PageSize": 1}))
    [summary] = config.describe_compliance_by_config_rule(ConfigRuleNames=[rule])["ComplianceByConfigRules"]
    assert summary["Compliance"]["ComplianceContributorCount"]["CappedCount"] == len(pages) >= 2
    assert not config.describe_compliance_by_config_rule(ConfigRuleNames=[rule], ComplianceTypes=["COMPLIANT"])["ComplianceByConfigRules"]
    refused(config.describe_config_rules, "NoSuchConfigRuleException", ConfigRuleNames=["none"])
    refused(config.get_compliance_details_by_resource, "InvalidParameterValueException", ResourceType=CLUSTER)
    refused(config.get_compliance_details_by_config_rule, "InvalidParameterValueException", ConfigRuleName=rule, ComplianceTypes=["x"])
    refused(config.get_compliance_details_by_config_rule, "InvalidNextTokenException", ConfigRuleName=rule, NextToken="?")


def test_the_command(api):
    report = json.loads(api.region.command("compliance", "--json").stdout)
    failing = [rule["name"] for rule in report["rules"] if not all(finding["isCompliant"] for finding in rule["findings"])]
    assert "rds-cluster-default-admin-check" in failing
    result = api.region.command("compliance", "--check", check=False)
    assert result.returncode == 1 and "FAIL  demo: its master user is postgres" in result.stdout and "do not comply" in result.stderr
    api.region.command("compliance", "--check", *[word for name in failing for word in ("--skip", name)])
    assert "there is no rule none" in api.region.command("compliance", "--skip", "none", check=False).stderr
