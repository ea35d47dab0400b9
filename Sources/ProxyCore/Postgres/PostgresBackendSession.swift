// SPDX-License-Identifier: Apache-2.0

internal import ClientText
public import NIOCore
public import PostgresWire

/// The proxy's view of one authenticated backend connection: outstanding responses, session state and framing.
///
/// `receive` takes the server's bytes and outputs those for the client, usually as the same buffer. Responses to the
/// proxy's own requests are stripped. Belongs to one event loop; not thread-safe.
///
/// Invariants: `queue` lists unanswered requests in the order sent; the connection may be given to another client only
/// when `isQuiet` and `status == .idle`.
public final class PostgresBackendSession {
    /// Longest message that is buffered until complete (errors, row descriptions); data is streamed.
    public static let heldMessageLimit = 64 << 20
    /// Maximum number of statements kept prepared on one backend; the least recently used is closed.
    public static let preparedLimit = 500

    private struct Preparation {
        var lastUse: UInt64
        /// The `StatementRegistry.second` in which it was parsed here.
        var parsedAt: Int64
        /// Nil until it has been described here. The server never lets them change.
        var columns: ResultColumns?
    }

    /// How far the Parse of the unnamed statement has got.
    private enum UnnamedParsing {
        /// If an error skips it, it skips the requests that are sent now too.
        case inOpenBatch
        /// An error may yet skip it, which would leave another client's statement.
        case inUnansweredBatch
        case answered
    }

    public internal(set) var queue = CircularBuffer<Expectation>(initialCapacity: 8)
    public internal(set) var status = TransactionStatus.idle
    public internal(set) var settings = SessionSettings.none
    public internal(set) var reported: [String: String] {
        didSet { reportedDigest = reported.hashValue }
    }
    /// Spares each transaction a comparison of the client's and the backend's `reported`.
    private(set) var reportedDigest: Int
    public internal(set) var fatal: ServerError?
    public let processID: UInt32
    public let secret: [UInt8]
    /// Requests answered and not yet counted.
    private var answered = 0

    /// A client ran RESET, so parameters may have the server's defaults instead of the values set by the pool's initial
    /// query.
    public internal(set) var isInitialQueryUndone = false
    /// What an audit found right after the initial query. Every backend of the pool starts with these values.
    private(set) var initialValues: [String: String] = [:]

    /// The reader's replay position when it was last queried, as a byte offset in the writer's log.
    var replayed: UInt64 = 0

    /// The linked client; nil while the connection is in the pool.
    var client: PostgresClientSession?
    /// After an error the server ignores everything up to the next Sync, and so do we.
    var skipsUntilSync = false
    /// The server is receiving COPY data.
    public internal(set) var copyIn = false
    /// A Sync was sent during a COPY of the current batch, and no response to it is expected.
    var hasIgnoredSync = false
    /// A COPY has failed, perhaps before the server read such a Sync. It would then answer it after all, and nothing
    /// tells the two cases apart. Another client could get this one's responses.
    public private(set) var mayBeOutOfStep = false
    /// A client may have deallocated the proxy's statements behind its back, as a function can.
    public private(set) var hasLostStatements = false
    /// A client may have left what DISCARD ALL does not remove, such as an authenticated `dblink` connection.
    public internal(set) var hasProcessState = false
    /// The server has carried out part of a batch, and commits it with the Sync that is still to come.
    private(set) var isBatchOpen = false
    /// Which of the pool's unnamed statements the server has; nil when it may have none.
    var unnamedSerial: UInt64? {
        didSet { (unnamedColumns, unnamedParsing) = (nil, .inOpenBatch) }
    }
    private var unnamedParsing = UnnamedParsing.answered
    /// That statement's result columns, if it has been described here.
    private(set) var unnamedColumns: ResultColumns?
    /// The proxy has sent a Flush, and the rest of the client's batch waits for the answers.
    var isFlushing = false
    private var prepared: [UInt64: Preparation] = [:]
    private var useCounter: UInt64 = 0

    private var carry = RelayCarry()
    private var internalFinished = false
    /// The last answer was ReadyForQuery, and `receive` has yet to say so. Half a notification may have followed it.
    private var sawReady = false

    public init(reported: [String: String], processID: UInt32, secret: [UInt8]) {
        self.reported = reported
        reportedDigest = reported.hashValue
        self.processID = processID
        self.secret = secret
    }

    /// No response is outstanding and no message is partially received.
    public var isQuiet: Bool { queue.isEmpty && carry.isEmpty }

