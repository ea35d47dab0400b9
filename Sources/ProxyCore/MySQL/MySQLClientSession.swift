// SPDX-License-Identifier: Apache-2.0

public import MySQLWire
public import NIOCore

/// An authenticated MySQL client: its session state, and its commands on their way to a backend.
///
/// The driver appends what the client sends (`append`), asks what is needed (`advanceFront`), and, once a backend is
/// lent, calls `link` and performs the returned `Step`s. All protocol decisions are here and in `MySQLBackendSession`;
/// there is no I/O. Belongs to one event loop; not thread-safe.
///
/// A command is sent when the one before it is answered. Between two commands the backend goes back to the pool
/// (`afterCommand`) unless the server's status flags show a transaction, or something holds it (`isHeld`, `pins`). How
/// statements change that, and the settings that are replayed, is in `MySQLClientSession+Effects`.
public final class MySQLClientSession {
    /// What the first unprocessed bytes ask for.
    public enum Need: Equatable {
        /// More bytes from the client, or an answer to what has been sent.
        case bytes
        /// A backend connection; with `last`, preferably the one that the client used last.
        case backend(last: Bool)
        /// A connection to a reader; `isOnDetour` is now true.
        case reader
        case termination
        /// KILL: answer with `answerKill`, or let it go to the server with `passKill`.
        case kill(queryOnly: Bool, id: UInt64)
        /// COM_CHANGE_USER with this payload; the backend, if there is one, has to be reset.
        case changeUser(ByteBuffer)
        /// The backend is unlinked and must be reset before it is reused.
        case releaseForReset
        /// The client must read the proxy's own responses before it gets more.
        case drain
    }

    public enum Step {
        case none
        /// Call `advanceFront`.
        case pump
        case sendInternal(ByteBuffer)
        /// Give the backend back to the pool; it is already unlinked.
        case release
        /// Like `release`, but the read is pending again and must be retried on the writer.
        case reroute
        /// The backend is unlinked and must be reset before it is reused.
        case reset
        /// Keep the backend briefly: the next command may read this one's diagnostics.
        case linger
        /// The backend cannot be brought into the client's state.
        indirect case discard(MySQLServerError)
    }

    enum Phase {
        case unlinked
        /// The backend gets this client's settings; its commands wait.
        case synchronising
        case active
        /// An internal command runs before the client's, to prepare a statement or set the last insert id.
        case preparing
        /// The server is asked for its status flags and any unreported session changes.
        case settling
        case auditing
        /// The server is asked for the last insert id.
        case askingInsertID
        /// The server is told to release its metadata locks.
        case unlocking
        /// The writer is asked for its position.
        case marking
        /// Waiting briefly for a reader to apply this session's writes.
        case following
    }

    /// Longest statement text that is read as a whole before it is passed on, and longest other command.
    public static let heldTextLimit = 256 << 10
    /// Per-client limits on the number of prepared statements (a server's default) and the bytes of their texts.
    public static let preparedMost = 16_382
    static let preparedBytesMost = 32 << 20
    /// With more pending bytes than this, the first command can always proceed, so the client's reads may be paused.
    public static let readAhead = heldTextLimit + MySQLPacket.headerLength

    /// The client's command in flight, and the state to record once it is answered.
    struct Command {
        var effects = MySQLEffects()
        /// The argument of COM_INIT_DB, for servers without session tracking.
        var database: String?
        /// The statement being executed, fetched from or reset.
        var statement: MySQLClientStatement?
        /// The statement being prepared by COM_STMT_PREPARE.
        var preparation: MySQLSharedStatement?
    }

    // MARK: Backend-independent session state

