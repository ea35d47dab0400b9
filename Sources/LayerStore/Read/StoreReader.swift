// SPDX-License-Identifier: Apache-2.0

internal import LayerCore
internal import NIOCore
internal import VolumeModel

/// Reads a store's layer files: reads go through the chunk cache, compaction bypasses it.
final class StoreReader: LayerReader {
    typealias File = LayerFile

    /// The blocks in a page of InnoDB, which has the larger pages.
    private static let pageBlocks: UInt64 = 2

    private let store: LayerStore
    /// The deltas of which a chunk was opened for a single page.
    private(set) var deltasOpened = 0

    init(store: LayerStore) { self.store = store }

    func scan(_ live: LiveLayer, _ keys: ClosedRange<BlockKey>, _ body: (BlockEntry) -> Void) throws {
        try live.checkWhole()
        // Engines fetch single pages only at random. Their chunks would displace those that scans are about to reuse.
        let (first, last) = (keys.lowerBound, keys.upperBound)
        let isScan = first.file != last.file || last.block - first.block >= Self.pageBlocks
        var isOpened = false
        defer { if isOpened, !isScan, live.layer.kind == .delta { deltasOpened += 1 } }
        for index in live.file.entryChunks(keys) {
            let key = store.cacheKey(live.file, index)
            let filter = store.cache.filters[key]
            guard filter?.mayContain(keys) ?? true else { continue }
            isOpened = true
            let chunk = try store.chunk(live.file, index, isKept: isScan)
            try checked(live, index) { () throws(LayerCoreError) in
                var isFound = false
                try BlockEntry.scan(chunk, keys) { entry in
                    isFound = true
                    body(entry)
                }
                // Build a filter only for a chunk that had no match, which is rare for images and bulk loads.
                guard filter == nil, !isFound else { return }
                let made = try KeyFilter(ofChunk: chunk)
                store.cache.filters.insert(made, for: key, bytes: made.bytes)
            }
        }
    }

    func tombstones(of file: FileID, in live: LiveLayer) throws -> [Tombstone] {
        try live.file.tombstoneChunks(file).flatMap { index in
            let chunk = try store.chunk(live.file, index)
            return try checked(live, index) { () throws(LayerCoreError) in try Tombstone.rows(of: file, in: chunk) }
        }
    }

    func cursor(_ layers: [LiveLayer], _ keys: ClosedRange<BlockKey>) throws -> EntryCursor {
        var chunks: [(LayerFile, Int)] = []
        for live in layers {
            try live.checkWhole()
            for index in live.file.entryChunks(keys) { chunks.append((live.file, index)) }
        }
        var next = chunks.makeIterator()
        return try EntryCursor(keys) {
            guard let (file, index) = next.next() else { return nil }
            return try file.chunk(index)
        }
    }

    func tombstones(_ deltas: [LiveLayer]) throws -> TombstoneSet {
        var set = TombstoneSet()
        for live in deltas {
            for index in live.file.chunks(of: .tombstones) {
                for row in try Tombstone.decode(try live.file.chunk(index)) { set.insert(row) }
            }
        }
        return set
    }

    private func checked<R>(
        _ live: LiveLayer, _ chunk: Int, _ body: () throws(LayerCoreError) -> R
    ) throws(LayerStoreError) -> R {
        do { return try body() } catch {
            throw .damaged(layer: live.layer.number, chunk: UInt32(chunk), what: "malformed")
        }
    }
}

extension LayerStore {
    var reader: StoreReader { StoreReader(store: self) }
}
