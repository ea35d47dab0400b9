// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Files
internal import Foundation
internal import Glibc
internal import Keyring
package import Logging
internal import StorageNode
internal import Synchronization
internal import Threads
internal import VolumeDriver
internal import VolumeModel

/// One process of a region: storage nodes, DB instances, or (layout compact) both, as its configuration says.
///
/// Start: lock, keys, storage nodes, instances, admin socket. Stop, on SIGTERM, SIGINT or the command `stop`: instances
/// first, because their engines still need the nodes, then the nodes.
package final class RoleProcess: Sendable {
    private let configuration: RoleConfiguration
    /// Where the next start will find its configuration.
    private let file: String
    private let logger: Logger
    private let host: StorageHost?
    private let peers: PeerDirectory
    private let hosted: Mutex<[InstanceRunner]>
    /// The settings of instances waiting to replace one that is stopping, by name.
    private let successors = Mutex<[String: RoleConfiguration.Instance]>([:])
    /// Signalled on changes that watchers need to see immediately.
    private let changed = EventCount()
    /// By instance, for the life of the process.
    private let networkFaults = Mutex<[String: NetworkFault]>([:])
    private var instances: [InstanceRunner] { hosted.withLock { $0 } }
    private let keys: VolumeKeys
    private let access: StorageAccess
    private let started = ContinuousClock.now

    /// How long the storage nodes of a process wait for each old engine to die.
    private static let leftoverMilliseconds = 2000

    /// Runs until told to stop.
    ///
    /// - Parameter started: called once the admin socket answers
    package static func run(
        configurationPath: String, logger: Logger, started: () -> Void = {}
    ) throws {
        // Block the signals before any other thread starts, so that all inherit the mask and only `sigwait` gets them.
        let signals = SignalWaiter()
        let configuration = try RoleConfiguration.load(configurationPath)
        unlink(configuration.failureFile)
        do {
            try serve(configuration, keptIn: configurationPath, logger: logger, until: signals, started: started)
        } catch {
            try? PrivateFile.write(Data("\(error)".utf8), to: configuration.failureFile)
            throw error
        }
    }

    private static func serve(
        _ configuration: RoleConfiguration, keptIn file: String, logger: Logger, until signals: SignalWaiter,
        started: () -> Void
    ) throws {
        // A recently killed process of this role may still be exiting.
        guard case .held(let lock) = try FileLock.acquire(configuration.lock, waitMilliseconds: 10_000) else {
            throw RegionError("another process has the role \(configuration.role)", remedy: "stop it first")
        }
        if case .mutual(let certificate, let key, let authority) = configuration.security,
            let missing = [certificate, key, authority].first(where: { PrivateFile.isAbsent($0) })
        {
            throw RegionError(
                "\(missing) is missing", remedy: "put it back, or run `borealis down` and start again to reissue it")
        }
        var logger = logger
        logger.logLevel = Logger.Level(rawValue: configuration.logLevel) ?? .info
        logger[metadataKey: "role"] = "\(configuration.role)"
        if let storage = configuration.storage { endProcessWhenReplaced(storage.directory, logger: logger) }
        let process = try RoleProcess(configuration, keptIn: file, logger: logger)
        // A predecessor's leftover engine must not run beside the new storage nodes or hold resources that they need. A
        // killed engine that hangs in the kernel never runs again, so only its instance, which rechecks, waits for it.
        process.instances.attemptEach { instance in
            try instance.killLeftovers(timeoutMilliseconds: leftoverMilliseconds)
        } failed: { instance, error in
            logger.warning(
                "an instance is waiting for its old engine to exit",
                metadata: ["instance": "\(instance.role.id)", "error": "\(error)"])
        }
        try process.host?.start()
        for instance in process.instances where instance.role.isLocked != true { instance.start() }
        // A crash has left their caches open, and no stop will come.
        for instance in process.instances where instance.role.isLocked == true { instance.lockCache() }
        process.hosted.withLock { $0.removeAll { $0.role.isLocked == true } }
        let server = try AdminServer(path: configuration.adminSocket) { [process] request, emit in
            try process.answer(request, emit: emit)
        }
        logger.info("started")
        startThread("huge-pages") { HugePages.mapOwnCode() }
        started()
        let signal = signals.wait()
        logger.info("stopping", metadata: ["signal": "\(signal)"])
        process.stop()
        server.stop()
        withExtendedLifetime(lock) {}
    }

    /// Exits this process once the path names another directory, as when its disk is mounted late. The storage host
    /// creates files by path, and would overwrite a journal that it has never read.
    private static func endProcessWhenReplaced(_ directory: String, logger: Logger) {
        startThread("directory") { [existing = FileIdentity(directory)] in
            var first = existing
            waitUntil(every: .milliseconds(200)) {
                guard let now = FileIdentity(directory) else { return false }
                first = first ?? now
                return now != first
            }
            logger.critical("the storage directory was replaced: restarting", metadata: ["directory": "\(directory)"])
            _exit(1)
        }
    }

    private init(_ configuration: RoleConfiguration, keptIn file: String, logger: Logger) throws {
        self.configuration = configuration
        self.file = file
        self.logger = logger
        let keys = try configuration.volumeKeys(keptIn: file)
        let peers = PeerDirectory(try configuration.peerAddresses())
        self.peers = peers
        var host: StorageHost?
        if let storage = configuration.storage {
            var settings = StorageHostConfiguration(
                directory: storage.directory, nodes: try storage.nodes.map(RoleConfiguration.node), peers: peers,
                listenHost: storage.listenHost, listenPort: storage.listenPort, security: configuration.security)
            for (node, path) in storage.nodeDirectories ?? [:] {
                settings.nodeDirectories[try RoleConfiguration.node(node)] = path
            }
            if let bytes = storage.journalBytes { settings.tailBytesMax = bytes }
            host = try StorageHost(settings, keys: keys, logger: logger)
        }
        self.host = host
        self.keys = keys
        // With every node in this process there is no network between the driver and its six copies.
        let nodes = Set(peers.nodes)
        let hosted = Set(try configuration.storage?.nodes.map(RoleConfiguration.node) ?? [])
        let access: StorageAccess =
            if let host, hosted == nodes { .inProcess(host) } else { .remote(peers, configuration.security) }
        self.access = access
        self.hosted = Mutex([])
        let runners = configuration.instances.map(runner)
        self.hosted.withLock { $0 = runners }
    }

    private func runner(_ role: RoleConfiguration.Instance) -> InstanceRunner {
        InstanceRunner(
            role: role, access: access, keys: keys, shim: configuration.shim, keyring: configuration.keyring,
            logger: logger,
            networkFault: networkFault(of: role.id), onChange: { [changed] in changed.signal() })
    }

    private func networkFault(of instance: String) -> NetworkFault {
        networkFaults.withLock { faults in
            let fault = faults[instance] ?? NetworkFault()
            faults[instance] = fault
            return fault
        }
    }

    private func stop() {
        instances.forEachAtOnce { instance in
            instance.stop()
            instance.lockCache()
        }
        host?.stop()
    }

    // MARK: - Requests

    private func answer(_ request: AdminRequest, emit: (AdminReply) -> Bool) throws -> AdminReply {
        var reply = AdminReply(ok: true)
        switch request.command {
        case .status: reply.process = status()
        case .instances:
            var brief = status(isBrief: true)
            brief.instances = instances.map { $0.status() }
            reply.process = brief
        case .stop: SignalWaiter.requestStop()
        case .fault:
            guard let fault = request.fault else { throw Self.unclear }
            reply.note = try inject(fault)
        case .volume:
            guard let command = request.volume else { throw Self.unclear }
            reply = try perform(command, emit: emit)
        case .replaceNode, .removeNode:
            guard let command = request.node else { throw Self.unclear }
            try changeNodes(request.command, command)
        case .refillNode:
            guard let command = request.node, let host else { throw Self.unclear }
            guard host.refill(try RoleConfiguration.node(command.node)) else {
                throw RegionError("\(command.node) stays offline", remedy: "see `borealis status`")
            }
        case .adopt:
            guard let adoption = request.adoption else { throw Self.unclear }
            try adopt(adoption)
        case .release:
            guard let id = request.instance else { throw Self.unclear }
            release(id, request.release?.milliseconds, of: request.release?.part)
        case .watch: watch(emit)
        case .mark:
            guard let mark = request.mark else { throw Self.unclear }
            for instance in instances where instance.role.cluster == mark.cluster && instance.role.part == .reader {
                instance.take(mark.mark)
            }
        case .removeVolume:
            guard let volume = request.removedVolume else { throw Self.unclear }
            try removeVolume(volume)
        case .settle: try instance(of: request).settle()
        case .resetPassword:
            guard let password = request.password else { throw Self.unclear }
            try instance(of: request).resetPassword(to: password)
        case .query: reply.rows = try instance(of: request).query(request.statements ?? [])
        case .users: reply.users = try instance(of: request).countUsers()
        case .activity: reply.activity = try instance(of: request).activity.take(without: request.done ?? [])
        case .inspect:
            guard let question = request.question else { throw Self.unclear }
            reply.facts = try instance(of: request).answer(question)
        case .rotateKeys, .keys, .mount, .export, .cluster, .endpoints, .backups, .host, .leave: throw Self.unclear
        }
        return reply
    }

    private func instance(of request: AdminRequest) throws -> InstanceRunner {
        guard let found = instances.first(where: { $0.role.id == request.instance }) else { throw Self.unclear }
        return found
    }

    /// Starts an instance or reconfigures a running one. A runner with an older generation, a different role or a
    /// different volume is replaced.
    ///
    /// Returns immediately. The old runner stops in the background, and its successor starts afterwards.
    private func adopt(_ adoption: Adoption) throws {
        let volume = try RoleConfiguration.volume(adoption.key.volume)
        keys.add(adoption.key.wrapped, of: volume)
        host?.noteKey(of: volume)
        guard let role = adoption.instance else { return }
        guard let current = instances.first(where: { $0.role.id == role.id }) else {
            guard role.isLocked == true else { return start(role) }
            // A deposed writer has left its cache open, because it expected to return.
            CacheKey(ofInstance: role.directory)?.withdraw()
            return
        }
        let isSame =
            current.role.part == role.part && current.role.volume == role.volume
            && current.role.generation ?? 0 >= role.generation ?? 0
        // A runner that gave up its volume has exited. Replace it if the cluster becomes primary on that volume anyway.
        let isCalledBack =
            current.isIncomplete && (!role.mayCreate || role.isCloned == true)
            && role.engine.replication?.isPrimary == true
        if isSame && !current.isStopping && !isCalledBack {
            return try current.reconfigure(role.engine, isProvisional: adoption.isProvisional == true)
        }
        successors.withLock { $0[role.id] = role }
        // Killing is safe: a reader's files are discarded, and a demoted writer already has a successor.
        let isKilled = current.role.part != .writer || role.part != .writer
        remove(current, isKilled ? .atOnce : nil)
    }

    /// - Parameter old: the runner to swap out atomically. A watcher that saw neither would consider the instance lost.
    private func start(_ role: RoleConfiguration.Instance, replacing old: InstanceRunner? = nil) {
        let runner = runner(role)
        if let old, old.isIncomplete { runner.goOn(for: old) }
        let isNew = hosted.withLock { list in
            list.removeAll { $0 === old }
            guard !list.contains(where: { $0.role.id == role.id }) else { return false }
            list.append(runner)
            return true
        }
        if isNew { runner.start() }
    }

    /// Returns immediately. The instance stays in the status until it has stopped.
    ///
    /// - Parameter part: if given, only a runner or pending successor with this role is affected
    private func release(_ id: String, _ milliseconds: Int?, of part: RoleConfiguration.Part? = nil) {
        successors.withLock { if part == nil || $0[id]?.part == part { $0[id] = nil } }
        guard let runner = instances.first(where: { $0.role.id == id }), part == nil || runner.role.part == part else {
            return
        }
        remove(runner, milliseconds.map { $0 == 0 ? .atOnce : .cleanly(milliseconds: $0) })
    }

    /// - Parameter how: nil for a normal stop
    private func remove(_ runner: InstanceRunner, _ how: InstanceRunner.Stop?) {
        guard runner.beginRelease() else {
            if how == .atOnce { runner.hurry() }
            return
        }
        startThread("release") { [self] in
            if let how { runner.stop(how) } else { runner.stop() }
            if let next = takeSuccessor(of: runner) {
                start(next, replacing: runner)
            } else {
                // Skipped in a hurried stop: the new writer would wait for the disk, and this one returns as a reader.
                if how == nil { runner.lockCache() }
                hosted.withLock { $0.removeAll { $0 === runner } }
                // A successor may have arrived meanwhile.
                if let next = takeSuccessor(of: runner) { start(next) }
            }
            changed.signal()
        }
    }

    private func takeSuccessor(of runner: InstanceRunner) -> RoleConfiguration.Instance? {
        successors.withLock { $0.removeValue(forKey: runner.role.id) }
    }

    // MARK: - Being watched

    /// The interval between reports to a watcher when nothing changes.
    private static let watchMilliseconds: Int32 = 500

    private func watch(_ emit: (AdminReply) -> Bool) {
        var reply = AdminReply()
        while true {
            let seen = changed.value
            reply.process = status(isBrief: true)
            guard emit(reply) else { return }
            changed.wait(seen: seen, milliseconds: Self.watchMilliseconds)
        }
    }

    private static let unclear = RegionError("the request is not for this process", remedy: "use the region's socket")

    /// - Parameter isBrief: without storage nodes and drivers
    private func status(isBrief: Bool = false) -> ProcessStatus {
        ProcessStatus(
            role: configuration.role, pid: getpid(), uptimeSeconds: started.elapsed / .seconds(1),
            nodes: isBrief ? [] : host?.statusWithDisks() ?? [],
            instances: instances.map { $0.status(isBrief: isBrief) })
    }

    private func inject(_ fault: FaultCommand) throws -> String? {
        switch fault.kind {
        case .crashWriter: return "SIGKILL sent to the engine, process \(try writer(of: fault.cluster).crashEngine())"
        case .partitionWriter:
            let id = try writer(of: fault.cluster).role.id
            networkFault(of: id).isCut.store(true, ordering: .releasing)
            return "the driver of \(id) is cut off from its storage nodes until `borealis fault heal`"
        case .killInstance:
            release(fault.instance ?? "", 0)
            return nil
        case .heal:
            for fault in networkFaults.withLock({ $0.values }) { fault.isCut.store(false, ordering: .releasing) }
            guard host != nil else { return nil }
        default: break
        }
        guard let host else { throw Self.unclear }
        switch fault.kind {
        case .killNode: try host.inject(.killNode(try RoleConfiguration.node(fault.node ?? "")))
        case .startNode: try host.inject(.startNode(try RoleConfiguration.node(fault.node ?? "")))
        case .heal: try host.inject(.heal)
        case .slowDisk: try host.inject(.slowDisk(milliseconds: fault.milliseconds ?? 0))
        case .corrupt:
            try host.inject(.corrupt(try RoleConfiguration.node(fault.node ?? ""), blocks: fault.blocks ?? 1))
        case .partition:
            let nodes = host.nodes.filter { $0.zoneName == fault.zone }
            try host.inject(.isolate(nodes))
        case .killAZ, .crashWriter, .freezeWriter, .partitionWriter, .killInstance: throw Self.unclear
        }
        return nil
    }

    private func writer(of cluster: String?) throws -> InstanceRunner {
        let found = instances.first { $0.role.part == .writer && (cluster == nil || $0.role.cluster == cluster) }
        guard let found else { throw Self.unclear }
        return found
    }

    /// This process's share of a node replacement: registers the new node, hosts it if the old one is hosted here, and
    /// tells the writers to change their volumes' memberships. Idempotent.
    private func changeNodes(_ kind: AdminRequest.Command, _ command: NodeCommand) throws {
        let node = try RoleConfiguration.node(command.node)
        guard kind == .replaceNode else {
            for instance in instances { instance.driver?.forget(node) }
            host?.removeNode(node, directory: command.directory)
            return peers.remove(node)
        }
        let new = try RoleConfiguration.node(command.by ?? "")
        let old = try [node] + (command.others ?? []).map(RoleConfiguration.node)
        if let host, old.contains(where: host.nodes.contains), !host.nodes.contains(new) {
            // A start without the node would discard what it has acknowledged.
            guard try RoleConfiguration.load(file).storage?.nodes.contains("\(new)") == true else {
                throw RegionError("its configuration does not list \(new) yet", remedy: "this will be retried")
            }
            try host.addNode(new, directory: command.directory)
        }
        for node in old { peers.add(new, beside: node) }
        for instance in instances where instance.role.localAt == nil { instance.driver?.replace(old, by: new) }
    }

    /// Frees a volume's space on the local nodes. Idempotent.
    private func removeVolume(_ volume: String) throws {
        if let instance = instances.first(where: { $0.role.volume == volume }) {
            throw RegionError("\(instance.role.id) still uses \(volume)", remedy: "wait until it has stopped")
        }
        let id = try RoleConfiguration.volume(volume)
        try host?.removeVolume(id)
        keys.remove(id)
    }

    private func perform(_ command: VolumeCommand, emit: (AdminReply) -> Bool) throws -> AdminReply {
        guard let instance = instances.first(where: { $0.role.cluster == command.cluster && $0.role.part == .writer })
        else { throw Self.unclear }
        var reply = AdminReply()
        guard command.action != .detachCache else {
            reply.epoch = instance.status().driver?.epoch
            instance.dropCache()
            reply.note =
                "the local cache of \(instance.role.id) is dropped; blocks are fetched from storage nodes on demand"
            return reply
        }
        let inspector = VolumeInspector(
            volume: try RoleConfiguration.volume(instance.role.volume), access: instance.access,
            chunkBytes: instance.role.chunkBytes)
        try inspector.perform(command) {
            emit(.line($0))
        } progress: {
            emit(.progress($0))
        }
        return reply
    }
}
