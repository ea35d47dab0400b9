// SPDX-License-Identifier: Apache-2.0

/// The instance's own session with its MariaDB.
///
/// **Where a reader starts.** Its files are a prefix of the writer's log, and crash recovery makes binlog and tables
/// agree: a transaction that is complete in the binlog is committed, one that is not is undone. So `gtid_binlog_pos`
/// after recovery names exactly the transactions that the reader has, and replication resumes after it. What recovery
/// cannot reconcile (accounts, XA, DDL and non-transactional tables in mid-statement) is kept out by `MariaHold`.
///
/// Cases that escape the hold are detected. The hold does not wait for a copying ALTER TABLE. If only the rename is
/// left, recovery performs and logs it, which puts the reader's own server id in its binlog. A change that was already
/// applied fails when it is replayed. Such a mount is dead, and a fresh one takes its place.
///
/// **When the writer has restarted.** MariaDB logs an `XA PREPARE`, and sends it, before InnoDB has it. A writer that
/// dies between the two leaves a transaction that only its readers know. It will never be resolved there, and replay
/// would wait for its locks. So a reader that holds a prepared transaction when it replays a writer's start is
/// remounted.
///
/// **After `RESET MASTER`.** GTIDs are reused, so a replica could resume in the new history and skip transactions. The
/// writer therefore moves a row of the heartbeat without logging it. No older replica can replay a later heartbeat.
final class MariaLink: EngineLink {
    /// A condition on the process list that excludes the server's and the instance's own sessions.
    static let isClient = """
        command <> 'Daemon' AND user <> 'system user' \
        AND NOT (user IN ('\(MariaAccounts.watcher)', '\(MariaReplication.link)') AND host = 'localhost')
        """

    private let session: MariaSession
    private let replication: MariaReplication
    /// The path of the writer's CA certificate: see `MariaReplication.following`.
    private let authority: String?
    /// Reader: the time of the latest writer start that has been replayed; empty if none was logged.
    private var writerStart: String?
    /// The latest heartbeat that has been replayed, when to look for a cause if no other follows, and how many looks in
    /// a row have found one.
    private var replayed: (beat: Int64?, due: ContinuousClock.Instant, sightings: Int)?
    /// How long replay may stand still. Aurora restarts a reader that is this far behind.
    private static let stallPatience = Duration.seconds(60)
    /// Replay may have stood still for another reason, and then meet a lock that is held only briefly.
    private static let sightingsMin = 3
    /// Reader: replay did not stop in time. The session still awaits that answer, so it cannot be used.
    private var isStuck = false
    private var secondary: MariaSecondary

    init(_ session: MariaSession, _ settings: ReplicationSettings, authority: String?) {
        self.session = session
        replication = MariaReplication(settings: settings)
        self.authority = authority
        secondary = MariaSecondary(session, authority: authority)
    }

    func execute(_ statement: String) throws { try session.run(statement) }

    /// The server creates the account at startup (`MariaReplication`).
    func admitReaders(_ account: ReplicationAccount) throws {}

    /// Nothing to do: each account names the authentication plugin itself.
    func admitTokens() throws {}

    func checkpoint() throws -> UInt64? { nil }

    func beat() throws -> UInt64? {
        let table = MariaReplication.heartbeat
        do {
            let beat = "UPDATE \(table) SET at = \(MariaReplication.now) WHERE id <> \(MariaReplication.startRow)"
            if try isHistoryNew() { try beginHistory(with: beat) } else { try session.run(beat) }
        } catch let error as EngineError {
            // A lock timeout shows that the engine responds, unless the row is held by a heartbeat that cannot commit.
            let earlier = try session.run(
                """
                SELECT id FROM information_schema.processlist
                WHERE NOT (\(Self.isClient)) AND info RLIKE '^(UPDATE|INSERT INTO) \(table) '
                """)
            guard earlier.isEmpty else { throw EngineSilence("an earlier heartbeat has not committed") }
            throw error
        }
        // A reader's pages differ from the writer's, so it cannot use later states of the volume.
        return nil
    }

    /// The binlog's state keeps a GTID for every server id, through crashes and purges, until the binlog is reset.
    private func isHistoryNew() throws -> Bool {
        let mark = "-\(MariaReplication.historyServerID)-"
        return try !session.run("SELECT 1 FROM DUAL WHERE @@log_bin AND INSTR(@@gtid_binlog_state, '\(mark)') = 0")
            .isEmpty
    }

