// SPDX-License-Identifier: Apache-2.0

package import VolumeModel

/// A block whose content differs between two individually intact copies.
package struct BlockDifference {
    /// Relative to the first block compared.
    package let offset: Int
    package let one: NodeID
    package let other: NodeID

    /// Finds the blocks in which other copies differ from the first.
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
