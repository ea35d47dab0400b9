# SPDX-License-Identifier: Apache-2.0
"""Readers of a MariaDB cluster: mounted under load they follow row by row, and one of them becomes the writer."""

import concurrent.futures
import contextlib
import json
import shutil
import time
import urllib.parse

import pytest

from harness.cluster import ensure_readers
from harness.image import instances_on_image
from harness.region import kill, timestamp, until
from maria_bank import Bank, create
from maria_compare import compare
from maria_wire import Connection, Lost, ServerError


class ClusterBank(Bank):
    """A bank whose clients use the cluster's address, which always routes to the current writer."""

    # A session that outlives its server's role as writer gets the read-only error.
    EXPECTED = Bank.EXPECTED | {1290}
    is_all_logged = False

    def __init__(self, region, *arguments, **options):
        super().__init__(region, *arguments, prepares_count=False, **options)
        cluster = region.cluster()
        parts = urllib.parse.urlsplit(cluster["writer"]["url"])
        self._url = f"mysql://{parts.username}:{parts.password}@{cluster['host']}:{cluster['port']}"


def available(region, readers):
    """The cluster, once its writer and that many readers accept connections and replicate."""
    def ready(status):
        cluster = status["clusters"][0]
        return cluster["status"] == "available" and len(cluster["readers"]) == readers and all(
            reader["state"] == "available" and reader.get("lagMs") is not None for reader in cluster["readers"])
    return region.wait(f"{readers} readers follow", ready)["clusters"][0]


def agree(region, bank, readers=1, has_loose=True):
    """With the clients paused, checks that the money balances, no acknowledged commit is lost, and every reader
    matches."""
    bank.pause()
    available(region, readers)
    bank.check()

    def compared():
        """Returns None if a reader was remounted meanwhile because the replicated changes did not match its mount."""
        cluster = available(region, readers)
        with contextlib.suppress(Lost):
            return cluster, [
                p for reader in cluster["readers"] for p in compare(cluster["writer"]["url"], reader["url"], has_loose)]
    cluster, problems = until("every reader is compared", compared, 60, context=region.describe)
    assert not problems, "\n".join(problems[:20]) + "\n" + region.describe()
    bank.resume()
    return cluster


@pytest.fixture(scope="module", params=["compact", pytest.param("zones", marks=pytest.mark.long)])
def loaded(request, make_maria):
    region = make_maria(layout=request.param)
    region.up()
    with region.connect() as connection:
        create(connection)
    bank = ClusterBank(region, request.config.seed, plain=3, xa=1)
    bank.start()
    yield region, bank
    bank.stop()


def test_the_first_reader_turns_the_binlog_on_by_an_announced_restart(loaded):
    region, bank = loaded
    bank.wait_for_commits(100)
    before = region.cluster()
    with region.connect() as connection:
        assert connection.value("SELECT @@log_bin") == "0"
    added = region.command("instance", "add", "--json")
    assert json.loads(added.stdout)["url"]
    with region.connect() as connection:
        assert connection.execute(
            "SELECT @@log_bin, @@sync_binlog, @@innodb_flush_log_at_trx_commit") == [("1", "1", "2")]
    cluster = agree(region, bank)
    assert cluster["writer"]["id"] == before["writer"]["id"]
    assert cluster["writer"]["restarts"] == before["writer"]["restarts"] + 1
    assert region.has_logged("readers need the binlog to be enabled")


def test_a_reader_can_be_read_and_not_written(loaded):
    region, bank = loaded
    cluster = available(region, 1)
    with Connection(cluster["readers"][0]["url"]) as reader:
        assert int(reader.value("SELECT COUNT(*) FROM bank.ledger")) > 0
        for statement in ["CREATE DATABASE mine", "DELETE FROM bank.ledger", "CREATE USER mine", "SET GLOBAL read_only = 0",
                          "STOP SLAVE"]:
            with pytest.raises(ServerError) as refused:
                reader.execute(statement)
            assert refused.value.code in (1290, 1227), statement


