// SPDX-License-Identifier: Apache-2.0

internal import VolumeModel

/// Why a storage process does not start on another zone's journal, as when two disks are mounted the wrong way round.
struct MisplacedJournal: Error, CustomStringConvertible {
    let directory: String
    /// A node that has entries in it.
    let node: NodeID

    var description: String {
        "\(directory) has the journal of zone \(node.zoneName) (put each zone's directory or disk in its own place)"
    }
}
