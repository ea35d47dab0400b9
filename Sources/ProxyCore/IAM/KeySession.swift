// SPDX-License-Identifier: Apache-2.0

public import PostgresWire

/// What a session token says of its temporary access key: which lasting key that is derived from, and until when it is good.
///
///     session token    PARENT.EXPIRES.REST      the rest is the issuer's own business
///     secret           the first 40 hexadecimal digits of HMAC-SHA-256(the parent's secret, "session/ID/EXPIRES")
///
/// So whoever knows the lasting keys checks what temporary ones sign, without being told of each and without asking anybody. A token
/// that is changed leads to another secret, which its holder does not have.
public struct KeySession: Sendable {
    /// The lasting key's ID, without a dot.
    public let parent: String
    /// Seconds since 1970.
    public let expires: Int64

    public init(parent: String, expires: Int64) {
        self.parent = parent
        self.expires = expires
    }

    /// Nil: the token does not begin with one.
    public init?(token: String) {
        let parts = token.split(separator: ".", maxSplits: 2, omittingEmptySubsequences: false)
        guard parts.count == 3, let expires = Int64(parts[1]) else { return nil }
        self.init(parent: String(parts[0]), expires: expires)
    }

    /// What a session token begins with.
    public var prefix: String { "\(parent).\(expires)." }

    /// - Parameter id: the temporary key's
    public func secret(of id: String, from parentSecret: Secret) -> Secret {
        let digest = PasswordDigests.hmac(parentSecret.bytes, "session/\(id)/\(expires)".utf8)
        return Secret(String(PasswordDigests.hex(digest).prefix(40)))
    }
}
