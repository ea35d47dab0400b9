// SPDX-License-Identifier: Apache-2.0

internal import MySQLWire
internal import NIOCore
internal import ProxyCore

/// A session with a MariaDB or MySQL server: one prepared statement at a time, with results in the binary form.
///
/// <https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_command_phase_ps.html>, with EOF packets.
final class MySQLSession: SQLSession, @unchecked Sendable {  // Calls are serial; `end` reads only constants.
    private static let payloadBytesMax = 16 << 20
    private static let syntaxError: UInt16 = 1064
    private static let cannotPrepare: UInt16 = 1295
    private static let deadlock: UInt16 = 1213
    /// A changed record and a full lock table. Settings decide whether these roll the transaction back.
    private static let conflicts: Set<UInt16> = [1020, 1206]
    private static let lockTimeout: UInt16 = 1205
    /// Overrides the server's defaults and `init_connect`. Without autocommit, a statement outside a transaction would
    /// be rolled back when its session ends. The collation is the one that the server's own client would have.
    private static let settings = "SET NAMES utf8mb4, autocommit = 1"

    private let server: SQLServer
    private let login: SQLLogin
    private let stream: ServerStream
    /// The name of a lock that the session holds. Unlike its ID, it means no other session after a failover.
    private let name = "borealis-\(UInt64.random(in: .min ... .max))"
    private var buffer: ByteBuffer
    private var reader = MySQLPayloadReader(limit: MySQLSession.payloadBytesMax)
    /// Whether the server has rolled the transaction back. Unlike PostgreSQL, it still executes later statements.
    private var isRolledBack = false
    /// Whether the transaction has ended in a failed statement that may have committed it or rolled it back.
    private var isInDoubt = false
    private var latestStatement = ""

    init(_ server: SQLServer, _ login: SQLLogin) throws {
        let stream = try ServerStream(to: server)
        var buffer = ByteBuffer()
        try Self.logIn(login, stream, &buffer)
        self.server = server
        self.login = login
        self.stream = stream
        self.buffer = buffer
        defer { stream.beginStatements() }
        try command("\(Self.settings), @borealis = GET_LOCK('\(name)', 0)")
        guard let database = login.database else { return }
        try send(.initDatabase) { $0.writeString(database) }
        _ = try answer()
    }

    private static func logIn(_ login: SQLLogin, _ stream: ServerStream, _ buffer: inout ByteBuffer) throws {
        // Have UPDATE report matched rows, as AWS's Data API does.
        var machine = MySQLBackendLogin(
            credentials: BackendCredentials(user: login.user, password: login.password), tls: .verifyFull,
            flags: [.foundRows, .preparedMultiResults], verifiesServer: true)
        while true {
            switch try machine.receive(&buffer) {
            case .more: try stream.read(into: &buffer)
            case .send(let bytes): try stream.write(bytes)
            case .startTLS(let request):
                try stream.write(request)
                try stream.startTLS()
                try stream.write(machine.encryptedNow())
            case .ready: return
            case .fail(let error): throw failure(error)
            }
        }
    }

    /// Formats the error as AWS's Data API does.
    private static func failure(_ error: MySQLServerError) -> SQLFailure {
        .refused(
            "\(error.message); Error code: \(error.code); SQLState: \(error.state)",
            isSyntax: error.code == syntaxError)
    }

    // MARK: - SQLSession

    func run(
        _ statement: String, _ values: [SQLParameter], bytesMax: Int, hasColumns: Bool
    ) throws -> SQLResult {
        latestStatement = statement
        try send(.prepare) { $0.writeString(statement) }
        let head = try receive()
        if values.isEmpty, Self.first(head) == 0xff, try MySQLServerError(reading: head).code == Self.cannotPrepare {
            // Such as SAVEPOINT and CREATE TRIGGER in MySQL.
            try send(.query) { $0.writeString(statement) }
            return try readResults(bytesMax: bytesMax, hasColumns: hasColumns, isText: true)
        }
        let (number, places) = try readPreparation(try checked(head))
        defer { try? send(.closeStatement) { $0.writeInteger(number, endianness: .little) } }
        guard places == values.count else {
            throw SQLFailure.refused("The statement contains a ? placeholder: use :name and supply that parameter")
        }
        try send(.execute) { payload in
            payload.writeInteger(number, endianness: .little)
            // No cursor, one iteration.
            payload.writeInteger(UInt8(0))
            payload.writeInteger(UInt32(1), endianness: .little)
            Self.write(values, to: &payload)
        }
        return try readResults(bytesMax: bytesMax, hasColumns: hasColumns, isText: false)
    }

    func begin() throws {
        // Keep statements after a deadlock or an implicit commit uncommitted until `finish`, too.
        try command("SET autocommit = 0")
        try command("START TRANSACTION")
    }

    func finish(commits: Bool) throws -> Bool {
        guard !commits || !isInDoubt else {
            try command("ROLLBACK")
            throw SQLFailure.refused(
                "A failed statement has ended the transaction. The earlier statements may have been committed or "
                    + "rolled back. The later ones were rolled back.")
        }
        let commits = commits && !isRolledBack
        try command(commits ? "COMMIT" : "ROLLBACK")
        return commits
    }

    func end() {
        // The server would not notice a disconnect until the statement finishes.
        if let other = try? MySQLSession(server, login) {
            try? other.command("KILL IS_USED_LOCK('\(name)')")
            other.close()
        }
        stream.end()
    }

    func close() {
        try? send(.quit)
        stream.end()
    }

    // MARK: - Statements

