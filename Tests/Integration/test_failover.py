# SPDX-License-Identifier: Apache-2.0
"""Readers and failover: however the writer fails, no acknowledged commit is lost and service resumes quickly."""

import concurrent.futures
import contextlib
import itertools
import signal
import threading
import time

import psycopg
import pytest

from harness.cluster import instances, wait_all
from harness.cluster import fail_over as fail_over_under
from harness.commits import TABLE, Committer
from harness.region import kill, until


@pytest.fixture(scope="module", params=["compact", "zones"])
def region(request, make_region):
    region = make_region(layout=request.param, arguments=["--no-api"])
    region.up("--readers", 1)
    region.arguments = ["--no-api"]
    with region.connect() as connection:
        connection.execute(TABLE)
    wait_all(region, 2)
    return region


def urls(region):
    return [i["url"] for i in instances(region.cluster())]


def wait_equal(region):
    """Waits until every reader has the writer's data."""
    cluster = region.cluster()
    with psycopg.connect(cluster["writer"]["url"], autocommit=True) as writer:
        wanted = writer.execute("SELECT count(*), sum(n), md5(string_agg(n::text, ',' ORDER BY n)) FROM heard").fetchone()
    for reader in cluster["readers"]:
        def read(url=reader["url"]):
            with contextlib.suppress(psycopg.Error), psycopg.connect(url, autocommit=True, connect_timeout=5) as connection:
                return connection.execute(
                    "SELECT count(*), sum(n), md5(string_agg(n::text, ',' ORDER BY n)) FROM heard").fetchone() == wanted
        until(f"{reader['id']} matches the writer", read, context=region.describe)


@contextlib.contextmanager
def committing(region):
    with region.connect() as connection:
        [(last,)] = connection.execute("SELECT coalesce(max(n), 0) FROM heard").fetchall()
    committer = Committer(urls(region), first=last + 1)
    committer.start()
    try:
        committer.wait(50)
        yield committer
    finally:
        committer.stop()


def fail_over(region, capsys, what, act):
    """Disrupts the writer under commit load, and checks that the cluster fully recovers under another writer."""
    with region.connect() as connection:
        known = Committer.numbers(connection)
    with committing(region) as committer:
        before, total, pause = fail_over_under(region, committer, act)
        committer.stop()
    with capsys.disabled():
        print(f"\n  {region.layout}, {what}: first new commit after {total:.2f} s, without commits for {pause:.2f} s ", end="")
    with region.connect() as connection:
        assert set(known) <= set(committer.numbers(connection)), f"older commits are lost\n{region.describe()}"
        committer.check(connection, known)
    return before


def test_a_reader_answers_and_catches_up(region):
    cluster = region.cluster()
    with psycopg.connect(cluster["readers"][0]["url"], autocommit=True) as reader:
        assert reader.execute("SELECT pg_is_in_recovery()").fetchone() == (True,)
        with pytest.raises(psycopg.errors.ReadOnlySqlTransaction):
            reader.execute("INSERT INTO heard (n) VALUES (0)")
    with committing(region) as committer:
        committer.wait(100)
    wait_equal(region)
    region.wait("the lag is known", lambda s: s["clusters"][0]["readers"][0].get("lagMs") is not None)
    reader_id = cluster["readers"][0]["id"]
    assert f'AuroraReplicaLag{{DBClusterIdentifier="demo",DBInstanceIdentifier="{reader_id}"}} ' in region.command(
        "status", "--metrics").stdout
    with psycopg.connect(region.url, autocommit=True) as writer:
        assert writer.execute("SELECT application_name, state FROM pg_stat_replication").fetchall() == [
            (cluster["readers"][0]["id"], "streaming")]


def test_instances_have_addresses_of_their_own(region):
    cluster = region.cluster()
    hosts = {i["host"] for i in instances(cluster)}
    assert len(hosts) == 2 and all(host.startswith("127.") for host in hosts)
    assert {i["az"] for i in instances(cluster)} == {"a", "b"}


def test_a_reader_is_added_under_load_and_removed(region, capsys):
    import json

    with committing(region) as committer:
        added = json.loads(region.command("instance", "add", "extra", "--az", "c", "--tier", 0, "--json").stdout)
        committer.wait(50)
    with capsys.disabled():
        print(f"\n  {region.layout}: a reader answers after {added['milliseconds']} ms ", end="")
    cluster = wait_all(region, 3)
    assert [(i["az"], i["tier"]) for i in cluster["readers"] if i["id"] == "extra"] == [("c", 0)]
    wait_equal(region)
    assert "belongs to demo" in region.command("instance", "remove", "extra", "--cluster", "other", check=False).stderr
    region.command("instance", "remove", "extra")
    assert len(instances(region.cluster())) == 2
    # The process's configuration file contained the master password.
    assert not (region.directory / "run/instance-extra.json").exists()


