// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// Operations specific to one kind of identity: users' access keys, groups' members and roles' trust policies.
extension IAMService {
    static let userHandlers: [String: Handler] = [
        "UpdateUser": { try await $0.rename(.user, $1) },
        "CreateAccessKey": { try await $0.createKey($1) },
        "ListAccessKeys": { try $0.listKeys($1) },
        "UpdateAccessKey": { service, input in
            let status = try input.required("Status")
            guard ["Active", "Inactive"].contains(status) else {
                throw invalid("Value '\(status.prefix(50))' at 'status' must be Active or Inactive.")
            }
            return try await service.changeKey(input) { keys, index in keys[index].isActive = status == "Active" }
        },
        "DeleteAccessKey": { try await $0.changeKey($1) { keys, index in keys.remove(at: index) } },
    ]

    private func createKey(_ input: Input) async throws -> AWSValue {
        // A user is required: the account itself has only the first key.
        let name = try input.required("UserName")
        let made = try NewAccessKey(callers.box)
        try await change(.user, input) { user, _ in
            guard user.keys.count < Quota.keysPerUser else {
                throw overQuota("AccessKeysPerUser", Quota.keysPerUser)
            }
            user.keys.append(made.key)
        }
        return [
            "AccessKey": [
                "UserName": .string(name), "AccessKeyId": .string(made.key.id), "Status": "Active",
                "SecretAccessKey": .string(made.secret), "CreateDate": .timestamp(made.key.created),
            ]
        ]
    }

    private func listKeys(_ input: Input) throws -> AWSValue {
        // The first key appears only in its file and is never listed.
        guard input.has("UserName") else { return ["AccessKeyMetadata": [], "IsTruncated": false] }
        let user = try identity(.user, input, in: keeper.state)
        return try page(user.keys, as: "AccessKeyMetadata", input, key: \.id) { key in
            [
                "UserName": .string(user.name), "AccessKeyId": .string(key.id),
                "Status": key.isActive ? "Active" : "Inactive", "CreateDate": .timestamp(key.created),
            ]
        }
    }

    private func changeKey(
        _ input: Input, _ body: @escaping @Sendable (inout [IdentityRecord.Key], Int) -> Void
    ) async throws -> AWSValue {
        let id = try input.required("AccessKeyId")
        try await change(.user, input) { user, _ in
            guard let index = user.keys.firstIndex(where: { $0.id == id }) else {
                throw fault("NoSuchEntityException", "The Access Key with id \(id.prefix(128)) cannot be found.")
            }
            body(&user.keys, index)
        }
        return [:]
    }

    // MARK: - Groups

    static let groupHandlers: [String: Handler] = [
        "UpdateGroup": { try await $0.rename(.group, $1) },
        "GetGroup": { service, input in
            let state = service.keeper.state
            let group = try service.identity(.group, input, in: state)
            let members = state.identities(.user).filter { $0.groups.contains(group.uniqueID) }
            let answer = try service.page(members, as: "Users", input, key: \.name, service.describe)
            return answer.with(["Group": service.describe(group)])
        },
        "ListGroupsForUser": { service, input in
            let state = service.keeper.state
            let groups = try service.identity(.user, input, in: state).groups.compactMap { state.identity(withID: $0) }
            return try service.page(groups, as: "Groups", input, key: \.name, service.describe)
        },
        "AddUserToGroup": { service, input in
            try await service.change(.user, input) { user, state in
                let group = try service.identity(.group, input, in: state).uniqueID
                guard !user.groups.contains(group) else { return }
                guard user.groups.count < Quota.groupsPerUser else {
                    throw service.overQuota("GroupsPerUser", Quota.groupsPerUser)
                }
                user.groups.append(group)
            }
            return [:]
        },
        "RemoveUserFromGroup": { service, input in
            try await service.change(.user, input) { user, state in
                let group = try service.identity(.group, input, in: state)
                guard user.groups.contains(group.uniqueID) else {
                    throw service.missing("user in the group", user.name)
                }
                user.groups.removeAll { $0 == group.uniqueID }
            }
            return [:]
        },
    ]

    // MARK: - Roles

    private static let sessions = 3600...43200

    static let roleHandlers: [String: Handler] = [
        "UpdateRole": { service, input in
            try await service.change(.role, input) { role, _ in try service.setTerms(of: &role, input) }
            return [:]
        },
        "UpdateRoleDescription": { service, input in
            let role = try await service.change(.role, input) { role, _ in try service.setTerms(of: &role, input) }
            return ["Role": service.describe(role)]
        },
        "UpdateAssumeRolePolicy": { service, input in
            let document = try input.required("PolicyDocument")
            _ = try service.policy(document, kind: .trust)
            try await service.change(.role, input) { role, _ in role.trust = document }
            return [:]
        },
    ]

    /// Applies the role settings that a call specifies.
    func setTerms(of role: inout IdentityRecord, _ input: Input) throws(AWSError) {
        if let document = input.string("AssumeRolePolicyDocument") {
            _ = try policy(document, kind: .trust)
            role.trust = document
        }
        if let text = input.string("Description") {
            guard text.unicodeScalars.count <= 1000 else {
                throw Self.invalid("Description must be at most 1000 characters.")
            }
            role.description = text.isEmpty ? nil : text
        }
        if let seconds = input.integer("MaxSessionDuration") {
            guard Self.sessions.contains(seconds) else {
                throw Self.invalid("Value '\(seconds)' at 'maxSessionDuration' must be from 3600 to 43200.")
            }
            role.sessionSecondsMax = seconds
        }
    }
}

/// A newly created access key. This is the only time that its secret is revealed.
struct NewAccessKey: Sendable {
    let key: IdentityRecord.Key
    let secret: String

    init(_ box: SecretBox) throws {
        let (id, secret) = (AccessKeys.makeID(), AccessKeys.makeSecret())
        self.secret = secret
        key = IdentityRecord.Key(id: id, secret: try box.seal(secret, context: id), created: .now)
    }
}
