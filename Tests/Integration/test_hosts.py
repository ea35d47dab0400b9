# SPDX-License-Identifier: Apache-2.0
"""A region on three machines: a host's processes fail and recover with it, and acknowledged commits survive."""

import concurrent.futures
import fcntl
import json
import os
import pathlib
import shutil
import signal
import socket
import struct
import subprocess
import time
import urllib.parse

import botocore.exceptions
import psycopg
import pytest

from harness.cluster import instances, wait_all, wait_writer_other_than
from harness.commits import TABLE, Committer
from harness.failing_calls import failing_from_start, needs_tracing
from harness.hosts import ADDRESSES, Machines, parameter_groups, revision
from harness.image import read_only
from harness.region import kill, moment, timestamp, until


@pytest.fixture(scope="module")
def machines(make_region):
    machines = Machines(make_region, "--readers", 2, "--take-over-after", "8s")
    with machines.region.connect() as connection:
        connection.execute(TABLE)
    wait_all(machines.region, 3)
    return machines


@pytest.fixture
def committer(machines):
    """Commits to the current writer, and finally checks that no acknowledged commit is missing."""
    with machines.region.connect() as connection:
        known = Committer.numbers(connection)
    urls = [instance["url"] for instance in instances(machines.region.cluster())]
    committer = Committer(urls, first=max(known, default=0) + 1)
    committer.start()
    committer.wait(20)
    yield committer
    committer.stop()
    with machines.region.connect() as connection:
        assert set(known) <= set(committer.numbers(connection)), machines.region.describe()
        committer.check(connection, known)


def endpoint(region):
    """The address of the cluster's writer, whichever instance that is."""
    return next(e["url"] for e in region.cluster()["endpoints"] if e["kind"] == "writer")


def test_every_machine_has_its_own_processes(machines):
    cluster = machines.region.cluster()
    assert {i["az"]: i["host"] for i in instances(cluster)} == ADDRESSES
    for zone in "bc":
        status = machines.by_zone[zone].status()
        assert [p["role"] for p in status["processes"]] == [
            "endpoint", next(f"instance-{i['id']}" for i in instances(cluster) if i["az"] == zone), f"storage-{zone}"]
        assert (status["host"]["zone"], status["supervisor"]) == (zone, machines.address("a"))


def test_every_machine_routes_to_the_writer(machines):
    cluster = machines.region.cluster()
    (url,) = cluster["machineURLs"]
    for address in ADDRESSES.values():
        assert f"{address}:{cluster['port']}" in url
        with psycopg.connect(url, host=address, port=cluster["port"]) as client:
            assert client.execute("SELECT pg_is_in_recovery()").fetchone() == (False,)


def test_security_groups_cannot_be_bypassed_to_reach_an_engine(machines):
    ec2 = machines.region.aws("ec2")
    [group] = ec2.describe_security_groups()["SecurityGroups"]
    everybody = {"GroupId": group["GroupId"], "IpPermissions": group["IpPermissions"]}

    def answers():
        """Each engine's response to a TLS request from an outside client."""
        heard = set()
        for instance in instances(machines.region.cluster()):
            place = urllib.parse.urlsplit(instance["url"])
            with socket.create_connection((place.hostname, place.port), 10, ("127.0.0.9", 0)) as stranger:
                try:
                    stranger.sendall(struct.pack("!II", 8, 80877103))
                    heard.add(stranger.recv(1))
                except ConnectionError:
                    heard.add(b"")
        return heard
    assert answers() == {b"S"}
    # The first attempt to pass the change on fails.
    obstacle = machines.region.directory / f"run/instance-demo-1.json.{machines.region.supervisor()}.new"
    obstacle.mkdir()
    ec2.revoke_security_group_ingress(**everybody)
    machines.region.wait_logged("control", "instance-demo-1.json")
    obstacle.rmdir()
    until("the client is refused", lambda: answers() == {b""}, 20)
    ec2.authorize_security_group_ingress(**everybody)
    until("the client is admitted again", lambda: answers() == {b"S"}, 20)


