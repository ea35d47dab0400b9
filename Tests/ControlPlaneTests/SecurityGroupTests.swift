// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ControlPlane
import Foundation
import NetworkModel
import Testing

/// Security group operations and the effect of their rules.
@Suite struct SecurityGroupTests {
    private static let standard = "sg-00000000000000000"

    private let fixture: ServiceFixture
    private let plane = ScriptedPlane()

    init() async throws { fixture = try await ServiceFixture() }

    private func ec2(_ operation: String, _ input: AWSValue = [:]) async throws -> AWSValue {
        try await fixture.ec2.perform(operation, input)
    }

    private func refusal(_ operation: String, _ input: AWSValue) async -> String? {
        let error = await #expect(throws: AWSError.self) { try await ec2(operation, input) }
        return error?.code
    }

    private static func permission(_ range: String, port: Int64 = 5432) -> AWSValue {
        [
            "IpProtocol": "tcp", "FromPort": .integer(port), "ToPort": .integer(port),
            "IpRanges": [["CidrIp": .string(range)]],
        ]
    }

    private func allow(_ permissions: AWSValue..., in group: String) async throws -> AWSValue {
        try await ec2(
            "AuthorizeSecurityGroupIngress", ["GroupId": .string(group), "IpPermissions": .list(permissions)])
    }

    private func make(_ name: String, allowing range: String? = nil) async throws -> String {
        let made = try await ec2("CreateSecurityGroup", ["GroupName": .string(name), "Description": "d"])
        let id = try #require(made["GroupId"]?.string)
        #expect(id.wholeMatch(of: /sg-[0-9a-f]{17}/) != nil)
        if let range { _ = try await allow(Self.permission(range), in: id) }
        return id
    }

    private func allowed(_ groups: String..., port: Int = 5432) -> [String]? {
        fixture.keeper.state.allowedClients(of: groups, at: port)?.map(\.description)
    }

    // MARK: - Rules

    @Test(
        arguments: [
            (["IpProtocol": "tcp", "FromPort": 5000, "ToPort": 5432], ["10.0.0.0/8"]),
            (["IpProtocol": "6", "FromPort": 5432, "ToPort": 6000], ["10.0.0.0/8"]),
            (["IpProtocol": "-1"], ["10.0.0.0/8"]),
            (["IpProtocol": "tcp", "FromPort": 5433, "ToPort": 65535], []),
            (["IpProtocol": "udp", "FromPort": 5432, "ToPort": 5432], []),
            (["IpProtocol": "50"], []),
        ] as [(AWSValue, [String])])
    func `a rule admits its address range on its TCP ports`(permission: AWSValue, clients: [String]) async throws {
        let id = try await make("g")
        #expect(allowed(id) == [])
        _ = try await allow(permission.with(["IpRanges": [["CidrIp": "10.1.2.3/8"]]]), in: id)
        #expect(allowed(id) == clients)
    }

    @Test func `the allowed clients are the union of all rules of all groups`() async throws {
        let one = try await make("one", allowing: "10.1.0.0/16")
        let two = try await make("two", allowing: "10.2.0.0/16")
        _ = try await allow(Self.permission("10.3.0.0/16"), Self.permission("10.4.0.0/16", port: 3306), in: one)
        #expect(allowed(one) == ["10.1.0.0/16", "10.3.0.0/16"])
        #expect(allowed(one, port: 3306) == ["10.4.0.0/16"])
        #expect(allowed(one, two) == ["10.1.0.0/16", "10.2.0.0/16", "10.3.0.0/16"])
        #expect(allowed(one, Self.standard) == nil)
    }

    @Test func `a rule that references a group admits no clients`() async throws {
        let id = try await make("g")
        let pair: AWSValue = ["IpProtocol": "-1", "UserIdGroupPairs": [["GroupId": .string(id)]]]
        let answer = try await allow(pair, in: id)
        #expect(answer["SecurityGroupRules"]?.list?.first?["ReferencedGroupInfo"]?["GroupId"]?.string == id)
        #expect(allowed(id) == [])
    }

    @Test func `the default group admits all clients until it is changed`() async throws {
        #expect(allowed(Self.standard) == nil)
        // This is how Terraform revokes a group's initial rule. Ports are ignored for protocol -1.
        let all: AWSValue = ["IpProtocol": "-1", "FromPort": 0, "ToPort": 0, "IpRanges": [["CidrIp": "0.0.0.0/0"]]]
        let revoked = try await ec2("RevokeSecurityGroupIngress", ["GroupName": "default", "IpPermissions": [all]])
        #expect(revoked["RevokedSecurityGroupRules"]?.list?.count == 1)
        #expect(revoked["UnknownIpPermissions"] == [])
        #expect(allowed(Self.standard) == [])
        #expect(await refusal("DeleteSecurityGroup", ["GroupName": "default"]) == "CannotDelete")
    }

