// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
package import Foundation
internal import Glibc

/// Files in a directory of an engine's account, used by a process that may be root.
///
/// Whoever administers the engine can put anything there: a link to a file of root's, another name of one, a pipe that nobody
/// writes to. So only a regular file with a single name is opened.
package enum EngineFile {
    /// A descriptor that the caller closes. A file that `flags` has made (`O_CREAT`) is its owner's alone.
    package static func open(_ path: String, _ flags: Int32) throws -> Int32 {
        // O_NONBLOCK: a pipe's other end is not waited for.
        let fd = Glibc.open(path, flags | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0o600)
        guard fd >= 0 else {
            throw errno == ELOOP ? refusal(path) : failure(path)
        }
        var status = stat()
        guard fstat(fd, &status) == 0, status.st_mode & S_IFMT == S_IFREG, status.st_nlink <= 1 else {
            close(fd)
            throw refusal(path)
        }
        return fd
    }

    /// To read from; nil if there is no such file, or one that is refused.
    package static func handle(forReadingAtPath path: String) -> FileHandle? {
        guard let fd = try? open(path, O_RDONLY) else { return nil }
        return FileHandle(fileDescriptor: fd, closeOnDealloc: true)
    }

    /// The text of a small file; empty if there is none.
    static func text(_ path: String) -> String {
        let file = handle(forReadingAtPath: path)
        return String(decoding: (try? file?.read(upToCount: 4096)) ?? Data(), as: UTF8.self)
    }

    /// As `LocalSocket.connect`, but not through a link: root is let in without a password, also by another cluster's engine.
    ///
    /// - Parameter path: in a directory of the engine's local one
    static func connect(_ path: String, timeoutMilliseconds: Int) -> Int32? {
        let place = bx_open_place(path)
        guard place >= 0 else { return nil }
        defer { close(place) }
        return LocalSocket.connect("/proc/self/fd/\(place)", timeoutMilliseconds: timeoutMilliseconds)
    }

    /// Removes files of the account, with no more rights than it has: any directory on the way may be a link by now.
    package static func remove(_ paths: [String], of account: EngineAccount?) {
        account.withRights { for path in paths { unlink(path) } }
    }

    /// Removes a directory of the account with what is in it.
    package static func removeDirectory(_ path: String, of account: EngineAccount?) {
        emptyDirectory(path, of: account)
        rmdir(path)
    }

    /// Removes what is in a directory of the account.
    static func emptyDirectory(_ path: String, of account: EngineAccount?) {
        account.withRights {
            for name in (try? FileManager.default.contentsOfDirectory(atPath: path)) ?? [] {
                try? FileManager.default.removeItem(atPath: "\(path)/\(name)")
            }
        }
    }

    /// Of the call that has just failed.
    static func failure(_ path: String) -> EngineError {
        EngineError(
            "cannot open \(path): \(String(cString: strerror(errno)))", remedy: "check its directory and the free space"
        )
    }

    private static func refusal(_ path: String) -> EngineError {
        EngineError("\(path) is a link or no regular file", remedy: "find out who made it, and remove it")
    }
}
