// SPDX-License-Identifier: Apache-2.0

import LayerCore
import NIOCore
import Testing
import VolumeModel

@Suite struct ChunkerTests {
    /// The length of the first chunk, if each block has `versions` entries of `bytes`.
    private func firstChunk(bytes: Int, versions: Int) throws -> Int? {
        var chunker = Chunker(.entries)
        var lengths: [Int] = []
        for entry in 0..<1000 {
            let key = BlockKey(file: FileID(1), block: UInt64(entry / versions))
            try chunker.append(
                key, emit: { lengths.append($0.bytes.readableBytes) },
                write: { $0.writeRepeatingByte(1, count: bytes) })
        }
        return lengths.first
    }

    @Test func `small changes to many blocks make short chunks`() throws {
        #expect(try firstChunk(bytes: 128, versions: 1) == 14_080)
        #expect(try firstChunk(bytes: 1024, versions: 1) == 14 * 1024)
        #expect(try firstChunk(bytes: 1024, versions: 3) == 8 * 3 * 1024)
    }

    @Test func `whole blocks and many versions of few blocks make long chunks`() throws {
        #expect(try firstChunk(bytes: 8192, versions: 1) == 7 * 8192)
        #expect(try firstChunk(bytes: 128, versions: 100) == 500 * 128)
    }
}
