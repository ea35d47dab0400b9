# SPDX-License-Identifier: Apache-2.0
"""A cluster's administrator can run programs under the engine's account, but cannot reach other clusters that way."""

import base64
import contextlib
import json
import os
import pathlib
import pwd
import socket

import psycopg
import pytest
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from harness.cluster import remove
from harness.region import until

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root has an account for each cluster")


@pytest.fixture(scope="module")
def region(make_region):
    """`demo`, whose administrator is malicious, and its clone `other`."""
    region = make_region(arguments=["--no-api"])
    region.up()
    with region.connect() as connection:
        connection.execute("CREATE TABLE kept AS SELECT 'quince' AS word")
    region.command("clone", "other", "--cluster", "demo")
    return region


def writer(region, name):
    [cluster] = [cluster for cluster in region.status()["clusters"] if cluster["id"] == name]
    return cluster["writer"]


def run(region, command):
    """Runs a command as demo's administrator. Returns its output and exit code."""
    with region.connect() as connection:
        connection.execute("CREATE TEMPORARY TABLE said (line text)")
        program = psycopg.sql.Literal(f"({command}) 2>&1; echo $?")
        connection.execute(psycopg.sql.SQL("COPY said FROM PROGRAM {}").format(program))
        *lines, (code,) = connection.execute("SELECT line FROM said").fetchall()
    return " ".join(line for line, in lines), int(code)


def reaches(region, name):
    """Ways to access a cluster's data, keyed by what they target."""
    directory, pid = region.directory / "instances" / f"{name}-1", writer(region, name)["pid"]
    [ring] = {line.split()[-1] for line in pathlib.Path(f"/proc/{pid}/maps").read_text().splitlines() if "/dev/shm/borealis-" in line}
    return {
        "cache": f"cat {directory}/volume/pgdata/PG_VERSION", "key": f"wc -c {directory}/engine/server.key",
        "rules": f"test -w {directory}/engine/pg_hba.conf", "ring": f"test -r {ring}", "process": f"kill -0 {pid}",
        "memory": f": </proc/{pid}/mem"}


def test_an_administrator_cannot_access_another_cluster(region):
    assert all(writer(region, name)["hasOwnAccount"] for name in ("demo", "other"))
    for name, expected in (("demo", True), ("other", False)):
        found = {what: run(region, command)[1] == 0 for what, command in reaches(region, name).items()}
        assert found == dict.fromkeys(found, expected), name
    assert run(region, "whoami; grep -c 'NoNewPrivs:.1' /proc/self/status") == ("borealis 1", 0)


def test_an_administrator_cannot_access_the_files_of_the_region(region):
    """They hold keys and passwords. Its sockets take commands."""
    own = region.directory / "instances/demo-1"
    paths = [path for path in region.directory.rglob("*") if not path.is_dir() and own.parent not in path.parents]
    assert {"keyring.json", "authority.key", "metadata.sqlite", "region.sock"} <= {path.name for path in paths}
    key = own / "engine/server.key"
    names = " ".join(map(str, [key, *paths]))
    for access, expected in (("-r", [key, *region.directory.glob("lib/*.so")]), ("-w", [key])):
        found, _ = run(region, f"for path in {names}; do test {access} $path && echo $path; done")
        assert set(found.split()) == set(map(str, expected)), access


def test_root_does_not_follow_an_administrators_links(region):
    """Root logs in without a password on every engine's socket, and would set the attacker's replication password
    there."""
    engine = region.directory / "instances/demo-1/engine"
    [own] = (path for path in (engine / "run").glob(".s.PGSQL.*") if path.is_socket())
    other = region.directory / "instances/other-1/engine/run"
    other.joinpath("bait").unlink(missing_ok=True)
    with socket.socket(socket.AF_UNIX) as bait:
        bait.bind(str(other / "bait"))
        bait.listen()
        bait.setblocking(False)
        assert run(region, f"mv {own} {own}.away && ln -s {other}/bait {own}") == ("", 0)
        until(
            "the instance fails to connect",
            lambda: "does not answer" in (writer(region, "demo").get("reason") or ""), 30)
        with pytest.raises(BlockingIOError):
            bait.accept()
    own.with_name(own.name + ".away").rename(own)

    # Cleaning up after a killed engine must not remove another engine's lock.
    lock = other / f"{own.name}.lock"
    lock.touch()
    pid = writer(region, "demo")["pid"]
    assert run(region, f"mv {engine}/run {engine}/away && ln -s {other} {engine}/run") == ("", 0)
    region.fault("crash-writer", "--cluster", "demo")
    region.wait_reason("cannot open the directory")
    assert lock.exists()
    (engine / "run").unlink()
    region.wait_engine(other_than=pid)


