# SPDX-License-Identifier: Apache-2.0
"""Clusters that are restored, cloned or backtracked while a zone is down, and get their last two copies later."""

import concurrent.futures

import psycopg
import pytest

from harness.cluster import verify, wait_members
from harness.region import moment, until
from test_replace import lose

pytestmark = pytest.mark.long
ROWS = 12000


def filled(make_region, layout):
    """A region whose cluster has several protection groups."""
    # The API's reconciler would restart an instance that `set_running` stops without its knowledge.
    region = make_region(layout=layout, arguments=["--no-api"])
    region.up("--group-bytes", "16M")
    with region.connect() as connection:
        connection.execute(f"CREATE TABLE t AS SELECT i, repeat(md5(i::text), 30) AS body FROM generate_series(1, {ROWS}) i")
    # A group is opened in the background.
    until("there are several groups", lambda: len(wait_members(region, "demo", "a1 a2 b1 b2 c1 c2")) > 1)
    return region


def restored_without_zone_c(make_region, layout):
    """A region with the cluster `copy`."""
    region = filled(make_region, layout)
    region.command("backup", "create", "first")
    region.fault("kill-az", "c")
    region.command("backup", "restore", "copy", "--snapshot", "first")
    assert len(wait_members(region, "copy", "a1 a2 b1 b2")) > 1
    return region


def copy(region):
    return next(cluster for cluster in region.status()["clusters"] if cluster["id"] == "copy")


def set_running(region, running):
    assert region.perform("ensureInstance", cluster="copy", instance="copy-1", isRunning=running)
    if not running:
        until("the cluster has stopped", lambda: copy(region)["status"] == "stopped")


def check_without_zone_b(region):
    """A quorum then needs both late members."""
    until("the cluster is available", lambda: copy(region)["status"] == "available")
    verify(region, "copy")
    region.fault("kill-az", "b")
    with psycopg.connect(copy(region)["writer"]["url"], autocommit=True) as connection:
        assert connection.execute("DELETE FROM t WHERE body = repeat(md5(i::text), 30)").rowcount == ROWS


@pytest.mark.parametrize("layout", ["compact", "zones"])
def test_the_zone_returns(make_region, layout):
    region = restored_without_zone_c(make_region, layout)
    result = region.command("volume", "verify", "--cluster", "copy", check=False)
    assert result.returncode != 0 and "does not have six copies" in result.stderr
    assert "copy: 4 of 6 copies are up" in region.command("status").stdout
    region.heal()
    wait_members(region, "copy", "a1 a2 b1 b2 c1 c2")
    check_without_zone_b(region)


@pytest.mark.parametrize("layout", ["compact", "zones"])
def test_the_zone_returns_while_there_is_no_writer(make_region, layout):
    region = restored_without_zone_c(make_region, layout)
    set_running(region, False)
    region.heal()
    wait_members(region, "copy", "a1 a2 b1 b2 c1 c2")
    set_running(region, True)
    check_without_zone_b(region)


@pytest.mark.parametrize("layout", ["compact", "zones"])
def test_a_clone_is_made_and_backtracked_without_a_zone(make_region, layout):
    region = filled(make_region, layout)
    region.fault("kill-az", "c")
    region.command("clone", "copy", "--cluster", "demo")
    assert len(wait_members(region, "copy", "a1 a2 b1 b2")) > 1
    then = moment()
    with psycopg.connect(copy(region)["writer"]["url"], autocommit=True) as connection:
        connection.execute("DROP TABLE t")
    result = region.command("backtrack", "--cluster", "copy", "--to", then)
    assert "only in the backups" not in result.stdout + result.stderr
    region.heal()
    wait_members(region, "copy", "a1 a2 b1 b2 c1 c2")
    check_without_zone_b(region)


def test_a_zone_is_lost_during_a_clone(make_region):
    region = filled(make_region, "zones")

    def volumes(node):
        return {path.name for path in region.directory.glob(f"storage/*/{node}/vol-*")}

    # Each group then takes seconds, so the zone fails between the first and the last.
    region.fault("slow-disk", "c", "--ms", "1000")
    before = volumes("c1")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        cloning = pool.submit(region.command, "clone", "copy", "--cluster", "demo")
        abandoned = until("the clone has begun", lambda: volumes("c1") - before)
        region.fault("kill-az", "c")
        assert "cloning again without c1, c2" in cloning.result().stderr
    assert len(wait_members(region, "copy", "a1 a2 b1 b2")) > 1
    region.heal()
    wait_members(region, "copy", "a1 a2 b1 b2 c1 c2")
    until("the first attempt is deleted", lambda: not abandoned & volumes("??"))
    check_without_zone_b(region)


def test_the_absent_nodes_are_replaced(make_region):
    region = restored_without_zone_c(make_region, "compact")
    for node in "c1", "c2":
        region.command("volume", "replace", node)
    wait_members(region, "copy", "a1 a2 b1 b2 c3 c4")
    check_without_zone_b(region)


@pytest.mark.parametrize("layout", ["compact", "zones"])
@pytest.mark.parametrize("has_writer", [True, False])
def test_one_of_the_four_copies_is_lost(make_region, layout, has_writer):
    """The other three and the returning zone rebuild the write quorum."""
    region = restored_without_zone_c(make_region, layout)
    set_running(region, has_writer)
    lose(region, "a2")
    region.heal()
    wait_members(region, "copy", "a1 a2 b1 b2 c1 c2")
    region.command("volume", "replace", "a2")
    wait_members(region, "copy", "a1 a3 b1 b2 c1 c2")
    set_running(region, True)
    check_without_zone_b(region)


def test_a_stalled_creation_with_vacancies_gets_the_new_node(make_region):
    region = restored_without_zone_c(make_region, "compact")
    volume = copy(region)["volume"]
    with region.metadata() as database:
        until("the vacancies are recorded", lambda: database.execute(
            "SELECT 1 FROM protectionGroup WHERE volume = ? AND number = 0 AND sets NOT LIKE '%c1%'", [volume]).fetchall())
        set_running(region, False)
        region.down()
        # As if it had stopped before the supervisor learned that the volume is filled.
        database.execute("UPDATE cluster SET state = 'creating' WHERE id = 'copy'")
    region.up()
    region.command("volume", "replace", "b2")
    until("b2 is gone", lambda: "b2" not in [node["id"] for node in region.status()["nodes"]])
    set_running(region, True)
    wait_members(region, "copy", "a1 a2 b1 b3 c1 c2")
