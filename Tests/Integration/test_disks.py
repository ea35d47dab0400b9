# SPDX-License-Identifier: Apache-2.0
"""Full or failing disks. A node's disk takes down that node but not the volume; the cache's disk causes clear errors.
"""

import concurrent.futures
import fcntl
import os
import pathlib
import shutil
import signal
import struct
import subprocess

import psycopg
import pytest

from harness.bad_blocks import BLOCK, WornImage
from harness.bank import SETTINGS, transfers
from harness.cluster import verify
from harness.image import FullDisk, Image, read_only, without_clusters
from harness.region import DEADLINE, amcheck, is_alive, until

# The ioctl that maps a file's block to the disk's.
FIBMAP = 1
# More than a layer's worth of log.
BALLAST = "SELECT i, repeat(md5(random()::text), 40) AS body FROM generate_series(1, 24000) i"


class BrokenDisk:
    """Replaces a directory with a non-directory, so that every operation in it fails. Does not need root."""

    state = "failed"
    says = "Not a directory"

    def __init__(self, directory, megabytes):
        self.directory = directory
        self.away = directory.with_name(directory.name + ".away")

    def mount(self):
        pass

    def break_it(self):
        self.directory.rename(self.away)
        self.directory.write_text("not a directory")

    def mend_it(self):
        self.directory.unlink()
        self.away.rename(self.directory)

    def close(self):
        pass


class HungDisk:
    """A file system that is frozen, so that every write to it blocks and cannot be interrupted. Needs root."""

    state = "failed"
    says = "Timed out"

    def __init__(self, directory, megabytes):
        self.image = Image(directory.with_suffix(".image"), directory)
        self.megabytes = megabytes

    def mount(self):
        self.image.create(self.megabytes)

    def break_it(self):
        self.image.freeze()

    def mend_it(self):
        self.image.repair()

    def close(self):
        self.mend_it()
        self.image.remove()


# The layout, what breaks, and the affected nodes. In `zones`, a process's whole disk fails, including its journal.
CASES = {
    "full-compact": (FullDisk, "compact", "storage/storage/b2", 96, ["b2"]),
    "full-zones": (FullDisk, "zones", "storage/storage-b", 320, ["b1", "b2"]),
    "failing-compact": (BrokenDisk, "compact", "storage/storage/b2", 0, ["b2"]),
    "hung-compact": (HungDisk, "compact", "storage/storage/b2", 512, ["b2"]),
    "hung-zones": (HungDisk, "zones", "storage/storage-b", 512, ["b1", "b2"]),
}


@pytest.mark.long("full-compact", "hung-compact", "hung-zones")
@pytest.mark.parametrize("case", CASES)
def test_a_failed_disk_takes_its_node_out(make_region, seed, case):
    """The volume stays up and clients keep committing. The node recovers automatically when its disk does."""
    kind, layout, path, megabytes, nodes = CASES[case]
    if kind is not BrokenDisk and os.geteuid() != 0:
        pytest.skip("needs root to mount a small file system; failing-compact covers this case")
    region = without_clusters(make_region(layout=layout))
    disk = kind(region.directory / path, megabytes)
    disk.mount()
    try:
        region.up(*SETTINGS)
        with transfers(region, seed) as bank:
            disk.break_it()
            with region.connect() as connection:
                connection.execute(f"CREATE TABLE ballast AS {BALLAST}")
            status = region.wait_nodes(disk.state, nodes)
            reason = next(n["reason"] for n in status["nodes"] if n["id"] == nodes[0])
            assert disk.says in reason and "(" in reason, reason
            assert {n["id"] for n in status["nodes"] if n["state"] != "up"} == set(nodes)
            bank.wait_for_commits(50)
            region.wait_available()

            # Losing two more copies breaks the quorum of four, and status names the nodes that commits are waiting for.
            for node in ["a1", "c1"] if len(nodes) == 2 else ["a1", "a2"]:
                region.fault("kill-node", node)
            status = region.wait("commits wait", lambda s: s["clusters"][0]["status"] == "waiting", 60)
            assert all(node in status["clusters"][0]["reason"] for node in nodes), status["clusters"][0]["reason"]
            region.heal()
            bank.wait_for_commits(20)

            disk.mend_it()
            region.wait_nodes("up")
            bank.wait_for_commits(20)
            bank.pause()
            bank.check()
            region.wait_caught_up()
            result = region.command("volume", "verify", check=False)
            assert result.returncode == 0, result.stdout + result.stderr
    finally:
        region.destroy(keep=True)
        disk.close()


