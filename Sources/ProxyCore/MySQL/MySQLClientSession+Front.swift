// SPDX-License-Identifier: Apache-2.0

internal import ClientText
public import MySQLWire
import NIOCore

/// Processes the client's commands in order: each is answered locally or forwarded to the backend.
extension MySQLClientSession {
    /// A preparation of a few bytes can have a cached response of many kilobytes.
    private static let localResponseBytesMax = 64 << 10

    /// The command at the front of `pending`.
    private struct Front {
        var command: UInt8
        /// The start of the payload, and the payload length of the first packet.
        var start: Int
        var length: Int
        var sequence: UInt8
        /// Bytes of that packet's payload received so far.
        var available: Int
        var isWhole: Bool { available == length && length < MySQLPacket.largestPayload }
    }

    /// Moves the client's bytes until something is missing; see `Need`.
    public func advanceFront(
        toBackend: inout RelayOutput, toClient: inout RelayOutput
    ) throws(MySQLWireError) -> Need {
        while true {
            if try !passBody(&toBackend) { return .bytes }
            if let error = deferredError.take() { answer(error, &toClient) }
            if let fileError {
                guard dropFile(fileError, &toClient) else { return .bytes }
                continue
            }
            if let backend, !backend.queue.isEmpty {
                if backend.takesFile, !fileEnded, try passFile(&toBackend) { continue }
                return .bytes
            }
            switch phase {
            case .unlinked, .active: break
            case .synchronising, .preparing, .settling, .auditing, .askingInsertID, .unlocking, .marking, .following:
                return .bytes
            }
            guard let front = try readFront() else { return .bytes }
            if toClient.count > Self.localResponseBytesMax { return .drain }
            if let need = try process(front, &toBackend, &toClient) { return need }
        }
    }

    /// Forwards or drops the rest of a command; false if more bytes are needed.
    private func passBody(_ out: inout RelayOutput) throws(MySQLWireError) -> Bool {
        while bodyRemaining > 0 || bodyContinues {
            guard var input = pending else { return false }
            if bodyRemaining == 0 {
                guard let header = MySQLPacket.header(input, at: input.readerIndex) else { return false }
                if !bodyDropped {
                    try checkOrder(header.sequence)
                    out.append(input, from: input.readerIndex, to: input.readerIndex + 4)
                }
                input.moveReaderIndex(forwardBy: 4)
                bodyRemaining = header.length
                bodyContinues = header.length == MySQLPacket.largestPayload
                answerSequence = header.sequence &+ 1
            }
            let count = min(bodyRemaining, input.readableBytes)
            if !bodyDropped { out.append(input, from: input.readerIndex, to: input.readerIndex + count) }
            input.moveReaderIndex(forwardBy: count)
            bodyRemaining -= count
            pending = input.readableBytes > 0 ? input : nil
            if bodyRemaining > 0 { return false }
        }
        bodyDropped = false
        return true
    }

    /// One packet of a file the server asked for; the empty one is the last.
    private func passFile(_ out: inout RelayOutput) throws(MySQLWireError) -> Bool {
        guard var input = pending, let header = MySQLPacket.header(input, at: input.readerIndex) else { return false }
        try checkOrder(header.sequence)
        out.append(input, from: input.readerIndex, to: input.readerIndex + 4)
        input.moveReaderIndex(forwardBy: 4)
        pending = input.readableBytes > 0 ? input : nil
        bodyRemaining = header.length
        bodyContinues = header.length == MySQLPacket.largestPayload
        fileEnded = header.length == 0
        answerSequence = header.sequence &+ 1
        return true
    }

    /// After a packet that is out of order, a server reads the rest of a file as commands.
    private func checkOrder(_ sequence: UInt8) throws(MySQLWireError) {
        guard sequence == answerSequence else { throw .outOfOrder(expected: answerSequence, got: sequence) }
    }

