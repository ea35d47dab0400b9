// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation
internal import PostgresWire
internal import ProxyCore

/// A temporary access key with all that is to be known of it. The client has it, sealed, and shows it with every call: so nobody
/// stores it, and every control plane of the region takes it. In front of that is what engines and proxies need, a `KeySession`.
struct SessionToken: Codable, Sendable {
    private static let context = "session-token"

    var accessKeyId: String
    var secretAccessKey: String
    /// Nil in those of earlier versions.
    var issued: Timestamp?
    var expires: Timestamp
    /// The unique identifier of the user or the role; nil: the first key's session.
    var identity: String?
    /// Of a role's session.
    var sessionName: String?
    /// Policies that limit the session, as they were given and by their ARNs.
    var policy: IAMPolicy?
    var policyARNs: [String] = []

    private var isLimited: Bool { policy != nil || !policyARNs.isEmpty }

    init(identity: String?, sessionName: String? = nil, seconds: Int) {
        accessKeyId = "ASIA" + RandomText.capitals(16)
        secretAccessKey = RandomText.letters(40)
        let now = Timestamp.now
        issued = now
        expires = Timestamp(seconds: now.seconds + Int64(seconds))
        self.identity = identity
        self.sessionName = sessionName
    }

    /// Nil for a text that this region has not given out.
    init?(_ text: String, _ box: SecretBox) {
        let rest = text.dropFirst(KeySession(token: text)?.prefix.count ?? 0)
        guard let sealed = Data(base64Encoded: String(rest)), let json = try? box.open(sealed, context: Self.context),
            let token = try? JSONDecoder().decode(SessionToken.self, from: Data(json.utf8))
        else { return nil }
        self = token
    }

    private func sealed(_ box: SecretBox) throws -> String {
        let json = String(decoding: try JSONEncoder().encode(self), as: UTF8.self)
        return try box.seal(json, context: Self.context).base64EncodedString()
    }

    /// The policies that limit it; nil: there are none. One that is gone allows nothing.
    func limits(in state: DesiredState, _ account: Account) -> [IAMPolicy]? {
        guard isLimited else { return nil }
        return (policy.map { [$0] } ?? []) + policyARNs.compactMap { state.policy($0, account) }
    }

    /// As STS answers. Engines and proxies know nothing of a session's limits, so one that has any gets a key that they do not take.
    func credentials(_ callers: Callers) throws -> AWSValue {
        var (token, prefix) = (self, "")
        if !isLimited {
            let parent = callers.parentKey(of: identity)
            let session = KeySession(parent: parent.id, expires: expires.seconds)
            token.secretAccessKey = session.secret(of: accessKeyId, from: Secret(parent.secret)).reveal()
            prefix = session.prefix
        }
        return [
            "AccessKeyId": .string(accessKeyId), "SecretAccessKey": .string(token.secretAccessKey),
            "SessionToken": .string(prefix + (try token.sealed(callers.box))), "Expiration": .timestamp(expires),
        ]
    }
}
