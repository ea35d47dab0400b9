# SPDX-License-Identifier: Apache-2.0
"""Security groups through boto3. Each client has its own address (127.0.0.2 and so on) and is admitted or disconnected.
"""

import contextlib
import socket
import ssl
import struct

import psycopg
import pytest

from conftest import ONCE
from harness.region import kill, until
from test_clusters import ask
from test_control_down import down
from test_managed_passwords import told
from test_proxies import available, create as create_proxy, gone
from test_resources import refused

FRIEND, STRANGER = "127.0.0.2", "127.0.0.3"
ALL = [{"IpProtocol": "-1", "IpRanges": [{"CidrIp": "0.0.0.0/0"}]}]


def rule(source):
    return [{"IpProtocol": "tcp", "FromPort": 5432, "ToPort": 5432, "IpRanges": [{"CidrIp": f"{source}/32"}]}]


def connection(host, source):
    """A client connection on which PostgreSQL has agreed to TLS, or None if the client was disconnected."""
    client = socket.create_connection((host, 5432), 30, source_address=(source, 0))
    with contextlib.suppress(ConnectionResetError, BrokenPipeError):
        client.sendall(struct.pack("!II", 8, 80877103))  # SSLRequest
        if client.recv(1) == b"S":
            return client
    client.close()
    return None


def admits(host, source):
    """Whether a client is let in; None while nobody listens."""
    with contextlib.suppress(ConnectionRefusedError):
        client = connection(host, source)
        if client:
            client.close()
        return client is not None


@pytest.fixture(scope="module")
def ec2(api):
    return api.client("ec2", ONCE)


@pytest.fixture(scope="module")
def group(api, ec2):
    """A security group that admits one client."""
    name = ec2.create_security_group(GroupName=api.name("office"), Description="one client")["GroupId"]
    ec2.authorize_security_group_ingress(GroupId=name, IpPermissions=rule(FRIEND))
    yield name
    ec2.delete_security_group(GroupId=name)


@pytest.fixture(scope="module")
def guarded(api, group):
    """A cluster in that group. No other client was admitted during its creation."""
    name = api.create(
        VpcSecurityGroupIds=[group], ManageMasterUserPassword=True, EnableHttpEndpoint=True, wait=False)
    host = until("the cluster has an endpoint", lambda: api.cluster(name).get("Endpoint"), 30)

    def lets_in():
        assert not admits(host, STRANGER)
        return admits(host, FRIEND)
    until("the cluster admits the client", lets_in, 90)
    api.wait("db_instance_available", DBInstanceIdentifier=f"{name}-1")
    yield name
    api.delete(name)


def test_rules_apply_to_new_connections(api, ec2, group, guarded):
    cluster = api.cluster(guarded)
    assert [g["VpcSecurityGroupId"] for g in cluster["VpcSecurityGroups"]] == [group]
    for host in cluster["Endpoint"], cluster["ReaderEndpoint"]:
        assert (admits(host, FRIEND), admits(host, STRANGER)) == (True, False)
    stays = connection(host, FRIEND)
    ec2.revoke_security_group_ingress(GroupId=group, IpPermissions=rule(FRIEND))
    ec2.authorize_security_group_ingress(GroupId=group, IpPermissions=rule(STRANGER))
    until("only the other client is admitted", lambda: admits(host, STRANGER) and not admits(host, FRIEND), 30)
    # An existing connection survives and can complete its TLS handshake.
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with context.wrap_socket(stays) as encrypted:
        assert encrypted.version()
    ec2.revoke_security_group_ingress(GroupId=group, IpPermissions=rule(STRANGER))
    ec2.authorize_security_group_ingress(GroupId=group, IpPermissions=rule(FRIEND))
    until("only the first client is admitted", lambda: admits(host, FRIEND) and not admits(host, STRANGER), 30)
    refused(ec2.delete_security_group, "DependencyViolation", GroupId=group)


def test_rules_hold_without_a_control_plane(api, guarded):
    host, old = api.cluster(guarded)["Endpoint"], api.region.process("endpoint")
    with down(api):
        kill(old)
        until("the endpoint process has restarted", lambda: api.region.process("endpoint") not in (None, old), 30)
        until("the client is admitted", lambda: admits(host, FRIEND), 30)
        assert admits(host, STRANGER) is False
    api.wait_answers()


