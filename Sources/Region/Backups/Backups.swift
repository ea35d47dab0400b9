// SPDX-License-Identifier: Apache-2.0

internal import Backup
internal import CBorealis
internal import Dispatch
internal import Engines
internal import Foundation
internal import Keyring
internal import Logging
internal import ObjectStore
internal import StorageNode
internal import Synchronization
internal import Threads
internal import VolumeDriver
internal import VolumeModel

/// Backs the region's volumes up while they are in use, and keeps what is needed to restore them.
///
/// The object store is the source of truth. This class caches what it has read, because a store may hang for hours and
/// status queries must not wait for it. Backups run on their own threads, one at a time per volume.
final class Backups: Sendable {
    /// How far the newest restore point may be behind, in time and in log. The storage nodes retain four times as much
    /// log: with less, moments between two restore points would be lost.
    private static let interval: Duration = .seconds(300)
    private static let logBytesMax: UInt64 = 256 << 20
    /// How much log the storage nodes keep readable at every LSN.
    static let historyBytes = 4 * logBytesMax
    /// Delays the first backup, so that it does not compete with cluster creation or region startup.
    private static let firstAfter: Duration = .seconds(60)
    /// How many scheduled backups run at once. A storage process keeps sixteen exports, some of them for repairs.
    private static let atOnce = 4
    /// After this long a backup goes on without its turn, because it may take hours.
    private static let turnTime: Duration = .seconds(30)
    private static let pauseAfterFailure: Duration = .seconds(20)
    /// When a backup that stores nothing is reported. A hanging store takes half an hour to fail it.
    private static let stallTime: Duration = .seconds(300)
    /// How long a pin lasts. By then the restore point is either referenced or abandoned.
    private static let pinTime: Duration = .seconds(3600)

    /// What is known of a volume's backups.
    struct Volume {
        /// The restore points as of the newest backup.
        var points: [RestorePoint] = []
        var backup: VolumeBackup?
        /// The volume's note as this process last wrote it, before and after sealing.
        var claimed: (note: ClusterNote, sealed: ClusterNote)?
        /// The number of running or queued backups.
        var running = 0
        /// How many of them will pin their restore point.
        var pinning = 0
        var sentBytes: UInt64 = 0
        /// When the running backup began or last finished a layer or group.
        var progressed: ContinuousClock.Instant?
        /// When any backup last finished a layer or group.
        var uploaded: ContinuousClock.Instant?
        /// Why the latest backup failed.
        var trouble: String?
        /// The objects that restore points need and the store has lost, as of the last `tidy`.
        var lost: [String] = []
        /// Whether that `tidy` found objects of the newest restore point missing, or of the wrong size.
        var isNewestBroken = false
        var next = ContinuousClock.now + Backups.firstAfter
        /// When the latest successful backup began.
        var began: ContinuousClock.Instant?
        /// The volume's last known durable LSN.
        var end = LSN.zero
        /// When writes to the volume stopped because its cluster is being deleted.
        var lastWrite: ContinuousClock.Instant?
        /// Bytes uploaded since the last `tidy`.
        var untidyBytes: UInt64 = 0
        /// Pins: restore points that a snapshot or a new cluster is about to refer to, and when each pin expires.
        var pins: [(lsn: UInt64, until: ContinuousClock.Instant)] = []
        /// Restore points that are being removed right now.
        var doomed: Set<UInt64> = []

        /// Pins a restore point until the caller has saved a reference to it.
        mutating func pin(_ lsn: UInt64) { pins.append((lsn, .now + Backups.pinTime)) }

        fileprivate mutating func endBackup() {
            running -= 1
            progressed = running > 0 ? .now : nil
        }

        /// Records a successful backup.
        /// - Returns: whether much of what the object store has may be superfluous by now
        fileprivate mutating func complete(_ points: [RestorePoint], began: ContinuousClock.Instant) -> Bool {
            let isFirst = self.began == nil
            self.points = points
            self.began = began
            trouble = nil
            next = .now + Backups.interval
            untidyBytes += sentBytes
            // A cleanup reads the manifests of all restore points, so it must become rarer as they grow in number.
            let history = UInt64(points.count) * (Backups.logBytesMax / 16)
            return isFirst || untidyBytes > max(Backups.logBytesMax, points.last?.bytes ?? 0, history)
        }