    /// Drops one packet of a file whose backend was lost; false if the packet has not arrived yet.
    private func dropFile(_ error: MySQLServerError, _ out: inout RelayOutput) -> Bool {
        guard var input = pending, let header = MySQLPacket.header(input, at: input.readerIndex) else { return false }
        input.moveReaderIndex(forwardBy: MySQLPacket.headerLength)
        pending = input.readableBytes > 0 ? input : nil
        bodyRemaining = header.length
        bodyDropped = true
        guard header.length == 0 else { return true }
        answerSequence = header.sequence &+ 1
        answer(error, &out)
        fileError = nil
        return true
    }

    private func readFront() throws(MySQLWireError) -> Front? {
        guard let pending, let header = MySQLPacket.header(pending, at: pending.readerIndex) else { return nil }
        guard header.length > 0 else { throw .malformed }
        let start = pending.readerIndex + 4
        guard let command = pending.getInteger(at: start, as: UInt8.self) else { return nil }
        let available = min(header.length, pending.writerIndex - start)
        let wanted: Int
        switch MySQLCommand(rawValue: command) {
        case .query, .prepare, .execute: wanted = min(header.length, MySQLClientSession.heldTextLimit)
        case .sendLongData: wanted = min(header.length, 7)
        default:
            guard header.length <= MySQLClientSession.heldTextLimit else { throw .tooLong(header.length) }
            wanted = header.length
        }
        guard available >= wanted else { return nil }
        return Front(
            command: command, start: start, length: header.length, sequence: header.sequence, available: available)
    }

    /// Nil when the front command is dealt with and the next may be looked at.
    private func process(
        _ front: Front, _ toBackend: inout RelayOutput, _ toClient: inout RelayOutput
    ) throws(MySQLWireError) -> Need? {
        answerSequence = front.sequence &+ 1
        switch MySQLCommand(rawValue: front.command) {
        case .quit: return .termination
        case .ping where isLinked && !isIdlyLinked && !oneShot:
            // Keeps a held backend from reaching wait_timeout. Any forwarded command would end a `oneShot` hold.
            forward(front, .simple, MySQLEffects(), &toBackend)
        case .ping: answerOK(front, &toClient)
        case .query: return query(front, &toBackend, &toClient)
        case .prepare: return prepare(front, &toBackend, &toClient)
        case .execute: return try execute(front, &toBackend, &toClient)
        case .fetch: return try fetch(front, &toBackend, &toClient)
        case .sendLongData: return try sendLongData(front, &toBackend)
        case .closeStatement: try closeStatement(front, &toBackend)
        case .resetStatement: return try resetStatement(front, &toBackend, &toClient)
        case .initDatabase: return initDatabase(front, &toBackend, &toClient)
        case .setOption: setOption(front, &toBackend, &toClient)
        case .resetConnection:
            let dirty = isLinked
            // The server keeps the default database.
            reset(to: base.changed { $0.database = settings.content.database })
            if dirty { abandonBackend() }
            answerOK(front, &toClient)
            if dirty { return .releaseForReset }
        case .changeUser:
            guard let payload = pending?.getSlice(at: front.start, length: front.length) else { return .bytes }
            drop(front)
            return .changeUser(payload)
        case .processKill:
            guard let id = pending?.getInteger(at: front.start + 1, endianness: .little, as: UInt32.self) else {
                throw .malformed
            }
            if !killPassed { return .kill(queryOnly: false, id: UInt64(id)) }
            guard isLinked else { return .backend(last: false) }
            forward(front, .simple, MySQLEffects(), &toBackend)
        case .fieldList, .statistics:
            guard isLinked else { return .backend(last: false) }
            forward(
                front, MySQLCommand(rawValue: front.command) == .statistics ? .text : .fieldList, MySQLEffects(),
                &toBackend)
        case nil: answerUnknownCommand(front, &toClient)
        }
        return nil
    }

    private func initDatabase(_ front: Front, _ toBackend: inout RelayOutput, _ toClient: inout RelayOutput) -> Need? {
        let name = pending?.getString(at: front.start + 1, length: front.length - 1)?.boundingMarks
        if isLinked {
            current.database = name
            forward(front, .simple, MySQLEffects(), &toBackend)
            return nil
        }
        // A backend for clients without a database is closed once it has one. WordPress would close one a page.
        guard settings.content.database == nil, settings.content.prepared.isEmpty, let name, name.isASCII,
            knowsDatabase(name)
        else { return .backend(last: false) }
        settings = settings.changed { $0.database = name }
        answerOK(front, &toClient)
        return nil
    }

