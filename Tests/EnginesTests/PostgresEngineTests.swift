// SPDX-License-Identifier: Apache-2.0

import Engines
import Foundation
import Testing

@Suite struct PostgresEngineTests {
    /// The last server allowed fifty prepared transactions.
    private static let control = """
        #!/bin/sh
        echo 'Database cluster state:               STATE'
        echo 'max_wal_senders setting:              20'
        echo 'max_prepared_xacts setting:           50'
        echo 'max_locks_per_xact setting:           64'
        """

    private func install(_ text: String, as path: String) throws {
        try text.write(toFile: path, atomically: true, encoding: .utf8)
        try FileManager.default.setAttributes([.posixPermissions: 0o755], ofItemAtPath: path)
    }

    /// A server's command line, given the state in which the previous server ended.
    private func commandLine(_ state: String, files: [String] = [], asked: String = "0") throws -> String {
        try start(state, files: files, asked: asked).line
    }

    /// The same, and whether it is a standby.
    private func start(
        _ state: String, files: [String] = [], asked: String = "0", isGlobal: Bool = false,
        more: [String: String] = [:]
    ) throws -> (line: String, isStandby: Bool) {
        let path = FileManager.default.temporaryDirectory.path + "/postgres-\(UUID())"
        defer { try? FileManager.default.removeItem(atPath: path) }
        try FileManager.default.createDirectory(atPath: "\(path)/pgdata/pg_twophase", withIntermediateDirectories: true)
        for file in files { try Data().write(to: URL(fileURLWithPath: "\(path)/pgdata/\(file)")) }
        let programs = [
            "pg_controldata": Self.control.replacing("STATE", with: state),
            "postgres": """
            #!/bin/sh
            case $* in
                *' -C shared_preload_libraries') echo '\(more["shared_preload_libraries"] ?? "")' ;;
                *' -C max_prepared_transactions') echo \(asked) ;;
                *' -C max_locks_per_transaction') echo 64 ;;
                *) echo "$@" ;;
            esac
            """,
        ]
        for (name, text) in programs { try install(text, as: "\(path)/\(name)") }
        var settings = EngineSettings(
            engine: .postgres, binaries: path, account: nil, directory: path, host: "127.0.0.1", port: 5432,
            superuser: "postgres", password: "secret",
            overrides: more.merging(["max_prepared_transactions": asked]) { $1 })
        settings.replication = ReplicationSettings(
            source: nil, account: ReplicationAccount(user: "replica", password: "secret"), hasReaders: false,
            serverNumber: 1, minimums: [:])
        settings.replication?.isPrimary = isGlobal ? true : nil
        let engine = PostgresEngine(settings)
        let exit = try ChildProcess.spawn(engine.launch(EngineMount(root: path, environment: [:]))).wait()
        #expect(exit == .code(0))
        let isStandby = FileManager.default.fileExists(atPath: "\(path)/pgdata/standby.signal")
        return (try String(contentsOfFile: engine.activity?.path ?? engine.logFile, encoding: .utf8), isStandby)
    }

    @Test(arguments: ["auto_explain,", " \"auto_explain", ",auto_explain"])
    func `a malformed list of libraries does not turn auditing off`(list: String) throws {
        let more = [ActivityIdentity.setting: "cluster-C/db-I", "shared_preload_libraries": list]
        #expect(try start("shut down", more: more).line.contains("shared_preload_libraries=auto_explain,pgaudit"))
    }

    @Test(arguments: ["promote_trigger_file=base/5/16384", "recovery_target=immediate"])
    func `no setting promotes a reader`(text: String) {
        #expect(throws: EngineError.self) { try EngineKind.postgres.parseSetting(text) }
    }

    @Test func `a server that has replayed another one's log is promoted without waiting for it`() throws {
        for state in ["in archive recovery", "shut down in recovery"] {
            let promoted = try start(state, files: ["standby.signal"], isGlobal: true)
            #expect(!promoted.isStandby && promoted.line.contains("hot_standby=off"))
            // Archive recovery, which begins a timeline.
            #expect(promoted.line.contains("restore_command=false"))
        }
        for state in ["in production", "shut down", "in crash recovery"] {
            #expect(try !start(state).isStandby)
            let primary = try start(state, isGlobal: true)
            #expect(!primary.isStandby && !primary.line.contains("restore_command"))
        }
    }

