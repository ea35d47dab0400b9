// SPDX-License-Identifier: Apache-2.0

internal import LayerCore
package import NIOCore
internal import Synchronization
internal import VolumeModel

/// Replaces a segment's layers, all at once, by a peer's: for a new copy, and for one with damage.
///
/// Nodes cut and compact on their own, so a peer's layer may have no counterpart here; the whole set is exchanged.
/// Until `finish` returns, the old layers answer. Afterwards the layered LSN is the peer's.
///
/// Used by one thread. Dropping it before `finish` removes what was received.
package final class SegmentImporter {
    private let store: LayerStore
    private let description: SegmentDescription
    private let mayUse: ((UInt64) -> Bool)?
    private var made: [LiveLayer] = []
    private var index = 0
    private var writer: LayerWriter?
    private var received: UInt64 = 0
    private var stream = PlainStream()
    /// Whether the store is kept busy by this import.
    private var isUnderWay = false

    /// - Throws: `badImport` if the description makes no sense, if both segments lack one of its layers, or while a
    ///   compaction or another import is under way.
    init(_ store: LayerStore, _ description: SegmentDescription, mayUse: ((UInt64) -> Bool)?) throws {
        try Self.check(description)
        var description = description
        let own = store.export().description
        for (index, layer) in description.layers.enumerated()
        where description.streamBytes[index] == SegmentDescription.lost {
            guard let twin = own.twin(of: layer) else {
                throw LayerStoreError.badImport(
                    "the peer has lost layer \(layer.number), and this copy has no such layer")
            }
            description.streamBytes[index] = twin.length
        }
        self.store = store
        self.description = description
        self.mayUse = mayUse
        guard store.becomeBusy() else { throw LayerStoreError.badImport("the segment is busy") }
        isUnderWay = true
        try skipEmptyLayers()
    }

    /// Layers without a chunk: images of ranges that are all zeros.
    private func skipEmptyLayers() throws {
        while index < description.layers.count, description.streamBytes[index] == 0 {
            made.append(try store.newWriter().finish(description.layers[index]))
            index += 1
        }
    }

    deinit {
        guard isUnderWay else { return }
        store.discard(made)
        store.becomeIdle()
    }

    /// The images must tile the key space and nothing may lie above the layered LSN.
    private static func check(_ description: SegmentDescription) throws {
        guard description.layers.imagesTileKeySpace else {
            throw LayerStoreError.badImport("images do not tile the key space")
        }
        guard description.layers.allSatisfy({ $0.end <= description.layeredLSN && $0.start <= $0.end }),
            description.layers.count == description.streamBytes.count
        else { throw LayerStoreError.badImport("inconsistent layer list") }
    }

    /// The layer whose plain stream is wanted, from which offset on; nil when all is there.
    package var wanted: (layer: UInt32, offset: UInt64)? {
        guard index < description.layers.count else { return nil }
        return (description.layers[index].number, received)
    }

    /// The next bytes of the wanted layer's stream, cut anywhere.
    /// - Throws: `badImport`, `system`; the importer is of no use then.
    package func append(_ bytes: ByteBuffer) throws {
        guard index < description.layers.count else { throw LayerStoreError.badImport("more data than described") }
        received += UInt64(bytes.readableBytes)
        guard received <= description.streamBytes[index] else {
            throw LayerStoreError.badImport("layer longer than described")
        }
        let writer = try self.writer ?? store.newWriter()
        self.writer = writer
        writer.mayUse = mayUse
        try stream.append(bytes) { try writer.append($0) }
        if received == description.streamBytes[index] { try endLayer() }
    }

    /// Continues from this segment's own layers, where the peer's are damaged. Nodes of one host have the same layers
    /// as a rule (`LayerTwins`), so two damaged copies can make a sound one.
    ///
    /// - Returns: false unless this segment has the wanted layer too, and can read its next chunk
    package func appendOwn(count: Int) throws -> Bool {
        let own = store.export()
        guard let twin = own.description.twin(of: description.layers[index]),
            twin.length == description.streamBytes[index],
            let bytes = try? own.read(layer: twin.number, offset: received, count: count)
        else { return false }
        try append(bytes)
        return true
    }

    private func endLayer() throws {
        guard !stream.isInChunk, let writer else { throw LayerStoreError.badImport("stream ends in a chunk") }
        made.append(try writer.finish(description.layers[index]))
        self.writer = nil
        index += 1
        received = 0
        try skipEmptyLayers()
    }

    /// Exchanges the layers; durable on return.
    /// - Throws: `badImport` if this segment's layers now reach further than the peer's: it has the data below its
    ///   layered LSN nowhere else
    package func finish() throws {
        guard index == description.layers.count else { throw LayerStoreError.badImport("layers are missing") }
        try store.syncDirectory()
        try store.commit { set in
            guard description.layeredLSN >= set.layeredLSN else {
                throw LayerStoreError.badImport("source ends at \(description.layeredLSN), target at \(set.layeredLSN)")
            }
            set.remove(Set(set.all.map(\.layer.number)))
            for live in made { set.add(live) }
            set.sort()
            set.layeredLSN = description.layeredLSN
            set.previousEnd = description.previousEnd
            set.retiredLSN = description.retiredLSN
            set.timelineBase = description.timelineBase
            set.origins = []
        }
        store.namespaceCache.withLock { $0 = nil }
        isUnderWay = false
        store.becomeIdle()
    }
}

extension SegmentDescription {
    /// The layer here that was cut and merged like one of another node, unless it is lost.
    fileprivate func twin(of other: LayerDescriptor) -> (number: UInt32, length: UInt64)? {
        zip(layers, streamBytes).first { layer, length in
            length != Self.lost && layer.covers(other) && layer.points == other.points && layer.bytes == other.bytes
        }.map { ($0.number, $1) }
    }
}

extension LayerStore {
    /// Begins to replace all layers by those of a peer's export. Blocks compaction until the import is finished or
    /// dropped.
    /// - Parameter mayUse: whether to go on writing, given the bytes that are free on the disk. If not, that fails with
    ///   ENOSPC.
    package func importer(
        _ description: SegmentDescription, mayUse: ((_ free: UInt64) -> Bool)? = nil
    ) throws -> SegmentImporter {
        try SegmentImporter(self, description, mayUse: mayUse)
    }
}
