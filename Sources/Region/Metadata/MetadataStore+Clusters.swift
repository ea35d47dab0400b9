// SPDX-License-Identifier: Apache-2.0

internal import Backup
internal import Engines
internal import Foundation
internal import GRDB
package import Keyring
package import NetworkModel
internal import VolumeDriver
package import VolumeModel

/// Clusters, their engine settings and their failovers.
extension MetadataStore {
    func cluster(_ id: String?) throws -> ClusterRecord? { try clusters().first { $0.id == id } }

    package func clusters() throws -> [ClusterRecord] {
        try remembered(\.clusters) { db in
            try Row.fetchAll(db, sql: "SELECT * FROM cluster ORDER BY id").map { row in
                guard let engine = EngineKind(rawValue: row["engine"]) else {
                    throw Self.damaged("the engine \(row["engine"] as String)")
                }
                return ClusterRecord(
                    id: row["id"], engine: engine, volume: try Self.volume(row["volume"]),
                    state: ClusterRecord.State(rawValue: row["state"]) ?? .creating, host: row["host"],
                    port: row["port"],
                    superuser: row["superuser"], password: try Self.decode(row["password"]),
                    isManaged: row["isManaged"], writer: row["writer"],
                    failover: try (row["failover"] as String?).map(Self.document),
                    origin: try (row["origin"] as String?).map(Self.document), backupDays: row["backupDays"],
                    allowed: try (row["allowed"] as String?).map(Self.document),
                    logins: try (row["logins"] as Data?).map(Self.decode), pauseSeconds: row["pauseSeconds"],
                    isPaused: row["isPaused"], since: UInt64(bitPattern: row["since"] as Int64),
                    start: UInt64(bitPattern: row["start"] as Int64), backtrackSeconds: row["backtrackSeconds"],
                    global: try (row["global"] as Data?).map(Self.decode), account: row["account"],
                    majorVersion: row["majorVersion"], upgrade: try (row["upgrade"] as String?).map(Self.document),
                    created: row["created"] as String, apiName: row["apiName"] as String?,
                    hasAPISettings: row["hasAPISettings"] as Bool)
            }
        }
    }

    func setAPIName(_ name: String?, cluster: String) throws {
        try execute("UPDATE cluster SET apiName = ? WHERE id = ?", [name, cluster])
    }

    /// Atomically adds a cluster with its volume, its engine settings and, if given, its first instance.
    package func insert(
        _ cluster: ClusterRecord, volume: VolumeRecord, settings: [String: String] = [:],
        instance: InstanceRecord? = nil
    ) throws {
        try write { db in
            try Self.insert(volume, db)
            try Self.insert(cluster, db)
            for (name, value) in settings { try Self.setEngineSetting(name, to: value, cluster: cluster.id, db) }
            if let instance { try Self.save(instance, db) }
        }
    }

    private static func insert(_ cluster: ClusterRecord, _ db: Database) throws {
        try db.execute(
            sql: """
                INSERT INTO cluster (
                    id, engine, volume, state, host, port, superuser, password, isManaged, origin, backupDays, allowed,
                    account, majorVersion)
                VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)
                """,
            arguments: [
                cluster.id, cluster.engine.rawValue, "\(cluster.volume)", cluster.state.rawValue, cluster.host,
                cluster.port, cluster.superuser, try JSONEncoder().encode(cluster.password), cluster.isManaged,
                try cluster.origin.map { try Self.text($0) }, cluster.backupDays,
                try cluster.allowed.map { try Self.text($0) }, cluster.account, cluster.majorVersion,
            ])
    }

    /// - Parameter start: the end of the volume's log, if that is known
    package func setState(_ state: ClusterRecord.State, cluster: String, start: LSN = .zero) throws {
        try write { db in
            try db.execute(
                sql: "UPDATE cluster SET state = ?, since = ?, start = ? WHERE id = ?",
                arguments: [state.rawValue, Int64(Date().microseconds), Int64(bitPattern: start.value), cluster])
            guard state == .available else { return }
            try Self.dropFallback(of: cluster, db)
            // After `fallBack`, the volume's backups are the cluster's own again.
            try db.execute(
                sql: "DELETE FROM formerVolume WHERE id = (SELECT volume FROM cluster WHERE id = ?)",
                arguments: [cluster])
        }
    }

    /// Records the major version of a cluster, and of its former volumes, if that is not known yet.
    func noteMajorVersion(_ version: Int, cluster: String) throws {
        try write { db in
            for (table, key) in [("cluster", "id"), ("backtrack", "cluster")] {
                try db.execute(
                    sql: "UPDATE \(table) SET majorVersion = ? WHERE \(key) = ? AND majorVersion IS NULL",
                    arguments: [version, cluster])
            }
        }
    }

    package func setPort(_ port: Int, cluster: String) throws {
        try execute("UPDATE cluster SET port = ? WHERE id = ?", [port, cluster])
    }

