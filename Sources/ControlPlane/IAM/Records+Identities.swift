// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
package import Foundation

/// An IAM user, group or role, and its permissions.
package struct IdentityRecord: StateRecord {
    package static let kind = "identity"

    package enum Kind: String, Codable, Sendable, CaseIterable {
        case user, group, role

        /// The kind as spelled in API calls, such as `User`.
        var noun: String { rawValue.prefix(1).uppercased() + rawValue.dropFirst() }
        var nameLengthMax: Int { self == .group ? 128 : 64 }
        /// The prefix of this kind's unique identifiers.
        var prefix: String {
            switch self {
            case .user: "AIDA"
            case .group: "AGPA"
            case .role: "AROA"
            }
        }
    }

    /// An access key of a user.
    package struct Key: Codable, Equatable, Sendable {
        package var id: String
        /// Sealed with `id` as the context.
        package var secret: Data
        package var created: Timestamp
        package var isActive = true
    }

    package var type: Kind
    package var name: String
    /// A later identity with the same name gets a different ID.
    package var uniqueID: String
    /// Begins and ends with a slash.
    package var path = "/"
    package var created: Timestamp
    package var tags: [Tag] = []
    /// Inline policies, by their names.
    package var policies: [String: IAMPolicy] = [:]
    /// ARNs of managed policies, in the order in which they were attached.
    package var attached: [String] = []
    /// Only users have keys.
    package var keys: [Key] = []
    /// The unique identifiers of a user's groups.
    package var groups: [String] = []
    /// A role's policy that says who may assume it.
    package var trust: String?
    package var description: String?
    /// A role's maximum session duration.
    package var sessionSecondsMax = 3600

    package var id: String { Self.id(type, name) }

    /// Names are unique within a kind, ignoring case.
    static func id(_ type: Kind, _ name: String) -> String { "\(type.rawValue):\(name.lowercased())" }

    init(_ type: Kind, _ name: String) {
        self.type = type
        self.name = name
        uniqueID = type.prefix + RandomText.base32(17)
        created = .now
    }

    func arn(_ account: Account) -> String { account.iamARN("\(type.rawValue)\(path)\(name)") }
}

/// A customer managed policy, which is attached to users, groups and roles by its ARN.
package struct ManagedPolicyRecord: StateRecord {
    package static let kind = "managedPolicy"

    package struct Version: Codable, Equatable, Sendable {
        package var number: Int
        package var created: Timestamp
        package var policy: IAMPolicy

        var id: String { "v\(number)" }
    }

    package var name: String
    package var uniqueID: String
    package var path: String
    package var description: String?
    package var created: Timestamp
    package var updated: Timestamp
    package var tags: [Tag]
    /// The oldest first.
    package var versions: [Version]
    /// The number of the default version, which is the one in effect.
    package var standard: Int
    /// Version numbers are never reused.
    package var lastVersion: Int

    package var id: String { name.lowercased() }

    var current: Version? { versions.first { $0.number == standard } }

    func arn(_ account: Account) -> String { account.iamARN("policy\(path)\(name)") }
}

/// Records that the users of earlier versions have been migrated from the access key file, so that another control
/// plane's stale copy of that file cannot restore users who were deleted since.
package struct MigrationRecord: StateRecord {
    package static let kind = "migration"
    static let users = MigrationRecord(id: "users")

    package var id: String
}

extension Account {
    func iamARN(_ resource: String) -> String { "arn:aws:iam::\(id):\(resource)" }
}

extension DesiredState {
    func identity(_ type: IdentityRecord.Kind, _ name: String) -> IdentityRecord? {
        identities[IdentityRecord.id(type, name)].flatMap { $0.name == name ? $0 : nil }
    }

    func identity(withID uniqueID: String) -> IdentityRecord? {
        identities.values.first { $0.uniqueID == uniqueID }
    }

    func identities(_ type: IdentityRecord.Kind) -> [IdentityRecord] {
        identities.values.filter { $0.type == type }.sorted { $0.name < $1.name }
    }

    /// The user who owns an access key, if the key is active.
    func user(ofKey id: String) -> (user: IdentityRecord, key: IdentityRecord.Key)? {
        for identity in identities.values {
            if let key = identity.keys.first(where: { $0.id == id }) { return key.isActive ? (identity, key) : nil }
        }
        return nil
    }

    func managedPolicy(_ arn: String, _ account: Account) -> ManagedPolicyRecord? {
        let name = arn.split(separator: "/").last.map { $0.lowercased() } ?? ""
        return managedPolicies[name].flatMap { $0.arn(account) == arn ? $0 : nil }
    }

    /// The current document of a customer managed or AWS managed policy.
    func policy(_ arn: String, _ account: Account) -> IAMPolicy? {
        AWSManagedPolicy.all[arn]?.policy ?? managedPolicy(arn, account)?.current?.policy
    }

    /// All policies that apply to an identity, including those of its groups.
    func policies(of identity: IdentityRecord, _ account: Account) -> [IAMPolicy] {
        let groups = identity.groups.compactMap { self.identity(withID: $0) }
        return ([identity] + groups).flatMap { one in
            one.policies.sorted { $0.key < $1.key }.map(\.value) + one.attached.compactMap { policy($0, account) }
        }
    }
}
