// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Foundation
internal import Glibc
internal import Keyring
internal import Logging
internal import Synchronization
internal import VolumeDriver
internal import VolumeModel

/// Giving a cluster another volume, for a backtrack or an upgrade.
///
/// The cluster is paused, and one transaction switches it to the new volume and unpauses it. After a crash before that
/// transaction, the cluster resumes unchanged. After a later crash, it starts like a freshly cloned or restored cluster.
extension Supervisor {
    /// Allows for clean shutdowns, so that the old volume has every acknowledged write for a later backtrack into it.
    private static let stopLimit: Duration = .seconds(100)
    /// Readers hold nothing durable, so one that hangs must not keep the cluster down.
    private static let readerStopLimit: Duration = .seconds(3)

    /// A request that is exchanging a cluster's volume.
    struct Turn {
        var request: String
        /// What the status shows while the engines are stopped.
        var condition: StatusReport.Condition
    }

    /// Allows one exchange per cluster at a time. A retry of the running request waits for it.
    func awaitTurn(of request: String, in cluster: String, as condition: StatusReport.Condition) throws {
        while let other = claimTurn(of: request, in: cluster, as: condition) {
            guard other.request == request, !isEnding else {
                throw RegionError(
                    "\(cluster) is already \(other.condition.rawValue)",
                    remedy: "wait until `borealis status` says available")
            }
            usleep(50_000)
        }
    }

    /// - Returns: nil if the request now has the turn, else the one that has it
    func claimTurn(of request: String, in cluster: String, as condition: StatusReport.Condition) -> Turn? {
        memory.withLock { memory in
            if let other = memory.exchanging[cluster] { return other }
            memory.exchanging[cluster] = Turn(request: request, condition: condition)
            return nil
        }
    }

    /// - Parameter changed: what is about to happen to the cluster, such as `backtracked`
    func checkStandsAlone(_ cluster: ClusterRecord, toBe changed: String) throws {
        guard try setup.globalPart(of: cluster)?.standsAlone == false else { return }
        throw RegionError(
            "\(cluster.id) is in a global cluster, and the copies in other regions would not be \(changed) with it",
            remedy: "remove it from the global cluster first: `aws rds remove-from-global-cluster`")
    }

    /// For a volume that is created only after the engines have stopped, which they should not do in vain.
    ///
    /// - Returns: the six nodes that it belongs on
    func checkNodes(of cluster: ClusterRecord) throws -> [NodeID] {
        let (reader, nodes) = (try setup.reader(of: cluster.volume), try setup.metadata.nodes().placement)
        defer { reader.close() }
        _ = try waitForNodes(nodes, reader) { _ in }
        return nodes
    }

    /// Restarts a cluster on another volume. If this throws, the cluster keeps the one that it has.
    ///
    /// - Parameters:
    ///   - nodes: the six nodes that the new volume belongs on
    ///   - decide: called while the engines are stopped
    func exchangeVolume(of cluster: ClusterRecord, on nodes: [NodeID], _ decide: () throws -> VolumeExchange) throws {
        let id = cluster.id
        let earliest = try backups.earliestBacktrack(of: cluster)
        if let writer = cluster.writer { settle(writer) }
        // The cluster cannot be resumed while it is in `pausing`.
        waitUntil { memory.withLock { $0.pausing.insert(id).inserted } }
        do {
            defer {
                memory.withLock { memory in
                    // The downtime is not idle time.
                    memory.settled[id] = nil
                    memory.pausing.remove(id)
                }
            }
            // If the cluster is already paused, a command that resumes it would deadlock with this thread.
            guard try !self.cluster(id).isPaused else { throw Self.changed(id) }
            let contact = try contactWithWriter(of: cluster)
            try stopEngines(of: cluster, nodes)
            // A request to stop can fail some seconds before contact counts as lost.
            guard try !hostReportsWriter(of: cluster), try contactWithWriter(of: cluster) == contact else {
                throw Self.changed(id)
            }
            var exchange = try decide()
            exchange.earliest = earliest
            try setup.saveFirstGroup(exchange.volume.id)
            CrashPoint.pass("exchange-stopped")
            // A node replacement that has begun meanwhile may not know of the new volume.
            guard try setup.metadata.nodes().placement == nodes, try setup.metadata.exchange(exchange) else {
                throw Self.changed(id)
            }
        } catch {
            // If this fails too, the next client connection resumes the cluster.
            _ = try? resume(id)
            throw error
        }
        CrashPoint.pass("exchange-decided")
        // The exchange stands even if this fails, and missing instances are started later.
        do { try startInstances(of: id) } catch {
            logger.error("cannot start a cluster's instances", metadata: ["cluster": "\(id)", "error": "\(error)"])
        }
    }

