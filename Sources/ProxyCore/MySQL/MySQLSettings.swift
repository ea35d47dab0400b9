// SPDX-License-Identifier: Apache-2.0

internal import ClientText

/// The replayable differences between a MySQL session and a fresh connection; immutable, shared by identity.
///
/// A backend records the settings it has, and a client those it wants. If they differ, `steps(from:)` converts one into
/// the other.
public final class MySQLSettings: Sendable, Equatable {
    public struct Content: Sendable, Hashable {
        public var database: String?
        /// The client may put several statements into one text.
        public var multiStatements = false
        /// `NAMES utf8mb4 COLLATE ...` verbatim; nil means the proxy's choice at login, utf8mb4_general_ci.
        public var names: String?
        /// System variables, and user variables with `@` before them, and the expression that sets each.
        public var variables: [String: String] = [:]
        /// SQL-level prepared statements: the whole PREPARE statement.
        public var prepared: [String: String] = [:]

        public init() {}

        public static func == (left: Self, right: Self) -> Bool {
            (left.database?.exact, left.multiStatements, left.names, left.variables, left.prepared)
                == (right.database?.exact, right.multiStatements, right.names, right.variables, right.prepared)
                && left.prepared.allSatisfy { $1.exact == right.prepared[$0]?.exact }
        }

        /// NAMES and the four variables it stands for overrule each other.
        mutating func set(names text: String) {
            names = text
            variables = variables.filter { !MySQLSettings.isCoveredByNames($0.key) }
        }
    }

    /// One command that changes a backend's session.
    public enum Step: Equatable {
        case initDatabase(String)
        case multiStatements(Bool)
        case query(String)
    }

    public let content: Content
    /// How texts are read under these settings, apart from what the server's status flags show.
    let mode: MySQLScanner.Mode
    private let digest: Int

    /// What a connection has after login and the set-up statement.
    public static let none: MySQLSettings = {
        var content = Content()
        // The proxy logs in with multi-statements allowed.
        content.multiStatements = true
        return MySQLSettings(content)
    }()

    public init(_ content: Content) {
        self.content = content
        digest = content.hashValue
        var mode = MySQLScanner.Mode()
        mode.ansiQuotes = content.variables["sql_mode"]?.contains("ANSI_QUOTES") == true
        mode.doubleByteSet = MySQLScanner.DoubleByteSet(
            namedIn: content.variables["character_set_client"] ?? content.names ?? "")
        self.mode = mode
    }

    public static func == (left: MySQLSettings, right: MySQLSettings) -> Bool {
        left === right || (left.digest == right.digest && left.content == right.content)
    }

    public func changed(_ change: (inout Content) -> Void) -> MySQLSettings {
        var copy = content
        change(&copy)
        return copy == content ? self : MySQLSettings(copy)
    }

    /// What a prepared statement's meaning and plan may depend on besides its text.
    public var parsingKey: String {
        let variables = content.variables.filter { !$0.key.hasPrefix("@") && $0.key != "autocommit" }
        return ([content.database?.exactKey ?? "", content.names ?? ""] + variables.map { "\($0)=\($1)" }.sorted())
            .joined(separator: "\u{0}")
    }

    /// Whether `steps(from:)` resets a variable or deallocates a statement. NAMES always comes from the client.
    public func resetsAny(of applied: MySQLSettings) -> Bool {
        applied.content.variables.keys.contains { content.variables[$0] == nil }
            || applied.content.prepared.keys.contains { content.prepared[$0] == nil }
    }