    @Test func `a writer that was stopped during crash recovery is no standby`() throws {
        #expect(try !start("shut down in recovery").isStandby)
    }

    private static let kept = " -c max_prepared_transactions=50\n"

    @Test func `max_prepared_transactions is not lowered while prepared transactions may remain`() throws {
        #expect(try commandLine("in production").hasSuffix(Self.kept))
        #expect(try commandLine("shut down", files: ["pg_twophase/000002E5"]).hasSuffix(Self.kept))
        #expect(try !commandLine("in production", asked: "60").contains("max_prepared_transactions"))
    }

    @Test func `after a clean shutdown only a standby keeps the previous limits`() throws {
        #expect(try !commandLine("shut down").contains("max_prepared_transactions"))
        let standby = try commandLine("shut down", files: ["standby.signal"])
        #expect(standby.contains("-c max_prepared_transactions=50 -c max_wal_senders=20 -c max_worker_processes=8 "))
    }

    @Test func `adopting files from a backup drops replication slots and stops at the first error`() throws {
        let path = FileManager.default.temporaryDirectory.path + "/postgres-\(UUID())"
        defer { try? FileManager.default.removeItem(atPath: path) }
        for name in ["pg_twophase", "pg_replslot/consumer"] {
            try FileManager.default.createDirectory(
                atPath: "\(path)/pgdata/\(name)", withIntermediateDirectories: true)
        }
        try install("#!/bin/sh\necho \"$@\"\ncat\n", as: "\(path)/postgres")
        try install(Self.control, as: "\(path)/pg_controldata")
        let engine = PostgresEngine(
            EngineSettings(
                engine: .postgres, binaries: path, account: nil, directory: path, host: "127.0.0.1", port: 5432,
                superuser: "o'hara", password: "secret", overrides: [:]))
        let exit = try ChildProcess.spawn(engine.adoption(EngineMount(root: path, environment: [:]))).wait()
        #expect(exit == .code(0))
        let told = try String(contentsOfFile: engine.logFile, encoding: .utf8)
        #expect(told.contains("--single -c exit_on_error=on -c synchronous_commit=local -D \(path)/pgdata "))
        #expect(told.contains("rolname = ''o''''hara''") && told.contains("ALTER ROLE \"o''hara\" SUPERUSER"))
        #expect(try FileManager.default.contentsOfDirectory(atPath: "\(path)/pgdata/pg_replslot") == [])
    }

    /// Without the program's result, a copy could lose commits or libraries, or write to its source's archive.
    /// Only a server that accepts clients asks `postgres` for its libraries.
    @Test(arguments: [
        (nil, false), ("pg_controldata", false), ("cp", false), ("mv", false), (nil, true), ("postgres", true),
    ])
    func `a copy does not start if a step of the script fails`(failing: String?, acceptsClients: Bool) throws {
        let path = FileManager.default.temporaryDirectory.path + "/postgres-\(UUID())"
        defer { try? FileManager.default.removeItem(atPath: path) }
        try FileManager.default.createDirectory(atPath: "\(path)/pgdata/pg_twophase", withIntermediateDirectories: true)
        let altered = "\(path)/pgdata/postgresql.auto.conf"
        try "port = 1\narchive_mode = off\n".write(toFile: altered, atomically: true, encoding: .utf8)
        try install(Self.control, as: "\(path)/pg_controldata")
        if let failing { try install("#!/bin/sh\nexit 1", as: "\(path)/\(failing)") }
        let answer = "case $* in *' -C '*) exit \(failing == "postgres" ? 1 : 0) ;; esac"
        try install("#!/bin/sh\n\(answer)\n: >\(path)/started", as: "\(path)/postgres")
        let engine = PostgresEngine(
            EngineSettings(
                engine: .postgres, binaries: path, account: nil, directory: path, host: "127.0.0.1", port: 5432,
                superuser: "postgres", password: "secret",
                overrides: [ActivityIdentity.setting: "cluster-C/db-I", "borealis.reset_alter_system": "on"]))
        let mount = EngineMount(root: path, environment: [:])
        _ = try ChildProcess.spawn(acceptsClients ? engine.launch(mount) : engine.adoption(mount)).wait()
        #expect(FileManager.default.fileExists(atPath: "\(path)/started") == (failing == nil))
        #expect(try String(contentsOfFile: altered, encoding: .utf8).hasSuffix("archive_mode = off\n"))
    }

