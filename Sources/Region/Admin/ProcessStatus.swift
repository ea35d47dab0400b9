// SPDX-License-Identifier: Apache-2.0

package import StorageNode
package import VolumeDriver
internal import VolumeModel

/// The status of one process of the region.
package struct ProcessStatus: Codable, Sendable {
    package var role: String
    package var pid: Int32
    package var uptimeSeconds: Double
    package var nodes: [NodeStatus]
    package var instances: [InstanceStatus]
}

/// The status of one DB instance.
package struct InstanceStatus: Codable, Sendable {
    package enum Phase: String, Codable, Sendable {
        /// The process has just started.
        case starting
        /// The driver takes the epoch and recovers the volume.
        case attaching
        /// The engine's files are being created.
        case creating
        /// The engine replays its log.
        case recovering
        /// Connections are accepted.
        case available
        /// A clean shutdown is under way.
        case stopping
        case stopped
        /// The last attempt failed (`reason`). It is retried after a backoff, or on another volume
        /// (`incompleteVolume`).
        case failed
    }

    package var id: String
    package var cluster: String
    package var phase: Phase
    package var enginePid: Int32?
    package var url: String
    /// What is wrong, or what the instance is waiting for.
    package var reason: String?
    /// What the instance is currently doing.
    package var progress: String?
    /// The number of engine restarts since the process started.
    package var restarts: Int
    /// Milliseconds from the engine's last exit to the next accepted connection.
    package var lastRecoveryMilliseconds: Int?
    /// Whether the volume is known to be filled.
    package var created: Bool
    package var driver: DriverStatus?
    /// The generation of the instance's settings. An instance with an older one is awaiting a restart.
    package var generation: Int
    package var part: RoleConfiguration.Part
    /// A reader's distance from the writer, end to end; nil while it is not known.
    package var lagMilliseconds: Int?
    /// For the writer of a secondary cluster, its replay position in the other region's log. Nil if it accepts writes.
    package var replayed: UInt64?
    /// The supervisor's input for failure detection.
    package var watch: WatchFacts
    /// Whether the engine's last exit was unrequested.
    package var endedByItself = false
    /// A volume that is unusable, because its creation was interrupted or it can no longer follow the primary cluster
    /// in another region. The instance is waiting for a new one.
    package var incompleteVolume: String?
    /// The volume that the instance uses or will create.
    package var volume: String?
    /// Whether the file system encrypts the local cache. Nil until the cache exists.
    package var isCacheEncrypted: Bool?
    /// Whether the engine's account is exclusive to its cluster. Nil in reports from older versions.
    package var hasOwnAccount: Bool?
    /// Why `volume` cannot be converted to the engine's major version. The instance is waiting for another one.
    package var upgradeFailure: String?
}

/// An instance's liveness data, on which failover decisions are based.
package struct WatchFacts: Codable, Sendable, Equatable {
    /// How the engine failed after it had accepted clients. Nil if it has not failed or is available again.
    package var lost: String?
    /// Time from the first to the latest of several consecutive start failures.
    package var failingMilliseconds: Int?
    /// Time since the latest start failure. Nil if there has been none since the instance was last available.
    package var sinceFailureMilliseconds: Int?
    /// Time since the engine last responded to the instance, with a commit or an error. Nil unless available.
    package var silentMilliseconds: Int?
    /// How many storage nodes answered the driver's last probe. Nil if there was no recent probe.
    package var answeringNodes: Int?
    /// Nil until the nodes have been probed.
    var reachesQuorum: Bool? { answeringNodes.map { $0 >= Membership.writeQuorum } }
    /// How long `answeringNodes` has stayed on the same side of the write quorum.
    package var answeringMilliseconds: Int?
    /// Time since that probe began.
    package var probedMilliseconds: Int?
    /// Whether commits wait for storage nodes, or did a moment ago.
    package var commitsWait = false
    /// Writer: time since the volume's log last advanced. Nil unless available.
    package var stillMilliseconds: Int?
    /// Reader: how long it has had no replication stream. Nil if it has one, or is not available.
    package var deafMilliseconds: Int?
    /// Writer: the newest position of the stream that was durable when the volume was durable up to `vdl`.
    package var mark: StreamMark?
    /// True while it waits for permission to use a volume that another writer may have had, else nil.
    package var isFenced: Bool?
}

/// Ties the engine's stream to the volume: a reader that has replayed up to `position` has all changes that the volume
/// has at `vdl`.
package struct StreamMark: Codable, Sendable, Equatable {
    /// Any recovery of the volume at `vdl` or later starts at or after this stream position.
    package var checkpoint: UInt64
    package var vdl: UInt64
    package var position: UInt64
}

extension InstanceStatus {
    /// An engine that has ended by itself this often is not expected to start any more.
    static let exitsMax = 3

    package var keepsExiting: Bool { endedByItself && restarts >= Self.exitsMax }
}
