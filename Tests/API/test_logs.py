# SPDX-License-Identifier: Apache-2.0
"""CloudWatch Logs: the engines' logs that clusters export, and Enhanced Monitoring."""

import contextlib
import json
import os
import subprocess
import sys

import pytest

from harness.region import until
from test_clusters import ask, connect
from test_resources import refused

ROLE = "arn:aws:iam::123456789012:role/monitoring"


@pytest.fixture(scope="module")
def logs(api):
    return api.client("logs")


def messages(logs, group, **more):
    """None while there is no such group."""
    with contextlib.suppress(logs.exceptions.ResourceNotFoundException):
        pages = logs.get_paginator("filter_log_events").paginate(logGroupName=group, **more)
        return [event["message"] for page in pages for event in page["events"]]


@contextlib.contextmanager
def exported(api, cluster, log):
    def change(**wanted):
        api.rds.modify_db_cluster(DBClusterIdentifier=cluster, CloudwatchLogsExportConfiguration=wanted)
        api.wait("db_cluster_available", DBClusterIdentifier=cluster)
    change(EnableLogTypes=[log])
    try:
        yield f"/aws/rds/cluster/{cluster}/{log}"
    finally:
        change(DisableLogTypes=[log])


def test_each_message_is_exported_once_across_restarts(api, logs, postgres):
    kms, group = api.client("kms"), f"/aws/rds/cluster/{postgres}/postgresql"
    key = kms.create_key()["KeyMetadata"]["Arn"]
    logs.create_log_group(logGroupName=group, kmsKeyId=key)

    def say(number):
        ask(api, postgres, f"DO $$ BEGIN RAISE LOG USING MESSAGE = 'med' || E'lar {number}\\nand more'; END $$")

    def said(**more):
        return [text.split("LOG:  ")[1] for text in messages(logs, group, filterPattern="medlar", **more)]
    with exported(api, postgres, "postgresql"):
        say(0)
        until("the message is exported", said)
        say(1)
        api.kill_control_plane()
        kms.disable_key(KeyId=key)
        say(2)
        refused(said, "AccessDeniedException")
        kms.enable_key(KeyId=key)
        until("all messages are exported", lambda: len(said()) >= 3)
    assert said() == said(limit=1) == [f"medlar {number}\n\tand more" for number in range(3)]

    [stream] = logs.describe_log_streams(logGroupName=group)["logStreams"]
    name = {"logGroupName": group, "logStreamName": stream["logStreamName"]}
    everything = messages(logs, group)
    for direction, order in ("nextForwardToken", 1), ("nextBackwardToken", -1):
        found, token = [], {}
        while (page := logs.get_log_events(**name, limit=7, startFromHead=order == 1, **token))["events"]:
            found += [event["message"] for event in page["events"]][::order]
            token = {"nextToken": page[direction]}
        assert found[::order] == everything and page[direction] == token["nextToken"]
    assert messages(logs, group, startTime=stream["lastEventTimestamp"] + 1) == []
    tail = subprocess.run(
        [os.path.join(os.path.dirname(sys.executable), "aws"), "logs", "filter-log-events", "--log-group-name", group],
        env=os.environ | api.environment, capture_output=True, text=True, timeout=60, check=True)
    assert "medlar 2" in tail.stdout

    logs.delete_log_group(logGroupName=group)
    logs.create_log_group(logGroupName=group)
    assert messages(logs, group) == []


@pytest.mark.long
def test_a_new_master_password_stays_out_of_the_log(api):
    cluster = api.create("aurora-postgresql", DatabaseName="shop")
    ask(api, cluster, "ALTER ROLE ALL SET log_statement = 'all'")
    ask(api, cluster, "ALTER ROLE ALL SET log_min_duration_statement = 0")
    api.rds.modify_db_cluster(DBClusterIdentifier=cluster, MasterUserPassword="another-password", ApplyImmediately=True)
    api.wait("db_cluster_available", DBClusterIdentifier=cluster)
    log = (api.region.directory / f"instances/{cluster}-1/engine/postgres.log").read_text()
    assert "rolvaliduntil" in log, "the region's other statements are logged"
    assert "SCRAM-SHA-256$" not in log
    api.delete(cluster)