    @Test func `a reader verifies its writer's certificate if the writer has TLS`() throws {
        let path = FileManager.default.temporaryDirectory.path + "/postgres-\(UUID())"
        defer { try? FileManager.default.removeItem(atPath: path) }
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
        let given = "\(path)/given.pem"
        try "a certificate".write(toFile: given, atomically: true, encoding: .utf8)
        var settings = EngineSettings(
            engine: .postgres, binaries: path, account: nil, directory: "\(path)/engine", host: "127.67.0.2",
            port: 5432, superuser: "postgres", password: "secret", overrides: [:])
        settings.identity = EngineSettings.Identity(certificate: given, key: given, authority: given)
        func configuration(hasTLS: Bool?) throws -> String {
            settings.replication = ReplicationSettings(
                source: ReplicationSource(host: "127.67.0.1", port: 5432, hasTLS: hasTLS),
                account: ReplicationAccount(user: "replicator", password: "secret"), hasReaders: true, serverNumber: 2,
                minimums: [:])
            try PostgresEngine(settings).prepare()
            return try String(contentsOfFile: "\(path)/engine/postgresql.conf", encoding: .utf8)
        }
        let insists = "sslmode=''verify-full'' sslrootcert=''\(path)/engine/authority.pem''"
        #expect(try configuration(hasTLS: true).contains(insists))
        #expect(try String(contentsOfFile: "\(path)/engine/authority.pem", encoding: .utf8) == "a certificate")
        for hasTLS in [false, nil] {
            #expect(try configuration(hasTLS: hasTLS).contains("sslmode=''prefer''"))
        }
    }

    @Test(arguments: [("10", "replica", nil), ("35", "logical", "35"), ("0", "minimal", "0")])
    func `readers keep enough WAL senders`(asked: String, level: String, kept: String?) {
        let configuration = PostgresConfiguration(overrides: ["max_wal_senders": asked, "wal_level": level])
        #expect(configuration.overrides["max_wal_senders"] == kept)
    }

    @Test(arguments: [false, true])
    func `members of a global cluster log what a reseed depends on`(isGlobal: Bool) throws {
        let path = FileManager.default.temporaryDirectory.path + "/postgres-\(UUID())"
        defer { try? FileManager.default.removeItem(atPath: path) }
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
        var settings = EngineSettings(
            engine: .postgres, binaries: "/bin", account: nil, directory: "\(path)/engine", host: "127.67.0.2",
            port: 5432, superuser: "postgres", password: "secret",
            overrides: ["lc_messages": "de_DE.utf8", "log_min_messages": "PANIC"])
        settings.replication = ReplicationSettings(
            source: nil, account: ReplicationAccount(user: "replicator", password: "hidden"), hasReaders: false,
            serverNumber: 1, minimums: [:])
        settings.replication?.remotes = isGlobal ? ["10.0.9.0/28"] : []
        try PostgresEngine(settings).prepare()
        let lines = try String(contentsOfFile: "\(path)/engine/postgresql.conf", encoding: .utf8).split(separator: "\n")
        let last = ["lc_messages", "log_min_messages"].map { name in
            lines.last { $0.hasPrefix(name) }?.split(separator: "'")[1]
        }
        #expect(last == (isGlobal ? ["C", "log"] : ["de_DE.utf8", "PANIC"]))
    }

    @Test func `a secondary cluster is copied over TLS, with no password on the command line`() throws {
        let path = FileManager.default.temporaryDirectory.path + "/postgres-\(UUID())"
        defer { try? FileManager.default.removeItem(atPath: path) }
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
        var settings = EngineSettings(
            engine: .postgres, binaries: "/bin", account: nil, directory: "\(path)/engine", host: "127.67.0.2",
            port: 5432, superuser: "postgres", password: "secret", overrides: [:])
        let own = "\(path)/own.pem"
        try Data("a certificate".utf8).write(to: URL(fileURLWithPath: own))
        settings.identity = EngineSettings.Identity(certificate: own, key: own, authority: own)
        var source = ReplicationSource(host: "10.0.0.7", port: 5432, hasTLS: true)
        source.authority = "their certificate"
        settings.replication = ReplicationSettings(
            source: source, account: ReplicationAccount(user: "replicator", password: "hidden"), hasReaders: false,
            serverNumber: 1, minimums: [:])
        settings.replication?.isPrimary = false
        settings.replication?.remotes = ["10.0.9.0/28"]
        let engine = PostgresEngine(settings)
        try engine.prepare()
        let launch = try engine.creation(EngineMount(root: path, environment: [:]))
        let line = launch.arguments.joined(separator: " ")
        #expect(launch.path == "/bin/pg_basebackup" && !line.contains("hidden"))
        #expect(line.contains("sslmode='verify-full' sslrootcert='\(path)/engine/source.pem'"))
        #expect(try String(contentsOfFile: "\(path)/engine/source.pem", encoding: .utf8) == "their certificate")
        let rules = try String(contentsOfFile: "\(path)/engine/pg_hba.conf", encoding: .utf8)
        #expect(rules.contains("hostssl replication  \"replicator\" 10.0.9.0/28 scram-sha-256\n"))

        var primary = settings
        primary.replication?.isPrimary = true
        #expect(engine.restartReason(from: primary) != nil)
        #expect(PostgresEngine(primary).restartReason(from: settings) == nil, "it is promoted while it runs")
    }

