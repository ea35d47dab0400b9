// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import ControlPlane
internal import Engines
internal import Foundation
internal import Glibc
internal import Logging
internal import Region
internal import StorageNode
internal import Threads

struct Up: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "up",
        abstract: "Start the region, with a PostgreSQL cluster, a MariaDB cluster, or both.",
        discussion:
            """
            In the foreground, ^C shuts the region down cleanly. All data is kept, and the next `up` resumes where \
            this one left off. Options marked "Remembered" keep their value on later starts. Those under CLUSTERS are \
            saved with the clusters that run, so a cluster created later does not get them.
            """)

    @OptionGroup(title: "Data directory") var region: RegionOptions
    @Flag(help: "Run in the background, and return once the region accepts connections.") var detach = false
    @Flag(help: "With --detach: if the region is already running, check it and print how to connect.")
    var reuse = false
    @OptionGroup(title: "Clusters") var clusters: Clusters
    @OptionGroup(title: "Storage") var storage: Storage
    @OptionGroup(title: "Backups") var backups: Backups
    @OptionGroup(title: "Machines and network") var machines: Machines
    @OptionGroup(title: "AWS API") var aws: API
    @OptionGroup(title: "Engine binaries and account") var programs: EnginePrograms
    @Option(help: ArgumentHelp("With --detach: how long to wait for startup.", valueName: "seconds"))
    var timeout = 300
    @OptionGroup var log: LogOptions
    @Flag(help: "Print the status as JSON once the region accepts connections.") var json = false
    /// In the background stderr is a log, so it needs timestamps and must not contain passwords.
    @Flag(help: ArgumentHelp("Run as the background process of --detach.", visibility: .hidden)) var background = false
    @Flag(help: ArgumentHelp("Revert to being a host if the region fails to start.", visibility: .hidden))
    var successor = false

    /// The options of the region. `start` has those of this machine.
    private var sections: [any UpSection] { [clusters, storage, backups, machines, aws] }
    private var start: MachineStart { MachineStart(region: region, programs: programs, logLevel: log.logLevel) }

    private var staysHost: Bool { !machines.takeOver && region.directory.isOfHost }

    func validate() throws {
        if reuse, !detach { throw ValidationError("--reuse needs --detach") }
        if let text = ProcessInfo.processInfo.environment[MachineMemory.variable], MachineMemory.requested == nil {
            throw ValidationError("\(MachineMemory.variable)=\(text) is not a number of megabytes")
        }
    }

    func run() throws {
        try ResourceLimits.check()
        if staysHost, machines.allowDataLoss { throw ValidationError("on a host, --allow-data-loss needs --take-over") }
        let given = sections.flatMap(\.arguments).filter { $1 != nil }.map(\.0)
        if staysHost, !background, !given.isEmpty {
            Terminal.note("this machine is a host: \(given.joined(separator: ", ")) must be given to the supervisor")
        }
        guard detach else { return try runForeground() }
        try announce(reuse && FileLock.holder(region.directory.lock) != nil ? checkRunning() : startDetached())
    }

    // MARK: - Foreground

    private func runForeground() throws {
        if staysHost { try start.become(.host) }
        let signals = SignalWaiter()
        Terminal.bootstrapLogging()
        var logger = Logger(label: "borealis")
        // In the foreground, progress lines take the place of the default level.
        logger.logLevel = background || log.level != .info ? log.level : .warning
        let supervisor: Supervisor
        var lockHolder: Supervisor?
        do {
            supervisor = try Supervisor(
                options, executable: Executable.path(), environment: ProcessInfo.processInfo.environment,
                logger: logger)
            lockHolder = supervisor
            try supervisor.start()
        } catch let error as Superseded {
            logger.warning("\(error)")
            try start.become(.host)
        } catch  where successor {
            logger.error("this machine cannot run the region", metadata: ["error": "\(error)"])
            if let lockHolder {
                try lockHolder.retire()
            } else {
                try Supervisor.resign(region.directory, logger: logger)
            }
            try start.become(.host)
        }
        if !background {
            let quiet = json
            startThread("progress") {
                let report = Self.follow(supervisor, quiet: quiet)
                do { try announce(report) } catch { Terminal.note("\(error)") }
            }
        }
        _ = signals.wait()
        // A machine that was told to stop does so, even if it is superseded meanwhile.
        let superseded = supervisor.superseded
        if !background {
            let scope = supervisor.leavesRegionRunning() ? " this machine only" : ""
            // A paused terminal or a full pipe must not hold up the shutdown.
            DiskQueue().run { Terminal.note("shutting down\(scope); ^C again to kill it") }
        }
        startThread("signals") {
            // When the terminal closes, the shell and the kernel each send a SIGHUP.
            while signals.wait() == SIGHUP {}
            _exit(130)
        }
        supervisor.stop()
        if superseded == nil, let error = supervisor.failure { throw error }
        // A normal exit would flush the streams, and so hold the lock for as long as nobody reads them.
        guard let error = superseded else { _exit(0) }
        logger.warning("\(error)")
        try supervisor.retire()
        // The request may have come while it was stepping down.
        if supervisor.isGoingDown { _exit(0) }
        start.keepShim()
        try start.become(.host)
    }

    /// Prints the region's progress until everything is available.
    private static func follow(_ supervisor: Supervisor, quiet: Bool) -> StatusReport {
        let pacer = StatusPacer()
        var last = ""
        while true {
            var text: String
            do {
                let report = try supervisor.status()
                if report.hasStarted { return report }
                text = report.progressText
            } catch { text = "\(error)" }
            if text != last && !quiet { Terminal.note(text) }
            last = text
            pacer.pause()
        }
    }

    /// Prints how to connect.
    /// - Throws: after that, if the API cannot start
    private func announce(_ report: StatusReport) throws {
        // A process reading through a pipe is waiting for this output.
        defer { fflush(nil) }
        let hasAPI = report.processes.contains { $0.role == ControlConfiguration.role }
        let api = Result { hasAPI && report.host == nil ? try awaitAPI() : nil }
        if json { try report.printJSON() } else { describe(report, keys: try? api.get()) }
        _ = try api.get()
    }

    /// Returns the API's keys once it listens, or nil if it is slow to start or stands by for another control plane.
    /// - Throws: if its process has exited meanwhile, and no later attempt has succeeded
    private func awaitAPI() throws -> AccessKeys? {
        let (directory, role, pacer) = (region.directory, ControlConfiguration.role, StatusPacer())
        let end = ContinuousClock.now + .seconds(10)
        var failure: String?
        var earlierRestarts: Int?
        while ContinuousClock.now < end {
            if FileLock.holder(directory.controlLock) != nil,
                let keys = try? AccessKeys.load(directory.accessKeys), ControlRole.isListening(keys)
            {
                return keys
            }
            if let process = (try? region.status())?.processes.first(where: { $0.role == role }) {
                // The reason is shown only between two attempts, which a poll may miss.
                let hasExited = process.restarts > earlierRestarts ?? .max
                failure = process.reason ?? failure ?? (hasExited ? "see \(directory.log(role))" : nil)
                earlierRestarts = process.restarts
            }
            pacer.pause()
        }
        if let failure {
            throw RegionError(
                "the region is running, but its AWS API does not start: \(failure)",
                remedy: "it is retried once that is fixed; or run `borealis down`, then `borealis up --no-api`")
        }
        Terminal.note("the AWS API is not responding yet: see \(directory.log(role))")
        return nil
    }

    private func describe(_ report: StatusReport, keys: AccessKeys?) {
        if let trouble = report.misrouting { Terminal.note(trouble) }
        if let host = report.host {
            return print(
                "this machine is the host of zone \(host.zone): the region's supervisor is at \(report.supervisor ?? "-")"
            )
        }
        for trouble in report.network?.troubles ?? [] { Terminal.note(trouble) }
        for cluster in report.clusters where [.stopped, .locked].contains(cluster.status) {
            if let reason = cluster.reason { Terminal.note("cluster \(cluster.id) cannot start: \(reason)") }
        }
        for cluster in machines.takeOver ? report.strandedClusters : [] {
            Terminal.note("cluster \(cluster.label) waits for its machine: see `borealis status`")
        }
        for (cluster, lines) in (machines.takeOver ? report.withoutStrandedClusters : report).clientLines {
            print("cluster \(cluster) accepts connections:")
            for line in lines { print("  \(line)") }
        }
        if report.clusters.isEmpty { print("the region is up, with no clusters") }
        guard let keys else { return }
        print("the AWS API is listening at \(keys.endpoint): `borealis env` prints the keys")
        if let endpoint = keys.networkEndpoint {
            print("and for other machines at \(endpoint): `borealis env --network` prints what they need")
        }
    }

    // MARK: - Detached

    private func checkRunning() throws -> StatusReport {
        let report = try region.status()
        if report.host == nil { try report.checkIsUsable(excusing: [.stopped, .locked]) }
        if !json { print("the region is already running: to change its options, stop it first") }
        return report
    }

    private func startDetached() throws -> StatusReport {
        try DetachedStart.run(
            directory: region.directory, arguments: foregroundArguments, timeoutSeconds: timeout,
            isTakeover: machines.takeOver, hasNewSettings: !clusters.settings.isEmpty
        ) { text in if !json { Terminal.note(text) } }
    }

    /// The arguments that repeat this command in the detached process.
    private var foregroundArguments: [String] {
        var arguments = ["up", "--background"] + start.commonArguments
        if machines.takeOver { arguments.append("--take-over") }
        if machines.allowDataLoss { arguments.append("--allow-data-loss") }
        if !clusters.demo { arguments.append("--no-demo") }
        if !aws.api { arguments.append("--no-api") }
        for case (let name, let value?) in sections.flatMap(\.arguments) { arguments += [name, value] }
        return arguments
    }

    private var options: UpOptions {
        var options = UpOptions(directory: region.directory.path)
        for section in sections + [programs] { section.apply(to: &options) }
        options.logLevel = log.logLevel
        return options
    }
}
