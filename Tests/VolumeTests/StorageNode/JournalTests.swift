// SPDX-License-Identifier: Apache-2.0

import Foundation
import LogWire
import NIOCore
import SegmentCore
import StorageNode
import Testing
import VolumeModel

@Suite struct JournalTests {
    private static let segment = SegmentID(volume: VolumeID(1), group: .namespace, node: NodeID("a1")!)
    private static let fileBytes = 1 << 20
    /// Unique to each entry, so the payload can be found by searching the file.
    private static func payload(_ number: UInt8) -> ByteBuffer { ByteBuffer(repeating: 0x80 | number, count: 100) }

    private static func entry(_ number: UInt8) -> JournalEntry {
        let bytes = payload(number)
        let start = LSN(UInt64(number) * 100)
        let header = BatchHeader(
            volume: VolumeID(1), group: .namespace, epoch: VolumeEpoch(1), membershipEpoch: MembershipEpoch(1),
            start: start, end: LSN(start.value + 100), previous: start, payloadBytes: 100, payloadCRC: bytes.checksum)
        return JournalEntry(segment: segment, record: .batch(header, vdl: .zero), payload: bytes)
    }

    private static func read(_ journal: Journal) throws -> (found: [LSN], lost: [LSN]) {
        var found: [LSN] = []
        let report = try journal.replay { entry in
            if case .batch(let header, _) = entry.record { found.append(header.end) }
        }
        return (found, report.lost.map(\.header.end))
    }

    /// Flips a bit in a batch's payload.
    private static func damage(_ number: UInt8, in directory: String) throws {
        let wanted = Data(payload(number).readableBytesView)
        for name in try FileManager.default.contentsOfDirectory(atPath: directory) where name.hasPrefix("journal-") {
            let url = URL(fileURLWithPath: "\(directory)/\(name)")
            var content = try Data(contentsOf: url)
            guard let place = content.range(of: wanted) else { continue }
            content[place.lowerBound + 50] ^= 1
            return try content.write(to: url)
        }
        Issue.record("batch \(number) is in no file")
    }

    private static func erase(block: Int, in directory: String) throws {
        let url = URL(fileURLWithPath: directory + "/journal-0000000000000001")
        var content = try Data(contentsOf: url)
        content.replaceSubrange(block * 4096..<(block + 1) * 4096, with: Data(count: 4096))
        try content.write(to: url)
    }

    private static func withDirectory(_ body: (String) throws -> Void) throws {
        let directory = NSTemporaryDirectory() + "journal-test-\(UUID().uuidString)"
        defer { try? FileManager.default.removeItem(atPath: directory) }
        try body(directory)
    }

    @Test func `what was appended is replayed, in order`() throws {
        try Self.withDirectory { directory in
            let journal = try Journal(directory: directory, fileBytes: Self.fileBytes)
            try journal.rotate(checkpoint: [])
            try journal.append([Self.entry(1), Self.entry(2)])
            try journal.rotate(checkpoint: [])
            try journal.append([Self.entry(3)])
            let (found, lost) = try Self.read(try Journal(directory: directory, fileBytes: Self.fileBytes))
            #expect(found == [LSN(200), LSN(300), LSN(400)])
            #expect(lost.isEmpty)
        }
    }

    @Test(arguments: [false, true])
    func `a newer format or an unknown kind of entry is refused`(isKind: Bool) throws {
        try Self.withDirectory { directory in
            let journal = try Journal(directory: directory, fileBytes: Self.fileBytes)
            try journal.rotate(checkpoint: [])
            try journal.append([Self.entry(1)])
            let url = URL(fileURLWithPath: directory + "/journal-0000000000000001")
            var bytes = ByteBuffer(bytes: try Data(contentsOf: url))
            let entry = 4096
            bytes.setInteger(UInt8(9), at: isKind ? entry + 38 : 4)
            let length = try #require(bytes.getInteger(at: entry + 16, endianness: .little, as: UInt32.self))
            let front = try #require(bytes.getSlice(at: entry + 8, length: Int(length) - 8))
            bytes.setInteger(front.checksum, at: entry + 4, endianness: .little)
            try Data(bytes.readableBytesView).write(to: url)
            let failure = #expect(throws: StorageFailure.self) { _ = try Self.read(journal) }
            let expected = isKind ? "kind 9" : "format 9"
            #expect(failure?.action.contains(expected) == true)
        }
    }

