// SPDX-License-Identifier: Apache-2.0

import Crypto
import Foundation
import Keyring
import LayerStore
import LogWire
import Logging
import NIOCore
import SegmentCore
import StorageNode
import StorageWire
import Synchronization
import Testing
import VolumeModel

/// How a host without a network manages its nodes and pins.
@Suite struct StorageHostTests {
    private struct Keys: VolumeKeySource {
        var locked: VolumeID?
        let unlocking = Latch()

        func dataKey(volume: VolumeID) throws -> SymmetricKey {
            guard volume != locked || unlocking.wait(.zero) else {
                throw KeyringError("the key ring is an older one", remedy: "none")
            }
            return SymmetricKey(data: Data(repeating: 7, count: 32))
        }
    }

    private static let volume = VolumeID(1)
    private static let a1 = NodeID("a1")!
    private static let a2 = NodeID("a2")!
    private static let both = [a1, a2]

    /// Runs `body` on a host that has node a1 with an empty segment of group 0.
    private static func withHost(
        collecting: Bool = true, layerBytes: Int = 16 << 20, journalFilesMax: Int = 2,
        onLayerStep: LayerStore.StepHook? = nil, _ body: (StorageHost, _ directory: String) throws -> Void
    ) throws {
        let directory = FileManager.default.temporaryDirectory.path + "/host-\(UUID().uuidString)"
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let host = try open(
            directory, collecting: collecting, layerBytes: layerBytes, journalFilesMax: journalFilesMax,
            onLayerStep: onLayerStep)
        defer { host.stop() }
        make(a1, on: host)
        try body(host, directory)
    }

    /// Starts a host on a directory, which an earlier host may have used.
    private static func open(
        _ directory: String, collecting: Bool = true, layerBytes: Int = 16 << 20, journalFilesMax: Int = 2,
        keys: Keys = Keys(), onLayerStep: LayerStore.StepHook? = nil
    ) throws -> StorageHost {
        var configuration = StorageHostConfiguration(
            directory: directory, nodes: [a1],
            peers: PeerDirectory([PeerAddress(nodes: [a1], host: "127.0.0.1", port: 1)]), listenHost: "127.0.0.1",
            listenPort: 0, security: .plain)
        configuration.journalFileBytes = 1 << 20
        configuration.journalFilesMax = journalFilesMax
        configuration.historyBytes = 0
        configuration.layerBytes = layerBytes
        configuration.onLayerStep = onLayerStep
        configuration.startsWithoutPins = collecting
        let host = try StorageHost(configuration, keys: keys, logger: Logger(label: "test"))
        try host.start()
        return host
    }

    private static func id(_ node: NodeID) -> SegmentID { SegmentID(volume: volume, group: .namespace, node: node) }

    private static func make(
        _ node: NodeID, among members: [NodeID]? = nil, of volume: VolumeID = volume, on host: StorageHost
    ) {
        let members = members ?? [node]
        let tenure = Tenure(
            membership: Membership(epoch: MembershipEpoch(1), sets: [members]),
            groups: [GroupPlacement(group: .namespace, nodes: members)])
        let connection = host.connect { _ in }
        let id = SegmentID(volume: volume, group: .namespace, node: node)
        host.deliver(.install(tenure), to: id, from: .driver(connection), payload: nil, create: true)
        host.disconnect(connection)
    }

    private static func pin(_ lsn: LSN, of node: NodeID = a1, seconds: UInt32, on host: StorageHost) throws {
        _ = try host.answer(.pin(volume: volume, node: node, holder: 5, at: lsn, seconds: seconds))
    }

    @Test func `a mount's pin reaches the compaction and ends with the mount`() throws {
        try Self.withHost { host, _ in
            try Self.pin(LSN(40), seconds: 60, on: host)
            #expect(host.readPoints(of: Self.id(Self.a1)).pins == [LSN(40)])
            try Self.pin(LSN(40), seconds: 0, on: host)
            #expect(host.readPoints(of: Self.id(Self.a1)).pins == [])
        }
    }

    @Test func `a host that has just started collects nothing before mounts can renew`() throws {
        try Self.withHost(collecting: false) { host, _ in
            try Self.pin(LSN(40), seconds: 60, on: host)
            let points = host.readPoints(of: Self.id(Self.a1))
            #expect(points.horizon == .zero && points.pins == [])
        }
    }

