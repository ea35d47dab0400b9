// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import LayerStore
internal import Locks
internal import Logging
internal import SegmentCore
internal import Synchronization
internal import Threads
package import VolumeModel

/// A node whose disk is full or failing is taken out, so that the others go on without it; it comes back by itself.
///
/// Taking a node out is equivalent to a crash. Its acknowledged records stay in the journal, which keeps its files
/// meanwhile. The node is retried periodically, replays its journal, and catches up by gossip or by copying a peer's
/// layers.
extension StorageHost {
    /// Handles an error from a segment's layers: damage is repaired, a failing disk takes its node out.
    func noteTrouble(_ id: SegmentID, _ layers: LayerStore, _ error: any Error) {
        // Missing files are expected if the node was restarted or the volume removed during the operation.
        func isMeant(_ state: borrowing State) -> Bool {
            state.segments[id]?.layers === layers && !state.removed.contains(id.volume)
        }
        guard let failure = StorageFailure(error) else {
            if let error = error as? LayerStoreError, state.withLock({ isMeant($0) }) { noteDamage(id, error) }
            return
        }
        let directory = nodeDirectory(id.node)
        // A copy between two nodes may have failed at the other one.
        guard failure.path == directory || failure.path.hasPrefix(directory + "/") else { return }
        let isNew = state.withLock { state in
            guard isMeant(state), !state.isOut(id.node) else { return false }
            // Repeating a repair that does not fit would take the node out every minute. The next scrub asks again.
            state.unrepaired.remove(id)
            let path = segmentDirectory(id, directory)
            takeOut(id.node, failure.isLoss ? .lostLayers(of: id, in: path) : failure, in: &state)
            return true
        }
        if isNew { layering.signal() }
    }

    func takeOut(_ node: NodeID, _ failure: StorageFailure, in state: inout State) {
        forget(node, in: &state)
        state.failed[node] = failure
        logger.critical("disk failed; the node is offline", metadata: ["node": "\(node)", "error": "\(failure)"])
    }

    /// Brings back nodes whose disks work again, and repeats failed repairs. Runs on its own thread, because such a
    /// disk may hang and a node must first replay its journal.
    func runRetries() {
        var (nodes, repairs) = (RetrySchedule<NodeID>(), RetrySchedule<SegmentID>())
        var (keyless, unlocked) = (RetrySchedule<VolumeID>(), Set<VolumeID>())
        while !isStopping {
            let (failed, unrepaired, locked) = state.withLock { (Set($0.failed.keys), $0.unrepaired, $0.locked) }
            // A key that arrives during the replay is not announced again. Only once each: it restarts all nodes.
            let due = keyless.due(among: locked.subtracting(unlocked), now: bx_monotonic_ns())
            unlocked.formUnion(due.filter(noteKey))
            for node in nodes.due(among: failed, now: bx_monotonic_ns()) { bringBack(node) }
            repairs.forget(except: unrepaired)
            // Shuffled, because some have to wait for others, which may keep failing.
            for id in repairs.due(among: unrepaired, now: bx_monotonic_ns()).shuffled() { recheckAndRepair(id) }
            rest(milliseconds: 250)
        }
    }

    private func bringBack(_ node: NodeID, refills: Bool = false) {
        watchDisk(of: node)
        guard isUsable(node, refills: refills) else { return }
        do {
            // The disk has just taken a write, so a block that still cannot be read is lost.
            try checkLineage(of: node, patching: .all)
            try rejoin(node, refills: refills) { state in state.failed.removeValue(forKey: node) != nil }
            leaveLineage(with: node)
            // Its segments may have failed to open.
            guard state.withLock({ $0.isReady(node) }) else { return }
            logger.notice("the node's disk has recovered", metadata: ["node": "\(node)"])
        } catch {
            logger.error("cannot bring the node back online", metadata: ["node": "\(node)", "error": "\(error)"])
        }
    }

