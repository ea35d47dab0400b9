// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Foundation

/// A file's absence map outside a ring: on its way into a new one, or in a `CacheNote`. A pure value.
///
/// Holds one mask for each chunk, as in `borealis_absent.h`, run-length encoded.
package struct AbsentBlocks: Equatable {
    /// A mask in the low 16 bits, and in the high ones how many chunks in a row have it.
    private var runs: [UInt32] = []

    /// No block is absent.
    package init() {}

    /// Every block of a file of `size` bytes is absent.
    package init(allOf size: UInt64) {
        append(.max, chunks: Int(size / UInt64(BX_FETCH_BYTES)))
        if bx_chunk_start(size) < size { append(bx_mask_of(bx_chunk_start(size), size)) }
    }

    package var isEmpty: Bool { masks.allSatisfy { $0.mask == 0 } }

    /// The masks of the file's first chunks, in order.
    package var masks: some Sequence<(mask: UInt16, chunks: Int)> {
        runs.lazy.map { (UInt16(truncatingIfNeeded: $0), Int($0 >> 16)) }
    }

    package mutating func append(_ mask: UInt16, chunks: Int = 1) {
        var left = chunks
        if let last = runs.last, UInt16(truncatingIfNeeded: last) == mask { left += Int(runs.removeLast() >> 16) }
        while left > 0 {
            let count = UInt16(clamping: left)
            runs.append(UInt32(count) << 16 | UInt32(mask))
            left -= Int(count)
        }
    }
}

/// As bytes in the machine's order, because a note is trusted only on the machine that wrote it.
extension AbsentBlocks: Codable {
    package init(from decoder: any Decoder) throws {
        runs = try decoder.singleValueContainer().decode(Data.self).withUnsafeBytes { bytes in
            (0..<bytes.count / 4).map { bytes.loadUnaligned(fromByteOffset: 4 * $0, as: UInt32.self) }
        }
    }

    package func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        try container.encode(runs.withUnsafeBytes { Data($0) })
    }
}
