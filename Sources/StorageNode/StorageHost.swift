// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Glibc
package import Keyring
internal import LayerCore
internal import LayerStore
internal import Locks
internal import LogWire
package import Logging
package import NIOCore
package import SegmentCore
internal import Synchronization
internal import Threads
package import VolumeModel

/// The storage nodes of one process: their segments, the journal they share, and who they talk to.
///
/// A message goes through three steps: under the state lock the segment's machine says what is to be done and what has
/// to be on disk first; under the device lock everything queued is written and flushed at once, whichever thread queued
/// it; then the machines learn what is on disk and the answers go out. A thread that finds its records flushed by
/// another one just goes on: that is the group commit. Nothing sends under the state or device lock.
package final class StorageHost: Sendable {
    /// Receives a batch of replies for one driver.
    package typealias ReplySink = @Sendable ([SegmentAnswer]) -> Void

    package let configuration: StorageHostConfiguration
    let keys: any VolumeKeySource
    let logger: Logger
    let state = UnfairMutex(State())
    let device: Mutex<Device>
    /// Held while creating a segment for a driver, and while marking a volume or node as removed. The deletion that
    /// follows therefore finds all their files, and none are added.
    let creating = Mutex<Void>(())
    /// Held while a node reads its journal again: one at a time.
    let rejoining = Mutex<Void>(())
    /// Held while journal files are recycled. Maps each absentee to the files that its entries were last copied to; it
    /// needs no earlier ones.
    let recycling = Mutex<[Absentee: ClosedRange<UInt64>]>([:])
    /// As on disk. Held while it is written, and taken before the state lock.
    let lineageFile = Mutex(LineageFile())
    let isWitnessed = Latch()
    let cache: ChunkCache
    let layering = EventCount()
    let layered = EventCount()
    let merging = EventCount()
    let mergeStepEnded = EventCount()
    let stopped = Latch()
    /// How many threads work in the background.
    let working = Atomic<Int>(0)
    let workEnded = EventCount()
    let links: PeerLinks
    let server = Mutex<StorageServer?>(nil)
    /// Added to each flush by a fault.
    let delayMilliseconds = Atomic<Int>(0)
    /// When there was last a flush or a gossip tick, in nanoseconds. Both stop while the journal's disk hangs.
    let lastProgress = Atomic<Int64>(.max)
    /// Estimated bytes not yet in layers, across all groups; a hint for back-pressure.
    let tailBytes = Atomic<Int>(0)
    /// The tails are nearly full but no layer can be cut, so appenders would wait forever. The writer's allocation
    /// limit bounds the memory instead, and segments with a hole skip new parts.
    let isLayeringStuck = Atomic<Bool>(false)
    /// Whether layers were cut since the journal was last recycled. Unknown at start-up, so initially true.
    let hasNewLayers = Atomic<Bool>(true)

    /// Opens the host's directory; `start` replays it.
    package init(_ configuration: StorageHostConfiguration, keys: any VolumeKeySource, logger: Logger) throws {
        self.configuration = configuration
        self.keys = keys
        self.logger = logger
        // Many threads, each with an arena that never shrinks, would make a quiet process look large.
        bx_limit_malloc_arenas(2)
        cache = ChunkCache(bytesMax: 64 << 20, filesMax: 256)
        let end = JournalEnd(path: configuration.directory + "/journal-end", logger: logger)
        device = Mutex(
            Device(
                journal: try Journal(
                    directory: configuration.directory + "/journal", fileBytes: configuration.journalFileBytes,
                    end: end)))
        links = try PeerLinks(configuration)
        let removed = try Self.removedVolumes(in: removedVolumesFile)
        state.withLock { state in
            state.nodes = configuration.nodes.sorted()
            state.directories = configuration.nodeDirectories
            state.removed = removed
        }
    }

    // MARK: - Segments

    /// Opens or creates a segment's layer store. Blocks on the node's disk.
    func openLayers(_ id: SegmentID) throws -> LayerStore {
        let dataKey = try keys.dataKey(volume: id.volume)
        let directory = segmentDirectory(id, nodeDirectory(id.node))
        let disk = disk(of: id.node)
        try disk.makeDirectory(directory)
        return try LayerStore(
            directory: directory, on: disk, identity: id,
            sealer: Sealer(dataKey: dataKey, purpose: id.sealingPurpose), cache: cache,
            onStep: configuration.onLayerStep)
    }

    /// A segment that knows no more yet than what its layers hold.
    func makeSegment(_ id: SegmentID, _ layers: LayerStore, in state: inout State) throws -> HostedSegment {
        let key = id.groupKey
        let dataKey = try keys.dataKey(volume: id.volume)
        let tail =
            state.tails[key]
            ?? GroupTail(volume: id.volume, group: id.group, sealer: PartSealer(group: id.group, dataKey: dataKey))
        state.tails[key] = tail
        let segment = HostedSegment(
            id, machine: SegmentMachine(volume: id.volume, group: id.group, node: id.node), layers: layers, tail: tail)
        state.rouse(segment)
        return segment
    }

    /// Creates the segment for a driver's tenure, unless it exists. Commits continue while this waits for the node's
    /// disk.
    /// - Returns: false if it could not be made
    private func createSegment(_ id: SegmentID) -> Bool {
        // Check first, to avoid waiting for another segment's disk.
        guard state.withLock({ $0.lacks(id) }) else { return true }
        return creating.withLock { _ in
            guard state.withLock({ $0.lacks(id) }) else { return true }
            let layers = Result { try openLayers(id) }
            return state.withLock { state in
                // The node may have been taken out meanwhile.
                guard state.lacks(id) else { return true }
                do {
                    state.segments[id] = try makeSegment(id, layers.get(), in: &state)
                    return true
                } catch {
                    logger.error("cannot create segment", metadata: ["segment": "\(id)", "error": "\(error)"])
                    if let failure = StorageFailure(error) { takeOut(id.node, failure, in: &state) }
                    return false
                }
            }
        }
    }

    func segmentDirectory(_ id: SegmentID, _ nodeDirectory: String?) -> String {
        "\(nodeDirectory ?? "\(configuration.directory)/\(id.node)")/\(id.volume)/\(id.group)"
    }

    // MARK: - Messages

    /// One group's part of a batch and the nodes here that get it.
    package struct AppendedPart: Sendable {
        package var header: BatchHeader
        package var payload: ByteBuffer
        package var membership: MembershipEpoch
        package var nodes: [NodeID]

        package init(header: BatchHeader, payload: ByteBuffer, membership: MembershipEpoch, nodes: [NodeID]) {
            self.header = header
            self.payload = payload
            self.membership = membership
            self.nodes = nodes
        }
    }

    /// The commit path: takes a batch's parts, flushes, answers. Blocks for the flush, and before it while too much is
    /// waiting for layers.
    package func append(_ parts: [AppendedPart], vdl: LSN, connection: UInt64) {
        if let volume = parts.first?.header.volume { awaitLayers(for: volume) }
        state.withLock { state in
            for part in parts { accept(part, vdl: vdl, connection: connection, in: &state) }
        }
        settle()
    }

    /// Like `append`, but for callers with several messages: they call `awaitLayers` before, and `settle` after.
    func take(_ part: AppendedPart, vdl: LSN, connection: UInt64) {
        state.withLock { state in accept(part, vdl: vdl, connection: connection, in: &state) }
    }

    private func accept(_ part: AppendedPart, vdl: LSN, connection: UInt64, in state: inout State) {
        // The nodes' shared tail takes the payload once.
        var taker: HostedSegment?
        for node in part.nodes where state.hears(node) {
            let id = SegmentID(volume: part.header.volume, group: part.header.group, node: node)
            guard let segment = state.segments[id] else {
                state.answer(.driver(connection), from: id, .refused(.noSegment))
                continue
            }
            if segment.passesOver(part.header) { continue }
            if taker == nil { state.keep(part.payload, of: part.header, in: segment.tail) }
            taker = segment
            withMachine(segment, payload: part.payload, in: &state) { machine, actions in
                machine.append(part.header, vdl: vdl, under: part.membership, from: .driver(connection), into: &actions)
            }
        }
        if let taker { state.releasePayload(part.header, of: taker) }
    }

    /// Any other message to a segment. `create`: a driver's install makes the segment if the node has none.
    package func deliver(
        _ message: SegmentMessage, to id: SegmentID, from peer: Peer, payload: ByteBuffer?, create: Bool
    ) {
        if create, case .install = message, !createSegment(id) { return }
        state.withLock { state in accept(message, to: id, from: peer, payload: payload, in: &state) }
        settle()
    }

    /// Like `deliver`, but for callers with several messages: flushing and answering are left to `settle`.
    ///
    /// Never waits for a node's disk, because the calling thread may also carry commits, for any volume. A segment that
    /// must first be created answers later.
    package func take(
        _ message: SegmentMessage, to id: SegmentID, from peer: Peer, payload: ByteBuffer?, create: Bool
    ) {
        let isMissing = state.withLock { state in
            guard create, case .install = message, state.lacks(id) else {
                accept(message, to: id, from: peer, payload: payload, in: &state)
                return false
            }
            // Drivers retry until they get an answer.
            return state.making.insert(id).inserted
        }
        guard isMissing else { return }
        startWork("segment") { [self] in
            deliver(message, to: id, from: peer, payload: payload, create: true)
            state.withLock { _ = $0.making.remove(id) }
        }
    }

    private func accept(
        _ message: SegmentMessage, to id: SegmentID, from peer: Peer, payload: ByteBuffer?, in state: inout State
    ) {
        guard state.nodes.contains(id.node), state.hears(id.node) else { return }
        guard let segment = state.segments[id] else { return state.answer(peer, from: id, .refused(.noSegment)) }
        if let header = message.part {
            guard let payload, payload.readableBytes == Int(header.payloadBytes), payload.checksum == header.payloadCRC
            else { return state.answer(peer, from: id, .refused(.malformed)) }
            state.keep(payload, of: header, in: segment.tail)
        }
        withMachine(segment, in: &state) { machine, actions in machine.receive(message, from: peer, into: &actions) }
        if let header = message.part { state.releasePayload(header, of: segment) }
    }

    /// Runs `body` on a segment's machine and queues the resulting actions.
    func withMachine(
        _ id: SegmentID, in state: inout State, _ body: (inout SegmentMachine, inout [SegmentAction]) -> Void
    ) {
        guard let segment = state.segments[id] else { return }
        withMachine(segment, in: &state, body)
    }

    /// - Parameter payload: the payload of the part passed to the machine, if available
    private func withMachine(
        _ segment: HostedSegment, payload: ByteBuffer? = nil, in state: inout State,
        _ body: (inout SegmentMachine, inout [SegmentAction]) -> Void
    ) {
        var actions = state.scratch
        state.scratch = []
        actions.removeAll(keepingCapacity: true)
        body(&segment.machine, &actions)
        for action in actions { perform(action, of: segment, payload, in: &state) }
        state.scratch = actions
        if !segment.isRestless, !segment.machine.isSettled { state.rouse(segment) }
    }

    private func perform(
        _ action: SegmentAction, of segment: HostedSegment, _ payload: ByteBuffer?, in state: inout State
    ) {
        let id = segment.id
        switch action {
        case .persist(let record, let token):
            if segment.queued <= segment.flushing { state.writing.append(segment) }
            segment.queued = token
            if case .batch(let header, _) = record {
                // The nodes of a host take a part one after the other.
                if let last = state.queue.indices.last, state.queue[last].add(id, record) { return }
                state.queue.append(
                    JournalEntry(segment: id, record: record, payload: payload ?? segment.tail.payload(header)))
            } else {
                state.queue.append(JournalEntry(segment: id, record: record))
            }
        case .reply(let peer, let reply): state.answer(peer, from: id, reply)
        case .send(let node, let message):
            state.outbox.append(.message(from: id, to: node, message, payload: nil))
        case .sendBatch(let peer, let header):
            guard let payload = segment.tail.payload(header) else {
                state.answer(peer, from: id, .refused(.missing(header.end)))
                // For a withdrawn segment, the payload is still in the journal.
                guard header.end > segment.tail.dropped else { return }
                withMachine(id, in: &state) { machine, actions in machine.corrupted(end: header.end, into: &actions) }
                return
            }
            switch peer {
            case .driver: state.answer(peer, from: id, .batch(header), payload: payload)
            case .node(let node): state.outbox.append(.message(from: id, to: node, .repair(header), payload: payload))
            }
        case .discard(let header): state.releasePayload(header, of: segment)
        case .needSnapshot(let node, _):
            guard !segment.isWithdrawn else { return }
            (segment.isWithdrawn, segment.awaitsCopy) = (true, true)
            state.outbox.append(.copy(id, from: node))
        }
    }

    // MARK: - Flushing and answering

    /// Flushes what is queued and sends what is due, until there is nothing of either.
    package func settle() {
        while true {
            let isWritten = flush()
            let (answers, outbox) = state.withLock { state in (state.answers.takeAll(), state.outbox.takeAll()) }
            answer(answers)
            for outgoing in outbox { send(outgoing) }
            // Answers create no new work, but other threads may have queued some meanwhile.
            if outbox.isEmpty, !isWritten || state.withLock({ $0.queue.isEmpty && $0.answers.isEmpty }) { return }
        }
    }

    /// Writes the queued entries to disk. Returns false if the device has failed.
    private func flush() -> Bool {
        guard state.withLock({ !$0.queue.isEmpty }) else { return true }
        return device.withLock { device in
            guard device.failure == nil else { return false }
            let (entries, segments) = state.withLock { state in
                for segment in state.writing { segment.flushing = segment.queued }
                return (state.queue.takeAll(), state.writing.takeAll())
            }
            guard !entries.isEmpty else { return true }
            delayFlush()
            let isDone = write(entries, to: &device)
            lastProgress.store(bx_monotonic_ns(), ordering: .relaxed)
            state.withLock { state in
                if isDone { acknowledge(segments, in: &state) } else { putBack(entries, segments, in: &state) }
            }
            return isDone
        }
    }

    /// Tells the machines that the records queued before the flush began are on disk.
    private func acknowledge(_ segments: [HostedSegment], in state: inout State) {
        for segment in segments where !segment.isReleased {
            withMachine(segment, in: &state) { machine, actions in
                machine.flushed(upTo: segment.flushing, into: &actions)
            }
        }
    }

    private func putBack(_ entries: [JournalEntry], _ segments: [HostedSegment], in state: inout State) {
        state.queue.insert(contentsOf: entries, at: 0)
        for segment in segments {
            if segment.queued == segment.flushing { state.writing.append(segment) }
            segment.flushing = 0
        }
    }

    /// Answers to one driver go out together.
    private func answer(_ answers: [SegmentAnswer]) {
        guard let driver = answers.first?.driver else { return }
        guard answers.allSatisfy({ $0.driver == driver }) else {
            return Dictionary(grouping: answers, by: \.driver).values.forEach(answer)
        }
        state.withLock({ $0.sinks[driver] })?(answers)
    }

    private func send(_ outgoing: Outgoing) {
        switch outgoing {
        case .message(let from, let node, let message, let payload):
            send(message, from: from, to: node, payload: payload)
        case .copy(let id, let node): startCopy(id, from: node)
        }
    }

    private func send(_ message: SegmentMessage, from: SegmentID, to node: NodeID, payload: ByteBuffer?) {
        let to = SegmentID(volume: from.volume, group: from.group, node: node)
        let isElsewhere = state.withLock { state in
            guard !state.isolated.contains(from.node) else { return false }
            guard state.nodes.contains(node) else { return true }
            accept(message, to: to, from: .node(from.node), payload: payload, in: &state)
            return false
        }
        if isElsewhere { links.send(message, to: to, from: from.node, payload: payload) }
    }

    // MARK: - Connections

    /// Registers the reply callback of a driver, in this process or behind a socket.
    package func connect(_ sink: @escaping ReplySink) -> UInt64 {
        state.withLock { state in
            state.lastConnection += 1
            state.sinks[state.lastConnection] = sink
            return state.lastConnection
        }
    }

    package func disconnect(_ connection: UInt64) { state.withLock { $0.sinks[connection] = nil } }

    /// Holds a volume's appender back while the layers are behind.
    func awaitLayers(for volume: VolumeID) {
        while mustWait(for: volume), !isLayeringStuck.load(ordering: .relaxed), !isStopping {
            let seen = layered.value
            layering.signal()
            layered.wait(seen: seen, milliseconds: 1000)
        }
    }

    private func mustWait(for volume: VolumeID) -> Bool {
        let bytes = tailBytes.load(ordering: .relaxed)
        guard bytes > configuration.tailBytesMax else { return false }
        let own = state.withLock { $0.bytes(in: $0.unlayered.filter { $0.volume == volume }) }
        return bytes > configuration.tailBytesCeiling || own > configuration.tailBytesMax / 16
    }
}

extension Array {
    /// Empties the array and reserves the same capacity: commits are similar, and gradual growth would allocate
    /// repeatedly.
    fileprivate mutating func takeAll() -> Self {
        guard !isEmpty else { return [] }
        let all = self
        self = []
        reserveCapacity(all.count)
        return all
    }
}
