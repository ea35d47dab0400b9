// SPDX-License-Identifier: Apache-2.0

package import NIOCore

/// One side of a relay between a client and an engine on another machine. It forwards its input to the other side.
///
/// A side reads only while the other is writable, so little is buffered outside the sockets. End of input is forwarded
/// after the last byte, and the opposite direction stays open. Both channels must share an event loop, have auto-read
/// off and allow remote half-closure.
package final class Relay: ChannelInboundHandler {
    package typealias InboundIn = ByteBuffer
    package typealias OutboundOut = ByteBuffer

    private var context: ChannelHandlerContext?
    private var other: Relay?
    /// Whether reading is paused because the other side is not writable.
    private var isHeldUp = false

    package init() {}

    /// Connects the two sides and starts reading.
    package static func join(_ one: Relay, _ two: Relay) {
        (one.other, two.other) = (two, one)
        one.readOn()
        two.readOn()
    }

    package func handlerAdded(context: ChannelHandlerContext) { self.context = context }
    package func handlerRemoved(context: ChannelHandlerContext) { self.context = nil }

    package func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        other?.context?.write(wrapOutboundOut(unwrapInboundIn(data)), promise: nil)
    }

    package func channelReadComplete(context: ChannelHandlerContext) {
        other?.context?.flush()
        readOn()
    }

    private func readOn() {
        guard let taker = other?.context else { return }
        isHeldUp = !taker.channel.isWritable
        if !isHeldUp { context?.read() }
    }

    package func channelWritabilityChanged(context: ChannelHandlerContext) {
        if context.channel.isWritable, let other, other.isHeldUp { other.readOn() }
    }

    package func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case ChannelEvent.inputClosed? = event as? ChannelEvent { other?.finish(.output) }
        context.fireUserInboundEventTriggered(event)
    }

    package func channelInactive(context: ChannelHandlerContext) {
        other?.finish(.all)
        other = nil
    }

    package func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }

    /// Closes the connection, or its outgoing half, after the pending writes.
    private func finish(_ mode: CloseMode) {
        guard let context else { return }
        let channel = context.channel
        context.writeAndFlush(wrapOutboundOut(ByteBuffer())).whenComplete { _ in
            channel.close(mode: mode, promise: nil)
        }
    }
}
