// SPDX-License-Identifier: Apache-2.0

internal import Glibc

/// How much of a disk a kind of files may have, where storage nodes may be as well.
enum DiskPart {
    /// Bytes, of the disk that a directory is on.
    static func tenth(of directory: String) -> Int {
        var disk = statvfs()
        guard statvfs(directory, &disk) == 0 else { return .max }
        return Int(clamping: disk.f_blocks) / 10 * Int(clamping: disk.f_frsize)
    }
}
