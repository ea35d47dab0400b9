// SPDX-License-Identifier: Apache-2.0

/// A backup of a volume at one moment, with as much history as the storage nodes retained at the time.
package struct RestorePoint: Codable, Sendable, Equatable {
    package struct Group: Codable, Sendable, Equatable {
        package var group: UInt32
        /// The LSN at which the group's last part ended.
        package var end: UInt64
        /// The LSN of the restore point that wrote the group's manifest. An idle group keeps its manifest.
        package var manifest: UInt64
        /// The group is readable at every LSN from here on.
        package var from: UInt64
        /// The total size of the group's layers.
        package var bytes: UInt64
    }

    package struct Timestamp: Codable, Sendable, Equatable {
        package var lsn: UInt64
        package var time: UInt64
    }

    /// Every LSN from `from` to `lsn`, both included, can be restored.
    package var from: UInt64
    package var lsn: UInt64
    /// Includes all writes acknowledged up to `time`, and can restore every moment since `fromTime`. Both are
    /// microseconds since 1970.
    package var fromTime: UInt64
    package var time: UInt64
    /// The LSN of the volume's first restore point, before which the volume may not have been filled completely.
    package var first: UInt64
    /// The total size of its layers, including those shared with other restore points.
    package var bytes: UInt64
    package var groups: [Group]
    /// The time at which `from` was written, if the clock has since been set back to before it.
    package var originalFromTime: UInt64?
    /// The last timestamp in its log. A volume that lacks it has been rolled back, and has another history since.
    package var witness: Timestamp?
}

extension RestorePoint {
    /// Which restore points are needed to restore any moment since `moment`.
    ///
    /// Each holds some history, and the newest as much as any, so most older ones soon become redundant. Walks back
    /// from the newest, each time choosing the point that reaches back furthest without a gap, or else the newest
    /// before the gap.
    ///
    /// - Parameters:
    ///   - points: ascending
    ///   - moment: microseconds since 1970
    /// - Returns: their LSNs
    package static func needed(_ points: [RestorePoint], since moment: UInt64) -> Set<UInt64> {
        let all = chain(points, since: moment)
        guard points.contains(where: { $0.originalFromTime != nil }) else { return all }
        // A point that was made while the clock was behind has the LSNs of older ones, but not their times.
        return all.union(chain(points.filter { $0.originalFromTime == nil && $0.time >= moment }, since: moment))
    }

    private static func chain(_ points: [RestorePoint], since moment: UInt64) -> Set<UInt64> {
        guard var last = points.last else { return [] }
        var needed: Set<UInt64> = [last.lsn]
        var young = points.filter { $0.time >= moment }
        while true {
            // There may be tens of thousands of points, so each step looks only at the nearest ones.
            while let newest = young.last, newest.lsn >= last.lsn { young.removeLast() }
            let older = young.reversed().lazy.filter { [from = last.from] in $0.from < from }
            // A point that claims to start before an older one was made while the clock was behind.
            guard last.fromTime > moment || older.contains(where: { $0.fromTime > last.fromTime }) else { break }
            // A restore chooses by time, and one LSN can span a second without writes.
            let touching = older.prefix { [from = last.from] in $0.lsn >= from }
                .filter { [start = last.fromTime] in $0.time >= start }.min { ($0.from, $0.lsn) < ($1.from, $1.lsn) }
            guard let next = touching ?? older.first else { break }
            needed.insert(next.lsn)
            last = next
        }
        return needed
    }

    /// Like ``needed(_:since:)``, if only the restore point at `lsn` is known to have all its objects. Later ones make
    /// none redundant.
    package static func needed(_ points: [RestorePoint], since moment: UInt64, wholeAt lsn: UInt64) -> Set<UInt64> {
        needed(points, since: moment).union(needed(points.filter { $0.lsn <= lsn }, since: moment))
            .union(points.filter { $0.lsn > lsn && $0.time >= moment }.map(\.lsn))
    }

    /// The start of the gapless restore window, in microseconds since 1970.
    ///
    /// - Parameter points: ascending
    package static func earliest(_ points: [RestorePoint]) -> UInt64? {
        guard var last = points.last else { return nil }
        var start = points.count
        while true {
            while start > 0, points[start - 1].lsn >= last.from { start -= 1 }
            guard let next = points[start...].first(where: { $0.from < last.from }) else { return last.fromTime }
            last = next
        }
    }
}
