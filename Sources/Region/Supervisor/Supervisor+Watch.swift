// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Foundation
internal import Glibc
internal import Logging
internal import StorageNode
internal import Synchronization

/// Listening to the processes that run instances: each says how its instances are when something happens, and twice a second.
///
/// The end of a process is known at once, by the end of its stream; one that is frozen is known by its silence.
extension Supervisor {
    struct Heard {
        var at: ContinuousClock.Instant
        var instances: [InstanceStatus]
    }

    /// What is remembered of instances beyond what their processes say.
    struct Memory {
        /// By process.
        var heard: [String: Heard] = [:]
        /// When a process was heard after all had been silent.
        var woke: ContinuousClock.Instant?
        /// By instance: since when no process has it, and whether it had let clients in.
        var goneSince: [String: ContinuousClock.Instant] = [:]
        var wasAvailable: Set<String> = []
        /// When the newest failover of a cluster was decided, if this process did it.
        var decided: [String: ContinuousClock.Instant] = [:]
        /// When the new writer of a failover that goes on was told last, by cluster.
        var told: [String: ContinuousClock.Instant] = [:]
        /// When an instance that its process does not have was asked for last, by instance.
        var missed: [String: ContinuousClock.Instant] = [:]
        /// When an instance was given up as a writer that does not come up, by instance; forgotten once its successor serves.
        var givenUp: [String: ContinuousClock.Instant] = [:]
        /// When readers of a cluster were told the newest mark.
        var marked: [String: ContinuousClock.Instant] = [:]
        /// Since when all instances of a cluster serve, and were not found in use when it was to be paused.
        var settled: [String: ContinuousClock.Instant] = [:]
        /// Clusters that are about to be paused, and those whose endpoints let nobody in for that.
        var pausing: Set<String> = []
        var held: Set<String> = []
        /// Instances of a resumed cluster whose own address is not theirs yet.
        var resuming: Set<String> = []
        /// Clusters that are going back to an earlier moment, each with what tells the wish from others.
        var goingBack: [String: String] = [:]
        /// What processes are to be told once they take orders: by role and process id, then by its subject.
        var untold: [String: [String: Adoption]] = [:]
    }

    /// Follows one process until the region ends or the process is not to run any more.
    func watchProcess(_ keeper: any RoleKeeper) {
        Thread.detachNewThread { [self] in
            while !isEnding, keepers.contains(where: { $0 === keeper }) {
                defer { usleep(10_000) }
                guard keeper.pid != nil else { continue }
                _ = try? keeper.client.send(AdminRequest(.watch), timeoutSeconds: 3600) { [self] reply in
                    guard let process = reply.process else { return }
                    hear(process.instances, from: keeper.role)
                }
                let wasHeard = memory.withLock { $0.heard.removeValue(forKey: keeper.role) != nil }
                if wasHeard { clusterNews.signal() }
            }
            memory.withLock { _ = $0.heard.removeValue(forKey: keeper.role) }
            clusterNews.signal()
        }
    }

    /// When no process has spoken for so long, it is the machine or the supervisor that stood still.
    private static let commonSilence = Duration.milliseconds(FailoverPolicy.silenceLimitMilliseconds / 2)

    private func hear(_ instances: [InstanceStatus], from role: String) {
        memory.withLock { memory in
            if let last = memory.heard.values.lazy.map(\.at).max(), last.duration(to: .now) > Self.commonSilence {
                memory.woke = .now
            }
            memory.heard[role] = Heard(at: .now, instances: instances)
            for instance in instances {
                memory.goneSince[instance.id] = nil
                if instance.phase == .available { memory.wasAvailable.insert(instance.id) }
            }
        }
        clusterNews.signal()
    }

    /// What was heard of an instance last, and how long ago.
    func heard(of id: String) -> (status: InstanceStatus, ago: Duration)? {
        memory.withLock { memory in
            for heard in memory.heard.values {
                if let status = heard.instances.first(where: { $0.id == id }) {
                    return (status, heard.at.duration(to: .now))
                }
            }
            return nil
        }
    }