    @Test(arguments: [nil, "on", "off"] as [String?])
    func `clients of other machines are let in over TLS or not at all`(ssl: String?) throws {
        let path = FileManager.default.temporaryDirectory.path + "/postgres-\(UUID())"
        defer { try? FileManager.default.removeItem(atPath: path) }
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
        var settings = EngineSettings(
            engine: .postgres, binaries: path, account: nil, directory: "\(path)/engine", host: "127.67.0.2",
            port: 5432, superuser: "postgres", password: "secret", overrides: ssl.map { ["ssl": $0] } ?? [:])
        func rules() throws -> [String] {
            try PostgresEngine(settings).prepare()
            let text = try String(contentsOfFile: "\(path)/engine/pg_hba.conf", encoding: .utf8)
            let rules = text.split(separator: "\n").map { $0.split(separator: " ").joined(separator: " ") }
            return rules.filter { $0.hasPrefix("host") && !$0.contains("127.0.0.0/8") && !$0.contains("::1/128") }
        }
        #expect(try rules() == [])
        settings.isPublic = true
        #expect(try rules() == (ssl == "off" ? [] : ["hostssl all all all scram-sha-256"]))
        let configuration = try String(contentsOfFile: "\(path)/engine/postgresql.conf", encoding: .utf8)
        #expect(configuration.contains("\nssl = 'on'") == (ssl != "off"))
        settings.isPublic = nil
        settings.machines = ["10.0.2.10"]
        let own = ["host all all", "hostssl replication all"].map { "\($0) 10.0.2.10/32 scram-sha-256" }
        #expect(try rules() == own)
        settings.isPublic = true
        #expect(try rules().allSatisfy { $0.hasPrefix("hostssl") })
    }

    @Test func `members of rds_iam can log in only with a token, over TLS`() throws {
        let path = FileManager.default.temporaryDirectory.path + "/postgres-\(UUID())"
        defer { try? FileManager.default.removeItem(atPath: path) }
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
        var settings = EngineSettings(
            engine: .postgres, binaries: path, account: nil, directory: "\(path)/engine", host: "127.67.0.2",
            port: 5432, superuser: "postgres", password: "secret", overrides: ["ssl": "off"])
        settings.verifier = TokenVerifier(port: 4000, plugin: "")
        /// The rules for TCP. The first match applies.
        func rules() throws -> [String] {
            try PostgresEngine(settings).prepare()
            let text = try String(contentsOfFile: "\(path)/engine/pg_hba.conf", encoding: .utf8)
            let rules = text.split(separator: "\n").map { $0.split(separator: " ").joined(separator: " ") }
            return rules.filter { $0.hasPrefix("host") }
        }
        let others = try rules()
        #expect(others.allSatisfy { $0.hasSuffix("scram-sha-256") })
        settings.logins = TokenLogins(region: "us-east-1", resource: "arn", keys: [])
        // Without LDAP support in the server, or without a verifier, they cannot log in at all.
        let reject = "hostnossl all,replication +rds_iam all reject"
        #expect(try rules() == ["hostssl all,replication +rds_iam all reject", reject] + others)
        try "… ldap_initialize …".write(toFile: "\(path)/postgres", atomically: true, encoding: .utf8)
        let method = #"ldap ldapserver=127.0.0.1 ldapport=4000 ldapprefix="cn=""#
        #expect(try rules() == ["hostssl all,replication +rds_iam all \(method)", reject] + others)
        let configuration = try String(contentsOfFile: "\(path)/engine/postgresql.conf", encoding: .utf8)
        let ssl = configuration.split(separator: "\n").last { $0.hasPrefix("ssl = ") }
        #expect(ssl?.hasPrefix("ssl = 'on'") == true)
        settings.verifier = nil
        #expect(try rules() == ["hostssl all,replication +rds_iam all reject", reject] + others)
    }

