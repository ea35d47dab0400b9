// SPDX-License-Identifier: Apache-2.0

/// Databases compare names and values as bytes. Swift repairs invalid UTF-8, and treats canonically equivalent strings
/// as equal: "K" and the Kelvin sign, for example.
extension String {
    /// Whether decoding may have changed some of the client's bytes, so that the text must not be replayed.
    package var isLossy: Bool { unicodeScalars.contains("\u{FFFD}") }

    package var isASCII: Bool { utf8.allSatisfy { $0 < 0x80 } }

    /// Folded as PostgreSQL folds identifiers and the names of parameters.
    package var lowercasedASCII: String {
        let capitals = UInt8(ascii: "A")...UInt8(ascii: "Z")
        return String(decoding: utf8.map { capitals.contains($0) ? $0 | 0x20 : $0 }, as: UTF8.self)
    }

    /// The UTF-8 bytes in hexadecimal, as MySQL's `HEX` returns them.
    package var hexUTF8: String { utf8.uppercaseHexadecimal }

    package var exact: ExactText { ExactText(text: self) }

    /// Like `exact`, for use in a longer string.
    package var exactKey: String { isASCII ? self : "¤" + hexUTF8 }
}

/// Text that equals only text with the same bytes.
package struct ExactText: Hashable, Sendable {
    fileprivate let text: String

    package static func == (left: Self, right: Self) -> Bool { left.text.utf8.elementsEqual(right.text.utf8) }
}
