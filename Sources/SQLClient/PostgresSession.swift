// SPDX-License-Identifier: Apache-2.0

internal import ClientText
internal import NIOCore
internal import PostgresWire
internal import ProxyCore

/// A session with a PostgreSQL server: one statement at a time by the extended protocol, with results as text.
///
/// <https://www.postgresql.org/docs/current/protocol-flow.html#PROTOCOL-FLOW-EXT-QUERY>
final class PostgresSession: SQLSession, @unchecked Sendable {  // Calls are serial; `end` reads only constants.
    private static let messageBytesMax = 16 << 20
    /// A description of columns is far shorter.
    private static let catalogBytesMax = 4 << 20
    /// The output formats that result parsing relies on. They override the user's defaults. Timestamps are returned in
    /// UTC without an offset, so parameters must be read in UTC too.
    private static let formats = """
        SET client_encoding = 'UTF8'; SET DateStyle = 'ISO'; SET bytea_output = 'hex'; SET extra_float_digits = 1;
        SET TimeZone = 'UTC'
        """
    /// The command tags of statements that change rows.
    private static let changes = ["INSERT", "UPDATE", "DELETE", "MERGE"]

    private struct Answer {
        var columns: [PostgresColumn]?
        var rows: [[String?]] = []
        /// `INSERT 0 1`
        var tag = ""
    }

    private let server: SQLServer
    private let stream: ServerStream
    private let processID: UInt32
    private let secret: [UInt8]
    private var buffer: ByteBuffer

    init(_ server: SQLServer, _ login: SQLLogin) throws {
        let stream = try ServerStream(to: server)
        var buffer = ByteBuffer()
        let session = try Self.logIn(login, stream, &buffer)
        self.server = server
        self.stream = stream
        self.buffer = buffer
        processID = session.processID
        secret = session.secret
        try command(Self.formats)
        stream.beginStatements()
    }

    private static func logIn(
        _ login: SQLLogin, _ stream: ServerStream, _ buffer: inout ByteBuffer
    ) throws -> PostgresBackendSession {
        // Even without TLS, the server must prove that it knows the password.
        var machine = PostgresBackendLogin(
            credentials: BackendCredentials(user: login.user, password: login.password),
            database: login.database ?? login.user, tls: .prefer,
            clientNonce: Base64.encode((0..<18).map { _ in UInt8.random(in: .min ... .max) }), verifiesServer: true)
        try stream.write(machine.start())
        while true {
            let action = try machine.receive(&buffer) { salt, iterations in
                PasswordDigests.saltedPassword(login.password, salt: salt, iterations: iterations)
            }
            switch action {
            case .more: try stream.read(into: &buffer)
            case .send(let bytes): try stream.write(bytes)
            case .startTLS:
                try stream.startTLS()
                try stream.write(machine.encrypted())
            case .ready(let session): return session
            case .fail(let error): throw failure(error)
            }
        }
    }

    /// Formats the error as AWS's Data API does, which omits the detail because it contains row values.
    private static func failure(_ error: ServerError) -> SQLFailure {
        // The server is shutting down or not yet accepting connections.
        guard !error.code.hasPrefix("57P") else { return .disconnected(error.message) }
        let hint = error.hint.map { "; Hint: \($0)" } ?? ""
        return .refused(
            "\(error.severity): \(error.message)\(hint); SQLState: \(error.code)", isSyntax: error.code == "42601")
    }

    // MARK: - SQLSession

    func run(
        _ statement: String, _ values: [SQLParameter], bytesMax: Int, hasColumns: Bool
    ) throws -> SQLResult {
        let answer = try ask(statement, values, bytesMax: bytesMax)
        var result = SQLResult()
        let words = answer.tag.split(separator: " ")
        let isChange = words.first.map { Self.changes.contains(String($0)) } ?? false
        // Without a result set, a tag such as `SELECT 5` counts the rows that CREATE TABLE AS inserted.
        if isChange || answer.columns == nil { result.updated = words.last.flatMap { Int64($0) } ?? 0 }
        guard let columns = answer.columns else { return result }
        for column in columns {
            guard let name = PostgresValue.unsupported[column.type] else { continue }
            throw SQLFailure.unsupported("the unsupported data type \(name)")
        }
        result.labels = columns.map(\.name)
        result.rows = try answer.rows.map { row in
            try zip(row, columns).map { text, column in try PostgresValue.read(text, of: column.type) }
        }
        if hasColumns { result.columns = try describe(columns) }
        return result
    }

    func begin() throws { try command("BEGIN") }

    func finish(commits: Bool) throws -> Bool { try command(commits ? "COMMIT" : "ROLLBACK").tag == "COMMIT" }

    func end() {
        if let other = try? ServerStream(to: server) {
            var request = ByteBuffer()
            StartupPacket.writeCancel(processID: processID, secret: secret, to: &request)
            try? other.write(request)
            // The server closes the connection once it has forwarded the request.
            var nothing = ByteBuffer()
            try? other.read(into: &nothing)
        }
        stream.end()
    }

    func close() {
        var goodbye = ByteBuffer()
        goodbye.writePostgresEmpty(FrontendMessage.terminate)
        try? stream.write(goodbye)
        stream.end()
    }

    // MARK: - Columns

