// SPDX-License-Identifier: Apache-2.0

import Foundation
import ObjectStore
import Testing

@Suite struct DirectoryStoreTests {
    private static func run(_ body: (DirectoryStore, _ scratch: String) throws -> Void) throws {
        let scratch = FileManager.default.temporaryDirectory.path + "/store-\(UUID().uuidString)"
        try FileManager.default.createDirectory(atPath: scratch, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: scratch) }
        try body(DirectoryStore(scratch + "/store"), scratch)
    }

    @Test func `objects are listed by prefix`() throws {
        try Self.run { store, _ in
            #expect(try store.list("") == [])
            for name in ["a/b/2", "a/b/1", "a/bc", "b"] { try store.put(name, Data(name.utf8)) }
            #expect(try store.list("") == ["a/b/1", "a/b/2", "a/bc", "b"])
            #expect(try store.list("a/b") == ["a/b/1", "a/b/2", "a/bc"])
            #expect(try store.list("a/b/") == ["a/b/1", "a/b/2"])
            #expect(try store.list("", after: "a/b/1") == ["a/b/2", "a/bc", "b"])
            #expect(try store.list("a/", after: "a/b") == ["a/b/1", "a/b/2", "a/bc"])
            #expect(try store.get("a/b/2") == Data("a/b/2".utf8))
        }
    }

    @Test func `an unreadable object is not mistaken for a missing one`() throws {
        try Self.run { store, _ in
            try store.put("a/1", Data())
            try FileManager.default.createSymbolicLink(atPath: store.address + "/a/2", withDestinationPath: "2")
            #expect(throws: ObjectStoreError.self) { try store.list("a/") }
            let error = #expect(throws: ObjectStoreError.self) { try store.get("a/1/below") }
            #expect(error.map { "\($0)" }?.contains("a/1/below: Not a directory") == true)
        }
    }

    @Test func `an object is replaced as a whole, and what was fetched before stays as it was`() throws {
        try Self.run { store, scratch in
            try Data("old".utf8).write(to: URL(fileURLWithPath: scratch + "/old"))
            try store.put("x", file: scratch + "/old")
            try store.get("x", file: scratch + "/fetched")
            try store.put("x", Data("new".utf8))
            #expect(try store.get("x") == Data("new".utf8))
            #expect(FileManager.default.contents(atPath: scratch + "/fetched") == Data("old".utf8))
            #expect(throws: ObjectStoreError.self) { try store.get("y", file: scratch + "/other") }
        }
    }

    @Test func `a folder is removed with its last object`() throws {
        try Self.run { store, scratch in
            try store.put("a/b/1", Data())
            try store.remove("a/b/1")
            try store.remove("a/b/1")
            #expect(try store.get("a/b/1") == nil)
            #expect(!FileManager.default.fileExists(atPath: scratch + "/store/a"))
        }
    }

    @Test func `stale temporary files are removed, but uploads in progress are not`() throws {
        try Self.run { store, scratch in
            try store.put("a/1", Data())
            let (left, new) = (scratch + "/store/a/.new-1", scratch + "/store/a/.new-2")
            for path in [left, new] { try Data().write(to: URL(fileURLWithPath: path)) }
            try FileManager.default.setAttributes(
                [.modificationDate: Date(timeIntervalSinceNow: -7200)], ofItemAtPath: left)
            #expect(try store.list("a/") == ["a/1"])
            #expect(!FileManager.default.fileExists(atPath: left))
            #expect(FileManager.default.fileExists(atPath: new))
        }
    }
}
