// SPDX-License-Identifier: Apache-2.0

internal import LayerCore
internal import VolumeModel

/// The layers of a segment on disk.
typealias LayerSet = LayerMap<LayerFile>
typealias LiveLayer = LayerSet.Listed

extension LayerMap.Listed where File == LayerFile {
    /// Call this before relying on the index: a layer that failed to open has an empty index, as if it held nothing.
    /// - Throws: `damaged`
    func checkWhole() throws(LayerStoreError) {
        if let what = file.damage { throw .damaged(layer: layer.number, chunk: nil, what: what) }
    }
}

extension [LiveLayer] {
    /// The size on disk of the layers' chunks of one kind.
    func bytes(of kind: ChunkKind) -> UInt64 {
        reduce(0) { sum, live in live.file.rows[live.file.chunks(of: kind)].reduce(sum) { $0 + UInt64($1.length) } }
    }
}

extension LayerSet {
    init(_ manifest: Manifest, open: (LayerDescriptor) throws -> LayerFile) rethrows {
        self.init()
        layeredLSN = manifest.layeredLSN
        previousEnd = manifest.previousEnd
        retiredLSN = manifest.retiredLSN
        timelineBase = manifest.timelineBase
        origins = manifest.origins
        for layer in manifest.layers { add(LiveLayer(layer: layer, file: try open(layer))) }
        sort()
    }

    func manifest(numbersBelow: UInt32) -> Manifest {
        var manifest = Manifest()
        manifest.numbersBelow = numbersBelow
        manifest.layeredLSN = layeredLSN
        manifest.previousEnd = previousEnd
        manifest.retiredLSN = retiredLSN
        manifest.timelineBase = timelineBase
        manifest.layers = all.map(\.layer)
        manifest.origins = origins
        return manifest
    }
}
