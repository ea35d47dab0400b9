// SPDX-License-Identifier: Apache-2.0

import Foundation
import Glibc
import NIOCore
import SegmentCore
import StorageNode
import StorageWire
import Testing
import Threads
import VolumeDriver
import VolumeModel

@Suite struct HedgedRequestTests {
    /// A reader of a volume whose nodes a1 and b1 are in separate processes, and the server ends of its connections.
    private static func open() throws -> (reader: VolumeReader, peers: [CInt]) {
        let nodes = [try #require(NodeID("a1")), try #require(NodeID("b1"))]
        let sockets = [try StorageClientTests.listen(), try StorageClientTests.listen()]
        defer { for socket in sockets { close(socket.listener) } }
        let directory = PeerDirectory(
            zip(nodes, sockets).map { PeerAddress(nodes: [$0], host: "127.0.0.1", port: $1.port) })
        let reader = try VolumeReader(volume: VolumeID(1), access: .remote(directory, .plain))
        let peers = sockets.map { accept($0.listener, nil, nil) }
        for peer in peers { receive(10, from: peer) }
        return (reader, peers)
    }

    /// Waits for a greeting or request of `count` bytes.
    private static func receive(_ count: Int, from peer: CInt) {
        var bytes = [UInt8](repeating: 0, count: count)
        recv(peer, &bytes, count, CInt(MSG_WAITALL))
    }

    private static func answer(_ request: UInt64, _ body: ByteBuffer, isError: Bool = false, on peer: CInt) {
        var frame = ByteBuffer()
        Frame.result(request, isError: isError, body).write(to: &frame)
        frame.withUnsafeReadableBytes { bytes in _ = Glibc.send(peer, bytes.baseAddress, bytes.count, 0) }
    }

    private static func tail(upTo lsn: LSN) -> ByteBuffer {
        var tail = ByteBuffer()
        Floor(lsn: lsn, previous: LSN(5)).write(to: &tail)
        return tail
    }

    /// a1: | is asked, hangs ......................
    /// b1:                     | is asked, answers |
    @Test func `a request to a hung storage process is hedged to the next one`() throws {
        let (reader, peers) = try Self.open()
        defer { reader.close() }
        defer { for peer in peers { close(peer) } }
        Thread.detachNewThread {
            Self.receive(24, from: peers[1])
            Self.answer(1, Self.tail(upTo: LSN(7)), on: peers[1])
        }
        let expected: [GroupID: LSN] = [.namespace: LSN(5)]
        #expect(try reader.ends(at: LSN(7)) == expected)
    }

    /// a1: | is asked, hangs, and does not time out ...
    /// b1:                     | is asked, answers |
    @Test func `a hedged request returns without waiting for the silent node`() throws {
        let (reader, peers) = try Self.open()
        defer { reader.close() }
        defer { for peer in peers { close(peer) } }
        let hasReturned = Latch()
        startThread("request") {
            if (try? reader.ends(at: LSN(7), limit: .seconds(86_400))) != nil { hasReturned.open() }
        }
        startThread("b1") {
            Self.receive(24, from: peers[1])
            Self.answer(1, Self.tail(upTo: LSN(7)), on: peers[1])
        }
        #expect(hasReturned.wait(.seconds(60)))
    }

    /// a1: | is asked ............................ | answers
    /// b1:            | is asked, lacks the log |
    ///
    /// A reader that asked b1 only after a1's timeout would be left without an answer.
    @Test func `the next storage process is asked before the first has timed out`() throws {
        let (reader, peers) = try Self.open()
        defer { reader.close() }
        defer { for peer in peers { close(peer) } }
        Thread.detachNewThread {
            for peer in peers { Self.receive(24, from: peer) }
            Self.answer(1, Self.tail(upTo: LSN(6)), on: peers[1])
            Self.answer(1, Self.tail(upTo: LSN(7)), on: peers[0])
        }
        let expected: [GroupID: LSN] = [.namespace: LSN(5)]
        #expect(try reader.ends(at: LSN(7)) == expected)
    }

    /// a1: | is asked ............ | answers
    /// b1:            | is asked | answers
    ///
    /// A reader that asked one after the other would find a1 silent.
    @Test func `requests to all nodes are sent in parallel`() throws {
        let (reader, peers) = try Self.open()
        defer { reader.close() }
        defer { for peer in peers { close(peer) } }
        Thread.detachNewThread {
            for peer in peers { Self.receive(14, from: peer) }
            for (peer, node) in zip(peers, ["a1", "b1"]) {
                let status = """
                    {"nodes": [{"node": "\(node)", "state": "up", "scl": 0, "segments": [], "damaged": 0, "repaired": 0}]}
                    """
                Self.answer(1, ByteBuffer(string: status), on: peer)
            }
        }
        let (nodes, silent) = reader.survey()
        #expect(nodes.map(\.node.description) == ["a1", "b1"])
        #expect(silent == [])
    }

    /// Neither node answers until both are asked. A reader that asked one after the other would find a1 silent.
    @Test(arguments: [("a1 \(StorageHost.collectedMark) that 7 needs", true), ("a1 is down", false)])
    func `a pin is sent to all nodes in parallel, and a node that is down says nothing about an LSN`(
        refusal: String, isMergedAway: Bool
    ) throws {
        let (reader, peers) = try Self.open()
        defer { reader.close() }
        defer { for peer in peers { close(peer) } }
        startThread("nodes") {
            for peer in peers { Self.receive(44, from: peer) }
            Self.answer(1, ByteBuffer(string: refusal), isError: true, on: peers[0])
            Self.answer(1, ByteBuffer(), on: peers[1])
        }
        #expect(reader.isMergedAway(LSN(7), on: reader.nodes) == isMergedAway)
    }
}
