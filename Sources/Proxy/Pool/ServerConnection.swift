// SPDX-License-Identifier: Apache-2.0

import Glibc
import Logging
import NIOCore
import NIOPosix
import NIOSSL
internal import NetworkModel
import ProxyCore

/// The engine-independent part of a server connection: connecting and closing.
///
/// Each engine's subclass overrides the marked members and conforms to `PooledBackend`.
class ServerConnection: RelayEnd {
    enum Stage {
        /// From the first byte until the owner's `backendOpened` is called.
        case loggingIn
        /// In the pool, lent, or running internal statements.
        case open
        case closed
    }

    final let id: Int
    final let target: ProxyConfiguration.Address
    final let group: GroupContext
    /// The group's TLS context at the start of the login, which is when the use of TLS is decided. A reload may happen
    /// before the server responds.
    final let targetTLS: NIOSSLContext?
    final let openedAt = Uptime.now()
    final var stage = Stage.loggingIn {
        didSet {
            loginDeadline?.cancel()
            loginDeadline = nil
        }
    }
    /// Retains this object until `stage` changes. A weak reference would permanently slow down every retain of it.
    private var loginDeadline: Scheduled<Void>?
    /// Cancel requests in flight to the server. The connection must not serve another client until they complete.
    final var cancelsUnderWay = 0
    final var releaseDeferred = false
    final var isSpoiled = false
    /// The server has violated the protocol. The messages that arrived with the invalid one are lost, so the client
    /// cannot continue.
    final private(set) var isGarbled = false
    final var ticksLent: Int64 = 0
    final private(set) var usesTLS = false
    /// Bytes received during the login and not yet parsed.
    final var buffer = ByteBuffer()

    init(id: Int, target: ProxyConfiguration.Address, group: GroupContext) {
        self.id = id
        self.target = target
        self.group = group
        targetTLS = group.targetTLS
    }

    final var isOpen: Bool { stage == .open }

    /// Timeout for connecting and logging in.
    private static let loginSeconds: Int64 = 10

    /// Starts connecting and reports the result to the owner.
    ///
    /// Each address of the host is tried on a separate channel. Only the channel that connects gets this handler, and
    /// it is not read until then.
    final func open(on loop: any EventLoop) {
        loginDeadline = loop.assumeIsolated().scheduleTask(in: .seconds(Self.loginSeconds)) {
            self.failed("login to \(self.target) timed out after \(Self.loginSeconds) s")
        }
        ClientBootstrap(group: loop)
            .connectTimeout(.seconds(3))
            .channelOption(.tcpOption(.tcp_nodelay), value: 1)
            .channelOption(.socketOption(.so_keepalive), value: 1)
            .channelOption(.tcpOption(.init(rawValue: TCP_KEEPIDLE)), value: numericCast(Keepalive.idleSeconds))
            .channelOption(.tcpOption(.init(rawValue: TCP_KEEPINTVL)), value: numericCast(Keepalive.intervalSeconds))
            .channelOption(.tcpOption(.init(rawValue: TCP_KEEPCNT)), value: numericCast(Keepalive.probes))
            .channelOption(.writeBufferWaterMark, value: .init(low: 32 << 10, high: 128 << 10))
            .channelOption(.autoRead, value: false)
            .connect(host: target.host, port: target.port)
            .assumeIsolated()
            .whenComplete { result in
                do {
                    try self.enter(try result.get())
                } catch {
                    self.failed("could not connect to \(self.target): \(error)")
                }
            }
    }

    private func enter(_ channel: any Channel) throws {
        // The attempt may have been abandoned in the meantime.
        guard stage == .loggingIn, channel.isActive else {
            channel.close(promise: nil)
            throw ChannelError.ioOnClosedChannel
        }
        try channel.pipeline.syncOperations.addHandler(self)
        connected()
        try channel.syncOptions?.setOption(.autoRead, value: true)
    }

    final func send(_ bytes: ByteBuffer) { write(bytes, flush: true) }

    /// Closes the connection. If it is still connecting, reports a failure to the owner instead.
    final func close() {
        if let context { context.close(promise: nil) } else { failed("the connection attempt was abandoned") }
    }

    /// Starts TLS on the connection.
    final func startTLS(_ tls: NIOSSLContext) throws {
        try addTLS(NIOSSLClientHandler(context: tls, serverHostname: target.serverName))
        usesTLS = true
    }

    // MARK: Channel events

    override final func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        do {
            try received(unwrapInboundIn(data), context)
        } catch {
            group.logger.warning(
                "backend violated the protocol",
                metadata: ["error": "\(error)", "target": "\(target)"])
            isGarbled = true
            violated(error)
        }
    }

    override final func channelReadComplete(context: ChannelHandlerContext) { peer?.flush() }

    override final func errorCaught(context: ChannelHandlerContext, error: any Error) {
        failed("connection to \(target) failed: \(error)")
        context.close(promise: nil)
    }

    override final func channelInactive(context: ChannelHandlerContext) {
        switch stage {
        case .loggingIn: failed("the server closed the connection during login")
        case .open:
            stage = .closed
            lost()
        case .closed: break
        }
    }

    // MARK: To be overridden

    /// The connection has been made.
    func connected() {}

    func received(_ bytes: ByteBuffer, _ context: ChannelHandlerContext) throws {}

    /// The server has violated the protocol.
    func violated(_ error: any Error) {}

    /// The connection could not be made, or broke.
    func failed(_ text: String) {}

    /// An open connection has closed: notify the owner and the client.
    func lost() {}
}

extension ProxyConfiguration.Address {
    /// The SNI name, which the certificate must contain under `verify-full`. Nil if `host` is an IP address; the
    /// certificate must then contain the address that was connected to.
    package var serverName: String? { (try? SocketAddress(ipAddress: host, port: port)) == nil ? host : nil }
}

extension PooledBackend where Self: ServerConnection {
    /// Closes the connection, and reports `error` to the owner if it was not open yet.
    func fail(_ error: Failure) {
        switch stage {
        case .loggingIn:
            stage = .closed
            owner.backendFailed(self, error)
            context?.close(promise: nil)
        case .open: context?.close(promise: nil)
        case .closed: return
        }
    }

    /// Called when a cancel request finishes or, if not `isCertain`, times out. Completes a deferred release.
    func cancelEnded(_ pool: BackendPool<Self>?, isCertain: Bool) {
        if !isCertain { isSpoiled = true }
        cancelsUnderWay -= 1
        if cancelsUnderWay == 0, releaseDeferred {
            releaseDeferred = false
            pool?.release(self)
        }
    }
}
