// SPDX-License-Identifier: Apache-2.0

package import Engines
package import Foundation

/// Every moment from `earliest` to `latest` can be restored, both included.
package struct RestoreWindow: Codable, Equatable, Sendable {
    /// The data plane's name for the backed-up volume. It identifies the backups even after the cluster is deleted.
    package var volume: String
    package var earliest: Date
    package var latest: Date
    /// Whether the cluster has moved on to a volume that has no backup yet; nil means false.
    package var isSuperseded: Bool?

    package init(volume: String, earliest: Date, latest: Date) {
        self.volume = volume
        self.earliest = earliest
        self.latest = latest
    }
}

/// What can be restored.
package struct ObservedBackups: Sendable {
    package struct Snapshot: Sendable {
        /// Unique in the region.
        package var name: String
        /// The source cluster's data plane name, which another cluster may have reused since.
        package var cluster: String
        /// The source cluster's volume, as in `RestoreWindow`.
        package var volume: String
        package var engine: EngineKind
        package var port: Int
        package var masterUsername: String
        /// False while the snapshot is being created.
        package var isAvailable: Bool
        /// The point in time that the snapshot captures or, while it is being created, the time of the request.
        package var time: Date
        /// Why the snapshot failed. The data plane does not retry on its own.
        package var reason: String?
        /// The master key under which it can be restored; nil: the region's own.
        package var masterKey: String?
        /// As in `ObservedCluster`.
        package var majorVersion: Int?
        /// Whether the data plane takes it for another region's, and refuses to delete it.
        package var isForeign = false

        package init(
            name: String, cluster: String, volume: String, engine: EngineKind, port: Int, masterUsername: String,
            isAvailable: Bool, time: Date, reason: String?
        ) {
            self.name = name
            self.cluster = cluster
            self.volume = volume
            self.engine = engine
            self.port = port
            self.masterUsername = masterUsername
            self.isAvailable = isAvailable
            self.time = time
            self.reason = reason
        }
    }

    /// The windows of existing clusters that have a backup, by cluster name.
    package var windows: [String: RestoreWindow]
    package var snapshots: [Snapshot]
    /// The names of further snapshots, which cannot be read until somebody repairs them.
    package var damagedSnapshots: Set<String> = []
    /// The earliest backtrack times, where known, by cluster name.
    package var backtrackFrom: [String: Date] = [:]

    package init(windows: [String: RestoreWindow], snapshots: [Snapshot]) {
        self.windows = windows
        self.snapshots = snapshots
    }
}
