// SPDX-License-Identifier: Apache-2.0

internal import Backup
internal import Foundation
internal import Keyring
internal import Logging
internal import ObjectStore
internal import Synchronization
internal import Threads
internal import VolumeModel

/// Snapshots: restore points that are kept because they are named.
extension Backups {
    /// A pending snapshot request.
    struct SnapshotRequest {
        var cluster: ClusterRecord
        var asked = Date()
        var trouble: String?
        /// When this or an earlier attempt last failed.
        var failed: ContinuousClock.Instant?
        /// Distinguishes the request from a later one for the same name.
        let number = UInt64.random(in: .min ... .max)
    }

    /// Reloads the snapshots from the object store.
    @discardableResult
    func readSnapshots(skippingDamaged: Bool = false) throws -> [String: Snapshot] {
        try listing.withLock { _ in
            try recogniseStore()
            let found = try listSnapshots()
            if !skippingDamaged { try state.withLock { try $0.checkSnapshotsAreIntact() } }
            return found
        }
    }

    /// Like `readSnapshots`, for a caller that holds `listing` and has verified the store's identity.
    @discardableResult
    func listSnapshots() throws -> [String: Snapshot] {
        var damaged: [String: ObjectStoreError] = [:]
        let cached = state.withLock { state in state.snapshots.map { Array($0.keys) + state.damagedSnapshots.keys } }
        // No snapshot is given up because one list leaves it out.
        let known = try cached ?? catalog.snapshotNames()
        let intact = try catalog.snapshots(expecting: known) { damaged[$0] = $1 }
        let found = Dictionary(intact.map { ($0.name, $0) }, uniquingKeysWith: { $1 })
        for name in known where found[name] == nil && damaged[name] == nil {
            logger.notice("a snapshot was deleted outside this region", metadata: ["snapshot": "\(name)"])
        }
        state.withLock { ($0.snapshots, $0.damagedSnapshots) = (found, damaged) }
        return found
    }

    /// The snapshots cached from the last read of the object store.
    func knownSnapshots() throws -> [String: Snapshot] {
        guard let known = state.withLock({ $0.snapshots }) else { throw unread }
        return known
    }

    var unread: RegionError {
        RegionError("\(store.address) has not answered yet", remedy: "see `borealis backup list`")
    }

    /// Starts a snapshot of a cluster's current state, unless any cluster has one of that name. Idempotent.
    ///
    /// - Parameter lsn: the volume's known durable LSN
    func ensureSnapshot(_ name: String, of cluster: ClusterRecord, atLeast lsn: LSN) throws {
        guard Snapshot.isName(name) else {
            throw RegionError(
                "invalid snapshot name `\(name)`",
                remedy: "use lower-case letters, digits and single hyphens, starting with a letter")
        }
        try cluster.checkIsFilled()
        guard try knownSnapshots()[name] == nil else { return }
        if let damage = state.withLock({ $0.damagedSnapshots[name] }) { throw damage }
        let new: SnapshotRequest? = state.withLock { state in
            let known = state.requests[name]
            // A failed snapshot is retried when it is requested again.
            if let known, known.trouble == nil { return nil }
            let request = SnapshotRequest(cluster: cluster, asked: known?.asked ?? Date(), failed: known?.failed)
            state.requests[name] = request
            return request
        }
        guard let new else { return }
        startThread("snapshot") { [self] in
            do { try makeSnapshot(name, new, atLeast: lsn) } catch {
                state.withLock { state in
                    guard state.requests[name]?.number == new.number else { return }
                    state.requests[name]?.trouble = "\(error)"
                    state.requests[name]?.failed = .now
                }
            }
        }
    }

    /// Call before giving a cluster another volume. The API retries a failed snapshot every few seconds, and would get
    /// the new volume's data.
    func checkNoSnapshotIsRetried(of cluster: String) throws {
        let recently = ContinuousClock.now - .seconds(30)
        let requests = state.withLock { $0.requests }
        guard let (name, _) = requests.first(where: { $1.cluster.id == cluster && $1.failed ?? recently > recently })
        else { return }
        throw RegionError(
            "the snapshot \(name) of \(cluster) has just failed, and a retry would get other data",
            remedy: "let it finish, or delete it and wait 30 s: see `borealis backup list`")
    }

