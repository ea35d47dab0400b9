// SPDX-License-Identifier: Apache-2.0

/// Whether a statement may run on a reader, as far as its text shows.
///
/// A reader refuses an apparent read that writes, which is then retried on the writer. But a user's function may catch
/// that error and report success, or take a lock that excludes nobody there. So a read calls only `HarmlessCalls`.
enum ReadText {
    private static let verbs: [StaticString] = ["select", "values", "with", "table"]
    private static let writingWords: [StaticString] = ["into", "update", "share", "insert", "delete", "merge", "lock"]
    /// Views of the particular server, and a sequence's columns, which are ahead on a reader.
    private static let postgresPrefixes: [StaticString] = [
        "pg_stat_", "pg_statio_", "pg_locks", "pg_replication_", "pg_prepared_", "pg_settings", "pg_sequences",
        "last_value", "is_called",
    ]
    /// Arguments of `current_setting` by which clients check that they have a writer.
    private static let postgresSettings: [StaticString] = ["transaction_read_only", "in_hot_standby"]
    /// A session's last value of a sequence, without parentheses, and views of the particular server.
    private static let mysqlWords: [StaticString] = [
        "previous", "currval", "performance_schema", "processlist", "global_status", "innodb_trx", "innodb_locks",
        "innodb_lock_waits", "session_status", "slow_log", "general_log",
    ]

    static func isRead(postgres text: UnsafeRawBufferPointer, backslashes: Bool) -> Bool {
        var scanner = PostgresScanner(text, backslashes: backslashes)
        var token = scanner.next()
        while token == .symbol(UInt8(ascii: "(")) { token = scanner.next() }
        guard token == .word, spells(scanner, scanner.tokenStart..<scanner.index, verbs) else { return false }
        var calls = CallFinder(harmless: HarmlessCalls.postgres)
        while true {
            token = scanner.next()
            let range = scanner.tokenStart..<scanner.index
            switch token {
            case .end: return true
            case .symbol(UInt8(ascii: ";")): return scanner.next() == .end
            case .symbol(let symbol): guard calls.allows(symbol, in: scanner) else { return false }
            case .word, .quotedName:
                if spells(scanner, range, writingWords) { return false }
                let name = token == .word ? range : range.dropFirst().dropLast()
                if postgresPrefixes.contains(where: { scanner.begins(name, $0) }) { return false }
                calls.note(name: range)
            case .string, .number:
                if postgresSettings.contains(where: { scanner.begins(range.dropFirst(), $0) }) { return false }
                calls.noteValue()
            }
        }
    }

    static func isRead(mysql text: UnsafeRawBufferPointer, mode: MySQLScanner.Mode) -> Bool {
        var scanner = MySQLScanner(text, mode: mode)
        var token = scanner.next()
        while token == .symbol(UInt8(ascii: "(")) { token = scanner.next() }
        guard token == .word, spells(scanner, scanner.token, verbs) else { return false }
        var calls = CallFinder(harmless: HarmlessCalls.mysql)
        while true {
            token = scanner.next()
            switch token {
            case .end: return true
            case .symbol(UInt8(ascii: ";")): return scanner.next() == .end
            case .symbol(let symbol): guard calls.allows(symbol, in: scanner) else { return false }
            case .word, .quotedName:
                let name = token == .word ? scanner.token : scanner.token.dropFirst().dropLast()
                if spells(scanner, scanner.token, writingWords) || spells(scanner, name, mysqlWords) { return false }
                calls.note(name: scanner.token)
            case .systemVariable, .assign: return false
            // A function's name may begin with a digit.
            case .number: calls.note(name: scanner.token)
            case .string, .userVariable: calls.noteValue()
            }
        }
    }

    private static func spells(_ scanner: some ScannedText, _ range: Range<Int>, _ words: [StaticString]) -> Bool {
        words.contains { scanner.spells(range, $0) }
    }
}

/// Follows the tokens of a statement, and checks each name that precedes a parenthesis.
private struct CallFinder {
    let harmless: Set<String>
    /// The last token if it is a name, and the one before it if that is a name too.
    private var name: Range<Int>?
    private var earlier: Range<Int>?
    /// Whether the last symbol was a dot, and at most one name has followed it.
    private var isQualified = false

    init(harmless: Set<String>) { self.harmless = harmless }

    mutating func note(name next: Range<Int>) {
        if name != nil { isQualified = false }
        (earlier, name) = (name, next)
    }

    mutating func noteValue() { (earlier, name, isQualified) = (nil, nil, false) }

    /// Takes a symbol. Returns false if it begins the arguments of an unknown function.
    mutating func allows(_ symbol: UInt8, in scanner: some ScannedText) -> Bool {
        defer { (earlier, name, isQualified) = (nil, nil, symbol == UInt8(ascii: ".")) }
        guard symbol == UInt8(ascii: "("), let name else { return true }
        // An alias or a common table expression with its columns, or a type.
        if let earlier, scanner.spells(earlier, "as") || scanner.spells(earlier, "recursive") { return true }
        return !isQualified && harmless.contains(scanner.string(name).lowercased())
    }
}
