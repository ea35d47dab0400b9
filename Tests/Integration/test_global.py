# SPDX-License-Identifier: Apache-2.0
"""A PostgreSQL cluster in two regions.

The tests build on each other: the primary cluster goes from one region to the other and comes back.
"""

import contextlib
import json
import os
import shutil
import signal
import socket
import subprocess
import time

import psycopg
import pytest

from harness.commits import TABLE, Committer
from harness.region import free_port, until
from harness.regions import AWAY, HOME, Regions


@pytest.fixture(scope="module")
def regions(make_region):
    return Regions(make_region, Committer)


@pytest.fixture
def committer(regions):
    committer = regions.commit()
    yield committer
    committer.stop()


def test_regions_become_peers(regions, tmp_path):
    home, away = regions.by_name[HOME], regions.by_name[AWAY]
    home.command("peer", "invite", tmp_path / "leaked.json")
    assert "exists already" in home.command("peer", "invite", tmp_path / "leaked.json", check=False).stderr
    assert home.command("peer", "revoke").stdout == "invitations revoked: 1\n"
    leaked = json.loads((tmp_path / "leaked.json").read_text())["key"]
    assert leaked not in (home.directory / "keys/regions.json").read_text()
    home.command("peer", "invite", tmp_path / "home.json")
    assert (tmp_path / "home.json").stat().st_mode & 0o777 == 0o600
    refused = home.command("peer", "join", tmp_path / "home.json", check=False)
    assert refused.returncode != 0 and "both regions are called us-east-1" in refused.stderr
    away.command("peer", "join", tmp_path / "home.json")
    for region, other in [(home, AWAY), (away, HOME)]:
        assert [p["region"] for p in json.loads(region.command("peer", "list", "--json").stdout)] == [other]


def test_a_secondary_has_the_data_of_the_primary(regions):
    with regions.connect(HOME) as connection:
        connection.execute(TABLE)
        connection.execute("INSERT INTO heard (n) SELECT generate_series(1, 1000)")
    regions.by_name[HOME].command("instance", "add", "--cluster", "demo")
    regions.spread("aurora-postgresql")
    regions.wait_same()
    with regions.connect(AWAY) as connection, pytest.raises(psycopg.errors.ReadOnlySqlTransaction):
        connection.execute("INSERT INTO heard (n) VALUES (0)")
    assert regions.status(AWAY)["writer"]["lagMs"] is not None
    rds = regions.rds[AWAY]
    assert rds.describe_db_clusters()["DBClusters"][0]["GlobalClusterIdentifier"] == "world"
    with pytest.raises(rds.exceptions.InvalidDBClusterStateFault):
        rds.delete_db_cluster(DBClusterIdentifier="far", SkipFinalSnapshot=True)
    for region, cluster in [(HOME, "demo"), (AWAY, "far")]:
        refused = regions.by_name[region].command("backtrack", "--cluster", cluster, "--to", "1s", check=False)
        assert refused.returncode != 0 and "is in a global cluster" in refused.stderr


def test_tag_changes_in_any_region_apply_to_all(regions):
    arn = regions.rds[AWAY].describe_global_clusters()["GlobalClusters"][0]["GlobalClusterArn"]
    kept, dropped = {"Key": "team", "Value": "web"}, {"Key": "trial", "Value": "yes"}
    regions.rds[AWAY].add_tags_to_resource(ResourceName=arn, Tags=[kept, dropped])
    regions.rds[AWAY].remove_tags_from_resource(ResourceName=arn, TagKeys=["trial"])
    for rds in regions.rds.values():
        assert rds.list_tags_for_resource(ResourceName=arn)["TagList"] == [kept]
    with pytest.raises(regions.rds[AWAY].exceptions.ClientError, match="InvalidParameterValue.*at most 50 tags"):
        regions.rds[AWAY].add_tags_to_resource(ResourceName=arn, Tags=[{"Key": f"k{n}", "Value": ""} for n in range(50)])


def test_a_switchover_loses_nothing(regions, committer):
    with regions.connect(HOME) as connection:
        known = Committer.numbers(connection)
        connection.execute("SELECT pg_create_physical_replication_slot('abandoned', true)")
    regions.switch_over(AWAY)
    committer.wait(50)
    committer.stop()
    with regions.connect(AWAY) as connection:
        assert set(known) <= set(Committer.numbers(connection))
        assert set(committer.acknowledged) <= set(Committer.numbers(connection))
    regions.wait_same()
    with regions.connect(HOME) as connection:
        assert connection.execute("SELECT slot_name FROM pg_replication_slots").fetchall() == []


