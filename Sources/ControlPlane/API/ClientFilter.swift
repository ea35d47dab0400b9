// SPDX-License-Identifier: Apache-2.0

internal import NIOCore

/// Hangs up on a client who may not connect, before anything of his is read.
final class Doorkeeper: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = NIOAny

    private let admits: @Sendable (String?) -> Bool

    /// - Parameter admits: decides by the client's IP address, which is nil if he has gone again
    init(admits: @escaping @Sendable (String?) -> Bool) { self.admits = admits }

    func channelActive(context: ChannelHandlerContext) {
        guard admits(context.channel.remoteAddress?.ipAddress) else { return context.close(promise: nil) }
        context.fireChannelActive()
    }
}