    @Test func `a file that cannot be synced is not replayed`() throws {
        try Self.withDirectory { directory in
            let journal = try Journal(directory: directory, fileBytes: Self.fileBytes)
            // /dev/null can be read but not synced.
            try FileManager.default.createSymbolicLink(
                atPath: "\(directory)/journal-1", withDestinationPath: "/dev/null")
            let failure = #expect(throws: StorageFailure.self) { _ = try Self.read(journal) }
            #expect(failure?.action == "sync")
        }
    }

    @Test func `a shared record is replayed for each of its nodes, except removed ones`() throws {
        try Self.withDirectory { directory in
            let journal = try Journal(directory: directory, fileBytes: Self.fileBytes)
            try journal.rotate(checkpoint: [])
            func id(_ node: String) -> SegmentID {
                SegmentID(volume: VolumeID(1), group: .namespace, node: NodeID(node)!)
            }
            var entry = Self.entry(1)
            let taken =
                ["a2", "b1", "b2"].map { entry.add(id($0), entry.record) } + [entry.add(id("c1"), Self.entry(2).record)]
            #expect(taken == [true, true, true, false])
            let rest = try #require(entry.without(NodeID("a1")!)?.without(NodeID("b1")!))
            try journal.append([entry, rest])
            var found: [SegmentID] = []
            _ = try Journal(directory: directory, fileBytes: Self.fileBytes).replay { read in
                #expect(read.record == entry.record && read.payload == entry.payload)
                found.append(read.segment)
            }
            #expect(found == ["a1", "a2", "a2", "b1", "b2", "b2"].map(id))
        }
    }

    @Test func `a long tenure is read back`() throws {
        try Self.withDirectory { directory in
            let journal = try Journal(directory: directory, fileBytes: Self.fileBytes)
            try journal.rotate(checkpoint: [])
            let members = [NodeID("a1")!]
            let tenure = Tenure(
                truncations: (1...4000).map { number in
                    Truncation(epoch: VolumeEpoch(UInt32(number)), from: LSN(number), bound: LSN(number + 1))
                }, membership: Membership(epoch: MembershipEpoch(1), sets: [members]))
            let entry = JournalEntry(segment: Self.segment, record: .tenure(tenure))
            #expect(journal.fits([entry]))
            #expect(!journal.fits(Array(repeating: entry, count: Self.fileBytes / (4000 * 20))))
            try journal.append([entry])
            var found: [SegmentRecord] = []
            _ = try Journal(directory: directory, fileBytes: Self.fileBytes).replay { found.append($0.record) }
            #expect(found == [.tenure(tenure), .tenure(tenure)])
        }
    }

    /// | header | first copy | second copy |, a block each
    @Test(arguments: [1, 2])
    func `a promise outlives the loss of a block`(block: Int) throws {
        try Self.withDirectory { directory in
            let promise = SegmentRecord.epoch(VolumeEpoch(7), claimant: 1)
            let journal = try Journal(directory: directory, fileBytes: Self.fileBytes)
            try journal.rotate(checkpoint: [JournalEntry(segment: Self.segment, record: promise)])
            try Self.erase(block: block, in: directory)
            var found: [SegmentRecord] = []
            _ = try Journal(directory: directory, fileBytes: Self.fileBytes).replay { found.append($0.record) }
            #expect(found == [promise])
        }
    }

    @Test(arguments: [1, 2])
    func `three of six copies of a small batch outlive the loss of a block`(block: Int) throws {
        try Self.withDirectory { directory in
            var entry = Self.entry(1)
            for node in ["a2", "b1", "b2", "c1", "c2"].compactMap({ NodeID($0) }) {
                _ = entry.add(SegmentID(volume: VolumeID(1), group: .namespace, node: node), entry.record)
            }
            let journal = try Journal(directory: directory, fileBytes: Self.fileBytes)
            try journal.rotate(checkpoint: [])
            try journal.append([entry])
            try Self.erase(block: block, in: directory)
            #expect(try Self.read(try Journal(directory: directory, fileBytes: Self.fileBytes)).found.count == 3)
        }
    }

