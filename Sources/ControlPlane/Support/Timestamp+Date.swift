// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Files
internal import Foundation

extension Timestamp {
    static var now: Timestamp { Timestamp(Date()) }

    /// Clamped to the years 1970 to 9999: a file's time can be anything.
    init(_ date: Date) {
        self.init(milliseconds: Int64(min(max(0, date.timeIntervalSince1970), 253_402_300_799) * 1000))
    }

    /// This reading of the wall clock, less any leap forward that `ExpiryClock` does not believe yet.
    var forExpiry: Timestamp {
        Timestamp(milliseconds: milliseconds - max(0, Self.now.milliseconds - Int64(ExpiryClock.now / 1000)))
    }

    var date: Date { Date(timeIntervalSince1970: Double(milliseconds) / 1000) }

    /// `2026-12-20`
    var day: String { String(iso8601.prefix(10)) }
}