    @Test func `revoking an unknown rule fails outside the default VPC`() async throws {
        let network = try await ec2("CreateVpc", ["CidrBlock": "10.1.0.0/16"])
        let vpc = try #require(network["Vpc"]?["VpcId"])
        let made = try await ec2("CreateSecurityGroup", ["GroupName": "g", "Description": "d", "VpcId": vpc])
        let id = try #require(made["GroupId"]?.string)
        _ = try await allow(Self.permission("10.0.0.0/8"), in: id)
        let mistyped: AWSValue = ["GroupId": .string(id), "IpPermissions": [Self.permission("10.0.0.0/9")]]
        #expect(await refusal("RevokeSecurityGroupIngress", mistyped) == "InvalidPermission.NotFound")
    }

    @Test func `a rule is unique, and can be modified and revoked by its identifier`() async throws {
        let id = try await make("g")
        let answer = try await allow(Self.permission("10.0.0.0/8"), Self.permission("10.0.0.0/8", port: 1), in: id)
        let rules = try #require(answer["SecurityGroupRules"]?.list?.compactMap { $0["SecurityGroupRuleId"] })
        let group: AWSValue = ["GroupId": .string(id)]
        let again = group.with(["IpPermissions": [Self.permission("10.9.9.9/8")]])
        #expect(await refusal("AuthorizeSecurityGroupIngress", again) == "InvalidPermission.Duplicate")

        let changed: AWSValue = ["IpProtocol": "tcp", "FromPort": 5432, "ToPort": 5432, "CidrIpv4": "10.7.0.0/16"]
        let update = group.with([
            "SecurityGroupRules": [["SecurityGroupRuleId": rules[0], "SecurityGroupRule": changed]]
        ])
        _ = try await ec2("ModifySecurityGroupRules", update)
        #expect(allowed(id) == ["10.7.0.0/16"])
        let other = group.with([
            "SecurityGroupRules": [
                [
                    "SecurityGroupRuleId": rules[0],
                    "SecurityGroupRule": ["IpProtocol": "-1", "ReferencedGroupId": .string(id)],
                ]
            ]
        ])
        #expect(await refusal("ModifySecurityGroupRules", other) == "InvalidParameterValue")

        let unknown = try await ec2("RevokeSecurityGroupIngress", again)
        #expect(unknown["UnknownIpPermissions"]?.list?.count == 1 && unknown["RevokedSecurityGroupRules"] == [])
        _ = try await ec2("RevokeSecurityGroupIngress", group.with(["SecurityGroupRuleIds": .list(rules)]))
        #expect(allowed(id) == [])
        let gone = group.with(["SecurityGroupRuleIds": .list(rules)])
        #expect(await refusal("RevokeSecurityGroupIngress", gone) == "InvalidSecurityGroupRuleId.NotFound")
    }

    @Test(
        arguments: [
            (["IpProtocol": "tcp", "IpRanges": [["CidrIp": "10.0.0.0/8"]]], "InvalidParameterValue"),
            (["IpProtocol": "icmp", "FromPort": 256, "IpRanges": [["CidrIp": "10.0.0.0/8"]]], "InvalidParameterValue"),
            (["IpProtocol": "-1", "IpRanges": [["CidrIp": "10.0.0.0"]]], "InvalidParameterValue"),
            (["IpProtocol": "-1", "IpRanges": [["CidrIp": "::/0"]]], "InvalidParameterValue"),
            (["IpProtocol": "carrier-pigeon", "IpRanges": [["CidrIp": "10.0.0.0/8"]]], "InvalidParameterValue"),
            (["IpProtocol": "-1"], "MissingParameter"),
            (["IpProtocol": "-1", "UserIdGroupPairs": [["GroupId": "sg-1"]]], "InvalidGroup.NotFound"),
            (["IpProtocol": "-1", "PrefixListIds": [["PrefixListId": "pl-1"]]], "InvalidPrefixListID.NotFound"),
        ] as [(AWSValue, String)])
    func `invalid rules are refused`(permission: AWSValue, code: String) async throws {
        let input: AWSValue = ["GroupId": .string(try await make("g")), "IpPermissions": [permission]]
        #expect(await refusal("AuthorizeSecurityGroupIngress", input) == code)
    }

    @Test func `a group is limited to sixty rules`() async throws {
        let id = try await make("g")
        for number in 0..<60 { _ = try await allow(Self.permission("10.\(number).0.0/16"), in: id) }
        let more: AWSValue = ["GroupId": .string(id), "IpPermissions": [Self.permission("10.60.0.0/16")]]
        #expect(await refusal("AuthorizeSecurityGroupIngress", more) == "RulesPerSecurityGroupLimitExceeded")
    }

