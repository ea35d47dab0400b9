// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Foundation
internal import Glibc
package import Keyring
package import Logging
internal import Synchronization
internal import Threads
package import VolumeDriver
internal import VolumeModel

/// Keeps one DB instance running: a driver attached to the volume, and the engine on it. The instance is a writer, a
/// reader, or a mount for inspection (`RoleConfiguration.Part`), and a change of role requires a new runner.
///
/// One thread owns the sequence, and is the parent of the engine:
///
///     attach ─▶ (empty volume: create, new ring) ─▶ start engine ─▶ wait for its end ─▶ kill what is left of it
///       ▲                                               ▲                                   │
///       │ driver failed, or the cache is dropped        └──── new ring on the same volume ◀─┤
///       └───────────────────────────────────────────────────────────────────────────────────┘
///
/// A reader's mount is never used by a second engine: it is recreated, which costs the same at any volume size.
///
/// Rules: no process of an engine outlives its ring; an engine is never started on a used ring; when the driver fails,
/// the engine is killed at once, because nothing that it does can be acknowledged any more. Every failure is retried
/// after a back-off. An interrupted creation is retried by another runner on a fresh volume.
package final class InstanceRunner: Sendable {
    /// A failed restore is retried after a delay equal to its duration, capped at this.
    private static let restorationPause: Duration = .seconds(600)

    struct State {
        var phase = InstanceStatus.Phase.starting
        var reason: String?
        var progress: String?
        var process: ChildProcess?
        var enginePid: Int32?
        /// Whether an error has kept the current settings from the engine's files.
        var isOutdated = false
        var ring: String?
        var driver: VolumeDriver?
        var driverFailure: String?
        var isStopping = false
        var dropsCache = false
        var isCacheEncrypted: Bool?
        var restarts = 0
        /// Whether the engine's latest exit was unexpected.
        var endedByItself = false
        var lostAt: ContinuousClock.Instant?
        var lastRecovery: Int?
        var created: Bool
        /// Whether the volume can never be filled, as after a creation that was interrupted.
        var isIncomplete = false
        /// Whether the engine has refused the instance's account since the last successful durability check.
        var isLockedOut = false
        /// Reader: whether its writer was too busy to quiesce for the mount, and the LSN for a mount to replace it.
        var isMountProvisional = false
        var exactStart: LSN?
        var upgradeFailure: String?
        var backoff = Backoff()
        var isReleased = false
        var tending = Tending()
        /// Checks the IAM tokens that clients give the engine; nil if tokens are not checked.
        var responder: TokenResponder?

        var isStarting: Bool { phase == .recovering || phase == .creating }
    }

    let role: RoleConfiguration.Instance
    /// The engine's current settings, also used for its next start.
    private let settings: Mutex<EngineSettings>
    var engine: any EngineAdapter { settings.withLock { $0 }.adapter }
    let access: StorageAccess
    let keys: any VolumeKeySource
    let shim: String
    /// The path of the key ring, needed to restore from a backup.
    let keyring: String
    let logger: Logger
    let state: Mutex<State>
    let ended = Latch()
    /// Called on changes that the instance's observer needs to know about immediately.
    let onChange: @Sendable () -> Void
    /// Disconnects the driver to simulate a network fault. Shared by all runners of an instance.
    let networkFault: NetworkFault
    /// Client activity awaiting delivery to the cluster's activity stream.
    let activity: ActivitySpool
    let sessions = SessionWatch()

    /// - Parameters:
    ///   - shim: the installed shim library
    ///   - keyring: the path of the region's key ring
    package init(
        role: RoleConfiguration.Instance, access: StorageAccess, keys: any VolumeKeySource, shim: String,
        keyring: String, logger: Logger, networkFault: NetworkFault = NetworkFault(),
        onChange: @escaping @Sendable () -> Void = {}
    ) {
        self.role = role
        self.access = access
        self.keys = keys
        self.shim = shim
        self.keyring = keyring
        var logger = logger
        logger[metadataKey: "instance"] = "\(role.id)"
        self.logger = logger
        self.onChange = onChange
        self.networkFault = networkFault
        activity = ActivitySpool(ofInstance: role.directory)
        settings = Mutex(role.engine)
        state = Mutex(State(created: !role.mayCreate))
    }

    package func start() {
        startThread("instance") { [self] in
            run()
            state.withLock { $0.responder }?.stop()
            state.withLock { if $0.phase != .failed { $0.phase = .stopped } }
            ended.open()
        }
    }

    /// Inherits the back-off and the status reason of a runner whose volume has become unusable.
    func goOn(for other: InstanceRunner) {
        let (reason, backoff) = other.state.withLock { ($0.reason, $0.backoff) }
        state.withLock { ($0.reason, $0.backoff) = (reason, backoff) }
    }

    /// For MariaDB. A `query` of PostgreSQL needs no password, so the control plane resets that one itself.
    func resetPassword(to password: String) throws {
        try MariaEngine(engine.settings).resetPassword(to: password, timeoutMilliseconds: Self.linkMilliseconds)
    }

    func query(_ statements: [String]) throws -> [[String]] { try PostgresEngine(engine.settings).query(statements) }

    /// Sends SIGKILL to the engine's main process. The others are killed as soon as its exit is noticed.
    package func crashEngine() throws -> Int32 {
        guard let pid = state.withLock({ $0.enginePid }), let process = state.withLock({ $0.process }) else {
            throw RegionError("\(role.id) has no engine running", remedy: "wait until `borealis status` says available")
        }
        process.signal(SIGKILL)
        return pid
    }

    /// Stops the engine, throws the local cache away and attaches again. Returns at once.
    package func dropCache() {
        shutEngineDown { state in
            state.dropsCache = true
            state.endedByItself = false
        }
    }

    /// - Parameter isBrief: omit the driver's status
    package func status(isBrief: Bool = false) -> InstanceStatus {
        let (now, driver) = state.withLock { ($0, $0.driver) }
        let facts = isBrief ? nil : driver?.status()
        return InstanceStatus(
            id: role.id, cluster: role.cluster, phase: now.phase, enginePid: now.enginePid, url: engine.url,
            reason: now.reason ?? now.tending.trouble, progress: now.progress, restarts: now.restarts,
            lastRecoveryMilliseconds: now.lastRecovery,
            created: now.created, driver: facts, generation: role.generation ?? 0, part: role.part,
            lagMilliseconds: lag(now), replayed: role.part == .writer ? now.tending.position : nil,
            watch: watchFacts(now), endedByItself: now.endedByItself,
            incompleteVolume: now.isIncomplete ? role.volume : nil, volume: role.volume,
            isCacheEncrypted: now.isCacheEncrypted,
            hasOwnAccount: role.engine.account.map { EngineAccounts.numbers.contains($0.uid) } ?? false,
            upgradeFailure: now.upgradeFailure)
    }

    /// Applies new engine settings, the current master password and the replication source. A running engine reloads
    /// its configuration if it can; user settings that need a restart wait for one.
    ///
    /// - Parameter isProvisional: see `Adoption`
    func reconfigure(_ new: EngineSettings, isProvisional: Bool) throws {
        let (old, isNew) = settings.withLock { current in
            let old = current
            current.overrides = new.overrides
            current.replication = new.replication
            current.identity = new.identity
            current.logins = new.logins
            current.guests = new.guests
            let isNew = current != old
            // The engine already has the new password.
            current.password = new.password
            return (old, isNew)
        }
        state.withLock { state in
            // Settings that arrive before a loss are not a verdict on it.
            if state.tending.isFenced ? !isProvisional : state.tending.lost != nil { state.tending.mayGoOn = true }
            if old.replication != new.replication || old.overrides != new.overrides { state.tending.hasNews = true }
        }
        if isNew || state.withLock({ $0.isOutdated }) { try tellEngine(changesSince: old) }
    }

    /// Applies the settings to the running engine. `runEngine` does so for an engine that is still being launched.
    ///
    /// - Parameter old: the settings that the engine was started with or last given
    private func tellEngine(changesSince old: EngineSettings) throws {
        guard let process = state.withLock({ $0.enginePid == nil ? nil : $0.process }) else { return }
        var running = old
        // What the engine has set up for readers outlasts them.
        if state.withLock({ $0.tending.beganWithReaders }) { running.replication?.hasReaders = true }
        if let reason = engine.restartReason(from: running) {
            logger.notice(
                "restarting the engine for its role in the cluster",
                metadata: ["reason": "\(reason)"])
            return restartEngine("restarting: \(reason)")
        }
        state.withLock { $0.isOutdated = true }
        try engine.prepare()
        try engine.writeGuestList()
        state.withLock { $0.isOutdated = false }
        guard let signal = engine.reloadSignal else { return }
        // A standby may need its new source before it can serve. Without a handler, it has yet to read its settings.
        let isAvailable = state.withLock { $0.phase == .available }
        if isAvailable || process.handles(signal) { process.signal(signal) }
        // A promotion needs a connection, which a standby may not accept without its source.
        if !isAvailable, old.replication?.isSecondary == true, engine.settings.replication?.isPrimary == true {
            restartEngine("restarting: this is now the primary cluster")
        }
    }

    // MARK: - The sequence

    private func run() {
        while !isStopping {
            let began = ContinuousClock.now
            do {
                try runAttachment()
                if state.withLock({ $0.dropsCache }) { continue }
            } catch {
                logger.error("the instance failed", metadata: ["error": "\(error)"])
                let isUnusable = state.withLock { state in
                    state.phase = state.isStopping ? .stopping : .failed
                    if !(error is ReaderWaits) { state.tending.failed() }
                    // If this runner failed to fill the volume, keep that more informative reason.
                    if !state.isIncomplete || state.reason == nil { state.reason = "\(error)" }
                    return state.isIncomplete || state.upgradeFailure != nil
                }
                // The supervisor notices, and starts another runner on a fresh volume.
                if isUnusable { return onChange() }
            }
            let run = began.elapsed
            pause(
                state.withLock { state in
                    // Each failed restore may download a large backup in vain.
                    let rest = role.origin == nil || state.created ? .zero : min(run, Self.restorationPause)
                    return max(rest, state.backoff.delay(afterRunOf: run))
                })
        }
    }

    /// An engine that starts without a responder still serves password logins.
    private func ensureResponder() {
        guard role.part != .mount, state.withLock({ $0.responder == nil }) else { return }
        guard let responder = TokenResponder() else {
            return logger.warning("cannot open a port to verify IAM tokens")
        }
        responder.start { [weak self] user, password in self?.admits(user, password) ?? false }
        let verifier = TokenVerifier(port: responder.port, plugin: ShimLibrary.loginPlugin(beside: shim))
        settings.withLock { $0.verifier = verifier }
        state.withLock { $0.responder = responder }
    }

    /// From attach to detach. Returns when the instance stops or its cache is to be dropped; throws to trigger a retry.
    private func runAttachment() throws {
        let began = ContinuousClock.now
        ensureResponder()
        if role.mayCreate {
            try Milestone.volumeFilled.forgetOthers(than: role)
            if try Milestone.volumeFilled.isReached(by: role) { state.withLock { $0.created = true } }
        }
        enter(.attaching)
        try clearUpAfterFormerAccount()
        try killLeftovers()
        if state.withLock({ $0.dropsCache }) { disownCache() }
        let configuration = try driverConfiguration()
        let isCacheEncrypted = try encryptCache()
        let driver = try VolumeDriver(configuration, storage: access, keys: keys, logger: logger)
        state.withLock { state in
            state.isCacheEncrypted = isCacheEncrypted
            state.driver = driver
            state.driverFailure = nil
        }
        defer {
            try? killLeftovers()
            driver.detach(keepingCache: !state.withLock { $0.dropsCache })
            if role.part != .mount { VolumeDriver.noteDetach(in: role.directory) }
        }
        // An earlier stop found no driver to abandon, and an attach would fence the successor.
        guard !isStopping else { return }
        try createVolumeIfNeeded(driver)
        driver.setRingsPrivate(role.origin != nil && !state.withLock({ $0.created }))
        let point = try startPoint(driver)
        let attachment = try countingNodes {
            try driver.attach(at: point) { text in state.withLock { $0.progress = text } }
        }
        watch(driver)
        defer {
            if driver.isFenced {
                lose("another writer has taken over the volume")
                awaitVerdict(isFenced: true)
            }
        }
        confirmRole(after: began.elapsed)
        guard !isStopping else { return }
        try keepEngineRunning(on: fillIfNeeded(attachment, driver), driver)
    }

    /// Returns when the volume has to be attached again, or the instance stops.
    private func keepEngineRunning(on first: Attachment, _ driver: VolumeDriver) throws {
        var attachment = first
        if role.part == .reader { try engine.prepareReader(root: attachment.root) }
        var backoff = Backoff()
        var isCacheNew = false
        while !isStopping {
            let began = ContinuousClock.now
            enter(.recovering)
            switch try runEngine(attachment) {
            case .wanted: return
            case .driverFailed(let reason):
                throw RegionError("the volume's driver stopped: \(reason)", remedy: "the volume will be reattached")
            case .restart:
                if role.part == .reader { return }
                if state.withLock({ $0.isIncomplete }) {
                    throw RegionError(
                        "replication from the primary cluster cannot continue",
                        remedy: "this cluster will be rebuilt automatically")
                }
            case .loss: if role.part == .reader { return } else { awaitVerdict() }
            }
            pause(backoff.delay(afterRunOf: began.elapsed))
            guard !isStopping else { return }
            // Repeated failures may be due to disk corruption in the cache. The volume has the files as they were
            // written.
            let isCacheSuspect = isFailing
            attachment = try countingNodes {
                try driver.reattachAfterEngineExit(keepingCache: isCacheNew || !isCacheSuspect)
            }
            isCacheNew = isCacheSuspect
            logger.info("reattached the volume", metadata: ["vdl": "\(attachment.vdl)"])
        }
    }

    /// Why a run of the engine ended.
    private enum End {
        /// The instance stops, or its cache is to be dropped.
        case wanted
        /// The engine restarts with other settings, or on another mount.
        case restart
        case driverFailed(String)
        /// The engine exited unexpectedly.
        case loss
    }

    private func runEngine(_ attachment: Attachment) throws -> End {
        ensureResponder()
        let engine = self.engine
        LogFile.rotate(engine.logFile)
        try engine.prepare()
        try engine.writeGuestList()
        let logBytes = LogFile.size(of: engine.logFile)
        state.withLock { state in
            state.tending.overrides = engine.settings.overrides
            state.tending.beganWithReaders = engine.settings.replication?.hasReaders == true
            (state.tending.logBytes, state.tending.deafSince) = (logBytes, nil)
        }
        if isSecondary { try engine.prepareSecondary(root: attachment.root) }
        let collector = collector(for: engine)
        defer { collector?.stop() }
        defer {
            state.withLock { state in
                state.enginePid = nil
                state.lostAt = .now
                if !state.isStopping { state.phase = .recovering }
            }
        }
        var launch = engine.launch(mount(attachment))
        launch.keptDescriptor = state.withLock { $0.responder?.descriptor }
        let exit = try spawnAndWait(launch, ring: attachment.ringPath) { process in
            state.withLock { $0.enginePid = process.pid }
            collector?.start()
            startThread("health") { [self] in watchHealth(of: process, on: attachment) }
            // Apply settings that changed after the configuration was written but before the engine was running.
            guard self.engine.settings != engine.settings else { return }
            do { try tellEngine(changesSince: engine.settings) } catch {
                logger.error("cannot apply new settings", metadata: ["error": "\(error)"])
            }
        }
        // The reason for the exit may be only in the activity file.
        collector?.finish()
        if role.part == .reader, let obstacle = engine.readerObstacle(after: exit) {
            // It may have to replace the writer that it waits for.
            countAnsweringNodes()
            throw ReaderWaits(description: obstacle)
        }
        if exit == .code(1), isSecondary, let said = endOfStreaming() { fillAnew(nil, said) }
        // Report the exit first. A failover need not wait for the remaining processes, because they get fenced.
        let end = noteEnd(exit)
        if engine.needsRecovery(root: attachment.root, after: exit) { driver?.noteEngineCrash() }
        try killLeftovers()
        return end
    }

    /// Classifies the exit of the engine's main process, and reports a loss to the observer.
    private func noteEnd(_ exit: ChildProcess.Exit) -> End {
        let end = state.withLock { state -> End in
            defer { state.tending.isRestarting = false }
            if state.isStopping || state.dropsCache { return .wanted }
            if let failure = state.driverFailure { return .driverFailed(failure) }
            state.phase = .recovering
            state.restarts += 1
            state.endedByItself = !state.tending.isRestarting
            if state.endedByItself { state.tending.failed() }
            return state.endedByItself ? .loss : .restart
        }
        guard case .loss = end else { return end }
        let last = LogFile.tellingLine(of: engine.logFile, from: state.withLock { $0.tending.logBytes }) ?? "no log"
        logger.warning("the engine ended", metadata: ["exit": "\(exit)", "log": "\(last)"])
        // A killed engine has had no chance to log why.
        let reason = "\(ExitReason.engine) with \(exit)" + (exit == .signal(SIGKILL) ? "" : ": \(last)")
        state.withLock { $0.reason = reason }
        lose(reason)
        return end
    }

    func spawnAndWait(
        _ launch: Launch, ring: String, started: (ChildProcess) -> Void = { _ in }
    ) throws -> ChildProcess.Exit {
        // Checking afterwards would be too late: the program may have changed the cache, or acknowledged commits.
        guard try ShimLibrary.loads(shim, for: launch.account) else {
            throw RegionError(
                "the shim \(shim) is missing or cannot be loaded",
                remedy: "put it back, or run `borealis down` and start again to reinstall it")
        }
        let process = try ChildProcess.spawn(launch)
        logger.info("started", metadata: ["program": "\(launch.path)", "pid": "\(process.pid)"])
        let mustStop = state.withLock { state in
            state.process = process
            state.ring = ring
            return state.isStopping || state.dropsCache || state.driverFailure != nil
        }
        defer { state.withLock { $0.process = nil } }
        if mustStop { process.signal(SIGKILL) }
        started(process)
        return process.wait()
    }
}
