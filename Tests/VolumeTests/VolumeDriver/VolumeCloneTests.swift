// SPDX-License-Identifier: Apache-2.0

import CBorealis
import Crypto
import Foundation
import Keyring
import LayerStore
import Logging
import NIOCore
import NamespaceCore
import SegmentCore
import StorageNode
import StorageWire
import Testing
import VolumeDriver
import VolumeModel

/// Point-in-time clones of a volume that is being written to.
@Suite struct VolumeCloneTests {
    private static let clone = VolumeID(2)
    private static let key = SymmetricKey(size: .bits256)

    private struct Fixture {
        let host: StorageHost
        let driver: VolumeDriver
        let reader: VolumeReader
        /// A file that has room in the second group, where nothing has been written yet.
        var empty: UInt64 = 2
        var nodes: [NodeID] { reader.nodes }

        /// Waits until everything in a ring is durable.
        func settle(_ ring: EngineRing, _ driver: VolumeDriver) throws {
            func isSettled() -> Bool {
                let isDrained = ring.isDrained
                let status = driver.status()
                return isDrained && status.vdl == status.end
            }
            try until(state: { "\(driver.status())" }, isSettled)
        }

        func makeClone(upTo tail: VolumeTail? = nil) throws -> VolumeTail {
            let tail = try tail ?? reader.tail(reaching: LSN(driver.status().vdl))
            try reader.clone(to: clone, upTo: tail, on: nodes) { _ in }
            return tail
        }

        func openClone() throws -> VolumeDriver {
            var configuration = DriverConfiguration(
                volume: clone, directory: "\(driver.configuration.directory)/clone", mode: .writer)
            configuration.groupBytes = driver.configuration.groupBytes
            return try VolumeDriver(
                configuration, storage: .inProcess(host), keys: FixedVolumeKey(key), logger: Logger(label: "test"))
        }

        func answers(_ node: NodeID, at lsn: LSN) -> Bool {
            let call = ServiceCall.blocks(
                volume: reader.volume, group: .namespace, node: node, file: FileID(1), first: 0, count: 1, at: lsn,
                complete: .zero)
            return (try? host.answer(call)) != nil
        }

        /// What each node has at the beginning of a file, as of the newest LSN.
        func texts(of file: UInt64, in group: GroupID = .namespace, _ driver: VolumeDriver) throws -> Set<String> {
            let (volume, lsn) = (driver.configuration.volume, LSN(driver.status().vdl))
            let reader = try VolumeReader(volume: volume, access: .inProcess(host))
            defer { reader.close() }
            let end = try reader.tail(reaching: lsn).ends[group] ?? .zero
            return Set(
                try nodes.map { node in
                    var answer = try host.answer(
                        .blocks(
                            volume: volume, group: group, node: node, file: FileID(file), first: 0, count: 1, at: lsn,
                            complete: end))
                    guard answer.readInteger(as: UInt32.self) != 0 else { return "" }
                    return String(buffer: answer).filter { $0 != "\0" }
                })
        }
    }

    /// Runs `body` with a volume of two protection groups.
    private func run(
        configure: (inout StorageHostConfiguration) -> Void = { _ in },
        _ body: (Fixture, inout EngineRing) throws -> Void
    ) throws {
        try VolumeCreationTests().withDriver(groupBytes: 1 << 20, dataKey: Self.key, configure: configure) {
            driver, host in
            #expect(try driver.createVolume())
            var ring = try EngineRing(mapping: driver.attach { _ in }.ringPath)
            defer { ring.unmap() }
            let reader = try VolumeReader(volume: VolumeID(1), access: .inProcess(host))
            defer { reader.close() }
            var fixture = Fixture(host: host, driver: driver, reader: reader)
            func make(_ file: UInt64, size: UInt64) throws {
                ring.enter(Int(BX_OP_CREATE), file: file, offset: 0o600, body: Array("file-\(file)\0".utf8))
                ring.enter(Int(BX_OP_SIZE), file: file, offset: size)
                try fixture.settle(ring, driver)
            }
            try make(1, size: 16)
            ring.write("one", to: 1)
            try make(2, size: 1 << 20)
            // New files go to the second group once it is open.
            try until {
                fixture.empty += 1
                try make(fixture.empty, size: 16)
                let end = LSN(driver.status().vdl)
                let names = try reader.namespace(at: end, from: reader.nodes, complete: end)
                return names.group(of: FileID(fixture.empty), chunk: 0) == GroupID(1)
            }
            try body(fixture, &ring)
        }
    }

