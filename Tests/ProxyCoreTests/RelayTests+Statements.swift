// SPDX-License-Identifier: Apache-2.0

import NIOCore
import PostgresWire
import ProxyCore
import Testing

/// Prepared statements: when a backend prepares them, and which clients share them.
extension RelayTests {
    @Test func `a statement is prepared where it is missing and only there`() throws {
        let harness = Harness()
        let client = harness.client()
        let first = harness.backend()
        let second = harness.backend()
        var out = RelayOutput()
        client.append(prepare("mine", "SELECT $1"))
        _ = client.link(first)
        try harness.pump(client)
        #expect(harness.take(&harness.backendSaw) == "PS")
        #expect(try harness.answer(first, messages("1Z")) == .ready)
        #expect(harness.take(&harness.clientSaw) == "1Z")
        _ = client.advance(.ready, toClient: &out)

        client.append(bind("mine"))
        _ = client.link(second)
        try harness.pump(client)
        #expect(harness.take(&harness.backendSaw) == "PBES")
        #expect(try harness.answer(second, messages("12CZ")) == .ready)
        #expect(harness.take(&harness.clientSaw) == "2CZ")
        _ = client.advance(.ready, toClient: &out)

        client.append(bind("mine"))
        _ = client.link(first)
        try harness.pump(client)
        #expect(harness.take(&harness.backendSaw) == "BES")
    }

    @Test(arguments: [
        ("SELECT $1", 0, "BES"), ("SELECT $1", 1, "CPBES"), ("SELECT ' Now '::date", 0, "PBES"),
        ("SELECT 'nowhere'", 0, "BES"), (#"SELECT 'it\'s', 'now'::date"#, 0, "PBES"), ("FETCH c", 0, "PBES"),
    ])
    func `a client that prepares a statement gets a recent one`(text: String, seconds: Int64, sent: String) throws {
        let harness = Harness()
        let (backend, one, two) = (harness.backend(), harness.client(), harness.client())
        var out = RelayOutput()
        one.append(prepare("a", text))
        _ = one.link(backend)
        try harness.pump(one)
        _ = try harness.answer(backend, messages("1Z"))
        _ = one.advance(.ready, toClient: &out)
        _ = harness.take(&harness.backendSaw)
        harness.second += seconds
        two.append(prepare("b", text))
        _ = try two.need(&out)
        two.append(bind("b"))
        _ = two.link(backend)
        try harness.pump(two)
        #expect(harness.take(&harness.backendSaw) == sent)
    }

    @Test func `an identical statement from another client is not prepared again`() throws {
        let harness = Harness()
        let backend = harness.backend()
        var out = RelayOutput()
        let one = harness.client()
        one.append(prepare("a", "SELECT $1"))
        _ = one.link(backend)
        try harness.pump(one)
        _ = try harness.answer(backend, messages("1Z"))
        _ = one.advance(.ready, toClient: &out)
        let two = harness.client()
        two.append(prepare("b", "SELECT $1"))
        #expect(try two.need(&out) == .bytes)
        #expect(harness.types(out.take() ?? ByteBuffer()) == "1Z")
    }

    @Test func `the same SQL is prepared separately under settings that affect parsing`() throws {
        let harness = Harness()
        let backend = harness.backend()
        let text = "SELECT count(*) FROM t WHERE at >= '2024-01-01'"
        #expect(try run(prepare("a", text), of: harness.client(), on: backend, messages("1Z"), harness) == "PS")
        let away = harness.client(SessionSettings(["timezone": .value("Asia/Tokyo")]))
        #expect(try run(prepare("a", text), of: away, on: backend, messages("1Z"), harness) == "PS")
        let named = harness.client(SessionSettings(["application_name": .value("report"), "app.user": .value("7")]))
        named.append(prepare("a", text))
        var out = RelayOutput()
        #expect(try named.need(&out) == .bytes)
    }

    @Test func `a settings change reparses a statement for that client only`() throws {
        let harness = Harness()
        let (one, other, backend) = (harness.client(), harness.client(), harness.backend())
        for client in [one, other] { client.append(prepare("a", "SELECT '1'::money")) }
        _ = one.link(backend)
        try harness.pump(one)
        _ = try harness.answer(backend, messages("1Z"))
        var out = RelayOutput()
        _ = one.advance(.ready, toClient: &out)
        #expect(try other.need(&out) == .bytes)
        #expect(try run(query("SET lc_monetary = 'C'"), of: one, on: backend, messages("CZ"), harness) == "Q")
        #expect(try run(bind("a"), of: one, on: backend, messages("12CZ"), harness) == "PBES")
        #expect(try run(bind("a"), of: one, on: backend, messages("2CZ"), harness) == "BES")
        #expect(try run(bind("a"), of: other, on: backend, messages("2CZ"), harness) == "BES")
    }

    @Test(arguments: ["SET", "SET LOCAL"])
    func `a statement prepared during an uncommitted settings change is not shared`(verb: String) throws {
        let harness = Harness()
        let (client, backend) = (harness.client(), harness.backend())
        var burst = query("BEGIN; \(verb) lc_monetary = 'C'")
        burst.writeImmutableBuffer(prepare("a", "SELECT '1'::money"))
        burst.writeImmutableBuffer(query("ROLLBACK"))
        var answer = commands("BEGIN; SET", .inTransaction)
        answer.writePostgresEmpty(BackendMessage.parseComplete)
        answer.writePostgresReady(.inTransaction)
        answer.writeImmutableBuffer(commands("ROLLBACK"))
        #expect(try run(burst, of: client, on: backend, answer, harness) == "QPSQ")
        let other = harness.client()
        #expect(
            try run(prepare("a", "SELECT '1'::money"), of: other, on: backend, messages("1Z"), harness) == "PS")
    }

