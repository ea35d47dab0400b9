# SPDX-License-Identifier: Apache-2.0
"""Storage features that other tests use one at a time: growth, clones, backtrack, repair, removal and replacement."""

import concurrent.futures
import json

import psycopg
import pytest

from harness.cluster import remove, verify, wait_members
from harness.region import moment, until
from test_clone import clone, strays
from test_replace import BALLAST, lose, node_names, replacing, with_twin

pytestmark = [pytest.mark.long, pytest.mark.parametrize("layout", ["compact", "zones"])]


def cluster(region, name):
    return next(cluster for cluster in region.status()["clusters"] if cluster["id"] == name)


def groups(region, name):
    return json.loads(region.command("volume", "stat", "--cluster", name, "--json").stdout)["groups"]


def grow(region, name):
    """Fills the table `grown` until the cluster has two more protection groups."""
    before = len(groups(region, name))
    with psycopg.connect(cluster(region, name)["writer"]["url"], autocommit=True) as connection:
        connection.execute(f"CREATE TABLE grown AS {BALLAST}")
        until("there are more groups", lambda: connection.execute(f"INSERT INTO grown {BALLAST}") and len(
            groups(region, name)) >= before + 2)


def rewrite(region, name, table):
    """Checks every row of a table, and commits to all the groups that hold it."""
    until(f"{name} is available", lambda: cluster(region, name)["status"] == "available")
    with psycopg.connect(cluster(region, name)["writer"]["url"], autocommit=True) as connection:
        rows, distinct = connection.execute(f"SELECT count(*), count(DISTINCT i) FROM {table}").fetchone()
        assert distinct == 12000 and rows % 12000 == 0
        assert connection.execute(f"DELETE FROM {table} WHERE body = repeat(md5(i::text), 30)").rowcount == rows
        connection.execute("CHECKPOINT")


def test_groups_that_were_opened_on_the_new_node_return_to_the_old_one(make_region, layout):
    """The old node lacks those groups, and its segments of the others are stale."""
    region = with_twin(make_region, layout)
    # This keeps the replacement from ending.
    region.fault("partition-writer", "--cluster", "twin")
    with replacing(region, "b2", "b3"):
        wait_members(region, "demo", "a1 a2 b1 b3 c1 c2")
        grow(region, "demo")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        undo = pool.submit(region.command, "volume", "replace", "b2", "--undo")
        wait_members(region, "demo", "a1 a2 b1 b2 c1 c2")
        region.heal()
        undo.result()
    until("b3 is gone", lambda: "b3" not in node_names(region))
    for name in "demo", "twin":
        verify(region, name)
    for node in "a1", "a2":
        region.fault("kill-node", node)
    rewrite(region, "demo", "grown")


def test_a_backtrack_without_a_zone_goes_back_to_before_some_groups(make_region, layout):
    """The new volume has those groups empty, and the returning zone has to join them too."""
    region = make_region(layout=layout, arguments=["--no-api", "--group-bytes", "8M"])
    region.up()
    with region.connect() as connection:
        connection.execute(f"CREATE TABLE ballast AS {BALLAST}")
    then = moment()
    grow(region, "demo")
    region.fault("kill-az", "c")
    region.wait_nodes("down", ["c1", "c2"])
    region.wait_available()
    region.command("backtrack", "--to", then)
    # This fails if the table is still there. The new files get the ids of those that were discarded.
    grow(region, "demo")
    region.heal()
    wait_members(region, "demo", "a1 a2 b1 b2 c1 c2")
    verify(region, "demo")
    for node in "b1", "b2":
        region.fault("kill-node", node)
    for table in "ballast", "grown":
        rewrite(region, "demo", table)


def test_damage_in_a_shared_layer_is_repaired_in_every_volume(make_region, layout):
    region = with_twin(make_region, layout)
    shared = [path for path in region.directory.glob("storage/*/a1/vol-*/g*/layer-*") if path.stat().st_nlink > 1]
    with max(shared, key=lambda path: path.stat().st_size).open("r+b") as layer:
        middle = layer.seek(0, 2) // 2
        layer.seek(middle)
        byte = layer.read(1)[0]
        layer.seek(middle)
        layer.write(bytes([byte ^ 1]))
    # The damage has not been noticed, so this clone inherits it.
    clone(region, "third", "twin")
    for name in "demo", "twin", "third":
        verify(region, name)
    rewrite(region, "third", "ballast")


def test_the_source_of_a_clone_is_removed_during_a_replacement(make_region, layout):
    region = with_twin(make_region, layout)
    clone(region, "third", "twin")
    lose(region, "b2")
    # This keeps the replacement from ending.
    region.fault("partition-writer", "--cluster", "demo")
    with replacing(region, "b2", "b3"):
        remove(region, "twin")
        region.command("fault", "heal", check=False)
        until("b2 is gone", lambda: "b2" not in node_names(region))
    until("the volume is gone", lambda: not strays(region), context=lambda: strays(region))
    verify(region, "third")
    for node in "a1", "a2":
        region.fault("kill-node", node)
    rewrite(region, "third", "ballast")
