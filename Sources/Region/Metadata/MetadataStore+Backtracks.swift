// SPDX-License-Identifier: Apache-2.0

package import Foundation
internal import GRDB
internal import VolumeDriver
internal import VolumeModel

/// The volumes that clusters used before backtracks. Times are microseconds since 1970.
extension MetadataStore {
    /// The minimum time for which storage nodes keep a cluster's pre-backtrack volume.
    private static let keptSeconds = 86_400
    /// Backups are kept for 35 days, and the volume history that identifies them must last as long.
    private static let knownSeconds = 36 * 86_400

    /// - Parameter seconds: the backtrack window, which backups cover where necessary
    package func setBacktrack(seconds: Int, cluster: String) throws {
        try execute("UPDATE cluster SET backtrackSeconds = ? WHERE id = ?", [seconds, cluster])
    }

    /// A cluster's backtracks, oldest first even if the clock was set back between them.
    package func backtracks(of cluster: String) throws -> [BacktrackRecord] {
        try database.read { db in
            let rows = try Row.fetchAll(
                db, sql: "SELECT * FROM backtrack WHERE cluster = ? ORDER BY rowid", arguments: [cluster])
            return try rows.map { row in
                let former = VolumeSpan(
                    volume: try Self.volume(row["volume"]), since: UInt64(bitPattern: row["since"] as Int64),
                    until: UInt64(bitPattern: row["until"] as Int64), majorVersion: row["majorVersion"])
                return BacktrackRecord(
                    id: row["id"], cluster: cluster, former: former, moment: UInt64(bitPattern: row["moment"] as Int64))
            }
        }
    }

    /// The volumes that a cluster has used, ending with the current one.
    package func history(of cluster: ClusterRecord) throws -> [VolumeSpan] {
        let former = try backtracks(of: cluster.id).map(\.former)
        guard cluster.state == .available else { return former }
        let own = VolumeSpan(
            volume: cluster.volume, since: cluster.since, until: nil, majorVersion: cluster.majorVersion)
        return former + [own]
    }

    /// A cluster as it was before a backtrack or an upgrade whose volume is not usable yet; nil if there is none.
    func beforeExchange(_ cluster: ClusterRecord) throws -> ClusterRecord? {
        guard cluster.state != .available, let former = try backtracks(of: cluster.id).last?.former,
            former.since == cluster.since
        else { return nil }
        var before = cluster
        (before.volume, before.state, before.majorVersion) = (former.volume, .available, former.majorVersion)
        return before
    }

    /// A cluster on the volume that its backups are taken from. A backtrack or an upgrade cannot finish without an
    /// instance, and the last commits are then on the former volume.
    func onLastWrittenVolume(_ cluster: ClusterRecord) throws -> ClusterRecord {
        guard let former = try beforeExchange(cluster), try instances(of: cluster.id).isEmpty else { return cluster }
        return former
    }

    /// The pre-backtrack volumes that storage nodes still keep.
    func backtrackedVolumes() throws -> [VolumeID] {
        try database.read { db in
            try String.fetchAll(
                db, sql: "SELECT id FROM volume WHERE NOT isRemoved AND id IN (SELECT volume FROM backtrack)"
            ).map { try Self.volume($0) }
        }
    }

    /// A cluster's earliest backtrack time as of its last backtrack, if the volume from then is still kept.
    func earliestKept(of cluster: ClusterRecord) throws -> UInt64? {
        try database.read { db in
            let found = try Int64.fetchOne(
                db,
                sql: """
                    SELECT earliest FROM backtrack JOIN volume ON volume.id = backtrack.volume AND NOT isRemoved
                    WHERE cluster = ? ORDER BY backtrack.rowid DESC LIMIT 1
                    """, arguments: [cluster.id])
            return found.map { UInt64(bitPattern: $0) }
        }
    }