def test_a_reader_follows_through_tls(loaded):
    """The writer's certificate must be signed by the region's authority and name the writer's address."""
    region, _ = loaded
    with Connection(available(region, 1)["readers"][0]["url"]) as reader:
        [row] = reader.execute("SHOW ALL SLAVES STATUS")
    [at] = [index for index, value in enumerate(row) if value and value.endswith("/authority.pem")]
    # Columns Master_SSL_Allowed, Master_SSL_CA_File and, six further on, Master_SSL_Verify_Server_Cert.
    assert (row[at - 1], row[at + 6]) == ("Yes", "Yes")


@pytest.mark.long
def test_a_reader_that_exits_is_remounted_under_load(loaded, is_long):
    region, bank = loaded
    for _ in range(12 if is_long else 3):
        bank.wait_for_commits(60)
        reader = available(region, 1)["readers"][0]
        kill(reader["pid"])
        region.wait("the reader has restarted", lambda s, old=reader["pid"]: [
            r for r in s["clusters"][0]["readers"] if r["pid"] not in (None, old)])
        bank.wait_for_commits(30)
        agree(region, bank)


@pytest.mark.long
def test_a_reader_is_remounted_although_flushes_are_slow(loaded):
    region, bank = loaded
    old = available(region, 1)["readers"][0]["pid"]
    bank.pause()
    try:
        for zone in "abc":
            region.fault("slow-disk", zone, "--ms", 1500)
        kill(old)
        region.wait("the reader has restarted", lambda status: [
            reader for reader in status["clusters"][0]["readers"]
            if reader["pid"] not in (None, old) and reader["state"] == "available"])
    finally:
        region.heal()
    agree(region, bank)


def test_failover_by_request_loses_nothing_and_the_old_writer_follows(loaded):
    region, bank = loaded
    bank.wait_for_commits(60)
    old = available(region, 1)["writer"]["id"]
    region.command("failover")
    bank.wait_for_commits(60)
    cluster = agree(region, bank)
    assert cluster["writer"]["id"] != old and [reader["id"] for reader in cluster["readers"]] == [old]
    assert list((region.directory / "instances" / cluster["writer"]["id"] / "engine/relay").iterdir()) == []


def test_failover_of_a_killed_writer_loses_nothing(loaded, is_long):
    region, bank = loaded
    for _ in range(6 if is_long else 1):
        bank.wait_for_commits(60)
        old = available(region, 1)["writer"]
        kill(old["pid"])
        region.wait("there is a new writer", lambda s, old=old: (s["clusters"][0]["writer"] or old)["id"] != old["id"])
        bank.wait_for_commits(60)
        cluster = agree(region, bank)
        assert [reader["id"] for reader in cluster["readers"]] == [old["id"]]


def test_two_readers_follow_the_third_instance(loaded, is_long):
    region, bank = loaded
    region.command("instance", "add")
    bank.wait_for_commits(60)
    agree(region, bank, readers=2)
    for _ in range(12 if is_long else 1):
        old = region.cluster()["writer"]
        kill(old["pid"])
        bank.wait_for_commits(60)
        cluster = agree(region, bank, readers=2, has_loose=False)
        assert cluster["writer"]["id"] != old["id"]


def test_a_reader_with_a_prepared_transaction_is_remounted_for_a_new_writer(loaded):
    """MariaDB replicates an XA PREPARE before storing it. If the writer dies in between, only its readers have it."""
    region, bank = loaded
    ensure_readers(region, 2)
    bank.pause()
    cluster = available(region, 2)
    with region.connect() as writer:
        bank.settle(writer)
        for statement in [
                "CREATE TABLE bank.held (id INT PRIMARY KEY) ENGINE=InnoDB", "XA START 'held'",
                "INSERT INTO bank.held VALUES (1)", "XA END 'held'", "XA PREPARE 'held'"]:
            writer.execute(statement)
        for reader in cluster["readers"]:
            with Connection(reader["url"]) as connection:
                until("the reader has caught up", lambda c=connection: c.execute("XA RECOVER"), 30)
    pids = {reader["id"]: reader["pid"] for reader in cluster["readers"]}
    kill(cluster["writer"]["pid"])

    def is_another(status):
        cluster = status["clusters"][0]
        return cluster["writer"] and cluster["writer"]["id"] in pids and all(
            reader["pid"] not in (None, pids.get(reader["id"])) for reader in cluster["readers"])
    region.wait("every reader has restarted", is_another)
    with region.connect() as writer:
        writer.execute("XA COMMIT 'held'")
        assert writer.value("SELECT COUNT(*) FROM bank.held") == "1"
    agree(region, bank, readers=2, has_loose=False)