    // MARK: - Groups

    @Test func `duplicate, reserved and invalid group names are refused`() async throws {
        _ = try await make("Web")
        for (name, code) in [
            ("web", "InvalidGroup.Duplicate"), ("Default", "InvalidParameterValue"), ("sg-1", "InvalidParameterValue"),
            ("a|b", "InvalidParameterValue"),
        ] {
            let input: AWSValue = ["GroupName": .string(name), "Description": "d"]
            #expect(await refusal("CreateSecurityGroup", input) == code, "\(name)")
        }
    }

    @Test func `lists support wildcard filters and pagination`() async throws {
        for name in ["a-1", "a-2", "b-1"] {
            let specification: AWSValue = [
                "ResourceType": "security-group", "Tags": [["Key": "team", "Value": .string(name)]],
            ]
            let input: AWSValue = [
                "GroupName": .string(name), "Description": "d", "TagSpecifications": [specification],
            ]
            _ = try await ec2("CreateSecurityGroup", input)
        }
        func names(_ filter: String, _ values: AWSValue...) async throws -> [String] {
            let filters: AWSValue = ["Filters": [["Name": .string(filter), "Values": .list(values)]]]
            let groups = try await ec2("DescribeSecurityGroups", filters)["SecurityGroups"]?.list ?? []
            return groups.compactMap { $0["GroupName"]?.string }.sorted()
        }
        #expect(try await names("group-name", "a-?", "default") == ["a-1", "a-2", "default"])
        #expect(try await names("tag:team", "*-1") == ["a-1", "b-1"])
        #expect(try await names("tag-key", "team") == ["a-1", "a-2", "b-1"])
        #expect(try await names("group-name", "A-1") == [])
        let unclear: AWSValue = ["Filters": [["Name": "colour", "Values": ["red"]]]]
        #expect(await refusal("DescribeSecurityGroups", unclear) == "InvalidParameterValue")

        for number in 0..<3 { _ = try await make("c-\(number)") }
        var (seen, token) = ([AWSValue](), AWSValue.string(""))
        repeat {
            let page = try await ec2("DescribeSecurityGroups", ["MaxResults": 5, "NextToken": token])
            seen += try #require(page["SecurityGroups"]?.list)
            token = page["NextToken"] ?? ""
        } while token != ""
        #expect(seen.count == 7 && Set(seen.compactMap { $0["GroupId"]?.string }).count == 7)
    }