def test_an_engine_on_another_machine_is_monitored(machines):
    region = machines.region
    far = next(i for i in instances(region.cluster()) if i["az"] == "b")
    rds, logs, name = region.aws(), region.aws("logs"), {"DBInstanceIdentifier": far["id"]}
    until("the API lists the instance", lambda: any(
        (i["DBInstanceIdentifier"], i["DBInstanceStatus"]) == (far["id"], "available") for i in rds.describe_db_instances()["DBInstances"]))
    text = rds.download_db_log_file_portion(**name, LogFileName="error/postgresql.log")["LogFileData"]
    assert f'listening on IPv4 address "{ADDRESSES["b"]}"' in text
    assert json.loads(region.command("top", "--instance", far["id"], "--seconds", 1, "--json").stdout)["instance"] == far["id"]
    logs.create_log_group(logGroupName="RDSOSMetrics")
    rds.modify_db_instance(**name, MonitoringInterval=1, MonitoringRoleArn="arn:aws:iam::123456789012:role/any")
    events = until("there is a sample", lambda: logs.filter_log_events(logGroupName="RDSOSMetrics")["events"])
    rds.modify_db_instance(**name, MonitoringInterval=0)
    assert json.loads(events[0]["message"])["processList"][0]["id"] == far["pid"]


@pytest.mark.long
def test_the_readers_of_a_restore_are_spread_while_it_is_under_way(make_region):
    region = Machines(make_region).region
    region.command("backup", "create", "first")
    rds, cluster = region.aws(), {"DBClusterIdentifier": "copy", "Engine": "aurora-postgresql"}
    until("the API lists the snapshot",
          lambda: rds.describe_db_cluster_snapshots(SnapshotType="manual")["DBClusterSnapshots"])
    rds.restore_db_cluster_from_snapshot(**cluster, SnapshotIdentifier="first")
    for zone in "abc":
        rds.create_db_instance(
            **cluster, DBInstanceIdentifier=f"copy-{zone}", DBInstanceClass="db.t4g.medium",
            AvailabilityZone=f"us-east-1{zone}")

    def zones():
        found = [i for c in region.status()["clusters"] if c["id"] == "copy" and c["writer"] for i in instances(c)]
        return len(found) == 3 and all(i["state"] == "available" for i in found) and [i["az"] for i in found]
    assert until("all three are available", zones) == ["a", "b", "c"]


@pytest.mark.long
def test_a_lost_master_password_can_be_reset_on_a_host(make_region):
    region = Machines(make_region, "--readers", 1).region
    wait_all(region, 2)
    region.command("failover")
    assert region.cluster()["writer"]["az"] == "b"
    with region.connect() as connection:
        connection.execute("ALTER ROLE CURRENT_USER PASSWORD 'forgotten'")
    rds, name = region.aws(), {"DBClusterIdentifier": "demo"}
    until("the API has followed the failover",
          lambda: rds.describe_db_clusters(**name)["DBClusters"][0]["Status"] == "available")
    rds.modify_db_cluster(**name, MasterUserPassword="remembered", ApplyImmediately=True)
    until("the region has the new password", lambda: ":remembered@" in region.cluster()["writer"]["url"])
    psycopg.connect(region.cluster()["writer"]["url"]).close()


def test_commits_go_on_without_a_host(machines, committer):
    region = machines.region
    far = next(i["id"] for i in instances(region.cluster()) if i["az"] == "c")
    machines.kill("c")
    committer.wait(50)
    lost = region.wait_nodes("down", ["c1", "c2"])
    assert all("host of zone c" in node["reason"] for node in lost["nodes"] if node["az"] == "c")
    with pytest.raises(botocore.exceptions.ClientError, match="DBInstanceNotReady"):
        region.aws().describe_db_log_files(DBInstanceIdentifier=far)

    machines.start("c")
    region.wait_nodes("up")
    region.wait_caught_up()
    wait_all(region, 3)


def test_a_lost_writer_has_a_successor_on_another_machine(machines, committer):
    region = machines.region
    writer = next(i["id"] for i in instances(region.cluster()) if i["az"] == "b")
    region.command("failover", "--target", writer)
    with psycopg.connect(endpoint(region), autocommit=True) as client:
        assert client.execute("SELECT host(inet_server_addr())").fetchone() == (ADDRESSES["b"],)
        committer.wait(20)
        machines.kill("b")
        wait_writer_other_than(region, writer)
        committer.wait(50)
        with pytest.raises(psycopg.OperationalError):
            client.execute("SELECT 1")

    machines.start("b")
    cluster = wait_all(region, 3)
    assert cluster["writer"]["id"] != writer


