// SPDX-License-Identifier: Apache-2.0

/// The time by which backups expire. A wall clock that is wrong for a minute must not delete them for good, so a leap
/// forward is believed only after a day.
package struct ExpiryClock: Sendable {
    private static let probation = Duration.seconds(86400)
    private static let toleranceMicroseconds: UInt64 = 60_000_000

    private var trusted: (time: UInt64, at: ContinuousClock.Instant)?

    package init() {}

    /// - Parameter wall: microseconds since 1970, like the result
    package mutating func read(_ wall: UInt64, at now: ContinuousClock.Instant = .now) -> UInt64 {
        if let trusted, now - trusted.at < Self.probation {
            let expected = trusted.time + UInt64((now - trusted.at) / .microseconds(1))
            if wall > expected + Self.toleranceMicroseconds { return expected }
        }
        trusted = (wall, now)
        return wall
    }
}
