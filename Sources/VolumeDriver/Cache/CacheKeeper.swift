// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Glibc
internal import Locks
internal import Logging
internal import StorageNode

/// Looks after the local cache on a thread of its own, at low priority: keeps it within its budget, and fills it with what
/// the engine is about to touch.
///
/// It changes a file as the shim does: in chunks of one fetch, under the chunk's range lock. Whoever writes there needs that
/// lock, so what comes into the ring from then on does not concern the chunk; once all that came before is durable, the
/// storage nodes have the chunk as it is, and its blocks may go, or come from there.
extension VolumeDriver {
    private static let roundMilliseconds: Int32 = 200
    private static let patienceMilliseconds: Int64 = 100
    /// Linux writes out what is half a minute old, and earlier where memory is short.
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
                if let path = fileWithLostWrites(ring) {
                    fail("the disk of the local cache has lost what was written to \(path)")
                }
                // With very many files it takes a second: a twentieth of the time at most goes into it.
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

    /// A file of the cache that the disk has refused something of; nil if there is none.
    ///
    /// Nothing here is flushed, so no call of the engine's is told. Once the kernel has given up the pages, the engine reads what was
    /// there before; and what it writes there next is shipped as a difference to that, which spoils the volume.
    private func fileWithLostWrites(_ ring: Ring) -> String? {
        cachedFiles(ring).first { file in
            guard !keeper.isStopping, let (fd, _, _) = openCached(file.path, file.id, ring) else { return false }
            defer { close(fd) }
            return bx_has_lost_writes(fd)
        }?.path
    }

    /// Before the pump stops: the keeper waits for durability now and then.
    func stopKeeper() {
        keeper.stop { keeperBell.signal() }
        reclaimer.stop { reclaimerBell.signal() }
    }

    /// Runs `body` with those of a file's chunks locked whose locks are free, once the ring is durable up to a position.
    /// Not at all if that takes longer than a moment.
    ///
    /// Never waits for a lock: its holder may be waiting for the driver.
    /// - Parameter position: read under the locks; the tail for blocks that are to go, the barrier for those that are to come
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
