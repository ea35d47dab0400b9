// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Synchronization

extension InstanceRunner {
    func answer(_ question: InstanceQuestion) throws -> InstanceFacts {
        switch question {
        case .sessions:
            guard state.withLock({ $0.phase == .available }) else {
                throw RegionError("\(role.id) is not accepting connections", remedy: "see `borealis status`")
            }
            return InstanceFacts(try sessions.look(at: engine))
        case .logs(let question): return try question.answer(in: engine.settings.directory)
        case .machine:
            let pid = state.withLock { $0.enginePid }
            return InstanceFacts(MachineSample(engine: pid, directory: role.directory))
        }
    }
}

/// Samples an engine's sessions over a persistent link: a login costs the engine far more than a sample.
///
/// The link of `Tending` is not used, because it blocks when commits stall, which is when samples matter most.
final class SessionWatch: Sendable {
    private let open = Mutex<(link: any EngineLink, used: ContinuousClock.Instant)?>(nil)

    func look(at engine: any EngineAdapter) throws -> [ActiveSession] {
        try open.withLock { open in
            do {
                let link = try open?.link ?? engine.openLink(timeoutMilliseconds: InstanceRunner.linkMilliseconds)
                open = (link, .now)
                return try link.activeSessions()
            } catch {
                open?.link.close()
                open = nil
                throw error
            }
        }
    }

    /// Never blocks: a link that is in use stays open.
    func close(ifUnusedFor time: Duration) {
        open.withLockIfAvailable { open in
            guard let used = open?.used, used + time <= .now else { return }
            open?.link.close()
            open = nil
        }
    }
}
