// SPDX-License-Identifier: Apache-2.0

internal import Endpoints
internal import Engines
internal import Foundation
internal import Glibc
internal import Keyring
package import Logging
internal import Synchronization
internal import Threads
internal import VolumeModel

/// Runs a region: prepares the directory, keeps the layout's processes running locally and on hosts, and serves the
/// admin socket.
///
/// The supervisor owns the directory's lock and the metadata, and is on no data path. Its local processes die with it.
package final class Supervisor: Sendable {
    /// A cluster's instance may have to write a last checkpoint.
    static let instanceStopSeconds = 90
    static let storageStopSeconds = 30

    let directory: DataDirectory
    let setup: RegionSetup
    /// The processes of the region; instances that are made later add theirs.
    private let children: Mutex<[any RoleKeeper]>
    var keepers: [any RoleKeeper] { children.withLock { $0 } }

    func keeper(ofRole role: String) -> (any RoleKeeper)? { keepers.first { $0.role == role } }

    /// The keeper of an instance's own process. Nil in `compact`, where instances run inside the storage process.
    func keeper(ofInstance id: String) -> (any RoleKeeper)? { keeper(ofRole: RoleKind.instance.role(id)) }

    /// The processes that host storage nodes or instances and have an admin socket.
    var volumeKeepers: [any RoleKeeper] {
        keepers.filter { $0.hostsNodes || RoleKind.instance.includes($0.role) }
    }
    /// The endpoint process's latest report.
    let endpointReport = Mutex(EndpointReport(endpoints: []))
    /// When that report arrived, by the `awake` clock.
    let endpointHeard = Mutex(Duration.zero)
    /// Serialises control plane commands, resealing after a key rotation, and the completion of a node replacement.
    let commandLock = Mutex<Void>(())
    /// Serialises failovers.
    let failoverLock = Mutex<Void>(())
    let memory = Mutex(Memory())
    let awake = AwakeClock()
    /// Signalled when an instance's status may have changed.
    let clusterNews = EventCount()
    /// Instances that a fault keeps frozen.
    let frozen = Mutex<Set<String>>([])
    /// Instances that are about to be removed, to which endpoints route no new clients.
    let draining = Mutex<Set<String>>([])
    /// Clusters whose settings files or processes may lack a recorded change.
    let outdated = ClusterSet()
    private let local: LocalMachine
    /// The other machines, by zone.
    let hosts: [String: RemoteMachine]
    /// Started only in a multi-machine region.
    let disk = DiskProbe()
    let logger: Logger
    let faults = Mutex(ActiveFaults())
    private let lock: FileLock
    private let server: Mutex<AdminServer?> = Mutex(nil)
    private let started = ContinuousClock.now
    private let isStopping = Atomic<Bool>(false)
    /// Whether `borealis down` was run. A signal, as at a reboot, concerns only this machine.
    let isDownRequested = Atomic<Bool>(false)
    private let successor = Mutex<Superseded?>(nil)
    private let fatal = Mutex<RegionError?>(nil)
    /// Whether the next heartbeat to each host is the last.
    let isSayingGoodbye = Atomic<Bool>(false)
    /// Each heartbeat thread leaves this group when it finishes.
    let farewells = DispatchGroup()
    /// The number of mounts so far. Held while creating one, whose directory may contain a killed mount's leftovers.
    let mounts = Mutex(0)
    let backups: Backups
    /// How many requests wait for the object store.
    let storeRequests = Atomic<Int>(0)
    /// Signalled when a storage node is to be replaced.
    let nodeCommands = EventCount()
    /// Serialises starting, cancelling and completing node replacements. Taken before `commandLock`.
    let replacementLock = Mutex<Void>(())
    /// Why a replacement is not making progress.
    let replacementTrouble = Mutex<String?>(nil)
    /// Only the thread that watches the storage nodes changes them.
    let standIns = Mutex(StandIns())

    /// Locks and prepares the directory. Errors include a remedy.
    package init(
        _ options: UpOptions, executable: String, environment: [String: String], logger: Logger
    ) throws {
        directory = DataDirectory(path: options.directory)
        self.logger = logger
        lock = try directory.occupy(logger: logger)
        if options.takesOver, directory.isOfHost {
            try Election.run(in: directory, allowsDataLoss: options.allowsDataLoss, logger: logger)
        } else if options.takesOver, !directory.hasMetadata {
            throw RegionError("\(directory.path) is not a host's data directory", remedy: "specify one with --data")
        }
        let copies = MetadataCopies(directory: directory, logger: logger)
        if !directory.hasMetadata {
            if directory.exists { try directory.checkFormat() }
            if let copy = try copies.restore() {
                logger.warning("restored the missing metadata from a copy", metadata: ["copy": "\(copy)"])
            }
        }
        let metadata: MetadataStore? = try directory.hasMetadata ? MetadataStore(path: directory.metadata) : nil
        // Check before changing or starting anything: this machine's metadata may be stale.
        if let metadata {
            do { try Retirement.check(directory, metadata) } catch let error as Superseded {
                try Retirement.run(in: directory, for: error.term, logger: logger)
                throw error
            }
            try copies.check(metadata)
        }
        setup = try RegionSetup(
            options, directory: directory, metadata: metadata, executable: executable, environment: environment,
            logger: logger)
        let store = BackupStore(try setup.backupAddress(), in: directory, environment: environment)
        backups = Backups(setup, store, logger: logger)
        try setup.metadata.beginRun()
        hosts = try RemoteMachine.all(
            of: setup, trustsEmptyHosts: metadata == nil || options.allowsDataLoss, logger: logger)
        let lines = hosts.values.map(\.line)
        local = LocalMachine(
            directory: directory, executable: executable, environment: environment, logger: logger,
            instanceObstacle: { Supervisor.instanceObstacle(among: lines) })
        for (zone, host) in hosts {
            let role = RegionSetup.storageRole(ofZone: zone)
            setup.copies.carry(to: role) { copies in try host.keep(copies) }
        }
        children = Mutex([])
        // This comes first: only with the route in place can we see which of the network's addresses are in use.
        try setup.openNetwork()
        try setup.awaitPeers()
        do { try prepareProcesses() } catch {
            try? setup.closeNetwork()
            throw error
        }
    }

    private func prepareProcesses() throws {
        try setup.prepareEndpoints()
        let hasAPI = try setup.prepareControl()
        var keepers: [any RoleKeeper] = try setup.roles().map(keeper)
        keepers.append(serviceKeeper(EndpointConfiguration.role))
        if hasAPI { keepers.append(serviceKeeper(ControlConfiguration.role)) }
        children.withLock { $0 = keepers }
    }

    private func keeper(_ role: RoleConfiguration) throws -> any RoleKeeper {
        let name = role.role
        // `saveRoles` may be writing the same file, as when a cluster is resumed.
        try setup.metadata.writing.withLock { _ in try ConfigurationFile.save(role, to: directory.configuration(name)) }
        return try machine(ofRole: name).keeper(of: name) { [weak self] in self?.awaitVerdict(role: name) }
    }

    /// Where a process with nodes or an instance runs.
    func machine(ofRole role: String) throws -> any Machine {
        guard let host = try setup.host(ofRole: role) else { return local }
        return machine(ofZone: host.zone)
    }

    func machine(ofZone zone: String) -> any Machine {
        if let host = hosts[zone] { return host }
        return local
    }

    /// A process that has neither nodes nor instances; it is named like its subcommand unless there may be several.
    private func serviceKeeper(_ role: String, subcommand: String? = nil) -> any RoleKeeper {
        local.child(role, subcommand: subcommand ?? role, longestPause: .seconds(1))
    }

    /// Starts one of several processes of a kind.
    func startService(_ role: String, subcommand: String) {
        let keeper = serviceKeeper(role, subcommand: subcommand)
        children.withLock { $0.append(keeper) }
        keeper.start()
    }

    /// Drops the keeper of a process that has stopped permanently.
    func forget(_ keeper: any RoleKeeper) {
        children.withLock { $0.removeAll { $0 === keeper } }
        // On a frozen machine, its stream may stay open for an hour.
        forgetReports(of: keeper)
    }

    /// Starts an instance's dedicated process, unless it is already running.
    func startProcess(_ role: RoleConfiguration) throws {
        let keeper = try keeper(role)
        // Another thread may be starting the same role. A second process would find the role taken and exit repeatedly,
        // and each exit would get the first process's engine killed as a leftover.
        let isFirst = children.withLock { keepers in
            guard !keepers.contains(where: { $0.role == role.role }) else { return false }
            keepers.append(keeper)
            return true
        }
        guard isFirst else { return }
        keeper.start()
        watchProcess(keeper)
    }

    /// Stops an instance's process in the background. Its keeper remains until the process has exited.
    func endProcess(_ role: String) {
        guard let keeper = keeper(ofRole: role), keeper.beginEnd() else { return }
        startThread("stop") { [self] in
            keeper.stop(timeoutSeconds: Self.instanceStopSeconds)
            forget(keeper)
        }
    }

    /// Starts every process and the admin socket.
    package func start() throws {
        let server = try AdminServer(path: directory.regionSocket) { [self] request, emit in
            try answer(request, emit: emit)
        }
        self.server.withLock { $0 = server }
        try answerRivals()
        try backups.noteStart()
        try setup.saveCopies()
        if !HugePages.offer() {
            logger.notice(
                """
                no huge pages are available to speed up the engines \
                (as root, run `sysctl vm.nr_overcommit_hugepages=N` to allow N)
                """)
        }
        for host in hosts.values {
            host.start { [self] error in makeWay(for: error) }
            startThread("tidy") { [self] in tidy(host) }
            startThread("disk") { [self] in resignWhileDiskFails(to: host) }
            lead(host)
        }
        if !hosts.isEmpty {
            disk.start(in: directory)
            startThread("control") { [self] in watchControlState() }
        }
        try startKeepers()
        for keeper in volumeKeepers { watchProcess(keeper) }
        startThread("network") { [self] in claimNetwork() }
        startThread("clusters") { [self] in watchClusters() }
        startThread("creation") { [self] in watchCreation() }
        startThread("removals") { [self] in watchRemovals() }
        startThread("nodes") { [self] in watchNodes() }
        startThread("volumes") { [self] in watchVolumes() }
        startThread("caches") { [self] in watchIdleCaches() }
        startThread("backups") { [self] in watchBackups() }
        startThread("old-backups") { [self] in watchOldBackups() }
        startThread("keys") { [self] in watchKeys() }
        startThread("logs") { [self] in watchLogs() }
        startThread("awaited") { [self] in watchAwaited() }
    }

    /// The last supervisor may have ended between giving a cluster another volume and telling the hosts.
    private func startKeepers() throws {
        let waiting = try setup.runnableClusters().filter { $0.state != .available }.compactMap(\.writer).map(
            RoleKind.instance.role)
        for keeper in keepers {
            guard waiting.contains(keeper.role) else {
                keeper.start()
                continue
            }
            startThread("start") { [self] in
                awaitMetadataCopy()
                // A keeper has to run in order to be stopped.
                if isEnding { keeper.hold(by: "shutdown") }
                keeper.start()
            }
        }
    }

    /// Whether no machine can take over the region without the metadata as it was last saved.
    var isMetadataCopied: Bool {
        guard canHaveSuccessor else { return true }
        return !setup.copies.hasFailed.load(ordering: .acquiring) && setup.copies.isOnMajority
    }

    /// A successor that lacks a cluster's new volume, as after a backtrack, would lose the commits made to it.
    func awaitMetadataCopy() {
        guard !isMetadataCopied else { return }
        waitUntil(every: .seconds(1)) {
            isEnding || !setup.copies.hasFailed.load(ordering: .acquiring) || (try? setup.saveCopies()) != nil
        }
        waitUntil { isEnding || setup.copies.isOnMajority }
    }

    /// Stops the instances, then the storage processes, gives the network's addresses back, and closes the socket.
    /// Other machines' processes keep running if `leavesRegionRunning`.
    package func stop() {
        let isLeaving = leavesRegionRunning()
        logger.notice("\(isLeaving ? "this machine" : "the region") is shutting down")
        if isLeaving { moveWritersAway() }
        isStopping.store(true, ordering: .releasing)
        // A host may still obey a superseded supervisor, and would then refuse to elect another.
        let endsRegion = !isLeaving && !isDeposed
        if endsRegion { sayGoodbye() }
        var keepers: [any RoleKeeper] { self.keepers.filter { endsRegion || $0.machine == nil } }
        // A frozen process could not handle the stop signal.
        try? thaw()
        backups.isEnding.store(true, ordering: .releasing)
        // Stop the services first, so that no new requests arrive.
        let services = keepers.filter {
            [ControlConfiguration.role, EndpointConfiguration.role].contains($0.role)
                || RoleKind.proxy.includes($0.role)
        }
        services.forEachAtOnce { $0.stop(timeoutSeconds: Self.storageStopSeconds) }
        if isLeaving { handOverState() }
        let instances = keepers.filter { RoleKind.instance.includes($0.role) }
        instances.forEachAtOnce { $0.stop(timeoutSeconds: Self.instanceStopSeconds) }
        let seconds = setup.layout == .compact ? Self.instanceStopSeconds : Self.storageStopSeconds
        keepers.filter(\.hostsNodes).forEachAtOnce { $0.stop(timeoutSeconds: seconds) }
        do { try setup.closeNetwork() } catch {
            logger.error("cannot release the network's addresses", metadata: ["error": "\(error)"])
        }
        server.withLock { $0 }?.stop()
    }

    /// Shuts this process down in favour of another supervisor.
    func makeWay(for other: Superseded) {
        successor.withLock { $0 = other }
        // The successor uses the addresses now, and a failed disk may hold up the shutdown.
        setup.dropRoute()
        SignalWaiter.requestStop()
    }

    /// The supervisor that has replaced this one, if any.
    package var superseded: Superseded? { successor.withLock { $0 } }

    /// Shuts this process down with an error, and leaves the region to the hosts.
    func fail(with error: RegionError) {
        fatal.withLock { $0 = error }
        SignalWaiter.requestStop()
    }

    /// Why this supervisor has given up, if it has.
    package var failure: RegionError? { fatal.withLock { $0 } }

    /// Whether this process must leave the other machines alone.
    var isDeposed: Bool { superseded != nil || failure != nil }

    /// Demotes a machine that took over the region but cannot run it back to a host, so that another can take over.
    package static func resign(_ directory: DataDirectory, logger: Logger) throws {
        guard case .held(let lock) = try FileLock.acquire(directory.lock, waitMilliseconds: 200) else {
            throw RegionError.isRunning(FileLock.holder(directory.lock))
        }
        try Retirement.run(in: directory, for: nil, logger: logger)
        withExtendedLifetime(lock) {}
    }

    /// Makes this machine a host under the new supervisor. Call after `stop`. Waits for a failed disk to recover.
    package func retire() throws {
        waitUntil(every: .milliseconds(500)) { disk.trouble == nil }
        try Retirement.run(in: directory, for: superseded?.term, logger: logger)
    }

    var isEnding: Bool { isStopping.load(ordering: .acquiring) }

    var uptime: Duration { started.elapsed }
}
