# SPDX-License-Identifier: Apache-2.0
"""The local directory is a cache: discarding, capping and evicting it does not change the data."""

import re
import shutil
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from harness.bank import SETTINGS, create
from harness.region import PG_BIN, amcheck, is_alive, kill, run_in_engine, until

TABLES = {
    "wide": "SELECT i AS id, repeat(md5(i::text), 20) AS body FROM generate_series(1, 20000) i",
    "narrow": "SELECT i AS id, i * 7 % 1000 AS n FROM generate_series(1, 60000) i",
    "words": "SELECT i AS id, ARRAY['a' || i % 17, 'b' || i % 31] AS list FROM generate_series(1, 10000) i",
}


def fill(region):
    with region.connect() as connection:
        for name, query in TABLES.items():
            connection.execute(f"CREATE TABLE {name} AS {query}")
        connection.execute("CREATE INDEX ON wide (id)")
        connection.execute("CREATE INDEX ON wide USING hash (body)")
        connection.execute("CREATE INDEX ON narrow USING brin (id)")
        connection.execute("CREATE INDEX ON words USING gin (list)")
        connection.execute("CREATE DATABASE other")
        connection.execute("CREATE EXTENSION amcheck")
        connection.execute("DELETE FROM narrow WHERE id % 5 = 0")
        connection.execute("VACUUM narrow")
        # Large objects, sequences, and a table that shrank.
        connection.execute("SELECT lo_from_bytea(424242, decode(repeat('ab', 500000), 'hex'))")
        connection.execute("CREATE SEQUENCE counter START 1000")
        connection.execute("SELECT nextval('counter') FROM generate_series(1, 100)")
        connection.execute("CREATE TABLE shrunk AS SELECT i FROM generate_series(1, 50000) i")
        connection.execute("DELETE FROM shrunk WHERE i > 100")
        connection.execute("VACUUM shrunk")


def checksums(region):
    with region.connect() as connection:
        sums = {
            name: connection.execute(f"SELECT count(*), sum(hashtextextended(t::text, 0)) FROM {name} t").fetchone()
            for name in [*TABLES, "shrunk"]}
        sums["object"] = connection.execute("SELECT md5(lo_get(424242))").fetchone()
        sums["counter"] = connection.execute("SELECT last_value FROM counter").fetchone()
        sums["catalog"] = connection.execute("SELECT count(*), sum(hashtext(relname)) FROM pg_class WHERE oid < 16384").fetchone()
        return sums


def cached_file(region, table):
    with region.connect() as connection:
        [path] = connection.execute("SELECT pg_relation_filepath(%s)", [table]).fetchone()
    [file] = (region.directory / "instances").glob(f"*/volume/*/{path}")
    return file


def detach_cache(region):
    """The command returns when the volume is attached again, under a higher epoch."""
    epoch = region.cluster()["epoch"]
    region.command("volume", "detach-cache")
    assert region.cluster()["epoch"] > epoch


@pytest.fixture(scope="module", params=[
    pytest.param(("compact", []), id="compact"),
    pytest.param(("zones", ["--group-bytes", "4M"]), id="zones-4M", marks=pytest.mark.long)])
def region(request, make_region):
    layout, arguments = request.param
    region = make_region(layout=layout, arguments=arguments)
    # Prefetching is measured by separate tests.
    region.up(*SETTINGS, "--prefetch-bytes", "0")
    region.arguments = []
    fill(region)
    return region


def test_detach_cache(region):
    before = checksums(region)
    for _ in range(2):
        detach_cache(region)
        assert checksums(region) == before
    amcheck(region.url)


def test_a_read_only_file_is_fetched(region):
    with region.connect() as connection:
        run_in_engine(connection, "echo kept >closed && chmod 400 closed")
    detach_cache(region)
    with region.connect() as connection:
        assert connection.execute("SELECT pg_read_file('closed')").fetchone() == ("kept\n",)
        run_in_engine(connection, "test $(stat -c %a closed) = 400 && rm -f closed")


def test_a_cold_cache_is_sparse(region):
    """Attaching fetches what is touched, not the volume."""
    checksums(region)
    warm = region.cached_bytes()
    detach_cache(region)
    cold = region.cached_bytes()
    assert cold < warm / 2, f"{cold} bytes right after attach, {warm} when warm"
    driver = region.cluster()["driver"]
    assert driver["fetches"] > 0 and driver["fetchedBytes"] > 0