    public internal(set) var settings: MySQLSettings
    /// What COM_RESET_CONNECTION returns to.
    public internal(set) var base: MySQLSettings
    /// The flags of the greeting that this client got. They hold until the client changes them.
    let defaultStatus: MySQLStatus
    /// The flags of the last response from a server, or else of the greeting.
    private var lastStatus: MySQLStatus
    let registry: MySQLStatementRegistry
    var statements: [UInt32: MySQLClientStatement] = [:]
    /// A session that replaces another continues its numbers, as drivers may still close the old statements.
    public var nextStatement: UInt32 = 1
    /// The number that the latest COM_STMT_PREPARE returned; nil if it failed.
    var lastPrepared: UInt32?
    /// Bytes of the texts in `statements`.
    var preparedBytes = 0
    public internal(set) var lastInsertID: UInt64 = 0
    /// The backend that has `lastInsertID`.
    var insertHome: ObjectIdentifier?
    /// Set by a statement that may have made cached knowledge about databases wrong.
    public var droppedDatabase = false

    // MARK: State that holds the backend outside a transaction

    public internal(set) var pins: PinReasons = []
    /// The statement that pinned first, without its constants.
    public internal(set) var pinnedBy = ""
    /// Reasons that are configured not to pin, even though another client may then see this one's state.
    public var excusedPins: PinReasons = []
    /// Whether the pool has an initial query, so that a user variable need not be NULL to begin with.
    public var hasInitialQuery = false
    /// Transient server state that cannot be replayed.
    var oneShot = false
    var openCursors: Set<UInt32> = []
    var longData: Set<UInt32> = []
    var lockNames: Set<String> = []
    var temporaryTables: Set<MySQLEffects.Table> = []
    /// There may be more locks or temporary tables, whose names did not appear in any statement text.
    var unknownLock = false
    var unknownTemporary = false
    /// The server is to be asked for variables and locks.
    var needsAudit = false
    /// System variables that the audit must read back.
    var unreported: Set<String> = []
    /// User variables that held text at the last audit. No table lists collations, so the audit asks for them by name.
    var textVariables: [String] = []
    /// The session changed in a way that no statement text explains. This pins unless the audit finds a variable.
    var suspicious = false
    /// User variables may have values that no statement text shows.
    var hasAssigned = false
    /// The last command's effects, while its outcome is being settled.
    private var settled = MySQLEffects()
    /// A procedure may have made a temporary table: the audit asks whether any was made on this connection.
    var hasCalled = false
    /// A procedure failed, which discards the report of its system variables: the audit compares them with `settings`.
    var hasCallFailed = false
    /// The linked backend's last insert id may differ from `lastInsertID`.
    var needsInsertID = false
    /// A MySQL server has run a command since the last COMMIT or ROLLBACK.
    private var hasUsedTables = false

    // MARK: Commands in flight

    var phase = Phase.unlinked
    public internal(set) var backend: MySQLBackendSession?
    public internal(set) var pending: ByteBuffer?
    /// Called with the `LoggedText` of each query or preparation as it leaves `pending`.
    public var onStatement: ((String) -> Void)?
    /// Whether a server has recently let this user into a database.
    public var knowsDatabase: (String) -> Bool = { _ in false }
    var current = Command()
    /// The cached classification of the text at the front of `pending`.
    var frontEffects: MySQLEffects?
    var frontFingerprint = ""
    /// The KILL at the front is for the server.
    var killPassed = false
    /// The database that the backend switched to in order to prepare the front statement, if not the client's.
    var visited: String?
    /// The first sequence number of a response: one more than that of the client's last packet.
    var answerSequence: UInt8 = 1
    /// Bytes still to arrive of the packet being forwarded.
    var bodyRemaining = 0
    /// The next packet continues this one's payload.
    var bodyContinues = false
    /// The rest of the command is discarded.
    var bodyDropped = false
    /// The answer to a command whose last packet has yet to arrive. Its sequence number must follow that packet's.
    var deferredError: MySQLServerError?
    /// The client has sent the end of the file that the server asked for.
    var fileEnded = false
    /// Set if the backend was lost while the client was sending a file; returned once the file ends.
    var fileError: MySQLServerError?

    // MARK: Reads on readers

    /// Reads outside transactions may run on readers.
    public var splitsReads = false
    /// There are readers now.
    public var hasReaders = true
    var detour: Detour?
    /// A reader could not serve the command at the front, so it goes to the writer.
    var detourRefused = false
    /// A GTID position at or after this session's last write; empty when there was none.
    public internal(set) var position = ""
    /// Whether `position` covers everything that this session may have written.
    var isMarked = true

