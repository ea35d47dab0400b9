// SPDX-License-Identifier: Apache-2.0

import CBorealis
import Endpoints
import Foundation
import Logging
import NIOCore
import NIOPosix
import NetworkModel
import Synchronization
import Testing

private let group = MultiThreadedEventLoopGroup.singleton

/// Endpoints in front of servers that take clients as an engine does, say their name and then echo.
@Suite(.serialized) struct EndpointServiceTests {
    private final class Server: Sendable {
        private final class Accepted: Sendable {
            let clients = Mutex<[any Channel]>([])
        }

        let name: String
        let mailbox: String
        /// Whether the endpoints treat it as being on another machine, so that client traffic arrives on its port.
        let isAway: Bool
        let descriptor: CInt
        let channel: any Channel
        private let accepted = Accepted()

        /// - Parameter refuses: closes every knock connection, as a dying engine does
        init(_ name: String, refuses: Bool = false, isAway: Bool = false) async throws {
            let path = FileManager.default.temporaryDirectory.appending(path: "clients-\(UUID())").path
            let (accepted, descriptor) = (accepted, bx_open_mailbox(path))
            try #require(descriptor >= 0)
            self.name = name
            self.descriptor = descriptor
            self.isAway = isAway
            mailbox = path
            channel = try await ServerBootstrap(group: group)
                .childChannelOption(.allowRemoteHalfClosure, value: isAway)
                .childChannelInitializer { knock in
                    if refuses { return knock.close() }
                    if isAway {
                        accepted.clients.withLock { $0.append(knock) }
                        return knock.eventLoop.makeCompletedFuture {
                            try knock.pipeline.syncOperations.addHandler(Echo(name))
                        }
                    }
                    return knock.eventLoop.makeCompletedFuture {
                        try Self.take(from: descriptor, knock: knock, name) { client in
                            accepted.clients.withLock { $0.append(client) }
                        }
                    }
                }
                .bind(host: "127.0.0.1", port: 0).get()
            channel.closeFuture.whenComplete { _ in
                close(descriptor)
                unlink(path)
            }
        }

        /// Takes the next client. Only one thread knocks here, so it is the one that matches the knock.
        private static func take(
            from mailbox: CInt, knock: any Channel, _ name: String, accept: @escaping @Sendable (any Channel) -> Void
        ) throws {
            var port: UInt16 = 0
            var client = bx_take_client(mailbox, &port)
            // Port 0 marks what a test has filled the mailbox with.
            while client >= 0 && port == 0 {
                close(client)
                client = bx_take_client(mailbox, &port)
            }
            try #require(client >= 0 && Int(port) == knock.remoteAddress?.port)
            ClientBootstrap(group: knock.eventLoop)
                .channelOption(.allowRemoteHalfClosure, value: true)
                .channelInitializer { channel in
                    accept(channel)
                    channel.closeFuture.whenComplete { _ in knock.close(promise: nil) }
                    return channel.eventLoop.makeCompletedFuture {
                        try channel.pipeline.syncOperations.addHandler(Echo(name))
                    }
                }
                .withConnectedSocket(client)
                .whenSuccess { _ in knock.writeAndFlush(ByteBuffer(bytes: [UInt8(BX_TAKEN)]), promise: nil) }
        }

        var port: Int { channel.localAddress?.port ?? 0 }
        var connections: Int { accepted.clients.withLock { $0.count } }
        var addresses: [SocketAddress?] { accepted.clients.withLock { $0.map(\.remoteAddress) } }

        func stop() async throws {
            try await channel.close()
            for client in accepted.clients.withLock({ $0 }) { try? await client.close() }
        }
    }

    private final class Echo: ChannelInboundHandler {
        typealias InboundIn = ByteBuffer
        typealias OutboundOut = ByteBuffer
        private let name: String

        init(_ name: String) { self.name = name }

