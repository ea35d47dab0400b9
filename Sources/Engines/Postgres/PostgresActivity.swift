// SPDX-License-Identifier: Apache-2.0

internal import ClientText
internal import Foundation

/// Parses PostgreSQL's client activity from its log: statements from pgaudit's records, errors and connections from the
/// server's.
///
/// Each line begins with fields that no client can write: the names of users and databases, which may have line breaks
/// in them, are only in messages, whose continuation lines begin with a tab. A session's first messages identify its
/// user. Any client can log a message (`RAISE LOG`), but a line that gives its origin always follows, so no message is
/// trusted until the next line arrives. <https://github.com/pgaudit/pgaudit/blob/REL_15_STABLE/README.md#format>
struct PostgresActivity: ActivityReader {
    /// Given on the command line, which `ALTER SYSTEM` cannot override. `PostgresStartScript` loads pgaudit.
    static let settings = [
        "pgaudit.log": "all", "pgaudit.log_level": "log", "pgaudit.log_parameter": "on",
        // With row counts, a statement is logged when it ends. One that is read in part and rolled back never does.
        "pgaudit.log_rows": "off",
        "pgaudit.log_relation": "on", "pgaudit.log_catalog": "on", "pgaudit.log_statement": "on",
        "pgaudit.log_statement_once": "off",
        "log_connections": "on", "log_disconnections": "on", "log_min_messages": "warning",
        "log_min_error_statement": "error", "log_error_verbosity": "default", "log_timezone": "UTC",
        "lc_messages": "C", "log_line_prefix": "\u{1F}%c\u{1F}%p\u{1F}%e\u{1F}%a\u{1F}%m [%p] ",
        "log_destination": "stderr", "log_replication_commands": "on",
    ]

    private struct Session {
        var host: String?
        var port: String?
        /// The name that authentication has confirmed.
        var identity: String?
        var user: String?
        var database: String?
        /// Whether this is the region's own session: monitoring over the local socket, or a reader's replication.
        var isOwn = false
        /// Whether it has got as far as a statement.
        var hasBegun = false
    }

    /// At this many sessions, those that never identified a user are dropped: they may have ended without a message.
    private static let sessionsMax = 10_000
    /// Line types that may appear between an error and its statement.
    private static let details: Set = ["DETAIL", "HINT", "QUERY", "CONTEXT", "LOCATION", "BACKTRACE", "STATEMENT"]
    /// Prefixes of the messages that go to the stream instead of the log.
    private static let claims = [
        "AUDIT: ", "connection received: ", "connection authenticated: ", "connection authorized: ",
        "replication connection authorized: ", "disconnection: ", replicationCommand,
    ]
    /// pgaudit does not see these, although one of them copies the whole cluster.
    private static let replicationCommand = "received replication command: "
    private static let classes = [
        "SELECT": "READ", "INSERT": "WRITE", "UPDATE": "WRITE", "DELETE": "WRITE", "TRUNCATE": "WRITE", "COPY": "WRITE",
        "CREATE": "DDL", "ALTER": "DDL", "DROP": "DDL", "GRANT": "ROLE", "REVOKE": "ROLE", "DO": "FUNCTION",
    ]

    /// The user that readers log in as.
    let replicationUser: String?
    var server: ActivityServer
    private var sessions: [String: Session] = [:]
    /// A pending error. Its statement, if any, follows on a separate line.
    private var failed: ActivityEvent?
    /// A message that would make an event, unless a `CONTEXT` follows; with its line for the log.
    private var claimed: (message: Substring, event: ActivityEvent, line: [UInt8])?
    private(set) var waitingBytes = 0

    init(host: String, replicationUser: String?) {
        self.replicationUser = replicationUser
        server = ActivityServer(
            host: host, version: "", type: "PostgreSQL", service: "Amazon Aurora PostgreSQL-Compatible edition",
            dbProtocol: "Postgres 3.0")
    }

    mutating func read(_ record: ArraySlice<UInt8>, into text: inout ActivityText) {
        defer { if failed != nil || claimed != nil { waitingBytes += record.count + 1 } }
        let fields = record.split(separator: 31, maxSplits: 5, omittingEmptySubsequences: false)
        // Other programs besides the server write to this file too.
        guard fields.count == 6, fields[0].isEmpty, let mark = fields[5].firstIndex(of: 93),
            let colon = fields[5][mark...].firstIndex(of: 58)
        else { return text.log(record) }
        let severity = String(decoding: fields[5][mark..<colon].dropFirst(2), as: UTF8.self)
        let message = Self.joined(fields[5][colon...].dropFirst(3))
        var event = ActivityEvent()
        event.session = String(decoding: fields[1], as: UTF8.self)
        event.process = Int(String(decoding: fields[2], as: UTF8.self)) ?? 0
        let application = String(decoding: fields[4], as: UTF8.self)
        event.application = application == "[unknown]" ? nil : application
        event.time = String(decoding: fields[5].prefix(23), as: UTF8.self) + "+00"
        if !Self.details.contains(severity) { finish(into: &text) }
        switch severity {
        case "LOG" where Self.claims.contains(where: message.hasPrefix):
            claimed = (message, event, Array(fields[5]))
            return
        case "LOG" where server.version.isEmpty && message.hasPrefix("starting PostgreSQL "):
            server.version = String(message.dropFirst(20).prefix { $0 != " " })
        case "CONTEXT" where claimed?.event.session == event.session:
            if let line = claimed.take()?.line { text.log(line[...]) }
        case "ERROR", "FATAL", "PANIC":
            event.exitCode = String(decoding: fields[3], as: UTF8.self)
            event.error = String(message)
            noteFailure(event, isLast: severity != "ERROR")
        case "STATEMENT" where failed?.session == event.session: complete(with: message)
        default: break
        }
        text.log(fields[5])
    }

