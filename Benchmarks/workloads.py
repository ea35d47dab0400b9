# SPDX-License-Identifier: Apache-2.0
"""The workload interfaces that `pgbench.py` and `sysbench.py` implement."""


class Load:
    """Clients that run in a separate process for a limited time."""

    def pid(self):
        raise NotImplementedError

    def wait_until_connected(self, server):
        raise NotImplementedError

    def stop(self):
        """Lets each client finish its transaction, and returns a sorted list of (end time, latency in seconds).

        Raises BrokenRun if a client failed.
        """
        raise NotImplementedError

    def abandon(self):
        """Kills the load and discards its results."""
        raise NotImplementedError


class Workload:
    #: All workload kinds, such as "tpcb"; the read-only ones; and the one that `crash` uses.
    kinds, read_only, crash_kind = (), (), ""
    #: The table in which `crash` counts its own commits.
    probe_table = "bench_probe"
    #: The run's work directory.
    work = ""

    def prepare(self, server):
        """Creates and fills the tables."""
        raise NotImplementedError

    def settle(self, server, options):
        """Prepares a server for measurement."""
        raise NotImplementedError

    def tidy(self, server):
        """Runs untimed maintenance between slices."""

    def checkpoint(self, server):
        """Forces a checkpoint, if the engine supports it."""

    def load(self, system, kind, clients, seconds):
        """Starts and returns a Load."""
        raise NotImplementedError

    def digest(self, server):
        """Checks the server's data against the transactions that ran. Raises BrokenRun on a mismatch."""
        raise NotImplementedError
