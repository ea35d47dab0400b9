// SPDX-License-Identifier: Apache-2.0

package import Engines
package import Foundation
package import NetworkModel

/// The control plane's interface to the processes that run volumes and engines.
///
/// Every call is idempotent, returns before the work that it starts has finished, and throws if the request could not
/// be submitted. `observe` reports the outcome.
package protocol DataPlane: KeyPlane {
    func observe() async throws -> [ObservedCluster]
    /// In Prometheus' text format.
    func metrics() async throws -> String
    /// The current metrics of clusters, instances and proxies.
    func measure() async throws -> [MetricReading]
    /// Registers a cluster's volume. Returns the writer's address, which stays valid across failovers.
    ///
    /// With an origin this can be slow: it waits for a backup that has the requested data or, for a clone, for the
    /// storage nodes.
    func ensureCluster(_ spec: ClusterSpec) async throws -> String
    /// Requests a complete backup of a cluster that has no instances. Throws until the backup exists.
    ///
    /// - Returns: the restorable window, or nil if unknown
    func retainBackups(of cluster: String) async throws -> RestoreWindow?
    /// Removes a cluster that has no instances left. Its backups are either deleted too or kept until they expire.
    func removeCluster(_ id: String, keepsBackups: Bool) async throws
    /// Deletes a removed cluster's backups before they expire, except for data that snapshots and new clusters need.
    ///
    /// - Parameter volume: as in `RestoreWindow`
    func removeBackups(of volume: String) async throws
    func setBackupDays(_ days: Int, of cluster: String) async throws
    /// Restricts a cluster's endpoints to these clients; nil allows all. Existing connections stay open.
    func setAllowed(_ allowed: [AddressRange]?, of cluster: String) async throws
    /// Replaces the IAM token logins that a cluster's engines accept; nil allows none.
    func setLogins(_ logins: TokenLogins?, of cluster: String) async throws
    /// Sets the idle time after which a cluster pauses. It resumes when a client connects.
    ///
    /// - Parameter seconds: 0 disables pausing
    func setPause(after seconds: Int, of cluster: String) async throws
    /// Retains the history needed to backtrack a cluster to any time within the window.
    ///
    /// - Parameter seconds: 0 disables backtrack
    func setBacktrack(window seconds: Int, of cluster: String) async throws
    /// Rewinds a cluster in place to `moment`. Returns once the backtrack has begun, which can take as long as copying
    /// a backup.
    ///
    /// - Parameter id: an idempotency key
    /// - Throws: `PlaneRefusal` if the backtrack is impossible
    func backtrack(_ cluster: String, to moment: Date, id: String) async throws
    /// Begins a major version upgrade. If that fails later, the cluster returns to its former version by itself.
    ///
    /// - Parameter id: an idempotency key, which becomes `ObservedCluster.upgradeID`
    /// - Throws: `PlaneRefusal` if the upgrade is impossible
    func upgrade(_ cluster: String, to majorVersion: Int, id: String) async throws
    /// Sets a cluster's role in a global cluster. If `part` has a source, the cluster replicates from it.
    func setGlobalPart(_ part: GlobalPart, of cluster: String) async throws
    /// How other regions replicate from a cluster.
    func globalSource(of cluster: String) async throws -> GlobalSource
    /// Streams a cluster's files as a tar archive, as of a point from which another region can start replicating. The
    /// files are read on demand.
    func volume(of cluster: String) async throws -> AsyncThrowingStream<[UInt8], any Error>
    /// What can be restored, as far as is known without querying the object store.
    func backups() async throws -> ObservedBackups
    /// Starts a snapshot of a cluster's current data, unless a snapshot of that name exists.
    func ensureSnapshot(_ name: String, of cluster: String) async throws
    /// Creates a snapshot from another snapshot, or from a cluster's backups at a point in time.
    ///
    /// - Parameter masterKey: the key needed to restore the copy; nil for the origin's key
    func copySnapshot(_ origin: ClusterOrigin, to name: String, under masterKey: String?) async throws
    func removeSnapshot(_ name: String) async throws
    /// Resumes a paused cluster if the instance should be running.
    func ensureInstance(_ spec: InstanceSpec) async throws
    /// An instance's client activity, oldest first; empty if there is nothing new.
    ///
    /// - Parameter done: the names of batches that have been delivered and can be deleted
    func activity(of instance: String, without done: [String]) async throws -> [ActivityBatch]
    /// Throws if the instance has no process, or if the process does not respond within a few seconds.
    func inspect(_ instance: String, _ question: InstanceQuestion) async throws -> InstanceFacts
    /// Stops endpoints from routing new connections to a reader that is about to be removed.
    func retireInstance(_ id: String) async throws
    func removeInstance(_ id: String) async throws
    /// Changes a running engine's settings without a restart. They also apply to its next start.
    func configureInstance(_ id: String, settings: [String: String]) async throws
    /// Records a master password that is already set in the engine.
    func setPassword(_ password: String, of cluster: String) async throws
    /// Promotes `target` or, if nil, the reader that an unplanned failover would choose. Does nothing if `target` is
    /// already the writer. Throws, with the reason, if no reader can be promoted.
    ///
    /// The data plane fails over automatically when the writer is lost, even if the control plane is down.
    func failover(cluster: String, to target: String?, reason: String) async throws
    /// Creates or updates a custom endpoint and returns its address.
    func ensureEndpoint(_ spec: EndpointSpec) async throws -> String
    func removeEndpoint(_ id: String) async throws
    /// Allocates a unique address for a proxy endpoint.
    func proxyHost(_ id: String, port: Int) async throws -> String
    /// The stable address at which other machines reach a proxy endpoint, or nil if they cannot. A running proxy also
    /// listens there.
    func networkHost(ofProxy id: String, port: Int) async throws -> String?
    /// Frees the address of a deleted proxy endpoint for reuse.
    func releaseNetworkHost(ofProxy id: String) async throws
    /// Runs a proxy as specified and returns whether it is listening. Changing its targets does not restart it.
    func ensureProxy(_ spec: ProxySpec) async throws -> Bool
    func removeProxy(_ id: String) async throws
}

