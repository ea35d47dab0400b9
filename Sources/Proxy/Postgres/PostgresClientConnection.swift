// SPDX-License-Identifier: Apache-2.0

import ClientText
import Logging
import NIOCore
import NIOPosix
import NIOSSL
import PostgresWire
import ProxyCore

/// One client's connection. It logs the client in, then relays bytes between `PostgresClientSession` and the borrowed
/// backend.
///
/// Belongs to one event loop. `PostgresClientLogin`, `PostgresClientSession` and the pool make the decisions.
final class PostgresClientConnection: ClientConnection, BackendBorrower {
    private(set) var session: PostgresClientSession?
    private(set) var database = ""
    private var login: PostgresClientLogin?
    private var startup: StartupParameters?
    /// From the configuration that the login was checked against. A reload may replace that before the login ends.
    private var loginCredentials: BackendCredentials?
    /// Likewise, whether the user was an administrator then.
    private var wasAdmin = false
    private var secret: [UInt8] = []
    private var pool: BackendPool<PostgresBackendConnection>?
    /// The pool of the current or requested backend: `pool` or its reader pool.
    private var lender: BackendPool<PostgresBackendConnection>?
    private var backend: PostgresBackendConnection?
    private var welcomeKey = ""

    override var peer: RelayEnd? { backend }
    override var cancelSecret: [UInt8] { secret }
    var isPinned: Bool { session?.isPinned ?? false }
    override var isInTransaction: Bool { session?.isInTransaction ?? false }
    /// A server that is behind with reading does not wait for the client yet.
    override var owesAnswer: Bool {
        guard let backend, let state = backend.session else { return false }
        return !state.isQuiet && !(state.awaitsClient && backend.isWritable)
    }

    init(listener: ListenerContext, group: GroupContext, loop: LoopContext) {
        login = PostgresClientLogin(policy: listener.policy)
        super.init(listener: listener, group: group, loop: loop, stage: .loggingIn)
    }

    /// Does not register a client yet: this may be a cancel request, which must work even at the client limit.
    override func begin() {
        if !loop.meet(self) { close() }
    }

    override func take(_ bytes: ByteBuffer) { session?.append(bytes) }

    override func statementLogChanged() { session?.onStatement = statementLog() }

    override func leave() {
        if let pool {
            pool.clients -= 1
            if isWaiting { lender?.cancelRequest(self) }
        }
        guard let backend, let state = backend.session, let session, let pool = lender else { return }
        self.backend = nil
        backend.resumeReads()
        // Quiet, idle and not pinned would mean a batch without its Sync: too rare to be worth saving the backend.
        let inTransaction = state.status != .idle
        if state.isQuiet, session.isLinked, session.canBeReset, inTransaction || session.isPinned, !state.isMidBatch {
            state.detach(settings: session.settings)
            pool.releaseAfterReset(backend, rollBack: inTransaction, discard: session.leavesState)
        } else if session.isWindingUp {
            let leavesState = session.leavesState
            session.abandonBackend()
            pool.releaseAfterReset(backend, rollBack: false, discard: leavesState)
        } else {
            sendCancel(to: backend)
            session.abandonBackend()
            pool.discard(backend)
        }
    }

    // MARK: Login

    override func continueLogin() {
        guard var login else { return }
        while case .loggingIn = stage, var input = buffer {
            let action: PostgresClientLogin.Action
            do {
                action = try login.receive(&input, serverNonce: Nonce.text)
            } catch {
                reject(.fatal("08P01", "invalid startup packet"))
                return
            }
            buffer = input.readableBytes > 0 ? input : nil
            self.login = login
            if case .more = action { return }
            perform(action)
            guard let next = self.login else { return }
            login = next
        }
    }

