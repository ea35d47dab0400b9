# SPDX-License-Identifier: Apache-2.0
"""Clones: a new cluster starts with a busy cluster's data and shares its layers, but the two are independent. A
backtrack turns a cluster into a clone of its earlier state."""

import concurrent.futures
import contextlib
import json
import signal

import psycopg
import pytest

from harness.bank import SETTINGS, Bank, create, invariants
from harness.cluster import instances, remove, verify, wait_all
from harness.region import Failed, amcheck, cluster_command, kill, moment, until


@pytest.fixture(scope="module", params=["compact", pytest.param("zones", marks=pytest.mark.long)])
def region(request, make_region, tmp_path_factory):
    """A region whose supervisor tests can crash at chosen steps."""
    # Small protection groups, so that there are several.
    region = make_region(layout=request.param, arguments=["--no-api", "--group-bytes", "8M"])
    region.crash_file = tmp_path_factory.mktemp("crash") / "step"
    region.environment = {"BOREALIS_SUPERVISOR_CRASH": str(region.crash_file)}
    region.up(*SETTINGS, environment=region.environment)
    with region.connect() as connection:
        create(connection)
        connection.execute("CREATE TABLE big AS SELECT i AS id, md5(i::text) AS body FROM generate_series(1, 100000) i")
        connection.execute("CREATE INDEX ON big (body)")
    return region


def clone(region, name, source="demo"):
    """Returns the URL of the new cluster."""
    return json.loads(region.command("clone", name, "--cluster", source, "--json").stdout)["url"]


def strays(region):
    """Volumes that belong to no cluster, in the metadata or on the nodes' disks."""
    with region.metadata() as database:
        known = {volume for volume, in database.execute("SELECT id FROM volume")}
        used = {volume for volume, in database.execute("SELECT volume FROM cluster")}
    return (known | {path.name for path in region.directory.glob("storage/*/??/vol-*")}) - used


def test_a_clone_of_a_busy_cluster(region, seed):
    """A clone has everything acknowledged before it was requested and nothing sent after it completed. It uses no extra
    disk space for old data."""
    bank = Bank(region, seed, plain=3, two_phase=1, tables=1, databases=0)
    try:
        bank.start()
        bank.wait_for_commits(100)
        before = bank.mark()
        url = clone(region, "first")
        after = bank.mark()
        with psycopg.connect(url, autocommit=True) as connection:
            problems = invariants(connection) + bank.compare_prefix(connection, before, after)
            assert not problems, "\n".join(problems)
            assert connection.execute("SELECT count(*), count(DISTINCT body) FROM big").fetchone() == (100000, 100000)
            connection.execute("DROP TABLE big")
        amcheck(url)
        assert any(path.stat().st_nlink > 1 for path in region.directory.glob("storage/*/a1/vol-*/g*/layer-*"))
        bank.wait_for_commits(50)
        bank.pause()
        bank.check()
        with region.connect() as connection:
            assert connection.execute("SELECT count(*) FROM big").fetchone() == (100000,)
        remove(region, "first")
    finally:
        bank.stop()


@pytest.mark.long
def test_a_clone_outlives_its_source_and_a_node(region):
    source, url = clone(region, "second"), clone(region, "third", "second")
    with psycopg.connect(source, autocommit=True) as connection:
        connection.execute("UPDATE big SET body = ''")
    remove(region, "second")
    until("the volume is gone", lambda: not strays(region))
    verify(region, "third")
    region.command("volume", "replace", "b2")
    verify(region, "third")
    with psycopg.connect(url, autocommit=True) as connection:
        assert connection.execute("SELECT count(*), count(DISTINCT body) FROM big").fetchone() == (100000, 100000)
        connection.execute("INSERT INTO big VALUES (0, '')")
    amcheck(url)
    remove(region, "third")


