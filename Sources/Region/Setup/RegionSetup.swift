// SPDX-License-Identifier: Apache-2.0

internal import ClientText
internal import Crypto
internal import Engines
internal import Files
internal import Foundation
internal import Keyring
internal import Logging
internal import NetworkModel
internal import ObjectStore
internal import VolumeModel

/// Prepares a data directory so that its processes can start. Every error that the user can fix surfaces here, before
/// anything runs.
///
/// The caller holds the directory's lock. Idempotent.
struct RegionSetup {
    let options: UpOptions
    let directory: DataDirectory
    /// The engines available to clusters: those requested, and any others that are installed.
    let engines: [EngineKind: Installation]
    /// The engines for which `borealis up` runs its own cluster.
    let wanted: Set<EngineKind>
    let metadata: MetadataStore
    let copies: MetadataCopies
    let keyring: LocalKeyring
    let authority: LocalAuthority
    let layout: Layout
    /// Where other machines reach the region; nil: they do not.
    let network: AddressRange?
    /// Where other machines of the region reach this one; nil: there are none.
    let address: MachineAddress?
    /// The zones on other machines.
    let hosts: [HostRecord]
    /// Clusters that must not start until other regions have been asked whether they are still primary.
    let awaited = ClusterSet()
    let servesAtMachines: Bool
    /// Whether clients on other machines can connect.
    var isPublic: Bool { network != nil || servesAtMachines }

    struct Installation {
        let accounts: EngineAccounts
        /// The default comes first.
        let versions: [InstalledEngine]
    }

    /// - Parameter existing: the directory's metadata; nil for a new region
    init(
        _ options: UpOptions, directory: DataDirectory, metadata existing: MetadataStore?, executable: String,
        environment: [String: String], logger: Logger
    ) throws {
        self.options = options
        self.directory = directory
        copies = MetadataCopies(directory: directory, logger: logger)
        let isNew = existing == nil
        // Validate first, so that invalid options leave a fresh directory untouched.
        if isNew {
            _ = try Self.checked(options, Self.firstClusters, directory: directory, environment: environment)
            _ = try Self.machines(options, nil, [], isNew: true)
        }
        try directory.prepare()
        if let old = options.keyring { try Self.take(keyring: old, into: directory, isNew: isNew) }
        keyring = try LocalKeyring(path: directory.keyring, create: isNew)
        // The last supervisor may have died before a rotated ring was durable, and this one will rewrap under it.
        try Directory.sync(directory.keys)
        metadata = try existing ?? MetadataStore(path: directory.metadata)
        try CopyCheck(directory: directory, metadata: metadata).run(backups: options.backups)
        // Discard clones that were in progress when the region stopped.
        try metadata.giveUp(nil)
        let known = try metadata.clusters()
        // An empty default cluster would hide the backups of the lost region's. An interrupted first start has left
        // metadata, so `isNew` does not tell.
        if known.isEmpty, options.keyring != nil {
            try metadata.set(Self.removedSetting, to: RegionDefaults.cluster)
            try metadata.set(Self.recoveredSetting, to: "yes")
        }
        // Create no default cluster if other clusters exist or the user has removed it.
        let isUnused = try known.isEmpty && metadata.setting(Self.removedSetting) == nil
        let usual = isUnused ? Self.firstClusters : Set(known.filter { !$0.isManaged }.map(\.engine))
        let kinds = Self.wantedEngines(options, usual)
        wanted = Set(kinds)
        let settings: [EngineKind: [(name: String, value: String?)]]
        (engines, settings) = try Self.checked(options, usual, directory: directory, environment: environment)
        try ShimLibrary.install(to: directory.shim, executable: executable, environment: environment)
        authority = try LocalAuthority(directory: directory.tls)
        // Options are saved as they are checked. Those of a refused start must not take effect at the next.
        let (saved, unchanged) = (metadata, try metadata.savepoint())
        var isComplete = false
        defer { if !isComplete { try? saved.rollBack(to: unchanged) } }
        layout = try Self.layout(options, metadata)
        (address, hosts) = try Self.machines(options, metadata)
        network = try Self.network(options.network, besides: hosts, metadata)
        servesAtMachines = try Self.servesAtMachines(hosts, metadata)
        try writeInvitations()
        try chooseNodes()
        if let days = options.backupDays {
            try metadata.set("backupDays", to: "\(days)")
            // Also for those that stay down, whose backups go on expiring.
            for cluster in known where !cluster.isManaged { try metadata.setBackupDays(days, cluster: cluster.id) }
        }
        for kind in kinds { try prepareCluster(kind, settings[kind] ?? [], isAlone: kinds.count == 1) }
        try completeInstances()
        try addReaders(to: kinds)
        directory.removeLeftovers(except: Set(try metadata.instances().map(\.id)))
        try chooseName()
        if let address = options.backups { try metadata.set("backups", to: address) }
        try metadata.set(CopyCheck.homeSetting, to: directory.path)
        if let seconds = options.patienceSeconds { try metadata.set(Self.patienceSetting, to: "\(seconds)") }
        try metadata.set(MachineRole.argumentsSetting, to: try MetadataStore.text(options.lastingArguments))
        if let bytes = options.prefetchBytes { try metadata.set("prefetchBytes", to: "\(bytes)") }
        if let bytes = options.cacheBytes { try metadata.set("cacheBytes", to: "\(bytes)") }
        try checkPorts()
        try takeControlOptions()
        isComplete = true
    }

