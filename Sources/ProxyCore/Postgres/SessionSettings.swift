// SPDX-License-Identifier: Apache-2.0

internal import ClientText

/// Session parameters that a client has set; an immutable value, shared by identity.
///
/// A backend records the settings it has, and a client those it wants. If they differ, `script(for:)` is the SQL that
/// converts one into the other (<https://www.postgresql.org/docs/current/sql-set.html>).
public final class SessionSettings: Sendable, Equatable {
    /// How a parameter got its value, and so how it is set again.
    public enum Assignment: Hashable, Sendable {
        /// The client's text starting at the parameter name, for `SET`.
        case text(String)
        /// The value itself, as the server reports it, for `set_config`.
        case value(String)

        static let noRole = Self.value("none")

        /// For `role`: whether it is NONE, however that is spelled.
        var isNoRole: Bool {
            switch self {
            case .text(let text), .value(let text): text.split { " =\t\n'\"".contains($0) }.last?.lowercased() == "none"
            }
        }

        /// Differs whenever the bytes do.
        package var key: String {
            switch self {
            case .text(let text): " " + text.exactKey
            case .value(let value): "=" + value.exactKey
            }
        }

        public static func == (left: Self, right: Self) -> Bool {
            switch (left, right) {
            case (.text(let left), .text(let right)), (.value(let left), .value(let right)):
                left.exact == right.exact
            default: false
            }
        }
    }

    public let values: [String: Assignment]
    /// The values of the parameters that can change a prepared statement's meaning (see `affectsParsing`).
    public let parsingKey: String
    private let digest: Int

    public static let none = SessionSettings([:])

    public init(_ values: [String: Assignment]) {
        self.values = values
        // XOR makes the digest independent of the dictionary's order.
        var digest = values.count
        for (name, assignment) in values {
            var hasher = Hasher()
            hasher.combine(name)
            hasher.combine(assignment)
            digest ^= hasher.finalize()
        }
        self.digest = digest
        parsingKey = values.filter { SessionSettings.affectsParsing($0.key) }
            .map { $0.key + $0.value.key }.sorted().joined(separator: "\u{0}")
    }

    /// Parsing interprets constants and resolves names. Timeouts, `application_name` and dotted parameters affect
    /// neither.
    static func affectsParsing(_ name: String) -> Bool {
        name != "application_name" && !name.hasSuffix("_timeout") && !name.contains(".")
    }

    /// Whether setting it usually takes a superuser: postgresql.org/docs/15/view-pg-settings.html, `context`.
    static func isPrivileged(_ name: String) -> Bool {
        privileged.contains { name.hasPrefix($0) && $0.contains(".") == name.contains(".") }
            && !unprivileged.contains(name)
    }

    private static let unprivileged = ["log_parameter_max_length_on_error", "wal_sender_timeout", "wal_skip_threshold"]

    private static let privileged = [
        "allow_system_table_mods", "auto_explain.", "commit_delay", "compute_query_id", "deadlock_timeout", "ignore_",
        "lc_messages", "lo_compat_privileges", "log_", "max_stack_depth", "pg_stat_statements.", "pgaudit.",
        "session_replication_role", "temp_file_limit", "track_", "wal_", "zero_damaged_pages",
    ]

    public static func == (left: SessionSettings, right: SessionSettings) -> Bool {
        left === right || (left.digest == right.digest && left.values == right.values)
    }

    public func setting(_ name: String, _ assignment: Assignment?) -> SessionSettings {
        var copy = values
        copy[name] = assignment
        return SessionSettings(copy)
    }

    /// Whether `script(for:)` has a RESET.
    public func resetsAny(of applied: SessionSettings) -> Bool {
        applied.values.keys.contains { values[$0] == nil }
    }

