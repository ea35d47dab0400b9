// SPDX-License-Identifier: Apache-2.0

package import Foundation
internal import Glibc

/// Files that are replaced atomically and that, by default, only their owner can read.
package enum PrivateFile {
    /// The threads of a process share a path's temporary name, so they take turns.
    private static let writing = Claims()

    /// Writes a new file beside `path`, makes it durable, renames it over `path` and makes that durable.
    ///
    /// - Parameter mode: permission bits; the umask does not apply
    /// - Throws: even if only the last step fails. `path` is then the new file, but may revert after a power failure.
    package static func write(_ data: Data, to path: String, mode: mode_t = 0o600) throws {
        let parent = (path as NSString).deletingLastPathComponent
        // Opened first, so that a failure to open it replaces nothing.
        let directory = open(parent.isEmpty ? "." : parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard directory >= 0 else { throw FileError("write", path) }
        defer { close(directory) }
        let temporary = "\(path).\(getpid()).new"
        writing.claim(path)
        defer { writing.release(path) }
        unlink(temporary)
        let fd = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard fd >= 0 else { throw FileError("create", temporary) }
        defer { close(fd) }
        do {
            try data.withUnsafeBytes { try writeAll($0, to: fd, path: temporary) }
            guard fchmod(fd, mode) == 0, fsync(fd) == 0, rename(temporary, path) == 0 else {
                throw FileError("write", path)
            }
        } catch {
            unlink(temporary)
            throw error
        }
        guard fsync(directory) == 0 else { throw FileError("sync", path) }
    }

    /// Removes the temporary files of processes that were killed in `write`. No other process may be writing `path`.
    package static func removeLeftovers(of path: String) {
        let (parent, name) = ((path as NSString).deletingLastPathComponent, (path as NSString).lastPathComponent)
        for other in (try? Directory.names(in: parent)) ?? [] where other.hasPrefix("\(name).") {
            if other.hasSuffix(".new") { unlink("\(parent)/\(other)") }
        }
    }

    /// Creates an empty file if there is none, for a library that would make it readable to all. Errors are left for
    /// that library to report.
    package static func reserve(_ path: String) {
        guard isAbsent(path) else { return }
        let fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
        if fd >= 0 { close(fd) }
    }

    /// The file's content, or nil if it does not exist. An unreadable file throws, so that it is not overwritten as new.
    package static func read(_ path: String) throws -> Data? {
        let fd = open(path, O_RDONLY | O_CLOEXEC)
        if fd < 0, errno == ENOENT || errno == ENOTDIR { return nil }
        guard fd >= 0 else { throw FileError("read", path) }
        return try FileHandle(fileDescriptor: fd, closeOnDealloc: true).readToEnd() ?? Data()
    }

    /// Whether nothing is at `path`. Unlike `FileManager.fileExists`, this does not take a disk error for absence.
    package static func isAbsent(_ path: String) -> Bool {
        access(path, F_OK) != 0 && (errno == ENOENT || errno == ENOTDIR)
    }

    /// Gives a file a second name in its directory, durably.
    package static func link(_ path: String, as other: String) throws {
        guard Glibc.link(path, other) == 0 else { throw FileError("create", other) }
        try Directory.sync((other as NSString).deletingLastPathComponent)
    }

    /// Runs a read-modify-write of `path` under a lock that excludes other processes.
    package static func withLock<Result>(_ path: String, _ body: () throws -> Result) throws -> Result {
        let lock = open("\(path).lock", O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
        guard lock >= 0 else { throw FileError("lock", path) }
        defer { close(lock) }
        guard flock(lock, LOCK_EX) == 0 else { throw FileError("lock", path) }
        return try body()
    }

    private static func writeAll(_ bytes: UnsafeRawBufferPointer, to fd: Int32, path: String) throws {
        var rest = bytes
        while let base = rest.baseAddress, !rest.isEmpty {
            let count = Glibc.write(fd, base, rest.count)
            if count < 0 && errno == EINTR { continue }
            guard count > 0 else { throw FileError("write", path) }
            rest = UnsafeRawBufferPointer(rebasing: rest[count...])
        }
    }
}

/// A lock for each name.
private final class Claims: @unchecked Sendable {  // The condition guards the names.
    private let condition = NSCondition()
    private var names: Set<String> = []

    func claim(_ name: String) {
        condition.withLock { while !names.insert(name).inserted { condition.wait() } }
    }

    func release(_ name: String) {
        condition.withLock { _ = names.remove(name) }
        condition.broadcast()
    }
}
