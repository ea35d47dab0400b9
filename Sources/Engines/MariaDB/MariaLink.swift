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
///
/// **A secondary cluster** starts as a reader does, from its own binlog. But its files are no mount, and may be the only ones that are
/// left: what stops its replication is tried again, and is held against it only while the primary cluster answers.
final class MariaLink: EngineLink {
    /// Of a row of the process list: whether it is one of the instance's own sessions.
    private static let isOwn =
        "(user IN ('\(MariaAccounts.watcher)', '\(MariaReplication.link)') AND host = 'localhost')"

    private let session: MariaSession
    private let replication: MariaReplication
    /// Who vouches for the writer: see `MariaReplication.following`.
    private let authority: String?
    /// Reader: the newest start of a writer that it has replayed.
    private var writerStart: String?
    /// What the server replicates from, as far as this session knows.
    private var followed: ReplicationSource?
    /// A secondary cluster's, since this session or the writer began.
    private var search = OrphanSearch()

    init(_ session: MariaSession, _ settings: ReplicationSettings, authority: String?) {
        self.session = session
        replication = MariaReplication(settings: settings)
        self.authority = authority
    }

    /// The server has made the account at its start (`MariaReplication`): a session that could would have to be almighty.
    func admitReaders(_ account: ReplicationAccount) throws {}

    /// Accounts name the plugin.
    func admitTokens() throws {}

    func beat() throws -> UInt64? {
        try session.run(
            "UPDATE \(MariaReplication.heartbeat) SET at = \(MariaReplication.now) WHERE id = \(MariaReplication.beatRow)"
        )
        // A reader's pages are its own: what the volume has later is of no use to it.
        return nil
    }

    /// Recovery is bounded by the size of the redo log, and a session that could flush pages would have to be almighty.
    func settle() throws {}

    /// The server's part is in its settings, so what is left to do here is to apply what has arrived.
    func lead() throws -> Promotion {
        if ["0", "OFF"].contains(try Self.variable("read_only", in: session)) { return .done }
        guard try progress() != nil else { return .needsRestart }
        try session.run("STOP SLAVE IO_THREAD")
        guard let now = try progress(), now.isApplying else { return .needsRestart }
        let wait = "SELECT MASTER_GTID_WAIT(\(MariaAccounts.literal(now.received)), 1) AS result"
        return try session.run(wait).first?["result"] == "0" ? .needsRestart : .pending
    }

    func follow(_ settings: ReplicationSettings) throws {
        guard let source = settings.source, search.orphan == nil else { return }
        defer { followed = source }
        if let now = try progress() {
            // Another region's may have another password or certificate by now.
            let isTrying = now.isTrying && (settings.isReader || source == followed)
            if now.isAt(source), now.isApplying, now.isReceiving || isTrying { return }
            // The SQL thread ends with the transaction that it is in. What it has not come to is sent again by the source.
            try session.run("STOP SLAVE")
        } else if settings.isReader, try problemOfRecovery() != nil {
            // `replicaState` says so.
            return
        }
        if writerStart == nil { writerStart = try heartbeat().start }
        try session.run(
            MariaReplication.following(source, as: source.account ?? settings.account, authority: authority))
        try session.run("START SLAVE")
    }

    func replicaState() throws -> ReplicaState {
        let now = try progress()
        let (beat, start) = try heartbeat()
        var state = ReplicaState(
            replayedMicroseconds: beat == 0 ? nil : beat, isReceiving: now?.isReceiving ?? false, dead: nil)
        if replication.settings.isReader {
            state.dead = try now.map { try $0.failure ?? problemOfChange(to: start) } ?? problemOfRecovery()
        } else {
            // Unlike the binlog's, this one moves once a transaction is durable.
            let position = MariaReplication.position(of: try Self.variable("gtid_slave_pos", in: session))
            (state.position, state.isAtEnd) = (position, now == nil)
            state.divergence = try now?.divergence ?? (state.isReceiving ? orphan(at: position, start) : nil)
        }
        return state
    }

