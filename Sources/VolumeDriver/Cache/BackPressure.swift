// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Glibc
internal import Locks

/// Slowing down an engine that fills its cache faster than one thread evicts.
///
/// The keeper grants room again and again. Beyond it, each fetch or write pauses until the next grant, for 10 ms at most, and hints
/// are dropped.
extension VolumeDriver {
    private static let yieldMilliseconds = 10
    /// An engine that only overwrites needs no room, and goes on with a full disk.
    private static let grantBytesMin: UInt64 = 8 << 20

    /// Lets fetches and writes each take a third of what is free on the disk.
    /// - Returns: nil if the disk does not tell
    func grantRoom(_ ring: Ring) -> CacheBudget.Disk? {
        var system = statvfs()
        guard statvfs(root, &system) == 0 else { return nil }
        // A tmpfs without a limit has no size.
        let disk =
            system.f_blocks == 0
            ? CacheBudget.Disk(size: .max, free: .max)
            : CacheBudget.Disk(
                size: UInt64(system.f_blocks * system.f_frsize), free: UInt64(system.f_bavail * system.f_frsize))
        let room = max(disk.free / 3, Self.grantBytesMin)
        bx_store64(ring.writeLimitField, ring.counters.writeBytes &+ room)
        core.withLock { $0.intakeMax.disk = $0.counters.intake + Int64(room) }
        return disk
    }

    /// During a sweep, writes get half of what it frees, so that it gains on them.
    func grantRoom(freed: UInt64, _ ring: Ring) {
        bx_store64(ring.writeLimitField, bx_load64(ring.writeLimitField) &+ freed / 2)
    }

    /// The shim does the same for writes.
    func yieldToEviction() {
        for _ in 0..<Self.yieldMilliseconds {
            guard core.withLock({ $0.isCacheOverrun }) else { return }
            usleep(1000)
        }
    }
}
