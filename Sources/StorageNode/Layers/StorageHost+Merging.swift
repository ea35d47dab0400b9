// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import LayerStore
internal import Locks
internal import Logging
internal import SegmentCore
internal import Synchronization
internal import Threads
internal import VolumeModel

/// Layers are merged on a thread of their own: a round of images may take minutes, and commits would soon stall if no
/// layers were cut meanwhile.
extension StorageHost {
    /// Where the merging of a group has left off.
    private enum Merged {
        case all
        /// Some of it may have been left for a quieter time.
        case whileBusy
        /// Another group has too many layers.
        case untilInterrupted
    }

    func runMerging() {
        bx_thread_is_background()
        var pace = AppendPace()
        var postponed: Set<GroupKey> = []
        var retries = RetrySchedule<SegmentID>()
        while !isStopping {
            resumeMerging(of: retries.due(among: state.withLock { $0.cramped }, now: bx_monotonic_ns()))
            let seen = merging.value
            // Take the set before processing it, so that layers cut meanwhile are not missed.
            var keys = state.withLock { exchange(&$0.uncompacted, with: []) }
            if !isBusy(&pace) { keys.formUnion(exchange(&postponed, with: [])) }
            var waiting = Array(keys)
            while let key = state.withLock({ $0.overgrown.take() }) ?? waiting.popLast() {
                switch compactLayers(key, &pace) {
                case .all: break
                case .whileBusy: postponed.insert(key)
                case .untilInterrupted: waiting.append(key)
                }
            }
            merging.wait(seen: seen, milliseconds: 250)
        }
    }

    func considerMerging(_ key: GroupKey) {
        state.withLock { _ = $0.uncompacted.insert(key) }
        merging.signal()
    }

    /// Retries segments that had no room. Long tails are cut first: room is kept for their size in memory, which may be
    /// far more than they need, and an idle volume would keep them forever.
    private func resumeMerging(of ids: [SegmentID]) {
        guard !ids.isEmpty else { return }
        let long = state.withLock { $0.tails.filter { $0.value.bytes > 1 << 20 }.keys }
        for key in long { cutLayers(key, inParallel: false) }
        state.withLock { state in
            state.cramped.subtract(ids)
            state.uncompacted.formUnion(ids.map(\.groupKey))
        }
    }

    /// Called before a layer is cut. Under sustained load merging may fall behind, and reads must search all layers.
    /// The group then gets priority, each new layer waits for a merge step, and commits wait for the layer. A step can
    /// take minutes, so the wait has a limit, which grows with the number of layers.
    func awaitMerging(of key: GroupKey) {
        // A segment that is cut off or has a hole gains no layers, and would hide that the others are behind.
        let growing = state.withLock { state in
            state.nodes.filter(state.hears).compactMap { state.servingSegment(key.segment(on: $0)) }
                .filter { !$0.machine.hasHoles }
        }
        let excesses = growing.map { (segment: $0, count: excessDeltas(of: $0)) }
        let seen = mergeStepEnded.value
        let excess = state.withLock { state -> Int in
            for (segment, count) in excesses { segment.excusedDeltas = min(segment.excusedDeltas, count) }
            if excesses.contains(where: { $0.count > 0 }) { state.overgrown = key }
            guard !state.inMergeStep.isEmpty else { return 0 }
            // A node that has just caught up is merged first. But a long delay would only make it fall behind again.
            return excesses.map { $0.count - $0.segment.excusedDeltas }.min() ?? 0
        }
        guard excess > 0 else { return }
        mergeStepEnded.wait(seen: seen, milliseconds: Int32(clamping: excess * configuration.delayMillisecondsPerDelta))
    }

    func excessDeltas(of segment: HostedSegment) -> Int {
        max(0, segment.layers.statistics.deltas - configuration.deltasMax)
    }

    /// Waits until no merge step uses a segment that has been taken out of service. Later steps skip it.
    func awaitMergeStep(of id: SegmentID) {
        let seen = mergeStepEnded.value
        guard state.withLock({ $0.inMergeStep.contains(id) }) else { return }
        while mergeStepEnded.value == seen { mergeStepEnded.wait(seen: seen, milliseconds: 1000) }
    }

    /// Merges each segment's layers as long as needed, together with those of peers that hold the same layers.
    private func compactLayers(_ key: GroupKey, _ pace: inout AppendPace) -> Merged {
        let cramped = state.withLock { $0.cramped }
        let all = nodes.map { key.segment(on: $0) }.filter { !cramped.contains($0) }
        var (ids, idle) = (all, [SegmentID]())
        var merged = Merged.all
        // The most deltas first. Under load no segment is ever done, and one whose layers differ would get no turn.
        while let id = ids.max(by: { deltas(of: $0) < deltas(of: $1) }), !isStopping {
            let isBusy = isBusy(&pace)
            // Including those that are done: a step may have become due since, and would set them apart for good.
            let peers = all.filter { $0 != id }
            let work = merge(id, with: peers, isWriterBusy: isBusy)
            if work?.hasMore == true {
                if state.withLock({ $0.overgrown ?? key }) != key { return .untilInterrupted }
                // They may have gained layers during the step.
                ids += exchange(&idle, with: [])
            } else {
                if work != nil, isBusy { merged = .whileBusy }
                if work != nil { idle.append(id) }
                ids.removeAll { $0 == id }
            }
        }
        return merged
    }

    private func deltas(of id: SegmentID) -> Int { servingSegment(id)?.layers.statistics.deltas ?? 0 }

    /// Whether a merge or a copy may go on. A cut that finds the disk full takes its node out, and the nodes may share
    /// one disk.
    func leavesRoomForCuts(free: UInt64) -> Bool {
        // For what arrives, and what is written, until the next check.
        let margin = 4 << 20
        func fits(_ bytes: Int) -> Bool { free > (bytes + margin) * nodes.count }
        // The first test spares the lock.
        return fits(configuration.tailBytesCeiling) || fits(bytesHeld)
    }

    /// One merge step, for a segment and those of its peers that are in service.
    /// - Returns: nil if the segment is not in service, or its layers cannot be merged
    private func merge(_ id: SegmentID, with peers: [SegmentID], isWriterBusy: Bool) -> CompactionWork? {
        let segments = state.withLock { state in
            let segments = ([id] + peers).compactMap { state.servingSegment($0) }
            state.inMergeStep = segments.map(\.id)
            return segments
        }
        defer {
            state.withLock { $0.inMergeStep = [] }
            mergeStepEnded.signal()
        }
        guard let first = segments.first, first.id == id else { return nil }
        let layers = first.layers
        do {
            // The pins are the volume's, whichever node was asked for them.
            return try layers.compact(
                horizon: readPoints(of: id).horizon, pins: self.readPoints(of: id).pins, isWriterBusy: isWriterBusy,
                with: segments.dropFirst().map(\.layers), mayUse: leavesRoomForCuts)
        } catch  where StorageFailure(error)?.isFull == true && !layers.isStopped {
            // A merge needs far more room than a cut, so the node can still take writes.
            logger.warning("no room to merge layers", metadata: ["segment": "\(id)", "error": "\(error)"])
            state.withLock { _ = $0.cramped.insert(id) }
            return nil
        } catch {
            logger.error("cannot merge layers", metadata: ["segment": "\(id)", "error": "\(error)"])
            noteTrouble(id, layers, error)
            return nil
        }
    }
}
