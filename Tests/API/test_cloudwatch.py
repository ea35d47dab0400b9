# SPDX-License-Identifier: Apache-2.0
"""CloudWatch: metrics of running resources, and alarms that notify their topics."""

import contextlib
import datetime
import json
import os
import signal
import sqlite3
import time

import botocore.model
import pytest
from botocore.exceptions import ClientError

from harness.region import until
from test_clusters import connect
from test_control_down import down
from test_event_delivery import ACCOUNT, Receiver
from test_protocol import send, signed
from test_resources import refused

# A sample is taken once a minute.
SAMPLED = 150


@pytest.fixture(scope="module")
def watch(api):
    return api.client("cloudwatch")


@pytest.fixture
def receiver(api):
    """An HTTP receiver and a topic that delivers to it."""
    with contextlib.closing(Receiver()) as receiver:
        receiver.topic = ACCOUNT + api.name("alarms")
        api.region.command("topic", "set", receiver.topic, receiver.address)
        yield receiver
        api.region.command("topic", "remove", receiver.topic)


def of(instance):
    return [{"Name": "DBInstanceIdentifier", "Value": instance}]


def datapoints(watch, metric, dimensions, *statistics):
    now = datetime.datetime.now(datetime.timezone.utc)
    return watch.get_metric_statistics(
        Namespace="AWS/RDS", MetricName=metric, Dimensions=dimensions, Period=60, Statistics=statistics or ["Average"],
        StartTime=now - datetime.timedelta(hours=3), EndTime=now + datetime.timedelta(minutes=1))["Datapoints"]


def sampled(watch, instance, metric="EngineUptime"):
    until(f"{instance} has a sample of {metric}", lambda: datapoints(watch, metric, of(instance)), SAMPLED)


def put(watch, name, threshold, instance, **more):
    """Creates an alarm on engine uptime, which only increases."""
    watch.put_metric_alarm(**{
        "AlarmName": name, "Namespace": "AWS/RDS", "MetricName": "EngineUptime", "Dimensions": of(instance),
        "Statistic": "Maximum", "Period": 60, "EvaluationPeriods": 1, "Threshold": threshold,
        "ComparisonOperator": "GreaterThanOrEqualToThreshold", **more})


def alarm(watch, name):
    return watch.describe_alarms(AlarmNames=[name], AlarmTypes=["MetricAlarm"])["MetricAlarms"][0]


def state(watch, name, expected):
    until(f"{name} is {expected}", lambda: alarm(watch, name)["StateValue"] == expected, SAMPLED)


@pytest.fixture
def name(api, watch):
    name = api.name("alarm")
    yield name
    with contextlib.suppress(ClientError):
        watch.delete_alarms(AlarmNames=[name])


@pytest.mark.long
def test_an_abandoned_slot_shows_in_the_metrics(api, watch, postgres):
    with contextlib.closing(connect(api, postgres)) as connection, connection.cursor() as cursor:
        cursor.execute("SELECT pg_create_physical_replication_slot('abandoned', true)")
        try:
            cursor.execute("SELECT pg_logical_emit_message(true, 'ballast', repeat('x', 3000000))")
            until("the slot's lag is sampled", lambda: any(
                point["Maximum"] >= 3_000_000 and point["Unit"] == "Bytes"
                for point in datapoints(watch, "OldestReplicationSlotLag", of(f"{postgres}-1"), "Maximum")), SAMPLED)
        finally:
            cursor.execute("SELECT pg_drop_replication_slot('abandoned')")
    assert datapoints(watch, "MaximumUsedTransactionIDs", of(f"{postgres}-1"))[-1]["Average"] > 0


@pytest.mark.long
def test_connections_to_mariadb_are_counted(api, watch, maria):
    with contextlib.closing(connect(api, maria)):
        until("the client is counted", lambda: any(
            point["Maximum"] >= 1 for point in datapoints(watch, "DatabaseConnections", of(f"{maria}-1"), "Maximum")), SAMPLED)


