// SPDX-License-Identifier: Apache-2.0

import LayerCore
import LayerStore
import NIOCore
import Testing
import VolumeModel

@Suite struct KeyFilterTests {
    private func key(_ block: UInt64, of file: UInt64 = 1) -> BlockKey { BlockKey(file: FileID(file), block: block) }

    @Test func `the filter finds every key and has few false positives`() {
        let keys = (0..<1000 as Range<UInt64>).map { key($0 * 10 + 5) }
        let filter = KeyFilter(keys)
        #expect(keys.allSatisfy { filter.mayContain($0...$0) && filter.mayContain($0.predecessor...$0.successor) })
        let others = keys.flatMap { [$0.predecessor, $0.successor, key($0.block, of: 2)] }
        let falsePositives = others.count { filter.mayContain($0...$0) }
        #expect(falsePositives < others.count / 50)
        #expect(filter.mayContain(BlockKey.lowest...BlockKey.highest))
    }

    /// Each of twenty deltas has every twentieth block, in one chunk. The cache has room for two of these.
    @Test func `a read opens only the deltas that have its block`() throws {
        let (scratch, cache) = (Scratch(), ChunkCache(bytesMax: 64 << 10))
        let store = try openStore(scratch.path, cache: cache)
        var log = TestLog()
        for delta in 0..<20 as Range<UInt64> {
            for block in stride(from: delta, to: 2000, by: 20) {
                log.write(1, [(block * 8192, [UInt8](repeating: UInt8(block % 251 + 1), count: 180))])
            }
            let batch = log.ship()
            try store.cut(batches: [batch], upTo: log.position)
        }
        let blocks: Range<UInt64> = 1000..<1200
        for block in blocks {
            let bytes = try store.block(key(block), at: log.position, tail: TailIndex())
            #expect(bytes.map { Array($0.readableBytesView) } == log.block(1, block, at: log.position))
        }
        #expect((blocks.count / 2..<blocks.count * 2).contains(cache.misses))
    }
}
