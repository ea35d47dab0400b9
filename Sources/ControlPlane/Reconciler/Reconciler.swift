// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Engines
internal import Foundation
package import Logging
internal import NetworkModel

/// Drives the data plane to the desired state.
///
/// A pass observes the data plane, takes the next step for every unsettled resource, and records the result. Every step
/// is idempotent and is recorded only after it succeeds, so the control plane can crash anywhere and resume: at worst
/// it repeats one step. No step waits for an engine; the next pass checks again. Work that waits for backups runs
/// concurrently with the passes.
package actor Reconciler {
    private static let busyInterval: Duration = .milliseconds(50)
    /// The polling interval when there is nothing to do.
    static let idleInterval: Duration = .seconds(1)
    /// A failed step backs off for 100 ms, doubling with each failure up to this limit.
    private static let restMax: Duration = .seconds(5)
    private static let stoppedSecondsMax: Int64 = 7 * 86400
    /// The maximum number of clusters waiting for backups at once. Each holds one of the region's connections, which
    /// other calls also need.
    private static let waitingMax = 8

    let keeper: StateKeeper
    let plane: any DataPlane
    let offers: [EngineOffer]
    let secrets: SecretBox
    let account: Account
    let callers: Callers
    let crash: CrashPoint
    private let logger: Logger
    var failingSince: [String: Timestamp] = [:]
    /// Steps whose last attempt failed, with the length and end of their backoff and the error.
    private var resting: [String: (time: Duration, end: ContinuousClock.Instant, error: String)] = [:]
    var catalogsFailed: Set<String> = []
    /// Clusters that are being created from a backup.
    private var waiting: Set<String> = []
    /// The ids of backtracks and upgrades whose data plane call is in flight.
    var exchanging: Set<String> = []
    /// Proxy endpoints whose network address has been recorded. The address changes only when the region restarts,
    /// which restarts this process too.
    var addressed: Set<String> = []
    /// The token logins that this process last sent to the data plane, by the cluster's data plane name.
    private var toldLogins: [String: TokenLogins?] = [:]
    /// When each reader being deleted was last checked for running statements, by name.
    var looked: [String: ContinuousClock.Instant] = [:]

    package init(
        keeper: StateKeeper, plane: any DataPlane, offers: [EngineOffer], secrets: SecretBox, account: Account,
        callers: Callers, crash: CrashPoint, logger: Logger
    ) {
        self.keeper = keeper
        self.plane = plane
        self.offers = offers
        self.secrets = secrets
        self.account = account
        self.callers = callers
        self.crash = crash
        self.logger = logger
    }

    /// Runs until the task is cancelled.
    ///
    /// A pass involves every process of the region, and an engine can take minutes to start. So while the state does not
    /// change, passes slow down to the idle rate.
    package func run() async {
        async let backups: Void = watchBackups()
        var (seen, changed) = (keeper.version, ContinuousClock.now)
        while !Task.isCancelled {
            if keeper.version != seen { (seen, changed) = (keeper.version, .now) }
            do { try await pass() } catch {
                logger.warning("the control plane cannot reach the region", metadata: ["error": "\(error)"])
                try? await Task.sleep(for: Self.idleInterval)
                continue
            }
            if isBusy || keeper.version != seen {
                try? await Task.sleep(for: Self.busyInterval)
                await keeper.awaitChange(since: seen, for: min(changed.duration(to: .now) / 8, Self.idleInterval))
            } else {
                await keeper.awaitChange(since: seen, for: Self.idleInterval)
            }
        }
        await backups
    }

    /// Whether something is under way.
    private var isBusy: Bool {
        let state = keeper.state
        if state.endpoints.values.contains(where: { !$0.status.isSettled }) { return true }
        if state.proxies.values.contains(where: { !$0.isSettled }) { return true }
        if state.proxyEndpoints.values.contains(where: { !$0.status.isSettled }) { return true }
        // These clusters can only wait, possibly for hours. The state changes when the backup is ready.
        let idle = Set(state.clusters.values.filter { waitsForBackup($0, in: state) }.map(\.id))
        return state.clusters.values.contains { !$0.status.isSettled && !idle.contains($0.id) }
            || state.instances.values.contains {
                !$0.status.isSettled && $0.status != .incompatibleParameters && !idle.contains($0.cluster)
            }
    }

    private func waitsForBackup(_ cluster: ClusterRecord, in state: DesiredState) -> Bool {
        switch cluster.status {
        case .creating: cluster.origin != nil || state.isSecondary(cluster, in: account.region)
        case .backtracking: state.backtrack(of: cluster).map { $0.from == nil } ?? false
        case .deleting:
            state.members(of: cluster.id).isEmpty
                && (waiting.contains(cluster.id) || state.isInUse(cluster) || cluster.lacksLastBackup)
        default: false
        }
    }

    private func pass() async throws {
        let observed = try await plane.observe()
        try await forgetReplaced(observed)
        try await adopt(observed)
        for found in observed { await attempt("observed cluster", found.id) { try await self.follow(found) } }
        let now = Timestamp.now.forExpiry
        // Each step loads its own records, because the API may change them while an earlier step waits.
        for id in keeper.state.clusters.keys.sorted() {
            await attempt("cluster", id) { try await self.step(cluster: id, observed) }
        }
        // Oldest first: the first instance of a cluster to reach the data plane becomes the writer.
        for id in keeper.state.instances.values.sorted(by: { $0.isOlder(than: $1) }).map(\.id) {
            await attempt("instance", id) { try await self.step(instance: id, observed) }
        }
        for id in keeper.state.endpoints.keys.sorted() {
            await attempt("endpoint", id) { try await self.step(endpoint: id, observed) }
        }
        for id in keeper.state.proxies.keys.sorted() {
            await attempt("proxy", id) { try await self.step(proxy: id, observed) }
        }
        if keeper.state.events.values.contains(where: { $0.date.seconds < now.seconds - DesiredState.eventSeconds }) {
            try await keeper.update { $0.dropOldEvents(now: now) }
        }
    }

    /// Runs a step, unless it is backing off after a failure.
    func attempt(_ kind: String, _ id: String, _ body: () async throws -> Void) async {
        let step = "\(kind) \(id)"
        if let rest = resting[step], ContinuousClock.now < rest.end { return }
        do {
            try await body()
            resting[step] = nil
        } catch {
            let last = resting[step]
            let time = min(Self.restMax, (last?.time ?? Self.busyInterval) * 2)
            resting[step] = (time: time, end: ContinuousClock.now + time, error: "\(error)")
            // Log a repeated error only once: an object store may be down for days.
            guard last?.error != "\(error)" else { return }
            logger.warning(
                "a reconciliation step failed; retrying",
                metadata: ["kind": "\(kind)", "id": "\(id)", "error": "\(error)"])
        }
    }

    // MARK: - Adopting existing clusters

    /// Ends the deletions of clusters whose name a newer one has taken, as when the state is an older copy.
    private func forgetReplaced(_ observed: [ObservedCluster]) async throws {
        for cluster in keeper.state.clusters.values where cluster.status == .deleting {
            let current = observed.first { $0.id == cluster.planeID }?.incarnation
            if let current, let meant = cluster.incarnation, current != meant { try await forget(cluster) }
        }
    }

    /// Creates records for clusters that were created outside the API, by `borealis up`.
    private func adopt(_ observed: [ObservedCluster]) async throws {
        let known = Set(keeper.state.clusters.values.map(\.planeID))
        for found in observed where !known.contains(found.id) {
            guard let offer = offers.offer(found.engine, found.majorVersion) else { continue }
            let records = Self.records(of: found, offer, account)
            try await keeper.update { state in
                // Renamed resources may have these names in the API.
                guard state.clusters[records.0.id] == nil, records.1.allSatisfy({ state.instances[$0.id] == nil })
                else { return }
                state.clusters[records.0.id] = records.0
                for instance in records.1 { state.instances[instance.id] = instance }
            }
        }
    }

    private static func records(
        of found: ObservedCluster, _ offer: EngineOffer, _ account: Account
    ) -> (ClusterRecord, [InstanceRecord]) {
        var cluster = ClusterRecord(id: found.id, planeID: found.id, offer: offer, port: found.port)
        cluster.host = found.endpoint(.writer)?.host ?? found.host
        cluster.readerHost = found.endpoint(.reader)?.host
        cluster.writer = found.writerID
        cluster.failover = found.failover.map { .init(number: $0.number, isComplete: $0.isComplete) }
        cluster.masterUsername = found.masterUsername
        cluster.status = .available
        cluster.isDatabaseMade = true
        return (cluster, found.instanceIDs.map { record(of: $0, found, cluster, offer, account) })
    }

    /// Builds the record of an instance created outside the API. Its engine keeps its original settings.
    static func record(
        of id: String, _ found: ObservedCluster, _ cluster: ClusterRecord, _ offer: EngineOffer, _ account: Account
    ) -> InstanceRecord {
        var instance = InstanceRecord(
            id: id, planeID: id, cluster: cluster.id, instanceClass: "db.t4g.medium", offer: offer, account: account)
        instance.generation = 0
        if let running = found.instance(id) {
            if let name = running.instanceClass, InstanceClass.named(name) != nil { instance.instanceClass = name }
            instance.zone = account.zone(running.zone) ?? instance.zone
            instance.promotionTier = running.promotionTier
            instance.host = running.host.isEmpty ? nil : running.host
            instance.port = running.port
        }
        instance.status = found.serves(id) ? .available : .creating
        instance.applied = InstanceRecord.Applied(
            settings: [:], clusterGroup: cluster.parameterGroup, instanceGroup: instance.parameterGroup, generation: 0)
        return instance
    }

    // MARK: - Clusters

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
        guard found != nil, cluster.status != .creating else { return }
        // Also during deletion, because retained backups are kept for this long.
        if cluster.appliedBackupDays ?? 1 != cluster.backupRetentionDays {
            try await plane.setBackupDays(cluster.backupRetentionDays, of: cluster.planeID)
            try await keeper.update { $0.clusters[cluster.id]?.appliedBackupDays = cluster.backupRetentionDays }
        }
        guard cluster.status != .deleting else { return }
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

    private func step(cluster id: String, _ observed: [ObservedCluster]) async throws {
        let state = keeper.state
        guard let cluster = state.clusters[id] else { return }
        let members = state.members(of: id)
        let found = observed.first { $0.id == cluster.planeID }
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
        case .deleting where !members.isEmpty || waiting.contains(cluster.id) || keeper.state.isInUse(cluster): break
        case .deleting where cluster.lacksLastBackup: try await retainBackups(of: cluster)
        case .deleting: try await remove(cluster)
        case .stopping where members.allSatisfy { $0.status == .stopped }:
            try await settle(cluster, .stopped, .clusterStopped) {
                $0.automaticRestart = Timestamp(seconds: Timestamp.now.seconds + Self.stoppedSecondsMax)
            }
        case .starting where members.allSatisfy(hasStarted):
            try await settle(cluster, .available, .clusterStarted) { $0.automaticRestart = nil }
        case .stopped where cluster.isLocked != true && cluster.automaticRestart.map { $0 < .now } == true:
            try await startByItself(cluster)
        // A secondary cluster's users come from the primary.
        case .available where isSecondary, .resettingMasterCredentials where isSecondary:
            guard cluster.password != nil || cluster.status != .available else { break }
            logger.warning("a failover has cancelled a change of password", metadata: ["cluster": "\(cluster.id)"])
            try await dropPassword(of: cluster)
        case .resettingMasterCredentials: try await resetPassword(of: cluster, members, found)
        case .available where cluster.password != nil: try await changePassword(of: cluster, members, found, nil)
        case .available where keeper.state.isRotationDue(of: cluster): try await rotatePassword(of: cluster)
        case .modifying, .renaming: try await settle(cluster, .available, nil) { _ in }
        // The failover cannot complete until the user fixes the writer's parameters, so allow modifications again.
        case .failingOver where members.contains { isWriter($0, cluster) && $0.status == .incompatibleParameters }:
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
        guard waiting.count < Self.waitingMax, waiting.insert(cluster.id).inserted else { return }
        Task {
            await attempt("backup for cluster", cluster.id) {
                do { try await self.create(cluster) } catch {
                    try await self.noteTrouble(.restoreFailed("\(error)"), of: cluster)
                    throw error
                }
            }
            waiting.remove(cluster.id)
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
        try await settle(cluster, .deleting, nil) {
            if let window { $0.restorable = window }
            $0.hasLastBackup = true
        }
    }

    private func remove(_ cluster: ClusterRecord) async throws {
        try await plane.removeCluster(cluster.planeID, keepsBackups: cluster.keepsBackups == true)
        crash.pass("cluster-removed")
        try await forget(cluster)
    }

    private func forget(_ cluster: ClusterRecord) async throws {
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
        _ cluster: ClusterRecord, _ status: ResourceStatus, _ event: EventKind?,
        _ change: @Sendable (inout ClusterRecord) -> Void
    ) async throws {
        try await keeper.update { state in
            // A concurrent API request takes precedence.
            guard var record = state.clusters[cluster.id], record.status == cluster.status else { return }
            record.status = status
            change(&record)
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
        return EngineSession(found, offer: offer)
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
