// SPDX-License-Identifier: Apache-2.0

import NIOCore
import PostgresWire
import Testing

@Suite struct StartupPacketTests {
    private func startup() -> ByteBuffer {
        var buffer = ByteBuffer()
        StartupParameters(pairs: [("user", "alice"), ("database", "app"), ("options", "-c a=b")]).write(to: &buffer)
        return buffer
    }

    @Test func `a startup packet reads back whole and byte by byte`() throws {
        var whole = startup()
        let packet = try StartupPacket.read(from: &whole)
        #expect(
            packet
                == .startup(StartupParameters(pairs: [("user", "alice"), ("database", "app"), ("options", "-c a=b")])))
        #expect(whole.readableBytes == 0)
        var partial = ByteBuffer()
        let bytes = Array(startup().readableBytesView)
        for (index, byte) in bytes.enumerated() {
            partial.writeInteger(byte)
            let result = try StartupPacket.read(from: &partial)
            #expect((result != nil) == (index == bytes.count - 1))
        }
    }

    @Test func `a length beyond the server's own limit is refused at once`() {
        var buffer = ByteBuffer(integer: UInt32(10_001))
        #expect(throws: PostgresWireError.badLength(kind: 0, length: 10_001)) { try StartupPacket.read(from: &buffer) }
        var short = ByteBuffer(integer: UInt32(7))
        #expect(throws: PostgresWireError.badLength(kind: 0, length: 7)) { try StartupPacket.read(from: &short) }
    }

    @Test func `a cancel request carries its secret of any length`() throws {
        var buffer = ByteBuffer()
        StartupPacket.writeCancel(processID: 7, secret: Array(1...32), to: &buffer)
        #expect(try StartupPacket.read(from: &buffer) == .cancel(processID: 7, secret: Array(1...32)))
    }

    @Test func `a cancel request without a secret is malformed`() {
        var buffer = ByteBuffer()
        StartupPacket.writeCancel(processID: 7, secret: [], to: &buffer)
        #expect(throws: PostgresWireError.malformed(kind: 0)) { try StartupPacket.read(from: &buffer) }
    }

    @Test(arguments: [
        ("-c a=b", [("a", "b")]), ("-ca=b --work-mem=4MB", [("a", "b"), ("work_mem", "4MB")]),
        (#"-c x=a\ b"#, [("x", "a b")]), ("", []),
    ])
    func `the options parameter is parsed into settings`(text: String, expected: [(String, String)]) {
        let settings = StartupParameters.settings(inOptions: text)
        #expect(settings?.map(\.name) == expected.map(\.0))
        #expect(settings?.map(\.value) == expected.map(\.1))
    }

    @Test func `switches of the server's command line are not options`() {
        #expect(StartupParameters.settings(inOptions: "-d 5") == nil)
        #expect(StartupParameters.settings(inOptions: "-c") == nil)
    }
}
