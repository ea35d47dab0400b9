// SPDX-License-Identifier: Apache-2.0

import Backup
import CBorealis
import Crypto
import Foundation
import Keyring
import ObjectStore
import StorageNode
import Testing
import VolumeDriver
import VolumeModel

/// A directory store that can inject failures and other events during a backup.
private final class EventfulStore: ObjectStore, @unchecked Sendable {  // Used by one thread.
    private let inner: DirectoryStore
    /// Runs once, in place of the next file upload.
    var onNextFile: (() throws -> Void)?
    /// The name of that upload.
    private(set) var refused: String?
    /// Runs once, before the next manifest is read.
    var onNextManifest: (() throws -> Void)?
    /// Runs once, before the next manifest is removed.
    var onNextRemoval: (() throws -> Void)?
    /// The operations left before the store becomes unreachable.
    var removalsLeft = Int.max
    var filesLeft = Int.max
    /// How many more lists of restore points come back empty, and how many more of them are said to be missing.
    var (emptyLists, deniedPoints) = (0, 0)
    /// How many files it was given.
    private(set) var files = 0
    /// How many names it has listed, and how many small objects it has returned.
    var (listed, read) = (0, 0)

    init(_ path: String) { inner = DirectoryStore(path) }

    var address: String { inner.address }
    func put(_ name: String, _ content: Data) throws { try inner.put(name, content) }
    func get(_ name: String, file path: String) throws { try inner.get(name, file: path) }

    func objects(_ prefix: String, after start: String) throws -> [ListedObject] {
        if prefix.hasSuffix("/points/"), emptyLists > 0 {
            emptyLists -= 1
            return []
        }
        let found = try inner.objects(prefix, after: start)
        listed += found.count
        return found
    }

    func get(_ name: String) throws -> Data? {
        if name.contains("manifest-") { try onNextManifest.take()?() }
        if name.contains("/points/"), deniedPoints > 0 {
            deniedPoints -= 1
            return nil
        }
        read += 1
        return try inner.get(name)
    }

    func remove(_ name: String) throws {
        guard removalsLeft > 0 else { throw ObjectStoreError("the store is out of reach", remedy: "none") }
        removalsLeft -= 1
        if name.contains("manifest-") { try onNextRemoval.take()?() }
        try inner.remove(name)
    }

    func put(_ name: String, file path: String) throws {
        if let event = onNextFile {
            onNextFile = nil
            refused = name
            return try event()
        }
        guard filesLeft > 0 else { throw ObjectStoreError("the store is out of reach", remedy: "none") }
        filesLeft -= 1
        files += 1
        try inner.put(name, file: path)
    }
}

/// A volume that is written to, backed up from its storage nodes, and restored into a directory.
@Suite struct VolumeBackupTests {
    private static let volume = VolumeID(1)

    private struct Fixture {
        let scratch: String
        let store: EventfulStore
        let catalog: BackupCatalog
        let keyring: LocalKeyring
        let key: BackupKey
        let backup: VolumeBackup
        let reader: VolumeReader
        let driver: VolumeDriver
        var note: ClusterNote

        /// The backup task of another process, which knows nothing of earlier backups.
        func newBackup(to other: BackupCatalog? = nil) -> VolumeBackup {
            VolumeBackup(volume, key: key, to: other ?? catalog, staging: "\(scratch)/staged", historyBytes: 1 << 30)
        }

        /// The objects that verification finds damaged.
        func damage() throws -> [String] {
            var points = try catalog.points(of: volume)
            var verifier = BackupVerifier(volume, key: key, in: catalog, staging: scratch)
            return try verifier.damage(in: &points) { _ in }.map(\.damage.object)
        }

        func take(checkingIdleGroups: Bool = false) throws -> RestorePoint {
            let end = LSN(driver.status().end)
            return try #require(try backup.take(reader, atLeast: end, checkingIdleGroups: checkingIdleGroups).last)
        }

        /// What a restored directory holds: the text of each file, and where links lead.
        func restore(_ point: RestorePoint, time: UInt64? = nil, newerStore: String? = nil) throws -> [String: String] {
            var order = RestoreSource(
                store: catalog.store.address, volume: "\(volume)", point: point.lsn, time: time, note: note)
            order.newerStore = newerStore
            let root = "\(scratch)/restored-\(UUID())"
            try FileManager.default.createDirectory(atPath: root, withIntermediateDirectories: true)
            try VolumeRestore(order, keys: keyring, environment: [:], staging: "\(scratch)/layers")
                .run(into: root, owner: (-1, -1)) { _ in }
            var found: [String: String] = [:]
            for name in try FileManager.default.subpathsOfDirectory(atPath: root) {
                let path = "\(root)/\(name)"
                found[name] =
                    (try? FileManager.default.destinationOfSymbolicLink(atPath: path)).map { "-> \($0)" }
                    ?? FileManager.default.contents(atPath: path).map { String(decoding: $0, as: UTF8.self) } ?? "/"
            }
            return found
        }
    }

