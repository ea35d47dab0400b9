// SPDX-License-Identifier: Apache-2.0

package import Backup
package import Engines
package import Keyring
package import NetworkModel
package import VolumeModel

/// A DB cluster as the metadata store knows it.
package struct ClusterRecord: Sendable {
    /// Whether its volume has been filled.
    package enum State: String, Sendable {
        /// Not yet, or not completely.
        case creating
        /// A clone that has its source's data, which its engine has yet to take over.
        case cloned
        case available
    }
    package var id: String
    package var engine: EngineKind
    package var volume: VolumeID
    package var state: State
    package var host: String
    package var port: Int
    package var superuser: String
    /// Sealed under the key provider, bound to the cluster's id.
    package var password: WrappedKey
    /// Whether the control plane created the cluster. `borealis up` runs its own clusters only as its options say.
    package var isManaged = false
    /// The most recently chosen writer. If nil, the next instance to be added becomes the writer.
    package var writer: String?
    package var failover: FailoverRecord?
    /// The backup that fills the volume during creation. Nil for a new database.
    package var origin: RestoreSource?
    /// Backup retention in days; 0 disables backups.
    package var backupDays = 0
    /// The client addresses that the endpoints admit. Nil admits all.
    package var allowed: [AddressRange]?
    /// The sealed settings for IAM token logins. Nil if disabled.
    package var logins: WrappedKey?
    /// The idle time after which the cluster pauses; 0 means never.
    package var pauseSeconds = 0
    /// Whether the instances stay stopped until a client connects.
    package var isPaused = false
    /// When `state` was set, in microseconds since 1970. For an available cluster, the start of its current volume
    /// span.
    package var since: UInt64 = 0
    /// The end of the volume's log at `since`; 0 if unknown.
    package var start: UInt64 = 0
    /// The backtrack window; 0 if unspecified.
    package var backtrackSeconds = 0
    /// The cluster's sealed role in a global cluster (`RegionSetup.globalPart`). Nil if it was never a member.
    package var global: WrappedKey?
    /// The number of the account that the cluster's engines run under, on any machine: see `EngineAccounts`.
    package var account = Int32.random(in: EngineAccounts.numbers)
    /// The major version of its volume's files, as in `InstalledEngine`. A record from before this was stored means the
    /// default version until its engine has run.
    package var majorVersion: Int?
    package var upgrade: UpgradeRecord?
    /// When the record was inserted, as SQLite's text. It tells the cluster from an earlier one of the same name.
    package var created = ""
    /// Its name in the API, if that is not `id`, as after a rename.
    package var apiName: String?
    /// Whether the API has ever started one of its instances, and so put the cluster's parameters into their settings.
    var hasAPISettings = false

    /// Whether its writer has yet to fill its volume from a backup.
    var isRestoring: Bool { state == .creating && origin != nil }
    /// Whether its writer has yet to carry out an upgrade, or to return from one.
    var isUpgrading: Bool { state == .cloned && upgrade?.volume == "\(volume)" }
    /// The upgrade that its writer has yet to carry out.
    var pendingUpgrade: UpgradeRecord? { isUpgrading && upgrade?.failure == nil ? upgrade : nil }
    /// The failover whose new writer has yet to accept connections.
    var pendingFailover: FailoverRecord? { failover?.isComplete == false ? failover : nil }
}

extension ClusterRecord {
    /// A cluster whose volume has yet to be filled.
    package init(
        id: String, engine: EngineKind, volume: VolumeID, host: String, port: Int, superuser: String,
        password: WrappedKey
    ) {
        self.init(
            id: id, engine: engine, volume: volume, state: .creating, host: host, port: port, superuser: superuser,
            password: password)
    }
}

/// A cluster's latest failover. It is stored in the same transaction as the new writer's name. The record states the
/// intent, and carrying it out is idempotent.
package struct FailoverRecord: Codable, Sendable, Equatable {
    /// Counts the cluster's failovers, from 1.
    package var number: Int
    package var from: String
    package var to: String
    package var reason: String
    /// Whether the failover was requested.
    package var isPlanned: Bool
    /// Whether the new writer has accepted connections since.
    package var isComplete = false
    /// From the decision to the first accepted connection.
    package var milliseconds: Int?
}

/// A cluster's latest major version upgrade. It is stored in the same transaction as the volume to convert.
package struct UpgradeRecord: Codable, Sendable, Equatable {
    /// The request's idempotency key.
    package var id: String
    package var from: Int
    package var to: Int
    /// The clone that is converted or, once that is undone, the clone that the cluster has returned to.
    package var volume: String
    /// Why the cluster has returned to its former version.
    package var failure: String?
}

