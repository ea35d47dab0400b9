// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Files
internal import LayerStore
internal import Locks
internal import SegmentCore
internal import Synchronization
package import VolumeModel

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
            node.freeBytes = [DiskSpace(at: configuration.directory + "/journal"), layers].compactMap { $0?.free }.min()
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
