# SPDX-License-Identifier: Apache-2.0
"""Invitations of hosts: foreign ones, renewed ones, and those of a new certificate authority."""

import contextlib
import json
import shutil
import ssl
import subprocess

import pytest

from harness.cluster import wait_all
from harness.hosts import Machines
from harness.region import until


@pytest.mark.long
def test_a_supervisor_refuses_the_invitation_of_another_machine(make_region):
    region = Machines(make_region).region
    region.down()
    result = region.command("host", region.directory / "hosts/b.json", "--detach", check=False)
    # For this machine's own zone, but from an authority with another key.
    invitation, foreign = json.loads((region.directory / "hosts/b.json").read_text()), region.directory / "foreign.json"
    foreign.write_text(json.dumps({**invitation, "zone": "a", "authority": invitation["certificate"]}))
    assert "already contains a region" in region.command("host", foreign, "--detach", check=False).stderr
    region.up()
    assert region.status().get("host") is None
    assert "is for the machine of zone b" in result.stderr


@pytest.mark.long
def test_an_invitation_for_another_address_changes_no_machine(make_region):
    machines = Machines(make_region, "--take-over-after", "0")
    region, host, _ = machines.by_zone.values()
    region.down()
    host.down()
    invitation, old = json.loads((region.directory / "hosts/b.json").read_text()), region.directory / "old.json"
    for machine, zone in (region, "a"), (host, "b"):
        old.write_text(json.dumps({**invitation, "zone": zone, "address": {"host": "192.0.2.1", "port": machines.port}}))
        assert f"--host {zone}=ADDRESS" in machine.command("host", old, "--detach", check=False).stderr
    machines.start("b")
    region.up()
    assert region.status().get("host") is None


def stopped_without_invitations(make_region):
    machines = Machines(make_region, "--take-over-after", "0")
    wait_all(machines.region, 1)
    for machine in machines.by_zone.values():
        machine.down()
    shutil.rmtree(machines.region.directory / "hosts")
    return machines


@pytest.mark.long
def test_a_host_changes_its_authority_only_on_request(make_region):
    """To a host, a region with a new certificate authority looks like another region."""
    machines = stopped_without_invitations(make_region)
    region = machines.region
    shutil.rmtree(region.directory / "tls")
    region.command("up", "--detach", "--timeout", 1, check=False)
    for zone in "bc":
        host, invitation = machines.by_zone[zone], region.directory / f"hosts/{zone}.json"
        until("the invitation is written", invitation.exists)
        files = [host.directory / "tls/authority.pem", host.directory / "host.json"]
        before = [file.read_bytes() for file in files]
        assert "belongs to another region" in host.command("host", invitation, "--detach", check=False).stderr
        assert [file.read_bytes() for file in files] == before
        shutil.rmtree(host.directory / "tls")
        host.command("host", invitation, "--detach")
    region.wait_nodes("up")
    wait_all(region, 1)


@pytest.mark.long
def test_an_interrupted_creation_of_a_new_authority_is_completed(make_region):
    region = stopped_without_invitations(make_region).region
    # As if `up` had been killed just after writing the key.
    for file in (region.directory / "tls").iterdir():
        if file.name != "authority.key":
            file.unlink()
    result = region.command("up", "--detach", "--timeout", 1, check=False)
    until("the invitation is written", (region.directory / "hosts/b.json").exists, 30, context=lambda: result.stderr)


@pytest.mark.long
def test_a_host_with_a_renewed_invitation_serves_renewed_certificates(make_region):
    """The host was down during the renewal, so its storage process's certificate on disk is the expiring one."""
    machines = Machines(make_region, "--take-over-after", "0")
    region, host, _ = machines.by_zone.values()
    wait_all(region, 1)
    storage = json.loads((host.directory / "run/storage-b.json").read_text())["storage"]
    host.down()
    region.down()
    # As in the authority's last year, the next start reissues both certificates.
    tls = region.directory / "tls"
    line = ["openssl", "x509", "-in", tls / "authority.pem", "-signkey", tls / "authority.key", "-days", "30"]
    (tls / "authority.pem").write_bytes(subprocess.check_output(line))
    (tls / "storage-b.pem").unlink()
    region.up()
    # Otherwise the new certificate may arrive before the storage process has read the old one.
    region.down()
    host.command("host", region.directory / "hosts/b.json", "--detach")

    def served():
        with contextlib.suppress(OSError):
            return ssl.get_server_certificate((storage["listenHost"], storage["listenPort"]), timeout=30)

    if any(process["role"].startswith("storage") for process in host.status()["processes"]):
        until("the storage process listens", served)
    region.up()
    region.wait_nodes("up")
    assert served().split() == (tls / "storage-b.pem").read_text().split()
