// SPDX-License-Identifier: Apache-2.0

package import VolumeModel

/// Chooses the extents that one sweep of the local cache evicts. A pure value.
///
/// A clock hand circles the cached extents and halves the usage count of each that it passes. Those whose count was
/// already zero are evicted, so a scan or a bulk load displaces its own blocks before those of a busy index.
package struct ClockSweep {
    /// A position of the hand.
    package struct Place: Hashable {
        var file: FileID
        /// Bytes, a multiple of `BX_EXTENT_BYTES`.
        var offset: UInt64

        package init(file: FileID, offset: UInt64) {
            self.file = file
            self.offset = offset
        }
    }

    /// Enough to halve any count to zero. The lap after these ignores counts, which the engine may keep raising.
    private static let agingLaps = UInt8.bitWidth

    private let wanted: UInt64
    /// Bytes evicted so far.
    package var freed: UInt64 = 0
    private var laps = 0
    private var hasSpared = true
    /// Part of an extent may have to stay, and finding that out again would cost a mount another fetch.
    private var chosen: Set<Place> = []

    package init(freeing bytes: UInt64) { wanted = bytes }

    /// Bytes still to be freed.
    package var remaining: UInt64 { wanted - min(wanted, freed) }

    /// False if enough is freed, or if nothing is left to choose.
    package mutating func beginLap() -> Bool {
        laps += 1
        return exchange(&hasSpared, with: false) && remaining > 0
    }

    /// Whether to evict the extent under the hand.
    /// - Parameter wasUsed: whether its count was above zero
    package mutating func chooses(_ extent: Place, wasUsed: Bool) -> Bool {
        guard wasUsed, laps <= Self.agingLaps else { return chosen.insert(extent).inserted }
        hasSpared = true
        return false
    }
}
