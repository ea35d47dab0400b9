// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// Operations that users, groups and roles share: create, look up, rename and delete.
extension IAMService {
    static let identityHandlers: [String: Handler] = {
        var handlers: [String: Handler] = [:]
        for kind in Kind.allCases {
            let noun = kind.noun
            handlers["Create\(noun)"] = { try await $0.create(kind, $1) }
            handlers["List\(noun)s"] = { try $0.list(kind, $1) }
            handlers["Delete\(noun)"] = { try await $0.delete(kind, $1) }
            guard kind != .group else { continue }
            handlers["Get\(noun)"] = { try $0.get(kind, $1) }
            handlers["Tag\(noun)"] = { try await $0.tag(kind, $1) }
            handlers["Untag\(noun)"] = { try await $0.untag(kind, $1) }
            handlers["List\(noun)Tags"] = { service, input in
                let tags = try service.identity(kind, input, in: service.keeper.state).tags
                return try service.page(tags, as: "Tags", input, key: \.key, AWSValue.init(tag:))
            }
        }
        return handlers
    }()

    /// The quota for each kind.
    private static let counts: [Kind: Int] = [.user: 5000, .group: 300, .role: 1000]

    func identity(_ kind: Kind, _ input: Input, in state: DesiredState) throws(AWSError) -> IdentityRecord {
        let name = try input.required("\(kind.noun)Name")
        guard let found = state.identity(kind, name) else { throw missing(kind.rawValue, name) }
        return found
    }

    /// Updates the identity that a call names.
    @discardableResult
    func change(
        _ kind: Kind, _ input: Input, _ body: @escaping @Sendable (inout IdentityRecord, DesiredState) throws -> Void
    ) async throws -> IdentityRecord {
        try await keeper.update { state in
            var identity = try identity(kind, input, in: state)
            try body(&identity, state)
            state.identities[identity.id] = identity
            return identity
        }
    }

    private func create(_ kind: Kind, _ input: Input) async throws -> AWSValue {
        try input.refuse(["PermissionsBoundary"])
        var made = IdentityRecord(kind, try name(input, "\(kind.noun)Name", lengthMax: kind.nameLengthMax))
        made.path = try path(input) ?? "/"
        made.tags = try principalTags([], with: input)
        if kind == .role { try setTerms(of: &made, input) }
        let new = made
        try await keeper.update { state in
            try checkFree(new, in: state)
            let most = Self.counts[kind] ?? 0
            guard state.identities(kind).count < most else {
                throw overQuota("\(kind.noun)sPerAccount", most)
            }
            state.identities[new.id] = new
        }
        return [kind.noun: describe(new)]
    }

    private func checkFree(_ identity: IdentityRecord, in state: DesiredState) throws(AWSError) {
        guard state.identities[identity.id] == nil else {
            throw fault(
                "EntityAlreadyExistsException", "\(identity.type.noun) with name \(identity.name) already exists.")
        }
    }

    /// Changes the name or path of a user or group. References to it use its unique identifier.
    func rename(_ kind: Kind, _ input: Input) async throws -> AWSValue {
        let newName =
            try input.has("New\(kind.noun)Name")
            ? name(input, "New\(kind.noun)Name", lengthMax: kind.nameLengthMax) : nil
        let newPath = try path(input, "NewPath")
        try await keeper.update { state in
            var identity = try identity(kind, input, in: state)
            state.identities[identity.id] = nil
            identity.name = newName ?? identity.name
            identity.path = newPath ?? identity.path
            try checkFree(identity, in: state)
            state.identities[identity.id] = identity
        }
        return [:]
    }

    private func get(_ kind: Kind, _ input: Input) throws -> AWSValue {
        // The first key belongs to no user. In that case AWS returns the account.
        if kind == .user, !input.has("UserName") {
            return [
                "User": [
                    "UserId": .string(account.id), "Arn": .string(account.iamARN("root")),
                    "CreateDate": .timestamp(Timestamp(seconds: 0)),
                ]
            ]
        }
        let found = try identity(kind, input, in: keeper.state)
        guard !found.tags.isEmpty else { return [kind.noun: describe(found)] }
        let tags = AWSValue(tags: found.tags)
        return [kind.noun: describe(found).with(["Tags": tags])]
    }

    private func list(_ kind: Kind, _ input: Input) throws -> AWSValue {
        let prefix = input.string("PathPrefix") ?? "/"
        let found = keeper.state.identities(kind).filter { $0.path.hasPrefix(prefix) }
        return try page(found, as: "\(kind.noun)s", input, key: \.name, describe)
    }

    private func delete(_ kind: Kind, _ input: Input) async throws -> AWSValue {
        try await keeper.update { state in
            let identity = try identity(kind, input, in: state)
            let hasMembers = state.identities.values.contains { $0.groups.contains(identity.uniqueID) }
            let duties = [
                (!identity.keys.isEmpty, "delete access keys"), (!identity.policies.isEmpty, "delete policies"),
                (!identity.attached.isEmpty, "detach all policies"),
                (!identity.groups.isEmpty || hasMembers, "remove users from group"),
            ]
            if let duty = duties.first(where: \.0)?.1 {
                throw fault("DeleteConflictException", "Cannot delete entity, must \(duty) first.")
            }
            state.identities[identity.id] = nil
        }
        return [:]
    }

    private func tag(_ kind: Kind, _ input: Input) async throws -> AWSValue {
        try await change(kind, input) { identity, _ in identity.tags = try principalTags(identity.tags, with: input) }
        return [:]
    }

    /// Policies match tag keys in any case. If two differed only in case, a caller could pass `aws:RequestTag` with one
    /// and get the other as `aws:PrincipalTag`.
    private func principalTags(_ old: [Tag], with input: Input) throws(AWSError) -> [Tag] {
        let keys = try input.tags().map { $0.key.lowercased() }
        guard Set(keys).count == keys.count else {
            throw fault("InvalidInputException", "Duplicate tag keys found. Tag keys are not case-sensitive.")
        }
        return try tags(old.filter { !keys.contains($0.key.lowercased()) }, with: input)
    }

    private func untag(_ kind: Kind, _ input: Input) async throws -> AWSValue {
        let keys = Set((input.strings("TagKeys") ?? []).map { $0.lowercased() })
        try await change(kind, input) { identity, _ in identity.tags.removeAll { keys.contains($0.key.lowercased()) } }
        return [:]
    }

    /// Without tags, as in lists.
    func describe(_ identity: IdentityRecord) -> AWSValue {
        let noun = identity.type.noun
        var fields: [String: AWSValue] = [
            "Path": .string(identity.path), "\(noun)Name": .string(identity.name),
            "\(noun)Id": .string(identity.uniqueID), "Arn": .string(identity.arn(account)),
            "CreateDate": .timestamp(identity.created),
        ]
        if let trust = identity.trust {
            fields["AssumeRolePolicyDocument"] = Self.encoded(trust)
            fields["MaxSessionDuration"] = .integer(Int64(identity.sessionSecondsMax))
            fields["Description"] = identity.description.map { .string($0) }
        }
        return .structure(fields)
    }
}
