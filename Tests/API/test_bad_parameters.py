# SPDX-License-Identifier: Apache-2.0
"""Parameters that a running engine tolerates but a starting one does not, and the ways out after a failover."""

import pytest

from harness.region import until
from test_clusters import ask

FATAL = ("timezone", "Europe/Berln")


class Pair:
    """A PostgreSQL writer and its reader, with their own parameter group."""

    def __init__(self, api):
        self.api, self.group = api, api.name("pg")
        api.rds.create_db_cluster_parameter_group(
            DBClusterParameterGroupName=self.group, DBParameterGroupFamily="aurora-postgresql15", Description="d")
        self.name = api.create(DBClusterParameterGroupName=self.group)
        self.old, self.new = f"{self.name}-1", f"{self.name}-2"
        api.rds.create_db_instance(
            DBInstanceIdentifier=self.new, DBClusterIdentifier=self.name, Engine="aurora-postgresql",
            DBInstanceClass="db.t3.medium")
        api.wait("db_instance_available", DBInstanceIdentifier=self.new)

    def members(self):
        return {member["DBInstanceIdentifier"]: member for member in self.api.cluster(self.name)["DBClusterMembers"]}

    def fail_over_with(self, name, value):
        self.api.rds.modify_db_cluster_parameter_group(DBClusterParameterGroupName=self.group, Parameters=[
            {"ParameterName": name, "ParameterValue": value, "ApplyMethod": "immediate"}])
        until("both are in sync", lambda: all(
            member["DBClusterParameterGroupStatus"] == "in-sync"
            and self.api.instance(name)["DBParameterGroups"][0]["ParameterApplyStatus"] == "in-sync"
            for name, member in self.members().items()))
        self.api.rds.failover_db_cluster(DBClusterIdentifier=self.name)
        until("the writer has moved", lambda: self.members()[self.new]["IsClusterWriter"])

    def repair(self, *instances):
        self.api.rds.reset_db_cluster_parameter_group(DBClusterParameterGroupName=self.group, ResetAllParameters=True)
        for instance in instances:
            self.api.rds.reboot_db_instance(DBInstanceIdentifier=instance)

    def becomes(self, *wanted):
        """Waits for the statuses of the cluster and its instances, in the order of their names."""
        def statuses():
            found = self.api.rds.describe_db_instances(Filters=[{"Name": "db-cluster-id", "Values": [self.name]}])
            return (self.api.cluster(self.name)["Status"], *(
                instance["DBInstanceStatus"]
                for instance in sorted(found["DBInstances"], key=lambda instance: instance["DBInstanceIdentifier"])))
        until(f"the statuses are {wanted}", lambda: statuses() == wanted, 120, context=lambda: str(statuses()))

    def accepts_writes(self):
        return ask(self.api, self.name, "SELECT pg_is_in_recovery()", dbname="postgres") is False


@pytest.fixture
def pair(api):
    pair = Pair(api)
    yield pair
    api.delete(pair.name)


@pytest.mark.long
def test_a_bad_parameter_exposed_by_a_failover_can_be_reverted(pair):
    pair.fail_over_with(*FATAL)
    pair.becomes("available", "incompatible-parameters", "incompatible-parameters")
    pair.repair(pair.old, pair.new)
    pair.becomes("available", "available", "available")
    assert pair.accepts_writes()


@pytest.mark.long
def test_it_can_be_reverted_before_the_failover_is_given_up(pair):
    pair.fail_over_with(*FATAL)
    pair.repair(pair.old, pair.new)
    pair.becomes("available", "available", "available")
    assert pair.accepts_writes()


@pytest.mark.long
def test_a_new_writer_that_cannot_start_can_be_deleted(api, pair):
    pair.fail_over_with(*FATAL)
    api.rds.delete_db_instance(DBInstanceIdentifier=pair.new)
    pair.becomes("available", "incompatible-parameters", "deleting")
    pair.repair(pair.old)
    pair.becomes("available", "available")
    assert pair.accepts_writes()


def test_a_former_writer_that_runs_but_cannot_be_used_can_be_rebooted(pair):
    pair.fail_over_with("session_preload_libraries", "absent")
    pair.becomes("available", "rebooting", "available")
    pair.repair(pair.old)
    pair.becomes("available", "available", "available")
    assert pair.accepts_writes()