def test_a_command_on_a_host_points_to_the_supervisor(machines):
    topic = "arn:aws:sns:us-east-1:123456789012:t"
    for command in (["failover"], ["peer", "remove", "eu-west-1"], ["topic", "set", topic, "http://127.0.0.1:1"]):
        assert "ask the region's supervisor" in machines.by_zone["b"].command(*command, check=False).stderr


@pytest.mark.long
def test_faults_and_replacements_reach_a_host(machines, committer):
    region = machines.region
    region.fault("kill-az", "c")
    region.wait_nodes("down", ["c1", "c2"])
    committer.wait(20)
    region.heal()
    region.wait_nodes("up")

    region.command("volume", "replace", "c2")
    committer.wait(20)
    region.wait("c3 has replaced c2", lambda s: [n["id"] for n in s["nodes"] if n["az"] == "c"] == ["c1", "c3"])
    assert not list(machines.by_zone["c"].directory.glob("storage/*/c2"))


@pytest.mark.long
def test_a_returning_host_spares_an_instance_that_has_taken_over_a_name(machines):
    region = machines.region
    region.command("instance", "add", "spare", "--az", "c")
    machines.kill("c")
    region.wait_nodes("down", ["c1", "c2"])
    region.command("instance", "remove", "spare")
    region.command("instance", "add", "spare", "--az", "a")
    machines.start("c")
    until("the host has tidied up", lambda: not (machines.by_zone["c"].directory / "instances/spare").exists())
    before = next(i["pid"] for i in instances(wait_all(region, 4)) if i["id"] == "spare")
    kill(region.process("instance-spare"))
    until("it has restarted", lambda: any(
        i["id"] == "spare" and i.get("pid") not in (None, before) for i in instances(region.cluster())))
    region.command("instance", "remove", "spare")
    region.wait_nodes("up")
    region.wait_caught_up()


@pytest.mark.long
def test_an_instance_inherits_nothing_from_a_namesake_that_was_deleted_while_its_host_was_frozen(machines):
    region = machines.region
    rds, name = region.aws(), {"DBInstanceIdentifier": "again"}

    def create():
        rds.create_db_instance(
            **name, DBClusterIdentifier="demo", Engine="aurora-postgresql", DBInstanceClass="db.t4g.medium", AvailabilityZone="us-east-1c")

    def wait(state):
        rds.get_waiter(f"db_instance_{state}").wait(**name, WaiterConfig={"Delay": 0.2, "MaxAttempts": 300})

    def delete():
        rds.delete_db_instance(**name)
        wait("deleted")
    create()
    wait("available")
    leftover = machines.by_zone["c"].directory / "instances/again/leftover"
    leftover.touch()
    frozen = machines.freeze("c")
    try:
        region.wait_nodes("down", ["c1", "c2"])
        delete()
        create()
        refused = region.command("instance", "add", "other", "--az", "c", "--timeout", 5, check=False)
    finally:
        for pid in frozen:
            kill(pid, signal.SIGCONT)
    wait("available")
    assert not leftover.exists() and "zone c is down" in refused.stderr
    delete()
    region.wait_nodes("up")
    region.wait_caught_up()


@pytest.mark.long
def test_a_backtrack_does_not_wait_for_a_reader_on_a_frozen_host(machines):
    region = machines.region
    before = wait_all(region, 3)
    zone = "b" if before["writer"]["az"] == "c" else "c"
    frozen = machines.freeze(zone)
    try:
        region.wait_nodes("down", [node["id"] for node in region.status()["nodes"] if node["az"] == zone])
        region.command("backtrack", "--to", timestamp(time.time()), "--timeout", 0, timeout=150)
    finally:
        for pid in frozen:
            kill(pid, signal.SIGCONT)
    assert wait_all(region, 3)["volume"] != before["volume"]
    region.wait_nodes("up")