def test_absent_blocks_stay_absent_whatever_their_file_holds(make_region):
    """Nor is that forgotten when the engine crashes or the region stops, both of which keep the cache."""
    region = cold_region(make_region, "compact")
    file = cached_file(region, "wide")
    with file.open("r+b") as cached:
        cached.write(b"\xdb" * file.stat().st_size)

    def read(first_page):
        with region.connect() as connection:
            pages = f"ctid >= '({first_page},0)' AND ctid < '({first_page + 10},0)'"
            assert connection.execute(f"{COLD_READ} AND {pages}").fetchone() == (120,)
        return region.cluster()["driver"]["fetchedBytes"]

    read(0)
    region.crash_engine()
    fetched = read(100)
    assert read(0) == fetched
    region.down()
    region.up()
    assert file.read_bytes().endswith(b"\xdb"), "the cache was kept"
    fetched = read(200)
    assert read(100) == fetched
    with region.connect() as connection:
        assert connection.execute(COLD_READ).fetchone() == (20000,)


def notes(region):
    return list((region.directory / "instances").glob("*/cache.json"))


def test_a_clean_stop_keeps_the_cache(region):
    """The cache survives `down` and `up` unchanged. After a crash it cannot be trusted."""
    before = checksums(region)
    region.down()
    warm = region.cached_bytes()
    assert len(notes(region)) == 1
    region.up()
    assert not notes(region), "whatever crashes from here on must find none"
    assert region.cached_bytes() > warm * 9 / 10
    assert checksums(region) == before
    amcheck(region.url)
    region.crash()
    region.up()
    assert region.cached_bytes() < warm / 2
    assert checksums(region) == before


def test_a_cache_marker_from_an_older_state_is_not_trusted(region):
    region.down()
    [note] = notes(region)
    text = note.read_text()
    region.up()
    with region.connect() as connection:
        connection.execute("CREATE TABLE since AS SELECT i FROM generate_series(1, 1000) i")
    region.crash()
    note.write_text(text)
    region.up()
    with region.connect() as connection:
        assert connection.execute("SELECT count(*), sum(i) FROM since").fetchone() == (1000, 500500)
        connection.execute("DROP TABLE since")
    amcheck(region.url)


def test_a_cache_marker_from_another_boot_is_not_trusted(region):
    """The cache is never flushed: after a power failure it may be anything."""
    before = checksums(region)
    region.down()
    warm = region.cached_bytes()
    [note] = notes(region)
    note.write_text(re.sub('"boot":"[^"]*"', '"boot":"another"', note.read_text()))
    region.up()
    assert region.cached_bytes() < warm / 2
    assert checksums(region) == before


def test_a_copied_cache_is_not_trusted(region):
    if region.cluster()["writer"]["isCacheEncrypted"]:
        pytest.skip("an encrypted cache cannot be copied while its instance is stopped")
    before = checksums(region)
    detach_cache(region)
    region.down()
    assert notes(region)
    for path in (region.directory / "instances").glob("*/volume"):
        original = path.rename(path.with_name("original"))
        subprocess.run(["cp", "-a", "--sparse=never", original, path], check=True)
        shutil.rmtree(original)
    region.up()
    assert checksums(region) == before
    amcheck(region.url)


@pytest.mark.long
def test_a_lost_cache_between_down_and_up(region):
    """Nothing that matters is in the local directory."""
    before = checksums(region)
    region.down()
    for path in (region.directory / "instances").glob("*/volume"):
        shutil.rmtree(path)
    region.up()
    assert checksums(region) == before


@pytest.mark.long
def test_written_data_survives_a_dropped_cache(region):
    with region.connect() as connection:
        connection.execute("CREATE TABLE late AS SELECT i, md5(i::text) AS m FROM generate_series(1, 3000) i")
        connection.execute("UPDATE late SET m = 'changed' WHERE i % 3 = 0")
        [before] = connection.execute("SELECT md5(string_agg(m, ',' ORDER BY i)) FROM late").fetchone()
    detach_cache(region)
    with region.connect() as connection:
        assert connection.execute("SELECT md5(string_agg(m, ',' ORDER BY i)) FROM late").fetchone() == (before,)
        connection.execute("DROP TABLE late")


@pytest.mark.long
def test_cold_reads_with_a_zone_down(region):
    before = checksums(region)
    region.wait_caught_up()
    region.fault("kill-az", "a")
    detach_cache(region)
    assert checksums(region) == before
    region.heal()
    region.wait_nodes()


