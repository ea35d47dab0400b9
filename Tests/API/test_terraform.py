# SPDX-License-Identifier: Apache-2.0
"""Replays the Terraform AWS provider's calls for a cluster with its groups and instances: the same order, the arguments
that it sends for a plain configuration, and the responses that it requires."""

import json

import pytest

from conftest import PASSWORD, lasting
from harness.region import until
from test_clusters import ask
from test_resources import refused

# While waiting, the provider treats any status other than these and the target status as an error.
CLUSTER_CREATED = {"backing-up", "creating", "migrating", "modifying", "preparing-data-migration", "rebooting",
                   "resetting-master-credentials"}
CLUSTER_UPDATED = {"backing-up", "configuring-iam-database-auth", "configuring-enhanced-monitoring", "modifying",
                   "renaming", "resetting-master-credentials", "scaling-compute", "scaling-storage", "upgrading"}
CLUSTER_DELETED = {"available", "backing-up", "deleting", "modifying", "promoting", "scaling-compute"}
INSTANCE_AVAILABLE = {"backing-up", "configuring-enhanced-monitoring", "configuring-iam-database-auth",
                      "configuring-log-exports", "creating", "maintenance", "modifying", "rebooting", "renaming",
                      "resetting-master-credentials", "starting", "upgrading"}
INSTANCE_DELETED = {"configuring-log-exports", "delete-precheck", "deleting", "modifying"}
TAGS = [{"Key": "Name", "Value": "shop"}]


def wait(what, pending, look, target=None):
    def done():
        status = look()
        assert status in pending | {target}, f"{what}: Terraform gives up at {status}"
        return status == target
    until(what, done, 120)


