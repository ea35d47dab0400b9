// SPDX-License-Identifier: Apache-2.0

internal import ControlPlane
internal import Endpoints
internal import Engines
internal import Foundation
internal import Keyring
internal import NetworkModel
internal import Region

/// A region's data plane, reached through the supervisor's admin socket.
struct LocalDataPlane: DataPlane {
    private static let timeoutSeconds = 30
    /// For calls that may wait on the object store and that block nothing else.
    private static let storeTimeoutSeconds = 300
    /// For calls that may trigger a cluster's first backup.
    private static let backupTimeoutSeconds = 3600
    /// The supervisor serves 64 requests at a time. Inspections of hung instances must not occupy all of them.
    private static let inspections = DispatchSemaphore(value: 16)

    private let client: AdminClient

    init(socket: String) { client = AdminClient(path: socket) }

    func observe() async throws -> [ObservedCluster] {
        let report = try await status()
        let directory = DataDirectory(path: report.directory)
        return report.clusters.compactMap { cluster in
            guard let engine = EngineKind(rawValue: cluster.engine), let host = cluster.host, let port = cluster.port
            else { return nil }
            var writer = cluster.writer.map { Self.observed($0, .writer, directory) }
            writer?.isAvailable = cluster.status == .available || cluster.status == .waiting
            writer?.reason = cluster.reason
            var observed = ObservedCluster(
                id: cluster.id, engine: engine, host: host, port: port, masterUsername: cluster.superuser ?? "",
                instanceIDs: cluster.instances ?? [], writer: writer)
            observed.endpoints = (cluster.endpoints ?? []).map { endpoint in
                ObservedCluster.Endpoint(
                    role: Self.role(of: endpoint), host: endpoint.networkHost ?? endpoint.host,
                    isListening: endpoint.isListening)
            }
            observed.backupDays = cluster.backupDays
            observed.volume = cluster.volume
            observed.isFilled = cluster.isFilled ?? true
            observed.masterKey = cluster.masterKey
            observed.isLocked = cluster.status == .locked
            observed.isPublic = report.network != nil || report.supervisor != nil
            observed.allowed = cluster.allowed
            observed.readers = cluster.readers.map { Self.observed($0, .reader, directory) }
            observed.failover = cluster.failover.map {
                ObservedCluster.Failover(
                    number: $0.number, from: $0.from, to: $0.to, reason: $0.reason, isPlanned: $0.isPlanned,
                    isComplete: $0.isComplete)
            }
            return observed
        }
    }

    func metrics() async throws -> String { try await status().metrics }

    func answer(_ order: KeyOrder) async throws -> KeyAnswer {
        var request = AdminRequest(.keys)
        request.keys = order
        let reply = try await send(request)
        if let refusal = reply.refusal { throw refusal }
        return try reply.required(\.keys, "keys")
    }

    func status() async throws -> StatusReport {
        try await send(AdminRequest(.status)).required(\.region, "status")
    }

    private static func role(of endpoint: StatusReport.Endpoint) -> ObservedCluster.Endpoint.Role {
        switch EndpointTopology.Kind(rawValue: endpoint.kind) {
        case .writer: .writer
        case .reader: .reader
        case .customReader, .customWriter, .customAny, nil:
            .custom(String(endpoint.id.drop { $0 != ":" }.dropFirst()))
        }
    }

    private static func observed(
        _ instance: StatusReport.Instance, _ role: ObservedCluster.Instance.Role, _ directory: DataDirectory
    ) -> ObservedCluster.Instance {
        var observed = ObservedCluster.Instance(
            id: instance.id, generation: instance.generation ?? 0, isAvailable: instance.state == .available,
            url: instance.url, reason: instance.reason)
        if instance.machine == nil {
            observed.socketDirectory = PostgresEngine.socketDirectory(in: directory.engine(instance.id))
        }
        observed.role = role
        observed.host = instance.host ?? ""
        observed.port = instance.port
        observed.zone = instance.az ?? ""
        observed.promotionTier = instance.tier ?? 1
        observed.lagMilliseconds = instance.lagMs
        observed.replayed = instance.replayed
        observed.phase = instance.state?.rawValue ?? ""
        observed.enginePID = instance.pid
        observed.instanceClass = instance.class
        observed.endedByItself = instance.endedByItself ?? false
        observed.isCacheEncrypted = instance.isCacheEncrypted
        observed.hasOwnAccount = instance.hasOwnAccount
        observed.demandsTLS = instance.demandsTLS ?? false
        return observed
    }

    func ensureCluster(_ wish: ClusterWish) async throws -> String {
        var order = ClusterOrder(.ensureCluster, cluster: wish.id)
        order.engine = wish.engine
        order.port = wish.port
        order.superuser = wish.masterUsername
        order.password = wish.password
        order.backupDays = wish.backupDays
        order.allowed = wish.allowed
        order.masterKey = wish.masterKey
        order.restore = wish.origin.map(Self.restoreWish)
        return try await host(
            order, timeoutSeconds: wish.origin == nil ? Self.timeoutSeconds : Self.backupTimeoutSeconds)
    }

