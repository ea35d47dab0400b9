// SPDX-License-Identifier: Apache-2.0

internal import ClientText

extension String {
    /// Decodes a string from a request. Nil if it is not UTF-8.
    init?(received bytes: [UInt8]) throws(AWSError) {
        self.init(validating: bytes, as: UTF8.self)
        if hasExcessiveMarks {
            throw .malformed("The request has more than \(Self.marksMax) combining marks in a row.")
        }
    }
}
