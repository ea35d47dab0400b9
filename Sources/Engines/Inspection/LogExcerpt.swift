// SPDX-License-Identifier: Apache-2.0

internal import Foundation

/// Whole lines of a log, for somebody who pages through it.
package struct LogExcerpt: Codable, Sendable {
    /// As AWS has it.
    private static let bytesMax = 1 << 20

    package var text: String
    /// Where the next one starts, bytes from the file's start.
    package var end: Int
    package var isMore: Bool

    /// Nil if there is no such file.
    ///
    /// - Parameters:
    ///   - offset: nil: the file's last lines. One beyond the end is from before the log began anew.
    ///   - lines: at most so many, above 0
    init?(of path: String, from offset: Int?, lines: Int) throws {
        guard let file = EngineFile.handle(forReadingAtPath: path) else { return nil }
        let size = Int(try file.seekToEnd())
        let start = offset.map { $0 > size ? 0 : $0 } ?? max(0, size - Self.bytesMax)
        try file.seek(toOffset: UInt64(start))
        var data = try file.read(upToCount: Self.bytesMax) ?? Data()
        // A line that is not complete comes with the next one, unless it alone is too long.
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
