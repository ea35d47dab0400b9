// SPDX-License-Identifier: Apache-2.0

internal import Synchronization

/// Counts the deltas that reads of single pages have opened beyond `CompactionLimits.deltasPerRead`. Thread-safe.
///
/// Scans do not count: one chunk of a delta serves many of their blocks.
package final class ExcessReads: Sendable {
    /// Planning a merge reads from disk too, so it is worth doing only this often.
    private static let newsMin: UInt64 = 4096

    private let total = Atomic<UInt64>(0)
    private let unreported = Atomic<UInt64>(0)

    /// Those that no merge has been charged to.
    package var count: UInt64 { total.load(ordering: .relaxed) }

    /// Ignores a negative number.
    func add(_ reads: Int) {
        guard reads > 0 else { return }
        total.add(UInt64(reads), ordering: .relaxed)
        unreported.add(UInt64(reads), ordering: .relaxed)
    }

    /// Deducts what a merge has cost. One caller at a time.
    func spend(_ reads: UInt64) { total.subtract(min(reads, count), ordering: .relaxed) }

    /// Whether the count has grown much since this last returned true.
    package func takeNews() -> Bool {
        guard unreported.load(ordering: .relaxed) >= Self.newsMin else { return false }
        unreported.store(0, ordering: .relaxed)
        return true
    }
}
