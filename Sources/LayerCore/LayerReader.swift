// SPDX-License-Identifier: Apache-2.0

public import VolumeModel

/// Reads the files of a `LayerMap` for reads and compaction. Its errors propagate unchanged.
public protocol LayerReader<File> {
    associatedtype File: AnyObject & Sendable

    /// For a read: calls `body` with a layer's entries in a range of keys, in order.
    func scan(_ live: LayerMap<File>.Listed, _ keys: ClosedRange<BlockKey>, _ body: (BlockEntry) -> Void) throws
    /// For a read: a delta's tombstones of one file.
    func tombstones(of file: FileID, in live: LayerMap<File>.Listed) throws -> [Tombstone]
    /// For compaction: the entries of layers that follow each other in key order.
    func cursor(_ layers: [LayerMap<File>.Listed], _ keys: ClosedRange<BlockKey>) throws -> EntryCursor
    /// For compaction: all tombstones of some deltas.
    func tombstones(_ deltas: [LayerMap<File>.Listed]) throws -> TombstoneSet
}