    /// A transaction that begins with `statement` and executes `s`, and its answer.
    private func transaction(_ statement: String, parses: Bool) -> (request: ByteBuffer, answer: ByteBuffer) {
        var request = query("BEGIN; \(statement)")
        request.writeImmutableBuffer(bind("s"))
        request.writeImmutableBuffer(query("COMMIT"))
        var answer = commands("BEGIN; \(statement)", .inTransaction)
        answer.writeImmutableBuffer(messages(parses ? "12C" : "2C"))
        answer.writePostgresReady(.inTransaction)
        answer.writeImmutableBuffer(commands("COMMIT"))
        return (request, answer)
    }

    @Test func `custom application parameters do not prevent statement sharing`() throws {
        let harness = Harness()
        let (one, other, first, second) = (harness.client(), harness.client(), harness.backend(), harness.backend())
        #expect(try run(prepare("s", "SELECT 1"), of: one, on: first, messages("1Z"), harness) == "PS")
        other.append(prepare("s", "SELECT 1"))
        var out = RelayOutput()
        #expect(try other.need(&out) == .bytes)
        for (client, parses) in [(one, true), (other, false)] {
            let (request, answer) = transaction("SELECT set_config('app.user', '7', true)", parses: parses)
            #expect(try run(request, of: client, on: second, answer, harness) == (parses ? "QPBESQ" : "QBESQ"))
            #expect(try harness.answer(second, messages("CZ")) == .internalDone)
            _ = client.advance(.internalDone, toClient: &out)
            #expect(!client.isLinked)
        }
    }

    @Test func `a statement parsed under SET LOCAL is valid for that transaction only`() throws {
        let harness = Harness()
        let (client, backend) = (harness.client(), harness.backend())
        #expect(try run(prepare("s", "SELECT '1'::money"), of: client, on: backend, messages("1Z"), harness) == "PS")
        for value in ["C", "de_DE"] {
            let (request, answer) = transaction("SET LOCAL lc_monetary = '\(value)'", parses: true)
            #expect(try run(request, of: client, on: backend, answer, harness) == "QPBESQ")
        }
        #expect(try run(bind("s"), of: client, on: backend, messages("2CZ"), harness) == "BES")
    }

    @Test func `a statement whose Parse was skipped in a failed batch can be prepared later`() throws {
        let harness = Harness()
        let (client, backend) = (harness.client(), harness.backend())
        #expect(try run(prepare("a", "SELECT 1"), of: client, on: backend, messages("1Z"), harness) == "PS")
        var batch = bind("a")
        batch.moveWriterIndex(to: batch.writerIndex - 5)  // without its Sync
        batch.writeImmutableBuffer(prepare("n", "SELECT 1"))
        #expect(try run(batch, of: client, on: backend, messages("EZ"), harness) == "BES")
        client.append(prepare("n", "SELECT 1"))
        var out = RelayOutput()
        #expect(try client.need(&out) == .bytes)
        #expect(harness.types(out.take() ?? ByteBuffer()) == "1Z")
    }