@pytest.mark.long
def test_a_clone_made_without_a_control_plane_keeps_the_rules_of_its_source(api, ec2, guarded):
    def allowed(name):
        return next(cluster.get("allowed") for cluster in api.region.status()["clusters"] if cluster["id"] == name)
    name = api.name()
    with down(api):
        api.region.command("clone", name, "--cluster", guarded)
        assert allowed(name) == allowed(guarded) == [f"{FRIEND}/32"]
    api.wait_answers()
    until("the API knows the clone", lambda: name in (
        cluster["DBClusterIdentifier"] for cluster in api.rds.describe_db_clusters()["DBClusters"]), 30)
    api.wait("db_instance_available", DBInstanceIdentifier=f"{name}-1")
    adopted, = (group["VpcSecurityGroupId"] for group in api.cluster(name)["VpcSecurityGroups"])
    assert ec2.describe_security_groups(GroupIds=[adopted])["SecurityGroups"][0]["GroupName"] != "default"
    assert allowed(name) == [f"{FRIEND}/32"]
    ec2.revoke_security_group_ingress(GroupId=adopted, IpPermissions=rule(FRIEND))
    until("the clone follows its group", lambda: allowed(name) == [], 30)
    api.delete(name)
    ec2.delete_security_group(GroupId=adopted)


def test_groups_do_not_apply_to_the_region_itself(api, group, guarded):
    """Groups do not restrict the Data API or a proxy's own connections to the cluster, but do restrict the proxy's
    clients."""
    with pytest.raises(psycopg.OperationalError):
        ask(api, guarded, "SELECT 1", password=told(api, guarded), dbname="postgres")
    cluster = api.cluster(guarded)
    answer = api.client("rds-data").execute_statement(
        resourceArn=cluster["DBClusterArn"], secretArn=cluster["MasterUserSecret"]["SecretArn"], sql="SELECT 7")
    assert answer["records"] == [[{"longValue": 7}]]

    name = create_proxy(api, VpcSecurityGroupIds=[group])["DBProxyName"]
    try:
        api.rds.register_db_proxy_targets(DBProxyName=name, DBClusterIdentifiers=[guarded])
        host = available(api, name)["Endpoint"]
        until("the proxy admits the client", lambda: admits(host, FRIEND), 60)
        assert admits(host, STRANGER) is False
        # The default group admits everyone.
        api.rds.modify_db_proxy(DBProxyName=name, SecurityGroups=[])
        until("the proxy admits all clients", lambda: admits(host, STRANGER), 30)
        with psycopg.connect(
                host=host, port=5432, user="app", password=told(api, guarded), dbname="postgres", connect_timeout=10) as c:
            assert c.execute("SELECT 7").fetchone()[0] == 7
    finally:
        api.rds.delete_db_proxy(DBProxyName=name)
    until("the proxy is gone", lambda: gone(api, name), 30)


def test_the_default_group_can_be_changed(api, ec2, postgres):
    host = api.cluster(postgres)["Endpoint"]
    [group] = ec2.describe_security_groups(Filters=[{"Name": "group-name", "Values": ["default"]}])["SecurityGroups"]
    assert [g["VpcSecurityGroupId"] for g in api.cluster(postgres)["VpcSecurityGroups"]] == [group["GroupId"]]
    assert admits(host, STRANGER)
    ec2.revoke_security_group_ingress(GroupId=group["GroupId"], IpPermissions=ALL)
    try:
        until("the client is refused", lambda: not admits(host, STRANGER), 30)
    finally:
        ec2.authorize_security_group_ingress(GroupId=group["GroupId"], IpPermissions=ALL)
    until("all clients are admitted", lambda: admits(host, STRANGER), 30)


def test_the_network_is_discoverable(api, ec2):
    """Looks it up the way Terraform data sources and other tools' templates do."""
    [vpc] = ec2.describe_vpcs(Filters=[{"Name": "isDefault", "Values": ["true"]}])["Vpcs"]
    assert vpc["CidrBlock"] and vpc["State"] == "available"
    by_vpc = [{"Name": "vpc-id", "Values": [vpc["VpcId"]]}]
    subnets = {s["AvailabilityZone"]: s["SubnetId"] for s in ec2.describe_subnets(Filters=by_vpc)["Subnets"]}
    zones = [z["ZoneName"] for z in ec2.describe_availability_zones()["AvailabilityZones"]]
    assert sorted(subnets) == sorted(zones) == ["us-east-1a", "us-east-1b", "us-east-1c"]
    name = api.name("net")
    made = api.rds.create_db_subnet_group(
        DBSubnetGroupName=name, DBSubnetGroupDescription="d", SubnetIds=[subnets["us-east-1c"], subnets["us-east-1a"]])
    assert made["DBSubnetGroup"]["VpcId"] == vpc["VpcId"]
    found = {s["SubnetAvailabilityZone"]["Name"]: s["SubnetIdentifier"] for s in made["DBSubnetGroup"]["Subnets"]}
    assert found == {zone: subnets[zone] for zone in ("us-east-1a", "us-east-1c")}
    api.rds.delete_db_subnet_group(DBSubnetGroupName=name)
    refused(ec2.describe_subnets, "InvalidSubnetID.NotFound", SubnetIds=["subnet-1"])
    refused(ec2.create_security_group, "InvalidVpcID.NotFound", GroupName=name, Description="d", VpcId="vpc-1")
    refused(ec2.run_instances, "InvalidAction", MinCount=1, MaxCount=1)
