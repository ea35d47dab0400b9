// SPDX-License-Identifier: Apache-2.0

import QuorumCore
import SegmentCore
import Testing
import VolumeModel

@Suite struct RecoveryMachineTests {
    /// A fleet and its first writer.
    private func begun() throws -> (fleet: Fleet, writer: WriterMachine) {
        var fleet = Fleet()
        let volume = try #require(fleet.takeOver(epoch: 1).volume)
        return (fleet, WriterMachine(volume, allocationLimit: 100))
    }

    @Test func `the first writer of a volume starts at zero`() throws {
        var fleet = Fleet()
        let volume = try #require(fleet.takeOver(epoch: 1).volume)
        #expect(volume.vdl == LSN(0) && volume.start == LSN(0))
        #expect(volume.groups[0].tenure.truncations == [Truncation(epoch: VolumeEpoch(1), from: LSN(0), bound: LSN(0))])
    }

    @Test(arguments: 0...6)
    func `a takeover needs the promises of four of six`(count: Int) {
        var fleet = Fleet()
        fleet.up = Set(sixNodes.prefix(count))
        let volume = fleet.takeOver(epoch: 1).volume
        #expect((volume != nil) == (count >= 4))
    }

    /// Every way in which four nodes can have a batch and two others be down.
    private static let cases = (0..<6).flatMap { a in
        (a + 1..<6).flatMap { b in
            (0..<6).flatMap { c in (c + 1..<6).map { d in [a, b, c, d] } }
        }
    }

    @Test(arguments: cases)
    func `a batch on four of six is found by any four of six`(absent: [Int]) throws {
        var (fleet, writer) = try begun()
        let holders = sixNodes.indices.filter { $0 != absent[0] && $0 != absent[1] }.map { sixNodes[$0] }
        fleet.write(10, by: &writer, reaching: holders)
        #expect(writer.vdl == LSN(10))
        fleet.up = Set(sixNodes.indices.filter { $0 != absent[2] && $0 != absent[3] }.map { sixNodes[$0] })
        let volume = try #require(fleet.takeOver(epoch: 2).volume)
        #expect(volume.vdl == LSN(10))
        #expect(volume.start == LSN(110), "above any LSN of the first writer")
        #expect(volume.groups.map(\.end) == [LSN(10)])
    }

    @Test func `a part found on one node is copied to four before anything is truncated`() throws {
        var (fleet, writer) = try begun()
        fleet.write(10, by: &writer, reaching: [sixNodes[0]])
        let (volume, log) = fleet.takeOver(epoch: 2)
        #expect(volume?.vdl == LSN(10))
        let pushes = log.indices.filter { if case .push = log[$0] { true } else { false } }
        let install = try #require(log.firstIndex { if case .send(_, _, .install) = $0 { true } else { false } })
        #expect(pushes.count >= 3)
        #expect(pushes.prefix(3).allSatisfy { $0 < install })
        #expect(sixNodes.filter { fleet[$0].scl == LSN(10) }.count >= 4)
    }

    @Test func `the log ends at the first hole, and what lies beyond it never comes back`() throws {
        var (fleet, writer) = try begun()
        fleet.write(10, by: &writer, reaching: sixNodes)
        fleet.write(20, by: &writer, reaching: [])
        fleet.write(30, by: &writer, reaching: sixNodes.prefix(3))
        let volume = try #require(fleet.takeOver(epoch: 2).volume)
        #expect(volume.vdl == LSN(10))
        #expect(fleet[sixNodes[0]].retained.map(\.end) == [LSN(10)])
        var second = WriterMachine(volume, allocationLimit: 100)
        fleet.write(140, by: &second, reaching: sixNodes)
        #expect(second.vdl == LSN(140))
        let third = try #require(fleet.takeOver(epoch: 3).volume)
        #expect(third.vdl == LSN(140))
        #expect(third.groups[0].tenure.truncations.map(\.from) == [LSN(0), LSN(10), LSN(140)])
    }

