// SPDX-License-Identifier: Apache-2.0

internal import ClientText
public import NIOCore
public import PostgresWire

/// An authenticated PostgreSQL client: its session state, and its requests on their way to a backend.
///
/// The driver appends what the client sends (`append`), asks what is needed (`need`), and, once a backend is lent,
/// calls `link` and performs the returned `Step`s. All protocol decisions are here and in `PostgresBackendSession`;
/// there is no I/O. Belongs to one event loop; not thread-safe.
///
/// Session state is kept here and replayed, so that a client may get a different backend for each transaction:
/// parameters (`settings`), prepared statements (`statements`) and the unnamed statement. `pins` records state that
/// cannot be replayed. `PostgresClientSession+Effects` applies the changes that statements make. At the end of a
/// transaction, the backend is released unless the session is pinned (see `transactionEnded`).
public final class PostgresClientSession {
    /// What the first unprocessed bytes ask for while no backend is linked.
    public enum Need: Equatable {
        /// More bytes from the client.
        case bytes
        /// A backend connection.
        case backend
        /// A connection to a reader; `isOnDetour` is now true.
        case reader
        /// The client sent Terminate.
        case termination
    }

    /// What the driver has to do next with the linked backend.
    public enum Step {
        case none
        /// Call `pump`.
        case pump
        /// Send these bytes to the backend and hold the client's.
        case sendInternal(ByteBuffer)
        /// Give the backend back to the pool; it is already unlinked.
        case release
        /// Like `release`, but the read is pending again and must be retried on the writer.
        case reroute
        /// The backend cannot be brought into the client's state.
        indirect case fail(ServerError)
    }

    enum Phase {
        /// No backend; requests are answered locally or wait for one.
        case unlinked
        /// The backend gets this client's settings; its requests wait.
        case synchronising
        /// Requests and answers flow.
        case active
        /// The server is asked what state the session is in.
        case auditing
        /// Like `synchronising`, but at login: an error fails the login.
        case welcoming
        /// A reader is asked whether it has replayed this session's writes.
        case following
        /// The writer is asked for its log position, because this session may have written.
        case marking
    }

    /// Longest statement text that is read as a whole before it is passed on.
    public static let heldTextLimit = 256 << 10

    // MARK: Backend-independent session state

    public internal(set) var settings: SessionSettings
    /// What RESET returns to: the client's startup parameters.
    public internal(set) var base: SessionSettings
    public internal(set) var reported: [String: String] {
        didSet {
            reportedDigest = reported.hashValue
            classifier.backslashes = reported["standard_conforming_strings"] == "off"
        }
    }
    /// Spares each transaction a comparison of the client's and the backend's `reported`.
    private(set) var reportedDigest: Int
    /// What the pool's newest connection had reported when this client logged in. Other backends may have other
    /// defaults, so `settings` keeps a value even if it equals the one here.
    public var defaults: [String: String]
    /// Parameters that this session may have set and that no catalog lists.
    var customNames: Set<String> = []
    /// Possible custom parameters in the long statements since the last audit.
    var guessedNames: Set<String> = []
    let registry: StatementRegistry
    private(set) var classifier: PostgresClassifier
    public internal(set) var statements = StatementTable()
    /// A Parse message for the unnamed statement, to be repeated where the server does not have it.
    var unnamedParse: ByteBuffer?
    /// Its text and parameter types, which follow the message's type, its length, and the zero of the empty name.
    var unnamedTail: ByteBuffer? {
        unnamedParse.flatMap { $0.getSlice(at: $0.readerIndex + 6, length: $0.readableBytes - 6) }
    }
    /// Its result columns, if the client has had it described.
    var unnamedColumns: ResultColumns?
    var unnamedEffects = ScriptEffects.plain
    /// The name that the unnamed statement will PREPARE. It is already in `statements`, and goes if that fails.
    var unnamedPreparation: [UInt8]?
    /// The statements that the unnamed statement names, as in EXECUTE.
    var unnamedRequired: [SharedStatement] = []
    var unnamedSerial: UInt64 = 0

    // MARK: State that holds the backend outside a transaction

    public internal(set) var pins: PinReasons = []
    /// The statement that pinned first, without its constants.
    public internal(set) var pinnedBy = ""
    /// The session's state must be queried before the backend is released.
    var needsAudit = false
    /// A finished transaction may have changed settings, and the audit has not begun.
    var hasUnreadSettings = false
    /// A database whose idle backends would block the latest statement. The driver closes them and clears this.
    public var databaseToVacate: String?

