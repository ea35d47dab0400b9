// SPDX-License-Identifier: Apache-2.0

package import NetworkModel

/// A security group of EC2, as somebody asked for it: which clients those accept that are in it.
package struct SecurityGroupRecord: StateRecord {
    package static let kind = "securityGroup"

    /// What a rule is about; no two of a group's are about the same.
    package struct Traffic: Codable, Equatable, Sendable {
        /// Where it comes from, or goes to.
        package enum Peer: Codable, Equatable, Sendable {
            case addresses(AddressRange)
            /// The members of the group with an identifier.
            case group(String)
        }

        package var isEgress: Bool
        /// `tcp`, `udp`, `icmp`, `icmpv6`, the number of another one, or `-1` for all.
        package var ipProtocol: String
        /// Of ICMP the type and the code. -1: all of them, and what protocols without ports have.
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

    /// There used to be the default VPC alone.
    package static func upgrade(_ fields: inout [String: Any]) { fields["vpc"] = fields["vpc"] ?? VPCRecord.defaultID }
}

extension SecurityGroupRecord.Traffic {
    static let allProtocols = "-1"

    /// All that comes from anywhere, or goes there.
    static func all(isEgress: Bool) -> Self {
        Self(isEgress: isEgress, ipProtocol: allProtocols, fromPort: -1, toPort: -1, peer: .addresses(.allIPv4))
    }

    /// The addresses whose connections to a TCP port it lets in; nil: nobody's.
    ///
    /// A rule whose source is a group lets nobody in: its members are clusters and proxies, and no clients. The way of a
    /// proxy to its cluster is no matter of groups.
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
    static func make(_ traffic: SecurityGroupRecord.Traffic, description: String? = nil, tags: [Tag] = []) -> Self {
        Self(id: EC2Resource.rule.newID(), traffic: traffic, description: description, tags: tags)
    }
}

extension SecurityGroupRecord {
    static let defaultName = "default"
    /// That of the default VPC.
    static let defaultID = defaultID(of: VPCRecord.defaultID)

    /// Of the group that a VPC is made with.
    static func defaultID(of vpc: String) -> String { "sg-\(vpc.suffix(17))" }

    var isDefault: Bool { id == Self.defaultID(of: vpc) }

    /// The default group of a new VPC. As AWS's, it lets in its own members, and so no client.
    static func standard(of vpc: String) -> SecurityGroupRecord {
        let id = defaultID(of: vpc)
        var members = Traffic.all(isEgress: false)
        members.peer = .group(id)
        return SecurityGroupRecord(
            id: id, vpc: vpc, name: defaultName, description: standard.description,
            rules: [.make(members), .make(.all(isEgress: true))], tags: [])
    }

    /// The default group of the default VPC, as it is until somebody changes it: unlike AWS's, it lets everybody in.
    static let standard = SecurityGroupRecord(
        id: defaultID, vpc: VPCRecord.defaultID, name: defaultName, description: "default VPC security group",
        rules: [
            Rule(id: "sgr-00000000000000000", traffic: .all(isEgress: false)),
            Rule(id: "sgr-00000000000000001", traffic: .all(isEgress: true)),
        ], tags: [])
}

extension DesiredState {
    /// The default group is there without being stored.
    func securityGroup(_ id: String) -> SecurityGroupRecord? {
        securityGroups[id] ?? (id == SecurityGroupRecord.defaultID ? .standard : nil)
    }

    /// A name alone is that of a group in the default VPC.
    func defaultVPCGroup(named name: String) -> SecurityGroupRecord? {
        allSecurityGroups.first { $0.name == name && $0.vpc == VPCRecord.defaultID }
    }

    /// By identifier.
    var allSecurityGroups: [SecurityGroupRecord] {
        let standard = [SecurityGroupRecord.defaultID: SecurityGroupRecord.standard]
        return securityGroups.merging(standard) { stored, _ in stored }.values.sorted { $0.id < $1.id }
    }

    /// The addresses whose connections to a TCP port one of the groups lets in; nil: everybody's.
    package func allowedClients(of groups: [String], at port: Int) -> [AddressRange]? {
        let rules = groups.compactMap(securityGroup).flatMap(\.rules)
        let ranges = Set(rules.compactMap { $0.traffic.clients(at: port) })
        return ranges.contains(.allIPv4) ? nil : ranges.sorted { "\($0)" < "\($1)" }
    }

    /// What is in a group, or has a rule that names it; nil: nothing.
    func user(ofSecurityGroup id: String) -> String? {
        if let member = vpcMembers.first(where: { $0.securityGroups.contains(id) }) { return member.name }
        let others = securityGroups.values.filter { $0.id != id }
        return others.first { $0.rules.contains { $0.traffic.peer == .group(id) } }.map { "a rule of \($0.id)" }
    }

    /// Before there were groups every text was the name of one, and everybody was let in. Those names stand for the
    /// default group.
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
