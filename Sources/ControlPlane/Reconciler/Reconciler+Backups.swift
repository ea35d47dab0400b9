// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation

/// Restore windows and snapshots. They have their own loop, so an unresponsive object store blocks nothing else.
extension Reconciler {
    private static let snapshotInterval: Duration = .milliseconds(200)

    /// Runs until the task is cancelled.
    func watchBackups() async {
        while !Task.isCancelled {
            let seen = keeper.version
            await attempt("backups", "of all clusters") { try await self.followBackups() }
            let isBusy = keeper.state.snapshots.values.contains { $0.status != .available }
            await keeper.awaitChange(since: seen, for: isBusy ? Self.snapshotInterval : Self.idleInterval)
        }
    }

    /// Queries the data plane before each round of steps, so the observation is never older than the last step.
    private func followBackups() async throws {
        let found = try await plane.backups()
        let offers = offers
        try await keeper.update { $0.mirror(found, offers, account) }
        for snapshot in keeper.state.snapshots.values.sorted(by: { $0.id < $1.id }) {
            if snapshot.status == .creating, found.damagedSnapshots.contains(snapshot.planeID) {
                try await keeper.update { $0.snapshots[snapshot.id]?.takeAnotherName() }
                continue
            }
            let made = found.snapshots.first { $0.name == snapshot.planeID }
            let cluster = snapshot.status == .creating ? keeper.state.cluster(inPlane: snapshot.cluster.planeID) : nil
            await attempt("snapshot", snapshot.id, creatingIn: cluster?.id) { try await self.step(snapshot, made) }
        }
        for backup in keeper.state.retainedBackups.values.sorted(by: { $0.id < $1.id }) where backup.isDeleted == true {
            await attempt("retained backup", backup.id) { try await self.remove(backup) }
        }
    }

    private func remove(_ backup: RetainedBackupRecord) async throws {
        if let volume = backup.cluster.restorable?.volume { try await plane.removeBackups(of: volume) }
        crash.pass("backups-removed")
        try await keeper.update { $0.retainedBackups[backup.id] = nil }
    }

    /// Advances a snapshot by one step.
    private func step(_ snapshot: SnapshotRecord, _ found: ObservedBackups.Snapshot?) async throws {
        switch snapshot.status {
        case .creating:
            if let found, !snapshot.isMeant(by: found) {
                try await keeper.update { $0.snapshots[snapshot.id]?.takeAnotherName() }
                return
            }
            if let found, found.isAvailable { return try await settle(snapshot, found) }
            if let origin = snapshot.origin {
                return try await plane.copySnapshot(
                    origin, to: snapshot.planeID, under: snapshot.cluster.masterKey)
            }
            // The data of a cluster being deleted is final only once its instances are gone.
            let state = keeper.state
            let cluster = state.cluster(inPlane: snapshot.cluster.planeID)
            if let cluster, cluster.status == .deleting {
                guard state.members(of: cluster.id).isEmpty else { return }
                guard cluster.isUnfilled != true || cluster.hasFormerData == true else {
                    return try await keeper.update { $0.snapshots[snapshot.id] = nil }
                }
            }
            try await plane.ensureSnapshot(snapshot.planeID, of: snapshot.cluster.planeID)
            crash.pass("snapshot-wanted")
            if let reason = found?.reason {
                throw ControlError("cannot create the snapshot: \(reason)", remedy: "see `borealis backup list`")
            }
        case .deleting:
            if found.map(snapshot.isMeant) ?? true { try await plane.removeSnapshot(snapshot.planeID) }
            crash.pass("snapshot-removed")
            try await keeper.update { $0.snapshots[snapshot.id] = nil }
        default: break
        }
    }

    private func settle(_ snapshot: SnapshotRecord, _ found: ObservedBackups.Snapshot) async throws {
        try await keeper.update { state in
            // A concurrent API request takes precedence.
            guard var record = state.snapshots[snapshot.id], record.status == .creating else { return }
            record.status = .available
            record.created = Timestamp(found.time)
            state.snapshots[record.id] = record
            state.note(.snapshotCreated, snapshot: record, account: account)
        }
    }
}

extension SnapshotRecord {
    /// Whether `borealis backup` has deleted or replaced the snapshot, or the source of a copy that is not made yet.
    ///
    /// - Parameter named: the snapshots in `found`, by name
    fileprivate func isGone(from found: ObservedBackups, _ named: [String: [ObservedBackups.Snapshot]]) -> Bool {
        func isContained(in name: String) -> Bool {
            found.damagedSnapshots.contains(name)
                || named[name, default: []].contains { isMeant(by: $0) && Timestamp($0.time) == created }
        }
        switch (status, origin) {
        case (.available, _): return !isContained(in: planeID)
        case (.creating, .snapshot(let source)): return !isContained(in: planeID) && !isContained(in: source)
        default: return false
        }
    }
}

extension DesiredState {
    /// Imports the clusters' restore windows, and the snapshots that `borealis backup` has created or deleted.
    fileprivate mutating func mirror(_ found: ObservedBackups, _ offers: [EngineOffer], _ account: Account) {
        for cluster in clusters.values {
            noteBacktrackWindow(of: cluster.id, from: found.backtrackFrom[cluster.planeID], account)
        }
        for cluster in clusters.values where cluster.hasLastBackup != true {
            // A region that has just started reports no window yet, so keep the old one.
            if let window = found.windows[cluster.planeID] { clusters[cluster.id]?.restorable = window }
        }
        for backup in retainedBackups.values where backup.window == nil { retainedBackups[backup.id] = nil }
        let named = Dictionary(grouping: found.snapshots, by: \.name)
        for snapshot in snapshots.values where snapshot.isGone(from: found, named) { snapshots[snapshot.id] = nil }
        let known = Set(snapshots.values.map(\.planeID)).union(snapshots.keys)
        for snapshot in found.snapshots where snapshot.isAvailable && !known.contains(snapshot.name) {
            guard let offer = offers.offer(snapshot.engine, snapshot.majorVersion) else { continue }
            snapshots[snapshot.name] = record(of: snapshot, offer)
        }
        for snapshot in snapshots.values where snapshot.status == .available || snapshot.wasAvailable == true {
            let isForeign = named[snapshot.planeID, default: []].contains { $0.isForeign && snapshot.isMeant(by: $0) }
            snapshots[snapshot.id]?.isForeign = isForeign ? true : nil
            // A deletion that was accepted before this was known would never end.
            if isForeign { snapshots[snapshot.id]?.status = .available }
        }
    }

    /// Builds the record of a snapshot created outside the API. Its cluster may no longer exist.
    private func record(of snapshot: ObservedBackups.Snapshot, _ offer: EngineOffer) -> SnapshotRecord {
        let created = Timestamp(snapshot.time)
        var other = ClusterRecord(id: snapshot.cluster, planeID: snapshot.cluster, offer: offer, port: snapshot.port)
        other.masterUsername = snapshot.masterUsername
        other.masterKey = snapshot.masterKey
        other.created = created
        let all = clusters.values + retainedBackups.values.map(\.cluster)
        let known = all.first { $0.restorable?.volume == snapshot.volume }
        var record = SnapshotRecord(id: snapshot.name, of: known ?? other, created: created, tags: [])
        record.status = .available
        return record
    }
}
