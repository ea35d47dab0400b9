// SPDX-License-Identifier: Apache-2.0

public import LogWire
public import NIOCore
public import VolumeModel

/// A run of bytes within one block: `length` bytes at `at` become those at `source` of the batch's payload, or zeros.
///
/// Kept to eight bytes, because a write that sets a page's hint bits has a piece for every row.
public struct Piece: Sendable {
    /// `source` of a piece that is zeros.
    public static let zeros = UInt32.max

    /// Offset in the payload's readable bytes.
    public var source: UInt32
    public var at: UInt16
    public var length: UInt16
}

/// What one record does to one block. A record whose ranges leave a block and return to it has several.
struct BlockChange {
    var key: BlockKey
    var lsn: LSN
    /// Which batch of the caller's list.
    var batch: Int
    /// Indices of `BatchScan.pieces`.
    var pieces: Range<Int>
}

/// What the records of one or more payloads do, sorted out by kind of record. Malformed bytes throw, never trap.
public struct BatchScan: Sendable {
    /// A zero range of at most this many bytes becomes pieces, a longer one a tombstone.
    public static let zeroPiecesMax = UInt64(8 * BlockKey.blockBytes)

    /// A namespace, timestamp or marker record, and its place in its payload's readable bytes.
    public struct Other: Sendable {
        public var kind: RecordKind
        public var lsn: LSN
        public var batch: Int
        public var place: Range<Int>
    }

    /// All four in the order of the log.
    private(set) var changes: [BlockChange] = []
    private(set) var pieces: [Piece] = []
    public private(set) var tombstones: [Tombstone] = []
    public private(set) var others: [Other] = []

    public init() {}

    /// Adds a payload's records.
    /// - Parameter batch: goes into each change
    public mutating func add(_ payload: ByteBuffer, batch: Int) throws(RecordError) {
        guard payload.readableBytes < Int(UInt32.max) else { throw .badLength(UInt32.max) }
        var decoder = RecordDecoder(payload)
        var position = 0
        while let (header, body) = try decoder.nextRaw() {
            let next = position + Int(header.length)
            switch header.kind {
            case .write:
                let source = position + RecordHeader.bytes
                guard body.withUnsafeReadableBytes({ write(header, $0, at: source, batch) }) else {
                    throw .badBody(.write)
                }
            case .zero:
                guard let offset = body.getInteger(at: body.readerIndex, endianness: .little, as: UInt64.self),
                    let length = body.getInteger(at: body.readerIndex + 8, endianness: .little, as: UInt64.self)
                else { throw .badBody(.zero) }
                let (end, overflow) = offset.addingReportingOverflow(length)
                if length == 0 || overflow {
                    tombstones.append(
                        Tombstone(file: header.file, from: offset, to: Tombstone.endless, lsn: header.lsn))
                } else if length > Self.zeroPiecesMax {
                    tombstones.append(Tombstone(file: header.file, from: offset, to: end, lsn: header.lsn))
                } else {
                    split(header, batch, offset, length, Piece.zeros)
                }
            case .drop:
                tombstones.append(Tombstone(file: header.file, from: 0, to: Tombstone.endless, lsn: header.lsn))
            default:
                others.append(Other(kind: header.kind, lsn: header.lsn, batch: batch, place: position..<next))
            }
            position = next
        }
    }

    /// The layout is that of `RecordEncoder.write`; ranges are looked at in place. False if the body is malformed.
    private mutating func write(
        _ header: RecordHeader, _ body: UnsafeRawBufferPointer, at base: Int, _ batch: Int
    ) -> Bool {
        guard body.count >= 12 else { return false }
        let offset = UInt64(littleEndian: body.loadUnaligned(as: UInt64.self))
        let count = Int(UInt32(littleEndian: body.loadUnaligned(fromByteOffset: 8, as: UInt32.self)))
        let narrow = header.flags & RecordHeader.narrowRanges != 0
        let width = narrow ? 4 : 8
        var data = 12 + count * width
        guard data <= body.count else { return false }
        for index in 0..<count {
            let row = 12 + index * width
            let at: UInt64
            let length: Int
            if narrow {
                at = UInt64(UInt16(littleEndian: body.loadUnaligned(fromByteOffset: row, as: UInt16.self)))
                length = Int(UInt16(littleEndian: body.loadUnaligned(fromByteOffset: row + 2, as: UInt16.self)))
            } else {
                at = UInt64(UInt32(littleEndian: body.loadUnaligned(fromByteOffset: row, as: UInt32.self)))
                length = Int(UInt32(littleEndian: body.loadUnaligned(fromByteOffset: row + 4, as: UInt32.self)))
            }
            let (from, overflow) = offset.addingReportingOverflow(at)
            guard !overflow, !from.addingReportingOverflow(UInt64(length)).overflow, data + length <= body.count else {
                return false
            }
            split(header, batch, from, UInt64(length), UInt32(base + data))
            data += length
        }
        return data == body.count
    }

    private mutating func split(
        _ header: RecordHeader, _ batch: Int, _ offset: UInt64, _ length: UInt64, _ source: UInt32
    ) {
        let size = UInt64(BlockKey.blockBytes)
        var offset = offset
        var left = length
        var source = source
        while left > 0 {
            let at = offset % size
            let count = min(left, size - at)
            append(
                Piece(source: source, at: UInt16(at), length: UInt16(count)),
                to: BlockKey(file: header.file, block: offset / size), header.lsn, batch)
            if source != Piece.zeros { source += UInt32(count) }
            offset &+= count
            left -= count
        }
    }

    private mutating func append(_ piece: Piece, to key: BlockKey, _ lsn: LSN, _ batch: Int) {
        pieces.append(piece)
        if let last = changes.last, last.lsn == lsn, last.key == key, last.batch == batch {
            changes[changes.count - 1].pieces = last.pieces.lowerBound..<pieces.count
        } else {
            changes.append(BlockChange(key: key, lsn: lsn, batch: batch, pieces: pieces.count - 1..<pieces.count))
        }
    }
}
