// SPDX-License-Identifier: Apache-2.0

import CBorealis
import Crypto
import Files
import Foundation
import Keyring
import Logging
import StorageNode
import Testing
import VolumeDriver

@Suite struct LocalCacheTests {
    @Test func `a cache survives its engine's exit unless it is discarded`() throws {
        try VolumeCreationTests().withDriver { driver, _ in
            #expect(try driver.createVolume())
            let attachment = try driver.attach { _ in }
            // The volume does not have it.
            let path = attachment.root + "/spoilt"
            #expect(FileManager.default.createFile(atPath: path, contents: Data([1])))
            _ = try driver.reattachAfterEngineExit()
            #expect(FileManager.default.fileExists(atPath: path))
            _ = try driver.reattachAfterEngineExit(keepingCache: false)
            #expect(!FileManager.default.fileExists(atPath: path))
        }
    }

    /// The second writer has found "OO" locally, and wants "OB".
    @Test(arguments: [false, true])
    func `a write that overlaps that of a killed process is not mixed with it`(detaches: Bool) throws {
        let key = SymmetricKey(size: .bits256)
        try VolumeCreationTests().withDriver(dataKey: key) { driver, host in
            #expect(try driver.createVolume())
            var ring = try EngineRing(mapping: driver.attach { _ in }.ringPath)
            defer { ring.unmap() }
            ring.create("a", as: 1, "OO")
            try until { ring.isDrained && driver.status().vdl == driver.status().end }
            ring.write("AA", to: 1, state: BX_RESERVED)
            ring.write("B", to: 1, at: 1)
            let successor = try rival(of: driver, host, key)
            defer { successor.detach() }
            if detaches { driver.detach() }
            let attachment = try detaches ? successor.attach { _ in } : driver.reattachAfterEngineExit()
            let next = try EngineRing(mapping: attachment.ringPath)
            defer { next.unmap() }
            #expect(["OO", "AA"].contains(try next.fetch(2, from: 1)))
        }
    }

    @Test func `a killed write that would have grown its file does not cost the cache`() throws {
        try VolumeCreationTests().withDriver { driver, _ in
            #expect(try driver.createVolume())
            var first = try EngineRing(mapping: driver.attach { _ in }.ringPath)
            defer { first.unmap() }
            first.create("a", as: 1, "OO")
            let attachment = try driver.reattachAfterEngineExit(keepingCache: false)
            var ring = try EngineRing(mapping: attachment.ringPath)
            defer { ring.unmap() }
            // A rebuild would remove it.
            try Data().write(to: URL(fileURLWithPath: attachment.root + "/witness"))
            ring.write("AAAA", to: 1, fileSize: 4, state: BX_RESERVED)
            _ = try driver.reattachAfterEngineExit()
            #expect(FileManager.default.fileExists(atPath: attachment.root + "/witness"))
            #expect(FileManager.default.contents(atPath: attachment.root + "/a")?.count == 4)
        }
    }

    /// A hint fetches only absent blocks, so it shows which files are trusted.
    @Test(arguments: [false, true])
    func `after a crash, only the files for recovery are fetched again`(detaches: Bool) throws {
        let key = SymmetricKey(size: .bits256)
        func configure(_ settings: inout DriverConfiguration) { settings.recoveryPaths = ["log*"] }
        try VolumeCreationTests().withDriver(dataKey: key, configureDriver: configure) { driver, host in
            #expect(try driver.createVolume())
            let first = try driver.attach { _ in }
            var ring = try EngineRing(mapping: first.ringPath)
            defer { ring.unmap() }
            ring.create("table", as: 1, "good")
            ring.create("log1", as: 2, "good")
            let (table, log) = (URL(filePath: first.root + "/table"), URL(filePath: first.root + "/log1"))
            for (id, url) in [(UInt64(1), table), (2, log)] {
                try Data("torn".utf8).write(to: url)
                try ring.register(url.path, as: id)
            }
            driver.noteEngineCrash()
            let successor = try VolumeDriver(
                driver.configuration, storage: .inProcess(host), keys: FixedVolumeKey(key),
                logger: Logger(label: "test"))
            defer { successor.detach() }
            if detaches { driver.detach() }
            let attachment = try detaches ? successor.attach { _ in } : driver.reattachAfterEngineExit()
            let next = try EngineRing(mapping: attachment.ringPath)
            defer { next.unmap() }
            for file in UInt64(1)...2 { next.hint(at: file) }
            try until { try Data(contentsOf: log) == Data("good".utf8) }
            // Detaching waits for hints in progress.
            (detaches ? successor : driver).detach()
            #expect(try Data(contentsOf: table) == Data("torn".utf8))
        }
    }

