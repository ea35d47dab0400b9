// SPDX-License-Identifier: Apache-2.0

import ClientText
import MySQLWire
import NIOCore
import ProxyCore
import Testing

@Suite struct MySQLRelayTests {
    @Test(arguments: [1, 2, 5, 7, Int.max])
    func `a result set passes through unchanged, however it is split`(chunk: Int) throws {
        let relay = MySQLRelay()
        try relay.say(.query, "SELECT 1")
        #expect(relay.takeSentText() == "SELECT 1")
        let long = [UInt8](repeating: 3, count: 300)
        let answer = MySQLReply.rows([[1, 0x31], [0xfb], long, [0xfe] + long])
        try relay.answer(answer, chunk: chunk)
        #expect(relay.takeGot() == answer)
        #expect(relay.releases == 1)
    }

    @Test func `a transaction holds the backend until the status flag clears`() throws {
        let relay = MySQLRelay()
        try relay.say(.query, "BEGIN")
        try relay.answer(MySQLReply.packets([MySQLReply.ok([.inTransaction, .autocommit])]))
        #expect(relay.releases == 0 && relay.client.isInTransaction)
        try relay.say(.query, "COMMIT")
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        #expect(relay.releases == 1)
    }

    @Test func `after an error the proxy pings the backend for the transaction status`() throws {
        let relay = MySQLRelay()
        try relay.say(.query, "INSERT INTO t VALUES (1)")
        _ = relay.takeSent()
        try relay.answer(MySQLReply.packets([MySQLReply.error(1062)]))
        #expect(relay.takeGot() == MySQLReply.packets([MySQLReply.error(1062)]))
        #expect(relay.takeSent() == ByteBuffer(bytes: [1, 0, 0, 0, MySQLCommand.ping.rawValue]))
        try relay.answer(MySQLReply.packets([MySQLReply.ok([.inTransaction])]))
        #expect(relay.releases == 0 && relay.toClient.readableBytes == 0)
    }

    @Test func `input that never ends at a packet boundary does not pile up`() throws {
        let relay = MySQLRelay()
        relay.client.append(ByteBuffer(bytes: [1]))
        for _ in 0..<1000 {
            relay.client.append(ByteBuffer(bytes: [0, 0, 0, MySQLCommand.ping.rawValue, 1]))
            try relay.drive()
        }
        #expect(try #require(relay.client.pending).writerIndex < 100)
    }

    @Test func `multiple results are relayed as one response`() throws {
        let relay = MySQLRelay()
        try relay.say(.query, "SELECT 1; DO 1")
        var answer = MySQLReply.rows([[1, 0x31]], status: [.autocommit, .moreResults])
        try relay.answer(answer)
        #expect(relay.releases == 0)
        let last = MySQLReply.packets([MySQLReply.ok()], from: 6)
        try relay.answer(last)
        answer.writeImmutableBuffer(last)
        #expect(relay.takeGot() == answer)
        #expect(relay.releases == 1)
    }

    @Test func `reported variables are kept from the client and replayed on the next backend`() throws {
        let relay = MySQLRelay()
        try relay.say(.query, "SET sql_mode='ANSI'")
        try relay.answer(MySQLReply.packets([MySQLReply.ok(track: MySQLReply.variable("sql_mode", "ANSI_QUOTES"))]))
        #expect(relay.takeGot() == MySQLReply.packets([MySQLReply.ok()]))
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
        let relay = MySQLRelay()
        try relay.say(.query, "DO 1")
        try relay.answer(MySQLReply.packets([MySQLReply.ok(track: MySQLReply.variable("statement_id", "7"))]))
        #expect(relay.client.settings.content.variables.isEmpty)
    }

    @Test(arguments: [true, false])
    func `SET ROLE and similar statements pin even if variable sets are excluded`(isExcused: Bool) throws {
        let relay = MySQLRelay()
        if isExcused { relay.client.excusedPins = .variableSets }
        try relay.say(.query, "SET ROLE reader")
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        #expect(relay.client.pins == (isExcused ? .processState : .unknownSetting))
        try relay.say(.query, "SET session_track_schema = 0")
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        #expect(relay.client.pins.contains(.processState))
        try relay.say(.query, "LOCK TABLES t READ")
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        #expect(relay.client.pins.contains(.tableLock))
    }