@pytest.mark.long
def test_a_writer_whose_reader_is_half_removed_is_not_removed(make_region):
    region = make_region(arguments=["--no-api"])
    region.up("--readers", 1)
    # What `instance remove` does first.
    assert region.perform("ensureInstance", cluster="demo", instance="demo-2", isRunning=False)
    region.wait("the reader has stopped", lambda status: region.cluster(status)["readers"][0]["state"] == "stopped")
    refusal = region.command("instance", "remove", "demo-1", check=False)
    assert "only running instance" in refusal.stderr, refusal.stdout
    region.command("instance", "add")
    for name in "demo-1", "demo-2":
        region.command("instance", "remove", name)
    assert wait_all(region, 1)["writer"]["id"] == "demo-3"


@pytest.mark.long
@pytest.mark.parametrize("layout", ["compact", "zones"])
def test_an_interrupted_removal_finishes_by_itself(make_region, tmp_path, layout):
    region = make_region(layout=layout, arguments=["--no-api"])
    crash = tmp_path / "crash"
    environment = {"BOREALIS_SUPERVISOR_CRASH": str(crash)}
    region.up("--readers", 1, environment=environment)
    wait_all(region, 2)
    assert region.perform("ensureInstance", cluster="demo", instance="resting", isRunning=False)
    crash.write_text("instance-stopping")
    region.command("instance", "remove", "demo-2", check=False)
    until("the supervisor has exited", lambda: region.supervisor() is None)
    region.up(check=False)
    status = region.wait("the reader is gone", lambda status: "demo-2" not in region.cluster(status)["instances"])
    assert region.cluster(status)["instances"] == ["demo-1", "resting"]
    assert not (region.directory / "instances/demo-2").exists()