class Provider:
    """The provider's steps for each kind of resource."""

    def __init__(self, api):
        self.rds = api.rds
        self.ec2 = api.client("ec2")

    def cluster_status(self, name):
        try:
            found = [c for page in self.rds.get_paginator("describe_db_clusters").paginate(DBClusterIdentifier=name)
                     for c in page["DBClusters"]]
        except self.rds.exceptions.DBClusterNotFoundFault:
            return None
        assert [c["DBClusterIdentifier"] for c in found] == [name]
        assert not found[0].get("PendingModifiedValues") or found[0]["Status"] != "available"
        return found[0]["Status"]

    def read_cluster(self, name):
        cluster = self.rds.describe_db_clusters(DBClusterIdentifier=name)["DBClusters"][0]
        assert cluster["EngineMode"] == "provisioned"
        # This is why the provider asks for global clusters, all of them: it looks for the cluster among their members.
        found = self.rds.describe_global_clusters(
            Filters=[{"Name": "db-cluster-id", "Values": [cluster["DBClusterArn"]]}])
        assert found["GlobalClusters"] == []
        assert self.rds.list_tags_for_resource(ResourceName=cluster["DBClusterArn"])["TagList"] == cluster["TagList"]
        return cluster

    def instance_status(self, name):
        try:
            found = self.rds.describe_db_instances(DBInstanceIdentifier=name)["DBInstances"]
        except self.rds.exceptions.DBInstanceNotFoundFault:
            return None
        assert [i["DBInstanceIdentifier"] for i in found] == [name]
        return found[0]["DBInstanceStatus"]

    def create_instance(self, cluster, engine, name, **more):
        self.rds.create_db_instance(
            AutoMinorVersionUpgrade=True, CopyTagsToSnapshot=False, DBClusterIdentifier=cluster,
            DBInstanceClass="db.r6g.large", DBInstanceIdentifier=name, Engine=engine, PromotionTier=0,
            PubliclyAccessible=False, Tags=TAGS, **more)
        wait(f"{name} is created", INSTANCE_AVAILABLE, lambda: self.instance_status(name), "available")

    def delete_instance(self, name):
        self.rds.delete_db_instance(DBInstanceIdentifier=name)
        error = self.rds.exceptions.InvalidDBInstanceStateFault
        try:
            self.rds.delete_db_instance(DBInstanceIdentifier=name)
        except error as again:
            assert "is already being deleted" in str(again)
        except self.rds.exceptions.DBInstanceNotFoundFault:
            pass
        wait(f"{name} is deleted", INSTANCE_DELETED, lambda: self.instance_status(name))

    def security_group(self, name):
        """Creates a group in the default VPC, revokes its initial rules, and adds a new one."""
        [vpc] = self.ec2.describe_vpcs(Filters=[{"Name": "isDefault", "Values": ["true"]}])["Vpcs"]
        for attribute in ("enableDnsHostnames", "enableDnsSupport", "enableNetworkAddressUsageMetrics"):
            assert self.ec2.describe_vpc_attribute(VpcId=vpc["VpcId"], Attribute=attribute)["VpcId"] == vpc["VpcId"]
        made = self.ec2.create_security_group(
            GroupName=name, Description="Managed by Terraform", VpcId=vpc["VpcId"],
            TagSpecifications=[{"ResourceType": "security-group", "Tags": TAGS}])["GroupId"]
        for ranges in ({"IpRanges": [{"CidrIp": "0.0.0.0/0"}]}, {"Ipv6Ranges": [{"CidrIpv6": "::/0"}]}):
            self.ec2.revoke_security_group_egress(
                GroupId=made, IpPermissions=[{"IpProtocol": "-1", "FromPort": 0, "ToPort": 0, **ranges}])
        self.ec2.authorize_security_group_ingress(GroupId=made, IpPermissions=[{
            "IpProtocol": "tcp", "FromPort": 0, "ToPort": 65535,
            "IpRanges": [{"CidrIp": vpc["CidrBlock"], "Description": "everybody here"}]}])
        [found] = self.ec2.describe_security_groups(GroupIds=[made])["SecurityGroups"]
        assert (found["GroupName"], found["VpcId"], found["Tags"]) == (name, vpc["VpcId"], TAGS)
        [permission] = found["IpPermissions"]
        assert (permission["FromPort"], permission["ToPort"]) == (0, 65535) and not found["IpPermissionsEgress"]
        return made

    def delete_security_group(self, name):
        """Deletes the group once its former members have no network interfaces left."""
        filters = [{"Name": "group-id", "Values": [name]}]
        assert self.ec2.describe_network_interfaces(Filters=filters)["NetworkInterfaces"] == []
        self.ec2.delete_security_group(GroupId=name)
        refused(self.ec2.describe_security_groups, "InvalidGroup.NotFound", GroupIds=[name])

    def group(self, level, name, family, parameters):
        """Creates a parameter group, sets its parameters and reads it back. Class-derived parameters have source
        "system"."""
        key = f"{'DBClusterParameterGroup' if level == 'db_cluster' else 'DBParameterGroup'}"
        made = getattr(self.rds, f"create_{level}_parameter_group")(
            **{f"{key}Name": name, "DBParameterGroupFamily": family, "Description": "Managed by Terraform", "Tags": TAGS})
        getattr(self.rds, f"modify_{level}_parameter_group")(**{f"{key}Name": name, "Parameters": parameters})
        found = getattr(self.rds, f"describe_{level}_parameter_groups")(**{f"{key}Name": name})[f"{key}s"]
        assert [(g[f"{key}Name"], g["Description"]) for g in found] == [(name, "Managed by Terraform")]
        values = {}
        for source in ("user", "system"):
            pages = self.rds.get_paginator(f"describe_{level}_parameters").paginate(
                **{f"{key}Name": name, "Source": source})
            values[source] = {p["ParameterName"]: p["ParameterValue"] for page in pages for p in page["Parameters"]}
        assert values["user"] == {p["ParameterName"]: p["ParameterValue"] for p in parameters}
        assert values["system"]["max_connections"] == {
            "aurora-postgresql15": "LEAST({DBInstanceClassMemory/9531392},5000)",
            "aurora-mysql10.11": "GREATEST({log(DBInstanceClassMemory/805306368,2)*45},"
                                 "{log(DBInstanceClassMemory/8187281408,2)*1000})"}[family]
        assert not set(values["user"]) & set(values["system"]) and "log_statement" not in values["system"]
        arn = made[key][f"{key}Arn"]
        assert self.rds.list_tags_for_resource(ResourceName=arn)["TagList"] == TAGS


