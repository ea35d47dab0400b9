// SPDX-License-Identifier: Apache-2.0

public import MySQLWire
public import NIOCore

/// The proxy's view of one authenticated MySQL backend connection: outstanding responses, session state and framing.
///
/// `receive` takes the server's bytes and outputs those for the client, usually as the same buffer. Responses to the
/// proxy's own commands are stripped. Response formats:
/// <https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_command_phase.html>, without CLIENT_DEPRECATE_EOF,
/// which the proxy never negotiates. Belongs to one event loop; not thread-safe.
public final class MySQLBackendSession {
    /// A summary of the response to one command.
    public struct Report {
        public var error: MySQLServerError?
        public var insertID: UInt64 = 0
        public var warnings = 0
        public var track = MySQLSessionTrack()
        /// An EOF flagged a session state change; the next OK carries the details.
        public var owesTrack = false
        public var hasRows = false
        /// A result was followed by another.
        public var hasSeveralResults = false
        public var cursorOpen = false
    }

    struct Expectation {
        enum Kind: Equatable {
            /// OK, EOF or ERR.
            case simple
            /// OK, ERR, a result set, or several of them.
            case query
            /// Like `query`, but the rows may be left in a cursor.
            case cursor
            case prepare
            case fetch
            case fieldList
            /// One packet of any content.
            case text
        }

        var kind: Kind
        var swallowed = false
        /// Keep the rows of this internal query.
        var captures = false
        var statement: MySQLSharedStatement?
        /// The client's number for a statement it prepares.
        var clientNumber: UInt32 = 0
    }

    private enum Phase {
        case first
        /// The number of packets left of the column definitions and the EOF after them.
        case columns(Int)
        case rows
        /// Packets of a prepared statement's description.
        case definitions(Int)
        /// The client sends a file; an empty packet ends it.
        case file
    }

    private struct Prepared {
        let identity: MySQLSharedStatement.Identity
        var number: UInt32
        var lastUse: UInt64
        var types: ByteBuffer?
        /// Nil until it has been executed or sent data.
        var usage: MySQLStatementUsage?
        /// On MariaDB, the client's statement that alone has used it. It may go on as on a connection of its own.
        weak var soleUser: MySQLClientStatement?
    }

    /// Maximum number of statements kept prepared on one backend.
    public static let preparedLimit = 500
    /// And on all of a server's backends: half of the default `max_prepared_stmt_count`, which counts all sessions.
    private static let preparedLimitOfServer = 8192
    /// Maximum number of rows kept from an internal query.
    static let capturedRowsMost = 10_000
    public static let setup =
        "SET SESSION session_track_system_variables='*', session_track_schema=ON, session_track_state_change=ON"
    /// MySQL's status flags claim autocommit until the variable changes, even if it is off by default. Both values are
    /// computed before either is assigned, and MariaDB skips the comment.
    private static let autocommitToggle = " /*!50700 , autocommit=1-@@autocommit, autocommit=@@autocommit */"

    public let connectionID: UInt32
    public let tracks: Bool
    let isMariaDB: Bool
    public internal(set) var status: MySQLStatus
    public internal(set) var settings = MySQLSettings.none
    var queue = CircularBuffer<Expectation>(initialCapacity: 4)
    /// The report for the client's current command.
    public internal(set) var report = Report()
    public private(set) var internalError: MySQLServerError?
    public private(set) var internalRows: [[String?]] = []
    public private(set) var internalColumns: [String] = []
    /// The GTID this reader was last seen to have.
    var followed = ""
    /// Makes transactions read-only, so that functions called by a split read cannot write.
    public var isReadOnly = false
    /// The login asked for `IGNORE_SPACE`. A server adds that to `sql_mode` only once, and a reset removes it.
    public var ignoresSpace = false
    /// How many backends the server has, this one included.
    public var countBackends: () -> Int = { 1 }
    /// The client whose last insert id the server has.
    var insertOwner: ObjectIdentifier?
    /// A client may have set a role, which outlives a reset.
    public internal(set) var mayHaveRole = false
    var client: MySQLClientSession?
    /// Sequence number of the last packet sent to the client, for an error in the middle of a response.
    private(set) var lastSequence: UInt8 = 0
    /// The client has received the start of its response.
    private(set) var answerStarted = false
    private var phase = Phase.first
    /// The current result set holds a procedure's OUT parameters.
    private var hasOutParameters = false
    private var prepared: [ObjectIdentifier: Prepared] = [:]
    private var useCounter: UInt64 = 0
    private var carry = RelayCarry()
    /// The previous packet had the maximum size, so the next one continues its payload.
    private var continues = false
    private var internalFinished = false
    private var capturedAnswer: ByteBuffer?

