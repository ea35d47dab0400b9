// SPDX-License-Identifier: Apache-2.0

internal import LayerStore
internal import Locks
internal import SegmentCore
internal import Synchronization
internal import VolumeModel

/// Cloning a volume as of an LSN. Each node does this independently, one segment at a time.
///
/// Layers first, then the floor, then the tenure. So a segment that has a tenure has all the rest, as after the copy of
/// a peer's layers; a segment interrupted before that is recreated.
extension StorageHost {
    private static let cutsMax = 10

    /// Creates a node's segment of the clone. Idempotent.
    ///
    /// - Parameters:
    ///   - end: of the group's last part in the source
    ///   - tenure: the clone's first
    /// - Throws: if the segment is not durable; the caller may retry
    func clone(_ source: SegmentID, layeredTo end: LSN, at lsn: LSN, to volume: VolumeID, under tenure: Tenure) throws {
        let id = SegmentID(volume: volume, group: source.group, node: source.node)
        guard state.withLock({ $0.hears(id.node) && $0.replays(id) }) else { throw CallFailure("node is offline") }
        // Pretend that every group has a part ending at `lsn`, so that the source's part ends are not needed.
        let ends = tenure.groups.filter { $0.group != .namespace }.map { GroupEnd(group: $0.group, end: lsn) }
        let floor = Floor(lsn: lsn, previous: lsn, ends: ends)
        if state.withLock({ $0.lacks(id) }) {
            let segment = try layeredSegment(source, to: end)
            try makeClone(id, of: segment.layers, with: floor)
        }
        // Flush the floor first: peers that are already cloned would make a member without one copy all their layers.
        awaitFlush()
        state.withLock { state in
            withMachine(id, in: &state) { machine, actions in
                machine.receive(.install(tenure), from: .node(id.node), into: &actions)
            }
        }
        awaitFlush()
        let isMade = state.withLock { state in
            guard let segment = state.segments[id], state.deviceFailure == nil else { return false }
            return segment.machine.floor.lsn >= lsn && segment.machine.isMember
        }
        guard isMade else { throw CallFailure("the node did not persist the clone's segment") }
    }

    /// Waits until the machines' queued records are on disk, or the device fails.
    private func awaitFlush() {
        settle()
        // Another thread may be flushing them.
        device.withLock { _ in }
    }

    /// The segment, once all up to the group's last part is in its layers.
    private func layeredSegment(_ id: SegmentID, to end: LSN) throws(CallFailure) -> HostedSegment {
        for _ in 0..<Self.cutsMax {
            guard let segment = servingSegment(id) else { throw CallFailure("\(id) is missing or being copied") }
            if segment.layers.previousEnd >= end { return segment }
            cutLayers(id.groupKey, inParallel: true)
        }
        throw CallFailure("\(id) does not have layers up to \(end)")
    }

    private func makeClone(_ id: SegmentID, of layers: LayerStore, with floor: Floor) throws {
        try creating.withLock { _ in
            // Another attempt may have created the segment, or the volume may have been removed.
            guard state.withLock({ $0.lacks(id) }) else { return }
            let path = segmentDirectory(id, nodeDirectory(id.node))
            let disk = disk(of: id.node)
            disk.removeTree(path)
            try disk.makeDirectory(path)
            try layers.clone(to: id.volume, in: path, at: floor.lsn)
            let made = try openLayers(id)
            try state.withLock { state in
                guard state.lacks(id) else { return }
                state.segments[id] = try makeSegment(id, made, in: &state)
                withMachine(id, in: &state) { machine, actions in _ = machine.installSnapshot(floor, into: &actions) }
            }
        }
    }
}
