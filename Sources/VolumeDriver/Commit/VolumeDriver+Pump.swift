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
internal import Synchronization
internal import Threads
internal import VolumeModel

/// The commit path: ring entries in, batches out.
///
/// The pump sleeps while no sync is waiting. Plain writes accumulate in the ring until a sync needs them, the ring
/// fills, or a few milliseconds pass. A sync wakes the pump, which sends everything as one batch. The next batch
/// accumulates during that flush, which gives group commit without a timer.
extension VolumeDriver {
    /// How long entries that nobody waits for stay in the ring.
    private static let lingerMilliseconds: Int32 = 10
    private static let tickMilliseconds: Int32 = 200
    /// How long a batch is withheld from the late storage process if no more batches follow. A commit that takes longer
    /// is waiting for a process that already has its batch.
    private static let lateMilliseconds: Int32 = 5
    /// Ticks between the heartbeats of an idle group: five minutes.
    private static let heartbeatRound = 1500
    /// How long the pump spins on an unfinished, awaited entry before it sleeps.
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
            // After a sleep, send whatever is in the ring. From then on, send only for a waiter or a full batch: an
            // unneeded flush would delay the next needed one.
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

    /// Sends the late storage process its batches if commits are stalled or no more batches are coming. Doing so on
    /// every wake-up would queue a commit that is still being written behind their flush.
    private func catchUp(now: Int64, lastBatch: Int64) {
        let overdue = now - Int64(Self.lateMilliseconds) * 1_000_000
        if let oldest = core.withLock({ $0.inFlight.first?.sent }), oldest <= overdue {
            transport.catchUp(awaitedSince: oldest)
        } else if lastBatch <= overdue {
            transport.catchUp(awaitedSince: nil)
        }
    }

    /// Whether the ring holds awaited entries or a full batch.
    private var isPressed: Bool {
        guard let ring = core.withLock({ $0.ring }) else { return false }
        return ring.wanted > ring.head || ring.tail >= ring.head + UInt64(Self.batchBytesMax)
    }

    /// Sleeps until there is something to do.
    ///
    /// A sync may be waiting while the pump is blocked by an unfinished head entry or by the allocation limit. In that
    /// case any entry rings the doorbell, and the sleep is short.
    private func sleep(isIdle: Bool) {
        let (ring, isHeldBack) = core.withLock { core in
            // A driver that has failed leaves finished entries in the ring.
            (core.ring, core.phase != .attached || !Self.hasRoom(core))
        }
        guard let ring else {
            usleep(UInt32(Self.lingerMilliseconds) * 1000)
            return
        }
        let isBlocked = ring.wanted > ring.head
        // The engine announces a sync while it is still writing the entry.
        if isBlocked, !isHeldBack, ring.isHeadFinished(within: Self.finishNanoseconds) { return }
        let rest = transport.isAnyLate ? Self.lateMilliseconds : Self.lingerMilliseconds
        let limit = isBlocked ? 1 : isIdle ? Self.tickMilliseconds : rest
        ring.sleep(wakeForAny: isIdle || isBlocked, milliseconds: limit) {
            if pump.isStopping { return true }
            return !isHeldBack && (ring.wanted > ring.head || isIdle) && ring.isHeadFinished
        }
    }

    /// Whether the next batch stays below the allocation limit. The builder may already hold up to a whole ring drained
    /// from a dead engine.
    private static func hasRoom(_ core: borrowing Core) -> Bool {
        core.writer?.canAppend(bytes: (core.builder?.bytes ?? 0) + 2 * batchBytesMax) ?? true
    }

    /// Reads what is in the ring and sends it as one batch. False if there was nothing, or no room below the allocation
    /// limit.
    func pumpOnce() -> Bool {
        let batch = core.withLock { gather(&$0) }
        guard let batch else { return false }
        inTransport { transport.append(batch.parts, vdl: batch.vdl) }
        return true
    }

    private typealias SealedBatch = (parts: [StorageHost.AppendedPart], vdl: LSN)

    private func gather(_ core: inout Core) -> SealedBatch? {
        guard core.phase == .attached, let ring = core.ring, core.writer != nil, let builder = core.builder else {
            return nil
        }
        guard Self.hasRoom(core) else { return nil }
        let before = ring.head
        reading: while !ring.isSettled, builder.bytes < Self.batchBytesMax {
            switch ring.next() {
            case .empty, .reserved: break reading
            case .nothing(let entry): ring.advance(past: entry)
            case .committed(let entry):
                if !builder.add(entry, size: ring.size(of: entry)), let refusal = builder.refusal {
                    fail(refusal, in: &core)
                    return nil
                }
                ring.advance(past: entry)
            }
        }
        // Entries read from a lost ring may contain spurious zeros. Send nothing; the driver fails at the next tick.
        guard !ring.isLost else { return nil }
        if ring.head != before {
            ring.release()
            core.consumed = ring.head
        }
        guard !builder.isEmpty else {
            // Entries that made no record still have to be reported durable.
            if ring.head != before, core.inFlight.isEmpty { ring.publish(durable: ring.head) }
            return nil
        }
        stampIfDue(&core, isWriting: true)
        return cut(builder, &core, ringPosition: ring.head)
    }

