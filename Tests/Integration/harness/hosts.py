# SPDX-License-Identifier: Apache-2.0
"""A region of three machines, each of which is a data directory and an address of this one."""

import threading

from .region import children, free_port, is_alive, kill, until

ADDRESSES = {"a": "127.0.0.2", "b": "127.0.0.3", "c": "127.0.0.4"}


class Machines:
    """Zone a begins as the one with the region. `by_zone` has their data directories, which end with the module."""

    def __init__(self, make_region, *arguments, addresses=ADDRESSES, launcher=lambda zone: ()):
        self.addresses = addresses
        self.by_zone = {zone: make_region(layout="zones", launcher=launcher(zone)) for zone in "abc"}
        self.region = self.by_zone["a"]
        arguments = ["--api-port", free_port(), *arguments]
        # The last one, for those that follow are the machines' as well.
        self.port = free_port()
        self.up("a", "bc", "--address", self.address("a"), *arguments)

    def address(self, zone):
        return f"{self.addresses[zone]}:{self.port}"

    def up(self, zone, hosts, *arguments):
        """Starts the region on the machine of a zone, and gives it hosts that are new to it."""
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
        """SIGKILL for what runs on a machine: it dies with the process that keeps it running."""
        pid = self.by_zone[zone].supervisor()
        pids = [pid, *children(pid)]
        kill(pid)
        for pid in pids:
            until(f"process {pid} has ended", lambda pid=pid: not is_alive(pid), 60, 0.02)

    def start(self, zone):
        """A host again, with what it knows."""
        self.by_zone[zone].command("host", "--detach")

    def find_supervisor(self):
        """The data directory of the machine that has the region, once one of them has."""
        def look():
            found = [region for region in self.by_zone.values() if (region.status() or {"host": True}).get("host") is None]
            return found[0] if found else None
        self.region = until("a machine has the region", look)
        return self.region