    public init(connectionID: UInt32, status: MySQLStatus, tracks: Bool, isMariaDB: Bool = true) {
        self.connectionID = connectionID
        self.status = status
        self.tracks = tracks
        self.isMariaDB = isMariaDB
    }

    public var isQuiet: Bool { queue.isEmpty && carry.isEmpty }
    public var isInTransaction: Bool { status.contains(.inTransaction) }
    /// The status flags that reflect system variables rather than the last statement.
    public var variableStatus: MySQLStatus { status.intersection([.autocommit, .noBackslashEscapes, .ansiQuotes]) }
    var takesFile: Bool { if case .file = phase { true } else { false } }

    // MARK: Commands

    func expect(_ expectation: Expectation) {
        queue.append(expectation)
        if !expectation.swallowed {
            report = Report()
            answerStarted = false
        }
    }

    private func begin(_ kind: Expectation.Kind, captures: Bool = false) {
        internalError = nil
        internalRows = []
        internalColumns = []
        queue.append(Expectation(kind: kind, swallowed: true, captures: captures))
    }

    /// Begins an internal statement, whose rows are stored in `internalRows`.
    public func beginStatement(_ text: String) -> ByteBuffer {
        begin(.query, captures: true)
        return MySQLPacket.command(.query) { $0.writeString(text) }
    }

    public func beginPing() -> ByteBuffer {
        begin(.simple)
        return MySQLPacket.command(.ping) { _ in }
    }

    /// Commands for all `steps`, to be sent in one go; `internalError` tells whether one failed.
    func begin(_ steps: [MySQLSettings.Step]) -> ByteBuffer {
        var bytes = ByteBuffer()
        for step in steps {
            switch step {
            case .initDatabase(let name):
                begin(.simple)
                bytes.writeImmutableBuffer(MySQLPacket.command(.initDatabase) { $0.writeString(name) })
            case .multiStatements(let allowed):
                begin(.simple)
                bytes.writeImmutableBuffer(
                    MySQLPacket.command(.setOption) {
                        $0.writeInteger(UInt16(allowed ? 0 : 1), endianness: .little)
                    })
            case .query(let text):
                begin(.query)
                bytes.writeImmutableBuffer(MySQLPacket.command(.query) { $0.writeString(text) })
            }
        }
        return bytes
    }

    /// Bytes that bring a connection back to its initial state, open transaction, locks, temporary tables and all.
    public func beginReset() -> ByteBuffer {
        prepared.removeAll()
        settings = .none
        insertOwner = nil
        client = nil
        begin(.simple)
        var bytes = MySQLPacket.command(.resetConnection) { _ in }
        bytes.writeImmutableBuffer(beginSetup())
        return bytes
    }

    /// The setup for a new connection, repeated after a reset. A default database may survive the reset: the settings
    /// record none, so the next client sets its own.
    public func beginSetup() -> ByteBuffer {
        var text =
            tracks ? MySQLBackendSession.setup + ", NAMES utf8mb4 COLLATE utf8mb4_general_ci" : "SET NAMES utf8mb4"
        if ignoresSpace { text += ", sql_mode=CONCAT(@@session.sql_mode,',IGNORE_SPACE')" }
        return begin([.multiStatements(true), .query(text + Self.autocommitToggle)] + readOnlyGuard)
    }

    /// An expression for the `sql_mode` of a new session.
    var initialModes: String { ignoresSpace ? "CONCAT(@@global.sql_mode,',IGNORE_SPACE')" : "@@global.sql_mode" }

    /// Must follow any step that sets variables: the client's settings or the defaults may be READ WRITE.
    var readOnlyGuard: [MySQLSettings.Step] { isReadOnly ? [.query("SET SESSION TRANSACTION READ ONLY")] : [] }

