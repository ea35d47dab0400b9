# SPDX-License-Identifier: Apache-2.0
"""Real faults on real processes, under load, in both layouts: work either continues or is reported as waiting, and
nothing is lost."""

import concurrent.futures
import contextlib
import fcntl
import json
import os
import pathlib
import re
import signal
import subprocess
import threading
import time

import psycopg
import pytest

from harness.bank import SETTINGS, create, transfers
from harness.refusal import refuse
from harness.region import free_port, is_alive, kill, until

NODES = ["a1", "a2", "b1", "b2", "c1", "c2"]


@pytest.fixture(scope="module", params=["compact", "zones"])
def region(request, make_region):
    region = make_region(layout=request.param)
    region.up(*SETTINGS)
    with region.connect() as connection:
        create(connection)
    return region


@pytest.fixture
def bank(region, seed):
    """Each test has a bank of its own, with an account table that starts anew."""
    region.heal()
    region.wait_available()
    with transfers(region, seed) as bank:
        yield bank
        region.heal()
        region.wait_available()
        region.wait_nodes()
        bank.wait_for_commits(10)
        bank.pause()
        bank.check()
        assert getattr(bank, "may_break", False) or not any(c.errors for c in bank.clients), [c.errors for c in bank.clients]
        region.wait_caught_up()


def commits_stand_still(bank, seconds=3):
    """No commit is acknowledged. Those that were under way may finish first."""
    time.sleep(1)
    before = bank.commits
    time.sleep(seconds)
    return bank.commits == before


def waits_and_says_so(region, bank):
    """Below the write quorum, nothing is acknowledged, the engine stays up, and status reports the wait and its reason.
    """
    status = region.wait("status says that commits wait", lambda s: s["clusters"][0]["status"] == "waiting", 60)
    assert commits_stand_still(bank)
    reason = region.cluster()["reason"]
    assert "4 of 6" in reason, reason
    return status


@pytest.mark.long("zones")
def test_kill_one_node(region, bank):
    region.fault("kill-node", "b2")
    region.wait_nodes("down", ["b2"])
    region.fault("kill-node", "b2")
    assert region.status()["faults"] == ["kill-node b2"]
    bank.wait_for_commits(50)
    region.wait_available()
    region.heal()
    region.wait_nodes("up")
    assert region.status()["faults"] == []
    region.wait_caught_up()


@pytest.mark.long
def test_start_node(region, bank):
    region.fault("kill-node", "c1")
    region.wait_nodes("down", ["c1"])
    bank.wait_for_commits(30)
    region.fault("start-node", "c1")
    region.wait_nodes("up", ["c1"])
    region.wait_caught_up()
    assert region.status()["faults"] == []


@pytest.mark.long
def test_two_nodes_anywhere(region, bank, rng):
    nodes = rng.sample(NODES, 2)
    for node in nodes:
        region.fault("kill-node", node)
    region.wait_nodes("down", nodes)
    bank.wait_for_commits(50)


@pytest.mark.long
def test_kill_zone(region, bank):
    """Losing a zone keeps writes going."""
    storage = {p["role"]: p["pid"] for p in region.status()["processes"]}
    region.fault("kill-az", "a")
    region.wait_nodes("down", ["a1", "a2"])
    bank.wait_for_commits(50)
    region.wait_available()
    if region.layout == "zones":
        status = region.status()
        [lost] = [p for p in status["processes"] if p["role"] == "storage-a"]
        assert lost["pid"] is None
        assert {p["role"]: p["pid"] for p in status["processes"] if p["role"] != "storage-a"} == {
            role: pid for role, pid in storage.items() if role != "storage-a"}
    region.heal()
    region.wait_nodes("up")
    region.wait_caught_up()


@pytest.mark.long("compact")
def test_heal_at_once(region, bank):
    """`heal` succeeds the first time, however soon after the kill it comes."""
    for zone in "abc":
        region.fault("kill-az", zone)
        region.fault("kill-node", "a1" if zone != "a" else "b1")
        region.fault("heal")
        region.wait_nodes("up")
        bank.wait_for_commits(5)


def test_zone_and_a_node(region, bank):
    """Below the write quorum commits wait, status says why, and they go on after the heal."""
    region.fault("kill-az", "c")
    bank.wait_for_commits(20)
    region.fault("kill-node", "a2")
    waits_and_says_so(region, bank)
    with region.connect() as connection:
        assert connection.execute("SELECT count(*) FROM account").fetchone()[0] > 0, "reads go on"
    region.heal()
    bank.wait_for_commits(30)


