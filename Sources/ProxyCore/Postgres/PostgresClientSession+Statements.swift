// SPDX-License-Identifier: Apache-2.0

import NIOCore
import PostgresWire

/// Forwards prepared statements to the linked backend, which knows them by the pool's names.
///
/// A statement that the backend lacks is prepared first, in the same write.
extension PostgresClientSession {
    /// The text of a query with SQL-level names of prepared statements replaced; nil when it stays as it is.
    /// It is in the client's encoding, which need not be UTF-8.
    func rewritten(
        _ effects: [StatementEffect], _ input: ByteBuffer, _ start: Int, _ end: Int, _ detail: ExpectationDetail,
        _ turn: inout Turn, _ backend: PostgresBackendSession, inBatch: Bool
    ) -> [UInt8]? {
        guard effects.contains(where: \.namesStatement), let text = input.getBytes(at: start, length: end - start)
        else { return nil }
        var renaming = StatementRenaming(in: text)
        // What earlier statements of this text deallocate; `statements` changes only when they complete.
        var deallocated: Set<String> = []
        var isAllDeallocated = false
        func find(_ name: String) -> SharedStatement? {
            isAllDeallocated || deallocated.contains(name) ? nil : statements.find(name)
        }
        func substitute(_ statement: SharedStatement, for name: String, at range: Range<Int>) {
            ensure(statement, &turn, backend, inBatch: inBatch)
            renaming.rename(name.utf8, at: range, to: statement.serverName)
            detail.required.append(statement)
        }
        for (offset, effect) in effects.enumerated() {
            switch effect.kind {
            case .execute(let name, let range):
                guard let known = find(name) else { continue }
                let statement = current(known, Array(name.utf8))
                substitute(statement, for: name, at: range)
                if let body = statement.effects.single {
                    detail.effects[offset].include(body)
                    if body.changesParsing { isChangingParsing = true }
                }
            case .deallocate(let name, let range):
                guard let known = find(name) else { continue }
                // Any name that exists will do. Parsing the text again could fail, as after a DROP TABLE.
                let statement = backend.has(known) ? known : registry.emptyStatement()
                substitute(statement, for: name, at: range)
                deallocated.insert(name)
                detail.effects[offset].deallocatedID = statement.id
            case .prepare(let name, let range):
                if find(name) != nil {
                    // The server will refuse the duplicate. A shared name might be gone by then, and get this text.
                    substitute(registry.emptyStatement(), for: name, at: range)
                    continue
                }
                guard effects.count == 1, !pins.contains(.processState) else {
                    // Leave it as it is, and stay on this backend. From then on only the server knows all names.
                    detail.effects[offset].pins.insert(.processState)
                    detail.effects[offset].fingerprint = fingerprint(of: text)
                    continue
                }
                if statements.isFull {
                    pin(.largeStatement, by: "PREPARE \(name)")
                    continue
                }
                var body = StatementEffect(.plain)
                body.include(effect)
                let statement = registry.statement(doing: body) { serverName in
                    renaming.rename(name.utf8, at: range, to: serverName)
                    return renaming.serverText
                }
                statements.insert(Array(name.utf8), statement)
                detail.clientName = Array(name.utf8)
                detail.statement = statement
                backend.remember(statement, at: registry.second())
            case .deallocateAll: isAllDeallocated = true
            case .plain, .transactionControl, .commit, .rollback, .rollbackToSavepoint, .set, .reset, .resetAll,
                .discardAll:
                continue
            }
        }
        guard !renaming.isEmpty else { return nil }
        detail.renaming = renaming
        return renaming.serverText
    }

    /// The variant of `statement` for the client's current settings. A backend that lacks the statement parses it under
    /// those settings, which affects every client that shares it.
    func current(_ statement: SharedStatement, _ name: @autoclosure () -> [UInt8]?) -> SharedStatement {
        let key = parsingKey
        if statement.parsingKey == key { return statement }
        guard case .parse(let tail) = statement.origin, let name = name() else { return statement }
        let other = registry.statement(parseTail: tail, under: key, effects: statement.effects)
        statements.replace(name, with: other)
        return other
    }

    /// Prepares `statement` on the backend if it lacks it, ahead of what comes next.
    ///
    /// - Parameter second: a copy from before it is replaced; only inside a batch
    func ensure(
        _ statement: SharedStatement, since second: Int64 = .min, _ turn: inout Turn, _ backend: PostgresBackendSession,
        inBatch: Bool = true
    ) {
        if backend.hasParsed(statement, before: second) {
            turn.cut(to: turn.index)
            turn.out.write { backend.evict(statement.id, &$0) }
        }
        if backend.has(statement) { return }
        turn.cut(to: turn.index)
        let detail = ExpectationDetail()
        detail.statement = statement
        turn.out.write {
            if inBatch { backend.makeRoomForPreparation(&$0) }
            statement.writePreparation(to: &$0, inBatch: inBatch)
        }
        switch statement.origin {
        case .parse:
            backend.expect(Expectation(.parse, swallowed: true, detail: detail))
            if !inBatch {
                turn.out.write { $0.writePostgresEmpty(FrontendMessage.sync) }
                backend.expect(Expectation(.sync, swallowed: true))
            }
        case .sql:
            if inBatch {
                backend.expect(Expectation(.parse, swallowed: true))
                backend.expect(Expectation(.bind, swallowed: true))
            }
            backend.expect(Expectation(inBatch ? .execute : .query, swallowed: true, detail: detail))
            backend.unnamedSerial = nil
        }
        backend.remember(statement, at: registry.second())
    }

