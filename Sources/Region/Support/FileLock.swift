// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Files
internal import Foundation
internal import Glibc
internal import Logging
internal import Threads

/// An exclusive flock(2) on a file that holds the owner's process id. Released on any kind of process exit.
package final class FileLock: Sendable {
    private let descriptor: Int32

    private init(descriptor: Int32) { self.descriptor = descriptor }

    deinit { close(descriptor) }

    package enum Outcome: Sendable {
        case held(FileLock)
        /// Another process holds the lock. Carries its id if the file has one.
        case busy(Int32?)
    }

    /// - Parameter waitMilliseconds: how long to wait for another owner to release the lock
    package static func acquire(_ path: String, waitMilliseconds: Int = 0) throws -> Outcome {
        let fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
        guard fd >= 0 else {
            throw RegionError(
                "cannot open \(path): \(Errno.text(errno))",
                remedy: "run as the owner of the data directory")
        }
        var waited = 0
        while flock(fd, LOCK_EX | LOCK_NB) != 0 {
            guard waited < waitMilliseconds else {
                let owner = owner(fd)
                close(fd)
                return .busy(owner)
            }
            usleep(20_000)
            waited += 20
        }
        let text = Array("\(getpid())\n".utf8)
        ftruncate(fd, 0)
        _ = pwrite(fd, text, text.count, 0)
        return .held(FileLock(descriptor: fd))
    }

    /// Exits this process, and with it its children, once the path is missing or names a different file, as when a data
    /// directory is removed while in use. Otherwise commits would go to unreachable files, and the region would
    /// conflict with the next one at that path. Nothing is cleaned up, because the files may belong to that next
    /// region.
    func endProcessWhenLost(_ path: String, logger: Logger) {
        let held = FileIdentity(path)
        let place = realPath(of: path)
        startThread("lock") { [weak self] in
            while self != nil {
                // Other errors, as from a failing disk, do not mean that the file is gone.
                let isLost = FileIdentity(path).map { $0 != held } ?? (errno == ENOENT)
                // A link may have been left in its place, but the shim knows a volume by its real path.
                if isLost || (place != nil && realPath(of: path) ?? place != place) {
                    logger.critical(
                        "the data directory was removed or moved: stopping the region", metadata: ["lock": "\(path)"])
                    _exit(1)
                }
                usleep(200_000)
            }
        }
    }

    /// The id of the process that holds the lock: 0 if the file names none, nil if the lock is free.
    package static func holder(_ path: String) -> Int32? {
        guard let found = probe(path), !found.isFree else { return nil }
        return found.owner ?? 0
    }

    /// Whether the lock certainly has no holder. False if an error prevents the check.
    package static func isFree(_ path: String) -> Bool { probe(path)?.isFree ?? (errno == ENOENT) }

    /// Whether the last holder has exited and left the file behind. Before the first holder, it is missing or empty.
    static func isAbandoned(_ path: String) -> Bool {
        guard let found = probe(path) else { return false }
        return found.isFree && found.owner != nil
    }

    /// Whether the lock can be taken, and the process that its file names. Nil, with `errno` set, if the file cannot be
    /// opened.
    private static func probe(_ path: String) -> (isFree: Bool, owner: Int32?)? {
        let fd = open(path, O_RDONLY | O_CLOEXEC)
        guard fd >= 0 else { return nil }
        defer { close(fd) }
        return (flock(fd, LOCK_SH | LOCK_NB) == 0, owner(fd))
    }

    private static func owner(_ fd: Int32) -> Int32? {
        var bytes = [UInt8](repeating: 0, count: 32)
        let count = pread(fd, &bytes, bytes.count, 0)
        guard count > 0 else { return nil }
        return Int32(String(decoding: bytes[..<count], as: UTF8.self).trimmingCharacters(in: .whitespacesAndNewlines))
    }
}
