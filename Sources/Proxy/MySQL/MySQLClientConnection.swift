// SPDX-License-Identifier: Apache-2.0

import Logging
import MySQLWire
import NIOCore
import NIOPosix
import NIOSSL
import PostgresWire
import ProxyCore

/// One MySQL client's connection. It logs the client in, then relays bytes between `MySQLClientSession` and the
/// borrowed backend.
///
/// Belongs to one event loop. `MySQLClientLogin`, `MySQLClientSession` and the pool make the decisions.
final class MySQLClientConnection: ClientConnection, BackendBorrower {
    /// How long a connection is kept for a client that may ask about its last statement.
    static let lingerNanoseconds: Int64 = 300_000_000

    private(set) var session: MySQLClientSession?
    private var login: MySQLClientLogin?
    private var challenge: [UInt8] = []
    /// The flags that this client was greeted with. The group's may have changed since.
    private var greetedStatus = MySQLStatus()
    /// The client's capabilities at login; `flags` are the ones that matter to a backend.
    private var capabilities = MySQLCapabilities()
    private var flags = MySQLCapabilities()
    private var credentials: BackendCredentials?
    /// From the configuration that the login was checked against. A reload may replace that before the login ends.
    private var loginCredentials: BackendCredentials?
    private var pool: BackendPool<MySQLBackendConnection>?
    /// The pool of the current or requested backend: `pool` or its reader pool.
    private var lender: BackendPool<MySQLBackendConnection>?
    private var backend: MySQLBackendConnection?
    private var lastBackend: Int?
    private var isChangingUser = false
    private var loggedInAt: Int64 = 0
    private var lingeringSince: Int64 = 0
    private var isDriving = false
    private var mustDriveAgain = false

    override var peer: RelayEnd? { backend }
    var isPinned: Bool { session?.isPinned ?? false }
    override var isInTransaction: Bool { session?.isInTransaction ?? false }
    override var owesAnswer: Bool {
        guard let backend, backend.session?.isQuiet == false else { return false }
        return !(session?.isAwaited == true && backend.isWritable)
    }

    init(listener: ListenerContext, group: GroupContext, loop: LoopContext) {
        super.init(listener: listener, group: group, loop: loop, stage: .silent)
    }

    override func begin() {
        switch register() {
        case .tooFast: return refuseLogin("Too many logins per second from this address")
        case .tooMany: return refuseLogin("Too many connections")
        case .admitted: break
        }
        challenge = (0..<20).map { _ in UInt8.random(in: 48...122) }
        login = makeLogin()
        greet()
    }

    private func refuseLogin(_ message: String) {
        reject(MySQLServerError(code: 1040, state: "08004", message: message), sequence: 0)
    }

    private func makeLogin() -> MySQLClientLogin {
        let shared = group.shared
        return MySQLClientLogin(
            policy: listener.mysqlPolicy, challenge: challenge,
            address: context?.channel.remoteAddress?.ipAddress ?? "localhost", keyPair: { shared.keyPair() })
    }

    /// In this protocol the server speaks first. Sends the greeting as soon as it has been learned from a server.
    private func greet() {
        guard case .silent = stage, context != nil else { return }
        guard let greeting = group.shared.greeting else {
            let bound = NIOLoopBound(self, eventLoop: loop.eventLoop)
            loop.eventLoop.scheduleTask(in: .milliseconds(20)) { bound.value.greet() }
            return
        }
        stage = .loggingIn
        greetedStatus = greeting.status
        let bytes = login?.start(
            version: greeting.version, connectionID: number, collation: greeting.collation, status: greeting.status)
        if let bytes { write(bytes, flush: true) }
    }

    override func take(_ bytes: ByteBuffer) { session?.append(bytes) }

    override func statementLogChanged() { session?.onStatement = statementLog() }

