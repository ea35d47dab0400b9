# SPDX-License-Identifier: Apache-2.0
"""Snapshots and restoring with a real engine, from the first row to a cluster that has been deleted."""

import contextlib
import datetime
import time

import pytest

from harness.region import until
from test_clusters import ask
from test_resources import refused

ENGINE = "aurora-postgresql"


@pytest.fixture(scope="module")
def shop(api):
    """A cluster with a table, and a snapshot named <cluster>-first. The last test in this file deletes both."""
    name = api.create(DatabaseName="shop", BackupRetentionPeriod=3)
    ask(api, name, "CREATE TABLE orders AS SELECT generate_series(1, 1000) n")
    made = api.rds.create_db_cluster_snapshot(
        DBClusterIdentifier=name, DBClusterSnapshotIdentifier=f"{name}-First", Tags=[{"Key": "why", "Value": "test"}])
    assert made["DBClusterSnapshot"]["Status"] == "creating"
    api.wait("db_cluster_snapshot_available", DBClusterSnapshotIdentifier=f"{name}-first")
    return name


def restore(api, clusters):
    """Adds an instance to each restored cluster and waits for all of them."""
    for name in clusters:
        api.wait("db_cluster_available", DBClusterIdentifier=name)
        assert api.cluster(name)["DBClusterMembers"] == []
        api.rds.create_db_instance(
            DBInstanceIdentifier=f"{name}-1", DBClusterIdentifier=name, Engine=ENGINE, DBInstanceClass="db.r6g.large")
    for name in clusters:
        api.wait("db_instance_available", DBInstanceIdentifier=f"{name}-1")


def test_describe_a_snapshot_and_its_cluster(api, shop):
    rds, cluster = api.rds, api.cluster(shop)
    found = rds.describe_db_cluster_snapshots(DBClusterIdentifier=shop, SnapshotType="manual")["DBClusterSnapshots"]
    assert [s["DBClusterSnapshotIdentifier"] for s in found] == [f"{shop}-first"]
    snapshot = found[0]
    assert (snapshot["SnapshotType"], snapshot["PercentProgress"], snapshot["Engine"]) == ("manual", 100, ENGINE)
    assert snapshot["DbClusterResourceId"] == cluster["DbClusterResourceId"] and snapshot["MasterUsername"] == "app"
    # It is the newest backup as well.
    assert cluster["EarliestRestorableTime"] <= snapshot["SnapshotCreateTime"] <= cluster["LatestRestorableTime"]
    arn = snapshot["DBClusterSnapshotArn"]
    assert rds.describe_db_cluster_snapshots(DBClusterSnapshotIdentifier=arn)["DBClusterSnapshots"] == [snapshot]
    rds.add_tags_to_resource(ResourceName=arn, Tags=[{"Key": "who", "Value": "me"}])
    rds.remove_tags_from_resource(ResourceName=arn, TagKeys=["why"])
    assert rds.list_tags_for_resource(ResourceName=arn)["TagList"] == [{"Key": "who", "Value": "me"}]
    # Terraform asks for this one whenever it reads a snapshot.
    attributes = rds.describe_db_cluster_snapshot_attributes(DBClusterSnapshotIdentifier=f"{shop}-first")
    attributes = attributes["DBClusterSnapshotAttributesResult"]["DBClusterSnapshotAttributes"]
    assert [(a["AttributeName"], a.get("AttributeValues", [])) for a in attributes] == [("restore", [])]
    assert api.messages(f"{shop}-first", "db-cluster-snapshot") == [
        "Creating manual cluster snapshot.", "Manual cluster snapshot created."]
    for name, value, count in [("snapshot-type", "manual", 1), ("engine", ENGINE, 1),
                               ("db-cluster-snapshot-id", f"{shop}-first", 1), ("db-cluster-id", "nobody", 0)]:
        filters = [{"Name": name, "Values": [value]}, {"Name": "db-cluster-id", "Values": [cluster["DBClusterArn"]]}]
        found = rds.describe_db_cluster_snapshots(Filters=filters, SnapshotType="manual")["DBClusterSnapshots"]
        assert len(found) == count, name