    /// source: | one | cloned | two | ...... | removed |
    /// clone:           | one ...... | three .......... |
    @Test func `a clone starts with its source's data and is then independent of it`() throws {
        try run { fixture, ring in
            let tail = try fixture.makeClone()
            ring.write("two", to: 1)
            try fixture.settle(ring, fixture.driver)
            // A caller that gets no reply retries.
            _ = try fixture.makeClone(upTo: tail)

            let driver = try fixture.openClone()
            defer { driver.detach() }
            var own = try EngineRing(mapping: driver.attach { _ in }.ringPath)
            defer { own.unmap() }
            #expect(driver.status().groups == 2)
            #expect(try fixture.texts(of: 1, driver) == ["one"])
            #expect(try fixture.texts(of: 1, fixture.driver) == ["two"])

            own.write("three", to: fixture.empty)
            try fixture.settle(own, driver)
            #expect(try fixture.texts(of: fixture.empty, in: GroupID(1), driver) == ["three"])
            #expect(try fixture.texts(of: fixture.empty, in: GroupID(1), fixture.driver) == [""])

            fixture.driver.detach()
            try fixture.host.removeVolume(VolumeID(1))
            // Restart the nodes to check that the clone is on disk.
            for node in fixture.nodes {
                try fixture.host.inject(.killNode(node))
                try fixture.host.inject(.startNode(node))
            }
            own.write("four.", to: fixture.empty)
            try fixture.settle(own, driver)
            try until { (try? fixture.texts(of: 1, driver)) == ["one"] }
            try until { (try? fixture.texts(of: fixture.empty, in: GroupID(1), driver)) == ["four."] }
        }
    }

    @Test func `a group's layers can be copied before its nodes have learned that its last part is durable`() throws {
        try run { fixture, ring in
            // A heartbeat may get there first, but not every time.
            for round in 1...5 {
                ring.write("\(round)", to: fixture.empty)
                try fixture.settle(ring, fixture.driver)
                let end = LSN(fixture.driver.status().vdl)
                #expect(try fixture.reader.copy(GroupID(1), reaching: end).description.layeredLSN >= end)
            }
        }
    }

    /// source: | one | two | ...... | cloned |
    /// clone:        | one ...................|
    @Test func `a clone at an older LSN excludes later writes`() throws {
        try run { fixture, ring in
            var tail = try fixture.reader.tail(reaching: LSN(fixture.driver.status().vdl))
            let older = tail.lsn
            ring.write("two", to: 1)
            ring.write("new", to: fixture.empty)
            try fixture.settle(ring, fixture.driver)
            let (newest, _) = try fixture.reader.history(reaching: LSN(fixture.driver.status().vdl))
            #expect(newest.lsn > older && !fixture.reader.isMergedAway(older, on: fixture.nodes))
            (tail.lsn, tail.ends) = (older, newest.ends)
            _ = try fixture.makeClone(upTo: tail)

            let driver = try fixture.openClone()
            defer { driver.detach() }
            var own = try EngineRing(mapping: driver.attach { _ in }.ringPath)
            defer { own.unmap() }
            #expect(try fixture.texts(of: 1, driver) == ["one"])
            #expect(try fixture.texts(of: fixture.empty, in: GroupID(1), driver) == [""])
            own.write("three", to: 1)
            try fixture.settle(own, driver)
            #expect(try fixture.texts(of: 1, driver) == ["three"])
            #expect(try fixture.texts(of: 1, fixture.driver) == ["two"])
        }
    }

