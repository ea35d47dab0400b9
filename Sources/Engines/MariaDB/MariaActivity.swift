// SPDX-License-Identifier: Apache-2.0

internal import ClientText
internal import Glibc

/// Parses MariaDB's client activity from the file of the `server_audit` plugin.
///
/// <https://mariadb.com/kb/en/mariadb-audit-plugin-log-format/>
struct MariaActivity: ActivityReader {
    /// Options for the command line. No client can change them in a running server: that takes SUPER.
    static func options(file: String) -> [String] {
        [
            "plugin-load-add=server_audit", "server-audit=FORCE_PLUS_PERMANENT", "server-audit-logging=ON",
            "server-audit-events=CONNECT,QUERY", "server-audit-output-type=file", "server-audit-file-path=\(file)",
            "server-audit-file-rotations=0", "server-audit-query-log-limit=\(ActivityEvent.textBytesMax)",
            "server-audit-excl-users=", "server-audit-incl-users=",
        ].map { "--\($0)" }
    }

    /// The user that readers log in as.
    let replicationUser: String?
    let server: ActivityServer
    let waitingBytes = 0
    /// The last timestamp parsed, in the file's format and in the events' format.
    private var moment = (local: "", utc: "")

    init(host: String, version: String, replicationUser: String?) {
        self.replicationUser = replicationUser
        server = ActivityServer(
            host: host, version: version, type: "MySQL", service: "Amazon Aurora MySQL", dbProtocol: "MySQL")
    }

    /// `20261220 14:03:00,HOST,app,10.0.0.7,12,345,QUERY,shop,'SELECT \'x\'',0`
    mutating func read(_ record: ArraySlice<UInt8>, into text: inout ActivityText) {
        let fields = record.split(separator: 44, maxSplits: 8, omittingEmptySubsequences: false)
            .map { String(decoding: $0, as: UTF8.self).boundingMarks }
        var event = ActivityEvent()
        event.kind = "MAIN"
        guard fields.count == 9, Int(fields[4]) != nil, let comma = fields[8].lastIndex(of: ",") else {
            // Names may contain commas and line breaks. Emit the raw record rather than nothing.
            event.text = String(decoding: record, as: UTF8.self)
            event.time = moment.utc
            return text.add(event, of: server)
        }
        let code = String(fields[8][fields[8].index(after: comma)...])
        guard !isOwn(user: fields[2], host: fields[3], code: code) else { return }
        event.time = utc(fields[0])
        (event.user, event.host, event.session) = (fields[2], fields[3], fields[4])
        event.statement = Int(fields[5]) ?? 0
        (event.command, event.database) = (fields[6], fields[7])
        event.text = String(fields[8][..<comma].dropFirst().dropLast())
        event.exitCode = code
        event.error = code == "0" ? "" : "error \(code)"
        text.add(event, of: server)
    }

    func skip() {}
    func finish(into text: inout ActivityText) {}

    /// Whether the session is the region's own, over the local socket, or a reader's. A failed login is neither.
    private func isOwn(user: String, host: String, code: String) -> Bool {
        guard code == "0" else { return false }
        return user == replicationUser
            || host == "localhost" && [MariaAccounts.watcher, MariaReplication.link].contains(user)
    }

    /// The file uses the server's time zone, which is also this process's.
    private mutating func utc(_ local: String) -> String {
        guard local != moment.local else { return moment.utc }
        let numbers = local.split(whereSeparator: { " :".contains($0) }).compactMap { Int32($0) }
        guard numbers.count == 4 else { return moment.utc }
        var parts = tm()
        (parts.tm_year, parts.tm_mon) = (numbers[0] / 10_000 - 1900, numbers[0] / 100 % 100 - 1)
        (parts.tm_mday, parts.tm_hour, parts.tm_min, parts.tm_sec) = (
            numbers[0] % 100, numbers[1], numbers[2], numbers[3]
        )
        parts.tm_isdst = -1
        var seconds = mktime(&parts)
        gmtime_r(&seconds, &parts)
        var buffer = [CChar](repeating: 0, count: 32)
        let count = strftime(&buffer, buffer.count, "%Y-%m-%d %H:%M:%S+00", &parts)
        moment = (local, String(decoding: buffer.prefix(count).map { UInt8(bitPattern: $0) }, as: UTF8.self))
        return moment.utc
    }
}
