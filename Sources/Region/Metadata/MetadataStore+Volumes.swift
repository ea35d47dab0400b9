// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import GRDB
package import Keyring
package import VolumeModel

/// Volumes and their wrapped keys.
extension MetadataStore {
    package func volumes() throws -> [VolumeRecord] {
        try remembered(\.volumes) { db in
            try Row.fetchAll(db, sql: "SELECT * FROM volume ORDER BY id").map { row in
                var volume = VolumeRecord(
                    id: try Self.volume(row["id"]), groupBytes: UInt64(bitPattern: row["groupBytes"] as Int64),
                    chunkBytes: UInt64(bitPattern: row["chunkBytes"] as Int64), dataKey: try Self.decode(row["dataKey"])
                )
                // A read-only copy is not migrated.
                volume.hasUnsignedBackups = row["hasUnsignedBackups"] ?? true
                return volume
            }
        }
    }

    func volume(of cluster: ClusterRecord) throws -> VolumeRecord {
        guard let found = try volumes().first(where: { $0.id == cluster.volume }) else {
            throw RegionError("the metadata is incomplete", remedy: "restore it from a backup")
        }
        return found
    }

    /// Volumes that no cluster has or needs any more; storage nodes may still hold them.
    package func removedVolumes() throws -> [VolumeID] {
        try database.read { db in
            try String.fetchAll(
                db, sql: "SELECT id FROM volume WHERE isRemoved AND ifnull(unsavedOf, fallbackOf) IS NULL ORDER BY id"
            ).map(Self.volume)
        }
    }

    /// Deletes a removed volume's record and key. Call only once no storage node holds any of its data.
    package func erase(_ volume: VolumeID) throws {
        try write { db in
            try db.execute(sql: "DELETE FROM protectionGroup WHERE volume = ?", arguments: ["\(volume)"])
            try db.execute(sql: "DELETE FROM volume WHERE id = ? AND isRemoved", arguments: ["\(volume)"])
        }
    }

    static func remove(volumeOf cluster: String, _ db: Database) throws {
        try db.execute(
            sql: "UPDATE volume SET isRemoved = 1 WHERE id = (SELECT volume FROM cluster WHERE id = ?)",
            arguments: [cluster])
    }

    /// - Parameter isUnfinished: no cluster owns the volume yet. It is inserted again, without the flag, once one does.
    static func insert(_ volume: VolumeRecord, isUnfinished: Bool = false, _ db: Database) throws {
        try db.execute(
            sql: """
                INSERT INTO volume (id, groupBytes, chunkBytes, dataKey, isUnfinished) VALUES (?, ?, ?, ?, ?)
                ON CONFLICT (id) DO UPDATE SET isUnfinished = excluded.isUnfinished
                """,
            arguments: [
                "\(volume.id)", Int64(bitPattern: volume.groupBytes), Int64(bitPattern: volume.chunkBytes),
                try JSONEncoder().encode(volume.dataKey), isUnfinished,
            ])
    }

    /// Records a volume before storage nodes hold any of it. Later, `insert` gives it a cluster or `giveUp` discards
    /// it.
    package func begin(_ volume: VolumeRecord) throws {
        try write { try Self.insert(volume, isUnfinished: true, $0) }
    }

    /// Marks a volume for removal unless a cluster owns it.
    ///
    /// - Parameter volume: nil selects all unfinished volumes
    package func giveUp(_ volume: VolumeID?) throws {
        try execute(
            "UPDATE volume SET isRemoved = 1, isUnfinished = 0 WHERE isUnfinished AND id = ifnull(?, id)",
            [volume.map { "\($0)" }])
    }

    /// Stores a rewrapped data key.
    package func update(dataKey: WrappedKey, of volume: VolumeID) throws {
        try execute("UPDATE volume SET dataKey = ? WHERE id = ?", [try JSONEncoder().encode(dataKey), "\(volume)"])
    }
}
