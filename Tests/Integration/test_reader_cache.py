# SPDX-License-Identifier: Apache-2.0
"""A reader's cache stays near its cap too, although replay writes into it, and the reader has what the writer has."""

import itertools
import time

import psycopg
import pytest

from harness.cluster import wait_all, wait_writer_other_than
from harness.region import amcheck, until

pytestmark = pytest.mark.long

ROWS = "SELECT i AS id, 0 AS n, repeat(md5(i::text), 30) AS body FROM generate_series(1, 12000) i"
CHANGES = [
    "UPDATE {table} SET n = n + 1 WHERE id % 97 = {number} % 97",
    "DELETE FROM {table} WHERE id > {number}; VACUUM {table}",
    f"INSERT INTO {{table}} {ROWS} ON CONFLICT DO NOTHING",
    "VACUUM FREEZE {table}",
    "CHECKPOINT",
]
# These statements move a table or its index to a new file.
REWRITES = ["REINDEX TABLE {table}", "VACUUM FULL {table}", "TRUNCATE {table}"]


class Pair:
    """A writer and a reader with tiny caches. The table `mounted` is older than the reader; its replay makes
    `replayed`."""

    tables = ("mounted", "replayed")

    def __init__(self, region):
        self.region = region
        self.writer = region.connect()
        self.write(f"CREATE TABLE mounted AS {ROWS}; ALTER TABLE mounted ADD PRIMARY KEY (id); CREATE EXTENSION amcheck")
        region.command("instance", "add")
        [self.instance] = wait_all(region, 2)["readers"]
        # Use one session throughout, because a remounted reader would also have an empty cache.
        self.reader = psycopg.connect(self.instance["url"], autocommit=True)
        self.write("CREATE TABLESPACE other LOCATION ''")
        self.write(f"CREATE TABLE replayed TABLESPACE other AS {ROWS}; ALTER TABLE replayed ADD PRIMARY KEY (id)")

    def write(self, statements):
        for statement in statements.split(";"):
            self.writer.execute(statement)

    def agree(self):
        [end] = self.writer.execute("SELECT pg_current_wal_insert_lsn()").fetchone()
        until(
            "the reader has caught up",
            lambda: self.reader.execute("SELECT pg_last_wal_replay_lsn() >= %s", [end]).fetchone()[0])
        for table in self.tables:
            query = f"SELECT count(*), sum(hashtextextended(t::text, 0)) FROM {table} t"
            assert self.reader.execute(query).fetchone() == self.writer.execute(query).fetchone(), table

    def is_evicted(self, table):
        """Each poll also requests the checkpoint that eviction waits for."""
        self.write("CHECKPOINT")
        path, size = self.writer.execute("SELECT pg_relation_filepath(%s), pg_relation_size(%s)", [table, table]).fetchone()
        return self.region.cached_bytes(f"*/{path}", self.instance["id"]) < size / 4


@pytest.fixture(scope="module", params=["zones", "compact"])
def pair(request, make_region):
    region = make_region(layout=request.param, arguments=["--no-api", "--backup-days", "0", "--group-bytes", "32M"])
    region.up("--cache-bytes", "16M", "--set", "shared_buffers=2MB", "--set", "autovacuum=off")
    return Pair(region)


def test_replayed_pages_are_evicted_once_the_volume_has_them(pair):
    pair.write("UPDATE mounted SET n = 1; VACUUM FREEZE mounted, replayed")
    # So far only the reader's own files have these pages: its read point is older.
    pair.agree()
    for table in pair.tables:
        until(f"{table} is evicted", lambda: pair.is_evicted(table), pause=1)
    pair.agree()


def test_a_sequence_is_not_evicted(pair):
    """The writer's page has the same LSN as the reader's, and a lower value than it may hand out without logging."""
    pair.write(f"CREATE SEQUENCE ids; SELECT nextval('ids'); CREATE TABLE later AS {ROWS}")
    for _ in range(3):
        until("a newer table is evicted", lambda: pair.agree() or pair.is_evicted("later"), pause=1)
        pair.reader.execute("SELECT count(*) FROM later")
    assert pair.reader.execute("SELECT last_value FROM ids").fetchone() == (33,)


def test_eviction_keeps_the_all_visible_flag(pair):
    """Replay sets it without a new page LSN. A base backup that lacks it would break index-only scans."""
    pair.write(f"CREATE EXTENSION pg_visibility; CREATE TABLE vacuumed AS {ROWS}")
    until("the volume has the table", lambda: pair.agree() or pair.is_evicted("vacuumed"), pause=1)
    pair.write("VACUUM vacuumed")
    lacking = "SELECT count(*) FROM pg_visibility('vacuumed') WHERE all_visible AND NOT pd_all_visible"
    for _ in range(10):
        # Its scans cause evictions.
        pair.agree()
        assert pair.reader.execute(lacking).fetchone() == (0,)


def test_eviction_goes_on_after_a_failover(pair):
    """The reader keeps its mount, and follows a writer that has been through crash recovery."""
    pair.region.command("instance", "add", "--tier", "0")
    old = wait_all(pair.region, 3)["writer"]["id"]
    pair.write("UPDATE replayed SET n = 2")
    pair.region.fault("crash-writer")
    wait_writer_other_than(pair.region, old)
    pair.writer = pair.region.connect()
    pair.write("UPDATE replayed SET n = 3; VACUUM FREEZE replayed")
    pair.agree()
    until("the new writer's changes are evicted", lambda: pair.is_evicted("replayed"), pause=1)
    pair.agree()


def test_replay_goes_on_over_evicted_pages(pair, rng, is_long):
    end = time.monotonic() + (150 if is_long else 8)
    for number in itertools.takewhile(lambda _: time.monotonic() < end, itertools.count(1)):
        change = rng.choice(REWRITES if number % 50 == 0 else CHANGES)
        pair.write(change.format(table=rng.choice(pair.tables), number=rng.randrange(12000)))
        pair.agree()
    amcheck(pair.instance["url"], all_databases=False, installs=False)
