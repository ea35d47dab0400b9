// SPDX-License-Identifier: Apache-2.0

package import Endpoints
package import Engines
package import Foundation
package import NetworkModel

/// A command from the control plane for a cluster or an instance. All commands are idempotent.
package struct ClusterCommand: Codable, Sendable {
    package enum Action: String, Codable, Sendable {
        /// `engine`, `majorVersion`, `port`, `superuser`, `password`, `backupDays`, `allowed`, `masterKey`, or
        /// `restore` plus any overrides; answered with the host.
        case ensureCluster
        /// `keepsBackups`
        case removeCluster
        /// For a cluster without instances. Fails until a backup covers all of its data.
        case retainBackups
        /// `volume`: deletes its backups, except what snapshots and new clusters need.
        case removeBackups
        /// `backupDays`
        case setBackupDays
        /// `apiName`: that of `instance` if there is one, or else the cluster's.
        case setAPIName
        /// `allowed`
        case setAllowed
        /// `logins`
        case setLogins
        /// `pauseSeconds`
        case setPause
        /// `backtrackSeconds`
        case setBacktrack
        /// `backtrack`: rewinds the cluster to an earlier time; answered with its new volume and that time.
        case backtrack
        /// `majorVersion`, `requestID`: begins a major version upgrade.
        case upgrade
        /// `global`: the cluster's new role in a global cluster.
        case setGlobalPart
        /// Answered with `source`: how other regions replicate from it.
        case describeSource
        /// `snapshot`: snapshots the cluster's current state.
        case ensureSnapshot
        /// `snapshot`, `masterKey`: creates a snapshot from the existing backup that `restore` names.
        case copySnapshot
        /// `snapshot`
        case removeSnapshot
        /// `password`: records a password that is already set in the engine.
        case setPassword
        /// `instance`, `isRunning`, `generation`, `settings`, `zone`, `tier`, `memoryBytes`, `instanceClass`. A
        /// cluster's first instance is its writer, later ones are readers.
        case ensureInstance
        /// `instance`, `awaitsActivity`
        case removeInstance
        /// `instance`: endpoints stop routing new clients to it, pending its removal.
        case retireInstance
        /// `instance`, `settings`, `replaced`, `tier`: for the running engine and its next start. Resumes no cluster.
        case configureInstance
        /// `instance` (nil: the best that is not `avoided`), `reason`: promotes a reader; answered with the new writer.
        case failover
        /// `endpoint`; answered with its host.
        case ensureEndpoint
        /// `endpoint`: only its name counts.
        case removeEndpoint
        /// `proxy`, `port`; answered with an unused host address.
        case proxyHost
        /// `proxy`, `port`; answered with the proxy's stable network address, if any.
        case networkHost
        /// `proxy`: frees the proxy's network address.
        case releaseNetworkHost
        /// `proxy`; answered with whether it listens.
        case ensureProxy
        /// `proxy`: only its name counts.
        case removeProxy
    }

    package var action: Action
    package var cluster: String?
    /// A name in the API. Nil if that is the id.
    package var apiName: String?
    package var instance: String?
    package var engine: EngineKind?
    /// As in `InstalledEngine`. Nil means the default.
    package var majorVersion: Int?
    /// An idempotency key.
    package var requestID: String?
    package var port: Int?
    package var superuser: String?
    package var password: String?
    /// The key that seals a volume's data key. Nil means the source's key, or else the region's own.
    package var masterKey: String?
    /// The data source of a cluster or snapshot. Nil for a new database.
    package var restore: RestoreRequest?
    /// Backup retention in days.
    package var backupDays: Int?
    /// The client addresses that the endpoints admit, according to the cluster's security groups. Nil admits all.
    package var allowed: [AddressRange]?
    /// The settings for IAM token logins. Nil disables them.
    package var logins: TokenLogins?
    /// The idle time after which the cluster pauses; 0 means never.
    package var pauseSeconds: Int?
    /// The backtrack window; 0 means as far back as the storage nodes have history.
    package var backtrackSeconds: Int?
    package var backtrack: BacktrackRequest?
    /// Whether a removed cluster's backups, including a final complete one, are kept for the retention period.
    package var keepsBackups: Bool?
    /// The volume of a removed cluster.
    package var volume: String?
    /// The snapshot's name.
    package var snapshot: String?
    package var isRunning: Bool?
    /// Numbers an instance's starts. Only the API sends it, and does so with every `ensureInstance`.
    package var generation: Int?
    /// If true, `ensureInstance` only changes an instance, and creates none.
    package var mustExist: Bool?
    /// If true, `ensureCluster` and `ensureInstance` refuse a name that is taken, perhaps by a concurrent command.
    package var mustBeNew: Bool?
    /// Refuses a failover if the master key would keep the former writer from restarting as a reader.
    package var mustKeepWriter: Bool?
    /// If true, `removeInstance` keeps the stopped instance until its activity has been fetched.
    package var awaitsActivity: Bool?
    package var settings: [String: String]?
    /// Settings of a new cluster as typed, `name=value`, because the sender may not know its engine.
    package var assignments: [String]?
    /// The names of the settings that `configureInstance` drops before it adds `settings`. If nil, it drops all.
    package var replaced: Set<String>?
    /// The letter of an instance's availability zone. If nil, it is unchanged, or chosen at creation.
    package var zone: String?
    /// Where to create the instance instead if `zone` is down, best first.
    package var fallbackZones: [String]?
    /// The promotion tier, 0 to 15. If nil, it is unchanged, or 1 at creation.
    package var tier: Int?
    /// The instance class's memory, which breaks promotion ties. If nil, it is unchanged, or 0 at creation.
    package var memoryBytes: Int?
    package var instanceClass: String?
    /// Readers that a failover must not choose.
    package var avoided: Set<String>?
    /// A human-readable reason, for the log and the status.
    package var reason: String?
    package var endpoint: EndpointCommand?
    package var proxy: ProxyCommand?
    package var global: GlobalPart?

    /// Whether this is an `ensureInstance` from the API rather than from the command line.
    var ensuresInstanceForAPI: Bool { generation != nil }

    package init(_ action: Action, cluster: String? = nil, instance: String? = nil) {
        self.action = action
        self.cluster = cluster
        self.instance = instance
    }
}

