// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// Managed policies: customer managed ones, with up to five versions, and the read-only AWS managed ones.
extension IAMService {
    static let managedPolicyHandlers: [String: Handler] = [
        "CreatePolicy": { try await $0.createPolicy($1) },
        "GetPolicy": { service, input in
            let (arn, state) = (try input.required("PolicyArn"), service.keeper.state)
            if let policy = AWSManagedPolicy.all[arn] { return ["Policy": service.describe(policy, in: state)] }
            let policy = try service.managed(input, in: state)
            return ["Policy": service.describe(policy, in: state).with(["Tags": AWSValue(tags: policy.tags)])]
        },
        "ListPolicies": { try $0.listPolicies($1) },
        "DeletePolicy": { try await $0.deletePolicy($1) },
        "CreatePolicyVersion": { try await $0.createVersion($1) },
        "GetPolicyVersion": { try $0.getVersion($1) },
        "ListPolicyVersions": { service, input in
            if AWSManagedPolicy.all[try input.required("PolicyArn")] != nil {
                return ["Versions": [awsVersion], "IsTruncated": false]
            }
            let policy = try service.managed(input, in: service.keeper.state)
            return try service.page(policy.versions, as: "Versions", input, key: \.id) {
                describe($0, of: policy)
            }
        },
        "DeletePolicyVersion": { service, input in
            try await service.changePolicy(input) { policy in
                let version = try service.version(input, of: policy)
                guard version.number != policy.standard else {
                    throw service.fault("DeleteConflictException", "Cannot delete the default version of a policy.")
                }
                policy.versions.removeAll { $0.number == version.number }
            }
            return [:]
        },
        "SetDefaultPolicyVersion": { service, input in
            try await service.changePolicy(input) { $0.standard = try service.version(input, of: $0).number }
            return [:]
        },
        "TagPolicy": { service, input in
            try await service.changePolicy(input) { $0.tags = try service.tags($0.tags, with: input) }
            return [:]
        },
        "UntagPolicy": { service, input in
            let keys = Set(input.strings("TagKeys") ?? [])
            try await service.changePolicy(input) { $0.tags.removeAll { keys.contains($0.key) } }
            return [:]
        },
        "ListPolicyTags": { service, input in
            try service.page(
                service.managed(input, in: service.keeper.state).tags, as: "Tags", input, key: \.key,
                AWSValue.init(tag:))
        },
        "ListEntitiesForPolicy": { service, input in
            let (arn, state) = (try input.required("PolicyArn"), service.keeper.state)
            var answer: [String: AWSValue] = ["IsTruncated": false]
            let isBoundary = input.string("PolicyUsageFilter") == "PermissionsBoundary"
            let path = input.string("PathPrefix") ?? "/"
            for kind in Kind.allCases {
                let isWanted = !isBoundary && [nil, kind.noun].contains(input.string("EntityFilter"))
                answer["Policy\(kind.noun)s"] = .list(
                    state.identities(kind).filter { isWanted && $0.attached.contains(arn) && $0.path.hasPrefix(path) }
                        .map {
                            .structure(["\(kind.noun)Name": .string($0.name), "\(kind.noun)Id": .string($0.uniqueID)])
                        })
            }
            return .structure(answer)
        },
    ]

    private static let sizeMax = 6144
    private static let policiesMax = 1500
    private static let awsVersion: AWSValue = [
        "VersionId": "v1", "IsDefaultVersion": true, "CreateDate": .timestamp(Timestamp(seconds: 0)),
    ]

    /// The customer managed policy that `PolicyArn` names.
    private func managed(_ input: Input, in state: DesiredState) throws(AWSError) -> ManagedPolicyRecord {
        let arn = try input.required("PolicyArn")
        guard AWSManagedPolicy.all[arn] == nil else {
            throw AWSError("AccessDenied", "Policy \(arn) is managed by AWS and cannot be modified.", status: 403)
        }
        guard let found = state.managedPolicy(arn, account) else {
            throw fault("NoSuchEntityException", "Policy \(arn.prefix(200)) was not found.")
        }
        return found
    }

    private func changePolicy<Result: Sendable>(
        _ input: Input, _ body: @escaping @Sendable (inout ManagedPolicyRecord) throws -> Result
    ) async throws -> Result {
        try await keeper.update { state in
            var policy = try managed(input, in: state)
            let result = try body(&policy)
            policy.updated = .now
            state.managedPolicies[policy.id] = policy
            return result
        }
    }

    private func version(
        _ input: Input, of policy: ManagedPolicyRecord
    ) throws(AWSError) -> ManagedPolicyRecord.Version {
        let id = try input.required("VersionId")
        guard let found = policy.versions.first(where: { $0.id == id }) else {
            throw fault(
                "NoSuchEntityException", "Policy \(policy.arn(account)) version \(id.prefix(50)) does not exist.")
        }
        return found
    }

    /// Parses `PolicyDocument` and enforces its size limit.
    private func document(_ input: Input) throws(AWSError) -> IAMPolicy {
        let policy = try policy(input.required("PolicyDocument"))
        guard Self.size(policy.text) <= Self.sizeMax else {
            throw overQuota("PolicySize", Self.sizeMax)
        }
        return policy
    }

