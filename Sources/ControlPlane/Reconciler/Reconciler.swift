// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Engines
internal import Foundation
package import Logging
internal import NetworkModel

/// Drives what runs to what was asked for.
///
/// A pass looks at what there is, takes the next step of everything that is not settled, and notes what was reached. Every
/// step can be repeated, and a step's success is noted only after it, so a control plane that dies anywhere goes on where
/// it was: at worst it takes one step twice. No step waits for an engine; the next pass looks again. What waits for backups goes on
/// beside the passes.
package actor Reconciler {
    private static let busyInterval: Duration = .milliseconds(50)
    /// Without anything to do, what runs is looked at this often.
    static let idleInterval: Duration = .seconds(1)
    /// A step that fails rests for 100 ms, and twice as long each time, but never longer than this.
    private static let restMax: Duration = .seconds(5)
    /// An engine that keeps ending for this long has parameters that it does not take.
    private static let failingSecondsMax: Int64 = 20
    private static let stoppedSecondsMax: Int64 = 7 * 86400
    /// Statements that run on a PostgreSQL reader may go on for so long after its deletion was asked for, as at AWS.
    private static let graceSecondsMax: Int64 = 180
    private static let graceInterval: Duration = .milliseconds(500)
    /// So many clusters wait for backups at once: each keeps one of the region's connections, of which others need some as well.
    private static let waitingMax = 8
    /// Why a cluster cannot be restored is among its events once in so long.
    private static let troubleSeconds: Int64 = 600

    let keeper: StateKeeper
    let plane: any DataPlane
    let offers: [EngineOffer]
    let secrets: SecretBox
    let account: Account
    let callers: Callers
    let crash: CrashPoint
    private let logger: Logger
    private var failingSince: [String: Timestamp] = [:]
    /// Steps that failed when they were taken last: for how long each rests, until when, and why.
    private var resting: [String: (time: Duration, end: ContinuousClock.Instant, error: String)] = [:]
    private var catalogsFailed: Set<String> = []
    /// Clusters that are being made of a backup.
    private var waiting: Set<String> = []
    /// What tells the data plane that clusters go back, of those that it is being told.
    var goingBack: Set<String> = []
    /// Endpoints of proxies whose address for other machines is noted: it changes only with a start of the region, and so of this process.
    var addressed: Set<String> = []
    /// Who logs in with tokens, as the data plane was told by this process, by its names of clusters.
    private var toldLogins: [String: TokenLogins?] = [:]
    /// When a reader that is to go was last looked at, by name.
    private var looked: [String: ContinuousClock.Instant] = [:]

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

    /// Until the task is cancelled.
    package func run() async {
        async let backups: Void = watchBackups()
        while !Task.isCancelled {
            let seen = keeper.version
            do { try await pass() } catch {
                logger.warning("the region does not answer the control plane", metadata: ["error": "\(error)"])
                try? await Task.sleep(for: Self.idleInterval)
                continue
            }
            if isBusy || keeper.version != seen {
                try? await Task.sleep(for: Self.busyInterval)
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
        if state.proxies.values.contains(where: { !$0.status.isSettled }) { return true }
        if state.proxyEndpoints.values.contains(where: { !$0.status.isSettled }) { return true }
        // For those there is nothing to do but wait, maybe for hours: the state changes when the backup is there.
        let idle = Set(state.clusters.values.filter { waitsForBackup($0, in: state) }.map(\.id))
        return state.clusters.values.contains { !$0.status.isSettled && !idle.contains($0.id) }
            || state.instances.values.contains {
                !$0.status.isSettled && $0.status != .incompatibleParameters && !idle.contains($0.cluster)
            }
    }

    private func waitsForBackup(_ cluster: ClusterRecord, in state: DesiredState) -> Bool {
        switch cluster.status {
        case .creating: cluster.origin != nil || state.isSecondary(cluster, in: account.region)
        case .backtracking: state.backtrack(of: cluster).map { $0.volume == nil } ?? false
        case .deleting:
            state.members(of: cluster.id).isEmpty
                && (waiting.contains(cluster.id) || state.isInUse(cluster) || cluster.lacksLastBackup)
        default: false
        }
    }

    private func pass() async throws {
        let observed = try await plane.observe()
        try await adopt(observed)
        for found in observed { await attempt("observed cluster", found.id) { try await self.follow(found) } }
        let now = Timestamp.now
        for cluster in keeper.state.clusters.values.sorted(by: { $0.id < $1.id }) {
            await attempt("cluster", cluster.id) { try await self.step(cluster, observed) }
        }
        // The data plane makes the first of a cluster that it hears of the writer: the one that was asked for first.
        for instance in keeper.state.instances.values.sorted(by: { $0.isOlder(than: $1) }) {
            await attempt("instance", instance.id) { try await self.step(instance, observed) }
        }
        for endpoint in keeper.state.endpoints.values.sorted(by: { $0.id < $1.id }) {
            await attempt("endpoint", endpoint.id) { try await self.step(endpoint, observed) }
        }
        for proxy in keeper.state.proxies.values.sorted(by: { $0.id < $1.id }) {
            await attempt("proxy", proxy.id) { try await self.step(proxy, observed) }
        }
        if keeper.state.events.values.contains(where: { $0.date.seconds < now.seconds - DesiredState.eventSeconds }) {
            try await keeper.update { $0.dropOldEvents(now: now) }
        }
    }

    /// Takes a step, unless it rests after a failure.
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
            // An object store may be away for days.
            guard last?.error != "\(error)" else { return }
            logger.warning(
                "a step towards the desired state failed; it is tried again",
                metadata: ["kind": "\(kind)", "id": "\(id)", "error": "\(error)"])
        }
    }

    // MARK: - What was there before

    /// Makes records of clusters that the region runs without having been asked for here: those of `borealis up`.
    private func adopt(_ observed: [ObservedCluster]) async throws {
        let known = Set(keeper.state.clusters.values.map(\.planeID))
        for found in observed where !known.contains(found.id) {
            guard let offer = offers.first(where: { $0.kind == found.engine }) else { continue }
            let account = account
            let records = Self.records(of: found, offer, account)
            try await keeper.update { state in
                guard state.clusters[records.0.id] == nil else { return }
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

    /// Of an instance that nobody asked for here; its engine keeps what it was started with.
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

    private func step(_ cluster: ClusterRecord, _ observed: [ObservedCluster]) async throws {
        let members = keeper.state.members(of: cluster.id)
        if let found = observed.first(where: { $0.id == cluster.planeID }) {
            let allowed = keeper.state.allowedClients(of: cluster.securityGroups, at: found.port)
            if found.allowed != allowed { try await plane.setAllowed(allowed, of: cluster.planeID) }
            if let isWanted = cluster.hasTokenLogins { try await tellLogins(of: cluster, areWanted: isWanted) }
        } else {
            toldLogins.removeValue(forKey: cluster.planeID)
        }
        if ![.creating, .deleting].contains(cluster.status) {
            if cluster.appliedBackupDays ?? 1 != cluster.backupRetentionDays {
                try await plane.setBackupDays(cluster.backupRetentionDays, of: cluster.planeID)
                try await keeper.update { $0.clusters[cluster.id]?.appliedBackupDays = cluster.backupRetentionDays }
            }
            // Nobody could replicate from a paused one, nor would it hear what has become of it.
            let pauseSeconds = cluster.globalCluster == nil ? cluster.pauseSeconds(with: members) : 0
            if cluster.appliedPauseSeconds ?? 0 != pauseSeconds {
                try await plane.setPause(after: pauseSeconds, of: cluster.planeID)
                try await keeper.update { $0.clusters[cluster.id]?.appliedPauseSeconds = pauseSeconds }
            }
            if cluster.appliedBacktrackWindow != cluster.backtrackWindow {
                try await plane.setBacktrack(window: cluster.backtrackWindow ?? 0, of: cluster.planeID)
                try await keeper.update {
                    $0.clusters[cluster.id]?.appliedBacktrackWindow = cluster.backtrackWindow
                }
            }
        }
        try await followActivity(of: cluster, members)
        switch cluster.status {
        case .creating where cluster.origin != nil: createAside(cluster)
        // It has all from its primary cluster: `GlobalReconciler`.
        case .creating where keeper.state.isSecondary(cluster, in: account.region): break
        case .creating: try await create(cluster)
        case .deleting where !members.isEmpty || waiting.contains(cluster.id) || keeper.state.isInUse(cluster): break
        case .deleting where cluster.lacksLastBackup: try await retainBackups(of: cluster)
        case .deleting: try await remove(cluster)
        case .stopping where members.allSatisfy { $0.status == .stopped }:
            try await settle(cluster, .stopped, .clusterStopped) {
                $0.automaticRestart = Timestamp(seconds: Timestamp.now.seconds + Self.stoppedSecondsMax)
            }
        case .starting where members.allSatisfy { [.available, .incompatibleParameters].contains($0.status) }:
            try await settle(cluster, .available, .clusterStarted) { $0.automaticRestart = nil }
        case .stopped where cluster.isLocked != true && cluster.automaticRestart.map { $0 < .now } == true:
            try await startByItself(cluster)
        case .resettingMasterCredentials: try await resetPassword(of: cluster, members, observed)
        // Its users are those of the primary cluster.
        case .available where keeper.state.isSecondary(cluster, in: account.region): break
        case .available where cluster.password != nil: try await changePassword(of: cluster, members, observed, nil)
        case .available where keeper.state.isRotationDue(of: cluster): try await rotatePassword(of: cluster)
        case .modifying, .renaming: try await settle(cluster, .available, nil) { _ in }
        // It is completed once somebody has given the writer other parameters, which he has to be able to.
        case .failingOver where members.contains { isWriter($0, cluster) && $0.status == .incompatibleParameters }:
            try await settle(cluster, .available, .failoverFailed) { $0.failoverWish = nil }
        case .failingOver: try await failOver(cluster, observed.first { $0.id == cluster.planeID })
        case .backtracking: try await goBack(cluster, observed.first { $0.id == cluster.planeID })
        case .available, .stopped, .stopping, .starting, .rebooting, .incompatibleParameters: break
        }
    }

    /// Whenever users, their keys or policies are others than those that it was told of.
    private func tellLogins(of cluster: ClusterRecord, areWanted: Bool) async throws {
        let logins = areWanted ? callers.logins(at: cluster.resourceID) : nil
        if let told = toldLogins[cluster.planeID], told == logins { return }
        try await plane.setLogins(logins, of: cluster.planeID)
        toldLogins.updateValue(logins, forKey: cluster.planeID)
    }

    /// Makes a cluster of backups: nobody waits for it, as it takes as long as a backup.
    private func createAside(_ cluster: ClusterRecord) {
        guard waiting.count < Self.waitingMax, waiting.insert(cluster.id).inserted else { return }
        Task {
            await attempt("backup for cluster", cluster.id) {
                do { try await self.create(cluster) } catch {
                    try await self.note(.restoreFailed("\(error)"), of: cluster)
                    throw error
                }
            }
            waiting.remove(cluster.id)
        }
    }

    /// Notes what goes on and on, now and then.
    private func note(_ event: EventKind, of cluster: ClusterRecord) async throws {
        let account = account
        try await keeper.update { state in
            let since = Timestamp.now.seconds - Self.troubleSeconds
            let isKnown = state.events.values.contains {
                $0.event == event.id && $0.source == cluster.id && $0.date.seconds > since
            }
            if !isKnown { state.note(event, cluster: cluster, account: account, now: .now) }
        }
    }

    private func create(_ cluster: ClusterRecord) async throws {
        let password = try cluster.password.map { try secrets.open($0, context: cluster.resourceID) }
        guard password != nil || cluster.origin != nil else {
            throw ControlError("the record of \(cluster.id) lacks a password", remedy: "delete the cluster")
        }
        let wish = ClusterWish(
            id: cluster.planeID, engine: cluster.engine, port: cluster.port, masterUsername: cluster.masterUsername,
            password: password, backupDays: cluster.backupRetentionDays,
            allowed: keeper.state.allowedClients(of: cluster.securityGroups, at: cluster.port),
            masterKey: cluster.masterKey, origin: cluster.origin)
        let host = try await plane.ensureCluster(wish)
        crash.pass("cluster-known")
        try await settle(cluster, .available, .clusterCreated) {
            $0.host = host
            $0.password = nil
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
        let account = account
        try await keeper.update { state in
            guard let last = state.clusters.removeValue(forKey: cluster.id) else { return }
            if last.keepsBackups == true, last.restorable != nil {
                state.retainedBackups[last.resourceID] = RetainedBackupRecord(cluster: last)
            }
            state.note(.targetClusterRemoved(cluster.id), proxiesOf: cluster, account: account, now: .now)
            state.backtracks = state.backtracks.filter { $0.value.cluster != cluster.resourceID }
            for proxy in state.proxies.values where proxy.target == .cluster(cluster.resourceID) {
                state.proxies[proxy.id]?.target = nil
            }
            state.note(.clusterDeleted, cluster: cluster, account: account, now: .now)
        }
    }

    func settle(
        _ cluster: ClusterRecord, _ status: ResourceStatus, _ event: EventKind?,
        _ change: @Sendable (inout ClusterRecord) -> Void
    ) async throws {
        let account = account
        try await withoutActuallyEscaping(change) { change in
            try await keeper.update { state in
                // A request may have come in between: it decides.
                guard var record = state.clusters[cluster.id], record.status == cluster.status else { return }
                record.status = status
                change(&record)
                state.clusters[cluster.id] = record
                if record.password == nil { state.publishPassword(of: record) }
                if let event { state.note(event, cluster: record, account: account, now: .now) }
            }
        }
    }

    /// A cluster has been stopped for as long as it may be. Status and members are one change: nobody would start the members
    /// of a cluster that is starting already.
    private func startByItself(_ cluster: ClusterRecord) async throws {
        let account = account
        try await keeper.update { state in
            // A request may have come in between: it decides.
            guard var record = state.clusters[cluster.id], record.status == .stopped else { return }
            record.status = .starting
            state.clusters[record.id] = record
            state.start(membersOf: record.id)
            state.note(.clusterStartedByItself, cluster: record, account: account, now: .now)
        }
    }

    private func resetPassword(
        of cluster: ClusterRecord, _ members: [InstanceRecord], _ observed: [ObservedCluster]
    ) async throws {
        // Without an instance that may come up nobody can tell the engine. Its volume may be filled with the old
        // password, so the new one stays in the record until there is a writer.
        guard cluster.password != nil, members.contains(where: { $0.status != .incompatibleParameters }) else {
            try await keeper.update { $0.publishPassword(of: cluster) }
            return try await settle(cluster, .available, .credentialsReset) { _ in }
        }
        try await changePassword(of: cluster, members, observed, .credentialsReset)
    }

    /// Has a cluster get the master password that is due. As nobody has asked for it, the cluster stays available.
    private func rotatePassword(of cluster: ClusterRecord) async throws {
        let (secrets, account) = (secrets, account)
        try await keeper.update { state in
            // A request may have come in between: it decides.
            guard var record = state.clusters[cluster.id], state.isRotationDue(of: record) else { return }
            try state.renewPassword(of: &record, secrets, account)
            state.clusters[cluster.id] = record
        }
    }

    /// Changes the password where the writer runs; to one that is on its way `bringUp` gives it.
    private func changePassword(
        of cluster: ClusterRecord, _ members: [InstanceRecord], _ observed: [ObservedCluster], _ event: EventKind?
    ) async throws {
        guard let writer = members.first(where: { isWriter($0, cluster) }), !writer.status.isComingUp else { return }
        guard let session = session(cluster, observed) else {
            let found = observed.first { $0.id == cluster.planeID }
            guard found?.writer?.isPaused == true else { return }
            return try await plane.ensureInstance(wish(writer, cluster, isRunning: true))
        }
        try await givePassword(of: cluster, session)
        try await settle(cluster, .available, event) { $0.password = nil }
    }

    /// Has a running writer take the master password that waits for it, and the data plane note it.
    private func givePassword(of cluster: ClusterRecord, _ session: EngineSession) async throws {
        guard let sealed = cluster.password else { return }
        let password = try secrets.open(sealed, context: cluster.resourceID)
        let user = cluster.masterUsername
        try await Blocking.run {
            if !session.accepts(password: password) { try session.setPassword(password, of: user) }
        }
        crash.pass("password-set")
        try await plane.setPassword(password, of: cluster.planeID)
        crash.pass("password-noted")
    }

    private func session(_ cluster: ClusterRecord, _ observed: [ObservedCluster]) -> EngineSession? {
        observed.first { $0.id == cluster.planeID }?.writer.flatMap { session(cluster, $0) }
    }

    private func session(_ cluster: ClusterRecord, _ found: ObservedCluster.Instance) -> EngineSession? {
        guard found.isAvailable, let offer = offers.first(where: { $0.kind == cluster.engine }) else { return nil }
        return EngineSession(
            kind: cluster.engine, binaries: offer.binaries, url: found.url, socketDirectory: found.socketDirectory)
    }

    // MARK: - Instances

    private func step(_ instance: InstanceRecord, _ observed: [ObservedCluster]) async throws {
        // The cluster's step may just have changed it, and the instance's record with it.
        guard let instance = keeper.state.instances[instance.id], let cluster = keeper.state.clusters[instance.cluster]
        else { return }
        let found = observed.first { $0.id == cluster.planeID }
        switch instance.status {
        case .creating, .rebooting, .modifying, .starting, .incompatibleParameters:
            if cluster.status == .failingOver, instance.status == .rebooting, isWriter(instance, cluster) {
                return try await judgeFailure(of: instance, found?.instance(instance.planeID))
            }
            // While the data plane moves the writer, nobody else tells its instances what they are.
            guard ![.creating, .failingOver, .backtracking].contains(cluster.status) else { return }
            // What was given up is left alone, unless it serves after all.
            guard instance.status != .incompatibleParameters || serving(instance, found) != nil else { return }
            try await bringUp(instance, cluster, found)
        case .available:
            if try await beginMaintenance(of: instance, cluster) { return }
            try await keepInSync(instance, cluster, found)
        case .renaming: try await settle(instance, .available, nil) { _ in }
        case .stopping:
            // Readers stop first.
            guard !isWriter(instance, cluster) || others(of: instance).allSatisfy({ $0.status == .stopped }) else {
                return
            }
            try await plane.ensureInstance(wish(instance, cluster, isRunning: false))
            crash.pass("instance-stopped")
            guard let found, found.instance(instance.planeID).map({ $0.phase == "stopped" }) ?? true else { return }
            try await settle(instance, .stopped, .instanceStopped) { _ in }
        case .deleting: try await remove(instance, cluster, found)
        case .stopped, .resettingMasterCredentials, .failingOver, .backtracking: break
        }
    }

    /// An instance as it runs, if its engine serves with what it was last asked to have.
    private func serving(_ instance: InstanceRecord, _ found: ObservedCluster?) -> ObservedCluster.Instance? {
        guard let running = found?.instance(instance.planeID), running.generation == instance.generation,
            running.isAvailable
        else { return nil }
        return running
    }

    private func isWriter(_ instance: InstanceRecord, _ cluster: ClusterRecord) -> Bool {
        keeper.state.isWriter(instance, of: cluster)
    }

    private func others(of instance: InstanceRecord) -> [InstanceRecord] {
        keeper.state.members(of: instance.cluster).filter { $0.id != instance.id }
    }

    private func wish(
        _ instance: InstanceRecord, _ cluster: ClusterRecord, isRunning: Bool, settings: [String: String]? = nil
    ) -> InstanceWish {
        InstanceWish(
            id: instance.planeID, cluster: cluster.planeID, isRunning: isRunning, generation: instance.generation,
            settings: settings, zone: account.letter(ofZone: instance.zone), promotionTier: instance.promotionTier,
            memoryBytes: InstanceClass.of(instance, in: cluster)?.memoryBytes ?? 0,
            instanceClass: instance.generation > 0 ? instance.instanceClass : nil)
    }

    /// A writer hands over to a reader first, if one stays; a cluster's last instance is its writer.
    private func remove(
        _ instance: InstanceRecord, _ cluster: ClusterRecord, _ found: ObservedCluster?
    ) async throws {
        if isWriter(instance, cluster) {
            let others = others(of: instance)
            let heirs = others.filter { $0.status != .deleting }
            guard heirs.isEmpty else { return try await handOver(cluster, to: heirs, found) }
            guard others.isEmpty else { return }
        }
        guard try await isQuiet(instance, cluster, found) else { return }
        try await plane.removeInstance(instance.planeID)
        crash.pass("instance-removed")
        looked[instance.id] = nil
        guard found?.instanceIDs.contains(instance.planeID) != true else { return }
        let account = account
        try await keeper.update { state in
            guard state.instances.removeValue(forKey: instance.id) != nil else { return }
            state.tellEndpoints(of: instance.id)
            state.note(.instanceDeleted, instance: instance, account: account, now: .now)
            state.note(
                .targetRemoved(instance.id), proxiesOf: state.clusters[instance.cluster], account: account, now: .now)
        }
    }

    /// Whether a reader that nobody new is led to has finished what it was asked, or has had its time.
    private func isQuiet(
        _ instance: InstanceRecord, _ cluster: ClusterRecord, _ found: ObservedCluster?
    ) async throws -> Bool {
        guard cluster.engine == .postgres, let running = found?.instance(instance.planeID), running.role == .reader,
            let asked = instance.deleted, Timestamp.now.seconds - asked.seconds < Self.graceSecondsMax,
            let session = session(cluster, running)
        else { return true }
        if let last = looked[instance.id], last.duration(to: .now) < Self.graceInterval { return false }
        looked[instance.id] = .now
        try await plane.retireInstance(instance.planeID)
        // One that does not answer has nothing to finish.
        return try await Blocking.run { ((try? session.runningStatements()) ?? 0) == 0 }
    }

    private func handOver(
        _ cluster: ClusterRecord, to heirs: [InstanceRecord], _ found: ObservedCluster?
    ) async throws {
        guard cluster.status == .available, cluster.failoverWish == nil, let found,
            let heir = heirs.filter({ found.serves($0.planeID) })
                .min(by: { $0.isPromoted(before: $1, in: cluster) })
        else { return }
        let wish = ClusterRecord.FailoverWish(target: heir.planeID, after: found.failover?.number ?? 0, asked: .now)
        try await settle(cluster, .failingOver, nil) { $0.failoverWish = wish }
    }

    private func bringUp(_ instance: InstanceRecord, _ cluster: ClusterRecord, _ found: ObservedCluster?) async throws {
        // Without a start that was asked for, as after a failover, the engine keeps what it was given before. One that was
        // found running keeps it until somebody asks for something.
        let isAsked = instance.applied?.generation != instance.generation && instance.generation > 0
        let given = isAsked ? try await settings(forStartOf: instance, cluster) : nil
        try await plane.ensureInstance(wish(instance, cluster, isRunning: true, settings: given?.settings))
        crash.pass("instance-wanted")
        guard let running = serving(instance, found) else {
            return try await judgeFailure(of: instance, found?.instance(instance.planeID))
        }
        failingSince[instance.id] = nil
        guard let session = session(cluster, running) else { return }
        // MariaDB lets us in no more if somebody has changed the password in SQL. That is the cluster's trouble, which tries again.
        if running.role == .writer, cluster.password != nil, (try? await givePassword(of: cluster, session)) != nil {
            try await settle(cluster, cluster.status, nil) { $0.password = nil }
            // The next pass sees the address with the new password.
            return
        }
        try await learnCatalog(cluster, session)
        if let name = cluster.databaseName, !cluster.isDatabaseMade, running.role == .writer {
            try await Blocking.run { try session.ensureDatabase(name) }
            crash.pass("database-made")
            try await keeper.update { $0.clusters[cluster.id]?.isDatabaseMade = true }
        }
        crash.pass("instance-available")
        let event: EventKind =
            switch instance.status {
            case .creating: .instanceCreated
            case .rebooting, .incompatibleParameters: .instanceRestarted
            case .starting: .instanceStarted
            default: .classChanged
            }
        try await settle(instance, .available, event) {
            if let given { $0.applied = given }
            $0.given = nil
            $0.enginePID = running.enginePID
        }
    }

    /// What an engine starts with is decided once: by the time of a later change it may have read its configuration.
    private func settings(
        forStartOf instance: InstanceRecord, _ cluster: ClusterRecord
    ) async throws -> InstanceRecord.Applied {
        if let given = instance.given, given.generation == instance.generation { return given }
        let given = InstanceRecord.Applied(
            settings: InstanceSettings(instance, cluster, keeper.state).wanted, clusterGroup: cluster.parameterGroup,
            instanceGroup: instance.parameterGroup, generation: instance.generation)
        try await keeper.update { $0.instances[instance.id]?.given = given }
        return given
    }

    /// In its maintenance window an instance gets the class that waits for it. Its cluster's activity stream may not wait for that.
    private func beginMaintenance(of instance: InstanceRecord, _ cluster: ClusterRecord) async throws -> Bool {
        let isClassDue =
            instance.pendingClass != nil && TimeWindow(instance.maintenanceWindow)?.contains(.now) == true
        guard cluster.status == .available, isClassDue || isActivityDue(of: instance, in: cluster) else { return false }
        try await settle(instance, isClassDue ? .modifying : .rebooting, isClassDue ? .classChanging : nil) {
            $0.instanceClass = $0.pendingClass ?? $0.instanceClass
            $0.pendingClass = nil
            $0.generation += 1
        }
        return true
    }

    /// What the data plane says of an engine that ends, and of one that does not get as far as having a volume.
    private static let endings = ["engine ended", "filling the volume ended"]

    /// An engine that ends again and again since it was given new settings does not like them.
    private func judgeFailure(of instance: InstanceRecord, _ found: ObservedCluster.Instance?) async throws {
        guard let found, found.generation == instance.generation, let reason = found.reason,
            Self.endings.contains(where: reason.contains)
        else {
            failingSince[instance.id] = nil
            return
        }
        let since = failingSince[instance.id] ?? .now
        failingSince[instance.id] = since
        // One that has a process may be recovering, and a volume may be about to be filled after all.
        guard found.enginePID == nil, !["attaching", "creating"].contains(found.phase),
            Timestamp.now.seconds - since.seconds > Self.failingSecondsMax
        else { return }
        try await settle(instance, .incompatibleParameters, .incompatibleParameters(reason)) { _ in }
    }

    /// Gives a running engine the changes that it can take without a restart.
    private func keepInSync(
        _ instance: InstanceRecord, _ cluster: ClusterRecord, _ found: ObservedCluster?
    ) async throws {
        guard let running = found?.instance(instance.planeID), let session = session(cluster, running) else { return }
        try await learnCatalog(cluster, session)
        if running.promotionTier != instance.promotionTier, instance.generation > 0 {
            try await plane.ensureInstance(wish(instance, cluster, isRunning: true))
        }
        let settings = InstanceSettings(instance, cluster, keeper.state)
        guard !settings.changesNow.isEmpty, let applied = instance.applied else { return }
        var next = applied.settings
        for name in settings.changesNow { next[name] = settings.wanted[name] }
        let given = next
        try await plane.configureInstance(instance.planeID, settings: given)
        crash.pass("instance-configured")
        try await settle(instance, .available, nil) { $0.applied?.settings = given }
    }

    /// Asks an engine once what can be set; what it says is kept.
    private func learnCatalog(_ cluster: ClusterRecord, _ session: EngineSession) async throws {
        guard let offer = offers.first(where: { $0.kind == cluster.engine }),
            keeper.state.catalogs[offer.family]?.isCurrent(for: offer) != true,
            !catalogsFailed.contains(offer.family)
        else { return }
        // What is not known is tried again at the next start, not twenty times a second.
        catalogsFailed.insert(offer.family)
        let catalog = try await Blocking.run { try session.parameterCatalog(of: offer) }
        try await keeper.update { $0.catalogs[offer.family] = catalog }
        catalogsFailed.remove(offer.family)
    }

    private func settle(
        _ instance: InstanceRecord, _ status: ResourceStatus, _ event: EventKind?,
        _ change: @Sendable (inout InstanceRecord) -> Void
    ) async throws {
        let account = account
        try await withoutActuallyEscaping(change) { change in
            try await keeper.update { state in
                guard var record = state.instances[instance.id], record.status == instance.status,
                    record.generation == instance.generation
                else { return }
                record.status = status
                change(&record)
                state.instances[instance.id] = record
                guard let event else { return }
                state.note(event, instance: record, account: account, now: .now)
                guard instance.status == .creating else { return }
                state.note(
                    .targetAdded(record.id), proxiesOf: state.clusters[record.cluster], account: account, now: .now)
            }
        }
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
