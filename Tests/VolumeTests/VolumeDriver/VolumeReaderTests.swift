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
}
