# SPDX-License-Identifier: Apache-2.0
"""Database activity streams, read as Amazon's sample reads them: from Kinesis, with a data key of KMS and the public
Encryption SDK."""

import base64
import contextlib
import json
import os
import signal
import struct
import time
import zlib
from unittest import mock

import aws_encryption_sdk
import pytest
from aws_encryption_sdk.identifiers import CommitmentPolicy, EncryptionKeyType, WrappingAlgorithm
from aws_encryption_sdk.internal.crypto.wrapping_keys import WrappingKey
from aws_encryption_sdk.key_providers.raw import RawMasterKeyProvider

from conftest import running
from harness.region import until
from test_clusters import ask, connect
from test_resources import refused


class PlainKey(RawMasterKeyProvider):
    provider_id = "BC"

    def __new__(cls, key):
        return super().__new__(cls)

    def __init__(self, key):
        self.key = WrappingKey(
            WrappingAlgorithm.AES_256_GCM_IV12_TAG16_NO_PADDING, key, EncryptionKeyType.SYMMETRIC)
        self.add_master_key("DataKey")

    def _get_raw_key(self, key_id):
        return self.key


class Reader:
    """Follows a cluster's stream from its beginning."""
    sdk = aws_encryption_sdk.EncryptionSDKClient(commitment_policy=CommitmentPolicy.REQUIRE_ENCRYPT_ALLOW_DECRYPT)

    def __init__(self, api, cluster):
        self.kinesis, self.kms, self.events = api.client("kinesis"), api.client("kms"), []
        self.resource, self.stream = cluster["DbClusterResourceId"], cluster["ActivityStreamKinesisStreamName"]
        shard, = self.kinesis.describe_stream(StreamName=self.stream)["StreamDescription"]["Shards"]
        self.place = self.kinesis.get_shard_iterator(
            StreamName=self.stream, ShardId=shard["ShardId"], ShardIteratorType="TRIM_HORIZON")["ShardIterator"]

    def read(self):
        answer = self.kinesis.get_records(ShardIterator=self.place, Limit=1000)
        self.place = answer["NextShardIterator"]
        for record in answer["Records"]:
            outer = json.loads(record["Data"])
            assert outer["type"] == "DatabaseActivityMonitoringRecords"
            key = self.kms.decrypt(
                CiphertextBlob=base64.b64decode(outer["key"]), EncryptionContext={"aws:rds:dbc-id": self.resource})
            packed, _ = self.sdk.decrypt(
                source=base64.b64decode(outer["databaseActivityEvents"]), key_provider=PlainKey(key["Plaintext"]))
            inner = json.loads(zlib.decompress(packed, zlib.MAX_WBITS + 16))
            assert inner["clusterId"] == self.resource
            self.events += [{"instance": inner["instanceId"], **event} for event in inner["databaseActivityEventList"]]

    def find(self, **wanted):
        """Waits for an event with these values. Strings match as substrings."""
        def found():
            self.read()
            for event in self.events:
                if all(v in (event.get(k) or "") if isinstance(v, str) else event.get(k) == v for k, v in wanted.items()):
                    return event
        return until(f"the stream has {wanted}", found, 60, context=lambda: self.events[-5:])


@pytest.fixture(scope="module")
def key(api):
    kms = api.client("kms")
    key = kms.create_key()["KeyMetadata"]["KeyId"]
    yield key
    kms.schedule_key_deletion(KeyId=key)


@contextlib.contextmanager
def streaming(api, name, key):
    """Runs an activity stream on a cluster for the duration of the block."""
    arn = api.cluster(name)["DBClusterArn"]
    answer = api.rds.start_activity_stream(ResourceArn=arn, Mode="async", KmsKeyId=key, ApplyImmediately=True)
    assert (answer["Status"], answer["Mode"]) == ("starting", "async")

    def has(status):
        return lambda: api.cluster(name)["ActivityStreamStatus"] == status
    until("the stream has started", has("started"), 60)
    refused(api.rds.start_activity_stream, "InvalidDBClusterStateFault", ResourceArn=arn, Mode="async", KmsKeyId=key)
    found = api.cluster(name)
    assert (found["ActivityStreamMode"], found["ActivityStreamKmsKeyId"]) == ("async", key)
    assert found["ActivityStreamKinesisStreamName"] == f"aws-rds-das-{found['DbClusterResourceId']}"
    reader = Reader(api, found)
    assert reader.stream in reader.kinesis.list_streams()["StreamNames"]
    try:
        yield reader
    finally:
        api.rds.stop_activity_stream(ResourceArn=arn, ApplyImmediately=True)
        until("the stream has stopped", has("stopped"), 60)
        api.wait("db_instance_available", DBInstanceIdentifier=f"{name}-1")
    assert reader.stream not in reader.kinesis.list_streams()["StreamNames"]
    messages = api.messages(name, "db-cluster")
    assert [word in " ".join(messages) for word in ("Streams is started", "Streams is stopped")] == [True, True]


