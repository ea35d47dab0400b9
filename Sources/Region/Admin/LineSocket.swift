// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Engines
internal import Foundation
internal import Glibc
internal import StorageNode

/// A stream that is read and written line by line. Blocking; owned by one thread at a time.
final class LineSocket {
    /// The maximum line length in bytes. A peer that exceeds it is disconnected. A 128 TiB volume has 78,642 segments,
    /// and a status that lists them all takes 20 MB.
    static let lineBytesMax = 64 << 20
    /// A dead machine does not close its connections. Either side detects that after about ten seconds.
    private static let silenceSeconds: Int32 = 10

    private enum Stream {
        /// A Unix socket, which blocks up to its configured timeout.
        case local(Int32)
        /// TLS to another machine, with an idle timeout in milliseconds (-1 for none).
        case remote(SecureSocket, patience: Int32)
    }

    private let stream: Stream
    private var buffered: [UInt8] = []

    /// - Parameter descriptor: a Unix socket, of which this object takes ownership
    init(_ descriptor: Int32) { stream = .local(descriptor) }

    /// Starts TLS on a connection to another machine. Fails if the other side is not `peer` or does not answer.
    ///
    /// - Parameters:
    ///   - descriptor: the connection, of which this object takes ownership
    ///   - peer: the name in the other side's certificate
    ///   - patienceSeconds: the idle timeout; nil waits as long as the peer's machine is alive
    init?(
        securing descriptor: Int32, _ context: TLSContext, isServer: Bool, peer: String, patienceSeconds: Int?
    ) {
        _ = fcntl(descriptor, F_SETFL, O_NONBLOCK)
        bx_watch_peer(descriptor, Self.silenceSeconds)
        guard let socket = SecureSocket(descriptor, context, isServer: isServer, isWanted: { true }),
            socket.isPeer(peer)
        else { return nil }
        stream = .remote(socket, patience: patienceSeconds.map { Int32(clamping: $0 * 1000) } ?? -1)
    }

    deinit { if case .local(let descriptor) = stream { close(descriptor) } }

    /// Connects to a server on this machine. On failure, returns nil with errno set.
    static func connect(_ path: String, timeoutSeconds: Int) -> LineSocket? {
        LocalSocket.connect(path, timeoutMilliseconds: timeoutSeconds * 1000).map { LineSocket($0) }
    }

    /// Blocks for the next client's connection; nil once the listening descriptor is shut down.
    static func accept(_ listener: Int32) -> Int32? {
        while true {
            let fd = Glibc.accept(listener, nil, nil)
            if fd >= 0 {
                _ = fcntl(fd, F_SETFD, FD_CLOEXEC)
                return fd
            }
            switch errno {
            case EINTR, ECONNABORTED: continue
            case EINVAL, EBADF: return nil
            default: usleep(50_000)
            }
        }
    }

    /// The user id of the other side's process, if that is on this machine: `SO_PEERCRED` in unix(7).
    var peerAccount: uid_t? {
        guard case .local(let descriptor) = stream else { return nil }
        var peer: (pid: pid_t, uid: uid_t, gid: gid_t) = (0, 0, 0)
        var length = socklen_t(MemoryLayout.size(ofValue: peer))
        return getsockopt(descriptor, SOL_SOCKET, SO_PEERCRED, &peer, &length) == 0 ? peer.uid : nil
    }

    /// The next line without its newline. Nil at the end of the stream, on timeout, or if the line is too long.
    func readLine() -> Data? {
        var chunk = [UInt8](repeating: 0, count: 65536)
        var searched = 0
        while true {
            if let end = buffered[searched...].firstIndex(of: 10) {
                let line = Data(buffered[..<end])
                buffered.removeSubrange(...end)
                return line
            }
            searched = buffered.count
            guard buffered.count <= Self.lineBytesMax else { return nil }
            let count = chunk.withUnsafeMutableBytes { receive(into: $0) }
            guard count > 0 else { return nil }
            buffered += chunk[..<count]
        }
    }

    /// Sends a line; false if the peer is gone.
    @discardableResult
    func writeLine(_ data: Data) -> Bool {
        let bytes = [UInt8](data) + [10]
        var sent = 0
        while sent < bytes.count {
            let count = bytes[sent...].withUnsafeBytes { send($0) }
            guard count > 0 else { return false }
            sent += count
        }
        return true
    }

    // MARK: - Bytes

    /// Returns the number of bytes received, or 0 if the stream has ended or timed out.
    private func receive(into room: UnsafeMutableRawBufferPointer) -> Int {
        while true {
            switch stream {
            case .local(let descriptor):
                let count = recv(descriptor, room.baseAddress, room.count, 0)
                if count >= 0 || errno != EINTR { return max(0, count) }
            case .remote(let socket, let patience):
                switch socket.read(into: room) {
                case .bytes(let count): return count
                case .ended: return 0
                case .later: guard Self.wait(for: POLLIN, socket, patience) else { return 0 }
                }
            }
        }
    }

    /// Returns the number of bytes sent, or 0 if the stream has ended or timed out.
    private func send(_ bytes: UnsafeRawBufferPointer) -> Int {
        while true {
            switch stream {
            case .local(let descriptor):
                let count = Glibc.send(descriptor, bytes.baseAddress, bytes.count, Int32(MSG_NOSIGNAL))
                if count >= 0 || errno != EINTR { return max(0, count) }
            case .remote(let socket, let patience):
                switch socket.write(bytes) {
                case .bytes(let count): return count
                case .ended: return 0
                case .later: guard Self.wait(for: POLLOUT, socket, patience) else { return 0 }
                }
            }
        }
    }

    private static func wait(for event: Int32, _ socket: SecureSocket, _ patience: Int32) -> Bool {
        var look = pollfd(fd: socket.descriptor, events: Int16(event), revents: 0)
        while true {
            let found = poll(&look, 1, patience)
            if found >= 0 || errno != EINTR { return found > 0 }
        }
    }
}
