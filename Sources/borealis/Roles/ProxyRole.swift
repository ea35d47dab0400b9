// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import CoreMetrics
internal import Files
internal import Foundation
internal import Glibc
internal import Logging
internal import Proxy
internal import Region
internal import Synchronization
internal import Threads

/// Runs the connection proxy in front of any PostgreSQL, MariaDB or MySQL servers, or queries running proxies.
struct ProxyRole: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "proxy", abstract: "Run the connection proxy, or query running proxies.",
        discussion: """
            `borealis proxy --config FILE` pools and multiplexes connections to the servers listed in a YAML file (see \
            docs/proxy.md). The region itself runs the proxies created with CreateDBProxy. `borealis proxy pins` and \
            the other reporting subcommands query all of those, or only the proxy given with --config.
            """,
        subcommands: [
            Run.self, Ask<Pins>.self, Ask<Clients>.self, Ask<Pools>.self, Ask<Targets>.self, Ask<Stats>.self,
        ],
        defaultSubcommand: Run.self)

    private static func load(_ path: String) throws -> ProxyConfiguration {
        guard let yaml = try? String(contentsOfFile: path, encoding: .utf8) else {
            throw ValidationError("cannot read \(path)")
        }
        return try parse(yaml, of: path)
    }

    private static func parse(_ yaml: String, of path: String) throws -> ProxyConfiguration {
        do { return try ProxyConfiguration(yaml: yaml) } catch {
            throw ValidationError("\(path) is not a valid proxy configuration: \(error)")
        }
    }

    struct Run: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "run",
            abstract: "Run a proxy in the foreground.",
            discussion: """
                SIGHUP reloads the configuration without disconnecting clients. ^C stops the proxy. To inspect a \
                PostgreSQL proxy, connect to its "borealis" database and run SHOW PINS, CLIENTS, POOLS, STATS or \
                TARGETS.
                """)

        @Option(help: ArgumentHelp("The configuration file.", valueName: "file")) var config: String
        @Flag(help: "Validate the configuration and exit.") var check = false

        func run() throws {
            // The file may change as soon as it has been read, and that is signalled only once.
            let hangups = SignalWaiter(only: [SIGHUP])
            let configuration = try ProxyRole.load(config)
            guard !check else {
                do { try ProxyService.check(configuration) } catch { throw ValidationError("\(error)") }
                return print("\(config) is valid")
            }
            let logger = Logger(label: "proxy")
            let prometheus = PrometheusMetrics()
            MetricsSystem.bootstrap(prometheus)
            let changes = reloads(on: hangups, logger)
            let done = DispatchSemaphore(value: 0)
            let failure = Mutex<(any Error)?>(nil)
            Task {
                do {
                    try await ProxyService.run(
                        configuration: configuration, changes: changes, prometheus: prometheus, logger: logger)
                } catch {
                    failure.withLock { $0 = error }
                }
                done.signal()
            }
            done.wait()
            if let error = failure.withLock({ $0 }) { throw error }
        }

        /// Reloads the configuration file on each SIGHUP. An invalid file changes nothing.
        private func reloads(on hangups: SignalWaiter, _ logger: Logger) -> AsyncStream<ProxyConfiguration> {
            let (stream, continuation) = AsyncStream.makeStream(of: ProxyConfiguration.self)
            startThread("reload") { [path = config] in
                while true {
                    _ = hangups.wait()
                    do { continuation.yield(try ProxyRole.parse(Self.content(of: path, logger), of: path)) } catch {
                        logger.error(
                            "reload failed; keeping the previous configuration", metadata: ["error": "\(error)"])
                    }
                }
            }
            return stream
        }

        /// Waits until the file can be read. A proxy that is out of descriptors gets no second signal, and must not go
        /// on admitting users who were removed.
        private static func content(of path: String, _ logger: Logger) -> String {
            var isReported = false
            while true {
                if let text = try? String(contentsOfFile: path, encoding: .utf8) { return text }
                if !isReported {
                    logger.error("cannot read the configuration; retrying", metadata: ["file": "\(path)"])
                }
                isReported = true
                sleep(1)
            }
        }
    }

    // MARK: - Questions

    enum Pins: ProxyQuestion {
        static let subject = "pins"
        static let meaning = "List clients pinned to a connection, with the reason and the statement that caused it."
    }

    enum Clients: ProxyQuestion {
        static let subject = "clients"
        static let meaning = "List connected clients."
    }

    enum Pools: ProxyQuestion {
        static let subject = "pools"
        static let meaning = "List the pools of server connections."
    }

    enum Targets: ProxyQuestion {
        static let subject = "targets"
        static let meaning = "List the servers and show which is the writer."
    }

    enum Stats: ProxyQuestion {
        static let subject = "stats"
        static let meaning = "Show counters and gauges."
    }

    /// Queries the running proxies and prints their replies as one table.
    struct Ask<Question: ProxyQuestion>: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(commandName: Question.subject, abstract: Question.meaning)
        }

        @OptionGroup var region: RegionOptions
        @Option(
            help: ArgumentHelp(
                "The configuration file of the proxy to query. Default: all of the region's proxies.", valueName: "file"
            ))
        var config: String?
        @Flag(help: "Print JSON.") var json = false

        func run() throws {
            var columns: [String] = []
            var rows: [[String?]] = []
            var isComplete = true
            for configuration in try configurations() {
                do {
                    let table = try ask(configuration)
                    columns = ["proxy"] + table.columns
                    rows += table.rows.map { [configuration.name] + $0 }
                } catch {
                    // One proxy being down must not hide the others' replies.
                    Terminal.note("\(configuration.name): \(error)")
                    isComplete = false
                }
            }
            if json {
                try rows.map { Dictionary(zip(columns, $0)) { $1 } }.printJSON()
            } else if !columns.isEmpty {
                Terminal.table(columns.map { $0.uppercased() }, rows.map { $0.map { $0 ?? "-" } })
            }
            if !isComplete { throw ExitCode.failure }
        }

        private func ask(_ configuration: ProxyConfiguration) throws -> ProxyTable {
            guard let address = configuration.metrics else {
                throw ValidationError("the proxy \(configuration.name) has no `metrics` address to query")
            }
            return try ProxyTable.ask(Question.subject, at: address)
        }

        private func configurations() throws -> [ProxyConfiguration] {
            if let config { return [try ProxyRole.load(config)] }
            let directory = try region.supervisorsDirectory().run
            let files = (try? Directory.names(in: directory)) ?? []
            let found = files.filter {
                RoleKind.proxy.includes($0) && $0.hasSuffix(".json") && !$0.hasSuffix(".targets.json")
            }
            guard !found.isEmpty else {
                throw RegionError(
                    "\(region.directory.path) runs no proxy",
                    remedy: "specify one with --config, or create one with CreateDBProxy")
            }
            return try found.sorted().map { try ProxyRole.load("\(directory)/\($0)") }
        }
    }
}

/// A query for a running proxy. `subject` is its path at the proxy's metrics address.
protocol ProxyQuestion {
    static var subject: String { get }
    /// For `--help`.
    static var meaning: String { get }
}
