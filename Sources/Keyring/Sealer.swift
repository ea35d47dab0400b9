// SPDX-License-Identifier: Apache-2.0

package import Crypto
internal import Foundation
package import NIOCore

/// A volume's 32-byte data key.
package typealias DataKey = SymmetricKey

/// AES-256-GCM under keys derived from a volume's data key.
///
/// Each purpose has its own key, so that nonces cannot collide: HKDF-SHA256 of the data key with the purpose as info. A
/// nonce is twelve bytes, chosen by the caller to be unique for the purpose: a log part uses (volume epoch, end LSN), a
/// layer chunk (layer number, chunk number).
///
/// These nonces derive from on-disk state. If a data directory is copied and both copies run, they reuse nonces for
/// different plaintexts. Each caller therefore seals with its own salt.
package struct Sealer: Sendable {
    package static let tagBytes = AESGCM.tagBytes
    /// The size of a stored salt, which is little-endian.
    package static let saltBytes = 8
    private let cipher: AESGCM

    /// - Parameters:
    ///   - dataKey: the volume's 32-byte data key
    ///   - purpose: for example `log g0`
    package init(dataKey: SymmetricKey, purpose: String) {
        cipher = AESGCM(
            key: HKDF<SHA256>.deriveKey(inputKeyMaterial: dataKey, info: Data(purpose.utf8), outputByteCount: 32))
    }

    private init(cipher: AESGCM) { self.cipher = cipher }

    /// Another key for the same purpose: HKDF-SHA256 of this one with the salt. Takes some microseconds.
    /// - Parameter salt: random; to be kept beside what is sealed
    package func salted(_ salt: UInt64) -> Sealer {
        let bytes = withUnsafeBytes(of: salt.littleEndian) { Data($0) }
        return Sealer(
            cipher: AESGCM(
                key: HKDF<SHA256>.deriveKey(inputKeyMaterial: cipher.key, salt: bytes, outputByteCount: 32)))
    }

    package struct Nonce: Sendable {
        private let words: (UInt32, UInt32, UInt32)
        package init(_ a: UInt32, _ b: UInt64) {
            words = (
                a.bigEndian, UInt32(truncatingIfNeeded: b >> 32).bigEndian, UInt32(truncatingIfNeeded: b).bigEndian
            )
        }
        fileprivate func withBytes<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
            withUnsafeBytes(of: words, body)
        }
    }

    /// Appends the ciphertext and its tag to `output`.
    package func seal(
        _ plain: ByteBuffer, nonce: Nonce, context: UnsafeRawBufferPointer, into output: inout ByteBuffer
    ) {
        let length = plain.readableBytes + Self.tagBytes
        output.writeWithUnsafeMutableBytes(minimumWritableBytes: length) { space in
            plain.withUnsafeReadableBytes { plain in
                nonce.withBytes { nonce in
                    cipher.seal(plain, nonce: nonce, context: context, into: .init(rebasing: space[..<length]))
                }
            }
            return length
        }
    }

    package func seal(_ plain: ByteBuffer, nonce: Nonce, context: ByteBuffer, into output: inout ByteBuffer) {
        context.withUnsafeReadableBytes { seal(plain, nonce: nonce, context: $0, into: &output) }
    }

    /// The plain bytes, or nil if they are not what was sealed under this key, nonce and context.
    package func open(_ sealed: ByteBuffer, nonce: Nonce, context: UnsafeRawBufferPointer) -> ByteBuffer? {
        let length = sealed.readableBytes - Self.tagBytes
        guard length >= 0 else { return nil }
        var plain = ByteBuffer()
        var isSound = false
        plain.writeWithUnsafeMutableBytes(minimumWritableBytes: length) { space in
            isSound = sealed.withUnsafeReadableBytes { sealed in
                nonce.withBytes { nonce in
                    cipher.open(sealed, nonce: nonce, context: context, into: .init(rebasing: space[..<length]))
                }
            }
            return isSound ? length : 0
        }
        return isSound ? plain : nil
    }

    package func open(_ sealed: ByteBuffer, nonce: Nonce, context: ByteBuffer) -> ByteBuffer? {
        context.withUnsafeReadableBytes { open(sealed, nonce: nonce, context: $0) }
    }
}
