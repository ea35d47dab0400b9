// SPDX-License-Identifier: Apache-2.0

import CBorealis
import Glibc
import Testing
import VolumeDriver

@Suite struct GroupGrowthTests {
    @Test func `deleted files do not count towards adding a protection group`() throws {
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
            // The driver checks five times a second whether it needs a new group.
            usleep(1_000_000)
            #expect(driver.status().groups == 1)

            ring.enter(Int(BX_OP_CREATE), file: 17, offset: 0o600, body: Array("table".utf8))
            ring.enter(Int(BX_OP_SIZE), file: 17, offset: 1 << 20)
            try until { driver.status().groups == 2 }
        }
    }

    @Test func `sparse files beyond the volume's limit get no more chunks or groups`() throws {
        func limit(_ configuration: inout DriverConfiguration) { configuration.volumeBytesMax = 1 << 30 }
        try VolumeCreationTests().withDriver(groupBytes: 1 << 20, configureDriver: limit) { driver, _ in
            #expect(try driver.createVolume())
            var ring = try EngineRing(mapping: driver.attach { _ in }.ringPath)
            defer { ring.unmap() }
            func mapsNextFile() throws -> Bool {
                let (file, before) = (UInt64(driver.status().records) + 1, driver.status().end)
                ring.enter(Int(BX_OP_CREATE), file: file, offset: 0o600, body: Array("table-\(file)".utf8))
                ring.enter(Int(BX_OP_SIZE), file: file, offset: 16 << 30)
                try until { ring.isDrained }
                return driver.status().end - before > 1 << 12
            }
            try until { try mapsNextFile() }
            try until { try !mapsNextFile() }
            #expect(driver.status().groups == 2)
        }
    }

    @Test func `changes to an unlinked file are not logged`() throws {
        try VolumeCreationTests().withDriver { driver, _ in
            #expect(try driver.createVolume())
            var ring = try EngineRing(mapping: driver.attach { _ in }.ringPath)
            defer { ring.unmap() }
            ring.create("scratch", as: 1, "old")
            ring.enter(Int(BX_OP_UNLINK), file: 1, body: Array("scratch".utf8))
            try until { ring.isDrained }
            let end = driver.status().end
            ring.write("new", to: 1)
            ring.enter(Int(BX_OP_SIZE), file: 1, offset: 4096)
            ring.enter(Int(BX_OP_ZERO), file: 1, length: 8192)
            try until { ring.isDrained }
            #expect(driver.status().end == end)
            #expect(!ring.isFailed)
        }
    }

    @Test func `extending a file to the maximum size uses little log`() throws {
        try VolumeCreationTests().withDriver(groupBytes: 1 << 20) { driver, _ in
            #expect(try driver.createVolume())
            var ring = try EngineRing(mapping: driver.attach { _ in }.ringPath)
            defer { ring.unmap() }
            // A new group starts receiving chunks shortly after it is created.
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
