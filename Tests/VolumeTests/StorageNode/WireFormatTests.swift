// SPDX-License-Identifier: Apache-2.0

import Foundation
import LogWire
import NIOCore
import SegmentCore
import StorageNode
import StorageWire
import Testing
import VolumeModel

private func hex(_ bytes: some Sequence<UInt8>) -> String {
    bytes.map { String($0 >> 4, radix: 16) + String($0 & 15, radix: 16) }.joined()
}

private func encoded(_ write: (inout ByteBuffer) -> Void) -> String {
    var buffer = ByteBuffer()
    write(&buffer)
    return hex(buffer.readableBytesView)
}

/// Layouts of the log, the journal and the wire, byte by byte: another program of the same version reads them.
@Suite struct WireFormatTests {
    private static let volume = VolumeID(0x1122_3344_5566_7788)
    private static let a1 = NodeID("a1")!
    private static let b2 = NodeID("b2")!
    private static let payload = ByteBuffer(bytes: [0xde, 0xad, 0xbe, 0xef])
    private static let header = BatchHeader(
        volume: volume, group: GroupID(1), epoch: VolumeEpoch(3), membershipEpoch: MembershipEpoch(2),
        start: LSN(0x100), end: LSN(0x180), previous: LSN(0xc0), participants: [GroupID(0), GroupID(1)],
        payloadBytes: 4, payloadCRC: payload.checksum)
    private static let headerBytes =
        "887766554433221101000000030000000200000000010000000000008001000000000000c000000000000000040000008e77dcf1"
        + "020000000000000001000000"

    @Test func `a batch header encodes to the expected bytes`() {
        #expect(encoded { Self.header.write(to: &$0) } == Self.headerBytes)
    }

    @Test func `a journal file has the expected bytes`() throws {
        let directory = NSTemporaryDirectory() + "journal-format-\(UUID().uuidString)"
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let journal = try Journal(directory: directory, fileBytes: 1 << 20)
        try journal.rotate(checkpoint: [])
        let segment = SegmentID(volume: Self.volume, group: GroupID(1), node: Self.a1)
        try journal.append([
            JournalEntry(segment: segment, record: .batch(Self.header, vdl: LSN(0xc0)), payload: Self.payload),
            JournalEntry(segment: segment, record: .epoch(VolumeEpoch(3), claimant: 0x99)),
        ])
        let file = try Data(contentsOf: URL(fileURLWithPath: directory + "/journal-0000000000000001"))
        #expect(hex(file.prefix(16)) == "42584a31010000000100000000000000")
        let batch =
            "42584a31dea18a500100000000000000700000000400000088776655443322110100000001610102" + Self.headerBytes
            + "c000000000000000deadbeef"
        let epoch =
            "42584a31609699980100000000000000340000000000000088776655443322110100000001610202"
            + "030000009900000000000000"
        #expect(hex(file[4096..<4212]) == batch)
        #expect(hex(file[4212..<4216]) == "00000000", "entries start at multiples of 8")
        #expect(hex(file[4216..<4268]) == epoch)
    }

