# SPDX-License-Identifier: Apache-2.0
"""KMS through boto3, and clusters under keys that their customer rotates, disables and deletes."""

import datetime
import json
import signal
import subprocess

import pytest

from conftest import PASSWORD, running
from harness.region import Failed, kill, moment, until
from test_backups import ENGINE, restore
from test_clusters import ask
from test_resources import refused

LOCKED = "inaccessible-encryption-credentials-recoverable"


@pytest.fixture(scope="module")
def own():
    """A region that tests may stop and start."""
    with running("--no-demo") as api:
        yield api


def sealed(region, cluster):
    """The master key that a cluster's data key is sealed under, and its version."""
    with region.metadata() as database:
        text, = database.execute(
            "SELECT dataKey FROM volume WHERE id = (SELECT volume FROM cluster WHERE id = ?)", [cluster]).fetchone()
    wrapped = json.loads(text)
    return wrapped["masterKey"], wrapped["version"]


def state(region, name):
    return next(cluster for cluster in region.status()["clusters"] if cluster["id"] == name)


def restart(api, meanwhile=lambda: None):
    api.region.down()
    meanwhile()
    api.region.up()
    api.wait_answers()


def let_days_pass(region, days):
    """Simulates elapsed days by bringing the key ring's scheduled dates forward. The region must be stopped."""
    path = region.directory / "keys/keyring.json"
    ring = json.loads(path.read_text())
    for terms in [customer["terms"] for customer in ring["customers"]]:
        for name in {"deletion", "nextRotation"} & set(terms):
            then = datetime.datetime.fromisoformat(terms[name]) - datetime.timedelta(days=days)
            terms[name] = f"{then:%Y-%m-%dT%H:%M:%SZ}"
    path.write_text(json.dumps(ring))


def test_key_lifecycle(api):
    kms = api.client("kms")
    made = kms.create_key(Description="the first", Tags=[{"TagKey": "team", "TagValue": "web"}])["KeyMetadata"]
    key, arn, alias = made["KeyId"], made["Arn"], f"alias/{api.name('key')}"
    assert arn == f"arn:aws:kms:us-east-1:{api.environment['AWS_ACCOUNT_ID']}:key/{key}"
    assert (made["KeyState"], made["KeyManager"], made["KeySpec"]) == ("Enabled", "CUSTOMER", "SYMMETRIC_DEFAULT")
    kms.create_alias(AliasName=alias, TargetKeyId=arn)
    found = {a["AliasName"]: a for a in kms.list_aliases()["Aliases"]}
    assert found[alias]["TargetKeyId"] == key and "alias/aws/rds" in found
    assert [a["AliasName"] for a in kms.list_aliases(KeyId=key)["Aliases"]] == [alias]
    for name in (key, arn, alias, found[alias]["AliasArn"]):
        assert kms.describe_key(KeyId=name)["KeyMetadata"] == made
    assert {"KeyId": key, "KeyArn": arn} in kms.list_keys()["Keys"]

    kms.update_key_description(KeyId=key, Description="the second")
    kms.tag_resource(KeyId=key, Tags=[{"TagKey": "a", "TagValue": "1"}, {"TagKey": "team", "TagValue": "db"}])
    kms.untag_resource(KeyId=key, TagKeys=["a"])
    assert kms.describe_key(KeyId=key)["KeyMetadata"]["Description"] == "the second"
    assert kms.list_resource_tags(KeyId=key)["Tags"] == [{"TagKey": "team", "TagValue": "db"}]

    assert kms.get_key_rotation_status(KeyId=key)["KeyRotationEnabled"] is False
    kms.enable_key_rotation(KeyId=key, RotationPeriodInDays=180)
    status = kms.get_key_rotation_status(KeyId=key)
    assert (status["KeyRotationEnabled"], status["RotationPeriodInDays"]) == (True, 180)
    assert (status["NextRotationDate"] - made["CreationDate"]).days in (179, 180)
    kms.disable_key_rotation(KeyId=key)
    for _ in range(2):
        kms.rotate_key_on_demand(KeyId=key)
    page = kms.list_key_rotations(KeyId=key, Limit=1)
    assert page["Truncated"] and page["Rotations"][0]["RotationType"] == "ON_DEMAND"
    page = kms.list_key_rotations(KeyId=key, Limit=1, Marker=page["NextMarker"])
    assert not page["Truncated"] and len(page["Rotations"]) == 1

    kms.disable_key(KeyId=key)
    assert kms.describe_key(KeyId=key)["KeyMetadata"]["KeyState"] == "Disabled"
    gone = kms.schedule_key_deletion(KeyId=key, PendingWindowInDays=7)
    assert (gone["KeyId"], gone["KeyState"]) == (arn, "PendingDeletion")
    assert kms.describe_key(KeyId=key)["KeyMetadata"]["DeletionDate"] == gone["DeletionDate"]
    kms.cancel_key_deletion(KeyId=key)
    kms.enable_key(KeyId=key)
    assert kms.describe_key(KeyId=key)["KeyMetadata"]["Enabled"]
    kms.delete_alias(AliasName=alias)
    kms.schedule_key_deletion(KeyId=key)


