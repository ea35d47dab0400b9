// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Foundation
internal import Glibc
internal import Logging
internal import StorageNode
internal import Synchronization
internal import VolumeDriver
internal import VolumeModel

/// Looking after an engine that accepts connections, as its part in the cluster asks.
///
/// A writer commits something small each second: readers measure their lag by it, and the supervisor sees by it that a
/// commit still goes all the way. A reader is asked how far it is. Both happen in a thread that lives as long as the engine,
/// over a session that it keeps open.
struct Tending {
    /// When the engine answered last: a commit, a state, or an error.
    var answered: ContinuousClock.Instant?
    var lost: String?
    /// How often the instance has failed to come up since it was available, and when first and last.
    var failures: (count: Int, first: ContinuousClock.Instant, last: ContinuousClock.Instant)?
    /// Reader: by its newest answer, and when that was.
    var lag: Duration?
    var lagAt: ContinuousClock.Instant?
    /// Reader: the newest commit that it has replayed, microseconds since 1970 by the writer's clock.
    var replayed: Int64?
    var beats = 0
    /// The same as a position of the log, and when it changed last.
    var position: UInt64?
    var moved = ContinuousClock.now
    /// How long the engine's log was before this engine wrote to it.
    var logBytes: UInt64 = 0
    /// Secondary cluster: where it did not fit to the primary one the last time: a position, or without one the reason.
    var divergedAt: String?
    /// Since when it gets no stream.
    var deafSince: ContinuousClock.Instant?
    /// Writer: the newest; reader: the one that it is to reach before its read point may move.
    var mark: StreamMark?
    /// Reader: whether its read point is on its way.
    var isMoving = false
    var files = ReplayedFiles()
    /// How many storage nodes have answered, and since when that has been a write quorum, or has been none.
    var answering: (nodes: Int, since: ContinuousClock.Instant)?
    /// Writer: whether the volume's log goes on, whatever becomes of the commit that is waited for.
    var progress: LogProgress?
    /// Whom it follows, who follows it, or a setting has changed since the engine was told.
    var hasNews = false
    /// Those that the engine was started with, or has been told since.
    var overrides: [String: String] = [:]
    /// A restart that was asked for is no loss.
    var isRestarting = false
    /// The supervisor has nobody else for the part: the engine may start again.
    var mayGoOn = false

    mutating func takeNews() -> Bool {
        defer { hasNews = false }
        return hasNews
    }

    mutating func reached(_ nodes: Int) {
        let isQuorum = nodes >= Membership.writeQuorum
        let since = answering.flatMap { ($0.nodes >= Membership.writeQuorum) == isQuorum ? $0.since : nil }
        answering = (nodes, since ?? .now)
    }

    mutating func failed() {
        let now = ContinuousClock.now
        failures = ((failures?.count ?? 0) + 1, failures?.first ?? now, now)
    }

    mutating func began() {
        answered = .now
        lost = nil
        failures = nil
        (lag, lagAt, replayed, deafSince, mark, beats, progress) = (nil, nil, nil, nil, nil, 0, nil)
        (position, moved, files) = (nil, .now, ReplayedFiles())
        mayGoOn = false
    }
}

/// Since when a log stands still, by looks at it now and then.
struct LogProgress {
    private var vdl: UInt64
    private var looked: ContinuousClock.Instant
    /// At the latest: it went on at some time between this and the look that saw it.
    private(set) var stillSince: ContinuousClock.Instant

    init(vdl: UInt64, now: ContinuousClock.Instant) {
        self.vdl = vdl
        looked = now
        stillSince = now
    }

    mutating func look(vdl new: UInt64, now: ContinuousClock.Instant) {
        if new != vdl { (vdl, stillSince) = (new, looked) }
        looked = now
    }
}

