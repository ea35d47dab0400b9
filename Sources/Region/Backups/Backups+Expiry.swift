// SPDX-License-Identifier: Apache-2.0

internal import Backup
internal import Files
internal import Keyring
internal import Logging
internal import Synchronization
internal import VolumeModel

/// Removing backups that are no longer needed.
///
/// A restore point must not be removed just as a snapshot or a new cluster is about to refer to it. Removals are
/// therefore decided under the same lock that `pin` takes.
extension Backups {
    /// The pause after backups were removed for lack of space, so that they do not refill the disk over and over.
    private static let pauseWithoutRoom: Duration = .seconds(3600)
    /// How long a cluster's cleanup waits for its backup to end. The other clusters' cleanups wait too.
    private static let backupPatience: Duration = .seconds(60)

    /// Pins a restore point that the caller is about to refer to. Returns false if it is gone or being removed.
    func pin(_ lsn: UInt64, of volume: VolumeID) throws -> Bool {
        let isDoomed = update(volume) { known in
            guard !known.doomed.contains(lsn) else { return true }
            known.pin(lsn)
            return false
        }
        return try !isDoomed && catalog.point(lsn, of: volume) != nil
    }

    /// Unpins a restore point once the reference to it is saved or abandoned.
    func unpin(_ lsn: UInt64, of volume: VolumeID) {
        state.withLock { state in
            guard let index = state.volumes[volume]?.pins.firstIndex(where: { $0.lsn == lsn }) else { return }
            state.volumes[volume]?.pins.remove(at: index)
        }
    }

    /// Removes unneeded backups of existing and deleted clusters.
    ///
    /// - Parameter onlyNewest: keep only each cluster's newest restore point, because space has run out
    /// - Returns: whether there were no errors
    func tidy(onlyNewest: Bool) -> Bool {
        var trouble: String?
        func attempt(_ body: () throws -> Void) {
            do { try body() } catch { trouble = trouble ?? "\(error)" }
        }
        // Read the snapshots first, because their restore points must be kept.
        attempt { try readSnapshots() }
        if trouble == nil {
            attempt {
                // In this order: a former volume that is no source any more can get no new backup.
                let formers = try setup.metadata.formerVolumes()
                let sources = try setup.metadata.backupSources()
                for cluster in sources { attempt { try tidy(cluster, onlyNewest: onlyNewest) } }
                for former in formers where !sources.contains(where: { $0.volume == former.id }) {
                    attempt { try tidy(former, onlyNewest: onlyNewest) }
                }
            }
        }
        let isNews = state.withLock { exchange(&$0.cleanupTrouble, with: trouble) != trouble }
        if let trouble, isNews {
            logger.warning("cannot delete expired backups yet", metadata: ["error": "\(trouble)"])
        }
        return trouble == nil
    }

    private func tidy(_ cluster: ClusterRecord, onlyNewest: Bool) throws {
        // A busy cluster has only short pauses between its backups. A first or failing backup may take hours.
        waitUntil(timeout: onlyNewest ? .zero : Self.backupPatience) {
            let known = self.known(cluster.volume)
            return known.running == 0 || known.began == nil || known.trouble != nil
        }
        let known = state.withLock { state in
            var known = state.volumes[cluster.volume] ?? Volume()
            if known.running == 0, onlyNewest {
                // This also discards the uploads of a failed backup.
                known.backup = nil
                known.trouble = "\(store.lackOfRoom)"
                known.next = .now + Self.pauseWithoutRoom
            }
            // No later backup would resume from those uploads.
            if known.running == 0, known.trouble != nil, cluster.backupDays == 0, state.requests.isEmpty {
                known.backup = nil
            }
            state.volumes[cluster.volume] = known
            return known
        }
        guard known.running == 0 else { return }
        let isKept = cluster.backupDays > 0
        let note = try note(of: cluster)
        // Until this region has backed the volume up, it may be a stale copy of the region that owns the backups. The
        // check is skipped when space runs out.
        if !onlyNewest {
            guard try isKept ? known.claimed != nil : catalog.note(of: cluster.volume) != nil else { return }
            try claim(cluster.volume, note)
        }
        let days = isKept ? cluster.backupDaysKept : nil
        let left = try expire(cluster.volume, backup(of: cluster.volume, note), days: days, onlyNewest: onlyNewest) {
            if !onlyNewest { try claim(cluster.volume, note) }
        }
        state.withLock { state in
            guard let now = state.volumes[cluster.volume] else { return }
            // A backup may have ended meanwhile.
            let later = now.began == known.began ? [] : now.points.filter { $0.lsn >= left.last?.lsn ?? 0 }
            state.volumes[cluster.volume]?.points = left.filter { $0.lsn < later.first?.lsn ?? .max } + later
            state.volumes[cluster.volume]?.untidyBytes = 0
        }
    }