    // MARK: Local responses

    private func drop(_ front: Front) {
        if onStatement != nil { reportStatement(front) }
        frontEffects = nil
        killPassed = false
        guard var input = pending else { return }
        let end = front.start + front.available
        input.moveReaderIndex(to: end)
        pending = input.readableBytes > 0 ? input : nil
        bodyRemaining = front.length - front.available
        bodyContinues = front.length == MySQLPacket.largestPayload
        bodyDropped = bodyRemaining > 0 || bodyContinues
    }

    private func answerOK(_ front: Front, _ out: inout RelayOutput) {
        var payload = ByteBuffer()
        MySQLOK(status: localStatus).write(to: &payload)
        out.write { MySQLPacket.write(payload, sequence: answerSequence, to: &$0) }
        drop(front)
    }

    private func fail(_ front: Front, _ error: MySQLServerError, _ out: inout RelayOutput) {
        drop(front)
        answer(error, &out)
    }

    func answer(_ error: MySQLServerError, _ out: inout RelayOutput) {
        guard !bodyContinues else {
            deferredError = error
            return
        }
        var payload = ByteBuffer()
        error.write(to: &payload)
        out.write { MySQLPacket.write(payload, sequence: answerSequence, to: &$0) }
    }

    private func answerUnknownCommand(_ front: Front, _ out: inout RelayOutput) {
        fail(front, MySQLServerError(code: 1047, state: "08S01", message: "Unknown command"), &out)
    }

    private func setOption(_ front: Front, _ toBackend: inout RelayOutput, _ toClient: inout RelayOutput) {
        // The server would refuse it too, and then have another setting than the proxy has recorded.
        guard front.available >= 3,
            let option = pending?.getInteger(at: front.start + 1, endianness: .little, as: UInt16.self),
            option <= 1
        else { return answerUnknownCommand(front, &toClient) }
        settings = settings.changed { $0.multiStatements = option == 0 }
        base = base.changed { $0.multiStatements = option == 0 }
        if isLinked { return forward(front, .simple, MySQLEffects(), &toBackend) }
        var payload = ByteBuffer(integer: UInt8(0xfe))
        payload.writeInteger(UInt16(0))
        payload.writeInteger(localStatus.rawValue, endianness: .little)
        toClient.write { MySQLPacket.write(payload, sequence: answerSequence, to: &$0) }
        drop(front)
    }

    /// The command at the front will not be carried out: `error` is its answer.
    public func refuse(_ error: MySQLServerError, toClient out: inout RelayOutput) -> Loss {
        guard let front = try? readFront() else { return .unnoticed }
        if front.command == MySQLCommand.sendLongData.rawValue {
            if let id = statementNumber(front) { statements[id]?.dataError = error }
            drop(front)
        } else {
            fail(front, error, &out)
        }
        return front.command == MySQLCommand.query.rawValue && hasFollower ? .fatal : .answered
    }

    public func answerKill(_ error: MySQLServerError?, toClient out: inout RelayOutput) {
        guard let front = try? readFront() else { return }
        if let error {
            fail(front, error, &out)
        } else {
            answerOK(front, &out)
        }
    }

    /// Forwards the KILL, because its ID is not one of the proxy's and the server may know it.
    public func passKill() { killPassed = true }

    // MARK: Statements

    /// Passes the front command on; its answer is expected.
    private func forward(
        _ front: Front, _ kind: MySQLBackendSession.Expectation.Kind, _ effects: MySQLEffects,
        _ out: inout RelayOutput, statement: MySQLSharedStatement? = nil, number: UInt32 = 0
    ) {
        guard let backend else { return }
        current.effects = effects
        backend.expect(.init(kind: kind, statement: statement, clientNumber: number))
        send(front, &out)
    }

