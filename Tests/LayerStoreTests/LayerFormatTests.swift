// SPDX-License-Identifier: Apache-2.0

import CBorealis
import Foundation
import Keyring
import LayerCore
import LayerStore
import LogWire
import NIOCore
import Testing
import VolumeModel

private func hex(_ bytes: some Sequence<UInt8>) -> String {
    bytes.map { String($0 >> 4, radix: 16) + String($0 & 15, radix: 16) }.joined()
}

/// Byte-exact layouts, and the handling of malformed data.
@Suite struct LayerFormatTests {
    private var log: TestLog {
        var log = TestLog()
        log.write(2, [(8190, [1, 2, 3, 4]), (9000, [9])])
        log.zero(2, offset: 100, length: 50)
        log.zero(3, offset: 4096, length: 0)
        log.name(.create, 2, mode: 0o600, "f")
        log.timestamp(1_700_000_000_000_000)
        log.ship()
        return log
    }

    @Test func `a delta's chunks match the expected bytes`() throws {
        let log = self.log
        var builder = DeltaLayerBuilder()
        try builder.add(log.batches[0].0, log.batches[0].1)
        var chunks: [String] = []
        let keys = try builder.build { chunks.append("\($0.kind.rawValue) \(hex($0.bytes.readableBytesView))") }
        #expect(keys == BlockKey(file: FileID(2), block: 0)...BlockKey(file: FileID(2), block: 1))
        #expect(
            chunks == [
                "1 020000000000000000000000000000003d000000000000000100000002000000fe1f02000102020000000000"
                    + "000000000000000000007100000000000000010000000000000064003280020000000000000001000000000000"
                    + "003d0000000000000002000000030000000000020028030100030409",
                "2 03000000000000000010000000000000ffffffffffffffffa500000000000000",
                "3 2900000001010000ce00000000000000020000000000000001000000290000005193d5fd8001000066",
                "4 00401e18240a06000000000000000000",
            ])
    }

    @Test func `a segment's files match the expected bytes`() throws {
        let scratch = Scratch()
        let store = try openStore(scratch.path)
        let log = self.log
        try store.cut(batches: log.batches, upTo: log.position)
        #expect(scratch.files == ["MANIFEST", "layer-00000001"])
        let layer = try Data(contentsOf: URL(fileURLWithPath: scratch.path + "/layer-00000001"))
        // Up to the salt.
        #expect(
            hex(layer.prefix(84))
                == "42584c41594552310300000001000000010001610000000034120000000000000000000000000000fa00000000000000"
                + "020000000000000000000000000000000200000000000000010000000000000004000000")
        #expect(hex(layer[92..<124]) == String(repeating: "0", count: 64))
        #expect(hex(layer.suffix(32)) == "42584c4159454e448e01000000000000900000000400000001000000d4abf47d")
        let manifest = try Data(contentsOf: URL(fileURLWithPath: scratch.path + "/MANIFEST"))
        #expect(
            hex(manifest)
                == "42584d414e494631010000000000000034120000000000000161000042000000fa00000000000000fa00000000000000"
                + "0000000000000000000000000000000000000000000000000100000001000000010000000000000000000000fa000000"
                + "00000000fa0000000000000002000000000000000000000000000000020000000000000001000000000000003e020000"
                + "0000000000000000ff9d6a8f")
    }

    @Test func `an export matches the expected bytes`() throws {
        let scratch = Scratch()
        let store = try openStore(scratch.path)
        try store.cut(batches: log.batches, upTo: log.position)
        let export = store.export()
        var description = ByteBuffer()
        export.description.encode(into: &description)
        let expected =
            "424558504f525431fa00000000000000fa00000000000000000000000000000000000000000000000000000000000000"
            + "0100000001000000010000000000000000000000fa00000000000000fa00000000000000020000000000000000000000"
            + "00000000020000000000000001000000000000003e02000000000000000000002e01000000000000"
        #expect(hex(description.readableBytesView) == expected)
        let front = try export.read(layer: 1, offset: 0, count: 24)
        #expect(hex(front.readableBytesView) == "010000007500000002000000000000000000000000000000")
        withExtendedLifetime(scratch) {}
    }

    @Test func `a clone's manifest names the volume whose layers it shares`() throws {
        let scratch = Scratch()
        let store = try openStore(scratch.path)
        try store.cut(batches: log.batches, upTo: log.position)
        let path = scratch.path + "/clone"
        try store.clone(to: VolumeID(0x5678), in: path, at: log.position)
        let files = try FileManager.default.contentsOfDirectory(atPath: path).sorted()
        #expect(files == ["MANIFEST", "layer-00000001"])
        let manifest = try Data(contentsOf: URL(fileURLWithPath: path + "/MANIFEST"))
        #expect(
            hex(manifest)
                == "42584d414e494631020000000000000078560000000000000161000003000000fa00000000000000fa00000000000000"
                + "0000000000000000000000000000000000000000000000000100000001000000010000000000000000000000fa000000"
                + "00000000fa0000000000000002000000000000000000000000000000020000000000000001000000000000003e020000"
                + "000000000000000001000000341200000000000032bd34ba")
    }

    /// The same layer as version 2 had it: without a salt, under the segment's own key.
    private static func unsalted(_ layer: ByteBuffer) -> ByteBuffer {
        let identity = SegmentID.test()
        let old = Sealer(dataKey: testKey, purpose: identity.sealingPurpose)
        let new = old.salted(layer.getInteger(at: 84, endianness: .little, as: UInt64.self)!)
        let (indexAt, indexLength, chunks, number) = layer.getMultipleIntegers(
            at: layer.writerIndex - 24, endianness: .little, as: (UInt64, UInt32, UInt32, UInt32).self)!
        var result = layer
        result.setInteger(UInt32(2), at: 8, endianness: .little)
        result.setInteger(UInt64(0), at: 84, endianness: .little)
        let crc = result.withUnsafeReadableBytes { bx_crc32c(0, $0.baseAddress, 124) }
        result.setInteger(crc, at: 124, endianness: .little)

        func context(_ chunk: UInt32, in file: ByteBuffer) -> ByteBuffer {
            var context = ByteBuffer()
            context.writeMultipleIntegers(
                identity.volume.value, identity.group.value, identity.node.value, number, chunk, endianness: .little)
            // The index is bound to the header.
            if chunk == chunks { context.writeImmutableBuffer(file.getSlice(at: 0, length: 128)!) }
            return context
        }
        func reseal(_ chunk: UInt32, at offset: UInt64, length: UInt32) -> ByteBuffer {
            let nonce = Sealer.Nonce(number, UInt64(chunk))
            let sealed = layer.getSlice(at: Int(offset), length: Int(length))!
            let plain = new.open(sealed, nonce: nonce, context: context(chunk, in: layer))!
            var output = ByteBuffer()
            old.seal(plain, nonce: nonce, context: context(chunk, in: result), into: &output)
            result.setBuffer(output, at: Int(offset))
            return plain
        }
        let index = reseal(chunks, at: indexAt, length: indexLength)
        for chunk in 0..<chunks {
            let (offset, length) = index.getMultipleIntegers(
                at: index.readerIndex + 32 * Int(chunk) + 16, endianness: .little, as: (UInt64, UInt32).self)!
            _ = reseal(chunk, at: offset, length: length)
        }
        return result
    }

    @Test func `a layer of an older version is read`() throws {
        let scratch = Scratch()
        let log = self.log
        try openStore(scratch.path).cut(batches: log.batches, upTo: log.position)
        let file = URL(fileURLWithPath: scratch.path + "/layer-00000001")
        let layer = Data(Self.unsalted(ByteBuffer(bytes: try Data(contentsOf: file))).readableBytesView)
        #expect(
            hex(layer.prefix(128))
                == "42584c41594552310200000001000000010001610000000034120000000000000000000000000000fa00000000000000"
                + "020000000000000000000000000000000200000000000000010000000000000004000000000000000000000000000000"
                + "0000000000000000000000000000000000000000000000000000000015595efe")
        // Sealed: the first chunk, which pins key derivation, nonce and context.
        #expect(hex(layer[128..<160]) == "31ac40ae244be35fd13e9327048392ef97ad2927e8bbf8ba7d9d645e62cbf98b")
        try layer.write(to: file)
        #expect(try openStore(scratch.path).scrub().isEmpty)
    }

    /// If a data directory is copied and both copies run, their next layers get the same number.
    @Test func `copies of a segment seal under different keys`() throws {
        let original = Scratch()
        _ = try openStore(original.path)
        let log = self.log
        let chunks = try [original, original.copy()].map { scratch -> Data in
            try openStore(scratch.path).cut(batches: log.batches, upTo: log.position)
            return try Data(contentsOf: URL(fileURLWithPath: scratch.path + "/" + scratch.files[1]))[128..<160]
        }
        #expect(chunks[0] != chunks[1])
    }

    @Test func `malformed chunks are refused`() throws {
        var builder = DeltaLayerBuilder()
        try builder.add(log.batches[0].0, log.batches[0].1)
        var chunk = ByteBuffer()
        _ = try builder.build { if $0.kind == .entries { chunk = $0.bytes } }
        let all = BlockKey.lowest...BlockKey.highest
        var random = Random(8)
        for trial in 0..<4000 {
            var bad = chunk
            if trial % 2 == 0 {
                bad = chunk.getSlice(at: 0, length: random.below(chunk.readableBytes))!
            } else {
                bad.setInteger(UInt8(truncatingIfNeeded: random.next()), at: random.below(bad.readableBytes))
            }
            var overlay = BlockOverlay(tracking: true)
            var entries: [BlockEntry] = []
            try? BlockEntry.scan(bad, all) { entries.append($0) }
            for entry in entries { try? BlockVersion.entry(entry).apply(to: &overlay) }
            _ = try? Tombstone.decode(bad)
            _ = try? Tombstone.rows(of: FileID(2), in: bad)
            _ = try? TimelinePoint.decode(bad)
        }
    }

    @Test func `malformed batches are refused`() throws {
        let log = self.log
        let (header, payload) = log.batches[0]
        // A cut between two records leaves whole records.
        let boundaries = Set([0] + log.recordEnds.map { Int($0.value) })
        for length in 0..<payload.readableBytes {
            var builder = DeltaLayerBuilder()
            let cut = payload.getSlice(at: 0, length: length)!
            let isWhole = boundaries.contains(length)
            #expect(((try? builder.add(header, cut)) != nil) == isWhole, "cut at \(length)")
        }
        let tail = TailIndex()
        tail.append(header, payload.getSlice(at: 0, length: 20)!)
        #expect(throws: LayerCoreError.self) { try tail.versions(file: FileID(2), blocks: 0..<1, at: header.end) }
        let scratch = Scratch()
        let store = try openStore(scratch.path)
        #expect(throws: LayerStoreError.self) {
            try store.block(BlockKey(file: FileID(2), block: 0), at: header.end, tail: tail)
        }
        #expect(throws: LayerStoreError.self) {
            try store.cut(batches: [(header, payload.getSlice(at: 0, length: 20)!)], upTo: header.end)
        }
        #expect(scratch.files == ["MANIFEST"])
    }
}