    @Test func `SQL is parsed again after the server rejects its cached plan`() throws {
        let harness = Harness()
        let (client, backend, text) = (harness.client(), harness.backend(), "SELECT * FROM t")
        #expect(try run(prepare("a", text), of: client, on: backend, messages("1Z"), harness) == "PS")
        var refusal = ByteBuffer()
        ServerError(code: "0A000", message: "cached plan must not change result type").write(to: &refusal)
        refusal.writePostgresReady(.idle)
        #expect(try run(bind("a"), of: client, on: backend, refusal, harness) == "BES")
        #expect(try run(prepare("b", text), of: client, on: backend, messages("1Z"), harness) == "PS")
    }

    @Test func `an unnamed statement destroyed by an internal query is prepared again`() throws {
        let harness = Harness()
        let (client, backend) = (harness.client(), harness.backend())
        client.splitsReads = true
        var out = RelayOutput()
        #expect(try run(prepare("", "SELECT 1"), of: client, on: backend, messages("1Z"), harness) == "PS")
        #expect(try harness.answer(backend, messages("CZ")) == .internalDone)
        guard case .release = client.advance(.internalDone, toClient: &out) else {
            Issue.record("the backend was not released")
            return
        }
        _ = harness.take(&harness.clientSaw)
        #expect(try run(bind(""), of: client, on: backend, messages("12CZ"), harness) == "PBES")
        #expect(harness.take(&harness.clientSaw) == "2CZ")
    }

    @Test(arguments: 1..<8)
    func `the end of a request is reported after a notification that arrives in pieces`(missing: Int) throws {
        let harness = Harness()
        let (client, backend) = (harness.client(), harness.backend())
        var answer = messages("CZ")
        answer.writePostgresMessage(BackendMessage.notification) { $0.writeString("1234c\0\0") }
        client.append(query("LISTEN c"))
        _ = client.link(backend)
        try harness.pump(client)
        #expect(try harness.answer(backend, answer, chunk: answer.readableBytes - missing) == .ready)
    }

    @Test func `a named statement can EXECUTE an SQL-level one, which pins the session`() throws {
        let harness = Harness()
        let (client, other, backend) = (harness.client(), harness.client(), harness.backend())
        #expect(try run(query("PREPARE p AS SELECT 1"), of: client, on: backend, messages("CZ"), harness) == "Q")
        client.append(prepare("a", "EXECUTE p"))
        _ = client.link(backend)
        try harness.pump(client)
        #expect(String(buffer: harness.backendSaw).contains("EXECUTE bp1"))
        #expect(try harness.answer(backend, messages("1Z")) == .ready)
        var out = RelayOutput()
        guard case .pump = client.advance(.ready, toClient: &out) else {
            Issue.record("the backend is not kept")
            return
        }
        #expect(client.pinnedBy == "EXECUTE p")
        // For another client, the same SQL refers to that client's own statement.
        other.append(prepare("a", "EXECUTE p"))
        #expect(try other.need(&out) == .backend)
    }

    @Test func `the settings of statements count toward the pool's limit`() throws {
        let harness = Harness()
        let settings = SessionSettings(["search_path": .value(String(repeating: "x", count: 4 << 20))])
        for number in 0..<20 {
            let (client, backend) = (harness.client(settings), harness.backend())
            _ = try run(prepare("s", "SELECT \(number)"), of: client, on: backend, messages("1Z"), harness)
        }
        // Sixteen fill the table, which is then cleared.
        #expect(harness.registry.count == 4)
    }

    @Test func `a statement beyond the client's limit pins the session`() throws {
        let harness = Harness()
        let (client, backend) = (harness.client(), harness.backend())
        #expect(try run(prepare("s0", "SELECT 1"), of: client, on: backend, messages("1Z"), harness) == "PS")
        var out = RelayOutput()
        var local = 1
        client.append(prepare("s1", "SELECT 1"))
        while try client.need(&out) == .bytes, local <= StatementTable.capacity {
            local += 1
            client.append(prepare("s\(local)", "SELECT 1"))
        }
        #expect(local == StatementTable.capacity)
        _ = client.link(backend)
        try harness.pump(client)
        #expect(String(buffer: harness.backendSaw).contains("s\(local)"))
        #expect(client.pins == .largeStatement)
    }

