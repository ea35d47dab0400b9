# SPDX-License-Identifier: Apache-2.0
"""A storage node whose disk is lost is replaced for good, under load, and the map of protection groups follows."""

import contextlib
import json
import shutil
import signal
import subprocess
import time

import psycopg
import pytest

from harness.bank import SETTINGS, create, transfers
from harness.region import BOREALIS, kill, moment, timestamp, until

BALLAST = "SELECT i, repeat(md5(i::text), 30) AS body FROM generate_series(1, 12000) i"


@pytest.fixture(scope="module", params=["compact", "zones"])
def region(request, make_region):
    region = make_region(layout=request.param, arguments=["--group-bytes", "4M"])
    region.up(*SETTINGS)
    region.arguments = []
    with region.connect() as connection:
        create(connection)
        connection.execute(f"CREATE TABLE ballast AS {BALLAST}")
        connection.execute("CREATE TABLE more (LIKE ballast)")

        def has_grown():
            """The driver adds a group only at its ticks, of which a fast machine leaves it few."""
            if region.cluster()["driver"]["groups"] > 2:
                return True
            connection.execute(f"INSERT INTO more {BALLAST}")
        until("the volume has three groups", has_grown, pause=0.2)
    return region


@pytest.fixture
def bank(region, seed):
    with transfers(region, seed) as bank:
        yield bank


def node_names(region):
    return [n["id"] for n in region.status()["nodes"]]


def stat(region):
    return json.loads(region.command("volume", "stat", "--json").stdout)


def recorded_groups(region):
    """What the metadata says of each group: its number and its sets."""
    with region.metadata() as database:
        rows = database.execute(
            "SELECT number, sets FROM protectionGroup WHERE volume = (SELECT volume FROM cluster) ORDER BY number")
        return {number: json.loads(sets) for number, sets in rows}


def with_twin(make_region, layout):
    """A region in which demo has several protection groups, and a clone named twin."""
    region = make_region(layout=layout, arguments=["--no-api", "--group-bytes", "8M"])
    region.up()
    with region.connect() as connection:
        connection.execute(f"CREATE TABLE ballast AS {BALLAST}")
    region.command("clone", "twin")
    return region


def lose(region, node):
    region.fault("kill-node", node)
    region.wait_nodes("down", [node])
    for path in region.directory.glob(f"storage/*/{node}"):
        shutil.rmtree(path)


def test_every_group_is_recorded(region):
    # New groups are still opened while the engine writes its checkpoint, so poll until the two agree.
    until("the metadata has every group", lambda: len(recorded_groups(region)) == region.cluster()["driver"]["groups"], 30)
    until("volume stat shows what is recorded", lambda: [g["group"] for g in stat(region)["groups"]] == list(
        recorded_groups(region)), 30)
    assert len(recorded_groups(region)) > 2
    assert all(sets == [["a1", "a2", "b1", "b2", "c1", "c2"]] for sets in recorded_groups(region).values())
    shown = stat(region)["groups"]
    assert all(g["sets"] == [["a1", "a2", "b1", "b2", "c1", "c2"]] for g in shown)


def test_a_process_takes_no_node_that_its_next_start_would_forget(region):
    role = "storage" if region.layout == "compact" else "storage-c"
    reply = region.ask({"command": "replaceNode", "node": {"node": "c1", "by": "c9", "undo": False}}, role=role)
    assert "does not list c9" in reply["error"]


