// SPDX-License-Identifier: Apache-2.0

import Foundation
import SegmentCore
import StorageNode
import StorageWire
import Testing
import VolumeModel

private typealias F = HostFixture

/// When a node that was taken out comes back.
@Suite struct RejoinTests {
    /// a1: | fails | ........................... | is due, and stays out |
    /// a2:         | fails | its manifest is back |                      | is due, and rejoins |
    @Test func `a node does not replay its journal while its manifest is damaged`() throws {
        try F.run { fixture in
            let (host, damaged) = (fixture.host, fixture.about(group: 2))
            func manifest(of node: NodeID) -> URL { URL(fileURLWithPath: "\(damaged.layers(of: node))/MANIFEST") }
            fixture.install([F.a1], on: F.a1)
            for node in F.both { damaged.install(F.both, on: node) }
            let intact = try Data(contentsOf: manifest(of: F.a2))
            for node in F.both {
                try host.inject(.killNode(node))
                try Data(repeating: 7, count: 200).write(to: manifest(of: node))
                try host.inject(.startNode(node))
            }
            // A replay would open a1's intact segment, which removes this file.
            let leftover = "\(fixture.layers(of: F.a1))/MANIFEST.tmp"
            try Data().write(to: URL(fileURLWithPath: leftover))
            try intact.write(to: manifest(of: F.a2))
            try fixture.wait { host.status().map(\.state) == [.failed, .up] }
            #expect(FileManager.default.fileExists(atPath: leftover))
        }
    }

    /// As above, a2 rejoins only after a1 has been due.
    @Test func `a node does not replay its journal while its manifest is outdated`() throws {
        try F.run { fixture in
            let (host, files) = (fixture.host, FileManager.default)
            func manifest(of node: NodeID) -> URL { URL(fileURLWithPath: "\(fixture.layers(of: node))/MANIFEST") }
            for node in F.both { fixture.install(F.both, on: node) }
            let end = try fixture.append(1, after: .zero, to: F.both)
            try fixture.wait { host.bytesHeld == 0 }
            let outdated = try F.both.map { try Data(contentsOf: manifest(of: $0)) }
            _ = try fixture.append(1, after: end, to: F.both)
            try fixture.wait { host.bytesHeld == 0 }
            let (layers, saved) = (fixture.layers(of: F.a2), "\(fixture.directory)/saved")
            try files.copyItem(atPath: layers, toPath: saved)
            for (node, content) in zip(F.both, outdated) {
                try host.inject(.killNode(node))
                try content.write(to: manifest(of: node))
                try host.inject(.startNode(node))
            }
            // A replay would open a1's segment, which removes this file.
            let leftover = "\(fixture.layers(of: F.a1))/MANIFEST.tmp"
            try Data().write(to: URL(fileURLWithPath: leftover))
            try files.removeItem(atPath: layers)
            try files.moveItem(atPath: saved, toPath: layers)
            try fixture.wait { host.status().map(\.state) == [.failed, .up] }
            #expect(files.fileExists(atPath: leftover))
        }
    }

    @Test func `a node that rejoins keeps no annulled part in memory`() throws {
        try F.run(layerBytes: 1 << 20) { fixture in
            fixture.install([F.a1], on: F.a1)
            let end = try fixture.append(after: .zero, to: [F.a1])
            let annulment = Truncation(epoch: VolumeEpoch(1), from: .zero, bound: end)
            fixture.install([F.a1], membership: 2, truncations: [annulment], on: F.a1)
            #expect(fixture.host.bytesHeld == 0)
            try fixture.host.inject(.killNode(F.a1))
            try fixture.host.inject(.startNode(F.a1))
            #expect(fixture.host.bytesHeld == 0)
        }
    }

    @Test func `a node that lost the layers of a volume rejoins once the volume is removed`() throws {
        try F.run { fixture in
            let host = fixture.host
            fixture.install([F.a1], on: F.a1)
            try host.inject(.killNode(F.a1))
            // Leaves a layer file without a manifest.
            let directory = fixture.layers(of: F.a1)
            try FileManager.default.moveItem(atPath: "\(directory)/MANIFEST", toPath: "\(directory)/layer-1")
            try host.inject(.startNode(F.a1))
            #expect(host.status()[0].reason?.contains("find the layers") == true)
            try host.removeVolume(F.volume)
            try fixture.wait { host.status()[0].state == .up }
        }
    }

    @Test func `a node that lost its layers is refilled on request, and keeps its promise`() throws {
        try F.run { fixture in
            let (host, files) = (fixture.host, FileManager.default)
            for node in F.both { fixture.install(F.both, on: node) }
            let end = try fixture.append(3, after: .zero, to: F.both)
            try fixture.wait { host.bytesHeld == 0 }
            fixture.tell(F.a1, .claim(VolumeEpoch(7), claimant: 1))
            try host.inject(.killNode(F.a1))
            let directory = "\(fixture.directory)/\(F.a1)"
            try files.removeItem(atPath: directory)
            try host.inject(.startNode(F.a1))
            #expect(host.status()[0].state == .failed)

            try files.removeItem(atPath: directory)
            try Data().write(to: URL(fileURLWithPath: directory))
            #expect(!host.refill(F.a1), "its directory is unusable")
            try files.removeItem(atPath: directory)
            #expect(host.refill(F.a1))
            #expect(fixture.segment(of: F.a1)?.promised == 7)
            try fixture.wait { host.status()[0].repaired > 0 }
            #expect(fixture.segment(of: F.a1)?.layered == end.value)
        }
    }

