// SPDX-License-Identifier: Apache-2.0

internal import LayerCore
internal import NIOCore
internal import SegmentCore
internal import VolumeModel

/// Segments cut layers and copy layers from peers, as in `StorageHost+Layers` and `StorageHost+Copy`.
///
/// Layers are durable at once and the floor only with the next flush, so a crash can leave them ahead of the journal.
extension Simulation {
    /// Cuts layers from the durable part of the log, if it is readable.
    /// - Parameter lag: about how many bytes of the log to leave out
    func cut(_ segment: SimulatedSegment, lag: Int, into actions: inout [SegmentAction]) throws {
        let limit = options.layerRules.cutBelowVDL ? segment.machine.complete : segment.machine.scl
        let all = segment.history(after: segment.machine.floor.lsn, upTo: limit)
        let parts = all.prefix { $0.header.end.advanced(by: lag) <= limit }
        guard let last = parts.last else { return }
        if let bad = parts.first(where: { segment.rotten.contains($0.header.end) }) {
            return segment.lose(bad.header.end, into: &actions)
        }
        var made: [MemoryLayer.Listed] = []
        (segment.layers.layeredLSN, segment.layers.previousEnd) = try segment.layers.writeDeltas(
            of: parts.map { ($0.header, $0.records) }, upTo: parts.count == all.count ? limit : last.header.end,
            deltaBytes: limits.deltaBytes, emit: layerWriter.append, finish: { made.append(layerWriter.finish($0)) })
        segment.layers.deltas += made
        segment.noteLayers(into: &actions)
        totals.layered += parts.count
        totals.deltas += made.count
    }

    func copySnapshot(_ index: Int, _ life: Int, _ group: GroupID, _ source: Int) throws {
        let place = Int(group.value)
        guard nodes[index].life == life, nodes[index].isUp, nodes[source].isUp,
            let segment = nodes[index].segments[place], let origin = nodes[source].segments[place]
        else { return }
        var actions: [SegmentAction] = []
        let floor = origin.machine.floor
        guard floor.lsn == origin.layers.layeredLSN, floor.lsn >= segment.layers.layeredLSN else {
            // The peer brings its layers up to date for the next attempt.
            try cut(origin, lag: 0, into: &actions)
            return perform(&actions, of: origin, at: source, payload: 0)
        }
        guard segment.machine.installSnapshot(floor, into: &actions) else { return }
        note("\(segment.node)/\(group) copies the layers of \(origin.node) up to \(floor.lsn)")
        totals.snapshots += 1
        segment.layered = origin.layered.filter { $0.header.end <= floor.lsn }
        segment.layers = origin.layers
        segment.compaction = .due
        // Repair takes priority over leases: a peer that did not grant a lease may have collected its LSN.
        let live = segment.leases.filter { $0.until > nodes[index].clock(at: now) }
        segment.leases = live.filter { origin.layers.isReadable(at: $0.lsn, in: group) }
        totals.leasesLostToCopies += live.count - segment.leases.count
        perform(&actions, of: segment, at: index, payload: 0)
    }
}
