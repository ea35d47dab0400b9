// SPDX-License-Identifier: Apache-2.0

internal import ClientText

/// Parses MariaDB's client activity from the file of the `server_audit` plugin.
///
/// The plugin does not log a batch that a driver sends as `COM_STMT_BULK_EXECUTE`. The record of the table that it
/// writes to is its only trace.
///
/// <https://mariadb.com/kb/en/mariadb-audit-plugin-log-format/>
struct MariaActivity: ActivityReader {
    /// Options for the command line. No client can change them in a running server: that takes SUPER.
    static func options(file: String) -> [String] {
        [
            "plugin-load-add=server_audit", "server-audit=FORCE_PLUS_PERMANENT", "server-audit-logging=ON",
            "server-audit-events=CONNECT,QUERY,TABLE", "server-audit-output-type=file",
            "server-audit-file-path=\(file)",
            "server-audit-file-rotations=0", "server-audit-query-log-limit=\(ActivityEvent.textBytesMax)",
            "server-audit-excl-users=", "server-audit-incl-users=",
        ].map { "--\($0)" }
    }

    private static let syntaxError = "1064"
    /// Those of replay and of the `init_file`.
    private static let serverUsers: Set = ["<replication_slave>", "system user", "boot", ""]

    /// The user that readers log in as.
    let replicationUser: String?
    let server: ActivityServer
    let waitingBytes = 0
    /// For a record whose own time cannot be read.
    private var latestTime = ""

    init(host: String, version: String, replicationUser: String?) {
        self.replicationUser = replicationUser
        server = ActivityServer(
            host: host, version: version, type: "MySQL", service: "Amazon Aurora MySQL", dbProtocol: "MySQL")
    }

    /// `20261220 14:03:00,HOST,app,10.0.0.7,12,345,QUERY,shop,'SELECT \'x\'',0`, or `…,345,WRITE,shop,item,`
    mutating func read(_ record: ArraySlice<UInt8>, into text: inout ActivityText) {
        let fields = record.split(separator: 44, maxSplits: 8, omittingEmptySubsequences: false)
            .map { String(decoding: $0, as: UTF8.self).boundingMarks }
        var event = ActivityEvent()
        event.kind = "MAIN"
        guard fields.count == 9, Int(fields[4]) != nil, let comma = fields[8].lastIndex(of: ",") else {
            // Names may contain commas and line breaks. Emit the raw record rather than nothing.
            event.text = String(decoding: record, as: UTF8.self)
            event.time = latestTime
            return text.add(event, of: server)
        }
        let code = String(fields[8][fields[8].index(after: comma)...])
        let isOfTable = code.isEmpty
        let isLoggedIn = code == "0" || fields[6] == "QUERY" || isOfTable
        if isLoggedIn, isOwn(user: fields[2], host: fields[3]) { return }
        if isOfTable, fields[6] == "READ" || fields[3].isEmpty && Self.serverUsers.contains(fields[2]) { return }
        latestTime = Self.time(fields[0]) ?? latestTime
        event.time = latestTime
        (event.user, event.host, event.session) = (fields[2], fields[3], fields[4])
        event.statement = Int(fields[5]) ?? 0
        (event.command, event.database) = (fields[6], fields[7])
        if isOfTable {
            (event.kind, event.objectType, event.objectName) = ("AUX", "TABLE", String(fields[8][..<comma]))
            return text.add(event, of: server)
        }
        event.text = String(fields[8][..<comma].dropFirst().dropLast())
        // The plugin masks passwords, but not their unsalted hashes, which the control plane sends.
        if event.text?.hasPrefix("ALTER USER") == true { event.text?.replace(/\*[0-9A-F]{40}/, with: "*****") }
        if code == Self.syntaxError { event.text = event.text.map(Self.withoutPassword) }
        // The plugin has just forgotten the session, and fills the field with garbage.
        if fields[6] == "CHANGEUSER", fields[2].isEmpty { event.database = nil }
        event.exitCode = code
        event.error = code == "0" ? "" : "error \(code)"
        text.add(event, of: server)
    }

    func skip() {}
    func finish(into text: inout ActivityText) {}

    /// The plugin masks passwords only in statements that the server could parse.
    private static func withoutPassword(_ text: String) -> String {
        guard text.prefixMatch(of: /(?i)\s*(?:create|alter|grant|set)\s/) != nil,
            let keyword = text.firstRange(of: /(?i)identified|password/)
        else { return text }
        return "\(text[..<keyword.upperBound]) *****"
    }

    /// Whether the session is the region's own, over the local socket, or a reader's.
    private func isOwn(user: String, host: String) -> Bool {
        user == replicationUser
            || host == "localhost" && [MariaAccounts.watcher, MariaReplication.link].contains(user)
    }

    /// Converts `20261220 14:03:00`, which is in UTC like everything in an engine. Nil for any other form.
    private static func time(_ text: String) -> String? {
        guard text.utf8.count == 17, text.utf8.allSatisfy("0123456789 :".utf8.contains) else { return nil }
        return "\(text.prefix(4))-\(text.dropFirst(4).prefix(2))-\(text.dropFirst(6))+00"
    }
}
