// SPDX-License-Identifier: Apache-2.0

import Glibc
import LayerCore
import LayerStore
import NIOCore
import NamespaceCore
import Testing
import VolumeModel

/// Group 0: names and times.
@Suite struct LayerStoreNamespaceTests {
    @Test(arguments: [1, 2, 3] as [UInt64])
    func `the namespace at an LSN is the replay of the log up to it`(seed: UInt64) throws {
        print("seed \(seed)")
        var random = Random(seed)
        let scratch = Scratch()
        var limits = CompactionLimits.tiny
        limits.recordBytes = 500
        var store = try openStore(scratch.path, limits: limits)
        var works: Set<CompactionWork> = []
        let tail = TailIndex()
        var log = TestLog()
        var pins: [LSN] = []
        var horizon = LSN.zero
        var file: UInt64 = 0
        func expected(_ lsn: LSN) throws -> Namespace {
            var names = Namespace()
            for (_, payload) in log.batches { try names.apply(records: payload, through: lsn) }
            return names
        }
        for _ in 0..<50 {
            for _ in 0...random.below(6) {
                for _ in 0...random.below(5) {
                    let path = "p\(random.below(12))"
                    switch random.below(7) {
                    case 0, 1:
                        file += 1
                        log.name(.create, file, mode: 0o600, path)
                    case 2: log.name(.unlink, 0, path)
                    case 3: log.name(.rename, 0, path, "p\(random.below(12))")
                    case 4: log.setSize(UInt64(1 + random.below(Int(file) + 1)), random.next() % 9999)
                    case 5: log.write(1, [(0, [1, 2, 3])])
                    default: log.name(.makeDirectory, 0, mode: 0o700, path)
                    }
                }
                let (header, payload) = log.ship()
                tail.append(header, payload)
            }
            if random.below(2) == 0 {
                try store.cut(
                    batches: tail.batches(after: store.previousEnd, through: log.position), upTo: log.position)
                if random.below(2) == 0 { tail.drop(through: store.layeredLSN) }
            }
            if random.below(3) == 0 {
                pins.append(horizon)
                if pins.count > 3 { pins.removeFirst() }
                horizon = log.recordEnds.filter { $0 >= horizon }.randomElement(using: &random) ?? horizon
                for _ in 0..<3 {
                    works.insert(try store.compact(horizon: horizon, pins: pins, force: random.below(2) == 0))
                }
            }
            if random.below(8) == 0 { store = try openStore(scratch.path, limits: limits) }
            let readable = log.recordEnds.filter { $0 >= horizon } + pins
            for _ in 0..<3 {
                let lsn = readable[random.below(readable.count)]
                #expect(try store.namespace(at: lsn, tail: tail) == (try expected(lsn)))
            }
        }
        #expect(works.isSuperset(of: [.retire, .snapshot]))
    }

    /// Group 0 of a large volume gets no new content. The engine's log, which grows with each commit, is in another
    /// group.
    @Test func `size and time records are compacted even if nothing else triggers a round`() throws {
        let scratch = Scratch()
        var limits = CompactionLimits()
        limits.recordBytes = 1000
        let store = try openStore(scratch.path, limits: limits)
        var log = TestLog()
        log.name(.create, 1, mode: 0o600, "binlog")
        for second in UInt64(1)...200 {
            log.timestamp(second * 1_000_000)
            log.setSize(1, second)
            _ = log.ship()
            if second % 40 == 0 { try store.cut(batches: log.batches, upTo: log.position) }
        }
        while try store.compact(horizon: .zero, pins: []).hasMore {}
        #expect(store.layers.filter { $0.kind == .namespace }.map(\.end) == [log.position])
        #expect(try store.namespace(at: log.batches[49].0.end, tail: TailIndex()).size(of: FileID(1)) == 50)
        while try store.compact(horizon: log.position, pins: []).hasMore {}
        #expect(try store.timeline(tail: TailIndex()).count == 1)
    }

    @Test func `the timeline treats a lost layer as damage, not as an idle period`() throws {
        let scratch = Scratch()
        let store = try openStore(scratch.path)
        var log = TestLog()
        for second in UInt64(1)...3 {
            log.timestamp(second * 1_000_000)
            try store.cut(batches: [log.ship()], upTo: log.position)
        }
        #expect(unlink(scratch.path + "/" + scratch.files.filter { $0.hasPrefix("layer") }[1]) == 0)
        #expect(throws: LayerStoreError.self) { try openStore(scratch.path).timeline(tail: TailIndex()) }
    }

    @Test func `each second maps to an LSN, even after compaction`() throws {
        let scratch = Scratch()
        let store = try openStore(scratch.path)
        let tail = TailIndex()
        var log = TestLog()
        var starts: [LSN] = []
        for second in 1...40 {
            log.timestamp(UInt64(second) * 1_000_000)
            log.timestamp(UInt64(second) * 1_000_000 + 10)
            log.write(1, [(0, [UInt8(second)])])
            let (header, payload) = log.ship()
            starts.append(header.start)
            tail.append(header, payload)
            if second % 8 == 0 { try store.cut(batches: log.batches, upTo: log.position) }
        }
        #expect(try store.timeline(tail: tail).map(\.lsn) == starts)
        for (index, start) in starts.enumerated().dropFirst() {
            let stretch = try store.timeline(tail: tail, around: start).map(\.lsn)
            #expect(stretch.count <= 16 && stretch.contains(starts[index - 1...index]))
        }
        while try store.compact(horizon: starts[21], pins: [], force: store.retiredLSN == .zero).hasMore {}
        #expect(store.retiredLSN > .zero)
        #expect(try store.timeline(tail: tail).map(\.lsn) == Array(starts[15...]))
        let again = try openStore(scratch.path)
        #expect(try again.timeline(tail: tail).map(\.lsn) == Array(starts[15...]))
    }

    @Test func `nothing is read across a gap between the layers and the tail`() throws {
        let scratch = Scratch()
        let store = try openStore(scratch.path)
        let tail = TailIndex()
        var log = TestLog()
        for second in UInt64(1)...3 {
            log.timestamp(second * 1_000_000)
            let (header, payload) = log.ship()
            tail.append(header, payload)
        }
        let (first, end) = (log.batches[0], log.position)
        try store.cut(batches: [first], upTo: first.0.end)
        // Another node of the process has the second batch in its layers.
        tail.drop(through: log.batches[1].0.end)
        #expect(throws: LayerStoreError.closed) { try store.timeline(tail: tail) }
        #expect(throws: LayerStoreError.closed) { try store.namespace(at: end, tail: tail) }
        #expect(throws: LayerStoreError.closed) { try store.blocks(file: FileID(1), range: 0..<1, at: end, tail: tail) }
    }

    @Test func `the timeline continues after the clock is set back`() throws {
        let scratch = Scratch()
        let store = try openStore(scratch.path)
        let tail = TailIndex()
        var log = TestLog()
        let times = ([10, 11, 5, 6] as [UInt64]).map { $0 * 1_000_000 }
        for time in times {
            log.timestamp(time)
            let (header, payload) = log.ship()
            tail.append(header, payload)
        }
        #expect(try store.timeline(tail: tail).map(\.microseconds) == times)
        try store.cut(batches: log.batches, upTo: log.position)
        #expect(try store.timeline(tail: TailIndex()).map(\.microseconds) == times)
    }
}
