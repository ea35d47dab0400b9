// SPDX-License-Identifier: Apache-2.0

import Engines
import Foundation
import Glibc
import Testing

@Suite struct EngineProcessesTests {
    /// /var/lib/borealis may be a link to a larger disk.
    @Test func anEngineIsFoundBehindASymbolicLink() throws {
        let files = FileManager.default
        let directory = files.temporaryDirectory.path + "/engine-\(UUID())"
        defer { try? files.removeItem(atPath: directory) }
        try files.createDirectory(atPath: "\(directory)/disk/volume", withIntermediateDirectories: true)
        try files.createSymbolicLink(atPath: "\(directory)/link", withDestinationPath: "\(directory)/disk")
        try files.copyItem(atPath: "/bin/sleep", toPath: "\(directory)/postgres")

        var launch = Launch(path: "\(directory)/postgres", arguments: ["60"])
        launch.directory = "\(directory)/disk/volume"
        let engine = try ChildProcess.spawn(launch)
        defer {
            engine.signal(SIGKILL)
            engine.wait()
        }
        let found = try EngineProcesses(directory: "\(directory)/link", ring: nil, account: nil).list()
        #expect(found == [engine.pid])
    }

    /// The process's executable stands in for the ring, since it is also mapped.
    @Test func `a process that has the ring mapped is found wherever it is`() throws {
        let ring = FileManager.default.temporaryDirectory.path + "/ring-\(UUID())"
        try FileManager.default.copyItem(atPath: "/bin/sleep", toPath: ring)
        defer { try? FileManager.default.removeItem(atPath: ring) }
        let process = try ChildProcess.spawn(Launch(path: ring, arguments: ["60"]))
        defer {
            process.signal(SIGKILL)
            process.wait()
        }
        // Linux lets the parent go on before the program is mapped.
        while !EngineProcesses.hasMapped(process.pid, of: nil, suffix: ring), process.poll() == nil { sched_yield() }
        #expect(try EngineProcesses(directory: "/none", ring: ring, account: nil).list() == [process.pid])
        #expect(try EngineProcesses(directory: "/none", ring: ring + "-other", account: nil).list().isEmpty)
    }
}