@pytest.mark.long
def test_a_cluster_backtracks_with_its_readers(loaded):
    """Dropped data is restored, later changes are gone, and all instances continue from there."""
    region, bank = loaded
    bank.pause()
    readers = len(region.cluster()["readers"])
    with region.connect() as writer:
        writer.execute("CREATE TABLE bank.kept ENGINE=InnoDB AS SELECT seq FROM mysql.seq_1_to_1000")
        time.sleep(1.1)  # The log gets a timestamp about once a second.
        then = timestamp(time.time())
        writer.execute("DROP TABLE bank.kept")
        writer.execute("CREATE TABLE bank.later (id INT PRIMARY KEY)")
    region.command("backtrack", "--to", then)
    with region.connect() as writer:
        assert writer.value("SELECT COUNT(*) FROM bank.kept") == "1000"
        with pytest.raises(ServerError, match="later"):
            writer.execute("SELECT * FROM bank.later")
    agree(region, bank, readers=readers, has_loose=False)
    bank.wait_for_commits(60)
    agree(region, bank, readers=readers, has_loose=False)


@pytest.mark.long
def test_a_binlog_that_was_turned_off_after_a_crash_is_read_once_more(make_maria, seed):
    region = make_maria()
    region.up("--set", "log_bin=on")
    with region.connect() as connection:
        create(connection)
    bank = Bank(region, seed, plain=6, xa=0, shapes=0)
    try:
        bank.start()
        bank.wait_for_commits(200)
        region.crash()
        region.up("--set", "log_bin=off")
        bank.wait_for_commits(20)
        bank.pause()
        with region.connect() as connection:
            assert connection.execute("SELECT @@log_bin, @@sync_binlog") == [("1", "1")]
            assert connection.value("SELECT @@binlog_expire_logs_seconds") == "86400"
        bank.check()
        region.down()
        region.up()
        with region.connect() as connection:
            assert connection.value("SELECT @@log_bin") == "0"
        bank.resume()
        bank.wait_for_commits(20)
        bank.pause()
        bank.check()
    finally:
        bank.stop()


@pytest.mark.long
def test_a_binlog_that_is_turned_off_leaves_only_its_last_file(make_maria):
    region = make_maria()
    region.up("--set", "log_bin=on", "--set", "max_binlog_size=4096")
    with region.connect() as connection:
        connection.execute("CREATE DATABASE t")
        for number in range(3):
            connection.execute(f"CREATE TABLE t.t{number} SELECT seq FROM t.seq_1_to_1000")
        position = connection.value("SELECT @@gtid_binlog_pos")
    data = region.directory / "instances/demo-1/volume/mydata"
    files = sorted(data.glob("binlog.0*"))
    assert len(files) > 3
    for setting in ("off", "on"):
        region.down()
        region.up("--set", f"log_bin={setting}")
        region.command("volume", "detach-cache")
        assert min(data.glob("binlog.0*")) == files[-1]
    with region.connect() as connection:
        assert connection.value("SELECT @@gtid_binlog_pos") == position


@pytest.mark.long
def test_a_reader_is_remounted_before_its_changes_fill_the_disk(make_maria):
    def newest(url):
        with contextlib.suppress(Lost, ServerError, OSError), Connection(url) as reading:
            return reading.value("SELECT MAX(id) FROM t.wide")

    region = make_maria(arguments=["--no-api", "--backup-days", "0"])
    with instances_on_image(region, megabytes=512):
        region.up("--set", "innodb_buffer_pool_size=8M", "--set", "innodb_log_file_size=16M")
        region.command("instance", "add")
        cluster = available(region, 1)
        with Connection(cluster["writer"]["url"]) as writing:
            writing.execute("CREATE DATABASE t")
            writing.execute("CREATE TABLE t.wide (id INT AUTO_INCREMENT PRIMARY KEY, body TEXT)")
            # More than the disk holds. Waiting for the reader keeps the load as gradual as on a large disk.
            for rows in range(1000, 120_000, 1000):
                writing.execute("INSERT INTO t.wide (body) SELECT REPEAT(MD5(seq), 150) FROM t.seq_1_to_1000")
                last = writing.value("SELECT MAX(id) FROM t.wide")
                until(f"the reader has {rows} rows", lambda: newest(cluster["readers"][0]["url"]) == last)
        assert region.has_logged("its changed pages fill the disk")


