// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import GRDB
internal import Glibc

extension DatabaseQueue {
    /// A database that another process may be writing.
    static func reading(_ path: String) throws -> DatabaseQueue {
        var configuration = Configuration()
        configuration.busyMode = .timeout(5)
        configuration.readonly = true
        return try DatabaseQueue(path: path, configuration: configuration)
    }

    /// Durably copies the whole database to `path`, replacing any older copy.
    func copy(to path: String) throws {
        let new = path + ".new"
        unlink(new)
        // SQLite would create a file that everyone can read.
        let fd = open(new, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        defer { if fd >= 0 { Glibc.close(fd) } }
        if fd >= 0 { try writeWithoutTransaction { try $0.execute(sql: "VACUUM INTO ?", arguments: [new]) } }
        guard fd >= 0, fsync(fd) == 0, rename(new, path) == 0 else {
            throw RegionError(
                "cannot write \(path): \(Errno.text(errno))",
                remedy: "check its owner and the free space")
        }
    }
}
