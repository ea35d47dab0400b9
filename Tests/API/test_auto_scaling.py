# SPDX-License-Identifier: Apache-2.0
"""Application Auto Scaling adds and removes readers. Its rules are in ControlPlaneTests/AutoScalingTests."""

import contextlib

import psycopg
import pytest

from conftest import PASSWORD
from harness.region import until
from test_policies import statement, user  # noqa: F401
from test_resources import refused


@pytest.fixture(scope="module")
def scaling(api):
    return api.client("application-autoscaling")


def target(cluster):
    return {"ServiceNamespace": "rds", "ResourceId": f"cluster:{cluster}", "ScalableDimension": "rds:cluster:ReadReplicaCount"}


def policy(value, metric="RDSReaderAverageDatabaseConnections", name="p", **more):
    return {"PolicyName": name, "PolicyType": "TargetTrackingScaling", "TargetTrackingScalingPolicyConfiguration": {
        "TargetValue": value, "PredefinedMetricSpecification": {"PredefinedMetricType": metric}, **more}}


def readers(api, scaling, cluster, count, deadline=90):
    """Waits until there are `count` readers and returns their names."""
    def is_done():
        newest = scaling.describe_scaling_activities(**target(cluster))["ScalingActivities"][:1]
        return [(one["Description"], one["StatusCode"]) for one in newest] == [(f"Setting read replica count to {count}.", "Successful")]
    until(f"there are {count} readers", is_done, deadline)
    found = [one["DBInstanceIdentifier"] for one in api.cluster(cluster)["DBClusterMembers"] if not one["IsClusterWriter"]]
    assert len(found) == count
    return found


def delete(api, cluster):
    """Deletes the cluster like a client that only knows about the writer."""
    api.rds.delete_db_instance(DBInstanceIdentifier=f"{cluster}-1")
    api.rds.delete_db_cluster(DBClusterIdentifier=cluster, SkipFinalSnapshot=True)
    api.wait("db_cluster_deleted", DBClusterIdentifier=cluster)


def test_readers_stay_within_limits_and_are_deleted_with_their_cluster(api, scaling):
    cluster, watch = api.create(), api.client("cloudwatch")
    scaling.register_scalable_target(**target(cluster), MinCapacity=2, MaxCapacity=4)
    alarms = [one["AlarmName"] for one in scaling.put_scaling_policy(**target(cluster), **policy(50))["Alarms"]]
    assert [one["Threshold"] for one in watch.describe_alarms(AlarmNames=alarms)["MetricAlarms"]] == [50, 45]
    api.kill_control_plane()
    made = api.instance(readers(api, scaling, cluster, 2)[0])
    assert (made["DBInstanceClass"], made["PromotionTier"], made["DBInstanceStatus"]) == ("db.r6g.large", 15, "available")
    scaling.register_scalable_target(**target(cluster), MinCapacity=0, MaxCapacity=1)
    readers(api, scaling, cluster, 1)
    delete(api, cluster)
    assert not scaling.describe_scalable_targets(ServiceNamespace="rds", ResourceIds=[f"cluster:{cluster}"])["ScalableTargets"]
    assert not watch.describe_alarms(AlarmNames=alarms)["MetricAlarms"]


@pytest.mark.long
def test_connection_load_adds_readers(api, scaling):
    cluster = api.create()
    scaling.register_scalable_target(**target(cluster), MinCapacity=1, MaxCapacity=8)
    scaling.put_scaling_policy(**target(cluster), **policy(4, ScaleOutCooldown=0))
    readers(api, scaling, cluster, 1)
    found = api.cluster(cluster)

    def connect():
        return psycopg.connect(host=found["ReaderEndpoint"], port=found["Port"], user="app", password=PASSWORD, dbname="postgres")

    def is_reader():
        with connect() as connection:
            return connection.execute("SELECT pg_is_in_recovery()").fetchone()[0]
    until("the endpoint routes to a reader", is_reader)
    with contextlib.ExitStack() as clients:
        for _ in range(10):
            clients.enter_context(connect())
        readers(api, scaling, cluster, 3, deadline=300)
    delete(api, cluster)


def test_invalid_requests_are_refused(api, scaling, postgres, user):  # noqa: F811
    own, limits = target(postgres), {"MinCapacity": 0, "MaxCapacity": 0}
    refused(scaling.put_scaling_policy, "ObjectNotFoundException", **own, **policy(50))
    for wrong in {"MaxCapacity": 16}, {"MinCapacity": 1}, {"ResourceId": "cluster:nobody"}, {"ServiceNamespace": "ecs"}:
        refused(scaling.register_scalable_target, "ValidationException", **{**own, **limits, **wrong})
    limited = user(statement("Allow", "application-autoscaling:*")).client("application-autoscaling")
    assert "rds:CreateDBInstance" in refused(limited.register_scalable_target, "AccessDeniedException", **own, **limits)["Error"]["Message"]
    arn = scaling.register_scalable_target(**own, **limits, Tags={"team": "a"})["ScalableTargetARN"]
    assert scaling.list_tags_for_resource(ResourceARN=arn)["Tags"] == {"team": "a"}
    scaling.put_scaling_policy(**own, **policy(50))
    for wrong in (policy(50, name="second"), policy(0), policy(101, "RDSReaderAverageCPUUtilization"),
                  policy(50, "ECSServiceAverageCPUUtilization"), {**policy(50), "PolicyType": "StepScaling"}):
        refused(scaling.put_scaling_policy, "ValidationException", **own, **wrong)
    scaling.delete_scaling_policy(**own, PolicyName="p")
    refused(scaling.delete_scaling_policy, "ObjectNotFoundException", **own, PolicyName="p")
    scaling.deregister_scalable_target(**own)
