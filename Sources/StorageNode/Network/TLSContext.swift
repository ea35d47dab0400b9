// SPDX-License-Identifier: Apache-2.0

internal import COpenSSL
internal import Glibc
internal import Synchronization

/// What all TLS connections of one process share: its certificate, and the authority that it trusts.
package final class TLSContext: @unchecked Sendable {  // Immutable after `init`; libssl counts references.
    private let pointer: OpaquePointer
    /// How many handshakes have begun as a server.
    let arrivals = Atomic<Int>(0)

    /// Nil for plain connections.
    package init?(_ security: TransportSecurity) throws {
        guard case .mutual(let certificate, let key, let authority) = security else { return nil }
        bx_openssl_begin()
        // libssl's socket writes can raise SIGPIPE.
        signal(SIGPIPE, SIG_IGN)
        guard let pointer = SSL_CTX_new(TLS_method()) else { throw Self.failure("prepare TLS") }
        self.pointer = pointer
        bx_tls_configure(pointer)
        guard SSL_CTX_use_certificate_chain_file(pointer, certificate) == 1 else {
            throw Self.failure("use the certificate \(certificate)")
        }
        guard SSL_CTX_use_PrivateKey_file(pointer, key, SSL_FILETYPE_PEM) == 1 else {
            throw Self.failure("use the key \(key)")
        }
        guard SSL_CTX_load_verify_locations(pointer, authority, nil) == 1 else {
            throw Self.failure("use the CA certificate \(authority)")
        }
        // Host names are not verified: a process may move between addresses.
        SSL_CTX_set_verify(pointer, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nil)
    }

    deinit { SSL_CTX_free(pointer) }

    /// A connection over a socket, whose handshake is still to come; nil if there is no memory.
    func connection(over socket: CInt, isServer: Bool) -> OpaquePointer? {
        guard let connection = SSL_new(pointer), SSL_set_fd(connection, socket) == 1 else { return nil }
        if isServer { SSL_set_accept_state(connection) } else { SSL_set_connect_state(connection) }
        return connection
    }

    private static func failure(_ what: String) -> CallFailure {
        let reason = ERR_reason_error_string(ERR_peek_last_error()).map { String(cString: $0) }
        return CallFailure("cannot \(what): \(reason ?? "no reason given")")
    }
}
