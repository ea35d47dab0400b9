// SPDX-License-Identifier: Apache-2.0

import QuorumCore
import SegmentCore
import Testing
import VolumeModel

extension [WriterAction] {
    /// The nodes that are asked to create a segment.
    var invited: [NodeID] { compactMap { if case .create(_, let node, _) = $0 { node } else { nil } } }
}

/// A driver that may have a successor creates no segment. The groups lack the first one or two of `sixNodes`.
@Suite struct CreationPermitsTests {
    private let vacancies = NodeReplacements().vacancies(among: sixNodes)
    private let absent = sixNodes[0]

    /// A writer that has heard that `absent` has no segment.
    private func writerOfGroup(of count: Int) throws -> WriterMachine {
        var fleet = Fleet(members: sixNodes.suffix(count))
        var writer = WriterMachine(try #require(fleet.takeOver(epoch: 1).volume), allocationLimit: 100)
        _ = writer.install(0, sixNodes.suffix(count))
        #expect(writer.fill(vacancies).invited == [])
        #expect(writer.refused(group: .namespace, node: absent, .noSegment).invited == [])
        return writer
    }

    @Test(arguments: [4, 5], [2, 3])
    func `a writer creates nothing while the silent members could have promised a takeover`(
        members: Int, silent: Int
    ) throws {
        var writer = try writerOfGroup(of: members)
        _ = writer.install(0, sixNodes.suffix(members - silent))
        #expect(writer.fill(vacancies).invited == (silent == 2 ? [absent] : []))
    }

    @Test func `a writer's permit ends with the connection`() throws {
        var writer = try writerOfGroup(of: 4)
        _ = writer.install(0, sixNodes.suffix(4))
        #expect(writer.fill(vacancies).invited == [absent])
        writer.disconnected(group: .namespace, node: absent)
        #expect(writer.fill(vacancies).invited == [])
        #expect(writer.refused(group: .namespace, node: absent, .noSegment).invited == [])
        #expect((writer.tick() + writer.fill(vacancies)).invited == [])
    }

    @Test func `a writer that is cut off from group 0 does not create a new group`() {
        var machine = writer()
        var actions = machine.grow()
        for node in sixNodes.prefix(2) { actions += machine.refused(group: GroupID(1), node: node, .noSegment) }
        actions += machine.install(0, Array(sixNodes.prefix(3)))
        #expect((actions + machine.tick()).invited == [])
        _ = machine.install(0, [sixNodes[3]])
        #expect(machine.tick().invited == Array(sixNodes.prefix(2)))
    }

    @Test(arguments: [true, false])
    func `a takeover creates a segment only after new promises, and on the same connection`(isBroken: Bool) {
        var fleet = Fleet(members: sixNodes.suffix(4))
        var machine = RecoveryMachine(
            volume: VolumeID(1), epoch: VolumeEpoch(1), claimant: 7, allocationLimit: 100, nodes: sixNodes)
        func claim(_ nodes: some Sequence<NodeID>) {
            for node in nodes {
                for reply in fleet.tell(node, .claim(machine.epoch, claimant: 7)) {
                    _ = machine.replied(group: .namespace, node: node, reply)
                }
            }
        }
        func creates() -> Bool { machine.fill(vacancies).contains { if case .create = $0 { true } else { false } } }
        _ = machine.start()
        claim(sixNodes.suffix(3) + [absent])
        #expect(!creates() && !creates(), "the promises may be older than a successor")
        claim(sixNodes.suffix(3))
        if isBroken { machine.disconnected(absent) }
        #expect(creates() == !isBroken)
    }
}
