// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import LayerCore
internal import LayerStore
internal import Locks
internal import Logging
internal import NIOCore
internal import SegmentCore
internal import Synchronization
internal import Threads
internal import VolumeModel

/// Verifies the data on disk: all layers and manifests, and the journal entries that nodes rely on.
///
/// Until a part is in a layer, the journal's copy is the only one that a restart of this node would find. Reads answer
/// from memory meanwhile, so corruption of that copy would go unnoticed.
extension StorageHost {
    /// Bytes of a segment read at a time: few enough to answer a call well within its timeout and to let the host stop.
    private static let scrubBytes: UInt64 = 64 << 20

    /// Milliseconds between two such reads, which leave the disk to commits. Limits scrubbing to 5 TiB a day.
    private static let scrubPause: Int32 = 1000

    /// Continuously authenticates everything on disk, a segment at a time: each once per `scrubSeconds`, if time
    /// allows.
    func runScrub() {
        bx_thread_is_background()
        let period = Duration.seconds(configuration.scrubSeconds)
        var audited = ContinuousClock.now
        while !isStopping {
            // Shuffled, or a process that always restarts within a pass would never reach the last segments.
            let ids = state.withLock { state in state.segments.keys.shuffled() }
            let pause = Int32(clamping: configuration.scrubSeconds * 1000 / max(1, ids.count))
            rest(milliseconds: pause)
            for id in ids where !isStopping {
                var position = ScrubPosition()
                while !isStopping, let next = scrub(id, from: position)?.next {
                    position = next
                    rest(milliseconds: Self.scrubPause)
                }
                // Not only after a pass, which may take days.
                if audited.duration(to: .now) >= period {
                    audited = .now
                    do { _ = try audit { _ in true } } catch {
                        logger.error("cannot scrub the journal", metadata: ["error": "\(error)"])
                    }
                }
                rest(milliseconds: pause)
            }
        }
    }

    // MARK: - Layers

    func answerScrub(_ id: SegmentID, from position: ScrubPosition) throws(CallFailure) -> ByteBuffer {
        guard let report = scrub(id, from: position) else {
            throw CallFailure("\(id) is offline or being copied from a peer")
        }
        guard !report.isIncomplete else { throw CallFailure("\(id) lacks descriptors or memory to read its layers") }
        var answer = ByteBuffer()
        answer.writeMultipleIntegers(
            report.bytes, UInt32(report.damaged.count), UInt8(report.next == nil ? 0 : 1), report.next?.layer ?? 0,
            report.next?.chunk ?? 0, endianness: .little)
        return answer
    }

    /// Authenticates some of a segment's layers, and has the segment copied from a peer if any is damaged.
    ///
    /// - Returns: nil if the segment is not there to be read
    private func scrub(_ id: SegmentID, from position: ScrubPosition) -> ScrubReport? {
        guard let segment = servingSegment(id) else { return nil }
        if position == ScrubPosition(), !repairManifest(of: segment) { return nil }
        let report = segment.layers.scrub(from: position, bytesMax: Self.scrubBytes)
        if let first = report.damaged.first {
            // The first may be a passing error, and the others real.
            let places = report.damaged.flatMap { found in
                (found.chunks.isEmpty ? [0] : found.chunks).map { ScrubPosition(layer: found.layer.number, chunk: $0) }
            }
            state.withLock { _ in segment.suspects.formUnion(places) }
            let damage = LayerStoreError.damaged(layer: first.layer.number, chunk: first.chunks.first, what: first.what)
            noteTrouble(id, segment.layers, damage)
        }
        return report
    }

    /// - Returns: false if the manifest is damaged and cannot be written
    private func repairManifest(of segment: HostedSegment) -> Bool {
        do {
            guard try segment.layers.repairManifest() else { return true }
        } catch {
            noteTrouble(segment.id, segment.layers, error)
            return false
        }
        logger.error("rewrote a lost or damaged manifest", metadata: ["segment": "\(segment.id)"])
        state.withLock { state in
            state.damaged[segment.id.node, default: 0] += 1
            state.repaired[segment.id.node, default: 0] += 1
        }
        return true
    }

    // MARK: - The journal

    func answerAudit(of isMeant: (SegmentID) -> Bool) throws -> ByteBuffer {
        let (sound, missing) = try audit(isMeant)
        var answer = ByteBuffer()
        answer.writeMultipleIntegers(UInt32(sound), UInt32(missing), endianness: .little)
        return answer
    }

    /// Counts how many of the selected segments' acknowledged, unlayered parts are intact in the journal, and how many
    /// are not. Missing parts are immediately cut from memory into layers, which need no journal. Missing tenures,
    /// promises and floors are written again.
    private func audit(_ isMeant: (SegmentID) -> Bool) throws -> (sound: Int, missing: Int) {
        // In this order, so that the extents include every part acknowledged so far.
        let relied = reliedOn(isMeant)
        guard !relied.isEmpty else { return (0, 0) }
        var unseen = state.withLock { $0.segments.filter { relied[$0.key] != nil }.mapValues(\.machine.checkpoint) }
        // Some of those records may still be queued.
        settle()
        let extents = device.withLock { $0.journal.extents }
        var found: [SegmentID: Set<LSN>] = [:]
        for extent in extents {
            try Journal.read(extent) { entry in
                if entry.record.isVital { unseen[entry.segment]?.removeAll { $0 == entry.record } }
                guard case .batch(let header, _) = entry.record, relied[entry.segment] != nil else { return }
                found[entry.segment, default: []].insert(header.end)
            }
        }
        if unseen.values.contains(where: { !$0.isEmpty }) { try renewCheckpoint() }
        // A file may have been recycled while we read: what was in it is in layers now.
        let still = reliedOn(isMeant)
        var sound = 0
        var missing = 0
        for (id, ends) in relied {
            let there = found[id] ?? []
            let lacking = ends.subtracting(there).intersection(still[id] ?? [])
            sound += ends.intersection(there).count
            missing += lacking.count
            if !lacking.isEmpty { save(id, lacking) }
        }
        return (sound, missing)
    }

    /// This does not count as damage, since a file that is recycled during the audit has the same effect.
    private func renewCheckpoint() throws {
        logger.notice("the state of a segment was not found in the journal; writing a checkpoint")
        try device.withLock { device in
            if device.failure == nil { restartJournal(&device) }
            if let failure = device.failure { throw failure }
        }
    }

    private func reliedOn(_ isMeant: (SegmentID) -> Bool) -> [SegmentID: Set<LSN>] {
        state.withLock { state in
            var ends: [SegmentID: Set<LSN>] = [:]
            for (id, segment) in state.segments where state.hears(id.node) && isMeant(id) {
                let machine = segment.machine
                ends[id] = Set(machine.history(after: machine.floor.lsn, upTo: machine.complete).map(\.end))
            }
            return ends
        }
    }

    private func save(_ id: SegmentID, _ lacking: Set<LSN>) {
        logger.error(
            "parts in the journal are damaged; writing them from memory to layers",
            metadata: ["segment": "\(id)", "parts": "\(lacking.count)"])
        state.withLock { $0.damaged[id.node, default: 0] += 1 }
        let key = id.groupKey
        func isSaved() -> Bool { reliedOn { $0 == id }[id]?.isDisjoint(with: lacking) ?? true }
        // A layer's size is limited, so this may take several.
        while !isSaved(), cutLayers(key) {}
        if isSaved() { state.withLock { $0.repaired[id.node, default: 0] += 1 } }
    }
}
