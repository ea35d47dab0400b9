// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Glibc
internal import Keyring
internal import Logging
internal import PostgresWire
internal import Synchronization
internal import VolumeDriver
internal import VolumeModel

extension InstanceRunner {
    var isStopping: Bool { state.withLock { $0.isStopping } }
    /// The local copy of the volume.
    private var cache: String { "\(role.directory)/volume" }
    /// Whether the instance owns the volume but accepts no writes, because the primary cluster is in another region.
    var isSecondary: Bool { role.part == .writer && engine.settings.replication?.isSecondary == true }

    /// Returns true only for the first caller, which must then stop the instance.
    func beginRelease() -> Bool {
        state.withLock { state in
            defer { state.isReleased = true }
            return !state.isReleased
        }
    }

    func enter(_ phase: InstanceStatus.Phase) {
        state.withLock { state in
            guard !state.isStopping else { return }
            state.phase = phase
            state.progress = nil
        }
        onChange()
    }

    /// Sleeps, but returns early if the instance is stopping.
    func pause(_ duration: Duration) { waitUntil(timeout: duration) { isStopping } }

    func driverConfiguration() throws -> DriverConfiguration {
        let account = role.engine.account
        var configuration = DriverConfiguration(
            volume: try RoleConfiguration.volume(role.volume), directory: role.directory,
            mode: role.localAt.map { .local(at: $0 == 0 ? nil : LSN($0)) } ?? .writer)
        configuration.groupBytes = role.groupBytes
        configuration.chunkBytes = role.chunkBytes
        configuration.cacheBytesMax = role.cacheBytesMax
        if let bytes = role.prefetchBytes { configuration.prefetchBytes = bytes }
        if let account { configuration.owner = (account.uid, account.gid) }
        configuration.localNames = engine.localNames
        (configuration.logs, configuration.logHolds) = (engine.logPaths, engine.logHoldPaths)
        configuration.recoveryPaths = engine.recoveryPaths
        if role.part == .reader { configuration.replayed = engine.replayedFiles }
        if role.part != .mount { configuration.networkFault = networkFault }
        configuration.nodes = try role.nodes.map(RoleConfiguration.node)
        return configuration
    }

    func mount(_ attachment: Attachment) -> EngineMount {
        var environment = [
            "LD_PRELOAD": shim, "BOREALIS_RING": attachment.ringPath, "BOREALIS_ROOT": attachment.root,
            "BOREALIS_LOCAL": engine.localNames.joined(separator: ":"),
            "BOREALIS_CLIENTS": EngineSettings.mailbox(in: role.engine.directory),
        ]
        environment["BOREALIS_GUESTS"] = engine.guestList
        return EngineMount(root: attachment.root, environment: environment)
    }

    /// Decides a login that the engine has asked the instance to verify.
    ///
    /// The master user's password stays valid even after a grant of `rds_iam`, because the region itself logs in with
    /// it.
    func admits(_ user: String, _ password: Password) -> Bool {
        let settings = engine.settings
        let isMaster = user == settings.superuser
        if isMaster, PasswordDigests.equal(password.bytes, Array(settings.password.utf8)) { return true }
        var reason: String? = "IAM database authentication is disabled for the cluster"
        if let logins = settings.logins { reason = logins.refusal(of: user, password, now: Int64(time(nil))) }
        guard let reason else { return true }
        logger.notice(
            "an IAM token login was refused",
            metadata: ["instance": "\(role.id)", "user": "\(String(reflecting: user))", "reason": "\(reason)"])
        return false
    }

    /// The collector for an engine's client activity; nil if there is no activity stream.
    func collector(for engine: any EngineAdapter) -> ActivityCollector? {
        guard let source = engine.activity, let identity = engine.settings.activity else {
            activity.clear()
            return nil
        }
        return ActivityCollector(source, of: identity, to: activity, logger: logger)
    }

    /// Kills all remaining engine processes of this instance, including orphans, and cleans up after them.
    func killLeftovers(timeoutMilliseconds: Int = 10_000) throws {
        let ring = state.withLock { $0.ring }
        let count = try EngineProcesses(directory: role.directory, ring: ring, account: role.engine.account)
            .killAll(timeoutMilliseconds: timeoutMilliseconds)
        if count > 0 { logger.info("killed leftover engine processes", metadata: ["processes": "\(count)"]) }
        engine.removeLeftovers(root: cache)
    }

    /// If the engine last ran under another account, kills that account's engine processes and removes its files,
    /// except the logs. No driver may be attached.
    func clearUpAfterFormerAccount() throws {
        guard let account = role.engine.account, let former = EngineAccount(owning: role.engine.directory),
            former.uid != account.uid
        else { return }
        var settings = role.engine
        settings.account = former
        try EngineProcesses(directory: role.directory, ring: nil, account: former).killAll()
        settings.adapter.removeLeftovers(root: cache)
        for path in [cache] + engine.scratchDirectories { EngineFile.removeDirectory(path, of: former) }
        EngineFile.remove([EngineSettings.mailbox(in: settings.directory)], of: former)
        LogFile.giveAll(in: settings.directory, to: account)
        try engine.makeOwnDirectory(settings.directory)
    }

    /// Encrypts the engine's local data if the file system supports it. No engine may be running and no driver
    /// attached.
    ///
    /// - Returns: whether the data is encrypted
    func encryptCache() throws -> Bool {
        if mkdir(role.directory, 0o711) == 0 { chmod(role.directory, 0o711) }
        guard !CacheKey.isEncrypted(role.directory) else { return true }
        let dataKey = try keys.dataKey(volume: RoleConfiguration.volume(role.volume))
        guard let key = try CacheKey(dataKey: dataKey, directory: role.directory) else { return false }
        // The key of the instance's previous volume.
        let former = key.covers(cache) ? nil : CacheKey(ofInstance: role.directory)
        let engine = self.engine
        try engine.makeOwnDirectory(engine.settings.directory)
        for path in [cache] + engine.scratchDirectories { try key.cover(path, of: engine) }
        former?.withdraw()
        return true
    }

    /// For an instance that has stopped, and is not about to start again.
    func lockCache() { CacheKey(ofInstance: role.directory)?.withdraw() }

    /// Makes the next attach rebuild the cache, which frees the old files in the background. No driver may be attached.
    func disownCache() {
        VolumeDriver.disownCache(in: role.directory)
        state.withLock { ($0.dropsCache, $0.driver) = (false, nil) }
    }
}
