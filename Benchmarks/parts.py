# SPDX-License-Identifier: Apache-2.0
"""The parts of a run, in order: `main`, `larger`, `crash`, `capped`, `attach`. Each returns plain values."""

import random
import threading
import time

import processes
from progress import BrokenRun, say
from slices import WARM_UP_SECONDS, rest, run_slice
from systems import QueryError

CHECKPOINT_SECONDS = 30
# Long enough for the load to fill the buffers with dirty pages.
DIRTYING_SECONDS = 10


def interleaved(systems, workload, plan, rounds, seconds, before_slice=None, after_slice=None, **more):
    """Runs `plan`, a list of (kind, clients, system names), once per round.

    The systems alternate at each step, so compared slices are close in time. Each round starts with the next system.
    """
    done = []
    for number in range(rounds):
        for kind, clients, names in plan:
            order = [system for system in systems if system.is_among(names)]
            turn = number % max(1, len(order))
            for system in order[turn:] + order[:turn]:
                if before_slice:
                    before_slice(system)
                rest()
                measured = run_slice(system, workload, kind, clients, seconds, **more)
                done.append({"round": number} | measured)
                say(f"round {number + 1}/{rounds} {kind} {clients:>2} clients {system.name:<16} {measured['tps']:>8.0f} TPS, "
                    f"p99 {measured['p99'] * 1000:.1f} ms, {measured['processors']['stolen']:.0%} CPU steal")
                if after_slice:
                    after_slice(system)
    return done


def main(systems, workload, options):
    """The data fits in the engine's buffers. Bytes per transaction include a final checkpoint, if supported."""
    servers = list({system.server.name: system.server for system in systems}.values())
    for server in servers:
        workload.settle(server, options)
        processes.settle(server.roles, 10)
    before = {server.name: (server.counters(), workload.committed[server.name]) for server in servers}
    everyone = [system.name for system in systems]
    plan = [
        (kind, clients, options.select_systems if kind in workload.read_only else everyone)
        for kind in workload.kinds if kind in options.kinds for clients in options.clients]
    slices = interleaved(
        systems, workload, plan, options.rounds, options.slice, after_slice=lambda system: workload.tidy(system.server))
    shares = {}
    for server in servers:
        workload.checkpoint(server)
        processes.settle(server.roles, 10)
        counters, committed = before[server.name]
        transactions = workload.committed[server.name] - committed
        if transactions:
            now = server.counters()
            shares[server.name] = {name: (now[name] - counters[name]) / transactions for name in now}
    return {"slices": slices, "withCheckpoint": shares}


def larger(systems, workload, options):
    """The data is four times shared_buffers, and each slice spans one whole checkpoint interval.

        CHECKPOINT             load starts     timed checkpoint starts             the next is due
            |------- idle -------|-- warm-up --|------------- window ----------------|
            0                    20 s          30 s                                  60 s

    A manual CHECKPOINT restarts the engine's timer. Left unaligned, the timer mostly fires between slices, when there
    is nothing to write.
    """
    is_whole = options.larger_slice >= CHECKPOINT_SECONDS
    before, written = {}, []

    def align(system):
        began = time.monotonic()
        workload.checkpoint(system.server)
        # A virtual machine may reclaim this system's page cache while the other systems take their turns.
        workload.prewarm(system.server)
        if is_whole:
            time.sleep(max(0, began + CHECKPOINT_SECONDS - DIRTYING_SECONDS - time.monotonic()))
        before[system.name] = workload.checkpointed_pages(system.server)

    def quiet(system):
        written.append(workload.checkpointed_pages(system.server) - before[system.name])
        if is_whole and written[-1] <= 0:
            raise BrokenRun(f"{system.name}: no checkpoint ran during the slice")
        workload.tidy(system.server)
        workload.checkpoint(system.server)

    for system in systems:
        workload.checkpoint(system.server)
    plan = [("tpcb", options.larger_clients, [system.name for system in systems])]
    slices = interleaved(
        systems, workload, plan, options.rounds, options.larger_slice, before_slice=align, after_slice=quiet,
        warm_up=DIRTYING_SECONDS if is_whole else WARM_UP_SECONDS)
    return {"slices": [measured | {"checkpointedPages": pages} for measured, pages in zip(slices, written)]}


def capped(systems, workload, options):
    """Borealis fetches cache misses from the storage nodes. Stock has all of its data in the page cache."""
    plan = [(kind, options.larger_clients, [system.name for system in systems]) for kind in options.kinds]
    return {"slices": interleaved(systems, workload, plan, options.rounds, options.slice)}


# -- crash ------------------------------------------------------------------------------------------------------------


