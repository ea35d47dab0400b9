// SPDX-License-Identifier: Apache-2.0

package import NetworkModel

/// A VPC of EC2 with its subnets. It says which security groups, clusters and proxies go together, and in which zones.
///
/// It is no network of its own: endpoints have the region's addresses, and security groups say who reaches them.
package struct VPCRecord: StateRecord {
    package static let kind = "vpc"

    package struct Subnet: Codable, Equatable, Sendable {
        /// `subnet-` and 17 hexadecimal digits.
        package var id: String
        package var zone: String
        package var range: AddressRange
        /// `MapPublicIpOnLaunch`, which is about machines: it is kept and shown.
        package var mapsPublicAddresses = false
        package var tags: [Tag] = []
    }

    /// `vpc-` and 17 hexadecimal digits.
    package var id: String
    package var range: AddressRange
    /// The names of the attributes that are on. Endpoints have no names, so they are only kept and shown.
    package var attributes: [String] = []
    package var subnets: [Subnet] = []
    package var tags: [Tag] = []
}

extension VPCRecord {
    /// The same in every region.
    static let defaultID = "vpc-00000000000000000"

    /// What everything is in that is made without subnets. It is not stored, and nobody changes it. Addresses belong to no
    /// zone, so the subnet of each has all of them.
    ///
    /// - Parameter addresses: those of the region's network; nil: it has none, and is on loopback
    static func standard(_ account: Account, addresses: AddressRange? = nil) -> VPCRecord {
        let range = addresses ?? .loopback
        let subnets = account.zones.map { Subnet(id: "subnet-0000000000000000\($0.suffix(1))", zone: $0, range: range) }
        return VPCRecord(id: defaultID, range: range, subnets: subnets)
    }

    var isDefault: Bool { id == Self.defaultID }
}

extension DesiredState {
    /// Of those that somebody has made; nil: it is a subnet of the default VPC, or there is none.
    func vpc(withSubnet id: String) -> VPCRecord? { vpcs.values.first { $0.subnets.contains { $0.id == id } } }

    /// The VPC of subnets that are all in one.
    func vpcID(ofSubnets ids: [String]) -> String { ids.first.flatMap(vpc(withSubnet:))?.id ?? VPCRecord.defaultID }

    /// All that names subnets or security groups, as a message calls it.
    var vpcMembers: [(name: String, subnets: [String], securityGroups: [String])] {
        var members = clusters.values.map { ("the cluster \($0.id)", [String](), $0.securityGroups) }
        members += subnetGroups.values.map { ("the DB subnet group \($0.id)", $0.subnets.map(\.id), []) }
        members += proxies.values.map { ("the proxy \($0.id)", $0.subnets, $0.securityGroups) }
        members += proxyEndpoints.values.map { ("the proxy endpoint \($0.id)", $0.subnets, $0.securityGroups) }
        members += vpcEndpoints.values.map { ("the VPC endpoint \($0.id)", $0.subnets, $0.securityGroups) }
        return members
    }

    /// What is in a subnet; nil: nothing.
    func user(ofSubnet id: String) -> String? { vpcMembers.first { $0.subnets.contains(id) }?.name }

    /// What is in a VPC besides its default security group; nil: nothing.
    func user(of vpc: VPCRecord) -> String? {
        if let subnet = vpc.subnets.first { return "the subnet \(subnet.id)" }
        if let group = securityGroups.values.first(where: { $0.vpc == vpc.id && !$0.isDefault }) {
            return "the security group \(group.id)"
        }
        return user(ofSecurityGroup: SecurityGroupRecord.defaultID(of: vpc.id))
    }
}

extension Account {
    /// What EC2 calls a zone in every account, whichever letter it has there.
    func id(ofZone name: String) -> String { "use1-az\((zones.firstIndex(of: name) ?? 0) + 1)" }
}
