// SPDX-License-Identifier: Apache-2.0

package import Engines
package import Foundation
package import NetworkModel

/// What the control plane asks of whoever runs volumes and engines.
///
/// Every call can be repeated with the same effect, returns before what it starts has ended, and throws when it could not
/// be handed over; what has become of it is seen by `observe`.
package protocol DataPlane: KeyPlane {
    func observe() async throws -> [ObservedCluster]
    /// In Prometheus' text format.
    func metrics() async throws -> String
    /// What can be said in numbers of clusters, instances and proxies, now.
    func measure() async throws -> [MetricReading]
    /// Makes a cluster's volume known. Gives the address at which its writer is reached, now and after any failover.
    ///
    /// With an origin it may take long: until there is a backup that has what is wanted, or all storage nodes are
    /// there, which a clone needs.
    func ensureCluster(_ wish: ClusterWish) async throws -> String
    /// Sees that there is a backup of all that a cluster without instances has; throws until there is.
    ///
    /// - Returns: what can be restored; nil if that is not known
    func retainBackups(of cluster: String) async throws -> RestoreWindow?
    /// Forgets a cluster that has no instance any more; its backups go with it, or when their time is over.
    func removeCluster(_ id: String, keepsBackups: Bool) async throws
    /// Has the backups that a removed cluster has left go before their time is over, but for what snapshots and new
    /// clusters need.
    ///
    /// - Parameter volume: as in `RestoreWindow`
    func removeBackups(of volume: String) async throws
    func setBackupDays(_ days: Int, of cluster: String) async throws
    /// Has a cluster's endpoints let these clients in, and no others any more; nil: everybody. Who is connected stays.
    func setAllowed(_ allowed: [AddressRange]?, of cluster: String) async throws
    /// Has a cluster's engines let these in with IAM tokens, and no others any more; nil: nobody.
    func setLogins(_ logins: TokenLogins?, of cluster: String) async throws
    /// Has a cluster paused once nobody has used it for so long, and resumed for whoever connects.
    ///
    /// - Parameter seconds: 0: it is not paused any more
    func setPause(after seconds: Int, of cluster: String) async throws
    /// Has what is needed kept so that a cluster can go back to every moment for so long.
    ///
    /// - Parameter seconds: 0: nobody wants that
    func setBacktrack(window seconds: Int, of cluster: String) async throws
    /// Takes a cluster back to what it was at a moment, in place. It may take as long as the copy of a backup until that
    /// has begun, and this returns.
    ///
    /// - Parameter id: whoever calls again with the same one gets it once
    /// - Returns: what `ObservedCluster.volume` is then
    /// - Throws: `BacktrackRefusal` if it cannot be
    func backtrack(_ cluster: String, to moment: Date, id: String) async throws -> String
    /// Gives a cluster its part in a global cluster; with a source it is to have that one's data.
    func setGlobalPart(_ part: GlobalPart, of cluster: String) async throws
    /// How other regions replicate from a cluster.
    func globalSource(of cluster: String) async throws -> GlobalSource
    /// A cluster's files as a tar archive, of a moment from which another region's can replicate. They are read as they are asked for.
    func volume(of cluster: String) async throws -> AsyncThrowingStream<[UInt8], any Error>
    /// What can be restored, as far as that is known without a question to the object store.
    func backups() async throws -> ObservedBackups
    /// Has a snapshot made of what a cluster has now, unless there is one of that name.
    func ensureSnapshot(_ name: String, of cluster: String) async throws
    /// Makes a snapshot of what there is already: another one, or a moment of a cluster.
    ///
    /// - Parameter masterKey: under which it can be restored; nil: that of its origin
    func copySnapshot(_ origin: ClusterOrigin, to name: String, under masterKey: String?) async throws
    func removeSnapshot(_ name: String) async throws
    /// A paused cluster is resumed for an instance that is to run.
    func ensureInstance(_ wish: InstanceWish) async throws
    /// What clients of an instance did, the oldest first; none: there is nothing new.
    ///
    /// - Parameter done: the names of batches that are elsewhere by now, and go
    func activity(of instance: String, without done: [String]) async throws -> [ActivityBatch]
    /// Throws if the instance has no process, or that does not answer within seconds.
    func inspect(_ instance: String, _ question: InstanceQuestion) async throws -> InstanceFacts
    /// Has endpoints lead nobody new to a reader that is about to be removed.
    func retireInstance(_ id: String) async throws
    func removeInstance(_ id: String) async throws
    /// Gives a running engine other settings, without a restart, and the next start the same.
    func configureInstance(_ id: String, settings: [String: String]) async throws
    /// Notes a master password that the engine has taken already.
    func setPassword(_ password: String, of cluster: String) async throws
    /// Makes a reader the writer: `target`, or nil for the one that an unplanned failover would take. With `target` being
    /// the writer already it does nothing. Refused, with the reason, when there is no reader that could be it.
    ///
    /// The data plane fails over by itself when the writer is lost, whether or not the control plane runs.
    func failover(cluster: String, to target: String?, reason: String) async throws
    /// Makes a custom endpoint, or changes one, and gives its address.
    func ensureEndpoint(_ wish: EndpointWish) async throws -> String
    func removeEndpoint(_ id: String) async throws
    /// An address for a proxy's endpoint, which is nobody else's.
    func proxyHost(_ id: String, port: Int) async throws -> String
    /// The address at which other machines reach a proxy's endpoint: the same one each time; nil: they do not. Where the proxy runs it
    /// listens there as well.
    func networkHost(ofProxy id: String, port: Int) async throws -> String?
    /// The endpoint is gone, and its address another's from now on.
    func releaseNetworkHost(ofProxy id: String) async throws
    /// Has a proxy run so; says whether it listens. Other targets reach a running one without a restart.
    func ensureProxy(_ wish: ProxyWish) async throws -> Bool
    func removeProxy(_ id: String) async throws
}

