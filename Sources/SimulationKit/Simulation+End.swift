// SPDX-License-Identifier: Apache-2.0

internal import QuorumCore
internal import SegmentCore
internal import VolumeModel

/// The end of a run: faults stop, and then a writer must be able to commit and all segments must agree, in bounded
/// time. In some runs, one zone stays down until the writer has committed.
extension Simulation {
    private static let patience: UInt64 = 30_000_000

    func conclude() {
        if !options.beyondPromise, random.chance(1, in: 4) { strikeFlushes() }
        if !options.beyondPromise, random.chance(1, in: 2) { strikeTakeover() }
        if !options.beyondPromise, random.chance(1, in: 2) { keepZoneDown() }
        heal()
        let before = oracle.end
        let batches = batchesMade
        let until = now + (isBroken ? 1_000_000 : Self.patience)
        // New batches become durable.
        while oracle.violation == nil, now < until, oracle.end == before || batchesMade < batches + 20 || !isWriting {
            guard step() else { break }
        }
        guard oracle.violation == nil else { return }
        guard oracle.end > before else {
            if !isBroken {
                describe()
                let obstacle = wanted.flatMap { drivers[$0].recovery == nil ? nil : drivers[$0].obstacle }
                oracle.stall(
                    "no batch became durable in \(Self.patience / 1_000_000) s without faults"
                        + (absentZone.map { " and without zone \(UnicodeScalar($0))" } ?? "")
                        + (obstacle.map { ", \($0)" } ?? ""))
            }
            return
        }
        guard !isBroken else { return }
        absentZone = nil
        restartNodes()
        isQuiet = true
        while oracle.violation == nil, now < until {
            guard !hasConverged else { break }
            for _ in 0..<64 where oracle.violation == nil { _ = step() }
        }
        if oracle.violation == nil, !hasConverged { oracle.stall("segments did not converge: \(divergence)") }
    }

    /// All disks stall, and then the power fails: the newest batches have reached every node and no disk.
    private func strikeFlushes() {
        let until = now + 10000
        for node in nodes { node.fullUntil = max(node.fullUntil, until) }
        while oracle.violation == nil, now < until, step() {}
        powerFailure()
    }

    /// A final fault: disks are lost during a takeover, and no later driver gets to retry under easier conditions.
    private func strikeTakeover() {
        spawn()
        let until = now + UInt64(random.pick(300...3000))
        while oracle.violation == nil, now < until, step() {}
        if random.chance(1, in: 2) { loseDisk() } else { loseZoneAndNode() }
    }

    /// Does nothing unless the other zones have enough copies left.
    private func keepZoneDown() {
        forgetRepaired()
        let zone = random.pick(placement).zone
        let lost = nodes.indices.filter { nodes[$0].id.zone == zone }
        guard rots.isEmpty, reinstatement == nil, (0..<Self.groupsMax).allSatisfy({ survives($0, without: lost) })
        else { return }
        totals.absentZones += 1
        absentZone = zone
        for index in lost { crash(index, for: 1000) }
    }

    private func heal() {
        isHealed = true
        note("faults end")
        restartNodes()
        for driver in drivers { driver.pausedUntil = min(driver.pausedUntil, now + 50000) }
    }

    private func restartNodes() {
        for index in nodes.indices where !nodes[index].isUp {
            queue.schedule(.restart(node: index, life: nodes[index].life), at: now + 1000)
        }
    }

    private var isWriting: Bool { wanted.map { drivers[$0].writer != nil && !drivers[$0].isStopped } ?? false }

    /// Whether every member of every group has the group's entire history and nothing else.
    private var hasConverged: Bool { divergence == "" }

    private var divergence: String {
        guard let wanted, let writer = drivers[wanted].writer, !drivers[wanted].isStopped else { return "no writer" }
        // A writer that has appended nothing yet stands at its start, above the last batch.
        guard writer.vdl == writer.end || writer.end == drivers[wanted].firstStart, writer.vdl == oracle.end else {
            return "writer at \(writer.vdl) of \(writer.end)"
        }
        guard writer.openGroups.count >= groupsWanted else { return "\(writer.openGroups) are full" }
        if let replacement { return "\(replacement.new) is still taking the place of \(replacement.old)" }
        for group in writer.openGroups {
            guard let membership = writer.membership(of: group), membership.sets.count == 1 else {
                return "\(group)'s members are still changing: \(writer.membership(of: group)?.sets ?? [])"
            }
            guard membership.nodes.count == Membership.copies else { return "\(group) has \(membership.nodes)" }
            for node in membership.nodes {
                guard let index = index(of: node), let segment = nodes[index].segments[Int(group.value)] else {
                    return "\(node)/\(group) does not exist"
                }
                let machine = segment.machine
                let end = oracle.end(of: group)
                // A segment need not learn of a VDL beyond its group's last part.
                guard machine.scl == end, machine.knownVDL >= end else {
                    return "\(node)/\(group): SCL \(machine.scl) and VDL \(machine.knownVDL) of \(end)"
                }
                guard !machine.hasHoles, segment.checked == machine.complete else {
                    return "\(node)/\(group) holds parts beside the history"
                }
            }
        }
        return ""
    }

    /// Writes the state of every segment and of the designated driver to the trace.
    private func describe() {
        for node in nodes {
            for case let segment? in node.segments {
                let machine = segment.machine
                note(
                    "\(node.id)/\(segment.group) up \(node.isUp) promised \(machine.promised) tenure \(machine.tenure.stamp) "
                        + "\(machine.membership) SCL \(machine.scl) VDL \(machine.knownVDL) floor \(machine.floor.lsn)")
            }
        }
        guard let wanted else { return }
        let driver = drivers[wanted]
        note("driver \(wanted) \(driver.epoch) stopped \(driver.isStopped) writer at \(driver.writer?.vdl ?? .zero)")
        if let recovery = driver.recovery { note("\(recovery)") }
    }
}
