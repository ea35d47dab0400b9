// SPDX-License-Identifier: Apache-2.0

/// Settings of a running MariaDB server. It cannot reload its option file, so each is changed by a statement:
/// mariadb.com/kb/en/set.
package enum MariaVariables {
    /// Prefixes of variables that the server could change at runtime, but that are deferred to its next start.
    private static let lasting = [
        // Huge pages cannot be partly released, and the redo log would be rewritten.
        "innodb_buffer_pool_size", "innodb_log_file_size",
        // Replication has to be stopped for these, or depends on them.
        "slave_", "relay_log", "rpl_", "gtid_", "server_id", "binlog_format", "binlog_checksum", "wsrep_",
        // An activity stream depends on these.
        "server_audit",
        // Each of these changes another one.
        "character_set_server", "collation_server", "expire_logs_days",
        // The server refuses these if it was started without them, or if the user may not write files.
        "max_user_connections", "innodb_tmpdir", "tcp_nodelay",
    ]

    /// Aurora's parameter groups have these, but the server has no such options. A session takes them from its client
    /// and its database, so their values are accepted and not used.
    package static let derived = [
        "character_set_client", "character_set_connection", "character_set_database", "character_set_results",
        "collation_connection",
    ]

    /// Where DEFAULT would mean something else: the zone that the server was started with, and no limit.
    private static let defaults = [
        "time_zone": "SYSTEM", "innodb_io_capacity_max": "GREATEST(2000, 2 * @@innodb_io_capacity)",
    ]

    /// Whether a variable is changed at runtime, provided that the server does not treat it as read-only.
    package static func isDynamic(_ name: String) -> Bool { !lasting.contains(where: name.hasPrefix) }

    /// - Parameter value: in option file syntax; nil for the server's own default
    package static func statement(setting name: String, to value: String?) -> String {
        "SET GLOBAL `\(name)` = \(value.map(expression) ?? defaults[name] ?? "DEFAULT")"
    }

    /// Only options have unit suffixes and enclosing quotes, and SET does not accept quoted numbers or booleans.
    private static func expression(_ option: String) -> String {
        let value = option.wholeMatch(of: /(['"])(.*)\1/).map { String($0.2) } ?? option
        let pattern = /(true|false|[-+]?[0-9]*\.?[0-9]+(?:e[-+]?[0-9]+)?)([KMG]?)/.ignoresCase()
        guard let number = value.wholeMatch(of: pattern) else { return MariaAccounts.literal(value) }
        let shift = ["K": 10, "M": 20, "G": 30][number.2.uppercased()]
        return "\(number.1)" + (shift.map { " << \($0)" } ?? "")
    }
}