@pytest.mark.long
@pytest.mark.parametrize("stale", ["bc", "ac"])
def test_a_backtrack_serves_only_when_a_majority_knows_of_it(machines, stale):
    region = machines.region
    before = wait_all(region, 3)
    copies = [machines.by_zone[zone].directory / f"storage/storage-{zone}/metadata.sqlite" for zone in stale]
    for copy in copies:
        copy.unlink()
        copy.mkdir()
    result = region.command("backtrack", "--to", timestamp(time.time()), "--timeout", 12, check=False)
    machines.kill("a")
    restart = region.command("up", "--detach", "--timeout", 8, check=False)
    writer, stale_copies = region.writer_pid(), region.status().get("staleCopies", {})
    for copy in copies:
        copy.rmdir()
    assert "is not available" in result.stderr and restart.returncode != 0 and writer is None
    assert sorted(stale_copies) == [f"storage-{zone}" for zone in stale]
    assert wait_all(region, 3)["volume"] != before["volume"]


@pytest.mark.long
def test_a_new_cluster_serves_only_when_a_majority_knows_of_it(make_region):
    machines = Machines(make_region)
    region = machines.region
    wait_all(region, 1)
    copies = [machines.by_zone[zone].directory / f"storage/storage-{zone}/metadata.sqlite" for zone in "bc"]
    for copy in copies:
        copy.unlink()
        copy.mkdir()
    assert region.command("clone", "twin", "--timeout", 10, check=False).returncode != 0
    for copy in copies:
        copy.rmdir()
    region.wait("the clone serves", lambda status: [c["status"] for c in status["clusters"]] == ["available"] * 2)


@pytest.mark.long
def test_unreadable_control_state_holds_up_no_metadata(make_region):
    machines = Machines(make_region)
    region = machines.region
    wait_all(region, 1)
    store, aside = region.directory / "control.sqlite", region.directory / "aside"
    copies = [machines.by_zone[zone].directory / f"storage/storage-{zone}/control.sqlite" for zone in "bc"]
    until("the hosts have a copy of the API's state", lambda: all(copy.exists() for copy in copies))
    store.rename(aside)
    store.write_text("damaged" * 1000)
    region.wait("the damage is reported", lambda status: all(
        "control.sqlite" in status.get("staleCopies", {}).get(f"storage-{zone}", "") for zone in "bc"))
    # A new cluster serves only when a majority has its metadata.
    region.command("clone", "twin")
    assert all(copy.read_bytes().startswith(b"SQLite") for copy in copies)
    aside.replace(store)
    region.wait("the copies are complete", lambda status: "staleCopies" not in status)


@pytest.mark.long
def test_the_control_state_is_restored_with_the_metadata(make_region):
    """An empty state would replace the hosts' copies."""
    region = Machines(make_region, "--take-over-after", "0").region
    wait_all(region, 1)
    region.aws().create_db_cluster_parameter_group(
        DBClusterParameterGroupName="kept", DBParameterGroupFamily="aurora-postgresql15", Description="through the loss")
    copy = region.directory / "storage/storage-a/control.sqlite"
    until("the API's state has a copy", lambda: copy.exists() and b"through the loss" in copy.read_bytes())
    region.down()
    for database in region.directory.glob("*.sqlite*"):
        database.unlink()
    intact = copy.read_bytes()
    copy.write_text("damaged" * 1000)
    assert "replace it with another machine's" in region.up(check=False).stderr
    copy.write_bytes(intact)
    region.up()
    until("the API has its state", lambda: "kept" in parameter_groups(region))


@pytest.mark.long
@pytest.mark.parametrize("hosts_first", [True, False])
def test_older_metadata_replaces_no_newer_copy(make_region, hosts_first):
    """The supervisor's metadata is lost, and its own copy lacks a cluster."""
    machines = Machines(make_region, "--take-over-after", "0")
    region = machines.region
    wait_all(region, 1)
    copy = region.directory / "storage/storage-a/metadata.sqlite"
    older = copy.read_bytes()
    region.command("clone", "twin")
    for machine in machines.by_zone.values():
        machine.down()
    (region.directory / "metadata.sqlite").unlink()
    copy.write_bytes(older)
    before = {zone: revision(machines.by_zone[zone]) for zone in "bc"}

    if not hosts_first:
        # The older metadata counts past the hosts' revision.
        while int(revision(region)[0]) <= int(max(before.values(), key=lambda found: int(found[0]))[0]):
            region.down()
            region.command("up", "--detach", "--timeout", 1, check=False)
    for zone in "bc":
        machines.start(zone)
    until("the supervisor has given up", lambda: not region.supervisor())
    refusal = region.command("up", "--detach", "--timeout", 20, check=False).stderr
    assert "has newer metadata" in refusal
    assert "control.sqlite" in refusal, "an older state of the API would replace the hosts' copies"
    assert {zone: revision(machines.by_zone[zone]) for zone in "bc"} == before

    zone = max("bc", key=lambda zone: int(before[zone][0]))
    copy.unlink()
    shutil.copy(machines.by_zone[zone].directory / f"storage/storage-{zone}/metadata.sqlite", region.directory)
    region.up()
    assert [cluster["id"] for cluster in region.status()["clusters"]] == ["demo", "twin"]


