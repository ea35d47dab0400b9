// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Files
internal import Foundation
internal import Glibc

/// A short run of another program, which is killed when it takes too long.
///
/// Foundation's `Process` would trap if it could not list this process's descriptors.
package struct ProgramRun {
    private let launch: Launch
    private let input: String
    private let limit: Duration

    package init(
        _ program: String, arguments: [String], environment: [String: String] = [:], input: String = "",
        limit: Duration = .seconds(10)
    ) {
        let defaults = ["PATH": "/usr/bin:/bin", "LANG": "C.UTF-8"]
        launch = Launch(path: program, arguments: arguments, environment: defaults.merging(environment) { $1 })
        self.input = input
        self.limit = limit
    }

    /// Blocks until the program exits and returns its output. On a nonzero exit code, throws its last stderr line.
    package func text() throws -> String {
        let (input, output, errors) = try (memoryFile(input), memoryFile(), memoryFile())
        let child = try withExtendedLifetime(input) {
            try ChildProcess.spawn(
                launch, streams: (input.fileDescriptor, output.fileDescriptor, errors.fileDescriptor))
        }
        let end = DispatchWorkItem { child.signal(SIGKILL) }
        DispatchQueue.global().asyncAfter(deadline: .now() + limit / .seconds(1), execute: end)
        defer { end.cancel() }
        switch child.wait() {
        case .code(0): return try contents(of: output)
        case .code:
            let line = try contents(of: errors).split(separator: "\n").last.map(String.init)
            throw EngineError(line ?? "\(launch.path) failed", remedy: "see the engine's log")
        case .signal:
            throw EngineError("\(launch.path) was killed; its time limit is \(limit)", remedy: "see the engine's log")
        }
    }

    /// Unlike a pipe, it never blocks its writer. Unlike a temporary file, it keeps passwords off the disk.
    private func memoryFile(_ text: String = "") throws -> FileHandle {
        let descriptor = bx_memory_file()
        guard descriptor >= 0 else {
            throw EngineError(
                "cannot start \(launch.path): \(Errno.text(errno))",
                remedy: "check the limit on open files")
        }
        let file = FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
        try file.write(contentsOf: Data(text.utf8))
        try file.seek(toOffset: 0)
        return file
    }

    private func contents(of file: FileHandle) throws -> String {
        try file.seek(toOffset: 0)
        return String(decoding: try file.readToEnd() ?? Data(), as: UTF8.self)
    }
}
