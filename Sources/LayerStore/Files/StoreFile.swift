// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Glibc
internal import NIOCore

/// An open file. Every error says what failed on which path.
///
/// A class, because an operation that has timed out must keep the descriptor from being reused.
final class StoreFile: Sendable {
    enum Mode {
        case read
        /// Creates or truncates the file.
        case create
        /// Writes an existing file, bypassing the page cache if the file system can.
        case direct
        /// Opens a directory, to sync it.
        case directory
    }

    /// How long a change waits for a descriptor or for memory: this many pauses of 10 ms.
    private static let shortagePauses = 500

    /// How often a call that is part of a read is repeated after an I/O error, which condemns the whole segment.
    private static let readRetries = 2

    private let path: String
    private let descriptor: CInt
    private let disk: any Disk

    /// Waits out a brief shortage, because a failed change takes its node out. Not for a read, which another node can
    /// answer.
    static func open(_ path: String, _ mode: Mode = .read, on disk: any Disk) throws(LayerStoreError) -> StoreFile {
        var pauses = mode == .read ? 0 : shortagePauses
        while true {
            do throws(LayerStoreError) { return try openOnce(path, mode, on: disk) } catch {
                guard error.shortageErrno != nil, pauses > 0 else { throw error }
            }
            pauses -= 1
            usleep(10_000)
        }
    }

    private static func openOnce(_ path: String, _ mode: Mode, on disk: any Disk) throws(LayerStoreError) -> StoreFile {
        try disk.call("open", path) {
            let descriptor =
                switch mode {
                case .read, .directory: retrying { Glibc.open(path, O_RDONLY | O_CLOEXEC) }
                case .create: Glibc.open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
                case .direct: bx_open_direct(path, O_WRONLY | O_CLOEXEC)
                }
            return descriptor < 0 ? nil : StoreFile(path, descriptor, disk)
        }
    }

    private static func retrying<Result: SignedInteger>(_ call: () -> Result) -> Result {
        var result = call()
        for _ in 0..<readRetries where result < 0 && errno == EIO { result = call() }
        return result
    }

    private init(_ path: String, _ descriptor: CInt, _ disk: any Disk) {
        self.path = path
        self.descriptor = descriptor
        self.disk = disk
    }

    deinit { disk.close(descriptor) }

    var length: UInt64 {
        get throws(LayerStoreError) {
            try disk.call("fstat", path) { [self] in
                var status = stat()
                return Self.retrying { fstat(descriptor, &status) } == 0 ? UInt64(status.st_size) : nil
            }
        }
    }

    /// Nil if the file is too short.
    func read(at offset: UInt64, count: Int) throws(LayerStoreError) -> ByteBuffer? {
        let bytes: ByteBuffer = try disk.call("read", path) { [self] in
            var buffer = ByteBufferAllocator().buffer(capacity: count)
            while case let done = buffer.readableBytes, done < count {
                let read = buffer.withUnsafeMutableWritableBytes { space in
                    Self.retrying { pread(descriptor, space.baseAddress, count - done, off_t(offset) + off_t(done)) }
                }
                guard read > 0 else { return read == 0 ? buffer : nil }
                buffer.moveWriterIndex(forwardBy: read)
            }
            return buffer
        }
        return bytes.readableBytes == count ? bytes : nil
    }

    func write(_ bytes: ByteBuffer, at offset: UInt64) throws(LayerStoreError) {
        var done = 0
        while done < bytes.readableBytes {
            let written: Int = try disk.call("write", path) { [self, done] in
                let count = bytes.withUnsafeReadableBytes { raw in
                    pwrite(descriptor, raw.baseAddress! + done, raw.count - done, off_t(offset) + off_t(done))
                }
                return count < 0 ? nil : count
            }
            guard written > 0 else { throw .system(call: "write", path: path, errno: EIO) }
            done += written
        }
    }

    func sync() throws(LayerStoreError) { try disk.check("fsync", path) { [self] in fsync(descriptor) == 0 } }

    /// The page cache need not keep the file.
    func forgetPages() { _ = disk.perform { [self] in posix_fadvise(descriptor, 0, 0, POSIX_FADV_DONTNEED) } }
}