@pytest.mark.long
def test_a_copy_of_a_secondary_has_the_commits_since_a_switchover(regions):
    """Until its next restartpoint, a secondary's control file names the old timeline."""
    home = regions.by_name[HOME]
    regions.switch_over(HOME)
    regions.switch_over(AWAY)
    with regions.connect(AWAY) as connection:
        connection.execute("INSERT INTO heard (n) VALUES (-4)")
    regions.wait_same()
    cluster = regions.status(HOME)["id"]
    home.command("backup", "create", "switched", "--cluster", cluster)
    with home.opened(arguments=["--cluster", cluster]) as url, psycopg.connect(url) as connection:
        assert -4 in Committer.numbers(connection)
    url = json.loads(home.command("backup", "restore", "switched", "--snapshot", "switched", "--json").stdout)["url"]
    with psycopg.connect(url) as connection:
        assert -4 in Committer.numbers(connection)
    home.command("instance", "add", "--cluster", "switched")


def test_a_lost_region_is_replaced_and_comes_back_as_a_secondary(regions, committer):
    away = regions.by_name[AWAY]
    late = Committer([regions.url(AWAY)], first=10**6)
    away.crash()
    regions.fail_over(HOME)
    committer.wait(50)
    committer.stop()
    late.start()
    volume = json.loads((away.directory / "run/storage.json").read_text())["instances"][0]["volume"]
    away.up()
    regions.wait_primary(HOME)
    late.stop()
    assert late.acknowledged == [], "it has heard of its successor before it took writes"
    assert regions.status(AWAY)["volume"] != volume, "it is filled anew"
    regions.wait_same()


@pytest.mark.long
def test_a_clone_of_a_secondary_cluster_takes_writes(regions):
    away = regions.by_name[AWAY]
    away.command("clone", "twin", "--cluster", "far")
    [twin] = [c for c in away.status()["clusters"] if c["id"] == "twin"]
    with psycopg.connect(twin["writer"]["url"], autocommit=True) as connection:
        assert Committer.numbers(connection) == regions.numbers(HOME)
        connection.execute("INSERT INTO heard (n) VALUES (-2)")


def leave_behind(regions):
    """Stops the secondary's region, and has the primary discard the log that it needs."""
    regions.by_name[AWAY].down()
    with regions.connect(HOME) as connection:
        connection.execute("ALTER SYSTEM SET wal_keep_size = 0")
        connection.execute("SELECT pg_reload_conf()")
        for _ in range(3):
            connection.execute("INSERT INTO heard (n) SELECT max(n) + 1 FROM heard")
            connection.execute("SELECT pg_switch_wal()")
            connection.execute("CHECKPOINT")
        connection.execute("ALTER SYSTEM RESET wal_keep_size")
        connection.execute("SELECT pg_reload_conf()")


@pytest.mark.long
def test_a_secondary_that_was_down_too_long_is_reseeded(regions):
    volume = regions.status(AWAY)["volume"]
    leave_behind(regions)
    regions.by_name[AWAY].up()
    until("the volume is rebuilt", lambda: regions.status(AWAY)["volume"] != volume, 120, context=regions.context)
    regions.wait_same()
    assert any("is copying the primary" in event["Message"] for event in regions.rds[AWAY].describe_events()["Events"])
    directory = regions.by_name[AWAY].directory
    until("the former copy is erased", lambda: not list(directory.glob(f"storage/*/*/{volume}")), 60)


@pytest.mark.long
def test_a_secondary_takes_over_with_its_former_data_during_a_reseed(regions):
    home, away = regions.by_name[HOME], regions.by_name[AWAY]
    numbers, volume = regions.numbers(AWAY), regions.status(AWAY)["volume"]
    leave_behind(regions)
    with regions.connect(HOME) as connection:
        [checkpointer] = connection.execute(
            "SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'").fetchone()
    # A base backup begins with a checkpoint, so the reseed cannot end.
    os.kill(checkpointer, signal.SIGSTOP)
    away.up()
    until("the reseed begins", lambda: (regions.status(AWAY) or {}).get("hasFallback"), 120, context=regions.context)
    unfinished = regions.status(AWAY)["volume"]
    regions.change_password(HOME, "newer-than-the-copy")
    home.crash()
    regions.fail_over(AWAY)
    with regions.connect(AWAY) as connection:
        assert Committer.numbers(connection) == numbers
        connection.execute("INSERT INTO heard (n) VALUES (-5)")
    assert regions.status(AWAY)["volume"] == volume
    until("the partial copy is erased", lambda: not list(away.directory.glob(f"storage/*/*/{unfinished}")), 60)
    home.up()
    regions.wait_primary(AWAY)
    regions.wait_same()
    regions.switch_over(HOME)