    func beginPreparation(_ statement: MySQLSharedStatement) -> ByteBuffer {
        begin(.prepare)
        queue[queue.index(before: queue.endIndex)].statement = statement
        var bytes = closeOldest()
        bytes.writeImmutableBuffer(
            MySQLPacket.command(.prepare) { $0.writeImmutableBuffer(statement.text) })
        return bytes
    }

    // MARK: Prepared statements

    /// The server's number for `statement`; counts as a use.
    func number(of statement: MySQLSharedStatement) -> UInt32? {
        useCounter &+= 1
        guard let index = prepared.index(forKey: ObjectIdentifier(statement.identity)) else { return nil }
        prepared.values[index].lastUse = useCounter
        return prepared.values[index].number
    }

    func types(of statement: MySQLSharedStatement) -> ByteBuffer? {
        prepared[ObjectIdentifier(statement.identity)]?.types
    }

    func setTypes(_ types: ByteBuffer?, of statement: MySQLSharedStatement) {
        prepared[ObjectIdentifier(statement.identity)]?.types = types
    }

    func note(_ usage: MySQLStatementUsage, of statement: MySQLClientStatement) {
        guard let index = prepared.index(forKey: ObjectIdentifier(statement.shared.identity)) else { return }
        if let earlier = prepared.values[index].usage {
            if prepared.values[index].soleUser !== statement { prepared.values[index].soleUser = nil }
            if earlier != usage { prepared.values[index].usage = .single }
        } else {
            prepared.values[index].usage = usage.copy()
            if isMariaDB, usage != .single { prepared.values[index].soleUser = statement }
        }
    }

    /// As `close`, if an earlier use could change the result of this one.
    func close(_ statement: MySQLClientStatement, unlessFitFor usage: MySQLStatementUsage) -> ByteBuffer? {
        guard let known = prepared[ObjectIdentifier(statement.shared.identity)], let earlier = known.usage,
            usage == .single || earlier != usage && known.soleUser !== statement
        else { return nil }
        return close(statement.shared)
    }

    func clearTrack() { report.track = MySQLSessionTrack() }

    /// Whether an error packet can be sent in place of the rest of the response.
    var isAtPacketBoundary: Bool { carry.bodyRemaining == 0 && !continues }

    /// COM_STMT_CLOSE, which has no answer, if `statement` is prepared here.
    func close(_ statement: MySQLSharedStatement) -> ByteBuffer { close(ObjectIdentifier(statement.identity)) }

    /// As `close`, for the least recently used statements beyond this backend's share. Spares those with a cursor or
    /// long data.
    ///
    /// - Parameter room: how many are about to be prepared
    func closeOldest(room: Int = 1) -> ByteBuffer {
        let share = Self.preparedLimitOfServer / max(1, countBackends())
        var bytes = ByteBuffer()
        while prepared.count + room > min(Self.preparedLimit, max(2, share)),
            let oldest = prepared.lazy.filter({ [client] in client?.isInUse($0.value.identity) != true })
                .min(by: { $0.value.lastUse < $1.value.lastUse })
        {
            bytes.writeImmutableBuffer(close(oldest.key))
        }
        return bytes
    }

    /// True once in many uses: the share shrinks as the pool grows, even if this backend prepares nothing more.
    var isShareToBeChecked: Bool { useCounter.isMultiple(of: 256) }

    private func close(_ identity: ObjectIdentifier) -> ByteBuffer {
        guard let closed = prepared.removeValue(forKey: identity) else { return ByteBuffer() }
        return MySQLPacket.command(.closeStatement) { $0.writeInteger(closed.number, endianness: .little) }
    }

    /// Makes the next client select its database, even if the session already has that one.
    public func forgetDatabase() { settings = settings.changed { $0.database = nil } }

    public func detach(settings: MySQLSettings) {
        client = nil
        self.settings = settings
    }

    // MARK: Answers

