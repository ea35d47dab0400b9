# SPDX-License-Identifier: Apache-2.0
"""Clusters with real engines, from creation to deletion."""

import contextlib
import signal
import socket
import subprocess
import time

import psycopg
import pymysql
import pytest
from botocore.exceptions import ClientError

from conftest import PASSWORD, lasting, running
from harness.region import free_port, is_alive, kill, moment, until
from test_resources import refused


def connect(api, name, password=PASSWORD, dbname="shop", **options):
    cluster = api.cluster(name)
    options = {"host": cluster["Endpoint"], "port": cluster["Port"], "user": cluster["MasterUsername"],
               "password": password, "autocommit": True, "connect_timeout": 10, **options}
    if cluster["Engine"] == "aurora-mysql":
        return pymysql.connect(database=dbname, **options)
    return psycopg.connect(dbname=dbname, **options)


def ask(api, name, sql, **options):
    with contextlib.closing(connect(api, name, **options)) as connection:
        cursor = connection.cursor()
        cursor.execute(sql)
        return cursor.fetchone()[0] if cursor.description else None


def test_the_demo_cluster_exists(api):
    cluster, instance = api.cluster("demo"), api.instance("demo-1")
    assert cluster["Status"] == "available" and cluster["Engine"] == "aurora-postgresql"
    assert (cluster["Endpoint"], cluster["Port"]) == ("127.0.0.1", api.region.port)
    assert instance["Endpoint"]["Port"] == api.region.port
    assert instance["Endpoint"]["Address"] not in (cluster["Endpoint"], cluster["ReaderEndpoint"])
    assert instance["DBInstanceStatus"] == "available"


