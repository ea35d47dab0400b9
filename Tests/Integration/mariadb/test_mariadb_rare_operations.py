# SPDX-License-Identifier: Apache-2.0
"""Operations in which MariaDB uses its files in unusual ways, on a cold cache and with a reader."""

import pytest

from harness.cluster import drop_cache, wait_all
from harness.region import until
from maria_bank import check_tables
from maria_compare import compare, contents

pytestmark = pytest.mark.long

COLUMNS = "(id INT PRIMARY KEY, body VARCHAR(1000) NOT NULL)"


def rows(count):
    return f"SELECT seq, REPEAT(MD5(seq), 30) FROM seq_1_to_{count}"


def start(make_maria, *arguments):
    region = make_maria(arguments=["--no-api"])
    region.up("--set", "log_bin=on", *arguments)
    with region.connect() as connection:
        connection.execute("CREATE DATABASE t")
    return region


def run(region, *statements):
    """Returns the rows of the last statement. REPAIR and the like report their errors as rows."""
    with region.connect("t") as connection:
        for statement in statements:
            found = connection.execute(statement)
            assert not any("error" in row or "Error" in row for row in found or []), (statement, found)
        return found


def add_reader(region):
    region.command("instance", "add")
    return wait_all(region, 2)["readers"][0]


def agree(region):
    """Returns the contents that all instances have."""
    cluster = wait_all(region, 2)
    assert not compare(cluster["writer"]["url"], cluster["readers"][0]["url"])
    with region.connect() as connection:
        return contents(connection)


def check_survival(region, reader):
    """The reader has followed without a remount, and neither a crash nor a cold cache changes anything."""
    before = agree(region)
    assert region.cluster()["readers"][0]["pid"] == reader["pid"], region.describe()
    region.crash_engine()
    assert agree(region) == before
    drop_cache(region, 2)
    assert agree(region) == before
    check_tables(region.url, ["t"])


def test_undo_tablespaces_are_truncated(make_maria):
    region = start(
        make_maria, "--set", "innodb_undo_tablespaces=3", "--set", "innodb_undo_log_truncate=on",
        "--set", "innodb_max_undo_log_size=10M")
    assert run(region, f"CREATE TABLE a {COLUMNS}", f"INSERT INTO a {rows(4000)}",
               "SELECT @@innodb_undo_tablespaces") == [("3",)]
    drop_cache(region, 1)
    reader = add_reader(region)
    run(region, "BEGIN", *5 * ["UPDATE a SET body = REPEAT(MD5(body), 30)"], "COMMIT")

    def is_truncated():
        # Each write also wakes the purge.
        return run(region, "UPDATE a SET body = MD5(body) WHERE id = 1",
                   "SHOW GLOBAL STATUS LIKE 'Innodb_undo_truncations'")[0][1] != "0"
    until("an undo tablespace is truncated", is_truncated, 60)
    run(region, "UPDATE a SET body = REVERSE(body)")
    check_survival(region, reader)


def test_the_holes_of_a_page_compressed_table_survive_eviction(make_maria):
    region = start(make_maria, "--cache-bytes", "16M", "--set", "innodb_buffer_pool_size=8M")
    run(region, f"CREATE TABLE a {COLUMNS} PAGE_COMPRESSED=1", f"INSERT INTO a {rows(20000)}")
    drop_cache(region, 1)
    reader = add_reader(region)
    # The pages grow over their holes, and shrink again.
    for body in "HEX(RANDOM_BYTES(480))", "REPEAT(MD5(body), 30)":
        run(region, f"UPDATE a SET body = {body} WHERE id % 2 = 0")
        agree(region)
    assert run(region, "SHOW GLOBAL STATUS LIKE 'Innodb_num_pages_page_compressed'")[0][1] != "0"
    until("something is evicted", lambda: region.cluster()["driver"]["evictedBytes"], 60)
    check_survival(region, reader)


def test_tables_of_other_engines_are_rebuilt_from_a_cold_cache(make_maria):
    region = start(make_maria)
    for engine in "Aria", "MyISAM":
        run(region, f"CREATE TABLE {engine} {COLUMNS} ENGINE={engine}", f"INSERT INTO {engine} {rows(3000)}",
            f"CREATE INDEX b ON {engine} (body(40))", f"DELETE FROM {engine} WHERE id % 3 = 0")
    run(region, "CREATE TABLE csv (id INT NOT NULL, body TEXT NOT NULL) ENGINE=CSV", f"INSERT INTO csv {rows(3000)}")
    drop_cache(region, 1)
    # Before there is a reader, which this would remount.
    run(region, "UPDATE csv SET body = 'changed' WHERE id % 500 = 0", "DELETE FROM csv WHERE id % 1000 = 1")
    assert run(region, "SELECT COUNT(*), SUM(body = REPEAT(MD5(id), 30)) FROM csv") == [("2997", "2991")]
    add_reader(region)
    before = agree(region)
    for statement in "OPTIMIZE TABLE {}", "REPAIR TABLE {}, csv", "REPAIR TABLE {} EXTENDED", "REPAIR TABLE {} USE_FRM":
        drop_cache(region, 2)
        reader = region.cluster()["readers"][0]
        run(region, statement.format("Aria, MyISAM"))
        assert agree(region) == before, statement
    check_survival(region, reader)


def test_tablespaces_are_exported_discarded_and_exchanged(make_maria):
    region = start(make_maria)
    ranges = "PARTITION low VALUES LESS THAN (2000), PARTITION high VALUES LESS THAN MAXVALUE"
    run(region, f"CREATE TABLE parts {COLUMNS} PARTITION BY RANGE (id) ({ranges})", f"INSERT INTO parts {rows(4000)}")
    for table in "exported", "discarded", "exchanged":
        run(region, f"CREATE TABLE {table} {COLUMNS}", f"INSERT INTO {table} {rows(1000)}")
    add_reader(region)
    drop_cache(region, 2)
    halves = "PARTITION middle VALUES LESS THAN (3000), PARTITION high VALUES LESS THAN MAXVALUE"
    run(region, "FLUSH TABLES exported, parts FOR EXPORT", "UNLOCK TABLES", "ALTER TABLE discarded DISCARD TABLESPACE",
        "ALTER TABLE parts EXCHANGE PARTITION low WITH TABLE exchanged",
        f"ALTER TABLE parts REORGANIZE PARTITION high INTO ({halves})")
    # Recovery and a new reader have to do without the discarded tablespace.
    region.crash_engine()
    [reader] = wait_all(region, 2)["readers"]
    region.command("instance", "add")
    cluster = wait_all(region, 3)
    run(region, "DROP TABLE discarded")
    assert run(region, "SELECT COUNT(*) FROM parts UNION ALL SELECT COUNT(*) FROM exchanged") == [("3001",), ("1999",)]
    [new] = [other for other in cluster["readers"] if other["id"] != reader["id"]]
    assert not compare(cluster["writer"]["url"], new["url"])
    region.command("instance", "remove", new["id"])
    check_survival(region, reader)
