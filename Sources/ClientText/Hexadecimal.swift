// SPDX-License-Identifier: Apache-2.0

extension Sequence<UInt8> {
    /// Two lowercase digits for each byte.
    package var hexadecimal: String { hexadecimal(digits: Array("0123456789abcdef".utf8)) }

    package var uppercaseHexadecimal: String { hexadecimal(digits: Array("0123456789ABCDEF".utf8)) }

    private func hexadecimal(digits: [UInt8]) -> String {
        var text: [UInt8] = []
        text.reserveCapacity(2 * underestimatedCount)
        for byte in self {
            text.append(digits[Int(byte >> 4)])
            text.append(digits[Int(byte & 15)])
        }
        return String(decoding: text, as: UTF8.self)
    }
}
