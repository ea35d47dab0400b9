# SPDX-License-Identifier: Apache-2.0
"""Access to a key depends on its policy and the caller's policies, including when RDS uses it on the caller's behalf.
"""

import json

import pytest
from botocore.exceptions import ClientError

from conftest import ONCE, PASSWORD
from test_policies import statement, user  # noqa: F401

ACCOUNT = "arn:aws:iam::123456789012:"
THROUGH_RDS = {"StringEquals": {"kms:ViaService": "rds.us-east-1.amazonaws.com"}}


def to(name, effect, action, condition=None):
    return statement(effect, action, condition=condition) | {"Principal": {"AWS": ACCOUNT + name}}


class Key:
    def __init__(self, kms):
        self.kms, self.arn = kms, kms.create_key()["KeyMetadata"]["Arn"]
        self.text = {"KeyId": self.arn, "Plaintext": b"x"}

    def set(self, *statements):
        self.kms.put_key_policy(KeyId=self.arn, Policy=json.dumps({"Version": "2012-10-17", "Statement": statements}))


@pytest.fixture
def key(api):
    key = Key(api.client("kms"))
    yield key
    key.kms.schedule_key_deletion(KeyId=key.arn)


def test_a_key_policy_can_exclude_administrators(key, user):
    admin = user(statement("Allow", "*"))
    kms = admin.client("kms")
    sealed = kms.encrypt(**key.text)["CiphertextBlob"]
    key.set(to("user/other", "Allow", "kms:*"))
    assert "no resource-based policy allows the kms:Decrypt" in admin.refusal(kms.decrypt, CiphertextBlob=sealed)
    admin.refusal(kms.put_key_policy, KeyId=key.arn, Policy=json.dumps({"Statement": to("root", "Allow", "kms:*")}))
    # The first key is never locked out.
    key.set(to("root", "Allow", "kms:*"), to(f"user/{admin.name}", "Deny", "kms:Decrypt"))
    kms.encrypt(**key.text)
    assert "explicit deny in a resource-based policy" in admin.refusal(kms.decrypt, CiphertextBlob=sealed)


def test_a_user_named_in_the_key_policy_needs_no_other_policy(key, user):
    app = user(statement("Allow", "rds:DescribeDBClusters"))
    kms = app.client("kms")
    assert "no identity-based policy" in app.refusal(kms.encrypt, **key.text)
    key.set(to(f"user/{app.name}", "Allow", "kms:Encrypt", {"StringEquals": {"kms:EncryptionContext:Team": "web"}}))
    kms.encrypt(**key.text, EncryptionContext={"Team": "web"})
    app.refusal(kms.encrypt, **key.text, EncryptionContext={"Team": "other"})
    app.refusal(kms.encrypt, **key.text)


def test_a_session_stays_within_its_limits(api, key):
    iam, name = api.client("iam"), api.name("role")
    trust = {"Statement": {"Effect": "Allow", "Principal": {"AWS": ACCOUNT + "root"}, "Action": "sts:AssumeRole"}}
    role = iam.create_role(RoleName=name, AssumeRolePolicyDocument=json.dumps(trust))["Role"]["Arn"]
    key.set(to(f"role/{name}", "Allow", "kms:*"))
    limits = json.dumps({"Statement": statement("Allow", "kms:DescribeKey")})
    keys = api.client("sts").assume_role(RoleArn=role, RoleSessionName="job", Policy=limits)["Credentials"]
    kms = api.client(
        "kms", ONCE, aws_access_key_id=keys["AccessKeyId"], aws_secret_access_key=keys["SecretAccessKey"],
        aws_session_token=keys["SessionToken"])
    kms.describe_key(KeyId=key.arn)
    with pytest.raises(ClientError, match="AccessDeniedException"):
        kms.encrypt(**key.text)
    iam.delete_role(RoleName=name)


@pytest.mark.parametrize("wrong, said", [
    (statement("Allow", "kms:*"), "Principal is missing"),
    (statement("Deny", "kms:*") | {"NotPrincipal": {"AWS": ACCOUNT + "root"}}, "has 'NotPrincipal'"),
    (to("root", "Deny", "kms:*", {"Sometimes": {"aws:userid": "x"}}), "not a supported operator")])
def test_a_policy_that_is_not_understood_is_refused(key, wrong, said):
    with pytest.raises(key.kms.exceptions.MalformedPolicyDocumentException, match=said):
        key.set(wrong)


def test_access_to_data_requires_access_to_its_key(api, key, user):
    dba = user(statement("Allow", "rds:*"))
    rds, cluster, snapshot, copy = dba.client("rds"), api.name(), api.name("s"), api.name()
    new = {"Engine": "aurora-postgresql", "DBClusterIdentifier": copy}
    api.create(cluster=cluster, KmsKeyId=key.arn)
    api.rds.create_db_cluster_snapshot(DBClusterIdentifier=cluster, DBClusterSnapshotIdentifier=snapshot)
    api.wait("db_cluster_snapshot_available", DBClusterSnapshotIdentifier=snapshot)
    for call, parameters in [
            (rds.create_db_cluster, new | {"MasterUsername": "app", "MasterUserPassword": PASSWORD, "KmsKeyId": key.arn}),
            (rds.restore_db_cluster_from_snapshot, new | {"SnapshotIdentifier": snapshot}),
            # Choosing another key for the result does not bypass the source's key.
            (rds.restore_db_cluster_from_snapshot, new | {"SnapshotIdentifier": snapshot, "KmsKeyId": "alias/aws/rds"}),
            (rds.copy_db_cluster_snapshot, {
                "SourceDBClusterSnapshotIdentifier": snapshot, "TargetDBClusterSnapshotIdentifier": copy}),
            (rds.restore_db_cluster_to_point_in_time, {
                "DBClusterIdentifier": copy, "SourceDBClusterIdentifier": cluster, "RestoreType": "copy-on-write",
                "UseLatestRestorableTime": True})]:
        with pytest.raises(rds.exceptions.KMSKeyNotAccessibleFault, match=f"kms:DescribeKey on resource: {key.arn}"):
            call(**parameters)
    # Anyone may use the region's own key.
    rds.create_db_cluster(**new, MasterUsername="app", MasterUserPassword=PASSWORD, KmsKeyId="alias/aws/rds")
    api.delete(copy)

    key.set(to(f"user/{dba.name}", "Allow", ["kms:DescribeKey", "kms:CreateGrant"], THROUGH_RDS))
    dba.refusal(dba.client("kms").describe_key, KeyId=key.arn)
    assert rds.restore_db_cluster_from_snapshot(**new, SnapshotIdentifier=snapshot)["DBCluster"]["KmsKeyId"] == key.arn
    api.wait("db_cluster_available", DBClusterIdentifier=copy)
    api.delete(copy)
    api.rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=snapshot)
    api.delete(cluster)
