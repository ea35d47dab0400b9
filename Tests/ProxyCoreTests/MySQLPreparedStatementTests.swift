// SPDX-License-Identifier: Apache-2.0

import ClientText
import MySQLWire
import NIOCore
import ProxyCore
import Testing

@Suite struct MySQLPreparedStatementTests {
    @Test(arguments: [1, Int.max])
    func `the OK after MySQL's OUT parameters is announced`(chunk: Int) throws {
        let relay = MySQLRelay()
        try relay.say(.prepare, "CALL p()")
        try relay.answer(MySQLReply.packets([MySQLReply.prepared(1)]))
        try relay.say(.execute) { $0.writeBytes([1, 0, 0, 0, 0, 1, 0, 0, 0]) }
        // For the proxy's own statement, which precedes a CALL.
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        _ = relay.takeGot()
        let more = MySQLReply.eof([.autocommit, .moreResults, .outParameters])
        let start: [[UInt8]] = [[1], Array("def".utf8), more, [0, 0, 9]]
        try relay.answer(MySQLReply.packets(start + [MySQLReply.eof(), MySQLReply.ok()]), chunk: chunk)
        #expect(relay.takeGot() == MySQLReply.packets(start + [more, MySQLReply.ok()]))
    }

    @Test func `a padded SET NAMES is not kept with every statement`() throws {
        let relay = MySQLRelay()
        try relay.say(.query, "SET NAMES utf8mb4 /*!99999 \(String(repeating: "a", count: 100_000)) */")
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        #expect(relay.client.isPinned && relay.client.settings.parsingKey.utf8.count < 1000)
    }

    @Test func `half a command does not keep a MySQL backend that is wanted elsewhere`() throws {
        let relay = MySQLRelay(backend: .init(connectionID: 5, status: .autocommit, tracks: true, isMariaDB: false))
        try relay.say(.query, "SELECT a FROM t")
        relay.client.append(ByteBuffer(bytes: [9]))
        // Without autocommit, and so with a lock on the table that only a COMMIT releases.
        try relay.answer(MySQLReply.rows([], status: []))
        _ = relay.takeSent()
        relay.endLinger()
        #expect(relay.takeSentText().hasPrefix("COMMIT"))
    }

    @Test func `cached responses wait for the client to read`() throws {
        let relay = MySQLRelay()
        try relay.say(.prepare, "SELECT *")
        let column = [UInt8](repeating: 3, count: 8000)
        try relay.answer(MySQLReply.packets([[0, 9, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0], column, MySQLReply.eof()]))
        let command = MySQLReply.packets([[MySQLCommand.prepare.rawValue] + Array("SELECT *".utf8)], from: 0)
        for _ in 0..<100 { relay.client.append(command) }
        try relay.drive()
        #expect(relay.needs.last == .drain && relay.takeGot().readableBytes < 100_000)
    }

    @Test func `an error in place of the end of a cursor's columns is relayed`() throws {
        let relay = MySQLRelay()
        try relay.say(.prepare, "SELECT 1")
        try relay.answer(MySQLReply.packets([MySQLReply.prepared(1)]))
        try relay.say(.execute) { $0.writeBytes([1, 0, 0, 0, 1, 1, 0, 0, 0]) }
        _ = relay.takeGot()
        let answer = MySQLReply.packets([[1], Array("def".utf8), MySQLReply.error(1242)])
        try relay.answer(answer)
        #expect(relay.takeGot() == answer)
    }