@pytest.mark.long
def test_a_node_with_a_hung_disk_is_replaced(make_region):
    """The other nodes of its process cut and merge far more layers than fit in memory. The disk never recovers."""
    region = without_clusters(make_region())
    disk = HungDisk(region.directory / "storage/storage/a1", 512)
    disk.mount()
    try:
        region.up()
        with region.connect() as connection:
            connection.execute(f"CREATE TABLE ballast AS {BALLAST}")
            disk.break_it()
            load = "".join(f"INSERT INTO ballast {BALLAST};" for _ in range(9))
            subprocess.run(["psql", region.url, "-qc", load], check=True, timeout=DEADLINE)
        region.wait_nodes("failed", ["a1"])
        region.command("volume", "replace", "a1")
        region.command("volume", "verify")
        region.command("volume", "detach-cache")
        with region.connect() as connection:
            assert connection.execute("SELECT count(*) FROM ballast").fetchone() == (240000,)
    finally:
        disk.close()


@pytest.mark.long
def test_a_corrupt_cache(make_region):
    """An engine that cannot start from corrupt local files starts from the volume's data."""
    region = make_region()
    region.up()
    with region.connect() as connection:
        connection.execute("CREATE TABLE kept AS SELECT 1 AS i")
    # Writes from outside the engine only affect the cache.
    with open(region.directory / "instances/demo-1/volume/pgdata/PG_VERSION", "r+b") as file:
        file.write(b"xx")
    region.fault("crash-writer")
    with region.connect() as connection:
        assert connection.execute("SELECT i FROM kept").fetchone() == (1,)


def with_unreplayed_rows(region):
    """Commits 4,000 rows after the last checkpoint. Returns the name of the WAL file that has them."""
    with region.connect() as connection:
        connection.execute("CREATE TABLE t (p text); SELECT pg_switch_wal(); CHECKPOINT")
        [wal] = connection.execute("SELECT pg_walfile_name(pg_current_wal_insert_lsn())").fetchone()
        connection.execute("INSERT INTO t SELECT repeat('x', 1000) FROM generate_series(1, 4000)")
    return wal


@pytest.mark.long
@pytest.mark.parametrize("damaged", ["pg_wal/{wal}", "global/pg_control"])
def test_crash_recovery_does_not_trust_the_cache(make_region, damaged):
    region = make_region(arguments=["--no-api"])
    region.up("--set", "checkpoint_timeout=1h")
    wal = with_unreplayed_rows(region)
    with open(region.directory / "instances/demo-1/volume/pgdata" / damaged.format(wal=wal), "r+b") as file:
        os.pwrite(file.fileno(), bytes(BLOCK), 1 << 20 if "wal" in damaged else 0)
    engine, epoch = region.writer_pid(), region.cluster()["epoch"]
    region.fault("crash-writer")
    region.wait_engine(other_than=engine)
    with region.connect() as connection:
        assert connection.execute("SELECT count(*) FROM t").fetchone() == (4000,)
    assert region.cluster()["epoch"] == epoch, "the rest of the cache was kept"


