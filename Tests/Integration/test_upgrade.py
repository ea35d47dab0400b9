# SPDX-License-Identifier: Apache-2.0
"""Major version upgrades: a cluster keeps every commit, and returns to its former version if anything goes wrong."""

import json

import psycopg
import pytest

from harness.bank import SETTINGS, Bank, create
from harness.cluster import instances, verify, wait_all
from harness.hosts import Machines
from harness.region import Failed, cluster_command, kill, moment, until

ROWS = 200000
DIGEST = "SELECT count(*), sum(hashtext(body)) FROM big"


@pytest.fixture
def region(request, make_region, older, newer, tmp_path):
    """A region with both versions, whose supervisor tests can crash at chosen steps."""
    versions = f"{older.binaries}:{newer.binaries}"
    region = make_region(layout=getattr(request, "param", "compact"), arguments=["--no-api", "--pg-bin", versions])
    region.crash_file = tmp_path / "step"
    region.environment = {"BOREALIS_SUPERVISOR_CRASH": str(region.crash_file)}
    region.up(*SETTINGS, "--group-bytes", "16M", environment=region.environment)
    with region.connect() as connection:
        connection.execute(f"CREATE TABLE big AS SELECT i AS id, repeat(md5(i::text), 8) AS body FROM generate_series(1, {ROWS}) i")
        connection.execute("CREATE INDEX ON big (id)")
        region.digest = connection.execute(DIGEST).fetchone()
    return region


def check(region, version, url=None):
    """The instance runs this version, and has the data."""
    with psycopg.connect(url or region.url, autocommit=True) as connection:
        assert connection.info.server_version // 10000 == version.major
        assert connection.execute(DIGEST).fetchone() == region.digest


@pytest.mark.parametrize("region", ["compact", pytest.param("zones", marks=pytest.mark.long)], indirect=True)
def test_a_busy_cluster_is_upgraded_and_the_upgrade_undone(region, older, newer, seed):
    region.command("instance", "add")
    with region.connect() as connection:
        create(connection)
        connection.execute("ALTER SYSTEM SET work_mem = '7MB'")
        for statement in "CREATE ROLE lowly", "CREATE DATABASE theirs", "ALTER DATABASE theirs SET role = lowly":
            connection.execute(statement)
        size, = connection.execute("SELECT pg_relation_size('big')").fetchone()
    bank = Bank(region, seed, plain=3, two_phase=0, tables=1, databases=0)
    try:
        bank.start()
        bank.wait_for_commits(100)
        region.command("upgrade", "--to", newer.major)
        assert region.cluster()["driver"]["logBytes"] < size, "the table was copied"
        bank.wait_for_commits(50)
        bank.pause()
        bank.check()
    finally:
        bank.stop()
    cluster = wait_all(region, 2)
    assert cluster["majorVersion"] == newer.major
    check(region, newer, cluster["readers"][0]["url"])
    # The linked files are in the volume, and not only in the cache.
    region.command("volume", "detach-cache")
    wait_all(region, 2)
    check(region, newer)
    with region.connect() as connection:
        assert connection.execute("SHOW work_mem").fetchone() == ("7MB",)
        connection.execute("CREATE EXTENSION IF NOT EXISTS amcheck")
        connection.execute("SELECT bt_index_check('big_id_idx', heapallindexed => true)")
        connection.execute("DELETE FROM big")
    verify(region, "demo")

    region.command("backtrack", "--undo")
    check(region, older)


@pytest.mark.long
def test_a_failed_upgrade_says_why_and_can_be_repeated(region, older, newer):
    for version, says in (older.major, "already has version"), (newer.major + 1, f"PostgreSQL {newer.major + 1} "):
        with pytest.raises(Failed, match=says):
            region.command("upgrade", "--to", version)
    with region.connect() as connection:
        connection.execute("SELECT pg_create_physical_replication_slot('consumer')")
        connection.execute("ALTER ROLE CURRENT_USER PASSWORD 'changed'")
        connection.execute("BEGIN; PREPARE TRANSACTION 'undecided'")
    url = psycopg.conninfo.make_conninfo(region.url, password="changed")
    with pytest.raises(Failed, match="was not upgraded.*prepared transactions"):
        region.command("upgrade", "--to", newer.major)
    check(region, older, url)
    with psycopg.connect(url, autocommit=True) as connection:
        assert ("consumer",) in connection.execute("SELECT slot_name FROM pg_replication_slots").fetchall()
        connection.execute("COMMIT PREPARED 'undecided'")
    region.command("upgrade", "--to", newer.major)
    check(region, newer, url)


