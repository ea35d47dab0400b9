// SPDX-License-Identifier: Apache-2.0

internal import Glibc

/// A CIDR range of IP addresses: `10.0.0.0/8`, `2001:db8::/32`, or a single address.
package struct AddressRange: Sendable, Hashable {
    /// Four or sixteen bytes. All bits after the first `bits` are zero.
    private let bytes: [UInt8]
    package let bits: Int

    private init(_ bytes: [UInt8], bits: Int) {
        self.bytes = bytes.enumerated().map { index, byte in byte & Self.mask(bits, at: index) }
        self.bits = bits
    }

    /// Nil if the text is not a range or an address. Host bits are ignored.
    package init?(_ text: String) {
        let parts = text.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
        guard let bytes = Self.bytes(parts[0]),
            let bits = parts.count == 1 ? bytes.count * 8 : Int(parts[1]), (0...bytes.count * 8).contains(bits)
        else { return nil }
        self.init(bytes, bits: bits)
    }

    /// The network mask for the byte at `index`.
    private static func mask(_ bits: Int, at index: Int) -> UInt8 {
        UInt8(truncatingIfNeeded: 0xff00 >> min(max(bits - index * 8, 0), 8))
    }

    /// Whether the range contains an address, which may be IPv4-mapped (`::ffff:10.0.0.1`) as on a dual-stack socket.
    /// Such a client is an IPv4 client, so `::/0` does not contain it.
    package func contains(_ address: String) -> Bool {
        guard let other = Self.bytes(address) else { return false }
        return contains(other) && (isIPv4 || !other.starts(with: Self.mappedPrefix) || bits >= 96)
    }

    private func contains(_ address: [UInt8]) -> Bool {
        let isMapped = address.count == 16 && address.starts(with: Self.mappedPrefix)
        let other = bytes.count == 4 && isMapped ? Array(address.suffix(4)) : address
        return other.count == bytes.count
            && bytes.indices.allSatisfy { other[$0] & Self.mask(bits, at: $0) == bytes[$0] }
    }

    private static let mappedPrefix = [UInt8](repeating: 0, count: 10) + [0xff, 0xff]

    /// Whether this range contains all of another.
    package func contains(_ other: AddressRange) -> Bool { bits <= other.bits && contains(other.bytes) }

    package func overlaps(_ other: AddressRange) -> Bool { contains(other) || other.contains(self) }

    package var isIPv4: Bool { bytes.count == 4 }

    /// The number of addresses, capped at `Int.max`.
    package var count: Int {
        let free = bytes.count * 8 - bits
        return free < Int.bitWidth - 1 ? 1 << free : .max
    }

    /// The address at offset `index` from the start of the range.
    package func address(at index: Int) -> String {
        var (address, rest) = (bytes, index)
        for place in address.indices.reversed() {
            rest += Int(address[place])
            address[place] = UInt8(truncatingIfNeeded: rest)
            rest >>= 8
        }
        return Self.text(address)
    }

    /// Parses an address into four or sixteen bytes.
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

/// A range is encoded as its CIDR string.
extension AddressRange: Codable {
    package init(from decoder: any Decoder) throws {
        let container = try decoder.singleValueContainer()
        guard let range = Self(try container.decode(String.self)) else {
            throw DecodingError.dataCorruptedError(
                in: container, debugDescription: "is not an address range, such as 10.0.0.0/8")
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

    /// Whether the ranges together contain every IPv4 address.
    package static func coverIPv4(_ ranges: [AddressRange]) -> Bool {
        let distinct = Set(ranges.filter(\.isIPv4))
        // Two ranges are either disjoint or nested.
        let widest = distinct.filter { range in !distinct.contains { $0 != range && $0.contains(range) } }
        return widest.reduce(0) { $0 + $1.count } == allIPv4.count
    }

    /// Whether an allowlist admits a client.
    ///
    /// - Parameters:
    ///   - client: the client's address, or nil if it has already disconnected
    ///   - allowed: the allowed ranges, or nil to admit all clients
    package static func admits(_ client: String?, to allowed: [AddressRange]?) -> Bool {
        guard let allowed else { return true }
        guard let client else { return false }
        return allowed.contains { $0.contains(client) }
    }
}
