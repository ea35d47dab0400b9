// SPDX-License-Identifier: Apache-2.0

public import VolumeModel

/// A block of a file: the unit in which content is versioned. Ordered by file, then by block.
public struct BlockKey: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// Bytes of a block; `BX_BLOCK` of the ring's ABI.
    public static let blockBytes = 8192

    public var file: FileID
    /// The block's first byte is at `block * blockBytes` of the file.
    public var block: UInt64

    @inlinable
    public init(file: FileID, block: UInt64) {
        self.file = file
        self.block = block
    }

    public static let lowest = BlockKey(file: FileID(0), block: 0)
    public static let highest = BlockKey(file: FileID(.max), block: .max)

    @inlinable
    public static func < (a: BlockKey, b: BlockKey) -> Bool {
        a.file.value != b.file.value ? a.file.value < b.file.value : a.block < b.block
    }

    // Hand-written: the synthesized versions call into another module for each field, and sorting a layer makes
    // millions of calls.
    @inlinable
    public static func == (a: BlockKey, b: BlockKey) -> Bool { a.file.value == b.file.value && a.block == b.block }

    @inlinable
    public func hash(into hasher: inout Hasher) {
        hasher.combine(file.value)
        hasher.combine(block)
    }

    /// The next key, saturating at the highest.
    public var successor: BlockKey {
        if block < .max { return BlockKey(file: file, block: block + 1) }
        return file.value < .max ? BlockKey(file: FileID(file.value + 1), block: 0) : self
    }

    /// The previous key, saturating at the lowest.
    public var predecessor: BlockKey {
        if block > 0 { return BlockKey(file: file, block: block - 1) }
        return file.value > 0 ? BlockKey(file: FileID(file.value - 1), block: .max) : self
    }

    public var description: String { "\(file)/\(block)" }
}

/// Errors from reading layers, classified by how the caller must react.
public enum LayerCoreError: Error, Hashable, Sendable {
    /// Log records that do not decode; a batch is authenticated before it gets here, so the driver wrote them so.
    case badRecord(RecordTrouble)
    /// An opened chunk does not have the documented layout.
    case badChunk
    /// Versions that a read at this LSN needs were collected.
    case notRetained(LSN)
    /// A batch does not follow what is in the layers.
    case brokenChain(expected: LSN, found: LSN)
}

/// Which record was malformed, and how.
public struct RecordTrouble: Error, Hashable, Sendable {
    public var batchEnd: LSN
    public var what: String

    public init(batchEnd: LSN, what: String) {
        self.batchEnd = batchEnd
        self.what = what
    }
}
