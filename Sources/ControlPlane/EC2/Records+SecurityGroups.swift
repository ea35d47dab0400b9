// SPDX-License-Identifier: Apache-2.0

package import NetworkModel

/// An EC2 security group, as configured. It determines which clients its members accept.
package struct SecurityGroupRecord: StateRecord {
    package static let kind = "securityGroup"

    /// The traffic that a rule matches. Unique among a group's rules.
    package struct Traffic: Codable, Equatable, Sendable {
        /// The source or destination.
        package enum Peer: Codable, Equatable, Sendable {
            case addresses(AddressRange)
            /// The members of the group with this identifier.
            case group(String)
        }

        package var isEgress: Bool
        /// `tcp`, `udp`, `icmp`, `icmpv6`, another protocol's number, or `-1` for all.
        package var ipProtocol: String
        /// For ICMP, the two ports are the type and code. -1 means all, and is also used for protocols without ports.
        package var fromPort: Int
        package var toPort: Int
        package var peer: Peer
    }

    package struct Rule: Codable, Equatable, Sendable {
        /// `sgr-` and 17 hexadecimal digits.
        package var id: String
        package var traffic: Traffic
        package var description: String?
        package var tags: [Tag] = []
    }

    /// `sg-` and 17 hexadecimal digits.
    package var id: String
    package var vpc: String
    package var name: String
    package var description: String
    package var rules: [Rule]
    package var tags: [Tag]

    /// Earlier versions had only the default VPC.
    package static func upgrade(_ fields: inout [String: Any]) { fields["vpc"] = fields["vpc"] ?? VPCRecord.defaultID }
}

extension SecurityGroupRecord.Traffic {
    static let allProtocols = "-1"

    /// All traffic from or to any address.
    static func all(isEgress: Bool) -> Self {
        Self(isEgress: isEgress, ipProtocol: allProtocols, fromPort: -1, toPort: -1, peer: .addresses(.allIPv4))
    }

    /// The addresses that the rule allows to connect to a TCP port; nil if it allows none.
    ///
    /// A rule whose source is a group allows none, because group members are clusters and proxies, not clients.
    /// Security groups do not apply to a proxy's connections to its cluster.
    func clients(at port: Int) -> AddressRange? {
        guard !isEgress, case .addresses(let range) = peer else { return nil }
        switch ipProtocol {
        case Self.allProtocols: return range
        case "tcp": return fromPort <= port && port <= toPort ? range : nil
        default: return nil
        }
    }
}

extension SecurityGroupRecord.Rule {
    static func make(_ traffic: SecurityGroupRecord.Traffic, description: String? = nil) -> Self {
        Self(id: EC2Resource.rule.newID(), traffic: traffic, description: description, tags: [])
    }
}

extension SecurityGroupRecord {
    static let defaultName = "default"
    /// The id of the default VPC's default group.
    static let defaultID = defaultID(of: VPCRecord.defaultID)

    /// The id of the group that is created with a VPC.
    static func defaultID(of vpc: String) -> String { "sg-\(vpc.suffix(17))" }

    var isDefault: Bool { id == Self.defaultID(of: vpc) }

    /// The default group of a new VPC. As on AWS, it allows only its own members, and therefore no clients.
    static func standard(of vpc: String) -> SecurityGroupRecord {
        let id = defaultID(of: vpc)
        var members = Traffic.all(isEgress: false)
        members.peer = .group(id)
        return SecurityGroupRecord(
            id: id, vpc: vpc, name: defaultName, description: standard.description,
            rules: [.make(members), .make(.all(isEgress: true))], tags: [])
    }

    /// The default VPC's default group until it is modified. Unlike on AWS, it allows all clients.
    static let standard = SecurityGroupRecord(
        id: defaultID, vpc: VPCRecord.defaultID, name: defaultName, description: "default VPC security group",
        rules: [
            Rule(id: "sgr-00000000000000000", traffic: .all(isEgress: false)),
            Rule(id: "sgr-00000000000000001", traffic: .all(isEgress: true)),
        ], tags: [])
}

extension DesiredState {
    /// The default group exists even if it is not stored.
    func securityGroup(_ id: String) -> SecurityGroupRecord? {
        securityGroups[id] ?? (id == SecurityGroupRecord.defaultID ? .standard : nil)
    }

    /// A bare name refers to a group in the default VPC.
    func defaultVPCGroup(named name: String) -> SecurityGroupRecord? {
        allSecurityGroups.first { $0.name == name && $0.vpc == VPCRecord.defaultID }
    }

    /// Sorted by identifier.
    var allSecurityGroups: [SecurityGroupRecord] {
        let standard = [SecurityGroupRecord.defaultID: SecurityGroupRecord.standard]
        return securityGroups.merging(standard) { stored, _ in stored }.values.sorted { $0.id < $1.id }
    }

    /// The addresses that any of the groups allows to connect to a TCP port; nil means all addresses.
    package func allowedClients(of groups: [String], at port: Int) -> [AddressRange]? {
        let rules = groups.compactMap(securityGroup).flatMap(\.rules)
        let ranges = Set(rules.compactMap { $0.traffic.clients(at: port) })
        return ranges.contains(.allIPv4) ? nil : ranges.sorted { "\($0)" < "\($1)" }
    }

    /// Describes a member of the group or a rule that references it; nil if the group is unused.
    func user(ofSecurityGroup id: String) -> String? {
        if let member = vpcMembers.first(where: { $0.securityGroups.contains(id) }) { return member.name }
        let others = securityGroups.values.filter { $0.id != id }
        return others.first { $0.rules.contains { $0.traffic.peer == .group(id) } }.map { "a rule of \($0.id)" }
    }

    /// Versions without security groups accepted any string as a group name and allowed all clients. Such names map to
    /// the default group.
    mutating func replaceUnknownSecurityGroups() {
        let known = Set(securityGroups.keys).union([SecurityGroupRecord.defaultID])
        func replaced(_ ids: [String]) -> [String] {
            let found = ids.filter(known.contains)
            return found.isEmpty ? [SecurityGroupRecord.defaultID] : found
        }
        for record in clusters.values { clusters[record.id]?.securityGroups = replaced(record.securityGroups) }
        for record in proxies.values { proxies[record.id]?.securityGroups = replaced(record.securityGroups) }
        for record in proxyEndpoints.values {
            proxyEndpoints[record.id]?.securityGroups = replaced(record.securityGroups)
        }
    }
}