@pytest.mark.long
def test_an_upgrade_that_a_later_one_has_overtaken_is_refused(region, older, newer):
    """The API repeats its request until the status shows the outcome."""
    def repeat(request):
        return json.dumps(region.ask(cluster_command("upgrade", cluster="demo", majorVersion=newer.major, id=request)))
    region.command("upgrade", "--to", newer.major)
    with region.metadata() as metadata:
        [(first,)] = metadata.execute("SELECT id FROM backtrack")
    assert "upgraded again" not in repeat(first)
    region.command("backtrack", "--undo")
    region.command("upgrade", "--to", newer.major)
    assert "upgraded again" in repeat(first)


@pytest.mark.long
def test_slots_that_the_settings_no_longer_allow_do_not_prevent_an_upgrade(region, older, newer):
    region.down()
    region.up("--set", "wal_level=logical")
    with region.connect() as connection:
        connection.execute("SELECT pg_create_logical_replication_slot('changes', 'pgoutput')")
    region.down()
    region.up("--unset", "wal_level", "--set", "max_replication_slots=0")
    region.command("upgrade", "--to", newer.major)
    check(region, newer)


@pytest.mark.long
def test_a_rollback_does_not_need_the_step_that_failed(region, older, newer):
    with region.connect() as connection:
        connection.execute("ALTER DATABASE template0 RENAME TO away")
    with pytest.raises(Failed, match="was not upgraded.*template0"):
        region.command("upgrade", "--to", newer.major, "--timeout", 60)
    check(region, older)


@pytest.mark.long
def test_a_version_is_refused_if_it_lacks_a_setting(region, older, newer):
    if newer.major < 17:
        pytest.skip("the settings differ from version 17 on")
    assert region.perform("configureInstance", instance="demo-1", settings={"old_snapshot_threshold": "-1", "some.extension": "1"})
    with pytest.raises(Failed, match="does not have old_snapshot_threshold[^,]"):
        region.command("upgrade", "--to", newer.major)
    assert region.perform("configureInstance", instance="demo-1", settings={})
    region.command("upgrade", "--to", newer.major)
    assert region.perform("configureInstance", instance="demo-1", settings={"transaction_timeout": "1h"})
    with pytest.raises(Failed, match="does not have transaction_timeout"):
        region.command("backtrack", "--undo")
    check(region, newer)


@pytest.mark.long
def test_a_login_trigger_does_not_lock_borealis_out(make_region, newer):
    if newer.major < 17:
        pytest.skip("login triggers came with version 17")
    region = make_region(arguments=["--no-api", "--pg-bin", newer.binaries])
    region.up()
    with region.connect() as connection:
        connection.execute('''
            CREATE TABLE logins ();
            CREATE FUNCTION note() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN PERFORM FROM logins; END';
            CREATE EVENT TRIGGER note ON login EXECUTE FUNCTION note()''')
        connection.execute("CHECKPOINT")
    region.command("instance", "add", "--timeout", 60)
    wait_all(region, 2)


@pytest.mark.long
def test_the_conversion_waits_for_no_synchronous_standby(region, newer):
    with region.connect() as connection:
        connection.execute("CREATE DATABASE shop")
        connection.execute("ALTER DATABASE shop SET synchronous_commit = remote_apply")
        connection.execute("ALTER SYSTEM SET synchronous_standby_names = '*'")
    region.command("upgrade", "--to", newer.major, "--timeout", 60, timeout=90)
    assert region.cluster()["majorVersion"] == newer.major