def test_a_copy(api, shop):
    """Copies a snapshot the way Terraform's aws_rds_cluster_snapshot_copy does."""
    name, tags = f"{shop}-copy", [{"Key": "a", "Value": "1"}]
    arn = api.rds.describe_db_cluster_snapshots(
        DBClusterSnapshotIdentifier=f"{shop}-first")["DBClusterSnapshots"][0]["DBClusterSnapshotArn"]
    api.rds.copy_db_cluster_snapshot(
        SourceDBClusterSnapshotIdentifier=arn, TargetDBClusterSnapshotIdentifier=name, CopyTags=True, Tags=tags)
    api.wait("db_cluster_snapshot_available", DBClusterSnapshotIdentifier=name)
    copy = api.rds.describe_db_cluster_snapshots(DBClusterSnapshotIdentifier=name)["DBClusterSnapshots"][0]
    assert copy["SourceDBClusterSnapshotArn"] == arn and tags[0] in copy["TagList"]
    assert f"{name} " in api.region.command("backup", "list").stdout
    api.rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=name)
    api.wait("db_cluster_snapshot_deleted", DBClusterSnapshotIdentifier=name)


@pytest.mark.long
def test_only_a_snapshot_without_tags_gets_those_of_its_cluster(api):
    """Otherwise Terraform's next plan removes the tags that it did not ask for."""
    inherited, own = [{"Key": "team", "Value": "web"}], [{"Key": "why", "Value": "test"}]
    name = api.create(CopyTagsToSnapshot=True, Tags=inherited)
    for snapshot, given, expected in [(f"{name}-plain", [], inherited), (f"{name}-tagged", own, own)]:
        made = api.rds.create_db_cluster_snapshot(DBClusterIdentifier=name, DBClusterSnapshotIdentifier=snapshot, Tags=given)
        assert made["DBClusterSnapshot"]["TagList"] == expected
        api.rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=snapshot)
    api.delete(name)


def test_a_snapshot_is_not_shared(api, shop):
    refused(api.once.modify_db_cluster_snapshot_attribute, "NotImplemented", DBClusterSnapshotIdentifier=f"{shop}-first",
            AttributeName="restore", ValuesToAdd=["all"])


def test_snapshots_created_on_the_command_line(api, shop):
    """The API sees the command line's snapshots and deletions, and vice versa."""
    name = f"{shop}-other"

    def names():
        found = api.rds.describe_db_cluster_snapshots(DBClusterIdentifier=shop, SnapshotType="manual")["DBClusterSnapshots"]
        return {s["DBClusterSnapshotIdentifier"] for s in found}
    for delete in [lambda: api.region.command("backup", "delete", name),
                   lambda: api.rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=name)]:
        api.region.command("backup", "create", name, "--cluster", shop)
        until("the snapshot is listed", lambda: name in names(), 30)
        delete()
        api.wait("db_cluster_snapshot_deleted", DBClusterSnapshotIdentifier=name)
    assert name not in api.region.command("backup", "list").stdout and names() == {f"{shop}-first"}