def test_postgres_runs(api, postgres):
    ask(api, postgres, "CREATE TABLE t AS SELECT generate_series(1, 100) n")
    assert ask(api, postgres, "SELECT sum(n) FROM t") == 5050
    assert ask(api, postgres, "SHOW max_connections") == str(min((16 << 30) // 9531392, 5000))
    assert api.cluster(postgres)["Port"] == 5432
    assert "DB cluster created." in api.messages(postgres, "db-cluster")
    assert "DB instance created." in api.messages(f"{postgres}-1", "db-instance")


def test_maria_runs(api, maria):
    ask(api, maria, "CREATE TABLE t (n INT PRIMARY KEY)")
    ask(api, maria, "INSERT INTO t VALUES (1), (2), (3)")
    assert ask(api, maria, "SELECT SUM(n) FROM t") == 6
    assert api.cluster(maria)["Port"] == 3306


def authority(api):
    """The file with which clients check the region's certificates."""
    return str(api.region.directory / "tls/authority.pem")


def test_postgres_speaks_tls(api, postgres):
    encrypted = "SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()"
    assert ask(api, postgres, encrypted, sslmode="verify-full", sslrootcert=authority(api))
    assert ask(api, postgres, encrypted) and not ask(api, postgres, encrypted, sslmode="disable")


def test_maria_speaks_tls(api, maria):
    """TLS also works for clients that verify the address in the certificate, and accounts can require it."""
    cipher = "SELECT variable_value FROM information_schema.session_status WHERE variable_name = 'Ssl_cipher'"
    checked = {"ssl_ca": authority(api), "ssl_verify_cert": True, "ssl_verify_identity": True}
    assert ask(api, maria, cipher, **checked) and not ask(api, maria, cipher, ssl_disabled=True)
    ask(api, maria, "CREATE USER careful IDENTIFIED BY 'x' REQUIRE SSL")
    port = {"host": api.cluster(maria)["Endpoint"], "port": api.cluster(maria)["Port"]}
    with contextlib.closing(pymysql.connect(user="careful", password="x", **port, **checked)) as connection:
        connection.ping()
    with pytest.raises(pymysql.err.OperationalError):
        pymysql.connect(user="careful", password="x", ssl_disabled=True, **port)


def test_parameters(api, postgres):
    rds, group = api.rds, api.name("pg")
    rds.create_db_cluster_parameter_group(
        DBClusterParameterGroupName=group, DBParameterGroupFamily="aurora-postgresql15", Description="d")
    every = [
        p for page in rds.get_paginator("describe_db_cluster_parameters").paginate(DBClusterParameterGroupName=group)
        for p in page["Parameters"]]
    parameters = {p["ParameterName"]: p for p in every}
    assert len(every) == len(parameters) > 300
    assert parameters["work_mem"]["ApplyType"] == "dynamic" and parameters["work_mem"]["AllowedValues"] == "64-2147483647"
    assert parameters["max_connections"]["ApplyType"] == "static"
    assert parameters["fsync"]["IsModifiable"] is False

    def modify(name, value, method):
        return rds.modify_db_cluster_parameter_group(
            DBClusterParameterGroupName=group,
            Parameters=[{"ParameterName": name, "ParameterValue": value, "ApplyMethod": method}])

    for name, value, method, expected in [
            ("fsync", "off", "pending-reboot", "InvalidParameterValue"),
            ("nonsense", "1", "immediate", "InvalidParameterValue"),
            ("work_mem", "{DBInstanceClassMemory/0}", "immediate", "InvalidParameterValue"),
            ("work_mem", "LEAST({DBInstanceClassMemory", "immediate", "InvalidParameterValue"),
            ("work_mem", "1", "immediate", "InvalidParameterValue"),
            ("max_connections", "50", "immediate", "InvalidParameterCombination")]:
        with pytest.raises(ClientError) as error:
            modify(name, value, method)
        assert error.value.response["Error"]["Code"] == expected

    # Switching to another group needs a reboot.
    modify("work_mem", "8192", "immediate")
    rds.modify_db_cluster(DBClusterIdentifier=postgres, DBClusterParameterGroupName=group, ApplyImmediately=True)
    api.wait("db_cluster_available", DBClusterIdentifier=postgres)
    state = lambda: api.cluster(postgres)["DBClusterMembers"][0]["DBClusterParameterGroupStatus"]
    assert state() == "pending-reboot" and ask(api, postgres, "SHOW work_mem") == "4MB"
    rds.reboot_db_instance(DBInstanceIdentifier=f"{postgres}-1")
    api.wait("db_instance_available", DBInstanceIdentifier=f"{postgres}-1")
    assert state() == "in-sync" and ask(api, postgres, "SHOW work_mem") == "8MB"

    # A dynamic parameter applies immediately, a static one at the next reboot.
    modify("work_mem", "16384", "immediate")
    until("the change is applied", lambda: ask(api, postgres, "SHOW work_mem") == "16MB", 30)
    until("the status is in-sync", lambda: state() == "in-sync", 30)
    modify("rds.force_ssl", "1", "immediate")

    def refuses_clear_text():
        try:
            ask(api, postgres, "SELECT 1", sslmode="disable")
        except psycopg.OperationalError as error:
            return "no encryption" in str(error)
    until("TLS is required", refuses_clear_text, 30)
    assert ask(api, postgres, "SHOW rds.force_ssl") == "1"
    until("the status is in-sync", lambda: state() == "in-sync", 30)
    rds.reset_db_cluster_parameter_group(DBClusterParameterGroupName=group, Parameters=[
        {"ParameterName": "rds.force_ssl", "ApplyMethod": "immediate"}])
    until("TLS is no longer required", lambda: not refuses_clear_text(), 30)
    modify("max_connections", "LEAST({DBInstanceClassMemory/9531392},77)", "pending-reboot")
    assert state() == "pending-reboot" and ask(api, postgres, "SHOW max_connections") != "77"
    with pytest.raises(ClientError) as error:
        rds.delete_db_cluster_parameter_group(DBClusterParameterGroupName=group)
    assert error.value.response["Error"]["Code"] == "InvalidDBParameterGroupState"
    rds.reboot_db_instance(DBInstanceIdentifier=f"{postgres}-1")
    api.wait("db_instance_available", DBInstanceIdentifier=f"{postgres}-1")
    assert state() == "in-sync" and ask(api, postgres, "SHOW max_connections") == "77"
    assert [p["ParameterName"] for p in rds.describe_db_cluster_parameters(
        DBClusterParameterGroupName=group, Source="user")["Parameters"]] == ["max_connections", "work_mem"]
    assert "DB instance restarted." in api.messages(f"{postgres}-1", "db-instance")


@pytest.mark.long
@pytest.mark.parametrize("engine", ["aurora-postgresql", "aurora-mysql"])
def test_the_master_user_may_be_called_root(api, engine):
    cluster = api.create(engine, DatabaseName="shop", MasterUsername="root")
    assert ask(api, cluster, "SELECT current_user").split("@")[0] == "root"
    api.delete(cluster)


def test_maria_parameters(api, maria):
    rds, group = api.rds, api.name("pg")
    rds.create_db_parameter_group(
        DBParameterGroupName=group, DBParameterGroupFamily="aurora-mysql10.11", Description="d")
    rds.modify_db_instance(DBInstanceIdentifier=f"{maria}-1", DBParameterGroupName=group)
    rds.reboot_db_instance(DBInstanceIdentifier=f"{maria}-1")
    api.wait("db_instance_available", DBInstanceIdentifier=f"{maria}-1")
    # A number, a boolean, a string, a list, and a parameter whose default differs from the server's.
    changes = {
        "long_query_time": "0.25", "general_log": "true", "time_zone": "Asia/Tokyo", "init_connect": "SET @a = 'it''s'", "sql_mode": "ANSI_QUOTES,NO_BACKSLASH_ESCAPES",
        "max_allowed_packet": "1048576"}

    def values():
        return [str(ask(api, maria, f"SELECT @@GLOBAL.{name}")) for name in changes]
    before = values()
    rds.modify_db_parameter_group(DBParameterGroupName=group, Parameters=[
        {"ParameterName": name, "ParameterValue": value, "ApplyMethod": "immediate"} for name, value in changes.items()])
    until(
        "the changes are applied",
        lambda: values() == ["1" if value == "true" else value for value in changes.values()], 30, context=lambda: str(values()))
    rds.reset_db_parameter_group(DBParameterGroupName=group, ResetAllParameters=True)
    until("the defaults are back", lambda: values() == before, 30, context=lambda: str(values()))
    log = rds.download_db_log_file_portion(DBInstanceIdentifier=f"{maria}-1", LogFileName="general/mysql-general.log")["LogFileData"]
    assert "SELECT @@GLOBAL.sql_mode" in log and "SET GLOBAL" not in log, "it has what clients say, and not what the instance does"

    change = {"ParameterName": "long_query_time", "ParameterValue": "3.5"}
    refused(
        rds.modify_db_parameter_group, "InvalidParameterCombination", DBParameterGroupName=group,
        Parameters=[{"ParameterName": "innodb_buffer_pool_size", "ParameterValue": "268435456", "ApplyMethod": "immediate"}])
    for name, value in ("time_zone", "Nowhere/Land"), ("sql_mode", "ANSI,TIME_TRUNCATE_FRACTIONAL"):
        refused(
            rds.modify_db_parameter_group, "InvalidParameterValue", DBParameterGroupName=group,
            Parameters=[{"ParameterName": name, "ParameterValue": value, "ApplyMethod": "pending-reboot"}])
    rds.modify_db_parameter_group(DBParameterGroupName=group, Parameters=[
        {**change, "ApplyMethod": "pending-reboot"},
        # Parameters whose option has a different name, or for which the server lists no option.
        {"ParameterName": "time_zone", "ParameterValue": "US/Pacific", "ApplyMethod": "pending-reboot"},
        {"ParameterName": "tx_isolation", "ParameterValue": "READ-COMMITTED", "ApplyMethod": "pending-reboot"},
        {"ParameterName": "character_set_server", "ParameterValue": "latin1", "ApplyMethod": "pending-reboot"}])
    state = lambda: api.instance(f"{maria}-1")["DBParameterGroups"][0]["ParameterApplyStatus"]
    assert state() == "pending-reboot"
    rds.reboot_db_instance(DBInstanceIdentifier=f"{maria}-1")
    api.wait("db_instance_available", DBInstanceIdentifier=f"{maria}-1")
    assert ask(api, maria, "SELECT @@GLOBAL.long_query_time") == 3.5 and state() == "in-sync"
    assert ask(api, maria, "SELECT CONCAT_WS(' ', @@GLOBAL.time_zone, @@GLOBAL.tx_isolation, @@GLOBAL.character_set_server)") == (
        "US/Pacific READ-COMMITTED latin1")
    rds.reset_db_parameter_group(DBParameterGroupName=group, ResetAllParameters=True)
    assert state() == "pending-reboot"
    assert api.cluster(maria)["DBClusterMembers"][0]["DBClusterParameterGroupStatus"] == "in-sync"


def test_master_password(api, postgres, maria):
    for name in (postgres, maria):
        new = "Another#one'with~signs"
        api.rds.modify_db_cluster(DBClusterIdentifier=name, MasterUserPassword=new, ApplyImmediately=True)
        api.wait("db_cluster_available", DBClusterIdentifier=name)
        assert ask(api, name, "SELECT 1", password=new) == 1
        with pytest.raises((psycopg.OperationalError, pymysql.OperationalError)):
            connect(api, name)
        api.rds.modify_db_cluster(DBClusterIdentifier=name, MasterUserPassword=PASSWORD, ApplyImmediately=True)
        api.wait("db_cluster_available", DBClusterIdentifier=name)
        assert ask(api, name, "SELECT 1") == 1
        assert "Reset master credentials." in api.messages(name, "db-cluster")


@pytest.mark.long
@pytest.mark.parametrize("engine", ["aurora-postgresql", "aurora-mysql"])
def test_no_password_is_sent_to_an_engine_with_a_foreign_certificate(api, engine):
    name = api.create(engine, DatabaseName="shop")
    directory = api.region.directory / f"instances/{name}-1/engine"
    certificate, key = directory / "server.pem", directory / "server.key"
    issued = {path: path.read_bytes() for path in (certificate, key)}
    host = api.instance(f"{name}-1")["Endpoint"]["Address"]
    subprocess.run(
        ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=impostor", "-addext",
         f"subjectAltName=IP:{host}", "-out", certificate, "-keyout", key], check=True, capture_output=True)
    ask(api, name, "FLUSH SSL" if engine == "aurora-mysql" else "SELECT pg_reload_conf()")
    api.rds.modify_db_cluster(DBClusterIdentifier=name, MasterUserPassword="Another#1", ApplyImmediately=True)
    if engine == "aurora-mysql":
        log = api.region.directory / "logs/control.log"
        until("the control plane refuses the engine", lambda: "TLS/SSL error" in log.read_text(), 20)
        for path, content in issued.items():
            path.write_bytes(content)
        ask(api, name, "FLUSH SSL")
    api.wait("db_cluster_available", DBClusterIdentifier=name)
    if engine == "aurora-postgresql":
        # The password was set through the socket, without being tried first.
        assert "password authentication failed" not in (directory / "postgres.log").read_text()
    assert ask(api, name, "SELECT 1", password="Another#1") == 1
    api.delete(name)


def test_a_lost_master_password_can_be_reset(api, postgres):
    """The password was changed and expired in SQL, so the region does not know it, but can still set a new one."""
    ask(api, postgres, "ALTER ROLE app PASSWORD 'forgotten' VALID UNTIL '2020-01-01'")
    api.rds.modify_db_cluster(DBClusterIdentifier=postgres, MasterUserPassword=PASSWORD, ApplyImmediately=True)
    api.wait("db_cluster_available", DBClusterIdentifier=postgres)
    assert ask(api, postgres, "SELECT 1") == 1


@pytest.mark.parametrize("loss", ["IDENTIFIED BY 'forgotten'", "PASSWORD EXPIRE"])
def test_a_lost_mariadb_password_can_be_reset(api, maria, loss):
    ask(api, maria, f"ALTER USER CURRENT_USER {loss}")
    api.rds.modify_db_cluster(DBClusterIdentifier=maria, MasterUserPassword=PASSWORD, ApplyImmediately=True)
    api.wait("db_cluster_available", DBClusterIdentifier=maria)
    assert ask(api, maria, "SELECT 1") == 1


@pytest.mark.long
def test_a_password_change_leaves_an_account_locked(api, maria):
    with connect(api, maria) as connection, connection.cursor() as cursor:
        cursor.execute("ALTER USER CURRENT_USER ACCOUNT LOCK")
        api.rds.modify_db_cluster(DBClusterIdentifier=maria, MasterUserPassword=PASSWORD, ApplyImmediately=True)
        api.wait("db_cluster_available", DBClusterIdentifier=maria)
        with pytest.raises(pymysql.OperationalError, match="locked"):
            connect(api, maria)
        cursor.execute("ALTER USER CURRENT_USER ACCOUNT UNLOCK")


@pytest.mark.long
def test_a_password_change_says_that_it_waits_for_a_missing_account(api, maria):
    with connect(api, maria) as connection, connection.cursor() as cursor:
        cursor.execute("RENAME USER app TO away")
        api.rds.modify_db_cluster(DBClusterIdentifier=maria, MasterUserPassword=PASSWORD, ApplyImmediately=True)
        until("there is an event", lambda: any("unlock the account" in text for text in api.messages(maria, "db-cluster")))
        cursor.execute("RENAME USER away TO app")
    api.wait("db_cluster_available", DBClusterIdentifier=maria)


@pytest.mark.long
@pytest.mark.parametrize("engine", ["aurora-postgresql", "aurora-mysql"])
def test_the_password_of_a_cluster_without_instances(api, engine):
    """The next writer uses the new password, whether the volume is empty, was initialized with the old one, or
    is restored from a snapshot that still has the old one."""
    name, rds = api.name(), api.rds

    def change(password):
        rds.modify_db_cluster(DBClusterIdentifier=name, MasterUserPassword=password, ApplyImmediately=True)
        api.wait("db_cluster_available", DBClusterIdentifier=name)

    def add(to=name):
        rds.create_db_instance(
            DBInstanceIdentifier=f"{to}-1", DBClusterIdentifier=to, Engine=engine, DBInstanceClass="db.r6g.large")
        api.wait("db_instance_available", DBInstanceIdentifier=f"{to}-1")

    rds.create_db_cluster(
        DBClusterIdentifier=name, Engine=engine, MasterUsername="app", MasterUserPassword=PASSWORD, DatabaseName="shop")
    api.wait("db_cluster_available", DBClusterIdentifier=name)
    change("While-empty#1")
    add()
    assert ask(api, name, "SELECT 1", password="While-empty#1") == 1
    rds.delete_db_instance(DBInstanceIdentifier=f"{name}-1")
    api.wait("db_instance_deleted", DBInstanceIdentifier=f"{name}-1")
    change("While-filled#2")
    rds.create_db_cluster_snapshot(DBClusterSnapshotIdentifier=name, DBClusterIdentifier=name)
    api.wait("db_cluster_snapshot_available", DBClusterSnapshotIdentifier=name)
    rds.restore_db_cluster_from_snapshot(DBClusterIdentifier=f"{name}-copy", SnapshotIdentifier=name, Engine=engine)
    for cluster in name, f"{name}-copy":
        api.wait("db_cluster_available", DBClusterIdentifier=cluster)
        add(cluster)
        assert ask(api, cluster, "SELECT 1", password="While-filled#2") == 1
        with pytest.raises((psycopg.OperationalError, pymysql.OperationalError)):
            connect(api, cluster, password="While-empty#1")
        api.delete(cluster)
    rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=name)