    /// Whether the node's directory holds what it should, and has room for some layers.
    private func isUsable(_ node: NodeID, refills: Bool) -> Bool {
        let (directory, disk) = (nodeDirectory(node), disk(of: node))
        if !refills, let failure = state.withLock({ $0.failed[node] }), let id = failure.segment, !isRemoved(id.volume),
            !LayerStore.hasValidManifest(of: id, in: failure.path, on: disk, reaching: failure.floor)
        {
            return false
        }
        do { try disk.makeDirectory(directory) } catch { return false }
        return disk.hasRoom(for: 2 * configuration.layerBytes, at: "\(directory)/probe")
    }

    // MARK: - Lost layers

    /// Takes out nodes whose layers end earlier than their journal says, which means that files were removed. They are
    /// not copied back from a peer, because an unmounted disk looks the same. Such a node waits for its files or must
    /// be replaced or refilled. Single layers that failed to open are repaired.
    ///
    /// - Parameter nodes: those that have just replayed their journal. Another one may be in the middle of a refill
    func checkLayers(of nodes: [NodeID]) {
        let lacking = state.withLock { state -> [(HostedSegment, LSN)] in
            let found = state.segments.values.filter { nodes.contains($0.id.node) && $0.lacksLayers }
            return found.map { ($0, $0.machine.floor.lsn) }
        }
        for (segment, floor) in lacking.sorted(by: { $0.0.id < $1.0.id }) {
            let id = segment.id
            let path = segmentDirectory(id, nodeDirectory(id.node))
            // The empty store that was just created must not be mistaken for the original.
            if segment.layers.statistics.layers == 0 { disk(of: id.node).removeTree(path) }
            state.withLock { state in
                if !state.isOut(id.node) { takeOut(id.node, .lostLayers(of: id, in: path, upTo: floor), in: &state) }
            }
        }
        state.withLock { state in
            for segment in state.segments.values where nodes.contains(segment.id.node) {
                state.suspect(segment.layers.lostLayers, of: segment)
            }
        }
    }

    /// Brings a failed node back without its layers, which are then repaired like damaged ones. The journal still has
    /// its promises and its newest parts, so it counts toward quorums at once.
    ///
    /// This holds for one start only. If layers are missing at the next, the node is taken out again.
    ///
    /// - Returns: whether the node is online, which takes a directory that works
    package func refill(_ node: NodeID) -> Bool {
        if state.withLock({ $0.failed[node] != nil }) { bringBack(node, refills: true) }
        return state.withLock { $0.nodes.contains(node) && $0.hears(node) }
    }

    /// Marks the node's segments that lack layers for repair.
    func noteMissingLayers(of node: NodeID) {
        state.withLock { state in
            let lacking = state.segments.values.filter { $0.id.node == node && $0.lacksLayers }
            for segment in lacking {
                if state.unrepaired.insert(segment.id).inserted { state.damaged[node, default: 0] += 1 }
            }
        }
    }

    // MARK: - Damaged layers

    /// Marks a segment for `runRetries`. Repairing it at once would turn a passing read error into copies on all nodes,
    /// and the repairs of damaged peers would keep starting each other.
    func noteDamage(_ id: SegmentID, _ error: LayerStoreError) {
        guard case .damaged(let layer, let chunk, _) = error else { return }
        logger.error("damaged layer; repairing from a peer", metadata: ["segment": "\(id)", "error": "\(error)"])
        state.withLock { state in
            // During a copy or a replay, the error may concern the previous layers.
            guard state.isReady(id.node), let segment = state.segments[id], !segment.isWithdrawn else { return }
            state.suspect([ScrubPosition(layer: layer, chunk: chunk ?? 0)], of: segment)
        }
    }