    private func run(
        historyBytes: UInt64 = 1 << 30, configure: (inout StorageHostConfiguration) -> Void = { _ in },
        _ body: (Fixture, inout EngineRing) throws -> Void
    ) throws {
        let scratch = FileManager.default.temporaryDirectory.path + "/backup-\(UUID())"
        defer { try? FileManager.default.removeItem(atPath: scratch) }
        let key = SymmetricKey(size: .bits256)
        try VolumeCreationTests().withDriver(groupBytes: 1 << 20, dataKey: key, configure: configure) { driver, host in
            try FileManager.default.createDirectory(atPath: scratch, withIntermediateDirectories: true)
            let keyring = try LocalKeyring(path: "\(scratch)/keyring", create: true)
            let wrapped = try keyring.wrap(key, context: VolumeKeys.context(Self.volume))
            let store = EventfulStore("\(scratch)/store")
            let catalog = BackupCatalog(store)
            #expect(try driver.createVolume())
            var ring = try EngineRing(mapping: driver.attach { _ in }.ringPath)
            defer { ring.unmap() }
            let reader = try VolumeReader(volume: Self.volume, access: .inProcess(host))
            defer { reader.close() }
            let backupKey = BackupKey(key, requiresSignatures: true)
            var fixture = Fixture(
                scratch: scratch, store: store, catalog: catalog, keyring: keyring, key: backupKey,
                backup: VolumeBackup(
                    Self.volume, key: backupKey, to: catalog, staging: "\(scratch)/staging", historyBytes: historyBytes),
                reader: reader, driver: driver,
                note: ClusterNote(
                    region: "r", cluster: "c", engine: "postgres", port: 1, superuser: "s", password: wrapped,
                    dataKey: wrapped, chunkBytes: driver.configuration.chunkBytes, settings: [:]))
            fixture.note.isSigned = true
            try body(fixture, &ring)
        }
    }

    /// Waits until everything in the ring is durable.
    private static func settle(_ fixture: Fixture, _ ring: EngineRing) throws {
        func isSettled() -> Bool {
            let isDrained = ring.isDrained
            let status = fixture.driver.status()
            return isDrained && status.vdl == status.end
        }
        try until(state: { "\(fixture.driver.status())" }, isSettled)
    }

    @Test func `each restore point gives the files as they were`() throws {
        try run { fixture, ring in
            ring.enter(Int(BX_OP_MKDIR), offset: 0o700, body: Array("d\0".utf8))
            ring.enter(Int(BX_OP_CREATE), file: 1, offset: 0o600, body: Array("d/a\0".utf8))
            ring.enter(Int(BX_OP_SIZE), file: 1, offset: 3)
            ring.write("one", to: 1)
            try Self.settle(fixture, ring)
            let first = try fixture.take()

            ring.write("two", to: 1)
            ring.enter(Int(BX_OP_LINK), file: 1, body: Array("d/a\0d/b\0".utf8))
            ring.enter(Int(BX_OP_SYMLINK), body: Array("a\0d/c\0".utf8))
            try Self.settle(fixture, ring)
            let second = try fixture.take()

            #expect(try fixture.restore(first) == ["d": "/", "d/a": "one"])
            #expect(try fixture.restore(second) == ["d": "/", "d/a": "two", "d/b": "two", "d/c": "-> a"])
            // Nothing has happened since.
            #expect(try fixture.take().lsn == second.lsn)
            #expect(try fixture.catalog.points(of: Self.volume).map(\.lsn) == [first.lsn, second.lsn])
        }
    }

