// SPDX-License-Identifier: Apache-2.0

internal import Backup
internal import CBorealis
internal import Engines
internal import Foundation
internal import Keyring
internal import Logging
internal import ObjectStore
internal import StorageNode
internal import Synchronization
internal import VolumeDriver
internal import VolumeModel

/// Backs the region's volumes up while they are in use, and keeps what is needed to restore them.
///
/// The truth is what the object store has. Here is what was read of it: an object store may hang for hours, and whoever only wants to
/// know does not wait for it. Volumes are backed up on threads of their own, each by one at a time.
final class Backups: Sendable {
    /// How far the newest restore point may be behind, in time and in log. The storage nodes retain four times as much log: with less,
    /// moments between two restore points would be lost.
    private static let interval: Duration = .seconds(300)
    private static let logBytesMax: UInt64 = 256 << 20
    /// So much log the storage nodes retain at every LSN.
    static let historyBytes = 4 * logBytesMax
    /// A cluster that has just been made, or a region that has just been started, has better things to do.
    private static let firstAfter: Duration = .seconds(60)
    private static let pauseAfterFailure: Duration = .seconds(20)
    /// By then a restore point has its name, or nobody will give it one.
    private static let promiseTime: Duration = .seconds(3600)

    /// What is known of a volume's backups.
    struct Volume {
        /// As they were after the newest backup.
        var points: [RestorePoint] = []
        var backup: VolumeBackup?
        /// Whether what makes a cluster of it was written by this process.
        var isClaimed = false
        /// Backups that are being made, or wait for their turn.
        var running = 0
        var sentBytes: UInt64 = 0
        /// Why the newest one has failed.
        var trouble: String?
        var next = ContinuousClock.now + Backups.firstAfter
        /// When the newest one that did not fail began.
        var began: ContinuousClock.Instant?
        /// Up to where it was known to be durable last.
        var end = LSN.zero
        /// Since when nobody writes to the volume any more, because its cluster is to be removed.
        var lastWrite: ContinuousClock.Instant?
        /// What was sent since the object store was tidied.
        var untidyBytes: UInt64 = 0
        /// Restore points that a snapshot or a new cluster is about to name, and until when they are kept for that.
        var promised: [(lsn: UInt64, until: ContinuousClock.Instant)] = []
        /// Those that are being removed right now.
        var doomed: Set<UInt64> = []

        /// Has a restore point stay until whoever wants it has named it.
        mutating func promise(_ lsn: UInt64) { promised.append((lsn, .now + Backups.promiseTime)) }

        /// A backup has been made.
        /// - Returns: whether much of what the object store has may be superfluous by now
        fileprivate mutating func complete(_ points: [RestorePoint], began: ContinuousClock.Instant) -> Bool {
            let isFirst = self.began == nil
            self.points = points
            self.began = began
            trouble = nil
            next = .now + Backups.interval
            untidyBytes += sentBytes
            return isFirst || untidyBytes > max(Backups.logBytesMax, points.last?.bytes ?? 0)
        }

        /// - Parameter end: up to where it is known to be durable
        fileprivate func isDue(_ end: LSN?) -> Bool {
            guard running == 0 else { return false }
            if ContinuousClock.now >= next { return true }
            guard trouble == nil, let last = points.last, let end, end.value > last.lsn else { return false }
            return end.value - last.lsn > Backups.logBytesMax
        }
    }

    struct State {
        var volumes: [VolumeID: Volume] = [:]
        /// Nil until they have been read.
        var snapshots: [String: Snapshot]?
        /// Those that are being made, or could not be.
        var wishes: [String: Wish] = [:]
        /// Why what nobody needs is still there.
        var untidiness: String?
    }

    let setup: RegionSetup
    let store: BackupStore
    let catalog: BackupCatalog
    let logger: Logger
    let state = Mutex(State())
    /// Held while the list of snapshots is read or changed in the object store.
    let listing = Mutex<Void>(())
    /// Signalled when there may be some that nobody needs any more.
    let leftovers = EventCount()
    /// Whether the region stops, and its storage nodes with it.
    let isEnding = Atomic<Bool>(false)
    /// Tells it from all others that use the object store, copies of it included: another one at each start.
    private let region = String(UInt64.random(in: 1 ... .max), radix: 16)

