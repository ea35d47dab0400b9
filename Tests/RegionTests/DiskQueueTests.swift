// SPDX-License-Identifier: Apache-2.0

import Region
import Synchronization
import Testing
import Threads

@Suite struct DiskQueueTests {
    private final class Disk: Sendable {
        let written = Mutex<[Int]>([])
        let recovery = Latch()
    }

    @Test func `a write to a working disk is done when the call returns`() {
        let (queue, disk) = (DiskQueue(patience: .seconds(600)), Disk())
        for number in 1...100 {
            queue.run { disk.written.withLock { $0.append(number) } }
            #expect(disk.written.withLock { $0.last } == number)
        }
    }

    @Test func `a hung disk blocks no caller, and gets a bounded backlog in order`() {
        let (queue, disk, drained) = (DiskQueue(patience: .milliseconds(10)), Disk(), Latch())
        queue.run { _ = disk.recovery.wait(.seconds(600)) }
        for number in 1...2 * DiskQueue.pendingMax { queue.run { disk.written.withLock { $0.append(number) } } }
        #expect(disk.written.withLock { $0 } == [])
        disk.recovery.open()
        repeat { queue.run { drained.open() } } while !drained.wait(.milliseconds(10))
        #expect(disk.written.withLock { $0 } == Array(1..<DiskQueue.pendingMax))
    }
}
