// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Foundation
internal import Glibc
internal import Logging
internal import Synchronization
internal import Threads
internal import VolumeDriver

/// Watching the driver and the engine, and ending the engine if either cannot go on.
extension InstanceRunner {
    private static let probeMilliseconds = 5000
    /// An engine that has served is killed after this many probes in a row have timed out.
    private static let silentProbesMax = 6
    /// The interval between calls of `tendStarting`.
    private static let startingInterval: Duration = .seconds(3)

    func watch(_ driver: VolumeDriver) {
        startThread("driver") { [self] in
            let reason = driver.waitUntilFailed()
            let (isLoss, process) = state.withLock { state -> (Bool, ChildProcess?) in
                guard state.driver === driver, !state.isStopping else { return (false, nil) }
                // The driver was detached on purpose.
                guard !state.dropsCache else { return (false, state.process) }
                state.driverFailure = reason
                // The detach after an engine's exit ends the driver too.
                if state.process != nil { state.endedByItself = true }
                return (true, state.process)
            }
            process?.signal(SIGKILL)
            if isLoss { lose("the driver stopped: \(reason)") }
        }
    }

    func watchHealth(of process: ChildProcess, on attachment: Attachment) {
        var hasShim = false
        var silentProbes = 0
        var tended = ContinuousClock.now
        while process.poll() == nil {
            endIfStuck(process)
            if endIfUnreachable(process) { return }
            for log in EngineLog.allCases { LogFile.rotate(log.path(in: engine.settings.directory)) }
            let began = ContinuousClock.now
            let readiness = engine.readiness(root: attachment.root, timeoutMilliseconds: Self.probeMilliseconds)
            silentProbes = isHung(process, readiness, since: began) ? silentProbes + 1 : 0
            if silentProbes == Self.silentProbesMax { return endHung(process) }
            switch readiness {
            case .ready:
                guard hasShim || !ignoresShim(process, ring: attachment.ringPath) else { return abandonWithoutShim() }
                hasShim = true
                guard mayServe(process) else {
                    usleep(5_000)
                    continue
                }
                if becomeAvailable(process), engine.settings.replication != nil {
                    startThread("tend") { [self] in tend(process) }
                    replaceProvisionalMount(of: process)
                }
                watchDurability(of: process)
            case .stopping:
                if isServing(process) { return completeShutdown(of: process) }
                usleep(5_000)
            case .notYet(let text), .silent(let text):
                state.withLock { state in
                    guard state.process === process else { return }
                    if state.phase == .available { state.reason = "the engine does not answer: \(text)" }
                    state.progress = text
                }
                if tended.elapsed > Self.startingInterval, state.withLock({ $0.phase }) == .recovering {
                    tended = .now
                    tendStarting(process)
                }
                usleep(5_000)
            }
        }
    }

    /// Whether the engine is supposed to accept connections.
    private func isServing(_ process: ChildProcess) -> Bool {
        isOurs(process) && state.withLock { !$0.dropsCache && !$0.tending.isRestarting }
    }

    /// Only a timeout counts: a probe that fails at once may be this process's fault, such as a lack of descriptors.
    /// Nor would a restart help while storage stalls.
    private func isHung(_ process: ChildProcess, _ found: EngineReadiness, since: ContinuousClock.Instant) -> Bool {
        guard case .silent = found, since.elapsed > .milliseconds(Self.probeMilliseconds / 2) else {
            return false
        }
        return isServing(process) && storageStall == nil
    }

    /// Heartbeats do not notice this, because they use a session that is already open. The exit counts as a loss.
    private func endHung(_ process: ChildProcess) {
        logger.warning("the engine accepts no connections: killing it")
        process.signal(SIGKILL)
    }

    /// After a plain `kill`, PostgreSQL refuses new sessions but waits for the open ones to end, and ours never does.
    private func completeShutdown(of process: ChildProcess) {
        logger.warning("somebody has told the engine to shut down")
        shutDown(process)
    }

