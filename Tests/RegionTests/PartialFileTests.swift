// SPDX-License-Identifier: Apache-2.0

import Dispatch
import Foundation
import Region
import Testing

@Suite struct PartialFileTests {
    private let files = FileManager.default
    private let directory = FileManager.default.temporaryDirectory.path + "/partial-\(UUID())"

    init() throws { try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: false) }

    @Test func `writers that start together never finish each other's files`() throws {
        defer { try? files.removeItem(atPath: directory) }
        let place = directory
        DispatchQueue.concurrentPerform(iterations: 4) { writer in
            let (name, content) = ("\(place)/\(writer)", Data([UInt8(writer)]))
            do {
                for _ in 0..<50 {
                    guard let part = try PartialFile.create("\(place)/part") else { continue }
                    try FileHandle(fileDescriptor: part.descriptor, closeOnDealloc: false).write(contentsOf: content)
                    try part.finish(as: name)
                    #expect(FileManager.default.contents(atPath: name) == content)
                    try FileManager.default.removeItem(atPath: name)
                }
            } catch { Issue.record(error) }
        }
        #expect(!files.fileExists(atPath: "\(place)/part"))
    }

    @Test func `content has no name until it is finished`() throws {
        defer { try? files.removeItem(atPath: directory) }
        let created = try PartialFile.create("\(directory)/part")
        guard let part = created else { throw CocoaError(.fileWriteUnknown) }
        let content = Data("secret".utf8)
        try FileHandle(fileDescriptor: part.descriptor, closeOnDealloc: false).write(contentsOf: content)
        #expect(files.contents(atPath: "\(directory)/part") == Data())
        try part.finish(as: "\(directory)/whole")
        #expect(files.contents(atPath: "\(directory)/whole") == content)
    }

    @Test func `a leftover is replaced, but a file that is being written is not`() throws {
        defer { try? files.removeItem(atPath: directory) }
        let path = "\(directory)/part"
        try Data("planted".utf8).write(to: URL(fileURLWithPath: path))
        try files.setAttributes([.posixPermissions: 0o666], ofItemAtPath: path)
        let first = try PartialFile.create(path)
        let second = try PartialFile.create(path)
        let isExclusive = first != nil && second == nil
        #expect(isExclusive)
        try first?.finish(as: "\(directory)/whole")
        let mode = try files.attributesOfItem(atPath: "\(directory)/whole")[.posixPermissions] as? Int
        #expect(mode == 0o600)
        #expect(files.contents(atPath: "\(directory)/whole") == Data())
    }
}
