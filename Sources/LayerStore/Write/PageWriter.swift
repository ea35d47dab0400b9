// SPDX-License-Identifier: Apache-2.0

internal import NIOCore

/// Writes a file with direct I/O, one staging buffer at a time.
///
/// Layers are seldom read soon, and caching them would evict pages that the engine reads. Direct I/O also costs 0.2 ms
/// of CPU per megabyte instead of 0.45 ms, and the engine is short of CPU. On a file system without direct I/O, writes
/// go through the page cache.
///
/// Not thread-safe.
final class PageWriter {
    /// The size of one write. Commits queue behind it: with 30 MB/s of layer writes, the 99th percentile of a journal
    /// append is 1.2 ms at this size, 2.1 ms at twice the size, and 0.8 ms at half, which costs more CPU.
    static let stageBytes = 128 << 10
    /// No device or file system asks for more.
    private static let alignment = 4096

    private let file: StoreFile
    private var stage = ByteBufferAllocator().buffer(capacity: stageBytes + alignment)

    /// Opens a file that exists.
    init(_ name: String, in directory: StoreDirectory) throws(LayerStoreError) {
        file = try directory.open(name, .direct)
    }

    /// Writes `stageBytes` bytes. Not durable before the file is synced.
    /// - Parameter offset: a multiple of `stageBytes`
    func write(_ bytes: ByteBuffer, at offset: UInt64) throws(LayerStoreError) {
        precondition(bytes.readableBytes == Self.stageBytes && offset % UInt64(Self.stageBytes) == 0)
        // This moves the storage if the last write's thread still holds it, so the padding is computed every time.
        stage.clear()
        let padding = stage.withUnsafeReadableBytes { -Int(bitPattern: $0.baseAddress) & (Self.alignment - 1) }
        stage.moveWriterIndex(to: padding)
        stage.moveReaderIndex(to: padding)
        stage.writeImmutableBuffer(bytes)
        try file.write(stage, at: offset)
    }
}