    public init(
        settings: MySQLSettings, defaultStatus: MySQLStatus, registry: MySQLStatementRegistry
    ) {
        self.settings = settings
        base = settings
        self.defaultStatus = defaultStatus
        self.registry = registry
        lastStatus = defaultStatus
    }

    public var isPinned: Bool { !pins.isEmpty }
    public var isLinked: Bool { backend != nil }
    public var isInTransaction: Bool { backend?.isInTransaction ?? false }
    public var pendingBytes: Int { (pending?.readableBytes ?? 0) + (detour?.rest?.readableBytes ?? 0) }
    /// The server cannot go on without the client: it reads half a command, or a file.
    public var isAwaited: Bool { bodyRemaining > 0 || bodyContinues || backend?.takesFile == true && !fileEnded }
    /// Whether the backend is held for a reason other than a transaction or a pin.
    var isHeld: Bool { hasPassingState || bodyRemaining > 0 || bodyContinues }
    /// Without autocommit, MySQL keeps metadata locks until a COMMIT, even if it reports no transaction.
    private var mayHoldLocks: Bool { hasUsedTables && backend?.status.contains(.autocommit) == false }
    var hasPassingState: Bool { oneShot || !openCursors.isEmpty || !longData.isEmpty }

    public func append(_ bytes: ByteBuffer) {
        if detour != nil { detour?.append(bytes) } else { pending.enqueue(bytes) }
    }

    /// How the server will read the client's next text.
    var mode: MySQLScanner.Mode {
        var mode = settings.mode
        if lastStatus.contains(.ansiQuotes) { mode.ansiQuotes = true }
        mode.noBackslashEscapes = lastStatus.contains(.noBackslashEscapes)
        return mode
    }

    /// Status flags for an answer the proxy gives itself.
    var localStatus: MySQLStatus {
        if let backend { return backend.status }
        var status = defaultStatus
        switch settings.content.variables["autocommit"] {
        case "'ON'": status.insert(.autocommit)
        case "'OFF'": status.remove(.autocommit)
        default: break
        }
        // Drivers escape strings according to this flag in the latest response.
        if let sqlMode = settings.content.variables["sql_mode"] {
            status.remove(.noBackslashEscapes)
            if sqlMode.contains("NO_BACKSLASH_ESCAPES") { status.insert(.noBackslashEscapes) }
        }
        return status
    }

    // MARK: Linking

    public func link(_ backend: MySQLBackendSession) -> Step {
        let wanted = isLinked ? settings : settingsKeepingStatus(on: backend)
        self.backend = backend
        backend.client = self
        visited = nil
        let steps = wanted.steps(from: backend.settings)
        if steps.isEmpty { return linked(backend) }
        phase = .synchronising
        return .sendInternal(backend.begin(steps + backend.readOnlyGuard))
    }

    /// `settings`, and the assignments that make `defaultStatus` true of a backend whose defaults differ. Drivers rely
    /// on the flags to skip SET autocommit and to escape strings.
    ///
    /// The assignments need no record, because the backend's status shows them to the next client.
    private func settingsKeepingStatus(on backend: MySQLBackendSession) -> MySQLSettings {
        let differing = backend.status.symmetricDifference(defaultStatus)
        if differing.isDisjoint(with: [.autocommit, .noBackslashEscapes]), backend.settings == settings {
            return settings
        }
        // The previous client's variables would go back to the global values, whose flags are unknown.
        let applied = backend.settings.content.variables
        return settings.changed { content in
            if content.variables["autocommit"] == nil, differing.contains(.autocommit) || applied["autocommit"] != nil {
                content.variables["autocommit"] = defaultStatus.contains(.autocommit) ? "'ON'" : "'OFF'"
            }
            if content.variables["sql_mode"] == nil,
                differing.contains(.noBackslashEscapes) || applied["sql_mode"] != nil
            {
                let modes = applied["sql_mode"] == nil ? "@@session.sql_mode" : backend.initialModes
                // An empty literal would be NULL under EMPTY_STRING_IS_NULL.
                content.variables["sql_mode"] =
                    defaultStatus.contains(.noBackslashEscapes)
                    ? "CONCAT(\(modes),',NO_BACKSLASH_ESCAPES')" : "REPLACE(\(modes),'NO_BACKSLASH_ESCAPES',SPACE(0))"
            }
        }
    }

