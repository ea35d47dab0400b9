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

    /// All that is new.
    private func read() throws -> String {
        var text = ""
        while true {
            let portion = try LogPortion(of: path, after: place)
            text += portion.text
            place = portion.end
            if !portion.isMore { return text }
        }
    }

    @Test func `a line comes once, when it is whole`() throws {
        #expect(try read() == "")
        try append("one\ntw")
        #expect(try read() == "one\n")
        #expect(try read() == "")
        try append("o\n")
        #expect(try read() == "two\n")
    }

    @Test func `what a rotation has moved comes before what is new, however much that is`() throws {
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

    @Test func `another file in its place is read from its beginning`() throws {
        try append("old\n")
        _ = try read()
        try FileManager.default.removeItem(atPath: path)
        try append("new\nand more\n")
        #expect(try read() == "new\nand more\n")
    }

    @Test func `a line without an end holds nothing up`() throws {
        try append(String(repeating: "x", count: 3 << 20) + "\nnext\n")
        #expect(try read().hasSuffix("x\nnext\n"))
    }
}
