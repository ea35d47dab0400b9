// SPDX-License-Identifier: Apache-2.0

internal import Endpoints
internal import Foundation
internal import Glibc
internal import Logging
internal import StorageNode
internal import Synchronization

/// Pausing clusters that nobody uses, and resuming them for whoever comes.
///
/// A paused cluster has no engine and no driver; its volume is where it was. That it is paused stands in the metadata, by
/// which `RegionSetup.mayRun` goes, so it stays so whatever starts again. Meanwhile the endpoints keep clients waiting, also
/// at the instances' own addresses, and say so.
///
/// Nobody is to lose a connection that he has just made. So the endpoints first let nobody in any more; only when they say
/// that nobody is there, and the engines that nobody uses them in another way, is it decided.
extension Supervisor {
    /// The endpoints' process asks four times a second what the region looks like.
    private static let endpointPatience: Duration = .seconds(2)

    /// Takes what the endpoints' process says.
    func take(_ report: EndpointReport) {
        let waited = endpointReport.withLock { known in
            defer { known = report }
            return known.waiting
        }
        // It may be for a cluster that is paused.
        if report.waiting > waited { clusterNews.signal() }
    }

    /// Pauses or resumes a cluster if it is time to.
    /// - Returns: whether it is paused, so that there is nothing else to look after
    func lookAfterPause(of cluster: ClusterRecord, _ records: [InstanceRecord]) throws -> Bool {
        guard cluster.isPaused || cluster.pauseSeconds > 0,
            !memory.withLock({ $0.pausing.contains(cluster.id) })
        else { return cluster.isPaused }
        switch try policy(for: cluster, records).verdict {
        case .stay: break
        case .resume: try resume(cluster.id)
        case .pause:
            memory.withLock { _ = $0.pausing.insert(cluster.id) }
            Thread.detachNewThread { [self] in pause(cluster, records) }
        }
        return cluster.isPaused
    }

    private func policy(for cluster: ClusterRecord, _ records: [InstanceRecord]) throws -> PausePolicy {
        let running = records.filter(\.isRunning)
        let isSettled = !running.isEmpty && areServing(running, of: cluster) && cluster.failover?.isComplete != false
        let settled = memory.withLock { memory -> Duration? in
            guard isSettled else {
                memory.settled[cluster.id] = nil
                return nil
            }
            let since = memory.settled[cluster.id] ?? .now
            memory.settled[cluster.id] = since
            return since.duration(to: .now)
        }
        let addresses = try endpointIDs(of: cluster).union(records.map { EndpointRecord.id(instance: $0.id) })
        let endpoints = endpointReports.filter { addresses.contains($0.id) }
        var policy = PausePolicy(
            seconds: cluster.pauseSeconds, isPaused: cluster.isPaused,
            settledMilliseconds: settled.map { Int($0 / .milliseconds(1)) },
            endpoints: endpoints.map {
                PausePolicy.Endpoint(waiting: $0.waiting, quietMilliseconds: $0.quietMilliseconds)
            })
        policy.isNeeded = memory.withLock { $0.goingBack[cluster.id] != nil }
        return policy
    }

    /// Its own endpoints, and those that lead to its writer on each machine.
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
            if try !isUsed(records), try holdClients(of: cluster, records), try !isUsed(records) {
                isPaused = try ordering.withLock { _ in try decidePause(of: cluster, records) }
            }
        } catch {
            logger.info("a cluster is not paused", metadata: ["cluster": "\(cluster.id)", "error": "\(error)"])
        }
        let isCalledOff = !isPaused
        memory.withLock { memory in
            // From now on it has to be quiet for the whole time again.
            if isCalledOff { memory.settled[cluster.id] = nil }
            memory.held.remove(cluster.id)
            memory.pausing.remove(cluster.id)
        }
    }

    /// Whether anybody uses an engine without an endpoint, as proxies do.
    private func isUsed(_ records: [InstanceRecord]) throws -> Bool {
        try records.filter(\.isRunning).contains { record in
            var request = AdminRequest(.users)
            request.instance = record.id
            return try client(ofInstance: record.id).send(request, timeoutSeconds: 5).required(\.users, "users") > 0
        }
    }

    /// Has the endpoints let nobody in any more.
    /// - Returns: whether nobody is there since they do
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

    /// - Returns: false if there have been orders for the cluster meanwhile
    private func decidePause(of cluster: ClusterRecord, _ records: [InstanceRecord]) throws -> Bool {
        guard try setup.metadata.instances().filter({ $0.cluster == cluster.id }) == records,
            try setup.metadata.setPaused(true, cluster: cluster.id)
        else { return false }
        logger.notice("a cluster that nobody uses is paused", metadata: ["cluster": "\(cluster.id)"])
        try setup.saveRoles()
        for record in records where record.isRunning { try release(record.id) }
        return true
    }

    // MARK: - Resuming

    /// Has the instances of a paused cluster start again, and returns at once.
    /// - Returns: false if it was not paused
    @discardableResult
    func resume(_ id: String) throws -> Bool {
        guard try setup.metadata.clusters().contains(where: { $0.id == id && $0.isPaused }) else { return false }
        // Its instances may still be told to stop, one after the other.
        while memory.withLock({ $0.pausing.contains(id) }), !isEnding { usleep(5_000) }
        guard try setup.metadata.setPaused(false, cluster: id) else { return false }
        logger.notice("a paused cluster is resumed", metadata: ["cluster": "\(id)"])
        try startInstances(of: id)
        return true
    }

    /// Has the instances of a cluster start that is not paused any more, and returns at once.
    func startInstances(of id: String) throws {
        let records = try setup.metadata.instances().filter { $0.cluster == id && $0.isRunning }
        memory.withLock { memory in
            for record in records {
                // That it is not there is no loss.
                memory.goneSince[record.id] = nil
                memory.wasAvailable.remove(record.id)
                memory.resuming.insert(record.id)
            }
        }
        for record in records { Thread.detachNewThread { [self] in startAgain(record) } }
        try setup.saveRoles()
    }

    /// The same for somebody who has an order for its engines. Waits until they serve, for as long as clients would.
    func awaken(_ id: String) throws {
        guard try resume(id) else { return }
        let end = ContinuousClock.now + .seconds(EndpointService.holdSeconds)
        while ContinuousClock.now < end, !isEnding {
            let records = try setup.metadata.instances().filter { $0.cluster == id && $0.isRunning }
            guard let cluster = try setup.metadata.clusters().first(where: { $0.id == id }),
                !areServing(records, of: cluster)
            else { return }
            usleep(20_000)
        }
    }

    private func startAgain(_ record: InstanceRecord) {
        // A process that is on its way out takes no order any more.
        let role = "instance-\(record.id)"
        while !isEnding, keepers.contains(where: { $0.role == role && $0.isEnding }) { usleep(10_000) }
        // The endpoints' process leaves the instance's address to the engine; if it has ended, nobody is there.
        let address = EndpointRecord.id(instance: record.id)
        let end = ContinuousClock.now + Self.endpointPatience
        while ContinuousClock.now < end, endpointReports.contains(where: { $0.id == address }) {
            usleep(5_000)
        }
        memory.withLock { _ = $0.resuming.remove(record.id) }
        do { try adopt(record, keyKnown: true) } catch {
            logger.error("an instance is not resumed", metadata: ["instance": "\(record.id)", "error": "\(error)"])
        }
    }
}