    /// Starts a new region with an older region's keys, so that its backups can be restored here. Idempotent, even if
    /// the region has gained keys since.
    private static func take(keyring: String, into directory: DataDirectory, isNew: Bool) throws {
        // Opening the key ring validates it.
        let old = try LocalKeyring(path: keyring, create: false)
        // Never overwrite a key ring: it may be all that is left of a region, and the only way to open its backups.
        if isNew, PrivateFile.isAbsent(directory.keyring) {
            return try PrivateFile.write(Data(contentsOf: URL(fileURLWithPath: keyring)), to: directory.keyring)
        }
        let own = try LocalKeyring(path: directory.keyring, create: false)
        guard own.hasAll(of: old) else {
            if old.hasAll(of: own) {
                throw RegionError(
                    "this region has an older copy of that key ring",
                    remedy: "copy \(keyring) over \(directory.keyring), and try again")
            }
            throw RegionError(
                "this region already has a different key ring", remedy: "omit --keyring, or create another region")
        }
    }

    /// Set when a cluster created by `borealis up` is removed or was lost with its region, so that it is not
    /// recreated by default.
    static let removedSetting = "clustersRemoved"
    /// The default clusters of a new region.
    private static let firstClusters: Set<EngineKind> = [.postgres]

    /// Whether a cluster should run: the control plane's do, and those of `borealis up` whose engines were asked for.
    func isWanted(_ cluster: ClusterRecord) -> Bool { cluster.isManaged || wanted.contains(cluster.engine) }

    /// The names of the clusters that are not wanted.
    func leftDown(of clusters: [ClusterRecord]) -> [String] { clusters.filter { !isWanted($0) }.map(\.id) }

    /// The clusters that are wanted and whose engine is installed.
    func runnableClusters() throws -> [ClusterRecord] {
        try metadata.clusters().filter {
            engines[$0.engine]?.versions[majorVersion: $0.majorVersion] != nil && isWanted($0)
        }
    }

    /// - Parameter majorVersion: nil for the default
    /// - Throws: why clusters of that version cannot run
    func installed(_ kind: EngineKind, _ majorVersion: Int?) throws(RegionError) -> InstalledEngine {
        if let found = engines[kind]?.versions[majorVersion: majorVersion] { return found }
        let title = kind.title + (majorVersion.map { " \($0)" } ?? "")
        let option = kind == .postgres ? "--pg-bin" : "--mariadb-bin"
        throw RegionError(
            "no usable \(title) server was found when the region started",
            remedy: "restart the region after `apt-get install \(kind.package(majorVersion))`, or with \(option)")
    }

    /// Why a cluster's engine cannot run, if it cannot.
    func engineObstacle(to cluster: ClusterRecord) -> RegionError? {
        do { _ = try installed(cluster.engine, cluster.majorVersion) } catch { return error }
        return nil
    }

    /// Validates and returns the usable engines and the settings of the requested ones. Also validates the object
    /// store and the network, if specified.
    private static func checked(
        _ options: UpOptions, _ usual: Set<EngineKind>, directory: DataDirectory, environment: [String: String]
    ) throws -> ([EngineKind: Installation], [EngineKind: [(name: String, value: String?)]]) {
        if let address = options.backups { _ = try openObjectStore(address, environment: environment) }
        if let range = options.network { _ = try readNetwork(range) }
        let kinds = wantedEngines(options, usual)
        let engines = try installed(options, needed: kinds, directory: directory, environment: environment)
        return (engines, try settings(options, kinds))
    }