    @Test func `a report that leaves out old parts beyond a hole never shortens the log`() throws {
        var (fleet, writer) = try begun()
        let count = UInt64(SegmentMachine.reportedHistoryMax + 100)
        fleet.write(10, by: &writer, reaching: sixNodes.dropFirst())
        for number in 2...count { fleet.write(10 * number, by: &writer, reaching: sixNodes) }
        let headers = fleet[sixNodes[0]].report().headers
        #expect(headers.count == SegmentMachine.reportedHistoryMax + 1 && headers.last?.end == writer.vdl)

        fleet.up = Set(sixNodes.prefix(4))
        var damaged = fleet
        #expect(fleet.takeOver(epoch: 2).volume?.vdl == LSN(10 * count))

        // Of the nodes that are up, only the first has this part now.
        var actions: [SegmentAction] = []
        for index in 1...3 { damaged.segments[index].corrupted(end: LSN(20), into: &actions) }
        #expect(damaged.takeOver(epoch: 2).volume == nil)
        damaged.up = Set(sixNodes)
        #expect(damaged.takeOver(epoch: 3).volume?.vdl == LSN(10 * count))
    }

    @Test func `repeated takeovers without writes find the same end and start at higher LSNs`() throws {
        var (fleet, writer) = try begun()
        fleet.write(10, by: &writer, reaching: sixNodes)
        var starts: [LSN] = []
        for epoch: UInt32 in 2...5 {
            let volume = try #require(fleet.takeOver(epoch: epoch).volume)
            #expect(volume.vdl == LSN(10))
            starts.append(volume.start)
        }
        #expect(starts == [LSN(110), LSN(210), LSN(310), LSN(410)])
    }

    @Test func `an old writer gets nothing acknowledged after a takeover`() throws {
        var (fleet, writer) = try begun()
        fleet.write(10, by: &writer, reaching: sixNodes)
        fleet.up = Set(sixNodes.prefix(4))
        _ = fleet.takeOver(epoch: 2)
        fleet.up = Set(sixNodes)
        fleet.write(20, by: &writer, reaching: sixNodes)
        #expect(writer.vdl == LSN(10), "the two unfenced nodes are not a quorum")
    }

    @Test func `two claimants of one epoch cannot both win`() {
        var fleet = Fleet()
        let first = fleet.takeOver(epoch: 1, claimant: 1)
        let second = fleet.takeOver(epoch: 1, claimant: 2)
        #expect(first.volume != nil && second.volume == nil)
        #expect(second.log.last == .lost(VolumeEpoch(1)))
    }

    @Test func `one refusal of our own epoch is not a lost election`() throws {
        var fleet = Fleet()
        #expect(fleet.tell(sixNodes[0], .claim(VolumeEpoch(1), claimant: 1), by: 1).count == 1)
        let volume = try #require(fleet.takeOver(epoch: 1, claimant: 2).volume)
        #expect(volume.epoch == VolumeEpoch(1))
    }

    @Test(arguments: 1...40)
    func `a takeover that dies at any point does not prevent the next one`(messages: Int)
        throws
    {
        var (fleet, writer) = try begun()
        fleet.write(10, by: &writer, reaching: sixNodes.prefix(4))
        fleet.write(20, by: &writer, reaching: sixNodes.prefix(1))
        var left = messages
        fleet.up = Set(sixNodes.dropFirst(messages % 3))
        _ = fleet.takeOver(epoch: 2) { _ in
            left -= 1
            return left < 0
        }
        let known = sixNodes.map { fleet[$0].knownVDL }.max() ?? LSN(0)
        fleet.up = Set(sixNodes.dropLast(messages % 2 + 1))
        let volume = try #require(fleet.takeOver(epoch: 3).volume)
        #expect(volume.vdl >= known && volume.vdl >= writer.vdl)
        let end = fleet[sixNodes[1]].retained.last?.end
        fleet.up = Set(sixNodes.suffix(5))
        let again = try #require(fleet.takeOver(epoch: 4).volume)
        #expect(again.vdl == volume.vdl && end == volume.vdl)
    }