    /// Reads the rest of a prepare response. Returns the statement's id and its number of placeholders.
    private func readPreparation(_ first: ByteBuffer) throws -> (number: UInt32, places: Int) {
        var head = first
        guard head.readInteger(as: UInt8.self) == 0,
            let number = head.readInteger(endianness: .little, as: UInt32.self),
            let columns = head.readInteger(endianness: .little, as: UInt16.self),
            let places = head.readInteger(endianness: .little, as: UInt16.self)
        else { throw MySQLWireError.malformed }
        // Skip the definitions and their EOF packets. The result repeats the column definitions.
        for count in [places, columns] where count > 0 {
            for _ in 0...count { _ = try answer() }
        }
        return (number, Int(places))
    }

    /// Writes the NULL bitmap, the types and the values.
    private static func write(_ values: [SQLParameter], to payload: inout ByteBuffer) {
        guard !values.isEmpty else { return }
        var nulls = [UInt8](repeating: 0, count: (values.count + 7) / 8)
        for (index, value) in values.enumerated() where value == .null { nulls[index / 8] |= 1 << (index % 8) }
        payload.writeBytes(nulls)
        payload.writeInteger(UInt8(1))
        for value in values { payload.writeInteger(value.mysqlType, endianness: .little) }
        for value in values { value.writeMySQL(to: &payload) }
    }

    /// A procedure can return several results. Only the first is kept.
    ///
    /// - Parameter isText: whether the rows are in the text protocol, whose values are all returned as strings
    private func readResults(bytesMax: Int, hasColumns: Bool, isText: Bool) throws -> SQLResult {
        let first = try readResult(bytesMax: bytesMax, hasColumns: hasColumns, isText: isText)
        var status = first.status
        while status.contains(.moreResults) {
            status = try readResult(bytesMax: bytesMax, hasColumns: false, isText: isText).status
        }
        return first.result
    }

    /// Reads one result. Its status tells whether more follow.
    private func readResult(
        bytesMax: Int, hasColumns: Bool, isText: Bool
    ) throws -> (result: SQLResult, status: MySQLStatus) {
        var result = SQLResult()
        var head = try answer()
        if Self.first(head) == 0 {
            let end = try MySQLOK(reading: head)
            result.updated = Int64(clamping: end.affectedRows)
            result.generated = end.lastInsertID == 0 ? nil : end.lastInsertID
            return (result, end.status)
        }
        guard let count = head.readLengthEncoded() else { throw MySQLWireError.malformed }
        let columns = try (0..<count).map { _ in try MySQLColumn(reading: answer()) }
        // MySQL does not announce the OK that follows a procedure's OUT parameters.
        let unannounced: MySQLStatus = try Self.status(ofEOF: answer()).contains(.outParameters) ? .moreResults : []
        result.labels = columns.map(\.label)
        if hasColumns { result.columns = columns.map(\.described) }
        var rows: [[SQLValue]] = []
        var size = 0
        while true {
            let row = try answer()
            if Self.first(row) == 0xfe, row.readableBytes < 9 {
                result.rows = rows
                return (result, try Self.status(ofEOF: row).union(unannounced))
            }
            // A NULL is one bit here, but takes as much memory as any value. PostgreSQL sends four bytes per field.
            size += row.readableBytes + 4 * columns.count
            guard size <= bytesMax else { throw SQLFailure.tooLarge }
            rows.append(try isText ? MySQLValue.readText(row, count: columns.count) : MySQLValue.read(row, columns))
        }
    }

    // MARK: - Packets

    /// Runs a statement that has neither values nor a result.
    private func command(_ text: String) throws {
        try send(.query) { $0.writeString(text) }
        _ = try answer()
    }

    private func send(_ command: MySQLCommand, _ body: (inout ByteBuffer) -> Void = { _ in }) throws {
        try stream.write(MySQLPacket.command(command, body))
    }

    private static func first(_ payload: ByteBuffer) -> UInt8? {
        payload.getInteger(at: payload.readerIndex, as: UInt8.self)
    }

    /// The status follows the header byte and the warning count.
    private static func status(ofEOF payload: ByteBuffer) throws -> MySQLStatus {
        guard let status = payload.getInteger(at: payload.readerIndex + 3, endianness: .little, as: UInt16.self) else {
            throw MySQLWireError.malformed
        }
        return MySQLStatus(rawValue: status)
    }

    /// Returns the next payload, or throws if it is an error packet.
    private func answer() throws -> ByteBuffer { try checked(receive()) }

    private func checked(_ payload: ByteBuffer) throws -> ByteBuffer {
        guard Self.first(payload) == 0xff else { return payload }
        let error = try MySQLServerError(reading: payload)
        if error.code == Self.deadlock { isRolledBack = true }
        if Self.conflicts.contains(error.code), try !isInTransaction() { isRolledBack = true }
        // DDL commits before it waits for its lock, and a procedure's handler may roll back.
        if !isRolledBack, error.code == Self.lockTimeout || isCalling, try !isInTransaction() { isInDoubt = true }
        throw Self.failure(error)
    }

    /// Whether the latest statement runs a procedure or a block.
    private var isCalling: Bool {
        Array(latestStatement.utf8).withUnsafeBytes { MySQLClassifier().effects(of: $0) }.flags.contains(.calls)
    }

    /// Errors carry no status.
    private func isInTransaction() throws -> Bool {
        try send(.query) { $0.writeString("DO 0") }
        return try MySQLOK(reading: receive()).status.contains(.inTransaction)
    }

    private func receive() throws -> ByteBuffer {
        do {
            while true {
                if let (payload, _) = try reader.read(from: &buffer) { return payload }
                try stream.read(into: &buffer)
            }
        } catch MySQLWireError.tooLong(_) {
            throw SQLFailure.tooLarge
        }
    }
}
