// SPDX-License-Identifier: Apache-2.0

import NIOCore
public import PostgresWire

/// Requests of a client without a backend: what can be answered on the spot, and what needs one.
extension PostgresClientSession {
    /// Looks at the front of `pending`; answers the proxy can give by itself are appended to `out`.
    public func need(_ out: inout RelayOutput) throws(PostgresWireError) -> Need {
        let need = try localNeed(&out)
        return need == .backend && splitsReads && beginDetour() ? .reader : need
    }

    private func localNeed(_ out: inout RelayOutput) throws(PostgresWireError) -> Need {
        while let input = pending {
            let index = input.readerIndex
            if bodyRemaining > 0, bodyDropped {
                dropBody()
                continue
            }
            guard let header = try input.postgresHeader(at: index) else { break }
            let isWhole = header.total <= input.readableBytes
            if dropsUntilSync, header.kind != FrontendMessage.sync, header.kind != FrontendMessage.terminate {
                bodyRemaining = header.total
                bodyDropped = true
                continue
            }
            switch header.kind {
            case FrontendMessage.terminate:
                terminated = true
                return .termination
            case FrontendMessage.query:
                guard isWhole else { return header.total > PostgresClientSession.heldTextLimit ? .backend : .bytes }
                let effects = classify(input, from: index + 5, to: index + header.total - 1)
                guard answerLocally(effects, &out) else {
                    frontEffects = effects
                    return .backend
                }
                if onStatement != nil { reportStatement(header, at: index, in: input) }
                consume(header.total)
            case FrontendMessage.sync, FrontendMessage.flush:
                guard isWhole else {
                    guard header.total <= PostgresClientSession.heldTextLimit else {
                        throw .badLength(kind: header.kind, length: header.total)
                    }
                    return .bytes
                }
                consume(header.total)
                guard header.kind == FrontendMessage.sync else { continue }
                dropsUntilSync = false
                out.write { $0.writePostgresReady(.idle) }
            case FrontendMessage.copyData, FrontendMessage.copyDone, FrontendMessage.copyFail:
                // Left over from a COPY that failed; the server would ignore them too.
                if isWhole {
                    consume(header.total)
                } else {
                    bodyRemaining = header.total
                    bodyDropped = true
                }
            case FrontendMessage.close:
                guard isWhole else { return header.total > PostgresClientSession.heldTextLimit ? .backend : .bytes }
                guard input.getInteger(at: index + 5, as: UInt8.self) == UInt8(ascii: "S") else { return .backend }
                closeStatement(input, from: index + 6, limit: index + header.total)
                out.write { $0.writePostgresEmpty(BackendMessage.closeComplete) }
                consume(header.total)
            case FrontendMessage.parse:
                guard isWhole else { return header.total > PostgresClientSession.heldTextLimit ? .backend : .bytes }
                guard prepareLocally(input, from: index + 5, limit: index + header.total) else { return .backend }
                out.write { $0.writePostgresEmpty(BackendMessage.parseComplete) }
                if onStatement != nil { reportStatement(header, at: index, in: input) }
                consume(header.total)
            case FrontendMessage.bind:
                guard isWhole || header.total > PostgresClientSession.heldTextLimit else { return .bytes }
                return .backend
            default: return .backend
            }
        }
        return .bytes
    }

    private func dropBody() {
        let count = min(bodyRemaining, pending?.readableBytes ?? 0)
        bodyRemaining -= count
        consume(count)
        if bodyRemaining == 0 { bodyDropped = false }
    }

    /// Cancels the requests that are waiting for a backend. False if one of them is still arriving.
    ///
    /// Pipelined requests all fail. If only a leading BEGIN did, the others would run outside their transaction.
    public func cancelWaiting(_ out: inout RelayOutput) -> Bool {
        guard !isLinked, var input = pending else { return false }
        if let rest = detour?.rest { input.writeImmutableBuffer(rest) }
        var kinds: [UInt8] = []
        while input.readableBytes > 0 {
            guard let header = try? input.postgresHeader(at: input.readerIndex), header.total <= input.readableBytes
            else { return false }
            kinds.append(header.kind)
            input.moveReaderIndex(forwardBy: header.total)
        }
        abandonDetour()
        frontEffects = nil
        detourRefused = false
        pending = nil
        for kind in kinds { cancel(message: kind, &out) }
        return true
    }

