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
            "In the foreground, ^C shuts it down cleanly. Everything is kept: the next `up` goes on where it was.")

    @OptionGroup var region: RegionOptions
    @Flag(help: "Return as soon as it accepts connections, and leave it running.") var detach = false
    @Option(
        help: ArgumentHelp(
            "compact: one process for the six nodes; zones: one for each zone. Remembered.", valueName: "name"))
    var layout: Layout?
    @Option(
        help: ArgumentHelp(
            "Where the region's other machines reach this one: an IPv4 address, and the first of some twenty ports. Remembered. Default port: 14500.",
            valueName: "address[:port]"))
    var address: MachineAddress?
    @Option(
        name: .customLong("host"),
        help: ArgumentHelp(
            "A zone that is on another machine, where `borealis host` runs, when the region is made; later its new address. Repeatable. Remembered.",
            valueName: "zone=address[:port]"))
    var hosts: [HostRecord] = []
    @Flag(
        help:
            "On a host, after `borealis down` there: make this the region's machine, because its own is lost for good.")
    var takeOver = false
    @Option(
        help: ArgumentHelp(
            "For how long this machine may be silent before another one of the region takes its place, 5s to 10m; 0: for ever. Remembered. Default: 20s.",
            valueName: "time"))
    var takeOverAfter: TimeSpan?
    @Flag(
        inversion: .prefixedNo,
        help: "Run the clusters that `up` makes. Restored ones and those of the AWS API run in any case.")
    var demo = true
    @Option(
        help: ArgumentHelp(
            "postgres, mariadb or both: makes a cluster where there is none, named demo if it is alone, else demo-pg and demo-my. Default: the clusters there are, or else postgres.",
            valueName: "name"))
    var engine: EngineChoice?
    @Option(
        help: ArgumentHelp(
            "Where PostgreSQL, or the only cluster, listens on 127.0.0.1. Remembered. Default: 15432; MariaDB: 13306.",
            valueName: "port"))
    var port: Int?
    @Option(
        name: .customLong("mariadb-port"),
        help: ArgumentHelp("Where MariaDB listens on 127.0.0.1. Remembered. Default: 13306.", valueName: "port"))
    var mariaPort: Int?
    @Option(
        name: .customLong("set"),
        help: ArgumentHelp(
            "A setting of the engine, such as shared_buffers=1GB; with both engines, mariadb:innodb_buffer_pool_size=1G. MariaDB's binlog is log_bin=on. Repeatable. Remembered.",
            valueName: "name=value"))
    var settings: [String] = []
    @Option(
        help: ArgumentHelp(
            "Takes back what --set has set, such as shared_buffers or mariadb:log_bin. Repeatable.", valueName: "name"))
    var unset: [String] = []
    @Option(
        help: ArgumentHelp(
            "At least so many readers for each cluster, 0 to 15. Remembered; `borealis instance` changes them.",
            valueName: "number"))
    var readers: Int?
    @Option(
        help: ArgumentHelp(
            "Size of a protection group, such as 64M, when the region is made. Default: 10G.", valueName: "bytes"))
    var groupBytes: ByteCount?
    @Option(
        help: ArgumentHelp(
            "How much of the volume each instance's local cache may hold, such as 2G. Remembered. Default: 0, as much as its disk can spare.",
            valueName: "bytes"))
    var cacheBytes: ByteCount?
    @Option(
        help: ArgumentHelp(
            "How much of the files in use is fetched in the background after an attach with a cold cache, such as 1G; at most half of --cache-bytes. Remembered. Default: 0.",
            valueName: "bytes"))
    var prefetchBytes: ByteCount?
    @Option(
        help: ArgumentHelp(
            "Log a storage process may hold before its layers catch up; more makes commits wait.", valueName: "bytes"))
    var journalBytes: ByteCount?
    @Option(
        help: ArgumentHelp(
            "Where backups go: the absolute path of a directory, or s3://bucket/prefix?region=name, for other servers than Amazon's with &endpoint=url. Remembered. Default: within the data directory. Of a disk, a tenth or 2 GiB stay free.",
            valueName: "place"))
    var backups: String?
    @Option(
        help: ArgumentHelp(
            "For how many days every moment of the clusters that `up` makes can be restored, 0 to 35; with 0 there are only snapshots. Remembered. Default: 1.",
            valueName: "days"))
    var backupDays: Int?
    @Option(
        help: ArgumentHelp(
            "Pause the clusters that `up` makes when nobody has been connected for so long, such as 5m: they take no memory then, and are back when somebody connects. 0: never. Remembered. Default: 0.",
            valueName: "time"))
    var pauseAfter: TimeSpan?
    @Option(
        help: ArgumentHelp(
            "When the region is made: the key ring of an older one, whose backups can then be restored here.",
            valueName: "file"))
    var keyring: String?
    @Flag(inversion: .prefixedNo, help: "Serve the AWS API: `borealis env` prints how to reach it.") var api = true
    @Option(
        help: ArgumentHelp(
            "Where the AWS API listens on 127.0.0.1. Remembered. Default: 4566, or another if that is in use.",
            valueName: "port"))
    var apiPort: Int?
    @Option(
        help: ArgumentHelp(
            "Where other machines reach the region: a range of their network that nobody uses, such as 192.168.1.224/28, or an address of this machine; none ends that. Remembered. Default: none.",
            valueName: "range"))
    var network: String?
    @Option(
        help: ArgumentHelp(
            "The region's name in AWS's clients, when it is made, such as eu-west-1. Default: us-east-1.",
            valueName: "name"))
    var regionName: String?
    @Option(
        help: ArgumentHelp(
            "Where the AWS API keeps what was asked for, when the region is made: sqlite, or etcd://host:port[,host:port...][/name], with https:// for an etcd that has TLS. Default: sqlite.",
            valueName: "place"))
    var state: String?
    @Option(
        help: ArgumentHelp(
            "Certificates that etcd's is checked against, PEM. Remembered. Default: the system's.", valueName: "file"))
    var stateCa: String?
    @Option(
        help: ArgumentHelp("The certificate to show to etcd, PEM. Remembered. Default: none.", valueName: "file"))
    var stateCert: String?
    @Option(help: ArgumentHelp("That certificate's key, PEM. Remembered.", valueName: "file")) var stateKey: String?
    @Option(
        help: ArgumentHelp(
            "What the audit trail of the AWS API has: all calls, or changes, which leaves out those that only read, and SQL. Refused ones are always there. Remembered. Default: all.",
            valueName: "calls"))
    var audit: AuditedCalls?
    @OptionGroup var programs: EnginePrograms
    @Option(help: ArgumentHelp("With --detach: how long to wait for it, seconds.", valueName: "seconds")) var timeout =
        300
    @Option(help: ArgumentHelp("trace, debug, info, notice, warning, error.", valueName: "level")) var logLevel = "info"
    @Flag(help: "Print the status as JSON once it accepts connections.") var json = false
    /// In the background stderr is a log, so it needs timestamps and must not contain passwords.
    @Flag(help: ArgumentHelp("Be what --detach leaves running.", visibility: .hidden)) var background = false
    @Flag(help: ArgumentHelp("Be a host again if the region does not start.", visibility: .hidden)) var successor =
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
            throw ValidationError("--pause-after is neither 0 nor between 1s and 1d")
        }
        if let takeOverAfter, takeOverAfter.seconds != 0, !(5...600).contains(takeOverAfter.seconds) {
            throw ValidationError("--take-over-after is neither 0 nor between 5s and 10m")
        }
        if let groupBytes, !(RegionDefaults.groupBytesMin...RegionDefaults.groupBytes).contains(groupBytes.bytes) {
            throw ValidationError("--group-bytes is not between 1M and 10G")
        }
        if let journalBytes, !(16 << 20...1 << 40).contains(journalBytes.bytes) {
            throw ValidationError("--journal-bytes is not between 16M and 1T")
        }
        if let state, state != "sqlite", EtcdAddress(state) == nil {
            throw ValidationError("--state \(state) is neither sqlite nor etcd://host:port nor https://host:port")
        }
        if let regionName, regionName.wholeMatch(of: /[a-z]{2}(-[a-z]+)+-[0-9]+/) == nil {
            throw ValidationError("--region-name \(regionName) is not like eu-west-1")
        }
        guard (stateCert == nil) == (stateKey == nil) else {
            throw ValidationError("--state-cert and --state-key go together")
        }
        guard Logger.Level(rawValue: logLevel) != nil else {
            throw ValidationError("--log-level \(logLevel) does not exist")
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
            logger.notice("the region shuts down")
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
        if report.clusters.isEmpty { print("the region is up, without a cluster") }
        guard api else { return }
        guard let keys = Env.awaitKeys(region.directory) else {
            return Terminal.note(
                "the AWS API does not answer yet: see \(region.directory.log(ControlConfiguration.role))")
        }
        print("the AWS API answers at \(keys.endpoint): `borealis env` prints the keys")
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
