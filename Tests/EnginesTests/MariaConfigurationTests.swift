// SPDX-License-Identifier: Apache-2.0

import Engines
import Foundation
import Glibc
import Testing

@Suite struct MariaConfigurationTests {
    @Test(arguments: [
        "innodb_use_native_aio=1", "innodb-use-native-aio=ON", "loose_innodb_use_native_aio=0",
        "innodb_flush_log_at_trx_commit=0", "innodb_flush_log_at_trx_commit=2", "sync_binlog=0",
        "innodb_flush_method=nosync", "innodb_flush_method=O_DIRECT_NO_FSYNC", "innodb_log_file_mmap=1", "datadir=/tmp",
        "symbolic-links=1", "log_bin=/var/log/binlog", "maximum_sync_binlog=0", "socket=/tmp/s", "nothing", "=1",
        "a b=1",
        "port=3306", "max_connections=1\nsync_binlog=0", "binlog_do_db=shop", "innodb_force_recovery=6",
        "innodb_flush_log_at_trx=0", "data=/tmp", "skip_ssl=1",
        "tx_read_only=1", "transaction-read-only=ON", "loose_loose_innodb_force_recovery=6",
        "skip_rpl_semi_sync_slave_enabled=0", "skip_grant=1", "plugin_innodb_force_recovery=6",
        "innodb_buffer_pool_filename=ibdata1", "aria_group_commit=soft", "basedir=/tmp",
        "rocksdb_flush_log_at_trx_commit=0", "loose_rocksdb_wal_dir=/tmp", "secure_timestamp=YES", "server_id=1000002",
        "thread_handling=pool-of-threads", "rpl_semi_sync_master_enabled=1", "strict_password_validation=ON",
    ])
    func `settings that durability or the instance depends on cannot be overridden`(text: String) {
        #expect(throws: EngineError.self) { try MariaConfiguration.parse(text) }
    }

    @Test(arguments: ["plugin_dir", "plugin_load", "plugin_load_add", "plugin_maturity", "skip_show_database"])
    func `other names that begin with an option prefix can be set`(name: String) throws {
        #expect(try MariaConfiguration.parse("\(name)=1").name == name)
    }

    @Test(arguments: [
        ("innodb-buffer-pool-size=1G", "innodb_buffer_pool_size", "1G"),
        ("innodb_doublewrite=1", "innodb_doublewrite", "1"),
        ("innodb_flush_method=O_DIRECT", "innodb_flush_method", "O_DIRECT"), ("LOG_BIN=ON", "log_bin", "on"),
        ("innodb_flush_log_at_trx_commit=1", "innodb_flush_log_at_trx_commit", "1"),
    ])
    func `other settings are accepted, with normalized names`(text: String, name: String, value: String) throws {
        let found = try MariaConfiguration.parse(text)
        #expect(found.name == name && found.value == value)
    }

    @Test func `with RocksDB the binlog is always on`() {
        let overrides = ["plugin_load_add": "ha_archive;ha_rocksdb.so", "log_bin": "off"]
        #expect(MariaConfiguration(overrides: overrides).pinnedArguments.contains("--log-bin=binlog"))
    }

    @Test func `O_DIRECT is accepted and ignored`() {
        let configuration = MariaConfiguration(overrides: ["innodb_flush_method": "O_DIRECT"])
        #expect(configuration.pinnedArguments.contains("--innodb-flush-method=fsync"))
        #expect(!configuration.file(local: []).contains("O_DIRECT\n"))
    }

    @Test func `an override neither loses to a default nor unloads the instance's plugins`() {
        let overrides = ["log_bin": "on", "expire_logs_days": "7", "plugin_load": "ha_rocksdb"]
        let file = MariaConfiguration(overrides: overrides).file(local: [])
        #expect(!file.contains("binlog_expire_logs_seconds") && file.contains("plugin_load_add = ha_rocksdb"))
    }

