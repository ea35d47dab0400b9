# SPDX-License-Identifier: Apache-2.0
"""Runs real Terraform with the AWS provider on Examples/terraform: `make terraform`. The provider's own delays take
most of the time.

$BOREALIS_TERRAFORM is the executable. $BOREALIS_TERRAFORM_PLUGINS optionally supplies the provider instead of
Terraform's registry.
"""

import contextlib
import json
import os
import shutil
import subprocess

import psycopg
import pytest
from botocore.exceptions import ClientError

from conftest import running
from harness.region import ROOT, until
from test_event_delivery import Receiver

PROGRAM, PLUGINS = os.environ.get("BOREALIS_TERRAFORM"), os.environ.get("BOREALIS_TERRAFORM_PLUGINS")
pytestmark = [pytest.mark.long, pytest.mark.skipif(not PROGRAM, reason="`make terraform` runs this")]


class Example:
    """A copy of the example, with Terraform configured from the output of `borealis env`."""

    def __init__(self, api, directory):
        self.api = api
        self.directory = shutil.copytree(ROOT / "Examples/terraform", directory, ignore=shutil.ignore_patterns(".*", "*.tfstate*"))
        self.variables = {}
        self.run("init", *([f"-plugin-dir={PLUGINS}"] if PLUGINS else []))

    def run(self, command, *arguments):
        environment = {name: value for name, value in os.environ.items() if not name.startswith("AWS_")}
        environment |= self.api.environment | {f"TF_VAR_{name}": str(value) for name, value in self.variables.items()}
        done = subprocess.run(
            [PROGRAM, command, "-no-color", *arguments], cwd=self.directory, env=environment | {"CHECKPOINT_DISABLE": "1"},
            capture_output=True, text=True, stdin=subprocess.DEVNULL, timeout=900)
        assert done.returncode == 0, f"terraform {command}:\n{done.stdout[-4000:]}{done.stderr}"
        return done.stdout

    def apply(self, **variables):
        self.variables |= variables
        self.run("apply", "-auto-approve")
        # Fails if the region describes anything differently from how it was requested.
        self.run("plan", "-detailed-exitcode")
        self.outputs = {name: output["value"] for name, output in json.loads(self.run("output", "-json")).items()}

    def ask(self, endpoint, statement):
        secret = json.loads(self.api.client("secretsmanager").get_secret_value(SecretId=self.outputs["secret"])["SecretString"])
        with psycopg.connect(
                host=self.outputs[endpoint], user=secret["username"], password=secret["password"], dbname="shop",
                sslmode="verify-full", sslrootcert=self.api.region.directory / "tls/authority.pem", autocommit=True,
                connect_timeout=30) as connection:
            cursor = connection.execute(statement)
            return cursor.fetchone()[0] if cursor.description else None


def test_the_example_is_applied_changed_and_destroyed(tmp_path):
    with running("--no-demo") as api, contextlib.closing(Receiver(confirms=True)) as pager:
        example = Example(api, tmp_path / "example")
        example.apply(pager=pager.address)
        example.ask("proxy", "CREATE TABLE item AS SELECT 7 AS id")
        assert example.ask("writer", "SELECT id FROM item") == 7
        assert example.ask("readers", "SELECT pg_is_in_recovery()")
        assert api.client("logs").describe_log_streams(logGroupName="/aws/rds/cluster/shop/postgresql")["logStreams"]
        private = api.client("rds", endpoint_url=f"http://{example.outputs['api']}")
        assert private.describe_db_proxies()["DBProxies"][0]["VpcId"] == api.instance("shop-1")["DBSubnetGroup"]["VpcId"]
        with pytest.raises(ClientError, match="no VPC endpoint policy"):
            private.failover_db_cluster(DBClusterIdentifier="shop")

        example.apply(team="data", instances=3, slow_milliseconds=250)
        cluster = api.cluster("shop")
        assert len(cluster["DBClusterMembers"]) == 3 and cluster["TagList"] == [{"Key": "Team", "Value": "data"}]
        until("the parameter has reached the engine", lambda: example.ask("writer", "SHOW log_min_duration_statement") == "250ms", 30)

        api.rds.failover_db_cluster(DBClusterIdentifier="shop")
        api.wait("db_cluster_available", DBClusterIdentifier="shop")
        until("the pager is notified", lambda: any("failover" in e["Event Message"] for e in pager.taken()), 30)
        example.run("plan", "-detailed-exitcode")
        assert example.ask("proxy", "SELECT id FROM item") == 7

        example.run("destroy", "-auto-approve")
        assert not api.rds.describe_db_clusters()["DBClusters"] and not api.rds.describe_db_proxies()["DBProxies"]
        [final] = api.rds.describe_db_cluster_snapshots(SnapshotType="manual")["DBClusterSnapshots"]
        assert (final["DBClusterSnapshotIdentifier"], final["Status"]) == ("shop-final", "available")