    /// - Parameter usual: the engines to run if none is specified
    private static func wantedEngines(_ options: UpOptions, _ usual: Set<EngineKind>) -> [EngineKind] {
        guard options.demo else { return [] }
        switch options.engine {
        case .postgres: return [.postgres]
        case .mariadb: return [.mariadb]
        case .both: return [.postgres, .mariadb]
        case nil: return EngineKind.allCases.filter(usual.contains)
        }
    }

    /// All engines that can run on this machine.
    ///
    /// - Throws: why an engine cannot run, if it is needed, if the options name its binaries, or if it is installed and
    ///   no other engine can run either
    static func installed(
        _ options: UpOptions, needed: [EngineKind] = [], directory: DataDirectory, environment: [String: String]
    ) throws -> [EngineKind: Installation] {
        var found: [EngineKind: Installation] = [:]
        var obstacles: [any Error] = []
        for kind in EngineKind.allCases {
            let requested = kind == .postgres ? options.binaries : options.mariaBinaries
            var isInstalled = false
            do {
                let versions = try kind.locate(requested: requested, environment: environment)
                isInstalled = true
                let accounts = try EngineAccounts(requested: options.engineUser, for: kind)
                try directory.checkPassage(of: accounts.account(EngineAccounts.numbers.lowerBound))
                found[kind] = Installation(accounts: accounts, versions: versions)
            } catch {
                if needed.contains(kind) || requested != nil { throw error }
                if isInstalled { obstacles.append(error) }
            }
        }
        if found.isEmpty, let obstacle = obstacles.first { throw obstacle }
        return found
    }

    /// The --set options by engine, each validated by the engine's adapter. A nil value stands for --unset.
    private static func settings(
        _ options: UpOptions, _ kinds: [EngineKind]
    ) throws -> [EngineKind: [(name: String, value: String?)]] {
        var settings: [EngineKind: [(name: String, value: String?)]] = [:]
        for (text, isSet) in options.unset.map({ ($0, false) }) + options.settings.map({ ($0, true) }) {
            let prefixed = EngineKind.allCases.first { text.hasPrefix("\($0.rawValue):") }
            guard let kind = prefixed ?? (kinds.count == 1 ? kinds[0] : nil) else {
                throw RegionError(
                    "it is not clear which engine \(text) is for", remedy: "write postgres:\(text) or mariadb:\(text)")
            }
            guard kinds.contains(kind) else {
                throw RegionError(
                    "no \(kind.title) cluster is started here", remedy: "add --engine, or omit \(text)")
            }
            let bare = prefixed == nil ? text : String(text.dropFirst(kind.rawValue.count + 1))
            settings[kind, default: []].append(isSet ? try kind.parseSetting(bare) : (kind.settingName(bare), nil))
        }
        return settings
    }

    /// The name of a zone's storage process in the `zones` layout.
    static func storageRole(ofZone zone: String) -> String { "storage-\(zone)" }

    /// Set if the region began with the key ring of a lost one.
    static let recoveredSetting = "recovered"

    /// Those of either layout.
    static let allStorageRoles = [Layout.compact, .zones].flatMap(storageRoles).map(\.role)

    /// The processes of the layout and the nodes they host.
    private static func storageRoles(_ layout: Layout) -> [(role: String, nodes: [NodeID])] {
        let zones = RegionDefaults.zones.map { zone in
            (zone, (1...RegionDefaults.nodesPerZone).compactMap { NodeID("\(zone)\($0)") })
        }
        switch layout {
        case .compact: return [("storage", zones.flatMap(\.1))]
        case .zones: return zones.map { (storageRole(ofZone: $0.0), $0.1) }
        }
    }

    private static func layout(_ options: UpOptions, _ metadata: MetadataStore) throws -> Layout {
        let known = try metadata.setting("layout").flatMap(Layout.init(rawValue:))
        let wanted = options.layout ?? (options.hosts.isEmpty ? nil : .zones)
        if let known, let wanted, known != wanted, try !metadata.allNodes().isEmpty {
            throw RegionError(
                "this region has the layout \(known.rawValue), which cannot be changed",
                remedy: "omit --layout, or create another region with --data")
        }
        let layout = wanted ?? known ?? .compact
        try metadata.set("layout", to: layout.rawValue)
        return layout
    }

