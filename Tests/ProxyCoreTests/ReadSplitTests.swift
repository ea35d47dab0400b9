// SPDX-License-Identifier: Apache-2.0

import NIOCore
import PostgresWire
import ProxyCore
import Testing

/// Read/write splitting: which statements count as reads, and how they run on a reader.
@Suite struct ReadSplitTests {
    private let registry = StatementRegistry()

    private func session(_ text: String) -> PostgresClientSession {
        let session = PostgresClientSession(settings: .none, reported: [:], defaults: [:], registry: registry)
        session.splitsReads = true
        var bytes = ByteBuffer()
        bytes.writePostgresQuery(text)
        session.append(bytes)
        return session
    }

    private func backend() -> PostgresBackendSession {
        PostgresBackendSession(reported: [:], processID: 1, secret: [1])
    }

    private func need(_ session: PostgresClientSession) throws -> PostgresClientSession.Need {
        var out = RelayOutput()
        return try session.need(&out)
    }

    private func pump(_ session: PostgresClientSession) throws -> ByteBuffer {
        var toBackend = RelayOutput()
        var toClient = RelayOutput()
        try session.pump(toBackend: &toBackend, toClient: &toClient)
        return toBackend.take() ?? ByteBuffer()
    }

    @Test(arguments: [
        "SELECT 1", "select * from t;", "(SELECT 1) UNION (SELECT 2)", "VALUES (1)", "TABLE t",
        "WITH a AS (SELECT 1) SELECT * FROM a",
        "SELECT now(), count(*) FROM pg_class",
        "SELECT Max(t.a)::numeric(9, 2) FROM unnest($1) AS t(a) WHERE t.a IN (1, 2) AND NOT (t.a = 3)",
    ])
    func `a plain read may run on a reader`(text: String) throws { #expect(try need(session(text)) == .reader) }

    @Test(arguments: [
        "INSERT INTO t VALUES (1)", "SELECT 1 FOR UPDATE", "SELECT * INTO u FROM t",
        "WITH a AS (DELETE FROM t RETURNING 1) TABLE a",
        "SELECT nextval('s')", "SELECT pg_terminate_backend(1)", "SELECT pg_catalog.pg_advisory_lock(1)",
        "SELECT \"f\"(1)", "BEGIN", "SELECT count(f(1))", "SELECT mine.count(1)", "SELECT 1 AS a, f /* */ (1)",
        "SELECT last_value FROM s", "TABLE pg_stat_activity", "TABLE pg_prepared_xacts", "TABLE \"pg_locks\"",
        "SELECT 1; SELECT 2", "SHOW work_mem", "EXPLAIN SELECT 1", "SELECT set_config('a.b', 'c', false)",
        "SELECT current_setting('transaction_read_only')",
    ])
    func `writes and statements about the server or session go to the writer`(text: String) throws {
        #expect(try need(session(text)) == .backend)
    }

    @Test(arguments: ["on", "off"])
    func `quotes follow standard_conforming_strings`(value: String) throws {
        let session = PostgresClientSession(
            settings: .none, reported: ["standard_conforming_strings": value], defaults: [:], registry: registry)
        session.splitsReads = true
        var bytes = ByteBuffer()
        bytes.writePostgresQuery(#"SELECT 'a\', ', pg_advisory_lock(1) --'"#)
        session.append(bytes)
        let expected: PostgresClientSession.Need = value == "on" ? .reader : .backend
        #expect(try need(session) == expected)
    }

    @Test func `a read that a reader refuses is transparently retried on the writer`() throws {
        let session = session("SELECT * FROM writing")
        let (reader, writer) = (backend(), backend())
        #expect(try need(session) == .reader)
        guard case .pump = session.link(reader) else {
            Issue.record("not sent to the reader at once")
            return
        }
        let request = try pump(session)
        var answer = ByteBuffer()
        ServerError(code: "25006", message: "read-only").write(to: &answer)
        answer.writePostgresReady(.idle)
        var out = RelayOutput()
        let outcome = try reader.receive(answer, toClient: &out)
        session.withhold(&out, outcome)
        #expect(out.isEmpty)
        guard case .reroute = session.advance(outcome, toClient: &out) else {
            Issue.record("not rerouted")
            return
        }
        #expect(out.isEmpty)
        #expect(try need(session) == .backend)
        guard case .pump = session.link(writer) else {
            Issue.record("not sent to the writer at once")
            return
        }
        #expect(try pump(session) == request)
    }

    @Test func `cancelling a batch that waits for a reader answers it and ends the detour`() throws {
        let session = PostgresClientSession(settings: .none, reported: [:], defaults: [:], registry: registry)
        session.splitsReads = true
        var bytes = ByteBuffer()
        bytes.writePostgresMessage(FrontendMessage.parse) {
            $0.writePostgresString("")
            $0.writePostgresString("SELECT 1")
            $0.writeInteger(UInt16(0))
        }
        bytes.writePostgresEmpty(FrontendMessage.sync)
        session.append(bytes)
        #expect(try need(session) == .reader)
        var out = RelayOutput()
        let isCancelled = session.cancelWaiting(&out)
        #expect(isCancelled)
        #expect(!session.isOnDetour)
        var answer = ByteBuffer()
        ServerError(code: "57014", message: "canceling statement due to user request").write(to: &answer)
        answer.writePostgresReady(.idle)
        #expect(out.take() == answer)
    }

    @Test func `a read after a write polls a lagging reader, then falls back to the writer`() throws {
        let session = session("INSERT INTO t VALUES (1)")
        let (reader, writer) = (backend(), backend())
        var out = RelayOutput()
        #expect(try need(session) == .backend)
        _ = session.link(writer)
        _ = try pump(session)
        var answer = ByteBuffer()
        answer.writePostgresCommandComplete("INSERT 0 1")
        answer.writePostgresReady(.idle)
        #expect(try writer.receive(answer, toClient: &out) == .ready)
        guard case .sendInternal = session.advance(.ready, toClient: &out) else {
            Issue.record("the writer's position was not queried")
            return
        }
        #expect(try writer.receive(position("500"), toClient: &out) == .internalDone)
        guard case .release = session.advance(.internalDone, toClient: &out) else {
            Issue.record("the writer was not released")
            return
        }

        var query = ByteBuffer()
        query.writePostgresQuery("SELECT 1")
        session.append(query)
        #expect(try need(session) == .reader)
        var step = session.link(reader)
        var asked = 0
        while case .sendInternal = step {
            asked += 1
            #expect(try reader.receive(position("499"), toClient: &out) == .internalDone)
            step = session.advance(.internalDone, toClient: &out)
        }
        guard case .reroute = step else {
            Issue.record("not rerouted to the writer")
            return
        }
        #expect(asked == 6)
        #expect(try need(session) == .backend)
    }

    @Test func `losing the backend during a write after a RESET sends later reads to the writer`() throws {
        let startup = SessionSettings(["jit": .value("off")])
        let session = PostgresClientSession(settings: startup, reported: [:], defaults: [:], registry: registry)
        session.splitsReads = true
        let writer = backend()
        writer.detach(settings: startup)
        var requests = ByteBuffer()
        for text in ["RESET jit", "INSERT INTO t VALUES (1)"] { requests.writePostgresQuery(text) }
        session.append(requests)
        #expect(try need(session) == .backend)
        _ = session.link(writer)
        _ = try pump(session)
        var done = ByteBuffer()
        done.writePostgresCommandComplete("RESET")
        done.writePostgresReady(.idle)
        var out = RelayOutput()
        var step = session.advance(try writer.receive(done, toClient: &out), toClient: &out)
        // The writer is asked for its position, and given the startup parameter again.
        for answer in [position("500"), done] {
            guard case .sendInternal = step else {
                Issue.record("no internal query was sent")
                return
            }
            step = session.advance(try writer.receive(answer, toClient: &out), toClient: &out)
        }
        _ = try pump(session)
        #expect(session.backendLost(ServerError(code: "08006", message: "lost"), toClient: &out) == .answered)
        var read = ByteBuffer()
        read.writePostgresQuery("SELECT 1")
        session.append(read)
        #expect(try need(session) == .backend)
    }

    private func position(_ text: String) -> ByteBuffer {
        var bytes = ByteBuffer()
        bytes.writePostgresTextColumns(["position"])
        bytes.writePostgresTextRow([text])
        bytes.writePostgresCommandComplete("SELECT 1")
        bytes.writePostgresReady(.idle)
        return bytes
    }
}
