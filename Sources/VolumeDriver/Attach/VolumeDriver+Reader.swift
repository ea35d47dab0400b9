// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Locks
internal import Logging
internal import NamespaceCore
internal import QuorumCore
internal import StorageNode
internal import StorageWire
internal import Synchronization
internal import Threads
package import VolumeModel

/// Driver operations for clusters with several instances.
extension VolumeDriver {
    /// Stops immediately, without waiting for pending work, which no longer matters. The engine gets EIO.
    package func abandon(because reason: String = "shutdown was requested") {
        core.withLock { core in
            // The lease expires by itself. Releasing it could block on hung nodes.
            core.pin = nil
            guard core.phase != .failed else { return }
            core.phase = .failed
            core.failure = core.failure ?? reason
            core.ring?.fail()
        }
        changes.signal()
        ended.signal()
    }

    /// How many storage nodes are online and respond within the timeout.
    package func countAnsweringNodes(milliseconds: Int) -> Int {
        let nodes = transport.nodes
        // The cheapest request for a node: releasing a lease that does not exist.
        let found = transport.answers(
            fromAll: nodes, limit: .milliseconds(milliseconds),
            to: { .pin(volume: configuration.volume, node: $0, holder: 0, at: .zero, seconds: 0) },
            read: { node, _ in node })
        return found.good.count
    }

    /// Advances a mount's read point: absent blocks are read as of `lsn` from now on, and storage may collect the
    /// versions that only the old point needed.
    ///
    /// Correct only if the engine has replayed everything that the volume has at `lsn`. Replay has not touched an
    /// absent block since it was mounted or evicted, so no change up to that point affected it. The volume's copy has
    /// no later change either, because an engine writes a block only after logging its changes.
    ///
    /// The namespace can be large, so it is read again only on demand (`refreshView`).
    ///
    /// - Parameter createdBelow: a `nextFileID` that the writer had caught up with by that point
    package func moveReadPoint(to lsn: LSN, createdBelow: FileID) throws {
        guard case .local = configuration.mode, lsn > core.withLock({ $0.vdl }), let required = try? ends(at: lsn)
        else { return }
        // The old lease is left to expire, so that reads in progress at the old point can finish.
        try takePin(at: lsn)
        core.withLock { core in
            // The volume may have been remounted at a later point in the meantime.
            guard lsn > core.vdl else { return }
            core.counterparts.createdBelow = createdBelow
            core.requiredSCLs = required
            core.vdl = lsn
        }
        logger.debug("read point moved", metadata: ["lsn": "\(lsn)"])
    }

    /// Brings a mount's namespace up to its read point. Asks a storage node if that has moved.
    @discardableResult
    func refreshView() throws -> Namespace {
        func current() -> Namespace? { core.withLock { $0.view?.lsn == $0.vdl ? $0.view?.namespace : nil } }
        return try current()
            ?? refreshing.withLock { _ in
                if let namespace = current() { return namespace }
                let (lsn, required) = core.withLock { ($0.vdl, $0.requiredSCLs) }
                let namespace = try readNamespace(at: lsn, required: required, recovered: nil)
                core.withLock { if lsn > $0.view?.lsn ?? .zero { $0.view = (lsn, namespace) } }
                return namespace
            }
    }

    /// Above the id of every file that the engine has created so far.
    package var nextFileID: FileID { FileID(core.withLock { $0.ring }?.nextFileID ?? 0) }

    /// For each group, the SCL that a node needs to serve reads as of `lsn`.
    func ends(at lsn: LSN) throws -> [GroupID: LSN] {
        let nodes = core.withLock { $0.preference.order(transport.nodes, now: bx_monotonic_ns()) }
        return try transport.ends(of: configuration.volume, at: lsn, from: nodes)
    }
}