@pytest.mark.long
def test_a_clone_of_a_cluster_that_has_lost_its_last_instance(region):
    """The API accepts a clone while the source's instance is being deleted."""
    with psycopg.connect(clone(region, "bare"), autocommit=True) as connection:
        connection.execute("CREATE TABLE newest AS SELECT 42 AS n")
    until("the instance is gone", lambda: region.perform("removeInstance", instance="bare-1") and not any(
        "bare-1" in cluster["instances"] for cluster in region.status()["clusters"]))
    with psycopg.connect(clone(region, "heir", "bare")) as connection:
        assert connection.execute("SELECT n FROM newest").fetchone() == (42,)
    remove(region, "bare")
    remove(region, "heir")


@pytest.mark.long
def test_a_clone_gives_an_absent_node_time_to_return(region):
    """If the requester stops waiting, nothing is left of the clone."""
    region.fault("kill-node", "c1")
    region.wait_nodes("down", ["c1"])
    wish = cluster_command("ensureCluster", cluster="impatient", restore={"source": "demo", "isClone": True})
    assert "c1" in region.ask(wish)["progress"]
    region.heal()
    clone(region, "patient")
    remove(region, "patient")
    until("nothing is left", lambda: not strays(region))
    assert "impatient" not in [cluster["id"] for cluster in region.status()["clusters"]]


@pytest.mark.long("compact-clone-begun")
@pytest.mark.parametrize("step", ["clone-begun", "clone-made"])
def test_a_supervisor_crash_during_a_clone_leaves_nothing_behind(region, step):
    region.crash_file.write_text(step)
    assert region.command("clone", "late", check=False).returncode != 0
    until(f"the supervisor has exited at {step}", lambda: region.supervisor() is None)
    region.up(environment=region.environment)
    until("nothing is left", lambda: not strays(region))
    clone(region, "late")
    remove(region, "late")


def go_back(region, *arguments):
    """Returns when the cluster accepts connections again."""
    region.command("backtrack", "--cluster", "demo", *arguments)


def test_a_busy_cluster_backtracks_in_place(region, seed):
    """It has the commits up to the target time and none later, its reader follows, and the backtrack can be undone."""
    region.command("instance", "add")
    with region.connect() as connection:
        connection.execute("TRUNCATE ledger")
        connection.execute("UPDATE account SET balance = 1000")
    bank = Bank(region, f"{seed} back", plain=3, two_phase=1, tables=0, databases=0)
    try:
        bank.start()
        bank.wait_for_commits(50)
        before = bank.mark()
        then = moment()
        after = bank.mark()
        bank.wait_for_commits(50)
    finally:
        bank.stop()
    with region.connect() as connection:
        connection.execute("DROP TABLE big")
    go_back(region, "--to", then)
    with region.connect() as connection:
        problems = invariants(connection) + bank.compare_prefix(connection, before, after)
        assert not problems, "\n".join(problems)
        assert connection.execute("SELECT count(*), count(DISTINCT body) FROM big").fetchone() == (100000, 100000)
        connection.execute("CREATE TABLE later AS SELECT 1 AS n")
    amcheck(region.url)

    # Times before a backtrack and between backtracks are valid targets too.
    later = moment()
    # No writer will resend the former volume's durable LSN to the nodes.
    region.down()
    region.up(environment=region.environment)
    go_back(region, "--undo")
    with region.connect() as connection, pytest.raises(psycopg.errors.UndefinedTable):
        connection.execute("SELECT * FROM big")
    go_back(region, "--to", later)

    def followed(status):
        [reader] = status["clusters"][0]["readers"]
        with contextlib.suppress(psycopg.Error), psycopg.connect(reader["url"], connect_timeout=10) as connection:
            return connection.execute("SELECT n FROM later").fetchall() == [(1,), (2,)]
    with region.connect() as connection:
        connection.execute("INSERT INTO later VALUES (2)")
    region.wait("the reader has caught up", followed)


