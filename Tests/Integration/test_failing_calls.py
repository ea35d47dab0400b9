# SPDX-License-Identifier: Apache-2.0
"""System calls of the region's processes fail at random, under load.

Afterwards the region must recover by itself, with every acknowledged commit and six equal copies.
"""

import contextlib
import json
import os
import signal
import subprocess

import psycopg
import pytest

from harness.bank import SETTINGS
from harness.chaos import Torture
from harness.cluster import wait_all
from harness.failing_calls import FailingCalls, failing, failing_fetches, failing_from_start, needs_tracing
from harness.failing_calls import without_threads
from harness.region import free_port, kill, until


class TortureByErrors(Torture):
    def __init__(self, region, seed):
        super().__init__(region, seed)
        self.calls = FailingCalls(region, self.rng)

    def fail_calls(self):
        self.calls.during(*self.rng.sample([self.make_layers, self.reattach, self.restart_node, self.back_up], 3))
        return f"{self.calls.injected} calls have failed so far"

    # What the region is doing meanwhile. Any of it may fail.

    def make_layers(self):
        with contextlib.suppress(psycopg.OperationalError, psycopg.InternalError), self.region.connect() as connection:
            connection.execute(
                "DROP TABLE IF EXISTS ballast;"
                "CREATE TABLE ballast AS SELECT repeat(md5(random()::text), 40) FROM generate_series(1, 30000)")

    def reattach(self):
        self.region.command("volume", "detach-cache", "--timeout", 0, check=False)

    def restart_node(self):
        self.broken = True
        self.region.command("fault", "kill-node", "a1", check=False)
        self.region.command("fault", "heal", check=False)

    def back_up(self):
        self.region.command("backup", "create", f"round-{self.rounds}", check=False)


def verify(region):
    """Whether all copies could be read. Those that could must be sound and equal."""
    result = region.command("volume", "verify", "--json", check=False)
    found = json.loads(result.stdout.splitlines()[-1])
    assert found["disagreements"] == found["damagedLayers"] == 0, result.stdout
    return result.returncode == 0


@pytest.mark.long
@needs_tracing
@pytest.mark.parametrize("layout", ["compact", "zones"])
def test_failing_calls(make_region, layout, seed, is_long):
    region = make_region(layout=layout, arguments=["--api-port", free_port(), "--backup-days", 1, "--group-bytes", "256M"])
    region.up(*SETTINGS)
    torture = TortureByErrors(region, seed)
    try:
        torture.prepare(plain=2)
        for _ in range(15 if is_long else 4):
            torture.round(["fail_calls"])
        assert torture.calls.injected > 0
        torture.round(["kill_everything"])
        torture.deep_check()
        region.wait_caught_up()
        until("no segment is being copied any more", lambda: verify(region))
        region.command("backup", "create", "last")
        region.command("backup", "restore", "restored", "--snapshot", "last")
        [restored] = [cluster for cluster in region.status()["clusters"] if cluster["id"] == "restored"]
        with psycopg.connect(restored["writer"]["url"], autocommit=True) as connection:
            torture.bank.check(connection)
    finally:
        torture.end()


@pytest.mark.long
@needs_tracing
def test_a_node_stays_out_while_its_journal_is_unreadable(make_region):
    region = make_region()
    region.up()
    region.fault("kill-node", "a1")
    with failing(region.process("storage"), "pread64", region.directory.glob("storage/*/journal/journal-*")):
        region.command("fault", "heal", check=False)
        region.wait_nodes("failed", ["a1"], 20)
    region.wait_nodes("up")
    region.wait_caught_up()


@pytest.mark.long
@needs_tracing
def test_a_cache_with_lost_writes_is_not_reused(make_region):
    region = make_region()
    region.up()
    control = region.directory / "instances/demo-1/volume/pgdata/global/pg_control"
    with failing(region.process("storage"), "sync_file_range", [control]):
        region.fault("crash-writer")
        region.wait_logged("storage", "cannot reuse the local cache")
    region.wait_available()


@needs_tracing
def test_a_failed_fetch_of_the_wal_does_not_end_recovery(make_region):
    """PostgreSQL takes a failed read for the end of the WAL."""
    region = make_region()
    region.up("--prefetch-bytes", 0, "--set", "checkpoint_timeout=1h")
    with region.connect() as connection:
        connection.execute("CREATE TABLE t (p text); SELECT pg_switch_wal(); CHECKPOINT")
        [name] = connection.execute("SELECT pg_walfile_name(pg_current_wal_lsn())").fetchone()
        connection.execute("INSERT INTO t SELECT repeat('x', 1000) FROM generate_series(1, 4000)")
    instance = region.directory / "instances/demo-1"
    with failing_fetches(region, instance / "volume/pgdata/pg_wal" / name):
        kill(region.process("storage"))
        until("a fetch fails", lambda: "cannot store a fetched block" in (instance / "engine/postgres.log").read_text())
    with region.connect() as connection:
        assert connection.execute("SELECT count(*) FROM t").fetchone() == (4000,)


@pytest.mark.long
@needs_tracing
def test_an_endpoint_outlasts_a_shortage_of_threads(make_region):
    region = make_region(arguments=["--no-api"])
    region.up("--readers", 1)
    [url] = [endpoint["url"] for endpoint in wait_all(region, 2)["endpoints"] if endpoint["kind"] == "writer"]
    with without_threads(region.process("endpoint")):
        region.wait_logged("endpoint", "cannot start a thread")
    region.command("failover")

    def reaches_the_writer():
        with contextlib.suppress(psycopg.OperationalError), psycopg.connect(url, connect_timeout=2) as connection:
            return connection.execute("SELECT NOT pg_is_in_recovery()").fetchone()[0]
    until("the endpoint has followed", reaches_the_writer)
    assert "cannot start a thread" in (region.directory / "logs/endpoint.log").read_text()


