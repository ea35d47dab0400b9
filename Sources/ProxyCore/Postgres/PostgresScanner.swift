// SPDX-License-Identifier: Apache-2.0

internal import ClientText

/// A lexer for PostgreSQL's SQL that knows just enough to find statements and the words in them.
///
/// It follows <https://www.postgresql.org/docs/current/sql-syntax-lexical.html>: quoted strings (standard, E'',
/// dollar-quoted), quoted identifiers, nested comments, numbers, identifiers. It never fails: an unterminated
/// construct runs to the end of the text, as the server will then refuse the text anyway.
public struct PostgresScanner: ScannedText {
    public enum Token: Equatable, Sendable {
        /// An unquoted identifier or keyword.
        case word
        /// A `"quoted"` identifier, quotes included.
        case quotedName
        /// A string constant of any form, quotes included.
        case string
        case number
        /// Any other single byte.
        case symbol(UInt8)
        case end
    }

    public let text: UnsafeRawBufferPointer
    /// `standard_conforming_strings` is off, so backslashes escape in ordinary strings too.
    private let backslashes: Bool
    /// Where the token last returned begins and ends.
    public private(set) var tokenStart = 0
    public private(set) var index = 0

    /// The caller keeps `text` alive and unchanged while the scanner is in use.
    public init(_ text: UnsafeRawBufferPointer, backslashes: Bool = false) {
        self.text = text
        self.backslashes = backslashes
    }

    public mutating func next() -> Token {
        skipBlank()
        tokenStart = index
        guard index < text.count else { return .end }
        let first = text[index]
        if PostgresScanner.startsWord(first) { return wordOrPrefixedString(first) }
        switch first {
        case UInt8(ascii: "'"):
            index = endOfQuoted(from: index, backslashes: backslashes)
            return .string
        case UInt8(ascii: "\""):
            index = endOfQuoted(from: index, backslashes: false)
            return .quotedName
        case UInt8(ascii: "0")...UInt8(ascii: "9"):
            while index < text.count, PostgresScanner.continuesWord(text[index]) || text[index] == UInt8(ascii: ".") {
                index += 1
            }
            return .number
        case UInt8(ascii: "$"):
            if skipDollarQuoted() { return .string }
            index += 1
            return .symbol(first)
        default:
            index += 1
            return .symbol(first)
        }
    }

    private mutating func wordOrPrefixedString(_ first: UInt8) -> Token {
        let second = byte(index + 1)
        if second == UInt8(ascii: "'") {
            switch first | 0x20 {
            case UInt8(ascii: "e"):
                index = endOfEscapeString(from: index + 1)
                return .string
            case UInt8(ascii: "b"), UInt8(ascii: "x"), UInt8(ascii: "n"):
                index = endOfQuoted(from: index + 1, backslashes: backslashes)
                return .string
            default: break
            }
        }
        var end = index + 1
        while end < text.count, PostgresScanner.continuesWord(text[end]) { end += 1 }
        index = end
        return .word
    }

    /// A constant that is continued on another line keeps its escapes.
    private func endOfEscapeString(from start: Int) -> Int {
        var probe = self
        probe.index = start
        while true {
            let end = endOfQuoted(from: probe.index, backslashes: true)
            probe.index = end
            probe.skipBlank()
            guard byte(probe.index) == UInt8(ascii: "'") else { return end }
        }
    }

    private mutating func skipBlank() {
        while index < text.count {
            let current = text[index]
            if PostgresScanner.isBlank(current) {
                index += 1
            } else if isPair(UInt8(ascii: "-"), UInt8(ascii: "-"), at: index) {
                while index < text.count, text[index] != 0x0a, text[index] != 0x0d { index += 1 }
            } else if isPair(UInt8(ascii: "/"), UInt8(ascii: "*"), at: index) {
                index = endOfComment(from: index, nests: true)
            } else {
                return
            }
        }
    }

    /// Calls `body` with a scanner for the SQL inside the string token last returned.
    func scanQuoted(_ body: (inout PostgresScanner) -> Void) {
        let content: [UInt8]
        if text[tokenStart] == UInt8(ascii: "$") {
            var tagLength = 2
            while text[tokenStart + tagLength - 1] != UInt8(ascii: "$") { tagLength += 1 }
            content = Array(text[tokenStart..<index].dropFirst(tagLength).dropLast(tagLength))
        } else {
            let escapes = backslashes || lowercasedFirst(tokenStart) == UInt8(ascii: "e")
            content = unquoted(tokenStart..<index, backslashes: escapes)
        }
        content.withUnsafeBytes { bytes in
            var inner = PostgresScanner(bytes, backslashes: backslashes)
            body(&inner)
        }
    }

    /// Skips `$tag$ ... $tag$` if one starts here.
    private mutating func skipDollarQuoted() -> Bool {
        var close = index + 1
        if close < text.count, text[close] >= UInt8(ascii: "0"), text[close] <= UInt8(ascii: "9") { return false }
        while close < text.count, text[close] != UInt8(ascii: "$") {
            guard PostgresScanner.continuesWord(text[close]) else { return false }
            close += 1
        }
        guard close < text.count else { return false }
        let tagLength = close - index + 1
        let tagStart = index
        var at = close + 1
        while at + tagLength <= text.count {
            if text[at] == UInt8(ascii: "$") {
                var same = 1
                while same < tagLength, text[at + same] == text[tagStart + same] { same += 1 }
                if same == tagLength {
                    index = at + tagLength
                    return true
                }
            }
            at += 1
        }
        index = text.count
        return true
    }

    @inline(__always)
    static func startsWord(_ byte: UInt8) -> Bool { isLetter(byte) }

    @inline(__always)
    static func continuesWord(_ byte: UInt8) -> Bool {
        byte >= 0x80 || (byte < 64 ? dollarAndDigits : letters) &>> UInt64(byte & 63) & 1 == 1
    }

    /// Bitmaps of the bytes that may continue a word, one per half of ASCII: `$` and digits; letters and `_`.
    private static let dollarAndDigits: UInt64 = 0x03ff_0010_0000_0000
    private static let letters: UInt64 = 0x07ff_fffe_87ff_fffe

    @inline(__always)
    public func begins(_ range: Range<Int>, _ prefix: StaticString) -> Bool {
        guard range.count >= prefix.utf8CodeUnitCount else { return false }
        return spells(range.lowerBound..<(range.lowerBound + prefix.utf8CodeUnitCount), prefix)
    }

    /// An identifier as the server folds it: unquoted with ASCII in lower case, quoted without its quotes.
    public func name(_ range: Range<Int>) -> String {
        byte(range.lowerBound) == UInt8(ascii: "\"") ? undoubled(range) : string(range).lowercasedASCII
    }
}