    private func perform(_ action: PostgresClientLogin.Action) {
        switch action {
        case .more: break
        case .reply(let bytes): write(bytes, flush: true)
        case .startTLS(let bytes):
            guard listener.tls != nil else { return }
            write(bytes, flush: true)
            startTLS()
        case .cancel(let processID, let secret):
            stage = .busy
            // PostgreSQL closes the connection as its only answer.
            listener.router.cancel(processID, secret: secret, on: loop.eventLoop)
                .assumeIsolated().whenComplete { _ in self.close() }
        case .authenticate(let parameters): authenticate(parameters)
        case .check(let secret, let check): runCheck(secret, check)
        case .accepted(let bytes):
            write(bytes, flush: false)
            stage = .busy
            enter()
        case .fail(let error):
            endpoint.metrics.clientConnectionsSetupFailedAuth += 1
            reject(error)
        }
    }

    private func authenticate(_ parameters: StartupParameters) {
        switch register() {
        case .tooFast: return reject(.fatal("53300", "too many logins per second from this address"))
        case .tooMany: return reject(.fatal("53300", "sorry, too many clients already"))
        case .admitted: break
        }
        let random = UInt32.random(in: 1...UInt32.max)
        secret = withUnsafeBytes(of: random.bigEndian) { Array($0) }
        startup = parameters
        user = parameters["user"] ?? ""
        database = parameters["database"] ?? user
        if parameters.minor > 0 || parameters.pairs.contains(where: { $0.name.hasPrefix("_pq_.") }) {
            negotiate(parameters)
        }
        let method = group.authenticator.method(user: user, tls: usesTLS)
        loginCredentials = group.authenticator.backendCredentials(user: user)
        wasAdmin = loop.configuration.adminUsers.contains(user)
        let salt =
            if case .refuse = method { group.authenticator.decoySalt(user: user) } else {
                secret.map { _ in UInt8.random(in: 0...255) }
            }
        guard let action = login?.begin(method, salt: salt) else { return }
        perform(action)
    }

    /// The proxy speaks 3.0 and knows no protocol options.
    private func negotiate(_ parameters: StartupParameters) {
        let options = parameters.pairs.map(\.name).filter { $0.hasPrefix("_pq_.") }
        var bytes = ByteBuffer()
        bytes.writePostgresMessage(BackendMessage.negotiateVersion) {
            $0.writeInteger(UInt32(3) << 16)
            $0.writeInteger(UInt32(options.count))
            for option in options { $0.writePostgresString(option) }
        }
        write(bytes, flush: false)
    }

    override func checked(_ good: Bool) {
        if let action = login?.checked(good) { perform(action) }
    }

    private func reject(_ error: ServerError) {
        var bytes = ByteBuffer()
        error.write(to: &bytes)
        closeAfter(bytes)
    }

    // MARK: Welcome

    /// After authentication, finds the pool and sends the client its session parameters.
    private func enter() {
        login = nil
        countLogin()
        if database == "borealis", wasAdmin, loop.configuration.adminUsers.contains(user) {
            enterAdmin()
            return
        }
        guard let credentials = loginCredentials.take(), group.authenticator.backendCredentials(user: user) != nil
        else {
            reject(.fatal("28000", "the proxy has no credentials for the role \"\(user)\""))
            return
        }
        guard let initial = startupSettings() else { return }
        let pool = group.pool(
            PoolKey(role: listener.role, credentials: credentials, database: database),
            of: PostgresBackendConnection.self)
        self.pool = pool
        pool.clients += 1
        welcomeKey = initial.values.filter { $0.key != "application_name" }
            .map { $0.key + $0.value.key }.sorted().joined(separator: "\u{0}")
        if let known = pool.common.welcomes[welcomeKey], group.shared.wasAccepted(credentials) {
            welcome(from: known, initial)
            return
        }
        makeSession(settings: initial, reported: [:], in: pool)
        isWelcoming = true
        isWaiting = true
        borrow(from: pool, settings: initial)
    }

