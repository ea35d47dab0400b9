// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Dispatch
internal import LayerCore
internal import LayerStore
internal import Locks
internal import Logging
internal import NIOCore
internal import SegmentCore
internal import StorageWire
internal import Synchronization
internal import Threads
internal import VolumeModel

/// The background: the log becomes layers, and the journal is recycled.
extension StorageHost {
    /// Parts older than this many journal files are cut into a layer, however small it is.
    private static let journalFilesSoft = 8

    /// After this many cuts of one kind, priorities are reassessed and journal files are recycled.
    private static let cutsInARow = 8

    func runLayers() {
        bx_thread_is_background()
        var pace = AppendPace()
        while !isStopping {
            let seen = layering.value
            // Cutting competes with commits for the device and a CPU. Under load, let a burst of up to two layers
            // finish before the first cut.
            let due = configuration.layerBytes * (isBusy(&pace) ? 2 : 1)
            let wasCrowded = isNearlyFull()
            // A layer costs each node four syncs, however little is in it.
            let large = cutSome(of: longestTails()) { $0 >= due || isNearlyFull() }
            let worked = large + cutSome(of: groupsInOldFiles()) { _ in true } > 0
            // Under light load, backups cut layers before any is due here.
            if hasNewLayers.exchange(false, ordering: .relaxed) {
                settle()
                recycleJournal()
            }
            // What is not known to be durable cannot become a layer; only more appends bring news of the VDL.
            let isStuck = wasCrowded && !worked
            if isStuck, isNearlyFull() { limitBacklogs() }
            isLayeringStuck.store(isStuck, ordering: .relaxed)
            layered.signal()
            if !worked { layering.wait(seen: seen, milliseconds: 250) }
        }
    }

    /// What lies beyond a hole cannot become a layer. If the writer reaches a node that cannot reach its peers, the
    /// hole stays. A segment that is being copied holds no memory, and needs the new parts to end up complete.
    private func limitBacklogs() {
        state.withLock { state in
            for segment in state.segments.values where segment.machine.hasHoles && !segment.isWithdrawn {
                segment.isBacklogged = true
            }
        }
    }

    /// Whether appenders will soon wait for layers. Many groups can fill the memory while none has a layer's worth.
    private func isNearlyFull() -> Bool { noteBytesHeld() > configuration.tailBytesMax / 4 * 3 }

    /// Cuts a layer of each group in turn, until one is not due.
    /// - Parameter isDue: given the weight of a group's tail
    /// - Returns: the number of groups that advanced
    private func cutSome(of keys: some Sequence<GroupKey>, while isDue: (Int) -> Bool) -> Int {
        var cuts = 0
        for key in keys where cuts < Self.cutsInARow {
            guard isDue(state.withLock { $0.tails[key]?.bytes ?? 0 }) else { break }
            awaitMerging(of: key)
            guard cutLayers(key, inParallel: isNearlyFull()) else { continue }
            cuts += 1
            noteBytesHeld()
            layered.signal()
        }
        return cuts
    }

    /// The groups whose tails hold something, the longest first.
    private func longestTails() -> [GroupKey] {
        let tails = state.withLock { state in
            state.unlayered = state.unlayered.filter { state.tails[$0]?.bytes ?? 0 > 0 }
            return state.unlayered.map { (key: $0, bytes: state.tails[$0]?.bytes ?? 0) }
        }
        return tails.sorted { $0.bytes > $1.bytes }.map(\.key)
    }

    /// Publishes the byte count that appenders use for back-pressure.
    @discardableResult
    func noteBytesHeld() -> Int {
        let bytes = bytesHeld
        tailBytes.store(bytes, ordering: .relaxed)
        return bytes
    }

    /// Groups that pin old journal files and can be cut into layers. A long journal alone is no reason to cut other
    /// groups: a node that is out may keep it long for hours, and every few bytes appended would become a layer.
    private func groupsInOldFiles() -> Set<GroupKey> {
        let files = device.withLock { $0.journal.files > Self.journalFilesSoft ? $0.journal.ends : [] }
        var ends: [SegmentID: LSN] = [:]
        for file in files.dropLast(Self.journalFilesSoft) { ends.merge(file, uniquingKeysWith: max) }
        guard !ends.isEmpty else { return [] }
        return state.withLock { state in
            let held = ends.filter { id, end in
                guard state.isReady(id.node), let segment = state.segments[id], !segment.isWithdrawn else {
                    return false
                }
                return segment.machine.firstRetained.map { $0 <= min(end, segment.machine.complete) } ?? false
            }
            return Set(held.keys.map { $0.groupKey })
        }
    }