@pytest.mark.long
def test_a_waiting_commit_is_neither_lost_nor_acknowledged_early(region, bank):
    """One commit, watched from its start to its end through an outage."""
    bank.pause()
    with region.connect() as connection:
        connection.execute("CREATE TABLE IF NOT EXISTS patient (id int)")
        connection.execute("TRUNCATE patient")
    for node in ["a1", "b1", "c1"]:
        region.fault("kill-node", node)
    done = threading.Event()

    def commit():
        with psycopg.connect(bank.url, autocommit=True) as connection:
            connection.execute("INSERT INTO patient VALUES (1)")
        done.set()

    thread = threading.Thread(target=commit, daemon=True)
    thread.start()
    region.wait("status says that commits wait", lambda s: s["clusters"][0]["status"] == "waiting", 60)
    assert not done.wait(3)
    region.fault("start-node", "b1")
    assert done.wait(100), region.describe()
    thread.join(10)
    region.heal()
    with region.connect() as connection:
        assert connection.execute("SELECT count(*) FROM patient").fetchone() == (1,)
    bank.resume()


@pytest.mark.long
def test_partition(region, bank):
    region.fault("partition", "b")
    bank.wait_for_commits(50)
    region.heal()
    region.wait_caught_up()


@pytest.mark.long("compact")
def test_partition_below_quorum(region, bank):
    region.fault("partition", "b")
    region.fault("kill-node", "c2")
    waits_and_says_so(region, bank)
    assert "3 of 6 copies are up" in region.command("status").stdout
    region.heal()
    bank.wait_for_commits(20)


@pytest.mark.long
def test_a_fault_ends_with_the_process_that_holds_it(region, bank):
    bank.may_break = True
    region.fault("kill-node", "b2")
    if region.layout == "compact":
        region.fault("kill-az", "a")
        region.fault("partition-writer")
    kill(next(node["pid"] for node in region.status()["nodes"] if node["id"] == "b1"))
    region.wait("the fault is no longer listed", lambda status: status["faults"] == [], 60)
    region.wait_nodes("up")
    bank.wait_for_commits(20)


@pytest.mark.long
def test_slow_disk(region, bank):
    for zone in "abc":
        region.fault("slow-disk", zone, "--ms", "200")
    assert "slow-disk c --ms 200" in region.status()["faults"]
    bank.wait_for_commits(15)
    with region.connect() as connection:
        # A lower bound is safe: a busy machine can only make the commit slower.
        began = time.monotonic()
        connection.execute("CREATE TABLE slow AS SELECT 1")
        assert time.monotonic() - began >= 0.2, "a commit waits for a flush"
    for zone in "abc":
        region.fault("slow-disk", zone, "--ms", "0")
    assert region.status()["faults"] == []
    # Healing ends a delay that is under way.
    for zone in "abc":
        region.fault("slow-disk", zone, "--ms", "60000")
    region.wait_reason("commits wait")
    region.fault("heal")
    bank.wait_for_commits(15)


@pytest.mark.long("compact")
def test_crash_writer(region, bank):
    bank.may_break = True
    region.crash_engine()
    bank.wait_for_commits(20)


@pytest.mark.long
def test_a_crash_is_logged_without_the_slow_lookup_of_symbols(region, bank):
    bank.may_break = True
    log, pid = region.directory / f"logs/{region.driver_role}.log", region.process(region.driver_role)
    kill(pid, signal.SIGILL)
    until("the backtrace is complete", lambda: "Backtrace took" in log.read_text())
    # Unlike a real trap, the signal is not raised again.
    kill(pid)
    assert " in borealis" not in log.read_text()
    bank.wait_for_commits(20)