@pytest.mark.long
def test_a_reseed_that_lacks_room_discards_the_former_copy(regions):
    away = regions.by_name[AWAY]
    leave_behind(regions)
    storage, saved = away.directory / "storage", away.directory / "saved"
    storage.rename(saved)
    storage.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=2000M", "none", storage], check=True)
    try:
        subprocess.run(["cp", "-a", f"{saved}/.", storage], check=True)
        away.up()
        for zone in "abc":
            away.command("fault", "slow-disk", zone, "--ms", 200)

        def is_discarded():
            status = regions.status(AWAY)
            return not status["isFilled"] and "hasFallback" not in status
        until("the former copy is given up", is_discarded, 120, context=regions.context)
        away.command("fault", "heal")
        regions.wait_same()
    finally:
        away.down()
        shutil.rmtree(saved)
        subprocess.run(["cp", "-a", storage, saved], check=True)
        subprocess.run(["umount", storage], check=True)
        saved.replace(storage)
    away.up()
    regions.wait_primary(HOME)


@pytest.mark.long
def test_a_client_cannot_get_a_secondary_reseeded(regions):
    volume = regions.status(AWAY)["volume"]
    with regions.connect(HOME) as primary, regions.connect(AWAY) as forger, contextlib.closing(regions.connect(AWAY)) as holder:
        holder.execute("BEGIN; SELECT FROM heard")
        primary.execute("BEGIN; LOCK TABLE heard; COMMIT")

        def is_held():
            with contextlib.suppress(psycopg.errors.InvalidTextRepresentation):
                forger.execute("SELECT 'FATAL has already been removed'::int")
            return forger.execute("SELECT count(*) > 0 FROM pg_locks WHERE NOT granted").fetchone()[0]
        until("replay waits for the client", is_held, 30)
        until("replay has ended the client's session", lambda: not is_held(), 60)
    assert regions.status(AWAY)["volume"] == volume


@pytest.mark.long
def test_a_manually_promoted_secondary_is_reseeded(regions):
    volume = regions.status(AWAY)["volume"]
    with regions.connect(AWAY) as connection, contextlib.suppress(psycopg.OperationalError):
        connection.execute("SELECT pg_promote()")
    until("the volume is rebuilt", lambda: regions.status(AWAY)["volume"] != volume, 120, context=regions.context)
    regions.wait_same()


@pytest.mark.long
def test_a_reader_of_a_secondary_cluster_moves_its_read_point(regions):
    away = regions.by_name[AWAY]
    regions.add_instance(AWAY, 2, "aurora-postgresql")

    def read_point():
        found = away.ask({"command": "instances"}, role="storage")["process"]["instances"]
        return next(one["driver"]["vdl"] for one in found if one["id"] == "far-2")
    first = read_point()
    committer = regions.commit()
    until("the read point advances", lambda: read_point() > first, 60, context=regions.context)
    committer.stop()
    regions.wait_same()


@pytest.mark.long
def test_a_secondary_restarts_with_its_readers_while_the_primary_is_down(regions):
    home, away = regions.by_name[HOME], regions.by_name[AWAY]
    home.down()
    try:
        away.down()
        away.up()
        # The role is reported once the control plane has asked the other regions, which is before it takes this call.
        until("the API answers", lambda: regions.describe(AWAY), 30)
        until("the secondary admits that it is cut off", lambda: "pending-resync" in {
            member["SynchronizationStatus"] for member in regions.describe(AWAY)["GlobalClusterMembers"]}, 60)
        [reader] = regions.status(AWAY)["readers"]
        rds = regions.rds[AWAY]
        rds.reboot_db_instance(DBInstanceIdentifier=reader["id"])
        rds.get_waiter("db_instance_available").wait(
            DBInstanceIdentifier=reader["id"], WaiterConfig={"Delay": 0.2, "MaxAttempts": 200})
        with regions.connect(AWAY) as connection:
            until("the reader streams from its writer", lambda: connection.execute(
                "SELECT 1 FROM pg_stat_replication WHERE state = 'streaming'").fetchall(), 30, context=regions.context)
    finally:
        home.up()
    regions.wait_primary(HOME)


@pytest.mark.long
def test_a_failover_that_is_undone_at_once_leaves_a_copy(regions):
    """The deposed region is asked to take over again just as it discards its volume."""
    numbers, volume = regions.numbers(HOME), regions.status(HOME)["volume"]
    regions.fail_over(AWAY)
    until("the old primary discards its volume", lambda: regions.status(HOME)["volume"] != volume, 30, 0.01)

    def fails_over(name):
        with contextlib.suppress(regions.rds[name].exceptions.InvalidDBClusterStateFault):
            regions.fail_over(name)
            return True
    if fails_over(HOME):
        until("the other region hears of it", lambda: not regions.is_writer(AWAY), 30)
        until("the other region is a secondary", lambda: "lagMs" in (regions.status(AWAY)["writer"] or {}), 30)
        until("the other region can take over again", lambda: fails_over(AWAY), 60, context=regions.context)
    regions.wait_primary(AWAY)
    assert regions.numbers(AWAY) == numbers
    regions.switch_over(HOME)