def test_a_snapshot_that_is_replaced_on_the_command_line(api, shop):
    """The API may never see that the name was free. A copy that is requested meanwhile must not be made for ever."""
    name, copy = f"{shop}-nightly", f"{shop}-kept"

    def listed():
        found = api.rds.describe_db_cluster_snapshots(DBClusterIdentifier=shop, SnapshotType="manual")["DBClusterSnapshots"]
        return {s["DBClusterSnapshotIdentifier"]: s for s in found if s["DBClusterSnapshotIdentifier"] != f"{shop}-first"}
    api.region.command("backup", "create", name, "--cluster", shop)
    old = until("the snapshot is listed", lambda: listed().get(name), 30)["SnapshotCreateTime"]
    api.region.command("backup", "delete", name)
    api.region.command("backup", "create", name, "--cluster", shop)
    with contextlib.suppress(api.rds.exceptions.DBClusterSnapshotNotFoundFault):
        api.rds.copy_db_cluster_snapshot(SourceDBClusterSnapshotIdentifier=name, TargetDBClusterSnapshotIdentifier=copy)
    until("the new one is listed", lambda: listed().get(name, {}).get("SnapshotCreateTime", old) > old, 30)
    until("no copy is under way", lambda: {s["Status"] for s in listed().values()} == {"available"}, 30)
    assert listed().keys() <= {name, copy}
    for each in listed():
        api.rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=each)
        api.wait("db_cluster_snapshot_deleted", DBClusterSnapshotIdentifier=each)


def test_restoring(api, shop):
    """A snapshot restores the data as of its creation. A point-in-time restore has everything committed up to a second
    before that time, and nothing after it."""
    rds, (snapshot, moment) = api.rds, [api.name() for _ in range(2)]
    ask(api, shop, "INSERT INTO orders SELECT generate_series(1001, 1500)")
    time.sleep(1.5)  # The log gets a timestamp about once a second.
    then = datetime.datetime.now(datetime.timezone.utc)
    ask(api, shop, "DELETE FROM orders WHERE n % 2 = 0")
    made = rds.restore_db_cluster_from_snapshot(
        DBClusterIdentifier=snapshot, SnapshotIdentifier=f"{shop}-first", Engine=ENGINE, Port=5433, DeletionProtection=True,
        Tags=[{"Key": "a", "Value": "1"}])["DBCluster"]
    assert (made["Status"], made["MasterUsername"], made["DatabaseName"]) == ("creating", "app", "shop")
    assert (made["Port"], made["BackupRetentionPeriod"], made["DeletionProtection"]) == (5433, 3, True)
    rds.restore_db_cluster_to_point_in_time(
        DBClusterIdentifier=moment, SourceDBClusterIdentifier=shop, RestoreToTime=then)
    restore(api, [snapshot, moment])
    # With the source's password.
    assert [ask(api, name, "SELECT count(*) FROM orders") for name in (snapshot, moment, shop)] == [1000, 1500, 750]
    # The restored clusters are independent.
    ask(api, moment, "DROP TABLE orders")
    assert ask(api, shop, "SELECT count(*) FROM orders") == 750
    rds.modify_db_cluster(DBClusterIdentifier=snapshot, DeletionProtection=False)
    api.wait("db_cluster_available", DBClusterIdentifier=snapshot)
    for name in (snapshot, moment):
        api.delete(name)


def test_a_clone(api, shop):
    """A clone has the current data, cannot be made for another point in time, and uses the requested key."""
    name = api.name()
    wish = {"DBClusterIdentifier": name, "SourceDBClusterIdentifier": shop, "RestoreType": "copy-on-write"}
    refused(api.rds.restore_db_cluster_to_point_in_time, "InvalidParameterCombination", **wish,
            RestoreToTime=api.cluster(shop)["LatestRestorableTime"])
    key = api.client("kms").create_key()["KeyMetadata"]["Arn"]
    ask(api, shop, "CREATE TABLE newest AS SELECT 42 n")
    api.rds.restore_db_cluster_to_point_in_time(**wish, UseLatestRestorableTime=True, KmsKeyId=key)
    api.wait("db_cluster_available", DBClusterIdentifier=name)
    ask(api, shop, "DROP TABLE newest")
    restore(api, [name])
    assert ask(api, name, "SELECT n FROM newest") == 42
    clone = api.cluster(name)
    assert clone["KmsKeyId"] == key and clone["CloneGroupId"] == api.cluster(shop)["CloneGroupId"]
    api.delete(name)


