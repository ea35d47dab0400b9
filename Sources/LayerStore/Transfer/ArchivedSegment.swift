// SPDX-License-Identifier: Apache-2.0

package import Keyring
package import LayerCore
package import NIOCore
package import VolumeModel

/// A segment's layers at one moment as a backup keeps them: a manifest, and layer files that it shares with earlier
/// backups.
///
/// The manifest and files have a storage node's format, and are sealed for a node that does not exist. So they are read
/// by putting them into a directory and opening a `LayerStore` there.
package struct ArchivedSegment: Sendable {
    /// `-0`, which is never a real node's name.
    private static let node = NodeID(zone: UInt8(ascii: "-"), number: 0)
    package static let manifestName = Manifest.name
    package static func fileName(_ number: UInt32) -> String { LayerFormat.name(number) }

    package static func identity(_ volume: VolumeID, _ group: GroupID) -> SegmentID {
        SegmentID(volume: volume, group: group, node: node)
    }

    /// Reads and authenticates all of a layer's file in a directory.
    /// - Throws: `damaged`, or a system error
    package static func verify(
        _ layer: LayerDescriptor, of volume: VolumeID, _ group: GroupID, dataKey: DataKey, directory: String
    ) throws {
        let identity = identity(volume, group)
        let file = try LayerFile.open(
            layer, StoreDirectory(directory, on: BlockingDisk()), identity, origins: [],
            Sealer(dataKey: dataKey, purpose: identity.sealingPurpose))
        if let what = file.damage { throw LayerStoreError.damaged(layer: layer.number, chunk: nil, what: what) }
        defer { file.forgetPages() }
        for index in file.rows.indices { _ = try file.chunk(index) }
    }

    private let identity: SegmentID
    private var manifest = Manifest()

    /// An empty archive.
    package init(_ volume: VolumeID, _ group: GroupID) { identity = Self.identity(volume, group) }

    /// - Throws: `badManifest`
    package init(_ volume: VolumeID, _ group: GroupID, decoding bytes: ByteBuffer) throws(LayerStoreError) {
        self.init(volume, group)
        manifest = try Manifest(decoding: bytes, identity)
        // A backup's layers are all sealed for its own volume. A clone's have the same key, and must not pass for them.
        manifest.origins = []
    }

    package var encoded: ByteBuffer { manifest.encode(identity) }
    package var layers: [LayerDescriptor] { manifest.layers }
    /// The total size of the layer files.
    package var bytes: UInt64 { manifest.layers.reduce(0) { $0 + $1.bytes } }

    /// From here on every LSN can be read: what is older was merged away by then.
    package var readableFrom: LSN {
        manifest.layers.reduce(manifest.retiredLSN) { lsn, layer in
            switch layer.kind {
            case .delta: max(lsn, layer.points.last ?? .zero)
            case .image: max(lsn, layer.end)
            case .namespace: lsn
            }
        }
    }

    /// Whether it can be read at an LSN, which may also be an older one that was kept for the backup.
    package func isReadable(at lsn: LSN) -> Bool {
        manifest.layers.answer(lsn, in: identity.group, retired: manifest.retiredLSN)
    }

    /// Forgets the layers with other numbers. The archive is incomplete until `advance` has copied them again.
    package mutating func keepLayers(_ numbers: Set<UInt32>) {
        manifest.layers.removeAll { !numbers.contains($0.number) }
    }

    /// Gives future layers numbers above all of these.
    package mutating func reserve(_ numbers: Set<UInt32>) {
        // A stray object with a huge number must not use up the numbers.
        guard let last = numbers.filter({ $0 < .max / 2 }).max() else { return }
        manifest.numbersBelow = max(manifest.numbersBelow, last + 1)
    }

    /// Leaves numbers unused that a late upload of another process may overwrite. The count is random, because that
    /// process may have begun from the same manifest, and skipped some too.
    package mutating func skipNumbers() { reserve([manifest.numbersBelow &+ .random(in: 64..<4096)]) }

    /// Advances the archive to a later state of the segment. After a failure, finished layers need not be copied again.
    ///
    /// - Parameters:
    ///   - description: of the segment that is copied now, from whichever node
    ///   - lsn: stays readable if it is, also where everything around it has been merged away
    ///   - copy: writes a layer that is not archived yet to a file with the given number; returns its length
    package mutating func advance(
        to description: SegmentDescription, keeping lsn: LSN,
        copy: (_ layer: LayerDescriptor, _ number: UInt32) throws -> UInt64
    ) throws {
        var layers: [LayerDescriptor] = []
        for layer in description.layers {
            var archived = layer
            // A backup does not need other readers' pins.
            archived.points.removeAll { $0 != lsn && (layer.kind != .delta || $0 != layer.points.last) }
            // A much larger image holds dropped data that the nodes have since collected.
            let fits = { (known: LayerDescriptor) in layer.kind != .image || known.bytes / 2 <= layer.bytes }
            if let known = manifest.layers.first(where: { $0.covers(archived) && fits($0) }) {
                (archived.number, archived.bytes) = (known.number, known.bytes)
            } else {
                guard manifest.numbersBelow < UInt32.max else { throw LayerStoreError.numbersExhausted }
                // Never reused, even if the copy fails: the object store may still complete an unanswered request.
                archived.number = manifest.numbersBelow
                manifest.numbersBelow += 1
                archived.bytes = try copy(layer, archived.number)
                manifest.layers.append(archived)
            }
            layers.append(archived)
        }
        manifest.layers = layers
        manifest.layeredLSN = description.layeredLSN
        manifest.previousEnd = description.previousEnd
        manifest.retiredLSN = description.retiredLSN
        manifest.timelineBase = description.timelineBase
    }
}

/// Writes a layer's plain stream to an archive file.
package final class ArchiveWriter {
    private let layer: LayerDescriptor
    private let writer: LayerWriter
    private var stream = PlainStream()

    /// - Parameters:
    ///   - directory: where the file is made, under `ArchivedSegment.fileName`
    ///   - dataKey: the volume's
    package init(
        _ layer: LayerDescriptor, number: UInt32, of volume: VolumeID, _ group: GroupID, dataKey: DataKey,
        directory: String
    ) throws {
        let identity = ArchivedSegment.identity(volume, group)
        self.layer = layer
        writer = try LayerWriter(
            number, directory: StoreDirectory(directory, on: BlockingDisk()), identity: identity,
            sealer: Sealer(dataKey: dataKey, purpose: identity.sealingPurpose), onStep: nil)
    }

    package func append(_ bytes: ByteBuffer) throws { try stream.append(bytes) { try writer.append($0) } }

    /// - Returns: the file's length
    package func finish() throws -> UInt64 {
        guard !stream.isInChunk else { throw LayerStoreError.badImport("stream ends in a chunk") }
        return try writer.finish(layer).layer.bytes
    }
}