    // MARK: The current transaction

    /// Changes the current transaction made, to be kept when it commits.
    var uncommitted = SettingChanges()
    /// Changes of transactions that have committed, not yet in `settings`.
    var committed = SettingChanges()
    /// Parameters the server itself reported as changed, with the values they had before.
    var observed: [String: String] = [:]
    /// A statement that may affect parsing has been sent since the last transaction ended.
    var isChangingParsing = false
    /// How many transactions have ended.
    var transactions: UInt64 = 0
    /// The portal of the latest Bind, if a description of it would tell the client or the proxy anything new.
    var undescribedPortal: (name: [UInt8], entry: StatementTable.Entry)?
    var portalEffects: ScriptEffects = .plain
    var namedPortalEffects: [ExactText: ScriptEffects] = [:]

    // MARK: Requests in flight

    var phase = Phase.unlinked
    public private(set) var backend: PostgresBackendSession?
    /// Bytes from the client that no backend has seen.
    public internal(set) var pending: ByteBuffer?
    /// Called with the `LoggedText` of each query or preparation as it leaves `pending`.
    public var onStatement: ((String) -> Void)?
    public internal(set) var terminated = false
    /// Classification of the Query at the front of `pending`, done once.
    var frontEffects: ScriptEffects?
    /// Bytes still to arrive of the message being forwarded.
    var bodyRemaining = 0
    /// While a long statement is being forwarded, its last bytes so far, which `skim` has yet to search.
    var unskimmed: [UInt8]?
    /// The server would ignore the rest of the message being received.
    var bodyDropped = false
    /// A COPY failed while the client was in the middle of a data message. The server reads the rest of that message
    /// and does not respond to it.
    private var isFreeBehindBody = false
    /// A statement that clears prepared statements or startup parameters is in flight. Later requests wait, because the
    /// server's state is unknown until it completes.
    var holdsBehindForget = false
    /// The batch being forwarded contains such a statement, and its Sync has yet to arrive.
    var forgetsInBatch = false
    /// The requests sent so far leave a transaction block open, which the server may not have reported yet.
    var opensTransaction = false
    /// The backend was lost in the middle of a batch, so the client's messages are dropped up to its Sync.
    var dropsUntilSync = false
    /// The settings are being replayed again because the first attempt was cancelled.
    private var wasInterrupted = false
    /// The result of `linkForWelcome`, once `advance` has returned `.release`; nil on success.
    public private(set) var welcomeError: ServerError?

    // MARK: Reads on readers

    /// Reads outside transactions may run on readers.
    public var splitsReads = false
    /// There are readers now.
    public var hasReaders = true
    var detour: Detour?
    /// A reader could not serve the request at the front, so it goes to the writer.
    var detourRefused = false
    /// The writer's log position after this session's last writes; 0 if there were none.
    public internal(set) var position: UInt64 = 0
    /// Whether `position` covers everything that this session may have written.
    var isMarked = true

    public init(
        settings: SessionSettings, reported: [String: String], defaults: [String: String], registry: StatementRegistry,
        classifier: PostgresClassifier = PostgresClassifier()
    ) {
        self.settings = settings
        base = settings
        self.reported = reported
        reportedDigest = reported.hashValue
        self.defaults = defaults
        self.registry = registry
        self.classifier = classifier
        self.classifier.backslashes = reported["standard_conforming_strings"] == "off"
    }

    public var isPinned: Bool { !pins.isEmpty }
    /// Whether the backend may hold state beyond `settings` after a rollback.
    public var leavesState: Bool {
        isPinned || needsAudit || phase == .auditing || !committed.isEmpty || !observed.isEmpty
    }
    /// The transaction is over, and only the proxy's own questions about it are outstanding.
    public var isWindingUp: Bool { phase == .auditing || phase == .marking }
    /// False while the backend waits for the rest of a message, and would take a query for a part of it.
    public var canBeReset: Bool { bodyRemaining == 0 }
    public var isLinked: Bool { backend != nil }
    public var isInTransaction: Bool { backend.map { $0.status != .idle } ?? false }
    public var pendingBytes: Int { (pending?.readableBytes ?? 0) + (detour?.rest?.readableBytes ?? 0) }

    public func append(_ bytes: ByteBuffer) {
        if detour != nil { detour?.append(bytes) } else { pending.enqueue(bytes) }
    }

    // MARK: Linking

