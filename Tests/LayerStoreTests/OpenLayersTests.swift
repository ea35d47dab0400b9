// SPDX-License-Identifier: Apache-2.0

import Foundation
import LayerCore
import LayerStore
import NIOCore
import Testing
import VolumeModel

@Suite struct OpenLayersTests {
    private let scratch = Scratch()
    /// Has no room for a chunk, so every read goes to the files.
    private let cache = ChunkCache(bytesMax: 0, filesMax: 3)
    private let store: LayerStore
    private var log = TestLog()

    /// Five deltas, each of which changes a byte of the same block.
    init() throws {
        store = try openStore(scratch.path, cache: cache)
        for offset in 0..<5 as Range<UInt64> {
            log.write(1, [(offset, [7])])
            let batch = log.ship()
            try store.cut(batches: [batch], upTo: log.position)
        }
    }

    private func read() throws {
        let bytes = try store.block(BlockKey(file: FileID(1), block: 0), at: log.position, tail: TailIndex())
        #expect(bytes.map { Array($0.readableBytesView) } == log.block(1, 0, at: log.position))
    }

    private func openLayers() throws -> [String] {
        let files = FileManager.default
        return try files.contentsOfDirectory(atPath: "/proc/self/fd")
            .compactMap { try? files.destinationOfSymbolicLink(atPath: "/proc/self/fd/\($0)") }
            .filter { $0.contains(URL(fileURLWithPath: scratch.path).lastPathComponent + "/layer-") }
    }

    @Test func `reads keep a limited number of files open until they are closed`() throws {
        for _ in 1...2 {
            try read()
            #expect(try openLayers().count == 3)
        }
        cache.files.closeAll()
        #expect(try openLayers() == [])
        try read()
    }

    @Test func `a layer that is merged away is closed at once`() throws {
        try read()
        while try store.compact(horizon: log.position, pins: [], force: true).hasMore {}
        #expect(try openLayers() == [])
        try read()
    }
}