@pytest.mark.long
def test_a_supervisor_keeps_running_if_only_the_second_host_has_newer_metadata(make_region):
    """If it gave up, the hosts would elect a successor, which would overwrite one of their copies."""
    machines = Machines(make_region, "--take-over-after", "0")
    region, ahead = machines.region, machines.by_zone["c"]
    wait_all(region, 1)
    region.down()
    copies = [machines.by_zone[zone].directory / f"storage/storage-{zone}/metadata.sqlite" for zone in "ab"]
    older, known = copies[1].read_bytes(), int(revision(machines.by_zone["b"])[0])
    region.up()
    until("zone c has a later revision", lambda: int(revision(ahead)[0]) > known)
    for machine in machines.by_zone.values():
        machine.down()
    (region.directory / "metadata.sqlite").unlink()
    for copy in copies:
        copy.write_bytes(older)
    before = revision(ahead)

    machines.start("b")
    region.command("up", "--detach", "--timeout", 1, check=False)
    wait_all(region, 1)
    supervisor = region.supervisor()
    machines.start("c")
    region.wait("the newer copy is reported", lambda status: (
        "has newer metadata" in status.get("staleCopies", {}).get("storage-c", "")))
    with region.connect() as connection:
        connection.execute("CREATE TABLE later AS SELECT 42 AS answer")
    # The error advises this.
    region.command("backup", "create", "last")
    assert "has newer metadata" in region.command("status", check=False).stdout
    assert region.supervisor() == supervisor
    assert revision(ahead) == before


@pytest.mark.long
def test_a_restored_supervisor_serves_no_volume_that_its_cluster_has_left(make_region):
    """Its machine starts first after a power failure, with a directory from before a backtrack."""
    machines = Machines(make_region, "--take-over-after", "8s")
    region, older = machines.region, make_region().directory
    region.down()
    subprocess.run(["cp", "-a", region.directory, older], check=True)
    region.up("--backup-days", 1)
    region.command("backup", "create", "first")
    region.command("backtrack", "--to", moment())
    with region.connect() as connection:
        connection.execute("CREATE TABLE kept AS SELECT 42 AS answer")
    region.wait("both hosts have the metadata", lambda _: len({revision(m) for m in machines.by_zone.values()}) == 1)
    for zone in "bca":
        machines.kill(zone)
    shutil.rmtree(region.directory)
    older.rename(region.directory)

    region.command("up", "--detach", "--timeout", 3, check=False)
    # An instance would use the hosts' storage nodes before the supervisor has compared their metadata.
    status = region.wait("the cluster says why it waits", lambda status: region.cluster(status).get("reason"))
    assert not region.process("instance-demo-1")
    assert "waiting for a host" in region.cluster(status)["reason"]
    for zone in "bc":
        machines.start(zone)
    until("the supervisor serves or gives up",
          lambda: not region.supervisor() or (region.cluster() or {}).get("status") == "available")
    assert not region.supervisor(), "it serves the volume from before the backtrack"
    successor = machines.find_supervisor()
    # The only instance is in zone a, whose machine now starts as a host.
    region.command("up", "--detach")
    with successor.connect() as connection:
        assert connection.execute("SELECT answer FROM kept").fetchall() == [(42,)]


