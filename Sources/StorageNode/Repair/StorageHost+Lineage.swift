// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import LayerStore
internal import Locks
internal import Logging
internal import NIOCore
internal import SegmentCore
internal import StorageWire
internal import Synchronization
internal import Threads
internal import VolumeModel

/// Notices that this process's directory was restored from an older copy, and keeps its nodes out of all quorums.
///
/// A write quorum spans two processes, and whichever starts later compares its `Lineage` with the other's before it
/// serves a driver. One exchange lets both sides judge themselves.
///
/// A node's directory on another disk is a witness too. If only the journal was restored, its layers have a history
/// that the volume is about to replace, and would be served under the same LSNs.
extension StorageHost {
    /// How long a start waits for the remaining peers, which may be down, once the first has answered.
    private static let witnessLimit = Duration.seconds(2)

    var lineagePath: String { "\(configuration.directory)/lineage" }

    /// Reads the lineage. Must precede the journal's replay, which skips nodes that are out.
    func loadLineage() throws {
        guard let file = try LineageFile.read(from: lineagePath, patching: .all) else { return }
        // The last process may have died between the file's rename and this sync.
        try Directory.sync(configuration.directory)
        lineageFile.withLock { $0 = file }
        state.withLock { state in
            state.rolledBack = file.rolledBack
            state.startLineage = file.lineage
            state.unchecked = Set(configuration.nodeDirectories.keys)
        }
        for node in nodes {
            do { try checkLineage(of: node, patching: .never) } catch { noteFailure(of: node, error) }
        }
    }

    /// Keeps a node out for good if its own directory has seen a later generation than this process started with.
    /// Call while the node has no segments in memory.
    func checkLineage(of node: NodeID, patching: Patching) throws(StorageFailure) {
        guard let start = state.withLock({ $0.unchecked.contains(node) ? $0.startLineage : nil }) else { return }
        let path = "\(nodeDirectory(node))/lineage"
        let read = disk(of: node).perform {
            Result { () throws(StorageFailure) in try LineageFile.read(from: path, patching: patching) }
        }
        guard let read else { throw StorageFailure.timeout(in: path) }
        guard let seen = try read.get(), start.isRolledBack(accordingTo: seen.lineage) else { return }
        state.withLock { _ = $0.rolledBack.insert(node) }
        logger.critical("a node has later layers than the journal, and is offline", metadata: ["node": "\(node)"])
        guard !update({ _ = $0.rolledBack.insert(node) }) else { return }
        // In memory even if it cannot be saved, so that no later generation is saved without it.
        lineageFile.withLock { _ = $0.rolledBack.insert(node) }
    }

    /// Leaves the current generation in a node's own directory. A failed node's may still hold a later one, unread.
    func leaveLineage(with node: NodeID) {
        guard let directory = configuration.nodeDirectories[node] else { return }
        let isSound = state.withLock { state -> Bool in
            guard state.failed[node] == nil, !state.rolledBack.contains(node) else { return false }
            state.unchecked.remove(node)
            return true
        }
        guard isSound else { return }
        let file = lineageFile.withLock { $0 }
        let written = disk(of: node).perform { Result { try file.write(to: "\(directory)/lineage") } }
        guard case .failure(let error)? = written, let failure = error as? FileError else { return }
        noteFailure(of: node, StorageFailure(file: failure))
    }

    /// Whether the peers have had their chance to say that this directory is an older copy. Waits long enough for a
    /// start at which one of them is down.
    func awaitWitnesses() -> Bool { isWitnessed.wait(Self.witnessLimit * 2) }

