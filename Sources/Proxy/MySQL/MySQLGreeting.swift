// SPDX-License-Identifier: Apache-2.0

import MySQLWire
import ProxyCore

/// The greeting that MySQL clients get before authentication, learned from the first server that answers.
struct MySQLGreeting: Sendable {
    private(set) var version: String
    /// The server's default. PHP logs in with it unless a character set is configured.
    private(set) var collation: UInt8
    /// Status flags of a fresh session after the initial query.
    private(set) var status: MySQLStatus
    /// The SET NAMES clause for each collation ID that a client may send at login.
    private var names: [UInt8: String] = [:]

    static let collationQuestion =
        "SELECT ID, CHARACTER_SET_NAME, COLLATION_NAME FROM information_schema.COLLATIONS WHERE ID < 256"

    /// A statement with only the constants that `query` gives the variables behind the status flags, if there are any.
    static func statusSettings(in query: String) -> String? {
        let assignment = /(?i)\b(autocommit|sql_mode)\s*:?=\s*('[\w,]*'|"[\w,]*"|\w+)\s*(?:[,;]|$)/
        let found = query.matches(of: assignment.wordBoundaryKind(.simple).asciiOnlyWordCharacters())
        return found.isEmpty ? nil : "SET " + found.map { "SESSION \($0.1) = \($0.2)" }.joined(separator: ", ")
    }

    init(_ handshake: MySQLHandshake, status: MySQLStatus, collations: [[String?]]) {
        version = handshake.serverVersion
        collation = handshake.collation
        self.status = status
        for row in collations where row.count == 3 {
            guard let id = row[0].flatMap({ UInt8($0) }), let set = row[1], let name = row[2] else { continue }
            names[id] = "NAMES \(set) COLLATE \(name)"
        }
    }

    /// Follows a new backend on the writer, which may have been upgraded or reconfigured.
    mutating func follow(_ handshake: MySQLHandshake, status: MySQLStatus) {
        (version, collation, self.status) = (handshake.serverVersion, handshake.collation, status)
    }

    /// A client's initial settings. An unknown collation ID means the server's default, as it does on the server.
    func settings(of response: MySQLHandshakeResponse) -> MySQLSettings {
        MySQLSettings.none.changed { content in
            content.database = response.database
            content.multiStatements = response.capabilities.contains(.multiStatements)
            // Backends are set up with collation 45.
            if response.collation != 45 { content.names = names[response.collation] ?? "NAMES DEFAULT" }
        }
    }
}
