// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import NIOCore

/// A plaintext or TLS byte stream to a database server. Calls block and must come from one thread at a time.
final class ServerStream {
    /// Longer than an endpoint holds clients while waiting for a writer.
    private static let loginMilliseconds = 25_000
    /// The read timeout for statements.
    private static let statementSeconds = 86_400

    private let server: SQLServer
    private let stream: BlockingStream

    init(to server: SQLServer) throws {
        let found = LocalSocket.connect(
            host: server.host, port: server.port, from: LocalSocket.regionHost,
            timeoutMilliseconds: Self.loginMilliseconds)
        guard let found else { throw SQLFailure.disconnected("cannot connect to \(server.host):\(server.port)") }
        self.server = server
        stream = BlockingStream(owning: found)
    }

    /// Switches to TLS. The server must present a certificate that the authority issued for its address.
    func startTLS() throws {
        guard stream.startTLS(host: server.host, authority: server.authority) else {
            throw SQLFailure.disconnected("\(server.host) did not present a certificate from the region's CA")
        }
    }

    /// Switches from the login timeout to the statement timeout.
    func beginStatements() { stream.setReadTimeout(milliseconds: Self.statementSeconds * 1000) }

    func write(_ buffer: ByteBuffer) throws { guard stream.write(buffer) else { throw lost } }

    /// Appends at least one received byte to the buffer.
    func read(into buffer: inout ByteBuffer) throws { guard stream.read(into: &buffer) else { throw lost } }

    /// Shuts down both directions, which also wakes a blocked thread. Safe to call from any thread.
    func end() { stream.end() }

    private var lost: SQLFailure { .disconnected("\(server.host):\(server.port) disconnected or is not responding") }
}