    @Test func `a dead takeover's truncation on one node does not annul its successor's log`() throws {
        var (fleet, writer) = try begun()
        fleet.write(10, by: &writer, reaching: sixNodes)
        fleet.write(20, by: &writer, reaching: [sixNodes[5]])
        // Epoch 2 does not reach the only holder, and dies when one node has its truncation at 10.
        fleet.up = Set(sixNodes.prefix(5))
        var installs = 0
        _ = fleet.takeOver(epoch: 2) { action in
            if case .send(_, _, .install) = action { installs += 1 }
            return installs == 2
        }
        #expect(fleet[sixNodes[0]].tenure.epoch == VolumeEpoch(2))
        // Epoch 3 reaches the holder and not that node.
        fleet.up = Set(sixNodes[1...3] + [sixNodes[5]])
        let volume = try #require(fleet.takeOver(epoch: 3).volume)
        #expect(volume.vdl == LSN(20))
        #expect(volume.groups[0].tenure.truncations.map(\.epoch) == [VolumeEpoch(1), VolumeEpoch(3)])
        fleet.up = Set(sixNodes)
        let last = try #require(fleet.takeOver(epoch: 4).volume)
        #expect(last.vdl == LSN(20))
        // Epoch 3 wrote nothing, so epoch 4 truncates from the same LSN and replaces its truncation.
        #expect(fleet[sixNodes[0]].tenure.truncations.map(\.epoch) == [VolumeEpoch(1), VolumeEpoch(4)])
    }

    @Test func `a takeover blocks while no reachable node has a durable part`() throws {
        var (fleet, writer) = try begun()
        for end: UInt64 in [10, 20, 30] { fleet.write(end, by: &writer, reaching: sixNodes) }
        #expect(writer.vdl == LSN(30))
        for node in sixNodes { _ = fleet.tell(node, .vdl(LSN(30), epoch: VolumeEpoch(1))) }
        var ignored: [SegmentAction] = []
        for index in 0..<5 { fleet.segments[index].corrupted(end: LSN(20), into: &ignored) }
        fleet.up = Set(sixNodes.prefix(5))
        let (volume, log) = fleet.takeOver(epoch: 2)
        #expect(volume == nil)
        #expect(log.contains(.blocked(.missing(.namespace, after: LSN(10)))))
        fleet.up = Set(sixNodes)
        let served = fleet.takeOver(epoch: 3).volume
        #expect(served?.vdl == LSN(30), "the last copy is enough")
    }

    @Test(arguments: [(1, true), (2, false)])
    func `a corrupted part ends the log only if it cannot have reached a quorum`(lost: Int, isServed: Bool) throws {
        var (fleet, writer) = try begun()
        fleet.write(10, by: &writer, reaching: sixNodes)
        fleet.write(20, by: &writer, reaching: sixNodes.prefix(lost))
        var ignored: [SegmentAction] = []
        for index in 0..<lost { fleet.segments[index].corrupted(end: LSN(20), into: &ignored) }
        fleet.up = Set(sixNodes.prefix(4))
        let (volume, log) = fleet.takeOver(epoch: 2)
        #expect(volume?.vdl == (isServed ? LSN(10) : nil))
        #expect(log.contains(.blocked(.missing(.namespace, after: LSN(10)))) != isServed)
        fleet.up = Set(sixNodes)
        let later = fleet.takeOver(epoch: 3).volume
        #expect(later?.vdl == LSN(10), "the other two never had it")
    }

    @Test(arguments: [(1, true), (2, false)])
    func `a part lost mid-takeover ends the log only if it was never durable`(lost: Int, isServed: Bool) throws {
        var (fleet, writer) = try begun()
        fleet.write(10, by: &writer, reaching: sixNodes)
        for end: UInt64 in [20, 30] { fleet.write(end, by: &writer, reaching: sixNodes.prefix(lost)) }
        fleet.rotten = LSN(20)
        fleet.up = Set(sixNodes.prefix(4))
        let (volume, log) = fleet.takeOver(epoch: 2)
        #expect(volume?.vdl == (isServed ? LSN(10) : nil))
        #expect(log.contains(.blocked(.missing(.namespace, after: LSN(10)))) != isServed)
        fleet.up = Set(sixNodes)
        let later = fleet.takeOver(epoch: 3).volume
        #expect(later?.vdl == LSN(10))
        #expect(sixNodes.allSatisfy { fleet[$0].retained.map(\.end) == [LSN(10)] })
    }

