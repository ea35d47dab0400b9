// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Glibc
internal import StorageNode

/// Frees the space of a discarded cache in the background, while the engine starts and serves.
///
/// Freeing blocks loads the disk, especially with `discard`, and flushes queue behind it. Done synchronously, it
/// stretched a failover to 10 s with 13 GB of files, and to 44 s with 8,000 small tables. So an attach only moves files
/// to a trash directory, where they are truncated in small steps with pauses in between. Files left at a detach wait
/// for the next attach.
extension VolumeDriver {
    /// The trash is inside the cache, so that it has the cache's owner and encryption key.
    static let trashName = ".trash"
    private static let stepBytes: off_t = 16 << 20
    /// The pause after a step, as a multiple of the step's duration.
    private static let restFactor: Int64 = 4

    private var trash: String { "\(root)/\(Self.trashName)" }

    /// False if the disk is so full that space has to be freed at once.
    var mayFreeSlowly: Bool { DiskSpace(at: root)?.spare ?? 0 > 0 }

    /// - Returns: whether the file was moved
    func moveToTrash(_ path: String, inode: ino_t) -> Bool {
        mkdir(trash, 0o700)
        return rename(path, "\(trash)/\(inode)") == 0
    }

    /// Runs on the `reclaimer` thread.
    func emptyTrash() {
        asOwner {
            for name in (try? listDirectory(trash)) ?? [] {
                var isGone = false
                while !isGone {
                    let seen = reclaimerBell.value
                    guard !reclaimer.isStopping else { return }
                    let began = bx_monotonic_ns()
                    isGone = Self.shrinkOrRemove("\(trash)/\(name)")
                    let rest = min(Self.restFactor * (bx_monotonic_ns() - began) / 1_000_000, 1000)
                    if rest > 0, mayFreeSlowly { reclaimerBell.wait(seen: seen, milliseconds: Int32(rest)) }
                }
            }
            rmdir(trash)
        }
    }

    /// Frees one step of a file. Returns whether that was the last.
    private static func shrinkOrRemove(_ path: String) -> Bool {
        let fd = open(path, O_RDWR | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC)
        defer { if fd >= 0 { close(fd) } }
        var info = stat()
        if fstat(fd, &info) == 0, info.st_nlink == 1, info.st_size > stepBytes,
            ftruncate(fd, info.st_size - stepBytes) == 0
        {
            return false
        }
        unlink(path)
        return true
    }
}
