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

    func observe() async throws -> Observation {
        let report = try await status(isBrief: true)
        let directory = DataDirectory(path: report.directory)
        let clusters = report.clusters.compactMap { cluster -> ObservedCluster? in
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
                    isListening: endpoint.isListening, isPending: endpoint.isPending)
            }
            observed.apiName = cluster.apiName
            observed.instanceAPINames = cluster.instanceAPINames ?? [:]
            observed.hasTokenLogins = cluster.hasTokenLogins == true
            observed.backupDays = cluster.backupDays
            observed.backupDamage = cluster.backupDamage
            observed.volume = cluster.volume
            observed.incarnation = cluster.created
            observed.majorVersion = cluster.majorVersion
            (observed.upgradeID, observed.upgradeFailure) = (cluster.upgrade?.id, cluster.upgrade?.failure)
            observed.isFilled = cluster.isFilled ?? true
            observed.hasFormerData = cluster.hasFormerData ?? false
            observed.globalCluster = cluster.globalCluster
            observed.hasFallback = cluster.hasFallback ?? false
            observed.masterKey = cluster.masterKey
            observed.isLocked = cluster.status == .locked
            observed.downZones = report.downZones ?? []
            observed.isStopped = cluster.status == .stopped
            observed.isPublic = report.network != nil || report.servesAtMachines == true
            observed.hasNetworkAddress = cluster.writerEndpoint?.networkHost != nil
            observed.allowed = cluster.allowed
            observed.readers = cluster.readers.map { Self.observed($0, .reader, directory) }
            observed.failover = cluster.failover.map {
                ObservedCluster.Failover(
                    number: $0.number, from: $0.from, to: $0.to, isComplete: $0.isComplete)
            }
            return observed
        }
        var observation = Observation(clusters: clusters)
        observation.clustersLeftDown = report.leftDown ?? []
        observation.instancesLeftDown = report.instancesLeftDown ?? []
        return observation
    }

    func metrics() async throws -> String { try await status().metrics }

    func quorumObstacle() async -> String? { (try? await status())?.quorumObstacle?.problem }

    func answer(_ command: KeyCommand) async throws -> KeyAnswer {
        var request = AdminRequest(.keys)
        request.keys = command
        let reply = try await send(request)
        if let refusal = reply.refusal { throw refusal }
        return try reply.required(\.keys, "keys")
    }

    func status() async throws -> StatusReport { try await status(isBrief: false) }

    /// - Parameter isBrief: without the nodes' segments, which are the largest part of a report
    private func status(isBrief: Bool) async throws -> StatusReport {
        var request = AdminRequest(.status)
        request.isBrief = isBrief
        return try await send(request).required(\.region, "status")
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
        observed.authorityFile = directory.authorityFile
        observed.role = role
        observed.host = instance.host ?? ""
        observed.port = instance.port
        observed.zone = instance.az ?? ""
        observed.promotionTier = instance.tier ?? 1
        observed.lagMilliseconds = instance.lagMs
        observed.replayed = instance.replayed
        observed.phase =
            switch instance.state {
            case .attaching, .creating: .preparing
            case .paused: .paused
            case .stopped: .stopped
            case .starting, .recovering, .available, .stopping, .failed, .waiting, .locked, .backtracking, .upgrading,
                nil:
                .running
            }
        observed.enginePID = instance.pid
        observed.instanceClass = instance.class
        observed.endedByItself = instance.endedByItself ?? false
        observed.isCacheEncrypted = instance.isCacheEncrypted
        observed.hasOwnAccount = instance.hasOwnAccount
        observed.demandsTLS = instance.demandsTLS ?? false
        observed.maxConnections = instance.maxConnections
        observed.incarnation = instance.incarnation
        return observed
    }

    func ensureCluster(_ spec: ClusterSpec) async throws -> String {
        var request = ClusterRequest(spec.id)
        request.engine = spec.engine
        request.majorVersion = spec.majorVersion
        request.port = spec.port
        request.superuser = spec.masterUsername
        request.password = spec.password
        request.backupDays = spec.backupDays
        request.allowed = spec.allowed
        request.masterKey = spec.masterKey
        request.restore = spec.origin.map(Self.restoreRequest)
        request.restore?.asked = spec.asked?.timeIntervalSince1970
        return try await host(
            .ensureCluster(request),
            timeoutSeconds: spec.origin == nil ? Self.timeoutSeconds : Self.backupTimeoutSeconds)
    }

    private static func restoreRequest(_ origin: ClusterOrigin) -> RestoreRequest {
        switch origin {
        case .snapshot(let name): RestoreRequest(snapshot: name)
        case .backups(let source, let moment): RestoreRequest(source: source, time: moment?.timeIntervalSince1970)
        case .clone(let source): RestoreRequest(cloneOf: source)
        }
    }

    func retainBackups(of cluster: String) async throws -> RestoreWindow? {
        try await perform(.retainBackups(cluster: cluster))
        return try await backups().windows[cluster]
    }

    func removeCluster(_ id: String, keepsBackups: Bool) async throws {
        try await perform(.removeCluster(cluster: id, keepsBackups: keepsBackups))
    }

    func removeBackups(of volume: String) async throws {
        try await perform(.removeBackups(volume: volume))
    }

    func setBackupDays(_ days: Int, of cluster: String) async throws {
        try await perform(.setBackupDays(cluster: cluster, days: days))
    }

    func setAPIName(_ name: String?, of cluster: String) async throws {
        try await perform(.setAPIName(cluster: cluster, apiName: name))
    }

    func setAPIName(_ name: String?, ofInstance id: String) async throws {
        try await perform(.setInstanceAPIName(instance: id, apiName: name))
    }

    func setAllowed(_ allowed: [AddressRange]?, of cluster: String) async throws {
        try await perform(.setAllowed(cluster: cluster, allowed: allowed))
    }

    func setLogins(_ logins: TokenLogins?, of cluster: String) async throws {
        try await perform(.setLogins(cluster: cluster, logins: logins))
    }

    func setPause(after seconds: Int, of cluster: String) async throws {
        try await perform(.setPause(cluster: cluster, pauseSeconds: seconds))
    }

    func setBacktrack(window seconds: Int, of cluster: String) async throws {
        try await perform(.setBacktrack(cluster: cluster, seconds: seconds))
    }

    func backtrack(_ cluster: String, to moment: Date, id: String) async throws {
        let request = BacktrackRequest(id: id, time: moment.timeIntervalSince1970)
        try await exchangeVolume(.backtrack(cluster: cluster, request: request))
    }

    func upgrade(_ cluster: String, to majorVersion: Int, id: String) async throws {
        try await exchangeVolume(.upgrade(cluster: cluster, majorVersion: majorVersion, id: id))
    }

    /// A refusal is final, except without a write quorum: the storage nodes may only be restarting.
    private func exchangeVolume(_ command: ClusterCommand) async throws {
        do {
            try await perform(command, timeoutSeconds: Self.backupTimeoutSeconds)
        } catch let error as RemoteError {
            guard try await status().quorumObstacle == nil else { throw error }
            throw PlaneRefusal("\(error)")
        }
    }

    func setGlobalPart(_ part: GlobalPart, of cluster: String) async throws {
        try await perform(.setGlobalPart(cluster: cluster, global: part))
    }

    func globalSource(of cluster: String) async throws -> GlobalSource {
        try await perform(.describeSource(cluster: cluster)).required(\.source, "source")
    }

    func volume(of cluster: String) async throws -> AsyncThrowingStream<[UInt8], any Error> {
        let export = try await Blocking.run { [client] in
            var command = VolumeCommand(nil, cluster: cluster)
            command.isForReplica = true
            return try VolumeExport(command, from: client)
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
                observed.majorVersion = snapshot.majorVersion
                observed.isForeign = snapshot.isForeign == true
                return observed
            }
        }
        var observed = ObservedBackups(windows: windows, snapshots: snapshots)
        observed.damagedSnapshots = report.damagedSnapshots
        for cluster in report.clusters where cluster.isLive {
            observed.backtrackFrom[cluster.cluster] = cluster.backtrackFrom.map(Date.init(timeIntervalSince1970:))
        }
        return observed
    }

    func ensureSnapshot(_ name: String, of cluster: String) async throws {
        try await perform(.ensureSnapshot(snapshot: name, cluster: cluster))
    }

    func copySnapshot(_ origin: ClusterOrigin, to name: String, under masterKey: String?) async throws {
        try await perform(
            .copySnapshot(snapshot: name, source: Self.restoreRequest(origin), masterKey: masterKey),
            timeoutSeconds: Self.storeTimeoutSeconds)
    }

    func removeSnapshot(_ name: String) async throws {
        try await perform(.removeSnapshot(snapshot: name), timeoutSeconds: Self.storeTimeoutSeconds)
    }

    func ensureInstance(_ spec: InstanceSpec) async throws {
        var request = InstanceRequest(spec.id, of: spec.cluster)
        request.isRunning = spec.isRunning
        request.generation = spec.generation
        request.settings = spec.settings
        request.zone = spec.zone
        request.fallbackZones = spec.fallbackZones
        request.tier = spec.promotionTier
        request.memoryBytes = spec.instanceClass == nil ? nil : spec.memoryBytes
        request.instanceClass = spec.instanceClass
        request.mustExist = spec.mustExist
        try await perform(.ensureInstance(request))
    }

    func activity(of instance: String, without done: [String]) async throws -> [ActivityBatch] {
        var request = AdminRequest(.activity, instance: instance)
        request.done = done
        return try await send(request).required(\.activity, "activity")
    }

    func inspect(_ instance: String, _ question: InstanceQuestion) async throws -> InstanceFacts {
        try await Blocking.run { [client] in
            Self.inspections.wait()
            defer { Self.inspections.signal() }
            var request = AdminRequest(.inspect, instance: instance)
            request.question = question
            return try client.send(request, timeoutSeconds: Self.timeoutSeconds).required(\.facts, "facts")
        }
    }

    func query(_ instance: String, _ statements: [String]) async throws -> [[String]] {
        var request = AdminRequest(.query, instance: instance)
        request.statements = statements
        return try await send(request).required(\.rows, "rows")
    }

    func retireInstance(_ id: String) async throws { try await perform(.retireInstance(instance: id)) }

    func removeInstance(_ id: String, awaitsActivity: Bool) async throws {
        try await perform(.removeInstance(instance: id, awaitsActivity: awaitsActivity))
    }

    func configureInstance(_ id: String, settings: [String: String], replacing names: Set<String>?) async throws {
        try await perform(.configureInstance(instance: id, settings: settings, replaced: names))
    }

    func setPromotionTier(_ tier: Int, of instance: String) async throws {
        try await perform(.setTier(instance: instance, tier: tier))
    }

    func ensureEndpoint(_ spec: EndpointSpec) async throws -> String {
        let kind: EndpointTopology.Kind =
            switch spec.kind {
            case .reader: .customReader
            case .writer: .customWriter
            case .any: .customAny
            }
        let endpoint = EndpointCommand(
            name: spec.id, cluster: spec.cluster, kind: kind, members: spec.members, excluded: spec.excluded)
        return try await host(.ensureEndpoint(endpoint))
    }

    func removeEndpoint(_ id: String) async throws {
        try await perform(.removeEndpoint(name: id))
    }

    func proxyHost(_ id: String, port: Int) async throws -> String {
        try await host(.proxyHost(proxy: id, port: port))
    }

    func networkHost(ofProxy id: String, port: Int) async throws -> String? {
        try await perform(.networkHost(proxy: id, port: port)).host
    }

    func releaseNetworkHost(ofProxy id: String) async throws {
        try await perform(.releaseNetworkHost(proxy: id))
    }

    func ensureProxy(_ spec: ProxySpec) async throws -> Bool {
        var proxy = ProxyCommand(name: spec.id)
        proxy.configuration = spec.configuration
        proxy.hosts = spec.hosts
        proxy.targets = spec.targets.map { ProxyCommand.Target(host: $0.host, port: $0.port) }
        return try await perform(.ensureProxy(proxy)).isListening == true
    }

    func removeProxy(_ id: String) async throws {
        try await perform(.removeProxy(proxy: id))
    }

    func resetPassword(_ password: String, ofInstance id: String) async throws {
        try await perform(.resetPassword(instance: id, password: password))
    }

    func setPassword(_ password: String, of cluster: String) async throws {
        try await perform(.setPassword(cluster: cluster, password: password))
    }

    func failover(cluster: String, to target: String?, avoiding avoided: Set<String>) async throws {
        var request = FailoverRequest(of: cluster, to: target, reason: "requested")
        request.avoided = avoided
        try await perform(.failover(request))
    }

    @discardableResult
    private func perform(
        _ command: ClusterCommand, timeoutSeconds: Int = LocalDataPlane.timeoutSeconds
    ) async throws -> AdminReply {
        try await send(AdminRequest(.cluster, cluster: command), timeoutSeconds: timeoutSeconds)
    }

    /// Performs a command that is answered with an address.
    private func host(
        _ command: ClusterCommand, timeoutSeconds: Int = LocalDataPlane.timeoutSeconds
    ) async throws -> String {
        try await perform(command, timeoutSeconds: timeoutSeconds).required(\.host, "address")
    }

    private func send(
        _ request: AdminRequest, timeoutSeconds: Int = LocalDataPlane.timeoutSeconds
    ) async throws -> AdminReply {
        try await Blocking.run { [client] in try client.send(request, timeoutSeconds: timeoutSeconds) }
    }
}