    @Test func `a report of a membership without nodes is no quorum`() {
        var machine = RecoveryMachine(
            volume: VolumeID(1), epoch: VolumeEpoch(2), claimant: 7, allocationLimit: 100, nodes: sixNodes)
        _ = machine.start()
        let report = SegmentReport(
            promised: VolumeEpoch(2), claimant: 7,
            tenure: Tenure(membership: Membership(epoch: MembershipEpoch(1), sets: [])),
            knownVDL: LSN(0), complete: LSN(0), tail: Floor(), headers: [])
        #expect(machine.replied(group: .namespace, node: sixNodes[0], .report(report)) == [])
        #expect(machine.decidedVDL == nil)
    }

    /// Zones a and b acknowledged the part before a3 began to replace a2. Both copies in zone b are unreadable.
    @Test func `a takeover waits for a part that was durable before a change of members`() {
        let next = [sixNodes[0], spareNode] + Array(sixNodes[2...])
        let tenure = Tenure(
            truncations: [Truncation(epoch: VolumeEpoch(1), from: LSN(0), bound: LSN(0))],
            membership: Membership(epoch: MembershipEpoch(2), sets: [sixNodes, next]), revision: 2)
        let part = BatchHeader(
            volume: VolumeID(1), group: .namespace, epoch: VolumeEpoch(1), membershipEpoch: MembershipEpoch(1),
            start: LSN(0), end: LSN(10), previous: LSN(0))
        func report(holds: [BatchHeader] = [], lost: [BatchHeader] = []) -> SegmentReply {
            .report(
                SegmentReport(
                    promised: VolumeEpoch(2), claimant: 7, tenure: tenure, knownVDL: LSN(0), complete: LSN(0),
                    tail: Floor(), headers: holds, lost: lost))
        }
        var machine = RecoveryMachine(
            volume: VolumeID(1), epoch: VolumeEpoch(2), claimant: 7, allocationLimit: 100, nodes: sixNodes)
        _ = machine.start()
        for node in sixNodes[2...3] { _ = machine.replied(group: .namespace, node: node, report(lost: [part])) }
        for node in [spareNode, sixNodes[4]] { _ = machine.replied(group: .namespace, node: node, report()) }
        let atQuorum = machine.replied(group: .namespace, node: sixNodes[5], report())
        #expect(atQuorum == [.blocked(.missing(.namespace, after: LSN(0)))])
        let withHolder = machine.replied(group: .namespace, node: sixNodes[0], report(holds: [part]))
        #expect(withHolder == [.pull(.namespace, sixNodes[0], part)])
    }

    @Test func `a part that goes into layers mid-takeover does not block it`() throws {
        var (fleet, writer) = try begun()
        fleet.write(10, by: &writer, reaching: sixNodes)
        fleet.write(20, by: &writer, reaching: sixNodes.prefix(4))
        fleet.layered = LSN(20)
        fleet.up = Set(sixNodes.suffix(4))
        let (volume, log) = fleet.takeOver(epoch: 2, rounds: 10)
        #expect(log.contains(.blocked(.missing(.namespace, after: LSN(10)))), "at first it seems to be lost")
        #expect(volume?.vdl == LSN(20))
    }

    @Test func `a blocked takeover notices a part that has come by gossip`() throws {
        var (fleet, writer) = try begun()
        fleet.write(10, by: &writer, reaching: sixNodes)
        fleet.write(20, by: &writer, reaching: sixNodes.prefix(2) + sixNodes.suffix(2))
        fleet.gossiped = fleet[sixNodes[4]].retained.last
        var ignored: [SegmentAction] = []
        for index in 0..<2 { fleet.segments[index].corrupted(end: LSN(20), into: &ignored) }
        fleet.up = Set(sixNodes.prefix(4))
        #expect(fleet.takeOver(epoch: 2, rounds: 10).volume?.vdl == LSN(20))
    }

