// SPDX-License-Identifier: Apache-2.0

internal import ClientText
package import Engines

/// A database server's address and certificate authority.
package struct SQLServer: Sendable {
    let engine: EngineKind
    /// An IPv4 address.
    let host: String
    let port: Int
    /// The path of the CA certificate that the server's certificate is verified against.
    let authority: String

    package init(engine: EngineKind, host: String, port: Int, authority: String) {
        self.engine = engine
        self.host = host
        self.port = port
        self.authority = authority
    }

    /// Opens a session. May block for seconds, or longer during a failover.
    package func logIn(_ login: SQLLogin) throws -> any SQLSession {
        switch engine {
        case .postgres: return try PostgresSession(self, login)
        case .mariadb: return try MySQLSession(self, login)
        }
    }
}

package struct SQLLogin: Sendable {
    let user: String
    let password: Secret
    /// The initial database. Nil means none, or in PostgreSQL the database named after the user.
    package let database: String?

    package init(user: String, password: String, database: String?) {
        self.user = user
        self.password = Secret(password)
        self.database = database
    }
}

/// A user's session with a database server. Calls block and must not overlap, but `end` may be called at any time.
package protocol SQLSession: AnyObject, Sendable {
    /// Runs one statement.
    ///
    /// - Parameters:
    ///   - values: the placeholders' values, in order
    ///   - bytesMax: the maximum size of the result on the wire
    ///   - hasColumns: whether to fill in the result's `columns`
    func run(
        _ statement: String, _ values: [SQLParameter], bytesMax: Int, hasColumns: Bool
    ) throws -> SQLResult
    func begin() throws
    /// Ends the transaction and returns whether it committed. In PostgreSQL, it cannot commit after a failed statement.
    func finish(commits: Bool) throws -> Bool
    /// Cancels the running statement and ends the session. May block for seconds.
    func end()
    func close()
}

/// Why a login or statement failed.
package enum SQLFailure: Error, Equatable {
    /// The server rejected the login or statement with this message.
    case refused(String, isSyntax: Bool = false)
    /// The result contains something that cannot be returned, such as "a multidimensional array".
    case unsupported(String)
    /// The result exceeds the size limit. The session must be closed.
    case tooLarge
    /// The connection could not be established or was lost.
    case disconnected(String)
}

/// The value bound to a placeholder.
package enum SQLParameter: Sendable, Equatable {
    /// The SQL type of a text value.
    package enum TextType: String, Sendable {
        case text = ""
        case date = "DATE"
        case decimal = "DECIMAL"
        case json = "JSON"
        case time = "TIME"
        case timestamp = "TIMESTAMP"
        case uuid = "UUID"
    }

    case null
    case boolean(Bool)
    case integer(Int64)
    case double(Double)
    case bytes([UInt8])
    case text(String, TextType)

    /// Its approximate size on the wire.
    package var size: Int {
        switch self {
        case .bytes(let bytes): bytes.count
        case .text(let text, _): text.utf8.count
        default: 8
        }
    }
}

package enum SQLValue: Sendable, Equatable {
    /// An array's element type.
    package enum ElementKind: Sendable { case boolean, integer, double, text }

    case null
    case boolean(Bool)
    case integer(Int64)
    case double(Double)
    /// An exact number.
    case decimal(String)
    case text(String)
    /// A timestamp with its UTC offset, in PostgreSQL's format.
    case moment(String)
    case bytes([UInt8])
    case array([SQLValue], of: ElementKind)
}

package struct SQLResult: Sendable, Equatable {
    /// Nil if the statement has no result set.
    package var rows: [[SQLValue]]?
    /// The columns' names, as the statement gives them.
    package var labels: [String] = []
    /// Nil unless requested.
    package var columns: [SQLColumn]?
    /// The number of rows changed. MySQL counts matched rows.
    package var updated: Int64 = 0
    /// The first auto-increment value that MySQL generated.
    package var generated: UInt64?

    package init() {}
}

/// A column as JDBC's drivers describe it.
package struct SQLColumn: Sendable, Equatable {
    /// The column's name in the statement.
    package var label: String
    /// The column's name in its table.
    package var name: String
    /// Empty for a computed column.
    package var table: String
    package var typeName: String
    /// The java.sql.Types code.
    package var type: Int
    /// The java.sql.Types code of an array's elements, or 0 if the column is not an array.
    package var elementType = 0
    package var precision: Int
    package var scale: Int
    package var isNullable: Bool
    package var isSigned: Bool
    package var isCaseSensitive: Bool
    package var isAutoIncrement: Bool
}
