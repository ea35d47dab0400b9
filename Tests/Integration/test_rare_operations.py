# SPDX-License-Identifier: Apache-2.0
"""Operations in which PostgreSQL uses its files in unusual ways, on a cold cache and with a reader."""

import os
import signal
import subprocess

import psycopg
import pytest

from harness.cluster import drop_cache, instances, wait_all
from harness.region import PG_BIN, amcheck, children, kill, title, until

pytestmark = pytest.mark.long

ROWS = "SELECT i AS id, repeat(md5(i::text), 30) AS body FROM generate_series(1, 10000) i"
DIGEST = "SELECT count(*), md5(string_agg(body, '' ORDER BY id)) FROM t"


def start(make_region, *arguments):
    region = make_region(arguments=["--no-api"])
    region.up(*arguments)
    return region


def run(region, *statements, dbname=None):
    """Returns the rows of the last statement."""
    with region.connect(dbname) as connection:
        for statement in statements:
            cursor = connection.execute(statement)
        return cursor.fetchall() if cursor.description else None


def crash(region):
    region.crash_engine()
    wait_all(region, 2)


def catch_up(region):
    [(end,)] = run(region, "SELECT pg_current_wal_insert_lsn()")
    for reader in region.cluster()["readers"]:
        with psycopg.connect(reader["url"], autocommit=True) as connection:
            replayed = f"SELECT pg_last_wal_replay_lsn() >= '{end}'"
            until("the reader has caught up", lambda: connection.execute(replayed).fetchone()[0])


def check_everywhere(region, digest, dbname="postgres"):
    catch_up(region)
    for instance in instances(region.cluster()):
        with psycopg.connect(instance["url"], dbname=dbname) as connection:
            assert connection.execute(DIGEST).fetchall() == digest, instance["id"]


def test_a_stock_server_starts_from_a_base_backup_of_a_cold_writer(make_region):
    region = start(make_region)
    region.command("instance", "add")
    digest = run(region, "CREATE TABLESPACE other LOCATION ''", f"CREATE TABLE t TABLESPACE other AS {ROWS}", DIGEST)
    url = drop_cache(region, 2)["writer"]["url"]
    copy = region.directory.with_name("copy")
    subprocess.run([f"{PG_BIN}/pg_basebackup", "-d", url, "-D", copy, "--checkpoint=fast"], check=True, timeout=200)
    subprocess.run([f"{PG_BIN}/pg_verifybackup", copy], check=True, timeout=200)
    user = "postgres" if os.getuid() == 0 else None
    if user:
        subprocess.run(["chown", "-R", user, copy], check=True)
    result = subprocess.run(
        [f"{PG_BIN}/postgres", "--single", "-D", copy, "-c", "fsync=off", "-c", "allow_in_place_tablespaces=on",
         "postgres"], input=DIGEST, user=user, cwd="/", capture_output=True, text=True, timeout=120)
    assert result.returncode == 0 and digest[0][1] in result.stdout, result.stderr
    crash(region)
    check_everywhere(region, digest)


def test_decoding_that_spills_gives_the_same_changes_after_a_crash(make_region):
    region = start(make_region, "--set", "wal_level=logical", "--set", "logical_decoding_work_mem=64kB")
    changes = "SELECT count(*), md5(string_agg(data, '')) FROM pg_logical_slot_{}_changes('s', NULL, NULL)"
    changes += " WHERE data LIKE 'table public.t:%'"
    digest = run(
        region, "SELECT pg_create_logical_replication_slot('s', 'test_decoding')", f"CREATE TABLE t AS {ROWS}",
        "VACUUM FULL pg_class", "ALTER TABLE t ADD n int", "VACUUM FULL pg_class", f"INSERT INTO t {ROWS}", DIGEST)
    region.command("instance", "add")
    drop_cache(region, 2)
    expected = run(region, changes.format("peek"))
    assert expected[0][0] == 20000
    with region.connect() as connection:
        # Without waiting for the result, so that the crash is likely to leave spill files behind.
        connection.pgconn.send_query(changes.format("peek").encode())
        until("a spill file exists", lambda: any(region.directory.glob("instances/*/*/*/pg_replslot/s/*.spill")), 60, 0)
        crash(region)
        connection.close()
    assert run(region, changes.format("peek")) == expected
    drop_cache(region, 2)
    assert run(region, changes.format("get")) == expected
    check_everywhere(region, digest)


def test_a_database_moves_to_a_tablespace_and_back_under_a_reader(make_region):
    """Its files get their old names again."""
    region = start(make_region, "--cache-bytes", "16M", "--set", "shared_buffers=2MB")
    run(region, "CREATE TABLESPACE other LOCATION ''", "CREATE DATABASE moved")
    run(region, f"CREATE TABLE t AS {ROWS}", "ALTER TABLE t ADD PRIMARY KEY (id)", dbname="moved")
    drop_cache(region, 1)
    region.command("instance", "add")
    [reader] = wait_all(region, 2)["readers"]
    [replayer] = [pid for pid in children(reader["pid"]) if "startup" in title(pid)]
    for places in ["other", "pg_default"], ["other"], ["pg_default"]:
        # The reader copies files that the writer has removed by then.
        kill(replayer, signal.SIGSTOP)
        try:
            for place in places:
                run(region, f"ALTER DATABASE moved SET TABLESPACE {place}")
                digest = run(region, "UPDATE t SET body = md5(body) WHERE id % 7 = 0", DIGEST, dbname="moved")
        finally:
            kill(replayer, signal.SIGCONT)
        check_everywhere(region, digest, "moved")
    assert region.cluster()["readers"][0]["pid"] == reader["pid"]
    region.command("failover")
    assert wait_all(region, 2)["writer"]["id"] == reader["id"]
    check_everywhere(region, digest, "moved")
    crash(region)
    drop_cache(region, 2)
    check_everywhere(region, digest, "moved")
    amcheck(region.url)


def test_preloaded_libraries_find_what_they_saved_at_a_clean_stop(make_region):
    region = start(make_region, "--set", "shared_preload_libraries=pg_prewarm,pg_stat_statements")
    digest = run(
        region, "CREATE EXTENSION pg_stat_statements", "CREATE EXTENSION pg_buffercache", f"CREATE TABLE t AS {ROWS}",
        DIGEST)
    buffers = "SELECT count(*) > 1000 FROM pg_buffercache WHERE relfilenode = pg_relation_filenode('t')"
    calls = "SELECT sum(calls) FROM pg_stat_statements WHERE query LIKE 'SELECT count(*), md5%'"
    region.down()
    region.up()
    assert run(region, calls) == [(1,)]
    until("the table is prewarmed", lambda: run(region, buffers) == [(True,)], 30)
    drop_cache(region, 1)
    assert run(region, calls) == [(1,)]
    until("the table is prewarmed from the volume", lambda: run(region, buffers) == [(True,)], 30)
    region.command("instance", "add")
    [reader] = wait_all(region, 2)["readers"]
    check_everywhere(region, digest)
    texts = "SELECT count(*) FROM pg_stat_statements WHERE query IS NULL OR query = ''"
    with psycopg.connect(reader["url"]) as connection:
        assert connection.execute(calls).fetchone()[0] >= 1
        assert connection.execute(texts).fetchall() == run(region, texts) == [(0,)]
    crash(region)
    check_everywhere(region, digest)
    assert run(region, texts) == [(0,)]
