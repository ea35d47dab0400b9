# SPDX-License-Identifier: Apache-2.0
"""The tour: up, use, down, up again; what `status --json` promises; and one-line errors for what users get wrong."""

import concurrent.futures
import contextlib
import json
import os
import resource
import signal
import socket
import ssl
import subprocess
import time
import urllib.parse

import psycopg
import pytest

from harness.failing_calls import failing_from_start
from harness.refusal import refuse
from harness.region import BOREALIS, DEADLINE, check_tuning, is_alive, kill, run_in_engine, until


@pytest.fixture(scope="module")
def region(make_region):
    region = make_region()
    region.up()
    return region


def test_a_brief_status_has_the_clusters_but_no_nodes(region):
    brief = region.ask({"command": "status", "isBrief": True})["region"]
    assert brief["nodes"] == [] and brief["processes"] == []
    [cluster] = brief["clusters"]
    assert cluster["vdl"] > 0 and cluster["writer"]["url"] == region.status()["clusters"][0]["writer"]["url"]


def test_status_has_the_promised_shape(region):
    def printed():
        status = json.loads(region.command("status", "--json").stdout)
        return status["clusters"][0]["status"] != "waiting" and status
    status = until("no commit waits for a slow flush", printed)
    [cluster] = status["clusters"]
    assert cluster["id"] == "demo" and cluster["engine"] == "postgres" and cluster["status"] == "available"
    assert isinstance(cluster["vdl"], int) and cluster["vdl"] > 0
    writer = cluster["writer"]
    assert isinstance(writer["id"], str) and is_alive(writer["pid"])
    assert writer["url"].startswith("postgres") and f":{region.port}/" in writer["url"]
    assert cluster["readers"] == []
    assert {"id", "engine", "status", "vdl", "writer", "readers"} <= cluster.keys() and {"id", "pid", "url"} <= writer.keys()
    assert {"clusters", "nodes", "processes"} <= status.keys()
    nodes = status["nodes"]
    assert [n["id"] for n in nodes] == ["a1", "a2", "b1", "b2", "c1", "c2"]
    for node in nodes:
        assert node["az"] == node["id"][0] and node["state"] == "up"
        assert is_alive(node["pid"]) and isinstance(node["scl"], int)
    assert len(status["processes"]) >= 2
    for process in status["processes"]:
        assert isinstance(process["role"], str) and is_alive(process["pid"])


def test_the_shim_refuses_nothing_at_an_ordinary_start(region):
    assert "borealis shim" not in (region.directory / "instances/demo-1/engine/postgres.log").read_text()


def test_the_engine_is_tuned(region):
    check_tuning(region.writer_pid())


def test_passwords_are_shown_and_not_logged(region):
    [url] = [endpoint["url"] for endpoint in region.cluster()["endpoints"] if endpoint["kind"] == "writer"]
    assert f"\ndemo:\n  psql '{url}'\n" in region.command("status").stdout
    assert urllib.parse.urlsplit(url).password not in (region.directory / "logs/region.log").read_text()


@pytest.mark.parametrize("command", ["status", "down", "env", "access-key", "audit", "topic"])
def test_the_region_is_for_its_owner_only(region, public_program, command):
    """A user without access gets a permission error, not a report that there is no region."""
    if os.geteuid() != 0:
        pytest.skip("needs root to switch users")
    result = subprocess.run(
        [public_program, command, "--data", str(region.directory)], capture_output=True, text=True, timeout=60,
        user="nobody", group="nogroup", extra_groups=[], env={"PATH": "/usr/bin:/bin", "HOME": "/"})
    assert result.returncode != 0 and not result.stdout and "run as the owner" in result.stderr, result


def test_the_engine_inherits_one_listening_socket(region):
    """Any other inherited socket would outlive its listener and block the port. This one verifies token logins, so no
    other process can take the port while the engine may still use it."""
    listening = {}
    with open("/proc/net/tcp") as file:
        for line in list(file)[1:]:
            fields = line.split()
            if fields[3] == "0A":
                listening[fields[9]] = int(fields[1].rsplit(":", 1)[1], 16)
    engine = region.writer_pid()
    ports = set()
    for descriptor in os.listdir(f"/proc/{engine}/fd"):
        with contextlib.suppress(OSError):
            link = os.readlink(f"/proc/{engine}/fd/{descriptor}")
            if link.startswith("socket:["):
                ports.add(listening.get(link[8:-1]))
    assert region.port in ports and len(ports - {None}) == 2, ports


