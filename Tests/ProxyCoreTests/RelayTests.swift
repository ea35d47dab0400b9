// SPDX-License-Identifier: Apache-2.0

import NIOCore
import PostgresWire
import ProxyCore
import Testing

/// Transcripts: what a client sends, what its backends see, what they answer, what the client sees.
@Suite struct RelayTests {
    final class Harness {
        var second: Int64 = 0
        private(set) lazy var registry = StatementRegistry { [unowned self] in second }
        var backendSaw = ByteBuffer()
        var clientSaw = ByteBuffer()

        func client(_ settings: SessionSettings = .none) -> PostgresClientSession {
            PostgresClientSession(settings: settings, reported: [:], defaults: [:], registry: registry)
        }

        func backend() -> PostgresBackendSession { PostgresBackendSession(reported: [:], processID: 1, secret: [1]) }

        func pump(_ session: PostgresClientSession) throws {
            var toBackend = RelayOutput()
            var toClient = RelayOutput()
            try session.pump(toBackend: &toBackend, toClient: &toClient)
            if let bytes = toBackend.take() { backendSaw.writeImmutableBuffer(bytes) }
            if let bytes = toClient.take() { clientSaw.writeImmutableBuffer(bytes) }
        }

        func answer(_ backend: PostgresBackendSession, _ bytes: ByteBuffer, chunk: Int = .max) throws
            -> RelayOutcome
        {
            var rest = bytes
            var outcome = RelayOutcome.moved
            while rest.readableBytes > 0, let slice = rest.readSlice(length: min(chunk, rest.readableBytes)) {
                var out = RelayOutput()
                outcome = try backend.receive(slice, toClient: &out)
                if let bytes = out.take() { clientSaw.writeImmutableBuffer(bytes) }
            }
            return outcome
        }

        func types(_ buffer: ByteBuffer) -> String {
            var rest = buffer
            var types = ""
            while let header = try? rest.postgresHeader(at: rest.readerIndex), header.total <= rest.readableBytes {
                types.unicodeScalars.append(Unicode.Scalar(header.kind))
                rest.moveReaderIndex(forwardBy: header.total)
            }
            return types
        }

        func take(_ buffer: inout ByteBuffer) -> String {
            defer { buffer = ByteBuffer() }
            return types(buffer)
        }
    }

    func query(_ text: String) -> ByteBuffer {
        var bytes = ByteBuffer()
        bytes.writePostgresQuery(text)
        return bytes
    }

    private func result(_ tag: String, _ status: TransactionStatus = .idle) -> ByteBuffer {
        var bytes = ByteBuffer()
        bytes.writePostgresTextColumns(["a"])
        bytes.writePostgresTextRow(["value"])
        bytes.writePostgresCommandComplete(tag)
        bytes.writePostgresReady(status)
        return bytes
    }

    func prepare(_ name: String, _ text: String) -> ByteBuffer {
        var bytes = ByteBuffer()
        bytes.writePostgresMessage(FrontendMessage.parse) {
            $0.writePostgresString(name)
            $0.writePostgresString(text)
            $0.writeInteger(UInt16(0))
        }
        bytes.writePostgresEmpty(FrontendMessage.sync)
        return bytes
    }

    func bind(_ name: String) -> ByteBuffer {
        var bytes = ByteBuffer()
        bytes.writePostgresMessage(FrontendMessage.bind) {
            $0.writePostgresString("")
            $0.writePostgresString(name)
            $0.writeInteger(UInt16(0))
            $0.writeInteger(UInt16(0))
            $0.writeInteger(UInt16(0))
        }
        bytes.writePostgresMessage(FrontendMessage.execute) {
            $0.writePostgresString("")
            $0.writeInteger(UInt32(0))
        }
        bytes.writePostgresEmpty(FrontendMessage.sync)
        return bytes
    }

    func messages(_ kinds: String) -> ByteBuffer {
        var bytes = ByteBuffer()
        for kind in kinds.utf8 {
            switch kind {
            case UInt8(ascii: "Z"): bytes.writePostgresReady(.idle)
            case UInt8(ascii: "C"): bytes.writePostgresCommandComplete("SELECT 1")
            case UInt8(ascii: "E"): ServerError(code: "42601", message: "no").write(to: &bytes)
            default: bytes.writePostgresEmpty(kind)
            }
        }
        return bytes
    }

