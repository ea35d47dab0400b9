// SPDX-License-Identifier: Apache-2.0

internal import Endpoints
internal import Engines
internal import Files
internal import Foundation
internal import Glibc
package import Logging
internal import StorageNode
internal import Synchronization
internal import Threads

/// The agent behind `borealis host`: runs one zone's processes as directed by the region's supervisor.
///
/// It has a data directory like the supervisor's, but no metadata. It saves the settings that it receives and starts
/// storage processes from them on startup, so a region recovers from a power failure whichever machine boots first.
/// Every start of an instance process needs the supervisor's permission, because another instance may have taken over
/// its role.
///
/// If the supervisor falls silent, this machine may replace it: see `HostAgent+Succession`.
package final class HostAgent: Sendable {
    /// The stop timeout when taking over the region, which is unsupervised meanwhile. Killing an engine loses no data.
    private static let hurriedStopSeconds = 3
    private static let reportMilliseconds: Int32 = 500
    private static let logSeconds: UInt32 = 10

    let directory: DataDirectory
    let invitation: Invitation
    private let machine: LocalMachine
    private let parcels: ParcelReceiver
    /// The version of the local copy of the metadata. Its disk may hang while the others work, so `report` uses this.
    private let copy = Mutex<MetadataVersion?>(nil)
    /// Opens once `copy` is known. Reporting none before that would let older metadata overwrite it.
    private let isCopyRead = Latch()
    private let engines: [EngineKind: RegionSetup.Installation]
    let logger: Logger
    private let children = Mutex<[String: any RoleKeeper]>([:])
    private let started = ContinuousClock.now
    private let reports = Atomic<UInt64>(0)
    private let incarnation = UInt64.random(in: .min ... .max)
    let standing: Mutex<Standing>
    /// Whether the directory's owner has told this host to stop.
    private let isDismissed = Atomic(false)
    /// The endpoint process's latest report, and when it arrived.
    let endpointReport = Mutex<(report: EndpointReport, at: ContinuousClock.Instant)?>(nil)
    let disk = DiskProbe()
    let heartbeatWrites = DiskQueue()
    /// Signalled when a process exits.
    private let news = EventCount()
    /// Processes that have exited and await the supervisor's permission to restart.
    private let waiting = Mutex<Set<String>>([])
    /// Signalled when a waiting process gets that permission.
    private let permissions = EventCount()

    /// Runs until told to stop, or until this machine takes over the region.
    ///
    /// - Parameters:
    ///   - options: the directory and the engines to use
    ///   - invitation: the invitation's path; nil reuses the invitation of the last start
    /// - Returns: whether this machine should continue in its `MachineRole`
    package static func run(
        _ options: UpOptions, invitation: String?, executable: String, environment: [String: String], logger: Logger
    ) throws -> Bool {
        let signals = SignalWaiter()
        let directory = DataDirectory(path: options.directory)
        let lock = try directory.occupy(logger: logger)
        if directory.hasMetadata { try retire(directory, for: invitation) }
        let agent = try HostAgent(
            options, invitation, directory, executable: executable, environment: environment, logger: logger)
        if let instances = try? agent.instances() {
            directory.removeLeftovers(except: Set(instances.keys), keepsProxies: false)
        }
        let (local, remote) = try agent.start()
        _ = signals.wait()
        let victory = agent.standing.withLock { $0.victory }
        logger.notice("the host \(victory == nil ? "is shutting down" : "is becoming the supervisor")")
        remote.stop()
        agent.stop(isHurried: victory != nil)
        do { try victory?.complete(logger: logger) } catch {
            logger.error("cannot take over the region", metadata: ["error": "\(error)"])
            agent.giveUpTurn()
        }
        // Last, because a `down` that arrives during a takeover still counts.
        local.stop()
        withExtendedLifetime(lock) {}
        return victory != nil && !agent.isDismissed.load(ordering: .acquiring)
    }

    private init(
        _ options: UpOptions, _ invitation: String?, _ directory: DataDirectory, executable: String,
        environment: [String: String], logger: Logger
    ) throws {
        self.directory = directory
        self.logger = logger
        parcels = ParcelReceiver(directory, logger: logger)
        try directory.prepare()
        self.invitation = try Self.accept(invitation, in: directory)
        standing = Mutex(try Standing(self.invitation, in: directory))
        engines = try RegionSetup.installed(options, directory: directory, environment: environment)
        try ShimLibrary.install(to: directory.shim, executable: executable, environment: environment)
        machine = LocalMachine(
            directory: directory, executable: executable, environment: environment, logger: logger)
    }

    /// Turns a superseded supervisor's machine into a host, keeping its storage nodes' data.
    private static func retire(_ directory: DataDirectory, for path: String?) throws {
        // A directory with an invitation is a host's, even if a change of role was interrupted.
        if !directory.isOfHost {
            let invitation = try path.map(Invitation.load)
            guard let path, let invitation, invitation.isOfRegion(in: directory) else {
                throw RegionError(
                    "\(directory.path) already contains a region", remedy: "choose another directory with --data")
            }
            // A successor invites this machine's own zone. Damaged metadata must not keep it from joining.
            let zone = invitation.zone
            let hosts = (try? MetadataStore(path: directory.metadata).hosts()) ?? []
            guard !hosts.contains(where: { $0.zone == zone }) else {
                throw RegionError(
                    "\(path) is for the machine of zone \(zone), but \(directory.path) is a supervisor's directory",
                    remedy: "run `borealis host` on that machine, and `borealis up` here")
            }
            try invitation.checkAddress()
        }
        try Retirement.setAside(directory)
    }

    /// Returns the given invitation, saving it for later starts, or else the saved one.
    private static func accept(_ path: String?, in directory: DataDirectory) throws -> Invitation {
        let isMember = directory.isOfHost
        guard let path else {
            guard isMember else {
                throw RegionError(
                    "this machine is not a host yet",
                    remedy: "pass the invitation file written by `borealis up --host`: `borealis host b.json`")
            }
            return try Invitation.load(directory.ownInvitation)
        }
        let given = try Invitation.load(path)
        try given.checkRegion(of: directory)
        let known = try isMember ? Invitation.load(directory.ownInvitation) : given
        guard known.zone == given.zone else {
            throw RegionError(
                "\(directory.path) belongs to zone \(known.zone)", remedy: "choose another directory with --data")
        }
        try given.checkAddress()
        // The storage process would start with its old certificate, and still use it when it expires. Without settings
        // it waits for the supervisor, which sends the renewed one.
        if known.authority != given.authority {
            unlink(directory.configuration(RegionSetup.storageRole(ofZone: given.zone)))
        }
        try ConfigurationFile.save(given, to: directory.ownInvitation)
        return given
    }

    private func start() throws -> (local: AdminServer, remote: AdminServer) {
        if let expiry = invitation.nearExpiry {
            logger.warning(
                "this host's invitation expires soon: restart the region, and pass its new one to `borealis host`",
                metadata: ["expiry": "\(expiry)"])
        }
        let security = try invitation.install(in: directory)
        guard let context = try TLSContext(security) else {
            throw RegionError("cannot set up TLS", remedy: "ask for another invitation")
        }
        _ = HugePages.offer()
        // Start only this zone: a former supervisor's machine has the settings of all zones.
        let storage = RegionSetup.storageRole(ofZone: invitation.zone)
        if FileManager.default.fileExists(atPath: directory.configuration(storage)) {
            try relocateSettings(of: storage)
            keep(storage)
        }
        startThread("metadata") { [self] in readCopy() }
        let local = try AdminServer(path: directory.regionSocket) { [self] request, _ in try answerOwner(request) }
        let remote = try AdminServer(at: invitation.address, context, peer: HostLine.supervisor) {
            [self] request, emit in try answer(request, emit: emit)
        }
        startThread("logs") { [directory] in
            while true {
                LogFile.rotateAll(in: "\(directory.path)/logs")
                sleep(HostAgent.logSeconds)
            }
        }
        disk.start(in: directory)
        startThread("supervisor") { [self] in watchSupervisor() }
        logger.notice(
            "the host is listening", metadata: ["zone": "\(invitation.zone)", "address": "\(invitation.address)"])
        return (local, remote)
    }

    private func readCopy() {
        if let new = MetadataCopies(directory: directory, logger: logger).version() {
            copy.withLock { if new.knowledge >= $0?.knowledge ?? .none { $0 = new } }
        }
        isCopyRead.open()
    }

    /// If the data directory was copied or moved, the saved settings would run the process in the original.
    private func relocateSettings(of role: String) throws {
        let file = directory.configuration(role)
        guard let saved = try? RoleConfiguration.load(file), saved.lock != directory.lock(of: role) else { return }
        let run = (saved.lock as NSString).deletingLastPathComponent
        let old = (run as NSString).deletingLastPathComponent
        try ConfigurationFile.save(saved.relocated(from: old, to: directory), to: file)
    }

    /// Instances first, because their engines still need the storage nodes.
    private func stop(isHurried: Bool) {
        let all = keepers
        for keeper in all where !keeper.hostsNodes { _ = keeper.beginEnd() }
        waiting.withLock { $0 = [] }
        permissions.signal()
        all.filter { !$0.hostsNodes }.forEachAtOnce {
            $0.stop(timeoutSeconds: isHurried ? Self.hurriedStopSeconds : Supervisor.instanceStopSeconds)
        }
        all.filter(\.hostsNodes).forEachAtOnce {
            $0.stop(timeoutSeconds: isHurried ? Self.hurriedStopSeconds : Supervisor.storageStopSeconds)
        }
    }

    /// Keeps a process running, unless it is kept already.
    /// - Returns: its keeper, and whether it is new
    @discardableResult
    func keep(_ role: String) -> (any RoleKeeper, isNew: Bool) {
        let (keeper, isNew) = children.withLock { children -> (any RoleKeeper, Bool) in
            if let known = children[role] { return (known, false) }
            let keeper: any RoleKeeper =
                role == EndpointConfiguration.role
                ? machine.child(role, subcommand: role, longestPause: .seconds(1))
                : machine.keeper(of: role) { [self] in awaitPermission(for: role) }
            children[role] = keeper
            return (keeper, true)
        }
        if isNew { keeper.start() }
        return (keeper, isNew)
    }

    /// Called after a process exits and before it is restarted.
    private func awaitPermission(for role: String) {
        defer { news.signal() }
        guard RoleKind.instance.includes(role) else { return }
        // Leftover engine processes can no longer commit, but would keep their clients waiting.
        _ = try? signalEngine(of: role, SIGKILL)
        waiting.withLock { _ = $0.insert(role) }
        news.signal()
        if children.withLock({ $0[role] })?.isEnding == true { return permitRestart(of: role) }
        while true {
            let seen = permissions.value
            guard waiting.withLock({ $0.contains(role) }) else { return }
            permissions.wait(seen: seen, milliseconds: 1000)
        }
    }

    private func permitRestart(of role: String) {
        waiting.withLock { _ = $0.remove(role) }
        permissions.signal()
    }

    private func signalEngine(of role: String, _ number: Int32) throws -> Int {
        let settings = try RoleConfiguration.load(directory.configuration(role))
        return try settings.instances.reduce(0) { try $0 + machine.signal(number, engineOf: $1) }
    }

    // MARK: - Requests

    /// Handles a request from the owner of the data directory.
    private func answerOwner(_ request: AdminRequest) throws -> AdminReply {
        var reply = AdminReply(ok: true)
        switch request.command {
        case .stop, .leave:
            isDismissed.store(true, ordering: .releasing)
            SignalWaiter.requestStop()
        case .status: reply.region = status()
        case .endpoints:
            endpointReport.withLock { $0 = request.endpoints.map { ($0, .now) } }
            reply.topology = topology
        default: throw RegionError.isHost(of: invitation.zone)
        }
        return reply
    }

    /// Handles a request from the region's supervisor or from a candidate to succeed it.
    private func answer(_ request: AdminRequest, emit: (AdminReply) -> Bool) throws -> AdminReply {
        var reply = AdminReply(ok: true)
        let deadline = ContinuousClock.now + .seconds(Self.patience(of: request))
        do {
            switch (request.term, request.order) {
            case (let term?, .report?): try follow(term)
            case (let term?, _):
                try hear(term)
                guard let parcel = request.parcel else { break }
                try parcels.unpack(parcel)
                // A vote that was cast meanwhile did not count these files, so the sender must not count them either.
                try hear(term)
            case (nil, .claim(let claim)?):
                try grant(claim)
                return reply
            case (nil, _): throw Self.unclear
            }
            if let role = request.role { return try pass(request, to: role, emit: emit) }
            switch (request.command, request.order) {
            case (.watch, _): try watch(in: request.term, emit)
            case (.activity, _):
                guard let id = request.instance else { throw Self.unclear }
                reply.activity = try machine.activity(of: id, without: request.done ?? [])
            case (.host, .report?):
                guard isCopyRead.wait(.seconds(2)) else {
                    throw RegionError("its copy of the metadata has not been read yet", remedy: "check its disk")
                }
                reply.copy = copy.withLock { $0 }
            case (.host, let command?):
                reply.count = try perform(command, request.parcel, by: deadline)
                reply.report = report()
            default: throw Self.unclear
            }
        } catch let error as Superseded {
            reply = AdminReply(ok: false, error: "\(error)")
            reply.term = error.term
        }
        return reply
    }

    /// How many seconds the sender waits for an answer, up to an hour.
    private static func patience(of request: AdminRequest) -> Int { min(request.timeoutSeconds ?? .max, 3600) }

    private static let unclear = RegionError(
        "the request is not for a host", remedy: "use the same borealis version on all machines")

    /// Forwards the supervisor's request to a local process.
    private func pass(_ request: AdminRequest, to role: String, emit: (AdminReply) -> Bool) throws -> AdminReply {
        var request = request
        if let parcel = request.parcel {
            let instance = try request.adoption?.instance.map { try adapt($0, from: parcel.directory) }
            request.adoption?.instance = instance
        }
        // The sender must time out first, or it would take the silence for a refusal.
        let seconds = Self.patience(of: request) + 5
        (request.role, request.parcel, request.timeoutSeconds) = (nil, nil, nil)
        return try AdminClient(path: directory.socket(role)).send(request, timeoutSeconds: seconds) { reply in
            guard emit(reply) else { throw RegionError.disconnected }
        }
    }

    /// Adapts an instance's settings to this machine, where engine paths and account ids may differ.
    private func adapt(
        _ settings: RoleConfiguration.Instance, from old: String
    ) throws -> RoleConfiguration.Instance {
        var settings = settings.relocated(from: old, to: directory)
        let kind = settings.engine.engine
        func local(_ engine: InstalledEngine) throws -> InstalledEngine {
            if let found = engines[kind]?.versions[majorVersion: engine.majorVersion] { return found }
            throw RegionError.notInstalled(kind, engine.majorVersion, inZone: invitation.zone)
        }
        settings.engine.installed = try local(settings.engine.installed)
        settings.engine.former = try settings.engine.former.map(local)
        settings.engine.account = engines[kind]?.accounts.account(settings.account ?? EngineAccounts.numbers.lowerBound)
        try directory.checkSocketPaths(instance: settings.id, port: settings.engine.port)
        try directory.makeForInstance(settings.directory)
        return settings
    }

    /// - Parameter deadline: when the sender gives up
    /// - Returns: for `signalEngine`, the number of processes signalled
    private func perform(
        _ command: AgentCommand, _ parcel: Parcel?, by deadline: ContinuousClock.Instant
    ) throws -> Int? {
        switch command {
        case .run(let settings, let isAnew):
            guard let parcel else { throw Self.unclear }
            var own = settings.relocated(from: parcel.directory, to: directory)
            own.instances = try settings.instances.map { try adapt($0, from: parcel.directory) }
            try parcels.apply(parcel.stamp, to: own.role) { try run(own, isAnew: isAnew, by: deadline) }
        case .end(let role, let seconds):
            guard let keeper = children.withLock({ $0[role] }) else { return nil }
            // Otherwise the process would start with the host. An instance's settings are still needed for its cleanup.
            if keeper.hostsNodes { unlink(directory.configuration(role)) }
            _ = keeper.beginEnd()
            permitRestart(of: role)
            keeper.stop(timeoutSeconds: seconds)
            children.withLock { $0[role] = nil }
        case .hold(let role, let fault): children.withLock { $0[role] }?.hold(by: fault)
        case .signal(let role, let number): children.withLock { $0[role] }?.signal(number)
        case .signalEngine(let id, let number): return try signalEngine(of: RoleKind.instance.role(id), number)
        case .removeInstance(let id):
            let settings = try? RoleConfiguration.load(directory.configuration(RoleKind.instance.role(id)))
            try machine.removeInstance(id, settings?.instances.first?.engine)
        case .makeNodeDirectory(let path, let places): try machine.makeNodeDirectory(path, besides: places ?? [])
        case .keep: readCopy()
        case .report: break
        case .heartbeat(let heartbeat): receive(heartbeat)
        // With a failed disk of its own, this host could neither take over nor vote.
        case .resign: if disk.trouble == nil { standing.withLock { $0.succession.hearResignation() } }
        case .claim: throw Self.unclear
        }
        return nil
    }

    private func run(_ settings: RoleConfiguration, isAnew: Bool, by deadline: ContinuousClock.Instant) throws {
        let file = directory.configuration(settings.role)
        let known = try? RoleConfiguration.load(file)
        if let storage = settings.storage { try directory.make(storage.directory, mode: 0o700) }
        try ConfigurationFile.save(settings, to: file)
        // While the disk hung, the supervisor may have ended the process, and moved its cluster to another volume.
        if deadline < .now, children.withLock({ $0[settings.role] }) == nil {
            throw RegionError("the request has expired", remedy: "try again")
        }
        let (keeper, isNew) = keep(settings.role)
        keeper.release()
        permitRestart(of: settings.role)
        if isAnew, !isNew, let known { tell(keeper, settings, since: known) }
    }

    /// Updates a running process with the changes made while the supervisor was unreachable.
    ///
    /// - Parameter known: the settings that the process started with or last received
    private func tell(_ keeper: any RoleKeeper, _ settings: RoleConfiguration, since known: RoleConfiguration) {
        if settings.storage != known.storage || settings.peers != known.peers {
            // Storage nodes were added or removed.
            return keeper.signal(SIGTERM)
        }
        let volumes = Set(known.keys.map(\.volume))
        for key in settings.keys {
            let instance = settings.instances.first { $0.volume == key.volume }
            guard instance != nil || !volumes.contains(key.volume) else { continue }
            var request = AdminRequest(.adopt)
            request.adoption = Adoption(key: key, instance: instance)
            // A process that does not answer is starting and will read its settings file.
            _ = try? keeper.client.send(request, timeoutSeconds: 5)
        }
    }

    // MARK: - Reports

    /// Streams this host's status for as long as the host follows the caller's term.
    private func watch(in term: Term?, _ emit: (AdminReply) -> Bool) throws {
        var reply = AdminReply()
        while true {
            let seen = news.value
            reply.report = report()
            guard emit(reply) else { return }
            news.wait(seen: seen, milliseconds: Self.reportMilliseconds)
            if let newer = standing.withLock({ $0.succession.term }), newer != term { throw Superseded(term: newer) }
        }
    }

    private var keepers: [any RoleKeeper] {
        children.withLock { Array($0.values) }.sorted { $0.role < $1.role }
    }

    private func report() -> HostReport {
        var report = HostReport(
            number: reports.add(1, ordering: .relaxed).newValue, incarnation: incarnation,
            processes: keepers.map { keeper in
                HostReport.Process(
                    role: keeper.role, pid: keeper.pid, restarts: keeper.restarts, residentBytes: keeper.residentBytes,
                    heldBy: keeper.heldBy, reason: keeper.reason,
                    isWaiting: waiting.withLock { $0.contains(keeper.role) })
            }, instances: [:], endpoints: endpointReport.withLock { $0.map { $0.report.aged(by: $0.at.elapsed) } },
            disk: disk.trouble, engines: engines.mapValues(\.versions))
        do { report.instances = try instances() } catch { report.instancesProblem = "\(error)" }
        return report
    }

    /// The instances that have a directory here, each with the volume that it has filled.
    private func instances() throws -> [String: String] {
        try Directory.ownNames(in: "\(directory.path)/instances").reduce(into: [:]) { volumes, id in
            volumes[id] = try Milestone.volumeFilled.volume(in: directory.instance(id))
        }
    }

    /// For `borealis status` on this machine, which only knows its own processes.
    private func status() -> StatusReport {
        var report = StatusReport(
            clusters: [], nodes: [], processes: keepers.map { StatusReport.Process($0) },
            layout: Layout.zones.rawValue, directory: directory.path,
            uptimeSeconds: started.elapsed / .seconds(1), faults: [],
            failedDisks: disk.trouble.map { [invitation.zone: "\($0)"] })
        (report.supervisor, report.host) = standing.withLock {
            ($0.succession.term?.address, $0.report(invitation.zone))
        }
        if let supervisor = report.supervisor.flatMap(MachineAddress.init(argument:)) {
            report.misrouting = MachineNetwork.misrouting(from: invitation.address.host, to: [supervisor.host])
        }
        return report
    }
}