    /// The loader preloads nothing into a program that is linked statically or has file capabilities (ld.so(8)).
    private func ignoresShim(_ process: ChildProcess, ring: String) -> Bool {
        let account = engine.settings.account
        // The kernel lists real paths, and `/dev/shm` may be a link.
        let name = (ring as NSString).lastPathComponent
        if EngineProcesses.hasMapped(process.pid, of: account, suffix: name) { return false }
        // A process that is exiting has no mappings either, and the check fails while descriptors are short.
        waitUntil(timeout: .seconds(1)) { process.poll() != nil }
        return process.poll() == nil && !EngineProcesses.hasMapped(process.pid, of: account, suffix: name)
    }

    /// Stops the engine. A detach would mark the cache as valid, although it was changed without the ring.
    func abandonWithoutShim() { driver?.abandon(because: Self.ranWithoutShim) }

    static let ranWithoutShim =
        "the engine ran without the shim; it must be linked dynamically, and have no file capabilities"

    /// An engine's own processes die together. But a program that the engine runs may be killed alone, in mid-write.
    private func endIfStuck(_ process: ChildProcess) {
        guard let producer = driver?.deadProducer else { return }
        logger.warning(
            "a process died during a write: restarting the engine",
            metadata: ["pid": "\(producer)"])
        process.signal(SIGKILL)
        process.wait()
    }

    /// Shuts a serving engine down if one of its sockets was deleted, because it creates them only at its start.
    /// Returns whether it did.
    private func endIfUnreachable(_ process: ChildProcess) -> Bool {
        // An engine that is shutting down removes its socket itself.
        guard isServing(process), let path = engine.missingSocket else { return false }
        logger.warning(
            "a socket is gone: restarting the engine", metadata: ["path": "\(path)"])
        shutDown(process)
        return true
    }

    /// Monitors a healthy engine for five seconds, checking each second that it still waits for commits to be durable.
    private func watchDurability(of process: ChildProcess) {
        for _ in 0..<5 {
            for _ in 0..<10 where process.poll() == nil { usleep(100_000) }
            if process.poll() == nil { endIfStuck(process) }
            guard process.poll() == nil, let text = weakness() else { continue }
            logger.warning(
                "durability was turned off or cannot be checked: restarting the engine with its configured settings",
                metadata: ["found": "\(text)"])
            // A clean shutdown makes everything durable that was acknowledged until now.
            shutDown(process)
            process.wait()
        }
    }

    /// Why the engine needs a restart to keep commits durable; nil if it does not, or does not respond.
    private func weakness() -> String? {
        do {
            let found = try engine.weakness(timeoutMilliseconds: 1000)
            state.withLock { $0.isLockedOut = false }
            return found
        } catch let error as EngineError where error.cause == .loginRefused && engine.settings.replication != nil {
            // A restart recreates an account that a client has dropped or changed. If it did not, another will not.
            return state.withLock { exchange(&$0.isLockedOut, with: true) } ? nil : error.problem
        } catch { return nil }
    }

    /// Returns whether the instance has just become available.
    private func becomeAvailable(_ process: ChildProcess) -> Bool {
        let isNew = state.withLock { state in
            guard state.process === process, !state.isStopping else { return false }
            let isNew = state.phase != .available
            state.phase = .available
            state.reason = nil
            state.progress = nil
            guard isNew else { return false }
            if let lost = state.lostAt { state.lastRecovery = lost.elapsed.inMilliseconds }
            state.tending.began()
            return true
        }
        guard isNew else { return false }
        logger.info("the engine accepts connections", metadata: ["pid": "\(process.pid)"])
        // Reload any configuration that `reconfigure` has written since the engine started.
        if let signal = engine.reloadSignal { process.signal(signal) }
        // MariaDB can miss a signal during startup.
        if state.withLock({ $0.tending.isRestarting }) { beginShutdown(of: process) }
        onChange()
        return true
    }
}
