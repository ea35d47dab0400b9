// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Files
internal import Foundation
internal import Glibc
internal import Logging
internal import Synchronization
internal import Threads

/// Keeps one process of the region running: starts it, waits for it to exit, and restarts it after a backoff.
///
/// The process is spawned from the thread that waits for it, so that it dies with the keeper's process. To inject the
/// loss of a zone, it can be *held down*: killed, and not restarted until it is released.
final class ChildKeeper: RoleKeeper {
    private struct State {
        var process: ChildProcess?
        var heldBy: String?
        var isStopping = false
        var isEnding = false
        var restarts = 0
        var reason: String?
    }

    let role: String
    let client: AdminClient
    private let launch: Launch
    private let failureFile: String
    private let longestPause: Duration
    private let logger: Logger
    private let obstacle: @Sendable () -> String?
    private let onExit: @Sendable () -> Void
    private let state = Mutex(State())
    private let ended = Latch()

    /// - Parameters:
    ///   - directory: holds the process's socket and failure file
    ///   - longestPause: the maximum restart delay
    ///   - obstacle: why the process must not be started now, if there is a reason
    ///   - onExit: called on the keeper's thread before the process is restarted
    init(
        role: String, launch: Launch, directory: DataDirectory, longestPause: Duration, logger: Logger,
        obstacle: @escaping @Sendable () -> String?, onExit: @escaping @Sendable () -> Void
    ) {
        self.role = role
        self.launch = launch
        client = AdminClient(path: directory.socket(role))
        failureFile = directory.failure(role)
        self.longestPause = longestPause
        self.logger = logger
        self.obstacle = obstacle
        self.onExit = onExit
    }

    func start() {
        startThread("keeper") { [self] in
            run()
            ended.open()
        }
    }

    var pid: Int32? { state.withLock { $0.process?.pid } }
    var restarts: Int { state.withLock { $0.restarts } }
    var heldBy: String? { state.withLock { $0.heldBy } }
    var isEnding: Bool { state.withLock { $0.isEnding } }
    var machine: String? { nil }
    var residentBytes: UInt64? { pid.flatMap(Self.residentBytes(of:)) }
    var reason: String? { state.withLock { $0.heldBy.map { "killed by fault \($0)" } ?? $0.reason } ?? obstacle() }

    func hold(by fault: String) {
        let process = state.withLock { state in
            state.heldBy = fault
            return state.process
        }
        process?.signal(SIGKILL)
    }

    func signal(_ number: Int32) { state.withLock { $0.process }?.signal(number) }

    func release() { state.withLock { $0.heldBy = nil } }

    func beginEnd() -> Bool { !state.withLock { exchange(&$0.isEnding, with: true) } }

    func stop(timeoutSeconds: Int) {
        let process = state.withLock { state in
            state.isStopping = true
            return state.process
        }
        process?.signal(SIGTERM)
        if !ended.wait(.seconds(timeoutSeconds)) {
            logger.warning("killing a process that did not stop in time", metadata: ["process": "\(role)"])
            state.withLock { $0.process }?.signal(SIGKILL)
            _ = ended.wait(.seconds(5))
        }
    }

    /// The second field of /proc/PID/statm, in pages.
    static func residentBytes(of pid: Int32) -> UInt64? {
        let text = KernelFile.text("/proc/\(pid)/statm")
        let fields = text.split(separator: " ")
        return fields.count > 1 ? UInt64(fields[1]).map { $0 * UInt64(NSPageSize()) } : nil
    }

    private func run() {
        var backoff = Backoff(longest: longestPause)
        while !state.withLock({ $0.isStopping || $0.isEnding }) {
            guard state.withLock({ $0.heldBy == nil }), obstacle() == nil else {
                usleep(20_000)
                continue
            }
            let began = ContinuousClock.now
            runOnce()
            waitUntil(timeout: backoff.delay(afterRunOf: began.elapsed)) { state.withLock { $0.isStopping } }
        }
    }

    private func runOnce() {
        unlink(failureFile)
        do {
            // The logs may have been deleted to free up space.
            if let log = launch.outputFile { try Directory.make((log as NSString).deletingLastPathComponent) }
            let process = try ChildProcess.spawn(launch)
            let mustStop = state.withLock { state in
                state.process = process
                return state.isStopping || state.heldBy != nil
            }
            if mustStop { process.signal(SIGKILL) }
            let exit = process.wait()
            let said = FileManager.default.contents(atPath: failureFile).map { String(decoding: $0, as: UTF8.self) }
            let reason = said ?? exit.unexplained(in: failureFile)
            let isStopping = state.withLock { state in
                state.process = nil
                state.restarts += 1
                state.reason = reason
                return state.isStopping
            }
            guard !isStopping else { return }
            logger.warning(
                "a process ended", metadata: ["process": "\(role)", "exit": "\(exit)", "error": "\(said ?? "")"])
            onExit()
        } catch {
            state.withLock { $0.reason = "\(error)" }
            logger.error("a process cannot be started", metadata: ["process": "\(role)", "error": "\(error)"])
        }
    }
}