    /// Lends `backend` for one request and gives it back; returns what the backend saw of the request.
    func run(
        _ request: ByteBuffer, of client: PostgresClientSession, on backend: PostgresBackendSession,
        _ answer: ByteBuffer,
        _ harness: Harness
    ) throws -> String {
        var out = RelayOutput()
        client.append(request)
        if case .sendInternal = client.link(backend) {
            #expect(try harness.answer(backend, messages("CZ")) == .internalDone)
            _ = client.advance(.internalDone, toClient: &out)
        }
        _ = harness.take(&harness.backendSaw)
        try harness.pump(client)
        let seen = harness.take(&harness.backendSaw)
        #expect(try harness.answer(backend, answer) == .ready)
        _ = client.advance(.ready, toClient: &out)
        return seen
    }

    /// The response to a query with these commands.
    func commands(_ text: String, _ status: TransactionStatus = .idle) -> ByteBuffer {
        var bytes = ByteBuffer()
        for command in text.split(separator: ";") {
            bytes.writePostgresCommandComplete(String(command.split(separator: " ")[0]))
        }
        bytes.writePostgresReady(status)
        return bytes
    }

    @Test(arguments: [1, 2, 3, 5, 7, 64, 4096]) func `a query is relayed however its bytes are split`(chunk: Int)
        throws
    {
        let harness = Harness()
        let client = harness.client()
        let backend = harness.backend()
        var request = query("SELECT 'something'")
        var out = RelayOutput()
        while let slice = request.readSlice(length: min(chunk, request.readableBytes)), slice.readableBytes > 0 {
            client.append(slice)
            if !client.isLinked, try client.need(&out) == .backend { _ = client.link(backend) }
            if client.isLinked { try harness.pump(client) }
        }
        #expect(harness.backendSaw == query("SELECT 'something'"))
        #expect(try harness.answer(backend, result("SELECT 1"), chunk: chunk) == .ready)
        #expect(harness.clientSaw == result("SELECT 1"))
        guard case .release = client.advance(.ready, toClient: &out) else {
            Issue.record("the backend was not released")
            return
        }
        #expect(!client.isLinked)
    }

    @Test func `a transaction keeps its backend`() throws {
        let harness = Harness()
        let client = harness.client()
        let backend = harness.backend()
        var out = RelayOutput()
        client.append(query("BEGIN"))
        _ = client.link(backend)
        try harness.pump(client)
        #expect(try harness.answer(backend, result("BEGIN", .inTransaction)) == .ready)
        guard case .none = client.advance(.ready, toClient: &out) else {
            Issue.record("the backend was released inside a transaction")
            return
        }
        #expect(client.isInTransaction)
    }

    @Test func `a batch without its Sync keeps the backend, though one before it has ended`() throws {
        let harness = Harness()
        let client = harness.client()
        let backend = harness.backend()
        var requests = prepare("", "INSERT INTO t VALUES (1)")
        requests.writeImmutableBuffer(bind(""))
        requests.moveWriterIndex(to: requests.writerIndex - 5)  // without its Sync
        requests.writePostgresEmpty(FrontendMessage.flush)
        client.append(requests)
        _ = client.link(backend)
        try harness.pump(client)
        #expect(harness.take(&harness.backendSaw) == "PSPBEH")
        // In one read.
        #expect(try harness.answer(backend, messages("1Z12C")) == .moved)
        var sync = ByteBuffer()
        sync.writePostgresEmpty(FrontendMessage.sync)
        client.append(sync)
        try harness.pump(client)
        #expect(try harness.answer(backend, messages("Z")) == .ready)
    }

