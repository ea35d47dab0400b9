// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Glibc
internal import LayerStore
internal import Locks
internal import Logging
internal import SegmentCore
internal import Synchronization
package import VolumeModel

/// Adding and removing nodes while the host runs, which is how a lost node is replaced.
extension StorageHost {
    /// The nodes of this host, sorted.
    package var nodes: [NodeID] { state.withLock { $0.nodes } }

    /// Adds an empty node. Its segments are created when a writer installs their tenures. Idempotent.
    ///
    /// - Parameter directory: where its segments go; nil: in the host's directory
    /// - Throws: if the node's directory cannot be created or is not empty
    package func addNode(_ node: NodeID, directory: String?) throws {
        guard !nodes.contains(node) else { return }
        let path = directory ?? "\(configuration.directory)/\(node)"
        try makeDirectory(path)
        guard try Directory.ownNames(in: path).isEmpty else {
            throw StorageFailure("use the directory of a new node", path: path, errno: ENOTEMPTY)
        }
        state.withLock { state in
            state.directories[node] = path
            state.nodes = (state.nodes + [node]).sorted()
            if state.isolated.contains(where: { $0.zoneName == node.zoneName }) { state.isolated.insert(node) }
        }
        watchDisk(of: node)
        logger.notice("node added", metadata: ["node": "\(node)", "directory": "\(path)"])
    }

    /// Removes a node that has left all memberships, and its data on disk. Idempotent.
    /// - Parameter directory: the node's own, which a process that has restarted without the node does not know
    package func removeNode(_ node: NodeID, directory: String? = nil) {
        if !nodes.contains(node) { watchDisk(of: node, at: directory) }
        let (path, disk) = (directory ?? nodeDirectory(node), disk(of: node))
        let wasHosted = creating.withLock { _ in
            state.withLock { state in
                guard state.nodes.contains(node) else { return false }
                forget(node, in: &state)
                state.nodes.removeAll { $0 == node }
                state.down.remove(node)
                state.starting.remove(node)
                state.isolated.remove(node)
                state.failed[node] = nil
                state.directories[node] = nil
                return true
            }
        }
        closeLayers(of: node)
        // A user may have chosen the directory and put other files there since.
        for name in disk.names(in: path) {
            guard VolumeID(text: name) != nil || name == "probe" || name.hasPrefix("lineage") else { continue }
            disk.removeTree("\(path)/\(name)")
        }
        _ = disk.perform { rmdir(path) }
        // A repeated removal must not wait for a hung disk either.
        if disk.lacks(path) {
            state.withLock { $0.disks[node] = nil }
        } else {
            logger.warning("a removed node's directory remains: delete it if needed", metadata: ["path": "\(path)"])
        }
        if wasHosted { logger.notice("node removed", metadata: ["node": "\(node)"]) }
    }

    /// Drops what is known of a node's segments, as its crash would.
    func forget(_ node: NodeID, in state: inout State) {
        for id in state.segments.keys where id.node == node {
            if let segment = state.removeSegment(id) {
                state.abandoned[node, default: []].append(segment.layers)
            }
        }
        state.queue = state.queue.compactMap { $0.without(node) }
    }

    /// Waits for changes in progress to a forgotten node's layers, and prevents further ones.
    func closeLayers(of node: NodeID) {
        for layers in state.withLock({ $0.abandoned.removeValue(forKey: node) ?? [] }) { layers.close() }
    }

    /// Where a node keeps its segments' layers.
    func nodeDirectory(_ node: NodeID) -> String {
        state.withLock { $0.directories[node] } ?? "\(configuration.directory)/\(node)"
    }
}
