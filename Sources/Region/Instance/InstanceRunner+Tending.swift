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
    /// How often a reader is polled while a heartbeat is expected.
    private static let pollMicroseconds: UInt32 = 5_000
    /// Polling of a reader starts this long before the next heartbeat is due.
    private static let pollLead: Duration = .milliseconds(40)
    /// The number of heartbeats between a reader's counts of responding storage nodes.
    private static let beatsPerCount = 3
    /// How long the engine of a writer with readers stays down for the supervisor to decide; then it starts again.
    private static let verdictPatience: Duration = .seconds(3)
    /// This many failures count as persistent. An engine that exited once may just be in a long recovery.
    private static let failuresThatCount = 3
    /// A reader is remounted if it gets no stream for this long although its source is listening.
    private static let deafPatience: Duration = .seconds(10)
    /// A reader is remounted if its replay stands still during this many marks, which come ten seconds apart. They are
    /// counted instead of seconds, because replay also stands still while the writer cannot commit.
    private static let missedMarksMax = 4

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
                    metadata: ["instance": "\(role.id)", "error": "\(error)"])
                // A new link could wait for the same lock while it logs in, which would count as silence.
                if cause != .lockTimeout { link.take()?.close() }
                countAnsweringNodes()
            }
            var end = began + Self.beatInterval
            if role.part == .reader || isSecondary, let seen = state.withLock({ $0.tending.lagAt }), seen >= began {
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
                    "the engine rejected a setting", metadata: ["instance": "\(role.id)", "error": "\(error)"])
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
    private func lead(_ link: any EngineLink) throws -> Bool {
        let promotion = try link.lead(isDetached: engine.settings.replication?.isDetached == true)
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
    private func flushed(_ link: any EngineLink) throws -> (checkpoint: UInt64, vdl: UInt64)? {
        guard let checkpoint = try link.checkpoint(), let driver else { return nil }
        return (checkpoint, driver.status(isBrief: true).vdl)
    }

    // MARK: - Reader

    /// The writer of a secondary cluster, which replicates like a reader.
    private func tendSecondary(_ link: any EngineLink, _ process: ChildProcess) throws {
        // It is not remounted when its replication stops, so replication is restarted here.
        try tendReader(link, process, mustTell: true)
        // It commits no heartbeat, and goes on answering while it is cut off from storage.
        if storageStall != nil { return countAnsweringNodes() }
        state.withLock { $0.tending.answering = nil }
    }

    private func tendReader(_ link: any EngineLink, _ process: ChildProcess, mustTell: Bool) throws {
        if mustTell, let replication = engine.settings.replication { try link.follow(replication) }
        // The writer's next heartbeat is due about now. Its arrival time gives the lag, to within one poll interval.
        let flushed = isSecondary && engine.settings.replication?.hasReaders == true ? try flushed(link) : nil
        let nextFile = driver?.nextFileID ?? FileID.none
        let first = try link.replicaState()
        notePosition(first)
        var found = first
        let began = ContinuousClock.now
        while found.replayedMicroseconds == first.replayedMicroseconds, found.dead == nil, isOurs(process),
            !state.withLock({ $0.tending.hasNews })
        {
            let waited = began.duration(to: .now)
            guard waited < Self.beatInterval else { break }
            usleep(waited < Self.pollLead * 2 ? Self.pollMicroseconds : 5 * Self.pollMicroseconds)
            found = try link.replicaState()
            notePosition(found)
        }
        judge(found, process)
        guard found.dead == nil else { return }
        note(found, isNew: found.replayedMicroseconds != first.replayedMicroseconds)
        // A secondary cluster replays directly into its volume.
        guard role.part == .reader else {
            // A page of the record that it was replaying may be in the volume, too.
            if let (checkpoint, vdl) = flushed, let position = found.position {
                state.withLock {
                    $0.tending.mark = StreamMark(checkpoint: checkpoint, vdl: vdl, position: position + 1)
                }
            }
            return
        }
        let beats = state.withLock { state in
            state.tending.beats += 1
            return state.tending.beats
        }
        if beats % Self.beatsPerCount == 1 { countAnsweringNodes() }
        guard let position = found.position else { return }
        state.withLock { if $0.process === process { $0.tending.files.saw(below: nextFile, at: position) } }
        moveReadPoint(reached: position)
    }

    /// A cluster that is about to hand over to another region reports only its final position, which its successor must
    /// reach.
    private func notePosition(_ found: ReplicaState) {
        let replication = engine.settings.replication
        // A cluster that has become the primary keeps its position until it is promoted.
        guard replication?.isPrimary != true else { return }
        let isFollowing = replication?.source != nil
        state.withLock { state in
            let position = isFollowing || found.isAtEnd ? found.position : nil
            if position != state.tending.position { state.tending.moved = .now }
            if position != state.tending.position || found.isHeldBack { state.tending.missedMarks = [] }
            state.tending.position = position
        }
    }

    private func note(_ found: ReplicaState, isNew: Bool) {
        state.withLock { state in
            state.tending.answered = .now
            state.tending.replayed = found.replayedMicroseconds
            guard let replayed = found.replayedMicroseconds else { return }
            let age = Int64(Date().microseconds) - replayed
            // An unchanged timestamp may just mean that nothing was committed, for up to one heartbeat.
            if isNew || Duration.microseconds(age) > Self.beatInterval * 2 {
                state.tending.lag = .microseconds(max(0, age))
                state.tending.lagAt = .now
            }
        }
    }

    /// Kills the engine if its mount can no longer follow the writer, or fills the disk. The next engine gets a fresh
    /// mount.
    private func judge(_ found: ReplicaState, _ process: ChildProcess) {
        guard role.part == .reader else { return judgeSecondary(found, process) }
        let now = ContinuousClock.now
        let source = engine.settings.replication?.source
        let deafSince = state.withLock { state -> ContinuousClock.Instant? in
            if source != state.tending.following.source || found.isHeldBack { state.tending.following = (source, now) }
            if found.isReceiving {
                state.tending.deafSince = nil
            } else if state.tending.deafSince == nil {
                state.tending.deafSince = now
            }
            // However long a failover took or the reader was held back, it gets time to connect to the writer.
            return state.tending.deafSince.map { max($0, state.tending.following.since) }
        }
        var reason = found.dead ?? (driver?.isOvergrown == true ? "its changed pages fill the disk" : nil)
        if reason == nil, let deafSince, now - deafSince > Self.deafPatience, let source,
            Ports.isListening(source.port, host: source.host)
        {
            reason = "no replication stream from \(source.host), although it is listening"
            state.withLock { $0.tending.deafSince = nil }
        }
        if reason == nil, state.withLock({ $0.tending.missedMarks.count }) >= Self.missedMarksMax {
            reason = "replay stands still, although the writer commits"
        }
        if let reason { mountAnew(process, reason) }
    }

    /// A secondary cluster cannot be remounted. If it has diverged, or the primary no longer has the log that it needs,
    /// it is copied again. A restart is tried first, which releases its clients' locks and clears transient faults.
    private func judgeSecondary(_ found: ReplicaState, _ process: ChildProcess) {
        let tending = state.withLock { $0.tending }
        guard !tending.isRestarting else { return }
        if let divergence = found.divergence {
            let place = found.position.map { "\($0)" } ?? divergence
            guard place != tending.divergedAt else { return fillAnew(process, divergence) }
            logger.notice(
                "restarting a secondary cluster", metadata: ["instance": "\(role.id)", "reason": "\(divergence)"])
            state.withLock { $0.tending.divergedAt = place }
            restartEngine("restarting: \(divergence)")
        } else if let dead = found.dead {
            restartEngine("restarting: \(dead)")
        } else if !found.isReceiving, tending.moved.duration(to: .now) > Self.deafPatience, let said = endOfStreaming()
        {
            fillAnew(process, said)
        }
    }

    /// The line of a PostgreSQL secondary's log which says that it can never replicate again. Nil unless the primary is
    /// reachable, because this may be the last copy.
    func endOfStreaming() -> String? {
        guard isSecondary, engine.settings.engine == .postgres,
            let said = LogFile.tellingLine(of: engine.logFile, from: state.withLock { $0.tending.logBytes }),
            PostgresEngine.endsStreaming(said), let source = engine.settings.replication?.source,
            Ports.isListening(source.port, host: source.host)
        else { return nil }
        return said
    }

    /// - Parameter process: nil if the engine has exited
    func fillAnew(_ process: ChildProcess?, _ said: String) {
        logger.notice(
            "a secondary cluster can no longer replicate", metadata: ["instance": "\(role.id)", "reason": "\(said)"])
        state.withLock { state in
            state.isIncomplete = true
            state.tending.isRestarting = true
            state.reason = "rebuilding from the primary cluster: \(said)"
        }
        process?.signal(SIGKILL)
    }

    func mountAnew(_ process: ChildProcess, _ reason: String) {
        logger.notice("remounting the reader", metadata: ["instance": "\(role.id)", "reason": "\(reason)"])
        state.withLock { state in
            state.tending.isRestarting = true
            state.reason = "remounting: \(reason)"
        }
        process.signal(SIGKILL)
    }

    /// Whether clients may be admitted. False for a reader whose mount has proved dead: it has data that its writer
    /// lacks.
    func mayServe(_ process: ChildProcess) -> Bool {
        let isPrimary = role.part == .writer && engine.settings.replication?.isPrimary == true
        guard isPrimary || role.part == .reader && engine.settings.replication != nil,
            state.withLock({ $0.process === process && $0.phase != .available })
        else { return true }
        let link: any EngineLink
        do { link = try engine.openLink(timeoutMilliseconds: Self.linkMilliseconds) } catch {
            guard (error as? EngineError)?.cause != nil else { return false }
            // Only a client of the writer can mend this. `tend` completes a promotion afterwards.
            if isPrimary { return true }
            state.withLock { $0.reason = "cannot monitor the engine: \(error)" }
            waitUntil(timeout: Self.beatInterval, every: .milliseconds(20)) { process.poll() != nil }
            return false
        }
        defer { link.close() }
        // The engine may have exited before it was promoted.
        if isPrimary { return (try? lead(link)) == true }
        guard let found = try? link.replicaState() else { return false }
        if let reason = found.dead { mountAnew(process, reason) }
        return found.dead == nil
    }

    /// Accepts a mark that the supervisor relays from the writer.
    func take(_ mark: StreamMark) {
        state.withLock { state in
            if state.tending.mark == nil { state.tending.mark = mark }
            if state.phase == .available, let position = state.tending.position, position < mark.position {
                state.tending.missedMarks.insert(mark.position)
            }
        }
    }

    /// Lets blocks be read at a newer point of the volume, once all that led to it has been replayed.
    ///
    /// Returns immediately. The move may block on a hung storage process, and a reader left unmonitored meanwhile would
    /// appear to lag and could not be promoted.
    private func moveReadPoint(reached position: UInt64) {
        let found = state.withLock { state -> (StreamMark, FileID, VolumeDriver)? in
            guard !state.tending.isMoving, let driver = state.driver, let mark = state.tending.mark,
                mark.position <= position
            else { return nil }
            state.tending.mark = nil
            state.tending.isMoving = true
            return (mark, state.tending.files.created(before: mark.checkpoint), driver)
        }
        guard let (mark, created, driver) = found else { return }
        startThread("read-point") { [self] in
            do { try driver.moveReadPoint(to: LSN(mark.vdl), createdBelow: created) } catch {
                logger.info("cannot move the read point", metadata: ["instance": "\(role.id)", "error": "\(error)"])
            }
            state.withLock { $0.tending.isMoving = false }
        }
    }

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

    /// A writer that was slow to attach may have been cut off and replaced meanwhile, and its cluster may even have moved
    /// to another volume. A first attach outbids every other driver, so no epoch would tell it.
    func confirmRole(after attaching: Duration) {
        let limit = Duration.milliseconds(FailoverPolicy.silenceLimitMilliseconds / 2)
        guard role.part == .writer, attaching > limit else { return }
        let text = "waiting for the supervisor to confirm that this is still the writer"
        logger.info("\(text)", metadata: ["instance": "\(role.id)"])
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
        guard role.part == .reader || isSecondary, let lag = state.tending.lag, let at = state.tending.lagAt else {
            return nil
        }
        // If nothing new has arrived for longer than the heartbeat interval, the lag keeps growing.
        let age = at.duration(to: .now)
        let grown = age > Self.beatInterval * 2 ? lag + age : lag
        return Int(grown / .milliseconds(1))
    }

    func watchFacts(_ state: State) -> WatchFacts {
        let isWriter = role.part == .writer
        let alive = isWriter ? state.tending.couldCommit : state.tending.answered
        let silent = state.phase == .available ? alive.map { $0.duration(to: .now) } : nil
        let isSilent = silent.map { $0 > Self.beatInterval * 2 } ?? false
        let facts = isWriter && silent != nil ? state.driver?.status(isBrief: true) : nil
        let answeringFor = state.tending.answering.map { $0.since.duration(to: .now) }
        let deafSince = state.phase == .available ? state.tending.deafSince : nil
        return WatchFacts(
            lost: state.tending.lost, failingMilliseconds: failing(state),
            sinceFailureMilliseconds: state.tending.failures.map { Int($0.last.duration(to: .now) / .milliseconds(1)) },
            silentMilliseconds: silent.map { Int($0 / .milliseconds(1)) },
            answeringNodes: state.tending.answering?.nodes,
            answeringMilliseconds: answeringFor.map { Int($0 / .milliseconds(1)) },
            probedMilliseconds: state.tending.answering.map { Int($0.asked.duration(to: .now) / .milliseconds(1)) },
            commitsWait: hasWaitedLately(isWaiting: facts?.waiting != nil) && isSilent,
            stillMilliseconds: facts.map { Int(stillness($0.vdl) / .milliseconds(1)) },
            deafMilliseconds: deafSince.map { Int($0.duration(to: .now) / .milliseconds(1)) },
            mark: isWriter ? state.tending.mark : nil, isFenced: state.tending.isFenced ? true : nil)
    }

    /// Whether commits have waited for storage in the last few seconds. Between two slow flushes, none does.
    private func hasWaitedLately(isWaiting: Bool) -> Bool {
        state.withLock { state in
            if isWaiting { state.tending.waited = .now }
            return state.tending.waited.map { $0.duration(to: .now) < Self.beatInterval * 3 } ?? false
        }
    }

    /// Whether the instance has failed to start for long enough to warrant a failover.
    var isFailing: Bool { failing(state.withLock { $0 }) ?? 0 >= FailoverPolicy.absenceLimitMilliseconds }

    /// Measured to the last failure, not to now: the current attempt may succeed, or be waiting for storage nodes.
    private func failing(_ state: State) -> Int? {
        guard let (count, first, last) = state.tending.failures, count >= Self.failuresThatCount else { return nil }
        return Int(first.duration(to: last) / .milliseconds(1))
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
