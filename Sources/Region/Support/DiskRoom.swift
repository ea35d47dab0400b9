// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import StorageNode

/// What is free on a disk, bytes.
struct DiskRoom {
    let device: UInt64
    let free: UInt64
    /// What is left to others: a tenth of the disk, but no more than 2 GiB.
    private let reserve: UInt64

    /// Nil if the path cannot be looked at.
    init?(_ path: String) {
        guard let file = FileIdentity(path), let disk = DiskSpace(at: path) else { return nil }
        device = file.device
        free = disk.free
        reserve = min(disk.size / 10, 2 << 30)
    }

    /// Whether so much can be put there, bytes.
    func has(_ bytes: UInt64) -> Bool { free >= reserve + bytes }
    /// What can be spared goes.
    var isNearlyGone: Bool { free < reserve / 2 }
}
