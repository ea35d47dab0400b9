// SPDX-License-Identifier: Apache-2.0

import ClientText
import Glibc
import Logging
import NIOCore
import ProxyCore

/// Everything that belongs to one event loop: clients, pools, counters. Nothing here is shared or locked.
///
/// A client and the backend it borrows are always on the same loop, so that bytes never change threads.
final class LoopContext {
    let eventLoop: any EventLoop
    let index: Int
    let loopCount: Int
    private(set) var configuration: ProxyConfiguration
    let logger: Logger
    /// Metrics that belong to no client. Client metrics are counted per endpoint.
    var metrics = ProxyMetrics()
    private var endpoints: [String: EndpointCounts] = [:]
    private(set) var clients: [UInt32: ClientConnection] = [:]
    /// Connections that have not registered as clients yet, and may never do so.
    private var strangers: [ObjectIdentifier: ClientConnection] = [:]
    /// Maximum number of `strangers`. They are closed after the login timeout.
    static let strangersMost = 2_000
    var groups: [GroupContext] = []
    private var nextClient = UInt32.random(in: 0..<1 << 22)
    private var ticks = 0
    private var repeated: RepeatedTask?
    private var loginRate: LoginRate?
    private(set) var logsStatements = false

    init(eventLoop: any EventLoop, index: Int, loopCount: Int, configuration: ProxyConfiguration, logger: Logger) {
        self.eventLoop = eventLoop
        self.index = index
        self.loopCount = loopCount
        self.configuration = configuration
        self.logger = logger
        loginRate = LoginRate(perSecond: configuration.loginsPerSecond)
        updateStatementLog()
    }

    /// Applies a reloaded configuration, and disconnects the clients of removed users.
    /// - Parameter settings: one entry per group, in order
    func configure(_ configuration: ProxyConfiguration, _ settings: [GroupSettings]) {
        if configuration.loginsPerSecond != self.configuration.loginsPerSecond {
            loginRate = LoginRate(perSecond: configuration.loginsPerSecond)
        }
        self.configuration = configuration
        for (group, settings) in zip(groups, settings) {
            let removed = Set(group.configuration.users.map(\.name)).subtracting(
                settings.configuration.users.map(\.name))
            group.configure(settings)
            for client in everybody where client.group === group && removed.contains(client.user) {
                client.userWasRemoved()
            }
        }
        updateStatementLog()
    }

    /// Starts or stops debug logging. The proxy watches the time itself, because the control plane may be down.
    private func updateStatementLog() {
        let isDue = Glibc.time(nil) < configuration.debugLoggingUntil
        guard isDue != logsStatements else { return }
        logsStatements = isDue
        for client in clients.values { client.statementLogChanged() }
    }

    /// The counters for a listener's clients.
    func endpoint(_ name: String) -> EndpointCounts {
        if let known = endpoints[name] { return known }
        let made = EndpointCounts()
        endpoints[name] = made
        return made
    }

    /// Disconnects the clients of removed listeners.
    func close(listeners names: Set<String>, group: GroupContext) {
        for client in everybody where client.group === group && names.contains(client.listener.name) { client.close() }
    }

    /// Whether one more client of this address may begin to log in now.
    func admits(_ address: SocketAddress?) -> Bool {
        guard loginRate != nil else { return true }
        guard loginRate?.allows(address?.ipAddress ?? "", now: Uptime.now()) != true else { return true }
        metrics.loginsThrottled += 1
        return false
    }

    static let tickMilliseconds: Int64 = 50

    func start() {
        let bound = NIOLoopBound(self, eventLoop: eventLoop)
        repeated = eventLoop.scheduleRepeatedTask(
            initialDelay: .milliseconds(LoopContext.tickMilliseconds),
            delay: .milliseconds(LoopContext.tickMilliseconds)
        ) { _ in bound.value.tick() }
    }

    func stop() {
        repeated?.cancel()
        for group in groups { group.stop() }
        for client in everybody { client.close() }
    }

    private func tick() {
        let now = Uptime.now()
        ticks += 1
        for group in groups { group.tick(now, trim: ticks % 20 == 0) }
        if ticks % 20 == 0 {
            updateStatementLog()
            for client in everybody { client.checkTimeouts(now) }
        }
    }

    // MARK: Clients

    private var everybody: [ClientConnection] { Array(clients.values) + Array(strangers.values) }

    /// Tracks a connection that has yet to send its startup packet. Returns false if there are too many.
    func meet(_ stranger: ClientConnection) -> Bool {
        guard strangers.count < LoopContext.strangersMost else { return false }
        strangers[ObjectIdentifier(stranger)] = stranger
        return true
    }

    func forget(_ stranger: ClientConnection) { strangers[ObjectIdentifier(stranger)] = nil }

    /// Assigns the client a process ID: the proxy's number in the high bits, then a number that encodes the loop.
    func register(_ client: ClientConnection) -> UInt32? {
        guard clients.count < max(1, configuration.maxClients / loopCount) else { return nil }
        let range: UInt32 = 1 << ClientRouter.clientBits
        let loops = UInt32(loopCount)
        for _ in 0..<1_000_000 {
            nextClient = (nextClient + 1) % (range / loops)
            let number = UInt32(configuration.proxyID) << ClientRouter.clientBits | (nextClient * loops + UInt32(index))
            if clients[number] == nil, number & (range - 1) != 0 {
                clients[number] = client
                forget(client)
                return number
            }
        }
        return nil
    }

    func unregister(_ number: UInt32) { clients[number] = nil }

    /// A cancel request for one of this loop's clients.
    func cancel(_ number: UInt32, secret: [UInt8]) -> EventLoopFuture<Void> {
        metrics.cancelRequests += 1
        // MySQL clients are registered here too. They have no secret, because they cancel with KILL.
        guard let client = clients[number], !secret.isEmpty, client.cancelSecret.equalsInConstantTime(secret) else {
            return eventLoop.makeSucceededVoidFuture()
        }
        return client.cancelRequested() ?? eventLoop.makeSucceededVoidFuture()
    }

    /// Handles a KILL of one of this loop's MySQL clients, issued by `user` of `group`.
    func kill(
        _ number: UInt32, user: String, of group: GroupShared, admins: [String], queryOnly: Bool
    ) -> EventLoopFuture<KillOutcome> {
        guard let client = clients[number] as? MySQLClientConnection else {
            return eventLoop.makeSucceededFuture(.unknown)
        }
        guard client.user == user && client.group.shared === group || admins.contains(user) else {
            return eventLoop.makeSucceededFuture(.forbidden)
        }
        metrics.cancelRequests += 1
        let handled = client.cancelRequested() ?? eventLoop.makeSucceededVoidFuture()
        if !queryOnly { client.close() }
        return handled.map { .done }
    }

    /// Counters, with gauges filled in, by endpoint and for everything else.
    func snapshot() -> MetricsSnapshot {
        var snapshot = MetricsSnapshot()
        for (name, endpoint) in endpoints { snapshot.endpoints[name] = endpoint.metrics }
        for client in clients.values {
            let name = client.listener.name
            snapshot.endpoints[name]?.clientConnections += 1
        }
        snapshot.rest = metrics
        for group in groups {
            for pool in group.pools.values { snapshot.rest.clientsWaiting += pool.counts.waiting }
            group.add(to: &snapshot, withTopology: index == 0)
        }
        return snapshot
    }
}
