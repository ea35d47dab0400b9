// SPDX-License-Identifier: Apache-2.0

import QuorumCore
import Testing
import VolumeModel

@Suite struct NodePreferenceTests {
    private let nodes = ["a1", "b1", "c1"].compactMap { NodeID($0) }

    /// The nodes that are tried first and last, over as many stripes as there are nodes.
    private func ends(_ preference: inout NodePreference, now: Int64) -> (first: Set<NodeID>, last: Set<NodeID>) {
        let orders = nodes.indices.map { preference.order(nodes, stripe: $0, now: now) }
        return (Set(orders.map { $0[0] }), Set(orders.map { $0[2] }))
    }

    @Test func `stripes are spread over the nodes, and each stays with one`() {
        var preference = NodePreference()
        #expect(Set((0..<5).map { preference.order(nodes, stripe: 7, now: $0) }).count == 1)
        #expect(ends(&preference, now: 0).first == Set(nodes))
    }

    @Test func `a node that failed is asked last until it answers`() {
        var preference = NodePreference()
        preference.failed(nodes[1], now: 0)
        #expect(ends(&preference, now: 1).last == [nodes[1]])
        preference.answered(nodes[1])
        #expect(ends(&preference, now: 1).first == Set(nodes))
    }

    @Test func `nodes of this machine come first, unless they have failed`() {
        var preference = NodePreference()
        func first() -> Set<NodeID> {
            Set(nodes.indices.map { preference.order(nodes, stripe: $0, now: 1) { $0 != nodes[1] }[0] })
        }
        #expect(first() == [nodes[1]])
        preference.failed(nodes[1], now: 0)
        #expect(first() == [nodes[0], nodes[2]])
    }

    @Test func `a node that is behind comes after complete ones, and before those that failed`() {
        var preference = NodePreference()
        preference.failed(nodes[1], now: 0)
        let order = preference.order(nodes, now: 1, isRemote: { $0 != nodes[0] }, isBehind: { $0 == nodes[0] })
        #expect(order == [nodes[2], nodes[0], nodes[1]])
    }

    @Test func `a failure is forgotten after a while`() {
        var preference = NodePreference()
        preference.failed(nodes[0], now: 0)
        #expect(ends(&preference, now: NodePreference.memory - 1).last == [nodes[0]])
        #expect(ends(&preference, now: NodePreference.memory).first == Set(nodes))
    }

    @Test func `when all have failed the one that failed first is asked first`() {
        var preference = NodePreference()
        for (time, node) in [nodes[2], nodes[0], nodes[1]].enumerated() { preference.failed(node, now: Int64(time)) }
        #expect(preference.order(nodes, now: 5) == [nodes[2], nodes[0], nodes[1]])
    }
}
