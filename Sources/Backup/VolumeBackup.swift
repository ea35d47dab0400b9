// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import Keyring
internal import LayerCore
internal import LayerStore
internal import ObjectStore
internal import Synchronization
package import VolumeDriver
package import VolumeModel

/// What a failed backup uploaded that no restore point refers to yet. The next backup resumes from it.
private struct UnfinishedBackup: Sendable {
    /// Groups that are fully archived.
    var groups: [GroupID: RestorePoint.Group] = [:]
    /// Groups that were partly copied.
    var segments: [GroupID: ArchivedSegment] = [:]
    /// Groups that have lost objects since the last restore point. They are archived again even if they are idle.
    var broken: Set<GroupID> = []
    /// The groups that have skipped the layer numbers under which an earlier process's uploads may still arrive. Nil
    /// if there was no such process. Outlasts a successful backup.
    var skipped: Set<GroupID>?

    /// The newest archived state of each group.
    func newestGroups(after last: RestorePoint?) -> [GroupID: RestorePoint.Group] {
        Dictionary(uniqueKeysWithValues: (last?.groups ?? []).map { (GroupID($0.group), $0) }).merging(groups) { $1 }
    }
}

/// Backs a volume up incrementally: each backup uploads the layers that the object store lacks.
///
/// To the storage nodes, a backup looks like a peer that copies their segments (`SegmentCopy`), and it stores what they
/// store (`ArchivedSegment`). Like the nodes, each restore point therefore retains a stretch of history in which every
/// LSN can be read.
///
/// Thread-safe: changes to the store are serialized.
package final class VolumeBackup: Sendable {
    private struct State {
        /// The region that last backed the volume up, according to the cluster note in the store. Normally this one.
        var owner: String?
        /// Ascending; nil until loaded.
        var points: [RestorePoint]?
        /// How often they were loaded. A reload means that the store may have been changed by someone else.
        var loads = 0
        /// Whether the volume is known to continue the log of these points.
        var isContinued = false
        var unfinished = UnfinishedBackup()
    }

    /// What stays the same while one backup uploads its groups.
    private struct Upload {
        let reader: VolumeReader
        let tail: VolumeTail
        /// See ``check(owner:)``.
        let owner: String?
    }

    private static let attempts = 3
    /// The most restore points that are removed while a backup waits.
    private static let removalsAtOnce = 128

    private let volume: VolumeID
    private let catalog: BackupCatalog
    private let dataKey: DataKey
    private let staging: String
    private let historyBytes: UInt64
    private let checkRoom: @Sendable (_ bytes: UInt64) throws -> Void
    private let state = Mutex(State())

    /// - Parameters:
    ///   - staging: a directory for layers awaiting upload; created on demand and removed afterwards
    ///   - historyBytes: how much log the storage nodes retain
    ///   - checkRoom: called before a layer is staged; throws if it does not fit
    package init(
        _ volume: VolumeID, key: BackupKey, to catalog: BackupCatalog, staging: String, historyBytes: UInt64,
        checkRoom: @escaping @Sendable (_ bytes: UInt64) throws -> Void = { _ in }
    ) {
        self.checkRoom = checkRoom
        self.historyBytes = historyBytes
        self.volume = volume
        self.catalog = catalog.authenticated(by: key)
        dataKey = key.dataKey
        self.staging = staging
    }

    /// Creates a restore point of the volume's current state, unless the newest one is already current.
    ///
    /// - Parameters:
    ///   - lsn: an LSN known to be durable, which the restore point must include
    ///   - checkingIdleGroups: whether to replace lost objects of unchanged groups too, at two requests a group
    ///   - claim: called before anything is written; throws if another region backs the volume up
    ///   - progress: called after each layer and group, with the number of bytes uploaded so far
    /// - Returns: all restore points, ascending
    /// - Throws: on failure; a retry skips what was already uploaded
    package func take(
        _ reader: VolumeReader, atLeast lsn: LSN = .zero, checkingIdleGroups: Bool = false,
        claim: () throws -> Void = {}, progress: (UInt64) -> Void = { _ in }
    ) throws -> [RestorePoint] {
        try state.withLock { state in
            try? FileManager.default.removeItem(atPath: staging)
            try FileManager.default.createDirectory(
                atPath: staging, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
            defer { try? FileManager.default.removeItem(atPath: staging) }
            var points = try points(&state)
            if checkingIdleGroups {
                for (group, entry) in state.unfinished.newestGroups(after: points.last) {
                    progress(0)
                    guard try !catalog.salvage(group, of: volume, from: entry).isWhole else { continue }
                    state.unfinished.broken.insert(group)
                }
            }
            let point = try take(reader, atLeast: lsn, after: points.last, claim, &state, progress)
            points.removeAll { $0.lsn == point.lsn }
            points.append(point)
            (state.points, state.unfinished) = (points, UnfinishedBackup(skipped: state.unfinished.skipped))
            return points
        }
    }

    /// Removes restore points and the objects that only they needed.
    ///
    /// - Parameter choose: given all restore points, ascending, returns the LSNs of those to keep. Any other LSN
    ///   counts as a lost restore point
    /// - Returns: the remaining restore points, ascending, and the names of their objects that are lost
    package func expire(keeping choose: ([RestorePoint]) throws -> Set<UInt64>) throws
        -> (points: [RestorePoint], lost: [String])
    {
        let (chosen, kept, before) = try removePoints(keeping: choose)
        // With weeks of history, reading, listing and removing take minutes to hours, and backups must go on. They
        // rewrite no manifest that is older than the newest restore point.
        var needed = NeededObjects(of: volume, in: catalog)
        try needed.add(kept.flatMap(\.groups).filter { $0.manifest < kept.last?.lsn ?? 0 })
        var expected = needed
        try expected.add(kept, of: chosen)
        let present = try catalog.objects(of: volume)
        let (left, settled) = try state.withLock { state in
            let points = try points(&state)
            // An owner claims a volume before it uploads, so none of a new owner's objects can be listed unnoticed.
            guard state.owner == before.owner else { throw modifiedExternally }
            if state.loads != before.loads { needed = NeededObjects(of: volume, in: catalog) }
            try needed.add(points, of: chosen)
            let restorable = needed
            try needed.add(state.unfinished.groups.values)
            for (group, segment) in state.unfinished.segments { needed.add(segment, of: group) }
            let (settled, recent) = restorable.divide(present.filter { !needed.names.contains($0) })
            try catalog.remove(recent, isLast: needed.names.isEmpty, of: volume)
            return (points, settled)
        }
        try catalog.remove(settled, isLast: false, of: volume)
        return (left, expected.lost(among: present))
    }

    /// Removes the oldest first. A shorter retention period can expire thousands, so backups may run in between.
    /// The choice is made anew each time.
    private func removePoints(keeping choose: ([RestorePoint]) throws -> Set<UInt64>) throws
        -> (chosen: Set<UInt64>, kept: [RestorePoint], before: (owner: String?, loads: Int))
    {
        while true {
            let (isDone, result) = try state.withLock { state in
                let all = try points(&state)
                let chosen = try choose(all)
                let expired = all.filter { !chosen.contains($0.lsn) }
                for point in expired.prefix(Self.removalsAtOnce) {
                    try catalog.remove(point, of: volume)
                    // If the cache differed from the store, `points` would reload it and forget the unfinished backup.
                    state.points?.removeAll { $0.lsn == point.lsn }
                }
                let before = (owner: state.owner, loads: state.loads)
                return (expired.count <= Self.removalsAtOnce, (chosen, state.points ?? [], before))
            }
            if isDone { return result }
        }
    }

    private var modifiedExternally: ObjectStoreError {
        ObjectStoreError("the backups of \(volume) were modified externally", remedy: "this will be retried")
    }

    /// All restore points, ascending. Reloads them if the store no longer matches the cache.
    private func points(_ state: inout State) throws -> [RestorePoint] {
        let owner = try catalog.owner(of: volume)
        if let known = state.points, try owner == state.owner && known.map(\.lsn) == catalog.lsns(of: volume) {
            return known
        }
        // The store may have been emptied or replaced (an unmounted disk, for example), losing earlier uploads.
        let found = try catalog.points(of: volume, expecting: state.points ?? [])
        state = State(owner: owner, points: found, loads: state.loads + 1)
        // An owner claims a volume before it uploads.
        if owner != nil { state.unfinished.skipped = [] }
        return found
    }

    private func take(
        _ reader: VolumeReader, atLeast lsn: LSN, after last: RestorePoint?, _ claim: () throws -> Void,
        _ state: inout State, _ progress: (UInt64) -> Void
    ) throws -> RestorePoint {
        let time = Date().microseconds
        // Never end below the last restore point. The node that was furthest ahead then may be down now, and if the
        // volume was rolled back, its new history would be mixed up with the old.
        let tail = try Self.tail(reader, atLeast: max(lsn, LSN(last?.lsn ?? 0)))
        if !state.isContinued, let witness = last?.witness { try Self.find(witness, in: reader) }
        state.isContinued = true
        try claim()
        state.owner = try catalog.owner(of: volume)
        if var last, last.lsn == tail.lsn.value, state.unfinished.broken.isEmpty {
            // No writes since the last restore point. The clock may have been set back.
            last.date(max(time, last.fromTime), after: last)
            try catalog.save(last, of: volume)
            return last
        }
        // The upload may take hours. This LSN must stay readable while the storage nodes merge layers.
        let upload = Upload(reader: reader, tail: tail, owner: state.owner)
        let groups = try reader.holding(tail.lsn) {
            try archive(upload, after: last, &state.unfinished, progress)
        }
        let first = last?.first ?? tail.lsn.value
        let oldest = LSN(groups.reduce(first) { max($0, $1.from) })
        var point = RestorePoint(
            from: tail.lsn.value, lsn: tail.lsn.value, fromTime: time, time: time, first: first,
            bytes: groups.reduce(0) { $0 + $1.bytes }, groups: groups)
        point.witness = try reader.timestamp(before: tail.lsn).map { .init(lsn: $0.lsn.value, time: $0.microseconds) }
        if let last, last.from == oldest.value {
            point.from = last.from
            point.date(time, after: last)
        } else if oldest < tail.lsn,
            let found = RestorePoint.beginning(of: oldest, in: reader.timeline(around: oldest)), found.lsn < tail.lsn
        {
            point.from = found.lsn.value
            point.date(time, from: found.microseconds)
        }
        try check(owner: state.owner)
        try catalog.save(point, of: volume)
        return point
    }

    /// Call it before each write. A new owner gives its own objects the same names, and in a store that was emptied,
    /// earlier uploads are gone.
    private func check(owner: String?) throws {
        guard try catalog.owner(of: volume) == owner else { throw modifiedExternally }
    }

    /// Uploads the missing layers of each group.
    private func archive(
        _ upload: Upload, after last: RestorePoint?, _ unfinished: inout UnfinishedBackup, _ progress: (UInt64) -> Void
    ) throws -> [RestorePoint.Group] {
        let tail = upload.tail
        let known = unfinished.newestGroups(after: last)
        var sent: UInt64 = 0
        var groups: [RestorePoint.Group] = []
        for (group, end) in tail.ends.sorted(by: { $0.key < $1.key }) {
            let before = known[group]
            // A group that was merged during its upload is readable at its manifest's LSN, but perhaps not after it.
            if let before, before.end == end.value, before.manifest <= tail.lsn.value,
                before.from < before.manifest || before.manifest == tail.lsn.value,
                !isLookedAtAgain(before, at: tail.lsn), !unfinished.broken.contains(group)
            {
                groups.append(before)
                continue
            }
            if let begun = unfinished.segments[group] {
                try unfinished.segments[group]?.keepLayers(catalog.layers(volume, group, around: begun))
            }
            // Only segments without a manifest stay in memory: a volume may have thousands of groups.
            var segment =
                try unfinished.segments.removeValue(forKey: group)
                ?? catalog.salvage(group, of: volume, from: before).segment
            if unfinished.skipped?.insert(group).inserted == true { segment.skipNumbers() }
            do {
                try copy(group, upTo: end, in: upload, &segment) {
                    sent += $0
                    progress(sent)
                }
                try check(owner: upload.owner)
                try save(segment, of: group, at: tail.lsn)
            } catch {
                unfinished.segments[group] = segment
                throw error
            }
            let archived = RestorePoint.Group(
                group: group.value, end: end.value, manifest: tail.lsn.value,
                from: min(segment.readableFrom, tail.lsn).value, bytes: segment.bytes)
            unfinished.groups[group] = archived
            progress(sent)
            groups.append(archived)
        }
        return groups
    }

    /// Storage nodes garbage-collect an idle group's dropped data some time after it leaves their history. Such a group
    /// is therefore copied again whenever its idle period has doubled. If nothing has changed, only its manifest is
    /// uploaded.
    private func isLookedAtAgain(_ group: RestorePoint.Group, at lsn: LSN) -> Bool {
        let rest = (then: group.manifest - min(group.manifest, group.end), now: lsn.value - min(lsn.value, group.end))
        return rest.now / 2 >= max(rest.then, historyBytes)
    }

    private func save(_ segment: ArchivedSegment, of group: GroupID, at lsn: LSN) throws {
        guard segment.isReadable(at: lsn) else {
            throw ObjectStoreError(
                "the storage nodes no longer retain \(volume) as of the start of the backup",
                remedy: "the backup will retry, with less left to upload")
        }
        try catalog.save(segment, volume, group, manifest: lsn.value)
    }

    private static let rollbackRemedy = """
        the backup will retry; if the region was restored from an older copy, choose a new location with \
        `borealis up --backups`
        """

    private static func tail(_ reader: VolumeReader, atLeast lsn: LSN) throws -> VolumeTail {
        do { return try reader.tail(reaching: lsn) } catch {
            // Only nodes that answer can have been rolled back.
            _ = try reader.tail()
            throw ObjectStoreError(
                "cannot read \(reader.volume) from the storage nodes: \(error)", remedy: rollbackRemedy)
        }
    }

    /// A log that was rolled back soon reaches its former LSNs again, because each takeover skips some. Its restore
    /// points would then seem to make the earlier ones redundant, which have the only copy of the lost writes.
    private static func find(_ witness: RestorePoint.Timestamp, in reader: VolumeReader) throws {
        let wanted = TimelinePoint(microseconds: witness.time, lsn: LSN(witness.lsn))
        let timeline = reader.timeline(around: wanted.lsn)
        guard let first = timeline.first else {
            throw ObjectStoreError(
                "no storage node has the history of \(reader.volume)", remedy: "the backup will retry")
        }
        // If the nodes' history begins after it, so will the new restore point's.
        guard timeline.contains(wanted) || first.lsn > wanted.lsn else {
            throw ObjectStoreError(
                "the storage nodes lack writes to \(reader.volume) that its newest backup has", remedy: rollbackRemedy)
        }
    }

    private func copy(
        _ group: GroupID, upTo end: LSN, in upload: Upload, _ segment: inout ArchivedSegment, sent: (UInt64) -> Void
    ) throws {
        var failures: [any Error] = []
        while true {
            let copy = try upload.reader.copy(group, reaching: end)
            var isNodeSuspect = true
            do {
                return try segment.advance(to: copy.description, keeping: upload.tail.lsn) { layer, number in
                    do { try checkRoom(layer.bytes) } catch {
                        isNodeSuspect = false
                        throw error
                    }
                    let writer = try ArchiveWriter(
                        layer, number: number, of: volume, group, dataKey: dataKey, directory: staging)
                    try copy.read(layer.number) { try writer.append($0) }
                    isNodeSuspect = false
                    let bytes = try writer.finish()
                    let file = "\(staging)/\(ArchivedSegment.fileName(number))"
                    defer { try? FileManager.default.removeItem(atPath: file) }
                    try check(owner: upload.owner)
                    try copy.holding {
                        try catalog.store.put(BackupCatalog.name(volume, group, layer: number), file: file)
                    }
                    sent(bytes)
                    failures = []
                    return bytes
                }
            } catch {
                // The node's layer may be damaged.
                if isNodeSuspect, upload.reader.avoid(copy.node) { continue }
                // The retry skips the layers already uploaded.
                failures.append(error)
                guard failures.count < Self.attempts else { throw failures[0] }
            }
        }
    }
}