extension InstanceRunner {
    /// The period of a writer's commits and of a reader's answers.
    static let beatInterval: Duration = .seconds(1)
    /// The engine's longest answer. One that takes longer counts as silent, and is asked again.
    static let linkMilliseconds = 2000
    /// With the newest commit expected, a reader is asked this often.
    private static let pollMicroseconds: UInt32 = 5_000
    /// A reader's next question comes so long before the next commit is due.
    private static let pollLead: Duration = .milliseconds(40)
    /// A reader counts the storage nodes that answer it every so many beats.
    private static let beatsPerCount = 3
    /// How long the engine of a writer with readers stays down for the supervisor to decide; then it starts again.
    private static let verdictPatience: Duration = .seconds(3)
    /// An instance that has failed so often keeps failing; one whose engine ended once may be replaying its log for long.
    private static let failuresThatCount = 3
    /// A reader whose source listens, but that gets no stream, is mounted anew.
    private static let deafPatience: Duration = .seconds(10)
    /// What PostgreSQL says of a stream that there will never be: the log is gone, or was never the primary cluster's.
    private static let hopeless = [
        "has already been removed", "is not in this server's history", "before current recovery point",
        "ahead of the WAL flush position", "is behind recovery timeline",
    ]

    func tend(_ process: ChildProcess) {
        var link: (any EngineLink)?
        // It is told until it has taken it.
        var mustTell = true
        defer {
            link?.close()
            sessions.close(ifUnusedFor: .zero)
        }
        while isOurs(process) {
            let began = ContinuousClock.now
            sessions.close(ifUnusedFor: .seconds(10))
            if state.withLock({ $0.tending.takeNews() }) { mustTell = true }
            do {
                let open = try link ?? engine.openLink(timeoutMilliseconds: Self.linkMilliseconds)
                link = open
                try tellOverrides(open)
                switch role.part {
                // It is not mounted anew when its replication has stopped, so that is started again.
                case .writer where isSecondary: try tendReader(open, process, mustTell: true)
                case .writer: try tendWriter(open, mustTell: mustTell)
                case .reader: try tendReader(open, process, mustTell: mustTell)
                case .mount: return
                }
                mustTell = false
            } catch {
                if !(error is EngineSilence) { state.withLock { $0.tending.answered = .now } }
                logger.log(
                    level: isSecondary ? .info : .debug, "look after the engine",
                    metadata: ["instance": "\(role.id)", "error": "\(error)"])
                link?.close()
                link = nil
                countAnsweringNodes()
            }
            var end = began + Self.beatInterval
            if role.part == .reader || isSecondary, let seen = state.withLock({ $0.tending.lagAt }), seen >= began {
                end = seen + Self.beatInterval - Self.pollLead
            }
            while ContinuousClock.now < end && isOurs(process) && !state.withLock({ $0.tending.hasNews }) {
                usleep(20_000)
            }
        }
    }

    /// One that the engine refuses is in its configuration all the same, for its next start to judge.
    private func tellOverrides(_ link: any EngineLink) throws {
        let engine = self.engine
        for statement in engine.statements(after: state.withLock { $0.tending.overrides }) {
            do { try link.execute(statement) } catch let error as EngineError {
                logger.warning(
                    "the engine refuses a setting", metadata: ["instance": "\(role.id)", "error": "\(error)"])
            }
        }
        state.withLock { $0.tending.overrides = engine.settings.overrides }
    }

    private func isOurs(_ process: ChildProcess) -> Bool {
        state.withLock { $0.process === process && $0.phase == .available && !$0.isStopping }
    }

    /// A writer whose commits do not come through, or a reader, which would have to take its place, asks how many storage
    /// nodes answer it.
    /// - Parameter isOver: opened once that does not matter any more
    func countAnsweringNodes(within milliseconds: Int = 1500, unless isOver: Latch? = nil) {
        guard let driver else { return }
        let count = driver.countAnsweringNodes(milliseconds: milliseconds)
        state.withLock { if isOver?.wait(.zero) != true { $0.tending.reached(count) } }
        onChange()
    }

