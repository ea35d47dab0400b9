// SPDX-License-Identifier: Apache-2.0

package import Engines
package import Foundation

/// Every moment from `earliest` to `latest` can be restored, both included.
package struct RestoreWindow: Codable, Equatable, Sendable {
    /// The data plane's name of what is backed up, by which it is found also when its cluster is gone.
    package var volume: String
    package var earliest: Date
    package var latest: Date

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
        /// The data plane's name; there may be another cluster of that name by now.
        package var cluster: String
        /// That cluster's, as in `RestoreWindow`.
        package var volume: String
        package var engine: EngineKind
        package var port: Int
        package var masterUsername: String
        /// Else it is being made.
        package var isAvailable: Bool
        /// What it has: the cluster as it was then; while it is being made, when that was asked for.
        package var time: Date
        /// Why it was not made: it is not tried again by itself.
        package var reason: String?
        /// The master key under which it can be restored; nil: the region's own.
        package var masterKey: String?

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

    /// By the name of a cluster that is there and has been backed up.
    package var windows: [String: RestoreWindow]
    package var snapshots: [Snapshot]
    /// Since when clusters can go back to every moment, by name; those of which that is known.
    package var backtrackFrom: [String: Date] = [:]

    package init(windows: [String: RestoreWindow], snapshots: [Snapshot]) {
        self.windows = windows
        self.snapshots = snapshots
    }
}