def test_buffers_follow_the_memory_limit_of_the_environment(api, postgres):
    assert ask(api, postgres, "SHOW shared_buffers") == "128MB"
    refusal = api.region.up(check=False, environment={"BOREALIS_MEMORY_MB": "lots"})
    assert "not a number of megabytes" in refusal.stderr


@pytest.mark.long
def test_parameters_that_the_engine_rejects(api):
    rds, name, group = api.rds, api.create(), api.name("pg")
    instance = f"{name}-1"
    rds.create_db_parameter_group(
        DBParameterGroupName=group, DBParameterGroupFamily="aurora-postgresql15", Description="d")
    rds.modify_db_parameter_group(DBParameterGroupName=group, Parameters=[
        {"ParameterName": "shared_preload_libraries", "ParameterValue": "nowhere", "ApplyMethod": "pending-reboot"}])
    rds.modify_db_instance(DBInstanceIdentifier=instance, DBParameterGroupName=group)
    rds.reboot_db_instance(DBInstanceIdentifier=instance)
    until("the instance fails", lambda: api.instance(instance)["DBInstanceStatus"] == "incompatible-parameters", 90)
    events = rds.describe_events(SourceIdentifier=instance, SourceType="db-instance", EventCategories=["failure"])["Events"]
    assert len(events) == 1 and "failed to start with the instance's parameters" in events[0]["Message"]
    # The instance recovers once its parameters are valid.
    rds.reset_db_parameter_group(DBParameterGroupName=group, ResetAllParameters=True)
    rds.reboot_db_instance(DBInstanceIdentifier=instance)
    api.wait("db_instance_available", DBInstanceIdentifier=instance)
    assert ask(api, name, "SELECT 1", dbname="postgres") == 1
    api.delete(name)
    rds.delete_db_parameter_group(DBParameterGroupName=group)


