// SPDX-License-Identifier: Apache-2.0

package import NIOCore
internal import StorageWire
internal import Synchronization
internal import Threads

/// A call to a storage process, in flight or answered. The caller abandons it by releasing this object.
package final class PendingCall: Sendable {
    /// How long an answer may take.
    package static let limit: Duration = .seconds(10)

    private struct State {
        /// The pieces received so far of an answer too large for one frame.
        var pieces = ByteBuffer()
        var answer: Result<ByteBuffer, any Error>?
    }
    private let state: Mutex<State>
    private let isAnswered = Latch()
    private let onAnswer: @Sendable () -> Void

    /// - Parameter onAnswer: called on any thread when the answer has come, or never will
    init(onAnswer: @escaping @Sendable () -> Void) {
        state = Mutex(State())
        self.onAnswer = onAnswer
    }

    /// A call that is already answered.
    package init(answered answer: Result<ByteBuffer, any Error>) {
        state = Mutex(State(answer: answer))
        onAnswer = {}
        isAnswered.open()
    }

    /// Nil while the call is in flight.
    package var answer: Result<ByteBuffer, any Error>? { state.withLock { $0.answer } }

    /// Waits for the answer, if it comes in time.
    package func wait(_ limit: Duration = PendingCall.limit) throws -> ByteBuffer {
        guard isAnswered.wait(limit), let answer else { throw CallFailure("no answer in time") }
        return try answer.get()
    }

    // MARK: - The connection's side

    /// False if the answer becomes too long.
    func add(_ piece: ByteBuffer) -> Bool {
        state.withLock { state in
            guard state.pieces.readableBytes + piece.readableBytes <= Frame.longestAnswer else { return false }
            state.pieces.writeImmutableBuffer(piece)
            return true
        }
    }

    /// The whole answer, given its last piece.
    func whole(_ last: ByteBuffer) -> ByteBuffer {
        state.withLock { state in
            guard state.pieces.readableBytes > 0 else { return last }
            state.pieces.writeImmutableBuffer(last)
            return state.pieces
        }
    }

    func end(_ answer: Result<ByteBuffer, any Error>) {
        state.withLock { $0.answer = answer }
        isAnswered.open()
        onAnswer()
    }
}