@pytest.mark.long
def test_a_subscriber_misses_nothing_in_a_failed_upgrade(make_region, region, newer):
    publisher = make_region(arguments=["--no-api", "--set", "wal_level=logical"])
    publisher.up()
    with publisher.connect() as source:
        source.execute("CREATE TABLE feed (id serial PRIMARY KEY); CREATE PUBLICATION feed FOR TABLE feed")
        with region.connect() as connection:
            connection.execute("CREATE TABLE feed (id int PRIMARY KEY)")
            connection.execute(f"CREATE SUBSCRIPTION feed CONNECTION '{publisher.url}' PUBLICATION feed")
            until("the table is copied", lambda: connection.execute("SELECT srsubstate FROM pg_subscription_rel").fetchone() == ("r",))
            connection.execute("CREATE TABLE obstacle (name regproc)")
        region.command("upgrade", "--to", newer.major, "--timeout", 0)

        def publish_until_undone():
            source.execute("INSERT INTO feed DEFAULT VALUES")
            cluster = region.cluster()
            return cluster["upgrade"].get("failure") and cluster["status"] == "available"
        until("the upgrade has been undone", publish_until_undone)
        last, = source.execute("INSERT INTO feed DEFAULT VALUES RETURNING id").fetchone()
    with region.connect() as connection:
        until("the last row has arrived", lambda: connection.execute("SELECT max(id) FROM feed").fetchone() == (last,))
        assert connection.execute("SELECT count(*) FROM feed").fetchone() == (last,)


@pytest.mark.long
def test_a_repeated_command_does_not_take_a_running_upgrade_for_done(region, older, newer):
    with region.connect() as connection:
        connection.execute("BEGIN; PREPARE TRANSACTION 'undecided'")
    region.command("upgrade", "--to", newer.major, "--timeout", 0)
    with pytest.raises(Failed, match="is already upgrading"):
        region.command("upgrade", "--to", newer.major)
    until("the upgrade has failed", lambda: region.cluster()["upgrade"].get("failure"))
    check(region, older, wait_all(region, 1)["writer"]["url"])


@pytest.mark.long
@pytest.mark.parametrize("victim", ["storage", "supervisor"])
def test_an_interrupted_conversion_is_undone(region, older, newer, victim):
    region.command("upgrade", "--to", newer.major, "--timeout", 0)
    until("the conversion has begun", lambda: "converting" in region.cluster().get("reason", ""))
    kill(region.process(victim))
    if victim == "supervisor":
        until("the supervisor has exited", lambda: region.supervisor() is None)
        region.up()
    until("the upgrade has been undone", lambda: "interrupted" in region.cluster()["upgrade"].get("failure", ""))
    check(region, older, wait_all(region, 1)["writer"]["url"])


@pytest.mark.long
@pytest.mark.parametrize("step, is_upgraded", [("clone-made", False), ("exchange-stopped", False), ("exchange-decided", True)])
def test_a_supervisor_crash_before_the_conversion(region, older, newer, step, is_upgraded):
    region.crash_file.write_text(step)
    assert region.command("upgrade", "--to", newer.major, check=False).returncode != 0
    until(f"the supervisor has exited at {step}", lambda: region.supervisor() is None)
    region.up()
    region.connect().close()
    check(region, newer if is_upgraded else older)


@pytest.mark.long
@pytest.mark.parametrize("step", ["exchange-stopped", "exchange-decided"])
def test_a_supervisor_crash_during_the_rollback(region, older, newer, step):
    with region.connect() as connection:
        connection.execute("BEGIN; PREPARE TRANSACTION 'undecided'")
    region.command("upgrade", "--to", newer.major, "--timeout", 0)
    region.crash_file.write_text(step)
    until(f"the supervisor has exited at {step}", lambda: region.supervisor() is None)
    region.up(check=False)
    check(region, older, wait_all(region, 1)["writer"]["url"])


@pytest.mark.long
def test_another_machine_takes_over_from_one_that_is_lost_during_the_conversion(make_region, older, newer):
    versions = f"BOREALIS_PG_BIN={older.binaries}:{newer.binaries}"
    machines = Machines(make_region, "--readers", 2, launcher=lambda zone: ("env", versions))
    region = machines.region
    writer = next(i["id"] for i in instances(wait_all(region, 3)) if i["az"] == "b")
    region.command("failover", "--target", writer)
    wait_all(region, 3)
    with region.connect() as connection:
        connection.execute("CREATE TABLE big AS SELECT 'kept' AS body")
        region.digest = connection.execute(DIGEST).fetchone()
    region.command("upgrade", "--to", newer.major, "--timeout", 0)
    until("the conversion has begun", lambda: "converting" in region.cluster().get("reason", ""))
    machines.kill("b")
    cluster = region.wait("another writer serves", lambda status: (
        (found := status["clusters"][0])["status"] == "available" and found["writer"]["id"] != writer))["clusters"][0]
    # The successor can start over only if the first attempt had not changed anything yet.
    version = older if cluster["upgrade"].get("failure") else newer
    check(region, version)
    machines.start("b")
    for instance in instances(wait_all(region, 3)):
        check(region, version, instance["url"])