@pytest.mark.long
@pytest.mark.parametrize("remedy", ["reboot", "replace"])
def test_a_clone_whose_engine_rejects_its_parameters(api, postgres, remedy):
    rds, name, group = api.rds, api.name(), api.name("pg")
    rds.create_db_parameter_group(DBParameterGroupName=group, DBParameterGroupFamily="aurora-postgresql15", Description="d")
    rds.modify_db_parameter_group(DBParameterGroupName=group, Parameters=[
        {"ParameterName": "timezone", "ParameterValue": "Europe/Berln", "ApplyMethod": "pending-reboot"}])
    rds.restore_db_cluster_to_point_in_time(
        DBClusterIdentifier=name, SourceDBClusterIdentifier=postgres, RestoreType="copy-on-write", UseLatestRestorableTime=True)
    api.wait("db_cluster_available", DBClusterIdentifier=name)
    member = {"DBClusterIdentifier": name, "Engine": "aurora-postgresql", "DBInstanceClass": "db.t3.medium"}
    instance = f"{name}-1"
    rds.create_db_instance(DBInstanceIdentifier=instance, DBParameterGroupName=group, **member)
    until("the instance fails", lambda: api.instance(instance)["DBInstanceStatus"] == "incompatible-parameters", 90)
    if remedy == "reboot":
        rds.reset_db_parameter_group(DBParameterGroupName=group, ResetAllParameters=True)
        rds.reboot_db_instance(DBInstanceIdentifier=instance)
    else:
        instance = f"{name}-2"
        rds.create_db_instance(DBInstanceIdentifier=instance, **member)
        rds.delete_db_instance(DBInstanceIdentifier=f"{name}-1")
        api.wait("db_instance_deleted", DBInstanceIdentifier=f"{name}-1")
    until("an instance serves", lambda: api.instance(instance)["DBInstanceStatus"] == "available", 90)
    assert ask(api, name, "SELECT 1", dbname="postgres") == 1
    api.delete(name)
    rds.delete_db_parameter_group(DBParameterGroupName=group)