@pytest.mark.long("aurora-mysql-parameter1-aurora-mysql10.11")
@pytest.mark.parametrize("engine, parameter, family", [
    ("aurora-postgresql", {"ParameterName": "work_mem", "ParameterValue": "8192", "ApplyMethod": "immediate"},
     "aurora-postgresql15"),
    ("aurora-mysql", {"ParameterName": "connect_timeout", "ParameterValue": "17", "ApplyMethod": "immediate"},
     "aurora-mysql10.11"),
])
def test_apply_change_and_destroy(api, request, engine, parameter, family):
    request.getfixturevalue("postgres" if engine == "aurora-postgresql" else "maria")  # Makes the parameters known.
    provider, rds, name = Provider(api), api.rds, api.name("tf")
    # The data sources that configurations begin with.
    version = rds.describe_db_engine_versions(Engine=engine, DefaultOnly=True, IncludeAll=False)["DBEngineVersions"]
    assert len(version) == 1
    options = rds.describe_orderable_db_instance_options(
        Engine=engine, EngineVersion=version[0]["EngineVersion"], MaxRecords=1000)["OrderableDBInstanceOptions"]
    assert "db.r6g.large" in {o["DBInstanceClass"] for o in options}

    rds.create_db_subnet_group(
        DBSubnetGroupName=name + ".net_1", DBSubnetGroupDescription="Managed by Terraform",
        SubnetIds=["subnet-1", "subnet-2", "subnet-3"], Tags=TAGS)
    subnets = rds.describe_db_subnet_groups(DBSubnetGroupName=name + ".net_1")["DBSubnetGroups"][0]
    assert len(subnets["Subnets"]) == 3 and subnets["VpcId"]
    provider.group("db_cluster", name, family, [parameter])
    provider.group("db", name, family, [parameter])
    security_group = provider.security_group(name)

    rds.create_db_cluster(
        DBClusterIdentifier=name, Engine=engine, EngineMode="provisioned", EngineVersion=version[0]["EngineVersion"],
        CopyTagsToSnapshot=False, DeletionProtection=False, MasterUsername="app", MasterUserPassword=PASSWORD,
        DatabaseName="shop", DBClusterParameterGroupName=name, DBSubnetGroupName=name + ".net_1", StorageEncrypted=True,
        AvailabilityZones=["us-east-1a", "us-east-1b", "us-east-1c"], BackupRetentionPeriod=5, NetworkType="IPV4",
        PreferredBackupWindow="07:00-09:00", PreferredMaintenanceWindow="Wed:04:00-Wed:04:30",
        EngineLifecycleSupport="open-source-rds-extended-support-disabled", EnableCloudwatchLogsExports=[
            "postgresql" if engine == "aurora-postgresql" else "error"],
        VpcSecurityGroupIds=[security_group], Tags=TAGS)
    wait(f"{name} is created", CLUSTER_CREATED, lambda: provider.cluster_status(name), "available")
    before = provider.read_cluster(name)
    assert before["EngineLifecycleSupport"] == "open-source-rds-extended-support-disabled"
    assert before["PreferredMaintenanceWindow"] == "wed:04:00-wed:04:30" and before["NetworkType"] == "IPV4"
    assert set(before["AvailabilityZones"]) == {"us-east-1a", "us-east-1b", "us-east-1c"}
    for number in (1, 2):
        provider.create_instance(name, engine, f"{name}-{number}", DBParameterGroupName=name, MonitoringInterval=0)
    cluster = lasting(provider.read_cluster(name))
    assert sorted(m["DBInstanceIdentifier"] for m in cluster["DBClusterMembers"]) == [f"{name}-1", f"{name}-2"]

    # Resending the same values changes nothing. Real changes are in effect when the wait ends.
    rds.modify_db_cluster(
        DBClusterIdentifier=name, ApplyImmediately=False, BackupRetentionPeriod=5, EngineVersion=before["EngineVersion"],
        DBClusterParameterGroupName=name, DeletionProtection=False, CopyTagsToSnapshot=False,
        EnableIAMDatabaseAuthentication=False, Port=before["Port"], VpcSecurityGroupIds=[security_group],
        PerformanceInsightsRetentionPeriod=0, DatabaseInsightsMode="standard", EnablePerformanceInsights=False)
    wait("nothing is changed", CLUSTER_UPDATED, lambda: provider.cluster_status(name), "available")
    assert lasting(provider.read_cluster(name)) == cluster
    rds.modify_db_cluster(
        DBClusterIdentifier=name, ApplyImmediately=True, BackupRetentionPeriod=7, MasterUserPassword=PASSWORD + "2",
        VpcSecurityGroupIds=[],
        CloudwatchLogsExportConfiguration={"EnableLogTypes": [], "DisableLogTypes": cluster["EnabledCloudwatchLogsExports"]})
    wait("it is changed", CLUSTER_UPDATED, lambda: provider.cluster_status(name), "available")
    changed = provider.read_cluster(name)
    assert changed["BackupRetentionPeriod"] == 7 and not changed.get("EnabledCloudwatchLogsExports")
    assert [g["VpcSecurityGroupId"] for g in changed["VpcSecurityGroups"]] != [security_group]
    rds.modify_db_instance(
        DBInstanceIdentifier=f"{name}-2", ApplyImmediately=True, PromotionTier=3, DBInstanceClass="db.t4g.medium")
    wait("its class is changed", INSTANCE_AVAILABLE, lambda: provider.instance_status(f"{name}-2"), "available")
    assert api.instance(f"{name}-2")["DBInstanceClass"] == "db.t4g.medium"
    # After this error, the provider omits the change, which is only valid in a major upgrade.
    said = refused(
        rds.modify_db_cluster, "InvalidParameterCombination", DBClusterIdentifier=name, DBInstanceParameterGroupName=name)
    assert "db-instance-parameter-group-name can only be specified for a major" in said["Error"]["Message"]
    for level, key in [("db_cluster", "DBClusterParameterGroupName"), ("db", "DBParameterGroupName")]:
        reset = getattr(rds, f"reset_{level}_parameter_group")
        reset(**{key: name, "Parameters": [parameter], "ResetAllParameters": False})

    # Terraform destroys all instances at once, then the cluster, then what it used.
    provider.delete_instance(f"{name}-1")
    provider.delete_instance(f"{name}-2")
    rds.delete_db_cluster(DBClusterIdentifier=name, DeleteAutomatedBackups=True, SkipFinalSnapshot=True)
    wait(f"{name} is deleted", CLUSTER_DELETED, lambda: provider.cluster_status(name))
    rds.delete_db_cluster_parameter_group(DBClusterParameterGroupName=name)
    rds.delete_db_parameter_group(DBParameterGroupName=name)
    rds.delete_db_subnet_group(DBSubnetGroupName=name + ".net_1")
    provider.delete_security_group(security_group)


