# SPDX-License-Identifier: Apache-2.0
"""A client that never waits: bursts of valid requests for one cluster, in random order and amid crashes.

The API may refuse any of them. Whatever it accepts must come true, and no resource may stay in a transitional status.
BOREALIS_FUZZ_BURSTS sets the number of bursts, and BOREALIS_FUZZ_SEED the seed.
"""

import contextlib
import datetime
import os
import random
import time

import psycopg
import pymysql
import pytest
from botocore.exceptions import ClientError

from conftest import PASSWORD, running
from harness.nemesis import Nemesis
from harness.region import log, until
from test_clusters import ask
from test_region_crashes import volumes

CLUSTER = {"DBClusterIdentifier": "shop"}
# By engine: a parameter that needs no restart, and a query for its value.
PARAMETERS = {
    "aurora-postgresql": ("from_collapse_limit", "SHOW from_collapse_limit"),
    "aurora-mysql": ("max_error_count", "SELECT @@max_error_count")}


class Client:
    """Each request notes what the API has promised by accepting it."""

    def __init__(self, api, engine, rng):
        self.api, self.rds, self.engine, self.rng = api, api.once, engine, rng
        self.members, self.is_stopped, self.rows = {"shop-1"}, False, 0
        self.snapshots, self.copies, self.endpoints, self.passwords = set(), set(), set(), [PASSWORD]
        family = self.rds.describe_db_engine_versions(Engine=engine)["DBEngineVersions"][0]["DBParameterGroupFamily"]
        self.rds.create_db_cluster_parameter_group(
            DBClusterParameterGroupName="shop", DBParameterGroupFamily=family, Description="changes often")
        self.set_parameter()
        self.kms = api.client("kms")
        self.key = self.kms.create_key()["KeyMetadata"]["Arn"]
        backtracks = {"BacktrackWindow": 3600} if engine == "aurora-mysql" else {}
        api.create(engine, "shop", DatabaseName="shop", DBClusterParameterGroupName="shop", KmsKeyId=self.key, StorageEncrypted=True,
                   wait=False, **backtracks)
        self.requests = [
            self.set_password, self.set_parameter, self.toggle_tokens, self.add_instance, self.add_instance,
            self.delete_instance, self.reboot, self.resize, self.fail_over, self.stop, self.start, self.backtrack,
            self.snapshot, self.delete_snapshot, self.restore_snapshot, self.restore_latest, self.delete_copy,
            self.rename_instance, self.disable_key, self.enable_key, self.toggle_activity_stream, self.toggle_endpoint]

    # Requests

    def set_password(self):
        password = self.api.name("secret")
        self.rds.modify_db_cluster(**CLUSTER, MasterUserPassword=password, ApplyImmediately=True)
        self.passwords.append(password)

    def set_parameter(self):
        value = str(self.rng.randint(10, 999))
        self.rds.modify_db_cluster_parameter_group(DBClusterParameterGroupName="shop", Parameters=[
            {"ParameterName": PARAMETERS[self.engine][0], "ParameterValue": value, "ApplyMethod": "immediate"}])
        self.value = value

    def toggle_tokens(self):
        self.rds.modify_db_cluster(**CLUSTER, EnableIAMDatabaseAuthentication=self.rng.random() < 0.5, ApplyImmediately=True)

    def disable_key(self):
        self.kms.disable_key(KeyId=self.key)

    def enable_key(self):
        self.kms.enable_key(KeyId=self.key)

    def toggle_activity_stream(self):
        cluster = self.api.cluster("shop")
        common = {"ResourceArn": cluster["DBClusterArn"], "ApplyImmediately": True}
        if cluster["ActivityStreamStatus"] == "stopped":
            self.rds.start_activity_stream(**common, Mode="async", KmsKeyId=self.key)
        else:
            self.rds.stop_activity_stream(**common)

    def toggle_endpoint(self):
        name = {"DBClusterEndpointIdentifier": "some"}
        if self.endpoints:
            self.rds.delete_db_cluster_endpoint(**name)
        else:
            self.rds.create_db_cluster_endpoint(**CLUSTER, **name, EndpointType="ANY", StaticMembers=[self._one(self.members)])
        self.endpoints ^= {"some"}

    def add_instance(self):
        name = f"shop-{self.rng.randint(1, 3)}"
        self._create_instance(name, "shop")
        self.members.add(name)
        return name

    def delete_instance(self):
        name = self._one(self.members)
        self.rds.delete_db_instance(DBInstanceIdentifier=name)
        self.members.remove(name)
        return name

    def rename_instance(self):
        old, new = self._one(self.members), f"shop-{self.rng.randint(1, 3)}"
        self.rds.modify_db_instance(DBInstanceIdentifier=old, NewDBInstanceIdentifier=new, ApplyImmediately=True)
        self.members = self.members - {old} | {new}
        return old, new

    def reboot(self):
        name = self._one(self.members)
        self.rds.reboot_db_instance(DBInstanceIdentifier=name)
        return name

    def resize(self):
        name, size = self._one(self.members), self.rng.choice(["db.t4g.medium", "db.r6g.large"])
        self.rds.modify_db_instance(DBInstanceIdentifier=name, DBInstanceClass=size, ApplyImmediately=True)
        return name, size

    def fail_over(self):
        self.rds.failover_db_cluster(**CLUSTER)

    def stop(self):
        self.rds.stop_db_cluster(**CLUSTER)
        self.is_stopped = True

    def start(self):
        self.rds.start_db_cluster(**CLUSTER)
        self.is_stopped = False

    def backtrack(self):
        self.rds.backtrack_db_cluster(**CLUSTER, BacktrackTo=self.began, Force=True)

    def snapshot(self):
        name = self.api.name("snapshot")
        self.rds.create_db_cluster_snapshot(**CLUSTER, DBClusterSnapshotIdentifier=name)
        self.snapshots.add(name)

    def delete_snapshot(self):
        name = self._one(self.snapshots)
        self.rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=name)
        self.snapshots.remove(name)

    def restore_snapshot(self):
        self.rds.restore_db_cluster_from_snapshot(
            DBClusterIdentifier="copy", SnapshotIdentifier=self._one(self.snapshots), Engine=self.engine)
        self.copies.add("copy")

    def restore_latest(self):
        kind = self.rng.choice(["full-copy", "copy-on-write"])
        self.rds.restore_db_cluster_to_point_in_time(
            DBClusterIdentifier=kind, SourceDBClusterIdentifier="shop", RestoreType=kind, UseLatestRestorableTime=True)
        self.copies.add(kind)
        return kind

    def delete_copy(self):
        name = self._one(self.copies)
        self.rds.delete_db_cluster(DBClusterIdentifier=name, SkipFinalSnapshot=True)
        self.copies.remove(name)
        return name

    def _create_instance(self, name, cluster):
        self.rds.create_db_instance(
            DBInstanceIdentifier=name, DBClusterIdentifier=cluster, Engine=self.engine, DBInstanceClass="db.t4g.medium")

    def _one(self, names):
        return self.rng.choice(sorted(names) or ["missing"])

    # Bursts and checks

    def burst(self):
        if self.rows and self.rng.random() < 0.3:
            self._pause()
        elif self.rows:
            # The log gets a timestamp about once a second, and a backtrack must keep the last row.
            time.sleep(2.1)
        self.began = datetime.datetime.now(datetime.UTC)
        nemesis = Nemesis(self.api.region, self.rng)
        nemesis.faults = [nemesis.kill_process, nemesis.kill_engine, nemesis.kill_supervisor]
        for _ in range(self.rng.randint(3, 12)):
            request = self.rng.choice(self.requests)
            try:
                log(request.__name__, request() or "")
            except ClientError as error:
                assert error.response["ResponseMetadata"]["HTTPStatusCode"] < 500, error
                log(request.__name__, "refused:", error.response["Error"]["Message"])
            time.sleep(self.rng.choice([0, 0, 0.05, 0.3, 1]))
            if self.rng.random() < 0.06:
                log(nemesis.strike())
                self.api.wait_answers()
        self.enable_key()

    def _pause(self):
        """The API's shortest idle time is five minutes."""
        region = self.api.region
        assert region.perform("setPause", cluster="shop", pauseSeconds=3)
        region.wait("the cluster is paused", lambda status: any(c["status"] == "paused" for c in status["clusters"]))
        assert region.perform("setPause", cluster="shop", pauseSeconds=300)
        log("paused")

    def statuses(self):
        return {
            **{c["DBClusterIdentifier"]: c["Status"] for c in self.rds.describe_db_clusters()["DBClusters"]},
            **{i["DBInstanceIdentifier"]: i["DBInstanceStatus"] for i in self.rds.describe_db_instances()["DBInstances"]},
            **{s["DBClusterSnapshotIdentifier"]: s["Status"]
               for s in self.rds.describe_db_cluster_snapshots(SnapshotType="manual")["DBClusterSnapshots"]}}

    def settle(self):
        promised = dict.fromkeys(self.snapshots | self.copies, "available")
        promised |= dict.fromkeys({"shop"} | self.members, "stopped" if self.is_stopped else "available")
        until(f"the statuses are {promised}", lambda: self.statuses() == promised,
              context=lambda: f"{self.statuses()}\n{self.api.region.describe()}")

    def check(self):
        self.settle()
        if self.is_stopped:
            self.start()
            self.settle()
        if not self.members:
            self.add_instance()
            self.settle()
        until("the activity stream has settled", lambda: self.api.cluster("shop")["ActivityStreamStatus"].endswith("ed"))
        until("the endpoints have settled", lambda: ["available"] * len(self.endpoints) == [
            e["Status"] for e in self.rds.describe_db_cluster_endpoints(**CLUSTER)["DBClusterEndpoints"]
            if e["EndpointType"] == "CUSTOM"])
        self.settle()
        [writer] = [m["DBInstanceIdentifier"] for m in self.api.cluster("shop")["DBClusterMembers"] if m["IsClusterWriter"]]
        self.expect(writer, "CREATE TABLE IF NOT EXISTS t (n int)", None)
        for name in self.members:
            self.expect(name, "SELECT count(*) FROM t", self.rows)
            self.expect(name, PARAMETERS[self.engine][1], self.value)
        while self.copies:
            self._check_copy(self.copies.pop())
        self.ask(writer, "INSERT INTO t VALUES (1)")
        self.rows += 1

    def delete_everything(self):
        """Repeats the requests until they are accepted."""
        def attempt():
            for instance in self.rds.describe_db_instances()["DBInstances"]:
                with contextlib.suppress(ClientError):
                    self.rds.delete_db_instance(DBInstanceIdentifier=instance["DBInstanceIdentifier"])
            clusters = self.rds.describe_db_clusters()["DBClusters"]
            for cluster in clusters:
                name = {"DBClusterIdentifier": cluster["DBClusterIdentifier"]}
                with contextlib.suppress(ClientError):
                    if cluster["Status"] == "stopped":
                        self.rds.start_db_cluster(**name)
                    self.rds.delete_db_cluster(**name, SkipFinalSnapshot=True)
            return not clusters
        until("everything is deleted", attempt, context=lambda: f"{self.statuses()}\n{self.api.region.describe()}")
        until("no volume is left", lambda: volumes(self.api.region) == ([], []))

    def _check_copy(self, name):
        """A copy may be from an earlier burst, with fewer rows and an earlier password."""
        self._create_instance(f"{name}-1", name)
        self.api.wait("db_instance_available", DBInstanceIdentifier=f"{name}-1")
        answers = [self.attempt(f"{name}-1", "SELECT 1", password) for password in self.passwords]
        assert "1" in answers, f"{name} accepts none of the passwords: {answers}"
        self.api.delete(name)

    def expect(self, instance, statement, value):
        until(f"{instance} answers {statement} with {value}", lambda: self.attempt(instance, statement) == str(value),
              context=lambda: f"{self.attempt(instance, statement)}\n{self.api.region.describe()}")

    def attempt(self, *arguments):
        try:
            return str(self.ask(*arguments))
        except (psycopg.Error, pymysql.Error) as error:
            return error

    def ask(self, instance, statement, password=None):
        found = self.api.instance(instance)
        return ask(self.api, found["DBClusterIdentifier"], statement, password=password or self.passwords[-1],
                   host=found["Endpoint"]["Address"], port=found["Endpoint"]["Port"])


@pytest.mark.long
@pytest.mark.parametrize("engine, layout", [("aurora-postgresql", "zones"), ("aurora-mysql", "compact")])
def test_accepted_requests_come_true(engine, layout):
    seed = os.environ.get("BOREALIS_FUZZ_SEED", os.urandom(4).hex())
    log("seed", seed)
    with running("--no-demo", layout=layout) as api:
        client = Client(api, engine, random.Random(seed))
        for number in range(int(os.environ.get("BOREALIS_FUZZ_BURSTS", 10))):
            log("burst", number)
            client.burst()
            client.check()
        client.burst()
        client.delete_everything()