COLD_READ = "SELECT count(*) FROM wide WHERE body = repeat(md5(id::text), 20)"


def cold_region(make_region, layout):
    """A region whose cache lacks `wide`. Reading that table writes nothing."""
    region = make_region(layout=layout)
    region.up("--set", "autovacuum=off")
    with region.connect() as connection:
        connection.execute(f"CREATE TABLE wide AS {TABLES['wide']}")
        connection.execute("CREATE TABLE counter AS SELECT 0 AS n")
        connection.execute("VACUUM FREEZE")
    detach_cache(region)
    region.wait_caught_up()
    return region


@pytest.mark.long
def test_cold_reads_do_not_wait_for_journal_flushes(make_region):
    region = cold_region(make_region, "zones")
    with region.connect() as writer, region.connect() as reader, ThreadPoolExecutor() as pool:
        def is_syncing():
            return reader.execute("SELECT FROM pg_stat_activity WHERE wait_event ILIKE 'WALSync'").rowcount > 0

        is_syncing()
        writer.execute("UPDATE counter SET n = 1")
        processes = [region.supervisor(), *region.pids()]
        try:
            for zone in "abc":
                region.fault("slow-disk", zone, "--ms", 60000)
            commit = pool.submit(writer.execute, "UPDATE counter SET n = 2")
            until("the commit waits", is_syncing)
            assert reader.execute(COLD_READ).fetchone() == (20000,)
            assert not commit.done()
        finally:
            # Healing would wait for the flushes.
            for pid in processes:
                kill(pid)
    until("the region has exited", lambda: not any(map(is_alive, processes)))
    # Frees the killed engine's shared memory.
    region.up()


def test_cold_reads_go_on_while_commits_wait(make_region):
    """Three copies are not a write quorum, but any of them can serve a read."""
    region = cold_region(make_region, "compact")
    with region.connect() as writer, region.connect() as reader, ThreadPoolExecutor() as pool:
        writer.execute("UPDATE counter SET n = 1")
        try:
            for node in "a1", "b1", "c1":
                region.fault("kill-node", node)
            # Creates, extends and overwrites files.
            commit = pool.submit(writer.execute, "UPDATE counter SET n = 2; CREATE TABLE fresh AS TABLE counter")
            region.wait_reason("commits wait")
            fetches = region.cluster()["driver"]["fetches"]
            read = pool.submit(reader.execute, COLD_READ)
            assert read.result(60).fetchone() == (20000,)
            assert region.cluster()["driver"]["fetches"] > fetches and not commit.done()
        finally:
            region.heal()
        commit.result(60)


@pytest.mark.long
def test_a_full_cache_fetches_blocks_for_lookups_and_chunks_for_scans(make_region):
    region = make_region()
    region.up("--cache-bytes", 16 << 20, "--set", "shared_buffers=4MB", "--set", "autovacuum=off")

    def bytes_a_fetch(query, expected):
        before = region.cluster()["driver"]
        assert connection.execute(query).fetchone() == (expected,)
        after = region.cluster()["driver"]
        return (after["fetchedBytes"] - before["fetchedBytes"]) / (after["fetches"] - before["fetches"])

    with region.connect() as connection:
        connection.execute("CREATE TABLE wide AS SELECT i AS id, repeat(md5(i::text), 30) AS body FROM generate_series(1, 50000) i")
        connection.execute("CREATE UNIQUE INDEX ON wide (id)")
        connection.execute("VACUUM FREEZE ANALYZE wide")
        connection.execute("CHECKPOINT")
        file = cached_file(region, "wide")
        until("most of the table is evicted", lambda: file.stat().st_blocks * 512 <= 16 << 20, 60)
        sound = "FROM wide WHERE body = repeat(md5(id::text), 30)"
        lookups = f"SELECT count((SELECT 1 {sound} AND id = n * 7919 % 50000)) FROM generate_series(1, 2000) n"
        assert bytes_a_fetch(lookups, 2000) < 32 << 10
        assert bytes_a_fetch(f"SELECT count(*) {sound}", 50000) > 64 << 10