def test_the_region_outlives_its_supervisor(machines):
    """The supervisor is lost along with the writer. Clients know the machines' addresses, and no operator intervenes.
    """
    old, zones = machines.region, {"a", "b", "c"}
    cluster = wait_all(old, 3)
    lost = next(i["id"] for i in instances(cluster) if i["az"] == "a")
    if cluster["writer"]["id"] != lost:
        old.command("failover", "--target", lost)
        wait_writer_other_than(old, cluster["writer"]["id"])
    control = old.aws()
    control.create_db_cluster_parameter_group(
        DBClusterParameterGroupName="kept", DBParameterGroupFamily="aurora-postgresql15", Description="through the loss")
    until("the hosts have a copy of the API's state", lambda: all(
        b"through the loss" in path.read_bytes() if path.exists() else False
        for path in [machines.by_zone[zone].directory / f"storage/storage-{zone}/control.sqlite" for zone in "bc"]))
    with old.connect() as connection:
        known = Committer.numbers(connection)
    (url,) = old.cluster()["machineURLs"]
    committer = Committer([url], first=max(known) + 1)
    committer.start()
    committer.wait(20)

    machines.kill("a")
    committer.wait(50)
    new = machines.find_supervisor()
    successor = next(zone for zone, region in machines.by_zone.items() if region is new)
    (host,) = zones - {"a", successor}
    wait_writer_other_than(new, lost)
    until(
        "the other host follows the new supervisor",
        lambda: machines.by_zone[host].status()["supervisor"] == machines.address(successor))
    until("the API answers", lambda: "kept" in parameter_groups(new))

    # The old machine is restarted with its original command and discovers its new role.
    old.up()
    assert (old.status()["host"]["zone"], old.status()["supervisor"]) == ("a", machines.address(successor))
    new.wait_nodes("up")
    new.wait_caught_up()
    before = wait_all(new, 3)["writer"]["id"]
    new.command("failover")
    wait_writer_other_than(new, before)
    committer.wait(50)
    committer.stop()
    with new.connect() as connection:
        assert set(known) <= set(committer.numbers(connection)), new.describe()
        committer.check(connection, known)


@pytest.mark.long
def test_a_machine_takes_the_region_over_on_request(machines):
    old = machines.find_supervisor()
    (zone, *_) = [zone for zone, region in machines.by_zone.items() if region is not old]
    new = machines.by_zone[zone]
    with old.connect() as connection:
        known = Committer.numbers(connection)
    new.down()
    result = new.command("up", "--take-over", check=False)
    assert result.returncode != 0 and "it heard from the region's supervisor" in result.stderr, result.stderr

    # This machine has missed updates, and one that is behind the others cannot take over the region.
    machines.start(zone)
    wait_all(old, 3)
    machines.wait_copies()
    old.down()
    new.down()
    new.command("up", "--detach", "--take-over")
    with new.connect() as connection:
        assert Committer.numbers(connection) == known, new.describe()


@pytest.mark.long
def test_a_copied_host_leaves_the_original_directory_alone(make_region):
    """Otherwise the original would run until the supervisor is heard, and the copy would then count as rolled back."""
    machines = Machines(make_region, "--take-over-after", "0")
    wait_all(machines.region, 1)
    original, copy = machines.by_zone["b"], make_region(layout="zones")
    original.down()
    machines.kill("a")
    subprocess.run(["cp", "-a", original.directory, copy.directory], check=True)

    def generations():
        return [(host.directory / "storage/storage-b/lineage").read_bytes() for host in (original, copy)]
    before = generations()
    copy.command("host", "--detach")
    until("the storage process has begun a generation", lambda: generations() != before)
    assert generations()[0] == before[0]
    machines.region.up()
    machines.region.wait_nodes()


@pytest.mark.long
def test_a_host_reports_that_its_path_is_too_long_for_an_instance(make_region):
    """The hosts' paths leave room for their own sockets, but not for an engine's."""
    lengths = iter([0, 75, 75])

    def make(**options):
        region = make_region(**options)
        region.directory = pathlib.Path(str(region.directory).ljust(next(lengths), "x"))
        return region
    region = Machines(make).region
    assert region.perform("ensureInstance", cluster="demo", instance="far", zone="b")
    region.wait("the reason is given", lambda status: any(
        "too long for Unix sockets" in (process.get("reason") or "") for process in status["processes"]))


@pytest.mark.long
def test_options_that_would_break_the_machines_are_refused_and_ignored_ones_named(make_region):
    machines = Machines(make_region, "--take-over-after", "0")
    region, host, _ = machines.by_zone.values()
    region.down()
    host.down()
    assert "--readers must be given to the supervisor" in host.command("up", "--detach", "--readers", 1).stderr
    for port in machines.port, machines.port + 4:
        assert "that the machines use" in region.command("up", "--detach", "--port", port, check=False).stderr
    moved = ["--host", f"c=10.213.0.3:{machines.port}", "--network", "10.213.0.0/28"]
    assert "contains the host at 10.213.0.3" in region.command("up", "--detach", *moved, check=False).stderr