    /// The original message, without the leading tabs of continuation lines.
    private static func joined(_ lines: ArraySlice<UInt8>) -> Substring {
        guard lines.contains(10) else { return String(decoding: lines, as: UTF8.self).boundingMarks[...] }
        var last: UInt8 = 0
        let text = lines.filter { byte in
            defer { last = byte }
            return last != 10 || byte != 9
        }
        return String(decoding: text, as: UTF8.self).boundingMarks[...]
    }

    mutating func skip() { claimed = nil }

    mutating func finish(into text: inout ActivityText) {
        waitingBytes = 0
        if let failed = failed.take() { text.add(failed, of: server) }
        guard let (message, event, _) = claimed.take() else { return }
        if message.hasPrefix("AUDIT: ") {
            addStatement(message.dropFirst(7), event, &text)
        } else if message.hasPrefix(Self.replicationCommand) {
            guard sessions[event.session]?.isOwn != true else { return }
            let command = message.dropFirst(Self.replicationCommand.count)
            var event = identified(event)
            (event.command, event.text, event.parameters) = ("REPLICATION", String(command), [])
            text.add(event, of: server)
        } else {
            noteConnection(message, event, &text)
        }
    }

    /// `SESSION,1,1,READ,SELECT,TABLE,public.t,select * from t,<none>`
    private mutating func addStatement(_ record: Substring, _ event: ActivityEvent, _ text: inout ActivityText) {
        let fields = Self.values(record, most: 9)
        guard sessions[event.session]?.isOwn != true, fields.count == 9 else { return }
        sessions[event.session]?.hasBegun = true
        var event = identified(event)
        event.statement = Int(fields[1]) ?? 0
        event.substatement = Int(fields[2]) ?? 1
        event.kind = fields[3]
        event.command = fields[4]
        event.objectType = fields[5].isEmpty ? nil : fields[5]
        event.objectName = fields[6].isEmpty ? nil : fields[6]
        event.text = fields[7]
        // The parameters together have the same length limit as other text.
        let parameters = String(decoding: fields[8].utf8.prefix(ActivityEvent.textBytesMax), as: UTF8.self)
        event.parameters = parameters == "<none>" ? [] : Self.values(parameters[...])
        text.add(event, of: server)
    }

    /// Parses comma-separated values with optional quoting, as in RFC 4180.
    /// - Parameter most: later values are ignored
    static func values(_ text: Substring, most: Int = .max) -> [String] {
        var values: [String] = []
        var value: [UInt8] = []
        var (isQuoted, wasQuote) = (false, false)
        for byte in text.utf8 {
            if byte == 34 {
                // A doubled quote is a literal quote.
                if wasQuote && !isQuoted { value.append(34) }
                isQuoted.toggle()
            } else if byte == 44 && !isQuoted {
                if values.count + 1 == most { break }
                values.append(String(decoding: value, as: UTF8.self))
                value.removeAll(keepingCapacity: true)
            } else {
                value.append(byte)
            }
            wasQuote = byte == 34
        }
        return values + [String(decoding: value, as: UTF8.self)]
    }

    private func identified(_ event: ActivityEvent) -> ActivityEvent {
        var event = event
        let session = sessions[event.session]
        (event.user, event.database) = (session?.user, session?.database)
        (event.host, event.port) = (session?.host, session?.port)
        return event
    }

    // MARK: - Connections

