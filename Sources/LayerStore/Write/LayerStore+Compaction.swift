// SPDX-License-Identifier: Apache-2.0

internal import LayerCore
internal import NIOCore
internal import NamespaceCore
package import VolumeModel

/// What one step of compaction did.
package enum CompactionWork: Hashable, Sendable {
    /// There was nothing to do, or another compaction or import is under way.
    case none
    /// Images of a key range were rebuilt.
    case image
    /// Deltas that every image includes were dropped.
    case retire
    /// Deltas were merged.
    case merge
    /// A namespace snapshot was written.
    case snapshot
    /// An LSN was pinned after the step was planned, so its result was discarded.
    case overtaken

    /// Call again: there may be more to do now.
    package var hasMore: Bool { self != .none }
}

/// A step of compaction would lose an LSN that was pinned after it was planned.
struct OvertakenStep: Error {}

extension LayerStore {
    /// Does at most one unit of work (about `limits.imageBytes` of images at a time) and says what it was.
    ///
    /// Versions that no read can ask for are dropped: those that lie between two neighbouring read points. Memory: a
    /// chunk of each layer that is merged, and their tombstones.
    /// - Parameters:
    ///   - horizon: every LSN from here on stays readable; never goes back
    ///   - pins: older LSNs that stay readable; a new one must be readable when it is first given. Evaluated again
    ///     before the result is committed.
    ///   - force: make images even if there are few deltas
    ///   - isWriterBusy: postpone work that can wait
    ///   - peers: other stores of the same group, with the same horizon and pins. Those with the same layers are
    ///     compacted too, at only the cost of sealing and writing (`LayerTwins`).
    ///   - mayUse: whether to go on writing, given the bytes that are free on the disk. If not, that fails with ENOSPC.
    /// - Throws: `damaged`, `system`; nothing changed then in this store.
    package func compact(
        horizon: LSN, pins: @autoclosure @escaping () -> [LSN], force: Bool = false, isWriterBusy: Bool = false,
        with peers: [LayerStore] = [], mayUse: ((_ free: UInt64) -> Bool)? = nil
    ) throws -> CompactionWork {
        guard becomeBusy() else { return .none }
        defer { becomeIdle() }
        let idle = peers.filter { $0.becomeBusy() }
        defer { for peer in idle { peer.becomeIdle() } }
        let set = current
        let end = commonEnd(set, idle)
        // Compare the stores only when there is work to do: most checks find none.
        func twins() -> LayerTwins { LayerTwins(self, set, idle, through: end, pins: pins, mayUse: mayUse) }
        // Only a round drops timestamps, and group 0 may no longer receive anything else that would trigger one.
        let times = set.deltas.filter { $0.layer.end <= min(horizon, end) }.bytes(of: .timeline)
        let plan = try CompactionPlan.next(
            layers: set.all(through: end).map(\.layer), horizon: min(horizon, end), pins: pins(), limits: limits,
            force: force || times > limits.recordBytes, isWriterBusy: isWriterBusy, excessReads: excessReads.count,
            goneBytes: { try goneBytes(of: set, through: $0) },
            isTouched: { try isTouched($0, by: set.deltas, after: $1, through: $2) },
            isMostlyOld: { try set.listed([$0]).allSatisfy { try $0.file.isMostlyOld() } })
        do {
            switch plan.step {
            case .none: return try snapshotIfDue(set, twins, through: end)
            case .image(let run, let points): return try makeImages(set, twins(), run, points, advanced: plan.advanced)
            case .retire(let target, let points):
                return try retire(set, twins(), target, points, advanced: plan.advanced)
            case .merge(let deltas, let points): return try merge(set, twins(), deltas, points)
            }
        } catch is OvertakenStep {
            return .overtaken
        }
    }

    /// The LSN up to which layers are considered. A cut is applied to one store after another, so the newest cut, even
    /// an empty one, is excluded until the peers have it. Otherwise the stores would diverge permanently.
    private func commonEnd(_ set: LayerSet, _ peers: [LayerStore]) -> LSN {
        let newest = set.deltas.last?.layer.start ?? set.layeredLSN
        return peers.map(\.layeredLSN).filter { $0 >= newest }.reduce(set.layeredLSN, min)
    }

    // MARK: - Images

    /// Bytes of the chunks that begin in ranges deleted or truncated by the deltas up to an LSN. Uses the indexes, and
    /// reads only tombstones.
    private func goneBytes(of set: LayerSet, through lsn: LSN) throws -> UInt64 {
        let deltas = set.deltas.filter { $0.layer.end <= lsn }
        // For each file, use the tombstone with the lowest offset.
        let cuts = try reader.tombstones(deltas).sorted.filter { $0.to == Tombstone.endless }.map { ($0.file, $0) }
        var bytes: UInt64 = 0
        for cut in Dictionary(cuts, uniquingKeysWith: { $0.from < $1.from ? $0 : $1 }).values {
            let first = BlockKey(file: cut.file, block: cut.from / UInt64(BlockKey.blockBytes))
            let keys = first...BlockKey(file: cut.file, block: .max)
            for live in set.images + deltas where live.layer.start < cut.lsn {
                for row in live.file.rows[live.file.entryChunks(keys)] where keys.contains(row.first) {
                    bytes += UInt64(row.length)
                }
            }
        }
        return bytes
    }

