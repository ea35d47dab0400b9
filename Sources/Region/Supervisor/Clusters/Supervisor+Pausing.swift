// SPDX-License-Identifier: Apache-2.0

internal import Endpoints
internal import Engines
internal import Foundation
internal import Glibc
internal import Logging
internal import Synchronization
internal import Threads

/// Pausing idle clusters, and resuming them when a client connects.
///
/// A paused cluster keeps its volume but has no engine or driver. The paused state is in the metadata, which
/// `RegionSetup.mayRun` consults, so it survives any restart. Meanwhile the endpoints hold and report arriving clients,
/// including at the instances' own addresses.
///
/// A client must not lose a connection that it has just made, so the endpoints first stop admitting clients. The pause
/// is committed only once they report no connections and the engines report no direct clients.
extension Supervisor {
    /// The endpoint process polls the topology four times a second.
    private static let endpointPatience: Duration = .seconds(2)

    /// Stores a report from the endpoint process.
    func take(_ report: EndpointReport) {
        endpointHeard.withLock { $0 = awake.now }
        let waited = endpointReport.withLock { known in
            defer { known = report }
            return known.waiting
        }
        // The new clients may be waiting for a paused cluster.
        if report.waiting > waited { clusterNews.signal() }
    }

    /// Pauses or resumes a cluster when due.
    /// - Returns: whether the cluster is paused and so needs no further checks
    func lookAfterPause(of cluster: ClusterRecord, _ records: [InstanceRecord]) throws -> Bool {
        guard cluster.isPaused || cluster.pauseSeconds > 0,
            !memory.withLock({ $0.pausing.contains(cluster.id) })
        else { return cluster.isPaused }
        switch try policy(for: cluster, records).verdict {
        case .stay: break
        case .resume: try resume(cluster.id)
        case .pause:
            memory.withLock { _ = $0.pausing.insert(cluster.id) }
            startThread("pause") { [self] in pause(cluster, records) }
        }
        return cluster.isPaused
    }

    private func policy(for cluster: ClusterRecord, _ records: [InstanceRecord]) throws -> PausePolicy {
        let running = records.filter(\.isRunning)
        let isSettled = !running.isEmpty && areServing(running, of: cluster) && cluster.pendingFailover == nil
        let settled = memory.withLock { memory -> Duration? in
            guard isSettled else {
                memory.settled[cluster.id] = nil
                return nil
            }
            let since = memory.settled[cluster.id] ?? .now
            memory.settled[cluster.id] = since
            return since.elapsed
        }
        let addresses = try endpointIDs(of: cluster).union(records.map { EndpointRecord.id(instance: $0.id) })
        let endpoints = endpointReports.filter { addresses.contains($0.id) }
        // A paused member of a global cluster would neither replicate nor learn of a role change.
        let isMember = try setup.globalPart(of: cluster)?.standsAlone == false
        var policy = PausePolicy(
            seconds: isMember ? 0 : cluster.pauseSeconds, isPaused: cluster.isPaused,
            settledMilliseconds: settled.map(\.inMilliseconds),
            endpoints: endpoints.map {
                PausePolicy.Endpoint(waiting: $0.waiting, quietMilliseconds: $0.quietMilliseconds)
            })
        policy.isNeeded = memory.withLock { $0.isNeeded(cluster.id) }
        return policy
    }

    /// The cluster's own endpoints, and its writer endpoints on each machine.
    private func endpointIDs(of cluster: ClusterRecord) throws -> Set<String> {
        let own = try setup.metadata.endpoints().filter { $0.cluster == cluster.id }.map(\.id)
        return try Set(own + (setup.machineEndpoints()[cluster.id]?.map(\.id) ?? []))
    }

    private func areServing(_ records: [InstanceRecord], of cluster: ClusterRecord) -> Bool {
        records.allSatisfy { serves($0.id, as: $0.id == cluster.writer ? .writer : .reader) }
    }

    // MARK: - Pausing

    private func pause(_ cluster: ClusterRecord, _ records: [InstanceRecord]) {
        var isPaused = false
        do {
            if try !isUsed(records), try holdClients(of: cluster, records) {
                // A client may connect directly during the wait for the lock.
                isPaused = try exclusively { try !isUsed(records) && decidePause(of: cluster, records) }
            }
        } catch {
            logger.info("cannot pause a cluster", metadata: ["cluster": "\(cluster.id)", "error": "\(error)"])
        }
        let isCalledOff = !isPaused
        memory.withLock { memory in
            // Restart the idle timer.
            if isCalledOff { memory.settled[cluster.id] = nil }
            memory.held.remove(cluster.id)
            memory.pausing.remove(cluster.id)
        }
    }

