// SPDX-License-Identifier: Apache-2.0

/// What can be restored, as `borealis backup list --json` prints it. Times are seconds since 1970.
package struct BackupReport: Codable, Sendable {
    /// Of a cluster's volume, also when the cluster is gone.
    package struct Cluster: Codable, Sendable {
        package var cluster: String
        package var volume: String
        package var engine: String
        /// Whether the cluster is there still.
        package var isLive: Bool
        /// Every moment between these can be restored; null: none yet.
        @NullCodable package var earliest: Double?
        @NullCodable package var latest: Double?
        /// Since when it can go back to every moment in place; left out if that is not known.
        package var backtrackFrom: Double?
        /// Of the newest restore point.
        package var bytes: UInt64
        /// For how many days backups are kept; 0: there are none.
        package var days: Int
        /// What is being sent, or why the last backup failed.
        package var reason: String?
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
        /// What it has: the cluster as it was then; while it is being created, when it was asked for.
        package var time: Double
        package var bytes: UInt64
        package var reason: String?
        /// What its data key is sealed under; left out if that is the region's own, or while it is being created.
        package var masterKey: String?
    }

    /// The object store's address.
    package var store: String
    package var clusters: [Cluster]
    package var snapshots: [Snapshot]
}
