// SPDX-License-Identifier: Apache-2.0

internal import Foundation

/// One page of a log, in whole lines.
package struct LogExcerpt: Codable, Sendable {
    /// AWS's limit.
    private static let bytesMax = 1 << 20

    package var text: String
    /// The byte offset at which the next excerpt starts.
    package var end: Int
    package var isMore: Bool

    /// Nil if there is no such file.
    ///
    /// - Parameters:
    ///   - offset: nil for the file's last lines. An offset beyond the end predates a rotation.
    ///   - lines: the maximum number of lines, above 0
    init?(of path: String, from offset: Int?, lines: Int) throws {
        guard let file = EngineFile.handle(forReadingAtPath: path) else { return nil }
        let size = Int(try file.seekToEnd())
        let start = offset.map { $0 > size ? 0 : $0 } ?? max(0, size - Self.bytesMax)
        try file.seek(toOffset: UInt64(start))
        var data = try file.read(upToCount: Self.bytesMax) ?? Data()
        // Leave an incomplete line to the next excerpt, unless it exceeds the limit by itself.
        if start + data.count < size, let last = data.lastIndex(of: 10) { data = data[...last] }
        let ends = data.indices.filter { data[$0] == 10 }
        end = start + data.count
        if ends.count > lines {
            if offset == nil {
                data = data[(ends[ends.count - lines - 1] + 1)...]
            } else {
                data = data[...ends[lines - 1]]
                end = start + data.count
            }
        }
        text = String(decoding: data, as: UTF8.self)
        isMore = end < size
    }
}
