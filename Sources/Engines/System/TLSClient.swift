// SPDX-License-Identifier: Apache-2.0

internal import COpenSSL
internal import Glibc

/// A TLS client that verifies the server's certificate against a CA and an address. For one thread, over a blocking
/// socket.
final class TLSClient {
    private let connection: OpaquePointer

    /// Performs the handshake; nil if verification fails or the socket times out.
    ///
    /// - Parameters:
    ///   - socket: remains owned by the caller
    ///   - host: the name or the address that was connected to
    ///   - authority: the path of the CA certificate
    init?(over socket: Int32, host: String, authority: String) {
        bx_openssl_begin()
        // libssl's socket writes can raise SIGPIPE.
        signal(SIGPIPE, SIG_IGN)
        guard let context = SSL_CTX_new(TLS_client_method()) else { return nil }
        // The connection holds its own reference to the context.
        defer { SSL_CTX_free(context) }
        SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nil)
        guard SSL_CTX_load_verify_locations(context, authority, nil) == 1, let connection = SSL_new(context) else {
            return nil
        }
        self.connection = connection
        guard SSL_set1_host(connection, host) == 1, SSL_set_fd(connection, socket) == 1, SSL_connect(connection) == 1
        else { return nil }
    }

    deinit { SSL_free(connection) }

    /// Like recv(2).
    ///
    /// - Parameter room: not empty
    func read(into room: UnsafeMutableRawBufferPointer) -> Int {
        Int(SSL_read(connection, room.baseAddress, Int32(clamping: room.count)))
    }

    /// Like send(2).
    ///
    /// - Parameter bytes: not empty
    func write(_ bytes: UnsafeRawBufferPointer) -> Int {
        Int(SSL_write(connection, bytes.baseAddress, Int32(clamping: bytes.count)))
    }
}
