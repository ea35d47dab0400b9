# SPDX-License-Identifier: Apache-2.0
"""Power loss: everything stops at once, and unflushed writes are lost or torn.

The model: the disk keeps everything covered by a completed flush. Of later writes it keeps any subset of sectors, in
any order: sectors are atomic, writes are not. SIGKILL alone loses nothing, because the page cache survives, so the test
simulates the disk. It loads a small library (harness/power.c) into the storage processes to record every write under
storage/ and every completed flush. After all processes get SIGKILL, the writes at risk are exactly those that no
completed flush covers. Each of their sectors is kept, zeroed (a new file's sector that was never written), or filled
with noise (a sector that was being written). Flushed sectors are untouched, and so is anything that a node may have
acknowledged. To widen the window of risk, the library delays the start of each flush by a few milliseconds.

Lost names (an unsynced rename or a new directory entry) are not modelled. The local caches are discarded, as on any
machine that lost power, because they are never flushed.

Afterwards the region must start, every acknowledged commit must be present once, and the money must balance. All of
this must still hold after the cache is discarded again.
"""

import concurrent.futures
import os
import pathlib
import shutil
import subprocess
import time

import pytest

from harness.bank import SETTINGS, Bank, create
from harness.region import amcheck

SECTOR = 512


@pytest.fixture(scope="module")
def library(tmp_path_factory):
    compiler = shutil.which("gcc") or shutil.which("cc")
    assert compiler, "a C compiler is needed (run `make setup`)"
    target = tmp_path_factory.mktemp("power") / "power.so"
    source = pathlib.Path(__file__).parent / "harness/power.c"
    subprocess.run([compiler, "-O1", "-shared", "-fPIC", "-o", str(target), str(source), "-ldl"], check=True, timeout=120)
    return target


def covers(kind, number, write):
    """Whether event `number` made the write durable. A flush covers all earlier writes, a synchronous write only
    itself."""
    return write[0] <= number if kind == "F" else write[0] == number


def replay(log):
    """Returns (inode, offset, length) of every write that no completed flush covers and, by inode, the sectors that a
    completed flush covers and a later write shares. These are left intact."""
    covered = {}
    pending = {}
    for line in log.read_text().splitlines():
        kind, *numbers = line.split()
        numbers = list(map(int, numbers))
        if kind == "W":
            number, inode, offset, length = numbers
            pending.setdefault(inode, []).append((number, offset, length))
        else:
            number, inode = numbers
            for done in [w for w in pending.get(inode, []) if covers(kind, number, w)]:
                sectors = covered.setdefault(inode, set())
                # Only the ends matter: a write at risk can share its first or last sector with a flushed one.
                sectors.add(done[1] // SECTOR)
                sectors.add((done[1] + max(done[2], 1) - 1) // SECTOR)
            pending[inode] = [w for w in pending.get(inode, []) if not covers(kind, number, w)]
    return [(inode, offset, length) for inode, writes in pending.items() for _, offset, length in writes], covered


def lose_power(region, logs, rng):
    """Does what the disk would have done. Returns how many writes were at risk and how many sectors were lost."""
    paths = {}
    for path in (region.directory / "storage").rglob("*"):
        if path.is_file():
            paths[path.stat().st_ino] = path
    writes = lost = 0
    for log in logs:
        at_risk, covered = replay(log)
        for inode, offset, length in at_risk:
            path = paths.get(inode)
            if path is None or length == 0:
                continue
            writes += 1
            # Lose either everything at risk or only a fraction.
            fraction = rng.choice([1.0, 1.0, 0.5, 0.1])
            with open(path, "r+b") as file:
                size = os.fstat(file.fileno()).st_size
                for sector in range(offset // SECTOR, (offset + length - 1) // SECTOR + 1):
                    start = max(sector * SECTOR, offset)
                    end = min((sector + 1) * SECTOR, offset + length, size)
                    if end <= start or rng.random() >= fraction:
                        continue
                    # A sector that holds flushed bytes too is rewritten whole or not at all; its flushed bytes stay.
                    shared = sector in covered.get(inode, ())
                    file.seek(start)
                    file.write(bytes(end - start) if shared or rng.random() < 0.7 else rng.randbytes(end - start))
                    lost += 1
    for cache in (region.directory / "instances").glob("*/volume"):
        shutil.rmtree(cache, ignore_errors=True)
    return writes, lost


@pytest.mark.parametrize("layout", ["compact", pytest.param("zones", marks=pytest.mark.long)])
def test_power_loss(make_region, library, rng, seed, is_long, layout, tmp_path):
    region = make_region(layout=layout)
    region.up(*SETTINGS)
    with region.connect() as connection:
        create(connection)
    region.down()

    def hooked(round_number):
        base = tmp_path / f"log{round_number}"
        environment = {
            "LD_PRELOAD": str(library), "POWER_DIRECTORY": str(region.directory / "storage"), "POWER_LOG": str(base),
            "POWER_DELAY": "3000"}
        region.up(environment=environment)
        return lambda: sorted(tmp_path.glob(f"{base.name}.*"))

    logs = hooked(0)
    bank = Bank(region, seed, plain=6, two_phase=1, tables=1, databases=0)
    bank.start()
    total_lost = 0
    try:
        for round_number in range(1, 20):
            # A round now and then finds nothing at risk.
            if round_number > (11 if is_long else 3) and total_lost > 0:
                break
            bank.resume()
            bank.wait_for_commits(rng.randint(20, 150))
            time.sleep(rng.uniform(0, 0.2))
            memory = region.shared_memory()
            region.crash(rng)
            for path in memory:  # The machine's memory has lost power as well.
                path.unlink(missing_ok=True)
            files = logs()
            assert any(file.stat().st_size for file in files), "the library was not loaded"
            writes, lost = lose_power(region, files, rng)
            total_lost += lost
            print(f"round {round_number}: {writes} writes at risk, {lost} sectors lost, {bank.commits} commits acknowledged")
            logs = hooked(round_number)
            region.wait_available()
            bank.wait_for_commits(10)
            bank.pause()
            region.wait_available()
            bank.check()
        assert total_lost > 0, "no round has torn anything off"
        epoch = region.cluster()["epoch"]
        region.command("volume", "detach-cache")
        region.wait("it is attached again", lambda s: s["clusters"][0]["status"] == "available" and s["clusters"][0]["epoch"] > epoch)
        bank.check()
        amcheck(region.url)
    finally:
        bank.stop()


@pytest.mark.long
def test_a_snapshot_succeeds_although_every_flush_is_slow(make_region, library, tmp_path):
    """Unlike `fault slow-disk`, the library also delays the flushes of layers."""
    region = make_region(arguments=["--no-api"])
    region.up()
    region.down()
    region.up(environment={
        "LD_PRELOAD": str(library), "POWER_DIRECTORY": str(region.directory / "storage"),
        "POWER_LOG": str(tmp_path / "log"), "POWER_DELAY": "1000000"})
    with region.connect() as connection, concurrent.futures.ThreadPoolExecutor() as pool:
        snapshot = pool.submit(region.command, "backup", "create", "slow")
        while not snapshot.done():
            connection.execute("SELECT pg_logical_emit_message(true, 'test', 'w')")
        snapshot.result()
