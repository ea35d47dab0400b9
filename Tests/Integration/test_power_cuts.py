# SPDX-License-Identifier: Apache-2.0
"""Power cuts on a real file system, under the whole data directory.

`test_power.py` tears the storage nodes' writes. These tests cover everything else that must be synced: file names,
metadata, keys, certificates, backups and the control plane's state. The kernel drops whatever was not.
"""

import os
import subprocess
import time

import psycopg
import pytest

from harness.image import cut_power, region_on_image
from harness.region import until

pytestmark = pytest.mark.long


class Machine:
    """A region on a disk of its own."""

    def __init__(self, region, image):
        self.region, self.image = region, image

    def cut_power(self):
        cut_power(self.region, self.image)

    def query(self, statement, cluster="demo"):
        def url():
            clusters = self.region.status()["clusters"]
            return next((c["writer"]["url"] for c in clusters if c["id"] == cluster and c["status"] == "available"), None)
        url = until(f"{cluster} is available", url, context=self.region.describe)
        with psycopg.connect(url, autocommit=True) as connection:
            cursor = connection.execute(statement)
            return cursor.fetchone()[0] if cursor.description else None


@pytest.fixture(params=["ext4", "xfs", "btrfs"])
def machine(make_region, request):
    region = make_region(arguments=["--backup-days", 1])
    with region_on_image(region, request.param) as image:
        yield Machine(region, image)


def test_what_was_acknowledged_survives(machine):
    region = machine.region

    def survive(result):
        machine.cut_power()
        region.up()
        return result

    survive(region.up())
    survive(machine.query("CREATE TABLE kept AS SELECT generate_series(1, 100000)"))
    survive(region.command("backup", "create", "first"))
    survive(region.command("backup", "restore", "restored", "--snapshot", "first"))
    survive(region.command("clone", "cloned", "--cluster", "demo"))
    survive(region.command("volume", "replace", "b2"))
    survive(region.command("instance", "add", "--cluster", "demo"))
    survive(region.down())
    for cluster in ["demo", "restored", "cloned"]:
        assert machine.query("SELECT count(*) FROM kept", cluster) == 100000
    assert "b3" in [node["id"] for node in region.status()["nodes"]]
    assert sum(len(cluster["readers"]) for cluster in region.status()["clusters"]) == 1

    key = survive(region.aws("kms").create_key())["KeyMetadata"]["KeyId"]
    survive(region.aws("secretsmanager").create_secret(Name="kept", SecretString="secret"))
    survive(region.aws("iam").create_user(UserName="ada"))
    assert region.aws("secretsmanager").get_secret_value(SecretId="kept")["SecretString"] == "secret"
    assert region.aws("kms").encrypt(KeyId=key, Plaintext=b"text")
    assert region.aws("iam").get_user(UserName="ada")
    trail = region.command("audit", "--changes").stdout
    assert all(call in trail for call in ["CreateKey", "CreateSecret", "CreateUser"]), trail
    region.command("audit", "verify")


def test_the_first_start_can_be_repeated(machine, rng, is_long):
    region = machine.region
    for _ in range(12 if is_long else 3):
        line = [region.program, "up", "--port", str(region.port), "--data", region.directory]
        with subprocess.Popen(line, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL):
            # From 20 ms to 5 s. Most files are created early.
            time.sleep(0.02 * 250 ** rng.random())
            machine.cut_power()
        region.up()
        assert machine.query("SELECT 1") == 1
        region.aws().describe_db_clusters()
        region.command("backup", "create", "first")
        region.destroy()
        machine.image.remount()


def test_a_stopped_cluster_distrusts_a_cache_whose_disk_lost_power(machine):
    """Only the disk is cut, as when a network volume drops out. The machine does not reboot."""
    region = machine.region
    region.up()
    machine.query("CREATE TABLE kept AS SELECT 1 AS n")
    table = machine.query("SELECT pg_relation_filepath('kept')")
    machine.query("CHECKPOINT")
    os.sync()
    machine.query("UPDATE kept SET n = 2")
    region.down()
    # Writeback reaches every file but the table's.
    files = [path for path in region.directory.glob("instances/**/*") if path.is_file() and not path.match(table)]
    subprocess.run(["sync", *files], check=True)
    machine.cut_power()
    region.up()
    assert machine.query("SELECT n FROM kept") == 2