    /// The first history only adds the row, which replicas can replay. After an error the session is closed, so its
    /// settings do not linger.
    private func beginHistory(with beat: String) throws {
        let table = MariaReplication.heartbeat
        let (first, last) = (MariaReplication.historyRows.lowerBound, MariaReplication.historyRows.upperBound)
        if try session.run("SELECT id FROM \(table) WHERE id >= \(first)").isEmpty {
            try session.run("SET SESSION server_id = \(MariaReplication.historyServerID)")
            try session.run("INSERT INTO \(table) VALUES (\(first), 0)")
        } else {
            try session.run("SET SESSION sql_log_bin = 0")
            try session.run("UPDATE \(table) SET id = IF(id = \(last), \(first), id + 1) WHERE id >= \(first)")
            // A stream may still be waiting at its old offset in a file whose name was reused.
            try secondary.endSessions("command = 'Binlog Dump'")
            try session.run("SET SESSION sql_log_bin = 1, server_id = \(MariaReplication.historyServerID)")
        }
        try session.run(beat)
        try session.run("SET SESSION server_id = @@GLOBAL.server_id")
    }

    /// Recovery is bounded by the size of the redo log.
    func settle() throws {}

    func lead(_ replication: ReplicationSettings) throws -> Promotion { try secondary.lead() }

    func follow(_ settings: ReplicationSettings) throws {
        guard let source = settings.source else { return }
        guard settings.isReader else { return try secondary.follow(source) }
        if let now = try session.progress() {
            if now.isAt(source), now.isApplying, now.isReceiving || now.isTrying { return }
            // Replay stops after its current transactions, which a client's lock could delay indefinitely. The source
            // resends whatever was not yet applied.
            for id in try blockedWorkers() { _ = try? session.run("KILL \(id)") }
            do { if now.isApplying { try session.run("STOP SLAVE SQL_THREAD") } } catch is EngineSilence {
                isStuck = true
                return
            }
            // The I/O thread may be slow to give up on a lost writer. That is retried, and needs no remount.
            try session.run("STOP SLAVE")
        } else if try problemOfRecovery() != nil {
            // `replicaState` reports the problem.
            return
        }
        if writerStart == nil { writerStart = try heartbeat().start ?? "" }
        try session.run(MariaReplication.following(source, as: settings.account, authority: authority))
        try session.run("START SLAVE")
    }

    func lostDatabase() -> String? { nil }

    func replicaState() throws -> ReplicaState {
        if isStuck {
            return ReplicaState(
                replayedMicroseconds: nil, isReceiving: false, dead: "replay is too busy to switch to the new writer")
        }
        let now = try session.progress()
        let (beat, start, resets) = try heartbeat()
        var state = ReplicaState(
            replayedMicroseconds: beat == 0 ? nil : beat, isReceiving: now?.isReceiving ?? false, dead: nil)
        state.isHeldBack = now?.isSourceFull == true
        state.backlogBytes = now?.backlogBytes ?? 0
        if replication.settings.isReader {
            state.dead = try now.map { try $0.failure ?? problemOfChange(to: start ?? "") } ?? problemOfRecovery()
            if state.dead == nil, now?.isApplying == false { state.dead = "replay was stopped manually" }
            if state.dead == nil, let now, try isStalled(at: beat, while: { try hasBacklog(now) }) {
                state.dead = "replay is held up by a client's lock or a long statement"
            }
        } else {
            try secondary.judge(&state, now, start: start)
            // A switchover compares positions, so those before and after a reset must differ. If no heartbeat has
            // counted the last reset, the end of the log is unknown.
            state.position = state.position.map { $0 &+ (resets << 56) }
            if state.isAtEnd, try isHistoryNew() { state.isAtEnd = false }
            // Unlike a reader it is not restarted, because its relay log may have the last copy of some commits.
            if try isStalled(at: beat, while: isBlockedByClient) {
                try secondary.endSessions(Self.isClient(besides: replication.settings.account))
            }
        }
        return state
    }

    /// Whether something has arrived that is not replayed yet.
    private func hasBacklog(_ now: MariaProgress) throws -> Bool {
        try session.run("SELECT MASTER_GTID_WAIT('\(now.received)', 0) AS result").first?["result"] == "-1"
    }

    /// Whether replay has stood still for too long, and a cause has been seen several times in a row.
    private func isStalled(at beat: Int64?, while hasCause: () throws -> Bool) throws -> Bool {
        if replayed == nil || replayed?.beat != beat { replayed = (beat, .now + Self.stallPatience, 0) }
        guard let replayed, replayed.due < .now else { return false }
        // InnoDB refreshes its transaction list only if nobody has read it for 0.1 s.
        let sightings = try hasCause() ? replayed.sightings + 1 : 0
        self.replayed = (beat, .now + .seconds(1), sightings)
        return sightings >= Self.sightingsMin
    }

