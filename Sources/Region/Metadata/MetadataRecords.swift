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
        /// It is a clone, and has its source's data. Its engine has yet to take them over.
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
    /// Whether the control plane asked for it; `borealis up` runs those of its own that it is told to.
    package var isManaged = false
    /// The instance that is the writer, by what was decided last; nil: the first one that there will be.
    package var writer: String?
    package var failover: FailoverRecord?
    /// What its volume is filled with while it is being created; nil: a new database.
    package var origin: RestoreOrder?
    /// For how many days its backups are kept; 0: there are none.
    package var backupDays = 0
    /// The clients that its endpoints let in; nil: everybody.
    package var allowed: [AddressRange]?
    /// Who logs in with IAM tokens, sealed; nil: nobody.
    package var logins: WrappedKey?
    /// For how long nobody has used it when it is paused; 0: it never is.
    package var pauseSeconds = 0
    /// Whether its instances are not to run until somebody comes.
    package var isPaused = false
    /// When it got its state; microseconds since 1970. Of one that is available: since when it has what it had then.
    package var since: UInt64 = 0
    /// Where its volume's own log begins: what is before is that of the volume that it was made of.
    package var start: UInt64 = 0
    /// For how long it is to be able to go back to every moment; 0: nobody has said.
    package var backtrackSeconds = 0
    /// What it is in a global cluster, sealed (`RegionSetup.globalPart`); nil: it never was in one.
    package var global: WrappedKey?
    /// The number of the account that its engines run under, on whichever machine: `EngineAccounts`.
    package var account = Int32.random(in: EngineAccounts.numbers)
}

extension ClusterRecord {
    /// One that has yet to be filled.
    package init(
        id: String, engine: EngineKind, volume: VolumeID, host: String, port: Int, superuser: String,
        password: WrappedKey
    ) {
        self.init(
            id: id, engine: engine, volume: volume, state: .creating, host: host, port: port, superuser: superuser,
            password: password)
    }
}

/// The newest change of a cluster's writer. It is stored together with the new writer's name, in one transaction: what is
/// stored is what has to happen, and repeating it is harmless.
package struct FailoverRecord: Codable, Sendable, Equatable {
    package var number: Int
    package var from: String
    package var to: String
    package var reason: String
    package var isPlanned: Bool
    package var isComplete = false
    /// From the decision to the first accepted connection.
    package var milliseconds: Int?
}

package struct VolumeRecord: Sendable {
    package var id: VolumeID
    package var groupBytes: UInt64
    package var chunkBytes: UInt64
    package var dataKey: WrappedKey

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
    /// What the control plane wants of it.
    package var isRunning = true
    package var generation = 0
    /// Of its engine; they outrank those of the cluster.
    package var settings: [String: String] = [:]
    /// A loopback address of its own; in a region of several machines that of its machine.
    package var host = ""
    /// Where its engine listens there; nil: on the cluster's port.
    package var port: Int?
    /// The letter of its availability zone.
    package var zone = ""
    /// 0 is promoted first, 15 last.
    package var tier = 1
    package var memoryBytes = 0
    /// A DB instance class, such as `db.r6g.large`; empty: none was asked for.
    package var instanceClass = ""
    /// From 1; no other instance of the cluster has it.
    package var number = 1

    /// Whether an instance can have this name. Its directory, its process and its certificate have it too, and AWS's
    /// clients ask for it in lower case.
    package static func isName(_ text: String) -> Bool { text.wholeMatch(of: /[a-z][a-z0-9-]{0,62}/) != nil }
}

/// A storage node, and where the process that hosts it listens.
package struct NodeRecord: Sendable {
    package var id: NodeID
    package var role: String
    package var host: String
    package var port: Int
    package var state = State.member
    /// The node whose place it is to take, while it is joining; or had begun to take, while it is replaced itself.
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

    /// Whether its segments are at that path of its machine.
    func has(_ path: String) -> Bool { directory.map { $0 == path } ?? path.hasSuffix("/\(role)/\(id)") }
}

extension [NodeRecord] {
    /// Those that leave at the end of the replacement that is under way.
    package var replaced: [NodeID] { compactMap(\.replaces) }

    /// The six nodes that a new volume is put on, sorted: one that is being replaced has given way already.
    package var placement: [NodeID] {
        filter { [.member, .joining].contains($0.state) && !replaced.contains($0.id) }.map(\.id).sorted()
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