def test_replace_a_lost_node(region, bank):
    """Killed, its directory erased, replaced while clients commit; then the new node is needed for the quorum."""
    lose(region, "b2")
    answer = json.loads(region.command("volume", "replace", "b2", "--json").stdout)
    assert answer["node"] == "b3" and answer["replaced"] == "b2"
    bank.wait_for_commits(30)
    region.wait("b2 is gone", lambda s: [n["id"] for n in s["nodes"]] == ["a1", "a2", "b1", "b3", "c1", "c2"], 30)
    region.wait_nodes("up", ["b3"])
    assert region.status()["faults"] == []

    bank.pause()
    region.wait_caught_up()
    figures = stat(region)
    for group in figures["groups"]:
        assert group["sets"] == [["a1", "a2", "b1", "b3", "c1", "c2"]], group
        assert {c["node"] for c in group["copies"]} == {"a1", "a2", "b1", "b3", "c1", "c2"}, group
    until("the metadata is updated", lambda: all(
        sets == [["a1", "a2", "b1", "b3", "c1", "c2"]] for sets in recorded_groups(region).values()), 30)
    verified = json.loads(region.command("volume", "verify", "--json").stdout.splitlines()[-1])
    assert verified["isSound"] and verified["copies"]["b3"] == verified["copies"]["a1"] > 0

    # With a zone away the new node is one of the four that every commit needs.
    bank.resume()
    region.fault("kill-az", "a")
    bank.wait_for_commits(30)
    region.fault("kill-node", "b3")
    region.wait("commits wait without b3", lambda s: s["clusters"][0]["status"] == "waiting", 60)
    region.heal()
    bank.wait_for_commits(20)
    bank.pause()
    bank.check()

    # The old node's name is no longer valid.
    for command in (["fault", "start-node", "b2"], ["volume", "replace", "b2"], ["volume", "replace", "b2", "--undo"]):
        result = region.command(*command, check=False)
        assert result.returncode != 0 and "b2" in result.stderr and result.stderr.rstrip().endswith(")"), result.stderr
    assert not list(region.directory.glob("storage/*/b2"))

    # And all of that is still so after a power cut.
    region.crash()
    region.up()
    assert node_names(region) == ["a1", "a2", "b1", "b3", "c1", "c2"]
    region.wait_nodes("up", ["a1", "a2", "b1", "b3", "c1", "c2"])
    bank.check()
    with region.connect() as connection:
        assert connection.execute("SELECT count(*), count(DISTINCT body) FROM ballast").fetchone() == (12000, 12000)


@contextlib.contextmanager
def replacing(region, old, new):
    """The running command of a replacement that has started. The replacement outlives the command."""
    line = [BOREALIS, "volume", "replace", old, "--data", str(region.directory)]
    with subprocess.Popen(line, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, stdin=subprocess.DEVNULL) as command:
        try:
            region.wait(f"{new} is joining", lambda s: new in [n["id"] for n in s["nodes"]], 30)
            yield command
        finally:
            command.kill()


@pytest.mark.long
def test_nodes_that_are_cut_off_do_not_count_as_working(region):
    region.fault("partition", "c")
    try:
        assert "commits would stop" in region.command("volume", "replace", "a1", check=False, timeout=60).stderr
    finally:
        region.heal()


def test_cancel_a_replacement(region, bank):
    """While the new node cannot be filled, the old one can be reinstated."""
    if region.layout == "compact":
        pytest.skip("needs a process per zone; unit tests cover cancellation in the state machine")
    region.fault("kill-az", "c")
    region.wait_nodes("down", ["c1", "c2"])
    assert "commits would stop" in region.command("volume", "replace", "a1", check=False).stderr
    with replacing(region, "c1", "c3") as command:
        bank.wait_for_commits(20)
        region.command("volume", "replace", "c1", "--undo")
        assert command.wait(60) != 0
    region.heal()
    region.wait("c3 is gone", lambda s: "c3" not in [n["id"] for n in s["nodes"]], 60)
    region.wait_nodes("up", ["c1", "c2"])
    bank.wait_for_commits(20)
    bank.pause()
    bank.check()
    region.wait_caught_up()
    assert all("c1" in group["sets"][0] and len(group["sets"]) == 1 for group in stat(region)["groups"])


@pytest.mark.long
def test_an_interrupted_cancellation_can_be_repeated(make_region):
    region = make_region(layout="zones", arguments=["--no-api"])
    region.up()
    writer = region.process("instance-demo-1")
    region.fault("kill-az", "c")
    region.wait_nodes("down", ["c1", "c2"])
    line = [BOREALIS, "volume", "replace", "c1", "--undo", "--data", str(region.directory)]
    with replacing(region, "c1", "c3"):
        assert "cannot be reinstated" in region.command("volume", "replace", "c3", "--undo", check=False).stderr
    # The cancellation waits for the writer.
    kill(writer, signal.SIGSTOP)
    try:
        for attempt in "first", "repeated":
            with subprocess.Popen(line, stderr=subprocess.PIPE, text=True) as command:
                progress = command.stderr.readline()
                command.kill()
            assert "c1 is replacing c3" in progress, attempt
    finally:
        kill(writer, signal.SIGCONT)
    region.heal()
    until("c3 is gone", lambda: "c3" not in node_names(region))
    region.wait_nodes("up", ["c1", "c2"])


