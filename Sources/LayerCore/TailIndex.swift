// SPDX-License-Identifier: Apache-2.0

internal import Locks
internal import LogWire
public import NIOCore
public import VolumeModel

/// The batches of one protection group that are journaled but not in layers yet, and what they do to blocks.
///
/// Appending only keeps the payload; records are decoded when a lookup first needs them, once for all nodes that share
/// the index (the payloads that a host's nodes hold are the same). Batches may arrive in any order and twice.
///
/// A read looks here first and into the layers after, and a batch is dropped only after the layers have it: so no
/// moment exists at which a batch is in neither.
///
/// Thread-safe. Bounded by the caller: a storage node cuts a layer before its tail grows too long.
public final class TailIndex: Sendable {
    fileprivate struct Batch {
        var header: BatchHeader
        var payload: ByteBuffer
        /// The batch's key in `State.indexed`, once a lookup has indexed it.
        var number: UInt64?
    }

    fileprivate struct IndexedBatch {
        var payload: ByteBuffer
        var pieces: [Piece]
        var keys: [BlockKey]
        var files: Set<FileID>
    }

    /// A record's pieces in one block: a plain value, so that lists of them are cheap to cut.
    fileprivate struct Version {
        var lsn: LSN
        var batch: UInt64
        var pieces: Range<Int>
    }

    fileprivate struct State {
        /// Ascending by end.
        var batches: [Batch] = []
        var unindexed = 0
        var dropped = LSN.zero
        var indexed: [UInt64: IndexedBatch] = [:]
        var numbers: UInt64 = 0
        /// Each ascending by LSN.
        var versions: [BlockKey: [Version]] = [:]
        var tombstones = TombstoneSet()
    }

    private let state: UnfairMutex<State>

    public init() { state = UnfairMutex(State()) }

    // MARK: - Batches

    /// Keeps a batch. O(1) when batches come in order.
    /// - Parameter payload: opened, the records of the group's part
    /// - Returns: false if it was there already or lies below what was dropped.
    @discardableResult
    public func append(_ header: BatchHeader, _ payload: ByteBuffer) -> Bool {
        state.withLock { state in
            guard header.end > state.dropped else { return false }
            var at = state.batches.count
            while at > 0, state.batches[at - 1].header.end >= header.end {
                if state.batches[at - 1].header.end == header.end { return false }
                at -= 1
            }
            state.batches.insert(Batch(header: header, payload: payload), at: at)
            state.unindexed += 1
            return true
        }
    }

    /// The batches that end in (`after`, `through`], ascending.
    public func batches(after: LSN, through: LSN) -> [(BatchHeader, ByteBuffer)] {
        state.withLock { state in
            let first = state.firstBatch(endingAfter: after)
            return state.batches[first...].prefix { $0.header.end <= through }.map { ($0.header, $0.payload) }
        }
    }

    /// Forgets the batches that end at or below `lsn`: every node that shares the index has them in layers.
    public func drop(through lsn: LSN) {
        state.withLock { state in
            state.dropped = max(state.dropped, lsn)
            let count = state.firstBatch(endingAfter: lsn)
            let gone = Array(state.batches[..<count])
            state.batches.removeFirst(count)
            state.forget(gone, upTo: lsn)
        }
    }

    /// The LSN up to which batches were dropped. A reader's layers must reach at least this far.
    public var dropped: LSN { state.withLock { $0.dropped } }

    // MARK: - Lookups

    /// What the batches do to some blocks of a file up to `at`: one list a block.
    ///
    /// The first lookup after an append decodes what was appended, under the lock.
    public func versions(
        file: FileID, blocks: Range<UInt64>, at: LSN
    ) throws(LayerCoreError) -> [[BlockVersion]] {
        let result: Result<[[BlockVersion]], LayerCoreError> = state.withLock { state in
            do throws(LayerCoreError) { try state.index() } catch { return .failure(error) }
            let tombstones = state.tombstones.of(file)
            return .success(
                blocks.map { block in
                    var found: [BlockVersion] = []
                    for version in state.versions[BlockKey(file: file, block: block)] ?? [] {
                        if version.lsn > at { break }
                        guard let batch = state.indexed[version.batch] else { continue }
                        found.append(.pieces(version.lsn, payload: batch.payload, batch.pieces[version.pieces]))
                    }
                    for tombstone in tombstones where tombstone.lsn <= at {
                        if let range = tombstone.overlap(block: block) { found.append(.zeros(tombstone.lsn, range)) }
                    }
                    return found
                })
        }
        return try result.get()
    }
}

extension TailIndex.State {
    fileprivate func firstBatch(endingAfter lsn: LSN) -> Int { batches.partitioningIndex { $0.header.end > lsn } }

    /// Unindexes `gone`, which must be all the batches that end at or below `lsn`. Linear in their size and in their
    /// blocks' version lists.
    fileprivate mutating func forget(_ gone: [TailIndex.Batch], upTo lsn: LSN) {
        var keys: Set<BlockKey> = []
        var files: Set<FileID> = []
        for batch in gone {
            guard let number = batch.number, let index = indexed.removeValue(forKey: number) else {
                unindexed -= 1
                continue
            }
            keys.formUnion(index.keys)
            files.formUnion(index.files)
        }
        if batches.isEmpty {
            self = Self(dropped: dropped, numbers: numbers)
            return
        }
        for key in keys {
            let kept = versions[key]?.firstIndex { $0.lsn.value > lsn.value } ?? versions[key]?.count ?? 0
            versions[key]?.removeFirst(kept)
            if versions[key]?.isEmpty ?? true { versions[key] = nil }
        }
        // A dictionary never shrinks by itself, and a group that has gone quiet would keep megabytes for good.
        if versions.count < versions.capacity / 8 {
            versions = Dictionary(uniqueKeysWithValues: versions.lazy.map { ($0.key, $0.value) })
        }
        tombstones.remove(upTo: lsn, files: files)
    }

    /// Decodes what was appended since the last lookup.
    fileprivate mutating func index() throws(LayerCoreError) {
        guard unindexed > 0 else { return }
        // The batches that are not indexed are nearly always the last ones.
        var at = batches.count
        var left = unindexed
        while at > 0, left > 0 {
            at -= 1
            if batches[at].number == nil { left -= 1 }
        }
        for place in at..<batches.count where batches[place].number == nil { try index(batch: place) }
    }

    private mutating func index(batch place: Int) throws(LayerCoreError) {
        let payload = batches[place].payload
        var scan = BatchScan()
        do throws(RecordError) { try scan.add(payload, batch: 0) } catch {
            throw .badRecord(RecordTrouble(batchEnd: batches[place].header.end, what: "\(error)"))
        }
        let number = numbers
        numbers += 1
        for change in scan.changes {
            insert(TailIndex.Version(lsn: change.lsn, batch: number, pieces: change.pieces), change.key)
        }
        for tombstone in scan.tombstones { tombstones.insert(tombstone) }
        indexed[number] = TailIndex.IndexedBatch(
            payload: payload, pieces: scan.pieces, keys: scan.changes.map(\.key),
            files: Set(scan.tombstones.map(\.file)))
        batches[place].number = number
        unindexed -= 1
    }

    /// Inserts in LSN order, nearly always at the end.
    private mutating func insert(_ version: TailIndex.Version, _ key: BlockKey) {
        var at = versions[key]?.count ?? 0
        while at > 0, let lsn = versions[key]?[at - 1].lsn, lsn.value > version.lsn.value { at -= 1 }
        versions[key, default: []].insert(version, at: at)
    }
}
