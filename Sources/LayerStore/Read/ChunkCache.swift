// SPDX-License-Identifier: Apache-2.0

internal import LayerCore
internal import NIOCore
internal import Synchronization

/// What a process remembers of the chunks that its segments have read. Bounded by bytes. Thread-safe.
///
/// A chunk's key filter takes about a hundredth of its room, and so stays long after the chunk has gone.
package final class ChunkCache: Sendable {
    struct Key: Hashable, Sendable {
        /// Which store of this process.
        var store: UInt64
        var layer: UInt32
        var chunk: UInt32
    }

    /// Decrypted and decompressed.
    let chunks: LRUCache<Key, ByteBuffer>
    let filters: LRUCache<Key, KeyFilter>
    package let files: OpenLayers
    private let stores = Atomic<UInt64>(0)

    /// - Parameter filesMax: how many `files` may stay open
    package init(bytesMax: Int, filesMax: Int = 0) {
        files = OpenLayers(filesMax: filesMax)
        filters = LRUCache(bytesMax: bytesMax / 4)
        chunks = LRUCache(bytesMax: bytesMax - bytesMax / 4)
    }

    /// How often a chunk was not here and had to be read from its file.
    package var misses: Int { chunks.misses }

    /// A number that no other store of this cache has.
    func register() -> UInt64 { stores.add(1, ordering: .relaxed).newValue }

    /// Lets go of a layer that is damaged or gone. Its filters age out: no other layer gets its number.
    func forget(store: UInt64, layer: UInt32) {
        chunks.removeAll { $0.store == store && $0.layer == layer }
        files.close(store: store, layer: layer)
    }
}