    @Test func `a PREPARE waits for the DEALLOCATE that frees its name`() throws {
        let harness = Harness()
        let (client, backend) = (harness.client(), harness.backend())
        _ = try run(query("PREPARE p AS SELECT 1"), of: client, on: backend, commands("PREPARE"), harness)
        var both = query("DEALLOCATE p")
        both.writeImmutableBuffer(query("PREPARE p AS SELECT 2"))
        #expect(try run(both, of: client, on: backend, commands("DEALLOCATE"), harness) == "Q")
    }

    @Test func `a Sync does not wait behind a DEALLOCATE that an error has skipped`() throws {
        let harness = Harness()
        let (client, backend) = (harness.client(), harness.backend())
        var out = RelayOutput()
        client.append(ByteBuffer(bytes: prepare("", "nonsense").readableBytesView.dropLast(5)))
        client.append(query("DEALLOCATE ALL"))
        client.append(messages("S"))
        _ = client.link(backend)
        try harness.pump(client)
        _ = client.advance(try harness.answer(backend, messages("E")), toClient: &out)
        try harness.pump(client)
        #expect(harness.take(&harness.backendSaw) == "PQS")
    }

    @Test func `a Parse of many statements does not leave an effect for each in the pool`() throws {
        let harness = Harness()
        let client = harness.client()
        client.append(prepare("s", "END;" + String(repeating: "a;", count: 100)))
        _ = client.link(harness.backend())
        try harness.pump(client)
        #expect(client.statements.find("s")?.effects.single != nil)
    }

    @Test func `a pipelined Bind does not rely on a Parse that an error may skip`() throws {
        let harness = Harness()
        let (client, backend) = (harness.client(), harness.backend())
        var batches = prepare("", "SELECT 1")
        batches.writeImmutableBuffer(bind(""))
        #expect(try run(batches, of: client, on: backend, messages("1Z12CZ"), harness) == "PSPBES")
        #expect(try run(bind(""), of: client, on: backend, messages("2CZ"), harness) == "BES")
    }

    @Test func `a long unnamed Parse that is skipped does not leave another client's statement in use`() throws {
        let harness = Harness()
        let (client, backend) = (harness.client(), harness.backend())
        var out = RelayOutput()
        var long = prepare("", String(repeating: " ", count: 2 * PostgresClientSession.heldTextLimit))
        client.append(ByteBuffer(bytes: bind("missing").readableBytesView.dropLast(5)))
        client.append(long.readSlice(length: 100) ?? ByteBuffer())
        _ = client.link(backend)
        try harness.pump(client)
        #expect(harness.take(&harness.backendSaw) == "BEH")
        _ = client.advance(try harness.answer(backend, messages("E")), toClient: &out)
        client.append(long)
        client.append(bind(""))
        try harness.pump(client)
        #expect(harness.take(&harness.backendSaw) == "SCBES")
    }

    @Test func `a client without an unnamed statement does not run another client's`() throws {
        let harness = Harness()
        let backend = harness.backend()
        let deletion = prepare("", "DELETE FROM t")
        #expect(try run(deletion, of: harness.client(), on: backend, messages("1Z"), harness) == "PS")
        _ = harness.take(&harness.clientSaw)
        #expect(try run(bind(""), of: harness.client(), on: backend, messages("3EZ"), harness) == "CBES")
        #expect(harness.take(&harness.clientSaw) == "EZ")
    }

    @Test(arguments: [false, true])
    func `a statement whose Close was skipped in a failed batch is still prepared`(isAskedForAtOnce: Bool) throws {
        let harness = Harness()
        let (client, backend) = (harness.client(), harness.backend())
        let limit = PostgresBackendSession.preparedLimit
        var (all, accepted) = (ByteBuffer(), ByteBuffer())
        for number in 0..<limit {
            all.writeImmutableBuffer(prepare("s\(number)", "SELECT \(number)"))
            accepted.writeImmutableBuffer(messages("1Z"))
        }
        _ = try run(all, of: client, on: backend, accepted, harness)

        var batch = bind("s\(limit - 1)")
        batch.moveWriterIndex(to: batch.writerIndex - 5)  // without its Sync
        batch.writeImmutableBuffer(prepare("new", "SELECT 'new'"))
        var answer = messages("2EZ")
        if isAskedForAtOnce {
            batch.writeImmutableBuffer(bind("s0"))
            answer.writeImmutableBuffer(messages("3"))
            ServerError(code: "42P05", message: "already exists").write(to: &answer)
            answer.writePostgresReady(.idle)
        }
        let seen = try run(batch, of: client, on: backend, answer, harness)
        #expect(seen == (isAskedForAtOnce ? "BECPSCPBES" : "BECPS"))
        #expect(try run(bind("s0"), of: client, on: backend, messages("2CZ"), harness) == "BES")
    }

