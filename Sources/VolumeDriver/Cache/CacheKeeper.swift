// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Glibc
internal import Locks
internal import Logging
internal import StorageNode

/// Looks after the local cache on a thread of its own, at low priority: keeps it within its budget, and fills it with
/// what the engine is about to touch.
///
/// The keeper changes a file as the shim does: in fetch-sized chunks, under the chunk's range lock. Writes need that
/// lock too, so no new ring entry affects a locked chunk. Once all earlier entries are durable, the storage nodes have
/// the chunk's current content, and its blocks can be evicted or fetched.
extension VolumeDriver {
    private static let roundMilliseconds: Int32 = 200
    private static let patienceMilliseconds: Int64 = 100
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
                inspectFiles(ring)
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

    /// Looks for files that have had a write-back error, and for files that have been fetched completely.
    ///
    /// The cache is never flushed, so the engine never sees such an error. Once the kernel has dropped the pages, the
    /// engine reads stale content, and its next write is shipped as a diff against that, which corrupts the volume.
    private func inspectFiles(_ ring: Ring) {
        for file in cachedFiles(ring) where !keeper.isStopping {
            guard let (fd, inode, size) = openCached(file.path, file.id, ring) else { continue }
            defer { close(fd) }
            if bx_has_lost_writes(fd) { return fail("the disk of the local cache has lost writes to \(file.path)") }
            guard file.bytes >= size, ring.mayLackBlocks(inode: inode), !hasHole(fd, 0, size) else { continue }
            // Look again with no write under way: one that fails is undone by punching holes.
            ring.withFileLocked(inode: inode, size: size) {
                if lseek(fd, 0, SEEK_END) == size, !hasHole(fd, 0, size) { ring.markWhole(inode: inode) }
            }
        }
    }

    /// Call before stopping the pump, because the keeper may be waiting for durability.
    func stopKeeper() {
        keeper.stop { keeperBell.signal() }
        reclaimer.stop { reclaimerBell.signal() }
    }

    /// Locks whichever of the chunks are free, waits until the ring is durable up to `position`, and runs `body` on
    /// them. Skips `body` if the wait times out.
    ///
    /// Never waits for a lock: its holder may be waiting for the driver.
    /// - Parameter position: read under the locks; the tail for an eviction, the barrier for a fetch
    func withQuietChunks(
        _ offsets: [UInt64], inode: UInt64, after position: (Ring) -> UInt64, _ ring: Ring, _ body: ([UInt64]) -> Void
    ) -> Bool {
        let locked = offsets.filter { ring.tryLock(inode: inode, offset: $0) }
        defer { for offset in locked { ring.unlock(inode: inode, offset: offset) } }
        guard !locked.isEmpty else { return true }
        let deadline = bx_monotonic_ns() + Self.patienceMilliseconds * 1_000_000
        guard awaitDurable(position(ring), in: ring, unless: { keeper.isStopping || bx_monotonic_ns() >= deadline }),
            core.withLock({ $0.phase == .attached && $0.ring === ring })
        else { return false }
        body(locked)
        return true
    }
}
