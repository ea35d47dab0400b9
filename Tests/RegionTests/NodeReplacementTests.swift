// SPDX-License-Identifier: Apache-2.0

import Foundation
import Region
import Testing
import VolumeModel

@Suite struct NodeReplacementTests {
    private static let b2 = NodeID("b2")!
    private static let b3 = NodeID("b3")!

    /// Metadata in which b3 is taking the place of b2.
    private func withMetadata(_ body: (MetadataStore) throws -> Void) throws {
        let path = FileManager.default.temporaryDirectory.path + "/metadata-\(UUID())"
        defer { try? FileManager.default.removeItem(atPath: path) }
        let metadata = try MetadataStore(path: path)
        try metadata.save([
            NodeRecord(id: Self.b2, role: "storage", host: "127.0.0.1", port: 1),
            NodeRecord(
                id: Self.b3, role: "storage", host: "127.0.0.1", port: 1, state: .joining, replaces: Self.b2),
        ])
        try body(metadata)
    }

    @Test func `a new volume is placed on the joining node, not the one being replaced`() throws {
        try withMetadata { metadata throws in
            #expect(try metadata.nodes().placement == [Self.b3])
            #expect(try metadata.endReplacement(of: Self.b2, by: Self.b3, isCalledOff: true))
            #expect(try metadata.nodes().placement == [Self.b2])
        }
    }

    @Test func `a joining node and the node that it replaces count once toward a write quorum`() throws {
        try withMetadata { metadata throws in
            let others = ["a1", "a2", "b1"].compactMap(NodeID.init)
            try metadata.save(others.map { NodeRecord(id: $0, role: "storage", host: "127.0.0.1", port: 1) })
            let nodes = try metadata.nodes()
            #expect(nodes.mayHaveWriteQuorum(without: [Self.b2]) && nodes.mayHaveWriteQuorum(without: [Self.b3]))
            #expect(!nodes.mayHaveWriteQuorum(without: [others[0]]))
        }
    }

    @Test func `a volume needs a write quorum in each set of nodes that it is on during a replacement`() throws {
        try withMetadata { metadata throws in
            let others = ["a1", "a2", "b1", "c1", "c2"].compactMap(NodeID.init)
            try metadata.save(others.map { NodeRecord(id: $0, role: "storage", host: "127.0.0.1", port: 1) })
            func hasQuorum(_ sets: [NodeID]...) throws -> Bool {
                let membership = Membership(epoch: MembershipEpoch(1), sets: sets)
                let group = GroupRecord(volume: VolumeID(1), group: .namespace, membership: membership)
                return try metadata.nodes().mayHaveWriteQuorum(without: others.prefix(2) + [Self.b2], in: [group])
            }
            let (old, new) = (others + [Self.b2], others + [Self.b3])
            #expect(try [hasQuorum(old), hasQuorum(old, new), hasQuorum(new)] == [false, false, true])
        }
    }

    @Test func `a cancelled replacement cannot complete and is reversed`() throws {
        try withMetadata { metadata throws in
            #expect(try metadata.endReplacement(of: Self.b2, by: Self.b3, isCalledOff: true))
            #expect(try !metadata.endReplacement(of: Self.b2, by: Self.b3, isCalledOff: false))
            #expect(try metadata.nodes().map(\.state) == [.joining, .member])
            #expect(try metadata.nodes().map(\.replaces) == [Self.b3, nil])
        }
    }

    @Test(arguments: [false, true])
    func `a node replaced while still joining leaves together with its predecessor`(isCalledOff: Bool) throws {
        try withMetadata { metadata throws in
            let b4 = try #require(NodeID("b4"))
            try metadata.save([
                NodeRecord(id: Self.b3, role: "storage", host: "127.0.0.1", port: 1, replaces: Self.b2),
                NodeRecord(id: b4, role: "storage", host: "127.0.0.1", port: 1, state: .joining, replaces: Self.b3),
            ])
            #expect(try !metadata.endReplacement(of: Self.b2, by: Self.b3, isCalledOff: false))
            if isCalledOff { #expect(try metadata.endReplacement(of: Self.b3, by: b4, isCalledOff: true)) }
            let (old, new) = isCalledOff ? (b4, Self.b3) : (Self.b3, b4)
            #expect(try metadata.nodes().placement == [new])
            #expect(try metadata.endReplacement(of: old, by: new, isCalledOff: false))
            #expect(try metadata.nodes().filter { $0.state == .leaving }.map(\.id) == [Self.b2, old])
            #expect(try metadata.nodes().replaced == [])
        }
    }

    @Test func `a replacement that has ended cannot be called off`() throws {
        try withMetadata { metadata throws in
            #expect(try metadata.endReplacement(of: Self.b2, by: Self.b3, isCalledOff: false))
            #expect(try !metadata.endReplacement(of: Self.b2, by: Self.b3, isCalledOff: true))
            #expect(try metadata.nodes().map(\.state) == [.leaving, .member])
            #expect(try metadata.nodes().map(\.replaces) == [nil, nil])
        }
    }
}
