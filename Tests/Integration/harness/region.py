# SPDX-License-Identifier: Apache-2.0
"""A region of its own for a test, driven only through the `borealis` program, its admin socket and signals to its
processes.

Every wait has a deadline and polls for an event; nothing measures time. The deadlines are generous because the machine
may be busy with other things.
"""

import contextlib
import itertools
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import sqlite3
import subprocess
import tempfile
import time
import urllib.parse

import boto3
import psycopg

ROOT = pathlib.Path(__file__).resolve().parents[3]
BOREALIS = os.environ.get("BOREALIS", str(ROOT / ".build/release/borealis"))
DEADLINE = float(os.environ.get("BOREALIS_TEST_DEADLINE", "240"))
PG_BIN = os.environ.get("BOREALIS_PG_BIN", "/usr/lib/postgresql/15/bin")

PORT_BLOCKS = range(16000, 20000, 500)
# Bound to an abstract name, which Linux releases when the process exits.
_port_lock = socket.socket(socket.AF_UNIX)


def _own_ports():
    """Cycles through a block that no other suite uses, so that none takes the port of a region that is down."""
    for first in PORT_BLOCKS:
        with contextlib.suppress(OSError):
            _port_lock.bind(f"\0borealis-test-ports-{first}")
            return itertools.cycle(range(first, first + PORT_BLOCKS.step))
    raise RuntimeError(f"{len(PORT_BLOCKS)} test suites are running already; wait for one to end")


_ports = _own_ports()


def free_port():
    """A port below Linux's range for outgoing connections and below those that regions choose for themselves."""
    for port in _ports:
        with contextlib.closing(socket.socket()) as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                probe.bind(("127.0.0.1", port))
                return port
            except OSError:
                continue


def until(what, predicate, deadline=DEADLINE, pause=0.1, context=None):
    """Waits until `predicate()` returns a truthy value, and returns it."""
    end = time.monotonic() + deadline
    while True:
        found = predicate()
        if found:
            return found
        if time.monotonic() > end:
            detail = f"\n{context()}" if context else ""
            raise AssertionError(f"timed out after {deadline:.0f} s waiting until {what}{detail}")
        time.sleep(pause)


def timestamp(moment):
    """Formats a time for commands, with millisecond precision."""
    return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(moment)) + f"{moment % 1:.3f}"[1:] + "Z"


def moment():
    """Returns a current time that includes all earlier commits. The log gets a timestamp about once a second."""
    time.sleep(1.1)
    return timestamp(time.time())


def log(*words):
    print(timestamp(time.time()), *words, flush=True)


def is_alive(pid):
    """Whether a process runs. A zombie does not, unless a thread that is still in a flush holds its locks and ports."""
    try:
        with open(f"/proc/{pid}/stat") as file:
            return file.read().rsplit(")", 1)[1].split()[0] not in "ZX" or len(os.listdir(f"/proc/{pid}/task")) > 1
    except OSError:
        return False


def run_in_engine(connection, command):
    """Runs a shell command as a child of a PostgreSQL session, in its data directory."""
    # Send no row: writing one fails with EPIPE if the command has exited already.
    connection.execute(f"COPY (SELECT WHERE false) TO PROGRAM $sh${command}$sh$")


def check_tuning(engine):
    """Checks that an engine does not preempt running processes, and uses huge pages where available."""
    assert os.sched_getscheduler(engine) == os.SCHED_BATCH
    maps = pathlib.Path(f"/proc/{engine}/smaps").read_text()
    offered = sum(int(pathlib.Path("/proc/sys/vm", name).read_text()) for name in ["nr_hugepages", "nr_overcommit_hugepages"])
    if offered:
        assert re.search(r"^KernelPageSize: +2048 kB$", maps, re.MULTILINE)
    if "[never]" not in pathlib.Path("/sys/kernel/mm/transparent_hugepage/enabled").read_text():
        # Anonymous executable mappings: the program's own code, at its original addresses.
        code = re.findall(r"^([0-9a-f]+)-([0-9a-f]+) r-xp 0+ 00:00 0 *$", maps, re.MULTILINE)
        assert any(int(end, 16) - int(start, 16) >= 2 << 20 for start, end in code), maps


def children(pid):
    """Process ids of the direct children."""
    found = []
    for entry in os.listdir("/proc"):
        if not entry.isdigit():
            continue
        try:
            with open(f"/proc/{entry}/stat") as file:
                fields = file.read().rsplit(")", 1)[1].split()
        except OSError:
            continue
        if int(fields[1]) == pid and fields[0] not in "ZX":
            found.append(int(entry))
    return found