    func isBusy(_ pace: inout AppendPace) -> Bool {
        pace.isBusy(now: bx_monotonic_ns()) { device.withLock { $0.journal.bytesWritten } }
    }

    /// The estimated size in bytes of the parts not yet in layers.
    package var bytesHeld: Int { state.withLock { $0.bytes(in: $0.unlayered) } }

    func servingSegment(_ id: SegmentID) -> HostedSegment? { state.withLock { $0.servingSegment(id) } }

    /// Cuts the group's next layer on each node. Returns false if none advanced.
    ///
    /// Nodes share their merges, and can repair each other's layers, only if all their layers end at the same LSNs. A
    /// single different one sets a node apart for good. So a group has one cut at a time, and a node that has missed a
    /// cut repeats it first.
    ///
    /// - Parameter inParallel: all nodes write at once, which is faster but leaves commits less of the device
    @discardableResult
    func cutLayers(_ key: GroupKey, inParallel: Bool = false) -> Bool {
        guard let tail = state.withLock({ $0.tails[key] }) else { return false }
        let advanced = tail.cutting.withLock { _ in
            let starts = Set(nodes.compactMap { servingSegment(key.segment(on: $0))?.layers.layeredLSN }).sorted()
            let cuts = starts.map { start in
                cutLayers(key, from: start, upTo: starts.first { $0 > start }, inParallel: inParallel)
            }
            return cuts.contains(true)
        }
        settle()
        dropTail(key)
        guard advanced else { return false }
        hasNewLayers.store(true, ordering: .relaxed)
        considerMerging(key)
        return true
    }

    /// Writes one draft to the nodes whose layers end at `start`. Returns false if none advanced.
    private func cutLayers(_ key: GroupKey, from start: LSN, upTo limit: LSN?, inParallel: Bool) -> Bool {
        let advanced = Atomic(false)
        let writers = DispatchGroup()
        var shared: LayerDraft?
        for node in nodes {
            guard let segment = servingSegment(key.segment(on: node)), segment.layers.layeredLSN == start else {
                continue
            }
            var reader = PayloadReader(of: segment.id, aheadBytesMax: 0)
            shared = shared ?? attemptCut(of: segment) { try draftLayer(segment, upTo: limit, &reader) }
            guard let draft = shared, draft.end <= state.withLock({ _ in segment.machine.complete }) else { continue }
            writers.enter()
            let write: @Sendable () -> Void = { [self] in
                if inParallel { bx_thread_is_background() }
                if attemptCut(of: segment, { try cutLayer(segment, draft) }) == true {
                    advanced.store(true, ordering: .relaxed)
                }
                writers.leave()
            }
            if inParallel { startThread("layers", write) } else { write() }
        }
        writers.wait()
        return advanced.load(ordering: .relaxed)
    }

    /// Runs one step of a cut. A failure affects only the segment's node.
    private func attemptCut<Result>(of segment: HostedSegment, _ step: () throws -> Result?) -> Result? {
        do { return try step() } catch {
            logger.error("cannot cut a layer", metadata: ["segment": "\(segment.id)", "error": "\(error)"])
            noteTrouble(segment.id, segment.layers, error)
            return nil
        }
    }

    /// Makes a draft durable in the segment's layers. Returns whether the segment advanced.
    private func cutLayer(_ segment: HostedSegment, _ draft: LayerDraft) throws -> Bool {
        // A copy from a peer may have moved the layers on since the draft was made.
        do { try segment.layers.cut(draft) } catch LayerStoreError.brokenChain { return false }
        return state.withLock { state in
            guard state.segments[segment.id] === segment else { return false }
            noteLayers(of: segment.id, in: &state)
            return true
        }
    }

    /// Cuts the next layer of a segment that is out of service. Returns whether it advanced.
    func cutAlone(_ segment: HostedSegment, _ reader: inout PayloadReader) throws -> Bool {
        try draftLayer(segment, &reader).map { try cutLayer(segment, $0) } ?? false
    }

