// SPDX-License-Identifier: Apache-2.0

package import Engines
package import NetworkModel

/// A cluster's first instance is its writer, all later ones are readers, until a failover changes that.
package struct ObservedCluster: Sendable {
    package struct Instance: Sendable {
        package enum Role: String, Sendable { case writer, reader }

        package var id: String
        package var generation: Int
        package var isAvailable: Bool
        /// The connection URL for the instance's own address. Includes the master password.
        package var url: String
        /// The certificate of the CA that issues the engine's.
        package var authorityFile = ""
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
        /// Its `max_connections`, if that is set, also outside the API.
        package var maxConnections: Int?
        /// Like its cluster's.
        package var incarnation: String?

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
        /// Whether the new writer has since accepted connections or been removed.
        package var isComplete: Bool

        package init(number: Int, from: String, to: String, isComplete: Bool) {
            self.number = number
            self.from = from
            self.to = to
            self.isComplete = isComplete
        }
    }

    package var id: String
    /// As last set with `DataPlane.setAPIName`.
    package var apiName: String?
    /// Likewise, by instance.
    package var instanceAPINames: [String: String] = [:]
    /// Whether `DataPlane.setLogins` was last given any.
    package var hasTokenLogins = false
    package var engine: EngineKind
    /// Where its writer is reached on the data plane's own machine.
    package var host: String
    package var port: Int
    package var masterUsername: String
    /// All instances known to the data plane, running or not.
    package var instanceIDs: [String]
    /// Nil while the writer neither runs nor is meant to.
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
    /// Never changes, and differs from that of an earlier cluster of the same name; nil if unknown.
    package var incarnation: String?
    /// As in `InstalledEngine`; nil if unknown.
    package var majorVersion: Int?
    /// The latest upgrade that has begun, and why it was undone, if it was. It is over once `isFilled` is true.
    package var upgradeID: String?
    package var upgradeFailure: String?
    /// Whether its first writer has filled its volume.
    package var isFilled = true
    /// Whether a backtrack or an upgrade is filling it. Without instances, a snapshot has the data from before that.
    package var hasFormerData = false
    /// The id of the global cluster that it was last told to be a member of.
    package var globalCluster: String?
    /// Whether it is being reseeded, and can be promoted with its data from before that.
    package var hasFallback = false
    /// The key that seals the volume's data key; nil for the region's own.
    package var masterKey: String?
    /// Whether the writer cannot start because the master key is unusable.
    package var isLocked = false
    /// Whether no writer is running or meant to run.
    package var isStopped = false
    /// The letters of the zones that can run no instance now.
    package var downZones: [String] = []
    /// Whether it listens where other machines may reach it.
    package var isPublic = false
    /// Whether its writer endpoint has an address for other machines. A region with few addresses may run out.
    package var hasNetworkAddress = true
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
        /// Whether it has neither begun to listen nor failed to.
        package var isPending: Bool

        package init(role: Role, host: String, isListening: Bool, isPending: Bool = false) {
            self.role = role
            self.host = host
            self.isListening = isListening
            self.isPending = isPending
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
    /// Whether its volume is filled and its writer accepts connections or has paused, as when a backtrack or an upgrade
    /// has ended.
    var isInService: Bool { isFilled && writer.map { $0.isAvailable || $0.isPaused } == true }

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
