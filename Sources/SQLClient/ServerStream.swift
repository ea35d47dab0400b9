// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Glibc
internal import NIOCore

/// A plaintext or TLS byte stream to a database server. Calls block and must come from one thread at a time.
final class ServerStream {
    /// Longer than an endpoint holds clients while waiting for a writer.
    private static let loginMilliseconds = 25_000
    /// The read timeout for statements.
    private static let statementSeconds = 86_400
    private static let chunkBytes = 64 << 10

    private let server: SQLServer
    private let descriptor: Int32
    private var tls: TLSClient?

    init(to server: SQLServer) throws {
        let found = LocalSocket.connect(
            host: server.host, port: server.port, from: LocalSocket.regionHost,
            timeoutMilliseconds: Self.loginMilliseconds)
        guard let found else { throw SQLFailure.disconnected("cannot connect to \(server.host):\(server.port)") }
        self.server = server
        descriptor = found
    }

    deinit { Glibc.close(descriptor) }

    /// Switches to TLS. The server must present a certificate that the authority issued for its address.
    func startTLS() throws {
        guard let client = TLSClient(over: descriptor, host: server.host, authority: server.authority) else {
            throw SQLFailure.disconnected("\(server.host) did not present a certificate from the region's CA")
        }
        tls = client
    }

    /// Switches from the login timeout to the statement timeout.
    func beginStatements() {
        var limit = timeval(tv_sec: Self.statementSeconds, tv_usec: 0)
        setsockopt(descriptor, SOL_SOCKET, SO_RCVTIMEO, &limit, socklen_t(MemoryLayout<timeval>.size))
    }

    func write(_ buffer: ByteBuffer) throws {
        let bytes = Array(buffer.readableBytesView)
        guard !bytes.isEmpty else { return }
        guard tls?.write(bytes) ?? transmit(bytes) else { throw lost }
    }

    private func transmit(_ bytes: [UInt8]) -> Bool {
        bytes.withUnsafeBytes { all in
            var rest = all[...]
            while !rest.isEmpty {
                let part = UnsafeRawBufferPointer(rebasing: rest)
                let count = send(descriptor, part.baseAddress, part.count, Int32(MSG_NOSIGNAL))
                if count < 0 && errno == EINTR { continue }
                guard count > 0 else { return false }
                rest = rest.dropFirst(count)
            }
            return true
        }
    }

    /// Appends at least one received byte to the buffer.
    func read(into buffer: inout ByteBuffer) throws {
        buffer.discardReadBytes()
        let count = buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: Self.chunkBytes) { room in
            receive(into: room)
        }
        guard count > 0 else { throw lost }
    }

    private func receive(into room: UnsafeMutableRawBufferPointer) -> Int {
        if let tls { return tls.read(into: room) }
        while true {
            let count = recv(descriptor, room.baseAddress, room.count, 0)
            if count < 0 && errno == EINTR { continue }
            return max(0, count)
        }
    }

    /// Shuts down both directions, which also wakes a blocked thread. Safe to call from any thread.
    func end() { shutdown(descriptor, Int32(SHUT_RDWR)) }

    private var lost: SQLFailure { .disconnected("\(server.host):\(server.port) disconnected or is not responding") }
}