@pytest.mark.long
def test_an_automated_snapshot(api, shop):
    """One is taken daily at the start of the backup window, set here to the first restorable minute."""
    rds, name, minute = api.rds, api.name(), datetime.timedelta(minutes=1)
    begin = api.cluster(shop)["EarliestRestorableTime"].replace(second=0, microsecond=0) + minute
    time.sleep(max(0, (begin - datetime.datetime.now(datetime.timezone.utc)).total_seconds()))
    # This is also the newest backup, so it must not be taken before that minute.
    rds.create_db_cluster_snapshot(DBClusterIdentifier=shop, DBClusterSnapshotIdentifier=f"{name}-now")
    api.wait("db_cluster_snapshot_available", DBClusterSnapshotIdentifier=f"{name}-now")
    until("the restorable time advances", lambda: api.cluster(shop)["LatestRestorableTime"] >= begin, 30)
    far = begin + 720 * minute
    rds.modify_db_cluster(
        DBClusterIdentifier=shop, PreferredBackupWindow=f"{begin:%H:%M}-{begin + 30 * minute:%H:%M}",
        PreferredMaintenanceWindow=f"{far:%a:%H:%M}-{far + 30 * minute:%a:%H:%M}")
    api.wait("db_cluster_available", DBClusterIdentifier=shop)
    found = rds.describe_db_cluster_snapshots(DBClusterIdentifier=shop, SnapshotType="automated")["DBClusterSnapshots"]
    assert [(s["DBClusterSnapshotIdentifier"], s["SnapshotCreateTime"]) for s in found] == [
        (f"rds:{shop}-{begin:%Y-%m-%d-%H-%M}", begin)]
    # An automated snapshot is kept by copying it.
    rds.copy_db_cluster_snapshot(
        SourceDBClusterSnapshotIdentifier=found[0]["DBClusterSnapshotArn"], TargetDBClusterSnapshotIdentifier=name)
    api.wait("db_cluster_snapshot_available", DBClusterSnapshotIdentifier=name)
    rds.restore_db_cluster_from_snapshot(DBClusterIdentifier=name, SnapshotIdentifier=name, Engine=ENGINE)
    restore(api, [name])
    assert ask(api, name, "SELECT count(*) FROM orders") in (1000, 1500, 750)
    api.delete(name)
    for snapshot in (name, f"{name}-now"):
        rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=snapshot)
        api.wait("db_cluster_snapshot_deleted", DBClusterSnapshotIdentifier=snapshot)


def test_a_deleted_cluster_can_be_restored(api, shop):
    """Restores from the final snapshot, which has the last commit, and from retained backups, even if these are deleted
    before the new clusters have their data."""
    rds, last, names = api.rds, f"{shop}-last", [api.name() for _ in range(2)]
    resource = api.cluster(shop)["DbClusterResourceId"]
    ask(api, shop, "CREATE TABLE goodbye AS SELECT 42 n")
    rds.delete_db_instance(DBInstanceIdentifier=f"{shop}-1")
    rds.delete_db_cluster(DBClusterIdentifier=shop, FinalDBSnapshotIdentifier=last, DeleteAutomatedBackups=False)
    api.wait("db_cluster_deleted", DBClusterIdentifier=shop)
    found = rds.describe_db_cluster_snapshots(DBClusterIdentifier=shop, SnapshotType="manual")["DBClusterSnapshots"]
    assert {s["DBClusterSnapshotIdentifier"]: s["Status"] for s in found} == {
        f"{shop}-first": "available", last: "available"}
    found = rds.describe_db_cluster_automated_backups(DbClusterResourceId=resource)["DBClusterAutomatedBackups"]
    assert [(b["DBClusterIdentifier"], b["Status"]) for b in found] == [(shop, "retained")]
    rds.restore_db_cluster_to_point_in_time(
        DBClusterIdentifier=names[1], SourceDbClusterResourceId=resource, UseLatestRestorableTime=True)
    api.wait("db_cluster_available", DBClusterIdentifier=names[1])
    deleted = rds.delete_db_cluster_automated_backup(DbClusterResourceId=resource)["DBClusterAutomatedBackup"]
    assert deleted == found[0]
    refused(rds.describe_db_cluster_automated_backups, "DBClusterAutomatedBackupNotFoundFault", DbClusterResourceId=resource)
    rds.restore_db_cluster_from_snapshot(DBClusterIdentifier=names[0], SnapshotIdentifier=last, Engine=ENGINE)
    restore(api, names)
    for name in names:
        assert ask(api, name, "SELECT n FROM goodbye") == 42
        api.delete(name)
    for name in (f"{shop}-first", last):
        rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=name)
        api.wait("db_cluster_snapshot_deleted", DBClusterSnapshotIdentifier=name)
    refused(rds.restore_db_cluster_from_snapshot, "DBClusterSnapshotNotFoundFault", DBClusterIdentifier="x",
            SnapshotIdentifier=last, Engine=ENGINE)


