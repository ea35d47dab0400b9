// SPDX-License-Identifier: Apache-2.0

internal import Backup
internal import Engines
internal import Foundation
internal import Keyring
internal import ObjectStore
internal import Synchronization
internal import VolumeModel

/// What can be restored.
extension Backups {
    /// - Parameter isFresh: read the object store, including other regions' backups; if false, answer immediately from
    ///   the cache
    func report(isFresh: Bool) throws -> BackupReport {
        // Read pending snapshots first, so that one that completes now appears in both lists rather than neither.
        let requests = state.withLock { $0.requests }
        if isFresh { try readSnapshots(skippingDamaged: true) }
        let (listed, damaged) = state.withLock { ($0.snapshots, $0.damagedSnapshots) }
        guard let snapshots = listed else { throw unread }
        var damage = damaged.sorted { $0.key < $1.key }.map { BackupReport.Damage(snapshot: $0, problem: "\($1)") }
        // One volume's damaged document must not hide the others.
        func unlessDamaged<Value>(_ read: () throws -> Value?) throws -> Value? {
            do { return try read() } catch let error as ObjectStoreError where error.isDamage {
                damage.append(BackupReport.Damage(snapshot: nil, problem: "\(error)"))
                return nil
            }
        }
        var clusters = try setup.metadata.clusters().map { record in
            let cluster = try setup.metadata.onLastWrittenVolume(record)
            let known = self.known(cluster.volume)
            let points = try isFresh ? unlessDamaged { try self.points(of: cluster.volume) } ?? [] : known.points
            var report = BackupReport.Cluster(
                cluster: cluster.id, volume: "\(cluster.volume)", engine: cluster.engine.rawValue, isLive: true, points,
                days: cluster.backupDays,
                reason: known.running > 0
                    ? "a backup is under way, \(known.sentBytes >> 20) MB so far" : known.trouble)
            if cluster.state != .available, cluster.backupDays > 0, report.reason == nil {
                report.reason = "backups start once an instance has filled its volume"
            }
            report.apiName = record.apiName
            report.backtrackFrom = try earliestBacktrack(of: record).map { Double($0) / 1_000_000 }
            return report
        }
        if isFresh {
            let (live, former) = (Set(clusters.map(\.volume)), try setup.metadata.formerVolumes())
            clusters += try catalog.volumes().filter { !live.contains("\($0)") }
                .compactMap { volume in try unlessDamaged { try report(ofOther: volume, former) } }
        }
        let foreignNames = try foreign(among: Array(snapshots.values))
        let made = snapshots.values.map { BackupReport.Snapshot($0, isForeign: foreignNames.contains($0.name)) }
        return BackupReport(
            store: store.address, clusters: clusters,
            snapshots: made + requests.filter { snapshots[$0.key] == nil }.map { BackupReport.Snapshot($0, $1) },
            damage: damage.isEmpty ? nil : damage)
    }

    /// The start of a cluster's backtrack window, in microseconds since 1970; nil if unknown. The window excludes
    /// moments at which a backtrack was in progress.
    func earliestBacktrack(of cluster: ClusterRecord) throws -> UInt64? {
        guard cluster.state == .available, let known = state.withLock({ $0.volumes[cluster.volume] }),
            known.end > .zero
        else { return nil }
        let former = try setup.metadata.earliestKept(of: cluster)
        if known.end.value < cluster.start + Self.historyBytes { return former ?? cluster.since }
        // The storage nodes have merged away part of this volume's history, but not that of the former one.
        return RestorePoint.earliest(known.points).map { min($0, former ?? $0) }
    }

    /// The backups of a volume that has no cluster in this region; nil if there are none.
    private func report(ofOther volume: VolumeID, _ former: [FormerVolume]) throws -> BackupReport.Cluster? {
        let points = try points(of: volume)
        guard let note = try catalog.note(of: volume), !points.isEmpty else { return nil }
        var report = BackupReport.Cluster(
            cluster: note.cluster, volume: "\(volume)", engine: note.engine, isLive: false, points,
            days: former.first { $0.id == volume && $0.isKept }?.backupDays ?? 0, reason: nil)
        report.apiName = note.apiName
        return report
    }
}

extension BackupReport.Cluster {
    fileprivate init(
        cluster: String, volume: String, engine: String, isLive: Bool, _ points: [RestorePoint], days: Int,
        reason: String?
    ) {
        self.init(
            cluster: cluster, volume: volume, engine: engine, isLive: isLive,
            earliest: RestorePoint.earliest(points).map { Double($0) / 1_000_000 },
            latest: points.last.map { Double($0.time) / 1_000_000 }, bytes: points.last?.bytes ?? 0, days: days,
            reason: reason)
    }
}

extension BackupReport.Snapshot {
    fileprivate init(_ snapshot: Snapshot, isForeign: Bool) {
        self.init(
            name: snapshot.name, cluster: snapshot.cluster.cluster, volume: snapshot.volume,
            engine: snapshot.cluster.engine, port: snapshot.cluster.port, superuser: snapshot.cluster.superuser,
            state: .available, time: Double(snapshot.time) / 1_000_000, bytes: snapshot.bytes,
            masterKey: snapshot.cluster.dataKey.customerKey, majorVersion: snapshot.cluster.majorVersion,
            isForeign: isForeign ? true : nil)
    }

    fileprivate init(_ name: String, _ request: Backups.SnapshotRequest) {
        self.init(
            name: name, cluster: request.cluster.id, volume: "\(request.cluster.volume)",
            engine: request.cluster.engine.rawValue, port: request.cluster.port, superuser: request.cluster.superuser,
            state: .creating, time: request.asked.timeIntervalSince1970, bytes: 0, reason: request.trouble)
    }
}
