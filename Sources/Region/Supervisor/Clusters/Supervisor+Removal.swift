// SPDX-License-Identifier: Apache-2.0

internal import Glibc
internal import Logging
internal import Synchronization

/// Removing an instance: a failover if it is the writer, then its process, its files and its record.
extension Supervisor {
    /// The cluster that must fail over before an instance is removed: the one it writes, if that has a running reader.
    /// No reader runs before the volume is filled.
    private func clusterToFailOver(from id: String) throws -> String? {
        guard let cluster = try setup.metadata.clusters().first(where: { $0.writer == id }), cluster.state == .available
        else { return nil }
        let running = try setup.metadata.instances(of: cluster.id).filter(\.isRunning).map(\.id)
        return running.contains(id) && running.count > 1 ? cluster.id : nil
    }

    /// The caller repeats this until the instance is gone. Takes `commandLock`, but not while it waits for engines or
    /// storage nodes.
    ///
    /// - Parameter awaitsActivity: keep the stopped instance while its spool has batches, unless its zone is down
    func removeInstance(_ id: String, awaitsActivity: Bool, emit: (AdminReply) -> Bool) throws {
        if let cluster = try clusterToFailOver(from: id) {
            try checkWriteQuorum(of: cluster, emit: emit)
            try awaken(cluster)
            try awaitRecount(in: cluster)
        }
        let stopped: InstanceRecord? = try exclusively {
            try stopForRemoval(id, awaitsActivity: awaitsActivity)
        }
        guard let record = stopped, isGone(id) else { return }
        if awaitsActivity, !isDown(zone: record.zone) {
            draining.withLock { _ = $0.insert(id) }
            guard try machine(ofZone: record.zone).activity(of: id, without: []).isEmpty else { return }
        }
        try fenceIfUnreachable(record)
        try forgetIfGone(record)
    }

    /// A writer on an unreachable machine cannot be told to stop. Unless fenced, it could commit to a cluster that
    /// counts as stopped, or after a final backup.
    func fenceIfUnreachable(_ record: InstanceRecord) throws {
        guard !record.isRunning, let host = hosts[record.zone] else { return }
        // A request to stop can fail some seconds before the machine counts as unreachable.
        let isLeftRunning = hasEnded(record.id) && host.process(RoleKind.instance.role(record.id))?.pid != nil
        guard host.contact == nil || isLeftRunning,
            let cluster = try setup.metadata.cluster(record.cluster), cluster.writer == record.id,
            cluster.state == .available
        else { return }
        logger.notice("fencing a stopped writer whose machine is unreachable", metadata: ["instance": "\(record.id)"])
        _ = try? backups.recover(cluster.volume)
    }

    /// Finishes the removals that nobody repeats, because the command or the last supervisor was interrupted.
    ///
    /// A zone that is down is left alone: a writer there would have to be fenced, and a failed disk would hold up other
    /// commands on every attempt.
    func watchRemovals() {
        while !isEnding {
            let records = (try? setup.metadata.instances()) ?? []
            for record in records where record.isLeaving && !isDown(zone: record.zone) {
                // A process on a host outlives the supervisor that began its removal.
                let role = RoleKind.instance.role(record.id)
                if hosts[record.zone]?.report?.processes.contains(where: { $0.role == role }) == true { continue }
                do { try forgetIfGone(record) } catch {
                    logger.error(
                        "cannot remove an instance", metadata: ["instance": "\(record.id)", "error": "\(error)"])
                }
            }
            sleep(5)
        }
    }

    private func forgetIfGone(_ record: InstanceRecord) throws {
        try exclusively {
            // Another command may have started or removed it meanwhile.
            if try setup.metadata.instance(record.id) == record, isGone(record.id) { try forget(instance: record) }
        }
    }

    private func isGone(_ id: String) -> Bool { !askInstances().contains(where: { $0.id == id }) && hasEnded(id) }

    /// - Returns: the instance's new record; nil if there is no such instance
    private func stopForRemoval(_ id: String, awaitsActivity: Bool) throws -> InstanceRecord? {
        guard let record = try setup.metadata.instance(id) else { return nil }
        if let cluster = try clusterToFailOver(from: id) {
            _ = try failOver(FailoverRequest(of: cluster, reason: "\(id) is being removed"))
        }
        var stopped = record
        stopped.isRunning = false
        if record.isRunning { stopped.isLeaving = !awaitsActivity }
        // The command may be repeated for minutes, and each save sends the metadata to every machine.
        if record.isRunning || outdated.contains(record.cluster) {
            try setup.metadata.save(stopped)
            CrashPoint.pass("instance-stopping")
            try retellingOnError(record.cluster) { try setup.saveRoles() }
        }
        try release(id)
        CrashPoint.pass("instance-released")
        return stopped
    }

    private func forget(instance record: InstanceRecord) throws {
        let id = record.id
        // The directory may hold the only record that the volume is filled. Without that record, the next instance
        // would get a fresh volume. On a clone it would simply continue.
        let machine = machine(ofZone: record.zone)
        if let cluster = try setup.metadata.cluster(record.cluster), cluster.writer == id, cluster.state != .available,
            cluster.state != .cloned || !isDown(zone: record.zone), try machine.hasFilled(cluster.volume, instance: id)
        {
            try setup.metadata.setState(.available, cluster: record.cluster)
        }
        try machine.removeInstance(id, (try? setup.instance(record))?.engine)
        CrashPoint.pass("instance-emptied")
        let wasWriter = try setup.metadata.cluster(record.cluster)?.writer == id
        try setup.metadata.removeInstance(id)
        if wasWriter { try setup.placeRestore(of: record.cluster) }
        CrashPoint.pass("instance-forgotten")
        // The name may be used again.
        draining.withLock { _ = $0.remove(id) }
        faults.withLock { $0.instancesDown.removeAll { $0 == id } }
        memory.withLock { memory in
            memory.givenUp[id] = nil
            memory.excuseAbsence(of: id)
        }
        try saveAndTellInstances(of: record.cluster)
    }
}