    @Test func `the next file is made while the current one fills`() throws {
        try Self.withDirectory { directory in
            let journal = try Journal(directory: directory, fileBytes: 16 << 10)
            try journal.rotate(checkpoint: [])
            #expect(journal.preparation == nil)
            for number in 1...3 { try journal.append([Self.entry(UInt8(number))]) }
            let prepare = try #require(journal.preparation)
            try prepare()
            let before = try Self.files(in: directory)
            #expect(before.count == 2)
            try journal.rotate(checkpoint: [])
            let after = try Self.files(in: directory)
            // The prepared file was used, and no other was created.
            #expect(after.count == 2 && after != before)
        }
    }

    /// The files in use and the spares.
    private static func files(in directory: String) throws -> Set<String> {
        Set(try FileManager.default.contentsOfDirectory(atPath: directory)).subtracting(["reserve"])
    }

    @Test func `making room takes no new block`() throws {
        try Self.withDirectory { directory in
            let journal = try Journal(directory: directory, fileBytes: 1 << 20)
            try journal.rotate(checkpoint: [])
            let reserve = try FileManager.default.attributesOfItem(atPath: "\(directory)/reserve")
            try journal.makeRoom(checkpoint: []) { _ in nil }
            let used = try FileManager.default.attributesOfItem(atPath: "\(directory)/journal-0000000000000002")
            #expect(used[.systemFileNumber] as? Int == reserve[.systemFileNumber] as? Int)
            #expect(used[.size] as? Int == 16 << 10)
            try journal.rotate(checkpoint: [])
            #expect(FileManager.default.fileExists(atPath: "\(directory)/reserve"))
        }
    }

    /// A checkpoint of 56 KB, written twice.
    private static let longCheckpoint = [JournalEntry](
        repeating: JournalEntry(segment: segment, record: .epoch(VolumeEpoch(1), claimant: 1)), count: 1000)

    @Test func `long checkpoints are spaced out, and files are kept until the next checkpoint`() throws {
        try Self.withDirectory { directory in
            let journal = try Journal(directory: directory, fileBytes: 16 << 10)
            try journal.rotate(checkpoint: Self.longCheckpoint)
            var others = 0
            while !journal.isCheckpointDue {
                try journal.rotate(checkpoint: nil)
                others += 1
            }
            #expect(others == 3)
            journal.recycle { _ in LSN(.max) }
            #expect(journal.files == 4)
            try journal.rotate(checkpoint: Self.longCheckpoint)
            journal.recycle { _ in LSN(.max) }
            #expect(journal.files == 1)
        }
    }

    @Test func `a file is kept for a damaged part that its segment still needs`() throws {
        try Self.withDirectory { directory in
            let first = try Journal(directory: directory, fileBytes: Self.fileBytes)
            for number: UInt8 in 1...2 {
                try first.rotate(checkpoint: [])
                try first.append([Self.entry(number)])
            }
            try Self.damage(1, in: directory)
            for _ in 0..<2 {
                let journal = try Journal(directory: directory, fileBytes: Self.fileBytes)
                #expect(try Self.read(journal).lost == [LSN(200)])
                try journal.rotate(checkpoint: [])
                journal.recycle { _ in LSN(199) }
            }
        }
    }

    @Test func `every file starts with a short checkpoint`() throws {
        try Self.withDirectory { directory in
            let journal = try Journal(directory: directory, fileBytes: 64 << 10)
            try journal.rotate(checkpoint: [])
            while journal.fits([Self.entry(1)]) { try journal.append([Self.entry(1)]) }
            #expect(journal.isCheckpointDue)
        }
    }

    @Test func `a file made oversized by its checkpoint is read to the end`() throws {
        try Self.withDirectory { directory in
            let journal = try Journal(directory: directory, fileBytes: 16 << 10)
            try journal.rotate(checkpoint: Self.longCheckpoint)
            try journal.append([Self.entry(1)])
            try journal.rotate(checkpoint: nil)
            #expect(try Self.audited(journal.extents) == [LSN(200)])
        }
    }

