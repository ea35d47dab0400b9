// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol

/// Records waiting to be written. Records that do not fit are dropped, and the trail gets a count in their place.
package struct AuditQueue: Sendable {
    /// Bounds the backlog while disk writes fail.
    package static let recordsMax = 5_000
    /// Records per write. Limited because a failing write is retried repeatedly.
    package static let batchMax = 250
    /// Anyone who can reach the port can send invalid requests, and recording them must not fill the disk.
    package static let strangersPerHourMax = 600

    private var waiting: [AuditRecord] = []
    private var strangers = (hour: "", count: 0)
    /// Dropped records that the trail does not account for yet.
    private var unreported = 0
    private var lastDropped: AuditRecord?
    /// Records dropped since the process started.
    package private(set) var omitted = 0

    package init() {}

    package var count: Int { waiting.count }
    /// Calls that would be missing from the trail if the process exited now.
    package var untold: Int { waiting.count + unreported }

    /// The next batch: the oldest records, all from the same day. Nil if the queue is empty.
    package var next: [AuditRecord]? {
        guard let day = waiting.first?.day else { return nil }
        return Array(waiting.prefix(Self.batchMax).prefix { $0.day == day })
    }

    /// - Parameter now: when the call was answered
    /// - Returns: whether the record was added to an empty queue
    package mutating func add(_ record: AuditRecord, at now: Timestamp) -> Bool {
        let isFirst = waiting.isEmpty
        var record = record
        record.eventTime = "\(now.iso8601.prefix(19))Z"
        guard waiting.count < Self.recordsMax, admits(record) else {
            omitted += 1
            unreported += 1
            lastDropped = record
            return false
        }
        reportOmitted()
        waiting.append(record)
        return isFirst
    }

    /// Queues the count of the records that were dropped since the last one, if there are any.
    package mutating func reportOmitted() {
        guard let last = lastDropped.take() else { return }
        waiting.append(last.replacing(unreported))
        unreported = 0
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
