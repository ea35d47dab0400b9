// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Foundation
internal import Logging
internal import Synchronization
internal import Threads

/// Acting on the instances' reports: failing over, and repeating orders that were lost.
extension Supervisor {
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
            !faultsInForce.instancesDown.contains(record.id), (try? setup.mayRun(record)) == true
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
            // Entries are never cleared, so a much older one is from an earlier failover.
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
}