@pytest.mark.long
def test_a_reader_is_remounted_before_its_relay_log_fills_the_disk(make_maria):
    region = make_maria(arguments=["--no-api", "--backup-days", "0"])
    with instances_on_image(region, megabytes=512):
        region.up("--set", "innodb_buffer_pool_size=8M", "--set", "innodb_log_file_size=16M")
        region.command("instance", "add")
        cluster = available(region, 1)
        with Connection(cluster["writer"]["url"]) as writing:
            writing.execute("CREATE DATABASE t")
            # Without a key, the reader scans the table for every row.
            writing.execute("CREATE TABLE t.t AS SELECT 0 AS v, REPEAT('x', 600) AS body, seq FROM t.seq_1_to_2000")
            # Each update logs 2.5 MB. The pauses keep the end as gradual as on a large disk.
            for _ in range(400):
                writing.execute("UPDATE t.t SET v = v + 1")
                if shutil.disk_usage(region.directory / "instances").free < 80 << 20:
                    writing.execute("DO SLEEP(0.3)")
                if region.has_logged("yet to replay fills the disk"):
                    break
        await_remounts(region, cluster["readers"])
        assert region.has_logged("yet to replay fills the disk")
        assert region.cluster()["writer"]["pid"] == cluster["writer"]["pid"]


@pytest.mark.long
def test_a_reader_evicts_what_it_has_not_changed(make_maria):
    region = make_maria(arguments=["--no-api", "--backup-days", "0"])
    region.up("--cache-bytes", "16M", "--set", "innodb_buffer_pool_size=8M")
    with region.connect() as connection:
        connection.execute("CREATE DATABASE t")
        connection.execute(
            "CREATE TABLE t.wide (id INT PRIMARY KEY) SELECT seq AS id, REPEAT(MD5(seq), 30) AS body FROM t.seq_1_to_30000")
    region.command("instance", "add")
    cluster = available(region, 1)
    [reader] = cluster["readers"]
    with Connection(cluster["writer"]["url"]) as writing, Connection(reader["url"]) as reading:
        writing.execute("UPDATE t.wide SET body = REVERSE(body) WHERE id % 300 = 0")
        expected = writing.execute("CHECKSUM TABLE t.wide")
        until("the reader has the change", lambda: reading.execute("CHECKSUM TABLE t.wide") == expected)
        until("most of the table is evicted", lambda: region.cached_bytes("*/t/wide.ibd", reader["id"]) < 20 << 20)
        assert reading.execute("CHECKSUM TABLE t.wide") == expected


def await_remounts(region, readers):
    old = {None, *(reader["pid"] for reader in readers)}
    region.wait("every reader has remounted", lambda status: all(r["pid"] not in old for r in status["clusters"][0]["readers"]))
    available(region, len(readers))


@pytest.mark.long
def test_a_failover_does_not_strand_a_reader_whose_replay_is_blocked(make_maria):
    region = make_maria(arguments=["--no-api"])
    region.up("--set", "binlog_format=MIXED")
    for _ in range(2):
        region.command("instance", "add")
    readers = available(region, 2)["readers"]
    with region.connect() as writer, Connection(readers[0]["url"]) as a, Connection(readers[1]["url"]) as b:
        log_format = writer.value("SELECT @@binlog_format")
        writer.execute("CREATE DATABASE t")
        writer.execute("CREATE TABLE t.t (n INT PRIMARY KEY)")
        position = writer.value("SELECT @@gtid_binlog_pos")
        for idle in a, b:
            for statement in f"DO MASTER_GTID_WAIT('{position}')", "BEGIN", "SELECT * FROM t.t":
                idle.execute(statement)
        writer.execute("ALTER TABLE t.t ADD more INT")
        blocked = "SELECT 1 FROM information_schema.processlist WHERE state LIKE '%metadata lock'"
        until("replay is blocked", lambda: a.execute(blocked) and b.execute(blocked), 30)
        region.command("failover")
        await_remounts(region, readers)
    assert log_format == "ROW", "the first reader restarted the writer"
    region.down()


