// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Engines
internal import Foundation

extension Reconciler {
    /// The connection limit assumed for an engine without a `max_connections` setting.
    private static let connectionsDefault = 100
    /// The port of a proxy's Prometheus metrics, on the proxy's own address.
    private static let metricsPort = 9127

    /// Runs a proxy as configured, with its target's current instances.
    func step(proxy id: String, _ observed: Observation) async throws {
        let state = keeper.state
        guard let proxy = state.proxies[id] else { return }
        guard proxy.status != .deleting else { return try await remove(proxy) }
        guard proxy.registration != .asked else {
            try await plane.removeProxy(proxy.resourceID)
            return try await keeper.update { $0.proxies[id]?.registration = .begun }
        }
        let host = try await address(of: proxy)
        let endpoints = try await addresses(of: state.endpoints(of: proxy), proxy.family)
        guard let spec = try spec(proxy, host: host, endpoints: endpoints, observed) else {
            // The supervisor reports no URL for an instance whose settings it cannot read just now.
            let found = state.cluster(of: proxy).flatMap { observed[$0.planeID] }
            if proxy.isSettled, state.endpoints(of: proxy).allSatisfy({ $0.status == .available }),
                found?.instances.contains(where: { !$0.host.isEmpty && $0.url.isEmpty }) == true
            {
                return
            }
            // With no target or no credentials yet, the desired state is to run no process.
            try await plane.removeProxy(proxy.resourceID)
            return try await settle(proxy, endpoints, isRunning: true)
        }
        let isRunning = try await plane.ensureProxy(spec)
        crash.pass("proxy-known")
        try await settle(proxy, endpoints, isRunning: isRunning)
    }

    private func remove(_ proxy: ProxyRecord) async throws {
        try await plane.removeProxy(proxy.resourceID)
        for id in [proxy.resourceID] + keeper.state.endpoints(of: proxy).map(\.resourceID) {
            try await plane.releaseNetworkHost(ofProxy: id)
        }
        crash.pass("proxy-removed")
        try await keeper.update { state in
            guard state.proxies[proxy.id]?.status == .deleting else { return }
            state.proxies[proxy.id] = nil
            for endpoint in state.endpoints(of: proxy) { state.proxyEndpoints[endpoint.id] = nil }
            state.note(.proxyDeleted, proxy: proxy, account: account)
        }
    }

    private func address(of proxy: ProxyRecord) async throws -> String {
        try await note(networkHostOf: proxy.resourceID, proxy.family) { $0.proxies[proxy.id]?.networkHost = $1 }
        if let host = proxy.host { return host }
        let host = try await plane.proxyHost(proxy.resourceID, port: proxy.family.port)
        try await keeper.update { $0.proxies[proxy.id]?.host = host }
        return host
    }

    /// A proxy's additional endpoints and their addresses, excluding those being deleted.
    private func addresses(
        of endpoints: [ProxyEndpointRecord], _ family: ProxyRecord.Family
    ) async throws -> [(endpoint: ProxyEndpointRecord, host: String)] {
        var found: [(ProxyEndpointRecord, String)] = []
        for endpoint in endpoints where endpoint.status != .deleting {
            try await note(networkHostOf: endpoint.resourceID, family) {
                $0.proxyEndpoints[endpoint.id]?.networkHost = $1
            }
            if let host = endpoint.host {
                found.append((endpoint, host))
                continue
            }
            let host = try await plane.proxyHost(endpoint.resourceID, port: family.port)
            try await keeper.update { $0.proxyEndpoints[endpoint.id]?.host = host }
            found.append((endpoint, host))
        }
        return found
    }

    private func note(
        networkHostOf id: String, _ family: ProxyRecord.Family,
        _ change: @escaping @Sendable (inout DesiredState, String?) -> Void
    ) async throws {
        guard !addressed.contains(id) else { return }
        let host = try await plane.networkHost(ofProxy: id, port: family.port)
        try await keeper.update { change(&$0, host) }
        addressed.insert(id)
    }