@pytest.mark.long
def test_logs(api, postgres):
    files = api.rds.describe_db_log_files(DBInstanceIdentifier=f"{postgres}-1")["DescribeDBLogFiles"]
    assert [f["LogFileName"] for f in files] == ["error/postgresql.log"] and files[0]["Size"] > 0
    portion = api.rds.download_db_log_file_portion(
        DBInstanceIdentifier=f"{postgres}-1", LogFileName="error/postgresql.log", Marker="0", NumberOfLines=3)
    assert len(portion["LogFileData"].splitlines()) == 3 and portion["AdditionalDataPending"] is True
    rest = api.rds.download_db_log_file_portion(
        DBInstanceIdentifier=f"{postgres}-1", LogFileName="error/postgresql.log", Marker=portion["Marker"])
    assert "ready to accept connections" in rest["LogFileData"]
    refused(
        api.rds.download_db_log_file_portion, "DBLogFileNotFoundFault", DBInstanceIdentifier=f"{postgres}-1",
        LogFileName="../../../metadata.sqlite")


def test_stop_and_start(api, postgres):
    ask(api, postgres, "CREATE TABLE kept AS SELECT 7 n")
    api.rds.stop_db_cluster(DBClusterIdentifier=postgres)
    until("the cluster has stopped", lambda: api.cluster(postgres)["Status"] == "stopped", 60)
    assert api.instance(f"{postgres}-1")["DBInstanceStatus"] == "stopped"
    assert api.cluster(postgres)["AutomaticRestartTime"] > api.cluster(postgres)["ClusterCreateTime"]
    with pytest.raises(psycopg.OperationalError):
        connect(api, postgres)
    refused(api.rds.stop_db_cluster, "InvalidDBClusterStateFault", DBClusterIdentifier=postgres)
    refused(api.rds.reboot_db_instance, "InvalidDBInstanceState", DBInstanceIdentifier=f"{postgres}-1")
    assert "start-db-cluster" in api.region.command("instance", "add", "--cluster", postgres, check=False).stderr
    api.rds.start_db_cluster(DBClusterIdentifier=postgres)
    api.wait("db_cluster_available", DBClusterIdentifier=postgres)
    assert ask(api, postgres, "SELECT n FROM kept") == 7
    assert {"DB cluster stopped.", "DB cluster started."} <= set(api.messages(postgres, "db-cluster"))


