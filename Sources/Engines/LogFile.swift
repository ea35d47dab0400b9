// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import Glibc
internal import Synchronization

/// Keeps logs from filling the disk, which the storage nodes' journals may be on: what a large one has goes to `NAME.1`.
///
/// Its writer has the file open (with O_APPEND) and goes on with it, so it is copied and then emptied. What is written between
/// the two is lost.
package enum LogFile {
    private static let bytesMax = 16 << 20
    /// Of a log that has become even larger since the last look only the end is kept.
    private static let keptBytesMax = 64 << 20
    /// Held while one is rotated: a second rotation beside it would replace the copy by what is left.
    private static let lock = Mutex(())

    /// Whoever keeps logs calls this every few seconds; a log that is missing or small costs next to nothing.
    package static func rotate(_ path: String) {
        lock.withLock { _ in
            guard let log = try? EngineFile.open(path, O_RDWR) else { return }
            defer { close(log) }
            var status = stat()
            guard fstat(log, &status) == 0, status.st_size > bytesMax else { return }
            keep(log, status, as: rotated(path))
            // Also if there was no room for a copy: then it is needed most.
            ftruncate(log, 0)
        }
    }

    /// Where a log has what it had before its last rotation.
    static func rotated(_ path: String) -> String { path + ".1" }

    /// The logs of a directory.
    package static func rotateAll(in directory: String) { logs(in: directory).forEach(rotate) }

    /// Has another account go on with the logs of a directory.
    package static func giveAll(in directory: String, to account: EngineAccount) {
        for path in logs(in: directory) {
            guard let log = try? EngineFile.open(path, O_RDONLY) else { continue }
            fchown(log, uid_t(account.uid), gid_t(account.gid))
            close(log)
        }
    }

    private static func logs(in directory: String) -> [String] {
        let names = (try? FileManager.default.contentsOfDirectory(atPath: directory)) ?? []
        return names.filter { $0.hasSuffix(".log") }.map { "\(directory)/\($0)" }
    }

    private static func keep(_ log: Int32, _ status: stat, as path: String) {
        unlink(path)
        let kept = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard kept >= 0 else { return }
        defer { close(kept) }
        fchown(kept, status.st_uid, status.st_gid)
        var offset = max(0, status.st_size - keptBytesMax)
        // To the end of what is written meanwhile.
        while sendfile(kept, log, &offset, bytesMax) > 0 {}
    }
}