@pytest.mark.long
def test_a_reader_that_would_replay_for_days_is_remounted(make_maria):
    """Without a key, a replica scans the table for every row."""
    region = make_maria(arguments=["--no-api"])
    region.up()
    region.command("instance", "add")
    readers = available(region, 1)["readers"]
    with region.connect() as writer:
        writer.execute("CREATE DATABASE t")
        writer.execute("CREATE TABLE t.t AS SELECT seq AS n, 0 AS v FROM t.seq_1_to_300000")
        writer.execute("UPDATE t.t SET v = 1")
    await_remounts(region, readers)
    with Connection(region.cluster()["readers"][0]["url"]) as reader:
        assert int(reader.value("SELECT SUM(v) FROM t.t")) == 300000
    region.down()


@pytest.mark.long
def test_the_first_logged_start_of_a_writer_counts_as_a_restart(make_maria):
    """A writer that already has a binlog does not restart for its first reader."""
    region = make_maria(arguments=["--no-api"])
    region.up("--set", "log_bin=on")
    with region.connect() as writer:
        for statement in ("CREATE DATABASE t", "CREATE TABLE t.t (n INT PRIMARY KEY)", "XA START 'x'",
                          "INSERT INTO t.t VALUES (1)", "XA END 'x'", "XA PREPARE 'x'"):
            writer.execute(statement)
    for _ in range(2):
        region.command("instance", "add")
    cluster = available(region, 2)
    kill(cluster["writer"]["pid"])
    await_remounts(region, cluster["readers"])
    region.down()


@pytest.mark.long
def test_a_new_mount_has_the_latest_state_of_a_sequence(make_maria):
    """Taking a value does not write InnoDB's log."""
    region = make_maria(arguments=["--no-api", "--readers", "1"])
    region.up()
    available(region, 1)
    state = "SELECT next_not_cached_value FROM d.s"
    with region.connect() as writer:
        writer.execute("CREATE DATABASE d")
        writer.execute("CREATE SEQUENCE d.s NOCACHE")
        for _ in range(5):
            writer.execute("SELECT NEXTVAL(d.s)")
            old = region.cluster()["readers"][0]["pid"]
            kill(old)
            until("the reader is back", lambda old=old: available(region, 1)["readers"][0]["pid"] != old)
            with Connection(available(region, 1)["readers"][0]["url"]) as reader:
                assert reader.value(state) == writer.value(state)


@pytest.mark.long
def test_a_reader_mounted_while_the_writer_is_busy_is_remounted_afterwards(make_maria):
    region = make_maria(arguments=["--no-api", "--readers", "1"])
    region.up()
    [first] = available(region, 1)["readers"]
    with region.connect() as writer, region.connect() as busy, concurrent.futures.ThreadPoolExecutor() as pool:
        writer.execute("CREATE DATABASE d")
        writer.execute("DO GET_LOCK('gate', 0)")
        creation = pool.submit(busy.execute, "CREATE TABLE d.t AS SELECT GET_LOCK('gate', 120) AS n")
        waiting = "SELECT 1 FROM information_schema.processlist WHERE state = 'User lock'"
        until("the DDL waits", lambda: writer.execute(waiting))
        kill(first["pid"])
        await_remounts(region, [first])
        provisional = available(region, 1)["readers"]
        writer.execute("DO RELEASE_LOCK('gate')")
        creation.result()
    await_remounts(region, provisional)
    cluster = available(region, 1)
    assert not compare(cluster["writer"]["url"], cluster["readers"][0]["url"], False)
    region.wait_logged("storage", "it was mounted while the writer was busy")
    region.down()


@pytest.mark.long
def test_replacing_the_only_reader_does_not_restart_the_writer(make_maria):
    region = make_maria()
    region.up("--readers", 1)
    before = available(region, 1)
    region.command("instance", "remove", before["readers"][0]["id"])
    with region.connect() as connection:
        connection.execute("CREATE DATABASE meanwhile")
    region.command("instance", "add")
    after = available(region, 1)
    assert after["writer"]["pid"] == before["writer"]["pid"]
    with Connection(after["readers"][0]["url"]) as reader:
        assert reader.value("SHOW DATABASES LIKE 'meanwhile'") == "meanwhile"
