// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Foundation
internal import Glibc
internal import Logging
internal import Synchronization
internal import Threads

/// Monitoring the processes that run instances. Each reports its instances' status on every change and twice a second.
///
/// A process exit is detected immediately, because the stream ends. A frozen process is detected by its silence.
extension Supervisor {
    struct Heard {
        var at: ContinuousClock.Instant
        /// The same moment by the `AwakeClock`.
        var awakeAt: Duration
        var instances: [InstanceStatus]
        /// A role's name can be used again while the stream from its frozen predecessor is still open.
        var keeper: ObjectIdentifier
    }

    /// The supervisor's in-memory state about instances, beyond what their processes report.
    struct Memory {
        /// By process.
        var heard: [String: Heard] = [:]
        /// By process: when it was last asked to report, by the `AwakeClock`.
        var asked: [String: Duration] = [:]
        /// When the first report arrived after all processes had been silent.
        var woke: ContinuousClock.Instant?
        /// By instance: since when no process has reported it, and whether it had accepted clients.
        var goneSince: [String: ContinuousClock.Instant] = [:]
        var wasAvailable: Set<String> = []
        /// When the newest failover of a cluster was decided, if this process did it.
        var decided: [String: ContinuousClock.Instant] = [:]
        /// When the new writer of an incomplete failover was last notified, by cluster.
        var told: [String: ContinuousClock.Instant] = [:]
        /// When a process was last told to start a missing instance, by instance.
        var missed: [String: ContinuousClock.Instant] = [:]
        /// Since when an instance has reported the wrong part, or was last told the right one.
        var miscast: [String: ContinuousClock.Instant] = [:]
        /// When an instance was abandoned as a writer for failing to start. Cleared once its successor serves.
        var givenUp: [String: ContinuousClock.Instant] = [:]
        /// When a cluster's readers were last sent a stream mark.
        var marked: [String: ContinuousClock.Instant] = [:]
        /// Since when all of a cluster's instances have been serving. Reset when a pause attempt finds them in use.
        var settled: [String: ContinuousClock.Instant] = [:]
        /// Clusters that are being paused, and those whose endpoints have stopped admitting clients for the pause.
        var pausing: Set<String> = []
        var held: Set<String> = []
        /// When a paused cluster was resumed. Cleared once a command has waited for its instances.
        var resumed: [String: ContinuousClock.Instant] = [:]
        /// Instances that wait for the endpoint process to free their address, or for the metadata to be copied.
        var resuming: Set<String> = []
        /// The running backtrack or upgrade, by cluster.
        var exchanging: [String: Turn] = [:]
        /// Orders queued until a process accepts them: by role and process id, then by subject.
        var untold: [String: [String: Adoption]] = [:]

        /// For an instance that was stopped on purpose: its absence so far does not count as a failure.
        mutating func excuseAbsence(of instance: String) {
            goneSince[instance] = nil
            wasAvailable.remove(instance)
        }
    }

    /// Watches one process until the region stops or the process's keeper is removed.
    func watchProcess(_ keeper: any RoleKeeper) {
        startThread("watch") { [self] in
            while !isEnding, isKept(keeper) {
                defer { usleep(10_000) }
                memory.withLock { $0.asked[keeper.role] = awake.now }
                guard keeper.pid != nil else { continue }
                _ = try? keeper.client.send(AdminRequest(.watch), timeoutSeconds: 3600) { [self] reply in
                    if let process = reply.process, isKept(keeper) { hear(process.instances, from: keeper) }
                }
                forgetReports(of: keeper)
            }
            memory.withLock { $0.asked[keeper.role] = nil }
        }
    }

    private func isKept(_ keeper: any RoleKeeper) -> Bool { keepers.contains { $0 === keeper } }

    func forgetReports(of keeper: any RoleKeeper) {
        let wasHeard = memory.withLock { memory in
            memory.heard[keeper.role]?.keeper == ObjectIdentifier(keeper)
                && memory.heard.removeValue(forKey: keeper.role) != nil
        }
        if wasHeard { clusterNews.signal() }
    }

    /// If no process has reported for this long, the machine or the supervisor itself was stalled.
    private static let commonSilence = Duration.milliseconds(FailoverPolicy.silenceLimitMilliseconds / 2)

    private func hear(_ instances: [InstanceStatus], from keeper: any RoleKeeper) {
        memory.withLock { memory in
            if let last = memory.heard.values.lazy.map(\.at).max(), last.elapsed > Self.commonSilence {
                memory.woke = .now
            }
            memory.heard[keeper.role] = Heard(
                at: .now, awakeAt: awake.now, instances: instances, keeper: ObjectIdentifier(keeper))
            for instance in instances {
                memory.goneSince[instance.id] = nil
                if instance.phase == .available { memory.wasAvailable.insert(instance.id) }
            }
        }
        clusterNews.signal()
    }

