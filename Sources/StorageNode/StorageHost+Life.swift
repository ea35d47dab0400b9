// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Foundation
internal import LayerStore
internal import Locks
internal import Logging
internal import NIOCore
internal import SegmentCore
internal import Synchronization
internal import Threads
internal import VolumeModel

/// Start-up, shutdown and periodic work.
extension StorageHost {
    /// How many segments without news may poll their peers in one tick. After a takeover during an outage all of them
    /// want to, until it ends, and commits wait while they do.
    private static let pollsPerTick = 512

    /// Replays the journal, opens the port, starts the background work.
    package func start() throws {
        try checkJournalEnd()
        for node in nodes { watchDisk(of: node) }
        sweep(nodes)
        try loadLineage()
        let zones = Set(nodes.map(\.zone))
        var stranger: NodeID?
        var unchecked = 0
        let report = try device.withLock { device throws(StorageFailure) in
            let report = try device.journal.replay { entry in
                if zones.contains(entry.segment.node.zone) { replay(entry) } else { stranger = entry.segment.node }
                unchecked += entry.payload?.readableBytes ?? 0
                guard unchecked > configuration.tailBytesMax else { return }
                unchecked = 0
                dropBacklogs()
            }
            note(lost: report.lost)
            state.withLock { state in
                for id in state.segments.keys.sorted() { noteLayers(of: id, in: &state) }
                forgetReplayed(in: &state)
            }
            return report
        }
        // Its entries would pass for those of a removed node, and be recycled.
        if let stranger { throw MisplacedJournal(directory: configuration.directory, node: stranger) }
        // Before the new journal file: a start that keeps failing would otherwise fill the disk with them.
        let server = try StorageServer(self)
        self.server.withLock { $0 = server }
        try device.withLock { device throws(StorageFailure) in try rotate(&device) }
        checkLayers(of: nodes)
        let behind = state.withLock { $0.withdrawSegmentsLackingPayloads(of: Set($0.nodes)) }
        settle()
        logger.info("journal replayed", metadata: ["entries": "\(report.entries)"])
        server.start()
        state.withLock { $0.listeningSince = bx_monotonic_ns() }
        links.start()
        returnToService(inBackground: behind)
        startWork("lineage") { [self] in runLineage() }
        startWork("gossip") { [self] in runTicks() }
        startWork("layers") { [self] in runLayers() }
        startWork("merge") { [self] in runMerging() }
        startWork("retry") { [self] in runRetries() }
        startWork("scrub") { [self] in runScrub() }
    }

    var isStopping: Bool { stopped.isOpen }

    /// Sleeps, returning early if the host stops.
    func rest(milliseconds: Int32) { _ = stopped.wait(.milliseconds(milliseconds)) }

    /// Starts a thread that `stop` waits for.
    func startWork(_ name: String, _ body: @escaping @Sendable () -> Void) {
        working.add(1, ordering: .relaxed)
        startThread(name) { [self] in
            body()
            working.subtract(1, ordering: .releasing)
            workEnded.signal()
        }
    }

    /// Waits for the background loops and copies to end, so that the directory can be reopened.
    /// - Parameter limit: how long to wait for a hung disk
    package func stop(within limit: Duration = .seconds(3)) {
        stopped.open()
        layering.signal()
        layered.signal()
        merging.signal()
        server.withLock { server in
            server?.stop()
            server = nil
        }
        links.stop()
        let end = ContinuousClock.now + limit
        while ContinuousClock.now < end {
            let seen = workEnded.value
            guard working.load(ordering: .acquiring) > 0 else { return }
            workEnded.wait(seen: seen, milliseconds: 100)
        }
    }

    /// One journal entry at start-up, or when a stopped node comes back.
    func replay(_ entry: JournalEntry) {
        let id = entry.segment
        let isNew = state.withLock { $0.replays(id) && $0.segments[id] == nil && !$0.locked.contains(id.volume) }
        // Opened outside the lock, so that commits continue. No other thread creates segments for a replaying node.
        let layers: Result<LayerStore, any Error>? = isNew ? Result { try openLayers(id) } : nil
        state.withLock { state in
            guard state.replays(id) else { return }
            if let layers {
                do {
                    state.segments[id] = try makeSegment(id, layers.get(), in: &state)
                } catch {
                    logger.error("cannot open segment", metadata: ["segment": "\(id)", "error": "\(error)"])
                    let path = segmentDirectory(id, state.directories[id.node])
                    if let failure = StorageFailure(error) {
                        takeOut(id.node, failure.isLoss ? .lostLayers(of: id, in: path) : failure, in: &state)
                    } else if error is LayerStoreError {
                        takeOut(id.node, .damagedLayers(of: id, in: path), in: &state)
                    } else {
                        state.locked.insert(id.volume)
                    }
                    return
                }
            }
            guard let segment = state.segments[id] else { return }
            if case .batch(let header, _) = entry.record {
                guard header.end > segment.machine.floor.lsn else { return }
                // The nodes of a host share one copy of the payload.
                if segment.tail.payload(header) == nil, let payload = entry.detached.payload {
                    state.keep(payload, of: header, in: segment.tail)
                }
            }
            // Waiting for the end of the replay would take as much memory as the journal has payloads.
            let held = entry.record.isFloor ? segment.machine.retained : []
            segment.machine.replay(entry.record)
            for header in held where header.end <= segment.machine.floor.lsn {
                state.releasePayload(header, of: segment)
            }
        }
    }

