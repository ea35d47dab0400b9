// SPDX-License-Identifier: Apache-2.0

internal import LayerCore
internal import NIOCore
internal import VolumeModel

/// Parses a layer's plain stream (`SegmentExport`), which may arrive split at any byte.
struct PlainStream {
    private var pending = ByteBuffer()

    /// Whether a chunk has begun that is not complete.
    var isInChunk: Bool { pending.readableBytes > 0 }

    /// - Throws: `badImport` if the bytes are malformed, or what `take` throws
    mutating func append(_ bytes: ByteBuffer, _ take: (StoredChunk) throws -> Void) throws {
        pending.writeImmutableBuffer(bytes)
        while let chunk = try next() { try take(chunk) }
        pending.discardReadBytes()
    }

    private mutating func next() throws -> StoredChunk? {
        guard
            let (kind, flags, _, length, file, block) = pending.getMultipleIntegers(
                at: pending.readerIndex, endianness: .little,
                as: (UInt8, UInt8, UInt16, UInt32, UInt64, UInt64).self)
        else { return nil }
        guard let kind = ChunkKind(rawValue: kind), length <= PlainChunk.longest,
            let flags = ChunkFlags(decoding: flags)
        else {
            throw LayerStoreError.badImport("chunk")
        }
        guard pending.readableBytes >= SegmentExport.frontBytes + Int(length) else { return nil }
        pending.moveReaderIndex(forwardBy: SegmentExport.frontBytes)
        guard let bytes = pending.readSlice(length: Int(length)) else { return nil }
        return StoredChunk(
            kind: kind, first: BlockKey(file: FileID(file), block: block), flags: flags, bytes: bytes)
    }
}
