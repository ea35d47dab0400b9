// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Foundation
internal import Glibc
internal import VolumeDriver

/// What is left of instances, proxies and mounts whose processes have not cleared up.
extension DataDirectory {
    /// Removes what processes that are gone for good have left: settings, which have the master password in them, logs and
    /// certificates. Comes before any process runs but mounts, which may outlive a supervisor.
    ///
    /// Which proxies there are only the control plane knows. One that it has removed has no settings any more.
    package func removeLeftovers(except instances: Set<String>) {
        for mount in processes("mount-") where FileLock.holder(lock(of: mount)) == nil { removeMount(mount) }
        let kept = Set(instances.map { "instance-\($0)" } + processes("mount-") + processes("proxy-"))
        for folder in [run, "\(path)/logs", tls] {
            for name in Self.names(in: folder) {
                guard let role = Self.role(ofFile: name), !kept.contains(role) else { continue }
                try? FileManager.default.removeItem(atPath: "\(folder)/\(name)")
            }
        }
    }

    /// Removes the mounts that were killed. One whose process has yet to take its lock stays.
    package func removeKilledMounts() {
        for mount in processes("mount-") where FileLock.isAbandoned(lock(of: mount)) { removeMount(mount) }
    }

    /// Removes all that a mount has on this machine. Its engine has ended, or is killed.
    func removeMount(_ role: String) {
        // Those that cannot be read are another borealis's.
        let settings = try? RoleConfiguration.load(configuration(role))
        // In a copy of a data directory they name the original's files.
        let home = settings.flatMap { FileIdentity(($0.lock as NSString).deletingLastPathComponent) }
        for instance in settings?.instances ?? [] where home == nil || home == FileIdentity(run) {
            Self.emptyInstance(instance.directory, of: instance.engine)
            // A user may have named it, and have put something there since.
            rmdir(instance.directory)
        }
        // The settings tell where the rest is: they go last.
        let files = [socket(role), failure(role), lock(of: role), configuration(role)]
        for file in ["\(tls)/\(role).pem", "\(tls)/\(role).key"] + files { unlink(file) }
    }

    /// Removes an instance's copy of the volume and its engine's own files, and what is left of an engine whose driver was killed.
    ///
    /// - Parameter engine: nil if that is not known any more
    static func emptyInstance(_ path: String, of engine: EngineSettings?) {
        let account = EngineAccount(owning: "\(path)/engine") ?? engine?.account
        var engine = engine
        engine?.account = account
        _ = try? EngineProcesses(directory: path, ring: nil, account: account).killAll()
        engine?.adapter.removeLeftovers(root: "\(path)/volume")
        VolumeDriver.removeRings(of: path)
        let key = CacheKey(ofInstance: path)
        for part in ["volume", "engine"] { EngineFile.removeDirectory("\(path)/\(part)", of: account) }
        key?.withdraw()
    }

    /// Those of a kind that there are settings of.
    private func processes(_ kind: String) -> [String] {
        let settings = Self.names(in: run).filter { $0.hasPrefix(kind) && $0.hasSuffix(".json") }
        return settings.map { String($0.dropLast(".json".count)) }
    }

    static func names(in folder: String) -> [String] {
        (try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? []
    }

    /// The instance's, proxy's or mount's process that a file is of, or the backup that was on its way. None has a dot in its name:
    /// `instance-ID.log`, `proxy-ID.targets.json`, `backup-VOLUME`. A hash is at the end of what servers show to clients:
    /// `engine-ID-HASH.pem`, `proxy-ID-HASH.key`.
    private static func role(ofFile name: String) -> String? {
        var stem = name.prefix { $0 != "." }
        let isEngine = stem.hasPrefix("engine-")
        let isProxy = stem.hasPrefix("proxy-") && (name.hasSuffix(".pem") || name.hasSuffix(".key"))
        if isEngine || isProxy, let hash = stem.lastIndex(of: "-") { stem = stem[..<hash] }
        if isEngine { return "instance-\(stem.dropFirst("engine-".count))" }
        return ["instance-", "proxy-", "mount-", "backup-"].contains { stem.hasPrefix($0) } ? String(stem) : nil
    }
}
