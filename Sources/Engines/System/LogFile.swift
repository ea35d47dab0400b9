// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Foundation
internal import Glibc
internal import Synchronization

/// Rotates large logs to `NAME.1` so that they do not fill the disk, which may hold the storage nodes' journals.
///
/// The logging process keeps the file open (with O_APPEND), so the file is copied and then truncated. Anything written
/// between these steps is lost.
package enum LogFile {
    private static let bytesMax = 16 << 20
    /// If a log has grown beyond this since the last check, only its end is kept.
    private static let keptBytesMax = 64 << 20
    /// Held during a rotation: a concurrent one would overwrite the copy with the truncated log.
    private static let lock = Mutex(())

    /// Called every few seconds; a log that is missing or small costs next to nothing.
    package static func rotate(_ path: String) {
        lock.withLock { _ in
            guard let log = try? EngineFile.open(path, O_RDWR) else { return }
            defer { close(log) }
            var status = stat()
            guard fstat(log, &status) == 0, status.st_size > bytesMax else { return }
            keep(log, status, as: rotated(path))
            // Truncate even if there was no room for a copy: that is when it matters most.
            ftruncate(log, 0)
        }
    }

    /// The path of a log's rotated copy.
    static func rotated(_ path: String) -> String { path + ".1" }

    /// Rotates all logs in a directory.
    package static func rotateAll(in directory: String) { logs(in: directory).forEach(rotate) }

    /// Transfers ownership of a directory's logs to another account.
    package static func giveAll(in directory: String, to account: EngineAccount) {
        for path in logs(in: directory) {
            guard let log = try? EngineFile.open(path, O_RDONLY) else { continue }
            fchown(log, uid_t(account.uid), gid_t(account.gid))
            close(log)
        }
    }

    private static func logs(in directory: String) -> [String] {
        let names = (try? Directory.names(in: directory)) ?? []
        return names.filter { $0.hasSuffix(".log") }.map { "\(directory)/\($0)" }
    }

    private static func keep(_ log: Int32, _ status: stat, as path: String) {
        unlink(path)
        let kept = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard kept >= 0 else { return }
        defer { close(kept) }
        fchown(kept, status.st_uid, status.st_gid)
        var offset = max(0, status.st_size - keptBytesMax)
        // Also copies what is appended in the meantime, within a limit: the engine could extend the file at no cost.
        while offset - status.st_size < bytesMax, sendfile(kept, log, &offset, bytesMax) > 0 {}
    }
}
