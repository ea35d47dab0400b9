// SPDX-License-Identifier: Apache-2.0

import Testing
import VolumeDriver

struct LateProcessTests {
    private static let millisecond: Int64 = 1_000_000

    /// Holds a batch back and makes commits wait for it until `end`.
    private func wait(_ late: inout LateProcess<Int>, from sent: Int64, to end: Int64) {
        _ = late.keepsWaiting(0, now: sent * Self.millisecond)
        _ = late.catchUp()
        late.commitsWait(since: sent * Self.millisecond, now: end * Self.millisecond)
    }

    @Test func `the late process receives several batches at once, in order`() {
        var late = LateProcess<Int>(of: 3)
        #expect(late.index == 2 && !late.isBehind)
        var heldBack: [Int] = []
        while !late.isFarBehind(now: 0), heldBack.count < 100, late.keepsWaiting(heldBack.count, now: 0) {
            heldBack.append(heldBack.count)
        }
        #expect(late.isFarBehind(now: 0) && heldBack.count > 1 && heldBack.count < 100)
        let missed = late.catchUp()
        #expect(missed == heldBack && !late.isBehind)
    }

    @Test func `being far behind depends on the age of the oldest batch held back`() {
        var late = LateProcess<Int>(of: 3)
        #expect(!late.isFarBehind(now: 1000 * Self.millisecond))
        _ = late.keepsWaiting(1, now: 1000 * Self.millisecond)
        _ = late.keepsWaiting(2, now: 1039 * Self.millisecond)
        #expect(!late.isFarBehind(now: 1039 * Self.millisecond) && late.isFarBehind(now: 1040 * Self.millisecond))
    }

    @Test func `repeated commit waits suspend the delay and pick another late process`() {
        var late = LateProcess<Int>(of: 3)
        wait(&late, from: 0, to: 5)
        wait(&late, from: 6, to: 11)
        let waitsSoon = late.keepsWaiting(1, now: 12 * Self.millisecond)
        #expect(late.index == 0 && !waitsSoon)
        wait(&late, from: 1000, to: 1005)
        #expect(late.index == 1)
    }

    @Test func `occasional machine stalls do not change the late process`() {
        var late = LateProcess<Int>(of: 3)
        for stall: Int64 in [0, 100] {
            wait(&late, from: stall, to: stall + 5)
            late.commitsWait(since: stall * Self.millisecond, now: (stall + 15) * Self.millisecond)
            for batch in 20..<100 {
                let waits = late.keepsWaiting(batch, now: (stall + Int64(batch)) * Self.millisecond)
                #expect(waits && late.index == 2)
                _ = late.catchUp()
            }
        }
    }
}