    func users(besides readers: ReplicationAccount) throws -> Int {
        let row = try session.run(
            """
            SELECT COUNT(*) AS users FROM information_schema.processlist
            WHERE command <> 'Daemon' AND user NOT IN ('system user', \(MariaAccounts.literal(readers.user)))
                AND NOT \(Self.isOwn)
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
            WHERE command IN ('Query', 'Execute') AND user <> 'system user' AND NOT \(Self.isOwn)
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
        if writerStart != nil, try !Self.prepared(in: session).isEmpty {
            return "the writer started again, and may not know what is prepared here"
        }
        writerStart = start
        return nil
    }

    /// Replay is stopped for one: a cluster that has it is not to catch up and take over.
    private func orphan(at position: UInt64, _ start: String?) throws -> String? {
        if start != writerStart { (writerStart, search) = (start, OrphanSearch()) }
        try search.step(at: position, own: { try Self.prepared(in: session) }, ask: { try? askSource() })
        guard let orphan = search.orphan else { return nil }
        try session.run("STOP SLAVE SQL_THREAD")
        return "the XA transaction \(orphan) is prepared here, and not in the primary cluster"
    }

    private func askSource() throws -> OrphanSearch.Answer? {
        guard let followed, let account = followed.account else { return nil }
        let source = try MariaSession(
            .remote(followed.host, port: followed.port, authority: authority), user: account.user,
            password: account.password, timeoutMilliseconds: 1000)
        defer { source.leave() }
        let prepared = try Self.prepared(in: source)
        return (prepared, MariaReplication.position(of: try Self.variable("gtid_binlog_pos", in: source)))
    }

    private static func prepared(in session: MariaSession) throws -> Set<String> {
        Set(try session.run("XA RECOVER FORMAT = 'SQL'").compactMap { $0["data"] })
    }

    /// What recovery put into the binlog is in no other server's.
    private func problemOfRecovery() throws -> String? {
        let position = try Self.variable("gtid_binlog_pos", in: session)
        let isForeign = position.split(separator: ",").contains { gtid in
            gtid.split(separator: "-").dropFirst().first == "\(replication.serverID)"
        }
        return isForeign ? "the mount's recovery completed a statement that the writer had not: \(position)" : nil
    }

    private static func variable(_ name: String, in session: MariaSession) throws -> String {
        try session.run("SELECT @@GLOBAL.\(name) AS value").first?["value"] ?? ""
    }

    /// What the server says of its replication; nil before it was told of a source.
    private func progress() throws -> MariaProgress? {
        try session.run("SHOW ALL SLAVES STATUS").first.map(MariaProgress.init)
    }
}

/// A row of SHOW ALL SLAVES STATUS: mariadb.com/kb/en/show-replica-status.
package struct MariaProgress {
    private let row: [String: String]

    package init(_ row: [String: String]) { self.row = row }

    package func isAt(_ source: ReplicationSource) -> Bool {
        row["Master_Host"] == source.host && row["Master_Port"] == "\(source.port)"
    }

    package var isReceiving: Bool { row["Slave_IO_Running"] == "Yes" }
    /// Connects, and will try again by itself.
    package var isTrying: Bool { ["Connecting", "Preparing"].contains(row["Slave_IO_Running"]) }
    package var isApplying: Bool { row["Slave_SQL_Running"] == "Yes" }
    /// The GTIDs of the newest transactions that have arrived as a whole.
    var received: String { row["Gtid_IO_Pos"] ?? "" }

    /// A failure at a source that answers: what it sends cannot be applied, or it has not got what comes next
    /// (ER_MASTER_FATAL_ERROR_READING_BINLOG).
    package var divergence: String? { isReceiving || row["Last_IO_Errno"] == "1236" ? failure : nil }

    /// Why it will not go on by itself. Both threads try again after what may pass, so one that has stopped has a reason.
    package var failure: String? {
        for (running, number, text) in [
            ("Slave_SQL_Running", "Last_SQL_Errno", "Last_SQL_Error"),
            ("Slave_IO_Running", "Last_IO_Errno", "Last_IO_Error"),
        ] where row[running] == "No" && row[number] ?? "0" != "0" {
            return "replication stopped: \(row[text] ?? "") [\(row[number] ?? "")]"
        }
        return nil
    }
}
