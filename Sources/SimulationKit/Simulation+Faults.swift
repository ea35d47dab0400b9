// SPDX-License-Identifier: Apache-2.0

internal import QuorumCore
internal import SegmentCore
internal import VolumeModel

/// Injected faults and concurrent operator actions.
extension Simulation {
    func fault() {
        guard !isHealed else { return }
        queue.schedule(.fault, at: now + UInt64(random.pick(profile.interval)))
        mix(10, 0)
        var draw = random.pick(0...(profile.weights.reduce(0) { $0 + $1.weight } - 1))
        for (kind, weight) in profile.weights {
            draw -= weight
            guard draw < 0 else { continue }
            strike(kind)
            break
        }
        if needsBreak, totals.takeovers >= 2, batchesMade > options.batches / 2 { breakPromise() }
    }

    private func strike(_ kind: FaultProfile.Kind) {
        switch kind {
        case .crash: crash(random.pick(0...(nodes.count - 1)), for: random.pick(1000...120_000))
        case .crashZone: crashZone()
        case .powerFailure: powerFailure()
        case .partition: partition()
        case .split: split()
        case .takeOver: takeOver()
        case .pause: pause()
        case .rot: rot()
        case .loseDisk: loseDisk()
        case .fillDisk: fillDisk()
        case .slowDown: slowDown()
        case .changeMembers: changeMembers()
        case .grow: grow()
        }
    }

    private func crashZone() {
        let zone = random.pick([UInt8(ascii: "a"), UInt8(ascii: "b"), UInt8(ascii: "c")])
        note("zone \(zone) is lost")
        let duration = random.pick(5000...80000)
        for index in nodes.indices where nodes[index].id.zone == zone { crash(index, for: duration) }
    }

    /// All hosts lose power at once, and unflushed writes may be lost.
    func powerFailure() {
        totals.powerFailures += 1
        note("power failure")
        for index in nodes.indices { crash(index, for: random.pick(1000...20000), losingAll: random.chance(1, in: 2)) }
        guard let wanted, random.chance(1, in: 2) else { return }
        totals.driverCrashes += 1
        drivers[wanted].isStopped = true
        respawn()
    }

    private func mend() {
        for from in blocked.indices { for to in blocked.indices { blocked[from][to] = false } }
    }

    /// Splits the network in two. The old driver carries on unaware on one side, and a new one starts on the other.
    private func split() {
        guard let wanted, drivers[wanted].writer != nil else { return }
        totals.partitions += 1
        mend()
        let old = slot(ofDriver: wanted)
        let new = slot(ofDriver: drivers.count)
        guard old != new else { return }
        let size = random.pick(2...4)
        var side = Array(repeating: false, count: blocked.count)
        side[old] = true
        for node in nodes.indices where random.chance(size, in: 6) { side[node] = true }
        for from in blocked.indices {
            for to in blocked.indices where side[from] != side[to] { blocked[from][to] = true }
        }
        note("split, \(nodes.indices.filter { side[$0] }.map { nodes[$0].id }) stay with driver \(wanted)")
        spawn()
    }

    /// A node's network becomes slow for a while.
    private func slowDown() {
        totals.slowNodes += 1
        let node = nodes[random.pick(0...(nodes.count - 1))]
        node.slowUntil = now + UInt64(random.pick(5000...100_000))
        node.slowness = random.pick(1000...30000)
    }

    /// Cuts one direction of some links, or restores all links.
    private func partition() {
        if random.chance(1, in: 2) { return mend() }
        totals.partitions += 1
        let node = random.pick(0...(blocked.count - 1))
        let isInbound = random.chance(1, in: 2)
        let share = random.pick(1...4)
        for other in blocked.indices where random.chance(share, in: 4) {
            if isInbound { blocked[other][node] = true } else { blocked[node][other] = true }
        }
    }

    // MARK: - Drivers

    /// Starts another driver. The old one is either killed or keeps running unaware.
    private func takeOver() {
        guard let wanted, drivers[wanted].writer != nil || random.chance(1, in: 4) else { return }
        let driver = drivers[wanted]
        switch random.pick(0...3) {
        case 0, 1:
            totals.driverCrashes += 1
            driver.isStopped = true
            note("driver \(driver.id) dies")
            respawn()
        case 2:
            // Start a rival while the old driver is still writing.
            spawn()
            if random.chance(1, in: 3) { spawn() }
        default:
            totals.driverPauses += 1
            driver.pausedUntil = now + UInt64(random.pick(5000...150_000))
            note("driver \(driver.id) sleeps")
            spawn()
        }
    }