    /// Gives each storage process a directory and a port, which changes only if another program has taken it. In a
    /// multi-machine region, the ports are derived from the machines' addresses.
    private func chooseNodes() throws {
        let known = Dictionary(grouping: try metadata.nodes(), by: \.role)
        var taken: Set<Int> = []
        for (role, nodes) in Self.storageRoles(layout) {
            let zone = nodes[0].zoneName
            let isHere = host(ofZone: zone) == nil
            // Done here rather than when settings are written, which would make a failover wait for a hung disk.
            if layout == .compact {
                try directory.make(directory.storage(role), mode: 0o700)
            } else if isHere {
                try directory.makeUnlessDiskHasFailed(directory.storage(role), mode: 0o700)
            }
            var hosted =
                known[role] ?? nodes.map { NodeRecord(id: $0, role: role, host: RegionDefaults.host, port: 0) }
            var place = (host: hosted[0].host, port: hosted[0].port)
            if let machine = machine(ofZone: zone) {
                place = (machine.host, machine.storagePort(ofZone: zone))
            } else if isHere {
                if place.port == 0 || taken.contains(place.port) || !Ports.isFree(place.port) {
                    place.port = try Ports.choose(except: taken)
                }
                taken.insert(place.port)
            }
            for index in hosted.indices { (hosted[index].host, hosted[index].port) = place }
            try metadata.save(hosted)
        }
    }

    /// Creates the engine's cluster if it is missing, and saves the requested options.
    private func prepareCluster(
        _ kind: EngineKind, _ settings: [(name: String, value: String?)], isAlone: Bool
    ) throws {
        let known = try metadata.clusters()
        let id: String
        if let cluster = known.first(where: { $0.engine == kind && !$0.isManaged }) {
            if let obstacle = engineObstacle(to: cluster) { throw obstacle }
            id = cluster.id
        } else {
            id = RegionDefaults.cluster + (isAlone && !known.contains { !$0.isManaged } ? "" : kind.clusterSuffix)
            guard !known.contains(where: { $0.id == id || $0.apiName == id }) else {
                throw RegionError("the cluster \(id) already exists", remedy: "skip the demo cluster with --no-demo")
            }
            guard try !isInstanceName("\(id)-1") else {
                throw RegionError("the instance \(id)-1 already exists", remedy: "skip the demo cluster with --no-demo")
            }
            try directory.checkSocketPaths(instance: "\(id)-1", port: port(kind, isAlone) ?? kind.defaultPort)
            try createCluster(id, kind, port: port(kind, isAlone) ?? kind.defaultPort)
        }
        let remembered = try metadata.engineSettings(cluster: id)
        for (name, value) in settings {
            guard value != nil || remembered[name] != nil else {
                let names = remembered.keys.sorted().joined(separator: ", ")
                throw RegionError(
                    "\(id) has no saved setting \(name)",
                    remedy: names.isEmpty ? "omit --unset \(name)" : "saved settings: \(names)")
            }
            try metadata.setEngineSetting(name, to: value, cluster: id)
        }
        if let port = port(kind, isAlone) { try metadata.setPort(port, cluster: id) }
        if let seconds = options.pauseSeconds {
            try metadata.setPause(after: seconds, cluster: id)
            if seconds == 0 { _ = try metadata.setPaused(false, cluster: id) }
        }
        guard let cluster = try metadata.cluster(id),
            let volume = try metadata.volumes().first(where: { $0.id == cluster.volume })
        else { throw RegionError("the metadata refers to an unknown volume", remedy: "restore it from a backup") }
        try directory.checkSocketPaths(instance: "\(id)-1", port: cluster.port)
        if let wanted = options.groupBytes, wanted != volume.groupBytes {
            throw RegionError(
                "the volume of \(id) has protection groups of \(volume.groupBytes) bytes, which cannot be changed",
                remedy: "omit --group-bytes, or create another region with --data")
        }
    }

    /// The requested port, if any.
    private func port(_ kind: EngineKind, _ isAlone: Bool) -> Int? {
        switch kind {
        case .postgres: options.port
        case .mariadb: options.mariaPort ?? (isAlone ? options.port : nil)
        }
    }

    private func createCluster(_ id: String, _ kind: EngineKind, port: Int) throws {
        let volume = try newVolume(groupBytes: options.groupBytes ?? RegionDefaults.groupBytes)
        let (random, _) = try keyring.createDataKey(context: "password")
        let password = random.withUnsafeBytes { $0.prefix(12).hexadecimal }
        let days = try metadata.setting("backupDays").flatMap { Int($0) } ?? RegionDefaults.backupDays
        try metadata.insert(
            ClusterRecord(
                id: id, engine: kind, volume: volume.id, state: .creating, host: RegionDefaults.host, port: port,
                superuser: kind.defaultSuperuser,
                password: try keyring.wrapText(password, context: WrapContext.password(of: id)),
                backupDays: days, majorVersion: try installed(kind, nil).majorVersion),
            volume: volume, instance: InstanceRecord(id: "\(id)-1", cluster: id))
        try saveFirstGroup(volume.id)
    }

