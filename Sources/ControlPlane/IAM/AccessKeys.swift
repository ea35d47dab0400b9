// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import ClientText
internal import Crypto
internal import Files
package import Foundation
internal import Keyring

/// What a client needs to reach the region: kept in a file that only its owner can read.
package struct AccessKeys: Codable, Sendable, Equatable {
    package var endpoint: String
    /// The endpoint for other machines; nil if they cannot reach the API.
    package var networkEndpoint: String?
    package var accessKeyId: String
    package var secretAccessKey: String
    package var region: String
    package var account: String
    /// Seals secrets of the desired state; 32 bytes.
    package var sealingKey: Data
    /// Users' keys and policies as earlier versions stored them. They are now part of the desired state.
    fileprivate(set) var users: [User]?
    fileprivate(set) var policies: [String: IAMPolicy]?

    /// An additional access key and its owner.
    struct User: Codable, Sendable, Equatable {
        var name: String
        var accessKeyId: String
        var secretAccessKey: String
    }

    package static func make(endpoint: String, region: String = Account().region) -> AccessKeys {
        let (id, secret, account) = (makeID(), makeSecret(), Account(region: region))
        return AccessKeys(
            endpoint: endpoint, accessKeyId: id, secretAccessKey: secret, region: account.region, account: account.id,
            sealingKey: Data((0..<32).map { _ in UInt8.random(in: .min ... .max) }), users: nil, policies: nil)
    }

    static func makeID() -> String { "AKIA" + RandomText.base32(16) }

    static func makeSecret() -> String { RandomText.alphanumerics(40) }

    /// The same for all control planes of a region, and no secret.
    var fingerprint: String { Array(SHA256.hash(data: Data("fingerprint".utf8) + sealingKey)).hexadecimal }

    /// A copy without the users and policies, which have moved to the desired state.
    package var withoutUsers: AccessKeys {
        var keys = self
        (keys.users, keys.policies) = (nil, nil)
        return keys
    }

    package static func load(_ path: String) throws -> AccessKeys? {
        guard let data = try PrivateFile.read(path) else { return nil }
        do { return try JSONDecoder().decode(AccessKeys.self, from: data) } catch {
            throw ControlError("\(path) is damaged", remedy: "restore it from a host or a backup")
        }
    }

    /// Names and values for a shell's `export`.
    ///
    /// - Parameter endpoint: the value of either `endpoint` or `networkEndpoint`
    package func environment(at endpoint: String) -> [(name: String, value: String)] {
        [
            ("AWS_ENDPOINT_URL", endpoint), ("AWS_ACCESS_KEY_ID", accessKeyId),
            ("AWS_SECRET_ACCESS_KEY", secretAccessKey), ("AWS_DEFAULT_REGION", region), ("AWS_REGION", region),
            ("AWS_ACCOUNT_ID", account),
        ]
    }
}

package typealias AccessKeyFile = SettingsFile<AccessKeys>

extension SettingsFile where Settings == AccessKeys {
    package convenience init(path: String) throws {
        try self.init(path: path) {
            guard let keys = try AccessKeys.load(path) else {
                throw ControlError("there are no access keys in \(path)", remedy: "start the region with `borealis up`")
            }
            return keys
        }
    }

    /// Keys that are not backed by a file.
    package convenience init(_ keys: AccessKeys) throws { try self.init(path: nil) { keys } }
}

extension StateKeeper {
    /// Migrates the users of earlier versions, once. Users without a policy keep full access.
    package func takeOver(_ keys: AccessKeys, _ box: SecretBox) async throws {
        let names = Set((keys.users ?? []).map(\.name) + (keys.policies ?? [:]).keys)
        guard !names.isEmpty, state.migrations[MigrationRecord.users.id] == nil else { return }
        try await update { state in
            for name in names.sorted() {
                // Old names may differ only in case.
                let isTaken = state.identities[IdentityRecord.id(.user, name)] != nil
                var user = IdentityRecord(.user, isTaken ? "\(name)-2" : name)
                AccessKeyService.set(keys.policies?[name], of: &user)
                user.keys = try (keys.users ?? []).filter { $0.name == name }.map { key in
                    let secret = try box.seal(key.secretAccessKey, context: key.accessKeyId)
                    return IdentityRecord.Key(id: key.accessKeyId, secret: secret, created: .now)
                }
                state.identities[user.id] = user
            }
            state.migrations[MigrationRecord.users.id] = .users
        }
    }
}
