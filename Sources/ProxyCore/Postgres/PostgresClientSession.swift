// SPDX-License-Identifier: Apache-2.0

public import NIOCore
public import PostgresWire

/// An authenticated PostgreSQL client: its session state, and its requests on their way to a backend.
///
/// The driver appends what the client sends (`append`), asks what is needed (`need`), and, once a backend is lent,
/// calls `link` and performs the returned `Step`s. All protocol decisions are here and in `PostgresBackendSession`; there is no
/// I/O. A value of one event loop; not thread-safe.
///
/// Session state is kept here and replayed, so that a client may get another backend for each transaction: parameters
/// (`settings`), prepared statements (`statements`), the unnamed statement. `pins` says what cannot be replayed. How
/// statements change them is in `PostgresClientSession+Effects`. When a transaction is over, the backend goes back unless there
/// is a pin: `transactionEnded`, and what it calls.
public final class PostgresClientSession {
    /// What the first unprocessed bytes ask for while no backend is linked.
    public enum Need: Equatable {
        /// More bytes from the client.
        case bytes
        /// A backend connection.
        case backend
        /// One to a reader will do: `isOnDetour` now.
        case reader
        /// The client said goodbye.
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
        /// As `release`, and what the reader was asked has to be asked of the writer: it is pending again.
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
        /// As synchronising, at login: an error is the login's.
        case welcoming
        /// A reader is asked whether it has what this session wrote.
        case following
        /// The writer is asked how far its log is, now that this session may have written.
        case marking
    }

    /// Longest statement text that is read as a whole before it is passed on.
    public static let heldTextLimit = 256 << 10

    // MARK: The session, whichever backend it has

    public internal(set) var settings: SessionSettings
    /// What RESET returns to: the client's startup parameters.
    public internal(set) var base: SessionSettings
    public internal(set) var reported: [String: String]
    /// Pool-wide values of parameters that the server reports and a fresh connection has.
    public var defaults: [String: String]
    /// Parameters this session may have set that the server lists nowhere.
    var customNames: Set<String> = []
    let registry: StatementRegistry
    let classifier: PostgresClassifier
    var statements = StatementTable()
    /// A Parse message for the unnamed statement, to be repeated where the server does not have it.
    var unnamedParse: ByteBuffer?
    var unnamedEffects = ScriptEffects.plain
    var unnamedSerial: UInt64 = 0

    // MARK: What keeps the backend when a transaction is over

    public internal(set) var pins: PinReasons = []
    /// The statement that pinned first, without its constants.
    public internal(set) var pinnedBy = ""
    /// The server is to be asked first what state the session is in.
    var needsAudit = false

    // MARK: The transaction under way

    /// Changes the current transaction made, to be kept when it commits.
    var uncommitted = SettingChanges()
    /// Changes of transactions that have committed, not yet in `settings`.
    var committed = SettingChanges()
    /// Parameters the server itself reported as changed.
    var observed: [String: String] = [:]
    /// Since the last transaction ended something was sent that may change what texts mean to the parser.
    var isChangingParsing = false
    /// How many transactions have ended.
    var transactions: UInt64 = 0
    var portalEffects: ScriptEffects = .plain
    var namedPortalEffects: [String: ScriptEffects] = [:]

    // MARK: Requests on their way

    var phase = Phase.unlinked
    public private(set) var backend: PostgresBackendSession?
    /// Bytes from the client that no backend has seen.
    public internal(set) var pending: ByteBuffer?
    public internal(set) var terminated = false
    /// Classification of the Query at the front of `pending`, done once.
    var frontEffects: ScriptEffects?
    /// Bytes of the message being passed on that have not come yet.
    var bodyRemaining = 0
    /// The server would ignore the rest of the message being received.
    var bodyDropped = false
    /// A COPY has failed while the client was sending a message of its data. The server reads that to its end, and says
    /// nothing to it.
    private var isFreeBehindBody = false
    /// A statement that makes the server forget prepared statements or startup parameters is under way. What it has is
    /// known only behind it, so that what comes behind it waits.
    var holdsBehindForget = false
    /// The same of the batch being passed on, whose Sync is still to come.
    var forgetsInBatch = false
    /// After a loss in the middle of a batch: what the client sends is ignored up to its Sync.
    var dropsUntilSync = false
    /// The settings are replayed for a second time, as the first was cancelled.
    private var wasInterrupted = false
    /// What came of `linkForWelcome`, once `advance` has returned `.release`; nil when all is well.
    public private(set) var welcomeError: ServerError?

