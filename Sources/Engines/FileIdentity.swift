// SPDX-License-Identifier: Apache-2.0

internal import Glibc

/// Which file a path leads to: the same for every name of it, another after it was replaced (stat(2)).
package struct FileIdentity: Equatable, Sendable {
    package let device: UInt64
    package let inode: UInt64

    /// Nil if the path cannot be looked at.
    package init?(_ path: String) {
        var file = stat()
        guard stat(path, &file) == 0 else { return nil }
        device = UInt64(file.st_dev)
        inode = UInt64(file.st_ino)
    }
}
