# SPDX-License-Identifier: Apache-2.0
"""Where backups are kept: buckets and disks that are strict, slow, missing or shared with another region."""

import base64
import contextlib
import hashlib
import io
import json
import os
import re
import select
import shutil
import socket
import subprocess
import threading
import time
import urllib.parse

import boto3
import botocore.exceptions
import psycopg
import pytest
import werkzeug.serving
from moto.server import ThreadedMotoServer, create_backend_app

from harness import conda
from harness.cluster import remove
from harness.image import FullDisk, without_clusters
from harness.region import Failed, cluster_command, free_port, moment, run_in_engine, until
from test_backup import connect, query, restore, verify


@pytest.mark.long
def test_another_region(make_region, tmp_path, monkeypatch):
    """A region is lost with all its disks. What is left is a bucket and a copy of the key ring."""
    server = ThreadedMotoServer(ip_address="127.0.0.1", port=free_port())
    server.start()
    try:
        host, port = server.get_host_and_port()
        s3 = boto3.client(
            "s3", endpoint_url=f"http://{host}:{port}", region_name="us-east-1", aws_access_key_id="key",
            aws_secret_access_key="secret")
        s3.create_bucket(Bucket="backups")
        # A folder, as the S3 console makes them.
        s3.put_object(Bucket="backups", Key="borealis/snapshots/", Body=b"")
        address = f"s3://backups/borealis?endpoint=http://{host}:{port}"
        monkeypatch.setenv("BOREALIS_S3_ACCESS_KEY_ID", "key")
        monkeypatch.setenv("BOREALIS_S3_SECRET_ACCESS_KEY", "secret")
        # Lists come in several pages.
        monkeypatch.setenv("MOTO_S3_DEFAULT_MAX_KEYS", "5")

        lost = make_region(arguments=["--no-api", "--engine", "both", "--backups", address])
        lost.up()
        clusters = {c["engine"]: c for c in lost.status()["clusters"]}
        url = clusters["postgres"]["writer"]["url"]
        with psycopg.connect(url, autocommit=True) as connection:
            connection.execute("CREATE TABLE kept AS SELECT i, repeat('x', 100) AS body FROM generate_series(1, 100000) i")
        maria = clusters["mariadb"]["writer"]["url"]
        with connect(maria) as connection, connection.cursor() as cursor:
            cursor.execute("CREATE DATABASE shop")
            cursor.execute("CREATE TABLE shop.kept AS SELECT seq, repeat('y', 100) AS body FROM mysql.seq_1_to_50000")
            cursor.execute("CHECKSUM TABLE shop.kept")
            checksum = cursor.fetchone()
            # The new cluster has its administrator all the same.
            cursor.execute(f"DROP USER '{urllib.parse.urlsplit(maria).username}'@'%'")
        lost.command("backup", "create", "pg", "--cluster", "demo-pg")
        early = moment()
        lost.command("backup", "create", "before", "--cluster", "demo-pg")
        # The cluster gets a new volume, whose backups do not reach back that far.
        lost.command("backtrack", "--cluster", "demo-pg", "--to", moment())
        lost.command("backup", "create", "later", "--cluster", "demo-pg")
        lost.command("backup", "create", "my", "--cluster", "demo-my")
        keyring = tmp_path / "keyring.json"
        shutil.copy(lost.directory / "keys/keyring.json", keyring)
        lost.crash()
        shutil.rmtree(lost.directory)

        region = make_region(arguments=["--no-api", "--no-demo", "--backups", address])
        assert [volume["problems"] for volume in verify(region, "--backups", address, "--keyring", keyring)] == [{}] * 3
        region.up("--keyring", keyring)
        assert query(restore(region, "pg", "--snapshot", "pg"), "SELECT count(*) FROM kept") == (100000,)
        assert query(restore(region, "early", "--cluster", "demo-pg", "--time", early), "SELECT count(*) FROM kept") == (100000,)
        # Restore the latest state, by the cluster's former name.
        with connect(restore(region, "my", "--cluster", "demo-my")) as connection, connection.cursor() as cursor:
            cursor.execute("CHECKSUM TABLE shop.kept")
            assert cursor.fetchone() == checksum
    finally:
        server.stop()


