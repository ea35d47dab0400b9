// SPDX-License-Identifier: Apache-2.0

internal import Glibc

/// The IP addresses that begin with the same bits: `10.0.0.0/8`, `2001:db8::/32`, or one address alone.
package struct AddressRange: Sendable, Hashable {
    /// Four or sixteen; what comes after the first `bits` bits is 0.
    private let bytes: [UInt8]
    package let bits: Int

    private init(_ bytes: [UInt8], bits: Int) {
        self.bytes = bytes.enumerated().map { index, byte in byte & Self.mask(bits, at: index) }
        self.bits = bits
    }

    /// Nil for any other text. An address within the range names it as well as its first one.
    package init?(_ text: String) {
        let parts = text.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
        guard let bytes = Self.bytes(parts[0]),
            let bits = parts.count == 1 ? bytes.count * 8 : Int(parts[1]), (0...bytes.count * 8).contains(bits)
        else { return nil }
        self.init(bytes, bits: bits)
    }

    /// Which bits of a byte are those of every address.
    private static func mask(_ bits: Int, at index: Int) -> UInt8 {
        UInt8(truncatingIfNeeded: 0xff00 >> min(max(bits - index * 8, 0), 8))
    }

    /// Whether an address is one of them, also where a socket for both protocols writes it as `::ffff:10.0.0.1`.
    package func contains(_ address: String) -> Bool { Self.bytes(address).map { contains($0) } ?? false }

    private func contains(_ address: [UInt8]) -> Bool {
        let isMapped = address.count == 16 && address.starts(with: Self.mappedPrefix)
        let other = bytes.count == 4 && isMapped ? Array(address.suffix(4)) : address
        return other.count == bytes.count
            && bytes.indices.allSatisfy { other[$0] & Self.mask(bits, at: $0) == bytes[$0] }
    }

    private static let mappedPrefix = [UInt8](repeating: 0, count: 10) + [0xff, 0xff]

    /// Whether all addresses of another range are among them.
    package func contains(_ other: AddressRange) -> Bool { bits <= other.bits && contains(other.bytes) }

    package func overlaps(_ other: AddressRange) -> Bool { contains(other) || other.contains(self) }

    package var isIPv4: Bool { bytes.count == 4 }

    /// How many addresses there are, as far as an `Int` can say it.
    package var count: Int {
        let free = bytes.count * 8 - bits
        return free < Int.bitWidth - 1 ? 1 << free : .max
    }

    /// The address that comes so many after the first one.
    package func address(at index: Int) -> String {
        var (address, rest) = (bytes, index)
        for place in address.indices.reversed() {
            rest += Int(address[place])
            address[place] = UInt8(truncatingIfNeeded: rest)
            rest >>= 8
        }
        return Self.text(address)
    }

    /// Four or sixteen.
    private static func bytes(_ address: String) -> [UInt8]? {
        var bytes = [UInt8](repeating: 0, count: 16)
        if inet_pton(AF_INET, address, &bytes) == 1 { return Array(bytes.prefix(4)) }
        return inet_pton(AF_INET6, address, &bytes) == 1 ? bytes : nil
    }

    private static func text(_ bytes: [UInt8]) -> String {
        guard bytes.count == 16 else { return bytes.map { "\($0)" }.joined(separator: ".") }
        return withUnsafeTemporaryAllocation(of: CChar.self, capacity: Int(INET6_ADDRSTRLEN)) { buffer in
            inet_ntop(AF_INET6, bytes, buffer.baseAddress, socklen_t(buffer.count)).map { String(cString: $0) } ?? ""
        }
    }
}

extension AddressRange: CustomStringConvertible {
    package var description: String { "\(address(at: 0))/\(bits)" }
}

/// In a document it is its text.
extension AddressRange: Codable {
    package init(from decoder: any Decoder) throws {
        let container = try decoder.singleValueContainer()
        guard let range = Self(try container.decode(String.self)) else {
            throw DecodingError.dataCorruptedError(
                in: container, debugDescription: "is no range of addresses, such as 10.0.0.0/8")
        }
        self = range
    }

    package func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        try container.encode(description)
    }
}

extension AddressRange {
    package static let allIPv4 = AddressRange([0, 0, 0, 0], bits: 0)
    package static let loopback = AddressRange([127, 0, 0, 0], bits: 8)

    /// Whether a client may connect where only some may.
    ///
    /// - Parameters:
    ///   - client: its address; nil: it has gone again
    ///   - allowed: nil: everybody may
    package static func admits(_ client: String?, to allowed: [AddressRange]?) -> Bool {
        guard let allowed else { return true }
        guard let client else { return false }
        return allowed.contains { $0.contains(client) }
    }
}