    /// Takes bytes from the server; those meant for the client are appended to `out`.
    public func receive(_ bytes: ByteBuffer, toClient out: inout RelayOutput) throws(MySQLWireError) -> RelayOutcome {
        var (input, index, run) = carry.take(bytes)
        let end = input.writerIndex
        var finished = false
        while index < end {
            guard let header = MySQLPacket.header(input, at: index) else { break }
            let limit = index + MySQLPacket.headerLength + header.length
            let front = queue.first
            if streams(header, input, at: index) {
                // Fast path for rows and their continuation packets: there may be millions, and they need no parsing.
                if limit > end, index + 5 > end { break }
                let swallowed = front?.swallowed ?? true
                if front?.captures == true {
                    if limit > end { break }
                    capture(input, index, limit)
                }
                if swallowed {
                    out.append(input, from: run, to: index)
                    run = min(limit, end)
                }
                continues = header.length == MySQLPacket.largestPayload
                lastSequence = header.sequence
                if limit > end { carry.bodyRemaining = limit - end }
                carry.bodySwallowed = swallowed
                index = min(limit, end)
                continue
            }
            guard limit <= end else { break }
            guard front != nil else {
                try unexpected(input, index, limit)
                run = limit
                index = limit
                continue
            }
            lastSequence = header.sequence
            var replacement: ByteBuffer?
            let forwarded = try accept(input, index, limit, &replacement, &finished)
            if !forwarded || replacement != nil {
                out.append(input, from: run, to: index)
                run = limit
            }
            if forwarded, let replacement { out.append(replacement) }
            index = limit
        }
        carry.keep(input, from: index, run: run, &out)
        if internalFinished, queue.isEmpty {
            internalFinished = false
            return .internalDone
        }
        return finished && isQuiet ? .ready : .moved
    }

    /// Whether the packet is a row or continues one. Such packets are forwarded before they are complete.
    @inline(__always)
    private func streams(_ header: (length: Int, sequence: UInt8), _ input: ByteBuffer, at index: Int) -> Bool {
        if continues { return true }
        guard case .rows = phase, !queue.isEmpty, header.length > 0 else { return false }
        guard let first = input.getInteger(at: index + 4, as: UInt8.self) else { return header.length >= 9 }
        return first != 0xff && (first != 0xfe || header.length >= 9)
    }

    /// A server gives its reason for closing the connection in an unsolicited error.
    private func unexpected(_ input: ByteBuffer, _ index: Int, _ limit: Int) throws(MySQLWireError) {
        guard let payload = input.getSlice(at: index + 4, length: limit - index - 4),
            payload.getInteger(at: payload.readerIndex, as: UInt8.self) == 0xff
        else { throw .malformed }
        parting = try MySQLServerError(reading: payload)
    }

    /// The error that the server sent before it closed the connection.
    public private(set) var parting: MySQLServerError?

    /// Accounts for one whole packet; says whether the client gets it, or `replacement` instead of it.
    private func accept(
        _ input: ByteBuffer, _ index: Int, _ limit: Int, _ replacement: inout ByteBuffer?, _ finished: inout Bool
    ) throws(MySQLWireError) -> Bool {
        guard let front = queue.first, let payload = input.getSlice(at: index + 4, length: limit - index - 4) else {
            throw .malformed
        }
        let forwarded = !front.swallowed
        switch phase {
        case .first, .file:
            phase = .first
            try firstPacket(front, payload, input, index, &replacement)
        case .columns where payload.getInteger(at: payload.readerIndex, as: UInt8.self) == 0xff:
            // The rows of a cursor are computed between its columns and their EOF.
            failed(front, try MySQLServerError(reading: payload))
        case .columns(let left):
            if front.captures, left > 1 { internalColumns.append(MySQLBackendSession.columnName(payload)) }
            if left > 1 {
                phase = .columns(left - 1)
            } else {
                try endOfColumns(front, payload)
            }
        case .rows: try endOfRows(front, hasOutParameters ? endOfOutParameters(payload, &replacement) : payload)
        case .definitions(let left):
            if forwarded { capturedAnswer?.writeImmutableBuffer(MySQLBackendSession.packet(input, index, limit)) }
            if left > 1 { phase = .definitions(left - 1) } else { endPreparation(front) }
        }
        if !forwarded { return false }
        answerStarted = true
        if queue.isEmpty { finished = true }
        return true
    }

    private static func packet(_ input: ByteBuffer, _ index: Int, _ limit: Int) -> ByteBuffer {
        input.getSlice(at: index, length: limit - index) ?? ByteBuffer()
    }

