// SPDX-License-Identifier: Apache-2.0

import ClientText
import CryptoExtras
import Foundation

/// The RSA part of `caching_sha2_password` over connections without TLS.
///
/// <https://dev.mysql.com/doc/dev/mysql-server/latest/page_caching_sha2_authentication_exchanges.html>: the password,
/// XORed with the challenge, under OAEP.
public enum PasswordEncryption {
    /// Encrypts the password with `publicKey`, the PEM text that the server sent.
    public static func encrypt(
        password: [UInt8], challenge: [UInt8], publicKey: String
    ) throws(MySQLWireError) -> [UInt8] {
        do {
            let key = try _RSA.Encryption.PublicKey(pemRepresentation: publicKey)
            return Array(
                try key.encrypt(MySQLScrambles.obscured(password: password, challenge: challenge), padding: .PKCS1_OAEP)
            )
        } catch {
            throw .authentication("the server's public key is not usable: \(error)")
        }
    }

    /// The proxy's own key pair, for clients that send a password without TLS. Generated once per process.
    public struct KeyPair: Sendable {
        /// Stored as PEM because the library's key is not `Sendable`. It is parsed on each use, which is rare.
        private let privateKey: Secret
        public let publicKey: String

        public init() throws {
            let key = try _RSA.Encryption.PrivateKey(keySize: .bits2048)
            privateKey = Secret(key.pemRepresentation)
            publicKey = key.publicKey.pemRepresentation
        }

        /// Returns the password without its zero terminator, or nil if the bytes do not decrypt to a password.
        public func decrypt(_ bytes: [UInt8], challenge: [UInt8]) -> [UInt8]? {
            guard let key = try? _RSA.Encryption.PrivateKey(pemRepresentation: privateKey.reveal()),
                let obscured = try? key.decrypt(bytes, padding: .PKCS1_OAEP), !challenge.isEmpty
            else { return nil }
            let clear = obscured.enumerated().map { $1 ^ challenge[$0 % challenge.count] }
            return clear.last == 0 ? Array(clear.dropLast()) : nil
        }
    }
}
