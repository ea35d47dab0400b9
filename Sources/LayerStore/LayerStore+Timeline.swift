// SPDX-License-Identifier: Apache-2.0

package import LayerCore
internal import LogWire
internal import NIOCore
package import VolumeModel

extension LayerStore {
    /// Wall-clock times and their LSNs, in the order of the log; the first at or below the retired LSN.
    ///
    /// From the layers; the tail's timestamps follow. O(points), and there is one for each second in which something
    /// was written.
    ///
    /// - Parameter lsn: limits the result to a range that includes the first point at or after it and the point before;
    ///   nil for all points
    package func timeline(tail: TailIndex, around lsn: LSN? = nil) throws -> [TimelinePoint] {
        let batches = tail.batches(after: .zero, through: LSN(.max))
        let set = try layerSet(below: tail)
        // A gap would look like a period without writes.
        for live in set.deltas { try live.checkWhole() }
        let chunks = set.deltas.flatMap { live in live.file.chunks(of: .timeline).map { (live, $0) } }
        var stretch = chunks.indices
        if let lsn {
            let next = try chunks.partitioningIndex { try times($0, $1).last?.lsn ?? .zero >= lsn }
            stretch = (next - 1..<next + 1).clamped(to: stretch)
        }
        var points = set.timelineBase.flatMap { stretch.lowerBound == 0 ? [$0] : nil } ?? []
        for (live, index) in chunks[stretch] {
            let last = points.last?.lsn
            points += try times(live, index).filter { point in last.map { point.lsn > $0 } ?? true }
        }
        guard stretch.upperBound == chunks.count else { return points }
        for (header, payload) in batches where header.end > set.layeredLSN {
            var decoder = RecordDecoder(payload)
            do {
                while let (record, body) = try decoder.nextRaw() {
                    guard record.kind == .timestamp,
                        let time = body.getInteger(at: body.readerIndex, endianness: .little, as: UInt64.self),
                        points.last?.lsn != header.start
                    else { continue }
                    points.append(TimelinePoint(microseconds: time, lsn: header.start))
                }
            } catch {
                throw LayerStoreError.badRecord(RecordTrouble(batchEnd: header.end, what: "\(error)"))
            }
        }
        return points
    }

    func timeline(_ live: LiveLayer) throws -> [TimelinePoint] {
        try live.checkWhole()
        return try live.file.chunks(of: .timeline).flatMap { try times(live, $0) }
    }

    private func times(_ live: LiveLayer, _ index: Int) throws -> [TimelinePoint] {
        do {
            return try TimelinePoint.decode(try chunk(live.file, index))
        } catch is LayerCoreError {
            throw LayerStoreError.damaged(layer: live.layer.number, chunk: UInt32(index), what: "malformed")
        }
    }
}
