# SPDX-License-Identifier: Apache-2.0
"""Parameter groups as they are commonly written for Aurora."""

import contextlib

import psycopg
import pytest

from harness.region import until
from test_clusters import ask, connect

pytestmark = pytest.mark.long


def modify(api, group, values, method="immediate"):
    api.rds.modify_db_cluster_parameter_group(DBClusterParameterGroupName=group, Parameters=[
        {"ParameterName": name, "ParameterValue": value, "ApplyMethod": method} for name, value in values.items()])


@contextlib.contextmanager
def cluster_with(api, engine, version, values):
    """Yields the name of a new cluster, which is also that of its parameter group."""
    name = api.name()
    api.rds.create_db_cluster_parameter_group(
        DBClusterParameterGroupName=name, DBParameterGroupFamily=engine + version, Description="test")
    modify(api, name, values, "pending-reboot")
    yield api.create(engine, name, DatabaseName="shop", DBClusterParameterGroupName=name)
    api.delete(name)


def test_the_parameters_of_extensions(api):
    values = {"shared_preload_libraries": "pg_stat_statements,auto_explain,pgaudit", "pg_stat_statements.max": "123",
              "wal_compression": "1"}
    with cluster_with(api, "aurora-postgresql", "15", values) as name:
        assert ask(api, name, "SHOW pg_stat_statements.max") == "123"
        modify(api, name, {"pg_stat_statements.track": "ALL"})
        until("the change is applied", lambda: ask(api, name, "SHOW pg_stat_statements.track") == "all", 30)

        pages = api.rds.get_paginator("describe_db_cluster_parameters").paginate(
            DBClusterParameterGroupName="default.aurora-postgresql15")
        listed = {parameter["ParameterName"]: parameter for parameter in pages.search("Parameters")}
        with connect(api, name) as connection:
            real = connection.execute("SELECT name, boot_val, context FROM pg_settings WHERE name LIKE '%.%'").fetchall()
        assert len(real) > 20
        for setting, default, context in real:
            assert listed[setting].get("ParameterValue", "") == {"on": "1", "off": "0"}.get(default, default), setting
            assert (listed[setting]["ApplyType"] == "static") == (context == "postmaster"), setting


def test_a_switch_of_the_instance_group_does_not_hold_back_the_cluster_group(api):
    with cluster_with(api, "aurora-postgresql", "15", {"work_mem": "1001"}) as name:
        api.rds.create_db_parameter_group(
            DBParameterGroupName=name, DBParameterGroupFamily="aurora-postgresql15", Description="test")
        api.rds.modify_db_parameter_group(DBParameterGroupName=name, Parameters=[
            {"ParameterName": "geqo_effort", "ParameterValue": "7", "ApplyMethod": "immediate"}])
        api.rds.modify_db_instance(DBInstanceIdentifier=f"{name}-1", DBParameterGroupName=name, ApplyImmediately=True)
        modify(api, name, {"work_mem": "2001"})
        until("the change is applied", lambda: ask(api, name, "SHOW work_mem") == "2001kB", 30)
        assert ask(api, name, "SHOW geqo_effort") == "5"

        api.rds.reboot_db_instance(DBInstanceIdentifier=f"{name}-1")
        api.wait("db_instance_available", DBInstanceIdentifier=f"{name}-1")
        api.rds.modify_db_instance(
            DBInstanceIdentifier=f"{name}-1", DBParameterGroupName="default.aurora-postgresql15", ApplyImmediately=True)
        modify(api, name, {"work_mem": "3001", "geqo_effort": "3"})
        until("the change is applied", lambda: ask(api, name, "SHOW work_mem") == "3001kB", 30)
        assert ask(api, name, "SHOW geqo_effort") == "7", "the former group overrides it until the reboot"


def test_a_reset_gives_the_value_that_mariadb_derives_at_its_start(api):
    with cluster_with(api, "aurora-mysql", "10.11", {"innodb_io_capacity_max": "4000"}) as name:
        api.rds.reset_db_cluster_parameter_group(DBClusterParameterGroupName=name, ResetAllParameters=True)
        until("it is reset", lambda: ask(api, name, "SELECT @@innodb_io_capacity_max") == 2000, 30)