/// A custom endpoint.
package struct EndpointWish: Sendable {
    package var id: String
    package var cluster: String
    package var kind: ClusterEndpointRecord.Kind
    /// Instances that it has; nil is all but `excluded`.
    package var members: [String]?
    package var excluded: [String]
}

package struct ClusterWish: Sendable {
    package var id: String
    package var engine: EngineKind
    package var port: Int
    package var masterUsername: String
    /// Nil: that of its origin.
    package var password: String?
    /// For how many days its backups are kept.
    package var backupDays: Int
    /// The clients that its endpoints let in from the start; nil: everybody.
    package var allowed: [AddressRange]?
    /// What its volume's data key is sealed under; nil: that of its origin, or else the region's own.
    package var masterKey: String?
    /// Nil: it is a new database.
    package var origin: ClusterOrigin?
}

/// Where the data of a new cluster come from, and with them its master user; or what a snapshot is a copy of.
package enum ClusterOrigin: Codable, Equatable, Sendable {
    case snapshot(String)
    /// Those of a cluster, or of a volume whose cluster may be gone; without a moment it is as it is now.
    case backups(of: String, at: Date?)
    /// What a cluster has now, which the two share from then on.
    case clone(of: String)
}

package struct InstanceWish: Sendable {
    package var id: String
    package var cluster: String
    package var isRunning: Bool
    /// An engine of an older one is restarted.
    package var generation: Int
    /// Nil: as they are.
    package var settings: [String: String]?
    /// The letter of its availability zone, `a` to `c`; nil: the data plane chooses when it is made. Fixed from then on.
    package var zone: String?
    /// 0 is promoted first, 15 last.
    package var promotionTier = 1
    /// Of its class: the larger one is promoted among those of a tier. 0 is not known.
    package var memoryBytes = 0
    /// Nil: as it is.
    package var instanceClass: String?
}

