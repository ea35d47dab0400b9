// SPDX-License-Identifier: Apache-2.0

public import SegmentCore
public import VolumeModel

/// The result of a takeover: everything that a ``WriterMachine`` needs to start.
public struct RecoveredVolume: Hashable, Sendable {
    public var volume: VolumeID
    public var epoch: VolumeEpoch
    /// The end of the last batch that exists.
    public var vdl: LSN
    /// The start of the next batch: at or above every LSN that an older writer can have assigned.
    public var start: LSN
    /// Sorted by group; group 0 comes first.
    public var groups: [Group]

    public struct Group: Hashable, Sendable {
        public var group: GroupID
        /// As installed on a write quorum.
        public var tenure: Tenure
        /// The end of the group's last part; zero before its first.
        public var end: LSN

        public init(group: GroupID, tenure: Tenure, end: LSN) {
            self.group = group
            self.tenure = tenure
            self.end = end
        }
    }

    public init(volume: VolumeID, epoch: VolumeEpoch, vdl: LSN, start: LSN, groups: [Group]) {
        self.volume = volume
        self.epoch = epoch
        self.vdl = vdl
        self.start = start
        self.groups = groups
    }
}

extension Membership {
    /// Whether a write quorum satisfies the predicate in every set (in any set, if `bothSetsDuringChange` is off).
    public func hasWriteQuorum(_ rules: SafetyRules, _ holds: (NodeID) -> Bool) -> Bool {
        if !rules.bothSetsDuringChange, sets.count == 2 {
            return sets.contains { Membership(epoch: epoch, sets: [$0]).hasQuorum(rules.writeQuorum, holds) }
        }
        return hasQuorum(rules.writeQuorum, holds)
    }
}