def test_a_logical_slot_survives_a_failover(api):
    """Even to a reader that has not been rebooted since decoding was enabled."""
    with cluster_with(api, "aurora-postgresql", "15", {"rds.logical_replication": "0"}) as name:
        api.rds.create_db_instance(
            DBInstanceIdentifier=f"{name}-2", DBClusterIdentifier=name, Engine="aurora-postgresql",
            DBInstanceClass="db.r6g.large")
        api.wait("db_instance_available", DBInstanceIdentifier=f"{name}-2")
        modify(api, name, {"rds.logical_replication": "1"}, "pending-reboot")
        api.rds.reboot_db_instance(DBInstanceIdentifier=f"{name}-1")
        api.wait("db_instance_available", DBInstanceIdentifier=f"{name}-1")
        ask(api, name, "SELECT pg_create_logical_replication_slot('changes', 'test_decoding')")
        ask(api, name, "CREATE TABLE watched AS SELECT 'before' AS word")
        api.region.command("failover", name, "--target", f"{name}-2")

        def insert():
            with contextlib.suppress(psycopg.OperationalError):
                return ask(api, name, "INSERT INTO watched VALUES ('after') RETURNING true")
        until("the new writer commits", insert)
        changes = ask(api, name, "SELECT string_agg(data, ' ') FROM pg_logical_slot_get_changes('changes', NULL, NULL)")
        assert "'before'" in changes and "'after'" in changes
        api.wait("db_cluster_available", DBClusterIdentifier=name)


def test_the_parameters_of_aurora_mysql(api):
    values = {"binlog_format": "ROW", "time_zone": "UTC", "transaction_isolation": "READ-COMMITTED",
              "lc_time_names": "de_DE", "default_storage_engine": "InnoDB", "collation_connection": "utf8mb4_general_ci"}
    for part in "client", "connection", "database", "filesystem", "results", "server":
        values[f"character_set_{part}"] = "utf8mb4"
    with cluster_with(api, "aurora-mysql", "10.11", values) as name:
        assert ask(api, name, "SELECT CONCAT_WS(' ', @@log_bin, @@time_zone, @@tx_isolation, MONTHNAME(20200501))") == (
            "ON UTC READ-COMMITTED Mai")
        modify(api, name, {"transaction_isolation": "SERIALIZABLE"})
        until("the change is applied", lambda: ask(api, name, "SELECT @@tx_isolation") == "SERIALIZABLE", 30)
        modify(api, name, {"binlog_format": "OFF"}, "pending-reboot")
        api.rds.reboot_db_instance(DBInstanceIdentifier=f"{name}-1")
        api.wait("db_instance_available", DBInstanceIdentifier=f"{name}-1")
        assert ask(api, name, "SELECT @@log_bin") == 0


def test_the_case_of_table_names_is_fixed_at_creation(api):
    with cluster_with(api, "aurora-mysql", "10.11", {"lower_case_table_names": "1"}) as name:
        modify(api, name, {"lower_case_table_names": "1"}, "pending-reboot")
        for change in [
            lambda: modify(api, name, {"lower_case_table_names": "0"}, "pending-reboot"),
            lambda: api.rds.reset_db_cluster_parameter_group(DBClusterParameterGroupName=name, ResetAllParameters=True),
        ]:
            with pytest.raises(api.rds.exceptions.ClientError, match="lower_case_table_names"):
                change()
        for size in "innodb_page_size", "aria_block_size":
            with pytest.raises(api.rds.exceptions.ClientError, match=f"{size} cannot be changed"):
                modify(api, name, {size: "32768"}, "pending-reboot")


