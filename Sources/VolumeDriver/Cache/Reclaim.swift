// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Glibc
internal import Locks
internal import StorageNode

/// Giving back the space of a cache that has been laid out anew, while the engine starts and serves.
///
/// Freeing blocks is work for the disk, above all with `discard`, and flushes queue behind it. Closing 13 GB of files at once
/// stretched a failover from half a second to ten. So files shrink in small steps, with rests in between.
extension VolumeDriver {
    private static let stepBytes: off_t = 16 << 20
    /// A rest is so many times as long as its step.
    private static let restFactor: Int64 = 4

    /// - Parameter descriptors: of files that have been unlinked, open for writing; they are closed
    func reclaim(_ descriptors: [Int32]) {
        guard !descriptors.isEmpty else { return }
        startThread("reclaim") { [self] in
            for fd in descriptors {
                while let nanoseconds = Self.shrink(fd), mayRest {
                    usleep(UInt32(min(Self.restFactor * nanoseconds / 1000, 1_000_000)))
                }
                close(fd)
            }
        }
    }

    /// Not if the room is needed, or an encrypted cache is about to be locked: open files would prevent that.
    private var mayRest: Bool {
        let isToBeLocked = configuration.isCacheEncrypted && core.withLock { $0.failure != nil }
        return !isToBeLocked && DiskSpace(at: root)?.spare ?? 0 > 0
    }

    /// - Returns: how long a step took; nil if the file is empty, or has another name
    private static func shrink(_ fd: Int32) -> Int64? {
        let began = bx_monotonic_ns()
        var info = stat()
        guard fstat(fd, &info) == 0, info.st_nlink == 0, info.st_size > 0,
            ftruncate(fd, max(0, info.st_size - stepBytes)) == 0
        else { return nil }
        return bx_monotonic_ns() - began
    }
}
