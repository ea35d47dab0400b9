// SPDX-License-Identifier: Apache-2.0

internal import LayerCore
internal import NIOCore
internal import SegmentCore
internal import VolumeModel

/// A segment's host: its journal, its payloads and its layers.
///
/// A crash loses any of the journal's unflushed records. A record can rot, which is detected when it is read at
/// start-up or for a peer. Control records do not rot, because a real disk stores them twice.
final class SimulatedSegment {
    struct Record {
        var record: SegmentRecord
        var token: UInt64
        var payload: UInt64
        var isRotten = false
    }

    let volume: VolumeID
    let group: GroupID
    let node: NodeID
    let rules: SafetyRules
    var machine: SegmentMachine
    var journal: [Record] = []
    /// Records on disk, and records that the flush under way will put there.
    var flushed = 0
    var flushing = 0
    /// Payloads of the parts above the floor, by end.
    var payloads: [LSN: UInt64] = [:]
    var layers = LayerMap<MemoryLayer>()
    var compaction = Simulation.Compaction.idle
    /// For the oracle: the parts that went into the layers, and the leases that were granted on them.
    var layered: [Oracle.Part] = []
    var leases: [Oracle.Lease] = []
    /// Parts whose record has rotted, unknown to the machine.
    var rotten: [LSN] = []
    /// Up to here the oracle has compared this segment's history.
    var checked = LSN.zero

    init(volume: VolumeID, group: GroupID, node: NodeID, rules: SafetyRules) {
        self.volume = volume
        self.group = group
        self.node = node
        self.rules = rules
        machine = SegmentMachine(volume: volume, group: group, node: node, rules: rules)
    }

    func persist(_ record: SegmentRecord, token: UInt64, payload: UInt64) {
        journal.append(Record(record: record, token: token, payload: payload))
        if case .batch(let header, _) = record {
            payloads[header.end] = payload
            rotten.removeAll { $0 == header.end }
        }
    }

    /// Whether a crash would keep the promise, tenure or repair that an answer confirms.
    func diskBacks(_ reply: SegmentReply) -> Bool {
        let records = journal[..<flushed].lazy.map(\.record)
        switch reply {
        case .installed(let stamp, _):
            return records.contains { if case .tenure(let tenure) = $0 { tenure.stamp == stamp } else { false } }
        case .report(let report):
            return records.contains { record in
                switch record {
                case .tenure(let tenure): tenure.epoch == report.promised
                case .epoch(let epoch, _): epoch == report.promised
                case .batch, .floor: false
                }
            }
        case .pushed(_, let end):
            // Recycling drops a record that has rotted unnoticed.
            return end <= layers.layeredLSN || rotten.contains(end)
                || records.contains { if case .batch(let header, _) = $0 { header.end == end } else { false } }
        case .acknowledged, .refused, .batch: return true
        }
    }

    var hasPartsAfterUnflushedTenure: Bool {
        journal[flushed...].drop { if case .tenure = $0.record { false } else { true } }
            .contains { if case .batch = $0.record { true } else { false } }
    }

    /// Its tenure, and those to which a crash may set it back.
    var possibleTenures: [Tenure] {
        var tenures: [Tenure] = []
        for index in journal.indices.reversed() {
            guard case .tenure(let tenure) = journal[index].record else { continue }
            tenures.append(tenure)
            if index < flushed { break }
        }
        return tenures
    }

    /// Simulates a power failure in which only some of the unflushed records reached the disk.
    /// - Parameter kept: their positions among the unflushed ones, ascending
    func crash(keeping kept: [Int]) {
        journal[flushed...] = kept.map { journal[flushed + $0] }[...]
        flushed = journal.count
        flushing = flushed
    }

    /// Rebuilds the state machine from the disk.
    func restart() {
        machine = SegmentMachine(volume: volume, group: group, node: node, rules: rules)
        rotten.removeAll()
        flushed = journal.count
        flushing = flushed
        payloads.removeAll(keepingCapacity: true)
        for record in journal {
            if case .batch(let header, _) = record.record {
                guard !record.isRotten else {
                    machine.replayUnreadable(header)
                    continue
                }
                payloads[header.end] = record.payload
            }
            machine.replay(record.record)
        }
        compaction = .idle
        checked = .zero
    }

    /// Tells the machine what the layers hold: after a cut, and at start-up.
    func noteLayers(into actions: inout [SegmentAction]) {
        for header in machine.layered(upTo: layers.layeredLSN, last: layers.previousEnd, into: &actions) {
            let payload = payloads.removeValue(forKey: header.end) ?? 0
            if header.end > layered.last?.header.end ?? .zero {
                layered.append(.init(header: header, payload: payload))
            }
        }
        if case .idle = compaction { compaction = .due }
    }

    /// A file's blocks as of an LSN, from the layers and the log's tail.
    func read(_ file: FileID, at lsn: LSN, complete: LSN) throws -> [ByteBuffer?] {
        let tail = TailIndex()
        let limit = max(complete, machine.complete)
        for header in machine.history(after: machine.floor.lsn, asOf: lsn) where header.end <= limit {
            tail.append(header, Oracle.Part(header: header, payload: payloads[header.end] ?? 0).records)
        }
        let range = 0..<UInt64(Edit.blocks)
        let newest = try tail.versions(file: file, blocks: range, at: lsn)
        return try layers.blocks(file: file, range: range, at: lsn, tail: newest, reader: MemoryLayer.Reader())
    }

    /// A part turned out to be unreadable.
    func lose(_ end: LSN, into actions: inout [SegmentAction]) {
        rotten.removeAll { $0 == end }
        payloads[end] = nil
        machine.corrupted(end: end, into: &actions)
    }

    /// Rewrites the journal without what the layers hold.
    func recycle() {
        guard flushed == journal.count, flushing == flushed else { return }
        let floor = machine.floor.lsn
        let parts = journal.filter { record in
            guard case .batch(let header, _) = record.record else { return false }
            return header.end > floor && (record.isRotten ? machine.lost.contains(header) : payloads[header.end] != nil)
        }
        journal = machine.checkpoint.map { Record(record: $0, token: 0, payload: 0) } + parts
        flushed = journal.count
        flushing = flushed
    }

    /// The parts of this segment's history in (`after`, `upTo`], from layers and log.
    func history(after: LSN, upTo: LSN) -> [Oracle.Part] {
        var found: [Oracle.Part] = []
        let floor = machine.floor.lsn
        if after < floor {
            var index = layered.count
            while index > 0, layered[index - 1].header.end > after { index -= 1 }
            found = layered[index...].filter { $0.header.end <= min(floor, upTo) }
        }
        for header in machine.history(after: max(after, floor), upTo: upTo) {
            found.append(.init(header: header, payload: payloads[header.end] ?? 0))
        }
        return found
    }

    /// Ends of the parts above the floor that are on this disk, readable and held by the machine.
    var readable: Set<LSN> {
        var ends: Set<LSN> = []
        for record in journal[..<flushed] where !record.isRotten {
            if case .batch(let header, _) = record.record, payloads[header.end] != nil { ends.insert(header.end) }
        }
        return ends
    }
}