    /// Whether a zone's machine was lost before this supervisor began, and is not back.
    private func isLost(_ zone: String) -> Bool {
        guard let host = setup.host(ofZone: zone) else { return false }
        return host.address == nil || hosts[zone]?.contact == nil && (try? setup.absentZone()) == zone
    }

    func member(_ record: InstanceRecord) -> FailoverPolicy.Member {
        var sight = FailoverPolicy.Sight.away
        if record.isRunning {
            if let (status, ago) = heard(of: record.id) {
                sight = .seen(status, agoMilliseconds: Int(ago / .milliseconds(1)))
            } else if isLost(record.zone) {
                sight = .lost
            } else {
                let (since, wasAvailable) = memory.withLock { memory in
                    let since = memory.goneSince[record.id] ?? .now
                    memory.goneSince[record.id] = since
                    return (since, memory.wasAvailable.contains(record.id))
                }
                sight = .gone(
                    forMilliseconds: Int(since.duration(to: .now) / .milliseconds(1)), wasAvailable: wasAvailable)
            }
        }
        return FailoverPolicy.Member(
            id: record.id, zone: record.zone, tier: record.tier, memoryBytes: record.memoryBytes, sight: sight)
    }

    // MARK: - Clusters

    /// The longest time between two looks at the clusters; news come at once.
    private static let lookMilliseconds: Int32 = 250
    /// How often readers are told how far the volume and the stream belong together.
    private static let markInterval: Duration = .seconds(10)
    /// A new writer that does not come up is told again this often.
    private static let reminderInterval: Duration = .seconds(5)
    /// A writer that was given up is not tried again for so long in the place of another one that does not come up either.
    private static let retryInterval: Duration = .seconds(600)

    func watchClusters() {
        while !isEnding {
            // One look for all that has come meanwhile.
            let seen = clusterNews.value
            do {
                let instances = try setup.metadata.instances()
                try eachCluster { cluster in try look(at: cluster, instances.filter { $0.cluster == cluster.id }) }
            } catch {
                logger.error("cannot look after the clusters", metadata: ["error": "\(error)"])
            }
            clusterNews.wait(seen: seen, milliseconds: Self.lookMilliseconds)
        }
    }

    /// Trouble with one cluster is no reason to neglect those after it.
    func eachCluster(_ body: (ClusterRecord) throws -> Void) throws {
        try setup.clusters().attemptEach(body) { cluster, error in
            logger.error("cannot look after a cluster", metadata: ["cluster": "\(cluster.id)", "error": "\(error)"])
        }
    }

    private func look(at cluster: ClusterRecord, _ records: [InstanceRecord]) throws {
        guard let writer = cluster.writer, cluster.state == .available, try !lookAfterPause(of: cluster, records) else {
            return
        }
        if let failover = cluster.failover, !failover.isComplete {
            try complete(failover, of: cluster, records)
            remind(failover, of: cluster)
        }
        let mayStart = setup.keyObstacle(to: cluster) == nil
        for record in records where mayStart && isMissed(record) {
            logger.notice("an instance is missed by its process", metadata: ["instance": "\(record.id)"])
            Thread.detachNewThread { [self] in try? adopt(record, keyKnown: true) }
        }
        guard records.count > 1 else { return }
        let givenUp = memory.withLock { $0.givenUp.filter { $0.value.duration(to: .now) < Self.retryInterval } }
        let members = records.map(member)
        // After these: one of them may have been the first to wake.
        let awake = memory.withLock { $0.woke }.map { Int($0.duration(to: .now) / .milliseconds(1)) }
        let policy = FailoverPolicy(
            members: members, writer: writer, givenUp: Set(givenUp.keys), awakeMilliseconds: awake ?? .max)
        if let reason = policy.loss, let target = policy.candidate {
            if policy.isFailing { memory.withLock { $0.givenUp[writer] = .now } }
            return try failOver(cluster, to: target.id, reason: reason, isPlanned: false)
        }
        guard let (status, _) = heard(of: writer) else { return }
        if status.watch.lost != nil, let record = records.first(where: { $0.id == writer }) {
            // There is nobody else: it may start again in its place, at once.
            try adopt(record, keyKnown: true)
        }
        if let mark = status.watch.mark { tell(mark, to: cluster.id, records) }
    }

