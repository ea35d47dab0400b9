// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
package import Foundation

/// A Secrets Manager secret with its current, previous and pending values, all sealed.
package struct SecretRecord: StateRecord {
    package static let kind = "secret"
    /// AWS's alias for the default key of secrets. No other key is supported for them here.
    static let defaultKey = "alias/aws/secretsmanager"

    package struct Version: Codable, Equatable, Sendable {
        /// The `VersionId`, which the client may choose.
        package var id: String
        /// The sealed text. Binary values are Base64-encoded before sealing.
        package var value: Data
        package var isBinary: Bool
        package var created: Timestamp
    }

    /// The name, in the case it was given in.
    package var id: String
    /// The six letters after the name in the ARN, which distinguish a recreated secret from its predecessor.
    package var suffix: String
    package var description: String?
    /// `defaultKey` or its ARN, if the client named it. Terraform expects to read back what it wrote.
    package var key: String?
    /// `AWSCURRENT`; nil until a value was put.
    package var current: Version?
    /// `AWSPREVIOUS`.
    package var previous: Version?
    /// `AWSPENDING`: the value that becomes current when the rotation completes.
    package var pending: Version?
    /// The interval at which the managing service rotates the secret; nil if rotation is off.
    package var rotationDays: Int?
    /// The interval as `rate(N days)`, if it was given in that form.
    package var rotationSchedule: String?
    package var created: Timestamp
    package var changed: Timestamp
    /// The scheduled deletion time. The secret is unreadable as soon as deletion is requested.
    package var deletion: Timestamp?
    package var tags: [Tag]

    package func arn(_ account: Account) -> String {
        account.arn(in: "secretsmanager", "secret:\(id)-\(suffix)")
    }

    /// The service that created and manages the secret: the part of the name before `!`, which other names cannot
    /// contain.
    var owningService: String? { id.firstIndex(of: "!").map { String(id[..<$0]) } }

    /// Its versions, each with its stage.
    var versions: [(stage: String, version: Version)] {
        let all: [(String, Version?)] = [
            ("AWSCURRENT", current), ("AWSPREVIOUS", previous), ("AWSPENDING", pending),
        ]
        return all.compactMap { stage, version in version.map { (stage: stage, version: $0) } }
    }

    /// When its next value is due; nil: never.
    var nextRotation: Timestamp? {
        guard let rotationDays, let current else { return nil }
        return Timestamp(seconds: current.created.seconds + Int64(rotationDays) * 86400)
    }

    var lastRotation: Timestamp? { rotationDays != nil && previous != nil ? current?.created : nil }
}

extension DesiredState {
    /// Finds a secret by name or by ARN, with or without the ARN's random suffix.
    func secret(_ name: String, _ account: Account) -> SecretRecord? {
        // Full ARNs first: a secret named `db-AbCdEf` has the full ARN of `db` as its partial one.
        secrets[name] ?? secret(withARN: name, account)
            ?? secrets.values.first { $0.arn(account).dropLast($0.suffix.utf8.count + 1) == name }
    }

    func secret(withARN arn: String, _ account: Account) -> SecretRecord? {
        secrets.values.first { $0.arn(account) == arn }
    }

    func expiredSecrets(now: Timestamp) -> [SecretRecord] {
        secrets.values.filter { $0.deletion.map { $0 <= now } ?? false }
    }

    /// Removes the secrets whose deletion time has passed.
    mutating func forgetSecrets(now: Timestamp) {
        for secret in expiredSecrets(now: now) { secrets[secret.id] = nil }
    }
}

/// The credentials in a secret, in RDS's format: a JSON object with `username` and `password`.
struct SecretLogin: Codable, Equatable {
    var username: String
    var password: String
}

extension SecretLogin {
    init?(_ secret: SecretRecord, _ box: SecretBox, _ account: Account) {
        guard secret.deletion == nil, let version = secret.current,
            let text = try? box.open(version.value, context: secret.arn(account)),
            let login = try? JSONDecoder().decode(SecretLogin.self, from: Data(text.utf8)), !login.username.isEmpty
        else { return nil }
        self = login
    }
}
