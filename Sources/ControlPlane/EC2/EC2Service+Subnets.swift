// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import NetworkModel

/// Subnets of VPCs, and the zones that they are in.
extension EC2Service {
    static let subnetHandlers: [String: Handler] = [
        "CreateSubnet": { try await $0.createSubnet($1) },
        "DeleteSubnet": { try await $0.deleteSubnet($1) },
        "DescribeSubnets": { try $0.describeSubnets($1) },
        "ModifySubnetAttribute": { try await $0.modifySubnetAttribute($1) },
        "DescribeAvailabilityZones": { try $0.describeZones($1) },
    ]

    static let noSubnet = "InvalidSubnetID.NotFound"
    /// AWS reserves the first four addresses of each subnet and the last one.
    private static let reservedAddresses = 5

    private struct Found {
        let vpc: VPCRecord
        let subnet: VPCRecord.Subnet
    }

    /// Sorted by identifier.
    private func subnets(in state: DesiredState) -> [Found] {
        vpcs(in: state).flatMap { vpc in vpc.subnets.map { Found(vpc: vpc, subnet: $0) } }
            .sorted { $0.subnet.id < $1.subnet.id }
    }

    /// The subnet that `SubnetId` names. Throws unless it can be modified.
    private func subnet(_ input: Input, in state: DesiredState) throws(AWSError) -> Found {
        let id = try input.required("SubnetId")
        guard let found = subnets(in: state).first(where: { $0.subnet.id == id }) else {
            throw AWSError(Self.noSubnet, "The subnet ID '\(id.prefix(100))' does not exist")
        }
        return Found(vpc: try changeable(found.vpc), subnet: found.subnet)
    }

    /// The zone that a call names, if any.
    private func zone(_ input: Input) throws(AWSError) -> String? {
        guard let wanted = input.string("AvailabilityZone") ?? input.string("AvailabilityZoneId") else { return nil }
        guard let zone = account.zones.first(where: { wanted == $0 || wanted == account.id(ofZone: $0) }) else {
            throw .invalidValue(
                "Value (\(wanted.prefix(100))) for parameter availabilityZone is invalid. Subnets can be created in "
                    + "\(account.zones.joined(separator: ", ")).")
        }
        return zone
    }

    private func createSubnet(_ input: Input) async throws -> AWSValue {
        try input.refuse(["Ipv6CidrBlock", "Ipv6Native", "Ipv4IpamPoolId", "Ipv6IpamPoolId", "OutpostArn"])
        let outside = "InvalidSubnet.Range"
        let (range, zone, tags) = (try range(input, else: outside), try zone(input), try tags(for: .subnet, input))
        return try await keeper.update { state in
            var vpc = try changeable(vpc(input, in: state))
            guard vpc.range.contains(range) else {
                throw AWSError(outside, "The CIDR '\(range)' is invalid: it is outside the VPC's CIDR \(vpc.range).")
            }
            if let other = vpc.subnets.first(where: { $0.range.overlaps(range) }) {
                throw AWSError("InvalidSubnet.Conflict", "The CIDR '\(range)' conflicts with the subnet \(other.id).")
            }
            guard vpc.subnets.count < Quota.subnetsPerVPC else {
                throw AWSError(
                    "SubnetLimitExceeded", "The maximum number of subnets, \(Quota.subnetsPerVPC), has been reached.")
            }
            let subnet = VPCRecord.Subnet(
                id: EC2Resource.subnet.newID(), zone: zone ?? account.zones[vpc.subnets.count % account.zones.count],
                range: range, tags: tags)
            vpc.subnets.append(subnet)
            state.vpcs[vpc.id] = vpc
            return ["Subnet": describe(Found(vpc: vpc, subnet: subnet))]
        }
    }

    private func deleteSubnet(_ input: Input) async throws -> AWSValue {
        try await keeper.update { state in
            let found = try subnet(input, in: state)
            try checkUnused(found.subnet.id, by: state.user(ofSubnet: found.subnet.id))
            state.remove(found.subnet, from: found.vpc.id)
            return [:]
        }
    }