    /// SQL that brings a backend to these settings; empty when there is nothing to do.
    ///
    /// The session user and role are set last and reset first, as they may lack the privilege to set the others. The
    /// search path is set first, as other values may name objects on it.
    public func script(for backend: PostgresBackendSession) -> String {
        let applied = backend.settings
        var statements: [String] = []
        func order(_ name: String) -> Int {
            switch name {
            case "search_path": -1
            case "session_authorization": 1
            case "role": 2
            default: 0
            }
        }
        func sorted(_ names: some Sequence<String>) -> [String] {
            names.sorted { (order($0), $0) < (order($1), $1) }
        }
        if self == applied { return "" }
        // The script's transaction begins under the database's or the previous client's default, and a reader cannot be
        // serializable.
        if backend.isInRecovery == true || applied.values["default_transaction_isolation"] != nil {
            statements.append("SET TRANSACTION ISOLATION LEVEL READ COMMITTED")
        }
        let gone = sorted(applied.values.keys.filter { values[$0] == nil || order($0) > 0 })
        for name in gone.reversed() {
            if name == "session_authorization" {
                statements.append("RESET SESSION AUTHORIZATION")
            } else {
                statements.append("RESET \(SQLText.parameter(name))")
            }
        }
        for name in sorted(values.keys) {
            guard let wanted = values[name], wanted != applied.values[name] || order(name) > 0 else { continue }
            switch wanted {
            case .text(let text): statements.append("SET \(text)")
            case .value("") where name.contains("."): statements += Self.emptying(name)
            case .value(let value):
                // A style without an order, or the reverse, would keep the other half of the previous client's value.
                if name == "datestyle", !value.contains(","), applied.values[name] != nil {
                    statements.append("RESET datestyle")
                }
                statements.append(
                    "SELECT pg_catalog.set_config(\(SQLText.literal(name)),\(SQLText.expression(value)),false)")
            }
        }
        return statements.joined(separator: ";")
    }

    /// An extension's number or switch reads as empty on a backend that has not loaded the extension, and cannot be set
    /// to that on one that has. The catalog is slow, so it is asked only if the default is not empty anyway.
    private static func emptying(_ name: String) -> [String] {
        let literal = SQLText.literal(name)
        return [
            "RESET \(SQLText.parameter(name))",
            """
            SELECT CASE WHEN pg_catalog.current_setting(\(literal), true) \(op: "=") '' THEN NULL \
            WHEN NOT EXISTS (SELECT FROM pg_catalog.pg_settings WHERE pg_catalog.lower(name) \(op: "=") \(literal) \
            AND vartype \(op: "<>") 'string') THEN pg_catalog.set_config(\(literal), '', false) END
            """,
        ]
    }
}

/// What statements did to the settings of their session.
struct SettingChanges {
    /// All parameters went back to their starting values before `assignments`.
    private(set) var resetsAll = false
    /// The last one of each parameter, in order; nil is RESET.
    private(set) var assignments: [(name: String, assignment: SessionSettings.Assignment?)] = []

    var isEmpty: Bool { !resetsAll && assignments.isEmpty }

    mutating func assign(_ name: String, _ assignment: SessionSettings.Assignment?) {
        assignments.removeAll { $0.name == name }
        assignments.append((name, assignment))
    }

    /// RESET ALL leaves role and session authorization alone.
    mutating func resetAll() {
        resetsAll = true
        assignments.removeAll { $0.name != "role" && $0.name != "session_authorization" }
    }

    mutating func append(_ later: SettingChanges) {
        if later.resetsAll { resetAll() }
        guard !later.assignments.isEmpty else { return }
        let names = Set(later.assignments.map(\.name))
        assignments.removeAll { names.contains($0.name) }
        assignments += later.assignments
    }
}

/// Quoting for SQL that the proxy generates.
public enum SQLText {
    /// A string constant; the E'' form is used where a backslash would mean different things.
    public static func literal(_ text: String) -> String {
        (text.utf8.contains(UInt8(ascii: "\\")) ? " E" : "") + text.quoted(by: "'", doublingBackslashes: true)
    }

    /// An expression for a string that means the same under any `client_encoding`.
    static func expression(_ text: String) -> String {
        if text.isASCII { return literal(text) }
        return "pg_catalog.convert_from(pg_catalog.decode('\(text.hexUTF8)','hex'),'UTF8')"
    }

    public static func identifier(_ name: String) -> String { name.quoted(by: "\"") }

    /// Quotes each dot-separated part of a parameter name.
    static func parameter(_ name: String) -> String {
        name.split(separator: ".", omittingEmptySubsequences: false).map { identifier(String($0)) }.joined(
            separator: ".")
    }
}
