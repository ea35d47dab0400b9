// SPDX-License-Identifier: Apache-2.0

/// Swift sorts each run of combining marks in quadratic time whenever it hashes or compares a string. A few megabytes
/// of them would occupy a thread for an hour, so text from clients is checked where it is decoded.
extension String {
    /// The longest run that is accepted. Real text needs at most 30 (Unicode Standard Annex #15, section 13).
    package static let marksMax = 100

    package var hasExcessiveMarks: Bool {
        guard utf8.count > Self.marksMax, !isASCII else { return false }
        var run = 0
        return unicodeScalars.contains { scalar in
            run = scalar.isMark ? run + 1 : 0
            return run > Self.marksMax
        }
    }

    /// The text with U+FFFD inserted to break up excessive runs, which makes it `isLossy`.
    package var boundingMarks: String {
        guard hasExcessiveMarks else { return self }
        var result = UnicodeScalarView()
        var run = 0
        for scalar in unicodeScalars {
            run = scalar.isMark ? run + 1 : 0
            if run > Self.marksMax {
                result.append("\u{FFFD}")
                run = 1
            }
            result.append(scalar)
        }
        return String(result)
    }
}

extension Unicode.Scalar {
    /// Some marks, such as U+0F73, are not reordered themselves but decompose into marks that are.
    fileprivate var isMark: Bool {
        value >= 0x300 && (properties.isGraphemeExtend || properties.canonicalCombiningClass != .notReordered)
    }
}
