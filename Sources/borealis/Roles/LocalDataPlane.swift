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
        // This runs every second, and the nodes' segments are the largest part of a full report.
        var request = AdminRequest(.status)
        request.isBrief = true
        let report = try await send(request).required(\.region, "status")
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
            observed.hasFallback = cluster.hasFallback ?? false
            observed.masterKey = cluster.masterKey
            observed.isLocked = cluster.status == .locked
            observed.downZones = report.downZones ?? []
            observed.isStopped = cluster.status == .stopped
            observed.isPublic = report.network != nil || report.servesAtMachines == true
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

    func quorumObstacle() async -> String? { (try? await status())?.quorumObstacle?.problem }

    func answer(_ command: KeyCommand) async throws -> KeyAnswer {
        var request = AdminRequest(.keys)
        request.keys = command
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
        return observed
    }

    func ensureCluster(_ spec: ClusterSpec) async throws -> String {
        var command = ClusterCommand(.ensureCluster, cluster: spec.id)
        command.engine = spec.engine
        command.majorVersion = spec.majorVersion
        command.port = spec.port
        command.superuser = spec.masterUsername
        command.password = spec.password
        command.backupDays = spec.backupDays
        command.allowed = spec.allowed
        command.masterKey = spec.masterKey
        command.restore = spec.origin.map(Self.restoreRequest)
        command.restore?.asked = spec.asked?.timeIntervalSince1970
        return try await host(
            command, timeoutSeconds: spec.origin == nil ? Self.timeoutSeconds : Self.backupTimeoutSeconds)
    }

    private static func restoreRequest(_ origin: ClusterOrigin) -> RestoreRequest {
        switch origin {
        case .snapshot(let name): RestoreRequest(snapshot: name)
        case .backups(let source, let moment): RestoreRequest(source: source, time: moment?.timeIntervalSince1970)
        case .clone(let source): RestoreRequest(cloneOf: source)
        }
    }

    func retainBackups(of cluster: String) async throws -> RestoreWindow? {
        try await perform(ClusterCommand(.retainBackups, cluster: cluster))
        return try await backups().windows[cluster]
    }

    func removeCluster(_ id: String, keepsBackups: Bool) async throws {
        var command = ClusterCommand(.removeCluster, cluster: id)
        command.keepsBackups = keepsBackups
        try await perform(command)
    }

    func removeBackups(of volume: String) async throws {
        var command = ClusterCommand(.removeBackups)
        command.volume = volume
        try await perform(command)
    }

    func setBackupDays(_ days: Int, of cluster: String) async throws {
        var command = ClusterCommand(.setBackupDays, cluster: cluster)
        command.backupDays = days
        try await perform(command)
    }

    func setAPIName(_ name: String?, of cluster: String) async throws {
        var command = ClusterCommand(.setAPIName, cluster: cluster)
        command.apiName = name
        try await perform(command)
    }

    func setAPIName(_ name: String?, ofInstance id: String) async throws {
        var command = ClusterCommand(.setAPIName, instance: id)
        command.apiName = name
        try await perform(command)
    }

    func setAllowed(_ allowed: [AddressRange]?, of cluster: String) async throws {
        var command = ClusterCommand(.setAllowed, cluster: cluster)
        command.allowed = allowed
        try await perform(command)
    }

    func setLogins(_ logins: TokenLogins?, of cluster: String) async throws {
        var command = ClusterCommand(.setLogins, cluster: cluster)
        command.logins = logins
        try await perform(command)
    }

    func setPause(after seconds: Int, of cluster: String) async throws {
        var command = ClusterCommand(.setPause, cluster: cluster)
        command.pauseSeconds = seconds
        try await perform(command)
    }

    func setBacktrack(window seconds: Int, of cluster: String) async throws {
        var command = ClusterCommand(.setBacktrack, cluster: cluster)
        command.backtrackSeconds = seconds
        try await perform(command)
    }

    func backtrack(_ cluster: String, to moment: Date, id: String) async throws {
        var command = ClusterCommand(.backtrack, cluster: cluster)
        command.backtrack = BacktrackRequest(id: id, time: moment.timeIntervalSince1970)
        try await exchangeVolume(command)
    }

    func upgrade(_ cluster: String, to majorVersion: Int, id: String) async throws {
        var command = ClusterCommand(.upgrade, cluster: cluster)
        (command.majorVersion, command.requestID) = (majorVersion, id)
        try await exchangeVolume(command)
    }

    /// A refusal is final, except without a write quorum: the storage nodes may only be restarting.
    private func exchangeVolume(_ command: ClusterCommand) async throws {
        do {
            try await perform(command, timeoutSeconds: Self.backupTimeoutSeconds)
        } catch let error as RemoteError {
            guard await quorumObstacle() == nil else { throw error }
            throw PlaneRefusal("\(error)")
        }
    }

    func setGlobalPart(_ part: GlobalPart, of cluster: String) async throws {
        var command = ClusterCommand(.setGlobalPart, cluster: cluster)
        command.global = part
        try await perform(command)
    }

    func globalSource(of cluster: String) async throws -> GlobalSource {
        try await perform(ClusterCommand(.describeSource, cluster: cluster)).required(\.source, "source")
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
        var command = ClusterCommand(.ensureSnapshot, cluster: cluster)
        command.snapshot = name
        try await perform(command)
    }

    func copySnapshot(_ origin: ClusterOrigin, to name: String, under masterKey: String?) async throws {
        var command = ClusterCommand(.copySnapshot)
        command.masterKey = masterKey
        command.restore = Self.restoreRequest(origin)
        command.snapshot = name
        try await perform(command, timeoutSeconds: Self.storeTimeoutSeconds)
    }

    func removeSnapshot(_ name: String) async throws {
        var command = ClusterCommand(.removeSnapshot)
        command.snapshot = name
        try await perform(command, timeoutSeconds: Self.storeTimeoutSeconds)
    }

    func ensureInstance(_ spec: InstanceSpec) async throws {
        var command = ClusterCommand(.ensureInstance, cluster: spec.cluster, instance: spec.id)
        command.isRunning = spec.isRunning
        command.generation = spec.generation
        command.settings = spec.settings
        command.zone = spec.zone
        command.fallbackZones = spec.fallbackZones
        command.tier = spec.promotionTier
        command.memoryBytes = spec.instanceClass == nil ? nil : spec.memoryBytes
        command.instanceClass = spec.instanceClass
        command.mustExist = spec.mustExist
        try await perform(command)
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

    func retireInstance(_ id: String) async throws { try await perform(ClusterCommand(.retireInstance, instance: id)) }

    func removeInstance(_ id: String, awaitsActivity: Bool) async throws {
        var command = ClusterCommand(.removeInstance, instance: id)
        command.awaitsActivity = awaitsActivity
        try await perform(command)
    }

    func configureInstance(_ id: String, settings: [String: String], replacing names: Set<String>?) async throws {
        var command = ClusterCommand(.configureInstance, instance: id)
        command.settings = settings
        command.replaced = names
        try await perform(command)
    }

    func setPromotionTier(_ tier: Int, of instance: String) async throws {
        var command = ClusterCommand(.configureInstance, instance: instance)
        command.tier = tier
        try await perform(command)
    }

    func ensureEndpoint(_ spec: EndpointSpec) async throws -> String {
        var command = ClusterCommand(.ensureEndpoint)
        let kind: EndpointTopology.Kind =
            switch spec.kind {
            case .reader: .customReader
            case .writer: .customWriter
            case .any: .customAny
            }
        command.endpoint = EndpointCommand(
            name: spec.id, cluster: spec.cluster, kind: kind, members: spec.members, excluded: spec.excluded)
        return try await host(command)
    }

    func removeEndpoint(_ id: String) async throws {
        var command = ClusterCommand(.removeEndpoint)
        command.endpoint = EndpointCommand(name: id, cluster: "", kind: .customAny)
        try await perform(command)
    }

    func proxyHost(_ id: String, port: Int) async throws -> String {
        var command = ClusterCommand(.proxyHost)
        command.proxy = ProxyCommand(name: id)
        command.port = port
        return try await host(command)
    }

    func networkHost(ofProxy id: String, port: Int) async throws -> String? {
        var command = ClusterCommand(.networkHost)
        command.proxy = ProxyCommand(name: id)
        command.port = port
        return try await perform(command).host
    }

    func releaseNetworkHost(ofProxy id: String) async throws {
        var command = ClusterCommand(.releaseNetworkHost)
        command.proxy = ProxyCommand(name: id)
        try await perform(command)
    }

    func ensureProxy(_ spec: ProxySpec) async throws -> Bool {
        var command = ClusterCommand(.ensureProxy)
        var proxy = ProxyCommand(name: spec.id)
        proxy.configuration = spec.configuration
        proxy.hosts = spec.hosts
        proxy.targets = spec.targets.map { ProxyCommand.Target(host: $0.host, port: $0.port) }
        command.proxy = proxy
        return try await perform(command).host != nil
    }

    func removeProxy(_ id: String) async throws {
        var command = ClusterCommand(.removeProxy)
        command.proxy = ProxyCommand(name: id)
        try await perform(command)
    }

    func setPassword(_ password: String, of cluster: String) async throws {
        var command = ClusterCommand(.setPassword, cluster: cluster)
        command.password = password
        try await perform(command)
    }

    func failover(cluster: String, to target: String?, avoiding avoided: Set<String>, reason: String) async throws {
        var command = ClusterCommand(.failover, cluster: cluster, instance: target)
        command.avoided = avoided
        command.reason = reason
        try await perform(command)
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
