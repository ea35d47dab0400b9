// SPDX-License-Identifier: Apache-2.0

internal import ClientText

/// The text a lexer goes over, and the rules that all dialects of SQL share.
public protocol ScannedText {
    var text: UnsafeRawBufferPointer { get }
    /// Whether a character begins at `index` whose second byte may look like ASCII.
    func isDoubleByte(at index: Int) -> Bool
}

extension ScannedText {
    @inline(__always)
    public func isDoubleByte(at index: Int) -> Bool { false }

    /// The byte at that index; 0 past the end.
    @inline(__always)
    func byte(_ at: Int) -> UInt8 { at < text.count ? text[at] : 0 }

    @inline(__always)
    func isPair(_ first: UInt8, _ second: UInt8, at index: Int) -> Bool {
        text[index] == first && byte(index + 1) == second
    }

    /// The index just past the quoted token that opens at `start`. A doubled quote does not close it, nor does a
    /// backslash-escaped one if `backslashes` is set.
    func endOfQuoted(from start: Int, backslashes: Bool) -> Int {
        let quote = text[start]
        var index = start + 1
        while index < text.count {
            let current = text[index]
            if (backslashes && current == UInt8(ascii: "\\")) || isDoubleByte(at: index) {
                index += 2
            } else if current == quote {
                index += 1
                guard byte(index) == quote else { return index }
                index += 1
            } else {
                index += 1
            }
        }
        return text.count
    }

    /// The SQL in a quoted token, with escaped quotes and white space restored. Numeric escapes are not decoded.
    func unquoted(_ token: Range<Int>, backslashes: Bool) -> [UInt8] {
        let start = Self.isLetter(text[token.lowerBound]) ? token.lowerBound + 1 : token.lowerBound
        var content: [UInt8] = []
        var index = start + 1
        while index < token.upperBound - 1 {
            let isEscape = text[index] == text[start] || (backslashes && text[index] == UInt8(ascii: "\\"))
            if isDoubleByte(at: index) {
                content.append(text[index])
                index += 1
            }
            if isEscape { index += 1 }
            switch text[index] {
            case UInt8(ascii: "n") where isEscape: content.append(0x0a)
            case UInt8(ascii: "r") where isEscape: content.append(0x0d)
            case UInt8(ascii: "t") where isEscape: content.append(0x09)
            default: content.append(text[index])
            }
            index += 1
        }
        return content
    }

    /// The index just past the comment that opens at `start`.
    func endOfComment(from start: Int, nests: Bool) -> Int {
        var depth = 1
        var index = start + 2
        while index < text.count {
            if nests, isPair(UInt8(ascii: "/"), UInt8(ascii: "*"), at: index) {
                depth += 1
                index += 2
            } else if isPair(UInt8(ascii: "*"), UInt8(ascii: "/"), at: index) {
                depth -= 1
                index += 2
                if depth == 0 { return index }
            } else {
                index += 1
            }
        }
        return text.count
    }

    @inline(__always)
    static func isBlank(_ byte: UInt8) -> Bool { byte == 0x20 || (byte >= 0x09 && byte <= 0x0d) || byte == 0 }

    @inline(__always)
    static func isLetter(_ byte: UInt8) -> Bool {
        let lower = byte | 0x20
        return (lower >= 0x61 && lower <= 0x7a) || byte == UInt8(ascii: "_") || byte >= 0x80
    }

    @inline(__always)
    static func isDigit(_ byte: UInt8) -> Bool { byte >= 0x30 && byte <= 0x39 }

    /// Whether the bytes `range` spell `word` (lower case ASCII), without regard to case.
    @inline(__always)
    public func spells(_ range: Range<Int>, _ word: StaticString) -> Bool {
        guard range.count == word.utf8CodeUnitCount else { return false }
        let expected = word.utf8Start
        for offset in 0..<range.count {
            var byte = text[range.lowerBound + offset]
            if byte >= 0x41, byte <= 0x5a { byte |= 0x20 }
            if byte != expected[offset] { return false }
        }
        return true
    }

    public func string(_ range: Range<Int>) -> String {
        String(decoding: UnsafeRawBufferPointer(rebasing: text[range]), as: UTF8.self).boundingMarks
    }

    /// A quoted identifier without its quotes.
    func undoubled(_ range: Range<Int>) -> String {
        String(decoding: unquoted(range, backslashes: false), as: UTF8.self).boundingMarks
    }

    @inline(__always)
    public func lowercasedFirst(_ at: Int) -> UInt8 { text[at] | 0x20 }
}
