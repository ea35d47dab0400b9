// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import GRDB
internal import VolumeDriver
package import VolumeModel

/// A volume whose cluster was removed, as long as the object store may have something of it.
package struct FormerVolume: Sendable, Equatable {
    package var id: VolumeID
    /// For how many days every moment can be restored.
    package var backupDays: Int
    /// When the last of them goes, but for snapshots; microseconds since 1970.
    package var keptUntil: UInt64
}

/// Which backups may go. Only this says so: metadata may be an older copy, which does not know of a cluster whose backups are needed
/// then.
extension MetadataStore {
    static let formerVolumeSchema = """
        CREATE TABLE formerVolume (id TEXT PRIMARY KEY, backupDays INTEGER NOT NULL, keptUntil INTEGER NOT NULL) STRICT;
        """

    package func setBackupDays(_ days: Int, cluster: String) throws {
        try database.write {
            try $0.execute(sql: "UPDATE cluster SET backupDays = ? WHERE id = ?", arguments: [days, cluster])
        }
    }

    /// In the transaction that forgets the cluster. One that was never filled has no backups.
    static func retire(volumeOf cluster: String, keepingBackups days: Int, _ db: Database) throws {
        let end = Date(timeIntervalSinceNow: Double(days) * 86400)
        try db.execute(
            sql: """
                INSERT OR REPLACE INTO formerVolume (id, backupDays, keptUntil)
                SELECT volume, ?, ? FROM cluster WHERE id = ? AND state = 'available'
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

    /// Nothing of a volume is kept any longer, but for snapshots. One that a cluster has is left alone.
    package func endRetention(of volume: String) throws {
        try database.write {
            try $0.execute(sql: "UPDATE formerVolume SET keptUntil = 0 WHERE id = ?", arguments: [volume])
        }
    }

    /// The object store has nothing of it any more.
    package func forget(_ former: FormerVolume) throws {
        try database.write {
            try $0.execute(sql: "DELETE FROM formerVolume WHERE id = ?", arguments: ["\(former.id)"])
        }
    }
}