def test_lost_metadata(region):
    """The copy stored with the storage nodes has everything needed except the key ring. Group 0 lists the other groups.
    """
    groups = recorded_groups(region)
    url = region.url
    region.down()
    metadata = region.directory / "metadata.sqlite"
    lost = metadata.read_bytes()
    metadata.unlink()
    region.up()
    assert region.url == url
    region.wait_nodes("up", node_names(region))
    with region.connect() as connection:
        assert connection.execute("SELECT count(*), count(DISTINCT body) FROM ballast").fetchone() == (12000, 12000)
    # The shutdown checkpoint may have opened another group.
    until("every group is recorded again", lambda: all(
        recorded_groups(region).get(number) == sets for number, sets in groups.items()), 30)
    assert region.cluster()["driver"]["groups"] >= len(groups) > 2

    # With no copy of the metadata, a new region is not created over the existing data.
    region.down()
    copies = [metadata, *region.directory.glob("storage/*/metadata.sqlite")]
    assert len(copies) == (2 if region.layout == "compact" else 4)
    for path in copies:
        path.unlink()
    result = region.up(check=False)
    assert result.returncode != 0 and str(metadata) in result.stderr and "backup" in result.stderr, result.stderr
    assert not metadata.exists()
    metadata.write_bytes(lost)
    metadata.chmod(0o600)
    region.up()
    with region.connect() as connection:
        assert connection.execute("SELECT count(*) FROM ballast").fetchone() == (12000,)


@pytest.mark.long
@pytest.mark.parametrize("layout", ["compact", "zones"])
def test_the_new_node_is_lost_during_a_replacement(make_region, layout):
    """One cluster has b3 by then, and one whose writer is cut off still has b2."""
    region = with_twin(make_region, layout)
    region.fault("partition-writer", "--cluster", "twin")
    [place] = region.directory.glob("storage/*/b2")
    lose(region, "b2")
    assert "directory of b2" in region.command("volume", "replace", "b2", "--directory", place, check=False).stderr
    cache = region.directory / "instances/demo-1/volume/b3"
    assert "temporary" in region.command("volume", "replace", "b2", "--directory", cache, check=False).stderr
    disk = region.directory / "disk"
    disk.mkdir()
    place.symlink_to(disk)
    assert "same directory" in region.command("volume", "replace", "b2", "--directory", disk, check=False).stderr
    place.unlink()
    with replacing(region, "b2", "b3"):
        until("demo has b3", lambda: all(g["sets"] == [["a1", "a2", "b1", "b3", "c1", "c2"]] for g in stat(region)["groups"]))
    assert "replace b3" in region.command("volume", "replace", "a1", check=False).stderr
    lose(region, "b3")
    with replacing(region, "b3", "b4") as command:
        region.command("fault", "heal", check=False)
        assert command.wait(120) == 0
    until("b2 and b3 are gone", lambda: node_names(region) == ["a1", "a2", "b1", "b4", "c1", "c2"])
    for cluster in "demo", "twin":
        verified = json.loads(region.command("volume", "verify", "--cluster", cluster, "--json").stdout.splitlines()[-1])
        assert verified["isSound"] and verified["copies"]["b4"] == verified["copies"]["a1"] > 0


@pytest.mark.long
@pytest.mark.parametrize("layout", ["compact", "zones"])
def test_clusters_without_a_writer_get_the_new_node(make_region, layout):
    """One cluster is paused and one has no instance. Neither keeps the replacement waiting, and neither is started for
    it."""
    region = with_twin(make_region, layout)

    def has_no_instance():
        region.perform("removeInstance", instance="twin-1")
        return not (region.directory / "instances/twin-1").exists()
    until("twin has no instance", has_no_instance)
    region.down()
    region.up("--pause-after", "1s")
    region.wait("demo is paused", lambda s: s["clusters"][0]["status"] == "paused")
    log = region.directory / "instances/demo-1/engine/postgres.log"
    starts = log.read_text().count("starting PostgreSQL")

    lose(region, "b2")
    region.command("volume", "replace", "b2")
    assert log.read_text().count("starting PostgreSQL") == starts > 0
    until("the metadata is updated", lambda: all(
        sets == [["a1", "a2", "b1", "b3", "c1", "c2"]] for sets in recorded_groups(region).values()), 30)

    # With two more nodes away, neither writer has a quorum without the new one.
    for node in "a1", "a2":
        region.fault("kill-node", node)
    region.command("instance", "add", "--cluster", "twin")
    for cluster in region.status()["clusters"]:
        with psycopg.connect(cluster["writer"]["url"], autocommit=True) as connection:
            assert connection.execute("DELETE FROM ballast WHERE body = repeat(md5(i::text), 30)").rowcount == 12000