    /// A backend has been lent.
    public func link(_ backend: PostgresBackendSession) -> Step {
        self.backend = backend
        backend.client = self
        // A backend may have other defaults than the client was told. Synchronising reports them.
        let isAsReported = detour != nil || backend.reportedDigest == reportedDigest
        return backend.settings == settings && isAsReported ? linked(backend) : synchronise(backend)
    }

    private func synchronise(_ backend: PostgresBackendSession) -> Step {
        phase = .synchronising
        return .sendInternal(backend.beginStatement(settings.script(for: backend), capturing: false))
    }

    /// The backend has the client's settings.
    private func linked(_ backend: PostgresBackendSession) -> Step {
        if detour != nil, !isCaughtUp(backend) {
            phase = .following
            return .sendInternal(positionQuestion(backend))
        }
        if detour == nil { isMarked = false }
        phase = .active
        return .pump
    }

    /// Like `link`, but at login: has the server validate and normalize the client's startup parameters. The result is
    /// in `welcomeError`.
    public func linkForWelcome(_ backend: PostgresBackendSession) -> Step {
        self.backend = backend
        backend.client = self
        phase = .welcoming
        let script = settings.script(for: backend)
        return .sendInternal(backend.beginStatement(script.isEmpty ? ";" : script, capturing: false))
    }

    /// How the loss of a backend affects its client.
    public enum Loss: Equatable {
        /// Nothing was in flight: the client's next request gets another backend.
        case unnoticed
        /// One request was under way, outside a transaction block; the error has been written.
        case answered
        /// A transaction, or state that cannot be replayed, is lost with the backend.
        case fatal
        /// The client has received a partial message, so nothing more can be sent to it.
        case cut
    }

    /// The backend is gone. Requests that were never sent stay pending; for those sent the client gets `error`, as
    /// they may or may not have been carried out.
    public func backendLost(_ error: ServerError, toClient out: inout RelayOutput) -> Loss {
        guard let backend else { return .unnoticed }
        if detour?.isShown == false {
            abandonBackend()
            abandonDetour()
            return .unnoticed
        }
        let isCut = backend.isMidMessage
        let owed = backend.queue.filter { !$0.swallowed && $0.kind != .copyEnd }
        let isInBatch = owed.last.map { !$0.endsBatch } ?? (backend.skipsUntilSync || backend.isBatchOpen)
        var nothing = RelayOutput()
        endDetour(&nothing)
        let losesState = isPinned || hasUnreadSettings || phase == .auditing || !committed.isEmpty
        let wasInTransaction = backend.status != .idle || opensTransaction
        // In reverse order: a statement may have been closed and prepared again.
        for detail in owed.reversed().compactMap(\.detail) { failed(detail) }
        abandonBackend()
        uncommitted = SettingChanges()
        committed = SettingChanges()
        observed = [:]
        pins = []
        needsAudit = false
        hasUnreadSettings = false
        unskimmed = nil
        isChangingParsing = false
        holdsBehindForget = false
        opensTransaction = false
        if isCut { return .cut }
        if losesState || wasInTransaction { return .fatal }
        bodyDropped = bodyRemaining > 0
        if owed.isEmpty, !isInBatch { return .unnoticed }
        for expectation in owed where expectation.endsBatch {
            out.write {
                error.write(to: &$0)
                $0.writePostgresReady(.idle)
            }
        }
        if isInBatch {
            // If the server was skipping to the next Sync, the client already has an error.
            if !backend.skipsUntilSync { out.write { error.write(to: &$0) } }
            dropsUntilSync = true
        }
        return .answered
    }

    func unlink() {
        backend?.detach(settings: settings)
        backend = nil
        phase = .unlinked
        isChangingParsing = false
        undescribedPortal = nil
        namedPortalEffects = [:]
    }

    /// Unlinks without recording settings on the backend, which is lost or unchanged.
    public func abandonBackend() {
        backend?.client = nil
        backend = nil
        phase = .unlinked
    }