def test_cache_cap_with_eviction(region):
    """With a cap far below the data size, reads and writes stay correct and the files stay near the cap."""
    before = checksums(region)
    region.down()
    cap = 24 << 20
    region.up("--cache-bytes", cap, "--set", "shared_buffers=8MB")
    try:
        for _ in range(3):
            assert checksums(region) == before
        with region.connect() as connection:
            connection.execute("CREATE TABLE more AS SELECT i, repeat(md5(i::text), 30) AS body FROM generate_series(1, 30000) i")
            connection.execute("CHECKPOINT")
            count = connection.execute("SELECT count(*), count(DISTINCT body) FROM more").fetchone()
            assert count == (30000, 30000)
        assert checksums(region) == before
        until("the local files shrink to near the cap", lambda: region.cached_bytes() < 2 * cap, 60,
              context=lambda: f"{region.cached_bytes()} bytes, cap {cap}, {region.cluster()['driver']}")
        assert region.cluster()["driver"]["evictedBytes"] > 0
        assert checksums(region) == before
        amcheck(region.url)
        # Under continuous writes.
        detach_cache(region)
        assert checksums(region) == before
    finally:
        region.down()
        region.up("--cache-bytes", "0", "--set", "shared_buffers=128MB")
    assert checksums(region) == before


def test_files_in_use_are_prefetched(region):
    """Touching one row after an attach soon fetches the table's whole file, correctly. Other files are unaffected."""
    before = checksums(region)
    region.down()
    region.up("--prefetch-bytes", "1G")

    def present(table):
        file = cached_file(region, table)
        return file.stat().st_blocks * 512 / file.stat().st_size

    try:
        detach_cache(region)
        assert region.cluster()["driver"]["fetches"] > 0
        with region.connect() as connection:
            connection.execute("SET enable_seqscan = off")
            connection.execute("SELECT * FROM wide WHERE id = 15000")
            # Written while it is being filled.
            connection.execute("UPDATE wide SET body = body WHERE id % 500 = 0")
        until("the accessed table is fully cached", lambda: present("wide") > 0.99, 60,
              context=lambda: f"{present('wide')} {region.cluster()['driver']}")
        assert present("words") < 0.5, "nobody has touched it"
        assert region.cluster()["driver"]["prefetchedBytes"] > 4 << 20
        assert checksums(region) == before
        amcheck(region.url)
    finally:
        region.down()
        region.up("--prefetch-bytes", "0")


def test_a_scan_is_read_ahead(region):
    detach_cache(region)
    with region.connect() as connection:
        connection.execute("SET max_parallel_workers_per_gather = 0")
        before = region.cluster()["driver"]["hintedBytes"]
        # The pauses let the driver get ahead on any machine.
        assert connection.execute(
            "SELECT count(*), count(CASE WHEN id % 200 = 0 THEN pg_sleep(0.005)::text END) FROM wide"
            " WHERE body = repeat(md5(id::text), 20)").fetchone() == (20000, 100)
    assert region.cluster()["driver"]["hintedBytes"] - before > 4 << 20


def test_blocks_hinted_by_the_engine_are_prefetched(region):
    """Bitmap scans and recovery announce blocks before waiting for them."""
    def hinted():
        return region.cluster()["driver"]["hintedBytes"]

    detach_cache(region)
    ids = list(range(1, 20000, 150))
    with region.connect() as connection:
        connection.execute("SET enable_seqscan = off")
        connection.execute("SET enable_indexscan = off")
        query = "SELECT count(*), count(DISTINCT body) FROM wide WHERE id = ANY(%s)"
        plan = str(connection.execute("EXPLAIN " + query, [ids]).fetchall())
        assert "Bitmap Heap Scan" in plan, plan
        assert connection.execute(query, [ids]).fetchone() == (len(ids), len(ids))
        until("the hinted blocks are fetched", hinted, 10)
        connection.execute("CHECKPOINT")
        connection.execute("UPDATE wide SET body = body WHERE id % 50 = 0")
    before, epoch = checksums(region), region.cluster()["epoch"]
    kill(region.process(region.driver_role))
    region.wait(
        "the engine has recovered with a cold cache",
        lambda s: s["clusters"][0]["status"] == "available" and s["clusters"][0]["epoch"] > epoch)
    assert hinted() > 0
    assert checksums(region) == before
    amcheck(region.url)


