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
        guard let file = EngineFile.handle(forReadingAtPath: path) else { return nil }
        defer { try? file.close() }
        let size = (try? file.seekToEnd()) ?? 0
        // A log that is shorter than `start` has been rotated.
        try? file.seek(toOffset: max(start <= size ? start : 0, size > 4096 ? size - 4096 : 0))
        let text = String(decoding: (try? file.read(upToCount: 8192)) ?? Data(), as: UTF8.self)
        let lines = text.split(separator: "\n").filter { !$0.allSatisfy(\.isWhitespace) }
        // MariaDB logs `ERROR: 1396` for a failed startup statement; PostgreSQL logs `ERROR:  ` for any failed
        // statement.
        let signs = [
            "FATAL", "PANIC", "error:", "[ERROR]", "ERROR: 1", "configuration parameter", "value for parameter",
            "curl: (",
        ]
        // These only summarize the preceding lines.
        let summaries = ["contains errors", "Aborting"]
        let telling = lines.last { line in
            signs.contains { line.contains($0) } && !summaries.contains { line.hasSuffix($0) }
        }
        // PostgreSQL prints prompts in single-user mode.
        guard let line = (telling ?? lines.last)?.replacing("backend> ", with: "") else { return nil }
        // It may quote a client that has not logged in, and ends up on a terminal.
        return String(
            line.unicodeScalars.filter { $0 == "\t" || $0.properties.generalCategory != .control }.map(Character.init))
    }
}
