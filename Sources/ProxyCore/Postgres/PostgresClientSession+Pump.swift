// SPDX-License-Identifier: Apache-2.0

internal import ClientText
import NIOCore
public import PostgresWire

/// Requests on their way to the linked backend.
///
/// Unmodified messages are forwarded as slices of the read buffer.
extension PostgresClientSession {
    /// With this many responses outstanding, the proxy stops queueing its own responses to Close.
    private static let queuedResponsesMax = 1024
    /// A few bytes can make the proxy prepare a large statement again. This is twice what a client may have prepared.
    private static let turnBytesMax = 64 << 20
    /// Outside a COPY the server ignores CopyDone, so no back-pressure limits how many are queued.
    private static let copyEndsMax = 1 << 20
    /// Named portals that change the session. In a failed transaction the server keeps none, so it sets no limit.
    private static let portalsMax = 1000

    /// State of one turn: bytes in `run ..< index` go out unchanged.
    struct Turn {
        let input: ByteBuffer
        var index: Int
        var run: Int
        let end: Int
        var out: RelayOutput

        @inline(__always)
        mutating func cut(to next: Int) {
            out.append(input, from: run, to: index)
            run = next
            index = next
        }
    }

    /// Forwards as many pending bytes as possible. Stops early if the client sends Terminate (`terminated`).
    public func pump(
        toBackend: inout RelayOutput, toClient: inout RelayOutput
    ) throws(PostgresWireError) {
        guard case .active = phase, let backend, let input = pending else { return }
        var turn = Turn(
            input: input, index: input.readerIndex, run: input.readerIndex, end: input.writerIndex, out: toBackend)
        toBackend = RelayOutput()
        if bodyRemaining > 0 {
            let count = min(bodyRemaining, turn.end - turn.index)
            bodyRemaining -= count
            turn.index += count
            if unskimmed != nil { skim(turn, from: turn.index - count) }
            if bodyDropped { turn.run = turn.index }
            if bodyRemaining == 0 { bodyDropped = false }
        }
        // COPY data is exempt from `holdsBehindForget`: it belongs to the query that is already running.
        while turn.index < turn.end, !terminated, !backend.isFlushing, !holdsBehindForget || backend.copyIn {
            guard let header = try input.postgresHeader(at: turn.index) else { break }
            let start = turn.index
            guard try accept(header, &turn, backend) else { break }
            guard turn.out.count <= Self.turnBytesMax else { throw .unexpected(kind: header.kind) }
            if onStatement != nil { reportStatement(header, at: start, in: input) }
        }
        if turn.run == input.readerIndex, turn.index == turn.end, turn.out.isEmpty {
            turn.out.append(input)
        } else {
            turn.out.append(input, from: turn.run, to: turn.index)
        }
        // Keep only the unprocessed bytes. The slice shares storage with the read buffer.
        pending = turn.index < turn.end ? input.getSlice(at: turn.index, length: turn.end - turn.index) : nil
        toBackend = turn.out
        backend.settle(&toClient)
        // A read that starts over on the writer is answered from its beginning.
        detour?.withhold(&toClient, isWhole: true)
    }

    /// Passes the text of a Query or Parse to `onStatement`. A very long message may not have arrived in full.
    @inline(never)
    func reportStatement(_ header: MessageHeader, at index: Int, in input: ByteBuffer) {
        let limit = min(index + header.total, input.writerIndex)
        var start = index + 5
        if header.kind == FrontendMessage.parse {
            start = (input.indexOfZero(from: start, limit: limit) ?? limit - 1) + 1
        } else if header.kind != FrontendMessage.query {
            return
        }
        let end = input.indexOfZero(from: start, limit: limit) ?? limit
        guard let text = input.viewBytes(at: start, length: end - start) else { return }
        onStatement?(LoggedText.statement(text))
    }

