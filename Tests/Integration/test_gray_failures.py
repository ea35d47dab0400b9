# SPDX-License-Identifier: Apache-2.0
"""Machines that keep answering although their disk or one of their links has failed."""

import concurrent.futures
import contextlib
import signal
import socket
import subprocess
import urllib.parse

import psycopg
import pytest

from harness.cluster import instances, wait_all, wait_writer_other_than
from harness.commits import TABLE, Committer
from harness.image import Image, region_on_image
from harness.lan import ADDRESSES, broken_link, inside, machines_on_network, network, set_link
from harness.region import kill, until
from maria_commits import SCHEMA, MariaCommitter

pytestmark = pytest.mark.long
CLIENTS = {"postgres": (Committer, [TABLE]), "mariadb": (MariaCommitter, SCHEMA)}


@pytest.fixture(scope="module", autouse=True)
def lan():
    with network():
        yield


@pytest.fixture
def start(make_region):
    """Starts three machines with an instance each. `disks` has their images, by zone."""
    with contextlib.ExitStack() as stack:
        def start(writer, engine="postgres"):
            images = []

            def on_image(**options):
                region = make_region(**options)
                images.append(stack.enter_context(region_on_image(region, "ext4")))
                return region
            machines = machines_on_network(on_image, "--engine", engine, "--readers", 2, "--take-over-after", "5s")
            machines.disks = dict(zip("abc", images))
            # Before the machines stop one by one, which would cause takeovers.
            stack.callback(lambda: machines.region.destroy(keep=True))
            for image in images:
                stack.callback(image.repair)
            wait_all(machines.region, 3)
            if writer != "a":
                machines.region.command("failover", "--target", instance_in(machines.region, writer)["id"])
            assert wait_all(machines.region, 3)["writer"]["az"] == writer
            return machines
        yield start


def instance_in(region, zone):
    return next(instance for instance in instances(region.cluster()) if instance["az"] == zone)


def url_through(machines, zone):
    url = urllib.parse.urlsplit(machines.region.url)
    port = machines.by_zone["a"].port
    return url._replace(netloc=f"{url.username}:{url.password}@{ADDRESSES[zone]}:{port}").geturl()


@contextlib.contextmanager
def commits_through(machines, zone, engine="postgres"):
    """A client that knows only one machine. Checks in the end that no acknowledged commit is lost."""
    kind, schema = CLIENTS[engine]
    committer = kind([url_through(machines, zone)], pause=0.02)
    with contextlib.closing(until("the writer answers", committer.open)) as connection:
        for statement in schema:
            connection.execute(statement)
    committer.start()
    try:
        committer.wait(20)
        yield committer
        committer.wait(20)
    finally:
        committer.stop()
    with contextlib.closing(kind.connect(committer.urls[0])) as connection:
        committer.check(connection)


def wait_for_successor(machines):
    """Waits until a host has taken the region over from zone a, and has replaced the writer there."""
    machines.region = until("a host has taken over", lambda: next(
        (machines.by_zone[zone] for zone in "bc" if "host" not in (machines.by_zone[zone].status() or ["host"])), None))
    wait_writer_other_than(machines.region, "demo-1")


def is_listening(machines, zone):
    with socket.socket() as probe:
        return probe.connect_ex((ADDRESSES[zone], machines.region.port)) == 0


@pytest.mark.parametrize("fault", [Image.freeze, Image.fill, Image.cut_power])
def test_the_disk_of_the_supervisor_fails(start, fault):
    machines = start(writer="a")
    with commits_through(machines, "c") as committer:
        fault(machines.disks["a"])
        wait_for_successor(machines)
        committer.wait(20)
        if fault is not Image.cut_power:
            machines.disks["a"].repair()
            machines.agreed_supervisor().wait_nodes("up")
            wait_all(machines.region, 3)


def test_hosts_that_reconnect_to_a_supervisor_without_a_disk_take_over(start):
    machines = start(writer="a")
    machines.wait_copies()
    machines.disks["a"].cut_power()
    for zone in "bc":
        machines.kill(zone)
        machines.start(zone)
    wait_for_successor(machines)


