// SPDX-License-Identifier: Apache-2.0

public import ClientText
internal import PostgresWire

/// The part of a session token that describes its temporary access key: the long-term parent key and the expiry time.
///
///     session token    PARENT.EXPIRES.REST      REST matters only to the issuer
///     secret           the first 40 hexadecimal digits of HMAC-SHA-256(the parent's secret, "session/ID/EXPIRES")
///
/// A process that has the long-term keys can therefore verify signatures by temporary keys without storing or looking
/// up those keys. A tampered token yields a different secret, which its holder does not have.
public struct KeySession: Sendable {
    /// The long-term key's ID, which contains no dot.
    public let parent: String
    /// Seconds since 1970.
    public let expires: Int64

    public init(parent: String, expires: Int64) {
        self.parent = parent
        self.expires = expires
    }

    /// Nil if the token does not begin with `PARENT.EXPIRES.`.
    public init?(token: String) {
        let parts = token.split(separator: ".", maxSplits: 2, omittingEmptySubsequences: false)
        guard parts.count == 3, let expires = Int64(parts[1]) else { return nil }
        self.init(parent: String(parts[0]), expires: expires)
    }

    /// What a session token begins with.
    public var prefix: String { "\(parent).\(expires)." }

    /// - Parameter id: the temporary key's ID
    public func secret(of id: String, from parentSecret: Secret) -> Secret {
        let digest = PasswordDigests.hmac(parentSecret.bytes, "session/\(id)/\(expires)".utf8)
        return Secret(String(digest.hexadecimal.prefix(40)))
    }
}
