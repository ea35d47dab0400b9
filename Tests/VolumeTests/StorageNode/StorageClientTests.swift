// SPDX-License-Identifier: Apache-2.0

import Foundation
import Glibc
import InMemoryLogging
import Logging
import NIOCore
import SegmentCore
import StorageNode
import StorageWire
import Synchronization
import Testing
import Threads
import VolumeModel

@Suite struct StorageClientTests {
    /// A socket that listens on loopback, and its port.
    static func listen() throws -> (listener: CInt, port: Int) {
        let listener = socket(AF_INET, CInt(SOCK_STREAM.rawValue), 0)
        var (address, length) = (sockaddr_in(), socklen_t(MemoryLayout<sockaddr_in>.size))
        address.sin_family = sa_family_t(AF_INET)
        address.sin_addr.s_addr = UInt32(0x7f00_0001).bigEndian
        let isDone = withUnsafeMutablePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                bind(listener, $0, length) == 0 && Glibc.listen(listener, 1) == 0
                    && getsockname(listener, $0, &length) == 0
            }
        }
        try #require(isDone)
        return (listener, Int(UInt16(bigEndian: address.sin_port)))
    }

    /// A client that has connected, and the socket whose backlog it is in.
    private static func connect(_ role: Frame.Role) throws -> (client: StorageClient, listener: CInt) {
        let (listener, port) = try listen()
        let address = PeerAddress(nodes: [try #require(NodeID("a1"))], host: "127.0.0.1", port: port)
        let isConnected = Latch()
        let client = try StorageClient(address, role: role, security: .plain) { if $0 { isConnected.open() } }
        client.start()
        try #require(isConnected.wait(.seconds(30)))
        return (client, listener)
    }

    @Test func `a slow receiver causes back-pressure and still gets all data`() throws {
        let (client, listener) = try Self.connect(.driver)
        defer { close(listener) }
        let peer = accept(listener, nil, nil)
        defer { close(peer) }
        #expect(client.isWritable)
        var sent = 0
        while client.isWritable {
            try #require(sent < 100 << 20)
            client.send { buffer in for number in 0..<(1 << 16) { buffer.writeInteger(UInt32(sent / 4 + number)) } }
            sent += 4 << 16
        }
        // The data follows a ten-byte greeting.
        var expected = -10
        var piece = [UInt8](repeating: 0, count: 1 << 20)
        while expected < sent {
            let count = recv(peer, &piece, expected < 0 ? -expected : piece.count, 0)
            try #require(count > 0)
            for index in 0..<count where expected + index >= 0 {
                let place = expected + index
                let byte = UInt8(truncatingIfNeeded: (place / 4) >> (8 * (3 - place % 4)))
                if piece[index] != byte { try #require(piece[index] == byte, "at \(place)") }
            }
            expected += count
        }
        #expect(expected == sent)
        try until { client.isWritable }
        client.close()
        #expect(recv(peer, &piece, 1, 0) == 0)
    }

    @Test func `buffering for a hung receiver is bounded`() throws {
        let (client, listener) = try Self.connect(.driver)
        defer { close(listener) }
        defer { client.close() }
        let peer = accept(listener, nil, nil)
        defer { close(peer) }
        var kept = 0
        for _ in 0..<320 {
            client.send { buffer in kept += buffer.writeRepeatingByte(0, count: 1 << 20) }
        }
        #expect(kept < 256 << 20)
        // The buffered data arrives after a ten-byte greeting, which frees the buffer.
        var piece = [UInt8](repeating: 0, count: 1 << 20)
        var missing = 10 + kept
        while missing > 0 {
            let count = recv(peer, &piece, min(piece.count, missing), 0)
            try #require(count > 0)
            missing -= count
        }
        try until { client.isWritable }
        client.send { buffer in missing = buffer.writeRepeatingByte(0, count: 1) }
        #expect(missing == 1)
    }

    @Test func `the buffer for a steadily lagging receiver stays proportional to its lag`() throws {
        let (client, listener) = try Self.connect(.driver)
        defer { close(listener) }
        defer { client.close() }
        let peer = accept(listener, nil, nil)
        defer { close(peer) }
        var piece = [UInt8](repeating: 0, count: 1 << 20)
        var capacity = 0
        for round in 0..<512 {
            client.send { buffer in
                buffer.writeRepeatingByte(0, count: 1 << 20)
                capacity = max(capacity, buffer.capacity)
            }
            // It is 32 MiB behind.
            guard round >= 32 else { continue }
            let count = recv(peer, &piece, piece.count, CInt(MSG_WAITALL))
            try #require(count == piece.count)
        }
        #expect(capacity <= 128 << 20)
    }

    @Test func `a response sent in pieces is reassembled`() throws {
        let (client, listener) = try Self.connect(.peer)
        defer { close(listener) }
        defer { client.close() }
        let peer = accept(listener, nil, nil)
        defer { close(peer) }
        Thread.detachNewThread {
            // A 10-byte greeting and the first request, of 14 bytes.
            var asked = [UInt8](repeating: 0, count: 24)
            recv(peer, &asked, asked.count, CInt(MSG_WAITALL))
            var frames = ByteBuffer()
            Frame.piece(1, ByteBuffer(string: "in ")).write(to: &frames)
            Frame.piece(1, ByteBuffer(string: "three ")).write(to: &frames)
            Frame.result(1, isError: false, ByteBuffer(string: "pieces")).write(to: &frames)
            frames.withUnsafeReadableBytes { bytes in _ = Glibc.send(peer, bytes.baseAddress, bytes.count, 0) }
        }
        let answer = try client.call(.inventory())
        #expect(String(buffer: answer) == "in three pieces")
    }

    @Test func `a client backs off from a server that closes every connection`() throws {
        let (client, listener) = try Self.connect(.peer)
        defer { close(listener) }
        defer { client.close() }
        let start = ContinuousClock.now
        for _ in 0..<6 { close(accept(listener, nil, nil)) }
        // Five pauses that double from 20 ms add up to 620 ms.
        #expect(start.duration(to: .now) > .milliseconds(500))
    }

    @Test func `a host logs the version of a hello that it refuses`() throws {
        let (listener, port) = try Self.listen()
        close(listener)
        let log = InMemoryLogHandler()
        let logger = Logger(label: "test") { _ in log }
        try HostFixture.run(port: port, logger: logger) { _ in
            let address = PeerAddress(nodes: HostFixture.both, host: "127.0.0.1", port: port)
            let isConnected = Latch()
            let client = try StorageClient(address, role: .tool, security: .plain) { if $0 { isConnected.open() } }
            client.start()
            defer { client.close() }
            try #require(isConnected.wait(.seconds(30)))
            client.send(Frame.hello(version: 99, .tool))
            try until { log.entries.contains { $0.metadata["version"]?.description == "99" } }
        }
    }

    @Test func `a claim does not overtake the append that was sent with it`() throws {
        let (listener, port) = try Self.listen()
        close(listener)
        try HostFixture.run(port: port) { fixture in
            let (volume, node) = (HostFixture.volume, HostFixture.a1)
            fixture.install(HostFixture.both, on: node)
            let address = PeerAddress(nodes: HostFixture.both, host: "127.0.0.1", port: port)
            let isConnected = Latch()
            let report = Mutex<SegmentReport?>(nil)
            let client = try StorageClient(
                address, role: .driver, security: .plain, onConnect: { if $0 { isConnected.open() } },
                onReply: { answers in
                    for case .report(let found) in answers.map(\.reply) { report.withLock { $0 = found } }
                })
            client.start()
            defer { client.close() }
            try #require(isConnected.wait(.seconds(30)))
            let part = fixture.part(after: .zero, to: [node])
            let frames: [Frame] = [
                .append(nodes: [node], part.header, vdl: .zero, membership: part.membership, payload: part.payload),
                .message(
                    volume, fixture.group, to: node, from: nil, create: false, .claim(VolumeEpoch(2), claimant: 7),
                    payload: nil),
            ]
            client.send { buffer in for frame in frames { frame.write(to: &buffer) } }
            try until { report.withLock { $0 != nil } }
            #expect(report.withLock { $0?.headers } == [part.header])
        }
    }

    @Test func `a client that nobody answers can be closed`() throws {
        let (client, listener) = try Self.connect(.peer)
        #expect(client.isWritable)
        close(listener)
        client.close()
        #expect(!client.isWritable)
        #expect(throws: CallFailure.self) { try client.call(.inventory()) }
    }
}