def test_encryption_under_a_key(api):
    kms = api.client("kms")
    key = kms.create_key()["KeyMetadata"]
    context = {"purpose": "backup", "größe": "42"}
    sealed = kms.encrypt(KeyId=key["KeyId"], Plaintext=b"\0secret", EncryptionContext=context)["CiphertextBlob"]
    pair = kms.generate_data_key(KeyId=key["Arn"], KeySpec="AES_256")
    kms.rotate_key_on_demand(KeyId=key["KeyId"])
    opened = kms.decrypt(CiphertextBlob=sealed, EncryptionContext=context)
    assert (opened["Plaintext"], opened["KeyId"]) == (b"\0secret", key["Arn"])
    assert len(pair["Plaintext"]) == 32
    assert kms.decrypt(CiphertextBlob=pair["CiphertextBlob"], KeyId=key["KeyId"])["Plaintext"] == pair["Plaintext"]
    alone = kms.generate_data_key_without_plaintext(KeyId=key["KeyId"], NumberOfBytes=20)
    assert "Plaintext" not in alone and len(kms.decrypt(CiphertextBlob=alone["CiphertextBlob"])["Plaintext"]) == 20
    refused(kms.decrypt, "InvalidCiphertextException", CiphertextBlob=sealed)
    refused(kms.encrypt, "ValidationException", KeyId=key["KeyId"], Plaintext=b"x" * 4097)
    refused(kms.generate_data_key, "ValidationException", KeyId=key["KeyId"])
    # Only the region may use its own key.
    refused(kms.encrypt, "AccessDeniedException", KeyId="alias/aws/rds", Plaintext=b"x")
    refused(kms.disable_key, "AccessDeniedException", KeyId=kms.describe_key(KeyId="alias/aws/rds")["KeyMetadata"]["KeyId"])
    refused(kms.re_encrypt, "NotImplemented", CiphertextBlob=sealed, DestinationKeyId=key["KeyId"])
    kms.schedule_key_deletion(KeyId=key["KeyId"])