    /// The other node is empty, like one that has left its group and receives no more log.
    @Test(arguments: [0, 1])
    func `a node collects old versions and refuses pins on them, independently of other nodes`(place: Int) throws {
        let (node, other) = (Self.both[place], Self.both[1 - place])
        try Self.withHost(layerBytes: 1) { host, _ in
            try host.addNode(Self.a2, directory: nil)
            Self.make(Self.a2, on: host)
            let connection = host.connect { _ in }
            var end = LSN.zero
            for _ in 0..<60 { end = try Self.append(after: end, to: [node], on: host, connection) }
            let old = LSN(1)
            func isReadable() -> Bool {
                let call = ServiceCall.blocks(
                    volume: Self.volume, group: .namespace, node: node, file: FileID(1), first: 0, count: 1, at: old,
                    complete: .zero)
                return (try? host.answer(call)) != nil
            }
            try until(within: .seconds(60), state: { "\(host.status())" }, { !isReadable() })
            try Self.pin(old, of: other, seconds: 60, on: host)
            #expect(throws: (any Error).self) { try Self.pin(old, of: node, seconds: 60, on: host) }
        }
    }

    @Test func `adding a node creates its directory, and removing it deletes the directory`() throws {
        try Self.withHost { host, directory in
            try host.addNode(Self.a2, directory: nil)
            try host.addNode(Self.a2, directory: nil)
            #expect(host.nodes == [Self.a1, Self.a2])
            Self.make(Self.a2, on: host)
            #expect(host.status().map(\.segments.count) == [1, 1])
            #expect(FileManager.default.fileExists(atPath: "\(directory)/a2"))
            host.removeNode(Self.a2)
            host.removeNode(Self.a2)
            #expect(host.nodes == [Self.a1])
            #expect(!FileManager.default.fileExists(atPath: "\(directory)/a2"))
        }
    }

    @Test func `a node cannot be added on a non-empty directory`() throws {
        try Self.withHost { host, directory in
            try FileManager.default.createDirectory(atPath: "\(directory)/a2", withIntermediateDirectories: true)
            try Data([1]).write(to: URL(fileURLWithPath: "\(directory)/a2/old"))
            #expect(throws: StorageFailure.self) { try host.addNode(Self.a2, directory: nil) }
            #expect(host.nodes == [Self.a1])
        }
    }

    @Test func `a node whose path is not a directory fails with a reason`() throws {
        try Self.withHost { host, directory in
            try host.addNode(Self.a2, directory: nil)
            try FileManager.default.removeItem(atPath: "\(directory)/a2")
            try Data([1]).write(to: URL(fileURLWithPath: "\(directory)/a2"))
            Self.make(Self.a2, on: host)
            #expect(host.status().map(\.state) == [.up, .failed])
            #expect(host.status()[1].reason?.contains("Not a directory") == true)
        }
    }

    @Test func `a node with a damaged manifest fails with a reason`() throws {
        try Self.withHost { host, directory in
            try host.inject(.killNode(Self.a1))
            let manifest = URL(fileURLWithPath: "\(directory)/a1/\(Self.volume)/\(GroupID.namespace)/MANIFEST")
            var content = try Data(contentsOf: manifest)
            content[20] ^= 1
            try content.write(to: manifest)
            try host.inject(.startNode(Self.a1))
            #expect(host.status()[0].state == .failed)
            #expect(host.status()[0].reason?.contains("list of layers") == true)
        }
    }

    @Test(arguments: [false, true])
    func `a node without a valid manifest keeps its layers, and rejoins once it is restored`(isDamaged: Bool) throws {
        try Self.withHost(layerBytes: 1) { host, directory in
            let connection = host.connect { _ in }
            var ends = [LSN.zero]
            for _ in 0..<3 { ends.append(try Self.append(after: ends[ends.count - 1], on: host, connection)) }
            // The newest part is not known to be durable.
            let layered = ends[2].value
            func wait(until isSo: () -> Bool) throws {
                try until(within: .seconds(60), state: { "\(host.status()[0])" }, isSo)
            }
            try wait { host.status()[0].segments.first?.layered == layered }
            try host.inject(.killNode(Self.a1))
            let files = FileManager.default
            let segment = "\(directory)/a1/\(Self.volume)/\(GroupID.namespace)"
            let (list, aside) = ("\(segment)/MANIFEST", "\(directory)/aside")
            try files.moveItem(atPath: list, toPath: aside)
            if isDamaged { try Data(repeating: 7, count: 200).write(to: URL(fileURLWithPath: list)) }
            let layers = try files.contentsOfDirectory(atPath: segment).sorted()
            #expect(!layers.isEmpty)
            try host.inject(.startNode(Self.a1))
            #expect(host.status()[0].state == .failed)
            #expect(try files.contentsOfDirectory(atPath: segment).sorted() == layers)
            #expect(rename(aside, list) == 0)
            try wait { host.status()[0].state == .up && host.status()[0].segments.first?.layered == layered }
        }
    }

    /// A reader requests the status while its writer is blocked.
    @Test func `a node status request does not wait for a journal flush`() throws {
        try HostFixture.run { fixture in
            for node in HostFixture.both { fixture.install(HostFixture.both, on: node) }
            try fixture.host.inject(.slowDisk(milliseconds: 2000))
            let isFlushed = Latch()
            Thread.detachNewThread {
                _ = try? fixture.append(after: .zero, to: HostFixture.both)
                isFlushed.open()
            }
            var answers = 0
            while !isFlushed.wait(.milliseconds(10)) {
                _ = fixture.host.status()
                answers += 1
            }
            #expect(answers > 20)
        }
    }

