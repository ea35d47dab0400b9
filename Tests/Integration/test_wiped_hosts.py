# SPDX-License-Identifier: Apache-2.0
"""Hosts that return with an empty data directory. They have forgotten their votes, their metadata and their copies."""

import pytest

from harness.cluster import wait_all
from harness.hosts import Machines, revision
from harness.region import until

pytestmark = pytest.mark.long


def test_a_wiped_host_elects_no_machine_that_lacks_a_cluster(make_region):
    machines = Machines(make_region, "--take-over-after", "8s")
    region, _, stale = machines.by_zone.values()
    wait_all(region, 1)
    machines.kill("c")
    region.command("clone", "twin")
    machines.kill("a")
    machines.kill("b")
    machines.start_wiped("b")
    machines.start("c")
    until("the election is over", lambda: any(
        stale.has_logged(text) for text in ["it has no region metadata", "has taken over the region"]))
    assert not stale.has_logged("has taken over the region")
    region.command("up", "--detach", "--timeout", 5, check=False)
    region.wait("both clusters are known", lambda status: [c["id"] for c in status["clusters"]] == ["demo", "twin"])


@pytest.mark.parametrize("is_lost", [False, True])
def test_a_wiped_host_does_not_confirm_a_deposed_supervisor(make_region, is_lost):
    """It has forgotten its vote for the successor, which is down."""
    machines = Machines(make_region, "--take-over-after", "0")
    deposed, successor, wiped = machines.by_zone.values()
    wait_all(deposed, 1)
    machines.wait_copies()
    machines.kill("a")
    successor.down()
    successor.command("up", "--detach", "--take-over")
    for zone in "bc":
        machines.kill(zone)
    machines.start_wiped("c")
    deposed.command("up", "--detach", "--timeout", 1, check=False)
    copy = wiped.directory / "storage/storage-c/metadata.sqlite"
    until("it decides", lambda: copy.exists() or deposed.has_logged("the host of zone b must confirm"))
    assert not copy.exists() and not deposed.process("instance-demo-1")
    if is_lost:
        deposed.down()
        deposed.command("up", "--detach", "--allow-data-loss", "--timeout", 1, check=False)
    else:
        # These machines share the loopback port, so a start fails until the other supervisor has stepped down.
        until("it starts", lambda: "in use" not in successor.command("up", "--detach", "--timeout", 1, check=False).stderr)
        assert machines.agreed_supervisor() is successor
    until("the wiped host has the metadata", copy.exists)


def test_a_running_supervisor_checks_a_host_again_that_returns_wiped(make_region):
    """The supervisor may have been cut off and deposed meanwhile."""
    machines = Machines(make_region, "--no-api", "--no-demo", "--take-over-after", "0")
    region, _, wiped = machines.by_zone.values()
    copy = wiped.directory / "storage/storage-c/metadata.sqlite"
    region.wait_nodes("up")
    until("it has a copy", copy.exists)
    for zone in "bc":
        machines.kill(zone)
    machines.start_wiped("c")
    until("the supervisor decides", lambda: copy.exists() or region.has_logged("the host of zone b must confirm"))
    assert not copy.exists()
    machines.start("b")
    until("the wiped host has the metadata", copy.exists)
    region.wait_nodes("up")


def test_a_wiped_host_is_not_counted_on_for_older_clusters(make_region):
    machines = Machines(make_region, "--take-over-after", "0")
    region = machines.region
    wait_all(region, 1)
    region.wait_caught_up()
    machines.kill("b")
    machines.start_wiped("b")
    assert region.perform("ensureCluster", cluster="later", engine="postgres", port=5432, superuser="u", password="secret-1")
    assert region.perform("ensureInstance", cluster="later", instance="later-1")
    status = region.wait("every node has a segment", lambda s: all(n.get("detail", {}).get("segments") for n in s["nodes"]))
    assert [node["id"] for node in status["nodes"] if "lost its copies" in node.get("reason", "")] == ["b1", "b2"]
    assert "demo cannot commit without this machine" in region.command("down", "--machine", check=False).stderr


def test_a_wiped_host_is_still_reported_after_the_volume_has_grown(make_region):
    machines = Machines(make_region, "--take-over-after", "0", "--group-bytes", "4M")
    region = machines.region
    wait_all(region, 1)
    region.wait_caught_up()
    machines.kill("b")
    machines.start_wiped("b")
    region.wait_nodes("up")
    with region.connect() as connection:
        connection.execute("CREATE TABLE more (body text)")

        def has_grown():
            connection.execute("INSERT INTO more SELECT repeat(md5(i::text), 30) FROM generate_series(1, 12000) i")
            return all(node.get("detail", {}).get("segments") for node in region.status()["nodes"])
        until("every node has a segment", has_grown, pause=0.2)
    assert [node["id"] for node in region.status()["nodes"] if "lost its copies" in node.get("reason", "")] == ["b1", "b2"]


def test_a_wiped_host_gets_the_metadata_although_nothing_changes(make_region):
    machines = Machines(make_region, "--no-api", "--no-demo")
    region, wiped, _ = machines.by_zone.values()
    region.wait_nodes("up")
    copy = wiped.directory / "storage/storage-b/metadata.sqlite"
    until("the copies are up to date", lambda: copy.exists() and revision(wiped) == revision(region))
    machines.kill("b")
    before = revision(region)
    machines.start_wiped("b")
    until("it has a copy, and so a vote", copy.exists, 60)
    assert revision(wiped) == before, "a new revision rewrites the copies of all machines"


def test_a_manual_takeover_counts_a_wiped_host_only_if_a_loss_is_accepted(make_region):
    machines = Machines(make_region, "--take-over-after", "0")
    region, _, successor = machines.by_zone.values()
    wait_all(region, 1)
    until("the successor has a copy", (successor.directory / "tls/authority.key").exists)
    for machine in machines.by_zone.values():
        machine.down()
    machines.start_wiped("b")
    assert "--allow-data-loss" in successor.command("up", "--detach", "--take-over", check=False).stderr
    assert (successor.directory / "host.json").exists()
    # One zone's storage nodes cannot serve the cluster, so this start times out.
    successor.command("up", "--detach", "--take-over", "--allow-data-loss", "--timeout", 1, check=False)
    until("it has taken over", lambda: successor.has_logged("has taken over the region"))