    /// The server cannot go on without the client: it reads COPY data or half a message, or holds its responses back
    /// until a Sync or a Flush.
    public var awaitsClient: Bool {
        copyIn || client?.bodyRemaining ?? 0 > 0 || !isFlushing && !queue.contains { $0.endsBatch || $0.isFlushed }
    }

    /// The client has been sent the beginning of a message.
    var isMidMessage: Bool { carry.bodyRemaining > 0 && !carry.bodySwallowed }

    /// Over `preparedLimit`. Only an extended-query batch can close a statement to make room, so a client that uses SQL
    /// `PREPARE` alone would fill the server's memory.
    public var hasTooManyStatements: Bool { prepared.count > Self.preparedLimit }

    /// An error or COPY has the server waiting for something only the client can send.
    public var isMidBatch: Bool { skipsUntilSync || copyIn }

    public var isInRecovery: Bool? { reported["in_hot_standby"].map { $0 == "on" } }

    // MARK: Requests

    /// How many of the client's requests have been answered since the last call.
    public func takeAnswered() -> Int {
        defer { answered = 0 }
        return answered
    }

    @inline(__always)
    func expect(_ expectation: Expectation) { queue.append(expectation) }

    @inline(__always)
    func expectSync() {
        expect(Expectation(.sync))
        if unnamedParsing == .inOpenBatch { unnamedParsing = .inUnansweredBatch }
    }

    func noteFlush() {
        if !queue.isEmpty { queue[queue.index(before: queue.endIndex)].isFlushed = true }
    }

    /// Whether a request that is sent now is sure to find this unnamed statement, unless it is skipped.
    @inline(__always)
    func hasUnnamed(_ serial: UInt64) -> Bool { unnamedSerial == serial && unnamedParsing != .inUnansweredBatch }

    func expect(_ description: StatementDescription, swallowed: Bool = false) {
        let detail = ExpectationDetail()
        detail.described = description
        expect(Expectation(.describe, swallowed: swallowed, detail: detail))
    }

    /// True once, when all that `isFlushing` waits for has been answered or skipped.
    func takeFinishedFlush() -> Bool {
        guard isFlushing, queue.isEmpty else { return false }
        isFlushing = false
        return true
    }

    func columns(of statement: SharedStatement) -> ResultColumns? { prepared[statement.id]?.columns }

    /// Whether `statement` is prepared here; counts as a use.
    @inline(__always)
    func has(_ statement: SharedStatement) -> Bool {
        useCounter &+= 1
        guard let index = prepared.index(forKey: statement.id) else { return false }
        prepared.values[index].lastUse = useCounter
        return true
    }

    func remember(_ statement: SharedStatement, at second: Int64) {
        useCounter &+= 1
        prepared[statement.id] = Preparation(lastUse: useCounter, parsedAt: second)
    }

    func forget(_ statement: SharedStatement) { forget(id: statement.id) }

    func forget(id: UInt64) { prepared[id] = nil }

    func forgetPrepared() { prepared.removeAll() }

    /// Closes the least recently used statement when there are too many; call only inside an extended-query batch.
    func makeRoomForPreparation(_ out: inout ByteBuffer) {
        guard prepared.count >= PostgresBackendSession.preparedLimit,
            let oldest = prepared.min(by: { $0.value.lastUse < $1.value.lastUse })?.key
        else { return }
        evict(oldest, &out)
    }

    @inline(__always)
    func hasParsed(_ statement: SharedStatement, before second: Int64) -> Bool {
        prepared[statement.id]?.parsedAt ?? .max < second
    }

    /// Closes a statement; call only inside an extended-query batch.
    func evict(_ id: UInt64, _ out: inout ByteBuffer) {
        guard let closed = prepared.removeValue(forKey: id) else { return }
        out.writePostgresMessage(FrontendMessage.close) {
            $0.writeInteger(UInt8(ascii: "S"))
            $0.writePostgresString("bp\(id)")
        }
        let detail = ExpectationDetail()
        detail.evicted = (id, closed.parsedAt)
        expect(Expectation(.close, swallowed: true, detail: detail))
    }

    /// Begins an internal statement. With `capturing`, its rows are stored in `internalRows`.
    public func beginStatement(_ text: String, capturing: Bool = true) -> ByteBuffer {
        var bytes = ByteBuffer()
        bytes.writePostgresQuery(text)
        let detail = ExpectationDetail()
        if capturing { detail.rows = [] }
        expect(Expectation(.query, swallowed: true, detail: detail))
        // Every simple query destroys the unnamed statement.
        unnamedSerial = nil
        return bytes
    }

