// SPDX-License-Identifier: Apache-2.0

internal import Crypto
internal import Engines
package import Foundation

/// Seals the few secrets that the desired state has to hold for a while, under a key of its own.
package struct SecretBox: Sendable {
    private let key: SymmetricKey

    /// - Parameter key: 32 bytes
    package init(key: Data) { self.key = SymmetricKey(data: key) }

    /// - Parameter context: the secret's owner; `open` requires the same context
    func seal(_ text: String, context: String) throws -> Data {
        let box = try AES.GCM.seal(Data(text.utf8), using: key, authenticating: Data(context.utf8))
        guard let combined = box.combined else {
            throw ControlError("cannot encrypt a secret", remedy: "report this as a bug")
        }
        return combined
    }

    /// Derives a deterministic secret that reveals nothing about the key (HKDF, RFC 5869).
    func derive(for context: String) -> String {
        HKDF<SHA256>.deriveKey(inputKeyMaterial: key, info: Data(context.utf8), outputByteCount: 30)
            .withUnsafeBytes { Data($0).base64EncodedString() }
    }

    package func open(_ sealed: Data, context: String) throws -> String {
        let box = try AES.GCM.SealedBox(combined: sealed)
        let plain = try AES.GCM.open(box, using: key, authenticating: Data(context.utf8))
        return String(decoding: plain, as: UTF8.self)
    }
}
