// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import NetworkModel

/// The default VPC and user-created VPCs.
extension EC2Service {
    static let vpcHandlers: [String: Handler] = [
        "CreateVpc": { try await $0.createVPC($1) },
        "DeleteVpc": { try await $0.deleteVPC($1) },
        "DescribeVpcs": { try $0.describeVPCs($1) },
        "DescribeVpcAttribute": { try $0.describeVPCAttribute($1) },
        "ModifyVpcAttribute": { try await $0.modifyVPCAttribute($1) },
        // Always empty. Terraform calls these before it deletes a group or subnet, and when it reads a VPC endpoint.
        "DescribeNetworkInterfaces": { _, _ in ["NetworkInterfaces": []] },
        "DescribePrefixLists": { _, _ in ["PrefixLists": []] },
    ]

    private static let noVPC = "InvalidVpcID.NotFound"
    private static let attributes = ["EnableDnsSupport", "EnableDnsHostnames", "EnableNetworkAddressUsageMetrics"]
    /// The valid prefix lengths for VPCs and subnets.
    private static let prefixLengths = 16...28

    /// Sorted by identifier.
    func vpcs(in state: DesiredState) -> [VPCRecord] { [defaultVPC] + state.vpcs.values.sorted { $0.id < $1.id } }

    /// The VPC that `VpcId` names, or the default VPC if the parameter is absent.
    func vpc(_ input: Input, in state: DesiredState) throws(AWSError) -> VPCRecord {
        let id = input.string("VpcId") ?? VPCRecord.defaultID
        guard let found = id == VPCRecord.defaultID ? defaultVPC : state.vpcs[id] else {
            throw AWSError(Self.noVPC, "The vpc ID '\(id.prefix(100))' does not exist")
        }
        return found
    }

    /// Returns `vpc`, or throws if it cannot be modified.
    func changeable(_ vpc: VPCRecord) throws(AWSError) -> VPCRecord {
        guard !vpc.isDefault else {
            throw AWSError(
                "OperationNotPermitted", "The default VPC and its subnets cannot be modified: create your own VPC.")
        }
        return vpc
    }

    /// Parses `CidrBlock`.
    ///
    /// - Parameter code: the error code for an invalid prefix length
    func range(_ input: Input, else code: String) throws(AWSError) -> AddressRange {
        let text = try input.required("CidrBlock")
        guard let range = AddressRange(text), range.isIPv4 else {
            throw .invalidValue(
                "Value (\(text.prefix(100))) for parameter cidrBlock is invalid. This is not a valid CIDR block.")
        }
        guard Self.prefixLengths.contains(range.bits) else {
            throw AWSError(code, "The CIDR '\(text)' is invalid: its prefix length must be between /16 and /28.")
        }
        return range
    }

    private func createVPC(_ input: Input) async throws -> AWSValue {
        try input.refuse([
            "AmazonProvidedIpv6CidrBlock", "Ipv6CidrBlock", "Ipv6Pool", "Ipv4IpamPoolId", "Ipv6IpamPoolId",
            "VpcEncryptionControl",
        ])
        try input.refuse("InstanceTenancy", otherThan: "default")
        let vpc = VPCRecord(
            id: EC2Resource.vpc.newID(), range: try range(input, else: "InvalidVpc.Range"),
            attributes: ["EnableDnsSupport"], tags: try tags(for: .vpc, input))
        return try await keeper.update { state in
            guard state.vpcs.count < Quota.vpcs else {
                throw AWSError("VpcLimitExceeded", "The maximum number of VPCs, \(Quota.vpcs), has been reached.")
            }
            let group = SecurityGroupRecord.standard(of: vpc.id)
            state.vpcs[vpc.id] = vpc
            state.securityGroups[group.id] = group
            return ["Vpc": describe(vpc)]
        }
    }

    private func deleteVPC(_ input: Input) async throws -> AWSValue {
        try await keeper.update { state in
            let vpc = try changeable(vpc(input, in: state))
            try checkUnused(vpc.id, by: state.user(of: vpc))
            state.vpcs[vpc.id] = nil
            state.securityGroups[SecurityGroupRecord.defaultID(of: vpc.id)] = nil
            return [:]
        }
    }

    private func describeVPCs(_ input: Input) throws -> AWSValue {
        let found = try named("VpcIds", input, among: vpcs(in: keeper.state), id: \.id, else: Self.noVPC)
        let isDefault: (VPCRecord) -> [String] = { ["\($0.isDefault)"] }
        let range: (VPCRecord) -> [String] = { ["\($0.range)"] }
        let filters = try EC2Filters<VPCRecord>(
            input,
            [
                "vpc-id": { [$0.id] }, "isDefault": isDefault, "is-default": isDefault, "cidr": range,
                "cidr-block-association.cidr-block": range, "state": { _ in ["available"] },
                "owner-id": { _ in [account.id] }, "dhcp-options-id": { _ in ["default"] },
            ], tags: \.tags)
        return try page(found.filter(filters.admits), as: "Vpcs", input, id: \.id, describe)
    }

    private func describe(_ vpc: VPCRecord) -> AWSValue {
        let range = AWSValue.string("\(vpc.range)")
        let association: AWSValue = [
            "AssociationId": .string("vpc-cidr-assoc-\(vpc.id.suffix(17))"), "CidrBlock": range,
            "CidrBlockState": ["State": "associated"],
        ]
        return [
            "VpcId": .string(vpc.id), "CidrBlock": range, "State": "available", "IsDefault": .boolean(vpc.isDefault),
            "InstanceTenancy": "default", "DhcpOptionsId": "default", "OwnerId": .string(account.id),
            "Tags": AWSValue(tags: vpc.tags), "CidrBlockAssociationSet": [association],
        ]
    }

    private func describeVPCAttribute(_ input: Input) throws -> AWSValue {
        let vpc = try vpc(input, in: keeper.state)
        let wanted = input.string("Attribute") ?? ""
        guard let name = Self.attributes.first(where: { $0.lowercased() == wanted.lowercased() }) else {
            throw AWSError.invalidValue("Invalid value '\(wanted.prefix(100))' for attribute.")
        }
        return ["VpcId": .string(vpc.id), name: ["Value": .boolean(vpc.attributes.contains(name))]]
    }

    private func modifyVPCAttribute(_ input: Input) async throws -> AWSValue {
        try await keeper.update { state in
            var vpc = try changeable(vpc(input, in: state))
            vpc.attributes = Self.attributes.filter {
                input.structure($0)?.boolean("Value") ?? vpc.attributes.contains($0)
            }
            state.vpcs[vpc.id] = vpc
            return [:]
        }
    }
}
