// SPDX-License-Identifier: Apache-2.0

/// The instance's own session with its MariaDB.
///
/// **Where a reader starts.** Its files are a prefix of the writer's log, and crash recovery makes binlog and tables agree:
/// a transaction that is complete in the binlog is committed, one that is not is undone. So `gtid_binlog_pos` after recovery
/// names exactly the transactions that the reader has, and replication goes on after it. What recovery cannot make agree
/// (accounts, XA, DDL and tables without transactions in mid-statement) is kept out by `MariaHold`.
///
/// What that does not keep out is noticed. An ALTER TABLE that copies is not waited for by the hold, and if it has only the
/// renaming left, recovery does that and logs it: then the reader's own server id is in its binlog. And what was done already fails
/// when it is done again. Such a mount is dead, and a fresh one takes its place.
///
/// **When the writer has started again.** MariaDB logs an `XA PREPARE`, and sends it, before InnoDB has it. A writer that ends
/// between the two leaves a transaction that only its readers know. Nobody will ever finish it there, and replay would wait for
/// its locks. So a reader that holds anything prepared when it comes to the start of a writer is mounted anew.
final class MariaLink: EngineLink {
    /// Of a row of the process list: whether it is neither the server's own nor the instance's.
    static let isClient = """
        command <> 'Daemon' AND user <> 'system user' \
        AND NOT (user IN ('\(MariaAccounts.watcher)', '\(MariaReplication.link)') AND host = 'localhost')
        """

    private let session: MariaSession
    private let replication: MariaReplication
    /// Who vouches for the writer: see `MariaReplication.following`.
    private let authority: String?
    /// Reader: the newest start of a writer that it has replayed.
    private var writerStart: String?
    private var secondary: MariaSecondary

    init(_ session: MariaSession, _ settings: ReplicationSettings, authority: String?) {
        self.session = session
        replication = MariaReplication(settings: settings)
        self.authority = authority
        secondary = MariaSecondary(session, authority: authority)
    }

    func execute(_ statement: String) throws { try session.run(statement) }

    /// The server has made the account at its start (`MariaReplication`).
    func admitReaders(_ account: ReplicationAccount) throws {}

    /// Accounts name the plugin.
    func admitTokens() throws {}

    func checkpoint() throws -> UInt64? { nil }

    func beat() throws -> UInt64? {
        try session.run(
            "UPDATE \(MariaReplication.heartbeat) SET at = \(MariaReplication.now) WHERE id = \(MariaReplication.beatRow)"
        )
        // A reader's pages are its own: what the volume has later is of no use to it.
        return nil
    }

    /// Recovery is bounded by the size of the redo log.
    func settle() throws {}

    func lead() throws -> Promotion { try secondary.lead() }

    func follow(_ settings: ReplicationSettings) throws {
        guard let source = settings.source else { return }
        guard settings.isReader else { return try secondary.follow(source) }
        if let now = try session.progress() {
            if now.isAt(source), now.isApplying, now.isReceiving || now.isTrying { return }
            // The SQL thread ends with the transaction that it is in. What it has not come to is sent again by the source.
            try session.run("STOP SLAVE")
        } else if try problemOfRecovery() != nil {
            // `replicaState` says so.
            return
        }
        if writerStart == nil { writerStart = try heartbeat().start }
        try session.run(MariaReplication.following(source, as: settings.account, authority: authority))
        try session.run("START SLAVE")
    }

    func replicaState() throws -> ReplicaState {
        let now = try session.progress()
        let (beat, start) = try heartbeat()
        var state = ReplicaState(
            replayedMicroseconds: beat == 0 ? nil : beat, isReceiving: now?.isReceiving ?? false, dead: nil)
        if replication.settings.isReader {
            state.dead = try now.map { try $0.failure ?? problemOfChange(to: start) } ?? problemOfRecovery()
            if state.dead == nil, now?.isApplying == false { state.dead = "somebody has ended its replay" }
        } else {
            try secondary.judge(&state, now, start: start)
        }
        return state
    }

    func users(besides readers: ReplicationAccount) throws -> Int {
        let row = try session.run(
            """
            SELECT COUNT(*) AS users FROM information_schema.processlist
            WHERE \(Self.isClient) AND user <> \(MariaAccounts.literal(readers.user))
            """
        ).first
        guard let count = row?["users"].flatMap({ Int($0) }) else {
            throw EngineSilence("MariaDB does not say who uses it")
        }
        return count
    }

    /// MariaDB has wait events in its performance schema alone, which is off: a thread's state stands for them
    /// (mariadb.com/kb/en/general-thread-states). That does not show a wait for a row, which InnoDB's transactions do.
    func activeSessions() throws -> [ActiveSession] {
        try session.run(
            """
            SELECT user, SUBSTRING_INDEX(host, ':', 1) AS address, db,
                LEFT(info, \(ActiveSession.statementBytesMax)) AS statement,
                IF(trx_state = 'LOCK WAIT', 'Waiting for row lock', state) AS doing
            FROM information_schema.processlist LEFT JOIN information_schema.innodb_trx ON trx_mysql_thread_id = id
            WHERE command IN ('Query', 'Execute') AND \(Self.isClient)
            """
        ).map { row in
            let state = row["doing"] ?? ""
            var session = ActiveSession(wait: Self.waitType(of: state).map { (type: $0, name: state) })
            (session.user, session.host, session.database) = (row["user"] ?? "", row["address"] ?? "", row["db"] ?? "")
            session.setStatement(row["statement"] ?? "", of: .mariadb)
            return session
        }
    }

    /// By PostgreSQL's names; nil: it is no wait.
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

    private func heartbeat() throws -> (beat: Int64?, start: String?) {
        let rows = try session.run("SELECT id, at FROM \(MariaReplication.heartbeat)")
        func at(_ id: Int) -> String? { rows.first { $0["id"] == "\(id)" }?["at"] }
        return (at(MariaReplication.beatRow).flatMap { Int64($0) }, at(MariaReplication.startRow))
    }

    private func problemOfChange(to start: String?) throws -> String? {
        guard start != writerStart else { return nil }
        if writerStart != nil, try !session.prepared().isEmpty {
            return "the writer started again, and may not know what is prepared here"
        }
        writerStart = start
        return nil
    }

    /// What recovery put into the binlog is in no other server's.
    private func problemOfRecovery() throws -> String? {
        let position = try session.position("gtid_binlog_pos")
        guard position.ends(with: replication.serverID) else { return nil }
        return "the mount's recovery completed a statement that the writer had not: \(position)"
    }
}