    @Test func `after an error, messages are skipped until Sync, as on the server`() throws {
        let harness = Harness()
        let client = harness.client()
        let backend = harness.backend()
        var out = RelayOutput()
        var batch = prepare("x", "SELECT broken")
        batch.moveWriterIndex(to: batch.writerIndex - 5)  // without its Sync
        client.append(batch)
        _ = client.link(backend)
        try harness.pump(client)
        #expect(try harness.answer(backend, messages("E")) == .moved)
        client.append(bind("x"))
        try harness.pump(client)
        #expect(harness.types(harness.backendSaw) == "PS")
        #expect(try harness.answer(backend, messages("Z")) == .ready)
        #expect(harness.take(&harness.clientSaw) == "EZ")
        guard case .release = client.advance(.ready, toClient: &out) else {
            Issue.record("the backend was not released")
            return
        }
    }

    @Test func `settings are replayed before anything else runs`() throws {
        let harness = Harness()
        let client = harness.client()
        let first = harness.backend()
        let second = harness.backend()
        var out = RelayOutput()
        client.append(query("SET work_mem = '1MB'"))
        _ = client.link(first)
        try harness.pump(client)
        var done = ByteBuffer()
        done.writePostgresCommandComplete("SET")
        done.writePostgresReady(.idle)
        _ = try harness.answer(first, done)
        _ = client.advance(.ready, toClient: &out)
        #expect(first.settings == client.settings)
        client.append(query("SELECT 1"))
        guard case .sendInternal(let script) = client.link(second) else {
            Issue.record("settings are not replayed")
            return
        }
        #expect(String(buffer: script).contains("SET work_mem = '1MB'"))
        #expect(try harness.answer(second, done) == .internalDone)
        guard case .pump = client.advance(.internalDone, toClient: &out) else {
            Issue.record("requests did not resume")
            return
        }
    }

    @Test func `a settings replay interrupted by a cancel request is retried once`() throws {
        let harness = Harness()
        let (client, backend) = (harness.client(SessionSettings(["jit": .value("off")])), harness.backend())
        var cancelled = ByteBuffer()
        ServerError(code: "57014", message: "canceling statement due to user request").write(to: &cancelled)
        cancelled.writePostgresReady(.idle)
        var out = RelayOutput()
        client.append(query("SELECT 1"))
        guard case .sendInternal(let script) = client.link(backend) else {
            Issue.record("settings are not replayed")
            return
        }
        #expect(try harness.answer(backend, cancelled) == .internalDone)
        guard case .sendInternal(let again) = client.advance(.internalDone, toClient: &out) else {
            Issue.record("the replay was not retried")
            return
        }
        #expect(again == script)
        #expect(try harness.answer(backend, cancelled) == .internalDone)
        guard case .fail = client.advance(.internalDone, toClient: &out) else {
            Issue.record("the replay could be retried forever")
            return
        }
    }

    @Test func `startup parameters that a server refuses do not affect the next client`() throws {
        let harness = Harness()
        let backend = harness.backend()
        let refused = harness.client(SessionSettings(["no_such_parameter": .value("1")]))
        var out = RelayOutput()
        _ = refused.linkForWelcome(backend)
        #expect(try harness.answer(backend, messages("EZ")) == .internalDone)
        guard case .release = refused.advance(.internalDone, toClient: &out) else {
            Issue.record("the backend was not released")
            return
        }
        #expect(refused.welcomeError?.code == "42601")
        guard case .pump = harness.client().link(backend) else {
            Issue.record("the next client reverts settings that were never applied")
            return
        }
    }

    @Test(arguments: [
        ["BEGIN; SET search_path = a; COMMIT; BEGIN; SELECT 1; ROLLBACK"],
        ["SET search_path = a", "BEGIN; SELECT 1; ROLLBACK"],
    ])
    func `a committed setting survives a later rollback in the same pipeline`(texts: [String]) throws {
        let harness = Harness()
        let (client, backend) = (harness.client(), harness.backend())
        var (burst, answer) = (ByteBuffer(), ByteBuffer())
        for text in texts {
            burst.writeImmutableBuffer(query(text))
            answer.writeImmutableBuffer(commands(text))
        }
        _ = try run(burst, of: client, on: backend, answer, harness)
        #expect(!client.isLinked)
        #expect(client.settings == SessionSettings(["search_path": .text("search_path = a")]))
        #expect(backend.settings == client.settings)
    }

