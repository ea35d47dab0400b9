// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Glibc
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

    private let path: String
    private let descriptor: CInt
    private let stage: UnsafeMutableRawPointer

    /// Opens a file that exists.
    init(_ path: String) throws(LayerStoreError) {
        let descriptor = bx_open_direct(path, O_WRONLY | O_CLOEXEC)
        guard descriptor >= 0, let stage = aligned_alloc(Self.alignment, Self.stageBytes) else {
            let reason = errno
            if descriptor >= 0 { close(descriptor) }
            throw .system(call: "open", path: path, errno: reason)
        }
        self.path = path
        self.descriptor = descriptor
        self.stage = stage
    }

    deinit {
        close(descriptor)
        free(stage)
    }

    /// Writes `stageBytes` bytes. Not durable before the file is synced.
    /// - Parameter offset: a multiple of `stageBytes`
    func write(_ bytes: ByteBuffer, at offset: UInt64) throws(LayerStoreError) {
        precondition(bytes.readableBytes == Self.stageBytes && offset % UInt64(Self.stageBytes) == 0)
        bytes.withUnsafeReadableBytes { stage.copyMemory(from: $0.baseAddress!, byteCount: $0.count) }
        var done = 0
        while done < Self.stageBytes {
            let count = pwrite(descriptor, stage + done, Self.stageBytes - done, off_t(offset) + off_t(done))
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { throw .system(call: "write", path: path, errno: count == 0 ? EIO : errno) }
            done += count
        }
    }
}
