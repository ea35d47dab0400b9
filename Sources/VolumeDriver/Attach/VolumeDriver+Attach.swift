// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Glibc
internal import Locks
internal import Logging
internal import NIOCore
internal import NamespaceCore
internal import QuorumCore
internal import SegmentCore
internal import StorageNode
internal import StorageWire
internal import Threads
package import VolumeModel

/// Attaching a volume as its writer or as a mount.
extension VolumeDriver {
    /// How long a survey waits for the nodes to learn that the requested LSN is durable.
    private static let durableLSNWaitNanoseconds: Int64 = 3_000_000_000

    /// Attaches the volume as the configuration says. Blocks.
    ///
    /// - Parameters:
    ///   - lsn: for a mount whose configuration names none; nil is the newest durable one
    ///   - progress: called periodically with a status message during a long attach
    package func attach(at lsn: LSN? = nil, progress: (String) -> Void) throws -> Attachment {
        // A mount consumes the note too: a writer that becomes a reader and then a writer again must not mistake the
        // reader's files for its own.
        let note = CacheNote.take(from: configuration.directory)
        switch configuration.mode {
        case .writer: return try attachWriter(note, progress: progress)
        case .local(let fixed): return try attachLocal(at: fixed ?? lsn, progress: progress)
        }
    }

    /// Makes `isDetached` true after any detach, although the next attach may not reuse that cache.
    package static func noteDetach(in directory: String) { CacheNote.leaveEmpty(in: directory) }

    /// Whether a driver has detached in an instance's directory, and none has attached since.
    package static func isDetached(in directory: String) -> Bool { CacheNote.exists(in: directory) }

    /// Makes the next attach in an instance's directory discard the cache.
    package static func disownCache(in directory: String) { _ = CacheNote.take(from: directory) }

    /// Finds the end of a log that has no writer, as its next writer would, so that the nodes know what is durable.
    /// Then detaches.
    ///
    /// - Parameter goesOn: polled before each claim and while waiting, to avoid fencing a writer that has started since
    package func recoverAndDetach(while goesOn: () -> Bool) throws -> LSN {
        defer { detach() }
        return try recover(while: goesOn) { _ in }.vdl
    }

    /// The current end of the log, which may not be durable yet. Everything durable before the call is at or below it,
    /// and everything written after the call returns is above it.
    package func newestEnd() throws -> LSN { try survey(for: nil).end }

    func attachWriter(_ note: CacheNote?, progress: (String) -> Void) throws -> Attachment {
        let recovered = try recover(progress: progress)
        let required = Dictionary(uniqueKeysWithValues: recovered.groups.map { ($0.group, $0.end) })
        let namespace = try readNamespace(at: recovered.vdl, required: required, recovered: recovered)
        core.withLock { core in
            core.requiredSCLs = required
            core.becomeWriter(recovered, allocationLimit: configuration.allocationLimit)
            let filling = recovered.groups.last?.group ?? .namespace
            core.builder = BatchBuilder(
                epoch: recovered.epoch, position: recovered.start, namespace: namespace,
                chunkBytes: configuration.chunkBytes, fill: filling,
                fillBytes: namespace.contentBytes(chunkBytes: configuration.chunkBytes)[filling] ?? 0)
            core.isGroupPending = false
        }
        let warm = kept(note, namespace)
        let attachment = try warm ?? layOutCache(namespace)
        try core.withLock { core throws(DriverError) in
            try core.noteAttached()
            core.prefetch = PrefetchPlan(budget: warm == nil ? prefetchBudget : 0)
        }
        startServing()
        startKeeper()
        return attachment
    }

    /// Reuses the cache from the last detach if it still matches the volume.
    private func kept(_ note: CacheNote?, _ namespace: Namespace) -> Attachment? {
        let vdl = core.withLock { $0.vdl }
        guard let note, note == CacheNote(configuration, vdl: vdl, absent: note.absent, written: note.written) else {
            return nil
        }
        return kept(namespace, inDoubt: [], note: note)
    }

