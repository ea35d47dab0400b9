// SPDX-License-Identifier: Apache-2.0

internal import Accepting
import Glibc
import Logging
import NIOConcurrencyHelpers
import NIOCore
import NIOPosix
internal import NetworkModel
import ProxyCore

/// A started proxy; call `stop` exactly once.
actor RunningProxy {
    private struct Server {
        let channel: any Channel
        /// The context for new connections.
        let context: NIOLockedValueBox<ListenerContext>
    }

    private struct Place: Hashable {
        var group: Int
        var address: ProxyConfiguration.Address
    }

    private var configuration: ProxyConfiguration
    private let router: ClientRouter
    private let logger: Logger
    private let threads: MultiThreadedEventLoopGroup
    private let state: ProxyState
    private let prometheus: PrometheusMetrics
    private var loops: [NIOLoopBound<LoopContext>] = []
    private var servers: [Place: Server] = [:]
    private var metrics: (any Channel)?

    init(
        configuration: ProxyConfiguration, prometheus: PrometheusMetrics, logger: Logger,
        threads: MultiThreadedEventLoopGroup
    ) {
        self.configuration = configuration
        self.prometheus = prometheus
        self.logger = logger
        self.threads = threads
        state = ProxyState(name: configuration.name)
        router = ClientRouter(configuration)
    }

    func start() async throws {
        let shared = configuration.groups.map { _ in GroupShared(logger: logger) }
        let settings = try configuration.groups.map(GroupSettings.init)
        for (index, eventLoop) in Array(threads.makeIterator()).enumerated() {
            try await attach(eventLoop, index: index, Array(zip(shared, settings)))
        }
        router.attach(loops)
        let loops = self.loops
        for loop in loops {
            let others = loops.filter { $0.eventLoop !== loop.eventLoop }
            loop.eventLoop.execute {
                for group in loop.value.groups { group.otherLoops = others }
            }
        }
        // The monitors run on the first loop and publish to the others.
        try await loops[0].eventLoop.submit { RunningProxy.startMonitors(loops) }.get()
        for (place, context) in try contexts(configuration) {
            servers[place] = try await bind(NIOLockedValueBox(context), at: place)
        }
        if let address = configuration.metrics { try await bindMetrics(address) }
    }

    private func attach(
        _ eventLoop: any EventLoop, index: Int, _ groups: [(GroupShared, GroupSettings)]
    ) async throws {
        let configuration = self.configuration
        let logger = self.logger
        let bound = try await eventLoop.submit {
            let context = LoopContext(
                eventLoop: eventLoop, index: index, loopCount: configuration.threads, configuration: configuration,
                logger: logger)
            context.groups = groups.map { GroupContext(shared: $0, settings: $1, loop: context) }
            context.start()
            return NIOLoopBound(context, eventLoop: eventLoop)
        }.get()
        loops.append(bound)
        state.attach(bound)
    }

    private static func startMonitors(_ loops: [NIOLoopBound<LoopContext>]) {
        let first = loops[0]
        for (index, group) in first.value.groups.enumerated() {
            let publish: (Topology) -> Void = { topology in
                for loop in loops {
                    if loop.eventLoop.inEventLoop {
                        loop.value.groups[index].update(topology)
                    } else {
                        loop.eventLoop.execute { loop.value.groups[index].update(topology) }
                    }
                }
            }
            let monitor: any TopologyWatch =
                switch group.configuration.engine {
                case .postgresql:
                    TopologyMonitor<PostgresBackendConnection>(group: group, loop: first.eventLoop, publish: publish)
                case .mysql:
                    TopologyMonitor<MySQLBackendConnection>(group: group, loop: first.eventLoop, publish: publish)
                }
            group.monitor = monitor
            for loop in loops.dropFirst() {
                loop.eventLoop.execute {
                    loop.value.groups[index].alarm = {
                        first.eventLoop.execute { first.value.groups[index].monitor?.alarm() }
                    }
                }
            }
            group.alarm = { [weak monitor] in monitor?.alarm() }
            monitor.start()
        }
    }

    // MARK: Listening

    /// Builds the context of each listener in a configuration.
    private func contexts(_ configuration: ProxyConfiguration) throws -> [(place: Place, context: ListenerContext)] {
        try configuration.groups.enumerated().flatMap { index, group in
            try group.listeners.map { listener in
                let context = try ListenerContext(
                    listener, state: state, allowsLocalFiles: group.pool.allowsLocalInfile, router: router)
                return (Place(group: index, address: listener.address), context)
            }
        }
    }

    private func bind(_ context: NIOLockedValueBox<ListenerContext>, at place: Place) async throws -> Server {
        let (listener, groupIndex) = (context.withLockedValue { $0 }, place.group)
        let loops = Dictionary(uniqueKeysWithValues: self.loops.map { (ObjectIdentifier($0.eventLoop), $0) })
        let bootstrap = ServerBootstrap(group: threads)
            .serverChannelOption(.backlog, value: 1024)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .serverChannelInitializer { AcceptPause.install(in: $0) }
            .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
            .childChannelOption(.socketOption(.so_keepalive), value: 1)
            .childChannelOption(.tcpOption(.init(rawValue: TCP_KEEPIDLE)), value: numericCast(Keepalive.idleSeconds))
            .childChannelOption(
                .tcpOption(.init(rawValue: TCP_KEEPINTVL)), value: numericCast(Keepalive.intervalSeconds)
            )
            .childChannelOption(.tcpOption(.init(rawValue: TCP_KEEPCNT)), value: numericCast(Keepalive.probes))
            .childChannelOption(.writeBufferWaterMark, value: .init(low: 32 << 10, high: 128 << 10))
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    guard let loop = loops[ObjectIdentifier(channel.eventLoop)]?.value else { return }
                    let group = loop.groups[groupIndex]
                    let listener = context.withLockedValue { $0 }
                    switch group.configuration.engine {
                    case .postgresql:
                        let handler = PostgresClientConnection(listener: listener, group: group, loop: loop)
                        try channel.pipeline.syncOperations.addHandler(handler)
                    case .mysql:
                        let handler = MySQLClientConnection(listener: listener, group: group, loop: loop)
                        try channel.pipeline.syncOperations.addHandler(handler)
                    }
                }
            }
        let channel = try await listen(bootstrap, at: place.address, for: "the listener \(listener.name)")
        logger.notice(
            "listening",
            metadata: [
                "listener": "\(listener.name)", "role": "\(listener.role.rawValue)",
                "port": "\(channel.localAddress?.port ?? place.address.port)",
            ])
        return Server(channel: channel, context: context)
    }

    private func listen(
        _ bootstrap: ServerBootstrap, at address: ProxyConfiguration.Address, for whom: String
    ) async throws -> any Channel {
        do {
            return try await bootstrap.bind(host: address.host, port: address.port).get()
        } catch {
            let attempt =
                "\(whom) cannot listen at \(address); free the port or choose another"
            throw ProxyError(attempt, error)
        }
    }

    private func bindMetrics(_ address: ProxyConfiguration.Address) async throws {
        let (state, prometheus) = (self.state, self.prometheus)
        let bootstrap = ServerBootstrap(group: threads)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .serverChannelInitializer { AcceptPause.install(in: $0) }
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try MetricsEndpoint(state: state, prometheus: prometheus)
                        .install(in: channel.pipeline.syncOperations)
                }
            }
        metrics = try await listen(bootstrap, at: address, for: "metrics")
    }

    // MARK: Reloading

    /// Retries until it succeeds or is cancelled: nobody repeats the signal, and the change may remove users.
    func reload(_ wanted: ProxyConfiguration) async {
        repeat {
            do { return try await configure(wanted) } catch {
                logger.error("reload failed; keeping the previous configuration", metadata: ["error": "\(error)"])
            }
        } while (try? await Task.sleep(for: .seconds(5))) != nil
    }

    /// Applies a new configuration and keeps existing clients and connections. Timeouts and pool sizes take effect
    /// immediately, other changes for new connections. Changes that need a restart are logged and ignored.
    /// - Throws: if a certificate cannot be read or a port cannot be bound; nothing has changed then
    private func configure(_ wanted: ProxyConfiguration) async throws {
        let fixed = configuration.differences(needingRestart: wanted)
        if !fixed.isEmpty {
            logger.warning(
                "restart the proxy to apply these settings", metadata: ["settings": "\(fixed.joined(separator: ", "))"])
        }
        guard wanted.groups.map(\.engine) == configuration.groups.map(\.engine) else { return }
        let settings = try wanted.groups.map(GroupSettings.init)
        let places = try contexts(wanted)
        try await open(places)
        configuration = wanted.keeping(configuration)
        let configuration = self.configuration
        state.name = configuration.name
        router.configure(configuration)
        // Wait, so that the message below means that the new settings apply.
        for loop in loops { try? await loop.eventLoop.submit { loop.value.configure(configuration, settings) }.get() }
        for (place, context) in places { servers[place]?.context.withLockedValue { $0 = context } }
        for (index, group) in configuration.groups.enumerated() { await close(allBut: group.listeners, group: index) }
        if fixed.isEmpty { logger.notice("configuration reloaded") }
    }

    /// Binds the addresses that have no listener yet: either all of them or none.
    private func open(_ places: [(place: Place, context: ListenerContext)]) async throws {
        var opened: [Place: Server] = [:]
        do {
            for (place, context) in places where servers[place] == nil {
                opened[place] = try await bind(NIOLockedValueBox(context), at: place)
            }
        } catch {
            for server in opened.values { try? await server.channel.close() }
            throw error
        }
        servers.merge(opened) { $1 }
    }

    private func close(allBut listeners: [ProxyConfiguration.Listener], group: Int) async {
        let kept = Set(listeners.map { Place(group: group, address: $0.address) })
        var closed: Set<String> = []
        for (place, server) in servers where place.group == group && !kept.contains(place) {
            servers[place] = nil
            closed.insert(server.context.withLockedValue { $0.name })
            try? await server.channel.close()
        }
        let gone = closed.subtracting(listeners.map(\.name))
        guard !gone.isEmpty else { return }
        for loop in loops {
            loop.eventLoop.execute { loop.value.close(listeners: gone, group: loop.value.groups[group]) }
        }
    }

    /// Closes listeners, clients and backends, and ends the threads.
    func stop() async throws {
        for server in servers.values { try? await server.channel.close() }
        try? await metrics?.close()
        for loop in loops {
            try? await loop.eventLoop.submit { loop.value.stop() }.get()
        }
        try await threads.shutdownGracefully()
    }
}