    /// The ids of the replay threads that are waiting for a lock.
    private func blockedWorkers() throws -> [String] {
        try session.run(
            """
            SELECT id
            FROM information_schema.processlist LEFT JOIN information_schema.innodb_trx ON trx_mysql_thread_id = id
            WHERE user = 'system user' AND (state LIKE 'Waiting for % lock' OR trx_state = 'LOCK WAIT')
            """
        ).compactMap { $0["id"] }
    }

    /// Whether replay waits for a lock that a client may hold. A rollback after a crash has no client.
    private func isBlockedByClient() throws -> Bool {
        let orphanWaiters = "SELECT id FROM information_schema.processlist WHERE \(MariaSecondary.isOrphanWaiter)"
        return try !blockedWorkers().isEmpty && session.run(orphanWaiters).isEmpty
    }

    private static func isClient(besides readers: ReplicationAccount) -> String {
        "\(isClient) AND user <> \(MariaAccounts.literal(readers.user))"
    }

    func users(besides readers: ReplicationAccount) throws -> Int {
        let row = try session.run(
            "SELECT COUNT(*) AS users FROM information_schema.processlist WHERE \(Self.isClient(besides: readers))"
        ).first
        guard let count = row?["users"].flatMap({ Int($0) }) else {
            throw EngineSilence("MariaDB did not report its session count")
        }
        return count
    }

    /// MariaDB has wait events only in its performance schema, which is off, so thread states are used instead
    /// (mariadb.com/kb/en/general-thread-states). Row lock waits do not appear there, and come from InnoDB's
    /// transaction list.
    func activeSessions() throws -> [ActiveSession] {
        try session.run(
            """
            SELECT user, SUBSTRING_INDEX(host, ':', 1) AS address, db,
                LEFT(info, \(ActiveSession.statementBytesMax)) AS statement,
                IF(trx_state = 'LOCK WAIT', 'Waiting for row lock', state) AS doing
            FROM information_schema.processlist LEFT JOIN information_schema.innodb_trx ON trx_mysql_thread_id = id
            WHERE command IN ('Query', 'Execute', 'Bulk_execute', 'Prepare', 'Fetch') AND \(Self.isClient)
            """
        ).map { row in
            let state = row["doing"] ?? ""
            var session = ActiveSession(wait: Self.waitType(of: state).map { (type: $0, name: state) })
            (session.user, session.host, session.database) = (row["user"] ?? "", row["address"] ?? "", row["db"] ?? "")
            session.setStatement(row["statement"] ?? "", of: .mariadb)
            return session
        }
    }

    /// Maps a thread state to a PostgreSQL wait type; nil if the thread is not waiting.
    private static func waitType(of state: String) -> String? {
        switch state.lowercased() {
        case "commit": "IO"
        case "user sleep": "Timeout"
        case "writing to net", "reading from net": "Client"
        case let other where other.hasSuffix(" lock"): "Lock"
        case let other: other.hasPrefix("waiting") ? "IPC" : nil
        }
    }

    func close() { session.leave() }

    /// `resets` is how far the history's row has moved from its first id.
    private func heartbeat() throws -> (beat: Int64?, start: String?, resets: UInt64) {
        let rows = try session.run("SELECT id, at FROM \(MariaReplication.heartbeat)")
        func at(_ id: Int) -> String? { rows.first { $0["id"] == "\(id)" }?["at"] }
        let ids = MariaReplication.historyRows
        let history = rows.compactMap { Int($0["id"] ?? "") }.first { ids.contains($0) } ?? ids.lowerBound
        let beat = at(MariaReplication.beatRow).flatMap { Int64($0) }
        return (beat, at(MariaReplication.startRow), UInt64(history - ids.lowerBound))
    }

    private func problemOfChange(to start: String) throws -> String? {
        guard start != writerStart else { return nil }
        if writerStart != nil, try !session.prepared().isEmpty {
            return "the writer restarted and may not have the transactions prepared on this reader"
        }
        writerStart = start
        return nil
    }

    /// Anything that recovery wrote to the binlog exists on no other server.
    private func problemOfRecovery() throws -> String? {
        let position = try session.position("gtid_binlog_pos")
        guard position.ends(with: replication.serverID) else { return nil }
        return "the mount's recovery completed a statement that the writer had not: \(position)"
    }
}
