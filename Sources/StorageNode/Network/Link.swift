// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Glibc
internal import Locks
internal import NIOCore
internal import StorageWire

/// A connection between two processes of a region: frames both ways.
///
/// Senders write to the socket on their own threads, and one thread receives. A commit makes a round trip over three
/// links. With an event loop on each side it took about 0.2 ms longer, because of thread wake-ups and cold CPU caches.
final class Link: Sendable {
    private struct State {
        let socket: SecureSocket
        /// What the socket has not taken yet.
        var pending = ByteBuffer()
        var isCongested = false
    }

    /// The link is congested once more than `from` bytes are pending, until fewer than `to` are.
    private static let congested = (from: 4 << 20, to: 1 << 20)
    /// Received bytes are parsed once this many have accumulated, at the latest.
    private static let roundBytes = 256 << 10

    private let state: UnfairMutex<State>
    private let descriptor: CInt
    /// Wakes the receiving thread to send pending bytes.
    private let bell = eventfd(0, CInt(EFD_CLOEXEC | EFD_NONBLOCK))

    init(_ socket: sending SecureSocket) {
        descriptor = socket.descriptor
        state = UnfairMutex(State(socket: socket))
    }

    deinit { close(bell) }

    var isCongested: Bool { state.withLock { $0.isCongested } }

    /// Ends the connection: `receive` returns.
    func end() { shutdown(descriptor, CInt(SHUT_RDWR)) }

    /// Sends the frames that are written to the buffer; never waits for the receiver.
    /// - Parameter most: `write` is not called if more than this many bytes are pending
    func send(whilePending most: Int = .max, _ write: (inout ByteBuffer) -> Void) {
        let isComplete = state.withLock { state in
            guard state.pending.readableBytes <= most else { return false }
            write(&state.pending)
            return Self.push(&state)
        }
        if !isComplete { eventfd_write(bell, 1) }
    }

    func send(_ frame: Frame) { send { frame.write(to: &$0) } }

    /// Writes pending bytes to the socket. Returns whether none remain.
    private static func push(_ state: inout State) -> Bool {
        while state.pending.readableBytes > 0 {
            switch state.pending.withUnsafeReadableBytes(state.socket.write) {
            case .bytes(let count): state.pending.moveReaderIndex(forwardBy: count)
            case .ended:
                // A frame may be cut off: nothing can follow.
                shutdown(state.socket.descriptor, CInt(SHUT_WR))
                state.pending.clear()
            case .later:
                if state.pending.readableBytes > congested.from { state.isCongested = true }
                if state.pending.readableBytes < congested.to { state.isCongested = false }
                // A buffer that is never empty would keep all that has ever gone through it.
                if state.pending.readerIndex > state.pending.readableBytes { state.pending.discardReadBytes() }
                return false
            }
        }
        state.isCongested = false
        recycle(&state.pending)
        return true
    }

    /// Empties a buffer, keeping its capacity unless that is large.
    private static func recycle(_ buffer: inout ByteBuffer) {
        if buffer.capacity > roundBytes { buffer = ByteBuffer() } else { buffer.clear() }
    }

    /// Receives until the connection ends or `take`, which gets what arrived together, returns false.
    func receive(_ take: ([Frame]) -> Bool) {
        var received = ByteBuffer()
        var frames: [Frame] = []
        // The handshake may have read ahead: `poll` would not know of the first frames.
        var hasMore = true
        while true {
            if !hasMore { wait() }
            let progress = state.withLock { state in
                _ = Self.push(&state)
                return Self.read(from: state.socket, into: &received)
            }
            guard Self.cut(&received, into: &frames) else { return end() }
            if !frames.isEmpty {
                guard take(frames) else { return end() }
                frames.removeAll(keepingCapacity: true)
            }
            // Do not let consumed bytes accumulate before the next frame.
            if received.readableBytes == 0 { Self.recycle(&received) } else { received.discardReadBytes() }
            switch progress {
            case .bytes: hasMore = true
            case .later: hasMore = false
            case .ended: return
            }
        }
    }

    /// Waits until the socket is readable, or can accept more of the pending bytes.
    private func wait() {
        let isPending = state.withLock { $0.pending.readableBytes > 0 }
        var look = [
            pollfd(fd: descriptor, events: Int16(isPending ? POLLIN | POLLOUT : POLLIN), revents: 0),
            pollfd(fd: bell, events: Int16(POLLIN), revents: 0),
        ]
        // `eventfd` may have failed for lack of descriptors.
        poll(&look, 2, bell < 0 ? 10 : -1)
        var rings: eventfd_t = 0
        if look[1].revents != 0 { eventfd_read(bell, &rings) }
    }

    /// Reads the available bytes, up to about `roundBytes`.
    private static func read(from socket: SecureSocket, into received: inout ByteBuffer) -> SecureSocket.Progress {
        let before = received.readableBytes
        while received.readableBytes - before < roundBytes {
            var progress = SecureSocket.Progress.later
            received.writeWithUnsafeMutableBytes(minimumWritableBytes: 16 << 10) { room in
                progress = socket.read(into: room)
                if case .bytes(let count) = progress { return count }
                return 0
            }
            guard case .bytes = progress else { return progress }
            guard socket.hasMore else { return .later }
        }
        return .bytes(received.readableBytes - before)
    }

    /// Splits the received bytes into frames. Returns false if they are malformed.
    private static func cut(_ received: inout ByteBuffer, into frames: inout [Frame]) -> Bool {
        while let length: UInt32 = received.getInteger(at: received.readerIndex, endianness: .little) {
            guard length <= Frame.longest else { return false }
            guard received.readableBytes >= 4 + Int(length) else { return true }
            received.moveReaderIndex(forwardBy: 4)
            guard var inside = received.readSlice(length: Int(length)), let frame = Frame(readingFrom: &inside) else {
                return false
            }
            frames.append(frame)
        }
        return true
    }
}
