// SPDX-License-Identifier: Apache-2.0

internal import Backup
internal import ClientText
internal import Crypto
internal import Engines
internal import Files
internal import Foundation
internal import Keyring
internal import NetworkModel
internal import Synchronization
internal import VolumeModel

extension RegionSetup {
    /// The settings of every process of the region, storage first.
    func roles() throws -> [RoleConfiguration] {
        var roles: [RoleConfiguration] = []
        let nodes = Dictionary(grouping: try metadata.nodes().filter { $0.state != .leaving }, by: \.role)
        for (role, hosted) in nodes.sorted(by: { $0.key < $1.key }) {
            var configuration = try base(role)
            configuration.storage = RoleConfiguration.Storage(
                directory: directory.storage(role), nodes: hosted.map { "\($0.id)" },
                nodeDirectories: Self.directories(of: hosted), listenHost: hosted[0].host, listenPort: hosted[0].port,
                journalBytes: options.journalBytes)
            roles.append(configuration)
        }
        let running = Set(try runnableClusters().map(\.id))
        for instance in try metadata.instances() where running.contains(instance.cluster) && instance.isRunning {
            guard try mayRun(instance) else { continue }
            let settings: RoleConfiguration.Instance
            // One cluster's missing key must not stop the others.
            do { settings = try self.instance(instance) } catch is KeyringError { continue }
            switch layout {
            case .compact: roles[0].instances.append(settings)
            case .zones:
                var configuration = try base(RoleKind.instance.role(instance.id))
                configuration.instances = [settings]
                // Other clusters' keys would change this file whenever one is created or deleted.
                configuration.keys.removeAll { $0.volume != settings.volume }
                roles.append(configuration)
            }
        }
        return roles
    }

    /// A reader needs a filled volume. The instances of a cluster that is paused or left down do not run.
    func mayRun(_ record: InstanceRecord) throws -> Bool {
        guard let cluster = try metadata.cluster(record.cluster) else { return false }
        return isWanted(cluster) && !cluster.isPaused && !awaited.contains(cluster.id)
            && (cluster.writer == record.id || cluster.state == .available)
    }

    private static func directories(of nodes: [NodeRecord]) -> [String: String]? {
        let pairs = nodes.compactMap { node in node.directory.map { ("\(node.id)", $0) } }
        return pairs.isEmpty ? nil : Dictionary(uniqueKeysWithValues: pairs)
    }

    /// A process that opens a copy-on-write mount of a cluster's volume.
    func mount(_ command: VolumeCommand, role: String) throws -> RoleConfiguration {
        guard let cluster = try metadata.cluster(command.cluster), let record = try metadata.instance(cluster.writer),
            let path = command.directory
        else { throw RegionError.noInstance(in: command.cluster ?? "") }
        if let obstacle = keyObstacle(to: cluster) { throw obstacle }
        guard try !directory.hasMount(in: path) else {
            throw RegionError("another `volume open` uses \(path)", remedy: "choose another --directory")
        }
        try DataDirectory.checkUnused(path)
        try DataDirectory.checkCharacters(of: path, option: "--directory")
        var settings = try instance(record)
        settings.id = role
        settings.directory = path
        settings.localAt = command.at ?? 0
        settings.mayCreate = false
        settings.engine.directory = "\(path)/engine"
        settings.engine.host = RegionDefaults.host
        settings.engine.otherHosts = nil
        settings.engine.machines = nil
        settings.engine.guests = nil
        settings.engine.replication = nil
        settings.engine.isPublic = nil
        settings.engine.overrides[ActivityIdentity.setting] = nil
        settings.engine.overrides.merge(settings.engine.engine.passiveSettings) { $1 }
        settings.engine.isPassive = true
        settings.engine.logins = nil
        settings.engine.port = try command.port ?? Ports.choose(except: [])
        guard Ports.isFree(settings.engine.port) else {
            throw RegionError("port \(settings.engine.port) is in use", remedy: "choose another with --port")
        }
        try DataDirectory.checkSocketPath(
            engine: settings.engine.directory, port: settings.engine.port, under: path, option: "--directory")
        // The directory itself is no obstacle, because `make` sets its mode.
        if let account = settings.engine.account, let obstacle = account.obstacle(on: path),
            FileIdentity(obstacle) != FileIdentity(path)
        {
            throw RegionError(
                "the account \(account.name) cannot access \(obstacle)", remedy: "choose another --directory")
        }
        try directory.make(path, mode: 0o711)
        var configuration = try base(role)
        configuration.instances = [settings]
        // A mount runs in the foreground of a command, which reports errors itself.
        configuration.logLevel = "critical"
        return configuration
    }

