// SPDX-License-Identifier: Apache-2.0

/// The settings MariaDB and MySQL run with on a volume, each with the reason why it is safe. Settings specific to one
/// of them are in separate tables.
///
/// As in `PostgresConfiguration`: `pinned` ones ensure durability or keep the engine inside the shim's view, and are
/// given on the command line, which overrides every file; `defaults` suit a log-structured volume and may be
/// overridden.
package struct MariaConfiguration: Sendable {
    package var overrides: [String: String]
    package let flavour: MySQLFlavour
    /// The instance's role in its cluster; nil if it is standalone.
    private let replication: MariaReplication?

    package init(
        overrides: [String: String], replication: ReplicationSettings? = nil, flavour: MySQLFlavour = .mariadb
    ) {
        // OFF is Aurora's default, which the server does not know.
        self.overrides = overrides.filter { $0.key != "binlog_format" || $0.value.uppercased() != "OFF" }
        self.flavour = flavour
        self.replication = replication.map { MariaReplication(settings: $0) }
    }

    private typealias Setting = ReasonedSetting

    /// Whether the cluster writes a binary log: for its readers, for RocksDB, or on request.
    package var hasBinlog: Bool { wantsBinlog || isReplicated || hasRocksDB }
    /// Whether that log can feed readers.
    var logsRows: Bool {
        isReplicated || wantsBinlog && overrides["binlog_format", default: "ROW"].uppercased() == "ROW"
    }
    private var isReplicated: Bool { replication?.settings.hasReaders == true || isReplica }
    /// As in Aurora, choosing a `binlog_format` turns the binlog on.
    private var wantsBinlog: Bool { overrides["log_bin"].map { $0 == "on" } ?? (overrides["binlog_format"] != nil) }
    /// Without a binlog, a transaction in both engines is decided by `tc.log`, which cannot be in the volume. The
    /// server would not start after a crash.
    private var hasRocksDB: Bool {
        overrides.contains { $0.key.contains("plugin_load") && $0.value.lowercased().contains("rocksdb") }
    }
    private var isReader: Bool { replication?.settings.isReader ?? false }
    private var isReplica: Bool { replication?.settings.isReplica ?? false }

    /// A prefix `loose_` is for settings that only some versions of the server know.
    private static let sharedPinned = [
        Setting(
            name: "innodb_use_native_aio", value: "0",
            reason: "native asynchronous I/O bypasses the shim, so its writes would not be in the volume"),
        Setting(
            name: "innodb_flush_method", value: "fsync",
            reason: "a sync waits for a write quorum; O_DIRECT would only bypass the page cache of the local copy"),
        Setting(
            name: "myisam_use_mmap", value: "0",
            reason: "a writable mapping of a volume file cannot be seen by the shim"),
        Setting(name: "bind_address", value: "127.0.0.1", reason: "an engine listens at its instance's address"),
    ]

    private static let mariaPinned = [
        Setting(
            name: "loose_innodb_log_file_buffering", value: "1",
            reason: "the local redo log is a cache like every other file, so it does not use O_DIRECT either"),
        Setting(
            name: "loose_innodb_log_file_mmap", value: "0",
            reason: "reads of a mapped redo log would bypass the shim, which fetches blocks on first read"),
        Setting(
            name: "symbolic_links", value: "0",
            reason: "DATA DIRECTORY would put a table outside the volume, where nothing is replicated"),
        Setting(
            name: "strict_password_validation", value: "0",
            reason: "the region sets its passwords as hashes, which a validation plugin would then refuse"),
    ]

    private static let mysqlPinned = [
        Setting(
            name: "persisted_globals_load", value: "0",
            reason: "values saved by SET PERSIST would override even the command line"),
        Setting(
            name: "partial_revokes", value: "1",
            reason: "the administrator's global privileges must be revoked on the `mysql` database"),
        Setting(
            name: "secure_file_priv", value: "NULL",
            reason:
                "files outside the volume are off limits, and a packaged server would require its own directory"
        ),
        Setting(
            name: "innodb_log_checksums", value: "1",
            reason: "a copy that recovers with checksums on would take a log without them for empty"),
        Setting(
            name: "loose_mysqlx", value: "0",
            reason: "the X protocol uses its own port and address, which no endpoint serves"),
        Setting(
            name: "loose_innodb_dedicated_server", value: "0",
            reason: "it would size memory and the redo log for the whole machine, which is shared"),
    ]

    private var pinnedSettings: [Setting] {
        Self.sharedPinned + (flavour == .mariadb ? Self.mariaPinned : Self.mysqlPinned)
            + serverSettings + (isReader ? Self.readerSettings : writerSettings)
            + (isReplica ? Self.replicaPinned : []) + (isReplicated ? [Self.rowFormat] : [])
            + (replication?.settings.isSecondary == true ? Self.secondaryPinned : [])
    }

    private var writerSettings: [Setting] {
        hasBinlog
            ? [
                Setting(
                    name: "log_bin", value: "binlog",
                    reason:
                        "for readers or --set log_bin=on; stored in the volume because replicas' GTIDs depend on it"
                ),
                Setting(
                    name: "sync_binlog", value: "1",
                    reason: "a commit is acknowledged when the binlog sync returns, once a write quorum has it"),
                redoSettingBesideBinlog,
            ]
            : [
                Setting(
                    name: "skip_log_bin", value: "",
                    reason: "backup and failover do not need a binlog here, and it slows every commit"),
                Setting(
                    name: "innodb_flush_log_at_trx_commit", value: "1",
                    reason: "without a binlog the redo log's sync is what acknowledges a commit"),
            ]
    }

    /// Syncing at both prepare and commit is value 3 in MariaDB and 1 in MySQL.
    private var redoSettingBesideBinlog: Setting {
        let name = "innodb_flush_log_at_trx_commit"
        let strict = flavour == .mariadb ? "3" : "1"
        return overrides[name] == strict
            ? Setting(
                name: name, value: strict,
                reason: "requested with --set: XA statements wait for InnoDB too, and so does every commit")
            : Setting(
                name: name, value: "2",
                reason: "in one ordered log, a durable binlog write implies the prepare before it")
    }

    private var serverSettings: [Setting] {
        guard let replication, isReplica || overrides["server_id"] == nil else { return [] }
        return [
            Setting(
                name: "server_id", value: "\(replication.serverID)", reason: "unique within the cluster")
        ]
    }

    /// A reader's files are a mount that is thrown away when it ends, and it acknowledges nothing.
    private static let readerSettings = [
        Setting(
            name: "log_bin", value: "binlog",
            reason: "the mount's recovery needs the writer's binlog to tell which transactions committed"),
        Setting(
            name: "log_slave_updates", value: "0",
            reason: "a reader that becomes the writer attaches the volume, whose binlog has everything"),
        Setting(name: "sync_binlog", value: "0", reason: "a reader's writes need not be durable"),
        Setting(name: "innodb_flush_log_at_trx_commit", value: "0", reason: "a reader's writes need not be durable"),
    ]

    /// For a secondary cluster, which is as durable as a writer otherwise.
    private static let secondaryPinned = [
        Setting(
            name: "log_slave_updates", value: "1",
            reason: "a secondary's binlog records its position and feeds its readers and, if promoted, other regions"),
        Setting(name: "gtid_strict_mode", value: "1", reason: "reseed rather than resume from the wrong position"),
    ]

    /// These and `replicaSettings` apply to readers and secondary clusters.
    private static let replicaPinned = [
        Setting(name: "read_only", value: "1", reason: "writes made here would never reach the writer"),
        Setting(
            name: "skip_slave_start", value: "1",
            reason: "the instance starts replication once it knows the position of the data files"),
        Setting(name: "event_scheduler", value: "0", reason: "events run on the writer and are replicated"),
    ]

    private static let replicaSettings = [
        Setting(
            name: "slave_parallel_threads", value: "4",
            reason: "a reader's cache starts empty: while one transaction waits for a block, others proceed"),
        Setting(
            name: "slave_parallel_mode", value: "conservative",
            reason: "transactions that committed together cannot conflict, so they are applied in parallel"),
        Setting(
            name: "slave_net_timeout", value: "10",
            reason: "the source sends a heartbeat every second, so this much silence means it is down"),
    ]

    /// The buffer pool dump from the last shutdown. Its default file name could also be a database's name.
    static let bufferPoolDump = "ib_buffer_pool.dump"

    private static let sharedDefaults = [
        Setting(
            name: "innodb_doublewrite", value: "0",
            reason: "one engine write is one record of the volume's log, so a page is never torn"),
        Setting(name: "innodb_buffer_pool_size", value: "128M", reason: "the server's own default"),
        Setting(
            name: "innodb_buffer_pool_filename", value: bufferPoolDump,
            reason: "this name keeps the file local and cannot clash with a database name"),
        Setting(
            name: "innodb_flush_neighbors", value: "0",
            reason: "there are no disk seeks to save, and flushing adjacent pages early only lengthens the log"),
        Setting(
            name: "skip_name_resolve", value: "1", reason: "accounts do not use host names; DNS would slow logins"),
        Setting(
            name: "delay_key_write", value: "OFF",
            reason: "a clone or a backup would have a MyISAM or Aria table's new rows, but its old indexes"),
        Setting(name: "character_set_server", value: "utf8mb4", reason: "all of Unicode"),
        Setting(
            name: "max_allowed_packet", value: "64M",
            reason: "the default of 16M is small for a row with a large object"),
    ]

    private static let mariaDefaults = [
        Setting(
            name: "innodb_log_file_size", value: "96M",
            reason: "MariaDB's own default; it limits how much crash recovery has to replay"),
        Setting(
            name: "tcp_keepalive_time", value: "30",
            reason: "release a client's locks within a minute if its machine, or one that relays for it, fails"),
        Setting(name: "tcp_keepalive_interval", value: "10", reason: "the defaults would take two hours"),
        Setting(name: "tcp_keepalive_probes", value: "3", reason: "tolerate some packet loss"),
    ]

    /// Set only if huge pages are available; otherwise the server would warn at each start.
    private static let hugePages = Setting(
        name: "large_pages", value: "1", reason: "2 MiB pages speed up address translation for the buffer pool")

    private static let mysqlDefaults = [
        Setting(
            name: "innodb_redo_log_capacity", value: "100M",
            reason: "MySQL's own default; it limits how much crash recovery has to replay"),
        Setting(
            name: "innodb_log_write_ahead_size", value: "512",
            reason:
                "zero padding saves a disk read, but the local copy is in memory and the volume has no sectors"
        ),
    ]

    private static let rowFormat = Setting(
        name: "binlog_format", value: "ROW", reason: "replicas get the writer's rows, except from ALTER TABLE")

    /// For a cluster with a binlog only.
    private static let sharedBinlogSettings = [
        Setting(name: "server_id", value: "1", reason: "each replica needs a different ID"),
        rowFormat,
        Setting(
            name: "log_bin_trust_function_creators", value: "1",
            reason: "creating a trigger would require SUPER, which no user has; rows are logged, not statements"),
        Setting(
            name: "binlog_expire_logs_seconds", value: "\(BinlogExpiry.secondsDefault)",
            reason: "readers follow within seconds"),
        Setting(
            name: "max_binlog_size", value: "\(128 << 20)",
            reason: "crash recovery fetches the whole last file, which would have up to 1 GiB"),
    ]

    private static let mariaBinlogSettings = [
        Setting(
            name: "gtid_strict_mode", value: "1", reason: "fail immediately if positions diverge between servers"),
        Setting(
            name: "loose_slave_connections_needed_for_purge", value: "0",
            reason: "from 11.4 on, the binlog would not expire while no replica is connected"),
    ]

    private static let mysqlBinlogSettings = [
        Setting(name: "gtid_mode", value: "ON", reason: "a replica resumes from the GTIDs that it has applied"),
        Setting(
            name: "enforce_gtid_consistency", value: "ON", reason: "GTIDs require transactionally safe statements"),
    ]

    /// Defaults that suit a log-structured volume. They apply unless pinned or overridden.
    private var defaultSettings: [Setting] {
        let isMaria = flavour == .mariadb
        return Self.sharedDefaults + (isMaria ? Self.mariaDefaults : Self.mysqlDefaults)
            + (isMaria && HugePages.areOffered ? [Self.hugePages] : [])
            + (hasBinlog
                ? Self.sharedBinlogSettings + (isMaria ? Self.mariaBinlogSettings : Self.mysqlBinlogSettings) : [])
            + (isReplica ? Self.replicaSettings : [])
    }

    /// The only values of some settings: the default or pinned one, and any that is no weaker. They are accepted so
    /// that a copied my.cnf works.
    private static let harmless: [String: Set<String>] = [
        "innodb_use_native_aio": ["0", "off", "false"],
        "innodb_flush_method": ["fsync", "o_direct", "o_dsync"],
        "innodb_log_file_buffering": ["0", "1", "on", "off"], "innodb_log_file_mmap": ["0", "off"],
        "symbolic_links": ["0", "off"], "persisted_globals_load": ["0", "off"], "mysqlx": ["0", "off"],
        "partial_revokes": ["1", "on"], "innodb_log_checksums": ["1", "on"], "aria_group_commit": ["none"],
        "innodb_dedicated_server": ["0", "off"], "myisam_use_mmap": ["0", "off"], "bind_address": ["127.0.0.1"],
        "innodb_flush_log_at_trx_commit": ["1", "3"], "sync_binlog": ["1"],
        "rocksdb_flush_log_at_trx_commit": ["1"], "rocksdb_write_disable_wal": ["0", "off"],
        "strict_password_validation": ["0", "off"], "rpl_semi_sync_master_enabled": ["0", "off"],
        "thread_handling": ["one-thread-per-connection"],
    ]

    /// Why such a setting may have no other value, where the reasons above do not say it.
    private static let warnings: [String: String] = [
        "innodb_flush_log_at_trx_commit":
            "a commit would be acknowledged before a write quorum has it (with the binlog, 2 is used unless you set 3)",
        "sync_binlog": "a commit would be acknowledged before a write quorum has it",
        "innodb_flush_method": "a method without syncs acknowledges commits before a write quorum has them",
        "rpl_semi_sync_master_enabled": "commits are on four disks already, and a start would wait for a replica",
        "thread_handling": "the heartbeat would queue behind clients' queries, and cause a failover",
    ]

    /// Why a setting may not be changed.
    private static let managed: [String: String] = [
        "datadir": "it must be in the volume", "innodb_data_home_dir": "it must be in the volume",
        "innodb_log_group_home_dir": "it must be in the volume", "innodb_undo_directory": "it must be in the volume",
        "aria_log_dir_path": "it must be in the volume", "log_bin_index": "it must be in the volume",
        "log_tc": "the instance keeps it local", "basedir": "use `borealis up --mariadb-bin`",
        "innodb_buffer_pool_filename": "a shutdown would overwrite the file of that name",
        "innodb_directories": "DATA DIRECTORY would put a table outside the volume, where nothing is replicated",
        "innodb_data_file_path": "files outside the data directory would not be in the volume",
        "innodb_temp_data_file_path": "temporary files are kept local based on their names",
        "tmpdir": "the instance keeps temporary files local", "socket": "the instance's health check uses it",
        "pid_file": "the instance watches the engine itself", "log_error": "the instance manages the log",
        "general_log_file": "the instance manages the log", "slow_query_log_file": "the instance manages the log",
        "log_slow_query_file": "the instance manages the log", "log_basename": "the instance names the logs",
        "ssl": "TLS is always available; use require_secure_transport to enforce it",
        "ssl_cert": "the region's CA issues it",
        "ssl_key": "the region's CA issues it", "skip_ssl": "readers and proxies require TLS",
        "port": "use `borealis up --port`", "user": "use `borealis up --engine-user`",
        "skip_networking": "clients connect over TCP", "skip_grant_tables": "anyone on this machine could log in",
        "initialize": "the instance initializes the volume",
        "initialize_insecure": "the instance initializes the volume",
        "innodb_redo_log_archive_dirs": "the redo log is in the volume",
        "mysqlx_port": "the X protocol is off", "mysqlx_bind_address": "the X protocol is off",
        "init_file": "the instance controls engine startup", "bootstrap": "the instance initializes the volume",
        "include": "set each parameter individually", "includedir": "set each parameter individually",
        "binlog_do_db": "commits omitted from the binlog would not wait for durability",
        "binlog_ignore_db": "commits omitted from the binlog would not wait for durability",
        "read_only": "the instance's role determines it", "skip_slave_start": "the instance starts replication",
        "tx_read_only": "the instance's own writes at server startup would be rejected",
        "transaction_read_only": "the instance's own writes at server startup would be rejected",
        "relay_log": "a reader keeps it local",
        "relay_log_index": "a reader keeps it local", "relay_log_info_file": "a reader keeps it local",
        "master_info_file": "a reader keeps it local",
        "innodb_force_recovery": "it can discard committed changes at startup",
        "aria_force_start_after_recovery_failures": "it can discard committed changes at startup",
        "log_ddl_recovery": "it must be in the volume", "rocksdb_datadir": "it must be in the volume",
        "rocksdb_wal_dir": "it must be in the volume",
        "tc_heuristic_recover": "it resolves prepared transactions without knowing their outcome",
        "init_rpl_role": "a replica's recovery discards commits that are only in the binlog",
        "rpl_semi_sync_slave_enabled": "a replica's recovery discards commits that are only in the binlog",
        "chroot": "the volume would not be found",
        "debug_no_sync": "commits would be acknowledged before a write quorum has them",
        ActivityIdentity.setting: ActivityIdentity.reason,
    ].merging(filters.map { ($0, "a replica would differ from the writer") }) { $1 }

    /// Settings that make a replica skip or alter changes.
    private static let filters = [
        "slave_skip_errors", "slave_exec_mode", "replicate_do_db", "replicate_do_table", "replicate_wild_do_table",
        "replicate_ignore_db", "replicate_ignore_table", "replicate_wild_ignore_table", "replicate_rewrite_db",
        "replicate_events_marked_for_skip", "slave_run_triggers_for_rbr",
    ]

    /// These are complete names, even though they are prefixes of the log file options.
    private static let logSwitches = ["general_log", "slow_query_log", "log_slow_query"]

    /// The variables that `weakness` checks, in this order.
    static let durabilityVariables = ["log_bin", "innodb_flush_log_at_trx_commit", "sync_binlog"]

    /// Describes a runtime change that makes the server acknowledge commits before they are durable; nil if none.
    package static func weakness(_ row: [String]) -> String? {
        guard row.count == 3 else { return nil }
        let (hasBinlog, flush, sync) = (row[0] == "1", row[1], row[2])
        // 3 syncs more often than 1. With the binlog its own sync is what counts, and 2 writes the prepare before it.
        guard flush == "1" || flush == "3" || (hasBinlog && flush == "2") else {
            return "innodb_flush_log_at_trx_commit is \(flush)"
        }
        return hasBinlog && sync != "1" ? "sync_binlog is \(sync)" : nil
    }

    /// Reads `name=value`; `log_bin` is `on` or `off`.
    ///
    /// Throws, with the reason, for a name that durability depends on. MariaDB itself validates other values at its
    /// start.
    package static func parse(_ text: String) throws -> (name: String, value: String) {
        let (written, value) = try EngineKind.mariadb.splitSetting(text)
        // The server takes these prefixes in any number and order. `skip_NAME=0` turns NAME on.
        let prefixes = ["loose_", "maximum_", "enable_", "disable_", "skip_", "autoset_", "plugin_"]
        var name = written
        while let prefix = prefixes.first(where: name.hasPrefix) { name.removeFirst(prefix.count) }
        if name == "log_bin" {
            guard written == name, ["on", "off"].contains(value.lowercased()) else {
                throw EngineError("log_bin must be on or off", remedy: "use log_bin=on; the instance names the files")
            }
            return (name, value.lowercased())
        }
        if let remedy = remedy(for: value, of: name) { throw EngineError("\(name) cannot be \(value)", remedy: remedy) }
        if let allowed = harmless[name] {
            if written == name, allowed.contains(value.lowercased()) { return (name, value) }
            let reason = (sharedPinned + mariaPinned + mysqlPinned)
                .first { $0.name == name || $0.name == "loose_\(name)" }?.reason
            throw EngineError(
                "\(name) cannot be \(value): \(warnings[name] ?? reason ?? "durability depends on it")",
                remedy: "remove --set \(name)")
        }
        if let reason = managed[name] ?? managed["skip_\(name)"] {
            throw EngineError("\(name) cannot be set: \(reason)", remedy: "remove --set \(name)")
        }
        // The server accepts any unambiguous prefix of a name.
        let guarded = (Array(managed.keys) + Array(harmless.keys)).sorted()
        let whole = guarded.first { $0.trimmingPrefix("skip_").hasPrefix(name) }
        if let whole, !logSwitches.contains(name) {
            throw EngineError("\(name) is short for \(whole)", remedy: "use the setting's full name")
        }
        return (written, value)
    }

    /// What to do about a value that would break replication; nil for any other.
    private static func remedy(for value: String, of name: String) -> String? {
        let reservedIDs = MariaReplication.historyServerID..<2 * MariaReplication.replicaServerIDs
        return switch name {
        case "gtid_domain_id" where UInt64(value) ?? .max >= GTIDPosition.firstIdleDomain:
            "choose a number below \(GTIDPosition.firstIdleDomain)"
        case "server_id" where reservedIDs.contains(Int(value) ?? 0):
            "readers have the ids from \(reservedIDs.lowerBound) to \(reservedIDs.upperBound - 1): choose another"
        case "secure_timestamp" where !["no", "super", "replication"].contains(value.lowercased()):
            "choose NO, SUPER or REPLICATION: with YES, readers would store other times than the writer"
        default: nil
        }
    }

    /// Options for the command line.
    package var pinnedArguments: [String] { pinnedSettings.map { Self.option($0) } }

    private static func option(_ setting: Setting) -> String {
        let name = setting.name.replacing("_", with: "-")
        return setting.value.isEmpty ? "--\(name)" : "--\(name)=\(setting.value)"
    }

    /// Variables whose option has another name. `plugin_load` would drop the instance's own plugins.
    private static let optionNames = [
        "time_zone": "default_time_zone", "tx_isolation": "transaction_isolation", "plugin_load": "plugin_load_add",
    ]

    /// The text of my.cnf.
    package func file(local: [(name: String, value: String)]) -> String {
        var lines = [
            "# Written by borealis before each start: changes here are lost. Use `borealis up --set name=value`.",
            "[mysqld]",
        ]
        lines += local.map { "\($0.name) = \($0.value)" }
        lines += ["", "# Given on the command line as well, so that no other file can change them."]
        lines += pinnedSettings.flatMap(Self.lines)
        lines += ["", "# Chosen for a log-structured volume."]
        let overrides = overrides.filter { isSettable($0.key) }
        var given = Set(pinnedSettings.map(\.name)).union(overrides.keys)
        // MySQL 8.0 ignores the days if it has seconds too.
        if given.contains("expire_logs_days") { given.insert("binlog_expire_logs_seconds") }
        for setting in defaultSettings where !given.contains(setting.name) {
            lines += Self.lines(setting)
        }
        lines += ["", "# Requested with --set."]
        for (name, value) in overrides.sorted(by: { $0.key < $1.key }) {
            lines.append("\(Self.optionNames[name] ?? name) = \(Self.escaped(value))")
        }
        return lines.joined(separator: "\n") + "\n"
    }

    /// In an option file a backslash starts an escape, whereas `SET GLOBAL` gets the value as it is.
    static func escaped(_ value: String) -> String {
        String(String.UnicodeScalarView(value.unicodeScalars.flatMap { $0 == "\\" ? [$0, $0] : [$0] }))
    }

    /// For `mariadb-install-db`, which takes each word of a value for an option of its own, and runs some as SQL. What
    /// matters to a new data directory, such as `lower_case_table_names`, is a single word.
    package var forInstaller: MariaConfiguration {
        var plain = self
        plain.overrides = overrides.filter { $0.value.wholeMatch(of: #/ *[A-Za-z0-9_.,:;=/+-]* */#) != nil }
        return plain
    }

    /// The statements that change a running server's overrides from `old` to these, where possible without a restart.
    package func statements(after old: [String: String]) -> [String] {
        Set(old.keys).union(overrides.keys).sorted().compactMap { name in
            guard old[name] != overrides[name], isSettable(name), MariaVariables.isDynamic(name) else { return nil }
            // The binlog may still be on for readers that are gone.
            let value =
                overrides[name] ?? (defaultSettings + Self.sharedBinlogSettings).first { $0.name == name }?.value
            // Before MariaDB 11.1, only the option has MySQL's name.
            let variable = flavour == .mariadb && name == "transaction_isolation" ? "tx_isolation" : name
            return MariaVariables.statement(setting: variable, to: value)
        }
    }

    /// An older version may have stored settings that are no longer allowed.
    private func isSettable(_ name: String) -> Bool {
        name != "log_bin" && Self.harmless[name] == nil && Self.managed[name] == nil
            && !MariaVariables.derived.contains(name) && !pinnedSettings.contains { $0.name == name }
    }

    /// The reason goes on the line above, because an inline comment would become part of some values.
    private static func lines(_ setting: Setting) -> [String] {
        ["# \(setting.reason)", setting.value.isEmpty ? setting.name : "\(setting.name) = \(setting.value)"]
    }
}
