// SPDX-License-Identifier: Apache-2.0

import Region
import Testing

@Suite struct RetryPacerTests {
    @Test func `attempts become rare for one name only, and start afresh after a rest`() {
        var retries = RetryPacer()
        let start = ContinuousClock.now
        let turns = (0..<60).filter { retries.takeTurn("a", now: start + .seconds($0)) }
        #expect(turns == [0, 1, 2, 3, 4, 5, 7, 11, 18, 28, 38, 48, 58])
        let other = retries.takeTurn("b", now: start + .seconds(59))
        let later = (100..<103).map { retries.takeTurn("a", now: start + .seconds($0)) }
        #expect(other && later == [true, true, true])
    }
}
