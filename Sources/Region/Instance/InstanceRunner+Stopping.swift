// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Glibc
internal import Logging
internal import Synchronization
internal import Threads
internal import VolumeDriver

/// Stopping an instance or its engine. Each step has a time limit, after which a harsher one follows.
extension InstanceRunner {
    /// How long an engine may take to shut down before it is told to quit, and then before it is killed.
    private static let stopMilliseconds = 60_000
    /// An engine that is still starting has nothing to write out, and MariaDB may ignore a signal then, or hang.
    private static let startingMilliseconds = 3_000
    private static let quitMilliseconds = 5_000
    /// How long a shutdown waits for replicas to catch up. The others resume once the engine is back.
    private static let replicaPatience: Duration = .seconds(5)
    /// How long to wait after abandoning the driver. Operations still in progress then end by themselves.
    private static let abandonedMilliseconds = 15_000
    /// How long to wait if no engine is running. An attach or a detach may wait for a quorum for ever.
    private static let driverMilliseconds = 10_000
    /// The time that a planned failover spends on flushing. The successor recovers whatever is not flushed by then.
    private static let settleMilliseconds = 1_000

    /// How an instance is stopped.
    enum Stop: Equatable {
        /// A normal engine shutdown. With less than the usual time, a successor is waiting: the cache is dropped, and a
        /// late engine is killed.
        case cleanly(milliseconds: Int)
        /// Kills the engine: its files will be discarded, or its writes can no longer be acknowledged.
        case atOnce
    }

    /// Shuts the engine down and detaches. Blocks until that is done or its time limit has passed.
    package func stop() { stop(.cleanly(milliseconds: Self.stopMilliseconds)) }

    func stop(_ how: Stop) {
        let (process, driver, isStarting) = state.withLock { state in
            defer { state.phase = .stopping }
            state.isStopping = true
            return (state.process, state.driver, state.isStarting)
        }
        var patience =
            process == nil ? Self.driverMilliseconds : isStarting ? Self.startingMilliseconds : Self.stopMilliseconds
        switch how {
        case .cleanly(let milliseconds):
            patience = min(patience, milliseconds)
            if let process { beginShutdown(of: process) }
            if milliseconds < Self.stopMilliseconds {
                // Whatever the engine has not flushed is recovered from the log.
                state.withLock { $0.dropsCache = true }
                return hasEnded(within: patience) ? () : stop(.atOnce)
            }
        case .atOnce:
            patience = Self.driverMilliseconds
            process?.signal(SIGKILL)
            driver?.abandon()
        }
        if hasEnded(within: patience) { return }
        logger.warning("the instance did not stop in time")
        if let process = state.withLock({ $0.process }) {
            process.signal(engine.quitSignal)
            if hasEnded(within: Self.quitMilliseconds) { return }
        }
        let (last, attached) = state.withLock { ($0.process, $0.driver) }
        last?.signal(SIGKILL)
        attached?.abandon()
        _ = hasEnded(within: Self.abandonedMilliseconds)
    }

    private func hasEnded(within milliseconds: Int) -> Bool { ended.wait(.milliseconds(milliseconds)) }

    /// Kills the engine when a clean stop is taking too long.
    func hurry() { state.withLock { $0.process }?.signal(SIGKILL) }

    /// Has the engine write out what it can while it still serves, so that its shutdown is quick. Best effort.
    func settle() throws {
        let link = try engine.openLink(timeoutMilliseconds: Self.settleMilliseconds)
        defer { link.close() }
        try link.settle()
    }

    /// The engine shuts down, and starts again with its settings.
    func restartEngine(_ reason: String) {
        shutEngineDown { state in
            state.tending.isRestarting = true
            state.reason = reason
        }
    }

    /// Signals the engine and returns. It is killed if it does not exit in time, which is soon if it was starting.
    func shutEngineDown(noting note: (inout State) -> Void) {
        let (process, isStarting) = state.withLock { state in
            note(&state)
            return (state.process, state.isStarting)
        }
        if let process { shutDown(process, isStarting: isStarting) }
    }

    /// Like `beginShutdown`, but kills the engine if it takes too long. Returns at once.
    func shutDown(_ process: ChildProcess, isStarting: Bool = false) {
        beginShutdown(of: process)
        let milliseconds = isStarting ? Self.startingMilliseconds : Self.stopMilliseconds
        startThread("deadline") { [self] in
            waitUntil(timeout: .milliseconds(milliseconds)) { process.poll() != nil }
            guard process.poll() == nil else { return }
            logger.warning("killing an engine that did not shut down in time")
            process.signal(SIGKILL)
        }
    }

    /// Asks the engine for a clean shutdown, which no slow or hung replica may hold up for long.
    func beginShutdown(of process: ChildProcess) {
        process.signal(engine.stopSignal)
        startThread("shutdown") { [self] in
            waitUntil(timeout: Self.replicaPatience) { process.poll() != nil }
            let all = EngineProcesses(directory: role.directory, ring: nil, account: role.engine.account)
            // Repeated, because a walsender then blocks on sending its error if the client's socket is full.
            while process.poll() == nil {
                // If the engine has exited meanwhile, these may belong to the next one.
                if let found = try? all.list(), process.poll() == nil { engine.disconnectReplicas(among: found) }
                waitUntil(timeout: .seconds(1)) { process.poll() != nil }
            }
        }
    }
}
