// SPDX-License-Identifier: Apache-2.0

internal import SegmentCore
internal import VolumeModel

/// Decides which nodes join a group that was created while they were down.
///
/// A group of four or five behaves like a group of six whose other members have never promised or stored anything.
/// Every write quorum, before and after they join, is four of the same six nodes, so joining needs no overlapping sets.
public struct Vacancies: Sendable {
    var known: [NodeID]
    /// The nodes that are being replaced, and the node that replaces them.
    var leaving: [NodeID]
    var successor: NodeID?

    /// The nodes that can be added to all of `sets`.
    func candidates(for sets: [[NodeID]]) -> [NodeID] {
        let staying = known.filter { !leaving.contains($0) }
        return staying.filter { node in
            // A third node in the zone means a replacement that has not been announced yet.
            guard staying.count(where: { $0.zone == node.zone }) == Membership.copiesPerZone else { return false }
            return sets.allSatisfy { set in
                let neighbors = set.filter { $0.zone == node.zone }
                // A node that is to replace a member must not join beside it.
                let allowed = node == successor ? staying : known
                return neighbors.count < Membership.copiesPerZone
                    && neighbors.allSatisfy { $0 != node && allowed.contains($0) }
            }
        }
    }
}

extension [[NodeID]] {
    fileprivate func adding(_ nodes: [NodeID]) -> Self { map { ($0 + nodes).sorted() } }
}

extension WriterMachine {
    /// Asks a group's candidates to create their segment, and adds those that have. Call it on each tick: it serves
    /// one group at a time, since the nodes may stay down for days.
    public mutating func fill(_ vacancies: Vacancies) -> [WriterAction] {
        let short = groups.indices.filter {
            groups[$0].isOpen && groups[$0].tenure.membership.sets[0].count < Membership.copies
        }
        guard !isFenced, !short.isEmpty else { return [] }
        vacancyTurn += 1
        let place = short[vacancyTurn % short.count]
        let group = groups[place]
        var actions: [WriterAction] = []
        var ready: [NodeID] = []
        for node in vacancies.candidates(for: group.membershipInForce.sets + group.plan.flatMap(\.sets)) {
            if let index = group.index(of: node), !group.nodes[index].isKnown {
                actions.append(propose(to: group.nodes[index], of: group))
            } else if prepare(node, at: place, into: &actions) {
                ready.append(node)
            }
        }
        let sets = group.tenure.membership.sets.adding(ready)
        guard !ready.isEmpty, group.canDecide(sets, rules) else { return actions }
        // Changes that are planned or undecided may need the new members for their quorum.
        for step in group.plan.indices { groups[place].plan[step].sets = group.plan[step].sets.adding(ready) }
        for pending in group.memberships.indices.suffix(group.pending.count) {
            groups[place].memberships[pending].sets = group.memberships[pending].sets.adding(ready)
        }
        take(.init(sets: sets, outcome: .replaced), at: place, into: &actions)
        return actions
    }
}

extension RecoveryMachine {
    /// Completes a group's quorum with a candidate if only three members have promised. Call it before each tick.
    ///
    /// Three members are a read quorum: one of them has seen every decision, and their promises leave an older writer
    /// without a write quorum. Two are not, so a takeover never adds a second candidate. Both might have been members
    /// of a newer tenure, and have lost their disks since.
    public mutating func fill(_ vacancies: Vacancies) -> [RecoveryAction] {
        var actions: [RecoveryAction] = []
        // Group 0's quorum may change the list of groups, so it comes last.
        for (place, group) in groups.enumerated().reversed() {
            guard phase == .claiming, let tenure = group.tenure, !group.isClaimed(rules),
                tenure.membership.hasQuorum(Membership.readQuorum, { group.report(of: $0) != nil })
            else { continue }
            let candidates = vacancies.candidates(for: tenure.membership.sets)
            if let node = candidates.first(where: { group.report(of: $0) != nil }) {
                groups[place].tenure?.membership = Membership(
                    epoch: tenure.membership.epoch.next, sets: tenure.membership.sets.adding([node]))
                countPromises(after: place, into: &actions)
            } else if rules.createOnlyWithPermit, candidates.contains(where: { permits[$0] == epoch.next }) {
                // A successor may have come since the three promises, so they are renewed.
                claimNextEpoch(into: &actions)
                break
            } else {
                let permitted = candidates.filter { !rules.createOnlyWithPermit || permits[$0] != nil }
                actions += permitted.map { .create(group.group, $0, tenure) }
                ask(place, candidates, into: &actions)
            }
        }
        return actions
    }
}