    // MARK: Reads on readers

    /// Reads outside transactions may run on readers.
    public var splitsReads = false
    /// There are readers now.
    public var hasReaders = true
    var detour: Detour?
    /// A reader could not serve the request at the front: it is the writer's.
    var detourRefused = false
    /// The writer's log position behind this session's last writes; 0 when there were none.
    public internal(set) var position: UInt64 = 0
    /// Whether `position` is behind all that this session may have written.
    var isMarked = true

    public init(
        settings: SessionSettings, reported: [String: String], defaults: [String: String], registry: StatementRegistry,
        classifier: PostgresClassifier = PostgresClassifier()
    ) {
        self.settings = settings
        base = settings
        self.reported = reported
        self.defaults = defaults
        self.registry = registry
        self.classifier = classifier
    }

    public var isPinned: Bool { !pins.isEmpty }
    /// Whether its backend may have more than `settings` after a rollback.
    public var leavesState: Bool { isPinned || needsAudit || !committed.isEmpty || !observed.isEmpty }
    public var isLinked: Bool { backend != nil }
    public var isInTransaction: Bool { backend.map { $0.status != .idle } ?? false }
    public var pendingBytes: Int { (pending?.readableBytes ?? 0) + (detour?.rest?.readableBytes ?? 0) }

    public func append(_ bytes: ByteBuffer) {
        if detour != nil {
            detour?.append(bytes)
        } else if pending == nil {
            pending = bytes
        } else {
            pending!.writeImmutableBuffer(bytes)
        }
    }

    // MARK: Linking

    /// A backend has been lent.
    public func link(_ backend: PostgresBackendSession) -> Step {
        self.backend = backend
        backend.client = self
        return backend.settings == settings ? linked(backend) : synchronise(backend)
    }

