// SPDX-License-Identifier: Apache-2.0

internal import SegmentCore
internal import VolumeModel

/// A zone and one more node lose their disks, and one of these nodes rejoins empty, as in `VolumeReader+LastCopies`.
extension Simulation {
    /// Does nothing unless all groups have their six copies on the same nodes.
    func loseZoneAndNode() {
        forgetRepaired()
        let groups = (0..<Self.groupsMax).filter { place in nodes.contains { $0.segments[place] != nil } }
        guard rots.isEmpty, replacement == nil, let members = memberships(of: .namespace).first,
            members.count == Membership.copies,
            groups.allSatisfy({ memberships(of: GroupID(UInt32($0))) == [members] })
        else { return }
        let hosts = members.compactMap(index(of:))
        guard hosts.allSatisfy({ host in groups.allSatisfy { nodes[host].segments[$0]?.flushed ?? 0 > 0 } }) else {
            return
        }
        // Lose the nodes with the most data, which is the worst case.
        let best = hosts.sorted {
            nodes[$0].segments[0]?.machine.scl ?? .zero > nodes[$1].segments[0]?.machine.scl ?? .zero
        }
        let zone = nodes[best[0]].id.zone
        let others = best.filter { nodes[$0].id.zone != zone }
        let lost = best.filter { nodes[$0].id.zone == zone } + [others[0]]
        totals.lostWriteQuorums += 1
        for index in lost { destroy(index) }
        reinstatement = (nodes[lost[0]].id, groups, members)
        // Start a takeover while the only node that may have the last batches is down.
        crash(others[1], for: 100_000)
        spawn()
        let until = now + 80_000
        while oracle.violation == nil, now < until, step() {}
    }

    /// Runs at every restart, because the node may have crashed before its new segments were on disk.
    func reinstate(_ index: Int) {
        guard let (node, groups, members) = reinstatement, node == nodes[index].id else { return }
        let tenure = Tenure(membership: Membership(epoch: MembershipEpoch(1), sets: [members]))
        for place in groups where nodes[index].segments[place]?.machine.tenure.revision ?? 0 == 0 {
            let (group, id) = (GroupID(UInt32(place)), nodes[index].id)
            note("\(id) takes part in \(group) again")
            nodes[index].segments[place] = SimulatedSegment(
                volume: Self.volume, group: group, node: id, rules: options.rules)
            deliver(.install(tenure), to: index, group, payload: 0, from: .node(id))
        }
    }
}
