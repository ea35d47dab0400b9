// SPDX-License-Identifier: Apache-2.0

internal import Foundation
package import Keyring
internal import LayerCore
internal import LayerStore
internal import ObjectStore
internal import Synchronization
package import VolumeDriver
package import VolumeModel

/// What a backup that has failed has sent, and no restore point names yet: the next one goes on from there.
package struct UnfinishedBackup: Sendable {
    /// Those that are archived completely.
    var groups: [GroupID: RestorePoint.Group] = [:]
    /// Those that were being copied.
    var segments: [GroupID: ArchivedSegment] = [:]

    package init() {}
}

/// Brings a volume to the object store, again and again: each time the layers that are not there yet.
///
/// A backup is to the storage nodes what a peer is that copies their segments (`SegmentCopy`), and what it keeps is what they keep
/// (`ArchivedSegment`). As they retain a stretch of history in which every LSN can be read, so does each restore point.
///
/// Thread-safe: one call at a time does something, the others wait.
package final class VolumeBackup: Sendable {
    private struct State {
        /// Who backed the volume up last: ourselves, by the note that is beside the backups.
        var owner: String?
        /// Ascending; nil until they have been looked for.
        var points: [RestorePoint]?
        var unfinished = UnfinishedBackup()
    }

    private static let attempts = 3

    private let volume: VolumeID
    private let catalog: BackupCatalog
    private let dataKey: DataKey
    private let staging: String
    private let historyBytes: UInt64
    private let state = Mutex(State())

    /// - Parameters:
    ///   - staging: a directory for layers on their way; made when it is needed, and removed
    ///   - historyBytes: of the log, that storage nodes retain
    package init(
        _ volume: VolumeID, dataKey: DataKey, to catalog: BackupCatalog, staging: String, historyBytes: UInt64
    ) {
        self.historyBytes = historyBytes
        self.volume = volume
        self.catalog = catalog
        self.dataKey = dataKey
        self.staging = staging
    }

    /// Makes a restore point of what the volume is now, unless the newest one is that already.
    ///
    /// - Parameters:
    ///   - lsn: what somebody knows to be durable, and wants in it
    ///   - claim: called before anything is written; throws if somebody else backs the volume up
    ///   - progress: told the bytes that were sent so far
    /// - Returns: all restore points, ascending
    /// - Throws: what was sent by then need not be sent again
    package func take(
        _ reader: VolumeReader, atLeast lsn: LSN = .zero, claim: () throws -> Void = {},
        progress: (UInt64) -> Void = { _ in }
    ) throws -> [RestorePoint] {
        try state.withLock { state in
            try? FileManager.default.removeItem(atPath: staging)
            try FileManager.default.createDirectory(
                atPath: staging, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
            defer { try? FileManager.default.removeItem(atPath: staging) }
            var points = try points(&state)
            let point = try take(reader, atLeast: lsn, after: points.last, claim, &state, progress)
            points.removeAll { $0.lsn == point.lsn }
            points.append(point)
            state = State(owner: state.owner, points: points)
            return points
        }
    }

    /// Removes restore points, and what only they needed.
    ///
    /// - Parameter choose: told all of them, ascending; gives the LSNs of those that stay
    /// - Returns: those, ascending
    package func expire(keeping choose: ([RestorePoint]) throws -> Set<UInt64>) throws -> [RestorePoint] {
        try state.withLock { state in
            var points = try points(&state)
            // Also after a failure. Whoever finds others than these reads them anew, and forgets the unfinished backup.
            defer { state.points = points }
            try catalog.expire(&points, sparing: state.unfinished, of: volume, keeping: choose)
            return points
        }
    }

    /// All restore points, ascending. They are read if others are there than are known.
    private func points(_ state: inout State) throws -> [RestorePoint] {
        let owner = try catalog.owner(of: volume)
        if let known = state.points, try owner == state.owner && known.map(\.lsn) == catalog.lsns(of: volume) {
            return known
        }
        // Where the store was emptied, or is another one by now, as where a disk was not mounted, nothing is there that was sent.
        let found = try catalog.points(of: volume)
        state = State(owner: owner, points: found)
        return found
    }

    private func take(
        _ reader: VolumeReader, atLeast lsn: LSN, after last: RestorePoint?, _ claim: () throws -> Void,
        _ state: inout State, _ progress: (UInt64) -> Void
    ) throws -> RestorePoint {
        let time = Date().microseconds
        // The node that knew most then may be down now. And what comes after a volume has gone back would be mixed up with what has been.
        let tail = try Self.tail(reader, atLeast: max(lsn, LSN(last?.lsn ?? 0)))
        try claim()
        state.owner = try catalog.owner(of: volume)
        if var last, last.lsn == tail.lsn.value {
            // Nothing has happened since. The clock may have been put back.
            last.time = max(time, last.fromTime)
            try catalog.save(last, of: volume)
            return last
        }
        // It may take hours: what the storage nodes merge meanwhile has to be readable there still.
        let groups = try reader.holding(tail.lsn) {
            try archive(tail, after: last, reader, &state.unfinished, progress)
        }
        let first = last?.first ?? tail.lsn.value
        let oldest = LSN(groups.reduce(first) { max($0, $1.from) })
        var begin = TimelinePoint(microseconds: time, lsn: tail.lsn)
        if let last, last.from == oldest.value {
            begin = TimelinePoint(microseconds: last.fromTime, lsn: oldest)
        } else if oldest < tail.lsn,
            let found = RestorePoint.beginning(of: oldest, in: reader.timeline(around: oldest)), found.lsn < tail.lsn
        {
            begin = found
        }
        let point = RestorePoint(
            from: begin.lsn.value, lsn: tail.lsn.value, fromTime: min(time, begin.microseconds), time: time,
            first: first, bytes: groups.reduce(0) { $0 + $1.bytes }, groups: groups)
        // Whoever has claimed the volume or emptied the store meanwhile has not left what this one needs.
        guard try catalog.owner(of: volume) == state.owner else {
            throw ObjectStoreError("somebody else has changed the backups of \(volume)", remedy: "it is tried again")
        }
        try catalog.save(point, of: volume)
        return point
    }

    /// Sends what is not there yet of each group.
    private func archive(
        _ tail: VolumeTail, after last: RestorePoint?, _ reader: VolumeReader, _ unfinished: inout UnfinishedBackup,
        _ progress: (UInt64) -> Void
    ) throws -> [RestorePoint.Group] {
        let known = Dictionary(uniqueKeysWithValues: (last?.groups ?? []).map { (GroupID($0.group), $0) })
            .merging(unfinished.groups) { $1 }
        var sent: UInt64 = 0
        var groups: [RestorePoint.Group] = []
        for (group, end) in tail.ends.sorted(by: { $0.key < $1.key }) {
            let before = known[group]
            if let before, before.end == end.value, before.manifest <= tail.lsn.value,
                !isLookedAtAgain(before, at: tail.lsn)
            {
                groups.append(before)
                continue
            }
            // Only what has no manifest yet stays in memory: a volume may have thousands of groups.
            var segment =
                try unfinished.segments.removeValue(forKey: group)
                ?? before.map { try catalog.segment(volume, group, manifest: $0.manifest) }
                ?? ArchivedSegment(volume, group)
            do {
                try copy(group, upTo: end, keeping: tail.lsn, reader, &segment) {
                    sent += $0
                    progress(sent)
                }
                try save(segment, of: group, at: tail.lsn)
            } catch {
                unfinished.segments[group] = segment
                throw error
            }
            let archived = RestorePoint.Group(
                group: group.value, end: end.value, manifest: tail.lsn.value,
                from: min(segment.readableFrom, tail.lsn).value, bytes: segment.bytes)
            unfinished.groups[group] = archived
            groups.append(archived)
        }
        return groups
    }

    /// Storage nodes collect what was dropped in a group at rest some time after it has left their history. So such a group is copied
    /// again whenever it has rested twice as long, which sends no more than its manifest if nothing has changed.
    private func isLookedAtAgain(_ group: RestorePoint.Group, at lsn: LSN) -> Bool {
        let rest = (then: group.manifest - min(group.manifest, group.end), now: lsn.value - min(lsn.value, group.end))
        return rest.now / 2 >= max(rest.then, historyBytes)
    }

    private func save(_ segment: ArchivedSegment, of group: GroupID, at lsn: LSN) throws {
        guard segment.isReadable(at: lsn) else {
            throw ObjectStoreError(
                "the storage nodes have merged away what \(volume) was when the backup began",
                remedy: "it is tried again, and has less to send then")
        }
        try catalog.save(segment, volume, group, manifest: lsn.value)
    }

    private static func tail(_ reader: VolumeReader, atLeast lsn: LSN) throws -> VolumeTail {
        do { return try reader.tail(reaching: lsn) } catch {
            throw ObjectStoreError(
                "the storage nodes do not give \(reader.volume): \(error)",
                remedy: """
                    it is tried again; if the region was restored from an older copy of itself, name another place with \
                    `borealis up --backups`
                    """)
        }
    }

    private func copy(
        _ group: GroupID, upTo end: LSN, keeping lsn: LSN, _ reader: VolumeReader, _ segment: inout ArchivedSegment,
        sent: (UInt64) -> Void
    ) throws {
        var failures = 0
        while true {
            let copy = try reader.copy(group, atLeast: end)
            do {
                return try segment.advance(to: copy.description, keeping: lsn) { layer, number in
                    let writer = try ArchiveWriter(
                        layer, number: number, of: volume, group, dataKey: dataKey, directory: staging)
                    try copy.read(layer.number) { try writer.append($0) }
                    let bytes = try writer.finish()
                    let file = "\(staging)/\(ArchivedSegment.fileName(number))"
                    defer { try? FileManager.default.removeItem(atPath: file) }
                    try catalog.store.put(BackupCatalog.name(volume, group, layer: number), file: file)
                    sent(bytes)
                    failures = 0
                    return bytes
                }
            } catch {
                // A node gives a copy up when it is not asked for long, as while a large layer is on a slow line. What has been sent by
                // then need not be sent again.
                failures += 1
                guard failures < Self.attempts else { throw error }
            }
        }
    }
}