    /// Moves the received part of the front packet to `out`; `passBody` forwards the rest.
    private func send(_ front: Front, _ out: inout RelayOutput) {
        if onStatement != nil { reportStatement(front) }
        guard var input = pending else { return }
        let begin = input.readerIndex
        let end = front.start + front.available
        if end == input.writerIndex {
            out.append(input)
            pending = nil
        } else {
            out.append(input, from: begin, to: end)
            input.moveReaderIndex(to: end)
            pending = input
        }
        frontEffects = nil
        killPassed = false
        bodyRemaining = front.length - front.available
        bodyContinues = front.length == MySQLPacket.largestPayload
    }

    /// Passes the text of a COM_QUERY or COM_STMT_PREPARE to `onStatement`.
    @inline(never)
    private func reportStatement(_ front: Front) {
        guard front.command == MySQLCommand.query.rawValue || front.command == MySQLCommand.prepare.rawValue,
            let text = pending?.viewBytes(at: front.start + 1, length: front.available - 1)
        else { return }
        onStatement?(LoggedText.statement(text))
    }

    private func classify(_ front: Front) -> MySQLEffects {
        if let frontEffects { return frontEffects }
        guard let pending else { return MySQLEffects() }
        let mode = self.mode
        let count = front.available - 1
        let (effects, fingerprint) = pending.withUnsafeReadableBytes { bytes in
            let from = front.start + 1 - pending.readerIndex
            let text = UnsafeRawBufferPointer(rebasing: bytes[from..<(from + count)])
            let effects = MySQLClassifier().effects(of: text, mode: mode, truncated: !front.isWhole)
            let mayPin = !effects.isPlain || front.command != MySQLCommand.query.rawValue
            return (effects, mayPin ? Fingerprint.ofMySQL(text, mode: mode) : "")
        }
        // If a statement pins although its text shows no reason, a procedure is the cause.
        frontFingerprint = fingerprint.isEmpty ? "CALL or other statement with side effects" : fingerprint
        frontEffects = effects
        return effects
    }

    private func query(_ front: Front, _ toBackend: inout RelayOutput, _ toClient: inout RelayOutput) -> Need? {
        let effects = classify(front)
        if let shortcut = effects.shortcut {
            if case .kill(let queryOnly, let id) = shortcut, !killPassed { return .kill(queryOnly: queryOnly, id: id) }
            if !isLinked, takeShortcut(shortcut, effects) {
                answerOK(front, &toClient)
                return nil
            }
        }
        guard let backend else {
            if splitsReads, front.isWhole, let text = pending?.getSlice(at: front.start + 1, length: front.length - 1),
                beginDetour(text, effects, packet: MySQLPacket.headerLength + front.length)
            {
                return .reader
            }
            return .backend(last: effects.flags.contains(.readsDiagnostics))
        }
        if prepareSession(effects, backend, &toBackend) { return .bytes }
        forward(front, .query, effects, &toBackend)
        return nil
    }

    /// Handles statements that need no server: there is no transaction to end, and settings are applied on linking.
    private func takeShortcut(_ shortcut: MySQLEffects.Shortcut, _ effects: MySQLEffects) -> Bool {
        switch shortcut {
        case .commit, .rollback: return settings.content.variables["completion_type"] == nil
        case .autocommit(let on):
            settings = settings.changed { $0.variables["autocommit"] = on ? "'ON'" : "'OFF'" }
            return true
        case .names:
            guard case .names(let text)? = effects.changes.first, effects.changes.count == 1,
                registry.hasAccepted(names: text)
            else { return false }
            settings = settings.changed { $0.set(names: text) }
            return true
        case .kill: return false
        }
    }

    /// Sets the backend's last insert id if the statement needs it. True if a command was sent and must be awaited.
    private func prepareSession(
        _ effects: MySQLEffects, _ backend: MySQLBackendSession, _ out: inout RelayOutput
    ) -> Bool {
        guard !effects.flags.isDisjoint(with: [.readsInsertID, .changesInsertID]) else { return false }
        let home = ObjectIdentifier(backend)
        if insertHome == home, backend.insertOwner == ObjectIdentifier(self) { return false }
        insertHome = home
        backend.insertOwner = ObjectIdentifier(self)
        phase = .preparing
        out.append(backend.begin([.query("SET last_insert_id=\(lastInsertID)")]))
        return true
    }

