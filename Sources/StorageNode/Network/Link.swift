// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Glibc
internal import Locks
internal import NIOCore
internal import StorageWire

/// A connection between two processes of a region: frames both ways.
///
/// Whoever has something to say writes it to the socket himself, and one thread receives. A commit passes three of these to
/// and fro; with an event loop on either side it waited some 0.2 ms longer, for threads that had to be woken and code that
/// had to be fetched into the processor's caches each time.
final class Link: Sendable {
    private struct State {
        let socket: SecureSocket
        /// What the socket has not taken yet.
        var pending = ByteBuffer()
        var isCongested = false
    }

    /// A slow receiver is one with more than the first under way, until there is less than the second, bytes.
    private static let congested = (from: 4 << 20, to: 1 << 20)
    /// So much is received before it is looked at, bytes.
    private static let roundBytes = 256 << 10

    private let state: UnfairMutex<State>
    private let descriptor: CInt
    /// Wakes the receiving thread for what the socket has not taken.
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
    /// - Parameter most: while more bytes than this wait for the receiver, `write` is not asked
    func send(whilePending most: Int = .max, _ write: (inout ByteBuffer) -> Void) {
        let isComplete = state.withLock { state in
            guard state.pending.readableBytes <= most else { return false }
            write(&state.pending)
            return Self.push(&state)
        }
        if !isComplete { eventfd_write(bell, 1) }
    }

    func send(_ frame: Frame) { send { frame.write(to: &$0) } }

    /// Whether all is on its way.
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

    /// Empties a buffer, which keeps its room unless that was for something large.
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
            // What has been read does not pile up before the beginning of the next frame.
            if received.readableBytes == 0 { Self.recycle(&received) } else { received.discardReadBytes() }
            switch progress {
            case .bytes: hasMore = true
            case .later: hasMore = false
            case .ended: return
            }
        }
    }

    /// Until there is something to receive, or the socket takes more of what is pending.
    private func wait() {
        let isPending = state.withLock { $0.pending.readableBytes > 0 }
        var look = [
            pollfd(fd: descriptor, events: Int16(isPending ? POLLIN | POLLOUT : POLLIN), revents: 0),
            pollfd(fd: bell, events: Int16(POLLIN), revents: 0),
        ]
        // There may have been no descriptor left for a bell.
        poll(&look, 2, bell < 0 ? 10 : -1)
        var rings: eventfd_t = 0
        if look[1].revents != 0 { eventfd_read(bell, &rings) }
    }

    /// Whatever has arrived, but for a limit.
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

    /// Cuts what was received into frames; false if it is not made of them.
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
