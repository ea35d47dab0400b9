// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Engines
internal import Foundation
internal import Logging
internal import NetworkModel

/// Creating, configuring, stopping and deleting clusters.
extension Reconciler {
    private static let stoppedSecondsMax: Int64 = 7 * 86400
    /// The maximum number of clusters waiting for backups at once. Each holds one of the region's connections, which
    /// other calls also need.
    private static let restoringMax = 8

    /// Sends the data plane those of a cluster's settings that have changed.
    private func tellSettings(
        of cluster: ClusterRecord, _ members: [InstanceRecord], _ found: ObservedCluster?
    ) async throws {
        if let found {
            let allowed = keeper.state.allowedClients(of: cluster.securityGroups, at: found.port)
            if found.allowed != allowed { try await plane.setAllowed(allowed, of: cluster.planeID) }
            // The record may be an older copy, from before they were enabled.
            if cluster.hasTokenLogins != nil || found.hasTokenLogins { try await tellLogins(of: cluster) }
            let apiName: String? = cluster.id == cluster.planeID ? nil : cluster.id
            if found.apiName != apiName { try await plane.setAPIName(apiName, of: cluster.planeID) }
        } else {
            toldLogins.removeValue(forKey: cluster.planeID)
        }
        guard found != nil, ![.creating, .deleting].contains(cluster.status) else { return }
        // A paused member of a global cluster could neither serve replication nor learn of a role change.
        let pauseSeconds = cluster.globalCluster == nil ? cluster.pauseSeconds(with: members) : 0
        if cluster.appliedPauseSeconds ?? 0 != pauseSeconds {
            try await plane.setPause(after: pauseSeconds, of: cluster.planeID)
            try await keeper.update { $0.clusters[cluster.id]?.appliedPauseSeconds = pauseSeconds }
        }
        if cluster.appliedBacktrackWindow != cluster.backtrackWindow {
            try await plane.setBacktrack(window: cluster.backtrackWindow ?? 0, of: cluster.planeID)
            try await keeper.update { $0.clusters[cluster.id]?.appliedBacktrackWindow = cluster.backtrackWindow }
        }
    }

    private func tellBackupDays(of cluster: ClusterRecord) async throws {
        guard cluster.appliedBackupDays ?? 1 != cluster.backupRetentionDays else { return }
        try await plane.setBackupDays(cluster.backupRetentionDays, of: cluster.planeID)
        try await keeper.update { $0.clusters[cluster.id]?.appliedBackupDays = cluster.backupRetentionDays }
    }

    func step(cluster id: String, _ observed: Observation) async throws {
        let state = keeper.state
        guard let cluster = state.clusters[id] else { return }
        let members = state.members(of: id)
        let found = observed[cluster.planeID]
        let isLeftDown = observed.clustersLeftDown.contains(cluster.planeID)
        if isLeftDown, cluster.status == .available, toldLeftDown.insert(cluster.planeID).inserted {
            try await noteTrouble(.leftDown, of: cluster)
        }
        // Also while it is down or being deleted, because its backups are kept for this long.
        if found != nil || isLeftDown, cluster.status != .creating { try await tellBackupDays(of: cluster) }
        try await tellSettings(of: cluster, members, found)
        try await followActivity(of: cluster, members)
        let isSecondary = keeper.state.isSecondary(cluster, in: account.region)
        func hasStarted(_ member: InstanceRecord) -> Bool {
            [.available, .incompatibleParameters].contains(member.status) || state.isLostReader(member, of: cluster)
        }
        switch cluster.status {
        case .creating where cluster.origin != nil: createAside(cluster)
        // `GlobalReconciler` creates a secondary cluster from its primary.
        case .creating where isSecondary: break
        case .creating: try await create(cluster)
        case .deleting where !members.isEmpty || restoring.contains(cluster.id) || keeper.state.isInUse(cluster): break
        case .deleting where cluster.lacksLastBackup: try await retainBackups(of: cluster)
        case .deleting: try await remove(cluster)
        case .stopping where members.allSatisfy { $0.status == .stopped }:
            try await settle(cluster, .stopped, .clusterStopped) {
                $0.automaticRestart = Timestamp(seconds: Timestamp.now.forExpiry.seconds + Self.stoppedSecondsMax)
            }
        case .starting where members.allSatisfy(hasStarted):
            try await settle(cluster, .available, .clusterStarted) { $0.automaticRestart = nil }
        case .stopped where cluster.isLocked != true && cluster.automaticRestart.map { $0 < .now.forExpiry } == true:
            if offers.offer(for: cluster) != nil { try await startByItself(cluster) }
        // A secondary cluster's users come from the primary.
        case .available where isSecondary, .resettingMasterCredentials where isSecondary:
            guard cluster.password != nil || cluster.status != .available else { break }
            logger.warning("a failover has cancelled a change of password", metadata: ["cluster": "\(cluster.id)"])
            try await dropPassword(of: cluster)
        // The change goes on. But that status refuses snapshots, failovers, and another password.
        case .resettingMasterCredentials where cluster.isPasswordOverdue: try await settle(cluster, .available)
        case .resettingMasterCredentials,
            .available where cluster.isPasswordAsked:
            try await resetPassword(of: cluster, members, found)
        case .available where cluster.password != nil: try await changePassword(of: cluster, members, found)
        case .available where keeper.state.isRotationDue(of: cluster): try await rotatePassword(of: cluster)
        case .modifying, .renaming: try await settle(cluster, .available)
        case .failingOver where members.contains { isWriter($0, cluster) && holdsUpFailover($0, cluster, found) }:
            try await settle(cluster, .available, .failoverFailed) { $0.failoverWish = nil }
        case .failingOver: try await failOver(cluster, found)
        case .backtracking: try await goBack(cluster, found)
        case .upgrading: try await upgrade(cluster, found)
        case .available, .stopped, .stopping, .starting, .rebooting, .incompatibleParameters: break
        }
    }

