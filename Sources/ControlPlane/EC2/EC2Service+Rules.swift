// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// Security group rules. Egress rules are stored and reported but have no effect.
extension EC2Service {
    static let ruleHandlers: [String: Handler] = [
        "AuthorizeSecurityGroupIngress": { try await $0.authorize($1, isEgress: false) },
        "AuthorizeSecurityGroupEgress": { try await $0.authorize($1, isEgress: true) },
        "RevokeSecurityGroupIngress": { try await $0.revoke($1, isEgress: false) },
        "RevokeSecurityGroupEgress": { try await $0.revoke($1, isEgress: true) },
        "ModifySecurityGroupRules": { try await $0.modifyRules($1) },
        "UpdateSecurityGroupRuleDescriptionsIngress": { try await $0.describeAnew($1, isEgress: false) },
        "UpdateSecurityGroupRuleDescriptionsEgress": { try await $0.describeAnew($1, isEgress: true) },
        "DescribeSecurityGroupRules": { try $0.describeRules($1) },
    ]

    private static let notFound = "InvalidSecurityGroupRuleId.NotFound"
    private static let noRule = AWSError(
        "InvalidPermission.NotFound", "The specified rule does not exist in this security group.")

    private func authorize(_ input: Input, isEgress: Bool) async throws -> AWSValue {
        let tags = try tags(for: .rule, input)
        return try await keeper.update { state in
            var group = try group(input, in: state)
            var added = try rules(input, isEgress: isEgress, in: state)
            for index in added.indices {
                added[index].tags = tags
                try check(added[index].traffic, isNewIn: group.rules)
            }
            group.rules += added
            guard group.rules.count(where: { $0.traffic.isEgress == isEgress }) <= Quota.rulesPerSecurityGroup else {
                throw AWSError(
                    "RulesPerSecurityGroupLimitExceeded",
                    "The maximum number of rules per security group, \(Quota.rulesPerSecurityGroup), has been reached.")
            }
            state.securityGroups[group.id] = group
            return ["Return": true, "SecurityGroupRules": .list(added.map { describe($0, of: group) })]
        }
    }

    private func check(_ traffic: Traffic, isNewIn rules: [Rule]) throws(AWSError) {
        guard rules.contains(where: { $0.traffic == traffic }) else { return }
        throw AWSError(
            "InvalidPermission.Duplicate",
            "the specified rule \"peer: \(traffic.peer.text), \(traffic.ipProtocol.uppercased()), "
                + "from port: \(traffic.fromPort), to port: \(traffic.toPort), ALLOW\" already exists")
    }

    /// As on AWS, unknown rules fail the call, except in the default VPC, where the response lists them.
    private func revoke(_ input: Input, isEgress: Bool) async throws -> AWSValue {
        try await keeper.update { state in
            var group = try group(input, in: state)
            let known = group.rules.filter { $0.traffic.isEgress == isEgress }
            let revoked: [Rule]
            var unknown: [Rule] = []
            if let ids = input.strings("SecurityGroupRuleIds"), !ids.isEmpty {
                revoked = try named("SecurityGroupRuleIds", input, among: known, id: \.id, else: Self.notFound)
            } else {
                let wanted = try rules(input, isEgress: isEgress, in: state)
                revoked = known.filter { rule in wanted.contains { $0.traffic == rule.traffic } }
                unknown = wanted.filter { rule in !known.contains { $0.traffic == rule.traffic } }
            }
            guard unknown.isEmpty || group.vpc == VPCRecord.defaultID else { throw Self.noRule }
            group.rules.removeAll(where: revoked.contains)
            state.securityGroups[group.id] = group
            return [
                "Return": true, "UnknownIpPermissions": permissions(unknown),
                "RevokedSecurityGroupRules": .list(revoked.map { describeRevoked($0, of: group) }),
            ]
        }
    }

    private func modifyRules(_ input: Input) async throws -> AWSValue {
        try await keeper.update { state in
            var group = try group(input, in: state)
            for update in input.structures("SecurityGroupRules") ?? [] {
                guard let wanted = update.structure("SecurityGroupRule") else {
                    throw AWSError.missingParameter("SecurityGroupRule")
                }
                let index = try index(of: update, in: group)
                let rule = group.rules.remove(at: index)
                let traffic = try traffic(wanted, isEgress: rule.traffic.isEgress, in: state)
                guard traffic.peer.list == rule.traffic.peer.list else {
                    throw AWSError.invalidValue(
                        "The source type of \(rule.id) cannot be changed: revoke the rule and authorize a new one.")
                }
                try check(traffic, isNewIn: group.rules)
                var changed = rule
                changed.traffic = traffic
                changed.description = try description(wanted)
                group.rules.insert(changed, at: index)
            }
            state.securityGroups[group.id] = group
            return ["Return": true]
        }
    }

    /// The index of the rule that `SecurityGroupRuleId` names.
    private func index(of input: Input, in group: SecurityGroupRecord) throws(AWSError) -> Int {
        let id = input.string("SecurityGroupRuleId") ?? ""
        guard let index = group.rules.firstIndex(where: { $0.id == id }) else {
            throw AWSError(Self.notFound, "The security group rule ID '\(id.prefix(100))' does not exist")
        }
        return index
    }

    private func describeAnew(_ input: Input, isEgress: Bool) async throws -> AWSValue {
        try await keeper.update { state in
            var group = try group(input, in: state)
            if let descriptions = input.structures("SecurityGroupRuleDescriptions"), !descriptions.isEmpty {
                for item in descriptions {
                    let index = try index(of: item, in: group)
                    group.rules[index].description = try description(item)
                }
            } else {
                for wanted in try rules(input, isEgress: isEgress, in: state) {
                    guard let index = group.rules.firstIndex(where: { $0.traffic == wanted.traffic }) else {
                        throw Self.noRule
                    }
                    group.rules[index].description = wanted.description
                }
            }
            state.securityGroups[group.id] = group
            return ["Return": true]
        }
    }

    private struct Found {
        let group: SecurityGroupRecord
        let rule: Rule
    }

    private func describeRules(_ input: Input) throws -> AWSValue {
        let all = keeper.state.allSecurityGroups.flatMap { group in
            group.rules.map { Found(group: group, rule: $0) }
        }
        let wanted = try named("SecurityGroupRuleIds", input, among: all, id: \.rule.id, else: Self.notFound)
        let filters = try EC2Filters<Found>(
            input, ["group-id": { [$0.group.id] }, "security-group-rule-id": { [$0.rule.id] }], tags: \.rule.tags)
        return try page(wanted.filter(filters.admits), as: "SecurityGroupRules", input, id: \.rule.id) {
            describe($0.rule, of: $0.group)
        }
    }
}
