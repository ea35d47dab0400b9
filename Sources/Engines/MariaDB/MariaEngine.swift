// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Foundation
internal import Glibc

/// Stock MariaDB or MySQL on a volume, depending on the server binary.
///
/// The data directory is `mydata` in the volume: tables of all engines, redo and undo logs, the binlog if there is one.
/// Configuration, socket, pid file, temporary files and the error log are outside it. `MariaAccounts` are created while
/// the volume is filled, before any client is admitted.
package struct MariaEngine: EngineAdapter {
    package let settings: EngineSettings

    package init(_ settings: EngineSettings) { self.settings = settings }

    /// Temporary tables and warm-start files, which are useless to another server. User tables and databases cannot
    /// match: dots are encoded in their file names, as is `#` in MySQL, and `ibtmp1` always exists while a server runs.
    package var localNames: [String] {
        ["*.err", "*.pid", "\(MariaConfiguration.bufferPoolDump)*", "ibtmp1"] + (isMySQL ? ["#innodb_temp"] : [])
    }
    /// None: InnoDB's log file is permanent, and binlogs are long-lived.
    package let logPaths: [String] = []
    package let logHoldPaths: [String] = []
    package var recoveryPaths: [String] {
        ["ib_logfile*", "#innodb_redo/*", "binlog.*", "aria_log*", "ddl_recovery*"].map { "\(dataDirectory)/\($0)" }
    }
    package let replayedFiles: (paths: [String], versionMask: [UInt8])? = nil
    package var scratchDirectories: [String] { [temporaryDirectory, relayDirectory] }

    package var logFile: String { EngineLog.error.path(in: settings.directory) }
    package var creationLogFile: String { "\(settings.directory)/install.log" }
    private var generalLog: String { EngineLog.general.path(in: settings.directory) }
    private var slowLog: String { EngineLog.slowQuery.path(in: settings.directory) }

    /// SIGTERM flushes what is dirty and ends sessions.
    package var stopSignal: Int32 { SIGTERM }
    /// A shutdown does not wait for replicas.
    package func disconnectReplicas(among processes: [Int32]) {}
    /// Variables are set by statements.
    package var reloadSignal: Int32? { nil }
    /// Every other signal that ends the server means a clean shutdown or a dump.
    package var quitSignal: Int32 { SIGKILL }

    private var runDirectory: String { "\(settings.directory)/run" }
    private var temporaryDirectory: String { "\(settings.directory)/tmp" }
    package var socket: String { "\(runDirectory)/mariadb.sock" }
    private var pidFile: String { "\(runDirectory)/mariadb.pid" }
    private var pluginDirectory: String { "\(settings.directory)/plugins" }
    private var optionFile: String { "\(settings.directory)/my.cnf" }
    /// The log for two-phase commits across storage engines. MariaDB 11.2 and newer open one because they count the log
    /// of an online `ALTER TABLE` as an engine. It is a writable mapping, which the shim refuses in the volume. It
    /// never decides a commit: InnoDB is the only two-phase participant, and if the binlog is on, the binlog decides.
    private var coordinatorLog: String { "\(settings.directory)/tc.log" }
    private var relayDirectory: String { "\(settings.directory)/relay" }
    private var initFile: String { "\(settings.directory)/init.sql" }
    private var configuration: MariaConfiguration {
        MariaConfiguration(overrides: settings.overrides, replication: settings.replication, flavour: flavour)
    }
    private var accounts: MariaAccounts {
        MariaAccounts(administrator: settings.superuser, password: settings.password, flavour: flavour)
    }
    /// Nil if the binary was removed after `locateBinaries` found it.
    private var server: MySQLServer.Program? { MySQLServer.find(in: settings.binaries) }
    private var flavour: MySQLFlavour { server?.server.flavour ?? .mariadb }
    private var isMySQL: Bool { flavour == .mysql }
    private var isReader: Bool { settings.replication?.isReader == true }
    private var isSecondary: Bool { settings.replication?.isSecondary == true }

    package var demandsTLS: Bool { EngineKind.mariadb.isOn(settings.overrides["require_secure_transport"]) }

    package var url: String {
        "mysql://\(settings.credentials)@\(settings.host):\(settings.port)"
    }

    package func prepare() throws {
        for directory in [settings.directory, runDirectory] + scratchDirectories { try makeOwnDirectory(directory) }
        // The server would recover from the previous run's log, and reject it if the number of engines differed.
        unlink(coordinatorLog)
        try copySourceAuthority()
        if let replication = settings.replication, !isMySQL {
            let statements = MariaReplication(settings: replication, needsTLS: settings.machines != nil).statements
            try writeOwn(statements + (replication.isReplica ? "" : accounts.restoration), to: initFile)
        }
        try write(configuration, to: optionFile)
    }

    private func write(_ configuration: MariaConfiguration, to path: String) throws {
        let local: [(name: String, value: String)] =
            [
                ("port", "\(settings.port)"), ("socket", socket), ("pid_file", pidFile), ("tmpdir", temporaryDirectory),
                ("general_log_file", generalLog), ("slow_query_log_file", slowLog), ("log_tc", coordinatorLog),
            ] + (settings.replication?.isReplica == true ? relayFiles : []) + (try authenticationPlugins())
            + (try identityFiles())
        try writeOwn(configuration.file(local: local), to: path)
    }

    package func prepareReader(root: String) throws {}
    package func prepareSecondary(root: String) throws {}

    /// TLS is offered to clients, but not required by these options.
    private func identityFiles() throws -> [(name: String, value: String)] {
        guard let identity = try copyIdentity() else { return [] }
        return [("ssl_cert", identity.certificate), ("ssl_key", identity.key)]
    }

    private var relayFiles: [(name: String, value: String)] {
        [
            ("relay_log", "\(relayDirectory)/relay"), ("relay_log_info_file", "\(relayDirectory)/relay.info"),
            ("master_info_file", "\(relayDirectory)/source.info"),
        ]
    }

    /// Runs MariaDB's install script or MySQL's server, then syncs so that the final writes are durable too.
    package func creation(_ mount: EngineMount) throws -> Launch {
        if isSecondary { return try copying(from: settings.replication?.source, mount) }
        let statements = "\(settings.directory)/accounts.sql"
        let data = "\(mount.root)/\(dataDirectory)"
        try writeOwn(accounts.statements, to: statements)
        if let server, isMySQL {
            return filling([server.path] + initialArguments(data: data, statements: statements), data: data, mount)
        }
        let options = "\(settings.directory)/install.cnf"
        try write(configuration.forInstaller, to: options)
        var arguments = [
            Self.program(Self.installer, in: settings.binaries) ?? Self.installer,
            "--defaults-file=\(options)", "--datadir=\(data)", "--extra-file=\(statements)", "--skip-name-resolve",
            "--skip-test-db", "--auth-root-authentication-method=socket", "--sql-safe-updates=0", "--autocommit=1",
        ]
        if let base = baseDirectory { arguments.append("--basedir=\(base)") }
        // The program names the package's directory on the server's command line, which overrides the file.
        if let plugins = configuration.forInstaller.overrides["plugin_dir"] {
            arguments.append("--plugin-dir=\(plugins)")
        }
        arguments += argumentsWithoutBinlog
        // A named zone is unknown until the tables are filled.
        arguments.append("--default-time-zone=SYSTEM")
        let command = MariaTimeZones.loading(into: statements, before: arguments, binaries: settings.binaries)
        return filling(command, data: data, mount)
    }

    private var argumentsWithoutBinlog: [String] {
        configuration.pinnedArguments.filter { !$0.hasPrefix("--log-bin") } + ["--skip-log-bin"]
    }

    private func filling(_ command: [String], data: String, _ mount: EngineMount) -> Launch {
        base(
            "/bin/sh", mount, arguments: ["-c", "\"$@\" && exec sync \"$0\"", "\(data)/ibdata1"] + command,
            output: creationLogFile)
    }

    /// MySQL's server makes its files itself, and then runs the statements, without a network.
    private func initialArguments(data: String, statements: String) -> [String] {
        var arguments = ["--defaults-file=\(optionFile)"] + argumentsWithoutBinlog
        arguments += ["--datadir=\(data)", "--tmpdir=\(temporaryDirectory)"]
        if let base = baseDirectory { arguments.append("--basedir=\(base)") }
        // With a fast shutdown of 2, it would report success without having written its pages.
        return arguments + ["--initialize-insecure", "--init-file=\(statements)", "--innodb-fast-shutdown=1"]
    }

    /// The binlog decides the outcome of transactions left prepared in the volume, but the install program ignores it.
    /// This is therefore an ordinary server, without networking, that exits at the last statement of its init file.
    /// An event that became due in it would be cut off, and count as executed.
    package func adoption(_ mount: EngineMount) throws -> Launch {
        try writeOwn(accounts.adoption, to: adoptionFile)
        // With its source's `server_uuid`, a copy would give the same GTIDs to other transactions.
        return launch(
            mount, after: isMySQL ? "rm -f \"$0/auto.cnf\" || exit\n" : "",
            more: ["--skip-networking", "--event-scheduler=DISABLED", "--init-file=\(adoptionFile)"])
    }

    private var adoptionFile: String { "\(settings.directory)/adoption.sql" }

    package func launch(_ mount: EngineMount) -> Launch {
        for name in ["accounts.sql", "adoption.sql", "install.cnf"] { unlink("\(settings.directory)/\(name)") }
        unlink(copyHeaderFile)
        // A replica's position comes from its binlog alone, and a promoted reader may have left a long backlog.
        EngineFile.emptyDirectory(relayDirectory, of: settings.account)
        let audit = activity.map { MariaActivity.options(file: $0.path) } ?? []
        return launch(
            mount, more: audit + (settings.replication != nil && !isMySQL ? ["--init-file=\(initFile)"] : []))
    }

    package var activity: ActivitySource? {
        guard settings.activity != nil, !isMySQL else { return nil }
        let reader = MariaActivity(
            host: settings.host, version: server?.server.title ?? "",
            replicationUser: settings.replication?.account.user)
        return ActivitySource(path: settings.activityFile, log: logFile, reader: reader)
    }

    /// - Parameter preamble: lines for the beginning of `MariaStartScript`
    private func launch(_ mount: EngineMount, after preamble: String = "", more: [String]) -> Launch {
        let data = "\(mount.root)/\(dataDirectory)"
        let script = preamble + BinlogExpiry.script(overrides: settings.overrides) + MariaStartScript.text
        var arguments = [
            "-c", script, data, flavour.title, "\(server?.server.number ?? .max)",
            server?.path ?? "\(settings.binaries)/mariadbd",
        ]
        arguments += ["--defaults-file=\(optionFile)"] + configuration.pinnedArguments
        arguments.append("--bind-address=\(settings.hosts.joined(separator: ","))")
        arguments += ["--datadir=\(data)", "--tmpdir=\(temporaryDirectory)"]
        arguments += ["--socket=\(socket)", "--pid-file=\(pidFile)", "--port=\(settings.port)"]
        if let base = baseDirectory { arguments.append("--basedir=\(base)") }
        // This makes them invalid database names. InnoDB would take such a directory for a redo log, and not start.
        if !isMySQL { arguments += ["--ignore-db-dirs=ib_logfile1", "--ignore-db-dirs=ib_logfile101"] }
        arguments += more
        return base("/bin/sh", mount, arguments: arguments, output: logFile)
    }

    func base(_ program: String, _ mount: EngineMount, arguments: [String], output: String) -> Launch {
        let variables = [
            "PATH": "\(settings.binaries):/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
            "TMPDIR": temporaryDirectory, "USER": settings.account?.name,
            "BOREALIS_LOGINS": settings.verifier.map { "\($0.port)" },
            // Without the binlog, CREATE DATABASE and ALTER DATABASE only write this file, and sync nothing.
            "BOREALIS_SYNCED": "db.opt",
            // See Shim/vital.c. Recovery replays the binlog, the redo log, Aria's log and that of DDL.
            "BOREALIS_VITAL": "\(dataDirectory)/binlog.*", "BOREALIS_REPLAYED": "*",
        ]
        return launch(program, arguments, on: mount, variables: variables, output: output)
    }

    /// Programs that are not where Debian puts them bring their own messages and plugins.
    private var baseDirectory: String? {
        settings.binaries == Self.standardDirectory
            ? nil : (settings.binaries as NSString).deletingLastPathComponent
    }

    /// Loads the plugins for Ed25519 passwords, if packaged (mariadb.com/kb/en/authentication-plugin-ed25519), and IAM
    /// tokens.
    ///
    /// A server looks for all plugins in one directory. The instance therefore has its own, with links to the package's
    /// plugins and ours.
    private func authenticationPlugins() throws -> [(name: String, value: String)] {
        let base = baseDirectory ?? "/usr"
        let places = ["lib/mysql/plugin", "lib/plugin", "lib/mariadb/plugin"].map { "\(base)/\($0)" }
        let found = places.first { access($0, R_OK) == 0 }
        let packaged = try found.map(Directory.names) ?? []
        let ed25519 = packaged.contains("auth_ed25519.so") ? [("plugin_load_add", "auth_ed25519")] : []
        // Keep the plugin directory if the user has overridden it or it is in an unusual location.
        guard let own = settings.verifier?.plugin, !isMySQL, settings.overrides["plugin_dir"] == nil,
            found != nil || baseDirectory == nil, access(own, R_OK) == 0
        else { return ed25519 }
        try makeOwnDirectory(pluginDirectory)
        for path in packaged.map({ "\(found ?? "")/\($0)" }) + [own] {
            try linkOwn(path, from: "\(pluginDirectory)/\((path as NSString).lastPathComponent)")
        }
        let name = ((own as NSString).lastPathComponent as NSString).deletingPathExtension
        return [("plugin_dir", pluginDirectory)] + ed25519 + [("plugin_load_add", name)]
    }

    /// MySQL would refuse to start if the process id in its socket's lock file is in use again, or if that file is
    /// empty.
    package func removeLeftovers(root: String) {
        EngineFile.remove([pidFile, socket, "\(socket).lock"], of: settings.account)
    }

    /// The account of the health check; only it has this name on `localhost`.
    package static var watcher: String { MariaAccounts.watcher }

    package func readiness(root: String, timeoutMilliseconds: Int) -> EngineReadiness {
        MariaProbe.knock(
            socket: socket, user: MariaAccounts.watcher, password: settings.password,
            timeoutMilliseconds: timeoutMilliseconds)
    }

    package func weakness(timeoutMilliseconds: Int) throws -> String? {
        let session = try ownSession(timeoutMilliseconds: timeoutMilliseconds)
        defer { session.leave() }
        // A reader acknowledges nothing, but needs the account to follow a new writer.
        guard !isReader else { return nil }
        let names = MariaConfiguration.durabilityVariables
        let question = "SELECT " + names.map { "@@GLOBAL.\($0) AS \($0)" }.joined(separator: ", ")
        guard let row = try session.run(question).first else { return nil }
        // Only the replication account may ask.
        if row["log_bin"] == "1", settings.replication != nil, try !session.isBinlogOpen() {
            return "the binlog is closed"
        }
        return MariaConfiguration.weakness(names.compactMap { row[$0] })
    }

    /// An instance without a cluster has the health check's account only.
    private func ownSession(timeoutMilliseconds: Int) throws -> MariaSession {
        let password = settings.replication?.account.password
        let session = try MariaSession(
            .local(socket), user: password == nil ? MariaAccounts.watcher : MariaReplication.link,
            password: password ?? settings.password, timeoutMilliseconds: timeoutMilliseconds)
        if password != nil { try session.run(MariaReplication.ownSettings) }
        return session
    }

    /// Sets the master password without knowing the current one. Not possible with MySQL.
    package func resetPassword(to password: String, timeoutMilliseconds: Int) throws {
        let link = try openLink(timeoutMilliseconds: timeoutMilliseconds)
        defer { link.close() }
        try MariaAccounts(administrator: settings.superuser, password: password).passwordReset.forEach(link.execute)
    }

    package func openLink(timeoutMilliseconds: Int) throws -> any EngineLink {
        guard !isMySQL else { throw EngineError("this is not supported with MySQL", remedy: "use MariaDB") }
        guard let replication = settings.replication else {
            throw EngineError("the instance in \(settings.directory) has no cluster", remedy: "restart the region")
        }
        let session = try ownSession(timeoutMilliseconds: timeoutMilliseconds)
        return MariaLink(session, replication, authority: isSecondary ? sourceAuthority : ownIdentity?.authority)
    }

    /// A writer sets up what readers need, including the binlog, at startup. Turning the binlog off waits until it
    /// restarts for another reason.
    package func restartReason(from old: EngineSettings) -> String? {
        if let reason = demotion(from: old) { return reason }
        guard let new = settings.replication, !new.isReader else { return nil }
        if new.hasReaders && !MariaEngine(old).configuration.logsRows {
            return "readers need the binlog to be enabled, in row format"
        }
        return new.account != old.replication?.account ? "the replication account has changed" : nil
    }

    package func statements(after old: [String: String]) -> [String] { configuration.statements(after: old) }

    package func startPoint<P>(mustBeExact: Bool, _ find: () throws -> P) throws -> (found: P, obstacle: String?)? {
        guard let replication = settings.replication, let source = replication.source else { return nil }
        // Use the original CA certificate: the engine's copy is not made until it starts.
        return try MariaHold(source: source, account: replication.account, authority: settings.identity?.authority)
            .run(isRequired: mustBeExact, find)
    }
}

extension MariaSession {
    /// Asks for a file that no binlog has, which is an error only while the binlog is open. Unlike SHOW MASTER STATUS,
    /// this does not queue behind a commit that waits for the quorum.
    fileprivate func isBinlogOpen() throws -> Bool {
        do { try run("SHOW BINLOG EVENTS IN '-'") } catch is EngineError { return true }
        return false
    }
}
