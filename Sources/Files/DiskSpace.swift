// SPDX-License-Identifier: Apache-2.0

internal import Glibc

/// The size of a file system and what is free to an ordinary user, in bytes.
package struct DiskSpace: Sendable {
    package let size: UInt64
    package let free: UInt64

    package init(size: UInt64, free: UInt64) {
        self.size = size
        self.free = free
    }

    /// Queries the file system that holds `path`; nil if `statvfs` fails.
    ///
    /// - Parameter countsReserve: whether the blocks that are reserved for root count as free
    package init?(at path: String, countsReserve: Bool = false) {
        var system = statvfs()
        guard statvfs(path, &system) == 0 else { return nil }
        // A tmpfs without a limit reports no size.
        guard system.f_blocks > 0 else {
            self.init(size: 1 << 62, free: 1 << 62)
            return
        }
        let free = countsReserve ? system.f_bfree : system.f_bavail
        self.init(size: UInt64(system.f_blocks * system.f_frsize), free: UInt64(free * system.f_frsize))
    }
}