def test_a_snapshot_and_a_cluster_restored_from_it(api, postgres):
    """The provider applies settings that a restore does not accept afterwards, before there is an instance."""
    provider, rds, name = Provider(api), api.rds, api.name("tf")

    def snapshot():
        found = rds.describe_db_cluster_snapshots(DBClusterSnapshotIdentifier=name)["DBClusterSnapshots"]
        assert [s["DBClusterSnapshotIdentifier"] for s in found] == [name]
        return found[0]
    rds.create_db_cluster_snapshot(DBClusterIdentifier=postgres, DBClusterSnapshotIdentifier=name, Tags=TAGS)
    wait("the snapshot is created", {"creating", "copying"}, lambda: snapshot()["Status"], "available")
    assert snapshot()["TagList"] == TAGS and snapshot()["VpcId"] and snapshot()["LicenseModel"]
    rds.restore_db_cluster_from_snapshot(
        DBClusterIdentifier=name, SnapshotIdentifier=name, Engine="aurora-postgresql", CopyTagsToSnapshot=False,
        DeletionProtection=False, DatabaseName="shop", Tags=TAGS)
    wait(f"{name} is created", CLUSTER_CREATED, lambda: provider.cluster_status(name), "available")
    rds.modify_db_cluster(
        DBClusterIdentifier=name, ApplyImmediately=True, BackupRetentionPeriod=5, MasterUserPassword=PASSWORD + "2",
        PreferredBackupWindow="07:00-09:00", PreferredMaintenanceWindow="Wed:04:00-Wed:04:30")
    wait(f"{name} is changed", CLUSTER_UPDATED, lambda: provider.cluster_status(name), "available")
    provider.create_instance(name, "aurora-postgresql", f"{name}-1")
    cluster = provider.read_cluster(name)
    assert cluster["BackupRetentionPeriod"] == 5 and cluster["DatabaseName"] == "shop"
    assert ask(api, name, "SELECT 1", password=PASSWORD + "2") == 1
    provider.delete_instance(f"{name}-1")
    rds.delete_db_cluster(DBClusterIdentifier=name, DeleteAutomatedBackups=True, SkipFinalSnapshot=True)
    wait(f"{name} is deleted", CLUSTER_DELETED, lambda: provider.cluster_status(name))
    # The provider does not wait for this deletion.
    rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=name)


