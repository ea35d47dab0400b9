// SPDX-License-Identifier: Apache-2.0

internal import ClientText
internal import Engines
internal import Glibc
internal import Keyring
internal import Logging
internal import Synchronization
internal import VolumeDriver
internal import VolumeModel

extension InstanceRunner {
    var isStopping: Bool { state.withLock { $0.isStopping } }
    var driver: VolumeDriver? { state.withLock { $0.driver } }
    var isIncomplete: Bool { state.withLock { $0.isIncomplete } }
    /// Whether the instance owns the volume but accepts no writes, because the primary cluster is in another region.
    var isSecondary: Bool { role.part == .writer && engine.settings.replication?.isSecondary == true }

    /// Returns true only for the first caller, which must then stop the instance.
    func beginRelease() -> Bool { !state.withLock { exchange(&$0.isReleased, with: true) } }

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
    func admits(_ user: String, _ password: Secret) -> Bool {
        let settings = engine.settings
        let isMaster = user == settings.superuser
        if isMaster, password.bytes.equalsInConstantTime(settings.password.utf8) { return true }
        var reason: String? = "IAM database authentication is disabled for the cluster"
        if let logins = settings.logins { reason = logins.refusal(of: user, password, now: Int64(time(nil))) }
        guard let reason else { return true }
        logger.notice(
            "an IAM token login was refused",
            metadata: ["user": "\(String(reflecting: user))", "reason": "\(reason)"])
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

}