    @Test func `an LSN lost to merging is reported as such, even while a node is down`() throws {
        func collectAll(_ settings: inout StorageHostConfiguration) {
            (settings.historyBytes, settings.startsWithoutPins, settings.layerBytes) = (0, true, 1)
        }
        try run(configure: collectAll) { fixture, ring in
            let old = try fixture.reader.tail(reaching: LSN(fixture.driver.status().vdl))
            try fixture.host.inject(.killNode(fixture.nodes[0]))
            var writes = 0
            try until {
                writes += 1
                ring.write("\(writes)", to: 1)
                try fixture.settle(ring, fixture.driver)
                return !fixture.nodes.contains { fixture.answers($0, at: old.lsn) }
            }
            #expect(throws: MergedAway.self) { try fixture.makeClone(upTo: old) }
        }
    }

    @Test func `nodes that miss a clone join it when they return`() throws {
        try run { fixture, _ in
            let (present, absent) = (Array(fixture.nodes.prefix(4)), fixture.nodes.suffix(2))
            #expect(fixture.reader.holders(among: fixture.nodes) == fixture.nodes)
            for node in absent { try fixture.host.inject(.killNode(node)) }
            #expect(fixture.reader.holders(among: fixture.nodes) == present)
            let tail = try fixture.reader.tail(reaching: LSN(fixture.driver.status().vdl))
            try fixture.reader.clone(to: Self.clone, upTo: tail, on: present) { _ in }

            let driver = try fixture.openClone()
            defer { driver.detach() }
            var own = try EngineRing(mapping: driver.attach { _ in }.ringPath)
            defer { own.unmap() }
            own.write("new", to: fixture.empty)
            try fixture.settle(own, driver)

            for node in absent { try fixture.host.inject(.startNode(node)) }
            try until { (try? fixture.texts(of: 1, driver)) == ["one"] }
            try until { (try? fixture.texts(of: fixture.empty, in: GroupID(1), driver)) == ["new"] }
        }
    }

    @Test func `a clone does not wait for nodes that are up but cannot serve`() throws {
        try run { fixture, _ in
            try fixture.host.inject(.isolate(Array(fixture.nodes.suffix(2))))
            #expect(fixture.reader.holders(among: fixture.nodes) == Array(fixture.nodes.prefix(4)))
            try fixture.host.inject(.heal)
            #expect(fixture.reader.holders(among: fixture.nodes) == fixture.nodes)
        }
    }

    @Test func `a volume that is on other nodes cannot be cloned`() throws {
        try run { fixture, _ in
            let successor = try #require(NodeID("c3"))
            #expect(fixture.reader.holders(among: fixture.nodes.dropLast() + [successor]) == nil)
        }
    }

    @Test func `an abandoned clone cannot be recreated`() throws {
        try run { fixture, _ in
            let node = fixture.nodes[3]
            _ = try fixture.makeClone()
            try fixture.host.removeVolume(Self.clone)
            let id = "\(Self.clone)"
            #expect(!fixture.host.status().flatMap(\.segments).contains { $0.volume == id })
            // A late request creates nothing.
            let call = ServiceCall.clone(
                volume: VolumeID(1), group: .namespace, node: node, end: .zero, at: LSN(1), clone: Self.clone,
                tenure: Tenure(membership: Membership(epoch: MembershipEpoch(1), sets: [fixture.nodes])))
            #expect(throws: (any Error).self) { try fixture.host.answer(call) }
            #expect(!fixture.host.status().flatMap(\.segments).contains { $0.volume == id })
        }
    }

    @Test func `a group that was never opened does not count`() throws {
        try run { fixture, ring in
            let (absent, file) = (fixture.nodes[5], fixture.empty + 1)
            try fixture.host.inject(.killNode(absent))
            ring.enter(Int(BX_OP_CREATE), file: file, offset: 0o600, body: Array("large".utf8))
            ring.enter(Int(BX_OP_SIZE), file: file, offset: 1 << 20)
            try until { fixture.host.status()[0].segments.contains { $0.group == 2 && $0.isMember } }
            fixture.driver.detach()
            try fixture.host.inject(.startNode(absent))
            try until { fixture.reader.holders(among: fixture.nodes) == fixture.nodes }
        }
    }
}
