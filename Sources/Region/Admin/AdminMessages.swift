// SPDX-License-Identifier: Apache-2.0

package import Endpoints
package import Engines
package import Keyring
package import StorageNode
package import VolumeDriver

/// The protocol of the admin sockets: one JSON object per line.
///
/// A client sends an `AdminRequest`. The server answers with any number of `AdminReply` that have only `line` or
/// `progress`, followed by one that has `ok`. A connection may carry any number of requests in sequence. Commands such
/// as `borealis status` use the supervisor's socket, and the supervisor uses the sockets of its processes. It speaks
/// the same protocol over TLS to hosts, which forward requests that have a `role`.
package struct AdminRequest: Codable, Sendable {
    package enum Command: String, Codable, Sendable {
        /// The supervisor answers with `region`, a process with `process`.
        case status
        /// A process: like `status`, but omits the storage nodes, which may have very many segments.
        case instances
        /// Replies immediately and shuts down cleanly.
        case stop
        /// Like `stop`, but the region's other machines keep running.
        case leave
        /// Injects `fault`.
        case fault
        /// Runs the operation in `volume` and streams the report as lines.
        case volume
        /// Supervisor: creates a new version of the region's master key and reseals everything sealed under that key.
        case rotateKeys
        /// Supervisor: runs the master key operation in `keys`.
        case keys
        /// Supervisor: a configuration for a copy-on-write mount of a volume (`volume` has its LSN and directory).
        case mount
        /// Supervisor: returns in `export` where to read a volume's files (`volume` has its LSN).
        case export
        /// Replaces the storage node in `node`. The supervisor reports progress until completion; a process accepts the
        /// command and replies immediately.
        case replaceNode
        /// A process: forgets the node that `node` names.
        case removeNode
        /// Supervisor: runs the control plane's command for a cluster or an instance (`cluster`).
        case cluster
        /// A process: adds a volume's key and, if an instance is given, runs it on the volume (`adoption`).
        case adopt
        /// Supervisor: lists what can be restored in `backups`. With `isFresh`, queries the object store.
        case backups
        /// Supervisor: receives the endpoint process's status (`endpoints`) and replies with `topology`.
        case endpoints
        /// A process: stops and drops `instance`. Complete once the instance disappears from the status.
        case release
        /// A process: streams its instances' status in `process`, on every change and twice a second, until the
        /// connection closes. A host streams `report` instead.
        case watch
        /// A process: deletes a volume (`removedVolume`) from its storage nodes.
        case removeVolume
        /// A process: passes a writer's stream mark (`mark`) to the cluster's readers.
        case mark
        /// A process: makes a writer's engine (`instance`) flush what it can, so that it shuts down quickly.
        case settle
        /// A process: returns in `users` the number of clients of `instance`, excluding the region's own.
        case users
        /// Returns the client activity of `instance` in `activity`, excluding the batches in `done`.
        case activity
        /// Puts `question` to `instance` and returns the answer in `facts`.
        case inspect
        /// A host: runs `order`. Like `watch`, replies with `report`.
        case host
    }

    package var command: Command
    package var fault: FaultCommand?
    package var volume: VolumeCommand?
    package var node: NodeCommand?
    package var cluster: ClusterCommand?
    package var adoption: Adoption?
    package var instance: String?
    package var mark: ClusterMark?
    package var release: Release?
    package var endpoints: EndpointReport?
    package var removedVolume: String?
    package var isFresh: Bool?
    /// Names of the activity batches that have already been stored elsewhere.
    package var done: [String]?
    package var question: InstanceQuestion?
    package var keys: KeyCommand?
    package var order: AgentCommand?
    /// To a host: the sender's term. Without it, only `claim` is accepted.
    package var term: Term?
    /// To a host: the process to forward to, or nil for the host itself.
    package var role: String?
    /// To a host: the files that the request's settings refer to.
    package var parcel: Parcel?
    /// To a host: how long the sender waits for each reply. Waiting longer would only hold a thread.
    package var timeoutSeconds: Int?

    package init(
        _ command: Command, fault: FaultCommand? = nil, volume: VolumeCommand? = nil, node: NodeCommand? = nil
    ) {
        self.node = node
        self.command = command
        self.fault = fault
        self.volume = volume
    }
}

package struct AdminReply: Codable, Sendable {
    /// Whether the request succeeded. Present only in the final reply.
    package var ok: Bool?
    /// The error message, with its remedy.
    package var error: String?
    /// A remark for the user about what was done.
    package var note: String?
    /// One line of a report.
    package var line: String?
    /// What a long request is doing now.
    package var progress: String?
    package var region: StatusReport?
    package var process: ProcessStatus?
    /// A path, for `mount`.
    package var path: String?
    /// A node's name, for `replaceNode`.
    package var node: String?
    /// An instance's name: the new writer after a failover.
    package var instance: String?
    /// Where the writer or the endpoint listens, for `cluster`.
    package var host: String?
    package var topology: EndpointTopology?
    package var backups: BackupReport?
    package var users: Int?
    package var backtrack: BacktrackReport?
    package var activity: [ActivityBatch]?
    package var facts: InstanceFacts?
    package var report: HostReport?
    /// If the sender has been superseded, the term of the current supervisor.
    package var term: Term?
    /// The number of processes signalled, for `signalEngine`.
    package var count: Int?
    /// A reply to `keys` has either this or `refusal`.
    package var keys: KeyAnswer?
    package var refusal: KeyRefusal?
    /// For `cluster`: the source from which other regions replicate the cluster.
    package var source: GlobalSource?
    package var export: VolumeExport.Place?

    package init(ok: Bool? = nil, error: String? = nil, note: String? = nil) {
        self.ok = ok
        self.error = error
        self.note = note
    }

    package static func line(_ text: String) -> AdminReply {
        var reply = AdminReply()
        reply.line = text
        return reply
    }

    package static func progress(_ text: String) -> AdminReply {
        var reply = AdminReply()
        reply.progress = text
        return reply
    }
}

