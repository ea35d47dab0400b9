// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import Logging
internal import Synchronization
internal import Threads

/// Keeps a process running on a host.
///
/// Its settings are in a local file, like those of a local process. They are sent to the host, with the keys and
/// certificates that they refer to, when the process is not running, when they change, and when the host reconnects.
final class RemoteKeeper: RoleKeeper {
    /// What may change while the region is up.
    private struct Told: Equatable {
        var settings: Data?
        var keyring: Data?
        var contact: Int
    }

    private struct State {
        var heldBy: String?
        var isStopping = false
        var isEnding = false
        /// What was last sent to the host.
        var told: Told?
        /// Why the last attempt to send failed.
        var trouble: String?
    }

    private static let pauseMilliseconds: Int32 = 500

    let role: String
    private let host: RemoteMachine
    private let directory: DataDirectory
    private let logger: Logger
    private let onExit: @Sendable () -> Void
    private let state = Mutex(State())
    private let ended = Latch()

    /// - Parameter directory: the data directory that holds the settings
    init(
        _ role: String, on host: RemoteMachine, settings directory: DataDirectory, logger: Logger,
        onExit: @escaping @Sendable () -> Void
    ) {
        self.role = role
        self.host = host
        self.directory = directory
        self.logger = logger
        self.onExit = onExit
    }

    var pid: Int32? { host.process(role)?.pid }
    var restarts: Int { host.process(role)?.restarts ?? 0 }
    var machine: String? { host.line.host.address?.host }
    var residentBytes: UInt64? { host.process(role)?.residentBytes }
    var hasFailedDisk: Bool { host.report?.disk != nil }
    var heldBy: String? { state.withLock { $0.heldBy } }
    var reason: String? {
        let (fault, trouble) = state.withLock { ($0.heldBy, $0.trouble) }
        return fault.map { "killed by fault \($0)" } ?? host.trouble ?? trouble ?? host.process(role)?.reason
    }
    var client: AdminClient { AdminClient(host.line, role: role) }

    func start() {
        startThread("keeper") { [self] in
            while !state.withLock({ $0.isStopping }) {
                let seen = host.news.value
                let trouble: String?
                do {
                    try look()
                    trouble = nil
                } catch { trouble = "\(error)" }
                state.withLock { $0.trouble = trouble }
                host.news.wait(seen: seen, milliseconds: Self.pauseMilliseconds)
            }
            ended.open()
        }
    }

    /// Reconciles the host with the process's desired state.
    private func look() throws {
        guard let contact = host.contact else { return }
        let process = host.process(role)
        let (fault, told) = state.withLock { ($0.heldBy, $0.told) }
        if let fault {
            if process?.pid != nil { try host.perform(.hold(role: role, fault: fault)) }
            return
        }
        let isDown = process == nil || process?.heldBy != nil || process?.isWaiting == true
        if isDown, told != nil {
            onExit()
            guard state.withLock({ $0.heldBy == nil && !$0.isStopping }) else { return }
        }
        let file = directory.configuration(role)
        let new = Told(
            settings: FileManager.default.contents(atPath: file),
            keyring: FileManager.default.contents(atPath: directory.keyring), contact: contact)
        guard isDown || new != told else { return }
        let settings = try RoleConfiguration.load(file)
        try host.perform(
            .run(settings, isAnew: contact != told?.contact), files: try host.line.parcel(of: settings.files))
        state.withLock { $0.told = new }
    }

    func signal(_ number: Int32) { attempt("signal") { try host.perform(.signal(role: role, number: number)) } }

    func hold(by fault: String) {
        state.withLock { $0.heldBy = fault }
        attempt("kill") { try host.perform(.hold(role: role, fault: fault)) }
    }

    func release() {
        state.withLock { $0.heldBy = nil }
        host.news.signal()
    }

    var isEnding: Bool { state.withLock { $0.isEnding } }

    func beginEnd() -> Bool { !state.withLock { exchange(&$0.isEnding, with: true) } }

    func stop(timeoutSeconds: Int) {
        state.withLock { $0.isStopping = true }
        host.news.signal()
        // Wait for the keeper's thread, which would otherwise restart the process.
        _ = ended.wait(.seconds(timeoutSeconds))
        guard host.contact != nil else { return }
        attempt("end") {
            try host.perform(
                .end(role: role, seconds: timeoutSeconds), timeoutSeconds: timeoutSeconds + Self.stopMarginSeconds)
        }
    }

    /// Extra time in case the process has to be killed.
    private static let stopMarginSeconds = 10

    /// Only logs failures: the region treats the process of an unreachable host as lost.
    private func attempt(_ what: String, _ body: () throws -> Void) {
        do { try body() } catch {
            logger.warning(
                "a request to a host failed",
                metadata: ["process": "\(role)", "command": "\(what)", "error": "\(error)"])
        }
    }
}
