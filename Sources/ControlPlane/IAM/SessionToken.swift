// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import ClientText
internal import Foundation
internal import ProxyCore

/// A self-contained temporary access key. The client holds it in sealed form and presents it with every call, so it
/// needs no storage and every control plane of the region accepts it. The sealed part is prefixed with a `KeySession`
/// for engines and proxies.
struct SessionToken: Codable, Sendable {
    private static let context = "session-token"

    var accessKeyId: String
    var secretAccessKey: String
    /// Nil in tokens issued by earlier versions.
    var issued: Timestamp?
    var expires: Timestamp
    /// The unique identifier of the user or the role; nil: the first key's session.
    var identity: String?
    /// Set only for role sessions.
    var sessionName: String?
    /// The session policies: one inline, and managed ones by ARN.
    var policy: IAMPolicy?
    var policyARNs: [String] = []

    private var isLimited: Bool { policy != nil || !policyARNs.isEmpty }

    init(identity: String?, sessionName: String? = nil, seconds: Int) {
        accessKeyId = "ASIA" + RandomText.base32(16)
        secretAccessKey = RandomText.alphanumerics(40)
        let now = Timestamp.now
        issued = now
        expires = Timestamp(seconds: now.seconds + Int64(seconds))
        self.identity = identity
        self.sessionName = sessionName
    }

    /// Nil if this region did not issue the token.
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

    /// The session policies; nil if there are none. A deleted policy allows nothing.
    func limits(in state: DesiredState, _ account: Account) -> [IAMPolicy]? {
        guard isLimited else { return nil }
        return (policy.map { [$0] } ?? []) + policyARNs.compactMap { state.policy($0, account) }
    }

    /// The credentials in an STS response. Engines and proxies are unaware of session policies, so a session that has
    /// any gets a key that they reject.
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
