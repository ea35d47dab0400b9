// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Foundation
internal import Glibc
package import NetworkModel

/// This machine's IPv4 addresses, their subnets, and its gateways.
package struct MachineNetwork: Sendable {
    package var addresses: [(address: String, network: AddressRange)]
    package var gateways: [String]

    package init(addresses: [(address: String, network: AddressRange)], gateways: [String]) {
        self.addresses = addresses
        self.gateways = gateways
    }

    private static let reserved: [(range: AddressRange, use: String)] = [
        ("0.0.0.0/8", "not host addresses"), ("127.0.0.0/8", "this machine's own loopback addresses"),
        ("224.0.0.0/3", "for multicast, or reserved"),
    ].compactMap { text, use in AddressRange(text).map { (range: $0, use: use) } }

    /// Why a region cannot use the range, or nil if it can. A single address must already belong to this machine. A
    /// larger range must contain no address in use.
    package func obstacle(to range: AddressRange) -> RegionError? {
        let remedy =
            "set --network to an unused range, such as 192.168.1.224/28, or to an address of this machine"
        guard range.isIPv4 else { return RegionError("\(range) is not IPv4", remedy: remedy) }
        if let reserved = Self.reserved.first(where: { $0.range.overlaps(range) }) {
            return RegionError("addresses of \(range) are \(reserved.use)", remedy: remedy)
        }
        let own = addresses.first { range.contains($0.address) }?.address
        guard range.count > 1 else {
            return own == nil
                ? RegionError("\(range.address(at: 0)) is not an address of this machine", remedy: remedy) : nil
        }
        if let own { return RegionError("\(range) contains this machine's own address \(own)", remedy: remedy) }
        return gateways.first { range.contains($0) }.map { gateway in
            RegionError("\(range) contains the address of this machine's gateway, \(gateway)", remedy: remedy)
        }
    }

    /// The subnets' network and broadcast addresses, which cannot be assigned.
    var edges: Set<String> {
        Set(
            addresses.map(\.network).filter { $0.count > 2 }.flatMap { network in
                [network.address(at: 0), network.address(at: network.count - 1)]
            })
    }

    /// Explains why connections to one of the peers do not come from `own`. Engines admit the region's machines by
    /// their addresses.
    static func misrouting(from own: String, to peers: [String]) -> String? {
        for peer in peers where !AddressRange.loopback.contains(peer) {
            guard let source = LocalSocket.source(towards: peer).map(text), source != own, source != peer else {
                continue
            }
            return "this machine connects to \(peer) from \(source), not from \(own), so its readers cannot replicate "
                + "and its endpoints may be refused: give the route to \(peer) `src \(own)` (see ip-route(8))"
        }
        return nil
    }

    // MARK: - Reading

    static func read() -> MachineNetwork { MachineNetwork(addresses: readAddresses(), gateways: readGateways()) }

    private static func readAddresses() -> [(address: String, network: AddressRange)] {
        var list: UnsafeMutablePointer<ifaddrs>?
        guard getifaddrs(&list) == 0 else { return [] }
        defer { freeifaddrs(list) }
        var found: [(address: String, network: AddressRange)] = []
        var next = list
        while let interface = next?.pointee {
            next = interface.ifa_next
            guard let own = number(interface.ifa_addr), let mask = number(interface.ifa_netmask) else { continue }
            let address = text(own)
            if let network = AddressRange("\(address)/\(mask.nonzeroBitCount)") { found.append((address, network)) }
        }
        return found
    }

    /// An IPv4 address in network byte order.
    private static func number(_ address: UnsafeMutablePointer<sockaddr>?) -> UInt32? {
        guard let address, address.pointee.sa_family == sa_family_t(AF_INET) else { return nil }
        return address.withMemoryRebound(to: sockaddr_in.self, capacity: 1) { $0.pointee.sin_addr.s_addr }
    }

    private static func text(_ number: UInt32) -> String {
        withUnsafeBytes(of: number) { bytes in bytes.map { "\($0)" }.joined(separator: ".") }
    }

    /// Reads the third column of /proc/net/route: the gateway in network byte order, or 0 for none.
    private static func readGateways() -> [String] {
        let table = KernelFile.text("/proc/net/route")
        return table.split(separator: "\n").dropFirst().compactMap { line in
            let fields = line.split(whereSeparator: \.isWhitespace)
            guard fields.count > 2, let gateway = UInt32(fields[2], radix: 16), gateway != 0 else { return nil }
            return text(gateway)
        }
    }
}