    /// Whether a process that speaks has not had its instance for a while: orders that wait in a frozen process overtake each
    /// other when it wakes up. Or there is none, because it could not be started.
    private func isMissed(_ record: InstanceRecord) -> Bool {
        guard case .gone(let milliseconds, _) = member(record).sight,
            milliseconds > Int(Self.reminderInterval / .milliseconds(1)),
            !faults.withLock({ $0.instancesDown.contains(record.id) }), (try? setup.mayRun(record)) == true
        else { return false }
        let role = process(of: record.id)
        let hasNone = !keepers.contains { $0.role == role }
        return memory.withLock { memory in
            guard hasNone || memory.heard[role] != nil,
                memory.missed[record.id].map({ $0.duration(to: .now) >= Self.reminderInterval }) ?? true
            else { return false }
            memory.missed[record.id] = .now
            return true
        }
    }

    /// An order may have been lost with the process that was to take it.
    private func remind(_ failover: FailoverRecord, of cluster: ClusterRecord) {
        let isDue = memory.withLock { memory in
            guard let last = memory.told[cluster.id], last.duration(to: .now) < Self.reminderInterval * 2 else {
                memory.told[cluster.id] = .now
                return false
            }
            guard last.duration(to: .now) >= Self.reminderInterval else { return false }
            memory.told[cluster.id] = .now
            return true
        }
        if isDue { Thread.detachNewThread { [self] in tellNew(failover.to) } }
    }

    private func tell(_ mark: StreamMark, to cluster: String, _ records: [InstanceRecord]) {
        let isDue = memory.withLock { memory in
            if let last = memory.marked[cluster], last.duration(to: .now) < Self.markInterval { return false }
            memory.marked[cluster] = .now
            return true
        }
        guard isDue else { return }
        var request = AdminRequest(.mark)
        request.mark = ClusterMark(cluster: cluster, mark: mark)
        for role in Set(records.map { process(of: $0.id) }) where memory.withLock({ $0.heard[role] }) != nil {
            let (client, request) = (client(ofRole: role), request)
            Thread.detachNewThread { _ = try? client.send(request, timeoutSeconds: 5) }
        }
    }

    /// The process that runs an instance.
    func process(of instance: String) -> String {
        switch setup.layout {
        case .compact: keepers.first(where: \.hostsNodes)?.role ?? "storage"
        case .zones: "instance-\(instance)"
        }
    }

    /// The writer of a cluster, which its process still speaks of. A paused cluster is resumed for it.
    func runningWriter(of cluster: String) throws -> String {
        try awaken(cluster)
        let writer = try setup.metadata.clusters().first { $0.id == cluster }?.writer
        guard let writer, let (status, ago) = heard(of: writer), status.part == .writer,
            ago < .milliseconds(FailoverPolicy.silenceLimitMilliseconds)
        else { throw RegionError("\(cluster) has no writer that runs", remedy: "see `borealis status`") }
        return writer
    }

    func client(forWriterOf cluster: String) throws -> AdminClient {
        try client(ofInstance: runningWriter(of: cluster))
    }

    /// Asks the process that runs an instance.
    func client(ofInstance id: String) -> AdminClient { client(ofRole: process(of: id)) }

    func client(ofRole role: String) -> AdminClient {
        keepers.first { $0.role == role }?.client ?? AdminClient(path: directory.socket(role))
    }
}