    // MARK: Parse

    func parse(
        _ header: MessageHeader, _ limit: Int, _ turn: inout Turn, _ backend: PostgresBackendSession
    ) throws(PostgresWireError) -> Bool {
        let start = turn.index + 5
        if limit > turn.end {
            guard header.total > PostgresClientSession.heldTextLimit, start < turn.end else { return false }
            let isUnnamed = turn.input.getInteger(at: start, as: UInt8.self) == 0
            if isUnnamed {
                // It cannot be repeated, so another client's must be gone even if this Parse is skipped or fails.
                guard backend.queue.allSatisfy({ $0.kind == .emit || $0.kind == .copyEnd }) else {
                    awaitAnswers(&turn, backend)
                    return false
                }
                closeUnnamed(&turn, backend)
            }
            parseLarge(header, isUnnamed: isUnnamed, backend)
            pass(limit, &turn)
            skim(turn, from: start)
            return true
        }
        guard let nameEnd = turn.input.indexOfZero(from: start, limit: limit),
            let textEnd = turn.input.indexOfZero(from: nameEnd + 1, limit: limit)
        else { throw .malformed(kind: header.kind) }
        if nameEnd == start {
            parseUnnamed(nameEnd + 1, textEnd, limit, &turn, backend)
            return true
        }
        guard let tail = turn.input.getSlice(at: nameEnd + 1, length: limit - nameEnd - 1),
            let name = turn.input.getBytes(at: start, length: nameEnd - start)
        else { throw .malformed(kind: header.kind) }
        if statements.find(turn.input, from: start, to: nameEnd) != nil {
            refuseDuplicate(name, limit, &turn, backend)
            return true
        }
        if statements.isFull {
            parseLarge(header, isUnnamed: false, backend)
            turn.index = limit
            return true
        }
        let input = turn.input
        let statement = registry.statement(
            parseTail: tail, under: parsingKey, effects: self.classify(input, from: nameEnd + 1, to: textEnd).first)
        if case .statements(let list) = statement.effects, list.contains(where: \.namesStatement) {
            parseNaming(list, name, nameEnd + 1, textEnd, limit, &turn, backend)
            return true
        }
        let second = registry.second()
        statements.insert(name, statement, at: second)
        turn.cut(to: limit)
        let detail = ExpectationDetail()
        detail.clientName = name
        if backend.hasParsed(statement, before: second) { turn.out.write { backend.evict(statement.id, &$0) } }
        if backend.has(statement) {
            var answer = ByteBuffer()
            answer.writePostgresEmpty(BackendMessage.parseComplete)
            detail.bytes = answer
            backend.expect(Expectation(.emit, detail: detail))
            return true
        }
        turn.out.write {
            backend.makeRoomForPreparation(&$0)
            statement.writePreparation(to: &$0, inBatch: true)
        }
        detail.statement = statement
        backend.expect(Expectation(.parse, detail: detail))
        backend.remember(statement, at: registry.second())
        return true
    }

    private func fingerprint(of text: [UInt8]) -> String {
        text.withUnsafeBytes { Fingerprint.of($0, backslashes: classifier.backslashes) }
    }

    /// Prepares a text that names SQL-level statements. Those differ between clients and may be missing on other
    /// backends, so the text is prepared for this client alone, and the client is pinned.
    private func parseNaming(
        _ list: [StatementEffect], _ name: [UInt8], _ textStart: Int, _ textEnd: Int, _ limit: Int,
        _ turn: inout Turn, _ backend: PostgresBackendSession
    ) {
        let input = turn.input
        var text = input.getBytes(at: textStart, length: textEnd - textStart) ?? []
        pin(.processState, by: fingerprint(of: text))
        // Each execution of a PREPARE creates its statement again, under the client's own name on this backend.
        let isNew = if case .prepare(let made, _)? = list.first?.kind { statements.find(made) == nil } else { false }
        let names = ExpectationDetail()
        names.effects = list
        if !isNew, let renamed = rewritten(list, input, textStart, textEnd, names, &turn, backend, inBatch: true) {
            text = renamed
        }
        let types = input.getSlice(at: textEnd + 1, length: limit - textEnd - 1) ?? ByteBuffer()
        let statement = registry.unsharedStatement(.statements(list))
        statements.insert(name, statement)
        turn.cut(to: limit)
        turn.out.write { out in
            backend.makeRoomForPreparation(&out)
            out.writePostgresMessage(FrontendMessage.parse) {
                $0.writePostgresString(statement.serverName)
                $0.writePostgresString(text)
                $0.writeImmutableBuffer(types)
            }
        }
        let detail = ExpectationDetail()
        detail.clientName = name
        detail.statement = statement
        backend.expect(Expectation(.parse, detail: detail))
        backend.remember(statement, at: registry.second())
    }

