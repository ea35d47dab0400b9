# SPDX-License-Identifier: Apache-2.0
"""What `up` demands of its options, its machine and its data directory. Each test has a region of its own."""

import concurrent.futures
import contextlib
import os
import pathlib
import pwd
import shutil
import socket
import subprocess
import sys

import pytest

from harness.cluster import remove
from harness.image import FullDisk
from harness.refusal import refuse
from harness.region import Region, free_port, is_alive, until


@pytest.mark.parametrize("arguments, says", [
    (["--nonsense"], ["--nonsense", "`borealis up --help`"]),
    (["--port", "70000"], "70000"),
    (["--port", "many"], "port"),
    (["--layout", "ring"], "layout"),
    (["--host", "d=10.0.2.10"], "--host"),
    (["--host", "b=10.0.2.10"], "--address"),
    (["--group-bytes", "1K"], "group-bytes"),
    (["--cache-bytes", "512"], "add a unit"),
    (["--set", "fsync=off"], "fsync"),
    (["--set", "nonsense"], "nonsense"),
])
def test_wrong_flags(make_region, arguments, says):
    region = make_region()
    refuse(region, "--detach", *arguments, says=says)
    assert not (region.directory / "metadata.sqlite").exists()


def test_port_in_use(make_region):
    region = make_region()
    with contextlib.closing(socket.socket()) as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        refuse(region, "--detach", "--port", taken.getsockname()[1], says=["in use", "--port"])
    with region.metadata() as database:
        assert database.execute("SELECT port FROM cluster").fetchall() == [], "a refused port is not remembered"


@pytest.mark.long
def test_a_refused_start_changes_nothing(make_region):
    def metadata():
        with region.metadata() as database:
            return list(database.iterdump())
    region = make_region()
    region.up("--backup-days", 35)
    region.down()
    before = metadata()
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        for *mistake, says in [
            ("--engine", "both", "--mariadb-port", port, "in use"), ("--api-port", port, "in use"),
            ("--region-name", "eu-west-1", "cannot be changed"), ("--state", "etcd://127.0.0.1:1", "cannot be changed"),
        ]:
            refuse(region, "--detach", "--backup-days", 0, "--set", "postgres:work_mem=1MB", *mistake, says=says)
            assert metadata() == before


@pytest.mark.long
def test_regions_that_start_together_share_no_port(make_region):
    regions = [make_region() for _ in range(3)]
    regions[1].port = regions[0].port
    with concurrent.futures.ThreadPoolExecutor() as threads:
        results = list(threads.map(lambda region: region.up(check=False), regions))
    (refused,) = [result for result in results if result.returncode != 0]
    assert f"port {regions[0].port} is in use" in refused.stderr
    for region, result in zip(regions, results):
        if result is not refused:
            assert [cluster["DBClusterIdentifier"] for cluster in until(
                "the API knows the cluster", lambda: region.aws().describe_db_clusters()["DBClusters"])] == ["demo"]


@pytest.mark.long
def test_another_region_can_take_the_port_of_a_deleted_cluster(make_region):
    first = make_region(arguments=["--no-api"])
    first.up()
    remove(first, "demo")

    def is_closed():
        with socket.socket() as client:
            return client.connect_ex(("127.0.0.1", first.port)) != 0
    until("the endpoint is closed", is_closed)
    make_region(port=first.port, arguments=["--no-api"]).up()


def test_a_port_that_an_engine_may_not_use(make_region):
    first = int(pathlib.Path("/proc/sys/net/ipv4/ip_unprivileged_port_start").read_text())
    refuse(make_region(), "--detach", "--port", max(first - 1, 0), says=f"between {max(first, 1)} and 65535")


def test_what_up_remembers(make_region):
    """Not a port that it has refused, but the options of an API that is off."""
    region = make_region()
    region.up("--no-api", "--state", "etcd://127.0.0.1:1")
    region.down()
    # As if the API had run.
    (region.directory / "metrics.sqlite").touch()
    with socket.create_server(("127.0.0.1", 0)) as taken:
        refuse(region, "--detach", "--port", taken.getsockname()[1], says="in use")
        refuse(region, "--detach", "--state", "sqlite", says="cannot be changed")