    override func leave() {
        if login?.hasSentWrongDigest == true { endpoint.metrics.clientConnectionsSetupFailedAuth += 1 }
        guard let pool else { return }
        pool.clients -= 1
        if isWaiting { lender?.cancelRequest(self) }
        pool.noLonger(lingering: self)
        guard let backend, let state = backend.session, let session, let pool = lender else { return }
        self.backend = nil
        backend.resumeReads()
        let usable = (state.isQuiet || session.isWindingUp) && session.canBeReset
        if usable, session.unlinkIfSettled(), !mustMove {
            pool.release(backend)
        } else if usable, !mustMove {
            session.abandonBackend()
            pool.releaseAfterReset(backend, rollBack: true, discard: true)
        } else {
            if !state.isQuiet { sendKill(to: backend) }
            session.abandonBackend()
            pool.discard(backend)
        }
    }

    // MARK: Login

    override func continueLogin() {
        guard var login else { return }
        while case .loggingIn = stage, var input = buffer {
            let action: MySQLClientLogin.Action
            do {
                action = try login.receive(&input)
            } catch {
                reject(MySQLServerError(code: 1043, state: "08S01", message: "Bad handshake"), sequence: nil)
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

    private func perform(_ action: MySQLClientLogin.Action) {
        switch action {
        case .more: break
        case .reply(let bytes): write(bytes, flush: true)
        case .startTLS:
            login?.encrypted()
            startTLS()
        case .authenticate:
            user = login?.response?.user ?? ""
            let method = group.authenticator.mysqlMethod(user: user, tls: usesTLS)
            loginCredentials = group.authenticator.backendCredentials(user: user)
            if let action = login?.begin(method) { perform(action) }
        case .check(let secret, let check): runCheck(secret, check)
        case .accepted(let bytes):
            if bytes.readableBytes > 0 { write(bytes, flush: false) }
            stage = .busy
            enter()
        case .fail(let bytes, _):
            endpoint.metrics.clientConnectionsSetupFailedAuth += 1
            write(bytes, flush: true)
            close()
        }
    }

    override func checked(_ good: Bool) {
        if let action = login?.checked(good) { perform(action) }
    }

    /// Sends an error in place of the expected response and closes the connection.
    private func reject(_ error: MySQLServerError, sequence: UInt8?) {
        var bytes = ByteBuffer()
        if var sequence {
            bytes = MySQLPacket.make(sequence: &sequence) { error.write(to: &$0) }
        } else if let refusal = login?.refusal(error) {
            bytes = refusal
        }
        closeAfter(bytes)
    }

    // MARK: Welcome

    private func poolKey(hasDatabase: Bool) -> PoolKey? {
        credentials.map {
            PoolKey(role: listener.role, credentials: $0, database: hasDatabase ? "" : "-", flags: flags.rawValue)
        }
    }

    /// What is known about this user's databases, whether or not this client has chosen one.
    private var databases: MySQLPoolCommon? {
        poolKey(hasDatabase: true).map { group.pool($0, of: MySQLBackendConnection.self).common }
    }

    /// After authentication, finds the pool and has a server check the password and access to the database.
    private func enter() {
        guard let response = login?.response, let greeting = group.shared.greeting else { return close() }
        guard let known = loginCredentials.take(), group.authenticator.backendCredentials(user: user) != nil else {
            reject(
                MySQLServerError(
                    code: 1045, state: "28000", message: "The proxy has no credentials for the user '\(user)'"),
                sequence: nil)
            return
        }
        if !isChangingUser { countLogin() }
        credentials = known
        loggedInAt = Uptime.now()
        capabilities = response.capabilities
        flags = capabilities.intersection(.significant)
        if !group.configuration.pool.allowsLocalInfile { flags.remove(.localFiles) }
        let settings = greeting.settings(of: response)
        guard let key = poolKey(hasDatabase: settings.content.database != nil) else { return }
        let pool = group.pool(key, of: MySQLBackendConnection.self)
        self.pool?.clients -= 1
        self.pool = pool
        pool.clients += 1
        let session = MySQLClientSession(
            settings: settings, defaultStatus: greetedStatus, registry: pool.common.registry)
        // Only MariaDB reports the log position after a write to its clients.
        session.splitsReads = listener.splitsReads && greeting.version.contains("MariaDB")
        if group.configuration.pool.excludesVariableSets { session.excusedPins = .variableSets }
        session.hasInitialQuery = group.configuration.pool.initQuery != nil
        session.onStatement = statementLog()
        session.nextStatement = self.session?.nextStatement ?? 1
        session.knowsDatabase = { [unowned self] in
            databases?.knows($0, since: group.shared.lastDatabaseDrop, now: Uptime.now(), isBusy: false) ?? false
        }
        self.session = session
        let knowsDatabase = settings.content.database.map {
            pool.common.knows($0, since: group.shared.lastDatabaseDrop, now: Uptime.now(), isBusy: pool.isBusy)
        }
        if knowsDatabase ?? true, group.shared.wasAccepted(known) { return sendWelcome() }
        isWelcoming = true
        isWaiting = true
        borrow(from: pool, settings: settings)
    }

    private func borrow(
        from pool: BackendPool<MySQLBackendConnection>?, settings: MySQLSettings, last: Int? = nil,
        now: Int64 = Uptime.now()
    ) {
        lender = pool
        pool?.request(self, settings: settings, last: last, now: now)
    }

    private func sendWelcome() {
        guard let bytes = login?.ok(status: greetedStatus) else { return }
        login = nil
        write(bytes, flush: true)
        guard !isClosed else { return }
        if !isChangingUser { endpoint.metrics.clientConnectionsSetupSucceeded += 1 }
        isChangingUser = false
        stage = .open
        lastActive = Uptime.now()
        takeEarlyBytes()
    }

    /// Called when the backend has accepted or refused the client's settings.
    private func finishWelcome(_ error: MySQLServerError?) {
        isWelcoming = false
        if let error {
            endpoint.metrics.clientConnectionsSetupFailedAuth += 1
            return reject(error, sequence: nil)
        }
        if let database = session?.settings.content.database { pool?.common.learn(database, now: Uptime.now()) }
        sendWelcome()
    }

    /// COM_CHANGE_USER: a new login over the existing connection.
    private func changeUser(_ payload: ByteBuffer) {
        giveUpBackend()
        // A server keeps the effect of COM_SET_OPTION.
        capabilities.remove(.multiStatements)
        if session?.settings.content.multiStatements == true { capabilities.insert(.multiStatements) }
        guard let response = MySQLHandshakeResponse(changeUser: payload, capabilities: capabilities) else {
            return reject(MySQLServerError(code: 1047, state: "08S01", message: "Unknown command"), sequence: 1)
        }
        isChangingUser = true
        stage = .loggingIn
        lastActive = Uptime.now()
        buffer = session?.takePending()
        var login = makeLogin()
        let action = login.change(to: response, sequence: 0, encrypted: usesTLS)
        self.login = login
        perform(action)
    }

    // MARK: Requests

    /// Loops instead of recursing: thousands of pipelined commands that need no server would overflow the stack.
    override func drive() {
        mustDriveAgain = true
        guard !isDriving else { return }
        isDriving = true
        while mustDriveAgain {
            mustDriveAgain = false
            advance()
        }
        isDriving = false
        if session?.pendingBytes ?? 0 > MySQLClientSession.readAhead { pauseReads() }
    }

    private func advance() {
        if lingeringSince != 0 { endLingering() }
        while case .open = stage, let session, !isWaiting {
            // The client must read its responses first. `readsResumed` continues.
            if !isWritable, !session.isOnDetour {
                if session.isIdlyLinked { startLingering() }
                return pauseReads()
            }
            var toBackend = RelayOutput()
            var toClient = RelayOutput()
            let need: MySQLClientSession.Need
            session.hasReaders = group.hasFollowers
            do {
                need = try session.advanceFront(toBackend: &toBackend, toClient: &toClient)
            } catch {
                loop.logger.info("client violated the protocol", metadata: ["error": "\(error)", "user": "\(user)"])
                return reject(.malformedPacket, sequence: 1)
            }
            if let bytes = toBackend.take(), let backend {
                noteSent()
                backend.send(bytes)
                if !backend.isWritable { pauseReads() }
            }
            if let bytes = toClient.take() {
                lastActive = Uptime.now()
                write(bytes, flush: true)
                guard !isClosed else { return }
            }
            if backend == nil, needsOtherPool { move() }
            switch need {
            case .bytes:
                if session.isIdlyLinked { startLingering() }
                if readsPaused, backend?.isWritable ?? true, session.pendingBytes <= MySQLClientSession.readAhead {
                    resumeReads()
                }
                return
            case .backend(let last):
                return borrow(from: pool, settings: session.settings, last: last ? lastBackend : nil, now: noteAsked())
            case .reader:
                endpoint.metrics.readsSplit += 1
                return borrow(from: pool?.readers, settings: session.settings, now: noteAsked())
            case .termination: return close()
            case .kill(let queryOnly, let id): return kill(queryOnly: queryOnly, id: id)
            case .changeUser(let payload): return changeUser(payload)
            case .releaseForReset: giveUpBackend()
            case .drain: continue
            }
        }
    }

    /// Resets or discards a backend whose session state is no longer needed.
    private func giveUpBackend() {
        guard let connection = backend else { return }
        backend = nil
        connection.resumeReads()
        let clean = connection.session?.isQuiet == true && !mustMove
        session?.abandonBackend()
        if clean {
            lender?.releaseAfterReset(connection, rollBack: true, discard: true)
        } else {
            lender?.discard(connection)
        }
    }

    // MARK: Backend

    func borrowed(_ connection: MySQLBackendConnection) {
        isWaiting = false
        guard let session, let state = connection.session, context != nil else {
            lender?.release(connection)
            return
        }
        backend = connection
        connection.refreshPrivileges(forLoginAt: loggedInAt)
        perform(session.link(state))
    }

    func borrowFailed(_ failure: BorrowFailure<MySQLServerError>) {
        isWaiting = false
        if let session, session.isOnDetour {
            session.abandonDetour()
            return drive()
        }
        let error: MySQLServerError
        switch failure {
        case .tooManyWaiting:
            error = MySQLServerError(
                code: 1040, state: "08004", message: "Too many clients are waiting for a database connection")
        case .timedOut:
            error = MySQLServerError(
                code: 9501, state: "HY000", message: "Timed-out waiting to acquire database connection")
        case .noReader:
            error = MySQLServerError(
                code: 1105, state: "08001",
                message: "This endpoint is read-only, but the proxy has no reader among its targets")
        case .login(let refusal): error = refusal
        }
        if isWelcoming { return finishWelcome(error) }
        refuse(error)
    }

    private func refuse(_ error: MySQLServerError) {
        var out = RelayOutput()
        let loss = session?.refuse(error, toClient: &out)
        lastActive = Uptime.now()
        send(&out)
        if loss == .fatal { close() } else { drive() }
    }

    func deliver(_ out: inout RelayOutput, _ outcome: RelayOutcome) {
        guard let session else { return }
        if session.isOnDetour { session.withhold(&out, outcome) }
        switch outcome {
        case .moved:
            if let bytes = out.take() { write(bytes, flush: false) }
            if !isWritable { backend?.pauseReads() }
            return
        case .ready:
            count(requests: 1)
            if !session.isOnDetour { noteAnswered() }
            // The server says it is read-only: it was the writer a moment ago.
            if let code = backend?.session?.report.error?.code, code == 1290 || code == 1836 { group.alarm() }
        case .internalDone: break
        }
        let (step, connection) = (session.advance(outcome, toClient: &out), backend)
        send(&out)
        // The write has found the client gone. The backend's session expects the answer to a query that was not sent.
        if isClosed, case .sendInternal = step, let connection { lender?.discard(connection) }
        perform(step)
    }

    private func perform(_ step: MySQLClientSession.Step) {
        switch step {
        case .none: break
        case .pump:
            if isWelcoming {
                // During login, the backend only has to accept the settings.
                if session?.unlinkIfSettled() == true { releaseBackend() }
                finishWelcome(nil)
            } else {
                if session?.isIdlyLinked == true { noteAnswered() }
                drive()
            }
        case .sendInternal(let bytes): backend?.send(bytes)
        case .release:
            noteAnswered()
            releaseBackend()
            resumeReads()
            drive()
        case .reroute:
            releaseBackend()
            endpoint.metrics.readsRerouted += 1
            drive()
        case .reset:
            noteAnswered()
            giveUpBackend()
            resumeReads()
            drive()
        case .linger:
            noteAnswered()
            resumeReads()
            startLingering()
        case .discard(let error): settingsRefused(error)
        }
    }

    /// Returns the backend to its pool. The session must already have unlinked it.
    private func releaseBackend() {
        guard let connection = backend else { return }
        backend = nil
        connection.resumeReads()
        if lender !== pool {
            lender?.release(connection)
            return
        }
        lastBackend = connection.id
        if session?.droppedDatabase == true {
            session?.droppedDatabase = false
            group.shared.noteDatabaseDrop(now: Uptime.now())
        }
        if mustMove {
            pool?.discard(connection)
            move()
            if let database = session?.settings.content.database { pool?.common.learn(database, now: Uptime.now()) }
        } else {
            pool?.release(connection)
            if needsOtherPool { move() }
        }
    }

    private var needsOtherPool: Bool {
        guard let session, let pool else { return false }
        return (session.settings.content.database == nil) != (pool.key.database == "-")
    }

    /// A connection that has got a default database is of no use to clients without one.
    private var mustMove: Bool { needsOtherPool && pool?.key.database == "-" }

    private func move() {
        guard let session, let key = poolKey(hasDatabase: session.settings.content.database != nil) else { return }
        pool?.clients -= 1
        let next = group.pool(key, of: MySQLBackendConnection.self)
        next.clients += 1
        pool = next
        lastBackend = nil
    }

    /// A shutdown, a lock timeout, a deadlock, a KILL, too many prepared statements, or a statement's time limit.
    private static let passingErrors: [UInt16] = [1053, 1205, 1213, 1317, 1461, 1927, 1969, 3024]

    /// The backend could not be brought into the client's state.
    private func settingsRefused(_ error: MySQLServerError) {
        guard let connection = backend, let session else { return }
        backend = nil
        let wasOnDetour = session.isOnDetour
        var nothing = RelayOutput()
        let loss = session.backendLost(error, toClient: &nothing)
        lender?.discard(connection)
        if loss == .fatal { return close() }
        if wasOnDetour { return drive() }
        let isDatabaseRefused = error.code == 1049 || error.code == 1044
        if isDatabaseRefused { pool?.common.forgetDatabases() }
        if isWelcoming { return finishWelcome(error) }
        if isDatabaseRefused, session.settings.content.database != nil {
            // The database is dropped or inaccessible: continue without one, as the server would.
            session.forgetDatabase()
            move()
            return drive()
        }
        // A prepared statement may no longer fit the schema or the user's privileges. Unless it is forgotten, the
        // client never gets a connection again.
        if !Self.passingErrors.contains(error.code), session.forgetPrepared() { return drive() }
        refuse(error)
    }

    func backendLost(_ connection: MySQLBackendConnection) {
        backend = nil
        if lingeringSince != 0 { endLingering() }
        guard let session else { return }
        var error = connection.session?.parting ?? .lost("Lost connection to the database server")
        error.message += " (the proxy cannot know whether the statement took effect)"
        var out = RelayOutput()
        let loss = session.backendLost(error, toClient: &out)
        if connection.isGarbled { return close() }
        send(&out)
        switch loss {
        case .fatal: close()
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

    // MARK: Lingering

    private func startLingering() {
        guard lingeringSince == 0, let backend else { return }
        lingeringSince = Uptime.now()
        lastActive = lingeringSince
        pool?.linger(self, on: backend, now: lingeringSince)
    }

    private func endLingering() {
        lingeringSince = 0
        pool?.noLonger(lingering: self)
    }

    func lingeredLongEnough(_ now: Int64) -> Bool { now - lingeringSince > MySQLClientConnection.lingerNanoseconds }

    func stopLingering() {
        guard lingeringSince != 0 else { return }
        endLingering()
        if let session { perform(session.endLinger()) }
    }

    // MARK: KILL

    private func kill(queryOnly: Bool, id: UInt64) {
        guard let target = UInt32(exactly: id) else { return passKill() }
        stage = .busy
        let bound = NIOLoopBound(self, eventLoop: loop.eventLoop)
        listener.router.kill(target, user: user, of: group.shared, queryOnly: queryOnly, on: loop.eventLoop)
            .whenComplete { result in
                switch result {
                case .failure(let error as MySQLServerError): bound.value.answerKill(error)
                default: bound.value.killed((try? result.get()) ?? .unknown, queryOnly: queryOnly, id: target)
                }
            }
    }

    private func killed(_ outcome: KillOutcome, queryOnly: Bool, id: UInt32) {
        guard case .busy = stage else { return }
        switch outcome {
        case .done: answerKill(nil)
        case .forbidden:
            answerKill(MySQLServerError(code: 1095, state: "HY000", message: "You are not owner of thread \(id)"))
        case .unknown: passKill()
        case .elsewhere(let peer):
            guard let password = group.authenticator.password(user: user) else { return passKill() }
            let bound = NIOLoopBound(self, eventLoop: loop.eventLoop)
            MySQLKill.send(
                "KILL \(queryOnly ? "QUERY " : "")\(id)", to: peer,
                as: BackendCredentials(user: user, password: password), group: group
            ) { error in
                bound.value.answerKill(
                    error.map { MySQLServerError(code: 1094, state: "HY000", message: $0) })
            }
        }
    }

    private func answerKill(_ error: MySQLServerError?) {
        guard case .busy = stage else { return }
        stage = .open
        var out = RelayOutput()
        session?.answerKill(error, toClient: &out)
        send(&out)
        takeEarlyBytes()
        drive()
    }

    private func passKill() {
        stage = .open
        session?.passKill()
        takeEarlyBytes()
        drive()
    }

    /// Handles a KILL from another client, or from this one over a second connection.
    override func cancelRequested() -> EventLoopFuture<Void>? {
        if isWaiting, !isWelcoming {
            lender?.cancelRequest(self)
            isWaiting = false
            session?.abandonDetour()
            refuse(MySQLServerError(code: 1317, state: "70100", message: "Query execution was interrupted"))
            return nil
        }
        guard let backend, let state = backend.session, !state.isQuiet else { return nil }
        return sendKill(to: backend)
    }

    @discardableResult
    private func sendKill(to backend: MySQLBackendConnection) -> EventLoopFuture<Void>? {
        guard let state = backend.session, let credentials = credentials.map(group.authenticator.current) else {
            return nil
        }
        backend.cancelsUnderWay += 1
        let pool = lender
        let handled = loop.eventLoop.makePromise(of: Void.self)
        MySQLKill.send("KILL QUERY \(state.connectionID)", to: backend.target, as: credentials, group: group) { error in
            // Read first: the backend may go to another client when the cancel ends.
            let runsOn = backend.isOpen && !state.isQuiet
            backend.cancelEnded(pool, isCertain: error != MySQLKill.timedOut)
            // The KILL needs a connection of its own, which a full server refuses.
            guard let error, runsOn else { return handled.succeed() }
            handled.fail(MySQLServerError(code: 1105, state: "HY000", message: "Cannot kill the statement: \(error)"))
        }
        return handled.futureResult
    }

    override func readsResumed() {
        if case .open = stage, session?.pending != nil, !isWaiting { drive() }
    }

    override var summary: ClientSummary {
        var summary = super.summary
        summary.database = session?.settings.content.database ?? ""
        summary.pins = session?.pins.description ?? ""
        summary.pinnedBy = session?.pinnedBy ?? ""
        summary.backendProcess = backend?.session?.connectionID ?? 0
        return summary
    }
}
