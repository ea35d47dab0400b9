// SPDX-License-Identifier: Apache-2.0

internal import QuorumCore
internal import SegmentCore
internal import VolumeModel

/// Faults beyond the promise. The volume may then stop serving, but must not lose a commit in silence.
extension Simulation {
    var needsBreak: Bool { options.beyondPromise && !isBroken }

    /// Destroys more copies than a quorum survives, and the writer with them.
    func breakPromise() {
        isBroken = true
        brokenAt = now
        note("the promise is broken")
        random.pick([destroyMembers, spoilHistory, spoilNewestCommit])()
        if let wanted { drivers[wanted].isStopped = true }
        respawn()
    }

    /// Half of a group's segments, or one more.
    private func destroyMembers() {
        let members = memberships(of: .namespace).first ?? []
        for node in members.prefix(random.pick(3...4)) { if let index = index(of: node) { destroy(index) } }
    }

    /// Most copies of the newest parts that their nodes know to be durable.
    private func spoilHistory() {
        guard let last = oracle.parts.first?.last?.header.end else { return }
        for index in nodes.indices {
            for segment in nodes[index].segments.compactMap({ $0 }) {
                spoil(segment) {
                    $0.advanced(by: 1500) > last && $0 <= segment.machine.knownVDL && random.chance(4, in: 5)
                }
            }
            crash(index, for: random.pick(1000...20000))
        }
    }

    /// Some copies of the newest commit, which only the writer may know to be durable. The other copies are away for a
    /// while, so that a takeover hears of no good one.
    private func spoilNewestCommit() {
        for index in nodes.indices {
            guard let segment = nodes[index].segments[0], segment.readable.contains(oracle.end) else { continue }
            guard random.chance(2, in: 3) else {
                crash(index, for: random.pick(30000...60000))
                continue
            }
            spoil(segment) { $0 == oracle.end }
            guard nodes[index].isUp else { continue }
            var actions: [SegmentAction] = []
            segment.lose(oracle.end, into: &actions)
            perform(&actions, of: segment, at: index, payload: 0)
        }
    }

    /// Corrupts the flushed parts whose ends are chosen.
    private func spoil(_ segment: SimulatedSegment, where isChosen: (LSN) -> Bool) {
        for place in segment.journal.indices.prefix(segment.flushed) {
            guard case .batch(let header, _) = segment.journal[place].record, isChosen(header.end) else { continue }
            spoil(segment, at: place)
        }
    }
}