        func channelActive(context: ChannelHandlerContext) {
            context.writeAndFlush(wrapOutboundOut(ByteBuffer(string: name + "\n")), promise: nil)
        }
        func channelRead(context: ChannelHandlerContext, data: NIOAny) { context.write(data, promise: nil) }
        func channelReadComplete(context: ChannelHandlerContext) { context.flush() }
        func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
            guard case ChannelEvent.inputClosed? = event as? ChannelEvent else { return }
            // The final message is sent after the client's end of stream.
            let channel = context.channel
            context.writeAndFlush(wrapOutboundOut(ByteBuffer(string: "bye\n"))).whenComplete { _ in
                channel.close(promise: nil)
            }
        }
    }

    /// A client that records what it receives.
    private final class Client: Sendable {
        private final class Reader: ChannelInboundHandler {
            typealias InboundIn = ByteBuffer
            let client: Client
            init(_ client: Client) { self.client = client }
            func channelRead(context: ChannelHandlerContext, data: NIOAny) {
                let bytes = unwrapInboundIn(data)
                client.received.withLock { $0 += Array(bytes.readableBytesView) }
            }
            func channelInactive(context: ChannelHandlerContext) { client.isClosed.withLock { $0 = true } }
            func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }
        }

        let received = Mutex<[UInt8]>([])
        let isClosed = Mutex(false)
        let channel = Mutex<(any Channel)?>(nil)

        func connect(_ port: Int, host: String = "127.0.0.1") async throws {
            let made = try await ClientBootstrap(group: group)
                .channelOption(.allowRemoteHalfClosure, value: false)
                .channelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture {
                        try channel.pipeline.syncOperations.addHandler(Reader(self))
                    }
                }
                .connect(host: host, port: port).get()
            channel.withLock { $0 = made }
        }

        func send(_ bytes: [UInt8]) async throws {
            let channel = channel.withLock { $0 }
            try await channel?.writeAndFlush(ByteBuffer(bytes: bytes))
        }

        func end() async throws {
            let channel = channel.withLock { $0 }
            try await channel?.close(mode: .output)
        }

        var text: String { received.withLock { String(decoding: $0, as: UTF8.self) } }
        var closed: Bool { isClosed.withLock { $0 } }
    }

    private static func until(_ what: String, _ condition: @Sendable () -> Bool) async throws {
        let end = ContinuousClock.now + .seconds(30)
        while !condition() {
            try #require(ContinuousClock.now < end, "not within 30 s: \(what)")
            try await Task.sleep(for: .milliseconds(5))
        }
    }

    private static func freePort() async throws -> Int {
        let probe = try await ServerBootstrap(group: group).bind(host: "127.0.0.1", port: 0).get()
        let port = probe.localAddress?.port ?? 0
        try await probe.close()
        return port
    }

    private static func topology(
        _ port: Int, kind: EndpointTopology.Kind, _ servers: [Server], writer: Server?, down: [String] = []
    ) -> EndpointTopology {
        EndpointTopology(clusters: [
            EndpointTopology.Cluster(
                id: "c", endpoints: [EndpointTopology.Endpoint(id: "e", kind: kind, host: "127.0.0.1", port: port)],
                instances: servers.map {
                    EndpointTopology.Instance(
                        id: $0.name, host: "127.0.0.1", port: $0.port, mailbox: $0.isAway ? nil : $0.mailbox,
                        isWriter: $0 === writer, isAvailable: !down.contains($0.name))
                })
        ])
    }

    @Test(arguments: [false, true])
    func `all data flows between client and engine, even after a half-close`(
        isAway: Bool
    ) async throws {
        let (server, port) = (try await Server("w", isAway: isAway), try await Self.freePort())
        let service = EndpointService(threads: 1, logger: Logger(label: "test"))
        try await service.apply(Self.topology(port, kind: .writer, [server], writer: server))
        let client = Client()
        try await client.connect(port)
        try await Self.until("it is served") { client.text == "w\n" }
        // A local engine gets the client's own socket.
        #expect((server.addresses == [client.channel.withLock { $0?.localAddress }]) == !isAway)
        // More than all the buffers between them can hold. The period is prime, so that a misplaced buffer shows.
        // Tests are not optimized, and would take seconds to make or compare this much byte by byte.
        var sent = (0..<257).map { UInt8(truncatingIfNeeded: $0) }
        while sent.count < 8 << 20 { sent += sent }
        try await client.send(sent)
        try await client.end()
        try await Self.until("the connection ends") { client.closed }
        let (received, expected) = (client.received.withLock { $0 }, Array("w\n".utf8) + sent + Array("bye\n".utf8))
        let isIntact = Data(received) == Data(expected)
        #expect(isIntact, "received \(received.count) bytes, expected \(expected.count)")
        try await Self.until("nobody is connected") { service.report.endpoints[0].connections == 0 }
        try await server.stop()
    }

    @Test(arguments: [false, true])
    func `a client waits while there is no writer, and a demoted writer loses its clients`(isAway: Bool) async throws {
        let (one, two) = (try await Server("one", isAway: isAway), try await Server("two"))
        let port = try await Self.freePort()
        let service = EndpointService(threads: 2, logger: Logger(label: "test"))
        try await service.apply(Self.topology(port, kind: .writer, [one, two], writer: nil))
        let early = Client()
        try await early.connect(port)
        try await Self.until("it waits") { service.report.endpoints[0].waiting == 1 }
        #expect(early.text.isEmpty && one.connections == 0 && two.connections == 0)
        try await service.apply(Self.topology(port, kind: .writer, [one, two], writer: one))
        try await Self.until("it is served") { early.text == "one\n" }
        try await service.apply(Self.topology(port, kind: .writer, [one, two], writer: two))
        try await Self.until("it has lost its connection") { early.closed }
        let late = Client()
        try await late.connect(port)
        try await Self.until("the new writer serves") { late.text == "two\n" }
        #expect(one.connections == 1 && two.connections == 1)
        // Briefly losing sight of the writer closes no connections.
        try await service.apply(Self.topology(port, kind: .writer, [one, two], writer: two, down: ["two"]))
        try await late.send(Array("still\n".utf8))
        try await Self.until("the connection is there") { late.text == "two\nstill\n" }
        try await one.stop()
        try await two.stop()
    }

    @Test func `a cancel request reaches a reader that takes no new clients`() async throws {
        let (reader, writer) = (try await Server("r", isAway: true), try await Server("w", isAway: true))
        let port = try await Self.freePort()
        let service = EndpointService(threads: 1, logger: Logger(label: "test"))
        var topology = Self.topology(port, kind: .reader, [reader, writer], writer: writer)
        topology.clusters[0].clientsSpeakFirst = true
        try await service.apply(topology)
        let (client, canceller) = (Client(), Client())
        try await client.connect(port)
        try await client.send(Array("hello".utf8))
        try await Self.until("it is served") { client.text == "r\nhello" }
        topology.clusters[0].instances[0].isAvailable = false
        try await service.apply(topology)
        try await canceller.connect(port)
        try await canceller.send([0, 0, 0, 16, 4, 210, 22, 46, 0, 0, 0, 1, 0, 0, 0, 2])
        try await Self.until("the reader has the request") { reader.connections == 2 }
        try await reader.stop()
        try await writer.stop()
    }

    @Test func `a client that gives up while it waits is forgotten`() async throws {
        let (server, port) = (try await Server("w"), try await Self.freePort())
        let service = EndpointService(threads: 1, logger: Logger(label: "test"))
        try await service.apply(Self.topology(port, kind: .writer, [server], writer: nil))
        let client = Client()
        try await client.connect(port)
        try await client.send(Array("hello".utf8))
        try await Self.until("it waits") { service.report.endpoints[0].waiting == 1 }
        try await client.end()
        try await Self.until("nobody waits") { service.report.endpoints[0].waiting == 0 }
        try await service.apply(Self.topology(port, kind: .writer, [server], writer: server))
        #expect(server.connections == 0)
        try await server.stop()
    }

    @Test func `clients are balanced across readers, skipping any that is not listening`() async throws {
        let (one, two, writer) = (try await Server("one"), try await Server("two"), try await Server("w"))
        let port = try await Self.freePort()
        let service = EndpointService(threads: 2, logger: Logger(label: "test"))
        try await service.apply(Self.topology(port, kind: .reader, [one, two, writer], writer: writer))
        let clients = (0..<10).map { _ in Client() }
        for client in clients {
            try await client.connect(port)
            try await Self.until("it is served") { !client.text.isEmpty }
        }
        #expect(one.connections == 5)
        #expect(two.connections == 5)
        #expect(writer.connections == 0)
        try await one.stop()
        try await Self.until("its clients are gone") { clients.count { $0.closed } == 5 }
        let next = Client()
        try await next.connect(port)
        try await Self.until("it is served") { next.text == "two\n" }
        try await two.stop()
        let last = Client()
        try await last.connect(port)
        try await Self.until("the writer serves") { last.text == "w\n" }
        try await writer.stop()
    }

    @Test func `a client that one engine does not accept is routed to another`() async throws {
        let (dying, two) = (try await Server("a", refuses: true), try await Server("two"))
        let port = try await Self.freePort()
        let service = EndpointService(threads: 1, logger: Logger(label: "test"))
        try await service.apply(Self.topology(port, kind: .reader, [dying, two], writer: nil))
        let client = Client()
        try await client.connect(port)
        try await Self.until("the other one serves") { client.text == "two\n" }
        #expect(service.report.endpoints[0].connections == 1)
        try await dying.stop()
        try await two.stop()
    }

    @Test func `a client waits for room in an engine's mailbox`() async throws {
        let (server, port) = (try await Server("w"), try await Self.freePort())
        while bx_post_client(server.mailbox, 0, server.descriptor) == 0 {}
        #expect(errno == EAGAIN)
        let service = EndpointService(threads: 1, logger: Logger(label: "test"))
        try await service.apply(Self.topology(port, kind: .writer, [server], writer: server))
        let client = Client()
        try await client.connect(port)
        try await Self.until("it has a place") { service.report.endpoints[0].connections == 1 }
        #expect(client.text.isEmpty)
        var knock: UInt16 = 0
        close(bx_take_client(server.descriptor, &knock))
        try await Self.until("it is served") { client.text == "w\n" }
        try await server.stop()
    }

    @Test func `disallowed clients are refused and counted`() async throws {
        let (server, port) = (try await Server("w"), try await Self.freePort())
        let service = EndpointService(threads: 1, logger: Logger(label: "test"))
        var topology = Self.topology(port, kind: .writer, [server], writer: server)
        topology.clusters[0].endpoints[0].allowed = [try #require(AddressRange("10.0.0.0/8"))]
        try await service.apply(topology)
        #expect(service.admits("10.1.2.3", at: "e"))
        #expect(!service.admits("192.168.1.1", at: "e") && !service.admits("11.0.0.1", at: "e"))
        #expect(!service.admits("10.1.2.3", at: "another"))
        let (stranger, client) = (Client(), Client())
        try await stranger.connect(port)
        try await Self.until("it is turned away") { stranger.closed }
        #expect(stranger.text.isEmpty && server.connections == 0)
        #expect(service.report.endpoints[0].refused == 3)
        // A change applies to new clients and leaves existing connections alone.
        topology.clusters[0].endpoints[0].allowed = [try #require(AddressRange("127.0.0.0/8"))]
        try await service.apply(topology)
        try await client.connect(port)
        try await Self.until("it is served") { client.text == "w\n" }
        topology.clusters[0].endpoints[0].allowed = []
        try await service.apply(topology)
        try await client.send(Array("still\n".utf8))
        try await Self.until("it has its connection") { client.text == "w\nstill\n" }
        try await server.stop()
    }

    @Test func `an endpoint also listens on its network address`() async throws {
        let (server, port) = (try await Server("w"), try await Self.freePort())
        let service = EndpointService(threads: 1, logger: Logger(label: "test"))
        var topology = Self.topology(port, kind: .writer, [server], writer: server)
        // For documentation only (RFC 5737): no machine has it.
        topology.clusters[0].endpoints[0].networkHost = "203.0.113.77"
        try await service.apply(topology)
        #expect(service.report.endpoints[0].isListening)
        #expect(service.report.endpoints[0].networkReason?.hasPrefix("cannot listen on 203.0.113.77:") == true)
        topology.clusters[0].endpoints[0].networkHost = "127.0.0.2"
        try await service.apply(topology)
        #expect(service.report.endpoints[0].networkReason == nil)
        for host in ["127.0.0.1", "127.0.0.2"] {
            let client = Client()
            try await client.connect(port, host: host)
            try await Self.until("it is served at \(host)") { client.text == "w\n" }
        }
        #expect(service.report.endpoints[0].connections == 2)
        topology.clusters[0].endpoints[0].networkHost = nil
        try await service.apply(topology)
        await #expect(throws: (any Error).self) { try await Client().connect(port, host: "127.0.0.2") }
        try await server.stop()
    }

    @Test func `an endpoint reports whether it is idle and whether new clients must wait`() async throws {
        let (server, port) = (try await Server("w"), try await Self.freePort())
        let service = EndpointService(threads: 1, logger: Logger(label: "test"))
        try await service.apply(Self.topology(port, kind: .writer, [server], writer: server))
        #expect(service.report.endpoints[0].quietMilliseconds != nil && !service.report.endpoints[0].isHeld)
        let client = Client()
        try await client.connect(port)
        try await Self.until("it is served") { client.text == "w\n" }
        try await service.apply(Self.topology(port, kind: .writer, [server], writer: server, down: ["w"]))
        #expect(service.report.endpoints[0].quietMilliseconds == nil && service.report.endpoints[0].isHeld)
        try await client.end()
        try await Self.until("nobody is there") { service.report.endpoints[0].quietMilliseconds != nil }
        let next = Client()
        try await next.connect(port)
        try await Self.until("it waits") { service.report.waiting == 1 }
        #expect(service.report.endpoints[0].quietMilliseconds == nil)
        try await next.end()
        try await server.stop()
    }

    @Test func `a client that was waiting when an engine took over the address is routed to it`() async throws {
        let (server, port) = (try await Server("w"), try await Self.freePort())
        let service = EndpointService(threads: 1, logger: Logger(label: "test"))
        try await service.apply(Self.topology(port, kind: .customAny, [server], writer: server, down: ["w"]))
        let client = Client()
        try await client.connect(port)
        try await Self.until("it waits") { service.report.waiting == 1 }
        var shut = Self.topology(port, kind: .customAny, [server], writer: server, down: ["w"])
        shut.clusters[0].endpoints[0].isShut = true
        try await service.apply(shut)
        #expect(service.report.endpoints.isEmpty)
        await #expect(throws: (any Error).self) { try await Client().connect(port) }
        shut.clusters[0].instances[0].isAvailable = true
        try await service.apply(shut)
        try await Self.until("it is served") { client.text == "w\n" }
        try await server.stop()
    }

    @Test func `a removed endpoint stops listening`() async throws {
        let (server, port) = (try await Server("w"), try await Self.freePort())
        let service = EndpointService(threads: 1, logger: Logger(label: "test"))
        try await service.apply(Self.topology(port, kind: .writer, [server], writer: server))
        let client = Client()
        try await client.connect(port)
        try await Self.until("it is served") { client.text == "w\n" }
        try await service.apply(EndpointTopology(clusters: []))
        try await Self.until("the connection is closed") { client.closed }
        await #expect(throws: (any Error).self) { try await Client().connect(port) }
        #expect(service.report.endpoints.isEmpty)
        try await server.stop()
    }
}
