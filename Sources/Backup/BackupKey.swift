// SPDX-License-Identifier: Apache-2.0

internal import Crypto
internal import Foundation
package import Keyring

/// The key of a volume's backups. It encrypts the layers, and signs the objects that list them: manifests, restore
/// points and snapshots. Whoever could edit those could make parts of a restored volume older or empty.
///
/// A signature is the text `"hmac":"BASE64",` in front of what it covers, so in a document it is a JSON member. The
/// HMAC-SHA256 (RFC 2104) also covers the object's name, which keeps one object from passing for another.
package struct BackupKey: Sendable {
    private static let opening = Data(#""hmac":""#.utf8)
    private static let closing = Data(#"","#.utf8)

    let dataKey: DataKey
    private let signingKey: SymmetricKey
    private let requiresSignatures: Bool

    /// - Parameter requiresSignatures: false if an older version may have backed the volume up without them
    package init(_ dataKey: DataKey, requiresSignatures: Bool) {
        self.dataKey = dataKey
        self.requiresSignatures = requiresSignatures
        signingKey = HKDF<SHA256>.deriveKey(inputKeyMaterial: dataKey, info: Data("backup".utf8), outputByteCount: 32)
    }

    func signed(_ content: Data, as name: String) -> Data {
        let code = HMAC<SHA256>.authenticationCode(for: Self.message(name, content), using: signingKey)
        return Self.opening + Data(code).base64EncodedData() + Self.closing + content
    }

    /// Whether `signed` made these bytes for this name, or they are unsigned and may be.
    func accepts(_ stored: Data, as name: String) -> Bool {
        let (code, content) = Self.split(stored)
        guard let code else { return !requiresSignatures }
        return HMAC<SHA256>.isValidAuthenticationCode(
            code, authenticating: Self.message(name, content), using: signingKey)
    }

    /// Separates a signature, if there is one, from what it covers. Checks nothing.
    static func split(_ stored: Data) -> (code: Data?, content: Data) {
        guard stored.starts(with: opening), let end = stored.range(of: closing) else { return (nil, stored) }
        return (Data(base64Encoded: stored[..<end.lowerBound].dropFirst(opening.count)), stored[end.upperBound...])
    }

    private static func message(_ name: String, _ content: Data) -> Data { Data(name.utf8) + [0] + content }
}