    private func firstPacket(
        _ front: Expectation, _ payload: ByteBuffer, _ input: ByteBuffer, _ index: Int,
        _ replacement: inout ByteBuffer?
    ) throws(MySQLWireError) {
        guard let first = payload.getInteger(at: payload.readerIndex, as: UInt8.self) else { throw .malformed }
        if first == 0xff { return failed(front, try MySQLServerError(reading: payload)) }
        switch front.kind {
        case .text: finish(front)
        case .prepare: try prepareAnswer(front, payload, input, index, &replacement)
        case .fetch, .fieldList:
            // The first row or definition needs no special handling, but the EOF may come immediately.
            if first == 0xfe, payload.readableBytes < 9 {
                try endOfRows(front, payload)
            } else {
                phase = .rows
                continues = payload.readableBytes == MySQLPacket.largestPayload
            }
        case .simple, .query, .cursor:
            if first == 0 { return try ok(front, payload, &replacement) }
            if first == 0xfe, payload.readableBytes < 9 { return try endOfRows(front, payload) }
            guard front.kind != .simple else { throw .malformed }
            if first == 0xfb {
                phase = .file
                client?.fileEnded = false
                client?.answerSequence = lastSequence &+ 1
                return
            }
            var rest = payload
            guard let columns = rest.readLengthEncoded(), columns > 0, columns <= 0xffff else { throw .malformed }
            phase = .columns(Int(columns) + 1)
        }
    }

    private func ok(
        _ front: Expectation, _ payload: ByteBuffer, _ replacement: inout ByteBuffer?
    ) throws(MySQLWireError) {
        var track = MySQLSessionTrack()
        var end = payload.writerIndex
        var ok = try MySQLOK(reading: payload, track: &track, end: &end)
        status = ok.status
        status.remove([.sessionStateChanged, .moreResults])
        // Session changes flagged by an earlier response arrive with the response to the proxy's ping.
        report.track.variables += track.variables
        if let schema = track.schema { report.track.schema = schema }
        if track.stateChanged { report.track.stateChanged = true }
        if !front.swallowed {
            if ok.lastInsertID != 0 { report.insertID = ok.lastInsertID }
            report.warnings = Int(ok.warnings)
            // MariaDB's OK says nothing about the earlier statements of a text.
            if !isMariaDB { report.owesTrack = false }
            if ok.status.contains(.moreResults) { report.hasSeveralResults = true }
        }
        if ok.status.contains(.sessionStateChanged), !front.swallowed {
            ok.status.remove(.sessionStateChanged)
            var plain = ByteBuffer()
            ok.write(to: &plain)
            let fixed = plain.readableBytes
            if let info = payload.getSlice(at: payload.readerIndex + fixed, length: end - payload.readerIndex - fixed),
                info.readableBytes > 1
            {
                plain.writeImmutableBuffer(info)
            }
            var packet = ByteBuffer()
            MySQLPacket.write(plain, sequence: lastSequence, to: &packet)
            replacement = packet
        }
        if !ok.status.contains(.moreResults) { finish(front) }
    }

    private func endOfColumns(_ front: Expectation, _ payload: ByteBuffer) throws(MySQLWireError) {
        let eof = try MySQLBackendSession.eof(payload)
        // A routine's own cursors set the flag too, and its rows follow as usual.
        if front.kind == .cursor, eof.status.contains(.cursorExists), !eof.status.contains(.moreResults) {
            status = eof.status.subtracting([.sessionStateChanged, .cursorExists])
            // The statement has run to its end, and a fetch will not repeat the flag.
            if isMariaDB, eof.status.contains(.sessionStateChanged) { report.owesTrack = true }
            report.cursorOpen = true
            finish(front)
        } else {
            phase = .rows
            hasOutParameters = eof.status.contains(.outParameters)
        }
    }

    /// The procedure's OK follows. MySQL announces it only to clients that use EOF-less result sets, and most others
    /// would take it for the response to their next command.
    private func endOfOutParameters(_ payload: ByteBuffer, _ replacement: inout ByteBuffer?) -> ByteBuffer {
        hasOutParameters = false
        guard let eof = try? MySQLBackendSession.eof(payload), !eof.status.contains(.moreResults) else {
            return payload
        }
        var (announcing, packet) = (payload, ByteBuffer())
        let status = eof.status.union([.moreResults, .outParameters])
        announcing.setInteger(status.rawValue, at: payload.readerIndex + 3, endianness: .little)
        MySQLPacket.write(announcing, sequence: lastSequence, to: &packet)
        replacement = packet
        return announcing
    }