@pytest.mark.long
def test_slow_statements_of_mariadb(api, logs):
    parameters = api.name("slow")
    api.rds.create_db_cluster_parameter_group(
        DBClusterParameterGroupName=parameters, DBParameterGroupFamily="aurora-mysql10.11", Description="d")
    api.rds.modify_db_cluster_parameter_group(DBClusterParameterGroupName=parameters, Parameters=[
        {"ParameterName": "slow_query_log", "ParameterValue": "ON", "ApplyMethod": "immediate"}])
    cluster = api.create(
        "aurora-mysql", DatabaseName="shop", DBClusterParameterGroupName=parameters, EnableCloudwatchLogsExports=["slowquery", "error"],
        EnablePerformanceInsights=True)
    assert api.instance(f"{cluster}-1")["PerformanceInsightsEnabled"], "an instance has what its cluster has"
    with contextlib.closing(connect(api, cluster)) as connection:
        connection.cursor().execute("SET long_query_time = 0")
        connection.cursor().execute("SELECT 'medlar'")
    group = f"/aws/rds/cluster/{cluster}"
    [event] = until("the slow query is exported", lambda: messages(logs, f"{group}/slowquery", filterPattern="medlar"))
    assert "# Query_time" in event and event.endswith("SELECT 'medlar';")
    assert "SELECT 'medlar'" in api.rds.download_db_log_file_portion(
        DBInstanceIdentifier=f"{cluster}-1", LogFileName="slowquery/mysql-slowquery.log")["LogFileData"]
    until("the startup is logged", lambda: messages(logs, f"{group}/error", filterPattern='"ready for connections"'))
    api.rds.modify_db_cluster(DBClusterIdentifier=cluster, EnablePerformanceInsights=False)
    assert not api.instance(f"{cluster}-1")["PerformanceInsightsEnabled"]
    api.wait("db_cluster_available", DBClusterIdentifier=cluster)
    api.delete(cluster)
    api.rds.delete_db_cluster_parameter_group(DBClusterParameterGroupName=parameters)


def test_enhanced_monitoring(api, logs, postgres):
    name = f"{postgres}-1"
    refused(api.rds.modify_db_instance, "InvalidParameterValue", DBInstanceIdentifier=name, MonitoringInterval=2, MonitoringRoleArn=ROLE)
    found = api.rds.modify_db_instance(DBInstanceIdentifier=name, MonitoringInterval=1, MonitoringRoleArn=ROLE)["DBInstance"]
    stream = found["DbiResourceId"]
    assert found["EnhancedMonitoringResourceArn"].endswith(f"log-group:RDSOSMetrics:log-stream:{stream}")
    event = json.loads(until("there is a sample", lambda: messages(logs, "RDSOSMetrics", logStreamNames=[stream]))[0])
    api.rds.modify_db_cluster(DBClusterIdentifier=postgres, MonitoringInterval=0)
    assert api.instance(name)["MonitoringInterval"] == 0, "it applies to the instances, although the cluster had it off"
    assert event["instanceID"] == name and event["cpuUtilization"]["total"] + event["cpuUtilization"]["idle"] == pytest.approx(100, abs=0.02)
    assert event["memory"]["total"] == int(open("/proc/meminfo").readline().split()[1])
    disk = os.statvfs(api.region.directory)
    assert event["fileSys"][0]["total"] == disk.f_blocks * disk.f_frsize / 1024
    assert "lo" in [interface["interface"] for interface in event["network"]]
    assert open(f"/proc/{event['processList'][0]['id']}/comm").read() == "postgres\n"
    assert logs.describe_log_groups(logGroupNamePrefix="RDSOS")["logGroups"][0]["retentionInDays"] == 30


def test_a_log_group_and_invalid_requests(api, logs):
    name = {"logGroupName": api.name("/own/group")}
    logs.create_log_group(**name, tags={"team": "a"})
    logs.put_retention_policy(**name, retentionInDays=14)
    [group] = logs.describe_log_groups(logGroupNamePrefix=name["logGroupName"])["logGroups"]
    assert group["retentionInDays"] == 14 and group["arn"] == group["logGroupArn"] + ":*"
    logs.tag_resource(resourceArn=group["logGroupArn"], tags={"stage": "b"})
    logs.untag_resource(resourceArn=group["logGroupArn"], tagKeys=["team"])
    assert logs.list_tags_for_resource(resourceArn=group["logGroupArn"])["tags"] == {"stage": "b"}
    refused(logs.create_log_group, "ResourceAlreadyExistsException", **name)
    refused(logs.create_log_group, "InvalidParameterException", logGroupName="a b")
    refused(logs.put_retention_policy, "InvalidParameterException", **name, retentionInDays=2)
    for key in "alias/nobody", "alias/aws/rds":
        refused(logs.associate_kms_key, "InvalidParameterException", **name, kmsKeyId=key)
    refused(logs.filter_log_events, "InvalidParameterException", **name, filterPattern="{ $.a = 1 }")
    refused(logs.filter_log_events, "InvalidParameterException", **name, nextToken="x")
    assert logs.filter_log_events(**name, nextToken=f"{2**63 - 1}-0-0", endTime=2**63 - 1)["events"] == []
    refused(logs.get_log_events, "ResourceNotFoundException", **name, logStreamName="nobody")
    logs.delete_log_group(**name)
    refused(logs.delete_log_group, "ResourceNotFoundException", **name)
