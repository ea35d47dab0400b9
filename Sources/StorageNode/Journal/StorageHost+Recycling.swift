// SPDX-License-Identifier: Apache-2.0

internal import Locks
internal import Logging
internal import NIOCore
internal import SegmentCore
internal import Synchronization
internal import VolumeModel

/// Recycling journal files, even while nodes are out or groups are idle.
///
/// A file can be recycled when all its batches are in layers or annulled. A node that is out cuts no layers, and its
/// promises exist only in old files, but its data is bounded because it receives nothing. The same holds for a segment
/// that stopped receiving the log before learning that its last parts are durable, because its node left the group or
/// the cluster was stopped. When the journal grows long, such entries are copied to its end, so that they no longer pin
/// older files. Replay tolerates reordered and duplicate entries.
extension StorageHost {
    /// Bytes copied at a time, between commits.
    private static let repeatedBytes = 256 << 10

    func recycleJournal() {
        recycling.withLock { carried in
            do throws(StorageFailure) {
                try repeatIdleParts()
                try carryOver(&carried)
            } catch {
                logger.error("cannot copy old entries to the end of the journal", metadata: ["error": "\(error)"])
            }
            let trim = device.withLock { device in
                let ids = device.journal.ends.dropLast().flatMap(\.keys)
                let (out, released) = state.withLock { state -> ([Absentee], [SegmentID: LSN]?) in
                    // A floor counts only once it is on disk.
                    guard !state.queue.contains(where: \.record.isFloor) else { return ([], nil) }
                    var released: [SegmentID: LSN] = [:]
                    for id in ids where released[id] == nil { released[id] = state.segments[id]?.machine.released }
                    return (state.absentees, released)
                }
                guard let released else { return device.journal.trimming }
                device.journal.recycle(before: out.map { carried[$0]?.lowerBound ?? 0 }.min() ?? .max) { released[$0] }
                return device.journal.trimming
            }
            trim()
        }
    }

    /// Gives up the parts that a segment has collected beyond a hole, as during a copy. They pin every journal file
    /// since. Its next copy asks for layers that contain them.
    /// - Returns: whether there were any
    @discardableResult
    func forgetBacklog(of segment: HostedSegment, in state: inout State) -> Bool {
        var end: LSN?
        withMachine(segment.id, in: &state) { end = $0.forgetBacklog(into: &$1) }
        segment.passedOver = max(segment.passedOver, end ?? .zero)
        return end != nil
    }

    // MARK: - Nodes that are out

    private func carryOver(_ carried: inout [Absentee: ClosedRange<UInt64>]) throws(StorageFailure) {
        let most = configuration.journalFilesMax
        let extents = device.withLock { $0.journal.files > most ? $0.journal.extents.dropLast() : [] }
        guard let last = extents.last?.sequence else { return }
        let due = state.withLock { $0.absentees }.filter { absentee in
            // Copying must free about as many files as it fills.
            let files = carried[absentee] ?? 0...0
            return files.lowerBound + UInt64(max(most, 2 * (files.count - 1))) <= last + 1
        }
        guard !due.isEmpty else { return }
        let first = due.map { carried[$0]?.lowerBound ?? 0 }.min() ?? 0
        var remains: [SegmentID: Remains] = [:]
        for extent in extents where extent.sequence >= first {
            // The file is recycled afterwards, and holds the only record of the node's promises. A read error may be
            // transient, but a permanently lost block must not pin files until the disk is full.
            try Journal.read(extent, patching: extents.count > 4 * most ? .all : .never, includesDamaged: true) {
                entry in
                guard due.contains(.node(entry.segment.node)) || due.contains(.volume(entry.segment.volume)) else {
                    return
                }
                remains[entry.segment, default: Remains()].note(entry)
            }
        }
        let entries = remains.filter { !isRemoved($0.key.volume) }.flatMap(\.value.entries)
        // A takeover must learn of damaged parts. They go first, because damage in the last append counts as torn.
        guard repeatAtEnd(entries.filter(\.isDamaged)), repeatAtEnd(entries.filter { !$0.isDamaged }) else { return }
        let files = (last + 1)...device.withLock { $0.journal.sequence }
        for absentee in due { carried[absentee] = files }
        logger.notice(
            "copied journal entries of offline nodes or locked volumes forward", metadata: ["of": "\(due)"])
    }

    // MARK: - Idle groups

