# SPDX-License-Identifier: Apache-2.0
"""The audit trail: every call has a record that CloudTrail clients can find, and tampering is detected."""

import base64
import datetime
import json
import os
import pathlib
import random
import re
import shutil
import stat
import string
import subprocess
import sys
import urllib.request

import pytest
from botocore.exceptions import ClientError

from conftest import ONCE, PASSWORD
from harness.failing_calls import failing, needs_tracing
from harness.region import BOREALIS, until
from test_protocol import code, send, signed

SUBNETS = ["subnet-1", "subnet-2"]


@pytest.fixture
def trail(api):
    return api.client("cloudtrail", ONCE)


def found(trail, key, value, **more):
    """The events with an attribute, each with its record; the newest first."""
    pages = trail.get_paginator("lookup_events").paginate(
        LookupAttributes=[{"AttributeKey": key, "AttributeValue": value}], **more)
    events = [event for page in pages for event in page["Events"]]
    return [(event, json.loads(event["CloudTrailEvent"])) for event in events]


def test_who_did_what_when_and_from_where(api, trail):
    name = api.name("sg")
    key = json.loads(api.region.command("access-key", "create", "auditor", "--json").stdout)
    user = api.client(
        "rds", ONCE, aws_access_key_id=key["accessKeyId"], aws_secret_access_key=key["secretAccessKey"])
    before = datetime.datetime.now(datetime.timezone.utc).replace(microsecond=0)
    answer = user.create_db_subnet_group(DBSubnetGroupName=name, DBSubnetGroupDescription="d", SubnetIds=SUBNETS)
    user.describe_db_subnet_groups(DBSubnetGroupName=name)
    api.rds.delete_db_subnet_group(DBSubnetGroupName=name)
    api.region.command("access-key", "delete", "auditor")

    (_, deletion), (read, _), (event, record) = found(trail, "ResourceName", name)
    assert event["EventName"] == "CreateDBSubnetGroup" and event["EventSource"] == "rds.amazonaws.com"
    assert (event["Username"], event["AccessKeyId"], event["ReadOnly"]) == ("auditor", key["accessKeyId"], "false")
    assert event["Resources"] == [{"ResourceType": "AWS::RDS::DBSubnetGroup", "ResourceName": name}]
    assert before <= event["EventTime"] <= datetime.datetime.now(datetime.timezone.utc)
    assert record["eventID"] == event["EventId"] and record["requestID"] == answer["ResponseMetadata"]["RequestId"]
    assert record["sourceIPAddress"] == "127.0.0.1" and "Boto3" in record["userAgent"]
    assert record["requestParameters"] == {
        "dBSubnetGroupName": name, "dBSubnetGroupDescription": "d", "subnetIds": SUBNETS}
    assert record["responseElements"]["dBSubnetGroupName"] == name
    assert record["userIdentity"]["arn"] == "arn:aws:iam::123456789012:user/auditor"
    assert read["EventName"] == "DescribeDBSubnetGroups" and read["ReadOnly"] == "true"
    assert deletion["userIdentity"]["type"] == "Root" and deletion["responseElements"] is None


def test_refused_calls_are_recorded(api, trail):
    key = "AKIA" + "".join(random.choices(string.ascii_uppercase, k=16))
    with pytest.raises(ClientError):
        api.client("rds", ONCE, aws_access_key_id=key).delete_db_cluster(DBClusterIdentifier="demo")
    [(event, record)] = found(trail, "AccessKeyId", key)
    # The caller's claimed identity is not trusted, and the request's contents are not stored.
    assert (event["EventName"], record["errorCode"]) == ("DeleteDBCluster", "InvalidClientTokenId")
    assert record["userIdentity"] == {"type": "Unknown", "accessKeyId": key} and record["requestParameters"] is None

    now = datetime.datetime.now(datetime.timezone.utc)
    status, body = send(signed(api, b"Action=DescribeDBClusters&Version=2014-10-31&MaxRecords=ten", service="rds"))
    request = re.search("<RequestId>(.*?)</RequestId>", body)[1]
    events = found(trail, "EventName", "DescribeDBClusters", StartTime=now)
    events = [record for _, record in events if record["requestID"] == request]
    assert status == 400 and [record["errorCode"] for record in events] == ["MalformedInput"]
    assert events[0]["userIdentity"]["type"] == "Root"


def test_secrets_are_not_recorded(api, trail):
    secrets, name, cluster = api.client("secretsmanager"), api.name("app/db"), api.name()
    secrets.create_secret(Name=name, SecretString="for nobody's eyes")
    secrets.get_secret_value(SecretId=name)
    secrets.delete_secret(SecretId=name, ForceDeleteWithoutRecovery=True)
    kms = api.client("kms")
    key = kms.create_key()["KeyMetadata"]["KeyId"]
    plain = kms.generate_data_key(KeyId=key, KeySpec="AES_256")["Plaintext"]
    kms.decrypt(CiphertextBlob=kms.encrypt(KeyId=key, Plaintext=plain)["CiphertextBlob"])
    kms.schedule_key_deletion(KeyId=key)
    api.rds.create_db_cluster(
        DBClusterIdentifier=cluster, Engine="aurora-postgresql", MasterUsername="app", MasterUserPassword=PASSWORD)
    api.delete(cluster)
    [*_, (event, creation)] = found(trail, "ResourceName", cluster)
    assert event["EventName"] == "CreateDBCluster" and creation["requestParameters"]["masterUserPassword"] == "****"
    [*_, (_, made)] = found(trail, "ResourceName", name)
    assert made["requestParameters"]["secretString"] == "HIDDEN_DUE_TO_SECURITY_REASONS"
    calls = [event["EventName"] for event, _ in found(trail, "ResourceName", key)]
    assert calls == ["ScheduleKeyDeletion", "Encrypt", "GenerateDataKey", "CreateKey"]
    files = list((api.region.directory / "audit").iterdir())
    text = "".join(file.read_text() for file in files)
    assert name in text and "nobody's eyes" not in text and PASSWORD not in text
    assert base64.b64encode(plain).decode() not in text
    assert all(stat.S_IMODE(file.stat().st_mode) == 0o600 for file in files)