    private func makeSnapshot(_ name: String, _ request: SnapshotRequest, atLeast lsn: LSN) throws {
        let (cluster, volume) = (request.cluster, request.cluster.volume)
        let point = try backUp(cluster, atLeast: lsn)
        defer { unpin(point.lsn, of: volume) }
        let note = try note(of: cluster).sealed(for: volume, setup.keyring)
        let snapshot = Snapshot(name: name, volume: volume, point: point, cluster: note)
        try listing.withLock { _ in
            // The snapshot may have been deleted by now.
            guard state.withLock({ $0.requests[name]?.number == request.number }) else { return }
            try save(snapshot, of: volume)
        }
    }

    /// Idempotent. The caller holds `listing`.
    private func save(_ snapshot: Snapshot, of volume: VolumeID) throws {
        let name = snapshot.name
        let other = try catalog.snapshot(name)
        if let other, other.volume != snapshot.volume {
            throw RegionError("another region has created a snapshot named \(name)", remedy: "choose another name")
        }
        let key = try snapshot.cluster.backupKey(of: volume, setup.keyring)
        do { if other == nil { try catalog.save(snapshot, signedBy: key) } } catch {
            // It may have been stored all the same. This pin outlasts a cleanup that does not know of it.
            _ = try? pin(snapshot.lsn, of: volume)
            throw error
        }
        state.withLock { state in
            state.snapshots?[name] = other ?? snapshot
            state.requests[name] = nil
        }
    }

    /// Creates a snapshot from another snapshot or a point in time, unless one of that name exists. Idempotent.
    ///
    /// - Parameters:
    ///   - masterKey: the key that seals the copy's data key; nil keeps the current one
    ///   - end: as for `origin`
    ///   - isAwaited: whether the client is still connected
    func copy(
        _ request: RestoreRequest, to name: String, under masterKey: String?, _ end: (ClusterRecord) -> LSN,
        isAwaited: () -> Bool
    ) throws {
        guard try knownSnapshots()[name] == nil else { return }
        let origin = try origin(of: request, end)
        let source = origin.source
        guard let volume = VolumeID(text: source.volume),
            let point = try authenticPoint(source.point, of: volume, origin.note)
        else {
            throw RegionError("the source's restore point no longer exists", remedy: "try again")
        }
        defer { unpin(source.point, of: volume) }
        var copy =
            origin.snapshot
            ?? Snapshot(name: name, volume: volume, point: point, moment: source.time, cluster: origin.note)
        copy.name = name
        copy.cluster = try origin.note.sealed(for: volume, setup.keyring, under: masterKey)
        try listing.withLock { [copy] _ in
            // A client that has given up may have deleted the copy by now.
            guard isAwaited() else { throw RegionError.disconnected }
            try save(copy, of: volume)
        }
    }

    func removeSnapshot(_ name: String) throws {
        try listing.withLock { _ in
            // A request fails if another region has taken its name. That region's snapshot is not meant.
            let own = state.withLock { $0.requests[name] }.map { "\($0.cluster.volume)" }
            if own == nil, let snapshot = try intactSnapshot(name), try !foreign(among: [snapshot]).isEmpty {
                throw RegionError(
                    "this region's key ring cannot open \(name), so another region may have created it",
                    remedy: "delete it there; only if no region needs it, remove snapshots/\(name).json from "
                        + "\(store.address)")
            }
            if try own == nil || catalog.snapshot(name)?.volume == own { try catalog.removeSnapshot(name) }
            state.withLock { state in
                state.snapshots?[name] = nil
                state.damagedSnapshots[name] = nil
                state.requests[name] = nil
            }
        }
    }

    private func intactSnapshot(_ name: String) throws -> Snapshot? {
        do { return try catalog.snapshot(name) } catch let error as ObjectStoreError where error.isDamage { return nil }
    }

    /// The names of the snapshots that are of unknown volumes, and that this region's key ring cannot open.
    func foreign(among snapshots: [Snapshot]) throws -> Set<String> {
        let known = Set(try setup.metadata.volumes().map(\.id))
        let lacking = setup.keyring.lackingMasterKeys(among: snapshots.map(\.cluster.dataKey))
        let found = snapshots.filter { snapshot in
            guard let volume = VolumeID(text: snapshot.volume), !known.contains(volume) else { return false }
            if lacking.contains(snapshot.cluster.dataKey) { return true }
            return (try? snapshot.cluster.plainDataKey(of: volume, setup.keyring)) == nil
        }
        return Set(found.map(\.name))
    }
}