    @Test func `expired restore points are removed, and later backups do not depend on them`() throws {
        try run { fixture, ring in
            ring.enter(Int(BX_OP_CREATE), file: 1, offset: 0o600, body: Array("a\0".utf8))
            ring.enter(Int(BX_OP_SIZE), file: 1, offset: 1)
            var points: [RestorePoint] = []
            for text in "abcdefghijkl".map(String.init) {
                ring.write(text, to: 1)
                try Self.settle(fixture, ring)
                points.append(try fixture.take())
            }
            let left = try fixture.backup.expire { RestorePoint.needed($0, since: .max).union([points[0].lsn]) }
            #expect(left.points.map(\.lsn) == [points[0].lsn, points[11].lsn])
            #expect(left.lost == [])
            #expect(try fixture.restore(points[0]) == ["a": "a"])
            #expect(throws: ObjectStoreError.self) { try fixture.restore(points[1]) }

            ring.write("m", to: 1)
            try Self.settle(fixture, ring)
            #expect(try fixture.restore(fixture.take()) == ["a": "m"])
            #expect(try fixture.restore(points[11]) == ["a": "l"])
            try fixture.catalog.expire(Self.volume) { _ in [] }
            #expect(try fixture.catalog.store.list("") == [])
        }
    }

    @Test func `a backup can run while expiry reads old manifests, and keeps its objects`() throws {
        try run { fixture, ring in
            ring.enter(Int(BX_OP_CREATE), file: 1, offset: 0o600, body: Array("a\0".utf8))
            ring.enter(Int(BX_OP_SIZE), file: 1, offset: 1)
            for text in ["1", "2", "3", "4"] {
                ring.write(text, to: 1)
                try Self.settle(fixture, ring)
                if text != "4" { _ = try fixture.take() }
            }
            fixture.store.onNextManifest = { _ = try fixture.take() }
            let left = try fixture.backup.expire { Set($0.dropFirst().map(\.lsn)) }
            #expect(left.lost == [])
            #expect(try left.points.map { try fixture.restore($0)["a"] } == ["2", "3", "4"])
        }
    }

    /// Takes a restore point of each text.
    private static func take(_ texts: [String], _ fixture: Fixture, _ ring: inout EngineRing) throws -> [RestorePoint] {
        ring.create("a", as: 1, "0")
        return try texts.map { text in
            ring.write(text, to: 1)
            try settle(fixture, ring)
            return try fixture.take()
        }
    }

    @Test(arguments: [false, true], [false, true])
    func `one wrong answer of the store costs no restore point`(isList: Bool, isBackedUp: Bool) throws {
        try run { fixture, ring in
            let points = try Self.take(["1", "2"], fixture, &ring)
            if isList { fixture.store.emptyLists = 1 } else { fixture.store.deniedPoints = 1 }
            func all(_ found: [RestorePoint]) -> Set<UInt64> { Set(found.map(\.lsn)) }
            _ =
                try? isBackedUp
                ? fixture.newBackup().expire(keeping: all) : fixture.catalog.expire(Self.volume, keeping: all)
            #expect(fixture.store.emptyLists + fixture.store.deniedPoints == 0)
            #expect(try points.map { try fixture.restore($0)["a"] } == ["1", "2"])
        }
    }

    @Test func `known restore points survive a store that keeps leaving them out of its list`() throws {
        try run { fixture, ring in
            let points = try Self.take(["1", "2"], fixture, &ring)
            fixture.store.emptyLists = .max
            #expect(try fixture.backup.expire { Set($0.map(\.lsn)) }.points == points)
            #expect(try fixture.catalog.expire(Self.volume, expecting: points) { Set($0.map(\.lsn)) }.points == points)
            #expect(try points.map { try fixture.restore($0)["a"] } == ["1", "2"])
        }
    }

