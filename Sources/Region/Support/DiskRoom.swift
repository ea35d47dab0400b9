// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import CoreFoundation
internal import Files
internal import Glibc
internal import VolumeDriver

/// A disk's free space, in bytes.
struct DiskRoom {
    private let path: String
    let device: UInt64
    let free: UInt64
    /// The space left for other uses: half of what the caches leave free.
    private let reserve: UInt64

    /// Nil if the path is inaccessible.
    init?(_ path: String) {
        guard let file = FileIdentity(path), let disk = DiskSpace(at: path) else { return nil }
        self.path = path
        device = file.device
        free = disk.free
        reserve = disk.reserve / 2
    }

    /// Whether this many bytes fit without using the reserve.
    func has(_ bytes: UInt64) -> Bool { free >= reserve + bytes }
    /// Whether a quarter of the reserve is gone, so that work which has not waited for room must end.
    var isRunningOut: Bool { free < reserve - reserve / 4 }
    /// Whether a temporary file fits, and leaves the storage nodes enough for their next layers.
    func lends(_ bytes: UInt64) -> Bool { free >= reserve / 8 + bytes }
    /// Whether the reserve is in use, and freeing this many bytes would make a difference.
    func isFilled(by bytes: UInt64) -> Bool { !has(0) && bytes > max(free, reserve / 8) }
    /// Whether space is so low that expendable data should be deleted.
    var isNearlyGone: Bool { free < reserve / 2 }
    /// Why a restore or a seed ends.
    var shortage: RegionError {
        RegionError("the clusters need the \(free >> 20) MB left on the disk", remedy: "free up space")
    }

    /// Waits until this many bytes fit without using the reserve, while the caches on the disk give way.
    ///
    /// Caches evict only until twice the reserve is free. To get more out of them, what they free is held in a file
    /// without a name until there is enough.
    ///
    /// - Parameter patience: how long to wait while no space is freed
    /// - Returns: whether the bytes fit
    func clear(_ bytes: UInt64, patience: Duration) -> Bool {
        if has(bytes) { return true }
        let ballast = open(path, PartialFile.unnamedFlag | O_WRONLY | O_CLOEXEC, 0o600)
        defer { if ballast >= 0 { close(ballast) } }
        var best = (bytes: free, at: ContinuousClock.now)
        while best.at.elapsed < patience, let now = DiskSpace(at: path) {
            // Some file systems accept a preallocation without setting anything aside.
            var info = stat()
            let held = fstat(ballast, &info) == 0 ? UInt64(info.st_blocks) * 512 : 0
            if now.free + held >= reserve + bytes { return true }
            if now.free + held > best.bytes + Self.gainMin { best = (now.free + held, .now) }
            let spare = Int64(now.free) - Int64(reserve + reserve / 2)
            // Without the sync, btrfs would go on counting the space as free.
            if spare > 0, bx_preallocate(ballast, Int64(held), spare) == 0 { fsync(ballast) }
            usleep(20_000)
        }
        return false
    }

    /// A smaller gain in free space does not count as progress.
    private static let gainMin: UInt64 = 1 << 20
}

extension DiskRoom {
    /// The fullest disk of the storage processes on an instance's machine, if most of them are short. One zone's does
    /// not count if the machine has the others.
    init?(ofStorageBeside instance: String, where isShort: (DiskRoom) -> Bool) {
        let directory = DataDirectory(holding: instance)
        let paths = ((try? directory.storageRoles()) ?? []).map(directory.storage)
        let short = paths.compactMap(DiskRoom.init).filter(isShort)
        guard short.count * 2 > paths.count, let fullest = short.min(by: { $0.free < $1.free }) else { return nil }
        self = fullest
    }
}