def test_data_survives_down_and_up(region):
    with region.connect() as connection:
        connection.execute("CREATE TABLE tour (id int PRIMARY KEY, text text)")
        connection.execute("INSERT INTO tour SELECT i, repeat(md5(i::text), 20) FROM generate_series(1, 5000) i")
        [sum_before] = connection.execute("SELECT sum(hashtext(text)) FROM tour").fetchone()
    pids = region.pids()
    region.down()
    assert not [pid for pid in pids if is_alive(pid)]
    assert not any(str(region.directory) in line for line in _command_lines())
    region.up()
    with region.connect() as connection:
        assert connection.execute("SELECT count(*), sum(hashtext(text)) FROM tour").fetchone() == (5000, sum_before)
        connection.execute("INSERT INTO tour VALUES (0, 'written after the second start')")


def _command_lines():
    lines = []
    for entry in os.listdir("/proc"):
        if entry.isdigit() and int(entry) != os.getpid():
            with contextlib.suppress(OSError), open(f"/proc/{entry}/cmdline", "rb") as file:
                lines.append(file.read().replace(b"\0", b" ").decode(errors="replace"))
    return [line for line in lines if "pytest" not in line]


def test_down_twice_is_no_error(region):
    region.down()
    assert "nothing is running" in region.down().stdout
    region.up()


def test_down_does_not_take_an_unreadable_lock_for_a_free_one(region):
    launcher = failing_from_start("openat", "error=ENFILE", [region.directory / "lock"])
    result = subprocess.run([*launcher, BOREALIS, "down", "--data", region.directory], capture_output=True, text=True, timeout=60)
    assert result.returncode != 0 and "cannot examine" in result.stderr


def test_second_up_is_refused(region):
    refuse(region, "--detach", says=["already running", "borealis down"])
    refuse(region, says=["already running", "borealis down"])
    with region.connect() as connection:
        assert connection.execute("SELECT 1").fetchone() == (1,)


def test_output_that_cannot_be_written_is_an_error(region):
    with open("/dev/full", "w") as full:
        result = subprocess.run(
            [BOREALIS, "status", "--json", "--data", region.directory], stdout=full, stderr=subprocess.PIPE, text=True, timeout=60)
    assert result.returncode == 1 and "No space left" in result.stderr
    # This output is flushed before the command ends.
    with open("/dev/full", "w") as full:
        result = subprocess.run(
            [BOREALIS, "up", "--detach", "--reuse", "--data", region.directory], stdout=full, stderr=subprocess.PIPE,
            text=True, timeout=60)
    assert result.returncode == 1 and "cannot write the output" in result.stderr


def test_help_everywhere():
    for command in ["", "up", "down", "host", "status", "fault", "volume", "fault kill-az", "fault kill-node", "fault heal",
                    "fault slow-disk", "fault corrupt", "fault partition", "fault crash-writer", "volume dump",
                    "volume stat", "volume verify", "volume replace", "volume open", "volume detach-cache", "volume rotate-key",
                    "fault start-node", "instance", "instance add", "backup", "backup create", "backup restore", "compliance", "usage",
                    "top"]:
        result = subprocess.run([BOREALIS, *command.split(), "--help"], capture_output=True, text=True, timeout=60)
        assert result.returncode == 0 and "USAGE:" in result.stdout, command
    for command in ["", "fault", "volume", "instance"]:
        result = subprocess.run([BOREALIS, *command.split()], capture_output=True, text=True, timeout=60)
        assert result.returncode == 0 and f"USAGE: borealis {command}".rstrip() in result.stdout, command


@pytest.mark.parametrize("arguments", [
    ["kill-az", "d"], ["kill-node", "z9"], ["slow-disk", "c", "--ms", "-5"], ["corrupt", "a1", "--blocks", "0"],
    ["corrupt", "a1", "--blocks", "100001"],
    ["partition", "x"],
])
def test_wrong_faults(region, arguments):
    refuse(region, *arguments, command="fault", says="")
    assert region.status()["faults"] == []