    init(_ setup: RegionSetup, _ store: BackupStore, logger: Logger) {
        self.setup = setup
        self.store = store
        catalog = BackupCatalog(store)
        self.logger = logger
    }

    static var now: UInt64 { Date().microseconds }

    /// Why a volume's newest backup has failed; nil: it has not.
    func trouble(of volume: VolumeID) -> String? { state.withLock { $0.volumes[volume]?.trouble } }

    // MARK: - Making restore points

    /// Begins the backups that are due.
    ///
    /// - Parameter ends: up to where volumes are known to be durable
    func beginDue(_ ends: [VolumeID: LSN]) throws {
        for cluster in try setup.metadata.clusters() where cluster.state == .available && cluster.backupDays > 0 {
            let end = ends[cluster.volume]
            let isDue = state.withLock { state in
                var volume = state.volumes[cluster.volume] ?? Volume()
                let isDue = volume.isDue(end)
                volume.end = end ?? volume.end
                if isDue { volume.running += 1 }
                state.volumes[cluster.volume] = volume
                return isDue
            }
            guard isDue else { continue }
            Thread.detachNewThread { [self] in
                bx_thread_is_background()
                _ = try? makePoint(of: cluster, atLeast: end ?? .zero, isPromised: false)
            }
        }
    }

    /// Makes a restore point of what a cluster's volume has now, once it is its turn. It is promised to the caller.
    ///
    /// - Parameter lsn: up to where the volume is known to be durable
    func backUp(_ cluster: ClusterRecord, atLeast lsn: LSN) throws -> RestorePoint {
        state.withLock { $0.volumes[cluster.volume, default: Volume()].running += 1 }
        return try makePoint(of: cluster, atLeast: lsn, isPromised: true)
    }

    /// For one that is among those that run.
    private func makePoint(of cluster: ClusterRecord, atLeast lsn: LSN, isPromised: Bool) throws -> RestorePoint {
        let id = cluster.volume
        let began = ContinuousClock.now
        defer { state.withLock { $0.volumes[id]?.running -= 1 } }
        do {
            let points = try send(id, atLeast: lsn)
            guard let newest = points.last else {
                throw RegionError("there is no restore point of \(cluster.id)", remedy: "try again")
            }
            let isUntidy = state.withLock { state in
                if isPromised { state.volumes[id]?.promise(newest.lsn) }
                return state.volumes[id]?.complete(points, began: began) == true
            }
            if isUntidy { leftovers.signal() }
            return newest
        } catch {
            let isNews = state.withLock { state in
                defer {
                    state.volumes[id]?.trouble = "\(error)"
                    state.volumes[id]?.next = .now + Self.pauseAfterFailure
                }
                return state.volumes[id]?.trouble != "\(error)"
            }
            if isNews, !isEnding.load(ordering: .relaxed) {
                logger.error("a backup failed", metadata: ["cluster": "\(cluster.id)", "error": "\(error)"])
                // It may lack room.
                leftovers.signal()
            }
            throw error
        }
    }

    /// Sends what the object store lacks of a volume.
    /// - Returns: its restore points, ascending
    private func send(_ id: VolumeID, atLeast lsn: LSN) throws -> [RestorePoint] {
        // Whoever removes what a cluster has left has seen this backup run, or it is seen here that the cluster is gone.
        guard let cluster = try setup.metadata.clusters().first(where: { $0.volume == id }) else {
            throw RegionError("the cluster of \(id) was removed", remedy: "see `borealis backup list`")
        }
        try listing.withLock { _ in
            try recogniseStore()
            if state.withLock({ $0.snapshots == nil }) { try listSnapshots() }
        }
        let note = try note(of: cluster)
        let reader = try setup.reader(of: id)
        defer { reader.close() }
        func begin() throws {
            state.withLock { $0.volumes[id]?.sentBytes = 0 }
            // A first backup that is too large for the disk would fill it in vain.
            if try catalog.note(of: id) == nil { try store.checkRoom(for: Self.layerBytes(reader)) }
            try claim(id, note)
        }
        let end = try durableEnd(of: id, told: lsn)
        return try backup(of: id, note).take(reader, atLeast: end, claim: begin) { sent in
            state.withLock { $0.volumes[id]?.sentBytes = sent }
        }
    }