    /// During the replay at start-up, frees what segments have collected beyond a hole. A copy may have left gigabytes.
    private func dropBacklogs() {
        // Back-pressure keeps any other journal below this. Its holes may close later in the replay.
        guard bytesHeld > 2 * configuration.tailBytesMax else { return }
        state.withLock { state in
            for segment in state.segments.values where segment.machine.hasHoles {
                // The group's other nodes have yet to cut the newest parts.
                let (vdl, spared) = (segment.machine.knownVDL.value, UInt64(configuration.tailBytesMax))
                if vdl > spared { segment.tail.drop(upTo: LSN(vdl - spared))() }
            }
        }
    }

    /// Forgets replayed payloads that no segment holds: their parts are in layers by now, or annulled.
    func forgetReplayed(in state: inout State) {
        for key in state.unlayered {
            let held = state.nodes.flatMap { node in
                state.segments[key.segment(on: node)]?.machine.retained ?? []
            }
            state.tails[key]?.keep(only: Set(held))
        }
    }

    /// Batches that this disk had and has lost: they come back by gossip, and a takeover before that must know of them.
    func note(lost: [(segment: SegmentID, header: BatchHeader)]) {
        for (id, header) in lost {
            state.withLock { $0.segments[id]?.machine.replayUnreadable(header) }
            logger.warning(
                "a batch in the journal is damaged; gossip will restore it from a peer",
                metadata: ["segment": "\(id)", "end": "\(header.end)"])
        }
    }

    /// Tells a segment what its layers hold. Called after each cut, and after replay in case a crash followed a cut.
    func noteLayers(of id: SegmentID, in state: inout State) {
        guard let layers = state.segments[id]?.layers else { return }
        // Read in this order: after a concurrent cut, `last` then looks like a part that the segment does not know yet.
        let lsn = layers.layeredLSN
        let last = layers.previousEnd
        withMachine(id, in: &state) { machine, actions in _ = machine.layered(upTo: lsn, last: last, into: &actions) }
    }

    private func runTicks() {
        let roundTicks = configuration.roundTicks
        var ticks = 0
        // The segments of this round, each of which has its turn.
        var round: [SegmentID] = []
        while !isStopping {
            Thread.sleep(forTimeInterval: 0.1)
            ticks += 1
            lastProgress.store(bx_monotonic_ns(), ordering: .relaxed)
            // The layer thread cannot do this while it waits for a merge or a disk, which is when it matters most.
            noteBytesHeld()
            // Not on every tick: creating a journal file on a full disk is wasted work.
            if ticks % 10 == 0 {
                retryDevice()
                endIdleExports()
                cache.files.closeAll()
                // If this fails, the next rotation reports the error.
                try? device.withLock { $0.failure == nil ? $0.journal.preparation : nil }?()
            }
            let turn = ticks % roundTicks
            state.withLock { state in
                if turn == 0 { round = Array(state.segments.keys) }
                let due = round.count * turn / roundTicks..<round.count * (turn + 1) / roundTicks
                for id in round[due] {
                    guard let segment = state.segments[id] else { continue }
                    state.rouse(segment)
                    state.uncompacted.insert(id.groupKey)
                }
                gossip(in: &state)
            }
            settle()
        }
    }

    /// Ticks the restless segments, and drops those that are now settled from the list.
    private func gossip(in state: inout State) {
        let segments = state.restless
        state.restless = []
        var ticked: [HostedSegment] = []
        var polls = 0
        for segment in segments where !segment.isReleased {
            // A segment that is still replaying may look settled.
            guard state.hears(segment.id.node), polls < Self.pollsPerTick || !segment.machine.isOnlyPolling else {
                state.restless.append(segment)
                continue
            }
            if segment.machine.isOnlyPolling { polls += 1 }
            var random = SystemRandomNumberGenerator()
            withMachine(segment.id, in: &state) { machine, actions in machine.tick(random: &random, into: &actions) }
            segment.isRestless = !segment.machine.isSettled
            if segment.isRestless { ticked.append(segment) }
        }
        // Those that were passed over come first next time.
        state.restless += ticked
    }
}
