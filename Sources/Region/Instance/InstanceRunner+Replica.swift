// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Foundation
internal import Logging
internal import Synchronization
internal import Threads
internal import VolumeDriver
internal import VolumeModel

/// Tending an engine that replays another's log: a reader, or the writer of a secondary cluster.
extension InstanceRunner {
    /// How often a reader is polled while a heartbeat is expected.
    private static let pollMicroseconds: UInt32 = 5_000
    /// Polling of a reader starts this long before the next heartbeat is due.
    static let pollLead: Duration = .milliseconds(40)
    /// The number of heartbeats between a reader's counts of responding storage nodes.
    private static let beatsPerCount = 3
    /// A reader is remounted if it gets no stream for this long although its source is listening.
    private static let deafPatience: Duration = .seconds(10)
    /// A reader is remounted if its replay stands still during this many marks, which come ten seconds apart. They are
    /// counted instead of seconds, because replay also stands still while the writer cannot commit.
    private static let missedMarksMax = 4

    /// The writer of a secondary cluster, which replicates like a reader.
    func tendSecondary(_ link: any EngineLink, _ process: ChildProcess) throws {
        // It is not remounted when its replication stops, so replication is restarted here.
        try tendReader(link, process, mustTell: true)
        if let name = try link.lostDatabase(), isSourceReachable {
            return fillAnew(process, "its recovery has lost the files of the database \(name.debugDescription)")
        }
        // It commits no heartbeat, and goes on answering while it is cut off from storage.
        if storageStall != nil { return countAnsweringNodes() }
        state.withLock { $0.tending.answering = nil }
    }

    func tendReader(_ link: any EngineLink, _ process: ChildProcess, mustTell: Bool) throws {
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
            let waited = began.elapsed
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
            guard let replayed = found.replayedMicroseconds else { return }
            let age = Int64(Date().microseconds) - replayed
            // An unchanged timestamp may just mean that nothing was committed, for up to one heartbeat.
            if isNew || Duration.microseconds(age) > Self.beatInterval * 2 {
                state.tending.lag = (.microseconds(max(0, age)), .now)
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
            return state.tending.cutOffSince.map { max($0, state.tending.following.since) }
        }
        var reason = found.dead ?? overgrowth(found)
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

    /// What fills the disk and can only be freed by a fresh mount; nil if nothing does.
    private func overgrowth(_ found: ReplicaState) -> String? {
        if driver?.isOvergrown == true { return "its changed pages fill the disk" }
        return DiskRoom(role.directory)?.isFilled(by: found.backlogBytes) == true
            ? "the log that it has yet to replay fills the disk" : nil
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
                "restarting a secondary cluster", metadata: ["reason": "\(divergence)"])
            state.withLock { $0.tending.divergedAt = place }
            restartEngine("restarting: \(divergence)")
        } else if let dead = found.dead {
            restartEngine("restarting: \(dead)")
        } else if !found.isReceiving, tending.moved.elapsed > Self.deafPatience, let said = endOfStreaming() {
            fillAnew(process, said)
        }
    }

    /// Called every few seconds until the engine serves. A PostgreSQL standby waits for the end of every transaction
    /// with more than 64 subtransactions, and cannot be asked anything meanwhile:
    /// postgresql.org/docs/15/hot-standby.html#HOT-STANDBY-CAVEATS
    func tendStarting(_ process: ChildProcess) {
        guard engine.settings.replication?.isReplica == true else { return }
        if let said = endOfStreaming() {
            // Only a complaint that recurs counts. Other lines, such as refused logins, may hide it at times.
            let logBytes = LogFile.size(of: engine.logFile)
            let first = state.withLock { state in
                let first = state.tending.deafSince ?? .now
                (state.tending.deafSince, state.tending.logBytes) = (first, logBytes)
                return first
            }
            if first.elapsed > Self.deafPatience {
                return role.part == .reader ? mountAnew(process, said) : fillAnew(process, said)
            }
        }
        // It may have to replace the writer that it waits for. The count must not delay noticing that it serves.
        if role.part == .reader { startThread("nodes") { [self] in countAnsweringNodes() } }
    }

    /// The line of a PostgreSQL standby's log which says that it can never replicate again. Nil unless its source is
    /// reachable, because this may be the last copy.
    func endOfStreaming() -> String? {
        guard engine.settings.engine == .postgres,
            let said = PostgresEngine.endOfStreaming(in: engine.logFile, from: state.withLock { $0.tending.logBytes }),
            isSourceReachable
        else { return nil }
        return said
    }

    private var isSourceReachable: Bool {
        engine.settings.replication?.source.map { Ports.isListening($0.port, host: $0.host) } ?? false
    }

    /// - Parameter process: nil if the engine has exited
    func fillAnew(_ process: ChildProcess?, _ said: String) {
        logger.notice(
            "a secondary cluster can no longer replicate", metadata: ["reason": "\(said)"])
        state.withLock { state in
            state.isIncomplete = true
            state.tending.isRestarting = true
            state.reason = "rebuilding from the primary cluster: \(said)"
        }
        process?.signal(SIGKILL)
    }

    func mountAnew(_ process: ChildProcess, _ reason: String) {
        logger.notice("remounting the reader", metadata: ["reason": "\(reason)"])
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
                logger.info("cannot move the read point", metadata: ["error": "\(error)"])
            }
            state.withLock { $0.tending.isMoving = false }
        }
    }
}