        /// - Parameter end: the volume's known durable LSN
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
        /// The snapshots that are missing from those because their documents are damaged.
        var damagedSnapshots: [String: ObjectStoreError] = [:]
        /// Snapshots that are in progress or have failed.
        var requests: [String: SnapshotRequest] = [:]
        /// Why the last `tidy` failed.
        var cleanupTrouble: String?
        /// The `region` of the previous supervisor.
        var predecessor: String?

        /// For deciding what is no longer needed: a damaged snapshot may need any restore point and any key.
        func checkSnapshotsAreIntact() throws {
            if let first = damagedSnapshots.min(by: { $0.key < $1.key }) { throw first.value }
        }
    }

    let setup: RegionSetup
    let store: BackupStore
    let catalog: BackupCatalog
    let logger: Logger
    let state = Mutex(State())
    /// Held while the list of snapshots is read or changed in the object store.
    let listing = Mutex<Void>(())
    private let turns = DispatchSemaphore(value: Backups.atOnce)
    /// Signalled when there may be backups to remove.
    let leftovers = EventCount()
    /// Whether the region is stopping, and its storage nodes with it.
    let isEnding = Atomic<Bool>(false)
    /// Distinguishes this region from others that use the object store, including copies of it. Changes at each start.
    private let region = String(UInt64.random(in: 1 ... .max), radix: 16)

    init(_ setup: RegionSetup, _ store: BackupStore, logger: Logger) {
        self.setup = setup
        self.store = store
        catalog = BackupCatalog(store)
        self.logger = logger
    }

    /// Call once, before the metadata is copied to the machines that may take the region over.
    func noteStart() throws {
        let predecessor = try setup.metadata.setting("backupOwner")
        state.withLock { $0.predecessor = predecessor }
        try setup.metadata.set("backupOwner", to: region)
    }

    static var now: UInt64 { Date().microseconds }

    /// Why the latest cleanup failed, which also looks for lost objects; nil if it succeeded.
    var cleanupTrouble: String? { state.withLock { $0.cleanupTrouble } }

    func known(_ id: VolumeID) -> Volume { state.withLock { $0.volumes[id] } ?? Volume() }

    /// Changes what is known about a volume. One that was forgotten is known again.
    func update<Result: Sendable>(_ id: VolumeID, _ change: (inout Volume) -> Result) -> Result {
        state.withLock { change(&$0.volumes[id, default: Volume()]) }
    }

    /// Why a volume's latest backup failed or is stuck; nil if neither.
    func trouble(of volume: VolumeID) -> String? {
        guard let known = state.withLock({ $0.volumes[volume] }) else { return nil }
        guard known.trouble == nil, let since = known.progressed, since + Self.stallTime < .now else {
            return known.trouble
        }
        return "a backup has finished no upload for five minutes (check \(store.address) and the network)"
    }

    /// A volume's restore points as they are in the object store now, ascending.
    func points(of volume: VolumeID) throws -> [RestorePoint] {
        try catalog.points(of: volume, known: state.withLock { $0.volumes[volume]?.points ?? [] })
    }

    /// Which objects of a volume's backups are lost; nil if none is known to be.
    func damage(of volume: VolumeID) -> String? {
        let lost = state.withLock { $0.volumes[volume]?.lost ?? [] }
        return lost.first.map { name in
            "missing or damaged: \(store.location(of: name))\(lost.count > 1 ? " and \(lost.count - 1) more" : "") "
                + "(older snapshots and restore points may be unusable; check what deletes from the store, and "
                + "put it back, or `borealis backup delete` the snapshots that need it: see `borealis backup verify`)"
        }
    }

    /// Like `damage(of:)`, for the volumes of deleted clusters and those that clusters have left.
    func damage(besides current: [VolumeID]) -> String? {
        let others = state.withLock { $0.volumes.keys.filter { !current.contains($0) } }
        return others.compactMap(damage(of:)).min()
    }

    // MARK: - Making restore points

