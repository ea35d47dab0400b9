# SPDX-License-Identifier: Apache-2.0
"""Three networked machines. Each is a network namespace whose link to a bridge can be disconnected."""

import os
import subprocess
import urllib.parse

import psycopg
import pytest

from harness.hosts import Machines
from harness.region import until

NAME, LAN = f"br{os.getpid()}", f"10.212.{os.getpid() % 250}"
ADDRESSES = {zone: f"{LAN}.{number}" for number, zone in enumerate("abc", 2)}


def ip(*line):
    return subprocess.run(["ip", *line], check=True, capture_output=True, text=True).stdout


@pytest.fixture(scope="module")
def lan():
    if subprocess.run(["ip", "link", "add", NAME, "type", "bridge"], capture_output=True).returncode:
        pytest.skip("needs root to create a network")
    try:
        ip("addr", "add", f"{LAN}.1/24", "dev", NAME)
        ip("link", "set", NAME, "up")
        for zone, address in ADDRESSES.items():
            ip("netns", "add", NAME + zone)
            ip("link", "add", NAME + zone, "master", NAME, "up", "type", "veth", "peer", "name", "eth0", "netns", NAME + zone)
            for line in [["addr", "add", f"{address}/24", "dev", "eth0"], ["link", "set", "eth0", "up"], ["link", "set", "lo", "up"]]:
                ip("-n", NAME + zone, *line)
        yield
    finally:
        for line in [["link", "delete", NAME], *(["netns", "delete", NAME + zone] for zone in ADDRESSES)]:
            subprocess.run(["ip", *line], capture_output=True)


@pytest.fixture(scope="module")
def machines(lan, make_region):
    return Machines(
        make_region, "--take-over-after", 0, addresses=ADDRESSES, launcher=lambda zone: ["ip", "netns", "exec", NAME + zone])


def connect(machines, zone):
    """Connects to the writer through the given machine."""
    url = urllib.parse.urlsplit(machines.region.url)
    return psycopg.connect(
        host=ADDRESSES[zone], port=machines.region.port, user=url.username, password=url.password, connect_timeout=10, autocommit=True)


def connections(zone, to):
    return ip("netns", "exec", NAME + zone, "ss", "--tcp", "--no-header", "state", "established", "dst", ADDRESSES[to])


@pytest.mark.long
def test_a_machine_that_falls_silent(machines):
    """As in a power failure, peers are not notified that the machine's connections are gone."""
    region = machines.region
    assert region.cluster()["writer"]["az"] == "a"
    with connect(machines, "a") as near, connect(machines, "c") as far:
        near.execute("CREATE TABLE counter AS SELECT 0 AS n")
        far.execute("BEGIN; UPDATE counter SET n = n + 100")
        # A response still in flight would be retransmitted for 15 minutes.
        until(
            "no data is in flight", lambda: all(line.split()[1] == "0" for line in connections("a", "c").splitlines()))
        ip("link", "set", NAME + "c", "down")
        far.close()
        # The lock is released, and two zones form a quorum.
        near.execute("SET statement_timeout = '120s'; UPDATE counter SET n = n + 1")
        until(
            "the dead connections are closed", lambda: not connections("a", "c"), context=lambda: connections("a", "c"))
        ip("link", "set", NAME + "c", "up")
        region.wait_caught_up()
        ip("link", "set", NAME + "b", "down")
        assert near.execute("UPDATE counter SET n = n + 1 RETURNING n").fetchone() == (2,)
        ip("link", "set", NAME + "b", "up")