    // MARK: - Gossip

    /// a1: | settled ..... | gets a part, asks a2 |
    /// a2: | settled ..... |                      | gets it |
    @Test func `gossip repairs a missed part even in a group that had gone idle`() throws {
        try Self.withHost { host, _ in
            try host.addNode(Self.a2, directory: nil)
            let members = [Self.a1, Self.a2]
            for node in members { Self.make(node, among: members, of: Self.other, on: host) }
            let connection = host.connect { _ in }
            let first = try Self.append(after: .zero, to: members, of: Self.other, on: host, connection)
            try until { host.isAtRest }
            let second = try Self.append(after: first, to: [Self.a1], of: Self.other, on: host, connection)
            try until(
                within: .seconds(10), state: { "\(host.status()[1])" },
                { host.status()[1].segments.first?.scl == second.value })
        }
    }

    // MARK: - Restarted nodes

    /// Hands nodes the next batch, a few bytes long, and says that all before it is durable.
    private static func append(
        after start: LSN, to nodes: [NodeID] = [a1], of volume: VolumeID = volume, on host: StorageHost,
        _ connection: UInt64
    ) throws -> LSN {
        var encoder = RecordEncoder(reusing: ByteBuffer())
        let end = encoder.timestamp(microseconds: start.value, flags: 1, epoch: .none, position: start)
        var header = BatchHeader(
            volume: volume, group: .namespace, epoch: .none, membershipEpoch: MembershipEpoch(1), start: start,
            end: end, previous: start, participants: [.namespace])
        let payload = PartSealer(group: .namespace, dataKey: try Keys().dataKey(volume: volume))
            .seal(encoder.buffer, header)
        header.payloadBytes = UInt32(payload.readableBytes)
        header.payloadCRC = payload.checksum
        host.append(
            [.init(header: header, payload: payload, membership: MembershipEpoch(1), nodes: nodes)], vdl: start,
            connection: connection)
        return end
    }

    /// Hands nodes one part after the other.
    private struct Load {
        let host: StorageHost
        var nodes = [StorageHostTests.a1]
        var volume = StorageHostTests.volume
        let connection: UInt64
        var end = LSN.zero

        mutating func append(_ count: Int) throws {
            for _ in 0..<count {
                end = try StorageHostTests.append(after: end, to: nodes, of: volume, on: host, connection)
            }
        }

        /// - Parameter pause: microseconds between parts; at 2000, layer cutting keeps up
        mutating func append(pause: UInt32 = 0, until isDone: () -> Bool) throws {
            let deadline = ContinuousClock.now + .seconds(60)
            while !isDone() {
                try #require(ContinuousClock.now < deadline, "\(host.journalStatistics().files) files")
                try append(1)
                usleep(pause)
            }
        }
    }

    /// So little is written that no layer is due before the next backup.
    @Test func `layers cut by backups are merged, and their journal files are recycled`() throws {
        try Self.withHost(journalFilesMax: 16) { host, _ in
            var load = Load(host: host, connection: host.connect { _ in })
            for _ in 0..<60 {
                // Each takes 4 KiB of a journal file.
                try load.append(40)
                _ = try host.answer(.layers(volume: Self.volume, group: .namespace, node: Self.a1, atLeast: .zero))
            }
            try until(state: { "\(host.journalStatistics().files) files, \(host.status())" }) {
                host.journalStatistics().files <= 2 && host.status()[0].segments[0].layers < 30
            }
        }
    }

    @Test func `a volume with an unavailable key keeps its data without blocking journal recycling`()
        throws
    {
        try Self.withHost { host, directory in
            var load = Load(host: host, connection: host.connect { _ in })
            try load.append(3)
            host.stop()

            let locked = try Self.open(directory, layerBytes: 1, keys: Keys(locked: Self.volume))
            defer { locked.stop() }
            let first = try FileManager.default.contentsOfDirectory(atPath: directory + "/journal")
                .filter { $0.hasPrefix("journal-") }.min()
            Self.make(Self.a1, of: VolumeID(2), on: locked)
            var other = Load(host: locked, volume: VolumeID(2), connection: locked.connect { _ in })
            try other.append(pause: 2000) { !FileManager.default.fileExists(atPath: "\(directory)/journal/\(first!)") }
            locked.stop()

            let again = try Self.open(directory)
            defer { again.stop() }
            #expect(again.status()[0].segments.first { $0.volume == "\(Self.volume)" }?.scl == load.end.value)
        }
    }

