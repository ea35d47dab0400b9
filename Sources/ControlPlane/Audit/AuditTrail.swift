// SPDX-License-Identifier: Apache-2.0

internal import Foundation
package import Logging
internal import Synchronization
internal import Threads

/// Records who called the API, when, from where and with what result: one record per response, in the region's files.
///
/// Calls never wait for the disk. A thread writes and syncs the records at most five times a second, so a crash loses
/// less than a second of them. If writes fail, as on a full disk, calls are still answered: records wait in memory
/// until `AuditQueue` is full, the failure is logged, and `metrics` reports the backlog.
package final class AuditTrail: Sendable {
    private static let pauseSeconds = 0.2
    private static let pauseAfterFailure = 5.0

    let log: AuditLog
    private let hasReads: Bool
    private let logger: Logger
    private let queue = Mutex(AuditQueue())
    private let writer: Mutex<AuditWriter>
    private let bell = DispatchSemaphore(value: 0)

    /// - Parameters:
    ///   - directory: created on the first write
    ///   - hasReads: whether to record read-only and Data API calls; refused calls are always recorded
    package init(directory: String, hasReads: Bool, logger: Logger) {
        let log = AuditLog(directory: directory)
        self.log = log
        self.hasReads = hasReads
        self.logger = logger
        writer = Mutex(AuditWriter(log))
        startThread("audit") { [self] in writeAll() }
    }

    package func note(_ record: AuditRecord) {
        guard hasReads || !(record.readOnly || record.isData) || record.errorCode != nil else { return }
        // Stream consumers poll once a second. The call that starts their reading is still recorded.
        guard record.eventName != "GetRecords" || record.errorCode != nil else { return }
        if queue.withLock({ $0.add(record, at: .now) }) { bell.signal() }
    }

    /// Writes the records queued so far. Blocks, and throws if the write fails.
    package func flush() throws {
        try writer.withLock { writer in
            // Under steady traffic the queue is never empty.
            var left = queue.withLock { $0.count }
            while left > 0, let records = queue.withLock({ $0.next }) {
                if try writer.append(records) {
                    logger.warning(
                        "deleted the oldest audit records early: the audit trail is limited to 10% of the disk",
                        metadata: ["directory": "\(log.directory)"])
                }
                left -= records.count
                queue.withLock { $0.removeFirst(records.count) }
            }
            // `note` rings only for an empty queue.
            if queue.withLock({ $0.count }) > 0 { bell.signal() }
        }
    }

    /// Writes the queued records before the process exits.
    package func close() {
        do {
            try flushAll()
        } catch {
            let lost = queue.withLock { $0.untold }
            logger.error("the audit trail is missing API calls", metadata: ["calls": "\(lost)", "reason": "\(error)"])
        }
    }

    /// Like `flush`, followed by the count of dropped records, which otherwise waits for the next call.
    private func flushAll() throws {
        try flush()
        queue.withLock { $0.reportOmitted() }
        try flush()
    }

    private func writeAll() {
        var trouble: String?
        while true {
            bell.wait()
            do {
                try trouble == nil ? flush() : flushAll()
                if trouble != nil { logger.notice("audit trail writes have resumed") }
                trouble = nil
            } catch {
                // Repeated errors are logged once, since the log may be on the same full disk.
                if trouble != "\(error)" {
                    logger.error(
                        "the audit trail cannot be written; records are queued in memory",
                        metadata: ["directory": "\(log.directory)", "error": "\(error)"])
                }
                trouble = "\(error)"
                bell.signal()
            }
            Thread.sleep(forTimeInterval: trouble == nil ? Self.pauseSeconds : Self.pauseAfterFailure)
        }
    }

    /// In Prometheus text format. A persistent backlog means that disk writes are failing.
    var metrics: String {
        let (waiting, omitted) = queue.withLock { ($0.count, $0.omitted) }
        return """
            # HELP AuditRecordsWaiting Records of API calls that are not on disk yet.
            # TYPE AuditRecordsWaiting gauge
            AuditRecordsWaiting \(waiting)
            # HELP AuditRecordsOmitted Records of API calls that were left out of the audit trail.
            # TYPE AuditRecordsOmitted counter
            AuditRecordsOmitted \(omitted)

            """
    }
}