class Prober(threading.Thread):
    """A client that commits in a loop, reconnects as needed, and records when each commit was acknowledged."""

    def __init__(self, connect, table):
        super().__init__(daemon=True)
        self._connect, self._table, self._stopping = connect, table, threading.Event()
        # Monotonic times (connected, end) of acknowledged commits; attempts made.
        self.commits, self.attempts = [], 0

    def run(self):
        connection = None
        while not self._stopping.is_set():
            try:
                if connection is None:
                    connection = self._connect(connect_timeout=2)
                    connected = time.monotonic()
                self.attempts += 1
                connection.rows(f"UPDATE {self._table} SET n = n + 1")
                self.commits.append((connected, time.monotonic()))
                time.sleep(0.002)
            except QueryError:
                if connection:
                    connection.close()
                connection = None
                time.sleep(0.005)
        if connection:
            connection.close()

    def stop(self):
        self._stopping.set()
        self.join(30)


def crash(systems, workload, options):
    """Measures the time from SIGKILL of the engine's main process, under load, to a new connection's first commit.

    Old sessions do not count, because they can outlive the main process. Only the new engine accepts connections.
    """
    results = []
    for number in range(options.crashes):
        for system in systems:
            seconds = _crash_once(system, workload, options)
            results.append({"round": number, "system": system.name, "seconds": seconds})
            say(f"crash {number + 1}/{options.crashes} {system.name:<16} next commit after {seconds:.2f} s")
    return {"crashes": results}


def _crash_once(system, workload, options):
    server = system.server
    workload.crashed.add(server.name)
    connect, table = server.connector(), workload.probe_table
    with connect() as connection:
        connection.rows(f"DROP TABLE IF EXISTS {table}")
        connection.rows(f"CREATE TABLE {table} AS SELECT 0 AS n")
    load = workload.load(system, workload.crash_kind, options.crash_clients, 600)
    prober = Prober(connect, table)
    try:
        load.wait_until_connected(server)
        prober.start()
        time.sleep(options.crash_after)
        if not prober.commits:
            raise BrokenRun(f"{server.name}: no transaction committed under load")
        killed = server.crash()
        deadline = killed + 120
        while not (prober.commits and prober.commits[-1][0] > killed):
            if time.monotonic() > deadline:
                raise BrokenRun(f"{server.name}: no commit within 120 s of the SIGKILL")
            time.sleep(0.005)
        first = next(end for connected, end in prober.commits if connected > killed)
        time.sleep(0.3)
    finally:
        load.abandon()
        if prober.is_alive():
            prober.stop()
    with server.connector()() as connection:
        kept = int(connection.value(f"SELECT n FROM {table}"))
    if not len(prober.commits) <= kept <= prober.attempts:
        raise BrokenRun(
            f"{server.name}: {len(prober.commits)} of {prober.attempts} commits were acknowledged, but {kept} survived")
    return first - killed


# -- attach -----------------------------------------------------------------------------------------------------------


def attach(sized, options):
    """Attaches each (server, data bytes) in `sized`, with no local cache and no storage files in the page cache."""
    results = []
    for number in range(options.attaches):
        for server, size in sized:
            one = _attach_once(server, options.scale_of[server.name])
            results.append({"round": number, "server": server.name, "dataBytes": size} | one)
            say(f"attach {number + 1}/{options.attaches} of {size / 1e9:.2f} GB: first query {one['seconds']:.2f} s after the old "
                f"engine exited, {one['secondsFromOrder']:.2f} s after the request")
    return {"attaches": results}


def _attach_once(server, scale):
    connect = server.connector()
    query = f"SELECT pg_postmaster_start_time(), abalance FROM pgbench_accounts WHERE aid = {random.randint(1, scale * 100000)}"
    with connect() as connection:
        connection.rows("CHECKPOINT")
        old = connection.rows(query)[0][0]
    server.forget_pages()
    pid = server.engine_pid()
    gone = []

    def watch():
        while processes.is_alive(pid):
            time.sleep(0.002)
        gone.append(time.monotonic())

    watcher = threading.Thread(target=watch, daemon=True)
    watcher.start()
    ordered = time.monotonic()
    server.command("volume", "detach-cache", "--timeout", "0")
    while True:
        try:
            with connect(connect_timeout=2) as connection:
                if connection.rows(query)[0][0] != old:
                    break
        except QueryError:
            pass
        if time.monotonic() - ordered > 300:
            raise BrokenRun(f"{server.name}: no query was answered within 300 s of detach-cache")
        time.sleep(0.005)
    answered = time.monotonic()
    watcher.join(5)
    if not gone:
        raise BrokenRun(f"{server.name}: detach-cache did not stop the old engine")
    result = {"seconds": answered - gone[0], "secondsFromOrder": answered - ordered, "fetchedBytes": server.counters()["fetchedBytes"]}
    return result | _scan_twice(connect)


def _scan_twice(connect):
    """Bytes per second at which the accounts are read from the storage nodes, and then from the local cache."""
    rates = {}
    with connect() as connection:
        size = int(connection.value("SELECT pg_relation_size('pgbench_accounts')"))
        for name in "coldScanRate", "warmScanRate":
            began = time.monotonic()
            connection.rows("SELECT count(abalance) FROM pgbench_accounts")
            rates[name] = size / (time.monotonic() - began)
    return rates

