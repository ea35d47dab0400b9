// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Glibc
internal import MySQLWire
internal import NIOCore

/// A session with a MariaDB or MySQL server: one statement at a time, as text. One thread uses it.
///
/// Format: mariadb.com/kb/en/clientserver-protocol, without CLIENT_DEPRECATE_EOF.
package final class MariaSession {
    package enum Address {
        /// The path of a Unix socket.
        case local(String)
        /// An IPv4 address or host name. Given `authority`, the path of a CA certificate, the login requires TLS and a
        /// server certificate issued by that CA for the host.
        case remote(String, port: Int, authority: String?)
    }

    /// A row's values by column name. NULL is an empty string.
    package typealias Row = [String: String]

    private static let columnsMax = 1024
    /// The most memory that the rows of one result may take, and what each value takes besides its text, in bytes.
    private static let result = (bytesMax: 128 << 20, valueBytes: 64)
    private static let syncingMilliseconds = 15_000

    private let connection: MariaConnection
    private let title: String
    private let timeoutMilliseconds: Int
    /// A response has timed out. If it arrived late, it would be taken for that of the next statement.
    private var hasTimedOut = false

    /// Logs in. The timeout applies to each call on the connection, including this one.
    package init(_ address: Address, user: String, password: String, timeoutMilliseconds: Int) throws {
        self.timeoutMilliseconds = timeoutMilliseconds
        let found: Int32?
        switch address {
        case .local(let path):
            title = "MariaDB"
            found = EngineFile.connect(path, timeoutMilliseconds: timeoutMilliseconds)
        case .remote(let host, let port, _):
            title = "MariaDB at \(host):\(port)"
            found = LocalSocket.connect(host: host, port: port, timeoutMilliseconds: timeoutMilliseconds)
        }
        guard let found else { throw EngineSilence("\(title) is not listening: \(Errno.text(errno))") }
        connection = MariaConnection(owning: found)
        try logIn(user, password, at: address)
    }

    private func logIn(_ user: String, _ password: String, at address: Address) throws {
        let first = try receive()
        guard let greeting = try? MySQLHandshake(reading: first) else { throw refusal(first, of: "the connection") }
        var response = MariaConnection.response(to: greeting, user: user, password: password)
        if case .remote(let host, _, let authority?) = address {
            guard connection.requestTLS(with: &response) else { throw lost }
            guard connection.startTLS(host: host, authority: authority) else {
                throw EngineError(
                    "\(title) did not present a certificate from the region's CA for its address",
                    remedy: "check what is listening at that address, and that its ssl_cipher allows ECDSA")
            }
        }
        let isLocal = if case .local = address { true } else { false }
        guard let verdict = connection.logIn(response, revealing: isLocal ? password : nil) else { throw lost }
        guard verdict.readableBytesView.first == 0 else { throw refusal(verdict, of: "the login of \(user)") }
    }

    /// Returns the statement's rows; empty if it has no result set. After a timeout, every statement fails.
    @discardableResult
    package func run(_ statement: String) throws -> [Row] {
        guard !hasTimedOut, connection.send(.query, statement) else { throw lost }
        var head = try receive()
        // The statement itself may hold a password, so only its first words are reported.
        guard let count = head.readLengthEncoded(), count <= Self.columnsMax else {
            throw refusal(head, of: statement.split(separator: " ").prefix(2).joined(separator: " "))
        }
        guard count > 0 else { return [] }
        let names = try (0..<count).map { _ in
            // Catalog, schema, table, original table, name.
            var column = try receive()
            for _ in 0..<4 { _ = try text(from: &column) }
            return try text(from: &column)
        }
        _ = try receive()
        var rows: [Row] = []
        var bytes = 0
        while true {
            var packet = try receive()
            bytes += packet.readableBytes + (1 + names.count) * Self.result.valueBytes
            guard bytes <= Self.result.bytesMax else { throw malformed }
            switch packet.readableBytesView.first {
            case 0xfe where packet.readableBytes < 9: return rows
            case 0xff: throw refusal(packet, of: "the query")
            default: rows.append(Row(try names.map { ($0, try text(from: &packet)) }) { $1 })
            }
        }
    }

    /// Runs a statement that syncs several times. On slow storage, every attempt would exceed the usual timeout.
    func runSyncing(_ statement: String) throws {
        connection.setReadTimeout(milliseconds: Self.syncingMilliseconds)
        defer { connection.setReadTimeout(milliseconds: timeoutMilliseconds) }
        try run(statement)
    }

    func leave() { connection.leave() }

    private func receive() throws -> ByteBuffer {
        if let packet = connection.receive() { return packet }
        hasTimedOut = true
        throw lost
    }

    /// Reads the packet's next value. NULL, 0xfb, is an empty string.
    private func text(from packet: inout ByteBuffer) throws -> String {
        if let bytes = packet.readLengthEncodedBytes() { return String(buffer: bytes) }
        guard packet.readInteger(as: UInt8.self) == 0xfb else { throw malformed }
        return ""
    }

    private var lost: EngineSilence { EngineSilence("\(title) did not respond in time") }
    private var malformed: EngineError {
        EngineError("\(title) sent an invalid response", remedy: "check what is listening at that address")
    }

    private func refusal(_ packet: ByteBuffer, of what: String) -> EngineError {
        guard let error = try? MySQLServerError(reading: packet) else { return malformed }
        // An account that has lost its global privileges (1227) is of no more use than one that is locked.
        let isRefused = MySQLServerError.refusedLoginCodes.contains(error.code) || error.code == 1227
        return EngineError(
            "\(title) refused \(what): \(error.message) [\(error.code)]", remedy: "see its log",
            cause: isRefused ? .loginRefused : nil)
    }
}