    /// - Parameter type: of the second execution's parameter. The first has 8, a number.
    @Test(arguments: [
        (false, "SELECT ?", 254, true), (false, "SELECT ?", 8, false), (false, "SELECT ?, @x", 8, true),
        (true, "SELECT ?, @x", 254, false), (false, #"SELECT ?, '\', @x"#, 8, true),
    ])
    func `MySQL prepares a statement again rather than reuse its types`(
        isMariaDB: Bool, text: String, type: UInt8, isPreparedAgain: Bool
    ) throws {
        let backend = MySQLBackendSession(connectionID: 5, status: .autocommit, tracks: true, isMariaDB: isMariaDB)
        let relay = MySQLRelay(backend: backend)
        try relay.say(.prepare, text)
        try relay.answer(
            MySQLReply.packets([[0, 9, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0], Array("def".utf8), MySQLReply.eof()]))
        func execute(_ type: UInt8) throws -> UInt8? {
            _ = relay.takeSent()
            try relay.say(.execute) { $0.writeBytes([1, 0, 0, 0, 0, 1, 0, 0, 0, 1, 1, type, 0]) }
            return relay.takeSent().getInteger(at: MySQLPacket.headerLength)
        }
        #expect(try execute(8) == MySQLCommand.execute.rawValue)
        try relay.answer(MySQLReply.rows([[0, 0, 9]]))
        #expect(try execute(type) == (isPreparedAgain ? MySQLCommand.closeStatement : .execute).rawValue)
    }

    @Test func `the settings of statements count toward the pool's limit`() throws {
        let registry = MySQLStatementRegistry()
        let settings = MySQLSettings.none.changed {
            $0.variables["lc_messages"] = String(repeating: "x", count: 4 << 20)
        }
        for number in 0..<20 {
            let relay = MySQLRelay(settings: settings, registry: registry)
            try relay.say(.prepare, "SELECT \(number)")
            // For the proxy's own SET.
            try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
            try relay.answer(MySQLReply.packets([MySQLReply.prepared(1)]))
        }
        // Sixteen fill the table, which is then cleared.
        #expect(registry.count == 4)
    }

    @Test func `a server is asked again for a response from an earlier second`() throws {
        var now: Int64 = 5
        let registry = MySQLStatementRegistry { now }
        func asksServer() throws -> Bool {
            let relay = MySQLRelay(registry: registry)
            try relay.say(.prepare, "SELECT * FROM t")
            guard relay.toServer.readableBytes > 0 else { return false }
            try relay.answer(MySQLReply.packets([MySQLReply.prepared(1)]))
            return true
        }
        #expect(try [asksServer(), asksServer()] == [true, false])
        now += 1
        #expect(try [asksServer(), asksServer()] == [true, false])
    }

    @Test func `a prepared statement is prepared again where it is missing, with its types`() throws {
        let registry = MySQLStatementRegistry()
        let first = MySQLRelay(registry: registry)
        try first.say(.prepare, "SELECT ?")
        // Number 77, one column, one parameter.
        let description: [[UInt8]] = [
            [0, 77, 0, 0, 0, 1, 0, 1, 0, 0, 0, 0], Array("def".utf8), MySQLReply.eof(), Array("def".utf8),
            MySQLReply.eof(),
        ]
        try first.answer(MySQLReply.packets(description))
        var got = first.takeGot()
        #expect(got.getInteger(at: got.readerIndex + 5, endianness: .little, as: UInt32.self) == 1)
        got.setInteger(UInt32(77), at: got.readerIndex + 5, endianness: .little)
        #expect(got == MySQLReply.packets(description))
        let typed: [UInt8] = [1, 0, 0, 0, 0, 1, 0, 0, 0, 0, 1, 8, 0, 9, 0, 0, 0, 0, 0, 0, 0]
        try first.say(.execute) { $0.writeBytes(typed) }
        try first.answer(MySQLReply.rows([[0, 0, 9]]))
        first.takeSent().withUnsafeReadableBytes { #expect($0.last == 0) }

        let second = MySQLRelay(registry: registry)
        try second.say(.prepare, "SELECT ?")
        #expect(second.toServer.readableBytes == 0, "the response is cached")
        try second.say(.execute) { $0.writeBytes(typed) }
        #expect(second.takeSentText() == "SELECT ?")
        try second.answer(
            MySQLReply.packets([[0, 9, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0], Array("def".utf8), MySQLReply.eof()]))
        var sent = second.takeSent()
        #expect(sent.readBytes(length: 9) == [22, 0, 0, 0, 0x17, 9, 0, 0, 0])
        try second.answer(MySQLReply.rows([[0, 0, 9]]))
        #expect(second.releases == 1)

        // A client sends the types only once, so the proxy adds them for a backend that has never seen them.
        second.backend = MySQLRelay.newBackend()
        try second.say(.execute) { $0.writeBytes(typed[..<10] + [0] + typed[13...]) }
        #expect(second.takeSentText() == "SELECT ?")
        try second.answer(
            MySQLReply.packets([[0, 9, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0], Array("def".utf8), MySQLReply.eof()]))
        #expect(second.takeSent().readableBytesView.dropFirst(9).elementsEqual(typed[4...]))
    }

    @Test(arguments: [MySQLCommand.execute, .prepare, .query])
    func `the proxy's error follows the last packet of a long command`(command: MySQLCommand) throws {
        let relay = MySQLRelay()
        var first = ByteBuffer(bytes: [0xff, 0xff, 0xff, 0, command.rawValue])
        first.writeRepeatingByte(0x20, count: MySQLPacket.largestPayload - 1)
        relay.client.append(first)
        try relay.drive()
        // The statement to execute is unknown, the one to prepare is too long, and the query loses its server.
        if command == .query {
            // For the proxy's own statement, which precedes a long text.
            try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
            var out = RelayOutput()
            let error = MySQLServerError(code: 2013, state: "HY000", message: "lost")
            #expect(relay.client.backendLost(error, toClient: &out) == .answered)
            #expect(out.take() == nil)
        }
        #expect(relay.takeGot().readableBytes == 0)
        relay.client.append(ByteBuffer(bytes: [1, 0, 0, 1, 0x20]))
        try relay.drive()
        #expect(relay.takeGot().getBytes(at: 3, length: 2) == [2, 0xff])
    }

    @Test func `statements of clients from different pools stay separate on one backend`() throws {
        let first = MySQLRelay()
        try first.say(.prepare, "SELECT 1")
        try first.answer(MySQLReply.packets([MySQLReply.prepared(7)]))
        _ = first.takeSent()
        let second = MySQLRelay(backend: first.backend)
        try second.say(.prepare, "SELECT 2")
        #expect(second.takeSentText() == "SELECT 2")
        try second.answer(MySQLReply.packets([MySQLReply.prepared(8)]))
        try first.say(.execute) { $0.writeBytes([1, 0, 0, 0, 0, 1, 0, 0, 0]) }
        var sent = first.takeSent()
        #expect(sent.readBytes(length: 9) == [10, 0, 0, 0, MySQLCommand.execute.rawValue, 7, 0, 0, 0])
    }

    /// A client using database `two` with a statement prepared in `one`. Its next backend has not prepared the
    /// statement.
    private func relayBetweenDatabases() throws -> MySQLRelay {
        let relay = MySQLRelay()
        try relay.say(.initDatabase, "one")
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        try relay.say(.prepare, "SELECT 1")
        try relay.answer(MySQLReply.packets([MySQLReply.prepared(7)]))
        try relay.say(.initDatabase, "two")
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        _ = relay.takeSent()
        relay.backend = MySQLRelay.newBackend()
        return relay
    }

    @Test func `a statement stays in the database it was prepared in`() throws {
        let relay = try relayBetweenDatabases()
        // The backend selects the client's database, switches to the statement's, then switches back.
        try relay.say(.execute) { $0.writeBytes([1, 0, 0, 0, 0, 1, 0, 0, 0]) }
        #expect(relay.takeSentText() == "two")
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        #expect(relay.takeSentText() == "one")
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        let sent = relay.takeSentText()
        #expect(sent.hasPrefix("SELECT 1") && sent.hasSuffix("two"))
        try relay.answer(MySQLReply.packets([MySQLReply.prepared(8)]))
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        var execution = relay.takeSent()
        #expect(execution.readBytes(length: 9) == [10, 0, 0, 0, MySQLCommand.execute.rawValue, 8, 0, 0, 0])
    }

    @Test func `a transaction ends if the backend cannot switch back to the client's database`() throws {
        let relay = try relayBetweenDatabases()
        let begun = MySQLReply.packets([MySQLReply.ok([.autocommit, .inTransaction])])
        try relay.say(.query, "BEGIN")
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        try relay.answer(begun)
        try relay.say(.execute) { $0.writeBytes([1, 0, 0, 0, 0, 1, 0, 0, 0]) }
        try relay.answer(begun)
        try relay.answer(MySQLReply.packets([MySQLReply.prepared(8)]))
        _ = relay.takeSent()
        _ = relay.takeGot()
        try relay.answer(MySQLReply.packets([MySQLReply.error(1049)]))
        #expect(relay.takeGot() == MySQLReply.packets([MySQLReply.error(1049)]))
        #expect(relay.takeSentText() == "two")
        try relay.say(.query, "INSERT INTO t VALUES (1)")
        try relay.answer(MySQLReply.packets([MySQLReply.error(1049)]))
        #expect(relay.takeSent().readableBytes == 0)
        var out = RelayOutput()
        #expect(relay.client.backendLost(MySQLReply.loss, toClient: &out) == .fatal)
    }

    /// A pinned client, whose statements are all prepared on the server. This one has id 7.
    private func pinnedRelay(preparing text: String) throws -> MySQLRelay {
        let relay = MySQLRelay()
        try relay.say(.query, "LOCK TABLES t READ")
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        try relay.say(.prepare, text)
        try relay.answer(MySQLReply.packets([MySQLReply.prepared(7)]))
        _ = relay.takeSent()
        return relay
    }

    @Test func `prepared statements per client are limited, and failed ones do not count`() throws {
        let relay = MySQLRelay()
        try relay.say(.prepare, "SELECT 1")
        try relay.answer(MySQLReply.packets([MySQLReply.prepared(7)]))
        try relay.say(.prepare, "nonsense")
        try relay.answer(MySQLReply.packets([MySQLReply.error(1064)]))
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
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
        try relay.answer(MySQLReply.packets([[1], Array("def".utf8), MySQLReply.eof([.autocommit, .cursorExists])]))
        _ = relay.takeSent()
        try relay.say(.prepare, "SELECT 1")
        #expect(relay.takeSentText() == "SELECT 1")
        try relay.answer(MySQLReply.packets([MySQLReply.prepared(8)]))
        try relay.say(.fetch) { $0.writeBytes([1, 0, 0, 0, 5, 0, 0, 0]) }
        var sent = relay.takeSent()
        #expect(sent.readBytes(length: 9) == [9, 0, 0, 0, MySQLCommand.fetch.rawValue, 7, 0, 0, 0])
    }

    @Test func `a statement with an open cursor is not closed to make room`() throws {
        let relay = try pinnedRelay(preparing: "SELECT 1")
        try relay.say(.execute) { $0.writeBytes([1, 0, 0, 0, 1, 1, 0, 0, 0]) }
        try relay.answer(MySQLReply.packets([[1], Array("def".utf8), MySQLReply.eof([.autocommit, .cursorExists])]))
        for number in 0..<MySQLBackendSession.preparedLimit {
            try relay.say(.prepare, "SELECT 1 + \(number)")
            try relay.answer(MySQLReply.packets([MySQLReply.prepared(8)]))
        }
        _ = relay.takeSent()
        try relay.say(.fetch) { $0.writeBytes([1, 0, 0, 0, 5, 0, 0, 0]) }
        var sent = relay.takeSent()
        #expect(sent.readBytes(length: 9) == [9, 0, 0, 0, MySQLCommand.fetch.rawValue, 7, 0, 0, 0])
    }

    @Test func `two statements with the same SQL have separate cursors`() throws {
        let relay = MySQLRelay()
        try relay.say(.prepare, "SELECT 1")
        try relay.answer(MySQLReply.packets([MySQLReply.prepared(7)]))
        _ = relay.takeSent()
        try relay.say(.prepare, "SELECT 1")
        #expect(relay.takeSent().readableBytes == 0, "the response is cached")
        try relay.say(.execute) { $0.writeBytes([1, 0, 0, 0, 1, 1, 0, 0, 0]) }
        try relay.answer(MySQLReply.packets([[1], Array("def".utf8), MySQLReply.eof([.autocommit, .cursorExists])]))
        _ = relay.takeSent()
        // The first statement's cursor is open. Resetting the second leaves it alone, and executing the second uses a
        // new id.
        try relay.say(.resetStatement) { $0.writeBytes([2, 0, 0, 0]) }
        #expect(relay.takeSent().readableBytes == 0)
        try relay.say(.execute) { $0.writeBytes([2, 0, 0, 0, 1, 1, 0, 0, 0]) }
        #expect(relay.takeSentText() == "SELECT 1")
        try relay.answer(MySQLReply.packets([MySQLReply.prepared(8)]))
        var sent = relay.takeSent()
        #expect(sent.readBytes(length: 9) == [10, 0, 0, 0, MySQLCommand.execute.rawValue, 8, 0, 0, 0])
    }

    @Test func `the backend is kept until the last cursor is read`() throws {
        let relay = MySQLRelay()
        for number: UInt8 in [1, 2] {
            try relay.say(.prepare, "SELECT \(number)")
            try relay.answer(MySQLReply.packets([MySQLReply.prepared(number)]))
        }
        #expect(relay.releases == 2)
        for number: UInt8 in [1, 2] {
            try relay.say(.execute) { $0.writeBytes([number, 0, 0, 0, 1, 1, 0, 0, 0]) }
            try relay.answer(
                MySQLReply.packets([[1], Array("def".utf8), MySQLReply.eof([.autocommit, .cursorExists])]))
        }
        for (number, releases) in [(UInt8(2), 2), (1, 3)] {
            try relay.say(.fetch) { $0.writeBytes([number, 0, 0, 0, 5, 0, 0, 0]) }
            try relay.answer(MySQLReply.packets([[0, 0, 9], MySQLReply.eof([.autocommit, .lastRowSent])]))
            #expect(relay.releases == releases)
        }
    }

    @Test func `variables set while a cursor was open are read back when it is closed`() throws {
        let relay = MySQLRelay()
        try relay.say(.prepare, "SELECT 1")
        try relay.answer(MySQLReply.packets([MySQLReply.prepared(1)]))
        try relay.say(.execute) { $0.writeBytes([1, 0, 0, 0, 1, 1, 0, 0, 0]) }
        try relay.answer(MySQLReply.packets([[1], Array("def".utf8), MySQLReply.eof([.autocommit, .cursorExists])]))
        try relay.say(.query, "SET @a = 2 + 3")
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        try relay.say(.closeStatement) { $0.writeBytes([1, 0, 0, 0]) }
        #expect(!relay.client.isIdlyLinked)
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        let row = ["v", "a".hexUTF8, "5".hexUTF8, "INT", "latin1"]
        try relay.answer(MySQLReply.rows([MySQLReply.row(row)]))
        #expect(relay.client.settings.content.variables == ["@a": "5"])
        #expect(!relay.client.isLinked)
    }

    @Test func `long data is gone when its statement fails`() throws {
        let relay = MySQLRelay()
        try relay.say(.prepare, "SELECT 1")
        try relay.answer(MySQLReply.packets([MySQLReply.prepared(7)]))
        try relay.say(.sendLongData) { $0.writeBytes([1, 0, 0, 0, 0, 0, 0x61]) }
        #expect(relay.releases == 1 && relay.client.isLinked)
        try relay.say(.execute) { $0.writeBytes([1, 0, 0, 0, 0, 1, 0, 0, 0]) }
        try relay.answer(MySQLReply.packets([MySQLReply.error(1062)]))
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        #expect(relay.releases == 2)
    }

    @Test func `long data that no backend accepts makes the next execution fail`() throws {
        let relay = MySQLRelay()
        try relay.say(.prepare, "SELECT 1")
        try relay.answer(MySQLReply.packets([MySQLReply.prepared(7)]))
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
        #expect(relay.takeGot() == MySQLReply.packets([MySQLReply.error(9501)]))
        try relay.say(.execute) { $0.writeBytes(execution) }
        #expect(relay.takeSent().readableBytes > 0)
    }
}
