// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation

extension Timestamp {
    static var now: Timestamp { Timestamp(Date()) }

    init(_ date: Date) { self.init(milliseconds: Int64(date.timeIntervalSince1970 * 1000)) }

    var date: Date { Date(timeIntervalSince1970: Double(milliseconds) / 1000) }

    /// `2026-12-20`
    var day: String { String(iso8601.prefix(10)) }
}