def test_a_key_and_its_alias(api):
    """The provider reads a key back with its policy, its rotation and its tags after each change."""
    kms, alias = api.client("kms"), f"alias/{api.name('tf')}"
    policy = json.dumps({"Version": "2012-10-17", "Statement": [
        {"Effect": "Allow", "Principal": {"AWS": "*"}, "Action": "kms:*", "Resource": "*"}]})
    key = kms.create_key(
        BypassPolicyLockoutSafetyCheck=False, KeySpec="SYMMETRIC_DEFAULT", KeyUsage="ENCRYPT_DECRYPT", MultiRegion=False,
        Description="shop", Policy=policy, Tags=[{"TagKey": "Name", "TagValue": "shop"}])["KeyMetadata"]["KeyId"]
    kms.enable_key_rotation(KeyId=key)

    def read():
        found = kms.describe_key(KeyId=key)["KeyMetadata"]
        assert (found["Origin"], found["MultiRegion"], found["KeyUsage"]) == ("AWS_KMS", False, "ENCRYPT_DECRYPT")
        status = kms.get_key_rotation_status(KeyId=key)
        tags = [t for page in kms.get_paginator("list_resource_tags").paginate(KeyId=key) for t in page["Tags"]]
        return (found["Enabled"], found["Description"], kms.get_key_policy(KeyId=key, PolicyName="default")["Policy"],
                status["KeyRotationEnabled"], status.get("RotationPeriodInDays"), tags)
    tags = [{"TagKey": "Name", "TagValue": "shop"}]
    assert read() == (True, "shop", policy, True, 365, tags)
    kms.update_key_description(KeyId=key, Description="other")
    kms.put_key_policy(KeyId=key, PolicyName="default", Policy=policy + " ", BypassPolicyLockoutSafetyCheck=False)
    kms.disable_key_rotation(KeyId=key)
    kms.disable_key(KeyId=key)
    assert read() == (False, "other", policy + " ", False, None, tags)

    kms.create_alias(AliasName=alias, TargetKeyId=key)
    pages = kms.get_paginator("list_aliases").paginate()
    found = [a for page in pages for a in page["Aliases"] if a["AliasName"] == alias]
    assert [a["TargetKeyId"] for a in found] == [key]
    kms.delete_alias(AliasName=alias)
    kms.schedule_key_deletion(KeyId=key, PendingWindowInDays=7)
    assert kms.describe_key(KeyId=key)["KeyMetadata"]["KeyState"] == "PendingDeletion"
    # The provider treats this message as meaning that the key is deleted.
    said = refused(kms.schedule_key_deletion, "KMSInvalidStateException", KeyId=key)
    assert "is pending deletion" in said["Error"]["Message"]


def test_features_that_a_region_lacks(api):
    rds = api.rds
    assert rds.describe_global_clusters()["GlobalClusters"] == []
    refused(rds.describe_global_clusters, "GlobalClusterNotFoundFault", GlobalClusterIdentifier="nobody")
    assert rds.describe_pending_maintenance_actions()["PendingMaintenanceActions"] == []
    assert rds.describe_blue_green_deployments()["BlueGreenDeployments"] == []


@pytest.mark.long
def test_a_parameter_is_removed_with_the_method_that_set_it(api):
    """The provider's default method is `immediate`, and Aurora MySQL's character set is dynamic, unlike MariaDB's."""
    rds, group = api.rds, api.name("tf")
    parameters = [{"ParameterName": "character_set_server", "ParameterValue": "latin2", "ApplyMethod": "immediate"}]
    rds.create_db_cluster_parameter_group(
        DBClusterParameterGroupName=group, DBParameterGroupFamily="aurora-mysql10.11",
        Description="Managed by Terraform")
    rds.modify_db_cluster_parameter_group(DBClusterParameterGroupName=group, Parameters=parameters)
    name = api.create("aurora-mysql", DBClusterParameterGroupName=group, DatabaseName="shop")

    def look():
        status = api.cluster(name)["DBClusterMembers"][0]["DBClusterParameterGroupStatus"]
        return status, ask(api, name, "SELECT @@GLOBAL.character_set_server = 'latin2'")
    assert look() == ("in-sync", 1)
    rds.reset_db_cluster_parameter_group(
        DBClusterParameterGroupName=group, Parameters=parameters, ResetAllParameters=False)
    assert rds.describe_db_cluster_parameters(DBClusterParameterGroupName=group, Source="user")["Parameters"] == []
    assert look() == ("pending-reboot", 1)
    rds.reboot_db_instance(DBInstanceIdentifier=f"{name}-1")
    api.wait("db_instance_available", DBInstanceIdentifier=f"{name}-1")
    assert look() == ("in-sync", 0)
    api.delete(name)
    rds.delete_db_cluster_parameter_group(DBClusterParameterGroupName=group)