@pytest.fixture
def minio(tmp_path):
    """A client of a real S3 server, which unlike moto checks signatures and keeps connections open."""
    program = shutil.which("minio")
    if not program:
        if not shutil.which("micromamba"):
            pytest.skip("install minio or micromamba")
        program = conda.install("minio-server", tmp_path / "minio") + "/minio"
    address = f"127.0.0.1:{free_port()}"
    settings = {"MINIO_ROOT_USER": "key", "MINIO_ROOT_PASSWORD": "se/cr+et", "MINIO_BROWSER": "off", "MINIO_UPDATE": "off"}
    line = ["timeout", "900", program, "server", "--quiet", "--certs-dir", tmp_path / "certs", "--address", address]
    with subprocess.Popen([*line, tmp_path / "s3"], env={**os.environ, **settings}) as server:
        s3 = boto3.client(
            "s3", endpoint_url=f"http://{address}", region_name="us-east-1", aws_access_key_id="key",
            aws_secret_access_key="se/cr+et")

        def is_up():
            with contextlib.suppress(botocore.exceptions.BotoCoreError, botocore.exceptions.ClientError):
                return s3.list_buckets()
        try:
            until("MinIO answers", is_up)
            yield s3
        finally:
            server.terminate()


@pytest.mark.long
def test_a_real_bucket(make_region, minio, monkeypatch):
    minio.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    # The snapshots come on the second page of their list.
    for number in range(1001):
        minio.put_object(Bucket="locked", Key=f"a/b/snapshots/0{number}", Body=b"")
    monkeypatch.setenv("BOREALIS_S3_ACCESS_KEY_ID", "key")
    monkeypatch.setenv("BOREALIS_S3_SECRET_ACCESS_KEY", "se/cr+et")
    region = make_region(arguments=["--no-api", "--backups", f"s3://locked/a/b?endpoint={minio.meta.endpoint_url}"])
    region.up()
    checksum = "SELECT count(*), sum(hashtext(body)) FROM kept"
    with region.connect() as connection:
        # Layers of this size are downloaded in several ranges.
        connection.execute("CREATE TABLE kept AS SELECT gen_random_uuid()::text AS body FROM generate_series(1, 500000)")
        region.command("backup", "create", "first")
        connection.execute("INSERT INTO kept VALUES ('later')")
        region.command("backup", "create", "second")
        expected = connection.execute(checksum).fetchone()
    region.command("backup", "delete", "first")
    assert [(volume["snapshots"], volume["problems"]) for volume in verify(region)] == [(["second"], {})]
    assert query(restore(region, "again", "--snapshot", "second"), checksum) == expected
    monkeypatch.setenv("BOREALIS_S3_SECRET_ACCESS_KEY", "wrong")
    assert "SignatureDoesNotMatch" in region.command("backup", "verify", check=False).stderr
    region.down()


@pytest.fixture
def backed_up_through(make_region, monkeypatch):
    """Starts a region whose bucket, in the WSGI application `s3`, lies behind the application `front`."""
    monkeypatch.setenv("BOREALIS_S3_ACCESS_KEY_ID", "key")
    monkeypatch.setenv("BOREALIS_S3_SECRET_ACCESS_KEY", "secret")
    with contextlib.ExitStack() as stack:
        def start(bucket, s3, front, socket_options=(), arguments=()):
            assert werkzeug.Client(s3).put(f"/{bucket}").status_code == 200
            server = werkzeug.serving.make_server("127.0.0.1", free_port(), front, threaded=True)
            for option in socket_options:
                server.socket.setsockopt(*option)
            threading.Thread(target=server.serve_forever, daemon=True).start()
            stack.callback(server.shutdown)
            region = make_region(arguments=["--no-api", "--backups", f"s3://{bucket}?endpoint=http://127.0.0.1:{server.port}"])
            region.up(*arguments)
            return region
        yield start


def refusal(status, code):
    return werkzeug.Response(f"<Error><Code>{code}</Code></Error>", status)


@pytest.mark.long
def test_a_strict_bucket(backed_up_through):
    """It demands checksums, as with Object Lock, and hides whether an object is missing, as Ceph can."""
    s3 = create_backend_app("s3")

    @werkzeug.Request.application
    def strict(request):
        content = request.get_data()
        if request.method == "PUT" and request.content_md5 != base64.b64encode(hashlib.md5(content).digest()).decode():
            return refusal(400, "InvalidRequest")
        answer = werkzeug.Response.from_app(s3, {**request.environ, "wsgi.input": io.BytesIO(content)}, buffered=True)
        return refusal(403, "AccessDenied") if answer.status_code == 404 else answer

    region = backed_up_through("strict", s3, strict)
    for name in "first", "second":
        with region.connect() as connection:
            connection.execute(f"CREATE TABLE {name} AS SELECT 1")
        region.command("backup", "create", name, timeout=60)
    assert query(restore(region, "again", "--snapshot", "second"), "SELECT * FROM first, second") == (1, 1)
    region.down()