@pytest.mark.parametrize("arguments, says", [
    (["replace", "z9"], ["z9", "borealis status"]),
    (["replace", "a1", "--undo"], ["no replacement of a1"]),
    (["replace"], ["node"]),
    (["stat", "--cluster", "nobody"], ["nobody"]),
    (["dump", "--from", "yesterday"], ["--from"]),
    (["dump", "--limit=-1"], ["--limit"]),
    (["open", "--port", "70000"], ["70000"]),
    (["open", "--at", "0/0"], ["no files"]),
    (["export", "-", "--at", "1"], ["no files yet"]),
])
def test_wrong_volume_commands(region, arguments, says):
    refuse(region, *arguments, command="volume", says=says)
    assert [n["id"] for n in region.status()["nodes"]] == ["a1", "a2", "b1", "b2", "c1", "c2"]


@pytest.mark.parametrize("command, arguments, says", [
    ("failover", ["demo", "--cluster", "other"], "not both"),
    ("backup", ["create", ""], "empty"),
    *(("backtrack", ["--to", time], "--to") for time in ["2026-02-30T10:00:00Z", "2026-01-01T46:00:00Z", "2026-01-01T10:00:00Zjunk"]),
])
def test_wrong_cluster_commands(region, command, arguments, says):
    refuse(region, *arguments, command=command, says=says)


@pytest.mark.parametrize("name", ["..", "reader/2", "Reader"])
def test_wrong_names_of_instances(region, name):
    refuse(region, "add", name, command="instance", says=name)
    assert region.cluster()["instances"] == ["demo-1"]


@pytest.mark.parametrize("command", [["replace", "a1"], ["open"]])
def test_new_files_need_an_empty_directory(region, tmp_path, command):
    path = tmp_path / "taken"
    path.mkdir(mode=0o755)
    (path / "letter.txt").write_text("dear reader")
    for wrong in [path, path / "letter.txt"]:
        refuse(region, *command, "--directory", wrong, command="volume", says=[str(wrong), "--directory"])
    assert path.stat().st_mode & 0o777 == 0o755
    assert [n["id"] for n in region.status()["nodes"]] == ["a1", "a2", "b1", "b2", "c1", "c2"]


@pytest.mark.parametrize("name, says", [("a b", "without spaces"), ("x" * 80, "too long")], ids=["space", "length"])
def test_a_mount_refuses_a_path_that_its_engine_cannot_use(region, name, says):
    path = region.directory.parent / name
    refuse(region, "open", "--directory", path, command="volume", says=[says, "--directory"])
    assert not path.exists()


def test_a_mount_accepts_a_private_directory(region):
    path = region.directory.parent / "private"
    path.mkdir(mode=0o700)
    (path / "lost+found").mkdir()  # as on a disk of its own
    with region.opened(arguments=["--directory", path]):
        assert (path / "volume").exists()


@pytest.mark.long
def test_a_command_stops_waiting_for_a_cluster_that_is_stopped(make_region):
    """The setting keeps the reader from accepting connections."""
    region = make_region(arguments=["--no-api"])
    region.up()
    with concurrent.futures.ThreadPoolExecutor() as threads:
        command = threads.submit(region.command, "instance", "add", "--set", "pre_auth_delay=60", check=False)
        region.wait("the reader is listed", lambda status: status["clusters"][0]["readers"])
        for instance in "demo-2", "demo-1":
            assert region.perform("ensureInstance", cluster="demo", instance=instance, isRunning=False)
        assert "was stopped before it accepted connections" in command.result().stderr


def test_one_of_several_mounts_gets_their_directory(region):
    def attempt(_):
        try:
            return stack.enter_context(region.opened(arguments=["--directory", region.directory.parent / "wanted"]))
        except AssertionError as error:
            assert "another `volume open` uses" in str(error)

    with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(4) as threads:
        [url] = filter(None, list(threads.map(attempt, range(4))))
        psycopg.connect(url).close()


def test_the_next_mount_cleans_up_after_a_killed_one(region):
    """Its settings have the master password in them."""
    def left():
        return [path for folder in ["run", "tls", "instances"] for path in region.directory.glob(f"{folder}/mount-*")]
    with region.opened():
        [lock] = region.directory.glob("run/mount-*.lock")
        kill(int(lock.read_text()))
    killed = left()
    assert {path.parent.name for path in killed} == {"run", "tls", "instances"}
    with region.opened():
        assert not any(path.exists() for path in killed)
    assert left() == []