    private func makeSession(
        settings: SessionSettings, reported: [String: String], in pool: BackendPool<PostgresBackendConnection>
    ) {
        let session = PostgresClientSession(
            settings: settings, reported: reported, defaults: pool.common.defaults ?? [:],
            registry: pool.common.registry,
            classifier: PostgresClassifier(pinsSequences: group.configuration.pool.pinsSequences))
        session.splitsReads = listener.splitsReads
        session.onStatement = statementLog()
        self.session = session
    }

    /// Converts the startup parameters to settings. If one cannot be converted, rejects the client and returns nil.
    private func startupSettings() -> SessionSettings? {
        var values: [String: SessionSettings.Assignment] = [:]
        var options = values
        for (name, value) in startup?.pairs ?? [] {
            switch name.lowercasedASCII {
            case "user", "database", "replication": continue
            case "options":
                guard let settings = StartupParameters.settings(inOptions: value) else {
                    reject(.fatal("0A000", "the proxy supports only -c name=value in the startup options"))
                    return nil
                }
                for (name, value) in settings { options[name.lowercasedASCII] = .value(value) }
            case let other where other.hasPrefix("_pq_."): continue
            case let other: values[other] = .value(value)
            }
        }
        startup = nil
        // As on the server, a parameter of its own overrides `options`.
        return SessionSettings(options.merging(values) { $1 })
    }

    private func welcome(from known: PostgresPoolCommon.Welcome, _ initial: SessionSettings) {
        guard let pool else { return }
        var settings = known.settings
        var reported = known.reported
        if case .value(let name)? = initial.values["application_name"] {
            let clean = String(
                String.UnicodeScalarView(name.unicodeScalars.map { $0.value >= 32 && $0.value < 127 ? $0 : "?" }))
            if clean != pool.common.defaults?["application_name"] {
                settings = settings.setting("application_name", .value(clean))
                reported["application_name"] = clean
            }
        }
        settings = pool.common.intern(settings)
        makeSession(settings: settings, reported: reported, in: pool)
        sendWelcome(reported)
    }

    private func sendWelcome(_ reported: [String: String]) {
        var bytes = ByteBuffer()
        for (name, value) in reported { bytes.writePostgresParameterStatus(name, value) }
        let secret = secret.reduce(UInt32(0)) { $0 << 8 | UInt32($1) }
        bytes.writePostgresBackendKey(processID: number, secret: secret)
        bytes.writePostgresReady(.idle)
        write(bytes, flush: true)
        guard !isClosed else { return }
        endpoint.metrics.clientConnectionsSetupSucceeded += 1
        stage = .open
        lastActive = Uptime.now()
        takeEarlyBytes()
    }

    private func finishWelcome() {
        isWelcoming = false
        guard let session, let pool else { return }
        if let error = session.welcomeError {
            reject(.fatal(error.code, error.message))
            return
        }
        var shared = session.settings
        var reported = session.reported
        if shared.values["application_name"] != nil { shared = shared.setting("application_name", nil) }
        reported["application_name"] = pool.common.defaults?["application_name"]
        if pool.common.welcomes.count > 256 { pool.common.welcomes.removeAll() }
        pool.common.welcomes[welcomeKey] = PostgresPoolCommon.Welcome(
            settings: pool.common.intern(shared), reported: reported)
        sendWelcome(session.reported)
    }

    private func enterAdmin() {
        let console = AdminConsole()
        stage = .admin(console)
        var bytes = ByteBuffer()
        for (name, value) in AdminConsole.parameters { bytes.writePostgresParameterStatus(name, value) }
        bytes.writePostgresBackendKey(processID: number, secret: 0)
        bytes.writePostgresReady(.idle)
        write(bytes, flush: true)
        endpoint.metrics.clientConnectionsSetupSucceeded += 1
    }

    // MARK: Requests

    override func drive() {
        guard let session, case .open = stage else { return }
        if session.isLinked {
            pumpRequests(session)
        } else if !isWaiting, session.pending != nil {
            demand(session)
        }
        if session.pendingBytes > ClientConnection.readAhead { pauseReads() }
        if session.terminated { close() }
    }