    private func tidy(_ former: FormerVolume, onlyNewest: Bool) throws {
        // A backup that was under way when its cluster was removed ends by itself.
        guard state.withLock({ $0.volumes[former.id]?.running ?? 0 }) == 0 else { return }
        let days = former.isKept ? former.backupDays : nil
        // An earlier supervisor's directory may have its backups, which nothing else would ever delete.
        let mayBeElsewhere =
            try !setup.hosts.isEmpty && store.isInDataDirectory && !catalog.volumes().contains(former.id)
        let left = try expire(former.id, nil, days: days, onlyNewest: onlyNewest)
        state.withLock { $0.volumes[former.id]?.points = left }
        guard left.isEmpty, damage(of: former.id) == nil else { return }
        if !mayBeElsewhere { try setup.metadata.forget(former) }
        state.withLock { $0.volumes[former.id] = nil }
    }

    private static func moment(daysAgo days: Int) -> UInt64 {
        UInt64(clamping: Int(ExpiryClock.now) - days * 86_400_000_000)
    }

    /// - Parameters:
    ///   - backup: the volume's backup task; nil if it is no longer backed up
    ///   - days: the length of the restore window; if nil, only referenced restore points are kept
    ///   - confirm: called after any wait for a backup; throws if the volume's backups are no longer this region's
    /// - Returns: the restore points that are left
    private func expire(
        _ volume: VolumeID, _ backup: VolumeBackup?, days: Int?, onlyNewest: Bool, confirm: () throws -> Void = {}
    ) throws -> [RestorePoint] {
        let moment = days.map { onlyNewest ? .max : Self.moment(daysAgo: $0) }
        let whole = try moment == nil || onlyNewest ? .max : newestIfWhole(of: volume)
        func choose(_ points: [RestorePoint]) throws -> Set<UInt64> {
            // A disk that was unmounted since the cleanup began lists as empty.
            if points.isEmpty { try recogniseStore() }
            try confirm()
            let needed = moment.map { Array(RestorePoint.needed(points, since: $0, wholeAt: whole)) } ?? []
            // A new cluster's pin lasts longer than the cluster takes to appear in the metadata.
            let origins = try setup.metadata.clusters().filter { $0.state == .creating }.compactMap(\.origin)
                .filter { $0.volume == "\(volume)" }
            return try state.withLock { state in
                // A snapshot is listed here before its pin is released.
                guard let snapshots = state.snapshots?.values else { throw unread }
                try state.checkSnapshotsAreIntact()
                let saved = snapshots.filter { $0.volume == "\(volume)" }.map(\.lsn)
                let named = origins.map(\.point) + saved
                var known = state.volumes[volume] ?? Volume()
                known.pins.removeAll { $0.until < .now }
                let all = Set(points.map(\.lsn))
                // A restore point that a running backup has just created is not pinned yet.
                let kept = known.pinning > 0 ? all : all.intersection(needed + named + known.pins.map(\.lsn))
                known.doomed = all.subtracting(kept)
                state.volumes[volume] = known
                // A lost restore point keeps all objects, which must not defeat a cleanup for lack of space.
                guard !onlyNewest else { return kept }
                // A restore that was requested before `--backups` changed may still read from the former store.
                return kept.union(origins.filter { $0.store == store.address }.map(\.point) + saved)
            }
        }
        defer { state.withLock { $0.volumes[volume]?.doomed = [] } }
        let cached = state.withLock { $0.volumes[volume]?.points ?? [] }
        let (points, lost) =
            try backup?.expire(keeping: choose) ?? catalog.expire(volume, expecting: cached, keeping: choose)
        let known = update(volume) { exchange(&$0.lost, with: lost) }
        if known != lost, let damage = damage(of: volume) {
            logger.error("backups have lost objects", metadata: ["error": "\(damage)"])
        }
        return points
    }

    /// The LSN of the volume's newest restore point, or 0 if that lacks objects. The next backup then replaces them.
    private func newestIfWhole(of volume: VolumeID) throws -> UInt64 {
        guard let newest = try points(of: volume).last else { return 0 }
        let isWhole = try catalog.isWhole(newest, of: volume)
        update(volume) { $0.isNewestBroken = !isWhole }
        return isWhole ? newest.lsn : 0
    }

    /// The data keys of everything that exists or can be restored, and the passwords that a restore needs.
    func keysInUse() throws -> [WrappedKey] {
        // The order matters: a cluster's backups are in the object store before the cluster is forgotten.
        var found = try setup.metadata.volumes().map(\.dataKey)
        found += try setup.metadata.clusters().filter { $0.state == .creating }.compactMap(\.origin?.dataKey)
        found += try readSnapshots().values.flatMap { [$0.cluster.dataKey, $0.cluster.password] }
        let formers = try setup.metadata.formerVolumes()
        // Only snapshots remain of these volumes.
        let over = formers.filter { !$0.isKept }.map(\.id)
        for volume in try Set(catalog.volumes() + formers.map(\.id)).subtracting(over) {
            if let note = try catalog.note(of: volume) { found += [note.dataKey, note.password] }
        }
        return found
    }
}
