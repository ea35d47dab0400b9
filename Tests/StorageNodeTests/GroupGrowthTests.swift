// SPDX-License-Identifier: Apache-2.0

import CBorealis
import Glibc
import Testing
import VolumeDriver

@Suite struct GroupGrowthTests {
    @Test func `a protection group is made for what stays, not for what is gone again`() throws {
        try VolumeCreationTests().withDriver(groupBytes: 1 << 20) { driver, _ in
            #expect(try driver.createVolume())
            let attachment = try driver.attach { _ in }
            var ring = try EngineRing(mapping: attachment.ringPath)
            defer { ring.unmap() }

            // An engine's log: new files of 256 KiB, each removed before the next one.
            for file in UInt64(1)...16 {
                ring.enter(Int(BX_OP_CREATE), file: file, offset: 0o600, body: Array("log".utf8))
                ring.enter(Int(BX_OP_SIZE), file: file, offset: 256 << 10)
                ring.enter(Int(BX_OP_UNLINK), file: file, body: Array("log".utf8))
            }
            try until { driver.status().records >= 48 }
            // Five times a second the driver looks whether it needs a group.
            usleep(1_000_000)
            #expect(driver.status().groups == 1)

            ring.enter(Int(BX_OP_CREATE), file: 17, offset: 0o600, body: Array("table".utf8))
            ring.enter(Int(BX_OP_SIZE), file: 17, offset: 1 << 20)
            try until { driver.status().groups == 2 }
        }
    }

    @Test func `a file that becomes as long as can be takes little of the log`() throws {
        try VolumeCreationTests().withDriver(groupBytes: 1 << 20) { driver, _ in
            #expect(try driver.createVolume())
            var ring = try EngineRing(mapping: driver.attach { _ in }.ringPath)
            defer { ring.unmap() }
            // A group is filled from a moment after it is made.
            try until {
                let (file, before) = (UInt64(driver.status().records) + 1, driver.status().end)
                ring.enter(Int(BX_OP_CREATE), file: file, offset: 0o600, body: Array("table-\(file)".utf8))
                ring.enter(Int(BX_OP_SIZE), file: file, offset: UInt64(BX_FILE_MAX))
                try until { ring.isDrained }
                let bytes = driver.status().end - before
                #expect(bytes < 1 << 20)
                return bytes > 1 << 16
            }
        }
    }
}