    @Test func `an upload of the previous process that arrives late damages no later backup`() throws {
        try run { fixture, ring in
            try fixture.catalog.save(fixture.note, of: Self.volume)
            _ = try Self.take(["1"], fixture, &ring)
            ring.write("2", to: 1)
            try Self.settle(fixture, ring)
            fixture.store.filesLeft = 0
            fixture.store.onNextFile = { throw ObjectStoreError("no answer", remedy: "none") }
            #expect(throws: ObjectStoreError.self) { try fixture.take() }
            fixture.store.filesLeft = .max
            let end = LSN(fixture.driver.status().end)
            let later = try #require(try fixture.newBackup().take(fixture.reader, atLeast: end).last)
            try fixture.store.put(#require(fixture.store.refused), Data("late".utf8))
            #expect(try fixture.restore(later) == ["a": "2"])
        }
    }

    @Test func `a backup can run while expiry removes old objects`() throws {
        try run { fixture, ring in
            _ = try Self.take(["1", "2", "3"], fixture, &ring)
            ring.write("4", to: 1)
            try Self.settle(fixture, ring)
            var later: RestorePoint?
            fixture.store.onNextRemoval = { later = try fixture.take() }
            #expect(try fixture.backup.expire { Set($0.suffix(1).map(\.lsn)) }.lost == [])
            #expect(try fixture.restore(#require(later)) == ["a": "4"])
            #expect(try fixture.store.list("\(Self.volume)/g0/manifest-").count == 2)
        }
    }

    @Test func `many restore points expire in turns, and a failure does not make a backup read them all`() throws {
        try run { fixture, ring in
            // Leaves room for many LSNs before the real points.
            ring.create("b", as: 2, String(repeating: "b", count: 200))
            let newest = try #require(try Self.take(["x", "y"], fixture, &ring).last)
            for number in 1...138 as ClosedRange<UInt64> {
                var older = newest
                older.lsn = number
                try fixture.catalog.authenticated(by: fixture.key).save(older, of: Self.volume)
            }
            fixture.store.removalsLeft = 1
            #expect(throws: ObjectStoreError.self) { try fixture.backup.expire { _ in [newest.lsn] } }
            (fixture.store.removalsLeft, fixture.store.read) = (.max, 0)
            _ = try fixture.take()
            #expect(fixture.store.read < 20)
            var turns: [Int] = []
            let left = try fixture.backup.expire { points in
                turns.append(points.count)
                return [newest.lsn]
            }
            #expect(turns == [139, 11])
            #expect(try left.points.map { try fixture.restore($0)["a"] } == ["y"])
        }
    }

    @Test func `expiry spares the uploads of a region that has claimed the volume meanwhile`() throws {
        try run { fixture, ring in
            _ = try Self.take(["1", "2"], fixture, &ring)
            let upload = "\(Self.volume)/g0/layer-00000100"
            fixture.store.onNextManifest = {
                var note = fixture.note
                note.region = "successor"
                try fixture.catalog.save(note, of: Self.volume)
                try fixture.store.put(upload, Data())
            }
            #expect(throws: ObjectStoreError.self) { try fixture.backup.expire { Set($0.map(\.lsn)) } }
            #expect(try fixture.store.get(upload) != nil)
        }
    }

    @Test func `a backup stops uploading once another region has claimed the volume`() throws {
        try run { fixture, ring in
            _ = try Self.take(["1"], fixture, &ring)
            ring.write("2", to: 1)
            try Self.settle(fixture, ring)
            let before = try fixture.store.list("\(Self.volume)/")
            // The backup reads the previous manifest after it has claimed the volume.
            fixture.store.onNextManifest = {
                var note = fixture.note
                note.region = "successor"
                try fixture.catalog.save(note, of: Self.volume)
            }
            #expect(throws: ObjectStoreError.self) { try fixture.take() }
            #expect(try fixture.store.list("\(Self.volume)/") == before)
        }
    }

    @Test func `a backup does not list the layers that only old restore points use`() throws {
        try run { fixture, ring in
            _ = try Self.take(["1"], fixture, &ring)
            // The newest backup has layers below and above these.
            let old = (0x1000..<0x1200).map { "\(Self.volume)/g0/layer-0000\(String($0, radix: 16))" }
            for name in old + ["\(Self.volume)/g0/layer-00002000"] {
                try Data().write(to: URL(fileURLWithPath: "\(fixture.store.address)/\(name)"))
            }
            for text in ["2", "3"] {
                ring.write(text, to: 1)
                try Self.settle(fixture, ring)
                fixture.store.listed = 0
                #expect(try fixture.restore(fixture.take()) == ["a": text])
            }
            #expect(fixture.store.listed < old.count)
            #expect(try fixture.backup.expire { Set($0.map(\.lsn)) }.lost == [])
        }
    }

    @Test func `of the known restore points, only the last is read again`() throws {
        try run { fixture, ring in
            let known = try Self.take(["1", "2", "3"], fixture, &ring)
            let redated = try fixture.take()
            fixture.store.read = 0
            #expect(try fixture.catalog.points(of: Self.volume, known: known) == known.dropLast() + [redated])
            #expect(fixture.store.read == 1)
        }
    }

    @Test func `expiry keeps the chosen points of a volume that is no longer backed up`() throws {
        try run { fixture, ring in
            ring.enter(Int(BX_OP_CREATE), file: 1, offset: 0o600, body: Array("a\0".utf8))
            ring.enter(Int(BX_OP_SIZE), file: 1, offset: 1)
            var points: [RestorePoint] = []
            for text in ["1", "2"] {
                ring.write(text, to: 1)
                try Self.settle(fixture, ring)
                points.append(try fixture.take())
            }
            let last = points.removeLast()
            try fixture.catalog.expire(Self.volume) { _ in [points[0].lsn] }
            #expect(try fixture.catalog.points(of: Self.volume) == points)
            #expect(try fixture.restore(points[0]) == ["a": "1"])
            #expect(throws: ObjectStoreError.self) { try fixture.restore(last) }
        }
    }

    @Test func `a removal that was interrupted anywhere is completed by the next one`() throws {
        try run { fixture, ring in
            ring.enter(Int(BX_OP_CREATE), file: 1, offset: 0o600, body: Array("a\0".utf8))
            try Self.settle(fixture, ring)
            for removals in 0... {
                try fixture.catalog.save(fixture.note, of: Self.volume)
                _ = try fixture.take()
                fixture.store.removalsLeft = removals
                let isComplete = (try? fixture.catalog.expire(Self.volume) { _ in [] }) != nil
                fixture.store.removalsLeft = .max
                if isComplete { break }
                #expect(try fixture.catalog.volumes() == [Self.volume])
                try fixture.catalog.expire(Self.volume) { _ in [] }
                #expect(try fixture.catalog.store.list("") == [])
            }
        }
    }

    @Test func `a backup resumes from a failed one, even after an expiry in between`() throws {
        try run { fixture, ring in
            // So that there are several layers.
            let other = fixture.newBackup(to: BackupCatalog(DirectoryStore("\(fixture.scratch)/other")))
            ring.enter(Int(BX_OP_CREATE), file: 1, offset: 0o600, body: Array("a\0".utf8))
            ring.enter(Int(BX_OP_SIZE), file: 1, offset: 1)
            for text in ["1", "2", "3"] {
                ring.write(text, to: 1)
                try Self.settle(fixture, ring)
                _ = try other.take(fixture.reader, atLeast: LSN(fixture.driver.status().end))
            }
            fixture.store.filesLeft = 1
            #expect(throws: ObjectStoreError.self) { try fixture.take() }
            #expect(try fixture.backup.expire { Set($0.map(\.lsn)) }.points == [])
            fixture.store.filesLeft = .max
            #expect(try fixture.restore(fixture.take()) == ["a": "3"])
            let layers = try fixture.catalog.store.list("\(Self.volume)/").filter { $0.contains("/layer-") }
            #expect(layers.count > 1 && fixture.store.files == layers.count)
        }
    }

    @Test func `a backup fails if a copy of the region claims the volume, and the next starts over`() throws {
        try run { fixture, ring in
            ring.enter(Int(BX_OP_CREATE), file: 1, offset: 0o600, body: Array("a\0".utf8))
            try Self.settle(fixture, ring)
            fixture.store.onNextFile = {
                var note = fixture.note
                note.region = "copy"
                try fixture.catalog.save(note, of: Self.volume)
            }
            #expect(throws: ObjectStoreError.self) { try fixture.take() }
            #expect(try fixture.catalog.points(of: Self.volume) == [])
            #expect(try fixture.restore(fixture.take()) == ["a": ""])
        }
    }

    @Test func `an emptied or replaced store gets a full backup`() throws {
        try run { fixture, ring in
            ring.enter(Int(BX_OP_CREATE), file: 1, offset: 0o600, body: Array("a\0".utf8))
            ring.enter(Int(BX_OP_SIZE), file: 1, offset: 2)
            ring.write("1", to: 1)
            try Self.settle(fixture, ring)
            _ = try fixture.take()
            try FileManager.default.removeItem(atPath: fixture.store.address)
            ring.write("2", to: 1, at: 1)
            try Self.settle(fixture, ring)
            #expect(try fixture.restore(fixture.take()) == ["a": "12"])
        }
    }

    enum Loss: CaseIterable { case layer, manifest, manifestContent }

    @Test(arguments: Loss.allCases, [false, true])
    func `a lost object is reported, and the next backup does not depend on it`(loss: Loss, isIdle: Bool) throws {
        try run { fixture, ring in
            ring.enter(Int(BX_OP_CREATE), file: 1, offset: 0o600, body: Array("a\0".utf8))
            ring.enter(Int(BX_OP_SIZE), file: 1, offset: 3)
            func write(_ text: String, at offset: UInt64) throws {
                ring.write(text, to: 1, at: offset)
                try Self.settle(fixture, ring)
            }
            try write("1--", at: 0)
            let first = try fixture.take()
            try write("2", at: 1)
            let second = try fixture.take()
            let store = fixture.store
            let name = try #require(try store.list("\(Self.volume)/g0/\(loss == .layer ? "layer" : "manifest")").last)
            let content = try #require(try store.get(name))
            if loss == .manifestContent { try store.put(name, content.dropLast()) } else { try store.remove(name) }
            #expect(try fixture.backup.expire { Set($0.map(\.lsn)) }.lost == [name])

            if !isIdle { try write("3", at: 2) }
            #expect(try fixture.restore(fixture.take(checkingIdleGroups: isIdle)) == ["a": isIdle ? "12-" : "123"])
            #expect(try fixture.restore(first) == ["a": "1--"])
            // Neither the cleanup nor the backup has touched what the damaged restore point needs.
            try store.put(name, content)
            #expect(try fixture.restore(second) == ["a": "12-"])
            #expect(try fixture.backup.expire { Set($0.map(\.lsn)) }.lost == [])
        }
    }

    /// backup: | begins | the line breaks ......................... | begins again with what there is by now |
    /// volume: |        | more is written than nodes retain, and merged |
    @Test func `a backup captures the state at its start, however long it takes`() throws {
        func configure(_ settings: inout StorageHostConfiguration) {
            settings.layerBytes = 1
            settings.historyBytes = 0
            settings.startsWithoutPins = true
        }
        try run(configure: configure) { fixture, ring in
            ring.enter(Int(BX_OP_CREATE), file: 1, offset: 0o600, body: Array("a\0".utf8))
            ring.enter(Int(BX_OP_SIZE), file: 1, offset: 3)
            ring.write("old", to: 1)
            try Self.settle(fixture, ring)
            var engine = ring
            fixture.store.onNextFile = {
                var ends: [LSN] = []
                for number in 100..<140 {
                    engine.write("\(number)", to: 1)
                    try Self.settle(fixture, engine)
                    ends.append(LSN(fixture.driver.status().end))
                }
                func isMerged() -> Bool {
                    let digests = try? fixture.reader.digests(
                        group: .namespace, node: fixture.reader.nodes[0], file: FileID(1), first: 0, count: 1,
                        at: ends[0], complete: .zero)
                    return digests == nil
                }
                try until(state: { "\(fixture.driver.status())" }, isMerged)
                throw ObjectStoreError("the line breaks", remedy: "none")
            }
            #expect(try fixture.restore(fixture.take()) == ["a": "old"])
        }
    }

    /// group 1: | a table | dropped | at rest ............ |
    /// group 0: |                   | goes on | ... | ... |
    /// - Parameter isPinned: a mount needs the data until it is in an image, and in a backup of that image
    @Test(arguments: [false, true])
    func `data dropped in an idle group disappears from storage and later restore points`(isPinned: Bool) throws {
        let history: UInt64 = 4096
        func configure(_ settings: inout StorageHostConfiguration) {
            (settings.layerBytes, settings.historyBytes) = (1, history)
            (settings.startsWithoutPins, settings.roundTicks) = (true, 3)
        }
        try run(historyBytes: history, configure: configure) { fixture, ring in
            func make(_ file: UInt64, size: UInt64) throws {
                ring.enter(Int(BX_OP_CREATE), file: file, offset: 0o600, body: Array("\(file)\0".utf8))
                ring.enter(Int(BX_OP_SIZE), file: file, offset: size)
                try Self.settle(fixture, ring)
            }
            try make(1, size: 1 << 20)
            var table: UInt64 = 1
            // New files go to the second group once it is open.
            try until {
                table += 1
                try make(table, size: 128 << 10)
                let end = LSN(fixture.driver.status().vdl)
                let names = try fixture.reader.namespace(at: end, from: fixture.reader.nodes, complete: end)
                return names.group(of: FileID(table), chunk: 0) == GroupID(1)
            }
            ring.write((0..<3000).map { _ in UUID().uuidString }.joined(), to: table)
            try Self.settle(fixture, ring)
            let held = LSN(fixture.driver.status().vdl)
            ring.enter(Int(BX_OP_UNLINK), file: table, body: Array("\(table)\0".utf8))
            try Self.settle(fixture, ring)
            func backedUp() throws -> RestorePoint.Group {
                ring.write((0..<6).map { _ in UUID().uuidString }.joined(), to: 1)
                try Self.settle(fixture, ring)
                return try #require(try fixture.take().groups.first { $0.group == 1 })
            }
            try fixture.reader.holding(held) {
                if isPinned { try until(within: .seconds(120)) { try backedUp().from > held.value } }
                #expect(try backedUp().bytes > 50_000)
            }
            try until(within: .seconds(120)) { try backedUp().bytes < 1000 }
            let files = try fixture.restore(fixture.take())
            #expect(files["1"] != nil && files["\(table)"] == nil)
        }
    }

    /// As when all disks of a region but the object store are restored from a backup of their own.
    @Test func `a backup is refused if the volume is older than its newest restore point`() throws {
        try run { fixture, ring in
            ring.enter(Int(BX_OP_CREATE), file: 1, offset: 0o600, body: Array("a\0".utf8))
            try Self.settle(fixture, ring)
            var later = try fixture.take()
            later.lsn += 1 << 20
            try fixture.catalog.authenticated(by: fixture.key).save(later, of: Self.volume)
            let error = #expect(throws: ObjectStoreError.self) { try fixture.newBackup().take(fixture.reader) }
            #expect(error?.isDamage == false)
        }
    }

    @Test(arguments: [false, true])
    func `a backup is refused if the volume has another history than its newest restore point`(differs: Bool) throws {
        try run { fixture, ring in
            ring.create("a", as: 1, "1")
            try Self.settle(fixture, ring)
            var point = try fixture.take()
            point.witness?.time += differs ? 1 : 0
            try fixture.catalog.authenticated(by: fixture.key).save(point, of: Self.volume)
            #expect(((try? fixture.newBackup().take(fixture.reader)) == nil) == differs)
        }
    }

    @Test func `a lost restore point is reported, and is usable once it is put back`() throws {
        try run { fixture, ring in
            ring.create("a", as: 1, "1")
            try Self.settle(fixture, ring)
            let first = try fixture.take()
            ring.write("2", to: 1)
            try Self.settle(fixture, ring)
            let second = try fixture.take()
            let name = try #require(try fixture.store.list("\(Self.volume)/points/").first)
            let document = try #require(try fixture.store.get(name))
            try fixture.store.remove(name)
            #expect(try fixture.backup.expire { _ in [first.lsn, second.lsn] }.lost == [name])
            #expect(try fixture.catalog.expire(Self.volume) { _ in [first.lsn] }.lost == [name])
            try fixture.store.put(name, document)
            #expect(try fixture.restore(first) == ["a": "1"])
        }
    }

    @Test(arguments: [1, 2])
    func `a backup overwrites no layer of a newest restore point that is lost`(points: Int) throws {
        try run { fixture, ring in
            func layers() throws -> [String: Data?] {
                let names = try fixture.store.list("\(Self.volume)/g0/layer-")
                return try Dictionary(uniqueKeysWithValues: names.map { ($0, try fixture.store.get($0)) })
            }
            ring.create("a", as: 1, "0")
            let lost = try (1...points).map { number in
                ring.write("\(number)", to: 1)
                try Self.settle(fixture, ring)
                return try fixture.take()
            }[points - 1]
            let before = try layers()
            let name = try #require(try fixture.store.list("\(Self.volume)/points/").max())
            let document = try #require(try fixture.store.get(name))
            try fixture.store.remove(name)
            ring.write("9", to: 1)
            try Self.settle(fixture, ring)
            #expect(try fixture.restore(fixture.take()) == ["a": "9"])
            #expect(try layers().filter { before.keys.contains($0.key) } == before)
            try fixture.store.put(name, document)
            #expect(try fixture.restore(lost) == ["a": "\(points)"])
        }
    }

    @Test func `a restore reads from a newer store once the backups have been moved there`() throws {
        try run { fixture, ring in
            ring.create("a", as: 1, "1")
            try Self.settle(fixture, ring)
            let point = try fixture.take()
            let newer = "\(fixture.scratch)/newer"
            #expect(try fixture.restore(point, newerStore: newer) == ["a": "1"])
            try FileManager.default.moveItem(atPath: fixture.store.address, toPath: newer)
            #expect(try fixture.restore(point, newerStore: newer) == ["a": "1"])
        }
    }

    @Test func `a snapshot does not build on a layer of the wrong size`() throws {
        try run { fixture, ring in
            ring.create("a", as: 1, "1")
            try Self.settle(fixture, ring)
            _ = try fixture.take()
            let name = try #require(try fixture.store.list("\(Self.volume)/g0/layer-").last)
            let content = try #require(try fixture.store.get(name))
            try fixture.store.put(name, content.dropLast())
            #expect(try fixture.restore(fixture.take(checkingIdleGroups: true)) == ["a": "1"])
        }
    }

    @Test func `a document with a changed digit is refused`() throws {
        try run { fixture, ring in
            ring.create("a", as: 1, "1")
            try Self.settle(fixture, ring)
            let point = try fixture.take()
            let name = try #require(try fixture.store.list("\(Self.volume)/points/").first)
            let text = String(decoding: try #require(try fixture.store.get(name)), as: UTF8.self)
            try fixture.store.put(name, Data(text.replacing(#""group":0"#, with: #""group":1"#).utf8))
            #expect(throws: ObjectStoreError.self) { try fixture.catalog.point(point.lsn, of: Self.volume) }
        }
    }

    /// - Parameter isSigned: with a key of the forger's choice
    @Test(arguments: [false, true])
    func `a forged restore point is neither restored nor built on`(isSigned: Bool) throws {
        try run { fixture, ring in
            let points = try Self.take(["1", "2"], fixture, &ring)
            var forged = points[1]
            forged.groups = points[0].groups
            let key = BackupKey(SymmetricKey(size: .bits256), requiresSignatures: true)
            try (isSigned ? fixture.catalog.authenticated(by: key) : fixture.catalog).save(forged, of: Self.volume)
            #expect(#expect(throws: ObjectStoreError.self) { try fixture.restore(forged) }?.isDamage == true)
            #expect(throws: ObjectStoreError.self) { try fixture.newBackup().take(fixture.reader) }
            #expect(try fixture.damage() == fixture.store.list("\(Self.volume)/points/").suffix(1))
            #expect(try fixture.restore(points[0]) == ["a": "1"])
        }
    }

    private static func withoutSignature(_ manifest: Data?) throws -> Data {
        try #require(manifest).drop { $0 != UInt8(ascii: ",") }.dropFirst()
    }

    @Test(arguments: [false, true])
    func `an older manifest does not pass for the newest one`(isSigned: Bool) throws {
        try run { fixture, ring in
            let points = try Self.take(["1", "2"], fixture, &ring)
            let names = try fixture.store.list("\(Self.volume)/g0/manifest-")
            let older = try #require(try fixture.store.get(names[0]))
            try fixture.store.put(names[1], isSigned ? older : Self.withoutSignature(older))
            #expect(#expect(throws: ObjectStoreError.self) { try fixture.restore(points[1]) }?.isDamage == true)
            #expect(try fixture.damage() == [names[1]])
            #expect(try fixture.backup.expire { Set($0.map(\.lsn)) }.lost == [names[1]])
            #expect(try fixture.restore(fixture.take(checkingIdleGroups: true)) == ["a": "2"])
        }
    }

    @Test func `an older version's unsigned backups are restored and built on`() throws {
        try run { fixture, ring in
            let point = try Self.take(["1"], fixture, &ring)[0]
            try fixture.catalog.save(point, of: Self.volume)
            for name in try fixture.store.list("\(Self.volume)/g0/manifest-") {
                try fixture.store.put(name, Self.withoutSignature(fixture.store.get(name)))
            }
            var older = fixture
            older.note.isSigned = nil
            #expect(try older.restore(point) == ["a": "1"])

            let files = fixture.store.files
            let backup = VolumeBackup(
                Self.volume, key: try older.note.backupKey(of: Self.volume, fixture.keyring), to: fixture.catalog,
                staging: "\(fixture.scratch)/staged", historyBytes: 1 << 30)
            let again = try backup.take(fixture.reader, checkingIdleGroups: true)
            #expect(again.map(\.lsn) == [point.lsn] && fixture.store.files == files)
        }
    }

    @Test func `verification follows damage into the successor of a point that has expired`() throws {
        try run { fixture, ring in
            ring.enter(Int(BX_OP_CREATE), file: 1, offset: 0o600, body: Array("a\0".utf8))
            try Self.settle(fixture, ring)
            var points = [try fixture.take()]
            ring.enter(Int(BX_OP_SIZE), file: 1, offset: 1)
            try Self.settle(fixture, ring)
            let newest = try fixture.take()
            _ = try fixture.backup.expire { _ in [newest.lsn] }
            let layer = try #require(try fixture.store.list("\(Self.volume)/g0/layer-").first)
            try fixture.store.put(layer, Data(count: 10))
            var verifier = BackupVerifier(Self.volume, key: fixture.key, in: fixture.catalog, staging: fixture.scratch)
            let found = try verifier.damage(in: &points) { _ in }
            #expect(found.map(\.point) == [newest.lsn] && found.map(\.damage.object) == [layer])
        }
    }
}