    @Test func `a tenure encodes to the expected bytes`() {
        let tenure = Tenure(
            truncations: [Truncation(epoch: VolumeEpoch(3), from: LSN(0x180), bound: LSN(0x1000))],
            membership: Membership(epoch: MembershipEpoch(2), sets: [[Self.a1, Self.b2]]),
            groups: [GroupPlacement(group: .namespace, nodes: [Self.a1, Self.b2])], revision: 4)
        #expect(
            encoded { tenure.write(to: &$0) }
                == "040000000100000003000000800100000000000000100000000000000200000001000000020000000161026201000000"
                + "000000000200000001610262")
    }

    @Test func `frames encode to the expected bytes and round-trip`() {
        let claim = SegmentMessage.claim(VolumeEpoch(3), claimant: 0x99)
        let blocks = ServiceCall.blocks(
            volume: Self.volume, group: GroupID(1), node: Self.a1, file: FileID(42), first: 5, count: 16,
            at: LSN(0x180),
            complete: LSN(0x180))
        let frames: [(Frame, String)] = [
            (.hello(version: Frame.version(of: .peer), .peer), "06000000010100000002"),
            (.hello(version: Frame.version(of: .driver), .driver), "06000000010200000001"),
            (
                .append(
                    nodes: [Self.a1, Self.b2], Self.header, vdl: LSN(0xc0), membership: MembershipEpoch(2),
                    payload: Self.payload),
                "57000000020201610262" + "01" + Self.headerBytes + "c00000000000000002000000deadbeef"
            ),
            (
                .message(Self.volume, GroupID(1), to: Self.b2, from: Self.a1, create: true, claim, payload: nil),
                "1f00000003887766554433221101000000026201610104030000009900000000000000"
            ),
            (
                .call(7, blocks),
                "3c0000000407000000000000000188776655443322110100000001612a00000000000000050000000000000010000000"
                    + "80010000000000008001000000000000"
            ),
            (
                .reply(
                    Self.volume, GroupID(1), Self.a1, .acknowledged(epoch: VolumeEpoch(3), scl: LSN(0x180)),
                    payload: nil), "1c00000005887766554433221101000000016101030000008001000000000000"
            ),
            (.result(7, isError: true, ByteBuffer(string: "no")), "0c000000060700000000000000016e6f"),
            (.piece(7, ByteBuffer(string: "no")), "0b0000000707000000000000006e6f"),
        ]
        for (frame, bytes) in frames {
            var buffer = ByteBuffer()
            frame.write(to: &buffer)
            #expect(hex(buffer.readableBytesView) == bytes)
            buffer.moveReaderIndex(forwardBy: 4)
            guard let again = Frame(readingFrom: &buffer) else {
                Issue.record("not read back: \(bytes)")
                continue
            }
            #expect(encoded { again.write(to: &$0) } == bytes)
        }
    }

    @Test func `messages, replies and journaled values encode to the expected bytes and round-trip`() {
        func check<Value: WireValue & Equatable>(_ value: Value, _ bytes: String) {
            var buffer = ByteBuffer()
            value.write(to: &buffer)
            let (written, read) = (hex(buffer.readableBytesView), Value(readingFrom: &buffer))
            #expect(written == bytes)
            #expect(read == value)
        }
        let epoch = VolumeEpoch(3)
        let stamp = Tenure.Stamp(epoch: epoch, revision: 4)
        let members = Membership(epoch: MembershipEpoch(2), sets: [[Self.a1]])
        let membersBytes = "0200000001000000010000000161"
        let tenure = Tenure(membership: members, revision: 4)
        let tenureBytes = "0400000000000000\(membersBytes)00000000"
        let floor = Floor(lsn: LSN(9), previous: LSN(8), ends: [GroupEnd(group: GroupID(1), end: LSN(7))])
        let floorBytes = "0900000000000000080000000000000001000000010000000700000000000000"
        let summary = SegmentSummary(scl: LSN(7), knownVDL: LSN(6), stamp: stamp, held: [])
        let report = SegmentReport(
            promised: epoch, claimant: 0x99, tenure: tenure, knownVDL: LSN(6), complete: LSN(7), tail: floor,
            headers: [Self.header])
        let reportBytes = [
            "04030000009900000000000000", tenureBytes, "06000000000000000700000000000000", floorBytes, "01000000",
            Self.headerBytes, "00000000",
        ].joined()
        check(SegmentMessage.push(Self.header, epoch: epoch), "02\(Self.headerBytes)03000000")
        check(SegmentMessage.repair(Self.header), "03\(Self.headerBytes)")
        check(SegmentMessage.install(tenure), "05\(tenureBytes)")
        check(SegmentMessage.vdl(LSN(6), epoch: epoch), "06060000000000000003000000")
        check(SegmentMessage.pull(end: LSN(6), epoch: epoch), "07060000000000000003000000")
        check(SegmentMessage.summary(summary), "080700000000000000060000000000000003000000040000000000000000")
        check(SegmentMessage.tooOld(floor: LSN(6)), "090600000000000000")
        check(SegmentReply.pushed(epoch: epoch, end: LSN(6)), "02030000000600000000000000")
        check(SegmentReply.installed(stamp, scl: LSN(6)), "0303000000040000000600000000000000")
        check(SegmentReply.report(report), reportBytes)
        check(SegmentReply.batch(Self.header), "05\(Self.headerBytes)")
        check(SegmentReply.refused(.staleEpoch(epoch)), "060103000000")
        check(Refusal.needsTenure(stamp), "020300000004000000")
        check(Refusal.staleMembership(members), "03\(membersBytes)")
        check(Refusal.notMember(members), "04\(membersBytes)")
        check(Refusal.noSegment, "05")
        check(Refusal.missing(LSN(6)), "060600000000000000")
        check(Refusal.malformed, "07")
        check(
            Lineage(owner: 2, generations: [2: 5, 1: 6]),
            "0200000000000000020000000100000000000000060000000000000002000000000000000500000000000000")
        for (record, bytes) in [
            (SegmentRecord.tenure(tenure), "04" + tenureBytes), (SegmentRecord.floor(floor), "05" + floorBytes),
        ] {
            let written = encoded { buffer in
                buffer.writeLittle(record.kind)
                record.writeBody(to: &buffer)
            }
            #expect(written == bytes)
        }
    }

    @Test func `a response too large for one frame is split across several`() {
        #expect(Frame.answer(to: 7, Self.payload).count == 1)
        let body = ByteBuffer(repeating: 5, count: Frame.longest)
        var whole = ByteBuffer()
        for frame in Frame.answer(to: 7, body) {
            var buffer = ByteBuffer()
            frame.write(to: &buffer)
            #expect(buffer.readableBytes - 4 <= Frame.longest)
            switch frame {
            case .piece(7, let part), .result(7, isError: false, let part): whole.writeImmutableBuffer(part)
            default: Issue.record("unexpected frame")
            }
        }
        let isWhole = whole == body
        #expect(isWhole)
    }

    @Test func `a summary encodes to the expected bytes, and its last byte is optional`() throws {
        let summary = SegmentSummary(
            scl: LSN(0x180), knownVDL: LSN(0x100), stamp: .init(epoch: VolumeEpoch(3), revision: 4),
            held: [LSN(0x200)], isQuestion: true)
        var whole = ByteBuffer()
        summary.write(to: &whole)
        #expect(
            hex(whole.readableBytesView)
                == "80010000000000000001000000000000030000000400000001000000000200000000000001")
        var short = try #require(whole.getSlice(at: 0, length: whole.readableBytes - 1))
        #expect(SegmentSummary(readingFrom: &whole) == summary)
        #expect(SegmentSummary(readingFrom: &short)?.isQuestion == false)
    }

    @Test func `a truncated frame is rejected`() {
        var buffer = ByteBuffer()
        Frame.message(
            Self.volume, GroupID(1), to: Self.b2, from: nil, create: false, .push(Self.header, epoch: VolumeEpoch(3)),
            payload: nil
        ).write(to: &buffer)
        for length in 0..<buffer.readableBytes - 4 {
            var cut = buffer.getSlice(at: 4, length: length)!
            #expect(Frame(readingFrom: &cut) == nil, "\(length) bytes")
        }
    }

    @Test func `every call encodes to the expected bytes and is read back`() {
        let v = Self.volume
        let n = Self.a1
        let calls: [ServiceCall] = [
            .blocks(
                volume: v, group: GroupID(2), node: n, file: FileID(3), first: 4, count: 5, at: LSN(6), complete: LSN(7)
            ),
            .namespace(volume: v, node: n, at: LSN(6), complete: LSN(7)),
            .digests(
                volume: v, group: GroupID(2), node: n, file: FileID(3), first: 4, count: 5, at: LSN(6), complete: LSN(7)
            ),
            .log(volume: v, group: GroupID(2), node: n, after: LSN(3), limit: 4), .inventory(),
            .layers(volume: v, group: GroupID(2), node: n, atLeast: LSN(3)),
            .layerContent(copy: 1, layer: 2, offset: 3, count: 4), .timeline(volume: v, node: n, around: LSN(7)),
            .pin(volume: v, node: n, holder: 2, at: LSN(3), seconds: 4), .audit(volume: v, node: n),
            .scrub(volume: v, group: GroupID(1), node: n, layer: 9, chunk: 3), .tail(volume: v, node: n),
            .clone(
                volume: v, group: GroupID(1), node: n, end: LSN(7), at: LSN(9), clone: VolumeID(2),
                tenure: Tenure(
                    membership: Membership(epoch: MembershipEpoch(1), sets: [[n]]),
                    groups: [GroupPlacement(group: .namespace, nodes: [n])])),
            .lineage(Lineage(owner: 2)),
        ]
        let expected: [String] = [
            "018877665544332211020000000161030000000000000004000000000000000500000006000000000000000700000000"
                + "000000",
            "028877665544332211016106000000000000000700000000000000",
            "038877665544332211020000000161030000000000000004000000000000000500000006000000000000000700000000"
                + "000000",
            "048877665544332211020000000161030000000000000004000000",
            "05",
            "0688776655443322110200000001610300000000000000",
            "07010000000000000002000000030000000000000004000000",
            "08887766554433221101610700000000000000",
            "09887766554433221101610200000000000000030000000000000004000000",
            "0a88776655443322110161",
            "0b88776655443322110100000001610900000003000000",
            "0c88776655443322110161",
            "0d8877665544332211010000000161070000000000000009000000000000000200000000000000010000000000000001"
                + "000000010000000100000001610100000000000000010000000161",
            "0e020000000000000000000000",
        ]
        for (number, call) in calls.enumerated() {
            var buffer = ByteBuffer()
            call.write(to: &buffer)
            #expect(buffer.getInteger(at: 0, as: UInt8.self) == UInt8(number + 1))
            #expect(hex(buffer.readableBytesView) == expected[number])
            #expect(ServiceCall(readingFrom: &buffer) == call)
        }
        var buffer = ByteBuffer()
        ServiceCall.inventory(namespaceOf: v).write(to: &buffer)
        #expect(ServiceCall(readingFrom: &buffer) == .inventory(namespaceOf: v))
    }
}
