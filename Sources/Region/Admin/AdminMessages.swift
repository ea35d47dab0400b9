// SPDX-License-Identifier: Apache-2.0

package import Endpoints
package import Engines
package import Keyring
package import StorageNode
package import VolumeDriver

/// What is said on the admin sockets: one JSON object a line.
///
/// A client sends an `AdminRequest`; the server answers with any number of `AdminReply` that have only `line` or
/// `progress`, and then with one that has `ok`. A connection may carry any number of requests, one after the other.
/// `borealis status` and the like talk to the supervisor's socket, the supervisor to those of its processes. To hosts it talks in the same
/// way, over TLS, and they pass on what has a `role`.
package struct AdminRequest: Codable, Sendable {
    package enum Command: String, Codable, Sendable {
        /// The supervisor answers with `region`, a process with `process`.
        case status
        /// A process: as `status`, but without its storage nodes, which may have very many segments.
        case instances
        /// Shuts down cleanly; the answer comes at once.
        case stop
        /// `fault` says which.
        case fault
        /// `volume` says what to do with which volume; the report comes as lines.
        case volume
        /// Supervisor: makes a new version of the region's master key and seals anew what is sealed under it.
        case rotateKeys
        /// Supervisor: does what `keys` says with the master keys.
        case keys
        /// Supervisor: a configuration for a copy-on-write mount of a volume (`volume` has its LSN and directory).
        case mount
        /// Supervisor: where the files of a volume are read (`volume` has its LSN), as `export`.
        case export
        /// Replaces a storage node: `node` says which. The supervisor reports progress until it is done; a process takes the
        /// order up and answers at once.
        case replaceNode
        /// A process: forgets the node that `node` names.
        case removeNode
        /// Supervisor: what the control plane wants of a cluster or an instance (`cluster`).
        case cluster
        /// A process: take a volume's key, and run an instance on it if there is one (`adoption`).
        case adopt
        /// Supervisor: what can be restored, as `backups`; with `isFresh`, asks the object store.
        case backups
        /// Supervisor: answers the endpoints' process with `topology`; `endpoints` is how that is.
        case endpoints
        /// A process: stop an instance (`instance`), and be without it. Done when its status is gone.
        case release
        /// A process: says how its instances are, as `process` of one reply after the other: when something changes, and
        /// twice a second. Ends with the connection. A host does so with `report`.
        case watch
        /// A process: let go of everything that its storage nodes have of a volume (`removedVolume`).
        case removeVolume
        /// A process: tells its readers of a cluster (`mark`) what the writer said.
        case mark
        /// A process: have a writer's engine write out what it can, so that it shuts down quickly (`instance`).
        case settle
        /// A process: answers with how many use the engine of an instance (`instance`) besides the region, as `users`.
        case users
        /// What the clients of an instance (`instance`) did, as `activity`, but for the batches that are `done`.
        case activity
        /// What an instance (`instance`) says to a `question`, as `facts`.
        case inspect
        /// A host: do what `order` says. Answered with `report`, as is `watch`.
        case host
    }

    package var command: Command
    package var fault: FaultOrder?
    package var volume: VolumeOrder?
    package var node: NodeOrder?
    package var cluster: ClusterOrder?
    package var adoption: Adoption?
    package var instance: String?
    package var mark: ClusterMark?
    package var release: Release?
    package var endpoints: EndpointReport?
    package var removedVolume: String?
    package var isFresh: Bool?
    /// Names of batches that somebody has elsewhere by now.
    package var done: [String]?
    package var question: InstanceQuestion?
    package var keys: KeyOrder?
    package var order: HostOrder?
    /// A host: who asks. Without it only `claim` is answered.
    package var term: Term?
    /// A host: which of its processes is asked; nil: the host itself.
    package var role: String?
    /// A host: what the settings in a request need on its machine.
    package var parcel: Parcel?

    package init(
        _ command: Command, fault: FaultOrder? = nil, volume: VolumeOrder? = nil, node: NodeOrder? = nil
    ) {
        self.node = node
        self.command = command
        self.fault = fault
        self.volume = volume
    }
}

package struct AdminReply: Codable, Sendable {
    /// Present in the last reply only: whether the request was done.
    package var ok: Bool?
    /// Why not, and what to do.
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
    /// Another machine has the region, and its orders are followed.
    package var term: Term?
    /// How many there were, for `signalEngine`.
    package var count: Int?
    /// One of the two, for `keys`.
    package var keys: KeyAnswer?
    package var refusal: KeyRefusal?
    /// For `cluster`, where other regions replicate from it.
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
    /// What every answer to such a request has. Throws if it comes from another version of the program, which gives none.
    package func required<Value>(_ member: KeyPath<AdminReply, Value?>, _ name: String) throws -> Value {
        guard let value = self[keyPath: member] else {
            throw RegionError("the answer has no \(name)", remedy: "restart the region with this borealis")
        }
        return value
    }
}

/// What a cluster that has gone back has now.
package struct BacktrackReport: Codable, Sendable {
    package var volume: String
    /// The moment that it went back to, seconds since 1970.
    package var time: Double
}

/// What a cluster's writer said of its stream.
package struct ClusterMark: Codable, Sendable {
    package var cluster: String
    package var mark: StreamMark
}

