// SPDX-License-Identifier: Apache-2.0

extension PostgresEngine {
    private static let streamFailures = [
        "could not receive data from WAL stream: ", "could not start WAL streaming: ", "highest timeline ",
        "requested timeline ", "could not receive timeline history file from the primary server: ",
    ]
    private static let lastingCauses = [
        "has already been removed", "is not in this server's history", "ahead of the WAL flush position",
        "is behind recovery timeline",
        // A seed brings only the history file of its own timeline.
        ".history\": No such file",
    ]

    /// The latest complaint in a standby's log from this offset on, if it says that streaming can never resume.
    package static func endOfStreaming(in log: String, from start: UInt64) -> String? {
        guard let (line, after) = LogFile.tellingPassage(of: log, from: start), endsStreaming(line) else { return nil }
        // With `exit_on_error`, a client can raise any FATAL message. The rest of the report gives it away.
        let rest = after.compactMap { parts(of: String($0)) }
            .prefix { ["DETAIL", "HINT", "QUERY", "CONTEXT", "STATEMENT"].contains($0.severity) }
        return rest.contains { $0.severity == "STATEMENT" || $0.message.hasPrefix("PL/") } ? nil : line
    }

    /// Nil for a line that continues a message, and so begins with a tab.
    private static func parts(of line: String) -> (severity: Substring, message: Substring)? {
        // Verbose logs have the SQLSTATE after the severity.
        let form = /(NOTICE|WARNING|ERROR|LOG|FATAL|PANIC|DETAIL|HINT|QUERY|CONTEXT|STATEMENT):  (?:[0-9A-Z]{5}: )?(.*)/
            // A combining mark that begins the message would otherwise hide the severity.
            .matchingSemantics(.unicodeScalar)
        return line.hasPrefix("\t") ? nil : line.firstMatch(of: form).map { ($0.1, $0.2) }
    }

    /// Whether a log line says that the WAL is gone, was never its source's, lacks changes, or cannot be replayed.
    package static func endsStreaming(_ line: String) -> Bool {
        guard let (severity, message) = parts(of: line) else { return false }
        // Without full pages, replay cannot get past changes to a database whose removal a crash has interrupted.
        if severity == "PANIC" { return message == "WAL contains references to invalid pages" }
        if severity == "FATAL" {
            if message.hasPrefix("WAL was generated with "), message.contains("minimal") { return true }
            return streamFailures.contains(where: message.hasPrefix) && lastingCauses.contains { message.contains($0) }
        }
        let fork =
            /new timeline \d+ forked off current database system timeline \d+ before current recovery point [0-9A-F\/]+/
        return severity == "LOG" && message.wholeMatch(of: fork) != nil
    }
}