def test_rename_and_modify(api, postgres):
    other = api.name()
    resource = api.cluster(postgres)["DbClusterResourceId"]
    api.rds.create_db_cluster_snapshot(DBClusterIdentifier=postgres, DBClusterSnapshotIdentifier=other)
    api.wait("db_cluster_snapshot_available", DBClusterSnapshotIdentifier=other)
    api.rds.modify_db_cluster(DBClusterIdentifier=postgres, NewDBClusterIdentifier=other, ApplyImmediately=True)
    api.wait("db_cluster_available", DBClusterIdentifier=other)
    refused(api.rds.describe_db_clusters, "DBClusterNotFoundFault", DBClusterIdentifier=postgres)
    assert api.cluster(other)["DbClusterResourceId"] == resource
    assert api.instance(f"{postgres}-1")["DBClusterIdentifier"] == other
    snapshot = api.rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=other)["DBClusterSnapshot"]
    assert snapshot["DBClusterIdentifier"] == other
    assert ask(api, other, "SELECT 1") == 1
    api.rds.modify_db_cluster(
        DBClusterIdentifier=other, NewDBClusterIdentifier=postgres, BackupRetentionPeriod=7, ApplyImmediately=True)
    api.wait("db_cluster_available", DBClusterIdentifier=postgres)
    assert api.cluster(postgres)["BackupRetentionPeriod"] == 7
    day = time.strftime("%a", time.gmtime(time.time() + 3 * 86400)).lower()
    api.rds.modify_db_instance(
        DBInstanceIdentifier=f"{postgres}-1", DBInstanceClass="db.t4g.medium",
        PreferredMaintenanceWindow=f"{day}:05:30-{day}:06:00")
    instance = api.instance(f"{postgres}-1")
    assert instance["DBInstanceClass"] == "db.r6g.large"
    assert instance["PendingModifiedValues"]["DBInstanceClass"] == "db.t4g.medium"


@pytest.mark.long
def test_new_instances_and_clusters_avoid_the_names_that_a_rename_has_taken():
    with running("--no-demo") as api:
        region = api.region
        for new in "demo", "shop":
            old = api.create()
            api.rds.modify_db_instance(
                DBInstanceIdentifier=f"{old}-1", NewDBInstanceIdentifier=f"{new}-2", ApplyImmediately=True)
            api.wait("db_instance_available", DBInstanceIdentifier=f"{new}-2")
        api.rds.modify_db_cluster(DBClusterIdentifier=old, NewDBClusterIdentifier="demo-my", ApplyImmediately=True)
        api.wait("db_cluster_available", DBClusterIdentifier="demo-my")
        api.create(cluster="shop")
        assert region.command("instance", "add", "--cluster", "shop").stdout.startswith("shop-3 ")
        region.down()
        region.command("up", "--detach", "--demo", "--engine", "postgres", "--port", free_port(), "--readers", 1)
        assert ["demo-1", "demo-3"] in [cluster["instances"] for cluster in region.status()["clusters"]]
        region.down()
        result = region.command("up", "--detach", "--demo", "--engine", "mariadb", check=False)
        assert "the cluster demo-my already exists" in result.stderr


@pytest.mark.long
def test_commands_refuse_a_name_that_was_swapped(api):
    shop, copy, old = api.create(), api.create(DatabaseName="shop"), api.name()
    for name, new in [(shop, old), (copy, shop)]:
        api.rds.modify_db_cluster(DBClusterIdentifier=name, NewDBClusterIdentifier=new, ApplyImmediately=True)
        api.wait("db_cluster_available", DBClusterIdentifier=new)
    status = api.region.command("status").stdout
    assert f"{shop}/{old} " in status and f"{copy}/{shop} " in status
    for command in [("backup", "restore", api.name()), ("backtrack", "--to", "1s"), ("clone", api.name()),
                    ("failover",), ("volume", "export", "-"), ("volume", "stat"), ("fault", "crash-writer")]:
        result = api.region.command(*command, "--cluster", shop, check=False)
        assert result.returncode != 0, command
        assert f"{shop}/{old}" in result.stderr and f"{copy}/{shop}" in result.stderr, command
    for name in [old, f"{copy}/{shop}"]:
        api.region.command("volume", "stat", "--cluster", name)
    assert f"{old} is the name of {shop}" in api.region.command("clone", old, "--cluster", copy, check=False).stderr
    # The backups remember the name when the cluster is gone.
    ask(api, shop, "CREATE TABLE orders AS SELECT 1 n")
    api.rds.delete_db_instance(DBInstanceIdentifier=f"{copy}-1")
    api.rds.delete_db_cluster(DBClusterIdentifier=shop, SkipFinalSnapshot=True, DeleteAutomatedBackups=False)
    api.wait("db_cluster_deleted", DBClusterIdentifier=shop)
    assert f"{copy}/{shop} " in api.region.command("backup", "list").stdout
    api.region.command("backup", "verify", "--cluster", f"{copy}/{shop}")
    for command in [("backup", "verify"), ("backup", "restore", api.name())]:
        result = api.region.command(*command, "--cluster", f"{copy}/{old}", check=False)
        assert f"no backups of {copy}/{old}" in result.stderr, command
    restore = ("backup", "restore", api.name(), "--cluster", shop)
    assert f"may mean {copy}" in api.region.command(*restore, check=False).stderr
    api.delete(old)
    assert f"may mean {copy}" in api.region.command(*restore, check=False).stderr
    restored = api.name()
    api.region.command("backup", "restore", restored, "--cluster", f"{copy}/{shop}")
    until("the API has adopted the cluster and its instance", lambda: restored in [
        instance["DBClusterIdentifier"] for instance in api.rds.describe_db_instances()["DBInstances"]])
    api.delete(restored)


