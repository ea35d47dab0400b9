// SPDX-License-Identifier: Apache-2.0

package import Backup
package import VolumeModel

/// A stretch of a cluster's life in which it had one volume.
///
/// A cluster that goes back gets another volume, which begins with what an older one was. What it was at a moment is
/// therefore what the volume was that it had then. Times are microseconds since 1970.
package struct VolumeSpan: Sendable, Equatable {
    package var volume: VolumeID
    /// From when on clients were let in. Before, the volume was being filled, or its engine recovered.
    package var since: UInt64
    /// When its engine had stopped; nil: the cluster has it now.
    package var until: UInt64?

    package init(volume: VolumeID, since: UInt64, until: UInt64?) {
        self.volume = volume
        self.since = since
        self.until = until
    }

    func contains(_ moment: UInt64) -> Bool { since <= moment && moment <= until ?? .max }
}

/// That a cluster went back to an earlier moment.
package struct BacktrackRecord: Sendable, Equatable {
    /// Whoever asks twice with the same one gets it once.
    package var id: String
    package var cluster: String
    /// What it had until then. The storage nodes keep it for a while: it can go back there, too.
    package var former: VolumeSpan
    /// The moment that it went back to.
    package var moment: UInt64

    package init(id: String, cluster: String, former: VolumeSpan, moment: UInt64) {
        self.id = id
        self.cluster = cluster
        self.former = former
        self.moment = moment
    }
}

/// A volume that takes the place of a cluster's.
package struct VolumeExchange: Sendable {
    package var cluster: ClusterRecord
    package var volume: VolumeRecord
    /// What it is to be filled with; nil: it has its data.
    package var origin: RestoreOrder?
    /// Where its own log begins, if it has its data.
    package var start = LSN.zero
    package var id: String
    package var moment: UInt64
    /// Since when the cluster could go back until now, if that is known.
    package var earliest: UInt64?

    package init(cluster: ClusterRecord, volume: VolumeRecord, origin: RestoreOrder?, id: String, moment: UInt64) {
        self.cluster = cluster
        self.volume = volume
        self.origin = origin
        self.id = id
        self.moment = moment
    }
}
