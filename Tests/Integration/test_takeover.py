# SPDX-License-Identifier: Apache-2.0
"""The supervisor's machine leaves a region of three, and another takes over. `test_hosts.py` has the main path."""

import json
import os
import pathlib
import shutil
import signal
import subprocess

import pytest

from harness.cluster import wait_all
from harness.commits import TABLE, Committer
from harness.hosts import Machines, parameter_groups, revision
from harness.region import is_alive, kill, title, until

pytestmark = pytest.mark.long


@pytest.mark.parametrize("cause", ["signal", "command"])
def test_the_supervisors_machine_can_be_rebooted(make_region, cause):
    """Takeover is off, so commits can continue only if the writer has moved beforehand."""
    machines = Machines(make_region, "--readers", 2, "--take-over-after", "0")
    region = machines.region
    cluster = wait_all(region, 3)
    assert cluster["writer"]["az"] == "a"
    with region.connect() as connection:
        connection.execute(TABLE)
    committer = Committer(cluster["machineURLs"])
    committer.start()
    committer.wait(20)

    pid = region.supervisor()
    if cause == "signal":
        kill(pid, signal.SIGTERM)
    else:
        region.command("down", "--machine")
    until("the supervisor has exited", lambda: not is_alive(pid))
    committer.wait(50)

    region.up()
    assert wait_all(region, 3)["writer"]["az"] != "a"
    committer.stop()
    with region.connect() as connection:
        committer.check(connection)

    machines.kill("b")
    region.wait("a zone is lost", lambda s: any(p["role"] == "storage-b" and not p["pid"] for p in s["processes"]))
    assert "cannot continue without this machine" in region.command("down", "--machine", check=False).stderr


def test_a_host_takes_over_from_a_supervisor_that_has_left(make_region):
    machines = Machines(make_region, "--readers", 1, "--take-over-after", "8s")
    wait_all(machines.region, 2)
    machines.region.aws().create_db_cluster_parameter_group(
        DBClusterParameterGroupName="last", DBParameterGroupFamily="aurora-postgresql15", Description="the last change")
    machines.region.command("down", "--machine")
    new = machines.find_supervisor()
    assert "last" in until("the API answers", lambda: parameter_groups(new))
    with new.connect() as connection:
        connection.execute(TABLE)


def test_a_supervisor_that_keeps_failing_to_start_does_not_hold_up_a_takeover(make_region):
    machines = Machines(make_region, "--take-over-after", "8s")
    region = machines.region
    wait_all(region, 1)
    machines.wait_copies()
    machines.kill("a")
    shutil.rmtree(region.directory / "hosts")
    (region.directory / "hosts").touch()  # where a supervisor writes its invitations

    def is_replaced():
        region.command("up", "--detach", "--timeout", 5, check=False)
        return any(machines.by_zone[zone].has_logged("becoming the supervisor") for zone in "bc")
    until("a host takes over", is_replaced, 60, 1)


def test_a_signal_during_the_start_stops_only_the_supervisors_machine(make_region):
    machines = Machines(make_region, "--readers", 2, "--take-over-after", "0")
    region = machines.region
    urls = wait_all(region, 3)["machineURLs"]
    with region.connect() as connection:
        connection.execute(TABLE)
    region.command("down", "--machine")
    starting = subprocess.Popen([region.program, "up", "--data", region.directory], stderr=subprocess.PIPE, text=True)
    until("the supervisor has its lock", lambda: region.supervisor() == starting.pid, 30, 0.001)
    starting.terminate()
    assert "shutting down this machine only" in starting.communicate(timeout=120)[1]
    committer = Committer(urls)
    committer.start()
    committer.wait(20)
    committer.stop()


def test_a_region_keeps_its_build(make_region, public_program, monkeypatch):
    """Neither a restarted process nor a machine that changes its role needs the files that started the region."""
    monkeypatch.delenv("BOREALIS_SHIM", raising=False)
    built = pathlib.Path(public_program).parent
    build = shutil.copytree(built, built / "build", copy_function=os.link)
    machines = Machines(make_region, "--readers", 1, "--take-over-after", "8s", program=str(build / "borealis"))
    wait_all(machines.region, 2)
    for region in machines.by_zone.values():
        region.program = public_program
    shutil.rmtree(build)

    old = machines.region.process("storage-a")
    kill(old)
    until("the process is restarted", lambda: machines.region.process("storage-a") not in (None, old), 30)
    machines.region.wait_nodes()
    new = machines.region.process("storage-a")
    assert title(new).startswith(f"{build}/borealis storage ")
    assert pathlib.Path(f"/proc/{new}/comm").read_text() == "borealis\n"

    machines.kill("a")
    wait_until_serving(machines, "bc")