    /// An empty volume with its own data key.
    ///
    /// - Parameter masterKey: the key that seals the data key; nil for the region's own
    func newVolume(groupBytes: UInt64, under masterKey: String? = nil) throws -> VolumeRecord {
        let id = VolumeID(UInt64.random(in: 1 ... .max))
        let (_, wrapped) = try keyring.createDataKey(context: VolumeKeys.context(id), under: masterKey)
        return VolumeRecord(
            id: id, groupBytes: groupBytes, chunkBytes: RegionDefaults.chunkBytes(groupBytes: groupBytes),
            dataKey: wrapped)
    }

    func saveFirstGroup(_ volume: VolumeID) throws {
        let membership = Membership(epoch: MembershipEpoch(1), sets: [try metadata.nodes().placement])
        try metadata.save(GroupRecord(volume: volume, group: .namespace, membership: membership))
    }

    /// The nodes on which a cluster's volume is created. Retries use the same list, which some nodes may already have.
    func nodes(of cluster: ClusterRecord) throws -> [NodeID] {
        let first = try cluster.state == .creating ? metadata.groups(of: cluster.volume).first : nil
        return try first?.membership.sets.last { $0.count == Membership.copies } ?? metadata.nodes().placement
    }

    /// Points a cluster whose creation was interrupted at a fresh volume.
    func replaceIncompleteVolume(of cluster: String) throws {
        try withFreshVolume(for: cluster) { try metadata.replaceVolume(of: cluster, with: $0) }
    }

    /// Gives a secondary cluster an empty volume, for a copy of the primary one.
    func fillAnew(_ cluster: ClusterRecord, former: MetadataStore.FormerCopy) throws {
        try withFreshVolume(for: cluster.id) { try metadata.beginAnew(cluster, on: $0, former: former) }
    }

    private func withFreshVolume(for cluster: String, _ record: (VolumeRecord) throws -> Void) throws {
        let id = try metadata.cluster(cluster)?.volume
        let old = try metadata.volumes().first { $0.id == id }
        let volume = try newVolume(
            groupBytes: old?.groupBytes ?? RegionDefaults.groupBytes, under: old?.dataKey.masterKey)
        try record(volume)
        try saveFirstGroup(volume.id)
    }

    /// The object store's address: the one last specified, or else a directory beside the storage nodes.
    func backupAddress() throws -> String { try metadata.setting("backups") ?? "\(directory.path)/backups" }

    /// Throws if a cluster's endpoint could not listen on the port, because a machine's own processes do.
    func checkMachinesLeave(_ port: Int, remedy: String) throws {
        let engines = try metadata.instances().compactMap(\.port)
        for machine in [address].compactMap({ $0 }) + hosts.compactMap(\.address) where servesAtMachines {
            guard (machine.port..<machine.firstEnginePort).contains(port) || engines.contains(port) else { continue }
            throw RegionError(
                "port \(port) is among those that the machines use, from \(machine.port) up", remedy: remedy)
        }
    }

    private func checkPorts() throws {
        let local = try runnableClusters().filter { $0.host == RegionDefaults.host }
        var taken: [Int: String] = [:]
        for cluster in local {
            if let other = taken.updateValue(cluster.id, forKey: cluster.port) {
                throw RegionError(
                    "\(other) and \(cluster.id) have the same port \(cluster.port)",
                    remedy: "choose another with --port or --mariadb-port")
            }
        }
        for port in [options.port, options.mariaPort].compactMap({ $0 }) {
            try checkMachinesLeave(port, remedy: "choose another with --port or --mariadb-port")
        }
        let busy = local.filter { !Ports.claim($0.port) }
        guard busy.isEmpty else {
            let ports = busy.map { "port \($0.port)" }.joined(separator: " and ")
            let options = busy.map { $0.engine == .postgres ? "--port" : "--mariadb-port" }.joined(separator: " and ")
            throw RegionError(
                "\(ports) \(busy.count == 1 ? "is" : "are") in use",
                remedy: "stop the process listening there, or choose another with \(options)")
        }
    }
}
