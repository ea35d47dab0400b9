// SPDX-License-Identifier: Apache-2.0

import CBorealis
import Testing

@Suite struct ChecksumTests {
    @Test func `the checksum is CRC32C`() { #expect(bx_crc32c(0, "123456789", 9) == 0xe306_9283) }

    /// Long inputs take a path of their own, which single bytes do not.
    @Test func `the checksum of any length equals that of its bytes one by one`() {
        let bytes = (0..<8300).map { UInt8(truncatingIfNeeded: $0 * $0 / 7) }
        var expected: UInt32 = 1
        for (index, byte) in bytes.enumerated() {
            expected = bx_crc32c(expected, [byte], 1)
            #expect(bx_crc32c(1, bytes, index + 1) == expected)
        }
    }
}
