// SPDX-License-Identifier: Apache-2.0

internal import Glibc
internal import LayerStore
internal import Locks
internal import Threads
internal import VolumeModel

/// A node whose disk hangs is taken out like one whose disk fails. Otherwise it would hold up the threads that cut and
/// merge layers for all nodes, and in the end their commits.
///
/// Only nodes on another file system than the journal are watched: if that one hangs, no node can commit anyway.
extension StorageHost {
    /// Runs the file operations in a node's directory. Do not use it under the state lock.
    func disk(of node: NodeID) -> any Disk { state.withLock { $0.disks[node] } ?? BlockingDisk() }

    /// Starts watching a node's disk if that is needed, and replaces a watch that has timed out once the disk responds.
    /// - Parameter directory: of a node that this host does not know
    func watchDisk(of node: NodeID, at directory: String? = nil) {
        if let disk = state.withLock({ $0.disks[node] }), !disk.hasRecovered { return }
        let directory = directory ?? nodeDirectory(node)
        let disk = WatchedDisk(timeoutSeconds: configuration.diskTimeoutSeconds) { [weak self] in
            self?.noteFailure(of: node, .timeout(in: directory))
        }
        let journal = deviceNumber(of: configuration.directory)
        let isShared = disk.perform { deviceNumber(of: directory) ?? journal == journal } ?? false
        if !isShared { disk.addThreads() }
        state.withLock { $0.disks[node] = isShared ? nil : disk }
    }

    /// Takes a node out, unless it has failed already or is gone.
    func noteFailure(of node: NodeID, _ failure: StorageFailure) {
        state.withLock { state in
            guard state.nodes.contains(node), state.failed[node] == nil else { return }
            takeOut(node, failure, in: &state)
        }
        layering.signal()
    }
}

private func deviceNumber(of path: String) -> dev_t? {
    var info = stat()
    return stat(path, &info) == 0 ? info.st_dev : nil
}
