// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Files
internal import Glibc
internal import NIOCore

/// How many of the blocks that a device cannot read are replaced with zeros. More are an error.
package enum Patching {
    case never
    /// Up to 1 MiB and half of the file. A device with more is failing as a whole, and may come back.
    case few
    case all

    fileprivate func blocksMax(of bytes: Int) -> Int {
        switch self {
        case .never: 0
        case .few: min(1 << 20, bytes / 2) / unreadableBytes
        case .all: .max
        }
    }
}

/// Reads that show what is on the device, not what the page cache remembers.
enum DeviceRead {
    /// Syncs the file and returns all of it, as it is on the device, with zeros for a few unreadable blocks.
    static func syncAndSalvage(_ path: String) throws(StorageFailure) -> ByteBuffer {
        let fd = open(path, O_RDONLY | O_CLOEXEC)
        guard fd >= 0 else { throw StorageFailure("open", path: path, errno: errno) }
        defer { close(fd) }
        // A killed process's unflushed writes may be only in the page cache, but the caller treats what it reads as
        // durable.
        guard fdatasync(fd) == 0 else { throw StorageFailure("sync", path: path, errno: errno) }
        return try retryingAfterPause(patching: .few) { patching throws(StorageFailure) in
            try readDevice(fd, path, count: .max, patching: patching)
        }
    }

    /// Runs a read whose zeros would be final. They are accepted only after a pause, because a device that fails for
    /// a moment fails all immediate retries too, and of neighbouring blocks, which hold the other copies.
    static func retryingAfterPause<Content>(
        patching: Patching, _ read: (Patching) throws(StorageFailure) -> Content
    ) throws(StorageFailure) -> Content {
        do { return try read(.never) } catch {
            sleep(1)
            return try read(patching)
        }
    }

    /// The first `count` bytes (or all, if there are fewer) as they are on the device; nil if the file is gone by the
    /// end.
    static func fresh(_ path: String, count: Int, patching: Patching) throws(StorageFailure) -> ByteBuffer? {
        let fd = open(path, O_RDONLY | O_CLOEXEC)
        guard fd >= 0 else {
            if errno == ENOENT { return nil }
            throw StorageFailure("open", path: path, errno: errno)
        }
        defer { close(fd) }
        let buffer = try readDevice(fd, path, count: count, patching: patching)
        return PrivateFile.isAbsent(path) ? nil : buffer
    }

    /// Reads from the device, after dropping the file's cached pages.
    private static func readDevice(
        _ fd: Int32, _ path: String, count: Int, patching: Patching
    ) throws(StorageFailure) -> ByteBuffer {
        var info = stat()
        guard fstat(fd, &info) == 0 else { throw StorageFailure("stat", path: path, errno: errno) }
        _ = posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED)
        let length = min(count, Int(info.st_size))
        // A buffer cannot hold more.
        guard length <= UInt32.max else { throw StorageFailure("read", path: path, errno: EFBIG) }
        var buffer = ByteBuffer()
        buffer.reserveCapacity(length)
        var (most, failures, patches) = (1 << 20, 0, 0)
        while buffer.writerIndex < length {
            let (at, left) = (buffer.writerIndex, length - buffer.writerIndex)
            var failure: Int32 = 0
            let got = buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: min(most, left)) { space in
                let got = pread(fd, space.baseAddress!, min(most, left), off_t(at))
                failure = got < 0 ? errno : 0
                return max(0, got)
            }
            if got > 0 { failures = 0 }
            if got > 0 || failure == EINTR { continue }
            if failure != 0, failure != EIO { throw StorageFailure("read", path: path, errno: failure) }
            guard failure == EIO, patches < patching.blocksMax(of: length) else { break }
            // One bad block must not take the others with it, and a transient error must not take any.
            (most, failures) = (unreadableBytes, failures + 1)
            guard failures == 3 else { continue }
            failures = 0
            let (skipped, count) = (at % unreadableBytes, min(unreadableBytes - at % unreadableBytes, left))
            if let block = try blockPastPageCache(path, at: at - skipped), block.count >= skipped + count {
                buffer.writeBytes(block[skipped..<skipped + count])
            } else {
                patches += 1
                buffer.writeRepeatingByte(0, count: count)
            }
        }
        guard buffer.readableBytes == length else { throw StorageFailure("read", path: path, errno: EIO) }
        return buffer
    }

    /// One block, or nil if it is unreadable. The page cache reads up to 2 MiB as a unit, and one bad block fails them
    /// all.
    static func blockPastPageCache(_ path: String, at offset: Int) throws(StorageFailure) -> [UInt8]? {
        let fd = bx_open_direct(path, O_RDONLY | O_CLOEXEC)
        if fd < 0, errno == ENOENT { return nil }
        guard fd >= 0 else { throw StorageFailure("open", path: path, errno: errno) }
        defer { close(fd) }
        // Direct I/O needs aligned memory, which is freed before the return.
        let block = UnsafeMutableRawBufferPointer.allocate(byteCount: unreadableBytes, alignment: unreadableBytes)
        defer { block.deallocate() }
        // On btrfs, a read into memory that was never touched goes through the page cache after all.
        block.initializeMemory(as: UInt8.self, repeating: 0)
        let count = pread(fd, block.baseAddress, block.count, off_t(offset))
        return count > 0 ? Array(block[..<count]) : nil
    }
}

/// The size of the block that is zero-filled around an unreadable byte.
private let unreadableBytes = 4096
