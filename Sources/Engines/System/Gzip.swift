// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
package import Foundation

/// RFC 1952, by zlib.
package enum Gzip {
    package static func pack(_ bytes: [UInt8]) -> Data {
        var packed = Data(count: bytes.count + bytes.count / 8 + 64)
        let count = packed.withUnsafeMutableBytes { bx_gzip(bytes, bytes.count, $0.baseAddress, $0.count) }
        return packed.prefix(count)
    }

    /// Nil if the data is not valid gzip or expands to more than `bytesMax`.
    package static func unpack(_ packed: Data, bytesMax: Int = 64 << 20) -> Data? {
        // Bounded by deflate's maximum compression ratio.
        var bytes = Data(count: min(bytesMax, packed.count * 1032))
        let count = bytes.withUnsafeMutableBytes { out in
            packed.withUnsafeBytes { bx_gunzip($0.baseAddress, $0.count, out.baseAddress, out.count) }
        }
        return count > 0 ? bytes.prefix(count) : nil
    }
}
