// SPDX-License-Identifier: Apache-2.0

internal import Backup
internal import Engines
internal import Foundation
internal import Glibc
internal import Keyring
internal import Logging
internal import Synchronization
internal import VolumeDriver
internal import VolumeModel

/// Backtrack: rewinding a cluster to an earlier time, in place.
///
/// While the cluster keeps running, its earlier state becomes a new volume: a clone at an older LSN or, if the storage
/// nodes have merged that history away, a volume that the writer fills from a backup. The cluster is then paused, and
/// one transaction switches it to the new volume and unpauses it. After a crash before that transaction, the cluster
/// resumes unchanged. After a later crash, it starts like a freshly cloned or restored cluster.
extension Supervisor {
    /// Allows for clean shutdowns, so that the old volume has every acknowledged write for a later backtrack into it.
    private static let stopLimit: Duration = .seconds(100)

    /// The cluster's next volume. It is marked unfinished, so that it is removed unless the cluster switches to it.
    private struct Content {
        var volume: VolumeRecord
        var origin: RestoreSource?
        /// Where its own log begins.
        var start = LSN.zero
        var nodes: [NodeID]
    }

    /// Returns once the cluster has its new volume. The status shows when it accepts connections.
    ///
    /// - Parameter emit: receives progress messages
    func goBack(_ command: ClusterCommand, emit: (AdminReply) -> Bool) throws -> BacktrackReport {
        let id = try clusterID(command.cluster)
        guard let request = command.backtrack else {
            throw RegionError("the request has no target time", remedy: "use the same borealis version on both sides")
        }
        try awaitTurn(of: request, in: id)
        defer { memory.withLock { $0.goingBack[id] = nil } }
        if let known = try setup.metadata.backtracks(of: id).first(where: { $0.id == request.id }) {
            return BacktrackReport(volume: "\(try cluster(id).volume)", time: Double(known.moment) / 1_000_000)
        }
        try awaken(id)
        let cluster = try cluster(id)
        if let part = try setup.globalPart(of: cluster), !part.isPrimary || part.isShared {
            throw RegionError(
                "\(id) is in a global cluster, and the copies in other regions would not be backtracked with it",
                remedy: "remove it from the global cluster first: `aws rds remove-from-global-cluster`")
        }
        let (moment, span) = try destination(of: request, for: cluster)
        guard try setup.metadata.instances().contains(where: { $0.id == cluster.writer && $0.isRunning }) else {
            throw RegionError("\(id) is stopped, or has no instance", remedy: "start it first")
        }
        let content = try content(of: cluster, at: moment, span, emit: emit)
        defer { giveUp(content.volume) }
        _ = emit(.progress("restarting \(id) at the target time"))
        var exchange = VolumeExchange(
            cluster: cluster, volume: content.volume, origin: content.origin, id: request.id, moment: moment)
        exchange.start = content.start
        exchange.earliest = try backups.earliestBacktrack(of: cluster)
        try perform(exchange, on: content.nodes)
        return BacktrackReport(volume: "\(content.volume.id)", time: Double(moment) / 1_000_000)
    }

    private func cluster(_ id: String) throws -> ClusterRecord {
        guard let found = try setup.metadata.clusters().first(where: { $0.id == id }) else {
            throw RegionError("there is no cluster \(id)", remedy: "see `borealis status`")
        }
        return found
    }

    /// Allows one backtrack per cluster at a time. A retry of the running request waits for it.
    private func awaitTurn(of request: BacktrackRequest, in cluster: String) throws {
        while true {
            let other = memory.withLock { memory -> String? in
                if let other = memory.goingBack[cluster] { return other }
                memory.goingBack[cluster] = request.id
                return nil
            }
            guard let other else { return }
            guard other == request.id, !isEnding else {
                throw RegionError(
                    "\(cluster) is already backtracking", remedy: "wait until `borealis status` says available")
            }
            usleep(50_000)
        }
    }

    /// The target time, and the volume that the cluster used then.
    private func destination(of request: BacktrackRequest, for cluster: ClusterRecord) throws -> (UInt64, VolumeSpan) {
        let history = try setup.metadata.history(of: cluster)
        guard let time = request.time else {
            guard let last = history.last(where: { $0.until != nil }), let end = last.until else {
                throw RegionError("\(cluster.id) has not been backtracked", remedy: "specify a time with --to")
            }
            return (end, last)
        }
        let moment = try Backups.pastMoment(time)
        guard let span = history.last(where: { $0.contains(moment) }) else {
            let since = history.first.map { Date(microseconds: $0.since).formatted(.iso8601) } ?? "now"
            throw RegionError(
                "\(cluster.id) was not in service at that time", remedy: "choose another time after \(since)")
        }
        return (moment, span)
    }

    // MARK: - The new volume

