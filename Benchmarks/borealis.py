# SPDX-License-Identifier: Apache-2.0
"""Runs each Borealis system in its own region, through the `borealis` command."""

import json
import os
import shutil
import signal
import subprocess
import time
from functools import partial
from pathlib import Path
from urllib.parse import unquote, urlsplit

import libmaria
import libpq
import processes
from progress import BrokenRun, say
from systems import BASELINE, Server


CLIENTS = {"postgres": libpq.Connection, "mariadb": libmaria.Connection}


class BorealisServer(Server):
    def __init__(self, name, directory, port, layout, program, shim=None, engine="postgres", fixed=None):
        self.name, self.directory, self.port, self.layout = name, Path(directory), port, layout
        self.engine, self.fixed = engine, fixed or {}
        self.program = str(program)
        self.environment = dict(os.environ) | ({"BOREALIS_SHIM": str(shim)} if shim else {})
        self._supervisor = 0

    def baseline(self, program, port):
        """The same region, run by another build with the shim that lies beside it."""
        name, shim = self.name + BASELINE, Path(program).resolve().with_name("libborealis_shim.so")
        if not shutil.which(program) or not shim.exists():
            raise BrokenRun(f"--baseline needs the executable {program} with {shim.name} beside it")
        return BorealisServer(name, self.directory.with_name(name), port, self.layout, program, shim, self.engine, self.fixed)

    def command(self, *words, seconds_max=600):
        arguments = [self.program, *words, "--data", str(self.directory)]
        try:
            done = subprocess.run(
                arguments, capture_output=True, text=True, env=self.environment, timeout=seconds_max, stdin=subprocess.DEVNULL)
        except subprocess.TimeoutExpired:
            raise BrokenRun(f"`borealis {' '.join(words)}` did not finish within {seconds_max} s") from None
        if done.returncode != 0:
            text = done.stderr.strip().splitlines() or ["no message"]
            raise BrokenRun(f"`borealis {' '.join(words)}` failed: {text[-1]}")
        return done.stdout

    def create(self, settings):
        self.directory.parent.mkdir(parents=True, exist_ok=True)
        self.start(settings)

    def start(self, settings, cache_bytes=0):
        """`cache_bytes` caps the local cache; 0 means no cap."""
        words = ["up", "--detach", "--json", "--engine", self.engine, "--layout", self.layout, "--port", str(self.port),
                 "--backup-days", "0", "--cache-bytes", str(cache_bytes)]
        for name, value in {**settings, **self.fixed}.items():
            words += ["--set", f"{name}={value}"]
        report = json.loads(self.command(*words))
        self._supervisor = next(one["pid"] for one in report["processes"] if one["role"] == "supervisor")

    def stop(self):
        self._supervisor = self._supervisor or self._recorded_supervisor()
        if self.is_running():
            try:
                self.command("down")
            except BrokenRun as error:
                say(f"{self.name}: {error}; killing it")
                self.kill_all()
        self._supervisor = 0

    def _recorded_supervisor(self):
        """The supervisor's pid from the lock file, in case `start` was interrupted."""
        try:
            return int((self.directory / "lock").read_text().strip() or 0)
        except (OSError, ValueError):
            return 0

    def is_running(self):
        return bool(self._supervisor) and processes.is_alive(self._supervisor)

    def kill_all(self):
        for pid in processes.descendants([self._supervisor]):
            try:
                os.kill(pid, signal.SIGKILL)
            except ProcessLookupError:
                pass

    def status(self):
        return json.loads(self.command("status", "--json"))

    def cluster(self):
        clusters = self.status()["clusters"]
        if not clusters or not clusters[0].get("writer"):
            raise BrokenRun(f"{self.name} has no writer")
        return clusters[0]

    def endpoint(self):
        url = urlsplit(self.cluster()["writer"]["url"])
        return {
            "host": url.hostname, "port": url.port, "user": unquote(url.username), "password": unquote(url.password),
            "dbname": url.path.lstrip("/"),
        }

    def connector(self):
        return partial(CLIENTS[self.engine], self.endpoint())

    def roles(self):
        """Pids by their role in `borealis status`. The engine and its descendants have the role "engine"."""
        report = self.status()
        table = processes.parents()
        engine = (report["clusters"][0].get("writer") or {}).get("pid") if report["clusters"] else None
        found = {"engine": processes.descendants([engine], table) if engine else []}
        for one in report["processes"]:
            if one.get("pid"):
                found[one["role"]] = [one["pid"]]
        return found

    def counters(self):
        cluster = self.cluster()
        driver = cluster.get("driver") or {}
        return {
            "logBytes": driver.get("logBytes", 0), "shippedBytes": driver.get("shippedBytes", 0),
            "flushes": driver.get("syncs", 0), "batches": driver.get("batches", 0), "records": driver.get("records", 0),
            "ringWakes": driver.get("ringWakes", 0), "fetchedBytes": driver.get("fetchedBytes", 0),
            "engineWriteBytes": driver.get("engineWriteBytes", 0),
        }

    def engine_pid(self):
        return self.cluster()["writer"].get("pid") or 0

    def crash(self):
        """Kills only the engine's main process. Borealis must clean up the orphans and restart it."""
        pid = self.engine_pid()
        os.kill(pid, signal.SIGKILL)
        return time.monotonic()

    def forget_pages(self):
        """Evicts the storage files from the kernel's page cache, as far as an unprivileged process can."""
        os.sync()
        for path in (self.directory / "storage").rglob("*"):
            if path.is_file():
                try:
                    file = os.open(path, os.O_RDONLY)
                    os.posix_fadvise(file, 0, 0, os.POSIX_FADV_DONTNEED)
                    os.close(file)
                except OSError:  # removed meanwhile
                    pass


def locate(program, shim):
    """The program and shim to measure: the given ones, $BOREALIS and $BOREALIS_SHIM, or this checkout's release build."""
    root = Path(__file__).resolve().parent.parent
    program = program or os.environ.get("BOREALIS") or root / ".build/release/borealis"
    shim = shim or os.environ.get("BOREALIS_SHIM")
    if not shutil.which(str(program)):
        raise BrokenRun(f"cannot find {program} (run `make build`, or give its path with --borealis)")
    return program, shim