    /// Randomly kills a driver partway through sending a list of messages. Returns whether it died.
    func diesMidway(_ driver: SimulatedDriver, _ one: Int, in many: Int) -> Bool {
        guard !isHealed, !driver.isStopped, random.chance(one, in: many) else { return false }
        totals.driverCrashes += 1
        note("driver \(driver.id) dies midway")
        driver.isStopped = true
        if wanted == driver.id { respawn() }
        return true
    }

    /// Randomly starts a takeover while only some members know of a membership change. Returns whether it did.
    func isOvertaken(_ driver: SimulatedDriver, changing group: GroupID) -> Bool {
        guard isRivalDue, !isHealed, driver.id == wanted, let writer = driver.writer,
            writer.membership(of: group) != writer.membershipInForce(of: group), random.chance(1, in: 4)
        else { return false }
        isRivalDue = false
        totals.halfToldChanges += 1
        totals.driverPauses += 1
        driver.pausedUntil = now + UInt64(random.pick(1000...100_000))
        note("driver \(driver.id) sleeps as it changes the members of \(group)")
        spawn()
        return true
    }

    private func pause() {
        guard let wanted else { return }
        totals.driverPauses += 1
        drivers[wanted].pausedUntil = now + UInt64(random.pick(1000...20000))
    }

    // MARK: - Disks

    private func fillDisk() {
        totals.fullDisks += 1
        let index = random.pick(0...(nodes.count - 1))
        nodes[index].fullUntil = now + UInt64(random.pick(5000...60000))
        guard nodes[index].isUp else { return }
        for case let segment? in nodes[index].segments {
            var actions: [SegmentAction] = []
            if segment.machine.forgetBacklog(into: &actions) != nil { totals.forgottenBacklogs += 1 }
            perform(&actions, of: segment, at: index, payload: 0)
        }
    }

    /// Corrupts one copy of a flushed part, provided that enough good copies remain.
    private func rot() {
        let index = random.pick(0...(nodes.count - 1))
        guard let segment = random.pick(nodes[index].segments), segment.flushed > 0 else { return }
        let place = random.pick(max(0, segment.flushed - 40)...(segment.flushed - 1))
        guard case .batch(let header, _) = segment.journal[place].record, header.end > segment.machine.floor.lsn,
            segment.payloads[header.end] != nil, !segment.journal[place].isRotten, mayRot(header, at: index)
        else { return }
        totals.rottenRecords += 1
        spoil(segment, at: place)
        note("\(segment.node)/\(segment.group) \(header.end) rots")
        // Half are found by the scrubber, half when they are read.
        guard nodes[index].isUp, random.chance(1, in: 2) else { return }
        var actions: [SegmentAction] = []
        segment.lose(header.end, into: &actions)
        perform(&actions, of: segment, at: index, payload: 0)
    }

    func spoil(_ segment: SimulatedSegment, at place: Int) {
        guard case .batch(let header, _) = segment.journal[place].record else { return }
        segment.journal[place].isRotten = true
        segment.rotten.append(header.end)
        rots.append((index(of: segment.node) ?? 0, header))
    }

    /// Whether a copy of a part may rot. Any four surviving members must still include a good copy. Only one copy of a
    /// batch may be bad at a time, because the writer still counts an acknowledged copy after it is lost.
    private func mayRot(_ header: BatchHeader, at index: Int) -> Bool {
        forgetRepaired()
        guard !rots.contains(where: { $0.1 == header }) else { return false }
        return survives(header.group, only: header.end, without: [], rottenAt: index)
    }

    func forgetRepaired() {
        rots.removeAll { node, header in
            guard let segment = nodes[node].segments[Int(header.group.value)] else { return false }
            return segment.machine.floor.lsn >= header.end || segment.readable.contains(header.end)
        }
    }

