// SPDX-License-Identifier: Apache-2.0

internal import Keyring
internal import LayerCore
package import NIOCore
internal import VolumeModel

/// A segment's layers at one moment, to be copied to a peer.
///
/// While the export is held its layers stay readable, whatever is compacted meanwhile. A peer seals with another key,
/// so a layer travels as a *plain stream*, over a channel that encrypts: per chunk a front of 24 bytes, little-endian
/// (u8 kind, u8 flags as in the index, u16 zero, u32 length, u64 file and u64 block of the first key), then the opened
/// bytes, compressed if they are stored so.
package final class SegmentExport: Sendable {
    static let frontBytes = 24

    /// What the importer is to be made with.
    package let description: SegmentDescription
    private let live: [UInt32: LiveLayer]
    /// Per layer, where each chunk begins in the plain stream, and the end.
    private let offsets: [UInt32: [UInt64]]

    init(_ set: LayerSet) {
        var offsets: [UInt32: [UInt64]] = [:]
        var lengths: [UInt64] = []
        for live in set.all {
            var at: [UInt64] = [0]
            for row in live.file.rows {
                at.append(
                    at[at.count - 1] + UInt64(Self.frontBytes) + UInt64(row.length) - UInt64(Sealer.tagBytes))
            }
            offsets[live.layer.number] = at
            lengths.append(live.file.damage == nil ? at[at.count - 1] : SegmentDescription.lost)
        }
        self.offsets = offsets
        live = Dictionary(uniqueKeysWithValues: set.all.map { ($0.layer.number, $0) })
        description = SegmentDescription(
            layeredLSN: set.layeredLSN, previousEnd: set.previousEnd, retiredLSN: set.retiredLSN,
            timelineBase: set.timelineBase, layers: set.all.map(\.layer), streamBytes: lengths)
    }

    /// A part of a layer's plain stream; shorter than `count` only at its end or before a chunk that cannot be read,
    /// and empty beyond the end.
    /// - Throws: `damaged` for the first chunk; `badImport` if there is no such layer
    package func read(layer number: UInt32, offset: UInt64, count: Int) throws -> ByteBuffer {
        guard let live = live[number], let offsets = offsets[number] else {
            throw LayerStoreError.badImport("no layer \(number)")
        }
        try live.checkWhole()
        var result = ByteBuffer()
        var at = offset
        let end = min(offset.addingReportingOverflow(UInt64(max(count, 0))).partialValue, offsets[offsets.count - 1])
        var index = (offsets.firstIndex { $0 > offset } ?? offsets.count) - 1
        while at < end, index < live.file.rows.count {
            let chunk: StoredChunk
            do { chunk = try live.file.storedChunk(index) } catch {
                guard at > offset else { throw error }
                break
            }
            var frame = ByteBuffer()
            frame.reserveCapacity(Self.frontBytes + chunk.bytes.readableBytes)
            frame.writeMultipleIntegers(
                chunk.kind.rawValue, chunk.flags.rawValue, UInt16(0), UInt32(chunk.bytes.readableBytes),
                chunk.first.file.value,
                chunk.first.block, endianness: .little)
            frame.writeImmutableBuffer(chunk.bytes)
            frame.moveReaderIndex(forwardBy: Int(at - offsets[index]))
            let wanted = min(frame.readableBytes, Int(end - at))
            if let part = frame.readSlice(length: wanted) { result.writeImmutableBuffer(part) }
            at += UInt64(wanted)
            index += 1
        }
        return result
    }
}