    /// Sends the token logins to the data plane whenever users, keys or policies have changed.
    private func tellLogins(of cluster: ClusterRecord) async throws {
        let logins = cluster.hasTokenLogins == true ? callers.logins(at: cluster.resourceID) : nil
        if let told = toldLogins[cluster.planeID], told == logins { return }
        // A call that fails may still take effect.
        toldLogins.removeValue(forKey: cluster.planeID)
        try await plane.setLogins(logins, of: cluster.planeID)
        toldLogins.updateValue(logins, forKey: cluster.planeID)
    }

    /// Creates a cluster from backups in a background task, since that can take as long as a backup.
    private func createAside(_ cluster: ClusterRecord) {
        guard restoring.count < Self.restoringMax, restoring.insert(cluster.id).inserted else { return }
        Task {
            await attempt("backup for cluster", cluster.id) {
                do { try await self.create(cluster) } catch {
                    try await self.noteTrouble(.restoreFailed("\(error)"), of: cluster)
                    throw error
                }
            }
            restoring.remove(cluster.id)
        }
    }

    func noteTrouble(_ event: EventKind, of cluster: ClusterRecord) async throws {
        try await keeper.update { $0.noteTrouble(event, cluster: cluster, account: account) }
    }

    private func create(_ cluster: ClusterRecord) async throws {
        // Restored data has its source's old password. A pending one is set by the first writer.
        let first = cluster.origin == nil ? cluster.password : nil
        let password = try first.map { try secrets.open($0, context: cluster.resourceID) }
        guard password != nil || cluster.origin != nil else {
            throw ControlError("the record of \(cluster.id) lacks a password", remedy: "delete the cluster")
        }
        let spec = ClusterSpec(
            id: cluster.planeID, engine: cluster.engine, port: cluster.port, masterUsername: cluster.masterUsername,
            password: password, backupDays: cluster.backupRetentionDays,
            allowed: keeper.state.allowedClients(of: cluster.securityGroups, at: cluster.port),
            masterKey: cluster.masterKey, origin: cluster.origin, majorVersion: cluster.majorNumber,
            asked: cluster.created.date)
        let host = try await plane.ensureCluster(spec)
        crash.pass("cluster-known")
        try await settle(cluster, .available, .clusterCreated) {
            $0.host = host
            if first != nil { $0.password = nil }
            $0.appliedBackupDays = cluster.backupRetentionDays
        }
    }

    private func retainBackups(of cluster: ClusterRecord) async throws {
        let window = try await plane.retainBackups(of: cluster.planeID)
        crash.pass("backups-retained")
        try await settle(cluster, .deleting) {
            if let window { $0.restorable = window }
            $0.hasLastBackup = true
        }
    }

    private func remove(_ cluster: ClusterRecord) async throws {
        try await plane.removeCluster(cluster.planeID, keepsBackups: cluster.keepsBackups == true)
        crash.pass("cluster-removed")
        try await forget(cluster)
    }

    func forget(_ cluster: ClusterRecord) async throws {
        try await keeper.update { state in
            guard let last = state.clusters.removeValue(forKey: cluster.id) else { return }
            for member in state.members(of: cluster.id) { state.instances[member.id] = nil }
            // Before the last backup, the window may be that of a newer cluster.
            if last.hasLastBackup == true, last.restorable != nil {
                state.retainedBackups[last.resourceID] = RetainedBackupRecord(cluster: last)
            }
            state.note(.targetClusterRemoved(cluster.id), proxiesOf: cluster, account: account)
            state.backtracks = state.backtracks.filter { $0.value.cluster != cluster.resourceID }
            for proxy in state.proxies.values where proxy.target == .cluster(cluster.resourceID) {
                state.proxies[proxy.id]?.target = nil
            }
            state.note(.clusterDeleted, cluster: cluster, account: account)
        }
    }

    func settle(
        _ cluster: ClusterRecord, _ status: ResourceStatus, _ event: EventKind? = nil,
        change: @Sendable (inout ClusterRecord) -> Void = { _ in }
    ) async throws {
        try await keeper.update { state in
            // A concurrent API request takes precedence.
            guard var record = state.clusters[cluster.id], record.status == cluster.status else { return }
            record.status = status
            change(&record)
            if record.password == nil { record.passwordAsked = nil }
            state.clusters[cluster.id] = record
            if record.password == nil { state.publishPassword(of: record) }
            if let event { state.note(event, cluster: record, account: account) }
        }
    }

    /// Starts a cluster that has been stopped for the maximum time. Its status and its members change in one
    /// transaction, because nothing would start the members of a cluster that is already `starting`.
    private func startByItself(_ cluster: ClusterRecord) async throws {
        try await keeper.update { state in
            // A concurrent API request takes precedence.
            guard var record = state.clusters[cluster.id], record.status == .stopped else { return }
            record.status = .starting
            state.clusters[record.id] = record
            state.start(membersOf: record.id)
            state.note(.clusterStartedByItself, cluster: record, account: account)
        }
    }

    func session(_ cluster: ClusterRecord, _ found: ObservedCluster.Instance) -> EngineSession? {
        guard found.isAvailable, let offer = offers.offer(for: cluster) else { return nil }
        return EngineSession(found, offer: offer, plane: plane)
    }
}

extension DesiredState {
    mutating func start(membersOf cluster: String) {
        for member in members(of: cluster) where member.status == .stopped {
            instances[member.id]?.status = .starting
            instances[member.id]?.generation += 1
        }
    }
}