    @Test func `a value means the same in the option file as at runtime`() {
        let configuration = MariaConfiguration(overrides: ["init_connect": #"SET @a = 'x\ty'"#], replication: nil)
        #expect(configuration.file(local: []).contains(#"init_connect = SET @a = 'x\\ty'"#))
        #expect(MariaVariables.statement(setting: "init_connect", to: #""DO 1""#).hasSuffix("= 'DO 1'"))
        for value in ["1 #\u{301}", String(repeating: "\\", count: 2100)] {
            #expect(throws: EngineError.self) { try EngineKind.mariadb.parseSetting("init_connect=\(value)") }
        }
    }

    @Test func `changes are applied live unless they need a restart or depend on the role`() {
        let old = ["max_allowed_packet": "1024", "wait_timeout": "5", "long_query_time": "1"]
        let new = [
            "long_query_time": "1", "init_connect": #"SET @a = '\'"#, "sort_buffer_size": "2M", "event_scheduler": "ON",
            "innodb_buffer_pool_size": "1G", "sync_binlog": "1",
        ]
        let reader = MariaConfiguration(overrides: new, replication: settings(number: 2, follows: true))
        #expect(
            reader.statements(after: old) == [
                #"SET GLOBAL `init_connect` = 'SET @a = ''\\'''"#, "SET GLOBAL `max_allowed_packet` = 64 << 20",
                "SET GLOBAL `sort_buffer_size` = 2 << 20", "SET GLOBAL `wait_timeout` = DEFAULT",
            ])
    }

    @Test func `a commit waits for the redo log without a binlog, and for the binlog with one`() {
        let without = MariaConfiguration(overrides: [:]).pinnedArguments
        #expect(without.contains("--skip-log-bin") && without.contains("--innodb-flush-log-at-trx-commit=1"))
        let with = MariaConfiguration(overrides: ["log_bin": "on"]).pinnedArguments
        #expect(with.contains("--log-bin=binlog") && with.contains("--sync-binlog=1"))
        #expect(with.contains("--innodb-flush-log-at-trx-commit=2") && !with.contains("--skip-log-bin"))
        let both = MariaConfiguration(overrides: ["log_bin": "on", "innodb_flush_log_at_trx_commit": "3"])
        #expect(both.pinnedArguments.contains("--innodb-flush-log-at-trx-commit=3"))
        #expect(both.pinnedArguments.contains("--sync-binlog=1"))
    }

    private func settings(number: Int, follows: Bool, hasReaders: Bool = true) -> ReplicationSettings {
        ReplicationSettings(
            source: follows ? ReplicationSource(host: "127.67.0.1", port: 3306) : nil,
            account: ReplicationAccount(user: "replicator", password: "secret"), hasReaders: hasReaders,
            serverNumber: number, minimums: [:])
    }

    @Test func `the packaged plugins and the token plugin share one directory`() throws {
        let path = FileManager.default.temporaryDirectory.path + "/maria-\(UUID())"
        defer { try? FileManager.default.removeItem(atPath: path) }
        let packaged = "\(path)/lib/mysql/plugin"
        try FileManager.default.createDirectory(atPath: packaged, withIntermediateDirectories: true)
        for file in ["\(packaged)/auth_ed25519.so", "\(packaged)/other.so", "\(path)/login.so"] {
            try "code".write(toFile: file, atomically: true, encoding: .utf8)
        }
        var settings = EngineSettings(
            engine: .mariadb, binaries: "\(path)/bin", account: nil, directory: "\(path)/engine", host: "127.0.0.1",
            port: 3306, superuser: "admin", password: "secret", overrides: [:])
        func plugins() throws -> [String] {
            try MariaEngine(settings).prepare()
            let text = try String(contentsOfFile: "\(path)/engine/my.cnf", encoding: .utf8)
            return text.split(separator: "\n").filter { $0.hasPrefix("plugin") }.map(String.init)
        }
        #expect(try plugins() == ["plugin_load_add = auth_ed25519"])
        settings.verifier = TokenVerifier(port: 4000, plugin: "\(path)/login.so")
        let own = "\(path)/engine/plugins"
        // Twice, as before each start.
        for _ in 0..<2 {
            #expect(
                try plugins() == ["plugin_dir = \(own)", "plugin_load_add = auth_ed25519", "plugin_load_add = login"])
        }
        for name in ["auth_ed25519.so", "other.so", "login.so"] {
            #expect(try String(contentsOfFile: "\(own)/\(name)", encoding: .utf8) == "code")
        }
        settings.overrides["plugin_dir"] = "/elsewhere"
        #expect(try plugins() == ["plugin_load_add = auth_ed25519", "plugin_dir = /elsewhere"])
    }

    @Test func `a writer tells its readers the time in UTC`() throws {
        let path = FileManager.default.temporaryDirectory.path + "/maria-\(UUID())"
        defer { try? FileManager.default.removeItem(atPath: path) }
        var engine = EngineSettings(
            engine: .mariadb, binaries: "/none", account: nil, directory: path, host: "127.67.0.1", port: 3306,
            superuser: "admin", password: "secret", overrides: [:])
        engine.replication = settings(number: 1, follows: false)
        try MariaEngine(engine).prepare()
        #expect(try String(contentsOfFile: "\(path)/init.sql", encoding: .utf8).contains("UTC_TIMESTAMP(6)"))
    }