    /// The backend has the client's settings.
    private func linked(_ backend: MySQLBackendSession) -> Step {
        backend.settings = settings
        if detour != nil, !position.isEmpty, backend.followed != position {
            phase = .following
            return .sendInternal(backend.beginStatement(positionQuestion))
        }
        phase = .active
        return .pump
    }

    func unlink() {
        backend?.detach(settings: settings)
        backend = nil
        phase = .unlinked
    }

    /// The state of a fresh session, for COM_RESET_CONNECTION and COM_CHANGE_USER.
    public func reset(to settings: MySQLSettings) {
        self.settings = settings
        base = settings
        statements.removeAll()
        preparedBytes = 0
        lastInsertID = 0
        insertHome = nil
        lastStatus = defaultStatus
        forgetHolds()
    }

    /// Forgets the session's server-side state, when the backend is reset or lost.
    func forgetHolds() {
        skipAudit()
        pins = []
        pinnedBy = ""
        oneShot = false
        openCursors = []
        longData = []
        lockNames = []
        unknownLock = false
        temporaryTables = []
        unknownTemporary = false
        needsAudit = false
        forgetAuditQuestions()
        needsInsertID = false
    }

    /// Unlinks without recording settings on the backend, which is lost, unchanged or about to be reset.
    public func abandonBackend() {
        skipAudit()
        backend?.client = nil
        backend = nil
        phase = .unlinked
    }

    /// Only the audit would have shown whether a routine has set a role.
    private func skipAudit() { if hasCalled || suspicious { backend?.mayHaveRole = true } }

    // MARK: Loss

    public enum Loss: Equatable {
        /// Nothing was in flight: the client's next command gets another backend.
        case unnoticed
        /// One command was under way, outside a transaction; the error has been written.
        case answered
        /// A transaction, or state that cannot be replayed, is lost with the backend.
        case fatal
    }

    /// The backend is gone. A command that was not sent stays pending; for one that was the client gets `error`, as it
    /// may or may not have been carried out.
    public func backendLost(_ error: MySQLServerError, toClient out: inout RelayOutput) -> Loss {
        guard let backend else { return .unnoticed }
        if detour?.isShown == false {
            abandonBackend()
            abandonDetour()
            return .unnoticed
        }
        var nothing = RelayOutput()
        endDetour(&nothing)
        let owed = backend.queue.contains { !$0.swallowed }
        // A client does not rely on the variables of a statement that failed, as one does when its server shuts down.
        let losesVariables = (needsAudit || phase == .auditing) && backend.report.error == nil
        let fatal = isPinned || backend.isInTransaction || hasPassingState || losesVariables
        let cut = owed && !backend.isAtPacketBoundary
        if owed || backend.isInTransaction { isMarked = false }
        if backend.takesFile, !fileEnded {
            // The client sends the whole file before it reads a response.
            fileError = error
        } else if owed, !cut {
            if backend.answerStarted, !backend.takesFile { answerSequence = backend.lastSequence &+ 1 }
            answer(error, &out)
        }
        if bodyRemaining > 0 || bodyContinues { bodyDropped = true }
        fileEnded = false
        current = Command()
        abandonBackend()
        forgetHolds()
        if fatal || cut || (owed && hasFollower) { return .fatal }
        return owed ? .answered : .unnoticed
    }

    /// Whether the client has pipelined a command behind one that the proxy has just failed. If that was a BEGIN, the
    /// follower would be committed on its own.
    var hasFollower: Bool { pending != nil && !bodyDropped && fileError == nil }

    // MARK: Progress

