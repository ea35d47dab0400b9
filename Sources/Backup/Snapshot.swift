// SPDX-License-Identifier: Apache-2.0

package import VolumeModel

/// A named restore point. It is kept until explicitly deleted, even after its cluster is gone.
package struct Snapshot: Codable, Sendable, Equatable {
    package var name: String
    package var volume: String
    /// The LSN of the restore point.
    package var lsn: UInt64
    /// The time that the snapshot captures, in microseconds since 1970.
    package var time: UInt64
    /// Equal to `time` if the snapshot is of a moment within the restore point; nil if it is of the point's end.
    package var moment: UInt64?
    package var bytes: UInt64
    package var cluster: ClusterNote

    package init(
        name: String, volume: VolumeID, point: RestorePoint, moment: UInt64? = nil, cluster: ClusterNote
    ) {
        self.name = name
        self.volume = "\(volume)"
        lsn = point.lsn
        time = moment ?? point.time
        self.moment = moment
        bytes = point.bytes
        self.cluster = cluster
    }

    /// AWS's rule: a letter first, then letters, digits and single hyphens, none at the end.
    package static func isName(_ text: String) -> Bool {
        text.utf8.count <= 63 && text.wholeMatch(of: /[a-z][a-z0-9]*(-[a-z0-9]+)*/) != nil
    }
}
