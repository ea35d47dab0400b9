# SPDX-License-Identifier: Apache-2.0
"""Storage nodes or zones are down or being replaced while clusters are created and managed."""

import pytest

from conftest import PASSWORD, running
from harness.cluster import verify, wait_writer_other_than
from harness.region import until
from test_clusters import ask
from test_region_crashes import volumes
from test_removal import nodes_with, volume_of

ENGINE = "aurora-postgresql"


@pytest.mark.long
def test_clusters_are_created_on_the_remaining_nodes():
    with running("--no-demo") as api:
        region, empty = api.region, api.name()
        api.rds.create_db_cluster(
            DBClusterIdentifier=empty, Engine=ENGINE, MasterUsername="app", MasterUserPassword=PASSWORD)
        api.wait("db_cluster_available", DBClusterIdentifier=empty)
        region.fault("kill-node", "b2")
        begun = api.create(wait=False)
        until("a volume waits for b2", lambda: volumes(region)[0], context=region.describe)
        region.command("volume", "replace", "b2")
        api.rds.create_db_instance(
            DBInstanceIdentifier=f"{empty}-1", DBClusterIdentifier=empty, Engine=ENGINE, DBInstanceClass="db.r6g.large")
        for name in (begun, empty):
            api.wait("db_instance_available", DBInstanceIdentifier=f"{name}-1")
            assert ask(api, name, "SELECT 1", dbname="postgres") == 1
            assert nodes_with(region, volume_of(region, name)) == {"a1", "a2", "b1", "b3", "c1", "c2"}


@pytest.mark.long
@pytest.mark.parametrize("engine", [ENGINE, "aurora-mysql"])
def test_a_cluster_created_without_a_zone_later_survives_the_loss_of_another(engine):
    with running("--no-demo", layout="zones") as api:
        api.region.fault("kill-az", "a")
        name = api.create(engine, DatabaseName="shop")
        ask(api, name, "CREATE TABLE t AS SELECT 42 AS n")
        api.rds.create_db_instance(
            DBInstanceIdentifier=f"{name}-2", DBClusterIdentifier=name, Engine=engine, DBInstanceClass="db.r6g.large")
        api.wait("db_instance_available", DBInstanceIdentifier=f"{name}-2")
        assert [api.instance(f"{name}-{number}")["AvailabilityZone"][-1] for number in (1, 2)] == ["b", "c"]
        api.region.heal()
        verify(api.region, name)
        api.region.fault("kill-az", "b")
        wait_writer_other_than(api.region, f"{name}-1")
        ask(api, name, "UPDATE t SET n = n + 1")
        assert ask(api, name, "SELECT n FROM t") == 43


@pytest.mark.long
def test_a_reader_in_a_lost_zone_is_reported_and_does_not_hold_up_scaling():
    with running("--no-demo", layout="zones") as api:
        name = api.create(zone="us-east-1a")
        far, cluster = f"{name}-far", {"DBClusterIdentifier": name}
        api.rds.create_db_instance(
            **cluster, DBInstanceIdentifier=far, Engine=ENGINE, DBInstanceClass="db.t4g.medium", AvailabilityZone="us-east-1c")
        api.wait("db_instance_available", DBInstanceIdentifier=far)

        def await_event(text):
            until(f"an event says `{text}`", lambda: text in str(api.messages(far, "db-instance")), context=api.region.describe)

        api.region.fault("kill-az", "c")
        await_event("Availability Zone, which is down")
        api.region.heal()
        await_event("Recovery of the DB instance is complete")

        api.region.wait_nodes()
        api.region.fault("kill-az", "c")
        api.rds.reboot_db_instance(DBInstanceIdentifier=far)
        scaling = api.client("application-autoscaling")
        scaling.register_scalable_target(
            ServiceNamespace="rds", ResourceId=f"cluster:{name}", ScalableDimension="rds:cluster:ReadReplicaCount",
            MinCapacity=2, MaxCapacity=2)

        def scaled():
            return [one["StatusCode"] for one in scaling.describe_scaling_activities(ServiceNamespace="rds")["ScalingActivities"]]
        until("a reader is added", lambda: scaled() == ["Successful"], context=scaled)
        assert api.instance(far)["DBInstanceStatus"] == "rebooting"