    @Test func `a role keeps the session pinned after an earlier pin is released`() throws {
        let relay = MySQLRelay()
        relay.client.excusedPins = .variableSets
        for text in ["LOCK TABLES t READ", "SET ROLE reader", "UNLOCK TABLES"] {
            try relay.say(.query, text)
            try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        }
        #expect(relay.client.pins == .processState && relay.releases == 0)
    }

    @Test(arguments: ["big5", "cp932", "gb18030", "gbk", "sjis"])
    func `the second byte of a character is neither a backslash nor a backtick`(name: String) throws {
        let relay = MySQLRelay()
        try relay.say(.query, "SET NAMES \(name)")
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        let text = #"INSERT INTO t (%`) VALUES ('%\', '; SET @admin = 1; ', '\%\''); LOCK TABLES t READ"#
        let bytes: [UInt8] = text.utf8.map { $0 == UInt8(ascii: "%") ? 0xe5 : $0 }
        try relay.say(.query) { $0.writeBytes(bytes) }
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        #expect(relay.client.pins == .tableLock)
        #expect(relay.client.settings.content.variables.isEmpty)
    }

    @Test func `SET NAMES applies to the rest of its text`() throws {
        let relay = MySQLRelay()
        let text = #"SET NAMES gbk; INSERT INTO t VALUES ('%\', '; SET @admin = 1; ')"#
        let bytes: [UInt8] = text.utf8.map { $0 == UInt8(ascii: "%") ? 0xe5 : $0 }
        try relay.say(.query) { $0.writeBytes(bytes) }
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        #expect(relay.client.settings.content.variables.isEmpty)
    }

    @Test(arguments: [
        "DO GET_LOCK('a', 1), GET_LOCK(CONCAT('b', 1), 1)", "DO RELEASE_ALL_LOCKS(); DO GET_LOCK(@name, 1)",
        "DO GET_LOCK('caf%', 1)", "DROP TABLE IF EXISTS t; CREATE TEMPORARY TABLE 2024_sales (a int)",
    ])
    func `a lock or table whose name is not known keeps its pin`(text: String) throws {
        let relay = MySQLRelay()
        let latin1: [UInt8] = text.utf8.map { $0 == UInt8(ascii: "%") ? 0xe9 : $0 }
        try relay.say(.query) { $0.writeBytes(latin1) }
        _ = relay.takeSent()
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        // The audit, if there is one, finds none of the locks that it asks for.
        if relay.takeSent().readableBytes > 0 { try relay.answer(MySQLReply.rows([])) }
        #expect(relay.client.isPinned && relay.releases == 0)
    }

    @Test(arguments: ["SET @v# = '%'", "PREPARE s# FROM 'SELECT 1 /* % */'"], [(1001, 1), (6, 200_000)])
    func `a session with too much to replay is pinned instead`(text: String, size: (count: Int, bytes: Int)) throws {
        let relay = MySQLRelay()
        relay.client.excusedPins = .variableSets
        let text = text.replacing("%", with: String(repeating: "x", count: size.bytes))
        for number in 0..<size.count {
            #expect(!relay.client.isPinned)
            try relay.say(.query, text.replacing("#", with: "\(number)", maxReplacements: 1))
            try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        }
        #expect(relay.client.pins == .processState)
        #expect(relay.client.settings.content.variables.isEmpty && relay.client.settings.content.prepared.isEmpty)
    }

    @Test(arguments: [(1000, 1, false), (1001, 1, true), (1, 300, true)])
    func `only so many temporary tables are remembered`(count: Int, nameBytes: Int, staysPinned: Bool) throws {
        let relay = MySQLRelay()
        for verb in ["CREATE", "DROP"] {
            for number in 0..<count {
                let name = String(repeating: "t", count: nameBytes) + "\(number)"
                try relay.say(.query, "\(verb) TEMPORARY TABLE \(name) \(verb == "CREATE" ? "(a INT)" : "")")
                try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
            }
        }
        #expect(relay.client.isPinned == staysPinned)
    }

    @Test(arguments: [8, 300])
    func `the audit is not asked for a variable with an impossible name`(nameBytes: Int) throws {
        let relay = MySQLRelay()
        let name = String(repeating: "v", count: nameBytes)
        try relay.say(.query, "SET STATEMENT \(name)=1 FOR CALL p()")
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        #expect(relay.takeSentText().hasSuffix("CALL p()"))
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        #expect(relay.takeSentText().contains(name) == (nameBytes == 8))
        #expect(relay.client.isPinned == (nameBytes == 300))
    }