    /// The backend has reported `outcome`; `toClient` takes what the proxy adds to the answers.
    public func advance(_ outcome: RelayOutcome, toClient out: inout RelayOutput) -> Step {
        guard let backend else { return .none }
        switch (phase, outcome) {
        case (.active, .ready):
            if detour != nil { return readEnded(&out) }
            let held = backend.takeFinishedFlush() || holdsBehindForget
            holdsBehindForget = false
            if case .idle = backend.status { return transactionEnded(backend) }
            return held ? .pump : .none
        case (.active, .moved):
            // An error has skipped the query that the client's Sync waits behind.
            let isSkipped = holdsBehindForget && backend.skipsUntilSync
            if isSkipped { holdsBehindForget = false }
            return backend.takeFinishedFlush() || isSkipped ? .pump : .none
        case (.unlinked, _), (.active, .internalDone): return .none
        case (.synchronising, .internalDone):
            if let error = backend.internalError {
                if detour != nil { return reroute() }
                // The cancel request was meant for the client's previous or waiting statement.
                if error.code == ServerError.cancelled.code, !wasInterrupted {
                    wasInterrupted = true
                    return synchronise(backend)
                }
                return .fail(
                    ServerError(
                        code: error.code, message: error.message, detail: error.detail,
                        hint: "The proxy could not restore this session's settings on another connection."))
            }
            wasInterrupted = false
            backend.settings = settings
            // A reader's parameters show that it is a standby, which the client need not know.
            if detour == nil { reconcileReported(backend, &out) }
            // Nothing is pending if this only restored startup parameters after a RESET.
            return pending == nil ? afterTransaction(backend) : linked(backend)
        case (.following, .internalDone):
            if let replayed = PostgresClientSession.position(backend) { backend.replayed = replayed }
            if backend.internalError != nil || (!isCaughtUp(backend) && (detour?.asked ?? 0) >= Detour.askMost) {
                return reroute()
            }
            return linked(backend)
        case (.marking, .internalDone):
            if let written = PostgresClientSession.position(backend) {
                // It goes back after a backtrack.
                position = written
                isMarked = true
            }
            return afterTransaction(backend)
        case (.welcoming, .internalDone):
            welcomeError = backend.internalError
            if welcomeError == nil {
                reported = backend.reported
                canonicalise()
                unlink()
            } else {
                // The script is one transaction, so no parameter was set. Recording them would make the next client
                // reset a parameter unknown to the server, which fails.
                abandonBackend()
            }
            return .release
        case (.auditing, .internalDone):
            finishAudit(backend)
            return mark(backend)
        case (.synchronising, _), (.welcoming, _), (.auditing, _), (.following, _), (.marking, _): return .none
        }
    }

    /// Whether the bytes just forwarded freed the backend without a response. If so, proceed as after ReadyForQuery.
    public func takeSilentEnd() -> Bool {
        guard isFreeBehindBody else { return false }
        // A later request may open a transaction, which the server reports only at its Sync.
        if backend?.queue.isEmpty == false { isFreeBehindBody = false }
        guard isFreeBehindBody, bodyRemaining == 0, pending == nil else { return false }
        isFreeBehindBody = false
        return backend?.isQuiet == true
    }

    /// Called outside a transaction block with no response outstanding. Settings are final; the backend may be
    /// released.
    private func transactionEnded(_ backend: PostgresBackendSession) -> Step {
        // A later batch has begun, and the server would not read an internal query until it ends.
        if backend.isMidBatch || bodyRemaining > 0 {
            isFreeBehindBody = !backend.isMidBatch
            return .pump
        }
        if !committed.isEmpty || !observed.isEmpty { applyChanges(backend) }
        transactions &+= 1
        opensTransaction = false
        // The audit query would destroy a large unnamed statement, which cannot be replayed.
        if needsAudit, !pins.contains(.largeUnnamed) {
            needsAudit = false
            hasUnreadSettings = false
            phase = .auditing
            return .sendInternal(backend.beginStatement(auditScript(for: backend)))
        }
        if !needsAudit { isChangingParsing = false }
        return mark(backend)
    }

    /// If reads are split, records the writer's log position at the end of this session's transaction.
    private func mark(_ backend: PostgresBackendSession) -> Step {
        detourRefused = false
        guard splitsReads, !isPinned, bodyRemaining == 0, !backend.skipsUntilSync else {
            return afterTransaction(backend)
        }
        phase = .marking
        return .sendInternal(backend.beginStatement(PostgresClientSession.writerPositionQuestion))
    }

    /// The backend goes back, or stays with a pinned client.
    private func afterTransaction(_ backend: PostgresBackendSession) -> Step {
        // After a RESET the server has its own defaults, the client expects those of its startup packet.
        if backend.settings != settings { return synchronise(backend) }
        phase = .active
        if isPinned || bodyRemaining > 0 || backend.skipsUntilSync { return .pump }
        unlink()
        return .release
    }
}
