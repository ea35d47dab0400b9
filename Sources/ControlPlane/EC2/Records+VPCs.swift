// SPDX-License-Identifier: Apache-2.0

package import NetworkModel

/// An EC2 VPC and its subnets. It defines which security groups, clusters and proxies belong together, and their zones.
///
/// It is not a separate network: endpoints use the region's addresses, and security groups control access to them.
package struct VPCRecord: StateRecord {
    package static let kind = "vpc"

    package struct Subnet: Codable, Equatable, Sendable {
        /// `subnet-` and 17 hexadecimal digits.
        package var id: String
        package var zone: String
        package var range: AddressRange
        /// `MapPublicIpOnLaunch`. It applies to virtual machines, so it is only stored and reported.
        package var mapsPublicAddresses = false
        package var tags: [Tag] = []
    }

    /// `vpc-` and 17 hexadecimal digits.
    package var id: String
    package var range: AddressRange
    /// The names of the enabled attributes. Endpoints have no DNS names, so these are only stored and reported.
    package var attributes: [String] = []
    package var subnets: [Subnet] = []
    package var tags: [Tag] = []
}

extension VPCRecord {
    /// The same in every region.
    static let defaultID = "vpc-00000000000000000"

    /// The default VPC, which holds every resource created without subnets. It is immutable and not stored. Addresses
    /// are not tied to zones, so each zone's subnet spans the whole range.
    ///
    /// - Parameter addresses: the address range of the region's network; nil if the region uses only loopback
    static func standard(_ account: Account, addresses: AddressRange? = nil) -> VPCRecord {
        let range = addresses ?? .loopback
        let subnets = account.zones.map {
            Subnet(id: "subnet-0000000000000000\($0.suffix(1))", zone: $0, range: range, mapsPublicAddresses: true)
        }
        let attributes = ["EnableDnsSupport", "EnableDnsHostnames"]
        return VPCRecord(id: defaultID, range: range, attributes: attributes, subnets: subnets)
    }

    var isDefault: Bool { id == Self.defaultID }
}

extension DesiredState {
    /// The user-created VPC that contains a subnet; nil if the subnet is in the default VPC or does not exist.
    func vpc(withSubnet id: String) -> VPCRecord? { vpcs.values.first { $0.subnets.contains { $0.id == id } } }

    /// The VPC of the given subnets, which must all be in the same one.
    func vpcID(ofSubnets ids: [String]) -> String { ids.first.flatMap(vpc(withSubnet:))?.id ?? VPCRecord.defaultID }

    func vpcID(of group: SubnetGroupRecord) -> String { group.vpc ?? vpcID(ofSubnets: group.subnets.map(\.id)) }

    /// Every resource that names subnets or security groups, other than subnet groups, with its name for errors.
    var vpcMembers: [(name: String, subnets: [String], securityGroups: [String])] {
        var members = clusters.values.map { ("the cluster \($0.id)", [String](), $0.securityGroups) }
        members += proxies.values.map { ("the proxy \($0.id)", $0.subnets, $0.securityGroups) }
        members += proxyEndpoints.values.map { ("the proxy endpoint \($0.id)", $0.subnets, $0.securityGroups) }
        members += vpcEndpoints.values.map { ("the VPC endpoint \($0.id)", $0.subnets, $0.securityGroups) }
        return members
    }

    /// Describes a resource in the subnet; nil if the subnet is unused.
    func user(ofSubnet id: String) -> String? {
        let stranded = subnetGroups.values.flatMap { group in
            instances(outside: group.without(id)).filter { group.covers($0.zone) }
        }
        return vpcMembers.first { $0.subnets.contains(id) }?.name ?? stranded.first.map { "the DB instance \($0.id)" }
    }

    /// The instances that use the group, but are in a zone where it has no subnet.
    func instances(outside group: SubnetGroupRecord) -> [InstanceRecord] {
        clusters.values.filter { $0.subnetGroup == group.id }.flatMap { members(of: $0.id) }
            .filter { !group.covers($0.zone) }
    }

    /// As on AWS, a subnet group does not keep its subnets from being deleted.
    mutating func remove(_ subnet: VPCRecord.Subnet, from vpc: String) {
        vpcs[vpc]?.subnets.removeAll { $0 == subnet }
        for group in subnetGroups.values where group.subnets.contains(where: { $0.id == subnet.id }) {
            subnetGroups[group.id] = group.without(subnet.id)
            subnetGroups[group.id]?.vpc = vpc
        }
    }

    /// Describes a resource in the VPC other than its default security group; nil if the VPC is unused.
    func user(of vpc: VPCRecord) -> String? {
        if let subnet = vpc.subnets.first { return "the subnet \(subnet.id)" }
        if let group = subnetGroups.values.first(where: { $0.vpc == vpc.id }) {
            return "the DB subnet group \(group.id)"
        }
        if let group = securityGroups.values.first(where: { $0.vpc == vpc.id && !$0.isDefault }) {
            return "the security group \(group.id)"
        }
        return user(ofSecurityGroup: SecurityGroupRecord.defaultID(of: vpc.id))
    }
}

extension Account {
    /// EC2's zone id, which unlike the zone's letter is the same in every account.
    func id(ofZone name: String) -> String { "use1-az\((zones.firstIndex(of: name) ?? 0) + 1)" }
}
