// SPDX-License-Identifier: Apache-2.0

public import VolumeModel

/// Where a protection group lives: enough to find its segments, which know the rest.
public struct GroupPlacement: Hashable, Sendable {
    public var group: GroupID
    public var nodes: [NodeID]

    public init(group: GroupID, nodes: [NodeID]) {
        self.group = group
        self.nodes = nodes
    }
}

/// The configuration of one protection group during a writer's term: the log's annulled ranges, the group's members
/// and, in group 0, the map of all groups.
///
/// A tenure is one register that is replaced as a whole, as an accepted value is in Paxos: a segment takes a tenure iff
/// its epoch is not below what the segment has promised and its (`epoch`, `revision`) is above the one it has; so does
/// a segment that hears of it by gossip. A claim of a write quorum sees every tenure that a write quorum has taken, and
/// a tenure that fewer took is either seen and carried on, or overwritten. That is why the list of truncations is
/// replaced and never merged: the truncation of a takeover that died half-way may be one that its successor did not
/// see.
public struct Tenure: Hashable, Sendable {
    /// Oldest first; the last one is of the tenure's own epoch. Empty only before the first writer.
    public var truncations: [Truncation]
    public var membership: Membership
    /// Group 0 only: every group of the volume, sorted.
    public var groups: [GroupPlacement]
    /// Counts the changes of this register within one epoch.
    public var revision: UInt32

    public init(
        truncations: [Truncation] = [], membership: Membership, groups: [GroupPlacement] = [], revision: UInt32 = 1
    ) {
        self.truncations = truncations
        self.membership = membership
        self.groups = groups
        self.revision = revision
    }

    public var epoch: VolumeEpoch { truncations.last?.epoch ?? .none }
    public var stamp: Stamp { Stamp(epoch: epoch, revision: revision) }

    /// A tenure's place in the order of all tenures of a group.
    public struct Stamp: Hashable, Comparable, Sendable {
        public var epoch: VolumeEpoch
        public var revision: UInt32

        public init(epoch: VolumeEpoch, revision: UInt32) {
            self.epoch = epoch
            self.revision = revision
        }

        public static func < (a: Stamp, b: Stamp) -> Bool {
            a.epoch == b.epoch ? a.revision < b.revision : a.epoch < b.epoch
        }
    }

    /// Whether a batch of `epoch` that ends at `end` is annulled.
    ///
    /// A truncation's upper bound is not looked at, because a writer never
    /// assigns an LSN beyond the bound of the truncation that ended its term. So a wrong allocation limit cannot
    /// resurrect a batch.
    public func annuls(epoch: VolumeEpoch, end: LSN) -> Bool {
        // The newest truncation comes last, and `from` never decreases: the first one above the batch's epoch decides.
        let first = truncations.partitioningIndex { $0.epoch > epoch }
        return first < truncations.count && end > truncations[first].from
    }

    /// Whether a tenure received from the network is valid.
    public var isWellFormed: Bool {
        guard (1...2).contains(membership.sets.count) else { return false }
        // A repeated node would count several times, and a larger set would have quorums that do not overlap.
        for set in membership.sets where !(1...Membership.copies).contains(set.count) || Set(set).count < set.count {
            return false
        }
        guard membership.epoch.value < .max / 2 else { return false }
        var last = VolumeEpoch.none
        for truncation in truncations {
            guard truncation.epoch > last, truncation.from <= truncation.bound else { return false }
            last = truncation.epoch
        }
        return true
    }
}
