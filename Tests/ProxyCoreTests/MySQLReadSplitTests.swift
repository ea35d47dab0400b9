// SPDX-License-Identifier: Apache-2.0

import MySQLWire
import NIOCore
import ProxyCore
import Testing

/// As `ReadSplitTests`, for MySQL's protocol and MariaDB's GTIDs.
@Suite struct MySQLReadSplitTests {
    private let registry = MySQLStatementRegistry()

    private func session(_ text: String, settings: MySQLSettings = .none) -> MySQLClientSession {
        let session = MySQLClientSession(settings: settings, defaultStatus: .autocommit, registry: registry)
        session.splitsReads = true
        session.append(query(text))
        return session
    }

    private func query(_ text: String) -> ByteBuffer {
        var payload = ByteBuffer(integer: MySQLCommand.query.rawValue)
        payload.writeString(text)
        return wire([payload], from: 0)
    }

    private func wire(_ payloads: [ByteBuffer], from first: UInt8 = 1) -> ByteBuffer {
        var bytes = ByteBuffer()
        var sequence = first
        for payload in payloads { sequence = MySQLPacket.write(payload, sequence: sequence, to: &bytes) }
        return bytes
    }

    private func backend() -> MySQLBackendSession {
        MySQLBackendSession(connectionID: 5, status: .autocommit, tracks: true)
    }

    /// An OK packet that reports the position after the write.
    private func written(_ position: String) -> ByteBuffer {
        var payload = ByteBuffer()
        MySQLOK(status: [.autocommit, .sessionStateChanged]).write(to: &payload)
        var pair = ByteBuffer()
        pair.writeLengthEncodedString("last_gtid")
        pair.writeLengthEncodedString(position)
        payload.writeLengthEncodedString("")
        payload.writeLengthEncoded(UInt64(pair.readableBytes + 2))
        payload.writeInteger(UInt8(0))
        payload.writeLengthEncoded(UInt64(pair.readableBytes))
        payload.writeImmutableBuffer(pair)
        return wire([payload])
    }

    private func row(_ value: String) -> ByteBuffer {
        var cell = ByteBuffer()
        cell.writeLengthEncodedString(value)
        let end = ByteBuffer(bytes: [0xfe, 0, 0, 2, 0])
        return wire([ByteBuffer(bytes: [1]), ByteBuffer(string: "def...."), end, cell, end])
    }

    private func need(_ session: MySQLClientSession) throws -> MySQLClientSession.Need {
        var (sent, said) = (RelayOutput(), RelayOutput())
        return try session.advanceFront(toBackend: &sent, toClient: &said)
    }

    /// The bytes that a linked session sends to its backend once it has nothing left to wait for.
    private func sent(_ session: MySQLClientSession) throws -> ByteBuffer? {
        var (sent, said) = (RelayOutput(), RelayOutput())
        _ = try session.advanceFront(toBackend: &sent, toClient: &said)
        return sent.take()
    }

    @Test(arguments: [
        "SELECT 1", "select * from t;", "(SELECT 1) UNION (SELECT 2)", "VALUES (1)",
        "WITH a AS (SELECT 1) SELECT * FROM a", "SELECT NOW(), COUNT(*) FROM t",
    ])
    func `a plain read may run on a reader`(text: String) throws {
        guard case .reader = try need(session(text)) else {
            Issue.record("not routed to a reader")
            return
        }
    }

    @Test(arguments: [
        "INSERT INTO t VALUES (1)", "SELECT 1 FOR UPDATE", "SELECT 1 LOCK IN SHARE MODE", "SELECT 1 INTO @a",
        "SELECT LAST_INSERT_ID()", "SELECT CONNECTION_ID()", "SELECT @@server_id", "SELECT @a := 1",
        "SELECT NEXTVAL(s)", "SELECT 1; SELECT 2", "SHOW TABLES", "BEGIN", "SELECT GET_LOCK('a', 1)",
        "SELECT f()", "SELECT 2fa(1)", "SELECT `f`()", "SELECT shop.count(1)", "SELECT PREVIOUS VALUE FOR s",
        "SELECT * FROM information_schema.PROCESSLIST", "SELECT * FROM `performance_schema`.threads",
        "SELECT * FROM mysql.slow_log",
    ])
    func `writes and statements about the server or session go to the writer`(text: String) throws {
        guard case .backend = try need(session(text)) else {
            Issue.record("not routed to the writer")
            return
        }
    }

