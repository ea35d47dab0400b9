# SPDX-License-Identifier: Apache-2.0
"""Recovering a lost region: the likely mistakes are harmless, or get an error whose remedy works."""

import json
import re
import shutil

import psycopg
import pytest

from harness.region import Failed, moment

pytestmark = pytest.mark.long


@pytest.fixture
def store(tmp_path):
    return tmp_path / "backups"


@pytest.fixture
def old(make_region, store):
    """A stopped region whose table `kept` is in the snapshot `s`. The backups hold the time `old.time`."""
    region = make_region(arguments=["--no-api", "--backups", store])
    region.up()
    with region.connect() as connection:
        connection.execute("CREATE TABLE kept AS SELECT 7")
    region.command("backup", "create", "first")
    region.time = moment()
    region.command("backup", "create", "s")
    region.down()
    return region


def heir_of(old, make_region, store):
    return make_region(arguments=["--no-api", "--backups", store, "--keyring", old.directory / "keys/keyring.json"])


def check_restore(region, name, *arguments):
    url = json.loads(region.command("backup", "restore", name, *arguments, "--json").stdout)["url"]
    with psycopg.connect(url, connect_timeout=10) as connection:
        assert connection.execute("TABLE kept").fetchall() == [(7,)]


def advice(region, pattern, *arguments):
    """What the pattern captures in the error of a restore."""
    with pytest.raises(Failed, match=pattern) as failure:
        region.command("backup", "restore", "new", *arguments)
    return re.search(pattern, failure.value.line)[1]


def test_lost_storage_is_restored_to_the_time_in_the_error(old):
    shutil.rmtree(old.directory / "storage")
    old.up("--no-demo")
    check_restore(old, "new", "--cluster", "demo", "--time", advice(old, r"--time (\S+Z)", "--cluster", "demo"))


def test_the_listed_times_of_a_single_backup_can_be_restored(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    with region.connect() as connection:
        connection.execute("CREATE TABLE kept AS SELECT 7")
    region.command("backup", "create", "s")
    region.down()
    shutil.rmtree(region.directory / "storage")
    region.up("--no-demo")
    latest = re.search(r"^demo +\S+ +(\S+)", region.command("backup", "list").stdout, re.MULTILINE)[1]
    check_restore(region, "new", "--cluster", "demo", "--time", latest)


def test_an_interrupted_first_start_does_not_hide_the_lost_cluster(old, make_region, store):
    region = heir_of(old, make_region, store)
    region.up()
    region.down()
    # As if it had been killed just after creating the metadata.
    with region.metadata() as metadata:
        assert metadata.execute("DELETE FROM setting WHERE name = 'clustersRemoved'").rowcount == 1
    region.up()
    check_restore(region, "new", "--cluster", "demo")


def test_a_new_cluster_does_not_hide_the_lost_one(old, make_region, store):
    region = heir_of(old, make_region, store)
    region.up()
    assert region.status()["clusters"] == []
    check_restore(region, "demo", "--cluster", "demo")
    volume = advice(region, r"--cluster (vol-\w+)", "--cluster", "demo", "--time", old.time)
    check_restore(region, "new", "--cluster", volume, "--time", old.time)


def test_the_name_of_a_cluster_that_is_not_running_is_taken(old):
    old.up("--no-demo")
    with pytest.raises(Failed, match="demo already exists, but is not running"):
        old.command("backup", "restore", "demo", "--snapshot", "s")


def test_a_disk_that_is_mounted_late(old, make_region, store, tmp_path):
    store.rename(tmp_path / "disk")
    region = heir_of(old, make_region, store)
    region.up("--no-demo")
    assert "no backups yet" in region.command("backup", "list").stdout
    store.rename(tmp_path / "mount-point")
    (tmp_path / "disk").rename(store)
    assert "demo" in region.command("backup", "list").stdout
    check_restore(region, "new", "--snapshot", "s")
    # A region that has backups in its store accepts no other.
    shutil.copy(tmp_path / "mount-point/store", store)
    old.up("--no-demo")
    with pytest.raises(Failed, match="is not the one that this region has used"):
        old.command("backup", "list")


def test_a_snapshot_without_its_data(old, make_region, store):
    shutil.rmtree(next(store.glob("vol-*")))
    region = heir_of(old, make_region, store)
    region.up("--no-demo")
    with pytest.raises(Failed, match="the data of snapshot s is missing"):
        region.command("backup", "restore", "new", "--snapshot", "s")


def test_verify_does_not_blame_the_layers_for_a_wrong_key_ring(old, store, tmp_path):
    wrong = tmp_path / "keyring.json"
    wrong.touch(0o600)
    wrong.write_text(re.sub(r'"[^"]{43,}="', f'"{"A" * 43}="', (old.directory / "keys/keyring.json").read_text()))
    with pytest.raises(Failed, match="check the key ring") as failure:
        old.command("backup", "verify", "--backups", store, "--keyring", wrong)
    assert "out of the store" not in failure.value.line
