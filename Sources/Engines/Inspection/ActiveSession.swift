// SPDX-License-Identifier: Apache-2.0

internal import ClientText

/// A session that is executing or waiting in a statement when sampled. Sessions with the same attributes are equal.
package struct ActiveSession: Codable, Hashable, Sendable {
    /// The wait event reported for a session that has none: it is running or waiting for a CPU.
    package static let running = "CPU"
    /// Bytes of a statement that are kept.
    static let statementBytesMax = 4096

    /// Such as `Lock`.
    package var waitType: String
    /// With its type: `Lock:transactionid`.
    package var waitEvent: String
    package var user = ""
    /// The client's address; empty for the engine's own workers.
    package var host = ""
    package var database = ""
    package var application = ""
    /// The text as sent, or `digest` if the text may contain a password.
    package var statement = ""
    /// The statement without its values: see `StatementDigest`.
    package var digest = ""

    /// - Parameter wait: nil if the session is running
    package init(wait: (type: String, name: String)?) {
        waitType = wait?.type ?? Self.running
        waitEvent = wait.map { "\($0.type):\($0.name)" } ?? Self.running
    }

    package mutating func setStatement(_ text: String, of engine: EngineKind) {
        let cut = String(decoding: text.utf8.prefix(Self.statementBytesMax), as: UTF8.self).boundingMarks
        // Compared as bytes, because a combining mark after the word would hide it from a comparison of characters.
        let lowered = Array(cut.lowercased().utf8)
        digest = StatementDigest.text(of: cut, for: engine)
        statement = ["password", "identified"].contains { lowered.contains($0.utf8) } ? digest : cut
    }
}
