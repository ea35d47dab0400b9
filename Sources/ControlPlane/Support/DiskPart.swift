// SPDX-License-Identifier: Apache-2.0

internal import Files

/// The share of a disk that one kind of file may use, since storage nodes may be on the same disk.
enum DiskPart {
    /// A tenth of the size of the disk that holds `directory`, in bytes.
    static func tenth(of directory: String) -> Int {
        DiskSpace(at: directory).map { Int($0.size / 10) } ?? .max
    }
}
