// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Glibc
internal import LayerCore
internal import LayerStore
internal import Locks
internal import Logging
internal import SegmentCore
internal import Synchronization
package import VolumeModel

/// A fault to inject into a storage process.
package enum StorageFault: Sendable, Hashable {
    case killNode(NodeID)
    case startNode(NodeID)
    /// Every flush takes this much longer.
    case slowDisk(milliseconds: Int)
    /// Flips bits in that many blocks of what the node has on disk.
    case corrupt(NodeID, blocks: Int)
    /// Nothing gets to these nodes or out of them over the network.
    case isolate([NodeID])
    case heal
}

/// Fault injection: what `borealis fault` does to a storage process.
extension StorageHost {
    package func inject(_ fault: StorageFault) throws {
        switch fault {
        case .killNode(let node):
            guard nodes.contains(node) else { throw CallFailure("\(node) is not hosted by this process") }
            state.withLock { stopNode(node, in: &$0) }
        case .startNode(let node): try startNode(node)
        case .slowDisk(let milliseconds): delayMilliseconds.store(milliseconds, ordering: .relaxed)
        case .corrupt(let node, let blocks): try corrupt(node, blocks: blocks)
        case .isolate(let nodes): state.withLock { $0.isolated.formUnion(nodes) }
        case .heal:
            delayMilliseconds.store(0, ordering: .relaxed)
            let (down, behind) = state.withLock { state in
                let reconnected = exchange(&state.isolated, with: []).filter(state.isReady)
                return (state.down, state.withdrawSegmentsLackingPayloads(of: reconnected))
            }
            returnToService(inBackground: behind)
            let results = down.sorted().map { node in Result { try startNode(node) } }
            for result in results { try result.get() }
        }
    }

    /// Sleeps in steps, so that healing need not wait for a long delay to end.
    func delayFlush() {
        var slept = 0
        while case let left = delayMilliseconds.load(ordering: .relaxed) - slept, left > 0 {
            let step = min(left, 100)
            usleep(UInt32(step) * 1000)
            slept += step
        }
    }

    /// Cuts the node's log into layers, then flips a bit at `blocks` random places in them.
    private func corrupt(_ node: NodeID, blocks: Int) throws {
        guard !state.withLock({ $0.down.contains(node) }) else {
            throw CallFailure("\(node) is stopped (start it with `borealis fault start-node \(node)`)")
        }
        let ids = state.withLock { state in state.segments.keys.filter { $0.node == node }.sorted() }
        guard !ids.isEmpty else { throw CallFailure("\(node) has nothing to corrupt") }
        for id in ids { cutLayers(id.groupKey) }
        var files: [(path: String, bytes: Int)] = []
        for id in ids {
            let directory = segmentDirectory(id, nodeDirectory(node))
            for name in try Directory.names(in: directory) where name.hasPrefix("layer") && !name.hasSuffix(".tmp") {
                var info = stat()
                let path = "\(directory)/\(name)"
                if stat(path, &info) == 0, info.st_mode & S_IFMT == S_IFREG, info.st_size > 4096 {
                    files.append((path, Int(info.st_size)))
                }
            }
        }
        guard !files.isEmpty else { throw CallFailure("\(node) has no layers to corrupt yet") }
        for _ in 0..<blocks {
            guard let file = files.randomElement() else { break }
            let fd = open(file.path, O_RDWR | O_CLOEXEC)
            // Merging may have removed it meanwhile.
            if fd < 0 && errno == ENOENT { continue }
            guard fd >= 0 else { throw StorageFailure("open", path: file.path, errno: errno) }
            defer { close(fd) }
            let offset = off_t(Int.random(in: 256..<file.bytes - 64))
            var byte: UInt8 = 0
            guard pread(fd, &byte, 1, offset) == 1 else { continue }
            byte ^= 0x10
            pwrite(fd, &byte, 1, offset)
        }
        logger.warning("corrupted layers for fault injection", metadata: ["node": "\(node)", "blocks": "\(blocks)"])
    }
}
