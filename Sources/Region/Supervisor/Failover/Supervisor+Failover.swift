// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Foundation
internal import Glibc
internal import Logging
internal import Synchronization
internal import Threads
internal import VolumeModel

/// Failover: giving a cluster a new writer.
///
/// The decision is one metadata transaction. From then on the target is the writer, whichever process crashes. The
/// remaining steps are idempotent: write the processes' settings, tell the old writer to stop and the new one to start.
/// The new writer takes the volume's next epoch, which fences the old one whether or not it got the command. Once the
/// new writer accepts connections, the failover is recorded as complete and all other instances follow it as readers.
extension Supervisor {
    /// The old writer's shutdown timeout in a planned failover. After that it is killed and its successor runs
    /// recovery.
    private static let handoverMilliseconds = 1500
    /// The timeout for a command. A process that misses it will be fenced by the new epoch.
    private static let commandSeconds = 2
    /// Long enough for a reader to count the storage nodes again.
    private static let recountPatience: Duration = .seconds(6)

    /// Promotes a reader. Returns its name once the decision is made; the status shows when the failover completes.
    /// The caller has awakened the cluster.
    func failOver(_ request: FailoverRequest) throws -> String {
        let id = request.cluster
        let cluster = try self.cluster(id)
        guard let writer = cluster.writer else { throw try noWriter(in: id) }
        guard !cluster.isPaused else { throw RegionError("\(id) has just been paused", remedy: "try again") }
        let records = try setup.metadata.instances(of: id)
        if let target = request.instance {
            guard target != writer else { return writer }
            guard records.contains(where: { $0.id == target }) else {
                throw RegionError("\(id) has no instance \(target)", remedy: "see `borealis status`")
            }
        }
        if let failover = cluster.pendingFailover {
            let age = memory.withLock { $0.decided[id] }?.elapsed ?? uptime
            let isOverdue = age > .milliseconds(FailoverPolicy.absenceLimitMilliseconds)
            guard isOverdue, request.instance != nil else {
                throw RegionError(
                    "a failover of \(id) to \(failover.to) is under way",
                    remedy: isOverdue
                        ? "wait, or choose another reader with --target" : "wait until `borealis status` says available"
                )
            }
        }
        if request.isFromCommandLine == true, let obstacle = setup.keyObstacle(to: cluster) { throw obstacle }
        let eligible: Set = request.instance.map { [$0] } ?? Set(records.map(\.id)).subtracting(request.avoided ?? [])
        let policy = FailoverPolicy(
            members: records.map(member).filter { $0.id == writer || eligible.contains($0.id) }, writer: writer)
        // A requested failover does not wait until a reader is known to reach the storage nodes.
        guard let target = policy.candidate ?? policy.ranked.first else {
            try checkHasWriter(cluster)
            let name = ClusterChoice.label(id, apiName: cluster.apiName)
            throw RegionError(
                request.instance.map { "\($0) does not accept connections" } ?? "\(name) has no available reader",
                remedy: "add one with `borealis instance add`, or wait until it is available")
        }
        guard !lacksQuorum(target.id) else {
            throw RegionError(
                "\(target.id) reaches fewer than four storage nodes",
                remedy: "repair its network, or choose another reader")
        }
        try failOver(cluster, to: target.id, reason: request.reason, isPlanned: true)
        guard let successor = try self.cluster(id).writer, successor != writer else {
            throw RegionError("\(target.id) has just been stopped, paused or removed", remedy: "try again")
        }
        // An automatic failover may have come first, while a hung writer was asked for a checkpoint.
        guard successor == request.instance ?? successor else {
            throw RegionError("\(id) has just failed over to \(successor)", remedy: "try again when it is available")
        }
        return successor
    }

    /// A reader can serve from its cache and the writer's stream without the storage nodes, but could not take over.
    private func lacksQuorum(_ reader: String) -> Bool {
        heard(of: reader)?.status.watch.reachesQuorum == false
    }

    /// After an outage, gives the target, or else any reader, time to notice that the storage nodes are back.
    func awaitRecount(in cluster: String, of target: String? = nil) throws {
        let writer = try self.cluster(cluster).writer
        let members = try target.map { [$0] } ?? setup.metadata.instances(of: cluster).map(\.id)
        let readers = members.filter { $0 != writer }
        waitUntil(timeout: Self.recountPatience) { readers.isEmpty || !readers.allSatisfy(lacksQuorum) }
    }

    func failOver(_ cluster: ClusterRecord, to target: String, reason: String, isPlanned: Bool) throws {
        guard let from = cluster.writer else { return }
        // Outside the lock, so that other clusters' failovers do not wait for this request.
        if isPlanned { settle(from) }
        let began = ContinuousClock.now
        let isDecided = try failoverLock.withLock { _ in
            let record = FailoverRecord(
                number: (cluster.failover?.number ?? 0) + 1, from: from, to: target, reason: reason,
                isPlanned: isPlanned)
            CrashPoint.pass("before-decision")
            guard try setup.metadata.decide(record, cluster: cluster.id) else { return false }
            memory.withLock { memory in
                memory.decided[cluster.id] = began
                memory.wasAvailable.remove(from)
            }
            logger.warning(
                "failover",
                metadata: ["cluster": "\(cluster.id)", "from": "\(from)", "to": "\(target)", "reason": "\(reason)"])
            CrashPoint.pass("decided")
            // Carry out the decision even if this fails: only restarting processes need the settings files.
            do { try setup.writeRoles() } catch {
                logger.error("cannot write the settings after a failover", metadata: ["error": "\(error)"])
                outdated.insert(cluster.id)
            }
            CrashPoint.pass("roles-written")
            return true
        }
        guard isDecided else { return }
        startThread("failover") { [self] in
            stopOld(from, isPlanned: isPlanned)
            CrashPoint.pass("old-stopped")
            adoptAtOnce(target)
            CrashPoint.pass("new-told")
            try? setup.saveCopies()
        }
    }

