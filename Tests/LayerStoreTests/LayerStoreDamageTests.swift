// SPDX-License-Identifier: Apache-2.0

import CBorealis
import Foundation
import LayerCore
import LayerStore
import NIOCore
import Testing
import VolumeModel

/// Corrupted data is never returned.
@Suite struct LayerStoreDamageTests {
    private func prepared(_ path: String) throws -> (LayerStore, TestLog, TailIndex) {
        var random = Random(21)
        let store = try openStore(path)
        var log = TestLog()
        for _ in 0..<30 {
            for _ in 0..<8 { LayerStoreModelTests.step(&log, &random) }
            log.ship()
        }
        try store.cut(batches: Array(log.batches[..<20]), upTo: log.batches[19].0.end)
        while try store.compact(horizon: store.layeredLSN, pins: [], force: store.statistics.deltas > 0).hasMore {}
        try store.cut(batches: Array(log.batches[20...]), upTo: log.position)
        return (store, log, TailIndex())
    }

    private func flip(_ path: String, at offset: Int) throws {
        var data = try Data(contentsOf: URL(fileURLWithPath: path))
        data[offset] ^= 0x10
        let file = try FileHandle(forWritingTo: URL(fileURLWithPath: path))
        try file.seek(toOffset: UInt64(offset))
        try file.write(contentsOf: data[offset...offset])
        try file.close()
    }

    @Test func `a flipped bit is reported as damage and never returns wrong data`() throws {
        let origin = Scratch()
        let (_, log, tail) = try prepared(origin.path)
        var random = Random(3)
        var found = 0
        for trial in 0..<60 {
            let scratch = origin.copy()
            let files = scratch.files.filter { $0.hasPrefix("layer") }
            let name = files[random.below(files.count)]
            let path = scratch.path + "/" + name
            let length = try FileManager.default.attributesOfItem(atPath: path)[.size] as! Int
            try flip(path, at: random.below(length))
            let store = try openStore(scratch.path)
            #expect(try !store.scrub().isEmpty, "trial \(trial): \(name)")
            for file in LayerStoreModelTests.files {
                for block in 0..<14 as Range<UInt64> {
                    do {
                        let key = BlockKey(file: FileID(file), block: block)
                        let bytes = try store.block(key, at: log.position, tail: tail)
                        #expect(bytes.map { Array($0.readableBytesView) } == log.block(file, block, at: log.position))
                    } catch LayerStoreError.damaged {
                        found += 1
                    }
                }
            }
        }
        #expect(found > 0)
    }

    @Test func `a missing, truncated or swapped file is reported as damage`() throws {
        let origin = Scratch()
        let (_, log, tail) = try prepared(origin.path)
        let layers = origin.files.filter { $0.hasPrefix("layer") }
        for what in 0..<3 {
            let scratch = origin.copy()
            let path = scratch.path + "/" + layers[0]
            switch what {
            case 0: try FileManager.default.removeItem(atPath: path)
            case 1: #expect(truncate(path, 1000) == 0)
            default:
                try FileManager.default.removeItem(atPath: path)
                try FileManager.default.copyItem(atPath: scratch.path + "/" + layers[1], toPath: path)
            }
            let store = try openStore(scratch.path)
            #expect(store.statistics.damaged == 1)
            #expect(try store.scrub().count == 1)
            var damaged = 0
            for file in LayerStoreModelTests.files {
                for block in 0..<14 as Range<UInt64> {
                    do {
                        let bytes = try store.block(
                            BlockKey(file: FileID(file), block: block), at: log.position, tail: tail)
                        #expect(bytes.map { Array($0.readableBytesView) } == log.block(file, block, at: log.position))
                    } catch LayerStoreError.damaged { damaged += 1 }
                }
            }
            #expect(damaged > 0)
        }
    }