    @Test(arguments: ["RESET ALL", "RESET jit", "UNLISTEN *; RESET ALL"])
    func `RESET restores the startup parameters and releases the backend`(text: String) throws {
        let harness = Harness()
        let startup = SessionSettings(["jit": .value("off")])
        let (client, backend) = (harness.client(startup), harness.backend())
        var out = RelayOutput()
        for behind in ["", "SELECT 1"] {
            var requests = query(text)
            if !behind.isEmpty { requests.writeImmutableBuffer(query(behind)) }
            client.append(requests)
            if case .sendInternal = client.link(backend) {
                #expect(try harness.answer(backend, messages("CZ")) == .internalDone)
                _ = client.advance(.internalDone, toClient: &out)
            }
            try harness.pump(client)
            #expect(harness.take(&harness.backendSaw) == "Q")
            #expect(try harness.answer(backend, commands(text)) == .ready)
            var (step, script) = (client.advance(.ready, toClient: &out), "")
            while case .sendInternal(let question) = step {
                script = String(buffer: question)
                #expect(try harness.answer(backend, messages("CZ")) == .internalDone)
                step = client.advance(.internalDone, toClient: &out)
            }
            #expect(script.contains("set_config('jit','off',false)"))
            #expect(client.settings == startup)
            #expect(backend.settings == startup)
            #expect(client.isLinked == !behind.isEmpty)
        }
    }