    /// Handles the message at `turn.index`; false when more of it is needed.
    @inline(__always)
    private func accept(
        _ header: MessageHeader, _ turn: inout Turn, _ backend: PostgresBackendSession
    ) throws(PostgresWireError) -> Bool {
        let limit = turn.index + header.total
        if backend.skipsUntilSync {
            if header.kind == FrontendMessage.terminate {
                terminated = true
                return false
            }
            if header.kind != FrontendMessage.sync {
                drop(limit, &turn)
                return true
            }
            backend.skipsUntilSync = false
        }
        if limit > turn.end, header.total > PostgresClientSession.heldTextLimit, Self.isShort(header.kind) {
            throw .badLength(kind: header.kind, length: header.total)
        }
        switch header.kind {
        case FrontendMessage.query: return query(header, limit, &turn, backend)
        case FrontendMessage.parse: return try parse(header, limit, &turn, backend)
        case FrontendMessage.bind: return try bind(header, limit, &turn, backend)
        case FrontendMessage.describe: return try describe(header, limit, &turn, backend)
        case FrontendMessage.execute:
            guard limit <= turn.end else { return false }
            let detail = executeDetail(turn.input, turn.index + 5, limit)
            if let detail {
                if makesServerForget(detail.effects) { forgetsInBatch = true }
                noteSent(detail.effects)
            }
            backend.expect(Expectation(.execute, detail: detail))
            turn.index = limit
            // Which statements the server has is not known until this has completed.
            if detail?.effects.contains(where: \.forgetsStatements) == true,
                turn.input.getInteger(at: limit, as: UInt8.self) != FrontendMessage.sync
            {
                awaitAnswers(&turn, backend)
            }
        case FrontendMessage.close: return try close(limit, &turn, backend)
        case FrontendMessage.sync:
            if backend.copyIn { backend.hasIgnoredSync = true } else { backend.expectSync() }
            if forgetsInBatch {
                forgetsInBatch = false
                holdsBehindForget = true
            }
            pass(limit, &turn)
        case FrontendMessage.functionCall:
            backend.expect(Expectation(.functionCall))
            pass(limit, &turn)
        case FrontendMessage.copyDone, FrontendMessage.copyFail:
            if backend.copyIn {
                backend.copyIn = false
            } else if !backend.queue.isEmpty {
                guard backend.queue.count < Self.copyEndsMax else { throw .unexpected(kind: header.kind) }
                backend.expect(Expectation(.copyEnd))
            }
            pass(limit, &turn)
        case FrontendMessage.copyData: pass(limit, &turn)
        case FrontendMessage.flush:
            // The server would fail, and ignore even the next client's queries until it gets a Sync.
            guard header.total == 5 else { throw .badLength(kind: header.kind, length: header.total) }
            backend.noteFlush()
            pass(limit, &turn)
        case FrontendMessage.terminate:
            terminated = true
            return false
        default: throw .unexpected(kind: header.kind)
        }
        return true
    }

    private func noteSent(_ effects: [StatementEffect]) {
        for effect in effects {
            if effect.changesParsing { isChangingParsing = true }
            if let database = effect.vacates { databaseToVacate = database }
            switch effect.kind {
            case .transactionControl: opensTransaction = true
            case .commit, .rollback: opensTransaction = effect.chains
            default: break
            }
        }
    }

    /// Holds the rest of the batch until the server has answered all that was sent.
    func awaitAnswers(_ turn: inout Turn, _ backend: PostgresBackendSession) {
        turn.cut(to: turn.index)
        turn.out.write { $0.writePostgresEmpty(FrontendMessage.flush) }
        backend.isFlushing = true
    }

    private func makesServerForget(_ effects: [StatementEffect]) -> Bool {
        effects.contains {
            if case .deallocate = $0.kind { return true }
            return $0.forgetsStatements || ($0.resetsParameters && !base.values.isEmpty)
        }
    }

    /// Messages that contain only a name or two. Waiting for an oversized one would hold the backend needlessly.
    private static func isShort(_ kind: UInt8) -> Bool {
        kind == FrontendMessage.execute || kind == FrontendMessage.describe || kind == FrontendMessage.close
    }

    @inline(__always)
    func pass(_ limit: Int, _ turn: inout Turn) {
        if limit > turn.end {
            bodyRemaining = limit - turn.end
            bodyDropped = false
            turn.index = turn.end
        } else {
            turn.index = limit
        }
    }

    func drop(_ limit: Int, _ turn: inout Turn) {
        if limit > turn.end {
            bodyRemaining = limit - turn.end
            bodyDropped = true
        }
        turn.cut(to: min(limit, turn.end))
    }

    // MARK: Simple query

