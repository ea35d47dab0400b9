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

    /// The cache's; nil if it does not tell.
    func disk() -> CacheBudget.Disk? {
        var system = statvfs()
        guard statvfs(root, &system) == 0 else { return nil }
        // A tmpfs without a limit has no size.
        guard system.f_blocks > 0 else { return CacheBudget.Disk(size: 1 << 62, free: 1 << 62) }
        return CacheBudget.Disk(
            size: UInt64(system.f_blocks * system.f_frsize), free: UInt64(system.f_bavail * system.f_frsize))
    }

    /// Lets fetches and writes each take half of what the disk can spare now.
    func grantRoom(_ ring: Ring, atLeast minimum: (CacheBudget.Disk) -> UInt64) {
        guard let disk = disk() else { return }
        let room = max(disk.spare / 2, minimum(disk))
        bx_store64(ring.writeLimitField, ring.counters.writeBytes &+ room)
        core.withLock { $0.intakeMax.disk = $0.counters.intake + Int64(room) }
    }

    /// The shim does the same for writes.
    func yieldToEviction() {
        for _ in 0..<Self.yieldMilliseconds {
            guard core.withLock({ $0.isCacheOverrun }) else { return }
            usleep(1000)
        }
    }
}
