// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Foundation
internal import LayerCore
internal import Locks
internal import LogWire
internal import Logging
internal import NIOCore
internal import NamespaceCore
internal import QuorumCore
internal import SegmentCore
internal import StorageNode
internal import VolumeModel

/// The commit path: ring entries in, batches out.
///
/// The pump sleeps while nobody waits: plain writes gather in the ring and are read when a sync asks for them, when the ring
/// fills, or a few milliseconds later. A sync wakes it, everything gathered goes out as one batch, and while that is being
/// flushed the next one gathers: group commit without a timer.
extension VolumeDriver {
    /// How long entries that nobody waits for stay in the ring.
    private static let lingerMilliseconds: Int32 = 10
    private static let tickMilliseconds: Int32 = 200
    /// How long a storage process may not have heard of a batch, unless there are others; commits that wait for longer wait for
    /// one that has.
    private static let lateMilliseconds: Int32 = 5
    /// Ticks in which a group that nothing happens to has a heartbeat: five minutes' worth.
    private static let heartbeatRound = 1500
    /// How long an entry that somebody waits for may take to be finished before the pump sleeps.
    private static let finishNanoseconds: Int64 = 50_000
    /// Without an entry for this long, the next one rings the doorbell.
    private static let idleNanoseconds: Int64 = 500_000_000

    /// Starts the threads that serve the current ring: the pump, and those that answer its fetches.
    func startServing() {
        pump.start(name: "pump") { [self] in runPump() }
        guard let ring = core.withLock({ $0.ring }) else { return }
        let server = FetchServer(ring, threads: Self.fetchThreads, serve: serve, fetchAhead: fetchHinted)
        core.withLock { $0.fetchServer = server }
    }

    func stopServing() {
        pump.stop { core.withLock { $0.ring }?.rouse() }
        core.withLock { $0.fetchServer.take() }?.stop()
    }

    private func runPump() {
        bx_thread_is_commit_path()
        var lastWork = bx_monotonic_ns()
        var lastTick = lastWork
        var isDue = true
        while !pump.isStopping {
            // After a sleep whatever is there goes out; then only what somebody waits for, or what has become a lot: a flush
            // that nobody needs would be in the way of the next one that somebody does.
            let worked = (isDue || isPressed) && pumpOnce()
            if worked { isDue = false }
            let now = bx_monotonic_ns()
            if worked { lastWork = now }
            if now - lastTick > Int64(Self.tickMilliseconds) * 1_000_000 {
                lastTick = now
                tick()
            }
            if worked { continue }
            if transport.isAnyLate { catchUp(now: now, lastBatch: lastWork) }
            sleep(isIdle: now - lastWork > Self.idleNanoseconds)
            isDue = true
        }
    }

    /// Has the late storage process hear of its batches if commits wait, or if no more are coming. Not whenever the pump wakes: that may
    /// be for a commit that is still being written, and which would wait behind the flush of those.
    private func catchUp(now: Int64, lastBatch: Int64) {
        let overdue = now - Int64(Self.lateMilliseconds) * 1_000_000
        if let oldest = core.withLock({ $0.inFlight.first?.sent }), oldest <= overdue {
            transport.catchUp(awaitedSince: oldest)
        } else if lastBatch <= overdue {
            transport.catchUp(awaitedSince: nil)
        }
    }

    /// Whether somebody waits for what is in the ring, or there is a batch's worth of it.
    private var isPressed: Bool {
        guard let ring = core.withLock({ $0.ring }) else { return false }
        return ring.wanted > ring.head || ring.tail >= ring.head + UInt64(Self.batchBytesMax)
    }

    /// Sleeps until there is something to do.
    ///
    /// Somebody may be waiting although nothing can be done now: the entry at the head is not finished, or the log may not
    /// run further ahead. Then any entry rings, and the wait is short.
    private func sleep(isIdle: Bool) {
        let (ring, isHeldBack) = core.withLock { core in
            (core.ring, !Self.hasRoom(core))
        }
        guard let ring else {
            usleep(UInt32(Self.lingerMilliseconds) * 1000)
            return
        }
        let isBlocked = ring.wanted > ring.head
        // The engine announces what it is about to wait for while it still writes it.
        if isBlocked, !isHeldBack, ring.isHeadFinished(within: Self.finishNanoseconds) { return }
        let rest = transport.isAnyLate ? Self.lateMilliseconds : Self.lingerMilliseconds
        let limit = isBlocked ? 1 : isIdle ? Self.tickMilliseconds : rest
        ring.sleep(wakeForAny: isIdle || isBlocked, milliseconds: limit) {
            if pump.isStopping { return true }
            return !isHeldBack && (ring.wanted > ring.head || isIdle) && ring.isHeadFinished
        }
    }

    /// Whether the next batch stays below the allocation limit. What a dead engine has left, up to a whole ring, is gathered already.
    private static func hasRoom(_ core: borrowing Core) -> Bool {
        core.writer?.canAppend(bytes: (core.builder?.bytes ?? 0) + 2 * batchBytesMax) ?? true
    }

    /// Reads what is in the ring and sends it as one batch. False if there was nothing, or no room below the allocation
    /// limit.
    func pumpOnce() -> Bool {
        let batch = core.withLock { core -> (parts: [StorageHost.AppendedPart], vdl: LSN)? in gather(&core) }
        guard let batch else { return false }
        transport.append(batch.parts, vdl: batch.vdl)
        return true
    }

