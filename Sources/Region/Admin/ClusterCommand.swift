// SPDX-License-Identifier: Apache-2.0

package import Endpoints
package import Engines
package import Foundation
package import NetworkModel

/// What the control plane or the command line asks the supervisor to do with a cluster, or with what belongs to one.
/// All commands are idempotent.
package enum ClusterCommand: Codable, Sendable {
    /// Answered with the `host` of the cluster's writer endpoint.
    case ensureCluster(ClusterRequest)
    /// - Parameter keepsBackups: whether its backups, including a final complete one, stay for the retention period
    case removeCluster(cluster: String, keepsBackups: Bool?)
    /// - Parameter apiName: nil if that is the id
    case setAPIName(cluster: String, apiName: String?)
    /// - Parameter allowed: the client addresses that the endpoints admit; nil admits all
    case setAllowed(cluster: String, allowed: [AddressRange]?)
    /// - Parameter logins: nil disables IAM token logins
    case setLogins(cluster: String, logins: TokenLogins?)
    /// Sets a password in a MariaDB writer whose current one is unknown, without recording it.
    case resetPassword(instance: String, password: String)
    /// Records a password that is already set in the engine.
    case setPassword(cluster: String, password: String)
    /// - Parameter pauseSeconds: the idle time after which the cluster pauses; 0 means never
    case setPause(cluster: String, pauseSeconds: Int)
    /// Answered with the new writer's name in `instance`.
    case failover(FailoverRequest)
    /// Begins a major version upgrade. `id` is an idempotency key.
    case upgrade(cluster: String, majorVersion: Int, id: String)
    case setGlobalPart(cluster: String, global: GlobalPart)
    /// Answered with `source`: how other regions replicate from the cluster.
    case describeSource(cluster: String)

    /// A cluster's first instance is its writer, later ones are readers.
    case ensureInstance(InstanceRequest)
    /// Changes the running engine and its next start, but resumes no cluster.
    ///
    /// - Parameter replaced: the names of the settings to drop before `settings` are added; nil drops all
    case configureInstance(instance: String, settings: [String: String], replaced: Set<String>?)
    case setTier(instance: String, tier: Int)
    /// - Parameter apiName: nil if that is the id
    case setInstanceAPIName(instance: String, apiName: String?)
    /// Endpoints stop routing new clients to the instance, pending its removal.
    case retireInstance(instance: String)
    /// - Parameter awaitsActivity: whether the stopped instance is kept until its activity has been fetched
    case removeInstance(instance: String, awaitsActivity: Bool?)

    case setBackupDays(cluster: String, days: Int)
    /// For a cluster without instances. Fails until a backup covers all of its data.
    case retainBackups(cluster: String)
    /// Deletes the backups of a removed cluster, except what snapshots and new clusters need.
    case removeBackups(volume: String)
    /// Snapshots the cluster's current state.
    case ensureSnapshot(snapshot: String, cluster: String)
    /// Creates a snapshot from an existing backup.
    ///
    /// - Parameter masterKey: nil means the source's key
    case copySnapshot(snapshot: String, source: RestoreRequest, masterKey: String?)
    case removeSnapshot(snapshot: String)
    /// - Parameter seconds: the window; 0 means as far back as the storage nodes have history
    case setBacktrack(cluster: String, seconds: Int)
    /// Rewinds the cluster to an earlier time. Answered with `backtrack`.
    case backtrack(cluster: String, request: BacktrackRequest)

    /// Answered with its `host`.
    case ensureEndpoint(EndpointCommand)
    case removeEndpoint(name: String)
    /// Answered with an unused `host`.
    case proxyHost(proxy: String, port: Int)
    /// Answered with the proxy's stable network address in `host`, if it has one.
    case networkHost(proxy: String, port: Int)
    case releaseNetworkHost(proxy: String)
    /// Answered with `isListening`.
    case ensureProxy(ProxyCommand)
    case removeProxy(proxy: String)
}

/// A cluster to create. One that has a source takes whatever is nil from there.
package struct ClusterRequest: Codable, Sendable {
    package var cluster: String
    /// The source of its data. Nil for a new database.
    package var restore: RestoreRequest?
    package var engine: EngineKind?
    /// As in `InstalledEngine`. Nil means the default.
    package var majorVersion: Int?
    package var port: Int?
    package var superuser: String?
    package var password: String?
    /// The key that seals the volume's data key. Nil means the source's key, or else the region's own.
    package var masterKey: String?
    /// Backup retention in days.
    package var backupDays: Int?
    /// The client addresses that the endpoints admit, according to the cluster's security groups. Nil admits all.
    package var allowed: [AddressRange]?
    /// Settings as typed, `name=value`, because the sender may not know the engine.
    package var assignments: [String]?
    /// Names of the source's settings to leave out, as typed.
    package var omitted: [String]?
    /// If true, a name that is taken is refused, and the cluster admits its source's clients: the command line
    /// knows no security groups, and the control plane may not be there to apply the default one.
    package var isFromCommandLine: Bool?

    package init(_ cluster: String) { self.cluster = cluster }
}

/// The desired state of an instance. Whatever is nil stays unchanged.
package struct InstanceRequest: Codable, Sendable {
    package var instance: String
    package var cluster: String
    /// Nil means true.
    package var isRunning: Bool?
    /// Numbers the instance's starts. Only the API sends it, and always does.
    package var generation: Int?
    /// If true, no instance is created.
    package var mustExist: Bool?
    /// If true, a name that is taken, perhaps by a concurrent command, is refused.
    package var mustBeNew: Bool?
    package var settings: [String: String]?
    /// The letter of a new instance's availability zone. If nil, one is chosen.
    package var zone: String?
    /// Where to create the instance instead if `zone` is down, best first.
    package var fallbackZones: [String]?
    /// The promotion tier, 0 to 15. A new instance's default is 1.
    package var tier: Int?
    package var instanceClass: String?
    /// The instance class's memory, which breaks promotion ties.
    package var memoryBytes: Int?

    var isFromAPI: Bool { generation != nil }

    package init(_ instance: String, of cluster: String) {
        self.instance = instance
        self.cluster = cluster
    }
}

/// A request to promote a reader.
package struct FailoverRequest: Codable, Sendable {
    package var cluster: String
    /// The reader to promote. Nil means the best that is not `avoided`.
    package var instance: String?
    package var avoided: Set<String>?
    /// For the log and the status.
    package var reason: String
    /// If true, it is refused if the master key would keep the former writer from restarting as a reader. The
    /// API, which repeats its requests, gets no patience with a reader that has missed the storage nodes' return.
    package var isFromCommandLine: Bool?

    package init(of cluster: String, to instance: String? = nil, reason: String) {
        self.cluster = cluster
        self.instance = instance
        self.reason = reason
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
