// SPDX-License-Identifier: Apache-2.0

import MySQLWire
import NIOCore
import ProxyCore
import Testing

/// One client session and one backend session, fed as their peers would feed them.
private final class Relay {
    let client: MySQLClientSession
    var backend: MySQLBackendSession
    var toServer = ByteBuffer()
    var toClient = ByteBuffer()
    var releases = 0
    var needs: [MySQLClientSession.Need] = []

    init(
        settings: MySQLSettings = .none, registry: MySQLStatementRegistry = .init(),
        backend: MySQLBackendSession = Relay.newBackend()
    ) {
        client = MySQLClientSession(settings: settings, defaultStatus: .autocommit, registry: registry)
        self.backend = backend
    }

    static func newBackend() -> MySQLBackendSession {
        MySQLBackendSession(connectionID: 5, status: .autocommit, tracks: true)
    }

    func say(_ command: MySQLCommand, _ text: String = "") throws { try say(command) { $0.writeString(text) } }

    func say(_ command: MySQLCommand, _ body: (inout ByteBuffer) -> Void) throws {
        var payload = ByteBuffer(integer: command.rawValue)
        body(&payload)
        var wire = ByteBuffer()
        MySQLPacket.write(payload, sequence: 0, to: &wire)
        client.append(wire)
        try drive()
    }

    func drive() throws {
        while true {
            var out = RelayOutput()
            var answer = RelayOutput()
            let need = try client.advanceFront(toBackend: &out, toClient: &answer)
            if let bytes = out.take() { toServer.writeImmutableBuffer(bytes) }
            if let bytes = answer.take() { toClient.writeImmutableBuffer(bytes) }
            guard case .backend = need else {
                needs.append(need)
                return
            }
            if !perform(client.link(backend)) { return }
        }
    }

    func endLinger() { _ = perform(client.endLinger()) }

    /// Returns true if the client's pending input should be processed.
    private func perform(_ step: MySQLClientSession.Step) -> Bool {
        switch step {
        case .pump: return true
        case .sendInternal(let bytes): toServer.writeImmutableBuffer(bytes)
        case .release: releases += 1
        case .none, .linger, .discard: break
        case .reroute, .reset: Issue.record("unexpected reroute or reset without read splitting")
        }
        return false
    }

    /// The server's bytes, `chunk` at a time.
    func answer(_ bytes: ByteBuffer, chunk: Int = .max) throws {
        var rest = bytes
        while let slice = rest.readSlice(length: min(chunk, rest.readableBytes)), slice.readableBytes > 0 {
            var out = RelayOutput()
            let outcome = try backend.receive(slice, toClient: &out)
            if let bytes = out.take() { toClient.writeImmutableBuffer(bytes) }
            guard outcome != .moved else { continue }
            var more = RelayOutput()
            let step = client.advance(outcome, toClient: &more)
            if let bytes = more.take() { toClient.writeImmutableBuffer(bytes) }
            if perform(step) { try drive() }
        }
    }

    func takeSent() -> ByteBuffer {
        defer { toServer = ByteBuffer() }
        return toServer
    }

    func takeGot() -> ByteBuffer {
        defer { toClient = ByteBuffer() }
        return toClient
    }

    func takeSentText() -> String {
        var bytes = takeSent()
        bytes.moveReaderIndex(forwardBy: min(5, bytes.readableBytes))
        return String(buffer: bytes)
    }
}

/// Packets a server would send.
private enum Server {
    static func packets(_ payloads: [[UInt8]], from sequence: UInt8 = 1) -> ByteBuffer {
        var wire = ByteBuffer()
        var sequence = sequence
        for payload in payloads {
            sequence = MySQLPacket.write(ByteBuffer(bytes: payload), sequence: sequence, to: &wire)
        }
        return wire
    }

    static func ok(
        _ status: MySQLStatus = .autocommit, insertID: UInt64 = 0, track: [UInt8] = []
    ) -> [UInt8] {
        var ok = MySQLOK(status: track.isEmpty ? status : status.union(.sessionStateChanged))
        ok.lastInsertID = insertID
        var bytes = ByteBuffer()
        ok.write(to: &bytes)
        if !track.isEmpty {
            bytes.writeLengthEncodedString("")
            bytes.writeLengthEncoded(UInt64(track.count))
            bytes.writeBytes(track)
        }
        return Array(bytes.readableBytesView)
    }

    /// The answer to a preparation: no columns, no parameters.
    static func prepared(_ number: UInt8) -> [UInt8] { [0, number] + [UInt8](repeating: 0, count: 10) }

    static func variable(_ name: String, _ value: String) -> [UInt8] {
        let data = [UInt8(name.utf8.count)] + Array(name.utf8) + [UInt8(value.utf8.count)] + Array(value.utf8)
        return [0, UInt8(data.count)] + data + [2, 1, UInt8(ascii: "1")]
    }

    static func eof(_ status: MySQLStatus = .autocommit) -> [UInt8] {
        [0xfe, 0, 0, UInt8(status.rawValue & 255), UInt8(status.rawValue >> 8)]
    }

