// SPDX-License-Identifier: Apache-2.0

/// Settings of a MariaDB that runs. It reads no file again, so each is changed by a statement: mariadb.com/kb/en/set.
package enum MariaVariables {
    /// Beginnings of names that the server would take, and that wait for its next start all the same.
    private static let lasting = [
        // Huge pages cannot be given back in part, and the log would be written anew.
        "innodb_buffer_pool_size", "innodb_log_file_size",
        // Replication has to be stopped for these, or rests on them.
        "slave_", "relay_log", "rpl_", "gtid_", "server_id", "binlog_format", "binlog_checksum", "wsrep_",
        // An activity stream rests on these.
        "server_audit",
        // Each of these changes another one.
        "character_set_server", "collation_server", "expire_logs_days",
        // The server refuses these if it was started without them, or to whoever may not write files.
        "max_user_connections", "innodb_tmpdir", "tcp_nodelay",
    ]

    /// Whether a variable that the server does not call read-only is changed while it runs.
    package static func isDynamic(_ name: String) -> Bool { !lasting.contains(where: name.hasPrefix) }

    /// - Parameter value: as an option file has it; nil: the server's own default
    package static func statement(setting name: String, to value: String?) -> String {
        // The default of a zone is what the server was started with.
        "SET GLOBAL `\(name)` = \(value.map(expression) ?? (name == "time_zone" ? "SYSTEM" : "DEFAULT"))"
    }

    /// Only options may have a unit, and neither a number nor a truth is a text to a variable.
    private static func expression(_ value: String) -> String {
        let pattern = /(true|false|[-+]?[0-9]*\.?[0-9]+(?:e[-+]?[0-9]+)?)([KMG]?)/.ignoresCase()
        guard let number = value.wholeMatch(of: pattern) else { return MariaAccounts.literal(value) }
        let shift = ["K": 10, "M": 20, "G": 30][number.2.uppercased()]
        return "\(number.1)" + (shift.map { " << \($0)" } ?? "")
    }
}
