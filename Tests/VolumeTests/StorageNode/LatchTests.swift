// SPDX-License-Identifier: Apache-2.0

import Foundation
import Testing
import Threads

@Suite struct LatchTests {
    @Test func `opening a latch releases all current and future waiters`() {
        let latch = Latch()
        let waiters = [Latch(), Latch()]
        for waiter in waiters {
            Thread.detachNewThread { if latch.wait(.seconds(60)) { waiter.open() } }
        }
        #expect(!latch.wait(.milliseconds(10)))
        latch.open()
        for waiter in waiters { #expect(waiter.wait(.seconds(60))) }
        #expect(latch.wait(.zero))
    }
}