    private func endOfRows(_ front: Expectation, _ payload: ByteBuffer) throws(MySQLWireError) {
        if payload.getInteger(at: payload.readerIndex, as: UInt8.self) == 0xff {
            return failed(front, try MySQLServerError(reading: payload))
        }
        let eof = try MySQLBackendSession.eof(payload)
        status = eof.status
        status.remove([.moreResults, .sessionStateChanged, .lastRowSent, .cursorExists, .outParameters])
        if !front.swallowed {
            report.warnings = Int(eof.warnings)
            report.hasRows = true
            if eof.status.contains(.moreResults) { report.hasSeveralResults = true }
            if eof.status.contains(.sessionStateChanged) { report.owesTrack = true }
            report.cursorOpen = front.kind == .fetch && !eof.status.contains(.lastRowSent)
        }
        phase = .first
        if !eof.status.contains(.moreResults) { finish(front) }
    }

    private static func eof(_ payload: ByteBuffer) throws(MySQLWireError) -> (warnings: UInt16, status: MySQLStatus) {
        var rest = payload
        guard rest.readInteger(as: UInt8.self) == 0xfe,
            let warnings = rest.readInteger(endianness: .little, as: UInt16.self),
            let status = rest.readInteger(endianness: .little, as: UInt16.self)
        else { throw .malformed }
        return (warnings, MySQLStatus(rawValue: status))
    }

    private func prepareAnswer(
        _ front: Expectation, _ payload: ByteBuffer, _ input: ByteBuffer, _ index: Int,
        _ replacement: inout ByteBuffer?
    ) throws(MySQLWireError) {
        var rest = payload
        guard rest.readInteger(as: UInt8.self) == 0,
            let number = rest.readInteger(endianness: .little, as: UInt32.self),
            let columns = rest.readInteger(endianness: .little, as: UInt16.self),
            let parameters = rest.readInteger(endianness: .little, as: UInt16.self)
        else { throw .malformed }
        if let statement = front.statement {
            statement.parameterCount = Int(parameters)
            useCounter &+= 1
            prepared[ObjectIdentifier(statement.identity)] = Prepared(
                identity: statement.identity, number: number, lastUse: useCounter)
        }
        if !front.swallowed {
            var packet = MySQLBackendSession.packet(input, index, payload.writerIndex - payload.readerIndex + index + 4)
            packet.setInteger(
                front.clientNumber, at: packet.readerIndex + MySQLSharedStatement.numberOffset, endianness: .little)
            replacement = packet
            capturedAnswer = packet
        }
        let packets = (columns > 0 ? Int(columns) + 1 : 0) + (parameters > 0 ? Int(parameters) + 1 : 0)
        if packets == 0 { endPreparation(front) } else { phase = .definitions(packets) }
    }

    private func endPreparation(_ front: Expectation) {
        if !front.swallowed, let answer = capturedAnswer, answer.readableBytes <= MySQLSharedStatement.longestAnswer,
            client?.isPinned != true
        {
            front.statement?.answer = answer
        }
        capturedAnswer = nil
        finish(front)
    }

    private func failed(_ front: Expectation, _ error: MySQLServerError) {
        if front.swallowed { internalError = internalError ?? error } else { report.error = error }
        finish(front)
    }

    private func finish(_ front: Expectation) {
        phase = .first
        queue.removeFirst()
        if front.swallowed { internalFinished = true }
    }

    // MARK: Rows of the proxy's own queries

    private func capture(_ input: ByteBuffer, _ index: Int, _ limit: Int) {
        guard var rest = input.getSlice(at: index + 4, length: limit - index - 4),
            internalRows.count < MySQLBackendSession.capturedRowsMost
        else { return }
        var row: [String?] = []
        while rest.readableBytes > 0 {
            if rest.getInteger(at: rest.readerIndex, as: UInt8.self) == 0xfb {
                rest.moveReaderIndex(forwardBy: 1)
                row.append(nil)
            } else {
                guard let text = rest.readLengthEncodedString() else { return }
                row.append(text)
            }
        }
        internalRows.append(row)
    }

    /// The fifth string of a column definition.
    private static func columnName(_ payload: ByteBuffer) -> String {
        var rest = payload
        for _ in 0..<4 where rest.readLengthEncodedBytes() == nil { return "" }
        return rest.readLengthEncodedString() ?? ""
    }
}