/// The data plane refused a request, and retrying would not help.
package struct PlaneRefusal: Error, CustomStringConvertible {
    package let description: String

    package init(_ description: String) { self.description = description }
}

/// A custom endpoint.
package struct EndpointSpec: Sendable {
    package var id: String
    package var cluster: String
    package var kind: ClusterEndpointRecord.Kind
    /// The member instances; nil for all except `excluded`.
    package var members: [String]?
    package var excluded: [String]
}

package struct ClusterSpec: Sendable {
    package var id: String
    package var engine: EngineKind
    package var port: Int
    package var masterUsername: String
    /// Nil keeps the origin's password.
    package var password: String?
    /// The backup retention period in days.
    package var backupDays: Int
    /// The clients that the endpoints initially admit; nil allows all.
    package var allowed: [AddressRange]?
    /// The key that seals the volume's data key; nil for the origin's key, or else the region's own.
    package var masterKey: String?
    /// Nil for a new database.
    package var origin: ClusterOrigin?
    /// As in `InstalledEngine`. A cluster with an origin gets the origin's instead.
    package var majorVersion: Int?
}

/// The source of a new cluster's data and master user, or of a snapshot copy.
package enum ClusterOrigin: Codable, Equatable, Sendable {
    case snapshot(String)
    /// The backups of a cluster, or of a volume whose cluster may have been deleted. A nil time means the latest state.
    case backups(of: String, at: Date?)
    /// A cluster's current data, which the clone shares from then on.
    case clone(of: String)
}

package struct InstanceSpec: Sendable {
    package var id: String
    package var cluster: String
    package var isRunning: Bool
    /// An engine of an older generation is restarted.
    package var generation: Int
    /// Nil leaves the settings unchanged.
    package var settings: [String: String]?
    /// The availability zone's letter, `a` to `c`; nil lets the data plane choose. Fixed at creation.
    package var zone: String?
    /// Where to create the instance instead if `zone` is down, best first.
    package var fallbackZones: [String]?
    /// 0 is promoted first, 15 last.
    package var promotionTier = 1
    /// The instance class's memory, or 0 if unknown. Within a tier, the larger instance is promoted first.
    package var memoryBytes = 0
    /// Nil leaves the class unchanged.
    package var instanceClass: String?
    /// If the data plane lacks such an instance, it has just been removed there, and nothing is done.
    package var mustExist = false
}

