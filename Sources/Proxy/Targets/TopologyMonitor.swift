// SPDX-License-Identifier: Apache-2.0

import Logging
import NIOCore
import ProxyCore

/// The engine-independent interface of a monitor, for the loop.
protocol TopologyWatch: AnyObject {
    func start()
    func stop()
    func alarm()
    /// Applies the group's new settings.
    func configure()
}

/// Polls every target of a group for its role, over a dedicated connection.
///
/// The servers report their own roles (`topologyQuestion`), so the proxy follows a failover even with the control plane
/// down. The polling interval is `calm`, or `alarmed` while there is no writer or after a connection was lost. If there
/// are two writers (a failed one came back), the one with the higher timeline or transaction number wins, or the one
/// that responds if the other does not.
final class TopologyMonitor<Backend: PooledBackend>: BackendOwner, TopologyWatch {
    private let calm = TimeAmount.milliseconds(1000)
    private let alarmed = TimeAmount.milliseconds(50)
    /// How long after an alarm targets that refuse connections are retried without backoff, in nanoseconds.
    private let urgent: Int64 = 60_000_000_000
    /// A target that has not responded for this many nanoseconds is the writer only if no other claims to be.
    private let silence: Int64 = 1_000_000_000
    /// Response timeout, after which the connection is closed and the target's last answer is discarded.
    private let patience: Int64 = 5_000_000_000

    private struct Probe {
        let id: Int
        let target: ProxyConfiguration.Address
        var connection: Backend?
        var isOpen = false
        var asked = false
        /// When the query was sent or the connection attempt began.
        var since: Int64 = 0
        var member: Topology.Member?
        var generation = 0
        var isEpoch = false
        /// It lacks transactions that the current writer had at its last answer.
        var isBehind = false
        var hasBeenReader = false
        /// The probe of a writer that this target was seen to replicate from while it claimed to be one too.
        var source: Int?
        /// When its lag exceeded the limit although there was a writer.
        var staleSince: Int64?
        /// The probe of another writer that was seen in a later epoch. Cleared if this target's role or epoch changes.
        var successor: Int?
        var failures = 0
        /// How many logins the target has refused. Each refusal makes the next attempt use the next credentials.
        var refusals = 0
        var retryAt: Int64 = 0
        /// The target timed out and has not responded since.
        var wasSilent = false
        var hasReportedLagUnknown = false

        /// How long an answer has been awaited.
        func silent(_ now: Int64) -> Int64 { connection != nil && (asked || !isOpen) ? now - since : 0 }
    }

    private let group: GroupContext
    private let loop: any EventLoop
    private let publish: (Topology) -> Void
    private var probes: [Probe] = []
    private var nextProbe = 0
    private var writerHeard: Int64 = 0
    private var file: TargetsFile?
    private var current = Topology()
    private var alarmUntil: Int64 = 0
    private var next: Scheduled<Void>?
    private var isHurried = false
    private var stopped = false

    init(group: GroupContext, loop: any EventLoop, publish: @escaping (Topology) -> Void) {
        self.group = group
        self.loop = loop
        self.publish = publish
        configure()
    }

    func configure() {
        // Reconnect probes that use fallback credentials, which may lack the privileges to see everything.
        for probe in probes where probe.refusals > 0 && probe.isOpen { probe.connection?.close() }
        file = group.configuration.targetsFile.map { TargetsFile(path: $0) }
        if file == nil { follow(group.configuration.targets) }
        readFile()
        update()
    }

    /// Until the file can be read, the targets are those known so far.
    private func readFile() {
        if let targets = file?.changed() { follow(targets) }
    }

    func start() { tick() }

    /// Replaces the list of targets. Those that remain keep their connections and state.
    private func follow(_ targets: [ProxyConfiguration.Address]) {
        for probe in probes where !targets.contains(probe.target) { probe.connection?.close() }
        var seen: Set<ProxyConfiguration.Address> = []
        probes = targets.filter { seen.insert($0).inserted }.map { target in
            if let known = probes.first(where: { $0.target == target }) { return known }
            nextProbe += 1
            return Probe(id: nextProbe, target: target)
        }
    }

    private func index(_ connection: Backend) -> Int? { probes.firstIndex { $0.id == connection.id } }

    func stop() {
        stopped = true
        next?.cancel()
        for probe in probes { probe.connection?.close() }
    }

