// SPDX-License-Identifier: Apache-2.0

package import Foundation
internal import Glibc

/// Where an engine records client activity while its cluster has an activity stream.
package struct ActivitySource: Sendable {
    /// The engine only appends to this file. A record is a line plus any following lines that begin with a tab.
    package var path: String
    /// The log for lines that are not client activity.
    package var log: String
    package var reader: any ActivityReader
}

/// Parses an engine's activity records. It tracks connected sessions, so each run of the engine needs a new reader.
package protocol ActivityReader: Sendable {
    /// - Parameter record: without its final newline
    mutating func read(_ record: ArraySlice<UInt8>, into text: inout ActivityText)
    /// Called when the engine has been quiet for a moment, so the last record can be considered complete.
    mutating func finish(into text: inout ActivityText)
    /// Called when records are skipped, which might have shown that the last one is not what it claims to be.
    mutating func skip()
    /// The number of trailing bytes read but not yet emitted as an event, because related records may follow.
    var waitingBytes: Int { get }
}

/// The cluster and instance that a stream's records belong to: `DbClusterResourceId` and `DbiResourceId`.
package struct ActivityIdentity: Sendable, Equatable {
    /// The setting with which the control plane enables auditing. It is never passed to the engine.
    package static let setting = "rds.activity_stream"
    /// Why users may not set it.
    static let reason = "use `aws rds start-activity-stream` to start a stream"

    package let cluster: String
    package let instance: String

    package init(cluster: String, instance: String) {
        self.cluster = cluster
        self.instance = instance
    }

    package init?(_ text: String) {
        let parts = text.split(separator: "/")
        guard parts.count == 2 else { return nil }
        self.init(cluster: String(parts[0]), instance: String(parts[1]))
    }

    /// The setting's value.
    package var text: String { "\(cluster)/\(instance)" }
}

extension EngineSettings {
    /// Nil if there is no activity stream.
    package var activity: ActivityIdentity? { overrides[ActivityIdentity.setting].flatMap { ActivityIdentity($0) } }

    /// The file to which the engine writes its activity records.
    var activityFile: String { "\(directory)/activity.log" }
}

extension EngineKind {
    /// The audit library that must be installed for these binaries to report activity; nil if it is present.
    package func missingAuditLibrary(binaries: String) -> String? {
        let name = self == .postgres ? "pgaudit.so" : "server_audit.so"
        let base = (binaries as NSString).deletingLastPathComponent
        let places = ["lib", "lib/postgresql", "lib/mysql/plugin", "lib/plugin", "lib/mariadb/plugin"]
        guard !places.contains(where: { access("\(base)/\($0)/\(name)", R_OK) == 0 }) else { return nil }
        return self == .postgres
            ? "pgaudit for \(binaries)/postgres (Debian: postgresql-VERSION-pgaudit)"
            : "\(name) from Debian's mariadb-server"
    }
}

/// A batch of an instance's activity: a `DatabaseActivityMonitoringRecord`, gzipped.
package struct ActivityBatch: Codable, Sendable {
    package var name: String
    package var data: Data

    package init(name: String, data: Data) {
        self.name = name
        self.data = data
    }
}