def wait_until_serving(machines, zones):
    """Waits until one of these zones' machines runs the region."""
    def serves(region):
        status = region.status() or {"host": True}
        return status.get("host") is None and region.cluster(status)["status"] == "available"
    until("the region is back", lambda: any(serves(machines.by_zone[zone]) for zone in zones), 150)


def test_the_old_supervisor_takes_back_a_region_that_no_host_can_run(make_region):
    machines = Machines(make_region, "--take-over-after", "8s")
    wait_all(machines.region, 1)
    hosts = [machines.by_zone[zone] for zone in "bc"]
    for host in hosts:
        (host.directory / "hosts").touch()  # where a supervisor writes its invitations
    machines.kill("a")
    until("a host has failed", lambda: any(host.has_logged("cannot run the region") for host in hosts), 90)
    machines.by_zone["a"].command("up", "--detach", "--timeout", 5, check=False)
    wait_until_serving(machines, "a")


def test_a_winner_that_cannot_install_its_copy_lets_the_other_host_try(make_region):
    machines = Machines(make_region, "--readers", 2, "--take-over-after", "8s")
    wait_all(machines.region, 3)
    machines.kill("a")
    first, second = json.loads((machines.by_zone["b"].directory / "supervisor.json").read_text())["successors"]
    (machines.by_zone[first].directory / f"storage/storage-{first}/control.sqlite").write_text("damaged" * 1000)
    wait_until_serving(machines, second)
    assert machines.by_zone[first].has_logged("cannot take over the region")


def test_a_new_key_makes_a_new_revision(make_region):
    """Elections compare revisions, and the winner's key ring replaces the others."""
    machines = Machines(make_region)
    wait_all(machines.region, 1)
    kms, host = machines.region.aws("kms"), machines.by_zone["b"]
    until("the API answers", lambda: parameter_groups(machines.region))
    # Several times, because a new region has other reasons for revisions.
    for _ in range(6):
        before = revision(host)
        kms.create_key()
        until("the host has a new revision", lambda: revision(host) != before, 20)
    machines.region.down()


def test_a_successor_stays_the_supervisor_when_given_its_invitation_again(make_region):
    machines = Machines(make_region, "--readers", 2)
    region, successor, _ = machines.by_zone.values()
    wait_all(region, 3)
    machines.wait_copies()
    region.down()
    successor.down()
    successor.command("up", "--detach", "--take-over")
    successor.down()
    successor.command("host", region.directory / "hosts/b.json", "--detach")
    assert until("the machine answers", successor.status).get("host") is None


def test_a_manual_takeover_does_not_wait_for_a_cluster_on_the_lost_machine(make_region):
    machines = Machines(make_region, "--take-over-after", "0")
    successor = machines.by_zone["b"]
    wait_all(machines.region, 1)
    until("the successor has a copy", (successor.directory / "tls/authority.key").exists)
    machines.kill("a")
    successor.down()
    result = successor.command("up", "--detach", "--take-over", "--timeout", 60)
    assert "demo waits for its machine" in result.stderr and "accepts connections" not in result.stdout


@pytest.mark.long
def test_a_successor_does_not_create_a_deleted_cluster_again(make_region):
    machines = Machines(make_region, "--engine", "postgres", "--take-over-after", "8s")
    region, rds = machines.region, machines.region.aws()
    until("the API lists the instance", lambda: rds.describe_db_instances()["DBInstances"])
    rds.delete_db_instance(DBInstanceIdentifier="demo-1")
    rds.delete_db_cluster(DBClusterIdentifier="demo", SkipFinalSnapshot=True)
    region.wait("the cluster is gone", lambda status: not status["clusters"])
    machines.wait_copies()
    machines.kill("a")
    assert machines.find_supervisor().status()["clusters"] == []