@pytest.mark.long
@pytest.mark.parametrize("layout", ["zones", "compact"])
def test_the_cap_holds_under_load(make_region, layout):
    """Clients write and read all over a table that is several times the cap; the files stay near it all the while."""
    region = make_region(layout=layout)
    cap = 32 << 20
    region.up("--cache-bytes", cap, "--set", "shared_buffers=8MB", "--set", "max_wal_size=64MB")
    url = region.url
    quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL, "stdin": subprocess.DEVNULL}
    subprocess.run([f"{PG_BIN}/pgbench", "-i", "-q", "-s", "8", url], check=True, timeout=300, **quiet)

    def used():
        """Without the WAL, whose newest files are not evicted."""
        return region.cached_bytes() - region.cached_bytes("*/pg_wal/*")

    until("the excess from the load is evicted", lambda: used() < 1.5 * cap, 60, context=used)
    load = subprocess.Popen([f"{PG_BIN}/pgbench", "-n", "-M", "prepared", "-c", "8", "-j", "2", "-T", "12", url], **quiet)
    sizes = []
    try:
        while load.poll() is None:
            sizes.append(used())
            time.sleep(0.5)
    finally:
        if load.poll() is None:
            load.kill()
            load.wait(30)
    assert load.returncode == 0
    # The WAL counts towards the cap, so everything else may be evicted. Any excess from a burst is evicted quickly.
    assert len(sizes) > 5 and sorted(sizes)[len(sizes) * 3 // 4] < 2 * cap, sizes
    driver = region.cluster()["driver"]
    assert driver["evictedBytes"] > cap and driver["fetchedBytes"] > cap, driver
    with region.connect() as connection:
        sums = connection.execute(
            "SELECT (SELECT sum(abalance) FROM pgbench_accounts), (SELECT sum(tbalance) FROM pgbench_tellers),"
            " (SELECT sum(bbalance) FROM pgbench_branches), (SELECT sum(delta) FROM pgbench_history)").fetchone()
        assert len(set(sums)) == 1, sums
        connection.execute("CREATE EXTENSION amcheck")
    amcheck(url)


@pytest.mark.long
def test_crash_with_a_capped_cache(make_region, seed):
    """Evicted blocks of a killed engine come back from the nodes."""
    from harness.bank import Bank

    region = make_region()
    region.up(*SETTINGS, "--cache-bytes", 16 << 20, "--set", "shared_buffers=4MB")
    with region.connect() as connection:
        create(connection)
        connection.execute("CREATE TABLE ballast AS SELECT i, repeat(md5(i::text), 30) AS body FROM generate_series(1, 40000) i")
    bank = Bank(region, seed, plain=3, two_phase=0, tables=1, databases=0)
    bank.start()
    reading = threading.Event()

    def read():
        while not reading.is_set():
            try:
                with region.connect() as connection:
                    while not reading.is_set():
                        connection.execute("SELECT count(DISTINCT body) FROM ballast WHERE i % 7 = 0")
            except psycopg.OperationalError:
                pass

    thread = threading.Thread(target=read, daemon=True)
    thread.start()
    try:
        for _ in range(3):
            bank.wait_for_commits(100)
            region.fault("crash-writer")
            region.wait_available()
        bank.wait_for_commits(20)
        bank.pause()
        bank.check()
    finally:
        reading.set()
        bank.stop()
        thread.join(60)
    amcheck(region.url)
    with region.connect() as connection:
        assert connection.execute("SELECT count(*), count(DISTINCT body) FROM ballast").fetchone() == (40000, 40000)


@pytest.mark.long
def test_volume_commands_on_a_cluster_that_pauses(make_region):
    region = make_region(layout="zones", arguments=["--no-api"])
    region.up("--pause-after", "3s")
    with region.connect() as connection:
        connection.execute("CREATE TABLE t (n int)")
        epoch = region.cluster()["epoch"]
    region.wait("it pauses", lambda status: status["clusters"][0]["status"] == "paused")
    region.command("volume", "detach-cache")
    assert region.cluster()["epoch"] >= epoch + 2, "one attach to resume, and one without the cache"

    # A long dump waits for its reader, for longer than the cluster may be idle.
    with region.connect() as connection:
        connection.execute("DO $$ BEGIN FOR n IN 1..20000 LOOP INSERT INTO t VALUES (n); COMMIT; END LOOP; END $$")
    line = [region.program, "volume", "dump", "--data", region.directory]
    with subprocess.Popen(line, stdout=subprocess.PIPE) as dump:
        assert dump.stdout.readline()
        with pytest.raises(AssertionError, match="timed out"):
            region.wait("it pauses", lambda status: status["clusters"][0]["status"] == "paused", 8)
        assert len(dump.stdout.read()) > 1 << 16, "more than a pipe holds"
    assert dump.returncode == 0