    private func repeatIdleParts() throws(StorageFailure) {
        let most = configuration.journalFilesMax
        let (extents, ends) = device.withLock { device -> ([Journal.Extent], [[SegmentID: LSN]]) in
            device.journal.files > most ? (device.journal.extents, device.journal.ends) : ([], [])
        }
        let (old, recent) = (ends.dropLast(most), ends.suffix(most))
        var idle = idleParts(of: Set(old.flatMap(\.keys)).filter { id in recent.allSatisfy { $0[id] == nil } })
        for (extent, ends) in zip(extents, old) where idle.missing.keys.contains(where: { ends[$0] != nil }) {
            try Journal.read(extent) { entry in
                guard case .batch(let header, _) = entry.record, idle.missing[entry.segment]?.remove(header) != nil
                else { return }
                idle.entries[entry.segment, default: []].append(entry.detached)
            }
        }
        // A damaged part's entry stays in place, because it must be reported to a takeover.
        let whole = idle.entries.filter { idle.missing[$0.key]?.isEmpty ?? true }
        guard let last = extents.prefix(old.count).last, repeatAtEnd(whole.flatMap(\.value)) else { return }
        device.withLock { $0.journal.release(whole.keys, through: last.sequence) }
    }

    /// The entries that a restart would need for segments that have long received no batch.
    private func idleParts(of ids: Set<SegmentID>) -> IdleParts {
        guard !ids.isEmpty else { return IdleParts() }
        // The device lock ensures that no flush is in progress.
        return device.withLock { _ in
            state.withLock { state in
                var idle = IdleParts()
                // Records that make a segment's other parts obsolete must be on disk first: a node that goes out loses
                // its queued records.
                guard !state.queue.contains(where: \.record.isVital) else { return idle }
                for id in ids where state.isReady(id.node) {
                    // The entry of a part that is known to be damaged stays in place.
                    guard let segment = state.segments[id], segment.machine.lost.isEmpty else { continue }
                    // So does the log that arrived during a copy. It may be gigabytes, and will soon be in layers.
                    let (machine, most) = (segment.machine, configuration.tailBytesMax)
                    if segment.isWithdrawn, machine.hasBacklog(over: most) || machine.hasChain(over: most) { continue }
                    idle.note(segment)
                }
                return idle
            }
        }
    }

    /// - Returns: false if the device has failed
    private func repeatAtEnd(_ entries: [JournalEntry]) -> Bool {
        var entries = entries[...]
        while !entries.isEmpty {
            var bytes = 0
            let some = entries.prefix { entry in
                defer { bytes += entry.payload?.readableBytes ?? 0 }
                return bytes < Self.repeatedBytes
            }
            guard device.withLock({ $0.failure == nil && write(Array(some), to: &$0) }) else { return false }
            entries = entries.dropFirst(some.count)
        }
        return true
    }
}

/// A node or volume that has entries in the journal, and no segments in memory that could put them into layers.
enum Absentee: Hashable, CustomStringConvertible {
    case node(NodeID)
    case volume(VolumeID)

    var description: String {
        switch self {
        case .node(let node): node.description
        case .volume(let volume): volume.description
        }
    }
}

extension StorageHost.State {
    /// A node that is replaying its journal still counts as absent, because its disk may hang.
    var absentees: [Absentee] {
        nodes.filter { !isReady($0) }.map { .node($0) } + locked.map { .volume($0) }
    }
}

/// The entries that idle segments need from the journal's old files.
private struct IdleParts {
    var entries: [SegmentID: [JournalEntry]] = [:]
    /// Parts that are not in memory: the node has left the group, or is behind.
    var missing: [SegmentID: Set<BatchHeader>] = [:]

    mutating func note(_ segment: HostedSegment) {
        for header in segment.machine.retained {
            if let payload = segment.tail.payload(header) {
                let record = SegmentRecord.batch(header, vdl: segment.machine.knownVDL)
                entries[segment.id, default: []].append(
                    JournalEntry(segment: segment.id, record: record, payload: payload))
            } else {
                missing[segment.id, default: []].insert(header)
            }
        }
    }
}

/// The live journal entries of a segment whose node is out.
private struct Remains {
    private var states: [JournalEntry] = []
    private var floor: (entry: JournalEntry, lsn: LSN)?
    private var parts: [BatchHeader: JournalEntry] = [:]

    mutating func note(_ entry: JournalEntry) {
        switch entry.record {
        case .batch(let header, _): if parts[header]?.isDamaged != false { parts[header] = entry.detached }
        case .floor(let found): if found.lsn >= floor?.lsn ?? .zero { floor = (entry, found.lsn) }
        case .epoch, .tenure: if !states.contains(where: { $0.record == entry.record }) { states.append(entry) }
        }
    }

    var entries: [JournalEntry] {
        let known = states + (floor.map { [$0.entry] } ?? [])
        let above = parts.filter { $0.key.end > floor?.lsn ?? .zero }.sorted { $0.key.end < $1.key.end }
        return known + above.map(\.value)
    }
}
