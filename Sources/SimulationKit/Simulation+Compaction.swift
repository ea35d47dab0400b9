// SPDX-License-Identifier: Apache-2.0

internal import LayerCore
internal import SegmentCore
internal import VolumeModel

/// Segments merge layers and collect old versions, as in `LayerStore+Compaction`.
///
/// A step is planned and written on one node tick and committed on the next. Pins, cuts, copies and crashes can occur
/// in between.
extension Simulation {
    enum Compaction {
        /// Nothing to do until there are new layers.
        case idle
        case due
        /// The step's layers are written, and not listed yet.
        case written(CompactionPlan, [MemoryLayer.Listed])
    }

    func compact(_ segment: SimulatedSegment, at node: SimulatedNode) throws {
        switch segment.compaction {
        case .idle: return
        case .due: break
        case .written(let plan, let made): commit(plan, made, in: segment, at: node)
        }
        let layers = segment.layers
        let (horizon, pins) = readPoints(of: segment, at: node)
        let plan = try CompactionPlan.next(
            layers: layers.all.map(\.layer), horizon: min(horizon, layers.layeredLSN), pins: pins, limits: limits,
            force: random.chance(1, in: 8), isWriterBusy: random.chance(1, in: 4),
            excessReads: UInt64(random.pick(0...3)), goneBytes: { _ in 0 },
            isTouched: { image, after, through in
                try layers.deltas.contains {
                    try $0.layer.end > after && $0.layer.start < through && $0.file.touches(image)
                }
            }, isMostlyOld: { $0.number.isMultiple(of: 2) })
        segment.compaction = plan.step == .none ? .idle : .written(plan, try write(plan.step, of: segment))
    }

    private func readPoints(of segment: SimulatedSegment, at node: SimulatedNode) -> (horizon: LSN, pins: [LSN]) {
        let (clock, rules) = (node.clock(at: now), options.layerRules)
        if clock < node.graceUntil, rules.graceAfterRestart { return (.zero, []) }
        let floor = max(segment.machine.floor.lsn, node.segments[0]?.machine.floor.lsn ?? .zero).value
        let pins = rules.collectionHonoursPins ? node.pins.points(of: Self.volume, now: clock) : []
        return (LSN(floor - min(floor, UInt64(historyBytes))), pins)
    }

    private func write(_ step: CompactionPlan.Step, of segment: SimulatedSegment) throws -> [MemoryLayer.Listed] {
        let (layers, reader) = (segment.layers, MemoryLayer.Reader())
        var made: [MemoryLayer.Listed] = []
        func finish(_ layer: LayerDescriptor) { made.append(layerWriter.finish(layer)) }
        switch step {
        case .none: break
        case .merge(let run, let points):
            finish(try layers.writeDelta(merging: run, at: points, reader: reader, emit: layerWriter.append))
        case .image(let run, let points):
            // No chunk ever fills up here, so images end at random.
            var hasBlock = false
            try layers.writeImages(
                of: run, at: points, reader: reader,
                isFull: { exchange(&hasBlock, with: true) && random.chance(1, in: 4) }, emit: layerWriter.append,
                finish: finish)
        case .retire(_, let points):
            // Snapshots of the namespace are empty: only their LSNs matter.
            for point in points where segment.group == .namespace {
                guard point >= layers.retiredLSN || layers.namespaces.contains(where: { $0.layer.end == point })
                else { continue }
                finish(LayerDescriptor(number: 0, kind: .namespace, start: point, end: point))
            }
        }
        return made
    }

    private func commit(
        _ plan: CompactionPlan, _ made: [MemoryLayer.Listed], in segment: SimulatedSegment, at node: SimulatedNode
    ) {
        var new = segment.layers
        switch plan.step {
        case .none: return
        case .merge(let run, _), .image(let run, _): new.replace(Set(run.map(\.number)), with: made)
        case .retire(let target, _):
            new.namespaces = made
            new.retire(through: target)
        }
        new.note(advanced: Set(plan.advanced), through: plan.target)
        let pins = options.layerRules.discardOvertakenSteps ? readPoints(of: segment, at: node).pins : []
        if new.loses(pins, of: segment.layers, in: segment.group) {
            totals.overtakenSteps += 1
            return
        }
        segment.layers = new
        note("\(node.id)/\(segment.group) commits \(plan.step)")
        mix(11, made.reduce(plan.target.value) { $0 + $1.layer.bytes })
        count(plan)
        for lease in segment.leases where !new.isReadable(at: lease.lsn, in: segment.group) {
            oracle.collected(lease.lsn, by: segment, clock: node.clock(at: now), historyBytes: historyBytes)
        }
    }

    private func count(_ plan: CompactionPlan) {
        totals.advancedImages += plan.advanced.count
        switch plan.step {
        case .none: break
        case .merge: totals.merges += 1
        case .image: totals.images += 1
        case .retire: totals.retirements += 1
        }
    }
}