    @Test(arguments: [false, true])
    func `a damaged batch followed by a later append is reported as lost`(isInAnotherFile: Bool) throws {
        try Self.withDirectory { directory in
            let journal = try Journal(directory: directory, fileBytes: Self.fileBytes)
            try journal.rotate(checkpoint: [])
            try journal.append([Self.entry(1), Self.entry(2)])
            if isInAnotherFile { try journal.rotate(checkpoint: []) }
            try journal.append([Self.entry(3)])
            try Self.damage(2, in: directory)
            let (found, lost) = try Self.read(try Journal(directory: directory, fileBytes: Self.fileBytes))
            #expect(found == [LSN(200), LSN(400)])
            #expect(lost == [LSN(300)])
        }
    }

    @Test func `a damaged batch is reported as lost even if the next append is torn`() throws {
        try Self.withDirectory { directory in
            let journal = try Journal(directory: directory, fileBytes: Self.fileBytes)
            try journal.rotate(checkpoint: [])
            for number: UInt8 in 1...3 { try journal.append([Self.entry(number)]) }
            for number: UInt8 in 2...3 { try Self.damage(number, in: directory) }
            let (found, lost) = try Self.read(try Journal(directory: directory, fileBytes: Self.fileBytes))
            #expect(found == [LSN(200)])
            #expect(lost == [LSN(300)])
        }
    }

    /// A flush interrupted by a power loss was never acknowledged. Reporting its batches as lost would stop the volume
    /// needlessly.
    @Test func `a torn last append is not reported as lost, even after later writes`() throws {
        try Self.withDirectory { directory in
            let journal = try Journal(directory: directory, fileBytes: Self.fileBytes)
            try journal.rotate(checkpoint: [])
            try journal.append([Self.entry(1)])
            try journal.append([Self.entry(2), Self.entry(3)])
            try Self.damage(2, in: directory)
            let restarted = try Journal(directory: directory, fileBytes: Self.fileBytes)
            #expect(try Self.read(restarted) == ([LSN(200), LSN(400)], []))
            try restarted.rotate(checkpoint: [])
            try restarted.append([Self.entry(4)])
            let (found, lost) = try Self.read(try Journal(directory: directory, fileBytes: Self.fileBytes))
            #expect(found == [LSN(200), LSN(400), LSN(500)])
            #expect(lost.isEmpty)
        }
    }

