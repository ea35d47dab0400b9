// SPDX-License-Identifier: Apache-2.0

/// A lexer for the SQL of MySQL and MariaDB that knows just enough to find statements and the words in them.
///
/// It follows <https://dev.mysql.com/doc/refman/8.0/en/language-structure.html>. The content of an executable comment
/// (`/*! ... */`, `/*M! ... */`) is scanned as ordinary SQL. The lexer never fails: an unterminated construct runs to
/// the end of the text, as the server will then refuse the text anyway.
public struct MySQLScanner: ScannedText {
    public enum Token: Equatable, Sendable {
        /// An unquoted identifier or keyword.
        case word
        /// A quoted identifier, quotes included.
        case quotedName
        /// A string constant, quotes included.
        case string
        case number
        /// `@name`, in any of its forms.
        case userVariable
        /// `@@name`, `@@session.name`.
        case systemVariable
        /// `:=`
        case assign
        /// Any other single byte.
        case symbol(UInt8)
        case end
    }

    /// The character sets in which a character's second byte may be that of a backslash or a backtick.
    enum DoubleByteSet: String, CaseIterable, Sendable {
        case big5, cp932, gb18030, gbk, sjis

        /// The one that a variable's value or a SET NAMES statement mentions.
        init?(namedIn text: String) {
            let text = text.lowercased()
            guard let found = Self.allCases.first(where: { text.contains($0.rawValue) }) else { return nil }
            self = found
        }

        func isLead(_ byte: UInt8) -> Bool {
            switch self {
            case .big5: byte >= 0xa1 && byte <= 0xf9
            case .gb18030, .gbk: byte >= 0x81 && byte <= 0xfe
            case .cp932, .sjis: (byte >= 0x81 && byte <= 0x9f) || (byte >= 0xe0 && byte <= 0xfc)
            }
        }
    }

    /// The parts of `sql_mode` and the character set that change where a token ends.
    public struct Mode: Sendable, Equatable {
        public var ansiQuotes = false
        public var noBackslashEscapes = false
        var doubleByteSet: DoubleByteSet?

        public init() {}
    }

    public let text: UnsafeRawBufferPointer
    var mode: Mode
    private var inExecutableComment = false
    /// An executable comment has been passed that some servers skip.
    private(set) var hasConditionalComment = false
    /// An optimizer hint has been passed that mentions `timestamp`.
    private(set) var hasTimestampHint = false
    /// Where the token last returned begins and ends.
    public private(set) var tokenStart = 0
    public private(set) var index = 0

    /// The caller keeps `text` alive and unchanged while the scanner is in use.
    public init(_ text: UnsafeRawBufferPointer, mode: Mode = Mode()) {
        self.text = text
        self.mode = mode
    }

    public var token: Range<Int> { tokenStart..<index }

    @inline(__always)
    public func isDoubleByte(at index: Int) -> Bool {
        guard let set = mode.doubleByteSet else { return false }
        return set.isLead(byte(index)) && byte(index + 1) >= 0x40
    }

    public mutating func next() -> Token {
        skipBlank()
        tokenStart = index
        guard index < text.count else { return .end }
        let first = text[index]
        if MySQLScanner.startsWord(first) { return wordOrPrefixedString(first) }
        switch first {
        case UInt8(ascii: "'"):
            index = endOfQuoted(from: index, backslashes: !mode.noBackslashEscapes)
            return .string
        case UInt8(ascii: "\""):
            index = endOfQuoted(from: index, backslashes: !mode.ansiQuotes && !mode.noBackslashEscapes)
            return mode.ansiQuotes ? .quotedName : .string
        case UInt8(ascii: "`"):
            index = endOfQuoted(from: index, backslashes: false)
            return .quotedName
        case UInt8(ascii: "0")...UInt8(ascii: "9"):
            // 1e5 and 0x1F are numbers, and so is a name that begins with a digit, which does no harm here.
            while MySQLScanner.continuesWord(byte(index)) || byte(index) == UInt8(ascii: ".") { skipCharacter() }
            return .number
        case UInt8(ascii: "@"): return variable()
        case UInt8(ascii: ":") where byte(index + 1) == UInt8(ascii: "="):
            index += 2
            return .assign
        default:
            index += 1
            return .symbol(first)
        }
    }

