// SPDX-License-Identifier: Apache-2.0

internal import Engines
package import NetworkModel
package import StorageNode
package import VolumeDriver

/// What `borealis status --json` prints. Scripts rely on the names here; fields are added, never changed.
///
/// Optional values that the shape promises are written as null, not left out.
package struct StatusReport: Codable, Sendable {
    /// What an instance or a cluster is doing. A cluster's condition is usually its writer's.
    package enum Condition: String, Codable, Sendable {
        /// The `InstanceStatus.Phase` of the same name. An instance that should run but reports none is `starting`.
        case starting, attaching, creating, recovering, available, stopping, stopped, failed
        /// Starts when a client connects.
        case paused
        /// Clusters only: commits wait for a write quorum.
        case waiting
        /// Clusters only: starts when its master key is usable again.
        case locked
        /// Clusters only: stopping, to restart from an earlier state.
        case backtracking
        /// Clusters only: stopping, or being converted to a newer major version.
        case upgrading

        init(_ phase: InstanceStatus.Phase) {
            switch phase {
            case .starting: self = .starting
            case .attaching: self = .attaching
            case .creating: self = .creating
            case .recovering: self = .recovering
            case .available: self = .available
            case .stopping: self = .stopping
            case .stopped: self = .stopped
            case .failed: self = .failed
            }
        }

        /// The conditions of the instance that the metadata names as the writer, and of its cluster.
        package static func ofWriter(
            _ phase: InstanceStatus.Phase, runningAs part: RoleConfiguration.Part, commitsWait: Bool
        ) -> (own: Condition, cluster: Condition) {
            let own = Condition(phase)
            // A reader that has been chosen in a failover still runs as one for a moment.
            if part == .reader { return (own == .available ? .starting : own, .starting) }
            return (own, own == .available && commitsWait ? .waiting : own)
        }
    }

    package struct Cluster: Codable, Sendable {
        package var id: String
        package var engine: String
        package var status: Condition
        /// The volume durable LSN; null while it is not known.
        @NullCodable package var vdl: UInt64?
        @NullCodable package var writer: Instance?
        package var readers: [Instance]
        package var volume: String
        package var epoch: UInt32?
        /// Why it is not available, or what commits wait for.
        package var reason: String?
        package var driver: DriverStatus?
        /// The address that leads to the current writer, and the user to log in as.
        package var host: String?
        package var port: Int?
        package var superuser: String?
        /// All instances, including those that are not running.
        package var instances: [String]?
        /// The latest failover; omitted if there was none.
        package var failover: FailoverRecord?
        package var endpoints: [Endpoint]?
        /// Backup retention in days; 0 disables backups.
        package var backupDays: Int?
        /// The idle time after which the cluster pauses; omitted if it never does.
        package var pauseSeconds: Int?
        /// Whether the first writer has filled the volume. Until then the cluster has no data.
        package var isFilled: Bool?
        /// Whether its data is still on its former volume, during a backtrack or an upgrade; omitted if not.
        package var hasFormerData: Bool?
        /// The id of the global cluster that it is a member of.
        package var globalCluster: String?
        /// Whether it is being reseeded, and can be promoted with its data from before that; omitted if not.
        package var hasFallback: Bool?
        /// The error of the latest backup; omitted unless it failed.
        package var backupTrouble: String?
        /// Which objects of its backups the store has lost.
        package var backupDamage: String?
        /// The master key that seals the volume's data key; omitted for the region's own key.
        package var masterKey: String?
        /// The `DbClusterResourceId` by which its activity stream is named; nil: it has none.
        package var activityStream: String?
        /// The client addresses that the endpoints admit; omitted if unrestricted.
        package var allowed: [AddressRange]?
        /// URLs that reach the writer through any surviving machine of the region: one multi-host URL, or one URL per
        /// machine if clients accept only a single host. Omitted if unavailable.
        package var machineURLs: [String]?
        /// Why machines that are up do not serve those URLs; omitted if all do.
        package var machineTroubles: [String]?
        /// The major version of PostgreSQL; omitted for MariaDB.
        package var majorVersion: Int?
        /// The latest major version upgrade; omitted if there was none.
        package var upgrade: UpgradeRecord?
        /// When the cluster was created, in UTC: `2026-12-20 14:03:00`.
        package var created: String?
        /// Its name in the API; omitted if that is `id`.
        package var apiName: String?
        /// The names that its instances have in the API, by id, where they differ; omitted if none does.
        /// They are not in `Instance`, because a stopped or locked writer has none.
        package var instanceAPINames: [String: String]?
        /// Whether users can log in with IAM tokens; omitted if not.
        package var hasTokenLogins: Bool?

        package var label: String { ClusterChoice.label(id, apiName: apiName) }

        package func label(ofInstance id: String) -> String { ClusterChoice.label(id, apiName: instanceAPINames?[id]) }
    }

    /// A stable address that routes to a serving instance as instances come and go.
    package struct Endpoint: Codable, Sendable {
        package var id: String
        /// `writer`, `reader`, `custom-reader`, `custom-any`.
        package var kind: String
        package var host: String
        package var port: Int
        package var url: String?
        /// The address for other machines; omitted if they cannot reach the endpoint.
        package var networkHost: String?
        package var networkURL: String?
        package var isListening: Bool
        /// The numbers of connected clients and of clients waiting for an instance.
        package var connections: Int
        package var waiting: Int
        /// Connection attempts by disallowed clients since the endpoint process started.
        package var refused: Int?
        /// Why the endpoint is not listening.
        package var reason: String?

        /// Whether the endpoint process has yet to try the address.
        package var isPending: Bool { !isListening && reason == nil }
    }

    package struct Instance: Codable, Sendable {
        package var id: String
        /// The engine's first process; null while there is none.
        @NullCodable package var pid: Int32?
        /// The URL of the instance's own address.
        package var url: String
        /// A reader's distance from the writer, end to end; null while it is not known.
        @NullCodable package var lagMs: Int?
        /// In a secondary cluster, the replay position in the primary's log; omitted if the instance accepts writes.
        package var replayed: UInt64?
        package var restarts: Int?
        package var lastRecoveryMs: Int?
        /// The generation of the settings from the control plane.
        package var generation: Int?
        package var state: Condition?
        package var reason: String?
        package var az: String?
        /// Promotion tier: 0 is promoted first, 15 last.
        package var tier: Int?
        /// The instance's own loopback address, or its machine's address in a multi-machine region.
        package var host: String?
        /// The engine's port on `host`.
        package var port: Int?
        /// The instance's machine; omitted for the supervisor's machine.
        package var machine: String?
        /// The DB instance class that was asked for.
        package var `class`: String?
        /// True if the engine's last exit was unrequested; otherwise omitted.
        package var endedByItself: Bool?
        /// Whether the local cache is encrypted too, which requires file system support; omitted while not running.
        package var isCacheEncrypted: Bool?
        /// Whether the engine's account is exclusive to its cluster, which requires root; omitted while not running.
        package var hasOwnAccount: Bool?
        /// Whether the engine is configured to refuse clients without TLS.
        package var demandsTLS: Bool?
        /// The engine's `max_connections`; omitted if it is not set.
        package var maxConnections: Int?
        /// Never changes, and differs from that of an earlier instance of the same name.
        package var incarnation: String?
    }

    package struct Node: Codable, Sendable {
        package var id: String
        package var az: String
        /// The process that hosts it; null while there is none.
        @NullCodable package var pid: Int32?
        package var state: NodeStatus.State
        /// The highest SCL among its segments, of whichever volume.
        @NullCodable package var scl: UInt64?
        package var reason: String?
        package var detail: NodeStatus?
    }

    package struct Process: Codable, Sendable {
        package enum State: String, Codable, Sendable {
            /// The process exists, whether or not it answers.
            case running
            /// An injected fault keeps it down.
            case held
            /// It is down and will be started again.
            case restarting
        }

        package var role: String
        @NullCodable package var pid: Int32?
        package var state: State
        package var restarts: Int
        package var reason: String?
        package var residentBytes: UInt64?
        /// The process's machine; omitted for the supervisor's machine.
        package var machine: String?
    }

    /// Where other machines reach the region.
    package struct Network: Codable, Sendable {
        /// For example, 192.168.1.224/28.
        package var range: String
        /// What other machines cannot reach, each with a reason and a remedy.
        package var troubles: [String]
    }

    /// The status of a machine that is a host of a region.
    package struct Host: Codable, Sendable {
        package var zone: String
        /// Time since the supervisor's last command; omitted if there has been none since the host started.
        package var silentSeconds: Double?
        /// Why the host's attempt to take over the region failed; omitted if it had no reason to try.
        package var trouble: String?
    }

    package var clusters: [Cluster]
    package var nodes: [Node]
    package var processes: [Process]
    package var layout: String
    package var directory: String
    package var uptimeSeconds: Double
    /// Faults that were injected and not healed.
    package var faults: [String]
    /// Omitted if the region is reachable only from this machine.
    package var network: Network?
    /// The address of the supervisor's machine; omitted in a single-machine region.
    package var supervisor: String?
    /// Whether each machine serves cluster endpoints at its own address; omitted in a single-machine region.
    package var servesAtMachines: Bool?
    /// Why the other machines do not recognize this one's connections, with a remedy; omitted if they do.
    package var misrouting: String?
    /// Omitted on the supervisor's machine.
    package var host: Host?
    /// Why machines cannot write to their data directory, by zone; omitted if all can.
    package var failedDisks: [String: String]?
    /// Why copies of the metadata are out of date, by storage process; omitted if none is known to be.
    package var staleCopies: [String: String]?
    /// Why backups are neither expired nor checked for lost objects; omitted if they are.
    package var backupCleanupTrouble: String?
    /// Like a cluster's `backupDamage`, for the backups of deleted clusters, or from before a backtrack or an upgrade.
    package var formerBackupDamage: String?
    /// When the region's certificate authority expires, in ISO 8601; omitted until its last year.
    package var authorityExpiry: String?
    /// The clusters that do not run because of `--no-demo` or `--engine`; omitted if there are none.
    package var leftDown: [String]?
    /// Their instances.
    package var instancesLeftDown: [String]?
    /// The zones that can run no instance now; nil if there are none.
    package var downZones: [String]?
    /// The storage nodes that are known not to work; omitted if the others are a write quorum.
    package var nodesNeeded: [String]?

    /// Connection commands for local and remote clients: each cluster's endpoints, the writer's first.
    package var clientLines: [(cluster: String, lines: [String])] {
        clusters.compactMap { cluster in
            guard let url = cluster.shownURL else { return nil }
            let others = (cluster.endpoints ?? []).filter { $0.kind != "writer" }.compactMap { endpoint in
                (endpoint.networkURL ?? endpoint.url).map { "\(endpoint.id): \(ClientLine.text(for: $0))" }
            }
            let machines = (cluster.machineURLs ?? []).map { "through any machine: \(ClientLine.text(for: $0))" }
            return (cluster.label, [ClientLine.text(for: url)] + others + machines)
        }
    }

    /// The cluster that an operator means (``ClusterChoice``).
    package func cluster(typed name: String?) throws -> Cluster {
        try ClusterChoice.find(name, among: clusters, leftDown: leftDown ?? [], \.id, apiName: \.apiName)
    }

    /// Why no volume can be written or attached, if too few storage nodes work. Only for a report that is not brief.
    package var quorumObstacle: RegionError? { nodesNeeded.map(RegionError.noWriteQuorum) }

    /// Whether every cluster that is neither stopped nor locked is usable.
    package var isAvailable: Bool {
        clusters.allSatisfy { $0.isReady || $0.awaitsClients || [Condition.stopped, .locked].contains($0.status) }
    }
}