    func base(_ role: String) throws -> RoleConfiguration {
        let nodes = Dictionary(grouping: try metadata.nodes().filter { $0.state != .leaving }, by: \.role)
        let peers = nodes.sorted { $0.key < $1.key }.map { _, hosted in
            RoleConfiguration.Peer(nodes: hosted.map { "\($0.id)" }, host: hosted[0].host, port: hosted[0].port)
        }
        return RoleConfiguration(
            role: role, storage: nil, instances: [], peers: peers,
            tls: try authority.identity(role: role, hosts: [RegionDefaults.host, "localhost"]),
            keyring: directory.keyring,
            keys: try metadata.volumes().map { RoleConfiguration.Key(volume: "\($0.id)", wrapped: $0.dataKey) },
            adminSocket: directory.socket(role), lock: directory.lock(of: role),
            failureFile: directory.failure(role),
            shim: directory.shim, logLevel: options.logLevel ?? "info")
    }

    private static var incomplete: RegionError {
        RegionError("the metadata is incomplete", remedy: "restore it from a backup")
    }

    /// The part of an engine's settings that tells how clients reach it. Unlike `instance`, cheap enough to poll.
    func basicSettings(of record: InstanceRecord) throws -> EngineSettings {
        guard let cluster = try metadata.cluster(record.cluster) else { throw Self.incomplete }
        let programs = try installed(cluster.engine, cluster.majorVersion)
        guard let installation = engines[cluster.engine] else { throw Self.incomplete }
        let password = try keyring.unwrapText(cluster.password, context: WrapContext.password(of: cluster.id))
        var engine = EngineSettings(
            engine: cluster.engine, binaries: programs.binaries,
            account: installation.accounts.account(cluster.account),
            directory: directory.engine(record.id), host: record.host, port: record.port ?? cluster.port,
            superuser: cluster.superuser, password: password,
            overrides: try engineSettings(of: record, in: cluster))
        engine.majorVersion = programs.majorVersion
        return engine
    }

    func instance(_ record: InstanceRecord) throws -> RoleConfiguration.Instance {
        guard let cluster = try metadata.cluster(record.cluster) else { throw Self.incomplete }
        var engine = try basicSettings(of: record)
        let volume = try metadata.volume(of: cluster)
        let path = directory.instance(record.id)
        // Looking up an instance that is being removed must not recreate its directory.
        if record.isRunning, host(ofZone: record.zone) == nil { try directory.makeForInstance(path) }
        // If the former version is gone, the adoption fails and says why.
        engine.former = cluster.pendingUpgrade.flatMap { try? installed(cluster.engine, $0.from) }
        engine.name = record.id
        engine.machines = machineHosts
        engine.guests = guests(of: cluster)?.map { "\($0.address(at: 0))/\($0.bits)" }
        engine.identity = try serverIdentity(of: record)
        engine.gathersCommits = layout == .zones ? true : nil
        engine.isPublic = isPublic ? true : nil
        engine.logins = try logins(at: record, in: cluster)
        let isWriter = cluster.writer == record.id
        if cluster.engine.hasReaders(binaries: engine.binaries) {
            engine.replication = try replication(of: record, in: cluster)
        }
        var origin = cluster.state == .creating && engine.replication?.isPrimary != false ? cluster.origin : nil
        if let former = origin?.store {
            let current = try backupAddress()
            if current != former { origin?.newerStore = current }
        }
        return RoleConfiguration.Instance(
            id: record.id, cluster: cluster.id, volume: "\(cluster.volume)", directory: path,
            groupBytes: volume.groupBytes, chunkBytes: volume.chunkBytes,
            cacheBytesMax: try metadata.setting("cacheBytes").flatMap { UInt64($0) }.flatMap { $0 == 0 ? nil : $0 },
            prefetchBytes: try metadata.setting("prefetchBytes").flatMap { UInt64($0) },
            nodes: try nodes(of: cluster).map { "\($0)" }, engine: engine,
            localAt: isWriter ? nil : 0, mayCreate: isWriter && cluster.state != .available,
            isCloned: cluster.state == .cloned ? true : nil, isUpgrading: cluster.isUpgrading ? true : nil,
            isRollingBack: cluster.isUpgrading && cluster.pendingUpgrade == nil ? true : nil,
            origin: origin, generation: record.generation,
            isLocked: keyObstacle(to: cluster) == nil ? nil : true, account: cluster.account)
    }