    @Test(arguments: [(1, 10), (3, 20)] as [(Int, UInt64)])
    func `a node that fails after reporting does not block the takeover`(holders: Int, end: UInt64) throws {
        var (fleet, writer) = try begun()
        fleet.write(10, by: &writer, reaching: sixNodes)
        fleet.write(20, by: &writer, reaching: sixNodes.prefix(holders))
        fleet.upLater = Set(sixNodes.dropFirst())
        let volume = try #require(fleet.takeOver(epoch: 2, rounds: 10).volume)
        #expect(volume.vdl == LSN(end), "a part on that node alone was never durable")
    }

    @Test func `a part that a late node refuses is dropped if too few other nodes can store it`() throws {
        var (fleet, writer) = try begun()
        fleet.write(10, by: &writer, reaching: sixNodes)
        fleet.write(20, by: &writer, reaching: sixNodes.prefix(2))
        // Epoch 2 does not reach the holders, and dies when one node has its truncation at 10.
        fleet.up = Set(sixNodes.suffix(4))
        var installs = 0
        _ = fleet.takeOver(epoch: 2) { action in
            if case .send(_, _, .install) = action { installs += 1 }
            return installs == 4
        }
        #expect(fleet[sixNodes[2]].tenure.epoch == VolumeEpoch(2))
        // Epoch 3 reaches the holders and not that node. Then it is back, and two others are gone.
        fleet.up = Set(sixNodes[0...1] + sixNodes[3...4])
        fleet.upLater = Set(sixNodes[0...2] + [sixNodes[5]])
        let volume = try #require(fleet.takeOver(epoch: 3, rounds: 10).volume)
        #expect(volume.vdl == LSN(10), "the part was never durable")
    }

    @Test func `a part is repaired on nodes that have missed the takeover that kept it`() throws {
        var (fleet, writer) = try begun()
        fleet.write(10, by: &writer, reaching: sixNodes)
        fleet.write(20, by: &writer, reaching: [sixNodes[2]])
        // Epoch 2 does not reach the holder, and dies when zone a has its truncation at 10.
        fleet.up = Set(sixNodes[0...1] + sixNodes[4...5])
        _ = fleet.takeOver(epoch: 2) { if case .send(_, sixNodes[2], .install) = $0 { true } else { false } }
        // Epoch 3 keeps the part, and dies with zone c before it announces that.
        fleet.up = Set(sixNodes.suffix(4))
        _ = fleet.takeOver(epoch: 3) { if case .send(_, _, .vdl) = $0 { true } else { false } }
        fleet.up = Set(sixNodes.prefix(4))
        let volume = try #require(fleet.takeOver(epoch: 4, rounds: 10).volume)
        #expect(volume.vdl == LSN(20) && volume.epoch == VolumeEpoch(5))
        #expect(fleet.up.allSatisfy { fleet[$0].scl == LSN(20) })
    }

