// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import ControlPlane
internal import Region

/// A section of `borealis up --help`.
protocol UpSection: ParsableArguments {
    /// The options that take a value, for passing on to a detached process; nil if not given.
    var arguments: [(String, String?)] { get }

    func apply(to options: inout UpOptions)
}

extension Up {
    struct Clusters: UpSection {
        @Flag(
            inversion: .prefixedNo,
            help:
                "Run the clusters created by `up`. Restored clusters and those of the AWS API always run.")
        var demo = true
        @Option(
            help: ArgumentHelp(
                """
                postgres, mariadb or both. Creates a cluster for each engine that has none, named demo if it is the \
                only one, otherwise demo-pg and demo-my. Default: the existing clusters, or postgres if there are \
                none.
                """,
                valueName: "name"))
        var engine: EngineChoice?
        @Option(
            help: ArgumentHelp(
                """
                The port on 127.0.0.1 for PostgreSQL, or for the only cluster. Remembered. Default: 15432, or 13306 \
                for MariaDB.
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
                """
                Pause the clusters created by `up` after this long without connections, such as 5m. A paused cluster \
                uses no memory and resumes when a client connects. Remembered. Default: 0, never pause.
                """,
                valueName: "time"))
        var pauseAfter: TimeSpan?

        func validate() throws {
            try validatePort(port)
            try validatePort(mariaPort, "--mariadb-port")
            if let readers, !(0...15).contains(readers) {
                throw ValidationError("--readers \(readers) is not between 0 and 15")
            }
            if let pauseAfter, pauseAfter.seconds != 0, !(1...86400).contains(pauseAfter.seconds) {
                throw ValidationError("--pause-after must be 0, or between 1s and 1d")
            }
        }

        var arguments: [(String, String?)] {
            let single: [(String, String?)] = [
                ("--engine", engine?.rawValue),
                ("--port", port.map(String.init)),
                ("--mariadb-port", mariaPort.map(String.init)),
                ("--readers", readers.map(String.init)),
                ("--pause-after", pauseAfter.map { "\(Int($0.seconds))s" }),
            ]
            return single + settings.map { ("--set", $0) } + unset.map { ("--unset", $0) }
        }

        func apply(to options: inout UpOptions) {
            options.demo = demo
            options.engine = engine
            options.port = port
            options.mariaPort = mariaPort
            options.settings = settings
            options.unset = unset
            options.readers = readers
            options.pauseSeconds = pauseAfter.map { Int($0.seconds) }
        }
    }

    struct Storage: UpSection {
        @Option(
            help: ArgumentHelp(
                """
                The process layout. compact: one process for all six storage nodes; zones: one process per zone. \
                Set when the region is created.
                """, valueName: "name"))
        var layout: Layout?
        @Option(
            help: ArgumentHelp(
                """
                The size of a protection group in new volumes, such as 64M. It cannot be changed for the clusters \
                created by `up`. Not remembered. Default: 10G.
                """,
                valueName: "bytes"))
        var groupBytes: ByteCount?
        @Option(
            help: ArgumentHelp(
                """
                The maximum size of each instance's local cache, such as 2G. Remembered. Default: 0, limited only by \
                disk space.
                """,
                valueName: "bytes"))
        var cacheBytes: ByteCount?
        @Option(
            help: ArgumentHelp(
                """
                How much of the files in use to prefetch in the background after starting with a cold cache, such as \
                1G. Limited to half of --cache-bytes. Remembered. Default: 0.
                """,
                valueName: "bytes"))
        var prefetchBytes: ByteCount?
        @Option(
            help: ArgumentHelp(
                """
                How much log a storage process may hold in memory until it is written to layers. Above this limit, \
                commits wait. Not remembered. Default: 64M.
                """, valueName: "bytes"))
        var journalBytes: ByteCount?

        func validate() throws {
            if let groupBytes, !(RegionDefaults.groupBytesMin...RegionDefaults.groupBytes).contains(groupBytes.bytes) {
                throw ValidationError("--group-bytes is not between 1M and 10G")
            }
            if let cacheBytes, (1..<1 << 20).contains(cacheBytes.bytes) {
                throw ValidationError("--cache-bytes is less than 1M: add a unit, as in 2G, or pass 0 for no limit")
            }
            // A backup waits for a limited number of layers, and a restart loads all of this log at once.
            if let journalBytes, !(16 << 20...1 << 30).contains(journalBytes.bytes) {
                throw ValidationError("--journal-bytes is not between 16M and 1G")
            }
        }

        var arguments: [(String, String?)] {
            [
                ("--layout", layout?.rawValue),
                ("--group-bytes", groupBytes.map { "\($0.bytes)" }),
                ("--cache-bytes", cacheBytes.map { "\($0.bytes)" }),
                ("--prefetch-bytes", prefetchBytes.map { "\($0.bytes)" }),
                ("--journal-bytes", journalBytes.map { "\($0.bytes)" }),
            ]
        }

        func apply(to options: inout UpOptions) {
            options.layout = layout
            options.groupBytes = groupBytes?.bytes
            options.cacheBytes = cacheBytes?.bytes
            options.prefetchBytes = prefetchBytes?.bytes
            options.journalBytes = journalBytes.map { Int($0.bytes) }
        }
    }

    struct Backups: UpSection {
        @Option(
            help: ArgumentHelp(
                """
                Where to store backups: an absolute directory path, or s3://bucket/prefix?region=name (add \
                &endpoint=url for other S3-compatible servers). On a disk, backups leave 10% or 2 GiB free. \
                Remembered. Default: inside the data directory.
                """,
                valueName: "place"))
        var backups: String?
        @Option(
            help: ArgumentHelp(
                """
                The point-in-time restore window of the clusters created by `up`, 0 to 35 days. 0 keeps only \
                snapshots. Remembered. Default: 1.
                """,
                valueName: "days"))
        var backupDays: Int?
        @Option(
            help: ArgumentHelp(
                """
                The key ring of an earlier region, so that its backups can be restored here. Set when the region is \
                created.
                """,
                valueName: "file"))
        var keyring: String?

        func validate() throws {
            if let backupDays, !(0...35).contains(backupDays) {
                throw ValidationError("--backup-days \(backupDays) is not between 0 and 35")
            }
        }

        var arguments: [(String, String?)] {
            [
                ("--backups", backups),
                ("--keyring", keyring.map(DataDirectory.resolve)),
                ("--backup-days", backupDays.map(String.init)),
            ]
        }

        func apply(to options: inout UpOptions) {
            options.backups = backups
            options.keyring = keyring.map(DataDirectory.resolve)
            options.backupDays = backupDays
        }
    }

    struct Machines: UpSection {
        @Option(
            help: ArgumentHelp(
                """
                The IPv4 address at which the region's other machines reach this one, and the first port to use: four, \
                and one per instance. Remembered. Default port: 14500.
                """,
                valueName: "address[:port]"))
        var address: MachineAddress?
        @Option(
            name: .customLong("host"),
            help: ArgumentHelp(
                """
                When creating the region, place a zone on another machine, which runs `borealis host`. On later \
                starts, update that machine's address. Repeatable. Remembered.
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
        @Flag(
            help:
                """
                Start or take over although one other machine is lost and the third has lost its metadata. Clusters \
                that were created while this machine was away are lost, and so are all commits since a backtrack or \
                upgrade in that time.
                """)
        var allowDataLoss = false
        @Option(
            help: ArgumentHelp(
                """
                How long this machine may be unresponsive before another machine of the region takes over: 5s to 10m, \
                or 0 to never take over. Remembered. Default: 20s.
                """,
                valueName: "time"))
        var takeOverAfter: TimeSpan?
        @Option(
            help: ArgumentHelp(
                """
                Make the region reachable from other machines, at an unused address range of their network, such as \
                192.168.1.224/28, or at an address of this machine. `machines` serves each writer at the addresses of \
                the region's machines, and `none` turns this off. Remembered. Default: machines if there are several, \
                otherwise none.
                """,
                valueName: "range"))
        var network: String?

        func validate() throws {
            if let takeOverAfter, takeOverAfter.seconds != 0, !(5...600).contains(takeOverAfter.seconds) {
                throw ValidationError("--take-over-after must be 0, or between 5s and 10m")
            }
            for machine in [address] + hosts.map(\.address) {
                try validatePort(machine?.firstEnginePort, "the first engine's port")
            }
        }

        var arguments: [(String, String?)] {
            let single: [(String, String?)] = [
                ("--address", address?.description),
                ("--network", network),
                ("--take-over-after", takeOverAfter.map { "\(Int($0.seconds))s" }),
            ]
            return single + hosts.map { ("--host", $0.description) }
        }

        func apply(to options: inout UpOptions) {
            options.address = address
            options.hosts = hosts
            options.takesOver = takeOver
            options.allowsDataLoss = allowDataLoss
            options.patienceSeconds = takeOverAfter.map { Int($0.seconds) }
            options.network = network
        }
    }

