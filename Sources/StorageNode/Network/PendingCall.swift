// SPDX-License-Identifier: Apache-2.0

package import NIOCore
internal import StorageWire
internal import Synchronization

/// A question to a storage process that is under way, or has its answer. Whoever has asked gives up by letting go of it.
package final class PendingCall: Sendable {
    /// How long an answer may take.
    package static let limit: Duration = .seconds(10)

    private struct State {
        /// What has come of an answer that no frame holds.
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

    /// One that had its answer at once.
    package init(answered answer: Result<ByteBuffer, any Error>) {
        state = Mutex(State(answer: answer))
        onAnswer = {}
        isAnswered.open()
    }

    /// Nil while it is under way.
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

    /// The whole answer, of which this is the end.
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