def test_a_lone_writer_takes_its_volume_back_from_an_intruder(region, bank):
    """The intruder is a second process with the same settings, but a directory and a port of its own."""
    if region.layout == "compact":
        pytest.skip("needs a process per instance")
    bank.may_break = True
    bank.pause()
    text = (region.directory / "run/instance-demo-1.json").read_text()
    settings = json.loads(text.replace("run/instance-demo-1", "run/intruder").replace("instances/demo-1", "instances/intruder"))
    settings["instances"][0]["engine"]["port"] = free_port()
    (region.directory / "instances/intruder").mkdir(0o711)
    path = region.directory / "run/intruder.json"
    path.write_text(json.dumps(settings))
    before = region.cluster()["epoch"]
    with subprocess.Popen(["timeout", "120", region.program, "instance", "--config", path], stderr=subprocess.PIPE, text=True) as intruder:
        # It has taken the volume by either line. No supervisor would confirm a slow attach.
        assert any("started" in line and "program" in line or "to confirm" in line for line in intruder.stderr)
        intruder.terminate()
    bank.resume()
    bank.wait_for_commits(20)
    assert region.cluster()["epoch"] > before + 1


@pytest.mark.long
def test_crash_during_an_outage(region, bank):
    """The engine dies while commits wait. Those recovered when the quorum returns were not acknowledged earlier.

    The outage outlasts the driver's timeout for draining the engine's remaining writes.
    """
    bank.may_break = True
    region.fault("kill-az", "a")
    region.fault("kill-node", "b1")
    waits_and_says_so(region, bank)
    region.fault("crash-writer")
    region.wait_reason("taking over: needs answers from 4 of 6 nodes; missing: a1, a2, b1")
    assert commits_stand_still(bank)
    region.heal()
    region.wait_available()
    bank.wait_for_commits(20)


@pytest.mark.long
def test_a_writer_that_was_slow_to_attach_waits_for_the_supervisor(make_region):
    """It may have been replaced meanwhile, and only the supervisor knows."""
    region = make_region(layout="zones", arguments=["--no-api"])
    region.up()
    zones = [region.process("storage-b"), region.process("storage-c")]
    supervisor = region.process("supervisor")

    def writer():
        return region.ask({"command": "instances"}, role="instance-demo-1")["process"]["instances"][0]
    try:
        for pid in zones:
            kill(pid, signal.SIGSTOP)
        kill(region.process("instance-demo-1"))
        region.wait_reason("taking over: needs answers from 4 of 6 nodes")
        kill(supervisor, signal.SIGSTOP)
        until("the attach has been slow", lambda: writer()["watch"].get("answeringMilliseconds", 0) > 3000)
        for pid in zones:
            kill(pid, signal.SIGCONT)
        until("the writer asks for its role", lambda: writer()["watch"].get("isFenced") or writer().get("enginePid"))
        assert not writer().get("enginePid")
    finally:
        for pid in [*zones, supervisor]:
            kill(pid, signal.SIGCONT)
    region.wait_available()


