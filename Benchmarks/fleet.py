# SPDX-License-Identifier: Apache-2.0
"""A run's systems, their servers and their work directory. Each engine has its own subclass."""

import argparse
import os
import shutil
import socket
from pathlib import Path

from borealis import BorealisServer
from progress import BrokenRun, say
from systems import System

MARKER = ".borealis-bench"


def count(text):
    """An argparse type for positive integers."""
    if not text.isdigit() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"`{text}` is not a positive integer")
    return int(text)


class Fleet:
    #: The parts of a run, the workload kinds, system labels by name, and the systems that run read-only workloads.
    parts, kinds, labels, select = (), (), {}, ()
    #: Engine-specific option values for --tiny.
    tiny = {}
    #: Nine for the systems, then four for baselines.
    ports = 13

    @staticmethod
    def add_arguments(add):
        """Adds engine-specific options."""

    def __init__(self, options):
        self.options, self.work = options, Path(options.work).resolve()
        # name -> Server; [System], in the order of `labels`; a Workload
        self.servers, self.systems, self.workload = {}, [], None

    def add_baselines(self, program):
        """Gives each Borealis system a twin that runs another build, next to it in the order."""
        regions = [system for system in self.systems if isinstance(system.server, BorealisServer)]
        for number, system in enumerate(regions, 1):
            twin = system.server.baseline(program, self.options.port + self.ports - number)
            self.servers[twin.name] = twin
            self.systems.insert(self.systems.index(system) + 1, System(twin.name, system.label, twin))

    def measure(self, results):
        """Creates the servers, runs the parts and adds what they measured to `results`."""
        raise NotImplementedError

    def settings(self):
        """The engine settings shared by all servers."""
        raise NotImplementedError

    def description(self):
        """The size of the data set, for progress messages."""
        raise NotImplementedError

    def create(self):
        """Creates all servers with the same tables, and returns the load times.

        Variants of stock copy its files. Each region loads its own data.
        """
        seconds, settings = {}, self.settings()
        stock = self.servers["stock"]
        say(f"creating stock, {self.description()}")
        stock.create(settings)
        seconds["stock"] = self.workload.prepare(stock)
        stock.stop()
        for name, server in self.servers.items():
            if name == "stock":
                continue
            say(f"creating {name}")
            server.create(settings)
            if not server.is_copy:
                seconds[name] = self.workload.prepare(server)
        stock.start(settings)
        for server in self.servers.values():
            self.workload.adopt(server)
        return seconds

    def digests(self, servers):
        return {server.name: self.workload.digest(server) for server in {one.name: one for one in servers}.values()}

    def prepare_directory(self):
        """Prepares the work directory. It must be new, empty, or left by an earlier run, whose files are deleted."""
        if self.work.exists() and any(self.work.iterdir()) and not (self.work / MARKER).exists():
            raise BrokenRun(f"{self.work} contains unrelated files (give --work a new directory)")
        for port in range(self.options.port, self.options.port + self.ports):
            with socket.socket() as probe:
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                try:
                    probe.bind(("127.0.0.1", port))
                except OSError:
                    raise BrokenRun(f"port {port} is in use (choose another range with --port)") from None
        if self.work.exists():
            shutil.rmtree(self.work)
        self.work.mkdir(parents=True)
        os.chmod(self.work, 0o755)
        (self.work / MARKER).touch()

    def everything(self):
        """Every server that may be running."""
        return list(self.servers.values())

    def only(self, names):
        return [system for system in self.systems if system.is_among(names)]

    def stop(self):
        for server in self.everything():
            try:
                server.stop()
            except Exception as error:  # the others must still be stopped
                say(f"stopping {server.name}: {error}")

    def remove(self):
        shutil.rmtree(self.work, ignore_errors=True)