    private func stampIfDue(_ core: inout Core, isWriting: Bool) {
        // Uses the wall clock, because the monotonic one stops during suspend.
        let now = Date().microseconds
        if core.timestamper.isDue(at: now, isWriting: isWriting) { stamp(&core, at: now) }
    }

    /// Logs a timestamp at the current end while no engine runs, so that no later time maps to an earlier position.
    package func markTime() { core.withLock { stamp(&$0, at: Date().microseconds) } }

    private func stamp(_ core: inout Core, at microseconds: UInt64) {
        core.timestamper.record(microseconds)
        core.builder?.timestamp(microseconds: microseconds)
    }

    /// Seals the gathered records and gives them their place in the log.
    private func cut(_ builder: BatchBuilder, _ core: inout Core, ringPosition: UInt64) -> SealedBatch {
        let (volume, epoch) = (configuration.volume, core.epoch)
        let (start, end, sealed) = builder.take { group, records, start, end in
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

    /// Periodic work: retries, heartbeats, and opening the next protection group.
    func tick() {
        // The engine cannot be told through the ring any more. It is killed when its driver fails.
        if core.withLock({ $0.phase == .attached && $0.ring?.isLost == true }) {
            fail("the engine's ring has lost its memory; a process under the engine's account may have truncated it")
        }
        if core.withLock({ $0.phase == .attached && $0.ring?.hasUnreadableBlock == true }) {
            fail("the disk of the local cache has an unreadable block")
        }
        // Programs that the engine starts can no longer open the ring, and PostgreSQL's own shared memory is usually
        // gone too.
        if core.withLock({ $0.phase == .attached ? $0.ring : nil })?.isRemoved == true {
            fail(
                "the engine's ring was removed from /dev/shm, as systemd does at logout; run `loginctl enable-linger`"
            )
        }
        let nodes = transport.nodes
        let actions = core.withLock { core -> [WriterAction] in
            guard core.phase == .attached, core.writer != nil else { return [] }
            stampIfDue(&core, isWriting: false)
            var actions = core.writer!.tick()
            actions += growIfNeeded(&core)
            actions += core.replacements.pursue(in: &core.writer)
            let vacancies = core.replacements.vacancies(among: nodes)
            actions += core.writer!.fill(vacancies)
            return actions
        }
        tellVDL()
        if !actions.isEmpty { perform(actions) }
        renewPin()
    }

    /// Sends the VDL to the segments. They cannot serve records or put them into layers until they know them to be
    /// durable.
    func tellVDL() {
        let commands = core.withLock { core -> [SegmentCommand] in
            guard core.phase == .attached, core.writer != nil else { return [] }
            let due = core.writer!.heartbeats(round: Self.heartbeatRound)
            let message = SegmentMessage.vdl(core.vdl, epoch: core.epoch)
            return due.map { SegmentCommand(id: id($0.group, $0.node), message: message) }
        }
        inTransport { transport.send(commands) }
    }

    /// With in-process nodes, the pump may go on to flush for other volumes after its own batch is acknowledged.
    private func inTransport(_ body: () -> Void) {
        inTransportSince.store(bx_monotonic_ns(), ordering: .relaxed)
        body()
        inTransportSince.store(.max, ordering: .relaxed)
    }

    /// Ensures that a group has room for new chunks.
    private func growIfNeeded(_ core: inout Core) -> [WriterAction] {
        guard !core.isGroupPending, let builder = core.builder, builder.fillBytes >= configuration.groupBytes else {
            return []
        }
        // Much of what is written is later deleted, especially the engine's own log. A new group for every 10 GiB
        // written would mean thousands of nearly empty groups a year, each taking part in every takeover.
        let content = builder.namespace.contentBytes(chunkBytes: configuration.chunkBytes)
        // Sparse files cost their owner nothing, but every group and chunk takes memory in processes that clusters
        // share. Beyond the limit, new content stays in group 0.
        guard content.reduce(0, { $0 + ($1.key == .namespace ? 0 : $1.value) }) < configuration.volumeBytesMax else {
            (builder.fill, builder.fillBytes) = (.namespace, 0)
            return []
        }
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
