// SPDX-License-Identifier: Apache-2.0

package import LayerCore
package import NIOCore
package import VolumeModel

/// What an exported segment consists of; small enough for one message. Layer numbers are the exporter's.
package struct SegmentDescription: Hashable, Sendable {
    package var layeredLSN: LSN
    package var previousEnd: LSN
    package var retiredLSN: LSN
    package var timelineBase: TimelinePoint?
    package var layers: [LayerDescriptor]
    /// Length of each layer's plain stream, or `lost`.
    package var streamBytes: [UInt64]

    /// The length of a layer whose file or index the exporter cannot read.
    static let lost = UInt64.max
    private static let magic: UInt64 = 0x3154_524f_5058_4542

    /// - Throws: `damaged` if a layer is lost. Only a segment that has the same layer can use such an export.
    package func checkWhole() throws(LayerStoreError) {
        guard let index = streamBytes.firstIndex(of: Self.lost) else { return }
        throw .damaged(layer: layers[index].number, chunk: nil, what: "its file or index cannot be read")
    }

    /// u64 magic `BEXPORT1`, u64 layered LSN, previous end, retired LSN, timeline base's microseconds and LSN, u32
    /// number of layers; per layer the manifest's row and u64 length of the plain stream. Little-endian.
    package func encode(into bytes: inout ByteBuffer) {
        bytes.writeMultipleIntegers(
            Self.magic, layeredLSN.value, previousEnd.value, retiredLSN.value, timelineBase?.microseconds ?? 0,
            timelineBase?.lsn.value ?? 0, UInt32(layers.count), endianness: .little)
        for (layer, length) in zip(layers, streamBytes) {
            layer.encode(into: &bytes)
            bytes.writeInteger(length, endianness: .little)
        }
    }

    /// - Throws: `badImport`
    package init(decoding bytes: inout ByteBuffer) throws(LayerStoreError) {
        guard
            let (magic, layered, previous, retired, time, timeLSN, count) = bytes.readMultipleIntegers(
                endianness: .little, as: (UInt64, UInt64, UInt64, UInt64, UInt64, UInt64, UInt32).self),
            magic == Self.magic
        else { throw .badImport("malformed header") }
        var layers: [LayerDescriptor] = []
        var lengths: [UInt64] = []
        for _ in 0..<count {
            guard let layer = LayerDescriptor(decoding: &bytes),
                let length = bytes.readInteger(endianness: .little, as: UInt64.self)
            else { throw .badImport("malformed layer list") }
            layers.append(layer)
            lengths.append(length)
        }
        self.init(
            layeredLSN: LSN(layered), previousEnd: LSN(previous), retiredLSN: LSN(retired),
            timelineBase: time == 0 ? nil : TimelinePoint(microseconds: time, lsn: LSN(timeLSN)), layers: layers,
            streamBytes: lengths)
    }

    init(
        layeredLSN: LSN, previousEnd: LSN, retiredLSN: LSN, timelineBase: TimelinePoint?, layers: [LayerDescriptor],
        streamBytes: [UInt64]
    ) {
        self.layeredLSN = layeredLSN
        self.previousEnd = previousEnd
        self.retiredLSN = retiredLSN
        self.timelineBase = timelineBase
        self.layers = layers
        self.streamBytes = streamBytes
    }
}

extension LayerStore {
    /// The segment as it is now, to be copied to a peer. It may have lost layers.
    package func export() -> SegmentExport { SegmentExport(current) }
}