    @Test func `tags can be added to and removed from a group`() async throws {
        let id = try await make("g", allowing: "10.0.0.0/8")
        let resource: AWSValue = ["Resources": [.string(id)]]
        _ = try await ec2(
            "CreateTags", resource.with(["Tags": [["Key": "a", "Value": "1"], ["Key": "b", "Value": "2"]]]))
        _ = try await ec2("DeleteTags", resource.with(["Tags": [["Key": "a", "Value": "other"], ["Key": "b"]]]))
        #expect(
            try await ec2("DescribeTags")["Tags"] == [
                ["Key": "a", "Value": "1", "ResourceId": .string(id), "ResourceType": "security-group"]
            ])
        let other: AWSValue = ["Resources": ["vpc-00000000000000000"], "Tags": [["Key": "a", "Value": "1"]]]
        #expect(await refusal("CreateTags", other) == "InvalidID")
    }

    @Test func `every operation in the table is implemented and honors DryRun`() async throws {
        for name in ServiceModel.ec2.operations.keys {
            #expect(await refusal(name, ["DryRun": true]) == "DryRunOperation")
            do { _ = try await ec2(name) } catch let error as AWSError {
                #expect(error.code != "NotImplemented", "\(name)")
            }
        }
    }

    @Test func `the VPC has the addresses of the region's network`() async throws {
        #expect(try await ec2("DescribeVpcs")["Vpcs"]?.list?.first?["CidrBlock"] == "127.0.0.0/8")
        let service = EC2Service(
            keeper: fixture.keeper, account: Account(), addresses: AddressRange("192.168.1.224/28"))
        for (operation, list) in [("DescribeVpcs", "Vpcs"), ("DescribeSubnets", "Subnets")] {
            let found = try await service.perform(operation, [:])[list]?.list?.first
            #expect(found?["CidrBlock"] == "192.168.1.224/28")
        }
    }

    // MARK: - Clusters and proxies

    @Test func `clusters and proxies need existing groups, and a group in use cannot be deleted`() async throws {
        let groups: [String: AWSValue] = ["VpcSecurityGroupIds": ["sg-1"]]
        for (operation, input) in [
            ("CreateDBCluster", ServiceFixture.cluster("c")), ("CreateDBProxy", ServiceFixture.proxy("p")),
        ] {
            let error = await #expect(throws: AWSError.self) {
                try await fixture.perform(operation, input.with(groups))
            }
            #expect(error?.code == "InvalidParameterValue")
        }
        let (id, other) = (try await make("g"), try await make("other"))
        let group: AWSValue = ["GroupId": .string(id)]
        let input = ServiceFixture.cluster("c").with(["VpcSecurityGroupIds": [.string(id)]])
        let made = try await fixture.perform("CreateDBCluster", input)["DBCluster"]
        #expect(made?["VpcSecurityGroups"] == [["VpcSecurityGroupId": .string(id), "Status": "active"]])
        #expect(await refusal("DeleteSecurityGroup", group) == "DependencyViolation")
        try await fixture.keeper.update { $0.clusters["c"] = nil }
        _ = try await allow(["IpProtocol": "-1", "UserIdGroupPairs": [group]], in: other)
        #expect(await refusal("DeleteSecurityGroup", group) == "DependencyViolation")
        _ = try await ec2("DeleteSecurityGroup", ["GroupId": .string(other)])
        _ = try await ec2("DeleteSecurityGroup", group)
        #expect(await refusal("DeleteSecurityGroup", group) == "InvalidGroup.NotFound")
    }

    @Test func `group ids stored before security groups existed map to the default group`() async throws {
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        _ = try await fixture.perform("CreateDBProxy", ServiceFixture.proxy("p"))
        try await fixture.keeper.update { state in
            state.clusters["c"]?.securityGroups = ["sg-1", "sg-default"]
            state.proxies["p"]?.securityGroups = []
        }
        let state = try DesiredState(try await fixture.store.load())
        #expect(state.clusters["c"]?.securityGroups == [Self.standard])
        #expect(state.proxies["p"]?.securityGroups == [Self.standard])
    }

    @Test(.mustEnd)
    func `a cluster is restricted from its creation, and follows changes to its groups`() async throws {
        let id = try await make("g", allowing: "10.0.0.0/8")
        let input = ServiceFixture.cluster("c").with(["VpcSecurityGroupIds": [.string(id)]])
        _ = try await fixture.perform("CreateDBCluster", input)
        try await fixture.reconcile(plane) { $0.clusters["c"]?.status == .available }
        func clients() async -> [String]? { await plane.allowed["c"]?.map(\.description) }
        #expect(await clients() == ["10.0.0.0/8"])
        #expect(await plane.allowedChanges == 0)

        _ = try await allow(Self.permission("127.0.0.2/32"), in: id)
        while await clients() != ["10.0.0.0/8", "127.0.0.2/32"] {
            try await fixture.reconcile(plane, for: .milliseconds(50))
        }
        _ = try await fixture.perform("ModifyDBCluster", ["DBClusterIdentifier": "c", "VpcSecurityGroupIds": []])
        while await clients() != nil { try await fixture.reconcile(plane, for: .milliseconds(50)) }
        #expect(await plane.allowedChanges == 2)
    }

    @Test(.mustEnd) func `each endpoint of a proxy has the rules of its own groups`() async throws {
        let one = try await make("one", allowing: "10.1.0.0/16")
        let two = try await make("two", allowing: "10.2.0.0/16")
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("i", "c"))
        _ = try await fixture.perform(
            "CreateDBProxy", ServiceFixture.proxy("p").with(["VpcSecurityGroupIds": [.string(one)]]))
        _ = try await fixture.perform("RegisterDBProxyTargets", ["DBProxyName": "p", "DBClusterIdentifiers": ["c"]])
        try await fixture.reconcile(plane) { $0.proxies["p"]?.status == .available }
        _ = try await fixture.perform(
            "CreateDBProxyEndpoint",
            [
                "DBProxyName": "p", "DBProxyEndpointName": "e", "VpcSubnetIds": ["subnet-1", "subnet-2"],
                "VpcSecurityGroupIds": [.string(two)],
            ])
        func clients() async throws -> [[String]?] {
            let told = try await JSONSerialization.jsonObject(with: plane.proxyConfiguration ?? Data("{}".utf8))
            let groups = (told as? [String: Any])?["groups"] as? [[String: Any]]
            return (groups?.first?["listeners"] as? [[String: Any]])?.map { $0["allowed"] as? [String] } ?? []
        }
        while try await clients() != [["10.1.0.0/16"], ["10.2.0.0/16"]] {
            try await fixture.reconcile(plane, for: .milliseconds(50))
        }
    }

    @Test func `a second tag specification is refused`() async {
        let both = ["web", "shop"].map { team -> AWSValue in
            ["ResourceType": "security-group", "Tags": [["Key": "team", "Value": .string(team)]]]
        }
        let input: AWSValue = ["GroupName": "g", "Description": "d", "TagSpecifications": .list(both)]
        #expect(await refusal("CreateSecurityGroup", input) == "InvalidParameterValue")
    }
}