def test_a_parameter_is_applied_once_the_engines_files_can_be_written(api):
    with cluster_with(api, "aurora-postgresql", "15", {"work_mem": "5120"}) as name, connect(api, name) as client:
        obstacle = api.region.directory / f"instances/{name}-1/engine/pg_ident.conf"
        obstacle.unlink()
        obstacle.mkdir()
        modify(api, name, {"work_mem": "7168"})
        api.region.wait_logged("region", str(obstacle))
        obstacle.rmdir()
        until("it is applied", lambda: client.execute("SHOW work_mem").fetchone() == ("7MB",), 20)


@pytest.mark.parametrize("family, parameter", [
    ("aurora-postgresql15", "archive_cleanup_command"), ("aurora-postgresql15", "session_preload_libraries"),
    ("aurora-postgresql15", "ssl_ca_file"), ("aurora-mysql10.11", "ft_stopword_file"),
    ("aurora-mysql10.11", "plugin_dir"), ("aurora-mysql10.11", "init_slave"), ("aurora-mysql10.11", "wsrep_notify_cmd"),
    ("aurora-postgresql15", "archive_mode"), ("aurora-mysql10.11", "extra_port"),
    ("aurora-mysql10.11", "slave_run_triggers_for_rbr")])
def test_a_group_cannot_make_an_engine_run_a_command(api, family, parameter):
    group = {"DBClusterParameterGroupName": api.name("commands")}
    api.rds.create_db_cluster_parameter_group(**group, DBParameterGroupFamily=family, Description="d")
    with pytest.raises(api.rds.exceptions.ClientError, match="cannot be modified|not paths"):
        api.rds.modify_db_cluster_parameter_group(**group, Parameters=[
            {"ParameterName": parameter, "ParameterValue": "/tmp/mine", "ApplyMethod": "pending-reboot"}])
    api.rds.delete_db_cluster_parameter_group(**group)


@pytest.mark.long
def test_an_engine_that_cannot_restart_after_a_crash_has_incompatible_parameters(api):
    """A running engine ignores the value."""
    with cluster_with(api, "aurora-postgresql", "15", {"work_mem": "5000"}) as name:
        modify(api, name, {"timezone": "Mars/Base"}, "immediate")
        until("the engine has the setting", lambda: ask(api, name, "SELECT count(*) FROM pg_file_settings WHERE error IS NOT NULL"))
        api.region.fault("crash-writer", "--cluster", name)
        until("the status says so", lambda: api.instance(f"{name}-1")["DBInstanceStatus"] == "incompatible-parameters")
        modify(api, name, {"timezone": "UTC"}, "immediate")
        api.rds.reboot_db_instance(DBInstanceIdentifier=f"{name}-1")
        api.wait("db_instance_available", DBInstanceIdentifier=f"{name}-1")


def test_instances_that_never_become_available_are_repaired_by_a_reboot(api):
    """Their engines run, but refuse every session."""
    name = api.name()
    api.rds.create_db_cluster_parameter_group(
        DBClusterParameterGroupName=name, DBParameterGroupFamily="aurora-postgresql15", Description="test")
    modify(api, name, {"session_preload_libraries": "absent"}, "pending-reboot")
    api.create(cluster=name, wait=False, DatabaseName="shop", DBClusterParameterGroupName=name)
    api.rds.create_db_instance(
        DBInstanceIdentifier=f"{name}-2", DBClusterIdentifier=name, Engine="aurora-postgresql",
        DBInstanceClass="db.r6g.large")
    api.region.wait("the writer's engine runs", lambda status: any(
        cluster["id"] == name and cluster["status"] == "available" and cluster["readers"]
        for cluster in status["clusters"]), 60)
    with pytest.raises(api.rds.exceptions.InvalidDBInstanceStateFault):
        api.rds.reboot_db_instance(DBInstanceIdentifier=f"{name}-1")
    api.rds.reset_db_cluster_parameter_group(DBClusterParameterGroupName=name, ResetAllParameters=True)
    for instance in [f"{name}-1", f"{name}-2"]:
        api.rds.reboot_db_instance(DBInstanceIdentifier=instance)
        api.wait("db_instance_available", DBInstanceIdentifier=instance)
    assert ask(api, name, "SELECT current_database()") == "shop"
    api.delete(name)
