// SPDX-License-Identifier: Apache-2.0

import StorageNode
import Testing
import Threads

@Suite struct WorkerPoolTests {
    /// Opens a latch when the job that holds it is released.
    private final class Witness: Sendable {
        let hasRun: Latch
        private let isReleased: Latch

        init(hasRun: Latch, isReleased: Latch) {
            self.hasRun = hasRun
            self.isReleased = isReleased
        }

        deinit { isReleased.open() }
    }

    /// The first job runs until the second is dropped, so it is still running when `stop` begins.
    @Test func `stopping drops the queued jobs and waits for the running ones`() throws {
        let (hasBegun, hasEnded, secondHasRun, secondIsReleased) = (Latch(), Latch(), Latch(), Latch())
        let pool = WorkerPool()
        pool.addThreads(1, name: "test")
        pool.submit {
            hasBegun.open()
            if secondIsReleased.wait(.seconds(60)) { hasEnded.open() }
        }
        func submitSecond() {
            let witness = Witness(hasRun: secondHasRun, isReleased: secondIsReleased)
            pool.submit { witness.hasRun.open() }
        }
        submitSecond()
        try #require(hasBegun.wait(.seconds(60)))
        pool.stop()
        #expect(hasEnded.wait(.zero))
        #expect(!secondHasRun.wait(.zero))
    }
}