    /// Gives a paused cluster a new volume and unpauses it. The old volume and its backups are kept for a while, unless
    /// it was never filled, in which case it is removed.
    ///
    /// - Returns: false if the cluster's volume has changed or it is no longer paused
    package func exchange(_ exchange: VolumeExchange, now: Date = Date()) throws -> Bool {
        let (id, old) = (exchange.cluster.id, exchange.cluster)
        return try write { db in
            let isAsKnown = try Bool.fetchOne(
                db, sql: "SELECT isPaused AND volume = ? AND state = ? FROM cluster WHERE id = ?",
                arguments: ["\(old.volume)", old.state.rawValue, id])
            guard isAsKnown == true else { return false }
            if old.state == .available {
                try Self.retire(volumeOf: id, keepingBackups: old.backupDaysKept, db)
                try db.execute(
                    sql: """
                        INSERT INTO backtrack (id, cluster, volume, since, until, moment, earliest, majorVersion)
                        VALUES (?, ?, ?, ?, ?, ?, ?, ?)
                        """,
                    arguments: [
                        exchange.id, id, "\(old.volume)", Int64(bitPattern: old.since), Int64(now.microseconds),
                        Int64(bitPattern: exchange.moment), Int64(bitPattern: exchange.earliest ?? old.since),
                        old.majorVersion,
                    ])
            } else {
                try Self.remove(volumeOf: id, db)
            }
            try Self.insert(exchange.volume, db)
            let state = exchange.origin == nil ? ClusterRecord.State.cloned : .creating
            try db.execute(
                sql: """
                    UPDATE cluster SET volume = ?, state = ?, origin = ?, isPaused = 0, majorVersion = ?,
                        upgrade = ifnull(?, upgrade) WHERE id = ?
                    """,
                arguments: [
                    "\(exchange.volume.id)", state.rawValue, try exchange.origin.map { try Self.text($0) },
                    exchange.majorVersion,
                    try exchange.upgrade.map { try Self.text($0) }, id,
                ])
            return true
        }
    }

    /// Marks pre-backtrack volumes for removal once their retention has expired. Nothing expires while a cluster's new
    /// volume is not usable yet: the former one is then the only way back. So the latest one's time counts from then.
    package func expireFormerVolumes(now: Date = Date()) throws {
        func moment(_ seconds: Int) -> Int64 { Int64(now.addingTimeInterval(-Double(seconds)).microseconds) }
        let settled = "backtrack JOIN cluster ON cluster.id = backtrack.cluster AND state = 'available'"
        let isLatest = "backtrack.rowid = (SELECT max(rowid) FROM backtrack AS other WHERE other.cluster = cluster.id)"
        let left = "iif(\(isLatest), max(until, cluster.since), until)"
        try write { db in
            try db.execute(
                sql: """
                    UPDATE volume SET isRemoved = 1 WHERE NOT isRemoved AND id IN (
                        SELECT backtrack.volume FROM \(settled)
                        WHERE \(left) < ? - max(0, backtrackSeconds - ?) * 1000000)
                    """, arguments: [moment(Self.keptSeconds), Self.keptSeconds])
            try db.execute(
                sql: "DELETE FROM backtrack WHERE id IN (SELECT backtrack.id FROM \(settled) WHERE \(left) < ?)",
                arguments: [moment(Self.knownSeconds)])
        }
    }

    /// Removes a cluster's pre-backtrack volumes. Runs in the transaction that deletes the cluster.
    static func removeBacktracks(of cluster: String, keepingBackups days: Int, _ db: Database) throws {
        let former = "(SELECT volume FROM backtrack WHERE cluster = ?)"
        try db.execute(sql: "UPDATE volume SET isRemoved = 1 WHERE id IN \(former)", arguments: [cluster])
        if days == 0 {
            try db.execute(sql: "UPDATE formerVolume SET keptUntil = 0 WHERE id IN \(former)", arguments: [cluster])
        }
        try db.execute(
            sql: "UPDATE formerVolume SET lastVolume = (SELECT volume FROM cluster WHERE id = ?) WHERE id IN \(former)",
            arguments: [cluster, cluster])
        try db.execute(sql: "DELETE FROM backtrack WHERE cluster = ?", arguments: [cluster])
    }
}

extension ClusterRecord {
    /// How many days of backups the cluster needs for restores and backtracks.
    package var backupDaysKept: Int { backupDays == 0 ? 0 : max(backupDays, (backtrackSeconds + 86_399) / 86_400) }
}