@pytest.mark.long
def test_metrics_of_an_engine(api, watch):
    # Not the shared cluster, which may have had readers.
    postgres = api.create(DatabaseName="shop")
    writer = f"{postgres}-1"
    with contextlib.ExitStack() as clients:
        for _ in range(4):
            clients.enter_context(contextlib.closing(connect(api, postgres)))
        until("the clients are counted", lambda: any(
            point["Maximum"] >= 4 for point in datapoints(watch, "DatabaseConnections", of(writer), "Maximum")), SAMPLED)
    sampled(watch, writer, "CPUUtilization")
    metrics = [m for page in watch.get_paginator("list_metrics").paginate(Dimensions=of(writer)) for m in page["Metrics"]]
    assert {m["Namespace"] for m in metrics} == {"AWS/RDS"} and all(m["Dimensions"] == of(writer) for m in metrics)
    assert {m["MetricName"] for m in metrics} >= {
        "CPUUtilization", "DatabaseConnections", "EngineUptime", "FreeableMemory", "WriteIOPS", "WriteThroughput"}
    for point in datapoints(watch, "CPUUtilization", of(writer), "Minimum", "Maximum", "SampleCount"):
        assert 0 <= point["Minimum"] <= point["Maximum"] <= 101 and point["Unit"] == "Percent" and point["SampleCount"] == 1
    assert min(point["ExtendedStatistics"]["p50"] for point in datapoints(watch, "CPUUtilization", of(writer), "p50")) >= 0
    # The same samples can be queried by cluster and by the instance's role.
    whole = [{"Name": "DBClusterIdentifier", "Value": postgres}]
    queries = [
        {"Id": f"q{number}", "MetricStat": {"Metric": {
            "Namespace": "AWS/RDS", "MetricName": "EngineUptime", "Dimensions": dimensions}, "Period": 60, "Stat": "p99"}}
        for number, dimensions in enumerate([
            of(writer), whole, whole + [{"Name": "Role", "Value": "WRITER"}], whole + [{"Name": "Role", "Value": "READER"}]])]

    def of_completed_minutes():
        end = datetime.datetime.now(datetime.timezone.utc).replace(second=0, microsecond=0)
        results = watch.get_metric_data(
            MetricDataQueries=queries, StartTime=end - datetime.timedelta(hours=3), EndTime=end)["MetricDataResults"]
        return results[0]["Values"] and results
    results = until("a minute is complete", of_completed_minutes, SAMPLED)
    values = [result["Values"] for result in results]
    assert values[0] and values[0] == values[1] == values[2] and values[3] == []
    assert results[0]["Timestamps"] == sorted(results[0]["Timestamps"], reverse=True)
    api.delete(postgres)


def test_an_alarm_notifies_its_topic(api, watch, receiver, name):
    sampled(watch, "demo-1")
    put(watch, name, 0, "demo-1", AlarmActions=[receiver.topic], OKActions=[receiver.topic], AlarmDescription="it runs")
    until("the topic is notified", lambda: receiver.received, SAMPLED)
    _, _, headers, message = receiver.received[0]
    assert headers["x-amz-sns-topic-arn"] == message["TopicArn"] == receiver.topic
    assert message["Subject"] == f'ALARM: "{name}" in US East (N. Virginia)'
    told, found = json.loads(message["Message"]), alarm(watch, name)
    assert (told["AlarmName"], told["OldStateValue"], told["NewStateValue"]) == (name, "INSUFFICIENT_DATA", "ALARM")
    assert told["AlarmArn"] == found["AlarmArn"] and told["NewStateReason"] == found["StateReason"]
    assert told["Trigger"]["Dimensions"] == [{"name": "DBInstanceIdentifier", "value": "demo-1"}]
    assert told["Trigger"]["Threshold"] == 0 and told["Trigger"]["Statistic"] == "MAXIMUM"
    assert found["StateValue"] == "ALARM" and "1 out of the last 1 datapoints" in found["StateReason"]
    put(watch, name, 1e12, "demo-1", OKActions=[receiver.topic])
    until("the OK notification arrives", lambda: len(receiver.taken()) == 2, SAMPLED)
    assert receiver.taken()[1]["NewStateValue"] == "OK"
    history = watch.describe_alarm_history(AlarmName=name)["AlarmHistoryItems"]
    assert [item["HistorySummary"] for item in history] == [
        "Alarm updated from ALARM to OK", "Alarm updated from INSUFFICIENT_DATA to ALARM"]