def test_commands_report_that_nothing_is_running(make_region):
    region = make_region()
    refuse(region, command="status", says=["nothing is running", "borealis up"])
    for cluster in [["demo"], ["--cluster", "demo"]]:
        refuse(region, *cluster, command="failover", says="nothing is running")


def test_newer_format(region):
    region.down()
    file = region.directory / "format"
    file.write_text("99\n")
    refuse(region, "--detach", says=["format 99", "newer"])
    file.write_text("1\n")
    region.up()
    with region.connect() as connection:
        assert connection.execute("SELECT count(*) FROM tour").fetchone() == (5001,)


def test_layout_is_remembered_and_fixed(region):
    region.down()
    refuse(region, "--detach", "--layout", "zones", says=["compact", "--layout"])
    region.up()
    assert region.status()["layout"] == "compact"


def storage_client(region, certificate):
    """A TLS context that presents the certificate, if any, and a connection to the storage process."""
    context = ssl.create_default_context(cafile=region.directory / "tls/authority.pem")
    context.check_hostname = False
    if certificate:
        context.load_cert_chain(certificate, certificate.with_suffix(".key"))
    port = json.loads((region.directory / "run/storage.json").read_text())["storage"]["listenPort"]
    return context, socket.create_connection(("127.0.0.1", port), timeout=DEADLINE)


def test_a_request_sent_with_the_handshake_is_answered(region):
    context, plain = storage_client(region, region.directory / "tls/storage.pem")
    received, unsent = ssl.MemoryBIO(), ssl.MemoryBIO()
    tls = context.wrap_bio(received, unsent)

    def complete(step):
        while True:
            try:
                return step()
            except ssl.SSLWantReadError:
                plain.sendall(unsent.read())
                assert received.write(plain.recv(1 << 16))
    with plain:
        # Hold back the last handshake message until the hello and an inventory request are queued behind it.
        complete(tls.do_handshake)
        tls.write(bytes.fromhex("06000000 01 01000000 03  0a000000 04 0100000000000000 05"))
        assert b'"node":"a1"' in complete(lambda: tls.read(1 << 14))


@pytest.mark.long
def test_silent_strangers_keep_no_client_from_storage(region):
    """They outnumber the connections that a storage process allows, and none has timed out yet."""
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    context, first = storage_client(region, region.directory / "tls/storage.pem")
    with first, contextlib.ExitStack() as strangers:
        for _ in range(1100):
            strangers.enter_context(socket.create_connection(first.getpeername()))
            time.sleep(0.001)
        context.wrap_socket(socket.create_connection(first.getpeername(), DEADLINE)).close()


def test_the_engine_certificate_gives_no_access_to_storage(region):
    """The certificate is in the engine's directory, so anyone who compromises the engine has it."""
    [server] = region.directory.glob("tls/engine-demo-1-*.pem")

    def answer(certificate, seconds):
        context, plain = storage_client(region, certificate)
        with plain:
            plain.settimeout(seconds)
            with context.wrap_socket(plain) as connection:
                return connection.recv(1)  # TLS 1.3 reports a rejected client certificate here
    with pytest.raises(TimeoutError):
        answer(region.directory / "tls/storage.pem", 2)  # accepted: it waits for the first frame
    with pytest.raises(ssl.SSLError, match="ALERT_UNSUPPORTED_CERTIFICATE"):
        answer(server, 60)
    with pytest.raises(ssl.SSLError, match="ALERT_CERTIFICATE_REQUIRED"):
        answer(None, 60)


def test_an_engine_that_truncates_its_ring_crashes_only_itself(region):
    """The administrator can run programs under the engine's account, which can write to the ring. The storage process
    also reads the ring."""
    engine, storage = region.writer_pid(), region.process("storage")
    [ring] = [file for file in region.shared_memory() if file.name.startswith("borealis-")]
    with contextlib.suppress(psycopg.Error), region.connect() as connection:
        run_in_engine(connection, f"truncate --size 0 {ring}")
    region.wait_engine(other_than=engine)
    assert region.process("storage") == storage
    with region.connect() as connection:
        assert connection.execute("SELECT count(*) FROM tour").fetchone() == (5001,)