    /// Whether an exchange has paused the cluster. It unpauses the cluster whether it succeeds or fails.
    func isStoppedForExchange(_ id: String) throws -> Bool {
        guard memory.withLock({ $0.exchanging[id] != nil && $0.pausing.contains(id) }) else { return false }
        return try cluster(id).isPaused
    }

    /// A writer on an unreachable machine cannot be stopped, and may go on acknowledging commits on the old volume.
    /// Fencing is not enough, because a writer that hears of no successor takes its volume back.
    ///
    /// - Returns: its machine's `contact`; nil if there is no `remoteWriter`
    private func contactWithWriter(of cluster: ClusterRecord) throws -> Int? {
        guard let (writer, host) = try remoteWriter(of: cluster) else { return nil }
        guard let contact = host.contact else {
            throw RegionError(
                "the writer of \(cluster.id) is in zone \(writer.zone), which is unreachable",
                remedy: "wait for that machine, or fail over to an instance on another")
        }
        return contact
    }

    /// Whether another machine's latest report has the writer running.
    private func hostReportsWriter(of cluster: ClusterRecord) throws -> Bool {
        guard let (writer, host) = try remoteWriter(of: cluster) else { return false }
        return host.process(RoleKind.instance.role(writer.id))?.pid != nil
    }

    /// Nil if the writer is on this machine, or if the volume has no commits.
    private func remoteWriter(of cluster: ClusterRecord) throws -> (InstanceRecord, RemoteMachine)? {
        guard cluster.state == .available, let writer = try setup.metadata.instance(cluster.writer) else { return nil }
        return hosts[writer.zone].map { (writer, $0) }
    }

    private static func changed(_ id: String) -> RegionError {
        RegionError("\(id) or its storage nodes have just changed", remedy: "try again when it is available")
    }

    private func stopEngines(of cluster: ClusterRecord, _ nodes: [NodeID]) throws {
        let records = try exclusively {
            let isDecided = try failoverLock.withLock { _ in
                let now = try self.cluster(cluster.id)
                // A failover cannot complete on a volume that never becomes usable.
                let isFailingOver = now.pendingFailover != nil && now.state == .available
                return try now.writer == cluster.writer && !isFailingOver
                    && setup.metadata.nodes().placement == nodes
                    && setup.metadata.setPaused(true, cluster: cluster.id)
            }
            guard isDecided else { throw Self.changed(cluster.id) }
            let records = try setup.metadata.instances(of: cluster.id).filter(\.isRunning)
            try setup.saveRoles()
            for record in records { try release(record.id) }
            return records
        }
        let limit = ContinuousClock.now + Self.stopLimit
        let readers = records.map(\.id).filter { $0 != cluster.writer }
        waitUntil(timeout: Self.readerStopLimit) { readers.allSatisfy { hasEnded($0) } }
        for id in readers where !hasEnded(id) { killReader(id) }
        while !records.allSatisfy({ hasEnded($0.id) }) {
            guard ContinuousClock.now < limit, !isEnding else {
                throw RegionError("the engines of \(cluster.id) did not stop", remedy: "see `borealis status`")
            }
            usleep(10_000)
        }
    }

    /// For an instance that has been released. Best effort.
    private func killReader(_ id: String) {
        switch setup.layout {
        case .compact:
            let request = AdminRequest(.release, instance: id, release: Release(milliseconds: 0, part: .reader))
            _ = try? client(ofInstance: id).send(request, timeoutSeconds: 5)
        case .zones: keeper(ofRole: RoleKind.instance.role(id))?.signal(SIGKILL)
        }
    }
}
