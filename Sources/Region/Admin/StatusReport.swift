// SPDX-License-Identifier: Apache-2.0

internal import Engines
package import NetworkModel
package import StorageNode
package import VolumeDriver

/// What `borealis status --json` prints. Scripts rely on the names here; fields are added, never changed.
///
/// Optional values that the shape promises are written as null, not left out.
package struct StatusReport: Codable, Sendable {
    package struct Cluster: Codable, Sendable {
        package var id: String
        package var engine: String
        /// `available`, `starting`, `attaching`, `creating`, `recovering`, `waiting` (no write quorum), `stopping`, `failed`, `locked` (it
        /// starts when its master key can be used again), `paused` (it starts when somebody connects), `backtracking` (it stops, to
        /// start as it was earlier).
        package var status: String
        /// The volume durable LSN; null while it is not known.
        @NullCodable package var vdl: UInt64?
        @NullCodable package var writer: Instance?
        package var readers: [Instance]
        package var volume: String
        package var epoch: UInt32?
        /// Why it is not available, or what commits wait for.
        package var reason: String?
        package var driver: DriverStatus?
        /// Where the writer is reached, whichever instance that is, and as whom one logs in.
        package var host: String?
        package var port: Int?
        package var superuser: String?
        /// All of its instances, also those that do not run.
        package var instances: [String]?
        /// The newest change of its writer; left out if there was none.
        package var failover: Failover?
        package var endpoints: [Endpoint]?
        /// For how many days its backups are kept; 0: there are none.
        package var backupDays: Int?
        /// For how long nobody has used it when it is paused; left out if it never is.
        package var pauseSeconds: Int?
        /// Whether its volume has been filled: until its first writer has done that, there are no data.
        package var isFilled: Bool?
        /// Why its newest backup has failed; left out if it has not.
        package var backupTrouble: String?
        /// What its volume's data key is sealed under; left out if that is the region's own.
        package var masterKey: String?
        /// The `DbClusterResourceId` by which its activity stream is named; nil: it has none.
        package var activityStream: String?
        /// The clients that its endpoints let in; left out if that is everybody.
        package var allowed: [AddressRange]?
        /// Where the writer is reached through any of the region's machines, whichever are left: an address for all of them, or where
        /// clients take only one, an address each. Left out if that cannot be.
        package var machineURLs: [String]?
    }

    package struct Failover: Codable, Sendable {
        /// 1 is the first of the cluster's life.
        package var number: Int
        package var from: String
        package var to: String
        package var reason: String
        /// Whether somebody asked for it.
        package var isPlanned: Bool
        /// Whether the new writer has accepted connections since.
        package var isComplete: Bool
        /// From the decision to the first accepted connection; left out until then.
        package var milliseconds: Int?
    }

    /// An address that leads to whichever instance serves: it stays while instances come and go.
    package struct Endpoint: Codable, Sendable {
        package var id: String
        /// `writer`, `reader`, `custom-reader`, `custom-any`.
        package var kind: String
        package var host: String
        package var port: Int
        package var url: String?
        /// The same for other machines; left out if they do not reach it.
        package var networkHost: String?
        package var networkURL: String?
        package var isListening: Bool
        /// Clients that are connected, and that wait for an instance.
        package var connections: Int
        package var waiting: Int
        /// Clients that may not connect, and have tried since the endpoints' process began.
        package var refused: Int?
        /// Why it does not listen.
        package var reason: String?
    }

    package struct Instance: Codable, Sendable {
        package var id: String
        /// The engine's first process; null while there is none.
        @NullCodable package var pid: Int32?
        /// At its own address.
        package var url: String
        /// A reader's distance from the writer, end to end; null while it is not known.
        @NullCodable package var lagMs: Int?
        /// In a secondary cluster: how far the primary one's log is replayed; left out if it takes writes.
        package var replayed: UInt64?
        package var restarts: Int?
        package var lastRecoveryMs: Int?
        /// Of the settings that the control plane gave it.
        package var generation: Int?
        /// What it does: `available`, `starting`, `attaching`, `creating`, `recovering`, `stopping`, `stopped`, `failed`,
        /// `paused`.
        package var state: String?
        package var reason: String?
        package var az: String?
        /// Promotion tier: 0 is promoted first, 15 last.
        package var tier: Int?
        /// Its own loopback address; in a region of several machines that of its machine.
        package var host: String?
        /// Where its engine listens there.
        package var port: Int?
        /// The machine that it is on; left out if that is the supervisor's.
        package var machine: String?
        /// The DB instance class that was asked for.
        package var `class`: String?
        /// Whether nobody asked for its engine's newest end; left out when somebody did, and before the first.
        package var endedByItself: Bool?
        /// Whether its local copy of the volume is encrypted as well, which takes a file system that can; left out while it does not run.
        package var isCacheEncrypted: Bool?
        /// Whether its engine runs under an account that no other cluster's has, which takes root; left out while it does not run.
        package var hasOwnAccount: Bool?
        /// Whether its settings have the engine refuse clients without TLS.
        package var demandsTLS: Bool?
    }

    package struct Node: Codable, Sendable {
        package var id: String
        package var az: String
        /// The process that hosts it; null while there is none.
        @NullCodable package var pid: Int32?
        /// `up`, `down`, `full` or `failed`.
        package var state: String
        @NullCodable package var scl: UInt64?
        package var reason: String?
        package var detail: NodeStatus?
    }

    package struct Process: Codable, Sendable {
        package var role: String
        @NullCodable package var pid: Int32?
        package var state: String
        package var restarts: Int
        package var reason: String?
        package var residentBytes: UInt64?
        /// The machine that it is on; left out if that is the supervisor's.
        package var machine: String?
    }

    /// Where other machines reach the region.
    package struct Network: Codable, Sendable {
        /// As 192.168.1.224/28.
        package var range: String
        /// What is not reached from there, each with the reason and what to do.
        package var troubles: [String]
    }

    /// What a machine says that is a host of a region.
    package struct Host: Codable, Sendable {
        package var zone: String
        /// Since the supervisor gave it an order; left out if none has since the host began.
        package var silentSeconds: Double?
        /// Why it has not taken the region over when it tried; left out if it had no reason to.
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
    /// Left out if only this machine reaches it.
    package var network: Network?
    /// The address of the machine that has the region; left out if there is only one.
    package var supervisor: String?
    /// Left out where the region's supervisor runs.
    package var host: Host?

    /// Where clients connect, wherever they are: the endpoints of each cluster, the writer's first.
    package var clientLines: [(cluster: String, lines: [String])] {
        clusters.compactMap { cluster in
            guard let url = cluster.shownURL else { return nil }
            let others = (cluster.endpoints ?? []).filter { $0.kind != "writer" }.compactMap { endpoint in
                (endpoint.networkURL ?? endpoint.url).map { "\(endpoint.id): \(ClientLine.text(for: $0))" }
            }
            let machines = (cluster.machineURLs ?? []).map { "through any machine: \(ClientLine.text(for: $0))" }
            return (cluster.id, [ClientLine.text(for: url)] + others + machines)
        }
    }

    /// Whether every cluster that should run and may can be used.
    package var isAvailable: Bool {
        clusters.allSatisfy { $0.isReady || $0.awaitsClients || ["stopped", "locked"].contains($0.status) }
    }
}

extension StatusReport.Cluster {
    /// The writer, if there is one, and the readers.
    package var members: [StatusReport.Instance] { (writer.map { [$0] } ?? []) + readers }

    /// Where clients on this machine connect, whichever instance is the writer; nil while there is none.
    package var url: String? {
        writer.map { writer in endpoints?.first { $0.kind == "writer" }?.url ?? writer.url }
    }

    /// The same for people, who may be elsewhere.
    package var shownURL: String? {
        url.map { url in endpoints?.first { $0.kind == "writer" }?.networkURL ?? url }
    }

    /// Whether it accepts connections, and the region has noted that it is filled: before that it has no backups and no readers.
    package var isReady: Bool { status == "available" && isFilled != false }

    /// Whether it is paused, and whoever connects has it resumed.
    package var awaitsClients: Bool {
        status == "paused" && endpoints?.contains { $0.kind == "writer" && $0.isListening } == true
    }

    /// Reads `name=value` as its engine takes it.
    package func parseSetting(_ text: String) throws -> (name: String, value: String) {
        guard let kind = EngineKind(rawValue: engine) else {
            throw RegionError("the engine \(engine) is not known", remedy: "use the borealis that runs the region")
        }
        return try kind.parseSetting(text)
    }
}
