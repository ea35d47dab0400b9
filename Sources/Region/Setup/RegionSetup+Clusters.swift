// SPDX-License-Identifier: Apache-2.0

internal import Backup
internal import Engines
internal import Foundation
internal import Keyring
internal import NetworkModel
internal import VolumeModel

extension RegionSetup {
    /// Creates a cluster for the control plane, with its own loopback address and no instance.
    ///
    /// - Parameters:
    ///   - allowed: the client addresses that its endpoints initially admit; nil admits all
    ///   - masterKey: the key that seals the volume's data key; nil for the region's own
    ///   - origin: the backup to fill it from; nil for a new database
    ///   - clone: its volume, if that already has the data
    ///   - settings: the engine settings
    func createManagedCluster(
        _ id: String, _ engine: EngineKind, majorVersion: Int?, port: Int, superuser: String, password: String,
        backupDays: Int, allowed: [AddressRange]?, masterKey: String?, origin: RestoreSource?, clone: VolumeRecord?,
        settings: [String: String]
    ) throws -> ClusterRecord {
        try checkMachinesLeave(port, remedy: "choose another")
        let volume =
            try clone ?? newVolume(groupBytes: options.groupBytes ?? RegionDefaults.groupBytes, under: masterKey)
        let cluster = ClusterRecord(
            id: id, engine: engine, volume: volume.id, state: clone == nil ? .creating : .cloned,
            host: try chooseClusterHost(id, port: port), port: port, superuser: superuser,
            password: try keyring.wrapText(password, context: WrapContext.password(of: id)), isManaged: true,
            origin: origin, backupDays: backupDays, allowed: allowed, majorVersion: majorVersion)
        try metadata.insert(cluster, volume: volume, settings: settings)
        return cluster
    }

    /// Creates a cluster's first protection group, endpoints and network addresses. Idempotent.
    func completeManagedCluster(_ cluster: ClusterRecord) throws {
        if try metadata.groups(of: cluster.volume).isEmpty { try saveFirstGroup(cluster.volume) }
        try ensureStandardEndpoints(of: cluster)
        try assignNetworkHosts()
    }

    private func chooseClusterHost(_ id: String, port: Int) throws -> String {
        let taken = Set(try metadata.clusters().map(\.host))
        return try LoopbackNetwork.clusters.choose(for: id, region: directory.path, port: port, except: taken)
    }

    /// Assigns an instance an address if needed: its own loopback address or, in a multi-machine region, its own port
    /// at its machine's address.
    private func place(_ record: inout InstanceRecord, in cluster: ClusterRecord) throws {
        let others = try metadata.instances().filter { $0.id != record.id }
        guard !hosts.isEmpty else {
            guard record.host.isEmpty else { return }
            record.host = try LoopbackNetwork.instances.choose(
                for: record.id, region: directory.path, port: cluster.port, except: Set(others.map(\.host)))
            return
        }
        // Keep the address of a lost machine until the machine is replaced.
        guard let machine = machine(ofZone: record.zone) else { return }
        let first = machine.firstEnginePort
        guard record.host != machine.host || record.port ?? 0 < first else { return }
        // A cluster's endpoint may listen at the machine's address too.
        let taken = try Set(
            others.filter { $0.host == machine.host }.compactMap(\.port) + metadata.clusters().map(\.port))
        record.host = machine.host
        record.port = (first...first + taken.count).first { !taken.contains($0) }
    }

    /// The zones that can run another instance of the cluster. A restore must run on this machine, because the backup
    /// may be in a local directory, or in a bucket whose credentials only this machine has. Readers only wait for it.
    private func zones(for cluster: ClusterRecord) -> [String] {
        let restores = cluster.isRestoring && cluster.writer == nil
        return RegionDefaults.zones.filter { zone in
            host(ofZone: zone).map { $0.address != nil && !restores } ?? true
        }
    }

    /// Moves the successor of a new cluster's deleted writer to this machine if it has to restore. It has never run.
    func placeRestore(of id: String) throws {
        guard let cluster = try metadata.cluster(id), cluster.isRestoring, try metadata.beforeExchange(cluster) == nil,
            var writer = try metadata.instance(cluster.writer), host(ofZone: writer.zone) != nil,
            let zone = Self.ownZone(hosts)
        else { return }
        writer.zone = zone
        try place(&writer, in: cluster)
        try metadata.save(writer)
    }

    /// The zone for a new instance: the first wanted one that is up, or else the one with the fewest of the cluster's
    /// instances. Ties are broken alphabetically.
    private func chooseZone(for cluster: ClusterRecord, wanted: [String] = [], down: [String] = []) throws -> String {
        let used = try metadata.instances(of: cluster.id).map(\.zone)
        let possible = zones(for: cluster).sorted { left, right in
            used.count { $0 == left } < used.count { $0 == right }
        }
        let zones = wanted.contains(where: possible.contains) ? wanted.filter(possible.contains) : possible
        return zones.first { !down.contains($0) } ?? zones[0]
    }