    // MARK: - Configuration

    private func spec(
        _ proxy: ProxyRecord, host: String, endpoints: [(endpoint: ProxyEndpointRecord, host: String)],
        _ observed: Observation
    ) throws -> ProxySpec? {
        let state = keeper.state
        guard let cluster = state.cluster(of: proxy), let found = observed[cluster.planeID],
            let user = found.instances.lazy.compactMap({ URLComponents(string: $0.url) }).first(where: {
                $0.password != nil
            }),
            let name = user.user, let password = user.password
        else { return nil }
        let members = state.targets(of: proxy)
        let targets = members.compactMap { member in
            found.instance(member.planeID).flatMap { instance in
                instance.host.isEmpty
                    ? nil : ProxySpec.Target(host: instance.host, port: instance.port ?? cluster.port)
            }
        }
        guard !targets.isEmpty else { return nil }
        let connections = members.compactMap { member in
            let settings = member.applied?.settings ?? InstanceSettings(member, cluster, state).wanted
            return settings["max_connections"].flatMap { Int($0) } ?? found.instance(member.planeID)?.maxConnections
        }.min()
        let listeners =
            [listener("default", host, proxy, proxy.securityGroups, isReadOnly: false)]
            + endpoints.map { endpoint, host in
                listener(
                    endpoint.resourceID, host, proxy, endpoint.securityGroups, isReadOnly: endpoint.isReadOnly)
            }
        let logins = users(of: proxy, master: (name, password))
        // The console needs no backend, so no server would catch a secret with an invented master password.
        let isImitated = logins.contains { $0.name == name && $0.backendPassword != password }
        // The console would take the place of the cluster's own database.
        let isHiding = cluster.engine == .postgres && cluster.databaseName == "borealis"
        let settings = ProxySettings(
            name: proxy.id, metrics: ProxySettings.Address(host: host, port: Self.metricsPort),
            adminUsers: isImitated || isHiding ? [] : [name], debugLoggingUntil: proxy.debugLoggingEnd?.seconds,
            groups: [
                ProxySettings.Group(
                    engine: proxy.family.rawValue, targetTls: targetTLS(proxy.family, members), listeners: listeners,
                    users: logins,
                    pool: pool(proxy, connections: connections ?? Self.connectionsDefault),
                    health: ProxySettings.Health(user: name, password: password),
                    iam: proxy.defaultsToIAM || proxy.logins.contains(where: \.isIAM)
                        ? iam(proxy, listeners, logins) : nil)
            ])
        return ProxySpec(
            id: proxy.resourceID, configuration: try settings.json(), hosts: listeners.map(\.host), targets: targets)
    }

    /// MariaDB's login does not authenticate the server, so its certificate must, and it always has one. PostgreSQL's
    /// TLS depends on a setting that can change at run time. Without TLS, SCRAM proves that the server knows the
    /// password.
    private func targetTLS(_ family: ProxyRecord.Family, _ members: [InstanceRecord]) -> String {
        switch family {
        case .mysql: "verify-full"
        case .postgres:
            members.compactMap(\.applied).allSatisfy { EngineKind.postgres.isOn($0.settings["ssl"]) }
                ? "verify-full" : "prefer"
        }
    }

    private func listener(
        _ name: String, _ host: String, _ proxy: ProxyRecord, _ groups: [String], isReadOnly: Bool
    ) -> ProxySettings.Listener {
        ProxySettings.Listener(
            name: name, host: host, port: proxy.family.port, role: isReadOnly ? "READ_ONLY" : "READ_WRITE",
            requireTls: proxy.requiresTLS, allowed: keeper.state.allowedClients(of: groups, at: proxy.family.port))
    }