    /// The next layer's worth of the segment's history; nil if there is none.
    /// - Parameter limit: where another node's layers end. A draft that reaches it may be empty.
    private func draftLayer(
        _ segment: HostedSegment, upTo limit: LSN? = nil, _ reader: inout PayloadReader
    ) throws -> LayerDraft? {
        let (history, upTo) = state.withLock { state -> ([BatchHeader], LSN) in
            let complete = min(segment.machine.complete, limit ?? LSN(.max))
            var (bytes, hasMore) = (0, false)
            // A backlog may have millions of parts, and commits wait for this lock.
            let history = segment.machine.history(after: segment.machine.floor.lsn, upTo: complete) { header in
                hasMore = bytes >= configuration.layerBytes
                bytes += segment.tail.weight(of: header)
                return !hasMore
            }
            return (history, hasMore ? history.last?.end ?? .zero : complete)
        }
        guard !history.isEmpty || upTo == limit, let batches = try open(history, of: segment, &reader) else {
            return nil
        }
        return try segment.layers.draft(batches: batches, upTo: upTo)
    }

    /// - Throws: if the journal cannot be read now, which does not mean that its contents are lost
    private func open(
        _ history: [BatchHeader], of segment: HostedSegment, _ reader: inout PayloadReader
    ) throws -> [(BatchHeader, ByteBuffer)]? {
        let id = segment.id
        var journaled: [BatchHeader: ByteBuffer]?
        /// Payloads are not kept in memory for a segment that is being copied.
        func reopen(_ header: BatchHeader) throws -> ByteBuffer? {
            let payloads =
                try journaled
                ?? reader.payloads(of: history) { end in device.withLock { $0.journal.extents(of: id, from: end) } }
            journaled = payloads
            return payloads[header].flatMap { segment.tail.open($0, header) }
        }
        var batches: [(BatchHeader, ByteBuffer)] = []
        batches.reserveCapacity(history.count)
        for header in history {
            guard let plain = try segment.tail.open(header) ?? reopen(header) else {
                // The payload is corrupt. Treat the part as missing, so that gossip fetches it again.
                state.withLock { state in
                    // A node that has been restarted meanwhile has read its journal itself.
                    guard state.segments[id] === segment else { return }
                    segment.tail.discard(header)
                    withMachine(id, in: &state) { $0.corrupted(end: header.end, into: &$1) }
                }
                return nil
            }
            batches.append((header, plain))
        }
        return batches
    }

    /// Forgets payloads that the local members of the group have in layers. A member that needs a copy, is replaying
    /// or is cut off may take long enough to fill memory, so it is ignored and later reads the payloads from its
    /// journal. If all members need a copy, as after a zone's outage, everything known to be history is dropped.
    func dropTail(_ key: GroupKey) {
        let free = state.withLock { state -> (@Sendable () -> Void)? in
            let members = state.nodes.compactMap { node -> HostedSegment? in
                let id = key.segment(on: node)
                // A node that is still replaying may not know yet that it is a member.
                guard !state.isOut(node), let segment = state.segments[id],
                    segment.machine.isMember || state.starting.contains(node)
                else { return nil }
                return segment
            }
            let settled = members.filter(\.isServing)
            let ready = settled.filter { state.hears($0.id.node) }
            let floors = (ready.isEmpty ? settled : ready).map(\.machine.floor.lsn)
            guard let end = floors.min() ?? members.map(\.machine.knownVDL).min() else { return nil }
            // Under the lock, so that a copy that ends now sees the drop.
            return state.tails[key]?.drop(upTo: end)
        }
        free?()
    }
}

/// Detects a high append rate by sampling the journal.
struct AppendPace {
    private static let busyBytesPerSecond = 1 << 20
    private static let window: Int64 = 200_000_000

    private var written: UInt64 = 0
    /// Monotonic time, nanoseconds.
    private var looked: Int64 = 0
    private var wasBusy = false

    /// - Parameter journaled: the bytes appended so far. Called only occasionally, because it may block commits
    mutating func isBusy(now: Int64, journaled: () -> UInt64) -> Bool {
        guard now - looked >= Self.window else { return wasBusy }
        let new = journaled()
        wasBusy = Double(new - written) / Double(now - looked) * 1e9 > Double(Self.busyBytesPerSecond)
        (written, looked) = (new, now)
        return wasBusy
    }
}