extension StatusReport.Cluster {
    /// The writer, if there is one, and the readers.
    package var members: [StatusReport.Instance] { (writer.map { [$0] } ?? []) + readers }

    /// Where clients on this machine connect, whichever instance is the writer; nil while there is none.
    package var url: String? {
        writer.map { writer in writerEndpoint?.url ?? writer.url }
    }

    /// Like `url`, but for display to users, who may be on another machine.
    package var shownURL: String? {
        url.map { url in writerEndpoint?.networkURL ?? url }
    }

    /// Whether the cluster accepts connections and is recorded as filled. Until then it has no backups or readers.
    package var isReady: Bool { status == .available && isFilled != false && writerEndpoint?.isPending != true }

    /// Whether the last attempt to start has failed. Another one follows.
    package var hasFailed: Bool { status == .failed || writer?.keepsExiting == true }

    /// What a caller that waits for `isReady` is waiting for.
    package var progress: String {
        reason ?? (status == .available && writerEndpoint?.isPending == true ? "no endpoint yet" : status.rawValue)
    }

    /// Why clients cannot use a cluster that is meant to serve them; nil if they can, or if it was stopped on request.
    package var outage: String? {
        switch status {
        case .stopped: reason
        case .available, .paused:
            writerEndpoint.flatMap { $0.isListening ? nil : $0.reason ?? "no endpoint yet" }
        default: reason ?? status.rawValue
        }
    }

    /// Whether the cluster is paused and will resume when a client connects.
    package var awaitsClients: Bool {
        status == .paused && writerEndpoint?.isListening == true
    }

    package var writerEndpoint: StatusReport.Endpoint? { endpoints?.first { $0.kind == "writer" } }

    /// Parses `name=value` by the rules of the cluster's engine.
    package func parseSetting(_ text: String) throws -> (name: String, value: String) {
        guard let kind = EngineKind(rawValue: engine) else {
            throw RegionError("unknown engine \(engine)", remedy: "use the same borealis version as the region")
        }
        return try kind.parseSetting(text)
    }
}

extension StatusReport.Instance {
    /// Whether its engine ends by itself again and again, as with a setting that only the running server checks.
    package var keepsExiting: Bool {
        state != .available && endedByItself == true && restarts ?? 0 >= InstanceStatus.exitsMax
    }
}
