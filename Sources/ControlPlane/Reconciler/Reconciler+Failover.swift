// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// Failovers, both requested and automatic.
///
/// The data plane numbers a cluster's failovers. A number above the recorded one means that a new failover has begun.
/// From then on, both kinds are handled alike.
extension Reconciler {
    /// A requested failover fails if it has not begun within this time.
    private static let beginSecondsMax: Int64 = 60

    /// Records what the data plane decides on its own: which instance is the writer, and all addresses.
    func follow(_ found: ObservedCluster) async throws {
        guard let cluster = keeper.state.clusters.values.first(where: { $0.planeID == found.id }) else { return }
        let offer = offers.offer(found.engine, found.majorVersion)
        try await keeper.update { state in
            guard var record = state.clusters[cluster.id] else { return }
            if !record.host.isEmpty, let host = found.endpoint(.writer)?.host { record.host = host }
            if !record.host.isEmpty, let host = found.endpoint(.reader)?.host { record.readerHost = host }
            record.localHost = found.host
            if record.status != .deleting || record.incarnation == nil { record.incarnation = found.incarnation }
            record.writer = found.writerID ?? record.writer
            // Adopt a change made with `borealis up --backup-days`, unless an API change is still pending.
            if let days = found.backupDays, record.backupRetentionDays == record.appliedBackupDays ?? 1 {
                (record.backupRetentionDays, record.appliedBackupDays) = (days, days)
            }
            let isFilled = found.isFilled || found.instances.contains(where: \.isAvailable)
            record.isUnfilled = isFilled ? nil : true
            record.hasFormerData = found.hasFormerData ? true : nil
            if isFilled { record.origin = nil }
            let isBackedUp = record.restorable?.volume == found.volume
            record.restorable?.isSuperseded = isBackedUp ? nil : true
            record.masterKey = found.masterKey ?? record.masterKey
            record.isLocked = found.isLocked ? true : nil
            // An upgrade outside the API changes the major version, as does a backtrack or restore across an upgrade.
            if let offer, found.majorVersion != nil, found.isFilled, record.upgrade == nil,
                record.family != offer.family
            {
                state.setEngineVersion(offer.version, of: &record)
            }
            // The installed package's minor version may have changed. A cluster that is not running keeps its version.
            if let offer, record.family == offer.family, found.instances.contains(where: \.isAvailable) {
                record.engineVersion = offer.version
            }
            state.clusters[cluster.id] = record
            for endpoint in state.endpoints.values where endpoint.cluster == record.id && endpoint.host != nil {
                let host = found.endpoint(.custom(endpoint.resourceID))?.host
                state.endpoints[endpoint.id]?.host = host ?? endpoint.host
            }
            state.noteFailover(of: record, found, account)
            if let offer { state.compare(with: found, record, offer, account) }
            for instance in found.instances {
                guard let known = state.instances.values.first(where: { $0.planeID == instance.id }) else { continue }
                state.instances[known.id]?.host = instance.host.isEmpty ? nil : instance.host
                state.instances[known.id]?.port = instance.port
                if let zone = account.zone(instance.zone) { state.instances[known.id]?.zone = zone }
                state.notePause(of: known, instance, account)
                state.noteRestart(of: known, instance, account)
            }
        }
    }

    /// Hands a failover that was asked for to the data plane, once.
    func failOver(_ cluster: ClusterRecord, _ found: ObservedCluster?) async throws {
        guard let request = cluster.failoverWish, let found else { return }
        // Once the new failover number is observed, `follow` does the rest.
        guard (found.failover?.number ?? 0) <= request.after else { return }
        do {
            try await plane.failover(cluster: cluster.planeID, to: request.target, reason: "requested")
            crash.pass("failover-asked")
        } catch {
            guard Timestamp.now.seconds - request.asked.seconds > Self.beginSecondsMax else { throw error }
            try await settle(cluster, .available, .failoverFailed) { $0.failoverWish = nil }
        }
    }
}