@pytest.mark.long
def test_a_list_that_is_cut_short_is_refused(backed_up_through):
    """A gateway passes on the beginning of a list as a complete response. The snapshots must not seem to be gone."""
    s3, is_cutting = create_backend_app("s3"), threading.Event()

    def gateway(environ, start_response):
        if not (is_cutting.is_set() and "prefix=snapshots" in environ["QUERY_STRING"]):
            return s3(environ, start_response)
        return werkzeug.Response("<ListBucketResult><IsTruncated>false</IsTruncated>")(environ, start_response)

    region = backed_up_through("cut", s3, gateway)
    region.command("backup", "create", "kept")
    is_cutting.set()
    with pytest.raises(Failed, match="incomplete list"):
        region.command("backup", "list")
    is_cutting.clear()
    listed = json.loads(region.command("backup", "list", "--json").stdout)["snapshots"]
    assert [snapshot["name"] for snapshot in listed] == ["kept"]
    region.down()


@pytest.mark.long
def test_a_slow_upload_is_not_given_up(backed_up_through):
    """The first large object takes a minute and a half, but never stalls for a minute."""
    s3, first, uploads = create_backend_app("s3"), threading.Lock(), []

    @werkzeug.Request.application
    def slow(request):
        is_large = (request.content_length or 0) > 1 << 20
        if is_large:
            uploads.append(request.path)
        pause = 45 if is_large and first.acquire(blocking=False) else 0
        time.sleep(pause)
        content = request.get_data()
        time.sleep(pause)
        return werkzeug.Response.from_app(s3, {**request.environ, "wsgi.input": io.BytesIO(content)}, buffered=True)

    # Keeps both sides' buffers too small for the object.
    narrow = [(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400), (socket.SOL_SOCKET, socket.SO_RCVBUF, 16 << 10)]
    region = backed_up_through("slow", s3, slow, narrow)
    region.command("backup", "create", "first")
    assert uploads and len(uploads) == len(set(uploads)), uploads
    region.down()


@pytest.mark.long
def test_a_failed_upload_is_reported_although_the_bucket_then_refuses_everything(backed_up_through):
    s3, is_broken = create_backend_app("s3"), threading.Event()

    @werkzeug.Request.application
    def breaking(request):
        content = request.get_data()
        if request.method == "PUT" and "/layer-" in request.path:
            is_broken.set()
            return werkzeug.Response("<Error><Code>QuotaExceeded</Code></Error>", 403)
        if is_broken.is_set():
            return werkzeug.Response("<Error><Code>AllAccessDisabled</Code></Error>", 403)
        return werkzeug.Response.from_app(s3, {**request.environ, "wsgi.input": io.BytesIO(content)}, buffered=True)

    region = backed_up_through("breaking", s3, breaking)
    region.command("backup", "create", "first", "--timeout", 20, check=False)
    region.wait_logged("region", "a backup failed")
    assert region.has_logged("QuotaExceeded")


@pytest.mark.long
def test_a_deleted_copy_does_not_come_back(backed_up_through):
    """The control plane dies while a copy waits for the bucket. Its successor deletes the copy."""
    s3 = create_backend_app("s3")
    is_copying, is_held, may_answer = (threading.Event() for _ in range(3))

    def slow(environ, start_response):
        if is_copying.is_set() and "/points/" in environ["PATH_INFO"]:
            is_held.set()
            may_answer.wait(50)
        return s3(environ, start_response)

    region = backed_up_through("copies", s3, slow)
    region.command("backup", "create", "source")
    is_copying.set()
    with socket.socket(socket.AF_UNIX) as client:
        client.connect(str(region.directory / "run/region.sock"))
        command = cluster_command("copySnapshot", snapshot="copy", source={"snapshot": "source"})
        client.sendall(json.dumps(command).encode() + b"\n")
        assert is_held.wait(60)
        # To the supervisor this is a disconnection, but we still see when it has finished and hangs up.
        client.shutdown(socket.SHUT_RD)
        assert region.perform("removeSnapshot", snapshot="copy")
        may_answer.set()
        hangup = select.poll()
        hangup.register(client, select.POLLHUP)
        assert hangup.poll(60_000)
    listed = json.loads(region.command("backup", "list", "--json").stdout)["snapshots"]
    assert [snapshot["name"] for snapshot in listed] == ["source"]
    region.down()