    /// Begins the backups that are due.
    ///
    /// - Parameter ends: the volumes' known durable LSNs
    func beginDue(_ ends: [VolumeID: LSN]) throws {
        let sources = try setup.metadata.clusters().map { try setup.metadata.onLastWrittenVolume($0) }
        for cluster in sources where cluster.state == .available && cluster.backupDays > 0 {
            let end = ends[cluster.volume]
            let (isDue, isScheduled) = update(cluster.volume) { volume in
                let isDue = volume.isDue(end)
                volume.end = end ?? volume.end
                if isDue { volume.running += 1 }
                return (isDue, ContinuousClock.now >= volume.next)
            }
            guard isDue else { continue }
            let backUp: @Sendable () -> Void = { [self] in
                bx_thread_is_background()
                _ = try? makePoint(of: cluster, atLeast: end ?? .zero, isPinned: false)
            }
            // One that is due for the length of its log cannot wait: the storage nodes retain only so much.
            if isScheduled { startInTurn(backUp) } else { startThread("backup", backUp) }
        }
    }

    private func startInTurn(_ backUp: @escaping @Sendable () -> Void) {
        startThread("backup") { [turns] in
            turns.wait()
            defer { turns.signal() }
            let hasEnded = Latch()
            startThread("backup") {
                backUp()
                hasEnded.open()
            }
            _ = hasEnded.wait(Self.turnTime)
        }
    }

    /// Creates a restore point of a cluster's current state, after any running backup, and pins it for the caller.
    ///
    /// - Parameter lsn: the volume's known durable LSN
    func backUp(_ cluster: ClusterRecord, atLeast lsn: LSN) throws -> RestorePoint {
        update(cluster.volume) { volume in
            volume.running += 1
            volume.pinning += 1
        }
        defer { state.withLock { $0.volumes[cluster.volume]?.pinning -= 1 } }
        return try makePoint(of: cluster, atLeast: lsn, isPinned: true)
    }

    /// The caller has already counted this backup in `running`.
    private func makePoint(of cluster: ClusterRecord, atLeast lsn: LSN, isPinned: Bool) throws -> RestorePoint {
        let id = cluster.volume
        let began = ContinuousClock.now
        state.withLock { if $0.volumes[id]?.progressed == nil { $0.volumes[id]?.progressed = began } }
        defer { state.withLock { $0.volumes[id]?.endBackup() } }
        do {
            // Snapshots and final backups cannot count on a later backup to replace lost objects.
            let known = known(id)
            let mayLackObjects = !known.lost.isEmpty || known.isNewestBroken || cleanupTrouble != nil
            let isChecked = isPinned || known.lastWrite != nil || mayLackObjects
            let points = try send(id, atLeast: lsn, checkingIdleGroups: isChecked)
            guard let newest = points.last else {
                throw RegionError("there is no restore point of \(cluster.id)", remedy: "try again")
            }
            let isUntidy = state.withLock { state in
                if isPinned {
                    // A cleanup that is still running may have removed an earlier point at this LSN.
                    state.volumes[id]?.doomed.remove(newest.lsn)
                    state.volumes[id]?.pin(newest.lsn)
                }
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
                // The store may be out of space.
                leftovers.signal()
            }
            throw error
        }
    }

    /// Sends what the object store lacks of a volume.
    /// - Returns: its restore points, ascending
    private func send(_ id: VolumeID, atLeast lsn: LSN, checkingIdleGroups: Bool) throws -> [RestorePoint] {
        // Either the cleanup of a deleted cluster sees this backup running, or this check sees that the cluster is
        // gone.
        guard let cluster = try setup.metadata.backupSources().first(where: { $0.volume == id }) else {
            throw RegionError("the cluster of \(id) was removed", remedy: "see `borealis backup list`")
        }
        try listing.withLock { _ in
            try recogniseStore()
            if try setup.metadata.setting(unusedSetting)?.isEmpty == false {
                try setup.metadata.set(unusedSetting, to: "")
            }
            // An unreadable snapshot must not stop new backups. `tidy` reports it.
            if state.withLock({ $0.snapshots == nil }) { _ = try? listSnapshots() }
        }
        let note = try note(of: cluster)
        let reader = try setup.reader(of: id)
        defer { reader.close() }
        func begin() throws {
            state.withLock { $0.volumes[id]?.sentBytes = 0 }
            // A first backup that is too large for the disk would fill it in vain.
            if try catalog.note(of: id) == nil, let room = store.room,
                try !setup.canMakeRoom(for: Self.layerBytes(reader), in: room)
            {
                throw store.lackOfRoom
            }
            try claim(id, note)
        }
        let end = try durableEnd(of: id, told: lsn)
        let backup = try backup(of: id, note)
        return try backup.take(reader, atLeast: end, checkingIdleGroups: checkingIdleGroups, claim: begin) { sent in
            state.withLock { state in
                state.volumes[id]?.sentBytes = sent
                state.volumes[id]?.progressed = .now
                if sent > 0 { state.volumes[id]?.uploaded = .now }
            }
        }
    }

