// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Foundation
internal import Glibc

/// A short run of another program, which is killed when it takes too long.
package struct ProgramRun {
    private let program: String
    private let arguments: [String]
    private let environment: [String: String]
    private let input: String
    private let limit: Duration

    package init(
        _ program: String, arguments: [String], environment: [String: String] = [:], input: String = "",
        limit: Duration = .seconds(10)
    ) {
        self.program = program
        self.arguments = arguments
        self.environment = environment
        self.input = input
        self.limit = limit
    }

    /// Blocks until the program exits and returns its output. On a nonzero exit code, throws its last stderr line.
    package func text() throws -> String {
        let process = Process()
        let (output, errors, standardInput) = (Pipe(), Pipe(), Pipe())
        process.executableURL = URL(fileURLWithPath: program)
        process.arguments = arguments
        process.environment = ["PATH": "/usr/bin:/bin", "LANG": "C.UTF-8"].merging(environment) { $1 }
        process.standardOutput = output
        process.standardError = errors
        process.standardInput = standardInput
        do { try process.run() } catch {
            throw ControlError("cannot run \(program): \(error)", remedy: "reinstall it")
        }
        let pid = process.processIdentifier
        let end = DispatchWorkItem { _ = kill(pid, SIGKILL) }
        DispatchQueue.global().asyncAfter(deadline: .now() + .milliseconds(Int(limit / .milliseconds(1))), execute: end)
        defer { end.cancel() }
        let complaints = Collected()
        Thread.detachNewThread { complaints.finish(errors.fileHandleForReading.readDataToEndOfFile()) }
        try? standardInput.fileHandleForWriting.write(contentsOf: Data(input.utf8))
        try? standardInput.fileHandleForWriting.close()
        let printed = output.fileHandleForReading.readDataToEndOfFile()
        process.waitUntilExit()
        let complaint = complaints.wait()
        guard process.terminationReason == .exit else {
            throw ControlError("\(program) was killed; its time limit is \(limit)", remedy: "see the engine's log")
        }
        guard process.terminationStatus == 0 else {
            let line = String(decoding: complaint, as: UTF8.self).split(separator: "\n").last.map(String.init)
            throw ControlError(line ?? "\(program) failed", remedy: "see the engine's log")
        }
        return String(decoding: printed, as: UTF8.self)
    }

    private final class Collected: @unchecked Sendable {  // Written before the semaphore's signal, read after its wait.
        private var data = Data()
        private let done = DispatchSemaphore(value: 0)
        func finish(_ data: Data) {
            self.data = data
            done.signal()
        }
        func wait() -> Data {
            done.wait()
            return data
        }
    }
}