def test_a_cluster_under_a_key(own):
    """Covers creation, rotations, disabling the key while the cluster is running and stopped, and the next start."""
    kms, rds, region = own.client("kms"), own.rds, own.region
    key = kms.create_key()["KeyMetadata"]
    kms.create_alias(AliasName="alias/shop", TargetKeyId=key["KeyId"])
    name, plain = own.create(DatabaseName="shop", KmsKeyId="alias/shop"), own.name()
    ask(own, name, "CREATE TABLE t AS SELECT generate_series(1, 1000) n")
    for found in (own.cluster(name), own.instance(f"{name}-1")):
        assert (found["KmsKeyId"], found["StorageEncryptionType"]) == (key["Arn"], "sse-kms")
    rds.create_db_cluster(DBClusterIdentifier=plain, Engine=ENGINE, MasterUsername="app", MasterUserPassword=PASSWORD)
    own.wait("db_cluster_available", DBClusterIdentifier=plain)
    assert own.cluster(plain)["StorageEncryptionType"] == "sse-rds" and "KmsKeyId" not in own.cluster(plain)

    # A rotation reseals only the data keys under the rotated master key.
    assert [sealed(region, name), sealed(region, plain)[1]] == [(key["KeyId"], 1), 1]
    kms.rotate_key_on_demand(KeyId=key["KeyId"])
    assert [sealed(region, name), sealed(region, plain)[1]] == [(key["KeyId"], 2), 1]
    region.command("volume", "rotate-key")
    assert [sealed(region, name), sealed(region, plain)[1]] == [(key["KeyId"], 2), 2]
    restart(own)
    assert ask(own, name, "SELECT count(*) FROM t") == 1000

    # A running cluster continues without its master key, but cannot restart.
    kms.disable_key(KeyId=key["KeyId"])
    refused(rds.reboot_db_instance, "KMSKeyNotAccessibleFault", DBInstanceIdentifier=f"{name}-1")
    refused(rds.modify_db_instance, "KMSKeyNotAccessibleFault", DBInstanceIdentifier=f"{name}-1",
            DBInstanceClass="db.r6g.2xlarge", ApplyImmediately=True)
    with pytest.raises(Failed, match="is disabled"):
        region.command("failover", name)
    assert ask(own, name, "SELECT count(*) FROM t") == 1000
    restart(own)
    assert state(region, name)["status"] == "locked" and "is disabled" in state(region, name)["reason"]
    until(
        "the status changes",
        lambda: own.cluster(name)["Status"] == own.instance(f"{name}-1")["DBInstanceStatus"] == LOCKED, 30)
    refused(rds.start_db_cluster, "KMSKeyNotAccessibleFault", DBClusterIdentifier=name)
    with pytest.raises(Failed, match="is disabled"):
        region.command("volume", "open", "--cluster", name)
    # Storage is repaired all the same.
    region.command("volume", "replace", "c2")
    kms.enable_key(KeyId=key["KeyId"])
    until("the cluster is available", lambda: state(region, name)["status"] == "available")
    assert ask(own, name, "SELECT count(*) FROM t") == 1000

    until("the cluster is available", lambda: own.cluster(name)["Status"] == "available", 30)
    rds.stop_db_cluster(DBClusterIdentifier=name)
    until("the cluster has stopped", lambda: own.cluster(name)["Status"] == "stopped", 60)
    kms.disable_key(KeyId=key["KeyId"])
    refused(rds.start_db_cluster, "KMSKeyNotAccessibleFault", DBClusterIdentifier=name)
    kms.enable_key(KeyId=key["KeyId"])
    rds.start_db_cluster(DBClusterIdentifier=name)
    own.wait("db_instance_available", DBInstanceIdentifier=f"{name}-1")
    assert ask(own, name, "SELECT count(*) FROM t") == 1000
    for cluster in (name, plain):
        own.delete(cluster)


@pytest.mark.long
def test_a_key_ring_that_lacks_one_key_stops_only_its_cluster(own):
    path = own.region.directory / "keys/keyring.json"
    other, outdated = own.create(), path.read_text()
    name = own.create(KmsKeyId=own.client("kms").create_key()["KeyMetadata"]["KeyId"])
    current = path.read_text()
    restart(own, lambda: path.write_text(outdated))
    until("the other cluster is available", lambda: state(own.region, other)["status"] == "available")
    assert state(own.region, name)["status"] == "locked"
    # Neither key ring would then open both clusters.
    assert "restore its newest copy" in own.region.command("volume", "rotate-key", check=False).stderr
    assert path.read_text() == outdated
    restart(own, lambda: path.write_text(current))
    until("the cluster is available", lambda: state(own.region, name)["status"] == "available")


