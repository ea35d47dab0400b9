// SPDX-License-Identifier: Apache-2.0

import Region
import Testing

@Suite struct StreakTests {
    @Test func `a streak counts from its first sample, and ends with the first that differs`() {
        var streak = Streak()
        let start = ContinuousClock.now
        let samples = [(0, false), (100, true), (129, true), (130, true), (131, false), (132, true)]
        let found = samples.map { streak.lasts(.seconds(30), if: $1, now: start + .seconds($0)) }
        #expect(found == [false, false, false, true, false, false])
    }
}
