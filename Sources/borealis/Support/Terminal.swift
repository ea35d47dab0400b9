// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import Glibc
internal import Logging

/// Human-readable output: results on stdout, progress on stderr, and colour only on a terminal.
enum Terminal {
    enum Colour: Int {
        case red = 31
        case green = 32
        case yellow = 33
    }

    private static let hasColour =
        isatty(1) == 1 && getenv("NO_COLOR") == nil && getenv("TERM").map { String(cString: $0) } != "dumb"

    static func paint(_ text: String, _ colour: Colour) -> String {
        hasColour ? "\u{1b}[\(colour.rawValue)m\(text)\u{1b}[0m" : text
    }

    /// Escapes control characters, since text from clients may contain terminal escape sequences. Dropping them would
    /// make the line after an SQL comment look like a part of it.
    static func printable(_ text: String) -> String {
        text.unicodeScalars.map { $0.properties.generalCategory == .control ? $0.escaped(asASCII: true) : "\($0)" }
            .joined()
    }

    /// Prints a progress line to stderr.
    static func note(_ text: String) {
        // A broken pipe or a full disk must not crash the process.
        try? FileHandle.standardError.write(contentsOf: Data("borealis: \(text)\n".utf8))
    }

    /// Logs go to stderr, which the supervisor appends to a file.
    static func bootstrapLogging() {
        LoggingSystem.bootstrap { RepeatLimiter(StreamLogHandler.standardError(label: $0)) }
    }

    /// Prints columns as wide as they need to be; states are coloured.
    static func table(_ header: [String], _ rows: [[String]]) {
        guard !rows.isEmpty else { return }
        // Cells can hold text chosen by database clients.
        let rows = rows.map { $0.map(printable) }
        let widths = header.indices.map { column in ([header] + rows).map { $0[column].count }.max() ?? 0 }
        for (index, row) in ([header] + rows).enumerated() {
            let cells = zip(row, widths).map { text, width in
                let padded = text + String(repeating: " ", count: width - text.count)
                return index == 0 ? padded : state(text, padded)
            }
            var line = cells.joined(separator: "  ")
            while line.hasSuffix(" ") { line.removeLast() }
            print(line)
        }
    }

    private static func state(_ text: String, _ padded: String) -> String {
        switch text {
        case "available", "up", "running": paint(padded, .green)
        case "down", "failed", "full", "held": paint(padded, .red)
        case "waiting", "recovering", "attaching", "creating", "starting", "restarting": paint(padded, .yellow)
        default: padded
        }
    }

    static func duration(_ seconds: Double) -> String {
        switch Int(seconds) {
        case ..<120: "\(Int(seconds)) s"
        case ..<7200: "\(Int(seconds) / 60) min"
        default: "\(Int(seconds) / 3600) h"
        }
    }
}

extension Encodable {
    /// JSON as `--json` prints it: keys sorted, one object on several lines.
    func printJSON() throws {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
        print(String(decoding: try encoder.encode(self), as: UTF8.self))
    }
}