    /// Begins the pool's initial query and, the first time, an audit of what it has set.
    public func beginInitialQuery(_ text: String) -> ByteBuffer {
        var bytes = beginStatement(text, capturing: false)
        guard initialValues.isEmpty else { return bytes }
        var names: [String] = []
        if case .statements(let effects) = PostgresClassifier().classify(text) {
            names = effects.flatMap(\.customNames)
            for case .set(let name, _) in effects.map(\.kind) where name.contains(".") { names.append(name) }
        }
        bytes.writeImmutableBuffer(beginStatement(Audit.script(customNames: names)))
        queue.last?.detail?.isInitialAudit = true
        return bytes
    }

    /// Unlinks the client, which leaves the connection under `settings`.
    public func detach(settings: SessionSettings) {
        client = nil
        self.settings = settings
    }

    /// Bytes that restore the connection's initial state after a pinned client leaves.
    public func beginReset() -> ByteBuffer {
        forgetPrepared()
        settings = .none
        isInitialQueryUndone = false
        client = nil
        return beginStatement("DISCARD ALL", capturing: false)
    }

    /// The error, if any, of the proxy's own query that just finished, and the rows it gave.
    public private(set) var internalError: ServerError?
    public private(set) var internalRows: [[String?]] = []

    // MARK: Answers

    /// Takes bytes from the server; those meant for the client are appended to `out`.
    public func receive(
        _ bytes: ByteBuffer, toClient out: inout RelayOutput
    ) throws(PostgresWireError) -> RelayOutcome {
        var (input, index, run) = carry.take(bytes)
        let end = input.writerIndex
        while index < end {
            guard let header = try input.postgresHeader(at: index) else { break }
            let limit = index + header.total
            // Fast path for rows: there may be millions, and they need no parsing.
            if header.kind == BackendMessage.dataRow || header.kind == BackendMessage.copyData,
                let front = queue.first, !front.swallowed
            {
                if limit > end { carry.bodyRemaining = limit - end }
                carry.bodySwallowed = false
                index = min(limit, end)
                continue
            }
            if limit > end, PostgresBackendSession.isHeldWhole(header.kind) || (queue.first?.swallowed ?? true) {
                guard header.total <= PostgresBackendSession.heldMessageLimit else {
                    throw .badLength(kind: header.kind, length: header.total)
                }
                break
            }
            let before = queue.count
            let forwarded = try accept(header, input, index, limit, &out, &run)
            if header.kind == BackendMessage.ready {
                sawReady = true
            } else if queue.count != before {
                // This message belongs to a later batch, whose transaction stays open until its Sync.
                sawReady = false
            }
            if !forwarded {
                out.append(input, from: run, to: index)
                run = min(limit, end)
            }
            if limit > end {
                carry.bodyRemaining = limit - end
                carry.bodySwallowed = !forwarded
            }
            index = min(limit, end)
            if before != queue.count, let front = queue.first, front.kind == .emit || front.kind == .copyEnd {
                out.append(input, from: run, to: index)
                run = index
                settle(&out)
            }
        }
        carry.keep(input, from: index, run: run, &out)
        guard isQuiet else { return .moved }
        defer { (internalFinished, sawReady) = (false, false) }
        return internalFinished ? .internalDone : sawReady ? .ready : .moved
    }

    /// Messages that end a request or must be parsed are buffered until complete.
    @inline(__always)
    private static func isHeldWhole(_ kind: UInt8) -> Bool {
        switch kind {
        case BackendMessage.dataRow, BackendMessage.copyData, BackendMessage.notice, BackendMessage.functionResult,
            BackendMessage.notification:
            false
        default: true
        }
    }

    /// Emits the proxy-generated responses that have reached the front of the queue.
    func settle(_ out: inout RelayOutput) {
        while let front = queue.first, front.kind == .emit || front.kind == .copyEnd {
            if let bytes = front.detail?.bytes { out.append(bytes) }
            queue.removeFirst()
        }
    }

