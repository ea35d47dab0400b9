// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Foundation
internal import Glibc
internal import Logging
internal import Synchronization
internal import Threads
internal import VolumeDriver
internal import VolumeModel

/// The thread that tends a serving engine (`Tending`).
extension InstanceRunner {
    /// The interval between a writer's heartbeats, and between checks of a reader.
    static let beatInterval: Duration = .seconds(1)
    /// The timeout for the engine's responses. After it, the engine counts as silent and the request is retried.
    static let linkMilliseconds = 2000

    func tend(_ process: ChildProcess) {
        var link: (any EngineLink)?
        // Stays set until the engine has applied the settings.
        var mustTell = true
        var lastCause: EngineError.Cause?
        var isSilent = false
        defer {
            link?.close()
            sessions.close(ifUnusedFor: .zero)
        }
        while isOurs(process) {
            let began = ContinuousClock.now
            sessions.close(ifUnusedFor: .seconds(10))
            if state.withLock({ $0.tending.takeNews() }) { mustTell = true }
            do {
                // Each heartbeat that waits for storage keeps a session, which would soon leave none for clients.
                if isSilent, commitsHeartbeats, let stall = storageStall {
                    throw EngineSilence(stall)
                }
                let open = try link ?? engine.openLink(timeoutMilliseconds: Self.linkMilliseconds)
                link = open
                try tellOverrides(open)
                switch role.part {
                case .writer where isSecondary: try tendSecondary(open, process)
                case .writer: try tendWriter(open, mustTell: mustTell)
                case .reader: try tendReader(open, process, mustTell: mustTell)
                case .mount: return
                }
                (mustTell, lastCause, isSilent) = (false, nil, false)
                state.withLock { $0.tending.trouble = nil }
            } catch {
                let cause = (error as? EngineError)?.cause
                let isNews = exchange(&lastCause, with: cause) != cause && cause != nil
                isSilent = error is EngineSilence
                state.withLock { state in
                    if !isSilent { state.tending.answered = .now }
                    state.tending.trouble = cause == .wraparound ? "\(error)" : nil
                }
                logger.log(
                    level: isNews ? .error : isSecondary ? .info : .debug, "cannot monitor the engine",
                    metadata: ["error": "\(error)"])
                // A new link could wait for the same lock while it logs in, which would count as silence.
                if cause != .lockTimeout { link.take()?.close() }
                countAnsweringNodes()
            }
            var end = began + Self.beatInterval
            if role.part == .reader || isSecondary, let seen = state.withLock({ $0.tending.lag?.at }), seen >= began {
                end = seen + Self.beatInterval - Self.pollLead
            }
            waitUntil(timeout: end - .now, every: .milliseconds(20)) {
                !isOurs(process) || state.withLock { $0.tending.hasNews }
            }
        }
    }

    /// Why commits wait for storage; nil if they do not.
    var storageStall: String? { driver?.status(isBrief: true).waiting }

    private var commitsHeartbeats: Bool {
        role.part == .writer && !isSecondary && engine.settings.replication?.hasReaders == true
    }

    /// An override that the engine rejects stays in its configuration, and is validated at the next start.
    private func tellOverrides(_ link: any EngineLink) throws {
        let engine = self.engine
        for statement in engine.statements(after: state.withLock { $0.tending.overrides }) {
            do { try link.execute(statement) } catch let error as EngineError {
                logger.warning(
                    "the engine rejected a setting", metadata: ["error": "\(error)"])
            }
        }
        state.withLock { $0.tending.overrides = engine.settings.overrides }
    }

    func isOurs(_ process: ChildProcess) -> Bool {
        state.withLock { $0.process === process && $0.phase == .available && !$0.isStopping }
    }

    /// Counts the storage nodes that respond, for a writer whose commits stall or a reader that may have to replace it.
    /// - Parameter isOver: opened once the count is no longer needed
    func countAnsweringNodes(within milliseconds: Int = 1500, unless isOver: Latch? = nil) {
        guard let driver else { return }
        let asked = ContinuousClock.now
        let count = driver.countAnsweringNodes(milliseconds: milliseconds)
        state.withLock { if isOver?.wait(.zero) != true { $0.tending.reached(count, asked: asked) } }
        onChange()
    }

    /// While a writer waits to attach, reports how many storage nodes respond, because a reader may reach more. The
    /// timeout is long: nodes first flush what the takeover sent them, and slow disks should not cause another
    /// takeover.
    func countingNodes(_ attach: () throws -> Attachment) throws -> Attachment {
        guard role.part == .writer else { return try attach() }
        let isOver = Latch()
        defer {
            isOver.open()
            // The count would be stale by the next attempt, which may come much later.
            state.withLock { $0.tending.answering = nil }
        }
        startThread("nodes") { [self] in
            while !isOver.wait(Self.beatInterval) { countAnsweringNodes(within: 5000, unless: isOver) }
        }
        return try attach()
    }

    // MARK: - Writer

    /// Promotes an engine that replicated from another region, and returns whether it accepts writes yet. Waits at most
    /// a second.
    func lead(_ link: any EngineLink) throws -> Bool {
        guard let replication = engine.settings.replication else { return true }
        let promotion = try link.lead(replication)
        if promotion == .needsRestart { restartEngine("restarting: this is now the primary cluster") }
        return promotion == .done
    }

    private func tendWriter(_ link: any EngineLink, mustTell: Bool) throws {
        if mustTell, engine.settings.replication?.isPrimary == true {
            while try !lead(link) {
                guard !state.withLock({ $0.isStopping || $0.tending.isRestarting }) else { return }
                // Replaying the remaining log does not count as being unresponsive.
                state.withLock { ($0.tending.answered, $0.tending.answering) = (.now, nil) }
            }
            state.withLock { $0.tending.position = nil }
        }
        if mustTell, let account = engine.settings.replication?.account { try link.admitReaders(account) }
        if mustTell { try link.admitTokens() }
        guard commitsHeartbeats else {
            // No reader needs them, and an idle cluster's log should not grow.
            return state.withLock { ($0.tending.answered, $0.tending.answering) = (.now, nil) }
        }
        // Everything durable now reached the volume before the heartbeat enters the stream.
        let flushed = try flushed(link)
        let position = try link.beat()
        state.withLock { state in
            state.tending.answered = .now
            state.tending.answering = nil
            if let (checkpoint, vdl) = flushed, let position {
                state.tending.mark = StreamMark(checkpoint: checkpoint, vdl: vdl, position: position)
            }
        }
        if let account = engine.settings.replication?.account { try link.admitReaders(account) }
    }

    /// The first two fields of a `StreamMark`, read in that order; nil if readers must not move their read points now.
    func flushed(_ link: any EngineLink) throws -> (checkpoint: UInt64, vdl: UInt64)? {
        guard let checkpoint = try link.checkpoint(), let driver else { return nil }
        return (checkpoint, driver.status(isBrief: true).vdl)
    }
}
