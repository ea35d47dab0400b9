// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// Stubs for unsupported features that clients query before deleting an identity, and account-level queries.
extension IAMService {
    static let unsupportedHandlers: [String: Handler] = [
        "ListAccountAliases": none("AccountAliases"),
        "ListInstanceProfiles": none("InstanceProfiles"),
        "ListInstanceProfilesForRole": none("InstanceProfiles", of: .role),
        "ListMFADevices": none("MFADevices"),
        "ListVirtualMFADevices": none("VirtualMFADevices"),
        "ListSSHPublicKeys": none("SSHPublicKeys"),
        "ListSigningCertificates": none("Certificates"),
        "ListServiceSpecificCredentials": { service, input in
            if input.has("UserName") { _ = try service.identity(.user, input, in: service.keeper.state) }
            return ["ServiceSpecificCredentials": []]
        },
        "GetLoginProfile": noProfile, "DeleteLoginProfile": noProfile,
        "GetAccountSummary": { service, _ in
            let state = service.keeper.state
            let counts = [
                "Users": state.identities(.user).count, "Groups": state.identities(.group).count,
                "Roles": state.identities(.role).count, "Policies": state.managedPolicies.count,
                "AccessKeysPerUserQuota": Quota.keysPerUser, "GroupsPerUserQuota": Quota.groupsPerUser,
                "AttachedPoliciesPerUserQuota": Quota.policiesPerIdentity,
                "VersionsPerPolicyQuota": Quota.versionsPerPolicy, "MFADevices": 0, "InstanceProfiles": 0,
                "AccountMFAEnabled": 0, "AccountAccessKeysPresent": 1,
            ]
            return ["SummaryMap": .structure(counts.mapValues { .integer(Int64($0)) })]
        },
    ]

    /// Returns an empty list, provided that the named identity exists.
    private static func none(_ member: String, of kind: Kind = .user) -> Handler {
        { service, input in
            if input.has("\(kind.noun)Name") { _ = try service.identity(kind, input, in: service.keeper.state) }
            return .structure([member: [], "IsTruncated": false])
        }
    }

    private static let noProfile: Handler = { service, input in
        let user = try service.identity(.user, input, in: service.keeper.state)
        throw service.fault("NoSuchEntityException", "Login Profile for User \(user.name) cannot be found.")
    }
}
