// SPDX-License-Identifier: Apache-2.0

import Foundation
import Keyring
import LayerStore
import LogWire
import NIOCore
import SegmentCore
import StorageNode
import StorageWire
import Synchronization
import Testing
import Threads
import VolumeModel

/// Journal recycling, and nodes that are down or restarted meanwhile.
extension StorageHostTests {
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

    @Test(arguments: [false, true])
    func `a journal that has filled its disk recycles its own files`(restarts: Bool) throws {
        try Self.withHost(journalFilesMax: 16) { host, directory in
            var load = Load(host: host, connection: host.connect { _ in })
            try Self.leaveAnnulledPart(in: VolumeID(2), on: host, load.connection)
            try load.append(until: { host.journalStatistics().files == 3 })
            // No further file can be made.
            try FileManager.default.createDirectory(
                atPath: directory + "/journal/spare-ahead.new", withIntermediateDirectories: false)
            try load.append(until: { host.status()[0].state == .failed })
            // Only for its side effect, a layer cut.
            try host.inject(.corrupt(Self.a1, blocks: 0))
            if restarts { host.stop(within: patience) }
            let running = restarts ? try Self.open(directory) : host
            defer { running.stop() }
            try until(state: { "\(running.status())" }) { running.status()[0].state == .up }
            #expect(running.status()[0].segments[0].layered > 0)
        }
    }

    @Test func `a start that fails for its certificate adds no journal file`() throws {
        try Self.withHost { host, directory in
            host.stop(within: patience)
            func files() throws -> Set<String> {
                Set(try FileManager.default.contentsOfDirectory(atPath: directory + "/journal"))
            }
            let before = try files()
            let security = TransportSecurity.mutual(certificateFile: "/none", keyFile: "/none", authorityFile: "/none")
            #expect(throws: (any Error).self) { try Self.open(directory, security: security) }
            #expect(try files() == before)
        }
    }

    /// No floor will ever pass that part.
    private static func leaveAnnulledPart(in volume: VolumeID, on host: StorageHost, _ connection: UInt64) throws {
        make(a1, of: volume, on: host)
        let end = try append(after: .zero, of: volume, on: host, connection)
        let tenure = Tenure(
            truncations: [Truncation(epoch: VolumeEpoch(1), from: .zero, bound: end)],
            membership: Membership(epoch: MembershipEpoch(1), sets: [[a1]]))
        let id = SegmentID(volume: volume, group: .namespace, node: a1)
        host.deliver(.install(tenure), to: id, from: .driver(connection), payload: nil, create: false)
    }

    @Test func `a volume with an unavailable key keeps its data without blocking journal recycling`()
        throws
    {
        try Self.withHost { host, directory in
            var load = Load(host: host, connection: host.connect { _ in })
            try load.append(3)
            host.stop(within: patience)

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

    @Test(arguments: [true, false])
    func `a volume returns when its key arrives after the start`(isAnnounced: Bool) throws {
        try Self.withHost { host, directory in
            var load = Load(host: host, connection: host.connect { _ in })
            try load.append(3)
            host.stop(within: patience)

            let keys = Keys(locked: Self.volume)
            let locked = try Self.open(directory, keys: keys)
            defer { locked.stop() }
            #expect(locked.status()[0].segments.isEmpty)
            keys.unlocking.open()
            if isAnnounced { locked.noteKey(of: Self.volume) }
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
            host.stop(within: patience)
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
            host.stop(within: patience)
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
            Self.appendBacklog(on: host, isDurable: false)
            _ = try Self.loadWithoutFirstNode(host)
            try until { host.status()[1].segments.allSatisfy { $0.layered + 2048 > $0.scl } }
            #expect(host.journalStatistics().bytes < 32 << 20)
        }
    }

    @Test func `a start does not load a long backlog into memory`() throws {
        try Self.withHost { host, directory in
            Self.appendBacklog(on: host, isDurable: true)
            host.stop(within: patience)
            let restarted = try Self.open(directory, tailBytesMax: 256 << 10)
            defer { restarted.stop() }
            #expect(restarted.bytesHeld <= 1 << 20)
        }
    }

    /// Three files' worth of parts beyond a hole.
    /// - Parameter isDurable: whether other nodes have made a write quorum for them
    private static func appendBacklog(on host: StorageHost, isDurable: Bool) {
        let (payload, connection) = (ByteBuffer(repeating: 1, count: 64 << 10), host.connect { _ in })
        for start in (1...48).map({ LSN($0 << 16) }) {
            let header = BatchHeader(
                volume: volume, group: .namespace, epoch: .none, membershipEpoch: MembershipEpoch(1),
                start: start, end: start.advanced(by: 1 << 16), previous: start, participants: [.namespace],
                payloadBytes: UInt32(payload.readableBytes), payloadCRC: payload.checksum)
            host.append(
                [.init(header: header, payload: payload, membership: MembershipEpoch(1), nodes: [a1])],
                vdl: isDurable ? start : .zero, connection: connection)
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
            host.stop(within: patience)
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
}
