// SPDX-License-Identifier: Apache-2.0

internal import LayerStore
internal import Locks
internal import SegmentCore
internal import Synchronization
internal import VolumeModel

/// Beginning a volume with what another one was at an LSN: each node does it by itself, a segment at a time.
///
/// Layers first, then the floor, then the tenure. So a segment that has a tenure has all the rest, as after the copy of
/// a peer's layers; whatever an interruption leaves before is made anew.
extension StorageHost {
    private static let cutsMax = 10

    /// Makes a node's segment of the clone. Repeatable.
    ///
    /// - Parameters:
    ///   - end: of the group's last part in the source
    ///   - tenure: the clone's first
    /// - Throws: if it is not on disk; it may be tried again
    func clone(_ source: SegmentID, layeredTo end: LSN, at lsn: LSN, to volume: VolumeID, under tenure: Tenure) throws {
        let id = SegmentID(volume: volume, group: source.group, node: source.node)
        guard state.withLock({ $0.hears(id.node) && $0.replays(id) }) else { throw CallFailure("it is out") }
        // As if the log had a part of every group there: nobody has to know where the source's parts ended.
        let ends = tenure.groups.filter { $0.group != .namespace }.map { GroupEnd(group: $0.group, end: lsn) }
        let floor = Floor(lsn: lsn, previous: lsn, ends: ends)
        if state.withLock({ $0.lacks(id) }) {
            let segment = try layeredSegment(source, to: end)
            try makeClone(id, of: segment.layers, with: floor)
        }
        // Its peers, which may have their part already, would have a member without a floor copy all of theirs.
        awaitFlush()
        state.withLock { state in
            withMachine(id, in: &state) { machine, actions in
                machine.receive(.install(tenure), from: .node(id.node), into: &actions)
            }
        }
        awaitFlush()
        let isMade = state.withLock { state in
            state.segments[id].map { $0.machine.floor.lsn >= lsn && $0.machine.isMember } ?? false
        }
        guard isMade else { throw CallFailure("it did not take the clone in") }
    }

    /// Until what machines have done is on disk, unless the device fails.
    private func awaitFlush() {
        settle()
        // Another thread may be writing it.
        device.withLock { _ in }
    }

    /// The segment, once all up to the group's last part is in its layers.
    private func layeredSegment(_ id: SegmentID, to end: LSN) throws(CallFailure) -> HostedSegment {
        for _ in 0..<Self.cutsMax {
            guard let segment = settledSegment(id) else { throw CallFailure("\(id) is not there, or being copied") }
            if segment.layers.previousEnd >= end { return segment }
            cutLayers(GroupKey(volume: id.volume, group: id.group))
        }
        throw CallFailure("\(id) has not got layers up to \(end)")
    }

    private func makeClone(_ id: SegmentID, of layers: LayerStore, with floor: Floor) throws {
        try creating.withLock { _ in
            // Another attempt may have made it, or the volume may have been given up.
            guard state.withLock({ $0.lacks(id) }) else { return }
            let path = segmentDirectory(id, nodeDirectory(id.node))
            removeTree(path)
            try makeDirectory(path)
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
