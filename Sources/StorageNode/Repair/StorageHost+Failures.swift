// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import LayerStore
internal import Locks
internal import Logging
internal import SegmentCore
internal import Synchronization
internal import VolumeModel

/// A node whose disk is full or failing is taken out, so that the others go on without it; it comes back by itself.
///
/// Taking a node out is equivalent to a crash. Its acknowledged records stay in the journal, which keeps its files
/// meanwhile. The node is retried periodically, replays its journal, and catches up by gossip or by copying a peer's
/// layers.
extension StorageHost {
    private static let firstRetryNanoseconds: Int64 = 1_000_000_000
    private static let longestRetryNanoseconds: Int64 = 60_000_000_000

    /// The retry schedule of nodes that were taken out.
    private struct Retries {
        private var due: [NodeID: (at: Int64, pause: Int64)] = [:]

        /// Whether to retry the node now. Backs off exponentially.
        mutating func isDue(_ node: NodeID, now: Int64) -> Bool {
            guard let (at, pause) = due[node] else {
                due[node] = (now + StorageHost.firstRetryNanoseconds, StorageHost.firstRetryNanoseconds)
                return false
            }
            guard now >= at else { return false }
            let next = min(pause * 2, StorageHost.longestRetryNanoseconds)
            due[node] = (now + next, next)
            return true
        }

        /// Forgets nodes that have been healthy for the longest pause.
        mutating func forget(except out: Set<NodeID>, now: Int64) {
            due = due.filter { out.contains($0.key) || now < $0.value.at + StorageHost.longestRetryNanoseconds }
        }
    }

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

    /// Brings back nodes whose disks work again. Runs on its own thread, because such a disk may hang and a node must
    /// first replay its journal.
    func runRetries() {
        var retries = Retries()
        while !isStopping.load(ordering: .acquiring) {
            retryFailedNodes(&retries)
            rest(milliseconds: 250)
        }
    }

    private func retryFailedNodes(_ retries: inout Retries) {
        let now = bx_monotonic_ns()
        let out = state.withLock { Set($0.failed.keys) }
        retries.forget(except: out, now: now)
        for node in out.sorted() where retries.isDue(node, now: now) {
            watchDisk(of: node)
            guard isUsable(node) else { continue }
            do {
                try rejoin(node) { state in state.failed.removeValue(forKey: node) != nil }
                // Its segments may have failed to open.
                guard state.withLock({ $0.isReady(node) }) else { continue }
                logger.notice("the node's disk has recovered", metadata: ["node": "\(node)"])
            } catch {
                logger.error("cannot bring the node back online", metadata: ["node": "\(node)", "error": "\(error)"])
            }
        }
    }

    /// Whether the node's directory holds what it should, and has room for some layers.
    private func isUsable(_ node: NodeID) -> Bool {
        let (directory, disk) = (nodeDirectory(node), disk(of: node))
        if let failure = state.withLock({ $0.failed[node] }), let id = failure.segment, !isRemoved(id.volume),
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
    /// be replaced.
    func checkLayers() {
        let lacking = state.withLock { $0.segments.values.filter(\.lacksLayers).map { ($0, $0.machine.floor.lsn) } }
        for (segment, floor) in lacking.sorted(by: { $0.0.id < $1.0.id }) {
            let id = segment.id
            let path = segmentDirectory(id, nodeDirectory(id.node))
            // The empty store that was just created must not be mistaken for the original.
            if segment.layers.statistics.layers == 0 { disk(of: id.node).removeTree(path) }
            state.withLock { state in
                if !state.isOut(id.node) { takeOut(id.node, .lostLayers(of: id, in: path, upTo: floor), in: &state) }
            }
        }
    }

    // MARK: - Damaged layers

    /// Takes a segment whose layers are damaged out of service and has it copied from a peer.
    func noteDamage(_ id: SegmentID, _ error: LayerStoreError) {
        guard case .damaged = error else { return }
        logger.error("damaged layer; repairing from a peer", metadata: ["segment": "\(id)", "error": "\(error)"])
        let peer = state.withLock { state -> NodeID? in
            // A segment already queued for a copy keeps its place. For a replaying node, the error may concern its
            // previous layers.
            guard state.isReady(id.node), let segment = state.segments[id], !segment.isCopying else { return nil }
            state.damaged[id.node, default: 0] += 1
            let peer = copyPeer(of: id, in: state)
            segment.isCopying = peer != nil
            return peer
        }
        if let peer { startCopy(id, from: peer, isRepair: true) }
    }

    /// A node to copy a segment from, chosen at random among those that may have it.
    private func copyPeer(of id: SegmentID, in state: borrowing State) -> NodeID? {
        let members = state.segments[id]?.machine.membership.nodes ?? []
        return members.filter { $0 != id.node && !state.isOut($0) && !state.isolated.contains($0) }.randomElement()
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
