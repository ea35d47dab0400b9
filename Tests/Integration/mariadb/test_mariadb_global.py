# SPDX-License-Identifier: Apache-2.0
"""A MariaDB cluster in two regions. The tests build on each other, as those of `test_global.py` do."""

import contextlib
import json
import subprocess
import threading

import pytest

from harness.region import until
from harness.regions import AWAY, HOME, THIRD, Regions
from maria_bank import Bank, create
from maria_commits import SCHEMA, MariaCommitter
from maria_compare import compare, covers
from maria_wire import Connection, Lost, ServerError

# A column of SHOW SLAVE STATUS.
GTID_IO_POS = 43


@pytest.fixture(scope="module")
def regions(make_maria):
    regions = Regions(make_maria, MariaCommitter)
    regions.introduce()
    return regions


@pytest.fixture
def committer(regions):
    committer = regions.commit()
    yield committer
    committer.stop()


def agree(regions, primary, secondary, kind="writer"):
    """Compares row by row, including definitions, accounts and prepared transactions."""
    regions.wait_same()
    assert compare(regions.url(primary), regions.url(secondary, kind)) == []


def volumes(regions):
    return [regions.status(name)["volume"] for name in regions.rds]


def test_a_secondary_cluster_is_an_exact_copy_of_one_under_load(regions, seed):
    with regions.connect(HOME) as connection:
        create(connection)
        for statement in SCHEMA:
            connection.execute(statement)
        # A dump would round the one and leave out the other.
        connection.execute("CREATE TABLE commits.exact AS SELECT CAST(1.2345678 AS FLOAT) AS f")
        stored = connection.value("SELECT f + 0e0 FROM commits.exact")
        for statement in ["XA START 'c99-0'", "INSERT INTO commits.heard (n) VALUES (0)", "XA END 'c99-0'", "XA PREPARE 'c99-0'"]:
            connection.execute(statement)
    bank = Bank(regions.by_name[HOME], seed, plain=2, xa=1)
    bank.start()
    try:
        regions.spread("aurora-mysql")
        bank.wait_for_commits(100)
    finally:
        bank.stop()
    agree(regions, HOME, AWAY)
    with regions.connect(AWAY) as connection:
        assert connection.value("SELECT f + 0e0 FROM commits.exact") == stored != "1.23457"
        assert "c99-0" in [row[3] for row in connection.execute("XA RECOVER")]
        with pytest.raises(ServerError, match="read-only"):
            connection.execute("INSERT INTO commits.heard (n) VALUES (0)")
    with regions.connect(HOME) as connection:
        bank.settle(connection)
    assert regions.status(AWAY)["writer"]["lagMs"] is not None


def test_unauthorized_clients_cannot_fetch_the_files(regions):
    endpoint = json.loads(regions.by_name[HOME].command("env", "--json", "--network").stdout)["AWS_ENDPOINT_URL"]
    for header in ["Accept: */*", "Authorization: Bearer ", f"Authorization: Bearer {'0' * 64}"]:
        line = ["curl", "-ks", "--noproxy", "*", "-H", header, "-w", "%{http_code}", f"{endpoint}/regions/volume"]
        assert subprocess.run(line, capture_output=True, text=True, timeout=60).stdout == "403"


@pytest.mark.long
def test_a_secondary_with_slow_flushes_resumes_replication(regions):
    away = regions.by_name[AWAY]
    killed = away.writer_pid()

    def has_arrived():
        with contextlib.suppress(Lost), regions.connect(AWAY) as secondary:
            return secondary.execute("SELECT n FROM commits.heard WHERE n = -7")
    try:
        for zone in "abc":
            away.fault("slow-disk", zone, "--ms", 1000)
        away.fault("crash-writer")
        away.wait_engine(other_than=killed)
        with regions.connect(HOME) as primary:
            primary.execute("INSERT INTO commits.heard (n) VALUES (-7)")
        until("the row arrives", has_arrived)
    finally:
        away.heal()
    with regions.connect(HOME) as primary:
        primary.execute("DELETE FROM commits.heard WHERE n = -7")
    agree(regions, HOME, AWAY)


