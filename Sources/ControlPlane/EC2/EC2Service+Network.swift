// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// The one VPC, its subnets and the zones, for those who look for them. There are no network interfaces.
extension EC2Service {
    static let networkHandlers: [String: Handler] = [
        "DescribeVpcs": { try $0.describeVPCs($1) },
        "DescribeVpcAttribute": { try $0.describeVPCAttribute($1) },
        "DescribeSubnets": { try $0.describeSubnets($1) },
        "DescribeAvailabilityZones": { try $0.describeZones($1) },
        // Terraform looks for those of a group before it deletes that.
        "DescribeNetworkInterfaces": { _, _ in ["NetworkInterfaces": []] },
    ]

    private static let noVPC = "InvalidVpcID.NotFound"

    private func describeVPCs(_ input: Input) throws -> AWSValue {
        let found = try named("VpcIds", input, among: [network], id: { _ in VirtualNetwork.id }, else: Self.noVPC)
        let isDefault: (VirtualNetwork) -> [String] = { _ in ["true"] }
        let range: (VirtualNetwork) -> [String] = { [$0.range] }
        let filters = try EC2Filters<VirtualNetwork>(
            input,
            [
                "vpc-id": { _ in [VirtualNetwork.id] }, "isDefault": isDefault, "is-default": isDefault, "cidr": range,
                "cidr-block-association.cidr-block": range, "state": { _ in ["available"] },
                "owner-id": { _ in [account.id] }, "dhcp-options-id": { _ in ["default"] },
            ]
        ) { _ in [] }
        return ["Vpcs": .list(found.filter(filters.admits).map(describe))]
    }

    private func describe(_ network: VirtualNetwork) -> AWSValue {
        [
            "VpcId": .string(VirtualNetwork.id), "CidrBlock": .string(network.range), "State": "available",
            "IsDefault": true, "InstanceTenancy": "default", "DhcpOptionsId": "default",
            "OwnerId": .string(account.id), "Tags": [],
            "CidrBlockAssociationSet": [
                [
                    "AssociationId": "vpc-cidr-assoc-00000000000000000", "CidrBlock": .string(network.range),
                    "CidrBlockState": ["State": "associated"],
                ]
            ],
        ]
    }

    /// Endpoints have addresses and no names, so everything about names is off.
    private func describeVPCAttribute(_ input: Input) throws -> AWSValue {
        guard input.string("VpcId") == VirtualNetwork.id else {
            throw AWSError(Self.noVPC, "This region has one VPC, \(VirtualNetwork.id).")
        }
        let attributes = ["EnableDnsSupport", "EnableDnsHostnames", "EnableNetworkAddressUsageMetrics"]
        let wanted = input.string("Attribute") ?? ""
        guard let name = attributes.first(where: { $0.lowercased() == wanted.lowercased() }) else {
            throw AWSError.invalidValue("Invalid value '\(wanted.prefix(100))' for attribute.")
        }
        return ["VpcId": .string(VirtualNetwork.id), name: ["Value": false]]
    }

    private func describeSubnets(_ input: Input) throws -> AWSValue {
        typealias Subnet = SubnetGroupRecord.Subnet
        let subnets = try named(
            "SubnetIds", input, among: network.subnets, id: \.id, else: "InvalidSubnetID.NotFound")
        let zone: (Subnet) -> [String] = { [$0.zone] }
        let zoneID: (Subnet) -> [String] = { [account.id(ofZone: $0.zone)] }
        let isDefault: (Subnet) -> [String] = { _ in ["true"] }
        let range: (Subnet) -> [String] = { _ in [network.range] }
        let filters = try EC2Filters<Subnet>(
            input,
            [
                "subnet-id": { [$0.id] }, "vpc-id": { _ in [VirtualNetwork.id] }, "state": { _ in ["available"] },
                "availability-zone": zone, "availabilityZone": zone, "availability-zone-id": zoneID,
                "availabilityZoneId": zoneID, "default-for-az": isDefault, "defaultForAz": isDefault,
                "cidr-block": range, "cidrBlock": range, "cidr": range, "owner-id": { _ in [account.id] },
            ]
        ) { _ in [] }
        return try page(subnets.filter(filters.admits), as: "Subnets", input, id: \.id) { subnet in
            [
                "SubnetId": .string(subnet.id), "SubnetArn": .string(account.ec2ARN("subnet/\(subnet.id)")),
                "VpcId": .string(VirtualNetwork.id), "CidrBlock": .string(network.range), "State": "available",
                "AvailabilityZone": .string(subnet.zone),
                "AvailabilityZoneId": .string(account.id(ofZone: subnet.zone)), "DefaultForAz": true,
                "MapPublicIpOnLaunch": false, "AssignIpv6AddressOnCreation": false, "Ipv6Native": false,
                "OwnerId": .string(account.id), "Tags": [],
            ]
        }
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