    static func error(_ code: UInt16) -> [UInt8] {
        var bytes = ByteBuffer()
        MySQLServerError(code: code, state: "HY000", message: "no").write(to: &bytes)
        return Array(bytes.readableBytesView)
    }

    static func rows(_ rows: [[UInt8]], status: MySQLStatus = .autocommit) -> ByteBuffer {
        packets([[1], Array("def....".utf8), eof()] + rows + [eof(status)])
    }

    static func row(_ values: [String]) -> [UInt8] {
        var bytes = ByteBuffer()
        for value in values { bytes.writeLengthEncodedString(value) }
        return Array(bytes.readableBytesView)
    }
}

@Suite struct MySQLRelayTests {
    @Test(arguments: [1, 2, 5, 7, Int.max])
    func `a result set passes through unchanged, however it is split`(chunk: Int) throws {
        let relay = Relay()
        try relay.say(.query, "SELECT 1")
        #expect(relay.takeSentText() == "SELECT 1")
        let long = [UInt8](repeating: 3, count: 300)
        let answer = Server.rows([[1, 0x31], [0xfb], long, [0xfe] + long])
        try relay.answer(answer, chunk: chunk)
        #expect(relay.takeGot() == answer)
        #expect(relay.releases == 1)
    }

    @Test func `a transaction holds the backend until the status flag clears`() throws {
        let relay = Relay()
        try relay.say(.query, "BEGIN")
        try relay.answer(Server.packets([Server.ok([.inTransaction, .autocommit])]))
        #expect(relay.releases == 0 && relay.client.isInTransaction)
        try relay.say(.query, "COMMIT")
        try relay.answer(Server.packets([Server.ok()]))
        #expect(relay.releases == 1)
    }

    @Test func `after an error the proxy pings the backend for the transaction status`() throws {
        let relay = Relay()
        try relay.say(.query, "INSERT INTO t VALUES (1)")
        _ = relay.takeSent()
        try relay.answer(Server.packets([Server.error(1062)]))
        #expect(relay.takeGot() == Server.packets([Server.error(1062)]))
        #expect(relay.takeSent() == ByteBuffer(bytes: [1, 0, 0, 0, MySQLCommand.ping.rawValue]))
        try relay.answer(Server.packets([Server.ok([.inTransaction])]))
        #expect(relay.releases == 0 && relay.toClient.readableBytes == 0)
    }

    @Test func `multiple results are relayed as one response`() throws {
        let relay = Relay()
        try relay.say(.query, "SELECT 1; DO 1")
        var answer = Server.rows([[1, 0x31]], status: [.autocommit, .moreResults])
        try relay.answer(answer)
        #expect(relay.releases == 0)
        let last = Server.packets([Server.ok()], from: 6)
        try relay.answer(last)
        answer.writeImmutableBuffer(last)
        #expect(relay.takeGot() == answer)
        #expect(relay.releases == 1)
    }

