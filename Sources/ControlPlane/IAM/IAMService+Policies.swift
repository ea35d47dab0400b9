// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// The policies that users, groups and roles have: inline ones of their own, and managed ones that are attached.
extension IAMService {
    static let policyHandlers: [String: Handler] = {
        var handlers: [String: Handler] = [:]
        for kind in Kind.allCases {
            let noun = kind.noun
            handlers["Put\(noun)Policy"] = { try await $0.putPolicy(kind, $1) }
            handlers["Get\(noun)Policy"] = { try $0.getPolicy(kind, $1) }
            handlers["Delete\(noun)Policy"] = { try await $0.deletePolicy(kind, $1) }
            handlers["List\(noun)Policies"] = { service, input in
                let names = try service.identity(kind, input, in: service.keeper.state).policies.keys
                return try service.page(Array(names), as: "PolicyNames", input, key: { $0 }, AWSValue.string)
            }
            handlers["Attach\(noun)Policy"] = { try await $0.attach(kind, $1) }
            handlers["Detach\(noun)Policy"] = { try await $0.detach(kind, $1) }
            handlers["ListAttached\(noun)Policies"] = { service, input in
                let attached = try service.identity(kind, input, in: service.keeper.state).attached
                return try service.page(attached, as: "AttachedPolicies", input, key: { $0 }) { arn in
                    [
                        "PolicyName": .string(arn.split(separator: "/").last.map(String.init) ?? ""),
                        "PolicyArn": .string(arn),
                    ]
                }
            }
        }
        return handlers
    }()

    /// The limit on the total size of an identity's inline policies, excluding whitespace.
    private static let sizes: [Kind: Int] = [.user: 2048, .group: 5120, .role: 10240]

    static func size(_ document: String) -> Int { document.unicodeScalars.count { !$0.properties.isWhitespace } }

    private func putPolicy(_ kind: Kind, _ input: Input) async throws -> AWSValue {
        let name = try name(input, "PolicyName")
        let policy = try policy(input.required("PolicyDocument"))
        try await change(kind, input) { identity, _ in
            identity.policies[name] = policy
            let most = Self.sizes[kind] ?? 0
            guard identity.policies.values.reduce(0, { $0 + Self.size($1.text) }) <= most else {
                throw fault(
                    "LimitExceededException",
                    "Maximum policy size of \(most) bytes exceeded for \(kind.rawValue) \(identity.name)")
            }
        }
        return [:]
    }

    private func noPolicy(_ kind: Kind, _ name: String) -> AWSError {
        missing("\(kind.rawValue) policy", name)
    }

    private func getPolicy(_ kind: Kind, _ input: Input) throws -> AWSValue {
        let identity = try identity(kind, input, in: keeper.state)
        let name = try input.required("PolicyName")
        guard let policy = identity.policies[name] else { throw noPolicy(kind, name) }
        return .structure([
            "\(kind.noun)Name": .string(identity.name), "PolicyName": .string(name),
            "PolicyDocument": Self.encoded(policy.text),
        ])
    }

    private func deletePolicy(_ kind: Kind, _ input: Input) async throws -> AWSValue {
        let name = try input.required("PolicyName")
        try await change(kind, input) { identity, _ in
            guard identity.policies.removeValue(forKey: name) != nil else { throw noPolicy(kind, name) }
        }
        return [:]
    }

    // MARK: - Attached policies

    private func attach(_ kind: Kind, _ input: Input) async throws -> AWSValue {
        let arn = try input.required("PolicyArn")
        try await change(kind, input) { identity, state in
            guard state.policy(arn, account) != nil else {
                throw fault("NoSuchEntityException", "Policy \(arn.prefix(200)) does not exist or is not attachable.")
            }
            guard !identity.attached.contains(arn) else { return }
            guard identity.attached.count < Quota.policiesPerIdentity else {
                throw overQuota("PoliciesPer\(kind.noun)", Quota.policiesPerIdentity)
            }
            identity.attached.append(arn)
        }
        return [:]
    }

    private func detach(_ kind: Kind, _ input: Input) async throws -> AWSValue {
        let arn = try input.required("PolicyArn")
        try await change(kind, input) { identity, _ in
            guard let index = identity.attached.firstIndex(of: arn) else {
                throw fault("NoSuchEntityException", "Policy \(arn.prefix(200)) was not found.")
            }
            identity.attached.remove(at: index)
        }
        return [:]
    }
}
