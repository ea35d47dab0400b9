// SPDX-License-Identifier: Apache-2.0

internal import Glibc
internal import NIOCore
internal import NIOPosix
internal import NetworkModel

/// A client connection being routed from an endpoint to an engine.
///
/// The endpoint holds the connection but reads nothing from it except a `CancelRequest`. Once an engine has taken it,
/// client and engine communicate directly, and the endpoint only keeps a descriptor to shut it down if the topology
/// changes. An engine on another machine cannot take the connection, so its traffic is relayed (`Relay`). While no
/// instance is available the client waits, for at most `EndpointService.holdSeconds`, and so rides out a failover.
final class Client {
    private static let retryPause = TimeAmount.milliseconds(25)
    /// A local connection succeeds immediately or never. Detecting a frozen instance is the supervisor's job.
    private static let connectTimeout = TimeAmount.seconds(2)

    private let connection: CInt
    private let endpoint: String
    private let service: EndpointService
    private let eventLoop: any EventLoop
    private let deadline: NIODeadline
    private var failed: Set<String> = []
    private var isWaiting = false
    /// How many times this client has found an instance's mailbox full.
    private var putOffs = 0
    private static let putOffsMax = 20

    /// - Parameter connection: the client's socket, which is closed when the client is done
    init(_ connection: CInt, endpoint: String, service: EndpointService, eventLoop: any EventLoop) {
        self.connection = connection
        self.endpoint = endpoint
        self.service = service
        self.eventLoop = eventLoop
        deadline = .now() + .seconds(EndpointService.holdSeconds)
    }

    /// Whether the client has closed its side of the connection.
    private var hasLeft: Bool {
        let hasClosed: Int16 = 0x2000  // POLLRDHUP, which Swift's Glibc lacks
        var look = pollfd(fd: connection, events: hasClosed, revents: 0)
        return poll(&look, 1, 0) > 0
    }

    func findInstance() {
        // The sender of a cancel request need not wait.
        let isGone = hasLeft
        if let request = CancelRequest(from: connection) { return forward(request) }
        guard !isGone else { return end() }
        guard let lease = service.state.lease(at: endpoint, except: failed) else { return wait() }
        guard let mailbox = lease.instance.mailbox else { return relay(lease) }
        let bound = NIOLoopBound((self, Knock()), eventLoop: eventLoop)
        let (connection, instance) = (connection, lease.instance)
        do {
            // Connect from the engine's own address, which identifies the connection as a knock.
            try ClientBootstrap(group: eventLoop)
                .connectTimeout(Self.connectTimeout)
                .bind(to: SocketAddress(ipAddress: instance.host, port: 0))
                .channelInitializer { channel in
                    Knock.post(connection, to: mailbox, from: channel).flatMapThrowing {
                        try channel.pipeline.syncOperations.addHandler(bound.value.1)
                    }
                }
                .connect(to: SocketAddress(ipAddress: instance.host, port: instance.port))
                .whenComplete { result in
                    let (client, knock) = bound.value
                    switch result {
                    case .success(let channel): client.follow(knock, channel, lease)
                    case .failure(ChannelError.connectTimeout): client.part(lease, isRefused: false)
                    case .failure(let error as IOError) where error.errnoCode == EAGAIN: client.putOff(lease)
                    case .failure: client.part(lease, isRefused: true)
                    }
                }
        } catch { part(lease, isRefused: true) }
    }

    private func follow(_ knock: Knock, _ channel: any Channel, _ lease: EndpointState.Lease) {
        stopWaiting()
        let bound = NIOLoopBound((self, knock), eventLoop: eventLoop)
        let end: @Sendable () -> Void = {
            channel.eventLoop.execute {
                // The engine may be taking the client right now, so it must not be routed elsewhere.
                bound.value.1.isTaken = true
                channel.close(promise: nil)
            }
        }
        if !service.state.confirm(lease, close: end) { end() }
        channel.closeFuture.whenComplete { _ in
            let (client, knock) = bound.value
            client.part(lease, isRefused: !knock.isTaken)
        }
    }

    private func forward(_ request: CancelRequest) {
        let bound = NIOLoopBound(self, eventLoop: eventLoop)
        request.send(to: service.state.instances(behind: endpoint), on: eventLoop)
            .whenComplete { _ in bound.value.end() }
    }

    // MARK: - Another machine

    private func relay(_ lease: EndpointState.Lease) {
        let instance = lease.instance
        guard let address = try? SocketAddress(ipAddress: instance.host, port: instance.port) else {
            return part(lease, isRefused: true)
        }
        let bound = NIOLoopBound((self, Relay(), Relay()), eventLoop: eventLoop)
        relayed { bound.value.1 }.connect(to: address).whenComplete { result in
            if case .failure(let error) = result {
                bound.value.0.service.reachability.note(error, connectingTo: address, on: bound.eventLoop)
            }
            // Nothing has been read from the client yet, so it can still go to another instance.
            guard case .success(let engine) = result else { return bound.value.0.part(lease, isRefused: true) }
            bound.value.0.open { bound.value.2 }.whenComplete { result in
                let (client, far, near) = bound.value
                guard case .success(let channel) = result else {
                    engine.close(promise: nil)
                    return client.part(lease, isRefused: true)
                }
                Relay.join(near, far)
                client.follow(channel, lease)
            }
        }
    }

