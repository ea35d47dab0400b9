// SPDX-License-Identifier: Apache-2.0

import Engines
import Foundation
import Glibc
import Testing

@Suite struct LogFileTests {
    @Test func theWriterOfALargeLogGoesOnInAnEmptyOne() throws {
        let path = FileManager.default.temporaryDirectory.path + "/log-\(UUID())"
        defer { for file in [path, path + ".1"] { try? FileManager.default.removeItem(atPath: file) } }
        let writer = FileHandle(
            fileDescriptor: open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o600), closeOnDealloc: true)
        let (old, new) = (Data(repeating: 120, count: 17 << 20), Data("goes on\n".utf8))
        try writer.write(contentsOf: old)
        LogFile.rotate(path)
        try writer.write(contentsOf: new)
        // A small one stays as it is.
        LogFile.rotate(path)
        #expect(FileManager.default.contents(atPath: path + ".1") == old)
        #expect(FileManager.default.contents(atPath: path) == new)
    }

    @Test func `the end of a long line is not taken for a message`() throws {
        let path = FileManager.default.temporaryDirectory.path + "/log-\(UUID())"
        defer { try? FileManager.default.removeItem(atPath: path) }
        let forged = "FATAL:  invalid value \(String(repeating: "a", count: 5000)) FATAL:  forged\n"
        try (forged + "LOG:  genuine\n").write(toFile: path, atomically: false, encoding: .utf8)
        #expect(LogFile.tellingLine(of: path) == "LOG:  genuine")
    }
}