    /// A writer that waits for storage nodes says how many answer it, for a reader may reach more. They get time: what a takeover has
    /// sent them is flushed first, and slow disks are no reason for another one.
    func countingNodes(_ attach: () throws -> Attachment) throws -> Attachment {
        guard role.part == .writer else { return try attach() }
        let isOver = Latch()
        defer {
            isOver.open()
            // It says nothing of the next attempt, which may come long after.
            state.withLock { $0.tending.answering = nil }
        }
        Thread.detachNewThread { [self] in
            while !isOver.wait(Self.beatInterval) { countAnsweringNodes(within: 5000, unless: isOver) }
        }
        return try attach()
    }

    // MARK: - Writer

    /// Whether an engine that has followed another region's takes writes by now. Waits for a second at most.
    private func lead(_ link: any EngineLink) throws -> Bool {
        let promotion = try link.lead()
        if promotion == .needsRestart { restartEngine("it is restarted: this is the primary cluster now") }
        return promotion == .done
    }

    private func tendWriter(_ link: any EngineLink, mustTell: Bool) throws {
        if mustTell, engine.settings.replication?.isPrimary == true {
            while try !lead(link) {
                guard !state.withLock({ $0.isStopping || $0.tending.isRestarting }) else { return }
                // To replay what is left is no silence.
                state.withLock { $0.tending.answered = .now }
            }
            state.withLock { $0.tending.position = nil }
        }
        if mustTell, let account = engine.settings.replication?.account { try link.admitReaders(account) }
        if mustTell { try link.admitTokens() }
        guard engine.settings.replication?.hasReaders == true else {
            // Nobody measures by it, and an idle cluster's log does not grow.
            return state.withLock { $0.tending.answered = .now }
        }
        // What is durable now was in the volume before the beat is in the stream.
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

    /// The first two parts of a `StreamMark`, noted in their order; nil if readers must not move their read points now.
    private func flushed(_ link: any EngineLink) throws -> (checkpoint: UInt64, vdl: UInt64)? {
        guard let checkpoint = try link.checkpoint(), let driver else { return nil }
        return (checkpoint, driver.status(isBrief: true).vdl)
    }

    // MARK: - Reader

    private func tendReader(_ link: any EngineLink, _ process: ChildProcess, mustTell: Bool) throws {
        if mustTell, let replication = engine.settings.replication { try link.follow(replication) }
        // The writer's next commit is due about now: the moment at which it is seen here tells the lag, to a poll.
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
        // What the volume has of a secondary cluster is where it replays.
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

    /// A cluster that is about to hand over to another region's says only how far its log goes to the end: its successor must have no less.
    private func notePosition(_ found: ReplicaState) {
        let isFollowing = engine.settings.replication?.source != nil
        state.withLock { state in
            let position = isFollowing || found.isAtEnd ? found.position : nil
            if position != state.tending.position { state.tending.moved = .now }
            state.tending.position = position
        }
    }

    private func note(_ found: ReplicaState, isNew: Bool) {
        state.withLock { state in
            state.tending.answered = .now
            state.tending.replayed = found.replayedMicroseconds
            guard let replayed = found.replayedMicroseconds else { return }
            let age = Int64(Date().microseconds) - replayed
            // What is not new may be old because nothing was committed since, for up to a beat.
            if isNew || Duration.microseconds(age) > Self.beatInterval * 2 {
                state.tending.lag = .microseconds(max(0, age))
                state.tending.lagAt = .now
            }
        }
    }

    /// Ends the engine of a mount that cannot follow any more; the next one gets a fresh mount.
    private func judge(_ found: ReplicaState, _ process: ChildProcess) {
        guard role.part == .reader else { return judgeSecondary(found, process) }
        let now = ContinuousClock.now
        let deafSince = state.withLock { state -> ContinuousClock.Instant? in
            if found.isReceiving {
                state.tending.deafSince = nil
            } else if state.tending.deafSince == nil {
                state.tending.deafSince = now
            }
            return state.tending.deafSince
        }
        var reason = found.dead
        if reason == nil, let deafSince, now - deafSince > Self.deafPatience,
            let source = engine.settings.replication?.source, Ports.isListening(source.port, host: source.host)
        {
            reason = "it gets no stream from \(source.host), which listens"
            state.withLock { $0.tending.deafSince = nil }
        }
        if let reason { mountAnew(process, reason) }
    }

    /// A secondary cluster cannot be mounted anew: if it does not fit to the primary one, or that no longer has the log that it needs, it
    /// is copied again. But first the engine is restarted, which ends what its own clients hold and what was a mishap.
    private func judgeSecondary(_ found: ReplicaState, _ process: ChildProcess) {
        let tending = state.withLock { $0.tending }
        guard !tending.isRestarting else { return }
        if let divergence = found.divergence {
            let place = found.position.map { "\($0)" } ?? divergence
            guard place != tending.divergedAt else { return fillAnew(process, divergence) }
            logger.notice(
                "a secondary cluster is restarted", metadata: ["instance": "\(role.id)", "reason": "\(divergence)"])
            state.withLock { $0.tending.divergedAt = place }
            restartEngine("it is restarted: \(divergence)")
        } else if let dead = found.dead {
            restartEngine("it is restarted: \(dead)")
        } else if tending.moved.duration(to: .now) > Self.deafPatience,
            let said = tellingLine(of: engine.logFile, from: tending.logBytes),
            Self.hopeless.contains(where: said.contains), let source = engine.settings.replication?.source,
            Ports.isListening(source.port, host: source.host)
        {
            // Not while the primary cluster is away: anybody can get such words into the log, and this may be the last copy.
            fillAnew(process, said)
        }
    }

    private func fillAnew(_ process: ChildProcess, _ said: String) {
        logger.notice(
            "a secondary cluster cannot follow any more", metadata: ["instance": "\(role.id)", "reason": "\(said)"])
        state.withLock { state in
            state.isIncomplete = true
            state.tending.isRestarting = true
            state.reason = "it is filled anew: \(said)"
        }
        process.signal(SIGKILL)
    }

    private func mountAnew(_ process: ChildProcess, _ reason: String) {
        logger.notice("the reader is mounted anew", metadata: ["instance": "\(role.id)", "reason": "\(reason)"])
        state.withLock { state in
            state.tending.isRestarting = true
            state.reason = "it is mounted anew: \(reason)"
        }
        process.signal(SIGKILL)
    }

    /// Whether clients may be let in: not into a reader whose mount has proved dead, for it has what its writer has not.
    func mayServe(_ process: ChildProcess) -> Bool {
        let isPrimary = role.part == .writer && engine.settings.replication?.isPrimary == true
        guard isPrimary || role.part == .reader && engine.settings.replication != nil,
            state.withLock({ $0.process === process && $0.phase != .available })
        else { return true }
        guard let link = try? engine.openLink(timeoutMilliseconds: Self.linkMilliseconds) else { return false }
        defer { link.close() }
        // It may have ended before it was promoted.
        if isPrimary { return (try? lead(link)) == true }
        guard let found = try? link.replicaState() else { return false }
        if let reason = found.dead { mountAnew(process, reason) }
        return found.dead == nil
    }

    /// What the supervisor has heard from the writer.
    func take(_ mark: StreamMark) {
        state.withLock { if $0.tending.mark == nil { $0.tending.mark = mark } }
    }

    /// Lets blocks be read at a newer point of the volume, once all that led to it has been replayed.
    ///
    /// Returns at once: a storage process that hangs is waited for, and a reader that nobody looks after meanwhile would seem to be
    /// behind, and could not be promoted.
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
        Thread.detachNewThread { [self] in
            do { try driver.moveReadPoint(to: LSN(mark.vdl), createdBelow: created) } catch {
                logger.info("move the read point", metadata: ["instance": "\(role.id)", "error": "\(error)"])
            }
            state.withLock { $0.tending.isMoving = false }
        }
    }

    // MARK: - Loss

    /// Notes that an engine that clients were let into is gone, though nobody asked for it.
    func lose(_ reason: String) {
        state.withLock { state in
            // A volume that is given up is of no use to a successor either.
            guard !state.isStopping, !state.isIncomplete, state.tending.answered != nil else { return }
            state.tending.lost = state.tending.lost ?? reason
        }
        onChange()
    }

    /// Gives the supervisor time to have another instance become the writer. It says so by stopping this one, and that
    /// there is no other by giving it its settings again.
    ///
    /// - Parameter isFenced: whether another one has the volume by now. To take that back takes the supervisor's word, which may be cut off
    ///   from this machine for long
    func awaitVerdict(isFenced: Bool = false) {
        // One that has never served is not known to be lost, and would be told nothing.
        guard role.part == .writer, !isFenced || state.withLock({ $0.tending.answered != nil }) else { return }
        let end = ContinuousClock.now + Self.verdictPatience
        while isFenced || ContinuousClock.now < end, engine.settings.replication?.hasReaders == true, !isStopping,
            !state.withLock({ $0.tending.mayGoOn })
        {
            usleep(5_000)
        }
    }

    // MARK: - Facts

    /// How many use the engine now, besides the region.
    func countUsers() throws -> Int {
        guard let replication = engine.settings.replication else {
            throw RegionError("MySQL's server does not say who uses it", remedy: "use MariaDB or PostgreSQL")
        }
        let link = try engine.openLink(timeoutMilliseconds: Self.linkMilliseconds)
        defer { link.close() }
        return try link.users(besides: replication.account)
    }

    func lag(_ state: State) -> Int? {
        guard role.part == .reader || isSecondary, let lag = state.tending.lag, let at = state.tending.lagAt else {
            return nil
        }
        // Nothing new for longer than commits are apart: it is further behind each moment.
        let age = at.duration(to: .now)
        let grown = age > Self.beatInterval * 2 ? lag + age : lag
        return Int(grown / .milliseconds(1))
    }

    func watchFacts(_ state: State) -> WatchFacts {
        let silent = state.phase == .available ? state.tending.answered.map { $0.duration(to: .now) } : nil
        let isSilent = silent.map { $0 > Self.beatInterval * 2 } ?? false
        let isWriter = role.part == .writer
        let facts = isWriter && silent != nil ? state.driver?.status(isBrief: true) : nil
        let answeringFor = state.tending.answering.map { $0.since.duration(to: .now) }
        return WatchFacts(
            lost: state.tending.lost, failingMilliseconds: failing(state),
            sinceFailureMilliseconds: state.tending.failures.map { Int($0.last.duration(to: .now) / .milliseconds(1)) },
            silentMilliseconds: silent.map { Int($0 / .milliseconds(1)) },
            answeringNodes: state.tending.answering?.nodes,
            answeringMilliseconds: answeringFor.map { Int($0 / .milliseconds(1)) },
            commitsWait: isSilent && facts?.waiting != nil,
            stillMilliseconds: facts.map { Int(stillness($0.vdl) / .milliseconds(1)) },
            mark: isWriter ? state.tending.mark : nil)
    }

    /// Whether it has failed to come up for so long that another one would take its place.
    var isFailing: Bool { failing(state.withLock { $0 }) ?? 0 >= FailoverPolicy.absenceLimitMilliseconds }

    /// Not until now: what it does at the moment may succeed, or wait for storage nodes.
    private func failing(_ state: State) -> Int? {
        guard let (count, first, last) = state.tending.failures, count >= Self.failuresThatCount else { return nil }
        return Int(first.duration(to: last) / .milliseconds(1))
    }

    /// For how long the log has stood still, now that it has been seen to end there.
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
