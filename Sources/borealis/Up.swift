// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import ControlPlane
internal import Foundation
internal import Glibc
internal import Logging
internal import Region

struct Up: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Start the region, with a PostgreSQL cluster, a MariaDB cluster, or both.",
        discussion:
            """
            In the foreground, ^C shuts the region down cleanly. All data is kept, and the next `up` resumes where \
            this one left off. Options marked "Remembered" keep their value on later starts.
            """)

    @OptionGroup(title: "Data directory") var region: RegionOptions
    @Flag(help: "Run in the background, and return once the region accepts connections.") var detach = false
    @Option(
        help: ArgumentHelp(
            """
            The process layout. compact: one process for all six storage nodes; zones: one process per zone. \
            Remembered.
            """, valueName: "name"))
    var layout: Layout?
    @Option(
        help: ArgumentHelp(
            """
            The IPv4 address at which the region's other machines reach this one, and the first of about 20 ports to \
            use. Remembered. Default port: 14500.
            """,
            valueName: "address[:port]"))
    var address: MachineAddress?
    @Option(
        name: .customLong("host"),
        help: ArgumentHelp(
            """
            When creating the region, place a zone on another machine, which runs `borealis host`. On later starts, \
            update that machine's address. Repeatable. Remembered.
            """,
            valueName: "zone=address[:port]"))
    var hosts: [HostRecord] = []
    @Flag(
        help:
            """
            Make this host the region's supervisor, because the supervisor's machine is permanently lost. Run \
            `borealis down` here first.
            """)
    var takeOver = false
    @Option(
        help: ArgumentHelp(
            """
            How long this machine may be unresponsive before another machine of the region takes over: 5s to 10m, or 0 \
            to never take over. Remembered. Default: 20s.
            """,
            valueName: "time"))
    var takeOverAfter: TimeSpan?
    @Flag(
        inversion: .prefixedNo,
        help:
            "Run the clusters created by `up`. Restored clusters and those created through the AWS API run regardless.")
    var demo = true
    @Option(
        help: ArgumentHelp(
            """
            postgres, mariadb or both. Creates a cluster for each engine that has none, named demo if it is the only \
            one, otherwise demo-pg and demo-my. Default: the existing clusters, or postgres if there are none.
            """,
            valueName: "name"))
    var engine: EngineChoice?
    @Option(
        help: ArgumentHelp(
            """
            The port on 127.0.0.1 for PostgreSQL, or for the only cluster. Remembered. Default: 15432, or 13306 for \
            MariaDB.
            """,
            valueName: "port"))
    var port: Int?
    @Option(
        name: .customLong("mariadb-port"),
        help: ArgumentHelp("The port on 127.0.0.1 for MariaDB. Remembered. Default: 13306.", valueName: "port"))
    var mariaPort: Int?
    @Option(
        name: .customLong("set"),
        help: ArgumentHelp(
            """
            An engine setting, such as shared_buffers=1GB. With both engines, add a prefix: \
            mariadb:innodb_buffer_pool_size=1G. log_bin=on enables MariaDB's binlog. Repeatable. Remembered.
            """,
            valueName: "name=value"))
    var settings: [String] = []
    @Option(
        help: ArgumentHelp(
            "Remove a setting made with --set, such as shared_buffers or mariadb:log_bin. Repeatable.",
            valueName: "name"))
    var unset: [String] = []
    @Option(
        help: ArgumentHelp(
            """
            The minimum number of readers per cluster, 0 to 15. Use `borealis instance` to add or remove readers. \
            Remembered.
            """,
            valueName: "number"))
    var readers: Int?
    @Option(
        help: ArgumentHelp(
            "The size of a protection group, such as 64M. Set when the region is created. Default: 10G.",
            valueName: "bytes"))
    var groupBytes: ByteCount?
    @Option(
        help: ArgumentHelp(
            """
            The maximum size of each instance's local cache, such as 2G. Remembered. Default: 0, limited only by disk \
            space.
            """,
            valueName: "bytes"))
    var cacheBytes: ByteCount?
    @Option(
        help: ArgumentHelp(
            """
            How much of the files in use to prefetch in the background after starting with a cold cache, such as 1G. \
            Limited to half of --cache-bytes. Remembered. Default: 0.
            """,
            valueName: "bytes"))
    var prefetchBytes: ByteCount?
    @Option(
        help: ArgumentHelp(
            """
            How much log a storage process may hold that is not yet written to layers. Above this limit, commits wait.
            """, valueName: "bytes"))
    var journalBytes: ByteCount?
    @Option(
        help: ArgumentHelp(
            """
            Where to store backups: an absolute directory path, or s3://bucket/prefix?region=name (add &endpoint=url \
            for other S3-compatible servers). On a disk, backups leave 10% or 2 GiB free. Remembered. Default: inside \
            the data directory.
            """,
            valueName: "place"))
    var backups: String?
    @Option(
        help: ArgumentHelp(
            """
            The point-in-time restore window of the clusters created by `up`, 0 to 35 days. 0 keeps only snapshots. \
            Remembered. Default: 1.
            """,
            valueName: "days"))
    var backupDays: Int?
    @Option(
        help: ArgumentHelp(
            """
            Pause the clusters created by `up` after this long without connections, such as 5m. A paused cluster uses \
            no memory and resumes when a client connects. Remembered. Default: 0, never pause.
            """,
            valueName: "time"))
    var pauseAfter: TimeSpan?
    @Option(
        help: ArgumentHelp(
            """
            The key ring of an earlier region, so that its backups can be restored here. Set when the region is \
            created.
            """,
            valueName: "file"))
    var keyring: String?
    @Flag(inversion: .prefixedNo, help: "Serve the AWS API: `borealis env` prints how to reach it.") var api = true
    @Option(
        help: ArgumentHelp(
            "The port on 127.0.0.1 for the AWS API. Remembered. Default: 4566, or another port if that is in use.",
            valueName: "port"))
    var apiPort: Int?
    @Option(
        help: ArgumentHelp(
            """
            Make the region reachable from other machines, at an unused address range of their network, such as \
            192.168.1.224/28, or at an address of this machine. `none` turns this off. Remembered. Default: none.
            """,
            valueName: "range"))
    var network: String?
    @Option(
        help: ArgumentHelp(
            """
            The region name that AWS clients use, such as eu-west-1. Set when the region is created. Default: \
            us-east-1.
            """,
            valueName: "name"))
    var regionName: String?
    @Option(
        help: ArgumentHelp(
            """
            Where the AWS API stores its state: sqlite, or etcd://host:port[,host:port...][/name] (use https:// for \
            etcd with TLS). Set when the region is created. Default: sqlite.
            """,
            valueName: "place"))
    var state: String?
    @Option(
        help: ArgumentHelp(
            "CA certificates (PEM) for verifying etcd. Remembered. Default: the system trust store.", valueName: "file")
    )
    var stateCa: String?
    @Option(
        help: ArgumentHelp("The client certificate (PEM) for etcd. Remembered. Default: none.", valueName: "file"))
    var stateCert: String?
    @Option(help: ArgumentHelp("The private key (PEM) for --state-cert. Remembered.", valueName: "file")) var stateKey:
        String?
    @Option(
        help: ArgumentHelp(
            """
            Which AWS API calls the audit trail records: all, or changes, which omits read-only calls and SQL. Denied \
            calls are always recorded. Remembered. Default: all.
            """,
            valueName: "calls"))
    var audit: AuditedCalls?
    @OptionGroup(title: "Engine binaries and account") var programs: EnginePrograms
    @Option(help: ArgumentHelp("With --detach: how long to wait for startup.", valueName: "seconds")) var timeout =
        300
    @Option(help: ArgumentHelp("trace, debug, info, notice, warning or error.", valueName: "level")) var logLevel =
        "info"
    @Flag(help: "Print the status as JSON once the region accepts connections.") var json = false
    /// In the background stderr is a log, so it needs timestamps and must not contain passwords.
    @Flag(help: ArgumentHelp("Run as the background process of --detach.", visibility: .hidden)) var background = false
    @Flag(help: ArgumentHelp("Revert to being a host if the region fails to start.", visibility: .hidden))
    var successor =
        false

    func validate() throws {
        for (name, port) in [("--port", port), ("--mariadb-port", mariaPort), ("--api-port", apiPort)] {
            if let port, !(1...65535).contains(port) {
                throw ValidationError("\(name) \(port) is not between 1 and 65535")
            }
        }
        if let readers, !(0...15).contains(readers) {
            throw ValidationError("--readers \(readers) is not between 0 and 15")
        }
        if let backupDays, !(0...35).contains(backupDays) {
            throw ValidationError("--backup-days \(backupDays) is not between 0 and 35")
        }
        if let pauseAfter, pauseAfter.seconds != 0, !(1...86400).contains(pauseAfter.seconds) {
            throw ValidationError("--pause-after must be 0, or between 1s and 1d")
        }
        if let takeOverAfter, takeOverAfter.seconds != 0, !(5...600).contains(takeOverAfter.seconds) {
            throw ValidationError("--take-over-after must be 0, or between 5s and 10m")
        }
        if let groupBytes, !(RegionDefaults.groupBytesMin...RegionDefaults.groupBytes).contains(groupBytes.bytes) {
            throw ValidationError("--group-bytes is not between 1M and 10G")
        }
        if let journalBytes, !(16 << 20...1 << 40).contains(journalBytes.bytes) {
            throw ValidationError("--journal-bytes is not between 16M and 1T")
        }
        if let state, state != "sqlite", EtcdAddress(state) == nil {
            throw ValidationError("--state \(state) is not sqlite, etcd://host:port or https://host:port")
        }
        if let regionName, regionName.wholeMatch(of: /[a-z]{2}(-[a-z]+)+-[0-9]+/) == nil {
            throw ValidationError("--region-name \(regionName) is not a region name like eu-west-1")
        }
        guard (stateCert == nil) == (stateKey == nil) else {
            throw ValidationError("--state-cert and --state-key must be used together")
        }
        guard Logger.Level(rawValue: logLevel) != nil else {
            throw ValidationError("--log-level \(logLevel) is not a valid log level")
        }
    }

    func run() throws {
        let report = detach ? try startDetached() : try runForeground()
        if let report { try announce(report) }
    }

    // MARK: - Foreground

    private func runForeground() throws -> StatusReport? {
        let start = MachineStart(region: region, programs: programs, logLevel: logLevel)
        if !takeOver, region.directory.isOfHost { try start.become(.host) }
        let signals = SignalWaiter()
        Terminal.bootstrapLogging()
        var logger = Logger(label: "borealis")
        logger.logLevel = background ? Logger.Level(rawValue: logLevel) ?? .info : .warning
        let supervisor: Supervisor
        do {
            supervisor = try Supervisor(
                options, executable: try Executable.path(), environment: ProcessInfo.processInfo.environment,
                logger: logger)
            try supervisor.start()
        } catch let error as Superseded {
            logger.warning("\(error)")
            try start.become(.host)
        } catch  where successor {
            logger.error("this machine cannot run the region", metadata: ["error": "\(error)"])
            try Supervisor.resign(region.directory, logger: logger)
            try start.become(.host)
        }
        if !background {
            let quiet = json
            Thread.detachNewThread {
                let report = Self.follow(supervisor, quiet: quiet)
                try? announce(report)
            }
        }
        _ = signals.wait()
        if background {
            logger.notice("the region is shutting down")
        } else {
            Terminal.note("shutting down; ^C again to kill it")
        }
        Thread.detachNewThread {
            // When the terminal closes, the shell and the kernel each send a SIGHUP.
            while signals.wait() == SIGHUP {}
            _exit(130)
        }
        supervisor.stop()
        guard let error = supervisor.superseded else { return nil }
        logger.warning("\(error)")
        try supervisor.retire()
        try start.become(.host)
    }

    /// Prints the region's progress until everything is available.
    private static func follow(_ supervisor: Supervisor, quiet: Bool) -> StatusReport {
        var last = ""
        while true {
            let report = supervisor.status()
            if report.isAvailable && report.nodes.contains(where: { $0.state == "up" }) { return report }
            if report.progressText != last && !quiet { Terminal.note(report.progressText) }
            last = report.progressText
            usleep(100_000)
        }
    }

    private func announce(_ report: StatusReport) throws {
        // A process reading through a pipe is waiting for this output.
        defer { fflush(nil) }
        if json { return try report.printJSON() }
        if let host = report.host {
            return print(
                "this machine is the host of zone \(host.zone): the region's supervisor is at \(report.supervisor ?? "-")"
            )
        }
        for trouble in report.network?.troubles ?? [] { Terminal.note(trouble) }
        for (cluster, lines) in report.clientLines {
            print("cluster \(cluster) accepts connections:")
            for line in lines { print("  \(line)") }
        }
        if report.clusters.isEmpty { print("the region is up, with no clusters") }
        guard api else { return }
        guard let keys = Env.awaitKeys(region.directory) else {
            return Terminal.note(
                "the AWS API is not responding yet: see \(region.directory.log(ControlConfiguration.role))")
        }
        print("the AWS API is listening at \(keys.endpoint): `borealis env` prints the keys")
        if let endpoint = keys.networkEndpoint {
            print("and for other machines at \(endpoint): `borealis env --network` prints what they need")
        }
    }

    // MARK: - Detached

    private func startDetached() throws -> StatusReport {
        try DetachedStart.run(
            directory: region.directory, arguments: foregroundArguments, timeoutSeconds: timeout
        ) { text in if !json { Terminal.note(text) } }
    }

    /// The arguments that repeat this command in the detached process.
    private var foregroundArguments: [String] {
        var arguments = ["up", "--background", "--data", region.directory.path, "--log-level", logLevel]
        if takeOver { arguments.append("--take-over") }
        if !demo { arguments.append("--no-demo") }
        if !api { arguments.append("--no-api") }
        let values: [(String, String?)] = [
            ("--layout", layout?.rawValue), ("--address", address?.description), ("--engine", engine?.rawValue),
            ("--port", port.map(String.init)),
            ("--api-port", apiPort.map(String.init)), ("--mariadb-port", mariaPort.map(String.init)),
            ("--group-bytes", groupBytes.map { "\($0.bytes)" }), ("--cache-bytes", cacheBytes.map { "\($0.bytes)" }),
            ("--prefetch-bytes", prefetchBytes.map { "\($0.bytes)" }),
            ("--journal-bytes", journalBytes.map { "\($0.bytes)" }),
            ("--readers", readers.map(String.init)), ("--state", state),
            ("--state-ca", stateCa.map(DataDirectory.resolve)), ("--state-cert", stateCert.map(DataDirectory.resolve)),
            ("--state-key", stateKey.map(DataDirectory.resolve)), ("--backups", backups),
            ("--keyring", keyring.map(DataDirectory.resolve)), ("--audit", audit?.rawValue),
            ("--backup-days", backupDays.map(String.init)), ("--network", network), ("--region-name", regionName),
            ("--pause-after", pauseAfter.map { "\(Int($0.seconds))s" }),
            ("--take-over-after", takeOverAfter.map { "\(Int($0.seconds))s" }),
        ]
        for (name, value) in values + programs.arguments { if let value { arguments += [name, value] } }
        for host in hosts { arguments += ["--host", host.description] }
        for setting in settings { arguments += ["--set", setting] }
        for name in unset { arguments += ["--unset", name] }
        return arguments
    }

    private var options: UpOptions {
        var options = UpOptions(directory: region.directory.path)
        options.layout = layout
        options.address = address
        options.hosts = hosts
        options.takesOver = takeOver
        options.patienceSeconds = takeOverAfter.map { Int($0.seconds) }
        options.demo = demo
        options.engine = engine
        options.api = api
        options.apiPort = apiPort
        options.network = network
        options.regionName = regionName
        options.state = state
        options.stateFiles = ControlConfiguration.StoreFiles(
            authority: stateCa.map(DataDirectory.resolve), certificate: stateCert.map(DataDirectory.resolve),
            key: stateKey.map(DataDirectory.resolve))
        options.auditedCalls = audit
        options.port = port
        options.mariaPort = mariaPort
        options.settings = settings
        options.unset = unset
        options.readers = readers
        options.groupBytes = groupBytes?.bytes
        options.cacheBytes = cacheBytes?.bytes
        options.prefetchBytes = prefetchBytes?.bytes
        options.journalBytes = journalBytes.map { Int($0.bytes) }
        options.backups = backups
        options.keyring = keyring.map(DataDirectory.resolve)
        options.backupDays = backupDays
        options.pauseSeconds = pauseAfter.map { Int($0.seconds) }
        programs.apply(to: &options)
        options.logLevel = logLevel
        return options
    }
}

extension Layout: ExpressibleByArgument {}
extension MachineAddress: ExpressibleByArgument {}
extension HostRecord: ExpressibleByArgument {}
extension AuditedCalls: ExpressibleByArgument {}
extension EngineChoice: ExpressibleByArgument {}