@pytest.mark.long
def test_a_primary_restarts_although_its_master_user_is_locked_out(regions):
    home = regions.by_name[HOME]
    with regions.connect(HOME) as connection:
        connection.execute("CREATE ROLE other SUPERUSER LOGIN PASSWORD 'other'")
        connection.execute("ALTER ROLE postgres NOLOGIN")
    before = home.writer_pid()
    home.command("fault", "crash-writer")
    home.wait_engine(other_than=before)
    with psycopg.connect(home.url, user="other", password="other") as connection:
        connection.execute("ALTER ROLE postgres LOGIN")
    regions.wait_same()


def interrupt_demotion(regions, crash_file):
    """Crashes the deposed region just before it gives up its volume, and runs it for once without its control plane."""
    home = regions.by_name[HOME]
    crash_file.write_text("global-demoted")
    home.up(check=False, environment={"BOREALIS_SUPERVISOR_CRASH": str(crash_file)})
    until("the supervisor crashes", lambda: not crash_file.read_text() and home.supervisor() is None, 60)
    home.up("--no-api")
    with regions.connect(HOME) as connection:
        role = connection.execute("SELECT pg_is_in_recovery(), current_setting('primary_conninfo')").fetchone()
    home.down()
    assert role == (True, ""), "it neither takes writes, nor can find that it has diverged and discard its volume"


@pytest.mark.long
@pytest.mark.parametrize("is_interrupted", [False, True])
def test_commits_that_only_a_deposed_primary_had_are_in_a_snapshot(regions, tmp_path, is_interrupted):
    home, away = regions.by_name[HOME], regions.by_name[AWAY]
    volume = regions.status(HOME)["volume"]
    name = f"unplanned-global-failover-{volume}"
    away.down()
    with regions.connect(HOME) as connection:
        connection.execute("INSERT INTO heard (n) VALUES (-3)")
    home.crash()
    away.up()
    until("the API answers", lambda: regions.describe(AWAY), 30)
    regions.fail_over(AWAY)
    if is_interrupted:
        interrupt_demotion(regions, tmp_path / "crash")
    home.up()
    regions.wait_primary(AWAY)
    assert -3 not in regions.numbers(AWAY)
    until("the old volume is erased", lambda: not list(home.directory.glob(f"storage/*/*/{volume}")), 60)
    until("the API lists the snapshot", lambda: name in str(regions.rds[HOME].describe_db_cluster_snapshots()), 30)
    rescued = f"rescued-{int(is_interrupted)}"
    url = json.loads(home.command("backup", "restore", rescued, "--snapshot", name, "--json").stdout)["url"]
    with psycopg.connect(url) as connection:
        assert -3 in Committer.numbers(connection)
    regions.switch_over(HOME)


def takes_writes(regions, name):
    """A detached secondary restarts, which may end the session."""
    with contextlib.suppress(psycopg.OperationalError), regions.connect(name) as connection:
        return connection.execute("SELECT NOT pg_is_in_recovery()").fetchone()[0]


def test_a_removed_cluster_continues_standalone(regions):
    regions.rds[AWAY].remove_from_global_cluster(GlobalClusterIdentifier="world", DbClusterIdentifier=regions.arn(AWAY))
    until("the cluster accepts writes", lambda: takes_writes(regions, AWAY), 60, context=regions.context)
    with regions.connect(AWAY) as connection:
        connection.execute("INSERT INTO heard (n) VALUES (-1)")
    assert -1 not in regions.numbers(HOME)
    regions.rds[HOME].remove_from_global_cluster(GlobalClusterIdentifier="world", DbClusterIdentifier="demo")
    regions.rds[AWAY].delete_global_cluster(GlobalClusterIdentifier="world")
    until("the global cluster is gone", lambda: not regions.rds[HOME].describe_global_clusters()["GlobalClusters"], 30)


