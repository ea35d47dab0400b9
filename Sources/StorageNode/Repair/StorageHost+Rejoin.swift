// SPDX-License-Identifier: Apache-2.0

internal import Keyring
internal import Locks
internal import Logging
internal import SegmentCore
internal import Synchronization
package import VolumeModel

/// A node that was out because of an injected fault or a disk failure replays its journal entries, as after a crash.
extension StorageHost {
    /// - Parameter refills: copy missing layers from peers, instead of taking the node out again
    /// - Parameter release: ends the state that keeps the node out; false if it was not in it
    /// - Throws: if the journal cannot be read; the node is then taken out and retried
    func rejoin(_ node: NodeID, refills: Bool = false, releasing release: (inout State) -> Bool) throws {
        try rejoining.withLock { _ in
            let wasOut = state.withLock { state in
                // The node may also be out for another reason.
                guard release(&state), !state.isOut(node) else { return false }
                state.starting.insert(node)
                return true
            }
            guard wasOut else { return }
            closeLayers(of: node)
            let read = Result { () throws(StorageFailure) in try readJournal(of: node) }
            if case .failure(let failure) = read { state.withLock { takeOut(node, failure, in: &$0) } }
            // Only after the replay: a volume may be removed while a segment of it is being opened.
            sweep([node])
            if refills { noteMissingLayers(of: node) } else { checkLayers(of: [node]) }
            let behind = state.withLock { state in
                state.starting.remove(node)
                forgetReplayed(in: &state)
                for segment in state.segments.values where segment.id.node == node {
                    segment.isBacklogged = segment.machine.hasBacklog(over: configuration.layerBytes)
                }
                return state.withdrawSegmentsLackingPayloads(of: [node])
            }
            settle()
            // The replay has reloaded payloads that other nodes have in layers.
            for key in state.withLock({ $0.unlayered }) { dropTail(key) }
            returnToService(inBackground: behind)
            try read.get()
        }
    }

    /// Restarts the nodes in the background if they replayed their journal without this volume's key and now have it.
    ///
    /// - Returns: whether it does
    @discardableResult
    package func noteKey(of volume: VolumeID) -> Bool {
        guard state.withLock({ $0.locked.contains(volume) }), (try? keys.dataKey(volume: volume)) != nil else {
            return false
        }
        logger.notice("restarting the nodes, which now have a volume's key", metadata: ["volume": "\(volume)"])
        startWork("unlock") { [self] in
            let stopped = rejoining.withLock { _ in state.withLock { stopNodes(unlocking: volume, in: &$0) } }
            for node in stopped {
                do { try startNode(node) } catch {
                    logger.error("cannot restart a node", metadata: ["node": "\(node)", "error": "\(error)"])
                }
            }
        }
        return true
    }

    /// All nodes stop at once, because the volume's journal entries are now kept only for nodes that are out.
    private func stopNodes(unlocking volume: VolumeID, in state: inout State) -> [NodeID] {
        guard state.locked.remove(volume) != nil else { return [] }
        let running = state.nodes.filter { !state.isOut($0) }
        for node in running { stopNode(node, in: &state) }
        return running
    }

    /// Drops all that the node has in memory, as a crash would.
    func stopNode(_ node: NodeID, in state: inout State) {
        state.down.insert(node)
        forget(node, in: &state)
    }

    func startNode(_ node: NodeID) throws { try rejoin(node) { $0.down.remove(node) != nil } }

    private func readJournal(of node: NodeID) throws(StorageFailure) {
        var report = Journal.ReplayReport()
        var last: UInt64 = 0
        func unread() -> [Journal.Extent] { device.withLock { $0.journal.extents }.filter { $0.sequence > last } }
        func read(_ file: Journal.Extent) throws(StorageFailure) {
            // If the file was recycled meanwhile, its live entries were copied to a later one.
            try Journal.scan(file, into: &report) { if $0.segment.node == node { replay($0) } }
            last = file.sequence
        }
        // Read the full files without the lock. Commits continue, and may fill more files.
        var full = unread().dropLast()
        while !full.isEmpty {
            for file in full { try read(file) }
            full = unread().dropLast()
        }
        // Read the current file without the lock first, too: replay opens the node's segments, which waits for its
        // disk.
        if let newest = unread().last { try Journal.read(newest) { if $0.segment.node == node { replay($0) } } }
        try device.withLock { device throws(StorageFailure) in
            for file in device.journal.extents where file.sequence > last { try read(file) }
            note(lost: report.damaged.filter { $0.segment.node == node })
            state.withLock { state in
                for id in state.segments.keys.sorted() where id.node == node { noteLayers(of: id, in: &state) }
            }
            try repeatCheckpoint(of: node, &device)
        }
    }
}

extension StorageHost.State {
    /// Withdraws the segments whose payloads were dropped while their node was away. Pass them to `returnToService`.
    mutating func withdrawSegmentsLackingPayloads(of nodes: Set<NodeID>) -> [HostedSegment] {
        let behind = segments.values.filter { nodes.contains($0.id.node) && !$0.isWithdrawn && $0.lacksPayloads }
        for segment in behind { segment.isWithdrawn = true }
        return behind
    }
}