/// A fault to inject, as the user asks for it and as the supervisor hands it on.
package struct FaultOrder: Codable, Hashable, Sendable {
    package enum Kind: String, Codable, Sendable {
        case killAZ, killNode, startNode, heal, slowDisk, corrupt, partition, crashWriter
        case freezeWriter, partitionWriter
        /// Of a process, in the layout compact: an instance of a zone that is lost.
        case killInstance
    }

    package var kind: Kind
    /// A zone's letter: killAZ, slowDisk, partition.
    package var zone: String?
    /// killNode, startNode, corrupt.
    package var node: String?
    /// slowDisk: what each flush takes longer.
    package var milliseconds: Int?
    /// corrupt: how many blocks get flipped bits.
    package var blocks: Int?
    /// crashWriter, freezeWriter, partitionWriter: whose; nil is the only one there is.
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

    /// As the command line would say it.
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
package struct NodeOrder: Codable, Hashable, Sendable {
    package var node: String
    /// The node that takes its place; the supervisor chooses it.
    package var by: String?
    /// Those whose place `node` had begun to take: they leave with it.
    package var others: [String]?
    /// Where the new node keeps its segments; nil: in the storage process's directory.
    package var directory: String?
    /// Calls the replacement off, or takes it back.
    package var undo = false

    package init(node: String) { self.node = node }
}

/// What to do with a volume.
package struct VolumeOrder: Codable, Hashable, Sendable {
    package enum Action: String, Codable, Sendable { case dump, stat, verify, detachCache }

    package var action: Action?
    /// Nil is the only one there is, or else `demo`; the supervisor puts the name in before it hands the order on.
    package var cluster: String?
    package var fromLSN: UInt64?
    package var toLSN: UInt64?
    package var limit: Int?
    package var json = false
    /// mount: where the local files go, the LSN, and the port.
    package var directory: String?
    package var at: UInt64?
    package var port: Int?
    /// export: whether it is to be of an LSN from which an engine can replicate exactly.
    package var isForReplica: Bool?

    package init(_ action: Action?, cluster: String?) {
        self.action = action
        self.cluster = cluster
    }
}

/// How one process of the region is.
package struct ProcessStatus: Codable, Sendable {
    package var role: String
    package var pid: Int32
    package var uptimeSeconds: Double
    package var nodes: [NodeStatus]
    package var instances: [InstanceStatus]
}

/// How one DB instance is.
package struct InstanceStatus: Codable, Sendable {
    package enum Phase: String, Codable, Sendable {
        /// The process has just started.
        case starting
        /// The driver takes the epoch and recovers the volume.
        case attaching
        /// The engine's files are being made.
        case creating
        /// The engine replays its log.
        case recovering
        /// Connections are accepted.
        case available
        /// A clean shutdown is under way.
        case stopping
        case stopped
        /// The last attempt failed (`reason`); the next one comes after a back-off, or (`incompleteVolume`) on another volume.
        case failed
    }

    package var id: String
    package var cluster: String
    package var phase: Phase
    package var enginePid: Int32?
    package var url: String
    /// What is wrong, or what it waits for.
    package var reason: String?
    /// What it does at the moment.
    package var progress: String?
    /// How often the engine was started again since the process began.
    package var restarts: Int
    /// From the engine's end to the next accepted connection, milliseconds, the last time.
    package var lastRecoveryMilliseconds: Int?
    /// Whether the volume is known to be filled.
    package var created: Bool
    package var driver: DriverStatus?
    /// That of its settings; an older one waits for its restart.
    package var generation: Int
    package var part: RoleConfiguration.Part
    /// A reader's distance from the writer, end to end; nil while it is not known.
    package var lagMilliseconds: Int?
    /// How far it has replayed another region's log, if that is what its cluster's writer does; nil: it takes writes.
    package var replayed: UInt64?
    /// What the supervisor judges it by.
    package var watch: WatchFacts
    /// Whether nobody asked for the engine's newest end.
    package var endedByItself = false
    /// The volume that is of no use, after an interrupted creation, or as it cannot follow the primary cluster in another region any more: the
    /// instance waits for another one.
    package var incompleteVolume: String?
    /// The one that it has, or will make.
    package var volume: String?
    /// Whether the file system encrypts its local copy of the volume; nil until it has one.
    package var isCacheEncrypted: Bool?
    /// Whether its engine's account is its cluster's alone; nil: an older version says this.
    package var hasOwnAccount: Bool?
}

/// Signs of life of an instance, for whoever may have to give its part to another.
package struct WatchFacts: Codable, Sendable, Equatable {
    /// How an engine that clients were let into was lost; nil: it was not, or is available again.
    package var lost: String?
    /// From the first to the newest failure to come up, if there were several and it was not available in between.
    package var failingMilliseconds: Int?
    /// Since the newest failure to come up; nil: there was none since it was available.
    package var sinceFailureMilliseconds: Int?
    /// Since the engine answered the instance the last time, by committing or by an error; nil unless it is available.
    package var silentMilliseconds: Int?
    /// How many storage nodes answer its driver, when that was asked last; nil: it was not asked lately.
    package var answeringNodes: Int?
    /// For how long that has been a write quorum, or has been none.
    package var answeringMilliseconds: Int?
    /// Whether commits wait for storage nodes.
    package var commitsWait = false
    /// Writer: since its volume's log went on the last time; nil unless it is available.
    package var stillMilliseconds: Int?
    /// Writer: the newest position of the stream that was durable when the volume was durable up to `vdl`.
    package var mark: StreamMark?
}

/// Ties the engine's stream to the volume: whoever has replayed up to `position` has replayed all changes that the volume
/// has at `vdl`.
package struct StreamMark: Codable, Sendable, Equatable {
    /// A position in the stream before which no recovery of the volume, at `vdl` or later, begins.
    package var checkpoint: UInt64
    package var vdl: UInt64
    package var position: UInt64
}
