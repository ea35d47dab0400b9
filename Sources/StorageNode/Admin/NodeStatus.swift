// SPDX-License-Identifier: Apache-2.0

package import VolumeModel

/// One node's state for status.
package struct NodeStatus: Sendable, Codable {
    package enum State: String, Sendable, Codable {
        /// The node is online, although a fault may cut it off from the network.
        case up
        /// The node is stopped or is replaying its journal, or its process does not answer.
        case down
        /// The node is offline until its disk has free space.
        case full
        /// The node is offline because its disk failed or its files are missing, damaged or outdated.
        case failed
    }

    package struct Segment: Sendable, Codable {
        package var volume: String
        package var group: UInt32
        package var scl: UInt64
        package var vdl: UInt64
        package var layered: UInt64
        package var layers: Int
        package var bytes: Int64
        package var promised: UInt32
        /// The epoch of its tenure; nil from an older version.
        package var epoch: UInt32?
        package var membership: UInt32
        package var isMember: Bool
        /// The group's members as this segment knows them: one set, or two while a node is being replaced.
        package var sets: [[NodeID]]
        /// True while its node is cut off or its layers are missing or being replaced by a peer's, else nil.
        package var isUnavailable: Bool?
        /// True while its layers await repair, else nil.
        package var isDamaged: Bool?
        /// In group 0, the highest group in the volume's map.
        package var lastGroup: UInt32?

        /// Whether it counts toward no commit until it has caught up. One that is only damaged still does.
        package var isBehind: Bool { isUnavailable == true && isDamaged != true }
    }

    package var node: NodeID
    package var state: State
    package var reason: String?
    /// The highest LSN that a segment of the node is complete to.
    package var scl: UInt64
    package var segments: [Segment]
    /// Damage found by scrub or reads since the start, and repaired.
    package var damaged: Int
    package var repaired: Int
    /// The free space for the node's journal or for its layers, whichever is less. Nil in a `StorageInventory`.
    package var freeBytes: UInt64?
    /// True if the node is out because it was restored from an older copy, else nil.
    package var isRolledBack: Bool?

    /// Up and reachable. Every other node has a reason.
    package var isWorking: Bool { reason == nil }

    /// Up, but a fault keeps messages from it.
    package var isCutOff: Bool { state == .up && !isWorking }

    /// How many of its protection groups it has yet to catch up on.
    package var groupsBehind: Int { isWorking ? segments.count { $0.isMember && $0.isBehind } : 0 }
}

extension [NodeStatus] {
    /// The segments that count: of nodes that are up, and members of their groups. A writer that stopped while creating
    /// a group leaves empty segments behind. Those do not count, because nothing completes or moves them.
    package var copies: [(node: NodeID, segment: NodeStatus.Segment)] {
        let maps = flatMap(\.segments).compactMap { segment in segment.lastGroup.map { (segment.volume, $0) } }
        let lastGroups = Dictionary(maps) { Swift.max($0, $1) }
        return filter { $0.state == .up }.flatMap { status in
            status.segments.filter { $0.isMember && ($0.scl > 0 || $0.group <= lastGroups[$0.volume] ?? .max) }
                .map { (status.node, $0) }
        }
    }

    /// The nodes that are up but lack the first group of one of these volumes, although its other copies count on them.
    package func lacking(_ volumes: Set<String>) -> Set<NodeID> {
        let first = copies.map(\.segment).filter { $0.group == 0 && volumes.contains($0.volume) }
        let newest = Dictionary(first.map { ($0.volume, $0) }) { $0.membership >= $1.membership ? $0 : $1 }
        let found = filter { status in
            // Such a node still gets the groups that are opened later.
            let own = Set(status.segments.filter { $0.group == 0 }.map(\.volume))
            return status.state == .up
                && newest.contains { !own.contains($0) && $1.sets.allSatisfy { $0.contains(status.node) } }
        }
        return Set(found.map(\.node))
    }
}
