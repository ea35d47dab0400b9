// SPDX-License-Identifier: Apache-2.0

internal import CLZ4
package import NIOCore

/// LZ4 blocks (lz4.org, block format). Data is compressed before it is sealed, because ciphertext does not compress.
package enum LZ4Block {
    /// If compression saves at least a sixteenth, appends the result to `output` and returns true. Otherwise appends
    /// nothing.
    package static func compress(_ plain: ByteBuffer, into output: inout ByteBuffer) -> Bool {
        let length = plain.readableBytes
        let limit = length - length / 16
        guard limit > 0, length <= Int(Int32.max) else { return false }
        let written = output.writeWithUnsafeMutableBytes(minimumWritableBytes: limit) { space in
            plain.withUnsafeReadableBytes { bytes in
                Int(
                    LZ4_compress_default(
                        bytes.bindMemory(to: CChar.self).baseAddress, space.bindMemory(to: CChar.self).baseAddress,
                        Int32(length), Int32(limit)))
            }
        }
        return written > 0
    }

    /// Nil unless the block decompresses to exactly `length` bytes.
    package static func expand(_ block: ByteBuffer, to length: Int) -> ByteBuffer? {
        var output = ByteBuffer()
        let written = output.writeWithUnsafeMutableBytes(minimumWritableBytes: length) { space in
            block.withUnsafeReadableBytes { bytes in
                max(
                    0,
                    Int(
                        LZ4_decompress_safe(
                            bytes.bindMemory(to: CChar.self).baseAddress, space.bindMemory(to: CChar.self).baseAddress,
                            Int32(bytes.count), Int32(length))))
            }
        }
        return written == length ? output : nil
    }
}
