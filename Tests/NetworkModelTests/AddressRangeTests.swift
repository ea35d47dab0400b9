// SPDX-License-Identifier: Apache-2.0

import Foundation
import NetworkModel
import Testing

@Suite struct AddressRangeTests {
    private static func range(_ text: String) throws -> AddressRange { try #require(AddressRange(text)) }

    @Test(arguments: [
        ("10.0.0.0/8", "10.255.0.1", true), ("10.0.0.0/8", "11.0.0.0", false),
        ("192.168.1.224/28", "192.168.1.239", true),
        ("192.168.1.224/28", "192.168.1.240", false), ("10.1.2.3", "10.1.2.3", true), ("10.1.2.3", "10.1.2.4", false),
        ("0.0.0.0/0", "203.0.113.9", true), ("0.0.0.0/0", "2001:db8::1", false),
        ("2001:db8::/33", "2001:db8:7fff::1", true),
        ("2001:db8::/33", "2001:db8:8000::1", false), ("10.0.0.0/8", "::ffff:10.0.0.1", true),
        ("10.0.0.0/8", "ten", false), ("::/0", "::ffff:10.0.0.1", false), ("::ffff:0:0/96", "::ffff:10.0.0.1", true),
    ])
    func `a range contains the addresses that share its prefix`(range: String, address: String, isIn: Bool) throws {
        #expect(try Self.range(range).contains(address) == isIn)
    }

    @Test(arguments: ["", "10.0.0", "10.0.0.0/33", "10.0.0.0/-1", "10.0.0.0/", "example.com/8", "::/129"])
    func `invalid ranges are refused`(text: String) { #expect(AddressRange(text) == nil) }

    @Test(arguments: [
        ("192.168.1.230/28", "192.168.1.224/28"), ("10.0.1.10", "10.0.1.10/32"), ("2001:db8::1/32", "2001:db8::/32"),
    ])
    func `a range is normalized and round-trips through JSON`(text: String, written: String) throws {
        let range = try Self.range(text)
        #expect(range.description == written)
        let document = try JSONEncoder().encode([range])
        #expect(try JSONDecoder().decode([AddressRange].self, from: document) == [range])
        #expect(throws: DecodingError.self) {
            try JSONDecoder().decode([AddressRange].self, from: Data(#"["x"]"#.utf8))
        }
    }

    @Test func `a range's addresses are indexed from its start`() throws {
        let range = try Self.range("10.0.254.0/23")
        #expect(range.count == 512)
        #expect(
            [0, 255, 256, 511].map { range.address(at: $0) } == [
                "10.0.254.0", "10.0.254.255", "10.0.255.0", "10.0.255.255",
            ])
        #expect(try Self.range("10.0.1.10").count == 1)
        #expect(try Self.range("::/0").count == .max)
    }

    @Test(arguments: [
        ("10.0.0.0/8", "10.2.0.0/16", true), ("10.2.0.0/16", "10.0.0.0/8", true), ("10.2.0.0/16", "10.3.0.0/16", false),
        ("10.1.2.3", "10.1.2.3/32", true), ("0.0.0.0/0", "::/0", false),
    ])
    func `two ranges overlap if one is within the other`(one: String, other: String, overlap: Bool) throws {
        #expect(try Self.range(one).overlaps(Self.range(other)) == overlap)
    }

    @Test func `an allowlist admits only the clients in its ranges`() throws {
        let allowed = [try Self.range("10.0.0.0/8"), try Self.range("127.0.0.2")]
        for client in ["10.1.1.1", "127.0.0.2"] { #expect(AddressRange.admits(client, to: allowed)) }
        for client in ["192.168.1.1", "127.0.0.1", "::1", nil] { #expect(!AddressRange.admits(client, to: allowed)) }
        #expect(AddressRange.admits("192.168.1.1", to: nil) && AddressRange.admits("192.168.1.1", to: [.allIPv4]))
        #expect(!AddressRange.admits("192.168.1.1", to: []))
    }
}