@pytest.mark.long
def test_the_restore_window_applies_to_clusters_created_later_or_left_down(make_region):
    region = make_region(arguments=["--no-api"])
    region.up("--no-demo", "--backup-days", 35)
    region.down()
    region.up("--engine", "postgres")
    assert region.cluster()["backupDays"] == 35
    for arguments in ["--no-demo", "--backup-days", 7], []:
        region.down()
        region.up(*arguments)
    assert region.cluster()["backupDays"] == 7


@pytest.mark.long
def test_a_mistyped_state_can_be_corrected(make_region):
    region = make_region(arguments=["--no-demo", "--api-port", free_port()])
    result = region.up("--state", "etcd://127.0.0.1:1", check=False)
    assert result.returncode == 1 and "API does not start" in result.stderr and "127.0.0.1:1" in result.stderr
    region.down()
    region.up("--state", "sqlite")
    until("the API has its store", (region.directory / "control.sqlite").exists)
    region.down()
    refuse(region, "--detach", "--state", "etcd://127.0.0.1:1", says="cannot be changed")


@pytest.mark.long
def test_requested_readers_avoid_the_names_of_other_clusters_instances(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    region.command("clone", "twin")
    region.command("instance", "add", "demo-2", "--cluster", "twin")
    region.down()
    region.up("--readers", 1)
    readers = {c["id"]: [r["id"] for r in c["readers"]] for c in region.status()["clusters"]}
    assert readers == {"demo": ["demo-3"], "twin": ["demo-2"]}


def test_missing_engine(make_region):
    region = make_region()
    refuse(region, "--detach", "--port", free_port(), "--pg-bin", "/nowhere", says="/nowhere")
    refuse(region, "--detach", "--port", free_port(), "--engine", "mariadb", "--mariadb-bin", "/nowhere", says="/nowhere")
    assert not (region.directory / "metadata.sqlite").exists()


@pytest.mark.parametrize("option, says", [("--pg-bin", "/nowhere"), ("--engine-user", "--engine-user")])
def test_unusable_engines_are_reported_without_a_demo_cluster(make_region, option, says):
    region = make_region()
    refuse(region, "--detach", "--no-demo", "--no-api", option, "/nowhere", says=says)
    assert not (region.directory / "metadata.sqlite").exists()


def test_engines_can_pass_through_new_parents_under_a_strict_umask(make_region):
    region = make_region(launcher=["sh", "-c", 'umask 077 && exec "$@"', "sh"])
    region.directory /= "data"
    region.up("--no-demo", "--no-api")
    assert region.directory.parent.stat().st_mode & 0o111 == 0o111


@pytest.mark.long
def test_a_parent_that_ignores_its_children_does_not_hide_how_programs_end(make_region):
    region = make_region()
    line = ["env", "--ignore-signal=CHLD", region.program, "up", "--no-api", "--port", str(region.port)]
    with subprocess.Popen([*line, "--data", region.directory], stdout=subprocess.DEVNULL) as up:
        try:
            until("the region answers, or has failed", lambda: up.poll() is not None or region.status())
            assert up.poll() is None
            region.wait_available()
        finally:
            up.terminate()


@pytest.mark.parametrize("name", ["my data", "a:b", "build#12", "a,b"])
def test_a_path_that_engines_would_truncate(make_region, name):
    region = Region(make_region().directory / name)
    refuse(region, "--detach", says=["--data", "spaces"])
    assert not region.directory.exists()


def test_a_path_that_the_loader_would_split(make_region):
    """The loader only warns about a missing library, so engines would run on the cache alone."""
    region, moved = make_region(), make_region()
    region.up("--no-demo", "--no-api")
    region.down()
    moved.directory = region.directory.rename(region.directory.with_name("my data"))
    refuse(moved, "--detach", says=["cannot load", "spaces"])


def test_removing_the_directory_stops_its_region(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    pids = region.pids()
    rings = region.shared_memory()
    # Simulates `rm -rf`, which would fail while files are being created.
    shutil.rmtree(region.directory.rename(region.directory.with_name("removed")), ignore_errors=True)
    until("all processes have exited", lambda: not any(map(is_alive, pids)))
    for ring in rings:
        ring.unlink(missing_ok=True)


def test_a_copied_region_does_not_touch_the_original_backups(make_region):
    original, copy = make_region(arguments=["--no-api"]), make_region(arguments=["--no-api"])
    original.up("--no-demo", "--backups", original.directory.with_name("outside"))
    original.down()
    subprocess.run(["cp", "-a", original.directory, copy.directory], check=True)
    for named in [[], ["--backups", original.directory.with_name("outside")]]:
        refuse(copy, "--detach", *named, says=["is a copy of", "outside", "--backups"])
    shutil.rmtree(original.directory)
    copy.up("--no-demo")


def test_data_directory_is_a_file(make_region, tmp_path):
    path = tmp_path / "file"
    path.write_text("x")
    refuse(Region(path), "--detach", says=str(path))


@pytest.mark.parametrize("name, says", [
    ("letter.txt", "other files"), ("logs/backup-1", "other files"), ("format", "does not contain a number")])
def test_data_directory_holds_other_files(make_region, name, says):
    region = make_region()
    file = region.directory / name
    file.parent.mkdir(parents=True)
    file.write_text("dear reader")
    region.directory.chmod(0o755)
    for how in [["--detach"], []]:
        refuse(region, *how, "--port", region.port, says=[says, "--data"])
    assert [found for found in region.directory.rglob("*") if found.is_file()] == [file]
    assert region.directory.stat().st_mode & 0o777 == 0o755


def test_a_start_after_a_crash_during_a_write(make_region):
    """First a crash while writing the format marker, then one while writing the metadata."""
    region = make_region()
    (region.directory / "lost+found").mkdir(parents=True)  # as on a disk of its own
    (region.directory / "instances/lost+found").mkdir(parents=True)
    (region.directory / "format.123.new").touch()
    region.command("up", "--detach", "--no-demo", "--no-api")
    region.down()
    half = "PRAGMA cache_size = 1; BEGIN; CREATE TABLE half AS SELECT zeroblob(1000000);"
    dies = f"import os, sqlite3, sys; kept = sqlite3.connect(sys.argv[1]); kept.executescript('{half}'); os._exit(0)"
    subprocess.run([sys.executable, "-c", dies, region.directory / "metadata.sqlite"], check=True)
    assert (region.directory / "metadata.sqlite-journal").exists()
    region.command("up", "--detach", "--no-demo", "--no-api")


def test_unreadable_data_directory(make_region, public_program):
    """Root can read everything, so this runs as another user."""
    region = make_region()
    region.directory.mkdir(mode=0o700)
    options = {}
    if os.geteuid() == 0:
        options = {"user": "nobody", "group": "nogroup", "extra_groups": []}
    else:
        region.directory.chmod(0)
    try:
        result = subprocess.run(
            [public_program, "up", "--detach", "--data", str(region.directory), "--port", str(region.port)],
            capture_output=True, text=True, timeout=60, env={"PATH": "/usr/bin:/bin", "HOME": "/"}, **options)
        assert result.returncode != 0
        [line] = result.stderr.strip().splitlines()
        assert line.startswith("borealis: error: ") and str(region.directory) in line, line
    finally:
        region.directory.chmod(0o700)


def test_no_room_for_a_new_region(make_region):
    if os.geteuid() != 0:
        pytest.skip("needs root to mount a small file system")
    region = make_region()
    region.directory.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=64k,mode=711", "borealis-test", region.directory], check=True)
    try:
        (region.directory / "logs").mkdir()
        (region.directory / "logs" / "region.log.1").write_bytes(b"x" * (40 << 10))
        refuse(region, "--detach", "--port", region.port, says=[str(region.directory)])
    finally:
        subprocess.run(["umount", "-l", region.directory], check=True)


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root to mount a small file system")
def test_a_full_disk_is_named(make_region):
    region = make_region(arguments=["--no-api"])
    with contextlib.closing(FullDisk(region.directory, 900)) as disk:
        disk.mount()
        region.up()
        disk.break_it()
        refuse(region, "add", command="instance", says=["metadata.sqlite", "make room"])
        region.down()
        (region.directory / "logs/region.log").unlink()
        with open(region.directory / "logs/filler", "wb", buffering=0) as rest, contextlib.suppress(OSError):
            while rest.write(bytes(4096)):
                pass
        refuse(region, "--detach", says="is full")
        disk.mend_it()
        region.up()
        region.down()


def test_newer_metadata(make_region):
    """A region written by a newer version that still uses the old directory layout."""
    region = make_region()
    region.command("up", "--detach", "--no-demo")
    region.down()
    with region.metadata() as database:
        database.execute("INSERT INTO grdb_migrations VALUES ('from the future')")
    refuse(region, "--detach", says=["metadata.sqlite", "newer"])


def test_damaged_metadata(make_region):
    region = make_region()
    region.command("up", "--detach", "--no-demo")
    region.down()
    with region.metadata() as database:
        [page] = database.execute("SELECT rootpage FROM sqlite_schema WHERE name = 'volume'").fetchone()
    with open(region.directory / "metadata.sqlite", "r+b") as file:
        os.pwrite(file.fileno(), bytes(4096), (page - 1) * 4096)
    refuse(region, "--detach", says=["metadata.sqlite", "move it away"])


def test_ordinary_user(make_region, public_program):
    """Everything works without root: engines run under the caller's account."""
    region = make_region()
    region.directory.mkdir()
    options = {}
    if os.geteuid() == 0:
        os.chown(region.directory, *(pwd.getpwnam("nobody")[2:4]))
        options = {"user": "nobody", "group": "nogroup", "extra_groups": []}

    def command(*arguments, launcher=()):
        return subprocess.run(
            [*launcher, public_program, *arguments, "--data", str(region.directory)], capture_output=True, text=True, timeout=300,
            stdin=subprocess.DEVNULL, env={"PATH": "/usr/bin:/bin", "HOME": "/"}, **options)

    assert "ulimit -u" in command("up", "--detach", "--timeout", "5", launcher=["prlimit", "--nproc=40"]).stderr
    assert "ulimit -f" in command("up", "--detach", "--timeout", "5", launcher=["prlimit", f"--fsize={(5 << 30) - 1}"]).stderr
    result = command("up", "--detach", "--port", str(region.port), launcher=["prlimit", f"--fsize={5 << 30}"])
    try:
        assert result.returncode == 0, result.stderr
        with region.connect() as connection:
            connection.execute("CREATE TABLE t AS SELECT generate_series(1, 1000) i")
        owner = os.stat(f"/proc/{region.writer_pid()}").st_uid
        assert owner == os.stat(region.directory).st_uid != 0
        answer = command("volume", "replace", "a1", "--json")
        assert answer.returncode == 0, answer.stderr
        if os.geteuid() == 0:
            # Root would load the account's shim.
            assert "another account" in region.command("volume", "open", check=False).stderr
    finally:
        command("down")
    assert region.supervisor() is None
    if os.geteuid() == 0:
        for how in [["--detach"], []]:
            refuse(region, *how, says="belongs to nobody")
        assert all(file.lstat().st_uid == owner for file in region.directory.rglob("*"))
        # The error's advice.
        subprocess.run(["chown", "-R", "root:", region.directory], check=True)
        region.up()
        with region.connect() as connection:
            assert connection.execute("SELECT count(*) FROM t").fetchone() == (1000,)


@pytest.mark.long
def test_commands_say_how_to_start_a_cluster_that_was_left_down(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    region.down()
    region.up("--no-demo")
    for command, *arguments in ["failover"], ["fault", "crash-writer"]:
        refuse(region, *arguments, "--cluster", "demo", command=command, says=["--engine", "without that option"])


def test_an_older_format_is_raised(make_region):
    region = make_region(arguments=["--no-demo", "--no-api"])
    region.up()
    region.down()
    file = region.directory / "format"
    current = file.read_text()
    file.write_text("0\n")
    region.up()
    assert file.read_text() == current


def test_a_key_ring_that_cannot_be_examined_is_not_replaced(make_region):
    region = make_region(arguments=["--no-demo", "--no-api"])
    region.up()
    region.down()
    for path in region.directory.rglob("metadata.sqlite*"):
        path.unlink()
    shutil.rmtree(region.directory / "storage")
    ring = region.directory / "keys/keyring.json"
    ring.unlink()
    ring.symlink_to(ring)
    refuse(region, "--detach", says="keyring.json")
    assert ring.is_symlink()