    /// Whether deltas may hold anything for an image's keys. Opens at most one chunk a delta.
    private func isTouched(
        _ image: LayerDescriptor, by deltas: [LiveLayer], after: LSN, through: LSN
    ) throws -> Bool {
        let keys = image.first...image.last
        for live in deltas where live.layer.end > after && live.layer.start < through {
            try live.checkWhole()
            for index in live.file.chunks(of: .tombstones)
            where live.file.rows[index].first.file <= image.last.file {
                let rows = try Tombstone.decode(try chunk(live.file, index))
                if rows.contains(where: { $0.file >= image.first.file && $0.file <= image.last.file }) { return true }
            }
            for index in live.file.entryChunks(keys) {
                if keys.contains(live.file.rows[index].first) { return true }
                var found = false
                try BlockEntry.scan(try chunk(live.file, index), keys) { _ in found = true }
                if found { return true }
            }
        }
        return false
    }

    private func makeImages(
        _ set: LayerSet, _ twins: LayerTwins, _ run: [LayerDescriptor], _ points: [LSN], advanced: [UInt32]
    ) throws -> CompactionWork {
        guard let target = points.last, let end = run.last?.last else { return .none }
        var made: [[LiveLayer?]] = []
        do {
            var writer = try twins.newWriter()
            try set.writeImages(
                of: run, at: points, reader: reader, isFull: { writer.bytes >= limits.imageBytes },
                emit: { try writer.append($0) },
                finish: { layer in
                    made.append(try writer.finish(layer))
                    if layer.last < end { writer = try twins.newWriter() }
                })
        } catch {
            twins.discard(made)
            throw error
        }
        try twins.commit(made) { set, made, own in
            set.replace(own(run.map(\.number)), with: made)
            set.note(advanced: own(advanced), through: target)
        }
        return .image
    }

    /// Drops the deltas that every image includes. Group 0 gets a namespace snapshot at each point in exchange.
    private func retire(
        _ set: LayerSet, _ twins: LayerTwins, _ target: LSN, _ points: [LSN], advanced: [UInt32]
    ) throws -> CompactionWork {
        let gone = set.deltas.filter { $0.layer.end <= target }
        var base = set.timelineBase
        for live in gone { base = try timeline(live).last ?? base }
        var made: [[LiveLayer?]] = []
        var kept: Set<UInt32> = []
        do {
            if identity.group == .namespace {
                for point in points {
                    if let snapshot = set.namespaces.first(where: { $0.layer.end == point }) {
                        kept.insert(snapshot.layer.number)
                        continue
                    }
                    let namespace: Namespace
                    do { namespace = try self.namespace(in: set, at: point) } catch LayerStoreError.notRetained {
                        continue
                    }
                    made.append(try writeNamespace(namespace, at: point, twins))
                }
            }
        } catch {
            twins.discard(made)
            throw error
        }
        let old = set.namespaces.map(\.layer.number).filter { !kept.contains($0) }
        try twins.commit(made) { set, made, own in
            set.replace(own(old), with: made)
            set.note(advanced: own(advanced), through: target)
            set.retire(through: target)
            set.timelineBase = base
        }
        return .retire
    }

    /// Each attach replays the records after the newest snapshot, and every commit that makes a file longer has one.
    /// Rounds may be weeks apart.
    private func snapshotIfDue(_ set: LayerSet, _ twins: () -> LayerTwins, through end: LSN) throws -> CompactionWork {
        let newest = set.namespaces.last?.layer
        let later = set.deltas.filter { $0.layer.end > newest?.end ?? .zero && $0.layer.end <= end }
        guard later.bytes(of: .records) > max(limits.recordBytes, newest?.bytes ?? 0), let lsn = later.last?.layer.end
        else { return .none }
        let twins = twins()
        let made = try writeNamespace(try namespace(in: set, at: lsn), at: lsn, twins)
        // Keep the last round's snapshots, which replace retired deltas.
        let former = set.namespaces.filter { $0.layer.end > set.retiredLSN }.map(\.layer.number)
        try twins.commit([made]) { set, made, own in set.replace(own(former), with: made) }
        return .snapshot
    }

    // MARK: - Deltas

    private func merge(
        _ set: LayerSet, _ twins: LayerTwins, _ run: [LayerDescriptor], _ points: [LSN]
    ) throws -> CompactionWork {
        let old = set.listed(run)
        let writer = try twins.newWriter()
        let layer = try set.writeDelta(merging: run, at: points, reader: reader) { try writer.append($0) }
        for kind in [ChunkKind.records, .timeline] {
            for live in old {
                for index in live.file.chunks(of: kind) {
                    let bytes = try live.file.chunk(index)
                    try writer.append(PlainChunk(kind: kind, first: .lowest, bytes: bytes))
                }
            }
        }
        let made = try writer.finish(layer)
        try twins.commit([made]) { set, made, own in set.replace(own(run.map(\.number)), with: made) }
        excessReads.spend(run.reduce(0) { $0 + $1.bytes } / limits.bytesPerExcessRead)
        return .merge
    }
}
