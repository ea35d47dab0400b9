// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ControlPlane
import Foundation
import NetworkModel
import Testing

/// VPCs and subnets: creation, valid combinations and deletion order.
@Suite struct VPCTests {
    private let fixture: ServiceFixture
    /// 10.0.0.0/16, with a subnet in the zones c and a.
    private let vpc: AWSValue
    private var subnets: [AWSValue] = []

    init() async throws {
        fixture = try await ServiceFixture()
        vpc = try #require(try await fixture.ec2.perform("CreateVpc", ["CidrBlock": "10.0.0.0/16"])["Vpc"]?["VpcId"])
        subnets = [try await subnet("10.0.1.0/24", "us-east-1c"), try await subnet("10.0.2.0/24", "us-east-1a")]
    }

    private func ec2(_ operation: String, _ input: AWSValue = [:]) async throws -> AWSValue {
        try await fixture.ec2.perform(operation, input)
    }

    private func subnet(_ range: AWSValue, _ zone: AWSValue) async throws -> AWSValue {
        let made = try await ec2("CreateSubnet", ["VpcId": vpc, "CidrBlock": range, "AvailabilityZone": zone])
        return try #require(made["Subnet"]?["SubnetId"])
    }

    private func group(_ name: AWSValue, in vpc: AWSValue) async throws -> AWSValue {
        try #require(
            try await ec2("CreateSecurityGroup", ["GroupName": name, "Description": "d", "VpcId": vpc])["GroupId"])
    }

    /// The code that EC2 or RDS refuses a call with.
    private func refusal(_ operation: String, _ input: AWSValue) async -> String? {
        let error = await #expect(throws: AWSError.self) {
            if ServiceModel.ec2.operations[operation] == nil { return try await fixture.perform(operation, input) }
            return try await ec2(operation, input)
        }
        return error?.code
    }

    private func subnetGroup(_ subnets: [AWSValue]) -> AWSValue {
        ServiceFixture.subnetGroup("own", 0).with(["SubnetIds": .list(subnets)])
    }

    private func cluster(_ id: String) async throws -> AWSValue {
        _ = try await fixture.perform("CreateDBSubnetGroup", subnetGroup(subnets))
        return ServiceFixture.cluster(id).with(["DBSubnetGroupName": "own"])
    }

    private var endpoint: AWSValue {
        ["VpcId": vpc, "ServiceName": "com.amazonaws.us-east-1.rds", "VpcEndpointType": "Interface"]
    }

    @Test(arguments: [
        ("10.0.0.0/15", "InvalidVpc.Range"), ("10.0.0.0/29", "InvalidVpc.Range"), ("ten", "InvalidParameterValue"),
        ("2001:db8::/20", "InvalidParameterValue"),
    ])
    func `a VPC's address range must meet AWS's limits`(range: String, code: String) async {
        #expect(await refusal("CreateVpc", ["CidrBlock": .string(range)]) == code)
    }

    @Test(arguments: [
        ("10.1.0.0/24", "InvalidSubnet.Range"), ("10.0.3.0/29", "InvalidSubnet.Range"),
        ("10.0.1.128/25", "InvalidSubnet.Conflict"), ("10.0.0.0/20", "InvalidSubnet.Conflict"),
    ])
    func `a subnet must lie within its VPC and overlap no other subnet`(range: String, code: String) async {
        #expect(await refusal("CreateSubnet", ["VpcId": vpc, "CidrBlock": .string(range)]) == code)
    }

    @Test func `the default VPC cannot be changed`() async {
        let standard: AWSValue = ["VpcId": "vpc-00000000000000000", "SubnetId": "subnet-0000000000000000a"]
        for operation in ["DeleteVpc", "ModifyVpcAttribute", "CreateSubnet", "DeleteSubnet"] {
            #expect(await refusal(operation, standard.with(["CidrBlock": "127.0.1.0/24"])) == "OperationNotPermitted")
        }
    }

    @Test func `a group name without a VPC refers to the default VPC`() async throws {
        let found = try await ec2("DescribeSecurityGroups", ["GroupNames": ["default"]])["SecurityGroups"]
        #expect(found?.list?.map { $0["VpcId"] } == ["vpc-00000000000000000"])
        _ = try await group("g", in: vpc)
        #expect(await refusal("DeleteSecurityGroup", ["GroupName": "g"]) == "InvalidGroup.NotFound")
    }

    @Test func `a subnet group cannot change VPC, and takes its zones from its subnets`() async throws {
        let twin = try await subnet("10.0.3.0/24", "us-east-1c")
        #expect(
            await refusal("CreateDBSubnetGroup", subnetGroup([subnets[0], twin]))
                == "DBSubnetGroupDoesNotCoverEnoughAZs")
        #expect(await refusal("CreateDBSubnetGroup", subnetGroup(subnets + ["subnet-1"])) == "InvalidSubnet")
        let made = try await fixture.perform("CreateDBSubnetGroup", subnetGroup(subnets))["DBSubnetGroup"]
        #expect(made?["VpcId"] == vpc)
        #expect(made?["Subnets"]?.list?.map { $0["SubnetAvailabilityZone"]?["Name"] } == ["us-east-1c", "us-east-1a"])
        #expect(await refusal("ModifyDBSubnetGroup", subnetGroup(["subnet-1", "subnet-2"])) == "InvalidParameterValue")
    }

    @Test func `a resource created in a VPC without a security group admits no clients`() async throws {
        _ = try await fixture.perform("CreateDBCluster", try await cluster("c"))
        _ = try await fixture.perform("CreateDBProxy", ServiceFixture.proxy("p").with(["VpcSubnetIds": .list(subnets)]))
        _ = try await ec2("CreateVpcEndpoint", endpoint)
        let state = try DesiredState(try await fixture.store.load())
        let all = [
            state.clusters["c"]?.securityGroups, state.proxies["p"]?.securityGroups,
            state.vpcEndpoints.first?.value.securityGroups,
        ]
        for groups in all {
            #expect(groups?.map { state.securityGroups[$0]?.vpc } == [vpc.string])
            #expect(state.allowedClients(of: groups ?? [], at: 5432) == [])
        }
    }

    @Test func `groups, proxies and clusters from different VPCs cannot be combined`() async throws {
        let foreign: AWSValue = [try await group("g", in: "vpc-00000000000000000")]
        let own: AWSValue = [try await group("g", in: vpc)]
        let (cluster, mixed) = (try await cluster("c"), "InvalidParameterCombination")
        #expect(await refusal("CreateDBCluster", cluster.with(["VpcSecurityGroupIds": foreign])) == mixed)
        #expect(
            await refusal("CreateDBCluster", ServiceFixture.cluster("c").with(["VpcSecurityGroupIds": own])) == mixed)
        #expect(await refusal("CreateDBProxy", ServiceFixture.proxy("p").with(["VpcSecurityGroupIds": own])) == mixed)
        #expect(
            await refusal("CreateVpcEndpoint", endpoint.with(["SecurityGroupIds": foreign]))
                == "InvalidSecurityGroupId.NotFound")
        _ = try await fixture.perform("CreateDBCluster", cluster.with(["VpcSecurityGroupIds": own]))
        _ = try await fixture.perform("CreateDBProxy", ServiceFixture.proxy("p"))
        #expect(
            await refusal("RegisterDBProxyTargets", ["DBProxyName": "p", "DBClusterIdentifiers": ["c"]])
                == "InvalidParameterValue")
    }

    @Test func `a VPC can be deleted only when empty, and leaves no records`() async throws {
        let group = try await group("g", in: vpc)
        let made = try #require(try await ec2("CreateVpcEndpoint", endpoint)["VpcEndpoint"]?["VpcEndpointId"])
        _ = try await fixture.perform("CreateDBSubnetGroup", subnetGroup(subnets))
        let steps: [(String, AWSValue)] =
            subnets.map { ("DeleteSubnet", ["SubnetId": $0]) } + [
                ("DeleteSecurityGroup", ["GroupId": group]), ("DeleteVpcEndpoints", ["VpcEndpointIds": [made]]),
            ]
        for (operation, input) in steps {
            #expect(await refusal("DeleteVpc", ["VpcId": vpc]) == "DependencyViolation")
            _ = try await ec2(operation, input)
        }
        #expect(await refusal("DeleteVpc", ["VpcId": vpc]) == "DependencyViolation")
        _ = try await fixture.perform("DeleteDBSubnetGroup", subnetGroup([]))
        _ = try await ec2("DeleteVpc", ["VpcId": vpc])
        #expect(try await fixture.store.load().isEmpty)
    }

    /// Terraform deletes a subnet before it changes the group that lists it.
    @Test func `the subnets of a group can be replaced, unless an instance needs one`() async throws {
        _ = try await fixture.perform("CreateDBCluster", try await cluster("c"))
        for subnet in subnets { _ = try await ec2("DeleteSubnet", ["SubnetId": subnet]) }
        let instance = ServiceFixture.instance("i", "c").with(["AvailabilityZone": "us-east-1a"])
        #expect(
            await refusal("CreateDBInstance", ServiceFixture.instance("i", "c")) == "InvalidVPCNetworkStateFault")
        let new = [try await subnet("10.0.3.0/24", "us-east-1a"), try await subnet("10.0.4.0/24", "us-east-1b")]
        let changed = try await fixture.perform("ModifyDBSubnetGroup", subnetGroup(new))
        #expect(changed["DBSubnetGroup"]?["VpcId"] == vpc)
        _ = try await fixture.perform("CreateDBInstance", instance)
        #expect(await refusal("DeleteSubnet", ["SubnetId": new[0]]) == "DependencyViolation")
        _ = try await ec2("DeleteSubnet", ["SubnetId": new[1]])
    }

    @Test func `invalid endpoint settings are refused`() async throws {
        let twin = try await subnet("10.0.3.0/24", "us-east-1c")
        let wrong: [([String: AWSValue], String)] = [
            (["ServiceName": "com.amazonaws.us-east-1.s3"], "InvalidServiceName"),
            (["VpcEndpointType": "Gateway"], "InvalidParameter"), (["VpcId": "vpc-1"], "InvalidVpcID.NotFound"),
            (["SubnetIds": ["subnet-0000000000000000a"]], "InvalidSubnetID.NotFound"),
            (["SubnetIds": [subnets[0], twin]], "DuplicateSubnetsInSameZone"),
            (["PolicyDocument": "{}"], "InvalidPolicyDocument"),
            (["IpAddressType": "ipv6"], "InvalidParameterCombination"),
            (["DnsOptions": ["DnsRecordIpType": "service-defined"]], "InvalidParameterCombination"),
        ]
        for (members, code) in wrong { #expect(await refusal("CreateVpcEndpoint", endpoint.with(members)) == code) }
        #expect(fixture.keeper.state.vpcEndpoints.isEmpty)
    }

    @Test func `endpoint creation is idempotent, and an endpoint without a listener is pending`() async throws {
        let input = endpoint.with(["ClientToken": "once"])
        let made = try await ec2("CreateVpcEndpoint", input)
        #expect(try await ec2("CreateVpcEndpoint", input) == made)
        #expect(made["VpcEndpoint"]?["State"] == "pending")
        #expect(
            await refusal("CreateVpcEndpoint", input.with(["ServiceName": "com.amazonaws.iam"]))
                == "IdempotentParameterMismatch")
    }

    @Test func `VPCs, subnets and endpoints can be tagged`() async throws {
        let made = try #require(try await ec2("CreateVpcEndpoint", endpoint)["VpcEndpoint"]?["VpcEndpointId"])
        _ = try await ec2("CreateTags", ["Resources": [vpc, subnets[1], made], "Tags": [["Key": "a", "Value": "1"]]])
        let filters: AWSValue = ["Filters": [["Name": "tag:a", "Values": ["1"]]]]
        for (list, member, id) in [
            ("Vpcs", "VpcId", vpc), ("Subnets", "SubnetId", subnets[1]), ("VpcEndpoints", "VpcEndpointId", made),
        ] {
            #expect(try await ec2("Describe\(list)", filters)[list]?.list?.map { $0[member] } == [id])
        }
        #expect(
            try await ec2("DescribeTags")["Tags"]?.list?.map { $0["ResourceType"] } == [
                "subnet", "vpc", "vpc-endpoint",
            ])
    }

    @Test func `a group that predates VPCs belongs to the default VPC`() throws {
        let old = Data(#"{"id":"sg-1","name":"n","description":"d","rules":[],"tags":[]}"#.utf8)
        let state = try DesiredState([StoredDocument(key: StoreKey(kind: "securityGroup", id: "sg-1"), value: old)])
        #expect(state.securityGroups["sg-1"]?.vpc == "vpc-00000000000000000")
    }
}
