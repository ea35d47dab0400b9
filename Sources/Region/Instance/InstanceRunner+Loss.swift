// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Logging
internal import Synchronization
internal import VolumeDriver

/// What the supervisor is told about an engine, and waiting for its verdict on a writer.
extension InstanceRunner {
    /// How long the engine of a writer with readers stays down for the supervisor to decide; then it starts again.
    private static let verdictPatience: Duration = .seconds(3)
    /// This many failures count as persistent. An engine that exited once may just be in a long recovery.
    private static let failuresThatCount = 3

    // MARK: - Loss

    /// Records the unexpected loss of an engine that has served clients.
    func lose(_ reason: String) {
        state.withLock { state in
            // An abandoned volume is of no use to a successor either.
            guard !state.isStopping, !state.isIncomplete, state.tending.answered != nil else { return }
            state.tending.lost = state.tending.lost ?? reason
        }
        onChange()
    }

    /// Gives the supervisor time to promote another instance. The supervisor then stops this one or, if there is no
    /// candidate, resends its settings.
    ///
    /// - Parameter isFenced: whether another writer may have had the volume. Using it then requires approval from the
    ///   supervisor, which may be unreachable for a long time
    func awaitVerdict(isFenced: Bool = false) {
        guard role.part == .writer else { return }
        if isFenced {
            // A verdict on an earlier loss does not count.
            state.withLock { ($0.tending.isFenced, $0.tending.mayGoOn) = (true, false) }
            onChange()
        }
        defer { state.withLock { $0.tending.isFenced = false } }
        waitUntil(timeout: isFenced ? nil : Self.verdictPatience, every: .milliseconds(5)) {
            // A writer that is cut off from the supervisor may not have heard of the reader that has fenced it.
            let isAlone = !isFenced && engine.settings.replication?.hasReaders != true
            return isAlone || isStopping || state.withLock { $0.tending.mayGoOn }
        }
    }

    /// A writer that was slow to attach may have been cut off and replaced meanwhile, and its cluster may even have
    /// moved to another volume. A first attach outbids every other driver, so no epoch would tell it.
    func confirmRole(after attaching: Duration) {
        let limit = Duration.milliseconds(FailoverPolicy.silenceLimitMilliseconds / 2)
        guard role.part == .writer, attaching > limit else { return }
        let text = "waiting for the supervisor to confirm that this is still the writer"
        logger.info("\(text)")
        state.withLock { $0.progress = text }
        awaitVerdict(isFenced: true)
        state.withLock { $0.progress = nil }
    }

    // MARK: - Facts

    /// The number of sessions other than the region's own.
    func countUsers() throws -> Int {
        guard let replication = engine.settings.replication else {
            throw RegionError("cannot count the sessions of a MySQL server", remedy: "use MariaDB or PostgreSQL")
        }
        let link = try engine.openLink(timeoutMilliseconds: Self.linkMilliseconds)
        defer { link.close() }
        return try link.users(besides: replication.account)
    }

    func lag(_ state: State) -> Int? {
        guard role.part == .reader || isSecondary, let (lag, at) = state.tending.lag else { return nil }
        // If nothing new has arrived for longer than the heartbeat interval, the lag keeps growing.
        let age = at.elapsed
        let grown = age > Self.beatInterval * 2 ? lag + age : lag
        return grown.inMilliseconds
    }

    func watchFacts(_ state: State) -> WatchFacts {
        let isWriter = role.part == .writer
        let alive = isWriter ? state.tending.couldCommit : state.tending.answered
        let silent = state.phase == .available ? alive.map(\.elapsed) : nil
        let isSilent = silent.map { $0 > Self.beatInterval * 2 } ?? false
        let facts = isWriter && silent != nil ? state.driver?.status(isBrief: true) : nil
        let answeringFor = state.tending.answering.map(\.since.elapsed)
        let deafSince = state.phase == .available ? state.tending.cutOffSince : nil
        return WatchFacts(
            lost: state.tending.lost, failingMilliseconds: failing(state),
            sinceFailureMilliseconds: state.tending.failures.map(\.last.elapsed.inMilliseconds),
            silentMilliseconds: silent.map(\.inMilliseconds),
            answeringNodes: state.tending.answering?.nodes,
            answeringMilliseconds: answeringFor.map(\.inMilliseconds),
            probedMilliseconds: state.tending.answering.map(\.asked.elapsed.inMilliseconds),
            commitsWait: hasWaitedLately(isWaiting: facts?.waiting != nil) && isSilent,
            stillMilliseconds: facts.map { stillness($0.vdl).inMilliseconds },
            deafMilliseconds: deafSince.map(\.elapsed.inMilliseconds),
            mark: isWriter ? state.tending.mark : nil, isFenced: state.tending.isFenced ? true : nil)
    }

    /// Whether commits have waited for storage in the last few seconds. Between two slow flushes, none does.
    private func hasWaitedLately(isWaiting: Bool) -> Bool {
        state.withLock { state in
            if isWaiting { state.tending.waited = .now }
            return state.tending.waited.map { $0.elapsed < Self.beatInterval * 3 } ?? false
        }
    }

    /// Whether the instance has failed to start for long enough to warrant a failover.
    var isFailing: Bool { failing(state.withLock { $0 }) ?? 0 >= FailoverPolicy.absenceLimitMilliseconds }

    /// Measured to the last failure, not to now: the current attempt may succeed, or be waiting for storage nodes.
    private func failing(_ state: State) -> Int? {
        guard let (count, first, last) = state.tending.failures, count >= Self.failuresThatCount else { return nil }
        return first.duration(to: last).inMilliseconds
    }

    /// Records a sample of the VDL and returns how long the log has been stalled.
    private func stillness(_ vdl: UInt64) -> Duration {
        let now = ContinuousClock.now
        return state.withLock { state in
            var progress = state.tending.progress ?? LogProgress(vdl: vdl, now: now)
            progress.look(vdl: vdl, now: now)
            state.tending.progress = progress
            return progress.stillSince.duration(to: now)
        }
    }
}