    private func query(
        _ header: MessageHeader, _ limit: Int, _ turn: inout Turn, _ backend: PostgresBackendSession
    ) -> Bool {
        backend.unnamedSerial = nil
        if limit > turn.end {
            guard header.total > PostgresClientSession.heldTextLimit else { return false }
            replaceUnnamed()
            // Too long to read: pass it on, and ask the server afterwards what it did to the session.
            needsAudit = true
            isChangingParsing = true
            var expectation = Expectation(.query)
            expectation.isUnread = true
            backend.expect(expectation)
            let start = turn.index + 5
            pass(limit, &turn)
            skim(turn, from: start)
            return true
        }
        replaceUnnamed()
        let effects = frontEffects ?? classify(turn.input, from: turn.index + 5, to: limit - 1)
        frontEffects = nil
        guard case .statements(let list) = effects else {
            backend.expect(Expectation(.query))
            turn.index = limit
            return true
        }
        let detail = ExpectationDetail()
        detail.effects = list
        holdsBehindForget = makesServerForget(list)
        noteSent(list)
        if let text = rewritten(list, turn.input, turn.index + 5, limit - 1, detail, &turn, backend, inBatch: false) {
            turn.cut(to: limit)
            turn.out.write { $0.writePostgresQuery(text) }
        } else {
            turn.index = limit
        }
        backend.expect(Expectation(.query, detail: detail))
        return true
    }

    // MARK: Extended query

    private func bind(
        _ header: MessageHeader, _ limit: Int, _ turn: inout Turn, _ backend: PostgresBackendSession
    ) throws(PostgresWireError) -> Bool {
        let start = turn.index + 5
        let available = min(limit, turn.end)
        guard let portalEnd = turn.input.indexOfZero(from: start, limit: available),
            let nameEnd = turn.input.indexOfZero(from: portalEnd + 1, limit: available)
        else {
            guard limit > turn.end, turn.end - turn.index < 4096 else {
                throw .malformed(kind: header.kind)
            }
            return false
        }
        // A client that has the portal described decodes its rows by that answer.
        let isDescribed = portalEnd == start && Self.describesUnnamedPortal(turn.input, at: limit)
        undescribedPortal = nil
        if nameEnd == portalEnd + 1 {
            ensureUnnamed(&turn, backend)
            if !isDescribed, let told = unnamedColumns, told != .absent, unnamedParse != nil,
                told != backend.unnamedColumns
            {
                return holdOrRefuse(nil, limit, &turn, backend)
            }
            note(unnamedEffects, portal: start, portalEnd, turn.input)
            backend.expect(Expectation(.bind))
            pass(limit, &turn)
            return true
        }
        guard let known = statements.entry(in: turn.input, from: portalEnd + 1, to: nameEnd) else {
            note(.plain, portal: start, portalEnd, turn.input)
            backend.expect(Expectation(.bind))
            pass(limit, &turn)
            return true
        }
        let statement = current(known.statement, known.name)
        ensure(statement, since: known.preparedAt, &turn, backend)
        if known.columns == nil || known.columns != backend.columns(of: statement) {
            if !isDescribed, let told = known.columns, told != .absent {
                return holdOrRefuse(statement, limit, &turn, backend)
            }
            undescribedPortal = (name: turn.input.getBytes(at: start, length: portalEnd - start) ?? [], entry: known)
        }
        note(statement.effects, portal: start, portalEnd, turn.input)
        let name = statement.serverName
        let messageStart = turn.index
        turn.cut(to: available)
        let input = turn.input
        turn.out.write { out in
            out.writeInteger(FrontendMessage.bind)
            out.writeInteger(UInt32(header.total - 1 + name.utf8.count - (nameEnd - portalEnd - 1)))
            out.appendView(of: input, from: messageStart + 5, to: portalEnd + 1)
            out.writeString(name)
            out.appendView(of: input, from: nameEnd, to: available)
        }
        if limit > turn.end {
            bodyRemaining = limit - turn.end
            bodyDropped = false
        }
        backend.expect(Expectation(.bind))
        return true
    }

    @inline(__always)
    private func note(_ effects: ScriptEffects, portal start: Int, _ end: Int, _ input: ByteBuffer) {
        if start == end {
            portalEffects = effects
        } else if effects != .plain || !namedPortalEffects.isEmpty, let name = Self.portal(input, start, end) {
            if effects != .plain, namedPortalEffects.count >= Self.portalsMax {
                // Any of them may still be executed, unnoticed.
                namedPortalEffects = [:]
                pin(.processState, by: "too many portals")
                backend?.hasProcessState = true
            }
            namedPortalEffects[name] = effects == .plain ? nil : effects
        }
    }

