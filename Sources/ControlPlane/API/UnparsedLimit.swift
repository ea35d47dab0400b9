// SPDX-License-Identifier: Apache-2.0

internal import NIOCore

/// Hangs up on a client whose bytes pile up in the HTTP decoder. Goes after that decoder.
///
/// The decoder's own limits miss the spaces before a header's value, and all that follows an `Upgrade` request.
final class UnparsedLimit: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = NIOAny

    private static let bytesMax = 1 << 20
    private let counter = Counter()

    /// Counts the bytes that have arrived since the decoder last produced something.
    private final class Counter: ChannelInboundHandler {
        typealias InboundIn = ByteBuffer

        var bytes = 0

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            bytes += unwrapInboundIn(data).readableBytes
            if bytes > UnparsedLimit.bytesMax { context.close(promise: nil) } else { context.fireChannelRead(data) }
        }
    }

    func handlerAdded(context: ChannelHandlerContext) {
        do { try context.pipeline.syncOperations.addHandler(counter, position: .first) } catch {
            context.close(promise: nil)
        }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        counter.bytes = 0
        context.fireChannelRead(data)
    }
}