@pytest.mark.long
def test_a_reader_starts_from_the_settings_that_the_api_gave_the_writer(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    given = {"max_files_per_process": "2000", "work_mem": "7MB", "lock_timeout": "9s"}
    assert region.perform("ensureInstance", cluster="demo", instance="demo-1", generation=1, settings=given)
    region.command("instance", "add", "--set", "work_mem=8MB")
    [reader] = wait_all(region, 2)["readers"]

    def shown():
        with psycopg.connect(reader["url"]) as connection:
            return [connection.execute(f"SHOW {name}").fetchone()[0] for name in given]

    assert shown() == ["2000", "8MB", "9s"]
    assert region.perform("configureInstance", instance=reader["id"], settings={}, replaced=["lock_timeout"])
    until("the setting is reset", lambda: shown()[2] == "0")
    assert shown() == ["2000", "8MB", "0"]


@pytest.mark.long
def test_a_reader_of_up_starts_from_the_settings_that_the_api_gave_the_writer(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    assert region.perform("ensureInstance", cluster="demo", instance="demo-1", generation=1, settings={"work_mem": "7MB"})
    region.down()
    region.up("--readers", 1)
    with psycopg.connect(wait_all(region, 2)["readers"][0]["url"]) as connection:
        assert connection.execute("SHOW work_mem").fetchone() == ("7MB",)


def test_failover_on_request(region, capsys):
    def act(before):
        target = before["readers"][0]["id"]
        region.command("failover", "--target", target)
        assert region.cluster()["writer"]["id"] == target
        # The command returns only when the new writer takes writes.
        with psycopg.connect(region.url) as connection:
            assert connection.execute("SELECT pg_is_in_recovery()").fetchone() == (False,)

    fail_over(region, capsys, "on request", act)
    wait_all(region, 2)
    wait_equal(region)


def test_the_replication_password_is_in_no_setting(region):
    """The server logs a setting that changes, and a principal with read-only access can download the log."""
    with psycopg.connect(region.cluster()["readers"][0]["url"]) as reader:
        [source] = reader.execute("SHOW primary_conninfo").fetchone()
    assert "rdsrepladmin" in source and "password=" not in source


def test_failover_when_the_engine_is_killed(region, capsys):
    before = fail_over(region, capsys, "SIGKILL of the engine", lambda before: kill(before["writer"]["pid"]))
    assert [i["id"] for i in wait_all(region, 2)["readers"]] == [before["writer"]["id"]]
    wait_equal(region)


def test_failover_when_the_process_is_killed(region, capsys):
    if region.layout == "compact":
        pytest.skip("the storage nodes are in the same process")
    fail_over(
        region, capsys, "SIGKILL of the instance's process",
        lambda before: kill(region.process(f"instance-{before['writer']['id']}")))
    wait_all(region, 2)
    wait_equal(region)


@pytest.mark.long("compact")
def test_a_frozen_writer_that_wakes_up_commits_nothing(region, capsys):
    held = psycopg.connect(region.url)
    held.execute("INSERT INTO heard (n) VALUES (-1)")
    outcome = []

    def commit():
        """Blocks in the frozen server and continues when the server resumes."""
        try:
            held.commit()
            outcome.append("committed")
        except psycopg.Error as error:
            outcome.append(f"refused: {error}")

    thread = threading.Thread(target=commit, daemon=True)

    def act(before):
        region.fault("freeze-writer")
        thread.start()

    before = fail_over(region, capsys, "SIGSTOP", act)
    region.heal()
    until("the old writer's client gets a response", lambda: outcome, context=region.describe)
    assert outcome[0].startswith("refused"), outcome
    assert [i["id"] for i in wait_all(region, 2)["readers"]] == [before["writer"]["id"]]
    with region.connect() as connection:
        assert connection.execute("SELECT count(*) FROM heard WHERE n = -1").fetchone() == (0,)
    wait_equal(region)


@pytest.mark.long
def test_a_machine_that_has_slept_keeps_its_writer(region):
    """All processes freeze for longer than the timeout for an unresponsive writer, and the writer resumes last."""
    if region.layout == "compact":
        pytest.skip("all instances share one process")
    before = wait_all(region, 2)
    writer, reader = (region.process(f"instance-{i['id']}") for i in instances(before))
    sleepers = [region.process("supervisor"), reader, writer]
    for pid in sleepers:
        kill(pid, signal.SIGSTOP)
    time.sleep(6)
    for pid in sleepers:
        kill(pid, signal.SIGCONT)
        time.sleep(1)
    with region.connect() as connection:
        connection.execute("INSERT INTO heard (n) VALUES (-10)")
    assert wait_all(region, 2)["writer"]["pid"] == before["writer"]["pid"]


@pytest.mark.long("zones")
def test_failover_when_the_writer_is_cut_off(region, capsys):
    fail_over(region, capsys, "partition", lambda before: region.fault("partition-writer"))
    region.heal()
    wait_all(region, 2)
    wait_equal(region)


@pytest.mark.long
def test_failover_when_a_cut_off_writer_has_run_out_of_sessions(make_region):
    """Its clients' commits hang and their retries fill it, so it answers the heartbeat with an error."""
    region = make_region(layout="zones", arguments=["--no-api", "--set", "max_connections=12"])
    region.up("--readers", 1)
    url = wait_all(region, 2)["writer"]["url"]
    with contextlib.ExitStack() as clients:
        clients.callback(region.down)
        first = clients.enter_context(contextlib.closing(region.connect()))
        region.fault("partition-writer")

        def is_replaced():
            with contextlib.suppress(psycopg.OperationalError):
                while True:
                    clients.enter_context(contextlib.closing(psycopg.connect(url, connect_timeout=2)))
            return region.cluster()["writer"]["id"] == "demo-2"
        first.pgconn.send_query(b"CREATE TABLE hanging ()")
        until("the reader is promoted", is_replaced, 30, context=region.describe)
        region.heal()


@pytest.mark.long
def test_heartbeats_do_not_use_up_the_sessions_during_a_storage_outage(make_region):
    region = make_region(arguments=["--no-api"])
    region.up("--readers", 1)
    wait_all(region, 2)
    with region.connect() as connection:
        for node in "a1", "b1", "c1":
            region.fault("kill-node", node)
        # Time for five heartbeats to be given up.
        connection.execute("SELECT pg_sleep(12)")
        [sessions] = connection.execute("SELECT count(*) FROM pg_stat_activity WHERE application_name = 'borealis'").fetchone()
    region.heal()
    assert sessions <= 2
    with psycopg.connect(wait_all(region, 2)["readers"][0]["url"], autocommit=True) as reader:
        [healed] = reader.execute("SELECT now()").fetchone()
        until("heartbeats resume", lambda: reader.execute("SELECT pg_last_xact_replay_timestamp() > %s", [healed]).fetchone()[0])
    assert region.cluster()["writer"]["id"] == "demo-1"
    region.down()


@pytest.mark.long
def test_slow_commits_do_not_trigger_a_failover(region):
    """Each commit outlasts the writer's commit probe, but the log advances, so another writer would do no better."""
    before = wait_all(region, 2)
    with region.connect() as connection:
        for zone in "abc":
            region.fault("slow-disk", zone, "--ms", 2500)
        # Together they exceed the timeouts that detect a frozen writer and a stuck one.
        end, numbers = time.monotonic() + 75, itertools.count(-1, -1)
        while time.monotonic() < end:
            connection.execute("INSERT INTO heard (n) VALUES (%s)", (next(numbers),))
        for zone in "abc":
            region.fault("slow-disk", zone, "--ms", 0)
        connection.execute("DELETE FROM heard WHERE n < 0")
    after = wait_all(region, 2)
    assert after["writer"]["id"] == before["writer"]["id"], region.describe()
    assert after.get("failover") == before.get("failover")
    wait_equal(region)


@pytest.mark.long
def test_disks_that_stall_for_longer_than_the_timeout_do_not_trigger_a_failover(region):
    """The log stands still, and the reader reaches all nodes. So does the writer, though not behind its commits."""
    before = wait_all(region, 2)
    with region.connect() as connection:
        for zone in "abc":
            region.fault("slow-disk", zone, "--ms", 12000)
        try:
            connection.execute("INSERT INTO heard (n) VALUES (-1)")
        finally:
            region.heal()
        connection.execute("DELETE FROM heard WHERE n < 0")
    after = wait_all(region, 2)
    assert after["writer"]["id"] == before["writer"]["id"], region.describe()
    assert after.get("failover") == before.get("failover")
    wait_equal(region)


@pytest.mark.long("compact")
def test_failover_when_a_zone_is_lost(region, capsys):
    before = fail_over(region, capsys, "loss of the zone", lambda before: region.fault("kill-az", before["writer"]["az"]))
    assert region.cluster()["writer"]["az"] != before["writer"]["az"]
    region.heal()
    region.wait_nodes()
    wait_all(region, 2)
    wait_equal(region)


def test_without_a_reader_the_writer_starts_again(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    with region.connect() as connection:
        connection.execute(TABLE)
    with committing(region) as committer:
        kill(region.writer_pid())
        committer.wait(50)
        committer.stop()
    with region.connect() as connection:
        committer.check(connection)
    assert region.cluster()["writer"]["id"] == "demo-1"
    result = region.command("failover", check=False)
    assert result.returncode != 0 and "no available reader" in result.stderr


STEPS = ["before-decision", "decided", "roles-written", "old-stopped", "new-told", "new-available", "completed"]


@pytest.mark.long
def test_the_supervisor_dies_at_every_step_of_a_failover(make_region, tmp_path):
    """A recorded decision stands. The next supervisor repeats everything else."""
    region = make_region(layout="zones", arguments=["--no-api"])
    crash = tmp_path / "crash"
    environment = {"BOREALIS_SUPERVISOR_CRASH": str(crash)}
    region.up("--readers", 1, environment=environment)
    with region.connect() as connection:
        connection.execute(TABLE)
    for number, step in enumerate(STEPS):
        with region.connect() as connection:
            connection.execute("INSERT INTO heard (n) VALUES (%s)", (number,))
        before = wait_all(region, 2)
        crash.write_text(step)
        region.command("failover", check=False)
        until(f"the supervisor has exited at {step}", lambda: region.supervisor() is None)
        region.up(environment=environment)
        after = wait_all(region, 2)
        if step == "before-decision":
            assert after["writer"]["id"] == before["writer"]["id"]
        else:
            assert after["writer"]["id"] == before["readers"][0]["id"], step
            assert after["failover"]["isComplete"], step
        with region.connect() as connection:
            assert Committer.numbers(connection) == list(range(number + 1)), step
    wait_equal(region)


@pytest.mark.long
def test_dropping_the_cache_does_not_trigger_a_failover(make_region):
    region = make_region(arguments=["--no-api"])
    region.up("--readers", 1)
    writer = wait_all(region, 2)["writer"]["id"]
    region.command("volume", "detach-cache")
    cluster = wait_all(region, 2)
    assert cluster["writer"]["id"] == writer and "failover" not in cluster


@pytest.mark.long
def test_a_target_that_is_stopped_during_the_failover_stays_stopped(make_region):
    region = make_region(arguments=["--no-api"])
    region.up("--readers", 1)
    target = {"cluster": "demo", "instance": wait_all(region, 2)["readers"][0]["id"]}
    assert region.perform("failover", **target, reason="a test")
    assert region.perform("ensureInstance", **target, isRunning=False)
    # The new writer's command is resent after five seconds.
    time.sleep(7)
    region.wait("the writer is stopped", lambda s: s["clusters"][0]["status"] == "stopped")
    assert region.perform("ensureInstance", **target)
    assert wait_all(region, 2)["writer"]["id"] == target["instance"]


@pytest.mark.long
def test_commands_do_not_wait_for_a_zone_that_is_known_to_be_frozen(make_region):
    region = make_region(layout="zones", arguments=["--no-api"])
    region.up()
    hung = region.process("storage-c")
    kill(hung, signal.SIGSTOP)
    try:
        region.wait("the zone is known to be frozen", lambda status: any(
            node.get("reason") == "its process does not answer" for node in status["nodes"]))
        region.command("instance", "add", "--az", "b")
        assert not region.has_logged("cannot send settings")
    finally:
        kill(hung, signal.SIGCONT)
    region.wait_caught_up()


@pytest.mark.long
def test_a_frozen_reader_is_not_promoted_after_a_stall_of_the_supervisor(make_region):
    region = make_region(layout="zones", arguments=["--no-api"])
    region.up("--readers", 1)
    wait_all(region, 2)
    reader = region.process("instance-demo-2")
    kill(reader, signal.SIGSTOP)
    try:
        time.sleep(7)  # the freeze, which exceeds the limit of 5 s
        supervisor = region.supervisor()
        kill(supervisor, signal.SIGSTOP)
        time.sleep(1.5)  # the stall
        kill(supervisor, signal.SIGCONT)
        assert "has no available reader" in region.command("failover", "--timeout", 0, check=False).stderr
    finally:
        kill(reader, signal.SIGCONT)


@pytest.mark.long
def test_an_order_that_a_hung_zone_has_delayed_does_not_undo_a_failover(make_region):
    region = make_region(layout="zones", arguments=["--no-api"])
    region.up("--readers", 1)
    [reader] = wait_all(region, 2)["readers"]
    writer, hung = region.writer_pid(), region.process("storage-c")
    kill(hung, signal.SIGSTOP)
    try:
        order = threading.Thread(target=lambda: region.perform("configureInstance", instance=reader["id"], settings={"work_mem": "7MB"}))
        order.start()
        settings = region.directory / f"run/instance-{reader['id']}.json"
        until("the order waits for the hung zone", lambda: "7MB" in settings.read_text())
        kill(writer)
        order.join()
    finally:
        kill(hung, signal.SIGCONT)

    def serves():
        with contextlib.suppress(psycopg.Error), psycopg.connect(reader["url"], connect_timeout=5) as connection:
            return connection.execute("SELECT current_setting('work_mem'), pg_is_in_recovery()").fetchone() == ("7MB", False)
    until("the new writer has the setting", serves)
    assert wait_all(region, 2)["writer"]["id"] == reader["id"]


@pytest.mark.long
def test_the_reason_for_a_killed_writer_quotes_no_log_line(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    region.command("instance", "add")
    wait_all(region, 2)
    region.fault("crash-writer")
    status = region.wait("the failover has a reason", lambda s: "signal 9" in str(s))
    assert "signal 9:" not in str(status)


@pytest.mark.long
def test_commands_that_need_a_write_quorum_are_refused_without_one(make_region):
    region = make_region()
    region.up("--readers", 1)
    before, rds = wait_all(region, 2), region.aws()
    region.fault("partition", "c")
    region.fault("kill-node", "a1")
    says = "no write quorum without the storage nodes a1, c1, c2"
    until("the API knows the cluster", lambda: rds.describe_db_clusters()["DBClusters"])
    with pytest.raises(rds.exceptions.InvalidDBClusterStateFault, match=says):
        rds.failover_db_cluster(DBClusterIdentifier="demo")

    def last_line(command):
        return region.command(*command.split(), check=False, timeout=100).stderr.splitlines()[-1]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        lines = list(pool.map(
            last_line, ["failover", "clone twin", "volume detach-cache", "backtrack --to 1s", "instance remove demo-1"]))
    for line in lines + [last_line("upgrade --to 99")]:
        assert line.startswith("borealis: error: ") and says in line, line
    region.heal()
    after = wait_all(region, 2)
    assert after["writer"]["pid"] == before["writer"]["pid"] and "failover" not in after
