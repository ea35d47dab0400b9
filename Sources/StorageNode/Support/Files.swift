// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Glibc
internal import NIOCore

// Small POSIX helpers; each reports errno rather than throwing where a caller wants to go on.

/// Creates a directory and its missing parents, durably.
func makeDirectory(_ path: String) throws(StorageFailure) {
    var parent = path.hasPrefix("/") ? "/" : "./"
    for part in path.split(separator: "/") {
        let child = parent + part
        let error = mkdir(child, 0o700) == 0 ? syncDirectory(parent) : errno
        guard error == 0 || error == EEXIST else { throw StorageFailure("create directory", path: child, errno: error) }
        parent = child + "/"
    }
}

/// The whole file, as it is on the device.
func readFile(_ path: String) throws(StorageFailure) -> ByteBuffer {
    let fd = open(path, O_RDONLY | O_CLOEXEC)
    guard fd >= 0 else { throw StorageFailure("open", path: path, errno: errno) }
    defer { close(fd) }
    // A killed process's unflushed writes may be only in the page cache, but the caller treats what it reads as
    // durable.
    guard fdatasync(fd) == 0 else { throw StorageFailure("sync", path: path, errno: errno) }
    return try readDevice(fd, path, count: .max, isPatched: true)
}

/// The first `count` bytes (or all, if there are fewer) as they are on the device; nil if the file is gone by the end.
/// - Parameter isPatched: whether blocks that the device cannot read are zeros; else they are an error
func readFresh(_ path: String, count: Int, isPatched: Bool) throws(StorageFailure) -> ByteBuffer? {
    let fd = open(path, O_RDONLY | O_CLOEXEC)
    guard fd >= 0 else {
        if errno == ENOENT { return nil }
        throw StorageFailure("open", path: path, errno: errno)
    }
    defer { close(fd) }
    let buffer = try readDevice(fd, path, count: count, isPatched: isPatched)
    return PrivateFile.isAbsent(path) ? nil : buffer
}

/// Reads from the device, after dropping the file's cached pages.
private func readDevice(
    _ fd: Int32, _ path: String, count: Int, isPatched: Bool
) throws(StorageFailure) -> ByteBuffer {
    var info = stat()
    guard fstat(fd, &info) == 0 else { throw StorageFailure("stat", path: path, errno: errno) }
    _ = posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED)
    let length = min(count, Int(info.st_size))
    var buffer = ByteBuffer()
    buffer.reserveCapacity(length)
    var most = 1 << 20
    while buffer.writerIndex < length {
        let (at, left) = (buffer.writerIndex, length - buffer.writerIndex)
        var failure: Int32 = 0
        let got = buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: min(most, left)) { space in
            let got = pread(fd, space.baseAddress!, min(most, left), off_t(at))
            failure = got < 0 ? errno : 0
            return max(0, got)
        }
        if got > 0 || failure == EINTR { continue }
        guard failure == EIO, isPatched else { break }
        // One bad block must not take the others with it.
        if most > unreadableBytes {
            most = unreadableBytes
        } else {
            buffer.writeRepeatingByte(0, count: min(unreadableBytes - at % unreadableBytes, left))
        }
    }
    guard buffer.readableBytes == length else { throw StorageFailure("read", path: path, errno: EIO) }
    return buffer
}

/// The size of the block that is zero-filled around an unreadable byte.
private let unreadableBytes = 4096

func syncDirectory(_ path: String) -> Int32 {
    let fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
    guard fd >= 0 else { return errno }
    defer { close(fd) }
    return fsync(fd) == 0 ? 0 : errno
}