    /// Creates a fresh ring over the existing cache. Nil on failure.
    func kept(_ namespace: Namespace, inDoubt: [InDoubt], note: CacheNote? = nil) -> Attachment? {
        do {
            let attachment = try reuseCache(namespace, inDoubt: inDoubt, note: note)
            logger.info("reusing the local cache", metadata: ["vdl": "\(attachment.vdl)"])
            return attachment
        } catch {
            logger.notice("cannot reuse the local cache", metadata: ["reason": "\(error)"])
            return nil
        }
    }

    private func attachLocal(at lsn: LSN?, progress: (String) -> Void) throws -> Attachment {
        progress("querying the storage nodes")
        let vdl = try survey(for: lsn).vdl
        let at = lsn ?? vdl
        guard at <= vdl else { throw DriverError("LSN \(at) is beyond the volume's durable LSN \(vdl)") }
        let required = try ends(at: at)
        core.withLock { core in
            core.requiredSCLs = required
            core.vdl = at
        }
        try takePin(at: at)
        // Laying out many files can outlast the lease, and the pump, which renews it, is not running yet.
        let renewal = Renewal("lease", every: .seconds(1)) { [self] in renewPin() }
        defer { renewal.end() }
        let namespace = try readNamespace(at: at, required: required, recovered: nil)
        core.withLock { core in
            core.view = (at, namespace)
            core.counterparts = Counterparts(lastMounted: namespace.maximumFileID)
        }
        let attachment = try layOutCache(namespace)
        try core.withLock { core throws(DriverError) in try core.noteAttached() }
        startServing()
        startKeeper()
        return attachment
    }

    /// Queries the nodes without claiming an epoch, for mounts, which write nothing to the volume.
    ///
    /// Retries for a while, to allow for new connections and for nodes that have not yet learned the newest durable
    /// LSN.
    private func survey(for lsn: LSN?) throws -> (vdl: LSN, end: LSN) {
        let started = bx_monotonic_ns()
        var known = transport.nodes.count
        while true {
            let (vdl, end, answers, members) = surveyOnce(enough: Membership.witnesses(among: known))
            known = max(known, members)
            let missing = Membership.witnesses(among: members) - answers
            let elapsed = bx_monotonic_ns() - started
            if let failure = core.withLock({ $0.failure }) { throw DriverError(failure) }
            if missing <= 0 {
                if vdl >= lsn ?? .zero || elapsed > Self.durableLSNWaitNanoseconds { return (vdl, end) }
            } else if Duration.nanoseconds(elapsed) > configuration.surveyPatience {
                throw DriverError("too few nodes with a copy answer; a mount needs \(missing) more")
            }
            usleep(50_000)
        }
    }

    /// Looks at group 0, which has a part of every batch.
    /// - Parameter enough: after this many answers, hung nodes are ignored
    /// - Returns: the newest LSN that a node both holds and knows to be durable; the end of the longest log, durable or
    ///   not; and how many members have answered, of how many
    private func surveyOnce(enough: Int) -> (vdl: LSN, end: LSN, answers: Int, members: Int) {
        let nodes = transport.nodes
        func read(_ node: NodeID, _ answer: ByteBuffer) throws -> NodeStatus.Segment {
            let status = try StorageInventory(decoding: answer).nodes.first { $0.node == node && $0.state == .up }
            let segment = status?.segments.first {
                $0.volume == configuration.volume.description && $0.group == GroupID.namespace.value
            }
            // A node that has lost its disk is no witness, nor is one that has yet to join.
            guard let segment, segment.isMember else { throw DriverError("\(node) is not up, or has no copy") }
            return segment
        }
        let found = transport.answers(
            from: nodes, enough: enough, atOnce: nodes.count,
            to: { _ in .inventory(namespaceOf: configuration.volume) }, read: read)
        var (vdl, end) = (LSN.zero, LSN.zero)
        for segment in found.good {
            vdl = max(vdl, LSN(min(segment.scl, segment.vdl)))
            end = max(end, LSN(segment.scl))
        }
        // Vacancies count, because they may have been filled unknown to these nodes.
        let members = max(Set(found.good.flatMap(\.sets).joined()).count, Membership.copies)
        return (vdl, end, found.good.count, members)
    }
}

extension VolumeDriver.Core {
    /// - Throws: if the driver has been abandoned in the meantime
    fileprivate mutating func noteAttached() throws(DriverError) {
        if let failure { throw DriverError(failure) }
        phase = .attached
    }
}