def test_a_secondary_resumes_from_its_own_volume_and_feeds_its_readers(regions, committer):
    away, before = regions.by_name[AWAY], volumes(regions)
    with regions.connect(AWAY) as connection:
        # It is logged, although the server is read-only.
        connection.execute("FLUSH TABLES")
    away.crash_engine()
    away.command("volume", "detach-cache")
    regions.add_instance(AWAY, 2, "aurora-mysql")
    committer.wait(50)
    committer.stop()
    until("the reader serves", lambda: regions.status(AWAY)["readers"][0].get("lagMs") is not None, 60, context=regions.context)
    agree(regions, HOME, AWAY, "reader")
    assert volumes(regions) == before


@pytest.mark.long
def test_an_idle_transaction_does_not_stop_a_secondary_for_good(regions):
    with regions.connect(AWAY) as idle, regions.connect(HOME) as connection:
        idle.execute("BEGIN")
        idle.execute("SELECT * FROM commits.exact")
        connection.execute("ALTER TABLE commits.exact ADD COLUMN later INT")

        def has_column():
            # This session may be ended along with the idle one.
            with contextlib.suppress(Lost), regions.connect(AWAY) as other:
                return other.execute("SELECT 1 FROM information_schema.columns WHERE column_name = 'later'")
        until("the secondary has replayed it", has_column, 120, 1, context=regions.context)
    regions.wait_primary(HOME)


@pytest.mark.parametrize("target, other", [(AWAY, HOME), (HOME, AWAY)])
def test_a_switchover_loses_nothing(regions, committer, target, other):
    before = volumes(regions)
    regions.switch_over(target)
    committer.wait(50)
    committer.stop()
    with regions.connect(target) as connection:
        committer.check(connection, known=range(committer.acknowledged[0]))
    agree(regions, target, other)
    assert volumes(regions) == before, "nobody is filled anew"
    with regions.connect(HOME) as connection:
        assert "," not in connection.value("SELECT @@gtid_binlog_pos"), "the FLUSH is not asked for: it may be gone"


@pytest.mark.long
def test_flushes_during_a_switchover_get_nobody_reseeded(regions):
    """The old primary logs them even while it is read-only, and its successor gets only the first ones."""
    before, is_done = volumes(regions), threading.Event()

    def flush():
        while not is_done.wait(0.05):
            with contextlib.suppress(Lost, ServerError, OSError), regions.connect(HOME) as connection:
                connection.execute("FLUSH STATUS")
    thread = threading.Thread(target=flush)
    thread.start()
    try:
        regions.switch_over(AWAY)
    finally:
        is_done.set()
        thread.join()
    agree(regions, AWAY, HOME)
    regions.switch_over(HOME)
    agree(regions, HOME, AWAY)
    assert volumes(regions) == before


@pytest.mark.long
def test_a_transaction_prepared_on_a_secondary_needs_a_restart_but_no_copy(regions):
    home, away, before = regions.by_name[HOME], regions.by_name[AWAY], volumes(regions)
    with regions.connect(AWAY) as connection:
        for statement in ["XA START 'r'", "SELECT COUNT(*) FROM commits.heard", "XA END 'r'", "XA PREPARE 'r'"]:
            connection.execute(statement)
    engine = away.writer_pid()
    home.fault("crash-writer")
    away.wait_engine(other_than=engine)
    agree(regions, HOME, AWAY)
    assert volumes(regions) == before


@pytest.mark.long
def test_replay_that_waits_for_a_prepared_transaction_does_not_wait_for_ever(regions):
    """Without a key, a replica scans every row, including one that the writer skipped."""
    volume = regions.status(AWAY)["volume"]
    committed = "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED"
    with regions.connect(HOME) as connection:
        for statement in [
                "CREATE TABLE commits.keyless AS SELECT seq AS n FROM commits.seq_1_to_2", committed, "XA START 'k'",
                "UPDATE commits.keyless SET n = 10 WHERE n = 1", "XA END 'k'", "XA PREPARE 'k'"]:
            connection.execute(statement)
    with regions.connect(HOME) as connection:
        for statement in [committed, "UPDATE commits.keyless SET n = 20 WHERE n = 2", "XA COMMIT 'k'"]:
            connection.execute(statement)
    until("the volume is rebuilt", lambda: regions.status(AWAY)["volume"] != volume, 120, context=regions.context)
    regions.wait_primary(HOME)
    agree(regions, HOME, AWAY)


