// SPDX-License-Identifier: Apache-2.0

internal import Glibc

/// The share of a disk that one kind of file may use, since storage nodes may be on the same disk.
enum DiskPart {
    /// A tenth of the size of the disk that holds `directory`, in bytes.
    static func tenth(of directory: String) -> Int {
        var disk = statvfs()
        guard statvfs(directory, &disk) == 0 else { return .max }
        return Int(clamping: disk.f_blocks) / 10 * Int(clamping: disk.f_frsize)
    }
}
