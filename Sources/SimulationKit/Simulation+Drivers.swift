// SPDX-License-Identifier: Apache-2.0

internal import QuorumCore
internal import SegmentCore
internal import VolumeModel

/// The drivers' hosts and the control plane that starts them.
extension Simulation {
    // MARK: - Taking over

    /// Starts a driver and makes it the control plane's designated writer.
    func spawn() {
        let driver = SimulatedDriver(id: drivers.count, epoch: knownEpoch.next)
        drivers.append(driver)
        wanted = driver.id
        mix(5, UInt64(driver.id))
        claim(driver, epoch: driver.epoch)
        queue.schedule(.driverTick(driver.id), at: now + 5000)
        queue.schedule(.driverAppend(driver.id), at: now + 2000)
    }

    private func claim(_ driver: SimulatedDriver, epoch: VolumeEpoch) {
        driver.epoch = epoch
        totals.attempts += 1
        var recovery = RecoveryMachine(
            volume: Self.volume, epoch: epoch, claimant: random.next(), allocationLimit: Self.allocationLimit,
            nodes: nodes.map(\.id), rules: options.rules)
        let actions = recovery.start()
        driver.recovery = recovery
        driver.hasDecided = false
        driver.pulled = [:]
        note("driver \(driver.id) claims \(epoch)")
        perform(actions, of: driver)
    }

    private func perform(_ actions: [RecoveryAction], of driver: SimulatedDriver) {
        if let epoch = driver.recovery?.epoch, epoch != driver.epoch {
            totals.restartedTakeovers += 1
            driver.epoch = epoch
        }
        if !driver.hasDecided, let vdl = driver.recovery?.decidedVDL {
            driver.hasDecided = true
            note("driver \(driver.id) \(driver.epoch) decides \(vdl)")
            oracle.decided(driver.epoch, end: vdl)
        }
        for action in actions {
            if case .ready = action {} else if diesMidway(driver, profile.deaths, in: 300) { return }
            switch action {
            case .send(let group, let node, let message): send(message, to: node, group, by: driver)
            case .create(let group, let node, let tenure): create(group, on: node, tenure, by: driver)
            case .pull(let group, let node, let header):
                send(.pull(end: header.end, epoch: driver.epoch), to: node, group, by: driver)
            case .push(let group, let node, let header):
                guard let payload = driver.pulled[group]?[header.end] else {
                    oracle.fail("a part is pushed that was not pulled")
                    return
                }
                send(.push(header, epoch: driver.epoch), to: node, group, by: driver, payload: payload)
            case .release(let group, let header): driver.pulled[group]?[header.end] = nil
            case .blocked(let obstacle):
                totals.blocked += 1
                driver.obstacle = obstacle
                note("driver \(driver.id) \(driver.epoch) is blocked: \(obstacle)")
            case .ready(let volume): begin(driver, volume)
            case .lost(let epoch): lost(driver, to: epoch)
            }
        }
    }

    private func lost(_ driver: SimulatedDriver, to epoch: VolumeEpoch) {
        note("driver \(driver.id) \(driver.epoch) lost to \(epoch)")
        driver.recovery = nil
        guard wanted == driver.id, !driver.isStopped else {
            driver.isStopped = true
            return
        }
        claim(driver, epoch: VolumeEpoch(epoch.value + UInt32(random.pick(1...2))))
    }

    private func begin(_ driver: SimulatedDriver, _ volume: RecoveredVolume) {
        totals.takeovers += 1
        mix(6, volume.vdl.value)
        note("driver \(driver.id) writes as \(volume.epoch) from \(volume.vdl), \(volume.start)")
        oracle.began(volume.epoch, at: volume.vdl)
        driver.recovery = nil
        (driver.firstStart, driver.firstPast) = (volume.start, volume.vdl)
        driver.writer = WriterMachine(volume, allocationLimit: Self.allocationLimit, rules: options.rules)
        if wanted == driver.id { knownEpoch = max(knownEpoch, volume.epoch) }
    }