@pytest.mark.long
def test_replay_waits_for_a_long_rollback_after_a_crash(regions):
    volume, rows = regions.status(AWAY)["volume"], 3_000_000
    with Connection(regions.url(HOME), timeout=600) as connection:
        connection.execute("CREATE TABLE commits.large (n INT PRIMARY KEY, v INT, KEY (v))")
        connection.execute(f"INSERT INTO commits.large SELECT seq, CRC32(seq) >> 2 FROM commits.seq_1_to_{rows}")
        connection.execute("UPDATE commits.large SET v = v + 1")

    def is_far_into_the_update():
        with regions.connect(AWAY) as connection:
            changed = connection.value(
                "SELECT IFNULL(MAX(trx_rows_modified), 0) FROM information_schema.innodb_trx WHERE trx_rows_locked > 1000")
        return int(changed) > rows * 0.8
    until("most of the update is replayed", is_far_into_the_update, 600, pause=0.3)
    regions.by_name[AWAY].fault("crash-writer", "--cluster", regions.status(AWAY)["id"])
    with Connection(regions.url(HOME), timeout=600) as connection:
        connection.execute("DROP TABLE commits.large")
        connection.execute("INSERT INTO commits.heard (n) VALUES (-77)")
    until("it serves again", lambda: regions.numbers(AWAY), 600, pause=1)
    with regions.connect(AWAY) as bystander:
        until("it has caught up", lambda: -77 in regions.numbers(AWAY), 600, pause=1)
        assert int(bystander.value("SELECT 1")) == 1
    assert regions.status(AWAY)["volume"] == volume


def test_a_lost_region_is_replaced_with_all_received_data_and_rejoins_as_a_secondary(regions):
    home, (volume, _) = regions.by_name[HOME], volumes(regions)
    with regions.connect(AWAY) as holder:
        # What arrives meanwhile is not applied, until the promotion ends this session.
        holder.execute("LOCK TABLES commits.heard READ")
        committer = regions.commit()
        committer.stop()
        with regions.connect(HOME) as connection:
            # More than replay reads ahead, in several relay log files.
            connection.execute("CREATE TABLE commits.backlog (n INT PRIMARY KEY, body TEXT)")
            for n in range(4):
                connection.execute(
                    f"INSERT INTO commits.backlog SELECT {n} * 1000 + seq, REPEAT('x', 2000) FROM commits.seq_1_to_1000")
                connection.execute("FLUSH BINARY LOGS")
            sent = connection.value("SELECT @@gtid_binlog_pos")
        until("the binlog has arrived", lambda: covers(holder.execute("SHOW SLAVE STATUS")[0][GTID_IO_POS], sent), 60)
        home.crash()
        regions.fail_over(AWAY)
        later = MariaCommitter([regions.url(AWAY)], first=committer.number + 1)
        later.start()
        later.wait(20)
        later.stop()
    with regions.connect(AWAY) as connection:
        assert set(committer.acknowledged) <= set(MariaCommitter.numbers(connection))
        assert int(connection.value("SELECT COUNT(*) FROM commits.backlog")) == 4000
    home.up()
    regions.wait_primary(AWAY)
    assert regions.status(HOME)["volume"] != volume, "it is filled anew"
    agree(regions, AWAY, HOME)