    /// - Parameter allowed: as in `ClusterRecord`
    package func setAllowed(_ allowed: [AddressRange]?, cluster: String) throws {
        let text = try allowed.map { try Self.text($0) }
        try execute("UPDATE cluster SET allowed = ? WHERE id = ?", [text, cluster])
    }

    package func set(logins: WrappedKey?, of cluster: String) throws {
        let sealed = try logins.map { try JSONEncoder().encode($0) }
        try execute("UPDATE cluster SET logins = ? WHERE id = ?", [sealed, cluster])
    }

    /// Points a cluster that was never completely created at a fresh volume. The old one is removed.
    package func replaceVolume(of cluster: String, with volume: VolumeRecord) throws {
        try write { db in
            guard
                try Bool.fetchOne(
                    db, sql: "SELECT state = 'creating' FROM cluster WHERE id = ?", arguments: [cluster]) == true
            else { return }
            try Self.replaceVolume(of: cluster, with: volume, db)
        }
    }

    static func replaceVolume(of cluster: String, with volume: VolumeRecord, _ db: Database) throws {
        try remove(volumeOf: cluster, db)
        try insert(volume, db)
        try db.execute(sql: "UPDATE cluster SET volume = ? WHERE id = ?", arguments: ["\(volume.id)", cluster])
    }

    /// Stores a rewrapped password.
    package func update(password: WrappedKey, of cluster: String) throws {
        try execute("UPDATE cluster SET password = ? WHERE id = ?", [try JSONEncoder().encode(password), cluster])
    }

    package func engineSettings(cluster: String) throws -> [String: String] {
        try database.read { db in
            let rows = try Row.fetchAll(
                db, sql: "SELECT name, value FROM engineSetting WHERE cluster = ?", arguments: [cluster])
            return Dictionary(uniqueKeysWithValues: rows.map { ($0["name"] as String, $0["value"] as String) })
        }
    }

    /// - Parameter value: nil removes the setting
    package func setEngineSetting(_ name: String, to value: String?, cluster: String) throws {
        try write {
            guard let value else {
                return try $0.execute(
                    sql: "DELETE FROM engineSetting WHERE cluster = ? AND name = ?", arguments: [cluster, name])
            }
            try Self.setEngineSetting(name, to: value, cluster: cluster, $0)
        }
    }

    private static func setEngineSetting(
        _ name: String, to value: String, cluster: String, _ db: Database
    ) throws {
        try db.execute(
            sql: "INSERT OR REPLACE INTO engineSetting (cluster, name, value) VALUES (?, ?, ?)",
            arguments: [cluster, name, value])
    }

    /// Deletes a cluster without instances. Its volume is marked for removal and tracked while storage nodes hold it.
    ///
    /// - Parameter days: how long to keep its backups; 0 keeps only snapshots
    package func removeCluster(_ id: String, keepingBackups days: Int) throws {
        let former = try cluster(id).flatMap { try beforeExchange($0) }
        try write { db in
            try Self.remove(volumeOf: id, db)
            // After an unfinished backtrack or upgrade, the backups to keep are those of the former volume.
            if let former {
                try db.execute(
                    sql: "UPDATE cluster SET volume = ?, state = 'available' WHERE id = ?",
                    arguments: ["\(former.volume)", id])
            }
            try Self.retire(volumeOf: id, keepingBackups: days, db)
            try Self.removeBacktracks(of: id, keepingBackups: days, db)
            try db.execute(sql: "DELETE FROM engineSetting WHERE cluster = ?", arguments: [id])
            try db.execute(
                sql: "DELETE FROM networkAddress WHERE owner IN (SELECT id FROM endpoint WHERE cluster = ?)",
                arguments: [id])
            try db.execute(sql: "DELETE FROM cluster WHERE id = ?", arguments: [id])
        }
    }

    /// Atomically changes the writer and records the failover.
    /// - Returns: false if the cluster is paused, its writer is no longer `failover.from`, or `failover.to` has been
    ///   stopped or removed
    package func decide(_ failover: FailoverRecord, cluster: String) throws -> Bool {
        let text = try Self.text(failover)
        return try execute(
            """
            UPDATE cluster SET writer = ?1, failover = ?2 WHERE id = ?3 AND writer = ?4 AND NOT isPaused
            AND EXISTS (SELECT 1 FROM instance WHERE instance.id = ?1 AND isRunning)
            """, [failover.to, text, cluster, failover.from])
    }

    /// Records the outcome of the latest failover.
    package func complete(_ failover: FailoverRecord, cluster: String) throws {
        let text = try Self.text(failover)
        try execute(
            "UPDATE cluster SET failover = ? WHERE id = ? AND json_extract(failover, '$.number') = ?",
            [text, cluster, failover.number])
    }
}
