// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import NetworkModel

/// EC2's representations of rules: individually, or grouped by protocol and port range in `IpPermissions`.
extension EC2Service {
    typealias Rule = SecurityGroupRecord.Rule
    typealias Traffic = SecurityGroupRecord.Traffic

    /// The named protocols, keyed by the numbers that are accepted as synonyms.
    private static let protocols = ["1": "icmp", "6": "tcp", "17": "udp", "58": "icmpv6"]

    // MARK: - Reading

    /// Builds rules from `IpPermissions`, or from the top-level parameters that describe a single rule.
    func rules(_ input: Input, isEgress: Bool, in state: DesiredState) throws(AWSError) -> [Rule] {
        var rules: [Rule] = []
        for permission in input.structures("IpPermissions") ?? [Self.single(input)] {
            let before = rules.count
            func add(_ peer: Traffic.Peer, _ source: Input) throws(AWSError) {
                let traffic = try Self.traffic(permission, isEgress: isEgress, peer)
                guard !rules.contains(where: { $0.traffic == traffic }) else {
                    throw .invalidValue("The same permission must not appear multiple times")
                }
                rules.append(.make(traffic, description: try description(source)))
            }
            for range in permission.structures("IpRanges") ?? [] {
                try add(Self.range(range.string("CidrIp"), isIPv4: true), range)
            }
            for range in permission.structures("Ipv6Ranges") ?? [] {
                try add(Self.range(range.string("CidrIpv6"), isIPv4: false), range)
            }
            for pair in permission.structures("UserIdGroupPairs") ?? [] {
                try add(.group(group(pair, in: state).id), pair)
            }
            if let list = permission.structures("PrefixListIds")?.first {
                throw Self.noList(list.string("PrefixListId"))
            }
            guard rules.count > before else {
                throw .missingParameter("IpRanges, Ipv6Ranges or UserIdGroupPairs in each of IpPermissions")
            }
        }
        return rules
    }

    /// Converts the top-level parameters for a single source into an `IpPermissions` entry.
    private static func single(_ input: Input) -> Input {
        guard let name = input.string("SourceSecurityGroupName") else {
            var fields: [String: AWSValue] = [:]
            for name in ["IpProtocol", "FromPort", "ToPort"] { fields[name] = input.raw(name) }
            if let range = input.string("CidrIp") { fields["IpRanges"] = [["CidrIp": .string(range)]] }
            return Input(.structure(fields))
        }
        return Input(["IpProtocol": "-1", "UserIdGroupPairs": [["GroupName": .string(name)]]])
    }

    /// Parses the traffic of a modified rule from a `SecurityGroupRuleRequest`.
    func traffic(_ input: Input, isEgress: Bool, in state: DesiredState) throws(AWSError) -> Traffic {
        let peer: Traffic.Peer
        if let range = input.string("CidrIpv4") {
            peer = try Self.range(range, isIPv4: true)
        } else if let range = input.string("CidrIpv6") {
            peer = try Self.range(range, isIPv4: false)
        } else if let id = input.string("ReferencedGroupId") {
            peer = .group(try group(id, in: state).id)
        } else if let list = input.string("PrefixListId") {
            throw Self.noList(list)
        } else {
            throw .missingParameter("CidrIpv4, CidrIpv6 or ReferencedGroupId")
        }
        return try Self.traffic(input, isEgress: isEgress, peer)
    }

    private static func traffic(
        _ input: Input, isEgress: Bool, _ peer: Traffic.Peer
    ) throws(AWSError) -> Traffic {
        let text = try input.required("IpProtocol").lowercased()
        let name = text == "all" ? Traffic.allProtocols : protocols[text] ?? text
        let (from, to) = (input.integer("FromPort"), input.integer("ToPort"))
        var traffic = Traffic(isEgress: isEgress, ipProtocol: name, fromPort: -1, toPort: -1, peer: peer)
        switch name {
        case "tcp", "udp":
            guard let from, let to, 0 <= from, from <= to, to <= 65535 else {
                throw .invalidValue("Must specify both from and to ports with TCP/UDP, from 0 to 65535.")
            }
            (traffic.fromPort, traffic.toPort) = (from, to)
        case "icmp", "icmpv6":
            (traffic.fromPort, traffic.toPort) = (from ?? -1, to ?? -1)
            guard (-1...255).contains(traffic.fromPort), (-1...255).contains(traffic.toPort) else {
                throw .invalidValue("The ICMP type and code must be from 0 to 255, or -1 for all.")
            }
        case Traffic.allProtocols: break
        default:
            guard let number = Int(name), (0...255).contains(number) else {
                throw .invalidValue(
                    "Invalid value '\(text.prefix(50))' for IP protocol: use tcp, udp, icmp, icmpv6, a number or -1.")
            }
        }
        return traffic
    }