    // MARK: - Messages

    private func send(
        _ message: SegmentMessage, to node: NodeID, _ group: GroupID, by driver: SimulatedDriver, payload: UInt64 = 0
    ) {
        guard let index = index(of: node) else { return }
        send(
            .toSegment(group, message, payload: payload, from: .driver(UInt64(driver.id))), node: index,
            from: slot(ofDriver: driver.id), to: index)
    }

    private func create(_ group: GroupID, on node: NodeID, _ tenure: Tenure, by driver: SimulatedDriver) {
        guard let index = index(of: node) else { return }
        send(
            .create(group, tenure, from: .driver(UInt64(driver.id))), node: index, from: slot(ofDriver: driver.id),
            to: index)
    }

    func deliver(
        _ reply: SegmentReply, to driver: SimulatedDriver, _ group: GroupID, from node: NodeID, payload: UInt64,
        parcel: Parcel
    ) {
        guard !driver.isStopped else { return }
        if driver.pausedUntil > now {
            // The driver receives the message when it wakes up as a zombie.
            guard let index = index(of: node) else { return }
            return queue.schedule(
                .deliver(parcel, node: index, disk: nodes[index].disk),
                at: driver.pausedUntil + UInt64(random.pick(1...300)))
        }
        mix(7, UInt64(driver.id) << 16 ^ UInt64(node.value))
        if driver.recovery != nil {
            if case .batch(let header) = reply {
                driver.pulled[group, default: [:]][header.end] = payload
                if let actions = driver.recovery?.pulled(group: group, header) { perform(actions, of: driver) }
            } else if let actions = driver.recovery?.replied(group: group, node: node, reply) {
                perform(actions, of: driver)
            }
            return
        }
        switch reply {
        case .acknowledged(let epoch, let scl):
            announce(driver, driver.writer?.acknowledged(group: group, node: node, epoch: epoch, scl: scl))
            if let actions = driver.writer?.continueResending(group: group, node: node) { perform(actions, of: driver) }
        case .installed(let stamp, let scl):
            guard let outcome = driver.writer?.installed(group: group, node: node, stamp, scl: scl) else { return }
            announce(driver, outcome.vdl)
            perform(outcome.actions, of: driver)
        case .refused(let refusal):
            if let actions = driver.writer?.refused(group: group, node: node, refusal) { perform(actions, of: driver) }
        case .pushed, .report, .batch: break
        }
    }

    private func announce(_ driver: SimulatedDriver, _ vdl: LSN?) {
        guard let vdl else { return }
        mix(8, vdl.value)
        oracle.announced(driver.epoch, vdl)
    }

    // MARK: - Writing

    func driverAppend(_ driver: SimulatedDriver) {
        guard !driver.isStopped, !isQuiet || driver.id != wanted else { return }
        queue.schedule(.driverAppend(driver.id), at: max(driver.pausedUntil, now + UInt64(random.pick(100...1500))))
        guard driver.pausedUntil <= now, let writer = driver.writer, !isQuiet else { return }
        let bytes = random.pick(20...300)
        guard writer.canAppend(bytes: bytes) else { return }
        var groups = writer.openGroups
        while groups.count > 1, random.chance(1, in: 2) { groups.remove(at: random.pick(0...(groups.count - 1))) }
        let end = writer.end.advanced(by: bytes)
        let parts = groups.map { group in
            let header = BatchHeader(
                volume: Self.volume, group: group, epoch: writer.epoch, membershipEpoch: MembershipEpoch(0),
                start: .zero,
                end: end, previous: .zero)
            return BatchPart(
                group: group, payloadBytes: UInt32(bytes), payloadCRC: UInt32(truncatingIfNeeded: payload(of: header)))
        }
        let past = writer.end == driver.firstStart ? driver.firstPast : writer.end
        guard let headers = driver.writer?.append(parts: parts, end: end) else { return }
        batchesMade += 1
        oracle.made(
            .init(
                epoch: driver.epoch, end: end, past: past,
                parts: headers.map { .init(header: $0, payload: payload(of: $0)) }))
        for header in headers {
            guard let membership = driver.writer?.membership(of: header.group) else { continue }
            for node in membership.nodes { append(header, to: node, by: driver) }
        }
    }

