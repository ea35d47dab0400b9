// SPDX-License-Identifier: Apache-2.0

import Testing
import VolumeDriver
import VolumeModel

@Suite struct ClockSweepTests {
    /// The extents that a sweep chooses, in order, as indexes of `counts`.
    /// - Parameters:
    ///   - bytes: what evicting an extent frees
    ///   - age: what a count is when the hand returns to it
    private func chosen(
        from counts: [UInt8], freeing wanted: UInt64, each bytes: UInt64 = 1, age: (UInt8) -> UInt8 = { $0 / 2 }
    ) -> [Int] {
        var (counts, sweep, chosen) = (counts, ClockSweep(freeing: wanted), [Int]())
        while sweep.beginLap() {
            for index in counts.indices where sweep.remaining > 0 {
                defer { counts[index] = age(counts[index]) }
                let extent = ClockSweep.Place(file: FileID(1), offset: UInt64(index) << 20)
                guard sweep.chooses(extent, wasUsed: counts[index] > 0) else { continue }
                chosen.append(index)
                sweep.freed += bytes
            }
        }
        return chosen
    }

    @Test func `the least used extents go first, and no more than needed`() {
        #expect(chosen(from: [255, 9, 0, 100, 1], freeing: 4) == [2, 4, 1, 3])
    }

    @Test func `an engine that keeps using every extent cannot prevent eviction`() {
        #expect(chosen(from: [255, 255, 255], freeing: 2, age: { $0 }) == [0, 1])
    }

    @Test func `extents that cannot be evicted are tried once each`() {
        #expect(chosen(from: [255, 0, 3], freeing: 1, each: 0) == [1, 2, 0])
    }
}