    @Test func `a parameter set in the same query as a RESET is tracked on the backend`() throws {
        let harness = Harness()
        let client = PostgresClientSession(
            settings: SessionSettings(["timezone": .value("Asia/Tokyo")]), reported: [:],
            defaults: ["TimeZone": "GMT", "DateStyle": "ISO, MDY"], registry: harness.registry)
        let backend = harness.backend()
        var answer = ByteBuffer()
        answer.writePostgresParameterStatus("TimeZone", "GMT")
        answer.writePostgresParameterStatus("DateStyle", "German, DMY")
        answer.writeImmutableBuffer(commands("RESET;SET"))
        _ = try run(query("RESET timezone; SET datestyle = German"), of: client, on: backend, answer, harness)
        #expect(backend.settings == SessionSettings(["datestyle": .value("German, DMY")]))
        #expect(
            client.settings
                == SessionSettings(["timezone": .value("Asia/Tokyo"), "datestyle": .value("German, DMY")]))
    }

    @Test(arguments: [("RESET ALL", "CZ"), ("DISCARD ALL", "SSCZ")])
    func `DISCARD ALL reports the original user and RESET ALL does not`(text: String, expected: String) throws {
        let harness = Harness()
        let defaults = ["session_authorization": "postgres", "is_superuser": "on"]
        let client = PostgresClientSession(
            settings: .none, reported: defaults, defaults: defaults, registry: harness.registry)
        let backend = PostgresBackendSession(reported: defaults, processID: 1, secret: [1])
        var answer = ByteBuffer()
        answer.writePostgresParameterStatus("session_authorization", "app")
        answer.writePostgresParameterStatus("is_superuser", "off")
        answer.writeImmutableBuffer(commands("SET"))
        _ = try run(query("SET SESSION AUTHORIZATION app"), of: client, on: backend, answer, harness)
        var out = RelayOutput()
        client.append(query(text))
        _ = try client.need(&out)
        let sent = out.take() ?? ByteBuffer()
        #expect(harness.types(sent) == expected)
    }

    @Test func `a backend stays pinned after a failed audit until one succeeds`() throws {
        let harness = Harness()
        let (client, backend) = (harness.client(), harness.backend())
        var out = RelayOutput()
        for (audit, isKept) in [("EZ", true), ("CZ", false)] {
            client.append(query("DO 'BEGIN END'"))
            if !client.isLinked { _ = client.link(backend) }
            try harness.pump(client)
            #expect(try harness.answer(backend, messages("CZ")) == .ready)
            guard case .sendInternal = client.advance(.ready, toClient: &out) else {
                Issue.record("no audit")
                return
            }
            #expect(try harness.answer(backend, messages(audit)) == .internalDone)
            _ = client.advance(.internalDone, toClient: &out)
            #expect(client.isLinked == isKept)
            #expect(client.isPinned == isKept)
        }
    }

    @Test func `a notification that arrives during an internal query reaches the client`() throws {
        let harness = Harness()
        let (client, backend) = (harness.client(), harness.backend())
        var out = RelayOutput()
        client.append(query("LISTEN news; DROP TABLE t"))
        _ = client.link(backend)
        try harness.pump(client)
        #expect(try harness.answer(backend, messages("CCZ")) == .ready)
        guard case .sendInternal = client.advance(.ready, toClient: &out) else {
            Issue.record("no audit")
            return
        }
        _ = harness.take(&harness.clientSaw)
        #expect(try harness.answer(backend, messages("CAZ")) == .internalDone)
        #expect(harness.take(&harness.clientSaw) == "A")
    }

    @Test func `a batch behind a partial message keeps the backend until its Sync`() throws {
        let harness = Harness()
        let (client, backend) = (harness.client(), harness.backend())
        var out = RelayOutput()
        var (first, rest) = (query("SELECT 1"), ByteBuffer())
        rest.writePostgresMessage(FrontendMessage.copyData) { $0.writeString("ignored") }
        first.writeBytes(rest.readBytes(length: 8) ?? [])
        client.append(first)
        _ = client.link(backend)
        try harness.pump(client)
        _ = client.advance(try harness.answer(backend, messages("CZ")), toClient: &out)
        for request in [prepare("", "BEGIN"), bind("")] { rest.writeBytes(request.readableBytesView.dropLast(5)) }
        // The first byte of a Flush, and then the others.
        rest.writeInteger(FrontendMessage.flush)
        for (bytes, answer) in [(rest, "12C"), (ByteBuffer(integer: UInt32(4)), "")] {
            client.append(bytes)
            try harness.pump(client)
            let isFree = client.takeSilentEnd()
            #expect(!isFree)
            _ = try harness.answer(backend, messages(answer))
        }
    }

    @Test func `a COPY that fails mid-message releases the backend once the message ends`() throws {
        let harness = Harness()
        let (client, backend) = (harness.client(), harness.backend())
        var out = RelayOutput()
        client.append(query("COPY t FROM STDIN"))
        _ = client.link(backend)
        try harness.pump(client)
        #expect(try harness.answer(backend, messages("G")) == .moved)
        var data = ByteBuffer()
        data.writePostgresMessage(FrontendMessage.copyData) { $0.writeString("no number") }
        if let head = data.readSlice(length: 8) { client.append(head) }
        try harness.pump(client)
        #expect(try harness.answer(backend, messages("EZ")) == .ready)
        guard case .pump = client.advance(.ready, toClient: &out) else {
            Issue.record("the server still waits for the rest")
            return
        }
        var isFree = client.takeSilentEnd()
        #expect(!isFree)
        client.append(data)
        try harness.pump(client)
        isFree = client.takeSilentEnd()
        #expect(isFree)
        guard case .release = client.advance(.ready, toClient: &out) else {
            Issue.record("the backend was not released")
            return
        }
    }

    @Test func `a COPY in the same query as a RESET receives its data`() throws {
        let harness = Harness()
        let startup = SessionSettings(["application_name": .value("psql")])
        let (client, backend) = (harness.client(startup), harness.backend())
        backend.detach(settings: startup)
        client.append(query("SET ROLE a; COPY t FROM STDIN; RESET ROLE"))
        _ = client.link(backend)
        try harness.pump(client)
        #expect(harness.take(&harness.backendSaw) == "Q")
        #expect(try harness.answer(backend, messages("CG")) == .moved)
        client.append(messages("dc"))
        client.append(query("SELECT 1"))
        try harness.pump(client)
        #expect(harness.take(&harness.backendSaw) == "dc")
    }

    @Test func `a DISCARD ALL needs no backend`() throws {
        let harness = Harness()
        let client = harness.client()
        client.append(query("DISCARD ALL"))
        var out = RelayOutput()
        #expect(try client.need(&out) == .bytes)
        #expect(harness.types(out.take() ?? ByteBuffer()) == "CZ")
    }

    @Test(arguments: ["SET ROLE limited", "SELECT set_config('app.tenant', 'b', false)"], [false, true])
    func `a session does not outlive an acknowledged setting`(text: String, isPipelined: Bool) throws {
        let harness = Harness()
        let (client, backend) = (harness.client(), harness.backend())
        var out = RelayOutput()
        client.append(query(text))
        if isPipelined { client.append(query("SELECT pg_sleep(10)")) }
        _ = client.link(backend)
        try harness.pump(client)
        _ = client.advance(try harness.answer(backend, result("SET")), toClient: &out)
        let loss = client.backendLost(ServerError(code: "08006", message: "gone"), toClient: &out)
        #expect(loss == .fatal || client.settings != .none)
    }

    @Test(arguments: [7, 500, 70_000])
    func `the audit asks for the custom parameters of a long query, however it is split`(chunk: Int) throws {
        let harness = Harness()
        let (client, backend) = (harness.client(), harness.backend())
        let filler = "SELECT '\(String(repeating: "set sail. Then reset_config(x) ", count: 10_000))';"
        var bytes = query(
            "SET a.first = 1; \(filler) SELECT \"set_config\"('a.middle', '', false); \(filler) set session a.last TO 1"
        )
        _ = client.link(backend)
        while bytes.readableBytes > 0, let piece = bytes.readSlice(length: min(chunk, bytes.readableBytes)) {
            client.append(piece)
            try harness.pump(client)
        }
        var out = RelayOutput()
        guard case .sendInternal(let sent) = client.advance(try harness.answer(backend, result("SET")), toClient: &out)
        else {
            Issue.record("there is no audit")
            return
        }
        #expect(sent == query(Audit.script(customNames: ["a.first", "a.middle", "a.last"])))
        #expect(!client.isPinned)
    }

    @Test(arguments: [(1000, 1, false), (1001, 1, true), (1, 1024, true)])
    func `only so many custom parameters are remembered`(count: Int, nameBytes: Int, isPinned: Bool) throws {
        let harness = Harness()
        let (client, backend) = (harness.client(), harness.backend())
        let name = "a." + String(repeating: "n", count: nameBytes)
        let calls = (0..<count).map { "set_config('\(name)\($0)', '', false)" }
        client.append(query("SELECT " + calls.joined(separator: ",")))
        _ = client.link(backend)
        try harness.pump(client)
        _ = try harness.answer(backend, result("SELECT 1"))
        #expect(client.isPinned == isPinned)
    }

    @Test(arguments: [1000, 1001]) func `SET counts toward the limit on custom parameters`(count: Int) throws {
        let harness = Harness()
        let (client, backend) = (harness.client(), harness.backend())
        let text = (0..<count).map { "SET a.n\($0) = 1" }.joined(separator: ";")
        _ = try run(query(text), of: client, on: backend, commands(text), harness)
        #expect(client.isPinned == (count > 1000))
    }

    /// Parses an unnamed statement and binds portals to it.
    private func open(_ portals: [String], for text: String) -> ByteBuffer {
        var bytes = ByteBuffer()
        for (kind, strings, zeros) in [(FrontendMessage.parse, ["", text], 2)]
            + portals.map({ (FrontendMessage.bind, [$0, ""], 6) })
        {
            bytes.writePostgresMessage(kind) { body in
                for string in strings { body.writePostgresString(string) }
                body.writeRepeatingByte(0, count: zeros)
            }
        }
        return bytes
    }

    @Test(arguments: [1000, 1001])
    func `only so many portals that change the session are remembered`(count: Int) throws {
        let harness = Harness()
        let client = harness.client()
        client.append(open((0..<count).map { "p\($0)" }, for: "SET ROLE limited"))
        _ = client.link(harness.backend())
        try harness.pump(client)
        #expect(client.isPinned == (count > 1000))
    }

    @Test func `a portal is recognized by the part of its name that the server keeps`() throws {
        let harness = Harness()
        let (client, backend) = (harness.client(), harness.backend())
        let kept = String(repeating: "p", count: 63)
        var bytes = open([kept + "1"], for: "LISTEN news")
        bytes.writePostgresMessage(FrontendMessage.execute) {
            $0.writePostgresString(kept + "2")
            $0.writeInteger(UInt32(0))
        }
        client.append(bytes)
        _ = client.link(backend)
        try harness.pump(client)
        var answer = messages("12")
        answer.writePostgresCommandComplete("LISTEN")
        _ = try harness.answer(backend, answer)
        #expect(client.isPinned)
    }

    @Test func `a flood of Close behind a slow query goes to the server, and each is answered once`() throws {
        let harness = Harness()
        let (client, backend) = (harness.client(), harness.backend())
        var bytes = query("SELECT pg_sleep(600)")
        for _ in 0..<3000 { bytes.writePostgresMessage(FrontendMessage.close) { $0.writePostgresString("Sname") } }
        client.append(bytes)
        _ = client.link(backend)
        try harness.pump(client)
        let forwarded = harness.types(harness.backendSaw).count { $0 == "C" }
        #expect(forwarded > 1500)
        var answer = result("SELECT 1")
        for _ in 0..<forwarded { answer.writePostgresEmpty(BackendMessage.closeComplete) }
        _ = try harness.answer(backend, answer)
        #expect(harness.types(harness.clientSaw) == "TDCZ" + String(repeating: "3", count: 3000))
    }

    @Test func `input that never ends at a message boundary does not pile up`() throws {
        let client = Harness().client()
        var out = RelayOutput()
        client.append(ByteBuffer(bytes: [FrontendMessage.flush]))
        for _ in 0..<1000 {
            client.append(ByteBuffer(bytes: [0, 0, 0, 4, FrontendMessage.flush]))
            #expect(try client.need(&out) == .bytes)
        }
        #expect(try #require(client.pending).writerIndex < 100)
    }

    @Test func `losing a backend fails the pending request but keeps the client connected`() throws {
        let harness = Harness()
        let client = harness.client()
        let backend = harness.backend()
        var out = RelayOutput()
        client.append(query("SELECT 1"))
        _ = client.link(backend)
        try harness.pump(client)
        #expect(client.backendLost(ServerError(code: "08006", message: "gone"), toClient: &out) == .answered)
        #expect(harness.types(out.take() ?? ByteBuffer()) == "EZ")
    }

    @Test(arguments: [("12C", "S"), ("12G", "dcS"), ("12E", "S"), ("1", "ES")])
    func `a batch that loses its backend before Sync gets exactly one error`(answered: String, rest: String) throws {
        let harness = Harness()
        let (client, backend) = (harness.client(), harness.backend())
        var batch = prepare("a", "INSERT INTO t VALUES (1)")
        batch.moveWriterIndex(to: batch.writerIndex - 5)  // without its Sync
        batch.writeImmutableBuffer(bind("a"))
        batch.moveWriterIndex(to: batch.writerIndex - 5)
        client.append(batch)
        _ = client.link(backend)
        try harness.pump(client)
        #expect(try harness.answer(backend, messages(answered)) == .moved)
        var out = RelayOutput()
        #expect(client.backendLost(ServerError(code: "08006", message: "gone"), toClient: &out) == .answered)
        if let bytes = out.take() { harness.clientSaw.writeImmutableBuffer(bytes) }
        client.append(messages(rest))
        #expect(try client.need(&out) == .bytes)
        if let bytes = out.take() { harness.clientSaw.writeImmutableBuffer(bytes) }
        #expect(harness.take(&harness.clientSaw) == answered + (answered.hasSuffix("E") ? "Z" : "EZ"))
    }

    @Test(arguments: ["", "named"]) func `an extended-protocol pin records its statement`(name: String) throws {
        let harness = Harness()
        let client = harness.client()
        let backend = harness.backend()
        var batch = prepare(name, "LISTEN news; -- of today")
        batch.moveWriterIndex(to: batch.writerIndex - 5)
        batch.writeImmutableBuffer(bind(name))
        client.append(batch)
        _ = client.link(backend)
        try harness.pump(client)
        #expect(try harness.answer(backend, messages("12CZ")) == .ready)
        #expect(client.pins == .listen)
        #expect(client.pinnedBy.hasPrefix("LISTEN news"))
    }
}