    private func prepare(_ front: Front, _ toBackend: inout RelayOutput, _ toClient: inout RelayOutput) -> Need? {
        lastPrepared = nil
        guard front.length <= MySQLClientSession.heldTextLimit,
            let text = pending?.getSlice(at: front.start + 1, length: front.length - 1)
        else {
            fail(
                front,
                MySQLServerError(
                    code: 1105, state: "HY000",
                    message: "The proxy limits prepared statements to \(MySQLClientSession.heldTextLimit) bytes"),
                &toClient)
            return nil
        }
        guard statements.count < MySQLClientSession.preparedMost,
            preparedBytes < MySQLClientSession.preparedBytesMost
        else {
            fail(
                front,
                MySQLServerError(
                    code: 1461, state: "42000",
                    message: "Can't create more than max_prepared_stmt_count statements "
                        + "(current value: \(MySQLClientSession.preparedMost))"), &toClient)
            return nil
        }
        let number = nextStatement
        if !isPinned, let known = registry.find(text, under: settings),
            let answer = known.answer(number: number, status: localStatus)
        {
            toClient.append(answer)
            add(known)
            drop(front)
            return nil
        }
        let effects = classify(front)
        // The execution will use the same backend.
        guard let backend else { return .backend(last: effects.flags.contains(.readsDiagnostics)) }
        var shared = registry.add(text, under: settings, effects: effects)
        if isInUse(shared.identity) { shared = shared.copy() }
        // The server assigns a new number, and would keep the old statement unless it is closed.
        toBackend.append(backend.close(shared))
        toBackend.append(backend.closeOldest())
        forward(front, .prepare, MySQLEffects(), &toBackend, statement: shared, number: number)
        current.preparation = shared
        return nil
    }

    /// Whether a statement of this client, other than `own`, has a cursor or long data on a shared one.
    func isInUse(_ shared: MySQLSharedStatement.Identity, besides own: UInt32? = nil) -> Bool {
        if openCursors.isEmpty, longData.isEmpty { return false }
        return openCursors.union(longData).contains { $0 != own && statements[$0]?.shared.identity === shared }
    }

    /// Registers a statement under the number that the client was given.
    func add(_ shared: MySQLSharedStatement) {
        statements[nextStatement] = MySQLClientStatement(id: nextStatement, shared: shared)
        lastPrepared = nextStatement
        preparedBytes += shared.text.readableBytes
        repeat {
            nextStatement = nextStatement == UInt32.max >> 1 ? 1 : nextStatement + 1
        } while statements[nextStatement] != nil
    }

    private func unknownStatement(_ front: Front, _ name: String, _ out: inout RelayOutput) -> Need? {
        let number = statementNumber(front) ?? 0
        fail(
            front,
            MySQLServerError(
                code: 1243, state: "HY000",
                message: "Unknown prepared statement handler (\(number)) given to \(name)"), &out)
        return nil
    }

    /// MariaDB's connectors pipeline an execution behind its preparation, and call that statement -1.
    private func statementNumber(_ front: Front) -> UInt32? {
        guard front.available >= 5 else { return nil }
        let number = pending?.getInteger(at: front.start + 1, endianness: .little, as: UInt32.self)
        return number == UInt32.max ? lastPrepared ?? number : number
    }

    /// The backend's number for a statement. If the backend lacks it, starts preparing it and returns nil.
    private func serverNumber(
        _ statement: MySQLClientStatement, for usage: MySQLStatementUsage, _ backend: MySQLBackendSession,
        _ out: inout RelayOutput
    ) -> UInt32? {
        if isInUse(statement.shared.identity, besides: statement.id) { statement.shared = statement.shared.copy() }
        if !longData.contains(statement.id), let closing = backend.close(statement, unlessFitFor: usage) {
            out.append(closing)
        }
        if let number = backend.number(of: statement.shared) {
            visited = nil
            backend.note(usage, of: statement)
            if backend.isShareToBeChecked, !hasPassingState { out.append(backend.closeOldest(room: 0)) }
            return number
        }
        // It is about to be parsed under the present settings, and other clients have kept the earlier ones.
        let key = settings.parsingKey
        if statement.shared.parsingKey != key { statement.shared = statement.shared.copy(under: key) }
        phase = .preparing
        let chosen = settings.content.database
        if let chosen, let database = statement.shared.database, database != visited ?? chosen {
            visited = database
            out.append(backend.begin([.initDatabase(database)]))
            return nil
        }
        out.append(backend.beginPreparation(statement.shared))
        if visited != nil, let chosen { out.append(backend.begin([.initDatabase(chosen)])) }
        return nil
    }

