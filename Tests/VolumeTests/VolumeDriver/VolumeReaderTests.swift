// SPDX-License-Identifier: Apache-2.0

import SegmentCore
import StorageNode
import Testing
import VolumeDriver
import VolumeModel

@Suite struct VolumeReaderTests {
    /// group 0: | part | part |
    /// group 1: | part |      | part, which a takeover has annulled; the node has not heard of it |
    @Test func `a group's end is determined by group 0, not by the parts that a node holds`() throws {
        try HostFixture.run { fixture in
            var first = fixture
            first.group = .namespace
            let nodes = [HostFixture.a1]
            for group in [first, fixture] { group.install(nodes, on: HostFixture.a1) }
            let end = try first.append(after: .zero, participants: [fixture.group], to: nodes)
            try fixture.append(after: .zero, to: nodes)
            let vdl = try first.append(after: end, to: nodes)
            first.tell(HostFixture.a1, .vdl(vdl, epoch: .none))
            let annulled = try fixture.append(after: end, from: vdl, to: nodes)

            let reader = try VolumeReader(volume: HostFixture.volume, access: .inProcess(fixture.host))
            defer { reader.close() }
            let expected: [GroupID: LSN] = [.namespace: vdl, fixture.group: end]
            // An append may return while another thread flushes it.
            try fixture.wait { (try? reader.ends(at: vdl)) == expected }
            #expect(throws: (any Error).self) { try reader.ends(at: annulled) }
        }
    }

    /// c1 has a part that epoch 2 has annulled, and has promised epoch 3 before hearing of that.
    @Test func `the last three copies agree although one cannot learn of a truncation`() throws {
        typealias Host = StorageHostTests
        try VolumeCreationTests().withDriver { _, host in
            let nodes = host.nodes
            let (current, stale) = ([nodes[3], nodes[5]], nodes[4])
            let driver = host.connect { _ in }
            func tell(_ node: NodeID, _ message: SegmentMessage) {
                host.deliver(message, to: Host.id(node), from: .driver(driver), payload: nil, create: true)
            }
            Host.make(stale, among: nodes, on: host)
            _ = try Host.append(after: .zero, to: [stale], on: host, driver)
            tell(stale, .claim(VolumeEpoch(3), claimant: 1))
            let tenure = Tenure(
                truncations: [Truncation(epoch: VolumeEpoch(2), from: .zero, bound: LSN(1000))],
                membership: Membership(epoch: MembershipEpoch(1), sets: [nodes]))
            for node in current { tell(node, .install(tenure)) }

            let reader = try VolumeReader(volume: Host.volume, access: .inProcess(host))
            defer { reader.close() }
            #expect(reader.lastCopies().map(\.agree) == [true])
        }
    }
}
