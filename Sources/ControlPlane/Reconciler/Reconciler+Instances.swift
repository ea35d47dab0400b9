// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Engines
internal import Foundation

/// Starting, reconfiguring, stopping and deleting instances.
extension Reconciler {
    /// An engine that keeps exiting for this long is considered to have incompatible parameters.
    private static let failingSecondsMax: Int64 = 20
    /// The grace period for statements running on a PostgreSQL reader after its deletion is requested, as at AWS.
    private static let graceSecondsMax: Int64 = 180
    private static let graceInterval: Duration = .milliseconds(500)
    /// A reader that may have statements running counts as drained once it has not responded for this long.
    private static let drainSilenceMax: Duration = .seconds(20)

    func step(instance id: String, _ observed: Observation) async throws {
        let state = keeper.state
        guard let instance = state.instances[id], let cluster = state.clusters[instance.cluster] else { return }
        let found = observed[cluster.planeID]
        let apiName: String? = instance.id == instance.planeID ? nil : instance.id
        if let found, found.instanceIDs.contains(instance.planeID), found.instanceAPINames[instance.planeID] != apiName
        {
            try await plane.setAPIName(apiName, ofInstance: instance.planeID)
        }
        switch instance.status {
        case .creating, .rebooting, .modifying, .starting, .incompatibleParameters:
            if cluster.status == .failingOver, instance.status.isComingUp, isWriter(instance, cluster) {
                return try await judgeFailure(of: instance, found?.instance(instance.planeID))
            }
            // Leave the instances alone while the data plane moves the writer.
            guard ![.creating, .failingOver].contains(cluster.status) else { return }
            // A reboot waits for a backtrack or an upgrade, unless these need it to get other parameters.
            let isFailing = found?.instance(instance.planeID)?.isFailing == true
            guard ![.backtracking, .upgrading].contains(cluster.status) || isFailing else { return }
            // An instance with incompatible parameters is left alone, unless it has come up after all.
            guard instance.status != .incompatibleParameters || serving(instance, found) != nil else { return }
            try await bringUp(instance, cluster, found)
        case .available:
            if try await beginMaintenance(of: instance, cluster) { return }
            try await keepInSync(instance, cluster, found)
            // An engine may first read a setting when it restarts after a crash or a pause.
            if cluster.status == .available { try await judgeFailure(of: instance, found?.instance(instance.planeID)) }
        case .renaming: try await settle(instance, .available)
        case .stopping:
            // Readers stop first.
            guard !isWriter(instance, cluster) || others(of: instance).allSatisfy({ $0.status == .stopped }) else {
                return
            }
            try await plane.ensureInstance(spec(instance, cluster, isRunning: false))
            crash.pass("instance-stopped")
            let isDown = found.map { $0.instance(instance.planeID).map { $0.phase == .stopped } ?? true }
            guard isDown ?? observed.clustersLeftDown.contains(cluster.planeID) else { return }
            try await settle(instance, .stopped, .instanceStopped)
        case .deleting where observed.hasInstance(instance.planeID, outside: cluster.planeID):
            // The record is an older copy, and another cluster's instance has its name now.
            try await forget(instance)
        case .deleting: try await remove(instance, cluster, found)
        case .stopped, .resettingMasterCredentials, .failingOver, .backtracking, .upgrading: break
        }
    }

    /// The observed instance, if its engine is available at the requested generation. It may have a later one if
    /// the record was adopted, or is an older copy.
    private func serving(_ instance: InstanceRecord, _ found: ObservedCluster?) -> ObservedCluster.Instance? {
        guard let running = found?.instance(instance.planeID), running.generation >= instance.generation,
            running.isAvailable
        else { return nil }
        return running
    }

    func isWriter(_ instance: InstanceRecord, _ cluster: ClusterRecord) -> Bool {
        keeper.state.isWriter(instance, of: cluster)
    }

    private func others(of instance: InstanceRecord) -> [InstanceRecord] {
        keeper.state.members(of: instance.cluster).filter { $0.id != instance.id }
    }

