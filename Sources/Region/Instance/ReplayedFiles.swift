// SPDX-License-Identifier: Apache-2.0

package import VolumeModel

/// Which of the files that a reader's replay has created are in the volume at a read point.
///
/// A path alone does not tell: the volume may still have an earlier file there. But the writer has made a file once it is past the
/// position at which the reader had it. A `StreamMark`'s VDL is noted before its position, so the file is sure to be in the next
/// mark's.
package struct ReplayedFiles {
    private static let sightingsMax = 1024

    private var sightings: [(below: FileID, position: UInt64)] = []
    private var lastMark: UInt64 = 0
    private var created = FileID.none

    package init() {}

    /// - Parameter position: how far replay had got, asked after the files were counted
    package mutating func saw(below file: FileID, at position: UInt64) {
        guard file > sightings.last?.below ?? created, sightings.count < Self.sightingsMax else { return }
        sightings.append((file, position))
    }

    /// The id below which the volume has all files, as of the mark with that position.
    package mutating func created(byMarkAt position: UInt64) -> FileID {
        guard position > lastMark else { return created }
        // The record that begins at a sighting's position may have made the file, and a secondary cluster's marks are one too high.
        while let first = sightings.first, first.position + 1 < lastMark { created = sightings.removeFirst().below }
        lastMark = position
        return created
    }
}