    private func modifySubnetAttribute(_ input: Input) async throws -> AWSValue {
        guard let wanted = input.structure("MapPublicIpOnLaunch")?.boolean("Value") else {
            throw AWSError.invalidCombination("MapPublicIpOnLaunch is the only supported subnet attribute.")
        }
        return try await keeper.update { state in
            let found = try subnet(input, in: state)
            for index in found.vpc.subnets.indices where found.vpc.subnets[index] == found.subnet {
                state.vpcs[found.vpc.id]?.subnets[index].mapsPublicAddresses = wanted
            }
            return [:]
        }
    }

    private func describeSubnets(_ input: Input) throws -> AWSValue {
        let found = try named(
            "SubnetIds", input, among: subnets(in: keeper.state), id: \.subnet.id, else: Self.noSubnet)
        let zone: (Found) -> [String] = { [$0.subnet.zone] }
        let zoneID: (Found) -> [String] = { [account.id(ofZone: $0.subnet.zone)] }
        let isDefault: (Found) -> [String] = { ["\($0.vpc.isDefault)"] }
        let range: (Found) -> [String] = { ["\($0.subnet.range)"] }
        let filters = try EC2Filters<Found>(
            input,
            [
                "subnet-id": { [$0.subnet.id] }, "vpc-id": { [$0.vpc.id] }, "state": { _ in ["available"] },
                "availability-zone": zone, "availabilityZone": zone, "availability-zone-id": zoneID,
                "availabilityZoneId": zoneID, "default-for-az": isDefault, "defaultForAz": isDefault,
                "cidr-block": range, "cidrBlock": range, "cidr": range, "owner-id": { _ in [account.id] },
                "map-public-ip-on-launch": { ["\($0.subnet.mapsPublicAddresses)"] },
            ], tags: \.subnet.tags)
        return try page(found.filter(filters.admits), as: "Subnets", input, id: \.subnet.id, describe)
    }

    private func describe(_ found: Found) -> AWSValue {
        let subnet = found.subnet
        return [
            "SubnetId": .string(subnet.id), "SubnetArn": .string(arn(of: subnet.id)), "VpcId": .string(found.vpc.id),
            "CidrBlock": .string("\(subnet.range)"), "State": "available", "AvailabilityZone": .string(subnet.zone),
            "AvailabilityZoneId": .string(account.id(ofZone: subnet.zone)),
            "DefaultForAz": .boolean(found.vpc.isDefault),
            "AvailableIpAddressCount": .integer(Int64(max(subnet.range.count - Self.reservedAddresses, 0))),
            "MapPublicIpOnLaunch": .boolean(subnet.mapsPublicAddresses), "AssignIpv6AddressOnCreation": false,
            "Ipv6Native": false, "OwnerId": .string(account.id), "Tags": AWSValue(tags: subnet.tags),
            "PrivateDnsNameOptionsOnLaunch": [
                "HostnameType": "ip-name", "EnableResourceNameDnsARecord": false,
                "EnableResourceNameDnsAAAARecord": false,
            ],
        ]
    }

    private func describeZones(_ input: Input) throws -> AWSValue {
        let code = "InvalidParameterValue"
        var zones = try named("ZoneNames", input, among: account.zones, id: { $0 }, else: code)
        zones = try named("ZoneIds", input, among: zones, id: account.id(ofZone:), else: code)
        let filters = try EC2Filters<String>(
            input,
            [
                "zone-name": { [$0] }, "zone-id": { [account.id(ofZone: $0)] }, "state": { _ in ["available"] },
                "region-name": { _ in [account.region] }, "zone-type": { _ in ["availability-zone"] },
                "opt-in-status": { _ in ["opt-in-not-required"] }, "group-name": { _ in [account.region] },
            ]
        ) { _ in [] }
        return [
            "AvailabilityZones": .list(
                zones.filter(filters.admits).map { zone in
                    [
                        "ZoneName": .string(zone), "ZoneId": .string(account.id(ofZone: zone)),
                        "RegionName": .string(account.region), "State": "available", "Messages": [],
                        "ZoneType": "availability-zone", "OptInStatus": "opt-in-not-required",
                        "GroupName": .string(account.region), "NetworkBorderGroup": .string(account.region),
                    ]
                })
        ]
    }
}