def test_actions_can_be_turned_off(api, watch, receiver, name):
    put(watch, name, 0, "nobody", AlarmActions=[receiver.topic], OKActions=[receiver.topic], TreatMissingData="ignore")
    watch.disable_alarm_actions(AlarmNames=[name])
    watch.set_alarm_state(AlarmName=name, StateValue="ALARM", StateReason="a test")
    assert alarm(watch, name)["StateReason"] == "a test" and not alarm(watch, name)["ActionsEnabled"]
    watch.enable_alarm_actions(AlarmNames=[name])
    watch.set_alarm_state(AlarmName=name, StateValue="OK", StateReason="another")
    until("the topic is notified", lambda: receiver.received, 30)
    assert [message["NewStateReason"] for message in receiver.taken()] == ["another"]


def test_missing_data(api, watch, name):
    put(watch, name, 0, "nobody", TreatMissingData="breaching")
    state(watch, name, "ALARM")
    put(watch, name, 0, "nobody", TreatMissingData="notBreaching")
    state(watch, name, "OK")
    put(watch, name, 0, "nobody")
    state(watch, name, "INSUFFICIENT_DATA")


def test_an_alarm_does_not_stay_ok_while_the_metrics_cannot_be_read(api, watch, name):
    put(watch, name, 0, "nobody", TreatMissingData="notBreaching")
    state(watch, name, "OK")
    with contextlib.closing(sqlite3.connect(api.region.directory / "metrics.sqlite", isolation_level=None)) as store:
        store.execute("ALTER TABLE sample RENAME TO hidden")
        try:
            put(watch, name, 1, "nobody", TreatMissingData="notBreaching")
            state(watch, name, "INSUFFICIENT_DATA")
            assert "cannot be read" in alarm(watch, name)["StateReason"]
        finally:
            store.execute("ALTER TABLE hidden RENAME TO sample")
    put(watch, name, 2, "nobody", TreatMissingData="notBreaching")
    state(watch, name, "OK")


def test_an_alarm_as_terraform_creates_it(api, watch, name):
    tags = [{"Key": "Name", "Value": "shop"}]
    put(watch, name, 80.5, "demo-1", ActionsEnabled=True, DatapointsToAlarm=2, EvaluationPeriods=3, Tags=tags, Unit="Seconds",
        TreatMissingData="missing", AlarmActions=[ACCOUNT + "nobody"])
    found = alarm(watch, name)
    assert (found["Threshold"], found["DatapointsToAlarm"], found["EvaluationPeriods"]) == (80.5, 2, 3)
    assert (found["TreatMissingData"], found["Unit"], found["Statistic"]) == ("missing", "Seconds", "Maximum")
    assert found["Dimensions"] == of("demo-1") and found["AlarmActions"] == [ACCOUNT + "nobody"]
    assert found["OKActions"] == [] and "ExtendedStatistic" not in found and "Metrics" not in found
    arn = found["AlarmArn"]
    assert arn == f"arn:aws:cloudwatch:us-east-1:123456789012:alarm:{name}"
    assert watch.list_tags_for_resource(ResourceARN=arn)["Tags"] == tags
    watch.tag_resource(ResourceARN=arn, Tags=[{"Key": "Owner", "Value": "me"}])
    watch.untag_resource(ResourceARN=arn, TagKeys=["Name"])
    assert watch.list_tags_for_resource(ResourceARN=arn)["Tags"] == [{"Key": "Owner", "Value": "me"}]
    same = watch.describe_alarms_for_metric(Namespace="AWS/RDS", MetricName="EngineUptime", Dimensions=of("demo-1"))
    assert name in [a["AlarmName"] for a in same["MetricAlarms"]]
    watch.delete_alarms(AlarmNames=[name])
    assert watch.describe_alarms(AlarmNames=[name])["MetricAlarms"] == []
    refused(watch.delete_alarms, "ResourceNotFound", AlarmNames=[name])