    @Test func `reported variables are kept from the client and replayed on the next backend`() throws {
        let relay = Relay()
        try relay.say(.query, "SET sql_mode='ANSI'")
        try relay.answer(Server.packets([Server.ok(track: Server.variable("sql_mode", "ANSI_QUOTES"))]))
        #expect(relay.takeGot() == Server.packets([Server.ok()]))
        #expect(relay.client.settings.content.variables == ["sql_mode": "'ANSI_QUOTES'"])
        #expect(
            relay.client.settings.steps(from: .none) == [.query("SET SESSION `sql_mode`='ANSI_QUOTES'")])
        #expect(MySQLSettings.none.steps(from: relay.client.settings) == [.query("SET SESSION `sql_mode`=DEFAULT")])
    }

    @Test(arguments: ["foreign_key_checks", "unique_checks"])
    func `checks are restored without DEFAULT, which turns them off in MySQL`(name: String) {
        let applied = MySQLSettings.none.changed { $0.variables[name] = "'OFF'" }
        #expect(MySQLSettings.none.steps(from: applied) == [.query("SET SESSION `\(name)`=@@global.\(name)")])
    }

    @Test func `the statement counter of MySQL is not replayed`() throws {
        let relay = Relay()
        try relay.say(.query, "DO 1")
        try relay.answer(Server.packets([Server.ok(track: Server.variable("statement_id", "7"))]))
        #expect(relay.client.settings.content.variables.isEmpty)
    }

    @Test(arguments: [true, false])
    func `SET ROLE and similar statements pin even if variable sets are excluded`(isExcused: Bool) throws {
        let relay = Relay()
        if isExcused { relay.client.excusedPins = .variableSets }
        try relay.say(.query, "SET ROLE reader")
        try relay.answer(Server.packets([Server.ok()]))
        #expect(relay.client.pins == (isExcused ? .processState : .unknownSetting))
        try relay.say(.query, "SET session_track_schema = 0")
        try relay.answer(Server.packets([Server.ok()]))
        #expect(relay.client.pins.contains(.processState))
        try relay.say(.query, "LOCK TABLES t READ")
        try relay.answer(Server.packets([Server.ok()]))
        #expect(relay.client.pins.contains(.tableLock))
    }

    @Test func `a role keeps the session pinned after an earlier pin is released`() throws {
        let relay = Relay()
        relay.client.excusedPins = .variableSets
        for text in ["LOCK TABLES t READ", "SET ROLE reader", "UNLOCK TABLES"] {
            try relay.say(.query, text)
            try relay.answer(Server.packets([Server.ok()]))
        }
        #expect(relay.client.pins == .processState && relay.releases == 0)
    }

    @Test func `commit and rollback without a transaction need no backend`() throws {
        let relay = Relay()
        try relay.say(.query, "ROLLBACK")
        #expect(relay.takeGot() == Server.packets([Server.ok()]))
        try relay.say(.query, "SET AUTOCOMMIT = 0")
        #expect(relay.takeGot() == Server.packets([Server.ok([])]))
        try relay.say(.ping)
        #expect(relay.takeGot() == Server.packets([Server.ok([])]))
        #expect(!relay.client.isLinked && relay.toServer.readableBytes == 0)
        #expect(relay.client.settings.content.variables == ["autocommit": "'OFF'"])
    }

    @Test(arguments: ["LOCK TABLES t READ", "BEGIN"])
    func `a ping reaches the backend that the session holds`(statement: String) throws {
        let relay = Relay()
        let ok = Server.packets([Server.ok(statement == "BEGIN" ? .inTransaction : .autocommit)])
        try relay.say(.query, statement)
        try relay.answer(ok)
        _ = (relay.takeSent(), relay.takeGot())
        try relay.say(.ping)
        #expect(relay.takeSent() == ByteBuffer(bytes: [1, 0, 0, 0, MySQLCommand.ping.rawValue]))
        try relay.answer(ok)
        #expect(relay.takeGot() == ok)
        #expect(relay.releases == 0)
    }

    @Test func `SET autocommit reaches a backend whose default differs from the greeting`() throws {
        let relay = Relay(backend: MySQLBackendSession(connectionID: 5, status: [], tracks: true))
        try relay.say(.query, "SET autocommit = 1")
        try relay.say(.query, "INSERT INTO t VALUES (1)")
        #expect(relay.takeSentText() == "SET SESSION `autocommit`='ON'")
    }

    @Test func `a backend gets the flags that the client was greeted with`() throws {
        let relay = Relay(backend: MySQLBackendSession(connectionID: 5, status: .noBackslashEscapes, tracks: true))
        try relay.say(.query, "DO 1")
        let modes = "REPLACE(@@session.sql_mode,'NO_BACKSLASH_ESCAPES',SPACE(0))"
        #expect(relay.takeSentText() == "SET SESSION `autocommit`='ON',SESSION `sql_mode`=\(modes)")
        try relay.answer(Server.packets([Server.ok()]))
        #expect(relay.takeSentText() == "DO 1")
    }

    @Test func `a prepared statement is prepared again where it is missing, with its types`() throws {
        let registry = MySQLStatementRegistry()
        let first = Relay(registry: registry)
        try first.say(.prepare, "SELECT ?")
        // Number 77, one column, one parameter.
        let description: [[UInt8]] = [
            [0, 77, 0, 0, 0, 1, 0, 1, 0, 0, 0, 0], Array("def".utf8), Server.eof(), Array("def".utf8), Server.eof(),
        ]
        try first.answer(Server.packets(description))
        var got = first.takeGot()
        #expect(got.getInteger(at: got.readerIndex + 5, endianness: .little, as: UInt32.self) == 1)
        got.setInteger(UInt32(77), at: got.readerIndex + 5, endianness: .little)
        #expect(got == Server.packets(description))
        let typed: [UInt8] = [1, 0, 0, 0, 0, 1, 0, 0, 0, 0, 1, 8, 0, 9, 0, 0, 0, 0, 0, 0, 0]
        try first.say(.execute) { $0.writeBytes(typed) }
        try first.answer(Server.rows([[0, 0, 9]]))
        first.takeSent().withUnsafeReadableBytes { #expect($0.last == 0) }

        let second = Relay(registry: registry)
        try second.say(.prepare, "SELECT ?")
        #expect(second.toServer.readableBytes == 0, "the response is cached")
        try second.say(.execute) { $0.writeBytes(typed) }
        #expect(second.takeSentText() == "SELECT ?")
        try second.answer(Server.packets([[0, 9, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0], Array("def".utf8), Server.eof()]))
        var sent = second.takeSent()
        #expect(sent.readBytes(length: 9) == [22, 0, 0, 0, 0x17, 9, 0, 0, 0])
        try second.answer(Server.rows([[0, 0, 9]]))
        #expect(second.releases == 1)

        // A client sends the types only once, so the proxy adds them for a backend that has never seen them.
        second.backend = Relay.newBackend()
        try second.say(.execute) { $0.writeBytes(typed[..<10] + [0] + typed[13...]) }
        #expect(second.takeSentText() == "SELECT ?")
        try second.answer(Server.packets([[0, 9, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0], Array("def".utf8), Server.eof()]))
        #expect(second.takeSent().readableBytesView.dropFirst(9).elementsEqual(typed[4...]))
    }

    @Test func `statements of clients from different pools stay separate on one backend`() throws {
        let first = Relay()
        try first.say(.prepare, "SELECT 1")
        try first.answer(Server.packets([Server.prepared(7)]))
        _ = first.takeSent()
        let second = Relay(backend: first.backend)
        try second.say(.prepare, "SELECT 2")
        #expect(second.takeSentText() == "SELECT 2")
        try second.answer(Server.packets([Server.prepared(8)]))
        try first.say(.execute) { $0.writeBytes([1, 0, 0, 0, 0, 1, 0, 0, 0]) }
        var sent = first.takeSent()
        #expect(sent.readBytes(length: 9) == [10, 0, 0, 0, MySQLCommand.execute.rawValue, 7, 0, 0, 0])
    }

    /// A client using database `two` with a statement prepared in `one`. Its next backend has not prepared the
    /// statement.
    private func relayBetweenDatabases() throws -> Relay {
        let relay = Relay()
        try relay.say(.initDatabase, "one")
        try relay.answer(Server.packets([Server.ok()]))
        try relay.say(.prepare, "SELECT 1")
        try relay.answer(Server.packets([Server.prepared(7)]))
        try relay.say(.initDatabase, "two")
        try relay.answer(Server.packets([Server.ok()]))
        _ = relay.takeSent()
        relay.backend = Relay.newBackend()
        return relay
    }

    @Test func `a statement stays in the database it was prepared in`() throws {
        let relay = try relayBetweenDatabases()
        // The backend selects the client's database, switches to the statement's, then switches back.
        try relay.say(.execute) { $0.writeBytes([1, 0, 0, 0, 0, 1, 0, 0, 0]) }
        #expect(relay.takeSentText() == "two")
        try relay.answer(Server.packets([Server.ok()]))
        #expect(relay.takeSentText() == "one")
        try relay.answer(Server.packets([Server.ok()]))
        let sent = relay.takeSentText()
        #expect(sent.hasPrefix("SELECT 1") && sent.hasSuffix("two"))
        try relay.answer(Server.packets([Server.prepared(8)]))
        try relay.answer(Server.packets([Server.ok()]))
        var execution = relay.takeSent()
        #expect(execution.readBytes(length: 9) == [10, 0, 0, 0, MySQLCommand.execute.rawValue, 8, 0, 0, 0])
    }

    @Test func `a transaction ends if the backend cannot switch back to the client's database`() throws {
        let relay = try relayBetweenDatabases()
        let begun = Server.packets([Server.ok([.autocommit, .inTransaction])])
        try relay.say(.query, "BEGIN")
        try relay.answer(Server.packets([Server.ok()]))
        try relay.answer(begun)
        try relay.say(.execute) { $0.writeBytes([1, 0, 0, 0, 0, 1, 0, 0, 0]) }
        try relay.answer(begun)
        try relay.answer(Server.packets([Server.prepared(8)]))
        _ = relay.takeSent()
        _ = relay.takeGot()
        try relay.answer(Server.packets([Server.error(1049)]))
        #expect(relay.takeGot() == Server.packets([Server.error(1049)]))
        #expect(relay.takeSentText() == "two")
        try relay.say(.query, "INSERT INTO t VALUES (1)")
        try relay.answer(Server.packets([Server.error(1049)]))
        #expect(relay.takeSent().readableBytes == 0)
        var out = RelayOutput()
        #expect(relay.client.backendLost(Self.loss, toClient: &out) == .fatal)
    }

    /// A pinned client, whose statements are all prepared on the server. This one has id 7.
    private func pinnedRelay(preparing text: String) throws -> Relay {
        let relay = Relay()
        try relay.say(.query, "LOCK TABLES t READ")
        try relay.answer(Server.packets([Server.ok()]))
        try relay.say(.prepare, text)
        try relay.answer(Server.packets([Server.prepared(7)]))
        _ = relay.takeSent()
        return relay
    }

    @Test func `prepared statements per client are limited, and failed ones do not count`() throws {
        let relay = Relay()
        try relay.say(.prepare, "SELECT 1")
        try relay.answer(Server.packets([Server.prepared(7)]))
        try relay.say(.prepare, "nonsense")
        try relay.answer(Server.packets([Server.error(1064)]))
        try relay.answer(Server.packets([Server.ok()]))
        _ = relay.takeSent()
        for _ in 1..<MySQLClientSession.preparedMost { try relay.say(.prepare, "SELECT 1") }
        _ = relay.takeGot()
        try relay.say(.prepare, "SELECT 1")
        #expect(String(buffer: relay.takeGot()).contains("max_prepared_stmt_count"))
        try relay.say(.closeStatement) { $0.writeInteger(UInt32(1), endianness: .little) }
        try relay.say(.prepare, "SELECT 1")
        let answer = relay.takeGot()
        #expect(answer.getInteger(at: answer.readerIndex + 4, as: UInt8.self) == 0)
    }

    @Test func `preparing the same SQL again closes the old statement first`() throws {
        let relay = try pinnedRelay(preparing: "SELECT 1")
        try relay.say(.prepare, "SELECT 1")
        var sent = relay.takeSent()
        #expect(sent.readBytes(length: 9) == [5, 0, 0, 0, MySQLCommand.closeStatement.rawValue, 7, 0, 0, 0])
        #expect(sent.readBytes(length: 5) == [9, 0, 0, 0, MySQLCommand.prepare.rawValue])
        #expect(String(buffer: sent) == "SELECT 1")
    }

    @Test func `preparing the same SQL again keeps the old statement if its cursor is open`() throws {
        let relay = try pinnedRelay(preparing: "SELECT 1")
        try relay.say(.execute) { $0.writeBytes([1, 0, 0, 0, 1, 1, 0, 0, 0]) }
        try relay.answer(Server.packets([[1], Array("def".utf8), Server.eof([.autocommit, .cursorExists])]))
        _ = relay.takeSent()
        try relay.say(.prepare, "SELECT 1")
        #expect(relay.takeSentText() == "SELECT 1")
        try relay.answer(Server.packets([Server.prepared(8)]))
        try relay.say(.fetch) { $0.writeBytes([1, 0, 0, 0, 5, 0, 0, 0]) }
        var sent = relay.takeSent()
        #expect(sent.readBytes(length: 9) == [9, 0, 0, 0, MySQLCommand.fetch.rawValue, 7, 0, 0, 0])
    }

    @Test func `two statements with the same SQL have separate cursors`() throws {
        let relay = Relay()
        try relay.say(.prepare, "SELECT 1")
        try relay.answer(Server.packets([Server.prepared(7)]))
        _ = relay.takeSent()
        try relay.say(.prepare, "SELECT 1")
        #expect(relay.takeSent().readableBytes == 0, "the response is cached")
        try relay.say(.execute) { $0.writeBytes([1, 0, 0, 0, 1, 1, 0, 0, 0]) }
        try relay.answer(Server.packets([[1], Array("def".utf8), Server.eof([.autocommit, .cursorExists])]))
        _ = relay.takeSent()
        // The first statement's cursor is open. Resetting the second leaves it alone, and executing the second uses a
        // new id.
        try relay.say(.resetStatement) { $0.writeBytes([2, 0, 0, 0]) }
        #expect(relay.takeSent().readableBytes == 0)
        try relay.say(.execute) { $0.writeBytes([2, 0, 0, 0, 1, 1, 0, 0, 0]) }
        #expect(relay.takeSentText() == "SELECT 1")
        try relay.answer(Server.packets([Server.prepared(8)]))
        var sent = relay.takeSent()
        #expect(sent.readBytes(length: 9) == [10, 0, 0, 0, MySQLCommand.execute.rawValue, 8, 0, 0, 0])
    }

    @Test func `the backend is kept until the last cursor is read`() throws {
        let relay = Relay()
        for number: UInt8 in [1, 2] {
            try relay.say(.prepare, "SELECT \(number)")
            try relay.answer(Server.packets([Server.prepared(number)]))
        }
        #expect(relay.releases == 2)
        for number: UInt8 in [1, 2] {
            try relay.say(.execute) { $0.writeBytes([number, 0, 0, 0, 1, 1, 0, 0, 0]) }
            try relay.answer(Server.packets([[1], Array("def".utf8), Server.eof([.autocommit, .cursorExists])]))
        }
        for (number, releases) in [(UInt8(2), 2), (1, 3)] {
            try relay.say(.fetch) { $0.writeBytes([number, 0, 0, 0, 5, 0, 0, 0]) }
            try relay.answer(Server.packets([[0, 0, 9], Server.eof([.autocommit, .lastRowSent])]))
            #expect(relay.releases == releases)
        }
    }

    @Test func `variables set while a cursor was open are read back when it is closed`() throws {
        let relay = Relay()
        try relay.say(.prepare, "SELECT 1")
        try relay.answer(Server.packets([Server.prepared(1)]))
        try relay.say(.execute) { $0.writeBytes([1, 0, 0, 0, 1, 1, 0, 0, 0]) }
        try relay.answer(Server.packets([[1], Array("def".utf8), Server.eof([.autocommit, .cursorExists])]))
        try relay.say(.query, "SET @a = 2 + 3")
        try relay.answer(Server.packets([Server.ok()]))
        try relay.say(.closeStatement) { $0.writeBytes([1, 0, 0, 0]) }
        #expect(!relay.client.isIdlyLinked)
        try relay.answer(Server.packets([Server.ok()]))
        let row = ["v", "a".hexUTF8, "5".hexUTF8, "INT", "latin1"]
        try relay.answer(Server.rows([Server.row(row)]))
        #expect(relay.client.settings.content.variables == ["@a": "5"])
        #expect(!relay.client.isLinked)
    }

    @Test func `long data is gone when its statement fails`() throws {
        let relay = Relay()
        try relay.say(.prepare, "SELECT 1")
        try relay.answer(Server.packets([Server.prepared(7)]))
        try relay.say(.sendLongData) { $0.writeBytes([1, 0, 0, 0, 0, 0, 0x61]) }
        #expect(relay.releases == 1 && relay.client.isLinked)
        try relay.say(.execute) { $0.writeBytes([1, 0, 0, 0, 0, 1, 0, 0, 0]) }
        try relay.answer(Server.packets([Server.error(1062)]))
        try relay.answer(Server.packets([Server.ok()]))
        #expect(relay.releases == 2)
    }

    @Test func `long data that no backend accepts makes the next execution fail`() throws {
        let relay = Relay()
        try relay.say(.prepare, "SELECT 1")
        try relay.answer(Server.packets([Server.prepared(7)]))
        _ = relay.takeSent()
        _ = relay.takeGot()
        let data: [UInt8] = [1, 0, 0, 0, 0, 0, 0x61]
        var wire = ByteBuffer(bytes: [UInt8(data.count + 1), 0, 0, 0, MySQLCommand.sendLongData.rawValue])
        wire.writeBytes(data)
        relay.client.append(wire)
        var out = RelayOutput()
        _ = relay.client.refuse(MySQLServerError(code: 9501, state: "HY000", message: "no"), toClient: &out)
        #expect(out.isEmpty)
        // Later parts are discarded too.
        try relay.say(.sendLongData) { $0.writeBytes(data) }
        let execution: [UInt8] = [1, 0, 0, 0, 0, 1, 0, 0, 0]
        try relay.say(.execute) { $0.writeBytes(execution) }
        #expect(relay.takeSent().readableBytes == 0)
        #expect(relay.takeGot() == Server.packets([Server.error(9501)]))
        try relay.say(.execute) { $0.writeBytes(execution) }
        #expect(relay.takeSent().readableBytes > 0)
    }

    @Test func `variables set before a multi-statement query failed are read back`() throws {
        let relay = Relay()
        try relay.say(.query, "SET @tenant=5; SELECT * FROM missing")
        try relay.answer(Server.packets([Server.ok([.autocommit, .moreResults]), Server.error(1146)]))
        _ = relay.takeSent()
        try relay.answer(Server.packets([Server.ok()]))
        #expect(relay.takeSent().readableBytes == 0, "the client may still ask for the error")
        relay.endLinger()
        #expect(relay.takeSentText().contains("information_schema.USER_VARIABLES"))
        let row = ["v", "tenant".hexUTF8, "5".hexUTF8, "INT", "latin1"]
        try relay.answer(Server.rows([Server.row(row)]))
        #expect(relay.client.settings.content.variables == ["@tenant": "5"])
        #expect(relay.releases == 1)
    }

    @Test func `a failed audit pins even if variables are excused`() throws {
        let relay = Relay()
        relay.client.excusedPins = .variableSets
        try relay.say(.query, "SELECT 1 INTO @a")
        try relay.answer(Server.packets([Server.ok()]))
        try relay.answer(Server.packets([Server.error(1146)]))
        #expect(relay.client.pins == .processState)
    }

    @Test(arguments: [("SELECT 1 INTO @b", true), ("DO RELEASE_LOCK('x')", false)])
    func `on MySQL, an audit pins only if user variables may have changed`(text: String, pins: Bool) throws {
        let relay = Relay(backend: .init(connectionID: 5, status: .autocommit, tracks: true, isMariaDB: false))
        for text in ["SET @a=1", text] {
            try relay.say(.query, text)
            _ = relay.takeSent()
            try relay.answer(Server.packets([Server.ok()]))
        }
        #expect(!relay.takeSentText().contains("information_schema"))
        try relay.answer(Server.rows([]))
        #expect(relay.client.pins == (pins ? .userVariable : []))
        #expect(relay.client.settings.content.variables == ["@a": "1"])
    }

    @Test(arguments: [true, false])
    func `losing unread variables is fatal only if their statement succeeded`(succeeds: Bool) throws {
        let relay = Relay()
        try relay.say(.query, "SELECT SQL_CALC_FOUND_ROWS 1 INTO @a")
        try relay.answer(Server.packets([succeeds ? Server.ok() : Server.error(1053)]))
        var out = RelayOutput()
        let loss = relay.client.backendLost(MySQLServerError(code: 2013, state: "HY000", message: "no"), toClient: &out)
        #expect(loss == (succeeds ? .fatal : .unnoticed))
    }

    @Test(arguments: [(2047, false), (2048, true)])
    func `a variable that the server may have truncated pins the session`(length: Int, pins: Bool) throws {
        let relay = Relay()
        try relay.say(.query, "SELECT REPEAT('x', 5000) INTO @a")
        try relay.answer(Server.packets([Server.ok()]))
        let value = String(repeating: "x", count: length).hexUTF8
        let variable = Server.row(["v", "a".hexUTF8, value, "VARCHAR", "utf8mb4"])
        try relay.answer(Server.rows([variable]))
        try relay.answer(Server.rows([variable, Server.row(["o", "a".hexUTF8, "", "utf8mb4_bin", ""])]))
        #expect(relay.client.pins == (pins ? .userVariable : []))
        #expect(relay.releases == (pins ? 0 : 1))
    }

    @Test(arguments: ["CALL p()", "INSERT INTO t VALUES (1) RETURNING a", "SELECT LAST_INSERT_ID(42)"])
    func `the last insert id is queried when the response does not report it`(text: String) throws {
        let relay = Relay()
        try relay.say(.query, text)
        #expect(relay.takeSentText() == "SET last_insert_id=0")
        try relay.answer(Server.packets([Server.ok()]))
        #expect(relay.takeSentText() == text)
        try relay.answer(Server.rows([[1, 0x31]]))
        #expect(relay.takeSentText() == "SELECT LAST_INSERT_ID()")
        try relay.answer(Server.rows([Server.row(["42"])]))
        #expect(relay.client.lastInsertID == 42)
        #expect(relay.releases == 1)
    }

    @Test func `a procedure's output variables are read back`() throws {
        let relay = Relay()
        try relay.say(.query, "CALL p(1, @sum)")
        try relay.answer(Server.packets([Server.ok()]))
        #expect(relay.takeSentText().hasSuffix("CALL p(1, @sum)"))
        try relay.answer(Server.packets([Server.ok()]))
        #expect(relay.takeSentText().contains("information_schema.USER_VARIABLES"))
        let row = ["v", "sum".hexUTF8, "7".hexUTF8, "INT", "latin1"]
        try relay.answer(Server.rows([Server.row(row)]))
        #expect(relay.client.settings.content.variables == ["@sum": "7"])
    }

    @Test func `within a transaction the last insert id is the server's own`() throws {
        let relay = Relay()
        try relay.say(.query, "BEGIN")
        try relay.answer(Server.packets([Server.ok([.inTransaction])]))
        try relay.say(.query, "CALL p()")
        try relay.answer(Server.packets([Server.ok([.inTransaction])]))
        _ = relay.takeSent()
        try relay.answer(Server.packets([Server.ok([.inTransaction])]))
        try relay.say(.query, "SELECT LAST_INSERT_ID()")
        #expect(relay.takeSentText() == "SELECT LAST_INSERT_ID()")
    }

    @Test func `option changes are forwarded to the backend that a transaction holds`() throws {
        let relay = Relay()
        try relay.say(.query, "BEGIN")
        try relay.answer(Server.packets([Server.ok([.inTransaction])]))
        _ = relay.takeSent()
        try relay.say(.setOption) { $0.writeInteger(UInt16(1), endianness: .little) }
        #expect(relay.takeSent() == ByteBuffer(bytes: [3, 0, 0, 0, MySQLCommand.setOption.rawValue, 1, 0]))
        try relay.answer(Server.packets([Server.eof([.inTransaction])]))
        #expect(!relay.client.settings.content.multiStatements && relay.client.isInTransaction)
    }

    @Test func `a reset leaves the default database as it is`() throws {
        let relay = Relay()
        try relay.say(.initDatabase, "other")
        try relay.answer(Server.packets([Server.ok()]))
        try relay.say(.query, "SET @a = 1")
        try relay.answer(Server.packets([Server.ok()]))
        try relay.say(.resetConnection)
        #expect(relay.client.settings == MySQLSettings.none.changed { $0.database = "other" })
    }

    @Test func `the proxy checks for locks that a failed query may have taken`() throws {
        let relay = Relay()
        try relay.say(.query, "SELECT GET_LOCK('a', 1); SELECT * FROM missing")
        var answer = Server.rows([[1, 0x31]], status: [.autocommit, .moreResults])
        answer.writeImmutableBuffer(Server.packets([Server.error(1146)], from: 6))
        try relay.answer(answer)
        _ = relay.takeSent()
        try relay.answer(Server.packets([Server.ok()]))
        let question = relay.takeSentText()
        #expect(question.contains("IS_USED_LOCK('a')"))
        #expect(question.hasSuffix(" LIMIT 10000"), "must override the client's sql_select_limit")
    }

    @Test func `losing a backend fails the query, and is fatal inside a transaction`() throws {
        let relay = Relay()
        try relay.say(.query, "SELECT 1")
        var out = RelayOutput()
        let error = MySQLServerError(code: 2013, state: "08S01", message: "lost")
        #expect(relay.client.backendLost(error, toClient: &out) == .answered)
        #expect(out.take().flatMap { MySQLPacket.header($0, at: 0)?.sequence } == 1)
        let other = Relay()
        try other.say(.query, "BEGIN")
        try other.answer(Server.packets([Server.ok([.inTransaction])]))
        #expect(other.client.backendLost(error, toClient: &out) == .fatal)
    }

    /// The error in `Server.error(2013)`.
    private static let loss = MySQLServerError(code: 2013, state: "HY000", message: "no")

    @Test func `LOAD DATA content is discarded after a backend loss, then answered with an error`() throws {
        let relay = Relay()
        try relay.say(.query, "LOAD DATA LOCAL INFILE 'f' INTO TABLE t")
        try relay.answer(Server.packets([[0xfb, 0x66]]))
        _ = relay.takeSent()
        _ = relay.takeGot()
        var out = RelayOutput()
        #expect(relay.client.backendLost(Self.loss, toClient: &out) == .answered)
        #expect(out.isEmpty)
        relay.client.append(Server.packets([Array("\u{3}DROP TABLE t".utf8), []], from: 2))
        try relay.drive()
        #expect(relay.takeSent().readableBytes == 0)
        #expect(relay.takeGot() == Server.packets([Server.error(2013)], from: 4))
    }

    @Test func `LOAD DATA forwards its file even if the previous load lost its backend`() throws {
        let relay = Relay()
        let file = Server.packets([[0x61], []], from: 2)
        for _ in 1...2 {
            relay.backend = Relay.newBackend()
            try relay.say(.query, "LOAD DATA LOCAL INFILE 'f' INTO TABLE t")
            try relay.answer(Server.packets([[0xfb, 0x66]]))
            _ = relay.takeSent()
            relay.client.append(file)
            try relay.drive()
            #expect(relay.takeSent() == file)
            var out = RelayOutput()
            #expect(relay.client.backendLost(Self.loss, toClient: &out) == .answered)
            #expect(out.take() == Server.packets([Server.error(2013)], from: 4))
        }
    }

    @Test func `a database change lost with its backend does not take effect later`() throws {
        let relay = Relay()
        try relay.say(.initDatabase, "other")
        var out = RelayOutput()
        #expect(relay.client.backendLost(Self.loss, toClient: &out) == .answered)
        relay.backend = Relay.newBackend()
        try relay.say(.query, "DO 1")
        try relay.answer(Server.packets([Server.ok()]))
        #expect(relay.client.settings == MySQLSettings.none)
    }

    @Test func `a local response tells the driver how the session escapes strings`() throws {
        let relay = Relay()
        let status: MySQLStatus = [.autocommit, .noBackslashEscapes]
        try relay.say(.query, "SET sql_mode = 'NO_BACKSLASH_ESCAPES'")
        let track = Server.variable("sql_mode", "NO_BACKSLASH_ESCAPES")
        try relay.answer(Server.packets([Server.ok(status, track: track)]))
        #expect(relay.releases == 1)
        _ = relay.takeGot()
        try relay.say(.ping)
        #expect(relay.takeGot() == Server.packets([Server.ok(status)]))
    }

    @Test func `a character set variable of the previous client is undone by NAMES`() {
        let wanted = MySQLSettings.none.changed { $0.names = "NAMES utf8mb4" }
        let previous = wanted.changed { $0.variables = ["character_set_results": "NULL"] }
        #expect(wanted.steps(from: previous) == [.query("SET NAMES utf8mb4")])
    }

    @Test func `settings are applied and reverted in the right order`() {
        let wanted = MySQLSettings.none.changed {
            $0.database = "app"
            $0.multiStatements = false
            $0.names = "NAMES latin1"
            $0.variables = ["@a": "5", "character_set_results": "NULL", "sql_mode": "''"]
            $0.prepared = ["p": "PREPARE p FROM 'SELECT 1'"]
        }
        #expect(
            wanted.steps(from: .none) == [
                .initDatabase("app"), .multiStatements(false),
                .query("SET NAMES latin1,SESSION `character_set_results`=NULL,SESSION `sql_mode`=''"),
                .query("SET @`a`=5"),
                .query("PREPARE p FROM 'SELECT 1'"),
            ])
        #expect(
            MySQLSettings.none.steps(from: wanted) == [
                .multiStatements(true),
                .query("SET NAMES utf8mb4 COLLATE utf8mb4_general_ci,SESSION `sql_mode`=DEFAULT"),
                .query("SET @`a`=NULL"),
                .query("DEALLOCATE PREPARE `p`"),
            ])
        #expect(wanted.steps(from: wanted).isEmpty)
        #expect(MySQLSettings.none.resetsAny(of: wanted))
        #expect(!wanted.resetsAny(of: .none) && !wanted.resetsAny(of: wanted))
    }

    @Test(arguments: 0...6)
    func `reading from a client pauses only when its buffered command can proceed`(more: Int) throws {
        let client = MySQLClientSession(settings: .none, defaultStatus: .autocommit, registry: .init())
        var wire = ByteBuffer(integer: UInt32(1 << 20), endianness: .little)
        wire.writeInteger(MySQLCommand.query.rawValue)
        wire.writeRepeatingByte(UInt8(ascii: " "), count: MySQLClientSession.heldTextLimit - wire.readableBytes + more)
        client.append(wire)
        var (sent, said) = (RelayOutput(), RelayOutput())
        let need = try client.advanceFront(toBackend: &sent, toClient: &said)
        #expect(need == .backend(last: false) || client.pendingBytes <= MySQLClientSession.readAhead)
    }

    @Test(arguments: [100, 1 << 16, Int.max])
    func `a statement too long to prepare is refused, however it is split`(chunk: Int) throws {
        let relay = Relay()
        var payload = ByteBuffer(integer: MySQLCommand.prepare.rawValue)
        payload.writeRepeatingByte(UInt8(ascii: "x"), count: MySQLClientSession.heldTextLimit)
        var wire = ByteBuffer()
        MySQLPacket.write(payload, sequence: 0, to: &wire)
        while let slice = wire.readSlice(length: min(chunk, wire.readableBytes)), slice.readableBytes > 0 {
            relay.client.append(slice)
            try relay.drive()
        }
        #expect(relay.takeSent().readableBytes == 0)
        let answer = String(buffer: relay.takeGot())
        #expect(answer.contains("limits prepared statements to 262144 bytes"))
        // The rest of the statement is not parsed as a command.
        try relay.say(.ping)
        #expect(relay.takeGot() == Server.packets([Server.ok()]))
        #expect(relay.takeSent().readableBytes == 0)
    }
}
