// SPDX-License-Identifier: Apache-2.0

package import Foundation

/// Timestamps in a volume's log are microseconds since 1970.
extension Date {
    package init(microseconds: UInt64) { self.init(timeIntervalSince1970: Double(microseconds) / 1_000_000) }

    package var microseconds: UInt64 { UInt64(max(0, timeIntervalSince1970) * 1_000_000) }
}