    private func append(_ header: BatchHeader, to node: NodeID, by driver: SimulatedDriver) {
        guard let writer = driver.writer, let membership = writer.membership(of: header.group) else { return }
        send(
            .append(header, vdl: writer.vdl, membership: membership.epoch), to: node, header.group, by: driver,
            payload: payload(of: header))
    }

    func perform(_ actions: [WriterAction], of driver: SimulatedDriver) {
        for action in actions {
            switch action {
            case .fenced(let epoch):
                totals.fenced += 1
                note("driver \(driver.id) \(driver.epoch) is fenced by \(epoch)")
                driver.isStopped = true
                knownEpoch = max(knownEpoch, epoch)
                if wanted == driver.id { respawn() }
            case .install(let group, let node, let tenure):
                if diesMidway(driver, profile.deaths, in: 150) { return }
                send(.install(tenure), to: node, group, by: driver)
                if isOvertaken(driver, changing: group) { return }
            case .create(let group, let node, let tenure):
                if diesMidway(driver, profile.deaths, in: 150) { return }
                create(group, on: node, tenure, by: driver)
            case .resend(let group, let node):
                for header in driver.writer?.resend(group: group, node: node, bytesMax: 1000) ?? [] {
                    append(header, to: node, by: driver)
                }
            case .opened(let group):
                totals.groups += 1
                note("driver \(driver.id) opens \(group)")
            case .replaced(let group, let membership):
                totals.replacements += 1
                note("driver \(driver.id) \(group) is \(membership)")
            case .reversed(let group, let membership):
                totals.reversals += 1
                note("driver \(driver.id) \(group) is again \(membership)")
            }
        }
    }

    func respawn() {
        wanted = nil
        queue.schedule(.spawn, at: now + UInt64(random.pick(500...30000)))
    }

    // MARK: - Time

    /// In ticks. Kept short because a run lasts only a few hundred.
    private static let heartbeatRound = 20

    func driverTick(_ driver: SimulatedDriver) {
        guard !driver.isStopped else { return }
        mix(9, UInt64(driver.id))
        queue.schedule(.driverTick(driver.id), at: max(driver.pausedUntil, now + UInt64(random.pick(8000...20000))))
        guard driver.pausedUntil <= now else { return }
        let vacancies = driver.replacements.vacancies(among: knownNodes)
        if let invitations = driver.recovery?.fill(vacancies), let retries = driver.recovery?.tick() {
            tendNodes(driver)
            return perform(invitations + retries, of: driver)
        }
        guard var actions = driver.writer?.tick(), let groups = driver.writer?.openGroups else { return }
        if groups.count < groupsWanted { actions += makeGroup(driver) }
        actions += driver.replacements.pursue(in: &driver.writer)
        actions += driver.writer?.fill(vacancies) ?? []
        perform(actions, of: driver)
        tellVDL(driver)
        tendNodes(driver)
    }

    private func makeGroup(_ driver: SimulatedDriver) -> [WriterAction] {
        let actions = driver.writer?.grow() ?? []
        let isNodeAway = actions.contains { action in
            guard case .create(_, let node, _) = action, let index = index(of: node) else { return false }
            return !nodes[index].isUp
        }
        if isNodeAway { totals.awaitedGroups += 1 }
        return actions
    }

    private func tellVDL(_ driver: SimulatedDriver) {
        guard !driver.isStopped, let vdl = driver.writer?.vdl else { return }
        for (group, node) in driver.writer?.heartbeats(round: Self.heartbeatRound) ?? [] {
            send(.vdl(vdl, epoch: driver.epoch), to: node, group, by: driver)
        }
    }
}