/// A cluster's first instance is its writer, all later ones are readers, until a failover changes that.
package struct ObservedCluster: Sendable {
    package struct Instance: Sendable {
        package enum Role: String, Sendable { case writer, reader }

        package var id: String
        package var generation: Int
        package var isAvailable: Bool
        /// The connection URL for the instance's own address. Includes the master password.
        package var url: String
        /// For PostgreSQL on this machine: the directory of the socket that admits the master user without a password.
        package var socketDirectory: String?
        package var reason: String?
        /// The role according to the metadata. The process may not have assumed it yet.
        package var role = Role.writer
        /// The instance's address. In a single-machine region, each instance has its own permanent address.
        package var host = ""
        /// The engine's port; nil for the cluster's port.
        package var port: Int?
        package var zone = ""
        package var promotionTier = 1
        /// A reader's end-to-end lag behind the writer; nil while unknown.
        package var lagMilliseconds: Int?
        /// In a secondary cluster, the replay position in the primary's log; nil if the instance accepts writes.
        package var replayed: UInt64?
        /// The requested DB instance class.
        package var instanceClass: String?
        /// The PID of the engine's main process; nil while there is none.
        package var enginePID: Int32?
        package var phase = Phase.running
        /// Whether the engine was stopped for being idle. Clients that connect are still served.
        package var isPaused: Bool { phase == .paused }
        /// Whether the engine's last exit was unexpected.
        package var endedByItself = false
        /// Whether its local copy of the volume is encrypted; nil while it does not run.
        package var isCacheEncrypted: Bool?
        /// Whether the engine's OS account is dedicated to its cluster; nil while the instance is not running.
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

    /// What an instance is doing, as far as the reconciler distinguishes.
    package enum Phase: Sendable {
        /// Attaching or filling its volume, which has no time limit.
        case preparing
        /// Expected to have an engine.
        case running
        case paused
        case stopped
    }

    /// The newest change of a cluster's writer.
    package struct Failover: Sendable {
        /// A cluster's failovers are numbered from 1.
        package var number: Int
        package var from: String
        package var to: String
        package var reason: String
        /// Whether the failover was requested.
        package var isPlanned: Bool
        /// Whether the new writer has since accepted connections or been removed.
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
    /// All instances known to the data plane, running or not.
    package var instanceIDs: [String]
    /// Nil while the writer has no process.
    package var writer: Instance?
    /// Sorted by name. Includes readers without a process.
    package var readers: [Instance] = []
    package var failover: Failover?
    package var endpoints: [Endpoint] = []
    /// The backup retention period in effect, in days; nil if unknown.
    package var backupDays: Int?
    /// Which backup objects are lost; nil if none is known to be.
    package var backupDamage: String?
    /// The data plane's name for the cluster's volume. A backtrack or an upgrade changes it.
    package var volume = ""
    /// As in `InstalledEngine`; nil if unknown.
    package var majorVersion: Int?
    /// The latest upgrade that has begun, and why it was undone, if it was. It is over once `isFilled` is true.
    package var upgradeID: String?
    package var upgradeFailure: String?
    /// Whether its first writer has filled its volume.
    package var isFilled = true
    /// The key that seals the volume's data key; nil for the region's own.
    package var masterKey: String?
    /// Whether the writer cannot start because the master key is unusable.
    package var isLocked = false
    /// Whether no writer is running or meant to run.
    package var isStopped = false
    /// Whether it listens where other machines may reach it.
    package var isPublic = false
    /// The clients that the endpoints admit; nil allows all.
    package var allowed: [AddressRange]?

    package struct Endpoint: Sendable {
        package enum Role: Sendable, Equatable {
            case writer, reader
            /// An endpoint created from an `EndpointSpec`.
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

    /// The maximum number of instances in a cluster, including the writer.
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
    /// The instances with a reported state.
    var instances: [Instance] { (writer.map { [$0] } ?? []) + readers }

    func instance(_ id: String) -> Instance? { instances.first { $0.id == id } }

    /// Whether the instance serves clients that connect.
    func serves(_ id: String) -> Bool { instance(id).map { $0.isAvailable || $0.isPaused } == true }

    func endpoint(_ role: Endpoint.Role) -> Endpoint? { endpoints.first { $0.role == role } }

    /// The instance that is the writer, whether or not it runs.
    var writerID: String? {
        let readers = Set(readers.map(\.id))
        return writer?.id ?? instanceIDs.first { !readers.contains($0) }
    }
}
