// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol

/// Records on their way to the disk. What finds no room is counted, and the count takes its place in the trail.
package struct AuditQueue: Sendable {
    /// For a disk that takes nothing for a while.
    package static let recordsMax = 5_000
    /// So many are written at a time: a disk that takes none is tried again and again.
    package static let batchMax = 250
    /// Whoever reaches the port can send nonsense: refusing it must not fill the disk.
    package static let strangersPerHourMax = 600

    private var waiting: [AuditRecord] = []
    private var strangers = (hour: "", count: 0)
    /// Those that the trail does not tell of yet.
    private var unreported = 0
    /// Since the process began.
    package private(set) var omitted = 0

    package init() {}

    package var count: Int { waiting.count }
    /// Calls that the trail would never tell of if the process ended now.
    package var untold: Int { waiting.count + unreported }

    /// Some of the oldest records, all of one day; nil when there are none.
    package var next: [AuditRecord]? {
        guard let day = waiting.first?.day else { return nil }
        return Array(waiting.prefix(Self.batchMax).prefix { $0.day == day })
    }

    /// - Parameter now: when the call was answered
    /// - Returns: whether nothing was waiting before
    package mutating func add(_ record: AuditRecord, at now: Timestamp) -> Bool {
        let isFirst = waiting.isEmpty
        var record = record
        record.eventTime = "\(now.iso8601.prefix(19))Z"
        guard waiting.count < Self.recordsMax, admits(record) else {
            omitted += 1
            unreported += 1
            return false
        }
        if unreported > 0 {
            waiting.append(record.replacing(unreported))
            unreported = 0
        }
        waiting.append(record)
        return isFirst
    }

    package mutating func removeFirst(_ count: Int) { waiting.removeFirst(count) }

    private mutating func admits(_ record: AuditRecord) -> Bool {
        guard record.isFromStranger else { return true }
        let hour = String(record.eventTime.prefix(13))
        if strangers.hour != hour { strangers = (hour, 0) }
        strangers.count += 1
        return strangers.count <= Self.strangersPerHourMax
    }
}