    @Test func `a volume returns when its key arrives after the start`() throws {
        try Self.withHost { host, directory in
            var load = Load(host: host, connection: host.connect { _ in })
            try load.append(3)
            host.stop()

            let keys = Keys(locked: Self.volume)
            let locked = try Self.open(directory, keys: keys)
            defer { locked.stop() }
            #expect(locked.status()[0].segments.isEmpty)
            keys.unlocking.open()
            locked.noteKey(of: Self.volume)
            try until { locked.status().contains { $0.state == .up && $0.scl == load.end.value } }
        }
    }

    @Test func `a block range that overflows is refused`() throws {
        try Self.withHost { host, _ in
            let call = ServiceCall.blocks(
                volume: Self.volume, group: .namespace, node: Self.a1, file: FileID(1), first: .max, count: 1,
                at: .zero, complete: .zero)
            #expect(throws: (any Error).self) { try host.answer(call) }
        }
    }

    @Test func `a node reports the end of the durable log, overall and per group`() throws {
        try Self.withHost { host, _ in
            let connection = host.connect { _ in }
            var ends = [LSN.zero]
            for _ in 0..<3 { ends.append(try Self.append(after: ends[ends.count - 1], on: host, connection)) }
            var answer = try host.answer(.tail(volume: Self.volume, node: Self.a1))
            // The newest part is on the disk, but not known to be durable.
            let expected = Floor(lsn: ends[2], previous: ends[2], ends: [GroupEnd(group: .namespace, end: ends[2])])
            #expect(Floor(readingFrom: &answer) == expected)
        }
    }

    /// layers:  | writes a layer for a1 ............................ lists it |
    /// fault:          | a1 crashes | a1 comes back, reads what is listed |
    @Test func `a node restarted during a layer cut continues from its manifest`() throws {
        let (written, isBack) = (DispatchSemaphore(value: 0), DispatchSemaphore(value: 0))
        let isFirst = Mutex(true)
        @Sendable func pause(_ step: StoreStep) {
            guard step == .directorySynced,
                isFirst.withLock({ first in
                    defer { first = false }
                    return first
                })
            else { return }
            written.signal()
            isBack.wait()
        }
        try Self.withHost(layerBytes: 1, onLayerStep: pause) { host, _ in
            let connection = host.connect { _ in }
            var end = LSN.zero
            for _ in 0..<3 { end = try Self.append(after: end, on: host, connection) }
            written.wait()
            try host.inject(.killNode(Self.a1))
            try host.inject(.startNode(Self.a1))
            isBack.signal()
            let target = end
            let deadline = ContinuousClock.now + .seconds(30)
            while host.status()[0].segments.first.map({ $0.layered < target.value }) ?? true {
                try #require(ContinuousClock.now < deadline, "\(host.status()[0])")
                end = try Self.append(after: end, on: host, connection)
                usleep(1000)
            }
            // Reads all layers.
            _ = try host.answer(.timeline(volume: Self.volume, node: Self.a1))
            #expect(host.status()[0].state == .up && host.status()[0].damaged == 0)
        }
    }

