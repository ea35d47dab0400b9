// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Files
internal import Glibc
internal import Locks
internal import Threads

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
        guard let ring = core.withLock({ $0.ring }) else { return }
        var restNanoseconds: Int64 = 0
        asOwner {
            for name in (try? Directory.names(in: trash)) ?? [] {
                var isGone = false
                while !isGone {
                    let seen = reclaimerBell.value
                    guard !reclaimer.isStopping else { return }
                    let began = bx_monotonic_ns()
                    isGone = Self.shrinkOrRemove("\(trash)/\(name)", ring)
                    restNanoseconds += Self.restFactor * (bx_monotonic_ns() - began)
                    guard restNanoseconds >= 1_000_000 else { continue }
                    let rest = min(exchange(&restNanoseconds, with: 0) / 1_000_000, 1000)
                    // No pause while the live cache is being evicted for want of this space.
                    if DiskSpace(at: root)?.shortfall == 0 { reclaimerBell.wait(seen: seen, milliseconds: Int32(rest)) }
                }
            }
            rmdir(trash)
        }
    }

    /// Frees one step of a file. Returns whether that was the last.
    private static func shrinkOrRemove(_ path: String, _ ring: Ring) -> Bool {
        var info = stat()
        // The engine can put the volume's own files under this path, or link it to them.
        guard lstat(path, &info) == 0, ring.file(inode: UInt64(info.st_ino)) == nil else { return true }
        if info.st_mode & S_IFMT == S_IFREG, info.st_nlink == 1, info.st_size > stepBytes,
            truncate(path, info.st_size - stepBytes) == 0
        {
            return false
        }
        unlink(path)
        return true
    }
}
