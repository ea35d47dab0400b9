// SPDX-License-Identifier: Apache-2.0

internal import Backup
internal import Engines
internal import Foundation
internal import Keyring
internal import Logging
internal import Synchronization
internal import VolumeDriver
internal import VolumeModel

/// Backtrack: rewinding a cluster to an earlier time, in place.
///
/// While the cluster keeps running, its earlier state becomes a new volume: a clone at an older LSN or, if the storage
/// nodes have merged that history away, a volume that the writer fills from a backup. The cluster then restarts on
/// it (`Supervisor+Exchange`).
extension Supervisor {
    /// The cluster's next volume. It is marked unfinished, so that it is removed unless the cluster switches to it.
    private struct Content {
        var volume: VolumeRecord
        var origin: RestoreSource?
        var nodes: [NodeID]
    }

    /// Returns once the cluster has its new volume. The status shows when it accepts connections.
    ///
    /// - Parameter emit: receives progress messages
    func goBack(_ id: String, _ request: BacktrackRequest, emit: (AdminReply) -> Bool) throws -> BacktrackReport {
        try awaitTurn(of: request.id, in: id, as: .backtracking)
        defer { memory.withLock { $0.exchanging[id] = nil } }
        if let known = try setup.metadata.backtracks(of: id).first(where: { $0.id == request.id }) {
            return BacktrackReport(volume: "\(try cluster(id).volume)", time: Double(known.moment) / 1_000_000)
        }
        try checkWriteQuorum(of: id, emit: emit)
        try awaken(id)
        let cluster = try cluster(id)
        try checkStandsAlone(cluster, toBe: "backtracked")
        // An unfinished volume is discarded. That of a reseed's fallback has commits, and no earlier volume has them.
        if try setup.metadata.beforeExchange(cluster) == nil { try cluster.checkIsFilled() }
        try backups.checkNoSnapshotIsRetried(of: id)
        var upgrade = cluster.pendingUpgrade
        upgrade?.failure = "it was backtracked during the upgrade"
        return try rewind(cluster, request, ending: upgrade, emit: emit)
    }

    /// The caller has the cluster's turn.
    ///
    /// - Parameter upgrade: the upgrade that this abandons, with the reason
    @discardableResult
    func rewind(
        _ cluster: ClusterRecord, _ request: BacktrackRequest, ending upgrade: UpgradeRecord?,
        emit: (AdminReply) -> Bool
    ) throws -> BacktrackReport {
        let (moment, span) = try destination(of: request, for: cluster)
        try checkHasWriter(cluster)
        if let version = try setup.installed(cluster.engine, span.majorVersion).majorVersion,
            version != cluster.majorVersion, upgrade == nil
        {
            try checkCanRun(cluster, as: version)
        }
        let content = try content(of: cluster, at: moment, span, emit: emit)
        defer { giveUp(content.volume) }
        _ = emit(.progress("restarting \(cluster.id) at the target time"))
        var exchange = VolumeExchange(
            cluster: cluster, volume: content.volume, origin: content.origin, id: request.id, moment: moment)
        exchange.majorVersion = span.majorVersion
        exchange.upgrade = upgrade
        if request.time == nil { exchange.upgrade?.volume = "\(content.volume.id)" }
        try exchangeVolume(of: cluster, on: content.nodes) {
            // Finding the content can take minutes, in which another region may have joined.
            if upgrade == nil { try checkStandsAlone(self.cluster(cluster.id), toBe: "backtracked") }
            return exchange
        }
        logger.notice(
            "backtracking a cluster",
            metadata: ["cluster": "\(cluster.id)", "to": "\(Date(microseconds: moment).formatted(.iso8601))"])
        return BacktrackReport(volume: "\(content.volume.id)", time: Double(moment) / 1_000_000)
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
        let (volumes, current) = (try setup.metadata.volumes(), try setup.metadata.volume(of: cluster))
        let masterKey = current.dataKey.masterKey
        // A former volume that is still moving to a new node is waited for, since its backups lack its last commits.
        let isKept = try span.until == nil || keptVolumes().contains(span.volume)
        if isKept, let source = volumes.first(where: { $0.id == span.volume }) {
            let end = try backups.durableEnd(of: source.id, told: span.until == nil ? durableEnd(of: cluster) : .zero)
            do {
                let (volume, nodes) = try share(source, of: cluster.id, under: masterKey, emit: emit) { reader, nodes in
                    try Self.place(of: moment, in: span, reader, nodes, end: end)
                }
                return Content(volume: volume, nodes: nodes)
            } catch is MergedAway {}
        }
        _ = emit(.progress("that time is only in the backups: restoring all of \(cluster.id) from them"))
        // The backup may be in a local directory, or in a bucket whose credentials only this machine has.
        let zone = try setup.metadata.instance(cluster.writer)?.zone
        guard zone.flatMap(setup.host(ofZone:)) == nil else {
            throw RegionError(
                "the writer is on another machine, which has no backups",
                remedy: "fail over to an instance on this one, or create a new cluster with `borealis backup restore`")
        }
        let request = RestoreRequest(source: "\(span.volume)", time: Double(moment) / 1_000_000)
        let origin = try waitingForObjectStore { try backups.origin(of: request, durableEnd) }
        // The cluster is about to stop, and would stay down.
        let point = try waitingForObjectStore { try backups.wholePoint(of: origin.source) }
        if cluster.state == .available { try checkRoom(toRestore: point) }
        let nodes = try checkNodes(of: cluster)
        let volume = try setup.newVolume(groupBytes: current.groupBytes, under: masterKey)
        try setup.metadata.begin(volume)
        do { try tellKey(of: volume) } catch {
            giveUp(volume)
            throw error
        }
        return Content(volume: volume, origin: origin.source, nodes: nodes)
    }

    /// A restore stages one protection group at a time on this machine, and each node stores up to the whole backup.
    private func checkRoom(toRestore point: RestorePoint) throws {
        let nodes = try setup.metadata.nodes().filter { $0.state == .member && hosts[$0.id.zoneName] == nil }
        var needs = nodes.map { (path: $0.directory ?? directory.storage($0.role), bytes: point.bytes) }
        needs.insert((directory.instances, point.groups.map(\.bytes).max() ?? 0), at: 0)
        let rooms = needs.compactMap { need in DiskRoom(need.path).map { (need: need, room: $0) } }
        var checked: Set<UInt64> = []
        for ((path, _), room) in rooms where checked.insert(room.device).inserted {
            let bytes = rooms.filter { $0.room.device == room.device }.map(\.need.bytes).reduce(0, +)
            guard try setup.canMakeRoom(for: bytes, in: room) else {
                throw RegionError(
                    "restoring that time takes up to \(bytes >> 20) MB, which the disk of \(path) cannot spare",
                    remedy: "free up space, or choose a later time")
            }
        }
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
        if reader.isMergedAway(tail.lsn, on: nodes) { throw MergedAway() }
        return tail
    }
}
