// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// Records what the data plane decides on its own, or was told by the `borealis` command.
extension Reconciler {
    func follow(_ found: ObservedCluster) async throws {
        guard let cluster = keeper.state.cluster(inPlane: found.id) else { return }
        let offer = offers.offer(found.engine, found.majorVersion)
        try await keeper.update { state in
            guard var record = state.clusters[cluster.id] else { return }
            // The record may be an older copy. The other regions still list the cluster, and may depose it.
            if record.globalCluster == nil, let id = found.globalCluster,
                state.globalClusters[id]?.member(in: account.region)?.cluster == record.id
            {
                record.globalCluster = id
            }
            let wasFilled = record.isUnfilled != true
            record.follow(found)
            if wasFilled, record.isUnfilled == true, state.isSecondary(record, in: account.region) {
                state.note(.reseeding, cluster: record, account: account)
            }
            if let offer { state.followVersion(of: &record, found, offer) }
            state.clusters[cluster.id] = record
            for endpoint in state.endpoints.values where endpoint.cluster == record.id && endpoint.host != nil {
                let host = found.endpoint(.custom(endpoint.resourceID))?.host
                state.endpoints[endpoint.id]?.host = host ?? endpoint.host
            }
            state.noteFailover(of: record, found, account)
            if let offer { state.mirrorInstances(of: found, record, offer, account) }
            for instance in found.instances { state.follow(instance, downZones: found.downZones, account) }
        }
    }
}

extension ClusterRecord {
    /// Takes over the cluster's addresses, writer, backup period and key, and the state of its volume.
    fileprivate mutating func follow(_ found: ObservedCluster) {
        if !host.isEmpty {
            host = found.endpoint(.writer)?.host ?? host
            readerHost = found.endpoint(.reader)?.host ?? readerHost
        }
        (localHost, port) = (found.host, found.port)
        if status != .deleting || incarnation == nil { incarnation = found.incarnation }
        writer = found.writerID ?? writer
        // Adopt a change made with `borealis up --backup-days`, unless an API change is still pending.
        if let days = found.backupDays, backupRetentionDays == appliedBackupDays ?? 1 {
            (backupRetentionDays, appliedBackupDays) = (days, days)
        }
        let isFilled = found.isFilled || found.instances.contains(where: \.isAvailable)
        isUnfilled = isFilled ? nil : true
        hasFormerData = found.hasFormerData ? true : nil
        if isFilled { origin = nil }
        // A backtrack cannot finish without an instance, so the former volume's backups go on.
        let isBackedUp = restorable?.volume == found.volume || found.hasFormerData && found.instanceIDs.isEmpty
        restorable?.isSuperseded = isBackedUp ? nil : true
        masterKey = found.masterKey ?? masterKey
        isLocked = found.isLocked ? true : nil
    }
}

extension DesiredState {
    fileprivate mutating func followVersion(
        of record: inout ClusterRecord, _ found: ObservedCluster, _ offer: EngineOffer
    ) {
        // An upgrade outside the API changes the major version, as does a backtrack or restore across an upgrade.
        if found.majorVersion != nil, found.isFilled, record.upgrade == nil, record.family != offer.family {
            setEngineVersion(offer.version, of: &record)
        }
        // The installed package's minor version may have changed. A cluster that is not running keeps its version.
        if record.family == offer.family, found.instances.contains(where: \.isAvailable) {
            record.engineVersion = offer.version
        }
    }

    fileprivate mutating func follow(_ found: ObservedCluster.Instance, downZones: [String], _ account: Account) {
        guard let known = instance(inPlane: found.id) else { return }
        instances[known.id]?.host = found.host.isEmpty ? nil : found.host
        instances[known.id]?.port = found.port
        instances[known.id]?.incarnation = found.incarnation
        if let zone = account.zone(found.zone) { instances[known.id]?.zone = zone }
        instances[known.id]?.isZoneDown = downZones.contains(found.zone) ? true : nil
        notePause(of: known, found, account)
        noteRestart(of: known, found, account)
    }

    /// Records pauses and resumes. The new engine process after a resume does not count as a restart.
    private mutating func notePause(
        of instance: InstanceRecord, _ found: ObservedCluster.Instance, _ account: Account
    ) {
        guard found.isPaused || found.isAvailable, found.isPaused != (instance.isPaused == true) else { return }
        instances[instance.id]?.isPaused = found.isPaused ? true : nil
        if found.isPaused { instances[instance.id]?.enginePID = nil }
        let events: [EventKind] = found.isPaused ? [.pauseStarted, .paused] : [.resumeStarted, .resumed]
        for event in events { note(event, instance: instance, account: account) }
    }

    /// Records the recovery of an engine that exited unexpectedly or lost its zone, and its restart as a new process.
    private mutating func noteRestart(
        of instance: InstanceRecord, _ found: ObservedCluster.Instance, _ account: Account
    ) {
        // `bringUp` emits the events for an instance that is coming up.
        guard let current = instances[instance.id], current.status == .available else { return }
        let isNew = found.isAvailable && found.enginePID != nil && found.enginePID != current.enginePID
        // Also report an engine that exited and recovered between two observations.
        let hasExited = found.endedByItself && (isNew || !found.isAvailable)
        let isCutOff = current.isZoneDown == true && !found.isAvailable
        if hasExited || isCutOff, current.enginePID != nil, current.isRecovering != true {
            instances[instance.id]?.isRecovering = true
            note(isCutOff ? .recoveryAwaitsZone : .recoveryStarted, instance: current, account: account)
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
    fileprivate mutating func mirrorInstances(
        of found: ObservedCluster, _ cluster: ClusterRecord, _ offer: EngineOffer, _ account: Account
    ) {
        guard cluster.status != .creating else { return }
        for member in members(of: cluster.id) where member.mustExist && member.isGone(from: found) {
            instances[member.id] = nil
            tellEndpoints(of: member.id)
            note(.instanceDeleted, instance: member, account: account)
        }
        let known = members(of: cluster.id)
        // One that holds up a deletion is only listed: its cluster may be a newer one of the same name.
        let added = [.available, .stopping, .deleting].contains(cluster.status) ? found.instanceIDs : []
        for id in added where instances[id] == nil && !known.contains(where: { $0.planeID == id }) {
            instances[id] = InstanceRecord(adopting: id, found, cluster, offer, account)
            // `StopDBCluster` did not know it yet.
            if cluster.status == .stopping { instances[id]?.status = .stopping }
            tellEndpoints(of: id)
        }
    }
}

extension InstanceRecord {
    /// Whether it was removed outside the API. Another may have taken its name between two observations.
    fileprivate func isGone(from found: ObservedCluster) -> Bool {
        if let incarnation, let current = found.instance(planeID)?.incarnation { return current != incarnation }
        // The step of an instance that is being deleted removes its record.
        return status != .deleting && !found.instanceIDs.contains(planeID)
    }
}
