// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Foundation
internal import GRDB
internal import VolumeDriver
package import VolumeModel

/// The volume of a removed cluster, tracked while the object store may hold backups of it.
package struct FormerVolume: Sendable, Equatable {
    package var id: VolumeID
    /// The point-in-time restore window, in days.
    package var backupDays: Int
    /// When the last backup other than snapshots expires, in microseconds since 1970.
    package var keptUntil: UInt64

    /// Whether more than its snapshots is still kept.
    var isKept: Bool { keptUntil > ExpiryClock.now }
}

/// Records which backups may be deleted. An explicit record is required, because the metadata may be an older copy that
/// lacks a cluster whose backups are still needed.
extension MetadataStore {
    package func setBackupDays(_ days: Int, cluster: String) throws {
        try execute("UPDATE cluster SET backupDays = ? WHERE id = ?", [days, cluster])
    }

    /// The volumes that can be backed up, each as the record that its cluster has or had on it.
    package func backupSources() throws -> [ClusterRecord] {
        // A cluster is on a former volume between `fallBack` and its writer's start.
        let former = Set(try formerVolumes().map(\.id))
        let current = try clusters().compactMap { cluster -> ClusterRecord? in
            try cluster.state == .available || former.contains(cluster.volume) ? cluster : beforeExchange(cluster)
        }
        return try current + unsavedVolumes() + fallbacks()
    }

    /// Runs in the transaction that deletes the cluster. A cluster that was never filled has no backups.
    static func retire(volumeOf cluster: String, keepingBackups days: Int, _ db: Database) throws {
        let end = Date(timeIntervalSinceNow: Double(days) * 86400)
        try db.execute(
            sql: """
                INSERT OR REPLACE INTO formerVolume (id, backupDays, keptUntil)
                SELECT volume, ?, ? FROM cluster
                WHERE id = ? AND (state = 'available' OR volume IN (SELECT id FROM formerVolume))
                """, arguments: [days, Int64(end.microseconds), cluster])
    }

    package func formerVolumes() throws -> [FormerVolume] {
        try database.read { db in
            try Row.fetchAll(db, sql: "SELECT * FROM formerVolume ORDER BY id").map { row in
                FormerVolume(
                    id: try Self.volume(row["id"]), backupDays: row["backupDays"],
                    keptUntil: UInt64(bitPattern: row["keptUntil"] as Int64))
            }
        }
    }

    /// Expires all backups except snapshots of a deleted cluster's last volume, and of those it had before.
    package func endRetention(of volume: String) throws {
        try execute("UPDATE formerVolume SET keptUntil = 0 WHERE ? IN (id, lastVolume)", [volume])
    }

    /// Deletes the record once the object store holds nothing of the volume.
    package func forget(_ former: FormerVolume) throws {
        try execute("DELETE FROM formerVolume WHERE id = ?", ["\(former.id)"])
    }
}
