// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation

/// Backups: what can be restored, and snapshots. An object store that does not answer keeps nobody else waiting.
extension Reconciler {
    private static let snapshotInterval: Duration = .milliseconds(200)

    /// Until the task is cancelled.
    func watchBackups() async {
        while !Task.isCancelled {
            let seen = keeper.version
            await attempt("backups", "of all clusters") { try await self.followBackups() }
            let isBusy = keeper.state.snapshots.values.contains { $0.status != .available }
            await keeper.awaitChange(since: seen, for: isBusy ? Self.snapshotInterval : Self.idleInterval)
        }
    }

    /// What the data plane says is asked anew before each round of steps, so it is never older than the last step.
    private func followBackups() async throws {
        let found = try await plane.backups()
        let offers = offers
        let account = account
        try await keeper.update { $0.compare(with: found, offers, account) }
        for snapshot in keeper.state.snapshots.values.sorted(by: { $0.id < $1.id }) {
            let made = found.snapshots.first { $0.name == snapshot.planeID }
            await attempt("snapshot", snapshot.id) { try await self.step(snapshot, made) }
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

    /// Takes a snapshot one step further.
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
            // A cluster that is to go has its last data when its instances are gone.
            let state = keeper.state
            let cluster = state.clusters.values.first { $0.planeID == snapshot.cluster.planeID }
            if let cluster, cluster.status == .deleting {
                guard state.members(of: cluster.id).isEmpty else { return }
                guard cluster.isUnfilled != true else {
                    return try await keeper.update { $0.snapshots[snapshot.id] = nil }
                }
            }
            try await plane.ensureSnapshot(snapshot.planeID, of: snapshot.cluster.planeID)
            crash.pass("snapshot-wanted")
            if let reason = found?.reason {
                throw ControlError("the data plane has not made it: \(reason)", remedy: "see `borealis backup list`")
            }
        case .deleting:
            if found.map(snapshot.isMeant) ?? true { try await plane.removeSnapshot(snapshot.planeID) }
            crash.pass("snapshot-removed")
            try await keeper.update { $0.snapshots[snapshot.id] = nil }
        default: break
        }
    }

    private func settle(_ snapshot: SnapshotRecord, _ found: ObservedBackups.Snapshot) async throws {
        let account = account
        try await keeper.update { state in
            // A request may have come in between: it decides.
            guard var record = state.snapshots[snapshot.id], record.status == .creating else { return }
            record.status = .available
            record.created = Timestamp(found.time)
            state.snapshots[record.id] = record
            state.note(.snapshotCreated, snapshot: record, account: account, now: .now)
        }
    }
}

extension DesiredState {
    /// Takes over up to when clusters can be restored, and which snapshots `borealis backup` has made and deleted.
    fileprivate mutating func compare(with found: ObservedBackups, _ offers: [EngineOffer], _ account: Account) {
        for cluster in clusters.values {
            noteBacktrackWindow(of: cluster.id, from: found.backtrackFrom[cluster.planeID], account)
        }
        for cluster in clusters.values where cluster.hasLastBackup != true {
            // A region that has just started does not know yet.
            if let window = found.windows[cluster.planeID] { clusters[cluster.id]?.restorable = window }
        }
        for backup in retainedBackups.values where backup.window == nil { retainedBackups[backup.id] = nil }
        let known = Set(snapshots.values.map(\.planeID)).union(snapshots.keys)
        for snapshot in found.snapshots where snapshot.isAvailable && !known.contains(snapshot.name) {
            guard let offer = offers.first(where: { $0.kind == snapshot.engine }) else { continue }
            snapshots[snapshot.name] = record(of: snapshot, offer)
        }
        let names = Set(found.snapshots.map(\.name))
        for snapshot in snapshots.values where snapshot.status == .available && !names.contains(snapshot.planeID) {
            snapshots[snapshot.id] = nil
        }
    }

    /// Of a snapshot that nobody asked for here, of a cluster that may be gone.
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