extension AdminReply {
    /// Returns a field that the reply must have. Throws if it is missing, as in a reply from another program version.
    package func required<Value>(_ member: KeyPath<AdminReply, Value?>, _ name: String) throws -> Value {
        guard let value = self[keyPath: member] else {
            throw RegionError("the reply has no \(name)", remedy: "restart the region with this version of borealis")
        }
        return value
    }
}

/// The result of a backtrack.
package struct BacktrackReport: Codable, Sendable {
    package var volume: String
    /// The target time, in seconds since 1970.
    package var time: Double
}

/// A stream mark reported by a cluster's writer.
package struct ClusterMark: Codable, Sendable {
    package var cluster: String
    package var mark: StreamMark
}

/// A fault to inject, as requested by the user and forwarded by the supervisor.
package struct FaultCommand: Codable, Hashable, Sendable {
    package enum Kind: String, Codable, Sendable {
        case killAZ, killNode, startNode, heal, slowDisk, corrupt, partition, crashWriter
        case freezeWriter, partitionWriter
        /// Sent to the process of the `compact` layout: kills an instance of a lost zone.
        case killInstance
    }

    package var kind: Kind
    /// A zone's letter: killAZ, slowDisk, partition.
    package var zone: String?
    /// killNode, startNode, corrupt.
    package var node: String?
    /// slowDisk: the delay added to each flush.
    package var milliseconds: Int?
    /// corrupt: how many blocks get flipped bits.
    package var blocks: Int?
    /// crashWriter, freezeWriter, partitionWriter: the target cluster; nil selects the only one.
    package var cluster: String?
    /// killInstance.
    package var instance: String?

    package init(
        _ kind: Kind, zone: String? = nil, node: String? = nil, milliseconds: Int? = nil, blocks: Int? = nil,
        cluster: String? = nil
    ) {
        self.kind = kind
        self.zone = zone
        self.node = node
        self.milliseconds = milliseconds
        self.blocks = blocks
        self.cluster = cluster
    }

    /// The fault in command-line syntax.
    package var text: String {
        switch kind {
        case .killAZ: "kill-az \(zone ?? "?")"
        case .killNode: "kill-node \(node ?? "?")"
        case .startNode: "start-node \(node ?? "?")"
        case .heal: "heal"
        case .slowDisk: "slow-disk \(zone ?? "?") --ms \(milliseconds ?? 0)"
        case .corrupt: "corrupt \(node ?? "?") --blocks \(blocks ?? 0)"
        case .partition: "partition \(zone ?? "?")"
        case .crashWriter: "crash-writer"
        case .freezeWriter: "freeze-writer"
        case .partitionWriter: "partition-writer"
        case .killInstance: "kill-instance \(instance ?? "?")"
        }
    }
}

/// Which storage node is to be replaced, and by which.
package struct NodeCommand: Codable, Hashable, Sendable {
    package var node: String
    /// The node that takes its place; the supervisor chooses it.
    package var by: String?
    /// The nodes that `node` had itself begun to replace. They leave with it.
    package var others: [String]?
    /// Where the new node keeps its segments; nil: in the storage process's directory.
    package var directory: String?
    /// Cancels or reverses the replacement.
    package var undo = false

    package init(node: String) { self.node = node }
}

/// What to do with a volume.
package struct VolumeCommand: Codable, Hashable, Sendable {
    package enum Action: String, Codable, Sendable { case dump, stat, verify, detachCache }

    package var action: Action?
    /// Nil selects the only cluster, or else `demo`. The supervisor fills in the name before forwarding the command.
    package var cluster: String?
    package var fromLSN: UInt64?
    package var toLSN: UInt64?
    package var limit: Int?
    package var json = false
    /// mount: where the local files go, the LSN, and the port.
    package var directory: String?
    package var at: UInt64?
    package var port: Int?
    /// export: whether to use an LSN from which an engine can replicate exactly.
    package var isForReplica: Bool?

    package init(_ action: Action?, cluster: String?) {
        self.action = action
        self.cluster = cluster
    }
}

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
    /// How long `answeringNodes` has stayed on the same side of the write quorum.
    package var answeringMilliseconds: Int?
    /// Whether commits wait for storage nodes.
    package var commitsWait = false
    /// Writer: time since the volume's log last advanced. Nil unless available.
    package var stillMilliseconds: Int?
    /// Reader: how long it has had no replication stream. Nil if it has one, or is not available.
    package var deafMilliseconds: Int?
    /// Writer: the newest position of the stream that was durable when the volume was durable up to `vdl`.
    package var mark: StreamMark?
    /// True while it waits for permission to take the volume back from another writer, else nil.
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
