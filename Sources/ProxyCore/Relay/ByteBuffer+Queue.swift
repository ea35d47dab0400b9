// SPDX-License-Identifier: Apache-2.0

package import NIOCore

extension ByteBuffer? {
    /// Adds bytes to those that wait to be read. If there are none, nothing is copied.
    @inline(__always)
    package mutating func enqueue(_ bytes: ByteBuffer) {
        guard var queue = take() else {
            self = bytes
            return
        }
        // The queue may never drain completely.
        if queue.readerIndex > queue.readableBytes { queue.discardReadBytes() }
        queue.writeImmutableBuffer(bytes)
        self = queue
    }
}
