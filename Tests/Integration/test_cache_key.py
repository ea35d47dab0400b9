# SPDX-License-Identifier: Apache-2.0
"""If the file system supports encryption, no row is on an instance's disk in plaintext, and a stopped instance's cache
is unreadable. Nor does a crash write keys to the disk."""

import errno
import pathlib
import re
import resource

import pytest

from harness.cluster import instances, wait_all, wait_writer_other_than
from harness.failing_calls import failing, needs_tracing
from harness.image import instances_on_image
from harness.region import amcheck, until


def write(region, word):
    """Writes to the log, a table, and a temporary table that spills to disk."""
    with region.connect() as connection:
        rows = f"SELECT '{word[:4]}' || '{word[4:]}' || i AS word FROM generate_series(1, 20000) i"
        connection.execute(f"CREATE TABLE {word[:4]} AS {rows}")
        connection.execute("SET temp_buffers = 100")
        connection.execute(f"CREATE TEMPORARY TABLE spilt AS {rows}")
        connection.execute("CHECKPOINT")


def count(region, word):
    with region.connect() as connection:
        return connection.execute(f"SELECT count(*) FROM {word[:4]} WHERE word LIKE '{word[:4]}%'").fetchone()[0]


def assert_locked(cache):
    """The names are ciphertext, and no file opens."""
    assert not (cache / "pgdata").exists()
    with pytest.raises(OSError) as refusal:
        next(path for path in cache.rglob("*") if path.is_file()).read_bytes()
    assert refusal.value.errno == errno.ENOKEY


@pytest.mark.parametrize("layout", ["compact", pytest.param("zones", marks=pytest.mark.long)])
def test_the_cache_is_encrypted(make_region, layout):
    region = make_region(layout=layout)
    cache = region.directory / "instances/demo-1/volume"
    with instances_on_image(region) as disk:
        region.up()
        write(region, "openly-told")
        assert region.cluster()["writer"]["isCacheEncrypted"] is False
        assert disk.has("openly-told")

        # The plaintext cache is discarded, and its replacement survives a restart.
        region.down()
        disk.let_encrypt()
        region.up()
        assert count(region, "openly-told") == 20000
        write(region, "keptsecret")
        region.down()
        assert_locked(cache)
        region.up()
        assert count(region, "keptsecret") == 20000
        assert "reusing the local cache" in (region.directory / f"logs/{region.driver_role}.log").read_text()

        # A reader's mount, which becomes a writer's cache.
        region.command("instance", "add")
        wait_all(region, 2)
        region.command("failover", "demo")
        wait_writer_other_than(region, "demo-1")
        write(region, "latesecret")
        assert all(instance["isCacheEncrypted"] for instance in instances(wait_all(region, 2)))
        amcheck(region.url)
        assert not disk.has("keptsecret") and not disk.has("latesecret")

        # What a crash leaves behind is reused, and a removed instance's directory is deleted.
        region.crash()
        region.up()
        wait_all(region, 2)
        assert count(region, "latesecret") == 20000
        region.command("instance", "remove", "demo-1")
        region.wait("the reader's directory is gone", lambda _: not cache.parent.exists())


@pytest.mark.long
def test_a_disabled_key_locks_the_cache_that_a_crash_has_left(make_region):
    region = make_region(arguments=["--no-demo"])
    with instances_on_image(region) as disk:
        disk.let_encrypt()
        region.up()
        kms, rds, engine = region.aws("kms"), region.aws(), "aurora-postgresql"
        key = kms.create_key()["KeyMetadata"]["KeyId"]
        rds.create_db_cluster(
            DBClusterIdentifier="shop", Engine=engine, MasterUsername="app", MasterUserPassword="long-enough", KmsKeyId=key)
        rds.create_db_instance(
            DBClusterIdentifier="shop", DBInstanceIdentifier="shop-1", Engine=engine, DBInstanceClass="db.t4g.medium")
        until("it is available", lambda: rds.describe_db_instances()["DBInstances"][0]["DBInstanceStatus"] == "available")
        kms.disable_key(KeyId=key)
        region.crash()
        region.up()
        assert_locked(region.directory / "instances/shop-1/volume")


def test_no_process_may_dump_core(make_region):
    region = make_region(launcher=["prlimit", f"--core={resource.getrlimit(resource.RLIMIT_CORE)[1]}"])
    region.up()
    with region.connect() as connection:
        for pid in [connection.info.backend_pid] + [process["pid"] for process in region.status()["processes"]]:
            assert re.search(r"Max core file size +[01] ", pathlib.Path(f"/proc/{pid}/limits").read_text())


@pytest.mark.long
@needs_tracing
def test_a_shortage_does_not_pass_for_a_disk_that_cannot_encrypt(make_region):
    region = make_region(arguments=["--no-api"])
    with instances_on_image(region) as disk:
        disk.let_encrypt()
        region.up()
        with failing(region.process("storage"), "ioctl", [region.directory / "instances/demo-1"], "ENOMEM"):
            region.command("volume", "detach-cache", "--timeout", 0, check=False)
            region.wait_logged("storage", "cannot add a key")
        assert region.wait_available()["clusters"][0]["writer"]["isCacheEncrypted"]
