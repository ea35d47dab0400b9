# SPDX-License-Identifier: Apache-2.0
"""Regions for a global cluster, each simulated by a data directory and a range of local addresses."""

import itertools
import os

import pytest

from .region import free_port, until

HOME, AWAY, THIRD = "us-east-1", "eu-west-1", "ap-south-1"
CLUSTERS = {HOME: "demo", AWAY: "far", THIRD: "farther"}


class Regions:
    """`committer` is the class of the engine's `Committer`."""

    def __init__(self, make_region, committer, names=(HOME, AWAY), first_range=0):
        if os.geteuid() != 0:
            pytest.skip("needs root to add address ranges to this machine")
        self.by_name, self.rds, self.committer = {}, {}, committer
        for number, name in enumerate(names, first_range):
            network = f"10.{214 + os.getpid() // 250 % 8}.{os.getpid() % 250}.{16 + 16 * number}/28"
            self.by_name[name] = region = make_region(arguments=["--api-port", free_port()])
            region.up("--network", network, "--region-name", name, *(["--no-demo"] if name != HOME else []))
            self.rds[name] = region.aws()

    def introduce(self):
        for one, other in itertools.combinations(self.by_name.values(), 2):
            invitation = one.directory / f"for-{other.directory.name}.json"
            one.command("peer", "invite", invitation)
            other.command("peer", "join", invitation)

    def arn(self, name):
        return f"arn:aws:rds:{name}:123456789012:cluster:{CLUSTERS[name]}"

    def status(self, name):
        status = self.by_name[name].status()
        return next((c for c in status["clusters"] if c["id"] == CLUSTERS[name]), None) if status else None

    def url(self, name, kind="writer"):
        return next(e["url"] for e in self.status(name)["endpoints"] if e["kind"] == kind)

    def connect(self, name, kind="writer"):
        def attempt():
            try:
                return self.committer.connect(self.url(name, kind))
            except self.committer.FAILURES:
                return None
        return until(f"the {kind} endpoint in {name} serves", attempt, 60, context=self.context)

    def describe(self, name):
        [found] = self.rds[name].describe_global_clusters(GlobalClusterIdentifier="world")["GlobalClusters"]
        return found

    def spread(self, engine):
        """Makes the home cluster the primary of a global cluster, with a secondary in every other region."""
        self.rds[HOME].create_global_cluster(GlobalClusterIdentifier="world", SourceDBClusterIdentifier=self.arn(HOME))
        for name, rds in list(self.rds.items())[1:]:
            until(f"{name} lists the global cluster", lambda: rds.describe_global_clusters()["GlobalClusters"], 30)
            rds.create_db_cluster(DBClusterIdentifier=CLUSTERS[name], Engine=engine, GlobalClusterIdentifier="world")
            self.add_instance(name, 1, engine)
        self.wait_primary(HOME)

    def add_instance(self, region, number, engine):
        rds, cluster = self.rds[region], CLUSTERS[region]
        name = f"{cluster}-{number}"
        rds.create_db_instance(DBInstanceIdentifier=name, DBClusterIdentifier=cluster, Engine=engine, DBInstanceClass="db.t4g.medium")
        rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier=name, WaiterConfig={"Delay": 0.2, "MaxAttempts": 600})

    def switch_over(self, name):
        self.begin_switchover(name)
        self.wait_primary(name)

    def begin_switchover(self, name):
        def is_accepted():
            try:
                return self.rds[name].switchover_global_cluster(
                    GlobalClusterIdentifier="world", TargetDbClusterIdentifier=self.arn(name))
            except self.rds[name].exceptions.InvalidGlobalClusterStateFault as error:
                # The primary's region may learn of a secondary's restart only after that is over.
                assert "not currently replicating" in str(error), error
        until(f"a switchover to {name} is accepted", is_accepted, 30, context=self.context)

    def fail_over(self, name):
        self.rds[name].failover_global_cluster(
            GlobalClusterIdentifier="world", TargetDbClusterIdentifier=self.arn(name), AllowDataLoss=True)

    def change_password(self, primary, password):
        """Waits until all regions have recorded it."""
        self.rds[primary].modify_db_cluster(
            DBClusterIdentifier=CLUSTERS[primary], MasterUserPassword=password, ApplyImmediately=True)
        until("all regions have the password", lambda: all(password in self.url(name) for name in self.rds), 60)

    def is_writer(self, name):
        """Whether a region takes its own member for the primary."""
        return any(m["IsWriter"] for m in self.describe(name)["GlobalClusterMembers"] if m["DBClusterArn"] == self.arn(name))

    def wait_primary(self, name):
        """Waits until all regions agree that the primary is in the given region, and the others are replicating."""
        def is_done():
            for place in self.rds:
                found = self.describe(place)
                parts = {m["DBClusterArn"]: (m["IsWriter"], m["SynchronizationStatus"]) for m in found["GlobalClusterMembers"]}
                if found["Status"] != "available" or parts != {self.arn(n): (n == name, "connected") for n in self.rds}:
                    return False
            return True
        until(f"the primary cluster is in {name}", is_done, 120, context=self.context)

    def context(self):
        return "\n".join(region.describe() for region in self.by_name.values())

    def numbers(self, name):
        """The numbers as seen by readers."""
        with self.connect(name, "reader") as connection:
            return self.committer.numbers(connection)

    def wait_same(self):
        """Waits until the secondaries have the same data as the primary."""
        def is_same():
            try:
                return len({tuple(self.numbers(name)) for name in self.rds}) == 1
            except self.committer.FAILURES:
                return False
        until("all regions have the same data", is_same, context=self.context)

    def commit(self):
        """A client that follows the primary cluster and has already made commits."""
        committer = self.committer([self.url(name) for name in self.rds], first=max(self.numbers(HOME), default=0) + 1)
        committer.start()
        committer.wait(20)
        return committer