    /// Whether every part of the group that may have been acknowledged is safe after a loss.
    private func survives(_ group: GroupID, only end: LSN?, without lost: [Int], rottenAt: Int?) -> Bool {
        let place = Int(group.value)
        // A segment that has not flushed its first tenure is not yet a copy: after a crash it would not participate.
        let readable = nodes.indices.map { index in
            lost.contains(index)
                ? nil
                : nodes[index].segments[place].flatMap { $0.flushed > 0 ? ($0.machine.floor.lsn, $0.readable) : nil }
        }
        func has(_ end: LSN, _ index: Int) -> Bool {
            guard index != rottenAt, let (floor, ends) = readable[index] else { return false }
            return floor >= end || ends.contains(end)
        }
        let ends: [LSN]
        if let end {
            ends = [end]
        } else {
            ends = place < oracle.parts.count ? oracle.parts[place].map(\.header.end) : []
        }
        for set in memberships(of: group) {
            let members = set.compactMap { self.index(of: $0) }
            let surviving = members.filter { readable[$0] != nil }
            guard surviving.count >= Membership.writeQuorum else { return false }
            // Skip parts beyond the history. Few have acknowledged them, and the writer's count is unknown here.
            for end in ends where end <= oracle.end {
                guard surviving.filter({ has(end, $0) }).count > surviving.count - Membership.writeQuorum else {
                    return false
                }
            }
        }
        return true
    }

    /// The sets of every membership that any segment of the group knows or a writer has proposed: one of them is in
    /// force.
    func memberships(of group: GroupID) -> [[NodeID]] {
        var sets: [[NodeID]] = []
        for node in nodes {
            for membership in node.segments[Int(group.value)]?.possibleTenures.map(\.membership) ?? []
            where membership.nodes.contains(node.id) {
                for set in membership.sets where !sets.contains(set) { sets.append(set) }
            }
        }
        for driver in drivers where driver.epoch >= oracle.newestDecided {
            for set in driver.writer?.membership(of: group)?.sets ?? [] where !sets.contains(set) { sets.append(set) }
        }
        return sets
    }

    /// A node loses its disk, or all nodes of a storage process lose theirs together, if that can be survived.
    func loseDisk() {
        forgetRepaired()
        let index = random.pick(0...(nodes.count - 1))
        let process = nodes.indices.filter { nodes[$0].id.zone == nodes[index].id.zone }
        let choices = random.chance(1, in: 2) ? [process, [index]] : [[index]]
        guard rots.isEmpty, let lost = choices.first(where: { maySpare($0) }) else { return }
        if lost.count > 1 { totals.lostProcesses += 1 }
        for index in lost { destroy(index) }
        // Follow up with the kind of failure that the lost copies would have covered.
        if random.chance(1, in: 3) { split() }
    }

    private func maySpare(_ lost: [Int]) -> Bool {
        // Even a group of four survives the loss of one disk, by filling a vacancy.
        let isShort = memberships(of: .namespace).contains { $0.count < Membership.copies }
        if isShort, lost.count == 1, totals.lostDisks == 0 { return true }
        return (0..<Self.groupsMax).allSatisfy { place in
            lost.allSatisfy { nodes[$0].segments[place] == nil } || survives(place, without: lost)
        }
    }

    func survives(_ place: Int, without lost: [Int]) -> Bool {
        survives(GroupID(UInt32(place)), only: nil, without: lost, rottenAt: nil)
    }

    /// Tells every driver that the node's connections have ended.
    func disconnect(_ node: NodeID) {
        for driver in drivers {
            driver.recovery?.disconnected(node)
            for place in 0..<Self.groupsMax {
                driver.writer?.disconnected(group: GroupID(UInt32(place)), node: node)
            }
        }
    }

    func destroy(_ index: Int) {
        totals.lostDisks += 1
        note("\(nodes[index].id) loses its disk")
        disconnect(nodes[index].id)
        for case (let place, let segment?) in nodes[index].segments.enumerated() {
            nodes[index].forgottenEpochs[place] = segment.machine.tenure.epoch
        }
        nodes[index].segments = Array(repeating: nil, count: Self.groupsMax)
        nodes[index].hasLostDisk = true
        nodes[index].disk += 1
        nodes[index].life += 1
        nodes[index].isUp = false
        nodes[index].isFlushing = false
        nodes[index].isFlushWanted = false
        queue.schedule(.restart(node: index, life: nodes[index].life), at: now + UInt64(random.pick(100...20000)))
    }

    // MARK: - Operators

    private func changeMembers() {
        guard replacement == nil else {
            if random.chance(1, in: 16) { callOff() }
            return
        }
        guard let wanted, drivers[wanted].writer != nil else { return }
        replace(random.pick(placement))
        isRivalDue = random.chance(1, in: 2)
        // Take another node down, so that it returns in the middle of the change.
        if random.chance(1, in: 2) { crash(random.pick(0...(nodes.count - 1)), for: random.pick(5000...60000)) }
    }

    /// The last protection group fills up, often while a zone that the next group needs is down.
    private func grow() {
        guard groupsWanted < Self.groupsMax else { return }
        groupsWanted += 1
        if random.chance(1, in: 2) { crashZone() }
    }
}
