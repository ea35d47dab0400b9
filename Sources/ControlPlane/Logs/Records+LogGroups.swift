// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
internal import Engines

/// A log group of CloudWatch Logs. Its events are in a `SealedStore`, with a series for each stream.
package struct LogGroupRecord: StateRecord {
    package static let kind = "logGroup"
    /// The Enhanced Monitoring group, which has one stream per `DbiResourceId`.
    static let osMetrics = "RDSOSMetrics"

    /// Its name.
    package var id: String
    package var created = Timestamp.now
    /// Nil keeps events for as long as there is space.
    package var retentionDays: Int?
    /// The id of the customer's key that new events are sealed under; nil: the region's own.
    package var masterKey: String?
    package var tags: [Tag] = []
}

extension LogGroupRecord {
    /// The group's name in the store. A group recreated under the same name does not inherit the old events.
    var stored: String { "\(id)@\(created.milliseconds)" }

    /// The retention cutoff, in milliseconds since 1970.
    func oldest(now: Timestamp) -> Int64 { retentionDays.map { now.milliseconds - Int64($0) * 86_400_000 } ?? 0 }
}

extension Account {
    func logGroupARN(_ name: String) -> String { arn(in: "logs", "log-group:\(name)") }
}

extension EngineLog {
    /// Splits complete log lines into events. As on AWS, a multi-line message is one event.
    package func events(in text: String) -> [String] {
        var events: [[UInt8]] = []
        var last: ArraySlice<UInt8> = []
        for line in Array(text.utf8).split(separator: UInt8(ascii: "\n")) {
            if events.isEmpty || begins(line, after: last) {
                events.append(Array(line))
            } else {
                events[events.count - 1] += [UInt8(ascii: "\n")] + line
            }
            last = line
        }
        return events.map { String(decoding: $0, as: UTF8.self) }
    }

    private func begins(_ line: ArraySlice<UInt8>, after last: ArraySlice<UInt8>) -> Bool {
        switch self {
        case .postgresql, .error: return !line.starts(with: "\t".utf8)
        // An entry starts with a timestamp, which MariaDB omits if it is unchanged.
        case .general:
            return line.starts(with: "\t\t".utf8)
                || String(decoding: line.prefix(11), as: UTF8.self).contains(/^(\d{6} [ \d]\d|\d{4}-\d\d-\d\dT)/)
        case .slowQuery:
            let time = "# Time:".utf8
            return line.starts(with: time) || (line.starts(with: "# User@Host:".utf8) && !last.starts(with: time))
        }
    }
}