@pytest.mark.long
def test_a_hung_endpoint_process_is_reported(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    process = region.process("endpoint")
    os.kill(process, signal.SIGSTOP)
    try:
        until("the check fails", lambda: "endpoint process does not answer" in region.command(
            "status", "--check", check=False).stderr)
        assert 'WriterDown{DBClusterIdentifier="demo"} 1' in region.command("status", "--metrics").stdout
        assert "does not answer" in region.up("--reuse", check=False).stderr
    finally:
        os.kill(process, signal.SIGCONT)
    until("the check passes", lambda: region.command("status", "--check", check=False).returncode == 0)


def first_layers(region):
    """Writes until each node has a layer, and returns the six files."""
    def layers():
        connection.execute("INSERT INTO t SELECT gen_random_uuid() FROM generate_series(1, 20000)")
        found = list(region.directory.glob("storage/*/*/vol-*/g0/layer-00000001"))
        return len(found) == 6 and found
    with region.connect() as connection:
        connection.execute("CREATE TABLE t (id uuid)")
        return until("each node has a layer", layers)


@pytest.mark.long
@needs_tracing
@pytest.mark.parametrize("call, error", [("openat", "EIO"), ("pread64", "EIO"), ("pread64", "ENOMEM")])
def test_a_passing_error_does_not_condemn_a_layer(make_region, call, error):
    region = make_region(arguments=["--no-api"])
    region.up()
    with failing(region.process("storage"), call, first_layers(region), error, when="1+5"):
        verify(region)
    assert json.loads(region.command("volume", "stat", "--json").stdout)["damaged"] == 0


@pytest.mark.long
@needs_tracing
def test_a_journal_file_that_cannot_be_renamed_is_deleted(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    first = min(region.directory.glob("storage/storage/journal/journal-*"))

    def is_gone():
        connection.execute("INSERT INTO t SELECT gen_random_uuid() FROM generate_series(1, 50000)")
        return not first.exists()
    with failing(region.process("storage"), "/^rename", [first], "ENOSPC"), region.connect() as connection:
        connection.execute("CREATE TABLE t (id uuid)")
        until("the file is gone", is_gone)


@needs_tracing
def test_the_removal_of_a_snapshot_is_synced(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    for name in "kept", "removed":
        region.command("backup", "create", name)
    with failing(region.supervisor(), "fsync", [region.directory / "backups/snapshots"]):
        assert "Input/output error" in region.command("backup", "delete", "removed", check=False).stderr


@needs_tracing
def test_a_start_syncs_the_key_ring(make_region):
    """The last supervisor may have died between a rotated ring's rename and its sync."""
    region = make_region(arguments=["--no-api", "--no-demo"])
    region.up()
    region.down()
    region.launcher = failing_from_start("fsync", "error=EIO", [region.directory / "keys"])
    assert "keys: Input/output error" in region.up(check=False).stderr


@pytest.mark.long
@needs_tracing
def test_layers_that_were_unreadable_on_all_nodes_are_used_again(make_region):
    """In `compact`, all copies are on one disk."""
    region = make_region(arguments=["--no-api"])
    region.up()
    with failing(region.process("storage"), "pread64", first_layers(region)):
        assert region.command("volume", "verify", check=False).returncode != 0
    until("all copies are intact", lambda: region.command("volume", "verify", check=False).returncode == 0, pause=1)


@needs_tracing
def test_a_failed_stat_does_not_make_new_access_keys(make_region):
    """They would open none of the secrets in the control plane's state."""
    region = make_region(arguments=["--no-demo", "--api-port", free_port()])
    region.up()
    region.down()
    keys, settings = region.directory / "keys/access.json", region.directory / "run/control.json"
    keys.unlink()
    launcher = failing_from_start("%%stat,/access", "error=EIO:when=1", [region.directory / "control.sqlite"])
    with subprocess.Popen([*launcher, region.program, "control", "--config", settings]) as process:
        until("it has ended or made keys", lambda: process.poll() is not None or keys.exists())
        process.terminate()
    assert not keys.exists()


@pytest.mark.long
def test_layers_that_could_not_be_opened_at_a_start_are_used_again(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    layers = first_layers(region)
    region.down()
    for layer in layers:
        layer.rename(region.directory.with_name(layer.parents[2].name))
        layer.symlink_to(layer)
    region.up("--timeout", 0, check=False)
    region.wait_nodes("up")
    region.command("volume", "verify", check=False)
    until("the status says so", lambda: "6 of 6 copies are damaged" in region.command("status").stdout, 60)
    for layer in layers:
        region.directory.with_name(layer.parents[2].name).rename(layer)
    region.wait_available()
    until("all copies are intact", lambda: region.command("volume", "verify", check=False).returncode == 0, pause=1)
    assert all(layer.exists() for layer in layers), "nothing was copied"


@pytest.mark.long
@needs_tracing
def test_a_passing_error_does_not_hide_damage_in_another_layer(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    first = min(first_layers(region))
    with region.connect() as connection:
        connection.execute("INSERT INTO t SELECT gen_random_uuid() FROM generate_series(1, 20000)")
    region.command("backup", "create", "layered")
    damaged = max(first.parent.glob("layer-*"))
    assert damaged != first
    with open(damaged, "r+b") as file:
        file.seek(200)
        file.write(bytes(16))
    with failing(region.process("storage"), "pread64", [first], when="1..3"):
        assert region.command("volume", "verify", check=False).returncode != 0
    until("the damaged layer is replaced", lambda: not damaged.exists(), 60)