    /// The backend has reported `outcome`; `toClient` takes what the proxy adds to the answers.
    public func advance(_ outcome: RelayOutcome, toClient out: inout RelayOutput) -> Step {
        guard let backend else { return .none }
        switch (phase, outcome) {
        case (_, .moved): return .none
        case (.synchronising, .internalDone):
            if let error = backend.internalError { return .discard(error) }
            return linked(backend)
        case (.following, .internalDone):
            guard backend.internalError == nil, backend.internalRows.first?.first.flatMap({ $0 }) == "0" else {
                return reroute()
            }
            backend.followed = position
            return linked(backend)
        case (.preparing, .internalDone):
            phase = .active
            guard let error = backend.internalError else { return .pump }
            // The backend may still be in the statement's database, so make the next link select one.
            if visited != nil { backend.settings = settings.changed { $0.database = nil } }
            if detour != nil { return reroute() }
            // The server raised this error and the session is intact, so pipelined commands run as without a proxy.
            _ = refuse(error, toClient: &out)
            return visited == nil ? afterCommand() : link(backend)
        case (.active, .ready):
            if detour?.isShown == false, needsWriter(after: backend) { return reroute() }
            if detour == nil { detourRefused = false }
            let step = completed()
            if detour != nil, !isLinked { endDetour(&out) }
            return step
        case (.settling, .internalDone):
            let (report, settled) = (backend.report, exchange(&settled, with: MySQLEffects()))
            // A trigger may have set a user variable. MySQL says so with the next OK. MariaDB forgets it, and an audit
            // after every duplicate key would cost too much, so there only a SIGNAL counts.
            if settled.changesRows, let error = report.error,
                backend.isMariaDB ? error.state.hasPrefix("45") : report.track.stateChanged
            {
                (needsAudit, hasAssigned) = (true, true)
            }
            noteTrack(backend)
            let hasDiagnostics = report.warnings > 0 || settled.flags.contains(.leavesDiagnostics)
            let step = afterCommand(lingers: hasDiagnostics || (report.error != nil && needsAudit))
            if detour != nil { endDetour(&out) }
            return step
        case (.auditing, .internalDone):
            readAudit(backend)
            return afterCommand()
        case (.askingInsertID, .internalDone):
            readInsertID(backend)
            return afterCommand()
        case (.unlocking, .internalDone): return afterCommand()
        case (.marking, .internalDone):
            if backend.internalError == nil, let found = backend.internalRows.first?.first ?? nil { mark(found) }
            // Even if a command has arrived meanwhile, or a fast client would never get back to a reader.
            unlink()
            return .release
        default: return .none
        }
    }

    /// The client's command has been answered in full.
    private func completed() -> Step {
        guard let backend else { return .none }
        fileEnded = false
        let report = backend.report
        let effects = current.effects
        lastStatus = backend.status
        if report.insertID != 0 {
            lastInsertID = report.insertID
            insertHome = ObjectIdentifier(backend)
            backend.insertOwner = ObjectIdentifier(self)
        }
        // An error does not report the id that the statement has generated.
        if report.error != nil, backend.insertOwner != ObjectIdentifier(self) { backend.insertOwner = nil }
        noteStatement(report)
        let wroteNothing = splitsReads && detour == nil && notePosition(report, effects)
        if let prepared = current.preparation, report.error == nil { add(prepared) }
        if !effects.isPlain || !report.track.variables.isEmpty || report.track.schema != nil
            || report.track.stateChanged
            || current.database != nil
        {
            apply(effects, report, on: backend)
        }
        if oneShot, !effects.flags.contains(.oneShot), !backend.isInTransaction { oneShot = false }
        let endsTransaction = effects.shortcut == .commit || effects.shortcut == .rollback
        if backend.isInTransaction || endsTransaction { pins.remove(.nextTransaction) }
        hasUsedTables = !backend.isMariaDB && !endsTransaction
        // A function may have set a user variable. The flag does not say what changed: MySQL sets it on every result,
        // and MariaDB also for the GTID of a write with RETURNING.
        if report.owesTrack, backend.isMariaDB, effects.isScript || !effects.flags.contains(.changesInsertID) {
            (needsAudit, hasAssigned) = (true, true)
        }
        // A statement that has only been prepared has yet to read them.
        let mayReadMore =
            current.preparation?.effects.flags.contains(.readsDiagnostics)
            ?? (needsAudit && effects.flags.contains(.readsDiagnostics))
        current = Command()
        if report.error != nil || report.owesTrack {
            // An error carries no transaction status, and a result set no details of session changes.
            phase = .settling
            settled = effects
            return .sendInternal(backend.beginPing())
        }
        let hasDiagnostics = report.warnings > 0 || effects.flags.contains(.leavesDiagnostics) || wroteNothing
        return afterCommand(lingers: hasDiagnostics || mayReadMore)
    }

