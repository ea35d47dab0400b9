// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Files
internal import Foundation
internal import Glibc

/// A private file that one process at a time writes under a temporary name. It is removed unless it is finished.
///
/// The name is only renamed or removed by the holder of an flock(2) on the file that it refers to. Where the file
/// system allows, that file stays empty and the content goes to one without a name, which a killed process cannot leave
/// behind.
package final class PartialFile {
    /// `O_TMPFILE`, which Swift's Glibc lacks.
    static let unnamedFlag: Int32 = 0o20_000_000 | O_DIRECTORY

    private let named: Int32
    private let unnamed: Int32?
    private let path: String
    private var isRenamed = false

    package var descriptor: Int32 { unnamed ?? named }

    private init(_ named: Int32, path: String) {
        let parent = (path as NSString).deletingLastPathComponent
        let fd = open(parent.isEmpty ? "." : parent, PartialFile.unnamedFlag | O_WRONLY | O_CLOEXEC, 0o600)
        unnamed = fd >= 0 ? fd : nil
        self.named = named
        self.path = path
    }

    deinit {
        if !isRenamed { unlink(path) }
        if let unnamed { close(unnamed) }
        close(named)
    }

    /// Creates the file, in place of any that a killed process has left. Returns nil if another process is writing it.
    package static func create(_ path: String) throws -> PartialFile? {
        // Removing a leftover takes one round. More are needed only if another process keeps changing the name.
        for _ in 0..<10 {
            var fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
            let isNew = fd >= 0
            if !isNew, errno == EEXIST {
                fd = open(path, O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)
                if fd < 0, errno == ENOENT { continue }
            }
            guard fd >= 0 else { throw failure(errno, path) }
            // Some file systems have no locks, which must not prevent writing.
            if flock(fd, LOCK_EX | LOCK_NB) != 0, errno == EWOULDBLOCK {
                close(fd)
                return nil
            }
            let isCurrent = FileIdentity(path).map { $0 == FileIdentity("/proc/self/fd/\(fd)") } ?? false
            if isCurrent, isNew { return PartialFile(fd, path: path) }
            defer { close(fd) }
            // A leftover is not reused, because another user may have planted it in order to read it.
            if isCurrent, unlink(path) != 0 { throw failure(errno, path) }
        }
        return nil
    }

    /// Flushes the file and gives it its final name, which must be unused.
    package func finish(as name: String) throws {
        guard fsync(descriptor) == 0 else { throw Self.failure(errno, name) }
        if let unnamed {
            let result = linkat(AT_FDCWD, "/proc/self/fd/\(unnamed)", AT_FDCWD, name, AT_SYMLINK_FOLLOW)
            guard result == 0 else { throw Self.failure(errno, name) }
        } else {
            guard rename(path, name) == 0 else { throw Self.failure(errno, name) }
            isRenamed = true
        }
    }

    private static func failure(_ code: Int32, _ path: String) -> RegionError {
        RegionError("cannot write \(path): \(Errno.text(code))", remedy: "choose another location")
    }
}