@pytest.mark.long
def test_nothing_is_acknowledged_in_a_directory_that_only_the_cache_has(make_region):
    region = make_region()
    region.up()
    with region.connect() as connection:
        connection.execute("CREATE TABLESPACE space LOCATION ''")
        [database] = connection.execute("SELECT oid FROM pg_database WHERE datname = current_database()").fetchone()
        [space] = region.directory.glob("instances/demo-1/volume/pgdata/pg_tblspc/*/PG_*")
        (space / str(database)).mkdir()
        shutil.chown(space / str(database), space.stat().st_uid)
        with pytest.raises(psycopg.OperationalError):
            connection.execute("CREATE TABLE kept TABLESPACE space AS SELECT 1 AS i")
    region.wait("the cache is rebuilt", lambda _: not (space / str(database)).exists())
    with region.connect() as connection:
        connection.execute("CREATE TABLE kept TABLESPACE space AS SELECT 1 AS i")
    region.command("volume", "detach-cache")
    with region.connect() as connection:
        assert connection.execute("SELECT i FROM kept").fetchone() == (1,)


@pytest.mark.long
def test_a_read_only_cache_does_not_block_changes_to_the_cluster(make_region):
    if os.geteuid() != 0:
        pytest.skip("needs root to mount")
    region = make_region(layout="zones", arguments=["--no-api"])
    region.up()
    with read_only(region.directory / "instances/demo-1"):
        region.command("instance", "add")
        # The writer fails at the checkpoint for its new reader.
        region.wait("the reader takes over", lambda status: region.cluster(status)["writer"]["id"] == "demo-2")
        with region.connect() as connection:
            connection.execute("CREATE TABLE later ()")


@pytest.mark.long
def test_a_region_starts_although_the_disk_of_one_zone_is_read_only(make_region):
    if os.geteuid() != 0:
        pytest.skip("needs root to mount")
    region = make_region(layout="zones", arguments=["--no-api"])
    region.up()
    region.down()
    with read_only(region.directory / "storage/storage-b"):
        region.up()
        with region.connect() as connection:
            connection.execute("CREATE TABLE kept ()")
        assert "Read-only" in region.command("status", check=False).stdout
        region.down()


def test_a_full_cache(make_region):
    """The engine reports the error and the region stays up. Once space is freed, every acknowledged commit is present.
    """
    if os.geteuid() != 0:
        pytest.skip("needs root to mount a small file system")
    region = without_clusters(make_region())
    disk = FullDisk(region.directory / "instances/demo-1", 160)
    disk.directory.mkdir(mode=0o711)
    disk.mount()
    acknowledged = 0
    said = []
    try:
        region.up()
        with region.connect() as connection:
            connection.execute("CREATE TABLE kept (i int PRIMARY KEY, body text)")
        disk.break_it(leave=6 << 20)

        def fill():
            nonlocal acknowledged
            try:
                with region.connect(deadline=20) as connection:
                    while acknowledged < 40000:
                        connection.execute(
                            "INSERT INTO kept SELECT i, repeat(md5(random()::text), 30) FROM generate_series(%s::int, %s::int) i",
                            [acknowledged + 1, acknowledged + 500])
                        acknowledged += 500
            except psycopg.Error as error:
                said.append(str(error))

        fill()
        assert acknowledged < 40000 and said
        log = (region.directory / "instances/demo-1/engine/postgres.log").read_text(errors="replace")
        assert "No space left on device" in said[0] + log, said
        assert region.status() is not None

        disk.mend_it()
        region.wait_available()
        with region.connect() as connection:
            [count] = connection.execute("SELECT count(*) FROM kept").fetchone()
            # One commit may have been under way when the connection broke.
            assert count in (acknowledged, acknowledged + 500), (count, acknowledged, said)
            connection.execute("INSERT INTO kept VALUES (-1, 'room again')")
        amcheck(region.url)
        # Check again from the storage nodes alone.
        region.crash()
        region.up()
        with region.connect() as connection:
            assert connection.execute("SELECT count(*) FROM kept").fetchone() == (count + 1,)
    finally:
        region.destroy(keep=True)
        disk.close()


