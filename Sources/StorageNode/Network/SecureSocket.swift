// SPDX-License-Identifier: Apache-2.0

internal import COpenSSL
internal import Glibc
internal import Synchronization

/// A connected socket that never blocks, with or without TLS. For one thread at a time, as libssl's connections are.
package final class SecureSocket {
    package enum Progress {
        case bytes(Int)
        /// The socket would block.
        case later
        case ended
    }

    private static let handshakeSeconds = 5
    /// A server gives a handshake up once this many later ones have begun, or silent strangers could take all the
    /// connections that it allows.
    private static let overtakersMax = 256
    /// How often a handshake checks whether it is still wanted.
    private static let lookMilliseconds: Int32 = 100

    package let descriptor: CInt
    private let tls: OpaquePointer?

    /// Performs the TLS handshake. Nil if the peer is untrusted or times out.
    ///
    /// - Parameters:
    ///   - descriptor: belongs to this object from now on
    ///   - isWanted: polled while the other side is silent
    package init?(_ descriptor: CInt, _ context: TLSContext?, isServer: Bool, isWanted: () -> Bool) {
        self.descriptor = descriptor
        tls = context?.connection(over: descriptor, isServer: isServer)
        guard let context else { return }
        let turn = isServer ? context.arrivals.add(1, ordering: .relaxed).newValue : .max
        let isOvertaken = { context.arrivals.load(ordering: .relaxed) - turn > Self.overtakersMax }
        guard shakeHands(while: { isWanted() && !isOvertaken() }) else { return nil }
    }

    deinit {
        SSL_free(tls)
        close(descriptor)
    }

    private func shakeHands(while isWanted: () -> Bool) -> Bool {
        guard let tls else { return false }
        let end = ContinuousClock.now + .seconds(Self.handshakeSeconds)
        while isWanted(), ContinuousClock.now < end {
            ERR_clear_error()
            let result = SSL_do_handshake(tls)
            if result == 1 { return true }
            var look = pollfd(fd: descriptor, events: 0, revents: 0)
            switch SSL_get_error(tls, result) {
            case SSL_ERROR_WANT_READ: look.events = Int16(POLLIN)
            case SSL_ERROR_WANT_WRITE: look.events = Int16(POLLOUT)
            default: return false
            }
            poll(&look, 1, Self.lookMilliseconds)
        }
        return false
    }

    /// Whether the peer's certificate has this name. False without TLS.
    package func isPeer(_ name: String) -> Bool { tls.map { bx_tls_peer_is($0, name) != 0 } ?? false }

    /// - Parameter room: not empty
    package func read(into room: UnsafeMutableRawBufferPointer) -> Progress {
        guard let tls else {
            let count = recv(descriptor, room.baseAddress, room.count, CInt(MSG_DONTWAIT))
            return count == 0 ? .ended : Self.progress(count)
        }
        ERR_clear_error()
        return progress(SSL_read(tls, room.baseAddress, Int32(clamping: room.count)))
    }

    /// Whether there is something to read that `poll` does not know of.
    var hasMore: Bool { tls.map { SSL_has_pending($0) == 1 } ?? false }

    /// Writes some of the bytes. After `later` the retry must start with the same bytes.
    package func write(_ bytes: UnsafeRawBufferPointer) -> Progress {
        guard let tls else {
            let flags = CInt(MSG_DONTWAIT | MSG_NOSIGNAL)
            return Self.progress(send(descriptor, bytes.baseAddress, bytes.count, flags))
        }
        ERR_clear_error()
        return progress(SSL_write(tls, bytes.baseAddress, Int32(clamping: bytes.count)))
    }

    private func progress(_ result: Int32) -> Progress {
        if result > 0 { return .bytes(Int(result)) }
        return switch SSL_get_error(tls, result) {
        case SSL_ERROR_WANT_READ, SSL_ERROR_WANT_WRITE: .later
        default: .ended
        }
    }

    private static func progress(_ result: Int) -> Progress {
        if result >= 0 { return .bytes(result) }
        return errno == EAGAIN || errno == EINTR ? .later : .ended
    }
}
