// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Glibc
internal import Keyring
internal import Logging
internal import Synchronization
internal import VolumeDriver

/// The instance's local files, and the processes that may still use them.
extension InstanceRunner {
    /// The local copy of the volume.
    private var cache: String { VolumeDriver.root(in: role.directory) }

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
