# SPDX-License-Identifier: Apache-2.0
"""Three networked machines. Each is a network namespace whose link to a bridge can be disconnected."""

import contextlib
import os
import subprocess

import pytest

from .hosts import Machines

NAME, LAN = f"br{os.getpid()}", f"10.212.{os.getpid() % 250}"
ADDRESSES = {zone: f"{LAN}.{number}" for number, zone in enumerate("abc", 2)}


def ip(*line):
    return subprocess.run(["ip", *line], check=True, capture_output=True, text=True).stdout


@contextlib.contextmanager
def network():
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
        # A namespace would take its link with it only some time later, when the next network needs the name.
        for line in [["link", "delete", NAME], *([kind, "delete", NAME + zone] for zone in ADDRESSES for kind in ("link", "netns"))]:
            subprocess.run(["ip", *line], capture_output=True)


def inside(zone):
    """The prefix that runs a command on a machine. Unlike `ip netns exec`, it shares the test's mounts."""
    return ["nsenter", f"--net=/run/netns/{NAME}{zone}"]


def machines_on_network(make_region, *arguments):
    return Machines(make_region, *arguments, addresses=ADDRESSES, launcher=inside)


def set_link(zone, state):
    """`state` is "up" or "down"."""
    ip("link", "set", NAME + zone, state)


@contextlib.contextmanager
def broken_link(one, other):
    """Silently drops all packets between two machines, by sending them to an Ethernet address that nobody has."""
    ends = [(NAME + one, ADDRESSES[other]), (NAME + other, ADDRESSES[one])]
    for namespace, peer in ends:
        ip("-n", namespace, "neigh", "replace", peer, "lladdr", "02:00:00:00:00:01", "dev", "eth0")
    try:
        yield
    finally:
        for namespace, peer in ends:
            ip("-n", namespace, "neigh", "flush", "to", peer, "nud", "permanent")
