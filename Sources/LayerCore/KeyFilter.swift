// SPDX-License-Identifier: Apache-2.0

public import NIOCore
internal import VolumeModel

/// Which blocks a chunk of entries may have a version of, in two bytes a block.
///
/// Under random updates one chunk of a delta spans thousands of blocks and holds a few hundred of them. Without a
/// filter, a read decrypts and decompresses a chunk of every delta, mostly to find nothing.
///
/// A blocked Bloom filter: a key sets four bits of one word. No false negatives; about one false positive in 200 keys.
public struct KeyFilter: Sendable {
    private static let keysPerWord = 4
    /// A wider range is taken to match: it nearly always does.
    private static let probesMax: UInt64 = 256

    private var words: [UInt64]

    /// O(entries).
    public init(ofChunk chunk: ByteBuffer) throws(LayerCoreError) {
        var keys: [BlockKey] = []
        try BlockEntry.scan(chunk, BlockKey.lowest...BlockKey.highest) {
            if $0.key != keys.last { keys.append($0.key) }
        }
        self.init(keys)
    }

    public init(_ keys: [BlockKey]) {
        words = Array(repeating: 0, count: keys.count / Self.keysPerWord + 1)
        for key in keys {
            let (word, bits) = place(of: key)
            words[word] |= bits
        }
    }

    public var bytes: Int { words.count * 8 }

    /// False only if none of the keys is in the range.
    public func mayContain(_ range: ClosedRange<BlockKey>) -> Bool {
        let (first, last) = (range.lowerBound, range.upperBound)
        guard first.file == last.file, last.block - first.block < Self.probesMax else { return true }
        return (first.block...last.block).contains { block in
            let (word, bits) = place(of: BlockKey(file: first.file, block: block))
            return words[word] & bits == bits
        }
    }

    private func place(of key: BlockKey) -> (word: Int, bits: UInt64) {
        // SplitMix64's mixing steps: neighbouring blocks must not share bits.
        var hash = key.file.value &* 0x9e37_79b9_7f4a_7c15 &+ key.block
        hash = (hash ^ hash >> 30) &* 0xbf58_476d_1ce4_e5b9
        hash = (hash ^ hash >> 27) &* 0x94d0_49bb_1331_11eb
        hash ^= hash >> 31
        var bits: UInt64 = 0
        for index: UInt64 in 0..<4 { bits |= 1 &<< (hash &>> (6 * index)) }
        return (Int(hash.multipliedFullWidth(by: UInt64(words.count)).high), bits)
    }
}
