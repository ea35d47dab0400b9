// SPDX-License-Identifier: Apache-2.0

internal import LogWire
public import NIOCore
public import VolumeModel

/// Turns the payloads of consecutive batches into the chunks of a delta layer.
///
/// What records do to blocks is sorted by key and LSN; tombstones by file and LSN; namespace records and timestamps
/// stay in log order. Holds references to the payloads and their `BatchScan`, no copies, until it is done.
public struct DeltaLayerBuilder {
    /// An entry with more ranges than this is stored as its disjoint runs.
    private static let rangesMax = 512

    private var payloads: [ByteBuffer] = []
    private var scan = BatchScan()
    private var timeline: [TimelinePoint] = []
    private var timed = 0

    public init() {}

    /// Payload bytes added so far.
    public private(set) var bytes = 0

    /// Adds the next batch; batches come in log order.
    public mutating func add(_ header: BatchHeader, _ payload: ByteBuffer) throws(LayerCoreError) {
        let index = payloads.count
        payloads.append(payload)
        bytes += payload.readableBytes
        do throws(RecordError) { try scan.add(payload, batch: index) } catch {
            throw .badRecord(RecordTrouble(batchEnd: header.end, what: "\(error)"))
        }
        for other in scan.others[timed...] where other.kind == .timestamp {
            let at = payload.readerIndex + other.place.lowerBound + RecordHeader.bytes
            guard other.place.count >= RecordHeader.bytes + 8,
                let time = payload.getInteger(at: at, endianness: .little, as: UInt64.self)
            else { throw .badRecord(RecordTrouble(batchEnd: header.end, what: "timestamp")) }
            if timeline.last?.lsn != header.start {
                timeline.append(TimelinePoint(microseconds: time, lsn: header.start))
            }
        }
        timed = scan.others.count
    }

    /// Emits all chunks, in the order in which a layer holds them; none if the batches contain nothing to store. O(n
    /// log n).
    /// - Returns: first and last key of the entries; nil if there are none
    public consuming func build(_ emit: (PlainChunk) throws -> Void) throws -> ClosedRange<BlockKey>? {
        let records = scan.others.filter { $0.kind != .timestamp && $0.kind != .marker }
        let keys = try emitEntries(emit)
        var tombstones = scan.tombstones
        try ChunkRows.emit(tombstones: &tombstones, emit)
        var chunker = Chunker(.records)
        for record in records {
            let payload = payloads[record.batch]
            try chunker.append(emit: emit) { buffer in
                payload.withUnsafeReadableBytes {
                    _ = buffer.writeBytes(UnsafeRawBufferPointer(rebasing: $0[record.place]))
                }
            }
        }
        try chunker.flush(emit)
        try ChunkRows.emit(timeline: timeline, emit)
        return keys
    }

    private borrowing func emitEntries(_ emit: (PlainChunk) throws -> Void) throws -> ClosedRange<BlockKey>? {
        // The sort is stable, so a block's changes stay in log order.
        let changes = scan.changes.sorted { $0.key < $1.key }
        var chunker = Chunker(.entries)
        var group: [Piece] = []
        var rest = changes[...]
        while let head = rest.first {
            group.removeAll(keepingCapacity: true)
            while let change = rest.first, change.batch == head.batch, change.lsn == head.lsn, change.key == head.key {
                group += scan.pieces[change.pieces]
                rest.removeFirst()
            }
            let payload = payloads[head.batch]
            try chunker.append(head.key, emit: emit) { Self.write(head, group, of: payload, to: &$0) }
        }
        try chunker.flush(emit)
        guard let first = changes.first, let last = changes.last else { return nil }
        return first.key...last.key
    }

    /// One entry from the pieces of one record in one block.
    private static func write(
        _ head: BlockChange, _ group: [Piece], of payload: ByteBuffer, to buffer: inout ByteBuffer
    ) {
        if group.count > rangesMax {
            var overlay = BlockOverlay(tracking: true)
            BlockVersion.apply(group[...], of: payload, to: &overlay)
            return BlockEntry.writeTouched(head.key, head.lsn, overlay, to: &buffer)
        }
        var data = 0
        var isBase = false
        for piece in group {
            if piece.source != Piece.zeros { data += Int(piece.length) }
            isBase = isBase || Int(piece.length) == BlockKey.blockBytes
        }
        BlockEntry.writeHead(
            head.key, head.lsn, ranges: group.count, flags: isBase ? BlockEntry.base : 0, data: data, to: &buffer)
        let bytes = group.count * 4 + data
        buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: bytes) { space in
            var table = 0
            var at = group.count * 4
            payload.withUnsafeReadableBytes { raw in
                for piece in group {
                    let isZero = piece.source == Piece.zeros
                    let length = isZero ? piece.length | BlockEntry.zeroRange : piece.length
                    space.storeBytes(of: piece.at.littleEndian, toByteOffset: table, as: UInt16.self)
                    space.storeBytes(of: length.littleEndian, toByteOffset: table + 2, as: UInt16.self)
                    table += 4
                    if isZero { continue }
                    let from = Int(piece.source)
                    UnsafeMutableRawBufferPointer(rebasing: space[at...]).copyMemory(
                        from: UnsafeRawBufferPointer(rebasing: raw[from..<(from + Int(piece.length))]))
                    at += Int(piece.length)
                }
            }
            return bytes
        }
    }
}

/// Emitting the chunks that are rows of a fixed size.
public enum ChunkRows {
    /// Sorts them first.
    public static func emit(tombstones: inout [Tombstone], _ emit: (PlainChunk) throws -> Void) throws {
        tombstones.sort { $0.file != $1.file ? $0.file < $1.file : $0.lsn < $1.lsn }
        var chunker = Chunker(.tombstones)
        for row in tombstones {
            try chunker.append(BlockKey(file: row.file, block: 0), emit: emit) { row.write(to: &$0) }
        }
        try chunker.flush(emit)
    }

    public static func emit(timeline: [TimelinePoint], _ emit: (PlainChunk) throws -> Void) throws {
        var chunker = Chunker(.timeline)
        for point in timeline { try chunker.append(emit: emit) { point.write(to: &$0) } }
        try chunker.flush(emit)
    }

    /// Cuts a namespace snapshot into chunks.
    public static func emit(snapshot: ByteBuffer, _ emit: (PlainChunk) throws -> Void) throws {
        var rest = snapshot
        while rest.readableBytes > 0, let piece = rest.readSlice(length: min(rest.readableBytes, PlainChunk.target)) {
            try emit(PlainChunk(kind: .snapshot, first: .lowest, bytes: piece))
        }
    }
}
