// SPDX-License-Identifier: Apache-2.0

import Engines
import Foundation
import Glibc
import Testing

@Suite struct PostgresMemoryTests {
    /// Everything here is as PostgreSQL 15 leaves it.
    @Test func `only a killed server's own shared memory is removed, once it is detached`() throws {
        let files = FileManager.default
        let root = files.temporaryDirectory.path + "/memory-\(UUID())"
        let names = (0..<3).map { _ in UInt32.random(in: 1...UInt32.max) }
        let segments = names.map { "/dev/shm/PostgreSQL.\($0)" }
        let id = shmget(0, 56, IPC_CREAT | 0o600)
        try #require(id >= 0)
        defer {
            for path in segments + [root] { try? files.removeItem(atPath: path) }
            shmctl(id, IPC_RMID, nil)
        }

        // The control segment lists three 40-byte items: one in use, one freed whose name another server has reused,
        // one unused.
        var control = [UInt32](repeating: 0, count: 4 + 3 * 10)
        control[0] = 0x9a50_3d32
        control[1] = 2
        control[2] = 3
        control[4] = names[1]
        control[5] = 2
        control[14] = names[2]
        try control.withUnsafeBytes { Data($0) }.write(to: URL(fileURLWithPath: segments[0]))
        for path in segments[1...] { try Data(count: 16).write(to: URL(fileURLWithPath: path)) }
        let header: UnsafeMutableRawPointer = try #require(shmat(id, nil, 0))
        header.storeBytes(of: 679_834_894, as: Int32.self)
        header.storeBytes(of: names[0], toByteOffset: 24, as: UInt32.self)

        let engine = PostgresEngine(
            EngineSettings(
                engine: .postgres, binaries: "/none", account: nil, directory: root, host: "127.0.0.1", port: 5432,
                superuser: "postgres", password: "secret", overrides: [:]))
        try files.createDirectory(atPath: "\(root)/pgdata", withIntermediateDirectories: true)
        func remaining() throws -> [Bool] {
            try "4711\n\(root)/pgdata\n0\n5432\n\(root)\n127.0.0.1\n 16179206 \(id)\nready   \n"
                .write(toFile: "\(root)/pgdata/postmaster.pid", atomically: true, encoding: .utf8)
            engine.removeLeftovers(root: root)
            return segments.map { files.fileExists(atPath: $0) }
        }
        #expect(try remaining() == [true, true, true])
        shmdt(header)
        // A child forked by another test keeps it attached until the child calls exec.
        var status = shmid_ds()
        let deadline = ContinuousClock.now + .seconds(30)
        while shmctl(id, IPC_STAT, &status) == 0, status.shm_nattch > 0, ContinuousClock.now < deadline { usleep(1000) }
        #expect(try remaining() == [false, false, true])
        #expect(shmctl(id, IPC_STAT, &status) == -1)
    }
}