def test_postgresql(api, postgres, key):
    """Statements, errors and logins are streamed, across a failover and a period when the key is unavailable."""
    with streaming(api, postgres, key) as reader:
        resources = {api.instance(f"{postgres}-1")["DbiResourceId"]}
        ask(api, postgres, "CREATE TABLE watched AS SELECT generate_series(1, 5) n")
        ask(api, postgres, "SELECT n FROM watched")
        ask(api, postgres, "DO $$ BEGIN RAISE LOG 'connection received: host=[local]'; DELETE FROM watched WHERE n = 9; END $$")
        with pytest.raises(Exception, match="nowhere"):
            ask(api, postgres, "SELECT 1 FROM nowhere")
        with pytest.raises(Exception, match="password"):
            connect(api, postgres, password="wrong")
        read = reader.find(commandText="SELECT n FROM watched")
        assert (read["class"], read["command"], read["objectName"]) == ("READ", "SELECT", "public.watched")
        with contextlib.closing(connect(api, postgres, sslmode="disable")) as c:
            c.execute("BEGIN")
            # Parse, Bind, an Execute of one row, and Sync.
            parse = b"\0SELECT n AS part FROM watched\0\0\0"
            parts = [(b"P", parse), (b"B", bytes(8)), (b"E", b"\0\0\0\0\1"), (b"S", b"")]
            os.write(c.fileno(), b"".join(kind + (len(body) + 4).to_bytes(4, "big") + body for kind, body in parts))
            assert reader.find(commandText="AS part FROM")["objectName"] == "public.watched"
        assert (read["dbUserName"], read["databaseName"], read["type"]) == ("app", "shop", "record")
        assert reader.find(command="CONNECT", sessionId=read["sessionId"])["remoteHost"] == read["remoteHost"]
        assert reader.find(command="DELETE")["dbUserName"] == "app", "nobody passes for the region"
        assert reader.find(errorMessage="nowhere")["exitCode"] == "42P01"
        assert reader.find(errorMessage="password authentication failed")["dbUserName"] == "app"
        assert not [event for event in reader.events if event.get("remoteHost") == "[local]"]

        # The instance holds on to events while they cannot be sealed.
        kms = api.client("kms")
        kms.disable_key(KeyId=key)
        ask(api, postgres, "SELECT 'without a key'")
        until(
            "an event reports the disabled key",
            lambda: "until its key" in " ".join(api.messages(postgres, "db-cluster")), 30)
        kms.enable_key(KeyId=key)
        reader.find(commandText="without a key")

        other = f"{postgres}-2"
        api.rds.create_db_instance(
            DBInstanceIdentifier=other, DBClusterIdentifier=postgres, Engine="aurora-postgresql",
            DBInstanceClass="db.r6g.large")
        api.wait("db_instance_available", DBInstanceIdentifier=other)
        api.rds.failover_db_cluster(DBClusterIdentifier=postgres, TargetDBInstanceIdentifier=other)
        until("the reader is promoted", lambda: [m["DBInstanceIdentifier"] for m in api.cluster(postgres)[
            "DBClusterMembers"] if m["IsClusterWriter"]] == [other], 60)
        api.wait("db_cluster_available", DBClusterIdentifier=postgres)
        ask(api, postgres, "DROP TABLE watched")
        assert reader.find(commandText="DROP TABLE watched")["instance"] == api.instance(other)["DbiResourceId"]
        assert api.instance(other)["DbiResourceId"] not in resources
        api.wait("db_instance_available", DBInstanceIdentifier=f"{postgres}-1")
        api.rds.delete_db_instance(DBInstanceIdentifier=other)
        api.wait("db_instance_deleted", DBInstanceIdentifier=other)


