// SPDX-License-Identifier: Apache-2.0

import CBorealis
import Foundation
import Glibc
import Testing
import VolumeDriver

/// The engine's account can write to the ring. In the `compact` layout, the process that reads it stores all volumes.
@Suite struct RingTests {
    /// The fields of an entry.
    struct Numbers: Sendable {
        var op: Int
        var file: UInt64 = 1
        var offset: UInt64 = 0
        var length: UInt64 = 0
        var ranges: UInt32 = 0
    }

    @Test(arguments: [
        Numbers(op: 99),
        Numbers(op: Int(BX_OP_WRITE), offset: .max, length: 8),
        Numbers(op: Int(BX_OP_WRITE), length: 8, ranges: .max),
        Numbers(op: Int(BX_OP_ZERO), offset: .max, length: .max),
        Numbers(op: Int(BX_OP_SIZE), offset: .max),
        Numbers(op: Int(BX_OP_CREATE), file: .max),
        Numbers(op: Int(BX_OP_RENAME)),
        Numbers(op: Int(BX_OP_LINK)),
        Numbers(op: Int(BX_OP_SYMLINK)),
    ])
    func `an invalid entry fails its driver, and nothing after it is logged`(_ numbers: Numbers) throws {
        try VolumeCreationTests().withDriver { driver, _ in
            #expect(try driver.createVolume())
            let attachment = try driver.attach { _ in }
            var ring = try EngineRing(mapping: attachment.ringPath)
            defer { ring.unmap() }
            let end = driver.status().end
            ring.enter(
                numbers.op, file: numbers.file, offset: numbers.offset, length: numbers.length, ranges: numbers.ranges)
            ring.create("later", as: 2, "text")
            try until { ring.isFailed }
            #expect(driver.status().state == .failed)
            #expect(driver.status().end == end)
        }
    }

    @Test func `a write whose range ends beyond 32 bits fails its driver`() throws {
        try VolumeCreationTests().withDriver { driver, _ in
            #expect(try driver.createVolume())
            var ring = try EngineRing(mapping: driver.attach { _ in }.ringPath)
            defer { ring.unmap() }
            ring.create("file", as: 1, "text")
            let range = withUnsafeBytes(of: bx_range(at: .max, length: 1)) { Array($0) }
            ring.enter(Int(BX_OP_WRITE), file: 1, length: 1 << 32, ranges: 1, body: range + [7])
            try until { ring.isFailed }
        }
    }

    @Test func `a producer that died mid-entry is distinguished from a slow one`() throws {
        try VolumeCreationTests().withDriver { driver, _ in
            #expect(try driver.createVolume())
            var ring = try EngineRing(mapping: driver.attach { _ in }.ringPath)
            defer { ring.unmap() }
            let producer = try Process.run(URL(fileURLWithPath: "/bin/sleep"), arguments: ["600"])
            defer { kill(producer.processIdentifier, SIGKILL) }
            ring.begin(by: producer.processIdentifier)
            #expect(driver.deadProducer == nil)
            kill(producer.processIdentifier, SIGKILL)
            try until { driver.deadProducer == producer.processIdentifier }
        }
    }

    @Test func `a producer that died before writing its pid is also detected`() throws {
        try VolumeCreationTests().withDriver { driver, _ in
            #expect(try driver.createVolume())
            var ring = try EngineRing(mapping: driver.attach { _ in }.ringPath)
            defer { ring.unmap() }
            ring.begin(by: 0)
            #expect(driver.deadProducer == nil)
            try until { driver.deadProducer == 0 }
        }
    }

    /// The first length leaves nothing, the second the positions without the log.
    @Test(arguments: [0, 1 << 16])
    func `a truncated ring fails its driver without crashing the process`(length: Int) throws {
        try VolumeCreationTests().withDriver { driver, _ in
            #expect(try driver.createVolume())
            let attachment = try driver.attach { _ in }
            #expect(truncate(attachment.ringPath, off_t(length)) == 0)
            try until { driver.status().state == .failed }
            #expect(driver.status().waiting?.contains("ring") == true)
        }
    }

    @Test func `a removed ring fails its driver with an explanation`() throws {
        try VolumeCreationTests().withDriver { driver, _ in
            #expect(try driver.createVolume())
            #expect(unlink(try driver.attach { _ in }.ringPath) == 0)
            try until { driver.status().state == .failed }
            #expect(driver.status().waiting?.contains("/dev/shm") == true)
        }
    }

    @Test func `an entry that was truncated is not sent`() throws {
        try VolumeCreationTests().withDriver { driver, _ in
            #expect(try driver.createVolume())
            let attachment = try driver.attach { _ in }
            let end = driver.status().end
            var ring = try EngineRing(mapping: attachment.ringPath)
            defer { ring.unmap() }
            let secondPage = off_t(ring.logOffset + 4096)
            ring.enter(Int(BX_OP_MARKER), body: [UInt8](repeating: 1, count: 8192)) {
                #expect(truncate(attachment.ringPath, secondPage) == 0)
            }
            try until { driver.status().state == .failed }
            #expect(driver.status().end == end)
        }
    }

    /// Otherwise, if /dev/shm filled up, a write would kill the engine or make the driver lose its ring.
    @Test func `the ring's memory is allocated before the first write`() throws {
        try VolumeCreationTests().withDriver { driver, _ in
            #expect(try driver.createVolume())
            let attachment = try driver.attach { _ in }
            var info = stat()
            let status = stat(attachment.ringPath, &info)
            #expect(status == 0 && Int(info.st_blocks) * 512 >= driver.configuration.ringBytes)
        }
    }

    /// A killed driver leaves its ring behind, which uses memory until the next reboot.
    @Test func `removing a directory's rings deletes only its unused ones`() throws {
        try VolumeCreationTests().withDriver { driver, _ in
            #expect(try driver.createVolume())
            let attachment = try driver.attach { _ in }
            let left = attachment.ringPath + "0"
            #expect(FileManager.default.createFile(atPath: left, contents: nil))
            VolumeDriver.removeRings(of: driver.configuration.directory + "-2")
            #expect(access(left, F_OK) == 0)
            VolumeDriver.removeRings(of: driver.configuration.directory)
            #expect(access(left, F_OK) == -1 && access(attachment.ringPath, F_OK) == 0)
        }
    }
}
