// SPDX-License-Identifier: Apache-2.0

import Crypto
import Files
import Foundation
import Keyring
import Testing

@Suite struct LocalKeyringTests {
    private static let own = """
        "id": "mk-0123456789abcdef", "current": 1,
        "versions": [{"created": "2026-01-02T03:04:05Z", "key": "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=", "version": 1}]
        """
    /// 32 bytes with the value 9, for the context `volume vol-1`.
    private static let sealed = """
        AAECAwQFBgcICQoLTgvfEszsyxKESJ6CuOBxZIrfjj35clZ1MW7sjBRgCbvoq7jj2i7BUA28AWTdowlR
        """
    private static let secret = SymmetricKey(data: Data(repeating: 9, count: 32))

    private static func wrapped(_ masterKey: String, _ sealed: String) throws -> WrappedKey {
        WrappedKey(masterKey: masterKey, version: 1, sealed: try #require(Data(base64Encoded: sealed)))
    }

    /// Unique to each test.
    private let path = FileManager.default.temporaryDirectory.path + "/keyring-\(UUID()).json"

    private func clean() { try? FileManager.default.removeItem(atPath: path) }

    private func write(_ text: String) throws { try PrivateFile.write(Data(text.utf8), to: path) }

    private var format: Int? {
        get throws {
            let object = try JSONSerialization.jsonObject(with: Data(contentsOf: URL(fileURLWithPath: path)))
            return (object as? [String: Any])?["format"] as? Int
        }
    }

    // MARK: - Processes

    @Test func `a key ring that cannot be loaded is not overwritten`() throws {
        defer { clean() }
        let keyring = try LocalKeyring(path: path, create: true)
        let (key, wrapped) = try {
            let other = try LocalKeyring(path: path, create: false)
            _ = try other.rotate()
            return try other.createDataKey(context: "volume")
        }()
        try #require(chmod(path, 0o644) == 0)
        #expect(throws: KeyringError.self) { try keyring.rotate() }
        try #require(chmod(path, 0o600) == 0)
        #expect(try LocalKeyring(path: path, create: false).unwrap(wrapped, context: "volume") == key)
    }

    @Test func `a process started before a rotation can unwrap keys wrapped after it`() throws {
        defer { clean() }
        let supervisor = try LocalKeyring(path: path, create: true)
        let storage = try LocalKeyring(path: path, create: false)
        #expect(try supervisor.rotate() == 2)
        let (key, wrapped) = try supervisor.createDataKey(context: "volume")
        #expect(try storage.unwrap(wrapped, context: "volume") == key)
        let made = try supervisor.answer(.create(description: "", tags: [:], policy: nil)).keys[0]
        let (other, sealed) = try supervisor.createDataKey(context: "volume", under: made.id)
        #expect(sealed.customerKey == made.id && wrapped.customerKey == nil)
        #expect(try storage.unwrap(sealed, context: "volume") == other)
    }

    @Test func `a master key is lacking only if the file lacks it too`() throws {
        defer { clean() }
        let keyring = try LocalKeyring(path: path, create: true)
        let (_, known) = try keyring.createDataKey(context: "volume")
        let other = try LocalKeyring(path: path, create: false)
        _ = try other.rotate()
        let (_, newer) = try other.createDataKey(context: "volume")
        let foreign = try Self.wrapped("mk-0123456789abcdef", Self.sealed)
        #expect(keyring.lackingMasterKeys(among: [known, newer, foreign]) == [foreign])
        clean()
        #expect(keyring.lackingMasterKeys(among: [known, newer, foreign]) == [newer, foreign])
    }

    /// Another process's rotation simulates one that reached the file although this process saw it fail.
    @Test func `no two master keys have the same version, and none is lost`() throws {
        defer { clean() }
        let supervisor = try LocalKeyring(path: path, create: true)
        let other = try LocalKeyring(path: path, create: false)
        #expect(try other.rotate() == 2)
        let (key, wrapped) = try other.createDataKey(context: "volume")
        #expect(try supervisor.rotate() == 3)
        #expect(try LocalKeyring(path: path, create: false).unwrap(wrapped, context: "volume") == key)
    }

    @Test func `concurrent readers find their key while the ring changes`() async throws {
        defer { clean() }
        let writer = try LocalKeyring(path: path, create: true)
        let (key, wrapped) = try writer.createDataKey(context: "volume")
        let found = try await withThrowingTaskGroup(of: Int.self) { group in
            for _ in 0..<3 {
                group.addTask { [path] in
                    try (0..<100).count { _ in
                        try LocalKeyring(path: path, create: false).unwrap(wrapped, context: "volume") == key
                    }
                }
            }
            for _ in 0..<20 {
                _ = try writer.rotate()
                _ = try writer.answer(.create(description: "", tags: [:], policy: nil))
            }
            return try await group.reduce(0, +)
        }
        #expect(found == 300)
    }

    @Test func `a temporary file left by a killed writer does not block rotation`() throws {
        defer { clean() }
        let writer = try LocalKeyring(path: path, create: true)
        let torn = "\(path).\(ProcessInfo.processInfo.processIdentifier).new"
        try Data("{\"format\"".utf8).write(to: URL(fileURLWithPath: torn))
        #expect(try writer.rotate() == 2)
        #expect(!FileManager.default.fileExists(atPath: torn))
        let (key, wrapped) = try writer.createDataKey(context: "volume")
        #expect(try LocalKeyring(path: path, create: false).unwrap(wrapped, context: "volume") == key)
    }

    @Test func `deleted keys do not survive in the temporary file of a killed writer`() throws {
        defer { clean() }
        let ring = try LocalKeyring(path: path, create: true)
        try FileManager.default.copyItem(atPath: path, toPath: "\(path).1.new")
        try ring.remove([])
        #expect(!FileManager.default.fileExists(atPath: "\(path).1.new"))
    }

    @Test func `replacing the file with an older copy loses no keys`() throws {
        defer { clean() }
        let ring = try LocalKeyring(path: path, create: true)
        let old = try Data(contentsOf: URL(fileURLWithPath: path))
        let made = try ring.answer(.create(description: "", tags: [:], policy: nil)).keys[0].id
        let (key, wrapped) = try ring.createDataKey(context: "volume", under: made)
        try PrivateFile.write(old, to: path)
        let stale = try LocalKeyring(path: path, create: false)
        #expect(ring.hasAll(of: stale) && !stale.hasAll(of: ring))
        // An unknown key makes the ring reread the file.
        let unknown = WrappedKey(masterKey: "mk-0", version: 1, sealed: wrapped.sealed)
        #expect(throws: KeyringError.self) { try ring.unwrap(unknown, context: "volume") }
        #expect(try ring.unwrap(wrapped, context: "volume") == key)
        #expect(try ring.rotate() == 2)
        #expect(try LocalKeyring(path: path, create: false).unwrap(wrapped, context: "volume") == key)
    }

    @Test func `a version that two rings have made opens what either has sealed`() throws {
        defer { clean() }
        let deposed = try LocalKeyring(path: path, create: true)
        let successor = try LocalKeyring(path: path, create: false)
        let common = try Data(contentsOf: URL(fileURLWithPath: path))
        #expect(try deposed.rotate() == 2)
        let (own, ownWrapped) = try deposed.createDataKey(context: "volume", under: nil)
        try PrivateFile.write(common, to: path)
        #expect(try successor.rotate() == 2)
        let (key, wrapped) = try successor.createDataKey(context: "volume", under: nil)
        #expect(try deposed.unwrap(wrapped, context: "volume") == key)
        #expect(try deposed.unwrap(ownWrapped, context: "volume") == own)
    }

    @Test func `the error for an unusable key includes a remedy`() throws {
        defer { clean() }
        let ring = try LocalKeyring(path: path, create: true)
        let made = try ring.answer(.create(description: "", tags: [:], policy: nil)).keys[0].id
        #expect(ring.obstacle(to: made) == nil)
        _ = try ring.answer(.change(made, .disable))
        #expect(ring.obstacle(to: made)?.description == "the master key \(made) is disabled (enable it)")
        #expect(ring.obstacle(to: "mk-0")?.remedy == "restore the key ring that had it")
    }

    // MARK: - The file

    @Test func `a format 1 ring is read, and keeps its format until a customer key is added`() throws {
        defer { clean() }
        try write("{\"format\": 1, \(Self.own)}")
        let ring = try LocalKeyring(path: path, create: false)
        let wrapped = try Self.wrapped("mk-0123456789abcdef", Self.sealed)
        #expect(try ring.unwrap(wrapped, context: "volume vol-1") == Self.secret)
        #expect(throws: KeyringError.self) { try ring.unwrap(wrapped, context: "volume vol-2") }
        #expect(try ring.rotate() == 2)
        #expect(ring.isOutdated(wrapped))
        #expect(try format == 1)
        _ = try ring.answer(.create(description: "", tags: [:], policy: nil))
        #expect(try format == 2)
        #expect(try LocalKeyring(path: path, create: false).unwrap(wrapped, context: "volume vol-1") == Self.secret)
    }

    @Test func `format 2 stores customer keys`() throws {
        let id = "0f0e0d0c-1111-4222-8333-444455556666"
        let text = """
            {"format": 2, \(Self.own), "customers": [{
                "key": {"id": "\(id)", "current": 1, "versions": [
                    {"created": "2026-01-02T03:04:05Z", "key": "ZGVmZ2hpamtsbW5vcHFyc3R1dnd4eXp7fH1+f4CBgoM=", "version": 1}]},
                "terms": {"description": "shop", "isEnabled": true, "tags": {}, "aliases": [
                    {"name": "alias/shop", "created": "2026-01-02T03:04:05Z", "changed": "2026-01-02T03:04:05Z"}]}
            }]}
            """
        defer { clean() }
        try write(text)
        let ring = try LocalKeyring(path: path, create: false)
        let wrapped = try Self.wrapped(
            id, "AAECAwQFBgcICQoLlqIxRbREyOCUGpfBn5OBu+AeNJkkCtkszhvgAlrlSOnQfhOk5s7u0Wu/A11XSoHv")
        #expect(try ring.unwrap(wrapped, context: "volume vol-2") == Self.secret)
        // As ARCHITECTURE.md describes it.
        let ciphertext = """
            QlhLMTBmMGUwZDBjLTExMTEtNDIyMi04MzMzLTQ0NDQ1NTU1NjY2NgEAAAAAAQIDBAUGBwgJCgsMDQ4PAAECAwQFBgcICQoL7Gdb7uRDcA2tmU9i\
            yDn76csclRix
            """
        let answer = try ring.answer(
            .open(
                try #require(Data(base64Encoded: ciphertext)), under: "alias/shop",
                context: ["purpose": "test", "App": "shop"]))
        #expect(answer.data == Data("hello".utf8) && answer.keys[0].id == id)
    }

    @Test func `a ring in a newer format is refused`() throws {
        defer { clean() }
        try write("{\"format\": 3}")
        let error = #expect(throws: KeyringError.self) { try LocalKeyring(path: path, create: false) }
        #expect(error?.remedy == "use a newer borealis")
    }
}