def test_deletion(api):
    name = api.create("aurora-mysql", DeletionProtection=True)
    rds = api.rds
    refused(rds.delete_db_cluster, "InvalidParameterCombination", DBClusterIdentifier=name, SkipFinalSnapshot=True)
    rds.modify_db_cluster(DBClusterIdentifier=name, DeletionProtection=False)
    api.wait("db_cluster_available", DBClusterIdentifier=name)
    said = refused(rds.delete_db_cluster, "InvalidParameterCombination", DBClusterIdentifier=name)
    assert "SkipFinalSnapshot" in said["Error"]["Message"]
    refused(rds.delete_db_cluster, "InvalidDBClusterStateFault", DBClusterIdentifier=name, SkipFinalSnapshot=True)
    host, port = api.cluster(name)["Endpoint"], api.cluster(name)["Port"]
    api.delete(name)
    refused(rds.describe_db_instances, "DBInstanceNotFound", DBInstanceIdentifier=f"{name}-1")
    assert "DB cluster deleted." in api.messages(name, "db-cluster")
    assert not (api.region.directory / "instances" / f"{name}-1").exists()
    with pytest.raises(pymysql.OperationalError):
        pymysql.connect(host=host, port=port, user="app", password=PASSWORD)


def test_the_data_plane_needs_no_control_plane(api, postgres):
    with connect(api, postgres) as connection:
        kill(api.region.process("control"))
        assert connection.execute("SELECT 1").fetchone() == (1,)
    until("the cluster is available", lambda: "available" == api.cluster(postgres)["Status"], 60)


def test_everything_survives_a_restart(api, postgres, maria):
    before = {name: lasting(api.cluster(name)) for name in (postgres, maria)}
    api.region.down()
    api.region.up(environment={"BOREALIS_CONTROL_CRASH": str(api.crash_file)})
    for name in (postgres, maria):
        until("the cluster is available", lambda: api.cluster(name)["Status"] == "available", 60)
        assert lasting(api.cluster(name)) == before[name]
        assert ask(api, name, "SELECT COUNT(*) FROM t") > 0


@pytest.mark.long
def test_an_instance_created_while_the_last_one_is_being_deleted_becomes_the_writer(api):
    """A MariaDB reader cannot start without its writer, so there can be no failover."""
    name = api.create("aurora-mysql", DatabaseName="shop")
    ask(api, name, "CREATE TABLE kept AS SELECT 7 n")

    def found():
        return next(cluster for cluster in api.region.status()["clusters"] if cluster["id"] == name)
    engine = found()["writer"]["pid"]
    kill(engine, signal.SIGSTOP)
    api.rds.delete_db_instance(DBInstanceIdentifier=f"{name}-1")
    until("the writer is stopping", lambda: found()["status"] == "stopping")
    api.rds.create_db_instance(
        DBInstanceIdentifier=f"{name}-2", DBClusterIdentifier=name, Engine="aurora-mysql", DBInstanceClass="db.r6g.large")
    until("there is a reader", lambda: found()["readers"])
    kill(engine)
    api.wait("db_instance_deleted", DBInstanceIdentifier=f"{name}-1")
    api.wait("db_instance_available", DBInstanceIdentifier=f"{name}-2")
    ask(api, name, "INSERT INTO kept VALUES (8)")
    assert ask(api, name, "SELECT sum(n) FROM kept") == 15
    api.delete(name)


@pytest.mark.long
def test_a_silent_instance_is_not_taken_for_stopped():
    with running("--no-demo", layout="zones") as api:
        name = api.create()
        engine, process = api.region.writer_pid(), api.region.process(f"instance-{name}-1")
        kill(process, signal.SIGSTOP)
        try:
            api.rds.stop_db_cluster(DBClusterIdentifier=name)
            until("the stop has begun", lambda: api.region.cluster()["status"] in ("stopping", "stopped"), 30)
            assert api.region.cluster()["status"] == api.cluster(name)["Status"] == "stopping" and is_alive(engine)
        finally:
            kill(process, signal.SIGCONT)
        until("the cluster is stopped", lambda: api.cluster(name)["Status"] == "stopped", 60)
        assert not is_alive(engine)


@pytest.mark.long
def test_an_instance_is_available_only_once_the_endpoint_listens():
    with running("--no-demo") as api:
        process = api.region.process("endpoint")
        kill(process, signal.SIGSTOP)
        try:
            name = api.create(wait=False, DatabaseName="shop")
            api.region.wait("the volume is filled", lambda s: any(c["isFilled"] for c in s["clusters"]))
            # The reconciler has seen that too once it has created another cluster.
            api.rds.create_db_cluster(
                DBClusterIdentifier="later", Engine="aurora-postgresql", MasterUsername="app", MasterUserPassword=PASSWORD)
            api.wait("db_cluster_available", DBClusterIdentifier="later")
            assert api.instance(f"{name}-1")["DBInstanceStatus"] == "creating"
        finally:
            kill(process, signal.SIGCONT)
        api.wait("db_instance_available", DBInstanceIdentifier=f"{name}-1")
        assert ask(api, name, "SELECT 1") == 1