def test_a_clone_whose_instance_name_is_taken_is_not_created(region):
    region.command("instance", "add", "taken-1", "--cluster", "demo")
    try:
        with pytest.raises(Failed, match="demo already has an instance taken-1"):
            clone(region, "taken")
        assert "taken" not in [cluster["id"] for cluster in region.status()["clusters"]]
    finally:
        region.command("instance", "remove", "taken-1")


def test_a_clone_whose_name_is_too_long_for_its_sockets_is_not_created(region):
    name = "x" * 61
    with pytest.raises(Failed, match="characters shorter"):
        clone(region, name)
    assert name not in [cluster["id"] for cluster in region.status()["clusters"]]


@pytest.mark.long
@pytest.mark.parametrize("command", [["clone"], ["backup", "create"], ["instance", "add"]], ids=lambda words: words[0])
def test_only_one_of_two_concurrent_commands_gets_a_name(make_region, command):
    region = make_region(arguments=["--no-api"])
    region.up()
    region.command("clone", "other")
    # Two requests for the same snapshot are one. Two for the same instance may differ in their options.
    sources = ["demo", "demo" if "instance" in command else "other"]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        results = list(pool.map(lambda source: region.command(*command, "same", "--cluster", source, check=False), sources))
    [refusal] = [result.stderr for result in results if result.returncode != 0]
    assert "choose another name" in refusal
    region.down()


def test_invalid_backtrack_times_are_refused(region):
    for arguments, says in [
        (["--to", "2999-01-01T00:00:00Z"], "in the future"), (["--to", "2020-01-01T00:00:00Z"], "choose another time after"),
        ([], "either --to or --undo")]:
        with pytest.raises(Failed, match=says):
            go_back(region, *arguments)


@pytest.mark.parametrize("step, count", [
    ("exchange-stopped", 2), pytest.param("exchange-decided", 1, marks=pytest.mark.long)])
def test_a_supervisor_crash_during_a_backtrack(region, step, count):
    """The cluster is either unchanged or fully backtracked."""
    with region.connect() as connection:
        connection.execute("CREATE TABLE IF NOT EXISTS crossing (n int)")
        connection.execute("TRUNCATE crossing")
        connection.execute("INSERT INTO crossing VALUES (1)")
        then = moment()
        connection.execute("INSERT INTO crossing VALUES (2)")
    region.crash_file.write_text(step)
    assert region.command("backtrack", "--to", then, check=False).returncode != 0
    until(f"the supervisor has exited at {step}", lambda: region.supervisor() is None)
    region.up(environment=region.environment)
    with region.connect() as connection:
        assert connection.execute("SELECT count(*) FROM crossing").fetchone() == (count,)


def is_paused(region):
    with region.metadata() as database:
        return database.execute("SELECT isPaused FROM cluster WHERE id = 'demo'").fetchone() == (1,)


@pytest.mark.long
def test_an_order_does_not_wait_for_a_backtrack(region):
    """An instance that is added while the engines stop starts with the others."""
    region.wait_available()
    with contextlib.closing(region.connect()) as connection, concurrent.futures.ThreadPoolExecutor() as pool:
        connection.execute("CREATE TABLE meanwhile (n int)")
        then, backend = moment(), connection.info.backend_pid
        # The engine's shutdown waits for this process.
        kill(backend, signal.SIGSTOP)
        try:
            backtrack = pool.submit(go_back, region, "--to", then)
            until("the backtrack stops the engines", lambda: is_paused(region))
            assert region.perform("ensureInstance", cluster="demo", instance="meanwhile")
            assert is_paused(region)
        finally:
            kill(backend, signal.SIGCONT)
        backtrack.result()
    region.wait("the new reader serves", lambda status: any(
        (reader["id"], reader["state"]) == ("meanwhile", "available") for reader in region.cluster(status)["readers"]))
    region.command("instance", "remove", "meanwhile")


