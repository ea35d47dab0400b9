// SPDX-License-Identifier: Apache-2.0

import NIOCore

/// State carried from one read to the next: the start of a partial message, or the number of bytes still to come.
struct RelayCarry {
    private var held: ByteBuffer?
    /// Remaining bytes of a message whose start has been forwarded or swallowed.
    var bodyRemaining = 0
    var bodySwallowed = false

    /// No message is half received.
    var isEmpty: Bool { held == nil && bodyRemaining == 0 }

    /// Appends `bytes` to the held bytes. Returns the combined buffer, the index of the first message that begins in
    /// it, and the index of the first byte to forward.
    @inline(__always)
    mutating func take(_ bytes: ByteBuffer) -> (input: ByteBuffer, index: Int, run: Int) {
        var input = bytes
        if var front = held {
            held = nil
            front.writeImmutableBuffer(bytes)
            input = front
        }
        let start = input.readerIndex
        guard bodyRemaining > 0 else { return (input, start, start) }
        let count = min(bodyRemaining, input.readableBytes)
        bodyRemaining -= count
        return (input, start + count, bodySwallowed ? start + count : start)
    }

    /// Forwards the rest of the run that ends at `index`, and holds the unprocessed bytes.
    @inline(__always)
    mutating func keep(_ input: ByteBuffer, from index: Int, run: Int, _ out: inout RelayOutput) {
        let end = input.writerIndex
        if run == input.readerIndex, index == end, out.isEmpty {
            if index > run { out.append(input) }
        } else {
            out.append(input, from: run, to: index)
        }
        if index < end { held = input.getSlice(at: index, length: end - index) }
    }
}
