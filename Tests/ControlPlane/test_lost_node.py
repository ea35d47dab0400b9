# SPDX-License-Identifier: Apache-2.0
"""A storage node is lost while clusters are being created. Node replacement and creation do not block each other."""

from conftest import PASSWORD, running
from harness.region import until
from test_clusters import ask
from test_region_crashes import volumes
from test_removal import nodes_with, volume_of

ENGINE = "aurora-postgresql"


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
