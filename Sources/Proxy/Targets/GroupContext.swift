// SPDX-License-Identifier: Apache-2.0

import Logging
import NIOCore
import NIOSSL
import ProxyCore

/// One group of targets as one event loop sees it.
final class GroupContext {
    let shared: GroupShared
    unowned let loop: LoopContext
    private(set) var topology = Topology()
    /// Readers whose lag is within bounds.
    private(set) var readers: [ProxyConfiguration.Address] = []
    /// Those that may get split reads.
    private(set) var followers: [ProxyConfiguration.Address] = []
    var hasFollowers: Bool { !followers.isEmpty }
    private(set) var pools: [PoolKey: any ConnectionPool] = [:]
    /// Results of connection attempts, by target and pool role.
    private var attempts: [MetricsSnapshot.Place: ProxyMetrics] = [:]
    /// Wakes the group's monitor, wherever it runs.
    var alarm: () -> Void = {}
    var monitor: (any TopologyWatch)?
    /// Empty once this loop has stopped.
    var otherLoops: [NIOLoopBound<LoopContext>] = []

    private var settings: GroupSettings
    var configuration: ProxyConfiguration.Group { settings.configuration }
    var authenticator: FileAuthenticator { settings.authenticator }
    var targetTLS: NIOSSLContext? { settings.targetTLS }
    var logger: Logger { shared.logger }

    init(shared: GroupShared, settings: GroupSettings, loop: LoopContext) {
        self.shared = shared
        self.settings = settings
        self.loop = loop
    }

    func configure(_ settings: GroupSettings) {
        let isInitialisedOtherwise = settings.configuration.pool.initQuery != configuration.pool.initQuery
        // A former password that returns must be accepted by a server again.
        let added = Set(settings.authenticator.allCredentials).subtracting(authenticator.allCredentials)
        shared.forgetAccepted(added)
        self.settings = settings
        for pool in pools.values {
            pool.configure(renewing: isInitialisedOtherwise || added.contains(pool.key.credentials))
        }
        // The limit on a reader's lag may have changed.
        update(topology)
        monitor?.configure()
    }

    /// The credentials for polling the targets for their roles.
    var healthCredentials: BackendCredentials? {
        guard let user = configuration.healthUser ?? configuration.users.first?.name else { return nil }
        if let password = configuration.healthPassword { return BackendCredentials(user: user, password: password) }
        return authenticator.backendCredentials(user: user)
    }

    /// The pool for `key`, created on demand. A group has one engine, so all its pools have the same type.
    func pool<Backend: PooledBackend>(_ key: PoolKey, of: Backend.Type = Backend.self) -> BackendPool<Backend> {
        if let known = pools[key] as? BackendPool<Backend> { return known }
        let pool = BackendPool<Backend>(key: key, group: self)
        pools[key] = pool
        return pool
    }

    /// Has the other loops' parts of a pool consult the budget now, instead of at their next tick.
    func rebalanceOnOtherLoops(_ key: PoolKey) { onOtherLoops { $0.pools[key]?.rebalance(Uptime.now()) } }

    /// Has each loop close one of the user's idle connections, from whichever pool has one.
    func closeSpares(of user: String, on target: ProxyConfiguration.Address) {
        closeSpare(of: user, on: target)
        onOtherLoops { $0.closeSpare(of: user, on: target) }
    }

    private func closeSpare(of user: String, on target: ProxyConfiguration.Address) {
        for (key, pool) in pools where key.credentials.user == user {
            if pool.closeSpare(on: target) { return }
        }
    }

    private func onOtherLoops(_ work: @escaping @Sendable (GroupContext) -> Void) {
        let shared = self.shared
        for other in otherLoops {
            other.eventLoop.execute {
                for group in other.value.groups where group.shared === shared { work(group) }
            }
        }
    }

    func update(_ topology: Topology) {
        let membersChanged =
            topology.writer != self.topology.writer || topology.targets != self.topology.targets
            || topology.members.map(\.target) != self.topology.members.map(\.target)
        let readers = topology.readers(maximumLag: configuration.pool.maxReplicaLagSeconds)
        let followers = topology.followers(among: readers)
        let readersChanged = readers != self.readers || followers != self.followers
        let silentChanged = topology.silent != self.topology.silent
        self.topology = topology
        self.readers = readers
        self.followers = followers
        if membersChanged { forgetRemovedTargets() }
        guard membersChanged || readersChanged || silentChanged else { return }
        for pool in Array(pools.values) { pool.topologyChanged() }
    }

    /// Their attempts still count for their role, whose totals must not fall.
    private func forgetRemovedTargets() {
        for (old, metrics) in attempts {
            guard let target = old.target, let role = old.role, !topology.targets.contains(target) else { continue }
            attempts[old] = nil
            attempts[place(nil, role), default: .init()].add(metrics)
        }
    }

    /// Connections of all this loop's pools to one target.
    func connectionCount(_ target: ProxyConfiguration.Address) -> Int {
        pools.values.reduce(0) { $0 + $1.connectionCount(target) }
    }

    /// Updates the metrics of connection attempts. Not for hot paths.
    func count(
        _ target: ProxyConfiguration.Address, _ role: ProxyConfiguration.Role, _ change: (inout ProxyMetrics) -> Void
    ) {
        change(&attempts[place(target, role), default: .init()])
    }

    private func place(
        _ target: ProxyConfiguration.Address?, _ role: ProxyConfiguration.Role
    ) -> MetricsSnapshot.Place {
        MetricsSnapshot.Place(group: configuration.name, role: role, target: target)
    }

    /// Adds this loop's connection metrics. `withTopology` also adds the metrics that are the same for all loops.
    func add(to snapshot: inout MetricsSnapshot, withTopology: Bool) {
        for (place, metrics) in attempts { snapshot.add(metrics, at: place) }
        for pool in pools.values {
            for (target, metrics) in pool.perTarget { snapshot.add(metrics, at: place(target, pool.key.role)) }
        }
        guard withTopology, !topology.targets.isEmpty else { return }
        let readers = topology.members.filter { !$0.isWriter }.count
        let available: [(ProxyConfiguration.Role, Int, of: Int)] = [
            (.readWrite, topology.members.count - readers, of: 1), (.readOnly, readers, of: topology.targets.count - 1),
        ]
        for (role, count, known) in available where known > 0 {
            var metrics = ProxyMetrics()
            metrics.targets = known
            metrics.availableTargets = min(count, known)
            // Per-user limits span targets, so they are reported by role. Per-target limits are reported below.
            if configuration.pool.maxConnectionsOfTarget == .max {
                metrics.maxDatabaseConnectionsAllowed =
                    shared.budget.poolCount(role.rawValue) * configuration.pool.maxConnections
            }
            snapshot.add(metrics, at: place(nil, role))
        }
        guard configuration.pool.maxConnectionsOfTarget != .max else { return }
        for member in topology.members {
            var metrics = ProxyMetrics()
            metrics.maxDatabaseConnectionsAllowed = configuration.pool.maxConnectionsOfTarget
            snapshot.add(metrics, at: place(member.target, member.isWriter ? .readWrite : .readOnly))
        }
    }

    func tick(_ now: Int64, trim: Bool) {
        for (key, pool) in pools {
            pool.tick(now)
            guard trim else { continue }
            pool.trim(now)
            if pool.isUnused { pools[key] = nil }
        }
    }

    func stop() {
        otherLoops = []
        monitor?.stop()
        for pool in pools.values { pool.closeAll() }
    }
}
