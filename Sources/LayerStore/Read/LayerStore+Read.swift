// SPDX-License-Identifier: Apache-2.0

package import LayerCore
package import NIOCore
package import VolumeModel

extension LayerStore {
    /// A block as of an LSN: 8192 bytes; nil if it is all zeros (or was never written).
    ///
    /// The node must be complete to the LSN. Costs one chunk of each layer that may contain the block, from the newest
    /// to the first that holds all of it.
    /// - Throws: `damaged`, `notRetained`, `badRecord`
    package func block(_ key: BlockKey, at lsn: LSN, tail: TailIndex) throws -> ByteBuffer? {
        let (next, overflow) = key.block.addingReportingOverflow(1)
        if overflow { return nil }
        return try blocks(file: key.file, range: key.block..<next, at: lsn, tail: tail)[0]
    }

    /// Consecutive blocks of a file, one result each; see `block`.
    package func blocks(
        file: FileID, range: Range<UInt64>, at lsn: LSN, tail: TailIndex
    ) throws -> [ByteBuffer?] {
        guard !range.isEmpty else { return [] }
        do {
            let newest = try tail.versions(file: file, blocks: range, at: lsn)
            let set = try layerSet(below: tail)
            let reader = reader
            defer { excessReads.add(reader.deltasOpened - limits.deltasPerRead) }
            return try set.blocks(file: file, range: range, at: lsn, tail: newest, reader: reader)
        } catch LayerCoreError.notRetained {
            throw LayerStoreError.notRetained(lsn)
        } catch LayerCoreError.badRecord(let trouble) {
            throw LayerStoreError.badRecord(trouble)
        }
    }

    /// The layers that complete a tail. Read the tail first: anything dropped from it by then is in them.
    /// - Throws: `closed` if there is a gap between the two
    func layerSet(below tail: TailIndex) throws -> LayerSet {
        let dropped = tail.dropped
        let set = current
        // A node that was taken out just now does not keep the shared tail from being dropped.
        guard set.layeredLSN >= dropped else { throw LayerStoreError.closed }
        return set
    }
}
