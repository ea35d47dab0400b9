// SPDX-License-Identifier: Apache-2.0

import StorageNode
import Testing

@Suite struct WatchedDiskTests {
    @Test func `an operation returns its result`() {
        let disk = WatchedDisk(timeoutSeconds: 60) { Issue.record("timed out") }
        #expect(disk.perform { 7 } == 7)
        #expect(!disk.hasRecovered)
    }

    /// pool:   | hangs ........................... returns |
    /// caller: | waits ... gives up | is refused |           | is refused |
    @Test func `no operation starts after a timeout, even once the disk responds`() throws {
        let (isReported, mayReturn) = (Latch(), Latch())
        let disk = WatchedDisk(timeoutSeconds: 1, onTimeout: isReported.open)
        #expect(disk.perform { mayReturn.wait(.seconds(60)) } == nil)
        #expect(isReported.wait(.zero))
        #expect(disk.perform { 7 } == nil)
        #expect(!disk.hasRecovered)
        mayReturn.open()
        try until { disk.hasRecovered }
        #expect(disk.perform { 7 } == nil)
    }
}
