// SPDX-License-Identifier: Apache-2.0

import Crypto
import Foundation
import Keyring
import Logging
import NIOCore
import SegmentCore
import StorageNode
import StorageWire
import Testing
import VolumeModel

/// A host with one node, and the test as its peer.
@Suite final class LineageTests {
    private let directory = FileManager.default.temporaryDirectory.path + "/lineage-\(UUID().uuidString)"
    private var file: URL { URL(fileURLWithPath: "\(directory)/lineage") }
    /// The copy in the node's own directory.
    private var witness: String { "\(directory)/own/lineage" }
    private var peer = Lineage(owner: 1, generations: [1: 5])

    deinit { try? FileManager.default.removeItem(atPath: directory) }

    /// - Parameter isAlone: the node has its own directory, which is the only witness
    private func withHost(isAlone: Bool = false, _ body: (StorageHost) throws -> Void) throws {
        let names = isAlone ? ["a1"] : ["a1", "b1"]
        let peers = names.map { PeerAddress(nodes: [NodeID($0)!], host: "127.0.0.1", port: 1) }
        var configuration = StorageHostConfiguration(
            directory: directory, nodes: peers[0].nodes, peers: PeerDirectory(peers), listenHost: "127.0.0.1",
            listenPort: 0, security: .plain)
        configuration.journalFileBytes = 1 << 20
        configuration.generationMilliseconds = 10
        if isAlone {
            try FileManager.default.createDirectory(atPath: "\(directory)/own", withIntermediateDirectories: true)
            configuration.nodeDirectories = [HostFixture.a1: "\(directory)/own"]
        }
        let keys = FixedVolumeKey(SymmetricKey(size: .bits256))
        let host = try StorageHost(configuration, keys: keys, logger: Logger(label: "test"))
        try host.start()
        defer { host.stop(within: patience) }
        try body(host)
    }

    /// - Returns: the host's generation
    @discardableResult
    private func exchange(with host: StorageHost) throws -> UInt64? {
        var bytes = try host.answer(.lineage(peer))
        let answer = try #require(Lineage(readingFrom: &bytes))
        peer.merge(answer)
        return answer.generations[answer.owner]
    }

    /// Runs the host twice, and puts back the file that the first run left.
    private func rollBack() throws {
        try withHost { host in try until { try exchange(with: host) == 1 } }
        let copy = try Data(contentsOf: file)
        try withHost { host in
            try until { try exchange(with: host) == 2 }
            #expect(host.status().map(\.state) == [.up])
        }
        try copy.write(to: file)
    }

    @Test func `nodes of a rolled-back directory stay failed, even after a restart without the peer`() throws {
        try rollBack()
        try withHost { try exchange(with: $0) }
        try withHost { #expect($0.status().map(\.state) == [.failed]) }
    }

    /// The file is directory 9's. It has generation 4 of directory 7, its own generation 3, and a1 as rolled back.
    @Test func `a file in the documented format is read`() throws {
        try withHost { _ in }
        let text = "QlhMSU5FQTFjin03CQAAAAAAAAACAAAABwAAAAAAAAAEAAAAAAAAAAkAAAAAAAAAAwAAAAAAAAABAAAAAWE="
        let content = try #require(Data(base64Encoded: text))
        try content.write(to: file)
        try withHost { host in
            #expect(host.status().map(\.state) == [.failed])
            var bytes = try host.answer(.lineage(peer))
            let answer = try #require(Lineage(readingFrom: &bytes))
            #expect(answer.owner == 9 && answer.generation(of: 7) == 4)
        }
    }

    @Test func `a node that joins after the rollback is not blamed for it`() throws {
        try rollBack()
        try withHost { host in
            try exchange(with: host)
            try host.addNode(HostFixture.a2, directory: nil)
            try exchange(with: host)
            #expect(host.status().map(\.state) == [.failed, .up])
        }
    }

    @Test(arguments: [false, true])
    func `a deleted or damaged file starts a new lineage`(isDamaged: Bool) throws {
        try rollBack()
        var bytes = try Data(contentsOf: file)
        #expect(bytes.starts(with: "BXLINEA1".utf8))
        bytes[bytes.count - 12] ^= 1
        if isDamaged { try bytes.write(to: file) } else { try FileManager.default.removeItem(at: file) }
        try withHost { host in
            try exchange(with: host)
            #expect(host.status().map(\.state) == [.up])
        }
    }

    @Test func `a node whose copy cannot be read is out, and is judged once it can`() throws {
        try withHost(isAlone: true) { _ in }
        let copy = try Data(contentsOf: file)
        try withHost(isAlone: true) { _ in }
        try copy.write(to: file)
        try FileManager.default.moveItem(atPath: witness, toPath: witness + ".away")
        // Not even root can read a link to itself.
        try FileManager.default.createSymbolicLink(atPath: witness, withDestinationPath: witness)
        try withHost(isAlone: true) { host in
            try #require(host.status().map(\.state) == [.failed])
            // This run has counted up to the generation of the node's copy.
            try until { try Data(contentsOf: file) != copy }
            try #require(rename(witness + ".away", witness) == 0)
            try until { host.status()[0].reason?.contains("older copy") == true }
        }
        try withHost(isAlone: true) { #expect($0.status().map(\.state) == [.failed]) }
    }

    @Test func `a node whose copy cannot be written is out until it can`() throws {
        try FileManager.default.createDirectory(atPath: witness, withIntermediateDirectories: true)
        try withHost(isAlone: true) { host in
            try until { host.status()[0].state == .failed }
            try FileManager.default.removeItem(atPath: witness)
            try until { host.status()[0].state == .up && FileManager.default.fileExists(atPath: witness) }
        }
    }

    @Test func `the lineage call encodes to the expected bytes`() {
        var bytes = ByteBuffer()
        ServiceCall.lineage(peer).write(to: &bytes)
        #expect(bytes.hexDump(format: .compact) == "0e01000000000000000100000001000000000000000500000000000000")
        #expect(ServiceCall(readingFrom: &bytes) == .lineage(peer))
    }
}
