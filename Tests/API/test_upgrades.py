# SPDX-License-Identifier: Apache-2.0
"""Several major versions of PostgreSQL in one region, and upgrades between them with `ModifyDBCluster`."""

import psycopg
import pytest

from conftest import PASSWORD, running
from harness.region import until

pytestmark = pytest.mark.long
ENGINE = "aurora-postgresql"


@pytest.fixture(scope="module")
def api(older, newer):
    with running("--no-demo", "--pg-bin", f"{older.binaries}:{newer.binaries}") as api:
        yield api


def connect(api, name):
    cluster = api.cluster(name)
    return psycopg.connect(
        host=cluster["Endpoint"], port=cluster["Port"], user="app", password=PASSWORD, dbname="postgres", autocommit=True)


def check_version(api, name, version):
    """The API and the engine agree."""
    with connect(api, name) as connection:
        assert connection.info.server_version // 10000 == version.major
        assert api.cluster(name)["EngineVersion"] == connection.execute("SHOW server_version").fetchone()[0].split()[0]


def upgrade(api, name, version, **more):
    api.rds.modify_db_cluster(
        DBClusterIdentifier=name, EngineVersion=str(version.major), AllowMajorVersionUpgrade=True, ApplyImmediately=True, **more)


def wait_available(api, name):
    api.wait("db_cluster_available", DBClusterIdentifier=name)
    api.wait("db_instance_available", DBInstanceIdentifier=f"{name}-1")


def test_a_cluster_is_created_with_the_version_it_asks_for(api, newer):
    name = api.create(EngineVersion=str(newer.major))
    check_version(api, name, newer)
    assert api.cluster(name)["DBClusterParameterGroup"] == f"default.{ENGINE}{newer.major}"
    api.delete(name)


def test_an_upgrade_applies_the_new_parameter_group_and_survives_a_crash(api, older, newer):
    name = api.create()
    with connect(api, name) as connection:
        connection.execute("CREATE TABLE t AS SELECT 42 AS n")
    api.rds.create_db_cluster_snapshot(DBClusterIdentifier=name, DBClusterSnapshotIdentifier="before")
    api.wait("db_cluster_snapshot_available", DBClusterSnapshotIdentifier="before")
    api.rds.create_db_cluster_parameter_group(
        DBClusterParameterGroupName="new", DBParameterGroupFamily=f"{ENGINE}{newer.major}", Description="d")
    api.rds.modify_db_cluster_parameter_group(
        DBClusterParameterGroupName="new",
        Parameters=[{"ParameterName": "max_files_per_process", "ParameterValue": "777", "ApplyMethod": "pending-reboot"}])
    api.crash_at("upgrade-asked")
    upgrade(api, name, newer, DBClusterParameterGroupName="new")
    api.wait_crashed("upgrade-asked")
    wait_available(api, name)
    check_version(api, name, newer)
    with connect(api, name) as connection:
        assert connection.execute("SELECT n, current_setting('max_files_per_process') FROM t").fetchone() == (42, "777")

    restored = api.rds.restore_db_cluster_from_snapshot(DBClusterIdentifier="old", SnapshotIdentifier="before", Engine=ENGINE)
    assert restored["DBCluster"]["EngineVersion"].startswith(f"{older.major}.")
    api.rds.create_db_instance(DBInstanceIdentifier="old-1", DBClusterIdentifier="old", Engine=ENGINE, DBInstanceClass="db.r6g.large")
    wait_available(api, "old")
    check_version(api, "old", older)
    api.delete("old")

    api.region.command("backtrack", "--cluster", name, "--undo")
    until("the API has noticed", lambda: api.cluster(name)["EngineVersion"].startswith(f"{older.major}."))
    check_version(api, name, older)
    api.delete(name)


def test_a_failed_upgrade_is_reported_by_an_event(api, older, newer):
    name = api.create()
    with connect(api, name) as connection:
        connection.execute("CREATE TABLE t (function regproc)")
    upgrade(api, name, newer)
    wait_available(api, name)
    check_version(api, name, older)
    messages = api.messages(name, "db-cluster")
    assert any("cannot be upgraded" in text and "reg*" in text for text in messages), messages
    api.delete(name)


def test_a_reboot_ends_an_upgrade_whose_engine_rejects_its_parameters(api, older, newer):
    """The running engine has ignored the invalid value, and even the rollback cannot start with it."""
    rds, group = api.rds, api.name("pg")
    rds.create_db_parameter_group(DBParameterGroupName=group, DBParameterGroupFamily=f"{ENGINE}{older.major}", Description="d")
    name = api.create()
    instance = f"{name}-1"
    rds.modify_db_instance(DBInstanceIdentifier=instance, DBParameterGroupName=group, ApplyImmediately=True)
    rds.reboot_db_instance(DBInstanceIdentifier=instance)
    wait_available(api, name)
    rds.modify_db_parameter_group(DBParameterGroupName=group, Parameters=[
        {"ParameterName": "timezone", "ParameterValue": "Europe/Berln", "ApplyMethod": "immediate"}])
    until("it is applied", lambda: api.instance(instance)["DBParameterGroups"][0]["ParameterApplyStatus"] == "in-sync")
    upgrade(api, name, newer, DBInstanceParameterGroupName=f"default.{ENGINE}{newer.major}")
    until("the recovery fails", lambda: "recovery of the data ended" in str(api.region.status()), 90)
    rds.reset_db_parameter_group(DBParameterGroupName=group, ResetAllParameters=True)
    rds.reboot_db_instance(DBInstanceIdentifier=instance)
    until("the cluster serves", lambda: api.cluster(name)["Status"] == api.instance(instance)["DBInstanceStatus"] == "available", 120)
    check_version(api, name, older)
    api.delete(name)