@pytest.mark.long
def test_an_old_copy_of_the_key_ring_is_not_rotated(own):
    """It would get a second, different version 2."""
    kms, path = own.client("kms"), own.region.directory / "keys/keyring.json"
    key = kms.create_key()["KeyMetadata"]["KeyId"]
    kms.enable_key_rotation(KeyId=key)
    name = own.create(KmsKeyId=key)
    own.region.down()
    let_days_pass(own.region, 366)
    outdated = path.read_text()
    own.region.up()
    until("the data key is sealed anew", lambda: sealed(own.region, name) == (key, 2))
    current = path.read_text()

    own.region.down()
    path.write_text(outdated)
    assert "lacks version 2" in own.region.command("up", "--detach").stderr
    own.wait_answers()
    with pytest.raises(kms.exceptions.KMSInvalidStateException, match="lacks version 2"):
        kms.rotate_key_on_demand(KeyId=key)
    until("the rotation is put off", lambda: own.region.has_logged("cannot rotate the master keys"))
    assert path.read_text() == outdated
    restart(own, lambda: path.write_text(current))
    own.delete(name)


@pytest.mark.long
def test_a_recovery_rotates_no_key_before_it_has_found_the_backups(own):
    kms = own.client("kms")
    kms.enable_key_rotation(KeyId=kms.create_key()["KeyMetadata"]["KeyId"])
    with running("--no-demo", "--keyring", own.region.directory / "keys/keyring.json") as heir:
        restart(heir, lambda: let_days_pass(heir.region, 366))
        heir.region.wait_logged("region", "has none of the lost region's backups")
        assert not heir.region.has_logged("a master key was rotated")


@pytest.mark.long
def test_lost_access_keys_are_not_replaced_silently(own):
    path = own.region.directory / "keys/access.json"
    keys = path.read_text()
    own.region.down()
    path.rename(path.with_suffix(".away"))
    own.region.command("up", "--detach", "--timeout", 5, check=False)
    until("the reason is given", lambda: any(
        "access.json is missing" in (process.get("reason") or "") for process in own.region.status()["processes"]))
    restart(own, lambda: path.with_suffix(".away").rename(path))
    assert path.read_text() == keys


@pytest.mark.long
def test_a_key_is_disabled_during_a_backtrack(own):
    """The backtrack completes once the key is enabled again."""
    kms, region = own.client("kms"), own.region
    key = kms.create_key()["KeyMetadata"]["KeyId"]
    name = own.create(DatabaseName="shop", KmsKeyId=key)
    ask(own, name, "CREATE TABLE t AS SELECT generate_series(1, 1000) n")
    then = moment()
    moment()
    ask(own, name, "DROP TABLE t")
    # A frozen engine holds the backtrack just before it switches volumes.
    before = state(region, name)
    kill(before["writer"]["pid"], signal.SIGSTOP)
    try:
        backtrack = subprocess.Popen([region.program, "backtrack", "--cluster", name, "--to", then, "--data", region.directory])
        until("the backtrack stops the engine", lambda: state(region, name)["status"] == "backtracking")
        kms.disable_key(KeyId=key)
    finally:
        kill(before["writer"]["pid"], signal.SIGCONT)
    until("the volume is switched", lambda: state(region, name)["volume"] != before["volume"])
    until("the API reports the lock", lambda: own.cluster(name)["Status"] == LOCKED)
    kms.enable_key(KeyId=key)
    until("the cluster is available", lambda: state(region, name)["status"] == own.cluster(name)["Status"] == "available")
    backtrack.wait(60)
    assert ask(own, name, "SELECT count(*) FROM t") == 1000
    own.delete(name)


