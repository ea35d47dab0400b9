// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Crypto
internal import Engines
internal import Foundation
internal import Glibc

/// The key under which the file system encrypts an instance's local copy of its volume, and its engine's scratch files.
///
/// It follows from the volume's data key, so it is stored nowhere, and whoever cannot unwrap that cannot read the cache either. Linux
/// encrypts a page on its way to the disk (fscrypt: AES-256-XTS, names too); engine and shim see plain files, holes included.
struct CacheKey {
    /// The instance's. It stays plain, and is where the file system is spoken to.
    private let directory: String
    private let id: bx_key_id

    /// Gives the file system the key; nil if that cannot encrypt.
    init?(dataKey: SymmetricKey, directory: String) throws {
        // With the directory in it, no instance withdraws another one's.
        let key = HKDF<SHA256>.deriveKey(
            inputKeyMaterial: dataKey, info: Data("cache \(directory)".utf8),
            outputByteCount: Int(BX_FSCRYPT_KEY_BYTES))
        var id = bx_key_id()
        let error = Self.ask(directory) { fd in key.withUnsafeBytes { bx_fscrypt_add_key(fd, $0.baseAddress, &id) } }
        guard error != EDQUOT else {
            throw RegionError(
                "Linux takes no more keys of this account, and \(directory) needs one",
                remedy: "raise kernel.keys.maxkeys and kernel.keys.maxbytes")
        }
        // File systems and sandboxes have many ways to say that they do not know the call.
        guard error == 0 else { return nil }
        (self.directory, self.id) = (directory, id)
    }

    /// The one that an instance's cache is under; nil if it is plain, or under somebody else's.
    init?(ofInstance directory: String) {
        guard !Self.isEncrypted(directory), let id = Self.id(of: "\(directory)/volume") else { return nil }
        (self.directory, self.id) = (directory, id)
    }

    /// Whether a directory is under any key, as all are in an encrypted home. Nothing within it can have another one.
    static func isEncrypted(_ path: String) -> Bool { id(of: path) != nil }

    func covers(_ path: String) -> Bool { Self.id(of: path).map { ($0.high, $0.low) == (id.high, id.low) } ?? false }

    /// Has a directory of the engine's under this key. What is there in plain, or under another key, is thrown away.
    func cover(_ path: String, of engine: any EngineAdapter) throws {
        guard !covers(path) else { return }
        EngineFile.removeDirectory(path, of: engine.settings.account)
        try engine.makeOwnDirectory(path)
        let error = Self.ask(path) { bx_fscrypt_encrypt($0, id) }
        guard error == 0 else {
            throw RegionError("cannot encrypt \(path): \(String(cString: strerror(error)))", remedy: "remove it")
        }
    }

    /// Nobody reads what is under it any more, root included. Takes as long as the file system needs to write out all that is dirty.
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
