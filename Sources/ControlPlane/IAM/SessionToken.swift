// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation

/// A temporary access key with all that is to be known of it. The client has it, sealed, and shows it with every call: so nobody
/// stores it, and every control plane of the region takes it.
struct SessionToken: Codable, Sendable {
    private static let context = "session-token"

    var accessKeyId: String
    var secretAccessKey: String
    var expires: Timestamp
    /// The unique identifier of the user or the role; nil: the first key's session.
    var identity: String?
    /// Of a role's session.
    var sessionName: String?
    /// Policies that limit the session, as they were given and by their ARNs.
    var policy: IAMPolicy?
    var policyARNs: [String] = []

    init(identity: String?, sessionName: String? = nil, seconds: Int) {
        accessKeyId = "ASIA" + RandomText.capitals(16)
        secretAccessKey = RandomText.letters(40)
        expires = Timestamp(seconds: Timestamp.now.seconds + Int64(seconds))
        self.identity = identity
        self.sessionName = sessionName
    }

    /// Nil for a text that this region has not given out.
    init?(_ text: String, _ box: SecretBox) {
        guard let sealed = Data(base64Encoded: text), let json = try? box.open(sealed, context: Self.context),
            let token = try? JSONDecoder().decode(SessionToken.self, from: Data(json.utf8))
        else { return nil }
        self = token
    }

    func sealed(_ box: SecretBox) throws -> String {
        let json = String(decoding: try JSONEncoder().encode(self), as: UTF8.self)
        return try box.seal(json, context: Self.context).base64EncodedString()
    }

    /// The policies that limit it; nil: there are none. One that is gone allows nothing.
    func limits(in state: DesiredState, _ account: Account) -> [IAMPolicy]? {
        guard policy != nil || !policyARNs.isEmpty else { return nil }
        return (policy.map { [$0] } ?? []) + policyARNs.compactMap { state.policy($0, account) }
    }

    /// As STS answers.
    func credentials(_ box: SecretBox) throws -> AWSValue {
        [
            "AccessKeyId": .string(accessKeyId), "SecretAccessKey": .string(secretAccessKey),
            "SessionToken": .string(try sealed(box)), "Expiration": .timestamp(expires),
        ]
    }
}
