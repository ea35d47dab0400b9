// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Crypto
internal import Engines
internal import Files
internal import Foundation
internal import Glibc
internal import VolumeDriver

/// The key under which the file system encrypts an instance's local copy of its volume, and its engine's scratch files.
///
/// It is derived from the volume's data key, so it is stored nowhere, and the cache cannot be read without unwrapping
/// the data key. Linux encrypts a page on its way to the disk (fscrypt: AES-256-XTS, names too); engine and shim see
/// plain files.
struct CacheKey {
    /// The instance's directory. It stays unencrypted, and the key ioctls are issued on it.
    private let directory: String
    private let id: bx_key_id

    /// Adds the key to the file system; nil if the file system does not support encryption.
    init?(dataKey: SymmetricKey, directory: String) throws {
        // Deriving from the directory too keeps one instance from withdrawing another's key.
        let key = HKDF<SHA256>.deriveKey(
            inputKeyMaterial: dataKey, info: Data("cache \(directory)".utf8),
            outputByteCount: Int(BX_FSCRYPT_KEY_BYTES))
        var id = bx_key_id()
        let error = Self.ask(directory) { fd in key.withUnsafeBytes { bx_fscrypt_add_key(fd, $0.baseAddress, &id) } }
        guard error != EDQUOT else {
            throw RegionError(
                "cannot add a key for \(directory): this account's kernel key quota is exhausted",
                remedy: "raise kernel.keys.maxkeys and kernel.keys.maxbytes")
        }
        guard !Errno.isShortage(error), error != EINTR, error != EIO else {
            throw RegionError(
                "cannot add a key for \(directory): \(Errno.text(error))", remedy: "see `dmesg`")
        }
        // File systems and sandboxes report an unsupported call with many different errors.
        guard error == 0 else { return nil }
        (self.directory, self.id) = (directory, id)
    }

    /// The key of an instance's cache; nil if the cache is unencrypted or under a key that is not ours.
    init?(ofInstance directory: String) {
        guard !Self.isEncrypted(directory), let id = Self.id(of: VolumeDriver.root(in: directory)) else { return nil }
        (self.directory, self.id) = (directory, id)
    }

    /// Whether a directory is under any key, as in an encrypted home directory. Nothing within it can use another key.
    static func isEncrypted(_ path: String) -> Bool { id(of: path) != nil }

    func covers(_ path: String) -> Bool { Self.id(of: path).map { ($0.high, $0.low) == (id.high, id.low) } ?? false }

    /// Encrypts an engine directory with this key. Content that is unencrypted or under another key is discarded.
    func cover(_ path: String, of engine: any EngineAdapter) throws {
        guard !covers(path) else { return }
        EngineFile.removeDirectory(path, of: engine.settings.account)
        try engine.makeOwnDirectory(path)
        let error = Self.ask(path) { bx_fscrypt_encrypt($0, id) }
        guard error == 0 else {
            throw RegionError("cannot encrypt \(path): \(Errno.text(error))", remedy: "remove it")
        }
    }

    /// Removes the key, so that not even root can read the files. Blocks while the file system flushes all dirty data.
    func withdraw() { _ = Self.ask(directory) { bx_fscrypt_remove_key($0, id) } }

    private static func id(of path: String) -> bx_key_id? {
        var id = bx_key_id()
        return ask(path) { bx_fscrypt_key_of($0, &id) } == 0 ? id : nil
    }

    /// 0, or the `errno` of a call on a directory.
    private static func ask(_ path: String, _ call: (Int32) -> Int32) -> Int32 {
        let fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
        guard fd >= 0 else { return errno }
        defer { close(fd) }
        return call(fd) == 0 ? 0 : errno
    }
}
