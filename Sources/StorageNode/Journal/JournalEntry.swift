// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import LogWire
package import NIOCore
package import SegmentCore
internal import StorageWire
package import VolumeModel

/// One node's record in the host's journal. Until it is written, it may stand for the same record of several nodes.
///
/// | offset | size | field |
/// | --- | --- | --- |
/// | 0 | 4 | magic `BXJ1` |
/// | 4 | 4 | CRC32C of bytes 8 up to the payload |
/// | 8 | 8 | sequence number of the journal file, so that a recycled file's old entries are not taken for new ones |
/// | 16 | 4 | bytes up to the payload |
/// | 20 | 4 | payload bytes (0 but for batches); the batch header in the body has the payload's own CRC |
/// | 24 | 8 | volume |
/// | 32 | 4 | group |
/// | 36 | 2 | node |
/// | 38 | 1 | kind: 1 batch, 2 epoch, 4 tenure, 5 floor |
/// | 39 | 1 | number of the append (mod 256): entries of one append share a flush, so an entry of a later one shows that it was done |
/// | 40 | | body by kind |
///
/// Little-endian; entries start at multiples of 8 bytes.
package struct JournalEntry: Sendable {
    static let magic: UInt32 = 0x314a_5842
    static let frontBytes = 40
    static let alignment = 8
    /// The maximum length of a front, the bytes before the payload. The longest is a tenure, which lists takeovers and,
    /// in group 0, groups.
    static let frontMax = 16 << 20
    static let payloadMax = 64 << 20

    package var segment: SegmentID
    package var record: SegmentRecord
    package var payload: ByteBuffer?
    /// Other nodes with the same record, each of which gets its own entry on disk. Empty in entries that were read.
    package private(set) var twins: [NodeID] = []

    package init(segment: SegmentID, record: SegmentRecord, payload: ByteBuffer? = nil) {
        self.segment = segment
        self.record = record
        self.payload = payload
    }

    /// Whether this stands for a part whose payload was unreadable. Once written, it is parsed as damaged again.
    var isDamaged: Bool { if case .batch = record { payload == nil } else { false } }

    /// A copy that owns its payload. A parsed payload is a slice, which keeps the whole file in memory.
    var detached: JournalEntry {
        var entry = self
        entry.payload = payload.map { ByteBuffer(bytes: $0.readableBytesView) }
        return entry
    }

    func forEachNode(_ body: (NodeID) -> Void) {
        body(segment.node)
        twins.forEach(body)
    }

    /// Appends everything but the payload and the padding after it. The CRC is left to `address`.
    func writeFront(to buffer: inout ByteBuffer, sequence: UInt64, append: UInt8) {
        let start = buffer.writerIndex
        buffer.writeMultipleIntegers(
            Self.magic, UInt32(0), sequence, UInt32(0), UInt32(payload?.readableBytes ?? 0), segment.volume.value,
            segment.group.value, segment.node.value, record.kind, append, endianness: .little)
        record.writeBody(to: &buffer)
        buffer.setInteger(UInt32(buffer.writerIndex - start), at: start + 16, endianness: .little)
    }

    /// Adds another node's segment as a twin. Returns false if its group or record differs.
    package mutating func add(_ other: SegmentID, _ record: SegmentRecord) -> Bool {
        guard segment.volume == other.volume, segment.group == other.group, self.record == record else { return false }
        if twins.isEmpty { twins.reserveCapacity(Membership.copies - 1) }
        twins.append(other.node)
        return true
    }

    /// The entry without `node`; nil if no other node shares it.
    package func without(_ node: NodeID) -> JournalEntry? {
        var rest = self
        rest.twins.removeAll { $0 == node }
        guard segment.node == node else { return rest }
        guard let next = rest.twins.popLast() else { return nil }
        rest.segment.node = next
        return rest
    }

    /// Makes a buffer that holds just a front that of `node`, with its CRC.
    static func address(_ front: inout ByteBuffer, to node: NodeID) {
        front.setInteger(node.value, at: front.readerIndex + 36, endianness: .little)
        let crc = front.withUnsafeReadableBytes { bx_crc32c(0, $0.baseAddress! + 8, $0.count - 8) }
        front.setInteger(crc, at: front.readerIndex + 4, endianness: .little)
    }

    /// The next place from `offset` on where an entry could start, or the end.
    static func nextMagic(in file: ByteBuffer, from offset: Int) -> Int {
        file.withUnsafeReadableBytes { bytes in
            var at = offset
            while at + frontBytes <= bytes.count {
                if UInt32(littleEndian: bytes.loadUnaligned(fromByteOffset: at, as: UInt32.self)) == magic { return at }
                at += alignment
            }
            return bytes.count
        }
    }

    enum Parsed {
        /// A whole entry, the number of its append, and the offset after it.
        case entry(JournalEntry, append: UInt8, next: Int)
        /// The front is sound but the payload is not: this batch is lost here; the scan goes on at `next`.
        case damaged(SegmentID, BatchHeader, append: UInt8, next: Int)
        /// The front is sound, but is not one that this version writes.
        case unknown(kind: UInt8)
        /// No entry of this sequence starts here.
        case nothing
    }

    /// Parses the entry at `offset` of a journal file.
    static func parse(_ file: ByteBuffer, at offset: Int, sequence: UInt64) -> Parsed {
        guard
            let (magic, crc, found, frontLength, payloadLength, volume, group, node, kind, append) =
                file.getMultipleIntegers(
                    at: offset, endianness: .little,
                    as: (UInt32, UInt32, UInt64, UInt32, UInt32, UInt64, UInt32, UInt16, UInt8, UInt8).self),
            magic == Self.magic, found == sequence, frontLength >= frontBytes, frontLength <= frontMax,
            payloadLength <= payloadMax, let front = file.getSlice(at: offset, length: Int(frontLength))
        else { return .nothing }
        let computed = front.withUnsafeReadableBytes { bx_crc32c(0, $0.baseAddress! + 8, $0.count - 8) }
        guard computed == crc else { return .nothing }
        let segment = SegmentID(volume: VolumeID(volume), group: GroupID(group), node: NodeID(node))
        let end = offset + Int(frontLength) + Int(payloadLength)
        let next = end.roundedUp(toMultipleOf: alignment)
        var body = front
        body.moveReaderIndex(forwardBy: frontBytes)
        guard let record = SegmentRecord(kind: kind, readingFrom: &body) else { return .unknown(kind: kind) }
        guard case .batch(let header, _) = record else {
            return .entry(JournalEntry(segment: segment, record: record), append: append, next: next)
        }
        guard let payload = file.getSlice(at: offset + Int(frontLength), length: Int(payloadLength)),
            payload.checksum == header.payloadCRC
        else { return .damaged(segment, header, append: append, next: next) }
        return .entry(JournalEntry(segment: segment, record: record, payload: payload), append: append, next: next)
    }
}
