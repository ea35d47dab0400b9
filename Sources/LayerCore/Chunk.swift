// SPDX-License-Identifier: Apache-2.0

public import NIOCore
public import VolumeModel

/// What a chunk holds. Raw values are on disk: never reuse one. A layer's chunks are ordered by kind.
public enum ChunkKind: UInt8, Sendable, CaseIterable {
    /// `BlockEntry` back to back, ordered by key, then LSN.
    case entries = 1
    /// `Tombstone` rows.
    case tombstones = 2
    /// Namespace records as they are in the log, in LSN order.
    case records = 3
    /// `TimelinePoint` rows.
    case timeline = 4
    /// A piece of a namespace snapshot; the pieces in order are the snapshot.
    case snapshot = 5
}

/// A chunk before it is sealed, or after it was opened.
public struct PlainChunk: Sendable {
    /// Chunks are cut at about this size, or earlier (`Chunker`); one with a single large entry may be longer. With a
    /// whole block on top it is still under 64 KiB, which matters because a `ByteBuffer` rounds its capacity up to a
    /// power of two.
    public static let target = 55 << 10
    /// No chunk is longer: the target, and the longest record or entry on top.
    public static let longest = 8 << 20

    public var kind: ChunkKind
    /// Key of the first entry; of the first tombstone's file; the lowest key for other kinds.
    public var first: BlockKey
    /// Whether the chunk before ends with a version of the same block.
    public var continues: Bool
    public var bytes: ByteBuffer

    public init(kind: ChunkKind, first: BlockKey, continues: Bool = false, bytes: ByteBuffer) {
        self.kind = kind
        self.first = first
        self.continues = continues
        self.bytes = bytes
    }
}

/// Collects entries, rows or records of one kind and hands on a chunk whenever it is full.
///
/// Entries must come in order. A block's versions stay in one chunk unless they alone are longer than a chunk.
public struct Chunker {
    /// A chunk with this many blocks is already cut at this length. Random updates leave small entries in many deltas,
    /// and a read has to decrypt and decompress a chunk of each. Whole blocks fill a chunk before it has this many.
    private static let early = (blocks: 8, bytes: PlainChunk.target / 4)

    private let kind: ChunkKind
    private var first: BlockKey?
    private var last: BlockKey?
    private var blocks = 0
    private var continues = false
    private var bytes = ByteBuffer()

    public init(_ kind: ChunkKind) {
        self.kind = kind
        bytes.reserveCapacity(PlainChunk.target)
    }

    /// - Parameter write: appends one entry
    public mutating func append(
        _ key: BlockKey = .lowest, emit: (PlainChunk) throws -> Void, write: (inout ByteBuffer) -> Void
    ) throws {
        let size = bytes.readableBytes
        let target = kind == .entries && blocks >= Self.early.blocks ? Self.early.bytes : PlainChunk.target
        if size >= target, last != key || size >= 4 * PlainChunk.target || kind != .entries {
            try flush(emit)
            continues = kind == .entries && last == key
        }
        if first == nil { first = key }
        if last != key { blocks += 1 }
        last = key
        write(&bytes)
    }

    public mutating func flush(_ emit: (PlainChunk) throws -> Void) throws {
        guard let start = first else { return }
        try emit(PlainChunk(kind: kind, first: start, continues: continues, bytes: bytes))
        first = nil
        blocks = 0
        continues = false
        // A layer's chunks may all be in memory at once, and neighbours are of similar length.
        bytes = ByteBufferAllocator().buffer(capacity: min(bytes.readableBytes, PlainChunk.target))
    }
}

/// A wall-clock time and the log position it belongs to: what comes before was written before that moment.
///
/// Records up to the next point were written within `spacing` of this one, plus the time taken to gather a batch. A
/// writer stamps a batch when the last stamp is older than `spacing`; the position is the batch's start. If the clock
/// was set back, the next point has an earlier time.
///
/// In a chunk: u64 microseconds since 1970, u64 LSN, little-endian, ascending by LSN.
public struct TimelinePoint: Hashable, Sendable {
    public static let bytes = 16
    /// Microseconds.
    public static let spacing: UInt64 = 1_000_000

    public var microseconds: UInt64
    public var lsn: LSN

    public init(microseconds: UInt64, lsn: LSN) {
        self.microseconds = microseconds
        self.lsn = lsn
    }

    public func write(to buffer: inout ByteBuffer) {
        buffer.writeMultipleIntegers(microseconds, lsn.value, endianness: .little)
    }

    public static func decode(_ chunk: ByteBuffer) throws(LayerCoreError) -> [TimelinePoint] {
        guard chunk.readableBytes % bytes == 0 else { throw .badChunk }
        var chunk = chunk
        var result: [TimelinePoint] = []
        while let (time, lsn) = chunk.readMultipleIntegers(endianness: .little, as: (UInt64, UInt64).self) {
            result.append(TimelinePoint(microseconds: time, lsn: LSN(lsn)))
        }
        return result
    }
}
