# SPDX-License-Identifier: Apache-2.0
"""A region of three machines, each simulated by a data directory and a local address."""

import contextlib
import shutil
import signal
import sqlite3
import threading

import botocore.exceptions

from .region import BOREALIS, children, free_port, is_alive, kill, until

ADDRESSES = {"a": "127.0.0.2", "b": "127.0.0.3", "c": "127.0.0.4"}


def revision(region):
    (copy,) = region.directory.glob("storage/storage-?/metadata.sqlite")
    with contextlib.closing(sqlite3.connect(f"file:{copy}?mode=ro", uri=True)) as metadata:
        return metadata.execute("SELECT value FROM setting WHERE name = 'revision'").fetchone()


def parameter_groups(region):
    with contextlib.suppress(botocore.exceptions.BotoCoreError):
        return [g["DBClusterParameterGroupName"] for g in region.aws().describe_db_cluster_parameter_groups()[
            "DBClusterParameterGroups"]]
    return []


class Machines:
    """Zone a runs the supervisor initially. `by_zone` holds the data directories, which are removed after the module.
    """

    def __init__(self, make_region, *arguments, addresses=ADDRESSES, launcher=lambda zone: (), program=BOREALIS):
        self.addresses = addresses
        self.by_zone = {zone: make_region(layout="zones", launcher=launcher(zone), program=program) for zone in "abc"}
        self.region = self.by_zone["a"]
        arguments = ["--api-port", free_port(), *arguments]
        # Allocated last, because the machines also use the ports that follow it.
        self.port = free_port()
        self.up("a", "bc", "--address", self.address("a"), *arguments)

    def address(self, zone):
        return f"{self.addresses[zone]}:{self.port}"

    def up(self, zone, hosts, *arguments):
        """Starts the region on a zone's machine and adds new hosts to it."""
        region = self.by_zone[zone]
        line = ["up", "--detach", *arguments]
        for host in hosts:
            line += ["--host", f"{host}={self.address(host)}"]
        if not (region.directory / "format").exists():
            line += ["--port", region.port, "--backup-days", 0]
        trouble = []

        def start():
            try:
                region.command(*line)
            except Exception as error:
                trouble.append(error)

        starting = threading.Thread(target=start)
        starting.start()
        for host in hosts:
            invitation = region.directory / f"hosts/{host}.json"
            until(f"{invitation} is written", lambda: invitation.exists() or trouble)
            assert not trouble, trouble
            self.by_zone[host].command("host", invitation, "--detach")
        starting.join()
        assert not trouble, trouble

    def kill(self, zone):
        """Sends SIGKILL to the process that supervises a machine, which takes the machine's other processes with it."""
        pid = self.by_zone[zone].supervisor()
        pids = [pid, *children(pid)]
        kill(pid)
        for pid in pids:
            until(f"process {pid} has exited", lambda pid=pid: not is_alive(pid), 60, 0.02)

    def freeze(self, zone):
        """Sends SIGSTOP to all of a machine's processes, and returns their ids."""
        pids = [self.by_zone[zone].supervisor()]
        for pid in pids:
            kill(pid, signal.SIGSTOP)
            pids += children(pid)
        return pids

    def start(self, zone):
        """Restarts a host from its saved state."""
        self.by_zone[zone].command("host", "--detach")

    def start_wiped(self, zone):
        """Restarts a stopped host with an empty data directory and its first invitation."""
        shutil.rmtree(self.by_zone[zone].directory)
        self.by_zone[zone].command("host", self.by_zone["a"].directory / f"hosts/{zone}.json", "--detach")

    def wait_copies(self):
        until("all hosts have the newest copy", lambda: len({revision(each) for each in self.by_zone.values()}) == 1)

    def find_supervisor(self):
        """Waits until a machine runs the supervisor, and returns its data directory."""
        def look():
            found = [region for region in self.by_zone.values() if (region.status() or {"host": True}).get("host") is None]
            return found[0] if found else None
        self.region = until("a machine runs the supervisor", look)
        return self.region

    def agreed_supervisor(self):
        """Like `find_supervisor`, but also waits until no other machine claims to be it or follows another."""
        def look():
            statuses = {zone: region.status() for zone, region in self.by_zone.items()}
            if not all(statuses.values()):
                return False
            named = {s.get("supervisor") if s.get("host") else self.address(zone) for zone, s in statuses.items()}
            return len(named) == 1
        until("the machines agree on a supervisor", look)
        return self.find_supervisor()