def test_a_program_killed_during_a_write_blocks_nothing(region):
    """Its unfinished write precedes all later commits. `dd` does little but write, so some round kills it mid-write."""
    engine = region.writer_pid()
    with pytest.raises(psycopg.OperationalError), region.connect() as connection:
        for _ in range(200):
            run_in_engine(connection, "timeout -s KILL 0.02 dd if=/dev/zero of=dump bs=8k; true")
            connection.execute("UPDATE tour SET id = id WHERE ctid = (SELECT min(ctid) FROM tour)")
    region.wait_engine(other_than=engine)
    with region.connect() as connection:
        assert connection.execute("SELECT count(*) FROM tour").fetchone() == (5001,)


def test_tls_on_request(region):
    with region.connect() as connection:
        assert not connection.pgconn.ssl_in_use
    region.down()
    region.up("--set", "ssl=on")
    with region.connect(sslmode="verify-full", sslrootcert=str(region.directory / "tls/authority.pem")) as connection:
        assert connection.pgconn.ssl_in_use


def test_a_setting_that_the_engine_refuses_is_reverted(region):
    region.down()
    result = region.command("up", "--detach", "--set", "no_such=1", check=False)
    assert result.returncode != 0 and all(text in result.stderr.splitlines()[-1] for text in ["no_such", "--unset"]), result.stderr
    region.down()
    refuse(region, "--detach", "--unset", "nosuch", says=["nosuch", "no_such"])
    region.up("--unset", "no_such")


def test_a_reader_whose_setting_the_engine_refuses_is_reported(region):
    refuse(region, "add", "odd", "--set", "shared_buffers=banana", command="instance", says=["banana", "instance remove odd"])
    region.command("instance", "remove", "odd")


def test_no_demo(make_region):
    region = make_region()
    region.command("up", "--detach", "--no-demo")
    status = region.status()
    assert status["clusters"] == []
    region.wait_nodes()
    region.down()


def test_no_demo_cluster_is_added_beside_existing_clusters(make_region):
    """For example, when a machine restarts after a restore into a region created with --no-demo."""
    region = make_region(arguments=["--no-api"])
    region.up("--no-demo")
    assert region.perform(
        "ensureCluster", cluster="shop", engine="postgres", port=5432, superuser="app", password="correct-horse")
    region.down()
    region.up()
    assert [cluster["id"] for cluster in region.status()["clusters"]] == ["shop"]


def test_a_region_starts_with_the_keys_of_another(region, make_region):
    """The same command can be repeated, even when there are newer keys."""
    keys = region.directory / "keys/keyring.json"
    heir = make_region(arguments=["--no-api", "--no-demo", "--keyring", keys])
    heir.up()
    assert (heir.directory / "keys/keyring.json").read_text() == keys.read_text()
    heir.command("volume", "rotate-key")
    heir.down()
    heir.up()
    heir.down()
    assert len(json.loads((heir.directory / "keys/keyring.json").read_text())["versions"]) == 2
    other = make_region(arguments=["--no-api", "--no-demo"])
    other.up()
    other.down()
    refuse(other, "--detach", "--keyring", keys, says=["a different key ring", "--keyring"])


def test_a_snapshot_that_nobody_waits_for(region):
    assert "borealis backup list" in region.command("backup", "create", "later", "--timeout", 0).stdout

    def states():
        return [snapshot["state"] for snapshot in json.loads(region.command("backup", "list", "--json").stdout)["snapshots"]]
    until("the snapshot is available", lambda: states() == ["available"])


@pytest.mark.parametrize("end", [signal.SIGINT, signal.SIGHUP], ids=["interrupted", "hung-up"])
def test_foreground(make_region, end):
    """Without --detach, `up` runs until ^C or a terminal hangup, prints the connection line once it is usable, and
    leaves nothing behind."""
    region = make_region()
    process = subprocess.Popen(
        [BOREALIS, "up", "--json", "--data", str(region.directory), "--port", str(region.port)], stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL, stdin=subprocess.DEVNULL, text=True, preexec_fn=lambda: signal.signal(end, signal.SIG_DFL))
    try:
        from harness.region import _read_json
        status = json.loads(_read_json(process, 200) or "{}")
        with psycopg.connect(status["clusters"][0]["writer"]["url"], connect_timeout=10) as connection:
            assert connection.execute("SELECT 1").fetchone() == (1,)
        process.send_signal(end)
        assert process.wait(150) == 0
    finally:
        if process.poll() is None:
            process.kill()
        process.wait(30)
        process.stdout.close()
    assert not any(str(region.directory) in line for line in _command_lines())