    /// Epoch 2 dies after one node gets its map with a new group. Epoch 3 misses that map and dies after one node gets
    /// its tenure.
    @Test func `a group that only a superseded map has is left out`() {
        let placements = [GroupID(0), GroupID(1)].map { GroupPlacement(group: $0, nodes: sixNodes) }
        func report(_ epoch: UInt32, groups: Int) -> SegmentReply {
            let tenure = Tenure(
                truncations: [Truncation(epoch: VolumeEpoch(epoch), from: LSN(0), bound: LSN(0))],
                membership: Membership(epoch: MembershipEpoch(1), sets: [sixNodes]),
                groups: Array(placements.prefix(groups)))
            return .report(
                SegmentReport(
                    promised: VolumeEpoch(4), claimant: 7, tenure: tenure, knownVDL: LSN(0), complete: LSN(0),
                    tail: Floor(), headers: []))
        }
        var machine = RecoveryMachine(
            volume: VolumeID(1), epoch: VolumeEpoch(4), claimant: 7, allocationLimit: 100, nodes: placements[0].nodes)
        #expect(machine.start().count == 6)
        for node in sixNodes[1...3] {
            #expect(machine.replied(group: .namespace, node: node, report(1, groups: 1)) == [])
        }
        #expect(
            machine.replied(group: .namespace, node: sixNodes[0], report(2, groups: 2))
                == sixNodes.map { .send(GroupID(1), $0, .claim(VolumeEpoch(4), claimant: 7)) })
        let installs = machine.replied(group: .namespace, node: sixNodes[4], report(3, groups: 1))
        #expect(installs.count == 6, "group 1 is not waited for")
        #expect(
            installs.allSatisfy { action in
                if case .send(_, _, .install(let tenure)) = action { tenure.groups == [placements[0]] } else { false }
            })
    }

    /// Its 13,107 groups send 157,000 replies. Scanning all groups on each reply would take minutes.
    @Test func `a volume of 128 TiB is taken over`() {
        let map = (0..<13_107).map { GroupPlacement(group: GroupID(UInt32($0)), nodes: sixNodes) }
        let membership = Membership(epoch: MembershipEpoch(1), sets: [sixNodes])
        var machine = RecoveryMachine(
            volume: VolumeID(1), epoch: VolumeEpoch(1), claimant: 7, allocationLimit: 100, nodes: map[0].nodes)
        var actions = machine.start()
        var (next, taken): (Int, RecoveredVolume?) = (0, nil)
        while next < actions.count {
            switch actions[next] {
            case .send(let group, let node, .claim):
                let report = SegmentReport(
                    promised: VolumeEpoch(1), claimant: 7,
                    tenure: Tenure(membership: membership, groups: group == .namespace ? map : []), knownVDL: .zero,
                    complete: .zero, tail: Floor(), headers: [])
                actions += machine.replied(group: group, node: node, .report(report))
            case .send(let group, let node, .install(let tenure)):
                actions += machine.replied(group: group, node: node, .installed(tenure.stamp, scl: .zero))
            case .ready(let volume): taken = volume
            case .send, .create, .pull, .push, .release, .blocked, .lost: break
            }
            next += 1
        }
        #expect(taken?.groups.map(\.group) == map.map(\.group))
    }

    @Test func `a membership discovered after a group reached quorum needs its own quorum`() {
        let map = [GroupID(0), GroupID(1)].map { GroupPlacement(group: $0, nodes: sixNodes) }
        let others = [97, 98, 99].map { NodeID(zone: $0, number: 9) }
        let next = (sixNodes.suffix(3) + others).sorted()
        func report(_ members: [NodeID], revision: UInt32 = 1) -> SegmentReply {
            let membership = Membership(epoch: MembershipEpoch(revision), sets: [members])
            return .report(
                SegmentReport(
                    promised: VolumeEpoch(1), claimant: 7,
                    tenure: Tenure(membership: membership, groups: map, revision: revision), knownVDL: .zero,
                    complete: .zero, tail: Floor(), headers: []))
        }
        var machine = RecoveryMachine(
            volume: VolumeID(1), epoch: VolumeEpoch(1), claimant: 7, allocationLimit: 100, nodes: map[0].nodes)
        _ = machine.start()
        for node in sixNodes.prefix(4) { _ = machine.replied(group: .namespace, node: node, report(sixNodes)) }
        _ = machine.replied(group: .namespace, node: sixNodes[4], report(next, revision: 2))
        for node in sixNodes { #expect(machine.replied(group: GroupID(1), node: node, report(sixNodes)) == []) }
        #expect(machine.replied(group: .namespace, node: others[0], report(next, revision: 2)) == [])
        let installs = machine.replied(group: .namespace, node: others[1], report(next, revision: 2))
        #expect(installs.count == 12, "all six of both groups")
    }

    @Test func `the nodes that are asked first do not define the membership`() throws {
        var (fleet, _) = try begun()
        var machine = RecoveryMachine(
            volume: VolumeID(1), epoch: VolumeEpoch(2), claimant: 7, allocationLimit: 100,
            nodes: [sixNodes[0], spareNode])
        #expect(machine.start().count == 2)
        #expect(machine.replied(group: .namespace, node: spareNode, .refused(.noSegment)) == [])
        let answers = fleet.tell(sixNodes[0], .claim(VolumeEpoch(2), claimant: 7))
        let more = machine.replied(group: .namespace, node: sixNodes[0], answers[0])
        #expect(more == sixNodes.dropFirst().map { .send(.namespace, $0, .claim(VolumeEpoch(2), claimant: 7)) })
    }
}