@pytest.mark.long
def test_a_stall_of_the_supervisor_does_not_show_as_silent_processes(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    supervisor = region.supervisor()
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        # The requests race with the reports that have queued up.
        for _ in range(4):
            kill(supervisor, signal.SIGSTOP)
            try:
                answers = [pool.submit(region.status) for _ in range(8)]
                time.sleep(2.5)  # the stall
            finally:
                kill(supervisor, signal.SIGCONT)
            assert {region.cluster(answer.result())["status"] for answer in answers} == {"available"}


@pytest.mark.long
def test_a_fault_without_a_target_is_refused(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    for node in "a1", "b1", "c1":
        region.fault("kill-node", node)
    refuse(region, "corrupt", "a1", command="fault", says="a1 is stopped")
    # An engine that leaves no unfinished writes is restarted without a takeover. The restarted one does leave some.
    region.fault("crash-writer")
    region.wait("the new engine's writes wait", lambda status: "commits wait" in region.cluster(status).get("reason", "")
                and region.cluster(status)["writer"].get("pid"))
    region.fault("crash-writer")
    region.wait_reason("taking over: needs answers from 4 of 6 nodes")
    refuse(region, "freeze-writer", command="fault", says="no engine running")
    assert "freeze-writer" not in str(region.status()["faults"])
    region.heal()


@pytest.mark.long("zones")
def test_corrupt_and_repair(region, bank):
    """Corrupt data is never served: the node detects it and fetches a peer's copy while commits continue."""
    with region.connect() as connection:
        # A volume with something in layers.
        connection.execute("CREATE TABLE IF NOT EXISTS ballast AS SELECT i, repeat(md5(i::text), 30) FROM generate_series(1, 30000) i")
    region.fault("corrupt", "a1", "--blocks", "10")
    bank.wait_for_commits(30)

    # The first pass may find damage. Once it is repaired, all six copies agree.
    def clean():
        return region.command("volume", "verify", check=False).returncode == 0
    until("all copies agree", clean, 120, 1, context=lambda: region.command("volume", "verify", check=False).stdout)
    assert json.loads(region.command("volume", "stat", "--json").stdout)["repaired"] > 0
    with region.connect() as connection:
        assert connection.execute("SELECT count(*), count(DISTINCT repeat) FROM ballast").fetchone() == (30000, 30000)


@pytest.mark.long
@pytest.mark.parametrize("layout", ["compact", "zones"])
def test_many_groups_share_the_memory_for_the_log(make_region, layout):
    """No group has a layer's worth of log, all together have more than the limit: commits must not wait for ever."""
    region = make_region(layout=layout, arguments=["--group-bytes", "1M", "--journal-bytes", "16M"])
    region.up()
    with region.connect(options="-c statement_timeout=150s") as connection:
        # The driver adds a group only at its ticks, of which a fast machine leaves it few.
        for number in range(500):
            if number >= 12 and region.cluster()["driver"]["groups"] > 4:
                break
            connection.execute(
                f"CREATE TABLE part_{number} AS SELECT i, repeat(md5(i::text), 30) AS body FROM generate_series(1, 4000) i")
        assert connection.execute("SELECT count(DISTINCT body) FROM part_11").fetchone() == (4000,)
    assert region.cluster()["driver"]["groups"] > 4
    region.wait_caught_up()


@pytest.mark.long
@pytest.mark.parametrize("layout", ["compact", "zones"])
def test_sessions_that_wait_to_commit_end_with_the_region(make_region, layout):
    """One holds the WAL lock and aborts on EIO. The others wait for that lock, where they ignore the postmaster."""
    region = make_region(layout=layout)
    region.up("--no-api")
    with contextlib.ExitStack() as stack:
        watcher, *sessions = [stack.enter_context(contextlib.closing(region.connect())) for _ in range(4)]
        watcher.execute("CREATE TABLE t (n int)")
        for session in sessions:
            session.execute("INSERT INTO t VALUES (0)")
        pids = [session.info.backend_pid for session in sessions]
        waiting = "SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'LWLock' AND pid = ANY(%s)"
        watcher.execute(waiting, [pids])
        stack.callback(lambda: [kill(pid) for pid in pids if region.is_cwd_of(pid)])
        kill(region.process(region.driver_role), signal.SIGSTOP)
        for session in sessions:
            session.pgconn.send_query(b"INSERT INTO t VALUES (1)")
        until("two sessions wait for a lock", lambda: watcher.execute(waiting, [pids]).fetchone()[0] >= 2)
        kill(region.supervisor())
        until("the backends have exited", lambda: not any(map(is_alive, pids)), 20)
    region.up("--no-api")


def waits_for_pipe(task):
    with contextlib.suppress(OSError):
        return "pipe_write" in (task / "wchan").read_text()


@pytest.mark.long
@pytest.mark.parametrize("stream", ["stdout", "stderr"])
def test_a_region_stops_while_nobody_reads_its_output(make_region, stream):
    region = make_region()
    region.up("--no-api")
    region.down()
    reader, writer = os.pipe()
    os.write(writer, bytes(fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ)))
    line = [region.program, "up", "--no-api", "--data", region.directory]
    with subprocess.Popen(line, **{"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL, stream: writer}) as up:
        try:
            region.wait_available()
            engine = region.writer_pid()
            tasks = pathlib.Path(f"/proc/{up.pid}/task")
            until("it waits for the pipe", lambda: any(waits_for_pipe(task) for task in tasks.iterdir()), 30)
            up.terminate()
            until("the engine has exited", lambda: not is_alive(engine), 30)
            assert up.wait(60) == 0
        finally:
            os.close(reader)
            os.close(writer)
            up.kill()


@pytest.mark.long
def test_a_second_request_to_stop_does_not_abort_the_shutdown(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    engine = region.writer_pid()
    kill(engine, signal.SIGSTOP)
    for _ in range(2):
        assert region.ask({"command": "stop"})["ok"]
        region.wait("the writer is stopping", lambda status: region.cluster(status)["status"] == "stopping", 20)
    kill(engine, signal.SIGCONT)
    until("the supervisor has exited", lambda: region.supervisor() is None)
    assert "database system is shut down" in (region.directory / "instances/demo-1/engine/postgres.log").read_text()


@pytest.mark.long
def test_down_fails_if_the_supervisor_is_killed_meanwhile(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    engine = region.writer_pid()
    kill(engine, signal.SIGSTOP)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        down = pool.submit(region.command, "down", check=False)
        try:
            region.wait("the writer is stopping", lambda status: region.cluster(status)["status"] == "stopping", 20)
            kill(region.supervisor())
        finally:
            kill(engine, signal.SIGCONT)
    result = down.result()
    assert result.returncode != 0 and "before it had shut the region down" in result.stderr, result


@pytest.fixture
def recovering(make_region):
    """A region, its writer's log, and the id of the writer's recovery process, which is frozen."""
    region = make_region(arguments=["--no-api"])
    region.up()
    with region.connect() as connection:
        connection.execute("CREATE TABLE long AS SELECT generate_series(1, 2000000) AS n")
    log = region.directory / "instances/demo-1/engine/postgres.log"
    region.fault("crash-writer")
    redo = until("recovery has begun", lambda: re.search(r"\[(\d+)\] LOG:  redo starts", log.read_text()), pause=0.002)
    kill(int(redo[1]), signal.SIGSTOP)
    return region, log, int(redo[1])


@pytest.mark.long
def test_an_engine_that_hangs_when_stopped_during_startup_is_killed(recovering):
    """MariaDB can hang by itself at that moment."""
    region, _, _ = recovering
    region.command("volume", "detach-cache", "--timeout", 60)
    with region.connect() as connection:
        assert connection.execute("SELECT count(*) FROM long").fetchone() == (2000000,)


@pytest.mark.long
def test_the_log_of_an_engine_that_is_not_serving_is_rotated(recovering):
    _, log, frozen = recovering
    try:
        with log.open("a") as file:
            file.write("noise\n" * (3 << 20))
        until("the log is rotated", lambda: log.stat().st_size < 16 << 20, 30)
        assert "redo starts" in log.with_suffix(".log.1").read_text()
    finally:
        kill(frozen, signal.SIGCONT)


@pytest.mark.long
def test_a_writer_that_was_stopped_during_crash_recovery_takes_writes_again(recovering):
    """PostgreSQL then records the same state as a standby does."""
    region, log, frozen = recovering
    region.ask({"command": "stop"})
    until("the engine is told", lambda: "shutdown request" in log.read_text(), pause=0.01)
    kill(frozen, signal.SIGCONT)
    until("the supervisor has exited", lambda: region.supervisor() is None)
    region.up()
    assert "was shut down in recovery" in log.read_text()
    with region.connect() as connection:
        connection.execute("INSERT INTO long VALUES (0)")
        assert connection.execute("SELECT count(*) FROM long").fetchone() == (2000001,)


@pytest.mark.long
@pytest.mark.parametrize("kind", ["physical", "logical"])
def test_a_hung_replication_client_does_not_hold_up_a_restart(make_region, kind):
    region = make_region(arguments=["--no-api"])
    region.up("--set", "wal_sender_timeout=0", "--set", "wal_level=logical")
    with region.connect() as connection, region.connect(replication="database") as hung:
        connection.execute("CREATE UNLOGGED TABLE kept AS SELECT 1")
        if kind == "logical":
            connection.execute("SELECT pg_create_logical_replication_slot('hung', 'test_decoding')")
        [lsn] = connection.execute("SELECT pg_current_wal_flush_lsn()").fetchone()
        source = "SLOT hung LOGICAL" if kind == "logical" else ""
        hung.pgconn.send_query(f"START_REPLICATION {source} {lsn}".encode())
        streams = "SELECT FROM pg_stat_replication WHERE state = 'streaming'"
        until("it streams", lambda: connection.execute(streams).rowcount)
        # More than the socket holds.
        connection.execute("CREATE TABLE unconfirmed AS SELECT repeat('x', 1000) FROM generate_series(1, 30000)")
        engine = region.writer_pid()
        region.command("volume", "detach-cache")
        region.wait_engine(other_than=engine)
        hung.close()
    with region.connect() as connection:
        assert connection.execute("TABLE kept").fetchall() == [(1,)], "the shutdown was clean"