@pytest.mark.long
def test_the_backtrack_command_ends_when_its_cluster_is_stopped():
    with running("--no-demo") as api:
        name, region = api.create(DatabaseName="shop"), api.region
        then, before = moment(), region.cluster()
        line = [region.program, "backtrack", "--cluster", name, "--to", then, "--data", region.directory]
        # A frozen engine holds the backtrack, and a frozen command cannot see the cluster come up before the stop.
        kill(before["writer"]["pid"], signal.SIGSTOP)
        with subprocess.Popen(line, stderr=subprocess.PIPE, text=True) as command:
            try:
                until("the backtrack stops the engine", lambda: region.cluster()["status"] == "backtracking")
                command.send_signal(signal.SIGSTOP)
                api.rds.stop_db_cluster(DBClusterIdentifier=name)
                kill(before["writer"]["pid"], signal.SIGCONT)
                until("the volume is switched", lambda: region.cluster()["volume"] != before["volume"])
                until("the cluster is stopped", lambda: api.cluster(name)["Status"] == "stopped")
            finally:
                command.send_signal(signal.SIGCONT)
            assert "was stopped" in command.communicate()[1] and command.returncode != 0
        api.rds.start_db_cluster(DBClusterIdentifier=name)
        api.wait("db_cluster_available", DBClusterIdentifier=name)
        assert ask(api, name, "SELECT 1") == 1


@pytest.mark.long
def test_an_accepted_backtrack_waits_for_a_write_quorum():
    with running("--no-demo") as api:
        name, region = api.create("aurora-mysql", DatabaseName="shop", BacktrackWindow=3600), api.region
        until("the backtrack window is reported", lambda: api.cluster(name).get("EarliestBacktrackTime"), 60)
        then = moment()
        for node in "a1", "b1", "c1":
            region.fault("kill-node", node)
        api.rds.backtrack_db_cluster(DBClusterIdentifier=name, BacktrackTo=then)
        log = region.directory / "logs/control.log"
        until("the supervisor has refused", lambda: "no write quorum" in log.read_text(), 60)
        region.heal()
        api.wait("db_cluster_available", DBClusterIdentifier=name)
        [found] = api.rds.describe_db_cluster_backtracks(DBClusterIdentifier=name)["DBClusterBacktracks"]
        assert found["Status"] == "completed"


@pytest.mark.long
def test_a_long_instance_name_fits_under_the_longest_data_directory():
    with running("--no-demo", path_bytes=64) as api:
        name = api.create("aurora-postgresql", "n" * 25)
        api.wait("db_instance_available", DBInstanceIdentifier=f"{name}-1")


@pytest.mark.long
def test_a_cluster_that_is_left_down_keeps_its_names():
    with running("--no-demo") as api:
        api.region.down()
        api.region.command("up", "--detach", "--no-api", "--port", api.region.port)
        api.region.down()
        api.region.up()
        api.wait_answers()
        with pytest.raises(api.rds.exceptions.DBClusterAlreadyExistsFault):
            api.create(cluster="demo", wait=False)
        other = api.create()
        with pytest.raises(api.rds.exceptions.DBInstanceAlreadyExistsFault):
            api.rds.create_db_instance(
                DBInstanceIdentifier="demo-1", DBClusterIdentifier=other, Engine="aurora-postgresql", DBInstanceClass="db.r6g.large")
        with pytest.raises(api.rds.exceptions.DBInstanceAlreadyExistsFault):
            api.rds.modify_db_instance(DBInstanceIdentifier=f"{other}-1", NewDBInstanceIdentifier="demo-1", ApplyImmediately=True)
        with pytest.raises(api.rds.exceptions.DBClusterAlreadyExistsFault):
            api.rds.modify_db_cluster(DBClusterIdentifier=other, NewDBClusterIdentifier="demo", ApplyImmediately=True)


@pytest.mark.long
def test_events_say_why_a_cluster_does_not_run():
    def is_told(cluster, text):
        return until("an event says why", lambda: any(text in message for message in api.messages(cluster, "db-cluster")), 60)
    with running() as api, socket.socket() as squatter:
        api.wait("db_instance_available", DBInstanceIdentifier="demo-1")
        squatter.bind(("0.0.0.0", port := free_port()))
        name = api.create(wait=False, Port=port)
        is_told(name, f"port {port} is in use")
        squatter.close()
        api.wait("db_cluster_available", DBClusterIdentifier=name)

        api.region.down()
        api.region.up("--no-demo")
        api.wait_answers()
        is_told("demo", "started with --no-demo")


@pytest.mark.long
def test_a_cluster_that_is_left_down_stays_down_but_gets_its_retention_period():
    def backup_days():
        with api.region.metadata() as metadata:
            return metadata.execute("SELECT backupDays FROM cluster").fetchone()[0]
    with running() as api:
        api.wait("db_instance_available", DBInstanceIdentifier="demo-1")
        api.region.down()
        api.region.up("--no-demo")
        api.wait_answers()
        api.rds.modify_db_cluster(DBClusterIdentifier="demo", BackupRetentionPeriod=35, ApplyImmediately=True)
        until("the data plane has it", lambda: backup_days() == 35, 30)
        assert api.region.perform("ensureInstance", cluster="demo", instance="demo-1", generation=1)
        assert api.region.ask({"command": "instances"}, role="storage")["process"]["instances"] == []