/// A backtrack request.
package struct BacktrackRequest: Codable, Sendable {
    /// Uniquely identifies the request.
    package var id: String
    /// The target time in seconds since 1970. Nil undoes the last backtrack.
    package var time: Double?

    package init(id: String, time: Double?) {
        self.id = id
        self.time = time
    }
}

/// The desired state of a custom endpoint.
package struct EndpointCommand: Codable, Sendable {
    /// Unique in the region.
    package var name: String
    package var cluster: String
    package var kind: EndpointTopology.Kind
    /// The member instances. Nil means all except `excluded`.
    package var members: [String]?
    package var excluded: [String]

    package init(
        name: String, cluster: String, kind: EndpointTopology.Kind, members: [String]? = nil, excluded: [String] = []
    ) {
        self.name = name
        self.cluster = cluster
        self.kind = kind
        self.members = members
        self.excluded = excluded
    }
}

/// The desired state of a DB proxy.
package struct ProxyCommand: Codable, Sendable {
    package struct Target: Codable, Sendable, Equatable {
        package var host: String
        package var port: Int

        package init(host: String, port: Int) {
            self.host = host
            self.port = port
        }
    }

    /// Unique in the region.
    package var name: String
    /// Its configuration in JSON, without certificates and targets.
    package var configuration = Data()
    package var hosts: [String] = []
    package var targets: [Target] = []

    package init(name: String) { self.name = name }
}

/// A volume key, and optionally an instance, to add to a running process.
package struct Adoption: Codable, Sendable {
    package var key: RoleConfiguration.Key
    package var instance: RoleConfiguration.Instance?
    /// True if the sender may have a successor, else nil. A fenced writer then goes on waiting for its verdict.
    var isProvisional: Bool?

    /// A later adoption with the same subject supersedes this one.
    var subject: String { instance.map { "instance \($0.id)" } ?? "volume \(key.volume)" }
}

/// How a process should stop an instance.
package struct Release: Codable, Sendable {
    /// The engine's shutdown timeout in milliseconds. 0 kills it, and nil uses the default.
    package var milliseconds: Int?
    /// Applies only if the instance has this role, since the command may arrive after a role change. Nil matches any
    /// role.
    package var part: RoleConfiguration.Part?
}