@pytest.mark.long
def test_a_repeatedly_killed_secondary_applies_nothing_twice(regions, seed, rng):
    """If killed during a non-transactional statement, the secondary may have to be reseeded."""
    home = regions.by_name[HOME]
    with regions.connect(AWAY) as connection:
        for schema in ("bank", "shapes", "loose"):
            connection.execute(f"DROP DATABASE {schema}")
        create(connection)
    bank = Bank(regions.by_name[AWAY], seed, plain=2, xa=1)
    bank.start()
    try:
        for _ in range(10):
            bank.wait_for_commits(rng.randrange(300, 1500))
            home.wait_available()
            if rng.random() < 0.3:
                home.crash(rng)
                home.up()
            else:
                # It may be restarting by itself just now.
                until("its engine is killed", lambda: home.command("fault", "crash-writer", check=False).returncode == 0)
    finally:
        bank.stop()
    with regions.connect(AWAY) as connection:
        connection.execute("INSERT INTO commits.heard (n) SELECT MAX(n) + 1 FROM commits.heard")

    def is_compared():
        """The secondary may find only now that it has to restart, for a transaction that it has left prepared."""
        regions.wait_same()
        with contextlib.suppress(Lost):
            assert compare(regions.url(AWAY), regions.url(HOME), has_loose=False) == []
            return True
    until("the secondary stays up for a comparison", is_compared, context=regions.context)


@pytest.mark.long
def test_a_secondary_that_was_down_too_long_is_reseeded(regions):
    home, (volume, _) = regions.by_name[HOME], volumes(regions)
    home.down()
    with regions.connect(AWAY) as connection:
        regions.rds[AWAY].delete_db_instance(DBInstanceIdentifier="far-2")
        until("the reader is gone", lambda: not regions.status(AWAY)["readers"], 60)
        connection.execute("INSERT INTO commits.heard (n) SELECT MAX(n) + 1 FROM commits.heard")
        connection.execute("RESET MASTER")
    home.up()
    until("the volume is rebuilt", lambda: regions.status(HOME)["volume"] != volume, 120, context=regions.context)
    regions.wait_primary(AWAY)
    agree(regions, AWAY, HOME)


@pytest.mark.long
def test_a_secondary_takes_over_with_its_former_data_during_a_reseed(regions):
    home, away = regions.by_name[HOME], regions.by_name[AWAY]
    numbers, volume = regions.numbers(HOME), regions.status(HOME)["volume"]
    # No copy can start while a directory is in the place of this file.
    obstacle = home.directory / "instances" / regions.status(HOME)["writer"]["id"] / "engine/source-header"
    home.down()
    obstacle.mkdir()
    with regions.connect(AWAY) as connection:
        connection.execute("INSERT INTO commits.heard (n) SELECT MAX(n) + 1 FROM commits.heard")
        connection.execute("RESET MASTER")
    home.up()
    until("the reseed begins", lambda: regions.status(HOME).get("hasFallback"), 120, context=regions.context)
    regions.change_password(AWAY, "newer-than-the-copy")
    away.crash()
    obstacle.rmdir()
    regions.fail_over(HOME)
    assert regions.numbers(HOME) == numbers and regions.status(HOME)["volume"] == volume
    away.up()
    regions.wait_primary(HOME)
    regions.change_password(HOME, "newer-still")
    agree(regions, HOME, AWAY)
    regions.switch_over(AWAY)


@pytest.mark.long
@pytest.mark.parametrize("is_noticed", [False, True])
def test_a_switchover_loses_nothing_after_the_binlog_is_reset(regions, is_noticed):
    """It is abandoned, unless the secondary is rebuilt in time."""
    def wait_for_heartbeat(connection):
        until("the new binlog has its mark", lambda: "-999999-" in connection.value("SELECT @@gtid_binlog_state"), 30)

    insert = "INSERT INTO commits.heard (n) SELECT MAX(n) + 1 FROM commits.heard"
    with regions.connect(AWAY) as connection:
        connection.execute("RESET MASTER")
        if is_noticed:
            wait_for_heartbeat(connection)
        connection.execute(insert)
        acknowledged = set(MariaCommitter.numbers(connection))
    regions.begin_switchover(HOME)
    until("the switchover has ended", lambda: regions.describe(AWAY)["Status"] == "available", 180, context=regions.context)
    primary = AWAY if regions.is_writer(AWAY) else HOME
    later = MariaCommitter([regions.url(primary)], first=max(acknowledged) + 1)
    later.start()
    later.wait(5)
    later.stop()
    with regions.connect(primary) as connection:
        assert acknowledged <= set(MariaCommitter.numbers(connection))
        # Only a secondary that follows the new binlog gets this row.
        wait_for_heartbeat(connection)
        connection.execute(insert)
    regions.wait_same()
    regions.wait_primary(primary)
    if primary == HOME:
        regions.switch_over(AWAY)