def title(pid):
    try:
        with open(f"/proc/{pid}/cmdline", "rb") as file:
            return file.read().replace(b"\0", b" ").decode(errors="replace").strip()
    except OSError:
        return ""


def kill(pid, number=signal.SIGKILL):
    """Signals one process, never a process group. The process may have exited already."""
    assert pid is not None and pid > 1, f"no process to signal: {pid}"
    with contextlib.suppress(ProcessLookupError):
        os.kill(pid, number)


class Failed(Exception):
    """A failed `borealis` command. `line` is its error message."""

    def __init__(self, result):
        self.result = result
        self.line = result.stderr.strip()
        super().__init__(f"{' '.join(result.args)} ended with {result.returncode}: {self.line}")


def cluster_command(action, **fields):
    """A request with a case of `ClusterCommand`. Swift encodes a payload without a label as `_0`."""
    is_labelled = action not in ("ensureCluster", "ensureInstance", "failover")
    return {"command": "cluster", "cluster": {action: fields if is_labelled else {"_0": fields}}}


class Region:
    """One data directory and whatever runs in it."""

    def __init__(self, directory, layout="compact", port=None, arguments=(), launcher=(), program=BOREALIS):
        """`launcher` is prepended to every command line."""
        self.program = program
        self.launcher = list(launcher)
        self.directory = pathlib.Path(directory)
        self.layout = layout
        self.port = port or free_port()
        self.arguments = list(arguments)

    def command(self, *arguments, check=True, timeout=DEADLINE + 60, environment=None):
        """Runs `borealis ARGUMENTS --data DIRECTORY`."""
        line = [*self.launcher, self.program, *map(str, arguments), "--data", str(self.directory)]
        result = subprocess.run(
            line, capture_output=True, text=True, timeout=timeout, env={**os.environ, **(environment or {})},
            stdin=subprocess.DEVNULL)
        if check and result.returncode != 0:
            raise Failed(result)
        return result

    def up(self, *arguments, check=True, environment=None):
        new = [] if (self.directory / "format").exists() else ["--layout", self.layout, "--backup-days", 0]
        return self.command(
            "up", "--detach", "--timeout", int(DEADLINE), "--port", self.port, *new, *self.arguments, *arguments, check=check,
            environment=environment)

    def down(self):
        return self.command("down", "--timeout", "200")

    def ask(self, request, timeout=30, role="region"):
        """Queries the supervisor, or another process, on the socket that the CLI uses."""
        with socket.socket(socket.AF_UNIX) as client:
            client.settimeout(timeout)
            client.connect(str(self.directory / f"run/{role}.sock"))
            client.sendall(json.dumps(request).encode() + b"\n")
            with client.makefile() as answers:
                return json.loads(answers.readline())

    @contextlib.contextmanager
    def metadata(self):
        """The supervisor's database. Each statement is its own transaction."""
        address = f"file:{self.directory}/metadata.sqlite?mode=rw"
        with contextlib.closing(sqlite3.connect(address, uri=True, timeout=DEADLINE, isolation_level=None)) as database:
            yield database

    def perform(self, action, **fields):
        """Sends a cluster command as the control plane does. Returns whether it was carried out."""
        return self.ask(cluster_command(action, **fields), timeout=60)["ok"]

    def status(self):
        """The output of `status --json`, or None while nothing responds.

        Tests poll thousands of times, so spawning a process for each poll would take much of their run time.
        """
        with contextlib.suppress(OSError, ValueError):
            return self.ask({"command": "status"}).get("region")
        return None

    def cluster(self, status=None):
        status = status or self.status()
        return status["clusters"][0] if status and status["clusters"] else None

    @property
    def url(self):
        return self.cluster()["writer"]["url"]

    def heard_cluster(self):
        """As `cluster`, but waits out a stall of the machine, during which the status lacks the writer's fields."""
        end = time.monotonic() + 10
        while (cluster := self.cluster()) and "does not answer" in (cluster.get("reason") or ""):
            if time.monotonic() > end:
                break
            time.sleep(0.1)
        return cluster

    def writer_pid(self):
        cluster = self.heard_cluster()
        return cluster["writer"]["pid"] if cluster and cluster["writer"] else None

    def vdl(self):
        return self.heard_cluster()["vdl"]

    def process(self, role):
        """The process id of a role: supervisor, storage, storage-a, instance-demo-1."""
        status = self.status()
        return next((p["pid"] for p in status["processes"] if p["role"] == role), None) if status else None

    @property
    def driver_role(self):
        return "storage" if self.layout == "compact" else "instance-demo-1"

    def wait(self, what, predicate, deadline=DEADLINE):
        """Polls the status until the predicate holds; returns that status."""
        def look():
            status = self.status()
            return status if status and predicate(status) else None
        return until(what, look, deadline, context=self.describe)

    def wait_available(self, deadline=DEADLINE):
        return self.wait("the cluster is available", lambda s: s["clusters"][0]["status"] == "available", deadline)

    def wait_reason(self, text):
        """Waits until some cluster reports a reason that contains the text."""
        return self.wait(
            f"the reason is given: {text}", lambda s: any(text in (c.get("reason") or "") for c in s["clusters"]))

    def has_logged(self, text):
        """Whether any of the region's processes has logged the text."""
        return any(text in log.read_text() for log in (self.directory / "logs").glob("*.log"))

    def wait_logged(self, role, text):
        path = self.directory / f"logs/{role}.log"
        until(f"{role} has logged: {text}", lambda: text in path.read_text(errors="replace"))

    def wait_engine(self, other_than):
        """Waits until an engine other than the process `other_than` is available."""
        def is_there(status):
            cluster = status["clusters"][0]
            return cluster["status"] == "available" and cluster["writer"]["pid"] not in (None, other_than)
        return self.wait("another engine runs", is_there)

    def crash_engine(self):
        """Kills the writer's engine, and waits for the next one."""
        old = self.writer_pid()
        self.fault("crash-writer")
        return self.wait_engine(other_than=old)

    def wait_nodes(self, state="up", nodes=None, deadline=DEADLINE):
        wanted = set(nodes or ["a1", "a2", "b1", "b2", "c1", "c2"])
        return self.wait(
            f"the nodes {sorted(wanted)} are {state}",
            lambda s: all(n["state"] == state for n in s["nodes"] if n["id"] in wanted), deadline)

    def wait_caught_up(self, deadline=DEADLINE):
        """Waits until every node is complete up to the current VDL."""
        vdl = self.vdl()
        return self.wait(
            f"every node is complete to {vdl}", lambda s: all((n["scl"] or 0) >= vdl for n in s["nodes"]), deadline)

    def fault(self, *arguments):
        return self.command("fault", *arguments)

    def heal(self):
        """Heals faults, retrying while a starting process is not yet listening."""
        def attempt():
            return self.command("fault", "heal", check=False).returncode == 0
        until("heal succeeds", attempt, 60, 0.2, context=self.describe)

    def connect(self, dbname=None, deadline=DEADLINE, **options):
        """Returns a connection as soon as the engine accepts one."""
        end = time.monotonic() + deadline
        while True:
            try:
                cluster = self.cluster()
                if cluster and cluster["writer"]:
                    url = cluster["writer"]["url"]
                    if dbname:
                        url = urllib.parse.urlsplit(url)._replace(path="/" + dbname).geturl()
                    return psycopg.connect(url, connect_timeout=10, **{"autocommit": True, **options})
            except psycopg.OperationalError:
                if time.monotonic() > end:
                    raise
            if time.monotonic() > end:
                raise AssertionError(f"no connection within {deadline:.0f} s\n{self.describe()}")
            time.sleep(0.1)

    def aws(self, service="rds"):
        """A client of its AWS API."""
        told = json.loads(self.command("env", "--json").stdout)
        return boto3.client(
            service, endpoint_url=told["AWS_ENDPOINT_URL"], region_name=told["AWS_REGION"],
            aws_access_key_id=told["AWS_ACCESS_KEY_ID"], aws_secret_access_key=told["AWS_SECRET_ACCESS_KEY"])

    def describe(self):
        """The status and the tails of the logs, for failure messages."""
        parts = [self.command("status", check=False, timeout=90).stdout]
        logs = sorted(self.directory.glob("logs/*.log")) + sorted(self.directory.glob("instances/*/engine/*.log"))
        for log in logs:
            with contextlib.suppress(OSError):
                tail = log.read_text(errors="replace").splitlines()[-12:]
                parts.append(f"--- {log}\n" + "\n".join(tail))
        return "\n".join(parts)

    def pids(self):
        """Every region process listed in the status, including the engine's main process."""
        status = self.status()
        if not status:
            return []
        pids = [p["pid"] for p in status["processes"]] + [c["writer"]["pid"] for c in status["clusters"] if c["writer"]]
        return [pid for pid in pids if pid]

    def supervisor(self):
        """The process that holds the directory, or None."""
        with contextlib.suppress(OSError, ValueError):
            pid = int((self.directory / "lock").read_text())
            if is_alive(pid) and f"--data {self.directory}" in title(pid):
                return pid
        return None

    def cached_bytes(self, pattern="*data/**/*", instance="*"):
        """Disk space used by files in the local cache, excluding holes."""
        total = 0
        for path in (self.directory / "instances").glob(f"{instance}/volume/{pattern}"):
            with contextlib.suppress(OSError):
                total += path.lstat().st_blocks * 512
        return total

    def is_cwd_of(self, pid):
        """Whether a process works in the data directory, as all of an engine's do."""
        try:
            return pathlib.Path(os.readlink(f"/proc/{pid}/cwd")).is_relative_to(self.directory)
        except OSError:
            return False

    def shared_memory(self):
        """Files in shared memory that the region's engines have now."""
        found = set()
        for process in pathlib.Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                if self.is_cwd_of(process.name):
                    found |= set(re.findall(r"/dev/shm/\S+", (process / "maps").read_text()))
        return [pathlib.Path(path) for path in found]

    def crash(self, rng=None):
        """SIGKILL for everything, in random order; returns when all of it has ended."""
        pids = self.pids()
        engine = self.writer_pid()
        if engine:
            pids += children(engine)
        if rng:
            rng.shuffle(pids)
        for pid in pids:
            kill(pid)
        supervisor = self.supervisor()
        if supervisor:
            kill(supervisor)
        for pid in pids:
            until(f"process {pid} has exited", lambda pid=pid: not is_alive(pid), 60, 0.02)

    def destroy(self, keep=False):
        """Stops the region, gracefully if it responds, and removes the directory."""
        if self.supervisor():
            with contextlib.suppress(Exception):
                self.command("down", "--timeout", "100", check=False, timeout=120)
        pid = self.supervisor()
        if pid:
            kill(pid)
            with contextlib.suppress(AssertionError):
                until("the supervisor has exited", lambda: not is_alive(pid), 30)
        if not keep:
            shutil.rmtree(self.directory, ignore_errors=True)

    # Copy-on-write mounts

    @contextlib.contextmanager
    def opened(self, lsn=None, deadline=DEADLINE, arguments=()):
        """A PostgreSQL on a copy of the volume at an LSN; yields its URL."""
        line = [BOREALIS, "volume", "open", "--json", "--data", str(self.directory), *arguments]
        if lsn is not None:
            line += ["--at", str(lsn)]
        with tempfile.TemporaryFile() as errors:
            process = subprocess.Popen(line, stdout=subprocess.PIPE, stderr=errors, stdin=subprocess.DEVNULL, text=True)
            try:
                text = _read_json(process, deadline)
                errors.seek(0)
                said = errors.read().decode(errors="replace")[-3000:]
                assert text, f"volume open --at {lsn}: {said}\n{self.describe()}"
                yield json.loads(text)["url"]
            finally:
                process.terminate()
                try:
                    process.wait(120)
                except subprocess.TimeoutExpired:
                    process.kill()
                    process.wait(30)
                    raise AssertionError(f"volume open --at {lsn} did not end on SIGTERM")
                finally:
                    process.stdout.close()


