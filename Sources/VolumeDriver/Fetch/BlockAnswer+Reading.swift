// SPDX-License-Identifier: Apache-2.0

internal import Glibc
internal import NIOCore
internal import StorageWire

extension BlockAnswer {
    /// Verifies an answer's blocks and copies them into a zeroed buffer. The last block is truncated to fit.
    static func read(_ answer: ByteBuffer, into buffer: UnsafeMutableRawBufferPointer) throws(DriverError) {
        var answer = answer
        for at in stride(from: 0, to: buffer.count, by: blockBytes) {
            guard let expected: UInt32 = answer.readInteger(endianness: .little) else {
                throw DriverError("a storage node's answer is too short")
            }
            guard expected != 0 else { continue }
            guard let block = answer.readSlice(length: blockBytes), checksum(of: block) == expected else {
                throw DriverError("a block arrived damaged")
            }
            block.withUnsafeReadableBytes { bytes in
                _ = memcpy(buffer.baseAddress! + at, bytes.baseAddress!, min(bytes.count, buffer.count - at))
            }
        }
    }
}