    @Test func `the remains of a failed append are not reported as lost`() throws {
        try Self.withDirectory { directory in
            let journal = try Journal(directory: directory, fileBytes: 4 << 20)
            try journal.rotate(checkpoint: [])
            try journal.append([Self.entry(1)])
            // The first megabyte of this payload is written before the oversized tenure is refused.
            let payload = ByteBuffer(repeating: 7, count: 3 << 19)
            let header = BatchHeader(
                volume: VolumeID(1), group: .namespace, epoch: VolumeEpoch(1), membershipEpoch: MembershipEpoch(1),
                start: LSN(200), end: LSN(300), previous: LSN(200), payloadBytes: 3 << 19, payloadCRC: payload.checksum)
            let tenure = Tenure(
                truncations: Array(
                    repeating: Truncation(epoch: VolumeEpoch(1), from: .zero, bound: .zero), count: 1 << 20),
                membership: Membership(epoch: MembershipEpoch(1), sets: [[Self.segment.node]]))
            #expect(throws: StorageFailure.self) {
                try journal.append([
                    JournalEntry(segment: Self.segment, record: .batch(header, vdl: .zero), payload: payload),
                    JournalEntry(segment: Self.segment, record: .tenure(tenure)),
                ])
            }
            try journal.rotate(checkpoint: [
                JournalEntry(segment: Self.segment, record: .epoch(VolumeEpoch(1), claimant: 1))
            ])
            #expect(try Self.read(try Journal(directory: directory, fileBytes: 4 << 20)) == ([LSN(200)], []))
        }
    }

    /// Its flush completed, so it may have been acknowledged.
    @Test func `a scan of a live journal reports damage in the last append too`() throws {
        try Self.withDirectory { directory in
            let journal = try Journal(directory: directory, fileBytes: Self.fileBytes)
            try journal.rotate(checkpoint: [])
            try journal.append([Self.entry(1)])
            try journal.append([Self.entry(2)])
            try Self.damage(2, in: directory)
            var report = Journal.ReplayReport()
            for file in journal.extents { try Journal.scan(file, into: &report) { _ in } }
            #expect(report.damaged.map(\.header.end) == [LSN(300)])
        }
    }

    private static func audited(_ extents: [Journal.Extent]) throws -> [LSN] {
        var found: [LSN] = []
        for extent in extents {
            try Journal.read(extent) { if case .batch(let header, _) = $0.record { found.append(header.end) } }
        }
        return found
    }

    @Test func `a search for a segment's batches skips files that are too old`() throws {
        try Self.withDirectory { directory in
            let journal = try Journal(directory: directory, fileBytes: Self.fileBytes)
            for number: UInt8 in 1...3 {
                try journal.rotate(checkpoint: [])
                try journal.append([Self.entry(number)])
            }
            try journal.rotate(checkpoint: [])
            #expect(try Self.audited(journal.extents(of: Self.segment, from: LSN(300))) == [LSN(300), LSN(400)])
        }
    }

    @Test func `payloads are read back with one search for each file`() throws {
        try Self.withDirectory { directory in
            let journal = try Journal(directory: directory, fileBytes: Self.fileBytes)
            // Gossip has brought part 3 late.
            for numbers: [UInt8] in [[1, 2, 4, 5], [3, 6]] {
                try journal.rotate(checkpoint: [])
                try journal.append(numbers.map(Self.entry))
            }
            var (reader, searches) = (PayloadReader(of: Self.segment), [LSN]())
            for numbers: [UInt8] in [[1], [2], [3, 4], [5, 6]] {
                let parts = numbers.compactMap {
                    if case .batch(let header, _) = Self.entry($0).record { header } else { nil }
                }
                let found = try reader.payloads(of: parts) { end in
                    searches.append(end)
                    return journal.extents(of: Self.segment, from: end)
                }
                #expect(parts.map { found[$0] } == numbers.map(Self.payload))
            }
            #expect(searches == [LSN(200), LSN(400)])
        }
    }

    @Test func `an audit of a live journal finds intact batches and ignores recycled files`() throws {
        try Self.withDirectory { directory in
            let journal = try Journal(directory: directory, fileBytes: Self.fileBytes)
            try journal.rotate(checkpoint: [])
            try journal.append([Self.entry(1), Self.entry(2)])
            try journal.rotate(checkpoint: [])
            try journal.append([Self.entry(3)])
            #expect(try Self.audited(journal.extents) == [LSN(200), LSN(300), LSN(400)])
            // The last append was fully flushed, so damage to it is not a torn write.
            try Self.damage(3, in: directory)
            try Self.damage(1, in: directory)
            #expect(try Self.audited(journal.extents) == [LSN(300)])
            let before = journal.extents
            journal.recycle { _ in LSN(300) }
            #expect(try Self.audited(journal.extents) == [])
            #expect(try Self.audited(before).allSatisfy { $0 > LSN(300) })
        }
    }

    @Test func `recycling leaves the deletion of files for later`() throws {
        try Self.withDirectory { directory in
            let journal = try Journal(directory: directory, fileBytes: 64 << 10)
            for _ in 0..<12 { try journal.rotate(checkpoint: []) }
            journal.recycle { _ in nil }
            #expect(try Self.files(in: directory).count == 12)
            journal.trimming()
            #expect(try Self.files(in: directory).count == 9)
        }
    }

    @Test func `a spare survives a failed rename`() throws {
        try Self.withDirectory { directory in
            let (spare, next) = ("\(directory)/spare-0", "\(directory)/journal-0000000000000001")
            try FileManager.default.createDirectory(atPath: next, withIntermediateDirectories: true)
            try Data(count: Self.fileBytes).write(to: URL(fileURLWithPath: spare))
            let journal = try Journal(directory: directory, fileBytes: Self.fileBytes)
            #expect(throws: StorageFailure.self) { try journal.rotate(checkpoint: []) }
            rmdir(next)
            try journal.rotate(checkpoint: [])
            #expect(!FileManager.default.fileExists(atPath: spare))
        }
    }
}
