// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Files

/// A disk's free space, in bytes.
struct DiskRoom {
    let device: UInt64
    let free: UInt64
    /// The space left for other uses: a tenth of the disk, at most 2 GiB.
    private let reserve: UInt64

    /// Nil if the path is inaccessible.
    init?(_ path: String) {
        guard let file = FileIdentity(path), let disk = DiskSpace(at: path) else { return nil }
        device = file.device
        free = disk.free
        reserve = min(disk.size / 10, 2 << 30)
    }

    /// Whether this many bytes fit without using the reserve.
    func has(_ bytes: UInt64) -> Bool { free >= reserve + bytes }
    /// Whether the reserve is well out of reach. Caches evict until twice the reserve is free.
    var isAmple: Bool { has(reserve / 2) }
    /// Whether a temporary file fits, and leaves the storage nodes enough for their next layers.
    func lends(_ bytes: UInt64) -> Bool { free >= reserve / 8 + bytes }
    /// Whether space is so low that expendable data should be deleted.
    var isNearlyGone: Bool { free < reserve / 2 }
}
