// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import GRDB
internal import Keyring

/// Clusters' roles in global clusters. They are sealed because they contain other regions' passwords.
extension MetadataStore {
    func setGlobalPart(_ part: WrappedKey, cluster: String) throws {
        let data = try JSONEncoder().encode(part)
        try execute("UPDATE cluster SET global = ? WHERE id = ?", [data, cluster])
    }

    /// Resets a filled cluster so that it is refilled on a new volume. Its backups are kept as if it had been removed,
    /// because they may hold data that no other region has.
    func beginAnew(_ cluster: ClusterRecord, on volume: VolumeRecord) throws {
        try write { db in
            try Self.retire(volumeOf: cluster.id, keepingBackups: cluster.backupDays, db)
            try db.execute(sql: "UPDATE cluster SET state = 'creating' WHERE id = ?", arguments: [cluster.id])
            try Self.replaceVolume(of: cluster.id, with: volume, db)
        }
    }
}
