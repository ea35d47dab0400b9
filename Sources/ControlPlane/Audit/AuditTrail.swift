// SPDX-License-Identifier: Apache-2.0

internal import Foundation
package import Logging
internal import Synchronization

/// Who called the API, when, from where and with which result: a record of every answer, in files of the region.
///
/// No call waits for a disk. A thread writes the records of what has been answered and makes them durable, at most five times a
/// second, so a crash loses less than a second of them. While that fails, as on a full disk, calls are answered all the same:
/// records wait in memory until there is no more room (`AuditQueue`), the log says so, and `metrics` has how many there are.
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
    ///   - directory: made when there is something to write
    ///   - hasReads: whether calls that only read, and those of the Data API, have a record; refused ones always have
    package init(directory: String, hasReads: Bool, logger: Logger) {
        let log = AuditLog(directory: directory)
        self.log = log
        self.hasReads = hasReads
        self.logger = logger
        writer = Mutex(AuditWriter(log))
        Thread.detachNewThread { [self] in writeAll() }
    }

    package func note(_ record: AuditRecord) {
        guard hasReads || !(record.readOnly || record.isData) || record.errorCode != nil else { return }
        // Who reads a stream asks once a second. That he began to has a record.
        guard record.eventName != "GetRecords" || record.errorCode != nil else { return }
        if queue.withLock({ $0.add(record, at: .now) }) { bell.signal() }
    }

    /// Writes what is waiting. Blocks; throws if the disk does not take it.
    package func flush() throws {
        try writer.withLock { writer in
            while let records = queue.withLock({ $0.next }) {
                if try writer.append(records) {
                    logger.warning(
                        "the oldest records of the audit trail are gone: it has a tenth of its disk",
                        metadata: ["directory": "\(log.directory)"])
                }
                queue.withLock { $0.removeFirst(records.count) }
            }
        }
    }

    /// Writes what is waiting, before the process ends.
    package func close() {
        var reason = "there were too many"
        do { try flush() } catch { reason = "\(error)" }
        let lost = queue.withLock { $0.untold }
        guard lost > 0 else { return }
        logger.error("calls have no record in the audit trail", metadata: ["calls": "\(lost)", "reason": "\(reason)"])
    }

    private func writeAll() {
        var trouble: String?
        while true {
            bell.wait()
            do {
                try flush()
                if trouble != nil { logger.notice("the audit trail is written again") }
                trouble = nil
            } catch {
                // The disk that is full may have the logs as well.
                if trouble != "\(error)" {
                    logger.error(
                        "the audit trail cannot be written; its records wait in memory",
                        metadata: ["directory": "\(log.directory)", "error": "\(error)"])
                }
                trouble = "\(error)"
                bell.signal()
            }
            Thread.sleep(forTimeInterval: trouble == nil ? Self.pauseSeconds : Self.pauseAfterFailure)
        }
    }

    /// In Prometheus' text format. Records that go on waiting mean that the disk does not take them.
    var metrics: String {
        let (waiting, omitted) = queue.withLock { ($0.count, $0.omitted) }
        return """
            # TYPE AuditRecordsWaiting gauge
            AuditRecordsWaiting \(waiting)
            # TYPE AuditRecordsOmitted counter
            AuditRecordsOmitted \(omitted)

            """
    }
}
