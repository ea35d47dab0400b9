// SPDX-License-Identifier: Apache-2.0

internal import Glibc
internal import NIOCore
internal import StorageWire

extension BlockAnswer {
    /// Checks the blocks of an answer and puts them where there are zeros so far. The last one is cut off where the buffer ends.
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