    private func content(
        of cluster: ClusterRecord, at moment: UInt64, _ span: VolumeSpan, emit: (AdminReply) -> Bool
    ) throws -> Content {
        let volumes = try setup.metadata.volumes()
        guard let current = volumes.first(where: { $0.id == cluster.volume }) else {
            throw RegionError("the metadata is incomplete", remedy: "restore it from a backup")
        }
        let masterKey = current.dataKey.masterKey
        try checkKeys([masterKey])
        if let source = volumes.first(where: { $0.id == span.volume }), try isOnCurrentNodes(span) {
            let end = try backups.durableEnd(of: source.id, told: span.until == nil ? durableEnd(of: cluster) : .zero)
            do {
                var start = LSN.zero
                let (volume, nodes) = try share(source, of: cluster.id, under: masterKey, emit: emit) { reader, nodes in
                    let tail = try Self.place(of: moment, in: span, reader, nodes, end: end)
                    start = tail.lsn
                    return tail
                }
                return Content(volume: volume, start: start, nodes: nodes)
            } catch is MergedAway {}
        }
        _ = emit(.progress("that time is only in the backups: restoring all of \(cluster.id) from them"))
        // The backup may be in a local directory, or in a bucket whose credentials only this machine has.
        let zone = try setup.metadata.instances().first { $0.id == cluster.writer }?.zone
        guard zone.flatMap(setup.host(ofZone:)) == nil else {
            throw RegionError(
                "the writer is on another machine, which has no backups",
                remedy: "fail over to an instance on this one, or create a new cluster with `borealis backup restore`")
        }
        let request = RestoreRequest(source: "\(span.volume)", time: Double(moment) / 1_000_000)
        let origin = try waitingForObjectStore { try backups.origin(of: request, durableEnd) }
        // Check the nodes now: the writer creates the volume only after the cluster has given up its current one.
        let (reader, nodes) = (try setup.reader(of: cluster.volume), try setup.metadata.nodes().placement)
        defer { reader.close() }
        try waitForNodes(nodes, reader) { _ in }
        let volume = try setup.newVolume(groupBytes: current.groupBytes, under: masterKey)
        try setup.metadata.begin(volume)
        do { try tellKey(of: volume) } catch {
            giveUp(volume)
            throw error
        }
        return Content(volume: volume, origin: origin.source, nodes: nodes)
    }

    /// Whether the volume still exists, and has missed no replacement of a node.
    private func isOnCurrentNodes(_ span: VolumeSpan) throws -> Bool {
        guard span.until != nil else { return true }
        let nodes = Set(try setup.metadata.nodes().placement)
        return try !setup.metadata.removedVolumes().contains(span.volume)
            && setup.metadata.groups(of: span.volume).allSatisfy { nodes.isSuperset(of: $0.membership.nodes) }
    }

    /// - Parameter end: an LSN known to be durable
    private static func place(
        of moment: UInt64, in span: VolumeSpan, _ reader: VolumeReader, _ nodes: [NodeID], end: LSN
    ) throws -> VolumeTail {
        var (tail, timeline) = try reader.history(reaching: end)
        if moment != span.until {
            guard let lsn = timeline.place(of: moment, before: tail.lsn) else { throw MergedAway() }
            tail.lsn = lsn
        }
        guard reader.isReadable(at: tail.lsn, on: nodes) else { throw MergedAway() }
        return tail
    }

    // MARK: - The exchange

    private func perform(_ exchange: VolumeExchange, on nodes: [NodeID]) throws {
        let id = exchange.cluster.id
        try setup.saveFirstGroup(exchange.volume.id)
        if let writer = exchange.cluster.writer { settle(writer) }
        // The cluster cannot be resumed while it is in `pausing`.
        waitUntil { memory.withLock { $0.pausing.insert(id).inserted } }
        do {
            defer { memory.withLock { _ = $0.pausing.remove(id) } }
            // If the cluster is already paused, a command that resumes it would deadlock with this thread.
            guard try !cluster(id).isPaused else { throw Self.changed(id) }
            try stopEngines(of: exchange.cluster, nodes)
            CrashPoint.pass("backtrack-stopped")
            // A node replacement that has begun meanwhile may not know of the new volume.
            guard try setup.metadata.nodes().placement == nodes, try setup.metadata.exchange(exchange) else {
                throw Self.changed(id)
            }
        } catch {
            // If this fails too, the next client connection resumes the cluster.
            _ = try? resume(id)
            throw error
        }
        CrashPoint.pass("backtrack-decided")
        logger.notice(
            "backtracking a cluster",
            metadata: ["cluster": "\(id)", "to": "\(Date(microseconds: exchange.moment).formatted(.iso8601))"])
        try startInstances(of: id)
    }

    /// Whether a backtrack has paused the cluster. It unpauses the cluster whether it succeeds or fails.
    func isStoppedForBacktrack(_ id: String) throws -> Bool {
        guard memory.withLock({ $0.goingBack[id] != nil && $0.pausing.contains(id) }) else { return false }
        return try cluster(id).isPaused
    }

    private static func changed(_ id: String) -> RegionError {
        RegionError("\(id) or its storage nodes have just changed", remedy: "try again when it is available")
    }

    private func stopEngines(of cluster: ClusterRecord, _ nodes: [NodeID]) throws {
        let records = try commandLock.withLock { _ in
            let isDecided = try failing.withLock { _ in
                let now = try self.cluster(cluster.id)
                return try now.writer == cluster.writer && now.failover?.isComplete != false
                    && setup.metadata.nodes().placement == nodes
                    && setup.metadata.setPaused(true, cluster: cluster.id)
            }
            guard isDecided else { throw Self.changed(cluster.id) }
            let records = try setup.metadata.instances().filter { $0.cluster == cluster.id && $0.isRunning }
            try setup.saveRoles()
            for record in records { try release(record.id) }
            return records
        }
        let limit = ContinuousClock.now + Self.stopLimit
        while !records.allSatisfy({ hasEnded($0.id) }) {
            guard ContinuousClock.now < limit, !isEnding else {
                throw RegionError("the engines of \(cluster.id) did not stop", remedy: "see `borealis status`")
            }
            usleep(10_000)
        }
    }

    private func hasEnded(_ instance: String) -> Bool {
        heard(of: instance) == nil
            && (setup.layout == .compact || !keepers.contains { $0.role == "instance-\(instance)" })
    }
}
