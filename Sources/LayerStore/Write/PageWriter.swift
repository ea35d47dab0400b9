// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Glibc
internal import NIOCore

/// Writes a file past the page cache, a stage at a time.
///
/// Layers are seldom read soon, and in the cache they would push out what the engine reads. Past it, a megabyte takes 0.2 ms of
/// the processor, not 0.45, which the engine has too little of. On a file system without direct I/O it goes through the cache.
///
/// Not thread-safe.
final class PageWriter {
    /// The device is given so much at a time, for commits wait behind it: beside 30 MB/s of layers, the 99th percentile of a
    /// journal's append is 1.2 ms so, and 2.1 ms with twice as much. With half as much it is 0.8 ms, for more of the processor.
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