    private func setNumber(_ number: UInt32, _ front: Front) {
        pending?.setInteger(number, at: front.start + 1, endianness: .little)
    }

    private func execute(
        _ front: Front, _ toBackend: inout RelayOutput, _ toClient: inout RelayOutput
    ) throws(MySQLWireError) -> Need? {
        guard let id = statementNumber(front), front.available >= 10 else { throw .malformed }
        guard let statement = statements[id] else { return unknownStatement(front, "mysqld_stmt_execute", &toClient) }
        do { try noteTypes(statement, front) } catch {
            // Connector/Node sends the values that it was given before it knows how many the statement needs.
            fail(front, .malformedPacket, &toClient)
            return nil
        }
        if let error = statement.dataError {
            statement.dataError = nil
            fail(front, error, &toClient)
            return nil
        }
        let effects = statement.shared.effects
        let wantsCursor = pending?.getInteger(at: front.start + 5, as: UInt8.self) != 0
        guard let backend else {
            // Not with a cursor, which would stay open on the reader.
            if splitsReads, front.isWhole, !wantsCursor, !longData.contains(id),
                beginDetour(statement.shared.text, effects, packet: MySQLPacket.headerLength + front.length)
            {
                return .reader
            }
            return .backend(last: effects.flags.contains(.readsDiagnostics))
        }
        if prepareSession(effects, backend, &toBackend) { return .bytes }
        // Even an execution that fails closes the statement's cursor.
        openCursors.remove(id)
        let usage = usage(of: statement, front, hasCursor: wantsCursor, on: backend)
        guard let number = serverNumber(statement, for: usage, backend, &toBackend) else { return .bytes }
        var front = front
        try bindTypes(statement, backend, &front)
        setNumber(number, front)
        current.statement = statement
        if !effects.pins.isEmpty || !effects.flags.isEmpty {
            frontFingerprint = statement.shared.text.withUnsafeReadableBytes { Fingerprint.ofMySQL($0, mode: mode) }
        }
        forward(front, wantsCursor ? .cursor : .query, effects, &toBackend)
        return nil
    }

    private func usage(
        of statement: MySQLClientStatement, _ front: Front, hasCursor: Bool, on backend: MySQLBackendSession
    ) -> MySQLStatementUsage {
        if backend.isMariaDB { return .execution(types: statement.types, nulls: nil, hasCursor: hasCursor) }
        // MySQL keeps their types too, which the proxy does not know.
        if statement.shared.namesUserVariable { return .single }
        let nulls = pending?.getSlice(at: front.start + 10, length: (statement.shared.parameterCount + 7) / 8)
        return .execution(types: statement.types, nulls: nulls, hasCursor: hasCursor)
    }

    /// The offset of the byte that says whether parameter types follow. It comes after the bitmap of nulls.
    private func typesFlag(_ statement: MySQLClientStatement, _ front: Front) -> Int {
        front.start + 10 + (statement.shared.parameterCount + 7) / 8
    }

    /// Keeps the parameter types of an execution. The client does not repeat them, even if no server gets this one.
    private func noteTypes(_ statement: MySQLClientStatement, _ front: Front) throws(MySQLWireError) {
        let count = statement.shared.parameterCount
        if count == 0 { return }
        let flag = typesFlag(statement, front)
        guard let input = pending, flag < front.start + front.available,
            let bound = input.getInteger(at: flag, as: UInt8.self)
        else { throw .malformed }
        guard bound == 1 else { return }
        guard flag + 1 + 2 * count <= front.start + front.available,
            let types = input.getSlice(at: flag + 1, length: 2 * count)
        else { throw .malformed }
        // Copy, because a slice would keep the whole read buffer alive.
        if statement.types != types { statement.types = ByteBuffer(bytes: types.readableBytesView) }
    }

