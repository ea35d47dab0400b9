// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import Synchronization

/// The time by which backups, logs and other history expire, and keys and passwords rotate. A wall clock that is wrong
/// for a minute must do no lasting harm, so a leap forward is believed only after a day.
package struct ExpiryClock: Sendable {
    private static let shared = Mutex(ExpiryClock())
    private static let probation = Duration.seconds(86400)
    private static let toleranceMicroseconds: UInt64 = 60_000_000

    private var trusted: (time: UInt64, at: ContinuousClock.Instant)?

    package init() {}

    /// The process's own clock, in microseconds since 1970. It notices only leaps that follow a recent reading.
    package static var now: UInt64 {
        shared.withLock { $0.read(UInt64(max(0, Date().timeIntervalSince1970) * 1_000_000)) }
    }

    /// - Parameter wall: microseconds since 1970, like the result
    package mutating func read(_ wall: UInt64, at now: ContinuousClock.Instant = .now) -> UInt64 {
        if let trusted, now - trusted.at < Self.probation {
            let expected = trusted.time + UInt64((now - trusted.at) / .microseconds(1))
            if wall > expected + Self.toleranceMicroseconds { return expected }
            // Keep the earlier reading, or the return from a step back would count as a leap.
            if wall + Self.toleranceMicroseconds < expected { return wall }
        }
        trusted = (wall, now)
        return wall
    }
}
