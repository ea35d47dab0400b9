// SPDX-License-Identifier: Apache-2.0

package import VolumeModel

/// Segments that are to be copied from peers: some are being copied, the others wait for their turn.
///
/// After a long outage, a node may need thousands of copies. Group 0 has priority, because every batch has a part in
/// it, which stays in memory until the segment has its layers. No volume waits for all the groups of another. A failed
/// copy is requested again and goes last, so a segment that always fails blocks no others.
package struct CopyQueue: Sendable {
    /// A peer keeps at most sixteen exports open, across all copiers.
    private static let atOnce = 4

    private var waiting: [(id: SegmentID, peer: NodeID)] = []
    private var underWay: [SegmentID] = []

    package init() {}

    /// - Parameter isRepair: the segment was in service: it goes before those that are only behind
    package mutating func add(_ id: SegmentID, from peer: NodeID, isRepair: Bool) {
        waiting.insert((id, peer), at: isRepair ? 0 : waiting.count)
    }

    /// The next segment to copy, which counts as in progress until `ended`. Nil if none is waiting or the limit is
    /// reached.
    package mutating func next() -> (id: SegmentID, peer: NodeID)? {
        guard underWay.count < Self.atOnce, let place = first else { return nil }
        let copy = waiting.remove(at: place)
        underWay.append(copy.id)
        return copy
    }

    package mutating func ended(_ id: SegmentID) { underWay.removeAll { $0 == id } }

    /// The index in `waiting` of the next copy.
    private var first: Int? {
        // A copy from before the node's restart may still be running.
        let ready = waiting.indices.lazy.filter { !underWay.contains(waiting[$0].id) }
        return ready.first { waiting[$0].id.group == .namespace }
            ?? ready.first { place in !underWay.contains { $0.volume == waiting[place].id.volume } } ?? ready.first
    }
}
