// SPDX-License-Identifier: Apache-2.0

internal import LayerCore
internal import LayerStore
internal import Locks
internal import LogWire
package import NIOCore
internal import NamespaceCore
internal import SegmentCore
package import StorageWire
internal import VolumeModel

/// Answering calls: reads as of an LSN, and inspection.
extension StorageHost {
    /// Thrown errors are sent to the caller as text.
    package func answer(_ call: ServiceCall) throws -> ByteBuffer {
        switch call {
        case .blocks(let volume, let group, let node, let file, let first, let count, let at, let complete):
            let id = SegmentID(volume: volume, group: group, node: node)
            let blocks = try read(id, file, first, count, at: at, complete: complete)
            var answer = ByteBuffer()
            answer.reserveCapacity(Int(count) * (BlockAnswer.blockBytes + 4))
            for block in blocks { BlockAnswer.write(block, to: &answer) }
            return answer
        case .digests(let volume, let group, let node, let file, let first, let count, let at, let complete):
            let id = SegmentID(volume: volume, group: group, node: node)
            var answer = ByteBuffer()
            for block in try read(id, file, first, count, at: at, complete: complete) {
                answer.writeLittle(BlockAnswer.checksum(of: block))
            }
            return answer
        case .namespace(let volume, let node, let at, let complete):
            let id = SegmentID(volume: volume, group: .namespace, node: node)
            let (layers, tail) = try view(id, at: at, complete: complete)
            return try blaming(id, layers) { try layers.namespace(at: at, tail: tail).encoded }
        case .log(let volume, let group, let node, let after, let limit):
            return try log(SegmentID(volume: volume, group: group, node: node), after: after, limit: limit)
        case .inventory(let volume):
            return try StorageInventory(nodes: status(ofNamespace: volume)).encoded
        case .lineage(let peer):
            return answerLineage(peer)
        case .pin(let volume, let node, let holder, let at, let seconds):
            try pin(volume, node, holder: holder, at: at, seconds: seconds)
            return ByteBuffer()
        case .tail(let volume, let node):
            let id = SegmentID(volume: volume, group: .namespace, node: node)
            let tail = try state.withLock { state throws(CallFailure) in
                try readable(id, complete: .zero, in: state).machine.tail
            }
            var answer = ByteBuffer()
            tail.write(to: &answer)
            return answer
        case .layers(let volume, let group, let node, let atLeast):
            let id = SegmentID(volume: volume, group: group, node: node)
            return try blaming(id) { try beginExport(id, atLeast: atLeast) }
        case .layerContent(let copy, let layer, let offset, let count):
            return try readExport(copy, layer: layer, offset: offset, count: count)
        case .timeline(let volume, let node, let around):
            return try timeline(SegmentID(volume: volume, group: .namespace, node: node), around: around)
        case .audit(let volume, let node):
            return try answerAudit { $0.volume == volume && $0.node == node }
        case .scrub(let volume, let group, let node, let layer, let chunk):
            let id = SegmentID(volume: volume, group: group, node: node)
            return try answerScrub(id, from: ScrubPosition(layer: layer, chunk: chunk))
        case .clone(let volume, let group, let node, let end, let at, let clone, let tenure):
            let id = SegmentID(volume: volume, group: group, node: node)
            return try blaming(id) {
                try self.clone(id, layeredTo: end, at: at, to: clone, under: tenure)
                return ByteBuffer()
            }
        }
    }

    /// A segment's layers and an index of what is not in them, both good for reads at `at`.
    ///
    /// - Throws: if the node has not got everything that a read at `at` may need
    func view(_ id: SegmentID, at: LSN, complete: LSN) throws -> (LayerStore, TailIndex) {
        let (layers, tail) = try state.withLock { state throws(CallFailure) in
            let segment = try readable(id, complete: complete, in: state)
            return (segment.layers, segment.tail)
        }
        let index = try tail.index { known in
            try state.withLock { state throws(CallFailure) in
                let machine = try readable(id, complete: complete, in: state).machine
                // Later parts may be annulled without the knowledge of a node that was down.
                let limit = max(complete, machine.complete)
                return (machine.floor.lsn, machine.history(after: known, asOf: at).filter { $0.end <= limit })
            }
        }
        return (layers, index)
    }

    private func readable(_ id: SegmentID, complete: LSN, in state: State) throws(CallFailure) -> HostedSegment {
        guard state.isReady(id.node), !state.isolated.contains(id.node) else {
            throw CallFailure("\(id.node) is down")
        }
        guard let segment = state.segments[id] else {
            throw CallFailure("\(id.node) has no \(id.group) of \(id.volume)")
        }
        guard segment.isServing else { throw CallFailure("\(id) is being copied from a peer") }
        guard segment.machine.scl >= complete else {
            throw CallFailure("\(id) is complete only up to \(segment.machine.scl), not \(complete)")
        }
        return segment
    }

    private func read(
        _ id: SegmentID, _ file: FileID, _ first: UInt64, _ count: UInt32, at: LSN, complete: LSN
    ) throws -> [ByteBuffer?] {
        guard count <= 1024 else { throw CallFailure("a call can read at most 1024 blocks") }
        guard first <= .max - UInt64(count) else { throw CallFailure("block \(first) is out of range") }
        let (layers, tail) = try view(id, at: at, complete: complete)
        if layers.excessReads.takeNews() { considerMerging(id.groupKey) }
        return try blaming(id, layers) {
            try layers.blocks(file: file, range: first..<(first + UInt64(count)), at: at, tail: tail)
        }
    }

    /// Times and their LSNs: for each a u64 in microseconds and a u64.
    private func timeline(_ id: SegmentID, around lsn: LSN?) throws -> ByteBuffer {
        let complete = state.withLock { $0.segments[id]?.machine.complete } ?? .zero
        let (layers, tail) = try view(id, at: complete, complete: .zero)
        var answer = ByteBuffer()
        for point in try blaming(id, layers, { try layers.timeline(tail: tail, around: lsn) }) {
            answer.writeMultipleIntegers(point.microseconds, point.lsn.value, endianness: .little)
        }
        return answer
    }

    /// Retained parts after an LSN: for each a u64 start, u64 end, u32 epoch, u32 length, and the opened records.
    private func log(_ id: SegmentID, after: LSN, limit: UInt32) throws -> ByteBuffer {
        let found = state.withLock { state -> (GroupTail, [BatchHeader])? in
            guard state.isReady(id.node) else { return nil }
            return state.segments[id].map { segment in
                (segment.tail, segment.machine.history(after: after, upTo: segment.machine.complete))
            }
        }
        guard let (tail, history) = found else { throw CallFailure("\(id.node) has no \(id.group) of \(id.volume)") }
        var answer = ByteBuffer()
        for header in history.prefix(Int(limit)) {
            guard let plain = tail.open(header), answer.readableBytes + plain.readableBytes < Frame.longest / 2 else {
                break
            }
            answer.writeMultipleIntegers(
                header.start.value, header.end.value, header.epoch.value, UInt32(plain.readableBytes),
                endianness: .little)
            answer.writeImmutableBuffer(plain)
        }
        return answer
    }
}
