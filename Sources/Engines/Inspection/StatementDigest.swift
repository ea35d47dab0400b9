// SPDX-License-Identifier: Apache-2.0

/// A statement without its values, its comments and its layout, so that all runs of one query look alike:
/// `SELECT * FROM t WHERE id IN (1, 2, 3)` becomes `SELECT * FROM t WHERE id IN (?, ...)`.
///
/// The statement is not parsed, so it may be truncated anywhere.
package struct StatementDigest {
    private var rest: ArraySlice<UInt8>
    private var digest: [UInt8] = []
    private let isPostgres: Bool

    package static func text(of statement: String, for engine: EngineKind) -> String {
        var scanner = StatementDigest(rest: Array(statement.utf8)[...], isPostgres: engine == .postgres)
        while !scanner.rest.isEmpty { scanner.scan() }
        _ = scanner.takeBack(" ")
        return String(decoding: scanner.digest, as: UTF8.self)
    }

    private mutating func scan() {
        guard let first = rest.first else { return }
        if isAtLineComment {
            let ends = (isPostgres ? "\n\r" : "\n").utf8
            _ = take { !ends.contains($0) }
            addBlank()
        } else if skip("/*") {
            skipComment()
            addBlank()
        } else if first <= UInt8(ascii: " ") {
            rest.removeFirst()
            addBlank()
        } else if skipValue() {
            // A list is the same query whatever its length.
            let isListed = takeBack("?, ..., ") || takeBack("?, ")
            digest += isListed ? "?, ...".utf8 : "?".utf8
        } else if Self.isOfWord(first) {
            digest += take(while: Self.isOfWord)
        } else if first == UInt8(ascii: isPostgres ? "\"" : "`") {
            digest += takeQuoted(hasEscapes: false)
        } else {
            digest.append(rest.removeFirst())
            if first == UInt8(ascii: ",") { addBlank() }
            if first == UInt8(ascii: ")") { dropRepeatedRow() }
        }
    }

    /// In MariaDB, `--` starts a comment only before white space: `1--1` is 2.
    private var isAtLineComment: Bool {
        guard rest.starts(with: "--".utf8) else { return !isPostgres && rest.first == UInt8(ascii: "#") }
        return isPostgres || rest.dropFirst(2).first ?? 0 <= UInt8(ascii: " ")
    }

    /// Skips the rest of a `/*` comment. PostgreSQL's can be nested.
    private mutating func skipComment() {
        var depth = 1
        while depth > 0, !rest.isEmpty {
            if skip("*/") {
                depth -= 1
            } else if isPostgres, skip("/*") {
                depth += 1
            } else {
                rest.removeFirst()
            }
        }
    }

    /// Skips a number, string literal or placeholder, if one comes next.
    private mutating func skipValue() -> Bool {
        let (first, second) = (rest.first ?? 0, rest.dropFirst().first ?? 0)
        switch Unicode.Scalar(first) {
        case "0"..."9": _ = take { Self.isOfWord($0) || $0 == UInt8(ascii: ".") }
        case "-" where (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(second):
            // After an operator it is the number's sign.
            guard let last = digest.last(where: { $0 != UInt8(ascii: " ") }), "(,=<>+-*/".utf8.contains(last) else {
                return false
            }
            rest.removeFirst()
            return skipValue()
        case "'": _ = takeQuoted(hasEscapes: !isPostgres)
        case "\"" where !isPostgres: _ = takeQuoted(hasEscapes: true)
        case "?" where !isPostgres: rest.removeFirst()
        case "E", "e":
            guard isPostgres, second == UInt8(ascii: "'") else { return false }
            rest.removeFirst()
            _ = takeQuoted(hasEscapes: true)
        case "$" where isPostgres:
            // `$1`, or a string quoted with `$tag$`.
            rest.removeFirst()
            let tag = take { Self.isOfWord($0) && $0 != first }
            if skip("$") { skip(past: [first] + tag + [first]) }
        default: return false
        }
        return true
    }

    /// `(?, ...), (?, ...)` is one row, however many there are.
    private mutating func dropRepeatedRow() {
        for row in ["(?)", "(?, ...)"] where takeBack("\(row), \(row)") { digest += row.utf8 }
    }

    private static func isOfWord(_ byte: UInt8) -> Bool {
        switch Unicode.Scalar(byte) {
        case "a"..."z", "A"..."Z", "0"..."9", "_", "$": true
        default: byte >= 0x80
        }
    }

    private mutating func addBlank() {
        if let last = digest.last, last != UInt8(ascii: " ") { digest.append(UInt8(ascii: " ")) }
    }

    private mutating func takeBack(_ text: String) -> Bool {
        guard digest.suffix(text.utf8.count).elementsEqual(text.utf8) else { return false }
        digest.removeLast(text.utf8.count)
        return true
    }

    private mutating func take(while belongs: (UInt8) -> Bool) -> ArraySlice<UInt8> {
        let taken = rest.prefix(while: belongs)
        rest = rest[taken.endIndex...]
        return taken
    }

    /// Consumes text from the opening quote to the closing one. A doubled quote is part of the text.
    private mutating func takeQuoted(hasEscapes: Bool) -> ArraySlice<UInt8> {
        let (whole, quote) = (rest, rest.removeFirst())
        while let byte = rest.popFirst() {
            if byte == quote, rest.first != quote { break }
            if byte == quote || (hasEscapes && byte == UInt8(ascii: "\\")) { _ = rest.popFirst() }
        }
        return whole.dropLast(rest.count)
    }

    private mutating func skip(_ text: String) -> Bool {
        guard rest.starts(with: text.utf8) else { return false }
        rest.removeFirst(text.utf8.count)
        return true
    }

    private mutating func skip(past end: some Collection<UInt8>) {
        while !rest.isEmpty, !rest.starts(with: end) { rest.removeFirst() }
        rest = rest.dropFirst(end.count)
    }
}
