// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Files
internal import Foundation
internal import Glibc
internal import VolumeDriver

/// Cleanup of the files that instances, proxies and mounts have left behind.
extension DataDirectory {
    /// Removes the files of processes that will not run again: settings (which contain the master password), logs and
    /// certificates. Runs while no process exists except mounts, which may outlive a supervisor.
    ///
    /// Only the control plane knows which proxies exist. A proxy that it has removed has no settings file.
    /// - Parameter keepsProxies: false on a host, which runs none but may have been the supervisor
    package func removeLeftovers(except instances: Set<String>, keepsProxies: Bool = true) {
        for mount in (try? processes(.mount)) ?? [] where FileLock.isFree(lock(of: mount)) { removeMount(mount) }
        guard let mounts = try? processes(.mount), let proxies = try? processes(.proxy) else { return }
        let kept = Set(instances.map(RoleKind.instance.role) + mounts + (keepsProxies ? proxies : []))
        for folder in [run, "\(path)/logs", tls] {
            for name in Self.names(in: folder) {
                guard let role = Self.role(ofFile: name), !kept.contains(role) else { continue }
                try? FileManager.default.removeItem(atPath: "\(folder)/\(name)")
            }
        }
    }

    /// Removes mounts that were killed. A mount whose process has not taken its lock yet is kept.
    package func removeKilledMounts() {
        for mount in (try? processes(.mount)) ?? [] where FileLock.isAbandoned(lock(of: mount)) { removeMount(mount) }
    }

    /// Whether a mount has been given this directory. It may not have put anything there yet.
    func hasMount(in path: String) throws -> Bool {
        guard let identity = FileIdentity(path) else { return false }
        let mounts = try processes(.mount).compactMap { try? RoleConfiguration.load(configuration($0)) }
        return mounts.flatMap(\.instances).contains { FileIdentity($0.directory) == identity }
    }

    /// Removes all of a mount's local files, and kills its engine if that is still running.
    func removeMount(_ role: String) {
        // Unreadable settings come from another version of borealis.
        let settings = try? RoleConfiguration.load(configuration(role))
        // In a copied data directory, the settings still refer to the original's files.
        let home = settings.flatMap { FileIdentity(($0.lock as NSString).deletingLastPathComponent) }
        for instance in settings?.instances ?? [] where home == nil || home == FileIdentity(run) {
            Self.emptyInstance(instance.directory, of: instance.engine)
            // Not recursive: a user may have chosen the directory and put other files in it.
            rmdir(instance.directory)
        }
        // Remove the settings last, because they locate the other files.
        let files = [socket(role), failure(role), lock(of: role), configuration(role)]
        for file in ["\(tls)/\(role).pem", "\(tls)/\(role).key"] + files { unlink(file) }
    }

    /// Where an instance's cache is while it is being removed.
    static func droppedCache(in instance: String) -> String { "\(instance)/dropped" }

    /// Removes an instance's cache and engine files, and the remains of an engine whose driver was killed.
    ///
    /// - Parameter engine: nil if the engine's settings are no longer known
    static func emptyInstance(_ path: String, of engine: EngineSettings?) {
        let account = EngineAccount(owning: "\(path)/engine") ?? engine?.account
        var engine = engine
        engine?.account = account
        _ = try? EngineProcesses(directory: path, ring: nil, account: account).killAll()
        engine?.adapter.removeLeftovers(root: VolumeDriver.root(in: path))
        VolumeDriver.removeRings(of: path)
        let key = CacheKey(ofInstance: path)
        for part in [VolumeDriver.root(in: path), droppedCache(in: path), "\(path)/engine"] {
            EngineFile.removeDirectory(part, of: account)
        }
        key?.withdraw()
    }

    /// The roles of a kind that have a settings file.
    private func processes(_ kind: RoleKind) throws -> [String] {
        let settings = try Directory.namesIfPresent(in: run).filter { kind.includes($0) && $0.hasSuffix(".json") }
        return settings.map { String($0.dropLast(".json".count)) }
    }

    static func names(in folder: String) -> [String] {
        (try? Directory.names(in: folder)) ?? []
    }

    /// The instance, proxy, mount or interrupted backup that a file belongs to. Their names contain no dot:
    /// `instance-ID.log`, `proxy-ID.targets.json`, `backup-VOLUME`. Client-facing certificates and keys end in a hash:
    /// `engine-ID-HASH.pem`, `proxy-ID-HASH.key`.
    private static func role(ofFile name: String) -> String? {
        var stem = name.prefix { $0 != "." }
        let isEngine = stem.hasPrefix("engine-")
        let isProxy = RoleKind.proxy.includes(stem) && (name.hasSuffix(".pem") || name.hasSuffix(".key"))
        if isEngine || isProxy, let hash = stem.lastIndex(of: "-") { stem = stem[..<hash] }
        if isEngine { return RoleKind.instance.role(stem.dropFirst("engine-".count)) }
        return RoleKind.allCases.contains { $0.includes(stem) } ? String(stem) : nil
    }
}