    private func createPolicy(_ input: Input) async throws -> AWSValue {
        let now = Timestamp.now
        let policy = ManagedPolicyRecord(
            name: try name(input, "PolicyName"), uniqueID: "ANPA" + RandomText.base32(17),
            path: try path(input) ?? "/",
            description: input.nonEmpty("Description"), created: now, updated: now,
            tags: try input.tags(), versions: [.init(number: 1, created: now, policy: try document(input))],
            standard: 1,
            lastVersion: 1)
        return try await keeper.update { state in
            guard state.managedPolicies[policy.id] == nil else {
                throw fault(
                    "EntityAlreadyExistsException",
                    "A policy called \(policy.name) already exists. Duplicate names are not allowed.")
            }
            guard state.managedPolicies.count < Self.policiesMax else {
                throw overQuota("PoliciesPerAccount", Self.policiesMax)
            }
            state.managedPolicies[policy.id] = policy
            return ["Policy": describe(policy, in: state)]
        }
    }

    private func deletePolicy(_ input: Input) async throws -> AWSValue {
        try await keeper.update { state in
            let policy = try managed(input, in: state)
            let arn = policy.arn(account)
            guard !state.identities.values.contains(where: { $0.attached.contains(arn) }) else {
                throw fault("DeleteConflictException", "Cannot delete a policy attached to entities.")
            }
            guard policy.versions.count == 1 else {
                throw fault(
                    "DeleteConflictException",
                    "This policy has more than one version. Before you delete a policy, you must delete the policy's versions. "
                        + "The default version is deleted with the policy.")
            }
            state.managedPolicies[policy.id] = nil
        }
        return [:]
    }

    private func createVersion(_ input: Input) async throws -> AWSValue {
        let document = try document(input)
        let isDefault = input.boolean("SetAsDefault") == true
        return try await changePolicy(input) { policy in
            guard policy.versions.count < Quota.versionsPerPolicy else {
                throw fault(
                    "LimitExceededException",
                    "A managed policy can have up to \(Quota.versionsPerPolicy) versions. Before you create a new version, you "
                        + "must delete an existing version.")
            }
            policy.lastVersion += 1
            let version = ManagedPolicyRecord.Version(
                number: policy.lastVersion, created: .now, policy: document)
            policy.versions.append(version)
            if isDefault { policy.standard = version.number }
            return ["PolicyVersion": Self.describe(version, of: policy)]
        }
    }

    private func getVersion(_ input: Input) throws -> AWSValue {
        if let policy = AWSManagedPolicy.all[try input.required("PolicyArn")] {
            guard input.string("VersionId") == "v1" else { throw missing("policy version", policy.name) }
            let document = ["Document": Self.encoded(policy.policy.text)]
            return ["PolicyVersion": Self.awsVersion.with(document)]
        }
        let policy = try managed(input, in: keeper.state)
        let version = try version(input, of: policy)
        let document = ["Document": Self.encoded(version.policy.text)]
        return ["PolicyVersion": Self.describe(version, of: policy).with(document)]
    }

    private func listPolicies(_ input: Input) throws -> AWSValue {
        let (state, scope) = (keeper.state, input.string("Scope") ?? "All")
        let prefix = input.string("PathPrefix") ?? "/"
        var found: [AWSValue] = []
        if scope != "AWS" {
            found += state.managedPolicies.values.filter { $0.path.hasPrefix(prefix) }.map { describe($0, in: state) }
        }
        if scope != "Local" {
            found += AWSManagedPolicy.all.values.filter { $0.path.hasPrefix(prefix) }.map { describe($0, in: state) }
        }
        if input.boolean("OnlyAttached") == true { found.removeAll { $0["AttachmentCount"]?.integer == 0 } }
        return try page(found, as: "Policies", input, key: { $0["Arn"]?.string ?? "" }, { $0 })
    }

    // MARK: - Answers

    private static func describe(
        _ version: ManagedPolicyRecord.Version, of policy: ManagedPolicyRecord
    ) -> AWSValue {
        [
            "VersionId": .string(version.id), "IsDefaultVersion": .boolean(version.number == policy.standard),
            "CreateDate": .timestamp(version.created),
        ]
    }

    private func describe(_ policy: ManagedPolicyRecord, in state: DesiredState) -> AWSValue {
        var fields = common(policy.name, policy.arn(account), policy.path, policy.description, in: state)
        fields["PolicyId"] = .string(policy.uniqueID)
        fields["DefaultVersionId"] = .string("v\(policy.standard)")
        fields["CreateDate"] = .timestamp(policy.created)
        fields["UpdateDate"] = .timestamp(policy.updated)
        return .structure(fields)
    }

    private func describe(_ policy: AWSManagedPolicy, in state: DesiredState) -> AWSValue {
        var fields = common(policy.name, policy.arn, policy.path, policy.description, in: state)
        fields["DefaultVersionId"] = "v1"
        return .structure(fields)
    }

    private func common(
        _ name: String, _ arn: String, _ path: String, _ description: String?, in state: DesiredState
    ) -> [String: AWSValue] {
        var fields: [String: AWSValue] = [
            "PolicyName": .string(name), "Arn": .string(arn), "Path": .string(path), "IsAttachable": true,
            "AttachmentCount": .integer(Int64(state.identities.values.count { $0.attached.contains(arn) })),
            "PermissionsBoundaryUsageCount": 0,
        ]
        fields["Description"] = description.map { .string($0) }
        return fields
    }
}
