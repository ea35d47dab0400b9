// SPDX-License-Identifier: Apache-2.0

internal import Foundation

extension LogFile {
    /// The last informative line of a log, for an error message.
    package static func lastLine(of path: String) -> String { tellingLine(of: path) ?? "no log" }

    /// Where the next lines will begin; 0 if there is no log.
    package static func size(of path: String) -> UInt64 {
        (try? EngineFile.handle(forReadingAtPath: path)?.seekToEnd()) ?? 0
    }

    /// Like `lastLine`, but nil if there is none yet.
    ///
    /// - Parameter start: the offset before which the log is ignored
    package static func tellingLine(of path: String, from start: UInt64 = 0) -> String? {
        tellingPassage(of: path, from: start)?.line
    }

    /// The `tellingLine`, and the lines after it as they are.
    static func tellingPassage(of path: String, from start: UInt64) -> (line: String, after: [Substring])? {
        guard let file = EngineFile.handle(forReadingAtPath: path) else { return nil }
        defer { try? file.close() }
        let size = (try? file.seekToEnd()) ?? 0
        // A log that is shorter than `start` has been rotated.
        let (first, tail) = (start <= size ? start : 0, size > 4096 ? size - 4096 : 0)
        try? file.seek(toOffset: max(first, tail))
        let bytes = (try? file.read(upToCount: 8192)) ?? Data()
        // The end of a long line may be a client's text, and look like a message of its own.
        let text = String(decoding: bytes.drop { tail > first && $0 != UInt8(ascii: "\n") }, as: UTF8.self)
        let lines = text.split(separator: "\n").filter { !$0.allSatisfy(\.isWhitespace) }
        // MariaDB logs `ERROR: 1396` for a failed startup statement; PostgreSQL logs `ERROR:  ` for any failed
        // statement.
        let signs = [
            "FATAL", "PANIC", "error:", "[ERROR]", "ERROR: 1", "configuration parameter", "value for parameter",
            "curl: (",
        ]
        // These only summarize the preceding lines.
        let summaries = ["contains errors", "Aborting"]
        let telling = lines.lastIndex { line in
            signs.contains { line.contains($0) } && !summaries.contains { line.hasSuffix($0) }
        }
        guard let index = telling ?? lines.indices.last else { return tail > first ? ("a very long line", []) : nil }
        // PostgreSQL prints prompts in single-user mode.
        let line = lines[index].replacing("backend> ", with: "")
        // It may quote a client that has not logged in, and ends up on a terminal.
        let shown = line.unicodeScalars.filter { $0 == "\t" || $0.properties.generalCategory != .control }
        return (String(shown.map(Character.init)), Array(lines[(index + 1)...]))
    }
}