@pytest.mark.long
def test_a_removed_member_without_a_copy_does_not_hide_its_replacement(regions):
    rds, engine = regions.rds[AWAY], "aurora-postgresql"

    def join(cluster):
        rds.create_db_cluster(DBClusterIdentifier=cluster, Engine=engine, GlobalClusterIdentifier="world")
        rds.get_waiter("db_cluster_available").wait(
            DBClusterIdentifier=cluster, WaiterConfig={"Delay": 0.2, "MaxAttempts": 300})

    def stays_connected():
        """Several exchanges long, because one may fall between the steps for the two clusters."""
        for _ in range(30):
            if any(m["SynchronizationStatus"] != "connected" for m in regions.describe(HOME)["GlobalClusterMembers"]):
                return False
            time.sleep(0.1)
        return True
    regions.rds[HOME].create_global_cluster(GlobalClusterIdentifier="world", SourceDBClusterIdentifier="demo")
    until("the other region lists the global cluster", lambda: rds.describe_global_clusters()["GlobalClusters"], 30)
    join("unfilled")
    rds.remove_from_global_cluster(GlobalClusterIdentifier="world", DbClusterIdentifier="unfilled")
    join("next")
    rds.create_db_instance(
        DBInstanceIdentifier="next-1", DBClusterIdentifier="next", Engine=engine, DBInstanceClass="db.t4g.medium")
    until("the replacement is known to replicate", stays_connected, 120, context=regions.context)

    # The primary admits this region again, but the removed member no longer knows where it is.
    rds.create_db_instance(
        DBInstanceIdentifier="unfilled-1", DBClusterIdentifier="unfilled", Engine=engine, DBInstanceClass="db.t4g.medium")
    regions.by_name[AWAY].wait("it gets no copy", lambda status: any(
        cluster["id"] == "unfilled" and cluster["status"] == "failed" for cluster in status["clusters"]), 30)


@pytest.mark.long
def test_a_secondary_has_the_database_name_of_its_global_cluster(regions):
    home, away = regions.rds[HOME], regions.rds[AWAY]
    member = {"Engine": "aurora-postgresql", "GlobalClusterIdentifier": "shops", "Port": free_port()}
    home.create_global_cluster(GlobalClusterIdentifier="shops", Engine=member["Engine"], DatabaseName="shop")
    home.create_db_cluster(
        DBClusterIdentifier="near-shop", MasterUsername="app", MasterUserPassword="password-1", **member)
    until("the other region knows the primary", lambda: "near-shop" in str(away.describe_global_clusters()), 30)
    assert away.create_db_cluster(DBClusterIdentifier="far-shop", **member)["DBCluster"]["DatabaseName"] == "shop"


@pytest.mark.long
def test_a_seed_in_progress_starts_again_after_a_failover(make_region):
    """The primaries are ports that never answer, so the seed cannot end."""
    region = make_region()
    region.up("--no-demo", "--no-api")

    def follow(primary, loss_term):
        source = {
            "host": "127.0.0.1", "port": primary.getsockname()[1], "superuser": "postgres", "password": "secret",
            "authority": (region.directory / "tls/authority.pem").read_text(), "minimums": {},
            "account": {"user": "rdsrepladmin", "password": "secret"}}
        part = {"isPrimary": False, "source": source, "followers": [], "lossTerm": loss_term}
        assert region.perform("setGlobalPart", cluster="far", **{"global": part})
        return region.cluster()["volume"]
    assert region.perform(
        "ensureCluster", cluster="far", engine="postgres", port=region.port, superuser="postgres", password="secret")
    with socket.create_server(("127.0.0.1", 0)) as old, socket.create_server(("127.0.0.1", 0)) as new:
        old.settimeout(60)
        new.settimeout(60)
        first = follow(old, 0)
        assert region.perform("ensureInstance", cluster="far", instance="far-1")
        with old.accept()[0]:
            second = follow(new, 1)
            assert second != first, "the old primary's copy is given up"
            assert follow(new, 1) == second, "a repeated command changes nothing"
            with new.accept()[0]:
                until("the partial copy is erased", lambda: not list(region.directory.glob(f"storage/*/*/{first}")), 60)


@pytest.fixture
def fresh(make_region):
    """Regions of one test's own, not yet with a global cluster."""
    regions = Regions(make_region, Committer, first_range=4)
    regions.introduce()
    return regions


def request_switchover(regions, asked):
    regions.rds[asked].switchover_global_cluster(
        GlobalClusterIdentifier="world", TargetDbClusterIdentifier=regions.arn(AWAY))


def is_connected(regions):
    """Whether the primary's region takes its secondary for replicating."""
    return all(m["SynchronizationStatus"] == "connected" for m in regions.describe(HOME)["GlobalClusterMembers"])


@pytest.mark.long
def test_a_secondary_whose_key_is_disabled_is_no_target(fresh):
    rds, kms, engine = fresh.rds[AWAY], fresh.by_name[AWAY].aws("kms"), "aurora-postgresql"
    key = kms.create_key()["KeyMetadata"]["Arn"]
    fresh.rds[HOME].create_global_cluster(GlobalClusterIdentifier="world", SourceDBClusterIdentifier="demo")
    until("the other region lists the global cluster", lambda: rds.describe_global_clusters()["GlobalClusters"], 30)
    rds.create_db_cluster(
        DBClusterIdentifier="far", Engine=engine, GlobalClusterIdentifier="world", StorageEncrypted=True, KmsKeyId=key)
    fresh.add_instance(AWAY, 1, engine)
    fresh.wait_primary(HOME)
    kms.disable_key(KeyId=key)
    for call in rds.switchover_global_cluster, rds.failover_global_cluster:
        with pytest.raises(rds.exceptions.ClientError, match="KMSKeyNotAccessibleFault"):
            call(GlobalClusterIdentifier="world", TargetDbClusterIdentifier=fresh.arn(AWAY))
    assert fresh.describe(HOME)["Status"] == "available"
    kms.enable_key(KeyId=key)
    fresh.switch_over(AWAY)


