// SPDX-License-Identifier: Apache-2.0

internal import Glibc

/// Identifies a file (stat(2)): equal for all its hard links, different once it is replaced.
package struct FileIdentity: Equatable, Sendable {
    package let device: UInt64
    package let inode: UInt64

    /// Nil if `stat` fails.
    package init?(_ path: String) {
        var file = stat()
        guard stat(path, &file) == 0 else { return nil }
        device = UInt64(file.st_dev)
        inode = UInt64(file.st_ino)
    }
}
