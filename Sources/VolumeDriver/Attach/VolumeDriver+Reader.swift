// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Locks
internal import Logging
internal import QuorumCore
internal import StorageNode
internal import StorageWire
package import VolumeModel

/// What an instance needs of its driver because there are others of its cluster.
extension VolumeDriver {
    /// Stops at once and waits for nobody: what it does cannot matter any more. The engine gets EIO.
    package func abandon() {
        core.withLock { core in
            // A lease runs out by itself: to give it back, nodes that hang would be waited for.
            core.pin = nil
            guard core.phase != .failed else { return }
            core.phase = .failed
            core.failure = core.failure ?? "it is stopped"
            core.ring?.fail()
        }
        changes.signal()
        ended.signal()
    }

    /// How many storage nodes answer a question within the time.
    package func countAnsweringNodes(milliseconds: Int) -> Int {
        let nodes = transport.nodes
        // What costs a node the least: to give up a lease that nobody has.
        let found = transport.answers(
            from: nodes, enough: nodes.count, beside: nodes.count, limit: .milliseconds(milliseconds),
            to: { .pin(volume: configuration.volume, node: $0, holder: 0, at: .zero, seconds: 0) },
            read: { node, _ in node })
        return found.good.count
    }

    /// A mount: reads blocks that were not touched yet as of a newer point from now on, and lets storage collect what only
    /// the old one needed.
    ///
    /// Right only if the engine has replayed all that the volume has at that point. A block that is absent here was touched
    /// by no replay since it was mounted or evicted, so no change up to there concerned it; and what the volume has of it at that
    /// point has no change beyond there, because an engine writes a block after the log of its changes.
    ///
    /// The namespace stays as it was when the mount was made: a chunk goes to another group only after its file was cut off
    /// before it, and what has grown there since is empty until a replay writes it.
    ///
    /// - Parameter createdBelow: a `nextFileID` that the writer had caught up with by that point
    package func moveReadPoint(to lsn: LSN, createdBelow: FileID) throws {
        guard case .local = configuration.mode, lsn > core.withLock({ $0.vdl }), let required = try? ends(at: lsn)
        else { return }
        // The old lease runs out by itself: until then what is being read at the old point can be read to its end.
        try takePin(at: lsn)
        core.withLock { core in
            // It may have been mounted anew meanwhile, at a later point.
            guard lsn > core.vdl else { return }
            core.counterparts.createdBelow = createdBelow
            core.required = required
            core.vdl = lsn
        }
        logger.debug("read point moved", metadata: ["lsn": "\(lsn)"])
    }

    /// Above the id of every file that the engine has created so far.
    package var nextFileID: FileID { FileID(core.withLock { $0.ring }?.nextFileID ?? 0) }

    /// What a node has to be complete to, by group, before it is asked for anything as of `lsn`.
    func ends(at lsn: LSN) throws -> [GroupID: LSN] {
        let nodes = core.withLock { $0.preference.order(transport.nodes, now: bx_monotonic_ns()) }
        return try transport.ends(of: configuration.volume, at: lsn, from: nodes)
    }
}
