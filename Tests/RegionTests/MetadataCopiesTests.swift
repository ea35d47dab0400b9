// SPDX-License-Identifier: Apache-2.0

import Foundation
import InMemoryLogging
import Logging
import Region
import Testing

@Suite struct MetadataCopiesTests {
    private func wait(for layout: String, in copy: String) throws {
        func isCopied() -> Bool { (try? MetadataStore(path: copy, isReadOnly: true).setting("layout")) == layout }
        try until(state: { "there is no \(layout) in \(copy)" }, isCopied)
    }

    /// A directory at one copy's path simulates a temporarily full disk.
    @Test func `a copy that cannot be written blocks no others and is retried automatically`() throws {
        let files = FileManager.default
        let directory = DataDirectory(path: files.temporaryDirectory.path + "/data-\(UUID())")
        defer { try? files.removeItem(atPath: directory.path) }
        try directory.prepare()
        let blocked = "\(directory.storage("storage-a"))/metadata.sqlite"
        let free = "\(directory.storage("storage-b"))/metadata.sqlite"
        try files.createDirectory(atPath: directory.storage("disk2"), withIntermediateDirectories: true)
        try files.createDirectory(atPath: blocked, withIntermediateDirectories: true)
        try files.createDirectory(atPath: directory.storage("storage-b"), withIntermediateDirectories: true)
        let metadata = try MetadataStore(path: directory.metadata)
        let copies = MetadataCopies(directory: directory, logger: Logger(label: "test"))
        for layout in ["compact", "zones"] {
            try metadata.set("layout", to: layout)
            try copies.save(metadata)
            try wait(for: layout, in: free)
        }
        try files.removeItem(atPath: blocked)
        try wait(for: "zones", in: blocked)
        #expect(try files.contentsOfDirectory(atPath: directory.storage("disk2")).isEmpty, "it is no storage process's")
    }

    @Test func `restored metadata never supersedes the changes that it has lost`() throws {
        let files = FileManager.default
        let directory = DataDirectory(path: files.temporaryDirectory.path + "/data-\(UUID())")
        defer { try? files.removeItem(atPath: directory.path) }
        try directory.prepare()
        let original = try MetadataStore(path: directory.metadata)
        try original.beginRun()
        try original.beginRevision()
        let shared = try original.version()
        try files.copyItem(atPath: directory.metadata, toPath: directory.metadata + ".old")
        try original.beginRevision()
        let lost = try original.version()

        let restored = try MetadataStore(path: directory.metadata + ".old")
        for _ in 0..<3 {
            #expect(try restored.supersedes(shared) && !restored.supersedes(lost) && original.supersedes(lost))
            for store in [original, restored] {
                try store.beginRun()
                try store.beginRevision()
            }
        }
    }

    @Test func `a machine that cannot read its copy does not claim to know nothing`() throws {
        let files = FileManager.default
        let directory = DataDirectory(path: files.temporaryDirectory.path + "/data-\(UUID())")
        defer { try? files.removeItem(atPath: directory.path) }
        try directory.prepare()
        try files.createDirectory(atPath: directory.storage("storage-a"), withIntermediateDirectories: true)
        let copies = MetadataCopies(directory: directory, logger: Logger(label: "test"))
        #expect(try copies.knowledge() == Knowledge.none)
        let copy = "\(directory.storage("storage-a"))/metadata.sqlite"
        try Data(repeating: 1, count: 4096).write(to: URL(fileURLWithPath: copy))
        #expect(throws: (any Error).self) { try copies.knowledge() }
    }

    /// A retry that fails for the same reason is logged at debug level.
    @Test func `a failure to write a copy logs one warning per reason`() throws {
        let files = FileManager.default
        let directory = DataDirectory(path: files.temporaryDirectory.path + "/data-\(UUID())")
        defer { try? files.removeItem(atPath: directory.path) }
        try directory.prepare()
        let copy = "\(directory.storage("storage-a"))/metadata.sqlite"
        try files.createDirectory(atPath: copy, withIntermediateDirectories: true)
        let metadata = try MetadataStore(path: directory.metadata)
        try metadata.set("layout", to: "compact")
        var log = InMemoryLogHandler()
        log.logLevel = .debug
        let copies = MetadataCopies(directory: directory, logger: Logger(label: "test") { [log] _ in log })
        try copies.save(metadata)
        try until { log.entries.count >= 3 }
        #expect(log.entries.prefix(3).map(\.level) == [.warning, .debug, .debug])

        try files.moveItem(atPath: directory.storage("storage-a"), toPath: "\(directory.path)/away")
        try until { log.entries.count { $0.level == .warning } > 1 }
        try files.createDirectory(atPath: directory.storage("storage-a"), withIntermediateDirectories: false)
        // A change triggers an immediate retry.
        try copies.save(metadata)
        try wait(for: "compact", in: copy)
        let reasons = log.entries.filter { $0.level == .warning }.map { "\($0.metadata["error"] ?? "")" }
        #expect(Set(reasons).count == reasons.count)
    }
}