@pytest.mark.long
def test_a_volume_outgrows_the_disk_of_its_cache(make_region):
    """With no cap set, the cache evicts blocks when its disk fills up."""
    if os.geteuid() != 0:
        pytest.skip("needs root to mount a small file system")
    region = make_region(arguments=["--no-api", "--backup-days", "0"])
    region.up("--no-demo")
    region.down()
    disk = FullDisk(region.directory / "instances/demo-1", 400)
    disk.directory.mkdir(mode=0o711)
    disk.mount()
    try:
        region.up("--set", "shared_buffers=8MB")
        with region.connect() as connection:
            # One row per page, which generates little WAL.
            connection.execute("CREATE TABLE large (i int, body text) WITH (fillfactor = 10)")
            connection.execute("INSERT INTO large SELECT i, repeat(md5(i::text), 13) FROM generate_series(1, 80000) i")
            assert connection.execute("SELECT pg_relation_size('large')").fetchone()[0] > 1.5 * (disk.megabytes << 20)
            assert connection.execute("SELECT count(*) FROM large WHERE body = repeat(md5(i::text), 13)").fetchone() == (80000,)
    finally:
        region.destroy(keep=True)
        disk.close()


@pytest.mark.long
def test_a_bad_block_of_the_journal_takes_no_neighbours_with_it(make_region):
    """In `compact`, the next block has the other three copies of a commit."""
    region = without_clusters(make_region(arguments=["--no-api"]))
    journal = region.directory / "storage/storage/journal"
    kept = journal.rename(journal.with_suffix(".kept"))
    image = WornImage(region.directory.with_suffix(".image"), journal)
    image.create(1024)
    try:
        shutil.copytree(kept, journal, dirs_exist_ok=True)
        shutil.rmtree(kept)
        region.up()
        with region.connect() as connection:
            connection.execute("CREATE TABLE t (n int)")
            for number in range(200):
                connection.execute("INSERT INTO t VALUES (%s)", [number])
        region.crash()
        with open(max(journal.glob("journal-*")), "rb") as file:
            block = len(file.read().rstrip(b"\0")) // BLOCK - 100
            image.bad = {struct.unpack("i", fcntl.ioctl(file, FIBMAP, struct.pack("i", block)))[0] * BLOCK}
        region.up()
        with region.connect() as connection:
            assert connection.execute("SELECT count(*) FROM t").fetchone() == (200,)
    finally:
        region.destroy(keep=True)
        image.remove()


@pytest.mark.long
def test_an_immediate_shutdown_during_a_stop_counts_as_a_crash(make_region):
    region = make_region(arguments=["--no-api"])
    region.up("--set", "checkpoint_timeout=1h")
    wal = with_unreplayed_rows(region)
    with region.connect() as connection:
        query = "SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'"
        [checkpointer] = connection.execute(query).fetchone()
    with open(region.directory / "instances/demo-1/volume/pgdata/pg_wal" / wal, "r+b") as file:
        os.pwrite(file.fileno(), bytes(BLOCK), 1 << 20)
    engine, log = region.writer_pid(), region.directory / "instances/demo-1/engine/postgres.log"
    os.kill(checkpointer, signal.SIGSTOP)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        stopped = pool.submit(region.down)
        until("the shutdown has begun", lambda: "received fast shutdown request" in log.read_text())
        os.kill(engine, signal.SIGQUIT)
        stopped.result()
    region.up()
    with region.connect() as connection:
        assert connection.execute("SELECT count(*) FROM t").fetchone() == (4000,)