    @Test(arguments: [nil, "off"] as [String?])
    func `pg_cron uses background workers unless told otherwise`(asked: String?) throws {
        let path = FileManager.default.temporaryDirectory.path + "/postgres-\(UUID())"
        defer { try? FileManager.default.removeItem(atPath: path) }
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
        let name = "cron.use_background_workers"
        let settings = EngineSettings(
            engine: .postgres, binaries: path, account: nil, directory: "\(path)/engine", host: "127.67.0.2",
            port: 5432, superuser: "postgres", password: "secret", overrides: asked.map { [name: $0] } ?? [:])
        try PostgresEngine(settings).prepare()
        let configuration = try String(contentsOfFile: "\(path)/engine/postgresql.conf", encoding: .utf8)
        #expect(configuration.contains("\n\(name) = 'on'") == (asked == nil))
    }

    @Test func `a writer has TLS if its settings say so`() {
        for settings: [String: String] in [["ssl": "1"], ["ssl": "ON"], ["ssl": "off", "rds.force_ssl": "1"]] {
            #expect(EngineKind.postgres.hasTLS(settings), "\(settings)")
        }
        for settings: [String: String] in [[:], ["ssl": "0"], ["ssl": "off", "rds.force_ssl": "0"]] {
            #expect(!EngineKind.postgres.hasTLS(settings), "\(settings)")
        }
        #expect(EngineKind.postgres.hasTLS([:], isPublic: true))
        #expect(!EngineKind.postgres.hasTLS(["ssl": "off"], isPublic: true))
        #expect(EngineKind.mariadb.hasTLS([:]))
    }

    @Test(arguments: [
        (
            "[7] FATAL:  could not receive data from WAL stream: ERROR:  segment 1 has already been removed",
            true
        ),
        ("  [7]:   FATAL:  08P01: could not start WAL streaming: ERROR:  0/0 is not in this server's history", true),
        ("[7] FATAL:  highest timeline 1 of the primary is behind recovery timeline 2", true),
        (
            "[7] LOG:  new timeline 2 forked off current database system timeline 1 before current recovery point 0/A0",
            true
        ),
        (
            "[7] FATAL:  could not receive timeline history file from the primary server: ERROR:  could not open file "
                + "\"pg_wal/00000010.history\": No such file or directory", true
        ),
        ("[7] FATAL:  WAL was generated with wal_level=minimal, cannot continue recovering", true),
        ("[7] PANIC:  WAL contains references to invalid pages", true), ("[7] PANIC:  could not write to file", false),
        ("[7] FATAL:  could not receive data from WAL stream: server closed the connection unexpectedly", false),
        ("[7] FATAL:  password authentication failed for user \"has already been removed\"", false),
        ("[7] ERROR:  x FATAL:  could not start WAL streaming: has already been removed", false),
        ("[7] STATEMENT:  \u{301}FATAL:  WAL was generated with minimal", false),
        ("\t[7] FATAL:  could not start WAL streaming: has already been removed", false),
    ])
    func `only the server can say that its stream is lost for good`(line: String, isLost: Bool) {
        #expect(PostgresEngine.endsStreaming(line) == isLost)
    }

    @Test(arguments: [
        ("CONTEXT:  WAL redo at 0/30000D8 for XLOG/PARAMETER_CHANGE: wal_level=minimal", true),
        ("CONTEXT:  PL/pgSQL function inline_code_block line 1 at RAISE", false), ("STATEMENT:  SELECT f()", false),
        ("ERROR:  the error of another session\n[8] STATEMENT:  SELECT f()", true),
    ])
    func `a FATAL message that a client has raised ends no stream`(next: String, isLost: Bool) throws {
        let log = FileManager.default.temporaryDirectory.appending(path: "standby-\(UUID()).log")
        defer { try? FileManager.default.removeItem(at: log) }
        try Data("[7] FATAL:  WAL was generated with wal_level=minimal\n[7] \(next)\n".utf8).write(to: log)
        #expect((PostgresEngine.endOfStreaming(in: log.path, from: 0) != nil) == isLost)
    }
}