    /// a1: | is out ....................... | comes back, opens its layers ........................... |
    /// a2: | fills the journal's first file |        | gets another part | makes layers of two more |
    ///
    /// - Parameter isBrief: a1 was down so briefly that all its entries are in the current journal file
    @Test(arguments: [false, true])
    func `a rejoining node that is opening its layers blocks neither commits nor cuts on other nodes`(
        isBrief: Bool
    ) throws {
        let (slow, isCommitted, isBack) = (SlowSegment(), Latch(), Latch())
        try HostFixture.run(onLayerStep: slow.onStep) { fixture in
            defer { slow.mayGoOn.open() }
            let host = fixture.host
            for node in HostFixture.both { fixture.install(HostFixture.both, on: node) }
            try host.inject(.killNode(HostFixture.a1))
            var end = LSN.zero
            while !isBrief, host.journalStatistics().files == 1 {
                end = try fixture.append(after: end, to: [HostFixture.a2])
            }
            // It has no layers, so its directory can be removed to make it create a new one.
            try FileManager.default.removeItem(atPath: slow.prepare(fixture, on: HostFixture.a1))
            Thread.detachNewThread {
                slow.makeHere()
                try? host.inject(.startNode(HostFixture.a1))
                isBack.open()
            }
            try #require(slow.isAwaited.wait(.seconds(30)))
            // It must not count as up yet for callers looking for the end of the log.
            #expect(host.status().map(\.state) == [.down, .up])
            let last = end
            Thread.detachNewThread {
                _ = try? fixture.append(after: last, to: [HostFixture.a2])
                isCommitted.open()
            }
            #expect(isCommitted.wait(.seconds(10)))
            // Journal files are recycled between one cut and the next.
            for _ in 0..<2 {
                let newest = LSN(try #require(fixture.segment(of: HostFixture.a2)).scl)
                let end = try fixture.append(1, after: newest, to: [HostFixture.a2])
                try fixture.wait { fixture.segment(of: HostFixture.a2)?.layered == end.value }
            }
            slow.mayGoOn.open()
            #expect(isBack.wait(.seconds(30)))
        }
    }

    /// a1: | its disk fails ... | comes back by itself, opens its layers ...... |
    /// a2:                                      | gets a part |
    /// a3:                                                    | gets it from a2 |
    @Test func `a rejoining node with a hung disk does not block others' commits or gossip`() throws {
        let (slow, a3) = (SlowSegment(), try #require(NodeID("a3")))
        try HostFixture.run(onLayerStep: slow.onStep) { fixture in
            defer { slow.mayGoOn.open() }
            let host = fixture.host
            try host.addNode(a3, directory: nil)
            fixture.install([HostFixture.a1], on: HostFixture.a1)
            let other = fixture.about(group: 2)
            for node in [HostFixture.a2, a3] { other.install([HostFixture.a2, a3], on: node) }
            // A file at its directory's path simulates a failing disk.
            let directory = "\(fixture.directory)/\(HostFixture.a1)"
            try host.inject(.killNode(HostFixture.a1))
            try FileManager.default.removeItem(atPath: directory)
            try Data().write(to: URL(fileURLWithPath: directory))
            try host.inject(.startNode(HostFixture.a1))
            #expect(host.status()[0].state == .failed)
            slow.prepare(fixture, on: HostFixture.a1)
            try FileManager.default.removeItem(atPath: directory)
            try #require(slow.isAwaited.wait(.seconds(30)))
            let end = try other.append(after: .zero, to: [HostFixture.a2])
            try fixture.wait { other.segment(of: a3)?.scl == end.value }
        }
    }

    /// a1:      | promises | is out ......... | comes back |
    /// journal: | file 1 ............| file 2 .............. file 1 is recycled | start
    @Test func `a node's promise survives the recycling of journal files from before its outage`() throws {
        try Self.withHost(layerBytes: 1 << 10) { host, directory in
            try host.addNode(Self.a2, directory: nil)
            Self.make(Self.a2, among: [Self.a1, Self.a2], on: host)
            let connection = host.connect { _ in }
            host.deliver(
                .claim(VolumeEpoch(7), claimant: 1), to: Self.id(Self.a1), from: .driver(connection),
                payload: nil, create: false)
            try host.inject(.killNode(Self.a1))
            var load = Load(host: host, nodes: [Self.a2], connection: connection)
            try load.append { host.journalStatistics().files > 1 }
            try host.inject(.startNode(Self.a1))
            try load.append(pause: 2000) { host.journalStatistics().files == 1 }
            host.stop()
            let next = try Self.open(directory)
            defer { next.stop() }
            let segment = try #require(next.status()[0].segments.first)
            #expect(segment.promised == 7 && segment.membership == 1 && segment.isMember)
        }
    }

    /// - Parameter isComing: it is about to come back, and its disk hangs
    @Test(arguments: [false, true])
    func `a node that is down does not make the journal grow, and loses nothing`(isComing: Bool) throws {
        let (isOpening, mayGoOn, isBack) = (Latch(), Latch(), Latch())
        @Sendable func pause(_ step: StoreStep) {
            guard step == .manifestWritten, HostFixture.isOnThread("rejoin") else { return }
            isOpening.open()
            _ = mayGoOn.wait(.seconds(60))
        }
        try Self.withHost(layerBytes: 1 << 10, onLayerStep: pause) { host, directory in
            defer { mayGoOn.open() }
            try host.addNode(Self.a2, directory: nil)
            // a1 stays alone in its group, so that no peer can restore anything it loses.
            Self.make(Self.a2, of: Self.other, on: host)
            let connection = host.connect { _ in }
            var own = LSN.zero
            for _ in 0..<5 { own = try Self.append(after: own, on: host, connection) }
            host.deliver(
                .claim(VolumeEpoch(7), claimant: 1), to: Self.id(Self.a1), from: .driver(connection), payload: nil,
                create: false)
            try host.inject(.killNode(Self.a1))
            if isComing {
                // It has no layers, so its directory can be removed to make it create a new one.
                try FileManager.default.removeItem(atPath: "\(directory)/a1/\(Self.volume)")
                startThread("rejoin") {
                    try? host.inject(.startNode(Self.a1))
                    isBack.open()
                }
                try #require(isOpening.wait(.seconds(30)))
            }
            var load = Load(host: host, nodes: [Self.a2], volume: Self.other, connection: connection)
            // Ten files' worth, most of which are then recycled.
            try load.append(2500)
            try load.append(pause: 2000) { host.journalStatistics().files <= 4 }
            func check(_ host: StorageHost) throws {
                let segment = try #require(host.status()[0].segments.first)
                #expect(segment.promised == 7 && segment.membership == 1 && segment.scl == own.value)
            }
            mayGoOn.open()
            if isComing { #expect(isBack.wait(.seconds(30))) } else { try host.inject(.startNode(Self.a1)) }
            try check(host)
            host.stop()
            let next = try Self.open(directory)
            defer { next.stop() }
            try check(next)
        }
    }

    /// Stops a1, and has a2 fill six journal files with another volume's log.
    private static func loadWithoutFirstNode(_ host: StorageHost) throws -> Load {
        try host.addNode(a2, directory: nil)
        make(a2, of: other, on: host)
        try host.inject(.killNode(a1))
        var load = Load(host: host, nodes: [a2], volume: other, connection: host.connect { _ in })
        try load.append(1500)
        return load
    }

    @Test func `a long backlog of a node that is down is not rewritten after every layer`() throws {
        try Self.withHost(layerBytes: 1 << 10) { host, _ in
            // Three files' worth of parts beyond a hole.
            let (payload, connection) = (ByteBuffer(repeating: 1, count: 64 << 10), host.connect { _ in })
            for start in (1...48).map({ LSN($0 << 16) }) {
                let header = BatchHeader(
                    volume: Self.volume, group: .namespace, epoch: .none, membershipEpoch: MembershipEpoch(1),
                    start: start, end: start.advanced(by: 1 << 16), previous: start, participants: [.namespace],
                    payloadBytes: UInt32(payload.readableBytes), payloadCRC: payload.checksum)
                host.append(
                    [.init(header: header, payload: payload, membership: MembershipEpoch(1), nodes: [Self.a1])],
                    vdl: .zero, connection: connection)
            }
            _ = try Self.loadWithoutFirstNode(host)
            try until { host.status()[1].segments.allSatisfy { $0.layered + 2048 > $0.scl } }
            #expect(host.journalStatistics().bytes < 32 << 20)
        }
    }

    @Test func `a part that was damaged while its node was down is reported to a takeover`() throws {
        try Self.withHost(layerBytes: 1 << 10) { host, directory in
            let end = try Self.append(after: .zero, on: host, host.connect { _ in })
            try Self.damageNewestEntry(in: directory)
            var load = try Self.loadWithoutFirstNode(host)
            try load.append(pause: 2000) { host.journalStatistics().files <= 4 }
            try host.inject(.startNode(Self.a1))

            let lost = Mutex<[LSN]?>(nil)
            let connection = host.connect { answers in
                for case .report(let report) in answers.map(\.reply) { lost.withLock { $0 = report.lost.map(\.end) } }
            }
            host.deliver(
                .claim(VolumeEpoch(7), claimant: 1), to: Self.id(Self.a1), from: .driver(connection), payload: nil,
                create: false)
            try until { lost.withLock { $0 != nil } }
            #expect(lost.withLock { $0 } == [end])
        }
    }

    /// journal: | volume 1: a part, which a takeover annuls | volume 2: parts ........... |
    @Test func `an annulled part in an idle group does not make the journal grow`() throws {
        try Self.withHost(layerBytes: 1 << 10) { host, _ in
            let connection = host.connect { _ in }
            _ = try Self.append(after: .zero, on: host, connection)
            let takeover = Tenure(
                truncations: [Truncation(epoch: VolumeEpoch(1), from: .zero, bound: LSN(1000))],
                membership: Membership(epoch: MembershipEpoch(1), sets: [[Self.a1]]),
                groups: [GroupPlacement(group: .namespace, nodes: [Self.a1])])
            host.deliver(
                .install(takeover), to: Self.id(Self.a1), from: .driver(connection), payload: nil, create: false)
            #expect(host.status()[0].segments.first?.scl == 0)

            Self.make(Self.a1, of: Self.other, on: host)
            var load = Load(host: host, volume: Self.other, connection: connection)
            // Six files' worth.
            try load.append(1500)
            try load.append(pause: 2000) { host.journalStatistics().files <= 2 }
        }
    }

    /// Flips a bit in the payload of the newest entry of a host's first journal file.
    private static func damageNewestEntry(in directory: String) throws {
        let url = URL(fileURLWithPath: "\(directory)/journal/journal-0000000000000001")
        let content = try Data(contentsOf: url)
        let entry = try #require(content.range(of: Data("BXJ1".utf8), options: .backwards)).lowerBound
        let payload = entry + content[entry + 16..<entry + 20].reversed().reduce(0) { $0 << 8 | Int($1) }
        let file = try FileHandle(forUpdating: url)
        defer { try? file.close() }
        try file.seek(toOffset: UInt64(payload))
        try file.write(contentsOf: [content[payload] ^ 1])
        try file.synchronize()
    }

    /// journal: | volume 1: a part, of which nobody says that it is durable | volume 2: parts ...... | start
    ///
    /// - Parameter isDamaged: the part's entry is silently corrupted in the meantime
    @Test(arguments: [false, true])
    func `the last part of an idle group is kept without making the journal grow`(isDamaged: Bool) throws {
        try Self.withHost(layerBytes: 1 << 10) { host, directory in
            let connection = host.connect { _ in }
            let last = try Self.append(after: .zero, on: host, connection)
            if isDamaged { try Self.damageNewestEntry(in: directory) }
            Self.make(Self.a1, of: Self.other, on: host)
            var load = Load(host: host, volume: Self.other, connection: connection)
            try load.append(1500)
            try load.append(pause: 2000) { host.journalStatistics().files <= 4 }
            host.stop()
            let next = try Self.open(directory)
            defer { next.stop() }
            let segment = next.status()[0].segments.first { $0.volume == "\(Self.volume)" }
            #expect(segment?.scl == last.value)
        }
    }

    /// a1:      | is out .................................................... |
    /// a2:      | gets parts ............... | makes a layer | gets more parts |
    /// journal: | file 1 | file 2 ... file 8 | file 9 ................ file 10 |
    @Test func `a node that is down does not force the others to cut many small layers`() throws {
        try Self.withHost(journalFilesMax: 100) { host, _ in
            try host.addNode(Self.a2, directory: nil)
            Self.make(Self.a2, of: Self.other, on: host)
            try host.inject(.killNode(Self.a1))
            var load = Load(host: host, nodes: [Self.a2], volume: Self.other, connection: host.connect { _ in })
            func layers() -> Int { host.status()[1].segments.first?.layers ?? 0 }
            try load.append { layers() > 0 }
            let files = host.journalStatistics().files
            try load.append { host.journalStatistics().files > files + 1 }
            #expect(layers() == 1)
        }
    }

    // MARK: - New segments

    /// a1: | is to have a segment of group 2, twice at once ..... | has one |
    /// a2:                                    | gets a part of group 1 |
    @Test func `a segment is created only once, without blocking commits`() throws {
        let (slow, isCommitted, areMade) = (SlowSegment(), Latch(), [Latch(), Latch()])
        try HostFixture.run(onLayerStep: slow.onStep) { fixture in
            defer { slow.mayGoOn.open() }
            fixture.install([HostFixture.a2], on: HostFixture.a2)
            let other = fixture.about(group: 2)
            slow.prepare(other, on: HostFixture.a1)
            for isMade in areMade {
                Thread.detachNewThread { [other] in
                    other.install([HostFixture.a1], on: HostFixture.a1)
                    isMade.open()
                }
            }
            try #require(slow.isAwaited.wait(.seconds(30)))
            Thread.detachNewThread {
                _ = try? fixture.append(after: .zero, to: [HostFixture.a2])
                isCommitted.open()
            }
            #expect(isCommitted.wait(.seconds(10)))
            slow.mayGoOn.open()
            for isMade in areMade { #expect(isMade.wait(.seconds(30))) }
            let attempts = slow.attempts.load(ordering: .relaxed)
            #expect(attempts == 1)
            #expect(other.segment(of: HostFixture.a1)?.isMember == true)
        }
    }

    /// In the `compact` layout, a driver's replies may be delivered by a thread that is committing for another volume.
    @Test func `delivering a tenure does not wait for the segment to be created`() throws {
        let (slow, isTaken) = (SlowSegment(), Latch())
        try HostFixture.run(onLayerStep: slow.onStep) { fixture in
            defer { slow.mayGoOn.open() }
            let host = fixture.host
            slow.prepare(fixture, on: HostFixture.a1)
            Thread.detachNewThread {
                let id = SegmentID(volume: HostFixture.volume, group: fixture.group, node: HostFixture.a1)
                let tenure = Tenure(membership: Membership(epoch: MembershipEpoch(1), sets: [[HostFixture.a1]]))
                let driver = Peer.driver(host.connect { _ in })
                for _ in 0..<2 { host.take(.install(tenure), to: id, from: driver, payload: nil, create: true) }
                isTaken.open()
            }
            #expect(isTaken.wait(.seconds(10)))
            try #require(slow.isAwaited.wait(.seconds(30)))
            slow.mayGoOn.open()
            try fixture.wait { fixture.segment(of: HostFixture.a1)?.isMember == true }
            let attempts = slow.attempts.load(ordering: .relaxed)
            #expect(attempts == 1)
        }
    }

    /// a1:   | is to have a segment ......... |
    /// host:           | removes the volume ......... |
    @Test func `a volume that is removed while a segment of it is being made leaves nothing`() throws {
        let (slow, isRemoved) = (SlowSegment(), Latch())
        try HostFixture.run(onLayerStep: slow.onStep) { fixture in
            defer { slow.mayGoOn.open() }
            let host = fixture.host
            let segment = slow.prepare(fixture, on: HostFixture.a1)
            Thread.detachNewThread { fixture.install([HostFixture.a1], on: HostFixture.a1) }
            try #require(slow.isAwaited.wait(.seconds(30)))
            Thread.detachNewThread {
                try? host.removeVolume(HostFixture.volume)
                isRemoved.open()
            }
            #expect(!isRemoved.wait(.milliseconds(100)))
            slow.mayGoOn.open()
            #expect(isRemoved.wait(.seconds(30)))
            #expect(host.status().map(\.state) == [.up, .up] && host.status().allSatisfy(\.segments.isEmpty))
            #expect(!FileManager.default.fileExists(atPath: segment))
        }
    }

    // MARK: - Removed volumes

    private static let other = VolumeID(2)

    private static func volumes(of host: StorageHost) -> Set<String> {
        Set(host.status().flatMap(\.segments).map(\.volume))
    }

    private static func exists(_ volume: VolumeID, in directory: String, node: String = "a1") -> Bool {
        FileManager.default.fileExists(atPath: "\(directory)/\(node)/\(volume)")
    }

    @Test func `removing a volume deletes its data and leaves other volumes alone`() throws {
        try Self.withHost { host, directory in
            Self.make(Self.a1, of: Self.other, on: host)
            #expect(Self.volumes(of: host) == ["\(Self.volume)", "\(Self.other)"])
            try host.removeVolume(Self.volume)
            try host.removeVolume(Self.volume)
            #expect(Self.volumes(of: host) == ["\(Self.other)"])
            #expect(!Self.exists(Self.volume, in: directory) && Self.exists(Self.other, in: directory))
        }
    }

    @Test func `the journal does not bring a removed volume back, nor does a late writer`() throws {
        try Self.withHost { host, directory in
            Self.make(Self.a1, of: Self.other, on: host)
            try host.removeVolume(Self.volume)
            Self.make(Self.a1, on: host)
            #expect(Self.volumes(of: host) == ["\(Self.other)"])
            host.stop()
            // Its first entries are in the journal still.
            let next = try Self.open(directory)
            defer { next.stop() }
            #expect(Self.volumes(of: next) == ["\(Self.other)"])
            Self.make(Self.a1, on: next)
            #expect(Self.volumes(of: next) == ["\(Self.other)"])
            #expect(!Self.exists(Self.volume, in: directory))
        }
    }

    @Test func `a volume is also removed from a node that is down`() throws {
        try Self.withHost { host, directory in
            Self.make(Self.a1, of: Self.other, on: host)
            try host.inject(.killNode(Self.a1))
            try host.removeVolume(Self.volume)
            #expect(!Self.exists(Self.volume, in: directory))
            try host.inject(.startNode(Self.a1))
            #expect(Self.volumes(of: host) == ["\(Self.other)"])
        }
    }

    @Test func `an interrupted removal is completed at the next start`() throws {
        try Self.withHost { host, directory in
            try host.removeVolume(Self.volume)
            host.stop()
            // As if the disk had been offline, or power was lost before the removal was durable.
            let left = "\(directory)/a1/\(Self.volume)/g0"
            try FileManager.default.createDirectory(atPath: left, withIntermediateDirectories: true)
            try Data([1]).write(to: URL(fileURLWithPath: "\(left)/layer"))
            let next = try Self.open(directory)
            defer { next.stop() }
            #expect(!Self.exists(Self.volume, in: directory))
        }
    }

    /// A link to itself simulates a disk that cannot read the list.
    @Test func `a host that cannot read which volumes were removed does not start`() throws {
        try Self.withHost { host, directory in
            try host.removeVolume(Self.volume)
            host.stop()
            let list = "\(directory)/removed-volumes"
            try FileManager.default.removeItem(atPath: list)
            try FileManager.default.createSymbolicLink(atPath: list, withDestinationPath: list)
            #expect(throws: StorageFailure.self) { _ = try Self.open(directory) }
        }
    }

    @Test func `a failed removal is reported and can be retried`() throws {
        try Self.withHost { host, directory in
            let node = "\(directory)/a1"
            try FileManager.default.createDirectory(
                atPath: "\(node)/\(Self.volume)/g0/stuck", withIntermediateDirectories: true)
            // Permissions do not stop root, so a link to itself simulates a mounted or immutable directory.
            let aside = node + ".aside"
            try FileManager.default.moveItem(atPath: node, toPath: aside)
            try FileManager.default.createSymbolicLink(atPath: node, withDestinationPath: node)
            #expect(throws: StorageFailure.self) { try host.removeVolume(Self.volume) }
            try FileManager.default.removeItem(atPath: node)
            try FileManager.default.moveItem(atPath: aside, toPath: node)
            try host.removeVolume(Self.volume)
            #expect(!Self.exists(Self.volume, in: directory))
        }
    }
}