    func spec(
        _ instance: InstanceRecord, _ cluster: ClusterRecord, isRunning: Bool, settings: [String: String]? = nil
    ) -> InstanceSpec {
        InstanceSpec(
            id: instance.planeID, cluster: cluster.planeID, isRunning: isRunning, generation: instance.generation,
            settings: settings, zone: account.letter(ofZone: instance.zone),
            fallbackZones: instance.fallbackZones?.compactMap(account.letter), promotionTier: instance.promotionTier,
            memoryBytes: InstanceClass.of(instance, in: cluster)?.memoryBytes ?? 0,
            instanceClass: instance.generation > 0 ? instance.instanceClass : nil, mustExist: instance.mustExist)
    }

    /// A writer first fails over to a reader, if any will remain. Otherwise it is removed last.
    private func remove(
        _ instance: InstanceRecord, _ cluster: ClusterRecord, _ found: ObservedCluster?
    ) async throws {
        // Other instances have nobody to follow if the writer is stopped or fails to fill the volume. The data plane
        // promotes one of them.
        let failsToFill = found?.isFilled == false && found?.writer?.isFailing == true
        if isWriter(instance, cluster), found?.isStopped != true, !failsToFill {
            let others = others(of: instance)
            let heirs = others.filter { $0.status != .deleting }
            if !heirs.isEmpty, heirs.allSatisfy({ $0.status == .incompatibleParameters || $0.isZoneDown == true }) {
                return try await noteTrouble(.deletionWaits(instance.id), of: cluster)
            }
            guard heirs.isEmpty else { return try await handOver(cluster, to: heirs, found) }
            guard others.isEmpty else { return }
        }
        guard try await isQuiet(instance, cluster, found) else { return }
        try await plane.removeInstance(instance.planeID, awaitsActivity: awaitsActivity(of: instance, in: cluster))
        crash.pass("instance-removed")
        drains[instance.id] = nil
        guard found?.instanceIDs.contains(instance.planeID) != true else { return }
        try await forget(instance)
    }

    private func forget(_ instance: InstanceRecord) async throws {
        try await keeper.update { state in
            guard state.instances.removeValue(forKey: instance.id) != nil else { return }
            state.tellEndpoints(of: instance.id)
            state.note(.instanceDeleted, instance: instance, account: account)
            state.note(.targetRemoved(instance.id), proxiesOf: state.clusters[instance.cluster], account: account)
        }
    }

    /// Drains a reader. Returns true once its statements have finished or the grace period has expired.
    private func isQuiet(
        _ instance: InstanceRecord, _ cluster: ClusterRecord, _ found: ObservedCluster?
    ) async throws -> Bool {
        guard cluster.engine == .postgres, let running = found?.instance(instance.planeID), running.role == .reader,
            let asked = instance.deleted, Timestamp.now.seconds - asked.seconds < Self.graceSecondsMax
        else { return true }
        if let last = drains[instance.id]?.checked, last.duration(to: .now) < Self.graceInterval { return false }
        let busy = drains[instance.id]?.busy ?? (running.isAvailable ? .now : nil)
        drains[instance.id] = (checked: .now, busy: busy)
        try await plane.retireInstance(instance.planeID)
        guard let count = try? await session(cluster, running)?.runningStatements() else {
            return busy.map { $0.duration(to: .now) > Self.drainSilenceMax } ?? true
        }
        drains[instance.id]?.busy = count > 0 ? .now : nil
        return count == 0
    }

    private func handOver(
        _ cluster: ClusterRecord, to heirs: [InstanceRecord], _ found: ObservedCluster?
    ) async throws {
        guard cluster.status == .available, cluster.failoverWish == nil, let found,
            heirs.contains(where: { $0.status == .available && found.serves($0.planeID) })
        else { return }
        // The data plane would refuse, and hold up the pass each time while it waits for the nodes.
        guard await plane.quorumObstacle() == nil else { return }
        let request = ClusterRecord.FailoverRequest(target: nil, after: found.failover?.number ?? 0, asked: .now)
        try await settle(cluster, .failingOver) { $0.failoverWish = request }
    }

