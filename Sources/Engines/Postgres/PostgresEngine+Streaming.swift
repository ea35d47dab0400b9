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

    /// Whether a standby's log line says that streaming can never resume: the WAL is gone, was never its source's, or
    /// lacks changes.
    ///
    /// Any client can get such words logged, but not at the start of a FATAL message.
    package static func endsStreaming(_ line: String) -> Bool {
        // Verbose logs have the SQLSTATE after the severity. A leading tab marks the continuation of a message.
        let form = /(NOTICE|WARNING|ERROR|LOG|FATAL|DETAIL|HINT|QUERY|CONTEXT|STATEMENT):  (?:[0-9A-Z]{5}: )?(.*)/
            // A combining mark that begins the message would otherwise hide the severity.
            .matchingSemantics(.unicodeScalar)
        guard !line.hasPrefix("\t"), let (_, severity, message) = line.firstMatch(of: form)?.output else {
            return false
        }
        if severity == "FATAL" {
            if message.hasPrefix("WAL was generated with "), message.contains("minimal") { return true }
            return streamFailures.contains(where: message.hasPrefix) && lastingCauses.contains { message.contains($0) }
        }
        let fork =
            /new timeline \d+ forked off current database system timeline \d+ before current recovery point [0-9A-F\/]+/
        return severity == "LOG" && message.wholeMatch(of: fork) != nil
    }
}