    /// The server tells portals apart by the first `NAMEDATALEN - 1` bytes of their names.
    private static func portal(_ input: ByteBuffer, _ start: Int, _ end: Int) -> ExactText? {
        input.getString(at: start, length: min(end - start, 63))?.boundingMarks.exact
    }

    @inline(__always)
    private func executeDetail(_ input: ByteBuffer, _ start: Int, _ limit: Int) -> ExpectationDetail? {
        var effects = portalEffects
        if input.getInteger(at: start, as: UInt8.self) != 0 {
            if namedPortalEffects.isEmpty { return nil }
            guard let end = input.indexOfZero(from: start, limit: limit) else { return nil }
            effects = Self.portal(input, start, end).flatMap { namedPortalEffects[$0] } ?? .plain
        }
        guard case .statements(let list) = effects else { return nil }
        let detail = ExpectationDetail()
        detail.effects = list
        if case .prepare? = list.first?.kind, let name = unnamedPreparation.take() {
            detail.clientName = name
            if let made = name.withUnsafeBytes({ statements.find($0) }) {
                backend?.remember(made, at: registry.second())
            }
        }
        return detail
    }

    private func describe(
        _ header: MessageHeader, _ limit: Int, _ turn: inout Turn, _ backend: PostgresBackendSession
    ) throws(PostgresWireError) -> Bool {
        guard limit <= turn.end else { return false }
        let start = turn.index + 6
        if turn.input.getInteger(at: turn.index + 5, as: UInt8.self) == UInt8(ascii: "S") {
            guard let nameEnd = turn.input.indexOfZero(from: start, limit: limit) else {
                throw .malformed(kind: header.kind)
            }
            if nameEnd == start {
                ensureUnnamed(&turn, backend)
                backend.expect(StatementDescription(of: .unnamed(serial: unnamedSerial)))
                turn.index = limit
                return true
            } else if let known = statements.entry(in: turn.input, from: start, to: nameEnd) {
                let statement = current(known.statement, known.name)
                ensure(statement, since: known.preparedAt, &turn, backend)
                turn.cut(to: limit)
                turn.out.write { Self.writeDescribe(statement.serverName, to: &$0) }
                backend.expect(StatementDescription(of: .named(statement, known)))
                return true
            }
        } else if let portal = undescribedPortal,
            turn.input.getBytes(at: start, length: limit - 1 - start) == portal.name
        {
            backend.expect(StatementDescription(of: .portal(portal.entry.statement, portal.entry)))
            turn.index = limit
            return true
        }
        backend.expect(Expectation(.describe))
        turn.index = limit
        return true
    }

    private func close(
        _ limit: Int, _ turn: inout Turn, _ backend: PostgresBackendSession
    ) throws(PostgresWireError) -> Bool {
        guard limit <= turn.end else { return false }
        guard turn.input.getInteger(at: turn.index + 5, as: UInt8.self) == UInt8(ascii: "S") else {
            backend.expect(Expectation(.close))
            turn.index = limit
            return true
        }
        let start = turn.index + 6
        if pins.contains(.largeStatement), limit - start > 1,
            statements.find(turn.input, from: start, to: limit - 1) == nil
        {
            // The statement may have been forwarded untracked, in which case the server has it under the client's name.
            backend.expect(Expectation(.close))
            turn.index = limit
            return true
        }
        // The statement stays prepared for other clients; the proxy sends CloseComplete in the server's place.
        closeStatement(turn.input, from: turn.index + 6, limit: limit)
        turn.cut(to: limit)
        guard backend.queue.count < Self.queuedResponsesMax else {
            // Closing a statement that does not exist has the same response, and is subject to back-pressure.
            turn.out.write { out in
                out.writePostgresMessage(FrontendMessage.close) {
                    $0.writeInteger(UInt8(ascii: "S"))
                    $0.writePostgresString("borealis proxy: no such statement")
                }
            }
            backend.expect(Expectation(.close))
            return true
        }
        let detail = ExpectationDetail()
        var answer = ByteBuffer()
        answer.writePostgresEmpty(BackendMessage.closeComplete)
        detail.bytes = answer
        backend.expect(Expectation(.emit, detail: detail))
        return true
    }
}

extension ByteBuffer {
    /// Appends a copy of `source[start ..< end]`.
    @inline(__always)
    fileprivate mutating func appendView(of source: ByteBuffer, from start: Int, to end: Int) {
        guard end > start, let slice = source.getSlice(at: start, length: end - start) else { return }
        writeImmutableBuffer(slice)
    }
}