@pytest.mark.long
def test_a_converted_volume_is_kept_by_a_writer_that_did_not_convert_it(region, newer):
    """Clients may have committed to it, although the metadata does not know yet that the upgrade is complete."""
    region.crash_file.write_text("volume-filled")
    region.command("upgrade", "--to", newer.major, "--timeout", 0)
    until("the supervisor has exited", lambda: region.supervisor() is None)
    for milestone in "upgrade-begun", "volume-filled":
        (region.directory / "instances/demo-1" / milestone).unlink()
    region.up()
    check(region, newer)


@pytest.mark.long
def test_backups_and_clones_keep_their_version(region, older, newer):
    def url(*command):
        return json.loads(region.command(*command, "--json").stdout)["url"]

    region.command("backup", "create", "before")
    then = moment()
    region.fault("kill-az", "c")
    region.command("upgrade", "--to", newer.major)
    region.heal()
    region.command("backup", "create", "after")
    check(region, older, url("backup", "restore", "old", "--snapshot", "before"))
    check(region, newer, url("backup", "restore", "new", "--snapshot", "after"))
    check(region, newer, url("clone", "twin", "--cluster", "demo"))
    region.command("backtrack", "--cluster", "demo", "--to", then)
    check(region, older)


@pytest.mark.long
def test_a_region_that_lacks_a_clusters_version_says_so(region, older, newer):
    if newer.binaries.startswith("/usr/lib/postgresql/"):
        pytest.skip("Debian's versions cannot be hidden")
    region.command("upgrade", "--to", newer.major)
    region.down()
    with pytest.raises(Failed, match=f"no usable PostgreSQL {newer.major} server"):
        region.up("--pg-bin", older.binaries)
    region.up()
    check(region, newer)


@pytest.mark.long
def test_a_users_transaction_timeout_does_not_end_the_sessions_of_the_instance(make_region, newer):
    if newer.major < 17:
        pytest.skip("transaction_timeout came with PostgreSQL 17")
    region = make_region(arguments=["--no-api", "--pg-bin", newer.binaries])
    region.up()
    with region.connect() as connection:
        connection.execute("ALTER ROLE ALL SET transaction_timeout = '1ms'")
    region.command("instance", "add")
    wait_all(region, 2)
    for log in region.directory.glob("instances/*/engine/postgres.log"):
        assert "transaction timeout" not in log.read_text()


@pytest.mark.long
def test_commands_say_that_a_cluster_s_version_is_missing(region, older, newer):
    region.command("clone", "trial")
    region.command("upgrade", "--cluster", "trial", "--to", newer.major)
    region.down()
    region.arguments = ["--no-api", "--pg-bin", older.binaries]
    region.up()
    trial = region.status()["clusters"][1]
    if trial["status"] != "stopped":
        pytest.skip("the newer version is installed on this machine")
    for command in ["volume", "stat"], ["instance", "add"]:
        with pytest.raises(Failed, match="--pg-bin"):
            region.command(*command, "--cluster", "trial")
    assert region.status()["clusters"][1]["instances"] == trial["instances"]


@pytest.mark.long
def test_a_machine_that_lacks_a_version_is_avoided(make_region, older, newer):
    if newer.binaries.startswith("/usr/lib/postgresql/"):
        pytest.skip("Debian's versions cannot be hidden")
    both = f"{older.binaries}:{newer.binaries}"
    machines = Machines(
        make_region, "--take-over-after", "8s",
        launcher=lambda zone: ("env", f"BOREALIS_PG_BIN={older.binaries if zone == 'b' else both}"))
    region = machines.region
    region.command("instance", "add", "far", "--az", "b")
    wait_all(region, 2)
    with pytest.raises(Failed, match="machine of zone b"):
        region.command("upgrade", "--to", newer.major, "--timeout", 0)
    region.command("instance", "remove", "far")
    region.command("upgrade", "--to", newer.major)
    machines.wait_copies()
    machines.kill("a")
    assert machines.find_supervisor() is machines.by_zone["c"]