    @Test func `a writer has a binlog once the cluster has readers, and a server id of its own`() {
        let alone = MariaConfiguration(
            overrides: [:], replication: settings(number: 1, follows: false, hasReaders: false))
        #expect(alone.pinnedArguments.contains("--skip-log-bin"))
        let read = MariaConfiguration(overrides: ["log_bin": "off"], replication: settings(number: 3, follows: false))
        #expect(read.pinnedArguments.contains("--log-bin=binlog") && read.pinnedArguments.contains("--sync-binlog=1"))
        #expect(read.pinnedArguments.contains("--server-id=3"))
        let named = MariaConfiguration(
            overrides: ["server_id": "77"], replication: settings(number: 3, follows: false))
        #expect(
            named.file(local: []).contains("\nserver_id = 77\n") && !named.file(local: []).contains("server_id = 3"))
    }

    @Test func `a reader is read-only, keeps the binlog for recovery and has a distinct server id`() {
        let reader = MariaConfiguration(
            overrides: ["server_id": "77", "event_scheduler": "1"], replication: settings(number: 3, follows: true))
        for argument in [
            "--read-only=1", "--log-bin=binlog", "--log-slave-updates=0", "--skip-slave-start=1", "--event-scheduler=0",
            "--server-id=1000003",
        ] { #expect(reader.pinnedArguments.contains(argument)) }
        #expect(!reader.file(local: []).contains("event_scheduler = 1"))
    }

    @Test(arguments: [false, true])
    func `a secondary cluster is read-only and as durable as a writer, even without a source`(follows: Bool) {
        var replication = settings(number: 3, follows: follows, hasReaders: false)
        replication.isPrimary = false
        let secondary = MariaConfiguration(overrides: ["server_id": "77"], replication: replication)
        for argument in [
            "--read-only=1", "--log-bin=binlog", "--log-slave-updates=1", "--sync-binlog=1", "--event-scheduler=0",
            "--innodb-flush-log-at-trx-commit=2", "--server-id=1000003",
        ] { #expect(secondary.pinnedArguments.contains(argument)) }
    }

    @Test(arguments: [("", 0), ("0-1-7", 7), ("0-2-7,1-1-5", 12), ("0-1-7,4000000003-9-5", 7)])
    func `a position counts all transactions but a secondary cluster's own`(gtids: String, sum: UInt64) {
        #expect(GTIDPosition(gtids).sum == sum)
    }

    @Test func `a secondary cluster skips only the private GTID domains of other clusters`() {
        let source = GTIDPosition("0-1-9,1-1-4,4000000001-8-2,4000000002-8-1")
        #expect(
            "\(GTIDPosition("0-1-7,4000000001-8-1,4000000003-9-5").skippingIdle(of: source))"
                == "0-1-7,4000000001-8-2,4000000002-8-1,4000000003-9-5")
        #expect("\(GTIDPosition("4000000002-8-6").skippingIdle(of: source))" == "4000000001-8-2,4000000002-8-1")
    }

    @Test(arguments: ["replicate_ignore_db=shop", "replicate-wild-do-table=a.%", "gtid_domain_id=4000000000"])
    func `settings that would hide commits from a replica are refused`(text: String) {
        #expect(throws: EngineError.self) { try MariaConfiguration.parse(text) }
    }

    @Test func `what another region says of its writer is quoted`() {
        let text = MariaReplication.following(
            ReplicationSource(host: "a'b", port: 1), as: ReplicationAccount(user: "c'd", password: "e\\"),
            authority: nil)
        #expect(text.contains(#"HOST = 'a''b', MASTER_PORT = 1, MASTER_USER = 'c''d', MASTER_PASSWORD = 'e\\',"#))
    }

    @Test func `a reader verifies its writer's certificate against its authority`() {
        let source = ReplicationSource(host: "127.67.0.1", port: 3306)
        let account = ReplicationAccount(user: "replicator", password: "secret")
        let encrypted = MariaReplication.following(source, as: account, authority: "/o'neil/authority.pem")
        #expect(encrypted.hasPrefix("CHANGE MASTER TO MASTER_HOST = '127.67.0.1', MASTER_PORT = 3306, MASTER_USER = "))
        #expect(
            encrypted.hasSuffix(
                ", MASTER_SSL = 1, MASTER_SSL_CA = '/o''neil/authority.pem', MASTER_SSL_VERIFY_SERVER_CERT = 1"))
        #expect(!MariaReplication.following(source, as: account, authority: nil).contains("SSL"))
    }

    @Test func `replica status is parsed into progress, failure and divergence`() {
        func progress(_ io: String, _ sql: String, _ more: [String: String] = [:]) -> MariaProgress {
            MariaProgress(
                [
                    "Slave_IO_Running": io, "Slave_SQL_Running": sql, "Master_Host": "127.67.0.1",
                    "Master_Port": "3306",
                    "Last_IO_Errno": "0", "Last_SQL_Errno": "0",
                ].merging(more) { $1 })
        }
        let well = progress("Yes", "Yes")
        #expect(well.isReceiving && well.isApplying && !well.isTrying && well.failure == nil)
        #expect(well.isAt(ReplicationSource(host: "127.67.0.1", port: 3306)))
        #expect(!well.isAt(ReplicationSource(host: "127.67.0.2", port: 3306)))
        let waiting = progress("Connecting", "Yes", ["Last_IO_Errno": "2003", "Last_IO_Error": "nobody there"])
        #expect(!waiting.isReceiving && waiting.isTrying && waiting.failure == nil)
        #expect(
            progress("Yes", "No", ["Last_SQL_Errno": "1062", "Last_SQL_Error": "twice"]).failure?.contains("twice")
                == true)
        #expect(
            progress("No", "Yes", ["Last_IO_Errno": "1236", "Last_IO_Error": "gone"]).failure?.contains("gone") == true)
        #expect(progress("No", "No").failure == nil)
        // A secondary cluster is not considered diverged while the primary is unreachable.
        #expect(progress("No", "Yes", ["Last_IO_Errno": "2003"]).divergence == nil)
        #expect(progress("Connecting", "No", ["Last_SQL_Errno": "1062"]).divergence == nil)
        #expect(progress("Yes", "No", ["Last_SQL_Errno": "1062"]).divergence != nil)
        #expect(progress("Yes", "No", ["Last_SQL_Errno": "1205"]).divergence == nil)
        #expect(progress("No", "Yes", ["Last_IO_Errno": "1236"]).divergence != nil)
    }

    @Test(arguments: [
        (["0", "1", "1"], nil), (["0", "3", "0"], nil), (["1", "2", "1"], nil), (["1", "1", "1"], nil),
        (["0", "2", "1"], "innodb_flush_log_at_trx_commit is 2"),
        (["0", "0", "1"], "innodb_flush_log_at_trx_commit is 0"),
        (["1", "0", "1"], "innodb_flush_log_at_trx_commit is 0"), (["1", "2", "0"], "sync_binlog is 0"),
        (["1", "2", "100"], "sync_binlog is 100"),
    ])
    func `settings that let a commit return before it is durable are reported`(row: [String], says: String?) {
        #expect(MariaConfiguration.weakness(row) == says)
    }

    @Test func `the buffer pool dump stays local, but a database with a similar name does not`() {
        let settings = EngineSettings(
            engine: .mariadb, binaries: "/none", account: nil, directory: "/none", host: "127.0.0.1", port: 3306,
            superuser: "admin", password: "", overrides: [:])
        func isLocal(_ name: String) -> Bool {
            MariaEngine(settings).localNames.contains { fnmatch($0, name, 0) == 0 }
        }
        let text = MariaConfiguration(overrides: [:]).file(local: [])
        #expect(text.contains("\ninnodb_buffer_pool_filename = ib_buffer_pool.dump\n"))
        #expect(isLocal("ib_buffer_pool.dump") && isLocal("ib_buffer_pool.dump.incomplete"))
        #expect(!isLocal("ib_buffer_pool") && !isLocal("mydata/ib_buffer_pool") && !isLocal("ib_buffer_pool.ibd"))
    }

    @Test func `stored overrides that are no longer allowed are omitted`() {
        let overrides = ["skip_ssl": "1", "tx_read_only": "1", "max_connections": "7"]
        let text = MariaConfiguration(overrides: overrides).file(local: [])
        #expect(text.contains("\nmax_connections = 7\n") && !text.contains("skip_ssl") && !text.contains("read_only"))
    }

    @Test func `an override replaces a default`() {
        let text = MariaConfiguration(overrides: ["innodb_doublewrite": "1"]).file(local: [])
        #expect(text.contains("innodb_doublewrite = 1") && !text.contains("innodb_doublewrite = 0"))
    }

    @Test func `a long value cannot add a setting to the option file`() throws {
        let value = "DO 1" + String(repeating: " ", count: 4200) + "skip_grant_tables"
        #expect(throws: EngineError.self) { try EngineKind.mariadb.parseSetting("init_connect=\(value)") }
        #expect(try EngineKind.mariadb.parseSetting("init_connect=\(value.prefix(3000))").value.count == 3000)
    }
}
