// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Glibc
internal import Locks
internal import Logging
internal import Threads

/// Looks after the local cache on a thread of its own, at low priority: keeps it within its budget, and fills it with
/// what the engine is about to touch.
///
/// The keeper changes a file as the shim does: in fetch-sized chunks, under the chunk's range lock.
extension VolumeDriver {
    private static let roundMilliseconds: Int32 = 200
    /// Linux writes dirty pages back after half a minute, or sooner under memory pressure.
    private static let diskLookNanoseconds: Int64 = 10_000_000_000

    func startKeeper() {
        keeper.start(name: "keeper") { [self] in runKeeper() }
        reclaimer.start(name: "reclaim") { [self] in emptyTrash() }
    }

    private func runKeeper() {
        bx_thread_is_background()
        guard let ring = core.withLock({ $0.ring }) else { return }
        var eviction = Eviction(budget: CacheBudget(cap: configuration.cacheBytesMax))
        var (due, diskDue) = (Int64(0), bx_monotonic_ns() + Self.diskLookNanoseconds)
        while !keeper.isStopping {
            let seen = keeperBell.value
            let now = bx_monotonic_ns()
            if now >= diskDue {
                checkWriteBack(ring)
                ring.reclaimMaps()
                // With very many files the check takes a second. Spend at most a twentieth of the time on it.
                let end = bx_monotonic_ns()
                diskDue = end + max(Self.diskLookNanoseconds, 20 * (end - now))
            }
            if now >= due {
                due = now + Int64(Self.roundMilliseconds) * 1_000_000
                keepWithinBudget(&eviction, ring)
            }
            if !prefetchSome(), bx_monotonic_ns() < due {
                keeperBell.wait(seen: seen, milliseconds: Self.roundMilliseconds)
            }
        }
    }

    /// Looks for files that have had a write-back error.
    ///
    /// The cache is never flushed, so the engine never sees such an error. Once the kernel has dropped the pages, the
    /// engine reads stale content, and its next write is shipped as a diff against that, which corrupts the volume.
    private func checkWriteBack(_ ring: Ring) {
        for file in cachedFiles(ring) where !keeper.isStopping {
            guard let (fd, _) = openCached(file.path, file.id, ring) else { continue }
            defer { close(fd) }
            if bx_has_lost_writes(fd) { return fail("the disk of the local cache has lost writes to \(file.path)") }
        }
    }

    /// Call before stopping the pump, because the keeper may be waiting for durability.
    func stopKeeper() {
        keeper.stop { keeperBell.signal() }
        reclaimer.stop { reclaimerBell.signal() }
    }
}
