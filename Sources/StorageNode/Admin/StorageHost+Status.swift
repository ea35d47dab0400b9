// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Files
internal import Foundation
internal import LayerStore
internal import Locks
package import NIOCore
internal import SegmentCore
internal import Synchronization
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

    /// How many of its protection groups it has yet to catch up on.
    package var groupsBehind: Int { reason == nil ? segments.count { $0.isMember && $0.isBehind } : 0 }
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

/// A snapshot of a segment's machine. Only this is read under the state lock, which commits wait for.
private struct SegmentGlance {
    let segment: HostedSegment
    let scl: LSN
    let vdl: LSN
    let floor: LSN
    let promised: VolumeEpoch
    let epoch: VolumeEpoch
    let membership: Membership
    let isMember: Bool
    let isUnavailable: Bool
    let isDamaged: Bool
    let map: [GroupPlacement]

    init(_ segment: HostedSegment, isIsolated: Bool, isDamaged: Bool) {
        self.segment = segment
        self.isDamaged = isDamaged
        scl = segment.machine.scl
        vdl = max(segment.machine.knownVDL, segment.machine.floor.lsn)
        floor = segment.machine.floor.lsn
        promised = segment.machine.promised
        epoch = segment.machine.tenure.epoch
        membership = segment.machine.membership
        isMember = segment.machine.isMember
        isUnavailable = isIsolated || segment.isWithdrawn
        map = segment.machine.tenure.groups
    }

    var status: NodeStatus.Segment {
        let (id, layers) = (segment.id, segment.layers.statistics)
        return NodeStatus.Segment(
            volume: id.volume.description, group: id.group.value, scl: scl.value, vdl: vdl.value,
            layered: segment.layers.layeredLSN.value, layers: layers.layers, bytes: Int64(layers.bytes),
            promised: promised.value, epoch: epoch.value, membership: membership.epoch.value,
            isMember: isMember, sets: membership.sets,
            isUnavailable: isUnavailable || segment.lacksLayers(below: floor) ? true : nil,
            isDamaged: isDamaged ? true : nil, lastGroup: map.lazy.map(\.group.value).max())
    }
}

/// The status that a storage process reports over the wire.
package struct StorageInventory: Codable, Sendable {
    package var nodes: [NodeStatus]

    init(nodes: [NodeStatus]) { self.nodes = nodes }

    package init(decoding buffer: ByteBuffer) throws {
        self = try JSONDecoder().decode(StorageInventory.self, from: Data(buffer.readableBytesView))
    }

    var encoded: ByteBuffer {
        get throws { ByteBuffer(bytes: try JSONEncoder().encode(self)) }
    }
}

extension StorageHost {
    /// Never waits for a flush: a cluster's writer may be paused while its next reader polls all nodes for their
    /// progress.
    ///
    /// - Parameter volume: if given, only its group 0 is listed, at a cost that does not grow with the region
    package func status(ofNamespace volume: VolumeID? = nil) -> [NodeStatus] {
        let (nodes, glances) = state.withLock { state in
            let (isolated, unrepaired) = (state.isolated, state.unrepaired)
            let some = volume.map { volume in
                state.nodes.compactMap { state.segments[SegmentID(volume: volume, group: .namespace, node: $0)] }
            }
            let glances = (some ?? Array(state.segments.values)).map {
                SegmentGlance($0, isIsolated: isolated.contains($0.id.node), isDamaged: unrepaired.contains($0.id))
            }
            return (state.nodes.map { Self.status(of: $0, in: state) }, glances)
        }
        return nodes.map { node in
            var node = node
            node.segments = glances.filter { $0.segment.id.node == node.node }
                .sorted { $0.segment.id < $1.segment.id }.map(\.status)
            node.scl = node.segments.map(\.scl).max() ?? 0
            return node
        }
    }

    /// Like `status`, but also tells how the disks are doing, which a failover should not wait for.
    ///
    /// A hung journal is reported only here. Its nodes still have their data, so no replacement may take them for lost.
    package func statusWithDisks() -> [NodeStatus] {
        let limit = bx_monotonic_ns() - Int64(configuration.diskTimeoutSeconds) * 1_000_000_000
        let hang =
            lastProgress.load(ordering: .relaxed) < limit ? StorageFailure.timeout(in: configuration.directory) : nil
        return status().map { node in
            var node = node
            if let hang, node.state == .up {
                (node.state, node.reason) = (.failed, "\(hang) (the node resumes when its journal's disk responds)")
            }
            let directory = nodeDirectory(node.node)
            let layers = disk(of: node.node).perform { DiskSpace(at: directory) } ?? nil
            node.freeBytes = [DiskSpace(at: configuration.directory), layers].compactMap { $0?.free }.min()
            return node
        }
    }

    /// A node's status, without its segments.
    private static func status(of node: NodeID, in state: State) -> NodeStatus {
        let (condition, reason): (NodeStatus.State, String?) =
            if state.rolledBack.contains(node) {
                (.failed, "its journal was restored from an older copy (run `borealis volume replace \(node)`)")
            } else if state.down.contains(node) {
                (.down, "stopped by a fault; `borealis fault heal` starts it")
            } else if let failure = state.deviceFailure ?? state.failed[node] {
                (failure.isFull ? .full : .failed, advice(failure, node))
            } else if state.starting.contains(node) {
                (.down, "replaying its journal")
            } else if state.isolated.contains(node) {
                (.up, "cut off by a fault; `borealis fault heal` reconnects it")
            } else {
                (.up, nil)
            }
        return NodeStatus(
            node: node, state: condition, reason: reason, scl: 0, segments: [], damaged: state.damaged[node] ?? 0,
            repaired: state.repaired[node] ?? 0, isRolledBack: state.rolledBack.contains(node) ? true : nil)
    }

    private static func advice(_ failure: StorageFailure, _ node: NodeID) -> String {
        failure.isFull
            ? "\(failure) (free some disk space; the node resumes automatically)"
            : "\(failure) (retrying; if the disk is lost, run `borealis volume replace \(node)`)"
    }

    /// For tests: whether no segment gossips any more.
    package var isAtRest: Bool { state.withLock { $0.restless.isEmpty } }

    /// For tests.
    package func journalStatistics() -> (files: Int, flushes: UInt64, bytes: UInt64) {
        device.withLock { ($0.journal.files, $0.journal.flushes, $0.journal.bytesWritten) }
    }
}
