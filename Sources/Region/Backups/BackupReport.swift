// SPDX-License-Identifier: Apache-2.0

/// What can be restored, as `borealis backup list --json` prints it. Times are seconds since 1970.
package struct BackupReport: Codable, Sendable {
    /// The backups of a cluster's volume, even if the cluster is gone.
    package struct Cluster: Codable, Sendable {
        package var cluster: String
        package var volume: String
        package var engine: String
        /// Whether the cluster still exists.
        package var isLive: Bool
        /// Every moment between these can be restored; null if there is no backup yet.
        @NullCodable package var earliest: Double?
        @NullCodable package var latest: Double?
        /// The start of the backtrack window; omitted if unknown.
        package var backtrackFrom: Double?
        /// The size of the newest restore point.
        package var bytes: UInt64
        /// The retention period in days; 0 if backups are off.
        package var days: Int
        /// The progress of the running backup, or why the last backup failed.
        package var reason: String?
        /// The cluster's last known name in the API; omitted if that is `cluster`.
        package var apiName: String?
    }

    package struct Snapshot: Codable, Sendable {
        package enum State: String, Codable, Sendable { case creating, available }

        package var name: String
        package var cluster: String
        package var volume: String
        package var engine: String
        package var port: Int
        package var superuser: String
        package var state: State
        /// The time that the snapshot captures or, while it is being created, the time of the request.
        package var time: Double
        package var bytes: UInt64
        package var reason: String?
        /// The master key that seals the data key. Omitted for the region's own key, and while the snapshot is being
        /// created.
        package var masterKey: String?
        /// The major version of PostgreSQL that a restore needs; omitted for MariaDB and while it is being created.
        package var majorVersion: Int?
        /// True if the region takes it for another region's, and refuses to delete it; otherwise omitted.
        package var isForeign: Bool?
    }

    /// A document that cannot be read. What it describes is missing from the report.
    package struct Damage: Codable, Sendable {
        /// The snapshot's name, if it is a snapshot's document.
        package var snapshot: String?
        package var problem: String
    }

    /// The object store's address.
    package var store: String
    package var clusters: [Cluster]
    package var snapshots: [Snapshot]
    /// Omitted if there is none.
    package var damage: [Damage]?

    package var damagedSnapshots: Set<String> { Set(damage?.compactMap(\.snapshot) ?? []) }
}