@pytest.mark.long
def test_a_cluster_whose_creation_has_stalled_does_not_block_a_replacement(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    assert region.perform("ensureCluster", cluster="shop", engine="postgres", port=5432, superuser="app", password="correct-horse")
    assert region.perform("ensureInstance", cluster="shop", instance="shop-1", isRunning=False)
    lose(region, "b2")
    region.command("volume", "replace", "b2", timeout=120)
    assert region.perform("ensureInstance", cluster="shop", instance="shop-1")
    shop = region.wait("shop is available", lambda s: s["clusters"][1]["status"] == "available")["clusters"][1]
    # With two more nodes away, there is no quorum without the new one.
    for node in "a1", "a2":
        region.fault("kill-node", node)
    with psycopg.connect(shop["writer"]["url"], autocommit=True) as connection:
        connection.execute("CREATE TABLE committed ()")


@pytest.mark.long
def test_a_backtrack_can_be_undone_after_a_replacement(make_region):
    """Without backups, only the storage nodes have the volume that the cluster had before."""
    region = make_region(arguments=["--no-api", "--backup-days", "0", "--group-bytes", "8M"])
    region.up()
    with region.connect() as connection:
        connection.execute("CREATE TABLE early ()")
        then = time.time()
        until("the log has a later timestamp", lambda: connection.execute("TRUNCATE early") and time.time() > then + 2)
        connection.execute(f"CREATE TABLE ballast AS {BALLAST}")
    region.command("backtrack", "--to", timestamp(then))
    with region.connect() as connection:
        assert connection.execute("SELECT to_regclass('ballast')").fetchone() == (None,)
    for node in "b2", "c1":
        lose(region, node)
        region.command("volume", "replace", node)
    region.wait_nodes("up")
    region.command("backtrack", "--undo")
    with region.connect() as connection:
        assert connection.execute("DELETE FROM ballast WHERE body = repeat(md5(i::text), 30)").rowcount == 12000


@pytest.mark.long
def test_a_backtrack_is_not_undone_from_backups_during_a_replacement(make_region):
    """The volume that the cluster had before has not missed a replacement that is still under way."""
    region = make_region(layout="zones", arguments=["--no-api"])
    region.up()
    then = moment()
    with region.connect() as connection:
        connection.execute("CREATE TABLE late AS SELECT 42 AS n")
    region.command("backtrack", "--to", then)
    # The new node cannot be filled while its process is down.
    region.fault("kill-az", "c")
    region.wait_nodes("down", ["c1", "c2"])
    region.wait_available()
    with replacing(region, "c1", "c3"):
        assert "still joining" in region.command("backtrack", "--undo", check=False).stderr
    region.heal()
    until("c1 is gone", lambda: "c1" not in node_names(region))
    region.command("backtrack", "--undo")
    with region.connect() as connection:
        assert connection.execute("SELECT n FROM late").fetchone() == (42,)


@pytest.mark.long("crash", "at once")
@pytest.mark.parametrize("case", ["in a replacement", "crash", "at once"])
def test_a_zone_and_a_node_lose_their_disks(make_region, seed, case):
    """Three copies are not a write quorum, but are enough to rebuild one."""
    region = make_region(layout="zones", arguments=["--no-api", "--group-bytes", "8M"])
    region.up(*SETTINGS)
    with transfers(region, seed) as bank:
        # New commits now reach only one of the three surviving nodes.
        region.fault("kill-az", "c")
        bank.wait_for_commits(50)
        region.fault("kill-az", "a")
        region.fault("kill-node", "b1")
        for path in ["storage-a", "storage-b/b1"]:
            shutil.rmtree(region.directory / "storage" / path)
        # Otherwise b1 would restart from its zone's journal.
        (region.directory / "storage/storage-b/b1").touch()
        if case == "in a replacement":
            with replacing(region, "b1", "b3") as command:
                assert command.poll() is None
        if case == "crash":
            region.crash()
            region.command("up", "--detach", "--no-api", "--timeout", 3, check=False)
        else:
            region.command("fault", "heal", check=False)
        region.wait_nodes("up", ["a1", "a2", "b2", "c1", "c2"])
        region.wait_nodes("failed", ["b1"])
        assert "volume replace a1" in region.command("status").stdout
        assert "replace a1 first" in region.command("volume", "replace", "b1", check=False).stderr
        # The engine would stop, and its successor wait for a quorum.
        assert "no write quorum" in region.command("volume", "detach-cache", check=False, timeout=60).stderr

        def are_replaced():
            # a1 restores the quorum, even when a replacement of b1 blocks its own replacement from starting.
            for node in "a1", "b1", "a2":
                region.command("volume", "replace", node, check=False)
            return node_names(region) == ["a3", "a4", "b2", "b3", "c1", "c2"]
        until("all three are replaced", are_replaced)
        bank.wait_for_commits(10)
        bank.pause()
        bank.check()
    region.wait_caught_up()
    assert json.loads(region.command("volume", "verify", "--json").stdout.splitlines()[-1])["isSound"]


@pytest.mark.long
@pytest.mark.parametrize("crashes", [False, True])
def test_three_nodes_lose_their_layers_but_not_the_journal(make_region, seed, crashes):
    """No node of `compact` can start empty, because all share one journal."""
    region = make_region(layout="compact", arguments=["--no-api", "--group-bytes", "8M"])
    region.up(*SETTINGS)
    lost = ["a1", "a2", "b1"]
    with transfers(region, seed) as bank:
        # A backup makes every node cut layers.
        region.command("backup", "create", "layered")
        bank.wait_for_commits(50)
        for node in lost:
            lose(region, node)
        if crashes:
            region.crash()
            region.command("up", "--detach", "--no-api", "--timeout", 3, check=False)
        else:
            region.command("fault", "heal", check=False)
        region.wait_nodes("failed", lost)
        region.wait_nodes("up", ["b2", "c1", "c2"])
        assert "replace a1 first" in region.command("volume", "replace", "c1", check=False).stderr
        for node in lost:
            region.command("volume", "replace", node)
        until("the old nodes are gone", lambda: node_names(region) == ["a3", "a4", "b2", "b3", "c1", "c2"])
        bank.wait_for_commits(10)
        bank.pause()
        bank.check()
    region.wait_caught_up()
    assert json.loads(region.command("volume", "verify", "--json").stdout.splitlines()[-1])["isSound"]


@pytest.mark.long
@pytest.mark.parametrize("has_writer", [False, True])
def test_a_replacement_without_a_write_quorum_names_the_nodes_to_start(make_region, tmp_path, has_writer):
    region = make_region(layout="zones", arguments=["--no-api"])
    region.up()
    if not has_writer:
        until("the instance is gone", lambda: region.perform("removeInstance", instance="demo-1"))
        region.wait("no writer is listed", lambda s: not s["clusters"][0].get("writer"))
    region.fault("kill-az", "c")
    region.fault("kill-node", "b1")
    region.wait_nodes("down", ["b1", "c1", "c2"])
    said = tmp_path / "said"
    line = [BOREALIS, "volume", "replace", "b1", "--data", str(region.directory)]
    with said.open("w") as file, subprocess.Popen(line, stdout=file, stderr=file, stdin=subprocess.DEVNULL) as command:
        try:
            until("it names them", lambda: "start c1 or c2" in said.read_text(), 60, context=said.read_text)
        finally:
            command.kill()
            region.heal()


@pytest.mark.long
def test_a_joining_node_does_not_count_for_a_volume_that_is_not_on_it_yet(make_region):
    region = make_region(layout="zones", arguments=["--no-api"])
    region.up()
    region.fault("kill-az", "c")
    region.fault("kill-node", "b1")
    region.wait_nodes("down", ["b1", "c1", "c2"])
    line = [BOREALIS, "volume", "replace", "b1", "--data", str(region.directory)]
    with subprocess.Popen(line, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, stdin=subprocess.DEVNULL) as command:
        try:
            region.wait_nodes("up", ["b3"])
            refused = region.command("volume", "detach-cache", check=False, timeout=60)
            assert refused.returncode != 0 and "no write quorum" in refused.stderr, refused.stderr
        finally:
            command.kill()
            region.heal()
