// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import GRDB
internal import Keyring
internal import VolumeModel

/// Clusters' roles in global clusters, and the volumes that they leave when they are reseeded.
extension MetadataStore {
    /// The role is sealed because it contains another region's passwords.
    func setGlobalPart(_ part: WrappedKey, cluster: String) throws {
        let data = try JSONEncoder().encode(part)
        try execute("UPDATE cluster SET global = ? WHERE id = ?", [data, cluster])
    }

    /// What becomes of a secondary cluster's last complete copy when it is reseeded.
    package enum FormerCopy {
        /// The cluster returns to it if it is promoted before the new copy is complete.
        case fallback
        /// It belongs to a history that a failover has ended, and is kept only until `endSaving`.
        case unsaved
    }

    /// Resets a cluster so that it is refilled on a new volume. Its backups are kept as if it had been removed, because
    /// they may hold data that no other region has.
    package func beginAnew(_ cluster: ClusterRecord, on volume: VolumeRecord, former: FormerCopy) throws {
        try write { db in
            try Self.retire(volumeOf: cluster.id, keepingBackups: cluster.backupDays, db)
            try db.execute(
                sql: """
                    UPDATE volume SET fallbackOf = :id
                    WHERE id = (SELECT volume FROM cluster WHERE id = :id AND state <> 'creating');
                    UPDATE cluster SET state = 'creating', origin = NULL WHERE id = :id
                    """, arguments: ["id": cluster.id])
            try Self.replaceVolume(of: cluster.id, with: volume, db)
            guard former == .unsaved else { return }
            try db.execute(
                sql: "UPDATE volume SET unsavedOf = fallbackOf, fallbackOf = NULL WHERE fallbackOf = ?",
                arguments: [cluster.id])
        }
    }

    /// The copies that clusters had before their unfinished reseeds, each as the record that its cluster had on it.
    package func fallbacks() throws -> [ClusterRecord] { try formerCopies(ownedBy: "fallbackOf") }

    /// Abandons a cluster's reseed, and returns it to its former copy. That may predate the master password, so the
    /// writer adopts it like a clone. An upgrade that once led to this volume is forgotten, or it would be
    /// taken for unfinished.
    ///
    /// - Returns: false if it has none
    package func fallBack(_ cluster: String) throws -> Bool {
        try write { db in
            guard
                let former = try String.fetchOne(
                    db, sql: "SELECT id FROM volume WHERE fallbackOf = ?", arguments: [cluster])
            else { return false }
            try Self.remove(volumeOf: cluster, db)
            try db.execute(
                sql: """
                    UPDATE volume SET isRemoved = 0, fallbackOf = NULL WHERE id = :former;
                    UPDATE cluster SET volume = :former, state = 'cloned', upgrade = NULL WHERE id = :cluster
                    """, arguments: ["former": former, "cluster": cluster])
            return true
        }
    }

    package func dropFallback(of cluster: String) throws { try write { try Self.dropFallback(of: cluster, $0) } }

    static func dropFallback(of cluster: String, _ db: Database) throws {
        try db.execute(sql: "UPDATE volume SET fallbackOf = NULL WHERE fallbackOf = ?", arguments: [cluster])
    }

    /// The volumes that await a snapshot after `beginAnew`, each as the record that its cluster had on it.
    package func unsavedVolumes() throws -> [ClusterRecord] { try formerCopies(ownedBy: "unsavedOf") }

    func endSaving(_ volume: VolumeID) throws {
        try execute("UPDATE volume SET unsavedOf = NULL WHERE id = ?", ["\(volume)"])
    }

    private func formerCopies(ownedBy column: String) throws -> [ClusterRecord] {
        let owners = try database.read { db -> [(volume: String, cluster: String)] in
            try Row.fetchAll(db, sql: "SELECT id, \(column) FROM volume WHERE \(column) IS NOT NULL").map { row in
                (volume: row["id"] as String, cluster: row[column] as String)
            }
        }
        return try owners.compactMap { owner -> ClusterRecord? in
            guard var before = try self.cluster(owner.cluster) else { return nil }
            before.volume = try Self.volume(owner.volume)
            before.state = .available
            return before
        }
    }
}
