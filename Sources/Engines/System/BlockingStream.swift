// SPDX-License-Identifier: Apache-2.0

internal import Glibc
package import NIOCore

/// A plaintext or TLS byte stream over a connected socket, for one thread at a time.
///
/// Each call blocks for at most the socket's timeout.
package final class BlockingStream {
    /// The largest TLS record.
    private static let chunkBytes = 16 << 10

    private let descriptor: Int32
    private var tls: TLSClient?

    package init(owning descriptor: Int32) { self.descriptor = descriptor }

    deinit { close(descriptor) }

    /// Switches to TLS. False unless the server has a certificate for `host` from that authority.
    ///
    /// - Parameter authority: the path of the CA certificate
    package func startTLS(host: String, authority: String) -> Bool {
        tls = TLSClient(over: descriptor, host: host, authority: authority)
        return tls != nil
    }

    package func setReadTimeout(milliseconds: Int) {
        var limit = timeval(tv_sec: milliseconds / 1000, tv_usec: milliseconds % 1000 * 1000)
        setsockopt(descriptor, SOL_SOCKET, SO_RCVTIMEO, &limit, socklen_t(MemoryLayout<timeval>.size))
    }

    /// False if the peer has disconnected or the time is up.
    package func write(_ buffer: ByteBuffer) -> Bool {
        var rest = buffer
        while rest.readableBytes > 0 {
            let count = rest.readWithUnsafeReadableBytes { bytes in
                Self.transfer {
                    tls?.write(bytes) ?? send(descriptor, bytes.baseAddress, bytes.count, Int32(MSG_NOSIGNAL))
                }
            }
            guard count > 0 else { return false }
        }
        return true
    }

    /// Appends at least one byte to the buffer. False if the peer has disconnected or the time is up.
    package func read(into buffer: inout ByteBuffer) -> Bool {
        buffer.discardReadBytes()
        let count = buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: Self.chunkBytes) { room in
            Self.transfer { tls?.read(into: room) ?? recv(descriptor, room.baseAddress, room.count, 0) }
        }
        return count > 0
    }

    /// Shuts down both directions, which also wakes a blocked thread. Safe to call from any thread.
    package func end() { shutdown(descriptor, Int32(SHUT_RDWR)) }

    /// The number of bytes that the call has moved; 0 if it failed.
    private static func transfer(_ call: () -> Int) -> Int {
        while true {
            errno = 0
            let count = call()
            // A socket with a timeout is interrupted even by SIGSTOP and SIGCONT.
            if count >= 0 || errno != EINTR { return max(0, count) }
        }
    }
}
