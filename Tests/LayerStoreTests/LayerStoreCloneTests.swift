// SPDX-License-Identifier: Apache-2.0

import Foundation
import Glibc
import LayerCore
import LayerStore
import NIOCore
import NamespaceCore
import Testing
import VolumeModel

/// Segments that begin with links to another one's layers.
@Suite struct LayerStoreCloneTests {
    /// A clone's segment and its log, which continues from the source's.
    private final class Clone {
        static let volume = VolumeID(0x5678)

        private let scratch = Scratch()
        private let identity: SegmentID
        private(set) var store: LayerStore
        var log = TestLog()
        var path: String { "\(scratch.path)/clone" }

        init(of source: LayerStore, _ log: TestLog, at lsn: LSN, volume: VolumeID = Clone.volume) throws {
            let path = "\(scratch.path)/clone"
            identity = SegmentID(volume: volume, group: source.identity.group, node: source.identity.node)
            try source.clone(to: volume, in: path, at: lsn)
            store = try openStore(path, identity: identity)
            self.log.operations = log.operations.filter { $0.lsn <= lsn }
            self.log.previous = lsn
            // A new writer leaves a gap.
            self.log.position = lsn.advanced(by: 1 << 20)
        }

        func reopen() throws { store = try openStore(path, identity: identity) }

        /// How many of its layers are in another directory as well.
        func countShared() throws -> Int {
            try FileManager.default.contentsOfDirectory(atPath: path).count { name in
                var info = stat()
                return stat("\(path)/\(name)", &info) == 0 && info.st_nlink > 1
            }
        }
    }

    /// source: | log, cut and merged | x | more log, cut together with it | goes |
    /// clone:                        | x |             | more log, cut and merged |
    @Test(arguments: [1, 2, 3, 4, 5, 6, 7, 8] as [UInt64])
    func `a clone keeps its source's data regardless of later changes to either`(seed: UInt64) throws {
        print("seed \(seed)")
        var random = Random(seed)
        let scratch = Scratch()
        let source = try openStore(scratch.path)
        var log = TestLog()
        var horizon = LSN.zero
        for batch in 0..<60 {
            for _ in 0...random.below(12) { LayerStoreModelTests.step(&log, &random) }
            log.ship()
            if batch == 30 { horizon = log.position }
            guard random.below(3) == 0 || batch == 59 else { continue }
            try source.cut(batches: log.batches, upTo: log.position)
            while try source.compact(horizon: horizon, pins: [], force: random.below(8) == 0).hasMore {}
        }
        let lsn = log.batches[30 + random.below(30)].0.end
        let clone = try Clone(of: source, log, at: lsn)
        #expect(clone.store.layeredLSN == lsn)
        func check(_ what: String) throws {
            for _ in 0..<40 {
                try LayerStoreModelTests.check(
                    clone.store, TailIndex(), clone.log, at: clone.log.position, &random, "\(what), seed \(seed)")
            }
        }
        try check("as it was made")
        let older = log.recordEnds.filter { $0 >= horizon && $0 <= lsn }
        for at in older.shuffled(using: &random).prefix(40) {
            try LayerStoreModelTests.check(clone.store, TailIndex(), log, at: at, &random, "history, seed \(seed)")
        }
        #expect(try clone.countShared() > 0)

        while try source.compact(horizon: log.position, pins: [], force: source.retiredLSN < log.position).hasMore {}
        try check("its source merged")
        source.close()
        try FileManager.default.removeItem(atPath: scratch.path)
        try clone.reopen()
        #expect(try clone.countShared() == 0 && clone.store.scrub().isEmpty)
        try check("its source removed")

        for _ in 0..<20 {
            for _ in 0...random.below(12) { LayerStoreModelTests.step(&clone.log, &random) }
            clone.log.ship()
            try clone.store.cut(batches: clone.log.batches, upTo: clone.log.position)
            while try clone.store.compact(horizon: clone.log.position, pins: []).hasMore {}
        }
        try check("it went on")
        try clone.reopen()
        #expect(try clone.store.scrub().isEmpty)
        try check("it went on, and was opened anew")
    }

    @Test func `a clone excludes later names and times, and its own clone has the files of both`() throws {
        let scratch = Scratch()
        let source = try openStore(scratch.path)
        var log = TestLog()
        for number: UInt64 in 1...4 {
            log.timestamp(number * 1_000_000)
            log.name(.create, number, mode: 0o600, "file-\(number)")
            log.ship()
            // The first batch gets its own layer, and the others share one.
            if number == 1 || number == 4 { try source.cut(batches: log.batches, upTo: log.position) }
        }
        let lsn = log.batches[2].0.end
        func check(_ store: LayerStore, has names: [String]) throws {
            let namespace = try store.namespace(at: LSN(.max), tail: TailIndex())
            #expect((1...5).map { "file-\($0)" }.filter { namespace.fileID(at: $0) != nil } == names)
        }
        let first = try Clone(of: source, log, at: lsn)
        try check(first.store, has: ["file-1", "file-2", "file-3"])
        #expect(try first.store.timeline(tail: TailIndex()).map(\.microseconds) == [1_000_000, 2_000_000, 3_000_000])

        first.log.name(.create, 5, mode: 0o600, "file-5")
        first.log.ship()
        try first.store.cut(batches: first.log.batches, upTo: first.log.position)
        let second = try Clone(of: first.store, first.log, at: first.log.position, volume: VolumeID(0x9abc))
        try check(second.store, has: ["file-1", "file-2", "file-3", "file-5"])
        #expect(try second.store.scrub().isEmpty)
        withExtendedLifetime(scratch) {}
    }

    @Test func `an LSN that was merged with later states cannot be cloned`() throws {
        let scratch = Scratch()
        let source = try openStore(scratch.path)
        var log = TestLog()
        for value: UInt8 in 1...3 {
            log.write(1, [(0, [value])])
            let (header, payload) = log.ship()
            try source.cut(batches: [(header, payload)], upTo: header.end)
        }
        let old = log.recordEnds[0]
        while try source.compact(horizon: log.position, pins: [old], force: source.retiredLSN < log.position).hasMore {}
        // A mount may still read there.
        #expect(source.isReadable(at: old))
        #expect(throws: LayerStoreError.notRetained(old)) { try Clone(of: source, log, at: old) }
        _ = try Clone(of: source, log, at: log.position)
        withExtendedLifetime(scratch) {}
    }
}
