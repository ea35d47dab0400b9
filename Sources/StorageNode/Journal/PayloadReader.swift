// SPDX-License-Identifier: Apache-2.0

package import NIOCore
internal import SegmentCore
package import VolumeModel

/// Reads a segment's payloads back from the journal, to make layers of parts that are no longer in memory.
///
/// A file is read as a whole, and holds several layers' worth. So its later payloads are kept for the next calls.
package struct PayloadReader {
    private let segment: SegmentID
    private let aheadBytesMax: Int
    private var ahead: [BatchHeader: ByteBuffer] = [:]

    /// - Parameter aheadBytesMax: by default, one node's share of a file that a zone's two nodes write to
    package init(of segment: SegmentID, aheadBytesMax: Int = Journal.fileBytes / 2) {
        self.segment = segment
        self.aheadBytesMax = aheadBytesMax
    }

    /// The payloads of some parts, omitting any not found.
    ///
    /// - Parameters:
    ///   - parts: ascending, and after those of the previous call
    ///   - extents: as `Journal.extents(of:from:)`
    package mutating func payloads(
        of parts: [BatchHeader], in extents: (_ from: LSN) -> [Journal.Extent]
    ) throws(StorageFailure) -> [BatchHeader: ByteBuffer] {
        guard let last = parts.last?.end else { return [:] }
        var found = ahead.filter { $0.key.end <= last }
        ahead = ahead.filter { $0.key.end > last }
        var missing = Set(parts.filter { found[$0] == nil })
        var room = aheadBytesMax - ahead.values.reduce(0) { $0 + $1.readableBytes }
        // Twice: if a file is recycled meanwhile, its live entries have been copied to a later one.
        for _ in 0..<2 {
            guard let first = missing.map(\.end).min() else { break }
            for extent in extents(first) where !missing.isEmpty {
                try Journal.read(extent) { entry in
                    guard entry.segment == segment, case .batch(let header, _) = entry.record else { return }
                    if missing.remove(header) != nil {
                        found[header] = entry.detached.payload
                    } else if header.end > last, room > 0, ahead[header] == nil {
                        ahead[header] = entry.detached.payload
                        room -= Int(header.payloadBytes)
                    }
                }
            }
        }
        return found
    }
}
