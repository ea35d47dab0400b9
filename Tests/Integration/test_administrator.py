# SPDX-License-Identifier: Apache-2.0
"""PostgreSQL's administrator is a superuser whose settings are stored in the volume and so reach every instance and
copy. No setting may break readers or clones, or be irreversible."""

import contextlib
import json
import pathlib
import shutil
import tempfile

import psycopg
import pytest

from harness.cluster import ensure_readers, wait_all
from harness.region import until


@pytest.fixture(scope="module")
def region(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    with region.connect() as connection:
        for statement in [
            "CREATE TABLE kept AS SELECT 1 AS n", "ALTER SYSTEM SET port = 1", "ALTER SYSTEM SET hot_standby = off",
            "ALTER SYSTEM SET primary_conninfo = 'host=/nowhere'", "ALTER SYSTEM SET primary_slot_name = absent",
            "ALTER SYSTEM SET recovery_target_time = '2020-01-01 00:00+00'",
            "ALTER SYSTEM SET max_worker_processes = 4", "ALTER SYSTEM SET restore_command = 'sleep 600'",
            "ALTER ROLE postgres SET default_transaction_isolation = serializable",
        ]:
            connection.execute(statement)
    return region


def reader(region):
    """A connection to the only reader, once it is available."""
    [found] = wait_all(region, 2)["readers"]
    return psycopg.connect(found["url"], autocommit=True, options=r"-c default_transaction_isolation=read\ committed")


def is_replicated(region, n):
    with region.connect() as connection:
        connection.execute(f"UPDATE kept SET n = {n}")
    with reader(region) as connection:
        return until(
            "the reader has caught up", lambda: connection.execute("SELECT n FROM kept").fetchone() == (n,), 30)


def test_a_reader_starts_and_follows(region):
    region.command("instance", "add")
    assert is_replicated(region, 2)


@pytest.mark.parametrize("change", ["PASSWORD 'another'", pytest.param("VALID UNTIL '2020-01-01'", marks=pytest.mark.long)])
def test_readers_keep_their_account(region, change):
    """As when another cluster's roles are restored."""
    ensure_readers(region, 1)
    wait_all(region, 2)
    with region.connect() as connection:
        connection.execute(f"ALTER ROLE rdsrepladmin {change}")
        connection.execute("SELECT pg_terminate_backend(pid) FROM pg_stat_replication")
    assert is_replicated(region, 3 if "PASSWORD" in change else 30)


def test_the_replication_account_logs_in_to_no_database(region):
    """Its other logins are limited by address."""
    ensure_readers(region, 1)
    wait_all(region, 2)
    passfile = region.directory / "instances/demo-2/engine/source-password"
    account = {"user": "rdsrepladmin", "password": passfile.read_text().strip().rpartition(":")[2]}
    psycopg.connect(region.url, **account, replication="true", autocommit=True).close()
    with pytest.raises(psycopg.OperationalError, match="rejects connection"):
        psycopg.connect(region.url, **account, replication="database", autocommit=True)
    with pytest.raises(psycopg.OperationalError, match="rejects connection"):
        psycopg.connect(region.url, **account, host=str(region.directory / "instances/demo-1/engine/run"))


def test_a_reader_that_is_promoted_by_hand_is_a_reader_again(region):
    [before] = region.cluster()["readers"]
    with reader(region) as connection:
        with pytest.raises(psycopg.errors.InsufficientPrivilege, match="promote"):
            connection.execute("SELECT pg_promote(false)")
        # A superuser can get around that.
        connection.execute(
            "COPY (SELECT 1) TO PROGRAM 'cat >other && mv other promote && kill -USR1 $(head -n 1 postmaster.pid)'")
    region.wait("the reader remounts", lambda status: status["clusters"][0]["readers"][0]["pid"] not in (None, before["pid"]))
    assert is_replicated(region, 4)


@pytest.fixture
def own(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    yield region
    region.down()


def connect_as_other_superuser(region):
    with region.connect() as connection:
        connection.execute("CREATE ROLE other SUPERUSER LOGIN PASSWORD 'other'")
        connection.execute("CREATE DATABASE other")
    return psycopg.connect(region.url, user="other", password="other", dbname="other", autocommit=True)


@pytest.mark.long
def test_a_default_role_does_not_stop_the_heartbeat(own):
    with own.connect() as connection:
        connection.execute("CREATE ROLE limited")
        connection.execute("ALTER ROLE postgres SET role = limited")
        connection.execute("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'borealis'")
    own.command("instance", "add")
    with reader(own) as connection:
        beats = set()

        def is_beating():
            beats.add(connection.execute("SELECT pg_last_xact_replay_timestamp()").fetchone())
            return len(beats) > 3
        until("heartbeats arrive", is_beating, 60)


@pytest.mark.long
def test_readers_and_failovers_outlast_the_master_users_superuser_attribute(own):
    """As when the roles of an RDS cluster are restored."""
    own.command("instance", "add")
    with own.connect() as connection:
        connection.execute("CREATE TABLE kept AS SELECT 1 AS n")
        connection.execute("ALTER ROLE postgres NOSUPERUSER CREATEROLE CREATEDB NOREPLICATION NOBYPASSRLS")
    own.command("failover")
    assert is_replicated(own, 2)
    # A reader that seems to have no stream is remounted after 10 s, which would end this session.
    with reader(own) as connection:
        [start] = connection.execute("SELECT now()").fetchone()
        is_later = "SELECT pg_last_xact_replay_timestamp() > %s + interval '15s'"
        until("heartbeats keep arriving", lambda: connection.execute(is_later, [start]).fetchone()[0], 60)


@pytest.mark.long
def test_a_reader_with_higher_limits_restarts_the_others_only_as_their_writer(own):
    with own.connect() as connection:
        connection.execute("CREATE TABLE kept AS SELECT 1 AS n")
    own.command("instance", "add")
    with reader(own) as connection:
        own.command("instance", "add", "larger", "--set", "max_locks_per_transaction=128")
        assert connection.execute("SHOW max_locks_per_transaction").fetchone() == ("64",)
    own.command("failover", "--target", "larger")
    with own.connect() as connection:
        connection.execute("UPDATE kept SET n = 2")

    def have_followed():
        with contextlib.suppress(psycopg.OperationalError):
            for found in wait_all(own, 3)["readers"]:
                with psycopg.connect(found["url"]) as connection:
                    if connection.execute("SELECT n FROM kept").fetchone() != (2,):
                        return False
            return True
    until("both readers have the change", have_followed)


@pytest.mark.long
def test_a_default_encoding_does_not_hide_sessions(own):
    with connect_as_other_superuser(own) as connection:
        connection.execute("ALTER ROLE postgres SET client_encoding = LATIN1")
        connection.execute("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'borealis'")
        connection.pgconn.send_query('SELECT pg_sleep(60) AS "日本"'.encode())
        until("the statement is shown", lambda: "日本" in own.command("top", "--seconds", 1, check=False).stdout, 30)
        connection.close()


@pytest.mark.long
def test_the_database_postgres_comes_back(own):
    with connect_as_other_superuser(own) as connection:
        connection.execute("DROP DATABASE postgres WITH (FORCE)")
        connection.execute("CREATE TABLE kept AS SELECT 1 AS n")
    url = json.loads(own.command("clone", "spare", "--json", timeout=60).stdout)["url"]
    with psycopg.connect(url, dbname="other") as connection:
        assert connection.execute("SELECT n FROM kept").fetchone() == (1,)
    own.command("instance", "add", "--cluster", "demo")
    reader(own).close()


def test_a_reader_drops_the_writers_slots(own):
    with own.connect() as connection:
        connection.execute("SELECT pg_create_physical_replication_slot('s' || n) FROM generate_series(1, 9) n")
    own.command("instance", "add", "--timeout", 30)
    with reader(own) as connection:
        assert connection.execute("SELECT count(*) FROM pg_replication_slots").fetchone() == (0,)
    with own.connect() as connection:
        assert connection.execute("SELECT count(*) FROM pg_replication_slots").fetchone() == (9,)


@pytest.mark.long
@pytest.mark.parametrize("lock, unlock, remedy", [
    ("ROLE postgres NOLOGIN", "ROLE postgres LOGIN", "LOGIN attribute"),
    ("DATABASE postgres ALLOW_CONNECTIONS false", "DATABASE postgres ALLOW_CONNECTIONS true", "allow connections"),
])
def test_a_reader_says_that_the_master_user_is_locked_out(own, lock, unlock, remedy):
    with connect_as_other_superuser(own) as connection:
        connection.execute(f"ALTER {lock}")
        connection.execute("CHECKPOINT")
        own.perform("ensureInstance", cluster="demo", instance="demo-2")
        own.wait("the status gives the reason", lambda status: remedy in json.dumps(status), 60)
        connection.execute(f"ALTER {unlock}")
    reader(own).close()


def test_an_opened_copy_neither_archives_nor_subscribes(region):
    with region.connect() as connection:
        connection.execute("ALTER SYSTEM SET archive_mode = on")
        connection.execute("ALTER SYSTEM SET max_logical_replication_workers = 2")
    with region.opened() as url, psycopg.connect(url) as connection:
        assert connection.execute("SHOW archive_mode").fetchone() == ("off",)
        assert connection.execute("SHOW max_logical_replication_workers").fetchone() == ("0",)


@pytest.mark.long
def test_an_opened_copy_has_the_writer_s_settings_and_gives_up_if_it_cannot_start(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    region.command("instance", "add", "analytics", "--set", "work_mem=77MB")
    with region.opened() as url, psycopg.connect(url) as connection:
        assert connection.execute("SHOW work_mem").fetchone() == ("4MB",)
    with region.connect() as connection:
        connection.execute("ALTER SYSTEM SET shared_preload_libraries = absent")
    assert "absent" in region.command("volume", "open", check=False, timeout=60).stderr.splitlines()[-1]


def test_a_clone_waits_for_no_standby_and_leaves_subscriptions_to_its_source(region):
    with region.connect() as connection:
        connection.execute("CREATE SUBSCRIPTION feed CONNECTION 'host=/nowhere' PUBLICATION feed WITH (connect = false)")
        connection.execute("ALTER SUBSCRIPTION feed ENABLE")
        connection.execute("ALTER SYSTEM SET synchronous_standby_names = 'nobody'")
    url = json.loads(region.command("clone", "spare", "--json", timeout=60).stdout)["url"]
    with psycopg.connect(url) as connection:
        assert connection.execute("SELECT count(*) FROM kept").fetchone() == (1,)
        found = connection.execute("SELECT subenabled, subslotname FROM pg_subscription").fetchall()
    assert found == [(False, "disabled_feed")]


@pytest.mark.long
def test_a_clone_runs_no_subscription_that_a_prepared_transaction_locks(make_region):
    region = make_region(arguments=["--no-api", "--set", "max_prepared_transactions=1"])
    region.up()
    with region.connect() as connection:
        connection.execute("CREATE SUBSCRIPTION feed CONNECTION 'host=/nowhere' PUBLICATION feed WITH (connect = false)")
        connection.execute("BEGIN; ALTER SUBSCRIPTION feed ENABLE; PREPARE TRANSACTION 'forgotten'")
    with psycopg.connect(json.loads(region.command("clone", "spare", "--json", timeout=60).stdout)["url"]) as connection:
        assert connection.execute("SHOW max_logical_replication_workers").fetchone() == ("0",)
    region.down()


@pytest.mark.long
def test_a_clone_ignores_a_timeout_while_it_is_set_up(own):
    with own.connect() as connection:
        connection.execute("ALTER SYSTEM SET statement_timeout = 1")
    url = json.loads(own.command("clone", "spare", "--json", timeout=60).stdout)["url"]
    with psycopg.connect(url, options="-c statement_timeout=0") as connection:
        kept = connection.execute("SELECT setting FROM pg_file_settings WHERE name = 'statement_timeout'").fetchall()
    assert kept == [("1",)]


@pytest.mark.long
def test_a_snapshot_with_a_fatal_setting_can_be_restored(own):
    with own.connect() as connection:
        connection.execute("CREATE TABLE kept AS SELECT 1 AS n")
        connection.execute("ALTER SYSTEM SET shared_preload_libraries = misspelt")
    own.command("backup", "create", "flawed")
    restore = ["backup", "restore", "rescue", "--snapshot", "flawed", "--json", "--set"]
    for setting, refusal in [("fsync=off", "must stay on"), ("shared_bufers=1GB", "no setting shared_bufers")]:
        assert refusal in own.command(*restore, setting, check=False).stderr
    typo = own.command("backup", "restore", "typo", "--snapshot", "flawed", "--set", "work_mem=banana", check=False, timeout=60)
    assert "typo does not start" in typo.stderr and '"banana"' in typo.stderr
    # Only the postmaster checks this one, after the recovery.
    late = own.command(
        "backup", "restore", "late", "--snapshot", "flawed", "--set", "borealis.reset_alter_system=on",
        "--set", "wal_level=minimal", check=False, timeout=120)
    assert "late does not start" in late.stderr
    url = json.loads(own.command(*restore, "borealis.reset_alter_system=on", timeout=60).stdout)["url"]
    with psycopg.connect(url) as connection:
        assert connection.execute("TABLE kept").fetchall() == [(1,)]


@pytest.mark.long
def test_a_user_with_an_md5_hash_is_admitted_on_request(own):
    with own.connect() as connection:
        connection.execute("SET password_encryption = md5")
        connection.execute("CREATE ROLE old LOGIN PASSWORD 'old'")
    with pytest.raises(psycopg.OperationalError, match="password authentication failed"):
        psycopg.connect(own.url, user="old", password="old")
    own.down()
    own.up("--set", "rds.accepted_password_auth_method=md5+scram", "--readers", 1)
    with reader(own):
        psycopg.connect(own.url, user="old", password="old").close()


@pytest.mark.long
def test_the_status_says_that_wraparound_protection_refuses_writes(make_region):
    region = make_region(arguments=["--no-api", "--set", "max_prepared_transactions=1", "--readers", "1"])
    region.up()
    with region.connect() as connection:
        # A table that is almost 2^31 transactions old, and that a forgotten lock keeps from being vacuumed.
        old, = connection.execute("SELECT (txid_current() + 2147483648 + 2000000) % 4294967296").fetchone()
        for statement in [
            "CREATE TABLE young ()", "CREATE TABLE old ()",
            f"UPDATE pg_class SET relfrozenxid = '{old}' WHERE relname = 'old'",
            f"UPDATE pg_database SET datfrozenxid = '{old - 1}' WHERE datname = 'postgres'",
            "BEGIN; LOCK old IN SHARE UPDATE EXCLUSIVE MODE; PREPARE TRANSACTION 'forgotten'", "VACUUM young",
        ]:
            connection.execute(statement)
        until("the status gives the reason", lambda: "wraparound" in (region.cluster().get("reason") or ""), 30)
        connection.execute("ROLLBACK PREPARED 'forgotten'")
        connection.execute("VACUUM FREEZE")
        until("the reason is gone", lambda: not region.cluster().get("reason"), 30)
    region.down()


@pytest.mark.long
def test_a_clone_hides_the_origins_without_which_pglogical_does_not_connect(own):
    with own.connect() as connection:
        for name in ["pgl_shop_provider_feed", "pglike"]:
            connection.execute("SELECT pg_replication_origin_create(%s)", [name])
    url = json.loads(own.command("clone", "spare", "--json", timeout=60).stdout)["url"]
    with psycopg.connect(url) as connection:
        names = connection.execute("SELECT roname FROM pg_replication_origin ORDER BY roident").fetchall()
    assert names == [("disabled_1_pgl_shop_provider_feed",), ("pglike",)]


def restart(region):
    region.down()
    region.up()


@pytest.mark.long
def test_a_prepared_transaction_keeps_room_for_its_locks(own):
    with own.connect() as connection:
        connection.execute("ALTER SYSTEM SET max_prepared_transactions = 1")
        connection.execute("ALTER SYSTEM SET max_locks_per_transaction = 2000")
    restart(own)
    with own.connect() as connection:
        connection.execute("ALTER SYSTEM RESET ALL")
        connection.execute("BEGIN; SELECT count(pg_advisory_xact_lock(i)) FROM generate_series(1, 100000) i; PREPARE TRANSACTION 'big'")
    restart(own)
    with own.connect() as connection:
        connection.execute("COMMIT PREPARED 'big'")


@pytest.mark.long
def test_a_reader_follows_after_the_writer_has_restarted_without_wal_senders(own):
    with own.connect() as connection:
        connection.execute("ALTER SYSTEM SET max_wal_senders = 0")
    restart(own)
    own.command("instance", "add")
    with own.connect() as connection:
        until("the reader streams", lambda: connection.execute("TABLE pg_stat_replication").fetchall(), 30)


@pytest.mark.long
def test_the_limit_of_prepared_transactions_rises_but_does_not_fall_while_there_are_some(own):
    def limit_after(asked):
        with own.connect() as connection:
            connection.execute(f"ALTER SYSTEM SET max_prepared_transactions = {asked}")
        restart(own)
        with own.connect() as connection:
            connection.execute(f"BEGIN; PREPARE TRANSACTION 'after {asked}'")
            return int(connection.execute("SHOW max_prepared_transactions").fetchone()[0])
    assert [limit_after(asked) for asked in (1, 10, 0)] == [1, 10, 10]


def test_a_writer_starts_although_its_settings_have_no_room_for_the_slots(own):
    with own.connect() as connection:
        connection.execute("ALTER SYSTEM SET wal_level = logical")
    restart(own)
    with own.connect() as connection:
        connection.execute("SELECT pg_create_physical_replication_slot(n) FROM unnest(ARRAY['a', 'z']) n")
        connection.execute("SELECT pg_create_logical_replication_slot('changes', 'test_decoding')")
        connection.execute("ALTER SYSTEM RESET wal_level")
        connection.execute("ALTER SYSTEM SET max_replication_slots = 1")
    settings = "SELECT current_setting('wal_level'), current_setting('max_replication_slots')"
    own.command("volume", "detach-cache")
    with own.connect() as connection:
        assert connection.execute(settings).fetchone() == ("logical", "3")
        connection.execute("SELECT pg_drop_replication_slot('changes')")
    restart(own)
    with own.connect() as connection:
        assert connection.execute(settings).fetchone() == ("replica", "2")


@pytest.mark.long
@pytest.mark.parametrize("version", ["older", "newer"])
def test_readers_and_clones_have_room_for_the_origins_of_many_subscriptions(make_region, request, version):
    postgres = request.getfixturevalue(version)
    region = make_region(arguments=["--no-api", "--pg-bin", postgres.binaries])
    region.up()
    limit = "max_replication_slots" if postgres.major < 18 else "max_active_replication_origins"
    region.command("instance", "add", "larger", "--set", f"{limit}=20")
    wait_all(region, 2)
    region.command("failover", "demo")
    wait_all(region, 2)
    [reader] = region.cluster()["readers"]
    with region.connect() as connection:
        connection.execute("CREATE TABLE kept AS SELECT 1 AS n")
        for n in range(12):
            connection.execute(f"SELECT pg_replication_origin_create('o{n}'), pg_replication_origin_advance('o{n}', '1/1')")
    assert is_replicated(region, 2)
    assert region.cluster()["readers"][0]["restarts"] == reader["restarts"]
    with psycopg.connect(json.loads(region.command("clone", "spare", "--json", timeout=60).stdout)["url"]) as connection:
        assert connection.execute("SELECT count(*) FROM pg_replication_origin_status").fetchone() == (12,)


@pytest.fixture
def archive():
    """A directory that the account of any cluster can write to."""
    path = pathlib.Path(tempfile.mkdtemp(prefix="bt-archive-", dir="/var/tmp"))
    path.chmod(0o777)
    yield path
    shutil.rmtree(path)


@pytest.mark.long
@pytest.mark.parametrize("way", ["option", "option and reset", "statement"])
def test_a_clone_leaves_the_archive_to_its_source(make_region, archive, way):
    settings = {"archive_mode": "on", "archive_command": f"test ! -f {archive}/%f && cp %p {archive}/%f"}
    if way == "option and reset":
        settings["borealis.reset_alter_system"] = "on"
    region = make_region(arguments=["--no-api"])
    region.up(*(f"--set={name}={value}" for name, value in settings.items() if way != "statement"))
    if way == "statement":
        with region.connect() as connection:
            for name, value in settings.items():
                connection.execute(f"ALTER SYSTEM SET {name} = '{value}'")
        restart(region)
    url = json.loads(region.command("clone", "spare", "--json").stdout)["url"]
    with psycopg.connect(url, autocommit=True) as connection:
        assert connection.execute("SHOW archive_mode").fetchone() == ("off",)
        connection.execute("ALTER SYSTEM RESET archive_mode")
        assert not connection.execute("SELECT FROM pg_file_settings WHERE name = 'archive_mode' AND setting = 'off'").rowcount
    with region.connect() as connection:
        [name] = connection.execute("SELECT pg_walfile_name(pg_switch_wal())").fetchone()
        outcome = "SELECT last_archived_wal = %s, failed_count FROM pg_stat_archiver"
        until("the source has archived", lambda: connection.execute(outcome, [name]).fetchone() == (True, 0), 30)
    region.down()


@pytest.mark.long
def test_a_queued_lock_on_the_roles_causes_no_failover(own):
    own.command("instance", "add")
    with own.connect() as holder, own.connect() as waiter:
        holder.execute("BEGIN; SELECT count(*) FROM pg_authid")
        # Longer than a writer may be silent.
        waiter.execute("SET lock_timeout = '12s'")
        with pytest.raises(psycopg.errors.LockNotAvailable):
            waiter.execute("VACUUM FULL pg_authid")
    assert own.cluster()["writer"]["id"] == "demo-1"


@pytest.mark.long
def test_a_query_that_holds_up_replay_outlasts_a_failover(own):
    with own.connect() as connection:
        connection.execute("CREATE TABLE kept AS SELECT 1 AS n")
    own.command("instance", "add", "heir")
    own.command("instance", "add", "reports", "--set", "max_standby_streaming_delay=-1")
    [url] = [found["url"] for found in wait_all(own, 3)["readers"] if found["id"] == "reports"]
    with psycopg.connect(url, autocommit=True) as reporting:
        reporting.execute("BEGIN; TABLE kept")
        with own.connect() as connection:
            connection.execute("ALTER TABLE kept ADD later int DEFAULT 2")
        until("replay waits", lambda: reporting.execute("SELECT FROM pg_locks WHERE NOT granted").rowcount, 30)
        own.command("failover", "--target", "heir")
        # Longer than a reader may be without a stream.
        reporting.execute("SELECT pg_sleep(15); COMMIT")
        until("it streams again", lambda: reporting.execute("TABLE pg_stat_wal_receiver").rowcount, 30)
        assert reporting.execute("TABLE kept").fetchall() == [(1, 2)]


def test_a_setting_that_prevents_startup_is_reverted(region):
    with region.connect() as connection:
        connection.execute("ALTER SYSTEM SET shared_preload_libraries = absent")
    region.down()

    def says_why():
        result = region.command("up", "--detach", "--timeout", "3", check=False)
        assert result.returncode != 0
        region.wait_reason("absent")
        region.down()
        # On a slow machine, the engine may not have failed yet when `up` gives up.
        return "absent" in result.stderr
    until("`up` names the setting", says_why)
    region.up("--set", "borealis.reset_alter_system=on")
    with region.connect() as connection:
        assert connection.execute("SHOW shared_preload_libraries").fetchone() == ("",)


@pytest.mark.long
def test_a_prepared_change_of_the_master_user_does_not_block_a_clone(make_region):
    region = make_region(arguments=["--no-api", "--set", "max_prepared_transactions=1"])
    region.up()
    with region.connect() as connection:
        connection.execute("BEGIN; ALTER ROLE postgres CONNECTION LIMIT 50; PREPARE TRANSACTION 'limit'")
    url = json.loads(region.command("clone", "copy", "--timeout", 60, "--json").stdout)["url"]
    with psycopg.connect(url, autocommit=True) as connection:
        connection.execute("COMMIT PREPARED 'limit'")
        assert connection.execute("SELECT rolconnlimit FROM pg_roles WHERE rolname = user").fetchone() == (50,)
    region.down()
