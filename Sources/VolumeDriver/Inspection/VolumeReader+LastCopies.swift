// SPDX-License-Identifier: Apache-2.0

internal import SegmentCore
internal import StorageNode
internal import StorageWire
package import VolumeModel

/// Getting a write quorum back after three of six copies are lost for good.
///
/// A node that has lost its disk may not rejoin, because it has forgotten its promises, and replacing it takes a write
/// quorum of the old members. But any two write quorums share two nodes, so one such node is harmless (Verbitski et
/// al., SIGMOD 2017, section 2.1: the read quorum rebuilds the write quorum). With three copies left, one lost node
/// gets an empty segment under its old name, which gossip fills. This waits until the three copies agree, so that if
/// one of them fails, reinstating a second node hides no records either.
extension VolumeReader {
    /// A protection group of which only three copies are left.
    package struct LastCopies: Sendable {
        package var volume: VolumeID
        package var group: GroupID
        package var members: [NodeID]
        /// The members without a copy that are running on an empty disk.
        package var empty: [NodeID]
        /// The members that are offline because of their disks.
        package var failed: [NodeID]
        /// Whether the three copies have the same SCL, as far as gossip can bring that about.
        package var agree: Bool

        package var hasVacancy: Bool { members.count < Membership.copies }
    }

    /// The groups of any volume that are down to three copies. Excludes groups with a member that is merely
    /// unreachable, which may return with its copy.
    package func lastCopies() -> [LastCopies] {
        let nodes = survey().nodes
        let up = nodes.filter { $0.state == .up }
        let failed = nodes.filter { $0.state == .failed }.map(\.node)
        let groups = Dictionary(grouping: nodes.copies) { "\($0.segment.volume)/\($0.segment.group)" }.values
        return groups.flatMap { copies -> [LastCopies] in
            guard let newest = copies.map(\.segment).max(by: { $0.membership < $1.membership }),
                let volume = VolumeID(text: newest.volume)
            else { return [] }
            // During a replacement the old members and the new ones each have to have a quorum.
            return newest.sets.compactMap { members in
                let lost = members.filter { member in !copies.contains { $0.node == member } }
                let empty = lost.filter { member in up.contains { $0.node == member } }
                guard lost.count == members.count - Membership.readQuorum,
                    lost.allSatisfy({ empty.contains($0) || failed.contains($0) })
                else { return nil }
                return LastCopies(
                    volume: volume, group: GroupID(newest.group), members: members, empty: empty,
                    failed: lost.filter { failed.contains($0) },
                    agree: Self.agree(copies.filter { members.contains($0.node) }.map(\.segment)))
            }
        }
    }

    /// Ignores one copy that has missed a takeover and made a promise to the next one, which is waiting for a fourth
    /// node. Until that one ends, the copy refuses the newest tenure and keeps its annulled parts.
    private static func agree(_ copies: [NodeStatus.Segment]) -> Bool {
        let newest = copies.compactMap(\.epoch).max() ?? 0
        let others = copies.filter { $0.epoch ?? newest == newest || $0.promised <= newest }
        return Set((others.count > 1 ? others : copies).map(\.scl)).count == 1
    }

    /// Readmits a node to the groups that list it as `empty` and whose copies agree. Does not wait for a reply: check
    /// `lastCopies`.
    package func reinstate(_ node: NodeID, in groups: [LastCopies]) {
        transport.send(
            groups.filter { $0.agree && $0.empty.contains(node) }.map { last in
                // Older than any tenure from a writer or a clone, so the node's peers send it theirs.
                let tenure = Tenure(membership: Membership(epoch: MembershipEpoch(1), sets: [last.members]))
                return SegmentCommand(
                    id: SegmentID(volume: last.volume, group: last.group, node: node), message: .install(tenure),
                    create: true)
            })
    }
}
