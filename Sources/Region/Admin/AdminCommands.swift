// SPDX-License-Identifier: Apache-2.0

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
