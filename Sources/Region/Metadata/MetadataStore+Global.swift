// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import GRDB
internal import Keyring
internal import VolumeModel

/// Clusters' roles in global clusters. They are sealed because they contain other regions' passwords.
extension MetadataStore {
    func setGlobalPart(_ part: WrappedKey, cluster: String) throws {
        let data = try JSONEncoder().encode(part)
        try execute("UPDATE cluster SET global = ? WHERE id = ?", [data, cluster])
    }

    /// Resets a filled cluster so that it is refilled on a new volume. Its backups are kept as if it had been removed,
    /// because they may hold data that no other region has.
    ///
    /// - Parameter savingOld: whether storage nodes keep the old volume for a snapshot, until `endSaving`
    func beginAnew(_ cluster: ClusterRecord, on volume: VolumeRecord, savingOld: Bool) throws {
        try write { db in
            try Self.retire(volumeOf: cluster.id, keepingBackups: cluster.backupDays, db)
            try db.execute(
                sql: "UPDATE cluster SET state = 'creating', origin = NULL WHERE id = ?", arguments: [cluster.id])
            try Self.replaceVolume(of: cluster.id, with: volume, db)
            guard savingOld else { return }
            try db.execute(
                sql: "UPDATE volume SET unsavedOf = ? WHERE id = ?", arguments: [cluster.id, "\(cluster.volume)"])
        }
    }

    /// The volumes that await a snapshot after `beginAnew`, each as the record that its cluster had on it.
    func unsavedVolumes() throws -> [ClusterRecord] {
        let owners = try database.read { db -> [(volume: String, cluster: String)] in
            try Row.fetchAll(db, sql: "SELECT id, unsavedOf FROM volume WHERE unsavedOf IS NOT NULL").map { row in
                (volume: row["id"] as String, cluster: row["unsavedOf"] as String)
            }
        }
        return try owners.compactMap { owner -> ClusterRecord? in
            guard var before = try self.cluster(owner.cluster) else { return nil }
            before.volume = try Self.volume(owner.volume)
            before.state = .available
            return before
        }
    }

    func endSaving(_ volume: VolumeID) throws {
        try execute("UPDATE volume SET unsavedOf = NULL WHERE id = ?", ["\(volume)"])
    }
}
