// SPDX-License-Identifier: Apache-2.0

internal import ClientText

/// The settings PostgreSQL runs with on a volume, each with the reason why it is safe.
///
/// Three kinds: `pinned` ones carry durability or keep the engine inside the shim's view and cannot be changed;
/// `defaults` suit a log-structured volume and may be overridden; everything else is PostgreSQL's own.
package struct PostgresConfiguration: Sendable {
    package var overrides: [String: String]
    package var replication: ReplicationSettings?
    /// The `application_name` with which a reader connects to its writer.
    var name: String
    /// Whether clients come from other machines.
    var isPublic: Bool
    /// The pg_hba.conf method and options for members of `rds_iam`. If nil, they log in like other users.
    private let tokenMethod: String?
    private let gathersCommits: Bool

    package init(
        overrides: [String: String], replication: ReplicationSettings? = nil, name: String = "", isPublic: Bool = false,
        tokenMethod: String? = nil, gathersCommits: Bool = false
    ) {
        self.overrides = overrides
        // Aurora's readers need no WAL senders, so values that suit it would leave ours unable to follow the writer.
        if let senders = overrides["max_wal_senders"].flatMap({ Int($0) }), senders < Self.walSenders,
            overrides["wal_level"]?.lowercased() != "minimal"
        {
            self.overrides["max_wal_senders"] = nil
        }
        self.replication = replication
        self.name = name
        self.gathersCommits = gathersCommits
        self.isPublic = isPublic
        self.tokenMethod = tokenMethod
    }

    private typealias Setting = ReasonedSetting

    /// The default and minimum of `max_wal_senders`.
    static let walSenders = 20

    private static let pinnedSettings = [
        Setting(
            name: "fsync", value: "on",
            reason: "a commit is acknowledged when its sync returns, which is when a write quorum has it"),
        Setting(
            name: "data_sync_retry", value: "off",
            reason: "a failed sync means the volume must be attached again"),
        Setting(
            name: "restart_after_crash", value: "off",
            reason: "an engine is never restarted on a used ring: the instance restarts it on a new one"),
        Setting(name: "wal_sync_method", value: "fdatasync", reason: "the simplest call, and the one that is tested"),
        Setting(
            name: "wal_recycle", value: "off",
            reason: "a new WAL file costs nothing here, and the local cache takes the newest for the one in use"),
        Setting(
            name: "dynamic_shared_memory_type", value: "posix",
            reason: "mmap uses shared writable mappings in the data directory, which the shim cannot see"),
        Setting(
            name: "allow_in_place_tablespaces", value: "on",
            reason: "a tablespace has to be inside the volume: CREATE TABLESPACE t LOCATION ''"),
    ]

    private static let defaultSettings = [
        Setting(
            name: "full_page_writes", value: "off",
            reason: "one engine write is one record of the volume's log, so a page is never torn"),
        Setting(
            name: "wal_init_zero", value: "off", reason: "zeros need not be shipped: space is not reserved in a log"),
        Setting(
            name: "checkpoint_timeout", value: "30s",
            reason: "checkpoints are cheap without full pages, and frequent ones make recovery short"),
        Setting(
            name: "checkpoint_completion_target", value: "0.5",
            reason: "recovery begins where the last complete checkpoint began, so they should not take long"),
        Setting(
            name: "max_wal_size", value: "256MB",
            reason: "bulk loads trigger extra checkpoints, which keeps crash recovery short"),
        Setting(
            name: "recovery_init_sync_method", value: "syncfs",
            reason: "one sync covers the whole volume, so recovery need not open every file twice"),
        Setting(name: "checkpoint_warning", value: "0", reason: "frequent checkpoints are intentional"),
        Setting(
            name: "maintenance_io_concurrency", value: "64",
            reason: "recovery prefetches this many blocks; uncached ones are fetched in parallel"),
        Setting(
            name: "effective_io_concurrency", value: "16",
            reason: "bitmap scans prefetch too; an uncached block costs a round trip to a storage node"),
        Setting(name: "shared_buffers", value: "128MB", reason: "PostgreSQL's own default"),
        Setting(
            name: "bgwriter_delay", value: "20ms",
            reason: "write dirty pages before a session has to evict them and wait for their WAL"),
        Setting(name: "bgwriter_lru_maxpages", value: "1000", reason: "as many as a busy server reads per round"),
        Setting(name: "bgwriter_lru_multiplier", value: "4", reason: "stay ahead of recent demand"),
        Setting(
            name: "tcp_keepalives_idle", value: "30",
            reason: "release a client's locks within a minute if its machine, or one that relays for it, fails"),
        Setting(name: "tcp_keepalives_interval", value: "10", reason: "the defaults would take two hours"),
        Setting(name: "tcp_keepalives_count", value: "3", reason: "tolerate some packet loss"),
        Setting(name: "password_encryption", value: "scram-sha-256", reason: "by default, no other kind can log in"),
        Setting(name: "log_line_prefix", value: "%m [%p] ", reason: "time and process"),
        Setting(name: "timezone", value: "UTC", reason: "Aurora's default"),
        Setting(name: "log_timezone", value: "UTC", reason: "one time zone for all logs in a region"),
        Setting(name: "log_checkpoints", value: "off", reason: "twice a minute is noise"),
        Setting(
            name: "cron.use_background_workers", value: "on",
            reason: "pg_cron's jobs cannot log in at localhost; ignored unless it is loaded"),
    ]

    /// For an engine whose commits wake several storage processes.
    private static let gatheringSettings = [
        Setting(
            name: "commit_delay", value: "500",
            reason: "with five other transactions active, a commit waits 0.5 ms so that they share one batch")
    ]

    /// For an instance of a cluster that can have readers.
    private static let replicationSettings = [
        Setting(name: "max_wal_senders", value: "\(walSenders)", reason: "a cluster has up to fifteen readers"),
        Setting(
            name: "wal_keep_size", value: "256MB",
            reason: "a reader that falls further behind is remounted, which costs no more than catching up"),
        Setting(
            name: "hot_standby_feedback", value: "on",
            reason: "rows that a reader's queries still need are not vacuumed while the reader is connected"),
        Setting(name: "max_standby_streaming_delay", value: "14s", reason: "Aurora's default"),
        Setting(
            name: "wal_retrieve_retry_interval", value: "200ms",
            reason: "a reader follows the new writer soon after a failover"),
        Setting(name: "wal_receiver_status_interval", value: "1s", reason: "the writer's view of its readers is fresh"),
        Setting(name: "wal_receiver_timeout", value: "10s", reason: "the writer sends a heartbeat every second"),
    ]

    /// Replaces the default above if other regions replicate from this one.
    private static let keptLog = Setting(
        name: "wal_keep_size", value: "2GB",
        reason: "a secondary region that falls further behind must copy the whole cluster again")

    private static let recoveryReason = "the region decides where replay ends, and which instance is promoted"
    private static let archiveReason = "readers get their WAL from the volume and the writer, never from an archive"

    /// Why a setting may not be changed; lower-case names.
    private static let managed: [String: String] = [
        "config_file": "the instance writes it", "hba_file": "the instance writes it",
        "ident_file": "the instance writes it",
        "data_directory": "it must be in the volume", "external_pid_file": "the instance watches the engine itself",
        "unix_socket_directories": "the instance's health check uses it",
        "listen_addresses": "an engine listens at its instance's address",
        "port": "use `borealis up --port`", "include": "set each parameter individually",
        "include_dir": "set each parameter individually", "include_if_exists": "set each parameter individually",
        "io_method": "only synchronous reads let the shim fetch uncached blocks ahead",
        "ssl_cert_file": "the region's CA issues it", "ssl_key_file": "the region's CA issues it",
        "debug_io_direct": "direct I/O bypasses the diff against the cache",
        "primary_conninfo": "the region sets a reader's replication source",
        "primary_slot_name": "a slot could fill the volume", "hot_standby": "readers must accept queries",
        "promote_trigger_file": recoveryReason, "recovery_target": recoveryReason,
        "recovery_target_lsn": recoveryReason, "recovery_target_name": recoveryReason,
        "recovery_target_time": recoveryReason, "recovery_target_xid": recoveryReason,
        "recovery_target_timeline": recoveryReason, "recovery_end_command": recoveryReason,
        "restore_command": archiveReason, "archive_cleanup_command": archiveReason,
        "logging_collector": "the instance manages the log", "log_destination": "the instance manages the log",
        ActivityIdentity.setting: ActivityIdentity.reason,
    ]

    /// An RDS parameter. PostgreSQL accepts and shows it like any dotted setting; it is implemented here.
    package static let forceTLS = "rds.force_ssl"
    /// Any value but an explicit "off" counts as on, so that a typo cannot allow unencrypted connections.
    var forcesTLS: Bool { !["0", "off", "false", "no", nil].contains(overrides[Self.forceTLS]?.lowercased()) }
    /// Any value but an explicit "on" counts as off: readers cannot stream if they require TLS and the writer lacks it.
    var hasTLS: Bool { forcesTLS || EngineKind.postgres.isOn(overrides["ssl"] ?? (isPublic ? "on" : "off")) }

    /// An RDS parameter: `scram`, or `md5+scram` to admit users whose password is stored as an MD5 hash too.
    package static let passwordMethods = "rds.accepted_password_auth_method"
    /// With `md5`, PostgreSQL still uses SCRAM for the users that have a SCRAM verifier.
    private var passwordMethod: String {
        overrides[Self.passwordMethods]?.lowercased() == "md5+scram" ? "md5" : "scram-sha-256"
    }

    /// An RDS parameter, which stands for `wal_level = logical`.
    package static let logicalReplication = "rds.logical_replication"

    /// Our own parameter: discards ALTER SYSTEM settings at each start. They are in the volume, so one that keeps the
    /// server from starting could not otherwise be undone.
    package static let resetAlterSystem = "borealis.reset_alter_system"
    var resetsAlterSystem: Bool { EngineKind.postgres.isOn(overrides[Self.resetAlterSystem]) }

    /// Settings given on the command line.
    static var pinned: [String: String] {
        Dictionary(uniqueKeysWithValues: pinnedSettings.map { ($0.name, $0.value) })
    }

    /// Reads `name=value`.
    ///
    /// Throws, with the reason, for a name that durability depends on. PostgreSQL itself validates the value at its
    /// start.
    package static func parse(_ text: String) throws -> (name: String, value: String) {
        let (name, value) = try EngineKind.postgres.splitSetting(text)
        if let pinned = pinnedSettings.first(where: { $0.name == name }), value.lowercased() != pinned.value {
            throw EngineError("\(name) must stay \(pinned.value): \(pinned.reason)", remedy: "remove --set \(name)")
        }
        if let reason = managed[name] {
            throw EngineError("\(name) cannot be set: \(reason)", remedy: "remove --set \(name)")
        }
        return (name, value)
    }

    /// The text of postgresql.conf.
    ///
    /// - Parameter passwordFile: the path of the file with the replication account's password
    func file(
        hosts: [String], port: Int, socketDirectory: String, identity: EngineSettings.Identity?, passwordFile: String
    ) -> String {
        var lines = [
            "# Written by borealis before each start: changes here are lost. Use `borealis up --set name=value`.",
            "listen_addresses = \(Self.quoted(hosts.joined(separator: ",")))", "port = \(port)",
            "unix_socket_directories = \(Self.quoted(socketDirectory))", "unix_socket_permissions = 0700",
            "logging_collector = off  # the instance appends stderr to a local file", "",
            "# Given on the command line as well, so that ALTER SYSTEM cannot change them.",
        ]
        for setting in Self.pinnedSettings { lines.append(Self.line(setting.name, setting.value, setting.reason)) }
        lines += ["", "# Chosen for a log-structured volume."]
        let defaults = Self.defaultSettings + (gathersCommits ? Self.gatheringSettings : [])
        for setting in defaults where overrides[setting.name] == nil {
            lines.append(Self.line(setting.name, setting.value, setting.reason))
        }
        if isPublic, overrides["ssl"] == nil {
            lines.append(Self.line("ssl", "on", "clients on other machines must use TLS"))
        }
        if let replication {
            lines += replicationLines(replication, authority: identity?.authority, passwordFile: passwordFile)
        }
        if let identity {
            lines += [
                "", "# For `ssl = on`.", "ssl_cert_file = \(Self.quoted(identity.certificate))",
                "ssl_key_file = \(Self.quoted(identity.key))",
            ]
        }
        lines += ["", "# Requested with --set."]
        // An older version may have stored settings that are no longer allowed.
        for (name, value) in overrides.sorted(by: { $0.key < $1.key }) where Self.managed[name] == nil {
            lines.append("\(name) = \(Self.quoted(value))")
        }
        if EngineKind.postgres.isOn(overrides[Self.logicalReplication]) {
            lines.append(Self.line("wal_level", "logical", "required by \(Self.logicalReplication)"))
        }
        if forcesTLS { lines.append(Self.line("ssl", "on", "required by \(Self.forceTLS)")) }
        if tokenMethod != nil { lines.append(Self.line("ssl", "on", "IAM tokens are accepted only over TLS")) }
        if replication?.remotes?.isEmpty == false {
            lines.append(Self.line("ssl", "on", "other regions replicate only over TLS"))
        }
        if replication?.isSecondary == true || replication?.remotes?.isEmpty == false {
            let reason = "a secondary cluster learns from the log that it must be reseeded"
            lines.append(Self.line("lc_messages", "C", reason))
            if ["fatal", "panic"].contains(overrides["log_min_messages"]?.lowercased()) {
                lines.append(Self.line("log_min_messages", "log", reason))
            }
        }
        if let replication {
            lines += ["", "# Must be at least the writer's values: postgresql.org/docs/15/hot-standby.html."]
            // This also applies to a promoted reader, which must recover its predecessor's prepared transactions
            // and subscriptions.
            for name in replication.minimums.keys.sorted()
            where replication.source != nil || ["max_prepared_transactions", "max_replication_slots"].contains(name) {
                lines.append("\(name) = \(limit(name))")
            }
        }
        return lines.joined(separator: "\n") + "\n"
    }

    /// One of `EngineKind.sharedMinimums`, as high as the cluster's other instances need it.
    func limit(_ name: String) -> Int {
        let own = overrides[name].flatMap { Int($0) } ?? EngineKind.postgres.sharedMinimums[name] ?? 0
        return max(own, replication?.minimums[name] ?? 0)
    }

    /// A writer that has TLS must present a certificate issued by the CA for its address. Without TLS, the writer is
    /// not authenticated.
    ///
    /// - Parameter authority: the path of the CA certificate
    private func replicationLines(_ replication: ReplicationSettings, authority: String?, passwordFile: String)
        -> [String]
    {
        var lines = ["", "# For readers. Every instance has these, so that any of them can become the writer."]
        for setting in Self.replicationSettings where overrides[setting.name] == nil {
            let isKept = setting.name == Self.keptLog.name && replication.remotes?.isEmpty == false
            let setting = isKept ? Self.keptLog : setting
            lines.append(Self.line(setting.name, setting.value, setting.reason))
        }
        guard let source = replication.source else { return lines }
        var information = connection(to: source, replication.account, authority: authority, passwordFile: passwordFile)
        // A writer's shutdown waits this long for a reader on a lost machine. Other replicas keep the default.
        if replication.isReader { information += " options='-c wal_sender_timeout=10s'" }
        return lines + [Self.line("primary_conninfo", information, "the writer")]
    }

    /// The libpq connection string for a writer. It must not hold the password, because the server logs a setting
    /// that changes, and logs are exported.
    ///
    /// - Parameter authority: as above
    func connection(
        to source: ReplicationSource, _ account: ReplicationAccount, authority: String?, passwordFile: String
    ) -> String {
        var fields = [
            ("host", source.host), ("port", "\(source.port)"), ("user", account.user), ("passfile", passwordFile),
            ("application_name", name), ("connect_timeout", "3"),
            // pg_basebackup has no timeout, and only reads.
            ("keepalives_idle", "30"), ("keepalives_interval", "10"),
        ]
        if source.hasTLS == true, let authority {
            fields += [("sslmode", "verify-full"), ("sslrootcert", authority)]
        } else {
            fields += [("sslmode", "prefer")]
        }
        return fields.map { "\($0.0)=\(Self.quotedField($0.1))" }.joined(separator: " ")
    }

    /// postgresql.org/docs/15/libpq-connect.html#LIBPQ-CONNSTRING
    private static func quotedField(_ value: String) -> String {
        value.quoted(by: "'", escape: "\\", doublingBackslashes: true)
    }

    /// - Parameters:
    ///   - superuser: the user as which the instance itself logs in over the socket, without a password
    ///   - machines: the addresses of the region's machines, if it has several
    func hostBasedAccess(superuser: String, machines: [String]) -> String {
        let host = forcesTLS ? "hostssl" : "host   "
        var others = isPublic && hasTLS ? "hostssl all          all   all           \(passwordMethod)\n" : ""
        for address in machines {
            // Remote clients that an endpoint forwards appear to come from the endpoint's machine.
            others += """
                \(isPublic ? "hostssl" : host) all          all   \(address)/32  \(passwordMethod)
                hostssl replication  all   \(address)/32  \(passwordMethod)

                """
        }
        if let replication {
            // Secondary clusters of other regions.
            for range in replication.remotes ?? [] {
                others += "hostssl replication  \(Self.nameQuoted(replication.account.user)) \(range) scram-sha-256\n"
            }
        }
        return """
            # TYPE  DATABASE     USER  ADDRESS       METHOD
            local   all          \(Self.nameQuoted(superuser))  peer map=\(Self.map)
            \(rejections)local   all          all                 \(passwordMethod)
            \(tokenRules)\(host) all          all   127.0.0.0/8   \(passwordMethod)
            \(host) all          all   ::1/128       \(passwordMethod)
            \(host) replication  all   127.0.0.0/8   \(passwordMethod)

            """ + others
    }

    /// A connection with `replication=database` matches `all` rather than `replication`, and can copy everything too.
    /// It would get around the limit on the replication account's addresses, and stay out of the activity stream.
    /// Clients can reach the socket through `dblink`.
    private var rejections: String {
        let account = replication.map { Self.nameQuoted($0.account.user) }
        let rules = [
            account.map { "host    all          \($0)  all" }, account.map { "local   all          \($0)" },
            tokenMethod.map { _ in "local   all          +\(Self.tokenRole)" },
        ]
        return rules.compactMap { $0.map { "\($0)  reject\n" } }.joined()
    }

    /// These precede all TCP rules that admit, because the first match wins. The role need not exist, and a superuser
    /// is a member only by explicit grant.
    private var tokenRules: String {
        guard let tokenMethod else { return "" }
        return """
            hostssl all,replication    +\(Self.tokenRole)  all  \(tokenMethod)
            hostnossl all,replication  +\(Self.tokenRole)  all  reject

            """
    }

    /// As on AWS, members of this role can log in only with tokens.
    static let tokenRole = "rds_iam"
    private static let map = "borealis"

    /// The text of pg_ident.conf. Maps the instance's OS account, by the name that the server sees, to the superuser.
    static func identities(account: String, superuser: String) -> String {
        "# MAP  ACCOUNT  USER\n\(map)  \(nameQuoted(account))  \(nameQuoted(superuser))\n"
    }

    private static func nameQuoted(_ name: String) -> String { name.quoted(by: "\"") }

    private static func line(_ name: String, _ value: String, _ reason: String) -> String {
        "\(name) = \(quoted(value))  # \(reason)"
    }

    private static func quoted(_ value: String) -> String {
        value.quoted(by: "'", doublingBackslashes: true)
    }
}