@pytest.mark.long
def test_the_proxy_target_of_a_secondary_is_read_only(fresh):
    fresh.spread("aurora-postgresql")
    rds = fresh.rds[AWAY]
    rds.create_db_proxy(
        DBProxyName="front", EngineFamily="POSTGRESQL", RoleArn="arn:aws:iam::123456789012:role/proxy",
        VpcSubnetIds=["subnet-0a", "subnet-0b"])
    rds.register_db_proxy_targets(DBProxyName="front", DBClusterIdentifiers=["far"])

    def roles():
        targets = rds.describe_db_proxy_targets(DBProxyName="front")["Targets"]
        return [target["Role"] for target in targets if target["Type"] == "RDS_INSTANCE"]
    assert roles() == ["READ_ONLY"]
    fresh.switch_over(AWAY)
    assert roles() == ["READ_WRITE"]


@pytest.mark.long
def test_a_secondary_that_is_losing_its_last_instance_is_no_target(fresh):
    """The switchover would block writes until it is cancelled."""
    fresh.spread("aurora-postgresql")
    fresh.rds[AWAY].delete_db_instance(DBInstanceIdentifier="far-1")
    with pytest.raises(fresh.rds[AWAY].exceptions.ClientError, match="not currently replicating|no available instance"):
        request_switchover(fresh, AWAY)
    until("the primary's region knows", lambda: not is_connected(fresh), 30)
    with pytest.raises(fresh.rds[HOME].exceptions.ClientError, match="not currently replicating"):
        request_switchover(fresh, HOME)


@pytest.mark.long
def test_a_cancelled_switchover_cannot_be_retried_until_its_target_replays_again(fresh):
    """A retry could take the former end of the log for the final one."""
    with fresh.connect(HOME) as connection:
        connection.execute(TABLE)
    fresh.spread("aurora-postgresql")
    with fresh.connect(AWAY) as secondary:
        [(replayer,)] = secondary.execute("SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'")
    os.kill(replayer, signal.SIGSTOP)
    try:
        fresh.begin_switchover(AWAY)
        until("its target knows", lambda: fresh.describe(AWAY)["Status"] != "available", 30)
        with pytest.raises(fresh.rds[AWAY].exceptions.InvalidDBClusterStateFault, match="during a switchover"):
            fresh.rds[AWAY].delete_db_instance(DBInstanceIdentifier="far-1")
        until("the switchover is cancelled", lambda: fresh.describe(HOME)["Status"] == "available", 120, 0.01)
        with pytest.raises(fresh.rds[HOME].exceptions.ClientError, match="not currently replicating"):
            request_switchover(fresh, HOME)
    finally:
        os.kill(replayer, signal.SIGCONT)
    committer = fresh.commit()
    fresh.switch_over(AWAY)
    committer.stop()
    with fresh.connect(AWAY) as connection:
        assert set(committer.acknowledged) <= set(Committer.numbers(connection))


def reboot(regions, name):
    before = regions.status(name)["writer"]
    regions.rds[name].reboot_db_instance(DBInstanceIdentifier=before["id"])
    until("the engine has restarted", lambda: regions.status(name)["writer"].get("pid") not in (None, before["pid"]), 60)
    regions.rds[name].get_waiter("db_instance_available").wait(
        DBInstanceIdentifier=before["id"], WaiterConfig={"Delay": 0.2, "MaxAttempts": 300})


def spread_with_ties(regions):
    """Creates a global cluster that has a subscription and an archive."""
    with regions.connect(HOME) as connection:
        for statement in [
            TABLE, "CREATE SUBSCRIPTION feed CONNECTION 'host=/nowhere' PUBLICATION feed WITH (connect = false)",
            "ALTER SUBSCRIPTION feed ENABLE", "ALTER SYSTEM SET archive_mode = always", "ALTER SYSTEM SET archive_command = 'true'",
        ]:
            connection.execute(statement)
    regions.spread("aurora-postgresql")


def ties(regions, name):
    until("it accepts writes", lambda: takes_writes(regions, name), 60, context=regions.context)
    with regions.connect(name) as connection:
        return connection.execute("SELECT subenabled, subslotname, current_setting('archive_mode') FROM pg_subscription").fetchone()


def remove(regions, name):
    regions.rds[AWAY].remove_from_global_cluster(GlobalClusterIdentifier="world", DbClusterIdentifier=regions.arn(name))