extension DesiredState {
    /// Records pauses and resumes. The new engine process after a resume does not count as a restart.
    fileprivate mutating func notePause(
        of instance: InstanceRecord, _ found: ObservedCluster.Instance, _ account: Account
    ) {
        guard found.isPaused || found.isAvailable, found.isPaused != (instance.isPaused == true) else { return }
        instances[instance.id]?.isPaused = found.isPaused ? true : nil
        if found.isPaused { instances[instance.id]?.enginePID = nil }
        let events: [EventKind] = found.isPaused ? [.pauseStarted, .paused] : [.resumeStarted, .resumed]
        for event in events { note(event, instance: instance, account: account) }
    }

    /// Records the recovery of an engine that exited unexpectedly, and its restart as a new process.
    fileprivate mutating func noteRestart(
        of instance: InstanceRecord, _ found: ObservedCluster.Instance, _ account: Account
    ) {
        // `bringUp` emits the events for an instance that is coming up.
        guard let current = instances[instance.id], current.status == .available else { return }
        let isNew = found.isAvailable && found.enginePID != nil && found.enginePID != current.enginePID
        // Also report an engine that exited and recovered between two observations.
        let isLost = found.endedByItself && current.enginePID != nil && (isNew || !found.isAvailable)
        if isLost && current.isRecovering != true {
            instances[instance.id]?.isRecovering = true
            note(.recoveryStarted, instance: current, account: account)
        }
        guard found.isAvailable else { return }
        if instances[instance.id]?.isRecovering == true {
            instances[instance.id]?.isRecovering = nil
            note(.recoveryCompleted, instance: current, account: account)
        }
        guard isNew else { return }
        instances[instance.id]?.enginePID = found.enginePID
        if current.enginePID != nil { note(.instanceRestarted, instance: current, account: account) }
    }

    /// Mirrors instances that were added or removed with `borealis instance`.
    fileprivate mutating func compare(
        with found: ObservedCluster, _ cluster: ClusterRecord, _ offer: EngineOffer, _ account: Account
    ) {
        guard cluster.status != .creating else { return }
        let known = members(of: cluster.id)
        // One that holds up a deletion is only listed: its cluster may be a newer one of the same name.
        let added = cluster.status == .available || cluster.status == .deleting ? found.instanceIDs : []
        for id in added where instances[id] == nil && !known.contains(where: { $0.planeID == id }) {
            instances[id] = Reconciler.record(of: id, found, cluster, offer, account)
            tellEndpoints(of: id)
        }
        // The step of an instance that is being deleted removes its record.
        let expected = known.filter { $0.mustExist && $0.status != .deleting }
        for member in expected where !found.instanceIDs.contains(member.planeID) {
            instances[member.id] = nil
            tellEndpoints(of: member.id)
            note(.instanceDeleted, instance: member, account: account)
        }
    }

    /// Records the latest failover's progress and emits events for any changes.
    fileprivate mutating func noteFailover(of cluster: ClusterRecord, _ found: ObservedCluster, _ account: Account) {
        guard let failover = found.failover, var record = clusters[cluster.id] else { return }
        let target = instances.values.first { $0.planeID == failover.to }
        let name = target?.id ?? failover.to
        if failover.number > record.failover?.number ?? 0 {
            record.failover = ClusterRecord.FailoverNote(number: failover.number, isComplete: false)
            let old = instances.values.first { $0.planeID == failover.from }
            note(
                .failoverStarted(to: name, crossesZones: old?.zone != target?.zone), cluster: record, account: account)
            if record.status == .available { record.status = .failingOver }
            // The old and new writers restart in their new roles. The other instances keep running.
            for member in members(of: record.id)
            where [failover.from, failover.to].contains(member.planeID) && member.status == .available {
                instances[member.id]?.status = .rebooting
            }
        }
        if failover.isComplete, record.failover?.isComplete == false {
            record.failover?.isComplete = true
            // A request that was made during this failover asks for another.
            if failover.number > record.failoverWish?.after ?? 0 { record.failoverWish = nil }
            let success: EventKind = failover.from == failover.to ? .promotedAgain(name) : .failoverCompleted(to: name)
            // The data plane also ends a failover when its target is removed.
            let event: EventKind = found.instanceIDs.contains(failover.to) ? success : .failoverFailed
            note(event, cluster: record, account: account)
            if record.status == .failingOver, record.failoverWish == nil { record.status = .available }
        }
        clusters[cluster.id] = record
    }
}
