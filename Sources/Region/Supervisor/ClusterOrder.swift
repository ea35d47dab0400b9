// SPDX-License-Identifier: Apache-2.0

package import Endpoints
package import Engines
package import Foundation
package import NetworkModel

/// What the control plane wants of a cluster or an instance. Every order can be repeated with the same effect.
package struct ClusterOrder: Codable, Sendable {
    package enum Action: String, Codable, Sendable {
        /// `engine`, `port`, `superuser`, `password`, `backupDays`, `allowed`, `masterKey`, or `restore` and what is to
        /// differ; answered with the host.
        case ensureCluster
        /// `keepsBackups`
        case removeCluster
        /// Of a cluster whose instances are gone: refused until there is a backup of all that it has.
        case retainBackups
        /// `volume`: its backups go, but for what snapshots and new clusters need.
        case removeBackups
        /// `backupDays`
        case setBackupDays
        /// `allowed`
        case setAllowed
        /// `logins`
        case setLogins
        /// `pauseSeconds`
        case setPause
        /// `backtrackSeconds`
        case setBacktrack
        /// `backtrack`: takes the cluster back to an earlier moment; answered with what it has then.
        case backtrack
        /// `global`: what it is in a global cluster from now on.
        case setGlobalPart
        /// Answered with `source`: how other regions replicate from it.
        case describeSource
        /// `snapshot`: of what the cluster has now.
        case ensureSnapshot
        /// `snapshot`, `masterKey`: of what there is already, as `restore` says.
        case copySnapshot
        /// `snapshot`
        case removeSnapshot
        /// `password`: the engine has it already.
        case setPassword
        /// `instance`, `isRunning`, `generation`, `settings`, `zone`, `tier`, `memoryBytes`, `instanceClass`. A cluster's first instance is
        /// its writer, later ones are readers.
        case ensureInstance
        /// `instance`
        case removeInstance
        /// `instance`: endpoints lead nobody new to it any more, until it is removed.
        case retireInstance
        /// `instance`, `settings`: for the running engine and its next start.
        case configureInstance
        /// `instance` (nil: the best reader), `reason`: makes a reader the writer; answered with the new writer.
        case failover
        /// `endpoint`; answered with its host.
        case ensureEndpoint
        /// `endpoint`: only its name counts.
        case removeEndpoint
        /// `proxy`, `port`; answered with a host that is nobody else's.
        case proxyHost
        /// `proxy`, `port`; answered with its address of the network, if there is one: the same each time.
        case networkHost
        /// `proxy`: that address is another's from now on.
        case releaseNetworkHost
        /// `proxy`; answered with whether it listens.
        case ensureProxy
        /// `proxy`: only its name counts.
        case removeProxy
    }

    package var action: Action
    package var cluster: String?
    package var instance: String?
    package var engine: EngineKind?
    package var port: Int?
    package var superuser: String?
    package var password: String?
    /// What a volume's data key is sealed under; nil: as where its data come from, or else the region's own.
    package var masterKey: String?
    /// Where a cluster's data come from, or a snapshot's; nil: it is a new database.
    package var restore: RestoreWish?
    /// For how many days its backups are kept.
    package var backupDays: Int?
    /// The clients that its endpoints let in, as its security groups say; nil: everybody.
    package var allowed: [AddressRange]?
    /// Who logs in at its engines with IAM tokens; nil: nobody.
    package var logins: TokenLogins?
    /// For how long nobody has used it when it is paused; 0: never.
    package var pauseSeconds: Int?
    /// For how long it is to be able to go back to every moment; 0: as long as the storage nodes know them.
    package var backtrackSeconds: Int?
    package var backtrack: BacktrackWish?
    /// Whether they are kept for so long when it is gone, the last one with all that it has.
    package var keepsBackups: Bool?
    /// That of a cluster that was removed.
    package var volume: String?
    /// A name.
    package var snapshot: String?
    package var isRunning: Bool?
    package var generation: Int?
    package var settings: [String: String]?
    /// The letter of an instance's availability zone; nil: as it is, or chosen when it is made.
    package var zone: String?
    /// Its promotion tier, 0 to 15; nil: as it is, or 1.
    package var tier: Int?
    /// Of its class, for ties; nil: as it is, or 0.
    package var memoryBytes: Int?
    package var instanceClass: String?
    /// Why, in words for the log and the status.
    package var reason: String?
    package var endpoint: EndpointOrder?
    package var proxy: ProxyOrder?
    package var global: GlobalPart?

    package init(_ action: Action, cluster: String? = nil, instance: String? = nil) {
        self.action = action
        self.cluster = cluster
        self.instance = instance
    }
}

/// Where a cluster is to go back to.
package struct BacktrackWish: Codable, Sendable {
    /// Tells it from every other wish.
    package var id: String
    /// Seconds since 1970; nil: what it was before it went back the last time.
    package var time: Double?

    package init(id: String, time: Double?) {
        self.id = id
        self.time = time
    }
}

/// A custom endpoint as the control plane wants it.
package struct EndpointOrder: Codable, Sendable {
    /// Unique in the region.
    package var name: String
    package var cluster: String
    package var kind: EndpointTopology.Kind
    /// Instances that it has; nil is all but `excluded`.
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

/// A DB proxy as the control plane wants it.
package struct ProxyOrder: Codable, Sendable {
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

/// What a process takes on while it runs.
package struct Adoption: Codable, Sendable {
    package var key: RoleConfiguration.Key
    package var instance: RoleConfiguration.Instance?

    /// What it is about: a later one of the same subject takes its place.
    var subject: String { instance.map { "instance \($0.id)" } ?? "volume \(key.volume)" }
}

/// How a process is to be without an instance.
package struct Release: Codable, Sendable {
    /// How long its engine may take to shut down, milliseconds; 0 kills it; nil is as long as it usually takes.
    package var milliseconds: Int?
    /// Only if it has this part: the order may come after the one that gives it another. Nil: whatever it is.
    package var part: RoleConfiguration.Part?
}
