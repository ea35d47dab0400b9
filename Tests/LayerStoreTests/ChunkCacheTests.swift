// SPDX-License-Identifier: Apache-2.0

import LayerCore
import LayerStore
import Testing
import VolumeModel

@Suite struct ChunkCacheTests {
    @Test(arguments: [(blocks: 1, misses: 2), (blocks: 2, misses: 2), (blocks: 16, misses: 1)])
    func `a chunk is kept for a scan, but not for a single page`(blocks: UInt64, misses: Int) throws {
        let (scratch, cache) = (Scratch(), ChunkCache(bytesMax: 1 << 20))
        let store = try openStore(scratch.path, cache: cache)
        var log = TestLog()
        for block in 0..<32 as Range<UInt64> { log.write(1, [(block * 8192, [7])]) }
        let batch = log.ship()
        try store.cut(batches: [batch], upTo: log.position)
        for range in [0..<blocks, blocks..<2 * blocks] {
            _ = try store.blocks(file: FileID(1), range: range, at: log.position, tail: TailIndex())
        }
        #expect(cache.misses == misses)
    }
}