    /// Of one copy of a volume: a backup of it takes as much.
    private static func layerBytes(_ reader: VolumeReader) -> UInt64 {
        let copies = reader.segments(of: reader.survey().nodes).map(\.segment)
        return Dictionary(grouping: copies, by: \.group).values.reduce(0) { sum, copies in
            sum + UInt64(clamping: copies.map(\.bytes).max() ?? 0)
        }
    }

    func backup(of id: VolumeID, _ note: ClusterNote) throws -> VolumeBackup {
        if let known = state.withLock({ $0.volumes[id]?.backup }) { return known }
        let key = try setup.keyring.unwrap(note.dataKey, context: VolumeKeys.context(id))
        return state.withLock { state in
            let backup =
                state.volumes[id]?.backup
                ?? VolumeBackup(
                    id, dataKey: key, to: catalog, staging: "\(setup.directory.run)/backup-\(id)",
                    historyBytes: Self.historyBytes)
            state.volumes[id, default: Volume()].backup = backup
            return backup
        }
    }

    /// Sees that the object store is the one that it was. A disk that is not mounted looks like an empty directory: backups would go to
    /// another disk, and what comes later would lack what is there.
    ///
    /// The store has a name in an object, which the metadata know. `listing` is held.
    func recogniseStore() throws {
        let setting = "store \(store.address)"
        let known = try setup.metadata.setting(setting)
        let found = try store.get("store").map { String(decoding: $0, as: UTF8.self) }
        if let known, found == known { return }
        // Whatever was read of the other one is not here.
        state.withLock { state in
            state.snapshots = nil
            for id in state.volumes.keys { state.volumes[id]?.points = [] }
        }
        // Somebody may have removed all backups that are in the data directory.
        if let known, !store.address.hasPrefix(setup.directory.path + "/") {
            throw RegionError(
                "\(store.address) is not what it was",
                remedy: "mount its disk; if it was emptied, write \(known) into \(store.address)/store")
        }
        let name = found ?? String(UInt64.random(in: 1 ... .max), radix: 16)
        if found == nil { try store.put("store", Data(name.utf8)) }
        try setup.metadata.set(setting, to: name)
    }

    /// Writes down what makes a cluster of a volume, and that this process backs it up: a copy of the region, which has the same
    /// volumes, would put its layers in the place of ours. The one that was started last goes on, unless it is behind.
    func claim(_ id: VolumeID, _ note: ClusterNote) throws {
        let found = try catalog.note(of: id)
        if found == note { return }
        if let found, found.region != region, state.withLock({ $0.volumes[id]?.isClaimed }) == true {
            throw RegionError(
                "a copy of this region backs \(note.cluster) up to \(store.address) as well",
                remedy: "name another place for one of them with `borealis up --backups`")
        }
        try catalog.save(note, of: id)
        state.withLock { $0.volumes[id]?.isClaimed = true }
    }

    func note(of cluster: ClusterRecord) throws -> ClusterNote {
        guard let volume = try setup.metadata.volumes().first(where: { $0.id == cluster.volume }) else {
            throw RegionError("the metadata is incomplete", remedy: "restore it from a backup")
        }
        return ClusterNote(
            region: region, cluster: cluster.id, engine: cluster.engine.rawValue, port: cluster.port,
            superuser: cluster.superuser, password: cluster.password, dataKey: volume.dataKey,
            chunkBytes: volume.chunkBytes, settings: try setup.metadata.engineSettings(cluster: cluster.id))
    }

    /// Before a cluster that has no instance any more is forgotten.
    ///
    /// - Throws: until there is a restore point of all that it has; one is made as soon as possible
    func checkLastBackup(of cluster: ClusterRecord) throws {
        // There is nothing to keep, or there will not be more of it.
        guard cluster.state == .available, cluster.backupDays > 0 else { return }
        let reason: String? = state.withLock { state in
            var volume = state.volumes[cluster.volume] ?? Volume()
            defer { state.volumes[cluster.volume] = volume }
            let lastWrite = volume.lastWrite ?? .now
            volume.lastWrite = lastWrite
            if let began = volume.began, began >= lastWrite { return nil }
            if volume.trouble == nil { volume.next = .now }
            return volume.trouble ?? "it is being made"
        }
        if let reason {
            throw RegionError("\(cluster.id) has no last backup yet: \(reason)", remedy: "it is removed after that")
        }
    }

    /// The cluster has an instance: it may be written to.
    func reopen(_ volume: VolumeID) { state.withLock { $0.volumes[volume]?.lastWrite = nil } }
}