def test_older_clients_speak_another_protocol(api, watch, name):
    put(watch, name, 0, "nobody")
    body = f"Action=DescribeAlarms&Version=2010-08-01&AlarmNames.member.1={name}"
    status, answer = send(signed(api, body.encode(), "monitoring"))
    assert status == 200 and f"<AlarmName>{name}</AlarmName>" in answer and "<DescribeAlarmsResult>" in answer
    status, answer = send(signed(api, b"Action=DeleteAlarms&Version=2010-08-01&AlarmNames.member.1=nobody", "monitoring"))
    assert status == 404 and "<Code>ResourceNotFound</Code>" in answer


def test_newer_clients_speak_a_third_protocol(api, watch, name, monkeypatch):
    # botocore uses the first listed protocol that a service supports. Other SDKs prefer this one.
    monkeypatch.setattr(botocore.model, "PRIORITY_ORDERED_SUPPORTED_PROTOCOLS", ("smithy-rpc-v2-cbor",))
    newer = api.client("cloudwatch")
    assert newer.meta.service_model.resolved_protocol == "smithy-rpc-v2-cbor"
    put(newer, name, 80.5, "nobody", ActionsEnabled=False, Tags=[{"Key": "Name", "Value": "shop"}])
    # Its state may change in between.
    found, same = [
        {key: value for key, value in alarm(client, name).items() if not key.startswith("State")}
        for client in (newer, watch)]
    assert found == same and (found["Threshold"], found["ActionsEnabled"]) == (80.5, False)
    sampled(newer, "demo-1")
    refused(newer.delete_alarms, "ResourceNotFound", AlarmNames=["nobody"])
    refused(newer.list_dashboards, "NotImplemented")


def test_samples_outlive_the_control_plane(api, watch):
    sampled(watch, "demo-1")
    before = {point["Timestamp"] for point in datapoints(watch, "EngineUptime", of("demo-1"))}
    api.kill_control_plane()
    assert before <= {point["Timestamp"] for point in datapoints(watch, "EngineUptime", of("demo-1"))}


@pytest.mark.long
@pytest.mark.parametrize("threshold, rule", [
    (0, {"EvaluationPeriods": 2, "TreatMissingData": "notBreaching"}), (2, {"Statistic": "SampleCount", "Period": 120})])
def test_an_alarm_keeps_its_state_when_the_samples_are_lost(api, watch, name, threshold, rule):
    """As after a takeover by another machine."""
    put(watch, name, threshold, "demo-1", **rule)
    state(watch, name, "ALARM")
    before = alarm(watch, name)["StateUpdatedTimestamp"]
    with down(api):
        for file in api.region.directory.glob("metrics.sqlite*"):
            file.unlink()
    api.wait_answers()
    until("both periods have samples", lambda: len(datapoints(watch, "EngineUptime", of("demo-1"))) >= 2, SAMPLED)
    assert alarm(watch, name)["StateUpdatedTimestamp"] == before


