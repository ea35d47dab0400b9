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

extension [UInt8] {
    /// Nil unless `digits` are pairs of ASCII hexadecimal digits, in either case.
    package init?(hexadecimal digits: some Collection<UInt8>) {
        let values = digits.compactMap(\.hexDigitValue)
        guard values.count == digits.count, values.count.isMultiple(of: 2) else { return nil }
        self = stride(from: 0, to: values.count, by: 2).map { values[$0] << 4 | values[$0 + 1] }
    }
}

extension UInt8 {
    /// The value of an ASCII hexadecimal digit.
    package var hexDigitValue: UInt8? {
        switch self {
        case UInt8(ascii: "0")...UInt8(ascii: "9"): self - UInt8(ascii: "0")
        case UInt8(ascii: "A")...UInt8(ascii: "F"): self - UInt8(ascii: "A") + 10
        case UInt8(ascii: "a")...UInt8(ascii: "f"): self - UInt8(ascii: "a") + 10
        default: nil
        }
    }
}
