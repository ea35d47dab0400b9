// SPDX-License-Identifier: Apache-2.0

internal import COpenSSL
internal import Crypto
internal import Synchronization

/// AES-256-GCM under one key, with OpenSSL's libcrypto. Thread-safe.
///
/// Every commit waits for a short message to be sealed. That takes a microsecond or two with a ready key schedule and
/// no allocation, so contexts are reused.
final class AESGCM: Sendable {
    static let tagBytes = 16

    /// Used exclusively by the thread that took it from `idle`.
    private struct Context: @unchecked Sendable { let pointer: OpaquePointer }

    let key: SymmetricKey
    private let idle = Mutex<[Context]>([])

    /// - Parameter key: 32 bytes
    init(key: SymmetricKey) {
        precondition(key.bitCount == 256, "AES-256 requires a 32-byte key")
        bx_openssl_begin()
        self.key = key
    }

    deinit { idle.withLock { for context in $0 { EVP_CIPHER_CTX_free(context.pointer) } } }

    /// Writes the ciphertext and then its tag.
    /// - Parameter sealed: as long as `plain` and the tag
    func seal(
        _ plain: UnsafeRawBufferPointer, nonce: UnsafeRawBufferPointer, context: UnsafeRawBufferPointer,
        into sealed: UnsafeMutableRawBufferPointer
    ) {
        precondition(sealed.count == plain.count + Self.tagBytes)
        let isDone = withContext { cipher in
            cipher.start(nonce, isSealing: true) && cipher.update(context, into: nil)
                && cipher.update(plain, into: sealed.baseAddress) && cipher.finish()
                && EVP_CIPHER_CTX_ctrl(
                    cipher, EVP_CTRL_AEAD_GET_TAG, Int32(Self.tagBytes), sealed.baseAddress! + plain.count) == 1
        }
        precondition(isDone, "sealing in memory cannot fail")
    }

    /// Writes the plain text; false if `sealed` is not what `seal` made with the same nonce and context.
    /// - Parameter plain: as long as `sealed` without its tag
    func open(
        _ sealed: UnsafeRawBufferPointer, nonce: UnsafeRawBufferPointer, context: UnsafeRawBufferPointer,
        into plain: UnsafeMutableRawBufferPointer
    ) -> Bool {
        precondition(sealed.count == plain.count + Self.tagBytes)
        let text = UnsafeRawBufferPointer(rebasing: sealed[..<plain.count])
        let tag = UnsafeMutableRawPointer(mutating: sealed.baseAddress! + plain.count)
        return withContext { cipher in
            cipher.start(nonce, isSealing: false) && cipher.update(context, into: nil)
                && cipher.update(text, into: plain.baseAddress)
                && EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_AEAD_SET_TAG, Int32(Self.tagBytes), tag) == 1
                && cipher.finish()
        }
    }

    private func withContext(_ body: (OpaquePointer) -> Bool) -> Bool {
        let context = idle.withLock { $0.popLast() } ?? makeContext()
        defer { idle.withLock { $0.append(context) } }
        return body(context.pointer)
    }

    private func makeContext() -> Context {
        let pointer = EVP_CIPHER_CTX_new()
        let isReady = key.withUnsafeBytes { key in
            EVP_CipherInit_ex(pointer, EVP_aes_256_gcm(), nil, key.bindMemory(to: UInt8.self).baseAddress, nil, 1) == 1
        }
        guard isReady, let pointer else { preconditionFailure("libcrypto has no AES-256-GCM") }
        return Context(pointer: pointer)
    }
}

extension OpaquePointer {
    /// Starts a new message under the context's key.
    fileprivate func start(_ nonce: UnsafeRawBufferPointer, isSealing: Bool) -> Bool {
        EVP_CipherInit_ex(
            self, nil, nil, nil, nonce.bindMemory(to: UInt8.self).baseAddress, isSealing ? 1 : 0) == 1
    }

    /// - Parameter output: nil for additional authenticated data
    fileprivate func update(_ input: UnsafeRawBufferPointer, into output: UnsafeMutableRawPointer?) -> Bool {
        guard input.count > 0 else { return true }
        var written: Int32 = 0
        return EVP_CipherUpdate(
            self, output?.assumingMemoryBound(to: UInt8.self), &written,
            input.bindMemory(to: UInt8.self).baseAddress, Int32(input.count)) == 1
    }

    /// When decrypting, false if the tag does not match.
    fileprivate func finish() -> Bool {
        var (none, written): (UInt8, Int32) = (0, 0)
        return EVP_CipherFinal_ex(self, &none, &written) == 1
    }
}
