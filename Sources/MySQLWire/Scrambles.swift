// SPDX-License-Identifier: Apache-2.0

import ClientText
import Crypto

/// The digests of the password plugins.
///
/// mysql_native_password:
/// <https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_connection_phase_authentication_methods_native_password_authentication.html>;
/// caching_sha2_password:
/// <https://dev.mysql.com/doc/dev/mysql-server/latest/page_caching_sha2_authentication_exchanges.html>.
public enum MySQLScrambles {
    public static let native = "mysql_native_password"
    public static let cachingSHA2 = "caching_sha2_password"
    public static let clear = "mysql_clear_password"
    public static let ed25519 = "client_ed25519"

    /// `SHA1(password) XOR SHA1(challenge + SHA1(SHA1(password)))`; empty for an empty password.
    public static func native(password: [UInt8], challenge: [UInt8]) -> [UInt8] {
        if password.isEmpty { return [] }
        let once = Array(Insecure.SHA1.hash(data: password))
        let twice = Array(Insecure.SHA1.hash(data: once))
        return exclusiveOr(once, Array(Insecure.SHA1.hash(data: challenge + twice)))
    }

    /// Whether a client's response matches the `SHA1(SHA1(password))` that a server stores.
    public static func verifyNative(_ answer: [UInt8], challenge: [UInt8], stored: [UInt8]) -> Bool {
        guard answer.count == 20 else { return false }
        let once = exclusiveOr(answer, Array(Insecure.SHA1.hash(data: challenge + stored)))
        return Array(Insecure.SHA1.hash(data: once)).equalsInConstantTime(stored)
    }

    /// `SHA256(password) XOR SHA256(SHA256(SHA256(password)) + challenge)`; empty for an empty password.
    public static func cachingSHA2(password: [UInt8], challenge: [UInt8]) -> [UInt8] {
        if password.isEmpty { return [] }
        let once = Array(SHA256.hash(data: password))
        let twice = Array(SHA256.hash(data: once))
        return exclusiveOr(once, Array(SHA256.hash(data: twice + challenge)))
    }

    /// Whether a client's response matches the password.
    public static func verifyCachingSHA2(_ answer: [UInt8], challenge: [UInt8], password: [UInt8]) -> Bool {
        answer.equalsInConstantTime(cachingSHA2(password: password, challenge: challenge))
    }

    /// The RSA plaintext used without TLS: the zero-terminated password XORed with the repeated challenge.
    public static func obscured(password: [UInt8], challenge: [UInt8]) -> [UInt8] {
        guard !challenge.isEmpty else { return password + [0] }
        return (password + [0]).enumerated().map { $1 ^ challenge[$0 % challenge.count] }
    }

    private static func exclusiveOr(_ left: [UInt8], _ right: [UInt8]) -> [UInt8] { zip(left, right).map { $0 ^ $1 } }
}