    /// The rename stands for a removal without the shim, after which the file system reuses the inode.
    @Test func `eviction spares a local file that has the inode of a volume file`() throws {
        func configure(_ settings: inout DriverConfiguration) {
            settings.cacheBytesMax = 4096
            settings.localNames = ["temporary*"]
        }
        try withFiles(configure: configure) { _, root, ringPath in
            let content = Data(repeating: 1, count: 1 << 20)
            try #require(rename(root + "/inner", root + "/temporary1") == 0)
            let (local, cached) = (URL(filePath: root + "/temporary1/first"), URL(filePath: root + "/second"))
            for url in [local, cached] { try FileHandle(forWritingTo: url).write(contentsOf: content) }
            let ring = try EngineRing(mapping: ringPath)
            defer { ring.unmap() }
            ring.count(written: 2 * content.count)
            // The sweep takes the files in the order of their creation.
            try until { try Data(contentsOf: cached) == Data(count: content.count) }
            #expect(try Data(contentsOf: local).allSatisfy { $0 == 1 })
        }
    }

    /// - Parameter mode: of the holds' directory. With 0o400 it can be listed, but its files cannot be examined.
    @Test(.enabled(if: geteuid() == 0), arguments: [(false, 0o700), (true, 0o700), (true, 0), (true, 0o400)])
    func `an old log is evicted only if it is known that nothing holds it`(isHeld: Bool, mode: mode_t) throws {
        func configure(_ settings: inout DriverConfiguration) {
            (settings.cacheBytesMax, settings.logs, settings.logHolds) = (4096, ["log?"], ["holds/*"])
        }
        try VolumeCreationTests().withDriver(owner: 65534, configureDriver: configure) { driver, _ in
            #expect(try driver.createVolume())
            var first = try EngineRing(mapping: driver.attach { _ in }.ringPath)
            defer { first.unmap() }
            first.enter(Int(BX_OP_MKDIR), offset: 0o700, body: Array("holds".utf8))
            let paths = ["log1", "log2", "log3", "table"] + (isHeld ? ["holds/one"] : [])
            for (id, path) in zip(UInt64(1)..., paths) { first.create(path, as: id, "x") }
            try until { first.isDrained }
            let attachment = try driver.reattachAfterEngineExit(keepingCache: false)
            try #require(chmod(attachment.root + "/holds", mode) == 0)
            let content = Data(repeating: 1, count: 1 << 20)
            let (log, table) = (URL(filePath: attachment.root + "/log1"), URL(filePath: attachment.root + "/table"))
            for url in [log, table] { try FileHandle(forWritingTo: url).write(contentsOf: content) }
            let ring = try EngineRing(mapping: attachment.ringPath)
            defer { ring.unmap() }
            ring.count(written: 2 * content.count)
            try until { try Data(contentsOf: table) == Data(count: content.count) }
            // A sweep takes the files in the order of their creation, but may have passed the log before it was written.
            if !isHeld { try until { try Data(contentsOf: log) == Data(count: content.count) } }
            #expect(try Data(contentsOf: log).allSatisfy { $0 == (isHeld ? 1 : 0) })
        }
    }

    @Test func `an unreadable block fails the driver`() throws {
        try withFiles { driver, _, ringPath in
            let ring = try EngineRing(mapping: ringPath)
            defer { ring.unmap() }
            ring.reportUnreadableBlock()
            try until { driver.status().state == .failed }
        }
    }

    /// The engine may exit on the error before the driver has noticed it.
    @Test func `a cache with an unreadable block is not reused`() throws {
        try withFiles { driver, root, ringPath in
            let ring = try EngineRing(mapping: ringPath)
            defer { ring.unmap() }
            ring.reportUnreadableBlock()
            driver.detach()
            #expect(!FileManager.default.fileExists(atPath: root + "/../cache.json"))
        }
    }