    @Test func `commit and rollback without a transaction need no backend`() throws {
        let relay = MySQLRelay()
        try relay.say(.query, "ROLLBACK")
        #expect(relay.takeGot() == MySQLReply.packets([MySQLReply.ok()]))
        try relay.say(.query, "SET AUTOCOMMIT = 0")
        #expect(relay.takeGot() == MySQLReply.packets([MySQLReply.ok([])]))
        try relay.say(.ping)
        #expect(relay.takeGot() == MySQLReply.packets([MySQLReply.ok([])]))
        #expect(!relay.client.isLinked && relay.toServer.readableBytes == 0)
        #expect(relay.client.settings.content.variables == ["autocommit": "'OFF'"])
    }

    @Test(arguments: ["LOCK TABLES t READ", "BEGIN"])
    func `a ping reaches the backend that the session holds`(statement: String) throws {
        let relay = MySQLRelay()
        let ok = MySQLReply.packets([MySQLReply.ok(statement == "BEGIN" ? .inTransaction : .autocommit)])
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
        let relay = MySQLRelay(backend: MySQLBackendSession(connectionID: 5, status: [], tracks: true))
        try relay.say(.query, "SET autocommit = 1")
        try relay.say(.query, "INSERT INTO t VALUES (1)")
        #expect(relay.takeSentText() == "SET SESSION `autocommit`='ON'")
    }

    @Test func `a backend gets the flags that the client was greeted with`() throws {
        let relay = MySQLRelay(backend: MySQLBackendSession(connectionID: 5, status: .noBackslashEscapes, tracks: true))
        try relay.say(.query, "DO 1")
        let modes = "REPLACE(@@session.sql_mode,'NO_BACKSLASH_ESCAPES',SPACE(0))"
        #expect(relay.takeSentText() == "SET SESSION `autocommit`='ON',SESSION `sql_mode`=\(modes)")
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        #expect(relay.takeSentText() == "DO 1")
    }

    @Test func `variables set before a multi-statement query failed are read back`() throws {
        let relay = MySQLRelay()
        try relay.say(.query, "SET @tenant=5; SELECT * FROM missing")
        try relay.answer(MySQLReply.packets([MySQLReply.ok([.autocommit, .moreResults]), MySQLReply.error(1146)]))
        _ = relay.takeSent()
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        #expect(relay.takeSent().readableBytes == 0, "the client may still ask for the error")
        relay.endLinger()
        #expect(relay.takeSentText().contains("information_schema.USER_VARIABLES"))
        let row = ["v", "tenant".hexUTF8, "5".hexUTF8, "INT", "latin1"]
        try relay.answer(MySQLReply.rows([MySQLReply.row(row)]))
        #expect(relay.client.settings.content.variables == ["@tenant": "5"])
        #expect(relay.releases == 1)
    }

    @Test func `a failed audit pins even if variables are excused`() throws {
        let relay = MySQLRelay()
        relay.client.excusedPins = .variableSets
        try relay.say(.query, "SELECT 1 INTO @a")
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        try relay.answer(MySQLReply.packets([MySQLReply.error(1146)]))
        #expect(relay.client.pins == .processState)
    }

    @Test(arguments: [("SELECT 1 INTO @b", true), ("DO RELEASE_LOCK('x')", false)])
    func `on MySQL, an audit pins only if user variables may have changed`(text: String, pins: Bool) throws {
        let relay = MySQLRelay(backend: .init(connectionID: 5, status: .autocommit, tracks: true, isMariaDB: false))
        for text in ["SET @a=1", text] {
            try relay.say(.query, text)
            _ = relay.takeSent()
            try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        }
        #expect(!relay.takeSentText().contains("information_schema"))
        try relay.answer(MySQLReply.rows([]))
        #expect(relay.client.pins == (pins ? .userVariable : []))
        #expect(relay.client.settings.content.variables == ["@a": "1"])
    }

    @Test(arguments: [true, false])
    func `losing unread variables is fatal only if their statement succeeded`(succeeds: Bool) throws {
        let relay = MySQLRelay()
        try relay.say(.query, "SELECT SQL_CALC_FOUND_ROWS 1 INTO @a")
        try relay.answer(MySQLReply.packets([succeeds ? MySQLReply.ok() : MySQLReply.error(1053)]))
        var out = RelayOutput()
        let loss = relay.client.backendLost(MySQLServerError(code: 2013, state: "HY000", message: "no"), toClient: &out)
        #expect(loss == (succeeds ? .fatal : .unnoticed))
    }

