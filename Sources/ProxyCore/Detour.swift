// SPDX-License-Identifier: Apache-2.0

import NIOCore

/// One read from a client of the writer that is diverted to a reader.
///
/// The response is withheld until it is complete or exceeds `answerLimit`. Until then the client has seen nothing, so
/// the read can be retried on the writer if the reader refuses it, fails it or is lost.
struct Detour {
    /// The client's unmodified request, and the bytes queued after it.
    let request: ByteBuffer
    private(set) var rest: ByteBuffer?
    /// Statements the request prepares (PostgreSQL).
    let names: [[UInt8]]
    private(set) var answer = RelayOutput()
    /// The client has seen part of the answer.
    private(set) var isShown = false
    /// The reader has answered with an error that the writer might not return (PostgreSQL).
    var failed = false
    /// How many times the reader has been asked whether it has caught up with the client (PostgreSQL).
    var asked = 0

    /// Longest response that is withheld.
    private static let answerLimit = 64 << 10
    /// Longest request that takes a detour, as a copy of it is kept.
    private static let requestLimit = 64 << 10
    /// The reader is polled this many times, `pauseSeconds` apart, before the read falls back to the writer.
    static let askMost = 6
    static let pauseSeconds = 0.005

    /// The first `length` bytes of `input` are the request.
    init?(_ input: ByteBuffer, length: Int, names: [[UInt8]] = []) {
        guard length <= Detour.requestLimit, let request = input.getSlice(at: input.readerIndex, length: length) else {
            return nil
        }
        self.request = request
        self.names = names
        if input.readableBytes > length {
            rest = input.getSlice(at: input.readerIndex + length, length: input.readableBytes - length)
        }
    }

    /// Queues bytes that the client sends during the detour.
    mutating func append(_ bytes: ByteBuffer) {
        rest.enqueue(bytes)
    }

    /// Buffers the reader's response. Anything left in `out` afterwards goes to the client.
    mutating func withhold(_ out: inout RelayOutput, isWhole: Bool) {
        if isShown { return }
        if let bytes = out.take() { answer.append(bytes) }
        guard !isWhole, !failed, let held = answer.buffer, held.readableBytes > Detour.answerLimit else { return }
        isShown = true
        out = answer
        answer = RelayOutput()
    }
}
