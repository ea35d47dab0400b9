// SPDX-License-Identifier: Apache-2.0

internal import Glibc
import NIOCore

/// A channel's socket, for writes that bypass the channel.
///
/// A small response spends as long in a channel's pipeline and write queue as in the proxy's own code. Direct writes
/// are allowed only without TLS, and only while that queue is empty, as they would otherwise overtake it.
struct DirectSocket {
    private let channel: any Channel
    private let handle: NIOBSDSocket.Handle

    /// Nil if the channel is not a socket. Call on the channel's loop, while the channel is open.
    init?(_ channel: any Channel) {
        let operations = channel.pipeline.syncOperations
        guard let handle = try? operations.withUnsafeTransportIfAvailable(of: NIOBSDSocket.Handle.self, { $0 }) else {
            return nil
        }
        self.channel = channel
        self.handle = handle
    }

    /// Returns the number of bytes that the kernel accepted. Returns 0 if the write would block, and on any error,
    /// which the channel will then encounter and report.
    @inline(__always)
    func send(_ bytes: ByteBuffer) -> Int {
        // A closed socket's descriptor may already have been reused by another connection.
        guard channel.isActive else { return 0 }
        return bytes.withUnsafeReadableBytes {
            max(0, Glibc.send(handle, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL)))
        }
    }
}