    /// The size of one copy of a volume, which is also the size of its backup.
    private static func layerBytes(_ reader: VolumeReader) -> UInt64 {
        let copies = reader.segments(of: reader.survey().nodes).map(\.segment)
        return Dictionary(grouping: copies, by: \.group).values.reduce(0) { sum, copies in
            sum + UInt64(clamping: copies.map(\.bytes).max() ?? 0)
        }
    }

    func backup(of id: VolumeID, _ note: ClusterNote) throws -> VolumeBackup {
        if let known = state.withLock({ $0.volumes[id]?.backup }) { return known }
        let key = try note.backupKey(of: id, setup.keyring)
        return state.withLock { state in
            let backup =
                state.volumes[id]?.backup
                ?? VolumeBackup(
                    id, key: key, to: catalog, staging: "\(setup.directory.run)/backup-\(id)",
                    historyBytes: Self.historyBytes
                ) { [store] in try store.checkRoom(toStage: $0) }
            state.volumes[id, default: Volume()].backup = backup
            return backup
        }
    }

    private var identitySetting: String { "store \(store.address)" }
    /// Holds the id that this region gave the store, until it sends a backup there.
    private var unusedSetting: String { "unused store \(store.address)" }

    /// Like `keysInUse`, for what the region does unasked.
    /// - Throws: also if a recovery has so far found an empty store, whose disk may yet be mounted
    func keysInUseOnceFound() throws -> [WrappedKey] {
        let (keys, metadata) = (try keysInUse(), setup.metadata)
        guard keys.isEmpty, try metadata.setting(RegionSetup.recoveredSetting) != nil,
            let unused = try metadata.setting(unusedSetting), try unused == metadata.setting(identitySetting)
        else { return keys }
        throw RegionError(
            "\(store.address) has none of the lost region's backups",
            remedy: "mount its disk, check --backups, or create a cluster")
    }

    /// Verifies the object store's identity. An unmounted disk looks like an empty directory: backups would go to
    /// another disk, and later ones would lack the objects written there.
    ///
    /// The store's id is kept in one of its objects and in the metadata.
    func recogniseStore() throws {
        let known = try setup.metadata.setting(identitySetting)
        // An operator may have written it, with a line feed.
        let found = try store.get("store").map { String(decoding: $0, as: UTF8.self).filter { !$0.isWhitespace } }
        let mayBeEmptied = try noteDisk(isKnown: known != nil && found == known)
        if let known, found == known { return }
        if let found, found.count > 16 || UInt64(found, radix: 16) == nil {
            throw RegionError(
                "\(store.location(of: "store")) is not the ID of a backup store",
                remedy: "check the address" + (known.map { "; if the object is damaged, write \($0) into it" } ?? ""))
        }
        // Anything cached came from a different store.
        state.withLock { state in
            (state.snapshots, state.damagedSnapshots) = (nil, [:])
            for id in state.volumes.keys { state.volumes[id]?.points = [] }
        }
        if let known, !mayBeEmptied {
            guard found != nil else {
                throw RegionError(
                    "the backup store \(store.address) has no ID",
                    remedy: "mount its disk; if it was emptied, write \(known) into \(store.location(of: "store"))")
            }
            // If the disk was mounted late, nothing is lost with the id on its mount point.
            guard try setup.metadata.setting(unusedSetting) == known else {
                throw RegionError(
                    "the backup store \(store.address) is not the one that this region has used",
                    remedy: "mount the right disk; to use this one, write \(known) into \(store.location(of: "store"))")
            }
        }
        let name = found ?? String(UInt64.random(in: 1 ... .max), radix: 16)
        if found == nil {
            try store.put("store", Data(name.utf8))
            try setup.metadata.set(unusedSetting, to: name)
        }
        try setup.metadata.set(identitySetting, to: name)
    }