@pytest.mark.long
def test_a_primary_that_is_replaced_and_removed_while_down_gives_up_its_ties(fresh):
    spread_with_ties(fresh)
    fresh.by_name[HOME].crash()
    fresh.fail_over(AWAY)
    until("the failover has ended", lambda: fresh.describe(AWAY)["Status"] == "available", 30)
    remove(fresh, HOME)
    fresh.by_name[HOME].up()
    assert [ties(fresh, HOME), ties(fresh, AWAY)] == [(False, "disabled_feed", "off"), (True, "feed", "always")]

    # Once more, as the primary of a new global cluster.
    home, away = fresh.rds[HOME], fresh.rds[AWAY]
    with fresh.connect(HOME) as connection:
        connection.execute("ALTER SUBSCRIPTION feed ENABLE")
    home.create_global_cluster(GlobalClusterIdentifier="anew", SourceDBClusterIdentifier=fresh.arn(HOME))
    anew = {"GlobalClusterIdentifier": "anew"}
    until("the other region knows it", lambda: "anew" in str(away.describe_global_clusters()), 30)
    away.create_db_cluster(DBClusterIdentifier="next", Engine="aurora-postgresql", **anew)
    away.create_db_instance(
        DBInstanceIdentifier="next-1", DBClusterIdentifier="next", Engine="aurora-postgresql", DBInstanceClass="db.t4g.medium")
    away.get_waiter("db_instance_available").wait(DBInstanceIdentifier="next-1", WaiterConfig={"Delay": 0.2, "MaxAttempts": 600})
    assert ties(fresh, HOME)[0]
    fresh.by_name[HOME].crash()
    away.failover_global_cluster(**anew, TargetDbClusterIdentifier="next", AllowDataLoss=True)
    until("the failover has ended", lambda: away.describe_global_clusters(**anew)["GlobalClusters"][0]["Status"] == "available", 30)
    away.remove_from_global_cluster(**anew, DbClusterIdentifier=fresh.arn(HOME))
    fresh.by_name[HOME].up()
    assert not ties(fresh, HOME)[0]


@pytest.mark.long
def test_only_a_detached_secondary_gives_up_the_archive_and_the_subscriptions(fresh):
    spread_with_ties(fresh)
    fresh.add_instance(HOME, 2, "aurora-postgresql")
    fresh.switch_over(AWAY)
    assert ties(fresh, AWAY) == (True, "feed", "always")
    committer = fresh.commit()
    committer.stop()
    fresh.wait_same()

    remove(fresh, HOME)
    assert ties(fresh, HOME) == (False, "disabled_feed", "off")
    with fresh.connect(HOME) as connection:
        assert set(committer.acknowledged) <= set(Committer.numbers(connection))
        connection.execute("ALTER SUBSCRIPTION feed ENABLE; CREATE TABLE alone ()")
    with psycopg.connect(fresh.status(HOME)["readers"][0]["url"], autocommit=True) as reader:
        until("its reader follows", lambda: reader.execute("SELECT to_regclass('alone')").fetchone()[0], 30)
        assert reader.execute("SHOW archive_mode").fetchone() == ("off",)
    remove(fresh, AWAY)
    for name in (HOME, AWAY):
        reboot(fresh, name)
    assert [ties(fresh, HOME), ties(fresh, AWAY)] == [(True, "disabled_feed", "off"), (True, "feed", "always")]


@pytest.mark.long
def test_a_query_does_not_hold_up_a_failover(fresh):
    with fresh.connect(HOME) as connection:
        connection.execute("CREATE TABLE read ()")
        connection.execute("ALTER SYSTEM SET max_standby_streaming_delay = -1")
    fresh.spread("aurora-postgresql")
    with contextlib.closing(fresh.connect(AWAY)) as report, fresh.connect(AWAY) as idle:
        report.execute("BEGIN; TABLE read")
        with fresh.connect(HOME) as connection:
            connection.execute("DROP TABLE read")
        until("replay waits", lambda: idle.execute("SELECT FROM pg_locks WHERE NOT granted").fetchall(), 30)
        fresh.by_name[HOME].crash()
        fresh.fail_over(AWAY)
        until("the failover has ended", lambda: fresh.describe(AWAY)["Status"] == "available", 30)
        assert idle.execute("SELECT pg_is_in_recovery()").fetchone() == (False,)


@pytest.mark.long
def test_a_catalog_lock_of_the_lost_primary_does_not_hold_up_a_failover(fresh):
    fresh.spread("aurora-postgresql")
    with contextlib.closing(fresh.connect(HOME)) as locker, fresh.connect(AWAY) as idle:
        def is_locked():
            return idle.execute("SELECT FROM pg_locks WHERE relation = 1260 AND mode = 'AccessExclusiveLock'").fetchall()
        assert not is_locked()
        locker.execute("BEGIN; LOCK pg_authid; SELECT pg_switch_wal()")
        until("the lock is replayed", is_locked, 30)
        fresh.by_name[HOME].crash()
    fresh.fail_over(AWAY)
    until("the failover has ended", lambda: fresh.describe(AWAY)["Status"] == "available", 60)
    with fresh.connect(AWAY) as connection:
        assert connection.execute("SELECT pg_is_in_recovery()").fetchone() == (False,)