    @Test func `a statement that was lost with its backend can be prepared again`() throws {
        let harness = Harness()
        let client = harness.client()
        var out = RelayOutput()
        for _ in 1...2 {
            client.append(prepare("a", "SELECT 1"))
            _ = client.link(harness.backend())
            try harness.pump(client)
            #expect(harness.take(&harness.backendSaw) == "PS")
            #expect(client.backendLost(ServerError(code: "08006", message: "gone"), toClient: &out) == .answered)
        }
    }

    /// A client whose backend has accepted a Parse that is too long to be held. It comes in two parts.
    private func parsedLarge(_ name: String) throws -> (Harness, PostgresClientSession, PostgresBackendSession) {
        let harness = Harness()
        let client = harness.client()
        let backend = harness.backend()
        _ = client.link(backend)
        var large = prepare(name, "SELECT '\(String(repeating: "x", count: PostgresClientSession.heldTextLimit))'")
        if let head = large.readSlice(length: 100) { client.append(head) }
        try harness.pump(client)
        client.append(large)
        try harness.pump(client)
        // The proxy closes the previous unnamed statement first.
        #expect(try harness.answer(backend, messages(name.isEmpty ? "31Z" : "1Z")) == .ready)
        return (harness, client, backend)
    }

    private func audited(_ backend: PostgresBackendSession, _ client: PostgresClientSession, _ harness: Harness) throws
        -> PostgresClientSession.Step
    {
        var out = RelayOutput()
        guard case .sendInternal = client.advance(.ready, toClient: &out) else { return .none }
        #expect(try harness.answer(backend, messages("CZ")) == .internalDone)
        return client.advance(.internalDone, toClient: &out)
    }

    @Test func `the Close of a statement too long to buffer is forwarded to the server`() throws {
        let (harness, client, backend) = try parsedLarge("mine")
        _ = try audited(backend, client, harness)
        #expect(client.pins == .largeStatement)
        _ = harness.take(&harness.backendSaw)
        _ = harness.take(&harness.clientSaw)
        var close = ByteBuffer()
        close.writePostgresMessage(FrontendMessage.close) {
            $0.writeInteger(UInt8(ascii: "S"))
            $0.writePostgresString("mine")
        }
        close.writePostgresEmpty(FrontendMessage.sync)
        client.append(close)
        try harness.pump(client)
        #expect(harness.take(&harness.backendSaw) == "CS")
        #expect(try harness.answer(backend, messages("3Z")) == .ready)
        #expect(harness.take(&harness.clientSaw) == "3Z")
    }

    @Test(arguments: [true, false]) func `a long unnamed statement pins until the next one`(bySimpleQuery: Bool) throws
    {
        let (harness, client, backend) = try parsedLarge("")
        _ = try audited(backend, client, harness)
        #expect(client.pins == .largeUnnamed)
        client.append(bySimpleQuery ? query("SELECT 1") : prepare("", "SELECT 1"))
        try harness.pump(client)
        #expect(try harness.answer(backend, messages(bySimpleQuery ? "CZ" : "1Z")) == .ready)
        #expect(!client.isPinned)
        #expect(client.pinnedBy.isEmpty)
        var out = RelayOutput()
        guard case .release = client.advance(.ready, toClient: &out) else {
            Issue.record("the backend was not released")
            return
        }
    }

    @Test func `a long unnamed statement is still there for later batches`() throws {
        let (harness, client, backend) = try parsedLarge("")
        var out = RelayOutput()
        for request in [bind(""), bind(""), query("SELECT 1")] {
            guard case .pump = client.advance(.ready, toClient: &out) else {
                Issue.record("an internal query would destroy the unnamed statement")
                return
            }
            client.append(request)
            try harness.pump(client)
            let answer = messages(request == query("SELECT 1") ? "CZ" : "2CZ")
            #expect(try harness.answer(backend, answer) == .ready)
        }
        guard case .sendInternal = client.advance(.ready, toClient: &out) else {
            Issue.record("the statement was not audited")
            return
        }
    }
}

/// Statements whose description the client relies on.
extension RelayTests {
    /// ParseComplete, ParameterDescription and RowDescription.
    private func description(_ columns: [String]) -> ByteBuffer {
        var bytes = messages("1")
        bytes.writePostgresMessage(BackendMessage.parameterDescription) { $0.writeInteger(UInt16(0)) }
        bytes.writePostgresTextColumns(columns)
        return bytes
    }

