// SPDX-License-Identifier: Apache-2.0

extension BinaryInteger {
    /// The decimal digits, after as many zeros as make them at least `width` long.
    package func zeroPadded(to width: Int) -> String {
        let digits = String(self)
        return String(repeating: "0", count: Swift.max(0, width - digits.count)) + digits
    }
}
