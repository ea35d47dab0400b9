// SPDX-License-Identifier: Apache-2.0

import Engines
import Foundation
import Glibc
import Testing

/// An engine's directory belongs to its account, so whoever administers the engine can put links there. The process that starts
/// it may be root.
@Suite struct EngineFileTests {
    private let directory = FileManager.default.temporaryDirectory.path + "/engine-\(UUID())"

    init() throws {
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
    }

    @Test func `clusters get their own accounts only if the user namespace maps their ids`() {
        #expect(EngineAccounts.covers("         0          0 4294967295\n"))
        #expect(!EngineAccounts.covers("         0       1000          1\n         1     100000      65536\n"))
    }

    @Test(.enabled(if: getuid() == 0), arguments: [true, false]) func aLogThatIsALinkIsRefused(isSymbolic: Bool) throws
    {
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let (target, log) = ("\(directory)/shadow", "\(directory)/postgres.log")
        try Data("secret".utf8).write(to: URL(fileURLWithPath: target))
        if isSymbolic {
            try FileManager.default.createSymbolicLink(atPath: log, withDestinationPath: target)
        } else {
            try FileManager.default.linkItem(atPath: target, toPath: log)
        }
        var launch = Launch(path: "/bin/echo", arguments: ["noise"])
        launch.outputFile = log
        launch.account = EngineAccount(name: "nobody", uid: 65534, gid: 65534)
        #expect(throws: EngineError.self) { _ = try ChildProcess.spawn(launch).wait() }
        #expect(EngineFile.handle(forReadingAtPath: log) == nil)
        #expect(try String(contentsOfFile: target, encoding: .utf8) == "secret")
        #expect(try facts(target).st_uid == getuid())
    }

    @Test func aDirectoryThatIsALinkIsRefused() throws {
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let target = "\(directory)/etc"
        try FileManager.default.createDirectory(atPath: target, withIntermediateDirectories: false)
        chmod(target, 0o755)
        try FileManager.default.createDirectory(atPath: "\(directory)/engine", withIntermediateDirectories: false)
        try FileManager.default.createSymbolicLink(
            atPath: "\(directory)/engine/run", withDestinationPath: target)
        let engine = PostgresEngine(
            EngineSettings(
                engine: .postgres, binaries: "/none", account: nil, directory: "\(directory)/engine", host: "127.0.0.1",
                port: 5432, superuser: "postgres", password: "secret", overrides: [:]))
        #expect(throws: EngineError.self) { try engine.prepare() }
        #expect(try facts(target).st_mode & 0o777 == 0o755)
    }

    @Test func `a closed directory above a link's target is an obstacle`() throws {
        let files = FileManager.default
        defer { try? files.removeItem(atPath: directory) }
        let closed = "\(directory)/closed"
        try files.createDirectory(atPath: "\(closed)/data", withIntermediateDirectories: true)
        try files.createSymbolicLink(atPath: "\(directory)/link", withDestinationPath: "\(closed)/data")
        for path in [directory, "\(closed)/data"] { chmod(path, 0o711) }
        chmod(closed, 0o700)
        let number = EngineAccounts.numbers.lowerBound
        let account = EngineAccount(name: "borealis", uid: number, gid: number)
        let obstacle = try #require(account.obstacle(on: closed))
        #expect(account.obstacle(on: "\(directory)/link/new") == obstacle)
    }

    private func facts(_ path: String) throws -> stat {
        var status = stat()
        try #require(lstat(path, &status) == 0)
        return status
    }
}