def test_a_removed_cluster_continues_standalone(regions):
    regions.rds[HOME].remove_from_global_cluster(GlobalClusterIdentifier="world", DbClusterIdentifier=regions.arn(HOME))
    alone = MariaCommitter([regions.url(HOME)], first=10**6)
    alone.start()
    alone.wait(5)
    alone.stop()
    assert not set(alone.acknowledged) & set(regions.numbers(AWAY))


@pytest.mark.long
def test_three_regions_hand_over_in_a_circle(make_maria, regions):
    # These regions occupy the addresses that this test needs.
    for region in regions.by_name.values():
        region.down()
    three = Regions(make_maria, MariaCommitter, [HOME, AWAY, THIRD])
    three.introduce()
    with three.connect(HOME) as connection:
        for statement in SCHEMA:
            connection.execute(statement)
    three.spread("aurora-mysql")
    committer, before = three.commit(), volumes(three)
    try:
        for name in (AWAY, THIRD, HOME):
            three.switch_over(name)
            committer.wait(50)
    finally:
        committer.stop()
    three.wait_same()
    with three.connect(THIRD) as connection:
        committer.check(connection)
    assert volumes(three) == before, "nobody is filled anew"

    # A secondary is given another source while its replay waits for a client.
    with three.connect(HOME) as connection:
        connection.execute("CREATE TABLE commits.altered (n INT PRIMARY KEY)")
        three.wait_same()
        with contextlib.closing(three.connect(THIRD)) as holder:
            holder.execute("BEGIN")
            holder.execute("SELECT * FROM commits.altered")
            connection.execute("ALTER TABLE commits.altered ADD later INT")
            three.switch_over(AWAY)
            with three.connect(AWAY) as successor:
                successor.execute("INSERT INTO commits.heard (n) VALUES (-88)")

            def follows():
                with contextlib.suppress(Lost, ServerError):
                    return -88 in three.numbers(THIRD)
            until("the third region follows the new primary", follows, 150, pause=1)


@pytest.mark.long
def test_a_secondarys_writer_that_is_cut_off_from_storage_is_replaced(make_maria):
    regions = Regions(make_maria, MariaCommitter, first_range=9)
    regions.introduce()
    regions.spread("aurora-mysql")
    regions.add_instance(AWAY, 2, "aurora-mysql")
    away, before = regions.by_name[AWAY], regions.status(AWAY)["writer"]["id"]
    away.fault("partition-writer")
    with regions.connect(HOME) as connection:
        connection.execute("CREATE DATABASE later")
    until("the reader is promoted", lambda: regions.status(AWAY)["writer"]["id"] != before, 40, context=regions.context)
    away.heal()
    with regions.connect(AWAY) as connection:
        until("the change arrives", lambda: connection.execute("SHOW DATABASES LIKE 'later'"), 30)


@pytest.mark.long
def test_a_secondary_disables_the_events_whose_end_it_would_not_learn_of(make_maria):
    regions = Regions(make_maria, MariaCommitter, first_range=11)
    regions.introduce()
    tomorrow = "AT NOW() + INTERVAL 1 DAY"
    schedules = {"dropped": tomorrow, "kept": f"{tomorrow} ON COMPLETION PRESERVE", "recurring": "EVERY 1 DAY ON COMPLETION PRESERVE"}
    with regions.connect(HOME) as connection:
        connection.execute("CREATE DATABASE d")
        for name, schedule in schedules.items():
            connection.execute(f"CREATE EVENT d.{name} ON SCHEDULE {schedule} DO DO 1")
    regions.spread("aurora-mysql")
    regions.switch_over(AWAY)
    with regions.connect(AWAY) as connection:
        assert connection.value("SELECT GROUP_CONCAT(name) FROM mysql.event WHERE status <> 'ENABLED'") == "kept"
