// SPDX-License-Identifier: Apache-2.0

import NIOCore
import PostgresWire

/// Reads outside transactions may run on a reader that has replayed what this session wrote.
extension PostgresClientSession {
    public var isOnDetour: Bool { detour != nil }

    /// If the front of `pending` is a read, begins a detour that runs only that read on a reader.
    func beginDetour() -> Bool {
        guard splitsReads, hasReaders, isMarked, !detourRefused, let input = pending, bodyRemaining == 0,
            !dropsUntilSync, let (length, names) = readLength(input),
            let begun = Detour(input, length: length, names: names)
        else { return false }
        detour = begun
        pending = begun.request
        return true
    }

    /// The length of the read at the front of `input`: one Query, or messages up to a Sync. Nil if the request is
    /// incomplete or not a read.
    private func readLength(_ input: ByteBuffer) -> (Int, [[UInt8]])? {
        var index = input.readerIndex
        var parsed: [[UInt8]: Bool] = [:]
        while let header = try? input.postgresHeader(at: index), index + header.total <= input.writerIndex {
            let body = index + 5
            let limit = index + header.total
            switch header.kind {
            case FrontendMessage.query:
                let first = index == input.readerIndex
                return first && isRead(input, from: body, to: limit - 1) ? (header.total, []) : nil
            case FrontendMessage.parse:
                guard let nameEnd = input.indexOfZero(from: body, limit: limit),
                    let textEnd = input.indexOfZero(from: nameEnd + 1, limit: limit),
                    let name = input.getBytes(at: body, length: nameEnd - body),
                    statements.find(input, from: body, to: nameEnd) == nil,
                    isRead(input, from: nameEnd + 1, to: textEnd)
                else { return nil }
                // A retry could not use the unnamed statement that this one replaces.
                if name.isEmpty, parsed[name] == nil, index > input.readerIndex { return nil }
                parsed[name] = true
            case FrontendMessage.bind:
                guard let portalEnd = input.indexOfZero(from: body, limit: limit),
                    let nameEnd = input.indexOfZero(from: portalEnd + 1, limit: limit),
                    let name = input.getBytes(at: portalEnd + 1, length: nameEnd - portalEnd - 1),
                    parsed[name] ?? isReadStatement(named: name)
                else { return nil }
            case FrontendMessage.describe:
                guard input.getInteger(at: body, as: UInt8.self) == UInt8(ascii: "P") || !parsed.isEmpty else {
                    return nil
                }
            case FrontendMessage.execute: break
            case FrontendMessage.sync:
                return index > input.readerIndex ? (limit - input.readerIndex, parsed.keys.filter { !$0.isEmpty }) : nil
            default: return nil
            }
            index = limit
        }
        return nil
    }

    private func isRead(_ input: ByteBuffer, from start: Int, to end: Int) -> Bool {
        guard end >= start, classify(input, from: start, to: end) == .plain else { return false }
        let offset = start - input.readerIndex
        return input.withUnsafeReadableBytes {
            let text = UnsafeRawBufferPointer(rebasing: $0[offset..<(offset + end - start)])
            return ReadText.isRead(postgres: text, backslashes: classifier.backslashes)
        }
    }

    private func isReadStatement(named name: [UInt8]) -> Bool {
        if name.isEmpty { return unnamedTail.map { isRead(parseTail: $0) } ?? false }
        guard let statement = name.withUnsafeBytes({ statements.find($0) }), case .parse(let tail) = statement.origin
        else { return false }
        return isRead(parseTail: tail)
    }

    private func isRead(parseTail tail: ByteBuffer) -> Bool {
        guard let end = tail.indexOfZero(from: tail.readerIndex, limit: tail.writerIndex) else { return false }
        return isRead(tail, from: tail.readerIndex, to: end)
    }

    // MARK: Replay position

    /// Whether `backend` is known to have replayed what this session wrote.
    func isCaughtUp(_ backend: PostgresBackendSession) -> Bool { backend.replayed >= position }

    /// The query that updates `isCaughtUp`. Retries sleep briefly first, to let the reader catch up.
    func positionQuestion(_ backend: PostgresBackendSession) -> ByteBuffer {
        let pause = (detour?.asked ?? 0) > 0 ? ", pg_catalog.pg_sleep(\(Detour.pauseSeconds))" : ""
        detour?.asked += 1
        // The sleep is evaluated first, and the position is read after it.
        let text = """
            SELECT (SELECT pg_catalog.pg_last_wal_replay_lsn() \(op: "-") '0/0'::pg_catalog.pg_lsn \
            FROM (SELECT 1\(pause)) pause)
            """
        return backend.beginStatement(text)
    }

    /// Queries the end of the last WAL record. The raw insert position may point just past the header of an empty page,
    /// a position that replay never reaches.
    static let writerPositionQuestion = """
        SELECT lsn \(op: "-") '0/0'::pg_catalog.pg_lsn \(op: "-") CASE WHEN o \(op: "=") 40 THEN 40 \
        WHEN (o \(op: "%") 8192) \(op: "=") 24 THEN 24 ELSE 0 END::pg_catalog.numeric FROM \
        (SELECT lsn, (pg_catalog.pg_walfile_name_offset(lsn)).file_offset AS o \
        FROM pg_catalog.pg_current_wal_insert_lsn() lsn) p
        """

    static func position(_ backend: PostgresBackendSession) -> UInt64? {
        guard backend.internalError == nil else { return nil }
        return backend.internalRows.first?.first.flatMap { $0 }.flatMap { UInt64($0) }
    }

    // MARK: The answer

    /// Buffers the reader's response. Anything left in `out` afterwards goes to the client.
    public func withhold(_ out: inout RelayOutput, _ outcome: RelayOutcome) {
        detour?.withhold(&out, isWhole: outcome != .moved)
    }

    /// Ends the detour once the response is complete or partly delivered, and resumes with the bytes queued after it.
    func endDetour(_ out: inout RelayOutput) {
        guard let ended = detour else { return }
        detour = nil
        if let bytes = ended.answer.buffer { out.append(bytes) }
        if let rest = ended.rest { append(rest) }
    }

    /// The reader cannot serve this read: makes the request pending again, as if it had never been sent.
    public func abandonDetour() {
        guard let ended = detour else { return }
        detour = nil
        detourRefused = true
        frontEffects = nil
        for name in ended.names { statements.remove(name) }
        pending = ended.request
        if let rest = ended.rest { append(rest) }
    }

    /// The reader has answered in full.
    func readEnded(_ out: inout RelayOutput) -> Step {
        if detour?.failed == true, detour?.isShown == false { return reroute() }
        if let backend, !observed.isEmpty { applyChanges(backend) }
        endDetour(&out)
        unlink()
        return .release
    }

    /// Releases the reader and retries the read on the writer.
    func reroute() -> Step {
        abandonBackend()
        abandonDetour()
        return .reroute
    }
}
