// SPDX-License-Identifier: Apache-2.0

internal import Locks

/// The layer files that reads have opened lately. Thread-safe.
///
/// One block may need a chunk of every delta. Opening and closing a file costs more than reading such a chunk, and on a
/// disk that is watched for hangs, each of these steps wakes another thread.
///
/// The owner must call `closeAll` regularly. An open file keeps its space after it is removed, and its disk mounted.
package final class OpenLayers: Sendable {
    private struct Key: Hashable {
        /// As in `ChunkCache.Key`.
        var store: UInt64
        var layer: UInt32
    }

    private let filesMax: Int
    private let files = UnfairMutex<[Key: StoreFile]>([:])

    /// - Parameter filesMax: further files are not kept open
    init(filesMax: Int) { self.filesMax = filesMax }

    /// The layer's file. Calls `open` unless it is open already.
    func file(
        store: UInt64, layer: UInt32, open: () throws(LayerStoreError) -> StoreFile
    ) throws(LayerStoreError) -> StoreFile {
        let key = Key(store: store, layer: layer)
        if let file = files.withLock({ $0[key] }) { return file }
        let file = try open()
        files.withLock { if $0.count < filesMax, $0[key] == nil { $0[key] = file } }
        return file
    }

    func close(store: UInt64, layer: UInt32) {
        _ = files.withLock { $0.removeValue(forKey: Key(store: store, layer: layer)) }
    }

    /// May wait for a disk that frees a removed file. Reads go on meanwhile.
    package func closeAll() { _ = files.withLock { exchange(&$0, with: [:]) } }
}
