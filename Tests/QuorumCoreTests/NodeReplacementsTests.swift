// SPDX-License-Identifier: Apache-2.0

import QuorumCore
import SegmentCore
import Testing
import VolumeModel

@Suite struct NodeReplacementsTests {
    private static let next = (sixNodes.dropFirst() + [spareNode]).sorted()

    @Test func `a replacement applies to every group, and the reverse request cancels it`() {
        var machine: WriterMachine? = writer(groups: 2)
        var requests = NodeReplacements()
        let begun = requests.replace([sixNodes[0]], by: spareNode, in: &machine) + requests.pursue(in: &machine)
        #expect(begun.count == 2, "a segment is created for each group")
        let again = requests.replace([sixNodes[0]], by: spareNode, in: &machine) + requests.pursue(in: &machine)
        #expect(again == [])
        let turned = requests.replace([spareNode], by: sixNodes[0], in: &machine) + requests.pursue(in: &machine)
        #expect(turned == [])
        machine?.acknowledge(0, 0, sixNodes)
        _ = machine?.install(0, [spareNode])
        #expect(machine?.membership(of: .namespace)?.sets == [sixNodes], "the replacement was cancelled")
    }

    @Test func `sixteen groups change at once, and the next starts when one drops its old set`() throws {
        var machine: WriterMachine? = writer(groups: 40)
        var requests = NodeReplacements()
        _ = requests.replace([sixNodes[0]], by: spareNode, in: &machine)
        let begun = requests.pursue(in: &machine)
        #expect(begun.count == 16, "a segment is created for each group")
        #expect(requests.pursue(in: &machine) == [])
        _ = machine?.permit([spareNode])
        _ = machine?.install(0, [spareNode])
        _ = machine?.install(0, sixNodes + [spareNode])
        #expect(machine?.membership(of: .namespace)?.sets == [Self.next])
        let tenure = try #require(machine?.tenure(of: GroupID(16)))
        #expect(requests.pursue(in: &machine) == [.create(GroupID(16), spareNode, tenure)])
    }

    @Test func `a third node replaces whichever of the two earlier nodes a group has`() {
        var machine: WriterMachine? = writer(groups: 2)
        var requests = NodeReplacements()
        _ = requests.replace([sixNodes[0]], by: spareNode, in: &machine) + requests.pursue(in: &machine)
        for group: UInt32 in 0...1 { machine?.acknowledge(group, 0, sixNodes) }
        _ = machine?.install(0, [spareNode])
        _ = machine?.install(1, [spareNode])
        _ = machine?.install(1, sixNodes + [spareNode])
        _ = machine?.install(1, Self.next)
        #expect([0, 1].map { machine?.membership(of: GroupID($0))?.sets } == [[sixNodes, Self.next], [Self.next]])

        let third = NodeID(spareNode.value + 1)
        let survivors = Array(sixNodes.dropFirst())
        _ = requests.replace([sixNodes[0], spareNode], by: third, in: &machine)
        for _ in 0..<8 {
            _ = requests.pursue(in: &machine)
            for group: UInt32 in 0...1 { _ = machine?.install(group, survivors + [third]) }
        }
        for group in [GroupID(0), GroupID(1)] {
            #expect(machine?.membershipInForce(of: group)?.sets == [(survivors + [third]).sorted()])
        }
    }

    @Test func `a change inherited in a takeover is reversed if it was cancelled`() {
        let tenure = Tenure(
            truncations: [Truncation(epoch: VolumeEpoch(3), from: LSN(10), bound: LSN(100))],
            membership: Membership(epoch: MembershipEpoch(2), sets: [sixNodes, Self.next]))
        var machine: WriterMachine? = WriterMachine(
            RecoveredVolume(
                volume: VolumeID(1), epoch: VolumeEpoch(3), vdl: LSN(10), start: LSN(100),
                groups: [.init(group: .namespace, tenure: tenure, end: LSN(10))]), allocationLimit: 100)
        machine?.acknowledge(0, 10, sixNodes)
        var requests = NodeReplacements()
        _ = requests.replace([spareNode], by: sixNodes[0], in: &machine)
        #expect(machine?.membership(of: .namespace)?.sets == [sixNodes, Self.next])
        _ = requests.pursue(in: &machine)
        #expect(machine?.membership(of: .namespace)?.sets == [sixNodes])
    }
}
