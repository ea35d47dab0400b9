// SPDX-License-Identifier: Apache-2.0

package import Backup
package import VolumeModel

/// A period during which a cluster used one volume.
///
/// A backtrack gives a cluster a new volume that starts from an older one's content. The cluster's state at a given
/// time is therefore in the volume that it used then. Times are microseconds since 1970.
package struct VolumeSpan: Sendable, Equatable {
    package var volume: VolumeID
    /// When clients were first admitted. Before that, the volume was being filled or the engine was recovering.
    package var since: UInt64
    /// When the engine stopped. Nil for the cluster's current volume.
    package var until: UInt64?
    /// As in `ClusterRecord`.
    package var majorVersion: Int?

    package init(volume: VolumeID, since: UInt64, until: UInt64?, majorVersion: Int? = nil) {
        self.volume = volume
        self.since = since
        self.until = until
        self.majorVersion = majorVersion
    }

    func contains(_ moment: UInt64) -> Bool { since <= moment && moment <= until ?? .max }
}

/// The record of one backtrack, or of an upgrade, which is a backtrack to its own time.
package struct BacktrackRecord: Sendable, Equatable {
    /// The request's idempotency key.
    package var id: String
    package var cluster: String
    /// The previous volume. Storage nodes keep it for a while, so that the cluster can backtrack into it too.
    package var former: VolumeSpan
    /// The target time.
    package var moment: UInt64

    package init(id: String, cluster: String, former: VolumeSpan, moment: UInt64) {
        self.id = id
        self.cluster = cluster
        self.former = former
        self.moment = moment
    }
}

/// The replacement of a cluster's volume.
package struct VolumeExchange: Sendable {
    package var cluster: ClusterRecord
    package var volume: VolumeRecord
    /// The backup to fill the new volume from. Nil if it already has its data.
    package var origin: RestoreSource?
    package var id: String
    package var moment: UInt64
    /// The cluster's earliest backtrack time before the exchange, if known.
    package var earliest: UInt64?
    /// The major version that is to run on the new volume.
    package var majorVersion: Int?
    /// The upgrade that the exchange begins or undoes.
    package var upgrade: UpgradeRecord?

    package init(cluster: ClusterRecord, volume: VolumeRecord, origin: RestoreSource?, id: String, moment: UInt64) {
        self.cluster = cluster
        self.volume = volume
        self.origin = origin
        self.id = id
        self.moment = moment
    }
}