package struct VolumeRecord: Sendable {
    package var id: VolumeID
    package var groupBytes: UInt64
    package var chunkBytes: UInt64
    package var dataKey: WrappedKey
    /// Whether a version that did not sign backups may have backed it up.
    package var hasUnsignedBackups = false

    package init(id: VolumeID, groupBytes: UInt64, chunkBytes: UInt64, dataKey: WrappedKey) {
        self.id = id
        self.groupBytes = groupBytes
        self.chunkBytes = chunkBytes
        self.dataKey = dataKey
    }
}

package struct InstanceRecord: Sendable, Equatable {
    package var id: String
    package var cluster: String
    /// The desired state, as set by the control plane.
    package var isRunning = true
    package var generation = 0
    /// Engine settings, which override the cluster's.
    package var settings: [String: String] = [:]
    /// The instance's own loopback address, or its machine's address in a multi-machine region.
    package var host = ""
    /// The engine's port on `host`. Nil means the cluster's port.
    package var port: Int?
    /// The letter of its availability zone.
    package var zone = ""
    /// 0 is promoted first, 15 last.
    package var tier = 1
    package var memoryBytes = 0
    /// A DB instance class, such as `db.r6g.large`; empty: none was asked for.
    package var instanceClass = ""
    /// Starts at 1 and is unique within the cluster.
    package var number = 1
    /// Whether it was stopped for a removal that the supervisor may finish by itself.
    package var isLeaving = false
    /// Its name in the API, if that is not `id`. Only `setAPIName` stores it.
    package var apiName: String?
    /// Tells it from an earlier instance of the same name. The store chooses it when the record is first saved.
    var incarnation: String?

    /// Whether this is a valid instance name. It also names the instance's directory, process and certificate, and AWS
    /// clients look it up in lower case.
    package static func isName(_ text: String) -> Bool { text.wholeMatch(of: /[a-z][a-z0-9-]{0,62}/) != nil }
}

extension InstanceRecord {
    package init(id: String, cluster: String) {
        self.id = id
        self.cluster = cluster
    }
}

/// A storage node, and where the process that hosts it listens.
package struct NodeRecord: Sendable {
    package var id: NodeID
    package var role: String
    package var host: String
    package var port: Int
    package var state = State.member
    /// The node that this one is replacing while it joins, or had begun to replace before being replaced itself.
    package var replaces: NodeID?
    /// Where its segments are; nil: in its process's directory.
    package var directory: String?

    package enum State: String, Sendable {
        /// A member of protection groups.
        case member
        /// It is being filled and takes the place of `replaces`.
        case joining
        /// In no membership any more; its process has not removed it yet.
        case leaving
        /// Gone. The record keeps its name from being used again.
        case retired
    }

    package init(
        id: NodeID, role: String, host: String, port: Int, state: State = .member, replaces: NodeID? = nil,
        directory: String? = nil
    ) {
        self.id = id
        self.role = role
        self.host = host
        self.port = port
        self.state = state
        self.replaces = replaces
        self.directory = directory
    }

    /// The node's directory: absolute, or relative to its machine's `storage`.
    var place: String { directory ?? "\(role)/\(id)" }

    /// Whether the node's segments are at this path on its machine.
    func has(_ path: String) -> Bool { directory.map { $0 == path } ?? path.hasSuffix("/\(place)") }
}

extension [NodeRecord] {
    /// The nodes that leave when the current replacement completes.
    package var replaced: [NodeID] { compactMap(\.replaces) }

    /// The six nodes for a new volume, sorted. Excludes nodes that are being replaced.
    package var placement: [NodeID] {
        filter { [.member, .joining].contains($0.state) && !replaced.contains($0.id) }.map(\.id).sorted()
    }

    /// Whether the other nodes can be a write quorum. A joining node and those that it replaces count as one.
    /// - Parameter groups: of one volume. During a replacement, these tell which of the two it needs.
    package func mayHaveWriteQuorum(without lacking: [NodeID], in groups: [GroupRecord] = []) -> Bool {
        // A takeover can fill a smaller set's vacancy.
        let sets = replaced.isEmpty ? [] : groups.flatMap(\.membership.sets).filter { $0.count == Membership.copies }
        guard sets.allSatisfy({ $0.count { !lacking.contains($0) } >= Membership.writeQuorum }) else { return false }
        let working = filter { $0.state != .leaving && !lacking.contains($0.id) }
        let changing = working.count { $0.state == .joining || replaced.contains($0.id) }
        return working.count - Swift.max(changing - 1, 0) >= Membership.writeQuorum
    }
}

/// A protection group's six segments.
package struct GroupRecord: Sendable, Equatable {
    package var volume: VolumeID
    package var group: GroupID
    package var membership: Membership

    package init(volume: VolumeID, group: GroupID, membership: Membership) {
        self.volume = volume
        self.group = group
        self.membership = membership
    }
}

extension ClusterRecord {
    func checkIsFilled() throws {
        guard state == .available else {
            let what = global == nil ? "created" : "created or reseeded"
            throw RegionError("\(id) is still being \(what)", remedy: "wait until an instance of it is available")
        }
    }
}
