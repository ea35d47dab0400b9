// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Glibc
internal import Locks
internal import Logging
internal import NIOCore
internal import NamespaceCore
internal import QuorumCore
internal import StorageNode
internal import StorageWire
internal import Threads
internal import VolumeModel

/// Serving blocks that the local cache lacks.
///
/// An absent block has not been written since it was laid out or evicted, so its version at the VDL is current,
/// regardless of writes in flight. Fetches bypass the pump, so reads continue while commits wait for a slow disk or a
/// write quorum.
extension VolumeDriver {
    /// Each stripe of a file is read from one node.
    private static let stripeBytes: UInt64 = 128 << 20

    /// Answers a request that has been taken. Blocks.
    func serve(_ fetch: Ring.Fetch, _ ring: Ring) {
        do {
            yieldToEviction()
            let buffer = UnsafeMutableRawBufferPointer(rebasing: ring.fetchBuffer(fetch.slot)[..<fetch.length])
            try read(fetch.file, offset: fetch.offset, into: buffer)
            let isPrefetching = core.withLock { core in
                core.counters.fetches += 1
                core.counters.fetchedBytes += UInt64(fetch.length)
                core.prefetch.touched(fetch.file, at: fetch.offset)
                return core.prefetch.next != nil
            }
            ring.finishFetch(fetch.slot)
            if isPrefetching { keeperBell.signal() }
        } catch {
            logger.error(
                "fetch failed", metadata: ["file": "\(fetch.file)", "offset": "\(fetch.offset)", "error": "\(error)"])
            ring.finishFetch(fetch.slot, error: EIO)
        }
    }

    /// False once the driver has failed or stopped serving the ring.
    func isServing(_ ring: Ring) -> Bool { core.withLock { $0.isServing(ring) } }

    /// How long to retry when no node answers.
    static let fetchRetryNanoseconds: Int64 = 30_000_000_000

    /// Fills the buffer with a file's content as of the VDL. `offset` must be block-aligned.
    func read(
        _ file: FileID, offset: UInt64, into buffer: UnsafeMutableRawBufferPointer,
        retryNanoseconds: Int64 = VolumeDriver.fetchRetryNanoseconds
    ) throws {
        memset(buffer.baseAddress!, 0, buffer.count)
        guard let file = configuration.mode == .writer ? file : core.withLock({ $0.counterparts[file] }) else {
            throw DriverError("the volume does not have the file")
        }
        let deadline = bx_monotonic_ns() + retryNanoseconds
        var at = offset
        let end = offset + UInt64(buffer.count)
        while at < end {
            let chunk = at / configuration.chunkBytes
            let until = min(end, (chunk + 1) * configuration.chunkBytes)
            let part = UnsafeMutableRawBufferPointer(rebasing: buffer[Int(at - offset)..<Int(until - offset)])
            let source = core.withLock { self.source(of: file, chunk: chunk, &$0) }
            try fill(part, from: source, offset: at, retryNanoseconds: retryNanoseconds)
            // Only zeros remain if the file was removed, or truncated and regrown in another group. A reader may not
            // have replayed that: the writer's crash recovery repeats truncations.
            if source.isFromOldView, part.allSatisfy({ $0 == 0 }) {
                do { try refreshView() } catch _ where bx_monotonic_ns() < deadline { usleep(100_000) }
            } else {
                at = until
            }
        }
        // Storage drops a removed file's content even if the file is still open. Zeros would be mistaken for its data.
        guard core.withLock({ $0.namespace.map { $0.size(of: file) != nil } ?? true }) else {
            throw DriverError("the file has been removed")
        }
    }

    /// Where the volume has a chunk of a file.
    private struct Source {
        var file: FileID
        var group: GroupID
        /// Whether the group was looked up in a namespace older than `lsn`.
        var isFromOldView: Bool
        var lsn: LSN
        /// The SCL that a node needs to answer as of `lsn`.
        var complete: LSN
        var nodes: [NodeID]
        /// The nodes that have not acknowledged `complete`. Only a writer knows them.
        var behind: [NodeID]
    }

    private func source(of file: FileID, chunk: UInt64, _ core: inout Core) -> Source {
        let group = core.namespace?.group(of: file, chunk: chunk) ?? .namespace
        let complete = max(core.writer?.pgcl(of: group) ?? .zero, core.requiredSCLs[group] ?? .zero)
        let nodes = core.writer?.membership(of: group)?.nodes ?? transport.nodes
        return Source(
            file: file, group: group, isFromOldView: core.view?.lsn ?? core.vdl < core.vdl, lsn: core.vdl,
            complete: complete, nodes: nodes,
            behind: nodes.filter { core.writer?.scl(of: group, on: $0) ?? complete < complete })
    }

    /// Fills the buffer from the first node whose answer arrives intact.
    private func fill(
        _ buffer: UnsafeMutableRawBufferPointer, from source: Source, offset: UInt64, retryNanoseconds: Int64
    ) throws {
        func call(_ node: NodeID) -> ServiceCall {
            .blocks(
                volume: configuration.volume, group: source.group, node: node, file: source.file,
                first: offset / UInt64(BX_BLOCK), count: (UInt32(buffer.count) + BX_BLOCK - 1) / BX_BLOCK,
                at: source.lsn, complete: source.complete)
        }
        let stripe = Int(UInt32(truncatingIfNeeded: source.file.value &+ offset / Self.stripeBytes))
        let deadline = bx_monotonic_ns() + retryNanoseconds
        var failures: [String] = []
        repeat {
            let order = core.withLock {
                $0.preference.order(
                    source.nodes, stripe: stripe, now: bx_monotonic_ns(), isRemote: transport.isRemote,
                    isBehind: source.behind.contains)
            }
            let found = transport.answers(from: order, to: call) { node, answer in
                try BlockAnswer.read(answer, into: buffer)
                return node
            }
            let first = found.good.first
            core.withLock { core in
                // The nodes that were asked earlier have failed or are slow.
                for node in order.prefix(while: { $0 != first }) {
                    core.preference.failed(node, now: bx_monotonic_ns())
                }
                if let first { core.preference.answered(first) }
            }
            if first != nil { return }
            failures = found.failures
            // No node can answer now; one may be catching up.
            let seen = changes.value
            if bx_monotonic_ns() < deadline { changes.wait(seen: seen, milliseconds: 100) }
        } while bx_monotonic_ns() < deadline && core.withLock({ $0.failure == nil })
        throw DriverError("no node has the blocks: \(failures.joined(separator: "; "))")
    }
}

extension VolumeDriver.Core {
    func isServing(_ ring: Ring) -> Bool { phase == .attached && self.ring === ring && fetchServer != nil }

    fileprivate var namespace: Namespace? { builder?.namespace ?? view?.namespace }
}