    /// Called after a connection problem: polls immediately, and at the short interval for a while.
    func alarm() {
        alarmUntil = Uptime.now() + 3_000_000_000
        for index in probes.indices { probes[index].retryAt = 0 }
        askAll()
        // Bring the next tick forward, but do not let repeated alarms postpone it.
        if !isHurried { schedule() }
    }

    private func schedule() {
        if stopped { return }
        next?.cancel()
        let now = Uptime.now()
        isHurried = current.writer == nil || now < alarmUntil || probes.contains { $0.silent(now) > silence }
        next = loop.assumeIsolated().scheduleTask(in: isHurried ? alarmed : calm) { self.tick() }
    }

    private func tick() {
        if stopped { return }
        readFile()
        giveUpSilent()
        update()
        askAll()
        schedule()
    }

    /// Times out unresponsive targets, because a dead host does not close its connections.
    private func giveUpSilent() {
        let now = Uptime.now()
        for index in probes.indices where probes[index].silent(now) > patience {
            if !probes[index].wasSilent {
                let target = probes[index].target
                group.logger.warning(
                    "target has stopped responding", metadata: ["target": "\(target)"])
            }
            probes[index].wasSilent = true
            probes[index].connection?.close()
        }
    }

    private func askAll() {
        let now = Uptime.now()
        for index in probes.indices {
            if probes[index].connection == nil {
                if now >= probes[index].retryAt { open(index) }
            } else if probes[index].isOpen, !probes[index].asked {
                probes[index].asked = true
                probes[index].since = now
                probes[index].connection?.run(Backend.topologyQuestion)
            }
        }
    }

    private func open(_ index: Int) {
        guard let health = group.healthCredentials else { return }
        // Rotate credentials, or one password changed without the proxy's knowledge would leave all users without a
        // writer.
        let all = [health] + group.authenticator.allCredentials
        let credentials = all[probes[index].refusals % all.count]
        let connection = Backend(
            id: probes[index].id, target: probes[index].target, group: group, owner: self,
            key: PoolKey(
                role: .readOnly, credentials: credentials, database: group.configuration.healthDatabase))
        probes[index].connection = connection
        probes[index].since = Uptime.now()
        connection.open(on: loop)
    }

    func backendOpened(_ connection: Backend) {
        guard let index = index(connection) else { return connection.close() }
        probes[index].isOpen = true
        probes[index].asked = false
        probes[index].failures = 0
        askAll()
    }

    func backendFailed(_ connection: Backend, _ error: Backend.Failure) {
        guard let index = index(connection) else { return }
        if probes[index].failures == 0 {
            group.logger.warning(
                "cannot connect to target",
                metadata: [
                    "target": "\(connection.target)", "error": "\(Backend.words(error))",
                ])
        }
        lost(connection)
        probes[index].failures += 1
        if Backend.isPermanent(error) { probes[index].refusals += 1 }
        let now = Uptime.now()
        // The next writer may be starting up, so for a while retry at the polling interval, without backoff.
        let isUrgent = current.writer == nil && now < alarmUntil + urgent
        let wait = isUrgent ? 50 : min(1_000, 50 << min(probes[index].failures, 4))
        probes[index].retryAt = now + Int64(wait) * 1_000_000
    }

    func backendClosed(_ connection: Backend) {
        if let index = index(connection) { probes[index].refusals = 0 }
        lost(connection)
        alarm()
    }

    private func lost(_ connection: Backend) {
        guard let index = index(connection) else { return }
        probes[index].connection = nil
        probes[index].isOpen = false
        probes[index].asked = false
        probes[index].member = nil
        update()
    }

    func backendQuiet(_ connection: Backend) {
        guard let index = index(connection) else { return }
        probes[index].asked = false
        guard let answer = connection.topologyAnswer else { return }
        if !answer.isWriter, let error = connection.ownError,
            !exchange(&probes[index].hasReportedLagUnknown, with: true)
        {
            group.logger.warning(
                "cannot read a reader's lag, and takes it as zero",
                metadata: ["target": "\(connection.target)", "error": "\(error)"])
        }
        let lag = lag(of: &probes[index], answer)
        probes[index].member = Topology.Member(
            target: connection.target, isWriter: answer.isWriter, lagSeconds: lag, isStreaming: answer.isStreaming,
            origin: answer.origin)
        if !answer.isWriter || answer.generation != probes[index].generation { probes[index].successor = nil }
        // The successor is no longer ahead: for example, a reader that was promoted and is now a reader again.
        for other in probes.indices
        where probes[other].successor == connection.id && answer.generation <= probes[other].generation {
            probes[other].successor = nil
        }
        probes[index].isEpoch = answer.isEpoch
        if !answer.isWriter { probes[index].hasBeenReader = true }
        probes[index].isBehind = probes.contains {
            $0.id != connection.id && $0.target == current.writer && $0.generation > answer.generation
        }
        noteSources(after: index, receivingFrom: answer.upstream)
        probes[index].generation = answer.generation
        probes[index].wasSilent = false
        update()
    }