@pytest.mark.parametrize("engine, fault", [("postgres", Image.freeze), ("mariadb", Image.fill)])
def test_the_disk_of_the_writer_fails(start, engine, fault):
    """Its own machine routes the client to the new writer."""
    machines = start(writer="b", engine=engine)
    region = machines.region
    with commits_through(machines, "b", engine) as committer:
        old = region.cluster()["writer"]["id"]
        fault(machines.disks["b"])
        wait_writer_other_than(region, old)
        committer.wait(20)
        region.wait("the disk is reported", lambda s: list(s.get("failedDisks", [])) == ["b"])
        machines.disks["b"].repair()
        region.wait("the disk works", lambda s: "failedDisks" not in s)
        region.wait_nodes("up")
        wait_all(region, 3)


def test_a_host_cannot_reach_the_writer(start):
    machines = start(writer="b")
    region = machines.region
    [readers] = [endpoint["url"] for endpoint in region.cluster()["endpoints"] if endpoint["kind"] == "reader"]
    region.command("instance", "remove", instance_in(region, "a")["id"])

    def reads_from():
        line = [*inside("a"), "psql", readers, "-Atc", "SELECT inet_server_addr()"]
        return subprocess.run(line, capture_output=True, text=True, timeout=60).stdout.strip()
    until("the reader gets clients", lambda: reads_from() == ADDRESSES["c"])
    with commits_through(machines, "c"), broken_link("b", "c"):
        until("c refuses clients", lambda: not is_listening(machines, "c"))
        with psycopg.connect(url_through(machines, "c"), host=f"{ADDRESSES['c']},{ADDRESSES['a']}") as connection:
            assert connection.info.host == ADDRESSES["a"]
        until("the reader gets no clients", lambda: reads_from() == ADDRESSES["b"])
        assert "cut off" in instance_in(region, "c")["reason"]
    until("the reader gets clients again", lambda: reads_from() == ADDRESSES["c"])


def test_a_failover_to_a_reader_without_a_quorum_is_refused(start):
    """The reader in zone c still follows the writer, but reaches only three storage nodes."""
    machines = start(writer="a")
    region = machines.region
    writer, reader = region.cluster()["writer"], instance_in(region, "c")["id"]
    region.fault("kill-node", "a1")
    with broken_link("b", "c"):
        until("the reader has counted the nodes", lambda: any(
            instance["watch"].get("answeringNodes") == 3
            for instance in machines.by_zone["c"].ask({"command": "instances"}, role=f"instance-{reader}")["process"]["instances"]))
        assert "fewer than four storage nodes" in region.command("failover", "--target", reader, check=False).stderr
        assert region.cluster()["writer"]["pid"] == writer["pid"]


def test_an_offline_node_does_not_count_towards_the_writers_quorum(start):
    """The writer still reaches the processes of four nodes, but only the reader in zone a reaches a quorum."""
    machines = start(writer="b")
    region = machines.region
    old = region.cluster()["writer"]["id"]
    region.command("instance", "remove", instance_in(region, "c")["id"])
    region.fault("kill-node", "a1")
    with commits_through(machines, "a"), broken_link("b", "c"):
        wait_writer_other_than(region, old)


def test_down_names_the_machine_that_it_cannot_reach(start):
    region = start(writer="b").region
    with broken_link("a", "c"):
        region.wait_nodes("down", ["c1", "c2"])
        until("the contact is lost", lambda: region.has_logged("lost contact with a host"))
        said = region.command("down").stderr
    assert "zone c does not answer" in said and "zone b" not in said


def test_only_the_supervisor_cannot_reach_a_lone_writer(start):
    machines = start(writer="b")
    region = machines.region
    for zone in "ac":
        region.command("instance", "remove", instance_in(region, zone)["id"])
    url = url_through(machines, "c")
    with commits_through(machines, "a"), broken_link("a", "b"):
        until("a refuses clients", lambda: not is_listening(machines, "a"))
        with psycopg.connect(url) as connection:
            connection.execute("CREATE TABLE through_c ()")
        # The writer could not be stopped, and its commits would go to a volume that the cluster has left.
        region.wait_nodes("down", ["b1", "b2"])
        refused = region.command("backtrack", "--to", "1s", check=False, timeout=120)
        assert refused.returncode != 0 and "unreachable" in refused.stderr, refused.stderr


