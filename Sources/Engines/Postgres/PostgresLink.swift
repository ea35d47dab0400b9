// SPDX-License-Identifier: Apache-2.0

internal import ClientText
internal import Files
internal import Glibc
internal import NIOCore
internal import PostgresWire

/// A session with a PostgreSQL server over its Unix socket: simple queries, one at a time, text results.
///
/// The server knows us by the account of our process (`peer`), so there is no password that a user could change.
/// Format: postgresql.org/docs/15/protocol-message-formats.html.
package final class PostgresLink: EngineLink {
    /// A result of one of our queries is far shorter.
    private static let messageBytesMax = 1 << 20
    private static let answerBytesMax = 32 << 20
    /// The prefix of the heartbeat messages sent to readers. Identifies them in a WAL dump.
    private static let beatPrefix = "borealis"
    /// These override any session defaults that users have set.
    private static let settings: KeyValuePairs = [
        "application_name": "borealis", "search_path": "pg_catalog", "statement_timeout": "0", "role": "none",
        // A heartbeat is durable, but does not wait for a user's synchronous standby.
        "synchronous_commit": "local", "default_transaction_read_only": "off",
        // No standby can be serializable.
        "default_transaction_isolation": "read committed",
        // Waiting for a client's lock would look like an unresponsive engine.
        "lock_timeout": "1s",
        // No conversion: one would fail on other clients' statements.
        "client_encoding": "SQL_ASCII",
    ]

    /// Nil once closed.
    private var stream: BlockingStream?
    private var received = ByteBuffer()
    private var admitted: (account: ReplicationAccount, verifier: String)?
    /// How far the engine had replayed when `checkpoint` was first called.
    private var recovered: UInt64?
    private var hasDroppedSlots = false
    private var hasAllDatabases = false

    /// The timeout applies to each call on the socket.
    package init(
        socket path: String, user: String, database: String = "postgres", majorVersion: Int?, timeoutMilliseconds: Int
    ) throws {
        guard let fd = EngineFile.connect(path, timeoutMilliseconds: timeoutMilliseconds) else {
            throw EngineSilence("PostgreSQL is not listening: \(Errno.text(errno))")
        }
        stream = BlockingStream(owning: fd)
        try transmit(Self.startupMessage(user: user, database: database, majorVersion: majorVersion))
        _ = try answer()
    }

    deinit { close() }

    package func close() {
        var message = ByteBuffer()
        message.writePostgresEmpty(FrontendMessage.terminate)
        _ = stream.take()?.write(message)
    }

    /// The first row of a statement's result, NULL as nil; empty if there is no row.
    @discardableResult
    package func query(_ text: String) throws -> [String?] { try rows(text).first ?? [] }

    /// All rows of a statement's result.
    package func rows(_ text: String) throws -> [[String?]] {
        var message = ByteBuffer()
        message.writePostgresQuery(text)
        try transmit(message)
        return try answer()
    }

    // MARK: - EngineLink

    package func execute(_ statement: String) throws { try query(statement) }

    /// Checks the role each time: a user may have changed it, for example by restoring another cluster's roles.
    package func admitReaders(_ account: ReplicationAccount) throws {
        // The roles of an RDS cluster take SUPERUSER from the master user. Readers can go on with the role as it is.
        guard try query("SELECT rolsuper FROM pg_roles WHERE rolname = current_user") == ["t"] else { return }
        let isUsable = "rolcanlogin AND rolreplication AND rolconnlimit < 0 AND rolvaliduntil = 'infinity'"
        let role = "FROM pg_authid WHERE rolname = \(Self.literal(account.user))"
        let found = try query("SELECT CASE WHEN \(isUsable) THEN rolpassword END \(role)")
        if let admitted, admitted.account == account, found == [admitted.verifier] { return }
        // The engine may log the statement.
        let verifier = PostgresEngine.passwordVerifier(of: account.password)
        let (name, password) = (Self.identifier(account.user), Self.literal(verifier))
        let attributes = "LOGIN REPLICATION CONNECTION LIMIT -1 VALID UNTIL 'infinity' PASSWORD \(password)"
        try query("\(found.isEmpty ? "CREATE" : "ALTER") ROLE \(name) \(attributes)")
        admitted = (account, verifier)
    }

    package func admitTokens() throws {
        let role = PostgresConfiguration.tokenRole
        guard try query("SELECT 1 FROM pg_roles WHERE rolname = '\(role)'").isEmpty else { return }
        try query("CREATE ROLE \(role)")
    }

    package func beat() throws -> UInt64? {
        let row = try query(
            "SELECT pg_logical_emit_message(true, '\(Self.beatPrefix)', ''), pg_current_wal_insert_lsn()")
        return row.last.flatMap { $0 }.flatMap(Self.position)
    }

    package func checkpoint() throws -> UInt64? {
        let row = try query("SELECT redo_lsn, coalesce(pg_last_wal_replay_lsn(), '0/0') FROM pg_control_checkpoint()")
            .compactMap { $0.flatMap(Self.position) }
        guard row.count == 2 else { throw EngineSilence("PostgreSQL did not report its checkpoint position") }
        let end = recovered ?? row[1]
        recovered = end
        return row[0] >= end ? row[0] : nil
    }

    package func settle() throws { try query("CHECKPOINT") }

    /// A promotion first replays the remaining WAL, which `max_standby_streaming_delay` may let a query block for ever.
    package func lead(_ replication: ReplicationSettings) throws -> Promotion {
        let facts = try query("SELECT pg_is_in_recovery(), current_setting('is_superuser')")
        func exists(_ file: String) throws -> Bool {
            try query("SELECT size IS NOT NULL FROM pg_stat_file('\(file)', true)") == ["t"]
        }
        if facts.last == "on" {
            if let left = replication.detachedFrom.map(PostgresStartScript.mark), try exists(left) {
                return .needsRestart
            }
            // A cluster joins as the primary without a restart.
            if let joined = replication.globalCluster.map(PostgresStartScript.mark), try !exists(joined) {
                try query("COPY (SELECT) TO PROGRAM 'cat >\(joined)'")
            }
        }
        guard facts.first == "t" else { return .done }
        do {
            try query(
                """
                SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE backend_type = 'client backend'
                    AND xact_start IS NOT NULL AND \(Self.isForeignSession) AND \(Self.replayAwaitsQuery)
                """)
        } catch let error as EngineError where error.cause == .lockTimeout {
            // The lost primary held a lock on a catalog, which only the promotion releases.
        }
        let row = try query("SELECT CASE WHEN pg_is_in_recovery() THEN pg_promote(true, 1) END, pg_is_in_recovery()")
        return row.last == "f" ? .done : .pending
    }

    /// The source is in the configuration, which the server reloads on `reloadSignal`.
    package func follow(_ replication: ReplicationSettings) throws {
        // A former primary's slots have lost their consumers. They would retain WAL here and dead rows on the new
        // primary. Without a source, the switchover may still be abandoned.
        guard replication.isSecondary, replication.source != nil, !hasDroppedSlots else { return }
        try query("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE NOT active")
        hasDroppedSlots = true
    }

    /// A master user without SUPERUSER sees only whether there is a WAL receiver, not its status or what replay waits
    /// for. While there is one, replay is assumed to have a reason.
    package func replicaState() throws -> ReplicaState {
        let row = try query(
            """
            SELECT (extract(epoch FROM pg_last_xact_replay_timestamp()) * 1000000)::bigint,
                (SELECT coalesce(status, 'streaming') FROM pg_stat_wal_receiver),
                EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'RecoveryRetrieveRetryInterval'),
                CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() END,
                CASE WHEN pg_is_in_recovery() THEN pg_get_wal_replay_pause_state() END,
                \(Self.replayAwaitsQuery) OR EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'RecoveryApplyDelay')
                    OR EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status IS NULL),
                CASE WHEN pg_is_in_recovery() THEN pg_last_wal_receive_lsn() - pg_last_wal_replay_lsn() END
            """)
        guard row.count == 7 else { throw EngineSilence("PostgreSQL did not report its replay position") }
        let dead: String? =
            switch row[4] {
            case nil: "the replica was promoted manually"
            case "paused":
                "replay is paused, either manually or because a limit such as max_connections is below the writer's"
            default: nil
            }
        var state = ReplicaState(
            replayedMicroseconds: row[0].flatMap { Int64($0) }, isReceiving: row[1] == "streaming",
            position: row[3].flatMap(Self.position), isAtEnd: row[2] == "t", dead: dead)
        state.isHeldBack = row[5] == "t"
        state.backlogBytes = row[6].flatMap { UInt64($0) } ?? 0
        return state
    }

    /// Replaying the copy of a database a second time replaces it with its source, which may have been dropped since
    /// (`dbase_redo`). A primary prevents that with a checkpoint, but a standby need not restart from there.
    package func lostDatabase() throws -> String? {
        if hasAllDatabases { return nil }
        let question = """
            SELECT min(datname) FROM pg_database, pg_control_system(), pg_stat_file(
                CASE dattablespace WHEN 1663 THEN 'base' ELSE format('pg_tblspc/%s/PG_%s_%s', dattablespace,
                    current_setting('server_version_num')::int / 10000, catalog_version_no)
                END || '/' || oid || '/PG_VERSION', true)
            WHERE size IS NULL AND datconnlimit <> -2
            """
        let facts = try query("SELECT current_setting('is_superuser'), EXISTS (SELECT FROM pg_stat_wal_receiver)")
        // Until it has replayed its own WAL, it may not know that a database without files is being dropped.
        guard facts.last == "t" else { return nil }
        // Twice, because replay may move a database between the look at its row and that at its file.
        if facts.first == "on", let name = try query(question).first ?? nil {
            return try query(question) == [name] ? name : nil
        }
        hasAllDatabases = true
        return nil
    }

    private static let replayAwaitsQuery = """
        EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'startup'
            AND (wait_event_type IN ('Lock', 'BufferPin') OR wait_event ~ '^RecoveryConflict'))
        """

    /// A condition on `pg_stat_activity` that leaves out the region's own sessions. Any user can take their name.
    package static let isForeignSession =
        "(application_name, usename, client_port) IS DISTINCT FROM ('borealis', current_user, -1)"

    package func users(besides readers: ReplicationAccount) throws -> Int {
        // A subscription has no worker while its publisher is down, and nothing would resume the cluster for it.
        let row = try query(
            """
            SELECT count(*) + (SELECT count(*) FROM pg_subscription WHERE subenabled) FROM pg_stat_activity
            WHERE backend_type SIMILAR TO 'client backend|walsender|logical replication %worker|autovacuum worker'
                AND pid <> pg_backend_pid() AND \(Self.isForeignSession)
                AND usename IS DISTINCT FROM \(Self.literal(readers.user))
            """)
        guard let count = row.first.flatMap({ $0 }).flatMap({ Int($0) }) else {
            throw EngineSilence("PostgreSQL did not report its session count")
        }
        return count
    }

    /// postgresql.org/docs/15/monitoring-stats.html#MONITORING-PG-STAT-ACTIVITY-VIEW
    package func activeSessions() throws -> [ActiveSession] {
        try rows(
            """
            SELECT wait_event_type, wait_event, usename, host(client_addr), datname, application_name, query
            FROM pg_stat_activity WHERE state = 'active' AND \(Self.isForeignSession)
                AND backend_type IN ('client backend', 'parallel worker', 'autovacuum worker')
            """
        ).compactMap { row in
            guard row.count == 7 else { return nil }
            let texts = row.map { $0 ?? "" }
            var session = ActiveSession(wait: row[0].map { (type: $0, name: texts[1]) })
            (session.user, session.host, session.database) = (texts[2], texts[3], texts[4])
            session.application = texts[5]
            session.setStatement(texts[6], of: .postgres)
            return session
        }
    }

    // MARK: - Messages

    /// `0/16B3740` as a number. Nil from 2^63 on, which no log reaches, so that sums do not overflow.
    static func position(_ text: String) -> UInt64? {
        let parts = text.split(separator: "/")
        guard parts.count == 2, let high = UInt32(parts[0], radix: 16), let low = UInt32(parts[1], radix: 16),
            high <= Int32.max
        else {
            return nil
        }
        return UInt64(high) << 32 | UInt64(low)
    }

    static func literal(_ text: String) -> String { text.quoted(by: "'") }
    package static func identifier(_ text: String) -> String { text.quoted(by: "\"") }

    static func startupMessage(user: String, database: String = "postgres", majorVersion: Int?) -> ByteBuffer {
        var pairs = [("user", user), ("database", database)] + settings.map { ($0.key, $0.value) }
        pairs += PostgresEngine.exemptions(majorVersion: majorVersion)
        var message = ByteBuffer()
        StartupParameters(pairs: pairs).write(to: &message)
        return message
    }

    private func transmit(_ message: ByteBuffer) throws {
        guard stream?.write(message) == true else { throw Self.lost }
    }

    /// Reads up to ReadyForQuery. Throws the first error that the server reports.
    private func answer() throws -> [[String?]] {
        var rows: [[String?]] = []
        var failure: ServerError?
        var bytes = 0
        while true {
            let (kind, message) = try receive()
            let end = message.writerIndex
            bytes += end
            guard bytes <= Self.answerBytesMax else { throw EngineSilence("PostgreSQL's response is too long") }
            switch kind {
            case BackendMessage.ready:
                if let failure { throw Self.refusal(failure) }
                return rows
            case BackendMessage.dataRow:
                guard let row = message.postgresTextRow(at: 0, limit: end) else { throw Self.malformed }
                rows.append(row)
            case BackendMessage.error:
                guard let error = try? ServerError(body: message, from: 5, limit: end) else { throw Self.malformed }
                // A fatal error ends the session without ReadyForQuery; so does one during the login.
                guard error.severity == "ERROR" else { throw Self.fatal(error) }
                failure = failure ?? error
            case BackendMessage.authentication where message.getInteger(at: 5, as: UInt32.self) != 0:
                throw EngineError("PostgreSQL asks for a password", remedy: "restart the instance")
            default: break
            }
        }
    }

    /// The next message, with its type and its length in front.
    private func receive() throws -> (kind: UInt8, message: ByteBuffer) {
        while true {
            let header: MessageHeader?
            do { header = try received.postgresHeader(at: received.readerIndex) } catch { throw Self.malformed }
            guard header?.total ?? 0 <= Self.messageBytesMax else { throw Self.malformed }
            if let header, let message = received.readSlice(length: header.total) { return (header.kind, message) }
            guard stream?.read(into: &received) == true else { throw Self.lost }
        }
    }

    private static let lost = EngineSilence("PostgreSQL disconnected or timed out")
    private static let malformed = EngineSilence("invalid PostgreSQL response")

    private static func refusal(_ error: ServerError) -> EngineError {
        let problem = "PostgreSQL reported: \(error.message)"
        return switch error.code {
        case "55P03": EngineError(problem, remedy: "see its log", cause: .lockTimeout)
        // No other limit applies to our statements.
        case "54000":
            EngineError(
                problem, remedy: "end old transactions, also prepared ones, and run VACUUM there", cause: .wraparound)
        default: EngineError(problem, remedy: "see its log")
        }
    }

    /// postgresql.org/docs/15/errcodes-appendix.html
    private static func fatal(_ error: ServerError) -> EngineError {
        let problem = "PostgreSQL reported: \(error.message)"
        return switch error.code {
        case "28000":
            EngineError(problem, remedy: "restore the master user's name and LOGIN attribute", cause: .loginRefused)
        case "55000": EngineError(problem, remedy: "allow connections to it on the writer", cause: .loginRefused)
        case "58P01": EngineError(problem, remedy: "correct session_preload_libraries", cause: .loginRefused)
        case "3D000": EngineError(problem, remedy: "create it on the writer", cause: .databaseMissing)
        default: EngineError(problem, remedy: "see its log")
        }
    }
}

extension PostgresEngine {
    /// Settings for the region's own sessions, which a user's login trigger must not refuse or record. Older versions
    /// reject them.
    static func exemptions(majorVersion: Int?) -> [(String, String)] {
        majorVersion ?? 0 >= 17 ? [("event_triggers", "off"), ("transaction_timeout", "0")] : []
    }
}