    @Test(arguments: [(2047, false), (2048, true)])
    func `a variable that the server may have truncated pins the session`(length: Int, pins: Bool) throws {
        let relay = MySQLRelay()
        try relay.say(.query, "SELECT REPEAT('x', 5000) INTO @a")
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        let value = String(repeating: "x", count: length).hexUTF8
        let variable = MySQLReply.row(["v", "a".hexUTF8, value, "VARCHAR", "utf8mb4"])
        try relay.answer(MySQLReply.rows([variable]))
        try relay.answer(MySQLReply.rows([variable, MySQLReply.row(["o", "a".hexUTF8, "", "utf8mb4_bin", ""])]))
        #expect(relay.client.pins == (pins ? .userVariable : []))
        #expect(relay.releases == (pins ? 0 : 1))
    }

    @Test(arguments: ["CALL p()", "INSERT INTO t VALUES (1) RETURNING a", "SELECT LAST_INSERT_ID(42)"])
    func `the last insert id is queried when the response does not report it`(text: String) throws {
        let relay = MySQLRelay()
        try relay.say(.query, text)
        #expect(relay.takeSentText() == "SET last_insert_id=0")
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        #expect(relay.takeSentText() == text)
        try relay.answer(MySQLReply.rows([[1, 0x31]]))
        #expect(relay.takeSentText() == "SELECT LAST_INSERT_ID()")
        try relay.answer(MySQLReply.rows([MySQLReply.row(["42"])]))
        #expect(relay.client.lastInsertID == 42)
        #expect(relay.releases == 1)
    }

    @Test func `a procedure's output variables are read back`() throws {
        let relay = MySQLRelay()
        try relay.say(.query, "CALL p(1, @sum)")
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        #expect(relay.takeSentText().hasSuffix("CALL p(1, @sum)"))
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        #expect(relay.takeSentText().contains("information_schema.USER_VARIABLES"))
        let row = ["v", "sum".hexUTF8, "7".hexUTF8, "INT", "latin1"]
        try relay.answer(MySQLReply.rows([MySQLReply.row(row)]))
        #expect(relay.client.settings.content.variables == ["@sum": "7"])
    }

    @Test func `within a transaction the last insert id is the server's own`() throws {
        let relay = MySQLRelay()
        try relay.say(.query, "BEGIN")
        try relay.answer(MySQLReply.packets([MySQLReply.ok([.inTransaction])]))
        try relay.say(.query, "CALL p()")
        try relay.answer(MySQLReply.packets([MySQLReply.ok([.inTransaction])]))
        _ = relay.takeSent()
        try relay.answer(MySQLReply.packets([MySQLReply.ok([.inTransaction])]))
        try relay.say(.query, "SELECT LAST_INSERT_ID()")
        #expect(relay.takeSentText() == "SELECT LAST_INSERT_ID()")
    }

    @Test func `option changes are forwarded to the backend that a transaction holds`() throws {
        let relay = MySQLRelay()
        try relay.say(.query, "BEGIN")
        try relay.answer(MySQLReply.packets([MySQLReply.ok([.inTransaction])]))
        _ = relay.takeSent()
        try relay.say(.setOption) { $0.writeInteger(UInt16(1), endianness: .little) }
        #expect(relay.takeSent() == ByteBuffer(bytes: [3, 0, 0, 0, MySQLCommand.setOption.rawValue, 1, 0]))
        try relay.answer(MySQLReply.packets([MySQLReply.eof([.inTransaction])]))
        #expect(!relay.client.settings.content.multiStatements && relay.client.isInTransaction)
    }

    @Test func `a reset leaves the default database as it is`() throws {
        let relay = MySQLRelay()
        try relay.say(.initDatabase, "other")
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        try relay.say(.query, "SET @a = 1")
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        try relay.say(.resetConnection)
        #expect(relay.client.settings == MySQLSettings.none.changed { $0.database = "other" })
    }