    struct API: UpSection {
        @Flag(inversion: .prefixedNo, help: "Serve the AWS API: `borealis env` prints how to reach it.") var api = true
        @Option(
            help: ArgumentHelp(
                "The port on 127.0.0.1 for the AWS API. Remembered. Default: 4566, or another port if that is in use.",
                valueName: "port"))
        var apiPort: Int?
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
                Where the AWS API stores its state: sqlite, or etcd://host:port[,host:port...][/name] (use https:// \
                for etcd with TLS). Fixed once the API has started. Default: sqlite.
                """,
                valueName: "place"))
        var state: String?
        @Option(
            help: ArgumentHelp(
                "CA certificates (PEM) for verifying etcd. Remembered. Default: the system trust store.",
                valueName: "file")
        )
        var stateCa: String?
        @Option(
            help: ArgumentHelp("The client certificate (PEM) for etcd. Remembered. Default: none.", valueName: "file"))
        var stateCert: String?
        @Option(help: ArgumentHelp("The private key (PEM) for --state-cert. Remembered.", valueName: "file"))
        var stateKey: String?
        @Option(
            help: ArgumentHelp(
                """
                Which AWS API calls the audit trail records: all, or changes, which omits read-only calls and SQL. \
                Denied calls are always recorded. Remembered. Default: all.
                """,
                valueName: "calls"))
        var audit: AuditedCalls?

        func validate() throws {
            try validatePort(apiPort, "--api-port", in: 1...65535)
            if let state, state != "sqlite", EtcdAddress(state) == nil {
                throw ValidationError("--state \(state) is not sqlite, etcd://host:port or https://host:port")
            }
            if let regionName, regionName.wholeMatch(of: /[a-z]{2}(-[a-z]+)+-[0-9]+/) == nil {
                throw ValidationError("--region-name \(regionName) is not a region name like eu-west-1")
            }
            guard (stateCert == nil) == (stateKey == nil) else {
                throw ValidationError("--state-cert and --state-key must be used together")
            }
        }

        var arguments: [(String, String?)] {
            [
                ("--api-port", apiPort.map(String.init)),
                ("--state", state),
                ("--state-ca", stateCa.map(DataDirectory.resolve)),
                ("--state-cert", stateCert.map(DataDirectory.resolve)),
                ("--state-key", stateKey.map(DataDirectory.resolve)),
                ("--audit", audit?.rawValue),
                ("--region-name", regionName),
            ]
        }

        func apply(to options: inout UpOptions) {
            options.api = api
            options.apiPort = apiPort
            options.regionName = regionName
            options.state = state
            options.stateFiles = ControlConfiguration.StoreFiles(
                authority: stateCa.map(DataDirectory.resolve), certificate: stateCert.map(DataDirectory.resolve),
                key: stateKey.map(DataDirectory.resolve))
            options.auditedCalls = audit
        }
    }
}

extension Layout: ExpressibleByArgument {}
extension MachineAddress: ExpressibleByArgument {}
extension HostRecord: ExpressibleByArgument {}
extension AuditedCalls: ExpressibleByArgument {}
extension EngineChoice: ExpressibleByArgument {}
