// SPDX-License-Identifier: Apache-2.0

import ClientText
import Logging
import NIOCore
import NIOPosix
import NIOSSL
import ProxyCore

/// The protocol-independent part of a client connection: stages, registration, TLS, timeouts and metrics.
///
/// Each protocol's subclass overrides the marked members and conforms to `BackendBorrower`.
class ClientConnection: RelayEnd {
    enum Stage {
        /// The greeting has not been sent, because the proxy has yet to learn it from a server.
        case silent
        case loggingIn
        /// Waiting for an asynchronous password check, a KILL, or the first backend connection.
        case busy
        case open
        case admin(AdminConsole)
        case closed
    }

    /// How many bytes a client may send ahead while it waits for a backend.
    static let readAhead = 256 << 10
    private static let longestLogin = 1 << 20
    /// How long a removed user's client may take to end its transaction.
    private static let graceNanoseconds: Int64 = 30_000_000_000

    final let listener: ListenerContext
    final let group: GroupContext
    final let loop: LoopContext
    /// The counters of this client's endpoint.
    final let endpoint: EndpointCounts
    final private(set) var number: UInt32 = 0
    final var user = ""
    final private(set) var usesTLS = false
    final var stage: Stage
    /// Bytes received while the session was not open.
    final var buffer: ByteBuffer?
    final var isWaiting = false
    final var isWelcoming = false
    /// The reader that this client used last.
    final var reader: ProxyConfiguration.Address?
    /// The start of the client's idle time: when it last got a response, or was last seen waiting for one.
    final var lastActive = Uptime.now()
    /// When the current request began; 0 if there is none.
    private var askedAt: Int64 = 0
    /// When the current request got its backend.
    private var lentAt: Int64 = 0
    /// When the client's user was removed from the configuration.
    private var removedAt: Int64?

    override final var isClient: Bool { true }
    final var id: Int { Int(number) }
    /// Any write may close the connection, if the client has reset it.
    final var isClosed: Bool { if case .closed = stage { true } else { false } }

    init(listener: ListenerContext, group: GroupContext, loop: LoopContext, stage: Stage) {
        self.listener = listener
        self.group = group
        self.loop = loop
        endpoint = loop.endpoint(listener.name)
        self.stage = stage
    }

    // MARK: To be overridden

    /// Called once the client is connected.
    func begin() {}
    /// The backend has yet to answer the client's request.
    var owesAnswer: Bool { false }
    var isInTransaction: Bool { false }
    var cancelSecret: [UInt8] { [] }
    var summary: ClientSummary {
        ClientSummary(
            number: number, user: user, listener: listener.name,
            state: peer != nil ? "linked" : isWaiting ? "waiting" : "idle")
    }
    /// Receives bytes once the session is open.
    func take(_ bytes: ByteBuffer) {}
    /// Forwards the client's pending bytes to its backend, or queues the client for one.
    func drive() {}
    func continueLogin() {}
    /// Called with the result of an asynchronous password check.
    func checked(_ good: Bool) {}
    /// Releases the client's resources after it disconnects.
    func leave() {}
    /// Cancels the current request. If that involves the server, returns a future for its answer.
    func cancelRequested() -> EventLoopFuture<Void>? { nil }
    func idledTooLong() { close() }
    /// Gives the session the current `statementLog()`.
    func statementLogChanged() {}

    // MARK: Opening and closing

    enum Admission {
        case admitted
        case tooFast
        case tooMany
    }

    /// Counts the client and gives it its number, if there is room for it.
    final func register() -> Admission {
        guard loop.admits(context?.channel.remoteAddress) else { return .tooFast }
        guard let number = loop.register(self) else { return .tooMany }
        self.number = number
        return .admitted
    }

    /// Until the channel is active, writes are not delivered and a close is not reported.
    override final func channelActive(context: ChannelHandlerContext) {
        endpoint.metrics.clientConnectionsReceived += 1
        guard listener.admits(context.channel.remoteAddress) else {
            endpoint.metrics.clientConnectionsRefused += 1
            return close()
        }
        begin()
    }

    override final func channelInactive(context: ChannelHandlerContext) { end() }

    private func end() {
        guard !isClosed else { return }
        stage = .closed
        endpoint.metrics.clientConnectionsClosed += 1
        if number != 0 { loop.unregister(number) } else { loop.forget(self) }
        leave()
    }

    /// Ends the session immediately. TLS keeps delivering data until the client closes its side, and that data may be
    /// the rest of a lost transaction.
    final func close() {
        context?.close(promise: nil)
        end()
    }

    /// Sends `bytes` and closes the connection.
    final func closeAfter(_ bytes: ByteBuffer) {
        context?.writeAndFlush(wrapOutboundOut(bytes), promise: nil)
        close()
    }

    override final func errorCaught(context: ChannelHandlerContext, error: any Error) {
        loop.logger.debug("client connection failed", metadata: ["error": "\(error)"])
        close()
    }

    // MARK: Reading