    /// Reads the damaged places on a thread of its own, since that may hang. If it does, the next turn copies anyway.
    private func recheckAndRepair(_ id: SegmentID) {
        let segment = state.withLock { state -> HostedSegment? in
            guard let segment = state.segments[id], !segment.isWithdrawn, !segment.suspects.isEmpty else { return nil }
            return exchange(&segment.isRechecking, with: true) ? nil : segment
        }
        guard let segment else { return repair(id) }
        startWork("recheck") { [self] in
            recheck(segment)
            repair(id)
        }
    }

    /// Ends a repair without a copy if the damaged places can be read after all, and have not failed before.
    private func recheck(_ segment: HostedSegment) {
        let (id, suspects) = (segment.id, state.withLock { _ in segment.suspects })
        let isSound = segment.layers.recheck(suspects)
        state.withLock { state in
            segment.isRechecking = false
            guard isSound, state.segments[id] === segment, segment.suspects == suspects, !segment.lacksLayers,
                suspects.isDisjoint(with: segment.cleared), state.unrepaired.remove(id) != nil
            else { return }
            segment.cleared.formUnion(exchange(&segment.suspects, with: []))
            state.repaired[id.node, default: 0] += 1
        }
    }

    /// Queues a copy of a segment that is still damaged, unless one is queued or running.
    private func repair(_ id: SegmentID) {
        let peer = state.withLock { state -> NodeID? in
            guard state.isReady(id.node), state.unrepaired.contains(id) else { return nil }
            guard let segment = state.segments[id] else {
                // Its volume or node has been removed.
                state.unrepaired.remove(id)
                return nil
            }
            guard !segment.isWithdrawn, segment.lacksLayers || !isNeededForReads(id, in: state) else { return nil }
            let peer = copyPeer(of: id, in: state)
            segment.isWithdrawn = peer != nil
            return peer
        }
        if let peer { startCopy(id, from: peer, isRepair: true) }
    }

    /// A segment serves no reads during its repair. While one of a group is repaired here, two others keep serving, or
    /// as many as there are.
    private func isNeededForReads(_ id: SegmentID, in state: borrowing State) -> Bool {
        let others = state.nodes.filter { $0 != id.node && state.isReady($0) }
            .compactMap { state.segments[id.groupKey.segment(on: $0)] }
        return others.contains { $0.isWithdrawn && state.unrepaired.contains($0.id) }
            && others.count { !$0.isWithdrawn } < 2
    }

    /// A node to copy a segment from, chosen at random among those that may have it.
    private func copyPeer(of id: SegmentID, in state: borrowing State) -> NodeID? {
        let members = state.segments[id]?.machine.membership.nodes ?? []
        return members.filter { $0 != id.node && !state.isOut($0) && !state.isolated.contains($0) }.randomElement()
    }

    /// Starts a repair of any damage that `body` finds. The damage is attributed to the segment being read, not to a
    /// copy's destination, which may also be on this host.
    ///
    /// - Parameter layers: pass these if they may predate a restart of the node, which may since have merged their
    ///   files away
    func blaming<T>(_ id: SegmentID, _ layers: LayerStore? = nil, _ body: () throws -> T) throws -> T {
        do { return try body() } catch let error as LayerStoreError {
            if let layers { noteTrouble(id, layers, error) } else { noteDamage(id, error) }
            throw CallFailure("\(id): \(error)")
        }
    }
}

extension StorageHost.State {
    fileprivate mutating func suspect(_ places: [ScrubPosition], of segment: HostedSegment) {
        guard !places.isEmpty else { return }
        segment.suspects.formUnion(places)
        if unrepaired.insert(segment.id).inserted { damaged[segment.id.node, default: 0] += 1 }
    }
}

extension StorageFailure {
    /// The failed file operation that an error is about, if it is about one.
    init?(_ error: any Error) {
        switch error {
        case let failure as StorageFailure: self = failure
        case LayerStoreError.system(let call, let path, let errno): self.init(call, path: path, errno: errno)
        default: return nil
        }
    }
}
