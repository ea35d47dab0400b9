// SPDX-License-Identifier: Apache-2.0

import NIOCore
import NIOPosix
import PostgresWire

/// Sends one CancelRequest over a dedicated connection and waits until the other side closes it.
///
/// <https://www.postgresql.org/docs/current/protocol-flow.html#PROTOCOL-FLOW-CANCELING-REQUESTS>: until the server has
/// closed the connection, the request may still hit a later query.
enum CancelSender {
    private final class Handler: ChannelInboundHandler {
        typealias InboundIn = ByteBuffer
        typealias OutboundOut = ByteBuffer

        let packet: ByteBuffer

        init(packet: ByteBuffer) { self.packet = packet }

        func channelActive(context: ChannelHandlerContext) {
            context.writeAndFlush(wrapOutboundOut(packet), promise: nil)
        }

        func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }
    }

    /// Cancel requests go unencrypted even to servers with TLS, as libpq's did before version 17.
    ///
    /// - Returns: whether the request can have no further effect; false after a timeout. It never fails.
    static func send(
        to target: ProxyConfiguration.Address, processID: UInt32, secret: [UInt8], on loop: any EventLoop
    ) -> EventLoopFuture<Bool> {
        var packet = ByteBuffer()
        StartupPacket.writeCancel(processID: processID, secret: secret, to: &packet)
        let bytes = packet
        return ClientBootstrap(group: loop)
            .connectTimeout(.seconds(3))
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(Handler(packet: bytes))
                }
            }
            .connect(host: target.host, port: target.port)
            .flatMap { channel in
                let deadline = loop.now + .seconds(5)
                loop.scheduleTask(deadline: deadline) { channel.close(promise: nil) }
                return channel.closeFuture.map { loop.now < deadline }
            }
            // Without a connection, nothing was sent.
            .recover { _ in true }
    }
}