/// A cluster's first instance is its writer, all later ones are readers, until a failover changes that.
package struct ObservedCluster: Sendable {
    package struct Instance: Sendable {
        package enum Role: String, Sendable { case writer, reader }

        package var id: String
        package var generation: Int
        package var isAvailable: Bool
        /// With the master password, at the instance's own address.
        package var url: String
        /// PostgreSQL: where it lets the master user in without one, if it is on this machine.
        package var socketDirectory: String?
        package var reason: String?
        /// That it has by the metadata; a process may still be on its way there.
        package var role = Role.writer
        /// Its address. In a region of one machine it has one of its own, which it keeps for life.
        package var host = ""
        /// Where its engine listens there; nil: on the cluster's port.
        package var port: Int?
        package var zone = ""
        package var promotionTier = 1
        /// A reader's distance from the writer, milliseconds, end to end; nil while it is not known.
        package var lagMilliseconds: Int?
        /// In a secondary cluster: how far it has replayed the primary one's log; nil: it takes writes.
        package var replayed: UInt64?
        /// The DB instance class that somebody asked for.
        package var instanceClass: String?
        /// The engine's first process; nil while it has none.
        package var enginePID: Int32?
        /// What it does: the phases of `borealis status`, such as `attaching`, `available`, `stopped`.
        package var phase = ""
        /// Whether it has no engine because nobody uses it; who connects is served all the same.
        package var isPaused: Bool { phase == "paused" }
        /// Whether nobody asked for its engine's newest end.
        package var endedByItself = false
        /// Whether its local copy of the volume is encrypted; nil while it does not run.
        package var isCacheEncrypted: Bool?
        /// Whether its engine's account on the machine is its cluster's alone; nil while it does not run.
        package var hasOwnAccount: Bool?
        /// Whether its engine refuses clients without TLS.
        package var demandsTLS = false

        package init(id: String, generation: Int, isAvailable: Bool, url: String, reason: String?) {
            self.id = id
            self.generation = generation
            self.isAvailable = isAvailable
            self.url = url
            self.reason = reason
        }
    }

    /// The newest change of a cluster's writer.
    package struct Failover: Sendable {
        /// 1 is the first of a cluster's life.
        package var number: Int
        package var from: String
        package var to: String
        package var reason: String
        /// Whether somebody asked for it.
        package var isPlanned: Bool
        /// Whether the new writer has accepted connections since.
        package var isComplete: Bool

        package init(number: Int, from: String, to: String, reason: String, isPlanned: Bool, isComplete: Bool) {
            self.number = number
            self.from = from
            self.to = to
            self.reason = reason
            self.isPlanned = isPlanned
            self.isComplete = isComplete
        }
    }

    package var id: String
    package var engine: EngineKind
    /// Where its writer is reached on the data plane's own machine.
    package var host: String
    package var port: Int
    package var masterUsername: String
    /// Known to the data plane, whether or not it runs.
    package var instanceIDs: [String]
    /// Nil while it has no process.
    package var writer: Instance?
    /// By name; also those that have no process, with the phase `stopped` or `starting`.
    package var readers: [Instance] = []
    package var failover: Failover?
    package var endpoints: [Endpoint] = []
    /// For how many days its backups are kept, as it is; nil: not known.
    package var backupDays: Int?
    /// The data plane's name of what it has its data in: another one once it has gone back.
    package var volume = ""
    /// Whether its first writer has filled its volume.
    package var isFilled = true
    /// What its volume's data key is sealed under; nil: the region's own.
    package var masterKey: String?
    /// Whether its writer is not started because that cannot be used.
    package var isLocked = false
    /// Whether it listens where other machines may reach it.
    package var isPublic = false
    /// The clients that its endpoints let in; nil: everybody.
    package var allowed: [AddressRange]?

    package struct Endpoint: Sendable {
        package enum Role: Sendable, Equatable {
            case writer, reader
            /// One that was wished for.
            case custom(String)
        }

        package var role: Role
        /// Where clients are told to connect.
        package var host: String
        package var isListening: Bool

        package init(role: Role, host: String, isListening: Bool) {
            self.role = role
            self.host = host
            self.isListening = isListening
        }
    }

    /// The most that a cluster has, its writer included.
    package static let instancesMax = 16

    package init(
        id: String, engine: EngineKind, host: String, port: Int, masterUsername: String, instanceIDs: [String],
        writer: Instance?
    ) {
        self.id = id
        self.engine = engine
        self.host = host
        self.port = port
        self.masterUsername = masterUsername
        self.instanceIDs = instanceIDs
        self.writer = writer
    }
}

extension ObservedCluster {
    /// Those of which something is known.
    var instances: [Instance] { (writer.map { [$0] } ?? []) + readers }

    func instance(_ id: String) -> Instance? { instances.first { $0.id == id } }

    /// Whether who connects to an instance is served.
    func serves(_ id: String) -> Bool { instance(id).map { $0.isAvailable || $0.isPaused } == true }

    func endpoint(_ role: Endpoint.Role) -> Endpoint? { endpoints.first { $0.role == role } }

    /// The instance that is the writer, whether or not it runs.
    var writerID: String? {
        let readers = Set(readers.map(\.id))
        return writer?.id ?? instanceIDs.first { !readers.contains($0) }
    }
}
