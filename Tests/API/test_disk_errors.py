# SPDX-License-Identifier: Apache-2.0
"""System calls of the control plane and the supervisor fail at random. Whatever the API acknowledged must last."""

import contextlib
import itertools
import random
import time

import botocore.exceptions
import pytest

from conftest import ONCE, running
from harness.failing_calls import FailingCalls, needs_tracing
from harness.region import until
from test_activity_streams import streaming
from test_clusters import connect

FAILURES = (botocore.exceptions.BotoCoreError, botocore.exceptions.ClientError)


class Work:
    """Creates resources and database activity, and remembers what was acknowledged."""

    def __init__(self, api, connection, reader):
        self.connection, self.reader = connection, reader
        self.kms, self.iam, self.secrets = (api.client(name, ONCE) for name in ["kms", "iam", "secretsmanager"])
        self.names = (f"n{number}" for number in itertools.count())
        self.sealed, self.users, self.stored, self.statements = {}, [], [], set()

    def run(self):
        for name in itertools.islice(self.names, 15):
            self.connection.execute(statement := f"SELECT '{name}'")
            self.statements.add(statement)
            with contextlib.suppress(*FAILURES):
                key = self.kms.create_key()["KeyMetadata"]["KeyId"]
                self.sealed[name] = self.kms.encrypt(KeyId=key, Plaintext=name)["CiphertextBlob"]
            with contextlib.suppress(*FAILURES):
                self.users.append(self.iam.create_user(UserName=name)["User"]["UserName"])
            with contextlib.suppress(*FAILURES):
                self.stored.append(self.secrets.create_secret(Name=name, SecretString=name)["Name"])
            time.sleep(0.3)

    def check(self):
        assert self.sealed and self.users and self.stored
        for name, sealed in self.sealed.items():
            assert self.kms.decrypt(CiphertextBlob=sealed)["Plaintext"] == name.encode()
        for name in self.users:
            self.iam.get_user(UserName=name)
        for name in self.stored:
            assert self.secrets.get_secret_value(SecretId=name)["SecretString"] == name

        def missing():
            self.reader.read()
            return self.statements - {event.get("commandText") for event in self.reader.events}
        until("the stream has every statement", lambda: not missing(), 60, context=missing)


@pytest.mark.long
@needs_tracing
def test_what_the_api_acknowledged_survives_failing_calls():
    with running("--no-demo") as api:
        cluster = api.create(DatabaseName="shop")
        key = api.client("kms").create_key()["KeyMetadata"]["KeyId"]
        calls = FailingCalls(api.region, random.Random())
        with streaming(api, cluster, key) as reader, connect(api, cluster) as connection:
            work = Work(api, connection, reader)
            for _ in range(5):
                for target in "control", "control", "control", "supervisor":
                    calls.during(work.run, target=target)
                    api.wait_answers()
                # This also gives the stream another file.
                api.kill_control_plane()
            assert calls.injected > 0
            work.check()
        api.region.command("audit", "verify")


@pytest.mark.long
def test_unreadable_metadata_deletes_no_instance():
    with running("--no-demo") as api:
        cluster, tags = api.create(), [{"Key": "a", "Value": "b"}]
        api.rds.add_tags_to_resource(ResourceName=api.instance(f"{cluster}-1")["DBInstanceArn"], Tags=tags)
        with api.region.metadata() as metadata:
            metadata.execute("UPDATE instance SET settings = 'x' || settings")
            # Any write makes the supervisor read again.
            api.rds.modify_db_cluster(DBClusterIdentifier=cluster, BackupRetentionPeriod=3, ApplyImmediately=True)

            def is_reported():
                assert api.instance(f"{cluster}-1")["TagList"] == tags
                return api.region.status() is None
            until("the status reports an error", is_reported, 30)
            metadata.execute("UPDATE instance SET settings = substr(settings, 2)")
        api.wait("db_cluster_available", DBClusterIdentifier=cluster)
        assert api.instance(f"{cluster}-1")["TagList"] == tags
