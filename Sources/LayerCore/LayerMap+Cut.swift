// SPDX-License-Identifier: Apache-2.0

public import NIOCore
public import VolumeModel

extension LayerMap {
    /// Sorts the next batches into deltas of about `deltaBytes` each.
    ///
    /// - Parameters:
    ///   - batches: the group's parts in order; those that the layers have already are skipped
    ///   - upTo: the LSN that the group is complete to
    ///   - finish: ends the delta whose chunks were emitted; the descriptor lacks its number and bytes
    /// - Returns: the map's position once it lists the new deltas
    /// - Throws: `brokenChain`, `badRecord`
    public func writeDeltas(
        of batches: [(BatchHeader, ByteBuffer)], upTo: LSN, deltaBytes: UInt64, emit: (PlainChunk) -> Void,
        finish: (LayerDescriptor) -> Void
    ) throws -> (layeredLSN: LSN, previousEnd: LSN) {
        var start = layeredLSN
        var lastEnd = previousEnd
        var builder = DeltaLayerBuilder()
        func close(_ end: LSN) throws {
            var isEmpty = true
            let keys = try builder.build { chunk in
                isEmpty = false
                emit(chunk)
            }
            let layer = LayerDescriptor(
                number: 0, kind: .delta, start: start, end: end, first: keys?.lowerBound ?? .lowest,
                last: keys?.upperBound ?? .lowest)
            if !isEmpty { finish(layer) }
            builder = DeltaLayerBuilder()
            start = end
        }
        for (header, payload) in batches where header.end > previousEnd {
            guard header.previous == lastEnd else {
                throw LayerCoreError.brokenChain(expected: lastEnd, found: header.previous)
            }
            if header.end > upTo { break }
            try builder.add(header, payload)
            lastEnd = header.end
            if UInt64(builder.bytes) >= deltaBytes { try close(header.end) }
        }
        let end = max(upTo, layeredLSN)
        if builder.bytes > 0 { try close(end) }
        return (end, lastEnd)
    }
}