    /// The users who may currently log in. Secrets that are deleted or no longer name a user are skipped. If two name
    /// the same user, the first wins.
    private func users(of proxy: ProxyRecord, master: (name: String, password: String)) -> [ProxySettings.User] {
        var users: [ProxySettings.User] = []
        for login in proxy.allowedLogins {
            let found: (name: String, password: String)
            switch keeper.state.user(of: login, secrets, account) {
            case .nobody: continue
            case .master: found = master
            case .named(let user): found = (user.username, user.password)
            }
            guard !users.contains(where: { $0.name == found.name }) else { continue }
            let isIAM = login.isIAM || proxy.defaultsToIAM
            // Without `backendPassword`, one password that looks like a hash would invalidate the whole configuration.
            users.append(
                ProxySettings.User(
                    name: found.name, password: isIAM ? nil : found.password,
                    method: isIAM ? "IAM" : login.passwordType, backendPassword: found.password))
        }
        return users
    }

    private func pool(_ proxy: ProxyRecord, connections: Int) -> ProxySettings.Pool {
        ProxySettings.Pool(
            targetMaxConnections: connections, maxConnectionsPercent: proxy.pool.connectionsPercent,
            maxIdleConnectionsPercent: proxy.pool.idlePercent,
            connectionBorrowTimeoutSeconds: proxy.pool.borrowSeconds, idleClientTimeoutSeconds: proxy.idleClientSeconds,
            initQuery: proxy.pool.initQuery, sessionPinningFilters: proxy.pool.pinningFilters,
            allowLocalInfile: proxy.family == .mysql ? true : nil)
    }

    /// A token is valid if one of the region's access keys signed it for one of the proxy's addresses and ports, and
    /// the policies of the key's user allow `rds-db:connect`.
    private func iam(
        _ proxy: ProxyRecord, _ listeners: [ProxySettings.Listener], _ users: [ProxySettings.User]
    ) -> ProxySettings.IAM {
        let names = users.filter { $0.method == "IAM" }.map(\.name)
        return ProxySettings.IAM(
            region: account.region, hosts: listeners.map { "\($0.host):\($0.port)" },
            accessKeys: callers.proxyKeys(names, of: proxy.resourceID))
    }

    // MARK: - Recording the outcome

    private func settle(
        _ proxy: ProxyRecord, _ endpoints: [(endpoint: ProxyEndpointRecord, host: String)], isRunning: Bool
    ) async throws {
        let leaving = keeper.state.endpoints(of: proxy).filter { $0.status == .deleting }
        let fresh = endpoints.filter { $0.endpoint.status != .available }
        // A process that is still opening a new listener is not down.
        let hasListened = proxy.isDown == true || proxy.isSettled && fresh.isEmpty
        let isDown: Bool? = hasListened && !isRunning ? true : nil
        if isDown != proxy.isDown { try await keeper.update { $0.proxies[proxy.id]?.isDown = isDown } }
        guard isRunning, !proxy.isSettled || !fresh.isEmpty || !leaving.isEmpty else { return }
        for endpoint in leaving { try await plane.releaseNetworkHost(ofProxy: endpoint.resourceID) }
        try await keeper.update { state in
            // A concurrent API request takes precedence.
            if state.proxies[proxy.id]?.status == proxy.status { state.proxies[proxy.id]?.status = .available }
            if state.proxies[proxy.id]?.registration == .begun { state.proxies[proxy.id]?.registration = nil }
            for (endpoint, _) in fresh where state.proxyEndpoints[endpoint.id]?.status == endpoint.status {
                state.proxyEndpoints[endpoint.id]?.status = .available
            }
            for endpoint in leaving where state.proxyEndpoints[endpoint.id]?.status == .deleting {
                state.proxyEndpoints[endpoint.id] = nil
                state.note(.proxyEndpointDeleted, proxy: proxy, account: account)
            }
        }
    }
}

extension ProxyRecord {
    /// Whether the proxy runs as it was last configured.
    var isSettled: Bool { status == .available && registration == nil }
}
