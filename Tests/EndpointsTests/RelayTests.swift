// SPDX-License-Identifier: Apache-2.0

import Endpoints
import NIOCore
import NIOEmbedded
import Testing

@Suite struct RelayTests {
    /// Counts how often a channel is asked to read.
    private final class Reads: ChannelOutboundHandler {
        typealias OutboundIn = ByteBuffer
        var count = 0

        func read(context: ChannelHandlerContext) {
            count += 1
            context.read()
        }
    }

    private static func end() -> (channel: EmbeddedChannel, reads: Reads, relay: Relay) {
        let (reads, relay) = (Reads(), Relay())
        return (EmbeddedChannel(handlers: [reads, relay]), reads, relay)
    }

    @Test func `reading pauses while the other side is not writable`() throws {
        let (client, engine) = (Self.end(), Self.end())
        Relay.join(client.relay, engine.relay)
        let before = engine.reads.count
        try engine.channel.writeInbound(ByteBuffer(string: "a row"))
        #expect(try client.channel.readOutbound(as: ByteBuffer.self) == ByteBuffer(string: "a row"))
        #expect(engine.reads.count == before + 1)

        client.channel.isWritable = false
        client.channel.pipeline.fireChannelWritabilityChanged()
        try engine.channel.writeInbound(ByteBuffer(string: "another"))
        #expect(engine.reads.count == before + 1)
        client.channel.isWritable = true
        client.channel.pipeline.fireChannelWritabilityChanged()
        #expect(engine.reads.count == before + 2)
        #expect(try client.channel.readOutbound(as: ByteBuffer.self) == ByteBuffer(string: "another"))
        for channel in [client.channel, engine.channel] { _ = try channel.finish(acceptAlreadyClosed: true) }
    }

    @Test func `when one side closes, the other is closed after the remaining bytes are sent`() throws {
        let (client, engine) = (Self.end(), Self.end())
        Relay.join(client.relay, engine.relay)
        try engine.channel.writeInbound(ByteBuffer(string: "too many clients"))
        _ = try engine.channel.finish()
        #expect(try client.channel.readOutbound(as: ByteBuffer.self) == ByteBuffer(string: "too many clients"))
        #expect(throws: ChannelError.alreadyClosed) { try client.channel.finish() }
    }
}
