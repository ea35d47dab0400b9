// SPDX-License-Identifier: Apache-2.0

internal import Glibc
internal import NIOCore
internal import NIOPosix

/// A PostgreSQL client's request to cancel a statement. It comes on a new connection, which balancing would lead to
/// another instance than the statement's.
///
/// <https://www.postgresql.org/docs/15/protocol-flow.html>, "Canceling Requests in Progress"
struct CancelRequest {
    private static let code: UInt32 = 80_877_102
    /// Length, code, process id and the longest secret of protocol 3.2.
    private static let bytesMax = 12 + 256
    private static let patience = TimeAmount.seconds(2)

    private let message: ByteBuffer

    /// Reads the request if that is what has arrived on a socket. Anything else stays unread.
    init?(from connection: CInt) {
        var bytes = [UInt8](repeating: 0, count: Self.bytesMax)
        let count = recv(connection, &bytes, bytes.count, CInt(MSG_PEEK | MSG_DONTWAIT))
        message = ByteBuffer(bytes: bytes.prefix(max(count, 0)))
        guard let (length, code) = message.peekMultipleIntegers(as: (UInt32, UInt32).self), length == count,
            code == Self.code
        else { return nil }
        recv(connection, &bytes, count, CInt(MSG_DONTWAIT))
    }

    /// Sends the request to each instance. Those that do not know its secret ignore it.
    ///
    /// - Returns: a future that completes once all have closed their connections, which is their only answer
    func send(to instances: [EndpointTopology.Instance], on eventLoop: any EventLoop) -> EventLoopFuture<Void> {
        let message = message
        let answers = instances.map { instance in
            let address = Result { try SocketAddress(ipAddress: instance.host, port: instance.port) }
            return eventLoop.makeCompletedFuture(address)
                .flatMap { ClientBootstrap(group: eventLoop).connectTimeout(Self.patience).connect(to: $0) }
                .flatMap { channel in
                    channel.writeAndFlush(message, promise: nil)
                    eventLoop.scheduleTask(in: Self.patience) { channel.close(promise: nil) }
                    return channel.closeFuture
                }
        }
        return .andAllComplete(answers, on: eventLoop)
    }
}