    private func synchronise(_ backend: PostgresBackendSession) -> Step {
        phase = .synchronising
        return .sendInternal(backend.beginStatement(settings.script(from: backend.settings), capturing: false))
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

    /// As `link`, at login: finds out whether the client's startup parameters are good, and what the server makes of
    /// them. `welcomeError` tells the result.
    public func linkForWelcome(_ backend: PostgresBackendSession) -> Step {
        self.backend = backend
        backend.client = self
        phase = .welcoming
        let script = settings.script(from: backend.settings)
        return .sendInternal(backend.beginStatement(script.isEmpty ? ";" : script, capturing: false))
    }

    /// What is to become of a client whose backend is gone.
    public enum Loss: Equatable {
        /// It had nothing under way: its next request simply gets another backend.
        case unnoticed
        /// One request was under way, outside a transaction block; the error has been written.
        case answered
        /// A transaction, or state that cannot be replayed, is lost with the backend.
        case fatal
        /// The client has got the beginning of a message: nothing can be said to it any more.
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
        let wasPinned = isPinned
        let wasInTransaction = backend.status != .idle
        // Last first: a statement may have been closed and prepared again.
        for detail in owed.reversed().compactMap(\.detail) { failed(detail) }
        abandonBackend()
        uncommitted = SettingChanges()
        committed = SettingChanges()
        observed = [:]
        pins = []
        needsAudit = false
        isChangingParsing = false
        holdsBehindForget = false
        if isCut { return .cut }
        if wasPinned || wasInTransaction { return .fatal }
        bodyDropped = bodyRemaining > 0
        if owed.isEmpty, !isInBatch { return .unnoticed }
        for expectation in owed where expectation.endsBatch {
            out.write {
                error.write(to: &$0)
                $0.writePostgresReady(.idle)
            }
        }
        if isInBatch {
            // An error that the server skips behind has been told.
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
        namedPortalEffects = [:]
    }

    /// Unlinks a backend that is gone, or has the settings that it had before.
    func abandonBackend() {
        backend?.client = nil
        backend = nil
        phase = .unlinked
    }

    /// The backend has reported `outcome`; `toClient` takes what the proxy adds to the answers.
    public func advance(_ outcome: PostgresBackendSession.Outcome, toClient out: inout RelayOutput) -> Step {
        guard let backend else { return .none }
        switch (phase, outcome) {
        case (.active, .ready):
            if detour != nil { return readEnded(&out) }
            let held = holdsBehindForget
            holdsBehindForget = false
            if case .idle = backend.status { return transactionEnded(backend, &out) }
            return held ? .pump : .none
        case (.active, .moved), (.unlinked, _), (.active, .internalDone): return .none
        case (.synchronising, .internalDone):
            if let error = backend.internalError {
                if detour != nil { return reroute() }
                // A cancel request meant a statement of the client's: the one before, or the one that waits.
                if error.code == "57014", !wasInterrupted {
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
            // A reader says that it is one; to the client it is a detail.
            if detour == nil { reconcileReported(backend, &out) }
            // Nothing waits when it was a RESET that had to be made up for.
            return pending == nil ? afterTransaction(backend, &out) : linked(backend)
        case (.following, .internalDone):
            if let replayed = PostgresClientSession.position(backend) { backend.replayed = replayed }
            if backend.internalError != nil || (!isCaughtUp(backend) && (detour?.asked ?? 0) >= Detour.askMost) {
                return reroute()
            }
            return linked(backend)
        case (.marking, .internalDone):
            if let written = PostgresClientSession.position(backend) {
                position = max(position, written)
                isMarked = true
            }
            return afterTransaction(backend, &out)
        case (.welcoming, .internalDone):
            welcomeError = backend.internalError
            if welcomeError == nil {
                reported = backend.reported
                canonicalise()
                unlink()
            } else {
                // The script is one transaction, so that no parameter is set. To undo one that the server does not
                // know would fail.
                abandonBackend()
            }
            return .release
        case (.auditing, .internalDone):
            finishAudit(backend)
            return mark(backend, &out)
        case (.synchronising, _), (.welcoming, _), (.auditing, _), (.following, _), (.marking, _): return .none
        }
    }

    /// Whether what was passed on last has made the backend free, which no answer tells: go on as if one had.
    public func takeSilentEnd() -> Bool {
        guard isFreeBehindBody, bodyRemaining == 0, pending == nil else { return false }
        isFreeBehindBody = false
        return backend?.isQuiet == true
    }

    /// Outside a transaction block, with nothing owed: settings are final, and the backend may go.
    private func transactionEnded(_ backend: PostgresBackendSession, _ out: inout RelayOutput) -> Step {
        // A later batch has begun: the server would not read a question of the proxy's own before the end of that.
        if backend.isMidBatch || bodyRemaining > 0 {
            isFreeBehindBody = !backend.isMidBatch
            return .pump
        }
        if !committed.isEmpty || !observed.isEmpty { applyChanges(backend) }
        transactions &+= 1
        // The question would end a long unnamed statement, which cannot be repeated.
        if needsAudit, !pins.contains(.largeUnnamed) {
            needsAudit = false
            phase = .auditing
            return .sendInternal(backend.beginStatement(auditScript()))
        }
        if !needsAudit { isChangingParsing = false }
        return mark(backend, &out)
    }

    /// With readers in use, notes how far the writer is now that this session's transaction is over.
    private func mark(_ backend: PostgresBackendSession, _ out: inout RelayOutput) -> Step {
        detourRefused = false
        guard splitsReads, !isPinned, bodyRemaining == 0, !backend.skipsUntilSync else {
            return afterTransaction(backend, &out)
        }
        phase = .marking
        return .sendInternal(backend.beginStatement(PostgresClientSession.writerPositionQuestion))
    }

    /// The backend goes back, or stays with a pinned client.
    private func afterTransaction(_ backend: PostgresBackendSession, _ out: inout RelayOutput) -> Step {
        // After a RESET the server has its own defaults, the client expects those of its startup packet.
        if backend.settings != settings { return synchronise(backend) }
        phase = .active
        if isPinned || bodyRemaining > 0 || backend.skipsUntilSync { return .pump }
        unlink()
        return .release
    }
}