    private static func range(_ text: String?, isIPv4: Bool) throws(AWSError) -> Traffic.Peer {
        let text = text ?? ""
        guard text.contains("/"), let range = AddressRange(text), range.isIPv4 == isIPv4 else {
            throw .invalidValue("CIDR block \(text.prefix(100)) is malformed: use the form 10.0.0.0/8.")
        }
        return .addresses(range)
    }

    private static func noList(_ id: String?) -> AWSError {
        AWSError("InvalidPrefixListID.NotFound", "There is no prefix list \(id ?? "") in this region.")
    }

    func description(_ input: Input) throws(AWSError) -> String? {
        try input.has("Description") ? text(input, "Description") : nil
    }

    // MARK: - Writing

    /// Rules as `IpPermissions`.
    func permissions(_ rules: [Rule]) -> AWSValue {
        let scopes = Dictionary(grouping: rules) { rule in
            [rule.traffic.ipProtocol, "\(rule.traffic.fromPort)", "\(rule.traffic.toPort)"]
        }
        return .list(scopes.sorted { $0.key.lexicographicallyPrecedes($1.key) }.map { permission($0.value) })
    }

    /// - Parameter rules: at least one, all with the same protocol and port range
    private func permission(_ rules: [Rule]) -> AWSValue {
        let traffic = rules[0].traffic
        var fields: [String: AWSValue] = ["IpProtocol": .string(traffic.ipProtocol), "PrefixListIds": []]
        for (list, member) in [("IpRanges", "CidrIp"), ("Ipv6Ranges", "CidrIpv6"), ("UserIdGroupPairs", "GroupId")] {
            fields[list] = .list(rules.filter { $0.traffic.peer.list == list }.map { source(of: $0, as: member) })
        }
        if Self.protocols.values.contains(traffic.ipProtocol) {
            fields["FromPort"] = .integer(Int64(traffic.fromPort))
            fields["ToPort"] = .integer(Int64(traffic.toPort))
        }
        return .structure(fields)
    }

    private func source(of rule: Rule, as member: String) -> AWSValue {
        var fields: [String: AWSValue] = [member: .string(rule.traffic.peer.text)]
        fields["Description"] = rule.description.map(AWSValue.string)
        if case .group = rule.traffic.peer { fields["UserId"] = .string(account.id) }
        return .structure(fields)
    }

    /// A rule as `SecurityGroupRule`.
    func describe(_ rule: Rule, of group: SecurityGroupRecord) -> AWSValue {
        var fields = common(rule, of: group)
        fields["GroupOwnerId"] = .string(account.id)
        fields["SecurityGroupRuleArn"] = .string(arn(of: rule.id))
        fields["Tags"] = AWSValue(tags: rule.tags)
        if case .group(let id) = rule.traffic.peer {
            fields["ReferencedGroupInfo"] = ["GroupId": .string(id), "UserId": .string(account.id)]
        }
        return .structure(fields)
    }

    /// A rule as `RevokedSecurityGroupRule`.
    func describeRevoked(_ rule: Rule, of group: SecurityGroupRecord) -> AWSValue {
        var fields = common(rule, of: group)
        if case .group(let id) = rule.traffic.peer { fields["ReferencedGroupId"] = .string(id) }
        return .structure(fields)
    }

    private func common(_ rule: Rule, of group: SecurityGroupRecord) -> [String: AWSValue] {
        var fields: [String: AWSValue] = [
            "SecurityGroupRuleId": .string(rule.id), "GroupId": .string(group.id),
            "IsEgress": .boolean(rule.traffic.isEgress), "IpProtocol": .string(rule.traffic.ipProtocol),
            "FromPort": .integer(Int64(rule.traffic.fromPort)), "ToPort": .integer(Int64(rule.traffic.toPort)),
        ]
        fields["Description"] = rule.description.map(AWSValue.string)
        switch rule.traffic.peer {
        case .addresses(let range): fields[range.isIPv4 ? "CidrIpv4" : "CidrIpv6"] = .string("\(range)")
        case .group: break
        }
        return fields
    }
}

extension SecurityGroupRecord.Traffic.Peer {
    /// The list in `IpPermissions` that holds this kind of peer.
    var list: String {
        switch self {
        case .addresses(let range): range.isIPv4 ? "IpRanges" : "Ipv6Ranges"
        case .group: "UserIdGroupPairs"
        }
    }

    var text: String {
        switch self {
        case .addresses(let range): "\(range)"
        case .group(let id): id
        }
    }
}
