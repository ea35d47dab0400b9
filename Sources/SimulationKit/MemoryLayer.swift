// SPDX-License-Identifier: Apache-2.0

internal import LayerCore
internal import NIOCore
internal import VolumeModel

/// A layer's file in memory: one chunk of entries and one of tombstones, neither compressed nor sealed.
final class MemoryLayer: Sendable {
    typealias Listed = LayerMap<MemoryLayer>.Listed

    private let entries: ByteBuffer
    private let tombstones: ByteBuffer

    private init(entries: ByteBuffer, tombstones: ByteBuffer) {
        self.entries = entries
        self.tombstones = tombstones
    }

    /// Writes layers sequentially. A simulation has a single writer, so copied layers can keep their numbers.
    final class Writer {
        private var number: UInt32 = 0
        private var entries = ByteBuffer()
        private var tombstones = ByteBuffer()

        func append(_ chunk: PlainChunk) {
            if chunk.kind == .entries {
                entries.writeImmutableBuffer(chunk.bytes)
            } else {
                tombstones.writeImmutableBuffer(chunk.bytes)
            }
        }

        func finish(_ layer: LayerDescriptor) -> Listed {
            defer { (entries, tombstones) = (ByteBuffer(), ByteBuffer()) }
            var layer = layer
            number += 1
            layer.number = number
            layer.bytes = UInt64(entries.readableBytes + tombstones.readableBytes)
            return Listed(layer: layer, file: MemoryLayer(entries: entries, tombstones: tombstones))
        }
    }

    struct Reader: LayerReader {
        typealias File = MemoryLayer

        func scan(_ live: Listed, _ keys: ClosedRange<BlockKey>, _ body: (BlockEntry) -> Void) throws {
            try BlockEntry.scan(live.file.entries, keys, body)
        }

        func tombstones(of file: FileID, in live: Listed) throws -> [Tombstone] {
            try Tombstone.rows(of: file, in: live.file.tombstones)
        }

        func cursor(_ layers: [Listed], _ keys: ClosedRange<BlockKey>) throws -> EntryCursor {
            var rest = layers.makeIterator()
            return try EntryCursor(keys) { rest.next()?.file.entries }
        }

        func tombstones(_ deltas: [Listed]) throws -> TombstoneSet {
            var set = TombstoneSet()
            for live in deltas { for row in try Tombstone.decode(live.file.tombstones) { set.insert(row) } }
            return set
        }
    }

    /// Whether this layer may hold changes in an image's key range.
    func touches(_ image: LayerDescriptor) throws -> Bool {
        var found = try Tombstone.decode(tombstones).contains { (image.first.file...image.last.file).contains($0.file) }
        try BlockEntry.scan(entries, image.first...image.last) { _ in found = true }
        return found
    }
}