    /// Makes a writer's engine flush while it still serves, to shorten its shutdown or a recovery from its log. Best
    /// effort, with a timeout.
    func settle(_ id: String) {
        do {
            _ = try client(ofInstance: id).send(
                AdminRequest(.settle, instance: id), timeoutSeconds: Self.commandSeconds)
        } catch { logger.info("cannot checkpoint the writer", metadata: ["error": "\(error)"]) }
    }

    /// A planned failover waits until the old engine is down, so that the new one has nothing to recover. An unplanned
    /// one sends the command without waiting, since the old writer is fenced anyway.
    private func stopOld(_ id: String, isPlanned: Bool) {
        guard heard(of: id) != nil else { return }
        let release = Release(milliseconds: isPlanned ? Self.handoverMilliseconds : 0, part: .writer)
        let (client, request) = (client(ofInstance: id), AdminRequest(.release, instance: id, release: release))
        guard isPlanned else { return startThread("tell") { _ = try? client.send(request, timeoutSeconds: 5) } }
        let end = ContinuousClock.now + .milliseconds(Self.handoverMilliseconds + 500)
        _ = try? client.send(request, timeoutSeconds: Self.commandSeconds)
        waitUntil(timeout: end - .now, every: .milliseconds(5)) { heard(of: id) == nil }
    }

    // MARK: - Completion

    /// Completes a failover once the new writer accepts connections, and makes the other instances follow it.
    func complete(_ failover: FailoverRecord, of cluster: ClusterRecord, _ records: [InstanceRecord]) throws {
        guard let (status, _) = heard(of: failover.to), status.part == .writer, status.phase == .available else {
            return
        }
        var record = failover
        record.isComplete = true
        record.milliseconds = memory.withLock { memory in
            // One instance serves, so the failure was not common to all, and abandoned writers are candidates again.
            for member in records { memory.givenUp[member.id] = nil }
            return memory.decided.removeValue(forKey: cluster.id).map(\.elapsed.inMilliseconds)
        }
        CrashPoint.pass("new-available")
        try setup.metadata.complete(record, cluster: cluster.id)
        CrashPoint.pass("completed")
        logger.notice(
            "the new writer accepts connections",
            metadata: ["cluster": "\(cluster.id)", "writer": "\(failover.to)", "ms": "\(record.milliseconds ?? -1)"])
        for other in records where other.id != failover.to && other.isRunning {
            startThread("follow") { [self] in follow(other) }
        }
        startThread("metadata") { [setup] in try? setup.saveCopies() }
    }

    /// Makes an instance a reader of the current writer. A frozen process is killed, unless an injected fault froze it.
    func follow(_ record: InstanceRecord) {
        let keeper = keeper(ofRole: process(of: record.id))
        if setup.layout == .zones, let keeper, keeper.heldBy == nil, !frozen.withLock({ $0.contains(record.id) }),
            let (_, ago) = heard(of: record.id), ago > .milliseconds(FailoverPolicy.silenceLimitMilliseconds)
        {
            return keeper.signal(SIGKILL)
        }
        adoptAtOnce(record.id)
    }

    /// Called before an instance's process is restarted. A writer's restart waits for the outcome of the failover, so
    /// that it cannot use stale settings to take the volume from its successor.
    func awaitVerdict(role: String) {
        guard let id = RoleKind.instance.name(in: role), !isEnding else { return }
        // Leftover engine processes can no longer commit, but would keep their clients waiting.
        _ = try? signalEngine(of: id, SIGKILL)
        let decision = ContinuousClock.now + .seconds(2)
        let completion = ContinuousClock.now + .seconds(15)
        while !isEnding, ContinuousClock.now < completion {
            guard let cluster = try? setup.metadata.cluster(setup.metadata.instance(id)?.cluster),
                let count = try? setup.metadata.instances(of: cluster.id).count, count > 1
            else { return }
            if cluster.writer == id {
                // No reader is ready to take over, or the supervisor has just started.
                if ContinuousClock.now >= decision || !hasReadyReader(cluster) { return }
            } else if cluster.pendingFailover?.from != id {
                return
            }
            usleep(10_000)
        }
    }

    private func hasReadyReader(_ cluster: ClusterRecord) -> Bool {
        guard let writer = cluster.writer, let records = try? setup.metadata.instances(of: cluster.id) else {
            return false
        }
        return FailoverPolicy(members: records.map(member), writer: writer).candidate != nil
    }
}
