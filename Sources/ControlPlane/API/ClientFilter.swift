// SPDX-License-Identifier: Apache-2.0

internal import NIOCore

/// Hangs up on a client who may not connect.
final class ClientFilter: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = NIOAny

    private let admits: @Sendable (String?) -> Bool
    private var isAdmitted = false

    /// - Parameter admits: decides by the client's IP address, which is nil if the client has already disconnected
    init(admits: @escaping @Sendable (String?) -> Bool) { self.admits = admits }

    func channelActive(context: ChannelHandlerContext) {
        isAdmitted = admits(context.channel.remoteAddress?.ipAddress)
        if isAdmitted { context.fireChannelActive() } else { context.close(promise: nil) }
    }

    /// Closing a TLS connection can take a while, during which a request could still arrive.
    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if isAdmitted { context.fireChannelRead(data) }
    }
}
