// SPDX-License-Identifier: Apache-2.0

internal import Backup
internal import Foundation
internal import Keyring
internal import ObjectStore
internal import VolumeDriver
internal import VolumeModel

/// Finding the backup from which a new cluster is restored.
extension Backups {
    struct Origin {
        /// What the new volume is filled with.
        let source: RestoreSource
        /// The source cluster's note.
        var note: ClusterNote
        /// The snapshot that was asked for, if any.
        var snapshot: Snapshot?
    }

    /// Resolves a restore request to a restore point, which stays pinned until the metadata refers to it.
    ///
    /// - Parameter end: returns the known durable LSN of a cluster's volume
    func origin(of request: RestoreRequest, _ end: (ClusterRecord) -> LSN) throws -> Origin {
        if let name = request.snapshot { return try origin(ofSnapshot: name) }
        let found = try origin(inBackupsOf: request, end)
        // Leave out what was written while the store was down or slow. The margin covers the second that a restore to
        // a time may miss. Unless the backup was late, that time is still in the future, and is refused.
        guard request.time == nil, let asked = request.asked else { return found }
        let then: Origin
        do {
            then = try origin(inBackupsOf: RestoreRequest(source: request.source ?? "", time: asked + 2), end)
        } catch let error where error is RegionError || (error as? ObjectStoreError)?.isDamage == true {
            // Only a refusal or damage says that there is nothing better. A store that fails is asked again.
            return found
        }
        if let volume = VolumeID(text: found.source.volume) { unpin(found.source.point, of: volume) }
        return then
    }

    private func origin(inBackupsOf request: RestoreRequest, _ end: (ClusterRecord) -> LSN) throws -> Origin {
        let source = request.source ?? ""
        let live = try setup.metadata.clusters().first { $0.id == source || "\($0.volume)" == source }
            .map(setup.metadata.onLastWrittenVolume)
        // A live cluster that still has this name is the one that is meant.
        if request.isTyped == true, live == nil || live?.apiName != nil { try checkIsNoAPIName(source) }
        let time = try request.time.map(Self.pastMoment)
        guard let volume = try live?.volume ?? lostVolume(source, at: time),
            // For a live cluster, the stored note would be as stale as the newest backup.
            let note = try live.map(note(of:)) ?? catalog.note(of: volume)?.opened(for: volume, setup.keyring)
        else { throw RegionError("there are no backups of \(source)", remedy: "see `borealis backup list`") }
        // A cluster that has since been backtracked had a different volume at that time.
        if let time, let live, let then = try setup.metadata.history(of: live).last(where: { $0.contains(time) }),
            then.volume != volume
        {
            var former = try origin(of: RestoreRequest(source: "\(then.volume)", time: request.time), end)
            // The stored one may have been replaced since, perhaps because it had leaked.
            former.note.password = note.password
            return former
        }
        var points = try points(of: volume)
        let newest = points.last?.time ?? 0
        // If the clock was set back, some times occur twice: use the last occurrence.
        if let live, newest < time ?? .max || newest > Self.now {
            let made = try backUpLatest(of: live, atLeast: end(live), since: newest)
            if time.map(made.holds(time:)) ?? true { return origin(volume, made.lsn, time, note) }
            unpin(made.lsn, of: volume)
            points.append(made)
        }
        let fitting = time.map { time in points.filter { $0.holds(time: time) } } ?? Array(points.suffix(1))
        guard let chosen = try fitting.last(where: { try pin($0.lsn, of: volume) }),
            // The times by which it was chosen were not authenticated.
            let found = try authenticPoint(chosen.lsn, of: volume, note), time.map(found.holds(time:)) ?? true
        else { throw try refusal(toRestore: source, at: time, from: volume, points) }
        return origin(volume, found.lsn, time, note)
    }

    /// The restore point of a source, unless objects are missing. A restore finds that out only when it reaches them.
    func wholePoint(of source: RestoreSource) throws -> RestorePoint {
        guard let volume = VolumeID(text: source.volume), let point = try catalog.point(source.point, of: volume),
            try catalog.isWhole(point, of: volume)
        else {
            throw RegionError(
                "the backup of that time is missing objects in \(store.location(of: source.volume))",
                remedy: "put back what `borealis backup verify` names, or choose another time")
        }
        return point
    }

    /// - Throws: if it was changed in the store
    func authenticPoint(_ lsn: UInt64, of volume: VolumeID, _ note: ClusterNote) throws -> RestorePoint? {
        try catalog.authenticated(by: note.backupKey(of: volume, setup.keyring)).point(lsn, of: volume)
    }

    private func origin(ofSnapshot name: String) throws -> Origin {
        guard let snapshot = try catalog.snapshot(name), let volume = VolumeID(text: snapshot.volume),
            try catalog.confirm(snapshot, signedBy: snapshot.cluster.backupKey(of: volume, setup.keyring))
        else { throw RegionError("there is no snapshot \(name)", remedy: "see `borealis backup list`") }
        let note = try snapshot.cluster.opened(for: volume, setup.keyring)
        guard try pin(snapshot.lsn, of: volume) else {
            throw RegionError(
                "the data of snapshot \(name) is missing from \(store.location(of: "\(volume)"))",
                remedy: "put it back, or choose another snapshot")
        }
        var origin = origin(volume, snapshot.lsn, snapshot.moment, note)
        origin.snapshot = snapshot
        return origin
    }

