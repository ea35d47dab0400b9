// SPDX-License-Identifier: Apache-2.0

import SegmentCore
import Testing
import VolumeModel

private typealias F = SegmentFixture

@Suite struct SegmentMachineTests {
    // MARK: - Appending

    @Test func `a part is acknowledged only once it is on disk`() {
        var segment = F()
        #expect(segment.append(F.part(1, 0, 10)) == [])
        #expect(segment.machine.scl == LSN(0))
        #expect(segment.flush() == [F.acknowledged(1, 10)])
        #expect(segment.machine.scl == LSN(10))
    }

    @Test func `one flush is answered once for all parts before it`() {
        var segment = F()
        _ = segment.append(F.part(1, 0, 10))
        _ = segment.append(F.part(1, 10, 20))
        #expect(segment.flush() == [F.acknowledged(1, 20)])
    }

    @Test func `the SCL stops at a hole and jumps over it when it is filled`() {
        var segment = F()
        _ = segment.append(F.part(1, 0, 10))
        _ = segment.append(F.part(1, 20, 30))
        _ = segment.append(F.part(1, 30, 40))
        #expect(segment.flush() == [F.acknowledged(1, 10)])
        #expect(segment.machine.hasHoles)
        #expect(segment.tell(.repair(F.part(1, 10, 20)), from: .node(F.nodes[1])) == [])
        #expect(segment.flush() == [F.acknowledged(1, 40)], "the writer hears of holes that gossip has closed")
        #expect(!segment.machine.hasHoles)
    }

    @Test func `a backlog is forgotten up to the newest part that the writer has made durable elsewhere`() {
        var (segment, actions) = (F(), [SegmentAction]())
        for start: UInt64 in [0, 20, 30, 40, 50] { _ = segment.append(F.part(1, start, start + 10), vdl: start) }
        #expect(segment.machine.forgetBacklog(into: &actions) == LSN(40))
        #expect(actions == [.discard(F.part(1, 20, 30)), .discard(F.part(1, 30, 40))])
        #expect(segment.machine.retained.map(\.end) == [LSN(10), LSN(50), LSN(60)])
    }

    @Test(arguments: [false, true])
    func `parts that may have counted toward a quorum are not forgotten`(isByTakeover: Bool) {
        var (segment, actions) = (F(), [SegmentAction]())
        for start: UInt64 in isByTakeover ? [0, 20, 30, 40] : [0, 10, 20, 30, 40] {
            _ = segment.append(F.part(1, start, start + 10), vdl: start)
        }
        _ = segment.flush()
        if isByTakeover {
            _ = segment.tell(.install(F.tenure(2, from: 50, bound: 100, after: F.tenure(1).truncations)))
        } else {
            segment.machine.corrupted(end: LSN(20), into: &actions)
        }
        #expect(segment.machine.hasHoles && segment.machine.forgetBacklog(into: &actions) == nil)
    }

    @Test func `a duplicate part is stored once and acknowledged again`() {
        var segment = F()
        _ = segment.append(F.part(1, 0, 10))
        #expect(segment.append(F.part(1, 0, 10)) == [], "the first one's flush answers both")
        _ = segment.flush()
        #expect(segment.append(F.part(1, 0, 10)) == [F.acknowledged(1, 10)])
        #expect(segment.journal.count == 2)
    }

    @Test func `a part that comes again while it waits behind a fork is not thrown away`() {
        // Found by the simulator, seed 197: the host dropped the payload of a part that the chain had taken.
        var segment = F()
        _ = segment.append(F.part(1, 10, 50))
        _ = segment.append(F.part(1, 50, 60))
        _ = segment.tell(.repair(F.part(2, 70, 80, previous: 20)), from: .node(F.nodes[1]))
        _ = segment.append(F.part(1, 0, 10))
        #expect(!segment.append(F.part(1, 10, 50)).contains(.discard(F.part(1, 10, 50))))
        _ = segment.flush()
        #expect(segment.machine.history(after: LSN(0), upTo: LSN(60)).count == 3)
    }

    @Test(arguments: [
        BatchHeader(
            volume: VolumeID(2), group: .namespace, epoch: VolumeEpoch(1), membershipEpoch: MembershipEpoch(1),
            start: LSN(0), end: LSN(10), previous: LSN(0)),
        BatchHeader(
            volume: VolumeID(1), group: GroupID(3), epoch: VolumeEpoch(1), membershipEpoch: MembershipEpoch(1),
            start: LSN(0), end: LSN(10), previous: LSN(0)),
        F.part(1, 10, 10), F.part(1, 0, 10, previous: 10),
    ])
    func `a malformed part is refused without trapping`(header: BatchHeader) {
        var segment = F()
        #expect(segment.append(header) == [F.refused(.malformed)])
        #expect(segment.journal.count == 1)
    }

    // MARK: - Epochs and members

    @Test
    func `a writer of an older epoch is refused once a newer one is promised, though the promise is not on disk yet`() {
        var segment = F()
        #expect(segment.tell(.claim(VolumeEpoch(2), claimant: 7)) == [])
        #expect(segment.append(F.part(1, 0, 10)) == [F.refused(.staleEpoch(VolumeEpoch(2)))])
    }

