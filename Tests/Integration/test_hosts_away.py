# SPDX-License-Identifier: Apache-2.0
"""Access rules, stops and starts while a host is lost or cut off from the supervisor."""

import contextlib
import signal

import psycopg
import pytest

from harness.hosts import ADDRESSES, Machines
from harness.region import kill, until

pytestmark = pytest.mark.long


def wait_cluster(rds, status):
    until(f"the cluster is {status}", lambda: rds.describe_db_clusters()["DBClusters"][0]["Status"] == status, 60)


def keep_only_an_instance_in(region, zone):
    rds = region.aws()
    region.command("instance", "add", "far", "--az", zone)
    region.command("instance", "remove", "demo-1")
    until("the API has only the new writer", lambda: [
        (i["DBInstanceIdentifier"], i["DBInstanceStatus"]) for i in rds.describe_db_instances()["DBInstances"]] == [("far", "available")])
    wait_cluster(rds, "available")


def test_a_restarted_host_admits_nobody_by_its_saved_rules(make_region):
    machines = Machines(make_region, "--take-over-after", "10m")
    region, host = machines.region, machines.by_zone["c"]
    cluster = region.cluster()

    def admits():
        with contextlib.suppress(psycopg.OperationalError):
            psycopg.connect(cluster["machineURLs"][0], host=ADDRESSES["c"], port=cluster["port"], connect_timeout=2).close()
            return True
    until("the host serves clients", admits)
    machines.kill("c")
    kill(region.supervisor(), signal.SIGSTOP)
    try:
        machines.start("c")
        assert "endpoint" not in [process["role"] for process in host.status()["processes"]] and not admits()
    finally:
        kill(region.supervisor(), signal.SIGCONT)
    until("it serves them again", admits)


def test_a_stopped_cluster_takes_no_commit_on_an_unreachable_host(make_region):
    machines = Machines(make_region)
    region, rds = machines.region, machines.region.aws()
    keep_only_an_instance_in(region, "c")
    agent = machines.by_zone["c"].supervisor()
    with contextlib.closing(region.connect()) as connection:
        kill(agent, signal.SIGSTOP)
        try:
            region.wait_nodes("down", ["c1", "c2"])
            connection.execute("CREATE TABLE before ()")
            rds.stop_db_cluster(DBClusterIdentifier="demo")
            wait_cluster(rds, "stopped")
            with pytest.raises(psycopg.DatabaseError):
                connection.execute("CREATE TABLE after ()")
        finally:
            kill(agent, signal.SIGCONT)


def test_a_cluster_can_be_managed_while_its_instance_is_in_a_lost_zone(make_region):
    machines = Machines(make_region)
    region, rds, demo = machines.region, machines.region.aws(), {"DBClusterIdentifier": "demo"}
    keep_only_an_instance_in(region, "c")
    rds.stop_db_cluster(**demo)
    wait_cluster(rds, "stopped")
    machines.kill("c")
    rds.start_db_cluster(**demo)

    def is_added():
        with contextlib.suppress(rds.exceptions.InvalidDBClusterStateFault):
            return rds.create_db_instance(**demo, DBInstanceIdentifier="near", Engine="aurora-postgresql", DBInstanceClass="db.t4g.medium")
    until("another instance is accepted", is_added, 20)
    wait_cluster(rds, "available")
    for turn, status in [(rds.stop_db_cluster, "stopped"), (rds.start_db_cluster, "available")]:
        turn(**demo)
        wait_cluster(rds, status)

    machines.start("c")
    rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier="far", WaiterConfig={"Delay": 0.2, "MaxAttempts": 300})
    machines.kill("c")
    region.wait_nodes("down", ["c1", "c2"])
    rds.delete_db_instance(DBInstanceIdentifier="near")
    until("an event says why the deletion waits", lambda: "until a reader can take over" in str(rds.describe_events()["Events"]), 20)
    with pytest.raises(rds.exceptions.InvalidDBClusterStateFault, match="no available Aurora Replica"):
        rds.failover_db_cluster(**demo)


def test_a_new_supervisor_heals_a_frozen_writer(make_region):
    machines = Machines(make_region, "--take-over-after", "0")
    region = machines.region
    keep_only_an_instance_in(region, "c")
    region.fault("freeze-writer")
    machines.kill("a")
    region.command("up", "--detach", "--timeout", 1, check=False)
    region.wait_nodes("up")
    region.heal()
    with region.connect() as connection:
        connection.execute("CREATE TABLE thawed ()")
