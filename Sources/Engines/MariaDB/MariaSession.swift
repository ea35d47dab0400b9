// SPDX-License-Identifier: Apache-2.0

internal import Glibc
internal import MySQLWire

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
    typealias Row = [String: String]

    /// No response to our queries has longer packets.
    private static let packetBytesMax = 1 << 20
    private static let columnsMax = 1024
    /// The most memory that the rows of one result may take, and what each value takes besides its text, in bytes.
    private static let result = (bytesMax: 128 << 20, valueBytes: 64)

    private let fd: Int32
    private let title: String
    private var tls: TLSClient?

    /// Logs in. The timeout applies to each call on the connection, including this one.
    package init(_ address: Address, user: String, password: String, timeoutMilliseconds: Int) throws {
        let found: Int32?
        switch address {
        case .local(let path):
            title = "MariaDB"
            found = EngineFile.connect(path, timeoutMilliseconds: timeoutMilliseconds)
        case .remote(let host, let port, _):
            title = "MariaDB at \(host):\(port)"
            found = LocalSocket.connect(host: host, port: port, timeoutMilliseconds: timeoutMilliseconds)
        }
        guard let found else { throw EngineSilence("\(title) is not listening: \(String(cString: strerror(errno)))") }
        // From here on `deinit` closes the socket, even if the login fails.
        fd = found
        try logIn(user, password, at: address)
    }

    deinit { Glibc.close(fd) }

    private func logIn(_ user: String, _ password: String, at address: Address) throws {
        let greeting = try receive()
        guard let challenge = MariaProbe.challenge(in: greeting) else { throw refusal(greeting, of: "the connection") }
        var answer = MariaProbe.response(user: user, password: password, challenge: challenge)
        if case .remote(let host, _, let authority?) = address {
            answer[1] |= UInt8(MySQLCapabilities.tls.rawValue >> 8)
            // The start of the response, without the user name, requests TLS. The full response follows encrypted.
            try send(Array(answer.prefix(MySQLHandshakeResponse.tlsRequestLength)), sequence: 1)
            guard let client = TLSClient(over: fd, host: host, authority: authority) else {
                throw EngineError(
                    "\(title) did not present a certificate from the region's CA for its address",
                    remedy: "check what is listening at that address")
            }
            tls = client
        }
        try send(answer, sequence: tls == nil ? 1 : 2)
        var verdict = try receive()
        // The server may ask for the plaintext password, which is only safe over a Unix socket.
        if verdict.first == 0xfe, case .local = address {
            guard let next = MariaProbe.switchPlugin(fd, request: verdict, password: password) else { throw lost }
            verdict = next
        }
        guard verdict.first == 0 else { throw refusal(verdict, of: "the login of \(user)") }
    }

    /// Returns the statement's rows; empty if it has no result set.
    @discardableResult
    func run(_ statement: String) throws -> [Row] {
        try send([3] + Array(statement.utf8), sequence: 0)
        let head = try receive()
        // The statement itself may hold a password, so only its first words are reported.
        if head.first == 0xff {
            throw refusal(head, of: statement.split(separator: " ").prefix(2).joined(separator: " "))
        }
        guard head.first != 0 else { return [] }
        var cursor = MariaFields(head)
        guard let count = cursor.integer(), count <= Self.columnsMax else { throw malformed }
        let names = try (0..<count).map { _ in
            // Catalog, schema, table, original table, name.
            var column = MariaFields(try receive())
            for _ in 0..<4 { _ = column.text() }
            guard let name = column.text() else { throw malformed }
            return name
        }
        _ = try receive()
        var rows: [Row] = []
        var bytes = 0
        while true {
            let packet = try receive()
            bytes += packet.count + (1 + names.count) * Self.result.valueBytes
            guard bytes <= Self.result.bytesMax else { throw malformed }
            if packet.first == 0xfe, packet.count < 9 { return rows }
            if packet.first == 0xff { throw refusal(packet, of: "the query") }
            var fields = MariaFields(packet)
            rows.append(
                try Row(
                    names.map { name in
                        guard let value = fields.text() else { throw malformed }
                        return (name, value)
                    }
                ) { $1 })
        }
    }

    /// COM_QUIT: without it the server logs an aborted connection.
    func leave() { try? send([1], sequence: 0) }

    private func send(_ payload: [UInt8], sequence: UInt8) throws {
        guard MariaProbe.transmit(fd, payload, sequence: sequence, tls: tls) else { throw lost }
    }

    private func receive() throws -> [UInt8] {
        guard let packet = MariaProbe.receive(fd, bytesMax: Self.packetBytesMax, tls: tls) else { throw lost }
        return packet
    }

    private var lost: EngineSilence { EngineSilence("\(title) did not respond in time") }
    private var malformed: EngineError {
        EngineError("\(title) sent an invalid response", remedy: "check what is listening at that address")
    }

    private func refusal(_ packet: [UInt8], of what: String) -> EngineError {
        guard packet.first == 0xff, packet.count > 9 else { return malformed }
        let code = Int(packet[1]) | Int(packet[2]) << 8
        // After the login an error has a marker and five digits of SQLSTATE before its text.
        let text = String(decoding: packet.dropFirst(packet[3] == UInt8(ascii: "#") ? 9 : 3), as: UTF8.self)
        // Access denied (two codes), password expired, account locked.
        let cause: EngineError.Cause? = [1045, 1698, 1820, 4151].contains(code) ? .loginRefused : nil
        return EngineError("\(title) refused \(what): \(text) [\(code)]", remedy: "see its log", cause: cause)
    }
}

/// Reads length-encoded fields from a packet, front to back. Nil where the packet ends too early.
package struct MariaFields {
    private var rest: ArraySlice<UInt8>

    package init(_ packet: [UInt8]) { rest = packet[...] }

    /// A length-encoded integer; NULL is 0.
    package mutating func integer() -> Int? {
        guard let first = rest.popFirst() else { return nil }
        let bytes: Int
        switch first {
        case 0...0xfa: return Int(first)
        case 0xfb: return 0
        case 0xfc: bytes = 2
        case 0xfd: bytes = 3
        default: bytes = 8
        }
        guard rest.count >= bytes else { return nil }
        defer { rest = rest.dropFirst(bytes) }
        let value = rest.prefix(bytes).reversed().reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
        return Int(exactly: value)
    }

    /// A length-encoded string.
    package mutating func text() -> String? {
        guard let count = integer(), count <= rest.count else { return nil }
        defer { rest = rest.dropFirst(count) }
        return String(decoding: rest.prefix(count), as: UTF8.self)
    }
}