def test_root_does_not_read_a_foreign_file_through_a_linked_directory(region):
    """The status repeats the eighth line of postmaster.pid."""
    private, volume = region.directory / "private", region.directory / "instances/demo-1/volume"
    private.mkdir(0o700)
    (private / "postmaster.pid").write_text("secret\n" * 8)
    data = (volume / "pgdata").rename(volume / "away")
    (volume / "pgdata").symlink_to(private)
    try:
        reason = until("the instance reads the file", lambda: writer(region, "demo").get("reason"), 30)
    finally:
        (volume / "pgdata").unlink()
        data.rename(volume / "pgdata")
    assert "secret" not in reason, reason
    region.wait_available()


def test_engines_change_their_account_and_keep_data_and_logs(region):
    """As with a region of an older version, whose engines all ran under the package's account."""
    log = region.directory / "instances/demo-1/engine/postgres.log"
    for arguments, is_own in ((["--engine-user", "postgres"], False), ([], True)):
        region.down()
        before = log.read_text()
        region.up(*arguments)
        found = writer(region, "demo")
        owner = os.stat(f"/proc/{found['pid']}").st_uid
        assert found["hasOwnAccount"] is is_own is (owner != pwd.getpwnam("postgres").pw_uid)
        assert log.stat().st_uid == owner and log.read_text().startswith(before)
        [endpoint] = (endpoint["url"] for endpoint in region.cluster()["endpoints"] if endpoint["kind"] == "writer")
        with psycopg.connect(endpoint, connect_timeout=20) as connection:
            assert connection.execute("SELECT word FROM kept").fetchone() == ("quince",)


def is_in_memory(pid, secret):
    with open(f"/proc/{pid}/mem", "rb", buffering=0) as memory:
        for line in pathlib.Path(f"/proc/{pid}/maps").read_text().splitlines():
            start, end = (int(address, 16) for address in line.split()[0].split("-"))
            with contextlib.suppress(OSError):
                if " rw-p " in line and end - start <= 1 << 30:
                    if secret in os.pread(memory.fileno(), end - start, start):
                        return True
    return False


@pytest.mark.long
def test_storage_forgets_the_data_key_of_a_deleted_cluster(make_region):
    region = make_region(layout="zones", arguments=["--no-api"])
    region.up()
    [master] = json.loads((region.directory / "keys/keyring.json").read_text())["versions"]
    [entry] = json.loads((region.directory / "run/storage-a.json").read_text())["keys"]
    sealed, context = base64.b64decode(entry["wrapped"]["sealed"]), f"volume {entry['volume']}".encode()
    key = AESGCM(base64.b64decode(master["key"])).decrypt(sealed[:12], sealed[12:], context)
    storage = region.process("storage-a")
    assert is_in_memory(storage, key)
    remove(region, "demo")
    until("the key is forgotten", lambda: not is_in_memory(storage, key), 60, 1)
    assert region.process("storage-a") == storage


@pytest.mark.long
def test_the_process_of_an_instance_gets_only_its_own_key(make_region):
    region = make_region(layout="zones", arguments=["--no-api"])
    region.up()
    region.command("clone", "other", "--cluster", "demo")
    region.command("instance", "add", "--cluster", "demo")
    settings = [json.loads(path.read_text()) for path in region.directory.glob("run/instance-*.json")]
    assert len(settings) == 3
    for each in settings:
        assert [key["volume"] for key in each["keys"]] == [each["instances"][0]["volume"]]
