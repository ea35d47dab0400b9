// SPDX-License-Identifier: Apache-2.0

package import Foundation
internal import GRDB
internal import VolumeDriver
internal import VolumeModel

/// Which volumes clusters had before they went back. Times are microseconds since 1970.
extension MetadataStore {
    static let backtrackSchema = """
        CREATE TABLE backtrack (
            id TEXT PRIMARY KEY, cluster TEXT NOT NULL, volume TEXT NOT NULL, since INTEGER NOT NULL,
            until INTEGER NOT NULL, moment INTEGER NOT NULL, earliest INTEGER NOT NULL) STRICT;
        ALTER TABLE cluster ADD COLUMN since INTEGER NOT NULL DEFAULT 0;
        ALTER TABLE cluster ADD COLUMN start INTEGER NOT NULL DEFAULT 0;
        ALTER TABLE cluster ADD COLUMN backtrackSeconds INTEGER NOT NULL DEFAULT 0;
        UPDATE cluster SET since = CAST(strftime('%s', 'now') AS INTEGER) * 1000000;
        """
    /// How long the storage nodes keep what a cluster had before it went back, at least.
    private static let keptSeconds = 86_400
    /// Backups are kept for 35 days, and for as long it has to be known of which volume they are.
    private static let knownSeconds = 36 * 86_400

    /// - Parameter seconds: for how long it can go back to every moment, if backups are needed for that
    package func setBacktrack(seconds: Int, cluster: String) throws {
        try database.write {
            try $0.execute(
                sql: "UPDATE cluster SET backtrackSeconds = ? WHERE id = ?", arguments: [seconds, cluster])
        }
    }

    /// How a cluster went back, the first time first.
    package func backtracks(of cluster: String) throws -> [BacktrackRecord] {
        try database.read { db in
            let rows = try Row.fetchAll(
                db, sql: "SELECT * FROM backtrack WHERE cluster = ? ORDER BY until", arguments: [cluster])
            return try rows.map { row in
                let former = VolumeSpan(
                    volume: try Self.volume(row["volume"]), since: UInt64(bitPattern: row["since"] as Int64),
                    until: UInt64(bitPattern: row["until"] as Int64))
                return BacktrackRecord(
                    id: row["id"], cluster: cluster, former: former, moment: UInt64(bitPattern: row["moment"] as Int64))
            }
        }
    }

    /// The volumes that a cluster has had, the one that it has now last.
    package func history(of cluster: ClusterRecord) throws -> [VolumeSpan] {
        let former = try backtracks(of: cluster.id).map(\.former)
        guard cluster.state == .available else { return former }
        return former + [VolumeSpan(volume: cluster.volume, since: cluster.since, until: nil)]
    }

    /// What clusters had before they went back, as far as the storage nodes still keep it.
    func backtrackedVolumes() throws -> [VolumeID] {
        try database.read { db in
            try String.fetchAll(
                db, sql: "SELECT id FROM volume WHERE NOT isRemoved AND id IN (SELECT volume FROM backtrack)"
            ).map { try Self.volume($0) }
        }
    }

    /// Since when a cluster could go back when it did so the last time, if what it had then is still kept.
    func earliestKept(of cluster: ClusterRecord) throws -> UInt64? {
        try database.read { db in
            let found = try Int64.fetchOne(
                db,
                sql: """
                    SELECT earliest FROM backtrack JOIN volume ON volume.id = backtrack.volume AND NOT isRemoved
                    WHERE cluster = ? ORDER BY until DESC LIMIT 1
                    """, arguments: [cluster.id])
            return found.map { UInt64(bitPattern: $0) }
        }
    }

    /// Gives a cluster that is paused another volume, and has it start on that. The one that it had is kept for a while,
    /// and so are its backups; one that was not filled yet is removed.
    ///
    /// - Returns: false if it has another volume by now, or is not paused any more
    package func exchange(_ exchange: VolumeExchange) throws -> Bool {
        let (id, old) = (exchange.cluster.id, exchange.cluster)
        return try database.write { db in
            let isAsKnown = try Bool.fetchOne(
                db, sql: "SELECT isPaused AND volume = ? AND state = ? FROM cluster WHERE id = ?",
                arguments: ["\(old.volume)", old.state.rawValue, id])
            guard isAsKnown == true else { return false }
            if old.state == .available {
                try Self.retire(volumeOf: id, keepingBackups: old.backupDaysKept, db)
                try db.execute(
                    sql: """
                        INSERT INTO backtrack (id, cluster, volume, since, until, moment, earliest)
                        VALUES (?, ?, ?, ?, ?, ?, ?)
                        """,
                    arguments: [
                        exchange.id, id, "\(old.volume)", Int64(bitPattern: old.since), Int64(Date().microseconds),
                        Int64(bitPattern: exchange.moment), Int64(bitPattern: exchange.earliest ?? old.since),
                    ])
            } else {
                try Self.remove(volumeOf: id, db)
            }
            try Self.insert(exchange.volume, db)
            let state = exchange.origin == nil ? ClusterRecord.State.cloned : .creating
            try db.execute(
                sql: "UPDATE cluster SET volume = ?, state = ?, origin = ?, start = ?, isPaused = 0 WHERE id = ?",
                arguments: [
                    "\(exchange.volume.id)", state.rawValue, try exchange.origin.map { try Self.text($0) },
                    Int64(bitPattern: exchange.start.value), id,
                ])
            return true
        }
    }

    /// Has the storage nodes let go of what clusters had before they went back, when its time is over.
    package func expireFormerVolumes(now: Date = Date()) throws {
        func moment(_ seconds: Int) -> Int64 { Int64(now.addingTimeInterval(-Double(seconds)).microseconds) }
        try database.write { db in
            try db.execute(
                sql: """
                    UPDATE volume SET isRemoved = 1 WHERE NOT isRemoved AND id IN (
                        SELECT backtrack.volume FROM backtrack JOIN cluster ON cluster.id = backtrack.cluster
                        WHERE until < ? - max(0, backtrackSeconds - ?) * 1000000)
                    """, arguments: [moment(Self.keptSeconds), Self.keptSeconds])
            try db.execute(sql: "DELETE FROM backtrack WHERE until < ?", arguments: [moment(Self.knownSeconds)])
        }
    }

    /// In the transaction that forgets the cluster: what it had before it went back goes as well.
    static func removeBacktracks(of cluster: String, keepingBackups days: Int, _ db: Database) throws {
        let former = "(SELECT volume FROM backtrack WHERE cluster = ?)"
        try db.execute(sql: "UPDATE volume SET isRemoved = 1 WHERE id IN \(former)", arguments: [cluster])
        if days == 0 {
            try db.execute(sql: "UPDATE formerVolume SET keptUntil = 0 WHERE id IN \(former)", arguments: [cluster])
        }
        try db.execute(sql: "DELETE FROM backtrack WHERE cluster = ?", arguments: [cluster])
    }
}

extension ClusterRecord {
    /// For how many days its backups are needed: to restore it, or to take it back.
    package var backupDaysKept: Int { backupDays == 0 ? 0 : max(backupDays, (backtrackSeconds + 86_399) / 86_400) }
}
