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
/// down. The polling interval is `calm`, or `alarmed` while there is no writer or after a connection was lost.
/// `TargetRoles` judges the answers.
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
    private var roles = TargetRoles()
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
        roles.follow(probes.map(\.target))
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
        roles.lose(connection.target)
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
        roles.note(
            answer, from: connection.target, maximumLag: group.configuration.pool.maxReplicaLagSeconds,
            now: Uptime.now())
        probes[index].wasSilent = false
        update()
    }

    private func update() {
        var topology = Topology()
        topology.targets = probes.map(\.target)
        topology.silent = probes.filter(\.wasSilent).map(\.target)
        let now = Uptime.now()
        topology.members = roles.elect(overdue: probes.filter { $0.silent(now) >= silence }.map(\.target))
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