    /// Accounts for one message; says whether the client gets it.
    private func accept(
        _ header: MessageHeader, _ input: ByteBuffer, _ index: Int, _ limit: Int, _ out: inout RelayOutput,
        _ run: inout Int
    ) throws(PostgresWireError) -> Bool {
        let front = queue.first
        let forwarded = !(front?.swallowed ?? (client == nil))
        switch header.kind {
        case BackendMessage.parseComplete: return try pop(.parse, header)
        case BackendMessage.bindComplete: return try pop(.bind, header)
        case BackendMessage.closeComplete: return try pop(.close, header)
        case BackendMessage.noData, BackendMessage.rowDescription:
            guard let front, front.kind == .describe else { return forwarded }
            if let description = front.detail?.described {
                let columns = ResultColumns(input, from: index + 5, limit: limit)
                record(columns, of: description.subject)
                if forwarded { client?.told(columns, description) }
            }
            return try pop(.describe, header)
        case BackendMessage.parameterDescription:
            guard let front else { throw .unexpected(kind: header.kind) }
            front.detail?.described?.parameterTypes = input.getSlice(at: index + 5, length: header.total - 5)
            return forwarded
        case BackendMessage.commandComplete, BackendMessage.emptyQuery, BackendMessage.portalSuspended:
            return commandComplete(header, input, index)
        case BackendMessage.dataRow:
            guard let front else { throw .unexpected(kind: header.kind) }
            if let detail = front.detail, detail.rows != nil, let row = input.postgresTextRow(at: index, limit: limit) {
                detail.rows?.append(row.map { $0?.boundingMarks })
            }
            return forwarded
        case BackendMessage.ready: return try readyForQuery(header, input, index)
        case BackendMessage.error: return try errorResponse(input, index, limit, &out, &run)
        case BackendMessage.parameterStatus: return try parameterStatus(header, input, index, limit)
        case BackendMessage.notice: return client != nil && forwarded
        // Notifications are asynchronous and can arrive with any response, even one to an internal query.
        case BackendMessage.notification: return client != nil
        case BackendMessage.copyIn:
            enterCopyIn()
            return forwarded
        case BackendMessage.copyOut, BackendMessage.copyData, BackendMessage.copyDone, BackendMessage.functionResult:
            guard front != nil else { throw .unexpected(kind: header.kind) }
            return forwarded
        default: throw .unexpected(kind: header.kind)
        }
    }

    private func record(_ columns: ResultColumns, of subject: StatementDescription.Subject) {
        switch subject {
        case .named(let statement, _), .portal(let statement, _): prepared[statement.id]?.columns = columns
        case .unnamed(let serial): if serial == unnamedSerial { unnamedColumns = columns }
        }
    }

    /// The front request is answered.
    private func pop(_ kind: Expectation.Kind, _ header: MessageHeader) throws(PostgresWireError) -> Bool {
        guard let front = queue.first, front.kind == kind else { throw .unexpected(kind: header.kind) }
        queue.removeFirst()
        if kind == .parse { front.detail?.statement?.isAccepted = true }
        return !front.swallowed
    }

    private func commandComplete(_ header: MessageHeader, _ input: ByteBuffer, _ index: Int) -> Bool {
        guard let front = queue.first else { return client != nil }
        // A statement whose portal is suspended has also run. This is how asyncpg fetches a single row.
        if let detail = front.detail, detail.completed < detail.effects.count, header.kind != BackendMessage.emptyQuery
        {
            let effect = detail.effects[detail.completed]
            detail.completed += 1
            // COMMIT of a failed transaction answers ROLLBACK.
            let rolledBack = input.getInteger(at: index + 5, as: UInt8.self) == UInt8(ascii: "R")
            client?.completed(effect, rolledBack: rolledBack, on: self)
        }
        if front.isUnread, let tag = input.getString(at: index + 5, length: max(0, header.total - 6)),
            tag == "PREPARE" || tag == "LOAD"
        {
            hasProcessState = true
            client?.pin(.processState, by: "\(tag) in a long query")
        }
        if front.kind == .execute {
            queue.removeFirst()
            isBatchOpen = true
        }
        return !front.swallowed
    }

    private func readyForQuery(
        _ header: MessageHeader, _ input: ByteBuffer, _ index: Int
    ) throws(PostgresWireError) -> Bool {
        guard header.total == 6, let byte = input.getInteger(at: index + 5, as: UInt8.self),
            let status = TransactionStatus(rawValue: byte)
        else { throw .malformed(kind: header.kind) }
        if mayBeOutOfStep, queue.isEmpty {
            skipsUntilSync = false
            queue.append(Expectation(.sync))
        }
        guard let front = queue.first, front.kind == .sync || front.kind == .query || front.kind == .functionCall
        else { throw .unexpected(kind: header.kind) }
        queue.removeFirst()
        self.status = status
        copyIn = false
        hasIgnoredSync = false
        isBatchOpen = false
        if queue.isEmpty { unnamedParsing = .answered }
        if front.swallowed {
            // A replayed PREPARE belongs to the client's request, and nothing waits for its end.
            if let detail = front.detail, detail.statement == nil {
                internalRows = detail.rows ?? []
                if detail.isInitialAudit {
                    initialValues = Audit.read(internalRows).settings
                } else if !detail.hasFailed {
                    internalError = nil
                }
                internalFinished = true
            }
            return false
        }
        answered &+= 1
        client?.readyForQuery(status)
        return true
    }

