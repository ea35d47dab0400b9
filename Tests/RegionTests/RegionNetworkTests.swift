// SPDX-License-Identifier: Apache-2.0

import NetworkModel
import Region
import Testing

/// Which network address ranges a region accepts, and how it allocates addresses.
@Suite struct RegionNetworkTests {
    private static func range(_ text: String) throws -> AddressRange { try #require(AddressRange(text)) }

    private static func obstacle(_ text: String) throws -> String? {
        let machine = MachineNetwork(
            addresses: [
                ("127.0.0.1", try range("127.0.0.1/8")), ("192.168.1.5", try range("192.168.1.5/24")),
                ("10.0.1.10", try range("10.0.1.10/26")),
            ], gateways: ["192.168.1.1"])
        return machine.obstacle(to: try range(text))?.problem
    }

    @Test(arguments: ["192.168.1.224/28", "10.0.1.32/27", "10.77.0.0/16", "10.0.1.10", "192.168.1.5/32"])
    func `an unused range or an address of this machine is accepted`(range: String) throws {
        #expect(try Self.obstacle(range) == nil)
    }

    @Test(arguments: [
        ("192.168.1.0/24", "contains this machine's own address 192.168.1.5"),
        ("192.168.1.0/30", "contains the address of this machine's gateway, 192.168.1.1"),
        ("192.168.1.6", "192.168.1.6 is not an address of this machine"), ("127.1.0.0/16", "loopback addresses"),
        ("0.0.0.0/0", "not host addresses"), ("224.1.0.0/16", "multicast"), ("255.255.255.255", "reserved"),
        ("2001:db8::/64", "is not IPv4"),
    ])
    func `unusable ranges are refused with a reason`(range: String, reason: String) throws {
        #expect(try Self.obstacle(range)?.contains(reason) == true)
    }

    /// Allocates an address to each owner and port in turn.
    private static func choose(
        from range: String, _ owners: [(String, Int)], except reserved: Set<String> = [],
        isFree: (String) -> Bool = { _ in true }
    ) throws -> [String?] {
        let range = try Self.range(range)
        var given: [NetworkAddressRecord] = []
        for (name, port) in owners {
            let host = range.choose(
                for: name, region: "/region", port: port, besides: given, except: reserved, isFree: isFree)
            given.append(NetworkAddressRecord(owner: name, host: host, port: port))
        }
        return given.map(\.host)
    }

    @Test func `addresses are unique until they run out, then shared across different ports`() throws {
        let owners = ["a", "b", "c", "d", "e"].map { ($0, 5432) } + [("f", 3306)]
        let hosts = try Self.choose(from: "10.0.1.16/30", owners)
        #expect(Set(hosts.prefix(4)) == ["10.0.1.16", "10.0.1.17", "10.0.1.18", "10.0.1.19"])
        #expect(hosts[4] == nil && hosts[5] != nil)
        #expect(try Self.choose(from: "10.0.1.16/30", owners) == hosts)
    }

    @Test func `a single address serves one owner per port`() throws {
        let owners = [("writer:demo-pg", 15432), ("writer:demo-my", 13306), ("reader:demo-pg", 15432), ("api", 4566)]
        let hosts = try Self.choose(from: "10.0.1.10", owners)
        #expect(hosts == ["10.0.1.10", "10.0.1.10", nil, "10.0.1.10"])
    }

    @Test func `network, broadcast, reserved and in-use addresses are skipped`() throws {
        let owners = (0..<253).map { ("\($0)", 5432) }
        let hosts = try Self.choose(from: "10.0.1.0/24", owners, except: ["10.0.1.63"]) { $0 != "10.0.1.64" }
        #expect(hosts.compactMap { $0 }.count == 252)
        #expect(Set(hosts).isDisjoint(with: ["10.0.1.0", "10.0.1.255", "10.0.1.63", "10.0.1.64"]))
    }
}