    /// Reinserts the parameter types if needed: the client sends them once, but the backend may have changed since.
    private func bindTypes(
        _ statement: MySQLClientStatement, _ backend: MySQLBackendSession, _ front: inout Front
    ) throws(MySQLWireError) {
        guard let input = pending, let types = statement.types, backend.types(of: statement.shared) != types
        else { return }
        let flag = typesFlag(statement, front)
        if input.getInteger(at: flag, as: UInt8.self) == 1 { return backend.setTypes(types, of: statement.shared) }
        let length = front.length + types.readableBytes
        guard length < MySQLPacket.largestPayload else { throw .tooLong(length) }
        var packet = ByteBuffer()
        packet.writeInteger(UInt32(front.sequence) << 24 | UInt32(length), endianness: .little)
        packet.writeImmutableBuffer(input.getSlice(at: front.start, length: flag - front.start) ?? ByteBuffer())
        packet.writeInteger(UInt8(1))
        packet.writeImmutableBuffer(types)
        packet.writeImmutableBuffer(
            input.getSlice(at: flag + 1, length: input.writerIndex - flag - 1) ?? ByteBuffer())
        backend.setTypes(types, of: statement.shared)
        pending = packet
        front.start = packet.readerIndex + 4
        front.length = length
        front.available += types.readableBytes
    }

    private func fetch(
        _ front: Front, _ toBackend: inout RelayOutput, _ toClient: inout RelayOutput
    ) throws(MySQLWireError) -> Need? {
        guard let id = statementNumber(front) else { throw .malformed }
        guard let statement = statements[id] else { return unknownStatement(front, "mysqld_stmt_fetch", &toClient) }
        guard openCursors.contains(id), let backend, let number = backend.number(of: statement.shared) else {
            let message = "The statement (\(id)) has no open cursor"
            fail(front, MySQLServerError(code: 1421, state: "HY000", message: message), &toClient)
            return nil
        }
        setNumber(number, front)
        current.statement = statement
        forward(front, .fetch, MySQLEffects(), &toBackend)
        return nil
    }

    private func sendLongData(_ front: Front, _ toBackend: inout RelayOutput) throws(MySQLWireError) -> Need? {
        guard let id = statementNumber(front) else { throw .malformed }
        guard let statement = statements[id], statement.dataError == nil else {
            // COM_STMT_SEND_LONG_DATA has no response, not even an error.
            drop(front)
            return nil
        }
        guard let backend else { return .backend(last: false) }
        guard let number = serverNumber(statement, for: .single, backend, &toBackend) else { return .bytes }
        setNumber(number, front)
        longData.insert(id)
        send(front, &toBackend)
        return nil
    }

    private func closeStatement(_ front: Front, _ toBackend: inout RelayOutput) throws(MySQLWireError) {
        guard let id = statementNumber(front) else { throw .malformed }
        let hadCursor = openCursors.remove(id) != nil
        let hadData = longData.remove(id) != nil
        if let statement = statements.removeValue(forKey: id) {
            preparedBytes -= statement.shared.text.readableBytes
            // Statements normally stay prepared for other clients, but not with this client's cursor or long data.
            if hadCursor || hadData, let backend { toBackend.append(backend.close(statement.shared)) }
        }
        if needsAudit || needsInsertID, isIdlyLinked, let backend {
            // The queries that the statement held up start after a response, and COM_STMT_CLOSE has none.
            phase = .settling
            toBackend.append(backend.beginPing())
        }
        drop(front)
    }

    private func resetStatement(
        _ front: Front, _ toBackend: inout RelayOutput, _ toClient: inout RelayOutput
    ) throws(MySQLWireError) -> Need? {
        guard let id = statementNumber(front) else { throw .malformed }
        guard let statement = statements[id] else { return unknownStatement(front, "mysqld_stmt_reset", &toClient) }
        statement.dataError = nil
        guard openCursors.contains(id) || longData.contains(id), let backend,
            let number = backend.number(of: statement.shared)
        else {
            answerOK(front, &toClient)
            return nil
        }
        setNumber(number, front)
        current.statement = statement
        forward(front, .simple, MySQLEffects(), &toBackend)
        return nil
    }
}
