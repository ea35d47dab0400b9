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
import Threads
import VolumeModel

/// How a host without a network manages its nodes and pins.
@Suite struct StorageHostTests {
    struct Keys: VolumeKeySource {
        var locked: VolumeID?
        let unlocking = Latch()

        func dataKey(volume: VolumeID) throws -> SymmetricKey {
            guard volume != locked || unlocking.wait(.zero) else {
                throw KeyringError("the key ring is an older one", remedy: "none")
            }
            return SymmetricKey(data: Data(repeating: 7, count: 32))
        }
    }

    static let volume = VolumeID(1)
    static let a1 = NodeID("a1")!
    static let a2 = NodeID("a2")!
    static let both = [a1, a2]

    /// Runs `body` on a host that has node a1 with an empty segment of group 0.
    static func withHost(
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
    static func open(
        _ directory: String, collecting: Bool = true, layerBytes: Int = 16 << 20, journalFilesMax: Int = 2,
        tailBytesMax: Int? = nil, keys: Keys = Keys(), security: TransportSecurity = .plain,
        onLayerStep: LayerStore.StepHook? = nil
    ) throws -> StorageHost {
        var configuration = StorageHostConfiguration(
            directory: directory, nodes: [a1],
            peers: PeerDirectory([PeerAddress(nodes: [a1], host: "127.0.0.1", port: 1)]), listenHost: "127.0.0.1",
            listenPort: 0, security: security)
        configuration.journalFileBytes = 1 << 20
        configuration.journalFilesMax = journalFilesMax
        configuration.historyBytes = 0
        configuration.layerBytes = layerBytes
        configuration.onLayerStep = onLayerStep
        if let tailBytesMax { configuration.tailBytesMax = tailBytesMax }
        configuration.startsWithoutPins = collecting
        let host = try StorageHost(configuration, keys: keys, logger: Logger(label: "test"))
        try host.start()
        return host
    }

    static func id(_ node: NodeID) -> SegmentID { SegmentID(volume: volume, group: .namespace, node: node) }

    static func make(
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

    static func pin(_ lsn: LSN, of node: NodeID = a1, seconds: UInt32, on host: StorageHost) throws {
        _ = try host.answer(.pin(volume: volume, node: node, holder: 5, at: lsn, seconds: seconds))
    }

    /// Hands nodes the next batch, a few bytes long, and says that all before it is durable.
    static func append(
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
    struct Load {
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

    @Test func `a node can be added on a new file system`() throws {
        try Self.withHost { host, directory in
            let recovered = "\(directory)/a2/lost+found"
            try FileManager.default.createDirectory(atPath: recovered, withIntermediateDirectories: true)
            try host.addNode(Self.a2, directory: nil)
            #expect(host.nodes == [Self.a1, Self.a2])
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
            try fixture.host.inject(.slowDisk(milliseconds: 60_000))
            let isFlushed = Latch()
            Thread.detachNewThread {
                _ = try? fixture.append(after: .zero, to: HostFixture.both)
                isFlushed.open()
            }
            for _ in 0..<50 {
                _ = fixture.host.status()
                try #require(!isFlushed.wait(.milliseconds(10)))
            }
            try fixture.host.inject(.heal)
            #expect(isFlushed.wait(patience))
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

    static let other = VolumeID(2)

    static func volumes(of host: StorageHost) -> Set<String> {
        Set(host.status().flatMap(\.segments).map(\.volume))
    }

    static func exists(_ volume: VolumeID, in directory: String, node: String = "a1") -> Bool {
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
