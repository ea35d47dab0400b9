// SPDX-License-Identifier: Apache-2.0

import LayerCore
import LayerStore
import LogWire
import NIOCore
import Testing
import VolumeModel

/// The backup of a segment, and which layers it can reuse.
@Suite struct ArchivedSegmentTests {
    /// - Returns: how many layers had to be copied
    private static func advance(
        _ segment: inout ArchivedSegment, to store: LayerStore, keeping lsn: LSN
    ) throws -> Int {
        var copied = 0
        try segment.advance(to: store.export().description, keeping: lsn) { _, _ in
            copied += 1
            return 1
        }
        return copied
    }

    /// Writes `count` batches and cuts a layer for each.
    private static func write(_ count: Int, _ log: inout TestLog, to stores: [LayerStore]) throws {
        for value in 1...count {
            log.write(1, [(0, [UInt8(value)])])
            let (header, payload) = log.ship()
            for store in stores { try store.cut(batches: [(header, payload)], upTo: header.end) }
        }
    }

    /// log: | the backup's LSN | more than is retained |
    @Test func `a backup's pinned LSN stays readable after compaction`() throws {
        let scratch = Scratch()
        let store = try openStore(scratch.path)
        var log = TestLog()
        try Self.write(3, &log, to: [store])
        let held = log.position
        try Self.write(20, &log, to: [store])
        while try store.compact(horizon: log.position, pins: [held]).hasMore {}

        var slow = ArchivedSegment(TestLog.volume, .namespace)
        var quick = slow
        var copied = try Self.advance(&slow, to: store, keeping: held)
        #expect(copied == store.layers.count)
        copied = try Self.advance(&quick, to: store, keeping: log.position)
        #expect(copied == store.layers.count)
        #expect(slow.isReadable(at: held) && !quick.isReadable(at: held))
        #expect(slow.readableFrom == log.position && quick.isReadable(at: log.position))

        // A copy that covers more LSNs can replace one that covers fewer, but not the reverse.
        copied = try Self.advance(&slow, to: store, keeping: log.position)
        #expect(copied == 0)
        copied = try Self.advance(&quick, to: store, keeping: held)
        #expect(copied > 0)
        #expect(quick.isReadable(at: held))
    }

    /// Whoever can write to the object store can also compute a checksum.
    @Test func `a manifest with impossible values is an error`() throws {
        let scratch = Scratch()
        let store = try openStore(scratch.path)
        var log = TestLog()
        var segment = ArchivedSegment(TestLog.volume, .namespace)
        try Self.write(1, &log, to: [store])
        _ = try Self.advance(&segment, to: store, keeping: log.position)
        let good = segment.encoded
        func forged(_ changes: [Int: [UInt8]]) throws -> ArchivedSegment {
            var bytes = good
            bytes.moveWriterIndex(to: bytes.writerIndex - 4)
            for (offset, values) in changes { bytes.setBytes(values, at: offset) }
            let checksum = bytes.checksum
            bytes.writeInteger(checksum, endianness: .little)
            return try ArchivedSegment(TestLog.volume, .namespace, decoding: bytes)
        }
        // The layer's length; an image whose first key is above its last.
        #expect(throws: LayerStoreError.self) { try forged([147: [0xff]]) }
        #expect(throws: LayerStoreError.self) { try forged([80: [2], 116: [9]]) }

        var exhausted = try forged([28: [0xff, 0xff, 0xff, 0xff]])
        try Self.write(1, &log, to: [store])
        #expect(throws: LayerStoreError.numbersExhausted) {
            try Self.advance(&exhausted, to: store, keeping: log.position)
        }
        withExtendedLifetime(scratch) {}
    }

    @Test func `a layer already backed up from another node is not copied again`() throws {
        let scratches = [Scratch(), Scratch()]
        let stores = [
            try openStore(scratches[0].path, identity: .test(node: "a1")),
            try openStore(scratches[1].path, identity: .test(node: "b1")),
        ]
        var log = TestLog()
        var segment = ArchivedSegment(TestLog.volume, .namespace)
        try Self.write(3, &log, to: stores)
        let first = try Self.advance(&segment, to: stores[0], keeping: log.position)
        try Self.write(1, &log, to: stores)
        let second = try Self.advance(&segment, to: stores[1], keeping: log.position)
        #expect(first == 3 && second == 1)
        withExtendedLifetime(scratches) {}
    }
}
