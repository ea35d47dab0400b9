// SPDX-License-Identifier: Apache-2.0

internal import Glibc
package import NamespaceCore
internal import StorageWire
package import VolumeModel

/// A volume's files as of one LSN, read from its storage nodes without a mount.
///
/// The nodes keep that LSN readable for as long as the view exists.
package struct VolumeView: Sendable {
    /// How long to retry: a node that lacks the blocks may be catching up or starting.
    private static let patience: Duration = .seconds(30)

    package let lsn: LSN
    package let namespace: Namespace
    private let reader: VolumeReader
    private let chunkBytes: UInt64
    private let ends: [GroupID: LSN]
    private let lease: ReadLease
    /// The node that answered last comes first.
    private var nodes: [NodeID]

    /// - Throws: if no node has the volume as of that LSN
    package init(_ reader: VolumeReader, at lsn: LSN, chunkBytes: UInt64) throws {
        self.reader = reader
        self.lsn = lsn
        self.chunkBytes = chunkBytes
        nodes = reader.nodes
        lease = ReadLease(lsn, from: reader)
        _ = try reader.tail(reaching: lsn)
        ends = try reader.ends(at: lsn)
        namespace = try reader.namespace(at: lsn, from: nodes, complete: ends[.namespace] ?? .zero)
    }

    /// Reads a file's content up to the end of the range or of the range's first chunk, whichever comes first.
    ///
    /// - Parameter range: in bytes, with a block-aligned start
    package mutating func read(_ file: FileID, _ range: Range<UInt64>) throws -> [UInt8] {
        let (chunk, blockBytes) = (range.lowerBound / chunkBytes, UInt64(BlockAnswer.blockBytes))
        let length = min(range.upperBound, (chunk + 1) * chunkBytes) - range.lowerBound
        let group = namespace.group(of: file, chunk: chunk) ?? .namespace
        let (volume, lsn, complete) = (reader.volume, lsn, ends[group] ?? .zero)
        let end = ContinuousClock.now + Self.patience
        while true {
            let found = reader.transport.answers(from: nodes) { node in
                .blocks(
                    volume: volume, group: group, node: node, file: file, first: range.lowerBound / blockBytes,
                    count: UInt32((length + blockBytes - 1) / blockBytes), at: lsn, complete: complete)
            } read: { node, answer in
                var content = [UInt8](repeating: 0, count: Int(length))
                try content.withUnsafeMutableBytes { try BlockAnswer.read(answer, into: $0) }
                return (node: node, content: content)
            }
            if let (node, content) = found.good.first {
                nodes = [node] + nodes.filter { $0 != node }
                return content
            }
            guard ContinuousClock.now < end else {
                throw DriverError("no node has the blocks: \(found.failures.joined(separator: "; "))")
            }
            usleep(100_000)
        }
    }
}