    private func bringUp(_ instance: InstanceRecord, _ cluster: ClusterRecord, _ found: ObservedCluster?) async throws {
        // Unless a start was requested, the engine keeps its previous settings, for example after a failover. An
        // adopted engine keeps them until a request changes the instance.
        let isAsked = instance.applied?.generation != instance.generation && instance.generation > 0
        // The engine would not restart for a generation that it has had before.
        if isAsked, instance.given?.generation != instance.generation,
            let reached = found?.instance(instance.planeID)?.generation, reached >= instance.generation
        {
            return try await settle(instance, instance.status) { $0.generation = reached + 1 }
        }
        let given = isAsked ? try await settings(forStartOf: instance, cluster) : nil
        try await plane.ensureInstance(spec(instance, cluster, isRunning: true, settings: given?.settings))
        crash.pass("instance-wanted")
        guard let running = serving(instance, found) else {
            return try await judgeFailure(of: instance, found?.instance(instance.planeID))
        }
        failingSince[instance.id] = nil
        guard let session = session(cluster, running) else { return }
        // MySQL rejects our login if a user has changed the password in SQL. Ignore that error here: the cluster's
        // step retries.
        if running.role == .writer, cluster.password != nil,
            (try? await givePassword(of: cluster, to: instance, session)) != nil
        {
            try await settle(cluster, cluster.status) { $0.password = nil }
            // The next pass sees a URL with the new password.
            return
        }
        try await learnCatalog(cluster, session)
        if let name = cluster.databaseName, !cluster.isDatabaseMade, running.role == .writer {
            try await session.ensureDatabase(name)
            crash.pass("database-made")
            try await keeper.update { state in
                // The cluster may have been renamed meanwhile, and another may have taken its name.
                let current = state.clusters.values.first { $0.resourceID == cluster.resourceID }
                if let current { state.clusters[current.id]?.isDatabaseMade = true }
            }
        }
        // Whoever waits for the instance goes on to connect to its cluster, or to copy or upgrade it.
        guard let found, found.isFilled, found.endpoint(.writer)?.isPending != true else { return }
        crash.pass("instance-available")
        let event: EventKind =
            switch instance.status {
            case .creating: .instanceCreated
            case .rebooting, .incompatibleParameters: .instanceRestarted
            case .starting: .instanceStarted
            default: .classChanged
            }
        try await settle(instance, .available, event) {
            // The stored copy also has the resets that were requested meanwhile.
            if let given { $0.applied = $0.given ?? given }
            $0.given = nil
            $0.enginePID = running.enginePID
        }
    }

    /// Fixes the settings once per start, since the engine may read its configuration before a later change arrives.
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

    /// Applies an instance's pending class in its maintenance window. An activity stream may force an earlier restart.
    private func beginMaintenance(of instance: InstanceRecord, _ cluster: ClusterRecord) async throws -> Bool {
        let isDue = awaitsMaintenance(instance, in: cluster) && hasTurn(instance, in: cluster)
        guard cluster.status == .available, isDue || isActivityUrgent(for: instance, in: cluster) else { return false }
        let isClassDue = isDue && instance.pendingClass != nil
        try await settle(instance, isClassDue ? .modifying : .rebooting, isClassDue ? .classChanging : nil) {
            $0.instanceClass = $0.pendingClass ?? $0.instanceClass
            $0.pendingClass = nil
            $0.generation += 1
        }
        return true
    }

    /// Whether an instance's window is open, and a change waits for it.
    private func awaitsMaintenance(_ instance: InstanceRecord, in cluster: ClusterRecord) -> Bool {
        (instance.pendingClass != nil || instance.activity != cluster.activity(of: instance))
            && TimeWindow(instance.maintenanceWindow)?.contains(.now) == true
    }

    /// Instances that share a window restart one at a time, so that the others keep serving. The writer goes last,
    /// because all readers restart if it comes back with a higher `max_connections`.
    private func hasTurn(_ instance: InstanceRecord, in cluster: ClusterRecord) -> Bool {
        let others = others(of: instance).filter { $0.isZoneDown != true }
        guard !others.contains(where: \.status.isComingUp) else { return false }
        return !isWriter(instance, cluster) || !others.contains { $0.isUsable && awaitsMaintenance($0, in: cluster) }
    }