    /// Returns a bootstrap for a relay's channels.
    private func relayed(_ relay: @escaping @Sendable () -> Relay) -> ClientBootstrap {
        ClientBootstrap(group: eventLoop)
            .connectTimeout(Self.connectTimeout)
            .channelOption(.autoRead, value: false)
            .channelOption(.allowRemoteHalfClosure, value: true)
            // The engine's own probes end at the relay, and would never find that a client has vanished.
            .channelOption(.socketOption(.so_keepalive), value: 1)
            .channelOption(.tcpOption(.init(rawValue: TCP_KEEPIDLE)), value: numericCast(Keepalive.idleSeconds))
            .channelOption(.tcpOption(.init(rawValue: TCP_KEEPINTVL)), value: numericCast(Keepalive.intervalSeconds))
            .channelOption(.tcpOption(.init(rawValue: TCP_KEEPCNT)), value: numericCast(Keepalive.probes))
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture { try channel.pipeline.syncOperations.addHandler(relay()) }
            }
    }

    /// Opens a channel on a duplicate of the client's descriptor.
    private func open(_ relay: @escaping @Sendable () -> Relay) -> EventLoopFuture<any Channel> {
        let copy = fcntl(connection, F_DUPFD_CLOEXEC, 0)
        guard copy >= 0 else {
            return eventLoop.makeFailedFuture(IOError(errnoCode: errno, reason: "cannot duplicate a client's socket"))
        }
        return relayed(relay).withConnectedSocket(copy)
    }

    /// - Parameter channel: the client's channel, closed once all the engine's output has been forwarded
    private func follow(_ channel: any Channel, _ lease: EndpointState.Lease) {
        stopWaiting()
        let bound = NIOLoopBound(self, eventLoop: eventLoop)
        if !service.state.confirm(lease, close: { channel.close(promise: nil) }) { channel.close(promise: nil) }
        channel.closeFuture.whenComplete { _ in bound.value.part(lease, isRefused: false) }
    }

    // MARK: - Releasing and retrying

    /// Retries later because the instance has a backlog of clients. Only a persistent backlog counts as a refusal.
    private func putOff(_ lease: EndpointState.Lease) {
        guard putOffs < Self.putOffsMax else { return part(lease, isRefused: true) }
        putOffs += 1
        service.state.release(lease)
        wait()
    }

    /// Releases the lease and ends the connection. If the instance refused the client, even though the supervisor
    /// considers it available, tries another instance or waits instead.
    private func part(_ lease: EndpointState.Lease, isRefused: Bool) {
        service.state.release(lease)
        if !hasLeft { service.alarm() }
        guard isRefused else { return end() }
        failed.insert(lease.instance.id)
        findInstance()
    }

    private func wait() {
        failed = []
        guard NIODeadline.now() < deadline else { return end() }
        if !isWaiting {
            guard service.state.beginWaiting(at: endpoint, limit: EndpointService.waitingMax) else { return end() }
            isWaiting = true
            service.alarm()
        }
        let bound = NIOLoopBound(self, eventLoop: eventLoop)
        eventLoop.scheduleTask(in: Self.retryPause) { bound.value.findInstance() }
    }

    private func stopWaiting() {
        if isWaiting { service.state.endWaiting(at: endpoint) }
        isWaiting = false
    }

    /// Shuts the connection down, even if an engine still holds it.
    private func end() {
        stopWaiting()
        shutdown(connection, CInt(SHUT_RDWR))
        close(connection)
    }
}

/// Detaches a client's socket from its channel, which would otherwise read from it when the client disconnects.
final class ArrivalHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let endpoint: String
    private let service: EndpointService

    init(endpoint: String, service: EndpointService) {
        self.endpoint = endpoint
        self.service = service
    }

    func channelActive(context: ChannelHandlerContext) {
        guard service.admits(context.channel.remoteAddress?.ipAddress, at: endpoint) else {
            return context.close(promise: nil)
        }
        let connection = try? context.pipeline.syncOperations.withUnsafeTransportIfAvailable {
            (socket: NIOBSDSocket.Handle) in fcntl(socket, F_DUPFD_CLOEXEC, 0)
        }
        context.close(promise: nil)
        guard let connection, connection >= 0 else { return }
        Client(connection, endpoint: endpoint, service: service, eventLoop: context.eventLoop).findInstance()
    }
}
