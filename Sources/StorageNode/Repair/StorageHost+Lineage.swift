// SPDX-License-Identifier: Apache-2.0

internal import Locks
internal import Logging
internal import NIOCore
internal import SegmentCore
internal import StorageWire
internal import Synchronization
internal import VolumeModel

/// Notices that this process's directory was restored from an older copy, and keeps its nodes out of all quorums.
///
/// A write quorum spans two processes, and whichever starts later compares its `Lineage` with the other's before it
/// serves a driver. One exchange lets both sides judge themselves.
extension StorageHost {
    /// How long after a start drivers wait for a peer that may be down.
    private static let witnessLimit = Duration.seconds(2)

    var lineagePath: String { "\(configuration.directory)/lineage" }

    /// Reads the lineage. Must precede the journal's replay, which skips nodes that are out.
    func loadLineage() throws {
        guard let file = try LineageFile.read(from: lineagePath) else { return }
        // The last process may have died between the file's rename and this sync.
        let error = syncDirectory(configuration.directory)
        guard error == 0 else { throw StorageFailure("sync", path: configuration.directory, errno: error) }
        lineageFile.withLock { $0 = file }
        state.withLock { $0.rolledBack = file.rolledBack }
    }

    /// Returns when the peers have had their chance to say that this directory is an older copy.
    func awaitWitnesses() { while !isWitnessed.wait(Self.witnessLimit) {} }

    func runLineage() {
        let end = ContinuousClock.now + Self.witnessLimit
        while witnessCount < links.count, ContinuousClock.now < end, !isStopping.load(ordering: .acquiring) {
            askPeers(until: end)
            if witnessCount < links.count { rest(milliseconds: 20) }
        }
        isWitnessed.open()
        var journaled: UInt64 = 0
        while links.count > 0, !isStopping.load(ordering: .acquiring) {
            // Advance only after comparing with a peer, or an older copy could catch up with the generation that
            // exposes it.
            let written = device.withLock { $0.journal.bytesWritten }
            if written > journaled, witnessCount > 0, update({ $0.lineage.advance() }) { journaled = written }
            askPeers(until: .now + Self.witnessLimit)
            rest(milliseconds: configuration.generationMilliseconds)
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

    private func askPeers(until end: ContinuousClock.Instant) {
        for call in links.askAll(.lineage(lineageFile.withLock { $0.lineage })) {
            guard var answer = try? call.wait(end - .now), let peer = Lineage(readingFrom: &answer) else { continue }
            compare(with: peer)
        }
    }

    private func compare(with peer: Lineage) {
        let isSaved = update { file in
            if file.lineage.isRolledBack(accordingTo: peer) {
                // Take a new directory id: nodes that join the directory from now on have forgotten nothing.
                file = LineageFile(rolledBack: takeOutRolledBackNodes())
            }
            file.lineage.merge(peer)
        }
        if isSaved { state.withLock { _ = $0.witnesses.insert(peer.owner) } }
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
