# SPDX-License-Identifier: Apache-2.0
"""PrivateLink through boto3: an endpoint for one API service, with its own security groups and policy."""

import contextlib
import http.client
import json
import socket

import pytest
from botocore.exceptions import ClientError

from conftest import ONCE
from harness.region import until
from test_audit import found
from test_control_down import down
from test_policies import SUBNETS, statement, user  # noqa: F401 (a fixture)
from test_security_groups import STRANGER

RDS = "com.amazonaws.us-east-1.rds"


def https_from(source):
    return [{"IpProtocol": "tcp", "FromPort": 443, "ToPort": 443, "IpRanges": [{"CidrIp": f"{source}/32"}]}]


def policy(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": [{"Principal": "*", **one} for one in statements]})


def refusal(call, **parameters):
    with pytest.raises(ClientError, match="AccessDenied") as error:
        call(**parameters)
    return error.value.response["Error"]["Message"]


class Endpoint:
    """An RDS endpoint in its own VPC, whose default group admits 127.0.0.1."""

    def __init__(self, api):
        self.api, self.ec2 = api, api.client("ec2", ONCE)
        self.vpc = self.ec2.create_vpc(CidrBlock="10.0.0.0/16")["Vpc"]["VpcId"]
        made = self.ec2.create_vpc_endpoint(VpcId=self.vpc, ServiceName=RDS, VpcEndpointType="Interface")["VpcEndpoint"]
        self.id, self.group, self.address = made["VpcEndpointId"], made["Groups"][0]["GroupId"], made["DnsEntries"][0]["DnsName"]
        self.ec2.authorize_security_group_ingress(GroupId=self.group, IpPermissions=https_from("127.0.0.1"))
        self.wait_available()

    def described(self):
        return self.ec2.describe_vpc_endpoints(VpcEndpointIds=[self.id])["VpcEndpoints"][0]

    def wait_available(self):
        until("the endpoint is listening", lambda: self.described()["State"] == "available", 30)

    def client(self, service="rds", user=None):
        key = {"aws_access_key_id": user.key["accessKeyId"], "aws_secret_access_key": user.key["secretAccessKey"]} if user else {}
        return self.api.client(service, ONCE, endpoint_url=f"http://{self.address}", **key)

    def connection(self, source="127.0.0.1"):
        return contextlib.closing(http.client.HTTPConnection(self.address, timeout=30, source_address=(source, 0)))

    def status(self, source="127.0.0.1", path="/"):
        """The HTTP status of an unsigned request, or None if there is no response."""
        with self.connection(source) as connection, contextlib.suppress(ConnectionError):
            connection.request("GET", path)
            return connection.getresponse().status

    def change(self, **members):
        self.ec2.modify_vpc_endpoint(VpcEndpointId=self.id, **members)

    def delete(self):
        return self.ec2.delete_vpc_endpoints(VpcEndpointIds=[self.id])["Unsuccessful"]


@pytest.fixture
def endpoint(api):
    made = Endpoint(api)
    yield made
    made.delete()
    made.ec2.delete_vpc(VpcId=made.vpc)


def test_an_endpoint_reaches_only_its_service(api, endpoint):
    assert endpoint.client().describe_db_clusters(DBClusterIdentifier="demo")["DBClusters"]
    assert "serves only rds" in refusal(endpoint.client("kms").list_keys)
    assert "serves only rds" in refusal(endpoint.client("sts").get_caller_identity)
    assert endpoint.status(path="/metrics") in (400, 403)
    assert RDS in endpoint.ec2.describe_vpc_endpoint_services()["ServiceNames"]


def test_security_groups_control_who_may_connect(endpoint):
    assert endpoint.status() and not endpoint.status(STRANGER)
    endpoint.ec2.authorize_security_group_ingress(GroupId=endpoint.group, IpPermissions=https_from(STRANGER))
    assert endpoint.status(STRANGER)
    endpoint.ec2.revoke_security_group_ingress(GroupId=endpoint.group, IpPermissions=https_from("127.0.0.1"))
    assert not endpoint.status()


def test_the_policy_restricts_everyone_and_grants_nothing(api, endpoint, user):
    nobody = user(statement("Allow", "kms:ListKeys"))
    assert "no identity-based policy" in refusal(endpoint.client(user=nobody).describe_db_clusters)
    first = endpoint.client()
    endpoint.change(PolicyDocument=policy(
        statement("Allow", "rds:Describe*"), statement("Deny", "rds:*", "arn:aws:rds:*:*:cluster:demo")))
    assert first.describe_db_engine_versions()["DBEngineVersions"]
    assert "explicit deny in a VPC endpoint policy" in refusal(first.describe_db_clusters, DBClusterIdentifier="demo")
    assert "no VPC endpoint policy allows" in refusal(first.delete_db_subnet_group, DBSubnetGroupName="any")
    assert api.cluster("demo"), "the API's own port is as it was"
    endpoint.change(ResetPolicy=True)
    assert first.describe_db_clusters(DBClusterIdentifier="demo")["DBClusters"]


def test_the_policy_applies_to_calls_that_need_no_permission(endpoint, user):
    made = endpoint.ec2.create_vpc_endpoint(
        VpcId=endpoint.vpc, ServiceName="com.amazonaws.us-east-1.sts", VpcEndpointType="Interface",
        PolicyDocument=policy(statement("Allow", "sts:GetCallerIdentity")))["VpcEndpoint"]
    ids = [made["VpcEndpointId"]]
    try:
        until("the endpoint is listening", lambda: endpoint.ec2.describe_vpc_endpoints(
            VpcEndpointIds=ids)["VpcEndpoints"][0]["State"] == "available", 30)
        sts = endpoint.api.client("sts", ONCE, endpoint_url=f"http://{made['DnsEntries'][0]['DnsName']}")
        assert sts.get_caller_identity()["Arn"]
        assert "no VPC endpoint policy allows" in refusal(sts.get_session_token)
        key = user(statement("Deny", "*")).key
        assert endpoint.api.client(
            "sts", ONCE, endpoint_url=sts.meta.endpoint_url, aws_access_key_id=key["accessKeyId"],
            aws_secret_access_key=key["secretAccessKey"]).get_caller_identity()["Arn"]
    finally:
        endpoint.ec2.delete_vpc_endpoints(VpcEndpointIds=ids)


def test_the_policy_can_name_principals(endpoint, user):
    named, other = user(statement("Allow", "rds:*")), user(statement("Allow", "rds:*"))
    arn = named.client("sts").get_caller_identity()["Arn"]
    endpoint.change(PolicyDocument=policy({**statement("Allow", "*"), "Principal": {"AWS": arn}}))
    assert endpoint.client(user=named).describe_db_clusters()["DBClusters"]
    assert "no VPC endpoint policy allows" in refusal(endpoint.client(user=other).describe_db_clusters)


def test_the_policy_does_not_apply_to_keys_that_rds_uses_for_a_caller(api, endpoint):
    key = api.client("kms").create_key()["KeyMetadata"]["Arn"]
    endpoint.change(PolicyDocument=policy(statement("Allow", "rds:*")))
    name = api.name()
    endpoint.client().create_db_cluster(
        DBClusterIdentifier=name, Engine="aurora-postgresql", MasterUsername="app", MasterUserPassword="long-enough",
        StorageEncrypted=True, KmsKeyId=key)
    api.wait("db_cluster_available", DBClusterIdentifier=name)
    api.delete(name)


@pytest.mark.parametrize("key", ["aws:SourceVpce", "aws:SourceVpc", "aws:VpcSourceIp"])
def test_a_user_can_be_restricted_to_an_endpoint(endpoint, user, key):
    condition = {
        "aws:SourceVpce": {"StringNotEquals": {key: endpoint.id}}, "aws:SourceVpc": {"StringNotEquals": {key: endpoint.vpc}},
        "aws:VpcSourceIp": {"NotIpAddress": {key: "127.0.0.1"}}}[key]
    held = user(statement("Allow", "rds:*"), statement("Deny", "*", condition=condition))
    assert endpoint.client(user=held).describe_db_clusters()["DBClusters"]
    assert "explicit deny in an identity-based policy" in refusal(held.client("rds").describe_db_clusters)


def test_the_audit_trail_records_the_endpoint_of_a_call(api, endpoint):
    name = api.name("subnets")
    endpoint.client().create_db_subnet_group(DBSubnetGroupName=name, DBSubnetGroupDescription="d", SubnetIds=SUBNETS)
    api.rds.delete_db_subnet_group(DBSubnetGroupName=name)
    records = found(api.client("cloudtrail"), "ResourceName", name)
    assert {record["eventName"]: record.get("vpcEndpointId") for _, record in records} == {
        "CreateDBSubnetGroup": endpoint.id, "DeleteDBSubnetGroup": None}


def test_an_endpoint_keeps_its_port_and_reports_a_conflict(api, endpoint):
    host, port = endpoint.address.split(":")

    def take():
        with contextlib.suppress(OSError):
            return socket.create_server((host, int(port)))
    with down(api):
        squatter = until("the port is free", take, 30)
    with squatter:
        api.wait_answers()
        told = until("the endpoint reports an error", lambda: endpoint.described().get("LastError"), 30)
        assert endpoint.address in told["Message"] and endpoint.described()["State"] == "pending"
    endpoint.wait_available()
    assert "LastError" not in endpoint.described() and endpoint.client().describe_db_clusters()["DBClusters"]


def test_deleting_an_endpoint_closes_its_connections(endpoint):
    with endpoint.connection() as connection:
        connection.request("GET", "/")
        connection.getresponse().read()
        assert endpoint.delete() == []
        with contextlib.suppress(ConnectionResetError):
            assert connection.sock.recv(1) == b""
    until("the port is closed", lambda: not endpoint.status(), 30)
    assert [item["ResourceId"] for item in endpoint.delete()] == [endpoint.id]