@pytest.mark.long
def test_a_key_is_deleted_only_when_no_data_needs_it(own):
    """A snapshot is restored under another key, and blocks the overdue deletion of its own key."""
    kms, rds, region = own.client("kms"), own.rds, own.region
    first, second, unused, yearly = [kms.create_key()["KeyMetadata"]["KeyId"] for _ in range(4)]
    name, copy = own.create(DatabaseName="shop", KmsKeyId=first), own.name()
    ask(own, name, "CREATE TABLE t AS SELECT generate_series(1, 1000) n")
    rds.create_db_cluster_snapshot(DBClusterIdentifier=name, DBClusterSnapshotIdentifier=name)
    own.wait("db_cluster_snapshot_available", DBClusterSnapshotIdentifier=name)
    snapshot = rds.describe_db_cluster_snapshots(DBClusterSnapshotIdentifier=name)["DBClusterSnapshots"][0]
    assert (snapshot["KmsKeyId"].endswith(first), snapshot["StorageEncryptionType"]) == (True, "sse-kms")
    rds.restore_db_cluster_from_snapshot(
        DBClusterIdentifier=copy, SnapshotIdentifier=name, Engine=ENGINE, KmsKeyId=second)
    restore(own, [copy])
    assert ask(own, copy, "SELECT count(*) FROM t") == 1000 and sealed(region, copy) == (second, 1)
    for cluster in (name, copy):
        own.delete(cluster)

    kms.enable_key_rotation(KeyId=yearly)
    for key in (first, unused):
        kms.schedule_key_deletion(KeyId=key, PendingWindowInDays=7)
    refused(rds.restore_db_cluster_from_snapshot, "KMSKeyNotAccessibleFault", DBClusterIdentifier=copy,
            SnapshotIdentifier=name, Engine=ENGINE, KmsKeyId=second)
    restart(own, lambda: let_days_pass(region, 365))

    def keys():
        return {key["KeyId"] for key in kms.list_keys()["Keys"]}
    until("the unused key is gone", lambda: unused not in keys(), 60)
    assert first in keys()
    until("the key is rotated", lambda: kms.list_key_rotations(KeyId=yearly)["Rotations"], 60)
    assert [r["RotationType"] for r in kms.list_key_rotations(KeyId=yearly)["Rotations"]] == ["AUTOMATIC"]
    # Deleting the snapshot removes the last use of the key.
    rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=name)
    until("the snapshot's key is gone", lambda: first not in keys(), 60, context=region.describe)


@pytest.mark.long
def test_commands_say_why_a_cluster_has_no_writer(own):
    kms, rds, region = own.client("kms"), own.rds, own.region
    key = kms.create_key()["KeyMetadata"]["KeyId"]
    name = own.create(KmsKeyId=key)
    region.command("backup", "create", name, "--cluster", name)
    needs_writer = ["failover", "volume stat", "fault crash-writer"]
    misleading = {}

    def expect(remedy, *commands):
        for command in commands:
            said = region.command(*command.split(), "--cluster", name, check=False).stderr.strip()
            if not said.endswith(remedy):
                misleading[remedy, command] = said

    rds.stop_db_cluster(DBClusterIdentifier=name)
    until("the cluster has stopped", lambda: own.cluster(name)["Status"] == "stopped", 60)
    expect("start-db-cluster` first)", *needs_writer, "instance add")
    rds.start_db_cluster(DBClusterIdentifier=name)
    own.wait("db_cluster_available", DBClusterIdentifier=name)

    kms.disable_key(KeyId=key)
    restart(own)
    expect("(enable it)", *needs_writer, "instance add --timeout 1", f"backup restore copy --time {moment()}")
    kms.enable_key(KeyId=key)
    assert not misleading
    until("the cluster is available", lambda: state(region, name)["status"] == own.cluster(name)["Status"] == "available")

    rds.delete_db_instance(DBInstanceIdentifier=f"{name}-1")
    own.wait("db_instance_deleted", DBInstanceIdentifier=f"{name}-1")
    expect(f"instance add --cluster {name}`)", *needs_writer, "volume open")
    assert not misleading
    region.command("backup", "delete", name)
    own.delete(name)


@pytest.mark.long
@pytest.mark.parametrize("layout", ["compact", "zones"])
def test_a_creation_whose_key_is_disabled_does_not_block_a_replacement(layout):
    with running("--no-demo", layout=layout) as api:
        region, kms = api.region, api.client("kms")
        key = kms.create_key()["KeyMetadata"]["KeyId"]
        assert region.perform(
            "ensureCluster", cluster="shop", engine="postgres", port=5432, superuser="app", password=PASSWORD, masterKey=key)
        kms.disable_key(KeyId=key)
        assert region.perform("ensureInstance", cluster="shop", instance="shop-1")
        region.command("volume", "replace", "b2", timeout=60)
        kms.enable_key(KeyId=key)
        region.wait_available()
