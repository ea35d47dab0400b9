// SPDX-License-Identifier: Apache-2.0

package import LayerCore
package import VolumeModel

/// Maps times to LSNs. Times are microseconds since 1970, and the log records at most one timestamp per second.
extension RestorePoint {
    /// Whether a moment can be restored from it.
    package func holds(time moment: UInt64) -> Bool { fromTime <= moment && moment <= time }

    /// The LSN of the newest state that contains no write made after `moment`. Up to a second of earlier writes may be
    /// missing, or none if the log was idle by then.
    ///
    /// - Parameter timeline: the volume's, starting before `from`
    /// - Returns: nil if the point has been made again since the moment was chosen, and no longer reaches back to it
    package func place(of moment: UInt64, in timeline: [TimelinePoint]) -> LSN? {
        // A later moment was chosen before the clock was set back.
        guard moment != time else { return LSN(lsn) }
        if let found = timeline.place(of: moment, before: LSN(lsn)), found >= LSN(from) { return found }
        return moment >= fromTime ? LSN(from) : nil
    }

    /// Records the time of a backup, given when `from` was written. That is later if the clock was set back.
    package mutating func date(_ now: UInt64, from start: UInt64) {
        (time, fromTime, originalFromTime) = (now, min(now, start), start > now ? start : nil)
    }

    /// Like `date(_:from:)`, for a point with the same `from` as `last`.
    ///
    /// A clock that was set back for good passes the original time again in small steps. One that was only briefly
    /// behind leaps past it, and the times in between belong to older points.
    package mutating func date(_ now: UInt64, after last: RestorePoint) {
        guard let original = last.originalFromTime else { return date(now, from: last.fromTime) }
        let hasLeapt = now >= original && now > last.time + 900_000_000
        date(now, from: hasLeapt ? original : last.fromTime)
        if now < original { originalFromTime = original }
    }

    /// The start of the restorable history, given that every LSN from `oldest` on is readable. It lies on a batch
    /// boundary, so that no write is split.
    ///
    /// - Returns: the LSN and the time by which the log had reached it; nil if the timeline ends before `oldest`
    package static func beginning(of oldest: LSN, in timeline: [TimelinePoint]) -> TimelinePoint? {
        guard let index = timeline.firstIndex(where: { $0.lsn >= oldest }) else { return nil }
        var found = timeline[index]
        if index > 0 {
            found.microseconds = min(found.microseconds, timeline[index - 1].microseconds + TimelinePoint.spacing)
        }
        return found
    }
}

extension [TimelinePoint] {
    /// The LSN of the newest state that contains no write made after `moment`, as in `RestorePoint.place`.
    ///
    /// - Parameter end: the end of the log; the timeline is complete up to there
    /// - Returns: nil if `moment` precedes the timeline
    package func place(of moment: UInt64, before end: LSN) -> LSN? {
        guard let index = lastPoint(notAfter: moment) else { return nil }
        // The log up to a point was written before the point's time, and the log up to the next point within a second
        // of that time.
        let isAtRest = moment - self[index].microseconds >= TimelinePoint.spacing
        let next = isAtRest ? index + 1 : index
        return Swift.min(next < count ? self[next].lsn : end, end)
    }

    /// If the clock was set back, some times occur twice, and the last occurrence counts. But a clock that was briefly
    /// behind leaps over times that it has shown before, and those did not occur again.
    private func lastPoint(notAfter moment: UInt64) -> Int? {
        guard var index = lastIndex(where: { $0.microseconds <= moment }) else { return nil }
        while index + 1 < count, moment - self[index].microseconds >= TimelinePoint.spacing,
            let peak = self[..<index].lastIndex(where: { $0.microseconds > moment }),
            self[index + 1].microseconds >= self[peak].microseconds,
            let earlier = self[..<peak].lastIndex(where: { $0.microseconds <= moment })
        {
            index = earlier
        }
        return index
    }
}
