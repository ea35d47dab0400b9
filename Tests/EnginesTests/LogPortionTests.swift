// SPDX-License-Identifier: Apache-2.0

import Engines
import Foundation
import Testing

@Suite final class LogPortionTests {
    private let path = FileManager.default.temporaryDirectory.appending(path: "\(UUID()).log").path
    private var place: LogPortion.Place?

    deinit {
        for file in [path, path + ".1"] { try? FileManager.default.removeItem(atPath: file) }
    }

    private func append(_ text: String) throws {
        if !FileManager.default.fileExists(atPath: path) { try Data().write(to: URL(filePath: path)) }
        let file = try FileHandle(forWritingTo: URL(filePath: path))
        try file.seekToEnd()
        try file.write(contentsOf: Data(text.utf8))
    }

    /// Reads everything written since the last call.
    private func read() throws -> String {
        var text = ""
        while true {
            let portion = try LogPortion(of: path, after: place)
            text += portion.text
            place = portion.end
            if !portion.isMore { return text }
        }
    }

    @Test func `a line is returned once, when it is complete`() throws {
        #expect(try read() == "")
        try append("one\ntw")
        #expect(try read() == "one\n")
        #expect(try read() == "")
        try append("o\n")
        #expect(try read() == "two\n")
    }

    @Test func `unread lines in a rotated file are returned before new ones`() throws {
        try append("read\n")
        _ = try read()
        let moved = (0..<17_000).map { "\($0)" + String(repeating: "x", count: 1000) + "\n" }.joined()
        try append(moved)
        LogFile.rotate(path)
        try append("longer than what was read\n")
        #expect(FileManager.default.fileExists(atPath: path + ".1"))
        let isComplete = try read() == moved + "longer than what was read\n"
        #expect(isComplete)
    }

    @Test func `a replaced file is read from the beginning`() throws {
        try append("old\n")
        _ = try read()
        try FileManager.default.removeItem(atPath: path)
        try append("new\nand more\n")
        #expect(try read() == "new\nand more\n")
    }

    @Test func `a very long line does not block later ones`() throws {
        try append(String(repeating: "x", count: 3 << 20) + "\nnext\n")
        #expect(try read().hasSuffix("x\nnext\n"))
    }
}