@pytest.mark.long
def test_copies_that_wait_for_the_store_get_the_data_of_their_request(api):
    name, copy, store = api.create(DatabaseName="shop"), api.name(), api.region.directory / "backups"
    ask(api, name, "CREATE TABLE t AS SELECT 1 AS n")
    api.region.command("backup", "create", f"{name}-first", "--cluster", name)
    ask(api, name, "INSERT INTO t VALUES (2)")
    away = store.rename(store.with_name("away"))
    store.touch()
    try:
        api.rds.restore_db_cluster_to_point_in_time(
            DBClusterIdentifier=copy, SourceDBClusterIdentifier=name, UseLatestRestorableTime=True)
        asked = time.time()
        api.rds.create_db_cluster_snapshot(DBClusterSnapshotIdentifier=name, DBClusterIdentifier=name)
        until("the margin has passed", lambda: time.time() > asked + 4)
        ask(api, name, "DELETE FROM t")

        def has_failed():
            return any(found["name"] == name and found.get("reason") for found in api.region.ask({"command": "backups"})["backups"]["snapshots"])
        until("the snapshot has failed", has_failed)
        assert "a retry would get other data" in api.region.command("backtrack", "--cluster", name, "--to", "1s", check=False).stderr
    finally:
        store.unlink()
        away.rename(store)
    api.wait("db_cluster_available", DBClusterIdentifier=copy)
    api.rds.create_db_instance(
        DBInstanceIdentifier=f"{copy}-1", DBClusterIdentifier=copy, Engine="aurora-postgresql", DBInstanceClass="db.t4g.medium")
    api.wait("db_instance_available", DBInstanceIdentifier=f"{copy}-1")
    assert ask(api, copy, "SELECT sum(n) FROM t") == 3
    api.wait("db_cluster_snapshot_available", DBClusterSnapshotIdentifier=name)
    for snapshot in name, f"{name}-first":
        api.rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=snapshot)
    for cluster in copy, name:
        api.delete(cluster)


@pytest.mark.long
def test_a_cluster_named_like_a_volume_restores_its_own_data(api):
    victim = api.create(DatabaseName="shop")
    ask(api, victim, "CREATE TABLE secret AS SELECT 1")
    [volume] = [cluster["volume"] for cluster in api.region.status()["clusters"] if cluster["id"] == victim]
    api.create(cluster=volume, DatabaseName="shop")
    names = [api.name(), api.name()]
    for name, kind in zip(names, ["full-copy", "copy-on-write"]):
        api.rds.restore_db_cluster_to_point_in_time(
            DBClusterIdentifier=name, SourceDBClusterIdentifier=volume, UseLatestRestorableTime=True, RestoreType=kind)
    restore(api, names)
    assert [ask(api, name, "SELECT to_regclass('secret')") for name in names] == [None, None]
    for name in *names, volume, victim:
        api.delete(name)