    private func noteStatement(_ report: MySQLBackendSession.Report) {
        guard let statement = current.statement else { return }
        longData.remove(statement.id)
        if report.cursorOpen {
            openCursors.insert(statement.id)
        } else if report.error == nil {
            openCursors.remove(statement.id)
        }
    }

    /// - Parameter isYielding: the backend is wanted elsewhere, so pending bytes do not keep it
    private func afterCommand(lingers: Bool = false, isYielding: Bool = false) -> Step {
        guard let backend else { return .none }
        phase = .active
        if detour != nil { return leaveReader() }
        if backend.isInTransaction || isHeld { return .pump }
        // The proxy's own queries wait, because they would replace the diagnostics. An audit that may end the last pin
        // cannot wait: a pinned session's linger period never ends.
        if lingers, pins != .advisoryLock { return pending == nil && !isPinned ? .linger : .pump }
        if needsAudit {
            needsAudit = false
            phase = .auditing
            return .sendInternal(backend.beginStatement(auditText(for: backend)))
        }
        if isPinned { return .pump }
        if needsInsertID {
            needsInsertID = false
            phase = .askingInsertID
            return .sendInternal(backend.beginStatement("SELECT LAST_INSERT_ID()"))
        }
        if pending != nil, !isYielding { return .pump }
        if mayHoldLocks {
            hasUsedTables = false
            phase = .unlocking
            return .sendInternal(backend.beginStatement("COMMIT AND NO CHAIN NO RELEASE"))
        }
        if splitsReads, hasReaders, !isMarked {
            phase = .marking
            return .sendInternal(backend.beginStatement(MySQLClientSession.writerPositionQuestion))
        }
        unlink()
        return .release
    }

    /// A backend is linked, but no command in flight or session state needs it.
    public var isIdlyLinked: Bool {
        guard let backend, case .active = phase else { return false }
        return backend.isQuiet && !backend.isInTransaction && !isHeld && !isPinned && visited == nil
    }

    /// The client's command is answered, and only the proxy's own short query about it is under way.
    public var isWindingUp: Bool { [.settling, .auditing, .askingInsertID, .unlocking, .marking].contains(phase) }

    /// No command has been partially sent to the backend.
    public var canBeReset: Bool { bodyRemaining == 0 && !bodyContinues && !(backend?.takesFile ?? false) }

    public func takePending() -> ByteBuffer? {
        defer { pending = nil }
        return pending
    }

    /// Called when the default database has been dropped or is inaccessible to this user.
    public func forgetDatabase() { settings = settings.changed { $0.database = nil } }

    /// Forgets the statements created by SQL PREPARE. Returns whether there were any.
    public func forgetPrepared() -> Bool {
        defer { settings = settings.changed { $0.prepared = [:] } }
        return !settings.content.prepared.isEmpty
    }

    /// Ends the linger period: reads back what the last statements changed, or else gives up the backend.
    public func endLinger() -> Step {
        if unlinkIfSettled() { return .release }
        return isIdlyLinked ? afterCommand(isYielding: true) : .none
    }

    /// Unlinks the backend if nothing needs it and its state is known. Returns whether it may be released.
    public func unlinkIfSettled() -> Bool {
        guard isIdlyLinked, !needsAudit, !needsInsertID, !mayHoldLocks else { return false }
        unlink()
        return true
    }
}