@pytest.mark.long
def test_a_draining_reader_is_streamed(api, postgres, key):
    name = f"{postgres}-draining"
    with streaming(api, postgres, key) as reader:
        api.rds.create_db_instance(
            DBInstanceIdentifier=name, DBClusterIdentifier=postgres, Engine="aurora-postgresql", DBInstanceClass="db.r6g.large")
        api.wait("db_instance_available", DBInstanceIdentifier=name)
        at = api.instance(name)["Endpoint"]
        busy, client = (connect(api, postgres, host=at["Address"], port=at["Port"]) for _ in range(2))
        with contextlib.closing(busy), contextlib.closing(client):
            client.execute("SELECT pg_advisory_lock(1)")
            busy.pgconn.send_query(b"SELECT pg_advisory_lock(1)")
            until("a query is running", lambda: client.execute("SELECT 1 FROM pg_locks WHERE NOT granted").fetchone())
            api.rds.delete_db_instance(DBInstanceIdentifier=name)
            client.execute("SELECT 'while draining'")
            reader.find(commandText="while draining")
        api.wait("db_instance_deleted", DBInstanceIdentifier=name)


@pytest.mark.long
def test_an_instance_that_hangs_delays_no_other():
    with running("--no-demo", layout="zones") as api:
        name, key = api.create(DatabaseName="shop"), api.client("kms").create_key()["KeyMetadata"]["KeyId"]

        def failures():
            return (api.region.directory / "logs/control.log").read_text().count("cannot deliver database activity")
        with streaming(api, name, key) as reader:
            api.rds.create_db_instance(
                DBInstanceIdentifier="hangs", DBClusterIdentifier=name, Engine="aurora-postgresql",
                DBInstanceClass="db.r6g.large")
            api.wait("db_instance_available", DBInstanceIdentifier="hangs")
            pid, before = api.region.process("instance-hangs"), failures()
            os.kill(pid, signal.SIGSTOP)
            try:
                for turn in range(4):
                    ask(api, name, f"SELECT 'turn {turn}'")
                    reader.find(commandText=f"turn {turn}")
                assert failures() - before < 3, "the writer's records waited for attempts to reach the reader"
            finally:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGCONT)


@pytest.mark.long
def test_a_deleted_instance_hands_over_its_records(api, postgres, key):
    """The disabled key keeps them on the instance until its engine has stopped."""
    name, kms = f"{postgres}-deleted", api.client("kms")

    def states():
        return [reader["state"] for cluster in api.region.status()["clusters"] for reader in cluster["readers"]
                if reader["id"] == name]

    def revision():
        with api.region.metadata() as metadata:
            return int(metadata.execute("SELECT value FROM setting WHERE name = 'revision'").fetchone()[0])
    with streaming(api, postgres, key) as reader:
        api.rds.create_db_instance(
            DBInstanceIdentifier=name, DBClusterIdentifier=postgres, Engine="aurora-postgresql",
            DBInstanceClass="db.r6g.large")
        api.wait("db_instance_available", DBInstanceIdentifier=name)
        at = api.instance(name)["Endpoint"]
        kms.disable_key(KeyId=key)
        try:
            with contextlib.closing(connect(api, postgres, host=at["Address"], port=at["Port"])) as client:
                client.execute("SELECT 'last words'")
            refusal = api.region.command("instance", "remove", name, check=False)
            assert f"delete-db-instance --db-instance-identifier {name}" in refusal.stderr
            api.rds.delete_db_instance(DBInstanceIdentifier=name)
            until("the instance has stopped", lambda: states() in ([], ["stopped"]), 60)
            before = revision()
            for _ in range(10):
                assert api.region.perform("removeInstance", instance=name, awaitsActivity=True)
            assert revision() < before + 10, "a repeated command does not save the metadata again"
        finally:
            kms.enable_key(KeyId=key)
        api.wait("db_instance_deleted", DBInstanceIdentifier=name)
        reader.find(commandText="last words")


@pytest.mark.long
def test_alter_system_keeps_its_libraries_but_does_not_divert_the_stream(api, postgres, key):
    for setting in "shared_preload_libraries = auto_explain, pg_stat_statements", "log_destination = syslog":
        ask(api, postgres, f"ALTER SYSTEM SET {setting}")
    with streaming(api, postgres, key) as reader:
        assert ask(api, postgres, "SHOW shared_preload_libraries") == "auto_explain,pg_stat_statements,pgaudit"
        reader.find(commandText="SHOW shared_preload_libraries")
        ask(api, postgres, "ALTER SYSTEM RESET ALL")


