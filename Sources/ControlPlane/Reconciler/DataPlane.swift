// SPDX-License-Identifier: Apache-2.0

package import Engines
package import Foundation
package import NetworkModel

/// What the data plane has at one moment.
package struct Observation: Sendable {
    package var clusters: [ObservedCluster]
    /// The names of what `clusters` omits, because the region was started without it.
    package var clustersLeftDown: [String] = [], instancesLeftDown: [String] = []

    package init(clusters: [ObservedCluster]) { self.clusters = clusters }

    /// - Parameter id: a cluster's name in the data plane
    package subscript(id: String) -> ObservedCluster? { clusters.first { $0.id == id } }
}

/// The control plane's interface to the processes that run volumes and engines.
///
/// Every call is idempotent, returns before the work that it starts has finished, and throws if the request could not
/// be submitted. `observe` reports the outcome.
package protocol DataPlane: KeyPlane {
    func observe() async throws -> Observation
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
    /// Records a cluster's name in the API, so that operators cannot mistake it for another; nil if it is `cluster`.
    func setAPIName(_ name: String?, of cluster: String) async throws
    /// Likewise for an instance.
    func setAPIName(_ name: String?, ofInstance id: String) async throws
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
    /// Runs statements in a PostgreSQL instance as its master user, without a password. Returns the last one's rows.
    func query(_ instance: String, _ statements: [String]) async throws -> [[String]]
    /// Stops endpoints from routing new connections to a reader that is about to be removed.
    func retireInstance(_ id: String) async throws
    /// Stops an instance and removes it. Repeat the call until the instance is gone.
    ///
    /// - Parameter awaitsActivity: keep the stopped instance while it has undelivered activity, unless its zone is down
    func removeInstance(_ id: String, awaitsActivity: Bool) async throws
    /// Changes a running engine's settings without a restart. They also apply to its next start.
    ///
    /// - Parameter names: the settings to drop before `settings` are added; nil for all
    func configureInstance(_ id: String, settings: [String: String], replacing names: Set<String>?) async throws
    /// Does not resume a paused cluster.
    func setPromotionTier(_ tier: Int, of instance: String) async throws
    /// Sets the master password in a writer that refuses the recorded one. Throws if it is a MySQL server.
    func resetPassword(_ password: String, ofInstance id: String) async throws
    /// Records a master password that is already set in the engine.
    func setPassword(_ password: String, of cluster: String) async throws
    /// Promotes `target` or, if nil, the reader outside `avoided` that an unplanned failover would choose. Does nothing
    /// if `target` is already the writer. Throws, with the reason, if no reader can be promoted.
    ///
    /// The data plane fails over automatically when the writer is lost, even if the control plane is down.
    func failover(cluster: String, to target: String?, avoiding avoided: Set<String>) async throws
    /// Why a new writer could not attach its volume, if the storage nodes are known to lack a write quorum.
    func quorumObstacle() async -> String?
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
    /// When the cluster was requested, which is what an origin's latest state refers to.
    package var asked: Date?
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

extension Observation {
    func hasInstance(_ id: String, outside cluster: String) -> Bool {
        clusters.contains { $0.id != cluster && $0.instanceIDs.contains(id) }
    }
}
