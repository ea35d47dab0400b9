// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Glibc
internal import NIOCore

/// Our connection to an engine that has a client in its mailbox; the protocol is in `borealis_client.h`.
final class Knock: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private static let fullPause = TimeAmount.milliseconds(1)
    private static let attemptsMax = 20

    /// Whether the engine has taken the client, or may still take it.
    var isTaken = false

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if unwrapInboundIn(data).readableBytesView.first == UInt8(BX_TAKEN) {
            isTaken = true
        } else if !isTaken {
            // Another engine has started at this address and mistakes the knock for a client.
            context.close(promise: nil)
        }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }

    /// Posts a client's connection to an engine's mailbox, retrying briefly if the mailbox is full.
    ///
    /// - Parameter channel: the channel that will knock, already bound to its address
    static func post(
        _ connection: CInt, to mailbox: String, from channel: any Channel, attempt: Int = 1
    ) -> EventLoopFuture<Void> {
        let port = UInt16(channel.localAddress?.port ?? 0)
        let place = bx_open_place(mailbox)
        let isPosted = place >= 0 && bx_post_client("/proc/self/fd/\(place)", port, connection) == 0
        let code = errno
        if place >= 0 { close(place) }
        guard !isPosted else { return channel.eventLoop.makeSucceededVoidFuture() }
        guard code == EAGAIN, attempt < attemptsMax else {
            return channel.eventLoop.makeFailedFuture(IOError(errnoCode: code, reason: "cannot send to \(mailbox)"))
        }
        return channel.eventLoop.flatScheduleTask(in: fullPause) {
            post(connection, to: mailbox, from: channel, attempt: attempt + 1)
        }.futureResult
    }
}
