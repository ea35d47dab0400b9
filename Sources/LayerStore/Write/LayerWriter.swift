// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Glibc
internal import Keyring
internal import LayerCore
internal import NIOCore
internal import VolumeModel

/// Writes one layer file: chunks as they come, then index, footer and header; synced once, then renamed into place.
///
/// A writer that is dropped before `finish` has returned removes what it wrote.
final class LayerWriter {
    private let directory: StoreDirectory
    private let identity: SegmentID
    /// Needed because a copy of the directory reuses layer numbers, and so nonces. Never 0, which means no salt.
    private let salt = UInt64.random(in: 1...UInt64.max)
    private let sealer: Sealer
    private let onStep: LayerStore.StepHook?
    private let number: UInt32
    private let temporaryName: String
    private let file: StoreFile
    private let pages: PageWriter
    private var rows: [LayerFormat.Row] = []
    /// Bytes not yet written. Starts with room for the header.
    private var pending = ByteBuffer()
    private var written: UInt64 = 0
    private var isFinished = false
    /// Whether to go on writing, given the bytes that are free on the disk; nil fills the disk.
    var mayUse: ((_ free: UInt64) -> Bool)?

    init(
        _ number: UInt32, directory: StoreDirectory, identity: SegmentID, sealer: Sealer,
        onStep: LayerStore.StepHook?
    ) throws {
        self.directory = directory
        self.identity = identity
        self.sealer = sealer.salted(salt)
        self.onStep = onStep
        self.number = number
        temporaryName = LayerFormat.name(number) + ".tmp"
        file = try directory.open(temporaryName, .create)
        pending.reserveCapacity(PageWriter.stageBytes + 2 * PlainChunk.target)
        pending.writeRepeatingByte(0, count: LayerFormat.headerBytes)
        do {
            pages = try PageWriter(temporaryName, in: directory)
            try onStep?(.layerCreated)
        } catch {
            directory.remove(temporaryName)
            throw error
        }
    }

    deinit { if !isFinished { directory.remove(temporaryName) } }

    /// Bytes of the file so far.
    var bytes: UInt64 { written + UInt64(pending.readableBytes) }

    func append(_ chunk: StoredChunk) throws {
        let offset = bytes
        let index = UInt32(rows.count)
        let before = pending.readableBytes
        sealer.seal(
            chunk.bytes, nonce: Sealer.Nonce(number, UInt64(index)),
            context: LayerFormat.context(identity, layer: number, chunk: index), into: &pending)
        rows.append(
            LayerFormat.Row(
                file: chunk.first.file.value, block: chunk.first.block, offset: offset,
                length: UInt32(pending.readableBytes - before), kind: chunk.kind, flags: chunk.flags))
        while let full = pending.readSlice(length: PageWriter.stageBytes) {
            if let mayUse, let space = directory.space, !mayUse(space.free) {
                throw LayerStoreError.system(call: "write", path: directory.path, errno: ENOSPC)
            }
            try pages.write(full, at: written)
            written += UInt64(PageWriter.stageBytes)
        }
        pending.discardReadBytes()
    }

    /// Ends the file; durable under its name once the directory is synced.
    /// - Parameter layer: what the layer holds; its number and bytes are filled in
    func finish(_ layer: LayerDescriptor) throws -> LiveLayer {
        var layer = layer
        layer.number = number
        let header = LayerFormat.header(layer, identity, chunks: rows.count, salt: salt)
        let indexAt = bytes
        let before = pending.readableBytes
        let index = UInt32(rows.count)
        sealer.seal(
            LayerFormat.index(rows), nonce: Sealer.Nonce(number, UInt64(index)),
            context: LayerFormat.context(identity, layer: number, chunk: index, header: header), into: &pending)
        let length = pending.readableBytes - before
        pending.writeImmutableBuffer(
            LayerFormat.footer(number: number, chunks: rows.count, indexAt: indexAt, indexLength: length))
        try file.write(pending, at: written)
        try file.write(header, at: 0)
        layer.bytes = bytes
        try onStep?(.layerWritten)
        try file.sync()
        try onStep?(.layerSynced)
        let name = LayerFormat.name(number)
        try directory.rename(temporaryName, to: name)
        do {
            try onStep?(.layerRenamed)
            let file = LayerFile(directory, identity, number, rows, sealer)
            isFinished = true
            return LiveLayer(layer: layer, file: file)
        } catch {
            directory.remove(name)
            throw error
        }
    }
}