def test_a_removed_writer_that_the_supervisor_cannot_reach_commits_no_more(start):
    machines = start(writer="b")
    region = machines.region
    for zone in "ac":
        region.command("instance", "remove", instance_in(region, zone)["id"])
    old = region.cluster()["writer"]["id"]
    connection = psycopg.connect(url_through(machines, "b"), autocommit=True)
    with contextlib.closing(connection), broken_link("a", "b"):
        region.wait_nodes("down", ["b1", "b2"])
        connection.execute("CREATE TABLE early ()")
        until(
            "the writer is removed",
            lambda: region.perform("removeInstance", instance=old) and not region.cluster()["instances"])
        with pytest.raises(psycopg.OperationalError):
            connection.execute("CREATE TABLE late ()")


def test_removing_an_unreachable_writer_without_a_quorum_holds_up_no_other_command(start):
    machines = start(writer="b")
    region = machines.region
    for zone in "ac":
        region.command("instance", "remove", instance_in(region, zone)["id"])
    old = region.cluster()["writer"]["id"]
    region.fault("kill-node", "a1")
    with broken_link("a", "b"), concurrent.futures.ThreadPoolExecutor() as pool:
        region.wait_nodes("down", ["a1", "b1", "b2"])
        removal = pool.submit(
            until, "the writer is removed",
            lambda: region.perform("removeInstance", instance=old) and not region.cluster()["instances"])
        region.wait_logged("region", "fencing a stopped writer")
        # Several, because one could slip in between the end of the attempt and the rest of the removal.
        for _ in range(3):
            assert region.perform("retireInstance", instance="nobody")
        assert region.cluster()["instances"] == [old], "the commands have waited for the removal"
        removal.result()


def test_a_writer_that_knows_of_no_reader_yields_to_its_successor(start):
    machines = start(writer="b")
    region = machines.region
    for zone in "ac":
        region.command("instance", "remove", instance_in(region, zone)["id"])
    old = region.cluster()["writer"]["id"]
    log = machines.by_zone["b"].directory / f"logs/instance-{old}.log"
    with broken_link("a", "b"):
        region.wait_nodes("down", ["b1", "b2"])
        region.command("instance", "add", "--az", "a", check=False)
        wait_writer_other_than(region, old)
        epoch = region.cluster()["epoch"]
        # Its next write shows the old writer that it is fenced.
        with contextlib.suppress(psycopg.Error), psycopg.connect(url_through(machines, "b"), connect_timeout=5) as connection:
            connection.execute("CREATE TABLE stale ()")
        until("the old writer is fenced", lambda: "another writer" in log.read_text())
        with commits_through(machines, "a") as committer:
            committer.wait(200)
        assert region.cluster()["epoch"] == epoch


def test_a_superseded_supervisor_does_not_let_its_writer_take_the_volume_back(start):
    """When its machine returns, the storage nodes answer it, but nobody tells it of its successor."""
    machines = start(writer="a")
    log = machines.region.directory / "logs/instance-demo-1.log"
    with contextlib.ExitStack() as repairs:
        repairs.callback(set_link, "a", "up")
        set_link("a", "down")
        wait_for_successor(machines)
        cluster = machines.region.cluster()
        with commits_through(machines, cluster["writer"]["az"]) as committer:
            for pid in [machines.by_zone[zone].supervisor() for zone in "bc"]:
                repairs.callback(kill, pid, signal.SIGCONT)
                kill(pid, signal.SIGSTOP)
            set_link("a", "up")
            until("the old writer is fenced", lambda: "another writer" in log.read_text())
            committer.wait(200)
    machines.agreed_supervisor()
    assert wait_all(machines.region, 3)["epoch"] == cluster["epoch"]


@pytest.mark.parametrize("engine", CLIENTS)
def test_a_lone_writer_is_replaced_by_hand_after_its_machine_is_lost(start, engine):
    """New instances avoid the lost zone, although it has the fewest."""
    machines = start(writer="b", engine=engine)
    region = machines.region
    for zone in "ac":
        region.command("instance", "remove", instance_in(region, zone)["id"])
    with commits_through(machines, "c", engine) as committer:
        old = region.cluster()["writer"]["id"]
        set_link("b", "down")
        try:
            region.wait_nodes("down", ["b1", "b2"])
            for _ in range(4):
                region.command("instance", "add")
            wait_writer_other_than(region, old)
            committer.wait(20)
        finally:
            set_link("b", "up")
        assert sorted(instance["az"] for instance in instances(wait_all(region, 5))) == list("aabcc")
