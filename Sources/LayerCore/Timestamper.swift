// SPDX-License-Identifier: Apache-2.0

/// Decides when a writer logs a `TimelinePoint`. Times are wall-clock microseconds since 1970.
///
/// Writes are stamped once per `TimelinePoint.spacing`. An idle log needs no stamps unless the clock is set back. The
/// timeline must then show whether the clock ran through the same times again or leapt over them, so it gets a stamp
/// when the clock falls behind, some just before it catches up, and one when it has.
public struct Timestamper: Sendable {
    private var last: UInt64 = 0
    /// The last stamp before each time the clock was set back, until the clock passes it again. The lowest is last.
    private var peaks: [UInt64] = []

    public init() {}

    /// - Parameter isWriting: whether a batch is being gathered. If not, ask several times a second.
    public func isDue(at now: UInt64, isWriting: Bool) -> Bool {
        let spacing = TimelinePoint.spacing
        if now < last { return true }
        if let peak = peaks.last, now + 2 * spacing >= peak { return now >= peak || now - last > spacing / 2 }
        return isWriting && now - last > spacing
    }

    /// Notes that a stamp was logged.
    public mutating func record(_ now: UInt64) {
        if now < last { peaks.append(last) } else { peaks.removeAll { $0 <= now } }
        last = now
    }
}
