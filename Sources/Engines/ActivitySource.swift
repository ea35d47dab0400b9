// SPDX-License-Identifier: Apache-2.0

package import Foundation
internal import Glibc

/// Where an engine tells what its clients do, while its cluster has an activity stream.
package struct ActivitySource: Sendable {
    /// The engine appends to it and never shortens it. A record is a line, with the lines behind it that begin with a tab.
    package var path: String
    /// Where lines go that are no activity.
    package var log: String
    package var reader: any ActivityReader
}

/// Understands an engine's records. A value of its own for each run of an engine: it remembers who is connected.
package protocol ActivityReader: Sendable {
    /// - Parameter record: without the end of its last line
    mutating func read(_ record: ArraySlice<UInt8>, into text: inout ActivityText)
    /// The engine has written nothing more for a moment: what the last record said is complete.
    mutating func finish(into text: inout ActivityText)
    /// How much of what it has read last is in no event yet, because more about it may follow.
    var waitingBytes: Int { get }
}

/// Of whom a stream's records speak: `DbClusterResourceId` and `DbiResourceId`.
package struct ActivityIdentity: Sendable, Equatable {
    /// The setting by which the control plane has an engine watched. No engine is told of it.
    package static let setting = "rds.activity_stream"
    /// Why nobody else gives it.
    static let reason = "`aws rds start-activity-stream` starts a stream"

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
    /// Nil: what clients do is nobody's business.
    package var activity: ActivityIdentity? { overrides[ActivityIdentity.setting].flatMap { ActivityIdentity($0) } }

    /// Where the engine itself writes it down.
    var activityFile: String { "\(directory)/activity.log" }
}

extension EngineKind {
    /// What has to be installed for an engine with these programs to tell what its clients do; nil: it is.
    package func missingAuditLibrary(binaries: String) -> String? {
        let name = self == .postgres ? "pgaudit.so" : "server_audit.so"
        let base = (binaries as NSString).deletingLastPathComponent
        let places = ["lib", "lib/postgresql", "lib/mysql/plugin", "lib/plugin", "lib/mariadb/plugin"]
        guard !places.contains(where: { access("\(base)/\($0)/\(name)", R_OK) == 0 }) else { return nil }
        return self == .postgres ? "postgresql-15-pgaudit" : "\(name) of Debian's mariadb-server"
    }
}

/// Some of an instance's activity: a `DatabaseActivityMonitoringRecord`, gzipped.
package struct ActivityBatch: Codable, Sendable {
    package var name: String
    package var data: Data

    package init(name: String, data: Data) {
        self.name = name
        self.data = data
    }
}
