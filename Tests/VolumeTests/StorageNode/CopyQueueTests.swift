// SPDX-License-Identifier: Apache-2.0

import StorageNode
import Testing
import VolumeModel

@Suite struct CopyQueueTests {
    private static let peer = NodeID("b1")!

    private static func id(_ volume: UInt64, _ group: UInt32) -> SegmentID {
        SegmentID(volume: VolumeID(volume), group: GroupID(group), node: NodeID("a1")!)
    }

    /// Starts as many copies as the queue allows.
    private static func begin(_ queue: inout CopyQueue) -> [SegmentID] {
        var begun: [SegmentID] = []
        while let next = queue.next() { begun.append(next.id) }
        return begun
    }

    /// A queue that is at work on four of a thousand groups.
    private static func busy() -> CopyQueue {
        var queue = CopyQueue()
        for group: UInt32 in 1...1000 { queue.add(id(1, group), from: peer, isRepair: false) }
        #expect(begin(&queue) == (1...4).map { id(1, $0) })
        return queue
    }

    @Test func `four segments are copied at once, and another starts when one finishes`() {
        var queue = Self.busy()
        queue.ended(Self.id(1, 3))
        #expect(Self.begin(&queue) == [Self.id(1, 5)])
    }

    @Test func `group 0, other volumes and repairs do not wait for a large volume`() {
        var queue = Self.busy()
        queue.add(Self.id(1, 1001), from: Self.peer, isRepair: true)
        for (volume, group) in [(2, 1), (2, 2), (1, 0)] as [(UInt64, UInt32)] {
            queue.add(Self.id(volume, group), from: Self.peer, isRepair: false)
        }
        for group: UInt32 in 1...4 { queue.ended(Self.id(1, group)) }
        #expect(Self.begin(&queue) == [Self.id(1, 0), Self.id(2, 1), Self.id(1, 1001), Self.id(1, 5)])
    }

    @Test func `a segment is not copied twice at once`() {
        var queue = CopyQueue()
        for _ in 0..<2 { queue.add(Self.id(1, 1), from: Self.peer, isRepair: false) }
        #expect(Self.begin(&queue) == [Self.id(1, 1)])
        queue.ended(Self.id(1, 1))
        #expect(Self.begin(&queue) == [Self.id(1, 1)])
    }
}
