// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
package import Foundation

/// What a client needs to reach the region: kept in a file that only its owner can read.
package struct AccessKeys: Codable, Sendable, Equatable {
    package var endpoint: String
    /// The same for other machines; nil: they do not reach it.
    package var networkEndpoint: String?
    package var accessKeyId: String
    package var secretAccessKey: String
    package var region: String
    package var account: String
    /// Seals secrets of the desired state; 32 bytes.
    package var sealingKey: Data
    /// Further keys and policies of users, where earlier versions had them. Now they are in the desired state.
    fileprivate(set) var users: [User]?
    fileprivate(set) var policies: [String: IAMPolicy]?

    /// A further access key and who has it.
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

    static func makeID() -> String { "AKIA" + RandomText.capitals(16) }

    static func makeSecret() -> String { RandomText.letters(40) }

    /// Without what the desired state has taken over.
    package var withoutUsers: AccessKeys {
        var keys = self
        (keys.users, keys.policies) = (nil, nil)
        return keys
    }

    package static func load(_ path: String) throws -> AccessKeys? {
        guard let data = FileManager.default.contents(atPath: path) else { return nil }
        do { return try JSONDecoder().decode(AccessKeys.self, from: data) } catch {
            throw ControlError("\(path) is damaged", remedy: "restore it from a backup, or remove it for new keys")
        }
    }

    /// Name and value, for a shell's `export`.
    ///
    /// - Parameter endpoint: one of the two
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

    /// Keys that are in no file.
    package convenience init(_ keys: AccessKeys) throws { try self.init(path: nil) { keys } }
}

extension StateKeeper {
    /// Takes over the users of earlier versions, once. Who had no policy may still do everything.
    package func takeOver(_ keys: AccessKeys, _ box: SecretBox) async throws {
        let names = Set((keys.users ?? []).map(\.name) + (keys.policies ?? [:]).keys)
        guard !names.isEmpty, state.migrations[MigrationRecord.users.id] == nil else { return }
        try await update { state in
            for name in names.sorted() {
                // Names may have differed in their case alone.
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