    @Test func `a cache that cannot be scanned after its engine exits is rebuilt`() throws {
        try withFiles { driver, root, _ in
            try FileManager.default.removeItem(atPath: root + "/inner")
            _ = try driver.reattachAfterEngineExit()
            #expect(FileManager.default.fileExists(atPath: root + "/inner/first"))
        }
    }

    @Test func `rebuilding a cache empties small files in place and replaces large ones`() throws {
        try withFiles { driver, root, _ in
            let paths = ["inner/first", "second"].map { "\(root)/\($0)" }
            let handles = try paths.map { try FileHandle(forUpdating: URL(fileURLWithPath: $0)) }
            for (handle, bytes) in zip(handles, [4096, 16 << 20]) {
                try handle.write(contentsOf: Data(repeating: 1, count: bytes))
            }
            _ = try driver.reattachAfterEngineExit(keepingCache: false)
            try until { handles.map(Self.links) == [1, 0] }
            #expect(
                try paths.map { try Data(contentsOf: URL(fileURLWithPath: $0)) } == [Data(count: 5), Data(count: 6)])
        }
    }

    @Test func `a cache is rebuilt whatever the engine has left in it`() throws {
        try withFiles { driver, root, _ in
            var place = open(root, O_RDONLY)
            close(openat(place, [~0, 0] as [CChar], O_CREAT | O_WRONLY, 0o600))
            // A link to the cache's parent, below a path that no system call takes.
            let name = String(repeating: "d", count: 200)
            for _ in 0..<100 {
                try #require(mkdirat(place, name, 0o700) == 0)
                close(exchange(&place, with: openat(place, name, O_RDONLY)))
            }
            try #require(symlinkat("\(root)/..", place, "link") == 0)
            close(place)
            #expect(FileManager.default.createFile(atPath: "\(root)/../outside", contents: nil))
            _ = try driver.reattachAfterEngineExit(keepingCache: false)
            #expect(try Directory.names(in: root) == ["inner", "second"])
            #expect(FileManager.default.fileExists(atPath: "\(root)/../outside"))
        }
    }

    @Test func `rebuilding a cache restores hard links`() throws {
        try withFiles { driver, root, ringPath in
            var ring = try EngineRing(mapping: ringPath)
            defer { ring.unmap() }
            for name in ["inner/alias", "third"] {
                ring.enter(Int(BX_OP_LINK), file: 2, body: Array("second\0\(name)\0".utf8))
            }
            try until { ring.isDrained }
            _ = try driver.reattachAfterEngineExit(keepingCache: false)
            let urls = ["inner/alias", "inner/first", "second", "third"].map { URL(fileURLWithPath: "\(root)/\($0)") }
            let handles = try urls.map(FileHandle.init(forReadingFrom:))
            #expect(handles.map(Self.links) == [3, 1, 3, 3])
        }
    }

    @Test func `at most 128 small files are emptied in place, and the trash is removed`() throws {
        try VolumeCreationTests().withDriver { driver, _ in
            #expect(try driver.createVolume())
            let attachment = try driver.attach { _ in }
            var ring = try EngineRing(mapping: attachment.ringPath)
            defer { ring.unmap() }
            let urls = (1...200).map { URL(fileURLWithPath: "\(attachment.root)/\($0)") }
            for (id, url) in zip(UInt64(1)..., urls) {
                ring.create(url.lastPathComponent, as: id, "new")
                try Data(repeating: 1, count: 4096).write(to: url)
            }
            try until { ring.isDrained }
            let handles = try urls.map(FileHandle.init(forReadingFrom:))
            _ = try driver.reattachAfterEngineExit(keepingCache: false)
            try until { try Directory.names(in: attachment.root).count == urls.count }
            #expect(handles.count { Self.links($0) == 1 } == 128)
            #expect(try urls.allSatisfy { try Data(contentsOf: $0) == Data(count: 3) })
        }
    }

    private static func links(_ file: FileHandle) -> Int {
        var info = stat()
        return fstat(file.fileDescriptor, &info) == 0 ? Int(info.st_nlink) : -1
    }

    @Test(.enabled(if: geteuid() == 0))
    func `a read hint cannot write to a path that the engine's account cannot access`() throws {
        try withFiles(owner: 65534) { driver, root, ringPath in
            let (files, closed) = (FileManager.default, driver.configuration.directory + "/closed")
            try files.createDirectory(
                atPath: closed, withIntermediateDirectories: false, attributes: [.posixPermissions: 0o700])
            try files.moveItem(atPath: root + "/inner", toPath: closed + "/inner")
            try files.createSymbolicLink(atPath: root + "/inner", withDestinationPath: closed + "/inner")
            let ring = try EngineRing(mapping: ringPath)
            defer { ring.unmap() }
            for file in UInt64(1)...2 { ring.hint(at: file) }
            try until { files.contents(atPath: root + "/second") == Data("second".utf8) }
            // Detaching waits for hints in progress.
            driver.detach()
            #expect(files.contents(atPath: closed + "/inner/first") == Data(count: 5))
        }
    }

    @Test func `a file is still read ahead after it is renamed`() throws {
        try withFiles { _, root, ringPath in
            let ring = try EngineRing(mapping: ringPath)
            defer { ring.unmap() }
            // The first hint makes the driver note all paths.
            ring.hint(at: 2)
            try until { FileManager.default.contents(atPath: root + "/second") == Data("second".utf8) }
            try #require(rename(root + "/inner/first", root + "/moved") == 0)
            try until {
                // A hint is dropped if the files were listed a moment ago.
                ring.hint(at: 1)
                return FileManager.default.contents(atPath: root + "/moved") == Data("first".utf8)
            }
        }
    }

    /// Runs `body` with a cold cache of `inner/first` and `second`, each of which contains its own name.
    private func withFiles(
        owner: Int32? = nil, configure: (inout DriverConfiguration) -> Void = { _ in },
        _ body: (VolumeDriver, _ root: String, _ ring: String) throws -> Void
    ) throws {
        try VolumeCreationTests().withDriver(owner: owner, configureDriver: configure) { driver, _ in
            #expect(try driver.createVolume())
            var ring = try EngineRing(mapping: driver.attach { _ in }.ringPath)
            defer { ring.unmap() }
            ring.enter(Int(BX_OP_MKDIR), offset: 0o700, body: Array("inner".utf8))
            ring.create("inner/first", as: 1, "first")
            ring.create("second", as: 2, "second")
            try until { ring.isDrained }
            let attachment = try driver.reattachAfterEngineExit(keepingCache: false)
            try body(driver, attachment.root, attachment.ringPath)
        }
    }

    @Test func `a driver that was abandoned before its attach claims no epoch`() throws {
        let key = SymmetricKey(size: .bits256)
        try VolumeCreationTests().withDriver(dataKey: key) { driver, host in
            #expect(try driver.createVolume())
            _ = try driver.attach { _ in }
            let late = try rival(of: driver, host, key)
            defer { late.detach() }
            late.abandon()
            #expect(throws: DriverError.self) { try late.attach { _ in } }
            _ = try driver.reattachAfterEngineExit(keepingCache: false)
            #expect(!driver.isFenced)
        }
    }

    @Test func `a writer that rebuilds its cache does not take the volume from its successor`() throws {
        let key = SymmetricKey(size: .bits256)
        try VolumeCreationTests().withDriver(dataKey: key) { driver, host in
            #expect(try driver.createVolume())
            _ = try driver.attach { _ in }
            let successor = try rival(of: driver, host, key)
            defer { successor.detach() }
            _ = try successor.attach { _ in }
            #expect(throws: DriverError.self) { try driver.reattachAfterEngineExit(keepingCache: false) }
            #expect(driver.isFenced && !successor.isFenced)
        }
    }

    /// Another writer of the same volume, not attached yet.
    private func rival(of driver: VolumeDriver, _ host: StorageHost, _ key: SymmetricKey) throws -> VolumeDriver {
        let configuration = DriverConfiguration(
            volume: driver.configuration.volume, directory: "\(driver.configuration.directory)/next",
            mode: .writer)
        return try VolumeDriver(
            configuration, storage: .inProcess(host), keys: FixedVolumeKey(key), logger: Logger(label: "test"))
    }

    @Test func `a FIFO in place of a cached file is not kept`() throws {
        try withFiles { driver, root, _ in
            try #require(unlink(root + "/second") == 0 && mkfifo(root + "/second", 0o600) == 0)
            _ = try driver.reattachAfterEngineExit()
            let type = try FileManager.default.attributesOfItem(atPath: root + "/second")[.type]
            #expect(type as? FileAttributeType == .typeRegular)
        }
    }
}
