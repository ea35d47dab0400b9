// SPDX-License-Identifier: Apache-2.0

internal import ClientText
internal import Glibc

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
    ]

    private let fd: Int32
    private var isOpen = true
    private var admitted: (account: ReplicationAccount, verifier: String)?
    /// How far the engine had replayed when `checkpoint` was first called.
    private var recovered: UInt64?

    /// The startup parameters that keep a user's login trigger from refusing or recording our sessions. Versions without
    /// such triggers reject the setting.
    private static func withoutTriggers(_ majorVersion: Int?) -> [String] {
        majorVersion ?? 0 >= 17 ? ["event_triggers", "off"] : []
    }

    /// The timeout applies to each call on the socket.
    package init(
        socket path: String, user: String, database: String = "postgres", majorVersion: Int?, timeoutMilliseconds: Int
    ) throws {
        guard let fd = EngineFile.connect(path, timeoutMilliseconds: timeoutMilliseconds) else {
            throw EngineSilence("PostgreSQL is not listening: \(String(cString: strerror(errno)))")
        }
        self.fd = fd
        do {
            try transmit(Self.startupMessage(user: user, database: database, majorVersion: majorVersion))
            _ = try answer()
        } catch {
            Glibc.close(fd)
            isOpen = false
            throw error
        }
    }

    deinit { close() }

    package func close() {
        guard isOpen else { return }
        isOpen = false
        try? transmit(UInt8(ascii: "X"), [])
        Glibc.close(fd)
    }

    /// The first row of a statement's result, NULL as nil; empty if there is no row.
    @discardableResult
    package func query(_ text: String) throws -> [String?] { try rows(text).first ?? [] }

    /// All rows of a statement's result.
    package func rows(_ text: String) throws -> [[String?]] {
        try transmit(UInt8(ascii: "Q"), Array(text.utf8) + [0])
        return try answer()
    }

    // MARK: - EngineLink

    package func execute(_ statement: String) throws { try query(statement) }

    /// Checks the role each time: a user may have changed it, for example by restoring another cluster's roles.
    package func admitReaders(_ account: ReplicationAccount) throws {
        let role = "FROM pg_authid WHERE rolname = \(Self.literal(account.user))"
        let found = try query("SELECT CASE WHEN rolcanlogin AND rolreplication THEN rolpassword END \(role)")
        if let admitted, admitted.account == account, found == [admitted.verifier] { return }
        // The engine may log the statement.
        let verifier = PostgresEngine.passwordVerifier(of: account.password)
        let (name, password) = (Self.identifier(account.user), Self.literal(verifier))
        try query("\(found.isEmpty ? "CREATE" : "ALTER") ROLE \(name) LOGIN REPLICATION PASSWORD \(password)")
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

    package func lead() throws -> Promotion {
        let row = try query(
            "SELECT CASE WHEN pg_is_in_recovery() THEN pg_promote(true, 1) END, pg_is_in_recovery()")
        return row.last == "f" ? .done : .pending
    }

    package func follow(_ replication: ReplicationSettings) throws {
        // The source is in the configuration, which the server reloads on `reloadSignal`.
    }

    package func replicaState() throws -> ReplicaState {
        let row = try query(
            """
            SELECT (extract(epoch FROM pg_last_xact_replay_timestamp()) * 1000000)::bigint,
                (SELECT status FROM pg_stat_wal_receiver),
                EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'RecoveryRetrieveRetryInterval'),
                CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() END,
                CASE WHEN pg_is_in_recovery() THEN pg_get_wal_replay_pause_state() END
            """)
        guard row.count == 5 else { throw EngineSilence("PostgreSQL did not report its replay position") }
        let dead: String? =
            switch row[4] {
            case nil: "the replica was promoted manually"
            case "paused":
                "replay is paused, either manually or because a limit such as max_connections is below the writer's"
            default: nil
            }
        return ReplicaState(
            replayedMicroseconds: row[0].flatMap { Int64($0) }, isReceiving: row[1] == "streaming",
            position: row[3].flatMap(Self.position), isAtEnd: row[2] == "t",
            dead: dead)
    }

    package func users(besides readers: ReplicationAccount) throws -> Int {
        let row = try query(
            """
            SELECT count(*) FROM pg_stat_activity
            WHERE backend_type SIMILAR TO 'client backend|walsender|logical replication %worker|autovacuum worker'
                AND pid <> pg_backend_pid() AND application_name IS DISTINCT FROM 'borealis'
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
            FROM pg_stat_activity WHERE state = 'active' AND application_name <> 'borealis'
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
    static func identifier(_ text: String) -> String { text.quoted(by: "\"") }

    static func startupMessage(user: String, database: String = "postgres", majorVersion: Int?) -> [UInt8] {
        let parameters =
            ["user", user, "database", database] + settings.flatMap { [$0.key, $0.value] }
            + withoutTriggers(majorVersion)
        return withLength([0, 3, 0, 0] + parameters.flatMap { Array($0.utf8) + [0] } + [0])
    }

    private static func withLength(_ body: [UInt8]) -> [UInt8] {
        withUnsafeBytes(of: UInt32(body.count + 4).bigEndian) { Array($0) } + body
    }

    private func transmit(_ type: UInt8, _ body: [UInt8]) throws { try transmit([type] + Self.withLength(body)) }

    private func transmit(_ packet: [UInt8]) throws {
        guard send(fd, packet, packet.count, Int32(MSG_NOSIGNAL)) == packet.count else {
            throw EngineSilence("cannot send to PostgreSQL: \(String(cString: strerror(errno)))")
        }
    }

    /// Reads up to ReadyForQuery. Throws the first error that the server reports.
    private func answer() throws -> [[String?]] {
        var rows: [[String?]] = []
        var failure: String?
        var bytes = 0
        while true {
            let (type, body) = try receive()
            bytes += 5 + body.count
            guard bytes <= Self.answerBytesMax else { throw EngineSilence("PostgreSQL's response is too long") }
            switch type {
            case UInt8(ascii: "Z"):
                if let failure { throw EngineError("PostgreSQL reported: \(failure)", remedy: "see its log") }
                return rows
            case UInt8(ascii: "D"): rows.append(Self.values(in: body))
            case UInt8(ascii: "E"):
                failure = failure ?? Self.message(in: body)
                // A fatal error ends the session without ReadyForQuery; so does one during the login.
                if Self.field(UInt8(ascii: "S"), in: body) != "ERROR" {
                    throw Self.fatal(failure ?? "", sqlState: Self.field(UInt8(ascii: "C"), in: body))
                }
            case UInt8(ascii: "R") where body.prefix(4) != [0, 0, 0, 0]:
                throw EngineError("PostgreSQL asks for a password", remedy: "restart the instance")
            default: break
            }
        }
    }

    /// postgresql.org/docs/15/errcodes-appendix.html
    private static func fatal(_ message: String, sqlState: String?) -> EngineError {
        let problem = "PostgreSQL reported: \(message)"
        return switch sqlState {
        case "28000":
            EngineError(problem, remedy: "restore the master user's name and LOGIN attribute", cause: .loginRefused)
        case "55000": EngineError(problem, remedy: "allow connections to it on the writer", cause: .loginRefused)
        case "58P01": EngineError(problem, remedy: "correct session_preload_libraries", cause: .loginRefused)
        case "3D000": EngineError(problem, remedy: "create it on the writer", cause: .databaseMissing)
        default: EngineError(problem, remedy: "see its log")
        }
    }

    private func receive() throws -> (type: UInt8, body: [UInt8]) {
        let head = try receive(exactly: 5)
        let length = head[1...].reduce(0) { $0 << 8 | Int($1) }
        guard (4...Self.messageBytesMax).contains(length) else { throw EngineSilence("invalid PostgreSQL response") }
        return (head[0], try receive(exactly: length - 4))
    }

    private func receive(exactly count: Int) throws -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: count)
        var done = 0
        while done < count {
            let got = bytes.withUnsafeMutableBytes { recv(fd, $0.baseAddress! + done, count - done, 0) }
            if got < 0 && errno == EINTR { continue }
            guard got > 0 else { throw EngineSilence(got == 0 ? "PostgreSQL disconnected" : "PostgreSQL timed out") }
            done += got
        }
        return bytes
    }

    /// DataRow: a count of 2 bytes, then each value after its length of 4 bytes, -1 for NULL.
    static func values(in row: [UInt8]) -> [String?] {
        var values: [String?] = []
        var rest = row.dropFirst(2)
        while rest.count >= 4 {
            let length = Int32(bitPattern: rest.prefix(4).reduce(UInt32(0)) { $0 << 8 | UInt32($1) })
            rest = rest.dropFirst(4)
            guard length >= 0 else {
                values.append(nil)
                continue
            }
            values.append(String(decoding: rest.prefix(Int(length)), as: UTF8.self))
            rest = rest.dropFirst(Int(length))
        }
        return values
    }

    private static func message(in body: [UInt8]) -> String { field(UInt8(ascii: "M"), in: body) ?? "an error" }

    /// A field of an ErrorResponse.
    static func field(_ type: UInt8, in body: [UInt8]) -> String? {
        body.split(separator: 0).first { $0.first == type }.map { String(decoding: $0.dropFirst(), as: UTF8.self) }
    }
}