@pytest.mark.long
def test_a_secondary_that_waits_for_a_transaction_of_the_lost_primary_is_promoted(fresh):
    """After a restart, a standby serves only once no transaction has more than 64 subtransactions."""
    away = fresh.by_name[AWAY]
    fresh.spread("aurora-postgresql")
    with contextlib.closing(fresh.connect(HOME)) as transaction:
        transaction.execute("CREATE TABLE kept AS SELECT 1 AS n")
        transaction.execute("BEGIN;" + "SAVEPOINT s; INSERT INTO kept VALUES (2);" * 100)
        with fresh.connect(HOME) as primary, fresh.connect(AWAY) as secondary:
            primary.execute("CHECKPOINT")
            [end] = primary.execute("SELECT pg_current_wal_lsn()").fetchone()
            until("it has the checkpoint", lambda: secondary.execute(
                "SELECT pg_last_wal_replay_lsn() >= %s", [end]).fetchone()[0])
            secondary.execute("CHECKPOINT")
        fresh.by_name[HOME].crash()
    engine = fresh.status(AWAY)["writer"]["pid"]
    away.fault("crash-writer", "--cluster", "far")
    until("it starts again", lambda: fresh.status(AWAY)["writer"].get("pid") not in (None, engine))
    fresh.fail_over(AWAY)
    with fresh.connect(AWAY) as connection:
        assert connection.execute("UPDATE kept SET n = n RETURNING n").fetchall() == [(1,)]
        assert connection.execute("SELECT pg_walfile_name(pg_current_wal_lsn())").fetchone()[0].startswith("00000002")


@pytest.mark.long
def test_a_secondary_is_reseeded_after_the_primary_has_logged_too_little(fresh):
    fresh.spread("aurora-postgresql")
    before = fresh.status(AWAY)["volume"]
    for statements in [["SET wal_level = minimal", "SET max_wal_senders = 0"], ["RESET ALL"]]:
        with fresh.connect(HOME) as connection:
            for statement in statements:
                connection.execute(f"ALTER SYSTEM {statement}")
        reboot(fresh, HOME)
    until("it has a new volume", lambda: fresh.status(AWAY)["volume"] != before, 60, context=fresh.context)
    fresh.wait_primary(HOME)


@pytest.mark.long
@pytest.mark.parametrize("is_changed_afterwards", [False, True])
def test_a_secondary_that_crashes_after_a_database_has_moved_gets_it_back(fresh, is_changed_afterwards):
    """Its recovery copies the database again, from a place that is empty by now."""
    def in_moved(name, statement):
        with psycopg.connect(fresh.url(name), dbname="moved", autocommit=True, connect_timeout=5) as connection:
            return connection.execute(statement).rowcount

    def is_whole():
        with contextlib.suppress(psycopg.Error):
            return in_moved(AWAY, "SELECT FROM t") == 1000

    with fresh.connect(HOME) as connection:
        connection.execute(TABLE)
        connection.execute("CREATE TABLESPACE other LOCATION ''")
        connection.execute("CREATE DATABASE moved")
        in_moved(HOME, "CREATE TABLE t AS SELECT generate_series(1, 1000) n")
        in_moved(HOME, "VACUUM ANALYZE")
        fresh.spread("aurora-postgresql")
        connection.execute("ALTER DATABASE moved SET TABLESPACE other")
        # Replay panics at a change to a page that is gone. Without one, it notices nothing.
        if is_changed_afterwards:
            in_moved(HOME, "UPDATE t SET n = -n")
        # The secondary flushes the second row's log, and so makes the replay of the first durable.
        for n in 1, 2:
            connection.execute("INSERT INTO heard (n) VALUES (%s)", [n])
            fresh.wait_same()
    fresh.by_name[AWAY].fault("crash-writer", "--cluster", "far")
    until("it has the database", is_whole, 60, context=fresh.context)


@pytest.mark.long
def test_a_member_does_not_pause(make_region):
    regions = Regions(make_region, Committer, first_range=11)
    home = regions.by_name[HOME]
    home.down()
    home.up("--pause-after", "2s")
    regions.introduce()
    regions.spread("aurora-postgresql")
    regions.switch_over(AWAY)
    with regions.connect(AWAY) as connection:
        connection.execute("SELECT pg_sleep(10)")
    assert regions.status(HOME)["status"] == "available"