    private static func restoreWish(_ origin: ClusterOrigin) -> RestoreWish {
        switch origin {
        case .snapshot(let name): RestoreWish(snapshot: name)
        case .backups(let source, let moment): RestoreWish(source: source, time: moment?.timeIntervalSince1970)
        case .clone(let source): RestoreWish(cloneOf: source)
        }
    }

    func retainBackups(of cluster: String) async throws -> RestoreWindow? {
        try await perform(ClusterOrder(.retainBackups, cluster: cluster))
        return try await backups().windows[cluster]
    }

    func removeCluster(_ id: String, keepsBackups: Bool) async throws {
        var order = ClusterOrder(.removeCluster, cluster: id)
        order.keepsBackups = keepsBackups
        try await perform(order)
    }

    func removeBackups(of volume: String) async throws {
        var order = ClusterOrder(.removeBackups)
        order.volume = volume
        try await perform(order)
    }

    func setBackupDays(_ days: Int, of cluster: String) async throws {
        var order = ClusterOrder(.setBackupDays, cluster: cluster)
        order.backupDays = days
        try await perform(order)
    }

    func setAllowed(_ allowed: [AddressRange]?, of cluster: String) async throws {
        var order = ClusterOrder(.setAllowed, cluster: cluster)
        order.allowed = allowed
        try await perform(order)
    }

    func setLogins(_ logins: TokenLogins?, of cluster: String) async throws {
        var order = ClusterOrder(.setLogins, cluster: cluster)
        order.logins = logins
        try await perform(order)
    }

    func setPause(after seconds: Int, of cluster: String) async throws {
        var order = ClusterOrder(.setPause, cluster: cluster)
        order.pauseSeconds = seconds
        try await perform(order)
    }

    func setBacktrack(window seconds: Int, of cluster: String) async throws {
        var order = ClusterOrder(.setBacktrack, cluster: cluster)
        order.backtrackSeconds = seconds
        try await perform(order)
    }

    func backtrack(_ cluster: String, to moment: Date, id: String) async throws -> String {
        var order = ClusterOrder(.backtrack, cluster: cluster)
        order.backtrack = BacktrackWish(id: id, time: moment.timeIntervalSince1970)
        do {
            return try await perform(order, timeoutSeconds: Self.backupTimeoutSeconds)
                .required(\.backtrack, "backtrack").volume
        } catch let error as RemoteError { throw BacktrackRefusal("\(error)") }
    }

    func setGlobalPart(_ part: GlobalPart, of cluster: String) async throws {
        var order = ClusterOrder(.setGlobalPart, cluster: cluster)
        order.global = part
        try await perform(order)
    }

    func globalSource(of cluster: String) async throws -> GlobalSource {
        try await perform(ClusterOrder(.describeSource, cluster: cluster)).required(\.source, "source")
    }

    func volume(of cluster: String) async throws -> AsyncThrowingStream<[UInt8], any Error> {
        let export = try await Blocking.run { [client] in
            var order = VolumeOrder(nil, cluster: cluster)
            order.isForReplica = true
            return try VolumeExport(order, from: client)
        }
        return AsyncThrowingStream { try await Blocking.run { try export.next() } }
    }

    func backups() async throws -> ObservedBackups {
        let report = try await send(AdminRequest(.backups)).required(\.backups, "backups")
        var windows: [String: RestoreWindow] = [:]
        for cluster in report.clusters where cluster.isLive {
            guard let earliest = cluster.earliest, let latest = cluster.latest else { continue }
            windows[cluster.cluster] = RestoreWindow(
                volume: cluster.volume, earliest: Date(timeIntervalSince1970: earliest),
                latest: Date(timeIntervalSince1970: latest))
        }
        let snapshots = report.snapshots.compactMap { snapshot in
            EngineKind(rawValue: snapshot.engine).map { engine in
                var observed = ObservedBackups.Snapshot(
                    name: snapshot.name, cluster: snapshot.cluster, volume: snapshot.volume, engine: engine,
                    port: snapshot.port, masterUsername: snapshot.superuser,
                    isAvailable: snapshot.state == .available, time: Date(timeIntervalSince1970: snapshot.time),
                    reason: snapshot.reason)
                observed.masterKey = snapshot.masterKey
                return observed
            }
        }
        var observed = ObservedBackups(windows: windows, snapshots: snapshots)
        for cluster in report.clusters where cluster.isLive {
            observed.backtrackFrom[cluster.cluster] = cluster.backtrackFrom.map(Date.init(timeIntervalSince1970:))
        }
        return observed
    }

    func ensureSnapshot(_ name: String, of cluster: String) async throws {
        var order = ClusterOrder(.ensureSnapshot, cluster: cluster)
        order.snapshot = name
        try await perform(order)
    }

    func copySnapshot(_ origin: ClusterOrigin, to name: String, under masterKey: String?) async throws {
        var order = ClusterOrder(.copySnapshot)
        order.masterKey = masterKey
        order.restore = Self.restoreWish(origin)
        order.snapshot = name
        try await perform(order, timeoutSeconds: Self.storeTimeoutSeconds)
    }