    override final func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let bytes = unwrapInboundIn(data)
        switch stage {
        case .open: take(bytes)
        case .silent, .loggingIn, .busy:
            buffer.enqueue(bytes)
            if buffer!.readableBytes > ClientConnection.longestLogin { close() }
        case .admin(let console):
            lastActive = Uptime.now()
            console.receive(bytes)
        case .closed: break
        }
    }

    override final func channelReadComplete(context: ChannelHandlerContext) {
        switch stage {
        case .open: drive()
        case .loggingIn: continueLogin()
        case .silent, .busy, .closed: break
        case .admin(let console):
            listener.state.gather(on: loop.eventLoop).assumeIsolated().whenSuccess { state in
                let (answer, finished) = console.answer(state)
                if answer.readableBytes > 0 { self.write(answer, flush: true) }
                if finished { self.close() }
            }
        }
    }

    /// Feeds the session the bytes that arrived before it was open.
    final func takeEarlyBytes() {
        guard let early = buffer else { return }
        buffer = nil
        take(early)
        drive()
    }

    // MARK: Writing

    /// Sends whatever the session has produced for the client.
    @inline(__always)
    final func send(_ out: inout RelayOutput) {
        if let bytes = out.take() { write(bytes, flush: true) }
    }

    // MARK: Login

    /// Starts TLS. Handshake bytes may have arrived together with the TLS request.
    final func startTLS() {
        guard let context, let tls = listener.tls else { return close() }
        do {
            try addTLS(NIOSSLServerHandler(context: tls))
        } catch {
            return close()
        }
        usesTLS = true
        guard let early = buffer else { return }
        buffer = nil
        context.pipeline.fireChannelRead(early)
        context.pipeline.fireChannelReadComplete()
    }

    final func runCheck(_ secret: Secret, _ check: @escaping @Sendable (Secret) async -> Bool) {
        stage = .busy
        let bound = NIOLoopBound(self, eventLoop: loop.eventLoop)
        let eventLoop = loop.eventLoop
        Task {
            let good = await check(secret)
            eventLoop.execute {
                let connection = bound.value
                guard case .busy = connection.stage else { return }
                connection.stage = .loggingIn
                connection.checked(good)
            }
        }
    }

    // MARK: Debug logging

    /// What logs this client's statements; nil while debug logging is off.
    final func statementLog() -> ((String) -> Void)? {
        guard loop.logsStatements else { return nil }
        var logger = loop.logger
        logger[metadataKey: "connection"] = "\(number)"
        logger[metadataKey: "user"] = .string(LoggedText.quoted(user))
        return { [logger] text in logger.info("statement", metadata: ["text": .string(text)]) }
    }

    // MARK: Metrics

    final func countLogin() {
        if usesTLS { endpoint.metrics.clientConnectionsTLS += 1 } else { endpoint.metrics.clientConnectionsNoTLS += 1 }
    }

    @inline(__always)
    final func count(requests: Int) {
        endpoint.metrics.queryRequests += requests
        if usesTLS {
            endpoint.metrics.queryRequestsTLS += requests
        } else {
            endpoint.metrics.queryRequestsNoTLS += requests
        }
    }

    /// Records that the client requests a backend, and returns the current time.
    @inline(__always)
    final func noteAsked() -> Int64 {
        askedAt = Uptime.now()
        lentAt = askedAt
        isWaiting = true
        return askedAt
    }

    /// Records that a request is sent to the backend that the client already holds.
    @inline(__always)
    final func noteSent() {
        // A COPY or a cursor may go on for hours before its request counts as answered.
        lastActive = Uptime.now()
        if askedAt == 0 { (askedAt, lentAt) = (lastActive, lastActive) }
    }

    /// Records when a client that had to wait after `noteAsked` got its backend.
    final func noteLent(_ now: Int64) { lentAt = now }

    /// Records that the current request is answered, and returns the time of the response.
    @inline(__always) @discardableResult
    final func noteAnswered() -> Int64 {
        guard askedAt > 0 else { return lastActive }
        let now = Uptime.now()
        endpoint.metrics.queryResponseMicroseconds += Int(now - askedAt) / 1000
        endpoint.metrics.databaseResponseMicroseconds += Int(now - lentAt) / 1000
        endpoint.metrics.queryResponseCount += 1
        askedAt = 0
        lastActive = now
        return now
    }

    // MARK: Timeouts

    override final func drained() { if case .open = stage { lastActive = Uptime.now() } }

    /// Disconnects the client, at once unless it is in a transaction.
    final func userWasRemoved() {
        removedAt = removedAt ?? Uptime.now()
        if !isInTransaction { close() }
    }

    final func checkTimeouts(_ now: Int64) {
        if let removedAt, !isInTransaction || now - removedAt > Self.graceNanoseconds { return close() }
        switch stage {
        case .silent, .loggingIn:
            if now - lastActive > loop.configuration.loginTimeout.nanosecondsCount { close() }
        case .open, .admin:
            // The idle timeout also applies in a transaction, while pinned, and to a client that has stopped reading
            // its answer: other clients wait for the backend.
            if isWaiting || owesAnswer && isWritable {
                lastActive = now
            } else if now - lastActive > group.configuration.pool.idleClientTimeout.nanosecondsCount {
                idledTooLong()
            }
        case .busy, .closed: break
        }
    }
}

/// A client as the admin console shows it.
struct ClientSummary: Sendable {
    var number: UInt32
    var user: String
    var database = ""
    var listener: String
    var state: String
    var pins = ""
    var pinnedBy = ""
    var backendProcess: UInt32 = 0
}