@pytest.mark.long
@pytest.mark.parametrize("block", [20, 21], ids=["start-of-a-page", "middle-of-a-page"])
def test_a_bad_block_of_the_cache_heals(make_region, block):
    region = without_clusters(make_region(arguments=["--no-api"]))
    image = WornImage(region.directory.with_suffix(".image"), region.directory / "instances/demo-1")
    image.create(600)
    try:
        region.up("--set", "autovacuum=off")
        with region.connect() as connection:
            connection.execute("CREATE TABLE t AS SELECT generate_series(1, 10000) i")
            connection.execute("VACUUM FREEZE t")
            connection.execute("CHECKPOINT")
            [path] = connection.execute("SELECT pg_relation_filepath('t')").fetchone()
        # Empties the engine's buffers.
        region.down()
        region.up()
        engine = region.writer_pid()
        with open(image.directory / "volume/pgdata" / path, "rb") as file:
            os.fsync(file.fileno())
            image.bad = {struct.unpack("i", fcntl.ioctl(file, FIBMAP, struct.pack("i", block)))[0] * BLOCK}
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        with region.connect() as connection, pytest.raises(psycopg.Error):
            connection.execute("SELECT count(*) FROM t")
        region.wait_engine(other_than=engine)
        with region.connect() as connection:
            assert connection.execute("SELECT count(*) FROM t").fetchone() == (10000,)
    finally:
        region.destroy(keep=True)
        image.remove()


@pytest.mark.long
def test_replaying_a_long_journal_takes_no_more_memory_than_writing_it(make_region):
    region = make_region(layout="zones", arguments=["--no-api"])
    region.up()
    # Its log is not worth a layer yet, and keeps the journal's files from being recycled.
    region.command("clone", "idle")
    [idle_url] = (cluster["writer"]["url"] for cluster in region.status()["clusters"] if cluster["id"] == "idle")

    def peak_megabytes():
        status = pathlib.Path(f"/proc/{region.process('storage-a')}/status").read_text()
        return int(status.split("VmHWM:")[1].split()[0]) >> 10
    with region.connect() as connection, psycopg.connect(idle_url, autocommit=True) as idle:
        while len(list(region.directory.glob("storage/storage-a/journal/journal-*"))) < 7:
            # A backup may have turned its earlier log into a layer.
            idle.execute("DROP TABLE IF EXISTS t; CREATE TABLE t ()")
            connection.execute(
                "DROP TABLE IF EXISTS t; CREATE TABLE t AS SELECT string_agg(md5(random()::text), '') "
                "FROM generate_series(1, 300000) i GROUP BY i / 20")
    writing = peak_megabytes()
    region.fault("kill-az", "a")
    region.heal()
    region.wait_nodes()
    assert peak_megabytes() < writing + 80  # It also holds one file of 64 MiB.


@pytest.mark.long
def test_a_zone_whose_disk_is_mounted_late_restarts_on_it(make_region):
    region = without_clusters(make_region(layout="zones", arguments=["--no-api"]))
    image = Image(region.directory.with_suffix(".image"), region.directory / "storage/storage-b")
    image.create(2048)
    try:
        region.up()
        region.down()
        subprocess.run(["umount", image.directory], check=True)
        region.up()
        empty = region.process("storage-b")
        image.mount()
        until("the process has exited", lambda: not is_alive(empty), 30)
        region.wait_caught_up()
        verify(region, "demo")
    finally:
        region.destroy(keep=True)
        image.remove()


@pytest.mark.long
def test_a_merge_leaves_room_for_the_log(make_region):
    if os.geteuid() != 0:
        pytest.skip("needs root to mount a small file system")
    region = without_clusters(make_region(layout="zones", arguments=["--no-api"]))
    disk = FullDisk(region.directory / "storage/storage-a/a1", 300)
    disk.mount()
    try:
        region.up()
        with region.connect() as connection:
            connection.execute("CREATE EXTENSION pgcrypto")
            connection.execute("CREATE TABLE t (noise bytea)")

            def is_refused():
                """Leaves room for a cut, but not for a large merge, and writes some more."""
                size = shutil.disk_usage(disk.directory).used + (40 << 20)
                subprocess.run(["mount", "-o", f"remount,size={size}", disk.directory], check=True)
                connection.execute("INSERT INTO t SELECT gen_random_bytes(1000) FROM generate_series(1, 4000)")
                connection.execute("CHECKPOINT")
                return log.read_text().count("no room to merge layers") >= 3
            log = region.directory / "logs/storage-a.log"
            until("merges have been postponed", is_refused, 180, 0.3)
        assert "the node is offline" not in log.read_text()
    finally:
        region.destroy(keep=True)
        disk.close()
