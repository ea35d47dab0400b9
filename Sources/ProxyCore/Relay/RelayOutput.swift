// SPDX-License-Identifier: Apache-2.0

public import NIOCore

/// Bytes collected for one peer during one turn of a relay.
///
/// The first slice is not copied, so an unmodified read goes out in the buffer that it arrived in. Later slices are
/// appended to it.
public struct RelayOutput {
    public private(set) var buffer: ByteBuffer?

    public init() {}

    public var isEmpty: Bool { buffer == nil }
    /// In bytes.
    public var count: Int { buffer?.readableBytes ?? 0 }

    @inline(__always)
    public mutating func append(_ slice: ByteBuffer) {
        if slice.readableBytes == 0 { return }
        if buffer == nil {
            buffer = slice
        } else {
            buffer!.writeImmutableBuffer(slice)
        }
    }

    /// Appends `input[start ..< end]` if there is anything in it.
    @inline(__always)
    public mutating func append(_ input: ByteBuffer, from start: Int, to end: Int) {
        guard end > start, let slice = input.getSlice(at: start, length: end - start) else { return }
        append(slice)
    }

    /// Lets `body` append to the buffer.
    @inline(__always)
    public mutating func write(_ body: (inout ByteBuffer) -> Void) {
        if buffer == nil { buffer = ByteBuffer() }
        body(&buffer!)
    }

    @inline(__always)
    public mutating func take() -> ByteBuffer? {
        defer { buffer = nil }
        return buffer
    }
}
