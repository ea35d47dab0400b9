// SPDX-License-Identifier: Apache-2.0

internal import Engines

/// MySQL's parameter catalog. Its server has no table of options and defaults, but prints one with `--verbose --help`.
///
/// All parameters are static, because no account may change a running MySQL server.
package enum MySQLOptions {
    /// The options that take words and are known to be harmless. Others may name files, addresses, code or accounts.
    private static let worded: Set = [
        "binlog_row_image", "binlog_row_metadata", "binlog_row_value_options", "block_encryption_mode",
        "character_set_server", "collation_server", "completion_type", "default_tmp_storage_engine", "event_scheduler",
        "explain_format", "init_connect", "innodb_change_buffering", "innodb_default_row_format",
        "innodb_monitor_enable", "innodb_stats_method", "internal_tmp_mem_storage_engine", "lc_messages", "log_output",
        "log_timestamps", "optimizer_switch", "performance_schema_instrument", "sql_mode", "tls_version",
    ]

    /// Prefixes of numbers and switches that do not configure a database server as Borealis runs it.
    private static let foreign = [
        "admin_", "allow_suspicious_udfs", "autocommit", "character_set_client_handshake", "console", "core_file",
        "daemonize", "gdb", "help", "innodb_read_only", "innodb_validate_", "keyring_", "master_", "mysqlx", "ndb",
        "offline_mode", "relay_log", "replica", "report_", "rpl_", "skip_", "slave_", "super_", "validate_", "verbose",
        "tls_certificates_",
        // These need a keyring.
        "binlog_encryption", "binlog_rotate_", "default_table_encryption", "innodb_redo_log_encrypt",
        "innodb_undo_log_encrypt",
    ]

    /// Defaults that the server prints differently from how it runs.
    private static let defaults: [String: Substring] = [
        "character_set_server": "utf8mb4", "collation_server": "", "log_error_verbosity": "2",
        "lower_case_table_names": "0",
    ]

    /// Blocks while the server prints its options.
    static func catalog(of offer: EngineOffer) throws -> ParameterCatalogRecord {
        let server = try EngineOffer.server(of: offer.kind, binaries: offer.binaries)
        let help = try ProgramRun(server, arguments: ["--no-defaults", "--verbose", "--help"], limit: .seconds(60))
            .text()
        return catalog(of: offer, help: help)
    }

    package static func catalog(of offer: EngineOffer, help: String) -> ParameterCatalogRecord {
        let table = help.split(separator: "\n", omittingEmptySubsequences: false).drop { !$0.hasPrefix("-----") }
            .dropFirst().prefix { !$0.isEmpty }
        let rows = table.compactMap { line -> [String]? in
            let option = line.prefix { $0 != " " }
            let printed = line.dropFirst(option.count).drop { $0 == " " }
            let name = option.replacing("-", with: "_").lowercased()
            return row(name, defaults[name] ?? (printed == "(No default value)" ? "" : printed))
        }
        var catalog = CatalogQuestion(kind: .mariadb, hasNamedZones: false).catalog(of: offer, rows)
        for index in catalog.parameters.indices { catalog.parameters[index].isDynamic = false }
        return catalog
    }

    /// An option as a row of MariaDB's catalog; nil if parameter groups do not offer it.
    private static func row(_ name: String, _ value: Substring) -> [String]? {
        func row(_ type: String, named name: String, value: Substring, choices: String = "") -> [String] {
            [name, String(value), type, "", "", choices, "YES"]
        }
        switch name {
        case "default_time_zone": return row("VARCHAR", named: "time_zone", value: "SYSTEM")
        case "binlog_format": return row("ENUM", named: name, value: value, choices: "ROW,STATEMENT,MIXED")
        // The server prints them without a fraction.
        case "long_query_time", "innodb_max_dirty_pages_pct", "innodb_max_dirty_pages_pct_lwm":
            return row("DOUBLE", named: name, value: value)
        case _ where worded.contains(name): return row("VARCHAR", named: name, value: value)
        case _ where foreign.contains(where: name.hasPrefix): return nil
        case _ where ["TRUE", "FALSE"].contains(value): return row("BOOLEAN", named: name, value: value)
        case _ where value.wholeMatch(of: /-?[0-9]+/) != nil: return row("INTEGER", named: name, value: value)
        default: return nil
        }
    }
}