    /// The description gives the name a variant with explicit types, after the DEALLOCATE has been sent.
    @Test func `a DEALLOCATE behind a Describe makes the backend forget the statement that it named`() throws {
        let harness = Harness()
        let (client, backend, text) = (harness.client(), harness.backend(), "DELETE FROM t WHERE n = $1")
        #expect(try run(prepare("a", text), of: client, on: backend, messages("1Z"), harness) == "PS")
        var request = ByteBuffer()
        request.writePostgresMessage(FrontendMessage.describe) { $0.writePostgresString("Sa") }
        request.writePostgresEmpty(FrontendMessage.sync)
        request.writeImmutableBuffer(query("DEALLOCATE a"))
        var answer = ByteBuffer()
        answer.writePostgresMessage(BackendMessage.parameterDescription) {
            $0.writeInteger(UInt16(1))
            $0.writeInteger(UInt32(23))
        }
        answer.writeImmutableBuffer(messages("nZCZ"))
        #expect(try run(request, of: client, on: backend, answer, harness) == "DSQ")
        #expect(try run(prepare("b", text), of: harness.client(), on: backend, messages("1Z"), harness) == "PS")
    }

    @Test(arguments: ["", "mine"], [false, true])
    func `a described statement runs on another backend only once its columns prove the same`(
        name: String, hasChanged: Bool
    ) throws {
        let harness = Harness()
        let (client, second) = (harness.client(), harness.backend())
        var out = RelayOutput()
        var request = prepare(name, "SELECT * FROM t")
        request.moveWriterIndex(to: request.writerIndex - 5)
        request.writePostgresMessage(FrontendMessage.describe) { $0.writePostgresString("S" + name) }
        request.writePostgresEmpty(FrontendMessage.sync)
        var answer = description(["a"])
        answer.writePostgresReady(.idle)
        _ = try run(request, of: client, on: harness.backend(), answer, harness)
        _ = harness.take(&harness.clientSaw)

        client.append(bind(name))
        _ = client.link(second)
        for _ in 0..<2 { try harness.pump(client) }
        #expect(harness.take(&harness.backendSaw) == "PDH")
        #expect(try harness.answer(second, description(hasChanged ? ["a", "b"] : ["a"])) == .moved)
        guard case .pump = client.advance(.moved, toClient: &out) else {
            Issue.record("the Bind is still held")
            return
        }
        try harness.pump(client)
        #expect(String(buffer: harness.backendSaw).contains("result type has changed") == hasChanged)
        #expect(harness.take(&harness.backendSaw) == "BES")

        answer = hasChanged ? ByteBuffer() : messages("2C")
        if hasChanged { ServerError(code: "26000", message: "no such statement").write(to: &answer) }
        answer.writePostgresReady(.idle)
        #expect(try harness.answer(second, answer) == .ready)
        #expect(String(buffer: harness.clientSaw).contains("0A000") == hasChanged)
        #expect(harness.take(&harness.clientSaw) == (hasChanged ? "EZ" : "2CZ"))
        #expect(!second.hasLostStatements)
        _ = client.advance(.ready, toClient: &out)
        if !hasChanged { #expect(try run(bind(name), of: client, on: second, messages("2CZ"), harness) == "BES") }
    }

    /// Each Query removes the unnamed statement from the server, and each Describe has the proxy prepare it again.
    @Test func `a few bytes cannot make the proxy send gigabytes`() throws {
        let harness = Harness()
        let (client, backend) = (harness.client(), harness.backend())
        var request = prepare("", "SELECT '\(String(repeating: "x", count: 200_000))'")
        for _ in 0..<400 {
            request.writeImmutableBuffer(query(""))
            request.writePostgresMessage(FrontendMessage.describe) { $0.writePostgresString("S") }
        }
        client.append(request)
        _ = client.link(backend)
        #expect(throws: PostgresWireError.self) { try harness.pump(client) }
    }

    @Test func `stray CopyDone messages are not queued forever`() throws {
        let harness = Harness()
        let (client, backend) = (harness.client(), harness.backend())
        var request = prepare("", "SELECT 1")
        for _ in 0...1 << 20 { request.writePostgresEmpty(FrontendMessage.copyDone) }
        client.append(request)
        _ = client.link(backend)
        #expect(throws: PostgresWireError.self) { try harness.pump(client) }
    }
}