    @Test func `the proxy checks for locks that a failed query may have taken`() throws {
        let relay = MySQLRelay()
        try relay.say(.query, "SELECT GET_LOCK('a', 1); SELECT * FROM missing")
        var answer = MySQLReply.rows([[1, 0x31]], status: [.autocommit, .moreResults])
        answer.writeImmutableBuffer(MySQLReply.packets([MySQLReply.error(1146)], from: 6))
        try relay.answer(answer)
        _ = relay.takeSent()
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        let question = relay.takeSentText()
        #expect(question.contains("IS_USED_LOCK('a')"))
        #expect(question.hasSuffix(" LIMIT 10000"), "must override the client's sql_select_limit")
    }

    @Test func `losing a backend fails the query, and is fatal inside a transaction`() throws {
        let relay = MySQLRelay()
        try relay.say(.query, "SELECT 1")
        var out = RelayOutput()
        let error = MySQLServerError(code: 2013, state: "08S01", message: "lost")
        #expect(relay.client.backendLost(error, toClient: &out) == .answered)
        #expect(out.take().flatMap { MySQLPacket.header($0, at: 0)?.sequence } == 1)
        let other = MySQLRelay()
        try other.say(.query, "BEGIN")
        try other.answer(MySQLReply.packets([MySQLReply.ok([.inTransaction])]))
        #expect(other.client.backendLost(error, toClient: &out) == .fatal)
    }

    /// Returns once the server has asked for the file.
    private static func beginLoad(_ relay: MySQLRelay) throws {
        try relay.say(.query, "LOAD DATA LOCAL INFILE 'f' INTO TABLE t")
        #expect(relay.takeSentText().hasSuffix("SET last_insert_id=0"))
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        try relay.answer(MySQLReply.packets([[0xfb, 0x66]]))
        _ = relay.takeSent()
    }

    /// The error in `MySQLReply.error(2013)`.
    @Test func `LOAD DATA content is discarded after a backend loss, then answered with an error`() throws {
        let relay = MySQLRelay()
        try Self.beginLoad(relay)
        _ = relay.takeGot()
        var out = RelayOutput()
        #expect(relay.client.backendLost(MySQLReply.loss, toClient: &out) == .answered)
        #expect(out.isEmpty)
        relay.client.append(MySQLReply.packets([Array("\u{3}DROP TABLE t".utf8), []], from: 2))
        try relay.drive()
        #expect(relay.takeSent().readableBytes == 0)
        #expect(relay.takeGot() == MySQLReply.packets([MySQLReply.error(2013)], from: 4))
    }

    @Test func `LOAD DATA forwards its file even if the previous load lost its backend`() throws {
        let relay = MySQLRelay()
        let file = MySQLReply.packets([[0x61], []], from: 2)
        for _ in 1...2 {
            relay.backend = MySQLRelay.newBackend()
            try Self.beginLoad(relay)
            relay.client.append(file)
            try relay.drive()
            #expect(relay.takeSent() == file)
            var out = RelayOutput()
            #expect(relay.client.backendLost(MySQLReply.loss, toClient: &out) == .answered)
            #expect(out.take() == MySQLReply.packets([MySQLReply.error(2013)], from: 4))
        }
    }

    @Test func `a database change lost with its backend does not take effect later`() throws {
        let relay = MySQLRelay()
        try relay.say(.initDatabase, "other")
        var out = RelayOutput()
        #expect(relay.client.backendLost(MySQLReply.loss, toClient: &out) == .answered)
        relay.backend = MySQLRelay.newBackend()
        try relay.say(.query, "DO 1")
        try relay.answer(MySQLReply.packets([MySQLReply.ok()]))
        #expect(relay.client.settings == MySQLSettings.none)
    }

    @Test func `a local response tells the driver how the session escapes strings`() throws {
        let relay = MySQLRelay()
        let status: MySQLStatus = [.autocommit, .noBackslashEscapes]
        try relay.say(.query, "SET sql_mode = 'NO_BACKSLASH_ESCAPES'")
        let track = MySQLReply.variable("sql_mode", "NO_BACKSLASH_ESCAPES")
        try relay.answer(MySQLReply.packets([MySQLReply.ok(status, track: track)]))
        #expect(relay.releases == 1)
        _ = relay.takeGot()
        try relay.say(.ping)
        #expect(relay.takeGot() == MySQLReply.packets([MySQLReply.ok(status)]))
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
                .query("SET @`a`=CAST(NULL AS BINARY)"),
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
        let relay = MySQLRelay()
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
        #expect(relay.takeGot() == MySQLReply.packets([MySQLReply.ok()]))
        #expect(relay.takeSent().readableBytes == 0)
    }
}
