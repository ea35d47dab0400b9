// SPDX-License-Identifier: Apache-2.0

public import VolumeModel

/// How far a segment's history is in layers, and where the log continues.
public struct Floor: Hashable, Sendable {
    /// All the group's parts that end at or below this are in layers.
    public var lsn: LSN
    /// The end of the last of them: the next part's `previous`.
    public var previous: LSN
    /// Group 0 only: the end of each other group's last part at or below `lsn`, sorted by group; groups with no such
    /// part are omitted.
    public var ends: [GroupEnd]

    public init(lsn: LSN = .zero, previous: LSN = .zero, ends: [GroupEnd] = []) {
        self.lsn = lsn
        self.previous = previous
        self.ends = ends
    }
}

/// The end of a group's last part at some point of the log.
public struct GroupEnd: Hashable, Sendable {
    public var group: GroupID
    public var end: LSN

    public init(group: GroupID, end: LSN) {
        self.group = group
        self.end = end
    }
}

extension [GroupEnd] {
    /// Records the parts that group 0's header of a batch lists.
    public mutating func note(_ header: BatchHeader) {
        for group in header.participants {
            let index = position(of: group)
            if index < count, self[index].group == group {
                self[index].end = header.end
            } else {
                insert(GroupEnd(group: group, end: header.end), at: index)
            }
        }
    }

    /// The end of `group`'s last part; zero before its first.
    public func end(of group: GroupID) -> LSN {
        let index = position(of: group)
        return index < count && self[index].group == group ? self[index].end : .zero
    }

    /// The first index whose group is not below `group`. A large volume has thousands, and this runs for every batch.
    private func position(of group: GroupID) -> Int { partitioningIndex { $0.group >= group } }
}