    func runLineage() {
        var journaled: UInt64 = 0
        guard links.count > 0 else {
            isWitnessed.open()
            advance(since: &journaled)
            for node in nodes { leaveLineage(with: node) }
            return
        }
        // No limit, because a process is no quorum on its own. Had it advanced alone, an older copy could catch up with
        // the generation that exposes it.
        askPeers { !$0.isEmpty }
        if witnessCount == 0 { logger.warning("no other zone answers; serving nobody until one does") }
        while witnessCount == 0 {
            if isStopping { return }
            askPeers { !$0.isEmpty }
        }
        askPeers { $0.count >= links.count }
        // Otherwise a copy made while the process was down would pass for its state after the first commits.
        let present = witnessCount
        if let generation = advance(since: &journaled) {
            askPeers { $0.values.count { $0 >= generation } >= present }
        }
        isWitnessed.open()
        for node in nodes { leaveLineage(with: node) }
        while !isStopping {
            rest(milliseconds: configuration.generationMilliseconds)
            advance(since: &journaled)
            let end = ContinuousClock.now + Self.witnessLimit
            askOnce { .now >= end }
        }
    }

    /// Compares and merges a peer's lineage, and answers with this process's.
    func answerLineage(_ peer: Lineage) -> ByteBuffer {
        compare(with: peer)
        var answer = ByteBuffer()
        lineageFile.withLock { $0.lineage.write(to: &answer) }
        return answer
    }

    private var witnessCount: Int { state.withLock { $0.witnesses.count } }

    /// Begins a generation if the journal has grown, and returns it.
    @discardableResult
    private func advance(since journaled: inout UInt64) -> UInt64? {
        let written = device.withLock { $0.journal.bytesWritten }
        guard written > journaled, update({ $0.lineage.advance() }) else { return nil }
        journaled = written
        return lineageFile.withLock { $0.lineage.generation(of: $0.lineage.owner) }
    }

    /// Asks until the witnesses suffice or `witnessLimit` has passed. Links connect in their own time.
    private func askPeers(until suffice: ([Lineage.DirectoryID: UInt64]) -> Bool) {
        let end = ContinuousClock.now + Self.witnessLimit
        func isDone() -> Bool { suffice(state.withLock { $0.witnesses }) || .now >= end }
        while !isDone(), !isStopping { askOnce(until: isDone) }
    }

    /// Polls for the answers, so that a peer with a hung disk does not hide those of the other.
    private func askOnce(until isDone: () -> Bool) {
        var calls = links.askAll(.lineage(lineageFile.withLock { $0.lineage }))
        repeat {
            rest(milliseconds: 10)
            calls.removeAll { call in
                guard let answer = call.answer else { return false }
                if var bytes = try? answer.get(), let peer = Lineage(readingFrom: &bytes) { compare(with: peer) }
                return true
            }
        } while !calls.isEmpty && !isDone() && !isStopping
    }

    private func compare(with peer: Lineage) {
        var (isRolledBack, known) = (false, UInt64.zero)
        let isSaved = update { file in
            isRolledBack = file.lineage.isRolledBack(accordingTo: peer)
            if isRolledBack {
                // Take a new directory id: nodes that join the directory from now on have forgotten nothing.
                file = LineageFile(rolledBack: takeOutRolledBackNodes())
            }
            file.lineage.merge(peer)
            known = peer.generation(of: file.lineage.owner)
        }
        // A full disk does not delay the start, but an older copy must not advance before it is recorded as one.
        if isSaved || !isRolledBack { state.withLock { $0.witnesses[peer.owner] = known } }
    }

    private func takeOutRolledBackNodes() -> Set<NodeID> {
        logger.critical("the directory is an older copy; its nodes are offline", metadata: ["nodes": "\(nodes)"])
        return state.withLock { state in
            for node in state.nodes where state.rolledBack.insert(node).inserted { forget(node, in: &state) }
            return state.rolledBack
        }
    }

    /// Saves a change to the file before making it visible to peers. Returns false if the write fails.
    private func update(_ change: (inout LineageFile) -> Void) -> Bool {
        lineageFile.withLock { file in
            var changed = file
            change(&changed)
            do { if changed != file { try changed.write(to: lineagePath) } } catch {
                logger.warning("cannot save the lineage", metadata: ["error": "\(error)"])
                return false
            }
            file = changed
            return true
        }
    }
}
