// SPDX-License-Identifier: Apache-2.0

package import Files

/// How much the local cache may hold, and when it is worth measuring or sweeping. A pure value.
///
/// The limit is the configured cap, or less if the disk is filling up. Part of a cache cannot be evicted: the engine's
/// log and a mount's local changes. If that part alone exceeds the limit, sweeps are futile and back off.
///
/// Sizes are bytes, and times monotonic nanoseconds. `admitted` counts all that was ever fetched or written.
package struct CacheBudget {
    private static let second: Int64 = 1_000_000_000

    private let cap: UInt64
    private var measured: (used: UInt64, admitted: UInt64, at: Int64)?
    /// The size after the last sweep, if that was over the limit, and when to retry.
    private var remainder: (used: UInt64, retry: Int64)?

    package init(cap: UInt64?) { self.cap = cap ?? .max }

    package func limit(used: UInt64, on disk: DiskSpace) -> UInt64 {
        guard disk.shortfall > 0 else { return cap }
        return min(cap, max(disk.cacheMin, used - min(used, disk.shortfall)))
    }

    /// Whether the cache may have to be swept. A measurement is trusted for ten seconds.
    package func needsMeasuring(admitted: UInt64, on disk: DiskSpace, now: Int64) -> Bool {
        guard cap < .max || disk.shortfall > 0 else { return false }
        guard let measured, now - measured.at < 10 * Self.second else { return true }
        // The engine's account can write any number into the ring's counter.
        return needsSweep(used: measured.used &+ (admitted &- measured.admitted), on: disk, now: now)
    }

    package func needsSweep(used: UInt64, on disk: DiskSpace, now: Int64) -> Bool {
        guard used > limit(used: used, on: disk) else { return false }
        return remainder.map { now >= $0.retry || used > $0.used + $0.used / 4 } ?? true
    }

    /// Whether the disk is almost full, and the last sweep left more than the cache's guaranteed size.
    package func isOvergrown(on disk: DiskSpace) -> Bool { disk.spare == 0 && remainder?.used ?? 0 > disk.cacheMin }

    /// The size that a sweep evicts down to: low enough that the next round needs no sweep, without a long burst of
    /// work.
    package static func target(under limit: UInt64) -> UInt64 { limit - min(limit / 10, 256 << 20) }

    /// The size above which fetches yield to a sweep.
    package func ceiling(over limit: UInt64) -> UInt64 { max(limit + limit / 4, (remainder?.used ?? 0) / 2 * 3) }

    package mutating func measure(used: UInt64, admitted: UInt64, now: Int64) {
        measured = (used, admitted, now)
        if let remainder, used < remainder.used { self.remainder?.used = used }
    }

    /// Records the end of the sweep that followed the last measurement. Futile sweeps are limited to a twentieth of the
    /// time, unless the cache grows.
    package mutating func swept(leaving used: UInt64, limit: UInt64, now: Int64) {
        let duration = now - (measured?.at ?? now)
        measured?.used = used
        remainder = used > limit ? (used, now + max(Self.second, 20 * duration)) : nil
    }
}

extension DiskSpace {
    /// The free space that the cache leaves to others, such as storage nodes and backups.
    package var reserve: UInt64 { min(size / 5, 4 << 30) }
    package var shortfall: UInt64 { reserve - min(reserve, free) }
    /// What the cache may take while eviction catches up: all but half of the reserve.
    var spare: UInt64 { free - min(free, reserve / 2) }
    /// The cache's guaranteed size, so that a disk filled by other files does not turn every read into a fetch.
    package var cacheMin: UInt64 { min(size / 4, 1 << 30) }
}