    private mutating func wordOrPrefixedString(_ first: UInt8) -> Token {
        if byte(index + 1) == UInt8(ascii: "'"), first | 0x20 == UInt8(ascii: "x") || first | 0x20 == UInt8(ascii: "b")
        {
            index = endOfQuoted(from: index + 1, backslashes: false)
            return .string
        }
        while index < text.count, MySQLScanner.continuesWord(text[index]) { skipCharacter() }
        return .word
    }

    @inline(__always)
    private mutating func skipCharacter() { index += isDoubleByte(at: index) ? 2 : 1 }

    private mutating func variable() -> Token {
        index += 1
        let system = byte(index) == UInt8(ascii: "@")
        if system { index += 1 }
        switch byte(index) {
        case UInt8(ascii: "'"), UInt8(ascii: "\""), UInt8(ascii: "`"):
            index = endOfQuoted(from: index, backslashes: false)
        default:
            while MySQLScanner.continuesWord(byte(index)) || byte(index) == UInt8(ascii: ".") { skipCharacter() }
            // The name after a scope may be quoted.
            if system, isPair(UInt8(ascii: "."), UInt8(ascii: "`"), at: index - 1) {
                index = endOfQuoted(from: index, backslashes: false)
            }
        }
        return system ? .systemVariable : .userVariable
    }

    private mutating func skipBlank() {
        while index < text.count {
            let current = text[index]
            if MySQLScanner.isBlank(current) {
                index += 1
            } else if current == UInt8(ascii: "#")
                || (current == UInt8(ascii: "-") && byte(index + 1) == current && byte(index + 2) <= 0x20)
            {
                while index < text.count, text[index] != 0x0a { index += 1 }
            } else if isPair(UInt8(ascii: "/"), UInt8(ascii: "*"), at: index) {
                skipComment()
            } else if inExecutableComment, isPair(UInt8(ascii: "*"), UInt8(ascii: "/"), at: index) {
                inExecutableComment = false
                index += 2
            } else {
                return
            }
        }
    }

    private mutating func skipComment() {
        var at = index + 2
        let isForMariaDB = byte(at) == UInt8(ascii: "M") && byte(at + 1) == UInt8(ascii: "!")
        if isForMariaDB { at += 1 }
        if byte(at) == UInt8(ascii: "!") {
            at += 1
            let version = at
            while MySQLScanner.isDigit(byte(at)) { at += 1 }
            // MariaDB skips what is meant for MySQL 5.7 and later.
            if isForMariaDB || (Int(string(version..<at)) ?? 0) >= 50700 { hasConditionalComment = true }
            index = min(at, text.count)
            inExecutableComment = true
            return
        }
        index = endOfComment(from: index, nests: false)
        if byte(at) == UInt8(ascii: "+"), string(at..<index).lowercased().contains("timestamp") {
            hasTimestampHint = true
        }
    }

    @inline(__always)
    static func startsWord(_ byte: UInt8) -> Bool { isLetter(byte) || byte == UInt8(ascii: "$") }

    @inline(__always)
    static func continuesWord(_ byte: UInt8) -> Bool { startsWord(byte) || isDigit(byte) }

    /// Whether the token last returned spells `word`.
    @inline(__always)
    public func isWord(_ word: StaticString) -> Bool { spells(tokenStart..<index, word) }

    /// Calls `body` with a scanner for the SQL inside the string token last returned.
    func scanQuoted(_ body: (inout MySQLScanner) -> Void) {
        unquoted(token, backslashes: !mode.noBackslashEscapes).withUnsafeBytes { bytes in
            var inner = MySQLScanner(bytes, mode: mode)
            body(&inner)
        }
    }

    /// An identifier without its quotes, in lower case.
    public func name(_ range: Range<Int>) -> String { exactName(range).lowercased() }

    /// An identifier without its quotes.
    func exactName(_ range: Range<Int>) -> String {
        "`\"".utf8.contains(byte(range.lowerBound)) ? undoubled(range) : string(range)
    }

    /// A user variable's name without `@` and quotes.
    public func variableName(_ range: Range<Int>) -> String {
        var raw = Substring(string(range)).dropFirst()
        if let first = raw.first, "'\"`".contains(first) { raw = raw.dropFirst().dropLast() }
        return raw.lowercased()
    }
}
