// SPDX-License-Identifier: Apache-2.0

internal import VolumeModel

/// A protection group of some volume: what the segments of a process's nodes have in common.
struct GroupKey: Hashable {
    var volume: VolumeID
    var group: GroupID

    func segment(on node: NodeID) -> SegmentID { SegmentID(volume: volume, group: group, node: node) }
}

extension SegmentID {
    var groupKey: GroupKey { GroupKey(volume: volume, group: group) }
}