    /// - Parameter newest: the time of the newest restore point; 0 if there is none
    private func backUpLatest(
        of cluster: ClusterRecord, atLeast lsn: LSN, since newest: UInt64
    ) throws -> RestorePoint {
        try cluster.checkIsFilled()
        do { return try backUp(cluster, atLeast: lsn) } catch {
            // Older backups need the key too.
            if let obstacle = setup.keyObstacle(to: cluster) { throw obstacle }
            // Only the user can decide to do without the latest writes.
            guard newest > 0, newest <= Self.now else { throw error }
            throw RegionError(
                "cannot back up the latest writes of \(cluster.id): \(error)",
                remedy: "to restore without them, use --time \(BackupReport.text(microseconds: newest))")
        }
    }

    /// The error for a time that none of the volume's restore points holds.
    private func refusal(
        toRestore source: String, at time: UInt64?, from volume: VolumeID, _ points: [RestorePoint]
    ) throws -> RegionError {
        // Only name it: a cluster that had this name before may be unrelated.
        if let time, let other = try lostVolume(source, at: time), other != volume,
            try self.points(of: other).contains(where: { $0.holds(time: time) })
        {
            return RegionError(
                "that time cannot be restored from the current \(source)",
                remedy: "for an earlier cluster of this name, use --cluster \(other)")
        }
        let spans = points.isEmpty ? "none" : Self.text(RestorePoint.earliest(points), points.last?.time)
        return RegionError("that time cannot be restored", remedy: "restorable times: \(spans)")
    }

    /// Converts a requested time from seconds to microseconds since 1970.
    /// - Throws: if it is in the future
    static func pastMoment(_ seconds: Double) throws -> UInt64 {
        guard let moment = UInt64(exactly: (max(0, seconds) * 1_000_000).rounded()), moment <= now else {
            throw RegionError("that time is in the future", remedy: "choose a time in the past")
        }
        return moment
    }

    private func origin(_ volume: VolumeID, _ point: UInt64, _ time: UInt64?, _ note: ClusterNote) -> Origin {
        let source = RestoreSource(store: store.address, volume: "\(volume)", point: point, time: time, note: note)
        return Origin(source: source, note: note)
    }

    /// A damaged note is not skipped, because it may have the name that is looked for.
    private func noteForLookup(of volume: VolumeID) throws -> ClusterNote? {
        do { return try catalog.note(of: volume) } catch let error as ObjectStoreError where error.isDamage {
            throw RegionError(error.problem, remedy: Self.chooseVolume)
        }
    }

    private static let chooseVolume = "choose a volume from `borealis backup list`, and use --cluster vol-…"

    /// Throws if there are backups of another cluster that had this name in the API.
    private func checkIsNoAPIName(_ source: String) throws {
        guard VolumeID(text: source) == nil else { return }
        for volume in try catalog.volumes() {
            guard let note = try noteForLookup(of: volume), note.apiName == source else { continue }
            throw RegionError(
                "\(source) may mean \(note.cluster), which had that name in the API",
                remedy: Self.chooseVolume)
        }
    }

    /// The most recently backed-up volume of a deleted cluster, preferring those that can restore the time. A cluster
    /// gets a new volume at each backtrack and upgrade.
    private func lostVolume(_ source: String, at time: UInt64?) throws -> VolumeID? {
        if let volume = VolumeID(text: source) { return volume }
        func isNamed(_ volume: VolumeID) throws -> Bool {
            // A name in the API alone selects nothing: several clusters may have had it.
            guard let note = try noteForLookup(of: volume), source != note.apiName else { return false }
            return ClusterChoice.isName(source, of: note.cluster, apiName: note.apiName)
        }
        let named = try catalog.volumes().filter(isNamed)
            .map { (volume: $0, points: try points(of: $0)) }
            .sorted { $0.points.last?.time ?? 0 < $1.points.last?.time ?? 0 }
        let holding = time.flatMap { time in named.last { $0.points.contains { $0.holds(time: time) } } }
        return (holding ?? named.last)?.volume
    }

    private static func text(_ from: UInt64?, _ to: UInt64?) -> String {
        "from \(BackupReport.text(microseconds: from ?? 0)) to \(BackupReport.text(microseconds: to ?? 0))"
    }
}

extension BackupReport {
    /// A time for `--time`. It is exact, because a rounded one may lie outside the backups.
    package static func text(microseconds time: UInt64) -> String {
        let seconds = Date(timeIntervalSince1970: Double(time / 1_000_000)).formatted(.iso8601)
        let fraction = String(1_000_000 + time % 1_000_000).dropFirst()
        return "\(seconds.dropLast()).\(fraction)Z"
    }
}
