// SPDX-License-Identifier: Apache-2.0

internal import Backup
internal import Keyring
internal import Logging
internal import Synchronization
internal import VolumeModel

/// Removing what nobody needs any more.
///
/// A restore point that somebody is about to name must not go in that moment. So what goes is decided under the lock under which one
/// is promised.
extension Backups {
    /// After backups have had to go for want of room: what fills the disk again is not to be written again and again.
    private static let pauseWithoutRoom: Duration = .seconds(3600)

    /// Keeps a restore point that somebody has read of, and is about to name. False: it is gone, or on its way out.
    func promise(_ lsn: UInt64, of volume: VolumeID) throws -> Bool {
        let isDoomed = state.withLock { state in
            var known = state.volumes[volume] ?? Volume()
            guard !known.doomed.contains(lsn) else { return true }
            known.promise(lsn)
            state.volumes[volume] = known
            return false
        }
        return try !isDoomed && catalog.point(lsn, of: volume) != nil
    }

    /// It has a name, or nobody will give it one.
    func endPromise(_ lsn: UInt64, of volume: VolumeID) {
        state.withLock { state in
            guard let index = state.volumes[volume]?.promised.firstIndex(where: { $0.lsn == lsn }) else { return }
            state.volumes[volume]?.promised.remove(at: index)
        }
    }

    /// Removes what is superfluous by now, of clusters and of those that were removed.
    ///
    /// - Parameter onlyNewest: of a cluster's backups only its newest restore point stays, because there is no room
    /// - Returns: whether nothing went wrong
    func tidy(onlyNewest: Bool) -> Bool {
        var trouble: String?
        func attempt(_ body: () throws -> Void) {
            do { try body() } catch { trouble = trouble ?? "\(error)" }
        }
        // Whatever has a name stays, so they are read first.
        attempt { try readSnapshots() }
        if trouble == nil {
            attempt {
                for cluster in try setup.metadata.clusters() where cluster.state == .available {
                    attempt { try tidy(cluster, onlyNewest: onlyNewest) }
                }
                for former in try setup.metadata.formerVolumes() { attempt { try tidy(former) } }
            }
        }
        let isNews = state.withLock { state in
            defer { state.untidiness = trouble }
            return state.untidiness != trouble
        }
        if let trouble, isNews {
            logger.warning("backups that nobody needs stay for now", metadata: ["error": "\(trouble)"])
        }
        return trouble == nil
    }

    private func tidy(_ cluster: ClusterRecord, onlyNewest: Bool) throws {
        let known = state.withLock { state in
            var known = state.volumes[cluster.volume] ?? Volume()
            if known.running == 0, onlyNewest {
                // With it goes what a backup that failed has sent.
                known.backup = nil
                known.trouble = "\(store.lackOfRoom)"
                known.next = .now + Self.pauseWithoutRoom
            }
            state.volumes[cluster.volume] = known
            return known
        }
        guard known.running == 0 else { return }
        let isKept = cluster.backupDays > 0
        let note = try note(of: cluster)
        // Until it has backed the volume up, this may be an older copy of the region that does. When room runs out, nobody asks.
        if !onlyNewest {
            guard try isKept ? known.isClaimed : catalog.note(of: cluster.volume) != nil else { return }
            try claim(cluster.volume, note)
        }
        let since = onlyNewest ? .max : Self.moment(daysAgo: cluster.backupDaysKept)
        let left = try expire(cluster.volume, backup(of: cluster.volume, note), since: isKept ? since : nil)
        state.withLock { state in
            state.volumes[cluster.volume]?.points = left
            state.volumes[cluster.volume]?.untidyBytes = 0
        }
    }

    private func tidy(_ former: FormerVolume) throws {
        // A backup that was under way when its cluster was removed ends by itself.
        guard state.withLock({ $0.volumes[former.id]?.running ?? 0 }) == 0 else { return }
        let since = former.keptUntil > Self.now ? Self.moment(daysAgo: former.backupDays) : nil
        guard try expire(former.id, nil, since: since).isEmpty else { return }
        try setup.metadata.forget(former)
        state.withLock { $0.volumes[former.id] = nil }
    }

    private static func moment(daysAgo days: Int) -> UInt64 { now - UInt64(days) * 86_400_000_000 }

    /// - Parameters:
    ///   - backup: whoever backs the volume up; nil: nobody does any more
    ///   - moment: since when everything is to be restorable, microseconds since 1970; nil: only what has a name stays
    /// - Returns: the restore points that are left
    private func expire(_ volume: VolumeID, _ backup: VolumeBackup?, since moment: UInt64?) throws -> [RestorePoint] {
        func choose(_ points: [RestorePoint]) throws -> Set<UInt64> {
            let needed = moment.map { RestorePoint.needed(points, since: $0) } ?? []
            // What a new cluster was promised stays so for longer than it takes to be among them.
            let origins = try setup.metadata.clusters().filter { $0.state == .creating }.compactMap(\.origin)
            return try state.withLock { state in
                // A snapshot is among them before its promise ends.
                guard let snapshots = state.snapshots?.values else { throw unread }
                let named =
                    origins.filter { $0.volume == "\(volume)" }.map(\.point)
                    + snapshots.filter { $0.volume == "\(volume)" }.map(\.lsn)
                var known = state.volumes[volume] ?? Volume()
                known.promised.removeAll { $0.until < .now }
                let all = Set(points.map(\.lsn))
                // One that has just been made is not promised yet.
                let kept = known.running > 0 ? all : needed.union(named).union(known.promised.map(\.lsn))
                known.doomed = all.subtracting(kept)
                state.volumes[volume] = known
                return kept
            }
        }
        defer { state.withLock { $0.volumes[volume]?.doomed = [] } }
        if let backup { return try backup.expire(keeping: choose) }
        var points = try catalog.points(of: volume)
        try catalog.expire(&points, of: volume, keeping: choose)
        return points
    }

    /// The master keys that somebody needs: something is sealed under them that exists, or can be restored.
    func masterKeysInUse() throws -> Set<String> {
        // In this order: what a cluster leaves is in the object store before the cluster is forgotten.
        var found = Set(try setup.metadata.volumes().map(\.dataKey.masterKey))
        found.formUnion(
            try setup.metadata.clusters().filter { $0.state == .creating }.compactMap(\.origin?.dataKey.masterKey))
        found.formUnion(try readSnapshots().values.map(\.cluster.dataKey.masterKey))
        // Of these only snapshots are left.
        let over = try setup.metadata.formerVolumes().filter { $0.keptUntil <= Self.now }.map(\.id)
        for volume in try catalog.volumes() where !over.contains(volume) {
            if let note = try catalog.note(of: volume) { found.insert(note.dataKey.masterKey) }
        }
        return found
    }
}
