# SPDX-License-Identifier: Apache-2.0
"""Machines that lose their network. Unlike in `test_hosts.py`, they share no loopback addresses."""

import contextlib
import signal
import urllib.parse

import psycopg
import pytest

from harness.cluster import wait_all
from harness.lan import ADDRESSES, LAN, NAME, broken_link, ip, machines_on_network, network, set_link
from harness.region import kill, until


@pytest.fixture(scope="module")
def lan():
    with network():
        yield


def connect(machines, zone):
    """Connects to the writer through the given machine."""
    url = urllib.parse.urlsplit(machines.region.url)
    return psycopg.connect(
        host=ADDRESSES[zone], port=machines.region.port, user=url.username, password=url.password, connect_timeout=10, autocommit=True)


def connections(zone, to):
    return ip("netns", "exec", NAME + zone, "ss", "--tcp", "--no-header", "state", "established", "dst", ADDRESSES[to])


@pytest.mark.long
def test_a_machine_that_falls_silent(lan, make_region):
    """As in a power failure, peers are not notified that the machine's connections are gone."""
    machines = machines_on_network(make_region, "--take-over-after", 0)
    region = machines.region
    assert region.cluster()["writer"]["az"] == "a"
    with connect(machines, "a") as near, connect(machines, "c") as far:
        near.execute("CREATE TABLE counter AS SELECT 0 AS n")
        far.execute("BEGIN; UPDATE counter SET n = n + 100")
        # A response still in flight would be retransmitted for 15 minutes.
        until(
            "no data is in flight", lambda: all(line.split()[1] == "0" for line in connections("a", "c").splitlines()))
        set_link("c", "down")
        far.close()
        # The lock is released, and two zones form a quorum.
        near.execute("SET statement_timeout = '120s'; UPDATE counter SET n = n + 1")
        until(
            "the dead connections are closed", lambda: not connections("a", "c"), context=lambda: connections("a", "c"))
        set_link("c", "up")
        region.wait_caught_up()
        set_link("b", "down")
        assert near.execute("UPDATE counter SET n = n + 1 RETURNING n").fetchone() == (2,)
        set_link("b", "up")


@pytest.mark.long
def test_a_supervisor_that_wakes_up_superseded_becomes_a_host(lan, make_region):
    """Both other machines tell it so."""
    machines = machines_on_network(make_region, "--readers", 1, "--take-over-after", "5s")
    wait_all(machines.region, 2)
    frozen = machines.freeze("a")
    try:
        until("a host has taken over", lambda: any(
            (machines.by_zone[zone].status() or {"host": True}).get("host") is None for zone in "bc"))
    finally:
        for pid in reversed(frozen):
            kill(pid, signal.SIGCONT)
    new = machines.agreed_supervisor()
    new.wait_nodes("up")
    wait_all(new, 2)


@pytest.mark.long
def test_a_supervisor_that_was_just_cut_off_reports_no_new_key(lan, make_region):
    """Its successor's key ring would replace its own."""
    machines = machines_on_network(make_region, "--take-over-after", 0)
    machines.region.command("volume", "rotate-key")
    set_link("a", "down")
    try:
        said = machines.region.command("volume", "rotate-key", check=False).stderr
    finally:
        set_link("a", "up")
    assert "no other machine has confirmed" in said or "are unreachable" in said


@pytest.mark.long
def test_a_client_that_was_told_of_another_machine_is_corrected(lan, make_region):
    """As if the machine of a former supervisor had answered its ARP request. A start announces only three times."""
    machines = machines_on_network(make_region, "--network", f"{LAN}.224/28")
    [address] = (found["networkHost"] for found in machines.region.cluster()["endpoints"] if found["kind"] == "writer")
    wrong = "02:00:00:00:00:01"
    for _ in range(4):
        ip("neigh", "replace", address, "lladdr", wrong, "nud", "stale", "dev", NAME)
        until("the address is announced", lambda: wrong not in ip("neigh", "show", address), 20)


@pytest.mark.long
def test_a_machine_that_connects_from_another_address_says_so(lan, make_region):
    machines = machines_on_network(make_region)
    for zone, peer in ["ba", "ac"]:
        region, other = machines.by_zone[zone], f"{LAN}.9"
        assert "misrouting" not in region.status()
        ip("-n", NAME + zone, "addr", "add", f"{other}/32", "dev", "eth0")
        try:
            ip("-n", NAME + zone, "route", "add", ADDRESSES[peer], "dev", "eth0", "src", other)
            assert f"connects to {ADDRESSES[peer]} from {other}" in region.status()["misrouting"]
        finally:
            ip("-n", NAME + zone, "addr", "delete", f"{other}/32", "dev", "eth0")


@pytest.mark.long
def test_a_successor_serves_at_its_own_address_if_the_supervisor_did(lan, make_region):
    machines = machines_on_network(make_region, "--network", ADDRESSES["a"], "--readers", 2, "--take-over-after", "8s")
    wait_all(machines.region, 3)
    machines.region.command("down", "--machine")
    successor = machines.find_supervisor()
    [zone] = (zone for zone, machine in machines.by_zone.items() if machine is successor)
    successor.wait("the writer's endpoint has moved", lambda status: ADDRESSES[zone] in [
        found.get("networkHost") for found in successor.cluster(status)["endpoints"] if found["kind"] == "writer"])


@pytest.mark.long
def test_a_stop_fences_a_writer_that_was_just_cut_off(lan, make_region):
    machines = machines_on_network(make_region, "--no-api", "--take-over-after", 0)
    region = machines.region
    region.command("instance", "add", "far", "--az", "c")
    region.command("instance", "remove", "demo-1")
    wait_all(region, 1)

    def stop():
        assert region.perform("ensureInstance", cluster="demo", instance="far", isRunning=False)
    with contextlib.closing(connect(machines, "c")) as connection, broken_link("a", "c"):
        stop()
        region.wait("it is stopped", lambda status: status["clusters"][0]["status"] == "stopped")
        # The control plane repeats the request once.
        stop()
        with pytest.raises(psycopg.DatabaseError):
            connection.execute("CREATE TABLE after ()")
