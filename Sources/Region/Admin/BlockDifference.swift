// SPDX-License-Identifier: Apache-2.0

package import VolumeModel

/// A block of which two copies, each sound by itself, have different bytes.
package struct BlockDifference {
    /// From the first block that was compared.
    package let offset: Int
    package let one: NodeID
    package let other: NodeID

    /// Where others differ from the first copy.
    ///
    /// - Parameter copies: each node's CRC32C of the same blocks
    package static func among(_ copies: [(node: NodeID, digests: [UInt32])]) -> [BlockDifference] {
        guard let first = copies.first else { return [] }
        return copies.dropFirst().flatMap { other in
            zip(first.digests, other.digests).enumerated().filter { $1.0 != $1.1 }
                .map { BlockDifference(offset: $0.offset, one: first.node, other: other.node) }
        }
    }
}
