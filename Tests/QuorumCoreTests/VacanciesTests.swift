// SPDX-License-Identifier: Apache-2.0

import QuorumCore
import SegmentCore
import Testing
import VolumeModel

/// Groups that lack the first one or two of `sixNodes`, which share a zone with `spareNode`.
@Suite struct VacanciesTests {
    private let vacancies = NodeReplacements().vacancies(among: sixNodes)

    /// A fleet and its writer, with one batch on every member.
    private func begun(members count: Int) throws -> (fleet: Fleet, writer: WriterMachine) {
        var fleet = Fleet(members: sixNodes.suffix(count))
        var writer = WriterMachine(try #require(fleet.takeOver(epoch: 1).volume), allocationLimit: 100)
        fleet.write(10, by: &writer, reaching: sixNodes.suffix(count))
        return (fleet, writer)
    }

    @Test func `a returning node fills its vacancy although another stays down`() throws {
        var writer = try begun(members: 4).writer
        _ = writer.fill(vacancies)
        _ = writer.permit([sixNodes[0], sixNodes[1]])
        for _ in 1...2 {
            let actions = writer.fill(vacancies)
            #expect(actions.invited == [sixNodes[0], sixNodes[1]])
        }
        #expect(writer.membership(of: .namespace)?.nodes.count == 4)
        _ = writer.install(0, [sixNodes[1]])
        _ = writer.fill(vacancies)
        #expect(writer.membership(of: .namespace)?.sets == [Array(sixNodes.suffix(5))])
    }

    @Test(arguments: [(sixNodes[0], [spareNode]), (sixNodes[1], [sixNodes[0]]), (nil, [])] as [(NodeID?, [NodeID])])
    func `a new node fills a vacancy only if it replaces the absent node`(old: NodeID?, expected: [NodeID]) throws {
        var writer: WriterMachine? = try begun(members: 5).writer
        var requests = NodeReplacements()
        if let old { _ = requests.replace([old], by: spareNode, in: &writer) }
        let vacancies = requests.vacancies(among: sixNodes + [spareNode])
        _ = writer?.fill(vacancies)
        _ = writer?.permit([sixNodes[0], spareNode])
        #expect(writer?.fill(vacancies).invited == expected)
    }

    @Test func `a returning node completes the quorum of an undecided change`() throws {
        var writer = try begun(members: 4).writer
        let new = NodeID(zone: sixNodes[5].zone, number: 3)
        _ = writer.replace(group: .namespace, sixNodes[5], by: new)
        _ = writer.install(0, [new])
        // The old node dies before it accepts the overlapping sets.
        _ = writer.fill(vacancies)
        _ = writer.install(0, [sixNodes[1]])
        _ = writer.fill(vacancies)
        let survivors = Array(sixNodes[1...4]) + [new]
        writer.acknowledge(0, 10, survivors)
        // The overlapping sets, the map of groups, and the new set.
        for _ in 1...3 { _ = writer.install(0, survivors) }
        #expect(writer.membershipInForce(of: .namespace)?.sets == [survivors])
    }

    @Test func `a group that opens while a node joins stays in the map`() throws {
        var writer = try begun(members: 5).writer
        _ = writer.grow()
        _ = writer.fill(vacancies)
        _ = writer.install(0, [sixNodes[0]])
        _ = writer.install(1, sixNodes.suffix(5))
        _ = writer.fill(vacancies)
        _ = writer.install(0, sixNodes)
        #expect(writer.openGroups == [.namespace, GroupID(1)])
        #expect(writer.tenure(of: .namespace)?.groups.map(\.group) == writer.openGroups)
    }

    @Test(arguments: [4, 5])
    func `a takeover with three members adds one absent node`(members: Int) throws {
        var fleet = try begun(members: members).fleet
        fleet.up = Set(sixNodes.prefix(6 - members + 3))
        let volume = try #require(fleet.takeOver(epoch: 2, rounds: 4).volume)
        #expect(volume.vdl == LSN(10))
        #expect(volume.groups[0].tenure.membership.nodes == [sixNodes[0]] + sixNodes.suffix(members))
    }

    @Test func `a takeover adds an absent node if a member dies before it has the truncation`() throws {
        var fleet = try begun(members: 4).fleet
        fleet.dying = sixNodes[5]
        let volume = try #require(fleet.takeOver(epoch: 2, rounds: 12).volume)
        #expect(volume.vdl == LSN(10) && volume.epoch == VolumeEpoch(3))
    }

    @Test func `two members and two absent nodes cannot take over`() throws {
        var fleet = try begun(members: 4).fleet
        fleet.up = Set(sixNodes.prefix(4))
        let volume = fleet.takeOver(epoch: 2, rounds: 10).volume
        #expect(volume == nil)
        #expect(fleet[sixNodes[0]].tenure.revision == 0, "no segment was created")
    }
}
