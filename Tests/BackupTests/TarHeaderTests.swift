// SPDX-License-Identifier: Apache-2.0

import Backup
import Foundation
import Testing

@Suite struct TarHeaderTests {
    /// What tar(1) lists, without owners and times. Contents are holes.
    private func listing(of headers: [TarHeader]) throws -> [String] {
        let url = FileManager.default.temporaryDirectory.appending(path: "\(UUID()).tar")
        try Data().write(to: url)
        defer { try? FileManager.default.removeItem(at: url) }
        let file = try FileHandle(forWritingTo: url)
        for header in headers {
            try file.write(contentsOf: header.bytes(time: 0))
            try file.seek(toOffset: file.offset() + header.size + UInt64(TarHeader.padding(after: header.size).count))
        }
        try file.write(contentsOf: TarHeader.end)
        let (tar, output) = (Process(), Pipe())
        tar.executableURL = URL(filePath: "/bin/tar")
        tar.arguments = ["-tvf", url.path]
        tar.environment = ["LC_ALL": "C.UTF-8"]
        (tar.standardOutput, tar.standardError) = (output, output)
        try tar.run()
        let text = String(decoding: try output.fileHandleForReading.readToEnd() ?? Data(), as: UTF8.self)
        return text.split(separator: "\n").map { line in
            line.split(separator: " ").enumerated().filter { ![1, 3, 4].contains($0.offset) }.map(\.element)
                .joined(separator: " ")
        }
    }

    @Test func `tar reads every entry type`() throws {
        let found = try listing(of: [
            TarHeader(.directory, "d/", mode: 0o700), TarHeader(.file, "d/ü", mode: 0o640, size: 513),
            TarHeader(.hardLink, "same", target: "d/ü"), TarHeader(.symlink, "link", target: "d"),
        ])
        #expect(
            found == [
                "drwx------ 0 d/", "-rw-r----- 513 d/ü", "hrwxrwxrwx 0 same link to d/ü", "lrwxrwxrwx 0 link -> d",
            ])
    }

    /// The length of a record gets a fourth digit within the second range.
    @Test func `long names are not truncated`() throws {
        let names = (Array(99...102) + Array(985...995)).map { String(repeating: "n", count: $0) }
        let found = try listing(of: names.map { TarHeader(.symlink, $0, target: $0) })
        #expect(found == names.map { "lrwxrwxrwx 0 \($0) -> \($0)" })
    }

    @Test func `a file may be 8 GiB or larger`() throws {
        let sizes: [UInt64] = [1 << 33 - 1, 1 << 33]
        #expect(try listing(of: sizes.map { TarHeader(.file, "f", size: $0) }) == sizes.map { "-rwxrwxrwx \($0) f" })
    }
}
