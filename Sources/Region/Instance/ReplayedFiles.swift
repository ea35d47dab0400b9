// SPDX-License-Identifier: Apache-2.0

package import VolumeModel

/// Which of the files that a reader's replay has created are in the volume at a read point.
///
/// A path alone is not enough: the volume may still have an earlier file there, or the writer may recreate this one
/// during recovery. Neither is possible once the writer has a checkpoint past the position at which the reader had the
/// file.
package struct ReplayedFiles {
    private static let sightingsMax = 1024
    /// The record that was being replayed may have created the file. It begins within this many bytes of the position,
    /// after a page header.
    private static let margin: UInt64 = 64

    private var sightings: [(below: FileID, position: UInt64)] = []
    private var created = FileID.none

    package init() {}

    /// - Parameter position: the replay position, read after the files were counted
    package mutating func saw(below file: FileID, at position: UInt64) {
        guard file > sightings.last?.below ?? created, sightings.count < Self.sightingsMax else { return }
        sightings.append((file, position))
    }

    /// The id below which all files are older than the writer's checkpoint.
    package mutating func created(before checkpoint: UInt64) -> FileID {
        while let first = sightings.first, first.position + Self.margin < checkpoint {
            created = sightings.removeFirst().below
        }
        return created
    }
}
