// SPDX-License-Identifier: Apache-2.0

package import LayerCore
internal import LogWire
internal import NIOCore
package import NamespaceCore
internal import Synchronization
package import VolumeModel

extension LayerStore {
    /// The namespace as of an LSN; group 0 only (other groups have none).
    ///
    /// Uses the nearest snapshot at or below, and the records after it. The namespace at the layered LSN is cached.
    /// - Throws: `notRetained`, `damaged`, `badRecord`
    package func namespace(at lsn: LSN, tail: TailIndex) throws -> Namespace {
        let batches = tail.batches(after: .zero, through: LSN(.max))
        let set = try layerSet(below: tail)
        var namespace = try namespace(in: set, at: min(lsn, set.layeredLSN))
        for (header, payload) in batches where header.end > set.layeredLSN && header.start < lsn {
            do {
                try namespace.apply(records: payload, after: set.layeredLSN, through: lsn)
            } catch {
                throw LayerStoreError.badRecord(RecordTrouble(batchEnd: header.end, what: "\(error)"))
            }
        }
        return namespace
    }

    /// From the layers alone; `lsn` is not above the layered LSN.
    func namespace(in set: LayerSet, at lsn: LSN) throws -> Namespace {
        var from = LSN.zero
        var namespace = Namespace()
        let known = namespaceCache.withLock { $0 }
        let snapshot = set.namespaces.last { $0.layer.end <= lsn }
        if let known, known.lsn <= lsn, known.lsn >= snapshot?.layer.end ?? .zero, known.lsn >= set.retiredLSN {
            (from, namespace) = known
        } else if let snapshot {
            from = snapshot.layer.end
            namespace = try decode(snapshot)
        }
        guard from == lsn || from >= set.retiredLSN else { throw LayerStoreError.notRetained(lsn) }
        for live in set.deltas where live.layer.end > from && live.layer.start < lsn {
            try live.checkWhole()
            for index in live.file.chunks(of: .records) {
                let records = try chunk(live.file, index)
                do {
                    try namespace.apply(records: records, after: from, through: lsn)
                } catch {
                    throw LayerStoreError.damaged(layer: live.layer.number, chunk: UInt32(index), what: "\(error)")
                }
            }
        }
        if lsn == set.layeredLSN { namespaceCache.withLock { $0 = (lsn, namespace) } }
        return namespace
    }

    private func decode(_ live: LiveLayer) throws -> Namespace {
        var bytes = ByteBuffer()
        try live.checkWhole()
        for index in live.file.chunks(of: .snapshot) { bytes.writeImmutableBuffer(try chunk(live.file, index)) }
        do {
            return try Namespace(decoding: bytes)
        } catch {
            throw LayerStoreError.damaged(layer: live.layer.number, chunk: nil, what: "\(error)")
        }
    }

    /// A durable snapshot of the namespace.
    func writeNamespace(_ namespace: Namespace, at lsn: LSN, _ twins: LayerTwins) throws -> [LiveLayer?] {
        let writer = try twins.newWriter()
        try ChunkRows.emit(snapshot: namespace.encoded) { try writer.append($0) }
        return try writer.finish(LayerDescriptor(number: 0, kind: .namespace, start: lsn, end: lsn))
    }
}
