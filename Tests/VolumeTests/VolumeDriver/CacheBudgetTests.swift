// SPDX-License-Identifier: Apache-2.0

import Files
import Testing
import VolumeDriver

@Suite struct CacheBudgetTests {
    let second: Int64 = 1_000_000_000
    let roomy = DiskSpace(size: 100_000, free: 50_000)

    @Test func `a cache without a cap is not even measured while its disk has room`() {
        let budget = CacheBudget(cap: nil)
        #expect(!budget.needsMeasuring(admitted: 1 << 40, on: roomy, now: 0))
        #expect(budget.needsMeasuring(admitted: 0, on: .init(size: 100_000, free: 19_999), now: 0))
    }

    @Test func `a cache shrinks by the disk's shortfall, down to a minimum`() {
        let tight = DiskSpace(size: 100 << 30, free: 1 << 30)
        #expect(CacheBudget(cap: nil).limit(used: 50 << 30, on: tight) == 47 << 30)
        #expect(CacheBudget(cap: nil).limit(used: 2 << 30, on: tight) == 1 << 30)
        #expect(CacheBudget(cap: 1000).limit(used: 2 << 30, on: tight) == 1000)
    }

    @Test func `a cache is measured again when it may have passed its cap, or after ten seconds`() {
        var budget = CacheBudget(cap: 1000)
        budget.measure(used: 900, admitted: 5000, now: 0)
        #expect(!budget.needsMeasuring(admitted: 5100, on: roomy, now: second))
        #expect(budget.needsMeasuring(admitted: 5101, on: roomy, now: second))
        #expect(budget.needsMeasuring(admitted: 5000, on: roomy, now: 10 * second))
    }

    @Test func `a cache is overgrown if much of it survives a sweep and the disk is almost full`() {
        let full = DiskSpace(size: 100_000, free: 10_000)
        var budget = CacheBudget(cap: 1000)
        budget.swept(leaving: 25_000, limit: 1000, now: 0)
        #expect(!budget.isOvergrown(on: full))
        budget.swept(leaving: 25_001, limit: 1000, now: 0)
        #expect(budget.isOvergrown(on: full) && !budget.isOvergrown(on: DiskSpace(size: 100_000, free: 10_001)))
    }

    @Test func `a futile sweep is repeated only after a rest, or when the cache has grown`() {
        var budget = CacheBudget(cap: 1000)
        budget.measure(used: 2000, admitted: 0, now: 0)
        budget.swept(leaving: 2000, limit: 1000, now: second)
        #expect(!budget.needsSweep(used: 2500, on: roomy, now: 20 * second))
        #expect(budget.needsSweep(used: 2501, on: roomy, now: 2 * second))
        #expect(budget.needsSweep(used: 2000, on: roomy, now: 21 * second))
    }
}