@pytest.mark.long
def test_without_the_object_store(make_region):
    """A region starts without credentials for its bucket, and keeps serving while the object store is unreachable."""
    region = make_region(arguments=["--no-api"])
    keys = {"BOREALIS_S3_ACCESS_KEY_ID": "key", "BOREALIS_S3_SECRET_ACCESS_KEY": "secret"}
    none = {"HOME": "/nowhere", "AWS_SHARED_CREDENTIALS_FILE": "/nowhere"}
    address = f"s3://backups?endpoint=http://127.0.0.1:{free_port()}"
    with pytest.raises(Failed, match="is not a valid object store"):
        region.up("--backups", "backups")
    with pytest.raises(Failed, match="no credentials"):
        region.up("--backups", address, environment=none)
    region.up("--backups", address, environment=keys)
    with pytest.raises(Failed, match="cannot be reached"):
        region.command("backup", "list")
    region.down()
    region.up(environment=none)
    with pytest.raises(Failed, match="no credentials"):
        region.command("backup", "list")
    assert query(region.url, "SELECT 1") == (1,)


@pytest.mark.long
def test_a_disk_that_is_not_mounted(make_region, tmp_path):
    """The mount point is empty. Nothing is written there, and the disk's contents are found again later."""
    region = make_region(arguments=["--no-api"])
    region.up("--backups", tmp_path / "backups")
    region.command("backup", "create", "first")
    (tmp_path / "backups").rename(tmp_path / "away")
    (tmp_path / "backups").mkdir()
    for line in [["list"], ["create", "second"]]:
        with pytest.raises(Failed, match="has no ID"):
            region.command("backup", *line)
    assert list((tmp_path / "backups").iterdir()) == []
    (tmp_path / "backups").rmdir()
    (tmp_path / "away").rename(tmp_path / "backups")
    region.command("backup", "create", "second")
    assert query(restore(region, "found", "--snapshot", "second"), "SELECT 1") == (1,)


@pytest.mark.long
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root to mount a small file system")
def test_a_disk_that_is_not_mounted_in_the_data_directory(make_region):
    region = make_region(arguments=["--no-api"])
    region.up("--no-demo")
    region.command("backup", "list")
    region.down()
    backups = region.directory / "backups"
    with contextlib.closing(FullDisk(backups, 500)) as disk:
        disk.mount()
        region.up()
        region.command("backup", "create", "first")
        region.down()
    region.up()
    with pytest.raises(Failed, match="is not the one that this region has used") as failure:
        region.command("backup", "create", "second")
    assert [path.name for path in backups.iterdir()] == ["store"]
    # The remedy for a disk that is gone for good.
    (backups / "store").write_text(re.search(r"write (\w+) into", failure.value.line)[1])
    region.command("backup", "create", "second")


@pytest.mark.long
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root to mount a small file system")
def test_a_backup_to_another_disk_does_not_fill_the_data_disk(make_region, tmp_path):
    region = make_region(arguments=["--no-api"])
    with contextlib.closing(FullDisk(region.directory, 1500)) as disk:
        disk.mount()
        region.up("--backups", tmp_path / "backups")
        region.command("backup", "create", "first")
        with region.connect() as connection:
            connection.execute("CREATE TABLE kept AS SELECT 1 AS n")
            disk.shrink(free=15 << 20)
            with pytest.raises(Failed, match="to prepare a layer"):
                region.command("backup", "create", "second")
            connection.execute("INSERT INTO kept VALUES (2)")
        disk.mend_it()
        region.command("backup", "create", "third")
        region.down()


@pytest.mark.long
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root to mount a small file system")
@pytest.mark.parametrize("own_disks", [[], ["instances"]], ids=["shared", "apart"])
def test_a_restore_that_does_not_fit_costs_no_restore_points(make_region, own_disks):
    region = make_region(arguments=["--no-api"])
    with contextlib.closing(FullDisk(region.directory, 4000)) as disk:
        disk.mount()
        for name in own_disks:
            FullDisk(region.directory / name, 4000).mount()
        region.up()
        with region.connect() as connection:
            connection.execute(
                "CREATE TABLE kept AS SELECT sha512(i::text::bytea) FROM generate_series(1, 600000) i")
        region.command("backup", "create", "first")
        # Restore points are deleted below 200 MB.
        disk.shrink(free=390 << 20)
        region.command("backup", "restore", "copy", "--snapshot", "first", "--timeout", "0")
        region.wait("the restore is stopped", lambda status: "the clusters need" in json.dumps(status))
        assert shutil.disk_usage(region.directory).free > 200 << 20
        assert not region.has_logged("deleting all but the newest backups")
        region.down()


