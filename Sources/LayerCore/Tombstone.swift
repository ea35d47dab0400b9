// SPDX-License-Identifier: Apache-2.0

public import NIOCore
public import VolumeModel

/// From `lsn` on, bytes [`from`, `to`) of a file are zero until written again.
///
/// A long zero range or the end of a file is one of these rather than a version of every block. `to` = `UInt64.max`
/// means unbounded; `drop` is [0, `endless`).
///
/// In a layer's chunk: four u64 (file, from, to, lsn), little-endian, ordered by file, then LSN.
public struct Tombstone: Hashable, Sendable {
    public static let bytes = 32
    public static let endless = UInt64.max

    public var file: FileID
    public var from: UInt64
    public var to: UInt64
    public var lsn: LSN

    public init(file: FileID, from: UInt64, to: UInt64, lsn: LSN) {
        self.file = file
        self.from = from
        self.to = to
        self.lsn = lsn
    }

    /// The bytes of the block that it zeroes, relative to the block; nil if none.
    public func overlap(block: UInt64) -> Range<Int>? {
        let (start, overflow) = block.multipliedReportingOverflow(by: UInt64(BlockKey.blockBytes))
        guard !overflow, start < to else { return nil }
        let low = from <= start ? 0 : from - start
        let high = min(to - start, UInt64(BlockKey.blockBytes))
        guard low < high else { return nil }
        return Int(low)..<Int(high)
    }

    func write(to buffer: inout ByteBuffer) {
        buffer.writeMultipleIntegers(file.value, from, to, lsn.value, endianness: .little)
    }

    /// A file's rows of a chunk. O(log rows) and what is found.
    public static func rows(of file: FileID, in chunk: ByteBuffer) throws(LayerCoreError) -> [Tombstone] {
        let count = chunk.readableBytes / bytes
        guard count * bytes == chunk.readableBytes else { throw .badChunk }
        func number(_ row: Int, _ field: Int) -> UInt64 {
            chunk.getInteger(at: chunk.readerIndex + row * bytes + field, endianness: .little, as: UInt64.self) ?? 0
        }
        var row = (0..<count).partitioningIndex { number($0, 0) >= file.value }
        var result: [Tombstone] = []
        while row < count, number(row, 0) == file.value {
            result.append(Tombstone(file: file, from: number(row, 8), to: number(row, 16), lsn: LSN(number(row, 24))))
            row += 1
        }
        return result
    }

    /// All rows of a chunk.
    public static func decode(_ chunk: ByteBuffer) throws(LayerCoreError) -> [Tombstone] {
        guard chunk.readableBytes % bytes == 0 else { throw .badChunk }
        var chunk = chunk
        var result: [Tombstone] = []
        result.reserveCapacity(chunk.readableBytes / bytes)
        while let (file, from, to, lsn) = chunk.readMultipleIntegers(
            endianness: .little, as: (UInt64, UInt64, UInt64, UInt64).self)
        {
            result.append(Tombstone(file: FileID(file), from: from, to: to, lsn: LSN(lsn)))
        }
        return result
    }
}

/// Tombstones by file, each file's ascending by LSN.
public struct TombstoneSet: Sendable {
    private var byFile: [FileID: [Tombstone]] = [:]

    public init() {}

    public var isEmpty: Bool { byFile.isEmpty }

    /// Appending in LSN order is O(1).
    public mutating func insert(_ tombstone: Tombstone) {
        var at = byFile[tombstone.file]?.count ?? 0
        while at > 0, let lsn = byFile[tombstone.file]?[at - 1].lsn, lsn > tombstone.lsn { at -= 1 }
        byFile[tombstone.file, default: []].insert(tombstone, at: at)
    }

    public mutating func remove(upTo lsn: LSN, files: Set<FileID>) {
        for file in files {
            byFile[file]?.removeAll { $0.lsn <= lsn }
            if byFile[file]?.isEmpty == true { byFile[file] = nil }
        }
    }

    public func of(_ file: FileID) -> [Tombstone] { byFile[file] ?? [] }

    /// Every tombstone, by file, then LSN.
    public var sorted: [Tombstone] { byFile.keys.sorted().flatMap { byFile[$0] ?? [] } }
}