    /// Whether any client is connected directly to an engine, as proxies are.
    private func isUsed(_ records: [InstanceRecord]) throws -> Bool {
        try records.filter(\.isRunning).contains { record in
            let request = AdminRequest(.users, instance: record.id)
            return try client(ofInstance: record.id).send(request, timeoutSeconds: 5).required(\.users, "users") > 0
        }
    }

    /// Makes the endpoints stop admitting clients.
    /// - Returns: whether the cluster is still idle once they have stopped
    private func holdClients(of cluster: ClusterRecord, _ records: [InstanceRecord]) throws -> Bool {
        memory.withLock { _ = $0.held.insert(cluster.id) }
        let known = try endpointIDs(of: cluster)
        let end = ContinuousClock.now + Self.endpointPatience
        while ContinuousClock.now < end, !isEnding {
            let endpoints = endpointReports.filter { known.contains($0.id) }
            if endpoints.allSatisfy(\.isHeld) { return try policy(for: cluster, records).verdict == .pause }
            usleep(10_000)
        }
        return false
    }

    /// - Returns: false if there have been commands for the cluster meanwhile
    private func decidePause(of cluster: ClusterRecord, _ records: [InstanceRecord]) throws -> Bool {
        guard try setup.metadata.instances(of: cluster.id) == records, !memory.withLock({ $0.isNeeded(cluster.id) }),
            try setup.metadata.setPaused(true, cluster: cluster.id)
        else { return false }
        logger.notice("pausing an idle cluster", metadata: ["cluster": "\(cluster.id)"])
        do {
            try setup.saveRoles()
            for record in records where record.isRunning { try release(record.id) }
        } catch {
            // Nothing watches the engines of a paused cluster.
            _ = try setup.metadata.setPaused(false, cluster: cluster.id)
            try? retellingOnError(cluster.id) { try startInstances(of: cluster.id) }
            throw error
        }
        return true
    }

    // MARK: - Resuming

    /// Restarts the instances of a paused cluster without waiting for them.
    /// - Returns: false if the cluster was not paused
    @discardableResult
    func resume(_ id: String) throws -> Bool {
        guard try setup.metadata.clusters().contains(where: { $0.id == id && $0.isPaused }) else { return false }
        // The pause may still be sending stop commands to the instances.
        waitUntil { isEnding || !memory.withLock { $0.pausing.contains(id) } }
        memory.withLock { $0.resumed[id] = .now }
        guard try setup.metadata.setPaused(false, cluster: id) else { return false }
        logger.notice("resuming a paused cluster", metadata: ["cluster": "\(id)"])
        try startInstances(of: id)
        return true
    }

    /// Starts the instances of an unpaused cluster without waiting for them.
    func startInstances(of id: String) throws {
        let records = try setup.metadata.instances(of: id).filter(\.isRunning)
        memory.withLock { memory in
            for record in records {
                memory.excuseAbsence(of: record.id)
                memory.resuming.insert(record.id)
            }
        }
        defer { for record in records { startThread("resume") { [self] in startAgain(record) } } }
        try setup.saveRoles()
    }

    /// Resumes a cluster for a caller that needs its engines. Waits until they serve, with the same timeout as clients.
    /// The caller must not hold `commandLock`, under which the instances start.
    func awaken(_ id: String) throws {
        try resume(id)
        // Another command or a client may have begun the resume.
        guard let began = memory.withLock({ $0.resumed[id] }) else { return }
        defer { memory.withLock { if $0.resumed[id] == began { $0.resumed[id] = nil } } }
        let left = Duration.seconds(EndpointService.holdSeconds) - began.elapsed
        try waitUntil(timeout: left, every: .milliseconds(20)) {
            guard !isEnding, let cluster = try setup.metadata.cluster(id) else {
                return true
            }
            return areServing(try setup.metadata.instances(of: id).filter(\.isRunning), of: cluster)
        }
    }

    private func startAgain(_ record: InstanceRecord) {
        // An exiting process accepts no commands.
        let role = RoleKind.instance.role(record.id)
        waitUntil { isEnding || !keepers.contains { $0.role == role && $0.isEnding } }
        // Wait for the endpoint process to free the instance's address. If that process has exited, it is already free.
        let address = EndpointRecord.id(instance: record.id)
        waitUntil(timeout: Self.endpointPatience) { !endpointReports.contains { $0.id == address } }
        finishResuming(record.id)
    }
}
