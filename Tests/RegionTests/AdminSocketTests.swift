// SPDX-License-Identifier: Apache-2.0

import Foundation
import Region
import Testing

@Suite struct AdminSocketTests {
    @Test func `an answer may be as long as the status of the largest volume`() throws {
        let path = FileManager.default.temporaryDirectory.path + "/admin-\(UUID())"
        let length = 20 << 20
        let server = try AdminServer(path: path) { _, _ in
            AdminReply(ok: true, note: String(repeating: "x", count: length))
        }
        defer { server.stop() }
        #expect(try AdminClient(path: path).send(AdminRequest(.status)).note?.utf8.count == length)
    }

    @Test func `a socket that is removed comes back`() throws {
        let path = FileManager.default.temporaryDirectory.path + "/admin-\(UUID())"
        let server = try AdminServer(path: path) { _, _ in AdminReply(ok: true, note: "here") }
        defer { server.stop() }
        try FileManager.default.removeItem(atPath: path)
        try until { (try? AdminClient(path: path).send(AdminRequest(.status)))?.note == "here" }
    }

    @Test func `a region that is starting is not reported as stopped`() throws {
        let directory = FileManager.default.temporaryDirectory.path + "/region-\(UUID())"
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let supervisor = try FileLock.acquire("\(directory)/lock")
        let refusal = RegionError(
            "the supervisor in \(directory) is not listening",
            remedy: "it is starting or shutting down: try again in a moment")
        #expect(throws: refusal) { try AdminClient(path: "\(directory)/run/region.sock").send(AdminRequest(.status)) }
        withExtendedLifetime(supervisor) {}
    }
}