    private func gather(_ core: inout Core) -> (parts: [StorageHost.AppendedPart], vdl: LSN)? {
        guard core.phase == .attached, let ring = core.ring, core.writer != nil, core.builder != nil else { return nil }
        guard Self.hasRoom(core) else { return nil }
        let before = ring.head
        reading: while core.builder!.bytes < Self.batchBytesMax {
            switch ring.next() {
            case .empty, .reserved: break reading
            case .nothing(let entry): ring.advance(past: entry)
            case .committed(let entry):
                if !core.builder!.add(entry, size: ring.size(of: entry)), !ring.isFailed {
                    // As after a write that could not be undone: the engine stops, and starts on what the log says.
                    logger.error("the ring has an entry that no shim writes: the engine gets EIO")
                    ring.fail()
                }
                ring.advance(past: entry)
            }
        }
        // Some of it may be zeros that nobody has written: none of it is sent, and at the next tick the driver fails.
        guard !ring.isLost else { return nil }
        if ring.head != before {
            ring.release()
            core.consumed = ring.head
        }
        stamp(&core)
        guard !core.builder!.isEmpty else {
            // Entries that made no record still have to be reported durable.
            if ring.head != before, core.inFlight.isEmpty { ring.publish(durable: ring.head) }
            return nil
        }
        return cut(&core, ringPosition: ring.head)
    }

    /// About once a second of activity the log says what time it is.
    private func stamp(_ core: inout Core) {
        guard !core.builder!.isEmpty else { return }
        // By the clock that it tells: the monotonic one stands still while a machine sleeps. Also when it has been put back.
        let now = Date().microseconds
        guard now &- core.counters.lastTimestamp > TimelinePoint.spacing else { return }
        stamp(&core, at: now)
    }

    /// Has the log say what time it is where it ends now, while no engine runs: so no later moment leads to a place before.
    package func markTime() { core.withLock { stamp(&$0, at: Date().microseconds) } }

    private func stamp(_ core: inout Core, at microseconds: UInt64) {
        core.counters.lastTimestamp = microseconds
        core.builder?.timestamp(microseconds: microseconds)
    }

    /// Seals the gathered records and gives them their place in the log.
    private func cut(_ core: inout Core, ringPosition: UInt64) -> (parts: [StorageHost.AppendedPart], vdl: LSN) {
        let (volume, epoch) = (configuration.volume, core.epoch)
        let (start, end, sealed) = core.builder!.take { group, records, start, end in
            sealers.seal(records, volume: volume, group: group, epoch: epoch, start: start, end: end)
        }
        let parts = sealed.map { group, payload in
            BatchPart(group: group, payloadBytes: UInt32(payload.readableBytes), payloadCRC: payload.checksum)
        }
        let headers = core.writer!.append(parts: parts, end: end)
        let appended = zip(headers, sealed).map { header, part in
            core.counters.shippedBytes += UInt64(part.payload.readableBytes + BatchHeader.wireBytes)
            return StorageHost.AppendedPart(
                header: header, payload: part.payload, membership: header.membershipEpoch,
                nodes: core.writer!.membership(of: header.group)?.nodes ?? [])
        }
        core.inFlight.append(Batch(end: end, ringPosition: ringPosition, sent: bx_monotonic_ns(), parts: appended))
        core.counters.batches += 1
        core.counters.logBytes += end.value - start.value
        return (appended, core.vdl)
    }

    // MARK: - Time

    /// What has to be done now and then: repeats, heartbeats, the next protection group.
    func tick() {
        // The engine cannot be told through the ring any more. It is killed when its driver fails.
        if core.withLock({ $0.phase == .attached && $0.ring?.isLost == true }) {
            fail("the engine's ring has lost its memory, as when somebody with the rights of its account truncates it")
        }
        // No program that the engine starts finds it any more, and PostgreSQL's own shared memory has gone with it as a rule.
        if core.withLock({ $0.phase == .attached ? $0.ring : nil })?.isRemoved == true {
            fail(
                "the engine's ring was removed from /dev/shm, as systemd does at a log-out without `loginctl enable-linger`"
            )
        }
        let actions = core.withLock { core -> [WriterAction] in
            guard core.phase == .attached, core.writer != nil else { return [] }
            var actions = core.writer!.tick()
            actions += growIfNeeded(&core)
            actions += core.replacements.pursue(in: &core.writer)
            return actions
        }
        tellVDL()
        if !actions.isEmpty { perform(actions) }
        renewPin()
    }

    /// Tells segments how much of what they have is durable by now. Until they know, it can be neither read there nor put into layers.
    func tellVDL() {
        let orders = core.withLock { core -> [SegmentOrder] in
            guard core.phase == .attached, core.writer != nil else { return [] }
            let due = core.writer!.heartbeats(round: Self.heartbeatRound)
            let message = SegmentMessage.vdl(core.vdl, epoch: core.epoch)
            return due.map { SegmentOrder(id: id($0.group, $0.node), message: message) }
        }
        transport.send(orders)
    }

    /// Sees to it that there is a group with room for new chunks.
    private func growIfNeeded(_ core: inout Core) -> [WriterAction] {
        guard !core.isGroupPending, let builder = core.builder, builder.fillBytes >= configuration.groupBytes else {
            return []
        }
        // Much of what has been written is gone again, the engine's own log above all: with a new group for each 10 GiB of that
        // there would be thousands in a year, all but empty, and each takes part in every takeover.
        let content = builder.namespace.contentBytes(chunkBytes: configuration.chunkBytes)
        let emptiest = core.writer!.openGroups.min { content[$0, default: 0] < content[$1, default: 0] }
        if let emptiest, content[emptiest, default: 0] < configuration.groupBytes / 2 {
            builder.fill = emptiest
            builder.fillBytes = content[emptiest, default: 0]
            return []
        }
        core.isGroupPending = true
        return core.writer!.grow()
    }
}