def test_pages_and_times(api, trail):
    name = api.name("nobody")
    for _ in range(5):
        with pytest.raises(ClientError):
            api.once.describe_db_clusters(DBClusterIdentifier=name)
    events = found(trail, "ResourceName", name, PaginationConfig={"PageSize": 2})
    assert len({event["EventId"] for event, _ in events}) == len(events) == 5
    times = [event["EventTime"] for event, _ in events]
    assert times == sorted(times, reverse=True)
    assert len(found(trail, "ResourceName", name, StartTime=times[-1], EndTime=times[0])) == 5
    assert found(trail, "ResourceName", name, EndTime=times[-1] - datetime.timedelta(seconds=1)) == []


@pytest.mark.parametrize(
    "parameters, expected",
    [
        ({"StartTime": 2_000_000_000, "EndTime": 1_900_000_000}, "InvalidTimeRangeException"),
        ({"MaxResults": 51}, "InvalidMaxResultsException"),
        ({"NextToken": "nothing"}, "InvalidNextTokenException"),
        ({"LookupAttributes": [{"AttributeKey": "Colour", "AttributeValue": "red"}]}, "InvalidLookupAttributesException"),
    ])
def test_invalid_lookups_are_refused(api, parameters, expected):
    unchecked = ONCE.merge(type(ONCE)(parameter_validation=False))
    with pytest.raises(ClientError) as error:
        api.client("cloudtrail", unchecked).lookup_events(**parameters)
    assert code(error) == (expected, 400)


def test_other_operations_are_unsupported(trail):
    with pytest.raises(ClientError) as error:
        trail.describe_trails()
    assert code(error) == ("NotImplemented", 501)


def test_the_aws_cli(api):
    line = [
        str(pathlib.Path(sys.executable).parent / "aws"), "--endpoint-url", api.environment["AWS_ENDPOINT_URL"], "--output",
        "json", "cloudtrail", "lookup-events", "--max-items", "1"]
    environment = {**os.environ, **api.environment, "AWS_PAGER": ""}
    result = subprocess.run(line, env=environment, capture_output=True, text=True, timeout=60)
    assert result.returncode == 0, result.stderr
    assert len(json.loads(result.stdout)["Events"]) == 1


def test_the_command(api, trail, tmp_path):
    name = api.name("nobody")
    with pytest.raises(ClientError):
        api.once.delete_db_cluster(DBClusterIdentifier=name, SkipFinalSnapshot=True)
    # A response means that earlier records are in the files. The second call ensures that a record follows the
    # deletion's.
    for _ in range(2):
        trail.lookup_events(MaxResults=1)
    lines = api.region.command("audit", "--resource", name, "--errors").stdout.splitlines()
    assert len(lines) == 2 and lines[1].split()[1:] == ["root", "127.0.0.1", "DeleteDBCluster", name, "DBClusterNotFoundFault"]
    record = json.loads(api.region.command("audit", "--resource", name, "--json").stdout)
    assert record["requestParameters"]["dBClusterIdentifier"] == name
    assert api.region.command("audit", "--resource", name, "--name", "CreateDBCluster").stdout == ""
    assert "is invalid for '--since" in api.region.command("audit", "--since", "1e300s", check=False).stderr
    noted = json.loads(api.region.command("audit", "verify", "--json").stdout)["hash"]
    assert "are intact" in api.region.command("audit", "verify", "--hash", noted).stdout

    shutil.copytree(api.region.directory / "audit", tmp_path / "audit")
    file = next(file for file in (tmp_path / "audit").iterdir() if name in file.read_text())
    file.write_text(file.read_text().replace(name, "somebody"))
    result = subprocess.run(
        [BOREALIS, "audit", "verify", "--data", str(tmp_path)], capture_output=True, text=True, timeout=60)
    assert result.returncode != 0 and "the trail was changed" in result.stderr, result
    result = subprocess.run(
        [BOREALIS, "audit", "verify", "--data", str(tmp_path / "typo")], capture_output=True, text=True, timeout=60)
    assert result.returncode != 0 and "there is no region" in result.stderr, result


def test_monitoring_shows_whether_the_trail_is_written(api):
    with urllib.request.urlopen(api.environment["AWS_ENDPOINT_URL"] + "/metrics", timeout=10) as answer:
        text = answer.read().decode()
    assert re.search(r"^AuditRecordsWaiting \d+$", text, re.M) and re.search(r"^AuditRecordsOmitted 0$", text, re.M)


@pytest.mark.long
@needs_tracing
def test_nothing_is_appended_to_a_partial_record(api, trail):
    trail.lookup_events(MaxResults=1)
    name, file = api.name("nobody"), max((api.region.directory / "audit").glob("*.jsonl"))
    with failing(api.region.process("control"), "/truncate", [file]):
        until("the last call is recorded", lambda: "LookupEvents" in file.read_text().splitlines()[-1])
        with open(file, "a") as end:
            end.write('{"torn')
        with pytest.raises(ClientError):
            api.once.delete_db_cluster(DBClusterIdentifier=name, SkipFinalSnapshot=True)
        api.region.wait_logged("control", "the audit trail cannot be written")
        assert file.read_text().endswith('{"torn')
    until("the call is recorded", lambda: name in file.read_text())
    assert "are intact" in api.region.command("audit", "verify").stdout
