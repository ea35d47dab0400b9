// SPDX-License-Identifier: Apache-2.0

import LayerCore
import LayerStore
import Testing
import VolumeModel

@Suite struct ExcessReadsTests {
    private let scratch = Scratch()
    private let store: LayerStore
    private var log = TestLog()

    /// Five deltas. Each changes block 0, and a block that no other one changes.
    init() throws {
        var limits = CompactionLimits.tiny
        limits.bytesPerExcessRead = 16
        store = try openStore(scratch.path, limits: limits)
        for number in 1...5 as ClosedRange<UInt64> {
            log.write(1, [(number, [7]), (number * 8192, [7])])
            let batch = log.ship()
            try store.cut(batches: [batch], upTo: log.position)
        }
    }

    private func read(_ blocks: Range<UInt64>) throws {
        _ = try store.blocks(file: FileID(1), range: blocks, at: log.position, tail: TailIndex())
    }

    @Test func `only reads of a page that many deltas have changed count`() throws {
        try read(0..<6)
        #expect(store.excessReads.count == 0)
        try read(0..<1)
        #expect(store.excessReads.count == 2)
        // The first read has no filters yet, and so opens chunks in vain.
        try read(1..<2)
        let count = store.excessReads.count
        try read(1..<2)
        #expect(store.excessReads.count == count)
    }

    @Test func `a merge uses up the reads that have paid for it`() throws {
        #expect(try store.compact(horizon: .zero, pins: []) == .none)
        for _ in 0..<100 { try read(0..<1) }
        #expect(try store.compact(horizon: .zero, pins: []) == .merge)
        #expect(store.excessReads.count < 200)
        #expect(store.statistics.deltas == 3)
    }
}