    private func cancel(message kind: UInt8, _ out: inout RelayOutput) {
        switch kind {
        case FrontendMessage.terminate: terminated = true
        case FrontendMessage.flush, FrontendMessage.copyData, FrontendMessage.copyDone, FrontendMessage.copyFail: break
        case FrontendMessage.sync:
            dropsUntilSync = false
            out.write { $0.writePostgresReady(.idle) }
        default:
            guard !dropsUntilSync else { return }
            out.write { ServerError.cancelled.write(to: &$0) }
            dropsUntilSync = kind != FrontendMessage.query && kind != FrontendMessage.functionCall
            if !dropsUntilSync { out.write { $0.writePostgresReady(.idle) } }
        }
    }

    func consume(_ count: Int) {
        pending?.moveReaderIndex(forwardBy: count)
        if pending?.readableBytes == 0 { pending = nil }
    }

    func classify(_ input: ByteBuffer, from start: Int, to end: Int) -> ScriptEffects {
        let offset = start - input.readerIndex
        return input.withUnsafeReadableBytes {
            let text = UnsafeRawBufferPointer(rebasing: $0[offset..<max(offset, offset + end - start)])
            return classifier.classify(text).marked(with: text, backslashes: classifier.backslashes)
        }
    }

    /// Answers a Parse locally if it is for a named statement that a server has already accepted.
    private func prepareLocally(_ input: ByteBuffer, from start: Int, limit: Int) -> Bool {
        guard !statements.isFull, let nameEnd = input.indexOfZero(from: start, limit: limit), nameEnd > start,
            let tail = input.getSlice(at: nameEnd + 1, length: limit - nameEnd - 1),
            let statement = registry.accepted(parseTail: tail, under: settings.parsingKey),
            statements.find(input, from: start, to: nameEnd) == nil,
            let name = input.getBytes(at: start, length: nameEnd - start)
        else { return false }
        statements.insert(name, statement, at: registry.second())
        return true
    }

    func closeStatement(_ input: ByteBuffer, from start: Int, limit: Int) {
        guard let zero = input.indexOfZero(from: start, limit: limit),
            let name = input.getBytes(at: start, length: zero - start)
        else { return }
        if name.isEmpty { unnamedParse = nil } else { statements.remove(name) }
    }

    /// The server replaces or drops the unnamed statement. This ends the pin of a large one.
    @inline(__always)
    func replaceUnnamed() {
        // A PREPARE that was parsed, but never executed.
        if let name = unnamedPreparation.take() { statements.remove(name) }
        guard pins.contains(.largeUnnamed) else { return }
        pins.remove(.largeUnnamed)
        if pins.isEmpty { pinnedBy = "" }
    }

    /// Answers the reset statements of drivers and pools outside a transaction. They clear only state held by the
    /// proxy.
    private func answerLocally(_ effects: ScriptEffects, _ out: inout RelayOutput) -> Bool {
        guard let effect = effects.single, effect.pins.isEmpty else { return false }
        switch effect.kind {
        case .discardAll:
            statements.removeAll()
            unnamedParse = nil
            settings = base
            reportBase(&out)
            complete("DISCARD ALL", &out)
        case .resetAll:
            let kept = settings.values.filter { $0.key == "role" || $0.key == "session_authorization" }
            settings = kept.isEmpty ? base : SessionSettings(base.values.merging(kept) { $1 })
            reportBase(&out, except: ["session_authorization", "is_superuser"])
            complete("RESET", &out)
        case .deallocateAll:
            statements.removeAll()
            complete("DEALLOCATE ALL", &out)
        case .deallocate(let name, _):
            guard statements.find(name) != nil else { return false }
            statements.remove(Array(name.utf8))
            complete("DEALLOCATE", &out)
        case .plain, .transactionControl, .commit, .rollback, .rollbackToSavepoint, .set, .reset,
            .prepare, .execute:
            return false
        }
        return true
    }

    private func complete(_ tag: String, _ out: inout RelayOutput) {
        out.write {
            $0.writePostgresCommandComplete(tag)
            $0.writePostgresReady(.idle)
        }
    }

    /// Tells the client about parameters that went back to their starting values.
    private func reportBase(_ out: inout RelayOutput, except kept: [String] = []) {
        for (name, value) in reported.sorted(by: { $0.key < $1.key }) where !kept.contains(name) {
            var initial = defaults[name] ?? value
            if case .value(let own)? = base.values[name.lowercased()] { initial = own }
            guard initial != value else { continue }
            reported[name] = initial
            out.write { $0.writePostgresParameterStatus(name, initial) }
        }
    }
}

extension ServerError {
    /// `statement_timeout` has the same code.
    static let cancelled = ServerError(code: "57014", message: "canceling statement due to user request")
}
