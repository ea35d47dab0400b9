// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// Tags of security groups and of their rules. The VPC and its subnets have none.
extension EC2Service {
    static let tagHandlers: [String: Handler] = [
        "CreateTags": { service, input in
            let added = try input.tags()
            return try await service.changeTags(input) { $0.merging(added) }
        },
        "DeleteTags": { service, input in
            guard let named = input.structures("Tags") else { return try await service.changeTags(input) { _ in [] } }
            return try await service.changeTags(input) { tags in
                tags.filter { tag in
                    // Without a value it goes whatever that is.
                    !named.contains { $0.string("Key") == tag.key && $0.string("Value") ?? tag.value == tag.value }
                }
            }
        },
        "DescribeTags": { try $0.describeTags($1) },
    ]

    static let groupType = "security-group"
    static let ruleType = "security-group-rule"

    private static func type(ofID id: String) -> String { id.hasPrefix("sgr-") ? ruleType : groupType }

    /// Of a group or a rule.
    func arn(of id: String) -> String { account.ec2ARN("\(Self.type(ofID: id))/\(id)") }

    func tags(of id: String, in groups: [SecurityGroupRecord]) -> [Tag] {
        let rule = groups.flatMap(\.rules).first { $0.id == id }
        return groups.first { $0.id == id }?.tags ?? rule?.tags ?? []
    }

    /// Those that something new is to have.
    func tags(for type: String, _ input: Input) throws(AWSError) -> [Tag] {
        var tags: [Tag] = []
        for specification in input.structures("TagSpecifications") ?? [] {
            let wanted = specification.string("ResourceType") ?? ""
            guard wanted == type else {
                throw .invalidValue(
                    "'\(wanted.prefix(100))' is not a valid taggable resource type for this operation: it is \(type).")
            }
            tags += try specification.tags()
        }
        return tags
    }

    private func changeTags(
        _ input: Input, _ change: @escaping @Sendable ([Tag]) -> [Tag]
    ) async throws -> AWSValue {
        let ids = input.strings("Resources") ?? []
        try await keeper.update { state in
            for id in ids { try changeTags(of: id, change, in: &state) }
        }
        return [:]
    }

    private func changeTags(
        of id: String, _ change: ([Tag]) -> [Tag], in state: inout DesiredState
    ) throws(AWSError) {
        let found = state.allSecurityGroups.first { $0.id == id || $0.rules.contains { $0.id == id } }
        guard var group = found else {
            throw AWSError("InvalidID", "The ID '\(id.prefix(100))' is not that of a security group or a rule of one.")
        }
        if group.id == id {
            group.tags = try checked(change(group.tags))
        } else {
            for index in group.rules.indices where group.rules[index].id == id {
                group.rules[index].tags = try checked(change(group.rules[index].tags))
            }
        }
        state.securityGroups[group.id] = group
    }

    private func checked(_ tags: [Tag]) throws(AWSError) -> [Tag] {
        guard tags.count <= Quota.tagsPerResource else { throw AWSError("TagLimitExceeded", TagChange.tooMany) }
        return tags
    }

    private struct Tagging {
        let resource: String
        let tag: Tag
        var id: String { "\(resource)/\(tag.key)" }
    }

    private func describeTags(_ input: Input) throws -> AWSValue {
        let tagged = keeper.state.allSecurityGroups.flatMap { group in
            [(group.id, group.tags)] + group.rules.map { ($0.id, $0.tags) }
        }
        let all = tagged.flatMap { id, tags in tags.map { Tagging(resource: id, tag: $0) } }
        let filters = try EC2Filters<Tagging>(
            input,
            [
                "key": { [$0.tag.key] }, "value": { [$0.tag.value] }, "resource-id": { [$0.resource] },
                "resource-type": { [Self.type(ofID: $0.resource)] },
            ]
        ) { [$0.tag] }
        return try page(all.filter(filters.admits).sorted { $0.id < $1.id }, as: "Tags", input, id: \.id) { found in
            [
                "Key": .string(found.tag.key), "Value": .string(found.tag.value),
                "ResourceId": .string(found.resource), "ResourceType": .string(Self.type(ofID: found.resource)),
            ]
        }
    }
}