    /// An instance's engine settings. Replication between machines uses TLS.
    private func engineSettings(of record: InstanceRecord, in cluster: ClusterRecord) throws -> [String: String] {
        var settings = try metadata.engineSettings(cluster: cluster.id).merging(record.settings) { $1 }
        if !hosts.isEmpty, cluster.engine == .postgres { settings["ssl"] = "on" }
        return settings
    }

    /// An instance's TLS identity for clients, which may reach it through any endpoint of its cluster.
    private func serverIdentity(of instance: InstanceRecord) throws -> EngineSettings.Identity {
        let shared = try endpointHosts(of: instance.cluster)
        let hosts = Set(shared + [instance.host, RegionDefaults.host, "localhost"]).sorted()
        let identity = try authority.serverIdentity(role: "engine-\(instance.id)", hosts: hosts)
        return EngineSettings.Identity(
            certificate: identity.certificate, key: identity.key, authority: identity.authority)
    }

    /// An instance's replication settings: its source, and the minimum limits that the other members impose. In a
    /// secondary cluster, one instance follows the primary cluster and the others follow that instance.
    private func replication(of record: InstanceRecord, in cluster: ClusterRecord) throws -> ReplicationSettings {
        let global = try globalPart(of: cluster)
        let members = try metadata.instances(of: cluster.id)
        let writer = members.first { $0.id == cluster.writer }
        let shared = try metadata.engineSettings(cluster: cluster.id)
        var minimums = cluster.engine.sharedMinimums
        for (name, standard) in minimums {
            let values = members.map { ($0.settings[name] ?? shared[name]).flatMap { Int($0) } ?? standard }
            minimums[name] = max(values.max() ?? standard, global?.source?.minimums[name] ?? 0)
        }
        let source = try writer.map { writer in
            ReplicationSource(
                host: writer.host, port: writer.port ?? cluster.port,
                hasTLS: cluster.engine.hasTLS(try engineSettings(of: writer, in: cluster), isPublic: isPublic))
        }
        let isWriter = record.id == cluster.writer
        let remote = global?.source.map(ReplicationSource.init)
        // Avoid collisions with the server numbers of instances in other regions.
        let offset = isWriter && global != nil ? (1 << 30) + Int(cluster.volume.value % (1 << 30)) : 0
        var replication = ReplicationSettings(
            source: isWriter ? remote : source,
            account: try (cluster.engine.replicatesPages ? remote?.account : nil) ?? replicationAccount(of: cluster),
            hasReaders: members.count > 1 || global?.isShared == true,
            serverNumber: offset + record.number, minimums: minimums)
        if isWriter, let global {
            replication.isPrimary = global.isPrimary
            (replication.globalCluster, replication.detachedFrom) = (global.globalCluster, global.detachedFrom)
        }
        replication.remotes = global.map(remotes)
        return replication
    }

    /// The password is derived from the volume's data key, so it needs no storage and is stable for the volume's life.
    /// The volume id is mixed in because a clone has the same key but other administrators, who can read its password.
    private func replicationAccount(of cluster: ClusterRecord) throws -> ReplicationAccount {
        let volume = try metadata.volume(of: cluster)
        let key = try keyring.unwrap(volume.dataKey, context: VolumeKeys.context(volume.id))
        let secret = HKDF<SHA256>.deriveKey(
            inputKeyMaterial: key, info: Data("replication account \(volume.id)".utf8), outputByteCount: 24)
        let text = secret.withUnsafeBytes { $0.hexadecimal }
        return ReplicationAccount(user: Self.replicationUser, password: text)
    }

    private static let replicationUser = "rdsrepladmin"
}

extension RegionSetup {
    /// Writes the settings of every process, for its next start.
    func saveRoles() throws {
        // A successor needs the copies even if the settings cannot be written.
        let written = Result { try writeRoles() }
        try saveCopies()
        try written.get()
    }

    /// Like `saveRoles`, but does not copy the metadata.
    func writeRoles() throws {
        try metadata.writing.withLock { _ in
            for role in try roles() { try ConfigurationFile.save(role, to: directory.configuration(role.role)) }
        }
    }

    /// Starts copying the metadata to the storage processes' directories, without waiting for their disks.
    func saveCopies() throws {
        try metadata.writing.withLock { _ in try copies.save(metadata) }
    }
}