@pytest.mark.long
def test_the_writer_of_a_paused_cluster_can_be_removed(make_region):
    """The removal needs a reader to fail over to, so it must not keep the instances from resuming."""
    region = make_region(arguments=["--no-api"])
    region.up()
    region.command("instance", "add")
    assert region.perform("setPause", cluster="demo", pauseSeconds=5)
    until("the cluster is paused", lambda: is_paused(region) and region.writer_pid() is None)
    region.command("instance", "remove", "demo-1")
    assert region.cluster()["instances"] == ["demo-2"]


@pytest.mark.long
def test_a_subscriber_whose_publisher_is_down_does_not_pause(make_region):
    """Nothing would resume it. Its clone, whose subscription is disabled, shows how long to wait."""
    region = make_region(arguments=["--no-api"])
    region.up()
    with region.connect() as connection:
        connection.execute(
            "CREATE SUBSCRIPTION s CONNECTION 'host=127.0.0.1 port=1' PUBLICATION p WITH (connect = false)")
        connection.execute("ALTER SUBSCRIPTION s ENABLE")
    region.command("clone", "idle", "--cluster", "demo")
    for name, seconds in [("demo", 1), ("idle", 5)]:
        assert region.perform("setPause", cluster=name, pauseSeconds=seconds)

    def statuses():
        return {cluster["id"]: cluster["status"] for cluster in region.status()["clusters"]}
    until("the clone is paused", lambda: statuses()["idle"] == "paused")
    assert statuses()["demo"] == "available"


@pytest.mark.long
def test_a_command_waits_for_a_resume_that_is_under_way(make_region):
    region = make_region(arguments=["--no-api"])
    region.up("--readers", 1)
    assert region.perform("setPause", cluster="demo", pauseSeconds=5)
    until("the cluster is paused", lambda: is_paused(region) and not any(i["pid"] for i in instances(region.cluster())))
    assert region.perform("setPause", cluster="demo", pauseSeconds=0)
    until("the resume has begun", lambda: not is_paused(region), pause=0.005)
    assert region.perform("failover", cluster="demo", reason="a test")


@pytest.mark.long
def test_a_backtrack_does_not_wait_for_a_frozen_reader(make_region):
    region = make_region(layout="zones", arguments=["--no-api"])
    region.up()
    region.command("instance", "add")
    reader = wait_all(region, 2)["readers"][0]["id"]
    with region.connect() as connection:
        connection.execute("CREATE TABLE kept ()")
        then = moment()
        connection.execute("DROP TABLE kept")
    kill(region.process(f"instance-{reader}"), signal.SIGSTOP)
    region.command("backtrack", "--to", then, timeout=60)
    with region.connect() as connection:
        connection.execute("TABLE kept")


@pytest.mark.long
def test_a_clone_repairs_a_layer_that_is_missing_on_one_node(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    region.command("clone", "first")
    first = min(region.directory.glob("storage/*/b2/vol-*/*/layer-*"), key=lambda path: path.stat().st_mtime)
    for layer in region.directory.glob(f"storage/*/b2/vol-*/{first.parent.name}/{first.name}"):
        layer.unlink()
    with psycopg.connect(clone(region, "second")) as connection:
        assert connection.execute("SELECT 1").fetchone() == (1,)
    verify(region, "second")


@pytest.mark.long
def test_a_clone_can_leave_out_a_setting_of_its_source(make_region):
    region = make_region(arguments=["--no-api"])
    region.up("--set", "work_mem=7MB", "--set", "geqo_effort=7")
    assert "no saved setting geqo (" in region.command("clone", "spare", "--unset", "geqo", check=False).stderr
    url = json.loads(region.command("clone", "spare", "--unset", "Work_Mem", "--json").stdout)["url"]
    with psycopg.connect(url) as connection:
        assert [connection.execute(f"SHOW {name}").fetchone()[0] for name in ("work_mem", "geqo_effort")] == ["4MB", "7"]
