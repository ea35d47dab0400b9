// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Files
package import Foundation
internal import Glibc

/// Safe access to files in a directory owned by an engine's account, from a process that may be root.
///
/// The engine's administrator can put anything there: a symlink or hard link to a file owned by root, or a FIFO with no
/// writer. Only regular files with a single link are therefore opened.
package enum EngineFile {
    /// The caller closes the descriptor. A file created by `O_CREAT` is accessible only to its owner.
    package static func open(_ path: String, _ flags: Int32) throws -> Int32 {
        let fd = Glibc.open(path, flags | untrustedFileFlags, 0o600)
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

    /// Nil if the file does not exist or `open` refuses it.
    package static func handle(forReadingAtPath path: String) -> FileHandle? {
        guard let fd = try? open(path, O_RDONLY) else { return nil }
        return FileHandle(fileDescriptor: fd, closeOnDealloc: true)
    }

    /// The text of a small file; empty if there is none that the account may read.
    static func text(_ path: String, of account: EngineAccount?) -> String {
        let file = account.withRights { handle(forReadingAtPath: path) }
        return String(decoding: (try? file?.read(upToCount: 4096)) ?? Data(), as: UTF8.self)
    }

    /// Like `LocalSocket.connect`, but refuses symlinks: another cluster's engine would also admit root without a
    /// password.
    ///
    /// - Parameter path: in a subdirectory of the engine's local directory
    static func connect(_ path: String, timeoutMilliseconds: Int) -> Int32? {
        let place = bx_open_place(path)
        guard place >= 0 else { return nil }
        defer { close(place) }
        return LocalSocket.connect("/proc/self/fd/\(place)", timeoutMilliseconds: timeoutMilliseconds)
    }

    /// Whether a path such as `connect` takes is known not to exist. Follows no symlink either.
    static func isMissing(_ path: String) -> Bool {
        let place = bx_open_place(path)
        guard place >= 0 else { return errno == ENOENT }
        close(place)
        return false
    }

    /// Removes files with only the account's permissions: any directory on the path may have been replaced by a
    /// symlink.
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
        account.withRights { _ = bx_empty_directory(path) }
    }

    /// The error for the current `errno`.
    static func failure(_ path: String) -> EngineError {
        EngineError(
            "cannot open \(path): \(Errno.text(errno))", remedy: "check its directory and the free space"
        )
    }

    private static func refusal(_ path: String) -> EngineError {
        EngineError("\(path) is a link or is not a regular file", remedy: "find out who created it, then remove it")
    }
}
