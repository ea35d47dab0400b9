// SPDX-License-Identifier: Apache-2.0

internal import Accepting
internal import Foundation
internal import Glibc
package import Logging
internal import NIOCore
internal import NIOPosix
internal import Synchronization

/// Listens on the region's endpoints and hands each client to an instance's engine, without inspecting any traffic.
///
/// The service polls the supervisor for the topology every `calmPause`, or every `alarmedPause` for a while after a
/// connection is lost or fails. While the supervisor is unreachable, the last topology stays in effect.
package final class EndpointService: Sendable {
    /// A client waits this long for an instance: twice the longest unplanned failover (10 s), and less than the 30 s
    /// after which connection pools commonly give up.
    package static let holdSeconds: Int64 = 20
    /// Clients are rejected once this many are waiting.
    static let waitingMax = 5000

    private static let calmPause = TimeAmount.milliseconds(250)
    private static let alarmedPause: Duration = .milliseconds(25)
    private static let alarmDuration: Duration = .seconds(2)

    /// An address at which an endpoint is reached.
    private struct Place: Hashable {
        var endpoint: String
        /// May decide how the socket accepts clients, so a change gets a new one.
        var kind: EndpointTopology.Kind
        var host: String
        var port: Int

        init(_ endpoint: EndpointTopology.Endpoint, host: String) {
            self.endpoint = endpoint.id
            kind = endpoint.kind
            self.host = host
            port = endpoint.port
        }
    }

    private struct Listener {
        var channel: (any Channel)?
        var reason: String?
    }

    let state = EndpointState()
    let reachability = Reachability()
    private let group: MultiThreadedEventLoopGroup
    private let logger: Logger
    private let listeners = Mutex<[Place: Listener]>([:])
    private let alert = Mutex(Alert())

    private struct Alert {
        var until = ContinuousClock.now
        /// Ends the `calmPause` between two polls.
        var bell: EventLoopPromise<Void>?
    }

    package init(threads: Int, logger: Logger) {
        group = MultiThreadedEventLoopGroup(numberOfThreads: threads)
        self.logger = logger
    }

    /// Polls and serves until the task is cancelled.
    ///
    /// - Parameter ask: delivers the report and returns the current topology
    package func run(ask: @escaping @Sendable (EndpointReport) async throws -> EndpointTopology) async throws {
        var isAnswered = true
        while !Task.isCancelled {
            do {
                try await apply(try await ask(report))
                if !isAnswered { logger.info("the supervisor is responding again") }
                isAnswered = true
            } catch {
                if isAnswered {
                    logger.warning(
                        "the supervisor is not responding; keeping the last topology", metadata: ["error": "\(error)"])
                }
                isAnswered = false
            }
            await pause()
        }
        for listener in listeners.withLock({ $0 }).values { try? await listener.channel?.close() }
        try await group.shutdownGracefully()
    }

    /// Polls more often for a while, after a problem with a connection.
    func alarm() {
        let bell = alert.withLock { alert in
            alert.until = .now + Self.alarmDuration
            return alert.bell.take()
        }
        bell?.succeed()
    }

    private func pause() async {
        let bell = alert.withLock { alert -> EventLoopPromise<Void>? in
            guard alert.until < .now, !state.isAnybodyWaiting else { return nil }
            alert.bell = group.next().makePromise()
            return alert.bell
        }
        guard let bell else {
            try? await Task.sleep(for: Self.alarmedPause)
            return
        }
        // Use an event loop timer: short sleeps would wake several threads of an idle region forty times a second.
        bell.futureResult.eventLoop.scheduleTask(in: Self.calmPause) { [self] in
            alert.withLock { $0.bell.take() }?.succeed()
        }
        try? await bell.futureResult.get()
    }

    // MARK: - Listening

    /// Applies a topology. Connections are updated first, so that no endpoint leads to an instance that lost its role.
    package func apply(_ topology: EndpointTopology) async throws {
        reachability.keep(only: Set(topology.clusters.flatMap(\.instances).map { "\($0.host):\($0.port)" }))
        let topology = topology.avoiding(reachability.unreachable)
        state.update(topology)
        let wanted = topology.openEndpoints.flatMap { endpoint -> [Place] in
            [Place(endpoint, host: endpoint.host)] + (endpoint.networkHost.map { [Place(endpoint, host: $0)] } ?? [])
        }
        for (place, listener) in listeners.withLock({ $0 }) where !wanted.contains(place) {
            try? await listener.channel?.close()
            listeners.withLock { $0[place] = nil }
        }
        for place in wanted where listeners.withLock({ $0[place]?.channel == nil }) { await listen(place) }
    }

    /// Call before exiting. A hung disk may delay the exit, and new clients would wait on the open sockets.
    package func stopListening() {
        for listener in listeners.withLock({ $0 }).values { try? listener.channel?.close().wait() }
    }

    private func listen(_ place: Place) async {
        var listener = Listener()
        let before = listeners.withLock { $0[place]?.reason }
        do {
            listener.channel = try await bind(place)
            logger.info("listening", metadata: ["endpoint": "\(place.endpoint)", "host": "\(place.host)"])
        } catch {
            listener.reason = "cannot listen on \(place.host):\(place.port): \(error)"
            if before == nil {
                logger.error(
                    "cannot listen",
                    metadata: ["endpoint": "\(place.endpoint)", "host": "\(place.host)", "error": "\(error)"])
            }
        }
        let made = listener
        listeners.withLock { $0[place] = made }
    }

    /// Whether a client may connect to an endpoint. Counts rejections.
    ///
    /// - Parameter client: the client's address, or nil if it has already disconnected
    package func admits(_ client: String?, at endpoint: String) -> Bool { state.admits(client, at: endpoint) }

    private func bind(_ place: Place) async throws -> any Channel {
        let id = place.endpoint
        // A client that sends nothing is accepted after this many seconds (tcp(7)).
        let deferral = state.topology.awaitsFirstMessage(at: id) ? 1 : 0
        return try await ServerBootstrap(group: group)
            .serverChannelOption(.backlog, value: 1024)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .serverChannelOption(.tcpOption(.init(rawValue: TCP_DEFER_ACCEPT)), value: deferral)
            .serverChannelInitializer { AcceptPause.install(in: $0) }
            .childChannelOption(.autoRead, value: false)
            .childChannelInitializer { [self] channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(ArrivalHandler(endpoint: id, service: self))
                }
            }
            .bind(host: place.host, port: place.port).get()
    }

    // MARK: - Report

    package var report: EndpointReport {
        let known = listeners.withLock { $0 }
        return EndpointReport(
            endpoints: state.topology.openEndpoints.sorted { $0.id < $1.id }.map { endpoint in
                let own = known[Place(endpoint, host: endpoint.host)]
                let other = endpoint.networkHost.flatMap { known[Place(endpoint, host: $0)] }
                let use = state.use(of: endpoint.id)
                return EndpointReport.Endpoint(
                    id: endpoint.id, isListening: own?.channel != nil, reason: own?.reason,
                    networkReason: other?.reason, connections: use.connected, waiting: use.waiting,
                    refused: use.refused, isHeld: use.isHeld,
                    quietMilliseconds: use.quiet.map { Int($0 / .milliseconds(1)) })
            })
    }
}
