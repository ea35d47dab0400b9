// SPDX-License-Identifier: Apache-2.0

package import Crypto
internal import Files
package import Foundation
internal import Glibc
internal import Synchronization

/// Master keys in one JSON file that only its owner can read.
///
/// Any number of processes read the file, but only the one that holds the region's data directory writes it. It is
/// replaced atomically (new file, fsync, rename, fsync of the directory), so a crash leaves the old or the new one. A
/// file that group or others can read is refused: it may have been copied. `MasterKeys` describes the format.
package final class LocalKeyring: KeyProvider {
    /// The field common to all formats.
    private struct Head: Decodable { var format: Int }

    private let path: String
    private let keys: Mutex<MasterKeys>

    /// Opens the key ring at `path`.
    ///
    /// - Parameter create: make a key ring with one master key if there is no file
    package init(path: String, create: Bool) throws {
        self.path = path
        if PrivateFile.isAbsent(path) {
            guard create else {
                throw KeyringError(
                    "there is no key ring at \(path)", remedy: "restore it: without it no volume can be read")
            }
            let fresh = MasterKeys(now: Self.now)
            try Self.save(fresh, to: path)
            keys = Mutex(fresh)
            return
        }
        keys = Mutex(try Self.load(path))
    }

    // MARK: - Secrets

    package func wrap(_ secret: SymmetricKey, context: String, under masterKey: String?) throws -> WrappedKey {
        let (id, version, master) = try keys.withLock { keys in
            let id = masterKey ?? keys.own.id
            let version = keys.key(id)?.current ?? 1
            return (id, version, try keys.material(of: id, version: version))
        }
        let plain = secret.withUnsafeBytes { Data($0) }
        let sealed = try AES.GCM.seal(plain, using: master, authenticating: Data(context.utf8)).combined
        guard let sealed else { preconditionFailure("a sealed box with a 12-byte nonce always has a combined form") }
        return WrappedKey(masterKey: id, version: version, sealed: sealed)
    }

    package func unwrap(_ key: WrappedKey, context: String) throws -> SymmetricKey {
        let master = try keys.withLock { keys in
            if let known = try? keys.material(of: key.masterKey, version: key.version) { return known }
            // Another process may have created the key since this one read the file. But if the file has been replaced
            // with an older copy, it must not displace keys that only this process still has.
            let stored = try Self.load(path)
            if stored.hasAll(of: keys) { keys = stored }
            return try stored.material(of: key.masterKey, version: key.version)
        }
        func open(with master: SymmetricKey) throws -> SymmetricKey {
            let box = try AES.GCM.SealedBox(combined: key.sealed)
            return SymmetricKey(data: try AES.GCM.open(box, using: master, authenticating: Data(context.utf8)))
        }
        if let secret = try? open(with: master) { return secret }
        do {
            // A supervisor and its successor may each have made this version. The successor's file replaces the other.
            return try open(with: Self.load(path).material(of: key.masterKey, version: key.version))
        } catch {
            throw KeyringError(
                "cannot decrypt the wrapped key of \(context) with \(key.masterKey) version \(key.version)",
                remedy: "it was sealed by another key ring, or is damaged: keep this ring, and find the one that fits",
                isMismatch: true)
        }
    }

    /// The secrets whose master key is neither in memory nor in the file. `unwrap` would read the file for each.
    package func lackingMasterKeys(among wrapped: [WrappedKey]) -> Set<WrappedKey> {
        func lacks(_ known: MasterKeys, _ key: WrappedKey) -> Bool {
            (try? known.material(of: key.masterKey, version: key.version)) == nil
        }
        let own = keys.withLock { $0 }
        let lacking = wrapped.filter { lacks(own, $0) }
        guard !lacking.isEmpty, let stored = try? Self.load(path) else { return Set(lacking) }
        return Set(lacking.filter { lacks(stored, $0) })
    }

    /// Whether this key ring can open everything that `other` can.
    package func hasAll(of other: LocalKeyring) -> Bool {
        let theirs = other.keys.withLock { $0 }
        return keys.withLock { $0.hasAll(of: theirs) }
    }

    /// Whether there is a newer version of the master key that a secret is sealed under.
    package func isOutdated(_ key: WrappedKey) -> Bool {
        keys.withLock { $0.key(key.masterKey)?.current ?? 0 > key.version }
    }

    /// Whether a secret is sealed under a version that this key ring has yet to make, which shows it to be an old copy.
    package func predates(_ key: WrappedKey) -> Bool {
        keys.withLock { $0.key(key.masterKey)?.current ?? .max < key.version }
    }

    /// Whether this key ring has no version at all of the master key that a secret is sealed under.
    package func lacksKey(of key: WrappedKey) -> Bool { keys.withLock { $0.key(key.masterKey) == nil } }

    /// Whether replacing a file with `content` would lose a key that is not due for deletion. A damaged one may.
    package static func wouldLoseKeys(replacing file: Data, with content: Data) -> Bool {
        guard var old = decode(file) else { return file != content }
        old.remove(old.expired(now: now), now: now)
        return decode(content)?.hasAll(of: old) != true
    }

    // MARK: - Master keys

    /// Performs a key operation.
    ///
    /// - Throws: `KeyRefusal` for errors that the requester can correct
    package func answer(_ command: KeyCommand) throws -> KeyAnswer {
        guard command.isChange else { return try keys.withLock { try $0.answer(command, now: Self.now) } }
        return try change { try $0.answer(command, now: Self.now) }
    }

    /// Why nothing may be sealed or started under a master key, or nil if the key is usable.
    package func obstacle(to masterKey: String) -> KeyringError? {
        do {
            _ = try answer(.use(masterKey))
            return nil
        } catch {
            let remedy =
                switch (error as? KeyRefusal)?.kind {
                case .notFound: "restore the key ring that had it"
                case .wrongState: "cancel its deletion, and enable it"
                default: "enable it"
                }
            return KeyringError("the master key \(error)", remedy: remedy)
        }
    }

    /// Makes a new version of the region's own master key and returns its number.
    package func rotate() throws -> Int { try change { $0.rotateOwn(now: Self.now) } }

    /// Rotates the customer keys that are due and returns their ids.
    /// - Parameter check: given the ids if there are any; throws to put the rotation off
    package func rotateDue(after check: ([String]) throws -> Void) throws -> [String] {
        // A rotation during a leap of the clock would put the next one far into the future.
        let now = Date(timeIntervalSince1970: TimeInterval(ExpiryClock.now / 1_000_000))
        let due = keys.withLock { keys in
            var next = keys
            return next.rotateDue(now: now)
        }
        guard !due.isEmpty else { return [] }
        try check(due)
        return try change { $0.rotateDue(now: now) }
    }

    /// The keys whose waiting period for deletion is over. They remain until `remove` is called.
    package func expired(at moment: Date) -> Set<String> { keys.withLock { $0.expired(now: moment) } }

    /// Permanently removes expired keys, which makes everything sealed under them unreadable.
    package func remove(_ expired: Set<String>) throws {
        try change { keys in
            PrivateFile.removeLeftovers(of: path)
            keys.remove(expired, now: Self.now)
        }
    }

    /// Changes the keys and the file, or neither.
    private func change<Result: Sendable>(_ body: (inout MasterKeys) throws -> Result) throws -> Result {
        try keys.withLock { keys in
            var next = keys
            // A change whose final fsync failed has left its key in the file, where another process may have read it.
            // Keep that key, so that its version number is not reused.
            if !PrivateFile.isAbsent(path), case let stored = try Self.load(path), stored.hasAll(of: keys) {
                next = stored
            }
            let result = try body(&next)
            try Self.save(next, to: path)
            keys = next
            return result
        }
    }

    // MARK: - The file

    /// Rounded down, because the file stores whole seconds.
    private static var now: Date { Date(timeIntervalSince1970: Date().timeIntervalSince1970.rounded(.down)) }

    private static func load(_ path: String) throws -> MasterKeys {
        var status = stat()
        guard stat(path, &status) == 0, let data = FileManager.default.contents(atPath: path) else {
            throw KeyringError(
                "cannot read the key ring \(path): \(Errno.text(errno))",
                remedy: "run as the owner of the data directory; if the file is damaged, restore it from a backup")
        }
        guard status.st_mode & 0o077 == 0 else {
            throw KeyringError(
                "the key ring \(path) has mode \(String(status.st_mode & 0o777, radix: 8)): others may read it",
                remedy: "run `chmod 600 \(path)`, and rotate the key if it was exposed")
        }
        if let head = try? JSONDecoder().decode(Head.self, from: data), head.format > MasterKeys.format {
            throw KeyringError(
                "the key ring \(path) has format \(head.format); this version supports up to \(MasterKeys.format)",
                remedy: "use a newer borealis")
        }
        guard let keys = decode(data) else {
            throw KeyringError("the key ring \(path) is damaged", remedy: "restore it from a backup")
        }
        return keys
    }

    private static func decode(_ data: Data) -> MasterKeys? {
        let decoder = JSONDecoder()
        decoder.dateDecodingStrategy = .iso8601
        return try? decoder.decode(MasterKeys.self, from: data)
    }

    private static func save(_ keys: MasterKeys, to path: String) throws {
        let encoder = JSONEncoder()
        encoder.dateEncodingStrategy = .iso8601
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys]
        try PrivateFile.write(try encoder.encode(keys), to: path)
    }
}