    /// The lag that counts for a reader. Without a writer, a disconnected one is not missing any writes, unless it had
    /// fallen behind long before.
    private func lag(of probe: inout Probe, _ answer: TopologyAnswer) -> Double {
        if answer.isWriter { writerHeard = Uptime.now() }
        if answer.isWriter || answer.lagSeconds <= group.configuration.pool.maxReplicaLagSeconds {
            probe.staleSince = nil
        } else if current.writer != nil, probe.staleSince == nil {
            probe.staleSince = Uptime.now()
        }
        guard current.writer == nil else { return answer.lagSeconds }
        if let since = probe.staleSince, writerHeard - since > patience { return Topology.unknownLag }
        return answer.isCutOff ? 0 : answer.lagSeconds
    }

    /// A MySQL replica may have restarted without `read_only`. It is no writer until it stops replicating or its source
    /// steps down, not even while that source is away.
    private func noteSources(after index: Int, receivingFrom upstream: Int?) {
        let probe = probes[index]
        if probe.member?.isWriter != true {
            for other in probes.indices where probes[other].source == probe.id { probes[other].source = nil }
        }
        guard probe.member?.isWriter == true, let upstream else {
            probes[index].source = nil
            return
        }
        let source = probes.first { $0.id != probe.id && $0.member?.isWriter == true && $0.member?.origin == upstream }
        probes[index].source = source?.id ?? probe.source
    }

    /// Older writers are stale. Ties go to the current one if it was promoted, which logs nothing in MySQL, and
    /// otherwise to the first in the configuration.
    private func newestWriter() -> Int? {
        let writers = probes.filter { probe in
            probe.member?.isWriter == true && !probes.contains { $0.id == probe.successor }
                && (!probes.contains { $0.id == probe.source && !$0.isBehind } || isInRing(probe))
        }
        let now = Uptime.now()
        let heard = writers.filter { $0.silent(now) < silence }
        let candidates = heard.isEmpty ? writers : heard
        // Their positions overtake each other all the time.
        if candidates.allSatisfy(isInRing) { return (candidates.first { !$0.isBehind } ?? candidates.first)?.id }
        let newest = candidates.map(\.generation).max()
        let tied = candidates.filter { $0.generation == newest }
        return (tied.first { $0.hasBeenReader && $0.target == current.writer } ?? tied.first)?.id
    }

    /// Whether a writer's sources lead back to it.
    private func isInRing(_ probe: Probe) -> Bool {
        let sources = sequence(first: probe) { [probes] follower in probes.first { $0.id == follower.source } }
        return sources.dropFirst().prefix(probes.count).contains { $0.id == probe.id }
    }

    private func update() {
        var topology = Topology()
        topology.targets = probes.map(\.target)
        topology.silent = probes.filter(\.wasSilent).map(\.target)
        let writer = newestWriter()
        let epoch = probes.first { $0.id == writer && $0.isEpoch }?.generation ?? 0
        // This includes a writer that is down now, and may return while its successor is.
        for index in probes.indices where probes[index].member?.isWriter != false && probes[index].generation < epoch {
            probes[index].successor = writer
        }
        for probe in probes {
            guard let member = probe.member, !member.isWriter || probe.id == writer else { continue }
            topology.members.append(member)
        }
        let changed =
            topology.writer != current.writer || topology.members.map(\.target) != current.members.map(\.target)
        if changed {
            group.logger.notice(
                "topology changed",
                metadata: [
                    "writer": "\(topology.writer.map { "\($0)" } ?? "none")",
                    "members": "\(topology.members.count)",
                ])
        }
        guard topology != current else { return }
        current = topology
        publish(topology)
    }
}