    @Test func `a node that waits for its refill keeps no payloads in memory`() throws {
        try F.run { fixture in
            let host = fixture.host
            // Neither has a peer to copy from.
            for node in F.both { fixture.install([node], on: node) }
            let first = try fixture.append(1, after: .zero, to: F.both)
            try fixture.wait { host.bytesHeld == 0 }
            try host.inject(.killNode(F.a1))
            try FileManager.default.removeItem(atPath: "\(fixture.directory)/\(F.a1)")
            try host.inject(.startNode(F.a1))
            try #require(host.refill(F.a1))
            let end = try fixture.append(3, after: first, to: F.both)
            try fixture.wait { fixture.segment(of: F.a2)?.layered == end.value && host.bytesHeld == 0 }
        }
    }

    @Test func `a refill outlasts another node's restart, but does not cover a later loss`() throws {
        try F.run { fixture in
            let host = fixture.host
            func loseLayers() throws {
                try host.inject(.killNode(F.a1))
                let directory = "\(fixture.directory)/\(F.a1)"
                try FileManager.default.moveItem(atPath: directory, toPath: "\(directory)-\(UUID().uuidString)")
                try host.inject(.startNode(F.a1))
            }
            for node in F.both { fixture.install(F.both, on: node) }
            _ = try fixture.append(3, after: .zero, to: F.both)
            try fixture.wait { host.bytesHeld == 0 }
            try loseLayers()
            // The copy waits for the only peer.
            try host.inject(.isolate([F.a2]))
            #expect(host.refill(F.a1))
            #expect(fixture.segment(of: F.a1)?.isUnavailable == true)
            try host.inject(.killNode(F.a2))
            try host.inject(.startNode(F.a2))
            #expect(host.status()[0].state == .up)
            try host.inject(.heal)
            try fixture.wait { host.status()[0].repaired > 0 }
            try loseLayers()
            #expect(host.status()[0].state == .failed)
        }
    }

    /// a1:      | promises | is out ..... | is refused | ............. | rejoins |
    /// journal: | is filled by a2 | cannot create a file | recovers |
    ///
    /// - Parameter target: of a link in place of the next file, whose creation then fails with EISDIR or ENOENT
    @Test(arguments: [".", "missing/file"])
    func `a node does not rejoin until a failed journal has recovered`(target: String) throws {
        try F.run(layerBytes: 1 << 20) { fixture in
            let (host, other) = (fixture.host, fixture.about(group: 2))
            fixture.install([F.a1], on: F.a1)
            other.install([F.a2], on: F.a2)
            fixture.tell(F.a1, .claim(VolumeEpoch(7), claimant: 1))
            var end = try other.append(after: .zero, to: [F.a2])
            try host.inject(.killNode(F.a1))
            let link = "\(fixture.directory)/journal/spare-ahead.new"
            try FileManager.default.createSymbolicLink(atPath: link, withDestinationPath: target)
            try fixture.wait {
                end = try other.append(after: end, to: [F.a2])
                return host.status()[1].state == .failed
            }
            #expect(throws: StorageFailure.self) { try host.inject(.startNode(F.a1)) }
            #expect(fixture.segment(of: F.a1) == nil)

            #expect(unlink(link) == 0)
            try fixture.wait { host.status().map(\.state) == [.up, .up] }
            #expect(fixture.segment(of: F.a1)?.promised == 7)
        }
    }

    @Test func `a scrub restores a damaged manifest`() throws {
        try F.run { fixture in
            fixture.install([F.a1], on: F.a1)
            func scrub() throws -> Int {
                _ = try fixture.host.answer(
                    .scrub(volume: F.volume, group: fixture.group, node: F.a1, layer: 0, chunk: 0))
                return fixture.host.status()[0].repaired
            }
            #expect(try scrub() == 0)
            try Data(repeating: 7, count: 200).write(to: URL(fileURLWithPath: "\(fixture.layers(of: F.a1))/MANIFEST"))
            #expect(try scrub() == 1)
            try fixture.host.inject(.killNode(F.a1))
            try fixture.host.inject(.startNode(F.a1))
            #expect(fixture.host.status()[0].state == .up)
        }
    }

    @Test func `an audit restores a tenure that the journal has lost`() throws {
        try F.run { fixture in
            fixture.install([F.a1], on: F.a1)
            let written = fixture.host.journalStatistics().bytes
            _ = try fixture.host.answer(.audit(volume: F.volume, node: F.a1))
            #expect(fixture.host.journalStatistics().bytes == written)
            let (files, journal) = (FileManager.default, "\(fixture.directory)/journal")
            for name in try files.contentsOfDirectory(atPath: journal) where name.hasPrefix("journal-") {
                try files.removeItem(atPath: "\(journal)/\(name)")
            }
            _ = try fixture.host.answer(.audit(volume: F.volume, node: F.a1))
            try fixture.host.inject(.killNode(F.a1))
            try fixture.host.inject(.startNode(F.a1))
            #expect(fixture.segment(of: F.a1)?.isMember == true)
        }
    }

    @Test func `a node that left before a restart loses its own directory`() throws {
        try F.run { fixture in
            let own = "\(fixture.directory)/other-disk"
            try FileManager.default.createDirectory(atPath: "\(own)/\(F.volume)", withIntermediateDirectories: true)
            fixture.host.removeNode(try #require(NodeID("a3")), directory: own)
            #expect(!FileManager.default.fileExists(atPath: own))
        }
    }
}