@pytest.mark.long
def test_an_alarm_keeps_its_state_through_a_suspend(api, watch, name):
    until("both periods have samples", lambda: len(datapoints(watch, "EngineUptime", of("demo-1"))) >= 2, SAMPLED)
    put(watch, name, 10**9, "demo-1", EvaluationPeriods=2, DatapointsToAlarm=1, TreatMissingData="breaching")
    state(watch, name, "OK")
    before, control = alarm(watch, name)["StateUpdatedTimestamp"], api.region.process("control")
    end = (time.time() // 60 + 4) * 60
    os.kill(control, signal.SIGSTOP)
    try:
        until("three minutes have gone without samples", lambda: time.time() > end, 300, pause=1)
    finally:
        os.kill(control, signal.SIGCONT)
    known = len(datapoints(watch, "EngineUptime", of("demo-1")))
    until("it samples again", lambda: len(datapoints(watch, "EngineUptime", of("demo-1"))) > known, SAMPLED)
    assert api.region.process("control") == control, "a restart would hide the suspend"
    assert alarm(watch, name)["StateUpdatedTimestamp"] == before


@pytest.mark.parametrize("change, code", [
    ({"Period": 10}, "InvalidParameterValue"), ({"Statistic": "Median"}, "InvalidParameterValue"),
    ({"ExtendedStatistic": "p99"}, "InvalidParameterCombination"), ({"DatapointsToAlarm": 2}, "InvalidParameterValue"),
    ({"ComparisonOperator": "GreaterThanUpperThreshold"}, "InvalidParameterValue"),
    ({"AlarmActions": ["arn:aws:automate:us-east-1:ec2:stop"]}, "InvalidParameterValue"),
    ({"TreatMissingData": "good"}, "InvalidParameterValue"), ({"Dimensions": of("x" * 1025)}, "InvalidParameterValue"),
    ({"Dimensions": [{"Name": f"n{n}", "Value": "v"} for n in range(31)]}, "InvalidParameterValue"),
    ({"Metrics": [{"Id": "e", "Expression": "1 + 1"}]}, "InvalidParameterCombination")])
def test_invalid_alarms_are_refused(api, watch, name, change, code):
    refused(lambda: put(watch, name, 0, "demo-1", **change), code)
    assert watch.describe_alarms(AlarmNames=[name])["MetricAlarms"] == []


def test_unsupported_operations_and_unknown_resources(api, watch):
    refused(watch.list_dashboards, "NotImplemented")
    refused(watch.set_alarm_state, "ResourceNotFound", AlarmName="nobody", StateValue="OK", StateReason="")
    now = datetime.datetime.now(datetime.timezone.utc)
    refused(
        watch.get_metric_data, "InvalidParameterValue", StartTime=now - datetime.timedelta(hours=1), EndTime=now,
        MetricDataQueries=[{"Id": "e", "Expression": "SEARCH('a', 'Sum')"}])
    assert watch.list_metrics(Namespace="AWS/EC2")["Metrics"] == []


def test_usage(api):
    def used(*arguments):
        report = json.loads(api.region.command("usage", "--json", *arguments).stdout)
        return {line["item"]: line for line in report["usage"] if line["cluster"] == "demo"}

    own = api.instance("demo-1")["DBInstanceClass"]
    hours = until("a minute of usage is recorded", lambda: used("--from", "2020-01-01").get(own), SAMPLED, 1)
    # Each started minute counts exactly once.
    first, last = (time.timestamp() // 60 for time in (api.cluster("demo")["ClusterCreateTime"], datetime.datetime.now()))
    assert hours["unit"] == "hours" and 1 <= round(hours["amount"] * 60) <= last - first + 1
    assert used("--to", "2020-02-29") == {}
    assert own in api.region.command("usage", "--from", "2020-01-01").stdout
    for wrong in (["--from", "2026-02-30"], ["--from", "2020-03-01", "--to", "2020-02-01"]):
        assert "--from" in api.region.command("usage", *wrong, check=False).stderr


def test_lists_are_limited(watch):
    refused(lambda: datapoints(watch, "EngineUptime", of("demo-1"), *["Sum"] * 6), "InvalidParameterValue")
    refused(watch.disable_alarm_actions, "InvalidParameterValue", AlarmNames=["padding"] * 101)


def test_periods_begin_at_the_start_time(watch):
    sampled(watch, "demo-1")
    start = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(minutes=5)
    assert watch.get_metric_statistics(
        Namespace="AWS/RDS", MetricName="EngineUptime", Dimensions=of("demo-1"), Period=86400, Statistics=["Sum"],
        StartTime=start, EndTime=start + datetime.timedelta(days=1))["Datapoints"] == []