    /// Reads also resume whenever the client takes some responses, which makes no room for its requests.
    override func readsResumed() {
        guard let session, let backend else { return }
        if session.pendingBytes > ClientConnection.readAhead || !backend.isWritable { pauseReads() }
    }

    private func demand(_ session: PostgresClientSession) {
        var out = RelayOutput()
        session.hasReaders = group.hasFollowers
        do {
            let need = try session.need(&out)
            if let bytes = out.take() {
                lastActive = Uptime.now()
                write(bytes, flush: true)
                guard !isClosed else { return }
            }
            switch need {
            case .bytes: break
            case .termination: close()
            case .backend:
                borrow(from: pool, settings: session.settings, now: noteAsked())
            case .reader:
                endpoint.metrics.readsSplit += 1
                borrow(from: pool?.readers, settings: session.settings, now: noteAsked())
            }
        } catch {
            protocolViolation(error)
        }
    }

    private func borrow(
        from pool: BackendPool<PostgresBackendConnection>?, settings: SessionSettings, now: Int64 = Uptime.now()
    ) {
        lender = pool
        pool?.request(self, settings: settings, now: now)
    }

    private func pumpRequests(_ session: PostgresClientSession) {
        guard let backend else { return }
        var toBackend = RelayOutput()
        var toClient = RelayOutput()
        do {
            try session.pump(toBackend: &toBackend, toClient: &toClient)
        } catch {
            protocolViolation(error)
            return
        }
        if let bytes = toBackend.take() {
            if let database = session.databaseToVacate.take() { group.shared.vacate(database, now: Uptime.now()) }
            noteSent()
            backend.send(bytes)
            if !backend.isWritable { pauseReads() }
        }
        send(&toClient)
        if readsPaused, backend.isWritable, session.pendingBytes <= ClientConnection.readAhead { resumeReads() }
        if session.takeSilentEnd() {
            perform(session.advance(.ready, toClient: &toClient))
        }
    }

    private func protocolViolation(_ error: any Error) {
        loop.logger.info("client violated the protocol", metadata: ["error": "\(error)", "user": "\(user)"])
        reject(.fatal("08P01", "invalid message from the client"))
    }

    // MARK: Backend

    func borrowed(_ connection: PostgresBackendConnection) {
        isWaiting = false
        guard let session, let state = connection.session, context != nil else {
            lender?.release(connection)
            return
        }
        backend = connection
        // When this client arrived, the pool may not have had a connection to learn the defaults from.
        if isWelcoming, let defaults = pool?.common.defaults { session.defaults = defaults }
        perform(isWelcoming ? session.linkForWelcome(state) : session.link(state))
    }

    func borrowFailed(_ failure: BorrowFailure<ServerError>) {
        if let session, session.isOnDetour {
            isWaiting = false
            session.abandonDetour()
            return drive()
        }
        let error: ServerError
        switch failure {
        case .tooManyWaiting: error = .fatal("53300", "too many clients are waiting for a database connection")
        case .timedOut: error = .fatal("08006", "Timed-out waiting to acquire database connection")
        case .noReader:
            error = .fatal("08001", "this endpoint is read-only, but the proxy has no reader among its targets")
        case .login(let refusal): error = refusal
        }
        isWaiting = false
        endpoint.metrics.clientConnectionsSetupFailedAuth += isWelcoming ? 1 : 0
        reject(error)
    }

    /// PostgreSQL's errors and notices leave nothing to ask for afterwards.
    func lingeredLongEnough(_ now: Int64) -> Bool { true }
    func stopLingering() {}