    /// An instance's last reported status, and for how long the supervisor has been listening for the next.
    func heard(of id: String) -> (status: InstanceStatus, ago: Duration)? {
        memory.withLock { memory in
            for heard in memory.heard.values {
                if let status = heard.instances.first(where: { $0.id == id }) {
                    return (status, awake.now - heard.awakeAt)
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
                sight = .seen(status, agoMilliseconds: ago.inMilliseconds)
            } else if isLost(record.zone) {
                sight = .lost
            } else {
                let (since, wasAvailable) = memory.withLock { memory in
                    let since = memory.goneSince[record.id] ?? .now
                    memory.goneSince[record.id] = since
                    return (since, memory.wasAvailable.contains(record.id))
                }
                sight = .gone(
                    forMilliseconds: since.elapsed.inMilliseconds, wasAvailable: wasAvailable)
            }
        }
        return FailoverPolicy.Member(
            id: record.id, zone: record.zone, tier: record.tier, memoryBytes: record.memoryBytes, sight: sight,
            disk: diskTrouble(inZone: record.zone))
    }

    // MARK: - Clusters

    /// The maximum interval between checks of the clusters. A new report triggers a check immediately.
    private static let lookMilliseconds: Int32 = 250
    /// How often readers are sent the mark that ties the stream to the volume.
    private static let markInterval: Duration = .seconds(10)
    /// How often the start command is resent to a new writer that has not come up.
    private static let reminderInterval: Duration = .seconds(5)
    /// For this long, an abandoned writer is not chosen to replace another writer that also fails to start.
    private static let retryInterval: Duration = .seconds(600)

    func watchClusters() {
        while !isEnding {
            // One pass handles all reports that have arrived meanwhile.
            let seen = clusterNews.value
            do {
                let instances = try setup.metadata.instances()
                try eachCluster { cluster in try look(at: cluster, instances.filter { $0.cluster == cluster.id }) }
            } catch {
                logger.error("cannot monitor the clusters", metadata: ["error": "\(error)"])
            }
            clusterNews.wait(seen: seen, milliseconds: Self.lookMilliseconds)
        }
    }

    /// An error in one cluster does not skip the remaining ones.
    func eachCluster(_ body: (ClusterRecord) throws -> Void) throws {
        try setup.runnableClusters().attemptEach(body) { cluster, error in
            logger.error("cannot monitor a cluster", metadata: ["cluster": "\(cluster.id)", "error": "\(error)"])
        }
    }

    private func look(at cluster: ClusterRecord, _ records: [InstanceRecord]) throws {
        guard let writer = cluster.writer else { return }
        // A fenced writer waits for a verdict. The failover policy gives none if it is alone or has never served.
        if let (status, ago) = heard(of: writer), status.watch.isFenced == true, ago < Self.commonSilence,
            records.count == 1 || status.watch.lost == nil
        {
            startThread("adopt") { [self] in adoptAtOnce(writer) }
        }
        guard cluster.state == .available else { return try look(atUnfilled: cluster, records) }
        guard try !lookAfterPause(of: cluster, records) else { return }
        if let failover = cluster.pendingFailover {
            try complete(failover, of: cluster, records)
            remind(failover, of: cluster)
        } else {
            for record in records where isMiscast(record, writer: writer) {
                logger.notice("an instance has the wrong part", metadata: ["instance": "\(record.id)"])
                startThread("adopt") { [self] in adoptAtOnce(record.id) }
            }
        }
        startMissing(records, of: cluster)
        guard records.count > 1 else { return }
        let givenUp = memory.withLock { $0.givenUp.filter { $0.value.elapsed < Self.retryInterval } }
        let members = records.map(member)
        // Read after `members`: one of them may have been the first to wake.
        let sinceWaking = memory.withLock { $0.woke }.map(\.elapsed.inMilliseconds)
        let policy = FailoverPolicy(
            members: members, writer: writer, givenUp: Set(givenUp.keys), awakeMilliseconds: sinceWaking ?? .max)
        if let reason = policy.loss, let target = policy.candidate {
            if policy.isFailing { memory.withLock { $0.givenUp[writer] = .now } }
            return try failOver(cluster, to: target.id, reason: reason, isPlanned: false)
        }
        guard let (status, ago) = heard(of: writer) else { return }
        // A request to a frozen process would hold up the other clusters on every pass.
        if status.watch.lost != nil, ago < Self.commonSilence {
            // There is no candidate, so let the writer restart in place immediately.
            adoptAtOnce(writer)
        }
        if let mark = status.watch.mark { tell(mark, to: cluster.id, records) }
    }

    /// Only the writer runs until the volume is usable.
    private func look(atUnfilled cluster: ClusterRecord, _ records: [InstanceRecord]) throws {
        guard let writer = records.first(where: { $0.id == cluster.writer }) else { return }
        guard memory.withLock({ $0.exchanging[cluster.id] == nil }) else { return }
        // An exchange of volumes was interrupted with the engine stopped.
        if cluster.isPaused { try resume(cluster.id) }
        startMissing([writer], of: cluster)
        // Any instance can continue on a clone. A restore, in contrast, depends on the machine that has the backups.
        guard cluster.state == .cloned, isDown(zone: writer.zone),
            FailoverPolicy(members: [member(writer)], writer: writer.id).isLost
        else { return }
        // A writer that was interrupted itself would undo an upgrade that its successor may have finished.
        let former = cluster.pendingFailover?.from
        let heirs = records.filter { $0.isRunning && $0.id != former && !isDown(zone: $0.zone) }
        guard let heir = heirs.min(by: { $0.tier < $1.tier }) else { return }
        try failOver(cluster, to: heir.id, reason: "its machine is lost", isPlanned: false)
        startThread("release") { [self] in releaseUnlessWanted(writer.id) }
    }

    private func startMissing(_ records: [InstanceRecord], of cluster: ClusterRecord) {
        guard setup.keyObstacle(to: cluster) == nil else { return }
        for record in records where isMissed(record) {
            logger.notice("an instance is missing from its process", metadata: ["instance": "\(record.id)"])
            startThread("adopt") { [self] in adoptAtOnce(record.id) }
        }
    }

    /// Whether an instance has been missing for a while from a process that is reporting. That happens when commands
    /// queued in a frozen process are reordered as it wakes. Also true if the process could not be started.
    private func isMissed(_ record: InstanceRecord) -> Bool {
        guard case .gone(let milliseconds, _) = member(record).sight,
            milliseconds > Self.reminderInterval.inMilliseconds,
            !faults.withLock({ $0.instancesDown.contains(record.id) }), (try? setup.mayRun(record)) == true
        else { return false }
        let role = process(of: record.id)
        let hasNone = keeper(ofRole: role) == nil
        return memory.withLock { memory in
            guard hasNone || memory.heard[role] != nil,
                memory.missed[record.id].map({ $0.elapsed >= Self.reminderInterval }) ?? true
            else { return false }
            memory.missed[record.id] = .now
            return true
        }
    }

    /// Whether the writer has been running as a reader for a while, or the reverse. That happens when an order from
    /// before a failover arrives after it.
    private func isMiscast(_ record: InstanceRecord, writer: String) -> Bool {
        let isWrong = heard(of: record.id).map { status, ago in
            ago < Self.commonSilence && (status.part == .writer) != (record.id == writer)
        }
        return memory.withLock { memory in
            let since = memory.miscast[record.id] ?? .now
            let isDue = isWrong == true && since.elapsed >= Self.reminderInterval
            memory.miscast[record.id] = isWrong == true && !isDue ? since : nil
            return isDue
        }
    }

    /// Resends the new writer's command, which may have been lost when its process exited.
    private func remind(_ failover: FailoverRecord, of cluster: ClusterRecord) {
        let isDue = memory.withLock { memory in
            guard let last = memory.told[cluster.id], last.elapsed < Self.reminderInterval * 2 else {
                memory.told[cluster.id] = .now
                return false
            }
            guard last.elapsed >= Self.reminderInterval else { return false }
            memory.told[cluster.id] = .now
            return true
        }
        if isDue { startThread("adopt") { [self] in adoptAtOnce(failover.to) } }
    }

    private func tell(_ mark: StreamMark, to cluster: String, _ records: [InstanceRecord]) {
        let isDue = memory.withLock { memory in
            if let last = memory.marked[cluster], last.elapsed < Self.markInterval { return false }
            memory.marked[cluster] = .now
            return true
        }
        guard isDue else { return }
        var request = AdminRequest(.mark)
        request.mark = ClusterMark(cluster: cluster, mark: mark)
        for role in Set(records.map { process(of: $0.id) }) where memory.withLock({ $0.heard[role] }) != nil {
            let (client, request) = (client(ofRole: role), request)
            startThread("tell") { _ = try? client.send(request, timeoutSeconds: 5) }
        }
    }

    /// The process that runs an instance.
    func process(of instance: String) -> String {
        switch setup.layout {
        case .compact: keepers.first(where: \.hostsNodes)?.role ?? "storage"
        case .zones: RoleKind.instance.role(instance)
        }
    }

    /// A cluster's writer, provided that its process still reports it. Resumes a paused cluster first.
    func runningWriter(of cluster: String) throws -> String {
        try awaken(cluster)
        let writer = try setup.metadata.cluster(cluster)?.writer
        guard let writer, let (status, ago) = heard(of: writer), status.part == .writer,
            ago < .milliseconds(FailoverPolicy.silenceLimitMilliseconds)
        else {
            try checkHasWriter(self.cluster(cluster))
            throw RegionError("\(cluster) has no running writer", remedy: "see `borealis status`")
        }
        return writer
    }

    func client(forWriterOf cluster: String) throws -> AdminClient {
        try client(ofInstance: runningWriter(of: cluster))
    }

    /// A client for the process that runs an instance.
    func client(ofInstance id: String) -> AdminClient { client(ofRole: process(of: id)) }

    func client(ofRole role: String) -> AdminClient {
        keeper(ofRole: role)?.client ?? AdminClient(path: directory.socket(role))
    }
}