    /// Whether an instance has this name, here or in the API, which would not adopt a second one.
    func isInstanceName(_ name: String) throws -> Bool {
        try metadata.instances().contains { $0.id == name || $0.apiName == name }
    }

    /// What a reader added outside the API starts from. The API keeps a cluster's parameters in the settings of each
    /// instance, and the reader must not serve without them: they may demand TLS.
    func inheritedSettings(in cluster: ClusterRecord) throws -> [String: String] {
        guard cluster.hasAPISettings, let writer = try metadata.instance(cluster.writer) else { return [:] }
        // The activity setting names the writer.
        return writer.settings.filter { $0.key != ActivityIdentity.setting }
    }

    /// Adds any missing requested readers to the clusters of `up`.
    func addReaders(to kinds: [EngineKind]) throws {
        guard let wanted = options.readers else { return }
        for cluster in try metadata.clusters() where !cluster.isManaged && kinds.contains(cluster.engine) {
            // The API may have stopped the cluster, or be deleting it.
            guard try metadata.instance(cluster.writer)?.isRunning == true else { continue }
            var members = try metadata.instances(of: cluster.id).map(\.id)
            var number = 1
            while members.count <= wanted {
                let id = "\(cluster.id)-\(number)"
                number += 1
                guard try !isInstanceName(id) else { continue }
                var record = InstanceRecord(id: id, cluster: cluster.id)
                record.settings = try inheritedSettings(in: cluster)
                try completeNewInstance(&record)
                try metadata.save(record)
                members.append(id)
            }
        }
    }

    /// Gives every instance a zone and an address. Records from older versions may lack both, and machines may move.
    func completeInstances() throws {
        let clusters = try metadata.clusters()
        for var record in try metadata.instances() {
            guard let cluster = clusters.first(where: { $0.id == record.cluster }) else { continue }
            let before = record
            if record.zone.isEmpty { record.zone = try chooseZone(for: cluster) }
            try place(&record, in: cluster)
            if record != before { try metadata.save(record) }
        }
    }

    func setPassword(_ password: String, of cluster: String) throws {
        let wrapped = try keyring.wrapText(password, context: WrapContext.password(of: cluster))
        try metadata.update(password: wrapped, of: cluster)
    }

    /// Checks that a cluster can have another instance, and gives it its zone and its address.
    ///
    /// - Parameters:
    ///   - zones: the acceptable zones, best first; empty for any
    ///   - down: the zones whose machines cannot run an instance now
    func completeNewInstance(_ record: inout InstanceRecord, zones: [String] = [], down: [String] = []) throws {
        let id = record.cluster
        guard let cluster = try metadata.cluster(id) else {
            throw RegionError.noCluster(id)
        }
        guard InstanceRecord.isName(record.id) else {
            throw RegionError(
                "invalid instance name `\(record.id)`",
                remedy: "use up to 63 lower-case letters, digits and hyphens, starting with a letter")
        }
        try directory.checkName(ofInstance: record.id, port: cluster.port)
        let others = try metadata.instances(of: id)
        guard others.count < Self.instancesMax else {
            throw RegionError("\(id) has \(others.count) instances, which is the maximum", remedy: "remove one first")
        }
        let binaries = try? installed(cluster.engine, cluster.majorVersion).binaries
        guard others.isEmpty || binaries.map(cluster.engine.hasReaders) ?? true else {
            throw RegionError(
                "the server of \(id) is MySQL, for which readers are not supported",
                remedy: "add readers to a MariaDB or PostgreSQL cluster")
        }
        if let zone = zones.first(where: { !RegionDefaults.zones.contains($0) }) {
            throw RegionError("there is no zone \(zone)", remedy: "the zones are a, b and c")
        }
        guard (0...15).contains(record.tier) else {
            throw RegionError("there is no promotion tier \(record.tier)", remedy: "the tiers are 0 to 15")
        }
        record.zone = try chooseZone(for: cluster, wanted: zones, down: down)
        try place(&record, in: cluster)
        record.number = (others.map(\.number).max() ?? 0) + 1
        // No instance is filling the volume yet, and one of its nodes may have been replaced.
        if others.isEmpty, cluster.state == .creating, try nodes(of: cluster) != metadata.nodes().placement {
            try replaceIncompleteVolume(of: id)
        }
    }

    /// A writer and fifteen readers.
    static let instancesMax = 16

    func volumeKey(_ volume: String) throws -> RoleConfiguration.Key? {
        try metadata.volumes().first { "\($0.id)" == volume }.map {
            RoleConfiguration.Key(volume: volume, wrapped: $0.dataKey)
        }
    }
}
