// SPDX-License-Identifier: Apache-2.0

package import Engines
internal import ProxyCore

/// A statement whose named parameters are rewritten for the server. `:name` becomes `?` for MySQL, and `$n` for
/// PostgreSQL with one number per name.
///
/// Quoted text, comments and casts such as `::int` are left unchanged. A number also counts as a name, since Drizzle
/// generates those, except inside square brackets, where it may end a slice: `x[1:2]`.
package struct NamedStatement: Sendable, Equatable {
    package private(set) var text = ""
    /// The parameter name of each placeholder, in order.
    package private(set) var names: [String] = []
    /// Whether anything follows a semicolon: another statement, or the rest of a routine.
    package private(set) var isSeveral = false
    /// Whether the text came with a `$n`, which would get the value of a named parameter.
    package private(set) var hasOwnPlaceholder = false

    package init(_ sql: String, for engine: EngineKind) {
        let source = Array(sql.utf8)
        source.withUnsafeBytes { bytes in
            switch engine {
            case .postgres:
                var scanner = PostgresScanner(bytes)
                rewrite(source, isNumbered: true) {
                    let token = scanner.next()
                    return (token == .word || token == .number, scanner.tokenStart..<scanner.index)
                }
            case .mariadb:
                var scanner = MySQLScanner(bytes)
                rewrite(source, isNumbered: false) {
                    let token = scanner.next()
                    return (token == .word || token == .number, scanner.tokenStart..<scanner.index)
                }
            }
        }
    }

    /// - Parameters:
    ///   - isNumbered: whether placeholders are numbered and can therefore be reused
    ///   - next: returns the next token and its range, which is empty at the end of the input
    private mutating func rewrite(
        _ source: [UInt8], isNumbered: Bool, _ next: () -> (isWord: Bool, range: Range<Int>)
    ) {
        var result: [UInt8] = []
        var copied = 0
        var numbers: [String: Int] = [:]
        // The offset after the latest colon, and the offset at which a word would be a parameter name.
        var (afterColon, nameStart) = (-1, -1)
        var wordEnd = -1
        var hasEnded = false
        // For each open bracket, whether it is a subscript rather than an ARRAY constructor.
        var subscripts: [Bool] = []
        var expectsConstructor = false
        while true {
            let (isWord, range) = next()
            guard let first = source[range].first else { break }
            let symbol = isWord || range.count > 1 ? 0 : first
            if symbol == UInt8(ascii: ":") {
                nameStart = range.lowerBound == afterColon ? -1 : range.upperBound
                afterColon = range.upperBound
            } else if symbol == UInt8(ascii: "[") {
                subscripts.append(!expectsConstructor)
            } else if symbol == UInt8(ascii: "]") {
                _ = subscripts.popLast()
            } else if isWord, range.lowerBound == nameStart, subscripts.last != true || !(48...57).contains(first) {
                let name = String(decoding: source[range], as: UTF8.self)
                if numbers[name] == nil || !isNumbered {
                    names.append(name)
                    numbers[name] = names.count
                }
                result += source[copied..<range.lowerBound - 1]
                // A dollar sign would continue a word: in `DELETE FROM t WHERE$1`, that is an alias.
                if isNumbered, wordEnd == range.lowerBound - 1 { result.append(UInt8(ascii: " ")) }
                result += (isNumbered ? "$\(numbers[name, default: names.count])" : "?").utf8
                copied = range.upperBound
            }
            if isWord { wordEnd = range.upperBound }
            if symbol == UInt8(ascii: "$") { hasOwnPlaceholder = true }
            if symbol == UInt8(ascii: ";") { hasEnded = true } else { isSeveral = isSeveral || hasEnded }
            let isBeforeElement = subscripts.last == false && "[,".utf8.contains(symbol)
            expectsConstructor =
                isBeforeElement || isWord && source[range].elementsEqual("array".utf8) { $0 | 0x20 == $1 }
        }
        result += source[copied...]
        text = String(decoding: result, as: UTF8.self)
    }
}
