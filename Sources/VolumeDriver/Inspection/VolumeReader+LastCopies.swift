// SPDX-License-Identifier: Apache-2.0

internal import SegmentCore
internal import StorageNode
internal import StorageWire
package import VolumeModel

/// Getting a write quorum back after three of six copies are lost for good.
///
/// A node that has lost its disk stays out, for it has forgotten its promises, and its replacement takes a write quorum of the old
/// members. But two write quorums share two nodes, so one that has forgotten all is no harm (Verbitski et al., SIGMOD 2017, section
/// 2.1: the read quorum rebuilds the write quorum). Where three are left, one gets an empty segment under its old name, which gossip
/// fills. That waits until the three have the same: then a second one, should another of them fail, hides nothing either.
extension VolumeReader {
    /// A protection group of which only three copies are left.
    package struct LastCopies: Sendable {
        package var volume: VolumeID
        package var group: GroupID
        package var members: [NodeID]
        /// Those of the others that run, on an empty disk.
        package var empty: [NodeID]
        /// Each of the three has what the others have.
        package var agree: Bool
    }

    /// Such groups, of whichever volume. Not those of which a member is merely away: it may come back with its copy.
    package func lastCopies() -> [LastCopies] {
        let nodes = survey().nodes
        let up = nodes.filter { $0.state == "up" }
        let failed = nodes.filter { $0.state == "failed" }.map(\.node)
        let groups = Dictionary(grouping: nodes.copies) { "\($0.segment.volume)/\($0.segment.group)" }.values
        return groups.flatMap { copies -> [LastCopies] in
            guard let newest = copies.map(\.segment).max(by: { $0.membership < $1.membership }),
                let volume = VolumeID(text: newest.volume)
            else { return [] }
            // During a replacement the old members and the new ones each have to have a quorum.
            return newest.sets.compactMap { members in
                let lost = members.filter { member in !copies.contains { $0.node == member } }
                let empty = lost.filter { member in up.contains { $0.node == member } }
                guard lost.count == Membership.copies - Membership.readQuorum,
                    lost.allSatisfy({ empty.contains($0) || failed.contains($0) })
                else { return nil }
                let ends = Set(copies.filter { members.contains($0.node) }.map(\.segment.scl))
                return LastCopies(
                    volume: volume, group: GroupID(newest.group), members: members, empty: empty, agree: ends.count == 1
                )
            }
        }
    }

    /// Has a node that is among their `empty` ones take part again, where they agree. It is not answered for: `lastCopies` tells.
    package func reinstate(_ node: NodeID, in groups: [LastCopies]) {
        transport.send(
            groups.filter { $0.agree && $0.empty.contains(node) }.map { last in
                // Older than any that a writer or a clone has made, so its peers send it theirs.
                let tenure = Tenure(membership: Membership(epoch: MembershipEpoch(1), sets: [last.members]))
                return SegmentOrder(
                    id: SegmentID(volume: last.volume, group: last.group, node: node), message: .install(tenure),
                    create: true)
            })
    }
}