    func removeSnapshot(_ name: String) async throws {
        var order = ClusterOrder(.removeSnapshot)
        order.snapshot = name
        try await perform(order, timeoutSeconds: Self.storeTimeoutSeconds)
    }

    func ensureInstance(_ wish: InstanceWish) async throws {
        var order = ClusterOrder(.ensureInstance, cluster: wish.cluster, instance: wish.id)
        order.isRunning = wish.isRunning
        order.generation = wish.generation
        order.settings = wish.settings
        order.zone = wish.zone
        order.tier = wish.promotionTier
        order.memoryBytes = wish.instanceClass == nil ? nil : wish.memoryBytes
        order.instanceClass = wish.instanceClass
        try await perform(order)
    }

    func activity(of instance: String, without done: [String]) async throws -> [ActivityBatch] {
        var request = AdminRequest(.activity)
        request.instance = instance
        request.done = done
        return try await send(request).required(\.activity, "activity")
    }

    func inspect(_ instance: String, _ question: InstanceQuestion) async throws -> InstanceFacts {
        try await Blocking.run { [client] in
            Self.inspections.wait()
            defer { Self.inspections.signal() }
            var request = AdminRequest(.inspect)
            (request.instance, request.question) = (instance, question)
            return try client.send(request, timeoutSeconds: Self.timeoutSeconds).required(\.facts, "facts")
        }
    }

    func retireInstance(_ id: String) async throws { try await perform(ClusterOrder(.retireInstance, instance: id)) }

    func removeInstance(_ id: String) async throws { try await perform(ClusterOrder(.removeInstance, instance: id)) }

    func configureInstance(_ id: String, settings: [String: String]) async throws {
        var order = ClusterOrder(.configureInstance, instance: id)
        order.settings = settings
        try await perform(order)
    }

    func ensureEndpoint(_ wish: EndpointWish) async throws -> String {
        var order = ClusterOrder(.ensureEndpoint)
        let kind: EndpointTopology.Kind =
            switch wish.kind {
            case .reader: .customReader
            case .writer: .customWriter
            case .any: .customAny
            }
        order.endpoint = EndpointOrder(
            name: wish.id, cluster: wish.cluster, kind: kind, members: wish.members, excluded: wish.excluded)
        return try await host(order)
    }

    func removeEndpoint(_ id: String) async throws {
        var order = ClusterOrder(.removeEndpoint)
        order.endpoint = EndpointOrder(name: id, cluster: "", kind: .customAny)
        try await perform(order)
    }

    func proxyHost(_ id: String, port: Int) async throws -> String {
        var order = ClusterOrder(.proxyHost)
        order.proxy = ProxyOrder(name: id)
        order.port = port
        return try await host(order)
    }

    func networkHost(ofProxy id: String, port: Int) async throws -> String? {
        var order = ClusterOrder(.networkHost)
        order.proxy = ProxyOrder(name: id)
        order.port = port
        return try await perform(order).host
    }

    func releaseNetworkHost(ofProxy id: String) async throws {
        var order = ClusterOrder(.releaseNetworkHost)
        order.proxy = ProxyOrder(name: id)
        try await perform(order)
    }

    func ensureProxy(_ wish: ProxyWish) async throws -> Bool {
        var order = ClusterOrder(.ensureProxy)
        var proxy = ProxyOrder(name: wish.id)
        proxy.configuration = wish.configuration
        proxy.hosts = wish.hosts
        proxy.targets = wish.targets.map { ProxyOrder.Target(host: $0.host, port: $0.port) }
        order.proxy = proxy
        return try await perform(order).host != nil
    }

    func removeProxy(_ id: String) async throws {
        var order = ClusterOrder(.removeProxy)
        order.proxy = ProxyOrder(name: id)
        try await perform(order)
    }

    func setPassword(_ password: String, of cluster: String) async throws {
        var order = ClusterOrder(.setPassword, cluster: cluster)
        order.password = password
        try await perform(order)
    }

    func failover(cluster: String, to target: String?, reason: String) async throws {
        var order = ClusterOrder(.failover, cluster: cluster, instance: target)
        order.reason = reason
        try await perform(order)
    }

    @discardableResult
    private func perform(
        _ order: ClusterOrder, timeoutSeconds: Int = LocalDataPlane.timeoutSeconds
    ) async throws -> AdminReply {
        var request = AdminRequest(.cluster)
        request.cluster = order
        return try await send(request, timeoutSeconds: timeoutSeconds)
    }

    /// Performs an order that is answered with an address.
    private func host(
        _ order: ClusterOrder, timeoutSeconds: Int = LocalDataPlane.timeoutSeconds
    ) async throws -> String {
        try await perform(order, timeoutSeconds: timeoutSeconds).required(\.host, "address")
    }

    private func send(
        _ request: AdminRequest, timeoutSeconds: Int = LocalDataPlane.timeoutSeconds
    ) async throws -> AdminReply {
        try await Blocking.run { [client] in try client.send(request, timeoutSeconds: timeoutSeconds) }
    }
}