    /// Handles the bytes and the outcome of a read from the backend.
    func deliver(_ out: inout RelayOutput, _ outcome: RelayOutcome) {
        guard let session else { return }
        if session.isOnDetour { session.withhold(&out, outcome) }
        switch outcome {
        case .moved:
            if let bytes = out.take() { write(bytes, flush: false) }
            if !isWritable { backend?.pauseReads() }
            return perform(session.advance(outcome, toClient: &out))
        case .ready:
            count(requests: backend?.session?.takeAnswered() ?? 0)
            // If a read fails on a reader, its latency runs until the writer's response.
            if !session.isOnDetour { noteAnswered() }
        case .internalDone: break
        }
        let (step, connection) = (session.advance(outcome, toClient: &out), backend)
        send(&out)
        // The write has found the client gone. The backend's session expects the answer to a query that was not sent.
        if isClosed, case .sendInternal = step, let connection { lender?.discard(connection) }
        perform(step)
    }

    private func perform(_ step: PostgresClientSession.Step) {
        switch step {
        case .none: break
        case .pump:
            if let session { pumpRequests(session) }
            if session?.terminated == true { close() }
        case .sendInternal(let bytes): backend?.send(bytes)
        case .release:
            releaseBackend(now: noteAnswered())
            if isWelcoming { finishWelcome() }
            resumeReads()
            if session?.pending != nil, backend == nil { drive() }
        case .reroute:
            releaseBackend(now: Uptime.now())
            endpoint.metrics.readsRerouted += 1
            drive()
        case .fail(let error):
            if let connection = backend {
                backend = nil
                session?.abandonBackend()
                lender?.discard(connection)
            }
            var fatal = error
            fatal.severity = "FATAL"
            reject(fatal)
        }
    }

    private func releaseBackend(now: Int64) {
        guard let connection = backend.take() else { return }
        connection.resumeReads()
        lender?.release(connection, now: now)
    }

    func backendLost(_ connection: PostgresBackendConnection) {
        backend = nil
        guard let session else { return }
        var error =
            connection.session?.fatal
            ?? ServerError(code: "08006", message: "the database server closed the connection")
        error.severity = "ERROR"
        error.detail = "The session remains open, but it is not known whether the statement took effect."
        var out = RelayOutput()
        let loss = session.backendLost(error, toClient: &out)
        if connection.isGarbled { return close() }
        send(&out)
        switch loss {
        case .fatal:
            error.severity = "FATAL"
            error.detail = "The transaction or session state was lost along with the database connection."
            reject(error)
        case .cut: close()
        case .answered, .unnoticed:
            noteAnswered()
            if isWelcoming {
                isWaiting = true
                borrow(from: pool, settings: session.settings)
                return
            }
            resumeReads()
            drive()
        }
    }

    // MARK: Cancel

    override func cancelRequested() -> EventLoopFuture<Void>? {
        if isWaiting, !isWelcoming {
            cancelWaiting()
            return nil
        }
        guard let backend, let state = backend.session, !state.isQuiet || state.status != .idle else { return nil }
        return sendCancel(to: backend)
    }

    /// Cancels a request that has not reached a backend, and removes it from the queue.
    private func cancelWaiting() {
        var out = RelayOutput()
        guard let session, session.cancelWaiting(&out) else { return }
        lender?.cancelRequest(self)
        isWaiting = false
        send(&out)
        resumeReads()
        drive()
    }

    @discardableResult
    private func sendCancel(to backend: PostgresBackendConnection) -> EventLoopFuture<Void>? {
        guard let state = backend.session, !state.secret.isEmpty else { return nil }
        backend.cancelsUnderWay += 1
        let pool = lender
        let sent = CancelSender.send(
            to: backend.target, processID: state.processID, secret: state.secret, on: loop.eventLoop)
        return sent.assumeIsolated().map { backend.cancelEnded(pool, isCertain: $0) }.nonisolated()
    }

    override func idledTooLong() {
        // The client may have been sent only part of a row.
        guard !owesAnswer else { return close() }
        reject(.fatal("57P05", "terminating connection due to idle client timeout"))
    }

    override var summary: ClientSummary {
        var summary = super.summary
        summary.database = database
        summary.pins = session?.pins.description ?? ""
        summary.pinnedBy = session?.pinnedBy ?? ""
        summary.backendProcess = backend?.session?.processID ?? 0
        return summary
    }
}
