// SPDX-License-Identifier: Apache-2.0

internal import ClientText
internal import Crypto
internal import Engines
internal import Foundation

/// An attribute that load can be grouped by, named as in Performance Insights.
package struct LoadDimension: Sendable {
    /// `db.wait_event`
    let group: String
    /// `db.wait_event.name`
    let name: String
    /// Returns an empty string if the value is unknown.
    let value: @Sendable (ActiveSession) -> String

    private init(_ group: String, _ member: String, _ value: @escaping @Sendable (ActiveSession) -> String) {
        self.group = group
        name = "\(group).\(member)"
        self.value = value
    }

    package static let waitEvent = LoadDimension("db.wait_event", "name") { $0.waitEvent }
    package static let digest = LoadDimension("db.sql_tokenized", "statement") { $0.digest }
    package static let user = LoadDimension("db.user", "name") { $0.user }
    static let statementID = LoadDimension("db.sql", "id") { id($0.statement) }
    static let statement = LoadDimension("db.sql", "statement") { $0.statement }

    static let all = [
        LoadDimension("db", "name") { $0.database }, LoadDimension("db.application", "name") { $0.application },
        LoadDimension("db.host", "id") { id($0.host) }, LoadDimension("db.host", "name") { $0.host },
        statementID, statement, LoadDimension("db.sql", "tokenized_id") { id($0.statement.isEmpty ? "" : $0.digest) },
        LoadDimension("db.sql_tokenized", "id") { id($0.digest) }, digest,
        LoadDimension("db.user", "id") { id($0.user) }, user,
        waitEvent, LoadDimension("db.wait_event", "type") { $0.waitType },
        LoadDimension("db.wait_event_type", "name") { $0.waitType },
    ]

    /// 40 hexadecimal digits, as at AWS.
    private static func id(_ text: String) -> String {
        text.isEmpty ? "" : SHA256.hash(data: Data(text.utf8)).hexadecimal.prefix(40).uppercased()
    }
}
