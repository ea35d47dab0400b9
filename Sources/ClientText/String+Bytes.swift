// SPDX-License-Identifier: Apache-2.0

/// Databases compare names and values as bytes. Swift repairs invalid UTF-8, and treats canonically equivalent strings
/// as equal: "K" and the Kelvin sign, for example.
extension String {
    /// Whether decoding may have changed some of the client's bytes, so that the text must not be replayed.
    package var isLossy: Bool { unicodeScalars.contains("\u{FFFD}") }

    package var isASCII: Bool { utf8.allSatisfy { $0 < 0x80 } }

    /// The UTF-8 bytes in hexadecimal.
    package var hexUTF8: String {
        func digit(_ value: UInt8) -> UInt8 { value + (value < 10 ? UInt8(ascii: "0") : UInt8(ascii: "A") - 10) }
        return String(unsafeUninitializedCapacity: 2 * utf8.count) { text in
            for (index, byte) in utf8.enumerated() {
                (text[2 * index], text[2 * index + 1]) = (digit(byte >> 4), digit(byte & 15))
            }
            return 2 * utf8.count
        }
    }

    package var exact: ExactText { ExactText(text: self) }

    /// Like `exact`, for use in a longer string.
    package var exactKey: String { isASCII ? self : "¤" + hexUTF8 }
}

/// Text that equals only text with the same bytes.
package struct ExactText: Hashable, Sendable {
    fileprivate let text: String

    package static func == (left: Self, right: Self) -> Bool { left.text.utf8.elementsEqual(right.text.utf8) }
}