    /// The statement is too long or the table is full, so it stays on this backend under the client's own name.
    private func parseLarge(_ header: MessageHeader, isUnnamed: Bool, _ backend: PostgresBackendSession) {
        pin(isUnnamed ? .largeUnnamed : .largeStatement, by: "Parse of \(header.total) bytes")
        if isUnnamed {
            unnamedParse = nil
            // The statement does not affect the session until it runs.
            unnamedEffects = .statements([StatementEffect(.plain, needsAudit: true, changesParsing: true)])
            // This replaces the backend's previous unnamed statement.
            backend.unnamedSerial = nil
        } else {
            needsAudit = true
            isChangingParsing = true
        }
        backend.expect(Expectation(.parse))
    }

    /// Makes the server fail the batch by preparing a name that it already has. The error shows the client's name.
    private func refuseDuplicate(_ name: [UInt8], _ limit: Int, _ turn: inout Turn, _ backend: PostgresBackendSession) {
        // Not the shared statement: if an error has skipped its Parse, its name would get the empty text.
        let existing = registry.emptyStatement()
        ensure(existing, &turn, backend)
        turn.cut(to: limit)
        turn.out.write {
            $0.writePostgresMessage(FrontendMessage.parse) {
                $0.writePostgresString(existing.serverName)
                $0.writePostgresString("")
                $0.writeInteger(UInt16(0))
            }
        }
        let detail = ExpectationDetail()
        detail.renaming = StatementRenaming(in: name)
        detail.renaming?.rename(name, at: name.indices, to: existing.serverName)
        backend.expect(Expectation(.parse, detail: detail))
    }

    private func parseUnnamed(
        _ textStart: Int, _ textEnd: Int, _ limit: Int, _ turn: inout Turn, _ backend: PostgresBackendSession
    ) {
        replaceUnnamed()
        let effects = classify(turn.input, from: textStart, to: textEnd).first
        unnamedEffects = effects
        unnamedRequired = []
        unnamedColumns = nil
        unnamedSerial = registry.takeUnnamedSerial()
        // Set last, because a statement that the text names may first have to be prepared, which replaces it.
        defer { backend.unnamedSerial = unnamedSerial }
        if case .statements(let list) = effects {
            let detail = ExpectationDetail()
            detail.effects = list
            if let text = rewritten(list, turn.input, textStart, textEnd, detail, &turn, backend, inBatch: true) {
                unnamedEffects = .statements(detail.effects)
                let types = turn.input.getSlice(at: textEnd + 1, length: limit - textEnd - 1) ?? ByteBuffer()
                var message = ByteBuffer()
                message.writePostgresMessage(FrontendMessage.parse) {
                    $0.writeInteger(UInt8(0))
                    $0.writePostgresString(text)
                    $0.writeImmutableBuffer(types)
                }
                unnamedParse = message
                turn.cut(to: limit)
                turn.out.append(message)
                unnamedRequired = detail.required
                unnamedPreparation = detail.clientName
                // A PREPARE takes effect when it is executed, which may be on another backend.
                if let statement = detail.statement { backend.forget(statement) }
                detail.effects = []
                backend.expect(Expectation(.parse, detail: detail))
                return
            }
        }
        // Copy, because a slice would keep the whole read buffer alive.
        unnamedParse = turn.input.getSlice(at: turn.index, length: limit - turn.index)
            .map { ByteBuffer(bytes: $0.readableBytesView) }
        backend.expect(Expectation(.parse))
        turn.index = limit
    }

    /// Replays the client's unnamed Parse if this backend has a different unnamed statement, or none.
    func ensureUnnamed(_ turn: inout Turn, _ backend: PostgresBackendSession) {
        if backend.hasUnnamed(unnamedSerial) { return }
        guard let message = unnamedParse else { return closeUnnamed(&turn, backend) }
        for statement in unnamedRequired { ensure(statement, &turn, backend) }
        turn.cut(to: turn.index)
        turn.out.append(message)
        backend.expect(Expectation(.parse, swallowed: true))
        backend.unnamedSerial = unnamedSerial
    }

    /// The client has no unnamed statement, and must not find another client's.
    private func closeUnnamed(_ turn: inout Turn, _ backend: PostgresBackendSession) {
        // A large unnamed statement was forwarded untracked and is on this backend.
        if pins.contains(.largeUnnamed) { return }
        turn.cut(to: turn.index)
        turn.out.write {
            $0.writePostgresMessage(FrontendMessage.close) {
                $0.writeInteger(UInt8(ascii: "S"))
                $0.writePostgresString("")
            }
        }
        backend.expect(Expectation(.close, swallowed: true))
        backend.unnamedSerial = nil
    }
}