    /// Queries the catalog for the column details that RowDescription lacks.
    private func describe(_ columns: [PostgresColumn]) throws -> [SQLColumn] {
        guard !columns.isEmpty else { return [] }
        let asked = columns.enumerated().map { place, column in
            "(\(place), \(column.table)::pg_catalog.oid, \(column.attribute), \(column.type)::pg_catalog.oid)"
        }
        let answer = try ask(
            """
            SELECT t.typname, t.typtype \(op: "=") 'e', c.relname, a.attname, a.attnotnull,
                a.attidentity \(op: "<>") ''
                OR pg_catalog.starts_with(pg_catalog.pg_get_expr(d.adbin, d.adrelid), 'nextval(')
            FROM (VALUES \(asked.joined(separator: ", "))) AS asked (place, relation, attribute, type)
            JOIN pg_catalog.pg_type t ON t.oid \(op: "=") asked.type
            LEFT JOIN pg_catalog.pg_attribute a
                ON a.attrelid \(op: "=") asked.relation AND a.attnum \(op: "=") asked.attribute
            LEFT JOIN pg_catalog.pg_class c ON c.oid \(op: "=") a.attrelid
            LEFT JOIN pg_catalog.pg_attrdef d ON d.adrelid \(op: "=") a.attrelid AND d.adnum \(op: "=") a.attnum
            ORDER BY place
            """, [], bytesMax: Self.catalogBytesMax)
        return zip(columns, answer.rows).map { column, facts in
            column.described(
                typeName: facts[0] ?? "", isEnum: facts[1] == "t", table: facts[2] ?? "", name: facts[3],
                isNullable: facts[4] != "t", isAutoIncrement: facts[5] == "t")
        }
    }

    // MARK: - Messages

    /// Runs statements that have neither values nor results.
    @discardableResult
    private func command(_ text: String) throws -> Answer {
        var bytes = ByteBuffer()
        bytes.writePostgresQuery(text)
        try stream.write(bytes)
        return try answer(bytesMax: 0)
    }

    private func ask(_ statement: String, _ values: [SQLParameter], bytesMax: Int) throws -> Answer {
        var bytes = ByteBuffer()
        bytes.writePostgresMessage(FrontendMessage.parse) { body in
            body.writePostgresString("")
            body.writePostgresString(statement)
            body.writeInteger(UInt16(values.count))
            for value in values { body.writeInteger(value.postgresType) }
        }
        bytes.writePostgresMessage(FrontendMessage.bind) { body in
            body.writePostgresString("")
            body.writePostgresString("")
            body.writeInteger(UInt16(values.count))
            for value in values { body.writeInteger(value.postgresFormat) }
            body.writeInteger(UInt16(values.count))
            for value in values { value.writePostgres(to: &body) }
            // Results as text.
            body.writeInteger(UInt16(0))
        }
        bytes.writePostgresMessage(FrontendMessage.describe) { body in
            body.writeInteger(UInt8(ascii: "P"))
            body.writePostgresString("")
        }
        bytes.writePostgresMessage(FrontendMessage.execute) { body in
            body.writePostgresString("")
            body.writeInteger(UInt32(0))
        }
        // Aborts a COPY FROM STDIN, which may or may not swallow the Sync. It is ignored after any other statement.
        bytes.writePostgresMessage(FrontendMessage.copyFail) { body in
            body.writePostgresString("COPY FROM STDIN is not supported")
        }
        bytes.writePostgresEmpty(FrontendMessage.sync)
        try stream.write(bytes)
        return try answer(bytesMax: bytesMax)
    }

    /// Reads up to ReadyForQuery. Throws the first error that the server reports.
    private func answer(bytesMax: Int) throws -> Answer {
        var answer = Answer()
        var failure: SQLFailure?
        var size = 0
        while true {
            let (kind, message) = try receive()
            let (start, limit) = (message.readerIndex, message.writerIndex)
            switch kind {
            case BackendMessage.rowDescription: answer.columns = try PostgresColumn.read(message)
            case BackendMessage.dataRow:
                size += message.readableBytes
                guard size <= bytesMax else { throw SQLFailure.tooLarge }
                guard let row = message.postgresTextRow(at: start, limit: limit) else {
                    throw PostgresWireError.malformed(kind: kind)
                }
                answer.rows.append(row)
            case BackendMessage.commandComplete:
                answer.tag = message.postgresString(at: start + 5, limit: limit)?.text ?? ""
            case BackendMessage.error:
                let error = try ServerError(body: message, from: start + 5, limit: limit)
                // Any other severity ends the session, without ReadyForQuery.
                guard error.severity == "ERROR" else { throw SQLFailure.disconnected(error.message) }
                failure = failure ?? Self.failure(error)
            case BackendMessage.ready:
                if let failure { throw failure }
                return answer
            default: break
            }
        }
    }

    /// The next message, with its type and its length in front.
    private func receive() throws -> (kind: UInt8, message: ByteBuffer) {
        while true {
            if let header = try buffer.postgresHeader(at: buffer.readerIndex) {
                guard header.total <= Self.messageBytesMax else { throw SQLFailure.tooLarge }
                if let message = buffer.readSlice(length: header.total) { return (header.kind, message) }
            }
            try stream.read(into: &buffer)
        }
    }
}
