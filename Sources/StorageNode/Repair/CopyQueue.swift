// SPDX-License-Identifier: Apache-2.0

package import VolumeModel

/// Segments that are to be copied from peers: some are being copied, the others wait for their turn.
///
/// A node that was away for long may need thousands at once. A volume's first group is not kept waiting, for each batch has a part in it,
/// which stays in memory until the segment has its layers; and no volume waits for all groups of another one. What has failed is
/// asked for again and comes last, so that a segment which always fails is in nobody's way.
package struct CopyQueue: Sendable {
    /// A peer holds sixteen of its segments for all who copy them.
    private static let atOnce = 4

    private var waiting: [(id: SegmentID, peer: NodeID)] = []
    private var underWay: [SegmentID] = []

    package init() {}

    /// - Parameter isRepair: the segment was in service: it goes before those that are only behind
    package mutating func add(_ id: SegmentID, from peer: NodeID, isRepair: Bool) {
        waiting.insert((id, peer), at: isRepair ? 0 : waiting.count)
    }

    /// The next segment to copy, until it has `ended`; nil if none waits or enough are being copied.
    package mutating func next() -> (id: SegmentID, peer: NodeID)? {
        guard underWay.count < Self.atOnce, let place = first else { return nil }
        let copy = waiting.remove(at: place)
        underWay.append(copy.id)
        return copy
    }

    package mutating func ended(_ id: SegmentID) { underWay.removeAll { $0 == id } }

    /// Where the next one waits.
    private var first: Int? {
        // A copy for a node that has been restarted since may be under way still.
        let ready = waiting.indices.lazy.filter { !underWay.contains(waiting[$0].id) }
        return ready.first { waiting[$0].id.group == .namespace }
            ?? ready.first { place in !underWay.contains { $0.volume == waiting[place].id.volume } } ?? ready.first
    }
}