    @Test func `running out of file descriptors is not reported as damage`() throws {
        let scratch = Scratch()
        let (store, log, tail) = try prepared(scratch.path)
        func readAll() throws {
            for file in LayerStoreModelTests.files {
                _ = try store.blocks(file: FileID(file), range: 0..<14, at: log.position, tail: tail)
            }
        }
        let report = withoutDescriptors { store.scrub(from: ScrubPosition(), bytesMax: .max) }
        let read: Result<Void, any Error> = withoutDescriptors { Result { try readAll() } }
        #expect(report.damaged.isEmpty && report.isIncomplete && store.statistics.damaged == 0)
        #expect(throws: LayerStoreError.shortage(errno: EMFILE)) { try read.get() }
        try readAll()
    }

    /// Uses group 1, because in group 0 the namespace would need the layer too.
    @Test func `compaction treats a lost delta as damage, not as empty`() throws {
        let scratches = [Scratch(), Scratch()]
        defer { withExtendedLifetime(scratches) {} }
        func open(_ place: Int) throws -> LayerStore {
            try openStore(scratches[place].path, identity: .test(GroupID(1), node: ["a1", "a2"][place]))
        }
        var log = TestLog()
        log.group = GroupID(1)
        for value: UInt8 in 1...2 {
            log.write(1, [(0, [value])])
            let (header, payload) = log.ship()
            for place in 0..<2 {
                let store = try open(place)
                try store.cut(batches: [(header, payload)], upTo: header.end)
                // The first value goes into an image, the second stays in a delta.
                guard value == 1 else { continue }
                while try store.compact(horizon: header.end, pins: [], force: store.retiredLSN == .zero).hasMore {}
            }
        }
        let newest = try #require(scratches[0].files.last)
        try FileManager.default.removeItem(atPath: scratches[0].path + "/" + newest)
        let (damaged, whole) = (try open(0), try open(1))
        let end = log.position
        #expect(throws: LayerStoreError.self) {
            while try damaged.compact(horizon: end, pins: [], force: true, with: [whole]).hasMore {}
        }
        let key = BlockKey(file: FileID(1), block: 0)
        #expect(throws: LayerStoreError.self) { try damaged.block(key, at: end, tail: TailIndex()) }
        #expect(try whole.block(key, at: end, tail: TailIndex())?.getInteger(at: 0, as: UInt8.self) == 2)
    }

    @Test func `a damaged manifest is refused`() throws {
        let origin = Scratch()
        _ = try prepared(origin.path)
        let length = try Data(contentsOf: URL(fileURLWithPath: origin.path + "/MANIFEST")).count
        for offset in stride(from: 0, to: length, by: 7) {
            let scratch = origin.copy()
            try flip(scratch.path + "/MANIFEST", at: offset)
            #expect(throws: LayerStoreError.badManifest("checksum mismatch")) { try openStore(scratch.path) }
        }
        #expect(throws: LayerStoreError.badManifest("it belongs to another segment")) {
            try openStore(origin.path, identity: .test(GroupID(1)))
        }
    }

    @Test func `a manifest with impossible contents is refused`() throws {
        let scratch = Scratch()
        _ = try prepared(scratch.path)
        let path = scratch.path + "/MANIFEST"
        let intact = Array(try Data(contentsOf: URL(fileURLWithPath: path)).dropLast(4))
        func forge(_ value: [UInt8], at offset: Int) throws {
            var bytes = intact
            bytes.replaceSubrange(offset..<offset + value.count, with: value)
            let checksum = bytes.withUnsafeBytes { bx_crc32c(0, $0.baseAddress, $0.count) }
            bytes += withUnsafeBytes(of: checksum.littleEndian, Array.init)
            try Data(bytes).write(to: URL(fileURLWithPath: path))
        }
        // The next layer would get the number of an existing one.
        try forge([1, 0, 0, 0], at: 28)
        #expect(throws: LayerStoreError.badManifest("inconsistent layer numbers")) { try openStore(scratch.path) }
        // The first delta becomes an image that overlaps the others.
        try forge([LayerKind.image.rawValue], at: 80)
        #expect(throws: LayerStoreError.badManifest("images do not tile the key space")) { try openStore(scratch.path) }
        #expect(truncate(path, 5 << 30) == 0)
        #expect(throws: LayerStoreError.badManifest("file is too long")) { try openStore(scratch.path) }
    }

    /// The manifest may come back, after a transient disk failure or from lost+found.
    @Test func `layers are kept while the manifest is missing, and are usable when it returns`() throws {
        let scratch = Scratch()
        let (_, log, _) = try prepared(scratch.path)
        let manifest = URL(fileURLWithPath: scratch.path + "/MANIFEST")
        let content = try Data(contentsOf: manifest)
        try FileManager.default.removeItem(at: manifest)
        let layers = scratch.files
        #expect(throws: LayerStoreError.self) { try openStore(scratch.path) }
        #expect(scratch.files == layers)
        try content.write(to: manifest)
        #expect(try openStore(scratch.path).layeredLSN == log.position)
    }

    @Test func `the export of a segment that has lost a layer is of no use to an empty one`() throws {
        let scratch = Scratch()
        _ = try prepared(scratch.path)
        let newest = try #require(scratch.files.last)
        try FileManager.default.removeItem(atPath: scratch.path + "/" + newest)
        let store = try openStore(scratch.path)
        #expect(throws: LayerStoreError.self) { try store.export().description.checkWhole() }
        let other = Scratch()
        #expect(throws: LayerStoreError.self) { try openStore(other.path).importer(store.export().description) }
    }

    @Test func `a refused description does not unlock the store during another import`() throws {
        let scratch = Scratch()
        let (store, _, _) = try prepared(scratch.path)
        let description = store.export().description
        let importer = try store.importer(description)
        var senseless = description
        senseless.layeredLSN = .zero
        #expect(throws: LayerStoreError.badImport("inconsistent layer list")) { try store.importer(senseless) }
        #expect(throws: LayerStoreError.badImport("the segment is busy")) { try store.importer(description) }
        withExtendedLifetime(importer) {}
    }

    @Test(arguments: [false, true])
    func `two damaged twins make a sound copy, unless both lack the same chunk`(isSameChunk: Bool) throws {
        let (origin, scratch) = (Scratch(), Scratch())
        let (peer, log, tail) = try prepared(origin.path)
        let (store, _, _) = try prepared(scratch.path)
        let name = try "/layer-" + #require(store.layers.first { $0.kind == .delta }).number.paddedHexadecimal
        // The footer has the offset of the index, which follows the last chunk.
        let file = ByteBuffer(bytes: try Data(contentsOf: URL(fileURLWithPath: origin.path + name)))
        let end = try #require(file.getInteger(at: file.readableBytes - 24, endianness: .little, as: Int.self))
        try flip(origin.path + name, at: end - 1)
        try flip(scratch.path + name, at: isSameChunk ? end - 2 : 130)

        let export = peer.export()
        let importer = try store.importer(export.description)
        while let (layer, offset) = importer.wanted {
            if let bytes = try? export.read(layer: layer, offset: offset, count: 1 << 20) {
                try importer.append(bytes)
            } else if try !importer.appendOwn(count: 1 << 20) {
                break
            }
        }
        #expect((importer.wanted != nil) == isSameChunk)
        guard !isSameChunk else { return }
        try importer.finish()
        #expect(try store.scrub().isEmpty)
        var random = Random(1)
        for _ in 0..<40 { try LayerStoreModelTests.check(store, tail, log, at: log.position, &random, "mended") }
    }

    @Test(arguments: [false, true])
    func `two twins that have lost a layer make a sound copy, unless it is the same one`(isSameLayer: Bool) throws {
        let (origin, scratch) = (Scratch(), Scratch())
        let (whole, log, tail) = try prepared(origin.path)
        _ = try prepared(scratch.path)
        let names = whole.layers.map { "/layer-" + $0.number.paddedHexadecimal }
        try FileManager.default.removeItem(atPath: origin.path + names[0])
        try FileManager.default.removeItem(atPath: scratch.path + names[isSameLayer ? 0 : 1])
        let (export, store) = try (openStore(origin.path).export(), openStore(scratch.path))
        #expect(store.lostLayers.count == 1)
        guard !isSameLayer else {
            #expect(throws: LayerStoreError.self) { try store.importer(export.description) }
            return
        }
        let importer = try store.importer(export.description)
        while let (layer, offset) = importer.wanted {
            if let bytes = try? export.read(layer: layer, offset: offset, count: 1 << 20) {
                try importer.append(bytes)
            } else {
                try #require(try importer.appendOwn(count: 1 << 20))
            }
        }
        try importer.finish()
        #expect(try store.scrub().isEmpty)
        var random = Random(1)
        for _ in 0..<40 { try LayerStoreModelTests.check(store, tail, log, at: log.position, &random, "mended") }
    }

    @Test func `a segment imported from a peer returns the same data as the peer`() throws {
        let origin = Scratch()
        let (peer, log, tail) = try prepared(origin.path)
        let scratch = Scratch()
        let store = try openStore(scratch.path, identity: .test(node: "b2"))
        // This copy has damage and is behind.
        try store.cut(batches: Array(log.batches[..<5]), upTo: log.batches[4].0.end)
        try flip(scratch.path + "/" + scratch.files[1], at: 20)
        #expect(try store.scrub().count == 1)
        #expect(throws: LayerStoreError.self) { try store.namespace(at: store.layeredLSN, tail: tail) }

        let export = peer.export()
        var bytes = ByteBuffer()
        export.description.encode(into: &bytes)
        var copy = bytes
        let description = try SegmentDescription(decoding: &copy)
        #expect(description == export.description)
        // The peer compacts meanwhile; the export stays readable.
        while try peer.compact(horizon: peer.layeredLSN, pins: [], force: peer.statistics.deltas > 0).hasMore {}
        do {
            let abandoned = try store.importer(description)
            let wanted = try #require(abandoned.wanted)
            try abandoned.append(try export.read(layer: wanted.layer, offset: 0, count: 5000))
            #expect(throws: LayerStoreError.self) { try abandoned.finish() }
        }
        #expect(store.layeredLSN == log.batches[4].0.end)
        #expect(scratch.files.count == store.layers.count + 1)
        let importer = try store.importer(description)
        var random = Random(1)
        while let (layer, offset) = importer.wanted {
            try importer.append(try export.read(layer: layer, offset: offset, count: 1 + random.below(30_000)))
        }
        try importer.finish()
        #expect(store.layeredLSN == log.position)
        #expect(store.previousEnd == peer.previousEnd)
        #expect(try store.scrub().isEmpty)
        for again in [store, try openStore(scratch.path, identity: .test(node: "b2"))] {
            for _ in 0..<40 {
                try LayerStoreModelTests.check(again, tail, log, at: log.position, &random, "imported")
            }
        }
        #expect(scratch.files.count == store.layers.count + 1)
        // An import from a peer that is behind is refused.
        let old = Scratch()
        let behind = try openStore(old.path, identity: .test(node: "c1"))
        try behind.cut(batches: Array(log.batches[..<5]), upTo: log.batches[4].0.end)
        let oldExport = behind.export()
        let useless = try store.importer(oldExport.description)
        while let (layer, offset) = useless.wanted {
            try useless.append(try oldExport.read(layer: layer, offset: offset, count: 30_000))
        }
        #expect(throws: LayerStoreError.self) { try useless.finish() }
        #expect(store.layeredLSN == log.position)
        // So is a truncated description.
        for cut in 0..<bytes.readableBytes {
            var short = bytes.getSlice(at: 0, length: cut)!
            #expect(throws: LayerStoreError.self) { try SegmentDescription(decoding: &short) }
        }
    }
}