def _read_json(process, deadline):
    """What the process prints up to the end of one JSON object; empty if it ends or stays silent."""
    import selectors

    text = ""
    end = time.monotonic() + deadline
    with selectors.DefaultSelector() as selector:
        selector.register(process.stdout, selectors.EVENT_READ)
        while time.monotonic() < end:
            if not selector.select(0.5):
                continue
            chunk = os.read(process.stdout.fileno(), 65536).decode()
            if not chunk:
                return ""
            text += chunk
            with contextlib.suppress(ValueError):
                json.loads(text)
                return text
    return ""


def amcheck(url, all_databases=True, installs=True):
    """Runs `pg_amcheck --heapallindexed` on every database and expects no findings."""
    parts = urllib.parse.urlsplit(url)
    environment = {
        **os.environ, "PGHOST": parts.hostname, "PGPORT": str(parts.port), "PGUSER": parts.username,
        "PGPASSWORD": parts.password}
    line = [
        f"{PG_BIN}/pg_amcheck", "--heapallindexed", "--no-strict-names", "--on-error-stop",
        "--jobs=2", "--maintenance-db=postgres"]
    line += ["--install-missing"] if installs else []
    line += ["--all"] if all_databases else ["postgres"]
    result = subprocess.run(line, env=environment, capture_output=True, text=True, timeout=600, stdin=subprocess.DEVNULL)
    assert result.returncode == 0, f"pg_amcheck: {result.stdout}{result.stderr}"


def redacted(url):
    return re.sub(r":[^:@/]+@", ":***@", url)
