// SPDX-License-Identifier: Apache-2.0

import Foundation
import Logging
import NIOCore
import SegmentCore
import StorageNode
import Testing
import VolumeModel

private typealias Hosts = StorageHostTests

/// A start notices that the journal has lost its newest files.
@Suite final class JournalEndTests {
    private let directory = FileManager.default.temporaryDirectory.path + "/end-\(UUID().uuidString)"
    private var record: URL { URL(fileURLWithPath: "\(directory)/journal-end") }
    private var end = LSN.zero

    deinit { try? FileManager.default.removeItem(atPath: directory) }

    private func file(_ number: Int) -> URL {
        URL(fileURLWithPath: "\(directory)/journal/journal-000000000000000\(number)")
    }

    /// Runs a host, which must have all earlier parts. It starts a journal file and takes one more.
    private func run() throws {
        let host = try Hosts.open(directory)
        defer { host.stop(within: patience) }
        if end == .zero { Hosts.make(Hosts.a1, on: host) }
        #expect(host.status()[0].segments.first?.scl == end.value)
        let connection = host.connect { _ in }
        end = try Hosts.append(after: end, on: host, connection)
    }

    private func openJournal() throws -> Journal {
        let end = JournalEnd(path: record.path, logger: Logger(label: "test"))
        return try Journal(directory: "\(directory)/journal", fileBytes: 1 << 20, end: end)
    }

    @Test(arguments: ["deleted", "truncated", "zeroed", "replaced", "unmounted"])
    func `a host does not start until its newest journal file is back`(loss: String) throws {
        try run()
        try run()
        let (files, journal) = (FileManager.default, "\(directory)/journal")
        try files.copyItem(atPath: journal, toPath: journal + ".kept")
        switch loss {
        case "deleted": try files.removeItem(at: file(2))
        case "truncated": try Data(contentsOf: file(2)).prefix(1 << 19).write(to: file(2))
        case "zeroed": try Data(count: Data(contentsOf: file(2)).count).write(to: file(2))
        case "replaced": try Data(contentsOf: file(1)).write(to: file(2))
        default: try files.removeItem(atPath: journal)
        }
        // A refused start must not cover the loss up.
        for _ in 0..<2 {
            let error = #expect(throws: LostJournal.self) { try Hosts.open(self.directory).stop() }
            #expect(error?.description.contains(file(2).lastPathComponent) == true)
        }
        try files.removeItem(atPath: journal)
        try files.moveItem(atPath: journal + ".kept", toPath: journal)
        try run()
    }

    @Test func `a file that has lost only its header raises no alarm`() throws {
        try run()
        var content = try Data(contentsOf: file(1))
        content.resetBytes(in: 0..<4096)
        try content.write(to: file(1))
        try run()
    }

    @Test func `deleting the record accepts the loss`() throws {
        try run()
        let kept = end
        try run()
        for url in [file(2), record] { try FileManager.default.removeItem(at: url) }
        end = kept
        try run()
    }

    @Test func `an outdated or damaged record raises no alarm`() throws {
        let journal = try openJournal()
        try journal.rotate(checkpoint: [])
        var first = try Data(contentsOf: record)
        let fields = ByteBuffer(bytes: first.prefix(28)).hexDump(format: .compact)
        #expect(fields == "42584a454e4430312aa7707001000000000000000000100000000000")
        try journal.rotate(checkpoint: [])
        journal.recycle { _ in nil }
        try first.write(to: record)
        #expect(try openJournal().lostFile() == nil)
        first[12] = 9
        try first.write(to: record)
        #expect(try openJournal().lostFile() == nil)
    }

    /// journal: | an append fails | its file is cut off | the next file cannot be made | start
    @Test(arguments: [false, true])
    func `a file that the journal has cut off itself raises no alarm`(isDiskFull: Bool) throws {
        let journal = try openJournal()
        try journal.rotate(checkpoint: [])
        if isDiskFull {
            try FileManager.default.removeItem(at: record)
            try FileManager.default.createSymbolicLink(atPath: record.path, withDestinationPath: "/dev/full")
        }
        let oversized = Tenure(
            truncations: Array(repeating: Truncation(epoch: VolumeEpoch(1), from: .zero, bound: .zero), count: 1 << 20),
            membership: Membership(epoch: MembershipEpoch(1), sets: [[Hosts.a1]]))
        let entry = JournalEntry(segment: Hosts.id(Hosts.a1), record: .tenure(oversized))
        #expect(throws: StorageFailure.self) { try journal.append([entry]) }
        try FileManager.default.createDirectory(
            atPath: "\(directory)/journal/spare-ahead.new", withIntermediateDirectories: false)
        #expect(throws: StorageFailure.self) { try journal.rotate(checkpoint: []) }
        let left = try Data(contentsOf: file(1))
        #expect(left.count == 4096)
        #expect(try openJournal().lostFile() == nil)
    }
}