    /// Commands that bring a connection with `applied` to these settings. A default database cannot be unset, so
    /// `BackendPool` does not lend connections that have one to clients that have none.
    public func steps(from applied: MySQLSettings) -> [Step] {
        if self == applied { return [] }
        var steps: [Step] = []
        let (old, new) = (applied.content, content)
        let isOtherDatabase = new.database?.exact != old.database?.exact
        // The server reads the database's name in the previous client's character set.
        let needsUTF8 = isOtherDatabase && new.database?.isASCII == false
        if needsUTF8 { steps.append(.query("SET NAMES utf8mb4")) }
        if let database = new.database, isOtherDatabase { steps.append(.initDatabase(database)) }
        if new.multiStatements != old.multiStatements { steps.append(.multiStatements(new.multiStatements)) }
        var parts: [String] = []
        // NAMES resets the four variables it stands for. DEFAULT would give them the server's global values instead.
        let renamed =
            needsUTF8 || new.names != old.names
            || old.variables.keys.contains { MySQLSettings.isCoveredByNames($0) && new.variables[$0] == nil }
        if renamed { parts.append(new.names ?? "NAMES utf8mb4 COLLATE utf8mb4_general_ci") }
        for name in old.variables.keys.sorted() where new.variables[name] == nil {
            if MySQLSettings.isCoveredByNames(name) { continue }
            parts.append("\(MySQLSettings.target(name))=\(MySQLSettings.initialValue(of: name))")
        }
        let overwritten = MySQLSettings.dependents.filter { old.variables[$0.key] != new.variables[$0.key] }.values
        for name in new.variables.keys.sorted() {
            guard let value = new.variables[name] else { continue }
            let isOverwritten = overwritten.contains(name) || (renamed && MySQLSettings.isCoveredByNames(name))
            if value == old.variables[name], !isOverwritten { continue }
            parts.append("\(MySQLSettings.target(name))=\(value)")
        }
        // A SET is parsed before it takes effect, and a string gets the character set it is parsed under.
        for isUser in [false, true] {
            let assignments = parts.filter { $0.hasPrefix("@") == isUser }
            if !assignments.isEmpty { steps.append(.query("SET " + assignments.joined(separator: ","))) }
        }
        func differs(_ name: String) -> Bool { new.prepared[name]?.exact != old.prepared[name]?.exact }
        for name in old.prepared.keys.sorted() where differs(name) {
            steps.append(.query("DEALLOCATE PREPARE \(MySQLText.identifier(name))"))
        }
        // The same text means a different statement in a different database, character set or mode.
        let isParsedOtherwise = isOtherDatabase || renamed || old.variables["sql_mode"] != new.variables["sql_mode"]
        for name in new.prepared.keys.sorted() where differs(name) || isParsedOtherwise {
            if let text = new.prepared[name] { steps.append(.query(text)) }
        }
        return steps
    }

    /// Setting a key's variable also sets its value's. Each key sorts first, so a replay sets it first.
    static let dependents = [
        "character_set_connection": "collation_connection", "character_set_server": "collation_server",
        "max_join_size": "sql_big_selects",
    ]

    public static func isCoveredByNames(_ name: String) -> Bool {
        switch name {
        case "character_set_client", "character_set_results", "character_set_connection", "collation_connection": true
        default: false
        }
    }

    /// An expression for the value that a variable has in a new session.
    private static func initialValue(of name: String) -> String {
        switch name {
        // For these, MySQL 8.4 takes DEFAULT to mean OFF although the global value is ON.
        case "foreign_key_checks", "unique_checks": "@@global.\(name)"
        // A plain NULL would leave the variable its type.
        default: name.hasPrefix("@") ? "CAST(NULL AS BINARY)" : "DEFAULT"
        }
    }

    private static func target(_ name: String) -> String {
        name.hasPrefix("@")
            ? "@" + MySQLText.identifier(String(name.dropFirst())) : "SESSION " + MySQLText.identifier(name)
    }
}

/// Quoting for SQL that the proxy generates.
public enum MySQLText {
    public static func identifier(_ name: String) -> String { name.quoted(by: "`") }

    /// A system variable's value, as the server reports it, in a form SET takes: numbers bare, everything else as a
    /// string without characters that would need escapes.
    public static func value(_ reported: String, of name: String) -> String {
        if reported.isEmpty, ["character_set_results", "innodb_ft_user_stopword_table"].contains(name) {
            return "NULL"
        }
        let digits = reported.utf8.drop { $0 == UInt8(ascii: "-") }
        if !digits.isEmpty, digits.allSatisfy({ ($0 >= 0x30 && $0 <= 0x39) || $0 == UInt8(ascii: ".") }) {
            return reported
        }
        let plain = reported.utf8.allSatisfy { $0 >= 0x20 && $0 != UInt8(ascii: "'") && $0 != UInt8(ascii: "\\") }
        return plain ? "'\(reported)'" : "x'\(reported.hexUTF8)'"
    }
}