    @Test func `a read that a reader refuses is transparently retried on the writer`() throws {
        let session = session("SELECT * FROM writing")
        let (reader, writer) = (backend(), backend())
        guard case .reader = try need(session), case .pump = session.link(reader) else {
            Issue.record("not sent to a reader at once")
            return
        }
        #expect(try sent(session) == query("SELECT * FROM writing"))
        var refusal = ByteBuffer()
        MySQLServerError(code: 1290, state: "HY000", message: "read-only").write(to: &refusal)
        var out = RelayOutput()
        let outcome = try reader.receive(wire([refusal]), toClient: &out)
        session.withhold(&out, outcome)
        guard case .reroute = session.advance(outcome, toClient: &out) else {
            Issue.record("not rerouted")
            return
        }
        #expect(out.isEmpty)
        guard case .backend = try need(session), case .pump = session.link(writer) else {
            Issue.record("not routed to the writer")
            return
        }
        #expect(try sent(session) == query("SELECT * FROM writing"))
    }

    @Test func `a reader that refuses a read is released with the settings it was given`() throws {
        let settings = MySQLSettings.none.changed { $0.database = "app" }
        let session = session("SELECT * FROM writing", settings: settings)
        let reader = backend()
        guard case .reader = try need(session), case .sendInternal = session.link(reader) else {
            Issue.record("the reader is not told the database")
            return
        }
        var out = RelayOutput()
        var done = ByteBuffer()
        MySQLOK().write(to: &done)
        _ = session.advance(try reader.receive(wire([done]), toClient: &out), toClient: &out)
        _ = try sent(session)
        var refusal = ByteBuffer()
        MySQLServerError(code: 1290, state: "HY000", message: "read-only").write(to: &refusal)
        let outcome = try reader.receive(wire([refusal]), toClient: &out)
        guard case .reroute = session.advance(outcome, toClient: &out) else {
            Issue.record("not rerouted")
            return
        }
        #expect(reader.settings == settings)
    }

    @Test(arguments: [true, false])
    func `a reader stays read-only, whatever clients have set`(isFirst: Bool) throws {
        let writes = MySQLSettings.none.changed { $0.variables["tx_read_only"] = "'OFF'" }
        let session = session("SELECT * FROM writing", settings: isFirst ? writes : .none)
        let reader = backend()
        reader.isReadOnly = true
        if !isFirst { reader.detach(settings: writes) }
        guard case .reader = try need(session), case .sendInternal(let bytes) = session.link(reader) else {
            Issue.record("the settings are not replayed")
            return
        }
        #expect(String(buffer: bytes).hasSuffix("SET SESSION TRANSACTION READ ONLY"))
    }

    /// The response to SET STATEMENT may report the GTID of another client's earlier write.
    @Test(arguments: [
        ("UPDATE t SET a = a", nil, false), ("SET STATEMENT max_statement_time = 9 FOR DELETE FROM t", "0-1-4", false),
        ("SET time_zone = '+01:00'", nil, true), ("USE shop", nil, true),
    ])
    func `the next read stays on the writer after a write without its own GTID`(
        text: String, gtid: String?, isSplit: Bool
    ) throws {
        let (session, writer) = (session(text), backend())
        _ = try need(session)
        _ = session.link(writer)
        _ = try sent(session)
        var (out, unchanged) = (RelayOutput(), ByteBuffer())
        MySQLOK(status: .autocommit).write(to: &unchanged)
        let ready = try writer.receive(gtid.map(written) ?? wire([unchanged]), toClient: &out)
        _ = session.advance(ready, toClient: &out)
        session.append(query("SELECT 1"))
        _ = try need(session)
        #expect(session.isOnDetour == isSplit && session.position.isEmpty)
    }

    @Test(arguments: [("0", true), ("-1", false)])
    func `a read after a write waits for the reader, and falls back to the writer`(
        answer: String, isThere: Bool
    ) throws {
        let session = session("INSERT INTO t VALUES (1)")
        let (reader, writer) = (backend(), backend())
        _ = try need(session)
        _ = session.link(writer)
        _ = try sent(session)
        var out = RelayOutput()
        let ready = try writer.receive(written("0-1-5"), toClient: &out)
        guard case .release = session.advance(ready, toClient: &out) else {
            Issue.record("the writer was not released")
            return
        }
        #expect(session.position == "0-1-5")

        session.append(query("SELECT 1"))
        guard case .reader = try need(session), case .sendInternal(let question) = session.link(reader) else {
            Issue.record("the reader's position was not checked")
            return
        }
        #expect(String(buffer: question).contains("MASTER_GTID_WAIT('0-1-5', 0.03)"))
        let step = session.advance(try reader.receive(row(answer), toClient: &out), toClient: &out)
        if isThere {
            guard case .pump = step else {
                Issue.record("the reader has caught up but did not get the query")
                return
            }
            #expect(try sent(session) == query("SELECT 1"))
        } else {
            guard case .reroute = step, case .backend = try need(session) else {
                Issue.record("not rerouted to the writer")
                return
            }
        }
    }
}