def execute_in_bulk(api, cluster, statement, numbers):
    """Sends `COM_STMT_BULK_EXECUTE`, as MariaDB's own drivers do for a batch."""
    def pack(layout, *fields, real=struct.pack):
        if layout == "<iIB23s":
            # The handshake of a MariaDB client with the capability for it.
            fields = (fields[0] & ~1, *fields[1:3], bytes(19) + real("<I", 4))
        return real(layout, *fields)
    with mock.patch("struct.pack", pack):
        connection = connect(api, cluster)
    with contextlib.closing(connection):
        connection._execute_command(0x16, statement)
        prepared, _, _ = (connection._read_packet().get_all_data() for _ in range(3))
        rows = b"".join(struct.pack("<Bi", 0, number) for number in numbers)
        connection._execute_command(0xFA, prepared[1:5] + struct.pack("<HH", 128, 3) + rows)
        connection._read_ok_packet()


@pytest.mark.long
def test_mariadb(api, maria, key):
    with streaming(api, maria, key) as reader:
        ask(api, maria, "CREATE USER watched IDENTIFIED BY 'a-secret'")
        ask(api, maria, "DROP USER watched")
        with pytest.raises(Exception, match="nowhere"):
            ask(api, maria, "SELECT 1 FROM nowhere")
        with pytest.raises(Exception, match="syntax"):
            ask(api, maria, "CREATE USER typo@% IDENTIFIED BY 'a-secret'")
        assert "a-secret" not in reader.find(commandText="CREATE USER typo")["commandText"]
        made = reader.find(commandText="CREATE USER watched")
        assert "a-secret" not in made["commandText"] and (made["dbUserName"], made["class"]) == ("app", "MAIN")
        assert reader.find(commandText="nowhere")["exitCode"] == "1146"
        reader.find(commandText="DROP USER watched")
        ask(api, maria, "CREATE TABLE batched (n int)")
        execute_in_bulk(api, maria, "INSERT INTO batched VALUES (?)", [1, 2])
        assert ask(api, maria, "SELECT count(*) FROM batched") == 2
        assert reader.find(objectName="batched", command="WRITE")["dbUserName"] == "app"
        assert not [event for event in reader.events if (event.get("dbUserName") or "").startswith("borealis")]
        check_checkpoints(reader)


def check_checkpoints(reader):
    """A consumer resumes after its last record, even if that is on a machine that had the stream before."""
    def first(kind, number=None):
        shard, = reader.kinesis.list_shards(StreamName=reader.stream)["Shards"]
        place = reader.kinesis.get_shard_iterator(
            StreamName=reader.stream, ShardId=shard["ShardId"], ShardIteratorType=kind,
            **({"StartingSequenceNumber": str(number)} if number else {}))["ShardIterator"]
        records = reader.kinesis.get_records(ShardIterator=place)["Records"]
        return int(records[0]["SequenceNumber"]) if records else None
    oldest = first("TRIM_HORIZON")
    assert first("AT_SEQUENCE_NUMBER", oldest) == first("AFTER_SEQUENCE_NUMBER", oldest - 1) == oldest
    assert first("AFTER_SEQUENCE_NUMBER", oldest) != oldest
    first("AFTER_SEQUENCE_NUMBER", int(time.time() * 1000) * 1000)  # is not refused


def test_invalid_requests_are_refused(api, postgres, key):
    kinesis, arn = api.client("kinesis"), api.cluster(postgres)["DBClusterArn"]
    start = api.rds.start_activity_stream
    refused(start, "InvalidParameterCombination", ResourceArn=arn, Mode="sync", KmsKeyId=key)
    refused(start, "KMSKeyNotAccessibleFault", ResourceArn=arn, Mode="async", KmsKeyId="alias/aws/rds")
    refused(api.rds.modify_activity_stream, "InvalidParameterCombination", ResourceArn=arn, AuditPolicyState="locked")
    refused(kinesis.describe_stream, "ResourceNotFoundException", StreamName="nobody")
    for forged in "x", base64.b64encode(b"nobody 0 9999999999").decode():
        refused(kinesis.get_records, "InvalidArgumentException", ShardIterator=forged)