@pytest.mark.long
def test_a_cluster_and_an_engine_never_get_the_same_port(make_region):
    machines = Machines(make_region, "--take-over-after", "0")
    region, first = machines.region, machines.port + 4
    assert "that the machines use" in region.command("clone", "spare", "--port", first, check=False).stderr
    region.command("clone", "spare", "--port", first + 1)
    region.command("instance", "add", "--cluster", "demo", "--az", "a", timeout=60)


@pytest.mark.parametrize("ignored", [0, 3])
def test_down_accepts_a_host_that_exits_before_it_replies(make_region, ignored):
    """The test plays the host, because a real one does this only now and then. One that is starting takes no requests."""
    region = make_region()
    (region.directory / "run").mkdir(parents=True)
    with (open(region.directory / "lock", "w") as lock, socket.socket(socket.AF_UNIX) as listener,
          concurrent.futures.ThreadPoolExecutor() as pool):
        fcntl.flock(lock, fcntl.LOCK_EX)
        listener.bind(str(region.directory / "run/region.sock"))
        listener.listen()
        listener.settimeout(30)
        down = pool.submit(region.down)
        while not lock.closed:
            with listener.accept()[0] as client, client.makefile() as requests:
                if json.loads(requests.readline())["command"] == "stop" and (ignored := ignored - 1) < 0:
                    lock.close()
        assert down.result().stdout == "stopped\n"


@pytest.mark.long
def test_a_host_shows_the_new_address_of_its_supervisor(make_region):
    machines = Machines(make_region, "--take-over-after", "0")
    region, host, _ = machines.by_zone.values()
    wait_all(region, 1)
    region.down()
    moved = f"127.0.0.5:{machines.port}"
    region.up("--address", moved)
    until("the host has heard of the move", lambda: host.status()["supervisor"] == moved, 30)
    region.down()
    host.down()
    machines.start("b")
    assert host.status()["supervisor"] == moved


@pytest.mark.long
def test_a_host_that_starts_removes_the_files_of_deleted_instances(make_region):
    machines = Machines(make_region)
    region, host = machines.region, machines.by_zone["c"]
    region.command("instance", "add", "spare", "--az", "c")
    assert list(host.directory.glob("tls/*spare*.key"))
    region.command("instance", "remove", "spare")
    until("the host has tidied up", lambda: not (host.directory / "instances/spare").exists())
    machines.kill("c")
    machines.start("c")
    assert [path for path in host.directory.rglob("*spare*") if not path.name.startswith("spare-")] == []
    region.down()


@pytest.mark.long
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root to mount")
def test_a_host_with_a_read_only_disk_for_caches_starts_its_nodes(make_region):
    machines = Machines(make_region)
    machines.kill("b")
    machines.region.wait_nodes("down", ["b1", "b2"])
    with read_only(machines.by_zone["b"].directory / "instances"):
        machines.start("b")
        machines.region.wait_nodes("up", ["b1", "b2"])


@pytest.mark.long
def test_a_host_that_cannot_examine_its_vote_does_not_forget_it(make_region):
    machines = Machines(make_region, "--take-over-after", "0")
    host = machines.by_zone["b"]
    machines.kill("b")
    term = host.directory / "term.json"
    term.unlink(missing_ok=True)
    term.symlink_to(term)
    assert "term.json" in host.command("host", "--detach", check=False).stderr
    assert term.is_symlink()
    machines.region.down()


@pytest.mark.long
@needs_tracing
def test_a_failed_stat_does_not_make_a_host_the_supervisor(make_region):
    machines = Machines(make_region, "--take-over-after", "0")
    host = machines.by_zone["b"]
    machines.kill("b")
    launcher = failing_from_start("%%stat,/access", "error=EIO:when=1", [host.directory / "host.json"])
    with subprocess.Popen([*launcher, host.program, "up", "--data", host.directory]) as process:
        until("it has started or ended", lambda: process.poll() is not None or host.status())
        process.terminate()
    machines.region.down()
    assert not (host.directory / "metadata.sqlite").exists()
