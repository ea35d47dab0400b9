// SPDX-License-Identifier: Apache-2.0

internal import LayerCore
internal import LogWire
internal import NIOCore
package import VolumeModel

/// A clone's segment begins with the layers of its source.
///
/// Layer files are immutable, so the clone hard-links them. Each segment merges and unlinks independently, and a file
/// remains as long as either needs it. Only the delta that spans the LSN is rewritten, without its later records.
extension LayerStore {
    /// Makes the same segment of another volume, as this one was at an LSN. Durable on return.
    ///
    /// - Parameters:
    ///   - volume: has the same data key
    ///   - path: an empty directory on this one's file system
    ///   - lsn: at or below what is layered, or no part lies between
    /// - Throws: `notRetained` if that state cannot be told from later ones any more, `damaged`, `system`; the
    ///   directory then holds no valid segment
    package func clone(to volume: VolumeID, in path: String, at lsn: LSN) throws {
        let target = identity.inVolume(volume)
        let directory = try StoreDirectory(path, on: self.directory.disk)
        let set = try withFiles { set in
            try Self.check(set, at: lsn)
            for live in set.all where live.layer.end <= lsn {
                let name = LayerFormat.name(live.layer.number)
                do { try directory.link(name, of: self.directory) } catch {
                    guard (try? self.directory.names().contains(name)) == false else { throw error }
                    throw LayerStoreError.damaged(layer: live.layer.number, chunk: nil, what: "its file is missing")
                }
            }
        }
        let shared = set.all.filter { $0.layer.end <= lsn }
        // Reusing the number of one of the source's later layers is safe, because each layer has its own salt.
        let number = (shared.map(\.layer.number).max() ?? 0).addingReportingOverflow(1)
        guard !number.overflow, number.partialValue < .max else { throw LayerStoreError.numbersExhausted }
        var manifest = set.manifest(numbersBelow: number.partialValue + 1)
        manifest.layeredLSN = lsn
        manifest.previousEnd = lsn
        manifest.origins = Set(shared.map(\.file.identity.volume)).sorted()
        manifest.layers = shared.map { live in
            var layer = live.layer
            layer.through = min(layer.through, lsn)
            return layer
        }
        if let last = set.deltas.first(where: { $0.layer.start < lsn && $0.layer.end > lsn }) {
            let writer = try LayerWriter(
                number.partialValue, directory: directory, identity: target, sealer: sealer, onStep: nil)
            if let made = try write(last, upTo: lsn, to: writer) { manifest.layers.append(made.layer) }
        }
        try manifest.write(to: directory, target)
        try directory.sync()
    }

    /// An image is as of one LSN and is never split, so none may be newer than `lsn`.
    private static func check(_ set: LayerSet, at lsn: LSN) throws(LayerStoreError) {
        guard set.retiredLSN <= lsn, set.images.allSatisfy({ $0.layer.end <= lsn }),
            set.deltas.allSatisfy({ $0.layer.answers(lsn) })
        else { throw .notRetained(lsn) }
        for live in set.all where live.layer.end <= lsn || live.layer.start < lsn { try live.checkWhole() }
    }

    /// Writes a delta without what came after an LSN.
    /// - Returns: nil if nothing is left
    private func write(_ delta: LiveLayer, upTo lsn: LSN, to writer: LayerWriter) throws -> LiveLayer? {
        var isEmpty = true
        func append(_ chunk: PlainChunk) throws {
            isEmpty = false
            try writer.append(StoredChunk(chunk))
        }
        var merge = LayerMerge(
            image: nil, deltas: [try reader.cursor([delta], BlockKey.lowest...BlockKey.highest)],
            tombstones: TombstoneSet(),
            after: .zero, through: lsn)
        // Without points, no versions are coalesced.
        var entries = DeltaThinner(points: [])
        var keys: ClosedRange<BlockKey>?
        while let group = try merge.next() {
            guard !group.deltas.isEmpty else { continue }
            keys = (keys?.lowerBound ?? group.key)...group.key
            try entries.append(group, append)
        }
        try entries.flush(append)
        var zeros = try reader.tombstones([delta]).sorted.filter { $0.lsn <= lsn }
        try ChunkRows.emit(tombstones: &zeros, append)
        for index in delta.file.chunks(of: .records) {
            let records = try Self.records(try delta.file.chunk(index), upTo: lsn)
            if records.readableBytes > 0 {
                try append(PlainChunk(kind: .records, first: .lowest, bytes: records))
            }
        }
        // A timestamp's LSN is the start of its batch.
        try ChunkRows.emit(timeline: try timeline(delta).filter { $0.lsn < lsn }, append)
        guard !isEmpty else { return nil }
        return try writer.finish(
            LayerDescriptor(
                number: 0, kind: .delta, start: delta.layer.start, end: lsn, first: keys?.lowerBound ?? .lowest,
                last: keys?.upperBound ?? .lowest, points: delta.layer.points.filter { $0 <= lsn }))
    }

    /// The prefix of the records up to `lsn`. They must be in log order.
    private static func records(_ all: ByteBuffer, upTo lsn: LSN) throws -> ByteBuffer {
        var decoder = RecordDecoder(all)
        var length = 0
        while let (header, _) = try decoder.nextRaw(), header.lsn <= lsn { length += Int(header.length) }
        return all.getSlice(at: all.readerIndex, length: length) ?? ByteBuffer()
    }
}