    /// Marks an instance `incompatibleParameters` if its engine has kept exiting since it got new settings.
    private func judgeFailure(of instance: InstanceRecord, _ found: ObservedCluster.Instance?) async throws {
        guard let found, found.generation >= instance.generation, found.isFailing, let reason = found.reason else {
            failingSince[instance.id] = nil
            return
        }
        let since = failingSince[instance.id] ?? .now
        failingSince[instance.id] = since
        // An engine with a process may be recovering, and filling the volume may still succeed.
        guard found.enginePID == nil, found.phase != .preparing,
            Timestamp.now.seconds - since.seconds > Self.failingSecondsMax
        else { return }
        try await settle(instance, .incompatibleParameters, .incompatibleParameters(reason))
    }

    /// Gives a running engine the changes that it can take without a restart. A paused instance gets them too, or the
    /// clients that resume it would log in under the old `rds.force_ssl`, and a failover would use the old tier.
    private func keepInSync(
        _ instance: InstanceRecord, _ cluster: ClusterRecord, _ found: ObservedCluster?
    ) async throws {
        guard let running = found?.instance(instance.planeID) else { return }
        if let session = session(cluster, running) {
            try await learnCatalog(cluster, session)
        } else if !running.isPaused {
            return
        }
        try await passOnTier(of: instance, to: running)
        let settings = InstanceSettings(instance, cluster, keeper.state)
        guard !settings.changesNow.isEmpty, let applied = instance.applied else { return }
        var next = applied.settings
        for name in settings.changesNow { next[name] = settings.wanted[name] }
        let given = next
        // An adopted engine has settings that its record lacks, such as those of `--set`.
        let replaced: Set<String>? = instance.generation > 0 ? nil : settings.changesNow
        // A call that fails may still take effect, and the change may be taken back before it is repeated.
        let sent = settings.changesNow.union(applied.unconfirmed ?? [])
        try await settle(instance, .available) { $0.applied?.unconfirmed = sent }
        try await plane.configureInstance(instance.planeID, settings: given, replacing: replaced)
        crash.pass("instance-configured")
        let left = sent.subtracting(settings.changesNow)
        try await settle(instance, .available) {
            $0.applied?.settings = given
            $0.applied?.unconfirmed = left.isEmpty ? nil : left
        }
    }

    /// Queries an engine for its parameter catalog once and stores the result.
    private func learnCatalog(_ cluster: ClusterRecord, _ session: EngineSession) async throws {
        guard let offer = offers.offer(for: cluster),
            keeper.state.catalogs[offer.family]?.isCurrent(for: offer) != true,
            !catalogsFailed.contains(offer.family)
        else { return }
        // After a failure, retry when the control plane next starts, not twenty times a second.
        catalogsFailed.insert(offer.family)
        let catalog = try await session.parameterCatalog()
        try await keeper.update { $0.catalogs[offer.family] = catalog }
        catalogsFailed.remove(offer.family)
    }

    private func settle(
        _ instance: InstanceRecord, _ status: ResourceStatus, _ event: EventKind? = nil,
        change: @Sendable (inout InstanceRecord) -> Void = { _ in }
    ) async throws {
        try await keeper.update { state in
            guard var record = state.instances[instance.id], record.status == instance.status,
                record.generation == instance.generation
            else { return }
            record.status = status
            change(&record)
            state.instances[instance.id] = record
            guard let event else { return }
            state.note(event, instance: record, account: account)
            guard instance.status == .creating else { return }
            state.note(.targetAdded(record.id), proxiesOf: state.clusters[record.cluster], account: account)
        }
    }
}

extension InstanceRecord {
    /// Whether the data plane has had the instance, and the API is not the one creating it. If such an instance is
    /// missing, `borealis instance remove` has removed it.
    var mustExist: Bool { generation == 0 || status == .available || (status != .creating && host != nil) }
}

extension ObservedCluster.Instance {
    /// Whether its engine has exited in a way that its settings may have caused.
    var isFailing: Bool { reason.map(ExitReason.isReported) == true }
}
