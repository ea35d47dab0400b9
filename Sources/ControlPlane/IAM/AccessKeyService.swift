// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol

/// Serves `borealis access-key`: a view of IAM users as keys and permissions, in which each change is atomic.
///
/// Only the first key may call it, regardless of policies. A user created here without a policy gets full access
/// through the attached AWS policy `AdministratorAccess`, not through a special rule.
package struct AccessKeyService: AWSService {
    /// The inline policy that `borealis access-key` sets.
    static let policyName = "access-key"

    let model = ServiceModel(
        table: """
            service access-key
            protocol json 1.0
            version 1
            signing access-key
            target AccessKey
            operation ListUsers - Users -
            operation CreateKey CreateKeyRequest Key -
            operation Delete DeleteRequest - -
            operation GetPolicy UserRequest Policy -
            operation SetPolicy SetPolicyRequest - -
            structure Users users:UserList!
            list UserList User member
            structure User name:s! keys:KeyList! rights:s!
            list KeyList s member
            structure CreateKeyRequest userName:s! policy:s
            structure Key accessKeyId:s! secretAccessKey:s!* rights:s!
            structure DeleteRequest keyOrUser:s!
            structure UserRequest userName:s!
            structure Policy policy:s!
            structure SetPolicyRequest userName:s! policy:s
            """)
    let callers: Callers

    package init(callers: Callers) { self.callers = callers }

    func perform(_ operation: String, _ input: Input, caller: SignatureV4.Signer) async throws -> AWSValue {
        guard let principal = callers.principal(of: caller), principal.kind == .account, !principal.isTemporary else {
            throw AWSError(
                "AccessDeniedException", "Only the region's first key can perform this operation.", status: 403)
        }
        return try await perform(operation, input)
    }

    /// Performs a call without checking the caller.
    package func perform(_ operation: String, _ input: AWSValue) async throws -> AWSValue {
        try await perform(operation, Input(input))
    }

    private func perform(_ operation: String, _ input: Input) async throws -> AWSValue {
        switch operation {
        case "ListUsers":
            let state = callers.keeper.state
            let users = state.identities(.user).map { user -> AWSValue in
                [
                    "name": .string(user.name), "keys": AWSValue(user.keys.map(\.id)),
                    "rights": .string(rights(of: user, in: state)),
                ]
            }
            return ["users": .list(users)]
        case "CreateKey": return try await createKey(input)
        case "Delete": return try await delete(input.required("keyOrUser"))
        case "GetPolicy":
            let name = try input.required("userName")
            let state = callers.keeper.state
            let user = try user(name, in: state)
            guard let policy = user.policies[Self.policyName] else {
                throw Self.missing(
                    "\(name) has no policy set by `borealis access-key`, and may do \(rights(of: user, in: state))")
            }
            return ["policy": .string(policy.text)]
        case "SetPolicy":
            let policy = try Self.policy(input)
            try await callers.keeper.update { state in
                var user = try user(input.required("userName"), in: state)
                Self.set(policy, of: &user)
                state.identities[user.id] = user
            }
            return [:]
        default: throw AWSError.notImplemented("There is no operation \(operation).")
        }
    }

    private static func missing(_ message: String) -> AWSError {
        AWSError("ResourceNotFoundException", message, status: 404)
    }

    private func user(_ name: String, in state: DesiredState) throws(AWSError) -> IdentityRecord {
        guard let user = state.identity(.user, name) else {
            throw Self.missing(
                name == "root" ? "the first key has no policy: it has full access" : "there is no user \(name)")
        }
        return user
    }

    private static func policy(_ input: Input) throws(AWSError) -> IAMPolicy? {
        guard let text = input.string("policy") else { return nil }
        do throws(IAMPolicy.Invalid) { return try IAMPolicy(text) } catch {
            throw .invalidValue("the policy is not valid: \(error)")
        }
    }

    /// A nil policy grants full access.
    static func set(_ policy: IAMPolicy?, of user: inout IdentityRecord) {
        user.policies[policyName] = policy
        user.attached.removeAll { $0 == AWSManagedPolicy.administrator }
        if policy == nil { user.attached.append(AWSManagedPolicy.administrator) }
    }

    /// A short summary of a user's permissions, for listings.
    private func rights(of user: IdentityRecord, in state: DesiredState) -> String {
        let policies = state.policies(of: user, callers.account)
        if policies.isEmpty { return "nothing" }
        let everything = AWSManagedPolicy.all[AWSManagedPolicy.administrator]?.policy
        return policies.allSatisfy { $0 == everything } ? "everything" : "what policies allow"
    }

    private func createKey(_ input: Input) async throws -> AWSValue {
        let (policy, made) = (try Self.policy(input), try NewAccessKey(callers.box))
        return try await callers.keeper.update { state in
            let name = try input.required("userName")
            let found = state.identity(.user, name)
            guard found != nil || state.identities[IdentityRecord.id(.user, name)] == nil else {
                throw AWSError.invalidValue("an existing user's name differs from \(name) only in case")
            }
            var user = found ?? IdentityRecord(.user, name)
            guard user.keys.count < Quota.keysPerUser else {
                throw AWSError.invalidValue(
                    "\(name) already has the maximum of \(Quota.keysPerUser) keys: delete one first")
            }
            if found == nil || policy != nil { Self.set(policy, of: &user) }
            user.keys.append(made.key)
            state.identities[user.id] = user
            return [
                "accessKeyId": .string(made.key.id), "secretAccessKey": .string(made.secret),
                "rights": .string(rights(of: user, in: state)),
            ]
        }
    }

    /// Deletes the key with this identifier, or else the user with this name, including its keys and policies.
    private func delete(_ name: String) async throws -> AWSValue {
        guard name != callers.keys.current.accessKeyId else {
            throw AWSError.invalidValue("\(name) is the first key, which cannot be deleted")
        }
        try await callers.keeper.update { state in
            if let user = state.identities.values.first(where: { $0.keys.contains { $0.id == name } }) {
                state.identities[user.id]?.keys.removeAll { $0.id == name }
            } else if let user = state.identity(.user, name) {
                state.identities[user.id] = nil
            } else {
                throw Self.missing("there is no access key or user \(name)")
            }
        }
        return [:]
    }
}
