// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Foundation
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
    /// Whether it has the volume and takes no writes, because the primary cluster is in another region.
    var isSecondary: Bool { role.part == .writer && engine.settings.replication?.isSecondary == true }

    /// Whether the caller is the first who wants it gone, and so the one to stop it.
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

    /// Sleeps, but not past the wish to stop.
    func pause(_ duration: Duration) {
        let end = ContinuousClock.now + duration
        while ContinuousClock.now < end && !isStopping { usleep(10_000) }
    }

    func driverConfiguration() throws -> DriverConfiguration {
        let account = role.engine.account
        var configuration = DriverConfiguration(
            volume: try RoleConfiguration.volume(role.volume), instance: role.id, directory: role.directory,
            mode: role.localAt.map { .local(at: $0 == 0 ? nil : LSN($0)) } ?? .writer)
        configuration.groupBytes = role.groupBytes
        configuration.chunkBytes = role.chunkBytes
        configuration.cacheBytesMax = role.cacheBytesMax
        if let bytes = role.prefetchBytes { configuration.prefetchBytes = bytes }
        if let account { configuration.owner = (account.uid, account.gid) }
        configuration.unevicted = engine.logPaths
        if role.part == .reader { configuration.replayed = engine.replayedPaths }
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

    /// Whether the engine lets somebody in whom it asks about.
    ///
    /// The region itself logs in as the master user, also when somebody has granted him `rds_iam`: his password stays good.
    func admits(_ user: String, _ password: Password) -> Bool {
        let settings = engine.settings
        let isMaster = user == settings.superuser
        if isMaster, PasswordDigests.equal(password.bytes, Array(settings.password.utf8)) { return true }
        var reason: String? = "the cluster has no IAM database authentication"
        if let logins = settings.logins { reason = logins.refusal(of: user, password, now: Int64(time(nil))) }
        guard let reason else { return true }
        logger.notice(
            "a log-in by token is refused",
            metadata: ["instance": "\(role.id)", "user": "\(String(reflecting: user))", "reason": "\(reason)"])
        return false
    }

    /// The LSN from which a reader's engine can replicate exactly; nil: any durable one.
    func startPoint(_ driver: VolumeDriver) throws -> LSN? {
        guard role.part == .reader else { return nil }
        state.withLock { $0.progress = "waiting for the writer" }
        let point: (found: LSN, obstacle: String?)?
        do {
            // The connections to the storage nodes are open before anybody waits for an answer of theirs.
            _ = try driver.newestEnd()
            point = try engine.startPoint(driver.newestEnd)
        } catch {
            // It may have to take the place of a writer that does not come up.
            countAnsweringNodes()
            throw ReaderWaits(description: "\(error)")
        }
        guard let (lsn, obstacle) = point else { return nil }
        if let obstacle {
            logger.warning(
                "the reader is mounted while the writer works: what has no transactions may differ until it is mounted anew",
                metadata: ["instance": "\(role.id)", "reason": "\(obstacle)"])
        }
        return lsn
    }

    /// Whoever is to follow what an engine's clients do; nil if that is nobody's business.
    func collector(for engine: any EngineAdapter) -> ActivityCollector? {
        guard let source = engine.activity, let identity = engine.settings.activity else {
            activity.clear()
            return nil
        }
        return ActivityCollector(source, of: identity, to: activity, logger: logger)
    }

    /// Ends every process that an engine of this instance left, whoever its parent is now, and removes what they left.
    func killLeftovers(timeoutMilliseconds: Int = 10_000) throws {
        let ring = state.withLock { $0.ring }
        let count = try EngineProcesses(directory: role.directory, ring: ring, account: role.engine.account)
            .killAll(timeoutMilliseconds: timeoutMilliseconds)
        if count > 0 { logger.info("killed what an engine left", metadata: ["processes": "\(count)"]) }
        engine.removeLeftovers(root: cache)
    }

    /// Where the engine had another account the last time: ends and removes what that one has left, but for its logs. No driver is attached.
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

    /// Has the file system encrypt what the engine keeps here, if it can. No engine runs and no driver is attached.
    ///
    /// - Returns: whether it does
    func encryptCache() throws -> Bool {
        mkdir(role.directory, 0o711)
        guard !CacheKey.isEncrypted(role.directory) else { return true }
        let dataKey = try keys.dataKey(volume: RoleConfiguration.volume(role.volume))
        guard let key = try CacheKey(dataKey: dataKey, directory: role.directory) else { return false }
        // That of the volume which the instance had before.
        let former = key.covers(cache) ? nil : CacheKey(ofInstance: role.directory)
        let engine = self.engine
        try engine.makeOwnDirectory(engine.settings.directory)
        for path in [cache] + engine.scratchDirectories { try key.cover(path, of: engine) }
        former?.withdraw()
        return true
    }

    /// For an instance that has stopped, and is not about to start again.
    func lockCache() { CacheKey(ofInstance: role.directory)?.withdraw() }

    /// Has the next attach lay the cache out anew, which frees the old files in the background. No driver is attached.
    func disownCache() {
        VolumeDriver.disownCache(in: role.directory)
        state.withLock { ($0.dropsCache, $0.driver) = (false, nil) }
    }

    /// The last line of a log that says something, for a message.
    func lastLine(of path: String) -> String { tellingLine(of: path) ?? "no log" }

    /// The same; nil if there is none yet.
    ///
    /// - Parameter start: what comes before it does not count
    func tellingLine(of path: String, from start: UInt64 = 0) -> String? {
        guard let file = EngineFile.handle(forReadingAtPath: path) else { return nil }
        defer { try? file.close() }
        let size = (try? file.seekToEnd()) ?? 0
        // A log that is shorter than `start` has been rotated.
        try? file.seek(toOffset: max(start <= size ? start : 0, size > 4096 ? size - 4096 : 0))
        let text = String(decoding: (try? file.readToEnd()) ?? Data(), as: UTF8.self)
        let lines = text.split(separator: "\n").filter { !$0.allSatisfy(\.isWhitespace) }
        // MariaDB says `ERROR: 1396` of a statement that it runs at its start, PostgreSQL `ERROR:  ` of any.
        let signs = [
            "FATAL", "PANIC", "error:", "[ERROR]", "ERROR: 1", "configuration parameter", "value for parameter",
        ]
        // They stand for the lines before them.
        let summaries = ["contains errors", "Aborting"]
        let telling = lines.last { line in
            signs.contains { line.contains($0) } && !summaries.contains { line.hasSuffix($0) }
        }
        return (telling ?? lines.last).map(String.init)
    }
}

/// A reader cannot be mounted yet, for lack of its writer or of storage nodes: no failure of its own.
struct ReaderWaits: Error, CustomStringConvertible {
    let description: String
}