@pytest.mark.long
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root to mount a small file system")
def test_a_restore_outgrows_the_disk_of_its_instance(make_region):
    region = make_region(arguments=["--no-api", "--group-bytes", "32M"])
    region.up()
    digest = "SELECT md5(pg_read_binary_file('text', 400000000, 100000)), md5(pg_read_binary_file('noise', 400000000, 100000))"
    with region.connect() as connection:
        run_in_engine(connection, "seq 60000000 >text && dd if=/dev/urandom of=noise bs=1M count=500 conv=fsync")
        expected = connection.execute(digest).fetchone()
    region.command("backup", "create", "large")
    disk = FullDisk(region.directory / "instances/copy-1", 400)
    disk.directory.mkdir(mode=0o711)
    disk.mount()
    try:
        result = region.command("backup", "restore", "copy", "--snapshot", "large", "--json")
        assert query(json.loads(result.stdout)["url"], digest) == expected
        assert not region.has_logged("the clusters need")
    finally:
        region.destroy(keep=True)
        disk.close()


@pytest.mark.long
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root to mount a small file system")
def test_a_restore_evicts_the_wal_that_its_source_had_yet_to_archive(make_region):
    region = make_region(arguments=["--no-api", "--group-bytes", "32M"])
    region.up("--set", "archive_mode=on", "--set", "archive_command=false")
    with region.connect() as connection:
        connection.execute("SELECT pg_logical_emit_message(false, 'x', repeat('y', 10000000)) FROM generate_series(1, 50)")
        connection.execute("CREATE TABLE kept AS SELECT 1 AS n")
        connection.execute("CHECKPOINT")
    region.command("backup", "create", "behind")
    disk = FullDisk(region.directory / "instances/copy-1", 400)
    disk.directory.mkdir(mode=0o711)
    disk.mount()
    try:
        assert query(restore(region, "copy", "--snapshot", "behind"), "TABLE kept") == (1,)
        assert not region.has_logged("the clusters need")
    finally:
        region.destroy(keep=True)
        disk.close()