    @Test func `a segment refuses the new writer's parts until it has the truncation`() {
        var segment = F()
        _ = segment.tell(.claim(VolumeEpoch(2), claimant: 7))
        _ = segment.flush()
        let stamp = Tenure.Stamp(epoch: VolumeEpoch(1), revision: 1)
        #expect(segment.append(F.part(2, 100, 110, previous: 0)) == [F.refused(.needsTenure(stamp))])
    }

    @Test func `an epoch is promised to one claimant, who may ask again`() {
        var segment = F()
        _ = segment.tell(.claim(VolumeEpoch(2), claimant: 7))
        _ = segment.flush()
        #expect(segment.tell(.claim(VolumeEpoch(2), claimant: 8)) == [F.refused(.staleEpoch(VolumeEpoch(2)))])
        #expect(
            segment.tell(.claim(VolumeEpoch(2), claimant: 7)) == [.reply(F.driver, .report(segment.machine.report()))])
    }

    @Test func `a report lists all parts accepted before the promise, once both are on disk`() throws {
        var segment = F()
        _ = segment.append(F.part(1, 0, 10))
        _ = segment.append(F.part(1, 20, 30))
        #expect(segment.tell(.claim(VolumeEpoch(2), claimant: 7)) == [])
        let report = try #require(
            segment.flush().compactMap { action -> SegmentReport? in
                if case .reply(_, .report(let report)) = action { report } else { nil }
            }.first)
        #expect(report.headers == [F.part(1, 0, 10), F.part(1, 20, 30)])
        #expect(report.promised == VolumeEpoch(2))
        #expect(report.complete == LSN(0), "without a VDL, no part is known to be durable")
    }

    @Test func `a claim overtaken by another before its flush is refused, not reported`() {
        var segment = F()
        _ = segment.tell(.claim(VolumeEpoch(2), claimant: 7))
        _ = segment.tell(.claim(VolumeEpoch(3), claimant: 8), from: .driver(2))
        let answers = segment.flush()
        #expect(answers.first == F.refused(.staleEpoch(VolumeEpoch(3))))
        #expect(answers.count == 2)
    }

    @Test func `a request under an older membership is refused with the newer one`() {
        var segment = F()
        var tenure = F.tenure(1, revision: 2)
        tenure.membership = Membership(epoch: MembershipEpoch(2), sets: [F.nodes])
        _ = segment.tell(.install(tenure))
        #expect(segment.append(F.part(1, 0, 10)) == [F.refused(.staleMembership(tenure.membership))])
    }

    @Test func `a segment that has left the membership refuses`() {
        var segment = F()
        var tenure = F.tenure(1, revision: 2)
        tenure.membership = Membership(epoch: MembershipEpoch(2), sets: [Array(F.nodes.dropFirst())])
        _ = segment.tell(.install(tenure))
        #expect(
            segment.tell(.append(F.part(1, 0, 10), vdl: .zero, membership: MembershipEpoch(2)))
                == [F.refused(.notMember(tenure.membership))])
    }

    // MARK: - Truncation

    @Test func `a tenure annuls what older writers left above its truncation, for good`() {
        var segment = F()
        _ = segment.append(F.part(1, 0, 10))
        _ = segment.append(F.part(1, 10, 20))
        _ = segment.append(F.part(1, 30, 40))
        _ = segment.flush()
        let tenure = F.tenure(2, from: 10, bound: 100, after: segment.machine.tenure.truncations)
        #expect(
            Set(segment.tell(.install(tenure))) == [.discard(F.part(1, 10, 20)), .discard(F.part(1, 30, 40))])
        #expect(segment.flush() == [.reply(F.driver, .installed(tenure.stamp, scl: LSN(10)))])
        #expect(segment.tell(.repair(F.part(1, 10, 20)), from: .node(F.nodes[1])) == [])
        #expect(segment.machine.retained == [F.part(1, 0, 10)])
        _ = segment.append(F.part(2, 100, 110, previous: 10))
        #expect(segment.flush() == [F.acknowledged(2, 110)])
    }

    @Test func `a newer tenure without a dead takeover's truncation replaces it`() {
        var segment = F()
        _ = segment.append(F.part(1, 0, 10))
        _ = segment.append(F.part(1, 10, 20))
        _ = segment.flush()
        // Epoch 2 did not see the second part and died; epoch 3 saw the part and not epoch 2's truncation.
        _ = segment.tell(.install(F.tenure(2, from: 10, bound: 100, after: F.tenure(1).truncations)))
        #expect(segment.machine.retained.count == 1)
        _ = segment.tell(.install(F.tenure(3, from: 20, bound: 200, after: F.tenure(1).truncations)))
        #expect(segment.tell(.repair(F.part(1, 10, 20)), from: .node(F.nodes[1])) == [])
        #expect(segment.machine.retained.count == 2)
    }

    /// Found by the simulator (seed 2002197): a takeover made the log's end durable and died with its tenure on only a
    /// few segments. The next one saw the tenure of another dead takeover, which ended the log earlier.
    @Test func `parts that survive a truncation are final only once the writer sends the VDL`() {
        var segment = F()
        _ = segment.append(F.part(1, 0, 10))
        _ = segment.append(F.part(1, 10, 20))
        _ = segment.flush()
        _ = segment.tell(.install(F.tenure(3, from: 20, bound: 200, after: F.tenure(1).truncations)))
        _ = segment.flush()
        #expect(segment.machine.complete == LSN(0))
        _ = segment.tell(.vdl(LSN(20), epoch: VolumeEpoch(3)))
        #expect(segment.machine.complete == LSN(20))
    }

    @Test func `a gossiped tenure below the promised epoch is ignored`() {
        var segment = F()
        _ = segment.append(F.part(1, 0, 10))
        _ = segment.append(F.part(1, 10, 20))
        _ = segment.tell(.claim(VolumeEpoch(3), claimant: 7))
        let tenure = F.tenure(2, from: 10, bound: 100, after: F.tenure(1).truncations)
        #expect(segment.tell(.install(tenure), from: .node(F.nodes[1])) == [])
        #expect(segment.machine.retained.count == 2, "epoch 3 has been told of the second part and counts on it")
    }

    @Test func `a repair is refused once a newer driver has claimed`() {
        var segment = F()
        _ = segment.tell(.claim(VolumeEpoch(3), claimant: 7))
        #expect(
            segment.tell(.push(F.part(1, 0, 10), epoch: VolumeEpoch(2))) == [F.refused(.staleEpoch(VolumeEpoch(3)))])
        #expect(segment.tell(.push(F.part(1, 0, 10), epoch: VolumeEpoch(3))) == [])
        #expect(segment.flush().contains(.reply(F.driver, .pushed(epoch: VolumeEpoch(3), end: LSN(10)))))
    }

    @Test func `a VDL from a peer with newer truncations is ignored`() {
        var segment = F()
        _ = segment.append(F.part(1, 0, 10))
        _ = segment.flush()
        let summary = SegmentSummary(
            scl: LSN(0), knownVDL: LSN(500), stamp: .init(epoch: VolumeEpoch(2), revision: 1), held: [])
        _ = segment.tell(.summary(summary), from: .node(F.nodes[1]))
        #expect(segment.machine.knownVDL == LSN(0))
        #expect(segment.machine.complete == LSN(0))
    }

    @Test func `a part is reported as lost until its repair is on disk`() {
        var segment = F()
        let part = F.part(1, 0, 10)
        _ = segment.append(part)
        _ = segment.flush()
        var actions: [SegmentAction] = []
        segment.machine.corrupted(end: part.end, into: &actions)
        _ = segment.tell(.repair(part), from: .node(F.nodes[4]))
        #expect(segment.machine.report().headers == [] && segment.machine.report().lost == [part])
        _ = segment.flush()
        #expect(segment.machine.report().headers == [part] && segment.machine.report().lost == [])
    }

    @Test func `the flush of a tenure does not confirm a newer one`() {
        var segment = F()
        var actions: [SegmentAction] = []
        segment.machine.receive(.install(F.tenure(1, revision: 2)), from: F.driver, into: &actions)
        _ = segment.tell(.install(F.tenure(1, revision: 3)))
        var answers: [SegmentAction] = []
        for case .persist(_, let token) in actions { segment.machine.flushed(upTo: token, into: &answers) }
        #expect(answers == [])
        #expect(segment.flush() == [.reply(F.driver, .installed(F.tenure(1, revision: 3).stamp, scl: .zero))])
    }

    @Test(arguments: [true, false])
    func `a torn write that loses a tenure does not make its annulled parts history`(ruleIsOn: Bool) {
        var rules = SafetyRules.all
        rules.tenureBeforeJournaledVDL = ruleIsOn
        var segment = F(rules: rules)
        _ = segment.append(F.part(1, 0, 10))
        _ = segment.append(F.part(1, 10, 20), vdl: 10)
        _ = segment.flush()
        let tenure = F.tenure(2, from: 10, bound: 100, after: F.tenure(1).truncations)
        _ = segment.tell(.install(tenure))
        _ = segment.append(F.part(2, 100, 110, previous: 10), vdl: 110)
        var restarted = SegmentMachine(volume: F.volume, group: .namespace, node: F.nodes[0], rules: rules)
        for record in segment.journal where record != .tenure(tenure) { restarted.replay(record) }
        #expect(restarted.complete == LSN(ruleIsOn ? 10 : 20))
    }

    @Test(arguments: [
        Tenure(membership: Membership(epoch: MembershipEpoch(9), sets: []), revision: 9),
        Tenure(membership: Membership(epoch: MembershipEpoch(9), sets: [[F.nodes[0], F.nodes[0]]]), revision: 9),
        F.tenure(5, from: 10, bound: 5),
        F.tenure(2, after: F.tenure(5).truncations),
    ])
    func `a malformed tenure is refused`(tenure: Tenure) {
        var segment = F()
        #expect(segment.tell(.install(tenure)) == [F.refused(.malformed)])
        #expect(segment.machine.tenure == F.tenure(1))
    }
}