    private mutating func noteConnection(_ message: Substring, _ event: ActivityEvent, _ text: inout ActivityText) {
        var event = event
        if message.hasPrefix("connection received: ") {
            if sessions.count >= Self.sessionsMax { sessions = sessions.filter { $0.value.user != nil } }
            let host = Self.part(of: message, from: "host=", to: " port=")
            sessions[event.session] = Session(
                host: host, port: Self.part(of: message, from: " port="), isOwn: host == "[local]")
            return
        }
        if message.hasPrefix("connection authenticated: ") {
            sessions[event.session]?.identity = Self.identity(in: message)
            // A client can reach the local socket through dblink, but needs a password there.
            if sessions[event.session]?.identity != nil { sessions[event.session]?.isOwn = false }
            return
        }
        // Only what comes first can be trusted: the application's name is the client's to choose.
        if message.hasPrefix("connection authorized: ") || message.hasPrefix("replication connection authorized: ") {
            let isReplication = message.hasPrefix("r")
            var session = sessions[event.session] ?? Session()
            // A role's name can imitate the fields that follow it, so it is cut out first.
            let cut = Array(message.utf8).replacing(
                "user=\(session.identity ?? "")".utf8, with: "user=".utf8, maxReplacements: 1)
            let parts = String(decoding: cut, as: UTF8.self)[...].replacing(/\ SSL enabled \(.*/, with: "")
            let next = " application_name="
            session.user =
                session.identity ?? Self.part(of: parts, from: "user=", to: isReplication ? next : " database=")
            session.database = isReplication ? "replication" : Self.part(of: parts, from: " database=", to: next)
            session.isOwn = session.isOwn || isReplication && session.user == replicationUser
            sessions[event.session] = session
            event.application = Self.part(of: parts, from: next)
            event.command = "CONNECT"
        } else if message.hasPrefix("disconnection: ") {
            event.command = "DISCONNECT"
        } else {
            return
        }
        if sessions[event.session]?.isOwn != true {
            event.parameters = []
            text.add(identified(event), of: server)
        }
        if event.command == "DISCONNECT" { sessions[event.session] = nil }
    }

    /// The role in `connection authenticated: identity="app" method=scram-sha-256 (…)`. Nil for a method whose
    /// identity is not the role's name.
    private static func identity(in message: Substring) -> String? {
        // As bytes, because a combining mark in the name would merge with a quote.
        let bytes = Array(message.utf8)
        guard let start = bytes.firstRange(of: "=\"".utf8)?.upperBound,
            let end = bytes[start...].ranges(of: "\" method=".utf8).last
        else { return nil }
        let name = bytes[start..<end.lowerBound]
        switch String(decoding: bytes[end.upperBound...].prefix { $0 != 32 }, as: UTF8.self) {
        case "scram-sha-256", "md5": return String(decoding: name, as: UTF8.self)
        case "ldap": return String(decoding: name.trimmingPrefix(TokenVerifier.namePrefix.utf8), as: UTF8.self)
        default: return nil
        }
    }

    /// The text after `mark`, up to `end` or the end of the text.
    private static func part(of text: Substring, from mark: String, to end: String? = nil) -> String? {
        // As bytes, like `identity`.
        let bytes = Array(text.utf8)
        guard let start = bytes.firstRange(of: mark.utf8)?.upperBound else { return nil }
        let stop = end.flatMap { bytes[start...].firstRange(of: $0.utf8) }?.lowerBound ?? bytes.count
        return String(decoding: bytes[start..<stop], as: UTF8.self)
    }

    // MARK: - Errors

    /// - Parameter isLast: whether the session ends with this error
    private mutating func noteFailure(_ event: ActivityEvent, isLast: Bool) {
        // Errors outside a known session are the server's own.
        guard let session = sessions[event.session], !session.isOwn || event.exitCode == "28P01" else { return }
        var event = identified(event)
        event.parameters = []
        if isLast && !session.hasBegun {
            event.command = "CONNECT"
            event.user = event.user ?? event.error.flatMap(Self.refusedUser)
            sessions[event.session] = nil
        }
        failed = event
    }

    /// The name in `… for user "app"` or `… user "app", database "shop", …`. Quotes in it are not escaped.
    private static func refusedUser(in error: String) -> String? {
        part(of: error.dropLast(error.hasSuffix("\"") ? 1 : 0), from: "user \"", to: "\", database \"")
    }

    /// pgaudit does not log that a statement fails, nor one that fails before it runs.
    private mutating func complete(with statement: Substring) {
        // Searching more than is kept would let a client stall the collector until it skips records.
        let text = String(decoding: statement.utf8.prefix(2 * ActivityEvent.textBytesMax), as: UTF8.self)
        let command = text.drop(while: \.isWhitespace).prefix(while: \.isLetter).uppercased()
        failed?.command = command
        failed?.kind = Self.classes[command] ?? "MISC"
        // Redact passwords, as pgaudit does for successful statements.
        // The statement that sets one may follow a comment or another statement.
        let start = text.firstRange(of: /(?i)\b(?:create|alter)\b/.wordBoundaryKind(.simple))?.upperBound
        let keyword = start.flatMap { text[$0...].firstRange(of: /(?i)password\b/.wordBoundaryKind(.simple)) }
        failed?.text = keyword.map { "\(text[..<$0.upperBound]) <REDACTED>" } ?? text
        // A syntax error quotes the offending token, which may be the password.
        if keyword != nil || text.utf8.count < statement.utf8.count, failed?.exitCode == "42601" {
            failed?.error = "syntax error"
        }
    }
}
