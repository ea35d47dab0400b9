// SPDX-License-Identifier: Apache-2.0

internal import LayerCore
internal import NIOCore
internal import VolumeModel

/// The expected results of reads. The oracle replays the history from the start and knows nothing about layers.
extension Oracle {
    /// A granted lease. The node must honour it even after forgetting it in a crash.
    struct Lease {
        var holder: UInt64
        var lsn: LSN
        /// On the node's clock.
        var until: Int64
    }

    /// The parts of a group's history that begin below an LSN.
    func parts(of group: GroupID, asOf lsn: LSN) -> ArraySlice<Part> {
        let known = Int(group.value) < parts.count ? parts[Int(group.value)] : []
        return known[..<known.partitioningIndex { $0.header.start >= lsn }]
    }

    /// Compares the answer to a read of a whole file with the history.
    func check(_ blocks: [ByteBuffer?], of file: FileID, at lsn: LSN, from segment: SimulatedSegment) {
        var words = [UInt64](repeating: 0, count: Edit.blocks * Edit.words)
        for part in parts(of: segment.group, asOf: lsn) {
            guard let edit = Edit(part), edit.file == file, edit.lsn <= lsn else { continue }
            let place = edit.block * Edit.words + edit.word
            if let value = edit.value {
                words[place] = value
            } else {
                for index in words.indices[place...] { words[index] = 0 }
            }
        }
        guard blocks != (0..<Edit.blocks).map({ Self.block(words[($0 * Edit.words)...].prefix(Edit.words)) }) else {
            return
        }
        fail("\(segment.node)/\(segment.group) reads other bytes of \(file) at \(lsn) than the history has")
    }

    private static func block(_ words: ArraySlice<UInt64>) -> ByteBuffer? {
        if words.allSatisfy({ $0 == 0 }) { return nil }
        var block = ByteBuffer(repeating: 0, count: BlockKey.blockBytes)
        for (index, word) in words.enumerated() { block.setInteger(word, at: index * 8, endianness: .little) }
        return block
    }

    /// Checks that an LSN at which a segment is no longer readable is neither recent history nor under a live lease.
    func collected(_ lsn: LSN, by segment: SimulatedSegment, clock: Int64, historyBytes: Int) {
        if lsn.advanced(by: historyBytes) >= end {
            fail("\(segment.node)/\(segment.group) has collected \(lsn), which is recent history")
        } else if segment.leases.contains(where: { $0.lsn == lsn && $0.until > clock }) {
            fail("\(segment.node)/\(segment.group) has collected \(lsn), which is under a lease")
        }
    }
}
