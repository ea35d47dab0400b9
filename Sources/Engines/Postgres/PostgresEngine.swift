// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Files
internal import Foundation
internal import Glibc

/// Stock PostgreSQL on a volume.
///
/// The data directory is `pgdata` in the volume. Configuration, sockets and log are outside it, so that a volume can be
/// attached elsewhere, under another configuration. Settings that durability depends on are given on the command line,
/// which overrides `ALTER SYSTEM` (postgresql.org/docs/15/config-setting.html).
package struct PostgresEngine: EngineAdapter {
    package let settings: EngineSettings

    package init(_ settings: EngineSettings) { self.settings = settings }

    package let localNames = [
        "postmaster.pid", "postmaster.opts", "pgsql_tmp*", "pg_internal.init*", ".s.PGSQL*", Self.standbySignal,
    ]
    package let logPaths = ["*/pg_wal/+([0-9A-F])"]
    /// WAL files that wait for `archive_command`.
    package let logHoldPaths = ["*/pg_wal/archive_status/*.ready"]
    package let recoveryPaths = ["*/pg_wal/*", "*/global/pg_control"]
    /// The main forks of relations. Free space and visibility maps also change without getting a new LSN.
    ///
    /// A page's version is its LSN and `PD_ALL_VISIBLE`, which replay sets without a new LSN
    /// (postgresql.org/docs/15/storage-page-layout.html).
    package let replayedFiles: (paths: [String], versionMask: [UInt8])? = (
        ["*/@(base/*|global|pg_tblspc/*)/+([0-9.])"], Array(repeating: 0xff, count: 8) + [0, 0, 0x04]
    )
    /// None: its temporary files are in its data directory.
    package let scratchDirectories: [String] = []
    private static let standbySignal = "standby.signal"

    package var logFile: String { EngineLog.postgresql.path(in: settings.directory) }
    package var creationLogFile: String { "\(settings.directory)/initdb.log" }

    package var stopSignal: Int32 { SIGINT }
    package var reloadSignal: Int32? { SIGHUP }
    package var quitSignal: Int32 { SIGQUIT }

    /// A fast shutdown waits until every walsender's client has confirmed all WAL, and accepts no session to end them.
    package func disconnectReplicas(among processes: [Int32]) {
        for pid in processes where KernelFile.text("/proc/\(pid)/cmdline").contains(": walsender ") {
            kill(pid, SIGTERM)
        }
    }

    package var socketDirectory: String { Self.socketDirectory(in: settings.directory) }

    /// Where an engine with this local directory lets the region's own account in without a password.
    private static func socketDirectory(in directory: String) -> String { "\(directory)/run" }
    private static func socket(in directory: String, port: Int) -> String { "\(directory)/.s.PGSQL.\(port)" }

    /// How much longer an engine's directory could be, in bytes; negative if it is too long. PostgreSQL's socket has
    /// the longest path of an instance's sockets.
    package static func socketRoom(in directory: String, port: Int) -> Int {
        LocalSocket.pathBytesMax - socket(in: socketDirectory(in: directory), port: port).utf8.count
    }

    package var demandsTLS: Bool { configuration.forcesTLS }

    package var url: String {
        "postgres://\(settings.credentials)@\(settings.host):\(settings.port)/postgres"
    }

    private var configuration: PostgresConfiguration {
        PostgresConfiguration(
            overrides: settings.overrides, replication: settings.replication, name: settings.name ?? "reader",
            isPublic: settings.isPublic ?? false, tokenMethod: tokenMethod,
            gathersCommits: settings.gathersCommits ?? false)
    }

    /// The server queries the instance as it would an LDAP server: postgresql.org/docs/15/auth-ldap.html. A server
    /// built without LDAP would reject the line, and with it the whole file.
    private var tokenMethod: String? {
        guard settings.logins != nil else { return nil }
        guard let verifier = settings.verifier, hasLDAP else { return "reject" }
        return """
            ldap ldapserver=\(TokenVerifier.host) ldapport=\(verifier.port) ldapprefix="\(TokenVerifier.namePrefix)"
            """
    }

    private var hasLDAP: Bool {
        let path = URL(fileURLWithPath: "\(settings.binaries)/postgres")
        let program = try? Data(contentsOf: path, options: .alwaysMapped)
        return program?.withUnsafeBytes { bx_contains($0.baseAddress, $0.count, "ldap_initialize") } ?? false
    }

    package func prepare() throws {
        for directory in [settings.directory, socketDirectory] { try makeOwnDirectory(directory) }
        var identity = try copyIdentity()
        if try copySourceAuthority() { identity?.authority = sourceAuthority }
        if let account = settings.replication?.account {
            try writeOwn("*:*:*:*:\(account.password)\n", to: sourcePasswordFile)
        }
        try writeOwn(
            configuration.file(
                hosts: settings.hosts, port: settings.port, socketDirectory: socketDirectory, identity: identity,
                passwordFile: sourcePasswordFile),
            to: configurationFile)
        try writeOwn(
            configuration.hostBasedAccess(superuser: settings.superuser, machines: settings.machines ?? []),
            to: "\(settings.directory)/pg_hba.conf")
        try writeOwn(
            PostgresConfiguration.identities(account: EngineAccount.nameOfProcess, superuser: settings.superuser),
            to: "\(settings.directory)/pg_ident.conf")
        if isDetached { try writeOwn(Self.parting, to: partingFile) }
    }

    package func startPoint<P>(mustBeExact: Bool, _ find: () throws -> P) throws -> (found: P, obstacle: String?)? {
        nil
    }

    package func readerObstacle(after exit: ChildProcess.Exit) -> String? {
        exit == .code(PostgresStartScript.awaitsCheckpoint)
            ? "the writer has not completed a checkpoint since its promotion" : nil
    }

    /// The server exits with 0 after an immediate shutdown too. Only `ControlFileData.state` tells them apart, which is
    /// then not `DB_SHUTDOWNED` (src/include/catalog/pg_control.h).
    package func needsRecovery(root: String, after exit: ChildProcess.Exit) -> Bool {
        let path = "\(root)/\(dataDirectory)/global/pg_control"
        let file = settings.account.withRights { EngineFile.handle(forReadingAtPath: path) }
        guard exit == .code(0), let start = try? file?.read(upToCount: 20) else { return true }
        return !start.dropFirst(16).elementsEqual([1, 0, 0, 0])
    }

    /// With this file the server first replays the WAL that is there, as after any crash, and then streams from the
    /// writer. Its content tells `startScript` that this is a reader.
    package func prepareReader(root: String) throws {
        try writeOwn("reader\n", to: "\(root)/\(dataDirectory)/\(Self.standbySignal)")
    }

    package func prepareSecondary(root: String) throws {
        try writeOwn("", to: "\(root)/\(dataDirectory)/\(Self.standbySignal)")
    }

    /// Recreates the database `postgres` if a user has dropped it. The link cannot stay in `template1` instead, because
    /// that would block CREATE DATABASE.
    package func openLink(timeoutMilliseconds: Int) throws -> any EngineLink {
        try link(timeoutMilliseconds: timeoutMilliseconds)
    }

    /// How long a statement of `query` may take.
    package static let querySeconds = 8

    /// Runs statements in a session of their own, and returns the last one's rows, with NULL as empty text. One that
    /// waits for a client's lock fails, and leaves nothing behind in the engine.
    package func query(_ statements: [String]) throws -> [[String]] {
        let link = try link(timeoutMilliseconds: (Self.querySeconds + 1) * 1000)
        try link.query("SET lock_timeout = '2s'; SET statement_timeout = '\(Self.querySeconds)s'")
        return try statements.map(link.rows).last?.map { row in row.map { $0 ?? "" } } ?? []
    }

    private func link(timeoutMilliseconds: Int) throws -> PostgresLink {
        func open(_ database: String) throws -> PostgresLink {
            try PostgresLink(
                socket: socket, user: settings.superuser, database: database, majorVersion: settings.majorVersion,
                timeoutMilliseconds: timeoutMilliseconds)
        }
        do { return try open("postgres") } catch let error as EngineError where error.cause == .databaseMissing {
            let template = try open("template1")
            defer { template.close() }
            guard try template.query("SELECT pg_is_in_recovery()") == ["f"] else { throw error }
            try template.query("CREATE DATABASE postgres TEMPLATE template0")
            return try open("postgres")
        }
    }

    /// A server that takes writes can only become a standby by a restart, and a secondary's limits can only be raised
    /// by one. A reader keeps its sessions until its writer really runs with higher limits. It then pauses its replay,
    /// and is remounted.
    package func restartReason(from old: EngineSettings) -> String? {
        if let reason = demotion(from: old) { return reason }
        guard let new = settings.replication, new.isSecondary, new.source != nil,
            let raised = new.minimums.keys.sorted().first(where: {
                new.minimums[$0] ?? 0 > old.replication?.minimums[$0] ?? 0
            })
        else { return nil }
        return "\(raised) is higher in the primary cluster"
    }

    package func statements(after old: [String: String]) -> [String] { [] }

    package var socket: String { Self.socket(in: socketDirectory, port: settings.port) }

    /// postgresql.org/docs/15/libpq-pgpass.html
    private var sourcePasswordFile: String { "\(settings.directory)/source-password" }

    /// Copies the primary cluster instead of creating a new database.
    private func copying(_ replication: ReplicationSettings, _ mount: EngineMount) throws -> Launch {
        guard let source = replication.source else { throw EngineError.sourceUnknown }
        let place = configuration.connection(
            to: source, replication.account, authority: sourceAuthority, passwordFile: sourcePasswordFile)
        return base(
            "\(settings.binaries)/pg_basebackup", mount,
            arguments: [
                "--pgdata", "\(mount.root)/\(dataDirectory)", "--dbname", place, "--no-password",
                "--checkpoint", "fast", "--wal-method", "stream", "--no-manifest",
            ], output: creationLogFile)
    }

    package func creation(_ mount: EngineMount) throws -> Launch {
        if let replication = settings.replication, replication.isSecondary {
            return try copying(replication, mount)
        }
        // After a crash, only the lock file leads to the shared memory that is left.
        let arguments = try initdbArguments(creating: "\(mount.root)/\(dataDirectory)") + ["--no-clean"]
        return base("\(settings.binaries)/initdb", mount, arguments: arguments, output: creationLogFile)
    }

    /// Writes the password file that they name.
    func initdbArguments(creating directory: String) throws -> [String] {
        let secret = "\(settings.directory)/initial-password"
        try writeOwn(settings.password + "\n", to: secret)
        // Version 18 enables page checksums. The volume has its own, and these would make hint bits log full pages.
        let checksums = isAtLeast(18) ? ["--no-data-checksums"] : []
        return [
            "--pgdata", directory, "--username", settings.superuser, "--pwfile", secret, "--auth", "scram-sha-256",
            "--encoding", "UTF8", "--locale", "C.UTF-8", "--no-instructions",
        ] + checksums
    }

    private func isAtLeast(_ version: Int) -> Bool { settings.majorVersion ?? Self.oldestVersion >= version }

    var configurationFile: String { "\(settings.directory)/postgresql.conf" }

    /// Single-user mode has no networking and needs no password. The administrator may have been renamed in the backup.
    package func adoption(_ mount: EngineMount) throws -> Launch {
        let statements = "\(settings.directory)/adoption.sql"
        let name = PostgresLink.identifier(settings.superuser)
        let isMissing = "NOT EXISTS (SELECT FROM pg_roles WHERE rolname = \(PostgresLink.literal(settings.superuser)))"
        let making = "BEGIN IF \(isMissing) THEN CREATE ROLE \(name); END IF; END"
        let verifier = PostgresLink.literal(Self.passwordVerifier(of: settings.password))
        // A prepared transaction that has changed the role holds its lock until a client can connect and end it.
        let enabling = """
            BEGIN IF EXISTS (SELECT FROM pg_authid a JOIN pg_prepared_xacts p ON p.transaction = a.xmax \
            WHERE rolname = \(PostgresLink.literal(settings.superuser))) \
            THEN RAISE WARNING 'the master user is left unchanged, because a prepared transaction locks it'; \
            ELSE ALTER ROLE \(name) SUPERUSER LOGIN PASSWORD \(verifier) VALID UNTIL 'infinity'; END IF; END
            """
        let accounts = [making, enabling].map { "DO \(PostgresLink.literal($0))\n" }.joined()
        try writeOwn(Self.parting + accounts, to: statements)
        return server(mount, statements: statements)
    }

    package func recovery(_ mount: EngineMount) -> Launch {
        server(mount, statements: "/dev/null")
    }

    package func launch(_ mount: EngineMount) -> Launch {
        for name in ["initial-password", "adoption.sql"] { unlink("\(settings.directory)/\(name)") }
        guard let activity else { return server(mount) }
        var launch = server(mount, isAudited: true)
        launch.outputFile = activity.path
        return launch
    }

    package var activity: ActivitySource? {
        guard settings.activity != nil else { return nil }
        let reader = PostgresActivity(host: settings.host, replicationUser: settings.replication?.account.user)
        return ActivitySource(path: settings.activityFile, log: logFile, reader: reader)
    }

    /// - Parameters:
    ///   - statements: a file for a server without a network to run in `template0`, the database that is least likely
    ///     to have been dropped; it must change only shared catalogs. Empty for a normal server.
    ///   - isAudited: whether it records its activity
    private func server(_ mount: EngineMount, statements: String = "", isAudited: Bool = false) -> Launch {
        let files = ["config_file": "postgresql.conf", "hba_file": "pg_hba.conf", "ident_file": "pg_ident.conf"]
        // ALTER SYSTEM is stored in the volume and affects all instances. If it changed these, no instance could be
        // reached to undo it.
        var own = [
            "listen_addresses": settings.hosts.joined(separator: ","), "port": "\(settings.port)",
            "unix_socket_directories": socketDirectory, "hot_standby": "on", "logging_collector": "off",
        ]
        // io_uring would bypass the shim. I/O workers would hide scans from it, and send it no hints of what comes next.
        if isAtLeast(18) { own["io_method"] = "sync" }
        // With `always`, a reader would keep the archive that its writer has given up: see `parting`.
        if settings.replication?.isReader == true { own["archive_mode"] = "off" }
        if settings.isPassive == true { own.merge(EngineKind.postgres.passiveSettings) { $1 } }
        if isAudited { own.merge(PostgresActivity.settings) { $1 } }
        let pinned = files.mapValues { "\(settings.directory)/\($0)" }.merging(PostgresConfiguration.pinned) { $1 }
            .merging(own) { $1 }
        let data = "\(mount.root)/\(dataDirectory)"
        let limits = EngineKind.postgres.sharedMinimums.keys.sorted().map { "\($0)=\(configuration.limit($0))" }
        let isCopy = !statements.isEmpty || settings.isPassive == true
        let part: PostgresStartScript.Standing? = settings.replication?.isPrimary.map { $0 ? .primary : .secondary }
        let standing = isCopy ? .copy : isDetached ? .detached : part ?? .ordinary
        let originsLimit = isAtLeast(18) ? "max_active_replication_origins" : "max_replication_slots"
        let script = PostgresStartScript.text(isAudited: isAudited, originsLimit: originsLimit, settings.replication)
        var arguments = [
            "-c", script, data, settings.binaries,
            limits.joined(separator: " "), standing == .detached ? partingFile : statements,
            configuration.resetsAlterSystem ? "reset" : "", standing.rawValue, "-D", data,
        ]
        for (name, value) in pinned.sorted(by: { $0.key < $1.key }) { arguments += ["-c", "\(name)=\(value)"] }
        return base("/bin/sh", mount, arguments: arguments, output: logFile)
    }

    func base(_ program: String, _ mount: EngineMount, arguments: [String], output: String) -> Launch {
        let variables: [String: String?] = [
            "PATH": "\(settings.binaries):/usr/local/bin:/usr/bin:/bin",
            // The files that `archive_command` may read, relative to the data directory: see Shim/archive.c.
            "BOREALIS_ARCHIVED": "pg_wal/[0-9]*",
            // The files that recovery must not take for shorter than they are: see Shim/vital.c.
            "BOREALIS_REPLAYED": "*/pg_wal/*",
            // `pg_promote()` fails without this file. A promoted reader would acknowledge writes and lose them.
            "BOREALIS_REFUSED": settings.replication?.isReader == true ? "\(dataDirectory)/promote" : nil,
            // Ignore the machine's ldap.conf.
            "LDAPNOINIT": "1",
        ]
        return launch(program, arguments, on: mount, variables: variables, output: output)
    }

    /// postmaster.pid and the socket's lock are local files. They may name a process that is dead but not reaped, or a
    /// reused process id, and PostgreSQL mistakes both for a running engine.
    package func removeLeftovers(root: String) {
        let lockFile = "\(root)/\(dataDirectory)/postmaster.pid"
        PostgresMemory.remove(lockFile: lockFile, account: settings.account)
        EngineFile.remove([lockFile, "\(socket).lock"], of: settings.account)
    }

    /// The durability settings are given on the command line, which nothing in a running PostgreSQL can override.
    package func weakness(timeoutMilliseconds: Int) -> String? { nil }

    /// Does not probe until postmaster.pid says `ready`: each probe would cost a process and a line in the log.
    package func readiness(root: String, timeoutMilliseconds: Int) -> EngineReadiness {
        let file = EngineFile.text("\(root)/\(dataDirectory)/postmaster.pid", of: settings.account)
        // The eighth line: src/include/utils/pidfile.h, LOCK_FILE_LINE_PM_STATUS.
        let lines = file.split(separator: "\n", omittingEmptySubsequences: false)
        let said = lines.count > 7 ? lines[7].trimmingCharacters(in: .whitespaces) : "starting"
        guard said != "stopping" else { return .stopping }
        guard said == "ready" else { return .notYet("the engine is \(said.isEmpty ? "starting" : said)") }
        return PostgresProbe.knock(
            socket: socket, user: settings.superuser, majorVersion: settings.majorVersion,
            timeoutMilliseconds: timeoutMilliseconds)
    }
}