    private func errorResponse(
        _ input: ByteBuffer, _ index: Int, _ limit: Int, _ out: inout RelayOutput, _ run: inout Int
    ) throws(PostgresWireError) -> Bool {
        let error = try ServerError(body: input, from: index + 5, limit: limit)
        if error.severity == "FATAL" || error.severity == "PANIC" {
            fatal = error
            return false
        }
        guard let front = queue.first else { return client != nil }
        copyIn = false
        if hasIgnoredSync { mayBeOutOfStep = true }
        if front.swallowed, front.kind == .query {
            if error.code != "42P05", let statement = front.detail?.statement { forget(statement) }
            front.detail?.hasFailed = true
            // The initial query has not failed just because its audit has.
            if front.detail?.isInitialAudit != true { internalError = error }
            return false
        }
        let isRefusal = error.code == "26000" && front.detail?.isRefusal == true
        if error.code == "26000", !isRefusal, front.kind != .query || front.detail?.renaming != nil {
            hasLostStatements = true
        }
        client?.failed(code: error.code)
        if front.kind == .query || front.kind == .functionCall {
            if let detail = front.detail { client?.failed(detail) }
            return forwardError(front.detail, input, index..<limit, &out, &run)
        }
        // Extended protocol: everything up to the next Sync is answered by this error.
        let skipped = Array(queue.prefix { $0.kind != .sync })
        queue.removeFirst(skipped.count)
        // In reverse order: a statement may have been closed and prepared again.
        for detail in skipped.reversed().compactMap(\.detail) {
            if let statement = detail.statement { forget(statement) }
            if let (id, second) = detail.evicted { prepared[id] = Preparation(lastUse: 0, parsedAt: second) }
            client?.failed(detail)
        }
        // The server still has the statement: the batch that should have closed it failed.
        if error.code == "42P05", let statement = front.detail?.statement {
            remember(statement, at: client?.registry.second() ?? .min)
        }
        // "cached plan must not change result type": another session has changed a table. Preparing the text again must
        // create a new statement.
        if error.code == "0A000", front.kind == .bind || front.kind == .describe { client?.registry.schemaChanged() }
        if queue.isEmpty { skipsUntilSync = true }
        guard isRefusal else { return forwardError(front.detail, input, index..<limit, &out, &run) }
        out.append(input, from: run, to: index)
        run = index
        out.write { ResultColumns.writeChangedError(to: &$0) }
        return false
    }

    /// Restores the client's statement names in an error. Returns whether the server's own bytes are to be forwarded.
    private func forwardError(
        _ detail: ExpectationDetail?, _ input: ByteBuffer, _ error: Range<Int>, _ out: inout RelayOutput,
        _ run: inout Int
    ) -> Bool {
        guard let renaming = detail?.renaming else { return true }
        out.append(input, from: run, to: error.lowerBound)
        run = error.lowerBound
        out.append(renaming.clientError(from: input.readableBytesView[error].dropFirst(5)))
        return false
    }

    private func parameterStatus(
        _ header: MessageHeader, _ input: ByteBuffer, _ index: Int, _ limit: Int
    ) throws(PostgresWireError) -> Bool {
        guard let (name, next) = input.postgresString(at: index + 5, limit: limit),
            let (value, _) = input.postgresString(at: next, limit: limit)
        else { throw .malformed(kind: header.kind) }
        let previous = reported.updateValue(value, forKey: name) ?? ""
        guard let client, !(queue.first?.swallowed ?? false) else { return false }
        client.serverReported(name, value, previous: previous)
        return true
    }

    /// The server ignores Flush and Sync while it takes COPY data, so they will not be answered.
    private func enterCopyIn() {
        guard queue.count > 1 else {
            copyIn = true
            return
        }
        var kept = CircularBuffer<Expectation>(initialCapacity: queue.count)
        var ended = false
        for (offset, expectation) in queue.enumerated() {
            if offset > 0, !ended {
                if expectation.kind == .copyEnd {
                    ended = true
                    continue
                }
                if expectation.kind == .sync {
                    hasIgnoredSync = true
                    continue
                }
            }
            kept.append(expectation)
        }
        queue = kept
        copyIn = !ended
    }
}
