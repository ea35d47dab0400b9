// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// Tags. Every resource except the default VPC and its subnets can have them.
extension EC2Service {
    static let tagHandlers: [String: Handler] = [
        "CreateTags": { service, input in
            let added = try input.tags()
            return try await service.changeTags(input) { $0.merging(added) }
        },
        "DeleteTags": { service, input in
            guard input.has("Tags") else { return try await service.changeTags(input) { _ in [] } }
            let named = try input.structures("Tags", countMax: Quota.tagsPerResource).map {
                (key: $0.string("Key"), value: $0.string("Value"))
            }
            return try await service.changeTags(input) { tags in
                tags.filter { tag in
                    // If no value is given, the tag is deleted regardless of its value.
                    !named.contains { $0.key == tag.key && $0.value ?? tag.value == tag.value }
                }
            }
        },
        "DescribeTags": { try $0.describeTags($1) },
    ]

    /// The tags requested for a new resource.
    func tags(for type: EC2Resource, _ input: Input) throws(AWSError) -> [Tag] {
        var tags: [Tag] = []
        for specification in input.structures("TagSpecifications") ?? [] {
            let wanted = specification.string("ResourceType") ?? ""
            guard wanted == type.rawValue else {
                throw .invalidValue(
                    "'\(wanted.prefix(100))' is not a valid taggable resource type for this operation: "
                        + "use \(type.rawValue)."
                )
            }
            guard tags.isEmpty else {
                throw .invalidValue("A resource type can appear only once in TagSpecifications.")
            }
            tags = try specification.tags()
        }
        return tags
    }

    private func changeTags(
        _ input: Input, _ change: @escaping @Sendable ([Tag]) -> [Tag]
    ) async throws -> AWSValue {
        let ids = Set(try input.strings("Resources", countMax: 1000)).sorted()
        try await keeper.update { state in
            let old = state.ec2Tags
            for id in ids {
                guard let tags = old[id].map(change) else {
                    throw AWSError("InvalidID", "The ID '\(id.prefix(100))' does not identify a taggable resource.")
                }
                guard tags.count <= Quota.tagsPerResource else { throw AWSError("TagLimitExceeded", TagChange.tooMany) }
                state.setEC2Tags(tags, of: id)
            }
        }
        return [:]
    }

    private struct Tagging {
        let resource: String
        let tag: Tag
        var id: String { "\(resource)/\(tag.key)" }
        var type: String { EC2Resource(id: resource).rawValue }
    }

    private func describeTags(_ input: Input) throws -> AWSValue {
        let all = keeper.state.ec2Tags.flatMap { id, tags in tags.map { Tagging(resource: id, tag: $0) } }
        let filters = try EC2Filters<Tagging>(
            input,
            [
                "key": { [$0.tag.key] }, "value": { [$0.tag.value] }, "resource-id": { [$0.resource] },
                "resource-type": { [$0.type] },
            ]
        ) { [$0.tag] }
        return try page(all.filter(filters.admits), as: "Tags", input, id: \.id) { found in
            [
                "Key": .string(found.tag.key), "Value": .string(found.tag.value),
                "ResourceId": .string(found.resource), "ResourceType": .string(found.type),
            ]
        }
    }
}
