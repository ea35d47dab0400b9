// SPDX-License-Identifier: Apache-2.0

package import Endpoints
package import Engines
package import Keyring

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
        /// A process: brings back the failed node that `node` names, and copies its lost layers from its peers.
        case refillNode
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
        /// A process: sets the master `password` in a MariaDB writer (`instance`).
        case resetPassword
        /// Runs `statements` in a PostgreSQL `instance` as its master user, and returns the last one's `rows`.
        case query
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
    package var password: String?
    package var mark: ClusterMark?
    package var release: Release?
    package var endpoints: EndpointReport?
    package var removedVolume: String?
    package var isFresh: Bool?
    /// With `status`, to the supervisor: leaves out the storage nodes and the processes.
    package var isBrief: Bool?
    /// Names of the activity batches that have already been stored elsewhere.
    package var done: [String]?
    package var question: InstanceQuestion?
    package var statements: [String]?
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
        _ command: Command, fault: FaultCommand? = nil, volume: VolumeCommand? = nil, node: NodeCommand? = nil,
        cluster: ClusterCommand? = nil, instance: String? = nil, release: Release? = nil, order: AgentCommand? = nil
    ) {
        self.command = command
        self.fault = fault
        self.volume = volume
        self.node = node
        self.cluster = cluster
        self.instance = instance
        self.release = release
        self.order = order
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
    /// For `detachCache`: the epoch in which the dropped cache was attached.
    package var epoch: UInt32?
    /// A path, for `mount`.
    package var path: String?
    /// A node's name, for `replaceNode`.
    package var node: String?
    /// An instance's name: the new writer after a failover.
    package var instance: String?
    /// Where the writer or the endpoint listens, for `cluster`.
    package var host: String?
    /// Whether a proxy listens, for `cluster`.
    package var isListening: Bool?
    package var topology: EndpointTopology?
    package var backups: BackupReport?
    /// The snapshots that a `stop` interrupts.
    package var incompleteSnapshots: [String]?
    /// The zones whose machines a `stop` does not reach.
    package var silentZones: [String]?
    package var users: Int?
    package var backtrack: BacktrackReport?
    package var activity: [ActivityBatch]?
    package var facts: InstanceFacts?
    package var rows: [[String]]?
    package var report: HostReport?
    /// If the sender has been superseded, the term of the current supervisor.
    package var term: Term?
    /// For `report`: the version of a host's copy of the metadata, if it has a readable one.
    package var copy: MetadataVersion?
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