    /// Remembers whether a store within the data directory has a disk of its own on this machine.
    ///
    /// - Parameter isKnown: whether the store has the id that it had last time
    /// - Returns: whether it is exempt from `recogniseStore`. The user may delete all backups in the data directory,
    /// but
    ///   if their disk has gone, it is just not mounted.
    private func noteDisk(isKnown: Bool) throws -> Bool {
        guard store.isInDataDirectory else { return false }
        let setting = "own disk of store \(store.address) in zone \(RegionSetup.ownZone(setup.hosts) ?? "")"
        let (hasOwnDisk, hadOwnDisk) = (!store.sharesDataDisk, try setup.metadata.setting(setting) == "yes")
        guard isKnown || hasOwnDisk else { return !hadOwnDisk }
        if hasOwnDisk != hadOwnDisk { try setup.metadata.set(setting, to: hasOwnDisk ? "yes" : "no") }
        return true
    }

    /// Saves the cluster note, which records that this process backs the volume up. A copy of the region has the same
    /// volumes, and would overwrite our layers. The region that started last wins, unless it is behind.
    func claim(_ id: VolumeID, _ note: ClusterNote) throws {
        let found = try catalog.note(of: id)
        let (claimed, predecessor) = state.withLock { ($0.volumes[id]?.claimed, $0.predecessor) }
        // A supervisor that was cut off may make its first claim after its successor's.
        if let found, found.region != region, found.region != predecessor, claimed != nil {
            throw RegionError(
                "a copy of this region is also backing up \(note.cluster) to \(store.address)",
                remedy: "give one of them another location with `borealis up --backups`")
        }
        if let claimed, claimed.note == note, claimed.sealed == found { return }
        let sealed = try note.sealed(for: id, setup.keyring)
        try catalog.save(sealed, of: id)
        state.withLock { $0.volumes[id]?.claimed = (note, sealed) }
    }

    func note(of cluster: ClusterRecord) throws -> ClusterNote {
        let volume = try setup.metadata.volume(of: cluster)
        var note = ClusterNote(
            region: region, cluster: cluster.id, engine: cluster.engine.rawValue, port: cluster.port,
            superuser: cluster.superuser, password: cluster.password, dataKey: volume.dataKey,
            chunkBytes: volume.chunkBytes, settings: try setup.metadata.engineSettings(cluster: cluster.id))
        note.majorVersion = cluster.majorVersion
        note.apiName = cluster.apiName
        note.isSigned = volume.hasUnsignedBackups ? nil : true
        return note
    }

    /// Called before a cluster with no remaining instances is forgotten.
    ///
    /// - Throws: until a restore point covers all its data; one is made as soon as possible
    func checkLastBackup(of cluster: ClusterRecord) throws {
        let cluster = try setup.metadata.onLastWrittenVolume(cluster)
        // There is nothing to keep, or no further backup will be made.
        guard cluster.state == .available, cluster.backupDays > 0 else { return }
        let reason: String? = update(cluster.volume) { volume in
            let lastWrite = volume.lastWrite ?? .now
            volume.lastWrite = lastWrite
            if let began = volume.began, began >= lastWrite { return nil }
            if volume.trouble == nil { volume.next = .now }
            return volume.trouble ?? "it is in progress"
        }
        if let reason {
            throw RegionError(
                "\(cluster.id) has no final backup yet: \(reason)", remedy: "the cluster is removed after the backup")
        }
    }

    /// The cluster has an instance: it may be written to.
    func reopen(_ volume: VolumeID) { state.withLock { $0.volumes[volume]?.lastWrite = nil } }
}