@pytest.mark.long
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root to mount a small file system")
@pytest.mark.parametrize("group_bytes, megabytes, noise", [("16M", 800, 180), ("10G", 140, 45)])
def test_a_first_backup_takes_room_from_the_cache(make_region, group_bytes, megabytes, noise):
    """With one large group, its layers are larger than the space that the cache leaves free."""
    region = without_clusters(make_region(arguments=["--no-api", "--group-bytes", group_bytes]))
    disk = FullDisk(region.directory / "instances/demo-1", megabytes)
    disk.directory.mkdir(mode=0o711)
    disk.mount()
    try:
        region.up("--backups", disk.directory / "store")
        with region.connect() as connection:
            # In steps, because a burst would outrun eviction on so small a disk.
            for source, total in ("cat /dev/urandom", noise), ("yes", megabytes * 5 // 8):
                for _ in range(total // 5):
                    run_in_engine(connection, f"{source} | dd of=data bs=1M count=5 iflag=fullblock oflag=append conv=notrunc,fsync")
        # The backup has to leave a tenth of the disk free.
        assert shutil.disk_usage(disk.directory).free < (noise + megabytes // 10) << 20
        region.command("backup", "create", "first")
    finally:
        region.destroy(keep=True)
        disk.close()


@pytest.mark.long
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root to mount a small file system")
def test_a_backtrack_that_does_not_fit_leaves_the_cluster_running(make_region):
    region = make_region(arguments=["--no-api"])
    with contextlib.closing(FullDisk(region.directory, 4000)) as disk:
        disk.mount()
        region.up()
        region.command("backup", "create", "before")
        with region.connect() as connection:
            connection.execute(
                "CREATE TABLE kept AS SELECT sha512(i::text::bytea) FROM generate_series(1, 600000) i")
        then = moment()
        region.command("backup", "create", "after")
        region.command("backtrack", "--to", then)
        # Simulate a day passing, after which the nodes release the cluster's old data.
        with region.metadata() as metadata:
            metadata.execute("UPDATE volume SET isRemoved = 1 WHERE id IN (SELECT volume FROM backtrack)")
        disk.shrink(free=600 << 20)
        with region.connect() as connection:
            with pytest.raises(Failed, match="cannot spare"):
                region.command("backtrack", "--to", then, "--timeout", 30)
            assert connection.execute("SELECT count(*) FROM kept").fetchone() == (600000,)
        region.down()


@pytest.mark.long
def test_a_loss_from_the_backups_of_a_former_volume_is_reported(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    then, volume = moment(), region.cluster()["volume"]
    region.command("backup", "create", "before")
    region.command("backtrack", "--to", then)
    region.down()
    max((region.directory / "backups" / volume).rglob("*"), key=os.path.getsize).unlink()
    region.up()
    region.wait("the loss is reported", lambda status: volume in status.get("formerBackupDamage", ""))
    assert "backups of a former volume are missing" in region.command("status", check=False).stdout


@pytest.mark.long
def test_deleting_a_failed_snapshot_spares_another_regions(make_region, tmp_path):
    first, second = regions = [make_region(arguments=["--no-api"]) for _ in range(2)]
    for region in regions:
        region.up("--backups", tmp_path / "shared")
    second.command("backup", "create", "other")
    first.command("backup", "create", "nightly")
    assert second.perform("ensureSnapshot", snapshot="nightly", cluster="demo")
    assert second.perform("removeSnapshot", snapshot="nightly")
    assert (tmp_path / "shared/snapshots/nightly.json").exists()


@pytest.mark.long
def test_a_region_cannot_delete_an_unrelated_regions_snapshot(make_region, tmp_path):
    first, second = regions = [make_region(arguments=["--no-api"]) for _ in range(2)]
    for region in regions:
        region.up("--backups", tmp_path / "shared")
    second.command("backup", "create", "other")
    first.command("backup", "create", "nightly")
    listed = json.loads(second.command("backup", "list", "--json").stdout)["snapshots"]
    assert {snapshot["name"]: snapshot.get("isForeign") for snapshot in listed} == {"other": None, "nightly": True}
    assert "another region may have created it" in second.command("backup", "delete", "nightly", check=False).stderr
    assert (tmp_path / "shared/snapshots/nightly.json").exists()
    first.command("backup", "delete", "nightly")


@pytest.mark.long
def test_damaged_documents_do_not_block_other_backups(make_region, tmp_path):
    store = tmp_path / "store"
    region = make_region(arguments=["--no-api"])
    region.up("--backups", store)
    region.command("backup", "create", "hurt")
    region.down()
    stranger = store / "clusters/vol-0123456789abcdef.json"
    for path in store / "snapshots/hurt.json", stranger:
        path.write_text("{")
    region.up()
    region.command("backup", "create", "whole")
    assert "is damaged" in region.command("backup", "create", "hurt", check=False).stderr
    report = json.loads(region.command("backup", "list", "--json").stdout)
    assert [damage.get("snapshot") for damage in report["damage"]] == ["hurt", None]
    assert "--cluster vol-" in region.command("backup", "restore", "copy", "--cluster", "gone", check=False).stderr
    region.command("backup", "restore", "copy", "--cluster", report["clusters"][0]["volume"])
    region.command("backup", "delete", "hurt")
    assert not (store / "snapshots/hurt.json").exists()


@pytest.mark.long
def test_a_late_claim_of_the_previous_supervisor_does_not_end_backups(make_region, tmp_path):
    """One that was cut off from the other machines may still reach the store."""
    region = make_region(arguments=["--no-api"])
    claims = []
    for name in "first", "second", "third":
        region.up("--backups", tmp_path / "store")
        region.command("backup", "create", name)
        [note] = tmp_path.glob("store/clusters/*.json")
        claims.append(note.read_bytes())
        if name != "third":
            region.down()
    note.write_bytes(claims[1])
    region.command("backup", "create", "later")
    # Any other claim is taken for that of a copy of the region.
    note.write_bytes(claims[0])
    assert "also backing up" in region.command("backup", "create", "last", check=False).stderr


def test_a_list_that_repeats_its_token_ends(backed_up_through):
    s3, is_repeating = create_backend_app("s3"), threading.Event()
    page = "<List><IsTruncated>true</IsTruncated><NextContinuationToken>same</NextContinuationToken></List>"

    def gateway(environ, start_response):
        is_list = is_repeating.is_set() and "prefix=snapshots" in environ["QUERY_STRING"]
        return (werkzeug.Response(page) if is_list else s3)(environ, start_response)

    region = backed_up_through("repeating", s3, gateway)
    region.command("backup", "create", "kept")
    is_repeating.set()
    with pytest.raises(Failed, match="does not list its objects as S3 does"):
        region.command("backup", "list")


@pytest.mark.long
def test_a_store_that_vanishes_during_a_cleanup_is_not_taken_for_empty(backed_up_through):
    """The region would forget the removed cluster's volume, and never delete its backups."""
    s3, is_armed, is_gone = create_backend_app("s3"), threading.Event(), threading.Event()

    def gateway(environ, start_response):
        if is_armed.is_set() and "points" in environ["QUERY_STRING"] and volume in environ["QUERY_STRING"]:
            is_gone.set()
        if is_gone.is_set():
            environ["PATH_INFO"] = environ["PATH_INFO"].replace("/vanishing", "/void", 1)
            environ["RAW_URI"] = environ["REQUEST_URI"] = environ["RAW_URI"].replace("/vanishing", "/void", 1)
        return s3(environ, start_response)

    assert werkzeug.Client(s3).put("/void").status_code == 200
    region = backed_up_through("vanishing", s3, gateway)
    volume = region.cluster()["volume"]
    region.command("backup", "create", "last")
    is_armed.set()
    remove(region, "demo")
    region.wait_logged("region", "cannot delete expired backups yet")
    assert region.has_logged("has no ID")
    is_armed.clear()
    is_gone.clear()
    region.command("backup", "delete", "last")
    until("the backups are gone", lambda: f"<Key>{volume}/" not in werkzeug.Client(s3).get("/vanishing").text)


@pytest.mark.long
@pytest.mark.parametrize("fault", ["empty list", "missing object", "whole bucket"])
def test_a_wrong_answer_hides_no_snapshot(backed_up_through, fault):
    """A cleanup would remove the snapshot's data. So would one that took other objects for unneeded ones."""
    s3, is_armed, bucket = create_backend_app("s3"), threading.Event(), fault.replace(" ", "-")

    def gateway(environ, start_response):
        is_list, answer = "prefix=snapshots%2F&" in environ["QUERY_STRING"] + "&", s3
        if is_armed.is_set() and fault == "empty list" and is_list:
            answer = werkzeug.Response("<List><IsTruncated>false</IsTruncated></List>")
        if is_armed.is_set() and fault == "missing object" and environ["PATH_INFO"].endswith("/kept.json"):
            answer = refusal(404, "NoSuchKey")
        if is_armed.is_set() and fault == "whole bucket" and is_list:
            answer = werkzeug.Response(werkzeug.Client(s3).get(f"/{bucket}?list-type=2").data)
        return answer(environ, start_response)

    region = backed_up_through(bucket, s3, gateway)
    region.command("backup", "create", "kept")
    is_armed.set()
    result = region.command("backup", "list", "--json", check=False)
    if fault == "empty list":
        assert [snapshot["name"] for snapshot in json.loads(result.stdout)["snapshots"]] == ["kept"]
    else:
        assert ("is listed, but cannot be read" if fault == "missing object" else "as S3 does") in result.stderr
    region.down()


@pytest.mark.long
def test_a_maintenance_page_is_not_taken_for_a_stored_object(backed_up_through):
    s3, pages = create_backend_app("s3"), []

    def gateway(environ, start_response):
        if environ["REQUEST_METHOD"] != "PUT" or "/layer-" not in environ["PATH_INFO"] or len(pages) == 2:
            return s3(environ, start_response)
        pages.append(werkzeug.Request(environ).get_data())
        return werkzeug.Response("\n<html>Back soon</html>", headers=[("ETag", '"0"')][:len(pages) - 1])(environ, start_response)

    region = backed_up_through("maintenance", s3, gateway)
    region.command("backup", "create", "kept")
    assert len(pages) == 2
    assert [volume["problems"] for volume in verify(region)] == [{}]
    region.down()


@pytest.mark.long
def test_a_snapshot_that_cannot_be_read_now_is_not_deleted(backed_up_through):
    """It may be another region's."""
    s3, is_busy = create_backend_app("s3"), threading.Event()

    def gateway(environ, start_response):
        is_refused = is_busy.is_set() and environ["REQUEST_METHOD"] == "GET" and "/kept" in environ["PATH_INFO"]
        return (refusal(503, "SlowDown") if is_refused else s3)(environ, start_response)

    region = backed_up_through("busy", s3, gateway)
    region.command("backup", "create", "kept")
    is_busy.set()
    assert not region.perform("removeSnapshot", snapshot="kept")
    assert "snapshots/kept.json" in werkzeug.Client(s3).get("/busy").text
    region.down()


@pytest.mark.long
def test_a_cleanup_keeps_older_restore_points_while_the_newest_lacks_a_layer(backed_up_through):
    s3, is_losing = create_backend_app("s3"), threading.Event()

    def gateway(environ, start_response):
        if is_losing.is_set() and environ["REQUEST_METHOD"] == "PUT" and "/layer-" in environ["PATH_INFO"]:
            werkzeug.Request(environ).get_data()
            return werkzeug.Response(headers={"ETag": '"0"'})(environ, start_response)
        return s3(environ, start_response)

    def points():
        return re.findall(r"<Key>([^<]*/points/[^<]*)", werkzeug.Client(s3).get("/losing").text)

    region = backed_up_through("losing", s3, gateway, arguments=["--backup-days", 1])
    region.command("backup", "create", "whole")
    [whole] = points()
    is_losing.set()
    with region.connect() as connection:
        connection.execute("CREATE TABLE later AS SELECT 1")
    region.command("backup", "create", "broken")
    # A restart ends the pins.
    region.down()
    region.up()
    region.command("backup", "delete", "whole")
    region.wait_logged("region", "backups have lost objects")
    assert whole in points()
    region.down()


@pytest.mark.long
def test_an_unrelated_object_is_not_adopted_as_the_id_of_a_store(make_region, tmp_path):
    (tmp_path / "store").write_text("<html>Welcome</html>")
    region = make_region(arguments=["--no-api", "--no-demo"])
    region.up("--backups", tmp_path)
    assert "is not the ID of a backup store" in region.command("backup", "list", check=False).stderr


@pytest.mark.long
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root to mount a small file system")
def test_a_paused_cluster_gives_up_its_cache_when_the_disk_runs_short(make_region):
    region = make_region(arguments=["--no-api"])
    with contextlib.closing(FullDisk(region.directory, 4000)) as disk:
        disk.mount()
        region.up("--pause-after", "3s", "--readers", 1)
        with region.connect() as connection:
            run_in_engine(connection, "yes | dd of=text bs=1M count=500 iflag=fullblock conv=fsync")
        region.wait("it pauses", lambda status: status["clusters"][0]["status"] == "paused")
        note = region.directory / "instances/demo-1/cache.json"
        until("the cache is kept", lambda: note.exists() and note.read_text())
        disk.shrink(free=300 << 20)
        until("the cache is gone", lambda: shutil.disk_usage(region.directory).free > 800 << 20)
        (region.directory / "more").write_bytes(bytes(shutil.disk_usage(region.directory).free - (300 << 20)))
        until("the reader's is gone too", lambda: not (region.directory / "instances/demo-2/volume").exists())
        (region.directory / "more").unlink()
        with region.connect() as connection:
            assert connection.execute("SELECT pg_read_file('text', 400000000, 4)").fetchone() == ("y\ny\n",)
        region.down()


@pytest.mark.long
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root to mount a small file system")
def test_only_a_lasting_shortage_costs_restore_points(make_region):
    region = make_region(arguments=["--no-api"])
    with contextlib.closing(FullDisk(region.directory, 4000)) as disk:
        disk.mount()
        region.up()
        for n in range(3):
            with region.connect() as connection:
                connection.execute(f"CREATE TABLE t{n} ()")
            region.command("backup", "create", f"s{n}")
        disk.shrink(free=100 << 20)
        # More than two checks of the free space.
        with region.connect() as connection:
            connection.execute("SELECT pg_sleep(12)")
        disk.mend_it()
        assert not region.has_logged("deleting all but the newest")
        region.command("backup", "delete", "s0")
        region.command("backup", "delete", "s1")
        disk.shrink(free=100 << 20)
        until("the shortage has lasted", lambda: region.has_logged("deleting all but the newest"))
        until("old restore points are gone", lambda: len(list(region.directory.glob("backups/**/points/*.json"))) <= 2)
        disk.mend_it()
        region.down()
