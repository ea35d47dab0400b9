// SPDX-License-Identifier: Apache-2.0

import MySQLWire
import NIOCore
import Testing

@Suite struct MySQLWireTests {
    @Test(arguments: [0, 1, 0xfa, 0xfb, 0xffff, 0x1_0000, 0xff_ffff, 0x100_0000, UInt64.max])
    func `a length-encoded integer round-trips, and is not read if truncated`(value: UInt64) {
        var buffer = ByteBuffer()
        buffer.writeLengthEncoded(value)
        for length in 0..<buffer.readableBytes {
            var cut = buffer.getSlice(at: 0, length: length) ?? ByteBuffer()
            #expect(cut.readLengthEncoded() == nil)
        }
        #expect(buffer.readLengthEncoded() == value)
        #expect(buffer.readableBytes == 0)
    }

    @Test(arguments: [0, 5, 0xff_fffe, 0xff_ffff, 0x100_0000, 0x1ff_fffe])
    func `a payload of any length is split into packets and reassembled`(length: Int) throws {
        let payload = ByteBuffer(repeating: 7, count: length)
        var wire = ByteBuffer()
        let next = MySQLPacket.write(payload, sequence: 250, to: &wire)
        #expect(next == UInt8(truncatingIfNeeded: 250 + length / 0xff_ffff + 1))
        var reader = MySQLPayloadReader(limit: 1 << 26)
        var fed = ByteBuffer()
        var result: ByteBuffer?
        while result == nil, let slice = wire.readSlice(length: min(1 << 20, wire.readableBytes)),
            slice.readableBytes > 0
        {
            fed.writeImmutableBuffer(slice)
            result = try reader.read(from: &fed)?.payload
        }
        #expect(result == payload)
    }

    @Test func `a payload above the limit is refused before it is read`() {
        var wire = ByteBuffer(integer: UInt32(1000), endianness: .little)
        var reader = MySQLPayloadReader(limit: 999)
        #expect(throws: MySQLWireError.tooLong(1000)) { try reader.read(from: &wire) }
    }

    /// Recorded from MariaDB 10.11.
    private static let greeting: [UInt8] =
        [10] + Array("5.5.5-10.11.19-MariaDB-0+deb12u1".utf8) + [0, 4, 0, 0, 0] + Array("+O/;wj.E".utf8)
        + [0, 0xfe, 0xf7, 0x08, 0x02, 0x00, 0xff, 0x81, 0x15, 0, 0, 0, 0, 0, 0, 0x1d, 0, 0, 0]
        + Array("N;{{u\\J?<NVB".utf8) + [0] + Array("mysql_native_password".utf8) + [0]

    @Test func `the challenge is assembled from its two parts in a whole greeting of protocol 10`() {
        func challenge(_ bytes: some Sequence<UInt8>) -> [UInt8]? {
            try? MySQLHandshake(reading: ByteBuffer(bytes: bytes)).challenge
        }
        #expect(challenge(Self.greeting) == Array("+O/;wj.EN;{{u\\J?<NVB".utf8))
        // The name of the method is not needed.
        for count in 0..<Self.greeting.count - 22 { #expect(challenge(Self.greeting[..<count]) == nil) }
        #expect(challenge([9] + Self.greeting.dropFirst()) == nil)
    }

    @Test func `MySQL asks for its own plugin with a new challenge`() throws {
        let challenge = Array("abcdefghijklmnopqrst".utf8)
        let request = ByteBuffer(bytes: [0xfe] + Array("caching_sha2_password".utf8) + [0] + challenge + [0])
        let expected = MySQLAuthSwitch(plugin: MySQLScrambles.cachingSHA2, challenge: challenge)
        #expect(try MySQLAuthSwitch(reading: request) == expected)
    }

    @Test func `a string longer than its packet is rejected`() {
        var fields = ByteBuffer(bytes: [2, 0x61, 0x62, 0, 9, 0x61])
        #expect((0..<3).map { _ in fields.readLengthEncodedString() } == ["ab", "", nil])
    }

    @Test func `handshake packets read back`() throws {
        let handshake = MySQLHandshake(
            serverVersion: "8.0.36", connectionID: 77, challenge: Array(1...20), capabilities: .offered,
            plugin: MySQLScrambles.cachingSHA2)
        var payload = ByteBuffer()
        handshake.write(to: &payload)
        #expect(try MySQLHandshake(reading: payload) == handshake)
        let response = MySQLHandshakeResponse(
            capabilities: .offered, user: "alice", authentication: [1, 2, 3], database: "app",
            plugin: MySQLScrambles.native, attributes: ["_client_name": "test"])
        var answer = ByteBuffer()
        response.write(to: &answer)
        #expect(try MySQLHandshakeResponse(reading: answer) == response)
        for length in 0..<answer.readableBytes {
            _ = try? MySQLHandshakeResponse(reading: answer.getSlice(at: 0, length: length) ?? ByteBuffer())
        }
        #expect(!MySQLHandshakeResponse.isTLSRequest(answer))
        var tls = ByteBuffer()
        MySQLHandshakeResponse(
            capabilities: [.tls, .protocol41], user: "", authentication: [], database: nil, plugin: nil
        )
        .writeTLSRequest(to: &tls)
        #expect(MySQLHandshakeResponse.isTLSRequest(tls))
    }

    @Test func `compression is not on offer`() {
        #expect(!MySQLCapabilities.offered.contains(.compress) && !MySQLCapabilities.offered.contains(.zstd))
    }

    @Test func `a native password response verifies against the stored digest`() {
        let challenge: [UInt8] = Array(1...20)
        // SHA1(SHA1("secret")): SELECT PASSWORD('secret') in MariaDB.
        let stored: [UInt8] = [
            0x14, 0xe6, 0x55, 0x67, 0xab, 0xdb, 0x51, 0x35, 0xd0, 0xcf, 0xd9, 0xa7, 0x0b, 0x30, 0x32, 0xc1, 0x79, 0xa4,
            0x9e, 0xe7,
        ]
        let answer = MySQLScrambles.native(password: Array("secret".utf8), challenge: challenge)
        #expect(MySQLScrambles.verifyNative(answer, challenge: challenge, stored: stored))
        #expect(!MySQLScrambles.verifyNative(answer, challenge: Array(2...21), stored: stored))
        #expect(MySQLScrambles.native(password: [], challenge: challenge).isEmpty)
        #expect(MySQLScrambles.cachingSHA2(password: Array("secret".utf8), challenge: challenge).count == 32)
    }

    @Test func `seeded garbage never traps`() {
        var state: UInt64 = 99
        func next() -> UInt64 {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return state >> 33
        }
        for _ in 0..<50_000 {
            var buffer = ByteBuffer()
            if next() % 2 == 0 { buffer.writeInteger(UInt8([0, 10, 0xfe, 0xff][Int(next() % 4)])) }
            for _ in 0..<next() % 80 { buffer.writeInteger(UInt8(truncatingIfNeeded: next())) }
            _ = try? MySQLHandshake(reading: buffer)
            _ = try? MySQLHandshakeResponse(reading: buffer)
            _ = try? MySQLOK(reading: buffer)
            _ = try? MySQLServerError(reading: buffer)
            _ = try? MySQLAuthSwitch(reading: buffer)
            var reader = MySQLPayloadReader(limit: 1 << 16)
            _ = try? reader.read(from: &buffer)
        }
    }
}
